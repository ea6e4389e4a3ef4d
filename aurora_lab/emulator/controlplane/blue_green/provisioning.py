"""Provisions the green environment: a clone, upgraded on request, that replicates from the blue cluster.

    task                              action
    CREATING_READ_REPLICA_OF_SOURCE   make the blue cluster retain its WAL, then clone it with a writer
    DB_ENGINE_VERSION_UPGRADE         upgrade the clone while no client depends on it
    CREATE_DB_INSTANCES_FOR_CLUSTER   start replication, and add a reader for each blue reader

Each task's function runs the next step and returns whether the task is complete.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.blue_green.documents import (
    CLONE_TASK,
    INSTANCES_TASK,
    UPGRADE_TASK,
    deployment_id,
    load_cluster,
)
from aurora_lab.emulator.controlplane.clusters.actions import ClusterActions
from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions
from aurora_lab.emulator.controlplane.clusters.monitoring import INHERITED_MONITORING_FIELDS
from aurora_lab.emulator.controlplane.clusters.restores import CLONE, ClusterRestoreActions
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.simple_resources.subnets import subnet_group_name, usable_zones
from aurora_lab.emulator.controlplane.simple_resources.tags import (
    delete_all_tags,
    list_tags,
    store_initial_tags,
)
from aurora_lab.emulator.controlplane.state import logical_replication as subscriptions
from aurora_lab.emulator.controlplane.state.common import major_version
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import FAILED_STATUSES
from aurora_lab.emulator.controlplane.store import pick_fields
from aurora_lab.emulator.dataplane import logical_replication as logical_copy
from aurora_lab.emulator.dataplane.logical_replication import LogicalReplication
from aurora_lab.emulator.dataplane.postgresql_plane import as_postgresql_plane
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers

_MONITORING_FIELDS: Final = ("DatabaseInsightsMode", *INHERITED_MONITORING_FIELDS)
COPIED_CLUSTER_FIELDS: Final = (
    *_MONITORING_FIELDS,
    "AutoMinorVersionUpgrade",
    "BackupRetentionPeriod",
    "CopyTagsToSnapshot",
    "EnabledCloudwatchLogsExports",
    "EngineLifecycleSupport",
    "HttpEndpointEnabled",
    "IOOptimizedNextAllowedModificationTime",
    "PreferredBackupWindow",
    "StorageType",
)
"""Settings that a green cluster copies from the blue one after it is created."""
COPIED_INSTANCE_FIELDS: Final = (
    *_MONITORING_FIELDS,
    "AutoMinorVersionUpgrade",
    "CACertificateIdentifier",
    "CertificateDetails",
    "CopyTagsToSnapshot",
    "EnhancedMonitoringResourceArn",
    "PreferredMaintenanceWindow",
    "PubliclyAccessible",
    "StorageType",
)
"""Settings that a green instance copies from its blue counterpart after it is created."""


class ProvisioningError(Exception):
    """The green environment can't be created. The message gives the reason."""


class ClusterApi(ClusterRestoreActions, ClusterActions, InstanceActions):
    """The API actions on clusters and instances, which provisioning calls just as a user would."""


def create_green_cluster(region: RegionState, deployment: Deployment, blue: Cluster) -> bool:
    """Clone the blue cluster and create the clone's writer."""
    private = deployment["_lab"]
    if private["green"] is None:
        blue_replication = build_logical_replication(region, deployment, blue, blue)
        if other_replication := blue_replication.list_other_slots_and_subscriptions():
            raise ProvisioningError(
                f"the blue cluster already uses other logical replication ({', '.join(other_replication)}): drop "
                "those slots and subscriptions first"
            )
        if (database_count := blue_replication.publish()) > subscriptions.MAX_SUBSCRIPTIONS:
            blue_replication.unpublish()
            raise ProvisioningError(
                f"the blue cluster has {database_count} databases, but this local region can replicate at most "
                f"{subscriptions.MAX_SUBSCRIPTIONS}"
            )
        fingerprints = blue_replication.unreplicated_fingerprints()
        name = f"{blue['DBClusterIdentifier']}-{private['suffix']}"
        if region.store.get(CLUSTER, name) is None:
            ClusterApi(region).restore_db_cluster_to_point_in_time(
                DBClusterIdentifier=name,
                SourceDBClusterIdentifier=blue["DBClusterIdentifier"],
                RestoreType=CLONE,
                **_clone_params(deployment, blue),
            )
        clone = region.update_document(
            CLUSTER, name, lambda item: copy_cluster_settings(item, blue, database_count)
        )
        assert clone is not None, "the cluster was just created"
        copy_tags(region, blue["DBClusterArn"], clone["DBClusterArn"])
        update_deployment_private_fields(
            region, deployment, green=clone["DbClusterResourceId"], marks=fingerprints
        )
        return False
    green = _require_green(region, deployment)
    if green["Status"] in FAILED_STATUSES:
        raise ProvisioningError(
            f"the blue cluster could not be cloned: see the events of {green['DBClusterIdentifier']} for the "
            "reason"
        )
    if green["Status"] != "available":
        return False
    if not load_cluster_instances(region, green):
        writers = [item for item in load_cluster_instances(region, blue) if not is_reader(blue, item)]
        _add_green_instances(region, deployment, green, writers)
    if not _all_instances_available(region, green):
        return False
    if "position" not in private:
        replication = build_logical_replication(region, deployment, blue, green)
        clone_lsn = replication.clone_lsn()
        update_deployment_private_fields(region, deployment, position=clone_lsn)
    return True


def upgrade_green_cluster(region: RegionState, deployment: Deployment, _blue: Cluster) -> bool:
    """Upgrade the clone to the target version. Raises ProvisioningError if that fails."""
    private = deployment["_lab"]
    green = _require_green(region, deployment)
    green_spec = private["wanted"]
    if green["Status"] != "available" or not _all_instances_available(region, green):
        return False
    if green["EngineVersion"] == green_spec["EngineVersion"]:
        return True
    if private.get("upgrading"):
        raise ProvisioningError(
            f"the green cluster could not be upgraded to {green_spec['EngineVersion']}: see the events of "
            f"{green['DBClusterIdentifier']} for the reason"
        )
    params = pick_fields(green_spec["groups"], green_spec["groups"])
    if major_version(green["EngineVersion"]) == major_version(green_spec["EngineVersion"]):
        params.pop("DBInstanceParameterGroupName", None)  # The instances were created with it.
    ClusterApi(region).modify_db_cluster(
        DBClusterIdentifier=green["DBClusterIdentifier"],
        ApplyImmediately=True,
        **{**params, "EngineVersion": green_spec["EngineVersion"]},
    )
    update_deployment_private_fields(region, deployment, upgrading=True)
    return False


def replicate_and_add_readers(region: RegionState, deployment: Deployment, blue: Cluster) -> bool:
    """Start logical replication, and create the remaining green instances."""
    private = deployment["_lab"]
    green = _require_green(region, deployment)
    if not _all_instances_available(region, green):
        return False
    if not private.get("follows_blue"):
        build_logical_replication(region, deployment, blue, green).subscribe(private["position"])
        logical_copy.set_read_only(*writer_server(region, green), True)
        update_deployment_private_fields(region, deployment, follows_blue=True)
    missing = [
        item
        for item in load_cluster_instances(region, blue)
        if private["pairs"].get(item["DbiResourceId"]) is None
    ]
    if missing:
        _add_green_instances(region, deployment, green, missing)
    return not missing


TASK_FUNCTIONS: Final[Mapping[str, Callable[[RegionState, Deployment, Cluster], bool]]] = {
    CLONE_TASK: create_green_cluster,
    UPGRADE_TASK: upgrade_green_cluster,
    INSTANCES_TASK: replicate_and_add_readers,
}


def build_logical_replication(
    region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster
) -> LogicalReplication:
    """Return the logical replication from `blue` to `green`. Raises ClusterError if either has no writer."""
    name = deployment_id(deployment).replace("-", "_")
    return LogicalReplication(name, *writer_server(region, blue), *writer_server(region, green))


def writer_server(region: RegionState, cluster: Cluster) -> tuple[PostgreSqlServers, str]:
    """Return the cluster's servers and the server name of its writer."""
    controller = get_cluster_controller(region, cluster)
    writer = controller.writer(cluster)
    assert writer is not None, "a cluster in a deployment has an instance"
    return as_postgresql_plane(controller.plane).servers, writer["DbiResourceId"].lower()


def update_deployment_private_fields(region: RegionState, deployment: Deployment, **private: Any) -> None:
    """Set fields under the deployment's `_lab` key, both in `deployment` and in the store."""
    deployment["_lab"].update(private)  # type: ignore[typeddict-item]  # the keys are private fields
    region.update_document(BLUE_GREEN, deployment_id(deployment), lambda item: item["_lab"].update(private))  # type: ignore[typeddict-item]


def _clone_params(deployment: Deployment, blue: Cluster) -> Document:
    """Return restore parameters for the blue cluster's settings that a clone would not inherit."""
    green_spec = deployment["_lab"]["wanted"]
    same_version = green_spec["EngineVersion"] == blue["EngineVersion"]
    group = green_spec["groups"]["DBClusterParameterGroupName"] if same_version else None
    params = {
        "DBClusterParameterGroupName": group or blue["DBClusterParameterGroup"],
        "DBSubnetGroupName": blue["DBSubnetGroup"],
        "Port": blue["Port"],
        "VpcSecurityGroupIds": [item["VpcSecurityGroupId"] for item in blue["VpcSecurityGroups"]],
        "ServerlessV2ScalingConfiguration": blue.get("ServerlessV2ScalingConfiguration"),
        "EnableIAMDatabaseAuthentication": blue["IAMDatabaseAuthenticationEnabled"],
        "DeletionProtection": blue["DeletionProtection"],
        "PreferredMaintenanceWindow": blue["PreferredMaintenanceWindow"],
    }
    return {name: value for name, value in params.items() if value}


def _add_green_instances(
    region: RegionState, deployment: Deployment, green: Cluster, blue_instances: list[Instance]
) -> None:
    """Create a counterpart in the green cluster for each of `blue_instances`."""
    private = deployment["_lab"]
    pairs = dict(private["pairs"])
    for blue_instance in blue_instances:
        name = f"{blue_instance['DBInstanceIdentifier']}-{private['suffix']}"
        zone = blue_instance["AvailabilityZone"]
        if region.store.get(INSTANCE, name) is None:
            ClusterApi(region).create_db_instance(
                DBInstanceIdentifier=name,
                DBInstanceClass=blue_instance["DBInstanceClass"],
                Engine=blue_instance["Engine"],
                DBClusterIdentifier=green["DBClusterIdentifier"],
                PromotionTier=blue_instance["PromotionTier"],
                # A new instance needs a subnet in its zone.
                AvailabilityZone=zone if zone in usable_zones(region, subnet_group_name(green)) else None,
                DBParameterGroupName=_green_parameter_group(deployment, green, blue_instance),
            )
        green_instance = region.update_document(
            INSTANCE, name, partial(copy_instance_settings, source=blue_instance)
        )
        assert green_instance is not None, "the instance was just created"
        copy_tags(region, blue_instance["DBInstanceArn"], green_instance["DBInstanceArn"])
        pairs[blue_instance["DbiResourceId"]] = green_instance["DbiResourceId"]
    update_deployment_private_fields(region, deployment, pairs=pairs)


def _green_parameter_group(deployment: Deployment, green: Cluster, blue_instance: Instance) -> str | None:
    """Return a new green instance's DB parameter group, or None for the default. A group fits one major version."""
    green_spec = deployment["_lab"]["wanted"]
    major = major_version(green["EngineVersion"])
    requested: str | None = green_spec["groups"]["DBInstanceParameterGroupName"]
    if requested and major == major_version(green_spec["EngineVersion"]):
        return requested
    if major == major_version(blue_instance["EngineVersion"]):
        return blue_instance["DBParameterGroups"][0]["DBParameterGroupName"]
    return None


def _all_instances_available(region: RegionState, cluster: Cluster) -> bool:
    """Return whether the cluster has instances and all are available. Raise ProvisioningError if one has failed."""
    instances = load_cluster_instances(region, cluster)
    for instance in instances:
        if instance["DBInstanceStatus"] in FAILED_STATUSES:
            raise ProvisioningError(
                f"{instance['DBInstanceIdentifier']} could not be created: see its events"
            )
    return bool(instances) and all(item["DBInstanceStatus"] == "available" for item in instances)


def _require_green(region: RegionState, deployment: Deployment) -> Cluster:
    green = load_cluster(region, deployment["_lab"]["green"])
    if green is None:
        raise ProvisioningError("the green cluster was deleted")
    return green


def copy_cluster_settings(green: Cluster, blue: Cluster, database_count: int) -> None:
    """Copy the blue cluster's settings to a new green one, and reserve replication workers for each database."""
    green.update(pick_fields(blue, COPIED_CLUSTER_FIELDS))
    green["_lab"]["subscriptions"] = database_count


def copy_instance_settings(green: Instance, source: Instance) -> None:
    green.update(pick_fields(source, COPIED_INSTANCE_FIELDS))


def copy_tags(region: RegionState, source_arn: str, target_arn: str) -> None:
    """Replace all tags of the target resource with those of the source."""
    with region.store.transaction():
        delete_all_tags(region, target_arn)
        store_initial_tags(region, target_arn, list_tags(region, source_arn))
