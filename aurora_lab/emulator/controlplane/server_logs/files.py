"""Presents a server's single log file as the hourly files and CSV logs that RDS has.

Each entry starts with its timestamp (`log_line_prefix`, which can't be changed in Aurora). Lines without one belong
to the previous entry. All positions are byte offsets in the real file.

Clients download a log in many portions and list its files repeatedly, so no call reads a whole log. `HourlyLogIndex`
scans only new data, and a portion is read directly from its offset.
"""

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

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.engines.postgresql import AuroraPostgreSql
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance, active_server_id
from aurora_lab.emulator.dataplane.layout import UPGRADE_LOGS_DIR

ENTRY_START_PATTERN = AuroraPostgreSql.log_entry_pattern
HOURLY_NAME_FORMAT = "error/postgresql.log.%Y-%m-%d-%H00"
SCAN_CHUNK_BYTES = 1 << 20
"""The amount of a log that is in memory while it is indexed."""
TAIL_BLOCK_BYTES = 1 << 13
"""The size of each read when a file is read backwards from its end."""
FINGERPRINT_BYTES = 128
"""A log is identified by its first bytes, which contain a timestamp and a process id."""

CSV_COLUMNS = (
    "log_time user_name database_name process_id connection_from session_id session_line_num command_tag "
    "session_start_time virtual_transaction_id transaction_id error_severity sql_state_code message detail hint "
    "internal_query internal_query_pos context query query_pos location application_name backend_type leader_pid "
    "query_id"
)
"""The columns of PostgreSQL's csvlog, in order. Its manual defines a table to COPY them into."""
_ENTRY_FIELDS_PATTERN = re.compile(
    r"([\d-]+ [\d:]+) UTC:(.*?):(.*?)@(.*?):\[(\d+)\]:([A-Z\d]+):  (.*)", re.DOTALL
)
_CONTINUATION_COLUMNS = {
    "DETAIL": "detail",
    "HINT": "hint",
    "QUERY": "internal_query",
    "CONTEXT": "context",
    "STATEMENT": "query",
    "LOCATION": "location",
}
"""The column for each kind of entry that continues the previous one."""
_UNKNOWN_PLACEHOLDER = "[unknown]"


@dataclass(frozen=True, slots=True)
class LogEntrySpan:
    """A log entry's timestamp and byte range."""

    timestamp: datetime
    begin: int
    end: int


@dataclass(frozen=True, slots=True)
class LogFile:
    """A log file as RDS lists it, and its byte range in a real file."""

    name: str
    last_written: datetime
    """The time of the last entry."""
    begin: int
    end: int


def server_log_path(home: Home, instance: Instance, cluster: Cluster | None) -> Path:
    """Return the path of a DB instance's server log. `cluster` is None for an RDS instance."""
    resource = cluster["DbClusterResourceId"] if cluster else instance["_lab"]["plane"]
    return get_engine(instance).server_log_path(
        home.data / "clusters" / resource.lower(), active_server_id(instance).lower()
    )


def find_upgrade_logs(log_path: Path) -> dict[str, Path]:
    """Return the upgrade logs of the server that writes `log_path`, by their RDS file names."""
    folder = log_path.with_suffix(".d") / UPGRADE_LOGS_DIR
    return {f"error/{file.name}": file for file in sorted(folder.glob("*"))}


def describe_whole_files(paths: Mapping[str, Path]) -> dict[str, tuple[Path, LogFile]]:
    """Return a `LogFile` for each real file that RDS lists without splitting it, by its RDS file name."""
    files = {}
    for name, path in paths.items():
        stat = path.stat()
        files[name] = path, LogFile(name, datetime.fromtimestamp(stat.st_mtime, UTC), 0, stat.st_size)
    return files


def parse_log_entries(
    text: bytes, pattern: re.Pattern[bytes] = ENTRY_START_PATTERN
) -> Iterator[LogEntrySpan]:
    """Yield a log's entries. `pattern` matches the start of an entry, and its first group is the timestamp."""
    matches = list(pattern.finditer(text))
    for match, next_match in zip(matches, [*matches[1:], None], strict=False):
        yield LogEntrySpan(
            _parse_timestamp(match), match.start(), next_match.start() if next_match else len(text)
        )


def split_by_hour(text: bytes) -> list[LogFile]:
    """Return the hourly files that RDS would have, oldest first.

    Entries are in chronological order, so a binary search finds the end of each hour.
    """
    files = []
    entry = ENTRY_START_PATTERN.search(text)
    newest = _find_last_entry(text, len(text))
    while entry is not None and newest is not None:
        hour = entry[1][:13]
        low = entry.start()
        high = len(text)
        while high - low > 1:
            middle = (low + high) // 2
            match = ENTRY_START_PATTERN.search(text, middle)
            if match is None or match[1][:13] != hour:
                high = middle
            else:
                low = middle
        following = ENTRY_START_PATTERN.search(text, high) if newest[1][:13] != hour else None
        end = following.start() if following is not None else len(text)
        last = _find_last_entry(text, end) or entry
        files.append(
            LogFile(
                _parse_timestamp(entry).strftime(HOURLY_NAME_FORMAT),
                _parse_timestamp(last),
                entry.start(),
                end,
            )
        )
        entry = following
    return files


def _find_last_entry(text: bytes, end: int) -> re.Match[bytes] | None:
    """Return the last entry that starts before `end`."""
    begin = end
    while begin > 0:
        begin = text.rfind(b"\n", 0, begin - 1) + 1
        if match := ENTRY_START_PATTERN.match(text, begin):
            return match
    return None


def _parse_timestamp(entry: re.Match[bytes]) -> datetime:
    if entry[1].isdigit():  # MySQL's audit log has microseconds since the epoch
        return datetime.fromtimestamp(int(entry[1]) / 1e6, UTC)
    return datetime.fromisoformat(entry[1].decode()).replace(tzinfo=UTC)


class HourlyLogIndex:
    """An index of the hourly files in a growing log. Each call reads only new data. It is thread-safe."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = threading.Lock()
        self._reset()

    def list_files(self, include_csv: bool) -> list[tuple[Path, LogFile]]:
        """Return the current log files, each with the path of the real file that contains it."""
        with self._lock:
            try:
                log = self._path.open("rb")
            except FileNotFoundError:
                return []
            with log:
                self._index_new_data(log)
                csv_files = self._csv_logs.convert_new_entries(log, self._hours) if include_csv else []
            return [*((self._path, hour) for hour in self._hours), *csv_files]

    def _reset(self) -> None:
        self._fingerprint = b""
        self._indexed_bytes = 0
        self._hours: list[LogFile] = []
        self._csv_logs = _CsvLogConverter(self._path.with_name(f"{self._path.name}.csv"))

    def _index_new_data(self, log: BinaryIO) -> None:
        fingerprint = log.read(FINGERPRINT_BYTES)
        if not fingerprint.startswith(self._fingerprint) or log.seek(0, os.SEEK_END) < self._indexed_bytes:
            self._reset()  # An oversized log is rotated when its server starts.
        self._fingerprint = fingerprint
        log.seek(self._indexed_bytes)
        while True:
            text = log.read(SCAN_CHUNK_BYTES) + log.readline()
            complete_lines = text[: text.rfind(b"\n") + 1]  # The server may be writing the rest.
            self._index_chunk(complete_lines)
            if len(complete_lines) < len(text) or not text:
                return

    def _index_chunk(self, text: bytes) -> None:
        hours = split_by_hour(text)
        offset = self._indexed_bytes
        if self._hours:  # Lines before the chunk's first entry belong to the previous entry.
            self._hours[-1] = replace(self._hours[-1], end=offset + (hours[0].begin if hours else len(text)))
        for hour in hours:
            _append_or_merge(self._hours, replace(hour, begin=offset + hour.begin, end=offset + hour.end))
        self._indexed_bytes += len(text)


def _append_or_merge(files: list[LogFile], new_file: LogFile) -> None:
    """Append `new_file`, or merge it into the last file if both have the same name."""
    files.append(
        replace(new_file, begin=files.pop().begin) if files and files[-1].name == new_file.name else new_file
    )


def read_first_lines(
    file: BinaryIO, begin: int, end: int, max_lines: int, max_bytes: float = math.inf
) -> bytes:
    """Return the first lines between two offsets.

    At least one line is returned, even if it exceeds `max_bytes`. Otherwise clients would repeat their request
    forever.
    """
    lines: list[bytes] = []
    offset = file.seek(begin)
    while len(lines) < max_lines and (line := file.readline(end - offset)):
        offset += len(line)
        if lines and offset - begin > max_bytes:
            break
        lines.append(line)
    return b"".join(lines)


def read_last_lines(
    file: BinaryIO, begin: int, end: int, max_lines: int, max_bytes: float = math.inf
) -> bytes:
    """Return the last lines between two offsets. At least one is returned, even if it exceeds `max_bytes`."""
    blocks: list[bytes] = []
    offset = end
    newlines = 0
    while offset > begin and newlines <= max_lines and (end - offset <= max_bytes or newlines < 2):
        size = min(TAIL_BLOCK_BYTES, offset - begin)
        offset = file.seek(offset - size)
        blocks.append(file.read(size))
        newlines += blocks[-1].count(b"\n")
    text = b"".join(reversed(blocks))
    start = len(text)
    for _ in range(max_lines):
        line_start = text.rfind(b"\n", 0, max(0, start - 1)) + 1
        if line_start == start or (start < len(text) and len(text) - line_start > max_bytes):
            break
        start = line_start
    return text[start:]


class _CsvLogConverter:
    """Emulates `log_destination = csvlog`, which adds a CSV file for each hourly file.

    PostgreSQL writes CSV logs only with its logging collector, which no server here runs. So they are derived from
    the plain log, and the fields that it lacks (SQLSTATE, command tag, transaction) are empty. The time of a session's
    first entry is used as its start time.

    Each entry is converted once. The CSV text of all hours is appended to one file next to the log.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._converted_bytes = 0
        self._files: list[LogFile] = []
        self._line_counts: Counter[str] = Counter()
        self._session_starts: dict[str, tuple[str, str]] = {}

    def convert_new_entries(self, log: BinaryIO, hours: list[LogFile]) -> list[tuple[Path, LogFile]]:
        """Convert the entries that are new, and return all CSV files."""
        for hour in (hour for hour in hours if hour.end > self._converted_bytes):
            begin = log.seek(max(hour.begin, self._converted_bytes))
            output = io.StringIO()
            writer = csv.DictWriter(output, CSV_COLUMNS.split(), lineterminator="\n")
            writer.writerows(self._parse_rows(log.read(hour.end - begin)))
            self._append(f"{hour.name}.csv", hour.last_written, output.getvalue().encode())
            self._converted_bytes = hour.end
        return [(self._path, file) for file in self._files]

    def _append(self, name: str, last_written: datetime, text: bytes) -> None:
        # Don't follow symlinks: the folder belongs to the servers' user, and this process may run as root.
        with os.fdopen(os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600), "wb") as file:
            begin = file.seek(self._files[-1].end if self._files else 0)
            file.truncate()
            file.write(text)
        _append_or_merge(self._files, LogFile(name, last_written, begin, begin + len(text)))

    def _parse_rows(self, text: bytes) -> Iterator[dict[str, str]]:
        row = dict[str, str]()
        for entry in parse_log_entries(text):
            match = _ENTRY_FIELDS_PATTERN.match(
                text[entry.begin : entry.end].decode("utf-8", "replace").rstrip("\n")
            )
            if match is None:
                continue
            logged_at, remote, user, database, process, severity, message = match.groups()
            message = message.replace("\n\t", "\n")
            if severity in _CONTINUATION_COLUMNS and row.get("process_id") == process:
                row[_CONTINUATION_COLUMNS[severity]] = message
                continue
            if row:
                yield row
            self._line_counts[process] += 1
            start, session = self._session_starts.setdefault(
                process, (f"{logged_at} UTC", f"{int(entry.timestamp.timestamp()):x}.{int(process):x}")
            )
            row = {
                "log_time": f"{logged_at}.000 UTC",
                "user_name": user.replace(_UNKNOWN_PLACEHOLDER, ""),
                "database_name": database.replace(_UNKNOWN_PLACEHOLDER, ""),
                "process_id": process,
                "connection_from": remote.replace("(", ":").rstrip(")"),
                "session_id": session,
                "session_line_num": str(self._line_counts[process]),
                "session_start_time": start,
                "error_severity": severity,
                "message": message,
            }
        if row:
            yield row
