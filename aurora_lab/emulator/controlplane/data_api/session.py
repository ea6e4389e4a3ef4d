"""The Data API's interface to a database connection. `connect.py` lists the subclass of each engine."""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any, ClassVar

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.errors import (
    RESULT_TOO_LARGE_MESSAGE,
    unsupported_result_error,
)
from aurora_lab.emulator.controlplane.data_api.records import Field, Row
from aurora_lab.emulator.controlplane.data_api.statements import ParameterValue, Statement
from aurora_lab.emulator.controlplane.store import Document

CONNECT_TIMEOUT_SECONDS = 10
STATEMENT_TIMEOUT_SECONDS = 45.0
"""In real seconds, because the lab clock doesn't make a statement run faster."""
# The limits apply to rows as the server sends them (UG `data-api.limitations`).
MAX_RESULT_BYTES = 1 << 20
MAX_ROW_BYTES = 1 << 16

# Bytes that PostgreSQL sends in front of each row and value.
ROW_HEADER_BYTES = 2
VALUE_HEADER_BYTES = 4


@dataclass(frozen=True, slots=True)
class ConnectionParams:
    """The address and credentials that a session connects with."""

    endpoint: str
    address: str
    port: int
    user: str
    password: str = field(repr=False)
    database: str


@dataclass(slots=True)
class StatementResult:
    changed_rows: int = 0
    generated_fields: list[Field] = field(default_factory=list)
    columns: Sequence[Any] | None = None
    """The engine's column descriptions, each with a `name`. None if the statement has no result set at all."""
    rows: list[Sequence[bytes | None]] = field(default_factory=list)
    total_bytes: int = 0
    largest_row_bytes: int = 0

    def add_row(self, row: Sequence[bytes | None]) -> bool:
        """Store a row and return True. If the result has become too large, only count its bytes and return False."""
        row_bytes = ROW_HEADER_BYTES + sum(VALUE_HEADER_BYTES + len(value or b"") for value in row)
        self.total_bytes += row_bytes
        self.largest_row_bytes = max(self.largest_row_bytes, row_bytes)
        if self.total_bytes <= MAX_RESULT_BYTES:
            self.rows.append(row)
        return self.total_bytes <= MAX_RESULT_BYTES

    def validate_size(self) -> StatementResult:
        """Return `self`. Raise UnsupportedResultException if the result or a row is too large to send."""
        if self.total_bytes > MAX_RESULT_BYTES:
            raise unsupported_result_error(RESULT_TOO_LARGE_MESSAGE)
        if self.largest_row_bytes > MAX_ROW_BYTES:
            raise unsupported_result_error(
                "Packet for query is too large: a result row can be at most 64 KB."
            )
        return self


class DataApiSession(ABC):
    """A database connection, in autocommit mode until `begin`. Its methods raise AwsError."""

    statement_class: ClassVar[type[Statement]] = Statement

    def __init__(self, connection_params: ConnectionParams, timeout_seconds: float) -> None:
        """`timeout_seconds` limits each statement; 0 means no limit."""
        self.connection_params = connection_params
        self.timeout_seconds = timeout_seconds

    @abstractmethod
    def execute(
        self, text: str, values: Sequence[ParameterValue], *, is_read_only: bool = False
    ) -> StatementResult:
        """Run a statement. If the result is too large, the statement still completes, unless it is read-only."""

    @abstractmethod
    def format_records(self, result: StatementResult, options: Mapping[str, str]) -> list[Row]:
        """Return a result's rows in the API's format. `options` are the request's resultSetOptions."""

    @abstractmethod
    def column_metadata(self, result: StatementResult) -> list[Document]:
        """Return the API's ColumnMetadata for each column of a result."""

    @abstractmethod
    def begin(self) -> None: ...

    def end_transaction(self, *, commit: bool) -> None:
        self.execute("COMMIT" if commit else "ROLLBACK", ())

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Run the block in a transaction. Commit if it succeeds, and roll back if it raises."""
        self.begin()
        try:
            yield
        except BaseException:
            with suppress(AwsError):
                self.end_transaction(commit=False)
            raise
        self.end_transaction(commit=True)

    @contextmanager
    @abstractmethod
    def without_timeout(self) -> Iterator[None]:
        """Disable the statement timeout within the block, in an open transaction."""

    @property
    @abstractmethod
    def closed(self) -> bool: ...

    @abstractmethod
    def close(self) -> None:
        """Close the connection. The server rolls back uncommitted changes."""
