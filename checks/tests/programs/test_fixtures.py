"""The fixture `aurora`, used as in anybody's tests."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from threading import Event, Thread
from typing import Any
from unittest.mock import patch

import asyncpg
import boto3
import psycopg
import pymysql
import pytest
import sqlalchemy
from aws_advanced_python_wrapper import AwsWrapperConnection, release_resources
from aws_advanced_python_wrapper.errors import FailoverSuccessError
from sqlalchemy.ext.asyncio import create_async_engine

from aurora_lab.testing.fixtures import STATE_KEY, Aurora, PluginState
from support.commands import run_command
from support.live.mysql_cluster import require_mysql_runtime
from support.waiting import eventually

READS = "SELECT pg_is_in_recovery()"
NOTE = "INSERT INTO note VALUES (%s)"


@pytest.fixture(scope="module", autouse=True)
def run(pytestconfig: pytest.Config) -> Iterator[PluginState]:
    """Its clusters end with this file, where the plugin's own would end with the run."""
    usual = pytestconfig.stash[STATE_KEY]
    with closing(PluginState(pytestconfig, None)) as own:
        pytestconfig.stash[STATE_KEY] = own
        yield own
    pytestconfig.stash[STATE_KEY] = usual


@pytest.fixture
def aurora(run: PluginState) -> Aurora:
    return run.fixture_values["aurora"]


@pytest.fixture
def aurora_mysql(run: PluginState) -> Aurora:
    require_mysql_runtime()
    return run.fixture_values["aurora_mysql"]


@pytest.fixture
def notes(aurora: Aurora) -> psycopg.Connection[Any]:
    """A connection to the writer, and a table."""
    connection = aurora.connect(autocommit=True)
    connection.execute("CREATE TABLE note (id int PRIMARY KEY)")
    return connection


def by_psycopg(url: str) -> bool:
    with psycopg.connect(url) as connection:
        return bool(connection.execute(READS).fetchone() == (True,))


def by_sqlalchemy(url: str) -> bool:
    engine = sqlalchemy.create_engine(sqlalchemy.make_url(url).set(drivername="postgresql+psycopg"))
    with engine.connect() as connection:
        found = bool(connection.scalar(sqlalchemy.text(READS)))
    engine.dispose()
    return found


def by_asyncpg(url: str) -> bool:
    async def ask() -> bool:
        connection = await asyncpg.connect(url)
        try:
            return bool(await connection.fetchval(READS))
        finally:
            await connection.close()

    return asyncio.run(ask())


def by_sqlalchemy_and_asyncpg(url: str) -> bool:
    async def ask() -> bool:
        engine = create_async_engine(sqlalchemy.make_url(url).set(drivername="postgresql+asyncpg"))
        async with engine.connect() as connection:
            found = bool(await connection.scalar(sqlalchemy.text(READS)))
        await engine.dispose()
        return found

    return asyncio.run(ask())


@pytest.mark.parametrize(
    "reads",
    [
        by_psycopg,
        # As pg8000 and node-postgres, which use no TLS unless they are told to.
        lambda url: by_psycopg(f"{url}?sslmode=disable"),
        by_sqlalchemy,
        by_asyncpg,
        by_sqlalchemy_and_asyncpg,
    ],
    ids=["psycopg", "no TLS", "SQLAlchemy", "asyncpg", "SQLAlchemy with asyncpg"],
)
def test_any_driver_finds_the_writer_and_the_reader(aurora: Aurora, reads: Callable[[str], bool]) -> None:
    assert (reads(aurora.url), reads(aurora.reader_url)) == (False, True)


def test_the_url_in_pieces(aurora: Aurora) -> None:
    """As Django wants it."""
    login = {"user": aurora.user, "password": aurora.password, "dbname": aurora.name}
    with psycopg.connect(host=aurora.host, port=aurora.port, **login) as connection:
        assert connection.info.dbname == aurora.name
    with psycopg.connect(host=aurora.reader_host, port=aurora.reader_port, **login) as connection:
        assert connection.execute(READS).fetchone() == (True,)


def test_each_test_has_an_empty_database(run: PluginState) -> None:
    aurora = run.fixture_values["aurora"]
    with ExitStack() as left_open:
        for _ in range(2):
            with run.lease_managers["aurora"].test_scope(()):
                connection = left_open.enter_context(psycopg.connect(aurora.url, autocommit=True))
                connection.execute("CREATE TABLE note (id int)")
                there = connection.execute("SELECT datname FROM pg_database WHERE datname LIKE 'test%'")
                assert there.fetchall() == [(aurora.name,)]


def test_a_program_finds_the_cluster_in_its_environment(aurora: Aurora) -> None:
    program = f"""
import os, psycopg
for way in ("", os.environ["DATABASE_URL"], os.environ["DATABASE_READER_URL"]):
    print(*psycopg.connect(way).execute("{READS}").fetchone())
"""
    done = run_command([sys.executable, "-c", program], env=aurora.environment)
    assert done.stdout.split() == ["False", "False", "True"], done.stderr
    by_name = f"host={aurora.reader_endpoint} sslmode=verify-full"
    program = f"import psycopg; print(*psycopg.connect('{by_name}').execute('{READS}').fetchone())"
    done = run_command([*aurora.with_names, sys.executable, "-c", program], env=aurora.environment)
    assert done.stdout.split() == ["True"], done.stderr


@pytest.mark.parametrize("incident", ["fail_over", "crash"])
def test_what_is_measured_while_the_writer_goes(
    aurora: Aurora, notes: psycopg.Connection[Any], incident: str
) -> None:
    ended, written = Event(), []

    def write() -> None:
        connection = notes
        for number in range(10**6):
            try:
                connection.execute(NOTE, (number,))
                written.append(number)
            except psycopg.Error:
                connection = _again(aurora)
            if ended.wait(0.01):
                return

    program = Thread(target=write)
    with aurora.measure() as seen:
        program.start()
        eventually(lambda: written, "the program writes")
        getattr(aurora, incident)()
        before = len(written)
        eventually(lambda: len(written) > before, "it writes again")
    ended.set()
    program.join()
    assert 0 < seen.away < 30
    assert 0 < seen.gap < 30
    assert set(written) <= {row[0] for row in _again(aurora).execute("SELECT id FROM note")}


def _again(aurora: Aurora) -> psycopg.Connection[Any]:
    def connect() -> psycopg.Connection[Any] | None:
        try:
            return aurora.connect(autocommit=True)
        except psycopg.OperationalError:
            return None

    found = eventually(connect, "the writer endpoint answers")
    assert found is not None
    return found


def test_old_names_lead_to_the_old_writer(aurora: Aurora, notes: psycopg.Connection[Any]) -> None:
    notes.execute(NOTE, (1,))
    with aurora.measure() as seen:
        with aurora.keep_old_names():
            aurora.fail_over()
            with aurora.connect() as late, pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
                late.execute(NOTE, (2,))
        with aurora.connect() as again:
            again.execute(NOTE, (2,))
    assert seen.refused_writes == 1


def test_readers_fall_behind_and_catch_up(aurora: Aurora, notes: psycopg.Connection[Any]) -> None:
    def seconds(reader: psycopg.Connection[Any], number: int) -> float:
        notes.execute(NOTE, (number,))
        written = time.monotonic()
        found = "SELECT FROM note WHERE id = %s"
        eventually(lambda: reader.execute(found, (number,)).rowcount, "the reader has it")
        return time.monotonic() - written

    with psycopg.connect(aurora.reader_url, autocommit=True) as reader:
        with aurora.lag(1000):
            assert seconds(reader, 1) > 0.5
        assert min(seconds(reader, number) for number in (2, 3, 4)) < 0.5


def test_tokens_expire_and_new_ones_let_in(aurora: Aurora) -> None:
    def connect(password: str) -> str:
        place = {"host": aurora.endpoint, "port": aurora.port, "dbname": aurora.name}
        with psycopg.connect(user=aurora.token_user, password=password, **place) as connection:
            connection.execute("CREATE TABLE IF NOT EXISTS note (id int)")
            return connection.info.user

    with patch.dict(os.environ, aurora.environment):
        rds = boto3.client("rds")
        old = rds.generate_db_auth_token(aurora.endpoint, aurora.port, aurora.token_user)
        assert connect(old) == aurora.token_user
        aurora.expire_tokens()
        with pytest.raises(psycopg.OperationalError, match="expired"):
            connect(old)
        new = rds.generate_db_auth_token(aurora.endpoint, aurora.port, aurora.token_user)
        assert connect(new) == aurora.token_user


@pytest.mark.ci("other drivers")
def test_the_driver_of_aws_follows_a_failover(aurora: Aurora) -> None:
    """It connects to instances by their names, which it reads from the database."""
    place = f"host={aurora.endpoint} port={aurora.port} dbname={aurora.name}"
    connection = AwsWrapperConnection.connect(
        psycopg.Connection.connect, f"{place} user={aurora.user} password={aurora.password}", autocommit=True
    )
    try:
        cursor = connection.cursor()
        aurora.fail_over()
        with pytest.raises(FailoverSuccessError):
            cursor.execute(READS)
        assert connection.cursor().execute(READS).fetchone() == (False,)
    finally:
        connection.close()
        release_resources()


def test_after_a_test_that_broke_the_cluster_the_next_one_has_a_whole_one(
    run: PluginState,
) -> None:
    aurora = run.fixture_values["aurora"]
    with run.lease_managers["aurora"].test_scope(()):
        old = aurora.endpoint
        (cluster,) = aurora.rds.describe_db_clusters()["DBClusters"]
        for member in cluster["DBClusterMembers"]:
            if not member["IsClusterWriter"]:
                aurora.rds.delete_db_instance(DBInstanceIdentifier=member["DBInstanceIdentifier"])
    with run.lease_managers["aurora"].test_scope(()):
        assert by_psycopg(aurora.reader_url)
        assert aurora.endpoint != old


@pytest.mark.ci(
    "the fixture for MySQL", unless=("aurora_lab/testing/fixtures/", "aurora_lab/testing/leasing/")
)
@pytest.mark.parametrize("incident", ["fail_over", "crash"])
def test_aurora_mysql_goes_through_the_same(aurora_mysql: Aurora, incident: str) -> None:
    with aurora_mysql.measure() as seen:
        with aurora_mysql.connect(autocommit=True).cursor() as cursor:
            cursor.execute("CREATE TABLE note (id int PRIMARY KEY)")
            cursor.execute(NOTE, (1,))
            getattr(aurora_mysql, incident)()
            with pytest.raises(pymysql.OperationalError):
                cursor.execute(NOTE, (2,))
        with aurora_mysql.connect(autocommit=True).cursor() as cursor:
            cursor.execute(NOTE, (2,))
        reader = aurora_mysql.connect(host=aurora_mysql.reader_host, port=aurora_mysql.reader_port)
        with reader.cursor() as cursor, pytest.raises(pymysql.OperationalError, match=r"read.only"):
            cursor.execute(NOTE, (3,))
    assert 0 < seen.away < seen.gap + 1 < 120
    assert seen.refused_writes == 1
    assert aurora_mysql.environment["DATABASE_URL"] == aurora_mysql.url
