"""The DBInstance actions for Aurora: create, describe, modify, delete, reboot."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.clusters.auto_pause import rouse
from aurora_lab.emulator.controlplane.clusters.documents import (
    get_cluster,
    members,
    name_insights_key,
    new_instance,
    set_insights,
    set_monitoring,
    show_instance,
)
from aurora_lab.emulator.controlplane.clusters.requests import (
    check_in_cluster,
    check_instance_change,
    check_new_instance,
    instance_parameter_group,
    may_go,
)
from aurora_lab.emulator.controlplane.controllers.troubles import problem
from aurora_lab.emulator.controlplane.controllers.worker import wait_until_settled
from aurora_lab.emulator.controlplane.metadata.engines import check_same_engine, check_same_version
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CUSTOM_ENDPOINT,
    INSTANCE,
    Instance,
    endpoints_of,
    is_of_branch,
    move_tags,
)
from aurora_lab.emulator.controlplane.resources.shapes import PendingModifiedValues
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import MOST_READERS, QUOTAS, filtered, own_name
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.global_databases import leads_others, storage_server_of
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.endpoints import names

AT_ONCE = (
    "PromotionTier",
    "AutoMinorVersionUpgrade",
    "PubliclyAccessible",
    "CopyTagsToSnapshot",
)
"""Parameters that ModifyDBInstance only stores."""
RESTARTS = frozenset({"DBInstanceClass", "DBInstanceIdentifier"})
"""Pending values that need a restart of the instance; a new certificate doesn't (DescribeDBEngineVersions:
SupportsCertificateRotationWithoutRestart)."""


def _cluster_names(item: Instance) -> list[str]:
    cluster, name = item.get("DBClusterIdentifier"), item["DBInstanceIdentifier"]
    return [cluster, item["DBInstanceArn"].replace(f":db:{name}", f":cluster:{cluster}")] if cluster else []


INSTANCE_FILTERS: dict[str, Callable[[Instance], Any]] = {
    "db-cluster-id": _cluster_names,
    "db-instance-id": lambda item: [item["DBInstanceIdentifier"], item["DBInstanceArn"]],
    "dbi-resource-id": lambda item: item["DbiResourceId"],
    "domain": lambda _item: [],
    "engine": lambda item: item["Engine"],
}


class InstanceActions(Actions):
    """Aurora DB instances."""

    def create_db_instance(
        self, *, DBInstanceIdentifier: str, DBInstanceClass: str, Engine: str, **asked: Any
    ) -> dict[str, Any]:
        """Add an instance to a cluster: the first becomes the writer, each other one a reader."""
        region = self.region
        identifier = checked_name(DBInstanceIdentifier, "DBInstanceIdentifier")
        check_new_instance(Engine, DBInstanceClass, asked)
        name_insights_key(region, asked)
        asked["DBInstanceClass"] = DBInstanceClass
        with region.store.transaction():
            cluster = get_cluster(region, asked["DBClusterIdentifier"])
            if cluster["Status"] not in ("available", "creating", "modifying", "failing-over"):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"DB cluster {cluster['DBClusterIdentifier']} is in {cluster['Status']} state: "
                    "an instance cannot be added now.",
                )
            if cluster["Status"] == "creating" and cluster["_lab"].get("restore"):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"DB cluster {cluster['DBClusterIdentifier']} is being restored: wait until it is available.",
                )
            check_same_engine(cluster, Engine)
            check_same_version(cluster, asked.get("EngineVersion"))
            siblings = members(region, cluster)
            check_quotas(region, identifier, siblings)
            if siblings and is_of_branch(region.store, cluster["DBClusterIdentifier"]):
                raise aws_error("InvalidDBClusterStateFault", "A branch has one DB instance, and no readers.")
            check_in_cluster(region, cluster, asked)
            rouse(region, cluster)
            _, asked["PreferredMaintenanceWindow"] = rules.windows(
                cluster["PreferredBackupWindow"], asked.get("PreferredMaintenanceWindow")
            )
            asked["DBParameterGroupName"] = instance_parameter_group(
                region, cluster["EngineVersion"], asked.get("DBParameterGroupName")
            )
            instance = new_instance(region, cluster, identifier, asked, siblings)
            set_monitoring(instance, asked)
            set_insights(region, instance, asked)
            region.store.put(INSTANCE, identifier, instance)
            tags_at_creation(region, instance["DBInstanceArn"], asked.get("Tags"))
            cluster["_lab"]["next_order"] += 1
            # A global database's secondary cluster has no writer (FACTS 9.3).
            if cluster["_lab"]["writer"] is None and storage_server_of(cluster) is None:
                cluster["_lab"]["writer"] = identifier
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
        region.publish_changes(soon=True)  # clients get the endpoint only once the instance is available
        region.wake(cluster["DBClusterIdentifier"])
        return {"DBInstance": show_instance(region, instance)}

    def describe_db_instances(
        self,
        *,
        DBInstanceIdentifier: str | None = None,
        Filters: list[dict[str, Any]] | None = None,
        **_: object,
    ) -> dict[str, Any]:
        """All instances, or one by identifier or ARN."""
        region = self.region

        def found() -> list[Instance]:
            if DBInstanceIdentifier is None:
                return filtered(region.store.all(INSTANCE), Filters, INSTANCE_FILTERS)
            named = get_instance(region, DBInstanceIdentifier)
            if not Filters:
                return [named]
            filters = rules.with_identifier(Filters, "db-instance-id", named["DBInstanceIdentifier"])
            if matching := filtered(region.store.all(INSTANCE), filters, INSTANCE_FILTERS):
                return matching
            raise aws_error("DBInstanceNotFoundFault", f"DBInstance {DBInstanceIdentifier} not found.")

        wait_until_settled(region, found)
        return {"DBInstances": [show_instance(region, item) for item in found()]}

    def modify_db_instance(
        self, *, DBInstanceIdentifier: str, ApplyImmediately: bool = False, **asked: Any
    ) -> dict[str, Any]:
        """Change an instance: some values at once, others with ApplyImmediately or in its window."""
        region = self.region
        check_instance_change(asked)
        name_insights_key(region, asked)
        with region.store.transaction():
            _require_available(get_instance(region, DBInstanceIdentifier))
            cluster = get_cluster(region, get_instance(region, DBInstanceIdentifier)["DBClusterIdentifier"])
            check_in_cluster(region, cluster, asked)
            rouse(region, cluster)
            instance = get_instance(region, DBInstanceIdentifier)
            how = {"ApplyImmediately": ApplyImmediately}
            rules.require_change({**asked, **how}, instance["PendingModifiedValues"])
            if asked.get("PromotionTier") not in (None, instance["PromotionTier"]):
                instance["_lab"]["tier_changed_at"] = region.now()
            instance.update(picked(asked, AT_ONCE))
            if (window := asked.get("PreferredMaintenanceWindow")) is not None:
                _, instance["PreferredMaintenanceWindow"] = rules.windows(
                    cluster["PreferredBackupWindow"], window
                )
            set_monitoring(instance, asked)
            set_insights(region, instance, asked)
            if (group := asked.get("DBParameterGroupName")) is not None:
                _change_group(
                    region, instance, instance_parameter_group(region, cluster["EngineVersion"], group)
                )
            instance["PendingModifiedValues"] = _pending(region, instance, asked)
            if ApplyImmediately:
                instance = begin_pending(
                    region, instance, restart=bool(asked.get("CertificateRotationRestart"))
                )
            region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
        region.publish_changes()
        region.wake(instance["DBClusterIdentifier"])
        return {"DBInstance": show_instance(region, instance)}

    def delete_db_instance(
        self,
        *,
        DBInstanceIdentifier: str,
        SkipFinalSnapshot: bool = False,
        FinalDBSnapshotIdentifier: str | None = None,
        **_: object,
    ) -> dict[str, Any]:
        """Delete an instance; a writer with readers only after a failover. The volume stays."""
        # An Aurora instance has no snapshots or backups of its own, so there are none to keep or remove.
        del SkipFinalSnapshot
        region = self.region
        with region.store.transaction():
            instance = get_instance(region, DBInstanceIdentifier)
            if FinalDBSnapshotIdentifier:
                raise rules.invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier can not be specified when deleting a cluster instance."
                )
            check_not_deleting(instance)
            if not may_go(region, instance):
                raise _state(instance)
            cluster = get_cluster(region, instance["DBClusterIdentifier"])
            rouse(region, cluster)
            instance = get_instance(region, DBInstanceIdentifier)
            if cluster["Status"] in ("stopped", "stopping", "starting") and not problem(region, cluster):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"DB cluster {cluster['DBClusterIdentifier']} is {cluster['Status']}: start it first.",
                )
            if len(members(region, cluster)) == 1 and leads_others(region, cluster):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "Cannot delete the last instance of the master cluster. "
                    "Delete the replica cluster before deleting the last master cluster instance.",
                )
            instance["DBInstanceStatus"] = "deleting"
            region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
        region.publish_changes()
        region.wake(instance["DBClusterIdentifier"])
        return {"DBInstance": show_instance(region, instance)}

    def reboot_db_instance(self, *, DBInstanceIdentifier: str, ForceFailover: bool = False) -> dict[str, Any]:
        """Restart in place; static parameters take effect. Aurora has no ForceFailover (FACTS 7.7)."""
        region = self.region
        if ForceFailover:
            raise rules.invalid_parameter_combination(
                "Cannot force failover when rebooting an Aurora instance: use failover-db-cluster."
            )
        with region.store.transaction():
            instance = get_instance(region, DBInstanceIdentifier)
            _require_available(instance)
            rouse(region, get_cluster(region, instance["DBClusterIdentifier"]))
            instance = get_instance(region, DBInstanceIdentifier)
            if instance["PendingModifiedValues"]:
                instance = apply_pending(region, instance)
            instance["DBInstanceStatus"] = "rebooting"
            instance["_lab"]["restart"] = True
            region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
        region.publish_changes()
        region.wake(instance["DBClusterIdentifier"])
        return {"DBInstance": show_instance(region, instance)}


def get_instance(region: RegionState, identifier: str) -> Instance:
    """An instance by identifier or ARN. Raises DBInstanceNotFoundFault."""
    instance = region.store.get(INSTANCE, own_name(region, "db", identifier))
    if instance is None:
        raise aws_error("DBInstanceNotFoundFault", f"DBInstance {identifier} not found.")
    return instance


def begin_pending(region: RegionState, instance: Instance, restart: bool = False) -> Instance:
    """Apply pending values now, in a transaction; the worker restarts the instance if necessary."""
    restart = restart or bool(RESTARTS & instance["PendingModifiedValues"].keys())
    if instance["PendingModifiedValues"]:
        instance = apply_pending(region, instance)
    if restart:
        instance["DBInstanceStatus"] = "modifying"
        instance["_lab"]["restart"] = True
    return instance


def apply_pending(region: RegionState, instance: Instance) -> Instance:
    """Apply the pending values. A new identifier renames the endpoint and moves the document."""
    pending, instance["PendingModifiedValues"] = instance["PendingModifiedValues"], {}
    if "DBInstanceClass" in pending:
        instance["DBInstanceClass"] = pending["DBInstanceClass"]
        notify(region, "RDS-EVENT-0012", instance["DBInstanceIdentifier"])
        instance["_lab"]["change"] = "class"
    if (authority := pending.get("CACertificateIdentifier")) is not None:
        instance["CACertificateIdentifier"] = authority
        instance["CertificateDetails"] = {"CAIdentifier": authority}
    new, old = pending.get("DBInstanceIdentifier"), instance["DBInstanceIdentifier"]
    if new in (None, old) or region.store.get(INSTANCE, new) is not None:
        # Another instance may have taken the name since the request.
        return instance
    move_tags(region.store, instance["DBInstanceArn"], region.arn("db", new))
    instance["DBInstanceIdentifier"] = new
    instance["DBInstanceArn"] = region.arn("db", new)
    instance["Endpoint"]["Address"] = names.instance_endpoint(new, region.dns_id, region.name)
    # The new name first, so that the ledger sees one instance that continues.
    region.store.put(INSTANCE, new, instance)
    region.store.delete(INSTANCE, old)
    cluster = get_cluster(region, instance["DBClusterIdentifier"])
    if cluster["_lab"]["writer"] == old:
        cluster["_lab"]["writer"] = new
        region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
    for endpoint in endpoints_of(region.store, cluster["DBClusterIdentifier"]):
        for listed in (endpoint["StaticMembers"], endpoint["ExcludedMembers"]):
            listed[:] = [new if name == old else name for name in listed]
        region.store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)
    return instance


def _change_group(region: RegionState, instance: Instance, group: str) -> None:
    """Set the parameter group, which takes effect at the next reboot (API `ModifyDBInstance`)."""
    if group != instance["DBParameterGroups"][0]["DBParameterGroupName"]:
        notify(region, "RDS-EVENT-0011", instance["DBInstanceIdentifier"], name=group)
    instance["DBParameterGroups"] = [
        {"DBParameterGroupName": group, "ParameterApplyStatus": "pending-reboot"}
    ]


def _pending(region: RegionState, instance: Instance, asked: dict[str, Any]) -> PendingModifiedValues:
    """All changes that wait for the maintenance window. Raises DBInstanceAlreadyExistsFault."""
    pending: dict[str, Any] = {
        **instance["PendingModifiedValues"],
        **picked(asked, ("DBInstanceClass", "CACertificateIdentifier")),
    }
    if asked.get("NewDBInstanceIdentifier") is not None:
        new = checked_name(asked["NewDBInstanceIdentifier"], "NewDBInstanceIdentifier")
        if region.store.get(INSTANCE, new) and new != instance["DBInstanceIdentifier"]:
            raise aws_error("DBInstanceAlreadyExistsFault", "DB instance already exists")
        pending["DBInstanceIdentifier"] = new
    # A value that the instance already has doesn't wait.
    left: PendingModifiedValues = picked(
        pending, [name for name in pending if pending[name] != instance.get(name)]
    )
    return left


def _require_available(instance: Instance) -> None:
    if instance["DBInstanceStatus"] != "available":
        raise _state(instance)


def check_not_deleting(instance: Instance) -> None:
    """Raises InvalidDBInstanceStateFault, with the words by which Terraform knows that it has to wait."""
    if instance["DBInstanceStatus"] == "deleting":
        raise aws_error(
            "InvalidDBInstanceStateFault",
            f"Instance {instance['DBInstanceIdentifier']} is already being deleted.",
        )


def _state(instance: Instance) -> AwsError:
    return aws_error(
        "InvalidDBInstanceStateFault",
        f"Instance {instance['DBInstanceIdentifier']} is in {instance['DBInstanceStatus']} state: "
        "it must be available.",
    )


def check_quotas(region: RegionState, identifier: str, siblings: list[Instance]) -> None:
    if region.store.get(INSTANCE, identifier):
        raise aws_error("DBInstanceAlreadyExistsFault", "DB instance already exists")
    if len(region.store.all(INSTANCE)) >= QUOTAS["DBInstances"]:
        raise aws_error(
            "InstanceQuotaExceededFault",
            f"Quota exceeded: at most {QUOTAS['DBInstances']} DB instances a Region.",
        )
    if len(siblings) > MOST_READERS:
        raise aws_error(
            "InvalidDBClusterStateFault", f"A cluster has one writer and at most {MOST_READERS} readers."
        )
