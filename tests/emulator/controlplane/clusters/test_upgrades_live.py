"""Tests engine upgrades through boto3: data, concurrent writes, failed prechecks and interruptions."""

import time

import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.runtime import rdsutils
from aurora_lab.emulator.runtime.versions import OFFERED_VERSIONS
from support import marks
from support.live.region import (
    LocalRegion,
    delete_cluster,
    eventually,
    expect_aws_error,
    on_each_runtime,
    start_local_region,
)
from support.live.upgrades import NEWEST_VERSION, UPGRADE_SECONDS, start_upgrade
from support.live.write_checker import WriteChecker
from support.random_seed import seeded_random

pytestmark = [pytest.mark.extended, pytest.mark.user]

KILLS = 4


@on_each_runtime
@marks.needs_rdsutils
def test_major_upgrade_keeps_data_and_takes_restorable_snapshot(region: LocalRegion) -> None:
    old, new = (region.create_parameter_group(major, rds__logical_replication="1") for major in (17, 18))
    name = region.create_cluster(2, EngineVersion="17", DBClusterParameterGroupName=old)
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    with region.connect(host) as connection:
        for statement in (
            "CREATE EXTENSION pg_stat_statements",
            "CREATE EXTENSION hstore",
            "CREATE TABLE item (id serial PRIMARY KEY, tags hstore, at timestamptz DEFAULT now())",
            "INSERT INTO item (tags) SELECT hstore('n', i::text) FROM generate_series(1, 5000) AS i",
            # This depends on Aurora's functions and on a view of Aurora's, which pg_upgrade doesn't migrate.
            "CREATE VIEW here AS SELECT aurora_version(), (SELECT count(*) FROM pg_settings) > 100 AS all_there",
            "CREATE ROLE reader LOGIN PASSWORD 'reads-only-1' IN ROLE pg_read_all_data",
            "CREATE DATABASE other",
            "SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')",
        ):
            connection.execute(statement.encode())
    checker = WriteChecker(region, host)
    with checker.writing():
        with region.connect(host) as connection:
            expect_aws_error(
                lambda: start_upgrade(region, name, NEWEST_VERSION, DBClusterParameterGroupName=new),
                "InvalidParameterCombination",
            )
            connection.execute("SELECT pg_drop_replication_slot('subscriber')")
        params = {"AllowMajorVersionUpgrade": True, "DBClusterParameterGroupName": new}
        assert start_upgrade(region, name, "18", **params)["Status"] == "upgrading"
        region.wait_available(name, UPGRADE_SECONDS)
        checker.wait_for_commits()
    assert checker.find_violations() == []
    cluster = region.describe_cluster(name)
    assert (cluster["EngineVersion"], cluster["DBClusterParameterGroup"]) == (NEWEST_VERSION, new)
    for instance in region.describe_instances(name).values():
        assert instance["EngineVersion"] == NEWEST_VERSION
        assert instance["DBParameterGroups"][0]["DBParameterGroupName"] == "default.aurora-postgresql18"
        query = "SELECT current_setting('server_version'), count(*), max(tags -> 'n') FROM item"
        assert region.query(instance["Endpoint"]["Address"], query) == [(NEWEST_VERSION, 5000, "999")]
    assert region.query(host, "SELECT * FROM here") == [(f"{NEWEST_VERSION}.1", True)]
    assert region.query(host, "SELECT count(*) FROM item", user="reader", password="reads-only-1") == [
        (5000,)
    ]
    assert region.query(host, "SELECT aurora_version()", dbname="other") == [(f"{NEWEST_VERSION}.1",)]
    assert region.query(
        host, "SELECT parallel_workers_launched, storage_blks_read FROM aurora_stat_database()"
    )
    assert region.query(host, "INSERT INTO item DEFAULT VALUES RETURNING id") == [(5001,)]
    assert region.query(host, "SHOW wal_level") == [("logical",)]
    assert region.event_messages(name)[-1] == "Database cluster engine major version has been upgraded."
    assert any("the backup starts over" in message for message in region.event_messages(name))
    (snapshot,) = [
        item
        for item in region.rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
        if item["DBClusterIdentifier"] == name
    ]
    prefix = f"preupgrade-{name}-{before}-to-{NEWEST_VERSION}-".replace(".", "-")
    assert snapshot["DBClusterSnapshotIdentifier"].startswith(prefix)
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=f"{name}-back",
        SnapshotIdentifier=snapshot["DBClusterSnapshotIdentifier"],
        Engine="aurora-postgresql",
    )
    region.add_instance(f"{name}-back", f"{name}-back-1")
    restored = region.describe_cluster(f"{name}-back")
    assert restored["EngineVersion"] == before
    assert region.query(restored["Endpoint"], "SELECT count(*) FROM item") == [(5000,)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("requested", "reported", "server"), [("15.13", "15.13", "15.18"), ("16", "16.14", "16.14")]
)
def test_unlisted_major_version_fails_over_is_restored_and_upgrades(
    region: LocalRegion, requested: str, reported: str, server: str
) -> None:
    group = region.create_parameter_group(int(requested[:2]), work_mem="8192")
    name = region.create_cluster(2, EngineVersion=requested, DBClusterParameterGroupName=group)
    cluster = region.describe_cluster(name)
    host = cluster["Endpoint"]
    assert cluster["EngineVersion"] == reported
    settings = "SELECT split_part(current_setting('server_version'), ' ', 1), current_setting('work_mem')"
    assert region.query(host, settings) == [(server, "8MB")]
    assert region.query(host, "SELECT count(*) FROM aurora_replica_status()") == [(2,)]
    # These versions lack rds_replication, like every version on macOS, where lesson 16 still needs replication slots.
    may_replicate = "SELECT rolreplication FROM pg_roles WHERE rolname = current_user"
    assert region.query(host, may_replicate) == [(requested == "16",)]
    unlogged = "UNLOGGED" if rdsutils.find_compiled_library(int(requested[:2])) else ""
    checker, writer = WriteChecker(region, host), region.writer_id(name)
    region.query(host, f"CREATE {unlogged} TABLE kept AS SELECT generate_series(1, 100) AS n")
    with checker.writing():
        region.inject_fault(writer, "kill")
        eventually(lambda: region.writer_id(name) != writer, "a reader takes over")
        region.wait_available(name)
        checker.wait_for_commits()
        assert region.query(host, "SELECT count(*) FROM kept") == [(100,)]
        region.rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=f"{name}-copy", SourceDBClusterIdentifier=name, UseLatestRestorableTime=True
        )
        assert region.query(region.finish_restore(f"{name}-copy"), "SELECT count(*) FROM kept") == [(100,)]
        params = {
            "AllowMajorVersionUpgrade": True,
            "DBClusterParameterGroupName": "default.aurora-postgresql17",
        }
        start_upgrade(region, name, "17", **params)
        region.wait_available(name, UPGRADE_SECONDS)
        checker.wait_for_commits()
    assert checker.find_violations() == []
    assert region.query(host, settings)[0][0] == region.describe_cluster(name)["EngineVersion"]
    assert region.query(host, "SELECT count(*), aurora_version() LIKE '17.%' FROM kept") == [(100, True)]
    assert region.query(host, may_replicate) == [(rdsutils.find_compiled_library(17) is None,)]


@pytest.mark.slow
def test_upgrade_from_16_is_refused_if_it_would_lose_a_logical_slot(region: LocalRegion) -> None:
    old, new = (region.create_parameter_group(major, rds__logical_replication="1") for major in (16, 17))
    name = region.create_cluster(1, EngineVersion="16", DBClusterParameterGroupName=old)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    start_upgrade(region, name, "17", AllowMajorVersionUpgrade=True, DBClusterParameterGroupName=new)
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.query(host, "SELECT slot_name FROM pg_replication_slots WHERE datoid > 0") == [("feed",)]
    assert any("slots (feed)" in message for message in region.event_messages(name))


@pytest.mark.slow
def test_failover_and_point_in_time_restore_work_after_major_upgrade(region: LocalRegion) -> None:
    """A major upgrade reinitializes the storage nodes and the backup."""
    name = region.create_cluster(2, EngineVersion="17")
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    start_upgrade(region, name, "18", AllowMajorVersionUpgrade=True)
    region.wait_available(name, UPGRADE_SECONDS)
    region.query(host, "INSERT INTO kept VALUES (101)")
    before = region.writer_id(name)
    region.inject_fault(before, "kill")
    eventually(lambda: region.writer_id(name) != before, "a reader takes over")
    region.wait_available(name)
    assert region.query(host, "SELECT count(*), current_setting('server_version') FROM kept") == [
        (101, NEWEST_VERSION)
    ]
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=f"{name}-pit", SourceDBClusterIdentifier=name, UseLatestRestorableTime=True
    )
    region.add_instance(f"{name}-pit", f"{name}-pit-1")
    assert region.query(region.describe_cluster(f"{name}-pit")["Endpoint"], "SELECT count(*) FROM kept") == [
        (101,)
    ]


@on_each_runtime
def test_minor_upgrade_updates_all_instances_without_losing_writes(region: LocalRegion) -> None:
    name = region.create_cluster(2, EngineVersion="17")
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    versions = region.rds.describe_db_engine_versions(Engine="aurora-postgresql", EngineVersion=before)
    targets = versions["DBEngineVersions"][0]["ValidUpgradeTarget"]
    minor = [each["EngineVersion"] for each in targets if not each["IsMajorVersionUpgrade"]]
    if not minor:
        pytest.skip(f"there is no later minor version than {before}")
    checker = WriteChecker(region, host)
    with checker.writing():
        start_upgrade(region, name, minor[0])
        region.wait_available(name, UPGRADE_SECONDS)
        checker.wait_for_commits()
    assert checker.find_violations() == []
    for instance in region.describe_instances(name).values():
        assert instance["EngineVersion"] == minor[0]
        assert region.query(instance["Endpoint"]["Address"], "SHOW server_version") == [(minor[0],)]
    assert region.event_messages(name)[-1] == "Database cluster engine version has been upgraded."


@pytest.mark.slow
def test_failed_precheck_keeps_version_and_reports_reasons_until_fixed(region: LocalRegion) -> None:
    old = region.create_parameter_group(17, rds__logical_replication="1")
    name = region.create_cluster(1, EngineVersion="17", DBClusterParameterGroupName=old)
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    region.query(host, "CREATE TABLE calls (id int, handler regproc)")
    region.query(host, "SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')")
    params = {"AllowMajorVersionUpgrade": True, "DBClusterParameterGroupName": "default.aurora-postgresql18"}
    start_upgrade(region, name, "18", **params)
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == before
    assert region.describe_cluster(name)["DBClusterParameterGroup"] == old
    (reason,) = [
        message
        for message in region.event_messages(name)
        if message.startswith("The cluster was not upgraded")
    ]
    assert "calls.handler in the database postgres" in reason
    assert "logical replication slots (subscriber)" in reason
    writer = region.writer_id(name)
    files = region.rds.describe_db_log_files(DBInstanceIdentifier=writer, FilenameContains="precheck")
    (file,) = files["DescribeDBLogFiles"]
    portion = region.rds.download_db_log_file_portion(
        DBInstanceIdentifier=writer, LogFileName=file["LogFileName"], Marker="0"
    )
    assert "calls.handler" in portion["LogFileData"]
    # pg_upgrade's checks run with the writer stopped. It restarts if they fail.
    region.query(host, "ALTER TABLE calls ALTER handler TYPE text")
    region.query(host, "INSERT INTO calls SELECT generate_series(1, 1000)")
    params["DBClusterParameterGroupName"] = region.create_parameter_group(18, rds__logical_replication="1")
    start_upgrade(region, name, "18", **params)
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == before
    assert region.query(host, "SELECT count(*) FROM calls") == [(1000,)]

    def try_upgrade() -> bool:
        """Advance the slot and upgrade. Return whether the upgrade succeeded.

        A slot is migrated only if it has consumed all WAL. Autovacuum may write more WAL before the upgrade starts,
        so an attempt can fail.
        """
        region.query(host, "SELECT pg_replication_slot_advance('subscriber', pg_current_wal_lsn())")
        start_upgrade(region, name, "18", **params)
        region.wait_available(name, UPGRADE_SECONDS)
        return str(region.describe_cluster(name)["EngineVersion"]) == NEWEST_VERSION

    eventually(try_upgrade, "the cluster is upgraded")
    assert region.query(host, "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'") == [
        ("subscriber",)
    ]


@pytest.mark.slow
def test_major_upgrade_completes_after_region_is_killed() -> None:
    rng = seeded_random()
    with start_local_region() as region:
        for _ in range(KILLS):
            name = region.create_cluster(2, EngineVersion="17")
            host = region.describe_cluster(name)["Endpoint"]
            region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n")
            start_upgrade(region, name, "18", AllowMajorVersionUpgrade=True)
            time.sleep(rng.uniform(0.0, 8.0))  # The random delay chooses the time of the kill.
            region.kill()
            region.start()
            region.wait_available(name, UPGRADE_SECONDS)
            query = "SELECT count(*), current_setting('server_version') FROM kept"
            assert region.query(host, query) == [(1000, NEWEST_VERSION)]
            delete_cluster(region, name)


def test_minor_version_no_longer_offered_is_patched_at_region_start(region: LocalRegion) -> None:
    name = region.create_cluster(1, EngineVersion="17")
    client.stop_region(region.home)
    store = Store(region.home.state)
    for kind, identifier in (("DBCluster", name), ("DBInstance", f"{name}-1")):
        document = store.get(kind, identifier)
        assert document is not None
        store.put(kind, identifier, {**document, "EngineVersion": "17.1"})
    store.close()
    region.start()
    region.wait_available(name)
    cluster, (instance,) = region.describe_cluster(name), region.describe_instances(name).values()
    version = cluster["EngineVersion"]
    assert (version in OFFERED_VERSIONS, instance["EngineVersion"]) == (True, version)
    eventually(
        lambda: not region.connection_error(cluster["Endpoint"]), "the restarted region accepts connections"
    )
    assert region.query(cluster["Endpoint"], "SHOW server_version") == [(version,)]
    assert f"Database cluster has been patched: source version 17.1 => {version}." in region.event_messages(
        name
    )


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [0.0, 2.0, 6.0])
def test_cluster_can_be_deleted_during_upgrade(region: LocalRegion, seconds: float) -> None:
    """The delays aim the deletion at three phases of the upgrade: the prechecks, the snapshot and the downtime."""
    name = region.create_cluster(2, EngineVersion="17")
    start_upgrade(region, name, "18", AllowMajorVersionUpgrade=True)
    time.sleep(seconds)  # The delay chooses the phase of the upgrade.
    writer = region.writer_id(name)
    for instance in sorted(region.describe_instances(name), key=lambda each: each == writer):
        region.rds.delete_db_instance(DBInstanceIdentifier=instance)
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)

    def is_deleted() -> bool:
        clusters = region.rds.describe_db_clusters()["DBClusters"]
        return name not in [cluster["DBClusterIdentifier"] for cluster in clusters]

    eventually(is_deleted, f"{name} is gone", UPGRADE_SECONDS)


@pytest.mark.slow
def test_upgrade_completes_although_writer_is_frozen(region: LocalRegion) -> None:
    name = region.create_cluster(1, EngineVersion="17")
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    start_upgrade(region, name, NEWEST_VERSION, AllowMajorVersionUpgrade=True)
    region.inject_fault(region.writer_id(name), "freeze")
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == NEWEST_VERSION, region.event_messages(name)
    assert region.query(host, "SELECT count(*) FROM kept") == [(100,)]


@pytest.mark.slow
def test_deleting_writer_cancels_upgrade_and_promotes_reader(region: LocalRegion) -> None:
    name = region.create_cluster(2, EngineVersion="17")
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    writer = region.writer_id(name)
    start_upgrade(region, name, "18", AllowMajorVersionUpgrade=True)
    region.rds.delete_db_instance(DBInstanceIdentifier=writer)
    eventually(lambda: writer not in region.describe_instances(name), f"{writer} is gone", UPGRADE_SECONDS)
    region.wait_available(name)
    assert region.describe_cluster(name)["EngineVersion"] == before
    # The endpoint resolves to the old writer until the DNS TTL expires.
    eventually(lambda: not region.connection_error(host), "the cluster endpoint resolves to the new writer")
    assert region.query(host, "SELECT count(*) FROM kept") == [(100,)]
    assert any("its writer is being deleted" in message for message in region.event_messages(name))
