"""Storage nodes under faults: a quorum commit needs four of six, recovery needs three, and lost nodes are rebuilt."""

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

pytestmark = pytest.mark.extended

FIRST_AZ, OTHER_AZS = NODE_NAMES[:2], NODE_NAMES[2:]


@contextmanager
def waiting_commit(cluster: DataPlaneCluster, writer: InstanceSpec) -> Iterator[threading.Event]:
    """Start a commit that waits for its quorum. Yield an event that is set when it is acknowledged."""
    acknowledged = threading.Event()

    def commit() -> None:
        cluster.query(writer, INSERT_SQL)
        acknowledged.set()

    thread = threading.Thread(target=commit, daemon=True)
    thread.start()
    with cluster.plane.connect(writer.resource_id) as admin:
        waiting_sql = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        wait_until(lambda: admin.execute(waiting_sql).fetchall(), "a commit waits for its quorum")
    yield acknowledged
    thread.join(20)


@on_each_runtime
@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_quorum_commit_survives_az_loss_and_waits_after_third_node_fails(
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
    fail_storage_nodes(cluster, kind, OTHER_AZS[0])
    with waiting_commit(cluster, cluster.one) as acknowledged:
        for instance in (cluster.one, cluster.two):
            assert cluster.query_value(instance, COUNT_SQL) >= 1
        assert not acknowledged.is_set()
        assert not cluster.plane.volume_monitor.status().has_write_quorum
        assert cluster.plane.volume_monitor.status().has_read_quorum
        recover_storage_nodes(cluster, FIRST_AZ[0])
        assert acknowledged.wait(20), "the waiting commit is acknowledged"
    recover_storage_nodes(cluster, FIRST_AZ[1], OTHER_AZS[0])
    assert cluster.query_value(cluster.one, COUNT_SQL) == 2


def test_reader_shows_row_whose_quorum_commit_still_waits(cluster: DataPlaneCluster) -> None:
    # This differs from Aurora, where a reader stays below the volume durable LSN, or VDL (FACTS 2.38). Lesson 04
    # mentions the difference.
    start_with_table(cluster, readers=1)
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[:3])
    with waiting_commit(cluster, cluster.one) as acknowledged:
        wait_until(lambda: cluster.query_value(cluster.two, COUNT_SQL) == 1, "the reader shows the row")
        assert cluster.query_value(cluster.one, COUNT_SQL) == 0
        assert not acknowledged.is_set()
        recover_storage_nodes(cluster, *NODE_NAMES[:3])
        assert acknowledged.wait(20)
    assert cluster.query_value(cluster.one, COUNT_SQL) == 1


@on_each_runtime
def test_failover_recovers_all_commits_from_three_storage_nodes_alone(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster, readers=1)
    cluster.plane.kill(cluster.two.resource_id)
    fail_storage_nodes(cluster, "kill", *FIRST_AZ)
    for _ in range(20):
        cluster.query(cluster.one, INSERT_SQL)
    fail_storage_nodes(cluster, "destroy", OTHER_AZS[0])
    cluster.plane.kill(cluster.one.resource_id)
    # The promotion must not depend on the dead writer's files.
    cluster.runtime.remove_tree(cluster.plane.layout.data_dir(cluster.one.name))
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 20
    with waiting_commit(cluster, cluster.two) as acknowledged:
        assert not acknowledged.is_set()
        recover_storage_nodes(cluster, *FIRST_AZ, OTHER_AZS[0])
        assert acknowledged.wait(20)
    cluster.plane.start_reader(cluster.one, cluster.two)
    wait_until(
        lambda: cluster.query_value(cluster.one, COUNT_SQL) == 21, "the old writer is back with all rows"
    )


def test_promotion_and_writer_start_fail_without_read_quorum(cluster: DataPlaneCluster) -> None:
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
    assert cluster.query_value(cluster.two, COUNT_SQL) == 1, "the reader still serves reads"
    assert cluster.plane.volume_monitor.status().epoch == epoch
    assert not cluster.plane.volume_monitor.status().has_read_quorum
    cluster.plane.nodes.clear_fault(NODE_NAMES[0])
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 1


def test_destroyed_node_does_not_count_for_read_quorum_until_rebuilt(cluster: DataPlaneCluster) -> None:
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
    assert any(
        "has been rebuilt from" in message for message in recover_storage_nodes(cluster, NODE_NAMES[3])
    )
    assert cluster.query_value(cluster.one, COUNT_SQL) == 1


@pytest.mark.slow
@on_each_runtime
def test_destroyed_node_is_rebuilt_from_peers_after_repair_delay(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        for _ in range(3):
            cluster.query(cluster.one, INSERT_SQL)
            admin.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    fail_storage_nodes(cluster, "destroy", "b1")
    assert cluster.plane.volume_monitor.reconcile(60.0) == []
    assert wal_files.newest_segment(cluster.plane.nodes.wal_dir("b1")) is None
    messages: list[str] = []
    wait_until(
        lambda: messages.extend(cluster.plane.volume_monitor.reconcile(0.0)) or messages,
        "the node is rebuilt",
    )
    assert messages[0].startswith("Storage node b1 has been rebuilt from ")
    recover_storage_nodes(cluster, "b1")
    files = [file.name for file in wal_files.complete_segments(cluster.plane.nodes.wal_dir("b1"))]
    assert files == [file.name for file in wal_files.complete_segments(cluster.plane.nodes.wal_dir("a1"))]


@pytest.mark.slow
def test_unacknowledged_wal_is_truncated_before_node_rejoins(cluster: DataPlaneCluster) -> None:
    # One node has several segments that never reached a quorum. The next writer continues without them.
    start_with_table(cluster, readers=1)
    cluster.query(cluster.one, INSERT_SQL)
    wait_until(lambda: cluster.query_value(cluster.two, COUNT_SQL) == 1, "the reader has the row")
    wait_for_storage_nodes(cluster, cluster.one)
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[1:])
    cluster.plane.kill(cluster.two.resource_id)
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        for _ in range(4):  # The administrator does not wait for the quorum.
            admin.execute("CREATE TABLE IF NOT EXISTS never_acknowledged (i int)")
            admin.execute("INSERT INTO never_acknowledged VALUES (1)")
            admin.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one, NODE_NAMES[:1])
    old_end = wal_files.newest_segment(cluster.plane.nodes.wal_dir(NODE_NAMES[0]))
    fail_storage_nodes(cluster, "kill", NODE_NAMES[0])
    for node in NODE_NAMES[1:]:
        cluster.plane.nodes.clear_fault(node)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 2
    recover_storage_nodes(cluster, NODE_NAMES[0])
    end = wal_files.newest_segment(cluster.plane.nodes.wal_dir(NODE_NAMES[0]))
    assert old_end is not None
    assert end is not None
    assert end.name[8:] < old_end.name[8:]
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[1:3])
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 3, "the node counts for the quorum again"


def test_node_paused_during_failover_streams_from_new_writer(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster, readers=1)
    fail_storage_nodes(cluster, "pause", *FIRST_AZ)
    cluster.query(cluster.one, INSERT_SQL)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, INSERT_SQL)
    recover_storage_nodes(cluster, *FIRST_AZ)
    fail_storage_nodes(cluster, "kill", *OTHER_AZS[:2])
    cluster.query(cluster.two, INSERT_SQL)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 3


def test_paused_node_does_not_prevent_clean_writer_shutdown(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    fail_storage_nodes(cluster, "pause", "a1")
    cluster.query(cluster.one, INSERT_SQL)
    server = cluster.plane.find_server(cluster.one.resource_id)
    cluster.plane.stop(cluster.one.resource_id)
    assert server is not None
    server_log = cluster.plane.layout.server_log(cluster.one.name).read_text()
    assert "database system is shut down" in server_log, "the writer shut down cleanly and was not killed"


@pytest.mark.slow
def test_node_wal_is_trimmed_to_minimum_retained_segments(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aurora_lab.emulator.dataplane.storage_nodes.MIN_RETAINED_SEGMENTS", 3)
    start_with_table(cluster)
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        for _ in range(6):
            cluster.query(cluster.one, INSERT_SQL)
            admin.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(0.0)
    for node in NODE_NAMES:
        assert len(wal_files.complete_segments(cluster.plane.nodes.wal_dir(node))) == 3
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, COUNT_SQL) == 6


@on_each_runtime
def test_new_plane_adopts_running_storage_nodes(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    wal_dirs = {node: cluster.plane.nodes.wal_dir(node) for node in NODE_NAMES}
    # A container engine lists a container only a moment after it has started.
    wait_until(
        lambda: set(wal_dirs.values()) <= set(cluster.runtime.find_background_tools(cluster.folder)),
        "all nodes run",
    )
    running = cluster.runtime.find_background_tools(cluster.folder)
    before = {node: running[copy] for node, copy in wal_dirs.items()}
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    cluster.query(cluster.one, INSERT_SQL)
    assert all(program.is_running() for program in before.values())
    cluster.plane.nodes.stop()
    assert not any(program.is_running() for program in before.values())
    cluster.plane.start_writer(cluster.one)
    cluster.query(cluster.one, INSERT_SQL)


def test_six_nodes_stay_within_memory_limit(shared_cluster: DataPlaneCluster) -> None:
    nodes = shared_cluster.plane.volume_monitor.status().nodes
    assert len(nodes) == 6
    # macOS doesn't report which memory is shared, so it is counted for each process.
    limit_mib = 25 if sys.platform == "linux" else 100
    assert 0 < sum(node.memory_bytes for node in nodes) <= limit_mib * 2**20


def test_volume_lsns_advance_with_quorum_while_failed_nodes_lag(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    cluster.query(cluster.one, INSERT_SQL)
    wait_for_storage_nodes(cluster, cluster.one)
    status = cluster.plane.volume_monitor.status()
    assert {node.scl for node in status.nodes} == {status.pgcl} == {status.vcl}
    fail_storage_nodes(cluster, "kill", *FIRST_AZ)
    cluster.query(cluster.one, INSERT_SQL)
    wait_for_storage_nodes(cluster, cluster.one, OTHER_AZS)
    later = cluster.plane.volume_monitor.status()
    scls = {node.name: node.scl for node in later.nodes}
    assert all(scls[node] < later.pgcl for node in FIRST_AZ)
    assert min(scls[node] for node in OTHER_AZS) >= later.pgcl > status.pgcl
    assert later.vdl <= later.vcl
    assert later.vdl > status.vdl


def test_sql_functions_report_node_states_quorums_and_lsns(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster, readers=1)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM aurora_lab_volume_status()") == 0, (
        "nothing is published before the first reconcile"
    )
    cluster.plane.volume_monitor.zone_prefix = "us-west-2"
    cluster.plane.volume_monitor.reconcile(60.0)
    nodes_sql = "SELECT storage_node, availability_zone, state FROM aurora_lab_storage_nodes()"
    assert cluster.query(cluster.one, nodes_sql) == [
        (node, f"us-west-2{node[0]}", "in-sync") for node in NODE_NAMES
    ]
    assert cluster.query(cluster.two, nodes_sql) == cluster.query(cluster.one, nodes_sql)
    fail_storage_nodes(cluster, "kill", *NODE_NAMES[:3])
    cluster.plane.volume_monitor.reconcile(60.0)
    status_sql = (
        "SELECT write_quorum, read_quorum, pgcl = vcl, vdl <= vcl, epoch FROM aurora_lab_volume_status()"
    )
    for instance in (cluster.one, cluster.two):
        assert cluster.query(instance, status_sql) == [(False, True, True, True, 1)]
    recover_storage_nodes(cluster, *NODE_NAMES[:3])
    cluster.plane.volume_monitor.reconcile(60.0)
    cluster.query(cluster.one, INSERT_SQL)
    durable_lsn_sql = """
        SELECT s.durable_lsn, (v.vdl - '0/0')::bigint
        FROM aurora_replica_status() s, aurora_lab_volume_status() v WHERE session_id = 'MASTER_SESSION_ID'
    """
    wait_until(
        lambda: len(set(cluster.query(cluster.one, durable_lsn_sql)[0])) == 1, "durable_lsn is the VDL"
    )
    builtins = cluster.query(cluster.one, 'SELECT "Name" FROM aurora_list_builtins()')
    assert not [name for (name,) in builtins if name.startswith("aurora_lab_")]


def test_vdl_covers_every_acknowledged_commit_under_concurrent_writes(cluster: DataPlaneCluster) -> None:
    """This is why a client sees its own commit on a reader that has reached the VDL (volume durable LSN)."""
    start_with_table(cluster)
    cluster.plane.volume_monitor.reconcile(60.0)
    stopping = threading.Event()

    def write() -> None:
        with cluster.connect(cluster.one) as other:
            while not stopping.is_set():
                other.execute(INSERT_SQL)

    threads = [threading.Thread(target=write) for _ in range(3)]
    for thread in threads:
        thread.start()
    try:
        with cluster.connect(cluster.one) as session:
            for _ in range(200):
                with session.transaction():
                    session.execute(INSERT_SQL)
                    (lsn,) = session.execute("SELECT pg_current_wal_insert_lsn()").fetchone() or ()
                covered_sql = "SELECT vdl > %s::pg_lsn FROM aurora_lab_volume_status()"
                assert session.execute(covered_sql, [lsn]).fetchone() == (True,)
    finally:
        stopping.set()
        for thread in threads:
            thread.join(20)
