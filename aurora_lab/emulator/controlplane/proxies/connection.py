"""A pooled connection from a proxy to a database, which one client holds at a time."""

from asyncio import AbstractEventLoop
from collections import OrderedDict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic
from typing import Protocol

from aurora_lab.emulator.controlplane.pgwire.login import open_session
from aurora_lab.emulator.controlplane.pgwire.messages import ClosedError, encode_cstring, read_data_rows
from aurora_lab.emulator.controlplane.proxies.buffered_socket import BufferedSocket
from aurora_lab.emulator.dataplane.connections import Address

IDLE = ord("I")
FAILED = ord("E")
"""The transaction statuses "idle" and "in a failed transaction" of ReadyForQuery."""
MAX_PREPARED_STATEMENTS = 200
"""The limit for each connection. Beyond it, the least recently used statement is closed."""
TERMINATE_MESSAGE = b"X\0\0\0\4"


@dataclass(frozen=True, slots=True)
class PoolKey:
    """A client's login and settings. Clients with equal keys can share connections."""

    read_only: bool
    user: str
    password: str
    database: str
    settings: tuple[tuple[str, str], ...]
    """The settings from the client's startup packet, except `application_name`."""


class Borrower(Protocol):
    """The client session that currently holds a connection."""

    def on_server_data(self, data: bytes) -> None:
        """Handle data from the server. Raises ClosedError, OSError."""

    def on_server_closed(self) -> None:
        """Handle the loss of the server connection."""


class PooledConnection:
    """A proxy's connection to a database.

    The constructor blocks. After `attach`, only the event loop's thread may use the object.
    """

    def __init__(self, pool_key: PoolKey, address: Address, init_query: str) -> None:
        """Log in and run the initialization query. Raises RefusedError, ClosedError, OSError."""
        self.pool_key = pool_key
        self.address = address
        self.init_query: str | None = init_query
        """The query that initialized the connection, or None if no other client may reuse the connection."""
        startup = {"user": pool_key.user, "database": pool_key.database, **dict(pool_key.settings)}
        channel, messages = open_session(address, startup, pool_key.password)
        self.server_parameters = messages.get(b"S", [])
        self._connection = channel.connection
        self.status = IDLE
        self.statements: OrderedDict[bytes, None] = OrderedDict()
        """The names of the statements that are prepared on the server, least recently used first."""
        self.unnamed_statement: object = None
        """The `PreparedStatement` that is currently the server's unnamed statement."""
        self.last_used = monotonic()
        self.borrower: Borrower | None = None
        if init_query:
            try:
                channel.queue_message(b"Q", encode_cstring(init_query))
                channel.flush()
                read_data_rows(channel.read_message)
            except BaseException:
                self._connection.close()
                raise

    def attach(self, loop: AbstractEventLoop, on_closed: Callable[[PooledConnection], None]) -> None:
        """Register with the event loop. `on_closed` is called if the connection ends while it is idle."""
        self._on_closed = on_closed
        self.socket = BufferedSocket(loop, self._connection, self._on_readable)

    def register_statement(self, name: bytes) -> list[bytes]:
        """Record a statement that is about to be prepared, and return the names of the statements to close first.

        These are `name` itself, in case the server already has it, and the least recently used statement if there are
        too many.
        """
        self.statements[name] = None
        self.statements.move_to_end(name)
        to_close = [name]
        if len(self.statements) > MAX_PREPARED_STATEMENTS:
            to_close.append(self.statements.popitem(last=False)[0])
        return to_close

    def close(self) -> None:
        self.socket.detach()
        with suppress(OSError):
            self._connection.send(TERMINATE_MESSAGE)
        self._connection.close()

    def _on_readable(self) -> None:
        try:
            data = self.socket.receive()
            if data and self.borrower is not None:
                self.borrower.on_server_data(data)
            elif data:  # A server that sends unrequested data is unusable.
                self._on_closed(self)
        except ClosedError, OSError:
            if self.borrower is not None:
                self.borrower.on_server_closed()
            else:
                self._on_closed(self)
