"""Aurora MySQL clusters as a learner has them: through the RDS API and the endpoints, with everybody's drivers."""

from __future__ import annotations

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest.mock import patch

import mysql.connector
import pymysql
import pytest
from aws_advanced_python_wrapper import AwsWrapperConnection, release_resources
from aws_advanced_python_wrapper.errors import FailoverSuccessError
from botocore.exceptions import ClientError
from sqlalchemy import create_engine, text

from aurora_lab.emulator.client.client import endpoint_ip_addresses
from aurora_lab.emulator.runtime.mysql.binaries import ensure_mysql_binaries
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, aurora_version_number
from aurora_lab.testing.cluster import MYSQL, create_cluster
from aurora_lab.testing.name_resolution import resolvable_endpoints
from aurora_lab.testing.resolver import EndpointResolver
from support import marks
from support.live.cluster import ClusterFactory
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region, unique_name
from support.waiting import eventually

LOGIN = {"user": MASTER_USERNAME, "password": PASSWORD}
WRITE = "INSERT INTO notes (line) VALUES ('x')"
COUNT = "SELECT COUNT(*) FROM notes"


@pytest.fixture(scope="module")
def region(mysql_cluster_factory: ClusterFactory) -> Iterator[LocalRegion]:  # noqa: ARG001 - it skips where there is no MySQL
    with (
        start_local_region(scale=30.0) as found,
        patch("socket.getaddrinfo", EndpointResolver(found.home, socket.getaddrinfo)),
    ):
        yield found


@pytest.fixture(scope="module")
def shop(region: LocalRegion) -> str:
    """A cluster with a reader and a table, for tests that leave its data."""
    name = cluster(region, instances=2, DatabaseName="shop", BacktrackWindow=3600)
    ask(region, name, "CREATE TABLE notes (id int PRIMARY KEY AUTO_INCREMENT, line text)")
    return name


def cluster(region: LocalRegion, instances: int = 1, **asked: Any) -> str:
    name = unique_name("my")
    region.rds.create_db_cluster(
        DBClusterIdentifier=name,
        Engine="aurora-mysql",
        MasterUsername=MASTER_USERNAME,
        MasterUserPassword=PASSWORD,
        **asked,
    )
    add(region, name, instances)
    return name


def add(region: LocalRegion, name: str, instances: int = 1) -> None:
    """Give a cluster its instances, and wait for them."""
    eventually(lambda: region.describe_cluster(name)["Status"] == "available", f"{name} has its volume")
    for number in range(1, instances + 1):
        region.rds.create_db_instance(
            DBInstanceIdentifier=f"{name}-{number}",
            DBClusterIdentifier=name,
            Engine="aurora-mysql",
            DBInstanceClass="db.r6g.large",
        )
    region.wait_available(name, 120)


def ask(region: LocalRegion, name: str, statement: str, endpoint: str = "Endpoint") -> list[tuple[Any, ...]]:
    """Connect as a learner does, by name, with TLS checked."""
    shown = region.describe_cluster(name)
    connection = pymysql.connect(
        host=shown[endpoint],
        port=shown["Port"],
        database=shown.get("DatabaseName"),
        ssl_ca=str(region.home.ca_file),
        ssl_verify_identity=True,
        autocommit=True,
        connect_timeout=10,
        **LOGIN,
    )
    with connection, connection.cursor() as cursor:
        cursor.execute(statement)
        return list(cursor.fetchall())


def test_the_endpoints_lead_to_the_writer_and_to_readers(region: LocalRegion, shop: str) -> None:
    writer = region.writer_id(shop)
    (reader,) = set(region.describe_instances(shop)) - {writer}
    which = "SELECT @@aurora_server_id, @@innodb_read_only"
    assert ask(region, shop, which) == [(writer, 0)]
    eventually(
        lambda: ask(region, shop, which, "ReaderEndpoint") == [(reader, 1)], "the reader endpoint leads there"
    )
    rows = ask(region, shop, "SELECT SERVER_ID FROM information_schema.replica_host_status ORDER BY 1")
    assert rows == [(each,) for each in sorted((writer, reader))]


def test_programs_of_all_kinds_connect_unchanged(region: LocalRegion, shop: str) -> None:
    shown, ca = region.describe_cluster(shop), str(region.home.ca_file)
    where = {"host": shown["Endpoint"], "port": shown["Port"]}
    with mysql.connector.connect(
        **where, **LOGIN, database="shop", ssl_ca=ca, ssl_verify_identity=True, use_pure=True
    ) as connection:
        cursor = connection.cursor()
        cursor.execute("SELECT DATABASE()")
        assert cursor.fetchall() == [("shop",)]
    for driver in ("pymysql", "mysqlconnector"):
        address = f"mysql+{driver}://{MASTER_USERNAME}:{PASSWORD}@{where['host']}:{where['port']}/shop"
        with create_engine(address).connect() as session:
            assert session.execute(text("SELECT :word"), {"word": "é'🍕"}).scalar() == "é'🍕"
    # `mysql` has the system look up the name.
    with resolvable_endpoints(endpoint_ip_addresses(region.home), os.environ) as way:
        program = [
            str(ensure_mysql_binaries(DEFAULT_VERSION).path("mysql")),
            "--ssl-mode=VERIFY_IDENTITY",
            f"--ssl-ca={ca}",
        ]
        options = [
            "-h",
            where["host"],
            "-P",
            str(where["port"]),
            "-u",
            MASTER_USERNAME,
            "-N",
            "-e",
            "SELECT AURORA_VERSION()",
        ]
        environment = {**os.environ, **way.variables, "MYSQL_PWD": PASSWORD}
        done = subprocess.run(
            [*way.command_prefix, *program, *options],
            env=environment,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
    assert done.stdout.strip() == aurora_version_number(DEFAULT_VERSION), done.stderr


def test_a_client_without_tls_is_refused(region: LocalRegion, shop: str) -> None:
    shown = region.describe_cluster(shop)
    with pytest.raises(pymysql.err.OperationalError, match="insecure transport are prohibited"):
        pymysql.connect(host=shown["Endpoint"], port=shown["Port"], ssl_disabled=True, **LOGIN)


def test_a_programs_cluster_takes_clients_without_tls(region: LocalRegion) -> None:
    made = create_cluster(region.home, unique_name("my"), 0, engine=MYSQL, database="shop")
    made.connect(ssl_disabled=True).close()


@marks.mysql
def test_awss_driver_finds_the_new_writer(region: LocalRegion, shop: str) -> None:
    shown, before = region.describe_cluster(shop), region.writer_id(shop)
    connection = AwsWrapperConnection.connect(
        mysql.connector.Connect,
        host=shown["Endpoint"],
        port=shown["Port"],
        database="shop",
        plugins="failover",
        autocommit=True,
        use_pure=True,
        **LOGIN,
    )
    with connection:
        connection.cursor().execute(WRITE)
        region.rds.failover_db_cluster(DBClusterIdentifier=shop)

        def moved() -> bool:
            try:
                connection.cursor().execute(WRITE)
            except FailoverSuccessError:
                return True
            return False

        eventually(moved, "the driver has noticed")
        cursor = connection.cursor()
        cursor.execute("SELECT @@aurora_server_id, @@innodb_read_only")
        ((writer, read_only),) = cursor.fetchall()
    release_resources()  # otherwise, its threads keep this process alive
    assert writer != before
    assert not read_only
    region.wait_available(shop)


@marks.mysql
def test_a_crash_by_sql_is_followed_by_a_restart_and_no_failover(region: LocalRegion, shop: str) -> None:
    ask(region, shop, WRITE)
    state = "SELECT @@aurora_server_id, COUNT(*) FROM notes"
    before = ask(region, shop, state)
    with pytest.raises(pymysql.err.OperationalError, match="Lost connection"):
        ask(region, shop, "alter system crash instance;")

    def answer() -> list[tuple[Any, ...]]:
        with suppress(pymysql.err.OperationalError):
            return ask(region, shop, state)
        return []

    assert eventually(answer, "the writer is back") == before
    region.wait_available(shop)
    assert not list(region.home.data.glob("clusters/*/volume/seed/crashed"))


def test_a_snapshot_and_any_moment_can_be_restored(region: LocalRegion, shop: str) -> None:
    ask(region, shop, WRITE)
    ((count,),) = ask(region, shop, COUNT)
    snapshot, moment = region.create_snapshot(shop), datetime.now(UTC)
    ask(region, shop, WRITE)
    now = {"SourceDBClusterIdentifier": shop, "UseLatestRestorableTime": True}
    restores = {
        "of-snapshot": count,
        "of-moment": count,
        "clone": count + 1,
    }
    eventually(
        lambda: region.describe_cluster(shop)["LatestRestorableTime"] > moment, "the moment is in the backup"
    )
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier="of-snapshot", SnapshotIdentifier=snapshot, Engine="aurora-mysql"
    )
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier="of-moment", SourceDBClusterIdentifier=shop, RestoreToTime=moment
    )
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier="clone", RestoreType="copy-on-write", **now
    )
    for name, expected in restores.items():
        add(region, name)
        assert ask(region, name, COUNT) == [(expected,)], name


def test_a_cluster_is_backtracked(region: LocalRegion, shop: str) -> None:
    ask(region, shop, WRITE)
    before, moment = ask(region, shop, COUNT), datetime.now(UTC)
    eventually(lambda: datetime.now(UTC) > moment + timedelta(milliseconds=5), "a moment has passed")
    ask(region, shop, "DELETE FROM notes")
    made = region.rds.backtrack_db_cluster(DBClusterIdentifier=shop, BacktrackTo=moment)
    assert made["Status"] == "applying"
    region.wait_available(shop, 120)
    assert ask(region, shop, COUNT) == before
    eventually(lambda: ask(region, shop, COUNT, "ReaderEndpoint") == before, "the reader has it, too")
    found = region.rds.describe_db_cluster_backtracks(DBClusterIdentifier=shop)["DBClusterBacktracks"]
    assert [
        item["Status"] for item in found if item["BacktrackIdentifier"] == made["BacktrackIdentifier"]
    ] == ["completed"]


@pytest.mark.parametrize(("days", "said"), [(1, "in the future"), (-9, "its earliest time is")])
def test_a_moment_outside_the_window_is_refused(region: LocalRegion, shop: str, days: int, said: str) -> None:
    with pytest.raises(ClientError, match=said):
        region.rds.backtrack_db_cluster(
            DBClusterIdentifier=shop, BacktrackTo=datetime.now(UTC) + timedelta(days=days)
        )


def test_a_cluster_outlives_the_region_and_a_stop(region: LocalRegion, shop: str) -> None:
    ask(region, shop, WRITE)
    before = ask(region, shop, COUNT)
    region.kill()
    region.start()
    region.wait_available(shop)
    assert ask(region, shop, COUNT) == before
    region.rds.stop_db_cluster(DBClusterIdentifier=shop)
    eventually(lambda: region.describe_cluster(shop)["Status"] == "stopped", "it is stopped")
    # As from a machine that is gone: AWS's drivers look for another writer then.
    with pytest.raises(pymysql.err.OperationalError, match="Lost connection"):
        ask(region, shop, COUNT)
    region.rds.start_db_cluster(DBClusterIdentifier=shop)
    region.wait_available(shop, 120)
    assert ask(region, shop, COUNT) == before


@marks.mysql
def test_the_backup_of_a_deleted_cluster_can_be_restored(region: LocalRegion) -> None:
    name = cluster(region, DatabaseName="shop")
    ask(region, name, "CREATE TABLE notes (line text)")
    ask(region, name, WRITE)
    resource = region.describe_cluster(name)["DbClusterResourceId"]
    region.rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    region.rds.delete_db_cluster(
        DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteAutomatedBackups=False
    )
    region.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name, WaiterConfig={"Delay": 1})
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=f"{name}-again", SourceDbClusterResourceId=resource, UseLatestRestorableTime=True
    )
    add(region, f"{name}-again")
    assert ask(region, f"{name}-again", COUNT) == [(1,)]


@marks.mysql
def test_a_new_master_password_is_set(region: LocalRegion) -> None:
    name = cluster(region)
    region.rds.modify_db_cluster(
        DBClusterIdentifier=name, MasterUserPassword="another-one-7", ApplyImmediately=True
    )
    region.wait_available(name)
    shown = region.describe_cluster(name)
    login = {"user": MASTER_USERNAME, "password": "another-one-7"}
    pymysql.connect(host=shown["Endpoint"], port=shown["Port"], **login).close()
    with pytest.raises(pymysql.err.OperationalError, match="Access denied"):
        pymysql.connect(host=shown["Endpoint"], port=shown["Port"], **LOGIN)


@marks.mysql
def test_readers_and_backups_go_on_when_the_binary_log_is_reset(region: LocalRegion) -> None:
    name = cluster(region, instances=2, DatabaseName="shop")
    ask(region, name, "CREATE TABLE notes (id int PRIMARY KEY AUTO_INCREMENT, line text)")
    eventually(lambda: ask(region, name, "SHOW TABLES", "ReaderEndpoint"), "the reader has the table")
    ask(region, name, "RESET BINARY LOGS AND GTIDS")
    ask(region, name, WRITE)
    eventually(lambda: ask(region, name, COUNT, "ReaderEndpoint") == [(1,)], "the reader has the row")
    then = datetime.now(UTC)
    eventually(lambda: region.describe_cluster(name)["LatestRestorableTime"] > then, "the backup has it")
    ask(region, name, "DROP TABLE notes")
    copy = unique_name("my")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=copy, SourceDBClusterIdentifier=name, RestoreToTime=then
    )
    add(region, copy)
    assert ask(region, copy, COUNT) == [(1,)]
