"""WAL archiving and base backups for an Aurora cluster, from its storage nodes' copies of the WAL.

An instance is only queried for the most advanced storage node, and for a checkpoint. Newer base backups are
created by replaying WAL on a separate server. A storage node removes a segment only after it is archived.

    each second         complete segments are linked; the newest one is copied as far as it is written
    after enough WAL    a newer base backup is created, so that no restore has a long replay
    when idle           the same, after a checkpoint, so that a restore has almost nothing to replay
    then                base backups and WAL from before the retention period are removed

A large volume has only one base backup, because another would take the volume's size for every 128 MB of WAL.
When the WAL archive is full, its oldest WAL is replayed on that base backup in place. So the backup takes the
volume's size plus 1 GB, and a bulk load of any size costs one more replay. If the file system shares blocks
between copies, no volume counts as large.

A base backup must not contain WAL that only a few storage nodes have. The next writer may lack that WAL, and
then the base backup could not reach the new timeline. So a base backup ends at a segment that four storage
nodes have completed. A base backup that goes further is dropped if a later timeline forks before its end.

An instance's disk is read in two cases. The WAL that the first writer wrote before the storage nodes attached
is copied from its folder, once. And WAL may be missing, because all storage nodes were lost or one statement wrote WAL
faster than they received it (`rdsutils.c` throttles such statements). Then the next base backup is taken from an
instance, preferably a reader, and nothing earlier can be restored.
"""

import logging
import threading
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from time import monotonic, time

lazy import psycopg

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane import wal_files, wal_replay
from aurora_lab.emulator.dataplane.connections import first_error_line
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.quorum_commit import (
    NODE_NAMES,
    READ_QUORUM,
    WRITE_QUORUM,
    NoReadQuorumError,
)
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.dataplane.wal_archive import (
    LARGE_VOLUME_BYTES,
    MAX_ARCHIVE_BYTES,
    BackupArchive,
    BaseBackup,
)
from aurora_lab.emulator.dataplane.wal_files import (
    HISTORY_PATTERN,
    PARTIAL_SUFFIX,
    SEGMENT_BYTES,
    SEGMENT_PATTERN,
    segment_number,
)
from aurora_lab.emulator.runtime.base import kill_servers_below
from aurora_lab.emulator.runtime.files import supports_reflinks

BASE_INTERVAL_BYTES = 128 << 20
"""The approximate maximum amount of WAL between two base backups. Replaying it takes a few seconds."""
MAX_ROLL_FORWARD_BYTES = 512 << 20
"""The most WAL to replay in place at once.

During the replay, the disk holds both the WAL and the data that it produces, and snapshots have to wait.
"""
MIN_IDLE_SECONDS = 2.0
"""The volume counts as idle after this time without new WAL."""
IDLE_BASE_BYTES = 32 << 20
"""An idle volume gets a new base backup if a restore would have to replay more WAL than this."""
IDLE_BASE_REFLINK_BYTES = 4 << 20
"""The same threshold for a file system with reflinks, where a copy is cheap."""
RETRY_SECONDS = 30.0
"""The delay before a failed base backup is retried."""
CHECKPOINT_TIMEOUT_SECONDS = 60.0
WAL_SWITCH_TIMEOUT_SECONDS = 5.0
_SWITCH_WAL_SQL = "SELECT pg_walfile_name(l - 1), (l - '0/0')::bigint FROM pg_switch_wal() AS l"
_CLOCK_TICK_SECONDS = 0.02
_TOO_FEW_NODES = "The next base backup is postponed, because too few storage nodes have its WAL."

log = logging.getLogger(__name__)


class WalArchiver:
    """Archives one cluster's WAL and creates its base backups. Thread-safe."""

    def __init__(self, servers: PostgreSqlServers, nodes: StorageNodes, archive: BackupArchive) -> None:
        self.archive = archive
        self._servers = servers
        self._nodes = nodes
        self._records = nodes.records
        self._archiving_lock = threading.RLock()
        """Held while WAL is archived, because the archive may have a temporary gap during that time."""
        self._retry_at = 0.0
        self._checked_history = ""
        """The timeline history file that the newest base backup was last checked against."""

    def initialize(self) -> None:
        """Start the backup of a new volume, with its template as the first base backup."""
        self.archive.initialize_from_template(self._servers.layout.bootstrap_record())

    def archive_commits(self, writer: str | None) -> None:
        """Archive new WAL, up to every commit that was acknowledged before the call.

        `writer` is the running writer, if any. Raise NoReadQuorumError, NotReachableError or OSError.
        """
        with self._archiving_lock:
            started_at = time()
            if not self._records.epoch():
                self.archive.record_archived_until(started_at, self._highest_limits())
                return  # No writer has opened the volume yet, so it has no WAL.
            longest_copy = self._longest_wal_copy(writer)
            self._servers.runtime.make_folder(self.archive.segment_dir)
            # Copy the newest segment first. Once it exists, all earlier ones are complete.
            end = wal_files.newest_segment(longest_copy)
            if end is not None and not end.is_complete:
                with suppress(FileNotFoundError):  # It has just been completed.
                    self.archive.store_partial_segment(
                        end.name, wal_files.read_written_bytes(end.file), end.file.stat()
                    )
            for node in self._records.available_nodes():
                self._archive_node_wal(self._nodes.wal_dir(node))
            self._drop_diverged_bases()
            if self.archive.has_gap():
                self._archive_writer_wal(writer)
                if self.archive.has_gap():
                    return  # No later time is restorable until there is a new base backup.
            self.archive.record_archived_until(started_at, self._highest_limits())

    def export_image(self, target: Path, writer: str | None, until: float | None = None) -> None:
        """Create an image of the volume as it is now, or as it was at `until` (seconds since the epoch).

        Do nothing if `target` exists. Raise BackupError, or the errors of `archive_commits`.
        """
        if target.exists():
            return
        if until is None or until > self.archive.manifest().latest:
            self.archive_commits(writer)
        with self.archive.base_files_lock:
            # Close a gap only if the requested time is after it. Closing it drops the old base backup, which an
            # earlier time is restored from.
            if until is None or until > self.archive.manifest().latest:
                self._close_gap()
                # A base backup, which another thread may just have taken, needs the WAL that was written during it.
                self.archive_commits(writer)
            with self._archiving_lock:
                self.archive.export_image(target, until)

    def reconcile(self, earliest: float) -> bool:
        """Create a base backup if one is due, and prune the backup, keeping `earliest` and later times restorable.

        Return False if a base backup is still pending. Raise ClusterError, ToolError or ServerStartError.
        """
        if not self._servers.layout.folder.exists():
            return True
        with self._archiving_lock:
            self.archive.drop_bases_before_gap()
        action = self._due_action()
        if action in (self._restart_backup, self._roll_base_forward) and self.archive.is_needed_for_restore():
            return False
        has_source = self._records.epoch() or (
            self._is_seed_unopened() and not self._servers.layout.instance_names()
        )
        if action and monotonic() > self._retry_at and has_source:
            self._retry_at = monotonic() + RETRY_SECONDS
            action()
            self._retry_at = 0.0
        self.archive.prune(earliest)
        return not self._needs_idle_base() and not (action == self._restart_backup and self._has_gap())

    def create_base_backup(self) -> None:
        """Create a base backup by replaying WAL on the last one or, if WAL is missing, from an instance.

        Raise BackupError, ClusterError, ToolError or ServerStartError.
        """
        if self._has_gap():
            self._close_gap()
        else:
            self._remove_stale_files()
            self._create_base_by_replay()

    # Helpers.

    def _due_action(self) -> Callable[[], None] | None:
        """Return the method that creates the base backup that is due, or None if none is due."""
        bases = self.archive.manifest().bases
        if not bases or self._has_gap():
            return self._restart_backup
        if self._needs_idle_base() and self._is_idle():
            return self._create_idle_base
        new_bytes = self.archive.archived_bytes(bases[-1].end_log)
        if new_bytes <= BASE_INTERVAL_BYTES:
            return None
        if self._should_copy_base(bases[-1]):
            return self.create_base_backup
        # Several base backups need no roll-forward: once the archive is full, `prune` removes all but the newest.
        return self._roll_base_forward if new_bytes > MAX_ARCHIVE_BYTES and len(bases) == 1 else None

    def _should_copy_base(self, base: BaseBackup) -> bool:
        """Return whether to replay WAL on a copy of `base`, rather than in place.

        The template is always copied, because other clusters use it.
        """
        is_private = Path(base.data).is_relative_to(self.archive.folder)
        return (
            not is_private or self._supports_reflinks or self.archive.base_backup_bytes() < LARGE_VOLUME_BYTES
        )

    def _needs_idle_base(self) -> bool:
        """Return whether a base backup is worthwhile and possible as soon as the volume is idle."""
        bases = self.archive.manifest().bases
        if not bases or not self._should_copy_base(bases[-1]):
            return False
        replay_bytes = self.archive.archived_bytes(bases[-1].first_log)
        if self._supports_reflinks:
            is_worthwhile = replay_bytes > IDLE_BASE_REFLINK_BYTES
        else:
            is_worthwhile = (
                replay_bytes > IDLE_BASE_BYTES and replay_bytes > self.archive.base_backup_bytes() // 4
            )
        has_writer = self._servers.active_writer() is not None
        return is_worthwhile and has_writer and len(self._records.intact_nodes()) >= WRITE_QUORUM

    def _create_idle_base(self) -> None:
        """Checkpoint, then create a base backup.

        A restore replays from the last checkpoint, and rewrites each page that has changed since.
        """
        writer = self._servers.active_writer()
        if writer is None:
            return
        try:
            # Use a separate connection, because the cached one is needed to measure the writer every second.
            with self._servers.sessions.open(writer, seconds=CHECKPOINT_TIMEOUT_SECONDS) as connection:
                connection.execute("CHECKPOINT")
                ((segment, lsn),) = connection.execute(_SWITCH_WAL_SQL)
        except psycopg.Error as error:
            raise NotReachableError(
                f"The checkpoint on {writer} failed ({first_error_line(error)})."
            ) from error
        copies = [self._nodes.wal_dir(node) / segment for node in NODE_NAMES]
        wait_until(lambda: sum(map(Path.exists, copies)) >= WRITE_QUORUM, WAL_SWITCH_TIMEOUT_SECONDS)
        self.archive_commits(writer)
        if not self._has_gap():
            self._remove_stale_files()
            self._create_base_by_replay(lsn)

    def _restart_backup(self) -> None:
        self._close_gap(should_abort=self.archive.is_needed_for_restore)

    def _close_gap(self, should_abort: Callable[[], bool] = lambda: False) -> None:
        """Take a base backup from an instance if WAL is missing, unless another thread has just done so.

        If `should_abort` returns True once the copy is complete, discard it and keep the old base backups.
        """
        with self.archive.base_files_lock:
            if self._has_gap():
                self._remove_stale_files()
                if self._is_seed_unopened():
                    self._take_base_from_seed()
                else:
                    self._take_base_from_instance(should_abort)

    def _is_seed_unopened(self) -> bool:
        """Return whether no writer has opened the volume, as after the promotion of a cluster without instances."""
        return self._servers.layout.seed.exists() and not self._records.epoch()

    def _take_base_from_seed(self) -> None:
        """Copy the seed. It was shut down cleanly, so it needs no WAL but its own."""
        layout = self._servers.layout
        runtime = self._servers.runtime
        work_dir = layout.temp_path(layout.volume / "base")
        try:
            runtime.copy_tree(layout.seed, work_dir)
            if not self._is_seed_unopened():
                raise NotReachableError("A writer opened the volume during its base backup.")
            runtime.flush(work_dir)
            segment = wal_replay.read_redo_segment(self._servers, work_dir)
            self._install_base(work_dir, BaseBackup("", segment, segment, time()), replace_all=True)
            self.archive.record_archived_until(time(), self._highest_limits())
        finally:
            runtime.remove_tree(work_dir)

    def _remove_stale_files(self) -> None:
        layout = self._servers.layout
        self._servers.remove_stale_files(*layout.stale_files(layout.volume / "base"))

    @cached_property
    def _supports_reflinks(self) -> bool:
        return supports_reflinks(self.archive.folder)

    def _is_idle(self) -> bool:
        """Return whether no WAL has arrived for a while. New WAL changes the folder's modification time."""
        return time() - self.archive.segment_dir.stat().st_mtime > MIN_IDLE_SECONDS

    def _roll_base_forward(self) -> None:
        """Roll the only base backup forward in place, until the WAL archive is three quarters full."""
        archive = self.archive
        layout = self._servers.layout
        (base,) = archive.manifest().bases
        last_number = segment_number(self._last_durable_segment(archive.segment_dir)) - (
            MAX_ARCHIVE_BYTES * 3 // 4 >> 20
        )
        last_number = min(last_number, segment_number(base.end_log) + (MAX_ROLL_FORWARD_BYTES >> 20))
        if last_number <= segment_number(base.end_log):
            raise BackupError(_TOO_FEW_NODES)
        segments = {name for name in archive.segment_names() if segment_number(name) <= last_number}
        # No commit in a segment is later than its file's modification time, give or take a clock tick.
        at = max(
            base.at,
            *((archive.segment_dir / name).stat().st_mtime + _CLOCK_TICK_SECONDS for name in segments),
        )
        bootstrap = layout.bootstrap_record()
        if bootstrap is not None and bootstrap.first_segment:
            # After an upgrade, readers are copied from this base backup, which is about to change.
            layout.set_bootstrap_record(replace(bootstrap, first_segment=""))
        kill_servers_below(self._servers.runtime, archive.folder)
        wal_replay.roll_forward_in_place(self._servers, archive, Path(base.data), segments, at)
        log.info("the base backup was rolled forward to %s", max(segments))

    def _has_gap(self) -> bool:
        with self._archiving_lock:
            return self.archive.has_gap()

    def _highest_limits(self) -> Mapping[str, int]:
        return self._servers.layout.writer_limits().highest

    def _longest_wal_copy(self, writer: str | None) -> Path:
        """Return the storage node folder that has every acknowledged WAL record."""
        if writer is not None:
            attached = {node: flushed for node, (_, flushed) in self._nodes.attached_nodes(writer).items()}
            if len(attached) < READ_QUORUM:
                raise NoReadQuorumError(len(attached))
            return self._nodes.wal_dir(max(attached, key=lambda node: attached[node]))
        intact_nodes = self._records.intact_nodes()
        if len(intact_nodes) < READ_QUORUM:
            raise NoReadQuorumError(len(intact_nodes))
        return self._nodes.wal_dir(self._nodes.find_longest_copy(intact_nodes) or intact_nodes[0])

    def _drop_diverged_bases(self) -> None:
        """Drop the newest base backups if they contain WAL beyond the fork of a later timeline."""
        newest = max((file.name for file in self.archive.segment_dir.glob("*.history")), default="")
        if newest == self._checked_history:
            return
        timeline_ends = wal_files.read_timeline_ends(self.archive.segment_dir / newest)
        while bases := self.archive.manifest().bases:
            timeline, lsn = wal_replay.read_min_recovery_point(self._servers, Path(bases[-1].data))
            if lsn <= timeline_ends.get(timeline, lsn):
                break
            log.warning("dropping a base backup that contains unacknowledged WAL")
            self.archive.drop_newest_base()
        self._checked_history = newest

    def _last_durable_segment(self, wal_dir: Path) -> str:
        """Return the newest segment in `wal_dir` that a write quorum has completed. Raise BackupError if none."""
        count = Counter(
            file.name
            for node in NODE_NAMES
            for file in wal_files.complete_segments(self._nodes.wal_dir(node))
        )
        durable = [
            file.name for file in wal_files.complete_segments(wal_dir) if count[file.name] >= WRITE_QUORUM
        ]
        if not durable:
            raise BackupError(_TOO_FEW_NODES)
        return durable[-1]

    def _archive_node_wal(self, wal_dir: Path) -> None:
        """Archive a storage node's complete segments and timeline history files."""
        with suppress(FileNotFoundError):  # The node is being rebuilt or trimmed.
            for file in sorted(wal_dir.iterdir()):
                if SEGMENT_PATTERN.fullmatch(file.name):
                    # Link instead of copying. Copying would fall behind a bulk load, and all six nodes would have to
                    # keep the unarchived WAL.
                    self.archive.link_segment(file)
                elif HISTORY_PATTERN.fullmatch(file.name):
                    self.archive.copy_segment(file)

    def _archive_writer_wal(self, writer: str | None) -> None:
        """Archive the WAL from before the storage nodes attached, out of the writer's `pg_wal`."""
        layout = self._servers.layout
        bases = self.archive.manifest().bases
        if not bases:
            return
        missing = set(self.archive.missing_segments(bases[-1].first_log))
        folder = (layout.data_dir(writer) if writer is not None else layout.seed) / "pg_wal"
        for file in wal_files.complete_segments(folder):
            if file.name in missing:
                self.archive.copy_segment(file)
                if not file.exists():  # The writer has recycled the file, perhaps during the copy.
                    (self.archive.segment_dir / file.name).unlink()

    def _create_base_by_replay(self, min_lsn: int = 0) -> None:
        """Create a base backup by replaying WAL up to the last segment that a write quorum has completed.

        If `min_lsn`, the end of a record, lies in that segment, replay at least that far.
        """
        archive = self.archive
        servers = self._servers
        layout = servers.layout
        runtime = servers.runtime
        started_at = time()
        base = archive.manifest().bases[-1]
        work_dir = layout.temp_path(layout.volume / "base")
        runtime.make_folder(work_dir)
        try:
            image = work_dir / "image"
            with archive.base_files_lock, self._archiving_lock:
                archive.export_image(image, None)
            end = self._last_durable_segment(image / "log")
            for file in wal_files.list_files(image / "log"):
                if SEGMENT_PATTERN.match(file.name) and (
                    file.suffix == PARTIAL_SUFFIX or file.name[8:] > end[8:]
                ):
                    file.unlink()
            data = work_dir / "data"
            start = wal_files.segment_start_lsn(end)
            target_lsn = min_lsn if start < min_lsn <= start + SEGMENT_BYTES else start
            redo_segment = wal_replay.roll_forward_copy(servers, image, data, target_lsn)
            runtime.flush(data)
            self._install_base(data, BaseBackup("", redo_segment, end, started_at))
            log.info("created a base backup by replaying the WAL from %s to %s", base.first_log, end)
        finally:
            runtime.remove_tree(work_dir)

    def _take_base_from_instance(self, should_abort: Callable[[], bool]) -> None:
        servers = self._servers
        layout = servers.layout
        running = [name for name in layout.instance_names() if servers.find(name) is not None]
        if not running:
            raise BackupError(
                "WAL is missing from the backup, and there is no running instance to take a base backup from."
            )
        source = next((name for name in running if layout.is_standby(name)), running[0])
        if self.archive.manifest().bases and self.archive.base_backup_bytes() >= LARGE_VOLUME_BYTES:
            # No restore needs the old base backup any more. Drop it first to make room for the new one.
            self.archive.drop_all_bases(BASE_INTERVAL_BYTES)
        work_dir = layout.temp_path(layout.volume / "base")
        try:
            first_segment = wal_replay.take_base_backup(servers, source, work_dir)
            servers.runtime.flush(work_dir)
            if should_abort():
                return
            self._install_base(
                work_dir, BaseBackup("", first_segment, first_segment, time()), replace_all=True
            )
            log.info("took a base backup from %s, because earlier WAL is missing", source)
        finally:
            servers.runtime.remove_tree(work_dir)

    def _install_base(self, data: Path, base: BaseBackup, *, replace_all: bool = False) -> None:
        archive = self.archive
        layout = self._servers.layout
        with archive.lock:
            if not layout.folder.exists():
                raise ClusterError("The cluster was deleted while a base backup was being created.")
            self._checked_history = ""
            archive.install_base(data, base, replace_all=replace_all)
            # The base backup can be restored at once, and may hold prepared transactions.
            manifest = archive.manifest()
            archive.record_archived_until(manifest.latest, self._highest_limits(), manifest.end_lsn)
