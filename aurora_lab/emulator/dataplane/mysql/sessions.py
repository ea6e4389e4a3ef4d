"""The administrator's connections to MySQL servers: with deadlines, and kept between measurements."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pymysql
from pymysql.connections import Connection

from aurora_lab.emulator.dataplane.connections import ADMINISTRATOR, STATEMENT_SECONDS, Address, KeptSessions
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError

CONNECT_SECONDS = 5
Row = tuple[Any, ...]


def connect(
    address: Address,
    password: str,
    certificate: Path | None,
    *,
    user: str = ADMINISTRATOR,
    seconds: float | None = STATEMENT_SECONDS,
) -> Connection[Any]:
    """An autocommit connection. Raises pymysql.Error.

    `certificate`: the server's own. Another program that listens on a dead server's port doesn't learn the password.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    if certificate is None:
        context.verify_mode = ssl.CERT_NONE
    else:
        context.load_verify_locations(certificate)
        # The certificate itself is trusted, not the authority that has signed it.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return pymysql.connect(
        host=address[0],
        port=address[1],
        user=user,
        password=password,
        ssl=context,
        connect_timeout=CONNECT_SECONDS,
        read_timeout=seconds,
        write_timeout=seconds,
        autocommit=True,
        charset="utf8mb4",
    )


class MySqlSessions(KeptSessions["tuple[Address, Connection[Any]]"]):
    """The administrator's connections to MySQL, with the addresses that they lead to."""

    def __init__(self, address_of: Callable[[str], Address | None], password: str, certificate: Path) -> None:
        super().__init__(address_of, password)
        self._certificate = certificate

    def open(self, name: str, seconds: float | None = STATEMENT_SECONDS) -> Connection[Any]:
        """A new connection, which the caller closes. A statement may take `seconds`. Raises NotReachableError."""
        address = self._address(name)
        try:
            return connect(address, self._password, self._certificate, seconds=seconds)
        except (pymysql.Error, OSError) as error:
            raise NotReachableError(f"The server of {name} does not answer ({said(error)}).") from error

    @contextmanager
    def use(self, name: str, seconds: float = STATEMENT_SECONDS) -> Iterator[Connection[Any]]:
        """The kept connection, for one statement or a few; each may take `seconds`.

        Raises NotReachableError if the server doesn't answer, ClusterError if it refuses a statement.
        """
        with self._lock(name):
            address, connection = self._kept.pop(name, (None, None))
            if connection is not None and (not connection.open or address != self._address_of(name)):
                _close(connection)
                connection = None
            if connection is None:
                address = self._address_of(name)
                connection = self.open(name)
            vars(connection).update(_read_timeout=seconds, _write_timeout=seconds)  # it has no public way
            try:
                yield connection
            except (pymysql.err.OperationalError, pymysql.err.InterfaceError, OSError) as error:
                if connection.open and _number(error) < _CLIENT_ERRORS:
                    raise ClusterError(f"{name}: {said(error)}") from error
                _close(connection)
                raise NotReachableError(f"The server of {name} does not answer ({said(error)}).") from error
            except pymysql.Error as error:
                raise ClusterError(f"{name}: {said(error)}") from error
            finally:
                if connection.open and address is not None:
                    self._kept[name] = (address, connection)

    def rows(
        self, name: str, sql: str, *parameters: Any, seconds: float = STATEMENT_SECONDS
    ) -> Sequence[Row]:
        with self.use(name, seconds) as connection, connection.cursor() as cursor:
            cursor.execute(sql, parameters or None)
            return list(cursor.fetchall())

    def _end(self, kept: tuple[Address, Connection[Any]]) -> None:
        _close(kept[1])


_CLIENT_ERRORS = 2000
"""From this number on, an error is the client's own: the connection is lost."""


def _number(error: Exception) -> int:
    number = error.args[0] if error.args else None
    return number if isinstance(number, int) and number else _CLIENT_ERRORS


def _close(connection: Connection[Any]) -> None:
    with suppress(pymysql.Error, OSError):
        connection.close()


def said(error: Exception) -> str:
    """What an error says, without its number."""
    return str(error.args[-1] if error.args else error).strip().split("\n")[0]


def quoted(name: str) -> str:
    """A name as an SQL identifier."""
    return f"`{name.replace('`', '``')}`"
