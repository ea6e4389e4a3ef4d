"""Parses the parts of MySQL's binlog that backups and restores need.

A file has four magic bytes, followed by events. Each event starts with a 19-byte header of time, type, server id,
length, end position and flags. A transaction starts with an event that has its GTID and its commit time in
microseconds.
"""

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
"""GTID_LOG_EVENT and ANONYMOUS_GTID_LOG_EVENT."""
TAGGED_GTID_EVENT = 42
"""The event for a GTID with a tag. All of its numbers are variable-length integers."""
# The number of integers before the tag, and between it and the commit time. Each UUID byte counts as one.
_VARINTS_BEFORE_TAG = 25
_VARINTS_AFTER_TAG = 5

_COMMIT_TIME_OFFSET = 42
"""In a GTID event, the commit time follows the flags, UUID, number, and two logical timestamps."""
# The type of the event that lists the GTIDs of earlier files, and its length when that list is empty. It is the
# second event in every file.
_PREVIOUS_GTIDS_EVENT = 35
_EMPTY_PREVIOUS_GTIDS_BYTES = 31

_COMPARED_BYTES = 4096
_IN_USE_FLAGS = slice(len(MAGIC) + 17, len(MAGIC) + 19)
"""The flags of a file's first event, which say whether the file is still being written."""
_QUERY_EVENT = 2
_GTID_EVENT = 33
_QUERY_HEADER = struct.Struct("<IIBHH")
"""Thread id, execution time, schema length, error code, and length of the status variables."""
_CHECKSUM_BYTES = 4
_STATUS_BYTES = {0: 4, 1: 8, 3: 4}
"""The status variables of a fixed size that precede the character set: flags, `sql_mode`, auto-increment."""
_Q_CATALOG_NZ_CODE = 6
_Q_CHARSET_CODE = 4


@dataclass(frozen=True, slots=True)
class Transaction:
    position: int
    committed_at: float
    """Seconds since the epoch."""
    gtid: tuple[str, int] | None
    """The server's UUID and the transaction number. None if the GTID is anonymous or has a tag."""
    is_complete: bool
    """False if the file ends before the transaction does."""
    schema: str = ""
    statement: str = ""
    """The text of a DDL statement, which ran with `schema` as its default database."""


def binlog_name(number: int) -> str:
    return f"binlog.{number:06}"


def binlog_number(name: str) -> int:
    return int(name.rpartition(".")[2])


def list_binlog_files(folder: Path) -> list[Path]:
    """Return the binlog files in a folder, oldest first."""
    return sorted(file for file in folder.glob("binlog.*") if file.suffix[1:].isdecimal())


def is_continuation(file: Path, archived: Path) -> bool:
    """Return whether `archived` is the same file as `file`, or an earlier and shorter copy of it."""
    if archived.samefile(file):
        return True
    size = archived.stat().st_size
    return size <= file.stat().st_size and _read_comparable_prefix(archived, size) == _read_comparable_prefix(
        file, size
    )


def _read_comparable_prefix(file: Path, size: int) -> bytes:
    with file.open("rb") as stream:
        prefix = bytearray(stream.read(min(size, _COMPARED_BYTES)))
    prefix[_IN_USE_FLAGS] = b""
    return bytes(prefix)


def has_no_previous_gtids(file: Path) -> bool:
    """Return whether no transaction precedes the file, because it is the server's first or follows a reset."""
    with file.open("rb") as stream:
        offset = len(MAGIC)
        for _ in range(2):
            stream.seek(offset)
            if len(header := stream.read(_HEADER.size)) < _HEADER.size:
                return False
            _, event_type, _, length, _, _ = _HEADER.unpack(header)
            offset += length
    return bool(event_type == _PREVIOUS_GTIDS_EVENT and length == _EMPTY_PREVIOUS_GTIDS_BYTES)


def read_previous_gtids(file: Path) -> str:
    """Return the GTID set of the server's earlier files, or "" if the set isn't recorded or has tagged GTIDs."""
    with file.open("rb") as stream:
        stream.seek(len(MAGIC))
        _read_event(stream)
        event_type, content = _read_event(stream) or (0, b"")
    if event_type != _PREVIOUS_GTIDS_EVENT or content[7]:  # that byte is the version of the encoding
        return ""
    body = BytesIO(content)
    sets = []
    for _ in range(*struct.unpack("<Q", body.read(8))):
        server, count = struct.unpack("<16sQ", body.read(24))
        intervals = struct.iter_unpack("<QQ", body.read(16 * count))
        sets.append(":".join([str(UUID(bytes=server)), *(f"{first}-{end - 1}" for first, end in intervals)]))
    return ",".join(sets)


def read_transactions(file: Path) -> Iterator[Transaction]:
    size = file.stat().st_size
    with file.open("rb") as stream:
        stream.seek(len(MAGIC))
        description = _read_event(stream)
        # The first event names the checksum algorithm just before its own checksum.
        checksum = _CHECKSUM_BYTES if description and description[1][-_CHECKSUM_BYTES - 1] else 0
        offset = stream.seek(len(MAGIC))
        while offset < size and (event := _read_event(stream)) is not None:
            (event_type, body) = event
            end = stream.tell()
            if event_type == TAGGED_GTID_EVENT:
                yield Transaction(
                    offset, _parse_tagged_commit_time(BytesIO(body)) / 1e6, None, is_complete=True
                )
            elif event_type in GTID_EVENTS:
                committed_at, length = _parse_gtid_event(body)
                server, sequence = struct.unpack_from("<16sQ", body, 1)
                gtid = (str(UUID(bytes=server)), sequence) if event_type == _GTID_EVENT else None
                end = max(end, offset + length)
                first_type, first = _read_event(stream) or (0, b"")
                ddl = (
                    _parse_query_event(first[: len(first) - checksum])
                    if first_type == _QUERY_EVENT
                    else ("", "")
                )
                yield Transaction(offset, committed_at, gtid, end <= size, *ddl)
            offset = stream.seek(end)


def _read_event(stream: BinaryIO) -> tuple[int, bytes] | None:
    """Return the type and body of the next event, or None if no complete event is left."""
    if len(header := stream.read(_HEADER.size)) < _HEADER.size:
        return None
    _, event_type, _, length, _, _ = _HEADER.unpack(header)
    if length < _HEADER.size or len(body := stream.read(length - _HEADER.size)) < length - _HEADER.size:
        return None
    return event_type, body


def _parse_gtid_event(body: bytes) -> tuple[float, int]:
    """Return the transaction's commit time and its length, which includes the GTID event."""
    value = int.from_bytes(body[_COMMIT_TIME_OFFSET : _COMMIT_TIME_OFFSET + 7], "little")
    has_original = 1 << 55
    offset = _COMMIT_TIME_OFFSET + (14 if value & has_original else 7)
    width = {252: 2, 253: 3, 254: 8}.get(body[offset])  # a length-encoded integer
    length = int.from_bytes(body[offset + 1 : offset + 1 + width], "little") if width else body[offset]
    return (value & ~has_original) / 1e6, length


def _parse_query_event(body: bytes) -> tuple[str, str]:
    """Return the default database and the statement. Both are empty for BEGIN."""
    _, _, schema_length, _, status_length = _QUERY_HEADER.unpack_from(body)
    schema_offset = _QUERY_HEADER.size + status_length
    text = body[schema_offset + schema_length + 1 :]
    if text == b"BEGIN":
        return "", ""
    schema = body[schema_offset : schema_offset + schema_length].decode("utf-8", "replace")
    try:
        return schema, text.decode(_client_encoding(body[_QUERY_HEADER.size : schema_offset]), "replace")
    except LookupError:  # a character set that Python lacks
        return schema, text.decode("utf-8", "replace")


def _client_encoding(status: bytes) -> str:
    """Return the Python codec for `character_set_client` in an event's status variables. Raise LookupError."""
    offset = 0
    while status[offset] != _Q_CHARSET_CODE:
        offset += (
            2 + status[offset + 1]
            if status[offset] == _Q_CATALOG_NZ_CODE
            else 1 + _STATUS_BYTES[status[offset]]
        )
    return str(charset_by_id(int.from_bytes(status[offset + 1 : offset + 3], "little")).encoding)


def _parse_tagged_commit_time(body: BytesIO) -> int:
    for _ in range(_VARINTS_BEFORE_TAG):
        _read_varint(body)
    body.read(_read_varint(body))
    for _ in range(_VARINTS_AFTER_TAG):
        _read_varint(body)
    return _read_varint(body)


def _read_varint(body: BytesIO) -> int:
    """Read a variable-length integer. The trailing 1 bits of its first byte give the number of further bytes."""
    first = body.read(1)[0]
    extra_bytes = (~first & (first + 1)).bit_length() - 1
    return int.from_bytes(bytes([first]) + body.read(extra_bytes), "little") >> min(extra_bytes + 1, 8)
