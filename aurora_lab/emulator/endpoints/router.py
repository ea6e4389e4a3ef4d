"""The router: accepts PostgreSQL's clients, and connects each to the instance of its server name.

A client that sends no server name is identified by the address that it connects to (see `addresses`).

TLS is end to end: the router reads the server name in the client's hello and passes all bytes on. A name is
resolved when a connection opens; an open connection stays with its instance (FACTS 3.9, 3.19).

A thread opens connections (asyncio, see `doorway`); a process moves the bytes of open ones (see `PumpProcess`).
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import logging
import socket
import ssl
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from pathlib import Path

from aurora_lab.emulator.endpoints.addresses import EVERYWHERE, LOOPBACK, Addresses, Door, listen
from aurora_lab.emulator.endpoints.dns import Resolver
from aurora_lab.emulator.endpoints.doorway import Doorway
from aurora_lab.emulator.endpoints.pump import PumpProcess, PumpThread, new_pump
from aurora_lab.emulator.endpoints.refusal import Refusal, refusal_context
from aurora_lab.emulator.runtime.timeouts import load_factor

OPENING_SECONDS = 15.0
"""How long a client may take for its opening."""
SERVER_SECONDS = 60.0
"""How long an instance may take to answer; PostgreSQL's own limit for a login (authentication_timeout)."""
OPENING_AT_ONCE = 512
"""Connections opened at the same time; more wait in the system's queue. This limits memory and files."""
ANSWER_SECONDS = 10.0
"""How long other threads wait for the router's own, which answers in milliseconds; longer on a busy machine."""
OUT_OF_FILES_SECONDS = 0.1
"""How long to wait if the process has no file descriptor left to accept a connection."""
FILES_WANTED = 65536
"""The limit of open files that the process asks for: an open connection takes two or more."""
MACOS_FILES = 10240
"""The most that macOS grants, whatever limit it reports. It begins with 256, enough for 100 connections."""

log = logging.getLogger(__name__)


class PortTakenError(OSError):
    """The router cannot listen on a port. The message says which and what to do."""


@dataclass(frozen=True, slots=True)
class Statistics:
    """The router's connections since it started."""

    open: Mapping[str, int]
    """Open connections by instance."""
    opening: int
    """Connections that are being opened."""
    accepted: int
    refused: Mapping[str, int]
    """Refused connections by reason, see `refusal.Reason`."""


class Router:
    """Routes PostgreSQL connections by server name.

    `backends()` returns host and port of every instance's server, for cancel requests, which name none.
    `certificate` and `key` are PEM files for the endpoints' names, for refusals; `context_for(server_name)`
    may return a context that fits a name better (see `Authority.context_for`). `ready(instance)` returns
    whether an instance may be connected to now; until then, the client waits. `connected(name, instance,
    asked)` is called for every open connection, with its request's time. `by_port` has endpoints for clients
    that use none of Aurora's names. `resolver` and callables are used from the router's thread.
    """

    def __init__(
        self,
        resolver: Resolver,
        backends: Callable[[], Iterable[tuple[str, int]]],
        certificate: Path,
        key: Path,
        *,
        context_for: Callable[[str | None], ssl.SSLContext] | None = None,
        ready: Callable[[str], bool] = lambda _instance: True,
        connected: Callable[[str, str, datetime], None] = lambda _name, _instance, _asked: None,
        by_port: Mapping[int, str] | None = None,
        opening_seconds: float = OPENING_SECONDS,
        server_seconds: float = SERVER_SECONDS,
    ) -> None:
        self._resolver = resolver
        self._backends = backends
        self._certificate = certificate
        self._key = key
        self._context_for = context_for
        self._ready = ready
        self._connected = connected
        self._by_port = by_port or {}
        self._opening_seconds = opening_seconds
        self._server_seconds = server_seconds
        self._lock = threading.Lock()
        self._accepted = 0
        self._refused: Counter[str] = Counter()
        self._opening: set[asyncio.Task[bool]] = set()
        self._paused = False
        self._listeners: list[socket.socket] = []
        self._host = ""
        self._addresses = Addresses(self._opened_for, self._close)
        self._names: dict[socket.socket, str] = {}
        """The names of the listeners that belong to one endpoint."""
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._pump: PumpThread | PumpProcess | None = None
        self._doorway: Doorway | None = None

    def start(self, host: str = "127.0.0.1", port: int = 0) -> int:
        """Listen on `host` and `port` (0: any free one); return the port.

        Raises PortTakenError, or OSError where the certificate cannot be read.
        """
        if self._loop is not None:
            raise RuntimeError("The router runs already.")
        default = refusal_context(self._certificate, self._key)
        listener = _listen(host, port)
        raise_file_limit()
        self._host = host
        self._pump = new_pump()
        self._doorway = Doorway(
            resolver=self._resolver,
            backends=self._backends,
            context_for=self._context_for or (lambda _name: default),
            admit=self._pump.add,
            ready=self._ready,
            ports=self.ports,
            by_port=self._by_port,
            connected=self._connected,
            refused=self._count_refused,
            opening_seconds=self._opening_seconds,
            server_seconds=self._server_seconds,
        )
        # Not the default loop, which on Windows can't give its sockets to another thread.
        loop = asyncio.SelectorEventLoop()
        self._loop = loop
        self._thread = threading.Thread(target=loop.run_forever, name="aurora-lab-doorway", daemon=True)
        self._thread.start()
        port = self._serve(loop, listener)
        self._resolver.zone.watch(self._names_changed)
        self._names_changed()
        return port

    def listen(self, port: int) -> int:
        """Listen on one more port of the same host; return the port.

        Raises PortTakenError. If the router already listens on the port, nothing changes.
        """
        if self._loop is None:
            raise RuntimeError("The router does not run.")
        if port and port in self.ports():
            return port
        return self._serve(self._loop, _listen(self._host, port))

    def ports(self) -> tuple[int, ...]:
        return tuple(listener.getsockname()[1] for listener in self._listeners)

    def addresses(self) -> dict[str, str]:
        """Every endpoint's name, with its own address or, without one, the router's."""
        return {name: address for name, (address, _) in self.doors().items()}

    def doors(self) -> dict[str, Door]:
        """Every endpoint's name, with the address and port that lead there even if a client sends no name."""

        async def look() -> dict[str, Door]:
            self._follow()
            found = {}
            for name, record in self._resolver.zone.records().items():
                host, port = self._addresses.door(name, self._own_door())
                # MySQL's clients expect their own port.
                own = record.port if record.greets and record.port in self._addresses.ports(name) else port
                found[name] = (host, own or port)
            return dict(sorted(found.items()))

        if self._loop is None:
            return {}
        return asyncio.run_coroutine_threadsafe(look(), self._loop).result(ANSWER_SECONDS * load_factor())

    def redirects(self) -> dict[str, tuple[int, int]]:
        """MySQL's endpoints without an address of their own: the port that clients ask for, and the endpoint's own."""
        records = self._resolver.zone.records()
        return {
            name: (record.port, port)
            for name, (address, port) in self.doors().items()
            if (record := records.get(name))
            and record.greets
            and record.port
            and address == self._own_door()[0]
        }

    def statistics(self) -> Statistics:
        """The router's statistics. May be called from any thread while the router runs."""
        with self._lock:
            accepted, refused = self._accepted, dict(self._refused)
        return Statistics(self._pump.open() if self._pump else {}, len(self._opening), accepted, refused)

    def abandon(self, instance: str) -> None:
        """Let an instance vanish: its clients' connections stay open, and nobody answers, until `release`."""
        if self._pump is not None:
            self._pump.abandon(instance)
            self._pump.open()  # its answer shows that this is done

    def release(self, instance: str) -> None:
        if self._pump is not None:
            self._pump.release(instance)

    @property
    def pump_pid(self) -> int | None:
        """The id of the process that moves the bytes; None if it is this one, or there is none now."""
        return self._pump.pid if isinstance(self._pump, PumpProcess) else None

    def close(self) -> None:
        """Close every port and connection, and end the threads. A second call does nothing."""
        loop, self._loop = self._loop, None
        if loop is None or self._thread is None or self._pump is None:
            return
        asyncio.run_coroutine_threadsafe(self._end(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        self._thread.join()
        loop.close()
        self._pump.close()

    async def _end(self) -> None:
        self._pause()
        self._addresses.follow({}, self._own_door())
        for listener in self._listeners:
            listener.close()
        self._listeners.clear()
        tasks = list(self._opening)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _serve(self, loop: asyncio.AbstractEventLoop, listener: socket.socket) -> int:
        port: int = listener.getsockname()[1]
        self._listeners.append(listener)
        loop.call_soon_threadsafe(self._resume)
        return port

    def _all(self) -> list[socket.socket]:
        return [*self._listeners, *self._names]

    def _names_changed(self) -> None:
        if (loop := self._loop) is not None:
            with contextlib.suppress(RuntimeError):  # it has ended meanwhile
                loop.call_soon_threadsafe(self._follow)

    def _follow(self) -> None:
        """Listen for each endpoint that exists now."""
        if self._loop is None:
            return
        ports, records = self.ports(), self._resolver.zone.records()
        own = {name: {port for port in ports if port == record.port} for name, record in records.items()}
        self._addresses.follow(own, self._own_door())

    def _own_door(self) -> Door:
        return LOOPBACK if self._host == EVERYWHERE else self._host, self.ports()[0]

    def _opened_for(self, listener: socket.socket, name: str) -> None:
        self._names[listener] = name
        if not self._paused:
            asyncio.get_running_loop().add_reader(listener, self._accept, listener)

    def _close(self, listener: socket.socket) -> None:
        del self._names[listener]
        asyncio.get_running_loop().remove_reader(listener)

    def _resume(self) -> None:
        self._paused = False
        for listener in self._all():
            asyncio.get_running_loop().add_reader(listener, self._accept, listener)

    def _pause(self) -> None:
        """Accept no more connections; they wait in the system's queue."""
        self._paused = True
        for listener in self._all():
            asyncio.get_running_loop().remove_reader(listener)

    def _accept(self, listener: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        if len(self._opening) >= OPENING_AT_ONCE:
            self._pause()
            return
        try:
            client, _ = listener.accept()
        except OSError as error:
            if error.errno in (errno.EMFILE, errno.ENFILE):
                log.warning("No file descriptor is left for a new connection; see `ulimit -n`.")
                self._pause()
                loop.call_later(OUT_OF_FILES_SECONDS, self._resume)
            return
        with self._lock:
            self._accepted += 1
        assert self._doorway is not None
        task = loop.create_task(self._doorway.serve(client, self._names.get(listener)))
        # The loop itself keeps only weak references to its tasks.
        self._opening.add(task)
        task.add_done_callback(partial(self._opened, client))

    def _opened(self, client: socket.socket, task: asyncio.Task[bool]) -> None:
        self._opening.discard(task)
        if task.cancelled():
            client.close()
        elif error := task.exception():
            client.close()
            log.error("A connection could not be opened, by an error of the router.", exc_info=error)
        elif not task.result():
            client.close()
        if self._paused and self._loop is not None:
            self._resume()

    def _count_refused(self, refused: Refusal) -> None:
        with self._lock:
            self._refused[refused.reason] += 1


def _listen(host: str, port: int) -> socket.socket:
    try:
        return listen(host, port)
    except OSError as error:
        raise PortTakenError(
            f"The router cannot listen on port {port} of {host} ({error.strerror}). "
            "Choose another port, or end the program that has it."
        ) from error


def raise_file_limit() -> None:
    """Raise this process's limit of open files as far as the system allows, up to `FILES_WANTED`."""
    if sys.platform == "win32":
        return
    import resource  # noqa: PLC0415 - not on Windows

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = FILES_WANTED if hard == resource.RLIM_INFINITY else min(FILES_WANTED, hard)
    for limit in (wanted, min(wanted, MACOS_FILES)):
        if soft == resource.RLIM_INFINITY or soft >= limit:
            return
        with contextlib.suppress(OSError, ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
            return
    log.debug("The limit of open files stays at %d.", soft)
