"""Every host name that the API shows can be looked up.

For RDS instances, `region/test_region_proxies.py` has it; for DSQL's clusters, `region/test_region_drivers.py`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from support.fakes.region import start_fake_region
from support.waiting import eventually

HOST = re.compile(r"[\w.-]+\.rds\.amazonaws\.com")
LISTS = (
    "DescribeDBClusters",
    "DescribeDBInstances",
    "DescribeDBClusterEndpoints",
    "DescribeDBProxies",
    "DescribeDBProxyEndpoints",
    "DescribeGlobalClusters",
)


def shown(value: Any) -> Iterator[str]:
    for each in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from shown(each)
    if isinstance(value, str) and HOST.fullmatch(value):
        yield value


def test_whatever_has_a_host_name_is_found_by_it(tmp_path: Path) -> None:
    subnets = ["subnet-0a0000000000000a0"]
    auth = [{"SecretArn": "arn:aws:secretsmanager:us-west-2:123456789012:secret:shop"}]
    with start_fake_region(tmp_path) as region:
        region.create_cluster("shop", instances=2)
        region.rds(
            "CreateDBClusterEndpoint",
            DBClusterIdentifier="shop",
            DBClusterEndpointIdentifier="reports",
            EndpointType="READER",
        )
        region.rds(
            "CreateDBProxy",
            DBProxyName="till",
            EngineFamily="POSTGRESQL",
            Auth=auth,
            RoleArn="arn:aws:iam::123456789012:role/proxy",
            VpcSubnetIds=subnets,
        )
        eventually(
            lambda: region.rds("DescribeDBProxies")["DBProxies"][0]["Status"] == "available", "it is there"
        )
        region.rds(
            "CreateDBProxyEndpoint", DBProxyName="till", DBProxyEndpointName="till-ro", VpcSubnetIds=subnets
        )
        region.rds(
            "CreateGlobalCluster",
            GlobalClusterIdentifier="world",
            SourceDBClusterIdentifier=region.describe_cluster("shop")["DBClusterArn"],
        )
        names = {host for operation in LISTS for host in shown(region.rds(operation))}
        assert len(names) == 8
        assert set(region.dns_zone.names()) == names
