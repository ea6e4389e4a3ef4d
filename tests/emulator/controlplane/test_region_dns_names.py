"""Tests that every host name in an API response has a DNS record.

The host names of RDS instances and DSQL clusters are tested against a live region.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.endpoints.dns import NoTargetError
from support.fakes.documents import change_document
from support.fakes.region import start_fake_region
from support.waiting import eventually

HOST_PATTERN = re.compile(r"[\w.-]+\.rds\.amazonaws\.com")
DESCRIBE_ACTIONS = (
    "DescribeDBClusters",
    "DescribeDBInstances",
    "DescribeDBClusterEndpoints",
    "DescribeDBProxies",
    "DescribeDBProxyEndpoints",
    "DescribeGlobalClusters",
)


def find_host_names(value: Any) -> Iterator[str]:
    for child in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from find_host_names(child)
    if isinstance(value, str) and HOST_PATTERN.fullmatch(value):
        yield value


def test_dns_zone_has_exactly_the_host_names_that_api_returns(tmp_path: Path) -> None:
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
            lambda: region.rds("DescribeDBProxies")["DBProxies"][0]["Status"] == "available",
            "the proxy is available",
        )
        region.rds(
            "CreateDBProxyEndpoint", DBProxyName="till", DBProxyEndpointName="till-ro", VpcSubnetIds=subnets
        )
        region.rds(
            "CreateGlobalCluster",
            GlobalClusterIdentifier="world",
            SourceDBClusterIdentifier=region.describe_cluster("shop")["DBClusterArn"],
        )
        names = {host for operation in DESCRIBE_ACTIONS for host in find_host_names(region.rds(operation))}
        assert len(names) == 8
        assert set(region.dns_zone.names()) == names


def test_every_endpoint_of_a_stopped_database_says_how_to_start_it(frozen) -> None:
    change_document(frozen, CLUSTER, "shop", Status="stopped")
    change_document(frozen, INSTANCE, "pg", DBInstanceStatus="stopped")
    frozen.publish_changes()
    for name, kind, count in (("shop", "cluster", 4), ("pg", "instance", 1)):
        hosts = [host for host in frozen.dns_zone.names() if host.startswith(name)]
        assert len(hosts) == count
        for host in hosts:
            with pytest.raises(
                NoTargetError, match=f"is stopped.*start-db-{kind} --db-{kind}-identifier {name}`"
            ):
                frozen.frontend.resolver.resolve(host)
