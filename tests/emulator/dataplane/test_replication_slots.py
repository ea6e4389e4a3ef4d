"""Logical replication slots move to a promoted reader, with everything that their consumers haven't read."""

from contextlib import closing

import pytest

from aurora_lab.emulator.dataplane import replication_slots
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.runtime.base import ToolError
from support.live.cluster import DATABASE, on_each_runtime, wait_until
from support.live.cluster_actions import (
    commit_rows,
    cut_off_reader,
    fail_storage_nodes,
    interrupt_promotion,
    start_with_table,
)

pytestmark = pytest.mark.slow

COUNT_SQL = "SELECT count(*) FROM acknowledged"
READ_SQL = (
    "SELECT substring(data FROM ':(-?\\d+)$')::int FROM pg_logical_slot_get_changes('feed', NULL, NULL) "
    "WHERE data LIKE 'table%'"
)


def run_as_admin(cluster, instance, sql):
    """The administrator's commits don't wait for the storage nodes."""
    with cluster.plane.connect(instance.resource_id, DATABASE) as connection:
        cursor = connection.execute(sql)
        return [row[0] for row in cursor] if cursor.description else []


def list_slots(cluster, instance):
    return run_as_admin(cluster, instance, "SELECT slot_name FROM pg_replication_slots")


@pytest.fixture
def source(cluster):
    """A cluster whose writer has the slot `feed`. Its readers don't have the `wal_level` for one."""
    cluster.one = cluster.with_parameters(cluster.one, {"wal_level": "logical"})
    start_with_table(cluster, readers=2)
    run_as_admin(cluster, cluster.one, "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
    return cluster


@pytest.mark.extended
@on_each_runtime
def test_consumer_ahead_of_the_storage_nodes_skips_no_later_commit(source):
    cut_off_reader(source, source.two)
    fail_storage_nodes(source, "kill", *NODE_NAMES)
    run_as_admin(source, source.one, "INSERT INTO acknowledged SELECT -n FROM generate_series(1, 500) n")
    assert len(run_as_admin(source, source.one, READ_SQL)) == 500
    run_as_admin(source, source.one, "CHECKPOINT")
    source.plane.kill(source.one.resource_id)
    for node in NODE_NAMES:
        source.plane.nodes.clear_fault(node)
    source.plane.promote(source.two, source.one)
    commit_rows(source, source.two, 3)
    assert run_as_admin(source, source.two, READ_SQL) == [0, 1, 2]
    assert source.query_value(source.two, COUNT_SQL) == 503


@pytest.mark.parametrize("step", ["catch_up_from_folders", "_finish_promotion"])
@pytest.mark.parametrize("successor", ["two", "three"])
def test_interrupted_promotion_keeps_the_slot(source, monkeypatch, step, successor):
    commit_rows(source, source.one, 2)
    interrupt_promotion(source, monkeypatch, step)
    writer, reader = (source.two, source.three) if successor == "two" else (source.three, source.two)
    source.plane.promote(writer, source.one)
    commit_rows(source, writer, 1)
    assert run_as_admin(source, writer, READ_SQL) == [0, 1, 0]
    source.plane.start_reader(reader, writer)
    assert list_slots(source, reader) == []


def test_reader_that_is_rebuilt_from_the_volume_gets_the_slot(source):
    commit_rows(source, source.one, 2)
    source.plane.volume_monitor.reconcile(60.0)
    source.plane.promote(source.two, source.one, reinitialize=True)
    assert run_as_admin(source, source.two, READ_SQL) == [0, 1]


@pytest.mark.parametrize("successor", ["two", "three"])
def test_promotion_that_is_interrupted_after_the_copy_keeps_one_slot(source, monkeypatch, successor):
    def interrupt(*_arguments, **_options):
        raise KeyboardInterrupt

    commit_rows(source, source.one, 2)
    with monkeypatch.context() as patch:
        patch.setattr(source.plane.servers, "start", interrupt)
        with pytest.raises(KeyboardInterrupt):
            source.plane.promote(source.two, source.one)
    writer, reader = (source.two, source.three) if successor == "two" else (source.three, source.two)
    source.plane.promote(writer, source.one)
    assert run_as_admin(source, writer, READ_SQL) == [0, 1]
    source.plane.start_reader(reader, writer)
    assert list_slots(source, reader) == []


def test_open_transaction_with_many_savepoints_does_not_block_the_promotion(source):
    commit_rows(source, source.one, 2)
    with closing(source.connect(source.one)) as session:
        session.execute("BEGIN;" + "SAVEPOINT s; INSERT INTO acknowledged VALUES (9);" * 70)
        run_as_admin(source, source.one, "CHECKPOINT")
        commit_rows(source, source.one, 1)
        wait_until(lambda: source.query_value(source.two, COUNT_SQL) == 3, "the reader has the checkpoint")
        source.plane.promote(source.two, source.one)
    assert run_as_admin(source, source.two, READ_SQL) == [0, 1, 0]


def test_failover_succeeds_and_says_so_if_the_slot_cannot_be_copied(source, monkeypatch):
    def fail(*_arguments):
        raise ToolError("No space left on device")

    commit_rows(source, source.one, 2)
    monkeypatch.setattr(replication_slots, "_copy_slots", fail)
    (message,) = source.plane.promote(source.two, source.one)
    assert source.query_value(source.two, COUNT_SQL) == 2
    assert list_slots(source, source.two) == []
    assert "lost the logical replication slots feed (No space left" in message
