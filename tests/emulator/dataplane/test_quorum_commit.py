"""The quorum commit: no commit is acknowledged before four storage nodes have it, whatever the session does."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane.wal_files import SEGMENT_BYTES
from aurora_lab.emulator.runtime import rdsutils
from support.live.cluster import MASTER, DataPlaneCluster, wait_until
from support.live.cluster_actions import (
    COUNT_SQL,
    INSERT_SQL,
    fail_storage_nodes,
    recover_storage_nodes,
    start_with_table,
)

pytestmark = [
    pytest.mark.extended,
    pytest.mark.skipif(
        rdsutils.find_compiled_library(rdsutils.MAJORS[0]) is None,
        reason="there is no rdsutils for this system",
    ),
]
FAILED_NODES = ("a1", "a2", "b1")
WAITING_PIDS_SQL = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


def commit_after_set(connection: psycopg.Connection[Any]) -> None:
    connection.execute("SET synchronous_commit = off")
    connection.execute(INSERT_SQL)


def commit_after_set_local(connection: psycopg.Connection[Any]) -> None:
    with connection.transaction():
        connection.execute("SET LOCAL synchronous_commit = local")
        connection.execute(INSERT_SQL)


def commit_after_set_config(connection: psycopg.Connection[Any]) -> None:
    connection.execute("SELECT hurry()")


def commit_in_procedure(connection: psycopg.Connection[Any]) -> None:
    """Call a procedure that commits, with a statement timeout that expires while the commit waits."""
    connection.execute("SET statement_timeout = 300")
    with pytest.raises(psycopg.errors.QueryCanceled):
        connection.execute("CALL commit_and_sleep()")


def commit_prepared(connection: psycopg.Connection[Any]) -> None:
    connection.execute("SET synchronous_commit = off")
    connection.execute("COMMIT PREPARED 'ready'")


def commit_with_inherited_setting(connection: psycopg.Connection[Any]) -> None:
    """Commit in a session whose role, database or connection options have turned `synchronous_commit` off."""
    assert connection.execute("SHOW synchronous_commit").fetchone() == ("off",)
    connection.execute(INSERT_SQL)


COMMIT_STRATEGIES: tuple[tuple[Callable[[psycopg.Connection[Any]], None], dict[str, str]], ...] = (
    (commit_after_set, {}),
    (commit_after_set_local, {}),
    (commit_after_set_config, {}),
    (commit_in_procedure, {}),
    (commit_prepared, {}),
    (commit_with_inherited_setting, {"user": "hasty"}),
    (commit_with_inherited_setting, {"dbname": "hurry"}),
    (commit_with_inherited_setting, {"options": "-c synchronous_commit=off"}),
)


@contextmanager
def waiting_commits(
    cluster: DataPlaneCluster,
    strategies: tuple[tuple[Callable[[psycopg.Connection[Any]], None], dict[str, str]], ...],
) -> Iterator[list[str]]:
    """Start commits without a write quorum, and yield the list of those that have finished.

    On exit, restore the quorum and assert that all of them finish.
    """
    finished: list[str] = []

    def commit(strategy: Callable[[psycopg.Connection[Any]], None], options: dict[str, str]) -> None:
        with cluster.connect(cluster.one, **options) as connection:
            strategy(connection)
            finished.append(f"{strategy.__name__} {options}")

    threads = [threading.Thread(target=commit, args=strategy, daemon=True) for strategy in strategies]
    for thread in threads:
        thread.start()
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        wait_until(
            lambda: len(admin.execute(WAITING_PIDS_SQL).fetchall()) == len(strategies), "all commits wait"
        )
    yield finished
    recover_storage_nodes(cluster, *FAILED_NODES)
    for thread in threads:
        thread.join(20)
    assert len(finished) == len(strategies)


def test_quorum_commit_waits_even_when_session_disables_synchronous_commit(cluster: DataPlaneCluster) -> None:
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
    fail_storage_nodes(cluster, "kill", *FAILED_NODES)
    with waiting_commits(cluster, COMMIT_STRATEGIES) as finished:
        assert finished == []
    assert cluster.query_value(cluster.one, COUNT_SQL) == len(COMMIT_STRATEGIES) - 1
    assert cluster.query_value(cluster.one, COUNT_SQL, dbname="hurry") == 1


def test_quorum_commit_waits_even_when_parameter_disables_synchronous_commit(
    cluster: DataPlaneCluster,
) -> None:
    cluster.one = cluster.with_parameters(cluster.one, {"synchronous_commit": "off"})
    start_with_table(cluster)
    fail_storage_nodes(cluster, "kill", *FAILED_NODES)
    with waiting_commits(cluster, ((commit_with_inherited_setting, {}),)) as finished:
        assert finished == []


@pytest.mark.parametrize("value", ["remote_apply", "remote_write", "on", "local", "off"])
def test_quorum_commit_completes_with_every_synchronous_commit_value(
    shared_cluster: DataPlaneCluster, value: str
) -> None:
    """Storage nodes never apply WAL, so a real `remote_apply` would wait forever."""
    with shared_cluster.connect(shared_cluster.one, options="-c statement_timeout=20s") as connection:
        connection.execute(f"SET synchronous_commit = {value}".encode())
        connection.execute("CREATE TABLE made_with_it (i int)")
        assert connection.execute("SHOW synchronous_commit").fetchone() == (value,)
        connection.execute("DROP TABLE made_with_it")


def test_waiting_quorum_commit_ignores_pg_cancel_backend(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    fail_storage_nodes(cluster, "kill", *FAILED_NODES)
    notices: list[str] = []

    def insert(connection: psycopg.Connection[Any]) -> None:
        connection.add_notice_handler(lambda notice: notices.append(str(notice.message_primary)))
        connection.execute(INSERT_SQL)

    with (
        waiting_commits(cluster, ((insert, {}),)) as finished,
        cluster.plane.connect(cluster.one.resource_id) as admin,
    ):
        ((pid,),) = admin.execute(WAITING_PIDS_SQL).fetchall()
        for _ in range(3):
            assert admin.execute("SELECT pg_cancel_backend(%s)", (pid,)).fetchone() == (True,)
        assert admin.execute(WAITING_PIDS_SQL).fetchall() == [(pid,)]
        assert finished == []
    assert notices == []
    assert cluster.query_value(cluster.one, COUNT_SQL) == 1


def test_terminated_session_gets_no_acknowledgement_of_waiting_quorum_commit(
    cluster: DataPlaneCluster,
) -> None:
    start_with_table(cluster)
    fail_storage_nodes(cluster, "kill", *FAILED_NODES)

    def insert(connection: psycopg.Connection[Any]) -> None:
        with pytest.raises(psycopg.OperationalError):
            connection.execute(INSERT_SQL)

    with (
        waiting_commits(cluster, ((insert, {}),)) as finished,
        cluster.plane.connect(cluster.one.resource_id) as admin,
    ):
        admin.execute(f"SELECT pg_terminate_backend(pid) FROM ({WAITING_PIDS_SQL}) AS waiting".encode())
        wait_until(lambda: finished, "the terminated session's insert has failed")


def test_statement_timeout_before_commit_still_rolls_back(shared_cluster: DataPlaneCluster) -> None:
    with shared_cluster.connect(shared_cluster.one, options="-c statement_timeout=50ms") as connection:
        with pytest.raises(psycopg.errors.QueryCanceled):
            connection.execute("CREATE TABLE never AS SELECT 1 AS i FROM pg_sleep(30)")
        assert connection.execute("SELECT to_regclass('never')").fetchone() == (None,)


def test_bulk_write_is_throttled_while_storage_nodes_lag(cluster: DataPlaneCluster) -> None:
    """Unthrottled, the statement would write 600 MB of WAL, of which the writer keeps only 64 MB."""
    start_with_table(cluster)
    bulk_write_sql = "CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 600000)"
    lag_sql = "SELECT pg_current_wal_insert_lsn() - min(flush_lsn) FROM pg_stat_replication"
    fail_storage_nodes(cluster, "pause", *FAILED_NODES)
    with cluster.connect(cluster.one, options="-c statement_timeout=3s") as connection:
        with pytest.raises(psycopg.errors.QueryCanceled), connection.transaction(force_rollback=True):
            connection.execute(bulk_write_sql)
        assert connection.execute("SELECT 1").fetchone() == (1,)
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        ((lag_bytes,),) = admin.execute(lag_sql).fetchall()
    assert 0 < lag_bytes < 48 << 20
    recover_storage_nodes(cluster, *FAILED_NODES)
    cluster.query(cluster.one, INSERT_SQL)
    cluster.plane.volume_monitor.reconcile(60.0)
    assert not cluster.plane.backup.archive.has_gap()


@pytest.mark.parametrize("bytes_left", range(32, 65, 8))
def test_commit_record_never_ends_exactly_at_segment_boundary(
    shared_cluster: DataPlaneCluster, bytes_left: int
) -> None:
    """The storage nodes would take ten seconds to acknowledge such a commit. A small commit record has 40 bytes."""
    bytes_left_sql = f"SELECT ({SEGMENT_BYTES} - (pg_current_wal_{{}}_lsn() - '0/0') % {SEGMENT_BYTES})::int"
    message, header = "SELECT pg_logical_emit_message(true, '', repeat('x', %s))", 54
    with shared_cluster.connect(shared_cluster.one) as connection:
        with connection.transaction():
            while (
                gap := (connection.execute(bytes_left_sql.format("insert")).fetchall()[0][0] - bytes_left)
                % SEGMENT_BYTES
            ):
                connection.execute(message, (gap // 2 if gap > 2000 else max(gap - header, 300),))
        assert connection.execute(bytes_left_sql.format("flush")).fetchone() != (SEGMENT_BYTES,)
