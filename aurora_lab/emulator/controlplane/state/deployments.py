"""The documents of blue/green deployments, and the restrictions on their clusters."""

from typing import Final, TypedDict

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.schema.documents import Cluster, find_cluster
from aurora_lab.emulator.controlplane.schema.shapes import BlueGreenDeployment
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import cluster_state_error
from aurora_lab.emulator.controlplane.store import Kind
from aurora_lab.emulator.runtime.versions import parse_version


class DeploymentPrivate(TypedDict, total=False):
    """The emulator's private fields of a blue/green deployment."""

    blue: str
    """The blue cluster's resource id. `blue` and `green` hold ids because a switchover swaps the names."""
    green: str | None
    pairs: dict[str, str | None]
    """Maps each blue instance's resource id to that of its green instance."""
    suffix: str
    """The suffix of the green resources' names, such as `green-k3x9ab`."""
    wanted: Document
    """The engine version and parameter groups requested for the green cluster."""
    position: int
    """The blue cluster's LSN up to which the green cluster, which starts as a clone of it, has all data."""
    schema: dict[str, str]
    marks: dict[str, dict[str, str]]
    """Fingerprints of the objects that aren't replicated, by database, taken when the deployment began."""
    upgrading: bool
    follows_blue: bool
    switchover: Document
    """The switchover in progress: its start time, timeout and completed steps."""
    switched: bool
    delete_green: bool


class Deployment(BlueGreenDeployment):
    _lab: DeploymentPrivate


BLUE_GREEN: Final = Kind[Deployment]("BlueGreenDeployment")


def find_deployment(region: RegionState, cluster: Cluster) -> Deployment | None:
    """Return the deployment in which `cluster` is the blue or the green cluster, if any."""
    resource = cluster["DbClusterResourceId"]
    for deployment in region.store.all(BLUE_GREEN):
        if resource in (deployment["_lab"]["blue"], deployment["_lab"]["green"]):
            return deployment
    return None


def require_no_deployment(region: RegionState, cluster: Cluster) -> None:
    """Raise InvalidDBClusterStateFault if the cluster is in a deployment, and so can't be stopped or started."""
    if (deployment := find_deployment(region, cluster)) is not None:
        raise cluster_state_error(
            cluster,
            f"belongs to the blue/green deployment "
            f"{deployment['BlueGreenDeploymentName']}, and can't be stopped or started.",
        )


def green_engine_version(region: RegionState, cluster: Cluster) -> str | None:
    """Return the engine version of the green cluster that will replace `cluster`, or None if there is none."""
    deployment = find_deployment(region, cluster)
    if deployment is None or deployment["Status"] == "SWITCHOVER_COMPLETED":
        return None
    private = deployment["_lab"]
    if private["blue"] != cluster["DbClusterResourceId"]:
        return None
    requested = str(private["wanted"]["EngineVersion"])
    green = find_cluster(region.store, private["green"])
    return requested if green is None else max(green["EngineVersion"], requested, key=parse_version)
