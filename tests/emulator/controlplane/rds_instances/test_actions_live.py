"""Real RDS instances: creation, read replicas, replica promotion, and stopping."""

import psycopg
import pytest

from support.live.rds_instances import (
    create_rds_instance,
    create_read_replica,
    describe_rds_instance,
    instance_host,
    read_rows,
    wait_for_instance,
)
from support.live.region import LocalRegion, eventually, expect_aws_error, on_each_runtime

pytestmark = pytest.mark.extended


@on_each_runtime
def test_new_instance_has_storage_and_endpoint_but_no_cluster(region: LocalRegion) -> None:
    name = create_rds_instance(region, DBName="shop", AllocatedStorage=40, StorageType="gp3")
    instance = describe_rds_instance(region, name)
    assert (instance["AllocatedStorage"], instance["StorageType"], instance["Iops"]) == (40, "gp3", 3000)
    assert instance["MultiAZ"] is False
    assert "DBClusterIdentifier" not in instance
    labels = instance_host(region, name).split(".")
    assert labels[0] == name
    assert not labels[1].startswith("cluster")
    assert region.query(instance_host(region, name), "SELECT pg_is_in_recovery()", dbname="shop") == [
        (False,)
    ]
    assert region.event_messages(name, "db-instance")[0] == "DB instance created"


@pytest.mark.slow
def test_instance_has_no_aurora_functions_or_extensions(region: LocalRegion) -> None:
    address = instance_host(region, create_rds_instance(region, DBName="shop"))
    extensions_sql = "SELECT setting FROM pg_settings WHERE name = 'rds.extensions'"
    ((extensions,),) = region.query(address, extensions_sql, dbname="shop")
    assert "rds_tools" in extensions
    assert "aurora_stat_utils" not in extensions
    for database in ("postgres", "shop"):
        with pytest.raises(psycopg.errors.UndefinedFunction):
            region.query(address, "SELECT aurora_version()", dbname=database)
    region.query(address, "CREATE DATABASE later TEMPLATE template0")
    with pytest.raises(psycopg.errors.UndefinedFunction):
        region.query(address, "SELECT * FROM aurora_replica_status()", dbname="later")


@pytest.mark.slow
def test_aurora_reader_and_replica_are_read_only_but_only_reader_is_failover_target(
    region: LocalRegion,
) -> None:
    cluster = region.create_cluster(instances=2)
    database = create_rds_instance(region)
    replica = create_read_replica(region, database)
    readers = region.describe_cluster(cluster)["ReaderEndpoint"]
    for writer, reader in (
        (region.describe_cluster(cluster)["Endpoint"], readers),
        (instance_host(region, database), instance_host(region, replica)),
    ):
        region.query(writer, "CREATE TABLE kept AS SELECT 7 AS n")
        eventually(
            lambda reader=reader: read_rows(region, reader) == [(7,)], "the reader or replica has the row"
        )
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            region.query(reader, "CREATE TABLE t ()")
    # An Aurora reader is a failover target, and a read replica is not (FACTS 4.7).
    region.rds.failover_db_cluster(DBClusterIdentifier=cluster)
    eventually(lambda: region.writer_id(cluster) == f"{cluster}-2", "Aurora has failed over to its reader")
    expect_aws_error(
        region.rds.reboot_db_instance,
        "InvalidParameterValue",
        DBInstanceIdentifier=database,
        ForceFailover=True,
    )
    region.wait_available(cluster)


@on_each_runtime
def test_replica_promotion_creates_independent_writable_instance(region: LocalRegion) -> None:
    name = create_rds_instance(region)
    replica = create_read_replica(region, name)
    assert describe_rds_instance(region, name)["ReadReplicaDBInstanceIdentifiers"] == [replica]
    assert describe_rds_instance(region, replica)["ReadReplicaSourceDBInstanceIdentifier"] == name
    assert describe_rds_instance(region, replica)["StatusInfos"][0]["Status"] == "replicating"
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    eventually(lambda: read_rows(region, instance_host(region, replica)) == [(1,)], "the replica has the row")
    region.rds.promote_read_replica(DBInstanceIdentifier=replica)
    eventually(
        lambda: "ReadReplicaSourceDBInstanceIdentifier" not in describe_rds_instance(region, replica),
        "the replica is promoted",
    )
    wait_for_instance(region, replica)
    # Writes are no longer replicated.
    assert region.query_with_retry(
        instance_host(region, replica), "INSERT INTO kept VALUES (2) RETURNING n"
    ) == [(2,)]
    region.query(instance_host(region, name), "INSERT INTO kept VALUES (3)")
    assert region.query(instance_host(region, replica), "SELECT n FROM kept ORDER BY n") == [(1,), (2,)]
    assert region.query(instance_host(region, name), "SELECT n FROM kept ORDER BY n") == [(1,), (3,)]
    assert describe_rds_instance(region, name)["ReadReplicaDBInstanceIdentifiers"] == []
    # The promoted instance can be the source of replicas itself, and outlives its former source.
    region.rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
    second = create_read_replica(region, replica)
    assert region.query(instance_host(region, second), "SELECT count(*) FROM kept") == [(2,)]


def test_stopped_instance_refuses_connections_and_restarts_with_its_data(region: LocalRegion) -> None:
    name = create_rds_instance(region, MultiAZ=True, BackupRetentionPeriod=0)
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    region.rds.stop_db_instance(DBInstanceIdentifier=name)
    eventually(lambda: describe_rds_instance(region, name)["DBInstanceStatus"] == "stopped", "stopped")
    assert "AutomaticRestartTime" in describe_rds_instance(region, name)
    eventually(
        lambda: f"DB instance {name} is stopped" in region.connection_error(instance_host(region, name)),
        "the connection error says that the instance is stopped",
    )
    region.rds.start_db_instance(DBInstanceIdentifier=name)
    wait_for_instance(region, name)
    assert region.query_with_retry(instance_host(region, name), "SELECT n FROM kept") == [(1,)]
    assert region.event_messages(name, "db-instance")[-2:] == ["DB instance stopped.", "DB instance started."]
