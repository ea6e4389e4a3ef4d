"""Tests of which backtrack requests the API accepts, with fake servers."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import steps
from support.fakes.region import FakeRegion, create_mysql_with_writer
from support.waiting import eventually

SHOP = {"DBClusterIdentifier": "shop"}
GROUP = {"DBClusterParameterGroupName": "mine"}
FAMILY = {"DBParameterGroupFamily": "aurora-mysql8.4", "Description": "of a test"}


def create_backtrack_cluster(region: FakeRegion, **params: Any) -> list[float]:
    """Create a cluster with backtrack enabled. Return a list that collects the times it is backtracked to."""
    create_mysql_with_writer(region, BacktrackWindow=86_400, **params)
    targets: list[float] = []
    plane: Any = region.cluster_plane("shop")
    plane.backtrack = lambda until, _master, _database: targets.append(until)
    return targets


def test_backtrack_before_earliest_backup_is_rejected_or_clamped(fake_region: FakeRegion) -> None:
    targets, first = create_backtrack_cluster(fake_region), datetime.now(UTC)
    fake_region.cluster_plane("shop").backup.archive.restore_window = lambda: (
        first.timestamp(),
        first.timestamp(),
    )
    earliest = datetime.fromisoformat(fake_region.describe_cluster("shop")["EarliestBacktrackTime"])
    assert first <= earliest <= first + timedelta(milliseconds=1)
    before = {**SHOP, "BacktrackTo": first - timedelta(microseconds=1)}
    code, message = fake_region.rds.expect_error("BacktrackDBCluster", **before)
    assert code == "InvalidParameterValue"
    assert "its earliest backtrack time is" in message
    response = fake_region.rds("BacktrackDBCluster", **before, UseEarliestTimeOnPointInTimeUnavailable=True)
    eventually(lambda: bool(targets), "the volume is backtracked")
    assert targets == [earliest.timestamp()] == [datetime.fromisoformat(response["BacktrackTo"]).timestamp()]


def test_backtrack_is_rejected_before_first_backup(fake_region: FakeRegion) -> None:
    create_backtrack_cluster(fake_region)
    fake_region.cluster_plane("shop").backup.archive.restore_window = lambda: None
    assert "EarliestBacktrackTime" not in fake_region.describe_cluster("shop")
    code, message = fake_region.rds.expect_error("BacktrackDBCluster", **SHOP, BacktrackTo=datetime.now(UTC))
    assert code == "InvalidDBClusterStateFault"
    assert "can't be backtracked yet" in message


def set_binlog(region: FakeRegion, value: str) -> None:
    change = {"ParameterName": "binlog_format", "ParameterValue": value, "ApplyMethod": "pending-reboot"}
    region.rds("ModifyDBClusterParameterGroup", **GROUP, Parameters=[change])


def reboot(region: FakeRegion) -> None:
    region.rds("RebootDBInstance", DBInstanceIdentifier="shop-1")
    region.wait_for_status("shop")


def backtrack(region: FakeRegion, **params: Any) -> None:
    region.rds("BacktrackDBCluster", **SHOP, BacktrackTo=datetime.now(UTC), **params)
    region.wait_for_status("shop")


@pytest.mark.parametrize("attached", ["at first", "later"])
@pytest.mark.parametrize("rebooted", [False, True])
def test_enabled_binlog_blocks_unforced_backtrack_only_after_reboot(
    fake_region: FakeRegion, attached: str, rebooted: bool
) -> None:
    fake_region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    if attached == "at first":
        targets = create_backtrack_cluster(fake_region, **GROUP)
        set_binlog(fake_region, "ROW")
    else:
        set_binlog(fake_region, "ROW")
        targets = create_backtrack_cluster(fake_region)
        fake_region.rds("ModifyDBCluster", **SHOP, **GROUP, ApplyImmediately=True)
        fake_region.wait_for_status("shop")
    if rebooted:
        reboot(fake_region)
        with pytest.raises(AwsError, match="Binary logging is enabled"):
            backtrack(fake_region)
    backtrack(fake_region, Force=rebooted)
    assert len(targets) == 1


def test_disabled_binlog_blocks_backtrack_until_reboot(fake_region: FakeRegion) -> None:
    fake_region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    set_binlog(fake_region, "ROW")
    targets = create_backtrack_cluster(fake_region, **GROUP)
    set_binlog(fake_region, "OFF")
    with pytest.raises(AwsError, match="Binary logging is enabled"):
        backtrack(fake_region)
    reboot(fake_region)
    backtrack(fake_region)
    assert len(targets) == 1


def test_rebooted_writer_parameters_are_in_sync_once_it_is_available(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    def status() -> str:
        return str(
            fake_region.describe_cluster("shop")["DBClusterMembers"][0]["DBClusterParameterGroupStatus"]
        )

    fake_region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    create_backtrack_cluster(fake_region, **GROUP)
    set_binlog(fake_region, "ROW")
    eventually(lambda: status() == "pending-reboot", "the change waits for a reboot")
    monkeypatch.setattr(steps, "_sync_parameters", lambda *_: False)  # as if the next step were slow
    reboot(fake_region)
    assert status() == "in-sync"
