"""Reads MySQL's binary log, as far as backups and restores need it.

A file has four bytes, then events. Each event begins with a header of 19 bytes: time, type, server, length, end,
flags. A transaction begins with an event that has its GTID and, in microseconds, the time of its commit.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path
from typing import BinaryIO
from uuid import UUID

from pymysql.charset import charset_by_id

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
_QUERY_EVENT, _GTID_EVENT = 2, 33
_QUERY = struct.Struct("<IIBHH")
"""What a query event begins with: thread, seconds, the schema's length, error, the length of the status variables."""
_CHECKSUM_BYTES = 4
_STATUS_BYTES = {0: 4, 1: 8, 3: 4}
"""The status variables of a fixed size that precede the character set: flags, `sql_mode`, auto-increment."""
_CATALOG, _CHARSET = 6, 4


@dataclass(frozen=True, slots=True)
class Transaction:
    position: int
    committed: float
    """Seconds since the epoch."""
    gtid: tuple[str, int] | None
    """The server's UUID and the number; None if it is anonymous or has a tag."""
    complete: bool
    """False if the file ends before the transaction does."""
    schema: str = ""
    statement: str = ""
    """The text of a DDL statement, which ran with `schema` as its default database."""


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


def previous_gtids(file: Path) -> str:
    """The GTID set of the server's earlier files; empty if the file doesn't say, or if it has tags."""
    with file.open("rb") as log:
        log.seek(len(MAGIC))
        _read_event(log)
        kind, content = _read_event(log) or (0, b"")
    if kind != _PREVIOUS_GTIDS or content[7]:  # that byte is the version of the encoding
        return ""
    body, sets = BytesIO(content), []
    for _ in range(*struct.unpack("<Q", body.read(8))):
        server, count = struct.unpack("<16sQ", body.read(24))
        intervals = struct.iter_unpack("<QQ", body.read(16 * count))
        sets.append(":".join([str(UUID(bytes=server)), *(f"{first}-{end - 1}" for first, end in intervals)]))
    return ",".join(sets)


def read_transactions(file: Path) -> Iterator[Transaction]:
    size = file.stat().st_size
    with file.open("rb") as log:
        log.seek(len(MAGIC))
        description = _read_event(log)
        # The first event names the checksum algorithm just before its own checksum.
        checksum = _CHECKSUM_BYTES if description and description[1][-_CHECKSUM_BYTES - 1] else 0
        at = log.seek(len(MAGIC))
        while at < size and (event := _read_event(log)) is not None:
            (kind, body), end = event, log.tell()
            if kind == TAGGED_EVENT:
                yield Transaction(at, _committed_with_tag(BytesIO(body)) / 1e6, None, complete=True)
            elif kind in GTID_EVENTS:
                committed, length = _commit_time_and_length(body)
                server, sequence = struct.unpack_from("<16sQ", body, 1)
                gtid = (str(UUID(bytes=server)), sequence) if kind == _GTID_EVENT else None
                end = max(end, at + length)
                first_kind, first = _read_event(log) or (0, b"")
                ddl = _ddl(first[: len(first) - checksum]) if first_kind == _QUERY_EVENT else ("", "")
                yield Transaction(at, committed, gtid, end <= size, *ddl)
            at = log.seek(end)


def transactions(file: Path) -> Iterator[tuple[int, float]]:
    """Where each transaction of a file begins, and when it was committed, in seconds since the epoch."""
    return ((each.position, each.committed) for each in read_transactions(file))


def _read_event(log: BinaryIO) -> tuple[int, bytes] | None:
    """The type and the body of the next event; None at the end of what is written."""
    if len(header := log.read(_HEADER.size)) < _HEADER.size:
        return None
    _, kind, _, length, _, _ = _HEADER.unpack(header)
    if length < _HEADER.size or len(body := log.read(length - _HEADER.size)) < length - _HEADER.size:
        return None
    return kind, body


def _commit_time_and_length(body: bytes) -> tuple[float, int]:
    """Of a GTID event's transaction. The length includes that event."""
    value, has_original = int.from_bytes(body[_COMMITTED_AT : _COMMITTED_AT + 7], "little"), 1 << 55
    at = _COMMITTED_AT + (14 if value & has_original else 7)
    width = {252: 2, 253: 3, 254: 8}.get(body[at])  # a length-encoded integer
    length = int.from_bytes(body[at + 1 : at + 1 + width], "little") if width else body[at]
    return (value & ~has_original) / 1e6, length


def _ddl(body: bytes) -> tuple[str, str]:
    """The default database and the text of a query event; empty if it only begins a transaction."""
    _, _, schema_length, _, status_length = _QUERY.unpack_from(body)
    schema_at = _QUERY.size + status_length
    text = body[schema_at + schema_length + 1 :]
    if text == b"BEGIN":
        return "", ""
    schema = body[schema_at : schema_at + schema_length].decode("utf-8", "replace")
    try:
        return schema, text.decode(_client_encoding(body[_QUERY.size : schema_at]), "replace")
    except LookupError:  # a character set that Python lacks
        return schema, text.decode("utf-8", "replace")


def _client_encoding(status: bytes) -> str:
    """Python's name for `character_set_client` in a query event's status variables. Raises LookupError."""
    at = 0
    while status[at] != _CHARSET:
        at += 2 + status[at + 1] if status[at] == _CATALOG else 1 + _STATUS_BYTES[status[at]]
    return str(charset_by_id(int.from_bytes(status[at + 1 : at + 3], "little")).encoding)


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
