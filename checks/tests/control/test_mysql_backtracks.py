"""Which backtracks the API takes: no server runs."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any

from mysql_paper import with_writer

from paper import PaperRegion
from waiting import eventually

SHOP = {"DBClusterIdentifier": "shop"}


def shop(region: PaperRegion, **asked: Any) -> list[float]:
    """Make a cluster that can be backtracked. Returns the list of the moments that its volume is set back to."""
    with_writer(region, BacktrackWindow=86_400, **asked)
    moments: list[float] = []
    plane: Any = region.plane_of_cluster("shop")
    plane.backtrack = lambda until, _master: moments.append(until)
    return moments


def test_a_backtrack_reaches_no_further_back_than_the_backup(region: PaperRegion) -> None:
    moments, first = shop(region), datetime.now(UTC)
    region.plane_of_cluster("shop").backup.archive.window = lambda: (first.timestamp(), first.timestamp())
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
    region.plane_of_cluster("shop").backup.archive.window = lambda: None
    assert "EarliestBacktrackTime" not in region.described("shop")
    code, message = region.rds.refused("BacktrackDBCluster", **SHOP, BacktrackTo=datetime.now(UTC))
    assert code == "InvalidDBClusterStateFault"
    assert "can't be backtracked yet" in message
