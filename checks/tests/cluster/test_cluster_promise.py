"""The volume's promise: no session is told that it has committed before four storage nodes have it."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import product
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane.wal_files import SEGMENT_BYTES
from aurora_lab.emulator.runtime import rdsutils
from aurora_lab.emulator.runtime.rdsutils import build
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, wait_until
from support.live.cluster_actions import (
    COUNT_SQL,
    INSERT_SQL,
    fail_storage_nodes,
    recover_storage_nodes,
    start_with_table,
)

pytestmark = pytest.mark.skipif(
    rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None, reason="there is no rdsutils for this system"
)
AWAY = ("a1", "a2", "b1")
WAITING = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


def by_setting(connection: psycopg.Connection[Any]) -> None:
    connection.execute("SET synchronous_commit = off")
    connection.execute(INSERT_SQL)


def by_transaction(connection: psycopg.Connection[Any]) -> None:
    with connection.transaction():
        connection.execute("SET LOCAL synchronous_commit = local")
        connection.execute(INSERT_SQL)


def by_function(connection: psycopg.Connection[Any]) -> None:
    connection.execute("SELECT hurry()")


def by_procedure(connection: psycopg.Connection[Any]) -> None:
    """A procedure that commits by itself, with a time-out that ends meanwhile."""
    connection.execute("SET statement_timeout = 300")
    with pytest.raises(psycopg.errors.QueryCanceled):
        connection.execute("CALL commit_and_sleep()")


def by_two_phases(connection: psycopg.Connection[Any]) -> None:
    connection.execute("SET synchronous_commit = off")
    connection.execute("COMMIT PREPARED 'ready'")


def plainly(connection: psycopg.Connection[Any]) -> None:
    """A session for which a role, the database or the connection has set it."""
    assert connection.execute("SHOW synchronous_commit").fetchone() == ("off",)
    connection.execute(INSERT_SQL)


WAYS: tuple[tuple[Callable[[psycopg.Connection[Any]], None], dict[str, str]], ...] = (
    (by_setting, {}),
    (by_transaction, {}),
    (by_function, {}),
    (by_procedure, {}),
    (by_two_phases, {}),
    (plainly, {"user": "hasty"}),
    (plainly, {"dbname": "hurry"}),
    (plainly, {"options": "-c synchronous_commit=off"}),
)


@contextmanager
def committing(
    cluster: DataPlaneCluster,
    ways: tuple[tuple[Callable[[psycopg.Connection[Any]], None], dict[str, str]], ...],
) -> Iterator[list[str]]:
    """Sessions that commit while there is no write quorum; who was told so already. Afterwards all have been."""
    told: list[str] = []

    def commit(way: Callable[[psycopg.Connection[Any]], None], options: dict[str, str]) -> None:
        with cluster.connect(cluster.one, **options) as connection:
            way(connection)
            told.append(f"{way.__name__} {options}")

    threads = [threading.Thread(target=commit, args=way, daemon=True) for way in ways]
    for thread in threads:
        thread.start()
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        wait_until(lambda: len(administrator.execute(WAITING).fetchall()) == len(ways), "all of them wait")
    yield told
    recover_storage_nodes(cluster, *AWAY)
    for thread in threads:
        thread.join(20)
    assert len(told) == len(ways)


def test_the_promise_holds_however_synchronous_commit_is_set(cluster: DataPlaneCluster) -> None:
    cluster.one = cluster.with_parameters(cluster.one, {"max_prepared_transactions": "5"})
    start_with_table(cluster)
    with cluster.connect(cluster.one) as master:
        for statement in (
            "CREATE DATABASE hurry",
            "ALTER DATABASE hurry SET synchronous_commit = off",
            f"CREATE ROLE hasty LOGIN PASSWORD '{MASTER.password}'",
            "ALTER ROLE hasty SET synchronous_commit = off",
            "GRANT INSERT ON acknowledged TO hasty",
            f"CREATE FUNCTION hurry() RETURNS void LANGUAGE sql AS $$ {INSERT_SQL}; "
            "SELECT set_config('synchronous_commit', 'off', true) $$",
            f"CREATE PROCEDURE commit_and_sleep() LANGUAGE plpgsql AS $$ BEGIN {INSERT_SQL}; COMMIT; "
            "PERFORM pg_sleep(60); END $$",
        ):
            master.execute(statement.encode())
        master.execute("BEGIN")
        master.execute(INSERT_SQL)
        master.execute("PREPARE TRANSACTION 'ready'")
    with cluster.connect(cluster.one, dbname="hurry") as master:
        master.execute("CREATE TABLE acknowledged (i int)")
    fail_storage_nodes(cluster, "kill", *AWAY)
    with committing(cluster, WAYS) as told:
        assert told == []
    assert cluster.query_value(cluster.one, COUNT_SQL) == len(WAYS) - 1
    assert cluster.query_value(cluster.one, COUNT_SQL, dbname="hurry") == 1


def test_a_parameter_group_does_not_undo_the_promise(cluster: DataPlaneCluster) -> None:
    cluster.one = cluster.with_parameters(cluster.one, {"synchronous_commit": "off"})
    start_with_table(cluster)
    fail_storage_nodes(cluster, "kill", *AWAY)
    with committing(cluster, ((plainly, {}),)) as told:
        assert told == []


@pytest.mark.parametrize("value", ["remote_apply", "remote_write", "on", "local", "off"])
def test_a_commit_returns_with_every_value(shared_cluster: DataPlaneCluster, value: str) -> None:
    """Storage nodes never apply anything: who waited for that would wait for ever."""
    with shared_cluster.connect(shared_cluster.one, options="-c statement_timeout=20s") as connection:
        connection.execute(f"SET synchronous_commit = {value}".encode())
        connection.execute("CREATE TABLE made_with_it (i int)")
        assert connection.execute("SHOW synchronous_commit").fetchone() == (value,)
        connection.execute("DROP TABLE made_with_it")


def test_nobody_cancels_a_commit_that_waits(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    fail_storage_nodes(cluster, "kill", *AWAY)
    notices: list[str] = []

    def insert(connection: psycopg.Connection[Any]) -> None:
        connection.add_notice_handler(lambda notice: notices.append(str(notice.message_primary)))
        connection.execute(INSERT_SQL)

    with (
        committing(cluster, ((insert, {}),)) as told,
        cluster.plane.connect(cluster.one.resource_id) as other,
    ):
        ((pid,),) = other.execute(WAITING).fetchall()
        for _ in range(3):
            assert other.execute("SELECT pg_cancel_backend(%s)", (pid,)).fetchone() == (True,)
        assert other.execute(WAITING).fetchall() == [(pid,)]
        assert told == []
    assert notices == []
    assert cluster.query_value(cluster.one, COUNT_SQL) == 1


def test_who_ends_the_connection_is_told_nothing(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    fail_storage_nodes(cluster, "kill", *AWAY)

    def insert(connection: psycopg.Connection[Any]) -> None:
        with pytest.raises(psycopg.OperationalError):
            connection.execute(INSERT_SQL)

    with (
        committing(cluster, ((insert, {}),)) as told,
        cluster.plane.connect(cluster.one.resource_id) as other,
    ):
        other.execute(f"SELECT pg_terminate_backend(pid) FROM ({WAITING}) AS waiting".encode())
        wait_until(lambda: told, "the session is over")


def test_a_cancel_before_the_commit_still_takes_effect(shared_cluster: DataPlaneCluster) -> None:
    with shared_cluster.connect(shared_cluster.one, options="-c statement_timeout=50ms") as connection:
        with pytest.raises(psycopg.errors.QueryCanceled):
            connection.execute("CREATE TABLE never AS SELECT 1 AS i FROM pg_sleep(30)")
        assert connection.execute("SELECT to_regclass('never')").fetchone() == (None,)


def test_a_statement_does_not_outrun_the_storage_nodes(cluster: DataPlaneCluster) -> None:
    """It would write 600 MB of log, of which the writer keeps 64."""
    start_with_table(cluster)
    load = "CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 600000)"
    ahead = "SELECT pg_current_wal_insert_lsn() - min(flush_lsn) FROM pg_stat_replication"
    fail_storage_nodes(cluster, "pause", *AWAY)
    with cluster.connect(cluster.one, options="-c statement_timeout=3s") as connection:
        with pytest.raises(psycopg.errors.QueryCanceled), connection.transaction(force_rollback=True):
            connection.execute(load)
        assert connection.execute("SELECT 1").fetchone() == (1,)
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        ((left_behind,),) = administrator.execute(ahead).fetchall()
    assert 0 < left_behind < 48 << 20
    recover_storage_nodes(cluster, *AWAY)
    cluster.query(cluster.one, INSERT_SQL)
    cluster.plane.volume_monitor.reconcile(60.0)
    assert not cluster.plane.backup.archive.has_gap()


@pytest.mark.parametrize("room", range(32, 65, 8))
def test_no_commit_ends_exactly_with_a_segment(shared_cluster: DataPlaneCluster, room: int) -> None:
    """The storage nodes would take ten seconds to say that they have it. A small commit's record takes 40 bytes."""
    left = f"SELECT ({SEGMENT_BYTES} - (pg_current_wal_{{}}_lsn() - '0/0') % {SEGMENT_BYTES})::int"
    message, header = "SELECT pg_logical_emit_message(true, '', repeat('x', %s))", 54
    with shared_cluster.connect(shared_cluster.one) as connection:
        with connection.transaction():
            while gap := (connection.execute(left.format("insert")).fetchall()[0][0] - room) % SEGMENT_BYTES:
                connection.execute(message, (gap // 2 if gap > 2000 else max(gap - header, 300),))
        assert connection.execute(left.format("flush")).fetchone() != (SEGMENT_BYTES,)


def test_shared_memory_that_holds_only_zeros_takes_no_room(cluster: DataPlaneCluster) -> None:
    """PostgreSQL clears the room for each connection's query when it starts: here, 150 MiB."""
    wide = {"max_connections": "300", "track_activity_query_size": str(512 << 10)}
    cluster.one = cluster.with_parameters(cluster.one, wide)
    start_with_table(cluster)
    server = cluster.plane.find_server(cluster.one.resource_id)
    assert server is not None
    assert cluster.query_value(cluster.one, "SHOW track_activity_query_size") == "512kB"
    assert server.memory_bytes() < 150 << 20


def test_the_library_is_of_todays_source() -> None:
    """Where this fails: run `python -m aurora_lab.emulator.runtime.rebuild`."""
    source = build.source_digest().encode()
    for name, major in product(build.TARGETS, rdsutils.MAJORS):
        assert source in (rdsutils.FOLDER / f"{name}-{major}.so").read_bytes()


def test_it_is_preloaded_as_on_aurora(shared_cluster: DataPlaneCluster) -> None:
    shown = "SELECT current_setting('shared_preload_libraries')"
    assert (
        shared_cluster.query_value(shared_cluster.one, shown, dbname=DATABASE)
        == "rdsutils,pg_stat_statements"
    )
