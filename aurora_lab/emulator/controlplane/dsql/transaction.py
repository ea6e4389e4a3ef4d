"""Emulates DSQL's optimistic concurrency control for one client, on a PostgreSQL server that uses locks.

A *block* is a transaction block, from BEGIN to COMMIT or ROLLBACK.

a statement outside a block    runs on the real tables. The relay wraps a write in an *implicit* block, so that
                               it can be rolled back if it is too large
a write or lock in a block     runs on private copies of its tables (see `sys.sql`), and never waits
COMMIT                         writes the differences to the real tables, or fails with 40001 (FACTS 10.10)
"""

import re
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic

from aurora_lab.emulator.controlplane.dsql.backend import FAILED, IDLE, IN_TRANSACTION, BackendConnection
from aurora_lab.emulator.controlplane.dsql.restrictions import FEATURE_NOT_SUPPORTED
from aurora_lab.emulator.controlplane.dsql.statements import Statement, StatementKind, TableName
from aurora_lab.emulator.controlplane.dsql.tables import find_dropped_columns
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

DATA_CONFLICT = "OC000"
SCHEMA_CONFLICT = "OC001"
CONFLICT_MESSAGES = {
    DATA_CONFLICT: "change conflicts with another transaction, please retry: (OC000)",
    SCHEMA_CONFLICT: "schema has been updated by another transaction, please retry: (OC001)",
}
"""The errors of FACTS 10.10, worded as in public logs of DSQL clients."""
MAX_CHANGED_ROWS = 3000
MAX_TRANSACTION_SECONDS = 300.0
"""In lab seconds. This limit and the row limit are from FACTS 10.11."""
CONFLICT_SQLSTATES = frozenset({"40001", "40P01"})
QUERY_CANCELED = "57014"
_BEFORE_TABLE_NAME = (("if",), ("exists",), ("only",))
_ROW_COUNT_TAG = re.compile(r"(?:INSERT 0|UPDATE|DELETE|MERGE|COPY) (\d+)")


@dataclass(frozen=True, slots=True)
class TransactionOutcome:
    """A record of a finished transaction that wrote rows, locked rows or was an explicit block."""

    began: str
    ended: str
    """ISO 8601 in UTC, like `began`."""
    outcome: str
    """`committed`, `rolled back`, `OC000` or `OC001`."""
    rows: int
    """The number of rows that it changed."""
    locked: bool
    """Whether it read rows with a locking clause such as FOR UPDATE."""
    block: bool
    """Whether the client began it with BEGIN."""


class Transaction:
    """Tracks a connection's current transaction, if any. Every method may raise RefusedError."""

    def __init__(
        self,
        backend: BackendConnection,
        max_age_seconds: Callable[[], float],
        preempt_sessions: Callable[[Collection[int]], None],
        on_outcome: Callable[[TransactionOutcome], None],
    ) -> None:
        """`max_age_seconds()` returns the transaction age limit in real seconds.

        `preempt_sessions(pids)` aborts the transactions of other backend processes, so that a schema change can
        proceed.
        """
        self._backend = backend
        self._max_age_seconds = max_age_seconds
        self._preempt_sessions = preempt_sessions
        self._on_outcome = on_outcome
        self._was_preempted = False
        self._generation = 0
        self._uses_sql_prepare = False
        """Whether the client has used the SQL statement PREPARE."""
        self._reset()

    def _reset(self) -> None:
        self._generation += 1
        self.is_implicit = False
        """Whether the relay opened the block itself, around a statement that the client sent outside a block."""
        self._began_monotonic = monotonic()
        self._began_at = iso_timestamp()
        self._changed_rows = 0
        self._has_dml = self._has_ddl = self._has_row_locks = self._is_recorded = False
        self._private_copies: dict[int, tuple[TableName, str]] = {}
        self._private_views: list[TableName] = []
        self._is_ddl_dry_run = False
        """Whether the running DDL is a dry run. The real run is deferred to COMMIT, because its locks would block
        others.
        """
        self._deferred_ddl: tuple[Statement, str] | None = None
        """The DDL statement to run at COMMIT, and its text for the server."""
        self._altered_tables = set[str]()
        """The names of the tables in the deferred DDL."""
        self.canceled_by_ddl = False
        """Whether another transaction's DDL has canceled the running statement."""

    @property
    def in_explicit_block(self) -> bool:
        """Whether the client has begun a transaction block that hasn't failed."""
        return self._backend.status == IN_TRANSACTION and not self.is_implicit

    @property
    def _is_idle(self) -> bool:
        """Whether no transaction is open, in which case there are no private copies."""
        return self._backend.status == IDLE and not self.is_implicit

    def copied_relations(self) -> list[TableName]:
        """Return the schema and name of each table and view that currently has a private copy."""
        return (
            [] if self._is_idle else [name for name, _ in self._private_copies.values()] + self._private_views
        )

    @property
    def namespace_version(self) -> tuple[int, int]:
        """A value that changes whenever a name may resolve to a different table, which invalidates prepared
        statements.
        """
        return (
            (self._generation, len(self._private_copies))
            if self._private_copies and not self._is_idle
            else (0, 0)
        )

    def abort_for_ddl(self) -> None:
        """Roll back, so that another transaction's DDL can proceed. The next statement will be rejected."""
        if self.in_explicit_block:
            self._backend.execute("ROLLBACK")
            self._was_preempted = True
            # The client still thinks that it is in a block, so open a failed one, in which only ROLLBACK works.
            self._backend.execute("BEGIN")
            self.mark_failed()

    def raise_if_preempted(self, statement: Statement) -> None:
        """Raise RefusedError if another transaction's DDL has aborted this one, unless `statement` is ROLLBACK."""
        if self._was_preempted:
            self._was_preempted = False
            if statement.kind is StatementKind.ROLLBACK:
                return
            if statement.kind is StatementKind.COMMIT:
                self._backend.execute("ROLLBACK")
            self._record_outcome(SCHEMA_CONFLICT)
            raise RefusedError("40001", CONFLICT_MESSAGES[SCHEMA_CONFLICT])

    def before_statement(self, statement: Statement) -> None:
        """Enforce DSQL's transaction rules for a statement, and create the private copies that it needs."""
        if self._is_idle:
            self._reset()
        if self._backend.status == FAILED or statement.kind in (StatementKind.BEGIN, StatementKind.ROLLBACK):
            return
        if (
            self._backend.status == IN_TRANSACTION
            and monotonic() - self._began_monotonic > self._max_age_seconds()
        ):
            raise RefusedError("54000", f"transaction age limit of {MAX_TRANSACTION_SECONDS:g}s exceeded")
        if self._deferred_ddl and self._altered_tables.intersection(
            name[-1] for name in statement.possible_table_names()
        ):
            raise RefusedError(
                FEATURE_NOT_SUPPORTED,
                (
                    "Using a table that the same transaction has altered is not implemented by this local Aurora "
                    "region."
                ),
                "COMMIT first.",
            )
        if statement.kind is StatementKind.DDL:
            self._before_ddl(statement)
        elif statement.kind is StatementKind.WRITE:
            self._before_dml()
        self._uses_sql_prepare = self._uses_sql_prepare or statement.words[:1] == ("prepare",)
        self._has_row_locks = self._has_row_locks or statement.kind is StatementKind.LOCK
        if self.in_explicit_block and statement.kind in (StatementKind.WRITE, StatementKind.LOCK):
            is_write = statement.kind is StatementKind.WRITE
            self._create_private_copies(
                statement.written_tables if is_write else statement.possible_table_names(), is_write
            )

    def after_statement(self, statement: Statement, tag: str, server_sql: str) -> None:
        """Update the state after a statement, given its command tag and the text that the server ran."""
        if statement.kind is StatementKind.BEGIN:
            self._reset()
            # DSQL takes its snapshot at BEGIN, whereas PostgreSQL would wait for the next statement.
            self._backend.execute("SELECT")
        elif statement.kind in (StatementKind.COMMIT, StatementKind.ROLLBACK):
            self._record_outcome("committed" if tag == "COMMIT" else "rolled back")
        elif self._is_ddl_dry_run:
            # The dry run succeeded. Undo it, since no other session may see the change before COMMIT.
            self._altered_tables |= self._existing_relations(statement)
            self._backend.execute("ROLLBACK TO SAVEPOINT lab")
            self._is_ddl_dry_run = False
            self._deferred_ddl = (statement, server_sql)
        elif statement.kind is StatementKind.DDL:
            self._defer_foreign_keys(statement)
        elif statement.kind is StatementKind.WRITE and (match := _ROW_COUNT_TAG.match(tag)):
            self._changed_rows += int(match[1])
            if self._changed_rows > MAX_CHANGED_ROWS:
                raise RefusedError("54000", "transaction row limit exceeded")

    def apply_changes(self) -> None:
        """Write the changes to the real tables just before COMMIT. If that fails, roll the block back."""
        if self._backend.status != IN_TRANSACTION or not (self._private_copies or self._deferred_ddl):
            return
        relations = ",".join(str(relation) for relation in self._private_copies)
        copy_names = ",".join(f'"{copy_name}"' for _, copy_name in self._private_copies.values())
        try:
            if self._deferred_ddl:
                statement, server_sql = self._deferred_ddl
                self._preempt_table_users(statement.possible_table_names())
                self._backend.execute(server_sql)
                self._defer_foreign_keys(statement)
            else:
                self._backend.execute(f"SELECT sys.lab_adjudicate('{{{relations}}}', '{{{copy_names}}}')")
        except RefusedError as error:
            self._backend.execute("ROLLBACK")
            translated = self.translate_error(error)
            self._record_outcome("rolled back")
            raise translated from error

    def translate_error(self, error: RefusedError) -> RefusedError:
        """Return `error` as DSQL would report it. Conflicts get DSQL's messages, and are recorded."""
        if error.message in CONFLICT_MESSAGES.values():
            return error
        if error.sqlstate in CONFLICT_SQLSTATES:
            code = DATA_CONFLICT
        elif error.sqlstate == QUERY_CANCELED and self.canceled_by_ddl:
            code = SCHEMA_CONFLICT
        else:
            return error
        self._record_outcome(code)
        return RefusedError("40001", CONFLICT_MESSAGES[code])

    def begin_implicit(self) -> None:
        """Begin an implicit block, unless a transaction is open."""
        if self._backend.status == IDLE:
            self._reset()
            self._backend.execute("BEGIN")
            self.is_implicit = True

    def end_implicit(self, *, commit: bool) -> None:
        """Commit or roll back the implicit block, if there is one."""
        if self.is_implicit:
            self.is_implicit = False
            if self._backend.status != IDLE:
                self._backend.execute("COMMIT" if commit else "ROLLBACK")
            self._record_outcome("committed" if commit else "rolled back", is_block=False)

    def mark_failed(self) -> None:
        """Fail the client's block, as a server error would, after the relay rejects a statement."""
        if self.in_explicit_block:
            with suppress(RefusedError):
                self._backend.execute("SELECT 1/0")

    def _record_outcome(self, outcome: str, *, is_block: bool = True) -> None:
        if not self._is_recorded:
            self._is_recorded = True
            is_block = is_block and not self.is_implicit
            ended = iso_timestamp()
            self._on_outcome(
                TransactionOutcome(
                    self._began_at, ended, outcome, self._changed_rows, self._has_row_locks, is_block
                )
            )

    def _before_ddl(self, statement: Statement) -> None:
        if self._has_dml:
            raise RefusedError(FEATURE_NOT_SUPPORTED, "ddl and dml are not supported in the same transaction")
        if self._has_ddl:
            raise RefusedError(
                FEATURE_NOT_SUPPORTED, "multiple ddl statements not supported in a transaction"
            )
        self._has_ddl = True
        if columns := find_dropped_columns(statement):
            table = next(
                name for name in statement.possible_table_names()[2:] if name not in _BEFORE_TABLE_NAME
            )
            names = _format_name_array([table]), _format_name_array([(column,) for column in columns])
            self._backend.execute(f"SELECT sys.lab_keep_primary_key({', '.join(names)})")
        self._preempt_table_users(statement.possible_table_names())
        if self.in_explicit_block and statement.alters_existing_objects:
            self._altered_tables = self._existing_relations(statement)
            self._backend.execute("SAVEPOINT lab")
            self._is_ddl_dry_run = True

    def _existing_relations(self, statement: Statement) -> set[str]:
        """Return the names in a statement that refer to existing tables or other relations."""
        names = statement.possible_table_names()
        positions = self._backend.execute(
            f"SELECT n FROM unnest({_format_name_array(names)}) WITH ORDINALITY AS t (name, n) WHERE "
            "to_regclass(name) IS NOT NULL"
        )
        return {names[int(number or 0) - 1][-1] for (number,) in positions}

    def _defer_foreign_keys(self, statement: Statement) -> None:
        if "references" in statement.words:
            self._backend.execute("SELECT sys.lab_defer_keys()")

    def _preempt_table_users(self, names: Iterable[TableName]) -> None:
        """Abort other transactions that use these tables. PostgreSQL would wait for them, but DSQL doesn't."""
        pids = self._backend.execute(f"SELECT sys.lab_users({_format_name_array(names)})")
        if pids:
            self._preempt_sessions({int(pid or 0) for (pid,) in pids})

    def _before_dml(self) -> None:
        if self._has_ddl:
            raise RefusedError(FEATURE_NOT_SUPPORTED, "ddl and dml are not supported in the same transaction")
        if self._backend.status == IDLE:
            self.begin_implicit()
        self._has_dml = True

    def _create_private_copies(self, names: tuple[TableName, ...], for_write: bool) -> None:
        copied_oids = ",".join(str(relation) for relation in self._private_copies)
        rows = self._backend.execute(
            f"SELECT * FROM sys.lab_take({_format_name_array(names)}, '{{{copied_oids}}}', {str(for_write).lower()})"
        )
        for relation, schema, table, copy_name in rows:
            name = (schema or "", table or "")
            if copy_name is None:
                self._private_views.append(name)
            else:
                self._private_copies[int(relation or 0)] = (name, copy_name)
        if rows and self._uses_sql_prepare:
            self._backend.execute("DISCARD PLANS")


def _format_name_array(names: Iterable[TableName]) -> str:
    """Return a SQL array literal of the names, each quoted as `to_regclass` expects."""
    quoted = (".".join('"' + part.replace('"', '""') + '"' for part in name) for name in names)
    literals = ("'" + name.replace("'", "''") + "'" for name in quoted)
    return f"ARRAY[{','.join(literals)}]::text[]"
