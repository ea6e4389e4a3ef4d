"""The DBInstance actions for RDS for PostgreSQL; those for Aurora instances are in `clusters/`.

`modifications.py` has ModifyDBInstance, `snapshot_actions.py` and `restores.py` the actions on DB snapshots.
"""

from __future__ import annotations

from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import name_insights_key
from aurora_lab.emulator.controlplane.clusters.instance_actions import check_not_deleting, get_instance
from aurora_lab.emulator.controlplane.controllers.troubles import problem
from aurora_lab.emulator.controlplane.metadata.option_groups import option_group_for
from aurora_lab.emulator.controlplane.rds_instances import documents, request_rules
from aurora_lab.emulator.controlplane.rds_instances.changes import change, put_new, require
from aurora_lab.emulator.controlplane.rds_instances.documents import (
    check_creation,
    check_values,
    show_database,
    windows,
)
from aurora_lab.emulator.controlplane.rds_instances.modifications import ModificationActions
from aurora_lab.emulator.controlplane.rds_instances.snapshots import begin, put_manual
from aurora_lab.emulator.controlplane.rds_instances.steps import record_failover
from aurora_lab.emulator.controlplane.resources.documents import Instance, is_database, replicas_of, source_of
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import QUOTAS
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.keys import name_key

DELETABLE = ("available", "backing-up", "creating", "stopped", "failed", "incompatible-restore")


class DatabaseActions(ModificationActions):
    def create_db_instance(
        self, *, DBInstanceIdentifier: str, DBInstanceClass: str, **asked: Any
    ) -> dict[str, Any]:
        """Create a database with its own storage; with MultiAZ, also a standby (FACTS 4.1, 4.6)."""
        region = self.region
        asked["DBInstanceClass"] = DBInstanceClass
        request_rules.CREATE.reject_unsupported(asked)
        identifier = checked_name(DBInstanceIdentifier, "DBInstanceIdentifier")
        check_creation(region, asked)
        wanted = documents.new_storage(asked)
        documents.check_limit(wanted["AllocatedStorage"], asked.get("MaxAllocatedStorage"))
        asked["OptionGroupName"] = option_group_for(region, asked.get("OptionGroupName"))
        name_key(region, asked)
        name_insights_key(region, asked)
        return {"DBInstance": show_database(region, put_new(region, identifier, asked, wanted))}

    def create_db_instance_read_replica(
        self, *, DBInstanceIdentifier: str, SourceDBInstanceIdentifier: str | None = None, **asked: Any
    ) -> dict[str, Any]:
        """Create an asynchronous, readable copy of an instance (FACTS 4.5)."""
        region = self.region
        request_rules.REPLICATE.reject_unsupported(asked)
        identifier = checked_name(DBInstanceIdentifier, "DBInstanceIdentifier")
        check_values(region, asked)
        if not SourceDBInstanceIdentifier:
            raise rules.invalid_parameter_value("The parameter SourceDBInstanceIdentifier must be provided.")
        source = get_instance(region, SourceDBInstanceIdentifier)
        name = source["DBInstanceIdentifier"]
        if not is_database(source):
            raise rules.invalid_parameter_combination(
                f"{name} is a member of an Aurora cluster: add a reader with create-db-instance instead."
            )
        if source_of(source) is not None:
            raise rules.not_offered("A read replica of a read replica")
        require(region, source, "available")
        if not source["BackupRetentionPeriod"]:
            raise aws_error(
                "InvalidDBInstanceStateFault",
                f"Automated backups are not enabled for this database instance: {name}. "
                "To enable automated backups, use ModifyDBInstance to set the backup retention period "
                "to a non-zero value.",
            )
        if len(replicas_of(region.store, name)) >= QUOTAS["ReadReplicasPerMaster"]:
            raise aws_error(
                "InstanceQuotaExceededFault",
                f"{name} has {QUOTAS['ReadReplicasPerMaster']} read replicas already.",
            )
        group = source["DBParameterGroups"][0]["DBParameterGroupName"]
        if str(asked.get("DBParameterGroupName") or group).lower() != group:
            raise rules.invalid_parameter_combination(
                "A parameter group can't be specified during Read Replica creation for the following DB engine: "
                "postgres"
            )
        if asked.get("KmsKeyId") and not source["StorageEncrypted"]:
            raise rules.invalid_parameter_combination(
                "You cannot create an encrypted Read Replica from an unencrypted DB instance."
            )
        name_key(region, asked)
        asked.setdefault("DBInstanceClass", source["DBInstanceClass"])
        name_insights_key(region, asked)
        if options := option_group_for(region, asked.pop("OptionGroupName", None)):
            asked["OptionGroupName"] = options
        wanted = documents.new_storage(asked, source)
        documents.check_limit(wanted["AllocatedStorage"], asked.get("MaxAllocatedStorage"))
        return {
            "DBInstance": show_database(region, put_new(region, identifier, asked, wanted, source=source))
        }

    def promote_read_replica(
        self,
        *,
        DBInstanceIdentifier: str,
        BackupRetentionPeriod: int = 1,
        PreferredBackupWindow: str | None = None,
        **more: Any,
    ) -> dict[str, Any]:
        """Make a read replica independent, with the data that it has received so far."""
        region = self.region
        request_rules.PROMOTE.reject_unsupported(more)
        check_values(region, {"BackupRetentionPeriod": BackupRetentionPeriod})
        window = {"PreferredBackupWindow": PreferredBackupWindow} if PreferredBackupWindow else {}

        def promoted(instance: Instance) -> None:
            if source_of(instance) is None:
                raise aws_error(
                    "InvalidDBInstanceStateFault",
                    f"DB Instance {instance['DBInstanceIdentifier']} is not a read replica.",
                )
            require(region, instance, "available")
            instance.update(windows(window, instance))
            instance["DBInstanceStatus"] = "modifying"
            instance["BackupRetentionPeriod"] = BackupRetentionPeriod
            instance["_lab"]["promote"] = True

        return change(region, DBInstanceIdentifier, promoted)

    def delete_db_instance(
        self,
        *,
        DBInstanceIdentifier: str,
        SkipFinalSnapshot: bool = False,
        FinalDBSnapshotIdentifier: str | None = None,
        **_recorded: object,
    ) -> dict[str, Any]:
        """Delete an instance, maybe after a last snapshot; its read replicas become independent."""
        region = self.region

        def deleted(instance: Instance) -> None:
            check_not_deleting(instance)
            if instance["DeletionProtection"]:
                raise rules.invalid_parameter_combination(
                    "Cannot delete protected DB Instance, please disable deletion protection and try again."
                )
            if SkipFinalSnapshot and FinalDBSnapshotIdentifier:
                raise rules.invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier cannot be specified when SkipFinalSnapshot is true."
                )
            if source_of(instance) is not None and FinalDBSnapshotIdentifier:
                raise rules.invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier can not be specified when deleting a replica instance."
                )
            if not SkipFinalSnapshot and not FinalDBSnapshotIdentifier:
                raise rules.invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier is required unless SkipFinalSnapshot is specified."
                )
            if FinalDBSnapshotIdentifier:
                require(region, instance, "available", "stopped")
                self._last_snapshot(instance, FinalDBSnapshotIdentifier, "FinalDBSnapshotIdentifier")
            elif not problem(region, instance):  # A failing instance may be deleted, too.
                # Even if its snapshot can't be made; that then ends as failed.
                require(region, instance, *DELETABLE)
            instance["DBInstanceStatus"] = "deleting"

        return change(region, DBInstanceIdentifier, deleted)

    def reboot_db_instance(self, *, DBInstanceIdentifier: str, ForceFailover: bool = False) -> dict[str, Any]:
        """Restart in place or, with ForceFailover, by a failover to the standby (Multi-AZ only)."""
        region = self.region

        def rebooted(instance: Instance) -> None:
            require(region, instance, "available")
            identifier = instance["DBInstanceIdentifier"]
            if ForceFailover and not instance["MultiAZ"]:
                raise rules.invalid_parameter_combination(
                    f"Cannot force failover: {identifier} is not a Multi-AZ DB instance."
                )
            if ForceFailover and not instance["_lab"]["synchronous"]:
                raise aws_error(
                    "InvalidDBInstanceStateFault",
                    f"The standby of {identifier} is being made again: try again in a moment.",
                )
            instance["DBInstanceStatus"] = "rebooting"
            instance["_lab"]["restart"] = not ForceFailover
            if ForceFailover:
                record_failover(region, instance, planned=True)

        return change(region, DBInstanceIdentifier, rebooted)

    def stop_db_instance(
        self, *, DBInstanceIdentifier: str, DBSnapshotIdentifier: str | None = None, **more: Any
    ) -> dict[str, Any]:
        """Stop an instance without replicas that isn't one, maybe after a snapshot; its storage stays."""
        region = self.region
        request_rules.STOP.reject_unsupported(more)

        def stopped(instance: Instance) -> None:
            _require_own(instance, "stopping")
            identifier = instance["DBInstanceIdentifier"]
            if source_of(instance) or replicas_of(region.store, identifier):
                raise aws_error(
                    "InvalidDBInstanceStateFault",
                    f"{identifier} cannot be stopped: it is a read replica, or the source of one.",
                )
            require(region, instance, "available")
            if DBSnapshotIdentifier:
                self._last_snapshot(instance, DBSnapshotIdentifier, "DBSnapshotIdentifier")
            instance["DBInstanceStatus"] = "stopping"

        return change(region, DBInstanceIdentifier, stopped)

    def start_db_instance(self, *, DBInstanceIdentifier: str, **more: Any) -> dict[str, Any]:
        request_rules.START.reject_unsupported(more)

        def started(instance: Instance) -> None:
            _require_own(instance, "starting")
            require(self.region, instance, "stopped")
            instance["DBInstanceStatus"] = "starting"

        return change(self.region, DBInstanceIdentifier, started)

    def _last_snapshot(self, instance: Instance, name: str, parameter: str) -> None:
        """Start a snapshot that the instance's stop or deletion waits for. Inside a transaction."""
        snapshot = put_manual(self.region, checked_name(name, parameter, 255), instance, None)
        instance["_lab"]["final_snapshot"] = snapshot["DBSnapshotIdentifier"]
        begin(self.region, snapshot)


def _require_own(instance: Instance, what: str) -> None:
    """Refuse an action that Aurora only has for whole clusters."""
    if not is_database(instance):
        raise rules.invalid_parameter_combination(
            f"{instance['Engine']} DB instances are not eligible for {what}: "
            f"use {what.removesuffix('ping').removesuffix('ing')}-db-cluster."
        )
