"""Which backtracks the API takes: no server runs."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import steps
from support.mysql_paper import with_writer
from support.paper import PaperRegion
from support.waiting import eventually

SHOP = {"DBClusterIdentifier": "shop"}
GROUP = {"DBClusterParameterGroupName": "mine"}
FAMILY = {"DBParameterGroupFamily": "aurora-mysql8.4", "Description": "of a test"}


def shop(region: PaperRegion, **asked: Any) -> list[float]:
    """Make a cluster that can be backtracked. Returns the list of the moments that its volume is set back to."""
    with_writer(region, BacktrackWindow=86_400, **asked)
    moments: list[float] = []
    plane: Any = region.plane_of_cluster("shop")
    plane.backtrack = lambda until, _master, _database: moments.append(until)
    return moments


def test_a_backtrack_reaches_no_further_back_than_the_backup(region: PaperRegion) -> None:
    moments, first = shop(region), datetime.now(UTC)
    region.plane_of_cluster("shop").backup.archive.restore_window = lambda: (
        first.timestamp(),
        first.timestamp(),
    )
    earliest = datetime.fromisoformat(region.described("shop")["EarliestBacktrackTime"])
    assert first <= earliest <= first + timedelta(milliseconds=1)
    before = {**SHOP, "BacktrackTo": first - timedelta(microseconds=1)}
    code, message = region.rds.refused("BacktrackDBCluster", **before)
    assert code == "InvalidParameterValue"
    assert "its earliest time is" in message
    made = region.rds("BacktrackDBCluster", **before, UseEarliestTimeOnPointInTimeUnavailable=True)
    eventually(lambda: bool(moments), "the volume is set back")
    assert moments == [earliest.timestamp()] == [datetime.fromisoformat(made["BacktrackTo"]).timestamp()]


def test_there_is_no_backtrack_before_there_is_a_backup(region: PaperRegion) -> None:
    shop(region)
    region.plane_of_cluster("shop").backup.archive.restore_window = lambda: None
    assert "EarliestBacktrackTime" not in region.described("shop")
    code, message = region.rds.refused("BacktrackDBCluster", **SHOP, BacktrackTo=datetime.now(UTC))
    assert code == "InvalidDBClusterStateFault"
    assert "can't be backtracked yet" in message


def set_binlog(region: PaperRegion, value: str) -> None:
    change = {"ParameterName": "binlog_format", "ParameterValue": value, "ApplyMethod": "pending-reboot"}
    region.rds("ModifyDBClusterParameterGroup", **GROUP, Parameters=[change])


def reboot(region: PaperRegion) -> None:
    region.rds("RebootDBInstance", DBInstanceIdentifier="shop-1")
    region.settled("shop")


def backtrack(region: PaperRegion, **asked: Any) -> None:
    region.rds("BacktrackDBCluster", **SHOP, BacktrackTo=datetime.now(UTC), **asked)
    region.settled("shop")


@pytest.mark.parametrize("attached", ["at first", "later"])
@pytest.mark.parametrize("rebooted", [False, True])
def test_the_binary_log_counts_from_the_reboot_on(region: PaperRegion, attached: str, rebooted: bool) -> None:
    region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    if attached == "at first":
        moments = shop(region, **GROUP)
        set_binlog(region, "ROW")
    else:
        set_binlog(region, "ROW")
        moments = shop(region)
        region.rds("ModifyDBCluster", **SHOP, **GROUP, ApplyImmediately=True)
        region.settled("shop")
    if rebooted:
        reboot(region)
        with pytest.raises(AwsError, match="Binary logging is enabled"):
            backtrack(region)
    backtrack(region, Force=rebooted)
    assert len(moments) == 1


def test_the_binary_log_counts_until_the_reboot_that_turns_it_off(region: PaperRegion) -> None:
    region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    set_binlog(region, "ROW")
    moments = shop(region, **GROUP)
    set_binlog(region, "OFF")
    with pytest.raises(AwsError, match="Binary logging is enabled"):
        backtrack(region)
    reboot(region)
    backtrack(region)
    assert len(moments) == 1


def test_a_rebooted_writer_is_in_sync_as_soon_as_it_is_available(
    region: PaperRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    def status() -> str:
        return str(region.described("shop")["DBClusterMembers"][0]["DBClusterParameterGroupStatus"])

    region.rds("CreateDBClusterParameterGroup", **GROUP, **FAMILY)
    shop(region, **GROUP)
    set_binlog(region, "ROW")
    eventually(lambda: status() == "pending-reboot", "the change waits for a reboot")
    monkeypatch.setattr(steps, "_sync_parameters", lambda *_: False)  # the step that follows is slow
    reboot(region)
    assert status() == "in-sync"
