"""Snapshots, and the ways to a new database from old data: a restore, a clone, and an Aurora replica.

The API's restores create a cluster without instances. The console also creates the writer.
"""

from collections.abc import Callable

from flask import url_for

from aurora_lab.console import catalog
from aurora_lab.console.actions import settings
from aurora_lab.console.actions.base import Outcome, Submit, Target, identifier_param
from aurora_lab.console.actions.network import add_network
from aurora_lab.console.aws import Aws
from aurora_lab.console.cost import add_cost_estimate
from aurora_lab.console.databases import (
    AURORA_POSTGRESQL,
    Database,
    load_databases,
    read_earliest_restorable_time,
    walk,
)
from aurora_lab.console.errors import ConsoleError, NotFoundError
from aurora_lab.console.fields import Checkbox, Choice, LocalTime, Radio, Select, Text, choices
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document

SNAPSHOT_APIS = {
    "cluster": ("db_cluster_snapshot", "DBClusterSnapshotIdentifier"),
    "instance": ("db_snapshot", "DBSnapshotIdentifier"),
}
"""For each kind of source: the noun in operations' names, and the field with a snapshot's name."""
CAPACITY = "ServerlessV2ScalingConfiguration"
DERIVED_NAME_HINT = "This names the writer. The cluster will be named NAME-cluster."
DEFAULTS_NOTE = "The new database gets the default parameter groups, and no deletion protection."

RestoreCluster = Callable[..., Outcome]
"""Takes the operation, the names of the cluster and its writer, and the parameters that name the source."""


def take_snapshot(form: Form, aws: Aws, target: Target) -> Submit:
    form.heading("Take DB snapshot", "Take snapshot", "A manual snapshot is kept until you delete it.")
    if target.args.keys() & {"cluster", "instance"}:
        source = target.database("cluster", "instance")
    else:
        source = _add_source(form, aws)
    noun, name_param = SNAPSHOT_APIS[source.kind]
    taken = (item[name_param] for item in aws.read_all("rds", f"describe_{noun}s"))
    name = form.add(
        Text("name", "Snapshot name", catalog.unused_name(f"{source.identifier}-snapshot", taken))
    )

    def submit() -> Outcome:
        snapshot = {name_param: name}
        aws.call("rds", f"create_{noun}", **identifier_param(source), **snapshot)
        aws.record_wait(f"{noun}_available", **snapshot)
        aws.record_wait(f"db_{source.kind}_available", **identifier_param(source))
        return Outcome(f"Taking the snapshot {name}.", url_for("lists.snapshots"))

    return submit


def delete_snapshot(form: Form, aws: Aws, target: Target) -> Submit:
    kind, snapshot = _find_snapshot(aws, target)
    noun, name_param = SNAPSHOT_APIS[kind]
    name = snapshot[name_param]
    form.deletion_heading(name, "Databases that were restored from this snapshot are not affected.")

    def submit() -> Outcome:
        aws.call("rds", f"delete_{noun}", **{name_param: name})
        aws.record_wait(f"{noun}_deleted", **{name_param: name})
        return Outcome(f"Deleting the snapshot {name}.", url_for("lists.snapshots"))

    return submit


def restore_snapshot(form: Form, aws: Aws, target: Target) -> Submit:
    kind, snapshot = _find_snapshot(aws, target)
    snapshot_name = snapshot[SNAPSHOT_APIS[kind][1]]
    description = f"This creates a new database from {snapshot_name}. The original is not changed."
    form.heading(
        "Restore snapshot", "Restore DB cluster" if kind == "cluster" else "Restore DB instance", description
    )
    form.section("Settings")
    if kind == "instance":
        name = form.add(Text("name", "DB instance identifier"))
        restore_instance = _add_instance_settings(form, aws, snapshot["Engine"], "db.m6g.large")
        source = {"DBInstanceIdentifier": name, "DBSnapshotIdentifier": snapshot_name}
        return lambda: restore_instance("restore_db_instance_from_db_snapshot", name, **source)
    version = catalog.describe_version(aws, snapshot["Engine"], snapshot["EngineVersion"])
    upgrades = [
        item["EngineVersion"] for item in version["ValidUpgradeTarget"] if not item["IsMajorVersionUpgrade"]
    ]
    form.add(Select("cluster.EngineVersion", "Engine version", choices(snapshot["EngineVersion"], *upgrades)))
    name = _add_writer_name(form)
    instance_class = settings.DEFAULT_CLASS
    # A snapshot records no size, so propose that of its cluster, if that still exists.
    for cluster in walk(load_databases(aws)):
        if cluster.document.get("DbClusterResourceId") == snapshot["DbClusterResourceId"]:
            instance_class = _writer_class(cluster)
            snapshot[CAPACITY] = cluster.document.get(CAPACITY)
    restore = _add_cluster_settings(form, aws, snapshot, instance_class)
    source = {"SnapshotIdentifier": snapshot_name, "Engine": snapshot["Engine"]}
    return lambda: restore("restore_db_cluster_from_snapshot", f"{name}-cluster", name, **source)


def create_clone(form: Form, aws: Aws, target: Target) -> Submit:
    cluster = target.database("cluster")
    description = f"The clone shares the pages of {cluster.identifier} until one of the two changes them."
    form.heading("Create clone", "Create clone", description)
    form.section("Settings")
    name = _add_writer_name(form)
    restore = _add_cluster_settings(form, aws, cluster.document, _writer_class(cluster))
    source = {
        "SourceDBClusterIdentifier": cluster.identifier,
        "RestoreType": "copy-on-write",
        "UseLatestRestorableTime": True,
    }
    return lambda: restore("restore_db_cluster_to_point_in_time", f"{name}-cluster", name, **source)


def create_aurora_replica(form: Form, aws: Aws, target: Target) -> Submit:
    source = target.database("instance")
    description = (
        f"This new Aurora cluster follows {source.identifier}, and is read-only until you promote it."
    )
    form.heading("Create Aurora read replica", "Create read replica", description)
    form.section("Settings")
    name = form.add(Text("name", "DB cluster identifier", help="Its instance will be named NAME-instance-1."))
    # Unlike a restored cluster, it gets the region's default port, and not its source's.
    cluster = {"Engine": AURORA_POSTGRESQL, "Port": aws.connection.info.port}
    create = _add_cluster_settings(form, aws, cluster, settings.DEFAULT_CLASS)
    params = {"Engine": AURORA_POSTGRESQL, "ReplicationSourceIdentifier": source.arn}
    return lambda: create("create_db_cluster", name, settings.instance_name(name, 1), **params)


def restore_to_point_in_time(form: Form, aws: Aws, target: Target) -> Submit:
    description = "This creates a new database. The original is not changed."
    form.heading("Restore to point in time", "Restore to point in time", description)
    if "backup" in target.args:
        document = _find_retained_backup(aws, target.name("backup"))
        instance_class = settings.DEFAULT_CLASS
        source = {"SourceDbClusterResourceId": document["DbClusterResourceId"]}
    else:
        database = target.database("cluster", "instance")
        if database.kind == "instance":
            return _restore_instance_to_point_in_time(form, aws, database)
        document = database.document
        instance_class = _writer_class(database)
        source = {"SourceDBClusterIdentifier": database.identifier}
    source |= _add_restore_time(form, aws, document, "RestoreToTime")
    form.section("Settings")
    name = form.add(Text("name", "DB cluster identifier", help="Its writer will be named NAME-instance-1."))
    restore = _add_cluster_settings(form, aws, document, instance_class)
    return lambda: restore(
        "restore_db_cluster_to_point_in_time", name, settings.instance_name(name, 1), **source
    )


def delete_retained_backup(form: Form, aws: Aws, target: Target) -> Submit:
    backup = _find_retained_backup(aws, target.name("backup"))
    name = backup["DBClusterIdentifier"]
    form.deletion_heading(f"the backup of {name}", "You can then no longer restore it to a point in time.")

    def submit() -> Outcome:
        aws.call(
            "rds", "delete_db_cluster_automated_backup", DbClusterResourceId=_capture_resource_id(aws, backup)
        )
        return Outcome(f"Deleting the backup of {name}.", url_for("lists.automated_backups"))

    return submit


def _add_source(form: Form, aws: Aws) -> Database:
    sources = [
        Choice(
            database,
            database.identifier,
            group="DB clusters" if database.kind == "cluster" else "DB instances",
        )
        for database in sorted(walk(load_databases(aws)), key=lambda database: database.kind)
        if database.region == aws.region and (database.kind == "cluster" or database.is_rds_instance)
    ]
    if not sources:
        raise ConsoleError(f"There is no database in {aws.region} to take a snapshot of.")
    source: Database = form.add(Select("source", "Database", sources))
    return source


def _find_snapshot(aws: Aws, target: Target) -> tuple[str, Document]:
    kind = "instance" if target.args.get("kind") == "instance" else "cluster"
    noun, name_param = SNAPSHOT_APIS[kind]
    params = {name_param: target.name("snapshot")}
    for snapshot in aws.read_all("rds", f"describe_{noun}s", **params):
        return kind, snapshot
    raise NotFoundError(f"There is no snapshot {target.name('snapshot')}.")


def _find_retained_backup(aws: Aws, resource_id: str) -> Document:
    for backup in aws.read_all(
        "rds", "describe_db_cluster_automated_backups", DbClusterResourceId=resource_id
    ):
        window = backup.get("RestoreWindow", {})
        return backup | {
            "EarliestRestorableTime": window.get("EarliestTime"),
            "LatestRestorableTime": window.get("LatestTime"),
        }
    raise NotFoundError(f"There is no automated backup {resource_id}.")


def _capture_resource_id(aws: Aws, backup: Document) -> str:
    """Look up a deleted cluster's resource id in the shown code. Several backups may have the same name."""
    operation = "describe_db_cluster_automated_backups"
    params = {"DBClusterIdentifier": backup["DBClusterIdentifier"]}
    ids = [item["DbClusterResourceId"] for item in aws.read_all("rds", operation, **params)]
    path = ("DBClusterAutomatedBackups", ids.index(backup["DbClusterResourceId"]), "DbClusterResourceId")
    return aws.capture("resource_id", path, "rds", operation, **params)


def _writer_class(cluster: Database) -> str:
    classes = (instance.document["DBInstanceClass"] for instance in cluster.children if instance.is_writer)
    return str(next(classes, settings.DEFAULT_CLASS))


def _add_writer_name(form: Form) -> str:
    if not (name := form.add(Text("name", "DB instance identifier", help=DERIVED_NAME_HINT))):
        form.reject("name", "Enter a name.")
    return name


def _add_restore_time(form: Form, aws: Aws, source: Document, param: str) -> Document:
    form.section("Restore time")
    if (latest := source.get("LatestRestorableTime")) is None:
        raise ConsoleError("This database has no automated backup yet, so there is no time to restore it to.")
    form.table(
        ("Earliest restorable time", "Latest restorable time"),
        [(read_earliest_restorable_time(aws, source), latest)],
    )
    options = (
        Choice("latest", "Latest restorable time", "With all changes that have been backed up."),
        Choice("custom", "Custom date and time", "Just before a mistake, for example."),
    )
    if form.add(Radio("time_type", "Point in time", options)) == "latest":
        return {"UseLatestRestorableTime": True}
    hint = "In your browser's time zone. The API and the shown code use UTC."
    return {param: form.add(LocalTime("time", "Date and time", latest, help=hint))}


def _add_cluster_settings(form: Form, aws: Aws, source: Document, instance_class: str) -> RestoreCluster:
    engine = source["Engine"]
    settings.add_class_or_capacity(form, aws, engine, instance_class, source.get(CAPACITY))
    settings.add_storage_type(form, source.get("StorageType") or "aurora")
    form.note(DEFAULTS_NOTE)
    create_network = None
    if not source.get("InternetAccessGatewayEnabled"):
        form.section("Connectivity", is_folded=True)
        create_network = add_network(form, aws, engine)
        settings.add_public_access(form)
    add_cost_estimate(form, form.value("instance.DBInstanceClass"), 1)

    def restore(operation: str, cluster_name: str, writer_name: str, **params: object) -> Outcome:
        cluster = {"DBClusterIdentifier": cluster_name}
        if source.get("IAMDatabaseAuthenticationEnabled"):
            params["EnableIAMDatabaseAuthentication"] = True
        with aws.rollback_on_error() as undo:
            if "SourceDbClusterResourceId" in params:
                params["SourceDbClusterResourceId"] = _capture_resource_id(aws, source)
            if create_network is None:
                params |= {"EnableVPCNetworking": False, "EnableInternetAccessGateway": True}
            else:
                params |= create_network(undo, cluster_name, source["Port"]).params
                if source["Port"] != aws.connection.info.port:
                    # A new security group opens this port, which a clone or a point in time doesn't inherit.
                    params["Port"] = source["Port"]
            aws.call("rds", operation, **cluster, **params, **form.params("cluster"))
            undo("rds", "delete_db_cluster", **cluster, SkipFinalSnapshot=True)
            aws.wait("db_cluster_available", **cluster)
            writer = {"DBInstanceIdentifier": writer_name}
            aws.call(
                "rds", "create_db_instance", **writer, **cluster, Engine=engine, **form.params("instance")
            )
        aws.record_wait("db_instance_available", **writer)
        return Outcome(f"Creating the cluster {cluster_name.lower()} with the writer {writer_name.lower()}.")

    return restore


def _restore_instance_to_point_in_time(form: Form, aws: Aws, database: Database) -> Submit:
    source = {"SourceDBInstanceIdentifier": database.identifier}
    source |= _add_restore_time(form, aws, database.document, "RestoreTime")
    form.section("Settings")
    name = form.add(Text("name", "DB instance identifier"))
    restore = _add_instance_settings(form, aws, database.engine, database.document["DBInstanceClass"])
    return lambda: restore(
        "restore_db_instance_to_point_in_time", name, TargetDBInstanceIdentifier=name, **source
    )


def _add_instance_settings(form: Form, aws: Aws, engine: str, instance_class: str) -> Callable[..., Outcome]:
    settings.add_instance_class(form, aws, engine, instance_class, with_serverless=False)
    form.add(Checkbox("instance.MultiAZ", "Create a standby instance"))
    settings.add_public_access(form)
    form.note(f"{DEFAULTS_NOTE} It is in the default VPC, with the default security group.")

    def restore(operation: str, name: str, **params: object) -> Outcome:
        aws.call("rds", operation, **params, **form.params("instance"))
        aws.record_wait("db_instance_available", DBInstanceIdentifier=name)
        return Outcome(f"Creating the instance {name.lower()}.")

    return restore
