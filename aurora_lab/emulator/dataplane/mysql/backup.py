"""The continuous backup of an Aurora MySQL volume: copies of it, and every binary log file since the first.

    bases/NAME      a data directory on which no server ever runs; the first base is the template
    log/FILE        a binary log file, linked as soon as it exists: so the backup has what the writer has. Its number
                    is the writer's, unless the log was reset
    backup.json     the bases, as for PostgreSQL (`archive.py`); `end_log` is empty if the log before doesn't lead to it
    end.json        the writer's newest log file and its size when log was last taken: a replay has to get that far

An image, from which a volume is restored (`replay.py`), has the folders `base` and `log`, and `end.json`.
"""

from __future__ import annotations

import json
import logging
import os
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from time import time

from aurora_lab.emulator.dataplane.archive import MOST_BASES, Archive, Base
from aurora_lab.emulator.dataplane.configuration import as_json
from aurora_lab.emulator.dataplane.layout import copy_file, link, link_tree
from aurora_lab.emulator.dataplane.mysql.binlog import continues, log_files, name, number
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers

__all__ = ["Era", "MySqlArchive", "MySqlBackup", "follow", "followed", "forget_log", "log_files", "present"]

BASE_BYTES = 256 << 20
"""The least log between two bases; replaying it takes some seconds."""
END = "end.json"
_RETENTION = "SELECT MAX(value) FROM mysql.rds_configuration WHERE name = 'binlog retention hours'"
log = logging.getLogger(__name__)


class MySqlArchive(Archive):
    """One backup. Safe to share between threads."""

    def logs(self, first: str = "") -> list[Path]:
        """The log files from `first` on, the oldest first."""
        return [file for file in log_files(self.log) if file.name >= first]

    def log_bytes(self, since: str = "") -> int:
        return sum(file.stat().st_size for file in self.logs(since))

    def record_end(self, file: str, size: int) -> None:
        if read_end(self.folder) != (file, size):
            self.runtime.write(self.folder / END, as_json({"file": file, "size": size}))

    def _kept(self, bases: list[Base]) -> tuple[Base, ...]:
        """As for PostgreSQL. One that a backtrack made stays until `prune`: it can't be had from those before."""
        while len(bases) > MOST_BASES:
            middle = [each for each in range(1, len(bases) - 1) if bases[each].end_log]
            if not middle:
                break
            del bases[min(middle, key=lambda each: bases[each + 1].at - bases[each - 1].at)]
        return tuple(bases)

    def _bytes_from(self, first_log: str) -> int:
        return self.log_bytes(first_log)

    def _make_image(self, base: Base, target: Path) -> None:
        making = target.with_name(f".{target.name}.new-{os.urandom(4).hex()}")
        self.runtime.make_folder(making)
        link_tree(Path(base.data), making / "base")
        self.runtime.make_folder(making / "log")
        # Before the log, which only grows.
        if (end := read_end(self.folder)) is not None and end[0] >= base.first_log:
            self.runtime.write(making / END, as_json({"file": end[0], "size": end[1]}))
        for file in self.logs(base.first_log):
            # A copy, because the writer goes on writing to the newest file.
            copy_file(file, making / "log" / file.name)
        making.rename(target)

    def _belongs(self, base: Path) -> bool:
        return base.is_dir()

    def _forget(self, first_log: str) -> None:
        # A replay wouldn't notice the gap, so the log of a recorded base stays.
        first = min(first_log, self.contents().bases[0].first_log)
        for file in log_files(self.log):
            if file.name < first:
                file.unlink()


def read_end(folder: Path) -> tuple[str, int] | None:
    """The file and the position at which the log of a backup or an image ends. Earlier releases recorded none."""
    with suppress(FileNotFoundError, ValueError):  # it isn't flushed, so a power cut may leave it empty
        end = json.loads((folder / END).read_text(encoding="utf-8"))
        return end["file"], end["size"]
    return None


class MySqlBackup:
    """Takes the backup of one cluster. Safe to share between threads."""

    def __init__(self, servers: MySqlServers, archive: MySqlArchive) -> None:
        self.archive = archive
        self._servers = servers
        self._taking = threading.RLock()
        """Held while a base is made, which `prune` would take for rubbish."""

    def begin(self) -> None:
        """Begin the backup of a new volume: its template is the first base."""
        birth = self._servers.layout.birth()
        if birth is not None:
            self.archive.begin(Base(str(birth.template), "binlog.000001", "", time()))

    @contextmanager
    def starting_over(self) -> Iterator[None]:
        """Remove the backup, and let nobody copy the volume while that is made again."""
        with self._taking:
            self.archive.delete()
            yield

    def begin_with(self, data: Path) -> None:
        """Begin the backup of a restored volume with a copy of its data."""
        self.archive.delete()
        with self._taking:
            self.archive.begin(self._copy_of(data, "binlog.000001"))

    def continue_with(self, data: Path) -> None:
        """Add a copy of a volume that was set back, whose log begins after the newest file of the backup."""
        newest = self.archive.logs()[-1].name
        # The next log file gets a number that the backup doesn't have yet.
        (data / present(self._servers).at_writer(newest)).touch()
        with self._taking:
            self.archive.add_base(self._copy_of(data, name(number(newest) + 1)))

    def take(self, writer: str | None) -> None:  # noqa: ARG002 - as for PostgreSQL
        """Link new log files: afterwards the backup has every commit that was acknowledged before the call."""
        with self._taking:
            at = time()
            if not (bases := self.archive.contents().bases):
                return
            era, end = look(self._servers, self.archive.logs()), None
            for file in log_files(self._servers.layout.seed):
                target = self.archive.log / era.in_backup(file)
                if target.name < bases[0].first_log:
                    continue  # the writer keeps it only for its `binlog retention hours`
                size = file.stat().st_size
                end = (target.name, size) if size else end
                if not target.exists():
                    link(file, target)
                elif target.stat().st_size < size and continues(file, target):
                    copy_file(file, target)  # a disk without hard links: the older copy hasn't grown
            if end is not None:
                self.archive.record_end(*end)
            self.archive.note(at, {})

    def export(self, target: Path, writer: str | None, until: float | None = None) -> None:
        """Make `target` an image of the volume as it is now, or was at `until`. Raises BackupError, ClusterError."""
        if target.exists():
            return
        self.take(writer)
        if until is not None and until < time():
            self.archive.export(target, until)
            return
        making = target.with_name(f".{target.name}.new-{os.urandom(4).hex()}")
        self._servers.runtime.make_folder(making)
        self._copy_volume(making / "base", writer)
        making.rename(target)

    def tend(self, earliest: float) -> bool:
        """Link new log; make a newer base if one is due, and remove what no restore from `earliest` on needs."""
        with self._taking:
            self.take(None)
            bases, writer = self.archive.contents().bases, self._servers.open_writer()
            behind = self.archive.log_bytes(bases[-1].first_log) if bases else 0
            if writer is not None and (not bases or self.archive.is_worth_a_base(behind, BASE_BYTES)):
                self.make_base(writer)
            self.archive.prune(earliest)
            bases = self.archive.contents().bases
            if writer is not None and bases:
                self._purge(writer, bases[0].first_log)
        return True

    def _purge(self, writer: str, first: str) -> None:
        """Have the writer remove log that the backup has removed, unless it is to keep that for longer."""
        era, files = present(self._servers), log_files(self._servers.layout.seed)
        if files and era.in_backup(files[0]) < first <= era.in_backup(files[-1]):
            ((hours,),) = self._servers.sessions.rows(writer, _RETENTION)
            since = time() - int(hours or 0) * 3600
            kept = [file.name for file in files if hours and file.stat().st_mtime > since]
            if (until := min([era.at_writer(first), *kept])) > files[0].name:
                self._servers.sessions.rows(writer, "PURGE BINARY LOGS TO %s", until)

    def make_base(self, writer: str) -> None:
        """Copy the running writer's volume, and begin a new log file. Raises ClusterError."""
        archive = self.archive
        with self._taking:
            target = archive.new_base()
            archive.runtime.make_folder(target.parent)
            archive.runtime.make_folder(archive.log)
            self._servers.sessions.rows(writer, "FLUSH BINARY LOGS")
            self.take(writer)
            first = archive.logs()[-1].name
            self._copy_volume(target, writer)
            # The copy has every commit until now; those since `first` are known by their GTIDs, and skipped.
            archive.add_base(Base(str(target), first, first, time()))
            self.take(writer)

    def _copy_of(self, data: Path, first_log: str) -> Base:
        archive = self.archive
        target = archive.new_base()
        archive.runtime.make_folder(target.parent)
        archive.runtime.copy_tree(data, target)
        return Base(str(target), first_log, "", time())

    def _copy_volume(self, target: Path, writer: str | None) -> None:
        if writer is None:
            with self._taking:
                self._servers.runtime.copy_tree(self._servers.layout.seed, target)
            return
        self._servers.clone(writer, target)


def forget_log(data: Path) -> None:
    """Remove the binary log from a copy of a volume, and the identity of the server that has written it."""
    for own in (*log_files(data), data / "binlog.index", data / "auto.cnf"):
        own.unlink(missing_ok=True)


# What becomes of the binary log when the master user resets it, as import scripts do.
#
# On Aurora, readers and backups don't use that log, so a reset is nothing to them. Here both do. Therefore each reset
# begins an *era* of the log, which the volume's file `log.json` notes as soon as the backup sees it:
#
#     backup     goes on with numbers of its own; a restore replays one era after the other
#     readers    have the number of the era that they follow in their data directory. A reader that has all of the era
#                before goes over to the next one as it is; any other is copied again (`readers.py`)


@dataclass(frozen=True, slots=True)
class Era:
    """An era of the writer's log."""

    number: int = 0
    shift: int = 0
    """By how much the backup's numbers of log files exceed the writer's."""
    ended: tuple[str, int] = ("", 0)
    """Where the era before ended: the writer's file, and the position in it."""

    def in_backup(self, file: Path) -> str:
        """The backup's name for a file of the writer's."""
        return name(number(file.name) + self.shift)

    def at_writer(self, kept: str) -> str:
        """The writer's name for a file of the backup."""
        return name(number(kept) - self.shift)


def present(servers: MySqlServers) -> Era:
    """The era as of the last look."""
    try:
        found = json.loads((servers.layout.volume / "log.json").read_text(encoding="utf-8"))
    except FileNotFoundError:
        return Era()
    return Era(found["number"], found["shift"], tuple(found["ended"]))


def look(servers: MySqlServers, kept: Sequence[Path]) -> Era:
    """The present era, which is a new one if the writer's log doesn't go on where the backup's files end."""
    era, written = (
        present(servers),
        [file for file in log_files(servers.layout.seed) if file.stat().st_size],
    )
    if not written or not kept:
        return era
    twin = kept[-1].with_name(era.in_backup(written[0]))
    goes_on = era.in_backup(written[-1]) >= kept[-1].name
    if goes_on and (not twin.exists() or continues(written[0], twin)):
        return era
    newest = kept[-1]
    era = Era(
        era.number + 1,
        number(newest.name) + 1 - number(written[0].name),
        (era.at_writer(newest.name), newest.stat().st_size),
    )
    servers.runtime.write(servers.layout.volume / "log.json", as_json(asdict(era)), flush=True)
    return era


def followed(data: Path) -> int:
    """The number of the era that a reader's data belong to."""
    try:
        return int((data / "era").read_text(encoding="ascii"))
    except FileNotFoundError:
        return 0


def follow(servers: MySqlServers, data: Path, era: Era) -> None:
    """Note that a reader's data belong to an era."""
    servers.runtime.write(data / "era", str(era.number), flush=True)
