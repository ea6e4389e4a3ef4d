"""The router: accepts database connections, and forwards each to the instance that its endpoint resolves to.

The endpoint is the TLS server name (SNI). If a client sends none, the address that it connects to identifies the
endpoint (see `addresses.py`).

TLS is end to end: the router reads the server name from the ClientHello and forwards all bytes unchanged. A name is
resolved when a connection opens, and an open connection stays with its instance (FACTS 3.9, 3.19).

An asyncio thread handles handshakes (`Connector`). A separate process forwards established connections
(`ForwarderProcess`).
"""

import asyncio
import contextlib
import errno
import logging
import resource
import socket
import ssl
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from pathlib import Path

from aurora_lab.common.timeouts import load_factor
from aurora_lab.emulator.endpoints.addresses import (
    ALL_INTERFACES,
    LOOPBACK,
    EndpointListeners,
    SocketAddress,
    create_listener,
)
from aurora_lab.emulator.endpoints.connector import Connector
from aurora_lab.emulator.endpoints.dns import Resolver
from aurora_lab.emulator.endpoints.forwarder import ForwarderThread
from aurora_lab.emulator.endpoints.forwarder_process import ForwarderProcess, create_forwarder
from aurora_lab.emulator.endpoints.outages import Outages
from aurora_lab.emulator.endpoints.refusal import Refusal, RefusalReason, create_refusal_context

HANDSHAKE_TIMEOUT_SECONDS = 15.0
BACKEND_TIMEOUT_SECONDS = 60.0
"""How long an instance may take to respond. It equals PostgreSQL's authentication_timeout."""
MAX_CONCURRENT_HANDSHAKES = 512
"""Limits memory and file descriptors. Further connections wait in the listen backlog."""
LOOP_CALL_TIMEOUT_SECONDS = 10.0
"""How long other threads wait for the event loop, which usually takes milliseconds. Scaled by the load factor."""
ACCEPT_RETRY_SECONDS = 0.1
"""How long to wait if the process has no file descriptor left to accept a connection."""
OUTAGE_POLL_SECONDS = 0.02
"""How often to check whether an endpoint that doesn't accept connections should do so again."""
RECENT_CHANGE_SECONDS = 10.0
"""Outages are polled less often after this long without a change. It is longer than a DNS TTL."""
QUIET_OUTAGE_POLL_SECONDS = 0.5
IN_FLIGHT_SECONDS = 0.2
"""How long a vanishing instance can still respond to the requests that it has received. Scaled by the load factor."""
OPEN_FILES_LIMIT = 65536
"""The RLIMIT_NOFILE that the process requests. Each open connection takes at least two descriptors."""
MACOS_MAX_OPEN_FILES = 10240
"""The highest limit that macOS grants, even if it reports more. The default limit there, 256, allows about 100
connections.
"""

log = logging.getLogger(__name__)


class PortTakenError(OSError):
    """The router cannot listen on a port. The message names the port and says what to do."""


@dataclass(frozen=True, slots=True)
class RouterStatistics:
    """Connection counts since the router started."""

    open: Mapping[str, int]
    """Open connections by instance."""
    handshaking: int
    """Connections whose handshake is in progress."""
    refused: Mapping[str, int]
    """Refused connections by reason, see `refusal.RefusalReason`."""


class Router:
    """Routes database connections by server name."""

    def __init__(
        self,
        resolver: Resolver,
        backends: Callable[[], Iterable[SocketAddress]],
        certificate: Path,
        key: Path,
        *,
        tls_context: Callable[[str | None], ssl.SSLContext] | None = None,
        is_ready: Callable[[str], bool] = lambda _instance: True,
        on_connect: Callable[[str, str, datetime], None] = lambda _name, _instance, _requested_at: None,
        endpoints_by_port: Mapping[int, str] | None = None,
        handshake_timeout: float = HANDSHAKE_TIMEOUT_SECONDS,
        backend_timeout: float = BACKEND_TIMEOUT_SECONDS,
    ) -> None:
        """Configure the router. It doesn't listen until `start`.

        - `backends()` returns every server's address. Cancel requests name no instance, so they go to every server.
        - `certificate` and `key` are PEM files for the endpoints' names, used to refuse TLS clients.
        - `tls_context(server_name)` may return a context for that name (`CertificateAuthority.tls_context`).
        - `is_ready(instance)` returns whether an instance accepts connections now. Until it does, the client waits.
        - `on_connect(name, instance, requested_at)` is called for every established connection.
        - `endpoints_by_port` gives the endpoint for clients that use none of Aurora's host names.

        `resolver` and the callbacks are called from the router's thread.
        """
        self._resolver = resolver
        self._certificate = certificate
        self._key = key
        self._tls_context = tls_context
        self._lock = threading.Lock()
        self._refused: Counter[str] = Counter()
        self._handshakes: set[asyncio.Task[bool]] = set()
        self._paused = False
        self._listeners: list[socket.socket] = []
        self._host = ""
        self._endpoint_listeners = EndpointListeners(self._register_listener, self._unregister_listener)
        self._endpoint_by_listener: dict[socket.socket, str] = {}
        """The listeners that are dedicated to one endpoint, each with that endpoint's name."""
        self._outages = Outages(resolver)
        self.on_client: Callable[[socket.socket, str], None] = lambda _client, _instance: None
        """Gets each established connection's socket and instance, in the router's thread."""
        self._outage_poll: asyncio.TimerHandle | None = None
        self._changed_at = 0.0
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._forwarder: ForwarderThread | ForwarderProcess | None = None
        self._create_connector = partial(
            Connector,
            resolver=resolver,
            outages=self._outages,
            backends=backends,
            is_ready=is_ready,
            ports=self.ports,
            endpoints_by_port=endpoints_by_port or {},
            on_connect=on_connect,
            on_refusal=self._on_refusal,
            handshake_timeout=handshake_timeout,
            backend_timeout=backend_timeout,
        )
        self._connector: Connector | None = None

    def start(self, host: str = "127.0.0.1", port: int = 0) -> int:
        """Listen on `host` and `port` (0 picks a free one), and return the port.

        Raise PortTakenError, or OSError if the certificate cannot be read.
        """
        if self._loop is not None:
            raise RuntimeError("The router is already running.")
        default_context = create_refusal_context(self._certificate, self._key)
        listener = _listen(host, port)
        increase_open_files_limit()
        self._host = host
        self._forwarder = forwarder = create_forwarder()

        def forward(client: socket.socket, server: socket.socket, instance: str) -> None:
            self.on_client(client, instance)
            forwarder.add_connection(client, server, instance)

        self._connector = self._create_connector(
            tls_context=self._tls_context or (lambda _name: default_context),
            forward=forward,
        )
        loop = asyncio.SelectorEventLoop()
        self._loop = loop
        self._thread = threading.Thread(target=loop.run_forever, name="aurora-lab-router", daemon=True)
        self._thread.start()
        port = self._add_listener(loop, listener)
        self._resolver.zone.set_change_callback(self._on_zone_change)
        self._on_zone_change()
        return port

    def listen(self, port: int) -> int:
        """Listen on one more port of the same host, and return the port.

        Do nothing if the router already listens on it. Raise PortTakenError.
        """
        if self._loop is None:
            raise RuntimeError("The router is not running.")
        if port and port in self.ports():
            return port
        return self._add_listener(self._loop, _listen(self._host, port))

    def ports(self) -> tuple[int, ...]:
        return tuple(listener.getsockname()[1] for listener in self._listeners)

    def ip_addresses(self) -> dict[str, str]:
        """Map each endpoint's name to its dedicated IP address, or to the router's if it has none."""
        return {name: address for name, (address, _) in self.socket_addresses().items()}

    def socket_addresses(self) -> dict[str, SocketAddress]:
        """Map each endpoint's name to the address and port that reach it even without a TLS server name."""

        async def collect() -> dict[str, SocketAddress]:
            self._sync_listeners()
            addresses = {}
            for name, record in self._resolver.zone.records().items():
                host, port = self._endpoint_listeners.socket_address(name, self._main_address())
                # MySQL clients expect the endpoint's configured port.
                endpoint_port = (
                    record.port
                    if record.server_speaks_first
                    and record.port in self._endpoint_listeners.listening_ports(name)
                    else port
                )
                addresses[name] = (host, endpoint_port or port)
            return dict(sorted(addresses.items()))

        if self._loop is None:
            return {}
        return asyncio.run_coroutine_threadsafe(collect(), self._loop).result(
            LOOP_CALL_TIMEOUT_SECONDS * load_factor()
        )

    def port_redirects(self) -> dict[str, tuple[int, int]]:
        """Map each MySQL endpoint without a dedicated IP address to its configured port and its actual port."""
        records = self._resolver.zone.records()
        return {
            name: (record.port, port)
            for name, (address, port) in self.socket_addresses().items()
            if (record := records.get(name))
            and record.server_speaks_first
            and record.port
            and address == self._main_address()[0]
        }

    def statistics(self) -> RouterStatistics:
        """Return the connection counts. Any thread may call this while the router runs."""
        with self._lock:
            refused = dict(self._refused)
        return RouterStatistics(
            self._forwarder.count_connections() if self._forwarder else {},
            len(self._handshakes),
            refused,
        )

    def blackhole(self, instance: str) -> None:
        """Simulate a vanished instance: its clients stay connected but get no response, until `end_blackhole`.

        Requests are dropped a moment before responses. So a busy client always ends up with unacknowledged data, which
        keepalives don't detect, unless its statement was blocked.
        """
        self._outages.begin_vanish(instance)
        if self._forwarder is not None:
            self._forwarder.drop_requests(instance)
            time.sleep(IN_FLIGHT_SECONDS * load_factor())
            self._forwarder.blackhole(instance)
            self._forwarder.count_connections()  # wait for a round trip, which ensures that the blackhole is in effect

    def end_blackhole(self, instance: str) -> None:
        """Reset the client connections that `blackhole` left hanging."""
        self._outages.end_vanish(instance)
        if self._forwarder is not None:
            self._forwarder.end_blackhole(instance)

    def hold_outage(self, writer_endpoint: str, seconds: float) -> None:
        """Keep a cluster's writer unreachable for `seconds` from when it next goes down. With 0, stop doing so."""
        self._outages.hold(writer_endpoint, seconds)

    def refresh_listeners(self) -> None:
        """Wait until the endpoints' dedicated addresses reflect a fault that was just injected or undone."""
        self.socket_addresses()

    @property
    def forwarder_pid(self) -> int | None:
        """The id of the forwarder's process, or None if it runs in a thread or isn't running."""
        return self._forwarder.pid if isinstance(self._forwarder, ForwarderProcess) else None

    def close(self) -> None:
        """Close every port and connection, and stop the threads. A second call does nothing."""
        loop, self._loop = self._loop, None
        if loop is None or self._thread is None or self._forwarder is None:
            return
        asyncio.run_coroutine_threadsafe(self._shutdown(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        self._thread.join()
        loop.close()
        self._outages.end_vanish()
        self._forwarder.close()

    async def _shutdown(self) -> None:
        self._pause_accepting()
        self._endpoint_listeners.sync({}, self._main_address())
        for listener in self._listeners:
            listener.close()
        self._listeners.clear()
        tasks = list(self._handshakes)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _add_listener(self, loop: asyncio.AbstractEventLoop, listener: socket.socket) -> int:
        port: int = listener.getsockname()[1]
        self._listeners.append(listener)
        loop.call_soon_threadsafe(self._resume_accepting)
        return port

    def _all_listeners(self) -> list[socket.socket]:
        return [*self._listeners, *self._endpoint_by_listener]

    def _on_zone_change(self) -> None:
        self._outages.begin_holds()
        if (loop := self._loop) is not None:
            with contextlib.suppress(RuntimeError):  # the loop has been closed meanwhile
                loop.call_soon_threadsafe(self._sync_listeners)

    def _sync_listeners(self) -> None:
        """Open and close dedicated listeners to match the zone's endpoints."""
        if self._loop is None:
            return
        ports = self.ports()
        records = self._resolver.zone.records()
        ports_by_name = {
            name: {port for port in ports if port == record.port} for name, record in records.items()
        }
        self._endpoint_listeners.sync(ports_by_name, self._main_address())
        self._changed_at = time.monotonic()
        self._outages.probe_all()
        self._update_listener_states()

    def _update_listener_states(self) -> None:
        """Refuse, drop or accept on each dedicated address, and check again later unless all accept."""
        if self._outage_poll is not None:
            self._outage_poll.cancel()
        if self._loop is None:
            return
        self._outages.probe_down()
        is_accepting = [
            self._endpoint_listeners.set_state(name, self._outages.listener_state(name), self._main_address())
            for name in self._resolver.zone.records()
        ]
        if not all(is_accepting):
            is_recent = time.monotonic() < self._changed_at + RECENT_CHANGE_SECONDS
            self._outage_poll = asyncio.get_running_loop().call_later(
                OUTAGE_POLL_SECONDS if is_recent else QUIET_OUTAGE_POLL_SECONDS, self._update_listener_states
            )

    def _main_address(self) -> SocketAddress:
        return LOOPBACK if self._host == ALL_INTERFACES else self._host, self.ports()[0]

    def _register_listener(self, listener: socket.socket, name: str) -> None:
        self._endpoint_by_listener[listener] = name
        if not self._paused:
            asyncio.get_running_loop().add_reader(listener, self._accept, listener)

    def _unregister_listener(self, listener: socket.socket) -> None:
        if self._endpoint_by_listener.pop(listener, None) is not None:
            asyncio.get_running_loop().remove_reader(listener)

    def _resume_accepting(self) -> None:
        self._paused = False
        for listener in self._all_listeners():
            asyncio.get_running_loop().add_reader(listener, self._accept, listener)

    def _pause_accepting(self) -> None:
        """Stop accepting connections. New ones wait in the listen backlog."""
        self._paused = True
        for listener in self._all_listeners():
            asyncio.get_running_loop().remove_reader(listener)

    def _accept(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        if len(self._handshakes) >= MAX_CONCURRENT_HANDSHAKES:
            self._pause_accepting()
            return
        try:
            client, _ = listener.accept()
        except OSError as error:
            if error.errno in (errno.EMFILE, errno.ENFILE):
                log.warning("No file descriptor is left for a new connection; see `ulimit -n`.")
                self._pause_accepting()
                loop.call_later(ACCEPT_RETRY_SECONDS, self._resume_accepting)
            return
        assert self._connector is not None
        task = loop.create_task(
            self._connector.connect_client(client, self._endpoint_by_listener.get(listener))
        )
        # The loop itself keeps only weak references to its tasks.
        self._handshakes.add(task)
        task.add_done_callback(partial(self._on_handshake_done, client))

    def _on_handshake_done(self, client: socket.socket, task: asyncio.Task[bool]) -> None:
        self._handshakes.discard(task)
        if task.cancelled():
            client.close()
        elif error := task.exception():
            client.close()
            log.error("Unexpected error in the router while opening a connection.", exc_info=error)
        elif not task.result():
            client.close()
        if self._paused and self._loop is not None:
            self._resume_accepting()

    def _on_refusal(self, refusal: Refusal) -> None:
        with self._lock:
            self._refused[refusal.reason] += 1
        # A server may have stopped since the zone last changed.
        is_due = time.monotonic() > self._changed_at + OUTAGE_POLL_SECONDS
        if refusal.reason is RefusalReason.NOT_ACCEPTING and is_due:
            self._sync_listeners()


def _listen(host: str, port: int) -> socket.socket:
    try:
        return create_listener(host, port)
    except OSError as error:
        raise PortTakenError(
            f"The router cannot listen on port {port} of {host} ({error.strerror}). "
            "Choose another port, or stop the program that is using this one."
        ) from error


def increase_open_files_limit() -> None:
    """Increase this process's limit of open files as far as the system allows, up to `OPEN_FILES_LIMIT`."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    target = OPEN_FILES_LIMIT if hard == resource.RLIM_INFINITY else min(OPEN_FILES_LIMIT, hard)
    for limit in (target, min(target, MACOS_MAX_OPEN_FILES)):
        if soft == resource.RLIM_INFINITY or soft >= limit:
            return
        with contextlib.suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
            return
    log.debug("Could not raise the limit of open files above %d.", soft)
