"""The data plane of an RDS instance, whose servers each keep the data on a local disk.

Servers are created, started and rewound as in an Aurora cluster, but replicate differently:

    standby         receives each commit synchronously, serves no clients, and is promoted at a failover
                    (FACTS 4.1); it takes only logical replication slots from the failed server's disk
    read replica    streams asynchronously and serves reads (FACTS 4.5); once promoted, it is independent

`set_synchronous_standby` makes commits wait for the standby once it is streaming, and stops the waiting if it is lost.
The standby may be promoted only while commits wait for it. The setting is in `postgresql.auto.conf`, which
PostgreSQL reads last.

There are no storage nodes, so each server flushes its files (`fsync=on`), and a commit survives a power cut.
"""

from pathlib import Path

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.configuration import quote_setting
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.quorum_commit import NodeStatus
from aurora_lab.emulator.dataplane.replica_promotion import catch_up_and_promote
from aurora_lab.emulator.dataplane.replication_slots import read_logical_slots
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError

PLANNED_STOP_SECONDS = 5.0
"""How long the primary may take to stop cleanly at a planned failover; then it is killed."""
PROMOTION_TIMEOUT_SECONDS = 120.0
"""How long a standby may take to replay the WAL that it has received, and to accept writes."""
SYNC_TIMEOUT_SECONDS = 10.0
"""How long a streaming standby may take to become synchronous. It normally takes milliseconds."""
_IS_SYNCHRONOUS_SQL = """
    SELECT pid FROM pg_stat_replication
    WHERE application_name = %s AND sync_state = 'sync' AND flush_lsn >= %s::pg_lsn
"""
_AURORA_FUNCTIONS_SQL = (
    "SELECT oid::regprocedure FROM pg_proc "
    r"WHERE pronamespace = 'pg_catalog'::regnamespace AND proname LIKE 'aurora\_%'"
)


class NoStorageNodes(StorageNodes):
    """A null object: an RDS instance has no storage nodes."""

    synchronous_standby_names = ""

    def require_read_quorum(self) -> None:
        """Do nothing."""

    def fence(self) -> None:
        """Do nothing."""

    def export_durable_wal(self) -> Path | None:
        """Return None, because only the servers have WAL."""

    def attach_to_writer(self, writer: str) -> None:
        """Do nothing."""

    def wait_for_write_quorum(self, writer: str) -> bool:  # noqa: ARG002
        return True

    def reconcile(self, *_: object) -> list[str]:
        return []

    def status(self, writer: str | None, with_memory: bool = True) -> tuple[NodeStatus, ...]:  # noqa: ARG002
        return ()

    def stop(self) -> None:
        """Do nothing."""


class RdsInstancePlane(PostgreSqlPlane):
    """A primary, its optional standby and its read replicas. Idempotent and restartable, like ClusterPlane."""

    nodes_class = NoStorageNodes
    has_continuous_backup = False
    fsync = True

    def set_synchronous_standby(self, primary: str, standby: str | None) -> None:
        """Make each commit on `primary` wait for `standby`, or for no server if that is None.

        Both are resource ids. If `standby` is None, `primary` need not be running. Otherwise it must be, and the call
        returns once the standby has every earlier commit and can safely be promoted.

        Raise NotReachableError if the standby doesn't stream. Commits don't wait in that case.
        """
        name = primary.lower()
        self._write_auto_conf(name, standby)
        if self.servers.find(name) is not None:
            self.servers.reload(name)
        if standby is not None and not self._wait_until_synchronous(name, standby.lower()):
            self.set_synchronous_standby(primary, None)
            raise NotReachableError(f"The standby of {primary} is not streaming.")

    def drop_aurora_functions(self, primary: str) -> None:
        """Remove Aurora's functions, which RDS doesn't have, from every database of a new primary."""
        with self.connect(primary) as administrator:
            names = [name for (name,) in administrator.execute("SELECT datname FROM pg_database ORDER BY 1")]
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS true")
            for name in names:
                with self.connect(primary, dbname=name) as connection, connection.transaction():
                    connection.execute("SET LOCAL allow_system_table_mods = on")
                    for (function,) in connection.execute(_AURORA_FUNCTIONS_SQL).fetchall():
                        connection.execute(f"DROP FUNCTION {function} CASCADE")
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS false")

    def fail_over(self, standby: InstanceSpec, primary: InstanceSpec, planned: bool) -> EventMessages:
        """Promote the synchronous standby, and wait until it accepts writes.

        The primary is stopped first: cleanly if `planned`, so that it sends all its WAL, and otherwise by a kill. The
        standby has every acknowledged commit. Raise ClusterError, NotReachableError or ServerStartError.
        """
        name = standby.name
        layout = self.layout
        servers = self.servers
        if not planned and layout.writer_state() != WriterState(name):
            # Kill the primary before taking the lock. A thread that is copying a replica from it may hold the lock.
            servers.kill(primary.name)
        with self._lock:
            if layout.writer_state() == WriterState(name):
                return ()
            if not layout.data_dir(name).exists():
                raise ClusterError(f"{name} has no data and cannot be promoted.")
            layout.set_writer_state(WriterState(layout.writer_state().writer, name))
            if planned:
                servers.stop(primary.name, PLANNED_STOP_SECONDS)
            servers.kill(primary.name)
            messages = self._promote_with_slots(standby, primary.name)
            self._promote_standby(standby)
            layout.record_writer_limits(name)
            layout.set_writer_state(WriterState(name))
            return messages

    def promote_read_replica(self, replica: InstanceSpec, target: RdsInstancePlane) -> None:
        """Promote a read replica, and move its data to `target`, the plane of an independent RDS instance.

        The replica's server is stopped, and `target` starts it again. The data moves atomically, in a final rename.
        Raise ClusterError, NotReachableError or ServerStartError.
        """
        name = replica.name
        with self._lock:
            if not target.has_volume():
                self._promote_standby(replica)
                self.servers.stop(name)
                self.servers.kill(name)
                runtime = self.servers.runtime
                source_layout = self.layout
                target_layout = target.layout
                target_layout.create_folders()
                # The target's future replicas must log in with the password that is already stored in the data.
                runtime.write(target_layout.passfile, source_layout.passfile.read_text(encoding="utf-8"))
                target_layout.set_writer_limits(source_layout.writer_limits().highest)
                target.servers.install_data_dir(source_layout.data_dir(name), target_layout.seed)
        self.remove(replica.resource_id, keep_volume=False)

    def _write_auto_conf(self, name: str, standby: str | None) -> None:
        settings = {
            "synchronous_standby_names": f'"{standby.lower()}"' if standby else "",
            # Drivers recognize RDS by `rds_tools`.
            "rds.extensions": ", ".join(sorted({*self.servers.template.metadata().extensions, "rds_tools"})),
        }
        data = self.layout.data_dir(name)
        file = (data if data.exists() else self.layout.seed) / "postgresql.auto.conf"
        text = "".join(f"{key} = {quote_setting(value)}\n" for key, value in settings.items())
        self.servers.runtime.write(file, text, flush=True)

    def _wait_until_synchronous(self, primary: str, standby: str) -> bool:
        """Wait until the standby has every commit so far, and commits wait for it. Return False on timeout."""
        sessions = self.servers.sessions

        def has_flushed(lsn: str) -> bool:
            return bool(sessions.query(primary, _IS_SYNCHRONOUS_SQL, standby, lsn))

        if not wait_until(lambda: has_flushed("0/0"), SYNC_TIMEOUT_SECONDS):
            return False
        lsn = sessions.query_value(primary, self.servers.end_of_wal_query())
        return wait_until(lambda: has_flushed(lsn), SYNC_TIMEOUT_SECONDS)

    def _promote_with_slots(self, spec: InstanceSpec, primary: str) -> EventMessages:
        """If either server has logical replication slots, promote the standby with the primary's."""
        name = spec.name
        layout = self.layout
        servers = self.servers
        has_slots = any(read_logical_slots(layout.data_dir(server)) for server in (primary, name))
        if not has_slots or not layout.is_standby(name):
            return ()
        self.set_synchronous_standby(name, None)
        if servers.find(name) is None:
            servers.remove_slots(layout.data_dir(name), read_logical_slots(layout.data_dir(name)))
            servers.start(spec, reader=True)
        servers.wait_until_ready(name)
        messages = catch_up_and_promote(servers, spec, [], primary)
        if not wait_until(lambda: not layout.is_standby(name), PROMOTION_TIMEOUT_SECONDS):
            raise ClusterError(f"{spec.identifier} was not promoted within {PROMOTION_TIMEOUT_SECONDS:g} s.")
        return messages

    def _promote_standby(self, spec: InstanceSpec) -> None:
        """Promote a standby after it has replayed all the WAL that it has received."""
        # The standby inherited its source's settings, which may make commits wait for a synchronous standby.
        self.set_synchronous_standby(spec.name, None)
        if not self.servers.promote_standby(spec, PROMOTION_TIMEOUT_SECONDS):
            raise ClusterError(f"{spec.identifier} was not promoted within {PROMOTION_TIMEOUT_SECONDS:g} s.")
