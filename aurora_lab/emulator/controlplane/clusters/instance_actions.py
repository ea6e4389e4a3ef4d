"""The DBInstance actions for Aurora: create, describe, modify, delete, reboot."""

from collections.abc import Iterator
from contextlib import contextmanager
from operator import itemgetter
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.auto_pause import resume_for_admin_action
from aurora_lab.emulator.controlplane.clusters.documents import (
    CANNOT_REBOOT,
    cannot_modify_message,
    describe_databases,
    get_cluster,
    get_instance,
    instance_state_error,
    load_cluster_instances,
    put_cluster,
    put_instance,
    require_instance_available,
)
from aurora_lab.emulator.controlplane.clusters.instance_documents import (
    build_instance_document,
    format_instance,
    require_unused_instance_identifier,
    set_instance_identifier,
)
from aurora_lab.emulator.controlplane.clusters.monitoring import (
    INSIGHTS_KEY_PARAM,
    set_enhanced_monitoring,
    set_performance_insights,
)
from aurora_lab.emulator.controlplane.clusters.validation import (
    can_delete_instance,
    resolve_instance_parameter_group,
    validate_create_instance,
    validate_instance_against_cluster,
    validate_modify_instance,
)
from aurora_lab.emulator.controlplane.controllers.failures import failure_cause
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CUSTOM_ENDPOINT,
    INSTANCE,
    Cluster,
    Instance,
    find_custom_endpoints,
    is_branch_cluster,
)
from aurora_lab.emulator.controlplane.schema.shapes import PendingModifiedValues
from aurora_lab.emulator.controlplane.simple_resources.engines import (
    require_same_engine,
    require_same_version,
)
from aurora_lab.emulator.controlplane.simple_resources.tags import store_initial_tags
from aurora_lab.emulator.controlplane.state.common import MAX_READERS, QUOTAS, FilterGetters, Filters
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.global_databases import (
    has_secondary_clusters,
    secondary_storage_server,
)
from aurora_lab.emulator.controlplane.state.kms_keys import resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import (
    choose_windows,
    cluster_state_error,
    normalize_identifier,
    require_aurora_modification,
)
from aurora_lab.emulator.controlplane.store import Document, pick_fields

STORED_ONLY_PARAMS = (
    "PromotionTier",
    "AutoMinorVersionUpgrade",
    "PubliclyAccessible",
    "CopyTagsToSnapshot",
)
"""Parameters that ModifyDBInstance only stores."""
RESTART_FIELDS = frozenset({"DBInstanceClass", "DBInstanceIdentifier"})
"""Pending values that need a restart of the instance.

A new certificate needs no restart (DescribeDBEngineVersions: SupportsCertificateRotationWithoutRestart).
"""


def _cluster_filter_values(instance: Instance) -> list[str]:
    cluster = instance.get("DBClusterIdentifier")
    name = instance["DBInstanceIdentifier"]
    return (
        [cluster, instance["DBInstanceArn"].replace(f":db:{name}", f":cluster:{cluster}")] if cluster else []
    )


INSTANCE_FILTERS: FilterGetters[Instance] = {
    "db-cluster-id": _cluster_filter_values,
    "db-instance-id": itemgetter("DBInstanceIdentifier", "DBInstanceArn"),
    "dbi-resource-id": itemgetter("DbiResourceId"),
    "domain": lambda _item: [],
    "engine": itemgetter("Engine"),
}


class InstanceActions(Actions):
    """The API actions for Aurora DB instances."""

    def create_db_instance(
        self, *, DBInstanceIdentifier: str, DBInstanceClass: str, Engine: str, **params: Any
    ) -> Document:
        """Add an instance to a cluster. The first one becomes the writer, and all others become readers."""
        region = self.region
        identifier = normalize_identifier(DBInstanceIdentifier, "DBInstanceIdentifier")
        validate_create_instance(Engine, DBInstanceClass, params)
        resolve_kms_key_param(region, params, INSIGHTS_KEY_PARAM)
        params["DBInstanceClass"] = DBInstanceClass
        with region.store.transaction():
            cluster = get_cluster(region, params["DBClusterIdentifier"])
            if cluster["Status"] not in ("available", "creating", "modifying", "failing-over"):
                raise cluster_state_error(
                    cluster,
                    f"is in {cluster['Status']} state: an instance cannot be added now.",
                )
            require_same_engine(cluster, Engine)
            require_same_version(cluster, params.get("EngineVersion"))
            siblings = load_cluster_instances(region, cluster)
            validate_instance_name_and_quotas(region, identifier, siblings)
            if siblings and is_branch_cluster(region.store, cluster["DBClusterIdentifier"]):
                raise aws_error(
                    "InvalidDBClusterStateFault", "A branch can have only one DB instance, and no readers."
                )
            validate_instance_against_cluster(region, cluster, params)
            resume_for_admin_action(region, cluster)
            _, params["PreferredMaintenanceWindow"] = choose_windows(
                cluster["PreferredBackupWindow"], params.get("PreferredMaintenanceWindow")
            )
            params["DBParameterGroupName"] = resolve_instance_parameter_group(
                region, cluster["EngineVersion"], params.get("DBParameterGroupName")
            )
            instance = build_instance_document(region, cluster, identifier, params, siblings)
            set_enhanced_monitoring(instance, params)
            set_performance_insights(region, instance, params)
            region.store.put(INSTANCE, identifier, instance)
            store_initial_tags(region, instance["DBInstanceArn"], params.get("Tags"))
            cluster["_lab"]["next_order"] += 1
            cluster["AutoMinorVersionUpgrade"] &= instance["AutoMinorVersionUpgrade"]
            # A global database's secondary cluster has no writer (FACTS 9.3).
            if cluster["_lab"]["writer"] is None and secondary_storage_server(cluster) is None:
                cluster["_lab"]["writer"] = identifier
            put_cluster(region, cluster)
        # This can run in the background, because clients see the endpoint only once the instance is available.
        region.publish_changes(in_background=True)
        region.wake_cluster(cluster["DBClusterIdentifier"])
        return {"DBInstance": format_instance(region, instance)}

    def describe_db_instances(
        self,
        *,
        DBInstanceIdentifier: str | None = None,
        Filters: Filters | None = None,
        **_: object,
    ) -> Document:
        """Describe all instances, or one by identifier or ARN."""
        instances = describe_databases(self.region, INSTANCE, DBInstanceIdentifier, Filters, INSTANCE_FILTERS)
        return {"DBInstances": [format_instance(self.region, item) for item in instances]}

    def modify_db_instance(
        self, *, DBInstanceIdentifier: str, ApplyImmediately: bool | None = None, **params: Any
    ) -> Document:
        """Modify an instance. Some values apply at once, others with ApplyImmediately or in its maintenance window."""
        region = self.region
        validate_modify_instance(params)
        resolve_kms_key_param(region, params, INSIGHTS_KEY_PARAM)
        with _edit_instance(region, DBInstanceIdentifier) as (cluster, instance):
            require_instance_available(instance, cannot_modify_message(instance))
            validate_instance_against_cluster(region, cluster, params)
            require_aurora_modification({**params, "ApplyImmediately": ApplyImmediately})
            if params.get("PromotionTier") not in (None, instance["PromotionTier"]):
                instance["_lab"]["tier_changed_at"] = region.now()
            instance.update(pick_fields(params, STORED_ONLY_PARAMS))
            if (window := params.get("PreferredMaintenanceWindow")) is not None:
                _, instance["PreferredMaintenanceWindow"] = choose_windows(
                    cluster["PreferredBackupWindow"], window
                )
            set_enhanced_monitoring(instance, params)
            set_performance_insights(region, instance, params)
            if (group := params.get("DBParameterGroupName")) is not None:
                set_parameter_group(
                    region,
                    instance,
                    resolve_instance_parameter_group(region, cluster["EngineVersion"], group),
                )
            instance["PendingModifiedValues"] = _merge_pending_values(region, instance, params)
            if ApplyImmediately:
                begin_instance_modification(
                    region, instance, restart=bool(params.get("CertificateRotationRestart"))
                )
            if "AutoMinorVersionUpgrade" in params:
                put_instance(region, instance)
                _derive_minor_upgrade_setting(region, instance["DBClusterIdentifier"])
        return {"DBInstance": format_instance(region, instance)}

    def delete_db_instance(
        self,
        *,
        DBInstanceIdentifier: str,
        SkipFinalSnapshot: bool = False,
        FinalDBSnapshotIdentifier: str | None = None,
        **_: object,
    ) -> Document:
        """Delete an instance, and keep the volume. A writer with readers fails over first."""
        # An Aurora instance has no snapshots or backups of its own, so there are none to keep or remove.
        del SkipFinalSnapshot
        region = self.region
        with _edit_instance(region, DBInstanceIdentifier) as (cluster, instance):
            if FinalDBSnapshotIdentifier:
                raise invalid_parameter_combination(
                    "FinalDBSnapshotIdentifier can not be specified when deleting a cluster instance."
                )
            require_not_deleting(instance)
            if not can_delete_instance(region, instance):
                raise instance_state_error(instance)
            if cluster["Status"] in ("stopped", "stopping", "starting") and not failure_cause(
                region, cluster
            ):
                raise cluster_state_error(
                    cluster,
                    f"is {cluster['Status']}: start it first.",
                )
            if len(load_cluster_instances(region, cluster)) == 1 and has_secondary_clusters(region, cluster):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "Cannot delete the last instance of the master cluster. "
                    "Delete the replica cluster before deleting the last master cluster instance.",
                )
            instance["DBInstanceStatus"] = "deleting"
        return {"DBInstance": format_instance(region, instance)}

    def reboot_db_instance(self, *, DBInstanceIdentifier: str, ForceFailover: bool = False) -> Document:
        """Restart an instance in place, which applies static parameters. Aurora has no ForceFailover (FACTS 7.7).

        Pending values still wait for the maintenance window or ApplyImmediately (RUG `Overview.DBInstance.Modifying`).
        """
        region = self.region
        if ForceFailover:
            raise invalid_parameter_combination(
                "Cannot force failover when rebooting an Aurora instance: use failover-db-cluster."
            )
        with _edit_instance(region, DBInstanceIdentifier) as (_, instance):
            require_instance_available(instance, CANNOT_REBOOT)
            instance["DBInstanceStatus"] = "rebooting"
            instance["_lab"]["restart"] = True
        return {"DBInstance": format_instance(region, instance)}


@contextmanager
def _edit_instance(region: RegionState, identifier: str) -> Iterator[tuple[Cluster, Instance]]:
    """Let an action change an instance in a transaction, which also resumes its cluster. Then wake the controller."""
    with region.store.transaction():
        cluster = get_cluster(region, get_instance(region, identifier)["DBClusterIdentifier"])
        resume_for_admin_action(region, cluster)
        instance = get_instance(region, identifier)  # Read it again, because it may be resuming now.
        yield cluster, instance
        put_instance(region, instance)
    region.publish_changes()
    region.wake_cluster(instance["DBClusterIdentifier"])


def _derive_minor_upgrade_setting(region: RegionState, identifier: str) -> None:
    """A cluster has AutoMinorVersionUpgrade only if all its instances do (UG `USER_UpgradeDBInstance.Maintenance`)."""
    cluster = get_cluster(region, identifier)
    instances = load_cluster_instances(region, cluster)
    cluster["AutoMinorVersionUpgrade"] = all(item["AutoMinorVersionUpgrade"] for item in instances)
    region.store.put(CLUSTER, identifier, cluster)


def begin_instance_modification(region: RegionState, instance: Instance, restart: bool = False) -> None:
    """Apply the pending values, and mark the instance for a restart if they need one. Call this in a transaction."""
    restart = restart or bool(RESTART_FIELDS & instance["PendingModifiedValues"].keys())
    apply_pending_values(region, instance)
    if restart:
        instance["DBInstanceStatus"] = "modifying"
        instance["_lab"]["restart"] = True


def apply_pending_values(region: RegionState, instance: Instance) -> None:
    """Apply the pending values. A new identifier also renames the endpoint and moves the document."""
    pending, instance["PendingModifiedValues"] = instance["PendingModifiedValues"], {}
    if "DBInstanceClass" in pending:
        instance["DBInstanceClass"] = pending["DBInstanceClass"]
        emit_rds_event(region, "RDS-EVENT-0012", instance["DBInstanceIdentifier"])
        instance["_lab"]["change"] = "class"
    if (authority := pending.get("CACertificateIdentifier")) is not None:
        instance["CACertificateIdentifier"] = authority
        instance["CertificateDetails"] = {"CAIdentifier": authority}
    new_name = pending.get("DBInstanceIdentifier")
    old_name = instance["DBInstanceIdentifier"]
    if new_name in (None, old_name) or region.store.get(INSTANCE, new_name) is not None:
        # Another instance may have taken the name since the request.
        return
    set_instance_identifier(region, instance, new_name)
    # Store the new name before deleting the old one, so that the billing ledger sees one continuous instance.
    region.store.put(INSTANCE, new_name, instance)
    region.store.delete(INSTANCE, old_name)
    cluster = get_cluster(region, instance["DBClusterIdentifier"])
    if cluster["_lab"]["writer"] == old_name:
        cluster["_lab"]["writer"] = new_name
        put_cluster(region, cluster)
    for endpoint in find_custom_endpoints(region.store, cluster["DBClusterIdentifier"]):
        for member_names in (endpoint["StaticMembers"], endpoint["ExcludedMembers"]):
            member_names[:] = [new_name if name == old_name else name for name in member_names]
        region.store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)


def set_parameter_group(region: RegionState, instance: Instance, group: str) -> None:
    """Set the parameter group, which takes effect at the next reboot (API `ModifyDBInstance`)."""
    if group != instance["DBParameterGroups"][0]["DBParameterGroupName"]:
        emit_rds_event(region, "RDS-EVENT-0011", instance["DBInstanceIdentifier"], name=group)
    instance["DBParameterGroups"] = [
        {"DBParameterGroupName": group, "ParameterApplyStatus": "pending-reboot"}
    ]


def _merge_pending_values(region: RegionState, instance: Instance, params: Document) -> PendingModifiedValues:
    """Return the already pending changes merged with the requested ones.

    Raise DBInstanceAlreadyExistsFault if the new identifier is taken.
    """
    pending: Document = {
        **instance["PendingModifiedValues"],
        **pick_fields(params, ("DBInstanceClass", "CACertificateIdentifier")),
    }
    if params.get("NewDBInstanceIdentifier") is not None:
        new_name = normalize_identifier(params["NewDBInstanceIdentifier"], "NewDBInstanceIdentifier")
        require_unused_instance_identifier(region, new_name, instance["DBInstanceIdentifier"])
        pending["DBInstanceIdentifier"] = new_name
    # A value that the instance already has isn't pending.
    changed: PendingModifiedValues = pick_fields(
        pending, [name for name in pending if pending[name] != instance.get(name)]
    )
    return changed


def require_not_deleting(instance: Instance) -> None:
    """Raise InvalidDBInstanceStateFault for a `deleting` instance. Terraform matches the message, and then waits."""
    if instance["DBInstanceStatus"] == "deleting":
        raise aws_error(
            "InvalidDBInstanceStateFault",
            f"Instance {instance['DBInstanceIdentifier']} is already being deleted.",
        )


def validate_instance_name_and_quotas(region: RegionState, identifier: str, siblings: list[Instance]) -> None:
    """Raise AwsError if the identifier is taken, or if the Region or the cluster can't have another instance."""
    if identifier in region.store.view(INSTANCE):
        raise aws_error("DBInstanceAlreadyExistsFault", "DB instance already exists")
    if len(region.store.all(INSTANCE)) >= QUOTAS["DBInstances"]:
        raise aws_error(
            "InstanceQuotaExceededFault",
            f"Quota exceeded: at most {QUOTAS['DBInstances']} DB instances per Region.",
        )
    if len(siblings) > MAX_READERS:
        raise aws_error(
            "InvalidDBClusterStateFault", f"A cluster can have one writer and at most {MAX_READERS} readers."
        )
