"""Tests that a checkpoint can empty a region whose clusters depend on each other."""

from __future__ import annotations

import pytest

from aurora_lab.common.environment import use_environment
from aurora_lab.course.checkpoints.cluster_removal import plan_removal, remove_clusters
from support.live.region import start_local_region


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
        removal = plan_removal(region.home, [name])
        assert [(item.name, item.region) for item in removal.removed] == [
            (name, "us-west-2"),
            ("far", "eu-west-1"),
        ]
        remove_clusters(region.home, removal, print)
        assert region.rds.describe_global_clusters()["GlobalClusters"] == []
        assert (
            region.rds.describe_db_clusters()["DBClusters"]
            == other_rds.describe_db_clusters()["DBClusters"]
            == []
        )
