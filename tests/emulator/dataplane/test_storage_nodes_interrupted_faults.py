"""Storage nodes after the region was killed between recording a fault and applying or clearing it."""

from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.background_tools import LocalBackgroundTool, find_local_tools
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until
from support.live.cluster_actions import COUNT_SQL, INSERT_SQL, recover_storage_nodes, start_with_table

pytestmark = pytest.mark.slow


def find_node_process(cluster: DataPlaneCluster, node: str) -> psutil.Process:
    """Find a storage node's process without using the plane."""
    wal_dir = str(cluster.plane.nodes.wal_dir(node))
    for pid, command in list(processes.scan_command_lines()):
        if command[1:3] == ["-D", wal_dir] and Path(command[0]).name == "pg_receivewal":
            return psutil.Process(pid)
    raise AssertionError(f"{node} has no process")


def restart_plane(cluster: DataPlaneCluster) -> None:
    """Open a new plane on the same files, as after a `kill -9` of the region."""
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)


def interrupt(*_: object, **__: object) -> None:
    """Replaces a step, to simulate that the region is killed just before it."""
    raise KeyboardInterrupt


@on_each_runtime
def test_interrupted_clear_fault_leaves_no_node_frozen(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    start_with_table(cluster)
    cluster.plane.nodes.inject_fault("a1", "pause")
    with monkeypatch.context() as patch:
        tool_class = type(
            cluster.runtime.find_background_tools(cluster.folder)[cluster.plane.nodes.wal_dir("a1")]
        )
        patch.setattr(tool_class, "thaw", interrupt)
        with pytest.raises(KeyboardInterrupt):
            cluster.plane.nodes.clear_fault("a1")
    restart_plane(cluster)
    # The fault may still be recorded. Once it isn't, the node must not be frozen.
    if "a1" in cluster.plane.nodes.records.faults():
        recover_storage_nodes(cluster, "a1")
    cluster.plane.volume_monitor.reconcile(60.0)
    assert not processes.is_frozen(find_node_process(cluster, "a1"))
    for node in NODE_NAMES[1:3]:
        cluster.plane.nodes.inject_fault(node, "kill")
    cluster.query(cluster.one, INSERT_SQL)
    assert cluster.query_value(cluster.one, COUNT_SQL) == 1, "the node counts for the quorum"


def test_frozen_node_without_recorded_fault_is_thawed_after_restart(cluster: DataPlaneCluster) -> None:
    start_with_table(cluster)
    find_node_process(cluster, "a1").suspend()
    restart_plane(cluster)
    cluster.plane.volume_monitor.reconcile(60.0)
    assert not processes.is_frozen(find_node_process(cluster, "a1"))


@pytest.mark.parametrize("kind", ["kill", "pause", "cut", "destroy"])
def test_interrupted_fault_injection_is_completed_after_restart(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    start_with_table(cluster)
    cluster.query(cluster.one, INSERT_SQL)
    with monkeypatch.context() as patch:
        for step in ("kill", "freeze"):
            patch.setattr(LocalBackgroundTool, step, interrupt)
        with pytest.raises(KeyboardInterrupt):
            cluster.plane.nodes.inject_fault("b2", kind)
    restart_plane(cluster)
    cluster.plane.volume_monitor.reconcile(60.0)
    if kind in ("pause", "cut"):
        assert processes.is_frozen(find_node_process(cluster, "b2"))
    else:
        assert cluster.plane.nodes.wal_dir("b2") not in find_local_tools(cluster.folder)
    assert (wal_files.newest_segment(cluster.plane.nodes.wal_dir("b2")) is None) == (kind == "destroy")
    recover_storage_nodes(cluster, "b2")
    wait_until(
        lambda: cluster.plane.volume_monitor.status().in_sync_count == len(NODE_NAMES),
        "all six storage nodes are in sync",
    )
