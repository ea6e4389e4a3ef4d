"""Aurora MySQL goes from version 3 to 8.4 with all that it has; a failed or interrupted upgrade loses nothing."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.runtime.mysql.server import find_mysql_servers
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, LEGACY_VERSION, aurora_version_number
from support.live.mysql_cluster import require_mysql_runtime
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region, unique_name
from support.waiting import eventually

pytestmark = pytest.mark.ci("Aurora MySQL version 3")
OLDER = "8.0.mysql_aurora.3.05.2"
SCHEMA = (
    "CREATE TABLE notes (id int PRIMARY KEY AUTO_INCREMENT, line text)",
    "CREATE TRIGGER loud BEFORE INSERT ON notes FOR EACH ROW SET NEW.line = UPPER(NEW.line)",
    "CREATE VIEW said AS SELECT line FROM notes ORDER BY id",
    "CREATE USER app IDENTIFIED BY 'of-the-app-7'",
    "GRANT SELECT ON shop.said TO app",
    "INSERT INTO notes (line) VALUES ('é🍕')",
)
WRITE, READ = "INSERT INTO notes (line) VALUES ('x')", "SELECT line FROM said"
BEFORE, AFTER = [("É🍕",)], [("É🍕",), ("X",)]


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    for version in (OLDER, DEFAULT_VERSION):
        require_mysql_runtime(version)
    with start_local_region(scale=30.0) as found:
        yield found


def ask(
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


def add(region: LocalRegion, name: str, instances: int = 1) -> None:
    eventually(lambda: region.describe_cluster(name)["Status"] == "available", f"{name} has its volume")
    for number in range(1, instances + 1):
        region.rds.create_db_instance(
            DBInstanceIdentifier=f"{name}-{number}",
            DBClusterIdentifier=name,
            Engine="aurora-mysql",
            DBInstanceClass="db.r6g.large",
        )
    region.wait_available(name, 120)


def cluster(region: LocalRegion, version: str = OLDER, instances: int = 1) -> str:
    name, login = unique_name("up"), {"MasterUsername": MASTER_USERNAME, "MasterUserPassword": PASSWORD}
    region.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-mysql", EngineVersion=version, DatabaseName="shop", **login
    )
    add(region, name, instances)
    ask(region, name, *SCHEMA)
    return name


def begin(region: LocalRegion, name: str) -> None:
    region.rds.modify_db_cluster(
        DBClusterIdentifier=name,
        EngineVersion=DEFAULT_VERSION,
        AllowMajorVersionUpgrade=True,
        ApplyImmediately=True,
    )


def version_after(region: LocalRegion, name: str) -> str:
    region.wait_available(name, 240)
    version = str(region.describe_cluster(name)["EngineVersion"])
    assert ask(region, name, "SELECT AURORA_VERSION()") == [(aurora_version_number(version),)]
    return version


def converting(region: LocalRegion) -> list[Any]:
    return [each for each in find_mysql_servers(region.home.data) if "upgraded.new-" in str(each.spec.data)]


def events(region: LocalRegion, name: str) -> str:
    found = region.rds.describe_events(SourceIdentifier=name, SourceType="db-cluster")["Events"]
    return "\n".join(each["Message"] for each in found)


def test_a_cluster_is_upgraded_when_nothing_is_in_the_way(region: LocalRegion) -> None:
    name = cluster(region, instances=2)
    ask(
        region,
        name,
        "CREATE TABLE floats (id double PRIMARY KEY AUTO_INCREMENT)",
        "CREATE TABLE parts (id int, word varchar(99), PRIMARY KEY (id, word(9))) PARTITION BY KEY () PARTITIONS 2",
        "CREATE TABLE fine (id int, word varchar(99), PRIMARY KEY (id, word(9))) PARTITION BY KEY (id) PARTITIONS 2",
        *("XA START 'a'", WRITE, "XA END 'a'", "XA PREPARE 'a'"),
    )
    begin(region, name)
    assert version_after(region, name) == OLDER
    writer = {"DBInstanceIdentifier": region.writer_id(name)}
    (file,) = region.rds.describe_db_log_files(**writer, FilenameContains="upgrade-prechecks.log")[
        "DescribeDBLogFiles"
    ]
    log = region.rds.download_db_log_file_portion(**writer, LogFileName=file["LogFileName"])["LogFileData"]
    assert [line.split()[0] for line in log.splitlines()] == ["there", "shop.floats.id", "shop.parts"]
    assert "prepared XA transactions" in events(region, name)

    ask(region, name, "XA ROLLBACK 'a'", "DROP TABLE floats, parts")
    begin(region, name)
    assert version_after(region, name) == DEFAULT_VERSION, events(region, name)
    ask(region, name, WRITE)
    assert ask(region, name, READ, user="app", password="of-the-app-7") == AFTER
    assert "SET_ANY_DEFINER" in str(ask(region, name, "SHOW GRANTS"))
    reader = "SELECT @@innodb_read_only, AURORA_VERSION(), COUNT(*) FROM notes"
    eventually(
        lambda: (
            ask(region, name, reader, endpoint="ReaderEndpoint")
            == [(1, aurora_version_number(DEFAULT_VERSION), 2)]
        ),
        "the reader follows",
    )

    # The backup has begun again, and the snapshot is the way back.
    then = datetime.now(UTC)
    eventually(lambda: region.describe_cluster(name)["LatestRestorableTime"] > then, "the backup has the row")
    ask(region, name, "DROP TABLE notes")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier="after", SourceDBClusterIdentifier=name, RestoreToTime=then
    )
    (snapshot,) = region.rds.describe_db_cluster_snapshots(DBClusterIdentifier=name, SnapshotType="manual")[
        "DBClusterSnapshots"
    ]
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier="before",
        SnapshotIdentifier=snapshot["DBClusterSnapshotIdentifier"],
        Engine="aurora-mysql",
    )
    for copy, expected in {"after": (DEFAULT_VERSION, AFTER), "before": (OLDER, BEFORE)}.items():
        add(region, copy)
        assert (version_after(region, copy), ask(region, copy, READ)) == expected


def test_a_failed_upgrade_changes_nothing_and_an_interrupted_one_goes_on(region: LocalRegion) -> None:
    name = cluster(region, instances=2)
    begin(region, name)
    eventually(lambda: converting(region), "the new version works on its copy", 120)
    converting(region)[0].kill()
    assert version_after(region, name) == OLDER
    assert "could not convert its data" in events(region, name)
    ask(region, name, WRITE)
    eventually(lambda: ask(region, name, READ, endpoint="ReaderEndpoint") == AFTER, "the reader follows")

    begin(region, name)
    eventually(lambda: converting(region), "the new version works on its copy", 120)
    region.kill()
    region.start()
    assert version_after(region, name) == DEFAULT_VERSION, events(region, name)
    assert ask(region, name, READ) == AFTER
    assert not list(Path(region.home.data).glob("clusters/*/volume/upgraded*"))


def test_the_default_of_earlier_releases_gets_todays_version(region: LocalRegion) -> None:
    name = cluster(region, LEGACY_VERSION)
    begin(region, name)
    assert (version_after(region, name), ask(region, name, READ)) == (DEFAULT_VERSION, BEFORE)
    assert "the new version isn't strict" in str(events(region, name))
