"""The continuous backup of an Aurora MySQL volume, with base backups and all binlog files since the first.

    bases/NAME      a data directory that no server ever runs on. The first base backup is the template
    log/FILE        a binlog file, hard-linked as soon as it exists, so the backup has all that the writer has.
                    Its number is the same as on the writer, unless the binlog was reset
    backup.json     the base backups, as for PostgreSQL (`wal_archive.py`). `end_log` is empty if replaying the
                    earlier binlog can't reproduce that base backup, as after a backtrack
    end.json        the binlog file and size that were last archived. A replay must reach this position

An image, from which a volume is restored (`replay.py`), has the folders `base` and `log`, and `end.json`.
"""

import json
import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from time import time

from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.hard_links import copy_atomically, link_or_copy, link_tree
from aurora_lab.emulator.dataplane.mysql.binlog import (
    binlog_name,
    binlog_number,
    is_continuation,
    list_binlog_files,
)
from aurora_lab.emulator.dataplane.mysql.binlog_generations import current_generation, detect_generation
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.wal_archive import MAX_BASE_BACKUPS, BackupArchive, BaseBackup

MIN_BYTES_BETWEEN_BASES = 256 << 20
"""The minimum amount of binlog between two base backups. Replaying it takes a few seconds."""
END_FILE = "end.json"
_RETENTION_QUERY = "SELECT MAX(value) FROM mysql.rds_configuration WHERE name = 'binlog retention hours'"


class MySqlArchive(BackupArchive):
    """The stored files of one continuous backup. Thread-safe."""

    def binlog_files(self, first: str = "") -> list[Path]:
        """Return the archived binlog files from `first` on, oldest first."""
        return [file for file in list_binlog_files(self.segment_dir) if file.name >= first]

    def archived_bytes(self, since: str = "") -> int:
        return sum(file.stat().st_size for file in self.binlog_files(since))

    def record_binlog_end(self, file: str, size: int) -> None:
        if read_binlog_end(self.folder) != (file, size):
            self.runtime.write(self.folder / END_FILE, format_json({"file": file, "size": size}))

    def _thin_out_bases(self, bases: list[BaseBackup]) -> tuple[BaseBackup, ...]:
        """Thin out the base backups as for PostgreSQL.

        A base backup created by a backtrack is kept until `prune`, because replay can't reproduce it.
        """
        while len(bases) > MAX_BASE_BACKUPS:
            removable = [index for index in range(1, len(bases) - 1) if bases[index].end_log]
            if not removable:
                break
            del bases[min(removable, key=lambda index: bases[index + 1].at - bases[index - 1].at)]
        return tuple(bases)

    def _archived_bytes_from(self, first_segment: str) -> int:
        return self.archived_bytes(first_segment)

    def _create_image(self, base: BaseBackup, target: Path) -> None:
        temp_dir = target.with_name(f".{target.name}.new-{os.urandom(4).hex()}")
        self.runtime.make_folder(temp_dir)
        link_tree(Path(base.data), temp_dir / "base")
        self.runtime.make_folder(temp_dir / "log")
        # Record the end position before copying the binlog. The binlog only grows, so the copy will reach that
        # position.
        if (end := read_binlog_end(self.folder)) is not None and end[0] >= base.first_log:
            self.runtime.write(temp_dir / END_FILE, format_json({"file": end[0], "size": end[1]}))
        for file in self.binlog_files(base.first_log):
            # Copy instead of linking, because the writer keeps appending to the newest file.
            copy_atomically(file, temp_dir / "log" / file.name)
        temp_dir.rename(target)

    def _is_valid_base(self, base: Path) -> bool:
        return base.is_dir()

    def _remove_segments_before(self, first_segment: str) -> None:
        # Keep the binlog of every recorded base backup, because a replay wouldn't notice the gap.
        first = min(first_segment, self.manifest().bases[0].first_log)
        for file in list_binlog_files(self.segment_dir):
            if file.name < first:
                file.unlink()


def read_binlog_end(folder: Path) -> tuple[str, int] | None:
    """Return the file and position at which the binlog of a backup or image ends, or None if that is unknown."""
    with suppress(FileNotFoundError, ValueError):  # the file isn't flushed, so a power cut may leave it empty
        end = json.loads((folder / END_FILE).read_text(encoding="utf-8"))
        return end["file"], end["size"]
    return None


class MySqlBackup:
    """Maintains the continuous backup of one cluster. Thread-safe."""

    def __init__(self, servers: MySqlServers, archive: MySqlArchive) -> None:
        self.archive = archive
        self._servers = servers
        self._lock = threading.RLock()
        """Held while a base backup is created, because `prune` would remove it as stale."""

    def initialize_from_template(self) -> None:
        """Start the backup of a new volume, with its template as the first base backup."""
        record = self._servers.layout.bootstrap_record()
        if record is not None:
            self.archive.initialize(BaseBackup(str(record.template), "binlog.000001", "", time()))

    @contextmanager
    def resetting(self) -> Iterator[None]:
        """Delete the backup, and block copies of the volume while the caller recreates it."""
        with self._lock:
            self.archive.delete()
            yield

    def initialize_from_data_dir(self, data: Path) -> None:
        """Start the backup of a restored volume, with a copy of `data` as the first base backup."""
        self.archive.delete()
        with self._lock:
            self.archive.initialize(self._copy_as_base(data, "binlog.000001"))

    def add_backtracked_base(self, data: Path) -> None:
        """Add a copy of a backtracked volume as a base backup. Its binlog starts after the newest archived file."""
        newest = self.archive.binlog_files()[-1].name
        # This makes the server give its next binlog file a number that the backup doesn't have yet.
        (data / current_generation(self._servers).writer_name(newest)).touch()
        with self._lock:
            self.archive.add_base(self._copy_as_base(data, binlog_name(binlog_number(newest) + 1)))

    def archive_commits(self, writer: str | None) -> None:  # noqa: ARG002 - unused: keeps the signature the same as for PostgreSQL
        """Archive new binlog files, so that the backup has every commit acknowledged before this call."""
        with self._lock:
            started_at = time()
            if not (bases := self.archive.manifest().bases):
                return
            generation = detect_generation(self._servers, self.archive.binlog_files())
            end = None
            for file in list_binlog_files(self._servers.layout.seed):
                target = self.archive.segment_dir / generation.archive_name(file)
                if target.name < bases[0].first_log:
                    continue  # already pruned; the writer keeps it for `binlog retention hours`
                size = file.stat().st_size
                end = (target.name, size) if size else end
                if not target.exists():
                    link_or_copy(file, target)
                elif target.stat().st_size < size and is_continuation(file, target):
                    copy_atomically(file, target)  # without hard links, the archived copy doesn't grow
            if end is not None:
                self.archive.record_binlog_end(*end)
            self.archive.record_archived_until(started_at, {})

    def export_image(self, target: Path, writer: str | None, until: float | None = None) -> None:
        """Write an image of the volume to `target`, as of now or of `until`. Raise BackupError or ClusterError."""
        if target.exists():
            return
        self.archive_commits(writer)
        if until is not None and until < time():
            self.archive.export_image(target, until)
            return
        temp_dir = target.with_name(f".{target.name}.new-{os.urandom(4).hex()}")
        self._servers.runtime.make_folder(temp_dir)
        self._copy_volume(temp_dir / "base", writer)
        temp_dir.rename(target)

    def reconcile(self, earliest: float) -> bool:
        """Archive new binlog, take a base backup if one is due, and prune old data.

        Everything that is needed to restore to `earliest` or later is kept.
        """
        with self._lock:
            self.archive_commits(None)
            bases = self.archive.manifest().bases
            writer = self._servers.active_writer()
            binlog_bytes = self.archive.archived_bytes(bases[-1].first_log) if bases else 0
            if writer is not None and (
                not bases or self.archive.is_base_backup_due(binlog_bytes, MIN_BYTES_BETWEEN_BASES)
            ):
                self.create_base_backup(writer)
            self.archive.prune(earliest)
            bases = self.archive.manifest().bases
            if writer is not None and bases:
                self._purge_writer_binlog(writer, bases[0].first_log)
        return True

    def _purge_writer_binlog(self, writer: str, first: str) -> None:
        """Purge the binlog files that the backup has pruned, unless the writer's retention setting keeps them."""
        generation = current_generation(self._servers)
        files = list_binlog_files(self._servers.layout.seed)
        if files and generation.archive_name(files[0]) < first <= generation.archive_name(files[-1]):
            hours = self._servers.sessions.query_value(writer, _RETENTION_QUERY)
            since = time() - int(hours or 0) * 3600
            retained = [file.name for file in files if hours and file.stat().st_mtime > since]
            if (until := min([generation.writer_name(first), *retained])) > files[0].name:
                self._servers.sessions.query(writer, "PURGE BINARY LOGS TO %s", until)

    def create_base_backup(self, writer: str) -> None:
        """Start a new binlog file, and clone the running writer's volume. Raise ClusterError."""
        archive = self.archive
        with self._lock:
            target = archive.new_base_path()
            archive.runtime.make_folder(target.parent)
            archive.runtime.make_folder(archive.segment_dir)
            self._servers.sessions.query(writer, "FLUSH BINARY LOGS")
            self.archive_commits(writer)
            first = archive.binlog_files()[-1].name
            self._copy_volume(target, writer)
            # The copy has every commit so far. A replay starts at `first`, and skips those commits by their GTIDs.
            archive.add_base(BaseBackup(str(target), first, first, time()))
            self.archive_commits(writer)

    def _copy_as_base(self, data: Path, first_binlog: str) -> BaseBackup:
        archive = self.archive
        target = archive.new_base_path()
        archive.runtime.make_folder(target.parent)
        archive.runtime.copy_tree(data, target)
        return BaseBackup(str(target), first_binlog, "", time())

    def _copy_volume(self, target: Path, writer: str | None) -> None:
        if writer is None:
            with self._lock:
                self._servers.runtime.copy_tree(self._servers.layout.seed, target)
            return
        self._servers.clone_writer(writer, target)


def remove_binlog_and_uuid(data: Path) -> None:
    """Remove the binlog and the server UUID (`auto.cnf`) from a copy of a volume."""
    for file in (*list_binlog_files(data), data / "binlog.index", data / "auto.cnf"):
        file.unlink(missing_ok=True)
