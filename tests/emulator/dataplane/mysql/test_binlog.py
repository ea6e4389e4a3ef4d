"""Reading commit times from MySQL's binlog."""

import struct
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.mysql.binlog import MAGIC, read_transactions

TAGGED = """02 72 00 00 00 02 b5 02 f1 02 56 d8 f9 03 bd 02 22 c5 03 c5 02 c8 04 f1 03 00 00 00 02 04 04 06 08 73 68 6f
70 08 08 0a 0c 0c 7f 8c b9 8f 5f 49 63 06 10 29 04 12 93 d0 09 c3 65 3d bf"""
REPLICATED = """02 84 00 00 00 02 b5 02 f1 02 56 d8 f9 03 bd 02 22 c5 03 c5 02 c8 04 f1 03 00 00 00 02 04 0c 06 08 73 68
6f 70 08 10 0a 14 0c 7f 62 6d 90 5f 49 63 06 0e 7f 00 80 c6 a4 7e 8d 03 10 4d 04 12 93 d0 09 c3 0a 9f a5"""
"""Events that MySQL 8.4.2 wrote after `SET gtid_next = 'AUTOMATIC:shop'`. The second also has another server's commit
time.
"""


def pack_event(kind: int, body: bytes) -> bytes:
    return struct.pack("<IBIIIH", 1798016647, kind, 1, 19 + len(body), 0, 0) + body


@pytest.mark.extended
def test_commit_times_are_read_from_tagged_gtid_events(tmp_path: Path) -> None:
    first, second = (pack_event(42, bytes.fromhex(each)) for each in (TAGGED, REPLICATED))
    file = tmp_path / "binlog.000001"
    file.write_bytes(MAGIC + first + pack_event(2, b"BEGIN") + second + first[:-1])
    commit_times = {item.position: item.committed_at for item in read_transactions(file)}
    assert list(commit_times) == [4, 4 + len(first) + 24], "the half-written event is skipped"
    assert list(commit_times.values()) == pytest.approx([1798016647.281036, 1798016647.327074], abs=1e-6)
