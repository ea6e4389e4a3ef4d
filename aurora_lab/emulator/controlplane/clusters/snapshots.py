"""The DBClusterSnapshot actions: create, describe, copy, share, delete."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import region_down_error
from aurora_lab.emulator.controlplane.clusters.documents import (
    earliest_moment,
    forget_backup,
    get_cluster,
    new_copy,
    new_folder,
    new_snapshot,
    require_available,
    snapshot_is_due,
)
from aurora_lab.emulator.controlplane.clusters.worker import worker_of
from aurora_lab.emulator.controlplane.engines.known import ENGINES, engine_of
from aurora_lab.emulator.controlplane.metadata.tags import tags_of
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    RETAINED_BACKUP,
    TAGS,
    Cluster,
    ClusterSnapshot,
    RetainedBackup,
    find_cluster,
)
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.snapshots import (
    OF_CLUSTERS,
    Keeper,
    describe,
    find_snapshot,
    put_new,
    require_status,
    share,
    show,
    show_attributes,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import ENGINE, parse_arn
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.keys import name_key, require_key
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState, is_down
from aurora_lab.emulator.dataplane.images import BackupError, copy_image
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive


class SnapshotActions(Actions):
    """Snapshots of Aurora DB clusters."""

    def create_db_cluster_snapshot(
        self, *, DBClusterSnapshotIdentifier: str, DBClusterIdentifier: str, Tags: Sequence[Tag] | None = None
    ) -> dict[str, Any]:
        """Start a snapshot, with every commit before the call."""
        region = self.region
        identifier = checked_name(DBClusterSnapshotIdentifier, "DBClusterSnapshotIdentifier")
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_available(cluster)
            rules.require_volume(cluster, "A snapshot")
            snapshot = put_manual(region, identifier, cluster, Tags)
        begin(region, snapshot)
        return {"DBClusterSnapshot": show(region, OF_CLUSTERS, snapshot)}

    def describe_db_cluster_snapshots(
        self,
        *,
        DBClusterIdentifier: str | None = None,
        DBClusterSnapshotIdentifier: str | None = None,
        SnapshotType: str | None = None,
        Filters: list[dict[str, Any]] | None = None,
        DbClusterResourceId: str | None = None,
        IncludeShared: bool = False,
        IncludePublic: bool = False,
    ) -> dict[str, Any]:
        """All snapshots, those of a cluster, or one."""
        del IncludeShared, IncludePublic  # They add other accounts' snapshots, and the lab has one account.
        region = self.region
        found = describe(
            region,
            OF_CLUSTERS,
            identifier=DBClusterSnapshotIdentifier,
            owner=DBClusterIdentifier,
            resource=DbClusterResourceId,
            of_type=SnapshotType,
            filters=Filters,
            known={},
        )
        return {"DBClusterSnapshots": [show(region, OF_CLUSTERS, item) for item in found]}

    def copy_db_cluster_snapshot(
        self,
        *,
        SourceDBClusterSnapshotIdentifier: str,
        TargetDBClusterSnapshotIdentifier: str,
        KmsKeyId: str | None = None,
        CopyTags: bool = False,
        Tags: Sequence[Tag] | None = None,
        PreSignedUrl: str | None = None,
        SourceRegion: str | None = None,
    ) -> dict[str, Any]:
        """Copy a manual or automated snapshot, maybe with another key (FACTS 11.13); the source may be the
        ARN of a snapshot in another Region.
        """
        # AWS uses the URL only in GovCloud. Clients generate it from SourceRegion, which they don't send.
        del PreSignedUrl, SourceRegion
        region = self.region
        identifier = checked_name(TargetDBClusterSnapshotIdentifier, "TargetDBClusterSnapshotIdentifier")
        there = _region_of(region, SourceDBClusterSnapshotIdentifier)
        # Not in a transaction, which must not read another Region's state (`state/global_databases.py`).
        source = get_snapshot(there, SourceDBClusterSnapshotIdentifier)
        tags = Tags or (tags_of(there, source["DBClusterSnapshotArn"]) if CopyTags else None)
        require_key(there, source)
        with region.store.transaction():
            if there is region:
                source = get_snapshot(region, SourceDBClusterSnapshotIdentifier)
            require_status(OF_CLUSTERS, source, "available")
            if KmsKeyId and not source["StorageEncrypted"]:
                raise rules.invalid_parameter_combination(
                    "KmsKeyId cannot be specified when copying an unencrypted DB cluster snapshot."
                )
            if source["StorageEncrypted"] and there is not region and not KmsKeyId:
                raise rules.invalid_parameter_value(
                    "Must specify new KMS key for cross region encrypted snapshot copy."
                )
            copy = new_copy(region, identifier, source)
            if KmsKeyId:
                copy["KmsKeyId"] = KmsKeyId
                name_key(region, copy)
            put_new(region, OF_CLUSTERS, copy, tags)
        region.part(SnapshotKeeper).wake()
        return {"DBClusterSnapshot": show(region, OF_CLUSTERS, copy)}

    def delete_db_cluster_snapshot(self, *, DBClusterSnapshotIdentifier: str) -> dict[str, Any]:
        """Remove a manual snapshot; clusters that were restored from it stay as they are. An unfinished copy
        is canceled.
        """
        region = self.region
        arn = get_snapshot(region, DBClusterSnapshotIdentifier)["DBClusterSnapshotArn"]
        others = [there for there in region.regions.all() if there is not region]
        copied = any(_is_copied(there, arn) for there in others)
        with region.store.transaction():
            snapshot = get_snapshot(region, DBClusterSnapshotIdentifier)
            identifier = snapshot["DBClusterSnapshotIdentifier"]
            require_status(OF_CLUSTERS, snapshot, "available", "failed", "copying")
            if snapshot["SnapshotType"] == "automated":
                raise OF_CLUSTERS.wrong_state("Only manual snapshots may be deleted.")
            if copied or _is_copied(region, arn) or _is_restored(region, identifier):
                raise OF_CLUSTERS.wrong_state(
                    f"The snapshot {identifier} is being restored or copied: it cannot be deleted now."
                )
            shown = show(region, OF_CLUSTERS, snapshot)
            region.store.delete(CLUSTER_SNAPSHOT, identifier)
            region.store.delete(TAGS, arn)
        # If the region is killed before this, it removes the folder at its next start.
        region.runtime.remove_tree(region.part(SnapshotKeeper).folder(snapshot))
        region.publish_changes()
        return {"DBClusterSnapshot": shown}

    def describe_db_cluster_snapshot_attributes(self, *, DBClusterSnapshotIdentifier: str) -> dict[str, Any]:
        return show_attributes(OF_CLUSTERS, get_snapshot(self.region, DBClusterSnapshotIdentifier))

    def modify_db_cluster_snapshot_attribute(
        self,
        *,
        DBClusterSnapshotIdentifier: str,
        AttributeName: str,
        ValuesToAdd: list[str] | None = None,
        ValuesToRemove: list[str] | None = None,
    ) -> dict[str, Any]:
        return share(
            self.region,
            OF_CLUSTERS,
            DBClusterSnapshotIdentifier,
            AttributeName,
            more=ValuesToAdd,
            fewer=ValuesToRemove,
        )


def get_snapshot(region: RegionState, identifier: str) -> ClusterSnapshot:
    """A snapshot by identifier or ARN. Raises DBClusterSnapshotNotFoundFault."""
    return find_snapshot(region, OF_CLUSTERS, identifier)


def put_manual(
    region: RegionState, identifier: str, cluster: Cluster, tags: Sequence[Tag] | None
) -> ClusterSnapshot:
    """Store a new manual snapshot, in a transaction; afterwards, call `begin`.

    Raises DBClusterSnapshotAlreadyExistsFault, SnapshotQuotaExceededFault, InvalidParameterValue.
    """
    snapshot = new_snapshot(region, identifier, cluster, "manual")
    snapshot["_lab"]["folder"] = new_folder()
    put_new(
        region,
        OF_CLUSTERS,
        snapshot,
        tags,
        cluster["DBClusterArn"] if cluster["CopyTagsToSnapshot"] else None,
    )
    return snapshot


def begin(region: RegionState, snapshot: ClusterSnapshot) -> None:
    """Start to make a stored snapshot."""
    notify(region, "RDS-EVENT-0074", snapshot["DBClusterSnapshotIdentifier"])
    region.part(SnapshotKeeper).wake()


def _region_of(region: RegionState, identifier: str) -> RegionState:
    """The Region in an ARN, if the lab has it; this Region for any other name. Raises ServiceUnavailable."""
    arn = parse_arn(identifier)
    there = region.regions.get(arn.region) if arn is not None else None
    if there is None or there is region:
        return region
    if is_down(there):
        raise region_down_error(there.name)
    return there


def _is_copied(region: RegionState, arn: str) -> bool:
    """Whether a Region is just making a copy of a snapshot."""
    return any(
        item["Status"] == "copying" and item["SourceDBClusterSnapshotArn"] == arn
        for item in region.store.all(CLUSTER_SNAPSHOT)
    )


def _is_restored(region: RegionState, identifier: str) -> bool:
    restores = [item["_lab"].get("restore") or {} for item in region.store.all(CLUSTER)]
    return any(restore.get("snapshot") == identifier for restore in restores)


# The snapshots of Aurora clusters: manual ones as in `controlplane/snapshots.py`, and automated ones.
#
# condition                what is done
# a cluster is due         an automated snapshot is started (`documents.py` says when)      → creating
# the backup has its data  the snapshot can be restored and copied                           → available
# past the retention time  it is removed, and so is the old backup of a deleted cluster


class SnapshotKeeper(Keeper[ClusterSnapshot]):
    actions = ("aurora_lab.emulator.controlplane.clusters.snapshots:SnapshotActions",)
    kind = OF_CLUSTERS
    images = "snapshots"

    def archive(self, resource_id: str) -> BackupArchive:
        """The backup of a deleted cluster."""
        folder = self.region.home.bucket / "backups" / resource_id.lower()
        retained = self.region.store.get(RETAINED_BACKUP, resource_id)
        engine = ENGINES[ENGINE] if retained is None else engine_of(retained)
        return engine.archive(self.region.runtime, folder)

    def run(self) -> None:
        """Like any watcher, after the removal of folders without a snapshot."""
        clusters = {item["DbClusterResourceId"].lower() for item in self.region.store.all(CLUSTER)}
        retained = {item["DbClusterResourceId"].lower() for item in self.region.store.all(RETAINED_BACKUP)}
        self.sweep({"backups": clusters | retained, "restores": clusters})
        super().run()

    def look(self) -> float:
        """Continue all unfinished snapshots, and manage the automated ones."""
        failed, in_use = self.go_on(), False
        for cluster in self.region.store.view(CLUSTER).values():
            if cluster["Status"] == "available" and cluster["_lab"]["writer"] is not None:
                self._tend_automated(cluster)
                in_use |= not worker_of(self.region, cluster).quiet.reached()
            in_use |= cluster["Status"] == "creating"
        for retained in self.region.store.all(RETAINED_BACKUP):
            self._tend_retained(retained)
        return self.rest(busy=failed or in_use)

    def wake_owner(self, snapshot: ClusterSnapshot) -> None:
        """Wake the cluster's worker, whose deletion may wait for this snapshot."""
        cluster = find_cluster(self.region.store, snapshot["DbClusterResourceId"])
        if cluster is not None:
            self.region.wake(cluster["DBClusterIdentifier"])

    def make(self, snapshot: ClusterSnapshot) -> None:
        """Make or copy a snapshot's image."""
        if snapshot["Status"] == "copying":
            self._copy(snapshot)
            return
        cluster = find_cluster(self.region.store, snapshot["DbClusterResourceId"])
        if cluster is None:
            raise BackupError("Its cluster is gone.")
        plane, name = self.region.plane_of(cluster), snapshot["DBClusterSnapshotIdentifier"]
        if snapshot["SnapshotType"] == "automated":
            if cluster["Status"] == "stopped":  # Its worker doesn't maintain the backup.
                plane.backup.archive_commits(None)
            if plane.backup.archive.manifest().latest >= snapshot["_lab"]["at"]:
                self.settle(snapshot)
                notify(self.region, "RDS-EVENT-0169", name)
            return
        self.region.runtime.make_folder(self.folder(snapshot).parent)
        plane.export_image(self.folder(snapshot))
        self.settle(snapshot)
        notify(self.region, "RDS-EVENT-0075", name)
        self.region.wake(cluster["DBClusterIdentifier"])

    def _copy(self, snapshot: ClusterSnapshot) -> None:
        target, of = self.folder(snapshot), parse_arn(snapshot["SourceDBClusterSnapshotArn"])
        there = self.region.regions.get(of.region) if of is not None else None
        if of is None or there is None or is_down(there):
            # When the lab starts, its first Region opens before the others.
            raise ClusterError("The Region of the snapshot that it is a copy of does not answer.")
        source = there.store.get(CLUSTER_SNAPSHOT, of.name)
        if source is not None:
            there.part(SnapshotKeeper).copy(source, target)
        elif not target.exists():
            raise BackupError("The snapshot that it is a copy of is gone.")
        self.settle(snapshot)

    def copy(self, snapshot: ClusterSnapshot, target: Path) -> None:
        """Make `target` an image of a snapshot of this Region. Raises BackupError, ClusterError, OSError."""
        runtime, at = self.region.runtime, snapshot["_lab"].get("at")
        runtime.make_folder(target.parent)
        if snapshot["SnapshotType"] != "automated":
            copy_image(runtime, self.folder(snapshot), target)
        elif (cluster := find_cluster(self.region.store, snapshot["DbClusterResourceId"])) is not None:
            self.region.plane_of(cluster).export_image(target, at)
        else:
            self.archive(snapshot["DbClusterResourceId"]).export_image(target, at)

    def _tend_automated(self, cluster: Cluster) -> None:
        region, resource = self.region, cluster["DbClusterResourceId"]
        window = region.plane_of(cluster).backup.archive.restore_window()
        taken = [item["_lab"]["at"] for item in self.automated_of(resource)]
        self.forget_automated(resource, max(window[0] if window else 0.0, earliest_moment(region, cluster)))
        created, daily = cluster["ClusterCreateTime"], cluster["PreferredBackupWindow"]
        if snapshot_is_due(region, created, daily, taken):
            self._begin_automated(cluster, datetime.now(UTC))

    def _begin_automated(self, cluster: Cluster, now: datetime) -> None:
        region = self.region
        identifier = f"rds:{cluster['DBClusterIdentifier']}-{now:%Y-%m-%d-%H-%M}"
        if region.store.get(CLUSTER_SNAPSHOT, identifier) is not None:
            return  # On a very fast clock, a day passes within a minute.
        snapshot = new_snapshot(region, identifier, cluster, "automated")
        # The snapshot's name contains the minute: one timestamp for both, so that they agree.
        snapshot["SnapshotCreateTime"] = timestamp(now)
        snapshot["_lab"]["at"] = now.timestamp()
        region.store.put(CLUSTER_SNAPSHOT, identifier, snapshot)
        notify(region, "RDS-EVENT-0168", identifier)
        self.wake()

    def _tend_retained(self, retained: RetainedBackup) -> None:
        resource = retained["DbClusterResourceId"]
        latest = datetime.fromisoformat(retained["RestoreWindow"]["LatestTime"]).timestamp()
        restores = [item["_lab"].get("restore") or {} for item in self.region.store.all(CLUSTER)]
        in_use = any(restore.get("resource") == resource for restore in restores)
        if latest < earliest_moment(self.region, retained) and not in_use:
            with self.region.store.transaction():
                forget_backup(self.region, resource)
            self.archive(resource).delete()
