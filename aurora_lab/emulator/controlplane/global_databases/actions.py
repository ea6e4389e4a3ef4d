"""The actions on global databases: one cluster in each Region; the first is the primary (FACTS 9.1)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.actions import ClusterActions
from aurora_lab.emulator.controlplane.clusters.documents import (
    get_cluster,
    members,
    require_available,
    show_cluster,
)
from aurora_lab.emulator.controlplane.engines.known import ENGINES, engine_of
from aurora_lab.emulator.controlplane.global_databases.links import change_global, links_of, spread
from aurora_lab.emulator.controlplane.metadata.engines import check_engine_version
from aurora_lab.emulator.controlplane.metadata.tags import checked_tags
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Cluster
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import (
    ENGINE,
    filtered,
    find,
    major,
    own_name,
    parse_arn,
    public,
)
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.global_databases import (
    GLOBAL_DATABASE,
    GlobalDatabase,
    global_of,
    member_clusters,
    new_storage,
    storage_server_of,
    write_global,
)
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState, is_down, random_id
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.endpoints import names

# The conditions for a cluster to join a global database, and helpers that its actions share.

MOST_SECONDARIES = 10
"""The maximum for a global database (FACTS 9.1)."""
NOT_ITS_OWN = {
    "MasterUsername": "user name",
    "MasterUserPassword": "password",
    "ManageMasterUserPassword": "managed password",
    "DatabaseName": "database name",
}
"""Settings that a secondary cluster inherits, and cannot be given itself."""


def get_global(region: RegionState, identifier: str) -> GlobalDatabase:
    """A global database by its identifier or ARN. Raises GlobalClusterNotFoundFault."""
    store, name = region.regions.first.store, own_name(region, "global-cluster", identifier)
    message = f"Global cluster {identifier} not found"
    return find(store, GLOBAL_DATABASE, name, "GlobalClusterNotFoundFault", message)


def require_settled(found: GlobalDatabase) -> None:
    """Raises InvalidGlobalClusterStateFault while a switchover or failover is under way."""
    if found["Status"] != "available":
        raise aws_error(
            "InvalidGlobalClusterStateFault",
            f"Global cluster {found['GlobalClusterIdentifier']} is in {found['Status']} state: it must be available.",
        )


def joining(region: RegionState, name: str, engine: str, asked: dict[str, Any]) -> GlobalDatabase:
    """The global database that a new cluster joins. Adds inherited settings to `asked`. Not in a transaction.

    Raises GlobalClusterNotFoundFault, InvalidGlobalClusterStateFault, InvalidDBClusterStateFault,
    InvalidParameterCombination.
    """
    found = get_global(region, name)
    require_settled(found)
    if engine != found["Engine"]:
        raise rules.invalid_parameter_combination(
            f"The engine of global cluster {name} is {found['Engine']}, not {engine}."
        )
    clusters = member_clusters(region, found)
    if found["StorageEncrypted"]:
        asked["StorageEncrypted"] = True
    if found["_lab"]["primary"] is None:
        if found.get("DatabaseName") and not asked.get("DatabaseName"):
            asked["DatabaseName"] = found["DatabaseName"]
        return found
    for parameter, words in NOT_ITS_OWN.items():
        if asked.get(parameter):
            raise rules.invalid_parameter_combination(
                f"Cannot specify {words} for cross region replication cluster"
            )
    if any(there is region for there, _ in clusters):
        raise aws_error(
            "InvalidGlobalClusterStateFault",
            f"Global cluster {name} has a cluster in {region.name} already: it can have one in each Region.",
        )
    if len(clusters) > MOST_SECONDARIES:
        raise aws_error(
            "InvalidGlobalClusterStateFault",
            f"A global cluster has at most {MOST_SECONDARIES} secondary clusters.",
        )
    there, primary = clusters[0]
    writer = there.store.get(INSTANCE, primary["_lab"]["writer"] or "")
    if is_down(there) or primary["Status"] != "available" or writer is None:
        raise aws_error(
            "InvalidDBClusterStateFault",
            f"Source cluster: {primary['DBClusterArn']} is in a state which is not valid for physical replication",
        )
    asked.update(
        {
            "MasterUsername": primary["MasterUsername"],
            "MasterUserPassword": primary["_lab"]["master_password"],
        }
    )
    if primary.get("DatabaseName"):
        asked["DatabaseName"] = primary["DatabaseName"]
    version = primary["EngineVersion"]
    if asked.get("EngineVersion") not in (None, version, major(version)):
        raise rules.invalid_parameter_combination(
            f"The clusters of global cluster {name} have engine version {version}, not {asked['EngineVersion']}."
        )
    asked["EngineVersion"] = version
    return found


def join(region: RegionState, found: GlobalDatabase, cluster: Cluster) -> None:
    """Make a cluster a member, or the primary if there is none. In the transaction that stores it."""
    resource, primary = cluster["DbClusterResourceId"], found["_lab"]["primary"] is None
    storage = None if primary else new_storage(region)
    cluster["_lab"]["global"] = {"id": found["GlobalClusterResourceId"], "storage": storage}
    region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)

    def add(item: GlobalDatabase) -> None:
        item["_lab"]["members"].append({"region": region.name, "resource": resource})
        if primary:
            item["_lab"]["primary"] = resource

    write_global(region, found, add)


def member_named(region: RegionState, found: GlobalDatabase, identifier: str) -> tuple[RegionState, Cluster]:
    """A member by the ARN of its cluster. Raises DBClusterNotFoundFault."""
    for there, cluster in member_clusters(region, found):
        if identifier.lower() == cluster["DBClusterArn"].lower():
            return there, cluster
    raise aws_error(
        "DBClusterNotFoundFault",
        f"DBCluster {identifier} is not a member of global cluster {found['GlobalClusterIdentifier']}: give its ARN.",
    )


def removable_member(
    region: RegionState, found: GlobalDatabase, identifier: str
) -> tuple[RegionState, Cluster]:
    """Like `member_named`, for RemoveFromGlobalCluster: other clusters raise InvalidParameterValue."""
    arn = parse_arn(identifier)
    if arn is None:
        raise rules.invalid_parameter_value(f"Malformed db cluster arn {identifier}")
    there = region.regions.get(arn.region)
    cluster = there.store.get(CLUSTER, own_name(there, "cluster", identifier)) if there is not None else None
    if cluster is not None and global_of(region, cluster) != found:
        raise rules.invalid_parameter_value(
            f"{identifier} is not found in global cluster {found['GlobalClusterIdentifier']}"
        )
    return member_named(region, found, identifier)


def show_global(region: RegionState, found: GlobalDatabase) -> dict[str, Any]:
    """A global database in the API's format."""
    shown = public(found)
    clusters = member_clusters(region, found)
    primary = found["_lab"]["primary"]
    arns = [cluster["DBClusterArn"] for _, cluster in clusters if cluster["DbClusterResourceId"] != primary]
    shown["GlobalClusterMembers"] = []
    for there, cluster in clusters:
        is_primary = cluster["DbClusterResourceId"] == primary
        connected = is_primary or links_of(there).streams(there, cluster)
        shown["GlobalClusterMembers"].append(
            {
                "DBClusterArn": cluster["DBClusterArn"],
                "Readers": arns if is_primary else [],
                "IsWriter": is_primary,
                "GlobalWriteForwardingStatus": "disabled",
                "SynchronizationStatus": "connected" if connected else "pending-resync",
            }
        )
    if (change := found["_lab"]["change"]) is not None:
        by_resource = {cluster["DbClusterResourceId"]: cluster["DBClusterArn"] for _, cluster in clusters}
        shown["FailoverState"] = {
            "Status": "pending" if change["phase"] == "waiting" else found["Status"],
            "FromDbClusterArn": by_resource.get(change["old"]),
            "ToDbClusterArn": by_resource.get(change["target"]),
            "IsDataLossAllowed": change["loss"],
        }
    return shown


# The operations.

INHERITED = {
    "Engine": "engineName",
    "EngineVersion": "engineVersion",
    "DatabaseName": "databaseName",
    "StorageEncrypted": "storageEncrypted",
}
"""Fields that a global database copies from its first cluster, with AWS's words for them."""
FILTERS: dict[str, Callable[[dict[str, Any]], Any]] = {
    "region": lambda item: [arn.split(":")[3] for arn in _members(item)],
    # AWS documents only `region`, but accepts this filter, too: Terraform uses it.
    "db-cluster-id": lambda item: [name for arn in _members(item) for name in (arn, arn.split(":")[-1])],
}


class GlobalClusterActions(Actions):
    def create_global_cluster(
        self,
        *,
        GlobalClusterIdentifier: str,
        SourceDBClusterIdentifier: str | None = None,
        DeletionProtection: bool = False,
        Tags: Sequence[Tag] | None = None,
        Engine: str | None = None,
        EngineVersion: str | None = None,
        EngineLifecycleSupport: str | None = None,
        DatabaseName: str | None = None,
        StorageEncrypted: bool | None = None,
    ) -> dict[str, Any]:
        """Create a global database from a cluster of this Region, or without any cluster yet."""
        region = self.region
        identifier = checked_name(GlobalClusterIdentifier, "GlobalClusterIdentifier")
        rules.check_lifecycle(EngineLifecycleSupport)
        asked = {
            "Engine": Engine,
            "EngineVersion": EngineVersion,
            "DatabaseName": DatabaseName,
            "StorageEncrypted": StorageEncrypted,
        }
        if SourceDBClusterIdentifier is not None:
            source = _from_cluster(region, SourceDBClusterIdentifier, asked)
        else:
            source = None
            _check_alone(region, asked)
        made = _new(region, identifier, source or asked, DeletionProtection, checked_tags(Tags or ()))
        if EngineLifecycleSupport is not None:
            made["EngineLifecycleSupport"] = EngineLifecycleSupport
        first = region.regions.first
        with region.store.transaction():
            with first.store.transaction():
                if first.store.get(GLOBAL_DATABASE, identifier) is not None:
                    raise aws_error(
                        "GlobalClusterAlreadyExistsFault", f"Global cluster {identifier} already exists"
                    )
                first.store.put(GLOBAL_DATABASE, identifier, made)
            if source is not None:
                join(region, made, _source(region, source["DBClusterArn"]))
        spread(region, made)
        return {"GlobalCluster": show_global(region, get_global(region, identifier))}

    def describe_global_clusters(
        self, *, GlobalClusterIdentifier: str | None = None, Filters: list[dict[str, Any]] | None = None
    ) -> dict[str, Any]:
        """All global databases, or one by identifier; the same from each Region."""
        region = self.region
        if GlobalClusterIdentifier is not None:
            found = [get_global(region, GlobalClusterIdentifier)]
        else:
            found = region.regions.first.store.all(GLOBAL_DATABASE)
        return {"GlobalClusters": filtered([show_global(region, item) for item in found], Filters, FILTERS)}

    def modify_global_cluster(
        self,
        *,
        GlobalClusterIdentifier: str,
        NewGlobalClusterIdentifier: str | None = None,
        DeletionProtection: bool | None = None,
        EngineVersion: str | None = None,
        AllowMajorVersionUpgrade: bool = False,
    ) -> dict[str, Any]:
        """Rename a global database, and so its writer endpoint, or protect it from deletion."""
        del AllowMajorVersionUpgrade  # It permits a major upgrade by EngineVersion, which doesn't exist here.
        region, first = self.region, self.region.regions.first
        found = get_global(region, GlobalClusterIdentifier)
        require_settled(found)
        if EngineVersion not in (None, found["EngineVersion"]):
            raise rules.not_offered("An upgrade of a global cluster")
        old = found["GlobalClusterIdentifier"]
        new = checked_name(NewGlobalClusterIdentifier or old, "NewGlobalClusterIdentifier")
        with first.store.transaction():
            found = get_global(region, old)
            if new != old and first.store.get(GLOBAL_DATABASE, new) is not None:
                raise aws_error("GlobalClusterAlreadyExistsFault", f"Global cluster {new} already exists")
            if DeletionProtection is not None:
                found["DeletionProtection"] = DeletionProtection
            first.store.delete(GLOBAL_DATABASE, old)
            found.update(_named(region, new))
            first.store.put(GLOBAL_DATABASE, new, found)
        found = get_global(region, new)
        spread(region, found)
        return {"GlobalCluster": show_global(region, found)}

    def delete_global_cluster(self, *, GlobalClusterIdentifier: str) -> dict[str, Any]:
        region, first = self.region, self.region.regions.first
        found = get_global(region, GlobalClusterIdentifier)
        identifier = found["GlobalClusterIdentifier"]
        shown = show_global(region, found)
        if found["DeletionProtection"]:
            raise rules.invalid_parameter_combination(
                "Cannot delete protected Global Cluster, please disable deletion protection and try again."
            )
        if shown["GlobalClusterMembers"]:
            raise aws_error(
                "InvalidGlobalClusterStateFault", f"Global Cluster {found['GlobalClusterArn']} is not empty"
            )
        first.store.delete(GLOBAL_DATABASE, identifier)
        first.publish_changes()
        return {"GlobalCluster": {**shown, "Status": "deleting"}}


def _members(shown: dict[str, Any]) -> list[str]:
    return [item["DBClusterArn"] for item in shown["GlobalClusterMembers"]]


def _from_cluster(region: RegionState, identifier: str, asked: dict[str, Any]) -> Cluster:
    """A global database's first cluster. Raises the same as `_source`, and InvalidParameterCombination."""
    for parameter, name in INHERITED.items():
        if asked[parameter] is not None:
            raise rules.invalid_parameter_combination(
                f"When creating global cluster from existing db cluster, value for {name} should not be "
                "specified since it will be inherited from source cluster"
            )
    if parse_arn(identifier) is None:
        raise rules.invalid_parameter_value(f"Malformed db cluster arn {identifier}")
    return _source(region, identifier)


def _check_alone(region: RegionState, asked: dict[str, Any]) -> None:
    """Check a global database without a cluster, which completes it later. Raises InvalidParameterValue."""
    if not asked["Engine"]:
        raise rules.invalid_parameter_value(
            "When creating standalone global cluster, value for engineName should be specified"
        )
    if asked["DatabaseName"]:
        ENGINES[ENGINE].check_database(asked["DatabaseName"])
    asked["EngineVersion"] = check_engine_version(region, asked["Engine"], asked["EngineVersion"])
    engine_of(asked["EngineVersion"]).require("GlobalClusterIdentifier")


def _source(region: RegionState, identifier: str) -> Cluster:
    """The cluster that is to be the primary. Raises DBClusterNotFoundFault, InvalidDBClusterStateFault."""
    cluster = get_cluster(region, identifier)
    engine_of(cluster).require("GlobalClusterIdentifier")
    require_available(cluster)
    if global_of(region, cluster) is not None:
        raise aws_error(
            "InvalidDBClusterStateFault",
            f"DB cluster {cluster['DBClusterIdentifier']} is a part of a global cluster already.",
        )
    return cluster


def _new(
    region: RegionState,
    identifier: str,
    of: Mapping[str, Any],
    protected: bool,
    tags: Sequence[Tag],
) -> GlobalDatabase:
    with_key = bool(of.get("StorageEncrypted"))
    made: GlobalDatabase = {
        "GlobalClusterResourceId": f"cluster-{random_id(16).lower()}",
        "Status": "available",
        "Engine": of["Engine"],
        "EngineVersion": of["EngineVersion"],
        "EngineLifecycleSupport": of.get("EngineLifecycleSupport") or "open-source-rds-extended-support",
        "StorageEncrypted": with_key,
        "StorageEncryptionType": "sse-kms" if with_key else "sse-rds",
        "DeletionProtection": protected,
        "TagList": list(tags),
        "_lab": {"members": [], "primary": None, "change": None},
    }
    made.update(_named(region, identifier) | picked(of, ("DatabaseName",)))
    return made


def _named(region: RegionState, identifier: str) -> Any:
    """The fields of a global database that depend on its identifier."""
    return {
        "GlobalClusterIdentifier": identifier,
        "GlobalClusterArn": f"arn:aws:rds::{region.account}:global-cluster:{identifier}",
        "Endpoint": names.global_endpoint(identifier, region.global_id),
    }


# Changes the primary of a global database by switchover or failover, and removes members.
#
# The actions store the request; the clusters' workers carry it out (see `steps.py`).


class GlobalRoleActions(Actions):
    def switchover_global_cluster(
        self, *, GlobalClusterIdentifier: str, TargetDbClusterIdentifier: str
    ) -> dict[str, Any]:
        """Make a secondary cluster the primary, without data loss (FACTS 9.6)."""
        return self._begin(GlobalClusterIdentifier, TargetDbClusterIdentifier, loss=False)

    def failover_global_cluster(
        self,
        *,
        GlobalClusterIdentifier: str,
        TargetDbClusterIdentifier: str,
        AllowDataLoss: bool | None = None,
        Switchover: bool | None = None,
    ) -> dict[str, Any]:
        """With AllowDataLoss, the target opens with the data it has; else it switches over (FACTS 9.7)."""
        if AllowDataLoss is not None and Switchover is not None:
            raise rules.invalid_parameter_combination(
                "AllowDataLoss and Switchover cannot be specified together."
            )
        return self._begin(GlobalClusterIdentifier, TargetDbClusterIdentifier, loss=bool(AllowDataLoss))

    def remove_from_global_cluster(
        self, *, GlobalClusterIdentifier: str, DbClusterIdentifier: str
    ) -> dict[str, Any]:
        """Detach a cluster. A secondary cluster becomes independent, and accepts writes (FACTS 9.9)."""
        region = self.region
        found = get_global(region, GlobalClusterIdentifier)
        require_settled(found)
        there, cluster = removable_member(region, found, DbClusterIdentifier)
        resource = cluster["DbClusterResourceId"]
        is_primary = resource == found["_lab"]["primary"]
        if is_primary and len(member_clusters(region, found)) > 1:
            raise aws_error(
                "InvalidGlobalClusterStateFault",
                f"Cluster {cluster['DBClusterArn']} is the primary of global cluster "
                f"{found['GlobalClusterIdentifier']}: remove the secondary clusters first.",
            )
        if not is_primary:
            if storage_server_of(cluster) is None:
                raise aws_error(
                    "InvalidGlobalClusterStateFault",
                    f"Cluster {cluster['DBClusterArn']} was the primary, and has none of the new primary's data yet: "
                    "it can be removed once it is resynchronized.",
                )
            require_available(cluster)
            _set_status(there, cluster, "promoting")

        def without(item: GlobalDatabase) -> None:
            private = item["_lab"]
            private["members"] = [each for each in private["members"] if each["resource"] != resource]
            if is_primary:
                private["primary"] = None

        change_global(region, found, without)
        there.wake(cluster["DBClusterIdentifier"])
        return {"GlobalCluster": show_global(region, get_global(region, found["GlobalClusterIdentifier"]))}

    def _begin(self, identifier: str, target: str, *, loss: bool) -> dict[str, Any]:
        region = self.region
        found = get_global(region, identifier)
        require_settled(found)
        there, cluster = member_named(region, found, target)
        home, primary = member_clusters(region, found)[0]
        if cluster["DbClusterResourceId"] == found["_lab"]["primary"]:
            raise aws_error(
                "InvalidGlobalClusterStateFault", f"Cluster {cluster['DBClusterArn']} is the primary already."
            )
        require_available(cluster)
        if is_down(there) or not any(
            item["DBInstanceStatus"] == "available" for item in members(there, cluster)
        ):
            raise aws_error(
                "InvalidDBClusterStateFault",
                f"Cluster {cluster['DBClusterArn']} has no instance that is available: add one first.",
            )
        if not loss:
            if is_down(home):
                raise aws_error(
                    "InvalidGlobalClusterStateFault",
                    f"The primary Region {home.name} does not answer: a switchover needs both. "
                    "A failover with AllowDataLoss does not.",
                )
            require_available(primary)
            _set_status(home, primary, "modifying")
        _set_status(there, cluster, "promoting")

        def begin(item: GlobalDatabase) -> None:
            item["Status"] = "failing-over" if loss else "switching-over"
            item["_lab"]["change"] = {
                "target": cluster["DbClusterResourceId"],
                "old": primary["DbClusterResourceId"],
                "name": cluster["DBClusterIdentifier"],
                "region": there.name,
                "loss": loss,
                "phase": "opening" if loss else "waiting",
            }

        if not loss:
            name = cluster["DBClusterIdentifier"]
            notify(home, "RDS-EVENT-0181", primary["DBClusterIdentifier"], name=name, region=there.name)
        change_global(region, found, begin)
        return {"GlobalCluster": show_global(region, get_global(region, found["GlobalClusterIdentifier"]))}


def _set_status(region: RegionState, cluster: Cluster, status: str) -> None:
    region.update(CLUSTER, cluster["DBClusterIdentifier"], lambda item: item.update({"Status": status}))


# CreateDBCluster for a cluster that belongs to a global database from the beginning.


class MemberActions(ClusterActions):
    """Aurora DB clusters, alone or in a global database."""

    def create_db_cluster(
        self,
        *,
        DBClusterIdentifier: str,
        Engine: str,
        GlobalClusterIdentifier: str | None = None,
        **asked: Any,
    ) -> dict[str, Any]:
        """Create a cluster; one that joins a global database inherits settings from the primary."""
        region, make = self.region, super().create_db_cluster
        if GlobalClusterIdentifier is None:
            return make(DBClusterIdentifier=DBClusterIdentifier, Engine=Engine, **asked)
        checked_name(DBClusterIdentifier, "DBClusterIdentifier")
        found = joining(region, GlobalClusterIdentifier, Engine, asked)
        with region.store.transaction():
            make(DBClusterIdentifier=DBClusterIdentifier, Engine=Engine, **asked)
            cluster = get_cluster(region, DBClusterIdentifier)
            join(region, found, cluster)
        spread(region, found)
        return {"DBCluster": show_cluster(region, cluster)}
