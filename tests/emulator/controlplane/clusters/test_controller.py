"""Tests that the cluster controller reconciles fake servers with the cluster's documents."""

from datetime import UTC, datetime
from pathlib import Path

import pytest

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually


def test_new_cluster_publishes_topology_with_one_writer_and_readers(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=3)
    assert fake_region.writer_id("shop") == "shop-1"
    plane, roles = (
        fake_region.cluster_plane("shop"),
        {"shop-1": "writer", "shop-2": "reader", "shop-3": "reader"},
    )
    # The topology is published after each measurement.
    eventually(
        lambda: {row.server_id: row.role for row in plane.topology} == roles,
        "the topology is published",
        10.0,
    )


def test_stop_and_start_keep_volume_and_writer(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    fake_region.rds("StopDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop", "stopped")
    plane = fake_region.cluster_plane("shop")
    assert not any(plane.is_running(name) for name in plane.started_servers)
    assert plane.volume
    fake_region.rds("StartDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop")
    assert fake_region.writer_id("shop") == "shop-1"


def test_modify_stop_start_and_rename_emit_aws_event_messages(fake_region: FakeRegion) -> None:
    """The expected messages are from the Aurora User Guide's page `USER_Events.Messages`."""

    fake_region.create_cluster("shop")
    group = {"DBParameterGroupName": "own", "DBParameterGroupFamily": "aurora-postgresql17"}
    fake_region.rds("CreateDBParameterGroup", **group, Description="of a test")
    params = {"DBInstanceClass": "db.r6g.xlarge", "DBParameterGroupName": "own", "ApplyImmediately": True}
    fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", **params)
    fake_region.wait_for_status("shop")
    assert fake_region.event_messages("shop-1", "db-instance")[2:] == [
        "Updated to use DBParameterGroup own.",
        "Applying modification to database instance class.",
        "DB instance shutdown.",
        "Finished applying modification to DB instance class.",
    ]
    fake_region.rds("StopDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop", "stopped")
    fake_region.rds("StartDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop")
    assert fake_region.event_messages("shop", "db-cluster") == [
        "DB cluster created.",
        "DB cluster stopped.",
        "DB cluster started.",
    ]
    rename = {"NewDBClusterIdentifier": "store", "ApplyImmediately": True}
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **rename)
    assert fake_region.event_messages("store", "db-cluster") == ["Renamed cluster from shop to store."]


def test_cluster_deletion_requires_no_instances_and_keeps_manual_snapshot(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    with pytest.raises(AwsError, match="still contains DB instances"):
        fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    plane = fake_region.cluster_plane("shop")
    fake_region.rds(
        "CreateDBClusterSnapshot", DBClusterIdentifier="shop", DBClusterSnapshotIdentifier="before"
    )
    eventually(lambda: len(plane.exported) == 1, "the snapshot is made")
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="shop-1")
    fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    eventually(lambda: not fake_region.rds("DescribeDBClusters")["DBClusters"], "the cluster is deleted")
    assert not plane.volume
    (snapshot,) = fake_region.rds("DescribeDBClusterSnapshots")["DBClusterSnapshots"]
    assert snapshot["DBClusterSnapshotIdentifier"] == "before"


def test_cluster_deleted_during_a_pass_gets_no_automated_snapshot(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=0)
    seen_by_the_pass = fake_region.store.get(CLUSTER, "shop")
    fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    eventually(lambda: not fake_region.rds("DescribeDBClusters")["DBClusters"], "the cluster is deleted")
    controller = fake_region.component(ClusterSnapshotController)
    controller._start_automated_snapshot(seen_by_the_pass, datetime.now(UTC))
    assert fake_region.rds("DescribeDBClusterSnapshots")["DBClusterSnapshots"] == []


def test_volume_survives_renaming_and_deleting_all_instances(fake_region: FakeRegion) -> None:
    def members() -> list[str]:
        return [
            item["DBInstanceIdentifier"] for item in fake_region.describe_cluster("shop")["DBClusterMembers"]
        ]

    fake_region.create_cluster("shop", instances=0)
    fake_region.add_instance("shop", "hasty")
    fake_region.add_instance("shop", "first")
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="hasty")  # while it is still being created
    fake_region.wait_for_status("shop")
    assert (members(), fake_region.writer_id("shop")) == (["first"], "first")
    plane, rename = (
        fake_region.cluster_plane("shop"),
        {"NewDBInstanceIdentifier": "new", "ApplyImmediately": True},
    )
    servers = list(plane.started_servers)
    fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="first", **rename)
    fake_region.wait_for_status("shop")
    assert (members(), list(plane.started_servers)) == (["new"], servers)
    fake_region.add_instance("shop", "reader")
    fake_region.wait_for_status("shop")
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="new")
    eventually(lambda: members() == ["reader"], "the writer is gone")
    fake_region.wait_for_status("shop")
    assert fake_region.writer_id("shop") == "reader"
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="reader")
    fake_region.add_instance("shop", "next")  # while the last instance is being deleted
    eventually(lambda: members() == ["next"], "only the new instance is left")
    fake_region.wait_for_status("shop")
    assert (fake_region.writer_id("shop"), plane.volume) == ("next", True)


def test_new_master_password_is_pending_then_set_on_writer(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    params = {"DBClusterIdentifier": "shop", "MasterUserPassword": "battery-staple-7"}
    cluster = fake_region.rds("ModifyDBCluster", **params)["DBCluster"]
    assert cluster["PendingModifiedValues"] == {"MasterUserPassword": "****"}
    fake_region.wait_for_status("shop")
    assert fake_region.cluster_plane("shop").passwords == {"teacher": "battery-staple-7"}


def test_port_change_restarts_all_instances_immediately(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane, port = fake_region.cluster_plane("shop"), find_free_port()
    before = dict(plane.started_servers)
    changed = fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", Port=port)["DBCluster"]
    assert (changed["Port"], changed["PendingModifiedValues"]) == (port, {})
    fake_region.wait_for_status("shop")
    assert all(plane.started_servers[name] is not server for name, server in before.items())
    instances = fake_region.rds("DescribeDBInstances")["DBInstances"]
    assert {item["Endpoint"]["Port"] for item in instances} == {port}
    assert fake_region.dns_zone.find_record(fake_region.describe_cluster("shop")["Endpoint"]).port == port
    before = dict(plane.started_servers)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", Port=port)
    fake_region.wait_for_status("shop")
    assert plane.started_servers == before, "the same port restarts nothing"


def test_restarted_region_adopts_running_servers(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as before:
        before.create_cluster("shop", instances=2)
        servers = dict(before.cluster_plane("shop").started_servers)
    with start_fake_region(tmp_path, before.planes) as after:
        after.wait_for_status("shop")
        assert after.cluster_plane("shop").started_servers == servers
