"""ModifyDBInstance for RDS for PostgreSQL.

Some values change immediately. The others stay pending until the maintenance window opens or a request sets
ApplyImmediately.
"""

from collections.abc import Mapping
from time import time
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.actions import listen_on_port
from aurora_lab.emulator.controlplane.clusters.documents import (
    cannot_modify_message,
    format_security_groups,
    put_instance,
)
from aurora_lab.emulator.controlplane.clusters.instance_actions import set_parameter_group
from aurora_lab.emulator.controlplane.clusters.instance_documents import (
    require_unused_instance_identifier,
    set_instance_identifier,
)
from aurora_lab.emulator.controlplane.clusters.monitoring import (
    INSIGHTS_KEY_PARAM,
    merge_log_exports,
    set_enhanced_monitoring,
    set_performance_insights,
)
from aurora_lab.emulator.controlplane.managed_passwords import (
    modify_password_management,
    request_master_password,
)
from aurora_lab.emulator.controlplane.rds_instances import storage
from aurora_lab.emulator.controlplane.rds_instances.documents import (
    find_replicas,
    next_availability_zone,
    option_group_membership,
)
from aurora_lab.emulator.controlplane.rds_instances.events import emit_modification_started
from aurora_lab.emulator.controlplane.rds_instances.persistence import (
    require_instance_status,
    update_rds_instance,
)
from aurora_lab.emulator.controlplane.rds_instances.request_rules import MODIFY_RULES
from aurora_lab.emulator.controlplane.rds_instances.validation import (
    resolve_parameter_group,
    validate_instance_params,
)
from aurora_lab.emulator.controlplane.rds_instances.windows import resolve_windows
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    RDS_POSTGRES,
    Instance,
    find_read_replicas,
    replica_source,
)
from aurora_lab.emulator.controlplane.simple_resources.option_groups import resolve_option_group_name
from aurora_lab.emulator.controlplane.simple_resources.placement import resolve_placement
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    get_subnet_group,
    resource_vpc_id,
    subnet_group_name,
)
from aurora_lab.emulator.controlplane.state.common import major_version
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.kms_keys import resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES
from aurora_lab.emulator.controlplane.state.validation import (
    normalize_identifier,
    require_modification,
    unsupported_error,
)
from aurora_lab.emulator.controlplane.store import Document, pick_fields

IMMEDIATE_PARAMS = (
    "AutoMinorVersionUpgrade",
    "CopyTagsToSnapshot",
    "DeletionProtection",
    "EngineLifecycleSupport",
    "PromotionTier",
    "PubliclyAccessible",
)
"""Request parameters that always apply immediately, and are stored under their own names."""
DEFERRED_PARAMS = ("CACertificateIdentifier", "DBInstanceClass", "MultiAZ")
"""Parameters that wait for the maintenance window unless ApplyImmediately is set. So do storage changes and renames."""


class RdsInstanceModifyActions(Actions):
    def modify_db_instance(
        self, *, DBInstanceIdentifier: str, ApplyImmediately: bool = False, **params: Any
    ) -> Document:
        region = self.region
        MODIFY_RULES.reject_unsupported(params)
        if params.get("Engine") not in (None, RDS_POSTGRES):
            raise invalid_parameter_combination(
                f"Modification of database from engine {RDS_POSTGRES} to engine {params['Engine']} is not supported."
            )
        resolve_kms_key_param(region, params, INSIGHTS_KEY_PARAM)

        def modify(instance: Instance) -> None:
            _reject_version_change(instance, params.get("EngineVersion"))
            # An instance without its KMS key can still be deleted, so deletion protection may be turned off.
            changes_only_protection = params.keys() <= {"DeletionProtection"}
            if instance["DBInstanceStatus"] not in KEY_INACCESSIBLE_STATUSES or not changes_only_protection:
                require_instance_status(
                    region, instance, "available", message=cannot_modify_message(instance)
                )
            require_modification(
                {**params, "ApplyImmediately": ApplyImmediately}, instance["PendingModifiedValues"]
            )
            validate_instance_params(region, params)
            _apply_placement_params(region, instance, params)
            if ApplyImmediately:
                _restart_for_new_certificate(instance, params)
            _apply_immediate_params(region, instance, params)
            _apply_group_params(region, instance, params)
            instance["PendingModifiedValues"] = pending = _merge_pending_values(region, instance, params)
            if ApplyImmediately and pending:
                _apply_pending_values(region, instance)
            _change_port(region, instance, params.get("DBPortNumber"))
            password = params.get("MasterUserPassword")
            if replica_source(instance) and (password or params.get("ManageMasterUserPassword")):
                raise invalid_parameter_combination(
                    "A read replica uses its source's password. Change the password on the source instance."
                )
            modify_password_management(region, instance, {**params, "ApplyImmediately": ApplyImmediately})
            if password:
                request_master_password(instance, password)

        return update_rds_instance(region, DBInstanceIdentifier, modify)


def _reject_version_change(instance: Instance, version: str | None) -> None:
    """Raise InvalidParameterCombination on a version change: only clusters can be upgraded here."""
    current = instance["EngineVersion"]
    if version not in (None, current, major_version(current)):
        raise invalid_parameter_combination(
            f"{instance['DBInstanceIdentifier']} has PostgreSQL {current}, and this local region cannot upgrade "
            "RDS instances: "
            f"create one with EngineVersion {version}, and copy the data with pg_dump."
        )


def _restart_for_new_certificate(instance: Instance, params: Mapping[str, Any]) -> None:
    """Schedule a restart if the request changes the CA and asks for one. The new certificate itself needs none."""
    is_rotated = params.get("CACertificateIdentifier") not in (None, instance["CACertificateIdentifier"])
    if is_rotated and params.get("CertificateRotationRestart"):
        instance["DBInstanceStatus"] = "modifying"
        instance["_lab"]["restart"] = True


def _apply_immediate_params(region: RegionState, instance: Instance, params: Mapping[str, Any]) -> None:
    instance.update(pick_fields(params, IMMEDIATE_PARAMS))
    if (iam_enabled := params.get("EnableIAMDatabaseAuthentication")) is not None:
        instance["IAMDatabaseAuthenticationEnabled"] = iam_enabled
    set_enhanced_monitoring(instance, params)
    set_performance_insights(region, instance, params)
    instance.update(resolve_windows(params, instance))
    if (logs := params.get("CloudwatchLogsExportConfiguration")) is not None:
        instance["EnabledCloudwatchLogsExports"] = sorted(merge_log_exports(instance, logs))
    if (days := params.get("BackupRetentionPeriod")) is not None:
        if not days and find_replicas(region.store, instance):
            raise invalid_parameter_combination(
                "BackupRetentionPeriod cannot be 0 while the instance has read replicas."
            )
        if days and instance["BackupRetentionPeriod"]:
            instance["BackupRetentionPeriod"] = days


def _apply_group_params(region: RegionState, instance: Instance, params: Mapping[str, Any]) -> None:
    if (requested := params.get("DBParameterGroupName")) is not None:
        group = resolve_parameter_group(region, instance["EngineVersion"], requested)
        if group != instance["DBParameterGroups"][0]["DBParameterGroupName"]:
            set_parameter_group(region, instance, group)
    if option_group := resolve_option_group_name(region, params.get("OptionGroupName")):
        instance["OptionGroupMemberships"] = [option_group_membership(option_group)]


def _apply_placement_params(region: RegionState, instance: Instance, params: Mapping[str, Any]) -> None:
    name = instance["DBInstanceIdentifier"]
    subnet_group = str(params.get("DBSubnetGroupName") or "").lower()
    if subnet_group and subnet_group != subnet_group_name(instance):
        if get_subnet_group(region, subnet_group)["VpcId"] != resource_vpc_id(region, instance):
            raise unsupported_error("Moving a DB instance to another VPC")
        raise aws_error(
            "InvalidVPCNetworkStateFault",
            f"You cannot move DB instance {name} to subnet group {subnet_group}. The specified DB subnet group and DB "
            "instance are in the same VPC. Choose a DB subnet group in different VPC than the specified DB instance "
            "and try again.",
        )
    # An empty list leaves the groups as they are.
    requested = {**params, "VpcSecurityGroupIds": params.get("VpcSecurityGroupIds") or None}
    instance["VpcSecurityGroups"] = format_security_groups(resolve_placement(region, requested, instance))


def _merge_pending_values(region: RegionState, instance: Instance, params: Mapping[str, Any]) -> Any:
    """Return the existing and the newly requested pending values, without those that the instance already has.

    MaxAllocatedStorage is never pending, so it is set on `instance` directly.
    """
    pending: Document = {**instance["PendingModifiedValues"]}
    pending.pop("MasterUserPassword", None)
    pending |= pick_fields(params, DEFERRED_PARAMS)
    if pending.get("MultiAZ") and replica_source(instance) is not None:
        raise unsupported_error("A Multi-AZ read replica")
    days = params.get("BackupRetentionPeriod")
    if days is not None:
        # Turning backups on or off (a change from or to 0) is deferred (API). Any other change has already been
        # applied by `_apply_immediate_params`, so the last line of this function drops it.
        pending["BackupRetentionPeriod"] = days
    if pick_fields(params, storage.STORAGE_FIELDS):
        pending_storage = {
            name: pending[name]
            for name in storage.STORAGE_FIELDS
            if name in pending and params.get(name) is None
        }
        new_storage = storage.resolve_storage_change({**instance, **pending_storage}, params)
        if any(instance.get(name) != value for name, value in new_storage.items()):
            storage.require_no_recent_storage_change(region, instance)
        pending |= new_storage
    max_size = params.get("MaxAllocatedStorage")
    size: int = pending.get("AllocatedStorage") or instance["AllocatedStorage"]
    if max_size == size:
        # A limit equal to the size turns storage autoscaling off (RUG `USER_PIOPS.Autoscaling`).
        instance.pop("MaxAllocatedStorage", None)
    elif max_size is not None:
        storage.validate_max_allocated_storage(size, max_size)
        instance["MaxAllocatedStorage"] = max_size
    if (new_identifier := params.get("NewDBInstanceIdentifier")) is not None:
        pending["DBInstanceIdentifier"] = normalize_identifier(new_identifier, "NewDBInstanceIdentifier")
        require_unused_instance_identifier(
            region, pending["DBInstanceIdentifier"], instance["DBInstanceIdentifier"]
        )
    return {name: value for name, value in pending.items() if instance.get(name) != value}


def _apply_pending_values(region: RegionState, instance: Instance) -> None:
    """Move the pending values into the document. The controller then changes the servers."""
    pending, instance["PendingModifiedValues"] = instance["PendingModifiedValues"], {}
    if authority := pending.pop("CACertificateIdentifier", None):
        instance["CACertificateIdentifier"] = authority
        instance["CertificateDetails"] = {"CAIdentifier": authority}
        if not pending:
            return
    new_identifier = pending.pop("DBInstanceIdentifier", None)
    if "StorageType" in pending and pending["StorageType"] not in (*storage.MAX_IOPS_PER_GIB, "gp3"):
        instance.pop("Iops", None)
    if pending.get("StorageType", "gp3") != "gp3":
        instance.pop("StorageThroughput", None)
    instance["_lab"]["change"] = emit_modification_started(region, instance["DBInstanceIdentifier"], pending)
    if "DBInstanceClass" in pending:
        instance["_lab"]["restart"] = True
    instance.update(pick_fields(pending, pending))
    if any(name in pending for name in storage.STORAGE_FIELDS):
        instance["_lab"]["storage_changed_at"] = time()
    instance["DBInstanceStatus"] = "modifying"
    if pending.get("MultiAZ"):
        instance["SecondaryAvailabilityZone"] = next_availability_zone(
            region, subnet_group_name(instance), instance["AvailabilityZone"]
        )
    elif "MultiAZ" in pending:
        instance.pop("SecondaryAvailabilityZone", None)
    if new_identifier is not None:
        _rename_instance(region, instance, new_identifier)


def apply_pending_modifications(region: RegionState, identifier: str) -> None:
    """Apply an available instance's pending values. Called while its maintenance window is open."""

    def apply(instance: Instance) -> None:
        pending = instance["PendingModifiedValues"]
        if region.store.get(INSTANCE, pending.get("DBInstanceIdentifier", "")) is not None:
            # Another instance has taken the name since the request.
            del pending["DBInstanceIdentifier"]
        if pending and instance["DBInstanceStatus"] == "available":
            _apply_pending_values(region, instance)

    update_rds_instance(region, identifier, apply)


def _change_port(region: RegionState, instance: Instance, port: int | None) -> None:
    """Set a new port. This restarts the instance regardless of ApplyImmediately (API)."""
    if port is not None and port != instance["Endpoint"]["Port"]:
        listen_on_port(region, port)
        instance["Endpoint"]["Port"] = port
        instance["DBInstanceStatus"] = "modifying"
        instance["_lab"]["restart"] = True


def _rename_instance(region: RegionState, instance: Instance, new_identifier: str) -> None:
    """Change an instance's identifier, ARN and endpoint, and schedule a restart."""
    old_identifier = instance["DBInstanceIdentifier"]
    require_unused_instance_identifier(region, new_identifier, old_identifier)
    set_instance_identifier(region, instance, new_identifier)
    instance["_lab"]["restart"] = True
    for replica in find_read_replicas(region.store, old_identifier):
        replica["ReadReplicaSourceDBInstanceIdentifier"] = new_identifier
        put_instance(region, replica)
