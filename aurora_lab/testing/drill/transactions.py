"""Groups recorded rows into transactions, and reduces each transaction to its net effect."""

import json
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby
from typing import Any, NamedTuple

from aurora_lab.testing.drill.positions import Digests
from aurora_lab.testing.drill.recorder import TRUNCATE, RowChange, RowValues, TableColumn, UniqueIndex

UNIX_TIME_SCALES = (1, 1e3, 1e6, 1e9)
SECONDS_PER_HOUR = 3600
WHOLE_ROW = ""
"""A pseudo column name for all of a row's values together."""

RowId = tuple[str, str]
"""A table, and the primary key of one of its rows as text."""
Kind = tuple[str, str, tuple[str, ...]]
"""A table, an operation and, for an update, the columns that it changes."""


class Write(NamedTuple):
    """A statement that changed rows."""

    digest: str
    rows: list[RowChange]

    @property
    def label(self) -> str:
        """Name the operations and tables and, for the first row of an update, the changed columns."""
        labels: dict[tuple[str, str], str] = {}
        for row in self.rows:
            changed = [name for name, value in row.after.items() if row.before.get(name, value) != value]
            labels.setdefault((row.operation, row.table), f" ({', '.join(changed)})" if changed else "")
        return " + ".join(f"{operation} {table}{columns}" for (operation, table), columns in labels.items())


@dataclass(frozen=True, eq=False)
class Effect:
    """A transaction's net effect on one row: an insert, a delete, or an update of more than timestamps."""

    change: RowChange
    key: RowValues
    """The row's primary key. The rows of a table without a unique index can't be told apart."""
    values: RowValues
    """What was inserted or deleted or, in an update, set or added."""
    added: RowValues
    generated: set[str]
    """The columns that any retry may fill anew: keys, times and computed defaults."""

    @cached_property
    def kind(self) -> Kind:
        operation = self.change.operation
        return self.change.table, operation, tuple(self.values) if operation == "UPDATE" else ()

    @cached_property
    def row(self) -> RowId:
        return self.change.table, serialize(self.key)

    @cached_property
    def cells(self) -> dict[str, str]:
        """The values as text, with an entry for `WHOLE_ROW`."""
        given = {name: value for name, value in self.values.items() if name not in self.generated}
        whole = [self.key, self.values] if self.change.operation == "UPDATE" else given
        return {name: serialize(value) for name, value in {WHOLE_ROW: whole, **self.values}.items()}

    def differs_only_in(self, fresh: Collection[str], other: Effect) -> bool:
        """Return whether the rows differ only in generated columns, or in numbers or tokens in `fresh` columns."""
        return all(
            name in self.generated
            or self.cells[name] == other.cells.get(name)
            or (
                name in fresh
                and (is_number(value) or len(self.cells[name]) == len(other.cells.get(name, "")))
            )
            for name, value in self.values.items()
        )

    def __str__(self) -> str:
        return ("" if self.change.after else "a delete from ") + self.change.describe(self.key, self.values)


@dataclass(frozen=True, eq=False)
class Transaction:
    id: str
    session: int
    at: float
    rows: Sequence[RowChange]
    effects: Sequence[Effect]

    @cached_property
    def shape(self) -> frozenset[Kind]:
        return frozenset(effect.kind for effect in self.effects)

    @cached_property
    def digests(self) -> Digests:
        return tuple(write.digest for write in list_writes(self.rows))


def list_writes(rows: Sequence[RowChange]) -> list[Write]:
    """Return a transaction's writes. If a statement's text isn't known, its operation and table stand for it."""
    statements = groupby(rows, lambda row: (row.statement, row.digest or f"{row.operation} {row.table}"))
    return [Write(digest, list(changes)) for (_, digest), changes in statements]


def group_rows(rows: Sequence[RowChange]) -> dict[str, list[RowChange]]:
    """Return the rows of each transaction."""
    rows_by_transaction: dict[str, list[RowChange]] = {}
    for row in rows:
        rows_by_transaction.setdefault(row.transaction, []).append(row)
    return rows_by_transaction


def group_transactions(
    rows: Sequence[RowChange],
    volatile: Collection[TableColumn],
    unique_indexes: Sequence[UniqueIndex],
    ignored: Collection[str] = (),
) -> list[Transaction]:
    """Return the transactions that have a net effect outside the `ignored` tables, in the order of their first rows."""
    primary_keys = dict(reversed(unique_indexes))
    # The parts of a compound key are data, such as a line's number.
    volatile = set(volatile) - {
        (table, name) for table, names in unique_indexes if names[1:] for name in names
    }
    generated = {table: {name for owner, name in volatile if owner == table} for table, _ in volatile}
    transactions = []
    for transaction, changes in group_rows(rows).items():
        net = [
            _to_effect(row, primary_keys.get(row.table, []), generated.get(row.table, set()))
            for row in _merge_changes(changes, primary_keys)
            if row.table not in ignored
        ]
        # A delete and an insert cancel out if their rows differ only in generated values.
        balance: Counter[tuple[str, str]] = Counter()
        for effect in net:
            balance[effect.change.table, effect.cells[WHOLE_ROW]] += 1 if effect.change.after else -1
        effects = [it for it in net if it.values and balance[it.change.table, it.cells[WHOLE_ROW]]]
        if effects:
            transactions.append(Transaction(transaction, changes[0].session, changes[0].at, changes, effects))
    return transactions


def _to_effect(row: RowChange, key_columns: Sequence[str], generated: set[str]) -> Effect:
    values = row.after or row.before
    key = {name: values.get(name) for name in key_columns}
    added = {}
    if row.operation == "UPDATE":
        added = _addition(row.before, row.after, row.at)
        values = {
            name: added.get(name, value)
            for name, value in row.after.items()
            if name in added
            or (value != row.before.get(name) and name not in generated and not _is_time(value, row.at))
        }
    return Effect(row, key, values, added, generated)


def _merge_changes(changes: Sequence[RowChange], primary_keys: dict[str, list[str]]) -> list[RowChange]:
    """Return one change for each row, from its first state to its last. A row without a key is known by its values."""

    def identify(table: str, values: RowValues) -> RowId:
        return table, serialize([values.get(name) for name in primary_keys.get(table, values)])

    merged: dict[RowId, RowChange] = {}
    for row in changes:
        if row.operation == TRUNCATE:
            merged = {row_id: change for row_id, change in merged.items() if change.table != row.table}
            continue
        before = merged.pop(identify(row.table, row.before or row.after), row).before
        if before or row.after:
            operation = ("UPDATE" if before else "INSERT") if row.after else "DELETE"
            merged[identify(row.table, row.after or row.before)] = row._replace(
                before=before, operation=operation
            )
    return list(merged.values())


def _addition(old: Any, new: Any, now: float) -> Any:
    """Return what was added to a number, appended to a text or an array, or added within an object. It may be empty."""
    if isinstance(old, dict) and isinstance(new, dict):
        return {name: added for name, value in new.items() if (added := _addition(old.get(name), value, now))}
    if isinstance(old, str | list) and isinstance(new, str | list) and new[: len(old)] == old:
        return new[len(old) :]
    if is_number(old) and is_number(new) and not _is_time(new, now):
        return round(new - old, 6)
    return None


def _is_time(value: Any, now: float) -> bool:
    return is_number(value) and any(
        (now - SECONDS_PER_HOUR) * scale < value < (now + SECONDS_PER_HOUR) * scale
        for scale in UNIX_TIME_SCALES
    )


def is_number(value: Any) -> bool:
    return type(value) in (int, float)


def serialize(value: Any) -> str:
    return json.dumps(value, sort_keys=True)
