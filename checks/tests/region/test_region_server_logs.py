"""The logs of servers: hourly files by RDS's API, and entries in CloudWatch Logs."""

from __future__ import annotations

import csv
import io
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import psycopg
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
from support.live.region import LocalRegion, eventually, expect_aws_error

LOG = b"""\
2026-12-21 10:59:59 UTC::@:[12]:LOG:  starting
2026-12-21 11:00:00 UTC:127.0.0.1(4):me@shop:[13]:ERROR:  syntax error at character 1
2026-12-21 11:00:00 UTC:127.0.0.1(4):me@shop:[13]:STATEMENT:  selct
\t1
2026-12-22 00:30:01 UTC::@:[12]:LOG:  checkpoint
"""


class Counted(io.BytesIO):
    """A file that adds up how much of it is read."""

    count = 0

    def read(self, size: int | None = -1) -> bytes:
        return self._counted(super().read(size))

    def readline(self, size: int | None = -1) -> bytes:
        return self._counted(super().readline(size))

    def _counted(self, text: bytes) -> bytes:
        self.count += len(text)
        return text


def contents(log: HourlyLogIndex, with_tables: bool = False) -> dict[str, bytes]:
    return {file.name: path.read_bytes()[file.begin : file.end] for path, file in log.list_files(with_tables)}


def test_a_log_is_shown_by_the_hour() -> None:
    files = split_by_hour(b"what came before the first entry\n" + LOG)
    assert [file.name.removeprefix("error/postgresql.log.") for file in files] == [
        "2026-12-21-1000",
        "2026-12-21-1100",
        "2026-12-22-0000",
    ]
    assert files[1].last_written == datetime(2026, 12, 21, 11, tzinfo=UTC)
    assert sum(file.end - file.begin for file in files) == len(LOG)
    assert split_by_hour(b"") == []


def test_hours_are_found_by_looking_at_a_few_entries() -> None:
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


@pytest.mark.parametrize("most", [1, 2, 10_000])
@pytest.mark.parametrize(
    "text", [b"", b"one", b"one\n", b"one\n\ntwo\nthree", b"x" * (MAX_PORTION_BYTES + 9) + b"\nlast\n"]
)
def test_a_log_is_whole_in_portions(text: bytes, most: int) -> None:
    file, end = io.BytesIO(b"before\n" + text + b"after\n"), 7 + len(text)
    portions, at = [], 7
    while portion := read_first_lines(file, at, end, most, MAX_PORTION_BYTES):
        portions.append(portion)
        at += len(portion)
    assert b"".join(portions) == text
    assert all(len(part.splitlines()) <= (most if len(part) <= MAX_PORTION_BYTES else 1) for part in portions)
    last = text.splitlines()[-1 if len(text) > MAX_PORTION_BYTES else -most :]
    assert read_last_lines(file, 7, end, most, MAX_PORTION_BYTES).splitlines() == last


def test_a_portion_is_all_that_is_read_for_it() -> None:
    text = b"".join(b"line %d\n" % number for number in range(100_000))
    file = Counted(text)
    assert read_first_lines(file, 7, len(text), 2) == b"line 1\nline 2\n"
    assert file.count == 14
    file = Counted(text)
    end = read_last_lines(file, 0, len(text), 5000)
    assert end.splitlines() == text.splitlines()[-5000:]
    assert file.count <= len(end) + TAIL_BLOCK_BYTES


def test_a_look_at_a_log_reads_only_what_is_new(tmp_path: Path) -> None:
    first, more = LOG * 50, b"2026-12-22 00:30:02 UTC::@:[12]:LOG:  more\n"
    opened = [Counted(first), Counted(first), Counted(first + more)]
    waiting = list(opened)
    path: Any = SimpleNamespace(name="db.log", with_name=tmp_path.joinpath, open=lambda _: waiting.pop(0))
    log = HourlyLogIndex(path)
    for _ in opened:
        log.list_files(include_csv=True)
    # Once for the hours, and once for their tables.
    assert [file.count - FINGERPRINT_BYTES for file in opened] == [2 * len(first), 0, 2 * len(more)]


def test_a_log_is_the_same_however_it_has_grown(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path, text = tmp_path / "db.log", b"before the first entry\n" + LOG
    expected = {file.name: text[file.begin : file.end] for file in split_by_hour(text)}
    log = HourlyLogIndex(path)
    assert contents(log) == {}
    for size in range(len(text) + 1):
        path.write_bytes(text[:size])
        found = contents(log)
    assert found == expected
    monkeypatch.setattr(log_files, "SCAN_CHUNK_BYTES", 10)
    assert contents(HourlyLogIndex(path)) == expected


def test_a_log_that_is_begun_anew_is_read_anew(tmp_path: Path) -> None:
    path = tmp_path / "db.log"
    log = HourlyLogIndex(path)
    for text in (LOG, LOG.replace(b"2026", b"2027") + LOG[-50:], LOG[:200]):
        path.write_bytes(text)
        assert contents(log, with_tables=True) == contents(HourlyLogIndex(path), with_tables=True)


def test_a_csvlog_says_the_same_as_a_table(tmp_path: Path) -> None:
    path = tmp_path / "db.log"
    log = HourlyLogIndex(path)
    for text in (LOG[: LOG.index(b"2026-12-22")], LOG):
        path.write_bytes(text)
        made = {
            name: table for name, table in contents(log, with_tables=True).items() if name.endswith(".csv")
        }
    assert list(made) == [f"{file.name}.csv" for file in split_by_hour(LOG)]
    _, eleven, _ = made.values()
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
    *_, last = csv.DictReader(io.StringIO(b"".join(made.values()).decode()), CSV_COLUMNS.split())
    assert (last["process_id"], last["session_line_num"]) == ("12", "2")


def test_errors_are_in_the_files_and_in_cloudwatch(region: LocalRegion) -> None:
    rds = region.rds
    cluster = region.create_cluster(EnableCloudwatchLogsExports=["postgresql"])
    instance = region.writer_id(cluster)
    host = region.describe_cluster(cluster)["Endpoint"]
    for number in range(3):
        with pytest.raises(psycopg.errors.UndefinedTable):
            region.query(host, f"select * from nowhere_{number}")

    def whole() -> str:
        files = rds.describe_db_log_files(DBInstanceIdentifier=instance)["DescribeDBLogFiles"]
        pages: Any = rds.get_paginator("download_db_log_file_portion")
        return "".join(
            page["LogFileData"] or ""
            for file in files
            for page in pages.paginate(
                DBInstanceIdentifier=instance, LogFileName=file["LogFileName"], Marker="0", NumberOfLines=4
            )
        )

    # The server writes when it has answered.
    eventually(lambda: 'relation "nowhere_2" does not exist' in whole(), "it is written")
    (*_, newest) = rds.describe_db_log_files(DBInstanceIdentifier=instance)["DescribeDBLogFiles"]
    end = rds.download_db_log_file_portion(
        DBInstanceIdentifier=instance, LogFileName=newest["LogFileName"], NumberOfLines=2
    )
    assert whole().endswith(end["LogFileData"])
    assert len(end["LogFileData"].splitlines()) == 2
    assert not end["AdditionalDataPending"]
    of_another_day = {"DBInstanceIdentifier": instance, "FilenameContains": "1999"}
    assert rds.describe_db_log_files(**of_another_day)["DescribeDBLogFiles"] == []
    expect_aws_error(
        rds.download_db_log_file_portion,
        "DBLogFileNotFoundFault",
        DBInstanceIdentifier=instance,
        LogFileName="error/other",
    )

    group = f"/aws/rds/cluster/{cluster}/postgresql"
    for _ in range(2):  # each entry once, however often it is asked for
        events = region.boto_client("logs").filter_log_events(
            logGroupName=group, logStreamNames=[f"{instance}.0"], filterPattern="nowhere_1"
        )["events"]
        assert len([item for item in events if "does not exist" in item["message"]]) == 1
