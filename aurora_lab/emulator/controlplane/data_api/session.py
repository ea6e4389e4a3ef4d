"""What the Data API asks of a connection to a database. Each engine names its class (`Engine.data_api_kind`)."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any, ClassVar

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.values import (
    TOO_LARGE,
    Field,
    Row,
    Statement,
    Value,
    unsupported,
)

CONNECT_SECONDS = 10
LONGEST_SECONDS = 45.0
"""A statement's limit in real seconds: the lab clock does not speed up its work."""
LARGEST_ANSWER, LARGEST_ROW = 1 << 20, 1 << 16
"""Limits in bytes, for rows as the server sends them (UG `data-api.limitations`)."""
OF_ROW, OF_VALUE = 2, 4
"""Bytes that PostgreSQL sends in front of each row and value."""


@dataclass(frozen=True, slots=True)
class Login:
    """Where a session goes, and whose it is."""

    endpoint: str
    address: str
    """The address at which the router takes connections for the endpoint."""
    port: int
    user: str
    password: str = field(repr=False)
    database: str


@dataclass(slots=True)
class Done:
    """A statement's outcome."""

    is_query: bool = False
    changed: int = 0
    generated: list[Field] = field(default_factory=list)
    columns: Sequence[Any] | None = None
    """The engine's descriptions, each with a `name`. None if the statement returns no rows, unlike a query that
    finds none.
    """
    rows: list[Sequence[bytes | None]] = field(default_factory=list)
    size: int = 0
    largest: int = 0

    def add(self, row: Sequence[bytes | None]) -> bool:
        """Keep a row; False if the answer has become too large."""
        this = OF_ROW + sum(OF_VALUE + len(value or b"") for value in row)
        self.size, self.largest = self.size + this, max(self.largest, this)
        if self.size <= LARGEST_ANSWER:
            self.rows.append(row)
        return self.size <= LARGEST_ANSWER

    def checked(self) -> Done:
        """Raises UnsupportedResultException if the rows can't be sent."""
        if self.size > LARGEST_ANSWER:
            raise unsupported(TOO_LARGE)
        if self.largest > LARGEST_ROW:
            raise unsupported("Packet for query is too large: a row of the result may have 64 KB.")
        return self


class Session(ABC):
    """A connection that commits each statement, until `begin`. Its methods raise AwsError."""

    statement: ClassVar[type[Statement]] = Statement

    def __init__(self, login: Login, limit: float) -> None:
        """`limit`: seconds for a statement; 0 for none."""
        self.login, self.limit = login, limit

    @abstractmethod
    def run(self, text: str, values: Sequence[Value], *, only_reads: bool = False) -> Done:
        """Run a statement: to its end even if the result is too large, unless it only reads."""

    @abstractmethod
    def records(self, done: Done, options: Mapping[str, str]) -> list[Row]:
        """A result's rows; `options` are the request's resultSetOptions."""

    @abstractmethod
    def metadata(self, done: Done) -> list[dict[str, Any]]:
        """A result's columnMetadata."""

    @abstractmethod
    def begin(self) -> None: ...

    def end(self, *, commit: bool) -> None:
        self.run("COMMIT" if commit else "ROLLBACK", ())

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """All statements, or none."""
        self.begin()
        try:
            yield
        except BaseException:
            with suppress(AwsError):
                self.end(commit=False)
            raise
        self.end(commit=True)

    @contextmanager
    @abstractmethod
    def without_limit(self) -> Iterator[None]:
        """Let a transaction's statements take any time."""

    @property
    @abstractmethod
    def closed(self) -> bool: ...

    @abstractmethod
    def close(self) -> None:
        """The server then rolls back what isn't committed."""
