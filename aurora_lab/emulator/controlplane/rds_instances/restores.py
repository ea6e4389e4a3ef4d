"""Creates an RDS DB instance with the data of a DB snapshot, or of another instance at a past moment."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.instance_actions import get_instance
from aurora_lab.emulator.controlplane.metadata.option_groups import option_group_for
from aurora_lab.emulator.controlplane.metadata.subnets import vpc_of
from aurora_lab.emulator.controlplane.metadata.tags import tags_of
from aurora_lab.emulator.controlplane.rds_instances import documents
from aurora_lab.emulator.controlplane.rds_instances.changes import put_new
from aurora_lab.emulator.controlplane.rds_instances.documents import check_values, completed, show_database
from aurora_lab.emulator.controlplane.rds_instances.request_rules import RESTORE, RESTORE_MOMENT
from aurora_lab.emulator.controlplane.rds_instances.snapshot_actions import get_snapshot
from aurora_lab.emulator.controlplane.rds_instances.snapshots import OF_THE_INSTANCE, new_snapshot
from aurora_lab.emulator.controlplane.rds_instances.worker import restorable
from aurora_lab.emulator.controlplane.resources.documents import (
    INSTANCE,
    Instance,
    InstanceSnapshot,
    is_database,
    source_of,
)
from aurora_lab.emulator.controlplane.resources.documents import POSTGRES as ENGINE
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import Filters, filtered, own_name
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.keys import name_key, require_key
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, picked


class DatabaseRestoreActions(Actions):
    """Creates instances from backups of others."""

    def restore_db_instance_from_db_snapshot(
        self, *, DBInstanceIdentifier: str, DBSnapshotIdentifier: str | None = None, **asked: Any
    ) -> dict[str, Any]:
        """User, password and databases are those of the snapshot; the other settings are new."""
        region = self.region
        RESTORE.reject_unsupported(asked)
        identifier = checked_name(DBInstanceIdentifier, "DBInstanceIdentifier")
        if not DBSnapshotIdentifier:
            raise rules.invalid_parameter_combination(
                "Either DBSnapshotIdentifier or DBClusterSnapshotIdentifier must be specified."
            )
        _check(region, asked)
        snapshot = get_snapshot(region, DBSnapshotIdentifier)
        if snapshot["Status"] != "available":
            raise aws_error(
                "InvalidDBSnapshotStateFault",
                f"The snapshot {snapshot['DBSnapshotIdentifier']} is in {snapshot['Status']} state: "
                "it must be available.",
            )
        require_key(region, snapshot)
        wanted = _storage(asked, snapshot)
        merged = _merged(region, asked, snapshot)
        private = snapshot["_lab"]
        restore: dict[str, Any] = {"snapshot": snapshot["DBSnapshotIdentifier"]}
        if "at" in private:
            restore["until"] = private["at"]  # The copy of an automated snapshot has later WAL, too.
        if snapshot["SnapshotType"] == "automated":
            restore |= {"resource": private["plane"], "name": snapshot["DBInstanceIdentifier"]}
        instance = put_new(region, identifier, merged, wanted, restore=restore)
        return {"DBInstance": show_database(region, instance)}

    def restore_db_instance_to_point_in_time(
        self,
        *,
        TargetDBInstanceIdentifier: str,
        SourceDBInstanceIdentifier: str | None = None,
        SourceDbiResourceId: str | None = None,
        RestoreTime: datetime | str | None = None,
        UseLatestRestorableTime: bool | None = None,
        **asked: Any,
    ) -> dict[str, Any]:
        """Works like a restore from a snapshot of the source at that moment."""
        region = self.region
        RESTORE_MOMENT.reject_unsupported(asked)
        identifier = checked_name(TargetDBInstanceIdentifier, "TargetDBInstanceIdentifier")
        if (RestoreTime is None) == (not UseLatestRestorableTime):
            raise rules.invalid_parameter_combination(
                "Either RestoreTime or UseLatestRestorableTime must be specified."
            )
        if bool(SourceDBInstanceIdentifier) == bool(SourceDbiResourceId):
            raise rules.invalid_parameter_combination(
                "Either SourceDBInstanceIdentifier or SourceDbiResourceId must be specified."
            )
        _check(region, asked)
        source = _source(region, SourceDBInstanceIdentifier, SourceDbiResourceId)
        name = source["DBInstanceIdentifier"]
        if source_of(source) is not None or not source["BackupRetentionPeriod"]:
            raise aws_error(
                "PointInTimeRestoreNotEnabledFault", f"The DB instance {name} has no automated backups."
            )
        require_key(region, source)
        until = None if RestoreTime is None else _moment(region, source, RestoreTime)
        as_snapshot = new_snapshot(region, name, source, "")
        merged = _merged(region, asked, as_snapshot)
        restore = {"resource": source["_lab"]["plane"], "name": name, "until": until}
        instance = put_new(region, identifier, merged, _storage(asked, as_snapshot), restore=restore)
        return {"DBInstance": show_database(region, instance)}


def _check(region: RegionState, asked: dict[str, Any]) -> None:
    if asked.get("Engine") not in (None, ENGINE):
        raise rules.invalid_parameter_combination(
            f"A backup of engine {ENGINE} cannot be restored as {asked['Engine']}."
        )
    if asked.get("DBName"):
        raise rules.invalid_parameter_value("DBName must be null when Restoring for this Engine.")
    check_values(region, asked)
    name_key(region, asked)


def _source(region: RegionState, identifier: str | None, resource: str | None) -> Instance:
    for item in region.store.all(INSTANCE):
        if resource is not None and item["DbiResourceId"].lower() == resource.lower():
            identifier = item["DBInstanceIdentifier"]
    source = get_instance(region, identifier or str(resource))
    if not is_database(source):
        raise rules.invalid_parameter_value(
            f"{source['DBInstanceIdentifier']} is a member of a cluster: use RestoreDBClusterToPointInTime."
        )
    return source


def _moment(region: RegionState, source: Instance, wanted: datetime | str) -> float:
    """RestoreTime in seconds since the epoch. Raises InvalidRestoreFault outside the window."""
    moment = datetime.fromisoformat(wanted) if isinstance(wanted, str) else wanted
    until = (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp()
    found = restorable(region, source)
    # A past moment is in the backup within a second or two; the restore waits for that.
    if found is None or not found[0] <= until <= datetime.now(UTC).timestamp():
        raise aws_error(
            "InvalidRestoreFault",
            f"RestoreTime {moment.isoformat()} is not within the backup of {source['DBInstanceIdentifier']}.",
        )
    return until


def _storage(asked: dict[str, Any], snapshot: InstanceSnapshot) -> Any:
    size = asked.get("AllocatedStorage")
    if size is not None and size < snapshot["AllocatedStorage"]:
        raise rules.invalid_parameter_combination(
            f"Invalid storage size: {size} GiB is less than the snapshot's {snapshot['AllocatedStorage']} GiB."
        )
    return documents.new_storage(asked, snapshot)


def _merged(region: RegionState, asked: dict[str, Any], snapshot: InstanceSnapshot) -> dict[str, Any]:
    """The request's parameters, completed with values from the snapshot.

    Parameter group, option group, subnet group and security groups fall back to the defaults (RUG
    `USER_RestoreFromSnapshot`).
    """
    private = snapshot["_lab"]
    return {
        "DBInstanceClass": private["instance_class"],
        "Port": snapshot["Port"],
        "BackupRetentionPeriod": private.get("retention"),
        **asked,
        "OptionGroupName": option_group_for(region, asked.get("OptionGroupName")),
        "MasterUsername": snapshot["MasterUsername"],
        "MasterUserPassword": private["master_password"],
        "DBName": private["database"],
        "EngineVersion": region.engines.of_or_default(snapshot["EngineVersion"]).version,
        "StorageEncrypted": snapshot["Encrypted"],
        "KmsKeyId": asked.get("KmsKeyId") or snapshot.get("KmsKeyId"),
        "Tags": asked.get("Tags") or _tags(region, snapshot),
    }


def _tags(region: RegionState, snapshot: InstanceSnapshot) -> list[Tag]:
    """The tags that the instance had when the snapshot was made (RUG `USER_Tagging.CopyTags`)."""
    if (known := snapshot["_lab"].get("tags")) is not None:
        return list(known)
    # Older releases did not store them.
    instance = region.store.get(INSTANCE, snapshot["DBInstanceIdentifier"])
    same = instance is not None and instance["DbiResourceId"] == snapshot["DbiResourceId"]
    return tags_of(region, instance["DBInstanceArn"]) if instance is not None and same else []


# The API's view of an RDS DB instance's continuous backup, which is deleted with the instance.

OF_A_BACKUP = (
    *OF_THE_INSTANCE,
    "BackupRetentionPeriod",
    "BackupTarget",
    "DBInstanceArn",
    "DedicatedLogVolume",
)
FILTERS: Final[dict[str, Callable[[Document], Any]]] = {
    "status": lambda item: item["Status"],
    "db-instance-id": lambda item: [item["DBInstanceIdentifier"], item["DBInstanceArn"]],
    "dbi-resource-id": lambda item: [item["DbiResourceId"], item["DBInstanceAutomatedBackupsArn"]],
}


class AutomatedBackupActions(Actions):
    """DescribeDBInstanceAutomatedBackups."""

    def describe_db_instance_automated_backups(
        self,
        *,
        DbiResourceId: str | None = None,
        DBInstanceIdentifier: str | None = None,
        DBInstanceAutomatedBackupsArn: str | None = None,
        Filters: Filters | None = None,
    ) -> Document:
        """The backups of all instances, or of one. Raises DBInstanceAutomatedBackupNotFoundFault."""
        region = self.region
        found = [
            _backup(region, item)
            for item in region.store.all(INSTANCE)
            if is_database(item) and item["BackupRetentionPeriod"]
        ]
        for name, asked in (
            ("DbiResourceId", DbiResourceId),
            (
                "DBInstanceIdentifier",
                own_name(region, "db", DBInstanceIdentifier) if DBInstanceIdentifier else None,
            ),
            ("DBInstanceAutomatedBackupsArn", DBInstanceAutomatedBackupsArn),
        ):
            if asked is not None:
                found = [item for item in found if item[name].lower() == asked.lower()]
        named = DbiResourceId or DBInstanceIdentifier or DBInstanceAutomatedBackupsArn
        if named is not None and not found:
            raise aws_error(
                "DBInstanceAutomatedBackupNotFoundFault", f"DBInstanceAutomatedBackup {named} not found."
            )
        return {"DBInstanceAutomatedBackups": filtered(found, Filters, FILTERS)}


def _backup(region: RegionState, instance: Instance) -> Document:
    whole = completed(region, instance)
    window = restorable(region, instance)
    shown: dict[str, Any] = picked(whole, OF_A_BACKUP)
    shown |= {
        "DBInstanceAutomatedBackupsArn": region.arn(
            "auto-backup", f"ab-{instance['DbiResourceId'].lower().removeprefix('db-')}"
        ),
        "Encrypted": whole["StorageEncrypted"],
        "OptionGroupName": whole["OptionGroupMemberships"][0]["OptionGroupName"],
        "Port": instance["Endpoint"]["Port"],
        "Region": region.name,
        "Status": "creating" if window is None else "active",
        "VpcId": vpc_of(region, instance),
    }
    if window is not None:
        # The API cuts its times off after the milliseconds, and the earliest one has to be within the window.
        earliest = window[0] + 0.001
        first, last = (timestamp(datetime.fromtimestamp(max(each, earliest), UTC)) for each in window)
        shown["RestoreWindow"] = {"EarliestTime": first, "LatestTime": last}
    return shown
