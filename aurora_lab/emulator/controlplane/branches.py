"""Branches: writable copies of a cluster for development, which delete themselves (FACTS 17.1)."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, ClassVar, cast

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster, require_available
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation, tags_of
from aurora_lab.emulator.controlplane.resources.documents import (
    BRANCH,
    CLUSTER,
    INSTANCE,
    TAGS,
    Branch,
    Cluster,
    Scaling,
    find_cluster,
    is_of_branch,
)
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    filtered,
    invalid_parameter_combination,
    invalid_parameter_value,
    parse_arn,
    public,
)
from aurora_lab.emulator.controlplane.state.global_databases import global_of
from aurora_lab.emulator.controlplane.state.part import Actions, WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import LOWER, RegionState, random_id
from aurora_lab.emulator.controlplane.store import picked

# Branches as documents: a new one, and what the API shows of each.

OF_CLUSTER = (
    "DBClusterParameterGroup",
    "DBSubnetGroup",
    "Endpoint",
    "Engine",
    "EngineVersion",
    "HttpEndpointEnabled",
    "IAMDatabaseAuthenticationEnabled",
    "Port",
    "VpcSecurityGroups",
)
"""What a branch shows of the cluster that it's made of."""


def new_branch(
    region: RegionState, name: str, *, ttl: int, scaling: Scaling, root: str, source: str
) -> Branch:
    identifier = random_id(26, LOWER)
    return {
        "BranchName": name,
        "BranchResourceId": f"branch-{identifier}",
        "BranchCreateTime": region.now(),
        "TtlSeconds": ttl,
        "Status": "creating",
        "ScalingConfiguration": scaling,
        "_lab": {"root": root, "source": source, "cluster": f"branch-{identifier[:10]}"},
    }


def arn_of(region: RegionState, branch: Branch) -> str:
    return region.arn("branch", branch["BranchResourceId"])


def expires(region: RegionState, branch: Branch) -> datetime:
    """When it's deleted: its time passes by the lab clock."""
    life = timedelta(seconds=region.clock.real(branch["TtlSeconds"]))
    return datetime.fromisoformat(branch["BranchCreateTime"]) + life


def show(region: RegionState, branch: Branch) -> dict[str, Any]:
    """A branch in the API's format."""
    private = branch["_lab"]
    cluster = region.store.get(CLUSTER, private["cluster"])
    root = find_cluster(region.store, private["root"])
    source = region.store.get(BRANCH, private["source"])
    root_arn = root["DBClusterArn"] if root else ""
    return {
        **public(branch),
        **(picked(cluster, OF_CLUSTER) if cluster else {}),
        "BranchArn": arn_of(region, branch),
        "BranchExpiryTime": expires(region, branch),
        "RootArn": root_arn,
        "SourceArn": arn_of(region, source) if source else root_arn,
        "TagList": tags_of(region, arn_of(region, branch)),
    }


# Makes branches, and deletes them when their time has come. Each is a clone with one serverless instance.
#
# status       what is done
# creating     clone the source, and add the instance    → available, or failed
# available    wait until its time has come              → deleting
# deleting     delete the clone with its instance        → gone

SOON, LOOK_SECONDS = 0.1, 5.0
"""Seconds between two looks: while something is made or deleted, and otherwise, since the lab clock may change."""
GIVEN_UP = ("failed", "incompatible-restore")
SERVERLESS = "db.serverless"


class Branches(WatchingPart):
    actions: ClassVar[Sequence[str]] = ("aurora_lab.emulator.controlplane.branches:BranchActions",)

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "branches", LOOK_SECONDS)

    def look(self) -> float | None:
        region = self.region
        for branch in region.store.all(BRANCH):
            cluster = region.store.get(CLUSTER, branch["_lab"]["cluster"])
            if branch["Status"] == "creating":
                self._create(branch, cluster)
            elif branch["Status"] == "deleting":
                self._remove(branch, cluster)
            elif (
                expires(region, branch) <= datetime.now(UTC)
                or find_cluster(region.store, branch["_lab"]["root"]) is None
            ):
                self._becomes(branch, "deleting")
        left = region.store.all(BRANCH)
        if not left:
            return None
        return SOON if any(branch["Status"] in ("creating", "deleting") for branch in left) else LOOK_SECONDS

    def _create(self, branch: Branch, cluster: Cluster | None) -> None:
        """Do the next step. An error of the API is tried again, and logged once."""
        from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions  # noqa: PLC0415 - a region without
        from aurora_lab.emulator.controlplane.clusters.restores import CLONE, RestoreActions  # noqa: PLC0415 - branches starts sooner

        region, private = self.region, branch["_lab"]
        name, scaling = private["cluster"], branch["ScalingConfiguration"]
        above = region.store.get(BRANCH, private["source"])
        source = (
            region.store.get(CLUSTER, above["_lab"]["cluster"])
            if above
            else find_cluster(region.store, private["root"])
        )
        if source is None:
            self._becomes(branch, "failed")
        elif cluster is None:
            RestoreActions(region).restore_db_cluster_to_point_in_time(
                DBClusterIdentifier=name,
                SourceDBClusterIdentifier=source["DBClusterIdentifier"],
                RestoreType=CLONE,
                DBClusterParameterGroupName=source["DBClusterParameterGroup"],
                EnableIAMDatabaseAuthentication=source["IAMDatabaseAuthenticationEnabled"],
                ServerlessV2ScalingConfiguration={"MinCapacity": 0.0, **scaling},
            )
        elif cluster["Status"] in GIVEN_UP:
            self._becomes(branch, "failed")
        elif cluster["Status"] == "available":
            instance = region.store.get(INSTANCE, name)
            if instance is None:
                InstanceActions(region).create_db_instance(
                    DBInstanceIdentifier=name,
                    DBInstanceClass=SERVERLESS,
                    Engine=cluster["Engine"],
                    DBClusterIdentifier=name,
                )
            elif instance["DBInstanceStatus"] == "available":
                self._becomes(branch, "available")

    def _remove(self, branch: Branch, cluster: Cluster | None) -> None:
        from aurora_lab.emulator.controlplane.clusters.deletion import ClusterDeletionActions  # noqa: PLC0415 - see above

        region = self.region
        if cluster is None:
            with region.store.transaction():
                region.store.delete(BRANCH, branch["BranchResourceId"])
                region.store.delete(TAGS, arn_of(region, branch))
            region.publish_changes()
        elif cluster["Status"] != "deleting":
            ClusterDeletionActions(region).delete_db_cluster(
                DBClusterIdentifier=cluster["DBClusterIdentifier"],
                SkipFinalSnapshot=True,
                DeleteDBInstances=True,
            )

    def _becomes(self, branch: Branch, status: str) -> None:
        def change(item: Branch) -> None:
            item["Status"] = status

        self.region.update(BRANCH, branch["BranchResourceId"], change)
        self.region.publish_changes()


# The operations on branches.

# All limits: FACTS 17.1 to 17.3.
NAME = re.compile(r"[A-Za-z][A-Za-z0-9-]{0,62}")
OLDEST = 17
"""The first major version whose clusters have branches."""
MOST = 50
"""Branches of a cluster."""
LIVES, DAY = range(3600, 7_776_001), 86_400
"""Seconds that a branch may live, and how long it does by default."""
CAPACITIES, CAPACITY = (1.0, 64.0), 16.0
PAUSES, PAUSE = range(300, DAY + 1), 300


class BranchActions(Actions):
    def create_branch(
        self,
        *,
        BranchName: str,
        SourceDBClusterIdentifier: str,
        SourceBranchName: str | None = None,
        TtlSeconds: int | None = None,
        ScalingConfiguration: dict[str, Any] | None = None,
        Tags: Sequence[Tag] | None = None,
    ) -> dict[str, Any]:
        """Begin a branch of a cluster, or of another branch. Raises BranchQuotaExceededFault and others."""
        region = self.region
        if not NAME.fullmatch(BranchName):
            raise invalid_parameter_value(
                "BranchName must have 1 to 63 letters, digits or hyphens, and begin with a letter."
            )
        if SourceBranchName and TtlSeconds is not None:
            raise invalid_parameter_combination("TtlSeconds can't be specified with SourceBranchName.")
        if TtlSeconds is not None and TtlSeconds not in LIVES:
            raise invalid_parameter_value(f"TtlSeconds must be from {LIVES.start} to {LIVES.stop - 1}.")
        scaling = _scaling(ScalingConfiguration or {})
        with region.store.transaction():
            root = self._root(SourceDBClusterIdentifier)
            source = self._source(root, SourceBranchName) if SourceBranchName else None
            siblings = self._of(root)
            if len(siblings) >= MOST:
                raise aws_error("BranchQuotaExceededFault", f"A DB cluster can have {MOST} branches at most.")
            if BranchName.lower() in {branch["BranchName"].lower() for branch in siblings}:
                raise aws_error(
                    "BranchAlreadyExistsFault",
                    f"DB cluster {root['DBClusterIdentifier']} has a branch {BranchName} already.",
                )
            ttl = TtlSeconds or DAY
            if source is not None:  # it goes with its source
                now = datetime.now(UTC)
                ttl = round((expires(region, source) - now).total_seconds() * region.clock.scale)
            resource = root["DbClusterResourceId"]
            above = source["BranchResourceId"] if source else resource
            branch = new_branch(region, BranchName, ttl=ttl, scaling=scaling, root=resource, source=above)
            region.store.put(BRANCH, branch["BranchResourceId"], branch)
            tags_at_creation(region, arn_of(region, branch), Tags)
        region.part(Branches).wake()
        return {"Branch": show(region, branch)}

    def describe_branches(
        self,
        *,
        BranchName: str | None = None,
        DBClusterIdentifier: str | None = None,
        Filters: Filters | None = None,
        **_: object,
    ) -> dict[str, Any]:
        """One branch, those of a cluster, or all."""
        region = self.region
        root = get_cluster(region, DBClusterIdentifier) if DBClusterIdentifier else None
        if BranchName is not None:
            if root is None and parse_arn(BranchName) is None:
                raise invalid_parameter_combination(
                    "BranchName needs DBClusterIdentifier, unless it's an ARN."
                )
            found = [self._branch(root, BranchName)]
        else:
            found = region.store.all(BRANCH) if root is None else self._of(root)
        shown = [show(region, branch) for branch in found]
        names = {item["BranchArn"]: item["BranchName"] for item in shown}
        return {
            "Branches": filtered(
                shown,
                Filters,
                {
                    "root-db-cluster-identifier": lambda item: [
                        item["RootArn"],
                        item["RootArn"].rpartition(":")[2],
                    ],
                    "source-branch": lambda item: [item["SourceArn"], names.get(item["SourceArn"])],
                    "status": lambda item: item["Status"],
                },
            )
        }

    def delete_branch(self, *, BranchName: str, DBClusterIdentifier: str) -> dict[str, Any]:
        """Delete a branch that no other one was made from. Raises InvalidBranchStateFault."""
        region = self.region
        with region.store.transaction():
            branch = self._branch(get_cluster(region, DBClusterIdentifier), BranchName)
            if branch["Status"] == "deleting":
                raise aws_error("InvalidBranchStateFault", f"Branch {branch['BranchName']} is being deleted.")
            heirs = [
                item["BranchName"]
                for item in region.store.all(BRANCH)
                if item["_lab"]["source"] == branch["BranchResourceId"]
            ]
            if heirs:
                raise aws_error(
                    "InvalidBranchStateFault",
                    f"Other branches were created from {branch['BranchName']}: delete {', '.join(heirs)} first.",
                )
            branch["Status"] = "deleting"
            region.store.put(BRANCH, branch["BranchResourceId"], branch)
        region.part(Branches).wake()
        return {"Branch": show(region, branch)}

    def _root(self, identifier: str) -> Cluster:
        """A cluster that can have branches. Raises InvalidBranchSourceFault, InvalidDBClusterStateFault."""
        region = self.region
        cluster = get_cluster(region, identifier)
        name = cluster["DBClusterIdentifier"]
        if is_of_branch(region.store, name):
            why = "it's the DB cluster of a branch"
        elif reason := engine_of(cluster).lacks.get("a branch"):
            why = reason
        elif int(cluster["EngineVersion"].partition(".")[0]) < OLDEST:
            why = f"branches need PostgreSQL {OLDEST} or newer"
        elif global_of(region, cluster) is not None:
            why = "this local region makes none of clusters in a global database"
        else:
            require_available(cluster)
            writer = region.store.get(INSTANCE, cluster["_lab"]["writer"] or "")
            if writer is None or writer["DBInstanceStatus"] != "available":
                raise aws_error(
                    "InvalidDBClusterStateFault", f"The writer DB instance of {name} must be available."
                )
            return cluster
        raise aws_error("InvalidBranchSourceFault", f"DB cluster {name} can't have branches: {why}.")

    def _source(self, root: Cluster, name: str) -> Branch:
        """A branch from which another one can be made. Raises InvalidBranchStateFault."""
        branch = self._branch(root, name)
        left = expires(self.region, branch) - datetime.now(UTC)
        if branch["Status"] != "available":
            why = f"is {branch['Status']}"
        elif branch["_lab"]["source"] != branch["_lab"]["root"]:
            why = "was itself created from a branch"
        elif left < timedelta(seconds=self.region.clock.real(LIVES.start)):
            why = "expires in less than an hour"
        else:
            return branch
        raise aws_error("InvalidBranchStateFault", f"Branch {branch['BranchName']} {why}.")

    def _branch(self, root: Cluster | None, name: str) -> Branch:
        """A branch by its name or ARN. Raises BranchNotFoundFault."""
        for branch in self.region.store.all(BRANCH) if root is None else self._of(root):
            if name == arn_of(self.region, branch) or (root and branch["BranchName"].lower() == name.lower()):
                return branch
        raise aws_error("BranchNotFoundFault", f"There is no branch {name}.")

    def _of(self, root: Cluster) -> list[Branch]:
        resource = root["DbClusterResourceId"]
        return [branch for branch in self.region.store.all(BRANCH) if branch["_lab"]["root"] == resource]


def _scaling(asked: dict[str, Any]) -> Scaling:
    """The capacity settings. Raises InvalidParameterValue."""
    wanted = {"MaxCapacity": CAPACITY, "SecondsUntilAutoPause": PAUSE, **asked}
    least, most = CAPACITIES
    if not least <= wanted["MaxCapacity"] <= most or wanted["MaxCapacity"] * 2 % 1:
        raise invalid_parameter_value(f"MaxCapacity must be from {least:g} to {most:g}, in steps of 0.5.")
    if wanted["SecondsUntilAutoPause"] not in PAUSES:
        raise invalid_parameter_value(
            f"SecondsUntilAutoPause must be from {PAUSES.start} to {PAUSES.stop - 1}."
        )
    return cast(Scaling, wanted)


# How each request parameter for branches is treated (see `RequestRules`).

PRODUCT = "Aurora"
CREATE_BRANCH = RequestRules(
    "CreateBranch",
    applied="BranchName ScalingConfiguration SourceBranchName SourceDBClusterIdentifier Tags TtlSeconds",
)
DELETE_BRANCH = RequestRules("DeleteBranch", applied="BranchName DBClusterIdentifier")
DESCRIBE_BRANCHES = RequestRules(
    "DescribeBranches", applied="BranchName DBClusterIdentifier Filters Marker MaxRecords"
)
