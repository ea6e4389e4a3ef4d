"""The data plane of an Aurora PostgreSQL cluster: its servers, storage nodes, backup and volume monitor."""

import math
from collections.abc import Collection, Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

lazy import psycopg

from aurora_lab.emulator.dataplane import (
    power_cut,
    readers,
    replica_promotion,
    system_objects,
    table_statistics,
    volume,
    write_history,
)
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.connections import ADMIN_USER
from aurora_lab.emulator.dataplane.control_file import read_final_xid
from aurora_lab.emulator.dataplane.health_check import run_health_check, run_idle_health_check
from aurora_lab.emulator.dataplane.layout import ClusterLayout, WriterState
from aurora_lab.emulator.dataplane.parameter_reload import reload_parameters
from aurora_lab.emulator.dataplane.parameters import effective_limits, filter_parameters
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate, parse_major_version
from aurora_lab.emulator.dataplane.types import (
    InstanceSpec,
    MasterUser,
    Measurement,
    ParameterError,
    RestoreSource,
    TopologyRow,
)
from aurora_lab.emulator.dataplane.volume_monitor import PostgreSqlVolumeMonitor
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from aurora_lab.emulator.dataplane.wal_archiver import WalArchiver
from aurora_lab.emulator.runtime.base import Runtime


class PostgreSqlPlane(ClusterPlane):
    """One Aurora cluster of real PostgreSQL servers.

    Throughout a promotion, `writer.json` names both the writer and its successor, so that no other instance can start
    as the writer. `superuser_password` must be long and random, because it is hashed with only one SCRAM iteration.
    """

    nodes_class: type[StorageNodes] = StorageNodes
    has_continuous_backup = True
    fsync = False
    """Whether the servers flush their files."""
    max_replica_lag_ms = math.inf
    servers: PostgreSqlServers
    nodes: StorageNodes
    backup: WalArchiver
    volume_monitor: PostgreSqlVolumeMonitor

    def __init__(  # noqa: PLR0917 - the region passes these arguments by keyword
        self,
        runtime: Runtime,
        folder: Path,
        template: PostgreSqlTemplate,
        certificate: Path,
        key: Path,
        superuser_password: str,
        backup: Path | None = None,
    ) -> None:
        """`backup` is the folder of the continuous backup, on the same disk. By default it is next to `folder`."""
        layout = ClusterLayout(runtime, folder)
        servers = PostgreSqlServers(runtime, layout, template, (certificate, key), superuser_password)
        nodes = self.nodes_class(servers)
        servers.synchronous_standby_names = nodes.synchronous_standby_names
        servers.fsync = self.fsync
        archiver = WalArchiver(
            servers, nodes, BackupArchive(runtime, backup or folder.with_name(f"{folder.name}.backup"))
        )
        super().__init__(layout, servers, nodes, archiver, PostgreSqlVolumeMonitor(servers, nodes, archiver))

    # The volume.

    def create_volume(self, master: MasterUser, database: str | None = None) -> None:
        with self._lock:
            volume.create_volume(self.servers, master, database)
            if self.has_continuous_backup:
                self.backup.initialize()
            # For a new volume, this only records the boot in which the files were written.
            power_cut.invalidate_after_reboot(self.servers, self.nodes, self.backup)

    def restore_volume(self, source: RestoreSource, master: MasterUser, database: str | None = None) -> None:
        with self._lock:
            volume.restore_volume(self.servers, self.backup.archive, source, master, database)

    def has_volume(self) -> bool:
        """Return whether the volume exists, as a seed or as an instance's data directory."""
        return volume.has_volume(self.servers)

    # Instances.

    def start_writer(self, spec: InstanceSpec) -> EventMessages:
        """Start the writer, or adopt it if it is running, and wait until it accepts writes.

        The first writer takes over the volume. A crashed writer recovers in place from its WAL (FACTS 4.14). If `spec`
        was being promoted, the promotion is completed. Readers stay open (FACTS 7.23). The exception is readers whose
        limits, such as `max_connections`, are below the writer's new ones. PostgreSQL doesn't let such a standby replay
        WAL, so those readers are restarted first.

        Raise NoReadQuorumError, NotTheWriterError, ServerStartError or ClusterError.
        """
        self._abort_starting_readers()
        with self._lock:
            servers = self.servers
            name = spec.name
            needs_rebuild = power_cut.invalidate_after_reboot(servers, self.nodes, self.backup)
            if needs_rebuild or self.layout.writer_state().successor == name:
                messages = replica_promotion.promote_replica(
                    servers, self.nodes, self.backup, spec, None, planned=False
                )
                system_objects.update_system_objects(servers, name)
                return messages
            is_running = servers.find(name) is not None
            if (
                is_running
                and self.layout.writer_state() == WriterState(name)
                and not self.layout.is_standby(name)
            ):
                volume.bootstrap_volume(servers, name)
                servers.wait_until_ready(name)
                messages = self._adopt_running_writer(spec)
                readers.restart_for_higher_limits(servers, self.layout.writer_limits().current)
            else:
                self.nodes.fence()
                if is_running:
                    servers.kill(name)
                volume.attach_volume(servers, name)
                parameters, _ = filter_parameters(servers.template.metadata(), spec.parameters)
                readers.restart_for_higher_limits(servers, effective_limits(parameters))
                messages = servers.start(spec, reader=False)
                self.layout.record_writer_limits(name)
                volume.bootstrap_volume(servers, name)
            replica_promotion.establish_quorum_commit(self.nodes, name)
            system_objects.update_system_objects(self.servers, name)
            readers.reconfigure_readers(servers, name)
            return messages

    def _start_reader(self, spec: InstanceSpec, writer: str) -> EventMessages:
        return readers.start_reader(self.servers, spec, writer)

    def stop(self, resource_id: str) -> None:
        if self.layout.writer_state().writer == resource_id.lower():
            self.nodes.disconnect_faulty_nodes(resource_id.lower())
        super().stop(resource_id)

    def _detach_volume(self, name: str) -> None:
        """Turn the instance's data directory into the seed."""
        self.nodes.stop()
        volume.detach_volume(self.servers, name)

    # Roles.

    def _promote_replica(
        self, target: InstanceSpec, old_writer: str | None, *, planned: bool, reinitialize: bool
    ) -> EventMessages:
        return replica_promotion.promote_replica(
            self.servers,
            self.nodes,
            self.backup,
            target,
            old_writer,
            planned=planned,
            reinitialize=reinitialize,
        )

    def repoint_readers(self, writer: InstanceSpec, reader_specs: Sequence[InstanceSpec]) -> Collection[str]:
        with self._lock.shared():
            return readers.repoint_all_and_wait(
                self.servers, [reader.name for reader in reader_specs], writer.name
            )

    def promoted_successor(self) -> str | None:
        successor = self.layout.writer_state().successor
        return None if successor is None or self.layout.is_standby(successor) else successor

    def _render_topology(self, topology: Sequence[TopologyRow]) -> tuple[Path, str]:
        """Render `topology.json`, which `aurora_replica_status()` reads."""
        rows = [{**asdict(row), "resource_id": row.resource_id.lower()} for row in topology]
        return self.layout.topology, format_json(rows)

    # Parameters.

    def apply_parameters(self, spec: InstanceSpec) -> frozenset[str]:
        """Write an instance's identifier and parameters, and reload it. Return the names that need a restart.

        Values that can be validated without a restart are validated before anything changes. A value that fails only
        at the next start, such as a cache larger than the machine, is then skipped and reported. If ParameterError is
        raised, no parameter has changed.
        """
        with self._lock:
            return reload_parameters(self.servers, spec)

    def set_replica_lag(self, milliseconds: int) -> None:
        """Set the replica lag, with immediate effect on running readers."""
        with self._lock:
            self.servers.replica_lag_ms = milliseconds
            writer = self.layout.writer_state().writer
            if writer is not None and self.servers.find(writer) is not None:
                readers.reconfigure_readers(self.servers, writer)

    def set_password(self, writer_resource_id: str, username: str, password: str) -> None:
        volume.set_password(self.servers, writer_resource_id.lower(), username, password)

    def set_iam_login(self, writer_resource_id: str, username: str, enabled: bool) -> None:
        volume.set_iam_login(self.servers, writer_resource_id.lower(), username, enabled)

    # Health checks and queries.

    def measure(self, resource_id: str, brief: bool = False) -> Measurement:
        return run_health_check(self.servers, self._lag_tracker, resource_id.lower(), brief)

    def measure_idle(self, resource_id: str) -> Measurement:
        return run_idle_health_check(self.servers, self._lag_tracker, resource_id.lower())

    def connect(
        self,
        resource_id: str,
        dbname: str = "postgres",
        user: str = ADMIN_USER,
        password: str | None = None,
    ) -> psycopg.Connection[Any]:
        """Open an autocommit connection to an instance, by default as the administrator.

        Any other user needs a password, and connects with TLS. Raise NotReachableError.
        """
        sslmode = "disable" if user == ADMIN_USER else "require"
        return self.servers.sessions.open(
            resource_id.lower(), dbname=dbname, user=user, password=password, sslmode=sslmode
        )

    def write_position(self) -> str:
        if writer := self.running_writer():
            with self.connect(writer) as connection:
                return str(connection.execute(write_history.NEXT_XID_SQL).fetchall()[0][0])
        bootstrap = self.layout.bootstrap_record()
        if bootstrap is not None and bootstrap.master is not None:
            return ""  # The first writer has yet to create the master user and the database.
        stopped = self.layout.writer_state().writer
        return str(read_final_xid(self.layout.data_dir(stopped)) or "") if stopped else ""

    def find_writes(
        self, periods: Sequence[write_history.Period], ignored_tables: Collection[str]
    ) -> list[write_history.Written]:
        if writer := self.running_writer():
            return write_history.find_writes(partial(self.connect, writer), periods, ignored_tables)
        return [write_history.UNREADABLE_DATA] if any(start != end for start, end in periods) else []

    def count_deletions(self) -> dict[str, int] | None:
        writer = self.running_writer()
        return write_history.count_deletions(partial(self.connect, writer)) if writer else None

    def export_statistics(self) -> dict[Path, bytes]:
        if (writer := self.running_writer()) is None or self.layout.writer_state().successor:
            return {}
        major = parse_major_version(self.servers.runtime.version())
        template = self.servers.template.ensure_data_dir()
        statistics = table_statistics.export_statistics(partial(self.connect, writer), major, template)
        return {self.layout.data_dir(writer): statistics} if statistics else {}

    # Helpers.

    def _adopt_running_writer(self, spec: InstanceSpec) -> EventMessages:
        """Apply parameters to a running writer, as far as possible without a restart."""
        try:
            self.apply_parameters(spec)
        except ParameterError as error:
            return (str(error),)
        return ()


def as_postgresql_plane(plane: ClusterPlane) -> PostgreSqlPlane:
    """Narrow the type of a plane, for a step that only PostgreSQL clusters have."""
    assert isinstance(plane, PostgreSqlPlane)
    return plane
