"""Recovery after a power cut: the instances' unflushed files are torn, and no acknowledged commit is lost."""

import random
import threading
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from aurora_lab.emulator.dataplane import power_cut, wal_archiver
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, NoReadQuorumError
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.wal_archiver import WalArchiver
from aurora_lab.emulator.dataplane.wal_files import complete_segments
from aurora_lab.harness.torture.power_failure import simulate_power_failure
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, wait_until
from support.live.cluster_actions import wait_for_storage_nodes

SEEDS = (1, 2, 3)

pytestmark = pytest.mark.slow


def lose_power(cluster: DataPlaneCluster, seed: int) -> None:
    """Kill all servers, tear the files that weren't flushed, and simulate a reboot."""
    for instance in (cluster.one, cluster.two):
        cluster.plane.kill(instance.resource_id)
    cluster.plane.nodes.stop()
    cluster.plane.close()
    assert simulate_power_failure(cluster.folder, random.Random(seed)) > 100
    cluster.plane = cluster.new_plane()


@pytest.mark.extended
@pytest.mark.parametrize("seed", SEEDS)
def test_power_cut_under_load_loses_no_commit_and_corrupts_no_page(
    cluster: DataPlaneCluster, seed: int
) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE acknowledged (n int PRIMARY KEY, filler text)")
    cluster.query(cluster.one, "CREATE EXTENSION amcheck")
    cluster.plane.volume_monitor.reconcile(60.0)
    acknowledged: list[int] = []

    def write() -> None:
        try:
            with cluster.connect(cluster.one) as connection:
                for number in range(1_000_000):
                    connection.execute("INSERT INTO acknowledged VALUES (%s, repeat('x', 500))", (number,))
                    acknowledged.append(number)
        except psycopg.OperationalError:
            return  # The power is gone.

    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    wait_until(lambda: len(acknowledged) >= 100 * seed, "enough inserts have been acknowledged")
    lose_power(cluster, seed)
    thread.join(20)
    cluster.plane.start_writer(cluster.one)
    rows = {n for (n,) in cluster.query(cluster.one, "SELECT n FROM acknowledged WHERE length(filler) = 500")}
    assert set(acknowledged) <= rows
    cluster.query(cluster.one, "SELECT bt_index_check('acknowledged_pkey', true)")
    cluster.query(cluster.one, "INSERT INTO acknowledged VALUES (-1, 'written since')")
    cluster.plane.start_reader(cluster.two, cluster.one)
    wait_until(
        lambda: (
            cluster.query_value(cluster.two, "SELECT filler FROM acknowledged WHERE n = -1")
            == "written since"
        ),
        "the reader has been recreated",
    )
    layout = cluster.plane.layout
    assert not [*layout.instances.glob("*.old-*"), *layout.volume.glob("*.old-*")]


def test_reader_can_be_promoted_after_power_cut(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE acknowledged AS SELECT 7 AS n")
    cluster.plane.volume_monitor.reconcile(60.0)
    lose_power(cluster, 4)
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT n FROM acknowledged") == 7


def test_recovery_without_read_quorum_fails_and_keeps_volume(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE acknowledged AS SELECT 7 AS n")
    cluster.plane.volume_monitor.reconcile(60.0)
    lose_power(cluster, 5)
    for node in NODE_NAMES[:4]:
        cluster.plane.nodes.inject_fault(node, "kill")
    with pytest.raises(NoReadQuorumError):
        cluster.plane.start_writer(cluster.one)
    assert cluster.plane.has_volume()
    for node in NODE_NAMES[:4]:
        cluster.plane.nodes.clear_fault(node)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT n FROM acknowledged") == 7


def test_volume_that_never_had_an_instance_survives_power_cut(cluster: DataPlaneCluster) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    lose_power(cluster, 6)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT current_database()") == DATABASE


def test_killed_writer_keeps_its_data_dir_without_power_cut(cluster: DataPlaneCluster) -> None:
    cluster.start()
    inode = cluster.plane.layout.data_dir(cluster.one.name).stat().st_ino
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    assert cluster.plane.layout.data_dir(cluster.one.name).stat().st_ino == inode


@pytest.mark.extended
def test_recovery_resumes_after_region_is_killed_at_each_step(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE acknowledged AS SELECT 7 AS n")
    cluster.plane.volume_monitor.reconcile(60.0)
    lose_power(cluster, 7)
    for step in ("rebuild_standby_from_volume", "_finish_promotion", "power_cut.remove_invalidated_data"):
        with monkeypatch.context() as patch:
            patch.setattr(f"aurora_lab.emulator.dataplane.replica_promotion.{step}", raise_killed)
            with pytest.raises(KilledError):
                cluster.plane.start_writer(cluster.one)
        assert cluster.plane.has_volume()
        cluster.plane.close()
        cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT n FROM acknowledged") == 7
    assert not power_cut.invalidate_after_reboot(
        cluster.plane.servers, cluster.plane.nodes, cluster.plane.backup
    )


@pytest.mark.extended
def test_rds_instance_flushes_new_data_dirs_and_runs_with_fsync(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.template.ensure_data_dir()
    flushed: list[tuple[Path, bool]] = []
    flush = cluster.runtime.flush

    def record_flush(folder: Path, *, recursive: bool = True) -> None:
        flushed.append((folder.parent if recursive else folder, recursive))
        flush(folder, recursive=recursive)

    monkeypatch.setattr(cluster.runtime, "flush", record_flush)
    plane = RdsInstancePlane(
        cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password
    )
    cluster.plane, layout = plane, plane.layout
    plane.create_volume(MASTER, DATABASE)
    assert flushed == [(layout.volume, True), (layout.volume, False)], (
        "the copied files are flushed first, then the folder's entry"
    )
    plane.start_writer(cluster.one)
    assert flushed[2:] == [(layout.instances, False)]
    plane.start_reader(cluster.two, cluster.one)
    assert flushed[3:] == [(layout.instances, True), (layout.instances, False)]
    for instance in (cluster.one, cluster.two):
        assert cluster.query_value(instance, "SHOW fsync") == "on"


class KilledError(Exception):
    """The region's process was killed."""


def raise_killed(*_arguments: object, **_options: object) -> None:
    raise KilledError


def test_simulated_power_failure_spares_hard_links_to_flushed_files(tmp_path: Path) -> None:
    """A copy of a base backup starts as hard links to its files."""
    (tmp_path / "bases").mkdir()
    flushed = tmp_path / "bases" / "pg_control"
    flushed.write_text("whole")
    volume, instance = tmp_path / "shop" / "volume", tmp_path / "shop" / "instances" / "db-1.new-a"
    for folder in (volume, instance):
        folder.mkdir(parents=True)
    (volume / "boot.json").write_text("{}")
    (instance / "pg_control").hardlink_to(flushed)
    (instance / "own").write_text("torn")
    for seed in range(20):
        simulate_power_failure(tmp_path, random.Random(seed))
    assert flushed.read_text() == "whole"
    assert not (instance / "own").exists()


@pytest.mark.parametrize("release", ["now", "earlier"])
def test_base_backup_with_unacknowledged_wal_is_never_used_for_recovery(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch, release: str
) -> None:
    if release == "earlier":
        # A base backup that includes WAL that wasn't durable yet.
        monkeypatch.setattr(
            WalArchiver, "_last_durable_segment", lambda _self, copies: complete_segments(copies)[-1].name
        )
        monkeypatch.setattr(wal_archiver, "PARTIAL_SUFFIX", "none")
    cluster.start(readers=1)
    plane, archive = cluster.plane, cluster.plane.backup.archive
    cluster.query(cluster.one, "CREATE TABLE acknowledged AS SELECT 7 AS n")
    with plane.connect(cluster.one.resource_id) as admin:
        admin.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    plane.volume_monitor.reconcile(60.0)
    # Three storage nodes and the reader miss the following writes, so these are never acknowledged. They amount to 20
    # MB, because the reader still finds a few MB in its socket's buffers when it is thawed.
    behind, ahead = ("a1", "b1", "c1"), ("a2", "b2", "c2")
    for node in behind:
        plane.nodes.inject_fault(node, "pause")
    plane.freeze(cluster.two.resource_id)
    for _ in range(28):  # Each session writes too little to be throttled.
        with closing(cluster.connect(cluster.one, autocommit=False)) as connection:
            connection.execute("CREATE TABLE junk AS SELECT repeat('x', 500) FROM generate_series(1, 1400)")
    wait_for_storage_nodes(cluster, cluster.one, ahead)
    plane.backup.archive_commits(cluster.one.name)
    plane.backup.create_base_backup()
    base = archive.manifest().bases[-1]
    plane.kill(cluster.one.resource_id)
    for node in ahead:
        plane.nodes.inject_fault(node, "destroy")
    for node in behind:
        plane.nodes.clear_fault(node)
    plane.thaw(cluster.two.resource_id)
    plane.promote(cluster.two, cluster.one)
    for node in ahead:
        plane.nodes.clear_fault(node)

    def all_in_sync() -> bool:
        plane.volume_monitor.reconcile(0.0)
        return {node.state for node in plane.volume_monitor.status().nodes} == {"in-sync"}

    wait_until(all_in_sync, "the lost storage nodes are rebuilt")
    cluster.query(cluster.two, "INSERT INTO acknowledged VALUES (8)")
    plane.volume_monitor.reconcile(60.0)
    assert (base in archive.manifest().bases) == (release == "now")
    lose_power(cluster, 8)
    cluster.plane.promote(cluster.two, None)
    assert cluster.query(cluster.two, "SELECT n FROM acknowledged ORDER BY n") == [(7,), (8,)]
