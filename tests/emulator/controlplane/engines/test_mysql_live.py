"""Aurora MySQL clusters through the RDS API and their endpoints, with common drivers."""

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
from support.live.cluster import ClusterFactory
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, start_local_region, unique_name
from support.waiting import eventually

LOGIN = {"user": MASTER_USERNAME, "password": PASSWORD}
INSERT_SQL = "INSERT INTO notes (line) VALUES ('x')"
COUNT_SQL = "SELECT COUNT(*) FROM notes"


@pytest.fixture(scope="module")
def region(mysql_cluster_factory: ClusterFactory) -> Iterator[LocalRegion]:  # noqa: ARG001 - it skips where there is no MySQL
    with (
        start_local_region(scale=30.0) as local_region,
        patch("socket.getaddrinfo", EndpointResolver(local_region.home, socket.getaddrinfo)),
    ):
        yield local_region


@pytest.fixture(scope="module")
def shop(region: LocalRegion) -> str:
    """The name of a shared cluster with a reader and a table."""
    name = create_mysql_cluster(region, instances=2, DatabaseName="shop", BacktrackWindow=3600)
    query(region, name, "CREATE TABLE notes (id int PRIMARY KEY AUTO_INCREMENT, line text)")
    return name


def create_mysql_cluster(region: LocalRegion, instances: int = 1, **params: Any) -> str:
    name = unique_name("my")
    region.rds.create_db_cluster(
        DBClusterIdentifier=name,
        Engine="aurora-mysql",
        MasterUsername=MASTER_USERNAME,
        MasterUserPassword=PASSWORD,
        **params,
    )
    region.add_mysql_instances(name, instances)
    return name


def query(
    region: LocalRegion, name: str, statement: str, endpoint: str = "Endpoint"
) -> list[tuple[Any, ...]]:
    """Run a statement as a learner would: through an endpoint's name, with TLS verification."""
    description = region.describe_cluster(name)
    connection = pymysql.connect(
        host=description[endpoint],
        port=description["Port"],
        database=description.get("DatabaseName"),
        ssl_ca=str(region.home.ca_file),
        ssl_verify_identity=True,
        autocommit=True,
        connect_timeout=10,
        **LOGIN,
    )
    with connection, connection.cursor() as cursor:
        cursor.execute(statement)
        return list(cursor.fetchall())


@pytest.mark.extended
def test_cluster_endpoint_resolves_to_writer_and_reader_endpoint_to_reader(
    region: LocalRegion, shop: str
) -> None:
    writer = region.writer_id(shop)
    (reader,) = set(region.describe_instances(shop)) - {writer}
    identity_sql = "SELECT @@aurora_server_id, @@innodb_read_only"
    assert query(region, shop, identity_sql) == [(writer, 0)]
    eventually(
        lambda: query(region, shop, identity_sql, "ReaderEndpoint") == [(reader, 1)],
        "the reader endpoint resolves to the reader",
    )
    rows = query(region, shop, "SELECT SERVER_ID FROM information_schema.replica_host_status ORDER BY 1")
    assert rows == [(each,) for each in sorted((writer, reader))]


@pytest.mark.extended
def test_mysql_connector_sqlalchemy_and_mysql_cli_connect_by_endpoint_name(
    region: LocalRegion, shop: str
) -> None:
    description, ca = region.describe_cluster(shop), str(region.home.ca_file)
    endpoint = {"host": description["Endpoint"], "port": description["Port"]}
    with mysql.connector.connect(
        **endpoint, **LOGIN, database="shop", ssl_ca=ca, ssl_verify_identity=True, use_pure=True
    ) as connection:
        cursor = connection.cursor()
        cursor.execute("SELECT DATABASE()")
        assert cursor.fetchall() == [("shop",)]
    # Where Connector/Python has its C extension, that would ask the system's resolver instead of Python's.
    for driver, options in (("pymysql", ""), ("mysqlconnector", "?use_pure=true")):
        url = f"mysql+{driver}://{MASTER_USERNAME}:{PASSWORD}@{endpoint['host']}:{endpoint['port']}/shop"
        with create_engine(url + options).connect() as session:
            assert session.execute(text("SELECT :word"), {"word": "é'🍕"}).scalar() == "é'🍕"
    # The `mysql` client uses the system's resolver.
    with resolvable_endpoints(endpoint_ip_addresses(region.home), os.environ) as resolution:
        program = [
            str(ensure_mysql_binaries(DEFAULT_VERSION).path("mysql")),
            "--ssl-mode=VERIFY_IDENTITY",
            f"--ssl-ca={ca}",
        ]
        options = [
            "-h",
            endpoint["host"],
            "-P",
            str(endpoint["port"]),
            "-u",
            MASTER_USERNAME,
            "-N",
            "-e",
            "SELECT AURORA_VERSION()",
        ]
        environment = {**os.environ, **resolution.variables, "MYSQL_PWD": PASSWORD}
        result = subprocess.run(
            [*resolution.command_prefix, *program, *options],
            env=environment,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
    assert result.stdout.strip() == aurora_version_number(DEFAULT_VERSION), result.stderr


@pytest.mark.extended
def test_client_without_tls_is_rejected(region: LocalRegion, shop: str) -> None:
    description = region.describe_cluster(shop)
    with pytest.raises(pymysql.err.OperationalError, match="insecure transport are prohibited"):
        pymysql.connect(host=description["Endpoint"], port=description["Port"], ssl_disabled=True, **LOGIN)


@pytest.mark.extended
def test_cluster_created_for_application_tests_accepts_clients_without_tls(region: LocalRegion) -> None:
    cluster = create_cluster(region.home, unique_name("my"), 0, engine=MYSQL, database="shop")
    cluster.connect(ssl_disabled=True).close()


@pytest.mark.slow
def test_aws_wrapper_driver_reconnects_to_new_writer_after_failover(region: LocalRegion, shop: str) -> None:
    description, old_writer = region.describe_cluster(shop), region.writer_id(shop)
    connection = AwsWrapperConnection.connect(
        mysql.connector.Connect,
        host=description["Endpoint"],
        port=description["Port"],
        database="shop",
        plugins="failover",
        autocommit=True,
        use_pure=True,
        **LOGIN,
    )
    with connection:
        connection.cursor().execute(INSERT_SQL)
        region.rds.failover_db_cluster(DBClusterIdentifier=shop)

        def has_failed_over() -> bool:
            try:
                connection.cursor().execute(INSERT_SQL)
            except FailoverSuccessError:
                return True
            return False

        eventually(has_failed_over, "the driver has failed over")
        cursor = connection.cursor()
        cursor.execute("SELECT @@aurora_server_id, @@innodb_read_only")
        ((writer, read_only),) = cursor.fetchall()
    release_resources()  # otherwise, the AWS wrapper's threads keep this process alive
    assert writer != old_writer
    assert not read_only
    region.wait_available(shop)


@pytest.mark.slow
def test_alter_system_crash_restarts_writer_without_failover(region: LocalRegion, shop: str) -> None:
    query(region, shop, INSERT_SQL)
    state_sql = "SELECT @@aurora_server_id, COUNT(*) FROM notes"
    before = query(region, shop, state_sql)
    with pytest.raises(pymysql.err.OperationalError, match="Lost connection"):
        query(region, shop, "alter system crash instance;")

    def try_query() -> list[tuple[Any, ...]]:
        with suppress(pymysql.err.OperationalError):
            return query(region, shop, state_sql)
        return []

    assert eventually(try_query, "the writer is back") == before
    region.wait_available(shop)
    assert not list(region.home.data.glob("clusters/*/volume/seed/crashed"))


@pytest.mark.extended
def test_snapshot_point_in_time_and_clone_restores_have_expected_rows(region: LocalRegion, shop: str) -> None:
    query(region, shop, INSERT_SQL)
    ((count,),) = query(region, shop, COUNT_SQL)
    snapshot, moment = region.create_snapshot(shop), datetime.now(UTC)
    query(region, shop, INSERT_SQL)
    latest_params = {"SourceDBClusterIdentifier": shop, "UseLatestRestorableTime": True}
    expected_counts = {
        "of-snapshot": count,
        "of-moment": count,
        "clone": count + 1,
    }
    eventually(
        lambda: region.describe_cluster(shop)["LatestRestorableTime"] > moment,
        "the target time is restorable",
    )
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier="of-snapshot", SnapshotIdentifier=snapshot, Engine="aurora-mysql"
    )
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier="of-moment", SourceDBClusterIdentifier=shop, RestoreToTime=moment
    )
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier="clone", RestoreType="copy-on-write", **latest_params
    )
    for name, expected in expected_counts.items():
        region.add_mysql_instances(name)
        assert query(region, name, COUNT_SQL) == [(expected,)], name


@pytest.mark.extended
def test_backtrack_restores_deleted_rows_on_writer_and_reader(region: LocalRegion, shop: str) -> None:
    query(region, shop, INSERT_SQL)
    before, moment = query(region, shop, COUNT_SQL), datetime.now(UTC)
    eventually(lambda: datetime.now(UTC) > moment + timedelta(milliseconds=5), "5 ms have passed")
    query(region, shop, "DELETE FROM notes")
    response = region.rds.backtrack_db_cluster(DBClusterIdentifier=shop, BacktrackTo=moment)
    assert response["Status"] == "applying"
    region.wait_available(shop, 120)
    assert query(region, shop, COUNT_SQL) == before
    eventually(lambda: query(region, shop, COUNT_SQL, "ReaderEndpoint") == before, "the reader has the rows")
    backtracks = region.rds.describe_db_cluster_backtracks(DBClusterIdentifier=shop)["DBClusterBacktracks"]
    assert [
        item["Status"]
        for item in backtracks
        if item["BacktrackIdentifier"] == response["BacktrackIdentifier"]
    ] == ["completed"]


@pytest.mark.extended
@pytest.mark.parametrize(("days", "message"), [(1, "in the future"), (-9, "its earliest backtrack time is")])
def test_backtrack_outside_window_is_rejected(
    region: LocalRegion, shop: str, days: int, message: str
) -> None:
    with pytest.raises(ClientError, match=message):
        region.rds.backtrack_db_cluster(
            DBClusterIdentifier=shop, BacktrackTo=datetime.now(UTC) + timedelta(days=days)
        )


@pytest.mark.extended
def test_data_survives_region_kill_and_cluster_stop(region: LocalRegion, shop: str) -> None:
    query(region, shop, INSERT_SQL)
    before = query(region, shop, COUNT_SQL)
    region.kill()
    region.start()
    region.wait_available(shop)
    assert query(region, shop, COUNT_SQL) == before
    region.rds.stop_db_cluster(DBClusterIdentifier=shop)
    eventually(lambda: region.describe_cluster(shop)["Status"] == "stopped", "the cluster is stopped")
    # An error packet keeps AWS's drivers from searching for another writer, but a stopped cluster has none.
    with pytest.raises(pymysql.err.OperationalError, match="start-db-cluster"):
        query(region, shop, COUNT_SQL)
    region.rds.start_db_cluster(DBClusterIdentifier=shop)
    region.wait_available(shop, 120)
    assert query(region, shop, COUNT_SQL) == before


@pytest.mark.slow
def test_retained_backup_of_deleted_cluster_can_be_restored(region: LocalRegion) -> None:
    name = create_mysql_cluster(region, DatabaseName="shop")
    query(region, name, "CREATE TABLE notes (line text)")
    query(region, name, INSERT_SQL)
    resource_id = region.describe_cluster(name)["DbClusterResourceId"]
    region.rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    region.rds.delete_db_cluster(
        DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteAutomatedBackups=False
    )
    region.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name, WaiterConfig={"Delay": 1})
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=f"{name}-again",
        SourceDbClusterResourceId=resource_id,
        UseLatestRestorableTime=True,
    )
    region.add_mysql_instances(f"{name}-again")
    assert query(region, f"{name}-again", COUNT_SQL) == [(1,)]


@pytest.mark.slow
def test_modified_master_password_works_and_old_one_is_denied(region: LocalRegion) -> None:
    name = create_mysql_cluster(region)
    region.rds.modify_db_cluster(
        DBClusterIdentifier=name, MasterUserPassword="another-one-7", ApplyImmediately=True
    )
    region.wait_available(name)
    description = region.describe_cluster(name)
    login = {"user": MASTER_USERNAME, "password": "another-one-7"}
    pymysql.connect(host=description["Endpoint"], port=description["Port"], **login).close()
    with pytest.raises(pymysql.err.OperationalError, match="Access denied"):
        pymysql.connect(host=description["Endpoint"], port=description["Port"], **LOGIN)


@pytest.mark.slow
def test_replication_and_point_in_time_restore_work_after_binlog_reset(region: LocalRegion) -> None:
    name = create_mysql_cluster(region, instances=2, DatabaseName="shop")
    query(region, name, "CREATE TABLE notes (id int PRIMARY KEY AUTO_INCREMENT, line text)")
    eventually(lambda: query(region, name, "SHOW TABLES", "ReaderEndpoint"), "the reader has the table")
    query(region, name, "RESET BINARY LOGS AND GTIDS")
    query(region, name, INSERT_SQL)
    eventually(lambda: query(region, name, COUNT_SQL, "ReaderEndpoint") == [(1,)], "the reader has the row")
    moment = datetime.now(UTC)
    eventually(
        lambda: region.describe_cluster(name)["LatestRestorableTime"] > moment, "the backup has the row"
    )
    query(region, name, "DROP TABLE notes")
    copy = unique_name("my")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=copy, SourceDBClusterIdentifier=name, RestoreToTime=moment
    )
    region.add_mysql_instances(copy)
    assert query(region, copy, COUNT_SQL) == [(1,)]
