"""The administrator's connections to a cluster's servers. They are cached, and every statement has a timeout."""

import selectors
import socket
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from time import monotonic
from typing import TYPE_CHECKING, Any

lazy import psycopg

from aurora_lab.common.cancellation import cancellation_check, raise_if_cancelled
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError, not_responding_error

ADMIN_USER = "rdsadmin"
ADMIN_DATABASE = "rdsadmin"
"""The administrator has a separate database, as on Aurora, because a learner may drop `postgres`."""
STATEMENT_TIMEOUT_SECONDS = 10.0
"""Enforced by the client, because a frozen server keeps its connections open and never answers."""
CONNECT_TIMEOUT_SECONDS = 2
"""The shortest `connect_timeout` that libpq accepts."""
APPLICATION_NAME = "aurora-lab"
WRONG_PASSWORD_ERROR = "password authentication failed"

Address = tuple[str, int]

if TYPE_CHECKING:
    _Connection = psycopg.Connection[tuple[Any, ...]]
else:
    _Connection = object  # psycopg is imported at the first connection: see `_connection_class`.


class AdminConnection(_Connection):
    """A connection that is closed if the server doesn't answer within `seconds`."""

    seconds = STATEMENT_TIMEOUT_SECONDS

    def wait[RV](
        self, gen: Generator[int, int, RV], interval: float = 0.1, timeout: float | None = None
    ) -> RV:
        """Run psycopg's wait generator, and raise psycopg.OperationalError on timeout."""
        deadline = monotonic() + (self.seconds if timeout is None else timeout)
        try:
            events = next(gen)
            with selectors.DefaultSelector() as selector:
                selector.register(self.pgconn.socket, events)
                while True:
                    selected = selector.select(min(interval, max(0.0, deadline - monotonic())))
                    ready = selected[0][1] if selected else 0
                    if not ready and (monotonic() > deadline or cancellation_check()()):
                        self.pgconn.finish()
                        raise_if_cancelled()
                        raise psycopg.OperationalError(f"no answer within {self.seconds:g} s")
                    previous = events
                    events = gen.send(ready)
                    if events != previous:
                        selector.modify(self.pgconn.socket, events)
        except StopIteration as stop:
            value: RV = stop.value
            return value


@cache
def _connection_class() -> type[AdminConnection]:
    return type("AdminConnection", (AdminConnection, psycopg.Connection), {})


def connect(
    address: Address,
    password: str,
    *,
    dbname: str = ADMIN_DATABASE,
    user: str = ADMIN_USER,
    sslmode: str = "disable",
    seconds: float = STATEMENT_TIMEOUT_SECONDS,
) -> AdminConnection:
    """Open an autocommit connection that ignores this process's PG* variables. Raise psycopg.Error."""
    host, port = address
    options = {
        "host": host,
        "port": str(port),
        "user": user,
        "password": password,
        "dbname": dbname,
        "sslmode": sslmode,
        "connect_timeout": str(CONNECT_TIMEOUT_SECONDS),
        "application_name": APPLICATION_NAME,
        # Each of these would otherwise come from a PG* variable that the learner may have set.
        "hostaddr": socket.gethostbyname(host),
        "options": "",
        "gssencmode": "disable",
        "channel_binding": "disable" if sslmode == "disable" else "prefer",
        "target_session_attrs": "any",
        "client_encoding": "utf8",
        "sslrootcert": "",
        "sslnegotiation": "postgres",
        # Don't reveal the password to another program that listens on a dead server's port.
        "require_auth": "scram-sha-256",
    }
    supported = {option.keyword.decode() for option in psycopg.pq.Conninfo.get_defaults()}
    conninfo = psycopg.conninfo.make_conninfo(
        **{name: value for name, value in options.items() if name in supported}
    )
    connection = _connection_class().connect(conninfo, autocommit=True, prepare_threshold=None)
    connection.seconds = seconds
    return connection


class SessionCache[ConnectionT](ABC):
    """Keeps one connection to each instance, and reconnects when it is lost. Thread-safe."""

    def __init__(self, resolve_address: Callable[[str], Address | None], password: str) -> None:
        self._resolve_address = resolve_address
        self._password = password
        self._connections: dict[str, ConnectionT] = {}
        self._locks: dict[str, threading.Lock] = {}

    @abstractmethod
    def query(
        self, name: str, sql: str, *parameters: Any, seconds: float = STATEMENT_TIMEOUT_SECONDS
    ) -> Sequence[Any]:
        """Run one statement and return its rows. Raise NotReachableError or ClusterError."""

    def query_value(
        self, name: str, sql: str, *parameters: Any, seconds: float = STATEMENT_TIMEOUT_SECONDS
    ) -> Any:
        """Like `query`, for a statement that returns one row with one column."""
        ((value,),) = self.query(name, sql, *parameters, seconds=seconds)
        return value

    @abstractmethod
    def _close_connection(self, cached: ConnectionT) -> None:
        """Close a connection, if it is open."""

    def _require_address(self, name: str) -> Address:
        address = self._resolve_address(name)
        if address is None:
            raise NotReachableError(f"The server for {name} is not running.")
        return address

    def disconnect(self, name: str) -> None:
        """Close the cached connection to an instance, if there is one."""
        with self._instance_lock(name):
            if (cached := self._connections.pop(name, None)) is not None:
                self._close_connection(cached)

    def close(self) -> None:
        for name in list(self._connections):
            self.disconnect(name)

    def _instance_lock(self, name: str) -> threading.Lock:
        return self._locks.setdefault(name, threading.Lock())


class PostgreSqlSessions(SessionCache[AdminConnection]):
    """The administrator's connections to PostgreSQL."""

    def open(self, name: str, **options: Any) -> AdminConnection:
        """Open an uncached connection, which the caller must close. Raise NotReachableError."""
        address = self._require_address(name)
        try:
            return connect(address, options.pop("password", None) or self._password, **options)
        except psycopg.Error as error:
            raise not_responding_error(name, first_error_line(error)) from error

    @contextmanager
    def cached_connection(
        self, name: str, seconds: float = STATEMENT_TIMEOUT_SECONDS
    ) -> Iterator[AdminConnection]:
        """Yield the cached connection for a few statements, each with a timeout of `seconds`.

        Raise NotReachableError if the server doesn't answer, or ClusterError if a statement fails.
        """
        with self._instance_lock(name):
            connection = self._connections.pop(name, None)
            try:
                if connection is None or not self._is_usable(connection, name):
                    connection = self.open(name)
                connection.seconds = seconds
                yield connection
            except psycopg.Error as error:
                is_lost = connection is None or connection.broken or connection.closed
                if is_lost:
                    raise not_responding_error(name, first_error_line(error)) from error
                raise ClusterError(f"{name}: {first_error_line(error)}") from error
            finally:
                if connection is not None and not connection.closed:
                    self._connections[name] = connection

    def query(
        self, name: str, sql: str, *parameters: Any, seconds: float = STATEMENT_TIMEOUT_SECONDS
    ) -> list[Any]:
        with self.cached_connection(name, seconds) as connection:
            cursor = connection.execute(sql.encode(), parameters or None)
            # `SELECT FROM …` has rows, and an empty description.
            return [] if cursor.description is None else cursor.fetchall()

    def _close_connection(self, cached: AdminConnection) -> None:
        with suppress(psycopg.Error):
            cached.close()

    def _is_usable(self, connection: AdminConnection, name: str) -> bool:
        """Return whether a connection is open and goes to the instance's current server."""
        if connection.closed or connection.broken:
            return False
        # On an idle connection, the server sends nothing until it ends the session. So a readable socket means that
        # the session has ended.
        with selectors.DefaultSelector() as selector:
            selector.register(connection.fileno(), selectors.EVENT_READ)
            is_silent = not selector.select(0)
        if is_silent and self._resolve_address(name) == (connection.info.host, connection.info.port):
            return True
        connection.close()
        return False


def scram_verifier(connection: psycopg.Connection[Any], user: str, password: str) -> str:
    """Return a password's SCRAM verifier. Sending the verifier instead keeps the password out of server logs."""
    encrypted = connection.pgconn.encrypt_password(password.encode(), user.encode(), b"scram-sha-256")
    return encrypted.decode()


def first_error_line(error: psycopg.Error) -> str:
    lines = str(error).strip().splitlines()
    return lines[0] if lines else type(error).__name__
