"""Where the log of a dead writer ends is not where everybody has it: ahead, behind, in the middle of a record."""

from __future__ import annotations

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

COUNT = "SELECT count(*) FROM acknowledged"
INSERT = "INSERT INTO acknowledged VALUES (1)"
CHECKPOINT_BYTES = 120
"""A checkpoint's record in the log, with what fills it up."""
FIRST, LAST = NODE_NAMES[:3], NODE_NAMES[3:]

pytestmark = pytest.mark.ci("the volume after crashes", unless="aurora_lab/emulator/dataplane/")


def made(cluster: DataPlaneCluster, readers: int = 1) -> DataPlaneCluster:
    """A cluster with the table that the tests write to, and one acknowledged row that everybody has."""
    cluster.start(readers)
    cluster.query(cluster.one, "CREATE TABLE acknowledged (i int)")
    cluster.query(cluster.one, INSERT)
    wait_for_storage_nodes(cluster, cluster.one)
    for reader in (cluster.two, cluster.three)[:readers]:
        wait_until(lambda reader=reader: cluster.query_value(reader, COUNT) == 1, "the reader has the row")
    return cluster


def swap(cluster: DataPlaneCluster) -> None:
    """The nodes that were away come back, and those that were there go."""
    for node in LAST:
        cluster.plane.nodes.inject_fault(node, "kill")
    for node in FIRST:
        cluster.plane.nodes.clear_fault(node)


def all_in_sync(cluster: DataPlaneCluster) -> None:
    for node in NODE_NAMES:
        cluster.plane.nodes.clear_fault(node)

    def in_sync() -> bool:
        cluster.plane.volume_monitor.reconcile(0.0)
        return all(node.state == "in-sync" for node in cluster.plane.volume_monitor.status().nodes)

    wait_until(in_sync, "all storage nodes are in sync")


@pytest.mark.parametrize("segments", [0, 1])
def test_a_reader_that_is_ahead_of_the_volume_is_promoted(cluster: DataPlaneCluster, segments: int) -> None:
    made(cluster, readers=2)
    for node in FIRST:
        cluster.plane.nodes.inject_fault(node, "kill")
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as administrator:
        for _ in range(20):  # The administrator does not wait for the quorum.
            administrator.execute(INSERT)
        for _ in range(segments):
            administrator.execute("SELECT pg_switch_wal()")
            administrator.execute(INSERT)
    expected = 21 + segments
    wait_until(lambda: cluster.query_value(cluster.two, COUNT) == expected, "the reader has the rows")
    cluster.plane.kill(cluster.one.resource_id)
    swap(cluster)
    cluster.plane.promote(cluster.two, cluster.one)
    all_in_sync(cluster)
    cluster.query(cluster.two, INSERT)
    assert cluster.query_value(cluster.two, COUNT) == expected + 1
    # It recovers from its own log, which has to be without a hole.
    cluster.plane.kill(cluster.two.resource_id)
    cluster.plane.start_writer(cluster.two)
    assert cluster.query_value(cluster.two, COUNT) == expected + 1
    for reader in (cluster.one, cluster.three):
        cluster.plane.start_reader(reader, cluster.two)
        wait_until(
            lambda reader=reader: cluster.query_value(reader, COUNT) == expected + 1, "the reader has all"
        )


def test_a_reader_that_strayed_from_the_newest_timeline_takes_over(cluster: DataPlaneCluster) -> None:
    """It has replayed what the last writer but one had never acknowledged, and the last one did not know."""
    made(cluster, readers=2)
    cluster.plane.kill(cluster.two.resource_id)
    for node in NODE_NAMES:
        cluster.plane.nodes.inject_fault(node, "kill")
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as administrator:
        administrator.execute(INSERT)  # The administrator does not wait for the quorum.
    wait_until(
        lambda: cluster.query_value(cluster.three, COUNT) == 2, "one reader has the row, and nobody else"
    )
    cluster.plane.kill(cluster.one.resource_id)
    for node in NODE_NAMES:
        cluster.plane.nodes.clear_fault(node)
    cluster.plane.promote(cluster.two, cluster.one)
    all_in_sync(cluster)
    cluster.query(cluster.two, "INSERT INTO acknowledged VALUES (5)")
    cluster.plane.kill(cluster.two.resource_id)
    began = monotonic()
    cluster.plane.promote(cluster.three, cluster.two)
    assert monotonic() - began < 20
    assert cluster.query(cluster.three, "SELECT i FROM acknowledged ORDER BY i") == [(1,), (5,)]
    cluster.query(cluster.three, INSERT)


def test_log_that_ends_in_the_middle_of_a_record_beyond_a_segment(cluster: DataPlaneCluster) -> None:
    made(cluster)
    cluster.plane.kill(cluster.two.resource_id)
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as administrator:
        administrator.execute("SELECT pg_switch_wal()")
        administrator.execute(INSERT)
        ((before,),) = administrator.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchall()
        administrator.execute("SELECT pg_logical_emit_message(true, 'x', repeat('x', 1500000))")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.nodes.stop()
    for node in NODE_NAMES:
        copy = cluster.plane.nodes.wal_dir(node)
        beyond = sorted(file for file in copy.iterdir() if file.name[:24] > before)
        assert beyond
        for file in beyond[1:]:
            file.unlink()
        end = beyond[0].rename(copy / f"{beyond[0].name[:24]}.partial")
        with end.open("r+b") as file:
            file.seek(8192)
            file.write(bytes((1 << 20) - 8192))
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT) == 2
    cluster.query(cluster.two, INSERT)
    all_in_sync(cluster)
    cluster.plane.start_reader(cluster.one, cluster.two)
    wait_until(lambda: cluster.query_value(cluster.one, COUNT) == 3, "the reader has all")


def test_log_that_ends_with_a_segment(cluster: DataPlaneCluster) -> None:
    made(cluster)
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as administrator:
        administrator.execute("CHECKPOINT")
        administrator.execute(INSERT)
        ((newest,),) = administrator.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchall()
        administrator.execute("SELECT pg_switch_wal()")
    for node in NODE_NAMES:
        copy = cluster.plane.nodes.wal_dir(node)
        wait_until(lambda copy=copy: (copy / newest).exists(), f"{node} has finished the segment")
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT)
    assert cluster.query_value(cluster.two, COUNT) == 3
    all_in_sync(cluster)


@pytest.mark.parametrize("size", [0, 8192, 500_000, 1 << 20])
def test_nodes_killed_while_they_begin_a_segment(cluster: DataPlaneCluster, size: int) -> None:
    made(cluster)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.nodes.stop()
    for node in NODE_NAMES:
        copy = cluster.plane.nodes.wal_dir(node)
        end = wal_files.newest_segment(copy)
        assert end is not None
        if not end.is_complete:
            end.file.rename(copy / end.name)
        begun = f"{end.name[:8]}{int(end.name[8:], 16) + 1:016X}.partial"
        (copy / begun).write_bytes(bytes(size))
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT)
    assert cluster.query_value(cluster.two, COUNT) == 2
    all_in_sync(cluster)


def test_a_reader_made_while_nobody_has_the_log_can_become_the_writer(cluster: DataPlaneCluster) -> None:
    made(cluster, readers=0)
    for node in FIRST:
        cluster.plane.nodes.inject_fault(node, "kill")
    with cluster.plane.connect(cluster.one.resource_id, dbname="shop") as administrator:
        for _ in range(3):
            administrator.execute(INSERT)
            administrator.execute("SELECT pg_switch_wal()")
    # So that it is made by a base backup, which has no log from before it.
    birth = cluster.plane.layout.bootstrap_record()
    assert birth is not None
    cluster.plane.layout.set_bootstrap_record(replace(birth, first_segment=""))
    cluster.plane.start_reader(cluster.two, cluster.one)
    cluster.plane.kill(cluster.one.resource_id)
    swap(cluster)
    cluster.plane.promote(cluster.two, cluster.one)
    all_in_sync(cluster)
    cluster.query(cluster.two, INSERT)
    assert cluster.query_value(cluster.two, COUNT) == 5


def copy_cut_short(cluster: DataPlaneCluster) -> Callable[[PostgreSqlServers, str, str], None]:
    """As if the writer died while a reader is being copied: the reader lacks the end of its base backup."""
    whole = readers._copy_writer

    def cut_short(servers: PostgreSqlServers, name: str, writer: str) -> None:
        whole(servers, name, writer)
        servers.require_running(writer).freeze()
        data = cluster.plane.layout.data_dir(name)
        label = (data / "backup_label").read_text()
        found = re.search(r"CHECKPOINT LOCATION: [0-9A-F]+/([0-9A-F]+)", label)
        assert found is not None
        offset = int(found[1], 16) % wal_files.SEGMENT_BYTES + CHECKPOINT_BYTES
        newest = wal_files.complete_segments(data / "pg_wal")[-1]
        with newest.open("r+b") as file:
            file.seek(offset)
            file.write(bytes(wal_files.SEGMENT_BYTES - offset))

    return cut_short


def starts_and_waits(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> tuple[threading.Thread, list[ClusterError]]:
    """Start a third instance that will wait for a writer that is dead; what was said of it comes later."""
    monkeypatch.setattr(readers, "_copy_writer", copy_cut_short(cluster))
    monkeypatch.setattr(readers, "_copy_template", lambda *_: False)
    plane, said = cluster.plane, list[ClusterError]()

    def start() -> None:
        try:
            plane.start_reader(cluster.three, cluster.one)
        except ClusterError as error:
            said.append(error)

    starting = threading.Thread(target=start)
    starting.start()
    wait_until(lambda: plane.is_running(cluster.three.resource_id), "the reader is being started")
    plane.kill(cluster.one.resource_id)
    return starting, said


def test_a_reader_that_waits_for_a_dead_writer_does_not_hold_up_the_next(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    made(cluster)
    starting, said = starts_and_waits(cluster, monkeypatch)
    began = monotonic()
    cluster.plane.promote(cluster.two, cluster.one)
    assert monotonic() - began < 20, "it did not wait until the start was given up"
    starting.join(20)
    assert "waits for the next one" in str(said[0])
    cluster.query(cluster.two, INSERT)
    assert cluster.query_value(cluster.two, COUNT) == 2


def test_it_does_not_hold_up_the_same_one_either_where_the_region_died_too(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    made(cluster)
    starting, _ = starts_and_waits(cluster, monkeypatch)
    monkeypatch.undo()
    dead, cluster.plane = cluster.plane, cluster.new_plane()
    began = monotonic()
    cluster.plane.start_writer(cluster.one)
    assert monotonic() - began < 20, "the writer did not wait for its reader"
    starting.join(20)
    dead.close()
    cluster.query(cluster.one, INSERT)
    cluster.plane.start_reader(cluster.three, cluster.one)
    wait_until(lambda: cluster.query_value(cluster.three, COUNT) == 2, "it is a reader like any other")


def test_a_node_that_missed_timelines_of_which_the_writer_has_no_history(cluster: DataPlaneCluster) -> None:
    made(cluster)
    cluster.plane.nodes.inject_fault("a1", "kill")
    for target, old in ((cluster.two, cluster.one), (cluster.one, cluster.two)):
        cluster.plane.promote(target, old)
        cluster.plane.start_reader(old, target)
    (cluster.plane.layout.data_dir(cluster.one.name) / "pg_wal" / "00000002.history").unlink()
    all_in_sync(cluster)
    cluster.query(cluster.one, INSERT)
    assert cluster.query_value(cluster.one, COUNT) == 2
