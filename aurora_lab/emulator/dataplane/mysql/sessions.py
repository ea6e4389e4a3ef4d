"""Administrator connections to MySQL servers, which have timeouts and are reused between measurements."""

import ssl
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pymysql
from pymysql.connections import Connection
from pymysql.cursors import Cursor

from aurora_lab.common.tls import unverified_client_context
from aurora_lab.emulator.dataplane.connections import (
    ADMIN_USER,
    STATEMENT_TIMEOUT_SECONDS,
    Address,
    SessionCache,
)
from aurora_lab.emulator.dataplane.types import ClusterError, not_responding_error

CONNECT_TIMEOUT_SECONDS = 5
Row = tuple[Any, ...]

_CR_MIN_ERROR = 2000
"""The lowest client-side error code. Such errors mean that the connection is lost."""


def connect(
    address: Address,
    password: str,
    certificate: Path | None,
    *,
    user: str = ADMIN_USER,
    seconds: float | None = STATEMENT_TIMEOUT_SECONDS,
) -> Connection[Any]:
    """Open an autocommit connection. Raise pymysql.Error.

    `certificate` pins the server's certificate, so that another program on a dead server's port can't learn the
    password.
    """
    context = unverified_client_context()
    if certificate is not None:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(certificate)
        # Trust the certificate itself, not the authority that signed it.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return pymysql.connect(
        host=address[0],
        port=address[1],
        user=user,
        password=password,
        ssl=context,
        connect_timeout=CONNECT_TIMEOUT_SECONDS,
        read_timeout=seconds,
        write_timeout=seconds,
        autocommit=True,
        charset="utf8mb4",
    )


class MySqlSessions(SessionCache["tuple[Address, Connection[Any]]"]):
    """Caches one administrator connection for each server, together with its address."""

    def __init__(
        self, resolve_address: Callable[[str], Address | None], password: str, certificate: Path
    ) -> None:
        super().__init__(resolve_address, password)
        self._certificate = certificate

    def open(self, name: str, seconds: float | None = STATEMENT_TIMEOUT_SECONDS) -> Connection[Any]:
        """Open a new connection with a statement timeout of `seconds`. The caller closes it.

        Raise NotReachableError.
        """
        address = self._require_address(name)
        try:
            return connect(address, self._password, self._certificate, seconds=seconds)
        except (pymysql.Error, OSError) as error:
            raise not_responding_error(name, error_message(error)) from error

    @contextmanager
    def cached_cursor(self, name: str, seconds: float = STATEMENT_TIMEOUT_SECONDS) -> Iterator[Cursor]:
        """Lock the cached connection and yield a cursor for a few statements, each with a timeout of `seconds`.

        Raise NotReachableError if the server doesn't respond, and ClusterError if it rejects a statement.
        """
        with self._instance_lock(name):
            address, connection = self._connections.pop(name, (None, None))
            if connection is not None and (not connection.open or address != self._resolve_address(name)):
                _close_quietly(connection)
                connection = None
            if connection is None:
                address = self._resolve_address(name)
                connection = self.open(name)
            vars(connection).update(_read_timeout=seconds, _write_timeout=seconds)  # no public API
            try:
                with connection.cursor() as cursor:
                    yield cursor
            except (pymysql.err.OperationalError, pymysql.err.InterfaceError, OSError) as error:
                if connection.open and _error_code(error) < _CR_MIN_ERROR:
                    raise ClusterError(f"{name}: {error_message(error)}") from error
                _close_quietly(connection)
                raise not_responding_error(name, error_message(error)) from error
            except pymysql.Error as error:
                raise ClusterError(f"{name}: {error_message(error)}") from error
            finally:
                if connection.open and address is not None:
                    self._connections[name] = (address, connection)

    def query(
        self, name: str, sql: str, *parameters: Any, seconds: float = STATEMENT_TIMEOUT_SECONDS
    ) -> Sequence[Row]:
        with self.cached_cursor(name, seconds) as cursor:
            cursor.execute(sql, parameters or None)
            return list(cursor.fetchall())

    def _close_connection(self, cached: tuple[Address, Connection[Any]]) -> None:
        _close_quietly(cached[1])


def _error_code(error: Exception) -> int:
    code = error.args[0] if error.args else None
    return code if isinstance(code, int) and code else _CR_MIN_ERROR


def _close_quietly(connection: Connection[Any]) -> None:
    with suppress(pymysql.Error, OSError):
        connection.close()


def error_message(error: Exception) -> str:
    """Return the first line of an error's message, without the error code."""
    return str(error.args[-1] if error.args else error).strip().split("\n")[0]


def quote_identifier(name: str) -> str:
    return f"`{name.replace('`', '``')}`"
