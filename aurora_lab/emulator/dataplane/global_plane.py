"""The data plane of a cluster that may be a secondary cluster of a global database.

On Aurora, the storage replicates to other Regions, not the instances (FACTS 9.2). Here a secondary cluster has a
*storage server*: a standby without clients that represents the cluster's storage. It streams from the primary's writer,
outside the quorum, over a link with a lag (see `replication_link.py`). The cluster's instances are readers that
stream from the storage server.

    replicate_from_primary   creates the storage server and starts streaming; needs no instances (FACTS 9.4)
    promote_storage_server   ends streaming, and makes its data the cluster volume for the next writer
    delete                   inherited; removes all data of a former primary before it becomes a secondary

`writer.json` names the storage server as the writer, because the readers stream from it.
"""

import logging
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from aurora_lab.emulator.dataplane import power_cut, volume
from aurora_lab.emulator.dataplane.configuration import format_json, max_limits
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.layout import (
    STANDBY_SIGNAL,
    STORAGE_SERVER_PREFIX,
    BootstrapRecord,
    WriterState,
    is_storage_server,
)
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.readers import UNRECOVERABLE_REPLICATION_ERROR
from aurora_lab.emulator.dataplane.template import parse_controldata_field, run_controldata
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError
from aurora_lab.emulator.dataplane.wal_files import parse_lsn
from aurora_lab.emulator.runtime.server_log import read_last_bytes

log = logging.getLogger(__name__)

PROMOTION_TIMEOUT_SECONDS = 120.0
SERVER_LOG_TAIL_BYTES = 1 << 16
"""The number of bytes at the end of a storage server's log that are searched for errors."""
UNSATISFIABLE_STANDBY_NAMES = "ANY 1 (rds_global_db_rpo)"
"""No standby has this name, so every commit waits until `synchronous_standby_names` changes."""
_NO_CLIENT_PREFIX = "::@:"
"""Marks the server log lines that are about the server itself, not about a client (readers are clients, too).

In these lines, the `%r:%u@%d` fields of `log_line_prefix` are empty.
"""
_RECEIVER_STATUS_SQL = """
    SELECT (greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0')::bigint,
           EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')
"""
_SENDER_STATUS_SQL = """
    SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint, r.application_name, coalesce(r.flush_lsn - '0/0', 0)::bigint,
           coalesce(extract(epoch FROM r.flush_lag) * 1000, 0), coalesce(r.backend_xmin::text::bigint, 0)
    FROM (VALUES (1)) AS one LEFT JOIN pg_stat_replication r ON r.application_name LIKE %s
"""


@dataclass(frozen=True, slots=True)
class ReplicationSource:
    """The primary cluster from which a secondary cluster replicates."""

    writer: Address
    """The address of the primary's writer, as tools and servers reach it. The base backup is taken from there."""
    link: Address
    """The address from which the secondary cluster streams WAL once it has the base backup."""
    passfile: str = field(repr=False)
    """The content of the primary's password file. The secondary's copy of the data has the same passwords."""
    limits: Mapping[str, int]
    """The minimum values of LIMIT_PARAMETERS for a standby of the primary."""
    slot: str = ""
    """The primary's replication slot for this secondary, if it has one."""


class GlobalPlane(PostgreSqlPlane):
    """A cluster that can be a global database's primary or secondary. Idempotent and restartable."""

    def as_replication_source(self, link: Address) -> ReplicationSource:
        """Describe this cluster for a secondary to replicate from. Raise NotReachableError if no writer runs."""
        layout = self.layout
        writer = layout.writer_state().writer
        if writer is None:
            raise NotReachableError("The primary cluster has no writer.")
        address = self.servers.require_running(writer).peer_address
        return ReplicationSource(
            address, link, layout.passfile.read_text(encoding="utf-8"), layout.writer_limits().highest
        )

    def writer_address(self) -> Address | None:
        """Return the writer's address as this process reaches it, or None if no writer runs."""
        writer = self.layout.writer_state().writer
        return None if writer is None or is_storage_server(writer) else self.servers.address(writer)

    def replicate_from_primary(self, spec: InstanceSpec, source: ReplicationSource) -> None:
        """Create the storage server `spec` if needed, and point it at the primary. Don't wait for streaming.

        Raise ToolError, ServerStartError or ClusterError.
        """
        with self._lock:
            layout = self.layout
            servers = self.servers
            name = spec.name
            layout.create_folders()
            servers.install_secrets()
            servers.runtime.write(layout.passfile, source.passfile)
            layout.set_writer_limits(max_limits(layout.writer_limits().current, source.limits))
            power_cut.reset_secondary_after_reboot(servers)
            servers.save_spec(spec)
            servers.primary_slots[name] = source.slot
            if not layout.data_dir(name).exists():
                self._copy_from_primary(name, source)
            conninfo = self.servers.primary_conninfo(name, source.link)
            if servers.find(name) is None:
                servers.start(spec, reader=True, primary=conninfo)
            else:
                servers.wait_until_ready(name)
                if servers.write_postgresql_conf(name, primary=conninfo):
                    servers.reload(name)
            layout.set_writer_state(WriterState(name))

    def start_without_primary(self, spec: InstanceSpec) -> bool:
        """Start the storage server, so that readers work while the primary is down. Return False if it has no data.

        After a reboot of the machine, its files may be incomplete, so they don't count.
        """
        with self._lock:
            if not self.has_storage_data(spec.name) or power_cut.has_rebooted(self.servers):
                return False
            self.servers.primary_slots.pop(spec.name, None)
            if self.servers.find(spec.name) is None:
                self.servers.start(spec, reader=True)
            self.servers.wait_until_ready(spec.name)
            return True

    def has_primary(self, storage_server: str) -> bool:
        """Return whether this plane has pointed the storage server at a primary since its start."""
        return storage_server.lower() in self.servers.primary_slots

    def wal_receiver_status(self, storage_server: str) -> tuple[int, bool]:
        """Return the storage server's received LSN, and whether it is streaming. Raise NotReachableError."""
        ((lsn, is_streaming),) = self.servers.sessions.query(
            storage_server.lower(), _RECEIVER_STATUS_SQL, seconds=2.0
        )
        return int(lsn or 0), bool(is_streaming)

    def wal_sender_status(self) -> tuple[int, dict[str, tuple[int, float, int]]]:
        """Return the writer's LSN, and the status of each storage server. Raise NotReachableError.

        A status is the confirmed LSN, the lag in milliseconds, and the oldest transaction that its readers need.
        """
        writer = self.layout.writer_state().writer
        if writer is None:
            raise NotReachableError("The cluster has no writer.")
        rows = self.servers.sessions.query(
            writer, _SENDER_STATUS_SQL, f"{STORAGE_SERVER_PREFIX}%", seconds=2.0
        )
        secondaries = {
            name: (int(lsn), float(lag), int(xmin)) for _, name, lsn, lag, xmin in rows if name is not None
        }
        return int(rows[0][0]), secondaries

    def set_commits_blocked(self, blocked: bool) -> bool:
        """Block all commits regardless of the quorum, or unblock them. Return whether the setting changed."""
        with self._lock:
            standby_names = UNSATISFIABLE_STANDBY_NAMES if blocked else self.nodes.synchronous_standby_names
            writer = self.layout.writer_state().writer
            if writer is None or self.servers.synchronous_standby_names == standby_names:
                return False
            self.servers.synchronous_standby_names = standby_names
            if self.servers.write_postgresql_conf(writer):
                self.servers.reload(writer)
            return True

    def publish_global_status(self, status: Mapping[str, Any]) -> None:
        """Replace `global.json`, which `aurora_global_db_status()` reads on every instance."""
        if self.layout.folder.exists():
            self.servers.runtime.write(self.layout.folder / "global.json", format_json(status))

    def needs_storage_rebuild(self, storage_server: str) -> bool:
        """Return whether the storage server has logged an error after which it can never stream again."""
        try:
            text = read_last_bytes(self.layout.server_log(storage_server.lower()), SERVER_LOG_TAIL_BYTES)
        except FileNotFoundError:
            return False
        errors = [
            line
            for line in text.splitlines()
            if _NO_CLIENT_PREFIX in line and UNRECOVERABLE_REPLICATION_ERROR.search(line)
        ]
        if errors:
            log.warning("the storage server %s can no longer replicate: %s", storage_server, errors[-1])
        return bool(errors)

    def has_storage_data(self, storage_server: str) -> bool:
        """Return whether the storage server has a complete copy of the primary's data, however old."""
        return self.layout.data_dir(storage_server.lower()).exists()

    def remove_storage_server(self, storage_server: str) -> None:
        """Kill the storage server and remove its files. It is recreated when it next replicates."""
        with self._lock:
            name = storage_server.lower()
            self.servers.kill_and_remove_data(name)
            self.layout.server_log(name).unlink(missing_ok=True)

    def stop_writer(self, writer: str, seconds: float) -> int:
        """Stop the writer once all WAL is sent. Return the LSN of its last record. Raise ToolError."""
        name = writer.lower()
        self.nodes.disconnect_faulty_nodes(name)
        self.servers.stop(name, seconds)
        self.servers.kill(name)
        control = run_controldata(self.servers.runtime, self.layout.folder, self.layout.data_dir(name))
        return parse_lsn(parse_controldata_field(control, "Latest checkpoint location"))

    def promote_storage_server(self, storage: InstanceSpec) -> None:
        """Turn the storage server's data into the cluster volume, which has no writer yet.

        Raise ClusterError, NotReachableError or ServerStartError.
        """
        with self._lock:
            layout = self.layout
            servers = self.servers
            name = storage.name
            if not layout.seed.exists() or layout.data_dir(name).exists():
                self._promote_and_stop(storage)
                servers.remove_data_dir(layout.seed)
                # There is no WAL from the template to this volume, so no reader can be copied from the template.
                layout.set_bootstrap_record(BootstrapRecord(servers.template.ensure_data_dir(), ""))
                # Flush, because the volume has no backup until the next writer opens it.
                servers.runtime.flush(layout.data_dir(name))
                volume.detach_volume(servers, name)
            layout.set_writer_state(WriterState())
            servers.synchronous_standby_names = self.nodes.synchronous_standby_names
            servers.runtime.remove_tree(layout.state_dir(name))
            servers.remove_stale_files(*layout.instances.glob(f"{name}.log*"))

    def _promote_and_stop(self, storage: InstanceSpec) -> None:
        """Promote the storage server, so that a new timeline separates its WAL from the former primary's."""
        if not self.servers.promote_standby(storage, PROMOTION_TIMEOUT_SECONDS):
            raise ClusterError(f"The storage server was not promoted within {PROMOTION_TIMEOUT_SECONDS:g} s.")
        self.servers.stop(storage.name)
        self.servers.kill(storage.name)

    def _copy_from_primary(self, name: str, source: ReplicationSource) -> None:
        layout = self.layout
        runtime = self.servers.runtime
        temp_dir = self.servers.begin_attempt(layout.data_dir(name))
        self.servers.run_base_backup(name, source.writer, temp_dir)
        runtime.write(temp_dir / STANDBY_SIGNAL, "")
        # An RDS instance names its synchronous standby in this file, which would override the cluster's settings.
        runtime.write(temp_dir / "postgresql.auto.conf", "")
        temp_dir.rename(layout.data_dir(name))
