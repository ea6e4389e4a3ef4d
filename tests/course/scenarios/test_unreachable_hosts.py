"""Tests which failed connections `lab.query` explains at once, and which it retries, on a fake API."""

from unittest.mock import MagicMock, Mock

import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.common.home import DUMMY_KEY
from aurora_lab.course.scenarios import unreachable_hosts, waiting
from aurora_lab.course.scenarios.helpers import LabHelpers
from support.fakes.script import patch_everywhere, patch_imports

SUFFIX = "c7tj4example.us-west-2.rds.amazonaws.com"
WRITER, READER, CUSTOM = (f"shop.cluster-{kind}{SUFFIX}" for kind in ("", "ro-", "custom-"))
CLUSTER = {"DBClusterIdentifier": "shop", "Status": "available", "CustomEndpoints": [CUSTOM]}
PRIMARY = {
    "DBInstanceIdentifier": "shop",
    "DBInstanceStatus": "available",
    "AvailabilityZone": "us-west-2a",
    "MultiAZ": False,
}
REPLICA = PRIMARY | {
    "DBInstanceIdentifier": "copy",
    "AvailabilityZone": "us-west-2c",
    "ReadReplicaSourceDBInstanceIdentifier": "shop",
}
STRANDED_MEMBER = PRIMARY | {"DBInstanceIdentifier": "shop-1", "DBClusterIdentifier": "shop"}
MEMBER = STRANDED_MEMBER | {"DBInstanceIdentifier": "shop-2", "AvailabilityZone": "us-west-2b"}


@pytest.fixture
def paginate(monkeypatch):
    """Lists the resources of a region in which us-west-2a is down, and only the second connection succeeds."""
    client = Mock()
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", DUMMY_KEY)
    monkeypatch.setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:9")
    patch_imports(monkeypatch, unreachable_hosts, create_client=lambda *_: client)
    monkeypatch.setattr(unreachable_hosts, "failed_zones", lambda *_: ["us-west-2a"])
    patch_everywhere(
        monkeypatch, psycopg, connect=Mock(side_effect=[psycopg.OperationalError("refused"), MagicMock()])
    )
    patch_imports(monkeypatch, waiting, fetch_last_result=lambda _cursor: [(1,)])
    return client.get_paginator().paginate


@pytest.mark.parametrize(
    ("host", "clusters", "instances", "cause"),
    [
        (WRITER, [CLUSTER], [], "shop has no instance"),
        (READER, [CLUSTER], [MEMBER | {"DBInstanceStatus": "deleting"}], "shop has no instance"),
        (CUSTOM, [CLUSTER], [], "shop has no instance"),
        (WRITER, [], [], "no cluster shop. It was deleted"),
        (WRITER, [CLUSTER | {"Status": "deleting"}], [], "no cluster shop"),
        (CUSTOM, [CLUSTER | {"CustomEndpoints": []}], [MEMBER], "no custom endpoint shop"),
        (WRITER, [CLUSTER | {"Status": "stopped"}], [MEMBER], "is stopped.*start_db_cluster"),
        (WRITER, [CLUSTER], [STRANDED_MEMBER], "AZ that is down: us-west-2a"),
        (f"shop-1.{SUFFIX}", [CLUSTER], [MEMBER], "no instance shop-1"),
        (f"shop-1.{SUFFIX}", [CLUSTER], [STRANDED_MEMBER, MEMBER], r"us-west-2a, which is down\.$"),
        (f"shop.{SUFFIX}", [], [PRIMARY, REPLICA], "which is down, and it has no standby"),
        (f"copy.{SUFFIX}", [], [PRIMARY, REPLICA], "still a read replica.*Promote it first"),
    ],
)
def test_query_fails_at_once_if_waiting_cannot_help(paginate, host, clusters, instances, cause):
    paginate.return_value = [{"DBClusters": clusters, "DBInstances": instances}]
    with pytest.raises(psycopg.OperationalError, match=cause):
        LabHelpers().query(host, "select 1")


@pytest.mark.parametrize(
    ("host", "instances"),
    [
        (WRITER, [MEMBER | {"DBInstanceStatus": "creating"}]),
        (WRITER, [STRANDED_MEMBER, MEMBER]),
        (f"shop.{SUFFIX}", [PRIMARY | {"MultiAZ": True}]),
        (f"copy.{SUFFIX}", [PRIMARY, REPLICA | {"DBInstanceStatus": "modifying"}]),
    ],
    ids=["creation", "failover", "standby", "promotion"],
)
def test_query_retries_while_the_host_may_recover(paginate, host, instances):
    paginate.return_value = [{"DBClusters": [CLUSTER], "DBInstances": instances}]
    assert LabHelpers().query(host, "select 1") == [(1,)]


def test_only_a_region_outage_is_a_cause_if_the_api_refuses(paginate):
    paginate.side_effect = [
        ClientError({"Error": {"Code": code}}, "Describe") for code in ("ServiceUnavailable", "Throttling")
    ]
    assert unreachable_hosts.find_lasting_cause(WRITER) == "The Region us-west-2 is down."
    assert unreachable_hosts.find_lasting_cause(WRITER) == ""


def test_api_is_not_asked_unless_it_is_the_labs(paginate, monkeypatch):
    monkeypatch.delenv("AWS_ENDPOINT_URL")
    assert unreachable_hosts.find_lasting_cause(WRITER) == ""
    paginate.assert_not_called()


def test_take_orders_says_the_cause_at_once(paginate, capsys):
    paginate.return_value = [{"DBClusters": [CLUSTER], "DBInstances": []}]
    assert LabHelpers().take_orders(WRITER, 1, 10) is None
    assert capsys.readouterr().out.startswith("Order 1 wasn't confirmed. The cluster shop has no instance")
