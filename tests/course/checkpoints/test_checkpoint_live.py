"""Tests that a checkpoint can empty a region whose clusters depend on each other."""

import pytest

from aurora_lab.common.environment import use_environment
from aurora_lab.course.checkpoints.cluster_removal import plan_lesson_removal, remove_clusters
from aurora_lab.course.display.outage_advice import fetch_faults
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.lesson_names import LessonNames
from aurora_lab.course.scenarios.faults import inject_fault
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from support.live.region import start_local_region


def hand_over_and_plan(region, *names):
    lesson = Lesson("91", given_names=[f"* {name}{place}" for name in names for place in ("", " in *")])
    LessonNames(region.home, lesson).request("hand-over", resources=names)
    return plan_lesson_removal(region.home, lesson)


@pytest.mark.slow
def test_global_database_is_listed_and_deleted_with_its_secondary(monkeypatch: pytest.MonkeyPatch) -> None:
    with start_local_region(scale=50.0) as region, use_environment(region.environment()):
        monkeypatch.setattr("boto3.DEFAULT_SESSION", None)
        other_rds, name = region.boto_client("rds", "eu-west-1"), region.create_cluster(0)
        region.add_instance(name, f"{name}-1", DBInstanceClass="db.r6g.large")
        arn = region.describe_cluster(name)["DBClusterArn"]
        region.rds.create_global_cluster(GlobalClusterIdentifier="world", SourceDBClusterIdentifier=arn)
        other_rds.create_db_cluster(
            DBClusterIdentifier="far", Engine="aurora-postgresql", GlobalClusterIdentifier="world"
        )
        other_rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="far")
        removal = hand_over_and_plan(region, name, "far", "world")
        assert {(item.name, item.region) for item in removal.preview.changes} == {
            (name, "us-west-2"),
            ("world", "us-west-2"),
            ("far", "eu-west-1"),
        }
        remove_clusters(region.home, removal, print)
        assert region.rds.describe_global_clusters()["GlobalClusters"] == []
        assert (
            region.rds.describe_db_clusters()["DBClusters"]
            == other_rds.describe_db_clusters()["DBClusters"]
            == []
        )


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["az", "network", "storage-node"])
def test_cluster_is_removed_during_an_outage_and_the_users_storage_fault_stays(kind, monkeypatch):
    monkeypatch.setattr("aurora_lab.course.scenarios.faults.injected_faults", [])
    with start_local_region(scale=50.0) as region, use_environment(region.environment()):
        monkeypatch.setattr("boto3.DEFAULT_SESSION", None)
        name = region.create_cluster(2)
        own = region.create_cluster(1)
        zone = region.describe_instances(name)[region.writer_id(name)]["AvailabilityZone"]
        targets = {"az": [zone], "storage-node": NODE_NAMES[:4]}.get(kind, ["us-west-2"])
        for target in targets:
            inject_fault(region.home, kind, target, None, name if kind == "storage-node" else None)
        if kind == "storage-node":
            inject_fault(region.home, kind, NODE_NAMES[0], None, own)
        remove_clusters(region.home, hand_over_and_plan(region, name), print)
        assert [item["DBClusterIdentifier"] for item in region.rds.describe_db_clusters()["DBClusters"]] == [
            own
        ]
        assert [fault["cluster"] for fault in fetch_faults(region.home)] == [own] * (kind == "storage-node")
