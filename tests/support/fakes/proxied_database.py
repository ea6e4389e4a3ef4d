"""A proxy's real pool and sessions, in front of a server that speaks PostgreSQL's protocol but runs no SQL."""

import asyncio
import socket
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from typing import Any

from aurora_lab.emulator.controlplane.pgwire.messages import (
    Channel,
    ClosedError,
    RefusedError,
    parse_error_fields,
    read_cstring,
)
from aurora_lab.emulator.controlplane.proxies.connection import PoolKey
from aurora_lab.emulator.controlplane.proxies.pool import ConnectionPool, PoolConfig
from aurora_lab.emulator.controlplane.proxies.session import ProxySession

TIMEOUT_SECONDS = 60.0


def message(kind: str, body: str = "") -> bytes:
    return kind.encode() + (len(body.encode()) + 4).to_bytes(4, "big") + body.encode()


def query(sql: str) -> bytes:
    return message("Q", f"{sql}\0")


def parse(name: str, sql: str) -> bytes:
    return message("P", f"{name}\0{sql}\0\0\0")


def execute(name: str) -> bytes:
    return message("B", f"\0{name}\0" + "\0" * 6) + message("E", "\0" * 5)


SYNC = message("S")


class ServerSession:
    """Answers a statement with one row: the connection's number and the statement's text.

    A statement with the word `missing` fails, `copy` reads COPY data, and `crash` closes the connection.
    """

    def __init__(self, channel: Channel, number: int) -> None:
        self.channel = channel
        self.number = number
        self.status = b"I"
        self.statements: dict[str, str] = {}
        self.executed: list[str] = []
        self._portal = ""

    def serve(self) -> None:
        is_skipping = False
        kind, body = b"S", b""
        while kind != b"X":
            if kind != b"S" and not is_skipping:
                try:
                    self._handle(kind, body)
                except RefusedError as error:
                    self.channel.queue_message(b"E", error.encode())
                    self.status = b"I" if self.status == b"I" else b"E"
                    is_skipping = kind != b"Q"
            if kind == b"S" or (kind == b"Q" and not is_skipping):
                is_skipping = False
                self.channel.queue_message(b"Z", self.status)
            self.channel.flush()
            kind, body = self.channel.read_message()

    def _handle(self, kind: bytes, body: bytes) -> None:
        first, end = read_cstring(body)
        if kind == b"Q":
            self.statements.pop("", None)
            self._execute(first)
        elif kind == b"P":
            sql = read_cstring(body, end)[0]
            if first and first in self.statements:
                raise RefusedError("42P05", "prepared statement already exists")
            if "missing" in sql:
                raise RefusedError("42P01", "relation does not exist")
            self.statements[first] = sql
            self.channel.queue_message(b"1")
        elif kind == b"B":
            self._portal = self._find_statement(read_cstring(body, end)[0])
            self.channel.queue_message(b"2")
        elif kind == b"D":
            if first.startswith("S"):
                self._find_statement(first[1:])
            self.channel.queue_message(b"n")
        elif kind == b"C":
            self.statements.pop(first[1:], None)
            self.channel.queue_message(b"3")
        elif kind == b"E":
            self._execute(self._portal)

    def _find_statement(self, name: str) -> str:
        if name not in self.statements:
            raise RefusedError("26000", "prepared statement does not exist")
        return self.statements[name]

    def _execute(self, sql: str) -> None:
        self.executed.append(sql)
        if sql == "crash":
            raise ClosedError
        if sql.startswith(("begin", "commit", "rollback")):
            self.status = b"T" if sql == "begin" else b"I"
        elif self.status == b"E":
            raise RefusedError("25P02", "current transaction is aborted")
        elif "missing" in sql:
            raise RefusedError("42P01", "relation does not exist")
        elif sql == "copy":
            self.channel.queue_message(b"G")
            self.channel.flush()
            while self.channel.read_message()[0] != b"c":
                pass
        else:
            self.channel.queue_message(b"D", f"{self.number}:{sql}".encode())
        self.channel.queue_message(b"C")


class Client:
    def __init__(self, connection: socket.socket, session: ProxySession) -> None:
        connection.settimeout(TIMEOUT_SECONDS)
        self.channel = Channel(connection)
        self.session = session
        self.last_error: dict[str, str] = {}

    def send(self, *messages: bytes) -> None:
        self.channel.connection.sendall(b"".join(messages))

    def read(self, until: bytes = b"Z") -> list[str]:
        """Return the responses: a row's text, an error's SQLSTATE, `Z` with the status, or else the type."""
        responses = []
        while True:
            try:
                kind, body = self.channel.read_message()
            except ClosedError, ConnectionResetError:
                return [*responses, "closed"]
            if kind == b"E":
                self.last_error = parse_error_fields(body)
                responses.append(self.last_error["C"])
            else:
                responses.append((body if kind == b"D" else kind + body).decode())
            if kind == until:
                return responses

    def call(self, *messages: bytes) -> list[str]:
        self.send(*messages)
        return self.read()


class ProxiedDatabase:
    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.addresses = [self._listener.getsockname()]
        self.config = PoolConfig(1, 1, TIMEOUT_SECONDS, "")
        self.server_sessions: list[ServerSession] = []
        self.login_errors: list[RefusedError] = []
        """The server refuses its next logins with these."""
        self.login_lock = threading.Lock()
        """Logins wait while a test holds it."""
        self.pins: list[tuple[str, str]] = []
        self._clients: list[Client] = []
        self._threads: list[threading.Thread] = []
        self._is_closing = False
        self.loop = asyncio.new_event_loop()
        self.pool = ConnectionPool(self.loop, lambda _read_only: self.addresses, lambda: self.config)
        self._loop_thread = self._start_thread(self.loop.run_forever)
        self._accept_thread = self._start_thread(self._accept)

    def configure(self, **settings: Any) -> None:
        self.config = replace(self.config, **settings)

    def on_loop(self, function: Callable[[], Any]) -> Any:
        result: Future[Any] = Future()
        self.loop.call_soon_threadsafe(lambda: result.set_result(function()))
        return result.result(TIMEOUT_SECONDS)

    def counts(self) -> tuple[int, int, int]:
        """Return how many connections are open, borrowed and pinned."""
        return self.on_loop(lambda: (self.pool.open_count, self.pool.borrowed_count, self.pool.pinned_count))

    def connect(self, user: str = "shop") -> Client:
        near, far = map(self._stack.enter_context, socket.socketpair())

        def open_session() -> ProxySession:
            key = PoolKey(False, user, "secret", "orders", ())
            return ProxySession(
                Channel(far), self.pool, key, lambda *pin: self.pins.append(pin), lambda _unsent: far.close()
            )

        self._clients.append(Client(near, self.on_loop(open_session)))
        return self._clients[-1]

    def close(self) -> None:
        self.addresses = []
        for client in self._clients:
            self.on_loop(client.session.close)
        asyncio.run_coroutine_threadsafe(self.loop.shutdown_default_executor(), self.loop).result()
        self.on_loop(self.pool.close)
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._loop_thread.join()
        self.loop.close()
        self._is_closing = True
        socket.create_connection(self._listener.getsockname()).close()
        self._accept_thread.join()
        for thread in self._threads:
            thread.join(TIMEOUT_SECONDS)

    def _start_thread(self, function: Callable[..., None], *args: Any) -> threading.Thread:
        thread = threading.Thread(target=function, args=args, daemon=True)
        self._threads.append(thread)
        thread.start()
        return thread

    def _accept(self) -> None:
        while True:
            connection, _ = self._listener.accept()
            if self._is_closing:
                connection.close()
                return
            self._start_thread(self._serve, connection)

    def _serve(self, connection: socket.socket) -> None:
        with connection, suppress(ClosedError, OSError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            channel = Channel(connection)
            with self.login_lock:
                channel.read_exactly(8)
            connection.sendall(b"N")  # declines TLS
            channel.read_exactly(int.from_bytes(channel.read_exactly(4), "big") - 4)
            if self.login_errors:
                channel.send_fatal_error(self.login_errors.pop(0))
                return
            channel.queue_message(b"R", bytes(4))
            channel.queue_message(b"S", b"server_version\x0017.10\0")
            session = ServerSession(channel, len(self.server_sessions) + 1)
            self.server_sessions.append(session)
            session.serve()


@contextmanager
def start_proxied_database() -> Iterator[ProxiedDatabase]:
    """The pool has room for one connection, until the test configures it otherwise."""
    with ExitStack() as stack:
        database = ProxiedDatabase(stack)
        try:
            yield database
        finally:
            database.close()
