"""The interface for recording a program's writes from the database's side.

`triggers.py` implements it for PostgreSQL and `binlog.py` for MySQL.
"""

import json
import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from typing import Any, NamedTuple, Protocol

from aurora_lab.testing.cluster import JsonRows, Login
from aurora_lab.testing.drill.positions import Point, Target
from aurora_lab.testing.write_probe import DrillProbe

RowValues = dict[str, Any]
"""By column name."""
TableColumn = tuple[str, str]
"""A table and one of its columns."""
UniqueIndex = tuple[str, list[str]]
"""The index's table and columns."""

TRUNCATE = "TRUNCATE"
RECORDER_USER = "aurora_lab_drill"
"""The drill's database user. The schema with its records has the same name."""
TRANSACTION_WAIT_SECONDS = 2.0
"""How long an incident waits for a commit or an open transaction that it can interrupt."""
OPEN_TRANSACTION_SECONDS = 2
"""A transaction that has been open for this long while nothing was stored counts as never committed."""
MAX_RECORDS = 200_000
"""Above this number, the records are deleted after an incident."""
MAX_COMPARED_ROWS = 20_000
"""The number of rows before an incident, and after it, that are searched for duplicates."""
MAX_QUOTED_COLUMNS = 8
MAX_QUOTED_CHARACTERS = 40

RefusalCounter = Callable[[], tuple[int, int]]
"""Returns the number of the program's writes that a reader refused, and the number of its refused logins."""


class RowChange(NamedTuple):
    """A written row. `before` is empty for an insert, `after` for a delete, and both are for TRUNCATE."""

    transaction: str
    session: int
    at: float
    table: str
    operation: str
    before: RowValues
    after: RowValues
    statement: int = 1
    """The number of the statement among the transaction's writes."""
    digest: str = ""
    """Identifies the statement's text, if that is known."""

    def describe(self, key: Collection[str], columns: Collection[str]) -> str:
        """Quote the row by its table, its `key`, and what was written to `columns`."""
        parts = {
            name: f"{name} = {_quote((self.after or self.before).get(name))}" for name in (*key, *columns)
        }
        for name in columns if self.operation == "UPDATE" else ():
            parts[name] = f"{name} from {_quote(self.before.get(name))} to {_quote(self.after[name])}"
        more = ", …" if len(parts) > MAX_QUOTED_COLUMNS else ""
        return f"{self.table} ({', '.join(list(parts.values())[:MAX_QUOTED_COLUMNS])}{more})"


def _quote(value: Any) -> str:
    text = json.dumps(value, ensure_ascii=False).encode(errors="backslashreplace").decode()
    return text if len(text) <= MAX_QUOTED_CHARACTERS else f"{text[:18]}…{text[-18:]}"


def unqualified(table: str) -> str:
    return table.rpartition(".")[2]


class RecordableCluster(Protocol):
    """A cluster in which the recorder can run administrative SQL."""

    login: Login

    @property
    def has_superuser(self) -> bool:
        """Whether `execute_as_admin` runs with superuser privileges."""

    def writer_and_readers(self) -> tuple[str, list[str]]:
        """Return the identifiers of the writer and of the readers."""

    def execute_as_admin(self, instance: str, sql: str, *values: Any) -> JsonRows:
        """Run a statement on one instance and return its rows."""


def execute_on_writer(cluster: RecordableCluster, sql: str, *values: Any) -> JsonRows:
    return cluster.execute_as_admin(cluster.writer_and_readers()[0], sql, *values)


class Recorder(ABC):
    """Records a program's writes from the database's side. All timestamps are Unix times.

    A table outside the default schema is called `schema.table`. Only `key_columns`, `find_stored_keys` and
    `table_names` use unqualified names, as programs do.
    """

    @abstractmethod
    def start(self) -> None:
        """Start recording every write."""

    @abstractmethod
    def stop(self, history_table: str = "") -> None:
        """Stop recording. On PostgreSQL, keep the recorded writes in a table named `history_table`, if given."""

    def prepare_for_fault(self) -> None:  # noqa: B027 - an optional hook: most engines need no preparation
        """Keep the next fault from exposing the program to a bug that only the lab's servers have."""

    @abstractmethod
    def start_probe(self) -> DrillProbe:
        """Start a probe that tracks when the database accepts writes and when the program writes."""

    @abstractmethod
    def prune_records(self) -> bool:
        """Delete the records if there are more than `MAX_RECORDS`, and return whether that happened.

        A program may write millions of rows.
        """

    # Timing of writes

    @abstractmethod
    def longest_write_gap(self, begin: float, end: float) -> float:
        """Return the longest time without a write between `begin` and `end`, in seconds."""

    @abstractmethod
    def transactions_per_bucket(self, begin: float, end: float, width: float) -> dict[int, int]:
        """Return the number of committed transactions in each time bucket of `width` seconds, by bucket index."""

    @abstractmethod
    def steadily_written_tables(self, begin: float, end: float) -> set[str]:
        """Return the tables that the program wrote to continuously between `begin` and `end`."""

    @abstractmethod
    def active_tables(self, since: float, baseline_start: float) -> set[str]:
        """Return the tables written after `since`, or after `baseline_start` by a session that is still open."""

    @abstractmethod
    def transactions_per_session(self, begin: float, end: float) -> list[int]:
        """Return the number of committed transactions of each session that wrote between `begin` and `end`."""

    # Contents of writes

    @abstractmethod
    def row_changes(self, begin: float, end: float = math.inf, *, last: bool = False) -> Sequence[RowChange]:
        """Return the first or `last` `MAX_COMPARED_ROWS` changes after `begin` and until `end`, oldest first."""

    @abstractmethod
    def volatile_columns(self, tables: list[str]) -> set[TableColumn]:
        """Return the (table, column) pairs that differ between retries: keys, computed defaults and times."""

    @abstractmethod
    def unique_indexes(self, tables: list[str]) -> list[UniqueIndex]:
        """Return the table and the columns of each unique index, with primary keys first."""

    @abstractmethod
    def key_columns(self, table: str) -> list[str]:
        """Return the columns that are part of a unique index."""

    @abstractmethod
    def find_stored_keys(self, table: str, column: str, keys: list[str]) -> set[str]:
        """Return the `keys` that are, or ever were, in the column."""

    @abstractmethod
    def uncommitted_tables(self) -> list[str]:
        """Return the tables written by a transaction that is still open after `OPEN_TRANSACTION_SECONDS`."""

    def list_durability_risks(self, _tables: list[str]) -> list[str]:
        """Name the settings under which Aurora can lose rows of these tables, or of any if there are none.

        The lab's Aurora MySQL accepts no such setting.
        """
        return []

    # Refusals and reads

    @abstractmethod
    def start_refusal_counter(self) -> RefusalCounter:
        """Return a function that counts the writes and logins refused from now on."""

    @abstractmethod
    def table_names(self) -> set[str]:
        """Return the names of the program's tables and views."""

    @abstractmethod
    def statement_counts(self, instance: str) -> JsonRows:
        """Return the text and the number of successful calls of each of the program's statements on an instance."""

    # Fault injection

    @abstractmethod
    def withhold_commit_acks(
        self, unacknowledged: set[str], seconds: float, target: Target | None = None
    ) -> AbstractContextManager[None]:
        """Return a context in which commits are stored but not acknowledged.

        It begins once a commit is waiting, or after `seconds`. With `target`, it first waits for that transaction.
        When it exits, `unacknowledged` contains the waiting ones.
        """

    @abstractmethod
    def interrupt_transaction(self, target: Target) -> tuple[Point | None, float]:
        """Terminate a session at a position before its commit. Return the point and the time just before.

        The point is None if no session got there.
        If the commit follows a write without another request, the point after that write is BEFORE_COMMIT.
        """

    @abstractmethod
    def terminate_sessions(self) -> None:
        """Terminate all of the program's sessions on the writer."""
