"""Blue/green deployments as documents: the one stored for a new one, and what the API shows of it."""

from __future__ import annotations

from typing import Any

from aurora_lab.emulator.controlplane.metadata.tags import tags_of
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Cluster, find_cluster
from aurora_lab.emulator.controlplane.state.common import find, public
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.region_state import LOWER, RegionState, random_id
from aurora_lab.emulator.controlplane.store import Document, thawed

REPLICA, UPGRADE, INSTANCES = (
    "CREATING_READ_REPLICA_OF_SOURCE",
    "DB_ENGINE_VERSION_UPGRADE",
    "CREATE_DB_INSTANCES_FOR_CLUSTER",
)
"""The tasks, by AWS's names, in their order."""


def new_deployment(region: RegionState, name: str, blue: Cluster, wanted: Document) -> Deployment:
    version = wanted["EngineVersion"]
    tasks = [REPLICA, *([UPGRADE] if version != blue["EngineVersion"] else []), INSTANCES]
    return {
        "BlueGreenDeploymentIdentifier": f"bgd-{random_id(16).lower()}",
        "BlueGreenDeploymentName": name,
        "Tasks": [{"Name": task, "Status": "PENDING"} for task in tasks],
        "Status": "PROVISIONING",
        "CreateTime": region.now(),
        "_lab": {
            "blue": blue["DbClusterResourceId"],
            "green": None,
            "pairs": {},
            "suffix": f"green-{random_id(6, LOWER)}",
            "wanted": wanted,
        },
    }


def show(region: RegionState, deployment: Deployment) -> dict[str, Any]:
    """A deployment in the API's format, with its members' present names."""
    private, status = deployment["_lab"], deployment["Status"]
    clusters = {item["DbClusterResourceId"]: item["DBClusterArn"] for item in region.store.all(CLUSTER)}
    instances = {item["DbiResourceId"]: item["DBInstanceArn"] for item in region.store.all(INSTANCE)}
    arns = clusters | instances
    details = []
    for blue, green in {private["blue"]: private["green"], **private["pairs"]}.items():
        source, target = arns.get(blue), arns.get(green or "")
        missing = "MISSING_SOURCE" if source is None else "MISSING_TARGET" if green and not target else None
        found = {"SourceMember": source, "TargetMember": target, "Status": missing or _of_member(status)}
        details.append({name: value for name, value in found.items() if value})
    members = {"Source": arns.get(private["blue"]), "Target": arns.get(private["green"] or "")}
    return {
        **public(deployment),
        **{name: arn for name, arn in members.items() if arn},
        "SwitchoverDetails": details,
        "TagList": tags_of(region, arn_of(region, deployment)),
    }


def arn_of(region: RegionState, deployment: Deployment) -> str:
    return region.arn("deployment", id_of(deployment))


def get_deployment(region: RegionState, identifier: str) -> Deployment:
    message = f"Blue/green deployment {identifier} not found."
    return find(region.store, BLUE_GREEN, identifier, "BlueGreenDeploymentNotFoundFault", message)


def cluster_of(region: RegionState, resource: str | None) -> Cluster | None:
    found: Cluster | None = thawed(find_cluster(region.store, resource))
    return found


def clusters_of(region: RegionState, deployment: Deployment) -> tuple[Cluster | None, Cluster | None]:
    """The blue cluster and the green one, as far as they are there."""
    private = deployment["_lab"]
    return cluster_of(region, private["blue"]), cluster_of(region, private["green"])


def names_of(region: RegionState, deployment: Deployment) -> dict[str, str]:
    """The clusters' names, for events."""
    blue, green = clusters_of(region, deployment)
    return {
        "blue": blue["DBClusterIdentifier"] if blue else "?",
        "green": green["DBClusterIdentifier"] if green else "?",
    }


def id_of(deployment: Deployment) -> str:
    return deployment["BlueGreenDeploymentIdentifier"]


def _of_member(status: str) -> str:
    return status if status.startswith(("SWITCHOVER", "PROVISIONING")) else "AVAILABLE"
