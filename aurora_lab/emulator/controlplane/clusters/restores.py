"""RestoreDBClusterFromSnapshot and RestoreDBClusterToPointInTime. Both create a new cluster (FACTS 11.3)."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.actions import store_new_cluster
from aurora_lab.emulator.controlplane.clusters.auto_pause import resume_for_admin_action
from aurora_lab.emulator.controlplane.clusters.backups import restorable_time_range
from aurora_lab.emulator.controlplane.clusters.deletion import get_retained_backup
from aurora_lab.emulator.controlplane.clusters.documents import (
    format_cluster,
    get_cluster,
    load_cluster_instances,
    put_cluster,
)
from aurora_lab.emulator.controlplane.clusters.monitoring import INSIGHTS_KEY_PARAM
from aurora_lab.emulator.controlplane.clusters.network_access import validate_new_network_access
from aurora_lab.emulator.controlplane.clusters.request_rules import (
    NO_OP_VALUES,
    RESTORE_FROM_SNAPSHOT,
    RESTORE_TO_POINT_IN_TIME,
)
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.clusters.snapshots import get_cluster_snapshot
from aurora_lab.emulator.controlplane.clusters.validation import validate_new_cluster_settings
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    IAM_DB_AUTH,
    Cluster,
    ClusterSource,
    RetainedBackup,
    is_cluster,
)
from aurora_lab.emulator.controlplane.simple_resources.engines import require_aurora_engine
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags
from aurora_lab.emulator.controlplane.snapshots import CLUSTER_SNAPSHOT_KIND, require_snapshot_status
from aurora_lab.emulator.controlplane.state.clock import parse_request_time
from aurora_lab.emulator.controlplane.state.common import major_version, select_by_fields
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.kms_keys import require_accessible_key, resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_engine import copied_version
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES
from aurora_lab.emulator.controlplane.state.validation import (
    cluster_state_error,
    normalize_identifier,
    require_volume,
    unsupported_error,
)
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version

FULL_COPY = "full-copy"
CLONE = "copy-on-write"
MAX_CLONES = 15
"""The limit on copy-on-write clones of one volume. Further clones are full copies (FACTS 11.8)."""
RESTORABLE_STATUSES = frozenset({"available", "stopped", "failing-over", "modifying", "starting", "stopping"})


class ClusterRestoreActions(Actions):
    """Creates clusters from backups or as clones. They have no instances until CreateDBInstance is called."""

    def restore_db_cluster_from_snapshot(
        self, *, DBClusterIdentifier: str, SnapshotIdentifier: str, Engine: str, **params: Any
    ) -> Document:
        """Create a cluster from a manual or automated snapshot."""
        region = self.region
        RESTORE_FROM_SNAPSHOT.reject_unsupported(params, NO_OP_VALUES)
        identifier = normalize_identifier(DBClusterIdentifier, "DBClusterIdentifier")
        require_aurora_engine(Engine)
        snapshot = get_cluster_snapshot(region, SnapshotIdentifier)
        if Engine != snapshot["Engine"]:
            raise invalid_parameter_combination(
                f"A snapshot of {snapshot['Engine']} cannot be restored as {Engine}."
            )
        require_snapshot_status(CLUSTER_SNAPSHOT_KIND, snapshot, "available")
        restore: Document = {"snapshot": snapshot["DBClusterSnapshotIdentifier"]}
        if snapshot["SnapshotType"] == "automated":
            restore.update(resource=snapshot["DbClusterResourceId"], until=snapshot["_lab"]["at"])
        database = snapshot["_lab"]["database"]
        if not params.get("EnableInternetAccessGateway"):
            params.setdefault("Port", snapshot["Port"])
        cluster_params = build_restore_params(region, snapshot, params, database)
        cluster = store_new_cluster(region, identifier, cluster_params, restore)
        return {"DBCluster": format_cluster(region, cluster)}

    def restore_db_cluster_to_point_in_time(
        self,
        *,
        DBClusterIdentifier: str,
        RestoreType: str | None = None,
        SourceDBClusterIdentifier: str | None = None,
        SourceDbClusterResourceId: str | None = None,
        RestoreToTime: datetime | str | None = None,
        UseLatestRestorableTime: bool = False,
        **params: Any,
    ) -> Document:
        """Create a cluster from another cluster's data at a point in time, or as a clone (FACTS 11.2, 11.4, 11.8)."""
        region = self.region
        RESTORE_TO_POINT_IN_TIME.reject_unsupported(params, NO_OP_VALUES)
        identifier = normalize_identifier(DBClusterIdentifier, "DBClusterIdentifier")
        restore_type = RestoreType or FULL_COPY
        if restore_type not in (FULL_COPY, CLONE):
            raise invalid_parameter_value(
                f"Invalid restore type {restore_type}: it must be {FULL_COPY} or {CLONE}."
            )
        if RestoreToTime is not None and (UseLatestRestorableTime or restore_type == CLONE):
            conflicting_param = (
                "UseLatestRestorableTime" if UseLatestRestorableTime else f"RestoreType {CLONE}"
            )
            raise invalid_parameter_combination(
                f"RestoreToTime cannot be specified together with {conflicting_param}."
            )
        if RestoreToTime is None and not UseLatestRestorableTime and restore_type == FULL_COPY:
            raise invalid_parameter_combination(
                "Either RestoreToTime or UseLatestRestorableTime must be specified."
            )
        if bool(SourceDBClusterIdentifier) == bool(SourceDbClusterResourceId):
            raise invalid_parameter_combination(
                "Either SourceDBClusterIdentifier or SourceDbClusterResourceId must be specified."
            )
        source = self._get_restore_source(SourceDBClusterIdentifier, SourceDbClusterResourceId)
        live_cluster = source if is_cluster(source) else None
        # A cluster without its KMS key can be restored from its backup, but not cloned.
        allowed_statuses = (
            RESTORABLE_STATUSES if restore_type == CLONE else RESTORABLE_STATUSES | KEY_INACCESSIBLE_STATUSES
        )
        if live_cluster and live_cluster["Status"] not in allowed_statuses:
            raise cluster_state_error(live_cluster)
        if live_cluster:
            require_volume(live_cluster, "A restore")
        restore: Document = {"resource": source["DbClusterResourceId"], "until": None}
        clone_group = self._choose_clone_group(source, live_cluster) if restore_type == CLONE else None
        if clone_group is not None:
            restore["clone"] = clone_group
        elif RestoreToTime is not None:
            restore["until"] = self._resolve_restore_time(source, RestoreToTime, live_cluster)
        private: Mapping[str, Any] = source["_lab"]
        database = (live_cluster.get("DatabaseName") if live_cluster else None) or private.get("database")
        if not params.get("Tags"):
            # Tags default to the source's (UG `aurora-pitr`). The backup of a deleted cluster has none.
            params["Tags"] = list_tags(region, source["DBClusterArn"])
        cluster_params = build_restore_params(region, source, params, database)
        cluster = store_new_cluster(region, identifier, cluster_params, restore)
        if clone_group is not None:

            def mark_as_clone(item: Cluster) -> None:
                item["CloneGroupId"] = clone_group
                item["_lab"]["clone_of"] = source["DbClusterResourceId"]

            cluster = (
                region.update_document(CLUSTER, cluster["DBClusterIdentifier"], mark_as_clone) or cluster
            )
            with region.store.transaction():
                current = get_cluster(region, source["DBClusterIdentifier"])
                resume_for_admin_action(region, current)
                current["CloneGroupId"] = clone_group
                put_cluster(region, current)
        region.wake_cluster(source["DBClusterIdentifier"])
        return {"DBCluster": format_cluster(region, cluster)}

    def _get_restore_source(
        self, identifier: str | None, resource_id: str | None
    ) -> Cluster | RetainedBackup:
        """Return the source cluster or, if it is deleted, its retained backup."""
        if identifier is not None:
            return get_cluster(self.region, identifier)
        assert resource_id is not None
        clusters = select_by_fields(self.region.store.all(CLUSTER), {"DbClusterResourceId": resource_id})
        return clusters[0] if clusters else get_retained_backup(self.region, resource_id)

    def _choose_clone_group(self, source: ClusterSource, live_cluster: Cluster | None) -> str | None:
        """Return the clone group to join, or None if a full copy is needed. Raise InvalidDBClusterStateFault."""
        region = self.region
        if live_cluster is None or not load_cluster_instances(region, live_cluster):
            raise aws_error(
                "InvalidDBClusterStateFault",
                f"DB cluster {source['DBClusterIdentifier']} has no DB instance: it cannot be cloned.",
            )
        resource_id = source["DbClusterResourceId"]
        clones = [item for item in region.store.all(CLUSTER) if item["_lab"].get("clone_of") == resource_id]
        group = str(live_cluster.get("CloneGroupId") or resource_id.removeprefix("cluster-"))
        return group if len(clones) < MAX_CLONES else None

    def _resolve_restore_time(
        self, source: ClusterSource, restore_time: datetime | str, live_cluster: Cluster | None
    ) -> float:
        """Return RestoreToTime in seconds since the epoch. Raise InvalidRestoreFault if it is outside the window."""
        region = self.region
        target_time = parse_request_time(restore_time)
        until = target_time.timestamp()
        if live_cluster:
            time_range = restorable_time_range(region, live_cluster)
            # Accept any past time: the backup catches up within a second or two, and the restore waits for it.
            latest = datetime.now(UTC).timestamp()
        else:
            time_range = (
                region.component(ClusterSnapshotController)
                .retained_archive(source["DbClusterResourceId"])
                .restore_window()
            )
            latest = time_range[1] if time_range else 0.0
        if time_range is None or not time_range[0] <= until <= latest:
            raise aws_error(
                "InvalidRestoreFault",
                f"RestoreToTime {target_time.isoformat()} is not between EarliestRestorableTime and "
                f"LatestRestorableTime of {source['DBClusterIdentifier']}.",
            )
        return until


def build_restore_params(
    region: RegionState, source: ClusterSource, params: Document, database: str | None
) -> Document:
    """Return the new cluster's parameters: the request's, merged with those inherited from the source.

    The parameter group, subnet group and security groups aren't inherited (FACTS 11.3), nor is the port in a
    point-in-time restore. Encryption is inherited, and so is the KMS key unless the request names another
    (FACTS 11.13, 11.16).
    """
    if params.get("DatabaseName") not in (None, database):
        raise unsupported_error("A DatabaseName other than the snapshot's")
    validate_new_network_access(region, source["Engine"], params, is_restore=True)
    cluster_params = {
        "BackupRetentionPeriod": source["BackupRetentionPeriod"],
        "PreferredBackupWindow": source.get("PreferredBackupWindow"),
        "StorageEncrypted": source["StorageEncrypted"],
        **params,
        "MasterUsername": source["MasterUsername"],
        "MasterUserPassword": source["_lab"]["master_password"],
        "MasterUserAuthenticationType": IAM_DB_AUTH if source["_lab"].get("master_iam") else None,
        "DatabaseName": database,
        "EngineVersion": _resolve_restore_version(
            region, source["EngineVersion"], params.get("EngineVersion")
        ),
    }
    require_accessible_key(region, source)
    resolve_kms_key_param(region, cluster_params)
    resolve_kms_key_param(region, cluster_params, INSIGHTS_KEY_PARAM)
    if not cluster_params.get("KmsKeyId") and source.get("KmsKeyId"):
        cluster_params["KmsKeyId"] = source["KmsKeyId"]
    validate_new_cluster_settings(cluster_params)
    return cluster_params


def _resolve_restore_version(region: RegionState, source_version: str, requested: str | None) -> str:
    """Return the source's version, or a requested later minor version. Raise InvalidParameterCombination."""
    engine = get_engine(source_version)
    if requested in (None, source_version, major_version(source_version)):
        return copied_version(region, engine, source_version)
    engine.require_feature("another version", f"An engine version other than the source's ({source_version})")
    is_same_major = major_version(requested) == major_version(source_version)
    if not is_same_major or parse_version(requested) <= parse_version(source_version):
        raise invalid_parameter_combination(
            f"The source has engine version {source_version}. This local region restores only to that version or "
            "a later minor version of "
            f"{major_version(source_version)}; "
            "for another major version, upgrade it after the restore."
        )
    return engine.resolve_and_install(region.engines, requested)
