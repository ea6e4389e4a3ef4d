"""Tests of Aurora MySQL clusters, DSQL and learners' progress in the homes of earlier releases."""

import json
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pymysql
import pytest

from aurora_lab.course.records.progress import FORGOTTEN, PASSED, REMEMBERED, ProgressLog
from aurora_lab.emulator.client.client import endpoint_ip_addresses
from support.live.mysql_cluster import require_mysql_runtime
from support.live.region import LocalRegion, eventually, unique_name
from support.releases.commits import NEWEST_RELEASE, open_release_home, releases_with

pytestmark = [pytest.mark.extended, pytest.mark.timeout(1800)]
COUNT_ROWS = "SELECT COUNT(*) FROM item"
DEFAULTS = {"361d4cf6": ("8.4.2", 0, 1), NEWEST_RELEASE: ("8.4.7", 1, 0)}
"""Each release's defaults for a new cluster: Aurora version, required TLS and strict SQL mode."""


@pytest.fixture(scope="module", params=releases_with("mysql"))
def release(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def region(release: str) -> Iterator[LocalRegion]:
    require_mysql_runtime()
    with open_release_home(release) as opened:
        yield opened


def query(
    region: LocalRegion, name: str, statement: str, endpoint: str = "Endpoint"
) -> list[tuple[Any, ...]]:
    """Return the rows of a statement, or no rows while the server starts."""
    cluster = region.describe_cluster(name)
    with (
        suppress(pymysql.OperationalError),
        pymysql.connect(
            host=endpoint_ip_addresses(region.home)[cluster[endpoint]],
            port=cluster["Port"],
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


def wait_for_all_rows(region: LocalRegion, endpoint: str) -> None:
    eventually(lambda: query(region, "menu", COUNT_ROWS, endpoint) == [(900,)], f"{endpoint} has all rows")


def assert_current_schema_and_old_defaults(
    region: LocalRegion, release: str, name: str, endpoint: str = "Endpoint"
) -> None:
    """Assert that the cluster has today's privileges and procedures, and its original defaults."""
    eventually(
        lambda: query(region, name, "CALL mysql.rds_show_configuration", endpoint), "the RDS procedures exist"
    )
    assert "SET_ANY_DEFINER" in str(query(region, name, "SHOW GRANTS", endpoint))
    sql = "SELECT @@aurora_version, @@require_secure_transport, @@sql_mode LIKE '%STRICT_TRANS_TABLES%'"
    assert query(region, name, sql, endpoint) == [DEFAULTS[release]]


def test_old_mysql_cluster_keeps_rows_and_replicates_to_reader(region: LocalRegion, release: str) -> None:
    for endpoint in ("Endpoint", "ReaderEndpoint"):
        wait_for_all_rows(region, endpoint)
        assert_current_schema_and_old_defaults(region, release, "menu", endpoint)
    query(region, "menu", "INSERT INTO item VALUES (2000, 'new')")
    eventually(
        lambda: query(region, "menu", COUNT_ROWS, "ReaderEndpoint") == [(901,)],
        "the reader has replicated the row",
    )
    query(region, "menu", "DELETE FROM item WHERE id = 2000")


def test_old_mysql_snapshot_is_restored_with_all_rows(region: LocalRegion, release: str) -> None:
    name = unique_name("menu")
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=name, SnapshotIdentifier="menu-before", Engine="aurora-mysql"
    )
    eventually(lambda: region.describe_cluster(name)["Status"] == "available", "the cluster is restored")
    region.rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-1",
        DBClusterIdentifier=name,
        Engine="aurora-mysql",
        DBInstanceClass="db.r6g.large",
    )
    region.wait_available(name, 120)
    assert query(region, name, COUNT_ROWS) == [(1000,)]
    assert_current_schema_and_old_defaults(region, release, name)


def test_old_mysql_cluster_can_be_backtracked(region: LocalRegion, release: str) -> None:
    eventually(lambda: query(region, "menu", COUNT_ROWS) == [(900,)], "the writer answers")
    # The archived base backups have paths that don't exist here, so the region takes a new one after starting.
    index = (
        region.home.bucket
        / "backups"
        / region.describe_cluster("menu")["DbClusterResourceId"].lower()
        / "backup.json"
    )
    eventually(
        lambda: any(Path(base["data"]).is_dir() for base in json.loads(index.read_bytes())["bases"]),
        "a new base backup exists",
    )
    region.wait_available("menu", 120)
    earliest = eventually(
        lambda: region.describe_cluster("menu").get("EarliestBacktrackTime"), "the window has a start"
    )
    eventually(lambda: datetime.now(UTC) > earliest + timedelta(milliseconds=5), "the window has begun")
    moment = datetime.now(UTC)
    eventually(lambda: datetime.now(UTC) > moment + timedelta(milliseconds=5), "5 ms have passed")
    query(region, "menu", "DELETE FROM item")
    region.rds.backtrack_db_cluster(DBClusterIdentifier="menu", BacktrackTo=moment)
    region.wait_available("menu", 120)
    for endpoint in ("Endpoint", "ReaderEndpoint"):
        wait_for_all_rows(region, endpoint)
        assert_current_schema_and_old_defaults(region, release, "menu", endpoint)


def test_old_dsql_cluster_becomes_active_and_answers_query(region: LocalRegion) -> None:
    dsql = region.boto_client("dsql")
    (seats,) = dsql.list_clusters()["clusters"]
    dsql.get_waiter("cluster_active").wait(identifier=seats["identifier"])
    host = dsql.get_cluster(identifier=seats["identifier"])["endpoint"]
    token = dsql.generate_db_connect_admin_auth_token(host, region.info.region)
    assert region.query(host, "SELECT 1", user="admin", password=token) == [(1,)]


def test_old_progress_log_keeps_passes_and_reviews(region: LocalRegion) -> None:
    history = {
        name: [event for event, _ in events] for name, events in ProgressLog(region.home).history().items()
    }
    assert history == {"17.1": [PASSED, FORGOTTEN], "17.2": [PASSED, REMEMBERED], "17.3": [PASSED]}
