"""Proxies before clusters and DB instances of the tests' own."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

from support.local_region import MASTER, PASSWORD, LocalRegion, eventually, unique

NETWORK = {"RoleArn": "arn:aws:iam::123456789012:role/proxy", "VpcSubnetIds": ["subnet-0a0000000000000a0"]}


@contextmanager
def proxy_before(region: LocalRegion, **target: list[str]) -> Iterator[str]:
    """The endpoint of a proxy before a cluster or a DB instance."""
    rds, secrets, name = region.rds, region.boto("secretsmanager"), unique("px")
    text = json.dumps({"username": MASTER, "password": PASSWORD})
    secret = secrets.create_secret(Name=name, SecretString=text)["ARN"]
    auth = [{"SecretArn": secret, "IAMAuth": "DISABLED"}]
    made = rds.create_db_proxy(DBProxyName=name, EngineFamily="POSTGRESQL", Auth=auth, **NETWORK)["DBProxy"]
    found = rds.register_db_proxy_targets(DBProxyName=name, **target)["DBProxyTargets"]
    assert {item["Type"] for item in found} <= {"TRACKED_CLUSTER", "RDS_INSTANCE"}
    eventually(
        lambda: rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]["Status"] == "available",
        "it is there",
    )
    yield made["Endpoint"]
    rds.delete_db_proxy(DBProxyName=name)
    secrets.delete_secret(SecretId=secret, ForceDeleteWithoutRecovery=True)


def server_of(session: psycopg.Connection[Any]) -> int:
    ((pid,),) = session.execute("select pg_backend_pid()").fetchall()
    return int(pid)
