"""Scripted SQL, for testing what code does with results and errors.

PostgreSQL's parser checks each statement's syntax. Only a real server can test its names and its meaning.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from copy import copy
from functools import cache
from itertools import count
from types import SimpleNamespace
from typing import Any, NamedTuple

import pgparse
import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from support.fakes.script import refuse, resolve_answer


@cache
def _tokens(text: str) -> str:
    return " ".join(re.findall(r"\w+|\S", text))


class Sql(str):
    """A statement whose comparisons ignore the whitespace between tokens."""

    __ne__ = object.__ne__
    source: str
    """The text with its line breaks, which end comments."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, str) and _tokens(str(self)) == _tokens(str(other))

    def __hash__(self) -> int:
        return hash(_tokens(str(self)))

    def __contains__(self, fragment: str) -> bool:
        return _tokens(fragment) in _tokens(str(self))


def _to_sql(query: Any) -> Sql:
    if isinstance(query, Sql):
        return query
    query = query.decode() if isinstance(query, bytes) else query
    source = query if isinstance(query, str) else psycopg.sql.as_string(query)
    sql = Sql(" ".join(source.split()))
    sql.source = source
    return sql


@cache
def _check_syntax(source: str, has_values: bool) -> None:
    """Fail the test unless PostgreSQL can parse what psycopg would send, including any PL/pgSQL in it."""
    if has_values:
        numbers = count(1)
        source = re.sub(r"%%|%(\(\w+\))?s", lambda m: "%" if m[0] == "%%" else f"${next(numbers)}", source)
    try:
        pgparse.parse_pgsql(source)
    except pgparse.PGQueryError as error:
        pytest.fail(f"PostgreSQL can't parse this ({error}): {source}")


class SqlScript:
    """A statement gets the answer of the last key of `answers` that it contains. An unknown one fails the test."""

    is_mysql = False
    """MySQL's syntax isn't checked."""

    def __init__(self, answers: dict[str, Any] | None = None) -> None:
        self.answers = answers or {}
        self.statements: list[Any] = []
        self._expected: list[str] = []

    def expect(self, *fragments: str) -> None:
        """Accept statements that contain a fragment, such as a table's name. Without an answer, they get no rows."""
        self._expected += fragments

    def _find_answer(self, sql: Sql, values: Any) -> Any:
        if not self.is_mysql:
            _check_syntax(sql.source, bool(values))
        for key in reversed(self.answers):
            if key in sql:
                return self.answers[key]
        if sql.upper() not in ("BEGIN", "COMMIT", "ROLLBACK") and not any(
            key in sql for key in self._expected
        ):
            refuse(sql)
        return None


class Statement(NamedTuple):
    sql: Sql
    values: Any
    session: FakeConnection


class FakePostgres(SqlScript):
    """A script behind `psycopg.connect`. An answer that is a function gets the statement's values."""

    def __init__(self, answers: dict[str, Any] | None = None) -> None:
        super().__init__(answers)
        self.connect_answer: Any = None
        self.sessions: list[FakeConnection] = []

    def connect(self, conninfo: str = "", **params: Any) -> FakeConnection:
        params = conninfo_to_dict(conninfo) | params
        resolve_answer(self.connect_answer, **params)
        self.sessions.append(FakeConnection(self.run, params, 101 + len(self.sessions)))
        return self.sessions[-1]

    def run(self, statement: Statement) -> Any:
        self.statements.append(statement)
        return resolve_answer(self._find_answer(statement.sql, statement.values), *statement.values)

    def find(self, fragment: str = "") -> list[Statement]:
        return [statement for statement in self.statements if fragment in statement.sql]

    def values(self, fragment: str) -> list[Any]:
        return [statement.values for statement in self.find(fragment)]

    def logins(self, fragment: str) -> list[dict[str, Any]]:
        """Return the connection parameters for each statement that contains `fragment`."""
        return [statement.session.params for statement in self.find(fragment)]

    def open_sessions(self) -> list[FakeConnection]:
        return [session for session in self.sessions if not session.closed]


class FakeSessions(SqlScript):
    """A script behind a cluster's admin sessions. `statements` has each statement's place, text and values.

    The place is the server's name, followed by `/DATABASE` if a database was chosen. An answer that is a function
    gets the place and the values.
    """

    def query(self, name: str, statement: Any, *values: Any, **_: Any) -> list[Any]:
        self.statements.append((name, sql := _to_sql(statement), *values))
        return list(resolve_answer(self._find_answer(sql, values), name, *values) or ())

    def query_value(self, name: str, statement: str, *values: Any, **_: Any) -> Any:
        ((value,),) = self.query(name, statement, *values)
        return value

    def matching(self, *parts: str) -> list[tuple[Any, ...]]:
        return [statement for statement in self.statements if any(part in statement[1] for part in parts)]

    def open(self, name: str, *_: Any, dbname: str = "", **__: Any) -> FakeConnection:
        place = f"{name}/{dbname}" if dbname else name
        return FakeConnection(lambda item: self.query(place, item.sql, *item.values), {"dbname": dbname})

    cached_cursor = cached_connection = open  # noqa: A003 - the method above

    def disconnect(self, name: str) -> None:
        pass


class Column(NamedTuple):
    name: str


class FakeConnection:
    """A connection of psycopg or PyMySQL, and also its cursor. A scripted row may be a dictionary by column."""

    closed = broken = is_pymysql = False
    statusmessage = ""

    def __init__(self, run: Callable[[Statement], Any], params: dict[str, Any], process_id: int = 0) -> None:
        self.params = params
        self.info = SimpleNamespace(
            host=params.get("host"), dbname=params.get("dbname"), backend_pid=process_id
        )
        self.notice_handlers: list[Any] = []
        self._run = run

    def execute(self, query: Any, values: Any = None) -> Any:
        if self.closed:
            raise psycopg.OperationalError("the connection is closed")
        sql = _to_sql(query)
        if values is None:
            values = ()
        elif not isinstance(values, Mapping):
            values = tuple(values)
            if re.findall("%(.?)", sql.replace("%%", "")) != ["s"] * len(values):
                raise psycopg.ProgrammingError(f"{sql} can't take {values}")
        rows = self._run(Statement(sql, values, self))
        names = rows[0] if rows and isinstance(rows[0], dict) else ["?column?"]
        self.description = None if rows is None else [Column(name) for name in names]
        self.rowcount = len(rows or ())
        self._rows = (tuple(row.values()) if isinstance(row, dict) else row for row in rows or ())
        return self.rowcount if self.is_pymysql else self

    def executemany(self, query: str, rows: Any) -> None:
        for values in rows:
            self.execute(query, values)

    def __iter__(self) -> Iterator[Any]:
        return self._rows

    def fetchall(self) -> list[Any]:
        return list(self)

    def fetchone(self) -> Any:
        return next(self._rows, None)

    def nextset(self) -> None:
        """There is only one result."""

    def cursor(self) -> FakeConnection:
        return copy(self)

    def add_notice_handler(self, handler: Any) -> None:
        self.notice_handlers.append(handler)

    @contextmanager
    def transaction(self, *, force_rollback: bool = False) -> Iterator[None]:
        yield
        self.execute("ROLLBACK" if force_rollback else "COMMIT")

    def commit(self) -> None:
        self.execute("COMMIT")

    def rollback(self) -> None:
        self.execute("ROLLBACK")

    def close(self) -> None:
        self.closed = True

    def __enter__(self) -> FakeConnection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
