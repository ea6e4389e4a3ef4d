"""The DBClusterSnapshot actions: create, describe, copy, share, delete."""

from collections.abc import Sequence

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_value, region_down_error
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster, require_cluster_available
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.clusters.snapshot_documents import (
    build_cluster_snapshot,
    build_cluster_snapshot_copy,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    Cluster,
    ClusterSnapshot,
)
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags
from aurora_lab.emulator.controlplane.snapshots import (
    CLUSTER_SNAPSHOT_KIND,
    delete_snapshot_document,
    describe_snapshots,
    format_snapshot,
    format_snapshot_attributes,
    modify_snapshot_sharing,
    require_snapshot,
    require_snapshot_status,
    store_new_snapshot,
)
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.common import Filters
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.databases import find_restores
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.kms_keys import require_accessible_key, resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.outages import is_region_down
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier, require_volume
from aurora_lab.emulator.controlplane.store import Document


class ClusterSnapshotActions(Actions):
    """The API actions for snapshots of Aurora DB clusters."""

    def create_db_cluster_snapshot(
        self, *, DBClusterSnapshotIdentifier: str, DBClusterIdentifier: str, Tags: Sequence[Tag] | None = None
    ) -> Document:
        """Start a snapshot that contains every commit before this call."""
        region = self.region
        identifier = normalize_identifier(DBClusterSnapshotIdentifier, "DBClusterSnapshotIdentifier")
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_cluster_available(cluster)
            require_volume(cluster, "A snapshot")
            snapshot = store_manual_cluster_snapshot(region, identifier, cluster, Tags)
        start_cluster_snapshot(region, snapshot)
        return {"DBClusterSnapshot": format_snapshot(region, CLUSTER_SNAPSHOT_KIND, snapshot)}

    def describe_db_cluster_snapshots(
        self,
        *,
        DBClusterIdentifier: str | None = None,
        DBClusterSnapshotIdentifier: str | None = None,
        SnapshotType: str | None = None,
        Filters: Filters | None = None,
        DbClusterResourceId: str | None = None,
        IncludeShared: bool = False,
        IncludePublic: bool = False,
    ) -> Document:
        """Describe all snapshots, those of one cluster, or a single one."""
        del IncludeShared, IncludePublic  # They add other accounts' snapshots, and the lab has one account.
        region = self.region
        snapshots = describe_snapshots(
            region,
            CLUSTER_SNAPSHOT_KIND,
            identifier=DBClusterSnapshotIdentifier,
            owner=DBClusterIdentifier,
            owner_resource_id=DbClusterResourceId,
            snapshot_type=SnapshotType,
            filters=Filters,
            extra_filters={},
        )
        return {
            "DBClusterSnapshots": [format_snapshot(region, CLUSTER_SNAPSHOT_KIND, item) for item in snapshots]
        }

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
    ) -> Document:
        """Copy a manual or automated snapshot, optionally with another KMS key (FACTS 11.13).

        The source may be the ARN of a snapshot in another Region.
        """
        # AWS uses PreSignedUrl only in GovCloud. Clients generate it from SourceRegion, and don't send SourceRegion
        # itself.
        del PreSignedUrl, SourceRegion
        region = self.region
        identifier = normalize_identifier(
            TargetDBClusterSnapshotIdentifier, "TargetDBClusterSnapshotIdentifier"
        )
        source_region = _get_source_region(region, SourceDBClusterSnapshotIdentifier)
        # Read these first: a transaction must not read another Region's state (`state/global_databases.py`).
        source = get_cluster_snapshot(source_region, SourceDBClusterSnapshotIdentifier)
        tags = Tags or (list_tags(source_region, source["DBClusterSnapshotArn"]) if CopyTags else None)
        require_accessible_key(source_region, source)
        with region.store.transaction():
            if source_region is region:
                source = get_cluster_snapshot(region, SourceDBClusterSnapshotIdentifier)
            require_snapshot_status(CLUSTER_SNAPSHOT_KIND, source, "available")
            if source["StorageEncrypted"] and source_region is not region and not KmsKeyId:
                raise invalid_parameter_value(
                    "Must specify new KMS key for cross region encrypted snapshot copy."
                )
            copy = build_cluster_snapshot_copy(region, identifier, source)
            if KmsKeyId:
                # A source with `sse-rds` is encrypted too, although its StorageEncrypted is false (FACTS 11.12).
                copy.update(
                    {"KmsKeyId": KmsKeyId, "StorageEncrypted": True, "StorageEncryptionType": "sse-kms"}
                )
                resolve_kms_key_param(region, copy)
            store_new_snapshot(region, CLUSTER_SNAPSHOT_KIND, copy, tags)
        region.component(ClusterSnapshotController).wake()
        return {"DBClusterSnapshot": format_snapshot(region, CLUSTER_SNAPSHOT_KIND, copy)}

    def delete_db_cluster_snapshot(self, *, DBClusterSnapshotIdentifier: str) -> Document:
        """Delete a manual snapshot, or cancel an unfinished copy. Clusters restored from it aren't affected."""
        region = self.region
        arn = get_cluster_snapshot(region, DBClusterSnapshotIdentifier)["DBClusterSnapshotArn"]
        other_regions = [other_region for other_region in region.regions.all() if other_region is not region]
        copied_elsewhere = any(_is_being_copied(other_region, arn) for other_region in other_regions)
        with region.store.transaction():
            snapshot = get_cluster_snapshot(region, DBClusterSnapshotIdentifier)
            identifier = snapshot["DBClusterSnapshotIdentifier"]
            require_snapshot_status(CLUSTER_SNAPSHOT_KIND, snapshot, "available", "failed", "copying")
            if snapshot["SnapshotType"] == "automated":
                raise CLUSTER_SNAPSHOT_KIND.invalid_state_error("Only manual snapshots may be deleted.")
            restores = find_restores(region.store, CLUSTER, "snapshot", identifier)
            if restores or copied_elsewhere or _is_being_copied(region, arn):
                raise CLUSTER_SNAPSHOT_KIND.invalid_state_error(
                    f"The snapshot {identifier} is being restored or copied. This local region can delete it "
                    "only after that."
                )
            response = format_snapshot(region, CLUSTER_SNAPSHOT_KIND, snapshot)
            delete_snapshot_document(region, CLUSTER_SNAPSHOT_KIND, snapshot)
        # If the region is killed before this, it removes the folder at its next start.
        region.runtime.remove_tree(region.component(ClusterSnapshotController).image_folder(snapshot))
        region.publish_changes()
        return {"DBClusterSnapshot": response}

    def describe_db_cluster_snapshot_attributes(self, *, DBClusterSnapshotIdentifier: str) -> Document:
        return format_snapshot_attributes(
            CLUSTER_SNAPSHOT_KIND, get_cluster_snapshot(self.region, DBClusterSnapshotIdentifier)
        )

    def modify_db_cluster_snapshot_attribute(
        self,
        *,
        DBClusterSnapshotIdentifier: str,
        AttributeName: str,
        ValuesToAdd: list[str] | None = None,
        ValuesToRemove: list[str] | None = None,
    ) -> Document:
        return modify_snapshot_sharing(
            self.region,
            CLUSTER_SNAPSHOT_KIND,
            DBClusterSnapshotIdentifier,
            AttributeName,
            to_add=ValuesToAdd,
            to_remove=ValuesToRemove,
        )


def get_cluster_snapshot(region: RegionState, identifier: str) -> ClusterSnapshot:
    """Return a snapshot by identifier or ARN. Raise DBClusterSnapshotNotFoundFault if there is none."""
    return require_snapshot(region, CLUSTER_SNAPSHOT_KIND, identifier)


def store_manual_cluster_snapshot(
    region: RegionState, identifier: str, cluster: Cluster, tags: Sequence[Tag] | None
) -> ClusterSnapshot:
    """Store a new manual snapshot. Call this in a transaction, and call `start_cluster_snapshot` after it.

    Raise DBClusterSnapshotAlreadyExistsFault, SnapshotQuotaExceededFault or InvalidParameterValue.
    """
    snapshot = build_cluster_snapshot(region, identifier, cluster, "manual")
    store_new_snapshot(
        region,
        CLUSTER_SNAPSHOT_KIND,
        snapshot,
        tags,
        cluster["DBClusterArn"] if cluster["CopyTagsToSnapshot"] else None,
    )
    return snapshot


def start_cluster_snapshot(region: RegionState, snapshot: ClusterSnapshot) -> None:
    """Emit the event for a newly stored snapshot, and wake the controller that creates its image."""
    emit_rds_event(region, "RDS-EVENT-0074", snapshot["DBClusterSnapshotIdentifier"])
    region.component(ClusterSnapshotController).wake()


def _get_source_region(region: RegionState, identifier: str) -> RegionState:
    """Return the Region in an ARN if the lab has it, or else this Region. Raise ServiceUnavailable if it is down."""
    arn = parse_arn(identifier)
    source_region = region.regions.get(arn.region) if arn is not None else None
    if source_region is None or source_region is region:
        return region
    if is_region_down(source_region):
        raise region_down_error(source_region.name)
    return source_region


def _is_being_copied(region: RegionState, arn: str) -> bool:
    """Return whether this Region has an unfinished copy of the snapshot."""
    return any(
        item["Status"] == "copying" and item["SourceDBClusterSnapshotArn"] == arn
        for item in region.store.all(CLUSTER_SNAPSHOT)
    )
