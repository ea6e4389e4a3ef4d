"""An Aurora read replica of a real RDS instance: replication, restarts, promotion and deletion."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import psycopg
import pytest

from aurora_lab.course.views.text_map import format_cluster_status
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.replica_clusters.steps import LAG_METRIC, PROMOTED_MESSAGE
from aurora_lab.emulator.dataplane.rds_replication import SLOT_NAME
from support.course.live_states import wait_for_map_text
from support.live.rds_instances import (
    admin_query,
    az_outage,
    count_rows,
    create_rds_instance,
    describe_rds_instance,
    instance_host,
    wait_for_instance,
    wait_for_sync_standby,
)
from support.live.region import LocalRegion, eventually, start_local_region, unique_name

ADD_ROWS_SQL = "INSERT INTO kept SELECT generate_series(1, 100)"
left_to_ci = pytest.mark.slow


@pytest.fixture(scope="module")
def own_region() -> Iterator[LocalRegion]:
    """A region that tests may kill, and whose lab minute takes a second."""
    with start_local_region(scale=60.0) as region:
        yield region


def create_source(region: LocalRegion, **params: object) -> tuple[str, str]:
    """Create an RDS instance with 100 rows. Return its identifier and host."""
    name = create_rds_instance(region, "db", True, **params)
    host = instance_host(region, name)
    region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    return name, host


def create_replica(region: LocalRegion, source: str) -> tuple[str, str]:
    """Create a replica cluster with one instance. Return its identifier and cluster endpoint."""
    name, arn = unique_name("new"), describe_rds_instance(region, source)["DBInstanceArn"]
    region.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-postgresql", ReplicationSourceIdentifier=arn
    )
    region.add_instance(name, f"{name}-1")
    return name, region.describe_cluster(name)["Endpoint"]


def slots(region: LocalRegion, host: str) -> object:
    """Return a list with `active` for the replica's slot, or an empty list if there is no such slot."""
    sql = f"SELECT array(SELECT active FROM pg_replication_slots WHERE slot_name = '{SLOT_NAME}')"
    return region.query_with_retry(host, sql)[0][0]


def delete_and_wait(region: LocalRegion, name: str) -> None:
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteDBInstances=True)
    region.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name, WaiterConfig={"Delay": 1})


def wait_for_rows(region: LocalRegion, host: str, count: int) -> None:
    eventually(lambda: count_rows(region, host) == count, f"the replica has {count} rows")


def wait_for_promotion(region: LocalRegion, name: str) -> None:
    eventually(lambda: PROMOTED_MESSAGE in region.event_messages(name), f"{name} is promoted")


def latest_lag(region: LocalRegion, cluster: str) -> float | None:
    now = datetime.now(UTC)
    points = region.boto_client("cloudwatch").get_metric_statistics(
        Namespace="AWS/RDS",
        MetricName=LAG_METRIC,
        Dimensions=[{"Name": "DBInstanceIdentifier", "Value": f"{cluster}-1"}],
        StartTime=now - timedelta(minutes=5),
        EndTime=now + timedelta(minutes=1),
        Period=1,
        Statistics=["Maximum"],
    )["Datapoints"]
    return float(max(points, key=lambda point: point["Timestamp"])["Maximum"]) if points else None


@pytest.mark.extended
def test_replica_is_read_only_survives_a_crash_and_has_every_row_after_promotion(
    own_region: LocalRegion,
) -> None:
    region = own_region
    source, old_host = create_source(region)
    name, new_host = create_replica(region, source)
    assert slots(region, old_host) == [True]
    on_map = next(item for item in client.region_status(region.home)["clusters"] if item["id"] == name)
    assert format_cluster_status(on_map) == f"available, read replica of {source}"
    wait_for_map_text(region.home, f"\nreplication from {source} to {name}: caught up")
    assert count_rows(region, new_host) == 100
    with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
        region.query(new_host, ADD_ROWS_SQL)

    region.kill()
    region.start()
    region.query_with_retry(old_host, f"{ADD_ROWS_SQL} RETURNING n")
    wait_for_rows(region, new_host, 200)

    # These commits are acknowledged before the source has flushed them, let alone sent them.
    with region.connect(old_host) as connection:
        connection.execute("SET synchronous_commit = off")
        connection.execute("INSERT INTO kept SELECT generate_series(1, 99800)")
        connection.commit()
    region.rds.promote_read_replica_db_cluster(DBClusterIdentifier=name)
    wait_for_promotion(region, name)
    wait_for_map_text(region.home, f"no replication from {source} to {name}: {name} was promoted")
    assert count_rows(region, new_host) == 100_000
    region.query(new_host, ADD_ROWS_SQL)
    ((instance, standbys),) = region.query(
        new_host, "SELECT aurora_db_instance_identifier(), current_setting('synchronous_standby_names')"
    )
    assert (instance, standbys[:5]) == (region.writer_id(name), "ANY 4")
    assert (count_rows(region, old_host), slots(region, old_host)) == (100_000, [])
    assert "ReplicationSourceIdentifier" not in region.describe_cluster(name)
    assert not describe_rds_instance(region, source).get("ReadReplicaDBClusterIdentifiers")
    assert region.create_snapshot(name)


@left_to_ci
def test_lag_metric_rises_while_a_query_blocks_replay(own_region: LocalRegion) -> None:
    region = own_region
    source, old_host = create_source(region)
    name, new_host = create_replica(region, source)
    eventually(lambda: latest_lag(region, name) == 0, "the replica reports no lag")
    with region.connect(new_host) as report, report.transaction(force_rollback=True):
        report.execute("SELECT count(*) FROM kept")
        region.query(old_host, "ALTER TABLE kept ADD COLUMN note text")
        eventually(lambda: (latest_lag(region, name) or 0) >= 1, "the replica reports a lag")
    eventually(lambda: latest_lag(region, name) == 0, "the replica has caught up")


@left_to_ci
def test_replica_follows_a_failover_and_a_restart_and_is_promoted_when_its_source_is_deleted(
    own_region: LocalRegion,
) -> None:
    region = own_region
    source, old_host = create_source(region, MultiAZ=True)
    name, new_host = create_replica(region, source)
    region.rds.reboot_db_instance(DBInstanceIdentifier=source, ForceFailover=True)
    wait_for_instance(region, source)
    eventually(lambda: slots(region, old_host) == [True], "the replica streams from the new primary")
    wait_for_sync_standby(region, source)
    slot_sql = f"SELECT 1 FROM pg_replication_slots WHERE slot_name = '{SLOT_NAME}'"
    eventually(
        lambda: not admin_query(region, source, slot_sql, standby=True), "the former primary has no slot"
    )
    client.stop_region(region.home)
    region.start()
    region.query_with_retry(old_host, f"{ADD_ROWS_SQL} RETURNING n")
    wait_for_rows(region, new_host, 200)
    region.query(old_host, ADD_ROWS_SQL)
    region.rds.delete_db_instance(DBInstanceIdentifier=source, SkipFinalSnapshot=True)
    wait_for_promotion(region, name)
    region.rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=source, WaiterConfig={"Delay": 1})
    region.query(new_host, ADD_ROWS_SQL)
    assert count_rows(region, new_host) == 400


@left_to_ci
def test_deleting_the_replica_drops_the_slot_even_if_the_source_is_down(own_region: LocalRegion) -> None:
    region = own_region
    source, old_host = create_source(region, AvailabilityZone="us-west-2c")
    name, _ = create_replica(region, source)
    folder = region.home.data / "clusters" / region.describe_cluster(name)["DbClusterResourceId"].lower()
    assert folder.exists()
    delete_and_wait(region, name)
    assert (slots(region, old_host), folder.exists()) == ([], False)

    name, _ = create_replica(region, source)
    with az_outage(region, "us-west-2c"):
        delete_and_wait(region, name)
    eventually(lambda: slots(region, old_host) == [], "the source has dropped the slot")


@left_to_ci
def test_replica_is_readable_after_a_restart_while_its_source_is_down(own_region: LocalRegion) -> None:
    region = own_region
    source, old_host = create_source(region, AvailabilityZone="us-west-2c")
    name = unique_name("new")
    arn = describe_rds_instance(region, source)["DBInstanceArn"]
    region.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-postgresql", ReplicationSourceIdentifier=arn
    )
    region.add_instance(name, f"{name}-1", AvailabilityZone="us-west-2a")
    new_host = region.describe_cluster(name)["Endpoint"]
    with az_outage(region, "us-west-2c"):
        client.stop_region(region.home)
        region.start()
        assert region.query_with_retry(new_host, "SELECT count(*) FROM kept") == [(100,)]
    region.query_with_retry(old_host, f"{ADD_ROWS_SQL} RETURNING n")
    wait_for_rows(region, new_host, 200)


@left_to_ci
def test_promotion_on_postgresql_16_includes_asynchronous_commits(own_region: LocalRegion) -> None:
    region = own_region
    source, old_host = create_source(region, EngineVersion="16")
    name, new_host = create_replica(region, source)
    # Without a flush, the WAL writer would keep the commit to itself for this long.
    admin_query(region, source, "ALTER SYSTEM SET wal_writer_delay = '10s'")
    admin_query(region, source, "SELECT pg_reload_conf()")
    with region.connect(old_host) as connection:
        connection.execute("SET synchronous_commit = off")
        connection.execute(ADD_ROWS_SQL)
        connection.commit()
    region.rds.promote_read_replica_db_cluster(DBClusterIdentifier=name)
    wait_for_promotion(region, name)
    assert count_rows(region, new_host) == 200


@left_to_ci
def test_prepared_transaction_survives_a_promotion_and_a_restore_with_default_parameters(own_region):
    group = {"DBParameterGroupName": unique_name("xa")}
    own_region.rds.create_db_parameter_group(**group, DBParameterGroupFamily="postgres17", Description="XA")
    setting = {
        "ParameterName": "max_prepared_transactions",
        "ParameterValue": "5",
        "ApplyMethod": "pending-reboot",
    }
    own_region.rds.modify_db_parameter_group(**group, Parameters=[setting])
    source, source_host = create_source(own_region, **group)
    name, host = create_replica(own_region, source)
    own_region.query(source_host, f"BEGIN; {ADD_ROWS_SQL}; PREPARE TRANSACTION 'open'")
    own_region.rds.promote_read_replica_db_cluster(DBClusterIdentifier=name)
    wait_for_promotion(own_region, name)
    copy, snapshot = unique_name("copy"), own_region.create_snapshot(name)
    own_region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=copy, SnapshotIdentifier=snapshot, Engine="aurora-postgresql"
    )
    for endpoint in (host, own_region.finish_restore(copy)):
        own_region.query(endpoint, "COMMIT PREPARED 'open'")
        assert count_rows(own_region, endpoint) == 200
    for cluster in (name, copy):
        delete_and_wait(own_region, cluster)


@left_to_ci
def test_replica_that_is_promoted_without_an_instance_has_a_backup(own_region):
    source, _ = create_source(own_region)
    name, copy = unique_name("bare"), unique_name("copy")
    arn = describe_rds_instance(own_region, source)["DBInstanceArn"]
    own_region.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-postgresql", ReplicationSourceIdentifier=arn
    )
    own_region.wait_available(name)
    own_region.rds.promote_read_replica_db_cluster(DBClusterIdentifier=name)
    eventually(lambda: "LatestRestorableTime" in own_region.describe_cluster(name), "it has a restore window")
    own_region.wait_available(name)
    own_region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=copy,
        SnapshotIdentifier=own_region.create_snapshot(name),
        Engine="aurora-postgresql",
    )
    assert count_rows(own_region, own_region.finish_restore(copy)) == 100
    for cluster in (name, copy):
        delete_and_wait(own_region, cluster)
