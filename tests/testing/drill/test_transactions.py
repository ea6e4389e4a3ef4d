"""Tests which parts of a transaction count as its effects, which a retry would repeat."""

import pytest

from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.drill.transactions import Effect, group_transactions

NOW = 1_800_000_000
VOLATILE = {("orders", "id"), ("orders", "changed"), ("lines", "id")}
INDEXES = [("orders", ["id"]), ("orders", ["code"]), ("lines", ["id"])]


def group(*transactions):
    rows = [
        RowChange(str(number), 7, NOW + position, *row)
        for number, rows in enumerate(transactions)
        for position, row in enumerate(rows)
    ]
    return group_transactions(rows, VOLATILE, INDEXES)


def insert(table="orders", **values):
    return table, "INSERT", {}, values


@pytest.mark.parametrize(
    ("old", "new", "added"),
    [
        (1, 3, "2"),
        (0.1, 0.3, "0.2"),
        (1, 1.0000001, None),
        (1, 1.000001, "1e-06"),
        (False, True, None),
        (None, 3, None),
        (3, None, None),
        ("ab", "abc", '"c"'),
        ("ab", "cde", None),
        ([1], [1, {"b": 2, "a": 1}], '[{"a": 1, "b": 2}]'),
        ({"sum": 1, "retry": 1, "at": 0}, {"sum": 4, "retry": 2, "at": NOW}, '{"sum": 3}'),
        (None, {"sum": 1}, None),
        (0, NOW - 3599, None),
        (0, (NOW + 3599) * 1000, None),
        (0, NOW - 3600, str(NOW - 3600)),
        (0, NOW + 3600, str(NOW + 3600)),
        (0, NOW * 100, str(NOW * 100)),
    ],
)
def test_effect_of_an_update_is_what_it_adds_to_its_row(old, new, added):
    before = {"id": 1, "changed": "a", "name": "x", "value": old}
    update = ("orders", "UPDATE", before, {**before, "changed": "b", "value": new})
    expected = [{Effect("orders", "UPDATE", '{"id": 1}', (("value", added),))}] if added else []
    assert [transaction.effects for transaction in group([update])] == expected


@pytest.mark.parametrize(
    ("second", "has_effects"),
    [
        ([insert(id=2, code="b")], True),
        ([insert(id=1, code="b")], False),
        ([insert(id=2, code="a")], False),
        ([insert(id=2, code=None)], True),
        ([insert("lines", id=1)], True),
        ([("orders", "DELETE", {"id": 9, "code": "b"}, {}), insert(id=2, code="b")], False),
        ([("orders", "DELETE", {"id": 9, "code": "c"}, {}), insert(id=2, code="b")], True),
    ],
)
def test_row_that_replaces_another_has_no_effect(second, has_effects):
    assert len(group([insert(id=1, code="a"), insert(id=3, code=None)], second)) == 1 + has_effects


@pytest.mark.parametrize(
    ("order_ids", "columns"), [([1, 2], []), ([1, 9], ["order_id"]), ([5, 6], ["order_id"])]
)
def test_column_is_ignored_if_it_always_holds_a_new_key_of_another_table(order_ids, columns):
    first, _ = group(
        *([insert(id=key), insert("lines", id=key + 4, order_id=order_ids[key - 1])] for key in (1, 2))
    )
    assert [name for effect in first.effects for name, _ in effect.values] == columns
    assert (first.id, first.session, first.at, len(first.rows)) == ("0", 7, NOW, 2)
