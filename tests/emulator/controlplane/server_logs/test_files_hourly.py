"""Tests how a server log is split into hourly files, read in portions and converted to CSV."""

import csv
import io
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.server_logs import files as log_files
from aurora_lab.emulator.controlplane.server_logs.actions import MAX_PORTION_BYTES
from aurora_lab.emulator.controlplane.server_logs.files import (
    CSV_COLUMNS,
    FINGERPRINT_BYTES,
    TAIL_BLOCK_BYTES,
    HourlyLogIndex,
    read_first_lines,
    read_last_lines,
    split_by_hour,
)

LOG = b"""\
2026-12-21 10:59:59 UTC::@:[12]:LOG:  starting
2026-12-21 11:00:00 UTC:127.0.0.1(4):me@shop:[13]:ERROR:  syntax error at character 1
2026-12-21 11:00:00 UTC:127.0.0.1(4):me@shop:[13]:STATEMENT:  selct
\t1
2026-12-22 00:30:01 UTC::@:[12]:LOG:  checkpoint
"""


class CountingFile(io.BytesIO):
    """A file that counts the bytes read from it."""

    count = 0

    def read(self, size: int | None = -1) -> bytes:
        return self._counted(super().read(size))

    def readline(self, size: int | None = -1) -> bytes:
        return self._counted(super().readline(size))

    def _counted(self, text: bytes) -> bytes:
        self.count += len(text)
        return text


def contents(log: HourlyLogIndex, include_csv: bool = False) -> dict[str, bytes]:
    return {file.name: path.read_bytes()[file.begin : file.end] for path, file in log.list_files(include_csv)}


def test_split_by_hour_returns_one_file_per_hour_with_entries() -> None:
    files = split_by_hour(b"what came before the first entry\n" + LOG)
    assert [file.name.removeprefix("error/postgresql.log.") for file in files] == [
        "2026-12-21-1000",
        "2026-12-21-1100",
        "2026-12-22-0000",
    ]
    assert files[1].last_written == datetime(2026, 12, 21, 11, tzinfo=UTC)
    assert sum(file.end - file.begin for file in files) == len(LOG)
    assert split_by_hour(b"") == []


def test_split_by_hour_finds_exact_boundaries_in_long_log() -> None:
    minutes = [datetime(2026, 12, 21, tzinfo=UTC) + timedelta(minutes=7 * n) for n in range(3000)]
    text = b"".join(
        f"{at:%Y-%m-%d %H:%M:%S} UTC::@:[12]:LOG:  {n}\n\tmore\n".encode() for n, at in enumerate(minutes)
    )
    files = split_by_hour(text)
    hours = {f"{at:error/postgresql.log.%Y-%m-%d-%H00}": at for at in minutes}
    assert {file.name: file.last_written for file in files} == hours
    assert [file.begin for file in files] == [0, *(file.end for file in files[:-1])]
    assert files[-1].end == len(text)
    for file in files:
        assert text[file.begin : file.end].count(f" {file.name[-4:-2]}:".encode()) == text[
            file.begin : file.end
        ].count(b" UTC:")


@pytest.mark.parametrize("max_lines", [1, 2, 10_000])
@pytest.mark.parametrize(
    "text", [b"", b"one", b"one\n", b"one\n\ntwo\nthree", b"x" * (MAX_PORTION_BYTES + 9) + b"\nlast\n"]
)
def test_portions_respect_line_limit_and_add_up_to_whole_log(text: bytes, max_lines: int) -> None:
    file, end = io.BytesIO(b"before\n" + text + b"after\n"), 7 + len(text)
    portions, offset = [], 7
    while portion := read_first_lines(file, offset, end, max_lines, MAX_PORTION_BYTES):
        portions.append(portion)
        offset += len(portion)
    assert b"".join(portions) == text
    assert all(
        len(part.splitlines()) <= (max_lines if len(part) <= MAX_PORTION_BYTES else 1) for part in portions
    )
    last = text.splitlines()[-1 if len(text) > MAX_PORTION_BYTES else -max_lines :]
    assert read_last_lines(file, 7, end, max_lines, MAX_PORTION_BYTES).splitlines() == last


def test_reading_first_or_last_lines_does_not_read_whole_file() -> None:
    text = b"".join(b"line %d\n" % number for number in range(100_000))
    file = CountingFile(text)
    assert read_first_lines(file, 7, len(text), 2) == b"line 1\nline 2\n"
    assert file.count == 14
    file = CountingFile(text)
    tail = read_last_lines(file, 0, len(text), 5000)
    assert tail.splitlines() == text.splitlines()[-5000:]
    assert file.count <= len(tail) + TAIL_BLOCK_BYTES


def test_repeated_listing_reads_only_appended_bytes(tmp_path: Path) -> None:
    first, appended = LOG * 50, b"2026-12-22 00:30:02 UTC::@:[12]:LOG:  more\n"
    opened = [CountingFile(first), CountingFile(first), CountingFile(first + appended)]
    waiting = list(opened)
    path: Any = SimpleNamespace(name="db.log", with_name=tmp_path.joinpath, open=lambda _: waiting.pop(0))
    log = HourlyLogIndex(path)
    for _ in opened:
        log.list_files(include_csv=True)
    # New bytes are read twice: once for the hourly files, and once for their CSV versions.
    assert [file.count - FINGERPRINT_BYTES for file in opened] == [2 * len(first), 0, 2 * len(appended)]


def test_index_is_same_for_bytewise_growth_and_small_scan_chunks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path, text = tmp_path / "db.log", b"before the first entry\n" + LOG
    expected = {file.name: text[file.begin : file.end] for file in split_by_hour(text)}
    log = HourlyLogIndex(path)
    assert contents(log) == {}
    for size in range(len(text) + 1):
        path.write_bytes(text[:size])
        actual = contents(log)
    assert actual == expected
    monkeypatch.setattr(log_files, "SCAN_CHUNK_BYTES", 10)
    assert contents(HourlyLogIndex(path)) == expected


def test_index_is_rebuilt_when_log_is_replaced_or_truncated(tmp_path: Path) -> None:
    path = tmp_path / "db.log"
    log = HourlyLogIndex(path)
    for text in (LOG, LOG.replace(b"2026", b"2027") + LOG[-50:], LOG[:200]):
        path.write_bytes(text)
        assert contents(log, include_csv=True) == contents(HourlyLogIndex(path), include_csv=True)


def test_csv_log_has_fields_of_text_log_entries(tmp_path: Path) -> None:
    path = tmp_path / "db.log"
    log = HourlyLogIndex(path)
    for text in (LOG[: LOG.index(b"2026-12-22")], LOG):
        path.write_bytes(text)
        csv_files = {
            name: table for name, table in contents(log, include_csv=True).items() if name.endswith(".csv")
        }
    assert list(csv_files) == [f"{file.name}.csv" for file in split_by_hour(LOG)]
    _, eleven, _ = csv_files.values()
    (row,) = csv.DictReader(io.StringIO(eleven.decode()), CSV_COLUMNS.split())
    assert {name: value for name, value in row.items() if value} == {
        "log_time": "2026-12-21 11:00:00.000 UTC",
        "user_name": "me",
        "database_name": "shop",
        "process_id": "13",
        "connection_from": "127.0.0.1:4",
        "session_id": "6b2906b0.d",
        "session_line_num": "1",
        "session_start_time": "2026-12-21 11:00:00 UTC",
        "error_severity": "ERROR",
        "message": "syntax error at character 1",
        "query": "selct\n1",
    }
    *_, last = csv.DictReader(io.StringIO(b"".join(csv_files.values()).decode()), CSV_COLUMNS.split())
    assert (last["process_id"], last["session_line_num"]) == ("12", "2")
