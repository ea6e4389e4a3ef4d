"""Point-in-time recovery of DSQL clusters (FACTS 10.37).

A cluster with a recovery period has a continuous backup, from which a new cluster can be restored. A deleted cluster
stays in the store, as a separate kind of document, until its recovery period has passed on the lab clock.
"""

import logging
import math
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from time import sleep

from aurora_lab.emulator.controlplane.api.codec.scalars import to_utc_datetime
from aurora_lab.emulator.controlplane.dsql.documents import (
    DELETED_DSQL_CLUSTER,
    DSQL_CLUSTER,
    MASTER_USER,
    DsqlCluster,
    recovery_period_days,
    server_resource_id,
)
from aurora_lab.emulator.controlplane.dsql.errors import cluster_not_found_error, validation_error
from aurora_lab.emulator.controlplane.schema.shapes import RecoveryDetails
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import MasterUser, RestoreSource
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
lazy from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver

log = logging.getLogger(__name__)
DAY_SECONDS = 86_400.0
TIMESTAMP_RESOLUTION_SECONDS = 0.001
"""The API reports times in milliseconds."""


def describe_recovery(region: RegionState, cluster: DsqlCluster) -> RecoveryDetails:
    """Return the recovery period and window in the API's format."""
    description: RecoveryDetails = {"recoveryPeriodInDays": recovery_period_days(cluster)}
    if (earliest := _earliest_recoverable_time(region, cluster)) is not None:
        earliest_time = datetime.fromtimestamp(earliest + TIMESTAMP_RESOLUTION_SECONDS, UTC)
        description["earliestRecoverableTime"] = iso_timestamp(earliest_time)
    if (until := recoverable_until(region, cluster)) is not None:
        description["recoverableUntil"] = iso_timestamp(until)
    return description


def recoverable_until(region: RegionState, cluster: DsqlCluster) -> datetime | None:
    """Return the time at which a deleted cluster's backup expires, or None for any other cluster."""
    if "deletionTime" not in cluster or not recovery_period_days(cluster):
        return None
    return datetime.fromisoformat(cluster["deletionTime"]) + _real_recovery_period(region, cluster)


def resolve_restore_source(region: RegionState, params: Document) -> tuple[DsqlCluster, float]:
    """Return the source cluster and the recovery target, in seconds since the epoch.

    Raise AwsError if there is no such cluster, or the target is outside its recovery window.
    """
    point_in_time = params.get("pointInTime")
    if not point_in_time:
        raise validation_error("The parameter source must contain pointInTime.")
    source_id = str(point_in_time["sourceClusterIdentifier"])
    target = point_in_time["target"]
    for source in [*region.store.all(DSQL_CLUSTER), *region.store.all(DELETED_DSQL_CLUSTER)]:
        if source_id in (source["identifier"], source["arn"]):
            break
    else:
        raise cluster_not_found_error(source_id)
    target_time = _parse_target_time(target)
    earliest = _earliest_recoverable_time(region, source)
    latest = min(
        _latest_recoverable_time(source).timestamp(), source["_lab"].get("backed_up_until", math.inf)
    )
    if earliest is None or not earliest <= target_time <= latest:
        hint = "" if recovery_period_days(source) else " Its recovery period is 0 days."
        raise validation_error(
            f"The point in time is outside the recovery window of cluster {source_id}.{hint}"
        )
    return source, target_time


def _parse_target_time(target: Document) -> float:
    if (spec := target.get("timespec")) is not None:
        return float(spec["seconds"] + spec.get("nanoseconds", 0) / 1e9)
    value = target.get("timestamp")
    if value is None:
        raise validation_error("The target needs a timestamp or a timespec.")
    return to_utc_datetime(value).timestamp()


def _real_recovery_period(region: RegionState, cluster: DsqlCluster) -> timedelta:
    return timedelta(seconds=region.clock.to_real_seconds(recovery_period_days(cluster) * DAY_SECONDS))


def _earliest_recoverable_time(region: RegionState, cluster: DsqlCluster) -> float | None:
    """Return the start of the recovery window in seconds since the epoch, or None if there is none."""
    window = (
        BackupArchive(region.runtime, _backup_folder(region, cluster)).restore_window()
        if recovery_period_days(cluster)
        else None
    )
    if window is None:
        return None
    return max(
        window[0], (_latest_recoverable_time(cluster) - _real_recovery_period(region, cluster)).timestamp()
    )


def _latest_recoverable_time(cluster: DsqlCluster) -> datetime:
    return datetime.fromisoformat(cluster["deletionTime"]) if "deletionTime" in cluster else datetime.now(UTC)


def _backup_folder(region: RegionState, cluster: DsqlCluster) -> Path:
    return region.home.bucket / "dsql-backups" / server_resource_id(cluster["identifier"])


class DsqlBackups:
    """The continuous backups of a Region's DSQL clusters. Use only from the controller's thread."""

    def __init__(
        self, region: RegionState, get_data_plane: Callable[[DsqlCluster], RdsInstancePlane]
    ) -> None:
        self._region = region
        self._get_data_plane = get_data_plane
        self._backups: dict[str, RdsWalArchiver] = {}

    def reconcile(self, cluster: DsqlCluster) -> None:
        """Update a running cluster's backup, or delete the backup if the recovery period is 0."""
        backup = self._get_backup(cluster)
        cluster_id = cluster["identifier"]
        if recovery_period_days(cluster):
            earliest = (datetime.now(UTC) - _real_recovery_period(self._region, cluster)).timestamp()
            backup.reconcile(server_resource_id(cluster_id), earliest)
            # The warning goes to the log, because DSQL's API has no events.
            backup.archive.emit_shrink_event(
                earliest, partial(log.warning, "DSQL cluster %s: %s", cluster_id)
            )
        elif backup.archive.folder.exists():
            backup.delete([server_resource_id(cluster_id)])

    def restore(self, cluster: DsqlCluster) -> None:
        """Create a new cluster's volume from its source cluster's backup. Raises BackupError."""
        request = cluster["_lab"]["restore"]
        region = self._region
        plane = self._get_data_plane(cluster)
        if plane.has_volume():
            return
        source_id = request["source"]
        target_time = request["until"]
        image = region.home.bucket / "dsql-restores" / server_resource_id(cluster["identifier"])
        region.runtime.make_folder(image.parent)
        try:
            if (source := region.store.get(DSQL_CLUSTER, source_id)) is not None:
                self._get_backup(source).export_image(image, server_resource_id(source_id), target_time)
            elif (deleted := region.store.get(DELETED_DSQL_CLUSTER, source_id)) is not None:
                BackupArchive(region.runtime, _backup_folder(region, deleted)).export_image(
                    image, target_time
                )
            else:
                raise BackupError(f"The source cluster {source_id} and its backup no longer exist.")
            plane.restore_volume(
                RestoreSource(image, target_time), MasterUser(MASTER_USER, cluster["_lab"]["password"])
            )
            # Restoring also creates a backup for storage nodes, which a DSQL cluster doesn't have.
            plane.backup.archive.delete()
        finally:
            region.runtime.remove_tree(image)

    def record_deletion_time(self, cluster: DsqlCluster) -> None:
        """End the recovery window now that the clients are disconnected, because they could commit until then."""
        if self._get_data_plane(cluster).has_volume():  # Otherwise, an interrupted deletion has done so.
            sleep(TIMESTAMP_RESOLUTION_SECONDS)  # The time is rounded down.
            cluster["deletionTime"] = now = self._region.now()
            self._region.update_document(
                DSQL_CLUSTER, cluster["identifier"], lambda item: item.update({"deletionTime": now})
            )

    def finalize_backup(self, cluster: DsqlCluster) -> None:
        """Archive a cluster's last commits before its server is removed.

        If the recovery period is 0, delete the backup instead.
        """
        cluster_id = cluster["identifier"]
        backup = self._get_backup(cluster)
        if not recovery_period_days(cluster):
            backup.archive.delete()
        else:
            try:
                backup.archive_and_flush(server_resource_id(cluster_id))
            except Exception:
                # A cluster with damaged files must be deletable, too. Its recovery window just ends earlier.
                log.exception("the backup of DSQL cluster %s lacks its last commits", cluster_id)
                cluster["_lab"]["backed_up_until"] = backup.archive.manifest().latest
        del self._backups[cluster_id]

    def forget(self, cluster_id: str) -> None:
        self._backups.pop(cluster_id, None)

    def delete_expired(self) -> None:
        """Remove the documents and backups of deleted clusters whose recovery period is over."""
        for cluster in self._region.store.all(DELETED_DSQL_CLUSTER):
            until = recoverable_until(self._region, cluster)
            is_expired = until is None or until < datetime.now(UTC)
            if is_expired and not self._is_restore_source(cluster["identifier"]):
                BackupArchive(self._region.runtime, _backup_folder(self._region, cluster)).delete()
                self._region.store.delete(DELETED_DSQL_CLUSTER, cluster["identifier"])

    def _get_backup(self, cluster: DsqlCluster) -> RdsWalArchiver:
        cluster_id = cluster["identifier"]
        if cluster_id not in self._backups:
            folder = _backup_folder(self._region, cluster)
            self._backups[cluster_id] = RdsWalArchiver(
                self._region.runtime, self._get_data_plane(cluster), folder
            )
            self._backups[cluster_id].archive.has_pending_restore = partial(
                self._is_restore_source, cluster_id
            )
        return self._backups[cluster_id]

    def _is_restore_source(self, cluster_id: str) -> bool:
        """Return whether a cluster that is being created needs this cluster's backup."""
        clusters = self._region.store.view(DSQL_CLUSTER).values()
        restores = (cluster["_lab"].get("restore") for cluster in clusters if cluster["status"] == "CREATING")
        return any(restore is not None and restore["source"] == cluster_id for restore in restores)
