"""A cluster that may be a secondary cluster of a global database.

On Aurora, the storage replicates to other Regions, not the instances (FACTS 9.2). Here a secondary cluster
has a server that stands for its storage, without clients. It streams from the primary's writer, outside the
quorum, over a link with a lag (see below); the cluster's own instances are readers that stream from it.

    follow_primary  the storage is created, and follows the primary; it needs no instances (FACTS 9.4)
    open_volume     the storage stops following, and its data become the cluster volume for the next writer
    delete          of the base class: a former primary removes all its data before it follows

In `writer.json` the storage is in the writer's place, because the readers stream from it.
"""

from __future__ import annotations

import logging
import os
import selectors
import socket
import threading
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from time import monotonic
from typing import Any

from aurora_lab.emulator.dataplane import power_cut, volume
from aurora_lab.emulator.dataplane.configuration import as_json
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, STORAGE, Birth, Writership, is_storage
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.readers import HOPELESS
from aurora_lab.emulator.dataplane.template import control_value
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError

log = logging.getLogger(__name__)

PROMOTE_SECONDS = 120.0
LOG_BYTES = 1 << 16
"""How much of the end of a storage's log is searched for errors."""
NOBODY = "ANY 1 (rds_global_db_rpo)"
"""A name that no standby has: every commit waits until the setting changes."""
_BY_ITSELF = "::@:"
"""Marks log lines that aren't about a client's connection (`%r:%u@%d` is empty), such as a reader's."""
_RECEIVED = """
    SELECT (greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0')::bigint,
           EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')
"""
_SENT = """
    SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint, r.application_name, coalesce(r.flush_lsn - '0/0', 0)::bigint,
           coalesce(extract(epoch FROM r.flush_lag) * 1000, 0), coalesce(r.backend_xmin::text::bigint, 0)
    FROM (VALUES (1)) AS one LEFT JOIN pg_stat_replication r ON r.application_name LIKE %s
"""


@dataclass(frozen=True, slots=True)
class Origin:
    """Where a secondary cluster gets its data from."""

    writer: Address
    """The address of the primary's writer for tools and servers: the first copy is taken from it."""
    link: Address
    """The address from which the secondary cluster streams the log after that."""
    passfile: str = field(repr=False)
    """The content of the primary's password file: the passwords are copied with the data."""
    limits: Mapping[str, int]
    """The minimum LIMITS of a standby."""


class GlobalPlane(PostgreSqlPlane):
    """Idempotent and restartable, as ClusterPlane is."""

    def origin(self, link: Address) -> Origin:
        """What a secondary cluster needs to follow this one. Raises NotReachableError if no writer runs."""
        layout = self.layout
        writer = layout.writership().writer
        if writer is None:
            raise NotReachableError("The primary cluster has no writer.")
        address = self.servers.need(writer).peer_address
        return Origin(address, link, layout.passfile.read_text(encoding="utf-8"), layout.limits().ever)

    def writer_address(self) -> Address | None:
        """The writer's address as this process reaches it; None where no writer runs."""
        writer = self.layout.writership().writer
        return None if writer is None or is_storage(writer) else self.servers.address(writer)

    def follow_primary(self, spec: InstanceSpec, origin: Origin) -> None:
        """Have the storage `spec` follow the primary, and create it if needed. It may not stream yet.

        Raises ToolError, ServerStartError, ClusterError.
        """
        with self._lock:
            layout, servers, name = self.layout, self.servers, spec.name
            layout.make()
            servers.install_secrets()
            servers.runtime.write(layout.passfile, origin.passfile)
            layout.set_limits(
                {key: max(value, origin.limits[key]) for key, value in layout.limits().now.items()}
            )
            power_cut.forget_copies(servers)
            servers.adopt_spec(spec)
            if not layout.data(name).exists():
                self._copy(name, origin)
            primary = self.servers.primary_conninfo(name, origin.link)
            if servers.find(name) is None:
                servers.start(spec, reader=True, primary=primary)
            else:
                servers.await_ready(name)
                if servers.write_configuration(layout.data(name), name, primary=primary):
                    servers.reload(name)
            layout.set_writership(Writership(name))

    def received(self, storage: str) -> tuple[int, bool]:
        """How many bytes of log the storage has received, and whether it still streams. Raises NotReachableError."""
        ((position, streams),) = self.servers.sessions.rows(storage.lower(), _RECEIVED, seconds=2.0)
        return int(position or 0), bool(streams)

    def sent(self) -> tuple[int, dict[str, tuple[int, float, int]]]:
        """The writer's log position and, by storage, the position that it has confirmed, its lag in
        milliseconds, and the oldest transaction that its readers need. Raises NotReachableError.
        """
        writer = self.layout.writership().writer
        if writer is None:
            raise NotReachableError("The cluster has no writer.")
        rows = self.servers.sessions.rows(writer, _SENT, f"{STORAGE}%", seconds=2.0)
        told = {name: (int(at), float(lag), int(xmin)) for _, name, at, lag, xmin in rows if name is not None}
        return int(rows[0][0]), told

    def hold_commits(self, held: bool) -> bool:
        """Hold back all commits, whatever the storage nodes have, or release them. Returns if it changed."""
        with self._lock:
            wanted = NOBODY if held else self.nodes.synchronous
            writer = self.layout.writership().writer
            if writer is None or self.servers.synchronous == wanted:
                return False
            self.servers.synchronous = wanted
            if self.servers.write_configuration(self.layout.data(writer), writer):
                self.servers.reload(writer)
            return True

    def publish_global(self, known: Mapping[str, Any]) -> None:
        """Replace `global.json`, which `aurora_global_db_status()` reads on every instance."""
        if self.layout.folder.exists():
            self.servers.runtime.write(self.layout.folder / "global.json", as_json(known))

    def is_lost(self, storage: str) -> bool:
        """Whether the storage's log says that it can never follow again, so it must be made again."""
        try:
            with self.layout.log(storage.lower()).open("rb") as file:
                file.seek(max(0, file.seek(0, os.SEEK_END) - LOG_BYTES))
                lines = file.read().decode("utf-8", "replace").splitlines()
        except FileNotFoundError:
            return False
        said = [line for line in lines if _BY_ITSELF in line and HOPELESS.search(line)]
        if said:
            log.warning("the storage %s cannot follow any more: %s", storage, said[-1])
        return bool(said)

    def forget_storage(self, storage: str) -> None:
        """Remove the storage's files: they are made anew when it next follows a primary."""
        with self._lock:
            name = storage.lower()
            self.servers.kill(name)
            self.servers.discard(self.layout.data(name))
            self.layout.log(name).unlink(missing_ok=True)

    def stop_writer(self, writer: str, seconds: float) -> int:
        """Stop the writer once all log is sent. Returns its last record's position. Raises ToolError."""
        name = writer.lower()
        self.nodes.release(name)
        self.servers.stop(name, "fast", seconds)
        self.servers.kill(name)
        runtime, layout = self.servers.runtime, self.layout
        data = str(layout.data(name))
        control = runtime.tool(layout.folder, "pg_controldata", "-D", data, env={"LC_ALL": "C"})
        high, low = control_value(control, "Latest checkpoint location").split("/")
        return (int(high, 16) << 32) + int(low, 16)

    def open_volume(self, storage: InstanceSpec) -> None:
        """Make the storage's data the cluster volume, which has no writer yet.

        Raises ClusterError, NotReachableError, ServerStartError.
        """
        with self._lock:
            layout, servers, name = self.layout, self.servers, storage.name
            if not layout.seed.exists() or layout.data(name).exists():
                self._open_storage(storage)
                servers.discard(layout.seed)
                # No log leads from the template to this volume, so no reader can be made from the template.
                layout.set_birth(Birth(servers.template.ensure(), ""))
                # Flushed, because no backup has the volume until the next writer opens it.
                servers.runtime.flush(layout.data(name))
                volume.keep_volume(servers, name)
            layout.set_writership(Writership())
            servers.synchronous = self.nodes.synchronous
            servers.runtime.remove_tree(layout.side(name))
            servers.sweep(*layout.instances.glob(f"{name}.log*"))

    def _open_storage(self, storage: InstanceSpec) -> None:
        """Promote the storage to a new timeline: its log can't be mistaken for the former primary's."""
        if not self.servers.open_standby(storage, PROMOTE_SECONDS):
            raise ClusterError(f"The storage was not opened within {PROMOTE_SECONDS:g} s.")
        self.servers.stop(storage.name)
        self.servers.kill(storage.name)

    def _copy(self, name: str, origin: Origin) -> None:
        layout, runtime = self.layout, self.servers.runtime
        self.servers.sweep(*layout.rubbish(layout.data(name)))
        copying = layout.new(layout.data(name))
        options = ["--checkpoint=fast", "--wal-method=stream", "--no-sync", "--no-manifest"]
        source = self.servers.primary_conninfo(name, origin.writer)
        runtime.tool(layout.folder, "pg_basebackup", "-D", str(copying), "-d", source, *options)
        runtime.write(copying / STANDBY_SIGNAL, "")
        copying.rename(layout.data(name))


# The link that brings the log from one Region to another: it has a lag, and it can be cut.
#
# A secondary cluster's storage streams from the primary's writer through this link. Log arrives later by the lag; log
# that is under way when the link is cut, or when the source Region fails, never arrives. So a failover loses as much
# as a real one. Only the stream lags, not a standby's first few messages.

CHUNK = 1 << 16
MOST_UNDER_WAY = 64 << 20
"""The maximum bytes under way. Then the writer's log has to wait, but no commit waits for the link."""
LOOK_SECONDS = 0.1
"""The time after which a change of the lag takes effect at the latest."""
_STREAM = b"START_REPLICATION"


class _Connection:
    """A standby's connection to the writer."""

    def __init__(self, standby: socket.socket, writer: socket.socket) -> None:
        self.standby, self.writer = standby, writer
        for each in (standby, writer):
            each.setblocking(False)
            each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.streams = False
        self.ended = False
        """The writer has closed its end."""
        self._under_way: deque[tuple[float, memoryview]] = deque()
        self._bytes = 0

    @property
    def full(self) -> bool:
        return self._bytes > MOST_UNDER_WAY

    def from_standby(self) -> bool:
        """Pass on the standby's messages; False when it has disconnected."""
        chunk = _received(self.standby)
        if chunk is None:
            return True
        if _STREAM in chunk:
            self.streams = True
        # The messages are small, so the writer's side always has room for them.
        with suppress(BlockingIOError):
            self.writer.sendall(chunk)
        return bool(chunk)

    def from_writer(self, hold: Callable[[], float]) -> None:
        chunk = _received(self.writer)
        if chunk:
            self._under_way.append((monotonic() + (hold() if self.streams else 0.0), memoryview(chunk)))
            self._bytes += len(chunk)
        elif chunk is not None:
            self.ended = True

    def deliver(self, lag: float) -> float | None:
        """Send the standby all data that are due; the seconds until more may be due, or None at the end."""
        now = monotonic()
        while self._under_way:
            sent_at, chunk = self._under_way[0]
            due = sent_at + (lag if self.streams else 0.0)
            if due > now:
                return due - now
            try:
                sent = self.standby.send(chunk)
            except BlockingIOError:
                return 0.01
            self._bytes -= sent
            if sent < len(chunk):
                self._under_way[0] = (sent_at, chunk[sent:])
            else:
                self._under_way.popleft()
        return None if self.ended else LOOK_SECONDS

    def close(self) -> None:
        self.standby.close()
        self.writer.close()


class Link:
    """Passes the log on in one direction, in its own thread. `writer` returns its present source, if any."""

    def __init__(self, host: str, writer: Callable[[], Address | None], lag: float) -> None:
        """Listen on a free port of `host`. Raises OSError."""
        self.lag: float | None = lag
        """Seconds; None while the link is cut."""
        self.hold: Callable[[], float] = lambda: 0.0
        """The seconds for which log that is sent now waits, on top of the lag."""
        self._writer = writer
        self._listening = socket.create_server((host, 0))
        self._listening.setblocking(False)
        self.address: Address = self._listening.getsockname()[:2]
        self._selector = selectors.DefaultSelector()
        self._connections: set[_Connection] = set()
        self._closing = False
        self._thread = threading.Thread(target=self._run, name=f"link {self.address[1]}", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._closing = True
        self._thread.join(5.0)

    def _run(self) -> None:
        with self._selector, self._listening:
            while not self._closing:
                try:
                    self._pass()
                except OSError:
                    log.exception("the link at %s:%d has trouble", *self.address)
                    self._drop(*self._connections)
            self._drop(*self._connections)

    def _pass(self) -> None:
        lag = self.lag
        if lag is None:
            # New connections get no answer, as on a network that is cut.
            self._drop(*self._connections)
            with suppress(KeyError):
                self._selector.unregister(self._listening)
            threading.Event().wait(LOOK_SECONDS)
            return
        with suppress(KeyError):
            self._selector.register(self._listening, selectors.EVENT_READ)
        wait = LOOK_SECONDS
        for connection in list(self._connections):
            try:
                left = connection.deliver(lag)
            except OSError:
                left = None
            if left is None:
                self._drop(connection)
            else:
                wait = min(wait, left)
                self._listen_to_writer(connection)
        for key, _ in self._selector.select(wait):
            if key.data is None:
                self._accept()
            elif key.data in self._connections:
                self._hear(key.data, key.fileobj)

    def _hear(self, connection: _Connection, said_by: object) -> None:
        try:
            if said_by is connection.writer:
                connection.from_writer(self.hold)
            elif not connection.from_standby():
                self._drop(connection)
        except OSError:
            self._drop(connection)

    def _listen_to_writer(self, connection: _Connection) -> None:
        """Read from the writer, unless too much is under way, or its stream has ended."""
        wanted = not (connection.full or connection.ended)
        if wanted != (connection.writer in self._selector.get_map()):
            if wanted:
                self._selector.register(connection.writer, selectors.EVENT_READ, connection)
            else:
                self._selector.unregister(connection.writer)

    def _accept(self) -> None:
        try:
            standby, _ = self._listening.accept()
        except BlockingIOError:
            return
        address = self._writer()
        try:
            writer = socket.create_connection(address, 1.0) if address is not None else None
        except OSError:
            writer = None
        if writer is None:
            standby.close()
            return
        connection = _Connection(standby, writer)
        self._connections.add(connection)
        for each in (standby, writer):
            self._selector.register(each, selectors.EVENT_READ, connection)

    def _drop(self, *connections: _Connection) -> None:
        for connection in connections:
            self._connections.discard(connection)
            for each in (connection.standby, connection.writer):
                with suppress(KeyError, ValueError):
                    self._selector.unregister(each)
            connection.close()


def _received(source: socket.socket) -> bytes | None:
    """The bytes received: empty at the end of the stream, None while there are none."""
    try:
        return source.recv(CHUNK)
    except BlockingIOError:
        return None
