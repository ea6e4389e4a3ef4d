"""A scripted stand-in for `psycopg.connect`, which records each statement and the session that ran it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import count
from types import SimpleNamespace
from typing import Any, NamedTuple

from psycopg.conninfo import conninfo_to_dict

from support.fakes.scenario_aws import resolve_answer


class Statement(NamedTuple):
    sql: str
    values: Any
    session: FakeSession


class FakePostgres:
    """A statement gets the answer of the first key of `answers` that it contains. Others return no rows."""

    def __init__(self) -> None:
        self.answers: dict[str, Any] = {}
        self.connect_answer: Any = None
        self.columns = ["column"]
        self.sessions: list[FakeSession] = []
        self.statements: list[Statement] = []
        self._process_ids = count(101)

    def connect(self, conninfo: str = "", **params: Any) -> FakeSession:
        params = conninfo_to_dict(conninfo) | params
        resolve_answer(self.connect_answer, **params)
        session = FakeSession(self, params, next(self._process_ids))
        self.sessions.append(session)
        return session

    def find(self, fragment: str = "") -> list[Statement]:
        return [statement for statement in self.statements if fragment in statement.sql]

    def sql(self, fragment: str = "") -> list[str]:
        return [statement.sql for statement in self.find(fragment)]

    def values(self, fragment: str) -> list[Any]:
        return [statement.values for statement in self.find(fragment)]

    def logins(self, fragment: str) -> list[dict[str, Any]]:
        """Return the connection parameters for each statement that contains `fragment`."""
        return [statement.session.params for statement in self.find(fragment)]

    def open_sessions(self) -> list[FakeSession]:
        return [session for session in self.sessions if not session.closed]


class FakeCursor(list):
    statusmessage = ""

    def __init__(self, rows: Any, columns: list[str]) -> None:
        super().__init__(rows or ())
        self.description = None if rows is None else [SimpleNamespace(name=name) for name in columns]

    def fetchall(self) -> list[Any]:
        return list(self)

    def fetchone(self) -> Any:
        return self[0] if self else None

    def nextset(self) -> None:
        """There is only one result."""


class FakeSession:
    """A connection, which is also its own cursor."""

    closed = broken = False

    def __init__(self, server: FakePostgres, params: dict[str, Any], process_id: int) -> None:
        self.params = params
        self.info = SimpleNamespace(host=params.get("host"), backend_pid=process_id)
        self.notice_handlers: list[Any] = []
        self._server = server
        self._rows: list[Any] = []

    def execute(self, query: str | bytes, values: Any = None) -> FakeCursor:
        sql = " ".join((query.decode() if isinstance(query, bytes) else query).split())
        if not isinstance(values, Mapping):
            values = tuple(values or ())
            assert sql.count("%s") == len(values), f"{sql} can't take {values}"
        self._server.statements.append(Statement(sql, values, self))
        answer = next((answer for key, answer in self._server.answers.items() if key in sql), None)
        self._rows = FakeCursor(resolve_answer(answer, *values), self._server.columns)
        return self._rows

    def executemany(self, query: str, rows: Any) -> None:
        for values in rows:
            self.execute(query, values)

    def fetchall(self) -> list[Any]:
        return list(self._rows)

    def cursor(self) -> FakeSession:
        return self

    def add_notice_handler(self, handler: Any) -> None:
        self.notice_handlers.append(handler)

    @contextmanager
    def transaction(self, *, force_rollback: bool = False) -> Iterator[None]:
        self.execute("BEGIN")
        yield
        self.execute("ROLLBACK" if force_rollback else "COMMIT")

    def commit(self) -> None:
        self.execute("COMMIT")

    def rollback(self) -> None:
        self.execute("ROLLBACK")

    def close(self) -> None:
        self.closed = True

    def __enter__(self) -> FakeSession:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
