"""A fault in a Region waits for a writer that is on its way: nobody could take over from it."""

from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.course import waiting
from aurora_lab.course.scenarios import global_database
from support.fakes.clock import FakeClock

ARN = "arn:aws:rds:{}:123456789012:cluster:shop"


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch, waiting)


def moving(clock: FakeClock, arrives: float, follows: float) -> Any:
    """What the Regions show of a switchover that is over by then, and of a reader that restarts for it."""

    def shown(_region: str, call: str, **_: object) -> dict[str, list[dict[str, Any]]]:
        if call == "describe_global_clusters":
            status = "switching-over" if clock.now < arrives else "available"
            members = [{"DBClusterArn": ARN.format(region)} for region in ("us-west-2", "eu-west-1")]
            world = {"GlobalClusterIdentifier": "shops", "Status": status, "GlobalClusterMembers": members}
            return {"GlobalClusters": [world]}
        return {"DBInstances": [{"DBInstanceStatus": "rebooting" if clock.now < follows else "available"}]}

    return shown


def test_a_region_stays_up_until_its_writer_has_arrived(
    clock: FakeClock, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(global_database, "_describe_in_region", moving(clock, arrives=40, follows=90))
    global_database.wait_for_global_switchovers("us-west-2")
    assert clock.now == 90
    assert capsys.readouterr().out.count("After that, us-west-2 goes down.") == 1


def test_a_switchover_that_stands_still_holds_up_no_fault(
    clock: FakeClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(global_database, "_describe_in_region", moving(clock, arrives=1e9, follows=0))
    global_database.wait_for_global_switchovers("us-west-2")
    assert clock.now < 2 * global_database.SWITCHOVER_SECONDS + 5
