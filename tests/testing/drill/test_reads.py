"""Tests how the drill finds the tables that a statement reads."""

from __future__ import annotations

import pytest

from aurora_lab.testing.drill.reads import tables_in_select


@pytest.mark.parametrize(
    ("statement", "tables"),
    [
        (
            'SELECT "shop_order"."id" FROM "shop_order" INNER JOIN public."Users" ON $1',
            {"shop_order", "users"},
        ),
        ("SELECT COUNT ( * ) FROM `app` . `orders`", {"orders"}),
        ("/* page */ (select 1 from orders) union (select 2 from(items))", {"orders", "items"}),
        ("DELETE FROM orders", set()),
        ("SELECT $1", set()),
    ],
)
def test_tables_in_select_finds_tables_of_select_statements_only(statement: str, tables: set[str]) -> None:
    assert tables_in_select(statement) == tables
