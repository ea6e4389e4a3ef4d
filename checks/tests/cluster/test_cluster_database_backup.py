"""The continuous backup of an RDS instance or a DSQL cluster: a restore is complete, or it fails."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import archive, database, log_copies
from aurora_lab.emulator.dataplane.archive import BackupError
from aurora_lab.emulator.dataplane.database import DatabaseBackup, DatabasePlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError, Source
from support.small_cluster import DATABASE, MASTER, Ground, SmallCluster

pytestmark = pytest.mark.ci("long scenes", unless="aurora_lab/emulator/dataplane/")
SLOTS = "SELECT slot_name FROM pg_replication_slots"


class Instance:
    """An RDS instance with a table, and its backup."""

    def __init__(self, ground: Ground, cluster: SmallCluster, images: Path) -> None:
        self.ground, self.cluster, self.images = ground, cluster, images
        self.plane = cluster.plane = DatabasePlane(
            cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password
        )
        self.backup = DatabaseBackup(cluster.runtime, self.plane, cluster.folder / "its")
        self.primary = cluster.one
        self.plane.create_volume(MASTER, DATABASE)
        self.backup.begin()
        self.plane.start_writer(self.primary)
        cluster.ask(self.primary, "CREATE TABLE t (i int)")
        self.backup.tend(self.primary.name, 0.0)

    def write(self, *numbers: int) -> float:
        """Commit each number in a segment of its own. Returns a moment after the last."""
        with self.plane.connect(self.primary.name, dbname=DATABASE) as administrator:
            for each in numbers:
                administrator.execute("SELECT pg_switch_wal()")
                administrator.execute("SET synchronous_commit = on")
                administrator.execute("INSERT INTO t VALUES (%s)", (each,))
        return time.time()

    def checkpoint(self, *servers: InstanceSpec) -> None:
        for server in servers * 2:
            self.plane.servers.sessions.rows(server.name, "CHECKPOINT", seconds=60.0)

    def lose_a_segment(self) -> None:
        """Remove the newest finished segment from the primary, before the backup has it."""
        sql = "SELECT pg_walfile_name(pg_current_wal_lsn() - 1048576)"
        ((lost,),) = self.plane.servers.sessions.rows(self.primary.name, sql)
        (self.plane.layout.data(self.primary.name) / "pg_wal" / lost).unlink()

    def export(self, until: float | None) -> Path:
        image = self.images / str(time.time())
        self.backup.export(image, self.primary.name, until)
        return image

    def restore(self, until: float | None, image: Path | None = None) -> list[int]:
        with self.ground.heir(self.cluster) as other:
            other.plane.restore_volume(Source(image or self.export(until), until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            return [row[0] for row in other.ask(other.one, "SELECT i FROM t ORDER BY i")]


@pytest.fixture
def instance(embedded_ground: Ground, cluster: SmallCluster, image: Path) -> Instance:
    return Instance(embedded_ground, cluster, image)


def test_wal_written_during_a_new_base_backup_is_archived(
    instance: Instance, monkeypatch: pytest.MonkeyPatch
) -> None:
    base_backup, moments = archive.base_backup, []

    def after_more_commits(*arguments: Any) -> str:
        moments.append(instance.write(4, 5))
        return base_backup(*arguments)

    monkeypatch.setattr(archive, "base_backup", after_more_commits)
    monkeypatch.setattr(archive.Archive, "is_worth_a_base", lambda *_: True)
    instance.write(1, 2, 3)
    instance.backup.tend(instance.primary.name, 0.0)
    instance.write(6)
    assert len(instance.backup.archive.contents().bases) == 2
    assert instance.restore(moments[0]) == [1, 2, 3, 4, 5]


@pytest.mark.parametrize("how", ["stop", "kill"])
def test_a_source_that_does_not_run_is_restored_with_its_last_commits(instance: Instance, how: str) -> None:
    moment = instance.write(1, 2)
    instance.write(3)
    getattr(instance.plane, how)(instance.primary.name)
    assert instance.restore(moment) == [1, 2]
    assert instance.restore(None) == [1, 2, 3]


def test_a_burst_beyond_wal_keep_size_and_a_failover_leave_no_gap(instance: Instance) -> None:
    plane, one, two = instance.plane, instance.cluster.one, instance.cluster.two
    plane.start_reader(two, one)
    plane.set_synchronous(one.name, two.name)
    instance.backup.tend(one.name, 0.0, [two.name])
    bases = instance.backup.archive.contents().bases
    moment = instance.write(*range(80))
    instance.checkpoint(one, two)
    plane.fail_over(two, one, planned=False)
    with pytest.raises(NotReachableError, match="waits for the failover"):
        instance.export(None)
    instance.primary = two
    instance.write(80)
    instance.checkpoint(two)
    instance.backup.tend(two.name, 0.0)
    assert instance.backup.archive.contents().bases[0] == bases[0]
    assert instance.restore(moment) == list(range(80))
    assert instance.restore(None) == list(range(81))


@pytest.mark.parametrize("damage", ["missing segment", "corrupt segment", "short partial", "missing partial"])
def test_a_replay_that_stops_short_is_an_error(instance: Instance, damage: str) -> None:
    moment = instance.write(1, 2, 3)
    image = instance.export(moment)
    (partial,) = image.glob("log/*.partial")
    file = partial if "partial" in damage else log_copies.finished(image / "log")[-1]
    content = file.read_bytes()
    file.unlink()  # It is a link to the backup's file.
    if "missing" not in damage:
        file.write_bytes(content[:64].ljust(len(content), b"\0"))
    for until in (moment, None):
        with pytest.raises(BackupError, match="committed rows would be missing"):
            instance.restore(until, image)


def test_lost_wal_starts_the_backup_over_and_says_so(instance: Instance) -> None:
    server, emitted = instance.primary.name, list[str]()
    before = instance.write(1, 2, 3)
    instance.lose_a_segment()
    instance.backup.tend(server, 0.0)
    instance.backup.archive.report_shrinking(0.0, emitted.append)
    earliest, _ = instance.backup.archive.window() or (0.0, 0.0)
    assert earliest > before
    assert emitted == [archive.shrinking_message(earliest, archive.MISSING_LOG)]
    assert instance.restore(earliest) == [1, 2, 3]


def test_a_restore_accepted_while_the_backup_starts_over_gets_its_moment(
    instance: Instance, monkeypatch: pytest.MonkeyPatch
) -> None:
    base_backup, moment = archive.base_backup, instance.write(1)
    instance.backup.tend(instance.primary.name, 0.0)
    instance.write(2, 3, 4)
    instance.lose_a_segment()

    def while_a_restore_is_accepted(*arguments: Any) -> str:
        instance.backup.archive.in_use = lambda: True
        return base_backup(*arguments)

    monkeypatch.setattr(archive, "base_backup", while_a_restore_is_accepted)
    assert not instance.backup.tend(instance.primary.name, 0.0)
    assert instance.restore(moment) == [1]


def test_the_slot_follows_the_archive_and_goes_with_it(instance: Instance) -> None:
    server, sessions = instance.primary.name, instance.plane.servers.sessions
    instance.write(1, 2, 3)
    instance.backup.tend(server, 0.0)
    ((slot, restart),) = sessions.rows(
        server, "SELECT slot_name, restart_lsn - '0/0' FROM pg_replication_slots"
    )
    assert (slot, restart) == (database.SLOT, instance.backup.archive.contents().end_lsn >> 20 << 20)
    instance.backup.delete([server])
    assert sessions.rows(server, SLOTS) == []
