"""The actions on the tabs of a database's page: custom endpoints, auto scaling, maintenance, tags and tokens."""

from aurora_lab.console import catalog
from aurora_lab.console.actions import settings
from aurora_lab.console.actions.base import (
    Outcome,
    Submit,
    Target,
    identifier_param,
    record_wait_until_available,
)
from aurora_lab.console.aws import Aws
from aurora_lab.console.context import database_url
from aurora_lab.console.databases import Database
from aurora_lab.console.errors import NotFoundError
from aurora_lab.console.fields import Checkbox, Checkboxes, Choice, Number, Radio, Select, Text, choices
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document
from aurora_lab.models.target_tracking import DEFAULT_COOLDOWN_SECONDS

AUTO_SCALING = "application-autoscaling"
SCALING_METRICS = (
    Choice("RDSReaderAverageCPUUtilization", "Average CPU utilization of Aurora Replicas", "In percent."),
    Choice(
        "RDSReaderAverageDatabaseConnections", "Average connections of Aurora Replicas", "For each reader."
    ),
)
OPT_IN_LABELS = {"immediate": "Apply now", "next-maintenance": "Apply at next maintenance window"}


def create_custom_endpoint(form: Form, aws: Aws, target: Target) -> Submit:
    cluster = target.database("cluster")
    form.heading(
        "Create custom endpoint", "Create endpoint", "It spreads connections over the instances you choose."
    )
    name = form.add(Text("name", "Endpoint name"))
    instances = [instance.identifier for instance in cluster.children]
    members = form.add(Checkboxes("members", "Endpoint members", choices(*instances)))
    includes_future = form.add(Checkbox("future", "Attach future instances added to this cluster"))
    if not members and not includes_future:  # to the API, an empty list means all instances
        form.reject("members", "Choose at least one.")

    def submit() -> Outcome:
        excluded = [instance for instance in instances if instance not in members]
        lists = {"ExcludedMembers": excluded} if includes_future else {"StaticMembers": members}
        params = identifier_param(cluster) | {"DBClusterEndpointIdentifier": name, "EndpointType": "ANY"}
        aws.call(
            "rds", "create_db_cluster_endpoint", **params, **{key: ids for key, ids in lists.items() if ids}
        )
        query = "DBClusterEndpoints[0].Status"
        aws.record_poll("describe_db_cluster_endpoints", query, "available", DBClusterEndpointIdentifier=name)
        return Outcome(f"Creating the custom endpoint {name}.", database_url(cluster))

    return submit


def delete_custom_endpoint(form: Form, aws: Aws, target: Target) -> Submit:
    cluster = target.database("cluster")
    name = target.name("endpoint_name")
    form.deletion_heading(f"the endpoint {name}", "Its host name stops resolving. The instances remain.")

    def submit() -> Outcome:
        aws.call("rds", "delete_db_cluster_endpoint", DBClusterEndpointIdentifier=name)
        return Outcome(f"Deleting the custom endpoint {name}.", database_url(cluster))

    return submit


def scalable_resource(cluster: Database) -> dict[str, str]:
    """Return the parameters that identify a cluster's readers to Application Auto Scaling."""
    return {
        "ServiceNamespace": "rds",
        "ResourceId": f"cluster:{cluster.identifier}",
        "ScalableDimension": "rds:cluster:ReadReplicaCount",
    }


def read_scaling(aws: Aws, cluster: Database) -> tuple[Document, list[Document]]:
    """Return the cluster's scalable target, which is empty if it has none, and its policies."""
    resource = scalable_resource(cluster)
    policies = aws.read_all(AUTO_SCALING, "describe_scaling_policies", **resource)
    params = {"ServiceNamespace": "rds", "ResourceIds": [resource["ResourceId"]]}
    targets = aws.read_all(AUTO_SCALING, "describe_scalable_targets", **params)
    return targets[0] if targets else {}, policies


def put_scaling_policy(form: Form, aws: Aws, target: Target) -> Submit:
    """Add a policy, or edit the one that `?policy=` names."""
    cluster = target.database("cluster")
    name = target.args.get("policy")
    limits, policies = read_scaling(aws, cluster)
    configurations = {
        item["PolicyName"]: item["TargetTrackingScalingPolicyConfiguration"] for item in policies
    }
    if name and name not in configurations:
        raise NotFoundError(f"{cluster.identifier} has no auto scaling policy {name}.")
    current = configurations.get(name, {})
    description = f"Adds and removes readers of {cluster.identifier}, to keep a metric near its target."
    if name:
        form.heading(f"Edit the policy {name}", "Save", description)
    else:
        form.heading("Add Auto Scaling policy", "Add policy", description)
    form.section("Policy details")
    if (proposed := f"{cluster.identifier}-readers") in configurations:
        proposed = catalog.unused_name(proposed, configurations)
    policy_name = name or form.add(Text("name", "Policy name", proposed))
    if not name and policy_name in configurations:  # PutScalingPolicy would replace it
        form.reject(
            "name", "The cluster has a policy with this name. Choose another name, or edit that policy."
        )
    metric = current.get("PredefinedMetricSpecification", {}).get("PredefinedMetricType")
    form.add(
        Radio(
            "policy.PredefinedMetricSpecification.PredefinedMetricType",
            "Target metric",
            SCALING_METRICS,
            metric,
        )
    )
    form.add(Number("policy.TargetValue", "Target value", current.get("TargetValue", 60), 0.1))
    form.section("Additional configuration", is_folded=True)
    for param, label in (("ScaleInCooldown", "Scale in"), ("ScaleOutCooldown", "Scale out")):
        seconds = current.get(param, DEFAULT_COOLDOWN_SECONDS)
        form.add(Number(f"policy.{param}", f"{label} cooldown period (seconds)", seconds))
    form.section("Cluster capacity details", columns=2)
    hint = "In readers. It applies at once, and to all policies of the cluster."
    form.add(Number("limits.MinCapacity", "Minimum capacity", limits.get("MinCapacity", 1), help=hint))
    form.add(Number("limits.MaxCapacity", "Maximum capacity", limits.get("MaxCapacity", 15), help=hint))

    def submit() -> Outcome:
        resource = scalable_resource(cluster)
        with aws.rollback_on_error() as undo:
            aws.call(AUTO_SCALING, "register_scalable_target", **resource, **form.params("limits"))
            if limits:
                previous = {param: limits[param] for param in ("MinCapacity", "MaxCapacity")}
                undo(AUTO_SCALING, "register_scalable_target", **resource, **previous)
            else:
                undo(AUTO_SCALING, "deregister_scalable_target", **resource)
            aws.call(
                AUTO_SCALING,
                "put_scaling_policy",
                PolicyName=policy_name,
                **resource,
                PolicyType="TargetTrackingScaling",
                TargetTrackingScalingPolicyConfiguration=current | form.params("policy"),
            )
        return Outcome(f"Saved the auto scaling policy {policy_name}.", database_url(cluster, "logs"))

    return submit


def delete_scaling_policy(form: Form, aws: Aws, target: Target) -> Submit:
    cluster = target.database("cluster")
    name = target.name("policy")
    form.deletion_heading(
        f"the policy {name}",
        "The readers that it has added remain. The last policy takes the minimum and maximum capacity with it.",
    )

    def submit() -> Outcome:
        aws.call(AUTO_SCALING, "delete_scaling_policy", PolicyName=name, **scalable_resource(cluster))
        if not read_scaling(aws, cluster)[1]:  # the target alone would still enforce its minimum
            aws.call(AUTO_SCALING, "deregister_scalable_target", **scalable_resource(cluster))
        return Outcome(f"Deleted the auto scaling policy {name}.", database_url(cluster, "logs"))

    return submit


def apply_maintenance(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    action = target.name("maintenance")
    form.heading(
        f"Apply {action} to {database.identifier}", "Apply", "The database restarts during maintenance."
    )
    form.note(f"The maintenance window is {database.document['PreferredMaintenanceWindow']} UTC.")
    if version := database.pending.get("EngineVersion"):
        form.note(f"This replaces the pending upgrade to {version}.", is_warning=True)
    options = [Choice(value, label) for value, label in OPT_IN_LABELS.items()]
    opt_in = form.add(Radio("opt_in", "When", options, target.args.get("when")))

    def submit() -> Outcome:
        params = {"ResourceIdentifier": database.arn, "ApplyAction": action, "OptInType": opt_in}
        aws.call("rds", "apply_pending_maintenance_action", **params)
        if opt_in == "immediate":
            query = "length(PendingMaintenanceActions[].PendingMaintenanceActionDetails[?OptInStatus=='immediate'][])"
            aws.record_poll("describe_pending_maintenance_actions", query, 0, ResourceIdentifier=database.arn)
        record_wait_until_available(aws, database)
        verb = "Applying" if opt_in == "immediate" else "Scheduled"
        return Outcome(f"{verb} {action} for {database.identifier}.", database_url(database, "maintenance"))

    return submit


def manage_tags(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    form.heading(f"Manage tags of {database.identifier}", "Save changes", "To remove a tag, clear its key.")
    form.section(columns=2)
    # Only what the user has changed on the page is sent. Someone else may have changed other tags since it was loaded.
    shown = _shown_tags(form)
    if shown is None:
        shown = database.document.get("TagList", [])
    tags = settings.add_tags(form, shown)

    def submit() -> Outcome:
        if changed := [tag for tag in tags if tag not in shown]:
            aws.call("rds", "add_tags_to_resource", ResourceName=database.arn, Tags=changed)
        keys = {tag["Key"] for tag in tags}
        if removed := [tag["Key"] for tag in shown if tag["Key"] not in keys]:
            aws.call("rds", "remove_tags_from_resource", ResourceName=database.arn, TagKeys=removed)
        message = f"Saved the tags of {database.identifier}." if changed or removed else "No tag has changed."
        return Outcome(message, database_url(database, "tags"))

    return submit


def _shown_tags(form: Form) -> list[Document] | None:
    """Return the tags that the page was loaded with, or None if it is being loaded now."""
    if form.shown_default("tag_key_0") is None:
        return None
    tags: list[Document] = []
    while key := form.shown_default(f"tag_key_{len(tags)}"):
        tags.append({"Key": key, "Value": form.shown_default(f"tag_value_{len(tags)}") or ""})
    return tags


def get_token(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    description = "Use the token as the password. It is valid for 15 minutes, for this endpoint and user."
    form.heading("Get token", "Get token", description)
    document = database.document
    if database.kind == "cluster":
        hosts = [document["Endpoint"], document["ReaderEndpoint"]]
        port = document["Port"]
    elif "Endpoint" in document:
        hosts = [document["Endpoint"]["Address"]]
        port = document["Endpoint"]["Port"]
    else:
        raise NotFoundError(f"{database.identifier} has no endpoint yet.")
    host = form.add(Select("host", "Endpoint", choices(*hosts)))
    username = form.add(Text("username", "Database user", document["MasterUsername"]))

    def submit() -> Outcome:
        credentials = {"username": username, "token": aws.auth_token(host, port, username)}
        return Outcome("The token is valid for 15 minutes.", database_url(database), credentials)

    return submit
