"""Writes to a `DataPlaneCluster`, and injects faults into it."""

from collections.abc import Sequence

import pytest

from aurora_lab.emulator.dataplane import replica_promotion, wal_files
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.types import InstanceSpec
from support.live.cluster import DataPlaneCluster, wait_until

COUNT_SQL = "SELECT count(*) FROM acknowledged"


INSERT_SQL = "INSERT INTO acknowledged VALUES (1)"


def start_with_table(cluster: DataPlaneCluster, readers: int = 0) -> DataPlaneCluster:
    """Start the cluster, and create the table `acknowledged`."""
    cluster.start(readers)
    cluster.query(cluster.one, "CREATE TABLE acknowledged (i int)")
    return cluster


def commit_rows(cluster: DataPlaneCluster, instance: InstanceSpec, count: int) -> None:
    """Commit `count` rows, each in its own transaction. All are acknowledged when this returns."""
    with cluster.connect(instance) as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS acknowledged (i int)")
        for number in range(count):
            connection.execute("INSERT INTO acknowledged VALUES (%s)", (number,))


def wait_for_storage_nodes(
    cluster: DataPlaneCluster, writer: InstanceSpec, nodes: Sequence[str] = NODE_NAMES
) -> None:
    """Wait until these storage nodes have all the WAL that the writer has flushed so far."""
    with cluster.plane.connect(writer.resource_id) as administrator:
        ((flush_lsn,),) = administrator.execute(
            "SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint"
        ).fetchall()

    def have_caught_up() -> bool:
        if flush_lsn % wal_files.SEGMENT_BYTES == 0:  # a node reports the end of a segment only after 10 s
            ends = (wal_files.newest_segment(cluster.plane.nodes.wal_dir(node)) for node in nodes)
            last = flush_lsn - wal_files.SEGMENT_BYTES
            if all(
                end and end.is_complete and wal_files.segment_start_lsn(end.name, 1 << 20) >= last
                for end in ends
            ):
                return True
        attached = cluster.plane.nodes.attached_nodes(writer.name)
        return all(attached.get(node, (False, 0))[1] >= flush_lsn for node in nodes)

    wait_until(have_caught_up, f"{', '.join(nodes)} have all WAL")


def discard_old_wal(cluster: DataPlaneCluster, writer: InstanceSpec) -> None:
    """Delete all but the newest WAL from the writer and the volume, as if their retention had been exceeded."""
    with cluster.plane.connect(writer.resource_id) as administrator:
        for _ in range(3):
            administrator.execute("SELECT pg_switch_wal()")
            administrator.execute("CHECKPOINT")
        (newest,) = administrator.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchone() or ("",)
    wait_for_storage_nodes(cluster, writer)
    folders = [cluster.plane.nodes.wal_dir(node) for node in NODE_NAMES]
    for folder in (cluster.plane.layout.data_dir(writer.name) / "pg_wal", *folders):
        for segment in folder.glob("0" * 7 + "?" * 17):
            if segment.name < newest:
                segment.unlink()


def fail_storage_nodes(cluster: DataPlaneCluster, kind: str, *nodes: str) -> None:
    for node in nodes:
        cluster.plane.nodes.inject_fault(node, kind)


def recover_storage_nodes(cluster: DataPlaneCluster, *nodes: str, repair_seconds: float = 0.0) -> list[str]:
    """Undo the nodes' faults, and reconcile until they are in sync. Return the messages about what was done."""
    for node in nodes:
        cluster.plane.nodes.clear_fault(node)
    events: list[str] = []

    def are_in_sync() -> bool:
        events.extend(cluster.plane.volume_monitor.reconcile(repair_seconds))
        states = {node.name: node.state for node in cluster.plane.volume_monitor.status().nodes}
        return all(states[node] == "in-sync" for node in nodes)

    wait_until(are_in_sync, f"{', '.join(nodes)} are in sync")
    return events


def cut_off_reader(cluster: DataPlaneCluster, reader: InstanceSpec) -> None:
    """Repoint a reader to an address where nothing listens, so that not even WAL in flight reaches it."""
    cluster.plane.servers.write_postgresql_conf(reader.name, primary="host=127.0.0.1 port=1")
    with cluster.plane.connect(reader.resource_id) as administrator:
        administrator.execute("SELECT pg_reload_conf()")
        receiver = "SELECT pid FROM pg_stat_wal_receiver"
        wait_until(lambda: not administrator.execute(receiver).fetchall(), "the reader is cut off")


def interrupt_promotion(cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch, step: str) -> None:
    """Promote `two`, but raise KeyboardInterrupt in place of the promotion's function `step`."""

    def interrupt(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(replica_promotion, step, interrupt)
        with pytest.raises(KeyboardInterrupt):
            cluster.plane.promote(cluster.two, cluster.one)
