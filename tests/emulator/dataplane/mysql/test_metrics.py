"""The position of a MySQL server, which is computed from its GTID set."""

from __future__ import annotations

import pytest

from aurora_lab.emulator.dataplane.mysql.metrics import gtid_position


@pytest.mark.parametrize(
    ("executed", "count"), [("", 0), ("a-b:1-9,\nc-d:1-2", 11), ("a-b:3", 3), ("a-b:1-2:tag:1-5", 7)]
)
def test_gtid_position_counts_transactions_in_gtid_set(executed: str, count: int) -> None:
    assert gtid_position(executed) == count
