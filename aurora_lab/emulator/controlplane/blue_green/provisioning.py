"""The creation of a green environment: a clone, upgraded if requested, which then follows the blue cluster.

    task                              what is done
    CREATING_READ_REPLICA_OF_SOURCE   the blue cluster keeps its log from now on; it is cloned, with a writer
    DB_ENGINE_VERSION_UPGRADE         the clone is upgraded, while nobody waits for it
    CREATE_DB_INSTANCES_FOR_CLUSTER   the clone follows, and gets a reader for each that the blue cluster has

Each function does the next step of its task, and returns whether the task is done.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final

from aurora_lab.emulator.controlplane.blue_green.documents import (
    INSTANCES,
    REPLICA,
    UPGRADE,
    cluster_of,
    id_of,
)
from aurora_lab.emulator.controlplane.clusters.actions import ClusterActions
from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions
from aurora_lab.emulator.controlplane.clusters.restores import CLONE, RestoreActions
from aurora_lab.emulator.controlplane.clusters.worker import worker_of
from aurora_lab.emulator.controlplane.metadata.tags import remove_tags, tags_at_creation, tags_of
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.state import subscriptions
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.dataplane import logical_replication
from aurora_lab.emulator.dataplane.logical_replication import LogicalReplication
from aurora_lab.emulator.dataplane.postgresql_plane import as_postgresql_plane
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers

GIVEN_UP = ("failed", "incompatible-restore")


class NotProvisionedError(Exception):
    """The green environment can't be created. The message says why."""


class Api(RestoreActions, ClusterActions, InstanceActions):
    """The API operations on clusters that a user would call for the same purpose."""


def begin(region: RegionState, deployment: Deployment, blue: Cluster) -> bool:
    """Create the clone and its writer."""
    private, api = deployment["_lab"], Api(region)
    green = cluster_of(region, private["green"])
    if green is None and private["green"] is not None:
        raise NotProvisionedError("the green cluster was deleted")
    if green is None:
        source = copy_of(region, deployment, blue, blue)
        if others := source.foreign_slots_and_subscriptions():
            raise NotProvisionedError(
                f"the blue cluster takes part in other logical replication ({', '.join(others)}): drop that first"
            )
        if (databases := source.publish()) > subscriptions.MOST:
            source.unpublish()
            raise NotProvisionedError(
                f"the blue cluster has {databases} databases, and this region replicates {subscriptions.MOST} at most"
            )
        marks = source.unreplicated_fingerprints()
        name = f"{blue['DBClusterIdentifier']}-{private['suffix']}"
        if region.store.get(CLUSTER, name) is None:
            api.restore_db_cluster_to_point_in_time(
                DBClusterIdentifier=name,
                SourceDBClusterIdentifier=blue["DBClusterIdentifier"],
                RestoreType=CLONE,
                **_settings(deployment, blue),
            )
        made = region.update(CLUSTER, name, lambda item: take_over(item, blue, databases))
        assert made is not None, "it has just been made"
        copy_tags(region, blue["DBClusterArn"], made["DBClusterArn"])
        note(region, deployment, green=made["DbClusterResourceId"], marks=marks)
        return False
    if green["Status"] in GIVEN_UP:
        raise NotProvisionedError(
            f"the blue cluster could not be cloned: the events of {green['DBClusterIdentifier']} say why"
        )
    if green["Status"] != "available":
        return False
    writer = blue["_lab"]["writer"]
    if not members(region, green):
        _add(region, deployment, green, [item for item in members(region, blue) if _name(item) == writer])
    if not _all_available(region, green):
        return False
    if "position" not in private:
        copy = copy_of(region, deployment, blue, green)
        copy.drop_target_grant_warnings()
        position = copy.clone_lsn()
        note(region, deployment, position=position)
    return True


def upgrade(region: RegionState, deployment: Deployment, _blue: Cluster) -> bool:
    """Upgrade the clone. Raises NotProvisionedError if that fails."""
    private = deployment["_lab"]
    green, wanted = cluster_of(region, private["green"]), private["wanted"]
    if green is None:
        raise NotProvisionedError("the green cluster was deleted")
    if green["Status"] != "available" or not _all_available(region, green):
        return False
    if green["EngineVersion"] == wanted["EngineVersion"]:
        return True
    if private.get("upgrading"):
        raise NotProvisionedError(
            f"the green cluster could not be upgraded to {wanted['EngineVersion']}: the events of "
            f"{green['DBClusterIdentifier']} say why"
        )
    asked = {name: value for name, value in wanted["groups"].items() if value is not None}
    Api(region).modify_db_cluster(
        DBClusterIdentifier=green["DBClusterIdentifier"],
        ApplyImmediately=True,
        **{**asked, "EngineVersion": wanted["EngineVersion"]},
    )
    note(region, deployment, upgrading=True)
    return False


def complete(region: RegionState, deployment: Deployment, blue: Cluster) -> bool:
    """Start the replication, and create all instances."""
    private = deployment["_lab"]
    green = cluster_of(region, private["green"])
    if green is None:
        raise NotProvisionedError("the green cluster was deleted")
    if not _all_available(region, green):
        return False
    if not private.get("follows_blue"):
        copy_of(region, deployment, blue, green).subscribe(private["position"])
        logical_replication.set_read_only(*writer_of(region, green), True)
        note(region, deployment, follows_blue=True)
    missing = [item for item in members(region, blue) if private["pairs"].get(item["DbiResourceId"]) is None]
    if missing:
        _add(region, deployment, green, missing)
    return not missing


TASKS: Final[Mapping[str, Callable[[RegionState, Deployment, Cluster], bool]]] = {
    REPLICA: begin,
    UPGRADE: upgrade,
    INSTANCES: complete,
}


def copy_of(region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster) -> LogicalReplication:
    """The replication between the two clusters. Raises ClusterError if one has no writer."""
    name = id_of(deployment).replace("-", "_")
    return LogicalReplication(name, *writer_of(region, blue), *writer_of(region, green))


def writer_of(region: RegionState, cluster: Cluster) -> tuple[PostgreSqlServers, str]:
    """The servers of a cluster, and the name that its writer has there."""
    worker = worker_of(region, cluster)
    writer = worker.writer(cluster)
    assert writer is not None, "a cluster in a deployment has an instance"
    return as_postgresql_plane(worker.plane).servers, writer["DbiResourceId"].lower()


def note(region: RegionState, deployment: Deployment, **private: Any) -> None:
    """Set some of the lab's own fields of a deployment."""
    deployment["_lab"].update(private)  # type: ignore[typeddict-item]  # its own fields
    region.update(BLUE_GREEN, id_of(deployment), lambda item: item["_lab"].update(private))  # type: ignore[typeddict-item]


def _settings(deployment: Deployment, blue: Cluster) -> dict[str, Any]:
    """Settings of the blue cluster that a restore would not copy to the clone."""
    wanted = deployment["_lab"]["wanted"]
    same = wanted["EngineVersion"] == blue["EngineVersion"]
    group = wanted["groups"]["DBClusterParameterGroupName"] if same else None
    found = {
        "DBClusterParameterGroupName": group or blue["DBClusterParameterGroup"],
        "DBSubnetGroupName": blue["DBSubnetGroup"],
        "Port": blue["Port"],
        "VpcSecurityGroupIds": [item["VpcSecurityGroupId"] for item in blue["VpcSecurityGroups"]],
        "ServerlessV2ScalingConfiguration": blue.get("ServerlessV2ScalingConfiguration"),
        "EnableIAMDatabaseAuthentication": blue["IAMDatabaseAuthenticationEnabled"],
        "DeletionProtection": blue["DeletionProtection"],
        "PreferredMaintenanceWindow": blue["PreferredMaintenanceWindow"],
    }
    return {name: value for name, value in found.items() if value}


def _add(region: RegionState, deployment: Deployment, green: Cluster, like: list[Instance]) -> None:
    """Add an instance to the green cluster for each of the instances in `like`."""
    private, api = deployment["_lab"], Api(region)
    pairs = dict(private["pairs"])
    for item in like:
        name = f"{_name(item)}-{private['suffix']}"
        group = item["DBParameterGroups"][0]["DBParameterGroupName"]
        same = green["EngineVersion"] == item["EngineVersion"]
        if region.store.get(INSTANCE, name) is None:
            api.create_db_instance(
                DBInstanceIdentifier=name,
                DBInstanceClass=item["DBInstanceClass"],
                Engine=item["Engine"],
                DBClusterIdentifier=green["DBClusterIdentifier"],
                PromotionTier=item["PromotionTier"],
                AvailabilityZone=item["AvailabilityZone"],
                DBParameterGroupName=group
                if same
                else private["wanted"]["groups"]["DBInstanceParameterGroupName"],
            )
        made = region.update(INSTANCE, name, partial(take_over_instance, source=item))
        assert made is not None, "it has just been made"
        copy_tags(region, item["DBInstanceArn"], made["DBInstanceArn"])
        pairs[item["DbiResourceId"]] = made["DbiResourceId"]
    note(region, deployment, pairs=pairs)


def _all_available(region: RegionState, cluster: Cluster) -> bool:
    """Whether all instances are available. Raises NotProvisionedError if one never will be."""
    there = members(region, cluster)
    for instance in there:
        if instance["DBInstanceStatus"] in GIVEN_UP:
            raise NotProvisionedError(f"{_name(instance)} could not be made: its events say why")
    return bool(there) and all(item["DBInstanceStatus"] == "available" for item in there)


def _name(instance: Instance) -> str:
    return str(instance["DBInstanceIdentifier"])


# Settings that a green cluster and its instances copy from the blue ones after their creation.

_INSIGHTS: Final = (
    "DatabaseInsightsMode",
    "MonitoringInterval",
    "MonitoringRoleArn",
    "PerformanceInsightsEnabled",
    "PerformanceInsightsKMSKeyId",
    "PerformanceInsightsRetentionPeriod",
)
OF_CLUSTER: Final = (
    *_INSIGHTS,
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
OF_INSTANCE: Final = (
    *_INSIGHTS,
    "AutoMinorVersionUpgrade",
    "CACertificateIdentifier",
    "CertificateDetails",
    "CopyTagsToSnapshot",
    "EnhancedMonitoringResourceArn",
    "PreferredMaintenanceWindow",
    "PubliclyAccessible",
    "StorageType",
)


def take_over(green: Cluster, blue: Cluster, databases: int) -> None:
    """Give a new green cluster the blue one's settings, and workers to follow that many databases."""
    green.update(picked(blue, OF_CLUSTER))
    green["_lab"]["subscriptions"] = databases


def take_over_instance(green: Instance, source: Instance) -> None:
    """Give a new green instance the settings of its blue counterpart."""
    green.update(picked(source, OF_INSTANCE))


def copy_tags(region: RegionState, source: str, target: str) -> None:
    """Replace all tags of a resource by those of another one, by their ARNs."""
    with region.store.transaction():
        remove_tags(region, target)
        tags_at_creation(region, target, tags_of(region, source))
