"""Tests the waits for a global database, and how a cluster leaves one."""

from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.course.scenarios import global_database, waiting
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.clock import FakeClock
from support.fakes.scenario_aws import aws_error
from support.fakes.scenarios import REGION, cluster_arn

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


def join_global_database(fakes, writer: str, *readers: str) -> dict[str, Any]:
    members = [
        {"DBClusterArn": cluster_arn(name), "IsWriter": name == writer, "SynchronizationStatus": "connected"}
        for name in (writer, *readers)
    ]
    shops = {"GlobalClusterIdentifier": "shops", "Status": "available", "GlobalClusterMembers": members}

    def remove(DbClusterIdentifier: str, **_: str) -> None:
        member = next(item for item in members if item["DBClusterArn"] == DbClusterIdentifier)
        fakes.clock.at(fakes.clock.now + 6, lambda: members.remove(member))

    fakes.rds.answers |= {
        "describe_global_clusters": {"GlobalClusters": [shops]},
        "remove_from_global_cluster": remove,
    }
    return shops


@pytest.mark.parametrize(
    ("members", "leaving", "is_deleted"),
    [
        (["shop"], ["shop"], True),
        (["shop", "copy"], ["copy", "shop"], True),
        (["main", "shop", "copy"], ["shop"], False),
        (["main", "copy"], [], False),
    ],
)
def test_primary_leaves_last_and_the_empty_global_database_is_deleted(fakes, members, leaving, is_deleted):
    join_global_database(fakes, *members)
    fakes.cluster.delete()
    shops = {"GlobalClusterIdentifier": "shops"}
    assert fakes.changes[:-3] == [
        *(
            ("remove_from_global_cluster", {**shops, "DbClusterIdentifier": cluster_arn(name)})
            for name in leaving
        ),
        *[("delete_global_cluster", shops)] * is_deleted,
    ]
    assert fakes.printed() == [
        f"Waiting: {cluster_arn(name)} is still leaving its global database." for name in leaving
    ]


def test_sync_waits_for_the_switchover_and_then_for_this_member(fakes):
    shops = join_global_database(fakes, "main", "shop")
    member = shops["GlobalClusterMembers"][1]
    shops["Status"], member["SynchronizationStatus"] = "switching-over", "pending-resync"
    fakes.clock.at(6, lambda: shops.update(Status="available"))
    fakes.clock.at(8, lambda: member.update(SynchronizationStatus="connected"))
    assert global_database.wait_for_global_sync(fakes.rds, fakes.cluster.describe()) is True
    assert fakes.printed() == [
        "Waiting: The global database shops is still switching over.",
        "Waiting: shop isn't in sync with its global database yet.",
    ]
    assert fakes.clock.now == 8


def test_sync_ends_when_the_cluster_has_left(fakes):
    shops = join_global_database(fakes, "main", "shop")
    shops["Status"] = "modifying"
    fakes.clock.at(1, shops["GlobalClusterMembers"].pop)
    assert global_database.wait_for_global_sync(fakes.rds, fakes.cluster.describe())
    assert fakes.clock.now == 1


def test_stalled_sync_advises_a_failover(fakes):
    join_global_database(fakes, "main", "shop")["Status"] = "failing-over"
    with pytest.raises(StillWaitingError, match=r"still failing over\. If the writer's Region is down"):
        fakes.cluster.wait_until_available()
    assert round(fakes.clock.now) == 61


def test_region_fault_asks_each_members_region_and_ignores_one_that_is_down(fakes):
    join_global_database(fakes, "shop")
    fakes.instances["shop-2"]["DBInstanceStatus"] = "rebooting"
    fakes.add_instance("other-1", "other", DBInstanceStatus="stopped")
    fakes.clock.at(6, lambda: fakes.rds.answers.update(describe_db_instances=aws_error("ServiceUnavailable")))
    global_database.wait_for_global_switchovers("us-east-1")
    assert fakes.client_regions[:2] == ["us-east-1", REGION]
    assert fakes.printed() == [
        "Waiting: The global database shops is still being changed. us-east-1 will go down once that's done."
    ]
    assert fakes.clock.now == 6
