"""The base class of the threads that create manual snapshots.

A transitional status names the step to run, so a killed region continues where it left off:

    snapshot                    step                                   next status
    creating                    create an image of the data            available
    copying                     copy the source snapshot's image       available
    deleted while copying       remove the unfinished copy
    its owner is gone           none: there is no data left to copy    failed
    failing for two minutes     emit an event with the cause           failed

A manual snapshot is an image in its own folder, and outlives its cluster or instance. An automated snapshot is only a
point in time in the continuous backup, and takes no extra disk space.
"""

import logging
from abc import abstractmethod
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import ClassVar

from aurora_lab.common.home_layout import list_resource_folders
from aurora_lab.emulator.controlplane.controllers.failures import describe_failure
from aurora_lab.emulator.controlplane.schema.documents import ClusterSnapshot, InstanceSnapshot
from aurora_lab.emulator.controlplane.snapshots import (
    IN_PROGRESS_STATUSES,
    SnapshotKind,
    delete_snapshot_document,
)
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.retry_limit import RetryLimit
from aurora_lab.emulator.dataplane.images import BackupError

log = logging.getLogger(__name__)
RETRY_SECONDS = 1.0
FIRST_SNAPSHOT_LAB_SECONDS = 30.0
"""The time from a database's creation to its first automated snapshot."""
IDLE_POLL_SECONDS = 5.0
"""The longest sleep while no database is in use: short enough to notice a new database before its first snapshot is
due.
"""
RETRY_LIMIT_SECONDS = 120.0
"""How long a failing snapshot is retried before its status becomes `failed`."""


class BaseSnapshotController[S: (ClusterSnapshot, InstanceSnapshot)](ReconcilingComponent):
    """The only thread that creates and removes the images of one kind of snapshot."""

    kind: SnapshotKind[S]
    images_folder: ClassVar[str]
    """The name of the images' folder in the region's bucket."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, self.images_folder, RETRY_SECONDS)
        self._retry_limit = RetryLimit(RETRY_LIMIT_SECONDS)

    def image_folder(self, snapshot: S) -> Path:
        return self.region.home.bucket / self.images_folder / str(snapshot["_lab"].get("folder"))

    def advance_snapshots(self) -> bool:
        """Run the next step of each unfinished snapshot, and return whether any needs a retry."""
        needs_retry = False
        for snapshot in self.region.store.all(self.kind.store_kind):
            if snapshot["Status"] in IN_PROGRESS_STATUSES and not self._stopping:
                needs_retry = not self._try_create_image(snapshot) or needs_retry
        return needs_retry

    def next_poll_seconds(self, *, busy: bool) -> float:
        first_snapshot_delay = self.region.clock.to_real_seconds(FIRST_SNAPSHOT_LAB_SECONDS)
        return RETRY_SECONDS if busy else min(max(RETRY_SECONDS, first_snapshot_delay), IDLE_POLL_SECONDS)

    @abstractmethod
    def create_image(self, snapshot: S) -> None:
        """Create or copy a snapshot's image. Raise BackupError if that can never succeed."""

    @abstractmethod
    def wake_owner(self, snapshot: S) -> None:
        """Wake the controller of the snapshot's cluster or instance, whose deletion may be waiting for it."""

    def _try_create_image(self, snapshot: S) -> bool:
        """Create the image, or mark the snapshot as failed. Return False if the step has to be retried."""
        name = self.kind.name(snapshot)
        arn = self.kind.arn(snapshot)
        try:
            self.create_image(snapshot)
        except Exception as error:
            if not isinstance(error, BackupError) and not self._retry_limit.record_failure(arn):
                # Usually the cluster or instance is failing over or restarting.
                log.warning("snapshot %s will be retried: %s", name, error)
                return False
            cause = describe_failure(error, "a server")
            log.warning("snapshot %s failed: %s", name, cause)
            source = f"db-{self.kind.arn_kind}"
            self.region.add_event(source, name, ["backup"], f"The snapshot could not be created: {cause}")
            self.set_final_status(snapshot, "failed")
            self.wake_owner(snapshot)
        self._retry_limit.reset(arn)
        return True

    def set_final_status(self, snapshot: S, status: str = "available") -> bool:
        """Set the snapshot's status after a step.

        If it was deleted or replaced by one of the same name in the meantime, remove its image and return False.
        """
        folder = snapshot["_lab"].get("folder")

        def change(item: S) -> None:
            if item["_lab"].get("folder") == folder:
                item["Status"] = status
                item["PercentProgress"] = 100 if status == "available" else item["PercentProgress"]

        stored = self.region.update_document(self.kind.store_kind, self.kind.name(snapshot), change)
        still_exists = stored is not None and stored["_lab"].get("folder") == folder
        if folder and not still_exists:
            self.region.runtime.remove_tree(self.image_folder(snapshot))
        return still_exists

    def list_automated(self, resource_id: str) -> list[S]:
        """Return the automated snapshots of a cluster or an instance."""
        snapshots = self.region.store.group_by(self.kind.store_kind, self.kind.owner_id_field).get(
            resource_id, ()
        )
        return [item for item in snapshots if item["SnapshotType"] == "automated"]

    def delete_automated(self, resource_id: str, before: float = float("inf")) -> None:
        """Delete the resource's automated snapshots that are older than `before`."""
        for item in self.list_automated(resource_id):
            is_deletable = item["Status"] != "creating" or before == float("inf")
            if item["_lab"]["at"] < before and is_deletable:
                delete_snapshot_document(self.region, self.kind, item)

    def remove_stale_folders(self, owned: Mapping[str, Collection[str]]) -> None:
        """Remove folders that no resource owns. A killed region can leave such folders behind.

        `owned` maps the names of other folders in the bucket to their entries that are still in use.
        """
        snapshots = {
            str(item["_lab"].get("folder")) for item in self.region.store.view(self.kind.store_kind).values()
        }
        for kind, in_use in {self.images_folder: snapshots, **owned}.items():
            for folder in list_resource_folders(self.region.home.bucket / kind):
                if folder.name not in in_use:
                    log.info("removing stale folder %s", folder)
                    self.region.runtime.remove_tree(folder)
