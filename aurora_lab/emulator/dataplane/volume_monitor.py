"""Maintains a running cluster's volume: archives WAL, repairs storage nodes, and publishes their LSNs."""

import logging
from collections import deque
from contextlib import suppress
from functools import cached_property

from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.plane import VolumeMonitor
from aurora_lab.emulator.dataplane.quorum_commit import VolumeStatus
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.volume_size import PageCounter
from aurora_lab.emulator.dataplane.wal_archiver import WalArchiver
from aurora_lab.models import lsn

log = logging.getLogger(__name__)
QUERY_TIMEOUT_SECONDS = 1.0
_INSERT_LSN_SQL = "SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint"


class PostgreSqlVolumeMonitor(VolumeMonitor):
    """Does the volume's periodic work, about once a second while the cluster runs. Thread-safe."""

    def __init__(self, servers: PostgreSqlServers, nodes: StorageNodes, backup: WalArchiver) -> None:
        super().__init__()
        self._servers = servers
        self._nodes = nodes
        self._backup = backup
        self._record_ends: deque[int] = deque(maxlen=600)
        """LSNs at which a WAL record ended. They are the candidates for the VDL."""
        self._published_status = ""
        self._measured_lsn = -1

    def reconcile(self, repair_seconds: float) -> list[str]:
        """Archive new WAL, restart storage nodes that don't stream, and trim their WAL. Return event messages.

        A destroyed node is rebuilt after `repair_seconds`. Do nothing if no writer runs. Raise ClusterError or
        ToolError.
        """
        writer = self._servers.active_writer()
        if writer is None:
            return []
        try:
            self._backup.archive_commits(writer)
        except (ClusterError, OSError) as error:
            # The nodes keep unarchived WAL, so the next call archives it.
            log.info("WAL archiving is postponed: %s", error)
        messages = self._nodes.reconcile(writer, repair_seconds, self._backup.archive.has_segment)
        self._publish_status()
        return messages

    def bytes_used(self) -> tuple[int, int]:
        return self._used_bytes, max(self._measured_lsn, 0)

    def measure_size(self) -> None:
        """Count the volume's bytes, unless nothing has been written since the last count.

        For a clone, run a checkpoint first, so that changed pages are on disk when they are compared with the source's.
        Raise ClusterError.
        """
        layout = self._servers.layout
        writer = self._servers.active_writer()
        data = layout.seed if writer is None else layout.data_dir(writer)
        if writer is not None:
            insert_lsn = self._insert_lsn(writer)
            if insert_lsn == self._measured_lsn:
                return
            if self._page_counter.is_clone:
                self._servers.sessions.query(writer, "CHECKPOINT", seconds=60.0)
                insert_lsn = self._insert_lsn(writer)
        if data.exists():
            used = self._page_counter.unshared_bytes(data)
            if not data.exists():
                return  # The folder was renamed during the count, so the result is incomplete.
            self._used_bytes = used
        if writer is not None:
            self._measured_lsn = insert_lsn

    def status(self, with_memory: bool = True) -> VolumeStatus:
        """Return the storage nodes' status and LSNs.

        Memory is slow to measure, so it is 0 unless `with_memory` is set.
        """
        writer = self._servers.active_writer()
        with suppress(ClusterError):
            if writer is not None:
                # Read this before the nodes' LSNs, so that the nodes usually have the record by then.
                self._record_ends.append(self._insert_lsn(writer))
        # Idle nodes' memory isn't measured, because finding their processes means searching all processes.
        nodes = self._nodes.status(writer, with_memory and writer is not None)
        # The volume is one protection group, so its VCL is the PGCL.
        vcl = lsn.protection_group_complete_lsn(node.scl for node in nodes)
        vdl = lsn.volume_durable_lsn(self._record_ends.copy(), vcl)  # Other requests append to it.
        return VolumeStatus(self._nodes.records.epoch(), nodes, vcl, vcl, vdl or vcl)

    def _insert_lsn(self, writer: str) -> int:
        return int(self._servers.sessions.query_value(writer, _INSERT_LSN_SQL, seconds=QUERY_TIMEOUT_SECONDS))

    @cached_property
    def _page_counter(self) -> PageCounter:
        return PageCounter(self._servers.layout.clone_fingerprint())

    def _publish_status(self) -> None:
        """Replace `storage.json`, from which every instance's SQL functions report the volume's status."""
        status = self.status(with_memory=False)
        rows = [
            {
                "name": node.name,
                "zone": f"{self.zone_prefix}{node.zone}",
                "state": node.state,
                "scl": node.scl,
            }
            for node in status.nodes
        ]
        text = format_json({"epoch": status.epoch, "nodes": rows, "vdl": status.vdl})
        layout = self._servers.layout
        if text != self._published_status and layout.folder.exists():
            self._servers.runtime.write(layout.folder / "storage.json", text)
            self._published_status = text
