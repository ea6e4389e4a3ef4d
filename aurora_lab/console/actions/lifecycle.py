"""Actions on a running database: add a reader, fail over, reboot, stop, start, promote and delete."""

from itertools import count

from aurora_lab.console import catalog
from aurora_lab.console.actions import settings
from aurora_lab.console.actions.base import (
    Outcome,
    Submit,
    Target,
    add_delete_confirmation,
    identifier_param,
    record_wait_for_value,
    record_wait_until_available,
)
from aurora_lab.console.aws import Aws
from aurora_lab.console.databases import SERVERLESS_CLASS, Database, Role
from aurora_lab.console.errors import ConsoleError
from aurora_lab.console.fields import Checkbox, Text
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document

NO_INSTANCE_MESSAGE = (
    "The console can't add an instance to a cluster that has none. Use `aws rds create-db-instance` instead."
)


def add_reader(form: Form, aws: Aws, target: Target) -> Submit:
    cluster = target.database("cluster")
    if not cluster.children:
        raise ConsoleError(NO_INSTANCE_MESSAGE)
    source = next((instance for instance in cluster.children if instance.is_writer), cluster.children[0])
    form.heading(
        "Add reader",
        "Add reader",
        f"This adds a read-only instance to {cluster.identifier}.",
    )
    form.section("Settings")
    taken = {instance.identifier for instance in cluster.children}
    names = (settings.instance_name(cluster.identifier, number) for number in count(1))
    default_name = next(name for name in names if name not in taken)
    form.add(Text("instance.DBInstanceIdentifier", "DB instance identifier", default_name))
    instance_class = settings.add_instance_class(
        form, aws, cluster.engine, source.document["DBInstanceClass"]
    )
    if instance_class == SERVERLESS_CLASS and "ServerlessV2ScalingConfiguration" not in cluster.document:
        settings.add_capacity(form)
        form.note("This sets the capacity range of the whole cluster, at once.")
    form.section("Connectivity")
    settings.add_zone(form, aws, cluster.engine)
    if not cluster.has_gateway:
        settings.add_public_access(form, source.document["PubliclyAccessible"])
    form.section("Additional configuration")
    settings.add_priority(form, "Priority")
    version = catalog.describe_version(aws, cluster.engine, cluster.document["EngineVersion"])
    settings.add_parameter_group(form, aws, "instance", version)
    form.add(Checkbox("instance.EnablePerformanceInsights", "Enable Performance Insights", True))
    if not cluster.document.get("MonitoringInterval"):  # otherwise the cluster's setting applies
        settings.add_enhanced_monitoring(form, False)

    def submit() -> Outcome:
        settings.set_capacity(form, aws, cluster)
        with aws.rollback_on_error() as undo:
            params = identifier_param(cluster) | {"Engine": cluster.engine} | form.params("instance")
            params |= settings.prepare_monitoring(form, aws, undo)
            name = aws.call("rds", "create_db_instance", **params)["DBInstance"]["DBInstanceIdentifier"]
        aws.record_wait("db_instance_available", DBInstanceIdentifier=name)
        return Outcome(f"Adding the reader {name} to {cluster.identifier}.")

    return submit


def failover(form: Form, aws: Aws, target: Target) -> Submit:
    instance = target.database("instance")
    if (cluster := instance.cluster) is None:
        raise ConsoleError(
            f"{instance.identifier} is not in a cluster. To fail over to its standby, use Reboot."
        )
    successor = "The reader with the lowest tier" if instance.is_writer else instance.identifier
    description = f"{successor} becomes the writer. Open connections to the cluster may be closed."
    form.heading(f"Fail over {cluster.identifier}?", "Failover", description)

    def submit() -> Outcome:
        params = {} if instance.is_writer else {"TargetDBInstanceIdentifier": instance.identifier}
        aws.call("rds", "failover_db_cluster", **identifier_param(cluster), **params)
        writer = "DBClusterMembers[?IsClusterWriter] | [0].DBInstanceIdentifier"
        record_wait_for_value(aws, cluster, writer, instance.identifier, until_changed=instance.is_writer)
        record_wait_until_available(aws, cluster)
        return Outcome(f"Failing over {cluster.identifier}.")

    return submit


def reboot(form: Form, aws: Aws, target: Target) -> Submit:
    instance = target.database("instance")
    description = (
        "Its connections are closed, and parameters that are pending a reboot take effect. "
        "Changes that wait for the maintenance window stay pending."
    )
    form.heading(f"Reboot {instance.identifier}?", "Reboot", description)
    has_standby = instance.is_rds_instance and instance.document["MultiAZ"]
    fails_over = has_standby and form.add(
        Checkbox("failover", "Reboot with failover", help="The standby takes over.")
    )

    def submit() -> Outcome:
        params = {"ForceFailover": True} if fails_over else {}
        aws.call("rds", "reboot_db_instance", **identifier_param(instance), **params)
        record_wait_until_available(aws, instance)
        return Outcome(f"Rebooting {instance.identifier}.")

    return submit


def stop(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    description = "While it is stopped, you pay for storage and backups, but not for instances."
    form.heading(f"Stop {database.identifier} temporarily?", "Stop temporarily", description)
    if not form.add(Checkbox("acknowledgement", "I understand that it starts again by itself after 7 days")):
        form.reject("acknowledgement", "Select this to continue.")

    def submit() -> Outcome:
        aws.call("rds", f"stop_db_{database.kind}", **identifier_param(database))
        status = "Status" if database.kind == "cluster" else "DBInstanceStatus"
        record_wait_for_value(aws, database, status, "stopped")
        return Outcome(f"Stopping {database.identifier}.")

    return submit


def start(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    form.heading(f"Start {database.identifier}?", "Start", "Its endpoints and its data are as they were.")

    def submit() -> Outcome:
        aws.call("rds", f"start_db_{database.kind}", **identifier_param(database))
        record_wait_until_available(aws, database)
        return Outcome(f"Starting {database.identifier}.")

    return submit


def create_read_replica(form: Form, aws: Aws, target: Target) -> Submit:
    source = target.database("instance")
    description = (
        f"The replica gets its own copy of the data of {source.identifier}, and then follows its WAL."
    )
    form.heading("Create read replica", "Create read replica", description)
    name = catalog.unused_name(
        f"{source.identifier}-replica", (replica.identifier for replica in source.children)
    )
    form.add(Text("instance.DBInstanceIdentifier", "DB instance identifier", name))
    settings.add_instance_class(
        form, aws, source.engine, source.document["DBInstanceClass"], with_serverless=False
    )
    settings.add_zone(form, aws, source.engine)

    def submit() -> Outcome:
        params = form.params("instance") | {"SourceDBInstanceIdentifier": source.identifier}
        replica = aws.call("rds", "create_db_instance_read_replica", **params)["DBInstance"]
        name = replica["DBInstanceIdentifier"]
        aws.record_wait("db_instance_available", DBInstanceIdentifier=name)
        record_wait_until_available(aws, source)
        return Outcome(f"Creating the read replica {name}.")

    return submit


def promote(form: Form, aws: Aws, target: Target) -> Submit:
    replica = target.database("cluster", "instance")
    operation, source_field = (
        ("promote_read_replica_db_cluster", "ReplicationSourceIdentifier")
        if replica.kind == "cluster"
        else ("promote_read_replica", "ReadReplicaSourceDBInstanceIdentifier")
    )
    description = "It stops replicating and accepts writes. You can't make it a replica again."
    form.heading(f"Promote {replica.identifier}?", "Promote", description)

    def submit() -> Outcome:
        aws.call("rds", operation, **identifier_param(replica))
        record_wait_for_value(aws, replica, source_field, None)
        record_wait_until_available(aws, replica)
        return Outcome(f"Promoting {replica.identifier}.")

    return submit


def delete(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("global", "cluster", "instance")
    form.deletion_heading(database.identifier, _deletion_consequence(database))
    params: Document = dict(identifier_param(database))
    if database.kind == "cluster" or database.is_rds_instance:
        params |= _add_backup_choices(form, database)
    add_delete_confirmation(form)

    def submit() -> Outcome:
        if database.kind == "global":
            aws.call("rds", "delete_global_cluster", **params)
        else:
            aws.call("rds", f"delete_db_{database.kind}", **params)
            aws.record_wait(f"db_{database.kind}_deleted", **identifier_param(database))
        if database.is_writer and database.parent is not None and len(database.parent.children) > 1:
            aws.record_wait("db_cluster_available", **identifier_param(database.parent))
        return Outcome(f"Deleting {database.identifier}.")

    return submit


def _deletion_consequence(database: Database) -> str:
    if database.kind == "global":
        return "A global database can be deleted once all its clusters have been removed from it."
    if database.kind == "cluster":
        return "This deletes the volume with all its data. Delete the cluster's instances first."
    if database.is_rds_instance:
        return "This deletes the instance with all its data and its automated backups. Its read replicas are promoted."
    return "This deletes only the instance. The cluster and its data remain. A writer with readers fails over first."


def _add_backup_choices(form: Form, database: Database) -> Document:
    params: Document = {"SkipFinalSnapshot": True}
    if database.role is not Role.REPLICA and form.add(
        Checkbox("final_snapshot", "Create final snapshot?", True)
    ):
        name = form.add(
            Text("final_snapshot_name", "Final snapshot name", f"{database.identifier}-final-snapshot")
        )
        params = {"FinalDBSnapshotIdentifier": name}
    hint = "Lets you restore to a point in time until the retention period has passed."
    if database.kind == "cluster" and form.add(
        Checkbox("retain_backups", "Retain automated backups", help=hint)
    ):
        params["DeleteAutomatedBackups"] = False
    return params
