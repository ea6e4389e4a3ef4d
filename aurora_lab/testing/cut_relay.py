"""A TCP relay in front of the region that breaks a connection at a chosen statement.

TLS is end to end, so the relay can't read statements. It counts round trips instead: a client sends one statement and
waits for the response. A connection can break at two points, which the client can't tell apart:

    before the request is forwarded     the database never receives the statement
    before the response is forwarded    the database has executed the statement
"""

import errno
import random
import selectors
import socket
import threading
import time
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

from aurora_lab.common.ports import any_reachable_port
from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.endpoints.peers import unauthorized_peer_uid

RELAY_HOST = "127.0.0.1"
BUFFER_BYTES = 1 << 16
ACCEPT_RETRY_SECONDS = 0.02
_LISTENER_GONE_ERRNOS = (errno.EBADF, errno.EINVAL, errno.ENOTSOCK)
TERMINATE_RECORD_BYTES = 22
"""The length of the TLS record with a client's Terminate message, which gets no response."""
TLS_HEADER_BYTES = 5
REFUSAL_COUNTS = (0, 0, 1, 3, 6)
"""The choices for the number of connections that are refused after a cut, as during a failover."""
MAX_REFUSAL_SECONDS = 0.3
"""How long connections may be refused. Without a limit, a program with exponential backoff would wait for minutes."""

REQUEST_LOST = "The connection broke before the statement reached the database."
RESPONSE_LOST = "The database executed the statement, but the response was lost."
CONNECTION_REFUSED = "The database refused a connection."
ANSWERED = "The database executed the statement and responded."


@dataclass(frozen=True, slots=True)
class ConnectionCut:
    """The point at which the relay breaks a connection."""

    statements_before: int
    """The number of statements that succeed before the cut."""
    after_execution: bool
    """Whether the response is lost, rather than the request."""
    refused_connections: int
    """The number of connections that are refused after the cut."""


def plan_cuts(seed: int, statements: int) -> list[ConnectionCut]:
    """Return one or two cuts for a program that sends `statements` per attempt. The second may hit a retry.

    Any eight consecutive seeds cover every order of lost requests and lost responses.
    """
    rng = random.Random(seed)
    lost_responses = [bool(seed & 1), *([bool(seed & 4)] if seed & 2 else [])]
    return [
        ConnectionCut(rng.randrange(statements), after_execution, rng.choice(REFUSAL_COUNTS))
        for after_execution in lost_responses
    ]


class CutRelay:
    """Forwards connections from a free local port to a backend, and breaks them as scheduled."""

    def __init__(self, backend: SocketAddress) -> None:
        self._backend = backend
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._cuts: deque[ConnectionCut] = deque()
        self._statements_until_cut = self._refusals_left = 0
        self._refusal_deadline = 0.0
        self._open_sockets: set[socket.socket] = set()
        self.handshake_round_trips = 0
        """The number of round trips that signing in takes. They don't count as statements."""
        self.events: list[str] = []
        """One message for each statement and each refused connection since `schedule_cuts`."""
        self._listener = socket.create_server((RELAY_HOST, any_reachable_port()))
        self.port = int(self._listener.getsockname()[1])
        start_daemon(self._accept_connections)

    def schedule_cuts(self, cuts: Iterable[ConnectionCut]) -> None:
        """Replace any pending cuts with `cuts`, and clear `events`."""
        with self._lock:
            self._cuts = deque(cuts)
            self._refusals_left = 0
            self._statements_until_cut = self._cuts[0].statements_before if self._cuts else 0
            self.events = []

    @property
    def is_finished(self) -> bool:
        """Whether all cuts have happened, and connections work again."""
        with self._lock:
            return not self._cuts and not (self._refusals_left and time.monotonic() < self._refusal_deadline)

    @property
    def answered_count(self) -> int:
        """The number of statements that were answered since `schedule_cuts`."""
        return self.events.count(ANSWERED)

    def close(self) -> None:
        """Stop listening and shut down all connections."""
        self._closed.set()
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        with self._lock:
            sockets = list(self._open_sockets)
        for sock in sockets:
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def _accept_connections(self) -> None:
        # If nothing accepted on an open listener, clients would connect and then wait forever.
        with self._listener:
            while not self._closed.is_set():
                try:
                    client, _ = self._listener.accept()
                except OSError as error:
                    if error.errno in _LISTENER_GONE_ERRNOS:
                        return
                    self._closed.wait(ACCEPT_RETRY_SECONDS)  # a client has given up, or descriptors ran out
                    continue
                try:
                    start_daemon(self._handle_connection, client)
                except RuntimeError:  # no more threads
                    client.close()

    def _handle_connection(self, client: socket.socket) -> None:
        with client, suppress(OSError):
            # The backend would take any client of the relay for the region's owner.
            if unauthorized_peer_uid(client) is not None or self._consume_refusal():
                return
            with socket.create_connection(self._backend) as server:
                for sock in (client, server):
                    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                with self._lock:
                    if self._closed.is_set():
                        return
                    self._open_sockets |= {client, server}
                try:
                    self._forward(client, server)
                finally:
                    with self._lock:
                        self._open_sockets -= {client, server}

    def _forward(self, client: socket.socket, server: socket.socket) -> None:
        round_trips = 0
        awaiting_response = False
        cut = None
        selector = selectors.PollSelector()  # select() fails on descriptors from 1024 on
        for sock in (client, server):
            selector.register(sock, selectors.EVENT_READ)
        while True:
            ready = [key.fileobj for key, _ in selector.select()]
            if client in ready:
                if not (data := client.recv(BUFFER_BYTES)):
                    return
                if not awaiting_response and not _is_terminate_message(data):
                    awaiting_response = True
                    round_trips = round_trips + 1
                    cut = self._pop_due_cut() if round_trips > self.handshake_round_trips else None
                    if cut and not cut.after_execution:
                        self._record_cut(cut, REQUEST_LOST)
                        return
                server.sendall(data)
            if server in ready:
                if not (data := server.recv(BUFFER_BYTES)):
                    return
                if awaiting_response:
                    awaiting_response = False
                    if cut:
                        self._record_cut(cut, RESPONSE_LOST)
                        return
                    if round_trips > self.handshake_round_trips:
                        self.events.append(ANSWERED)
                client.sendall(data)

    def _consume_refusal(self) -> bool:
        """Return whether to refuse a new connection, and record it if so."""
        with self._lock:
            if self._refusals_left and time.monotonic() < self._refusal_deadline:
                self._refusals_left -= 1
                self.events.append(CONNECTION_REFUSED)
                return True
        return False

    def _pop_due_cut(self) -> ConnectionCut | None:
        """Count a statement, and return the cut that is due at it, if any."""
        with self._lock:
            if not self._cuts:
                return None
            if self._statements_until_cut:
                self._statements_until_cut -= 1
                return None
            cut = self._cuts.popleft()
            self._statements_until_cut = self._cuts[0].statements_before if self._cuts else 0
            return cut

    def _record_cut(self, cut: ConnectionCut, event: str) -> None:
        with self._lock:
            self._refusals_left = cut.refused_connections
            self._refusal_deadline = time.monotonic() + MAX_REFUSAL_SECONDS
            self.events.append(event)


def _is_terminate_message(data: bytes) -> bool:
    return int.from_bytes(data[3:TLS_HEADER_BYTES], "big") == TERMINATE_RECORD_BYTES
