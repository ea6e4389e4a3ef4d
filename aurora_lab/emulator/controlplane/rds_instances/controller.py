"""The controller of an RDS instance and its read replicas. Its reconcile steps are in `steps.py`."""

import logging
import math
from collections.abc import Callable
from functools import partial
from pathlib import Path
from time import monotonic

from aurora_lab.emulator.controlplane.clusters.backups import limit_to_retention, retention_start_time
from aurora_lab.emulator.controlplane.controllers.controller import Controller, with_boot_time_settings
from aurora_lab.emulator.controlplane.controllers.idle import IDLE_VOLUME_CHECK_SECONDS
from aurora_lab.emulator.controlplane.controllers.metrics_collector import CpuUsage
from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.parameters.effects import effective_parameters
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    Instance,
    active_server_id,
    instance_server_ports,
    replica_source,
    replication_group_members,
)
from aurora_lab.emulator.controlplane.state.databases import find_restores
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, Measurement
from aurora_lab.emulator.runtime.base import ToolError
lazy from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver

log = logging.getLogger(__name__)
ReplicationGroup = list[Instance]
"""An RDS instance together with its read replicas."""
NextStep = Callable[["RdsInstanceController", ReplicationGroup], bool]
NO_CLUSTER_GROUP = ""
"""Placeholder for the name of the cluster parameter group, which an RDS instance doesn't have."""


class RdsInstanceController(Controller[ReplicationGroup]):
    """The only thread that starts, stops, promotes or removes the servers of one replication group."""

    def __init__(self, region: RegionState, resource_id: str, next_step: NextStep) -> None:
        super().__init__(region, resource_id, next_step)
        assert isinstance(self.plane, RdsInstancePlane)
        self.rds_plane = self.plane
        folder = region.home.bucket / "db-backups" / resource_id.lower()
        self.backup = RdsWalArchiver(region.runtime, self.rds_plane, folder)
        self.backup.archive.has_pending_restore = self._is_restore_source
        self._last_backup: tuple[WalSample | None, float] = (None, 0.0)
        """The primary's WAL sample at the last backup update, and the monotonic time when the next update is due."""

    def current_target(self) -> ReplicationGroup | None:
        """Return the replication group with the source first, or None if no instance is left."""
        return replication_group_members(self.region.store, self.resource_id) or None

    def target_documents(self, target: ReplicationGroup) -> ReplicationGroup:
        return target

    def servers_to_measure(self, target: ReplicationGroup) -> list[Instance]:
        """Return an instance document for each server to measure.

        A standby's document has only its resource id and status, because CloudWatch has no metrics for standbys.
        """
        return [
            _server_document(instance, server)
            for instance in target
            for server in instance_server_ports(instance)
        ]

    def server_stop_order(self, target: ReplicationGroup) -> list[str]:
        """Return the resource ids of all servers, with the primary last."""
        return [item["DbiResourceId"] for item in self.servers_to_measure(target)[::-1]]

    def handle_measurement(self, instance: Instance, measurement: Measurement, usage: CpuUsage) -> None:
        """Do nothing: an RDS instance's class is fixed, regardless of its load."""

    def record_metrics(self, target: ReplicationGroup, instances: list[Instance]) -> None:  # noqa: ARG002
        """Record the latest measurements as metrics, and update the backup unless the primary is idle."""
        self.metrics_collector.sample_if_due(None, instances)
        wal_sample = self.plane.last_wal_sample()
        (last_sample, due_at) = self._last_backup
        if (
            wal_sample is None
            or wal_sample != last_sample
            or monotonic() > due_at
            or not self.idle_detector.is_idle()
        ):
            self.maintain_volume()
        elif self.backup.archive.restore_window() is not None:
            self.backup.archive.extend_restore_window(wal_sample.measured_at)

    def can_idle(self, target: ReplicationGroup) -> bool:
        return all(map(_is_in_steady_state, target))

    def seconds_until_prune(self) -> float:
        """Return infinity: expired backup data is pruned only when the instance runs again."""
        return math.inf

    def emit_event(self, message: str, category: str = "notification") -> None:
        """Emit a lab-specific event for the group's first instance."""
        if group := self.current_target():
            self.region.add_event("db-instance", group[0]["DBInstanceIdentifier"], [category], message)

    def maintain_volume(self) -> None:
        """Update the continuous backup in the background. An RDS instance has no storage nodes to maintain."""
        self.background.start("backup", self._update_backup)

    def primary_instance(self) -> Instance | None:
        """Return the group's instance that is not a read replica, or None if it has been deleted."""
        instances = replication_group_members(self.region.store, self.resource_id)
        return next((item for item in instances if replica_source(item) is None), None)

    def _is_restore_source(self) -> bool:
        """Return whether a new instance still has to export its image from this instance's backup."""
        return any(
            item["DBInstanceStatus"] == "creating"
            and not restore_image_folder(self.region, item["DbiResourceId"]).exists()
            for item in find_restores(self.region.store, INSTANCE, "resource", self.resource_id)
        )

    def retain_wal(self, instance: Instance) -> None:
        """Make the instance's servers keep their WAL until it is archived. Call this before clients can write."""
        if instance["BackupRetentionPeriod"]:
            self.backup.retain_wal(list(instance_server_ports(instance)))

    def archive_final_wal(self, instance: Instance) -> None:
        """Archive the last commits of a stopping instance. If that fails, each restore tries again."""
        if instance["BackupRetentionPeriod"]:
            try:
                self.backup.archive_and_flush(active_server_id(instance))
            except (ClusterError, ToolError, OSError) as error:
                log.warning("the backup of %s is not up to date: %s", instance["DBInstanceIdentifier"], error)
            self._report_window_shrinkage(instance)

    def _report_window_shrinkage(self, instance: Instance) -> None:
        emit = partial(self.emit_event, category="backup")
        self.backup.archive.emit_shrink_event(retention_start_time(self.region, instance), emit)

    def _update_backup(self) -> None:
        instance = self.primary_instance()
        wal_sample = self.plane.last_wal_sample()
        if instance is not None and instance["DBInstanceStatus"] == "stopped":
            self.archive_final_wal(instance)  # That may have failed at the stop.
        if instance is None or instance["DBInstanceStatus"] != "available" or instance["_lab"]["failover"]:
            return
        primary, *standbys = instance_server_ports(instance)
        if not self.plane.is_running(primary):
            return
        if instance["BackupRetentionPeriod"]:
            responsive = [standby for standby in standbys if not self.missed_last_measurement(standby)]
            done = self.backup.reconcile(primary, retention_start_time(self.region, instance), responsive)
            self._report_window_shrinkage(instance)
            if not done:
                return
        elif self.backup.archive.folder.exists():
            self.backup.delete([primary, *standbys])
        self._last_backup = wal_sample, monotonic() + IDLE_VOLUME_CHECK_SECONDS

    def replica_source(self, instance: Instance) -> Instance | None:
        return self.region.store.view(INSTANCE).get(replica_source(instance) or "")

    def server_spec(self, instance: Instance, server_id: str | None = None) -> InstanceSpec:
        """Return the data plane's spec for one of an instance's servers, by default its primary.

        A newly associated parameter group takes effect at the next reboot.
        """
        region = self.region
        server_id = server_id or active_server_id(instance)
        _, booted = with_boot_time_settings(
            None, instance, lambda _: self.plane.is_running(active_server_id(instance))
        )
        return InstanceSpec(
            identifier=instance["DBInstanceIdentifier"],
            resource_id=server_id,
            port=instance_server_ports(instance)[server_id],
            parameters=effective_parameters(region.store, region.catalogue_for(instance), None, booted),
        )

    def kill_server(self, server_id: str) -> None:
        """Kill a failed server, and forget how long it was unresponsive."""
        self.set_serving(server_id, False)
        self.plane.kill(server_id)
        self._unreachable_since.pop(server_id, None)

    def has_server_failed(self, server_id: str) -> bool:
        """Return whether a server that this controller has seen running is dead or has stopped responding."""
        if server_id not in self.started_servers:
            return False
        return not self.plane.is_running(server_id) or self.is_unresponsive(server_id)


def _is_in_steady_state(instance: Instance) -> bool:
    private = instance["_lab"]
    replication_healthy = not private["failover"] and (not private["standby"] or private["synchronous"])
    return (
        instance["DBInstanceStatus"] == "available"
        and replication_healthy
        and not instance["PendingModifiedValues"]
    )


def _server_document(instance: Instance, server: str) -> Instance:
    document: Instance = {
        "DbiResourceId": server,
        "DBInstanceStatus": instance["DBInstanceStatus"],
        "_lab": {},
    }
    return {**instance, **document} if server == active_server_id(instance) else document


def export_image_at_time(
    region: RegionState, resource_id: str, name: str, target: Path, until: float | None
) -> None:
    """Write an image of the instance `name` to `target`, as of `until` or, if that is None, as of now.

    Do nothing if `target` exists. Raises BackupError, and the errors of taking a backup.
    """
    controller = region.component(ControllerRegistry).get_or_start(resource_id)
    assert isinstance(controller, RdsInstanceController)
    instance = controller.primary_instance()
    if instance is None:
        raise BackupError(f"The DB instance {name} and its backup no longer exist.")
    region.runtime.make_folder(target.parent)
    controller.backup.export_image(target, active_server_id(instance), until)


def restore_image_folder(region: RegionState, resource_id: str) -> Path:
    """Return the folder for an instance's restore image, used when the image doesn't come from a snapshot's folder."""
    return region.home.bucket / "db-restores" / resource_id.lower()


def instance_restore_window(region: RegionState, instance: Instance) -> tuple[float, float] | None:
    """Return the earliest and latest restorable time in seconds since the epoch, or None without a backup."""
    controller = (
        region.component(ControllerRegistry).find(instance["DbiResourceId"])
        if instance["BackupRetentionPeriod"]
        else None
    )
    if not isinstance(controller, RdsInstanceController):
        return None
    return limit_to_retention(region, instance, controller.backup.archive.restore_window())
