"""Which backtracks the API takes: no server runs."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import steps
from support.fakes.mysql_clusters import create_mysql_with_writer
from support.fakes.region import FakeRegion
from support.waiting import eventually

SHOP = {"DBClusterIdentifier": "shop"}
GROUP = {"DBClusterParameterGroupName": "mine"}
FAMILY = {"DBParameterGroupFamily": "aurora-mysql8.4", "Description": "of a test"}


def shop(region: FakeRegion, **asked: Any) -> list[float]:
    """Make a cluster that can be backtracked. Returns the list of the moments that its volume is set back to."""
    create_mysql_with_writer(region, BacktrackWindow=86_400, **asked)
    moments: list[float] = []
    plane: Any = region.cluster_plane("shop")
    plane.backtrack = lambda until, _master, _database: moments.append(until)
    return moments


def test_a_backtrack_reaches_no_further_back_than_the_backup(fake_region: FakeRegion) -> None:
    moments, first = shop(fake_region), datetime.now(UTC)
    fake_region.cluster_plane("shop").backup.archive.restore_window = lambda: (
        first.timestamp(),
        first.timestamp(),
    )
    earliest = datetime.fromisoformat(fake_region.describe_cluster("shop")["EarliestBacktrackTime"])
    assert first <= earliest <= first + timedelta(milliseconds=1)
    before = {**SHOP, "BacktrackTo": first - timedelta(microseconds=1)}
    code, message = fake_region.rds.expect_error("BacktrackDBCluster", **before)
    assert code == "InvalidParameterValue"
    assert "its earliest time is" in message
    made = fake_region.rds("BacktrackDBCluster", **before, UseEarliestTimeOnPointInTimeUnavailable=True)
    eventually(lambda: bool(moments), "the volume is set back")
    assert moments == [earliest.timestamp()] == [datetime.fromisoformat(made["BacktrackTo"]).timestamp()]


def test_there_is_no_backtrack_before_there_is_a_backup(fake_region: FakeRegion) -> None:
    shop(fake_region)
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


def backtrack(region: FakeRegion, **asked: Any) -> None:
    region.rds("BacktrackDBCluster", **SHOP, BacktrackTo=datetime.now(UTC), **asked)
    region.wait_for_status("shop")


@pytest.mark.parametrize("attached", ["at first", "later"])
@pytest.mark.parametrize("rebooted", [False, True])
def test_the_binary_log_counts_from_the_reboot_on(
    fake_region: FakeRegion, attached: str, rebooted: bool
) -> None:
    fake_region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    if attached == "at first":
        moments = shop(fake_region, **GROUP)
        set_binlog(fake_region, "ROW")
    else:
        set_binlog(fake_region, "ROW")
        moments = shop(fake_region)
        fake_region.rds("ModifyDBCluster", **SHOP, **GROUP, ApplyImmediately=True)
        fake_region.wait_for_status("shop")
    if rebooted:
        reboot(fake_region)
        with pytest.raises(AwsError, match="Binary logging is enabled"):
            backtrack(fake_region)
    backtrack(fake_region, Force=rebooted)
    assert len(moments) == 1


def test_the_binary_log_counts_until_the_reboot_that_turns_it_off(fake_region: FakeRegion) -> None:
    fake_region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    set_binlog(fake_region, "ROW")
    moments = shop(fake_region, **GROUP)
    set_binlog(fake_region, "OFF")
    with pytest.raises(AwsError, match="Binary logging is enabled"):
        backtrack(fake_region)
    reboot(fake_region)
    backtrack(fake_region)
    assert len(moments) == 1


def test_a_rebooted_writer_is_in_sync_as_soon_as_it_is_available(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    def status() -> str:
        return str(
            fake_region.describe_cluster("shop")["DBClusterMembers"][0]["DBClusterParameterGroupStatus"]
        )

    fake_region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    shop(fake_region, **GROUP)
    set_binlog(fake_region, "ROW")
    eventually(lambda: status() == "pending-reboot", "the change waits for a reboot")
    monkeypatch.setattr(steps, "_sync_parameters", lambda *_: False)  # the step that follows is slow
    reboot(fake_region)
    assert status() == "in-sync"
