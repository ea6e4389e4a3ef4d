"""Background maintenance of a cluster's volume: storage node repair, backup, and size metrics.

The controller measures the writer every second. That WAL sample has the writer's LSN and the LSN of each storage
node. As long as the sample doesn't change, there is nothing to archive, prune, repair or measure, so a full check runs
only occasionally.
"""

import math
from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial
from time import monotonic, time

from aurora_lab.emulator.controlplane.clusters.backups import (
    DAY_SECONDS,
    is_backup_needed_for_restore,
    retention_start_time,
)
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.controllers.failures import VOLUME_STEPS
from aurora_lab.emulator.controlplane.controllers.idle import IDLE_VOLUME_CHECK_SECONDS
from aurora_lab.emulator.controlplane.controllers.metrics_collector import (
    SAMPLE_INTERVAL_LAB_SECONDS,
    volume_dimensions,
)
from aurora_lab.emulator.controlplane.engines.mysql import max_volume_bytes
from aurora_lab.emulator.controlplane.schema.documents import Cluster
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.dataplane.health_check import WalSample

SIZE_INTERVAL_SECONDS = 2.0
"""Real seconds between two measurements of a volume's size."""
FULL_CHECK_SECONDS = 10.0
"""Real seconds after which the volume is checked even without new WAL."""
NODE_REPAIR_LAB_SECONDS = 10.0
"""Lab seconds after which a destroyed storage node is rebuilt automatically (FACTS 2.3)."""


class VolumeMaintenance:
    """Maintains one cluster's storage nodes and backup. Does nothing for a global database's secondary cluster."""

    def __init__(self, controller: Controller[Cluster]) -> None:
        self._controller = controller
        self._next_size_at = self._next_metric_at = 0.0
        self._started_at = -math.inf
        self._last_success: dict[str, WalSample | None] = {}
        """For each step, the WAL sample at the start of its last successful run."""

    def start_if_due(self, idle: bool = False) -> None:
        """Start maintenance if there is new WAL, no WAL sample, a lagging storage node, or a full check is due."""
        controller = self._controller
        wal_sample = controller.plane.last_wal_sample()
        archive = controller.plane.backup.archive
        up_to_date = wal_sample is not None and all(
            self._last_success.get(step) == wal_sample for step in VOLUME_STEPS
        )
        if (
            wal_sample is None
            or not up_to_date
            or not controller.plane.nodes.are_all_streaming(wal_sample)
            or monotonic() - self._started_at > (IDLE_VOLUME_CHECK_SECONDS if idle else FULL_CHECK_SECONDS)
        ):
            self.start()
            return
        # There is no new WAL, so the backup already has every acknowledged commit, and its restore window can be
        # extended. Don't wait for the lock, which may be held for a long time.
        if archive.lock.acquire(blocking=False):
            try:
                archive.extend_restore_window(wal_sample.measured_at)
            finally:
                archive.lock.release()
        self._record_size_metric(datetime.fromtimestamp(wal_sample.measured_at, UTC))

    def start(self) -> None:
        """Start one background step for the storage nodes and one for the backup."""
        cluster = self._controller.current_target()
        if cluster is None or secondary_storage_server(cluster) is None:
            self._started_at = monotonic()
            for step, task in zip(
                VOLUME_STEPS, (self._repair_storage_nodes, self._maintain_backup), strict=True
            ):
                self._controller.background.start(step, partial(self._run_step, step, task))

    def _run_step(self, step: str, task: Callable[[], bool]) -> None:
        wal_sample = self._controller.plane.last_wal_sample()
        self._last_success[step] = wal_sample if task() else None

    def seconds_until_prune(self) -> float:
        """Return the seconds until part of the backup expires, or infinity if none will."""
        controller = self._controller
        archive = controller.plane.backup.archive
        if not archive.lock.acquire(blocking=False):
            return 1.0  # The backup is locked, possibly for a long time.
        try:
            cluster = controller.current_target()
            base_backups = archive.manifest().bases
        finally:
            archive.lock.release()
        if cluster is None or len(base_backups) < 2:
            return math.inf
        retention_seconds = controller.region.clock.to_real_seconds(
            cluster["BackupRetentionPeriod"] * DAY_SECONDS
        )
        return max(1.0, base_backups[1].at + retention_seconds - time())

    def _repair_storage_nodes(self) -> bool:
        controller = self._controller
        for message in controller.plane.volume_monitor.reconcile(
            controller.region.clock.to_real_seconds(NODE_REPAIR_LAB_SECONDS)
        ):
            controller.emit_event(message)
        return True

    def _maintain_backup(self) -> bool:
        """Update the backup and measure the volume's size. Return whether both are complete.

        Nothing is pruned while a restore uses the backup.
        """
        controller = self._controller
        region = controller.region
        cluster = controller.current_target()
        if cluster is None or cluster["Status"] in ("creating", "deleting"):
            return False
        backup = controller.plane.backup
        earliest = retention_start_time(region, cluster)
        backup.archive.has_pending_restore = self._is_backup_in_use
        try:
            done = backup.reconcile(earliest)
        finally:
            backup.archive.emit_shrink_event(earliest, controller.emit_event)
        if monotonic() < self._next_size_at:
            return False
        self._next_size_at = monotonic() + SIZE_INTERVAL_SECONDS
        started_at = datetime.now(UTC)
        controller.plane.volume_monitor.measure_size()
        # Timestamp the metric with the start of the measurement, because the size may not include data that was
        # written after that.
        self._record_size_metric(started_at)
        return done

    def _is_backup_in_use(self) -> bool:
        """Return whether a backtrack, or a restore that hasn't exported its image yet, needs this cluster's backup."""
        controller = self._controller
        cluster = controller.current_target()
        if cluster is not None and cluster["Status"] == "backtracking":
            return True
        return is_backup_needed_for_restore(controller.region, controller.resource_id)

    def _record_size_metric(self, at: datetime) -> None:
        """Record VolumeBytesUsed with the timestamp `at`, at most once per lab minute."""
        region = self._controller.region
        cluster = self._controller.current_target()
        if cluster is None or monotonic() < self._next_metric_at:
            return
        self._next_metric_at = monotonic() + region.clock.to_real_seconds(SAMPLE_INTERVAL_LAB_SECONDS)
        bytes_used, _ = self._controller.plane.volume_monitor.bytes_used()
        dimensions = volume_dimensions(cluster)
        region.metrics.record("VolumeBytesUsed", bytes_used, "Bytes", *dimensions, at=at)
        if cluster["Engine"] != AURORA_POSTGRESQL:  # On AWS, only Aurora MySQL has this metric.
            bytes_left = max_volume_bytes(cluster["EngineVersion"]) - bytes_used
            region.metrics.record("AuroraVolumeBytesLeftTotal", bytes_left, "Bytes", *dimensions, at=at)
