"""What 361d4cf6 was the first to store opens whole: an Aurora MySQL cluster, and questions that have come back."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pymysql
import pytest

from aurora_lab.course.progress import FORGOTTEN, PASSED, REMEMBERED, ProgressLog
from aurora_lab.emulator.client.client import endpoint_ip_addresses
from support.live.mysql_cluster import require_mysql_runtime
from support.live.region import LocalRegion, eventually, unique_name
from support.releases.commits import home_marks, open_release_home, releases_with

pytestmark = home_marks()
COUNT = "SELECT COUNT(*) FROM item"
DEFAULTS = {"361d4cf6": ("8.4.2", 0, 1), "0f7fcccb": ("8.4.7", 1, 0)}
"""What each release gave a new cluster: Aurora's version, required TLS, and strict SQL mode."""


@pytest.fixture(scope="module", params=releases_with("mysql"))
def release(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def region(release: str) -> Iterator[LocalRegion]:
    require_mysql_runtime()
    with open_release_home(release) as found:
        yield found


def ask(region: LocalRegion, name: str, statement: str, endpoint: str = "Endpoint") -> list[tuple[Any, ...]]:
    """The rows of a statement; none while the server starts."""
    shown = region.describe_cluster(name)
    with (
        suppress(pymysql.OperationalError),
        pymysql.connect(
            host=endpoint_ip_addresses(region.home)[shown[endpoint]],
            port=shown["Port"],
            user="teacher",
            password="correct-horse-9",
            database="shop",
            autocommit=True,
        ) as connection,
        connection.cursor() as cursor,
    ):
        cursor.execute(statement)
        return list(cursor.fetchall())
    return []


def check_todays_system(region: LocalRegion, release: str, name: str, endpoint: str = "Endpoint") -> None:
    """It has today's rights and procedures, and the defaults that it was made with."""
    eventually(lambda: ask(region, name, "CALL mysql.rds_show_configuration", endpoint), "it has procedures")
    assert "SET_ANY_DEFINER" in str(ask(region, name, "SHOW GRANTS", endpoint))
    kept = "SELECT @@aurora_version, @@require_secure_transport, @@sql_mode LIKE '%STRICT_TRANS_TABLES%'"
    assert ask(region, name, kept, endpoint) == [DEFAULTS[release]]


def test_a_cluster_goes_on_with_its_reader(region: LocalRegion, release: str) -> None:
    for endpoint in ("Endpoint", "ReaderEndpoint"):
        eventually(lambda: ask(region, "menu", COUNT, endpoint) == [(900,)], f"{endpoint} has all rows")  # noqa: B023
        check_todays_system(region, release, "menu", endpoint)
    ask(region, "menu", "INSERT INTO item VALUES (2000, 'new')")
    eventually(lambda: ask(region, "menu", COUNT, "ReaderEndpoint") == [(901,)], "the reader follows")
    ask(region, "menu", "DELETE FROM item WHERE id = 2000")


def test_a_snapshot_is_restored_as_it_was(region: LocalRegion, release: str) -> None:
    name = unique_name("menu")
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=name, SnapshotIdentifier="menu-before", Engine="aurora-mysql"
    )
    eventually(lambda: region.describe_cluster(name)["Status"] == "available", "its volume is restored")
    region.rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-1",
        DBClusterIdentifier=name,
        Engine="aurora-mysql",
        DBInstanceClass="db.r6g.large",
    )
    region.wait_available(name, 120)
    assert ask(region, name, COUNT) == [(1000,)]
    check_todays_system(region, release, name)


def test_a_cluster_is_set_back_in_its_window(region: LocalRegion, release: str) -> None:
    eventually(lambda: ask(region, "menu", COUNT) == [(900,)], "the writer answers")
    # The stored backup has no base that is on this machine: the region makes one when it has started.
    index = (
        region.home.bucket
        / "backups"
        / region.describe_cluster("menu")["DbClusterResourceId"].lower()
        / "backup.json"
    )
    eventually(
        lambda: any(Path(base["data"]).is_dir() for base in json.loads(index.read_bytes())["bases"]),
        "the backup has a base",
    )
    moment = datetime.now(UTC)
    eventually(lambda: datetime.now(UTC) > moment + timedelta(milliseconds=5), "a moment has passed")
    ask(region, "menu", "DELETE FROM item")
    region.rds.backtrack_db_cluster(DBClusterIdentifier="menu", BacktrackTo=moment)
    region.wait_available("menu", 120)
    for endpoint in ("Endpoint", "ReaderEndpoint"):
        eventually(lambda: ask(region, "menu", COUNT, endpoint) == [(900,)], f"{endpoint} has all rows")  # noqa: B023
        check_todays_system(region, release, "menu", endpoint)


def test_an_aurora_dsql_cluster_answers(region: LocalRegion) -> None:
    dsql = region.boto_client("dsql")
    (seats,) = dsql.list_clusters()["clusters"]
    dsql.get_waiter("cluster_active").wait(identifier=seats["identifier"])
    host = dsql.get_cluster(identifier=seats["identifier"])["endpoint"]
    token = dsql.generate_db_connect_admin_auth_token(host, region.info.region)
    assert region.query(host, "SELECT 1", user="admin", password=token) == [(1,)]


def test_what_a_learner_has_solved_and_answered_is_known(region: LocalRegion) -> None:
    found = {
        name: [event for event, _ in events] for name, events in ProgressLog(region.home).history().items()
    }
    assert found == {"17.1": [PASSED, FORGOTTEN], "17.2": [PASSED, REMEMBERED], "17.3": [PASSED]}
