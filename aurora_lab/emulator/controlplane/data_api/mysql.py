"""Runs one statement in MySQL. What AWS's guide leaves open is as with MySQL's JDBC driver, whose types it names."""

from __future__ import annotations

import re
import ssl
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from math import isfinite
from time import monotonic
from typing import Any

import pymysql
from pymysql.connections import Connection
from pymysql.constants import CLIENT, CR, ER, FIELD_TYPE, FLAG
from pymysql.cursors import SSCursor

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.data_api.session import CONNECT_SECONDS, Done, Login, Session
from aurora_lab.emulator.controlplane.data_api.values import (
    BOOL,
    BYTEA,
    FLOAT8,
    HINTS,
    INT8,
    LONGS,
    SERVICE,
    Fields,
    Row,
    Statement,
    Type,
    Value,
    by_name,
    database_error,
    invalid,
    too_slow,
    unsupported,
)
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token

_TOKEN = re.compile(
    r"""
      (?P<space>\s+|(?:\#|--(?=\s|$))[^\n]*|/\*(?!!).*?\*/)  # MySQL runs what is in /*! */
    | (?P<string>'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")
    | (?P<quoted>`[^`]*`)
    | (?P<word>[\w$]+)
    | (?P<other>.)
    """,
    re.VERBOSE | re.DOTALL,
)
ROUTINES = frozenset({"procedure", "function", "trigger", "event"})
LABELED = frozenset({"begin", "loop", "repeat", "while"})
"""What may follow a label and its colon in a routine."""
DECIMAL = re.compile(r"[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?")


class MySqlStatement(Statement):
    def _scan(self) -> Iterator[Token]:
        for found in _TOKEN.finditer(self.sql):
            if found.lastgroup != "space":
                yield Token(found.lastgroup or "other", found[0].lower(), *found.span())

    def _is_routine(self, words: Sequence[str]) -> bool:
        """If a second statement follows a routine, the server refuses both."""
        return words[0] in ("create", "alter", "/") and not ROUTINES.isdisjoint(words)

    def bind(self, parameters: Sequence[Mapping[str, Any]]) -> tuple[str, list[Value]]:
        """The text with `%s` wherever a parameter is named, and a value for each of those."""
        given, values = by_name(parameters), []
        text, end = [], 0
        for start, name in self._named():
            if name in given:
                text.append(self.sql[end:start])
                values.append(given[name])
                end = start + 1 + len(name)
            elif not (self._has_body and name.lower() in LABELED):
                raise invalid(f"Cannot find parameter: {name}")
        return " %s".join(part.replace("%", "%%") for part in (*text, self.sql[end:])), values


class MySqlSession(Session):
    statement = MySqlStatement

    def __init__(self, login: Login, limit: float) -> None:
        super().__init__(login, limit)
        self._in_transaction = False
        try:
            self._connection = _connect(login)
        except pymysql.Error as error:
            if error.args[0] >= CR.CR_ERROR_FIRST and not getattr(error, "sqlstate", None):
                raise aws_error("DatabaseUnavailableException", str(error.args[-1]), SERVICE) from error
            raise _told_by(error) from error

    def run(self, text: str, values: Sequence[Value], *, only_reads: bool = False) -> Done:
        sql, began = text % tuple(map(self._literal, values)), monotonic()
        # MySQL's own limit is only for SELECT. PyMySQL has no public way to change this one.
        vars(self._connection).update(_read_timeout=self.limit or None)
        try:
            return self._run(sql, may_end=only_reads and not self._in_transaction).checked()
        except pymysql.Error as error:
            if self.closed and self.limit and monotonic() - began >= self.limit:
                self._kill()
                raise too_slow() from error
            if error.args[0] == ER.LOCK_DEADLOCK:
                self.close()  # MySQL has rolled the transaction back: its rest must not be committed
            raise _told_by(error) from error

    def _run(self, sql: str, *, may_end: bool) -> Done:
        """The first result; a procedure may have more."""
        cursor, done = SSCursor(self._connection), Done()
        cursor.execute(sql)
        result = vars(cursor)["_result"]  # `description` lacks flags, tables and character sets
        try:
            if cursor.description is None:
                done.changed = cursor.rowcount
                done.generated = [{"longValue": cursor.lastrowid}] if cursor.lastrowid else []
            else:
                done.columns, done.is_query = result.fields, True
                for row in cursor.fetchall_unbuffered():
                    if not done.add(row) and may_end:
                        self.close()  # This ends the statement, the only one in its session.
                        return done
            while cursor.nextset():
                for _ in cursor.fetchall_unbuffered():
                    pass
        finally:
            if (last := vars(cursor)["_result"]) is not None:
                last.unbuffered_active = False  # otherwise, PyMySQL reads on when it is collected
            vars(cursor)["connection"] = None
        return done

    def _literal(self, value: Value) -> str:
        if value.data is None:
            return "NULL"
        if value.oid == BYTEA:
            return f"_binary X'{value.data.hex()}'"
        text = value.data.decode()
        if value.oid == BOOL:
            return "TRUE" if text == "t" else "FALSE"
        if value.oid == FLOAT8:
            if not isfinite(float(text)):
                raise invalid("MySQL has no NaN and no Infinity.")
            return text if "e" in text else f"{text}e0"
        if value.oid in (INT8, HINTS["DECIMAL"]):
            if not DECIMAL.fullmatch(text):
                raise database_error(f'Cannot parse DECIMAL parameter: "{text}".')
            return text
        return str(self._connection.escape(text))

    def _kill(self) -> None:
        """End the statement of the closed connection: MySQL would run it to its end, and commit it."""
        with suppress(pymysql.Error), _connect(self.login) as other:
            other.query(f"KILL {self._connection.thread_id()}")  # type: ignore[no-untyped-call]

    def records(self, done: Done, options: Mapping[str, str]) -> list[Row]:
        names = [_type_name(column) for column in done.columns or ()]
        kinds = [_KINDS.get(name.removesuffix(" UNSIGNED")) for name in names]
        types = [
            Type(kind[1]) if kind else Type(name, is_sent=False)
            for name, kind in zip(names, kinds, strict=True)
        ]
        rows = [
            [_as_postgresql(*each) for each in zip(row, types, done.columns or (), strict=True)]
            for row in done.rows
        ]
        records = Fields(options).records(types, rows)
        if any(field.get("longValue", 0) not in LONGS for record in records for field in record):
            raise unsupported(
                "The result contains a number that is too large for a long: ask for longReturnType STRING."
            )
        return records

    def metadata(self, done: Done) -> list[dict[str, Any]]:
        return [_metadata(column) for column in done.columns or ()]

    def begin(self) -> None:
        """Not by BEGIN: after DDL, which commits, each further statement would be committed, too."""
        self.run("SET autocommit = 0", ())
        self._in_transaction = True

    @contextmanager
    def without_limit(self) -> Iterator[None]:
        usual, self.limit = self.limit, 0
        try:
            yield
        finally:
            self.limit = usual

    @property
    def closed(self) -> bool:
        return not self._connection.open

    def close(self) -> None:
        with suppress(pymysql.Error, OSError):
            self._connection.close()


def _connect(login: Login) -> Connection[Any]:
    """A connection whose rows are bytes. Raises pymysql.Error."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # the region connects to itself
    return pymysql.connect(
        host=login.address,
        port=login.port,
        user=login.user,
        password=login.password.encode(),
        database=login.database or None,
        ssl=context,
        connect_timeout=CONNECT_SECONDS,
        read_timeout=CONNECT_SECONDS,
        program_name="rds-data-api",
        charset="utf8mb4",
        use_unicode=False,
        conv={},
        client_flag=CLIENT.FOUND_ROWS,
        autocommit=True,
    )


def _told_by(error: pymysql.Error) -> AwsError:
    """MySQL's error, with the number and SQLSTATE that programs look for."""
    if not error.args[0]:
        return database_error("The connection to the database was closed.")
    state = getattr(error, "sqlstate", None) or "08S01"
    return database_error(f"{error.args[-1]}; Error code: {error.args[0]}; SQLState: {state}")


# MySQL's types in the Data API (UG `data-api-operations`).

BINARY = 63
"""The number of the character set of bytes, and of numbers."""
CHARACTER_BYTES = 4
"""What a character counts in the length of a column, in a session with utf8mb4."""
NO_SCALE = 31
_KINDS: Mapping[str, tuple[int, str]] = {
    "BIT": (-7, "bool"),
    "TINYINT": (-6, "int8"),
    "SMALLINT": (5, "int8"),
    "MEDIUMINT": (4, "int8"),
    "INT": (4, "int8"),
    "BIGINT": (-5, "int8"),
    "FLOAT": (7, "float8"),
    "DOUBLE": (8, "float8"),
    "DECIMAL": (3, "numeric"),
    "CHAR": (1, "text"),
    "VARCHAR": (12, "text"),
    "TEXT": (-1, "text"),
    "JSON": (-1, "text"),
    "BINARY": (-2, "bytea"),
    "VARBINARY": (-3, "bytea"),
    "BLOB": (-4, "bytea"),
    "DATE": (91, "text"),
    "TIME": (92, "text"),
    "DATETIME": (93, "text"),
    "TIMESTAMP": (93, "text"),
    "NULL": (0, "text"),
}
"""The types that a result may contain: their number in `java.sql.Types`, and their converter in `Fields`."""
_NUMBERS = {
    FIELD_TYPE.TINY: "TINYINT",
    FIELD_TYPE.SHORT: "SMALLINT",
    FIELD_TYPE.INT24: "MEDIUMINT",
    FIELD_TYPE.LONG: "INT",
    FIELD_TYPE.LONGLONG: "BIGINT",
    FIELD_TYPE.FLOAT: "FLOAT",
    FIELD_TYPE.DOUBLE: "DOUBLE",
    FIELD_TYPE.NEWDECIMAL: "DECIMAL",
}
_STRINGS = {
    FIELD_TYPE.STRING: ("CHAR", "BINARY"),
    FIELD_TYPE.VAR_STRING: ("VARCHAR", "VARBINARY"),
    **dict.fromkeys(range(FIELD_TYPE.TINY_BLOB, FIELD_TYPE.BLOB + 1), ("TEXT", "BLOB")),
}
_OTHERS = {
    getattr(FIELD_TYPE, name): name
    for name in ("BIT", "JSON", "DATE", "TIME", "DATETIME", "TIMESTAMP", "NULL", "YEAR", "GEOMETRY")
}


def _type_name(column: Any) -> str:
    code, unsigned = column.type_code, column.flags & FLAG.UNSIGNED
    if code == FIELD_TYPE.TINY and column.length == 1 and not unsigned:
        return "BIT"  # BOOLEAN is TINYINT(1)
    if code in _NUMBERS:
        return _NUMBERS[code] + (" UNSIGNED" if unsigned else "")
    return _STRINGS[code][column.charsetnr == BINARY] if code in _STRINGS else _OTHERS.get(code, "UNKNOWN")


def _as_postgresql(raw: bytes | None, kind: Type, column: Any) -> bytes | None:
    """A value as `Fields` reads it."""
    if raw is not None and kind.name == "bool":
        return b"t" if (any(raw) if column.type_code == FIELD_TYPE.BIT else int(raw)) else b"f"
    return b"\\x" + raw.hex().encode() if raw is not None and kind.name == "bytea" else raw


def _metadata(column: Any) -> dict[str, Any]:
    name, precision = _type_name(column), column.length
    is_signed = column.type_code in _NUMBERS and name != "BIT" and not column.flags & FLAG.UNSIGNED
    scale = column.scale if column.scale < NO_SCALE else 0
    if column.type_code in _STRINGS and column.charsetnr != BINARY:
        precision //= CHARACTER_BYTES
    elif column.type_code == FIELD_TYPE.NEWDECIMAL:
        precision -= is_signed + bool(scale)  # the length counts sign and point
    return {
        "name": column.org_name or column.name,
        "label": column.name,
        "type": _KINDS.get(name.removesuffix(" UNSIGNED"), (Type(name).java,))[0],
        "typeName": name,
        "tableName": column.org_table,
        "schemaName": "",
        "nullable": 0 if column.flags & FLAG.NOT_NULL else 1,
        "precision": min(precision, 2**31 - 1),
        "scale": scale,
        "isAutoIncrement": bool(column.flags & FLAG.AUTO_INCREMENT),
        "isSigned": is_signed,
        "isCurrency": False,
        "isCaseSensitive": column.type_code in _STRINGS and bool(column.flags & FLAG.BINARY),
        "arrayBaseColumnType": 0,
    }
