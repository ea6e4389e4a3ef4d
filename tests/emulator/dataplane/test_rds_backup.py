"""WAL archiving for an RDS instance or a DSQL cluster: a restore is complete, or it fails."""

import time
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import rds_backup, wal_archive, wal_files, wal_replay
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError, RestoreSource
from support.live.cluster import DATABASE, MASTER, ClusterFactory, DataPlaneCluster

pytestmark = pytest.mark.slow
SLOTS_SQL = "SELECT slot_name FROM pg_replication_slots"


class BackedUpInstance:
    """An RDS instance with a table and a WAL archiver."""

    def __init__(self, factory: ClusterFactory, cluster: DataPlaneCluster, images: Path) -> None:
        self.factory, self.cluster, self.images = factory, cluster, images
        self.plane = cluster.plane = RdsInstancePlane(
            cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password
        )
        self.backup = RdsWalArchiver(cluster.runtime, self.plane, cluster.folder / "its")
        self.primary = cluster.one
        self.plane.create_volume(MASTER, DATABASE)
        self.backup.initialize()
        self.plane.start_writer(self.primary)
        cluster.query(self.primary, "CREATE TABLE t (i int)")
        self.backup.reconcile(self.primary.name, 0.0)

    def write(self, *numbers: int) -> float:
        """Commit each number in its own segment. Return a time after the last commit."""
        with self.plane.connect(self.primary.name, dbname=DATABASE) as admin:
            for each in numbers:
                admin.execute("SELECT pg_switch_wal()")
                admin.execute("SET synchronous_commit = on")
                admin.execute("INSERT INTO t VALUES (%s)", (each,))
        return time.time()

    def checkpoint(self, *servers: InstanceSpec) -> None:
        for server in servers * 2:
            self.plane.servers.sessions.query(server.name, "CHECKPOINT", seconds=60.0)

    def lose_a_segment(self) -> None:
        """Delete the primary's newest complete segment before it is archived."""
        sql = "SELECT pg_walfile_name(pg_current_wal_lsn() - 1048576)"
        ((lost,),) = self.plane.servers.sessions.query(self.primary.name, sql)
        (self.plane.layout.data_dir(self.primary.name) / "pg_wal" / lost).unlink()

    def export(self, until: float | None) -> Path:
        image = self.images / str(time.time())
        self.backup.export_image(image, self.primary.name, until)
        return image

    def restore(self, until: float | None, image: Path | None = None) -> list[int]:
        with self.factory.restore_target(self.cluster) as other:
            other.plane.restore_volume(RestoreSource(image or self.export(until), until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            return [row[0] for row in other.query(other.one, "SELECT i FROM t ORDER BY i")]


@pytest.fixture
def instance(
    embedded_cluster_factory: ClusterFactory, cluster: DataPlaneCluster, export_folder: Path
) -> BackedUpInstance:
    return BackedUpInstance(embedded_cluster_factory, cluster, export_folder)


def test_wal_archiving_includes_wal_written_during_base_backup(
    instance: BackedUpInstance, monkeypatch: pytest.MonkeyPatch
) -> None:
    base_backup, moments = wal_replay.take_base_backup, []

    def commit_then_back_up(*arguments: Any) -> str:
        moments.append(instance.write(4, 5))
        return base_backup(*arguments)

    monkeypatch.setattr(wal_replay, "take_base_backup", commit_then_back_up)
    monkeypatch.setattr(wal_archive.BackupArchive, "is_base_backup_due", lambda *_: True)
    instance.write(1, 2, 3)
    instance.backup.reconcile(instance.primary.name, 0.0)
    instance.write(6)
    assert len(instance.backup.archive.manifest().bases) == 2
    assert instance.restore(moments[0]) == [1, 2, 3, 4, 5]


@pytest.mark.extended
@pytest.mark.parametrize("method", ["stop", "kill"])
def test_stopped_or_killed_source_is_restored_with_its_last_commits(
    instance: BackedUpInstance, method: str
) -> None:
    moment = instance.write(1, 2)
    instance.write(3)
    getattr(instance.plane, method)(instance.primary.name)
    assert instance.restore(moment) == [1, 2]
    assert instance.restore(None) == [1, 2, 3]


def test_wal_archiving_has_no_gap_after_write_burst_and_failover(instance: BackedUpInstance) -> None:
    plane, one, two = instance.plane, instance.cluster.one, instance.cluster.two
    plane.start_reader(two, one)
    plane.set_synchronous_standby(one.name, two.name)
    instance.backup.reconcile(one.name, 0.0, [two.name])
    bases = instance.backup.archive.manifest().bases
    moment = instance.write(*range(80))
    instance.checkpoint(one, two)
    plane.fail_over(two, one, planned=False)
    with pytest.raises(NotReachableError, match="waits for the failover"):
        instance.export(None)
    instance.primary = two
    instance.write(80)
    instance.checkpoint(two)
    instance.backup.reconcile(two.name, 0.0)
    assert instance.backup.archive.manifest().bases[0] == bases[0]
    assert instance.restore(moment) == list(range(80))
    assert instance.restore(None) == list(range(81))


@pytest.mark.parametrize("damage", ["missing segment", "corrupt segment", "short partial", "missing partial"])
def test_restore_fails_when_wal_segment_is_missing_or_corrupt(
    instance: BackedUpInstance, damage: str
) -> None:
    moment = instance.write(1, 2, 3)
    image = instance.export(moment)
    (partial,) = image.glob("log/*.partial")
    file = partial if "partial" in damage else wal_files.complete_segments(image / "log")[-1]
    content = file.read_bytes()
    file.unlink()  # It is a hard link to the archived file.
    if "missing" not in damage:
        file.write_bytes(content[:64].ljust(len(content), b"\0"))
    for until in (moment, None):
        with pytest.raises(BackupError, match="committed rows would be missing"):
            instance.restore(until, image)


def test_lost_wal_restarts_backup_and_emits_event(instance: BackedUpInstance) -> None:
    server, emitted = instance.primary.name, list[str]()
    before = instance.write(1, 2, 3)
    instance.lose_a_segment()
    instance.backup.reconcile(server, 0.0)
    instance.backup.archive.emit_shrink_event(0.0, emitted.append)
    earliest, _ = instance.backup.archive.restore_window() or (0.0, 0.0)
    assert earliest > before
    assert emitted == [wal_archive.format_shrink_message(earliest, wal_archive.MISSING_WAL_REASON)]
    assert instance.restore(earliest) == [1, 2, 3]


def test_restore_accepted_while_backup_restarts_keeps_its_target_time(
    instance: BackedUpInstance, monkeypatch: pytest.MonkeyPatch
) -> None:
    base_backup, moment = wal_replay.take_base_backup, instance.write(1)
    instance.backup.reconcile(instance.primary.name, 0.0)
    instance.write(2, 3, 4)
    instance.lose_a_segment()

    def accept_restore_then_back_up(*arguments: Any) -> str:
        instance.backup.archive.has_pending_restore = lambda: True
        return base_backup(*arguments)

    monkeypatch.setattr(wal_replay, "take_base_backup", accept_restore_then_back_up)
    assert not instance.backup.reconcile(instance.primary.name, 0.0)
    assert instance.restore(moment) == [1]


def test_replication_slot_advances_with_archive_and_is_dropped_with_backup(
    instance: BackedUpInstance,
) -> None:
    server, sessions = instance.primary.name, instance.plane.servers.sessions
    instance.write(1, 2, 3)
    instance.backup.reconcile(server, 0.0)
    ((slot, restart_lsn),) = sessions.query(
        server, "SELECT slot_name, restart_lsn - '0/0' FROM pg_replication_slots"
    )
    assert (slot, restart_lsn) == (
        rds_backup.BACKUP_SLOT_NAME,
        instance.backup.archive.manifest().end_lsn >> 20 << 20,
    )
    instance.backup.delete([server])
    assert sessions.query(server, SLOTS_SQL) == []
