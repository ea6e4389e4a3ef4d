"""ModifyDBInstance for RDS for PostgreSQL: some values change at once, others in the maintenance window.

Pending changes wait for the maintenance window, or for a call with ApplyImmediately.
"""

from __future__ import annotations

from collections.abc import Mapping
from time import time
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.actions import listen
from aurora_lab.emulator.controlplane.clusters.documents import (
    changed_exports,
    name_insights_key,
    security_groups,
    set_insights,
    set_monitoring,
)
from aurora_lab.emulator.controlplane.metadata.option_groups import option_group_for
from aurora_lab.emulator.controlplane.rds_instances import documents
from aurora_lab.emulator.controlplane.rds_instances.changes import change, require
from aurora_lab.emulator.controlplane.rds_instances.documents import (
    check_values,
    membership,
    other_zone,
    parameter_group,
    windows,
)
from aurora_lab.emulator.controlplane.rds_instances.notices import begin_changes, notify
from aurora_lab.emulator.controlplane.rds_instances.request_rules import MODIFY
from aurora_lab.emulator.controlplane.resources.documents import (
    INSTANCE,
    Instance,
    move_tags,
    replicas_of,
    source_of,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.common import major
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.endpoints import names

AT_ONCE = {
    "AutoMinorVersionUpgrade": "AutoMinorVersionUpgrade",
    "CopyTagsToSnapshot": "CopyTagsToSnapshot",
    "DeletionProtection": "DeletionProtection",
    "EnableIAMDatabaseAuthentication": "IAMDatabaseAuthenticationEnabled",
    "EngineLifecycleSupport": "EngineLifecycleSupport",
    "PromotionTier": "PromotionTier",
    "PubliclyAccessible": "PubliclyAccessible",
}
"""Parameters that always take effect at once, with the names of the instance's fields."""
PENDING = {
    "DBInstanceClass": "DBInstanceClass",
    "MultiAZ": "MultiAZ",
}
"""Parameters that wait for the maintenance window without ApplyImmediately; so do storage and identifier."""


class ModificationActions(Actions):
    def modify_db_instance(
        self, *, DBInstanceIdentifier: str, ApplyImmediately: bool = False, **asked: Any
    ) -> dict[str, Any]:
        region = self.region
        MODIFY.reject_unsupported(asked)
        name_insights_key(region, asked)

        def modified(instance: Instance) -> None:
            _check_version(instance, asked.get("EngineVersion"))
            require(region, instance, "available")
            how = {"ApplyImmediately": ApplyImmediately}
            rules.require_change({**asked, **how}, instance["PendingModifiedValues"])
            check_values(region, asked)
            _change_at_once(region, instance, asked)
            _change_groups(region, instance, asked)
            instance["PendingModifiedValues"] = pending = _pending(region, instance, asked)
            if ApplyImmediately and pending:
                _apply(region, instance)
            _restart_for_port(region, instance, asked.get("DBPortNumber"))
            if (password := asked.get("MasterUserPassword")) is not None:
                if source_of(instance) is not None:
                    raise rules.invalid_parameter_combination(
                        "The password of a read replica is its source's: change it there."
                    )
                instance["_lab"]["new_password"] = password
                instance["PendingModifiedValues"]["MasterUserPassword"] = "****"
                instance["DBInstanceStatus"] = "modifying"

        return change(region, DBInstanceIdentifier, modified)


def _check_version(instance: Instance, version: str | None) -> None:
    """Raises InvalidParameterCombination: here, clusters can be upgraded, but RDS instances can't."""
    has = instance["EngineVersion"]
    if version not in (None, has, major(has)):
        raise rules.invalid_parameter_combination(
            f"{instance['DBInstanceIdentifier']} has PostgreSQL {has}, and this local region upgrades no RDS instance: "
            f"create one with EngineVersion {version}, and copy the data with pg_dump."
        )


def _change_at_once(region: RegionState, instance: Instance, asked: Mapping[str, Any]) -> None:
    instance.update(_renamed(asked, AT_ONCE))
    set_monitoring(instance, asked)
    set_insights(region, instance, asked)
    instance.update(windows(asked, instance))
    if (authority := asked.get("CACertificateIdentifier")) is not None:
        instance["CACertificateIdentifier"] = authority
        instance["CertificateDetails"] = {"CAIdentifier": authority}
    if asked.get("VpcSecurityGroupIds"):
        instance["VpcSecurityGroups"] = security_groups(asked["VpcSecurityGroupIds"])
    if (logs := asked.get("CloudwatchLogsExportConfiguration")) is not None:
        instance["EnabledCloudwatchLogsExports"] = sorted(changed_exports(instance, logs))
    if (days := asked.get("BackupRetentionPeriod")) is not None:
        if not days and replicas_of(region.store, instance["DBInstanceIdentifier"]):
            raise rules.invalid_parameter_combination(
                "BackupRetentionPeriod cannot be 0 while the instance has read replicas."
            )
        if days and instance["BackupRetentionPeriod"]:
            instance["BackupRetentionPeriod"] = days


def _renamed(asked: Mapping[str, Any], names: Mapping[str, str]) -> Any:
    """The requested values, under the names of the document's fields."""
    return {shown: asked[name] for name, shown in names.items() if asked.get(name) is not None}


def _change_groups(region: RegionState, instance: Instance, asked: Mapping[str, Any]) -> None:
    name = instance["DBInstanceIdentifier"]
    if (wanted := asked.get("DBParameterGroupName")) is not None:
        group = parameter_group(region, instance["EngineVersion"], wanted)
        if group != instance["DBParameterGroups"][0]["DBParameterGroupName"]:
            # Its parameters take effect at the next reboot (API `ModifyDBInstance`).
            instance["DBParameterGroups"] = [
                {"DBParameterGroupName": group, "ParameterApplyStatus": "pending-reboot"}
            ]
            notify(region, "RDS-EVENT-0011", name, name=group)
    if options := option_group_for(region, asked.get("OptionGroupName")):
        instance["OptionGroupMemberships"] = [membership(options)]
    subnets = str(asked.get("DBSubnetGroupName") or "").lower()
    has = instance.get("DBSubnetGroup", {}).get("DBSubnetGroupName", "default")
    if subnets and subnets != has:
        raise aws_error(
            "InvalidVPCNetworkStateFault",
            f"You cannot move DB instance {name} to subnet group {subnets}. The specified DB subnet group and DB "
            "instance are in the same VPC. Choose a DB subnet group in different VPC than the specified DB instance "
            "and try again.",
        )


def _pending(region: RegionState, instance: Instance, asked: Mapping[str, Any]) -> Any:
    """All pending changes, old and new, without values that the instance already has."""
    pending: dict[str, Any] = {**instance["PendingModifiedValues"]}
    pending.pop("MasterUserPassword", None)
    pending |= _renamed(asked, PENDING)
    if pending.get("MultiAZ") and source_of(instance) is not None:
        raise rules.not_offered("A Multi-AZ read replica")
    days = asked.get("BackupRetentionPeriod")
    if days is not None:
        # A change from or to 0 waits, any other takes effect at once (API).
        pending["BackupRetentionPeriod"] = days
    if any(asked.get(name) is not None for name in documents.STORAGE_NAMES):
        waiting = {
            name: pending[name]
            for name in documents.STORAGE_NAMES
            if name in pending and asked.get(name) is None
        }
        wanted = documents.changed_storage({**instance, **waiting}, asked)
        if any(instance.get(name) != value for name, value in wanted.items()):
            documents.check_interval(region, instance)
        pending |= wanted
    limit = asked.get("MaxAllocatedStorage")
    size: int = pending.get("AllocatedStorage") or instance["AllocatedStorage"]
    if limit == size:
        # This value turns it off (RUG `USER_PIOPS.Autoscaling`).
        instance.pop("MaxAllocatedStorage", None)
    elif limit is not None:
        documents.check_limit(size, limit)
        instance["MaxAllocatedStorage"] = limit
    if (new := asked.get("NewDBInstanceIdentifier")) is not None:
        pending["DBInstanceIdentifier"] = checked_name(new, "NewDBInstanceIdentifier")
        _check_free(region, instance, pending["DBInstanceIdentifier"])
    return {name: value for name, value in pending.items() if instance.get(name) != value}


def _apply(region: RegionState, instance: Instance) -> None:
    """Apply the pending values to the document; the worker then does the rest."""
    pending, instance["PendingModifiedValues"] = instance["PendingModifiedValues"], {}
    new = pending.pop("DBInstanceIdentifier", None)
    if "StorageType" in pending and pending["StorageType"] not in (*documents.PROVISIONED, "gp3"):
        instance.pop("Iops", None)
    if pending.get("StorageType", "gp3") != "gp3":
        instance.pop("StorageThroughput", None)
    instance["_lab"]["change"] = begin_changes(region, instance["DBInstanceIdentifier"], pending)
    if "DBInstanceClass" in pending:
        instance["_lab"]["restart"] = True
    instance.update(picked(pending, pending))
    if any(name in pending for name in documents.STORAGE_NAMES):
        instance["_lab"]["storage_changed_at"] = time()
    instance["DBInstanceStatus"] = "modifying"
    if pending.get("MultiAZ"):
        instance["SecondaryAvailabilityZone"] = other_zone(region, instance["AvailabilityZone"])
    elif "MultiAZ" in pending:
        instance.pop("SecondaryAvailabilityZone", None)
    if new is not None:
        _rename(region, instance, new)


def apply_in_window(region: RegionState, identifier: str) -> None:
    """Apply the pending values of an available instance, because its maintenance window is open."""

    def applied(instance: Instance) -> None:
        pending = instance["PendingModifiedValues"]
        if region.store.get(INSTANCE, pending.get("DBInstanceIdentifier", "")) is not None:
            # Another instance has taken the name since the request.
            del pending["DBInstanceIdentifier"]
        if pending and instance["DBInstanceStatus"] == "available":
            _apply(region, instance)

    change(region, identifier, applied)


def _restart_for_port(region: RegionState, instance: Instance, port: int | None) -> None:
    """Set a new port, which restarts the database whatever ApplyImmediately says (API)."""
    if port is not None and port != instance["Endpoint"]["Port"]:
        listen(region, port)
        instance["Endpoint"]["Port"] = port
        instance["DBInstanceStatus"] = "modifying"
        instance["_lab"]["restart"] = True


def _check_free(region: RegionState, instance: Instance, new: str) -> None:
    if region.store.get(INSTANCE, new) and new != instance["DBInstanceIdentifier"]:
        raise aws_error("DBInstanceAlreadyExistsFault", "DB instance already exists")


def _rename(region: RegionState, instance: Instance, new: str) -> None:
    """Give an instance another identifier, and so another endpoint; it reboots."""
    _check_free(region, instance, new)
    old, old_arn = instance["DBInstanceIdentifier"], instance["DBInstanceArn"]
    instance["DBInstanceIdentifier"] = new
    instance["DBInstanceArn"] = region.arn("db", new)
    instance["Endpoint"]["Address"] = names.instance_endpoint(new, region.dns_id, region.name)
    instance["_lab"]["restart"] = True
    move_tags(region.store, old_arn, instance["DBInstanceArn"])
    for replica in replicas_of(region.store, old):
        replica["ReadReplicaSourceDBInstanceIdentifier"] = new
        region.store.put(INSTANCE, replica["DBInstanceIdentifier"], replica)
