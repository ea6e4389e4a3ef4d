"""One thread for an RDS DB instance and its read replicas; its table of steps is in `steps.py`."""

from __future__ import annotations

import logging
import math
from collections.abc import Callable
from functools import partial
from pathlib import Path
from time import monotonic

from aurora_lab.emulator.controlplane.clusters.documents import earliest_moment
from aurora_lab.emulator.controlplane.controllers.meters import Used
from aurora_lab.emulator.controlplane.controllers.quiet import QUIET_AGAIN_SECONDS
from aurora_lab.emulator.controlplane.controllers.worker import Worker, Workers, as_booted
from aurora_lab.emulator.controlplane.parameters.actions import effective_parameters
from aurora_lab.emulator.controlplane.resources.documents import (
    INSTANCE,
    Instance,
    family,
    server_of,
    servers_of,
    source_of,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, Measurement
from aurora_lab.emulator.runtime.base import ToolError

log = logging.getLogger(__name__)
Family = list[Instance]
"""An instance, and its read replicas."""
NextStep = Callable[["DatabaseWorker", Family], bool]
NO_CLUSTER = ""
"""Used in place of a cluster parameter group's name, because an RDS instance has none."""


class DatabaseWorker(Worker[Family]):
    """Only this thread starts, stops, promotes or removes the servers of its family."""

    def __init__(self, region: RegionState, resource_id: str, next_step: NextStep) -> None:
        super().__init__(region, resource_id, next_step)
        assert isinstance(self.plane, RdsInstancePlane)
        self.database = self.plane
        folder = region.home.bucket / "db-backups" / resource_id.lower()
        self.backup = RdsWalArchiver(region.runtime, self.database, folder)
        self.backup.archive.has_pending_restore = self._is_being_restored
        self._backed_up: tuple[WalSample | None, float] = (None, 0.0)
        """The primary's figures when the backup was last brought up to date, and until when that is enough."""

    def current(self) -> Family | None:
        """The present family, the source first; None if no instance is left."""
        return family(self.region.store, self.resource_id) or None

    def documents(self, charge: Family) -> Family:
        """The instances of the family."""
        return charge

    def servers(self, charge: Family) -> list[Instance]:
        """The servers to measure. A standby has only its status: CloudWatch has no metrics of it."""
        return [_server(member, server) for member in charge for server in servers_of(member)]

    def stop_order(self, charge: Family) -> list[str]:
        """Resource ids of all servers, the primary last."""
        return [item["DbiResourceId"] for item in self.servers(charge)[::-1]]

    def measured(self, instance: Instance, found: Measurement, used: Used) -> None:
        """Does nothing: an instance's class is fixed, whatever it uses."""

    def sample(self, charge: Family, instances: list[Instance]) -> None:  # noqa: ARG002
        """Record the metrics of all that was measured just now."""
        self.meters.sample(None, instances)
        pulse, (known, until) = self.plane.last_wal_sample(), self._backed_up
        if pulse is None or pulse != known or monotonic() > until or not self.quiet.reached():
            self.look_after_volume()
        elif self.backup.archive.restore_window() is not None:
            self.backup.archive.extend_restore_window(pulse.at)

    def may_be_quiet(self, charge: Family) -> bool:
        return all(map(_is_at_ease, charge))

    def until_prune(self) -> float:
        """Infinite: outdated parts are removed once an instance runs again."""
        return math.inf

    def tell(self, message: str, category: str = "notification") -> None:
        """Add an event of the lab's own about the family's first instance."""
        for member in (self.current() or [])[:1]:
            self.region.add_event("db-instance", member["DBInstanceIdentifier"], [category], message)

    def look_after_volume(self) -> None:
        """Take care of the backup, beside the steps; there are no storage nodes."""
        self.background.start("backup", self._tend_backup)

    def primary(self) -> Instance | None:
        """The family's first instance; None if it is gone."""
        members = family(self.region.store, self.resource_id)
        return next((item for item in members if source_of(item) is None), None)

    def _is_being_restored(self) -> bool:
        """Whether a new instance is to be made from this one's backup, and has no image of it yet."""
        return any(
            item["DBInstanceStatus"] == "creating"
            and (item["_lab"].get("restore") or {}).get("resource") == self.resource_id
            and not restores_folder(self.region, item["DbiResourceId"]).exists()
            for item in self.region.store.view(INSTANCE).values()
        )

    def retain_wal(self, member: Instance) -> None:
        """Before clients can write: have the instance's servers keep their WAL until the backup has it."""
        if member["BackupRetentionPeriod"]:
            self.backup.retain_wal(list(servers_of(member)))

    def seal_backup(self, member: Instance) -> None:
        """Archive the last commits of an instance that stops. If that fails, each restore tries again."""
        if member["BackupRetentionPeriod"]:
            try:
                self.backup.archive_and_flush(server_of(member))
            except (ClusterError, ToolError, OSError) as error:
                log.warning("the backup of %s is not up to date: %s", member["DBInstanceIdentifier"], error)
            self._report_shrinking(member)

    def _report_shrinking(self, member: Instance) -> None:
        emit = partial(self.tell, category="backup")
        self.backup.archive.emit_shrink_event(earliest_moment(self.region, member), emit)

    def _tend_backup(self) -> None:
        member, pulse = self.primary(), self.plane.last_wal_sample()
        if member is not None and member["DBInstanceStatus"] == "stopped":
            self.seal_backup(member)  # Earlier releases didn't, when they stopped it.
        if member is None or member["DBInstanceStatus"] != "available" or member["_lab"]["failover"]:
            return
        primary, *standbys = servers_of(member)
        if not self.plane.is_running(primary):
            return
        if member["BackupRetentionPeriod"]:
            answering = [each for each in standbys if not self.silent(each)]
            done = self.backup.reconcile(primary, earliest_moment(self.region, member), answering)
            self._report_shrinking(member)
            if not done:
                return
        elif self.backup.archive.folder.exists():
            self.backup.delete([primary, *standbys])
        self._backed_up = pulse, monotonic() + QUIET_AGAIN_SECONDS

    def source(self, member: Instance) -> Instance | None:
        return self.region.store.view(INSTANCE).get(source_of(member) or "")

    def server_spec(self, member: Instance, server: str | None = None) -> InstanceSpec:
        """The data plane's description of one of an instance's servers (default: the one with the name).

        A newly associated parameter group takes effect at the next reboot.
        """
        region, server = self.region, server or server_of(member)
        _, booted = as_booted(None, member, lambda _: self.plane.is_running(server_of(member)))
        return InstanceSpec(
            identifier=member["DBInstanceIdentifier"],
            resource_id=server,
            port=servers_of(member)[server],
            parameters=effective_parameters(region.store, region.catalogue_of(member), None, booted),
        )

    def end(self, server: str) -> None:
        """End a lost server. Its next start begins with a clean record."""
        self.set_serving(server, False)
        self.plane.kill(server)
        self._silent_since.pop(server, None)

    def lost(self, server: str) -> bool:
        """Whether a server that this worker has seen alive is dead, or has not answered for too long."""
        if server not in self.started:
            return False
        return not self.plane.is_running(server) or self.unresponsive(server)


def _is_at_ease(member: Instance) -> bool:
    private = member["_lab"]
    complete = not private["failover"] and (not private["standby"] or private["synchronous"])
    return member["DBInstanceStatus"] == "available" and complete and not member["PendingModifiedValues"]


def _server(member: Instance, server: str) -> Instance:
    found: Instance = {"DbiResourceId": server, "DBInstanceStatus": member["DBInstanceStatus"], "_lab": {}}
    return {**member, **found} if server == server_of(member) else found


def export_moment(region: RegionState, resource: str, name: str, target: Path, until: float | None) -> None:
    """Make `target` an image of the instance `name`, as it was at `until`, or as it is now.

    Does nothing if `target` exists. Raises BackupError, and the errors of taking a backup.
    """
    source = region.part(Workers).get(resource)
    assert isinstance(source, DatabaseWorker)
    member = source.primary()
    if member is None:
        raise BackupError(f"The DB instance {name} is gone, and its backup with it.")
    region.runtime.make_folder(target.parent)
    source.backup.export_image(target, server_of(member), until)


def restores_folder(region: RegionState, resource_id: str) -> Path:
    """The folder of the image that an instance is being restored from, if it belongs to no snapshot."""
    return region.home.bucket / "db-restores" / resource_id.lower()


def restorable(region: RegionState, instance: Instance) -> tuple[float, float] | None:
    """The earliest and latest moment for a restore, in seconds since the epoch; None without a backup."""
    worker = (
        region.part(Workers).find(instance["DbiResourceId"]) if instance["BackupRetentionPeriod"] else None
    )
    if not isinstance(worker, DatabaseWorker):
        return None
    found = worker.backup.archive.restore_window()
    if found is None:
        return None
    first = max(found[0], earliest_moment(region, instance))
    return first, max(found[1], first)
