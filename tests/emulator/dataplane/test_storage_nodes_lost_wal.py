"""Recovery when storage nodes need WAL that is gone, or a base backup no longer matches the WAL."""

import shutil
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import upgrading
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.storage_nodes import UNRECOVERABLE_ERRORS
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.versions import OFFERED_VERSIONS, ensure_binaries
from support.live.cluster import DATABASE, ClusterFactory, DataPlaneCluster
from support.live.cluster_actions import wait_for_storage_nodes

ROWS = 20_000


def write_while_nodes_are_stopped(cluster: DataPlaneCluster) -> None:
    """Write WAL that the storage nodes don't receive, as on a busy machine, and stop the writer."""
    cluster.plane.nodes.stop()
    with cluster.plane.connect(cluster.one.resource_id, DATABASE) as admin:
        for _ in range(3):
            admin.execute("CREATE TABLE IF NOT EXISTS late (n int, filler text)")
            admin.execute(f"INSERT INTO late SELECT n, repeat('x', 60) FROM generate_series(1, {ROWS}) n")
            admin.execute("SELECT pg_switch_wal()")
    cluster.plane.stop(cluster.one.resource_id)


def restart_plane(cluster: DataPlaneCluster) -> PostgreSqlPlane:
    """Open a new plane on the same files, as a restarted region does."""
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    return cluster.plane


def assert_healthy(cluster: DataPlaneCluster) -> None:
    """Assert that the cluster has all rows and acknowledges a commit, and that its WAL archive has no gap."""
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM late") == 3 * ROWS
    cluster.query(cluster.one, "INSERT INTO late VALUES (0)")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    cluster.plane.backup.reconcile(0.0)
    assert not cluster.plane.backup.archive.has_gap()


@pytest.mark.extended
def test_nodes_are_rebuilt_when_wal_they_need_is_gone(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start()
    wait_for_storage_nodes(cluster, cluster.one)
    write_while_nodes_are_stopped(cluster)
    wal_dir = cluster.plane.layout.data_dir(cluster.one.name) / "pg_wal"
    newest_segments = sorted(wal_dir.glob("0" * 7 + "?" * 17))[-2:]
    for segment in wal_dir.glob("0" * 7 + "?" * 17):
        if segment not in newest_segments:
            segment.unlink()
    restart_plane(cluster)
    cluster.plane.start_writer(cluster.one)
    assert_healthy(cluster)
    assert not cluster.plane.nodes.records.rebuilding_nodes()
    cluster.plane.export_image(export_folder)
    with embedded_cluster_factory.restored_cluster(cluster, export_folder) as other:
        assert other.query_value(other.one, "SELECT count(*) FROM late") == 3 * ROWS + 1


@pytest.mark.extended
def test_failed_upgrade_keeps_wal_that_lagging_nodes_need(
    cluster: DataPlaneCluster, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE VIEW written AS SELECT wal_write FROM pg_stat_wal")
    newer = EmbeddedRuntime(ensure_binaries("18"))
    prepared = upgrading.create_target_data_dir(cluster.plane.servers, newer)
    write_while_nodes_are_stopped(cluster)
    logs = cluster.folder / "said"
    with pytest.raises(upgrading.UpgradeError, match=r"VIEW public.written in the database shop.*wal_write"):
        upgrading.run_pg_upgrade(cluster.plane.servers, newer, prepared, cluster.one.name, logs)
    assert not prepared.parent.exists()
    cluster.plane.start_writer(cluster.one)
    assert_healthy(cluster)
    assert not [record for record in caplog.records if "was rebuilt from the WAL" in record.message]


@pytest.mark.extended
def test_base_backup_with_other_system_identifier_counts_as_gap_and_is_replaced(
    cluster: DataPlaneCluster,
) -> None:
    """A template that was recreated under the same name is no valid base backup for an older volume."""
    cluster.start()
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    (base,) = cluster.plane.backup.archive.manifest().bases
    assert not restart_plane(cluster).backup.archive.has_gap()
    other = cluster.folder / "other"
    cluster.runtime.copy_tree(Path(base.data), other)
    with (other / "global" / "pg_control").open("r+b") as control:
        control.write(b"another!")
    manifest_file = cluster.plane.backup.archive.folder / "backup.json"
    manifest_file.write_text(manifest_file.read_text().replace(base.data, str(other)))
    plane = restart_plane(cluster)
    assert plane.backup.archive.has_gap()
    plane.backup.reconcile(0.0)
    assert not plane.backup.archive.has_gap()
    shutil.rmtree(other)


@pytest.mark.extended
@pytest.mark.parametrize("version", OFFERED_VERSIONS)
def test_unrecoverable_error_texts_occur_in_postgresql_binaries(version: str) -> None:
    binaries = ensure_binaries(version)
    for server in binaries.folder.parent.rglob("postgres"):
        if (program := server.read_bytes()).startswith(b"\x7fELF"):
            contents = binaries.path("pg_receivewal").read_bytes() + program
            assert [words for words in UNRECOVERABLE_ERRORS if words.encode() not in contents] == []
