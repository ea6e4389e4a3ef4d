"""A proxy's pool of database connections, which clients borrow for one transaction at a time."""

import random
from asyncio import AbstractEventLoop
from collections import Counter, deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from time import monotonic

from aurora_lab.emulator.controlplane.pgwire.login import CONNECT_TIMEOUT_SECONDS
from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.proxies.connection import PooledConnection, PoolKey
from aurora_lab.emulator.dataplane.connections import Address

RETRY_SECONDS = 0.05
"""The time between two connection attempts while the database is unavailable."""
MAX_BYPASS_SECONDS = 0.2
"""How long the first client in the queue may be passed over.

Until then, a released connection goes to the first waiting client whose pool key matches.
"""
TRANSIENT_SQLSTATES = frozenset({"57P03", "57P01"})
"""The error codes of a server that is starting or stopping."""


@dataclass(frozen=True, slots=True)
class PoolConfig:
    """The connection pool settings of a target group."""

    max_connections: int
    max_idle_connections: int
    borrow_timeout_seconds: float
    """In real seconds."""
    init_query: str


@dataclass(slots=True)
class PoolMetrics:
    """The values collected since the last CloudWatch sample."""

    queries: int = 0
    borrow_latencies: deque[float] = field(default_factory=lambda: deque(maxlen=1000))
    """The seconds that each client waited for a connection."""


@dataclass(eq=False, slots=True)
class BorrowRequest:
    """A client's queued request for a connection."""

    pool_key: PoolKey
    on_connection: Callable[[PooledConnection], None]
    on_error: Callable[[RefusedError], None]
    requested_at: float


class ConnectionPool:
    """One proxy's database connections. Call the methods on the event loop; any thread may read the counts.

    `get_addresses(read_only)` returns the addresses of usable servers, and `get_config()` the current settings.
    """

    def __init__(
        self,
        loop: AbstractEventLoop,
        get_addresses: Callable[[bool], Sequence[Address]],
        get_config: Callable[[], PoolConfig],
    ) -> None:
        self.loop = loop
        self._get_addresses = get_addresses
        self._get_config = get_config
        self._idle: list[PooledConnection] = []
        self._queue: deque[BorrowRequest] = deque()
        self._connecting: Counter[PoolKey] = Counter()
        self._is_retry_scheduled = False
        self._last_failure = ""
        self.open_count = 0
        """The number of connections, including those that are being opened."""
        self.open_by_address: Counter[Address] = Counter()
        self.pinned_count = 0
        self.metrics = PoolMetrics()

    @property
    def borrowed_count(self) -> int:
        return self.open_count - len(self._idle)

    def borrow(
        self,
        pool_key: PoolKey,
        on_connection: Callable[[PooledConnection], None],
        on_error: Callable[[RefusedError], None],
    ) -> BorrowRequest | None:
        """Get a connection and pass it to `on_connection`.

        If a connection is idle, that happens at once, and None is returned. Otherwise the request is queued and
        returned. `on_error` is called instead of `on_connection` if the database rejects the login, or no connection
        becomes free in time.
        """
        if not self._queue and (server := self._pop_idle(pool_key)) is not None:
            self.metrics.borrow_latencies.append(0.0)
            on_connection(server)
            return None
        request = BorrowRequest(pool_key, on_connection, on_error, monotonic())
        self._queue.append(request)
        if self._idle or self.open_count < self._get_config().max_connections:
            self._open_needed_connections()
        self._schedule_retry()
        return request

    def fetch_server_parameters(self, pool_key: PoolKey) -> list[bytes]:
        """Return the ParameterStatus messages that the database sends after a login. Raises RefusedError.

        This blocks, so don't call it on the event loop.
        """
        result: Future[list[bytes]] = Future()

        def on_connection(server: PooledConnection) -> None:
            result.set_result(server.server_parameters)
            self.release(server)

        self.loop.call_soon_threadsafe(self.borrow, pool_key, on_connection, result.set_exception)
        return result.result(self._get_config().borrow_timeout_seconds + CONNECT_TIMEOUT_SECONDS)

    def cancel_borrow(self, request: BorrowRequest) -> None:
        if request in self._queue:
            self._queue.remove(request)

    def release(self, server: PooledConnection) -> None:
        """Return a connection to the pool: pass it to a waiting client, keep it idle, or close it."""
        config = self._get_config()
        if self.open_count > config.max_connections or not self._is_reusable(server, config):
            self.discard(server)
            return
        if self._queue:
            now = monotonic()
            request = self._queue[0]
            if request.pool_key != server.pool_key and now - request.requested_at < MAX_BYPASS_SECONDS:
                request = next(
                    (queued for queued in self._queue if queued.pool_key == server.pool_key), request
                )
            if request.pool_key == server.pool_key:
                self._queue.remove(request)
                self.metrics.borrow_latencies.append(now - request.requested_at)
                request.on_connection(server)
                return
        if len(self._idle) < max(1, config.max_idle_connections):
            server.last_used = monotonic()
            self._idle.append(server)
            if self._queue:
                self._open_needed_connections()
        else:
            self.discard(server)

    def discard(self, server: PooledConnection) -> None:
        """Close a connection, which makes room for a waiting client."""
        if server in self._idle:
            self._idle.remove(server)
        self._close_connection(server)
        if self._queue:
            self._open_needed_connections()

    def close_stale_connections(self, idle_seconds: float) -> None:
        """Close idle connections that have been unused for `idle_seconds`, or whose server has changed roles."""
        if not self._idle:
            return  # Return early, because `_get_addresses` would resume paused servers.
        config = self._get_config()
        for server in tuple(self._idle):
            if monotonic() - server.last_used > idle_seconds or not self._is_reusable(server, config):
                self.discard(server)

    def close(self) -> None:
        """Close the idle connections. The others are closed when they are released."""
        for server in tuple(self._idle):
            self.discard(server)

    def _close_connection(self, server: PooledConnection) -> None:
        server.close()
        self.open_count -= 1
        self.open_by_address[server.address] -= 1

    def _is_reusable(self, server: PooledConnection, config: PoolConfig) -> bool:
        return server.init_query == config.init_query and server.address in self._get_addresses(
            server.pool_key.read_only
        )

    def _pop_idle(self, pool_key: PoolKey) -> PooledConnection | None:
        for server in reversed(self._idle):
            if server.pool_key == pool_key:
                if self._is_reusable(server, self._get_config()):
                    self._idle.remove(server)
                    return server
                self.discard(server)
                return self._pop_idle(pool_key)
        return None

    def _open_needed_connections(self) -> None:
        """Start opening a connection for each pool key that clients are waiting for, if the pool has room.

        Opening one connection at a time per key is enough, because most waiting clients get a released connection
        meanwhile.
        """
        config = self._get_config()
        for pool_key in dict.fromkeys(queued.pool_key for queued in self._queue):
            addresses = self._get_addresses(pool_key.read_only)
            if not addresses:
                self._last_failure = "no database is available"
                continue
            if self._connecting[pool_key]:
                continue
            if self.open_count >= config.max_connections and self._idle:
                self._close_connection(self._idle.pop(0))
            if self.open_count >= config.max_connections:
                return
            self.open_count += 1
            self._connecting[pool_key] += 1
            address = random.choice(addresses)
            self.loop.run_in_executor(None, self._open_connection, pool_key, address, config.init_query)

    def _open_connection(self, pool_key: PoolKey, address: Address, init_query: str) -> None:
        """Open a connection and report the result to the event loop. Runs in an executor thread."""
        result: PooledConnection | Exception
        try:
            result = PooledConnection(pool_key, address, init_query)
        except Exception as error:
            # Every error must be reported, or no other connection would ever be opened for this pool key.
            result = error
        self.loop.call_soon_threadsafe(self._on_connect_result, pool_key, result)

    def _on_connect_result(self, pool_key: PoolKey, result: PooledConnection | Exception) -> None:
        self._connecting[pool_key] -= 1
        if isinstance(result, PooledConnection):
            self._last_failure = ""
            self.open_by_address[result.address] += 1
            result.attach(self.loop, self.discard)
            self.release(result)
            if self._queue:
                self._open_needed_connections()
            return
        self.open_count -= 1
        self._last_failure = str(result) or "the database isn't responding"
        if isinstance(result, RefusedError) and result.sqlstate not in TRANSIENT_SQLSTATES:
            message = f"Request returned an error: {result.message}"
            error = RefusedError(result.sqlstate, message, result.hint, result.detail)
            for request in [queued for queued in self._queue if queued.pool_key == pool_key]:
                self._queue.remove(request)
                request.on_error(error)

    def _schedule_retry(self) -> None:
        if self._queue and not self._is_retry_scheduled:
            self._is_retry_scheduled = True
            self.loop.call_later(RETRY_SECONDS, self._expire_and_retry)

    def _expire_and_retry(self) -> None:
        """Fail the requests that have timed out, and try again to connect for the others.

        A request doesn't time out while a connection is being opened for it. A faster lab clock shortens the timeout,
        but not the login.
        """
        self._is_retry_scheduled = False
        cutoff = monotonic() - self._get_config().borrow_timeout_seconds
        for request in [queued for queued in self._queue if queued.requested_at <= cutoff]:
            if request not in self._queue or (self._connecting[request.pool_key] and not self._last_failure):
                continue
            reason = self._last_failure or "all connections are in use"
            self._queue.remove(request)
            request.on_error(
                RefusedError(
                    "53300", "Timed-out waiting to acquire database connection", f"Last cause: {reason}."
                )
            )
        if self._queue:
            self._open_needed_connections()
        self._schedule_retry()
