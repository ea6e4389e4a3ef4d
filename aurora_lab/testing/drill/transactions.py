"""Groups recorded rows into transactions, and reduces each row to what a retry would do again.

An insert's effect is its values, and an update's effect is what it adds to a row. Keys and times are left out, because
a retry may generate new ones. An update that only sets values has no effect here: doing it twice does no harm.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from aurora_lab.testing.drill.recorder import RowChange

ATTEMPT_COUNTER_PATTERN = re.compile(r"attempt|retry|tries|version", re.IGNORECASE)
"""Matches the columns that a correct retry may increment again."""
UNIX_TIME_SCALES = (1, 1e3, 1e6, 1e9)
SECONDS_PER_HOUR = 3600

Column = tuple[str, str]
"""A table and one of its columns."""
Shape = frozenset[tuple[str, str]]
"""The tables that a transaction writes, each with the operation."""


class Effect(NamedTuple):
    table: str
    operation: str
    row: str
    """Identifies the row of an update."""
    values: tuple[tuple[str, str], ...]
    """The inserted value, or the addition, for each column."""


@dataclass(frozen=True, eq=False)
class Transaction:
    id: str
    session: int
    at: float
    rows: Sequence[RowChange]
    effects: frozenset[Effect]

    @cached_property
    def shape(self) -> Shape:
        return frozenset((row.table, row.operation) for row in self.rows)

    @cached_property
    def effect_shape(self) -> Shape:
        """The part of `shape` that has effects."""
        return frozenset((effect.table, effect.operation) for effect in self.effects)


def group_transactions(
    rows: Sequence[RowChange], volatile: Collection[Column], unique_indexes: Sequence[tuple[str, list[str]]]
) -> list[Transaction]:
    """Return the transactions that have effects, in the order of their first rows."""
    rows_by_transaction: dict[str, list[RowChange]] = {}
    for row in rows:
        rows_by_transaction.setdefault(row.transaction, []).append(row)
    ignored = {*volatile, *_find_references_to_new_keys(rows_by_transaction.values(), volatile)}
    inserted_keys: set[str] = set()
    transactions = []
    for transaction, changes in rows_by_transaction.items():
        effects: set[Effect] = set()
        deleted: set[Effect] = set()
        for row in changes:
            if row.operation == "DELETE":
                deleted.add(_insert_effect(row.table, row.before, ignored))
            elif row.operation == "UPDATE":
                effects.update(_update_effects(row, volatile))
            else:
                # A row that replaces another, with the same key or the same values, doesn't add to it.
                keys = _unique_keys(row, unique_indexes)
                effect = _insert_effect(row.table, row.after, ignored)
                if inserted_keys.isdisjoint(keys) and effect not in deleted:
                    effects.add(effect)
                inserted_keys |= keys
        if effects:
            first = changes[0]
            transactions.append(
                Transaction(transaction, first.session, first.at, changes, frozenset(effects))
            )
    return transactions


def _find_references_to_new_keys(
    transactions: Collection[list[RowChange]], volatile: Collection[Column]
) -> set[Column]:
    """Return the columns that always hold a key from the same transaction, such as an order line's `order_id`."""
    inserts: Counter[Column] = Counter()
    references: Counter[Column] = Counter()
    for rows in transactions:
        cells = [
            ((row.table, name), str(value))
            for row in rows
            if row.operation == "INSERT"
            for name, value in row.after.items()
        ]
        key_tables: dict[str, set[str]] = {}
        for column, value in cells:
            if column in volatile:
                key_tables.setdefault(value, set()).add(column[0])
        for column, value in cells:
            inserts[column] += 1
            references[column] += bool(key_tables.get(value, set()) - {column[0]})
    return {column for column, count in inserts.items() if references[column] == count}


def _unique_keys(row: RowChange, unique_indexes: Sequence[tuple[str, list[str]]]) -> set[str]:
    return {
        _serialize([table, {column: row.after[column] for column in columns}])
        for table, columns in unique_indexes
        if table == row.table and all(row.after.get(column) is not None for column in columns)
    }


def _insert_effect(table: str, row: dict[str, Any], ignored: Collection[Column]) -> Effect:
    values = [(name, _serialize(value)) for name, value in row.items() if (table, name) not in ignored]
    return Effect(table, "INSERT", "", tuple(values))


def _update_effects(row: RowChange, volatile: Collection[Column]) -> list[Effect]:
    additions = _addition(row.before, row.after, row.at)
    if not additions:
        return []
    key = {
        name: value
        for name, value in row.after.items()
        if (row.table, name) in volatile and value == row.before.get(name)
    }
    values = tuple((name, _serialize(value)) for name, value in additions.items())
    return [Effect(row.table, "UPDATE", _serialize(key), values)]


def _addition(old: Any, new: Any, now: float) -> Any:
    """Return what was added to a number, appended to a text or an array, or added within an object. It may be empty."""
    if isinstance(old, dict) and isinstance(new, dict):
        return {
            name: added
            for name, value in new.items()
            if not ATTEMPT_COUNTER_PATTERN.search(name) and (added := _addition(old.get(name), value, now))
        }
    if isinstance(old, str | list) and isinstance(new, str | list) and new[: len(old)] == old:
        return new[len(old) :]
    if type(old) in (int, float) and type(new) in (int, float):
        is_time = any(
            (now - SECONDS_PER_HOUR) * scale < new < (now + SECONDS_PER_HOUR) * scale
            for scale in UNIX_TIME_SCALES
        )
        return None if is_time else round(new - old, 6)
    return None


def _serialize(value: Any) -> str:
    return json.dumps(value, sort_keys=True)
