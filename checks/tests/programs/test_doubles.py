"""Which transactions the drill takes for stored twice."""

from __future__ import annotations

from typing import cast

import pytest

from aurora_lab.testing.drill.duplicates import count_duplicate_transactions
from aurora_lab.testing.drill.recorder import Recorder, RowChange


class Stored:
    """The notes of a database in which each transaction has stored one cup of tea for somebody."""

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
    ("customers", "twice"),
    [
        pytest.param([*range(9), 5, *range(10, 20)], 1, id="a retry"),
        pytest.param(range(20), 0, id="no retry"),
        pytest.param([7] * 20, None, id="always the same"),
        pytest.param([*range(10), *range(10)], None, id="the same by chance"),
    ],
)
def test_only_what_is_rare_is_a_retry(customers: list[int], twice: int | None) -> None:
    assert count_duplicate_transactions(cast(Recorder, Stored(*customers)), {"5"}, 0.0) == twice
