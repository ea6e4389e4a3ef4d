"""Storage nodes: commits wait for four of six, a volume opens with three, and nobody forgets what was said."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, NoReadQuorumError
from aurora_lab.emulator.dataplane.types import InstanceSpec
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until
from support.live.cluster_actions import (
    COUNT_SQL,
    INSERT_SQL,
    fail_storage_nodes,
    recover_storage_nodes,
    start_with_table,
    wait_for_storage_nodes,
)

FIRST_AZ, OTHERS = NODE_NAMES[:2], NODE_NAMES[2:]


@contextmanager
def waiting_commit(cluster: DataPlaneCluster, writer: InstanceSpec) -> Iterator[threading.Event]:
    """A commit that waits for its quorum; the event is set when it is acknowledged."""
    done = threading.Event()

    def commit() -> None:
        cluster.query(writer, INSERT_SQL)
        done.set()

    thread = threading.Thread(target=commit, daemon=True)
    thread.start()
    with cluster.plane.connect(writer.resource_id) as administrator:
        waits = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        wait_until(lambda: administrator.execute(waits).fetchall(), "a commit waits for its quorum")
    yield done
    thread.join(20)


@on_each_runtime
@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_an_az_may_go_with_an_az_and_one_more_commits_wait_and_reads_go_on(
    cluster: DataPlaneCluster, kind: str
) -> None:
    start_with_table(cluster, readers=1)
    fail_storage_nodes(cluster, kind, *FIRST_AZ)
    cluster.query(cluster.one, INSERT_SQL)
    status = cluster.plane.volume_monitor.status()
    assert (status.in_sync_count, status.has_write_quorum, status.has_read_quorum) == (
        4,
        True,
        True,
    ) or kind == "pause"
    fail_storage_nodes(cluster, kind, OTHERS[0])
    with waiting_commit(cluster, cluster.one) as done:
        for instance in (cluster.one, cluster.two):
            assert cluster.query_value(instance, COUNT_SQL) >= 1
        assert not done.is_set()
        assert not cluster.plane.volume_monitor.status().has_write_quorum
        assert cluster.plane.volume_monitor.status().has_read_quorum
        recover_storage_nodes(cluster, FIRST_AZ[0])
        assert done.wait(20), "the waiting commit is acknowledged"
    recover_storage_nodes(cluster, FIRST_AZ[1], OTHERS[0])
    assert cluster.query_value(cluster.one, COUNT_SQL) == 2


def test_a_reader_may_show_a_row_whose_commit_still_waits(cluster: DataPlaneCluster) -> None:
    # Not so on Aurora, where a reader stays below the VDL (FACTS 2.38): lesson 04 says so.
    start_with_table(cluster, readers=1)
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[:3])
    with waiting_commit(cluster, cluster.one) as done:
        wait_until(lambda: cluster.query_value(cluster.two, COUNT_SQL) == 1, "the reader shows it")
        assert cluster.query_value(cluster.one, COUNT_SQL) == 0
        assert not done.is_set()
        recover_storage_nodes(cluster, *NODE_NAMES[:3])
        assert done.wait(20)
    assert cluster.query_value(cluster.one, COUNT_SQL) == 1


@on_each_runtime
def test_a_failover_takes_the_log_from_three_nodes_and_from_nobody_else(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster, readers=1)
    cluster.plane.kill(cluster.two.resource_id)
    fail_storage_nodes(cluster, "kill", *FIRST_AZ)
    for _ in range(20):
        cluster.query(cluster.one, INSERT_SQL)
    fail_storage_nodes(cluster, "destroy", OTHERS[0])
    cluster.plane.kill(cluster.one.resource_id)
    # What the dead writer has in its own folder does not count.
    cluster.runtime.remove_tree(cluster.plane.layout.data_dir(cluster.one.name))
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 20
    with waiting_commit(cluster, cluster.two) as done:
        assert not done.is_set()
        recover_storage_nodes(cluster, *FIRST_AZ, OTHERS[0])
        assert done.wait(20)
    cluster.plane.start_reader(cluster.one, cluster.two)
    wait_until(
        lambda: cluster.query_value(cluster.one, COUNT_SQL) == 21, "the old writer is back with all rows"
    )


def test_without_a_read_quorum_nobody_opens_the_volume(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster, readers=1)
    cluster.query(cluster.one, INSERT_SQL)
    epoch = cluster.plane.volume_monitor.status().epoch
    wait_until(lambda: cluster.query_value(cluster.two, COUNT_SQL) == 1, "the reader has the row")
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[:4])
    cluster.plane.kill(cluster.one.resource_id)
    with pytest.raises(NoReadQuorumError, match="2 of 6 storage nodes answer, and 3 are needed"):
        cluster.plane.promote(cluster.two, cluster.one)
    with pytest.raises(NoReadQuorumError):
        cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 1, "the reader reads all the time"
    assert cluster.plane.volume_monitor.status().epoch == epoch
    assert not cluster.plane.volume_monitor.status().has_read_quorum
    cluster.plane.nodes.clear_fault(NODE_NAMES[0])
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 1


def test_a_node_that_lost_its_copy_is_no_witness_until_it_is_rebuilt(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    cluster.query(cluster.one, INSERT_SQL)
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[:3])
    fail_storage_nodes(cluster, "destroy", NODE_NAMES[3])
    cluster.plane.nodes.clear_fault(NODE_NAMES[3])
    cluster.plane.kill(cluster.one.resource_id)
    with pytest.raises(NoReadQuorumError):
        cluster.plane.start_writer(cluster.one)
    cluster.plane.nodes.clear_fault(NODE_NAMES[0])
    cluster.plane.start_writer(cluster.one)
    assert any("has been rebuilt from" in note for note in recover_storage_nodes(cluster, NODE_NAMES[3]))
    assert cluster.query_value(cluster.one, COUNT_SQL) == 1


@pytest.mark.ci("long scenes")
@on_each_runtime
def test_a_destroyed_node_is_rebuilt_from_its_peers_by_itself(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        for _ in range(3):
            cluster.query(cluster.one, INSERT_SQL)
            administrator.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    fail_storage_nodes(cluster, "destroy", "b1")
    assert cluster.plane.volume_monitor.reconcile(60.0) == []
    assert wal_files.newest_segment(cluster.plane.nodes.wal_dir("b1")) is None
    notes: list[str] = []
    wait_until(lambda: notes.extend(cluster.plane.volume_monitor.reconcile(0.0)) or notes, "it is rebuilt")
    assert notes[0].startswith("Storage node b1 has been rebuilt from ")
    recover_storage_nodes(cluster, "b1")
    files = [file.name for file in wal_files.complete_segments(cluster.plane.nodes.wal_dir("b1"))]
    assert files == [file.name for file in wal_files.complete_segments(cluster.plane.nodes.wal_dir("a1"))]


@pytest.mark.ci("long scenes")
def test_a_ragged_tail_is_cut_before_its_node_follows(cluster: DataPlaneCluster) -> None:
    # A node has log that no quorum ever had, several segments of it; then the volume goes on without.
    start_with_table(cluster, readers=1)
    cluster.query(cluster.one, INSERT_SQL)
    wait_until(lambda: cluster.query_value(cluster.two, COUNT_SQL) == 1, "the reader has the row")
    wait_for_storage_nodes(cluster, cluster.one)
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[1:])
    cluster.plane.kill(cluster.two.resource_id)
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        for _ in range(4):  # The administrator does not wait for the quorum.
            administrator.execute("CREATE TABLE IF NOT EXISTS never_acknowledged (i int)")
            administrator.execute("INSERT INTO never_acknowledged VALUES (1)")
            administrator.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one, NODE_NAMES[:1])
    far = wal_files.newest_segment(cluster.plane.nodes.wal_dir(NODE_NAMES[0]))
    fail_storage_nodes(cluster, "kill", NODE_NAMES[0])
    for node in NODE_NAMES[1:]:
        cluster.plane.nodes.clear_fault(node)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 2
    recover_storage_nodes(cluster, NODE_NAMES[0])
    end = wal_files.newest_segment(cluster.plane.nodes.wal_dir(NODE_NAMES[0]))
    assert far is not None
    assert end is not None
    assert end.name[8:] < far.name[8:]
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[1:3])
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 3, "it counts for the quorum again"


def test_a_paused_node_that_wakes_after_a_failover_follows_the_new_writer(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster, readers=1)
    fail_storage_nodes(cluster, "pause", *FIRST_AZ)
    cluster.query(cluster.one, INSERT_SQL)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT_SQL)
    recover_storage_nodes(cluster, *FIRST_AZ)
    fail_storage_nodes(cluster, "kill", *OTHERS[:2])
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 3


def test_a_paused_node_does_not_hold_up_a_clean_stop(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    fail_storage_nodes(cluster, "pause", "a1")
    cluster.query(cluster.one, INSERT_SQL)
    server = cluster.plane.find_server(cluster.one.resource_id)
    cluster.plane.stop(cluster.one.resource_id)
    assert server is not None
    log = cluster.plane.layout.server_log(cluster.one.name).read_text()
    assert "database system is shut down" in log, "it was not killed"


@pytest.mark.ci("long scenes")
def test_the_log_of_the_nodes_is_trimmed(cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("aurora_lab.emulator.dataplane.storage_nodes.MIN_RETAINED_SEGMENTS", 3)
    start_with_table(cluster)
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        for _ in range(6):
            cluster.query(cluster.one, INSERT_SQL)
            administrator.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(0.0)
    for node in NODE_NAMES:
        assert len(wal_files.complete_segments(cluster.plane.nodes.wal_dir(node))) == 3
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, COUNT_SQL) == 6


@on_each_runtime
def test_nodes_that_a_dead_region_left_are_taken_over(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    copies = {node: cluster.plane.nodes.wal_dir(node) for node in NODE_NAMES}
    # An engine lists a container a moment after it was started.
    wait_until(
        lambda: set(copies.values()) <= set(cluster.runtime.find_background_tools(cluster.folder)),
        "all nodes run",
    )
    running = cluster.runtime.find_background_tools(cluster.folder)
    before = {node: running[copy] for node, copy in copies.items()}
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    cluster.query(cluster.one, INSERT_SQL)
    assert all(program.is_running() for program in before.values())
    cluster.plane.nodes.stop()
    assert not any(program.is_running() for program in before.values())
    cluster.plane.start_writer(cluster.one)
    cluster.query(cluster.one, INSERT_SQL)


def test_the_six_nodes_take_little_memory(shared_cluster: DataPlaneCluster) -> None:
    nodes = shared_cluster.plane.volume_monitor.status().nodes
    assert len(nodes) == 6
    # macOS does not tell what processes share: there it counts for each.
    most = 25 if sys.platform == "linux" else 100
    assert 0 < sum(node.memory_bytes for node in nodes) <= most * 2**20


def test_what_the_positions_say(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    cluster.query(cluster.one, INSERT_SQL)
    wait_for_storage_nodes(cluster, cluster.one)
    status = cluster.plane.volume_monitor.status()
    assert {node.scl for node in status.nodes} == {status.pgcl} == {status.vcl}
    fail_storage_nodes(cluster, "kill", *FIRST_AZ)
    cluster.query(cluster.one, INSERT_SQL)
    wait_for_storage_nodes(cluster, cluster.one, OTHERS)
    later = cluster.plane.volume_monitor.status()
    scls = {node.name: node.scl for node in later.nodes}
    assert all(scls[node] < later.pgcl for node in FIRST_AZ)
    assert min(scls[node] for node in OTHERS) >= later.pgcl > status.pgcl
    assert later.vdl <= later.vcl
    assert later.vdl > status.vdl


def test_sql_shows_the_nodes_and_the_positions(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster, readers=1)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM aurora_lab_volume_status()") == 0, (
        "not looked yet"
    )
    cluster.plane.volume_monitor.zone_prefix = "us-west-2"
    cluster.plane.volume_monitor.reconcile(60.0)
    nodes = "SELECT storage_node, availability_zone, state FROM aurora_lab_storage_nodes()"
    assert cluster.query(cluster.one, nodes) == [
        (node, f"us-west-2{node[0]}", "in-sync") for node in NODE_NAMES
    ]
    assert cluster.query(cluster.two, nodes) == cluster.query(cluster.one, nodes)
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[:3])
    cluster.plane.volume_monitor.reconcile(60.0)
    status = "SELECT write_quorum, read_quorum, pgcl = vcl, vdl <= vcl, epoch FROM aurora_lab_volume_status()"
    for instance in (cluster.one, cluster.two):
        assert cluster.query(instance, status) == [(False, True, True, True, 1)]
    recover_storage_nodes(cluster, *NODE_NAMES[:3])
    cluster.plane.volume_monitor.reconcile(60.0)
    cluster.query(cluster.one, INSERT_SQL)
    durable = """
        SELECT s.durable_lsn, (v.vdl - '0/0')::bigint
        FROM aurora_replica_status() s, aurora_lab_volume_status() v WHERE session_id = 'MASTER_SESSION_ID'
    """
    wait_until(lambda: len(set(cluster.query(cluster.one, durable)[0])) == 1, "durable_lsn is the VDL")
    builtins = cluster.query(cluster.one, 'SELECT "Name" FROM aurora_list_builtins()')
    assert not [name for (name,) in builtins if name.startswith("aurora_lab_")]


def test_a_confirmed_commit_is_never_beyond_the_vdl(cluster: DataPlaneCluster) -> None:
    """Who waits until a reader has reached the VDL sees their own commit there, also while others write."""
    start_with_table(cluster)
    cluster.plane.volume_monitor.reconcile(60.0)
    stopping = threading.Event()

    def write() -> None:
        with cluster.connect(cluster.one) as other:
            while not stopping.is_set():
                other.execute(INSERT_SQL)

    others = [threading.Thread(target=write) for _ in range(3)]
    for thread in others:
        thread.start()
    try:
        with cluster.connect(cluster.one) as mine:
            for _ in range(200):
                with mine.transaction():
                    mine.execute(INSERT_SQL)
                    (written,) = mine.execute("SELECT pg_current_wal_insert_lsn()").fetchone() or ()
                reached = "SELECT vdl > %s::pg_lsn FROM aurora_lab_volume_status()"
                assert mine.execute(reached, [written]).fetchone() == (True,)
    finally:
        stopping.set()
        for thread in others:
            thread.join(20)
