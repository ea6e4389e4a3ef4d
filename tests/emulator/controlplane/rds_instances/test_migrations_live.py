"""Migrating a snapshot of a real RDS instance to an Aurora cluster."""

import pytest

from support.live.rds_instances import create_rds_instance, instance_host
from support.live.region import LocalRegion, unique_name


@pytest.mark.extended
def test_rds_snapshot_restores_as_aurora_cluster_with_data_and_quorum_commit(region: LocalRegion) -> None:
    rds = region.rds
    source, snapshot, name = create_rds_instance(region), unique_name("snap"), unique_name("moved")
    region.query(instance_host(region, source), "CREATE TABLE kept AS SELECT 42 AS n")
    created = rds.create_db_snapshot(DBSnapshotIdentifier=snapshot, DBInstanceIdentifier=source)["DBSnapshot"]
    rds.get_waiter("db_snapshot_available").wait(
        DBSnapshotIdentifier=snapshot, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
    )
    params = {"DBClusterIdentifier": name, "Engine": "aurora-postgresql"}
    rds.restore_db_cluster_from_snapshot(**params, SnapshotIdentifier=created["DBSnapshotArn"])
    # The cluster has its own copy of the image, so the snapshot can be deleted.
    rds.delete_db_snapshot(DBSnapshotIdentifier=snapshot)
    region.add_instance(name, f"{name}-1")
    address = region.describe_cluster(name)["Endpoint"]
    rows = region.query_with_retry(address, "SELECT n, aurora_db_instance_identifier() FROM kept")
    assert rows == [(42, f"{name}-1")]
    # Commits now wait for storage nodes, not for the source's standby.
    ((standby_names,),) = region.query(address, "SHOW synchronous_standby_names")
    assert str(standby_names).startswith("ANY 4")
    region.query(address, "INSERT INTO kept VALUES (43)")
