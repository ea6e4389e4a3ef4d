"""Engine upgrades by boto3: what becomes of the data, of who writes meanwhile, and of what cannot be upgraded."""

from __future__ import annotations

import time

import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.store import Store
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

pytestmark = pytest.mark.user

KILLS = 4
"""Moments that a run tries."""


@on_each_runtime
def test_a_cluster_is_upgraded_to_the_next_major_version(region: LocalRegion) -> None:
    old, new = (region.create_parameter_group(major, rds__logical_replication="1") for major in (17, 18))
    name = region.create_cluster(2, EngineVersion="17", DBClusterParameterGroupName=old)
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    with region.connect(host) as connection:
        for statement in (
            "CREATE EXTENSION pg_stat_statements",
            "CREATE EXTENSION hstore",
            "CREATE TABLE item (id serial PRIMARY KEY, tags hstore, at timestamptz DEFAULT now())",
            "INSERT INTO item (tags) SELECT hstore('n', i::text) FROM generate_series(1, 5000) AS i",
            # It needs functions and a view of Aurora's own, which pg_upgrade does not carry over.
            "CREATE VIEW here AS SELECT aurora_version(), (SELECT count(*) FROM pg_settings) > 100 AS all_there",
            "CREATE ROLE reader LOGIN PASSWORD 'reads-only-1' IN ROLE pg_read_all_data",
            "CREATE DATABASE other",
            "SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')",
        ):
            connection.execute(statement.encode())
    referee = WriteChecker(region, host)
    with referee.writing():
        with region.connect(host) as connection:
            expect_aws_error(
                lambda: start_upgrade(region, name, NEWEST_VERSION, DBClusterParameterGroupName=new),
                "InvalidParameterCombination",
            )
            connection.execute("SELECT pg_drop_replication_slot('subscriber')")
        asked = {"AllowMajorVersionUpgrade": True, "DBClusterParameterGroupName": new}
        assert start_upgrade(region, name, "18", **asked)["Status"] == "upgrading"
        region.wait_available(name, UPGRADE_SECONDS)
        referee.wait_for_commits()
    assert referee.find_violations() == []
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
    back = region.describe_cluster(f"{name}-back")
    assert back["EngineVersion"] == before
    assert region.query(back["Endpoint"], "SELECT count(*) FROM item") == [(5000,)]


@marks.upgrades
def test_an_upgraded_cluster_fails_over_and_is_restored(region: LocalRegion) -> None:
    """Its storage nodes and its backup have begun anew."""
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


@marks.upgrades
@on_each_runtime
def test_a_minor_upgrade_changes_the_programs_only(region: LocalRegion) -> None:
    name = region.create_cluster(2, EngineVersion="17")
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    versions = region.rds.describe_db_engine_versions(Engine="aurora-postgresql", EngineVersion=before)
    targets = versions["DBEngineVersions"][0]["ValidUpgradeTarget"]
    minor = [each["EngineVersion"] for each in targets if not each["IsMajorVersionUpgrade"]]
    if not minor:
        pytest.skip(f"there is no later minor version than {before}")
    referee = WriteChecker(region, host)
    with referee.writing():
        start_upgrade(region, name, minor[0])
        region.wait_available(name, UPGRADE_SECONDS)
        referee.wait_for_commits()
    assert referee.find_violations() == []
    for instance in region.describe_instances(name).values():
        assert instance["EngineVersion"] == minor[0]
        assert region.query(instance["Endpoint"]["Address"], "SHOW server_version") == [(minor[0],)]
    assert region.event_messages(name)[-1] == "Database cluster engine version has been upgraded."


@marks.slow(
    "aurora_lab/emulator/controlplane/clusters/upgrades.py", "aurora_lab/emulator/dataplane/upgrading.py"
)
def test_what_cannot_be_upgraded_stays_as_it_is_and_says_why(region: LocalRegion) -> None:
    old = region.create_parameter_group(17, rds__logical_replication="1")
    name = region.create_cluster(1, EngineVersion="17", DBClusterParameterGroupName=old)
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    region.query(host, "CREATE TABLE calls (id int, handler regproc)")
    region.query(host, "SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')")
    asked = {"AllowMajorVersionUpgrade": True, "DBClusterParameterGroupName": "default.aurora-postgresql18"}
    start_upgrade(region, name, "18", **asked)
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == before
    assert region.describe_cluster(name)["DBClusterParameterGroup"] == old
    (why,) = [
        message
        for message in region.event_messages(name)
        if message.startswith("The cluster was not upgraded")
    ]
    assert "calls.handler in the database postgres" in why
    assert "logical replication slots (subscriber)" in why
    writer = region.writer_id(name)
    files = region.rds.describe_db_log_files(DBInstanceIdentifier=writer, FilenameContains="precheck")
    (file,) = files["DescribeDBLogFiles"]
    said = region.rds.download_db_log_file_portion(
        DBInstanceIdentifier=writer, LogFileName=file["LogFileName"], Marker="0"
    )
    assert "calls.handler" in said["LogFileData"]
    # What pg_upgrade itself finds stops the writer first; then that one goes on.
    region.query(host, "ALTER TABLE calls ALTER handler TYPE text")
    region.query(host, "INSERT INTO calls SELECT generate_series(1, 1000)")
    asked["DBClusterParameterGroupName"] = region.create_parameter_group(18, rds__logical_replication="1")
    start_upgrade(region, name, "18", **asked)
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == before
    assert region.query(host, "SELECT count(*) FROM calls") == [(1000,)]

    def upgraded() -> bool:
        """Once the subscriber has had everything, its slot is taken along. Autovacuum may write more meanwhile."""
        region.query(host, "SELECT pg_replication_slot_advance('subscriber', pg_current_wal_lsn())")
        start_upgrade(region, name, "18", **asked)
        region.wait_available(name, UPGRADE_SECONDS)
        return str(region.describe_cluster(name)["EngineVersion"]) == NEWEST_VERSION

    eventually(upgraded, "the cluster is upgraded")
    assert region.query(host, "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'") == [
        ("subscriber",)
    ]


@pytest.mark.ci("servers and regions killed at random moments")
def test_a_region_that_is_killed_during_upgrades_finishes_them() -> None:
    moments = seeded_random()
    with start_local_region() as region:
        for _ in range(KILLS):
            name = region.create_cluster(2, EngineVersion="17")
            host = region.describe_cluster(name)["Endpoint"]
            region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n")
            start_upgrade(region, name, "18", AllowMajorVersionUpgrade=True)
            time.sleep(moments.uniform(0.0, 8.0))  # The moment is the experiment, not a wait for something.
            region.kill()
            region.start()
            region.wait_available(name, UPGRADE_SECONDS)
            asked = "SELECT count(*), current_setting('server_version') FROM kept"
            assert region.query(host, asked) == [(1000, NEWEST_VERSION)]
            delete_cluster(region, name)


def test_an_update_of_the_lab_brings_a_later_minor_version(region: LocalRegion) -> None:
    name = region.create_cluster(1, EngineVersion="17")
    client.stop_region(region.home)
    store = Store(region.home.state)
    for kind, document in (("DBCluster", name), ("DBInstance", f"{name}-1")):
        found = store.get(kind, document)
        assert found is not None
        store.put(kind, document, {**found, "EngineVersion": "17.1"})
    store.close()
    region.start()
    region.wait_available(name)
    cluster, (instance,) = region.describe_cluster(name), region.describe_instances(name).values()
    now = cluster["EngineVersion"]
    assert (now in OFFERED_VERSIONS, instance["EngineVersion"]) == (True, now)
    eventually(
        lambda: not region.connection_error(cluster["Endpoint"]), "a region that has just started finds it"
    )
    assert region.query(cluster["Endpoint"], "SHOW server_version") == [(now,)]
    assert f"Database cluster has been patched: source version 17.1 => {now}." in region.event_messages(name)


@marks.upgrades
@pytest.mark.parametrize("seconds", [0.0, 2.0, 6.0])
def test_a_cluster_can_be_deleted_during_its_upgrade(region: LocalRegion, seconds: float) -> None:
    """In its checks, while its snapshot is made, and while nobody reaches it."""
    name = region.create_cluster(2, EngineVersion="17")
    start_upgrade(region, name, "18", AllowMajorVersionUpgrade=True)
    time.sleep(seconds)  # The moment is the experiment, not a wait for something.
    writer = region.writer_id(name)
    for instance in sorted(region.describe_instances(name), key=lambda each: each == writer):
        region.rds.delete_db_instance(DBInstanceIdentifier=instance)
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)

    def gone() -> bool:
        clusters = region.rds.describe_db_clusters()["DBClusters"]
        return name not in [cluster["DBClusterIdentifier"] for cluster in clusters]

    eventually(gone, f"{name} is gone", UPGRADE_SECONDS)


@marks.upgrades
def test_a_writer_that_hangs_before_its_upgrade_is_started_again(region: LocalRegion) -> None:
    name = region.create_cluster(1, EngineVersion="17")
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    start_upgrade(region, name, NEWEST_VERSION, AllowMajorVersionUpgrade=True)
    region.inject_fault(region.writer_id(name), "freeze")
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == NEWEST_VERSION, region.event_messages(name)
    assert region.query(host, "SELECT count(*) FROM kept") == [(100,)]


@marks.upgrades
def test_without_its_writer_a_cluster_is_not_upgraded(region: LocalRegion) -> None:
    """Its reader takes over, with the version that it has."""
    name = region.create_cluster(2, EngineVersion="17")
    host, before = region.describe_cluster(name)["Endpoint"], region.describe_cluster(name)["EngineVersion"]
    region.query(host, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    writer = region.writer_id(name)
    start_upgrade(region, name, "18", AllowMajorVersionUpgrade=True)
    region.rds.delete_db_instance(DBInstanceIdentifier=writer)
    eventually(lambda: writer not in region.describe_instances(name), f"{writer} is gone", UPGRADE_SECONDS)
    region.wait_available(name)
    assert region.describe_cluster(name)["EngineVersion"] == before
    # Its name leads to the old writer until the answer of DNS has run out.
    eventually(lambda: not region.connection_error(host), "the cluster endpoint leads to the new writer")
    assert region.query(host, "SELECT count(*) FROM kept") == [(100,)]
    assert any("its writer is being deleted" in message for message in region.event_messages(name))
