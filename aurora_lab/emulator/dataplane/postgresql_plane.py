"""The data plane of a cluster of PostgreSQL servers, with the storage nodes that their commits wait for."""

from __future__ import annotations

import logging
import math
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

from aurora_lab.emulator.dataplane import own_sql, power_cut, promotion, readers, volume
from aurora_lab.emulator.dataplane.archive import Archive
from aurora_lab.emulator.dataplane.backup import Backup
from aurora_lab.emulator.dataplane.cluster_servers import Notes
from aurora_lab.emulator.dataplane.configuration import as_json, parameters_text
from aurora_lab.emulator.dataplane.connections import ADMINISTRATOR
from aurora_lab.emulator.dataplane.layout import Layout, Writership
from aurora_lab.emulator.dataplane.parameters import accepted, limits_of
from aurora_lab.emulator.dataplane.plane import ClusterPlane, Watch, measure, measure_quiet
from aurora_lab.emulator.dataplane.quorum import VolumeStatus, positions
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.template import Template
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    Master,
    Measurement,
    NotReachableError,
    ParameterError,
    Source,
    TopologyRow,
)
from aurora_lab.emulator.dataplane.volume import Pages
from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.later import psycopg
from aurora_lab.emulator.runtime.patience import wait_until


class PostgreSqlPlane(ClusterPlane):
    """One Aurora cluster of real PostgreSQL servers.

    `writer.json` names the writer and its successor from before the first step of a promotion until after the last,
    so that no other instance can be started as the writer meanwhile. `superuser_password` must be long and random,
    because it is stored with the fewest rounds.
    """

    nodes_kind: type[StorageNodes] = StorageNodes
    backs_up = True
    """Whether the volume has a continuous backup."""
    flushes = False
    """Whether the servers flush their own files."""
    stale_ms = math.inf
    servers: Servers
    nodes: StorageNodes
    backup: Backup
    watch: VolumeWatch

    def __init__(  # noqa: PLR0917  (the region names them all)
        self,
        runtime: Runtime,
        folder: Path,
        template: Template,
        certificate: Path,
        key: Path,
        superuser_password: str,
        backup: Path | None = None,
    ) -> None:
        """`backup`: the folder of the continuous backup, on the same disk; by default beside `folder`."""
        layout = Layout(runtime, folder)
        servers = Servers(runtime, layout, template, (certificate, key), superuser_password)
        nodes = self.nodes_kind(servers)
        servers.synchronous = nodes.synchronous
        servers.flush = self.flushes
        backup_of = Backup(
            servers, nodes, Archive(runtime, backup or folder.with_name(f"{folder.name}.backup"))
        )
        super().__init__(layout, servers, nodes, backup_of, VolumeWatch(servers, nodes, backup_of))

    # The volume.

    def create_volume(self, master: Master, database: str | None = None) -> None:
        with self._lock:
            volume.create_volume(self.servers, master, database)
            if self.backs_up:
                self.backup.begin()
            # Records the machine's boot in which the files were written.
            power_cut.must_rebuild(self.servers, self.nodes, self.backup)

    def restore_volume(self, source: Source, master: Master, database: str | None = None) -> None:
        with self._lock:
            volume.restore_volume(self.servers, self.backup.archive, source, master, database)

    def has_volume(self) -> bool:
        """Whether the volume exists: as a seed, or as the data directory of an instance."""
        return volume.has_volume(self.servers)

    # Instances.

    def start_writer(self, spec: InstanceSpec) -> Notes:
        """Start the writer, or adopt it if it runs already; returns when it accepts writes.

        The first writer takes the volume. A dead one recovers from its log in place (FACTS 4.14). If `spec`
        was being promoted, its promotion is finished. Readers stay open (FACTS 7.23), unless their limits are
        lower than the writer's new ones: PostgreSQL doesn't allow that, so it restarts them first.

        Raises NoReadQuorumError, NotTheWriterError, ServerStartError, ClusterError.
        """
        self._give_way()
        with self._lock:
            servers, name = self.servers, spec.name
            rebuild = power_cut.must_rebuild(servers, self.nodes, self.backup)
            if rebuild or self.layout.writership().successor == name:
                notes = promotion.promote(servers, self.nodes, self.backup, spec, None, planned=False)
                own_sql.bring_up_to_date(servers, name)
                return notes
            running = servers.find(name) is not None
            if running and self.layout.writership() == Writership(name) and not self.layout.is_standby(name):
                volume.finish_volume(servers, name)
                servers.await_ready(name)
                notes = self._adopt(spec)
                readers.raise_limits(servers, self.layout.limits().now)
            else:
                self.nodes.fence()
                if running:
                    servers.kill(name)
                volume.take_volume(servers, name)
                wanted, _ = accepted(servers.template.facts(), spec.parameters)
                readers.raise_limits(servers, limits_of(wanted))
                notes = servers.start(spec, reader=False)
                self._note_limits(name)
                volume.finish_volume(servers, name)
            promotion.await_nodes(self.nodes, name)
            own_sql.bring_up_to_date(self.servers, name)
            readers.lead(servers, name)
            return notes

    def _start_reader(self, spec: InstanceSpec, writer: str) -> Notes:
        return readers.start_reader(self.servers, spec, writer)

    def stop(self, resource_id: str, mode: str = "fast") -> None:
        if self.layout.writership().writer == resource_id.lower():
            self.nodes.release(resource_id.lower())
        super().stop(resource_id, mode)

    def _keep_volume(self, name: str) -> None:
        """Its data directory becomes the seed."""
        self.nodes.stop()
        volume.keep_volume(self.servers, name)

    # Roles.

    def _promote(self, target: InstanceSpec, old: str | None, *, planned: bool, afresh: bool) -> None:
        promotion.promote(self.servers, self.nodes, self.backup, target, old, planned=planned, afresh=afresh)

    def announce(self, writer: InstanceSpec, followers: Sequence[InstanceSpec]) -> Collection[str]:
        with self._lock.shared():
            return readers.lead_over(self.servers, [reader.name for reader in followers], writer.name)

    def promoted(self) -> str | None:
        successor = self.layout.writership().successor
        return None if successor is None or self.layout.is_standby(successor) else successor

    def _topology(self, topology: Sequence[TopologyRow]) -> tuple[Path, str]:
        """`topology.json`, which `aurora_replica_status()` reads."""
        rows = [{**asdict(row), "resource_id": row.resource_id.lower()} for row in topology]
        return self.layout.topology, as_json(rows)

    # Parameters.

    def apply(self, spec: InstanceSpec) -> frozenset[str]:
        """Write an instance's identity and parameters, and reload it. Returns the names that need a restart.

        Values that can be judged without a restart are judged before anything is changed. A value that only
        fails at the next start (a cache larger than the machine) is left out then, and the start reports it.
        Raises ParameterError, and then no parameter has changed.
        """
        with self._lock:
            return apply(self.servers, spec)

    def set_replica_lag(self, milliseconds: int) -> None:
        """Running readers change at once."""
        with self._lock:
            self.servers.replica_lag_ms = milliseconds
            writer = self.layout.writership().writer
            if writer is not None and self.servers.find(writer) is not None:
                readers.lead(self.servers, writer)

    def set_password(self, writer_resource_id: str, username: str, password: str) -> None:
        volume.set_password(self.servers, writer_resource_id.lower(), username, password)

    # Looking.

    def measure(self, resource_id: str, brief: bool = False) -> Measurement:
        return measure(self.servers, self._lag, resource_id.lower(), brief)

    def measure_quiet(self, resource_id: str) -> Measurement:
        return measure_quiet(self.servers, self._lag, resource_id.lower())

    def connect(
        self,
        resource_id: str,
        dbname: str = "postgres",
        user: str = ADMINISTRATOR,
        password: str | None = None,
    ) -> psycopg.Connection[Any]:
        """A new connection to an instance, by default the administrator's (autocommit).

        Any other user needs a password, and gets TLS. Raises NotReachableError.
        """
        sslmode = "disable" if user == ADMINISTRATOR else "require"
        return self.servers.sessions.open(
            resource_id.lower(), dbname=dbname, user=user, password=password, sslmode=sslmode
        )

    # Helpers.

    def _adopt(self, spec: InstanceSpec) -> Notes:
        """Apply parameters to a running writer, as far as possible without a restart."""
        try:
            self.apply(spec)
        except ParameterError as error:
            return (str(error),)
        return ()

    def _note_limits(self, writer: str) -> None:
        """Record the LIMITS with which the writer has started: readers must have them, too."""
        record = self.layout.record(writer)
        if record is not None and record.limits:
            self.layout.set_limits(record.limits)


def postgresql(plane: ClusterPlane) -> PostgreSqlPlane:
    """The same plane, for a step that only clusters of PostgreSQL have."""
    assert isinstance(plane, PostgreSqlPlane)
    return plane


# Applies parameters to a running instance: checks and writes them, then reloads the server.

RELOAD_SECONDS = 5.0
"""How long a server may take to read its configuration; it takes milliseconds."""
_REFUSED = """
    SELECT f.name, f.error FROM pg_file_settings f LEFT JOIN pg_settings s ON s.name = f.name
    WHERE f.error IS NOT NULL AND s.context IS DISTINCT FROM 'postmaster'
"""
"""PostgreSQL reports any change of a parameter that needs a restart as an error, so those are left out."""


def apply(servers: Servers, spec: InstanceSpec) -> frozenset[str]:
    """Write an instance's identity and parameters, and reload it. Returns the parameters that need a restart.

    Raises ParameterError, and then no parameter has changed; NotReachableError.
    """
    name, layout = spec.name, servers.layout
    wanted, problems = accepted(servers.template.facts(), spec.parameters)
    if problems:
        raise ParameterError(*next(iter(problems.items())))
    servers.adopt_spec(spec)
    if servers.find(name) is None:
        return frozenset()  # The next start writes them.
    file = layout.parameters(name)
    before = file.read_text(encoding="utf-8") if file.exists() else ""
    limits = servers.limits(wanted, reader=layout.is_standby(name))
    servers.runtime.write(file, parameters_text(wanted, limits))
    try:
        _check(servers, name, wanted)
    except ParameterError:
        servers.runtime.write(file, before)
        raise
    servers.write_parameters(name, wanted, limits)
    _reload(servers, name)
    rows = servers.sessions.rows(name, "SELECT name FROM pg_settings WHERE pending_restart")
    return frozenset(row[0] for row in rows)


def _check(servers: Servers, name: str, wanted: Mapping[str, str]) -> None:
    """Have the server check its files without applying them. Raises ParameterError for a refused value."""
    for parameter, error in servers.sessions.rows(name, _REFUSED):
        if parameter is None:
            raise ParameterError("", f"The parameters of {name} cannot be read: {error}.")
        if parameter in wanted:
            message = f"Parameter {parameter} cannot have the value {wanted[parameter]!r}: {error}."
            raise ParameterError(parameter, message)


def _reload(servers: Servers, name: str) -> None:
    """Reload the configuration, and wait until this connection's own process has read it."""
    with servers.sessions.use(name) as connection:

        def load_time() -> object:
            row = connection.execute("SELECT pg_conf_load_time()").fetchone()
            return row[0] if row else None

        before = load_time()
        connection.execute("SELECT pg_reload_conf()")
        if not wait_until(lambda: load_time() != before, RELOAD_SECONDS):
            raise NotReachableError(f"{name} did not reload its configuration in {RELOAD_SECONDS:g} s.")


# Looks after a running cluster's volume: brings back its storage nodes, and publishes their positions.

log = logging.getLogger(__name__)
LOOK_SECONDS = 1.0
_INSERTED = "SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint"


class VolumeWatch(Watch):
    """The work that is done about once a second while the cluster runs. Safe to call from any thread."""

    def __init__(self, servers: Servers, nodes: StorageNodes, backup: Backup) -> None:
        super().__init__()
        self._servers = servers
        self._nodes = nodes
        self._backup = backup
        self._boundaries: deque[int] = deque(maxlen=600)
        """Positions at which a log record ended: candidates for the VDL."""
        self._published = ""
        self._pages: Pages | None = None
        self._pages_at = -1

    def tend(self, repair_seconds: float) -> list[str]:
        """Back up new log, bring back storage nodes that don't receive, trim the log. Returns notes.

        `repair_seconds`: the time after which a destroyed node is rebuilt. Does nothing if no writer runs.
        Raises ClusterError, ToolError.
        """
        writer = self._servers.open_writer()
        if writer is None:
            return []
        try:
            self._backup.take(writer)
        except (ClusterError, OSError) as error:
            # The nodes keep log that is not backed up yet, and it is copied next time.
            log.info("the backup waits: %s", error)
        notes = self._nodes.tend(writer, repair_seconds, self._backup.archive.has)
        self._publish()
        return notes

    def bytes_used(self) -> tuple[int, int]:
        return self._used, max(self._pages_at, 0)

    def measure_bytes(self) -> None:
        """Count the volume's bytes, unless nothing has been written since the last time.

        A clone's writer first writes out the pages that are only in memory. Raises ClusterError.
        """
        layout, sessions = self._servers.layout, self._servers.sessions
        writer = self._servers.open_writer()
        data = layout.seed if writer is None else layout.data(writer)
        if writer is not None:
            ((written,),) = sessions.rows(writer, _INSERTED, seconds=LOOK_SECONDS)
            if written == self._pages_at:
                return
            if self._is_clone():
                sessions.rows(writer, "CHECKPOINT", seconds=60.0)
                ((written,),) = sessions.rows(writer, _INSERTED, seconds=LOOK_SECONDS)
        if data.exists():
            used = self._counter().used(data)
            if not data.exists():
                return  # It was renamed during the count, which is incomplete.
            self._used = used
        if writer is not None:
            self._pages_at = int(written)

    def status(self, memory: bool = True) -> VolumeStatus:
        """The storage nodes and log positions now. Without `memory`, the slowest part, that is 0."""
        writer = self._servers.open_writer()
        with suppress(ClusterError):
            if writer is not None:
                # Before the nodes' positions are read: usually the nodes have this record by then.
                ((inserted,),) = self._servers.sessions.rows(writer, _INSERTED, seconds=LOOK_SECONDS)
                self._boundaries.append(int(inserted))
        # Idle nodes' memory isn't measured, because finding their processes means searching all processes.
        nodes = self._nodes.status(writer, memory and writer is not None)
        pgcl, vcl, vdl = positions((node.scl for node in nodes), self._boundaries)
        return VolumeStatus(self._nodes.records.epoch(), nodes, pgcl, vcl, vdl or vcl)

    def _counter(self) -> Pages:
        if self._pages is None:
            self._pages = Pages(self._servers.layout.fork())
        return self._pages

    def _is_clone(self) -> bool:
        return self._counter().shares

    def _publish(self) -> None:
        """Replace `storage.json`, which the volume's functions in SQL read on every instance."""
        status = self.status(memory=False)
        rows = [
            {"name": node.name, "zone": f"{self.zones}{node.zone}", "state": node.state, "scl": node.scl}
            for node in status.nodes
        ]
        text = as_json({"epoch": status.epoch, "nodes": rows, "vdl": status.vdl})
        layout = self._servers.layout
        if text != self._published and layout.folder.exists():
            self._servers.runtime.write(layout.folder / "storage.json", text)
            self._published = text
