"""Tests which parts of a transaction count as its effects, which a retry would repeat."""

import pytest

from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.drill.transactions import group_transactions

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
        (1, 3, 2),
        (0.1, 0.3, 0.2),
        (1, 1.0000001, None),
        (1, 1.000001, 1e-06),
        (False, True, None),
        (None, 3, None),
        (3, None, None),
        ("ab", "abc", "c"),
        ("ab", "cde", None),
        ([1], [1, {"b": 2}], [{"b": 2}]),
        ({"sum": 1, "retry": 1, "at": 0}, {"sum": 4, "retry": 2, "at": NOW}, {"sum": 3, "retry": 1}),
        (None, {"sum": 1}, None),
        (0, NOW - 3600, NOW - 3600),
        (0, NOW + 3600, NOW + 3600),
        (0, NOW * 100, NOW * 100),
    ],
)
def test_effect_of_an_update_is_what_it_adds_or_else_what_it_sets(old, new, added):
    before = {"id": 1, "changed": "a", "name": "x", "value": old}
    ((effect,),) = [
        item.effects
        for item in group([("orders", "UPDATE", before, {**before, "changed": "b", "value": new})])
    ]
    assert (effect.key, effect.values, effect.added.get("value")) == (
        {"id": 1},
        {"value": added or new},
        added,
    )


@pytest.mark.parametrize("time", [NOW - 3599, (NOW + 3599) * 1000])
def test_update_of_a_unix_time_has_no_effect(time):
    assert group([("orders", "UPDATE", {"id": 1, "seen": 0}, {"id": 1, "seen": time})]) == []


def change(old, new, table="orders"):
    return table, "UPDATE" if new else "DELETE", old, new


ONE, TWO, FIVE = ({"id": 1, "n": n} for n in (1, 2, 5))


@pytest.mark.parametrize(
    ("rows", "effects"),
    [
        ([change(ONE, TWO), change(TWO, FIVE)], ["orders (id = 1, n from 1 to 5)"]),
        ([change(ONE, TWO), change(TWO, ONE)], []),
        ([change(ONE, TWO, "keyless"), change(TWO, ONE, "keyless")], []),
        ([insert(**ONE), change(ONE, TWO)], ["orders (id = 1, n = 2)"]),
        ([insert(**ONE), change(ONE, {})], []),
        ([change(ONE, {})], ["a delete from orders (id = 1, n = 1)"]),
        ([change(ONE, {}), insert(**TWO)], ["orders (id = 1, n from 1 to 2)"]),
        ([change(ONE, {}), insert(id=2, n=1)], []),
    ],
)
def test_transaction_is_reduced_to_its_net_effect(rows, effects):
    assert [str(effect) for item in group(rows) for effect in item.effects] == effects


def test_wide_row_is_quoted_in_part_with_its_key_first():
    (transaction,) = group([insert(text="é" * 50, **dict.fromkeys("abcdefg", 0), id=4)])
    text = str(transaction.effects[0])
    assert text.startswith(f'orders (id = 4, text = "{"é" * 17}…')
    assert text.endswith("f = 0, …)")
