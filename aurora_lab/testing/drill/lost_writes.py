"""Detects rows that a program confirmed but that were never stored."""

import time
import uuid
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from itertools import dropwhile

import psycopg

from aurora_lab.emulator.client import client
from aurora_lab.testing.drill.program import ConfirmedWrite
from aurora_lab.testing.drill.recorder import Recorder, RowChange, unqualified

KEY_SAMPLE_SIZE = 20
"""The number of confirmed keys that are used to find the key column.

The program confirms its first rows before any incident, so those rows were certainly stored.
"""
COMMIT_GRACE_SECONDS = 1.0
"""How long to wait before looking again, because a program may confirm a row shortly before it commits."""


class LostWriteDetector:
    """Finds rows that a program has confirmed but that were never stored.

    A row counts as stored if it ever existed, even if it was changed or deleted later. It is looked up in the column
    that contained the first confirmed keys. A table without such a column can't be checked, because a program may
    identify its rows in any way.
    """

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._key_columns: dict[str, str] = {}
        self.records_pruned = False
        """Whether records were pruned since the last check.

        Many programs buffer their output, so confirmations of older rows may still arrive.
        """

    def find_lost_rows(self, confirmed_writes: Sequence[ConfirmedWrite]) -> tuple[list[str], list[str]]:
        """Return the lost rows, in the form `orders 4711`, and the tables that can't be checked."""
        keys_by_table: dict[str, dict[str, None]] = {}
        for write in confirmed_writes:
            keys_by_table.setdefault(write.table, {})[write.key] = None
        lost: list[str] = []
        unchecked: list[str] = []
        for table, keys in keys_by_table.items():
            try:
                lost += [f"{table} {key}" for key in self._missing_keys(table, list(keys))]
            except LookupError, client.RegionError, psycopg.Error:
                unchecked.append(table)  # A very large table may take too long to read.
        self.records_pruned = False
        return lost, unchecked

    def _missing_keys(self, table: str, keys: list[str]) -> list[str]:
        """Return the `keys` that were never stored. Raise LookupError if no column contains the keys."""
        column, stored = self._find_key_column(table, keys)
        if self.records_pruned:
            keys = list(dropwhile(lambda key: key not in stored, keys))
        missing = [key for key in keys if key not in stored]
        if missing:
            time.sleep(COMMIT_GRACE_SECONDS)
            stored = self._stored_keys(table, column, missing)
        return [key for key in missing if key not in stored]

    def _find_key_column(self, table: str, keys: list[str]) -> tuple[str, set[str]]:
        """Return the column that contains the keys, and the keys found in it. Raise LookupError if there is none."""
        columns = self._recorder.key_columns(table)
        cached_column = self._key_columns.get(table)
        if cached_column and (cached_column in columns or not columns):  # the table may have been dropped
            return cached_column, self._stored_keys(table, cached_column, keys)
        stored_by_column = {column: self._stored_keys(table, column, keys) for column in columns}
        best, *other_columns = sorted(columns, key=lambda column: -len(stored_by_column[column])) or [""]
        sample = keys[:KEY_SAMPLE_SIZE]
        if not best or 2 * sum(key in stored_by_column[best] for key in sample) < len(sample):
            raise LookupError(table)
        # Don't remember the column if another one matches as many keys. That can happen by chance: an order's line
        # numbers (1, 2, 3 …) may equal the keys of the first orders.
        if not other_columns or len(stored_by_column[best]) > len(stored_by_column[other_columns[0]]):
            self._key_columns[table] = best
        return best, stored_by_column[best]

    def _stored_keys(self, table: str, column: str, keys: list[str]) -> set[str]:
        """Return the `keys` that are, or ever were, in the column, in any spelling."""
        keys_by_spelling = {spelling: key for key in keys for spelling in _key_spellings(key)}
        return {
            keys_by_spelling[value]
            for value in self._recorder.find_stored_keys(table, column, list(keys_by_spelling))
        }


class ConfirmedKeys:
    """Relates recorded rows to the keys that the program has confirmed."""

    def __init__(self, rows: Sequence[RowChange], confirmed_writes: Iterable[ConfirmedWrite]) -> None:
        self._confirmed = {
            (write.table.lower(), key): write.at
            for write in confirmed_writes
            for key in _key_spellings(write.key)
        }
        confirmed_values = dict.fromkeys(
            (row.table, name, str(value))
            for row in rows
            for name, value in (row.after or row.before).items()
            if self.is_confirmed(row.table, value)
        )
        matches = Counter((table, name) for table, name, _ in confirmed_values)
        # Another column, such as a quantity, may equal a few of the keys.
        self._columns = dict(column for column, _ in reversed(matches.most_common()))

    def is_confirmed(self, table: str, key: object, after: float = 0.0) -> bool:
        return self._confirmed.get((unqualified(table).lower(), str(key)), -1.0) >= after

    def are_confirmed(self, keys: dict[str, set[str]], after: float = 0.0) -> bool:
        """Return whether `keys` isn't empty, and each of its tables has at least one confirmed key."""
        return bool(keys) and all(
            any(self.is_confirmed(table, key, after) for key in keys[table]) for table in keys
        )

    def of(self, rows: Sequence[RowChange]) -> dict[str, set[str]]:
        """Return the keys of these rows, for each table whose rows the program confirms."""
        keys: dict[str, set[str]] = {}
        for row in rows:
            if column := self._columns.get(row.table):
                keys.setdefault(row.table, set()).add(str((row.after or row.before).get(column)))
        return keys


def find_tables_in_other_schema(before: Collection[str], after: Collection[str]) -> list[str]:
    """Return the tables whose writes moved from another schema to the default schema after a fault."""
    return sorted(set(map(unqualified, before)).intersection(after).difference(before))


def _key_spellings(key: str) -> list[str]:
    """Return a key as the program printed it and, for a UUID, as PostgreSQL prints it."""
    with suppress(ValueError):
        return [key, str(uuid.UUID(key))]
    return [key]
