"""RDS DB instances by boto3 and psycopg: created, changed, replicated, promoted, stopped and deleted."""

from __future__ import annotations

import psycopg
import pytest

from support import further
from support.local_databases import available, host, make, reads, replicate, shown
from support.local_region import LocalRegion, eventually, on_each_runtime, refused


@on_each_runtime
def test_a_database_has_storage_and_a_name_of_its_own_and_no_cluster(region: LocalRegion) -> None:
    name = make(region, DBName="shop", AllocatedStorage=40, StorageType="gp3")
    found = shown(region, name)
    assert (found["AllocatedStorage"], found["StorageType"], found["Iops"]) == (40, "gp3", 3000)
    assert found["MultiAZ"] is False
    assert "DBClusterIdentifier" not in found
    label = host(region, name).split(".")
    assert label[0] == name
    assert not label[1].startswith("cluster")
    # By the same router, with the certificate checked, by psycopg.
    assert region.ask(host(region, name), "SELECT pg_is_in_recovery()", dbname="shop") == [(False,)]
    assert region.messages(name, "db-instance")[0] == "DB instance created."


@further.rds
def test_a_driver_can_tell_it_from_aurora(region: LocalRegion) -> None:
    address = host(region, make(region, DBName="shop"))
    offered = "SELECT setting FROM pg_settings WHERE name = 'rds.extensions'"
    ((extensions,),) = region.ask(address, offered, dbname="shop")
    assert "rds_tools" in extensions
    assert "aurora_stat_utils" not in extensions
    for database in ("postgres", "shop"):
        with pytest.raises(psycopg.errors.UndefinedFunction):
            region.ask(address, "SELECT aurora_version()", dbname=database)
    region.ask(address, "CREATE DATABASE later TEMPLATE template0")
    with pytest.raises(psycopg.errors.UndefinedFunction):
        region.ask(address, "SELECT * FROM aurora_replica_status()", dbname="later")


@further.rds
def test_a_reader_of_aurora_shares_the_volume_where_a_replica_has_a_copy(
    region: LocalRegion,
) -> None:
    cluster = region.cluster(instances=2)
    database = make(region)
    replica = replicate(region, database)
    readers = region.describe(cluster)["ReaderEndpoint"]
    for writer, reader in (
        (region.describe(cluster)["Endpoint"], readers),
        (host(region, database), host(region, replica)),
    ):
        region.ask(writer, "CREATE TABLE kept AS SELECT 7 AS n")
        eventually(lambda reader=reader: reads(region, reader) == [(7,)], "both can be read")
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            region.ask(reader, "CREATE TABLE t ()")
    # What they are for differs: an Aurora reader is the failover target, a replica is not (FACTS 4.7).
    region.rds.failover_db_cluster(DBClusterIdentifier=cluster)
    eventually(lambda: region.writer(cluster) == f"{cluster}-2", "Aurora has failed over to its reader")
    refused(
        region.rds.reboot_db_instance,
        "InvalidParameterCombination",
        DBInstanceIdentifier=database,
        ForceFailover=True,
    )
    region.wait_available(cluster)


@on_each_runtime
def test_a_promoted_replica_is_an_instance_of_its_own(region: LocalRegion) -> None:
    name = make(region)
    replica = replicate(region, name)
    assert shown(region, name)["ReadReplicaDBInstanceIdentifiers"] == [replica]
    assert shown(region, replica)["ReadReplicaSourceDBInstanceIdentifier"] == name
    assert shown(region, replica)["StatusInfos"][0]["Status"] == "replicating"
    region.ask(host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    eventually(lambda: reads(region, host(region, replica)) == [(1,)], "replicated")
    region.rds.promote_read_replica(DBInstanceIdentifier=replica)
    eventually(lambda: "ReadReplicaSourceDBInstanceIdentifier" not in shown(region, replica), "parted")
    available(region, replica)
    # From here on each goes its own way.
    assert region.eventually_ask(host(region, replica), "INSERT INTO kept VALUES (2) RETURNING n") == [(2,)]
    region.ask(host(region, name), "INSERT INTO kept VALUES (3)")
    assert region.ask(host(region, replica), "SELECT n FROM kept ORDER BY n") == [(1,), (2,)]
    assert region.ask(host(region, name), "SELECT n FROM kept ORDER BY n") == [(1,), (3,)]
    assert shown(region, name)["ReadReplicaDBInstanceIdentifiers"] == []
    # It can be the source of replicas itself, and outlives its former source.
    region.rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
    second = replicate(region, replica)
    assert region.ask(host(region, second), "SELECT count(*) FROM kept") == [(2,)]


def test_stopped_it_says_so_and_started_it_has_its_data(region: LocalRegion) -> None:
    name = make(region, MultiAZ=True, BackupRetentionPeriod=0)
    region.ask(host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    region.rds.stop_db_instance(DBInstanceIdentifier=name)
    eventually(lambda: shown(region, name)["DBInstanceStatus"] == "stopped", "stopped")
    assert "AutomaticRestartTime" in shown(region, name)
    eventually(lambda: f"DB instance {name} is stopped" in region.refusal(host(region, name)), "it says so")
    region.rds.start_db_instance(DBInstanceIdentifier=name)
    available(region, name)
    assert region.eventually_ask(host(region, name), "SELECT n FROM kept") == [(1,)]
    assert region.messages(name, "db-instance")[-2:] == ["DB instance stopped.", "DB instance started."]
