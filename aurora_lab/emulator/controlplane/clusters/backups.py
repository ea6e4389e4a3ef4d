"""Automated backups of Aurora clusters: restore window, snapshot schedule, and documents (FACTS 11.1, 11.2).

Points in time are on the real clock, as everywhere in the API, so clients can use their own clock or the database's
`now()`. The retention period is a duration, so it runs on the lab clock.
"""

from collections.abc import Iterable
from datetime import UTC, datetime
from operator import itemgetter
from pathlib import Path

from aurora_lab.emulator.controlplane.clusters.snapshot_documents import (
    copy_cluster_fields,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    RETAINED_BACKUP,
    TAGS,
    Cluster,
    ClusterSource,
    Instance,
    RetainedBackup,
)
from aurora_lab.emulator.controlplane.schema.shapes import RestoreWindow
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags
from aurora_lab.emulator.controlplane.snapshot_controller import FIRST_SNAPSHOT_LAB_SECONDS
from aurora_lab.emulator.controlplane.snapshots import CLUSTER_SNAPSHOT_KIND, delete_snapshot_document
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.common import FilterGetters, public_fields
from aurora_lab.emulator.controlplane.state.databases import find_restores
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import MINUTES_PER_DAY, parse_backup_window
from aurora_lab.emulator.controlplane.store import Document

DAY_SECONDS = 86_400.0
"""Lab seconds in one day of the retention period. Also the maximum interval between automated snapshots."""
TIMESTAMP_RESOLUTION_SECONDS = 0.001
"""API timestamps are truncated to milliseconds."""

BACKUP_FILTERS: FilterGetters[Document] = {
    "status": itemgetter("Status"),
    "db-cluster-id": itemgetter("DBClusterIdentifier", "DBClusterArn"),
    "db-cluster-resource-id": itemgetter(
        "DbClusterResourceId", "DBClusterArn", "DBClusterAutomatedBackupsArn"
    ),
}


def retention_start_time(region: RegionState, source: ClusterSource | Instance) -> float:
    """Return the start of the backup retention period, in seconds since the epoch."""
    days = float(source["BackupRetentionPeriod"])
    return datetime.now(UTC).timestamp() - region.clock.to_real_seconds(days * DAY_SECONDS)


def is_automated_snapshot_due(
    region: RegionState, created_at: str, backup_window: str, snapshot_times: Iterable[float]
) -> bool:
    """Return whether a cluster or RDS instance needs another automated snapshot.

    The first is due soon after creation. Another is due whenever the backup window opens on the real clock. One is also
    due after each lab day, because the retention period is measured in lab days. Snapshot times in the future were
    recorded while the clock was ahead, and are ignored.
    """
    now = datetime.now(UTC)
    newest = max((at for at in snapshot_times if at <= now.timestamp()), default=None)
    if newest is None:
        age = now.timestamp() - datetime.fromisoformat(created_at).timestamp()
        return age < 0 or age >= region.clock.to_real_seconds(FIRST_SNAPSHOT_LAB_SECONDS)
    start_minute, minutes = parse_backup_window(backup_window)
    minutes_open = (now.hour * 60 + now.minute - start_minute) % MINUTES_PER_DAY
    opened_at = now.replace(second=0, microsecond=0).timestamp() - minutes_open * 60
    due_at = newest + region.clock.to_real_seconds(DAY_SECONDS)
    return now.timestamp() >= due_at or (minutes_open < minutes and newest < opened_at)


def restorable_time_range(region: RegionState, cluster: Cluster) -> tuple[float, float] | None:
    """Return the earliest and latest restorable time in seconds since the epoch, or None if there is no backup."""
    return limit_to_retention(
        region, cluster, region.cluster_data_plane(cluster).backup.archive.restore_window()
    )


def limit_to_retention(
    region: RegionState, source: Cluster | Instance, archive_window: tuple[float, float] | None
) -> tuple[float, float] | None:
    """Return the part of a backup's restore window that lies in the retention period."""
    if archive_window is None:
        return None
    earliest = max(archive_window[0], retention_start_time(region, source))
    return earliest, max(archive_window[1], earliest)


def format_restore_window(time_range: tuple[float, float]) -> RestoreWindow:
    """Return the API's RestoreWindow. The earliest time is rounded up, so that it can still be restored to."""
    earliest = datetime.fromtimestamp(time_range[0] + TIMESTAMP_RESOLUTION_SECONDS, UTC)
    latest = max(earliest, datetime.fromtimestamp(time_range[1], UTC))
    return {"EarliestTime": iso_timestamp(earliest), "LatestTime": iso_timestamp(latest)}


def automated_backup_arn(region: RegionState, resource_id: str) -> str:
    """Return the ARN of a cluster's automated backup, which is tagged separately from the cluster."""
    return region.arn("cluster-auto-backup", f"ab-{resource_id.lower().removeprefix('cluster-')}")


def cluster_restore_folder(region: RegionState, resource_id: str) -> Path:
    """Return the folder for the image that a new cluster exports from its source's backup."""
    return region.home.bucket / "restores" / resource_id.lower()


def is_backup_needed_for_restore(region: RegionState, resource_id: str) -> bool:
    """Return whether a new cluster still has to export its image from this cluster's backup."""
    return any(
        not cluster_restore_folder(region, item["DbClusterResourceId"]).exists()
        for item in find_restores(region.store, CLUSTER, "resource", resource_id)
    )


def delete_backup_documents(region: RegionState, resource_id: str) -> None:
    """Delete the documents and tags of a cluster's continuous backup and automated snapshots."""
    store = region.store
    store.delete(RETAINED_BACKUP, resource_id)
    store.delete(TAGS, automated_backup_arn(region, resource_id))
    for item in store.all(CLUSTER_SNAPSHOT):
        if item["DbClusterResourceId"] == resource_id and item["SnapshotType"] == "automated":
            delete_snapshot_document(region, CLUSTER_SNAPSHOT_KIND, item)


def format_automated_backup(region: RegionState, cluster: Cluster) -> Document:
    status = "creating" if cluster["Status"] == "creating" else "active"
    return {**format_retained_backup(region, build_retained_backup(region, cluster)), "Status": status}


def format_retained_backup(region: RegionState, backup: RetainedBackup) -> Document:
    """Return a deleted cluster's backup as the API's DBClusterAutomatedBackup structure."""
    return {**public_fields(backup), "TagList": list_tags(region, backup["DBClusterAutomatedBackupsArn"])}


def build_retained_backup(region: RegionState, cluster: Cluster) -> RetainedBackup:
    """Build the document of the backup that is retained when a cluster is deleted. Its restore window is fixed."""
    document: RetainedBackup = copy_cluster_fields(region, cluster)
    document["DBClusterArn"] = cluster["DBClusterArn"]
    document["DBClusterAutomatedBackupsArn"] = automated_backup_arn(region, cluster["DbClusterResourceId"])
    document["Region"] = region.name
    document["Status"] = "retained"
    document["_lab"]["retained_at"] = iso_timestamp()
    if time_range := restorable_time_range(region, cluster):
        document["RestoreWindow"] = format_restore_window(time_range)
    return document
