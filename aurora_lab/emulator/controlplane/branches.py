"""Branches: writable development copies of a cluster that delete themselves when they expire.

Each branch is backed by a clone with one serverless instance. All limits are from FACTS 17.1 to 17.3.
"""

import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from operator import itemgetter
from typing import cast

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.clusters.documents import (
    DEFAULT_AUTO_PAUSE_SECONDS,
    get_cluster,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    BRANCH,
    CLUSTER,
    INSTANCE,
    TAGS,
    Branch,
    BranchScaling,
    Cluster,
    find_cluster,
    is_branch_cluster,
)
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import SERVERLESS_CLASS
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags, store_initial_tags
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.common import Filters, apply_filters, public_fields
from aurora_lab.emulator.controlplane.state.component import Actions, ReconcilingComponent
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.identity import LOWERCASE_ALNUM, random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import FAILED_STATUSES
from aurora_lab.emulator.controlplane.state.validation import require_not_replica
from aurora_lab.emulator.controlplane.store import Document, pick_fields
lazy from aurora_lab.emulator.controlplane.clusters.deletion import ClusterDeletionActions
lazy from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions
lazy from aurora_lab.emulator.controlplane.clusters.restores import CLONE, ClusterRestoreActions

FIELDS_FROM_CLUSTER = (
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
"""The fields of the backing cluster that a branch's description includes."""

# The delay between passes while a branch is in transition, and the delay at other times. Stable branches are polled
# too, because a change of the lab clock's scale moves their expiry times.
BUSY_POLL_SECONDS = 0.1
POLL_SECONDS = 5.0


BRANCH_NAME_PATTERN = re.compile(r"[A-Za-z][A-Za-z0-9-]{0,62}")
MIN_MAJOR_VERSION = 17
MAX_BRANCHES_PER_CLUSTER = 50
# The allowed values of TtlSeconds, and its default.
TTL_RANGE = range(3600, 7_776_001)
DAY_SECONDS = 86_400

MAX_CAPACITY_BOUNDS = (1.0, 64.0)
DEFAULT_MAX_CAPACITY = 16.0
AUTO_PAUSE_RANGE = range(300, DAY_SECONDS + 1)

PRODUCT = "Aurora"
CREATE_BRANCH = RequestRules(
    "CreateBranch",
    applied="BranchName ScalingConfiguration SourceBranchName SourceDBClusterIdentifier Tags TtlSeconds",
)
DELETE_BRANCH = RequestRules("DeleteBranch", applied="BranchName DBClusterIdentifier")
DESCRIBE_BRANCHES = RequestRules(
    "DescribeBranches", applied="BranchName DBClusterIdentifier Filters Marker MaxRecords"
)


def branch_arn(region: RegionState, branch: Branch) -> str:
    return region.arn("branch", branch["BranchResourceId"])


def branch_expiry_time(region: RegionState, branch: Branch) -> datetime:
    """Return the real time at which the branch is deleted. Its TTL is in lab seconds."""
    lifetime = timedelta(seconds=region.clock.to_real_seconds(branch["TtlSeconds"]))
    return datetime.fromisoformat(branch["BranchCreateTime"]) + lifetime


def format_branch(region: RegionState, branch: Branch) -> Document:
    """Return the branch as the API describes it."""
    private = branch["_lab"]
    cluster = region.store.get(CLUSTER, private["cluster"])
    root = find_cluster(region.store, private["root"])
    source = region.store.get(BRANCH, private["source"])
    root_arn = root["DBClusterArn"] if root else ""
    return {
        **public_fields(branch),
        **(pick_fields(cluster, FIELDS_FROM_CLUSTER) if cluster else {}),
        "BranchArn": branch_arn(region, branch),
        "BranchExpiryTime": branch_expiry_time(region, branch),
        "RootArn": root_arn,
        "SourceArn": branch_arn(region, source) if source else root_arn,
        "TagList": list_tags(region, branch_arn(region, branch)),
    }


class BranchController(ReconcilingComponent):
    """Creates branches, and deletes them when they expire.

    status       step                                      next status
    creating     clone the source, and add the instance    available or failed
    available    wait until the branch expires             deleting
    deleting     delete the clone and its instance         (removed)
    """

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "branches", POLL_SECONDS)

    def reconcile(self) -> float | None:
        region = self.region
        for branch in region.store.all(BRANCH):
            cluster = region.store.get(CLUSTER, branch["_lab"]["cluster"])
            if branch["Status"] == "creating":
                self._advance_creation(branch, cluster)
            elif branch["Status"] == "deleting":
                self._advance_deletion(branch, cluster)
            elif (
                branch_expiry_time(region, branch) <= datetime.now(UTC)
                or find_cluster(region.store, branch["_lab"]["root"]) is None
            ):
                self._set_status(branch, "deleting")
        remaining = region.store.all(BRANCH)
        if not remaining:
            return None
        return (
            BUSY_POLL_SECONDS
            if any(branch["Status"] in ("creating", "deleting") for branch in remaining)
            else POLL_SECONDS
        )

    def _advance_creation(self, branch: Branch, cluster: Cluster | None) -> None:
        """Run the next step of the creation. The reconcile loop retries an API error, and logs it once."""
        region = self.region
        private = branch["_lab"]
        name = private["cluster"]
        scaling = branch["ScalingConfiguration"]
        source_branch = region.store.get(BRANCH, private["source"])
        source = (
            region.store.get(CLUSTER, source_branch["_lab"]["cluster"])
            if source_branch
            else find_cluster(region.store, private["root"])
        )
        if source is None:
            self._set_status(branch, "failed")
        elif cluster is None:
            ClusterRestoreActions(region).restore_db_cluster_to_point_in_time(
                DBClusterIdentifier=name,
                SourceDBClusterIdentifier=source["DBClusterIdentifier"],
                RestoreType=CLONE,
                DBClusterParameterGroupName=source["DBClusterParameterGroup"],
                EnableIAMDatabaseAuthentication=source["IAMDatabaseAuthenticationEnabled"],
                EnableInternetAccessGateway=source.get("InternetAccessGatewayEnabled", False),
                EnableVPCNetworking=source.get("VPCNetworkingEnabled", True),
                ServerlessV2ScalingConfiguration={"MinCapacity": 0.0, **scaling},
            )
        elif cluster["Status"] in FAILED_STATUSES:
            self._set_status(branch, "failed")
        elif cluster["Status"] == "available":
            instance = region.store.get(INSTANCE, name)
            if instance is None:
                InstanceActions(region).create_db_instance(
                    DBInstanceIdentifier=name,
                    DBInstanceClass=SERVERLESS_CLASS,
                    Engine=cluster["Engine"],
                    DBClusterIdentifier=name,
                )
            elif instance["DBInstanceStatus"] == "available":
                region.publish_changes()  # The instance's controller may not have published the endpoint yet.
                self._set_status(branch, "available")

    def _advance_deletion(self, branch: Branch, cluster: Cluster | None) -> None:
        region = self.region
        if cluster is None:
            with region.store.transaction():
                region.store.delete(BRANCH, branch["BranchResourceId"])
                region.store.delete(TAGS, branch_arn(region, branch))
            region.publish_changes()
        elif cluster["Status"] != "deleting":
            ClusterDeletionActions(region).delete_db_cluster(
                DBClusterIdentifier=cluster["DBClusterIdentifier"],
                SkipFinalSnapshot=True,
                DeleteDBInstances=True,
            )

    def _set_status(self, branch: Branch, status: str) -> None:
        self.region.update_document(
            BRANCH, branch["BranchResourceId"], lambda item: item.update({"Status": status})
        )


class BranchActions(Actions):
    def create_branch(
        self,
        *,
        BranchName: str,
        SourceDBClusterIdentifier: str,
        SourceBranchName: str | None = None,
        TtlSeconds: int | None = None,
        ScalingConfiguration: Document | None = None,
        Tags: Sequence[Tag] | None = None,
    ) -> Document:
        """Start creating a branch of a cluster or of another branch. Raises BranchQuotaExceededFault and others."""
        region = self.region
        if not BRANCH_NAME_PATTERN.fullmatch(BranchName):
            raise invalid_parameter_value(
                "BranchName must have 1 to 63 letters, digits or hyphens, and begin with a letter."
            )
        if SourceBranchName and TtlSeconds is not None:
            raise invalid_parameter_combination("TtlSeconds can't be specified with SourceBranchName.")
        if TtlSeconds is not None and TtlSeconds not in TTL_RANGE:
            raise invalid_parameter_value(
                f"TtlSeconds must be from {TTL_RANGE.start} to {TTL_RANGE.stop - 1}."
            )
        scaling = _parse_scaling(ScalingConfiguration or {})
        with region.store.transaction():
            root = self._require_root_cluster(SourceDBClusterIdentifier)
            source = self._require_source_branch(root, SourceBranchName) if SourceBranchName else None
            siblings = self._list_branches(root)
            if len(siblings) >= MAX_BRANCHES_PER_CLUSTER:
                raise aws_error(
                    "BranchQuotaExceededFault",
                    f"A DB cluster can have at most {MAX_BRANCHES_PER_CLUSTER} branches.",
                )
            if BranchName.lower() in {branch["BranchName"].lower() for branch in siblings}:
                raise aws_error(
                    "BranchAlreadyExistsFault",
                    f"DB cluster {root['DBClusterIdentifier']} already has a branch named {BranchName}.",
                )
            ttl = TtlSeconds or DAY_SECONDS
            if source is not None:  # The new branch expires together with its source.
                now = datetime.now(UTC)
                ttl = round((branch_expiry_time(region, source) - now).total_seconds() * region.clock.scale)
            resource = root["DbClusterResourceId"]
            identifier = random_id(26, LOWERCASE_ALNUM)
            branch: Branch = {
                "BranchName": BranchName,
                "BranchResourceId": f"branch-{identifier}",
                "BranchCreateTime": region.now(),
                "TtlSeconds": ttl,
                "Status": "creating",
                "ScalingConfiguration": scaling,
                "_lab": {
                    "root": resource,
                    "source": source["BranchResourceId"] if source else resource,
                    "cluster": f"branch-{identifier[:10]}",
                },
            }
            region.store.put(BRANCH, branch["BranchResourceId"], branch)
            store_initial_tags(region, branch_arn(region, branch), Tags)
        region.component(BranchController).wake()
        return {"Branch": format_branch(region, branch)}

    def describe_branches(
        self,
        *,
        BranchName: str | None = None,
        DBClusterIdentifier: str | None = None,
        Filters: Filters | None = None,
        **_: object,
    ) -> Document:
        """Describe one branch, a cluster's branches, or all branches."""
        region = self.region
        root = get_cluster(region, DBClusterIdentifier) if DBClusterIdentifier else None
        if BranchName is not None:
            if root is None and parse_arn(BranchName) is None:
                raise invalid_parameter_combination(
                    "BranchName needs DBClusterIdentifier, unless it's an ARN."
                )
            branches = [self._get_branch(root, BranchName)]
        else:
            branches = self._list_branches(root)
        descriptions = [format_branch(region, branch) for branch in branches]
        names = {item["BranchArn"]: item["BranchName"] for item in descriptions}
        return {
            "Branches": apply_filters(
                descriptions,
                Filters,
                {
                    "root-db-cluster-identifier": lambda item: [
                        item["RootArn"],
                        item["RootArn"].rpartition(":")[2],
                    ],
                    "source-branch": lambda item: [item["SourceArn"], names.get(item["SourceArn"])],
                    "status": itemgetter("Status"),
                },
            )
        }

    def delete_branch(self, *, BranchName: str, DBClusterIdentifier: str) -> Document:
        """Delete a branch. Raises InvalidBranchStateFault if other branches were created from it."""
        region = self.region
        with region.store.transaction():
            branch = self._get_branch(get_cluster(region, DBClusterIdentifier), BranchName)
            if branch["Status"] == "deleting":
                raise aws_error("InvalidBranchStateFault", f"Branch {branch['BranchName']} is being deleted.")
            children = [
                item["BranchName"]
                for item in region.store.all(BRANCH)
                if item["_lab"]["source"] == branch["BranchResourceId"]
            ]
            if children:
                raise aws_error(
                    "InvalidBranchStateFault",
                    f"Other branches were created from {branch['BranchName']}: delete {', '.join(children)} first.",
                )
            branch["Status"] = "deleting"
            region.store.put(BRANCH, branch["BranchResourceId"], branch)
        region.component(BranchController).wake()
        return {"Branch": format_branch(region, branch)}

    def _require_root_cluster(self, identifier: str) -> Cluster:
        """Return the cluster if it can have branches.

        Raises InvalidBranchSourceFault or InvalidDBClusterStateFault.
        """
        region = self.region
        cluster = get_cluster(region, identifier)
        name = cluster["DBClusterIdentifier"]
        if is_branch_cluster(region.store, name):
            objection = "it is itself the DB cluster of a branch"
        elif reason := get_engine(cluster).unsupported_locally.get("a branch"):
            objection = reason
        elif int(cluster["EngineVersion"].partition(".")[0]) < MIN_MAJOR_VERSION:
            objection = f"branches need PostgreSQL {MIN_MAJOR_VERSION} or newer"
        elif find_global_database(region, cluster) is not None:
            objection = "this local region doesn't support branches of clusters in a global database"
        else:
            require_not_replica(cluster, "A branch")
            require_cluster_available(cluster)
            writer = find_writer(region.store, cluster)
            if writer is None or writer["DBInstanceStatus"] != "available":
                raise aws_error(
                    "InvalidDBClusterStateFault", f"The writer DB instance of {name} must be available."
                )
            return cluster
        raise aws_error("InvalidBranchSourceFault", f"DB cluster {name} can't have branches: {objection}.")

    def _require_source_branch(self, root: Cluster, name: str) -> Branch:
        """Return the branch, or raise InvalidBranchStateFault if no branch can be created from it."""
        branch = self._get_branch(root, name)
        remaining = branch_expiry_time(self.region, branch) - datetime.now(UTC)
        if branch["Status"] != "available":
            objection = f"is {branch['Status']}"
        elif branch["_lab"]["source"] != branch["_lab"]["root"]:
            objection = "was itself created from a branch"
        elif remaining < timedelta(seconds=self.region.clock.to_real_seconds(TTL_RANGE.start)):
            objection = "expires in less than an hour"
        else:
            return branch
        raise aws_error("InvalidBranchStateFault", f"Branch {branch['BranchName']} {objection}.")

    def _get_branch(self, root: Cluster | None, name: str) -> Branch:
        """Return the branch with this name or ARN. Raises BranchNotFoundFault."""
        for branch in self._list_branches(root):
            if name == branch_arn(self.region, branch) or (
                root and branch["BranchName"].lower() == name.lower()
            ):
                return branch
        raise aws_error("BranchNotFoundFault", f"There is no branch named {name}.")

    def _list_branches(self, root: Cluster | None) -> list[Branch]:
        """Return a cluster's branches, or those of all clusters for None."""
        return [
            branch
            for branch in self.region.store.all(BRANCH)
            if root is None or branch["_lab"]["root"] == root["DbClusterResourceId"]
        ]


def _parse_scaling(requested: Document) -> BranchScaling:
    """Return the requested scaling configuration with defaults filled in. Raises InvalidParameterValue."""
    scaling = {
        "MaxCapacity": DEFAULT_MAX_CAPACITY,
        "SecondsUntilAutoPause": DEFAULT_AUTO_PAUSE_SECONDS,
        **requested,
    }
    lowest, highest = MAX_CAPACITY_BOUNDS
    if not lowest <= scaling["MaxCapacity"] <= highest or scaling["MaxCapacity"] * 2 % 1:
        raise invalid_parameter_value(f"MaxCapacity must be from {lowest:g} to {highest:g}, in steps of 0.5.")
    if scaling["SecondsUntilAutoPause"] not in AUTO_PAUSE_RANGE:
        raise invalid_parameter_value(
            f"SecondsUntilAutoPause must be from {AUTO_PAUSE_RANGE.start} to {AUTO_PAUSE_RANGE.stop - 1}."
        )
    return cast(BranchScaling, scaling)
