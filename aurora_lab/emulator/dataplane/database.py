"""The servers of an RDS DB instance outside Aurora: each has the data on its own disk.

Servers are made, started and rewound as in an Aurora cluster, but replicate in another way:

    standby         receives each commit synchronously, serves no clients, and is promoted at a failover
                    (FACTS 4.1); the failed server's disk isn't read, because it may be gone with its AZ
    read replica    streams asynchronously and serves reads (FACTS 4.5); promoted, it is independent

`set_synchronous` makes commits wait for the standby once it streams, and stops that when the standby is lost.
The standby may be promoted only while commits wait for it. The setting is in `postgresql.auto.conf`, which
PostgreSQL reads last.

There are no storage nodes, so each server flushes its files (`fsync=on`), and a commit survives a power cut.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from time import time

from aurora_lab.emulator.dataplane import archive, wal
from aurora_lab.emulator.dataplane.archive import (
    LARGE_BYTES,
    MOST_LOG_BYTES,
    Archive,
    BackupError,
    Base,
    number,
)
from aurora_lab.emulator.dataplane.configuration import quote
from aurora_lab.emulator.dataplane.connections import first_line
from aurora_lab.emulator.dataplane.layout import Writership
from aurora_lab.emulator.dataplane.log_copies import HISTORY, SEGMENT_BYTES
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.quorum import NodeStatus
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError
from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.later import psycopg
from aurora_lab.emulator.runtime.patience import wait_until

log = logging.getLogger(__name__)

# Replaces the storage nodes of an RDS instance, which has none: its data are on its own disk.


class NoStorageNodes(StorageNodes):
    synchronous = ""

    def require_read_quorum(self) -> None:
        """There is no quorum."""

    def fence(self) -> None:
        """There is no node to fence."""

    def truth(self) -> Path | None:
        """There is no log except the servers' own."""

    def follow(self, writer: str) -> None:
        """There is no node to follow."""

    def await_quorum(self, writer: str, seconds: float = 0.0) -> bool:  # noqa: ARG002
        return True

    def tend(self, *_: object) -> list[str]:
        return []

    def status(self, writer: str | None, memory: bool = True) -> tuple[NodeStatus, ...]:  # noqa: ARG002
        return ()

    def stop(self) -> None:
        """There is no process to end."""


# The servers.

STOP_SECONDS = 5.0
"""How long the primary may take to stop cleanly at a planned failover; then it is killed."""
PROMOTE_SECONDS = 120.0
"""How long a standby may take to replay what it has received, and to open."""
SYNCHRONOUS_SECONDS = 10.0
"""How long a standby that streams may take to count as synchronous; it takes milliseconds."""
_IS_SYNCHRONOUS = """
    SELECT pid FROM pg_stat_replication
    WHERE application_name = %s AND sync_state = 'sync' AND flush_lsn >= %s::pg_lsn
"""
_AURORAS_OWN = (
    "SELECT oid::regprocedure FROM pg_proc "
    r"WHERE pronamespace = 'pg_catalog'::regnamespace AND proname LIKE 'aurora\_%'"
)


class DatabasePlane(PostgreSqlPlane):
    """A primary, any standby, and its read replicas. Idempotent and restartable, as ClusterPlane is."""

    nodes_kind = NoStorageNodes
    backs_up = False
    flushes = True

    def set_synchronous(self, primary: str, standby: str | None) -> None:
        """Have each commit on `primary` wait for `standby` (resource ids), or for no server if that is None.

        With None, `primary` need not have been started. With a standby, it must run, and confirm that the
        standby has every earlier commit: from then on the standby may be promoted.

        Raises NotReachableError if the standby doesn't stream; then commits don't wait.
        """
        name = primary.lower()
        self._write_own(name, standby)
        if self.servers.find(name) is not None:
            self.servers.reload(name)
        if standby is not None and not self._is_synchronous(name, standby.lower()):
            self.set_synchronous(primary, None)
            raise NotReachableError(f"The standby of {primary} does not stream.")

    def strip(self, primary: str) -> None:
        """Remove Aurora's functions, which RDS doesn't have, from every database of a new primary."""
        with self.connect(primary) as administrator:
            names = [name for (name,) in administrator.execute("SELECT datname FROM pg_database ORDER BY 1")]
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS true")
            for name in names:
                with self.connect(primary, dbname=name) as connection, connection.transaction():
                    connection.execute("SET LOCAL allow_system_table_mods = on")
                    for (function,) in connection.execute(_AURORAS_OWN.encode()).fetchall():
                        connection.execute(f"DROP FUNCTION {function} CASCADE".encode())
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS false")

    def fail_over(self, standby: InstanceSpec, primary: InstanceSpec, planned: bool) -> None:
        """Promote the synchronous standby; returns when it accepts writes.

        The primary is ended first: cleanly if `planned`, so that it sends all its log, otherwise at once. Its
        disk isn't read, because the standby has every acknowledged commit. Raises ClusterError,
        NotReachableError, ServerStartError.
        """
        name, layout, servers = standby.name, self.layout, self.servers
        if not planned and layout.writership() != Writership(name):
            # Before the lock, which may be held by a replica that is being made from this primary.
            servers.kill(primary.name)
        with self._lock:
            if layout.writership() == Writership(name):
                return
            if not layout.data(name).exists():
                raise ClusterError(f"{name} has no data and cannot be promoted.")
            layout.set_writership(Writership(layout.writership().writer, name))
            if planned:
                servers.stop(primary.name, "fast", STOP_SECONDS)
            servers.kill(primary.name)
            self._become_primary(standby)
            record = layout.record(name)
            if record is not None and record.limits:
                layout.set_limits(record.limits)
            layout.set_writership(Writership(name))

    def split_off(self, replica: InstanceSpec, target: DatabasePlane) -> None:
        """Promote a read replica and move its data to `target`, its own independent database.

        Its server is stopped, and `target` starts it again. The data stay here until the last step, a rename.
        Raises ClusterError, NotReachableError, ServerStartError.
        """
        name = replica.name
        with self._lock:
            if not target.has_volume():
                self._become_primary(replica)
                self.servers.stop(name)
                self.servers.kill(name)
                runtime, own, other = self.servers.runtime, self.layout, target.layout
                other.make()
                # Its replicas log in with the password that came along in the data.
                runtime.write(other.passfile, own.passfile.read_text(encoding="utf-8"))
                other.set_limits(own.limits().ever)
                target.servers.put(own.data(name), other.seed)
        self.remove(replica.resource_id, keep_volume=False)

    def _write_own(self, name: str, standby: str | None) -> None:
        own = {
            "synchronous_standby_names": f'"{standby.lower()}"' if standby else "",
            # Drivers recognize RDS by `rds_tools`.
            "rds.extensions": ", ".join(sorted({*self.servers.template.facts().extensions, "rds_tools"})),
        }
        data = self.layout.data(name)
        file = (data if data.exists() else self.layout.seed) / "postgresql.auto.conf"
        text = "".join(f"{key} = {quote(value)}\n" for key, value in own.items())
        self.servers.runtime.write(file, text, flush=True)

    def _is_synchronous(self, primary: str, standby: str) -> bool:
        """Wait until the standby has every commit so far, and commits wait for it; False after a timeout."""
        sessions = self.servers.sessions

        def has(position: str) -> bool:
            return bool(sessions.rows(primary, _IS_SYNCHRONOUS, standby, position))

        if not wait_until(lambda: has("0/0"), SYNCHRONOUS_SECONDS):
            return False
        ((position,),) = sessions.rows(primary, self.servers.end_of_log())
        return wait_until(lambda: has(position), SYNCHRONOUS_SECONDS)

    def _become_primary(self, spec: InstanceSpec) -> None:
        """Promote a standby with all the log that it has received."""
        # Its settings were copied from its source, whose commits may wait for a standby.
        self.set_synchronous(spec.name, None)
        if not self.servers.open_standby(spec, PROMOTE_SECONDS):
            raise ClusterError(f"{spec.identifier} was not promoted within {PROMOTE_SECONDS:g} s.")


# The continuous backup of an RDS DB instance or a DSQL cluster, for restores to any moment of the retention period.
#
# WAL is copied from the primary's own folder each second, finished segments once. A replication slot keeps the primary
# and its standby from recycling a segment before that, however far a bulk load is ahead. The backup starts with the
# template that a new instance is a copy of, or else with a base backup; after enough WAL a newer base is made, so that
# no restore has a long replay. `archive.py` describes the files.
#
# The archived WAL has no gap: a base is added, and `latest` moves on, only when all WAL before them is there. If a
# segment is lost all the same (a user may drop the slot), the backup starts over with a new base.

BASE_BYTES = 128 << 20
"""The least log between two bases."""
BULK_BYTES, KEPT_BYTES = 16 << 20, 64 << 20
"""The log that a bulk load writes between two looks, at least, and the log that a server keeps (`wal_keep_size`)."""
SLOT = "rds_backup"
STANDBY_SECONDS = 30.0
"""How long a new base waits for the synchronous standby to have its WAL."""
_POSITION = "SELECT pg_walfile_name(l), (l - '0/0')::bigint FROM pg_current_wal_lsn() AS l"
_THE_SLOT = f"FROM pg_replication_slots WHERE slot_name = '{SLOT}'"
_CREATE_SLOT = (
    f"SELECT pg_create_physical_replication_slot('{SLOT}', true) WHERE NOT EXISTS (SELECT {_THE_SLOT})"
)
_ADVANCE_SLOT = (
    f"SELECT pg_replication_slot_advance(slot_name, %s::pg_lsn) {_THE_SLOT} AND restart_lsn < %s::pg_lsn"
)
_DROP_SLOT = f"SELECT pg_drop_replication_slot(slot_name) {_THE_SLOT}"


class DatabaseBackup:
    """The backup of one instance. Safe to share between threads."""

    def __init__(self, runtime: Runtime, plane: DatabasePlane, folder: Path) -> None:
        self.archive = Archive(runtime, folder)
        self._plane = plane
        self._taking = threading.RLock()
        self._reached = ("", 0)
        """The server and the position up to which its log has been copied."""
        self._seen = 0
        """The position at the last look for a bulk load."""
        self._slots: dict[str, int] = {}
        """By server, the LSN to which its slot was last advanced."""

    def begin(self) -> None:
        """Record the template of a new instance: with all log since, it is a backup already."""
        birth = self._plane.layout.birth()
        if birth is not None and birth.first_log:
            self.archive.begin(Base(str(birth.template), birth.first_log, birth.first_log, time()))

    def retain_wal(self, servers: Sequence[str], lsn: int = 0) -> None:
        """Have these servers keep their WAL from the segment of `lsn` on. One that doesn't answer is left out."""
        lsn -= lsn % SEGMENT_BYTES
        sessions, text = self._plane.servers.sessions, wal.format_lsn(lsn)
        for server in map(str.lower, servers):
            if self._slots.get(server, -1) >= lsn:
                continue
            # The folder first: while it exists, `delete` is called when backups are turned off.
            self.archive.runtime.make_folder(self.archive.log)
            try:
                sessions.rows(server, _CREATE_SLOT)
                sessions.rows(server, _ADVANCE_SLOT, text, text)
            except ClusterError as error:
                log.debug("the backup's slot on %s stays as it is: %s", server, error)
            else:
                self._slots[server] = lsn

    def take(self, server: str) -> None:
        """Copy new log; afterwards, the backup has everything that was committed before the call.

        `server` is the primary. If it is stopped, dead or hangs, its files are read. Raises BackupError if that
        leaves a gap; NotReachableError, ClusterError, ToolError, OSError.
        """
        server = server.lower()
        with self._taking:
            if self._catch_up(server):
                return
            if not self._plane.running(server):
                raise BackupError(
                    "The backup lacks a part of the log, and its source doesn't run: start that first."
                )
            self._start_over(server)

    def seal(self, server: str) -> None:
        """As `take`, for a primary that has been stopped or is about to be deleted: the result is flushed."""
        with self._taking:
            try:
                self.take(server)
            finally:
                self.archive.drop_bases_before_gap()
                self.archive.flush()

    def tend(self, server: str, earliest: float, standbys: Sequence[str] = ()) -> bool:
        """Copy new log, make a newer base if one is due, and remove what is only needed before `earliest`.

        False if something waits for the end of a bulk load, or for a restore.
        """
        server = server.lower()
        with self._taking:
            self.retain_wal([server, *standbys])
            # A copy of a large instance would be outdated before it ends.
            waits = self._is_large() and self._is_loading(server)
            if self._copy_log(server):
                behind = self._behind()
                if self.archive.is_worth_a_base(behind, MOST_LOG_BYTES if waits else BASE_BYTES):
                    self._add_base(server, anew=False)
            elif waits or self.archive.is_needed():
                waits = True
            else:
                self._start_over(server, unless=self.archive.is_needed)
                waits = not self._reached[0]
            self.retain_wal([server, *standbys], self._reached[1] or self._seen)
            self.archive.drop_bases_before_gap()
            self.archive.prune(earliest)
        return not waits

    def export(self, target: Path, server: str, until: float | None) -> None:
        """Make `target` an image of the instance at `until`, or now. Raises as `take`."""
        if target.exists():
            return
        with self._taking:
            if until is None or until > self.archive.contents().latest:
                self.take(server)
            else:
                # For commits that were asynchronous, and files that a power cut has torn.
                with suppress(ClusterError, OSError):
                    self._catch_up(server.lower())
            self.archive.export(target, until)

    def delete(self, servers: Sequence[str]) -> None:
        """Remove the backup, and its slots on these servers. Raises NotReachableError."""
        with self._taking:
            self._slots.clear()
            self._reached = ("", 0)
            for server in servers:
                self._plane.servers.sessions.rows(server.lower(), _DROP_SLOT)
            self.archive.delete()

    def _is_large(self) -> bool:
        return self.archive.base_bytes() >= LARGE_BYTES

    def _is_loading(self, server: str) -> bool:
        before = self._seen
        ((_, self._seen),) = self._plane.servers.sessions.rows(server, _POSITION)
        return self._seen - before > BULK_BYTES

    def _behind(self) -> int:
        """The bytes of log since the newest base."""
        return self.archive.log_bytes(self.archive.contents().bases[-1].end_log)

    def _catch_up(self, server: str) -> bool:
        """Archive every commit so far, whether the server answers or not. False as for `_copy_log`."""
        servers = self._plane.servers
        self._reached = ("", 0)
        try:
            # Flushes the commits of sessions with `synchronous_commit = off`.
            servers.sessions.rows(server, servers.end_of_log())
            return self._copy_log(server)
        except NotReachableError:
            return self._copy_from_disk(server)

    def _copy_log(self, server: str, first: str = "") -> bool:
        """Archive a running primary's WAL since the bases, or from the segment `first` on.

        False if there is no base, or no unbroken WAL leads from the newest one to the present.
        """
        at = time()
        ((named, position),) = self._plane.servers.sessions.rows(server, _POSITION)
        if self._reached == (server, position) and not first:
            self.archive.note_nothing_new(at)
            return True
        self._reached = ("", 0)
        # Between two segments, PostgreSQL's versions name different ones: only the timeline is used.
        if not self._copy_segments(server, wal.timeline_of(named), position, first):
            return False
        if not first:
            self.archive.note(at, self._plane.layout.limits().ever, position)
            self._reached = (server, position)
        return True

    def _copy_from_disk(self, server: str) -> bool:
        """As `_copy_log`, without asking the server. Raises NotReachableError if a standby has taken over."""
        layout, at = self._plane.layout, time()
        if layout.writership() != Writership(server):
            raise NotReachableError(f"{server} is not the primary: the backup waits for the failover.")
        timeline, page = wal.last_page(layout.data(server) / "pg_wal")
        if not self._copy_segments(server, timeline, page, tail=wal.PAGE_BYTES):
            return False
        self.archive.note(at, layout.limits().ever, page)
        return True

    def _copy_segments(self, server: str, timeline: int, lsn: int, first: str = "", tail: int = 0) -> bool:
        """Archive the WAL before `lsn`, and `tail` more bytes of its segment. `first`, and False: see `_copy_log`."""
        bases = self.archive.contents().bases
        if not bases and not first:
            return False
        folder, current = self._plane.layout.data(server) / "pg_wal", wal.segment_name(timeline, lsn)
        have, there = set(self.archive.segments()), {file.name for file in folder.iterdir()}
        wanted = [
            name
            for name in wal.segments_between(folder, first or bases[0].first_log, current)
            if name not in have
        ]
        needed_from = number(first or bases[-1].first_log)
        if any(name not in there and number(name) >= needed_from for name in wanted):
            return False
        for name in filter(HISTORY.fullmatch, there):
            self.archive.add_segment(folder / name)
        for name in filter(there.__contains__, wanted):
            self.archive.add_segment(folder / name)
            if not (folder / name).exists():
                (self.archive.log / name).unlink()
                raise FileNotFoundError(f"The WAL segment {name} was recycled while it was copied.")
        if written := lsn % SEGMENT_BYTES + tail:
            file = folder / current
            self.archive.add_partial(current, file.read_bytes()[:written], file.stat())
        return True

    def _start_over(self, server: str, unless: Callable[[], bool] = lambda: False) -> None:
        """Replace all bases by a new one. If `unless` holds when that is complete, the old ones stay."""
        self._slots.pop(server, None)  # Its slot may have been dropped.
        self.retain_wal([server])
        if self._is_large():  # No restore uses it any more, and the disk needn't have room for both.
            self.archive.drop_bases(KEPT_BYTES)
        self._add_base(server, anew=True, unless=unless)

    def _add_base(self, server: str, *, anew: bool, unless: Callable[[], bool] = lambda: False) -> None:
        servers, layout = self._plane.servers, self._plane.layout
        servers.sweep(*layout.rubbish(layout.volume / "backup-base"))
        work = layout.new(layout.volume / "backup-base")
        try:
            first = archive.base_backup(servers, server, work)
            at = time()
            self._await_standby(server)
            servers.runtime.flush(work)
            if unless():
                return
            if not self._copy_log(server, first if anew else ""):
                raise ClusterError(f"The WAL that a new base backup of {server} needs is gone.")
            self.archive.move_in(work, Base("", first, first, at), anew=anew)
        finally:
            servers.runtime.remove_tree(work)
        self._copy_log(server)

    def _await_standby(self, server: str) -> None:
        """Wait for a synchronous commit. After a failover, no WAL leads on from a base that the standby was behind."""
        try:
            # Not in the kept session, which measures the primary each second.
            with self._plane.servers.sessions.open(server, seconds=STANDBY_SECONDS) as connection:
                connection.execute("SET synchronous_commit = on")
                connection.execute("SELECT pg_logical_emit_message(true, 'aurora-lab', '')")
        except psycopg.Error as error:
            raise NotReachableError(f"{server} did not confirm a commit ({first_line(error)}).") from error
