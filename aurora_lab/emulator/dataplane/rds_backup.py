"""WAL archiving and base backups for an RDS instance or a DSQL cluster, for point-in-time restores.

WAL is copied from the primary's `pg_wal` every second. Complete segments are copied only once. A replication slot keeps
the primary and its standby from recycling a segment before it is archived, even during a bulk load. The backup
starts with the template that a new instance was copied from, or else with a base backup. After enough WAL a newer
base backup is taken, so that no restore has a long replay. `wal_archive.py` describes the files.

The WAL archive has no gap: a base backup is added, and the latest restorable time advances, only when all earlier
WAL is archived. If a segment is lost anyway (a user may drop the slot), the backup restarts with a new base backup.
"""

import logging
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from time import time

lazy import psycopg

from aurora_lab.emulator.dataplane import wal, wal_replay
from aurora_lab.emulator.dataplane.connections import first_error_line
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.dataplane.wal_archive import (
    LARGE_VOLUME_BYTES,
    MAX_ARCHIVE_BYTES,
    BackupArchive,
    BaseBackup,
)
from aurora_lab.emulator.dataplane.wal_files import (
    HISTORY_PATTERN,
    SEGMENT_BYTES,
    parse_timeline,
    segment_number,
)
from aurora_lab.emulator.runtime.base import Runtime

log = logging.getLogger(__name__)


BASE_INTERVAL_BYTES = 128 << 20
"""The minimum amount of WAL between two base backups."""
BULK_LOAD_BYTES = 16 << 20
"""More WAL than this between two polls indicates a bulk load."""
WAL_KEEP_BYTES = 64 << 20
"""The amount of WAL that a server keeps (`wal_keep_size`)."""
BACKUP_SLOT_NAME = "rds_backup"
STANDBY_TIMEOUT_SECONDS = 30.0
"""How long a new base backup waits for the synchronous standby to receive its WAL."""
_CURRENT_LSN_SQL = "SELECT pg_walfile_name(l), (l - '0/0')::bigint FROM pg_current_wal_lsn() AS l"
_FROM_SLOT_SQL = f"FROM pg_replication_slots WHERE slot_name = '{BACKUP_SLOT_NAME}'"
_CREATE_SLOT_SQL = (
    f"SELECT pg_create_physical_replication_slot('{BACKUP_SLOT_NAME}', true) WHERE NOT EXISTS (SELECT "
    f"{_FROM_SLOT_SQL})"
)
_ADVANCE_SLOT_SQL = (
    f"SELECT pg_replication_slot_advance(slot_name, %s::pg_lsn) {_FROM_SLOT_SQL} AND restart_lsn < %s::pg_lsn"
)
_DROP_SLOT_SQL = f"SELECT pg_drop_replication_slot(slot_name) {_FROM_SLOT_SQL}"


class RdsWalArchiver:
    """Archives one RDS instance's WAL and takes its base backups. Thread-safe."""

    def __init__(self, runtime: Runtime, plane: RdsInstancePlane, folder: Path) -> None:
        self.archive = BackupArchive(runtime, folder)
        self._plane = plane
        self._archiving_lock = threading.RLock()
        self._archived_up_to = ("", 0)
        """The server whose WAL was last archived, and the LSN that was reached."""
        self._last_polled_lsn = 0
        """The LSN at the last check for a bulk load."""
        self._slot_lsns: dict[str, int] = {}
        """The LSN to which each server's slot was last advanced."""

    def initialize(self) -> None:
        """Start the backup of a new instance, with its template as the first base backup."""
        self.archive.initialize_from_template(self._plane.layout.bootstrap_record())

    def retain_wal(self, servers: Sequence[str], lsn: int = 0) -> None:
        """Make these servers retain their WAL, starting with the segment of `lsn`. Skip unreachable servers."""
        lsn -= lsn % SEGMENT_BYTES
        sessions = self._plane.servers.sessions
        lsn_text = wal.format_lsn(lsn)
        for server in map(str.lower, servers):
            if self._slot_lsns.get(server, -1) >= lsn:
                continue
            # Create the folder first. When backups are turned off, `delete` drops the slots, but it is only called if
            # the folder exists.
            self.archive.runtime.make_folder(self.archive.segment_dir)
            try:
                sessions.query(server, _CREATE_SLOT_SQL)
                sessions.query(server, _ADVANCE_SLOT_SQL, lsn_text, lsn_text)
            except ClusterError as error:
                log.debug("could not advance the backup's replication slot on %s: %s", server, error)
            else:
                self._slot_lsns[server] = lsn

    def archive_commits(self, server: str) -> None:
        """Archive new WAL, up to every commit from before the call.

        `server` is the primary. If it is stopped, dead or frozen, its files are read, and BackupError is raised if
        that leaves a gap. Also raise NotReachableError, ClusterError, ToolError or OSError.
        """
        server = server.lower()
        with self._archiving_lock:
            if self._archive_all_wal(server):
                return
            if not self._plane.is_running(server):
                raise BackupError(
                    "The backup has a gap in its WAL, and its source isn't running. Start the source first."
                )
            self._restart_backup(server)

    def archive_and_flush(self, server: str) -> None:
        """Archive the last WAL of a primary that is stopped or about to be deleted, and flush the archive."""
        with self._archiving_lock:
            try:
                self.archive_commits(server)
            finally:
                self.archive.drop_bases_before_gap()
                self.archive.flush()

    def reconcile(self, server: str, earliest: float, standbys: Sequence[str] = ()) -> bool:
        """Archive new WAL, take a base backup if one is due, and prune what is only needed before `earliest`.

        Return False if work is deferred until a bulk load or a restore ends.
        """
        server = server.lower()
        with self._archiving_lock:
            self.retain_wal([server, *standbys])
            # During a bulk load, a base backup of a large instance would be outdated before it completes.
            is_deferred = self._is_large_volume() and self._detect_bulk_load(server)
            if self._archive_wal(server):
                new_bytes = self._wal_bytes_since_base()
                if self.archive.is_base_backup_due(
                    new_bytes, MAX_ARCHIVE_BYTES if is_deferred else BASE_INTERVAL_BYTES
                ):
                    self._take_base_backup(server, replace_all=False)
            elif is_deferred or self.archive.is_needed_for_restore():
                is_deferred = True
            else:
                self._restart_backup(server, should_abort=self.archive.is_needed_for_restore)
                is_deferred = not self._archived_up_to[0]
            self.retain_wal([server, *standbys], self._archived_up_to[1] or self._last_polled_lsn)
            self.archive.drop_bases_before_gap()
            self.archive.prune(earliest)
        return not is_deferred

    def export_image(self, target: Path, server: str, until: float | None) -> None:
        """Create an image of the instance as of `until`, or now. Raise the errors of `archive_commits`."""
        if target.exists():
            return
        with self._archiving_lock:
            if until is None or until > self.archive.manifest().latest:
                self.archive_commits(server)
            else:
                # Pick up asynchronous commits, and repair files that a power cut has torn.
                with suppress(ClusterError, OSError):
                    self._archive_all_wal(server.lower())
            self.archive.export_image(target, until)

    def delete(self, servers: Sequence[str]) -> None:
        """Remove the backup, and its replication slots on these servers. Raise NotReachableError."""
        with self._archiving_lock:
            self._slot_lsns.clear()
            self._archived_up_to = ("", 0)
            for server in servers:
                self._plane.servers.sessions.query(server.lower(), _DROP_SLOT_SQL)
            self.archive.delete()

    def _is_large_volume(self) -> bool:
        return self.archive.base_backup_bytes() >= LARGE_VOLUME_BYTES

    def _detect_bulk_load(self, server: str) -> bool:
        previous_lsn = self._last_polled_lsn
        ((_, self._last_polled_lsn),) = self._plane.servers.sessions.query(server, _CURRENT_LSN_SQL)
        return int(self._last_polled_lsn) - previous_lsn > BULK_LOAD_BYTES

    def _wal_bytes_since_base(self) -> int:
        return self.archive.archived_bytes(self.archive.manifest().bases[-1].end_log)

    def _archive_all_wal(self, server: str) -> bool:
        """Archive every commit so far, whether or not the server answers. Return False if there is a gap."""
        servers = self._plane.servers
        self._archived_up_to = ("", 0)
        try:
            # Flushes the commits of sessions with `synchronous_commit = off`.
            servers.sessions.query(server, servers.end_of_wal_query())
            return self._archive_wal(server)
        except NotReachableError:
            return self._archive_wal_offline(server)

    def _archive_wal(self, server: str, first_segment: str = "") -> bool:
        """Archive a running primary's WAL since the base backups, or from `first_segment` on.

        Return False if there is no base backup, or if the WAL since the newest one has a gap.
        """
        started_at = time()
        ((current_segment, lsn),) = self._plane.servers.sessions.query(server, _CURRENT_LSN_SQL)
        if self._archived_up_to == (server, lsn) and not first_segment:
            self.archive.extend_restore_window(started_at)
            return True
        self._archived_up_to = ("", 0)
        # At a segment boundary the name differs between PostgreSQL versions, so use only its timeline.
        if not self._archive_segments(server, parse_timeline(current_segment), lsn, first_segment):
            return False
        if not first_segment:
            self.archive.record_archived_until(started_at, self._plane.layout.writer_limits().highest, lsn)
            self._archived_up_to = (server, lsn)
        return True

    def _archive_wal_offline(self, server: str) -> bool:
        """Like `_archive_wal`, without querying the server. Raise NotReachableError if a standby has taken over."""
        layout = self._plane.layout
        started_at = time()
        if layout.writer_state() != WriterState(server):
            raise NotReachableError(f"{server} is not the primary, so the backup waits for the failover.")
        timeline, page_lsn = wal.last_written_page(layout.data_dir(server) / "pg_wal")
        if not self._archive_segments(server, timeline, page_lsn, extra_bytes=wal.PAGE_BYTES):
            return False
        self.archive.record_archived_until(started_at, layout.writer_limits().highest, page_lsn)
        return True

    def _archive_segments(
        self, server: str, timeline: int, lsn: int, first_segment: str = "", extra_bytes: int = 0
    ) -> bool:
        """Archive the WAL before `lsn`, and `extra_bytes` more of its segment. Otherwise like `_archive_wal`."""
        bases = self.archive.manifest().bases
        if not bases and not first_segment:
            return False
        pg_wal = self._plane.layout.data_dir(server) / "pg_wal"
        current = wal.segment_name(timeline, lsn)
        archived = set(self.archive.segment_names())
        available = {file.name for file in pg_wal.iterdir()}
        unarchived = [
            name
            for name in wal.segments_between(pg_wal, first_segment or bases[0].first_log, current)
            if name not in archived
        ]
        needed_from = segment_number(first_segment or bases[-1].first_log)
        if any(name not in available and segment_number(name) >= needed_from for name in unarchived):
            return False
        for name in filter(HISTORY_PATTERN.fullmatch, available):
            self.archive.copy_segment(pg_wal / name)
        for name in filter(available.__contains__, unarchived):
            self.archive.copy_segment(pg_wal / name)
            if not (pg_wal / name).exists():
                (self.archive.segment_dir / name).unlink()
                raise FileNotFoundError(f"The WAL segment {name} was recycled while it was copied.")
        if partial_bytes := lsn % SEGMENT_BYTES + extra_bytes:
            file = pg_wal / current
            self.archive.store_partial_segment(current, file.read_bytes()[:partial_bytes], file.stat())
        return True

    def _restart_backup(self, server: str, should_abort: Callable[[], bool] = lambda: False) -> None:
        """Replace all base backups with a new one, unless `should_abort` returns True after the copy is taken."""
        self._slot_lsns.pop(server, None)  # Its slot may have been dropped.
        self.retain_wal([server])
        if self._is_large_volume():
            # No restore needs the old base backup any more. Drop it first to make room for the new one.
            self.archive.drop_all_bases(WAL_KEEP_BYTES)
        self._take_base_backup(server, replace_all=True, should_abort=should_abort)

    def _take_base_backup(
        self, server: str, *, replace_all: bool, should_abort: Callable[[], bool] = lambda: False
    ) -> None:
        servers = self._plane.servers
        work_dir = servers.begin_attempt(servers.layout.volume / "backup-base")
        try:
            first_segment = wal_replay.take_base_backup(servers, server, work_dir)
            completed_at = time()
            self._wait_for_standby(server)
            servers.runtime.flush(work_dir)
            if should_abort():
                return
            if not self._archive_wal(server, first_segment if replace_all else ""):
                raise ClusterError(
                    f"The WAL needed for a new base backup of {server} has already been removed."
                )
            self.archive.install_base(
                work_dir, BaseBackup("", first_segment, first_segment, completed_at), replace_all=replace_all
            )
        finally:
            servers.runtime.remove_tree(work_dir)
        self._archive_wal(server)

    def _wait_for_standby(self, server: str) -> None:
        """Wait until the standby has the WAL so far, by making a synchronous commit.

        A base backup that is ahead of the standby would be unusable after a failover.
        """
        try:
            # Use a separate connection, because the cached one is needed to measure the primary every second.
            with self._plane.servers.sessions.open(server, seconds=STANDBY_TIMEOUT_SECONDS) as connection:
                connection.execute("SET synchronous_commit = on")
                connection.execute("SELECT pg_logical_emit_message(true, 'aurora-lab', '')")
        except psycopg.Error as error:
            raise NotReachableError(
                f"{server} did not confirm a commit ({first_error_line(error)})."
            ) from error
