"""The Data API session for MySQL, with its statement parser and column types (UG `data-api-operations`).

AWS's guide uses JDBC type names, so behavior that it doesn't document follows MySQL's JDBC driver.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from math import isfinite
from time import monotonic
from typing import Any

import pymysql
from pymysql.connections import Connection
from pymysql.constants import CLIENT, CR, ER, FIELD_TYPE, FLAG
from pymysql.cursors import SSCursor

from aurora_lab.common.tls import unverified_client_context
from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.data_api.column_types import ColumnType
from aurora_lab.emulator.controlplane.data_api.errors import (
    SERVICE,
    database_error,
    statement_timeout_error,
    unsupported_result_error,
    validation_error,
)
from aurora_lab.emulator.controlplane.data_api.records import LONG_RANGE, FieldConverter, Row
from aurora_lab.emulator.controlplane.data_api.session import (
    CONNECT_TIMEOUT_SECONDS,
    ConnectionParams,
    DataApiSession,
    StatementResult,
)
from aurora_lab.emulator.controlplane.data_api.statements import (
    BOOL,
    BYTEA,
    FLOAT8,
    INT8,
    TYPE_HINT_OIDS,
    ParameterValue,
    Statement,
    parse_parameters,
)
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import Token
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.mysql.sql_lexer import TOKEN_PATTERN

ROUTINE_KEYWORDS = frozenset({"procedure", "function", "trigger", "event"})
LABELED_KEYWORDS = frozenset({"begin", "loop", "repeat", "while"})
"""The keywords that may follow `label:` in a routine."""
DECIMAL_PATTERN = re.compile(r"[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?")

BINARY_CHARSET = 63
"""The id of the character set that binary and numeric columns have."""
BYTES_PER_CHARACTER = 4
"""A column's length counts this many bytes for each character, in a session with utf8mb4."""
NOT_FIXED_DEC = 31
_SUPPORTED_TYPES: Mapping[str, tuple[int, str]] = {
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
"""For each type, its number in java.sql.Types and the key of its converter in `FieldConverter`."""
_NUMERIC_TYPE_NAMES = {
    FIELD_TYPE.TINY: "TINYINT",
    FIELD_TYPE.SHORT: "SMALLINT",
    FIELD_TYPE.INT24: "MEDIUMINT",
    FIELD_TYPE.LONG: "INT",
    FIELD_TYPE.LONGLONG: "BIGINT",
    FIELD_TYPE.FLOAT: "FLOAT",
    FIELD_TYPE.DOUBLE: "DOUBLE",
    FIELD_TYPE.NEWDECIMAL: "DECIMAL",
}
_STRING_TYPE_NAMES = {
    FIELD_TYPE.STRING: ("CHAR", "BINARY"),
    FIELD_TYPE.VAR_STRING: ("VARCHAR", "VARBINARY"),
    **dict.fromkeys(range(FIELD_TYPE.TINY_BLOB, FIELD_TYPE.BLOB + 1), ("TEXT", "BLOB")),
}
_OTHER_TYPE_NAMES = {
    getattr(FIELD_TYPE, name): name
    for name in ("BIT", "JSON", "DATE", "TIME", "DATETIME", "TIMESTAMP", "NULL", "YEAR", "GEOMETRY")
}


class MySqlStatement(Statement):
    @staticmethod
    def tokenize(sql: str) -> Iterator[Token]:
        for match in TOKEN_PATTERN.finditer(sql):
            if match.lastgroup != "space":
                yield Token(match.lastgroup or "other", match[0].lower(), *match.span())

    def _defines_routine(self, words: Sequence[str]) -> bool:
        """Return whether the statement defines a routine. If another statement follows it, the server rejects both."""
        return words[0] in ("create", "alter", "/") and not ROUTINE_KEYWORDS.isdisjoint(words)

    def bind_parameters(self, parameters: Sequence[Mapping[str, Any]]) -> tuple[str, list[ParameterValue]]:
        """Return the SQL with a `%s` for each use of a parameter, and a value for each `%s`."""
        values_by_name = parse_parameters(parameters)
        values = []
        pieces = []
        end = 0
        for start, name in self._find_placeholders():
            if name in values_by_name:
                pieces.append(self.sql[end:start])
                values.append(values_by_name[name])
                end = start + 1 + len(name)
            elif not (self._has_routine_body and name.lower() in LABELED_KEYWORDS):
                raise validation_error(f"Cannot find parameter: {name}")
        return " %s".join(piece.replace("%", "%%") for piece in (*pieces, self.sql[end:])), values


class MySqlSession(DataApiSession):
    statement_class = MySqlStatement

    def __init__(self, connection_params: ConnectionParams, timeout_seconds: float) -> None:
        super().__init__(connection_params, timeout_seconds)
        try:
            self._connection = _connect(connection_params)
        except pymysql.Error as error:
            if error.args[0] >= CR.CR_ERROR_FIRST and not getattr(error, "sqlstate", None):
                raise aws_error("DatabaseUnavailableException", str(error.args[-1]), SERVICE) from error
            raise _translate_mysql_error(error) from error

    def execute(
        self, text: str, values: Sequence[ParameterValue], *, is_read_only: bool = False
    ) -> StatementResult:
        sql = text % tuple(map(self._format_literal, values))
        started_at = monotonic()
        # MySQL's timeout applies only to SELECT, so use the read timeout. PyMySQL has no public way to change it.
        vars(self._connection).update(_read_timeout=self.timeout_seconds or None)
        try:
            return self._fetch_result(sql, can_abort=is_read_only).validate_size()
        except pymysql.Error as error:
            if self.closed and self.timeout_seconds and monotonic() - started_at >= self.timeout_seconds:
                self._kill_statement()
                raise statement_timeout_error() from error
            if error.args[0] == ER.LOCK_DEADLOCK:
                # MySQL has rolled the transaction back, so its remaining statements must not be committed.
                self.close()
            raise _translate_mysql_error(error) from error

    def _fetch_result(self, sql: str, *, can_abort: bool) -> StatementResult:
        """Run `sql` and return its first result. A procedure's further results are discarded."""
        cursor = SSCursor(self._connection)
        result = StatementResult()
        cursor.execute(sql)
        raw_result = vars(cursor)["_result"]  # `description` lacks flags, tables and character sets
        try:
            if cursor.description is None:
                result.changed_rows = cursor.rowcount
                result.generated_fields = [{"longValue": cursor.lastrowid}] if cursor.lastrowid else []
            else:
                result.columns = raw_result.fields
                for row in cursor.fetchall_unbuffered():
                    if not result.add_row(row) and can_abort:
                        self.close()  # Closing cancels the statement, which is the only one in its session.
                        return result
            while cursor.nextset():
                for _ in cursor.fetchall_unbuffered():
                    pass
        finally:
            if (last_result := vars(cursor)["_result"]) is not None:
                # Otherwise PyMySQL reads the remaining rows on garbage collection.
                last_result.unbuffered_active = False
            vars(cursor)["connection"] = None
        return result

    def _format_literal(self, value: ParameterValue) -> str:
        if value.data is None:
            return "NULL"
        if value.oid == BYTEA:
            return f"_binary X'{value.data.hex()}'"
        text = value.data.decode()
        if value.oid == BOOL:
            return "TRUE" if text == "t" else "FALSE"
        if value.oid == FLOAT8:
            if not isfinite(float(text)):
                raise validation_error("MySQL doesn't support NaN or Infinity.")
            return text if "e" in text else f"{text}e0"
        if value.oid in (INT8, TYPE_HINT_OIDS["DECIMAL"]):
            if not DECIMAL_PATTERN.fullmatch(text):
                raise database_error(f'Cannot parse DECIMAL parameter: "{text}".')
            return text
        return str(self._connection.escape(text))

    def _kill_statement(self) -> None:
        """Kill the closed connection's statement, which MySQL would otherwise complete and commit."""
        with suppress(pymysql.Error), _connect(self.connection_params) as connection:
            connection.query(f"KILL {self._connection.thread_id()}")  # type: ignore[no-untyped-call]

    def format_records(self, result: StatementResult, options: Mapping[str, str]) -> list[Row]:
        names = [_type_name(column) for column in result.columns or ()]
        mappings = [_SUPPORTED_TYPES.get(name.removesuffix(" UNSIGNED")) for name in names]
        types = [
            ColumnType(mapping[1]) if mapping else ColumnType(name, is_supported=False)
            for name, mapping in zip(names, mappings, strict=True)
        ]
        rows = [
            [_to_postgresql_text(*cell) for cell in zip(row, types, result.columns or (), strict=True)]
            for row in result.rows
        ]
        records = FieldConverter(options).convert_rows(types, rows)
        if any(field.get("longValue", 0) not in LONG_RANGE for record in records for field in record):
            raise unsupported_result_error(
                "The result contains a number that is too large for a long. Set longReturnType STRING in "
                "resultSetOptions."
            )
        return records

    def column_metadata(self, result: StatementResult) -> list[Document]:
        return [_describe_column(column) for column in result.columns or ()]

    def begin(self) -> None:
        """Start a transaction by turning autocommit off.

        BEGIN isn't used, because DDL would end that transaction, and later statements would then autocommit.
        """
        self.execute("SET autocommit = 0", ())

    @contextmanager
    def without_timeout(self) -> Iterator[None]:
        saved_timeout, self.timeout_seconds = self.timeout_seconds, 0
        try:
            yield
        finally:
            self.timeout_seconds = saved_timeout

    @property
    def closed(self) -> bool:
        return not self._connection.open

    def close(self) -> None:
        with suppress(pymysql.Error, OSError):
            self._connection.close()


def _connect(connection_params: ConnectionParams) -> Connection[Any]:
    """Open a connection that returns values as bytes. Raises pymysql.Error."""
    return pymysql.connect(
        host=connection_params.address,
        port=connection_params.port,
        user=connection_params.user,
        password=connection_params.password.encode(),
        database=connection_params.database or None,
        ssl=unverified_client_context(),  # The region connects to itself.
        connect_timeout=CONNECT_TIMEOUT_SECONDS,
        read_timeout=CONNECT_TIMEOUT_SECONDS,
        program_name="rds-data-api",
        charset="utf8mb4",
        use_unicode=False,
        conv={},
        client_flag=CLIENT.FOUND_ROWS,
        autocommit=True,
    )


def _translate_mysql_error(error: pymysql.Error) -> AwsError:
    """Convert a MySQL error to the API's, with the error code and SQLSTATE that clients match on."""
    if not error.args[0]:
        return database_error("The connection to the database was closed.")
    sqlstate = getattr(error, "sqlstate", None) or "08S01"
    return database_error(f"{error.args[-1]}; Error code: {error.args[0]}; SQLState: {sqlstate}")


def _type_name(column: Any) -> str:
    code = column.type_code
    unsigned = column.flags & FLAG.UNSIGNED
    if code == FIELD_TYPE.TINY and column.length == 1 and not unsigned:
        return "BIT"  # BOOLEAN is TINYINT(1)
    if code in _NUMERIC_TYPE_NAMES:
        return _NUMERIC_TYPE_NAMES[code] + (" UNSIGNED" if unsigned else "")
    return (
        _STRING_TYPE_NAMES[code][column.charsetnr == BINARY_CHARSET]
        if code in _STRING_TYPE_NAMES
        else _OTHER_TYPE_NAMES.get(code, "UNKNOWN")
    )


def _to_postgresql_text(raw: bytes | None, column_type: ColumnType, column: Any) -> bytes | None:
    """Return a value in PostgreSQL's text format, which `FieldConverter` expects."""
    if raw is not None and column_type.name == "bool":
        return b"t" if (any(raw) if column.type_code == FIELD_TYPE.BIT else int(raw)) else b"f"
    return b"\\x" + raw.hex().encode() if raw is not None and column_type.name == "bytea" else raw


def _describe_column(column: Any) -> Document:
    name = _type_name(column)
    precision = column.length
    is_signed = column.type_code in _NUMERIC_TYPE_NAMES and name != "BIT" and not column.flags & FLAG.UNSIGNED
    scale = column.scale if column.scale < NOT_FIXED_DEC else 0
    if column.type_code in _STRING_TYPE_NAMES and column.charsetnr != BINARY_CHARSET:
        precision //= BYTES_PER_CHARACTER
    elif column.type_code == FIELD_TYPE.NEWDECIMAL:
        precision -= is_signed + bool(scale)  # MySQL's length includes the sign and the decimal point.
    return {
        "name": column.org_name or column.name,
        "label": column.name,
        "type": _SUPPORTED_TYPES.get(name.removesuffix(" UNSIGNED"), (ColumnType(name).jdbc_type,))[0],
        "typeName": name,
        "tableName": column.org_table,
        "schemaName": "",
        "nullable": 0 if column.flags & FLAG.NOT_NULL else 1,
        "precision": min(precision, 2**31 - 1),
        "scale": scale,
        "isAutoIncrement": bool(column.flags & FLAG.AUTO_INCREMENT),
        "isSigned": is_signed,
        "isCurrency": False,
        "isCaseSensitive": column.type_code in _STRING_TYPE_NAMES and bool(column.flags & FLAG.BINARY),
        "arrayBaseColumnType": 0,
    }
