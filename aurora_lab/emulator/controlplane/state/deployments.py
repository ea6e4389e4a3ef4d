"""Blue/green deployments as documents, and what their clusters can't do meanwhile."""

from __future__ import annotations

from typing import Any, Final, TypedDict

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.resources.documents import Cluster, find_cluster
from aurora_lab.emulator.controlplane.resources.shapes import BlueGreenDeployment
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Kind
from aurora_lab.emulator.runtime.versions import parse_version


class DeploymentPrivate(TypedDict, total=False):
    """The lab's own fields of a blue/green deployment."""

    blue: str
    """Resource ids of the two clusters: their names are swapped at a switchover."""
    green: str | None
    pairs: dict[str, str | None]
    """The green instance's resource id by the blue one's."""
    suffix: str
    """The suffix of the green names, as `green-k3x9ab`."""
    wanted: dict[str, Any]
    """What was requested for the green cluster: version and parameter groups."""
    position: int
    """The position in the blue cluster's log up to which the clone has all data."""
    schema: dict[str, str]
    marks: dict[str, dict[str, str]]
    """Fingerprints of the objects that are not replicated, by database, when the deployment began."""
    upgrading: bool
    follows_blue: bool
    switchover: dict[str, Any]
    """A switchover that is under way: its start, its time limit, and the steps that are done."""
    switched: bool
    delete_green: bool


class Deployment(BlueGreenDeployment):
    _lab: DeploymentPrivate


BLUE_GREEN: Final = Kind[Deployment]("BlueGreenDeployment")


def deployment_of(region: RegionState, cluster: Cluster) -> Deployment | None:
    """The deployment that a cluster belongs to, as the blue or as the green one."""
    resource = cluster["DbClusterResourceId"]
    for deployment in region.store.all(BLUE_GREEN):
        if resource in (deployment["_lab"]["blue"], deployment["_lab"]["green"]):
            return deployment
    return None


def check_not_deployed(region: RegionState, cluster: Cluster) -> None:
    """A cluster in a deployment cannot be stopped or started. Raises InvalidDBClusterStateFault."""
    if (deployment := deployment_of(region, cluster)) is not None:
        raise aws_error(
            "InvalidDBClusterStateFault",
            f"DB cluster {cluster['DBClusterIdentifier']} belongs to the blue/green deployment "
            f"{deployment['BlueGreenDeploymentName']}, and can't be stopped or started.",
        )


def green_version(region: RegionState, cluster: Cluster) -> str | None:
    """The engine version of the green cluster that is to succeed this one; None if there is none."""
    deployment = deployment_of(region, cluster)
    if deployment is None or deployment["Status"] == "SWITCHOVER_COMPLETED":
        return None
    private = deployment["_lab"]
    if private["blue"] != cluster["DbClusterResourceId"]:
        return None
    wanted = str(private["wanted"]["EngineVersion"])
    other = find_cluster(region.store, private["green"])
    return wanted if other is None else max(other["EngineVersion"], wanted, key=parse_version)
