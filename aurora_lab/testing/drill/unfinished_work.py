"""Detects rows that an incident has left halfway through a sequence of transactions, such as a claimed job.

A step is a kind of write to a row, such as `UPDATE jobs SET state = 'running'`. It is intermediate if, without a fault,
each row passes it once and moves on. A stuck row never counts as a mistake, because a lease may expire later.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from typing import NamedTuple

from aurora_lab.testing.drill.recorder import Recorder, RowChange, TableColumn
from aurora_lab.testing.drill.transactions import RowId, is_number

MIN_ROWS = 4
"""A step or value is usual once this many rows have it. A row is stuck once this many rows have overtaken it."""
MAX_NUMBERED_STATES = 3
FLAGS = ("null", "true", "false")


class Step(NamedTuple):
    table: str
    operation: str
    assignments: str
    """The columns that an update changes, with the values that are states. A worker's ID isn't one."""

    def __str__(self) -> str:
        return " SET ".join(filter(None, [f"{self.operation} {self.table}", self.assignments]))


class _Visit(NamedTuple):
    """The last write of one transaction to one row."""

    row: RowId
    step: Step
    change: RowChange


class UnfinishedWorkDetector:
    """Examines the rows after each injection, and remembers the steps that are usual for the program."""

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._usual_values: set[tuple[str, str, str]] = set()
        self._counters: set[TableColumn] = set()
        self._state_columns: set[TableColumn] = set()
        self._intermediate: set[Step] = set()
        self._unacknowledged: set[Step] = set()

    def begin_incident(self) -> None:
        self._unacknowledged.clear()

    @property
    def untested_steps(self) -> list[str]:
        """The intermediate updates that this incident hasn't tested with an unacknowledged commit."""
        untested = self._intermediate - self._unacknowledged
        return sorted(str(step) for step in untested if step.operation == "UPDATE")

    def find_stuck_rows(
        self, before: Sequence[RowChange], after: Sequence[RowChange], unacknowledged: Collection[str]
    ) -> list[str]:
        """Describe the rows that stayed at an intermediate step, given the changes before and after a fault."""
        if counters := _find_counters([*before, *after]) - self._counters:
            self._counters |= counters
            self._intermediate.clear()  # the new counters' values may have been mistaken for states
        tables = sorted({change.table for change in (*before, *after)})
        keys = dict(reversed(self._recorder.unique_indexes(tables)))
        self._state_columns |= _find_state_columns(before)
        values = Counter(value for change in before for value in _changed_values(change))
        self._usual_values |= {
            value
            for value, count in values.items()
            if count >= MIN_ROWS and (value[:2] in self._state_columns or value[2] in FLAGS)
        }
        self._learn(self._list_visits(before, keys))
        visits = self._list_visits([*before, *after], keys)
        self._unacknowledged |= {visit.step for visit in visits if visit.change.transaction in unacknowledged}
        return [
            f"{' '.join(visit.row)} after `{visit.step}`"
            for visit in _find_overtaken(visits)
            if visit.step in self._intermediate
        ]

    def _learn(self, visits: Sequence[_Visit]) -> None:
        counts = Counter(visit.step for visit in visits)
        passed = counts - Counter({visit.row: visit.step for visit in visits}.values())
        self._intermediate |= {step for step, count in passed.items() if count >= MIN_ROWS}
        self._intermediate -= {visit.step for visit in _find_overtaken(visits)}
        per_row = Counter((visit.row, visit.step) for visit in visits)
        self._intermediate -= {step for (_, step), count in per_row.items() if count > 1}

    def _list_visits(self, changes: Sequence[RowChange], keys: dict[str, list[str]]) -> list[_Visit]:
        visits: dict[tuple[str, RowId], _Visit] = {}
        for change in changes:
            values = [value for value in _changed_values(change) if value[:2] not in self._counters]
            if (columns := keys.get(change.table)) and (values or change.operation != "UPDATE"):
                key = ", ".join(str((change.after or change.before).get(name)) for name in columns)
                assignments = ", ".join(
                    f"{name} = {value if (table, name, value) in self._usual_values else '…'}"
                    for table, name, value in values
                )
                row = (change.table, key)
                step = Step(change.table, change.operation, assignments)
                visits[change.transaction, row] = _Visit(row, step, change)
        return list(visits.values())


def _changed_values(change: RowChange) -> list[tuple[str, str, str]]:
    """Return the table, the column and the new value for each column that an update has changed."""
    return [
        (change.table, name, json.dumps(value))
        for name, value in change.after.items()
        if change.before and value != change.before.get(name)
    ]


def _find_state_columns(changes: Sequence[RowChange]) -> set[TableColumn]:
    """Return the columns in which rows go from one value to another. A worker's ID only replaces an empty value."""
    moves = Counter(
        (change.table, name)
        for change in changes
        for name, new in change.after.items()
        if new and change.before.get(name) not in (new, None, "", 0)
    )
    return {column for column, count in moves.items() if count >= MIN_ROWS}


def _find_counters(changes: Sequence[RowChange]) -> set[TableColumn]:
    """Return the numeric columns that hold amounts, not job states: their values fall, or there are many of them."""
    values = defaultdict(set)
    falling = set()
    for change in changes:
        for name, new in change.after.items():
            if is_number(old := change.before.get(name)) and is_number(new) and new != old:
                values[change.table, name].add(new)
                if new < old:
                    falling.add((change.table, name))
    return falling | {column for column, seen in values.items() if len(seen) > MAX_NUMBERED_STATES}


def _find_overtaken(visits: Sequence[_Visit]) -> list[_Visit]:
    """Return the last visit of each row that stayed at a step, while `MIN_ROWS` later rows passed it."""
    seen: set[RowId] = set()
    passed: defaultdict[Step, int] = defaultdict(int)
    overtaken = []
    for visit in reversed(visits):
        if visit.row in seen:
            passed[visit.step] += 1
        elif passed[visit.step] >= MIN_ROWS:
            overtaken.append(visit)
        seen.add(visit.row)
    return overtaken[::-1]
