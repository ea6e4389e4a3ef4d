"""The continuous backup of an Aurora MySQL volume: copies of it, and every binary log file since the first.

    bases/NAME      a data directory on which no server ever runs; the first base is the template
    log/FILE        a binary log file, linked as soon as it exists: so the backup has what the writer has. Its number
                    is the writer's, unless the log was reset
    backup.json     the bases, as for PostgreSQL (`archive.py`); `end_log` is empty if the log before doesn't lead to it

A restore copies the newest base before a moment, and lets a server replay the log up to the first transaction that was
committed later. An image, from which a snapshot or clone is made, has the folders `base` and `log`.
"""

from __future__ import annotations

import json
import logging
import os
import struct
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from io import BytesIO
from pathlib import Path
from time import time

from pymysql.cursors import Cursor

from aurora_lab.cluster.archive import MOST_BASES, Archive, Base
from aurora_lab.cluster.configuration import as_json
from aurora_lab.cluster.layout import copy_file, link, link_tree
from aurora_lab.cluster.mysql.servers import MySqlServers
from aurora_lab.cluster.mysql.sessions import connect
from aurora_lab.cluster.mysql.template import options
from aurora_lab.cluster.types import ClusterError
from aurora_lab.runtime.base import ServerSpec
from aurora_lab.runtime.patience import wait_until
from aurora_lab.runtime.ports import free_server_port

BASE_BYTES = 256 << 20
"""The least log between two bases; replaying it takes some seconds."""
_RETENTION = "SELECT MAX(value) FROM mysql.rds_configuration WHERE name = 'binlog retention hours'"
log = logging.getLogger(__name__)


class MySqlArchive(Archive):
    """One backup. Safe to share between threads."""

    def logs(self, first: str = "") -> list[Path]:
        """The log files from `first` on, the oldest first."""
        return [file for file in log_files(self.log) if file.name >= first]

    def log_bytes(self, since: str = "") -> int:
        return sum(file.stat().st_size for file in self.logs(since))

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
            era = look(self._servers, self.archive.logs())
            for file in log_files(self._servers.layout.seed):
                target = self.archive.log / era.in_backup(file)
                if target.name < bases[0].first_log:
                    continue  # the writer keeps it only for its `binlog retention hours`
                if not target.exists():
                    link(file, target)
                elif target.stat().st_size < file.stat().st_size and continues(file, target):
                    copy_file(file, target)  # a disk without hard links: the older copy hasn't grown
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


def restore(servers: MySqlServers, image: Path, until: float | None) -> Path:
    """A new data directory with an image's data, as they were at `until`. Raises ServerStartError, ClusterError."""
    making = servers.layout.new(servers.layout.seed)
    servers.runtime.copy_tree(image / "base", making)
    forget_log(making)
    logs = log_files(image / "log")
    if logs:
        replay(servers, making, logs, until)
    return making


def forget_log(data: Path) -> None:
    """Remove the binary log from a copy of a volume, and the identity of the server that has written it."""
    for own in (*log_files(data), data / "binlog.index", data / "auto.cnf"):
        own.unlink(missing_ok=True)


# Reads MySQL's binary log, as far as the backup needs it: when each transaction was committed, and where it begins.
#
# A file has four bytes, then events. Each event begins with a header of 19 bytes: time, type, server, length, end,
# flags. A transaction begins with an event that has its GTID and, in microseconds, the time of its commit.

MAGIC = b"\xfebin"
_HEADER = struct.Struct("<IBIIIH")
GTID_EVENTS = (33, 34)
"""With a GTID, and anonymous."""
TAGGED_EVENT = 42
"""With a GTID that has a tag. All of its numbers have variable lengths."""
_BEFORE_TAG, _AFTER_TAG = 25, 5
"""How many numbers stand before the tag, and between it and the commit's time; each byte of the UUID is one."""
_COMMITTED_AT = 42
"""Where the commit's time is in a GTID event: after flags, identifier, number, and the two logical timestamps."""
_PREVIOUS_GTIDS, _NONE_BYTES = 35, 31
"""The second event of each file lists all transactions of earlier files; its length if there are none."""
_COMPARED = 4096
_WRITTEN_TO = slice(len(MAGIC) + 17, len(MAGIC) + 19)
"""The flags of a file's first event, which say whether the file is still written to."""


def name(number: int) -> str:
    return f"binlog.{number:06}"


def number(name: str) -> int:
    return int(name.rpartition(".")[2])


def log_files(folder: Path) -> list[Path]:
    """The log files in a folder, the oldest first."""
    return sorted(file for file in folder.glob("binlog.*") if file.suffix[1:].isdecimal())


def continues(file: Path, kept: Path) -> bool:
    """Whether `kept` is the same file, or a copy from when it was shorter."""
    if kept.samefile(file):
        return True
    size = kept.stat().st_size
    return size <= file.stat().st_size and _beginning(kept, size) == _beginning(file, size)


def _beginning(file: Path, size: int) -> bytes:
    with file.open("rb") as log:
        found = bytearray(log.read(min(size, _COMPARED)))
    found[_WRITTEN_TO] = b""
    return bytes(found)


def begins_anew(file: Path) -> bool:
    """Whether no transaction comes before those in a file: it is the server's first, or its log was reset."""
    with file.open("rb") as log:
        at = len(MAGIC)
        for _ in range(2):
            log.seek(at)
            if len(header := log.read(_HEADER.size)) < _HEADER.size:
                return False
            _, kind, _, length, _, _ = _HEADER.unpack(header)
            at += length
    return bool(kind == _PREVIOUS_GTIDS and length == _NONE_BYTES)


def transactions(file: Path) -> Iterator[tuple[int, float]]:
    """Where each transaction of a file begins, and when it was committed, in seconds since the epoch."""
    with file.open("rb") as log:
        at = len(MAGIC)
        log.seek(at)
        while len(header := log.read(_HEADER.size)) == _HEADER.size:
            _, kind, _, length, _, _ = _HEADER.unpack(header)
            if length < _HEADER.size:
                return  # the end of what is written
            if kind in (*GTID_EVENTS, TAGGED_EVENT):
                body = log.read(length - _HEADER.size)
                if len(body) < length - _HEADER.size:
                    return
            if kind == TAGGED_EVENT:
                yield at, _committed_with_tag(BytesIO(body)) / 1e6
            elif kind in GTID_EVENTS:
                # The highest bit says whether the original commit's time follows.
                value = int.from_bytes(body[_COMMITTED_AT : _COMMITTED_AT + 7], "little") & ~(1 << 55)
                yield at, value / 1e6
            at += length
            log.seek(at)


def _committed_with_tag(body: BytesIO) -> int:
    for _ in range(_BEFORE_TAG):
        _number(body)
    body.read(_number(body))
    for _ in range(_AFTER_TAG):
        _number(body)
    return _number(body)


def _number(body: BytesIO) -> int:
    """The next number. The ones at the end of its first byte say how many bytes follow."""
    first = body.read(1)[0]
    more = (~first & (first + 1)).bit_length() - 1
    return int.from_bytes(bytes([first]) + body.read(more), "little") >> min(more + 1, 8)


def end_at(file: Path, until: float) -> int | None:
    """Where the first transaction after a moment begins; None if the file has none."""
    return next((at for at, committed in transactions(file) if committed > until), None)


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


# Replays binary log files on a data directory that no instance uses yet.
#
# A server takes them for the log that it has received from a writer: its replication applies them, and skips every
# transaction that the data have already. For that, they get the names of a channel's relay log.

CHANNEL = "replay"
REPLAY_SECONDS = 60.0
"""How long a server may do nothing while it replays."""
STATEMENT_SECONDS = 600.0
_DONE = "has read all relay log"


def replay(servers: MySqlServers, data: Path, logs: Sequence[Path], until: float | None) -> None:
    """Apply log files to `data`, up to the first transaction that was committed after `until`.

    Raises ServerStartError, ClusterError.
    """
    eras = _eras(logs, until)
    _put_relay_log(servers, data, eras[0], until)
    servers.install_secrets()
    tls = servers.layout.certificate, servers.layout.key
    settings = options(
        {},
        identifier="replay",
        version=servers.template.version,
        reader=True,
        name="replay",
        tls=tls,
        data=data,
    )
    with servers.taking_over(data) as more:
        spec = ServerSpec("replay", servers.layout.folder, data, free_server_port(), {**settings, **more})
        server = servers.runtime.start(spec)
    try:
        with (
            connect(server.address, servers.password, tls[0], seconds=STATEMENT_SECONDS) as connection,
            connection.cursor() as cursor,
        ):
            for number, files in enumerate(eras):
                if number:
                    # The server has to forget the transactions of the era before: the next one's have their names.
                    cursor.execute(servers.reset_log)
                    _put_relay_log(servers, data, files, until)
                _apply(cursor)
    finally:
        server.stop()
    (data / "auto.cnf").unlink(missing_ok=True)


def _apply(cursor: Cursor) -> None:
    """Apply the relay log that is there. Raises ClusterError."""
    cursor.execute(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'none', RELAY_LOG_FILE = %s, RELAY_LOG_POS = 4 "
        f"FOR CHANNEL '{CHANNEL}'",
        (_name(1),),
    )
    cursor.execute(f"START REPLICA SQL_THREAD FOR CHANNEL '{CHANNEL}'")
    status: dict[str, object] = {}

    def done() -> bool:
        cursor.execute(f"SHOW REPLICA STATUS FOR CHANNEL '{CHANNEL}'")
        status.update(
            zip((column[0] for column in cursor.description), cursor.fetchone() or (), strict=False)
        )
        if status.get("Last_SQL_Errno"):
            raise ClusterError(f"The log could not be replayed: {status['Last_SQL_Error']}")
        return _DONE in str(status.get("Replica_SQL_Running_State"))

    def progress() -> str:
        cursor.execute("SHOW GLOBAL STATUS LIKE 'Innodb_data_written'")
        return f"{status.get('Relay_Log_File')} {status.get('Relay_Log_Pos')} {cursor.fetchall()}"

    if not wait_until(done, REPLAY_SECONDS, 0.02, progress):
        raise ClusterError(f"The log was not replayed: nothing has moved for {REPLAY_SECONDS:g} s.")
    cursor.execute(f"STOP REPLICA FOR CHANNEL '{CHANNEL}'")
    cursor.execute(f"RESET REPLICA ALL FOR CHANNEL '{CHANNEL}'")


def _eras(logs: Sequence[Path], until: float | None) -> list[list[Path]]:
    """The files that have to be replayed, by the eras of the log."""
    eras: list[list[Path]] = [[]]
    for file in logs:
        if eras[-1] and begins_anew(file):
            eras.append([])
        eras[-1].append(file)
        if until is not None and end_at(file, until) is not None:
            break
    return eras


def _put_relay_log(servers: MySqlServers, data: Path, logs: Sequence[Path], until: float | None) -> None:
    names: list[str] = []
    for file in logs:
        end = end_at(file, until) if until is not None else None
        names.append(_name(len(names) + 1))
        copy_file(file, data / names[-1])
        if end is not None:
            with (data / names[-1]).open("r+b") as copied:
                copied.truncate(end)
    servers.runtime.write(data / f"relay-{CHANNEL}.index", "".join(f"./{name}\n" for name in names))


def _name(number: int) -> str:
    return f"relay-{CHANNEL}.{number:06}"
