"""A cluster's continuous backup: base images of the volume, and all log since (FACTS 11.1, 11.2).

The folder stands for Aurora's own S3 bucket, which isn't in the account, so no S3 client lists it. The lab's
S3 (moto) can't hold it: it keeps its objects in memory, and a backup has to outlive the region's process.

    log/SEGMENT             a segment that a storage node has finished; it never changes again
    log/SEGMENT.partial     the newest segment, as far as it is written; replaced by rename as it grows
    log/TIMELINE.history    where each timeline began
    bases/NAME              a data directory; the first base is the template. No server runs on it, except to
                            move the only base of a large volume forward (`Archive.changing_base`)
    backup.json             the bases, and the time up to which the backup has every commit

A file under its final name is complete; one with `.new-` in its name is left from an interrupted attempt.
"""

from __future__ import annotations

import json
import os
import re
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from secrets import token_hex
from time import time
from typing import Any

from aurora_lab.emulator.dataplane import connections, log_copies, wal
from aurora_lab.emulator.dataplane.configuration import BUILT_IN_LIMITS, as_json
from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD, AdminConnection
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, copy_file, link, link_tree, own
from aurora_lab.emulator.dataplane.log_copies import HISTORY, PARTIAL, SEGMENT
from aurora_lab.emulator.dataplane.servers import Servers, require_version
from aurora_lab.emulator.dataplane.template import control_value
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.base import Runtime, Server, ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.later import psycopg
from aurora_lab.emulator.runtime.patience import wait_until
from aurora_lab.emulator.runtime.ports import free_server_port

MOST_LOG_BYTES = 1 << 30
"""The maximum bytes of log in a backup; beyond it, the oldest moments can no longer be restored."""
LARGE_BYTES = 512 << 20
"""The size from which a second base is avoided, for the room and the time that it takes."""
MOST_BASES = 4
"""The maximum number of bases. Each may be as large as the volume; only the template takes no extra space."""
RUBBISH_SECONDS = 600.0
_SYSTEM = slice(24, 32)
"""The bytes of a log segment with its database system's identifier; `pg_control` begins with them."""
NOTE_SECONDS = 10.0
"""How often `latest` is written to the file while commits come."""
SIZE_LIMIT = "a backup in this local region keeps only about 1 GB of transaction log, and more was written"
MISSING_LOG = "a part of the transaction log before that time is missing from the backup"
MISSING_BASE = "the backup's earlier copy of the data is missing or unusable"
"""The reasons why a restore window shrinks, as events give them."""


@dataclass(frozen=True, slots=True)
class Base:
    """A data directory from which, with the log since `first_log`, any moment from `at` on can be restored."""

    data: str
    first_log: str
    """The segment in which replay begins."""
    end_log: str
    """The newest segment that the base contains."""
    at: float
    """Seconds since the epoch; the base has no later commits."""


@dataclass(frozen=True, slots=True)
class Contents:
    bases: tuple[Base, ...] = ()
    """Sorted from the oldest to the newest."""
    latest: float = 0.0
    """Seconds since the epoch: the backup has every commit that was acknowledged until then."""
    limits: Mapping[str, int] = field(default_factory=dict)
    """The highest LIMITS of any writer: a server that replays the log needs them, too."""
    end_lsn: int = 0
    """The LSN up to which WAL has been archived; 0 if only the files can tell."""
    shrunk: str = ""
    """Why the restore window has lost its beginning, until the user has been told."""


class Archive:
    """One backup. Safe to share between threads; one process at a time."""

    def __init__(self, runtime: Runtime, folder: Path) -> None:
        self.runtime = runtime
        self.folder = folder
        self.log = folder / "log"
        self.lock = threading.RLock()
        self.steady = threading.RLock()
        """Held while a base's files are linked or changed. It is taken before any other lock."""
        self._contents: Contents | None = None
        self._written = self._taken = 0.0
        """`latest` as the file has it, and as of the last time that log was copied."""
        self._measured: tuple[Base | None, int] = (None, 0)
        """A base, and its bytes."""
        self.in_use: Callable[[], bool] = lambda: False
        """Whether an accepted restore has yet to make its image: until then, the window must not shrink."""

    # Reading.

    def contents(self) -> Contents:
        with self.lock:
            self._contents = _till_now(self._contents or self._read())
            return self._contents

    def window(self) -> tuple[float, float] | None:
        """The earliest and the latest moment that can be restored; None where there is no base."""
        found = self.contents()
        if not found.bases:
            return None
        return found.bases[0].at, max(found.latest, found.bases[0].at)

    def is_needed(self) -> bool:
        """Whether it has bases that an accepted restore may need."""
        return bool(self.contents().bases) and self.in_use()

    def has(self, segment: Path) -> bool:
        return (self.log / segment.name).exists()

    def segments(self) -> list[str]:
        """The names of the finished segments, oldest first."""
        return [file.name for file in log_copies.finished(self.log)]

    def gap(self) -> bool:
        """Whether log is missing between the newest base and the newest segment, or there is no base."""
        bases = self.contents().bases
        if not bases:
            return True
        return bool(self.missing(bases[-1].first_log))

    def missing(self, first_log: str) -> list[str]:
        """The segments that a replay from `first_log` to the newest segment needs, and that aren't there."""
        end = log_copies.last(self.log)
        if end is None:
            return []  # Nothing has been written since the base.
        have = set(self.segments())
        return [name for name in wal.segments_between(self.log, first_log, end.name) if name not in have]

    def log_bytes(self, since: str = "") -> int:
        """The bytes of finished log after the segment `since`."""
        sizes = (size_of(self.log / name) for name in self.segments() if name[8:] > since[8:])
        return sum(sizes)

    def base_bytes(self) -> int:
        """The size of the newest base; 0 if there is none."""
        bases, measured = self.contents().bases, self._measured
        if not bases:
            return 0
        if measured[0] != bases[-1]:
            measured = self._measured = bases[-1], sum(map(size_of, Path(bases[-1].data).rglob("*")))
        return measured[1]

    def is_worth_a_base(self, log_bytes: int, least: int) -> bool:
        """Whether so much new log pays for a copy of the volume: then all copying stays in proportion to the log."""
        return log_bytes > least and log_bytes > self.base_bytes() // 2

    # Adding.

    def begin(self, base: Base) -> None:
        """Make an empty backup with its first base."""
        with self.lock:
            if not self.contents().bases:
                self.runtime.make_folder(self.log)
                self._write(Contents((base,), base.at))

    def add_segment(self, source: Path) -> None:
        """Keep a finished segment, or the history of a timeline."""
        target = self.log / source.name
        if not target.exists():
            copy_file(source, target)

    def link_segment(self, source: Path) -> None:
        """Keep a segment that is flushed, and never written to again."""
        if not self.has(source):
            link(source, self.log / source.name)

    def add_partial(self, name: str, content: bytes, owner: os.stat_result) -> None:
        """Store the unfinished newest segment. `owner`: the original's owner and full size."""
        with self.lock:
            if (self.log / name).exists():
                return
            target = self.log / f"{name}{PARTIAL}"
            if not target.exists() or log_copies.written(target) != content:
                making = target.with_name(f".{name}.new-{token_hex(4)}")
                making.touch(mode=0o600)
                making.write_bytes(content)
                os.truncate(making, owner.st_size)
                own(making, owner)
                making.replace(target)
            for file in self.log.glob(f"*{PARTIAL}"):
                if file != target and (file.name < target.name or self.has(file.with_suffix(""))):
                    file.unlink(missing_ok=True)

    def note(self, latest: float, limits: Mapping[str, int], end_lsn: int = 0) -> None:
        """Record that everything acknowledged until `latest` is in the backup."""
        with self.lock:
            known = _till_now(self.contents())
            after = replace(known, latest=max(latest, known.latest), limits=dict(limits), end_lsn=end_lsn)
            # `latest` may be a little older in the file: after a restart the backup offers less, never more.
            self._contents, self._taken = after, after.latest
            if after.limits != known.limits or abs(latest - self._written) > NOTE_SECONDS:
                self._write(after)

    def flush(self) -> None:
        """Put `latest` and the partial segment on disk, when no more log will come."""
        with self.lock:
            if self.contents().bases:
                self.runtime.flush(self.log)
                self._write(self.contents())

    def report_shrinking(self, earliest: float, emit: Callable[[str], None]) -> None:
        """Call `emit` with a message if the window has lost moments of the retention period since the last call.

        `earliest`: the beginning of that period. If the process dies meanwhile, the next one repeats the message.
        """
        before = self.contents()
        if not before.shrunk or not before.bases:
            return
        if before.bases[0].at > earliest:
            emit(shrinking_message(before.bases[0].at, before.shrunk))
        with self.lock:
            if self.contents().bases[:1] == before.bases[:1]:
                self._write(replace(self.contents(), shrunk=""))

    def note_nothing_new(self, latest: float) -> None:
        """As `note`, if nothing was committed since. The file is only written until it covers the last commit."""
        with self.lock:
            known = self.contents()
            self._contents = replace(known, latest=max(latest, known.latest))
            if self._written < self._taken and abs(latest - self._written) > NOTE_SECONDS:
                self._write(self._contents)

    def add_base(self, base: Base) -> None:
        with self.lock:
            self._write(replace(self.contents(), bases=self._kept([*self.contents().bases, base])))

    def drop_newest_base(self) -> None:
        with self.lock:
            known = self.contents()
            shrunk = MISSING_BASE if len(known.bases) == 1 else known.shrunk
            self._write(replace(known, bases=known.bases[:-1], shrunk=shrunk))

    def drop_bases_before_gap(self) -> None:
        """Stop offering the moments before a gap in the WAL between two bases, which earlier releases could leave."""
        if len(self.contents().bases) < 2 or self.in_use():
            return
        with self.lock:
            known = self.contents()
            missing = [number(name) for name in self.missing(known.bases[0].first_log)] if known.bases else []
            if missing and (kept := [base for base in known.bases if number(base.first_log) > missing[-1]]):
                self._write(replace(known, bases=tuple(kept), shrunk=MISSING_LOG))

    def drop_bases(self, kept_bytes: int) -> None:
        """Remove all bases, and all log but the newest, in which the next base may begin."""
        with self.lock:
            self._write(replace(self.contents(), bases=(), shrunk=MISSING_LOG))
            if newest := self.segments()[-(kept_bytes >> 20) :]:
                self._forget(min(newest, key=number))
            self.prune(0.0)

    def new_base(self) -> Path:
        """An unused path for a base's data directory."""
        return self.folder / "bases" / token_hex(6)

    def replace_bases(self, base: Base) -> None:
        """Replace all bases by one with a gap in the log before it: nothing earlier can be restored."""
        with self.lock:
            known = self.contents()
            shrunk = MISSING_LOG if known.bases else known.shrunk
            self._write(replace(known, bases=(base,), latest=base.at, shrunk=shrunk))

    def move_in(self, data: Path, base: Base, *, anew: bool) -> None:
        """Add a newer base with this data directory; `anew`: in place of all others, as `replace_bases`."""
        self.runtime.make_folder(self.log)
        self.runtime.make_folder(self.folder / "bases")
        data.rename(target := self.new_base())
        (self.replace_bases if anew else self.add_base)(replace(base, data=str(target)))

    @contextmanager
    def changing_base(self, data: Path, at: float) -> Iterator[None]:
        """Let a server replay log with no commit after `at` on a base. No image is made meanwhile.

        The base can be restored whenever that server dies, or the machine: it flushes its files, as a standby
        does, the log since its old beginning stays, and earlier moments are no longer offered.
        """
        with self.steady:
            self.change_base(
                data, at=at
            )  # At once: a restore that is accepted from now on waits until the end.
            for file in [path for path in data.rglob("*") if path.is_file()]:
                if file.name.startswith(".") or (
                    file.parent.name == "pg_wal" and SEGMENT.fullmatch(file.name)
                ):
                    file.unlink()  # Left from an interrupted attempt, or log that the backup has anyway.
                elif file.stat().st_nlink > 1:
                    copy_file(file, file)  # Images keep the file as it is.
            self.runtime.flush(data)
            yield

    def change_base(self, data: Path, **fields: Any) -> None:
        """Record something new about a base. Raises BackupError if it has been dropped."""
        with self.lock:
            found = self.contents()
            if all(base.data != str(data) for base in found.bases):
                raise BackupError("A base of the backup was dropped while it was being moved forward.")
            bases = (replace(base, **fields) if base.data == str(data) else base for base in found.bases)
            after = replace(found, bases=tuple(bases))
            self._write(replace(after, shrunk=SIZE_LIMIT) if after.bases[0].at > found.bases[0].at else after)

    # Removing.

    def prune(self, earliest: float) -> None:
        """Remove bases and log that no restore from `earliest` on needs, or that exceed MOST_LOG_BYTES."""
        in_use = self.in_use()
        with self.lock:
            found = self.contents()
            bases, shrunk = list(found.bases), found.shrunk
            while (
                len(bases) > 1
                and not in_use
                and (bases[1].at <= earliest or self._bytes_from(bases[0].first_log) > MOST_LOG_BYTES)
            ):
                del bases[0]
                if bases[0].at > earliest:
                    shrunk = SIZE_LIMIT
            if len(bases) < len(found.bases):
                self._write(replace(found, bases=tuple(bases), shrunk=shrunk))
            if bases:
                self._forget(bases[0].first_log)
            kept = {base.data for base in bases}
            for folder in self.folder.glob("bases/*"):
                if folder.is_file():
                    folder.unlink()  # the output of a server that has moved a base forward
                elif str(folder) not in kept:
                    self.runtime.remove_tree(folder)
            for file in self.log.glob(".*.new-*"):
                # A copy takes milliseconds, so the process that began this one is dead.
                if time() - file.stat().st_mtime > RUBBISH_SECONDS:
                    file.unlink(missing_ok=True)

    def delete(self) -> None:
        """Remove the backup; images that were made from it stay."""
        with self.lock:
            self._contents = None
            self.runtime.remove_tree(self.folder)

    # Images.

    def export(self, target: Path, until: float | None) -> None:
        """Make `target` an image for the moment `until`, or for the latest one. Does nothing if it exists.

        Raises BackupError if the backup doesn't reach back to `until`.
        """
        with self.steady, self.lock:
            if target.exists():
                return
            bases = [base for base in self.contents().bases if until is None or base.at <= until]
            if not bases:
                raise BackupError("The backup does not reach back to that time.")
            self._make_image(bases[-1], target)

    def adopt(self, image: Path, own_log: Path, end: str, at: float) -> None:
        """Begin the backup of a volume that was restored from an image, with the image's base and log.

        `own_log`: the `pg_wal` of the restored volume, on its own timeline; it ends in the segment `end`.
        """
        self.delete()
        self.runtime.make_folder(self.log)
        self.runtime.make_folder(self.folder / "bases")
        link_tree(image / "base", data := self.new_base())
        found = image_of(image)
        newest = end[:8]
        ends = log_copies.forks(own_log / f"{newest}.history")
        end_log = found.end_log
        for file in sorted((image / "log").iterdir()):
            name = file.name.removesuffix(PARTIAL)
            if SEGMENT.fullmatch(name):
                if log_copies.start_of(name, file.stat().st_size) > ends.get(int(name[:8], 16), -1):
                    continue
                end_log = max(end_log, name, key=lambda each: each[8:])
            elif not HISTORY.fullmatch(name) or int(name[:8], 16) not in ends:
                continue
            link(file, self.log / file.name)
        for file in log_copies.finished(own_log):
            if file.name[:8] == newest and file.name < end:
                copy_file(file, self.log / file.name)
        copy_file(own_log / end, self.log / f"{end}{PARTIAL}")
        copy_file(own_log / f"{newest}.history", self.log / f"{newest}.history")
        self._write(Contents((Base(str(data), found.first_log, end_log, at),), at, found.limits))

    # What differs between engines.

    def _kept(self, bases: list[Base]) -> tuple[Base, ...]:
        """The bases to keep. Beyond MOST_BASES, those are dropped that save the least replaying."""
        while len(bases) > MOST_BASES:
            middle = range(1, len(bases) - 1)
            del bases[min(middle, key=lambda each: _between(bases[each - 1], bases[each + 1]))]
        return tuple(bases)

    def _bytes_from(self, first_log: str) -> int:
        """The bytes of log from a segment on."""
        return self.log_bytes(before(first_log))

    def _make_image(self, base: Base, target: Path) -> None:
        """Make `target` an image of a base and the log since."""
        limits = {**BUILT_IN_LIMITS, **self.contents().limits}
        image = Image(base.first_log, base.end_log, limits, self.contents().end_lsn)
        make_image(self.runtime, Path(base.data), self.log, image, target)

    def _belongs(self, base: Path) -> bool:
        """Whether a base exists, and belongs to the database system that wrote the log.

        The first base is the template: if it was removed, another system may have been created under its name.
        """
        try:
            with (base / "global" / "pg_control").open("rb") as control:
                system = control.read(8)
        except FileNotFoundError:
            return False
        for file in log_copies.files(self.log):
            if SEGMENT.match(file.name):
                with file.open("rb") as segment:
                    return segment.read(_SYSTEM.stop)[_SYSTEM] in (system, bytes(8), b"")
        return True

    def _forget(self, first_log: str) -> None:
        """Remove the log before a segment."""
        for name in self.segments():
            if name[8:] < first_log[8:]:
                (self.log / name).unlink(missing_ok=True)

    # Helpers.

    def _read(self) -> Contents:
        try:
            found: dict[str, Any] = json.loads((self.folder / "backup.json").read_text(encoding="utf-8"))
        except FileNotFoundError:
            return Contents()
        bases = [Base(**{**base, "data": where(base["data"], self.folder)}) for base in found["bases"]]
        there = tuple(base for base in bases if self._belongs(Path(base.data)))
        shrunk = found.get("shrunk", "") if there[:1] == tuple(bases[:1]) else MISSING_BASE
        return Contents(there, found["latest"], found["limits"], found.get("end_lsn", 0), shrunk)

    def _write(self, contents: Contents) -> None:
        self.runtime.make_folder(self.folder)
        value = {
            "bases": [asdict(base) for base in contents.bases],
            "latest": contents.latest,
            "limits": dict(contents.limits),
            "end_lsn": contents.end_lsn,
            "shrunk": contents.shrunk,
        }
        self.runtime.write(self.folder / "backup.json", as_json(value), flush=True)
        self._contents = contents
        self._written = contents.latest


def shrinking_message(earliest: float, reason: str) -> str:
    # Rounded up, as the API does: the time that is shown can be restored.
    shown = datetime.fromtimestamp(earliest + 0.001, UTC).isoformat(timespec="milliseconds")
    return (
        f"The restore window has shrunk: the earliest restorable time is now {shown.replace('+00:00', 'Z')}, "
        f"because {reason}. Manual snapshots are not affected."
    )


def number(segment: str, size: int = 1 << 20) -> int:
    """A segment's number in the log, whatever its timeline. `size` is in bytes; the lab's segments have 1 MB."""
    return log_copies.start_of(segment, size) // size


def before(segment: str) -> str:
    """A name that sorts just before that of a segment."""
    return f"{segment[:8]}{int(segment[8:], 16) - 1:016X}"


def size_of(file: Path) -> int:
    """The file's size in bytes; 0 if it has been removed."""
    try:
        return file.stat().st_size
    except FileNotFoundError:
        return 0


def _between(one: Base, other: Base) -> int:
    """How many segments of log lie between the ends of two bases."""
    return number(other.end_log) - number(one.end_log)


def _till_now(found: Contents) -> Contents:
    """The same, if the clock has always been right. What was noted while it was ahead has happened by now."""
    now = time()
    if max([found.latest, *(base.at for base in found.bases)]) <= now:
        return found
    bases = tuple(replace(base, at=min(base.at, now)) for base in found.bases)
    return replace(found, bases=bases, latest=min(found.latest, now))


def where(noted: str, archive: Path) -> str:
    """A base's present path: the home may have moved since `noted` was written."""
    base = Path(noted)
    templates = (parent / "template" / base.parent.name / base.name for parent in archive.parents)
    places = (base, archive / "bases" / base.name, *templates)
    return str(next((place for place in places if place.is_dir()), base))


# Images of a volume, for snapshots and restores.
#
#     base/        a data directory on which no server ever runs
#     log/         the log since, in segments that storage nodes have finished; the newest one with `.partial`
#     image.json   where in the log replay begins
#
# All files are hard links to files that never change (`layout.py`). So an image is made in milliseconds, takes no
# extra space, and outlives the backup that it was made from. Under its final name it is complete.


class BackupError(ClusterError):
    """The requested data can't be restored. The message says why."""


@dataclass(frozen=True, slots=True)
class Image:
    """The content of `image.json`."""

    first_log: str
    """The segment in which replay of its base begins."""
    end_log: str
    """The newest segment that is in its base already."""
    limits: Mapping[str, int]
    """The highest LIMITS of any writer of its log."""
    end_lsn: int = 0
    """The LSN up to which it has WAL; 0 if only the files can tell."""


def make_image(runtime: Runtime, base: Path, log: Path, image: Image, target: Path) -> None:
    """Make `target` an image of a base and the log since, as links."""
    making = target.with_name(f"{target.name}.new-{token_hex(6)}")
    runtime.make_folder(making)
    try:
        link_tree(base, making / "base")
        runtime.make_folder(making / "log")
        for file in log.iterdir():
            name = file.name.removesuffix(PARTIAL)
            if HISTORY.fullmatch(name) or (SEGMENT.fullmatch(name) and name[8:] >= image.first_log[8:]):
                link(file, making / "log" / file.name)
        # A backup's partial segment is archived again after a power cut, but an image's is the only one.
        for partial in making.glob(f"log/*{PARTIAL}"):
            runtime.flush(partial, below=False)
        runtime.write(making / "image.json", as_json(asdict(image)), flush=True)
        making.rename(target)
    except BaseException:
        runtime.remove_tree(making)
        raise


def copy_image(runtime: Runtime, source: Path, target: Path) -> None:
    """Make `target` the same image as `source`. Does nothing if it exists."""
    if not target.exists():
        making = target.with_name(f"{target.name}.new-{token_hex(6)}")
        runtime.make_folder(making.parent)
        link_tree(source, making)
        making.rename(target)


def image_of(folder: Path) -> Image:
    """The content of an image's `image.json`. Raises BackupError if there is none."""
    try:
        found = json.loads((folder / "image.json").read_text(encoding="utf-8"))
    except FileNotFoundError as error:
        raise BackupError(f"There is no image of a volume in {folder}.") from error
    return Image(found["first_log"], found["end_log"], found["limits"], found.get("end_lsn", 0))


# Replays log on a base, with a server that has no clients, to restore volumes and to make bases.

REPLAY_SECONDS = 120.0
"""How long a replay may stand still; it takes a second or so for 128 MB of log."""
COPY_SECONDS = 900.0
"""How long a base backup may take; that of a few GB takes minutes on a busy disk."""
RECOVERY_SIGNAL = "recovery.signal"
_STANDBY = {"hot_standby": "on", "synchronous_standby_names": ""}
_NOT_REACHED = "recovery ended before configured recovery target was reached"
_UNRECOVERABLE = re.compile(
    "WAL ends before (end of online backup|consistent recovery point)"
    "|could not locate (a valid|required) checkpoint record"
    "|could not find redo location"
)
_START = re.compile(r"START WAL LOCATION: .*\(file ([0-9A-F]{24})\)")


def restore(servers: Servers, image: Path, data: Path, until: float | None) -> Server:
    """Make `data`, which must not exist, the volume of an image, and open it on its own timeline.

    With `until` (seconds since the epoch), it has no later commits. Returns the running server, which has no
    clients. Raises BackupError, ServerStartError, ToolError.
    """
    settings = {
        # It has no clients while it replays, so the writer's limits don't matter.
        "hot_standby": "off",
        "recovery_target_action": "promote",
        "synchronous_standby_names": "",
    }
    if until is not None:
        settings["recovery_target_time"] = datetime.fromtimestamp(until, UTC).isoformat(" ")
    limits = _copy_base(servers, image, data)
    spec = _prepare(servers, data, RECOVERY_SIGNAL, {**limits, **settings})
    if until is not None:
        try:
            return _start_recovery(servers, spec)
        except ServerStartError:
            if _NOT_REACHED not in _said(spec):
                raise
        # Either nothing was committed after `until`, or the WAL breaks off before it: where it ends tells which.
        spec = replace(spec, settings={**spec.settings, "recovery_target_time": ""})
    server = _start_recovery(servers, spec)
    try:
        require_complete_replay(image, data / "pg_wal")
    except BaseException:
        server.kill()
        raise
    return server


def _start_recovery(servers: Servers, spec: ServerSpec) -> Server:
    try:
        return servers.runtime.start(spec, REPLAY_SECONDS)
    except ServerStartError as error:
        if (cause := _UNRECOVERABLE.search(_said(spec))) is None:
            raise
        raise BackupError(f"The log of the backup is damaged or has a gap: {cause[0]}.") from error


def require_complete_replay(image: Path, pg_wal: Path) -> None:
    """Raise BackupError unless the server that was just promoted in `pg_wal` has replayed all of an image's WAL.

    PostgreSQL takes a missing or damaged segment for the end of the WAL, and opens without the later commits.
    """
    log, needed = image / "log", image_of(image).end_lsn
    ends = log_copies.forks(max(pg_wal.glob("*.history")))
    timeline = max(ends)
    replayed = ends[timeline]
    if (last := log_copies.last(log)) is not None:
        needed = max(needed, wal.segment_start(last.name))
        if wal.timeline_of(last.name) > timeline:
            raise BackupError(f"The log of the backup is damaged: {last.name[:8]}.history is missing.")
        # WAL beyond the fork of a newer timeline was never acknowledged.
        if wal.timeline_of(last.name) < timeline:
            needed = min(needed, ends.get(wal.timeline_of(last.name), needed))
    if replayed < needed and not wal.is_one_unfinished_record(log, timeline, replayed, needed):
        segment = wal.segment_at(wal.timeline_starts(log, timeline), replayed)
        raise BackupError(
            f"The log of the backup is damaged or has a gap: its replay stops at {wal.format_lsn(replayed)} "
            f"(segment {segment}), before {wal.format_lsn(needed)}, so committed rows would be missing. "
            "Restore to another time, or from a snapshot."
        )


def forward(servers: Servers, image: Path, data: Path, position: int) -> str:
    """Make `data`, which must not exist, the base of an image with its log replayed at least to `position`.

    Returns the segment in which replay on it has to begin. Raises ServerStartError, ToolError, ClusterError.
    """
    limits = _copy_base(servers, image, data)
    return _replay(servers, _prepare(servers, data, STANDBY_SIGNAL, {**limits, **_STANDBY}), position)


def advance(servers: Servers, archive: Archive, data: Path, segments: Collection[str], at: float) -> None:
    """Replay finished segments, which have no commit after `at`, on the base `data` itself.

    Raises ServerStartError, ToolError, ClusterError, OSError.
    """
    end = max(segments, key=lambda name: (number(name), name))
    limits = {name: str(value) for name, value in {**BUILT_IN_LIMITS, **archive.contents().limits}.items()}
    with archive.changing_base(data, at):
        require_version(servers.runtime, data)
        for file in log_copies.files(archive.log):
            if file.name in segments:
                link(file, data / "pg_wal" / file.name)
            elif HISTORY.fullmatch(file.name):
                copy_file(file, data / "pg_wal" / file.name)
        # A container sees only the folder that it is given, and the certificate lies in another one.
        spec = _prepare(servers, data, STANDBY_SIGNAL, {**limits, **_STANDBY, "fsync": "on", "ssl": "off"})
        first_log = _replay(servers, replace(spec, root=data.parent), log_copies.start_of(end, 1 << 20))
        archive.change_base(data, first_log=first_log, end_log=end)


def _replay(servers: Servers, spec: ServerSpec, position: int) -> str:
    """Run a standby until it has replayed to `position`. Returns the segment in which the next replay begins."""
    data = spec.data
    server, stands = servers.runtime.start(spec, REPLAY_SECONDS), 0
    try:

        def replayed() -> bool:
            nonlocal stands
            if not server.running():
                raise ClusterError("The server that makes a base of the backup has ended.")
            connection = administrator(servers, server)
            if connection is None:
                return False
            row = None
            # If the server has just been ended, the next look says so.
            with suppress(psycopg.OperationalError), connection[0] as session:
                row = session.execute("SELECT (pg_last_wal_replay_lsn() - '0/0')::bigint").fetchone()
            stands = int(row[0]) if row is not None and row[0] is not None else 0
            return stands >= position

        if not wait_until(replayed, REPLAY_SECONDS, 0.05, lambda: stands):
            raise ClusterError(
                f"A base of the backup was not made: its replay has stood for {REPLAY_SECONDS:g} s."
            )
    finally:
        server.stop("fast")
        server.kill()
    (data / STANDBY_SIGNAL).unlink(missing_ok=True)
    for segment in log_copies.finished(data / "pg_wal"):
        segment.unlink()
    return redo_log(servers, data, spec.root)


def reached(servers: Servers, data: Path) -> tuple[int, int]:
    """The timeline and byte of the log up to which a base has everything; zeros if it never replayed any.

    Raises ToolError, ClusterError.
    """
    # A base lies outside the cluster's folder, and a container only sees the folder that it is given.
    control = servers.runtime.tool(data.parent, "pg_controldata", "-D", str(data), env={"LC_ALL": "C"})
    high, _, low = control_value(control, "Minimum recovery ending location").partition("/")
    timeline = int(control_value(control, "Min recovery ending loc's timeline"))
    return timeline, (int(high, 16) << 32) + int(low, 16)


def redo_log(servers: Servers, data: Path, root: Path | None = None) -> str:
    """The segment in which the last checkpoint begins.

    `root`: the folder that `data` lies in, if not the cluster's. Raises ToolError, ClusterError.
    """
    control = servers.runtime.tool(
        root or servers.layout.folder, "pg_controldata", "-D", str(data), env={"LC_ALL": "C"}
    )
    return control_value(control, "Latest checkpoint's REDO WAL file")


def base_backup(servers: Servers, instance: str, data: Path) -> str:
    """Make `data` a base backup of a running instance. Returns the segment in which its replay has to begin.

    Raises ToolError, NotReachableError, ClusterError.
    """
    source = servers.primary_conninfo("backup", instance)
    options = ["--checkpoint=fast", "--wal-method=none", "--no-sync", "--no-manifest"]
    command = ("pg_basebackup", "-D", str(data), "-d", source, *options)
    servers.runtime.tool(servers.layout.folder, *command, seconds=COPY_SECONDS)
    found = _START.search((data / "backup_label").read_text(encoding="utf-8"))
    if found is None:
        raise ClusterError(f"The base backup of {instance} does not say where its log begins.")
    return found[1]


def administrator(servers: Servers, server: Server) -> tuple[AdminConnection, bool] | None:
    """A connection to a copy's server, and whether its volume is finished; None while no password works.

    An unfinished volume still has the template's password, because no first writer has set the cluster's own.
    """
    for password in chain([servers.password], servers.template.passwords()):
        try:
            return connections.connect(server.address, password), password == servers.password
        except psycopg.OperationalError as error:
            if WRONG_PASSWORD not in str(error):
                return None
    return None


def _copy_base(servers: Servers, image: Path, data: Path) -> dict[str, str]:
    """Copy an image's base, and link its log into it. Returns the LIMITS that a server needs to replay that."""
    runtime, found = servers.runtime, image_of(image)
    require_version(runtime, image / "base")
    runtime.copy_tree(image / "base", data)
    log = data.with_name(f"{data.name}.wal")
    runtime.remove_tree(log)
    log_copies.put_together(runtime, image / "log", log)
    for file in log_copies.files(log):
        # Histories stay with the volume, where pg_rewind may write them again.
        put = copy_file if HISTORY.fullmatch(file.name) else Path.replace
        put(file, data / "pg_wal" / file.name)
    runtime.remove_tree(log)
    return {name: str(value) for name, value in found.limits.items()}


def _prepare(servers: Servers, data: Path, signal: str, settings: Mapping[str, str]) -> ServerSpec:
    """Configure a server to replay the log in its own `pg_wal`."""
    for name in (STANDBY_SIGNAL, RECOVERY_SIGNAL, "postmaster.pid"):
        (data / name).unlink(missing_ok=True)
    # Only a standby may go without a command.
    servers.write_configuration(data, restore_command="exit 1" if signal == RECOVERY_SIGNAL else "")
    servers.runtime.write(data / signal, "")
    # The segments are links to those of the backup: the server must never reuse one for new log.
    never_reused = {"wal_recycle": "off"}
    name = f"replay-{token_hex(6)}"
    return ServerSpec(name, servers.layout.folder, data, free_server_port(), {**settings, **never_reused})


def _said(spec: ServerSpec) -> str:
    try:
        return spec.log.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
