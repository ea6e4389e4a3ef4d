"""Replica promotion of a target that must be rebuilt from the volume, and the choice of its timeline."""

import pytest

from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec
from support.live.cluster import DataPlaneCluster, on_each_runtime, wait_until
from support.live.cluster_actions import (
    commit_rows,
    cut_off_reader,
    interrupt_promotion,
    wait_for_storage_nodes,
)

COUNT_SQL = "SELECT count(*) FROM acknowledged"
TIMELINE_SQL = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"

pytestmark = pytest.mark.slow


def timeline(cluster: DataPlaneCluster, writer: InstanceSpec) -> int:
    return int(cluster.query_value(writer, TIMELINE_SQL, user="rdsadmin", password=cluster.password), 16)


def delete_archived_wal_from_servers(cluster: DataPlaneCluster) -> None:
    """Leave archived WAL only in the archive, as if much more had been written since."""
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        for _ in range(3):
            admin.execute("SELECT pg_switch_wal()")
            admin.execute("CHECKPOINT")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    folders = [cluster.plane.nodes.wal_dir(node) for node in NODE_NAMES]
    for folder in (cluster.plane.layout.data_dir(cluster.one.name) / "pg_wal", *folders):
        for segment in wal_files.complete_segments(folder):
            if cluster.plane.backup.archive.has_segment(segment):
                segment.unlink()


@on_each_runtime
def test_new_instance_is_built_from_volume_when_writer_and_its_az_are_lost(cluster: DataPlaneCluster) -> None:
    cluster.start()
    commit_rows(cluster, cluster.one, 10)
    cluster.plane.volume_monitor.reconcile(60.0)
    commit_rows(cluster, cluster.one, 10)
    cluster.plane.kill(cluster.one.resource_id)
    # The writer's Availability Zone is down, so its files are unavailable.
    cluster.runtime.remove_tree(cluster.plane.layout.data_dir(cluster.one.name))
    cluster.plane.nodes.inject_fault("a1", "kill")
    cluster.plane.nodes.inject_fault("a2", "kill")
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 20
    commit_rows(cluster, cluster.two, 1)
    cluster.plane.start_reader(cluster.one, cluster.two)
    wait_until(
        lambda: cluster.query_value(cluster.one, COUNT_SQL) == 21, "the old writer is back with all rows"
    )


def test_new_instance_replays_wal_written_with_higher_max_connections(cluster: DataPlaneCluster) -> None:
    cluster.start()
    commit_rows(cluster, cluster.one, 5)
    cluster.plane.volume_monitor.reconcile(60.0)
    # The base backup has a low limit. The WAL after it has a high one, and then a low one again.
    for connections in ("300", "100"):
        cluster.restart(cluster.with_parameters(cluster.one, {"max_connections": connections}))
    commit_rows(cluster, cluster.one, 5)
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 10


def test_reader_too_far_behind_is_promoted_only_with_reinitialize(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cut_off_reader(cluster, cluster.two)
    commit_rows(cluster, cluster.one, 5)
    delete_archived_wal_from_servers(cluster)
    cluster.plane.kill(cluster.one.resource_id)
    with pytest.raises(ClusterError, match="too far behind"):
        cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.promote(cluster.two, cluster.one, reinitialize=True)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 5
    cluster.plane.start_reader(cluster.one, cluster.two)
    commit_rows(cluster, cluster.two, 1)
    wait_until(
        lambda: cluster.query_value(cluster.one, COUNT_SQL) == 6,
        "the old writer replicates the new row as a reader",
    )


def test_promotion_skips_timeline_of_writer_that_never_had_quorum(cluster: DataPlaneCluster) -> None:
    # `two` becomes the writer with only three storage nodes, so none of its commits is acknowledged. Then these nodes
    # fail and the others return. `three` has never seen the timeline of `two`.
    cluster.start(readers=2)
    commit_rows(cluster, cluster.one, 5)
    wait_until(lambda: cluster.query_value(cluster.three, COUNT_SQL) == 5, "the other reader has all rows")
    for node in NODE_NAMES[:3]:
        cluster.plane.nodes.inject_fault(node, "kill")
    cut_off_reader(cluster, cluster.three)
    cluster.plane.promote(cluster.two, cluster.one)
    assert timeline(cluster, cluster.two) == 2
    with cluster.plane.connect(cluster.two.resource_id) as admin:
        admin.execute("CREATE TABLE never_acknowledged (i int)")
    for node in NODE_NAMES[3:]:
        cluster.plane.nodes.inject_fault(node, "kill")
    for node in NODE_NAMES[:3]:
        cluster.plane.nodes.clear_fault(node)
    cluster.plane.kill(cluster.two.resource_id)
    cluster.plane.promote(cluster.three, cluster.two)
    assert timeline(cluster, cluster.three) == 3
    for node in NODE_NAMES[3:]:
        cluster.plane.nodes.clear_fault(node)
    cluster.plane.volume_monitor.reconcile(0.0)
    commit_rows(cluster, cluster.three, 5)
    for reader in (cluster.one, cluster.two):
        cluster.plane.start_reader(reader, cluster.three)
        assert cluster.query_value(reader, COUNT_SQL) == 10


def test_promotion_resumes_on_same_timeline_after_crash_before_history_file(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    commit_rows(cluster, cluster.one, 5)
    interrupt_promotion(cluster, monkeypatch, "catch_up_from_folders")
    cluster.plane.kill(cluster.two.resource_id)
    # Recreate the files that PostgreSQL leaves if it is killed during a promotion: a segment of the new timeline, but
    # no signal file and no history file.
    data = cluster.plane.layout.data_dir(cluster.two.name)
    newest = max(file for file in (data / "pg_wal").iterdir() if file.name.startswith("00000001"))
    (data / "pg_wal" / f"00000002{newest.name[8:]}").write_bytes(newest.read_bytes())
    (data / "pg_wal" / f"00000002{newest.name[8:]}").chmod(0o600)
    (data / STANDBY_SIGNAL).unlink()
    cluster.plane.promote(cluster.two, cluster.one)
    assert timeline(cluster, cluster.two) == 2
    commit_rows(cluster, cluster.two, 5)
    assert cluster.query_value(cluster.two, COUNT_SQL) == 10
