"""Reads PostgreSQL's WAL files: which segments a replay needs, and where their records end.

A segment consists of pages. Each begins with a header (`XLogPageHeaderData`) that has the page's own LSN and, if a
record continues from the previous page, the number of its remaining bytes. A record begins with its total length.
"""

import re
import struct
from collections.abc import Mapping
from pathlib import Path

from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal_files import (
    HISTORY_PATTERN,
    PARTIAL_SUFFIX,
    SEGMENT_BYTES,
    parse_timeline,
)

PAGE_BYTES = 8192
_PAGE_HEADER = struct.Struct("=8xQI")
"""`xlp_pageaddr` and `xlp_rem_len`."""
_SHORT_HEADER_BYTES = 24
_LONG_HEADER_BYTES = 40
_RECORD_LENGTH = struct.Struct("=I")
_START_WAL_LOCATION = re.compile(r"START WAL LOCATION: .*\(file ([0-9A-F]{24})\)")


def segment_name(timeline: int, lsn: int) -> str:
    return f"{timeline:08X}{lsn >> 32:08X}{(lsn & 0xFFFFFFFF) // SEGMENT_BYTES:08X}"


def segment_start(name: str) -> int:
    return wal_files.segment_start_lsn(name, SEGMENT_BYTES)


def format_lsn(lsn: int) -> str:
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"


def timeline_starts(folder: Path, timeline: int) -> dict[int, int]:
    """Return the LSN at which a timeline and each of its ancestors begin.

    A timeline without a history file has no ancestors.
    """
    try:
        ends = wal_files.read_timeline_ends(folder / f"{timeline:08X}.history")
    except FileNotFoundError:
        return {timeline: 0}
    ancestors = sorted(ends)
    return dict(zip([*ancestors, timeline], [0, *(ends[ancestor] for ancestor in ancestors)], strict=True))


def segment_for_lsn(start_lsns: Mapping[int, int], lsn: int) -> str:
    """Return the segment from which a replay reads an LSN.

    In the segment where timelines fork, the newer timeline's file has the WAL from both before and after the fork.
    """
    number = lsn // SEGMENT_BYTES
    return segment_name(
        max(timeline for timeline, start in start_lsns.items() if start // SEGMENT_BYTES <= number), lsn
    )


def segments_between(folder: Path, first: str, last: str) -> list[str]:
    """Return the segments that a replay reads from `first` up to, but excluding, `last`.

    `folder` has the history files.
    """
    starts = timeline_starts(folder, parse_timeline(last))
    return [
        segment_for_lsn(starts, lsn)
        for lsn in range(segment_start(first), segment_start(last), SEGMENT_BYTES)
    ]


def backup_start_segment(label: Path) -> str:
    """Return the segment in which the replay of a base backup, or of a rewound server, begins."""
    match = _START_WAL_LOCATION.search(label.read_text(encoding="utf-8"))
    if match is None:
        raise ClusterError(f"{label} has no START WAL LOCATION.")
    return match[1]


def last_written_page(pg_wal: Path) -> tuple[int, int]:
    """Return the timeline and LSN of the last page that a primary has written, from its files. Raise OSError.

    Preallocated and recycled segments are skipped, because their pages have other LSNs, or none.
    """
    histories = (file.name for file in pg_wal.iterdir() if HISTORY_PATTERN.fullmatch(file.name))
    timeline = max(map(parse_timeline, histories), default=1)
    for file in reversed(wal_files.complete_segments(pg_wal)):
        if parse_timeline(file.name) != timeline:
            continue
        content = file.read_bytes()
        start = segment_start(file.name)
        offset = 0
        while offset < len(content) and _PAGE_HEADER.unpack_from(content, offset)[0] == start + offset:
            offset += PAGE_BYTES
        if offset:
            return timeline, start + offset - PAGE_BYTES
    raise FileNotFoundError(f"{pg_wal} has no WAL of timeline {timeline}")


def last_written_segment(pg_wal: Path) -> str:
    """Return the segment in which a primary's WAL ends. Raise OSError."""
    return segment_name(*last_written_page(pg_wal))


def trim_to_checkpoint(pg_wal: Path, redo_segment: str) -> None:
    """Remove the segments that a cleanly stopped primary doesn't need. Its checkpoint may span two segments."""
    needed = (redo_segment, last_written_segment(pg_wal))
    for segment in wal_files.complete_segments(pg_wal):
        if segment.name not in needed:
            segment.unlink()


def is_incomplete_record(folder: Path, timeline: int, start: int, end: int) -> bool:
    """Return whether the WAL between two LSNs is a single incomplete record, which can't be replayed.

    WAL is copied while it is written, so a copy may end inside a record, even several segments after its start.
    """
    starts = timeline_starts(folder, timeline)
    page = start - start % PAGE_BYTES
    content = _read_page(folder, segment_for_lsn(starts, page), page)
    offset = max(start - page, _header_bytes(page))
    if page + offset >= end:
        return True
    (remaining,) = _RECORD_LENGTH.unpack_from(content, offset)
    while page + PAGE_BYTES < end:
        remaining -= PAGE_BYTES - offset
        page += PAGE_BYTES
        offset = _header_bytes(page)
        if _PAGE_HEADER.unpack_from(_read_page(folder, segment_for_lsn(starts, page), page)) != (
            page,
            remaining,
        ):
            return False
    return bool(page + offset + remaining > end)


def _header_bytes(page: int) -> int:
    return _SHORT_HEADER_BYTES if page % SEGMENT_BYTES else _LONG_HEADER_BYTES


def _read_page(folder: Path, segment: str, lsn: int) -> bytes:
    """Return a page of a complete or partial segment, with zeros for missing bytes."""
    for file in (folder / segment, folder / f"{segment}{PARTIAL_SUFFIX}"):
        if file.exists():
            with file.open("rb") as stream:
                stream.seek(lsn % SEGMENT_BYTES)
                return stream.read(PAGE_BYTES).ljust(PAGE_BYTES, b"\0")
    return bytes(PAGE_BYTES)
