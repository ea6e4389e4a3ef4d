"""The controller for snapshots of Aurora clusters.

Manual snapshots work as described in `controlplane/snapshot_controller.py`. Automated snapshots have these steps:

    condition                    step                                                      → next status
    a snapshot is due            start it (`backups.py` has the schedule)                  → creating
    the backup has its data      allow restores and copies                                 → available
    its retention period ended   remove it; a deleted cluster's backup expires the same way
"""

from datetime import UTC, datetime
from pathlib import Path

from aurora_lab.emulator.controlplane.clusters.backups import (
    delete_backup_documents,
    is_automated_snapshot_due,
    retention_start_time,
)
from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.snapshot_documents import build_cluster_snapshot
from aurora_lab.emulator.controlplane.engines.registry import ENGINES, get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    RETAINED_BACKUP,
    Cluster,
    ClusterSnapshot,
    RetainedBackup,
    cluster_members,
    find_cluster,
)
from aurora_lab.emulator.controlplane.snapshot_controller import BaseSnapshotController
from aurora_lab.emulator.controlplane.snapshots import CLUSTER_SNAPSHOT_KIND
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.databases import find_restores
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.outages import is_region_down
from aurora_lab.emulator.dataplane.images import BackupError, copy_image
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive


class ClusterSnapshotController(BaseSnapshotController[ClusterSnapshot]):
    """Creates and copies the images of cluster snapshots, and expires automated snapshots and retained backups."""

    kind = CLUSTER_SNAPSHOT_KIND
    images_folder = "snapshots"

    def retained_archive(self, resource_id: str) -> BackupArchive:
        """Return the backup archive of a deleted cluster."""
        folder = self.region.home.bucket / "backups" / resource_id.lower()
        retained = self.region.store.get(RETAINED_BACKUP, resource_id)
        engine = ENGINES[AURORA_POSTGRESQL] if retained is None else get_engine(retained)
        return engine.open_archive(self.region.runtime, folder)

    def run(self) -> None:
        """Remove orphaned folders, then run the reconcile loop."""
        cluster_ids = {item["DbClusterResourceId"].lower() for item in self.region.store.all(CLUSTER)}
        retained_ids = {
            item["DbClusterResourceId"].lower() for item in self.region.store.all(RETAINED_BACKUP)
        }
        self.remove_stale_folders({"backups": cluster_ids | retained_ids, "restores": cluster_ids})
        super().run()

    def reconcile(self) -> float:
        """Continue all unfinished snapshots, and create or expire automated ones."""
        failed = self.advance_snapshots()
        in_use = False
        for cluster in self.region.store.view(CLUSTER).values():
            if cluster["Status"] == "available" and cluster["_lab"]["writer"] is not None:
                self._reconcile_automated(cluster)
                in_use |= not get_cluster_controller(self.region, cluster).idle_detector.is_idle()
            in_use |= cluster["Status"] == "creating"
        for retained in self.region.store.all(RETAINED_BACKUP):
            self._expire_retained_backup(retained)
        return self.next_poll_seconds(busy=failed or in_use)

    def wake_owner(self, snapshot: ClusterSnapshot) -> None:
        """Wake the cluster's controller, since the cluster's deletion may be waiting for this snapshot."""
        cluster = find_cluster(self.region.store, snapshot["DbClusterResourceId"])
        if cluster is not None:
            self.region.wake_cluster(cluster["DBClusterIdentifier"])

    def create_image(self, snapshot: ClusterSnapshot) -> None:
        """Create or copy a snapshot's image."""
        if snapshot["Status"] == "copying":
            self._finish_copy(snapshot)
            return
        cluster = find_cluster(self.region.store, snapshot["DbClusterResourceId"])
        if cluster is None:
            raise BackupError("Its cluster no longer exists.")
        plane = self.region.cluster_data_plane(cluster)
        name = snapshot["DBClusterSnapshotIdentifier"]
        is_final = cluster["Status"] == "deleting" and cluster["_lab"].get("final_snapshot") == name
        if is_final and cluster_members(self.region.store, cluster["DBClusterIdentifier"]):
            return  # An instance may still acknowledge commits. Deleting the last one wakes this controller.
        if snapshot["SnapshotType"] == "automated":
            if cluster["Status"] == "stopped":  # A stopped cluster's controller doesn't update the backup.
                plane.backup.archive_commits(None)
            if plane.backup.archive.manifest().latest >= snapshot["_lab"]["at"]:
                self.set_final_status(snapshot)
                emit_rds_event(self.region, "RDS-EVENT-0169", name)
            return
        self.region.runtime.make_folder(self.image_folder(snapshot).parent)
        plane.export_image(self.image_folder(snapshot))
        self.set_final_status(snapshot)
        emit_rds_event(self.region, "RDS-EVENT-0075", name)
        self.region.wake_cluster(cluster["DBClusterIdentifier"])

    def _finish_copy(self, snapshot: ClusterSnapshot) -> None:
        target = self.image_folder(snapshot)
        source_arn = parse_arn(snapshot["SourceDBClusterSnapshotArn"])
        source_region = self.region.regions.get(source_arn.region) if source_arn is not None else None
        if source_arn is None or source_region is None or is_region_down(source_region):
            # The source Region may not be open yet, because at startup the lab opens its first Region before the
            # others.
            raise ClusterError("The Region of the source snapshot is not responding.")
        source = source_region.store.get(CLUSTER_SNAPSHOT, source_arn.name)
        if source is not None:
            source_region.component(ClusterSnapshotController).export_image(source, target)
        elif not target.exists():
            raise BackupError("The source snapshot of the copy no longer exists.")
        self.set_final_status(snapshot)

    def export_image(self, snapshot: ClusterSnapshot, target: Path) -> None:
        """Write the image of a snapshot in this Region to `target`. Raise BackupError, ClusterError or OSError."""
        runtime = self.region.runtime
        snapshot_time = snapshot["_lab"].get("at")
        runtime.make_folder(target.parent)
        if snapshot["SnapshotType"] != "automated":
            copy_image(runtime, self.image_folder(snapshot), target)
        elif (cluster := find_cluster(self.region.store, snapshot["DbClusterResourceId"])) is not None:
            self.region.cluster_data_plane(cluster).export_image(target, snapshot_time)
        else:
            self.retained_archive(snapshot["DbClusterResourceId"]).export_image(target, snapshot_time)

    def _reconcile_automated(self, cluster: Cluster) -> None:
        region = self.region
        resource_id = cluster["DbClusterResourceId"]
        window = region.cluster_data_plane(cluster).backup.archive.restore_window()
        snapshot_times = [item["_lab"]["at"] for item in self.list_automated(resource_id)]
        self.delete_automated(
            resource_id, max(window[0] if window else 0.0, retention_start_time(region, cluster))
        )
        created_at = cluster["ClusterCreateTime"]
        backup_window = cluster["PreferredBackupWindow"]
        if is_automated_snapshot_due(region, created_at, backup_window, snapshot_times):
            self._start_automated_snapshot(cluster, datetime.now(UTC))

    def _start_automated_snapshot(self, cluster: Cluster, now: datetime) -> None:
        region = self.region
        identifier = f"rds:{cluster['DBClusterIdentifier']}-{now:%Y-%m-%d-%H-%M}"
        if region.store.get(CLUSTER_SNAPSHOT, identifier) is not None:
            return  # The name is taken: on a very fast clock, a lab day passes within one real minute.
        snapshot = build_cluster_snapshot(region, identifier, cluster, "automated")
        # The snapshot's name contains the time to the minute, so use the same timestamp as its creation time.
        snapshot["SnapshotCreateTime"] = iso_timestamp(now)
        snapshot["_lab"]["at"] = now.timestamp()
        with region.store.transaction():
            current = find_cluster(region.store, cluster["DbClusterResourceId"])
            if current is None or current["Status"] == "deleting":
                return  # The cluster's deletion began during this pass, and would leave this snapshot behind.
            region.store.put(CLUSTER_SNAPSHOT, identifier, snapshot)
        emit_rds_event(region, "RDS-EVENT-0168", identifier)
        self.wake()

    def _expire_retained_backup(self, retained: RetainedBackup) -> None:
        resource_id = retained["DbClusterResourceId"]
        latest = datetime.fromisoformat(retained["RestoreWindow"]["LatestTime"]).timestamp()
        in_use = find_restores(self.region.store, CLUSTER, "resource", resource_id)
        if latest < retention_start_time(self.region, retained) and not in_use:
            with self.region.store.transaction():
                delete_backup_documents(self.region, resource_id)
            self.retained_archive(resource_id).delete()
