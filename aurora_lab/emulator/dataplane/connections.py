"""The administrator's connections: with a deadline on every statement, and kept between measurements."""

from __future__ import annotations

import selectors
import socket
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from time import monotonic
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.later import psycopg

RV = TypeVar("RV")
Kept = TypeVar("Kept")

ADMINISTRATOR = "rdsadmin"
ADMIN_DATABASE = "rdsadmin"
"""The administrator's own database, as on Aurora: a learner may drop `postgres`."""
STATEMENT_SECONDS = 10.0
"""Deadline of a statement. A frozen server keeps its connections open and never answers."""
CONNECT_SECONDS = 2
"""The shortest `connect_timeout` that libpq accepts."""
APPLICATION = "aurora-lab"
WRONG_PASSWORD = "password authentication failed"

Address = tuple[str, int]

if TYPE_CHECKING:
    _Connection = psycopg.Connection[tuple[Any, ...]]
else:
    _Connection = object  # until the first connection: see `_with_psycopg`


class AdminConnection(_Connection):
    """A connection that is closed if the server doesn't answer within `seconds`."""

    seconds = STATEMENT_SECONDS

    def wait(self, gen: Generator[int, int, RV], interval: float = 0.1, timeout: float | None = None) -> RV:
        """Run psycopg's wait generator with a deadline. Raises psycopg.OperationalError past it."""
        deadline = monotonic() + (self.seconds if timeout is None else timeout)
        try:
            wanted = next(gen)
            with selectors.DefaultSelector() as selector:
                selector.register(self.pgconn.socket, wanted)
                while True:
                    found = selector.select(min(interval, max(0.0, deadline - monotonic())))
                    ready = found[0][1] if found else 0
                    if not ready and monotonic() > deadline:
                        self.pgconn.finish()
                        raise psycopg.OperationalError(f"no answer within {self.seconds:g} s")
                    previous, wanted = wanted, gen.send(ready)
                    if wanted != previous:
                        selector.modify(self.pgconn.socket, wanted)
        except StopIteration as ended:
            value: RV = ended.value
            return value


@cache
def _with_psycopg() -> type[AdminConnection]:
    return type("AdminConnection", (AdminConnection, psycopg.Connection), {})


def connect(
    address: Address,
    password: str,
    *,
    dbname: str = ADMIN_DATABASE,
    user: str = ADMINISTRATOR,
    sslmode: str = "disable",
    seconds: float = STATEMENT_SECONDS,
) -> AdminConnection:
    """An autocommit connection that ignores this process's PG* variables. Raises psycopg.Error."""
    host, port = address
    options = {
        "host": host,
        "port": str(port),
        "user": user,
        "password": password,
        "dbname": dbname,
        "sslmode": sslmode,
        "connect_timeout": str(CONNECT_SECONDS),
        "application_name": APPLICATION,
        # Each of these would otherwise come from a PG* variable that the learner may have set.
        "hostaddr": socket.gethostbyname(host),
        "options": "",
        "gssencmode": "disable",
        "channel_binding": "disable" if sslmode == "disable" else "prefer",
        "target_session_attrs": "any",
        "client_encoding": "utf8",
        "sslrootcert": "",
        "sslnegotiation": "postgres",
        # Another program that listens on a dead server's port doesn't learn the password.
        "require_auth": "scram-sha-256",
    }
    known = {option.keyword.decode() for option in psycopg.pq.Conninfo.get_defaults()}
    conninfo = psycopg.conninfo.make_conninfo(
        **{name: value for name, value in options.items() if name in known}
    )
    connection = _with_psycopg().connect(conninfo, autocommit=True, prepare_threshold=None)
    connection.seconds = seconds
    return connection


class KeptSessions(ABC, Generic[Kept]):
    """Keeps one connection to each instance, and reconnects when it is lost. Safe to share between threads."""

    def __init__(self, address_of: Callable[[str], Address | None], password: str) -> None:
        self._address_of = address_of
        self._password = password
        self._guard = threading.Lock()
        self._kept: dict[str, Kept] = {}
        self._locks: dict[str, threading.Lock] = {}

    @abstractmethod
    def rows(
        self, name: str, sql: str, *parameters: Any, seconds: float = STATEMENT_SECONDS
    ) -> Sequence[Any]:
        """Run one statement and return its rows. Raises NotReachableError, ClusterError."""

    @abstractmethod
    def _end(self, kept: Kept) -> None:
        """Close a connection, if it is open."""

    def _address(self, name: str) -> Address:
        address = self._address_of(name)
        if address is None:
            raise NotReachableError(f"The server of {name} does not run.")
        return address

    def drop(self, name: str) -> None:
        """Close the kept connection of an instance whose server ends."""
        with self._lock(name):
            if (kept := self._kept.pop(name, None)) is not None:
                self._end(kept)

    def close(self) -> None:
        for name in list(self._kept):
            self.drop(name)

    def _lock(self, name: str) -> threading.Lock:
        with self._guard:
            return self._locks.setdefault(name, threading.Lock())


class Sessions(KeptSessions[AdminConnection]):
    """The administrator's connections to PostgreSQL."""

    def open(self, name: str, **options: Any) -> AdminConnection:
        """A new connection, which the caller closes. Raises NotReachableError."""
        address = self._address(name)
        try:
            return connect(address, options.pop("password", None) or self._password, **options)
        except psycopg.Error as error:
            raise NotReachableError(f"The server of {name} does not answer ({first_line(error)}).") from error

    @contextmanager
    def use(self, name: str, seconds: float = STATEMENT_SECONDS) -> Iterator[AdminConnection]:
        """The kept connection, for one statement or a few; each may take `seconds`.

        Raises NotReachableError if the server doesn't answer, ClusterError if it refuses a statement.
        """
        with self._lock(name):
            connection = self._kept.pop(name, None)
            try:
                if connection is None or not self._usable(connection, name):
                    connection = self.open(name)
                connection.seconds = seconds
                yield connection
            except psycopg.Error as error:
                lost = connection is None or connection.broken or connection.closed
                if lost:
                    message = f"The server of {name} does not answer ({first_line(error)})."
                    raise NotReachableError(message) from error
                raise ClusterError(f"{name}: {first_line(error)}") from error
            finally:
                if connection is not None and not connection.closed:
                    self._kept[name] = connection

    def rows(self, name: str, sql: str, *parameters: Any, seconds: float = STATEMENT_SECONDS) -> list[Any]:
        with self.use(name, seconds) as connection:
            cursor = connection.execute(sql.encode(), parameters or None)
            return cursor.fetchall() if cursor.description else []

    def _end(self, kept: AdminConnection) -> None:
        with suppress(psycopg.Error):
            kept.close()

    def _usable(self, connection: AdminConnection, name: str) -> bool:
        """Whether a connection is open, and leads to the instance's present server."""
        if connection.closed or connection.broken:
            return False
        # On an idle connection, the server sends nothing until it ends the session.
        with selectors.DefaultSelector() as selector:
            selector.register(connection.fileno(), selectors.EVENT_READ)
            silent = not selector.select(0)
        if silent and self._address_of(name) == (connection.info.host, connection.info.port):
            return True
        connection.close()
        return False


def verifier(connection: psycopg.Connection[Any], user: str, password: str) -> str:
    """The SCRAM verifier to store for a password, so that no server log ever shows the password."""
    made = connection.pgconn.encrypt_password(password.encode(), user.encode(), b"scram-sha-256")
    return made.decode()


def first_line(error: psycopg.Error) -> str:
    lines = str(error).strip().splitlines()
    return lines[0] if lines else type(error).__name__
