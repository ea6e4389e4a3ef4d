"""A DB snapshot of RDS for PostgreSQL becomes an Aurora cluster, with its data and Aurora's functions."""

from __future__ import annotations

from support.live.rds_instances import create_rds_instance, instance_host
from support.live.region import LocalRegion, unique_name


def test_an_rds_database_becomes_a_cluster(region: LocalRegion) -> None:
    rds = region.rds
    source, snapshot, name = create_rds_instance(region), unique_name("snap"), unique_name("moved")
    region.query(instance_host(region, source), "CREATE TABLE kept AS SELECT 42 AS n")
    made = rds.create_db_snapshot(DBSnapshotIdentifier=snapshot, DBInstanceIdentifier=source)["DBSnapshot"]
    rds.get_waiter("db_snapshot_available").wait(
        DBSnapshotIdentifier=snapshot, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
    )
    asked = {"DBClusterIdentifier": name, "Engine": "aurora-postgresql"}
    rds.restore_db_cluster_from_snapshot(**asked, SnapshotIdentifier=made["DBSnapshotArn"])
    # The snapshot may go: the cluster has its image.
    rds.delete_db_snapshot(DBSnapshotIdentifier=snapshot)
    region.add_instance(name, f"{name}-1")
    address = region.describe_cluster(name)["Endpoint"]
    found = region.query_with_retry(address, "SELECT n, aurora_db_instance_identifier() FROM kept")
    assert found == [(42, f"{name}-1")]
    # Commits wait for storage nodes, and no more for the standby of then.
    ((whom,),) = region.query(address, "SHOW synchronous_standby_names")
    assert str(whom).startswith("ANY 4")
    region.query(address, "INSERT INTO kept VALUES (43)")
