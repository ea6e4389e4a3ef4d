"""Creates RDS proxies in a `LocalRegion`."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg

from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, eventually, unique_name

PROXY_NETWORK_PARAMS = {
    "RoleArn": "arn:aws:iam::123456789012:role/proxy",
    "VpcSubnetIds": ["subnet-0a0000000000000a0"],
}


@contextmanager
def temporary_proxy(region: LocalRegion, **target: list[str]) -> Iterator[str]:
    """Create a proxy in front of a cluster or an RDS instance, and yield its endpoint."""
    rds, secrets, name = region.rds, region.boto_client("secretsmanager"), unique_name("px")
    credentials = json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
    secret = secrets.create_secret(Name=name, SecretString=credentials)["ARN"]
    auth = [{"SecretArn": secret, "IAMAuth": "DISABLED"}]
    proxy = rds.create_db_proxy(
        DBProxyName=name, EngineFamily="POSTGRESQL", Auth=auth, **PROXY_NETWORK_PARAMS
    )["DBProxy"]
    targets = rds.register_db_proxy_targets(DBProxyName=name, **target)["DBProxyTargets"]
    assert {item["Type"] for item in targets} <= {"TRACKED_CLUSTER", "RDS_INSTANCE"}
    eventually(
        lambda: rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]["Status"] == "available",
        "the proxy is available",
    )
    yield proxy["Endpoint"]
    rds.delete_db_proxy(DBProxyName=name)
    secrets.delete_secret(SecretId=secret, ForceDeleteWithoutRecovery=True)


def backend_pid(session: psycopg.Connection[Any]) -> int:
    ((pid,),) = session.execute("select pg_backend_pid()").fetchall()
    return int(pid)
