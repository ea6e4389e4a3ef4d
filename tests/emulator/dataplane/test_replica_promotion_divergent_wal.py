"""Replica promotion when the copies of a dead writer's WAL end at different points, or inside a record."""

import re
import threading
from collections.abc import Callable
from dataclasses import replace
from time import monotonic

import pytest

from aurora_lab.emulator.dataplane import readers, wal_files
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.types import ClusterError
from support.live.cluster import DataPlaneCluster, wait_until
from support.live.cluster_actions import wait_for_storage_nodes

COUNT_SQL = "SELECT count(*) FROM acknowledged"
INSERT_SQL = "INSERT INTO acknowledged VALUES (1)"
CHECKPOINT_BYTES = 120
"""The size of a checkpoint record in the WAL, with padding."""
FIRST_NODES, LAST_NODES = NODE_NAMES[:3], NODE_NAMES[3:]

pytestmark = pytest.mark.slow


def start_with_row(cluster: DataPlaneCluster, readers: int = 1) -> DataPlaneCluster:
    """Start the cluster with a table and one acknowledged row, which all nodes and readers have."""
    cluster.start(readers)
    cluster.query(cluster.one, "CREATE TABLE acknowledged (i int)")
    cluster.query(cluster.one, INSERT_SQL)
    wait_for_storage_nodes(cluster, cluster.one)
    for reader in (cluster.two, cluster.three)[:readers]:
        wait_until(
            lambda reader=reader: cluster.query_value(reader, COUNT_SQL) == 1, "the reader has the row"
        )
    return cluster


def swap_failed_nodes(cluster: DataPlaneCluster) -> None:
    """Kill the last three storage nodes, and bring the first three back."""
    for node in LAST_NODES:
        cluster.plane.nodes.inject_fault(node, "kill")
    for node in FIRST_NODES:
        cluster.plane.nodes.clear_fault(node)


def recover_all_nodes(cluster: DataPlaneCluster) -> None:
    for node in NODE_NAMES:
        cluster.plane.nodes.clear_fault(node)

    def in_sync() -> bool:
        cluster.plane.volume_monitor.reconcile(0.0)
        return all(node.state == "in-sync" for node in cluster.plane.volume_monitor.status().nodes)

    wait_until(in_sync, "all storage nodes are in sync")


@pytest.mark.extended
@pytest.mark.parametrize("segments", [0, 1])
def test_reader_ahead_of_storage_nodes_is_promoted_with_all_its_rows(
    cluster: DataPlaneCluster, segments: int
) -> None:
    start_with_row(cluster, readers=2)
    for node in FIRST_NODES:
        cluster.plane.nodes.inject_fault(node, "kill")
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as admin:
        for _ in range(20):  # The administrator does not wait for the quorum.
            admin.execute(INSERT_SQL)
        for _ in range(segments):
            admin.execute("SELECT pg_switch_wal()")
            admin.execute(INSERT_SQL)
    expected = 21 + segments
    wait_until(lambda: cluster.query_value(cluster.two, COUNT_SQL) == expected, "the reader has the rows")
    cluster.plane.kill(cluster.one.resource_id)
    swap_failed_nodes(cluster)
    cluster.plane.promote(cluster.two, cluster.one)
    recover_all_nodes(cluster)
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == expected + 1
    # Crash recovery reads the new writer's own WAL, which must have no gap.
    cluster.plane.kill(cluster.two.resource_id)
    cluster.plane.start_writer(cluster.two)
    assert cluster.query_value(cluster.two, COUNT_SQL) == expected + 1
    for reader in (cluster.one, cluster.three):
        cluster.plane.start_reader(reader, cluster.two)
        wait_until(
            lambda reader=reader: cluster.query_value(reader, COUNT_SQL) == expected + 1,
            "the reader has all rows",
        )


def test_reader_that_diverged_from_newest_timeline_is_promoted_without_extra_row(
    cluster: DataPlaneCluster,
) -> None:
    """The reader has replayed a commit that the first writer never acknowledged and the second never saw."""
    start_with_row(cluster, readers=2)
    cluster.plane.kill(cluster.two.resource_id)
    for node in NODE_NAMES:
        cluster.plane.nodes.inject_fault(node, "kill")
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as admin:
        admin.execute(INSERT_SQL)  # The administrator does not wait for the quorum.
    wait_until(
        lambda: cluster.query_value(cluster.three, COUNT_SQL) == 2,
        "the only running reader has the unacknowledged row",
    )
    cluster.plane.kill(cluster.one.resource_id)
    for node in NODE_NAMES:
        cluster.plane.nodes.clear_fault(node)
    cluster.plane.promote(cluster.two, cluster.one)
    recover_all_nodes(cluster)
    cluster.query(cluster.two, "INSERT INTO acknowledged VALUES (5)")
    cluster.plane.kill(cluster.two.resource_id)
    started_at = monotonic()
    cluster.plane.promote(cluster.three, cluster.two)
    assert monotonic() - started_at < 20
    assert cluster.query(cluster.three, "SELECT i FROM acknowledged ORDER BY i") == [(1,), (5,)]
    cluster.query(cluster.three, INSERT_SQL)


def test_promotion_succeeds_when_wal_ends_inside_record_that_spans_segments(
    cluster: DataPlaneCluster,
) -> None:
    start_with_row(cluster)
    cluster.plane.kill(cluster.two.resource_id)
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as admin:
        admin.execute("SELECT pg_switch_wal()")
        admin.execute(INSERT_SQL)
        ((before,),) = admin.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchall()
        admin.execute("SELECT pg_logical_emit_message(true, 'x', repeat('x', 1500000))")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.nodes.stop()
    for node in NODE_NAMES:
        wal_dir = cluster.plane.nodes.wal_dir(node)
        beyond = sorted(file for file in wal_dir.iterdir() if file.name[:24] > before)
        assert beyond
        for file in beyond[1:]:
            file.unlink()
        end = beyond[0].rename(wal_dir / f"{beyond[0].name[:24]}.partial")
        with end.open("r+b") as file:
            file.seek(8192)
            file.write(bytes((1 << 20) - 8192))
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 2
    cluster.query(cluster.two, INSERT_SQL)
    recover_all_nodes(cluster)
    cluster.plane.start_reader(cluster.one, cluster.two)
    wait_until(lambda: cluster.query_value(cluster.one, COUNT_SQL) == 3, "the reader has all rows")


def test_promotion_succeeds_when_wal_ends_at_segment_boundary(cluster: DataPlaneCluster) -> None:
    start_with_row(cluster)
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as admin:
        admin.execute("CHECKPOINT")
        admin.execute(INSERT_SQL)
        ((newest,),) = admin.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchall()
        admin.execute("SELECT pg_switch_wal()")
    for node in NODE_NAMES:
        wal_dir = cluster.plane.nodes.wal_dir(node)
        wait_until(lambda wal_dir=wal_dir: (wal_dir / newest).exists(), f"{node} has finished the segment")
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 3
    recover_all_nodes(cluster)


@pytest.mark.parametrize("size", [0, 8192, 500_000, 1 << 20])
def test_promotion_succeeds_when_nodes_were_killed_while_creating_segment(
    cluster: DataPlaneCluster, size: int
) -> None:
    start_with_row(cluster)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.nodes.stop()
    for node in NODE_NAMES:
        wal_dir = cluster.plane.nodes.wal_dir(node)
        end = wal_files.newest_segment(wal_dir)
        assert end is not None
        if not end.is_complete:
            end.file.rename(wal_dir / end.name)
        partial_name = f"{end.name[:8]}{int(end.name[8:], 16) + 1:016X}.partial"
        (wal_dir / partial_name).write_bytes(bytes(size))
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 2
    recover_all_nodes(cluster)


def test_reader_created_while_nodes_lag_is_promoted_with_all_rows(cluster: DataPlaneCluster) -> None:
    start_with_row(cluster, readers=0)
    for node in FIRST_NODES:
        cluster.plane.nodes.inject_fault(node, "kill")
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as admin:
        for _ in range(3):
            admin.execute(INSERT_SQL)
            admin.execute("SELECT pg_switch_wal()")
    # Force the reader to be created from a base backup, which has no earlier WAL.
    record = cluster.plane.layout.bootstrap_record()
    assert record is not None
    cluster.plane.layout.set_bootstrap_record(replace(record, first_segment=""))
    cluster.plane.start_reader(cluster.two, cluster.one)
    cluster.plane.kill(cluster.one.resource_id)
    swap_failed_nodes(cluster)
    cluster.plane.promote(cluster.two, cluster.one)
    recover_all_nodes(cluster)
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 5


def make_truncating_copy(cluster: DataPlaneCluster) -> Callable[[PostgreSqlServers, str, str], None]:
    """Return a replacement for `_copy_writer` that simulates the writer dying while it is copied.

    It freezes the writer after the copy, and erases the end of the WAL in the reader's base backup.
    """
    copy_writer = readers._copy_writer

    def copy_and_truncate(servers: PostgreSqlServers, name: str, writer: str) -> None:
        copy_writer(servers, name, writer)
        servers.require_running(writer).freeze()
        data = cluster.plane.layout.data_dir(name)
        label = (data / "backup_label").read_text()
        match = re.search(r"CHECKPOINT LOCATION: [0-9A-F]+/([0-9A-F]+)", label)
        assert match is not None
        offset = int(match[1], 16) % wal_files.SEGMENT_BYTES + CHECKPOINT_BYTES
        newest = wal_files.complete_segments(data / "pg_wal")[-1]
        with newest.open("r+b") as file:
            file.seek(offset)
            file.write(bytes(wal_files.SEGMENT_BYTES - offset))

    return copy_and_truncate


def start_blocked_reader(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> tuple[threading.Thread, list[ClusterError]]:
    """Start a third instance that waits for a dead writer. Return its thread, and a list that receives its error."""
    monkeypatch.setattr(readers, "_copy_writer", make_truncating_copy(cluster))
    monkeypatch.setattr(readers, "_copy_template", lambda *_: False)
    plane, errors = cluster.plane, list[ClusterError]()

    def start() -> None:
        try:
            plane.start_reader(cluster.three, cluster.one)
        except ClusterError as error:
            errors.append(error)

    thread = threading.Thread(target=start)
    thread.start()
    wait_until(lambda: plane.is_running(cluster.three.resource_id), "the reader is being started")
    plane.kill(cluster.one.resource_id)
    return thread, errors


def test_reader_waiting_for_dead_writer_does_not_block_promotion(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    start_with_row(cluster)
    thread, errors = start_blocked_reader(cluster, monkeypatch)
    started_at = monotonic()
    cluster.plane.promote(cluster.two, cluster.one)
    assert monotonic() - started_at < 20, "the promotion did not wait for the reader's start to time out"
    thread.join(20)
    assert "is waiting for the next one" in str(errors[0])
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 2


def test_reader_waiting_for_dead_writer_does_not_block_writer_start_by_new_plane(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    start_with_row(cluster)
    thread, _ = start_blocked_reader(cluster, monkeypatch)
    monkeypatch.undo()
    old_plane, cluster.plane = cluster.plane, cluster.new_plane()
    started_at = monotonic()
    cluster.plane.start_writer(cluster.one)
    assert monotonic() - started_at < 20, "the writer did not wait for its reader"
    thread.join(20)
    old_plane.close()
    cluster.query(cluster.one, INSERT_SQL)
    cluster.plane.start_reader(cluster.three, cluster.one)
    wait_until(lambda: cluster.query_value(cluster.three, COUNT_SQL) == 2, "the reader replicates")


def test_node_that_missed_timelines_resyncs_when_writer_lacks_history_file(cluster: DataPlaneCluster) -> None:
    start_with_row(cluster)
    cluster.plane.nodes.inject_fault("a1", "kill")
    for target, old in ((cluster.two, cluster.one), (cluster.one, cluster.two)):
        cluster.plane.promote(target, old)
        cluster.plane.start_reader(old, target)
    (cluster.plane.layout.data_dir(cluster.one.name) / "pg_wal" / "00000002.history").unlink()
    recover_all_nodes(cluster)
    cluster.query(cluster.one, INSERT_SQL)
    assert cluster.query_value(cluster.one, COUNT_SQL) == 2
