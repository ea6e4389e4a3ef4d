"""Automated backups of Aurora clusters: restore window, snapshot schedule, and documents (FACTS 11.1, 11.2).

Points in time are on the real clock, as everywhere in the API, so clients can use their own clock or the database's
`now()`. The retention period is a duration, so it runs on the lab clock.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.clusters.snapshot_documents import SNAPSHOT_CLUSTER_FIELDS
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_SNAPSHOT,
    RETAINED_BACKUP,
    TAGS,
    Cluster,
    ClusterSource,
    Instance,
    RetainedBackup,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import resource_vpc_id
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags
from aurora_lab.emulator.controlplane.snapshot_controller import FIRST_SNAPSHOT_LAB_SECONDS
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.common import public_fields
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import MINUTES_PER_DAY, parse_backup_window
from aurora_lab.emulator.controlplane.store import Document, pick_fields

DAY_SECONDS = 86_400.0
"""Lab seconds in one day of the retention period. Also the maximum interval between automated snapshots."""
_TIMESTAMP_RESOLUTION_SECONDS = 0.001
"""API timestamps are truncated to milliseconds."""

BACKUP_CLUSTER_FIELDS = (*SNAPSHOT_CLUSTER_FIELDS, "AllocatedStorage", "DBClusterArn")
BACKUP_FILTERS: dict[str, Callable[[Document], Any]] = {
    "status": lambda item: item["Status"],
    "db-cluster-id": lambda item: [item["DBClusterIdentifier"], item["DBClusterArn"]],
    "db-cluster-resource-id": lambda item: [
        item["DbClusterResourceId"],
        item["DBClusterArn"],
        item["DBClusterAutomatedBackupsArn"],
    ],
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
    archive_window = region.cluster_data_plane(cluster).backup.archive.restore_window()
    if archive_window is None:
        return None
    earliest = max(archive_window[0], retention_start_time(region, cluster))
    return earliest, max(archive_window[1], earliest)


def format_restore_window(region: RegionState, cluster: Cluster) -> tuple[str, str] | None:
    """Return EarliestRestorableTime and LatestRestorableTime, or None if there is no backup yet."""
    time_range = restorable_time_range(region, cluster)
    if time_range is None:
        return None
    earliest = datetime.fromtimestamp(time_range[0] + _TIMESTAMP_RESOLUTION_SECONDS, UTC)
    return iso_timestamp(earliest), iso_timestamp(max(earliest, datetime.fromtimestamp(time_range[1], UTC)))


def automated_backup_arn(region: RegionState, resource_id: str) -> str:
    """Return the ARN of a cluster's automated backup, which is tagged separately from the cluster."""
    return region.arn("cluster-auto-backup", f"ab-{resource_id.lower().removeprefix('cluster-')}")


def delete_backup_documents(region: RegionState, resource_id: str) -> None:
    """Delete the documents and tags of a cluster's continuous backup and automated snapshots."""
    store = region.store
    store.delete(RETAINED_BACKUP, resource_id)
    store.delete(TAGS, automated_backup_arn(region, resource_id))
    for item in store.all(CLUSTER_SNAPSHOT):
        if item["DbClusterResourceId"] == resource_id and item["SnapshotType"] == "automated":
            store.delete(CLUSTER_SNAPSHOT, item["DBClusterSnapshotIdentifier"])
            store.delete(TAGS, item["DBClusterSnapshotArn"])


def format_automated_backup(region: RegionState, cluster: Cluster) -> dict[str, Any]:
    response = _backup_fields(region, cluster)
    window = format_restore_window(region, cluster)
    if window is not None:
        response["RestoreWindow"] = {"EarliestTime": window[0], "LatestTime": window[1]}
    response["Status"] = "creating" if cluster["Status"] == "creating" else "active"
    return _with_tags(region, response)


def format_retained_backup(region: RegionState, backup: RetainedBackup) -> dict[str, Any]:
    """Return a deleted cluster's backup as the API's DBClusterAutomatedBackup structure."""
    return _with_tags(region, public_fields(backup))


def build_retained_backup(region: RegionState, cluster: Cluster) -> RetainedBackup:
    """Build the document of the backup that is retained when a cluster is deleted. Its restore window is fixed."""
    document: RetainedBackup = _backup_fields(region, cluster)
    window = format_restore_window(region, cluster)
    if window is not None:
        document["RestoreWindow"] = {"EarliestTime": window[0], "LatestTime": window[1]}
    document["Status"] = "retained"
    document["_lab"] = {
        "master_password": cluster["_lab"]["master_password"],
        "master_iam": cluster["_lab"].get("master_iam", False),
        "database": cluster.get("DatabaseName"),
        "retained_at": iso_timestamp(),
    }
    return document


def _backup_fields(region: RegionState, cluster: Cluster) -> Any:
    fields: dict[str, Any] = pick_fields(cluster, BACKUP_CLUSTER_FIELDS)
    fields.update(
        {
            "DBClusterAutomatedBackupsArn": automated_backup_arn(region, cluster["DbClusterResourceId"]),
            "LicenseModel": get_engine(cluster).license,
            "Region": region.name,
        }
    )
    if not cluster.get("InternetAccessGatewayEnabled"):
        fields["VpcId"] = resource_vpc_id(region, cluster)
    return fields


def _with_tags(region: RegionState, response: dict[str, Any]) -> dict[str, Any]:
    return {**response, "TagList": list_tags(region, response["DBClusterAutomatedBackupsArn"])}
