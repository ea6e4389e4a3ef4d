"""A TCP relay that carries WAL from one Region to another. It adds a lag, and it can be cut.

A secondary cluster's storage server streams from the primary's writer through this link. WAL that is in flight
when the link is cut, or when the source Region fails, never arrives. So a failover loses data, as it does on AWS.
Only the WAL stream is delayed, not a standby's handshake.
"""

import logging
import selectors
import socket
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from time import monotonic

from aurora_lab.common.ports import any_reachable_port
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.endpoints.peers import unauthorized_peer_uid

log = logging.getLogger(__name__)


CHUNK_BYTES = 1 << 16
MAX_IN_FLIGHT_BYTES = 64 << 20
"""The link stops reading from the writer when this much is in flight. Commits never wait for the link."""
POLL_SECONDS = 0.1
"""The longest time before a change of the lag takes effect."""
_START_REPLICATION = b"START_REPLICATION"


class _RelayedConnection:
    """A standby's connection to the writer."""

    def __init__(self, standby: socket.socket, writer: socket.socket) -> None:
        self.standby = standby
        self.writer = writer
        for sock in (standby, writer):
            sock.setblocking(False)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.is_streaming = False
        self.writer_closed = False
        self._in_flight: deque[tuple[float, memoryview]] = deque()
        self._in_flight_bytes = 0

    @property
    def is_full(self) -> bool:
        return self._in_flight_bytes > MAX_IN_FLIGHT_BYTES

    def forward_from_standby(self) -> bool:
        """Forward the standby's messages to the writer. Return False if it has disconnected."""
        chunk = _try_recv(self.standby)
        if chunk is None:
            return True
        if _START_REPLICATION in chunk:
            self.is_streaming = True
        # The messages are small, so the writer's socket always has room for them.
        with suppress(BlockingIOError):
            self.writer.sendall(chunk)
        return bool(chunk)

    def queue_from_writer(self, extra_delay: Callable[[], float]) -> None:
        chunk = _try_recv(self.writer)
        if chunk:
            self._in_flight.append(
                (monotonic() + (extra_delay() if self.is_streaming else 0.0), memoryview(chunk))
            )
            self._in_flight_bytes += len(chunk)
        elif chunk is not None:
            self.writer_closed = True

    def deliver_due_chunks(self, lag: float) -> float | None:
        """Send the standby all data that is due.

        Return the seconds until the next call, or None once the writer has disconnected and everything is delivered.
        """
        now = monotonic()
        while self._in_flight:
            sent_at, chunk = self._in_flight[0]
            due = sent_at + (lag if self.is_streaming else 0.0)
            if due > now:
                return due - now
            try:
                sent = self.standby.send(chunk)
            except BlockingIOError:
                return 0.01
            self._in_flight_bytes -= sent
            if sent < len(chunk):
                self._in_flight[0] = (sent_at, chunk[sent:])
            else:
                self._in_flight.popleft()
        return None if self.writer_closed else POLL_SECONDS

    def close(self) -> None:
        self.standby.close()
        self.writer.close()


class ReplicationLink:
    """Relays WAL in one direction, in a background thread.

    `writer_address` returns the address of the primary's writer, or None if there is no writer.
    """

    def __init__(self, host: str, writer_address: Callable[[], Address | None], lag: float) -> None:
        """Listen on a free port of `host`. Raise OSError."""
        self.lag: float | None = lag
        """The delay in seconds, or None while the link is cut."""
        self.extra_delay: Callable[[], float] = lambda: 0.0
        """Returns the seconds by which WAL that is sent now is delayed, in addition to the lag."""
        self._writer_address = writer_address
        self._listener = socket.create_server((host, any_reachable_port()))
        self._listener.setblocking(False)
        self.address: Address = self._listener.getsockname()[:2]
        self._selector = selectors.DefaultSelector()
        self._connections: set[_RelayedConnection] = set()
        self._closing = False
        self._thread = threading.Thread(target=self._run, name=f"link {self.address[1]}", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._closing = True
        self._thread.join(5.0)

    def _run(self) -> None:
        with self._selector, self._listener:
            while not self._closing:
                try:
                    self._poll_once()
                except OSError:
                    log.exception(
                        "the replication link at %s:%d failed; dropping its connections", *self.address
                    )
                    self._close_connections(*self._connections)
            self._close_connections(*self._connections)

    def _poll_once(self) -> None:
        lag = self.lag
        if lag is None:
            # New connections get no answer, as on a network that is cut.
            self._close_connections(*self._connections)
            with suppress(KeyError):
                self._selector.unregister(self._listener)
            threading.Event().wait(POLL_SECONDS)
            return
        with suppress(KeyError):
            self._selector.register(self._listener, selectors.EVENT_READ)
        timeout = POLL_SECONDS
        for connection in list(self._connections):
            try:
                next_due = connection.deliver_due_chunks(lag)
            except OSError:
                next_due = None
            if next_due is None:
                self._close_connections(connection)
            else:
                timeout = min(timeout, next_due)
                self._apply_backpressure(connection)
        for key, _ in self._selector.select(timeout):
            if key.data is None:
                self._accept()
            elif key.data in self._connections:
                self._handle_readable(key.data, key.fileobj)

    def _handle_readable(self, connection: _RelayedConnection, source: object) -> None:
        try:
            if source is connection.writer:
                connection.queue_from_writer(self.extra_delay)
            elif not connection.forward_from_standby():
                self._close_connections(connection)
        except OSError:
            self._close_connections(connection)

    def _apply_backpressure(self, connection: _RelayedConnection) -> None:
        """Read from the writer only while its stream is open and not too much is in flight."""
        should_read = not (connection.is_full or connection.writer_closed)
        if should_read != (connection.writer in self._selector.get_map()):
            if should_read:
                self._selector.register(connection.writer, selectors.EVENT_READ, connection)
            else:
                self._selector.unregister(connection.writer)

    def _accept(self) -> None:
        try:
            standby, _ = self._listener.accept()
        except BlockingIOError:
            return
        # The writer would take any client of the link for the region's owner.
        address = self._writer_address() if unauthorized_peer_uid(standby) is None else None
        try:
            writer = socket.create_connection(address, 1.0) if address is not None else None
        except OSError:
            writer = None
        if writer is None:
            standby.close()
            return
        connection = _RelayedConnection(standby, writer)
        self._connections.add(connection)
        for sock in (standby, writer):
            self._selector.register(sock, selectors.EVENT_READ, connection)

    def _close_connections(self, *connections: _RelayedConnection) -> None:
        for connection in connections:
            self._connections.discard(connection)
            for sock in (connection.standby, connection.writer):
                with suppress(KeyError, ValueError):
                    self._selector.unregister(sock)
            connection.close()


def _try_recv(source: socket.socket) -> bytes | None:
    """Return the received bytes: empty at the end of the stream, or None if none are ready."""
    try:
        return source.recv(CHUNK_BYTES)
    except BlockingIOError:
        return None
