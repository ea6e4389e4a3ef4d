"""Log that is gone: storage nodes that ask for it, upgrades that stop, bases of another database system."""

from __future__ import annotations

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


def fall_behind(cluster: DataPlaneCluster) -> None:
    """Write more than the storage nodes have got, as on a busy machine, and stop the writer."""
    cluster.plane.nodes.stop()
    with cluster.plane.connect(cluster.one.resource_id, DATABASE) as administrator:
        for _ in range(3):
            administrator.execute("CREATE TABLE IF NOT EXISTS late (n int, filler text)")
            administrator.execute(
                f"INSERT INTO late SELECT n, repeat('x', 60) FROM generate_series(1, {ROWS}) n"
            )
            administrator.execute("SELECT pg_switch_wal()")
    cluster.plane.stop(cluster.one.resource_id)


def start_again(cluster: DataPlaneCluster) -> PostgreSqlPlane:
    """The plane as a region has it that was started anew."""
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    return cluster.plane


def is_well(cluster: DataPlaneCluster) -> None:
    """The cluster has all rows, acknowledges a commit, and its backup is whole again."""
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM late") == 3 * ROWS
    cluster.query(cluster.one, "INSERT INTO late VALUES (0)")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    cluster.plane.backup.reconcile(0.0)
    assert not cluster.plane.backup.archive.has_gap()


def test_nodes_begin_anew_where_nobody_has_the_log_that_they_ask_for(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    """As releases before this one have left clusters whose upgrade had failed."""
    cluster.start()
    wait_for_storage_nodes(cluster, cluster.one)
    fall_behind(cluster)
    log = cluster.plane.layout.data_dir(cluster.one.name) / "pg_wal"
    kept = sorted(log.glob("0" * 7 + "?" * 17))[-2:]
    for segment in log.glob("0" * 7 + "?" * 17):
        if segment not in kept:
            segment.unlink()
    start_again(cluster)
    cluster.plane.start_writer(cluster.one)
    is_well(cluster)
    assert not cluster.plane.nodes.records.rebuilding_nodes()
    cluster.plane.export_image(export_folder)
    with embedded_cluster_factory.restored_cluster(cluster, export_folder) as other:
        assert other.query_value(other.one, "SELECT count(*) FROM late") == 3 * ROWS + 1


def test_a_server_that_is_not_upgraded_keeps_the_log_that_its_nodes_want(
    cluster: DataPlaneCluster, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE VIEW written AS SELECT wal_write FROM pg_stat_wal")
    newer = EmbeddedRuntime(ensure_binaries("18"))
    prepared = upgrading.create_target_data_dir(cluster.plane.servers, newer)
    fall_behind(cluster)
    logs = cluster.folder / "said"
    with pytest.raises(upgrading.UpgradeError, match=r"VIEW public.written in the database shop.*wal_write"):
        upgrading.run_pg_upgrade(cluster.plane.servers, newer, prepared, cluster.one.name, logs)
    assert not prepared.parent.exists()
    cluster.plane.start_writer(cluster.one)
    is_well(cluster)
    assert not [record for record in caplog.records if "was rebuilt from the WAL" in record.message]


def test_a_base_of_another_database_system_is_none(cluster: DataPlaneCluster) -> None:
    """A template that was removed, and made again under its name, is not what an older volume was made from."""
    cluster.start()
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    (base,) = cluster.plane.backup.archive.manifest().bases
    assert not start_again(cluster).backup.archive.has_gap()
    other = cluster.folder / "other"
    cluster.runtime.copy_tree(Path(base.data), other)
    with (other / "global" / "pg_control").open("r+b") as control:
        control.write(b"another!")
    record = cluster.plane.backup.archive.folder / "backup.json"
    record.write_text(record.read_text().replace(base.data, str(other)))
    plane = start_again(cluster)
    assert plane.backup.archive.has_gap()
    plane.backup.reconcile(0.0)
    assert not plane.backup.archive.has_gap()
    shutil.rmtree(other)


@pytest.mark.parametrize("version", OFFERED_VERSIONS)
def test_what_hopeless_nodes_say_are_the_words_of_postgresql(version: str) -> None:
    programs = ensure_binaries(version)
    for server in programs.folder.parent.rglob("postgres"):
        if (program := server.read_bytes()).startswith(b"\x7fELF"):
            said = programs.path("pg_receivewal").read_bytes() + program
            assert [words for words in UNRECOVERABLE_ERRORS if words.encode() not in said] == []
