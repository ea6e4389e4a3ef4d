"""Major version upgrades of Aurora MySQL from version 3 to 8.4. A failed or interrupted upgrade loses no data."""

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.runtime.mysql.server import find_mysql_servers
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, STRICT_VERSION, aurora_version_number
from support.live.mysql_cluster import require_mysql_runtime
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region, unique_name
from support.waiting import eventually

pytestmark = pytest.mark.slow
VERSION_3 = "8.0.mysql_aurora.3.05.2"
SCHEMA = (
    "CREATE TABLE notes (id int PRIMARY KEY AUTO_INCREMENT, line text)",
    "CREATE TRIGGER loud BEFORE INSERT ON notes FOR EACH ROW SET NEW.line = UPPER(NEW.line)",
    "CREATE VIEW said AS SELECT line FROM notes ORDER BY id",
    "CREATE USER app IDENTIFIED BY 'of-the-app-7'",
    "GRANT SELECT ON shop.said TO app",
    "INSERT INTO notes (line) VALUES ('é🍕')",
)
INSERT_SQL, SELECT_SQL = "INSERT INTO notes (line) VALUES ('x')", "SELECT line FROM said"
ROWS_BEFORE, ROWS_AFTER = [("É🍕",)], [("É🍕",), ("X",)]


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    for version in (VERSION_3, DEFAULT_VERSION):
        require_mysql_runtime(version)
    with start_local_region(scale=30.0) as local_region:
        yield local_region


def query(
    region: LocalRegion,
    name: str,
    *statements: str,
    endpoint: str = "Endpoint",
    user: str = MASTER_USERNAME,
    password: str = PASSWORD,
) -> list[tuple[Any, ...]]:
    host, port = endpoint_socket_addresses(region.home)[region.describe_cluster(name)[endpoint]]
    connection = pymysql.connect(
        host=host, port=port, user=user, password=password, database="shop", autocommit=True
    )
    with connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall())


def create_cluster(region: LocalRegion, version: str = VERSION_3, instances: int = 1) -> str:
    name, login = unique_name("up"), {"MasterUsername": MASTER_USERNAME, "MasterUserPassword": PASSWORD}
    region.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-mysql", EngineVersion=version, DatabaseName="shop", **login
    )
    region.add_mysql_instances(name, instances)
    query(region, name, *SCHEMA)
    return name


def start_upgrade(region: LocalRegion, name: str) -> None:
    region.rds.modify_db_cluster(
        DBClusterIdentifier=name,
        EngineVersion=DEFAULT_VERSION,
        AllowMajorVersionUpgrade=True,
        ApplyImmediately=True,
    )


def wait_for_version(region: LocalRegion, name: str) -> str:
    region.wait_available(name, 240)
    version = str(region.describe_cluster(name)["EngineVersion"])
    assert query(region, name, "SELECT AURORA_VERSION()") == [(aurora_version_number(version),)]
    return version


def upgrade_servers(region: LocalRegion) -> list[Any]:
    return [each for each in find_mysql_servers(region.home.data) if "upgraded.new-" in str(each.spec.data)]


def event_messages(region: LocalRegion, name: str) -> str:
    events = region.rds.describe_events(SourceIdentifier=name, SourceType="db-cluster")["Events"]
    return "\n".join(each["Message"] for each in events)


def test_upgrade_fails_prechecks_then_succeeds_and_both_versions_are_restorable(region: LocalRegion) -> None:
    name = create_cluster(region, instances=2)
    query(
        region,
        name,
        "CREATE TABLE floats (id double PRIMARY KEY AUTO_INCREMENT)",
        "CREATE TABLE parts (id int, word varchar(99), PRIMARY KEY (id, word(9))) PARTITION BY KEY () PARTITIONS 2",
        "CREATE TABLE fine (id int, word varchar(99), PRIMARY KEY (id, word(9))) PARTITION BY KEY (id) PARTITIONS 2",
        *("XA START 'a'", INSERT_SQL, "XA END 'a'", "XA PREPARE 'a'"),
    )
    start_upgrade(region, name)
    assert wait_for_version(region, name) == VERSION_3
    writer = {"DBInstanceIdentifier": region.writer_id(name)}
    (file,) = region.rds.describe_db_log_files(**writer, FilenameContains="upgrade-prechecks.log")[
        "DescribeDBLogFiles"
    ]
    precheck_log = region.rds.download_db_log_file_portion(**writer, LogFileName=file["LogFileName"])[
        "LogFileData"
    ]
    assert [line.split()[0] for line in precheck_log.splitlines()] == [
        "there",
        "shop.floats.id",
        "shop.parts",
    ]
    assert "prepared XA transactions" in event_messages(region, name)

    query(region, name, "XA ROLLBACK 'a'", "DROP TABLE floats, parts")
    start_upgrade(region, name)
    assert wait_for_version(region, name) == DEFAULT_VERSION, event_messages(region, name)
    query(region, name, INSERT_SQL)
    assert query(region, name, SELECT_SQL, user="app", password="of-the-app-7") == ROWS_AFTER
    assert "SET_ANY_DEFINER" in str(query(region, name, "SHOW GRANTS"))
    reader_sql = "SELECT @@innodb_read_only, AURORA_VERSION(), COUNT(*) FROM notes"
    eventually(
        lambda: (
            query(region, name, reader_sql, endpoint="ReaderEndpoint")
            == [(1, aurora_version_number(DEFAULT_VERSION), 2)]
        ),
        "the reader runs the new version and has both rows",
    )

    # The continuous backup has restarted, and the snapshot from before the upgrade has the old version.
    moment = datetime.now(UTC)
    eventually(
        lambda: region.describe_cluster(name)["LatestRestorableTime"] > moment,
        "the continuous backup includes the inserted row",
    )
    query(region, name, "DROP TABLE notes")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier="after", SourceDBClusterIdentifier=name, RestoreToTime=moment
    )
    (snapshot,) = region.rds.describe_db_cluster_snapshots(DBClusterIdentifier=name, SnapshotType="manual")[
        "DBClusterSnapshots"
    ]
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier="before",
        SnapshotIdentifier=snapshot["DBClusterSnapshotIdentifier"],
        Engine="aurora-mysql",
    )
    for copy, expected in {
        "after": (DEFAULT_VERSION, ROWS_AFTER),
        "before": (VERSION_3, ROWS_BEFORE),
    }.items():
        region.add_mysql_instances(copy)
        assert (wait_for_version(region, copy), query(region, copy, SELECT_SQL)) == expected


def test_failed_upgrade_keeps_old_version_and_interrupted_upgrade_resumes(region: LocalRegion) -> None:
    name = create_cluster(region, instances=2)
    start_upgrade(region, name)
    eventually(lambda: upgrade_servers(region), "a server of the new version runs on a copy of the data", 120)
    upgrade_servers(region)[0].kill()
    assert wait_for_version(region, name) == VERSION_3
    assert "could not convert its data" in event_messages(region, name)
    query(region, name, INSERT_SQL)
    eventually(
        lambda: query(region, name, SELECT_SQL, endpoint="ReaderEndpoint") == ROWS_AFTER,
        "the reader has the inserted row",
    )

    start_upgrade(region, name)
    eventually(lambda: upgrade_servers(region), "a server of the new version runs on a copy of the data", 120)
    region.kill()
    region.start()
    assert wait_for_version(region, name) == DEFAULT_VERSION, event_messages(region, name)
    assert query(region, name, SELECT_SQL) == ROWS_AFTER
    assert not list(Path(region.home.data).glob("clusters/*/volume/upgraded*"))


def test_strict_version_upgrades_and_emits_strict_mode_notice(region: LocalRegion) -> None:
    name = create_cluster(region, STRICT_VERSION)
    start_upgrade(region, name)
    assert (wait_for_version(region, name), query(region, name, SELECT_SQL)) == (DEFAULT_VERSION, ROWS_BEFORE)
    assert "the new version doesn't use strict SQL mode" in str(event_messages(region, name))
