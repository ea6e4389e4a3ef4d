"""The connections from a proxy to its databases, which it lends to clients."""

from __future__ import annotations

import random
import socket
import ssl
import struct
from asyncio import AbstractEventLoop
from collections import Counter, OrderedDict, deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field
from time import monotonic
from typing import Protocol

from aurora_lab.emulator.controlplane.pgwire.login import CONNECT_TIMEOUT_SECONDS, open_session
from aurora_lab.emulator.controlplane.pgwire.messages import (
    MAX_MESSAGE_BYTES,
    ClosedError,
    RefusedError,
    encode_cstring,
    read_data_rows,
)
from aurora_lab.emulator.dataplane.connections import Address

RETRY_SECONDS = 0.05
"""The time between two tries while the database is unavailable."""
PATIENCE_SECONDS = 0.2
"""A connection goes to the next client with the same login, unless another client has waited this long."""
STARTING = frozenset({"57P03", "57P01"})
"""The error codes of a server that is starting or stopping."""


@dataclass(frozen=True, slots=True)
class Limits:
    """A target group's settings for its connections."""

    most: int
    most_idle: int
    borrow_seconds: float
    """In real seconds."""
    first_query: str


@dataclass(slots=True)
class Counters:
    """The values for CloudWatch since the last time."""

    queries: int = 0
    borrowed: deque[float] = field(default_factory=lambda: deque(maxlen=1000))
    """How long clients waited for a connection, in seconds."""


@dataclass(eq=False, slots=True)
class Waiter:
    """A client that waits for a connection."""

    login: Login
    take: Callable[[Server], None]
    refuse: Callable[[RefusedError], None]
    since: float


class Pool:
    """Its methods are for the loop's thread; any thread may read its numbers.

    `find(read_only)` returns the addresses of usable servers, `limits()` the present limits.
    """

    def __init__(
        self,
        loop: AbstractEventLoop,
        find: Callable[[bool], Sequence[Address]],
        limits: Callable[[], Limits],
    ) -> None:
        self.loop, self._find, self._limits = loop, find, limits
        self._idle: list[Server] = []
        self._waiting: deque[Waiter] = deque()
        self._connecting: Counter[Login] = Counter()
        self._looks_again = False
        self._trouble = ""
        self.open = 0
        """The number of connections."""
        self.pinned = 0
        self.counters = Counters()

    @property
    def lent(self) -> int:
        return self.open - len(self._idle)

    def borrow(
        self, login: Login, take: Callable[[Server], None], refuse: Callable[[RefusedError], None]
    ) -> Waiter | None:
        """Lend a connection for a transaction, now or later; returns the Waiter if later.

        `refuse` is called instead if the database refuses the login, or no connection is free in time.
        """
        if not self._waiting and (server := self._idle_for(login)) is not None:
            self.counters.borrowed.append(0.0)
            take(server)
            return None
        waiter = Waiter(login, take, refuse, monotonic())
        self._waiting.append(waiter)
        if self._idle or self.open < self._limits().most:
            self._connect()
        self._look_later()
        return waiter

    def parameters(self, login: Login) -> list[bytes]:
        """The parameters that the database reports after a login. Waits, so not for the loop's thread.

        Raises RefusedError.
        """
        found: Future[list[bytes]] = Future()

        def take(server: Server) -> None:
            found.set_result(server.parameters)
            self.give_back(server)

        self.loop.call_soon_threadsafe(self.borrow, login, take, found.set_exception)
        return found.result(self._limits().borrow_seconds + CONNECT_TIMEOUT_SECONDS)

    def give_up(self, waiter: Waiter) -> None:
        if waiter in self._waiting:
            self._waiting.remove(waiter)

    def give_back(self, server: Server) -> None:
        """Lend a connection to the next client, or keep it."""
        limits = self._limits()
        if self.open > limits.most or not self._fits(server, limits):
            self.drop(server)
            return
        if self._waiting:
            now = monotonic()
            waiter = self._waiting[0]
            if waiter.login != server.login and now - waiter.since < PATIENCE_SECONDS:
                waiter = next((each for each in self._waiting if each.login == server.login), waiter)
            if waiter.login == server.login:
                self._waiting.remove(waiter)
                self.counters.borrowed.append(now - waiter.since)
                waiter.take(server)
                return
        if len(self._idle) < max(1, limits.most_idle):
            server.used = monotonic()
            self._idle.append(server)
            if self._waiting:
                self._connect()
        else:
            self.drop(server)

    def drop(self, server: Server) -> None:
        """Close a connection; a client may wait for its place."""
        if server in self._idle:
            self._idle.remove(server)
        server.close()
        self.open -= 1
        if self._waiting:
            self._connect()

    def tidy(self, idle_seconds: float) -> None:
        """Close connections that have been unused for a while, or whose server has another role now."""
        if not self._idle:
            return  # `_find` would wake paused servers.
        limits = self._limits()
        for each in tuple(self._idle):
            if monotonic() - each.used > idle_seconds or not self._fits(each, limits):
                self.drop(each)

    def close(self) -> None:
        """Close idle connections; the others are closed when they are returned."""
        for each in tuple(self._idle):
            self.drop(each)

    def _fits(self, server: Server, limits: Limits) -> bool:
        return server.first_query == limits.first_query and server.address in self._find(
            server.login.read_only
        )

    def _idle_for(self, login: Login) -> Server | None:
        for server in reversed(self._idle):
            if server.login == login:
                if self._fits(server, self._limits()):
                    self._idle.remove(server)
                    return server
                self.drop(server)
                return self._idle_for(login)
        return None

    def _connect(self) -> None:
        """Start a connection for each login that clients wait for, if there is room.

        Only one for each: meanwhile others are returned, and most waiting clients need no new one.
        """
        limits = self._limits()
        for login in dict.fromkeys(each.login for each in self._waiting):
            addresses = self._find(login.read_only)
            if not addresses:
                self._trouble = "no database is available"
                continue
            if self._connecting[login]:
                continue
            if self.open >= limits.most and self._idle:
                self._idle.pop(0).close()
                self.open -= 1
            if self.open >= limits.most:
                return
            self.open += 1
            self._connecting[login] += 1
            address = random.choice(addresses)
            self.loop.run_in_executor(None, self._sign_in, login, address, limits.first_query)

    def _sign_in(self, login: Login, address: Address, first_query: str) -> None:
        """Runs in a thread of its own."""
        found: Server | Exception
        try:
            found = Server(login, address, first_query)
        except Exception as error:
            # Report every error: until then, no other connection is started for this login.
            found = error
        self.loop.call_soon_threadsafe(self._signed_in, login, found)

    def _signed_in(self, login: Login, found: Server | Exception) -> None:
        self._connecting[login] -= 1
        if isinstance(found, Server):
            self._trouble = ""
            found.join(self.loop, self.drop)
            self.give_back(found)
            if self._waiting:
                self._connect()
            return
        self.open -= 1
        self._trouble = str(found) or "the database doesn't answer"
        if isinstance(found, RefusedError) and found.sqlstate not in STARTING:
            said = f"Request returned an error: {found.message}"
            refused = RefusedError(found.sqlstate, said, found.hint, found.detail)
            for waiter in [each for each in self._waiting if each.login == login]:
                self._waiting.remove(waiter)
                waiter.refuse(refused)

    def _look_later(self) -> None:
        if self._waiting and not self._looks_again:
            self._looks_again = True
            self.loop.call_later(RETRY_SECONDS, self._look)

    def _look(self) -> None:
        """Refuse clients that have waited for too long, and try again for the others."""
        self._looks_again = False
        until = monotonic() - self._limits().borrow_seconds
        while self._waiting and self._waiting[0].since <= until:
            trouble = self._trouble or "all connections are in use"
            self._waiting.popleft().refuse(
                RefusedError(
                    "53300", "Timed-out waiting to acquire database connection", f"At the end: {trouble}."
                )
            )
        if self._waiting:
            self._connect()
        self._look_later()


# A connection on the proxies' event loop, with a buffer for data that the other side doesn't accept yet.

HEAD = struct.Struct("!BI")
"""A message's kind and length; the length counts itself."""
RECORD = 16 * 1024
"""The longest TLS record in bytes: OpenSSL returns no more at a time."""
MOST_WAITING = 1 << 20
"""The most bytes that wait for a slow reader; until it catches up, their sender is not read."""
_NOT_NOW = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Link:
    """All methods are for the loop's thread. None of them blocks."""

    def __init__(
        self,
        loop: AbstractEventLoop,
        connection: socket.socket,
        heard: Callable[[], None],
        early: bytes = b"",
    ) -> None:
        """`heard` is called when there is data to `receive`; `early` has arrived before."""
        connection.setblocking(False)
        self._loop, self._connection, self._heard = loop, connection, heard
        self._fd = connection.fileno()
        self._kept = bytearray(early)
        self._needed = 0
        self._out = bytearray()
        self.sender: Link | None = None
        """The link whose data is sent here."""
        self._listens = False
        self.listen()

    def receive(self) -> bytes:
        """The data so far, which begins with a message; empty while a message that was kept is incomplete.

        Return an incomplete message with `keep`. Raises ClosedError, OSError.
        """
        try:
            piece = self._connection.recv(RECORD)
        except _NOT_NOW:
            return b""
        if not piece:
            raise ClosedError
        if not self._kept:
            return piece
        self._kept += piece
        return self.early() if len(self._kept) >= self._needed else b""

    def early(self) -> bytes:
        """Return and forget the data that was kept."""
        found = bytes(self._kept)
        self._kept.clear()
        return found

    def keep(self, rest: bytes) -> None:
        """Keep the beginning of a message until the rest arrives. Raises ClosedError for anything else."""
        self._needed = HEAD.size
        if len(rest) >= HEAD.size:
            length = HEAD.unpack_from(rest)[1]
            if not 4 <= length <= MAX_MESSAGE_BYTES:
                raise ClosedError
            self._needed = 1 + length
        self._kept += rest

    def send(self, data: bytes | bytearray) -> None:
        """Send as much as possible now, and the rest later. Raises OSError."""
        if not self._out and len(data) <= RECORD:
            try:
                sent = self._connection.send(data)
                if sent == len(data):
                    return
                data = data[sent:]
            except _NOT_NOW:
                pass
        if not self._out:
            self._loop.add_writer(self._fd, self._send_waiting)
        self._out += data
        if self.sender is not None and len(self._out) > MOST_WAITING:
            self.sender.pause()

    def listen(self) -> None:
        """Read again after a `pause`."""
        if not self._listens and self._fd >= 0:
            self._listens = True
            self._loop.add_reader(self._fd, self._heard)

    def pause(self) -> None:
        """Stop reading: new data stays in the system's buffers."""
        if self._listens:
            self._listens = False
            self._loop.remove_reader(self._fd)

    def leave(self) -> bytes:
        """Take the connection from the loop. Returns the data that was still waiting."""
        self.pause()
        if self._fd >= 0:
            self._loop.remove_writer(self._fd)
            self._fd = -1
        return bytes(self._out)

    def _send_waiting(self) -> None:
        try:
            while self._out:
                # After a failed attempt OpenSSL refuses shorter data, so each attempt is one record at most.
                sent = self._connection.send(self._out[:RECORD])
                del self._out[:sent]
        except _NOT_NOW:
            pass
        except OSError:
            self._out.clear()
            # The reader notices this. The TLS socket's own `shutdown` would go on without TLS.
            with suppress(OSError):
                socket.socket.shutdown(self._connection, socket.SHUT_RDWR)
        if not self._out:
            self._loop.remove_writer(self._fd)
            if self.sender is not None:
                self.sender.listen()


# A proxy's connection to a database, which one client has at a time.

IDLE, FAILED = b"IE"
"""Transaction states: no transaction, and a failed one."""
STATEMENTS = 200
"""How many prepared statements a connection keeps for clients; the least recently used one goes."""
GOODBYE = b"X\0\0\0\4"


@dataclass(frozen=True, slots=True)
class Login:
    """Clients with equal logins can use each other's connections."""

    read_only: bool
    user: str
    password: str
    database: str
    settings: tuple[tuple[str, str], ...]
    """The settings from the client's startup message, without its name."""


class User(Protocol):
    """The client that has a connection at the moment."""

    def answered(self, data: bytes) -> None:
        """Receive the server's data. Raises ClosedError, OSError."""

    def lost(self) -> None:
        """The server has closed the connection."""


class Server:
    """Created in a thread that may wait; from `join` on, it belongs to the loop's thread."""

    def __init__(self, login: Login, address: Address, first_query: str) -> None:
        """Raises RefusedError, ClosedError, OSError."""
        self.login, self.address = login, address
        self.first_query: str | None = first_query
        """None if no other client may have the connection."""
        startup = {"user": login.user, "database": login.database, **dict(login.settings)}
        channel, said = open_session(address, startup, login.password)
        self.parameters = said.get(b"S", [])
        self._connection = channel.connection
        self.status = IDLE
        self.statements: OrderedDict[bytes, None] = OrderedDict()
        """The names of clients' prepared statements, the least recently used first."""
        self.unnamed: object = None
        """The `Prepared` that is the server's unnamed statement."""
        self.used = monotonic()
        self.user: User | None = None
        if first_query:
            try:
                channel.queue_message(b"Q", encode_cstring(first_query))
                channel.flush()
                read_data_rows(channel.read_message)
            except BaseException:
                self._connection.close()
                raise

    def join(self, loop: AbstractEventLoop, ended: Callable[[Server], None]) -> None:
        """Let the loop serve the connection. `ended` is called if it ends while no client has it."""
        self._ended = ended
        self.link = Link(loop, self._connection, self._heard)

    def make_room(self, name: bytes) -> list[bytes]:
        """Record a statement that will be prepared. Returns the names to close before, its own included."""
        self.statements[name] = None
        self.statements.move_to_end(name)
        gone = [name]
        if len(self.statements) > STATEMENTS:
            gone.append(self.statements.popitem(last=False)[0])
        return gone

    def close(self) -> None:
        self.link.leave()
        with suppress(OSError):
            self._connection.send(GOODBYE)
        self._connection.close()

    def _heard(self) -> None:
        try:
            data = self.link.receive()
            if data and self.user is not None:
                self.user.answered(data)
            elif data:  # A server that sends data without a request is unusable.
                self._ended(self)
        except (ClosedError, OSError):
            if self.user is not None:
                self.user.lost()
            else:
                self._ended(self)
