"""A branch's document: a writable copy of a cluster that deletes itself."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypedDict

from aurora_lab.emulator.controlplane.resources.shapes import (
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
from aurora_lab.emulator.controlplane.store import Kind, Store, thawed


class Scaling(TypedDict):
    MaxCapacity: float
    SecondsUntilAutoPause: int


class BranchPrivate(TypedDict):
    """The lab's own fields of a branch."""

    root: str
    """The resource id of the cluster that it belongs to."""
    source: str
    """The resource id of the branch that it was made from, or of the root."""
    cluster: str
    """The name of its own cluster, which has one serverless instance of the same name."""


class Branch(TypedDict):
    BranchName: str
    BranchResourceId: str
    BranchCreateTime: str
    TtlSeconds: int
    Status: str
    ScalingConfiguration: Scaling
    _lab: BranchPrivate


BRANCH: Final = Kind[Branch]("Branch")
"""By resource id."""


def is_of_branch(store: Store, cluster: str) -> bool:
    """Whether a branch is made of the cluster with this name."""
    return any(branch["_lab"]["cluster"] == cluster for branch in store.all(BRANCH))


# A DB cluster's document, and how to find one.

if TYPE_CHECKING:
    from typing_extensions import TypeIs

_Global = TypedDict("_Global", {"global": dict[str, Any]}, total=False)
"""The cluster's role in a global database (`state/global_databases.py`)."""


class ClusterPrivate(_Global, total=False):
    """The lab's own fields of a cluster."""

    writer: str | None
    """The identifier of the writer instance."""
    epoch: int
    """A number that grows by one with each failover."""
    failover: Any
    """The record of a failover that is under way."""
    next_order: int
    """The `order` of the next instance: see `InstancePrivate.order`."""
    master_password: str
    new_password: str
    """A new master password that has not been set yet."""
    restore: dict[str, Any]
    """The source that the volume is made from."""
    clone_of: str
    final_snapshot: str
    keep_backup: bool
    kept: str
    """The snapshot of the data that a failover to another Region has lost."""
    recoverable_until: str
    upgrade: dict[str, Any]
    """An engine upgrade that is under way: its old and new version, and the parameter groups."""
    upgrade_later: dict[str, Any]
    """An upgrade that waits for the maintenance window."""
    rotated_at: str
    """The time at which RDS generated the managed master password."""
    rotation_days: int
    rotates: bool
    """Whether the managed password is replaced regularly."""
    renamed: bool
    """Whether it was renamed after its HTTP endpoint was turned on, which knows it by its old name."""
    subscriptions: int
    """How many of another cluster's databases it follows, with a worker for each."""


class Cluster(DBCluster):
    _lab: ClusterPrivate


CLUSTER: Final = Kind[Cluster]("DBCluster")


def is_cluster(document: object) -> TypeIs[Cluster]:
    return isinstance(document, dict) and "ReaderEndpoint" in document


def find_cluster(store: Store, resource: str | None) -> Cluster | None:
    """A cluster by its resource id, read-only."""
    return next(iter(store.grouped(CLUSTER, "DbClusterResourceId").get(resource, ())), None)


# A DB instance's document, for Aurora and for RDS, and how to find one.

if TYPE_CHECKING:
    from typing_extensions import TypeIs


class ServerPlace(TypedDict):
    """A PostgreSQL server that belongs to a resource."""

    resource: str
    """The server's own resource id."""
    port: int


class InstancePrivate(TypedDict, total=False):
    """The lab's own fields of an instance."""

    port: int
    restart: bool
    """Whether the server has to be restarted."""
    parameters: dict[str, str]
    """The parameters that were written last."""
    parameters_failed: bool
    waiting_for_restart: bool
    change: Any
    """The modification that is under way, for its events."""
    booted_at: str
    booted_groups: dict[str, str]

    # For Aurora instances:
    order: int
    """A number that grows with each new instance of the cluster."""
    session_id: str
    cluster_group_status: str
    tier_changed_at: str
    """When it got another promotion tier."""
    booted_range: ServerlessV2ScalingConfigurationInfo | None
    awake_until: float
    pause: dict[str, Any]
    """The state of a pause (`state/pauses.py`)."""

    # For RDS DB instances:
    plane: str
    """The name of the instance's family: a source, its standby and its read replicas."""
    server: str
    """The resource id of the server that the instance's name leads to; `port` belongs to that server."""
    standby: Any
    """The ServerPlace of a Multi-AZ instance's other server; None without one."""
    synchronous: bool
    """Whether each commit waits for the standby: only then may it be promoted."""
    failover: Any
    """The record of a failover that is under way, from before its first step until after its last."""
    follows: str | None
    """For a read replica: the server of its source that it was last told to follow."""
    promote: Any
    """For a read replica: it is to become independent of its source."""
    final_snapshot: str
    new_password: str | None
    """A new master password that has not been set yet."""
    master_password: str | None
    """None for a read replica, which has its source's password."""
    password: str
    restore: dict[str, Any]
    storage_changed_at: float
    """The time of the last change, in seconds since the epoch."""


class Instance(DBInstance):
    _lab: InstancePrivate


POSTGRES = "postgres"
"""The engine of an RDS DB instance that isn't Aurora."""
INSTANCE: Final = Kind[Instance]("DBInstance")


def is_instance(document: Cluster | Instance) -> TypeIs[Instance]:
    return "DBInstanceStatus" in document


def resource_id(document: Cluster | Instance) -> str:
    """The id of a cluster or an instance that stays the same when it is renamed."""
    return document["DbiResourceId"] if is_instance(document) else document["DbClusterResourceId"]


def status_of(document: Cluster | Instance) -> str:
    return document["DBInstanceStatus"] if is_instance(document) else document["Status"]


def is_database(instance: Instance) -> bool:
    """Whether a DB instance belongs to RDS, not Aurora."""
    return "DBClusterIdentifier" not in instance


def source_of(instance: Instance) -> str | None:
    """The identifier of the instance that a read replica follows; None if it isn't a replica."""
    source: str | None = instance.get("ReadReplicaSourceDBInstanceIdentifier")
    return source


def server_of(instance: Instance) -> str:
    """The resource id of the server that an instance's name leads to, also of an Aurora instance."""
    return str(instance["_lab"].get("server", instance["DbiResourceId"]))


def servers_of(instance: Instance) -> dict[str, int]:
    """Every server of an instance, also of an Aurora instance: port by resource id, the named one first."""
    private = instance["_lab"]
    servers = {server_of(instance): int(private["port"])}
    if standby := private.get("standby"):
        servers[standby["resource"]] = int(standby["port"])
    return servers


def zone_of_server(instance: Instance, server: str) -> str:
    """The AZ that one of an instance's servers is in."""
    return str(instance["AvailabilityZone" if server == server_of(instance) else "SecondaryAvailabilityZone"])


def members_of(store: Store, cluster: str) -> list[Instance]:
    """The instances of an Aurora cluster by its identifier, oldest first, read-only."""
    found = store.grouped(INSTANCE, "DBClusterIdentifier").get(cluster, ())
    return sorted(found, key=lambda item: item["_lab"]["order"])


def replicas_of(store: Store, identifier: str) -> list[Instance]:
    """The read replicas of an instance; copies, which may be changed and stored."""
    found = store.grouped(INSTANCE, "ReadReplicaSourceDBInstanceIdentifier").get(identifier, ())
    return [thawed(item) for item in found]


def replication(store: Store, instance: Instance) -> dict[str, Any]:
    """The API's fields about an instance's replicas or, for a replica, about its replication."""
    replicas = replicas_of(store, instance["DBInstanceIdentifier"])
    shown: dict[str, Any] = {
        "ReadReplicaDBInstanceIdentifiers": [item["DBInstanceIdentifier"] for item in replicas]
    }
    if source_of(instance) is not None:
        replicating = instance["DBInstanceStatus"] == "available"
        shown["StatusInfos"] = [
            {
                "StatusType": "read replication",
                "Normal": replicating,
                "Status": "replicating" if replicating else "connecting",
            }
        ]
    return shown


def family(store: Store, plane: str) -> list[Instance]:
    """The instances that share a plane: the source first, then its replicas by age, read-only."""
    found = [item for item in store.view(INSTANCE).values() if item["_lab"].get("plane") == plane]
    return sorted(found, key=lambda item: (source_of(item) is not None, item["InstanceCreateTime"]))


def find_instance(store: Store, resource: str) -> Instance | None:
    """An instance by its resource id, read-only."""
    return next(iter(store.grouped(INSTANCE, "DbiResourceId").get(resource, ())), None)


# A proxy's document, and those of its further endpoints.


class ProxyPrivate(TypedDict):
    """The lab's own fields of a proxy."""

    pool: dict[str, Any]
    """The ConnectionPoolConfig of its target group."""
    target: str | None
    """The resource id of the cluster or DB instance behind it."""


class Proxy(DBProxy):
    _lab: ProxyPrivate


PROXY: Final = Kind[Proxy]("DBProxy")
ENDPOINT: Final = Kind[DBProxyEndpoint]("DBProxyEndpoint")


# Resources that are only stored, and need no server: parameter groups, subnet groups, tags and others.


class Tags(TypedDict):
    """The tags of a resource, stored by its ARN."""

    TagList: list[Tag]


class ParameterGroupPrivate(TypedDict):
    """The lab's own fields of a parameter group; default groups have none."""

    changes: dict[str, Any]
    """Each parameter's changes, the oldest first."""


class ParameterGroup(TypedDict, total=False):
    DBClusterParameterGroupName: str
    DBClusterParameterGroupArn: str
    DBParameterGroupName: str
    DBParameterGroupArn: str
    DBParameterGroupFamily: str
    Description: str
    _lab: ParameterGroupPrivate


def changes_of(group: ParameterGroup | None) -> dict[str, Any]:
    """Each parameter's changes, the oldest first; a default group has none."""
    return group["_lab"]["changes"] if group and "_lab" in group else {}


CUSTOM_ENDPOINT: Final = Kind[DBClusterEndpoint]("DBClusterEndpoint")
CLUSTER_PARAMETERS: Final = Kind[ParameterGroup]("DBClusterParameterGroup")
INSTANCE_PARAMETERS: Final = Kind[ParameterGroup]("DBParameterGroup")
SUBNET_GROUP: Final = Kind[DBSubnetGroup]("DBSubnetGroup")
OPTION_GROUP: Final = Kind[OptionGroup]("OptionGroup")
REGION: Final = Kind[dict[str, Any]]("Region")
"""The Region's own settings, by name."""
SUBSCRIPTION: Final = Kind[EventSubscription]("EventSubscription")
TAGS: Final = Kind[Tags]("Tags")


def endpoints_of(store: Store, cluster: str) -> list[DBClusterEndpoint]:
    """The custom endpoints of a cluster by its identifier; copies, which may be changed and stored."""
    found = store.grouped(CUSTOM_ENDPOINT, "DBClusterIdentifier").get(cluster, ())
    return [thawed(item) for item in found]


def move_tags(store: Store, old: str, new: str) -> None:
    """Move the tags of a renamed resource to its new ARN."""
    if (tags := store.get(TAGS, old)) is not None:
        store.delete(TAGS, old)
        store.put(TAGS, new, tags)


# The documents of snapshots and retained backups.


class SnapshotPrivate(TypedDict, total=False):
    """The lab's own fields of a snapshot."""

    folder: str
    """The folder of its data, within the region's folder."""
    at: float
    """The moment whose data it has, in seconds since the epoch."""
    master_password: str | None
    database: str | None
    shared_with: list[str]


class ClusterSnapshot(DBClusterSnapshot):
    _lab: SnapshotPrivate


class InstanceSnapshotPrivate(SnapshotPrivate, total=False):
    plane: str
    """The plane of its instance (see `InstancePrivate`)."""
    instance_class: str
    retention: int
    """The instance's BackupRetentionPeriod."""
    copy_of: str
    """During a copy: the name of the original."""
    tags: list[Tag]


class InstanceSnapshot(DBSnapshot):
    _lab: InstanceSnapshotPrivate


class RetainedPrivate(TypedDict, total=False):
    master_password: str
    database: str | None
    retained_at: str


class RetainedBackup(DBClusterAutomatedBackup):
    """The continuous backup of a deleted cluster."""

    _lab: RetainedPrivate


ClusterSource = Cluster | ClusterSnapshot | RetainedBackup
"""The documents that a cluster can be restored from."""
Encrypted = ClusterSource | Instance | InstanceSnapshot
"""The documents that may have a KMS key."""
CLUSTER_SNAPSHOT: Final = Kind[ClusterSnapshot]("DBClusterSnapshot")
INSTANCE_SNAPSHOT: Final = Kind[InstanceSnapshot]("DBSnapshot")
RETAINED_BACKUP: Final = Kind[RetainedBackup]("DBClusterAutomatedBackup")
