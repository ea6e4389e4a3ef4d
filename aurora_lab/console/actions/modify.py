"""Modify: the settings of a cluster or an instance, filled in. Only the changed ones are sent."""

from collections.abc import Callable

from aurora_lab.console import catalog
from aurora_lab.console.actions import network, query, settings
from aurora_lab.console.actions.base import Outcome, Submit, Target, identifier_param, record_wait_for_value
from aurora_lab.console.aws import Aws
from aurora_lab.console.databases import SERVERLESS_CLASS, Database, Role
from aurora_lab.console.errors import ConsoleError
from aurora_lab.console.fields import Checkbox, Checkboxes, Choice, Number, Radio, Select, Text, choices
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document

SCHEDULES = (
    Choice(
        False,
        "Apply during the next maintenance window",
        "The summary says which changes wait. Others, such as a password, apply at once.",
    ),
    Choice(True, "Apply immediately", "This also applies earlier changes that are still pending."),
)
RESULT_FIELDS = {
    "AllocatedStorage": "AllocatedStorage",
    "DBClusterParameterGroupName": "DBClusterParameterGroup",
    "DBInstanceClass": "DBInstanceClass",
    "DBParameterGroupName": "DBParameterGroups[0].DBParameterGroupName",
    "DBPortNumber": "Endpoint.Port",
    "EnableIAMDatabaseAuthentication": "IAMDatabaseAuthenticationEnabled",
    "EnablePerformanceInsights": "PerformanceInsightsEnabled",
    "EngineVersion": "EngineVersion",
    "MultiAZ": "MultiAZ",
    "Port": "Port",
    "PubliclyAccessible": "PubliclyAccessible",
    "StorageType": 'StorageType || `"aurora"`',
}
"""Where a description shows each setting that takes time to apply. Aurora Standard has no `StorageType`."""
UNSCHEDULED_PARAMS = {"DBPortNumber", "EnablePerformanceInsights", "PubliclyAccessible"}
"""The settings in RESULT_FIELDS that never wait for the maintenance window."""
DEFERRED = {
    "AllocatedStorage",
    "DBClusterIdentifier",
    "DBInstanceClass",
    "DBInstanceIdentifier",
    "EngineVersion",
    "MultiAZ",
}
"""The settings that wait for the maintenance window, by their name in `PendingModifiedValues`."""
CLUSTER_GROUP = "DBClusterParameterGroupName"
PASSWORD_EFFECT = "The query editor's login gets it, too. A proxy's secret keeps the old one."
CAPACITY_EFFECT = (
    "It is the whole cluster's. A serverless instance's max_connections follows at its next reboot."
)
EFFECTS = {
    "AutoMinorVersionUpgrade": "A cluster has it if all its instances do.",
    "DatabaseInsightsMode": "Advanced turns on Performance Insights, and keeps its data for 465 days.",
    "DBClusterIdentifier": "The endpoints change. To use the Data API again, turn it off and on.",
    "DBInstanceClass": "The instance restarts.",
    "DBInstanceIdentifier": "The instance restarts, and its endpoint changes.",
    "DBPortNumber": "The instance restarts.",
    "EnablePerformanceInsights": "A cluster passes it on to its instances.",
    "EngineVersion": "All instances restart. A major version also replaces the parameter groups.",
    "MaxCapacity": CAPACITY_EFFECT,
    "MinCapacity": CAPACITY_EFFECT,
    "Port": "All instances restart.",
    "StorageType": "You can switch to I/O-Optimized once in 30 days.",
    "enhanced_monitoring": "It uses the IAM role rds-monitoring-role, created if missing. Instances inherit it.",
    "generate_password": PASSWORD_EFFECT,
    "password": PASSWORD_EFFECT,
}
"""What else a change does, for the summary."""

ExtraParams = Callable[[], Document]
"""Returns the parameters for changes that don't map to one parameter each. It may record lookups."""


def modify(form: Form, aws: Aws, target: Target) -> Submit:
    database = target.database("cluster", "instance")
    is_cluster = database.kind == "cluster"
    scope = database.kind
    submit_label = "Modify cluster" if is_cluster else "Modify DB instance"
    form.heading(f"Modify DB {scope}: {database.identifier}", submit_label)
    form.section("Settings")
    new_name_param = "NewDBClusterIdentifier" if is_cluster else "NewDBInstanceIdentifier"
    hint = "A new name also changes the endpoints."
    form.add(Text(f"{scope}.{new_name_param}", f"DB {scope} identifier", database.identifier, help=hint))
    extras = _add_database_settings(form, aws, database) if is_cluster or database.is_rds_instance else []
    if not is_cluster:
        extras += _add_instance_settings(form, aws, database)
    for bound in form.changes:
        if bound.value == "" and bound.field.name.startswith(f"{scope}."):
            form.reject(bound.field.name, "Enter a value.")
    changes = form.changes
    form.summary = []
    form.section()
    only_pending = bool(database.pending) and not changes
    is_immediate = form.add(Radio("apply_immediately", "When to apply modifications", SCHEDULES, False))
    message = _summarize(form, database, is_immediate=is_immediate)

    def submit() -> Outcome:
        if not changes and not (only_pending and is_immediate):
            raise ConsoleError("You haven't changed anything.")
        if not is_cluster and database.parent is not None:
            settings.set_capacity(form, aws, database.parent)
        params = form.params(scope, only_changed=True)
        for extra in extras:
            params |= extra()
        # This goes first, because it needs the ARN with the old name, and an available cluster.
        if form.is_changed("data_api"):
            operation = "enable_http_endpoint" if form.value("data_api") else "disable_http_endpoint"
            aws.call("rds", operation, ResourceArn=database.arn)
        if params or is_immediate:
            aws.call(
                "rds",
                f"modify_db_{scope}",
                **identifier_param(database),
                **params,
                ApplyImmediately=is_immediate,
            )
        name = params.get(new_name_param, database.identifier) if is_immediate else database.identifier
        if name != database.identifier:
            # Poll with a filter, because describing the new identifier would fail until the rename is done.
            filters = [{"Name": f"db-{scope}-id", "Values": [name.lower()]}]
            aws.record_poll(f"describe_db_{scope}s", f"length(DB{scope.title()}s)", 1, Filters=filters)
        else:
            for param, value in (database.pending | params).items():
                if param in (RESULT_FIELDS if is_immediate else UNSCHEDULED_PARAMS):
                    record_wait_for_value(aws, database, RESULT_FIELDS[param], value)
            if "MasterUserPassword" in params:
                record_wait_for_value(aws, database, "PendingModifiedValues.MasterUserPassword", None)
        aws.record_wait(f"db_{scope}_available", **dict.fromkeys(identifier_param(database), name))
        if is_cluster:
            for instance in database.children:
                aws.record_wait("db_instance_available", **identifier_param(instance))
        username = database.document["MasterUsername"]
        password = params.get("MasterUserPassword", "")
        query.update_stored_login(aws, database, username, password)
        credentials = settings.generated_credentials(form, username, password)
        return Outcome(message, credentials=credentials)

    return submit


def _summarize(form: Form, database: Database, *, is_immediate: bool) -> str:
    """Fill the summary with the new and the pending changes, and when each takes effect. Return the banner's text."""
    document = database.document
    fields = {name.rpartition(".")[2].removeprefix("New"): bound for name, bound in form.fields.items()}
    changes = {
        name: (
            bound.field.label,
            bound.previous or bound.field.describe(bound.field.initial()),
            bound.field.describe(bound.raw),
        )
        for name, bound in fields.items()
        if bound.is_changed and name not in ("password_confirmation", "apply_immediately")
    }
    pending = {
        name: (f"{fields[name].field.label if name in fields else name} (pending)", document.get(name), value)
        for name, value in database.pending.items()
        if name not in changes
    }
    deferred = DEFERRED | pending.keys()
    if 0 in (document["BackupRetentionPeriod"], form.value("instance.BackupRetentionPeriod")):
        deferred.add("BackupRetentionPeriod")  # turning backups on or off
    if CLUSTER_GROUP in changes and fields[CLUSTER_GROUP].previous:
        deferred.add(CLUSTER_GROUP)  # it comes with the major version
    window = f"the next maintenance window ({fields['PreferredMaintenanceWindow'].value} UTC)"
    form.summary = []
    sentences = []
    for name, row in (changes | pending).items():
        when = "At once."
        if name in deferred:
            if not is_immediate:
                when = f"In {window}."
                sentences.append(f"{row[0]} waits for {window}.")
        elif name.endswith("ParameterGroupName"):
            when = "At each instance's next reboot, which is up to you."
            sentences.append(f"{row[0]} waits for a reboot.")
        form.summary.append((*row, f"{when} {EFFECTS.get(name, '')}"))
    verb = "Modifying" if len(sentences) < len(form.summary) else "Saved the changes to"
    return " ".join((f"{verb} {database.identifier}.", *sentences))


def _add_database_settings(form: Form, aws: Aws, database: Database) -> list[ExtraParams]:
    """Add the settings that belong to a cluster in Aurora, and to the instance in plain RDS."""
    document = database.document
    scope = database.kind
    version, upgrade = _add_version(form, aws, database)
    extras = [upgrade]
    if not database.has_gateway and "MasterUserSecret" not in document and database.role is not Role.REPLICA:
        password = settings.add_password(form, database.engine, "New master password")
        extras.append(lambda: {"MasterUserPassword": password} if password else {})
    if scope == "cluster":
        form.section("Capacity and storage")
        if capacity := document.get("ServerlessV2ScalingConfiguration"):
            settings.add_capacity(form, capacity)
        settings.add_storage_type(form, document.get("StorageType") or "aurora")
    form.section("Connectivity")
    if not database.has_gateway:
        extras.append(_add_security_groups(form, aws, database))
        port_param = "Port" if scope == "cluster" else "DBPortNumber"
        if port := database.port:
            form.add(Number(f"{scope}.{port_param}", "Database port", port))
        is_on = document["IAMDatabaseAuthenticationEnabled"]
        form.add(Checkbox(f"{scope}.EnableIAMDatabaseAuthentication", "IAM database authentication", is_on))
    if scope == "cluster":
        form.add(Checkbox("data_api", "Enable the RDS Data API", document.get("HttpEndpointEnabled", False)))
        extras.append(_add_monitoring(form, aws, database))
    form.section("Additional configuration")
    if scope == "cluster":
        settings.add_parameter_group(form, aws, "cluster", version, document["DBClusterParameterGroup"])
        if upgrade():  # a major version needs a group of its own family
            form.mark_changed("cluster.DBClusterParameterGroupName", document["DBClusterParameterGroup"])
    extras.append(_add_log_exports(form, document, version))
    form.add(
        Number(f"{scope}.BackupRetentionPeriod", "Retention period (days)", document["BackupRetentionPeriod"])
    )
    form.add(Text(f"{scope}.PreferredBackupWindow", "Backup window (UTC)", document["PreferredBackupWindow"]))
    form.add(
        Checkbox(f"{scope}.CopyTagsToSnapshot", "Copy tags to snapshots", document["CopyTagsToSnapshot"])
    )
    if scope == "cluster":
        _add_maintenance(form, database)
    form.add(
        Checkbox(f"{scope}.DeletionProtection", "Enable deletion protection", document["DeletionProtection"])
    )
    return extras


def _add_instance_settings(form: Form, aws: Aws, instance: Database) -> list[ExtraParams]:
    document = instance.document
    cluster = instance.cluster
    form.section("Instance configuration")
    instance_class = settings.add_instance_class(
        form, aws, instance.engine, document["DBInstanceClass"], with_serverless=cluster is not None
    )
    if cluster is None:
        form.add(Number("instance.AllocatedStorage", "Allocated storage (GiB)", document["AllocatedStorage"]))
        form.add(Checkbox("instance.MultiAZ", "Multi-AZ deployment", document["MultiAZ"]))
    else:
        if instance_class == SERVERLESS_CLASS and "ServerlessV2ScalingConfiguration" not in cluster.document:
            settings.add_capacity(form)
            for name in settings.DEFAULT_CAPACITY:
                form.mark_changed(f"cluster.ServerlessV2ScalingConfiguration.{name}", "–")
        settings.add_priority(form, "Failover priority", document["PromotionTier"])
    if not instance.has_gateway:
        settings.add_public_access(form, document["PubliclyAccessible"])
    version = catalog.describe_version(aws, instance.engine, document["EngineVersion"])
    group = document["DBParameterGroups"][0]["DBParameterGroupName"]
    settings.add_parameter_group(form, aws, "instance", version, group)
    monitoring = _add_monitoring(form, aws, instance)
    form.section("Maintenance")
    _add_maintenance(form, instance)
    return [monitoring]


def _add_monitoring(form: Form, aws: Aws, database: Database) -> ExtraParams:
    """An Aurora instance gets only the settings that its cluster doesn't impose."""
    document = database.document
    scope = database.kind
    owner = database.owner_document
    form.section("Monitoring")
    mode = owner.get("DatabaseInsightsMode", "standard")
    if owner is document:
        mode = settings.add_insights_mode(form, scope, mode)
    if mode == "standard":
        is_on = document.get("PerformanceInsightsEnabled", False)
        form.add(Checkbox(f"{scope}.EnablePerformanceInsights", "Enable Performance Insights", is_on))
    if owner is document or not owner.get("MonitoringInterval"):
        settings.add_enhanced_monitoring(form, bool(document.get("MonitoringInterval")))

    def params() -> Document:
        becomes_advanced = mode == "advanced" and form.is_changed(f"{scope}.DatabaseInsightsMode")
        insights = settings.ADVANCED_INSIGHTS_PARAMS if becomes_advanced else {}
        if not form.is_changed("enhanced_monitoring"):
            return insights
        with aws.rollback_on_error() as undo:
            return insights | (settings.prepare_monitoring(form, aws, undo) or {"MonitoringInterval": 0})

    return params


def _add_version(form: Form, aws: Aws, database: Database) -> tuple[Document, ExtraParams]:
    """Return the description of the chosen version, and the parameter that a major upgrade needs."""
    current = database.document["EngineVersion"]
    upgrades = catalog.describe_version(aws, database.engine, current)["ValidUpgradeTarget"]
    is_major = {item["EngineVersion"]: item["IsMajorVersionUpgrade"] for item in upgrades}
    hint = "The lab downloads a version when you first submit it, which can take minutes."
    chosen = form.add(
        Select(f"{database.kind}.EngineVersion", "Engine version", choices(current, *is_major), help=hint)
    )
    params = {"AllowMajorVersionUpgrade": True} if is_major.get(chosen) else {}
    return catalog.describe_version(aws, database.engine, chosen), lambda: params


def _add_security_groups(form: Form, aws: Aws, database: Database) -> ExtraParams:
    subnet_group = network.read_subnet_group(aws, database.document)
    groups = network.read_security_groups(aws, subnet_group["VpcId"])
    ids = {group["VpcSecurityGroupId"] for group in database.document["VpcSecurityGroups"]}
    current = [name for name, group in groups.items() if group["GroupId"] in ids]
    names = form.add(Checkboxes("security_groups", "Security groups", choices(*groups), current))
    if form.is_changed("security_groups") and not names:
        form.reject("security_groups", "Choose at least one.")

    def params() -> Document:
        if not form.is_changed("security_groups"):
            return {}
        return {
            "VpcSecurityGroupIds": network.capture_group_ids(
                aws, names, network.vpc_reference(aws, subnet_group)
            )
        }

    return params


def _add_log_exports(form: Form, document: Document, version: Document) -> ExtraParams:
    current = document.get("EnabledCloudwatchLogsExports", [])
    chosen = form.add(
        Checkboxes("log_exports", "Log exports", choices(*version["ExportableLogTypes"]), current)
    )
    changes = {
        "EnableLogTypes": [name for name in chosen if name not in current],
        "DisableLogTypes": [name for name in current if name not in chosen],
    }
    configuration = {key: names for key, names in changes.items() if names}
    return lambda: (
        {"CloudwatchLogsExportConfiguration": configuration} if form.is_changed("log_exports") else {}
    )


def _add_maintenance(form: Form, database: Database) -> None:
    document = database.document
    scope = database.kind
    is_on = document.get("AutoMinorVersionUpgrade", False)
    form.add(Checkbox(f"{scope}.AutoMinorVersionUpgrade", "Enable auto minor version upgrade", is_on))
    window = document["PreferredMaintenanceWindow"]
    form.add(Text(f"{scope}.PreferredMaintenanceWindow", "Maintenance window (UTC)", window))
