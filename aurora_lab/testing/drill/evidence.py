"""What the database says about the program: when it wrote, what it stored twice, and what it never stored.

Each engine has its own `Recorder`: `triggers.py` and `binlog.py`.
"""

from __future__ import annotations

import json
import time
import uuid
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from itertools import dropwhile
from typing import Any, NamedTuple

import psycopg

from aurora_lab.emulator.client import client
from aurora_lab.testing.drill.program import Claim
from aurora_lab.testing.pulse import DrillPulse

WATCHER = "aurora_lab_drill"
"""The drill's own user, and the schema with its notes."""
ANSWER_SECONDS = 2.0
"""How long an incident waits for a commit, or an open transaction, that it can hit."""
MOST_NOTES = 200_000
"""If there are more, they are removed after an incident."""
MOST_ROWS = 20_000
"""Rows after an incident among which doubles are looked for."""
FEW = 3
"""Pairs of equal transactions that may be other retries, unseen by the drill."""

Refusals = Callable[[], tuple[int, int]]
"""Counts the program's writes that a reader has refused, and its logins that were refused."""


class Row(NamedTuple):
    """A row that the program has stored in the table `place`."""

    transaction: str
    place: str
    operation: str
    before: dict[str, Any] | None
    after: dict[str, Any]


class Recorder(ABC):
    """Watches a program from the database's side. Moments are in seconds since the epoch."""

    @abstractmethod
    def start(self) -> None:
        """Note each write from now on."""

    @abstractmethod
    def stop(self, notes: str = "") -> None:
        """Undo `start`. In PostgreSQL, a table `notes` keeps what the program wrote."""

    def settle(self) -> None:  # noqa: B027 - most engines need nothing
        """Before a strike: see that the program won't meet a fault that only the lab's servers have."""

    @abstractmethod
    def pulse(self) -> DrillPulse:
        """A new client that sees when the database takes writes, and when the program writes."""

    @abstractmethod
    def forget(self) -> bool:
        """Remove the notes if there are very many: a program may write millions of rows. Returns whether it did."""

    # When the program wrote.

    @abstractmethod
    def longest_gap(self, begin: float, end: float) -> float:
        """The longest time without a write between two moments, in seconds."""

    @abstractmethod
    def counts(self, begin: float, end: float, width: float) -> dict[int, int]:
        """How many transactions were stored in each piece of time that is `width` seconds long, by its number."""

    @abstractmethod
    def steady_tables(self, begin: float, end: float) -> set[str]:
        """The tables that it wrote all the time between two moments."""

    @abstractmethod
    def tables_at_work(self, since: float, calm: float) -> set[str]:
        """The tables that it has written since a moment, or whose sessions from the `calm` before have lived on."""

    @abstractmethod
    def sessions(self, begin: float, end: float) -> list[int]:
        """For each session that wrote between two moments, how many transactions it stored."""

    # What it wrote.

    @abstractmethod
    def rows(self, moment: float, *, earlier: bool = False) -> Sequence[Row]:
        """The MOST_ROWS that were inserted or updated next after a moment, or last before it."""

    @abstractmethod
    def volatile(self, tables: list[str]) -> set[tuple[str, str]]:
        """The tables' columns that differ each time that the same thing is stored: keys, computed defaults, times."""

    @abstractmethod
    def unique(self, tables: list[str]) -> list[tuple[str, list[str]]]:
        """The table and the columns of each unique index."""

    @abstractmethod
    def key_columns(self, table: str) -> list[str]:
        """The columns that are part of a unique index."""

    @abstractmethod
    def stored(self, table: str, column: str, keys: list[str]) -> set[str]:
        """Those of the keys that are, or were, in the column."""

    # What else it did.

    @abstractmethod
    def refusals(self) -> Refusals:
        """Counts from now on."""

    @abstractmethod
    def tables(self) -> set[str]:
        """The names of the program's tables and views."""

    @abstractmethod
    def statements(self, instance: str) -> list[list[Any]]:
        """The text of each of its statements on an instance, and how often that has succeeded."""

    # What incidents do to its sessions.

    @abstractmethod
    def commits_on_their_way(self, untold: set[str]) -> AbstractContextManager[None]:
        """A block in which commits are stored, but get no answer. After it, `untold` has these transactions."""

    @abstractmethod
    def cut(self) -> bool:
        """End a session between its write and its commit, or while it writes, if it does both at once.

        Returns whether there was one.
        """

    @abstractmethod
    def end_sessions(self) -> None:
        """End all its sessions on the writer."""


def doubles(recorder: Recorder, untold: set[str], since: float) -> int | None:
    """How many of the transactions `untold`, whose program got no answer, it has stored a second time.

    Two are the same if their rows are, apart from keys, computed defaults and times. Where others are the same by
    chance, that's no proof: the result is None. What the program also stored before, as a heartbeat, is no double, nor
    is what it has replaced: then the same key was free again.
    """
    if not untold:
        return 0
    rows = recorder.rows(since)
    places = sorted({row.place for row in rows})
    volatile = recorder.volatile(places)
    contents = _contents(rows, volatile)
    often = Counter(contents.values())
    suspects = {what for transaction, what in contents.items() if transaction in untold}
    by_chance = sum(count > 1 for what, count in often.items() if what not in suspects)
    twice = {what for what in suspects if often[what] == 2}
    if all(often[what] == 1 for what in suspects):
        return 0
    if not twice or by_chance > FEW:
        return None
    twice -= set(_contents(recorder.rows(since, earlier=True), volatile).values())
    unique = recorder.unique(places)
    keys = Counter(
        (contents[transaction], place, *((column, str(after[column])) for column in columns))
        for transaction, place, operation, _, after in rows
        for table, columns in unique
        if (table, operation) == (place, "INSERT")
        and contents.get(transaction) in twice
        and all(after.get(column) is not None for column in columns)
    )
    return len(twice - {key[0] for key, count in keys.items() if count > 1})


def _contents(rows: Sequence[Row], volatile: set[tuple[str, str]]) -> dict[str, str]:
    """What each transaction has stored."""
    stored: dict[str, list[str]] = {}
    for transaction, place, operation, before, after in rows:
        if what := _content(place, operation, before, after, volatile):
            stored.setdefault(transaction, []).append(what)
    return {transaction: "\n".join(sorted(what)) for transaction, what in stored.items()}


def _content(
    place: str,
    operation: str,
    before: dict[str, Any] | None,
    after: dict[str, Any],
    volatile: set[tuple[str, str]],
) -> str:
    """What a row says; of a changed one, by how much its numbers changed. Empty if that's nothing."""
    if operation == "INSERT":
        said = {name: value for name, value in after.items() if (place, name) not in volatile}
        return f"{place} {json.dumps(said, sort_keys=True)}" if any(said.values()) else ""
    old = before or {}
    moved = {
        name: round(value - old[name], 9)
        for name, value in after.items()
        if isinstance(value, int | float) and isinstance(old.get(name), int | float) and value != old[name]
    }
    keys = {
        name: value for name, value in after.items() if (place, name) in volatile and value == old.get(name)
    }
    return f"{place} {json.dumps([keys, moved], sort_keys=True)}" if moved else ""


# Which of the rows that a program has confirmed were never stored.

FIRST = 20
"""Nothing has happened yet when a program confirms these rows, so they show which column has the keys."""
ON_ITS_WAY = 1.0
"""A program may confirm a row a moment before its transaction ends."""


class Confirmed:
    """Looks for the rows that a program has confirmed, table by table.

    A row counts as stored if it has ever been there, whatever became of it. It's found by its key, in the column that
    had the first keys. A table without such a column can't be checked: a program may call its rows what it likes.
    """

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._columns: dict[str, str] = {}
        self.forgot = False
        """Whether notes were removed since the last look. The program may only now confirm rows from before that, since
        many print in large pieces."""

    def look(self, claims: Sequence[Claim]) -> tuple[list[str], list[str]]:
        """The rows that were never stored, as `orders 4711`, and the tables that can't be checked."""
        listed: dict[str, dict[str, None]] = {}
        for claim in claims:
            listed.setdefault(claim.table, {})[claim.key] = None
        lost: list[str] = []
        unchecked: list[str] = []
        for table, keys in listed.items():
            try:
                lost += [f"{table} {key}" for key in self._missing(table, list(keys))]
            except (LookupError, client.RegionError, psycopg.Error):
                unchecked.append(table)  # A very large one may take too long to read.
        self.forgot = False
        return lost, unchecked

    def _missing(self, table: str, keys: list[str]) -> list[str]:
        """The keys of the rows that were never stored. Raises LookupError if no column has the keys."""
        column, stored = self._found(table, keys)
        if self.forgot:
            keys = list(dropwhile(lambda key: key not in stored, keys))
        missing = [key for key in keys if key not in stored]
        if missing:
            time.sleep(ON_ITS_WAY)
            stored = self._stored(table, column, missing)
        return [key for key in missing if key not in stored]

    def _found(self, table: str, keys: list[str]) -> tuple[str, set[str]]:
        """The column with the rows' keys, and those that have been there. Raises LookupError."""
        columns = self._recorder.key_columns(table)
        known = self._columns.get(table)
        if known and (known in columns or not columns):  # the table may be gone by now
            return known, self._stored(table, known, keys)
        found = {column: self._stored(table, column, keys) for column in columns}
        best, *others = sorted(columns, key=lambda column: -len(found[column])) or [""]
        first = keys[:FIRST]
        if not best or 2 * sum(key in found[best] for key in first) < len(first):
            raise LookupError(table)
        # The numbers of an order's lines may be the same as those of the first orders.
        if not others or len(found[best]) > len(found[others[0]]):
            self._columns[table] = best
        return best, found[best]

    def _stored(self, table: str, column: str, keys: list[str]) -> set[str]:
        """Those of the keys that are, or were, in the column."""
        spelled = {spelling: key for key in keys for spelling in _spellings(key)}
        return {spelled[said] for said in self._recorder.stored(table, column, list(spelled))}


def _spellings(key: str) -> list[str]:
    """A key as the program has printed it, and as PostgreSQL does."""
    with suppress(ValueError):
        return [key, str(uuid.UUID(key))]
    return [key]
