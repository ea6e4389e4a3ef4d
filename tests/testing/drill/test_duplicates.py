"""Tests which transactions the drill counts as duplicates."""

from __future__ import annotations

from typing import cast

import pytest

from aurora_lab.testing.drill.duplicates import count_duplicate_transactions
from aurora_lab.testing.drill.recorder import Recorder, RowChange


class FakeRecorder:
    """Reports one transaction per customer, each of which inserted one order."""

    def __init__(self, *customers: int) -> None:
        self._rows = [
            RowChange(str(number), "orders", "INSERT", None, {"id": number, "customer": customer})
            for number, customer in enumerate(customers)
        ]

    def row_changes(self, _moment: float, *, earlier: bool = False) -> list[RowChange]:
        return [] if earlier else self._rows

    def volatile_columns(self, _tables: list[str]) -> set[tuple[str, str]]:
        return {("orders", "id")}

    def unique_indexes(self, _tables: list[str]) -> list[tuple[str, list[str]]]:
        return [("orders", ["id"])]


@pytest.mark.parametrize(
    ("customers", "duplicate_count"),
    [
        pytest.param([*range(9), 5, *range(10, 20)], 1, id="a retry"),
        pytest.param(range(20), 0, id="no retry"),
        pytest.param([7] * 20, None, id="all transactions are identical"),
        pytest.param([*range(10), *range(10)], None, id="repeats are common"),
    ],
)
def test_repeated_transaction_counts_as_duplicate_only_if_repeats_are_rare(
    customers: list[int], duplicate_count: int | None
) -> None:
    assert (
        count_duplicate_transactions(cast(Recorder, FakeRecorder(*customers)), {"5"}, 0.0) == duplicate_count
    )
