"""Actions on global databases: add a Region, change the primary, and remove a cluster."""

from aurora_lab.console.actions import settings
from aurora_lab.console.actions.base import (
    Outcome,
    Submit,
    Target,
    identifier_param,
    record_wait_for_value,
    record_wait_until_available,
)
from aurora_lab.console.aws import Aws, aws_regions
from aurora_lab.console.databases import Database, Role
from aurora_lab.console.errors import ConsoleError
from aurora_lab.console.fields import Choice, Radio, Select, Text, choices
from aurora_lab.console.forms import Form

PROPOSED_REGIONS = ("eu-west-1", "us-east-2")
CHANGE_TYPES = (
    Choice(
        "switchover", "Switchover", "For a planned move. It waits for the secondary, so that no data is lost."
    ),
    Choice(
        "failover", "Failover (allow data loss)", "For an outage. What hasn't been replicated yet is lost."
    ),
)


def add_region(form: Form, aws: Aws, target: Target) -> Submit:
    root = target.database("global", "cluster").root
    is_new = root.kind == "cluster"
    members = [root] if is_new else root.children
    if not members or members[0].status == "unreachable":
        raise ConsoleError(f"{root.identifier} has no available primary cluster to replicate from.")
    primary = members[0]
    description = (
        f"This adds a read-only cluster in another Region, which replicates from {primary.identifier}."
    )
    form.heading("Add AWS Region", "Add Region", description)
    form.section("Settings")
    global_name = root.identifier
    if is_new:
        global_name = form.add(
            Text("global_name", "Global database identifier", f"{primary.identifier}-global")
        )
    regions = [name for name in aws_regions() if all(name != member.region for member in members)]
    proposed = next((name for name in PROPOSED_REGIONS if name in regions), None)
    region = form.add(Select("secondary_region", "Secondary Region", choices(*regions), proposed))
    hint = "Its first instance will be named NAME-instance-1."
    name = form.add(Text("name", "DB cluster identifier", f"{primary.identifier}-{region}", help=hint))
    classes = (instance.document["DBInstanceClass"] for instance in primary.children)
    capacity = primary.document.get("ServerlessV2ScalingConfiguration")
    settings.add_class_or_capacity(form, aws, primary.engine, next(classes, settings.DEFAULT_CLASS), capacity)
    settings.add_storage_type(form, primary.document.get("StorageType") or "aurora")
    settings.add_public_access(form)

    def submit() -> Outcome:
        secondary = aws.in_region(region)
        global_param = {"GlobalClusterIdentifier": global_name}
        cluster = {"DBClusterIdentifier": name, "Engine": primary.engine}
        with aws.rollback_on_error() as undo:
            if is_new:
                aws.call(
                    "rds", "create_global_cluster", **global_param, SourceDBClusterIdentifier=primary.arn
                )
                undo("rds", "delete_global_cluster", **global_param)
                undo("rds", "remove_from_global_cluster", **global_param, DbClusterIdentifier=primary.arn)
            params = {"EngineVersion": primary.document["EngineVersion"], **form.params("cluster")}
            if primary.document["StorageEncrypted"]:
                # A key belongs to one Region, so AWS has no default here.
                params["KmsKeyId"] = "alias/aws/rds"
            secondary.call("rds", "create_db_cluster", **cluster, **global_param, **params)
        reader = {"DBInstanceIdentifier": settings.instance_name(name, 1)}
        secondary.call("rds", "create_db_instance", **reader, **cluster, **form.params("instance"))
        secondary.record_wait("db_cluster_available", DBClusterIdentifier=name)
        secondary.record_wait("db_instance_available", **reader)
        return Outcome(f"Adding {region} to the global database {global_name.lower()}.")

    return submit


def change_primary(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("global")
    secondaries = [cluster for cluster in database.children if cluster.role is Role.SECONDARY_CLUSTER]
    if not secondaries:
        raise ConsoleError(f"{database.identifier} has no secondary cluster. Add a Region first.")
    description = f"A secondary cluster of {database.identifier} becomes the primary, and accepts writes."
    form.heading("Switch over or fail over global database", "Confirm", description)
    is_failover = form.is_destructive = form.add(Radio("type", "Type of change", CHANGE_TYPES)) == "failover"
    options = [Choice(cluster, f"{cluster.identifier} ({cluster.region})") for cluster in secondaries]
    successor: Database = form.add(Select("successor", "New primary cluster", options))

    def submit() -> Outcome:
        params = identifier_param(database) | {"TargetDbClusterIdentifier": successor.arn}
        # A failover goes to the new primary's Region, because the old one may be down.
        regional = aws.in_region(successor.region) if is_failover else aws
        if is_failover:
            regional.call("rds", "failover_global_cluster", **params, AllowDataLoss=True)
        else:
            regional.call("rds", "switchover_global_cluster", **params)
        primary = "GlobalClusterMembers[?IsWriter] | [0].DBClusterArn"
        record_wait_for_value(regional, database, primary, successor.arn)
        record_wait_for_value(regional, database, "Status", "available")
        for cluster in [successor] if is_failover else database.children:
            record_wait_until_available(aws, cluster)
        return Outcome(f"{successor.identifier} in {successor.region} is becoming the primary cluster.")

    return submit


def remove_from_global(form: Form, aws: Aws, target: Target) -> Submit:
    cluster = target.database("cluster")
    if (database := cluster.parent) is None:
        raise ConsoleError(f"{cluster.identifier} doesn't belong to a global database.")
    description = "It becomes an independent cluster that accepts writes. You can't add it back."
    form.heading(
        f"Remove {cluster.identifier} from {database.identifier}?", "Remove and promote", description
    )
    form.is_destructive = True

    def submit() -> Outcome:
        aws.call(
            "rds", "remove_from_global_cluster", **identifier_param(database), DbClusterIdentifier=cluster.arn
        )
        record_wait_for_value(aws.in_region(cluster.region), cluster, "GlobalClusterIdentifier", None)
        record_wait_until_available(aws, cluster)
        return Outcome(f"Removing {cluster.identifier} from {database.identifier}.")

    return submit
