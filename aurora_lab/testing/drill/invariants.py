"""Reads and evaluates the queries of `--check`, which state what must be true of a program's data.

If a query's first column is a condition, it must return a row, and be true in each. Any other query lists violations,
so it must return no row. A query that fails is repeated for a while, so that a queue can catch up.
"""

import os
import re
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import psycopg
import pymysql
from pymysql.constants import ER, FIELD_TYPE

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.user_text import decode_text
from aurora_lab.common.wording import one_line
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import tokenize_sql
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, ProgramCluster
from aurora_lab.testing.drill.outcome import CheckError, Limits, Outcome
lazy from aurora_lab.emulator.controlplane.data_api.mysql import MySqlStatement

MIN_WAIT_SECONDS = 10.0
"""How long an invariant may take to hold, and how long the drill waits for late retries. A longer gap extends both."""
BEFORE_FAULTS = "before any fault"
POLL_SECONDS = 0.05
MAX_ROWS = 100_000
MAX_QUOTED_ROWS = 5
SESSION_SQL = {
    # With row_security off, a policy that would hide violations causes an error.
    POSTGRESQL: "SET statement_timeout = '30s'; SET row_security = off",
    MYSQL: f"SET max_execution_time = 30000, sql_select_limit = {MAX_ROWS + 1}, "
    "transaction_isolation = 'REPEATABLE-READ'",
}
BEGIN_SQL = {
    POSTGRESQL: "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
    MYSQL: "START TRANSACTION READ ONLY",
}
UNCLOSED_QUOTES = frozenset("'\"`$")
"""A quote is a token of its own only if nothing closes it."""
CLOCK = re.compile(r"(?i)\b(now|sysdate|age|cur(date|time)|current_(date|time)|local_?time|\w+_timestamp)")
QUERY_STARTS = ("select", "with", "table", "values", "(")
SUBQUERY = re.compile(r"(?i)\(\s*select\b(?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)")
"""Matches a subquery with up to two levels of parentheses inside it."""


def read_queries(argument: str, engine: str = POSTGRESQL) -> list[str]:
    """Return the queries in an argument of `--check`, or in the file that it names. May raise ValueError or OSError."""
    text = argument
    if os.path.exists(argument):  # noqa: PTH110 - Path.exists raises for a query that is too long for a file name
        text = decode_text(Path(argument).read_bytes())
    try:
        return _split_queries(text, engine)
    except ValueError:
        # Such comment lines aren't valid in PostgreSQL, but a file may have them between its queries.
        return _split_queries(re.sub(r"(?m)^#(?![>-]).*", "", text), engine)


def _split_queries(text: str, engine: str) -> list[str]:
    """Return slices of the text, so that the server gets each query as it was written. May raise ValueError."""
    tokenize = MySqlStatement.tokenize if engine == MYSQL else tokenize_sql
    # The line break ends a last comment. One that isn't closed swallows the semicolon.
    tokens = list(tokenize(f"{text}\n;"))
    symbols = {token.start: token.value for token in tokens if token.kind == "other"}
    if len(text) + 1 not in symbols or not UNCLOSED_QUOTES.isdisjoint(symbols.values()):
        raise ValueError("it has a quote or a comment that isn't closed")
    queries = []
    first = None
    for token in tokens:
        if symbols.get(token.start) != ";":
            first = first or token
        elif first and first.value in QUERY_STARTS:
            queries.append(text[first.start : token.start].rstrip())
            first = None
        elif first:
            break
    if first or not queries:
        raise ValueError("it is neither a SELECT nor an existing file that contains only SELECTs")
    return queries


class InvariantChecker:
    """Evaluates invariants with the program's login, and remembers those that are violated."""

    def __init__(self, cluster: ProgramCluster, queries: Sequence[str], limits: Limits) -> None:
        self._limits = limits
        self._count = len(queries)
        self._cluster = cluster
        self.intact = list(queries)
        """The invariants that have held so far. A violated one says nothing about later faults."""
        self._when = BEFORE_FAULTS
        self.fault_ended_at = 0.0
        """When the program and the cluster had recovered from the newest fault."""
        self._due_at = 0.0
        """When the late retries of all faults so far must be over."""
        self._deferred: list[tuple[Outcome, float, float]] = []
        """The incidents whose late retries no check has covered yet, with the two times above."""

    def before_fault(self, outcome: Outcome) -> None:
        outcome.invariant_count = self._count
        outcome.checks_use_time = any(map(CLOCK.search, self.intact))
        if self._when == BEFORE_FAULTS:
            self.verify(outcome, BEFORE_FAULTS)

    def after_fault(self, outcome: Outcome, when: str) -> None:
        self._due_at = max(self._due_at, self.fault_ended_at + self._wait_seconds(outcome))
        self.verify(outcome, when)

    def defer_late_retries(self, outcome: Outcome) -> None:
        """Let a later check, such as one of the next incident, cover this incident's late retries."""
        if self.intact:
            outcome.awaits_late_retries = True
            self._deferred.append((outcome, self.fault_ended_at, self._due_at))

    @property
    def deferred(self) -> list[Outcome]:
        return [outcome for outcome, *_ in self._deferred]

    def verify_late_retries(self) -> None:
        """Wait until all deferred incidents are due. A violation counts against the last of them."""
        outcome, ended_at, due_at = self._deferred.pop()
        while (seconds := due_at - time.time()) > 0:
            time.sleep(seconds)
        outcome.fault_age_seconds = time.time() - ended_at
        self.verify(outcome, self._when)
        outcome.awaits_late_retries = False

    def _wait_seconds(self, outcome: Outcome) -> float:
        return max(MIN_WAIT_SECONDS, self._limits.allowed_delay(outcome.downtime))

    def verify(self, outcome: Outcome, when: str) -> None:
        """Record each invariant that doesn't hold in time. `when` names the preceding fault.

        Raise CheckError if a query can't run, or is violated before the first fault.
        """
        self._when = when
        checked_at = time.time()
        for query in self.intact.copy():
            name = f"The --check `{_one_line(query)}`"
            started_at = time.time()
            connection: Any = self._cluster.connect()  # psycopg's or PyMySQL's
            with closing(connection):
                try:
                    violation = self._wait_until_true(connection, query, self._wait_seconds(outcome))
                except (psycopg.Error, pymysql.Error, ValueError) as error:
                    if connection.closed if self._cluster.engine == POSTGRESQL else not connection.open:
                        raise  # the query isn't to blame
                    # The cursor is the drill's, and would mean nothing to the query's author.
                    cause = str(error).partition("\n")[0].replace("DECLARE CURSOR", "the query")
                    raise CheckError(
                        f"{name} couldn't run {when}: {cause}\n"
                        "A --check must be a read-only SELECT that finishes within 30 s."
                    ) from error
            waited = time.time() - started_at
            if not violation:
                outcome.catch_up_seconds = max(outcome.catch_up_seconds, waited)
                continue
            text = f"{name} failed {when}, and was still failing {waited:.0f} s later: {violation}."
            if when == BEFORE_FAULTS:
                raise CheckError(
                    f"{text}\nIt must return true in its first column, as in `SELECT count(*) = 0 FROM …`, or no rows. "
                    "If the program has a queue, leave out the work that is still queued, or raise --gap."
                )
            self.intact.remove(query)
            if self._deferred:
                names = " or ".join(earlier.incident for earlier in self.deferred)
                text += f" A late retry after {names} may also be the cause: run each incident with --only."
                self._deferred.clear()
            outcome.violations.append(text)
        outcome.invariants_held = len(self.intact)
        for earlier, ended_at, due_at in self._deferred:
            earlier.fault_age_seconds = checked_at - ended_at
            earlier.awaits_late_retries = checked_at < due_at
        self._deferred = [entry for entry in self._deferred if entry[0].awaits_late_retries]

    def _wait_until_true(self, connection: Any, query: str, seconds: float) -> str:
        """Return a description of the violation, or an empty string as soon as the invariant holds."""
        connection.cursor().execute(SESSION_SQL[self._cluster.engine])
        timeout = StallTimeout(seconds)
        table_timeout = StallTimeout(MIN_WAIT_SECONDS)
        fewest = MAX_ROWS
        while True:
            connection.cursor().execute(BEGIN_SQL[self._cluster.engine])
            try:
                names, rows, is_condition = _fetch(connection, query)
            except (psycopg.errors.UndefinedTable, pymysql.ProgrammingError) as error:
                # The program may still be creating its tables.
                if error.args[0] == ER.PARSE_ERROR or table_timeout.expired():
                    raise
            else:
                violations = [row for row in rows if not (is_condition and row[0])]
                if not violations and (rows or not is_condition):
                    if len(rows) > MAX_ROWS:
                        raise ValueError(f"it returns over {MAX_ROWS:,} rows. Select only the violations.")
                    return ""
                fewest = min(fewest, len(violations))  # a backlog that shrinks is progress
                if timeout.expired(fewest):
                    if is_condition and violations and len(names) == 1:
                        return _describe_condition(connection, query, violations[0][0])
                    return f"it returned {_quote_rows(names, violations)}"
            connection.rollback()
            time.sleep(POLL_SECONDS)


def _fetch(connection: Any, query: str) -> tuple[list[str], list[Any], bool]:
    """Return the column names, the rows, and whether the first column is a condition."""
    is_postgresql = isinstance(connection, psycopg.Connection)
    # A server-side cursor accepts only a single query, and sends only the rows that are fetched.
    with connection.cursor("invariant") if is_postgresql else connection.cursor() as cursor:
        cursor.execute(query)
        if not cursor.description:
            raise ValueError("it returns no columns")
        first = cursor.description[0]
        # MySQL has no Boolean type: a condition is an integer that is one digit wide.
        is_condition = (
            first.type_display == "bool"
            if is_postgresql
            else first[1] in (FIELD_TYPE.LONG, FIELD_TYPE.LONGLONG) and first[3] == 1
        )
        return [column[0] for column in cursor.description], cursor.fetchmany(MAX_ROWS + 1), is_condition


def _describe_condition(connection: Any, query: str, value: object) -> str:
    """Add the values of the condition's subqueries, from the same snapshot."""
    text = "it returned NULL" if value is None else "it returned false"
    with suppress(psycopg.Error, pymysql.Error, ValueError):  # a correlated subquery can't run alone
        for subquery in SUBQUERY.findall(query):
            names, rows, _ = _fetch(connection, subquery)
            text += f"; {_one_line(subquery)} gave {_quote_rows(names, rows)}"
    return text


def _quote_rows(names: Sequence[str], rows: Sequence[Any]) -> str:
    quoted = [
        f"({', '.join(map('{} = {!s:.80}'.format, names, row, strict=True))})"
        for row in rows[:MAX_QUOTED_ROWS]
    ]
    return (", ".join(quoted) or "no row") + (" and more" if len(rows) > MAX_QUOTED_ROWS else "")


def _one_line(sql: str) -> str:
    return one_line(sql)
