"""The Data API session for PostgreSQL. Values are sent as text, and rows are fetched as text, one at a time."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import psycopg
from psycopg import generators, pq

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.data_api.column_types import (
    CUSTOM_TYPES_QUERY,
    TYPES_BY_OID,
    ColumnType,
    ResultColumn,
    build_column_metadata,
    build_custom_type,
)
from aurora_lab.emulator.controlplane.data_api.errors import (
    SERVICE,
    database_error,
    translate_postgresql_error,
)
from aurora_lab.emulator.controlplane.data_api.records import FieldConverter, Row
from aurora_lab.emulator.controlplane.data_api.session import (
    CONNECT_TIMEOUT_SECONDS,
    ConnectionParams,
    DataApiSession,
    StatementResult,
)
from aurora_lab.emulator.controlplane.data_api.statements import ParameterValue
from aurora_lab.emulator.controlplane.store import Document

LOGIN_ERROR_SQLSTATES = {
    "password authentication failed": "28P01",
    "is not permitted to log in": "28000",
    "permission denied for database": "42501",
    "does not exist": "3D000",
    "too many connections": "53300",
}
"""The SQLSTATE for each login error message. libpq doesn't report a SQLSTATE for failed logins."""
COLUMN_INFO_QUERY = """
    select a.attrelid, a.attnum, c.relname, a.attnotnull,
        a.attidentity <> '' or coalesce(pg_get_expr(d.adbin, d.adrelid) like 'nextval(%%', false)
    from pg_attribute a join pg_class c on c.oid = a.attrelid
    left join pg_attrdef d on (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
    where a.attrelid = any(%s)
"""

Connection = psycopg.Connection[Any]


class PostgreSqlSession(DataApiSession):
    def __init__(self, connection_params: ConnectionParams, timeout_seconds: float) -> None:
        super().__init__(connection_params, timeout_seconds)
        try:
            self._connection = psycopg.connect(
                host=connection_params.endpoint,
                hostaddr=connection_params.address,
                port=connection_params.port,
                user=connection_params.user,
                password=connection_params.password,
                dbname=connection_params.database,
                sslmode="require",
                connect_timeout=CONNECT_TIMEOUT_SECONDS,
                application_name="rds-data-api",
                # These settings fix the output format, whatever the user's defaults are.
                options=f"-c statement_timeout={int(1000 * timeout_seconds)} -c datestyle=ISO -c bytea_output=hex",
                client_encoding="UTF8",
                autocommit=True,
                prepare_threshold=None,  # psycopg wouldn't notice the user's DEALLOCATE ALL
            )
        except psycopg.OperationalError as error:
            message = str(error).strip().rpartition("FATAL: ")[2].strip().splitlines()[0]
            for fragment, sqlstate in LOGIN_ERROR_SQLSTATES.items():
                if fragment in message:
                    raise database_error(f"ERROR: {message}; SQLState: {sqlstate}") from error
            raise aws_error("DatabaseUnavailableException", message, SERVICE) from error

    def execute(
        self, text: str, values: Sequence[ParameterValue], *, is_read_only: bool = False
    ) -> StatementResult:
        result = StatementResult()
        try:
            for pg_result in _stream_results(self._connection, text, values):
                if pg_result.nfields:
                    result.columns = result.columns or _result_columns(pg_result)
                # AWS counts no rows if the statement returns some, even with RETURNING.
                result.changed_rows = 0 if result.columns else pg_result.command_tuples or 0
                for row in range(pg_result.ntuples):
                    fits = result.add_row(
                        [pg_result.get_value(row, column) for column in range(pg_result.nfields)]
                    )
                    if not fits and is_read_only:
                        self.close()  # Closing cancels the statement, which is the only one in its session.
                        return result.validate_size()
        except psycopg.Error as error:
            raise translate_postgresql_error(error) from error
        return result.validate_size()

    def format_records(self, result: StatementResult, options: Mapping[str, str]) -> list[Row]:
        return FieldConverter(options).convert_rows(
            _column_types(self._connection, result.columns or ()), result.rows
        )

    def column_metadata(self, result: StatementResult) -> list[Document]:
        columns = result.columns or ()
        return _describe_columns(self._connection, columns, _column_types(self._connection, columns))

    def begin(self) -> None:
        self.execute("BEGIN", ())

    @contextmanager
    def without_timeout(self) -> Iterator[None]:
        if self._transaction_status == pq.TransactionStatus.INTRANS:
            self._connection.execute("SET LOCAL statement_timeout TO 0")
        yield
        if self._transaction_status == pq.TransactionStatus.INTRANS:
            self._connection.execute("SET LOCAL statement_timeout TO DEFAULT")

    @property
    def _transaction_status(self) -> int:
        return self._connection.pgconn.transaction_status

    @property
    def closed(self) -> bool:
        return self._connection.closed

    def close(self) -> None:
        with suppress(psycopg.Error):
            self._connection.close()


def _column_types(connection: Connection, columns: Sequence[ResultColumn]) -> list[ColumnType]:
    unknown = [column.oid for column in columns if column.oid not in TYPES_BY_OID]
    custom_types = (
        {
            oid: build_custom_type(name, kind)
            for oid, name, kind in connection.execute(CUSTOM_TYPES_QUERY, [unknown])
        }
        if unknown
        else {}
    )
    return [TYPES_BY_OID.get(column.oid) or custom_types[column.oid] for column in columns]


def _describe_columns(
    connection: Connection, columns: Sequence[ResultColumn], types: Sequence[ColumnType]
) -> list[Document]:
    tables = list({column.table_oid for column in columns if column.table_oid})
    column_info = (
        {
            (table, position): info
            for table, position, *info in connection.execute(COLUMN_INFO_QUERY, [tables])
        }
        if tables
        else {}
    )
    descriptions = []
    for column, column_type in zip(columns, types, strict=True):
        table, is_not_null, is_auto_increment = column_info.get(
            (column.table_oid, column.column_number), ("", False, False)
        )
        descriptions.append(
            build_column_metadata(
                column, column_type, table, is_not_null=is_not_null, is_auto_increment=is_auto_increment
            )
        )
    return descriptions


def _stream_results(
    connection: Connection, text: str, values: Sequence[ParameterValue]
) -> Iterator[pq.abc.PGresult]:
    """Run a statement. Yield a result for each row, then one with the command status. Raises psycopg.Error."""
    pgconn = connection.pgconn
    pgconn.send_query_params(
        text.encode(),
        [value.data for value in values],
        param_types=[value.oid for value in values],
        param_formats=[value.libpq_format for value in values],
    )
    pgconn.set_single_row_mode()
    # Avoid libpq's blocking calls, because they hold the GIL. The connection to the server may pass through other
    # threads of this process, which need the GIL to forward it (see `iam_authentication`).
    connection.wait(generators.send(pgconn))
    while (result := connection.wait(generators.fetch(pgconn))) is not None:
        if result.status == pq.ExecStatus.FATAL_ERROR:
            while connection.wait(generators.fetch(pgconn)) is not None:
                pass
            raise psycopg.errors.error_from_result(result, encoding="utf-8")
        if result.status in (pq.ExecStatus.COPY_IN, pq.ExecStatus.COPY_OUT):
            connection.close()
            raise psycopg.NotSupportedError("The Data API doesn't support COPY FROM STDIN or COPY TO STDOUT")
        yield result


def _result_columns(result: pq.abc.PGresult) -> list[ResultColumn]:
    return [
        ResultColumn(
            (result.fname(position) or b"").decode(),
            result.ftype(position),
            result.fmod(position),
            result.ftable(position),
            result.ftablecol(position),
        )
        for position in range(result.nfields)
    ]
