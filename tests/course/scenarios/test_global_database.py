"""Tests that a Region fault waits for a running switchover, during which no failover is possible."""

from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.course.scenarios import global_database, waiting
from support.fakes.clock import FakeClock

ARN = "arn:aws:rds:{}:123456789012:cluster:shop"


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch, waiting)


def stub_switchover(clock: FakeClock, switchover_ends: float, reboot_ends: float) -> Any:
    """Return a stub of the describe calls for a switchover and a reader's reboot that end at these times."""

    def describe(_region: str, operation: str, **_: object) -> dict[str, list[dict[str, Any]]]:
        if operation == "describe_global_clusters":
            status = "switching-over" if clock.now < switchover_ends else "available"
            members = [{"DBClusterArn": ARN.format(region)} for region in ("us-west-2", "eu-west-1")]
            global_cluster = {
                "GlobalClusterIdentifier": "shops",
                "Status": status,
                "GlobalClusterMembers": members,
            }
            return {"GlobalClusters": [global_cluster]}
        return {
            "DBInstances": [{"DBInstanceStatus": "rebooting" if clock.now < reboot_ends else "available"}]
        }

    return describe


def test_region_fault_waits_for_switchover_and_reader_reboot(
    clock: FakeClock, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(
        global_database, "_describe_in_region", stub_switchover(clock, switchover_ends=40, reboot_ends=90)
    )
    global_database.wait_for_global_switchovers("us-west-2")
    assert clock.now == 90
    assert capsys.readouterr().out.count("us-west-2 will go down once that's done.") == 1


def test_region_fault_stops_waiting_for_stalled_switchover(
    clock: FakeClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        global_database, "_describe_in_region", stub_switchover(clock, switchover_ends=1e9, reboot_ends=0)
    )
    global_database.wait_for_global_switchovers("us-west-2")
    assert clock.now < 2 * global_database.SWITCHOVER_SECONDS + 5
