"""Restores an RDS instance from a DB snapshot, or from another instance at a point in time."""

from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.documents import get_instance
from aurora_lab.emulator.controlplane.engines.registry import ENGINES
from aurora_lab.emulator.controlplane.rds_instances import storage
from aurora_lab.emulator.controlplane.rds_instances.controller import instance_restore_window
from aurora_lab.emulator.controlplane.rds_instances.persistence import store_new_rds_instance
from aurora_lab.emulator.controlplane.rds_instances.request_rules import (
    POINT_IN_TIME_RESTORE_RULES,
    SNAPSHOT_RESTORE_RULES,
)
from aurora_lab.emulator.controlplane.rds_instances.snapshot_actions import (
    get_usable_db_snapshot,
)
from aurora_lab.emulator.controlplane.rds_instances.snapshots import build_db_snapshot
from aurora_lab.emulator.controlplane.rds_instances.validation import validate_instance_params
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    RDS_POSTGRES,
    Instance,
    InstanceSnapshot,
    is_rds_instance,
    replica_source,
)
from aurora_lab.emulator.controlplane.simple_resources.option_groups import resolve_option_group_name
from aurora_lab.emulator.controlplane.state.clock import parse_request_time
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.kms_keys import require_accessible_key, resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_engine import copied_version
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier
from aurora_lab.emulator.controlplane.store import Document


class RdsRestoreActions(Actions):
    def restore_db_instance_from_db_snapshot(
        self, *, DBInstanceIdentifier: str, DBSnapshotIdentifier: str | None = None, **params: Any
    ) -> Document:
        """Create an instance with the snapshot's databases, master user and password."""
        region = self.region
        SNAPSHOT_RESTORE_RULES.reject_unsupported(params)
        identifier = normalize_identifier(DBInstanceIdentifier, "DBInstanceIdentifier")
        if not DBSnapshotIdentifier:
            raise invalid_parameter_combination(
                "Either DBSnapshotIdentifier or DBClusterSnapshotIdentifier must be specified."
            )
        _validate_restore_params(region, params)
        snapshot = get_usable_db_snapshot(region, DBSnapshotIdentifier)
        storage_fields = _resolve_restore_storage(params, snapshot)
        instance_params = _merge_snapshot_params(region, params, snapshot)
        private = snapshot["_lab"]
        restore: Document = {"snapshot": snapshot["DBSnapshotIdentifier"]}
        if "at" in private:
            restore["until"] = private["at"]  # A copy of an automated snapshot also has WAL past this time.
        if snapshot["SnapshotType"] == "automated":
            restore |= {"resource": private["plane"], "name": snapshot["DBInstanceIdentifier"]}
        return store_new_rds_instance(region, identifier, instance_params, storage_fields, restore=restore)

    def restore_db_instance_to_point_in_time(
        self,
        *,
        TargetDBInstanceIdentifier: str,
        SourceDBInstanceIdentifier: str | None = None,
        SourceDbiResourceId: str | None = None,
        RestoreTime: datetime | str | None = None,
        UseLatestRestorableTime: bool | None = None,
        **params: Any,
    ) -> Document:
        """Create an instance with the data that the source had at a point in time."""
        region = self.region
        POINT_IN_TIME_RESTORE_RULES.reject_unsupported(params)
        identifier = normalize_identifier(TargetDBInstanceIdentifier, "TargetDBInstanceIdentifier")
        if (RestoreTime is None) == (not UseLatestRestorableTime):
            raise invalid_parameter_combination(
                "Either RestoreTime or UseLatestRestorableTime must be specified."
            )
        if bool(SourceDBInstanceIdentifier) == bool(SourceDbiResourceId):
            raise invalid_parameter_combination(
                "Either SourceDBInstanceIdentifier or SourceDbiResourceId must be specified."
            )
        _validate_restore_params(region, params)
        source = _get_source_instance(region, SourceDBInstanceIdentifier, SourceDbiResourceId)
        name = source["DBInstanceIdentifier"]
        if replica_source(source) is not None or not source["BackupRetentionPeriod"]:
            raise aws_error(
                "PointInTimeRestoreNotEnabledFault", f"The DB instance {name} has no automated backups."
            )
        if source["DBInstanceStatus"] == "creating":
            raise aws_error(
                "PointInTimeRestoreNotEnabledFault",
                f"The backup retention period is set to {source['BackupRetentionPeriod']}, but no backups are "
                "available yet. Most likely this is because backup retention has only recently been changed from "
                "zero to a non-zero value.",
            )
        require_accessible_key(region, source)
        until = None if RestoreTime is None else _parse_restore_time(region, source, RestoreTime)
        source_snapshot = build_db_snapshot(region, name, source, "")
        instance_params = _merge_snapshot_params(region, params, source_snapshot)
        restore = {"resource": source["_lab"]["plane"], "name": name, "until": until}
        return store_new_rds_instance(
            region,
            identifier,
            instance_params,
            _resolve_restore_storage(params, source_snapshot),
            restore=restore,
        )


def _validate_restore_params(region: RegionState, params: Document) -> None:
    if params.get("Engine") not in (None, RDS_POSTGRES):
        raise invalid_parameter_combination("Requested DBSnapshot and Engine are incompatible.")
    if params.get("DBName"):
        raise invalid_parameter_value("DBName must be null when Restoring for this Engine.")
    validate_instance_params(region, params)
    resolve_kms_key_param(region, params)


def _get_source_instance(region: RegionState, identifier: str | None, resource_id: str | None) -> Instance:
    for item in region.store.all(INSTANCE):
        if resource_id is not None and item["DbiResourceId"].lower() == resource_id.lower():
            identifier = item["DBInstanceIdentifier"]
    source = get_instance(region, identifier or str(resource_id))
    if not is_rds_instance(source):
        raise invalid_parameter_value(
            f"{source['DBInstanceIdentifier']} is a member of a cluster: use RestoreDBClusterToPointInTime."
        )
    return source


def _parse_restore_time(region: RegionState, source: Instance, value: datetime | str) -> float:
    """Return RestoreTime in seconds since the epoch. Raise InvalidRestoreFault if it is not restorable."""
    restore_time = parse_request_time(value)
    until = restore_time.timestamp()
    window = instance_restore_window(region, source)
    # The upper limit is now, not the end of the window: the backup catches up within a second or two, and the restore
    # waits for it.
    if window is None or not window[0] <= until <= datetime.now(UTC).timestamp():
        raise aws_error(
            "InvalidRestoreFault",
            (
                f"RestoreTime {restore_time.isoformat()} is outside the restore window of "
                f"{source['DBInstanceIdentifier']}."
            ),
        )
    return until


def _resolve_restore_storage(params: Document, snapshot: InstanceSnapshot) -> Any:
    size = params.get("AllocatedStorage")
    if size is not None and size < snapshot["AllocatedStorage"]:
        raise invalid_parameter_combination(
            f"Invalid storage size: {size} GiB is less than the snapshot's {snapshot['AllocatedStorage']} GiB."
        )
    return storage.resolve_storage(params, snapshot)


def _merge_snapshot_params(region: RegionState, params: Document, snapshot: InstanceSnapshot) -> Document:
    """Return the request parameters, completed with values from the snapshot.

    The parameter group, option group, subnet group and security groups fall back to the defaults (RUG
    `USER_RestoreFromSnapshot`).
    """
    private = snapshot["_lab"]
    return {
        "DBInstanceClass": private["instance_class"],
        "Port": snapshot["Port"],
        "BackupRetentionPeriod": private["retention"],
        **params,
        "OptionGroupName": resolve_option_group_name(region, params.get("OptionGroupName")),
        "MasterUsername": snapshot["MasterUsername"],
        "MasterUserPassword": private["master_password"],
        "DBName": private["database"],
        "EngineVersion": copied_version(region, ENGINES[RDS_POSTGRES], snapshot["EngineVersion"]),
        "StorageEncrypted": snapshot["Encrypted"],
        "KmsKeyId": params.get("KmsKeyId") or snapshot.get("KmsKeyId"),
        "Tags": params.get("Tags") or list(private["tags"]),  # RUG `USER_Tagging.CopyTags`
    }
