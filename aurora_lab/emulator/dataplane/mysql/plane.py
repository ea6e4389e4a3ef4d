"""The data plane of an Aurora MySQL cluster."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NoReturn
from uuid import NAMESPACE_OID, uuid5

from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.layout import BootstrapRecord, ClusterLayout, WriterState
from aurora_lab.emulator.dataplane.mysql import readers
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive, MySqlBackup
from aurora_lab.emulator.dataplane.mysql.bootstrap import (
    bootstrap_volume,
    needs_bootstrap,
    set_master_password,
)
from aurora_lab.emulator.dataplane.mysql.metrics import MySqlVolumeMonitor, measure_instance
from aurora_lab.emulator.dataplane.mysql.migration import convert_tables_to_innodb, update_system_schema
from aurora_lab.emulator.dataplane.mysql.parameters import apply_parameters
from aurora_lab.emulator.dataplane.mysql.replay import restore_image
from aurora_lab.emulator.dataplane.mysql.server_options import LOWER_CASE_TABLE_NAMES
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate
from aurora_lab.emulator.dataplane.plane import BaseStorageNodes, ClusterPlane
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    MasterUser,
    Measurement,
    RestoreSource,
    TopologyRow,
)
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime

MASTER_SESSION_ID = "MASTER_SESSION_ID"


class MySqlPlane(ClusterPlane):
    """One Aurora MySQL cluster.

    `servers.py` describes where its data is. A failover starts another instance's server on the volume. MySQL
    recovers every acknowledged transaction there, because commits are flushed before they are acknowledged.
    """

    max_replica_lag_ms = readers.MAX_SERVING_LAG_MS
    servers: MySqlServers
    backup: MySqlBackup

    def __init__(  # noqa: PLR0917 - the region passes these arguments by keyword
        self,
        runtime: MySqlRuntime,
        folder: Path,
        template: MySqlTemplate,
        certificate: Path,
        key: Path,
        superuser_password: str,
        backup: Path | None = None,
    ) -> None:
        layout = ClusterLayout(runtime, folder)
        servers = MySqlServers(runtime, layout, template, (certificate, key), superuser_password)
        archive = MySqlArchive(runtime, backup or folder.with_name(f"{folder.name}.backup"))
        super().__init__(
            layout, servers, BaseStorageNodes(), MySqlBackup(servers, archive), MySqlVolumeMonitor(servers)
        )

    # Volume.

    def create_volume(self, master: MasterUser, database: str | None = None) -> None:
        with self._lock:
            if self._prepare_volume_folder():
                self._copy_template(self.servers.template, master, database)

    def _copy_template(self, template: MySqlTemplate, master: MasterUser, database: str | None) -> None:
        template_path = template.ensure_data_dir()
        temp_dir = self.layout.temp_path(self.layout.seed)
        template.copy_to(temp_dir)
        self.layout.set_bootstrap_record(BootstrapRecord(template_path, "", master, database))
        temp_dir.rename(self.layout.seed)
        self.backup.initialize_from_template()

    def restore_volume(self, source: RestoreSource, master: MasterUser, database: str | None = None) -> None:
        with self._lock:
            if self._prepare_volume_folder():
                temp_dir = restore_image(self.servers, source.image, source.until)
                self.layout.set_bootstrap_record(BootstrapRecord(source.image, "", master, database))
                self.backup.initialize_from_data_dir(temp_dir)
                temp_dir.rename(self.layout.seed)

    def _prepare_volume_folder(self) -> bool:
        """Prepare the folder for a new volume. Return False if the volume already exists."""
        if self.has_volume():
            return False
        self.layout.create_folders()
        self.servers.remove_stale_files(*self.layout.all_stale_files())
        return True

    def has_volume(self) -> bool:
        return self.layout.seed.exists()

    def backtrack(self, until: float, master: MasterUser, database: str | None = None) -> None:
        """Rewind the volume to `until`. The backup keeps the later history, so another backtrack can go forward.

        Do nothing if an earlier, interrupted call has already rewound the volume to that time. Raise BackupError,
        before any server is stopped, if the backup doesn't reach back to `until`.
        """
        with self._lock:
            servers = self.servers
            layout = self.layout
            servers.remove_stale_files(*layout.stale_files(layout.seed))
            image = layout.volume / f"backtrack-{until:.6f}"
            self.backup.export_image(image, servers.active_writer(), until)
            for name in layout.instance_names():
                servers.kill(name)
            servers.kill_volume_server()
            self.backup.archive_commits(None)  # the writer may have started another binlog file
            self._lag_tracker.reset()  # the writer's recorded positions are no longer valid
            try:
                temp_dir = restore_image(servers, image, until)
            except BackupError:
                servers.remove_stale_files(image, *layout.stale_files(layout.seed))
                raise
            self.backup.add_backtracked_base(temp_dir)
            servers.remove_data_dir(layout.seed)
            layout.set_bootstrap_record(BootstrapRecord(image, "", master, database))
            temp_dir.rename(layout.seed)
            for name in layout.instance_names():
                servers.remove_data_dir(layout.data_dir(name))
            servers.runtime.remove_tree(image)

    # Instances.

    def start_writer(self, spec: InstanceSpec) -> EventMessages:
        self._abort_starting_readers()
        with self._lock:
            return self._start_writer_on_volume(spec)

    def _start_reader(self, spec: InstanceSpec, writer: str) -> EventMessages:
        return readers.start_reader(self.servers, spec, writer)

    def _detach_volume(self, name: str) -> None:
        """Clear the writer role. The volume doesn't belong to an instance, so it stays in place."""
        if self.layout.writer_state().writer == name:
            self.layout.set_writer_state(WriterState())

    # Roles.

    def _promote_replica(
        self, target: InstanceSpec, old_writer: str | None, *, planned: bool, reinitialize: bool
    ) -> EventMessages:
        """Run `target` on the volume, which always has the latest data, whichever instance was the writer."""
        del old_writer, planned, reinitialize
        previous = self.layout.writer_state().writer
        if previous != target.name:
            for name in (previous, target.name):
                if name is not None:
                    self.servers.kill(name)
            self.servers.kill_volume_server()
            self.layout.set_writer_state(WriterState(target.name))
            # The previous writer becomes a reader, and takes over the new writer's copy of the data.
            if previous is not None and self.layout.data_dir(target.name).exists():
                self.servers.remove_data_dir(self.layout.data_dir(previous))
                with suppress(OSError):
                    self.layout.data_dir(target.name).rename(self.layout.data_dir(previous))
        self._start_writer_on_volume(target)
        return ()

    def _render_topology(self, topology: Sequence[TopologyRow]) -> tuple[Path, str]:
        """Return the path and text of the query behind `information_schema.replica_host_status`."""
        return self.layout.folder / "replica_host_status.sql", build_topology_query(topology)

    # Parameters.

    def apply_parameters(self, spec: InstanceSpec) -> frozenset[str]:
        with self._lock:
            return apply_parameters(self.servers, spec)

    def set_replica_lag(self, milliseconds: int) -> None:
        """Do nothing, because MySQL can delay its readers only by whole seconds."""

    def set_password(self, writer_resource_id: str, username: str, password: str) -> None:
        with self.servers.sessions.cached_cursor(writer_resource_id.lower()) as cursor:
            set_master_password(cursor, self.servers, MasterUser(username, password))

    # Measurements and queries.

    def measure(self, resource_id: str, brief: bool = False) -> Measurement:
        return measure_instance(self.servers, self._lag_tracker, resource_id.lower(), brief)

    def connect(self, *_: object, **__: object) -> NoReturn:
        """Raise ClusterError: `connect` is meant to open a PostgreSQL connection, which a MySQL cluster can't
        accept.
        """
        raise ClusterError("A PostgreSQL connection can't be opened to a MySQL cluster.")

    def query_mysql(self, resource_id: str, sql: str, values: Sequence[Any]) -> Sequence[Sequence[Any]]:
        return self.servers.sessions.query(resource_id.lower(), sql, *values)

    def last_transaction(self, resource_id: str) -> str:
        return str(self.query_mysql(resource_id, "SELECT @@gtid_executed", ())[0][0])

    def _start_writer_on_volume(self, spec: InstanceSpec) -> EventMessages:
        servers = self.servers
        name = spec.name
        if self.layout.writer_state().writer != name:
            servers.kill(name)
            servers.kill_volume_server()
            self.layout.set_writer_state(WriterState(name))
        running = servers.find(name)
        if running is not None and running.spec.port == spec.port:
            running.thaw()
            messages: EventMessages = ()
        else:
            servers.kill_volume_server()
            if needs_bootstrap(servers):
                self._apply_lower_case_names(spec)
                with servers.password_reset_options(self.layout.seed) as options:
                    messages = servers.start(spec, reader=False, extra_options=options)
            else:
                messages = servers.start(spec, reader=False)
                if convert_tables_to_innodb(servers, name):
                    self._recreate_readers_and_base_backup(name)
        update_system_schema(servers, name)
        bootstrap_volume(servers, name)
        return messages

    def _apply_lower_case_names(self, first_writer: InstanceSpec) -> None:
        """Recreate a still unused volume if its first writer sets `lower_case_table_names` to 1."""
        default_template = self.servers.template
        record = self.layout.bootstrap_record()
        if (
            first_writer.parameters.get(LOWER_CASE_TABLE_NAMES) != "1"
            or record is None
            or record.master is None
        ):
            return
        if record.template.parent.parent == default_template.folder:  # not a restored volume
            template = MySqlTemplate(
                default_template.runtime, default_template.folder, default_template.version, lower_case=True
            )
            template.ensure_data_dir()
            with self.backup.resetting():
                self.servers.remove_data_dir(self.layout.seed)
                self._copy_template(template, record.master, record.database)

    def _recreate_readers_and_base_backup(self, writer: str) -> None:
        """Discard the readers' data so that they are cloned again, and take a new base backup."""
        for name in self.layout.instance_names():
            if name != writer:
                self.servers.kill_and_remove_data(name)
        self.backup.create_base_backup(writer)


def build_topology_query(topology: Sequence[TopologyRow]) -> str:
    """Return the SELECT that `aurora.c` substitutes for `information_schema.replica_host_status`.

    It has AWS's columns and one row for each instance, with the current time as its last update.
    """
    rows = [
        f"SELECT '{row.server_id}' AS SERVER_ID, '{_session_id(row)}' AS SESSION_ID, NOW(6) AS LAST_UPDATE_TIMESTAMP, "
        f"{row.lag_ms or 0:.3f} AS REPLICA_LAG_IN_MILLISECONDS, 0.0 AS CPU, 1 AS IS_CURRENT"
        for row in topology
    ]
    return " UNION ALL ".join(rows)


def _session_id(row: TopologyRow) -> str:
    if row.role == "writer":
        return MASTER_SESSION_ID
    return row.session_id or str(uuid5(NAMESPACE_OID, row.resource_id))
