"""Tests what `lab.query` and `lab.wait_until_available` say during an AZ outage, on a fake API."""

from __future__ import annotations

from typing import Any
from unittest.mock import MagicMock, Mock

import psycopg
import pytest

from aurora_lab.course.scenarios import helpers

SUFFIX = "c7tj4example.us-west-2.rds.amazonaws.com"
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
PROMOTING = REPLICA | {"DBInstanceStatus": "modifying"}


@pytest.fixture
def rds(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """The client of a region in which us-west-2a is down, and only the second connection succeeds."""
    client = Mock()
    monkeypatch.setattr(helpers, "create_client", lambda *_: client)
    monkeypatch.setattr(helpers, "_failed_zones", lambda _region: ["us-west-2a"])
    monkeypatch.setattr(
        psycopg, "connect", Mock(side_effect=[psycopg.OperationalError("refused"), MagicMock()])
    )
    monkeypatch.setattr("aurora_lab.course.scenarios.waiting.fetch_last_result", lambda _cursor: [(1,)])
    return client


@pytest.mark.parametrize(
    ("name", "cause"),
    [("shop", "us-west-2a, which is down"), ("copy", "still a read replica.*Promote it first")],
)
def test_query_fails_at_once_if_only_the_learner_can_end_the_downtime(
    rds: Mock, name: str, cause: str
) -> None:
    rds.describe_db_instances.return_value = {"DBInstances": [PRIMARY, REPLICA]}
    with pytest.raises(psycopg.OperationalError, match=cause):
        helpers.LabHelpers().query(f"{name}.{SUFFIX}", "select 1")


@pytest.mark.parametrize(
    ("name", "instances"),
    [
        ("shop", [PRIMARY | {"MultiAZ": True}]),
        ("shop", [PRIMARY | {"DBClusterIdentifier": "cluster"}]),
        ("copy", [PRIMARY, PROMOTING]),
    ],
    ids=["standby", "aurora", "promotion"],
)
def test_query_retries_while_the_instance_may_recover(rds: Mock, name: str, instances: list[Any]) -> None:
    rds.describe_db_instances.return_value = {"DBInstances": instances}
    assert helpers.LabHelpers().query(f"{name}.{SUFFIX}", "select 1") == [(1,)]


@pytest.mark.parametrize(("zone", "advises_undo"), [("us-west-2a", True), ("us-west-2c", False)])
def test_wait_advises_ending_only_an_outage_of_the_instances_az(
    rds: Mock, monkeypatch: pytest.MonkeyPatch, zone: str, advises_undo: bool
) -> None:
    rds.describe_db_instances.return_value = {"DBInstances": [PROMOTING | {"AvailabilityZone": zone}]}
    monkeypatch.setattr(helpers, "wait_while", wait := Mock())
    helpers.wait_until_available(rds, "copy")
    pending_reason = wait.call_args.args[0]
    assert ("undo" in pending_reason()) is advises_undo
