"""Runs one statement in PostgreSQL: values are sent as text, and rows are returned as text, one by one."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import psycopg
from psycopg import generators, pq

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.data_api.session import CONNECT_SECONDS, Done, Login, Session
from aurora_lab.emulator.controlplane.data_api.values import (
    OWN,
    SERVICE,
    TYPES,
    Column,
    Fields,
    Row,
    Type,
    Value,
    database_error,
    metadata,
    own_type,
    told_by,
)

REFUSED = {
    "password authentication failed": "28P01",
    "is not permitted to log in": "28000",
    "permission denied for database": "42501",
    "does not exist": "3D000",
    "too many connections": "53300",
}
"""The messages of refused logins, with their SQLSTATEs, which libpq does not report."""
CHANGES = frozenset({"INSERT", "UPDATE", "DELETE", "MERGE"})
TABLES = """
    select a.attrelid, a.attnum, c.relname, a.attnotnull,
        a.attidentity <> '' or coalesce(pg_get_expr(d.adbin, d.adrelid) like 'nextval(%%', false)
    from pg_attribute a join pg_class c on c.oid = a.attrelid
    left join pg_attrdef d on (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
    where a.attrelid = any(%s)
"""

Connection = psycopg.Connection[Any]


class PostgreSqlSession(Session):
    def __init__(self, login: Login, limit: float) -> None:
        super().__init__(login, limit)
        try:
            self._connection = psycopg.connect(
                host=login.endpoint,
                hostaddr=login.address,
                port=login.port,
                user=login.user,
                password=login.password,
                dbname=login.database,
                sslmode="require",
                connect_timeout=CONNECT_SECONDS,
                application_name="rds-data-api",
                # Values have one format, whatever the user's settings.
                options=f"-c statement_timeout={int(1000 * limit)} -c datestyle=ISO -c bytea_output=hex",
                client_encoding="UTF8",
                autocommit=True,
            )
        except psycopg.OperationalError as error:
            said = str(error).strip().rpartition("FATAL: ")[2].strip().splitlines()[0]
            for words, state in REFUSED.items():
                if words in said:
                    raise database_error(f"ERROR: {said}; SQLState: {state}") from error
            raise aws_error("DatabaseUnavailableException", said, SERVICE) from error

    def run(self, text: str, values: Sequence[Value], *, only_reads: bool = False) -> Done:
        done = Done()
        in_transaction = self._status != pq.TransactionStatus.IDLE
        try:
            for result in _results(self._connection, text, values):
                if result.nfields:
                    done.columns = done.columns or _columns(result)
                word, *_ = (result.command_status or b"").decode().split(" ")
                done.is_query = word == "SELECT"
                done.changed = (result.command_tuples or 0) if done.columns is None or word in CHANGES else 0
                for row in range(result.ntuples):
                    fits = done.add([result.get_value(row, column) for column in range(result.nfields)])
                    if not fits and only_reads and not in_transaction:
                        self.close()  # This ends the statement, the only one in its session.
                        return done.checked()
        except psycopg.Error as error:
            raise told_by(error) from error
        return done.checked()

    def records(self, done: Done, options: Mapping[str, str]) -> list[Row]:
        return Fields(options).records(_types(self._connection, done.columns or ()), done.rows)

    def metadata(self, done: Done) -> list[dict[str, Any]]:
        columns = done.columns or ()
        return _metadata(self._connection, columns, _types(self._connection, columns))

    def begin(self) -> None:
        self.run("BEGIN", ())

    @contextmanager
    def without_limit(self) -> Iterator[None]:
        if self._status == pq.TransactionStatus.INTRANS:
            self._connection.execute("SET LOCAL statement_timeout TO 0")
        yield
        if self._status == pq.TransactionStatus.INTRANS:
            self._connection.execute("SET LOCAL statement_timeout TO DEFAULT")

    @property
    def _status(self) -> int:
        return self._connection.pgconn.transaction_status

    @property
    def closed(self) -> bool:
        return self._connection.closed

    def close(self) -> None:
        with suppress(psycopg.Error):
            self._connection.close()


def _types(session: Connection, columns: Sequence[Column]) -> list[Type]:
    unknown = [column.oid for column in columns if column.oid not in TYPES]
    own = (
        {oid: own_type(name, kind) for oid, name, kind in session.execute(OWN, [unknown])} if unknown else {}
    )
    return [TYPES.get(column.oid) or own[column.oid] for column in columns]


def _metadata(session: Connection, columns: Sequence[Column], types: Sequence[Type]) -> list[dict[str, Any]]:
    tables = list({column.table for column in columns if column.table})
    about = (
        {(table, place): more for table, place, *more in session.execute(TABLES, [tables])} if tables else {}
    )
    found = []
    for column, kind in zip(columns, types, strict=True):
        table, is_required, counts = about.get((column.table, column.place), ("", False, False))
        found.append(metadata(column, kind, table, is_required=is_required, counts=counts))
    return found


def _results(session: Connection, text: str, values: Sequence[Value]) -> Iterator[pq.abc.PGresult]:
    """A result for each row, then one with the command's status. Raises psycopg.Error."""
    server = session.pgconn
    server.send_query_params(
        text.encode(),
        [value.data for value in values],
        param_types=[value.oid for value in values],
        param_formats=[value.is_binary for value in values],
    )
    server.set_single_row_mode()
    # Not libpq's blocking calls: they hold Python's lock, which the way to the server may need (see
    # `iam_authentication`).
    session.wait(generators.send(server))
    while (result := session.wait(generators.fetch(server))) is not None:
        if result.status == pq.ExecStatus.FATAL_ERROR:
            while session.wait(generators.fetch(server)) is not None:
                pass
            raise psycopg.errors.error_from_result(result, encoding="utf-8")
        if result.status in (pq.ExecStatus.COPY_IN, pq.ExecStatus.COPY_OUT):
            session.close()
            raise psycopg.NotSupportedError("COPY can't read from a client of the Data API, or write to it")
        yield result


def _columns(result: pq.abc.PGresult) -> list[Column]:
    return [
        Column(
            (result.fname(place) or b"").decode(),
            result.ftype(place),
            result.fmod(place),
            result.ftable(place),
            result.ftablecol(place),
        )
        for place in range(result.nfields)
    ]
