"""The files of a continuous backup: base backups, and the WAL archive since then (FACTS 11.1, 11.2).

The folder represents Aurora's internal S3 bucket, which isn't in the account, so no S3 client lists it. The lab's
S3 (moto) can't hold it: moto keeps objects in memory, and a backup has to outlive the region's process.

    log/SEGMENT             a complete WAL segment; it never changes again
    log/SEGMENT.partial     the newest segment, as far as it is written; replaced by rename as it grows
    log/TIMELINE.history    where each timeline began
    bases/NAME              a base backup; the first one is the template. No server runs on it, except to
                            roll the only base backup of a large volume forward (`modifying_base`)
    backup.json             the manifest: the base backups, and the time up to which every commit is archived

A file under its final name is complete. One with `.new-` in its name is left over from an interrupted attempt.
"""

import os
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from secrets import token_hex
from time import time
from typing import Any

from aurora_lab.emulator.dataplane import wal, wal_files
from aurora_lab.emulator.dataplane.configuration import DEFAULT_LIMITS, format_json
from aurora_lab.emulator.dataplane.hard_links import copy_atomically, copy_owner, link_or_copy, link_tree
from aurora_lab.emulator.dataplane.images import BackupError, ImageManifest, create_image, read_image_manifest
from aurora_lab.emulator.dataplane.layout import BootstrapRecord, read_json
from aurora_lab.emulator.dataplane.wal_files import (
    HISTORY_PATTERN,
    PARTIAL_SUFFIX,
    SEGMENT_PATTERN,
    parse_timeline,
    segment_number,
)
from aurora_lab.emulator.runtime.base import Runtime

MAX_ARCHIVE_BYTES = 1 << 30
"""The maximum size of the WAL archive. Beyond it, the earliest restorable time moves forward."""
LARGE_VOLUME_BYTES = 512 << 20
"""Volumes of this size or more avoid a second base backup, because it would take too much space and time."""
MAX_BASE_BACKUPS = 4
"""Each base backup may be as large as the volume; only the template takes no extra space."""
STALE_FILE_SECONDS = 600.0
_SYSTEM_ID_SLICE = slice(24, 32)
"""The position of the database system identifier in a WAL segment. `pg_control` begins with the same bytes."""
PERSIST_INTERVAL_SECONDS = 10.0
"""The interval at which the latest restorable time is written to the manifest while commits arrive."""
SIZE_LIMIT_REASON = (
    "backups in this local region keep only about 1 GB of transaction log, and the database has written more "
    "than that"
)
MISSING_WAL_REASON = "part of the transaction log before that time is missing from the backup"
MISSING_BASE_REASON = "the backup's earlier copy of the data is missing or unusable"
"""The three *_REASON constants complete the event message that explains why a restore window has shrunk."""


@dataclass(frozen=True, slots=True)
class BaseBackup:
    """A data directory that can be restored to `at` or any later time, by replaying WAL from `first_log`."""

    data: str
    first_log: str
    """The WAL segment in which replay begins."""
    end_log: str
    """The newest WAL segment that the data directory contains."""
    at: float
    """Seconds since the epoch. The base backup has no later commits."""


@dataclass(frozen=True, slots=True)
class BackupManifest:
    """The content of `backup.json`."""

    bases: tuple[BaseBackup, ...] = ()
    """Oldest first."""
    latest: float = 0.0
    """The latest restorable time, in seconds since the epoch. All commits acknowledged until then are archived."""
    limits: Mapping[str, int] = field(default_factory=dict)
    """The highest LIMIT_PARAMETERS of any writer. A server that replays the WAL needs at least these values."""
    end_lsn: int = 0
    """The LSN up to which WAL has been archived; 0 if it wasn't recorded."""
    shrink_reason: str = ""
    """Why the restore window has shrunk. Cleared once the event has been emitted."""


class BackupArchive:
    """The base backups and WAL archive in one folder. Thread-safe; for one process at a time.

    MySQL's subclass archives binlogs instead. It overrides the private methods that depend on the file format.
    """

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        self.runtime = runtime
        self.folder = folder
        self.segment_dir = folder / "log"
        self.lock = threading.RLock()
        self.base_files_lock = threading.RLock()
        """Held while a base backup's files are linked or changed. Acquire it before any other lock."""
        self._manifest: BackupManifest | None = None
        self._persisted_latest = self._archived_latest = 0.0
        """The latest restorable time as stored in `backup.json`, and as of the last call that archived WAL."""
        self._base_size_cache: tuple[BaseBackup | None, int] = (None, 0)
        """A base backup and its size in bytes."""
        self.has_pending_restore: Callable[[], bool] = lambda: False
        """Whether an accepted restore has yet to create its image. Until then, the restore window must not shrink."""

    # Reading.

    def manifest(self) -> BackupManifest:
        with self.lock:
            self._manifest = _clamp_to_now(self._manifest or self._read_manifest())
            return self._manifest

    def restore_window(self) -> tuple[float, float] | None:
        """Return the earliest and the latest restorable time, or None if there is no base backup."""
        manifest = self.manifest()
        if not manifest.bases:
            return None
        return manifest.bases[0].at, max(manifest.latest, manifest.bases[0].at)

    def is_needed_for_restore(self) -> bool:
        """Return whether an accepted restore may need the present base backups."""
        return bool(self.manifest().bases) and self.has_pending_restore()

    def has_segment(self, segment: Path) -> bool:
        return (self.segment_dir / segment.name).exists()

    def segment_names(self) -> list[str]:
        """Return the names of the complete segments, oldest first."""
        return [file.name for file in wal_files.complete_segments(self.segment_dir)]

    def has_gap(self) -> bool:
        """Return whether WAL is missing after the newest base backup, or there is no base backup."""
        bases = self.manifest().bases
        return not bases or bool(self.missing_segments(bases[-1].first_log))

    def missing_segments(self, first_segment: str) -> list[str]:
        """Return the missing segments that a replay from `first_segment` to the newest one needs."""
        end = wal_files.newest_segment(self.segment_dir)
        if end is None:
            return []  # Nothing has been written since the base backup.
        archived = set(self.segment_names())
        return [
            name
            for name in wal.segments_between(self.segment_dir, first_segment, end.name)
            if name not in archived
        ]

    def archived_bytes(self, since: str = "") -> int:
        """Return the total size of the complete segments after the segment `since`."""
        sizes = (file_size(self.segment_dir / name) for name in self.segment_names() if name[8:] > since[8:])
        return sum(sizes)

    def base_backup_bytes(self) -> int:
        """Return the size of the newest base backup, or 0 if there is none."""
        bases = self.manifest().bases
        cached = self._base_size_cache
        if not bases:
            return 0
        if cached[0] != bases[-1]:
            cached = self._base_size_cache = bases[-1], sum(map(file_size, Path(bases[-1].data).rglob("*")))
        return cached[1]

    def is_base_backup_due(self, new_bytes: int, min_bytes: int) -> bool:
        """Return whether `new_bytes` of WAL justify a base backup.

        They must exceed `min_bytes` and half the size of the newest base backup, which keeps the copying proportional
        to the WAL.
        """
        return new_bytes > min_bytes and new_bytes > self.base_backup_bytes() // 2

    # Adding.

    def initialize(self, base: BaseBackup) -> None:
        """Create the archive with its first base backup, unless it has one."""
        with self.lock:
            if not self.manifest().bases:
                self.runtime.make_folder(self.segment_dir)
                self._write_manifest(BackupManifest((base,), base.at))

    def initialize_from_template(self, bootstrap: BootstrapRecord | None) -> None:
        """Create the archive with a new volume's template as its first base backup, if the volume has one."""
        if bootstrap is not None and (segment := bootstrap.first_segment):
            self.initialize(BaseBackup(str(bootstrap.template), segment, segment, time()))

    def copy_segment(self, source: Path) -> None:
        """Archive a copy of a complete segment or of a timeline history file."""
        target = self.segment_dir / source.name
        if not target.exists():
            copy_atomically(source, target)

    def link_segment(self, source: Path) -> None:
        """Archive a segment as a hard link. It must be flushed, and never be written to again."""
        if not self.has_segment(source):
            link_or_copy(source, self.segment_dir / source.name)

    def store_partial_segment(self, name: str, content: bytes, source_stat: os.stat_result) -> None:
        """Archive the partial newest segment, with the owner and full size from `source_stat`."""
        with self.lock:
            if (self.segment_dir / name).exists():
                return
            target = self.segment_dir / f"{name}{PARTIAL_SUFFIX}"
            if not target.exists() or wal_files.read_written_bytes(target) != content:
                temp_path = target.with_name(f".{name}.new-{token_hex(4)}")
                temp_path.touch(mode=0o600)
                temp_path.write_bytes(content)
                os.truncate(temp_path, source_stat.st_size)
                copy_owner(temp_path, source_stat)
                temp_path.replace(target)
            for file in self.segment_dir.glob(f"*{PARTIAL_SUFFIX}"):
                if file != target and (file.name < target.name or self.has_segment(file.with_suffix(""))):
                    file.unlink(missing_ok=True)

    def record_archived_until(self, latest: float, limits: Mapping[str, int], end_lsn: int = 0) -> None:
        """Record that every commit acknowledged until `latest` is archived."""
        with self.lock:
            previous = _clamp_to_now(self.manifest())
            updated = replace(
                previous, latest=max(latest, previous.latest), limits=dict(limits), end_lsn=end_lsn
            )
            # The file may lag a little. After a restart the restore window is then shorter, never longer.
            self._manifest = updated
            self._archived_latest = updated.latest
            if (
                updated.limits != previous.limits
                or abs(latest - self._persisted_latest) > PERSIST_INTERVAL_SECONDS
            ):
                self._write_manifest(updated)

    def flush(self) -> None:
        """Flush the manifest and the partial segment to disk. Call it when no more WAL will arrive."""
        with self.lock:
            if self.manifest().bases:
                self.runtime.flush(self.segment_dir)
                self._write_manifest(self.manifest())

    def emit_shrink_event(self, earliest: float, emit: Callable[[str], None]) -> None:
        """Call `emit` if the restore window has lost part of the retention period since the last call.

        `earliest` is the start of that period. If the process dies meanwhile, the next one repeats the message.
        """
        manifest = self.manifest()
        if not manifest.shrink_reason or not manifest.bases:
            return
        if manifest.bases[0].at > earliest:
            emit(format_shrink_message(manifest.bases[0].at, manifest.shrink_reason))
        with self.lock:
            if self.manifest().bases[:1] == manifest.bases[:1]:
                self._write_manifest(replace(self.manifest(), shrink_reason=""))

    def extend_restore_window(self, latest: float) -> None:
        """Advance the latest restorable time when there are no new commits.

        Once the manifest on disk covers the last commit, it is no longer rewritten.
        """
        with self.lock:
            manifest = self.manifest()
            self._manifest = replace(manifest, latest=max(latest, manifest.latest))
            if (
                self._persisted_latest < self._archived_latest
                and abs(latest - self._persisted_latest) > PERSIST_INTERVAL_SECONDS
            ):
                self._write_manifest(self._manifest)

    def add_base(self, base: BaseBackup) -> None:
        with self.lock:
            self._write_manifest(
                replace(self.manifest(), bases=self._thin_out_bases([*self.manifest().bases, base]))
            )

    def drop_newest_base(self) -> None:
        with self.lock:
            manifest = self.manifest()
            shrink_reason = MISSING_BASE_REASON if len(manifest.bases) == 1 else manifest.shrink_reason
            self._write_manifest(replace(manifest, bases=manifest.bases[:-1], shrink_reason=shrink_reason))

    def drop_bases_before_gap(self) -> None:
        """Drop the base backups that precede a gap in the WAL."""
        if len(self.manifest().bases) < 2 or self.has_pending_restore():
            return
        with self.lock:
            manifest = self.manifest()
            missing = (
                [segment_number(name) for name in self.missing_segments(manifest.bases[0].first_log)]
                if manifest.bases
                else []
            )
            if missing and (
                usable := [base for base in manifest.bases if segment_number(base.first_log) > missing[-1]]
            ):
                self._write_manifest(replace(manifest, bases=tuple(usable), shrink_reason=MISSING_WAL_REASON))

    def drop_all_bases(self, keep_bytes: int) -> None:
        """Remove all base backups, and all WAL except the newest `keep_bytes`, which the next base backup may need."""
        with self.lock:
            self._write_manifest(replace(self.manifest(), bases=(), shrink_reason=MISSING_WAL_REASON))
            if newest := self.segment_names()[-(keep_bytes >> 20) :]:
                self._remove_segments_before(min(newest, key=segment_number))
            self.prune(0.0)

    def new_base_path(self) -> Path:
        """Return an unused path for a base backup's data directory."""
        return self.folder / "bases" / token_hex(6)

    def replace_bases(self, base: BaseBackup) -> None:
        """Replace all base backups with one that follows a gap in the WAL. Nothing earlier stays restorable."""
        with self.lock:
            manifest = self.manifest()
            shrink_reason = MISSING_WAL_REASON if manifest.bases else manifest.shrink_reason
            self._write_manifest(
                replace(manifest, bases=(base,), latest=base.at, shrink_reason=shrink_reason)
            )

    def install_base(self, data: Path, base: BaseBackup, *, replace_all: bool) -> None:
        """Move `data` into the archive as its newest base backup or, with `replace_all`, as its only one."""
        self.runtime.make_folder(self.segment_dir)
        self.runtime.make_folder(self.folder / "bases")
        data.rename(target := self.new_base_path())
        (self.replace_bases if replace_all else self.add_base)(replace(base, data=str(target)))

    @contextmanager
    def modifying_base(self, data: Path, at: float) -> Iterator[None]:
        """Prepare a base backup for replaying WAL on it in place, and block exports meanwhile.

        `at` is a time after which that WAL has no commits. The base backup stays restorable if the replaying server or
        the machine dies: the server flushes its files like a standby, the WAL since the old starting point is kept, and
        earlier times are no longer offered.
        """
        with self.base_files_lock:
            # Do this first. A restore that is accepted from now on waits until the replay ends.
            self.update_base(data, at=at)
            for file in [path for path in data.rglob("*") if path.is_file()]:
                if file.name.startswith(".") or (
                    file.parent.name == "pg_wal" and SEGMENT_PATTERN.fullmatch(file.name)
                ):
                    file.unlink()  # A stale file, or a segment that is archived anyway.
                elif file.stat().st_nlink > 1:
                    copy_atomically(file, file)  # Break the hard link, so that images stay unchanged.
            self.runtime.flush(data)
            yield

    def update_base(self, data: Path, **fields: Any) -> None:
        """Update a base backup's fields in the manifest. Raise BackupError if it has been dropped."""
        with self.lock:
            manifest = self.manifest()
            if all(base.data != str(data) for base in manifest.bases):
                raise BackupError("A base backup was dropped while it was being rolled forward.")
            bases = (replace(base, **fields) if base.data == str(data) else base for base in manifest.bases)
            updated = replace(manifest, bases=tuple(bases))
            self._write_manifest(
                replace(updated, shrink_reason=SIZE_LIMIT_REASON)
                if updated.bases[0].at > manifest.bases[0].at
                else updated
            )

    # Removing.

    def prune(self, earliest: float) -> None:
        """Remove old base backups and WAL.

        `earliest` and later times stay restorable, unless the archive would exceed MAX_ARCHIVE_BYTES.
        """
        restore_pending = self.has_pending_restore()
        with self.lock:
            manifest = self.manifest()
            bases = list(manifest.bases)
            shrink_reason = manifest.shrink_reason
            while (
                len(bases) > 1
                and not restore_pending
                and (
                    bases[1].at <= earliest
                    or self._archived_bytes_from(bases[0].first_log) > MAX_ARCHIVE_BYTES
                )
            ):
                del bases[0]
                if bases[0].at > earliest:
                    shrink_reason = SIZE_LIMIT_REASON
            if len(bases) < len(manifest.bases):
                self._write_manifest(replace(manifest, bases=tuple(bases), shrink_reason=shrink_reason))
            if bases:
                self._remove_segments_before(bases[0].first_log)
            used_paths = {base.data for base in bases}
            for folder in self.folder.glob("bases/*"):
                if folder.is_file():
                    folder.unlink()  # the server log of a roll-forward
                elif str(folder) not in used_paths:
                    self.runtime.remove_tree(folder)
            for file in self.segment_dir.glob(".*.new-*"):
                # A copy takes milliseconds, so a temporary file this old was left by a dead process.
                with suppress(FileNotFoundError):  # Another thread's copy has just been completed.
                    if time() - file.stat().st_mtime > STALE_FILE_SECONDS:
                        file.unlink()

    def delete(self) -> None:
        """Remove the archive. Images that were exported from it are unaffected."""
        with self.lock:
            self._manifest = None
            self.runtime.remove_tree(self.folder)

    # Images.

    def export_image(self, target: Path, until: float | None) -> None:
        """Create an image at `target` for the time `until`, or for the latest time. Do nothing if it exists.

        Raise BackupError if `until` is before the restore window.
        """
        with self.base_files_lock, self.lock:
            if target.exists():
                return
            bases = [base for base in self.manifest().bases if until is None or base.at <= until]
            if not bases:
                raise BackupError("The backup does not reach back to that time.")
            self._create_image(bases[-1], target)

    def initialize_from_image(self, image: Path, pg_wal: Path, end_segment: str, at: float) -> None:
        """Start the backup of a restored volume with the base backup and WAL of its source image.

        `pg_wal` belongs to the restored volume, which is on a new timeline. Its WAL ends in `end_segment`.
        """
        self.delete()
        self.runtime.make_folder(self.segment_dir)
        self.runtime.make_folder(self.folder / "bases")
        link_tree(image / "base", data := self.new_base_path())
        manifest = read_image_manifest(image)
        timeline = end_segment[:8]
        timeline_ends = wal_files.read_timeline_ends(pg_wal / f"{timeline}.history")
        newest_in_base = manifest.end_log
        for file in sorted((image / "log").iterdir()):
            name = file.name.removesuffix(PARTIAL_SUFFIX)
            if SEGMENT_PATTERN.fullmatch(name):
                if wal_files.segment_start_lsn(name, file.stat().st_size) > timeline_ends.get(
                    parse_timeline(name), -1
                ):
                    continue
                newest_in_base = max(newest_in_base, name, key=lambda segment: segment[8:])
            elif not HISTORY_PATTERN.fullmatch(name) or parse_timeline(name) not in timeline_ends:
                continue
            link_or_copy(file, self.segment_dir / file.name)
        for file in wal_files.complete_segments(pg_wal):
            if file.name[:8] == timeline and file.name < end_segment:
                copy_atomically(file, self.segment_dir / file.name)
        copy_atomically(pg_wal / end_segment, self.segment_dir / f"{end_segment}{PARTIAL_SUFFIX}")
        copy_atomically(pg_wal / f"{timeline}.history", self.segment_dir / f"{timeline}.history")
        self._write_manifest(
            BackupManifest(
                (BaseBackup(str(data), manifest.first_log, newest_in_base, at),), at, manifest.limits
            )
        )

    # Overridden for MySQL.

    def _thin_out_bases(self, bases: list[BaseBackup]) -> tuple[BaseBackup, ...]:
        """Return at most MAX_BASE_BACKUPS base backups, dropping those that save the least replay time."""
        while len(bases) > MAX_BASE_BACKUPS:
            middle = range(1, len(bases) - 1)
            del bases[min(middle, key=lambda index: _segment_distance(bases[index - 1], bases[index + 1]))]
        return tuple(bases)

    def _archived_bytes_from(self, first_segment: str) -> int:
        """Return the size of the archived WAL from a segment on."""
        return self.archived_bytes(previous_segment_name(first_segment))

    def _create_image(self, base: BaseBackup, target: Path) -> None:
        """Create an image at `target` from a base backup and the WAL since."""
        limits = {**DEFAULT_LIMITS, **self.manifest().limits}
        image = ImageManifest(base.first_log, base.end_log, limits, self.manifest().end_lsn)
        create_image(self.runtime, Path(base.data), self.segment_dir, image, target)

    def _is_valid_base(self, base: Path) -> bool:
        """Return whether a base backup exists and belongs to the database system that wrote the WAL.

        The first base backup is the template. A template that was removed and recreated has the same name, but a
        different system identifier.
        """
        try:
            with (base / "global" / "pg_control").open("rb") as control:
                system_id = control.read(8)
        except FileNotFoundError:
            return False
        for file in wal_files.list_files(self.segment_dir):
            if SEGMENT_PATTERN.match(file.name):
                with file.open("rb") as segment:
                    return segment.read(_SYSTEM_ID_SLICE.stop)[_SYSTEM_ID_SLICE] in (system_id, bytes(8), b"")
        return True

    def _remove_segments_before(self, first_segment: str) -> None:
        for name in self.segment_names():
            if name[8:] < first_segment[8:]:
                (self.segment_dir / name).unlink(missing_ok=True)

    # Helpers.

    def _read_manifest(self) -> BackupManifest:
        stored = read_json(self.folder / "backup.json")
        if not stored:
            return BackupManifest()
        bases = [
            BaseBackup(**{**base, "data": locate_base_backup(base["data"], self.folder)})
            for base in stored["bases"]
        ]
        valid = tuple(base for base in bases if self._is_valid_base(Path(base.data)))
        shrink_reason = stored.get("shrunk", "") if valid[:1] == tuple(bases[:1]) else MISSING_BASE_REASON
        return BackupManifest(
            valid, stored["latest"], stored["limits"], stored.get("end_lsn", 0), shrink_reason
        )

    def _write_manifest(self, manifest: BackupManifest) -> None:
        self.runtime.make_folder(self.folder)
        value = {
            "bases": [asdict(base) for base in manifest.bases],
            "latest": manifest.latest,
            "limits": dict(manifest.limits),
            "end_lsn": manifest.end_lsn,
            "shrunk": manifest.shrink_reason,
        }
        self.runtime.write(self.folder / "backup.json", format_json(value), flush=True)
        self._manifest = manifest
        self._persisted_latest = manifest.latest


def format_shrink_message(earliest: float, reason: str) -> str:
    # Round up, as the API does, so that the displayed time is restorable.
    timestamp = datetime.fromtimestamp(earliest + 0.001, UTC).isoformat(timespec="milliseconds")
    return (
        f"The restore window has shrunk: the earliest restorable time is now {timestamp.replace('+00:00', 'Z')}, "
        f"because {reason}. Manual snapshots are not affected."
    )


def previous_segment_name(segment: str) -> str:
    """Return a name that sorts just before the given segment name."""
    return f"{segment[:8]}{int(segment[8:], 16) - 1:016X}"


def file_size(file: Path) -> int:
    """Return the size in bytes, or 0 if the file has been removed."""
    try:
        return file.stat().st_size
    except FileNotFoundError:
        return 0


def _segment_distance(older: BaseBackup, newer: BaseBackup) -> int:
    """Return the number of WAL segments between the ends of two base backups."""
    return segment_number(newer.end_log) - segment_number(older.end_log)


def _clamp_to_now(manifest: BackupManifest) -> BackupManifest:
    """Replace future times, which were recorded while the clock was ahead, with the current time."""
    now = time()
    if max([manifest.latest, *(base.at for base in manifest.bases)]) <= now:
        return manifest
    bases = tuple(replace(base, at=min(base.at, now)) for base in manifest.bases)
    return replace(manifest, bases=bases, latest=min(manifest.latest, now))


def locate_base_backup(recorded_path: str, archive: Path) -> str:
    """Return a base backup's current path. The home may have moved since the path was recorded."""
    base = Path(recorded_path)
    templates = (parent / "template" / base.parent.name / base.name for parent in archive.parents)
    candidates = (base, archive / "bases" / base.name, *templates)
    return str(next((path for path in candidates if path.is_dir()), base))
