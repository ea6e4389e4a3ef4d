"""Tests the waits for a global database, and how a cluster leaves one."""

from typing import Any

import pytest

from aurora_lab.course.scenarios import global_database
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.fakes.aws import aws_error
from support.fakes.scenarios import REGION, cluster_arn


def join_global_database(fakes, writer: str, *readers: str) -> dict[str, Any]:
    members = [
        {"DBClusterArn": cluster_arn(name), "IsWriter": name == writer, "SynchronizationStatus": "connected"}
        for name in (writer, *readers)
    ]
    shops = {"GlobalClusterIdentifier": "shops", "Status": "available", "GlobalClusterMembers": members}

    def remove(DbClusterIdentifier: str, **_: str) -> None:
        member = next(item for item in members if item["DBClusterArn"] == DbClusterIdentifier)
        fakes.clock.at(fakes.clock.now + 6, lambda: members.remove(member))

    fakes.aws.answers |= {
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
    fakes.aws.expect("delete_global_cluster")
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
    fakes.clock.at(6, lambda: fakes.aws.answers.update(describe_db_instances=aws_error("ServiceUnavailable")))
    fakes.aws.client_regions.clear()
    global_database.wait_for_global_switchovers("us-east-1")
    assert set(fakes.aws.client_regions) == {"us-east-1", REGION}
    assert fakes.printed() == [
        "Waiting: The global database shops is still being changed. us-east-1 will go down once that's done."
    ]
    assert fakes.clock.now == 6


@pytest.mark.extended
@pytest.mark.parametrize("is_stalled", [False, True])
def test_region_fault_waits_for_switchover_and_reader_reboot_unless_they_stall(fakes, is_stalled):
    shops, reader = join_global_database(fakes, "shop"), fakes.instances["shop-2"]
    shops["Status"], reader["DBInstanceStatus"] = "switching-over", "rebooting"
    if not is_stalled:
        fakes.clock.at(40, lambda: shops.update(Status="available"))
        fakes.clock.at(90, lambda: reader.update(DBInstanceStatus="available"))
    global_database.wait_for_global_switchovers(REGION)
    assert is_stalled or round(fakes.clock.now) == 90
    assert fakes.clock.now < 2 * global_database.SWITCHOVER_SECONDS + 5
