"""DescribeDBInstanceAutomatedBackups, which lists continuous backups. A backup is deleted with its RDS instance."""

from operator import itemgetter
from typing import Final

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.backups import format_restore_window
from aurora_lab.emulator.controlplane.rds_instances.controller import instance_restore_window
from aurora_lab.emulator.controlplane.rds_instances.documents import add_derived_instance_fields
from aurora_lab.emulator.controlplane.rds_instances.snapshots import SNAPSHOT_INSTANCE_FIELDS
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Instance, is_rds_instance
from aurora_lab.emulator.controlplane.simple_resources.subnets import resource_vpc_id
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import (
    FilterGetters,
    Filters,
    apply_filters,
    select_by_fields,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, pick_fields

BACKUP_FIELDS = (
    *SNAPSHOT_INSTANCE_FIELDS,
    "BackupRetentionPeriod",
    "BackupTarget",
    "DBInstanceArn",
    "DedicatedLogVolume",
)
BACKUP_FILTERS: Final[FilterGetters[Document]] = {
    "status": itemgetter("Status"),
    "db-instance-id": itemgetter("DBInstanceIdentifier", "DBInstanceArn"),
    "dbi-resource-id": itemgetter("DbiResourceId", "DBInstanceAutomatedBackupsArn"),
}


class AutomatedBackupActions(Actions):
    def describe_db_instance_automated_backups(
        self,
        *,
        DbiResourceId: str | None = None,
        DBInstanceIdentifier: str | None = None,
        DBInstanceAutomatedBackupsArn: str | None = None,
        Filters: Filters | None = None,
    ) -> Document:
        """List the backups of all instances, or of one. Raises DBInstanceAutomatedBackupNotFoundFault."""
        region = self.region
        backups = [
            _format_automated_backup(region, item)
            for item in region.store.all(INSTANCE)
            if is_rds_instance(item) and item["BackupRetentionPeriod"]
        ]
        name = resolve_resource_name(region, "db", DBInstanceIdentifier) if DBInstanceIdentifier else None
        criteria = {
            "DbiResourceId": DbiResourceId,
            "DBInstanceIdentifier": name,
            "DBInstanceAutomatedBackupsArn": DBInstanceAutomatedBackupsArn,
        }
        backups = select_by_fields(backups, criteria)
        requested = DbiResourceId or DBInstanceIdentifier or DBInstanceAutomatedBackupsArn
        if requested is not None and not backups:
            raise aws_error(
                "DBInstanceAutomatedBackupNotFoundFault",
                f"DBInstanceAutomatedBackup for DBInstance {requested} not found.",
            )
        return {"DBInstanceAutomatedBackups": apply_filters(backups, Filters, BACKUP_FILTERS)}


def _format_automated_backup(region: RegionState, instance: Instance) -> Document:
    instance_fields = add_derived_instance_fields(region, instance)
    window = instance_restore_window(region, instance)
    response: Document = pick_fields(instance_fields, BACKUP_FIELDS)
    response |= {
        "DBInstanceAutomatedBackupsArn": region.arn(
            "auto-backup", f"ab-{instance['DbiResourceId'].lower().removeprefix('db-')}"
        ),
        "Encrypted": instance_fields["StorageEncrypted"],
        "OptionGroupName": instance_fields["OptionGroupMemberships"][0]["OptionGroupName"],
        "Port": instance["Endpoint"]["Port"],
        "Region": region.name,
        "Status": "creating" if window is None else "active",
        "VpcId": resource_vpc_id(region, instance),
    }
    if window is not None:
        response["RestoreWindow"] = format_restore_window(window)
    return response
