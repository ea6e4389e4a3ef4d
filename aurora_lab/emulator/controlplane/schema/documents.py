"""The types and store kinds of all resource documents, and functions that look them up.

A document has AWS's fields, plus the emulator's private fields under `_lab`.
"""

from typing import Any, Final, Required, TypedDict, TypeIs

from aurora_lab.emulator.controlplane.schema.shapes import (
    DBCluster,
    DBClusterAutomatedBackup,
    DBClusterEndpoint,
    DBClusterSnapshot,
    DBInstance,
    DBProxy,
    DBProxyEndpoint,
    DBSnapshot,
    DBSubnetGroup,
    EventSubscription,
    OptionGroup,
    ServerlessV2ScalingConfigurationInfo,
    Tag,
)
from aurora_lab.emulator.controlplane.store import Document, Kind, Store, mutable_copy

_GlobalField = TypedDict("_GlobalField", {"global": Document}, total=False)
"""The cluster's role in a global database (`state/global_databases.py`)."""

RDS_POSTGRES = "postgres"
"""The engine name of RDS for PostgreSQL."""
PROXY_ENDPOINT: Final = Kind[DBProxyEndpoint]("DBProxyEndpoint")

CUSTOM_ENDPOINT: Final = Kind[DBClusterEndpoint]("DBClusterEndpoint")
SUBNET_GROUP: Final = Kind[DBSubnetGroup]("DBSubnetGroup")
OPTION_GROUP: Final = Kind[OptionGroup]("OptionGroup")
REGION: Final = Kind[Document]("Region")
"""The Region's settings, stored by name."""
SUBSCRIPTION: Final = Kind[EventSubscription]("EventSubscription")


class BranchScaling(TypedDict):
    MaxCapacity: float
    SecondsUntilAutoPause: int


class BranchPrivate(TypedDict):
    """The emulator's private fields of a branch."""

    root: str
    """The resource id of the cluster that the branch belongs to."""
    source: str
    """The resource id of the branch or root cluster that it was created from."""
    cluster: str
    """The name of the branch's backing cluster, which has one serverless instance of the same name."""


class Branch(TypedDict):
    """A writable copy of a cluster that deletes itself when it expires."""

    BranchName: str
    BranchResourceId: str
    BranchCreateTime: str
    TtlSeconds: int
    Status: str
    ScalingConfiguration: BranchScaling
    _lab: BranchPrivate


BRANCH: Final = Kind[Branch]("Branch")
"""Stored by resource id."""


def is_branch_cluster(store: Store, cluster: str) -> bool:
    """Return whether the cluster with this name backs a branch."""
    return any(branch["_lab"]["cluster"] == cluster for branch in store.all(BRANCH))


class _RotationFields(TypedDict, total=False):
    rotated_at: str
    """The time at which RDS generated the managed master password."""
    rotation_days: float
    rotation_rules: Document
    """The schedule as RotateSecret got it."""
    rotates: bool
    """Whether the managed password is rotated on a schedule."""


class ClusterPrivate(_GlobalField, _RotationFields, total=False):
    """The emulator's private fields of a cluster."""

    writer: str | None
    """The identifier of the writer instance."""
    epoch: int
    """Incremented by each failover."""
    failover: Any
    """The record of the failover in progress."""
    next_order: int
    """The `order` of the next instance: see `InstancePrivate.order`."""
    master_password: str
    new_password: str
    """A new master password that has not been set yet."""
    master_iam: bool
    """Whether the master user signs in with IAM auth tokens. If so, `master_password` is random and unused."""
    new_master_iam: bool
    """A new value of `master_iam` that has not been applied to the database yet."""
    network_later: Document
    """A pending move: the subnet group and security groups in the VPC, or nothing for a move out of it."""
    replica: Document
    """For an Aurora read replica, its link to an RDS instance (`replica_clusters/steps.py`)."""
    promoted_from: str
    """The resource id of the RDS instance whose Aurora read replica it once was."""
    restore: Document
    """The source that the volume is restored from."""
    clone_of: str
    final_snapshot: str
    keep_backup: bool
    kept: str
    """The snapshot of the data that was lost in a failover to another Region."""
    recoverable_until: str
    upgrade: Document
    """The engine upgrade in progress: the old and new version, and the parameter groups."""
    upgrade_later: Document
    """An upgrade that waits for the maintenance window."""
    has_substitute: bool
    """Whether it asked for an older minor version, which the servers of a later one run."""
    renamed: bool
    """Whether the cluster was renamed after its HTTP endpoint was enabled. That endpoint accepts only the old name."""
    subscriptions: int
    """How many databases of another cluster this cluster subscribes to. Each needs a replication worker."""


class Cluster(DBCluster):
    _lab: ClusterPrivate


CLUSTER: Final = Kind[Cluster]("DBCluster")


def is_cluster(document: object) -> TypeIs[Cluster]:
    return isinstance(document, dict) and "ReaderEndpoint" in document


IAM_DB_AUTH = "iam-db-auth"
"""The MasterUserAuthenticationType of a master user who signs in with auth tokens."""


def master_uses_iam(cluster: Cluster) -> bool:
    """Return whether the master user signs in with auth tokens, once a requested change has been applied."""
    return cluster["_lab"].get("new_master_iam", cluster["_lab"].get("master_iam", False))


def uses_or_awaits_gateway(cluster: Cluster) -> bool:
    """Return whether a cluster has an internet access gateway, or gets one in its next maintenance window."""
    return bool(
        cluster.get("InternetAccessGatewayEnabled")
        or cluster["PendingModifiedValues"].get("InternetAccessGatewayEnabled")
    )


def find_cluster(store: Store, cluster_resource_id: str | None) -> Cluster | None:
    """Return the cluster with this resource id, read-only."""
    return next(iter(store.group_by(CLUSTER, "DbClusterResourceId").get(cluster_resource_id, ())), None)


class ServerRef(TypedDict):
    """Identifies one PostgreSQL server of a resource."""

    resource: str
    """The resource id of this server, which may differ from that of the resource it belongs to."""
    port: int


class InstancePrivate(_RotationFields, total=False):
    """The emulator's private fields of an instance."""

    port: int
    restart: bool
    """Whether the server has to be restarted."""
    parameters: dict[str, str]
    """The parameters that were written last."""
    parameters_failed: bool
    waiting_for_restart: bool
    change: Any
    """The modification in progress, kept for its events."""
    booted_at: str
    booted_groups: dict[str, str]

    # For Aurora instances:
    order: int
    """The instance's position in the creation order of its cluster."""
    session_id: str
    cluster_group_status: str
    tier_changed_at: str
    """When its promotion tier last changed."""
    booted_range: ServerlessV2ScalingConfigurationInfo | None
    awake_until: float
    pause: Document
    """The state of a pause (`state/auto_pause.py`)."""

    # For RDS DB instances:
    plane: str
    """The id of the instance's replication group: a primary, its standby and its read replicas."""
    server: str
    """The resource id of the server that the instance's endpoint resolves to. `port` is that server's port."""
    standby: Any
    """The ServerRef of a Multi-AZ instance's standby, or None."""
    synchronous: bool
    """Whether each commit waits for the standby. Only then may the standby be promoted."""
    failover: Any
    """The record of the failover in progress, from before its first step until after its last."""
    follows: str | None
    """For a read replica, the source's server that it was last repointed to."""
    promote: Any
    """For a read replica, set when its promotion has been requested."""
    promoted_from: str
    """The resource id of the instance whose read replica it once was."""
    stale_slot: bool
    """Whether the replication slot of a former Aurora read replica still has to be dropped."""
    recoverable_until: str
    is_closed: bool
    """Whether a deletion has disconnected the clients, so that no more commits are acknowledged."""
    final_snapshot: str
    new_password: str | None
    """A new master password that has not been set yet."""
    master_password: str | None
    """None for a read replica, which has its source's password."""
    password: str
    restore: Document
    has_substitute: bool
    """See `ClusterPrivate.has_substitute`."""
    storage_changed_at: float
    """The time of the last storage change, in seconds since the epoch."""


class Instance(DBInstance):
    _lab: InstancePrivate


INSTANCE: Final = Kind[Instance]("DBInstance")


def is_instance(document: Cluster | Instance) -> TypeIs[Instance]:
    return "DBInstanceStatus" in document


def resource_id(document: Cluster | Instance) -> str:
    """Return the id of a cluster or an instance. Unlike the identifier, it survives a rename."""
    return document["DbiResourceId"] if is_instance(document) else document["DbClusterResourceId"]


def resource_status(document: Cluster | Instance) -> str:
    return document["DBInstanceStatus"] if is_instance(document) else document["Status"]


def is_rds_instance(instance: Instance) -> bool:
    """Return whether a DB instance is a standalone RDS instance rather than a member of an Aurora cluster."""
    return "DBClusterIdentifier" not in instance


def replica_source(instance: Instance) -> str | None:
    """Return the identifier of a read replica's source, or None if the instance isn't a replica."""
    source: str | None = instance.get("ReadReplicaSourceDBInstanceIdentifier")
    return source


def active_server_id(instance: Instance) -> str:
    """Return the resource id of the server that an Aurora or RDS instance's endpoint resolves to."""
    return str(instance["_lab"].get("server", instance["DbiResourceId"]))


def instance_server_ports(instance: Instance) -> dict[str, int]:
    """Return the ports of an Aurora or RDS instance's servers by resource id, the active server first."""
    private = instance["_lab"]
    servers = {active_server_id(instance): int(private["port"])}
    if standby := private.get("standby"):
        servers[standby["resource"]] = int(standby["port"])
    return servers


def server_zone(instance: Instance, server: str) -> str:
    """Return the Availability Zone of one of the instance's servers, or "" for a standby that is being removed."""
    if server == active_server_id(instance):
        return instance["AvailabilityZone"]
    return instance.get("SecondaryAvailabilityZone", "")


def cluster_members(store: Store, cluster: str) -> list[Instance]:
    """Return the instances of the Aurora cluster with this identifier, oldest first, read-only."""
    instances = store.group_by(INSTANCE, "DBClusterIdentifier").get(cluster, ())
    return sorted(instances, key=lambda item: item["_lab"]["order"])


def find_read_replicas(store: Store, identifier: str) -> list[Instance]:
    """Return mutable copies of an instance's read replicas."""
    replicas = store.group_by(INSTANCE, "ReadReplicaSourceDBInstanceIdentifier").get(identifier, ())
    return [mutable_copy(item) for item in replicas]


def is_replica_cluster(cluster: Cluster) -> bool:
    """Return whether a cluster is the Aurora read replica of an RDS instance, or is being promoted from one."""
    return "replica" in cluster["_lab"]


def find_replica_cluster(store: Store, instance: Instance) -> Cluster | None:
    """Return an RDS instance's Aurora read replica, read-only."""
    replicas = filter(is_replica_cluster, store.view(CLUSTER).values())
    return next(
        (item for item in replicas if item["_lab"]["replica"]["source"] == instance["DbiResourceId"]), None
    )


def replication_fields(store: Store, instance: Instance) -> Document:
    """Return the API fields that list an instance's replicas and, for a replica, its replication status."""
    replicas = find_read_replicas(store, instance["DBInstanceIdentifier"])
    fields: Document = {
        "ReadReplicaDBInstanceIdentifiers": [item["DBInstanceIdentifier"] for item in replicas]
    }
    if (cluster := find_replica_cluster(store, instance)) is not None:
        fields["ReadReplicaDBClusterIdentifiers"] = [cluster["DBClusterIdentifier"]]
    if replica_source(instance) is not None:
        replicating = instance["DBInstanceStatus"] == "available"
        fields["StatusInfos"] = [
            {
                "StatusType": "read replication",
                "Normal": replicating,
                "Status": "replicating" if replicating else "connecting",
            }
        ]
    return fields


def replication_group_members(store: Store, group_id: str) -> list[Instance]:
    """Return a replication group's instances, read-only: the source first, then its replicas by age."""
    members = [item for item in store.view(INSTANCE).values() if item["_lab"].get("plane") == group_id]
    return sorted(members, key=lambda item: (replica_source(item) is not None, item["InstanceCreateTime"]))


def find_instance(store: Store, instance_resource_id: str) -> Instance | None:
    """Return the instance with this resource id, read-only."""
    return next(iter(store.group_by(INSTANCE, "DbiResourceId").get(instance_resource_id, ())), None)


class ProxyPrivate(TypedDict):
    """The emulator's private fields of a proxy."""

    pool: Document
    """The ConnectionPoolConfig of its target group."""
    target: str | None
    """The resource id of the target cluster or DB instance."""


class Proxy(DBProxy):
    _lab: ProxyPrivate


PROXY: Final = Kind[Proxy]("DBProxy")


class Tags(TypedDict):
    """The tags of a resource, stored by its ARN."""

    TagList: list[Tag]


class ParameterGroupPrivate(TypedDict):
    """The emulator's private fields of a parameter group. Default groups have none."""

    changes: Document
    """Each parameter's changes, the oldest first."""


class ParameterGroup(TypedDict, total=False):
    DBClusterParameterGroupName: str
    DBClusterParameterGroupArn: str
    DBParameterGroupName: str
    DBParameterGroupArn: str
    DBParameterGroupFamily: str
    Description: str
    _lab: ParameterGroupPrivate


def parameter_changes(group: ParameterGroup | None) -> Document:
    """Return each parameter's changes, oldest first. A default group has none."""
    return group["_lab"]["changes"] if group and "_lab" in group else {}


CLUSTER_PARAMETER_GROUP: Final = Kind[ParameterGroup]("DBClusterParameterGroup")
INSTANCE_PARAMETER_GROUP: Final = Kind[ParameterGroup]("DBParameterGroup")
TAGS: Final = Kind[Tags]("Tags")


def find_custom_endpoints(store: Store, cluster: str) -> list[DBClusterEndpoint]:
    """Return mutable copies of the custom endpoints of the cluster with this identifier."""
    endpoints = store.group_by(CUSTOM_ENDPOINT, "DBClusterIdentifier").get(cluster, ())
    return [mutable_copy(item) for item in endpoints]


def move_tags(store: Store, old_arn: str, new_arn: str) -> None:
    """Move the tags of a renamed resource to its new ARN."""
    if (tags := store.get(TAGS, old_arn)) is not None:
        store.delete(TAGS, old_arn)
        store.put(TAGS, new_arn, tags)


class SnapshotPrivate(TypedDict, total=False):
    """The emulator's private fields of a snapshot."""

    folder: str
    """The folder of its data, within the region's folder."""
    at: float
    """The point in time that the snapshot captures, in seconds since the epoch."""
    master_password: str | None
    master_iam: bool
    database: str | None
    shared_with: list[str]


class ClusterSnapshot(DBClusterSnapshot):
    _lab: SnapshotPrivate


class InstanceSnapshotPrivate(SnapshotPrivate, total=False):
    plane: str
    """The id of its instance's replication group."""
    instance_class: Required[str]
    retention: Required[int]
    """The instance's BackupRetentionPeriod."""
    copy_of: str
    """The name of the source snapshot, while a copy is in progress."""
    tags: Required[list[Tag]]
    """The instance's tags when the snapshot was taken."""


class InstanceSnapshot(DBSnapshot):
    _lab: InstanceSnapshotPrivate


class RetainedPrivate(TypedDict, total=False):
    master_password: str
    master_iam: bool
    database: str | None
    retained_at: str


class RetainedBackup(DBClusterAutomatedBackup):
    """The continuous backup of a deleted cluster."""

    _lab: RetainedPrivate


ClusterSource = Cluster | ClusterSnapshot | RetainedBackup
"""The documents that a cluster can be restored from."""
EncryptableDocument = ClusterSource | Instance | InstanceSnapshot
"""The documents that may have a KMS key."""
CLUSTER_SNAPSHOT: Final = Kind[ClusterSnapshot]("DBClusterSnapshot")
INSTANCE_SNAPSHOT: Final = Kind[InstanceSnapshot]("DBSnapshot")
RETAINED_BACKUP: Final = Kind[RetainedBackup]("DBClusterAutomatedBackup")
