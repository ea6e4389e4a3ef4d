"""Finding where the WAL ends in a folder of segments."""

import struct
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal
from aurora_lab.emulator.dataplane.wal import PAGE_BYTES

MB = 1 << 20


def page(lsn: int, remaining: int = 0) -> bytes:
    return struct.pack("=8xQI", lsn, remaining).ljust(PAGE_BYTES, b"\0")


def test_last_written_page_ignores_recycled_segments(tmp_path: Path) -> None:
    (tmp_path / wal.segment_name(1, 5 * MB)).write_bytes(
        page(5 * MB) + page(5 * MB + PAGE_BYTES) + page(MB + 2 * PAGE_BYTES)
    )
    (tmp_path / wal.segment_name(1, 6 * MB)).write_bytes(page(2 * MB))
    (tmp_path / wal.segment_name(1, 7 * MB)).write_bytes(bytes(PAGE_BYTES))
    assert wal.last_written_page(tmp_path) == (1, 5 * MB + PAGE_BYTES)


@pytest.mark.parametrize(
    ("length", "continued", "unfinished"),
    [(20_000, 20_000 - 192, True), (20_000, 0, False), (1_000, 1_000 - 192, False), (0, 0, False)],
)
def test_is_incomplete_record_only_if_record_continues_past_end_of_wal(
    tmp_path: Path, length: int, continued: int, unfinished: bool
) -> None:
    first = bytearray(page(MB))
    struct.pack_into("=I", first, PAGE_BYTES - 192, length)
    (tmp_path / f"{wal.segment_name(1, MB)}.partial").write_bytes(first + page(MB + PAGE_BYTES, continued))
    start, end = MB + PAGE_BYTES - 192, MB + 2 * PAGE_BYTES
    assert wal.is_incomplete_record(tmp_path, 1, start, end) is unfinished
