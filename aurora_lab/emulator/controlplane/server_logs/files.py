"""Divides a server's log, which is one file here, into the hourly files that RDS has.

Each entry begins with its time (`log_line_prefix`, which can't be changed in Aurora); lines without a time
belong to the entry before. All positions are bytes of the real file.

A client fetches a log in many portions, and lists its files again and again. So nothing here reads a whole log to
answer one call: `HourlyLog` remembers what it has seen, and a portion is read where it lies.
"""

from __future__ import annotations

import csv
import io
import math
import os
import re
import threading
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import BinaryIO

from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.engines.postgresql import AuroraPostgreSql
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.resources.documents import Cluster, Instance, server_of
from aurora_lab.emulator.dataplane.upgrading import UPGRADE_LOGS_DIR

ENTRY = AuroraPostgreSql.log_entry
NAME = "error/postgresql.log.%Y-%m-%d-%H00"
PIECE = 1 << 20
"""How much of a log is in memory while its hours are searched."""
BLOCK = 1 << 13
"""How much is read at a time on the way back from a file's end."""
HEAD = 128
"""A log is recognized by so many of its first bytes: they have a time and a process id."""


@dataclass(frozen=True, slots=True)
class Entry:
    """An entry's time and position."""

    at: datetime
    begin: int
    end: int


@dataclass(frozen=True, slots=True)
class LogFile:
    """One of RDS's log files, and where it lies in a real file."""

    name: str
    written: datetime
    """The time of the last entry."""
    begin: int
    end: int


def log_of(home: Home, instance: Instance, cluster: Cluster | None) -> Path:
    """The log of a DB instance's server. `cluster`: the instance's cluster; None for an RDS instance."""
    resource = str(cluster["DbClusterResourceId"] if cluster else instance["_lab"]["plane"])
    return engine_of(instance).log(home.data / "clusters" / resource.lower(), server_of(instance).lower())


def upgrade_logs(log: Path) -> dict[str, Path]:
    """The logs of upgrades of the server with this log, by their names in RDS."""
    folder = log.with_suffix(".d") / UPGRADE_LOGS_DIR
    return {f"error/{file.name}": file for file in sorted(folder.glob("*"))}


def whole_files(named: Mapping[str, Path]) -> dict[str, tuple[Path, LogFile]]:
    """Real files that RDS shows as they are, by their names there."""
    found = {}
    for name, path in named.items():
        state = path.stat()
        found[name] = path, LogFile(name, datetime.fromtimestamp(state.st_mtime, UTC), 0, state.st_size)
    return found


def entries(text: bytes, pattern: re.Pattern[bytes] = ENTRY) -> Iterator[Entry]:
    """The entries of a log, of which `pattern` matches the beginning, with the time as its first group."""
    found = list(pattern.finditer(text))
    for each, later in zip(found, [*found[1:], None], strict=False):
        yield Entry(_time(each), each.start(), later.start() if later else len(text))


def hourly(text: bytes) -> list[LogFile]:
    """The hourly files that RDS would have, the oldest first.

    Entries are written in the order of their times. So the end of an hour is searched by halves.
    """
    files = []
    entry, newest = ENTRY.search(text), _last_entry(text, len(text))
    while entry is not None and newest is not None:
        hour, low, high = entry[1][:13], entry.start(), len(text)
        while high - low > 1:
            middle = (low + high) // 2
            found = ENTRY.search(text, middle)
            if found is None or found[1][:13] != hour:
                high = middle
            else:
                low = middle
        following = ENTRY.search(text, high) if newest[1][:13] != hour else None
        end = following.start() if following is not None else len(text)
        last = _last_entry(text, end) or entry
        files.append(LogFile(_time(entry).strftime(NAME), _time(last), entry.start(), end))
        entry = following
    return files


def _last_entry(text: bytes, end: int) -> re.Match[bytes] | None:
    """The last entry that begins before `end`."""
    begin = end
    while begin > 0:
        begin = text.rfind(b"\n", 0, begin - 1) + 1
        if found := ENTRY.match(text, begin):
            return found
    return None


def _time(entry: re.Match[bytes]) -> datetime:
    if entry[1].isdigit():  # MySQL's audit log has microseconds since the epoch
        return datetime.fromtimestamp(int(entry[1]) / 1e6, UTC)
    return datetime.fromisoformat(entry[1].decode()).replace(tzinfo=UTC)


class HourlyLog:
    """The hourly files of a log that grows. Each look reads only what is new. Safe to share between threads."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = threading.Lock()
        self._forget()

    def files(self, with_tables: bool) -> list[tuple[Path, LogFile]]:
        """The files as they are now, each with the real file that it is a part of."""
        with self._lock:
            try:
                log = self._path.open("rb")
            except FileNotFoundError:
                return []
            with log:
                self._catch_up(log)
                tables = self._tables.of(log, self._hours) if with_tables else []
            return [*((self._path, hour) for hour in self._hours), *tables]

    def _forget(self) -> None:
        self._head, self._seen = b"", 0
        self._hours: list[LogFile] = []
        self._tables = _Tables(self._path.with_name(f"{self._path.name}.csv"))

    def _catch_up(self, log: BinaryIO) -> None:
        head = log.read(HEAD)
        if not head.startswith(self._head) or log.seek(0, os.SEEK_END) < self._seen:
            self._forget()  # When a server starts, a long log is begun anew.
        self._head = head
        log.seek(self._seen)
        while True:
            text = log.read(PIECE) + log.readline()
            whole = text[: text.rfind(b"\n") + 1]  # The server may be writing the rest.
            self._add(whole)
            if len(whole) < len(text) or not text:
                return

    def _add(self, text: bytes) -> None:
        found, at = hourly(text), self._seen
        if self._hours:  # Lines before the first entry belong to the entry before.
            self._hours[-1] = replace(self._hours[-1], end=at + (found[0].begin if found else len(text)))
        for hour in found:
            _extend(self._hours, replace(hour, begin=at + hour.begin, end=at + hour.end))
        self._seen += len(text)


def _extend(files: list[LogFile], more: LogFile) -> None:
    """Add what follows the last of the files: as its continuation, or as a new one."""
    files.append(replace(more, begin=files.pop().begin) if files and files[-1].name == more.name else more)


# Portions of a file. Each has at least one line, however long it is, or clients would ask for ever.


def first_lines(file: BinaryIO, begin: int, end: int, most: int, most_bytes: float = math.inf) -> bytes:
    """The first lines between two positions."""
    lines: list[bytes] = []
    at = file.seek(begin)
    while len(lines) < most and (line := file.readline(end - at)):
        at += len(line)
        if lines and at - begin > most_bytes:
            break
        lines.append(line)
    return b"".join(lines)


def last_lines(file: BinaryIO, begin: int, end: int, most: int, most_bytes: float = math.inf) -> bytes:
    """The last lines between two positions."""
    blocks: list[bytes] = []
    at, breaks = end, 0
    while at > begin and breaks <= most and (end - at <= most_bytes or breaks < 2):
        size = min(BLOCK, at - begin)
        at = file.seek(at - size)
        blocks.append(file.read(size))
        breaks += blocks[-1].count(b"\n")
    text = b"".join(reversed(blocks))
    first = len(text)
    for _ in range(most):
        before = text.rfind(b"\n", 0, max(0, first - 1)) + 1
        if before == first or (first < len(text) and len(text) - before > most_bytes):
            break
        first = before
    return text[first:]


# The effect of `log_destination = csvlog`: each hour's log has a second file, with its entries as a table.
#
# PostgreSQL writes such files only with its logging collector, which no server here has; without it, there is only
# the normal log. So the table is made from that log, and fields that the log lacks (SQLSTATE, command tag,
# transaction) are empty. A session begins with its first entry.

COLUMNS = (
    "log_time user_name database_name process_id connection_from session_id session_line_num command_tag "
    "session_start_time virtual_transaction_id transaction_id error_severity sql_state_code message detail hint "
    "internal_query internal_query_pos context query query_pos location application_name backend_type leader_pid "
    "query_id"
)
"""PostgreSQL's columns in its order: its manual has a table to COPY them into."""
_ENTRY = re.compile(r"([\d-]+ [\d:]+) UTC:(.*?):(.*?)@(.*?):\[(\d+)\]:([A-Z\d]+):  (.*)", re.DOTALL)
_FURTHER = {
    "DETAIL": "detail",
    "HINT": "hint",
    "QUERY": "internal_query",
    "CONTEXT": "context",
    "STATEMENT": "query",
    "LOCATION": "location",
}
"""The columns for entries that belong to the previous one."""
_NOT_YET_KNOWN = "[unknown]"


class _Tables:
    """The tables of a log's hours, one after the other in a file beside it. Each entry is converted once."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._seen = 0
        self._files: list[LogFile] = []
        self._lines: Counter[str] = Counter()
        self._started: dict[str, tuple[str, str]] = {}

    def of(self, log: BinaryIO, hours: list[LogFile]) -> list[tuple[Path, LogFile]]:
        for hour in (hour for hour in hours if hour.end > self._seen):
            begin = log.seek(max(hour.begin, self._seen))
            table = io.StringIO()
            writer = csv.DictWriter(table, COLUMNS.split(), lineterminator="\n")
            writer.writerows(self._rows(log.read(hour.end - begin)))
            self._append(f"{hour.name}.csv", hour.written, table.getvalue().encode())
            self._seen = hour.end
        return [(self._path, file) for file in self._files]

    def _append(self, name: str, written: datetime, text: bytes) -> None:
        # The folder belongs to the servers' user, and this process may be root's.
        with os.fdopen(os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600), "wb") as file:
            begin = file.seek(self._files[-1].end if self._files else 0)
            file.truncate()
            file.write(text)
        _extend(self._files, LogFile(name, written, begin, begin + len(text)))

    def _rows(self, text: bytes) -> Iterator[dict[str, str]]:
        row = dict[str, str]()
        for entry in entries(text):
            match = _ENTRY.match(text[entry.begin : entry.end].decode("utf-8", "replace").rstrip("\n"))
            if match is None:
                continue
            at, remote, user, database, process, severity, message = match.groups()
            message = message.replace("\n\t", "\n")
            if severity in _FURTHER and row.get("process_id") == process:
                row[_FURTHER[severity]] = message
                continue
            if row:
                yield row
            self._lines[process] += 1
            start, session = self._started.setdefault(
                process, (f"{at} UTC", f"{int(entry.at.timestamp()):x}.{int(process):x}")
            )
            row = {
                "log_time": f"{at}.000 UTC",
                "user_name": user.replace(_NOT_YET_KNOWN, ""),
                "database_name": database.replace(_NOT_YET_KNOWN, ""),
                "process_id": process,
                "connection_from": remote.replace("(", ":").rstrip(")"),
                "session_id": session,
                "session_line_num": str(self._lines[process]),
                "session_start_time": start,
                "error_severity": severity,
                "message": message,
            }
        if row:
            yield row
