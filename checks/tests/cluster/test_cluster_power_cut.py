"""The machine loses its power: what instances had not flushed is torn, and the volume has all that was acknowledged."""

from __future__ import annotations

import random
import threading
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from aurora_lab.cli.torture.power_failure import simulate_power_failure
from aurora_lab.emulator.dataplane import power_cut, wal_archiver
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, NoReadQuorumError
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.wal_archiver import WalArchiver
from aurora_lab.emulator.dataplane.wal_files import complete_segments
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, wait_until
from support.live.cluster_actions import wait_for_storage_nodes

SEEDS = (1, 2, 3)

pytestmark = pytest.mark.ci("the volume after crashes", unless="aurora_lab/emulator/dataplane/")


def lose_power(cluster: DataPlaneCluster, seed: int) -> None:
    """End everything at once, tear what was never flushed, and start the machine again."""
    for instance in (cluster.one, cluster.two):
        cluster.plane.kill(instance.resource_id)
    cluster.plane.nodes.stop()
    cluster.plane.close()
    assert simulate_power_failure(cluster.folder, random.Random(seed)) > 100
    cluster.plane = cluster.new_plane()


@pytest.mark.parametrize("seed", SEEDS)
def test_nothing_acknowledged_is_lost_and_no_torn_page_is_read(cluster: DataPlaneCluster, seed: int) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE told (n int PRIMARY KEY, filler text)")
    cluster.query(cluster.one, "CREATE EXTENSION amcheck")
    cluster.plane.volume_monitor.reconcile(60.0)
    told: list[int] = []

    def write() -> None:
        try:
            with cluster.connect(cluster.one) as connection:
                for number in range(1_000_000):
                    connection.execute("INSERT INTO told VALUES (%s, repeat('x', 500))", (number,))
                    told.append(number)
        except psycopg.OperationalError:
            return  # The power is gone.

    session = threading.Thread(target=write, daemon=True)
    session.start()
    wait_until(lambda: len(told) >= 100 * seed, "there is load")
    lose_power(cluster, seed)
    session.join(20)
    cluster.plane.start_writer(cluster.one)
    rows = {n for (n,) in cluster.query(cluster.one, "SELECT n FROM told WHERE length(filler) = 500")}
    assert set(told) <= rows
    cluster.query(cluster.one, "SELECT bt_index_check('told_pkey', true)")
    cluster.query(cluster.one, "INSERT INTO told VALUES (-1, 'written since')")
    cluster.plane.start_reader(cluster.two, cluster.one)
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT filler FROM told WHERE n = -1") == "written since",
        "the reader has been made anew",
    )
    layout = cluster.plane.layout
    assert not [*layout.instances.glob("*.old-*"), *layout.volume.glob("*.old-*")]


def test_a_reader_may_be_the_first_to_open_it(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE told AS SELECT 7 AS n")
    cluster.plane.volume_monitor.reconcile(60.0)
    lose_power(cluster, 4)
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT n FROM told") == 7


def test_it_waits_for_a_read_quorum_and_changes_nothing(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE told AS SELECT 7 AS n")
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
    assert cluster.query_value(cluster.one, "SELECT n FROM told") == 7


def test_a_volume_that_nobody_has_opened(cluster: DataPlaneCluster) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    lose_power(cluster, 6)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT current_database()") == DATABASE


def test_processes_that_die_cost_no_rebuilding(cluster: DataPlaneCluster) -> None:
    cluster.start()
    made = cluster.plane.layout.data_dir(cluster.one.name).stat().st_ino
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    assert cluster.plane.layout.data_dir(cluster.one.name).stat().st_ino == made


def test_a_region_that_dies_meanwhile_goes_on(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE told AS SELECT 7 AS n")
    cluster.plane.volume_monitor.reconcile(60.0)
    lose_power(cluster, 7)
    for step in ("rebuild_standby_from_volume", "_finish_promotion", "power_cut.remove_invalidated_data"):
        with monkeypatch.context() as dying:
            dying.setattr(f"aurora_lab.emulator.dataplane.replica_promotion.{step}", died)
            with pytest.raises(KilledError):
                cluster.plane.start_writer(cluster.one)
        assert cluster.plane.has_volume()
        cluster.plane.close()
        cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT n FROM told") == 7
    assert not power_cut.invalidate_after_reboot(
        cluster.plane.servers, cluster.plane.nodes, cluster.plane.backup
    )


def test_what_has_no_storage_nodes_flushes_its_own_files(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.template.ensure_data_dir()
    flushed: list[tuple[Path, bool]] = []
    flush = cluster.runtime.flush

    def noted(folder: Path, *, below: bool = True) -> None:
        flushed.append((folder.parent if below else folder, below))
        flush(folder, below=below)

    monkeypatch.setattr(cluster.runtime, "flush", noted)
    plane = RdsInstancePlane(
        cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password
    )
    cluster.plane, layout = plane, plane.layout
    plane.create_volume(MASTER, DATABASE)
    assert flushed == [(layout.volume, True), (layout.volume, False)], "all that was copied, then its name"
    plane.start_writer(cluster.one)
    assert flushed[2:] == [(layout.instances, False)]
    plane.start_reader(cluster.two, cluster.one)
    assert flushed[3:] == [(layout.instances, True), (layout.instances, False)]
    for instance in (cluster.one, cluster.two):
        assert cluster.query_value(instance, "SHOW fsync") == "on"


class KilledError(Exception):
    """The region's process was killed."""


def died(*_arguments: object, **_options: object) -> None:
    raise KilledError


def test_what_was_flushed_is_whole_under_any_name(tmp_path: Path) -> None:
    """A copy of the backup's base begins as second names of its files."""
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
def test_a_base_has_nothing_that_the_next_writer_does_not_know(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch, release: str
) -> None:
    if release == "earlier":
        # Its bases had all log that there was.
        monkeypatch.setattr(
            WalArchiver, "_last_durable_segment", lambda _self, copies: complete_segments(copies)[-1].name
        )
        monkeypatch.setattr(wal_archiver, "PARTIAL_SUFFIX", "none")
    cluster.start(readers=1)
    plane, archive = cluster.plane, cluster.plane.backup.archive
    cluster.query(cluster.one, "CREATE TABLE told AS SELECT 7 AS n")
    with plane.connect(cluster.one.resource_id) as administrator:
        administrator.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    plane.volume_monitor.reconcile(60.0)
    # Three storage nodes and the reader get nothing of what is written now, and so it is never acknowledged.
    # (20 MB: the reader still finds a few in the buffers of its connection when it goes on.)
    behind, ahead = ("a1", "b1", "c1"), ("a2", "b2", "c2")
    for node in behind:
        plane.nodes.inject_fault(node, "pause")
    plane.freeze(cluster.two.resource_id)
    for _ in range(28):  # in sessions that each write too little to be held back
        with closing(cluster.connect(cluster.one, autocommit=False)) as connection:
            connection.execute("CREATE TABLE junk AS SELECT repeat('x', 500) FROM generate_series(1, 1400)")
    wait_for_storage_nodes(cluster, cluster.one, ahead)
    plane.backup.archive_commits(cluster.one.name)
    plane.backup.create_base_backup()
    made = archive.manifest().bases[-1]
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
    cluster.query(cluster.two, "INSERT INTO told VALUES (8)")
    plane.volume_monitor.reconcile(60.0)
    assert (made in archive.manifest().bases) == (release == "now")
    lose_power(cluster, 8)
    cluster.plane.promote(cluster.two, None)
    assert cluster.query(cluster.two, "SELECT n FROM told ORDER BY n") == [(7,), (8,)]
