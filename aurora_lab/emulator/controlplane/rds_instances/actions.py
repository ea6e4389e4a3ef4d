"""The DBInstance actions of RDS for PostgreSQL. Aurora's instance actions are in `clusters/`.

ModifyDBInstance is in `modifications.py`. The actions on DB snapshots are in `snapshot_actions.py` and `restores.py`.
"""

from typing import Any

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.documents import CANNOT_REBOOT, get_instance
from aurora_lab.emulator.controlplane.clusters.instance_actions import require_not_deleting
from aurora_lab.emulator.controlplane.clusters.monitoring import INSIGHTS_KEY_PARAM
from aurora_lab.emulator.controlplane.controllers.failures import failure_cause
from aurora_lab.emulator.controlplane.rds_instances import request_rules, storage
from aurora_lab.emulator.controlplane.rds_instances.documents import find_replicas
from aurora_lab.emulator.controlplane.rds_instances.modifications import RdsInstanceModifyActions
from aurora_lab.emulator.controlplane.rds_instances.persistence import (
    require_instance_status,
    require_replication_source,
    store_new_rds_instance,
    update_rds_instance,
)
from aurora_lab.emulator.controlplane.rds_instances.promotion import record_failover
from aurora_lab.emulator.controlplane.rds_instances.snapshots import (
    start_db_snapshot,
    store_manual_db_snapshot,
)
from aurora_lab.emulator.controlplane.rds_instances.validation import (
    validate_create_params,
    validate_instance_params,
)
from aurora_lab.emulator.controlplane.rds_instances.windows import resolve_windows
from aurora_lab.emulator.controlplane.schema.documents import (
    Instance,
    find_read_replicas,
    is_rds_instance,
    replica_source,
    resource_status,
)
from aurora_lab.emulator.controlplane.simple_resources.option_groups import resolve_option_group_name
from aurora_lab.emulator.controlplane.state.common import QUOTAS
from aurora_lab.emulator.controlplane.state.kms_keys import require_accessible_key, resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import (
    KEY_INACCESSIBLE_RECOVERABLE,
    KEY_INACCESSIBLE_STATUSES,
)
from aurora_lab.emulator.controlplane.state.validation import (
    normalize_identifier,
    unsupported_error,
    validate_final_snapshot_choice,
)
from aurora_lab.emulator.controlplane.store import Document

DELETABLE_STATUSES = (
    "available",
    "backing-up",
    "creating",
    "modifying",
    "rebooting",
    "stopped",
    "failed",
    "incompatible-restore",
    *sorted(KEY_INACCESSIBLE_STATUSES),
)


class RdsInstanceActions(RdsInstanceModifyActions):
    def create_db_instance(
        self, *, DBInstanceIdentifier: str, DBInstanceClass: str, **params: Any
    ) -> Document:
        """Create an instance with its own storage and, with MultiAZ, a standby (FACTS 4.1, 4.6)."""
        region = self.region
        params["DBInstanceClass"] = DBInstanceClass
        request_rules.CREATE_RULES.reject_unsupported(params)
        identifier = normalize_identifier(DBInstanceIdentifier, "DBInstanceIdentifier")
        validate_create_params(region, params)
        storage_fields = storage.resolve_new_storage(params)
        params["OptionGroupName"] = resolve_option_group_name(region, params.get("OptionGroupName"))
        resolve_kms_key_param(region, params)
        resolve_kms_key_param(region, params, INSIGHTS_KEY_PARAM)
        return store_new_rds_instance(region, identifier, params, storage_fields)

    def create_db_instance_read_replica(
        self, *, DBInstanceIdentifier: str, SourceDBInstanceIdentifier: str | None = None, **params: Any
    ) -> Document:
        """Create an asynchronous, readable copy of an instance (FACTS 4.5)."""
        region = self.region
        request_rules.CREATE_REPLICA_RULES.reject_unsupported(params)
        identifier = normalize_identifier(DBInstanceIdentifier, "DBInstanceIdentifier")
        validate_instance_params(region, params)
        if not SourceDBInstanceIdentifier:
            raise invalid_parameter_value("The parameter SourceDBInstanceIdentifier must be provided.")
        source = get_instance(region, SourceDBInstanceIdentifier)
        name = source["DBInstanceIdentifier"]
        if not is_rds_instance(source):
            raise invalid_parameter_combination(
                "Cannot create a read replica for a DB Instance that belongs to a DB Cluster"
            ).with_advice("Add a reader with create-db-instance instead.")
        if replica_source(source) is not None:
            raise unsupported_error("A read replica of a read replica")
        require_accessible_key(region, source)
        require_replication_source(region, source)
        if len(find_read_replicas(region.store, name)) >= QUOTAS["ReadReplicasPerMaster"]:
            raise aws_error(
                "InstanceQuotaExceededFault",
                f"{name} already has the maximum of {QUOTAS['ReadReplicasPerMaster']} read replicas.",
            )
        group = source["DBParameterGroups"][0]["DBParameterGroupName"]
        if str(params.get("DBParameterGroupName") or group).lower() != group:
            raise invalid_parameter_combination(
                "A parameter group can't be specified during Read Replica creation for the following DB engine: "
                "postgres"
            )
        if params.get("KmsKeyId") and not source["StorageEncrypted"]:
            raise invalid_parameter_combination(
                "You cannot create an encrypted Read Replica from an unencrypted DB instance."
            )
        resolve_kms_key_param(region, params)
        params.setdefault("DBInstanceClass", source["DBInstanceClass"])
        resolve_kms_key_param(region, params, INSIGHTS_KEY_PARAM)
        if option_group := resolve_option_group_name(region, params.pop("OptionGroupName", None)):
            params["OptionGroupName"] = option_group
        storage_fields = storage.resolve_new_storage(params, source)
        return store_new_rds_instance(region, identifier, params, storage_fields, source=source)

    def promote_read_replica(
        self,
        *,
        DBInstanceIdentifier: str,
        BackupRetentionPeriod: int = 1,
        PreferredBackupWindow: str | None = None,
        **params: Any,
    ) -> Document:
        """Promote a read replica to a standalone instance, with the data that it has received so far."""
        region = self.region
        request_rules.PROMOTE_RULES.reject_unsupported(params)
        validate_instance_params(region, {"BackupRetentionPeriod": BackupRetentionPeriod})
        window_params = {"PreferredBackupWindow": PreferredBackupWindow} if PreferredBackupWindow else {}

        def promote(instance: Instance) -> None:
            if replica_source(instance) is None:
                raise aws_error("InvalidDBInstanceStateFault", "DB Instance is not a read replica.")
            require_instance_status(region, instance, "available")
            instance.update(resolve_windows(window_params, instance))
            instance["DBInstanceStatus"] = "modifying"
            instance["BackupRetentionPeriod"] = BackupRetentionPeriod
            instance["_lab"]["promote"] = True

        return update_rds_instance(region, DBInstanceIdentifier, promote)

    def delete_db_instance(
        self,
        *,
        DBInstanceIdentifier: str,
        SkipFinalSnapshot: bool = False,
        FinalDBSnapshotIdentifier: str | None = None,
        DeleteAutomatedBackups: bool = True,
    ) -> Document:
        """Delete an instance, optionally after a final snapshot. Its read replicas are promoted."""
        region = self.region

        def delete(instance: Instance) -> None:
            require_not_deleting(instance)
            if instance["DeletionProtection"]:
                raise invalid_parameter_combination(
                    "Cannot delete protected DB Instance, please disable deletion protection and try again."
                )
            if not DeleteAutomatedBackups and instance["BackupRetentionPeriod"]:
                raise invalid_parameter_combination(
                    "DeleteAutomatedBackups=false is not offered by this local region: an RDS instance's backup is "
                    "deleted with it. To keep its data, specify FinalDBSnapshotIdentifier instead."
                )
            _require_promotable_replicas(region, instance)
            validate_final_snapshot_choice(SkipFinalSnapshot, FinalDBSnapshotIdentifier)
            if replica_source(instance) is not None and FinalDBSnapshotIdentifier:
                raise invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier can not be specified when deleting a replica instance."
                )
            if FinalDBSnapshotIdentifier:
                require_instance_status(region, instance, "available", "stopped")
                self._start_final_snapshot(instance, FinalDBSnapshotIdentifier, "FinalDBSnapshotIdentifier")
            elif not failure_cause(region, instance):  # A failing instance may be deleted, too.
                # An instance can be deleted while it is backing up. The snapshot then fails.
                require_instance_status(region, instance, *DELETABLE_STATUSES)
            instance["DBInstanceStatus"] = "deleting"

        return update_rds_instance(region, DBInstanceIdentifier, delete)

    def reboot_db_instance(self, *, DBInstanceIdentifier: str, ForceFailover: bool = False) -> Document:
        """Restart in place or, with ForceFailover, by a failover to the standby (Multi-AZ only)."""
        region = self.region

        def reboot(instance: Instance) -> None:
            require_instance_status(region, instance, "available", message=CANNOT_REBOOT)
            identifier = instance["DBInstanceIdentifier"]
            if ForceFailover and not instance["MultiAZ"]:
                raise invalid_parameter_value(
                    "ForceFailover cannot be specified since the instance is not configured for either MultiAZ or "
                    "High Availability"
                ).with_advice(f"{identifier} has no standby that could take over.")
            if ForceFailover and not instance["_lab"]["synchronous"]:
                raise aws_error(
                    "InvalidDBInstanceStateFault",
                    f"The standby of {identifier} is being rebuilt: try again in a moment.",
                )
            instance["DBInstanceStatus"] = "rebooting"
            instance["_lab"]["restart"] = not ForceFailover
            if ForceFailover:
                record_failover(region, instance, planned=True)

        return update_rds_instance(region, DBInstanceIdentifier, reboot)

    def stop_db_instance(
        self, *, DBInstanceIdentifier: str, DBSnapshotIdentifier: str | None = None, **params: Any
    ) -> Document:
        """Stop an instance, optionally after a snapshot, and keep its storage.

        Read replicas and their sources can't be stopped.
        """
        region = self.region
        request_rules.STOP_RULES.reject_unsupported(params)

        def stop(instance: Instance) -> None:
            _require_rds_instance(instance, "stopping", "stop-db-cluster")
            identifier = instance["DBInstanceIdentifier"]
            if replica_source(instance) or find_replicas(region.store, instance):
                raise aws_error(
                    "InvalidDBInstanceStateFault",
                    f"{identifier} cannot be stopped, because it is a read replica or has read replicas.",
                )
            require_instance_status(
                region, instance, "available", message="Instance {name} is not in available state."
            )
            if DBSnapshotIdentifier:
                self._start_final_snapshot(instance, DBSnapshotIdentifier, "DBSnapshotIdentifier")
            instance["DBInstanceStatus"] = "stopping"

        return update_rds_instance(region, DBInstanceIdentifier, stop)

    def start_db_instance(self, *, DBInstanceIdentifier: str, **params: Any) -> Document:
        request_rules.START_RULES.reject_unsupported(params)

        def start(instance: Instance) -> None:
            _require_rds_instance(instance, "starting", "start-db-cluster")
            require_instance_status(self.region, instance, "stopped", KEY_INACCESSIBLE_RECOVERABLE)
            require_accessible_key(self.region, instance)
            if (source := replica_source(instance)) is not None:
                require_instance_status(self.region, get_instance(self.region, source), "available")
            instance["DBInstanceStatus"] = "starting"

        return update_rds_instance(self.region, DBInstanceIdentifier, start)

    def _start_final_snapshot(self, instance: Instance, name: str, param_name: str) -> None:
        """Start the snapshot that a stop or deletion waits for. Call this inside a transaction."""
        snapshot = store_manual_db_snapshot(
            self.region, normalize_identifier(name, param_name, 255), instance, None
        )
        instance["_lab"]["final_snapshot"] = snapshot["DBSnapshotIdentifier"]
        start_db_snapshot(self.region, snapshot)


def _require_promotable_replicas(region: RegionState, source: Instance) -> None:
    """Deleting a source promotes its replicas, which a replica without its KMS key would keep waiting forever."""
    if any(
        "recoverable_until" in replica["_lab"] and resource_status(replica) != "deleting"
        for replica in find_replicas(region.store, source)
    ):
        raise aws_error(
            "InvalidDBInstanceStateFault",
            f"A replica of {source['DBInstanceIdentifier']} has lost its KMS key, so this local region can't "
            "promote it. Start or delete that replica first.",
        )


def _require_rds_instance(instance: Instance, operation: str, alternative: str) -> None:
    """Reject an Aurora instance, because Aurora stops and starts only whole clusters."""
    if not is_rds_instance(instance):
        raise invalid_parameter_combination(
            f"{instance['Engine']} DB instances are not eligible for {operation}: use {alternative}."
        )
