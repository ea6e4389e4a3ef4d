"""Detects transactions that a program stored twice because it retried an unacknowledged commit."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Sequence
from typing import Any

from aurora_lab.testing.drill.recorder import Recorder, RowChange

MAX_UNEXPLAINED_DUPLICATES = 3
"""The number of equal transaction pairs that are tolerated besides the unacknowledged ones.

A few may be retries that the drill didn't see. More suggest that transactions are equal by chance.
"""


def count_duplicate_transactions(recorder: Recorder, unacknowledged: set[str], since: float) -> int | None:
    """Return how many of the `unacknowledged` transactions the program stored a second time.

        Two transactions are equal if their rows are, apart from keys, computed defaults and times. Return None if the
    program's transactions are often equal by chance, because then equality doesn't prove a retry.

        Content that the program also stored before `since`, such as a heartbeat, isn't a duplicate. Neither is a row
    that the program replaced, which can be recognized because both inserts have the same unique key.
    """
    if not unacknowledged:
        return 0
    rows = recorder.row_changes(since)
    tables = sorted({row.table for row in rows})
    volatile = recorder.volatile_columns(tables)
    fingerprints = _fingerprint_transactions(rows, volatile)
    occurrences = Counter(fingerprints.values())
    suspects = {
        fingerprint for transaction, fingerprint in fingerprints.items() if transaction in unacknowledged
    }
    unexplained = sum(count > 1 for fingerprint, count in occurrences.items() if fingerprint not in suspects)
    duplicates = {fingerprint for fingerprint in suspects if occurrences[fingerprint] == 2}
    if all(occurrences[fingerprint] == 1 for fingerprint in suspects):
        return 0
    if not duplicates or unexplained > MAX_UNEXPLAINED_DUPLICATES:
        return None
    duplicates -= set(_fingerprint_transactions(recorder.row_changes(since, earlier=True), volatile).values())
    indexes = recorder.unique_indexes(tables)
    keys = Counter(
        (fingerprints[transaction], row_table, *((column, str(after[column])) for column in columns))
        for transaction, row_table, operation, _, after in rows
        for table, columns in indexes
        if (table, operation) == (row_table, "INSERT")
        and fingerprints.get(transaction) in duplicates
        and all(after.get(column) is not None for column in columns)
    )
    return len(duplicates - {key[0] for key, count in keys.items() if count > 1})


def _fingerprint_transactions(rows: Sequence[RowChange], volatile: set[tuple[str, str]]) -> dict[str, str]:
    """Return a comparable string for the rows of each transaction."""
    by_transaction: dict[str, list[str]] = {}
    for transaction, table, operation, before, after in rows:
        if fingerprint := _fingerprint_row(table, operation, before, after, volatile):
            by_transaction.setdefault(transaction, []).append(fingerprint)
    return {
        transaction: "\n".join(sorted(fingerprint)) for transaction, fingerprint in by_transaction.items()
    }


def _fingerprint_row(
    table: str,
    operation: str,
    before: dict[str, Any] | None,
    after: dict[str, Any],
    volatile: set[tuple[str, str]],
) -> str:
    """Return a comparable string for an insert's values or an update's numeric deltas, if any."""
    if operation == "INSERT":
        values = {name: value for name, value in after.items() if (table, name) not in volatile}
        return f"{table} {json.dumps(values, sort_keys=True)}" if any(values.values()) else ""
    old = before or {}
    deltas = {
        name: round(value - old[name], 9)
        for name, value in after.items()
        if isinstance(value, int | float) and isinstance(old.get(name), int | float) and value != old[name]
    }
    keys = {
        name: value for name, value in after.items() if (table, name) in volatile and value == old.get(name)
    }
    return f"{table} {json.dumps([keys, deltas], sort_keys=True)}" if deltas else ""
