"""Builds and looks up the documents of blue/green deployments, and formats them for API responses."""

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_value
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Cluster, find_cluster
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags
from aurora_lab.emulator.controlplane.state.common import public_fields, require_document
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.identity import LOWERCASE_ALNUM, random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, mutable_copy

# AWS's names for the provisioning tasks, in the order in which they run.
CLONE_TASK = "CREATING_READ_REPLICA_OF_SOURCE"
UPGRADE_TASK = "DB_ENGINE_VERSION_UPGRADE"
INSTANCES_TASK = "CREATE_DB_INSTANCES_FOR_CLUSTER"

SWITCHABLE_STATUSES = ("AVAILABLE", "SWITCHOVER_FAILED")


def build_deployment(region: RegionState, name: str, blue: Cluster, green_spec: Document) -> Deployment:
    """Build the document of a new deployment. `green_spec` has the green cluster's version and parameter groups."""
    version = green_spec["EngineVersion"]
    tasks = [CLONE_TASK, *([UPGRADE_TASK] if version != blue["EngineVersion"] else []), INSTANCES_TASK]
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
            "suffix": f"green-{random_id(6, LOWERCASE_ALNUM)}",
            "wanted": green_spec,
        },
    }


def format_deployment(region: RegionState, deployment: Deployment) -> Document:
    """Return a deployment in the API's format, with the current ARNs of its members."""
    private = deployment["_lab"]
    clusters = {item["DbClusterResourceId"]: item["DBClusterArn"] for item in region.store.all(CLUSTER)}
    instances = {item["DbiResourceId"]: item["DBInstanceArn"] for item in region.store.all(INSTANCE)}
    arns = clusters | instances
    details = []
    for blue, green in {private["blue"]: private["green"], **private["pairs"]}.items():
        source = arns.get(blue)
        target = arns.get(green or "")
        member_status = _member_status(deployment["Status"])
        if source is None:
            member_status = "MISSING_SOURCE"
        elif green and not target:
            member_status = "MISSING_TARGET"
        detail = {"SourceMember": source, "TargetMember": target, "Status": member_status}
        details.append({name: value for name, value in detail.items() if value})
    members = {"Source": arns.get(private["blue"]), "Target": arns.get(private["green"] or "")}
    return {
        **public_fields(deployment),
        **{name: arn for name, arn in members.items() if arn},
        "SwitchoverDetails": details,
        "TagList": list_tags(region, deployment_arn(region, deployment)),
    }


def deployment_arn(region: RegionState, deployment: Deployment) -> str:
    return region.arn("deployment", deployment_id(deployment))


def get_deployment(region: RegionState, identifier: str) -> Deployment:
    if not identifier.lower().startswith("bgd-"):
        raise invalid_parameter_value(f"Invalid blue-green deployment identifier: {identifier}").with_advice(
            "Use the deployment's BlueGreenDeploymentIdentifier, which starts with `bgd-`, and not its name."
        )
    message = f"Blue Green Deployment '{identifier}' doesn't exist."
    return require_document(region.store, BLUE_GREEN, identifier, "BlueGreenDeploymentNotFoundFault", message)


def load_cluster(region: RegionState, resource_id: str | None) -> Cluster | None:
    """Return a mutable copy of the cluster with this resource id, or None."""
    cluster: Cluster | None = mutable_copy(find_cluster(region.store, resource_id))
    return cluster


def blue_and_green_clusters(
    region: RegionState, deployment: Deployment
) -> tuple[Cluster | None, Cluster | None]:
    """Return the blue and green clusters. A cluster that doesn't exist is returned as None."""
    private = deployment["_lab"]
    return load_cluster(region, private["blue"]), load_cluster(region, private["green"])


def emit_deployment_event(region: RegionState, event_id: str, deployment: Deployment, **values: str) -> None:
    """Emit an event of the deployment. `blue` and `green` in its text default to the clusters' current names."""
    for color, cluster in zip(("blue", "green"), blue_and_green_clusters(region, deployment), strict=True):
        values.setdefault(color, cluster["DBClusterIdentifier"] if cluster else "?")
    emit_rds_event(region, event_id, deployment_id(deployment), **values)


def set_deployment_status(deployment: Deployment, status: str, details: str = "") -> None:
    """Set the status and its details, and drop the record of any switchover."""
    deployment["Status"] = status
    deployment.pop("StatusDetails", None)
    if details:
        deployment["StatusDetails"] = details
    deployment["_lab"].pop("switchover", None)


def deployment_id(deployment: Deployment) -> str:
    return deployment["BlueGreenDeploymentIdentifier"]


def _member_status(deployment_status: str) -> str:
    return deployment_status if deployment_status.startswith(("SWITCHOVER", "PROVISIONING")) else "AVAILABLE"
