"""Create database, with express configuration, Easy create or full configuration.

Easy create is the full form with most of its fields preset.
"""

from dataclasses import dataclass
from functools import partial

from aurora_lab.console import catalog
from aurora_lab.console.actions import settings
from aurora_lab.console.actions.base import Outcome, Submit, Target
from aurora_lab.console.actions.network import CreateNetwork, Network, add_network
from aurora_lab.console.actions.proxies import create_proxy
from aurora_lab.console.aws import Aws
from aurora_lab.console.cost import add_cost_estimate
from aurora_lab.console.databases import (
    AURORA_MYSQL,
    AURORA_POSTGRESQL,
    POSTGRESQL,
    SERVERLESS_CLASS,
    load_databases,
    walk,
)
from aurora_lab.console.fields import Checkbox, Checkboxes, Choice, Number, Radio, Select, Text, choices
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document, LoginSecret, Password

METHODS = (
    Choice("full", "Full configuration", "You choose every setting."),
    Choice("easy", "Easy create", "You choose a size and a login. The rest is preset."),
    Choice("express", "Express configuration", "Serverless Aurora PostgreSQL, in one call."),
)
ENGINES = (
    Choice(
        AURORA_POSTGRESQL, "Aurora (PostgreSQL Compatible)", "A cluster whose instances share one volume."
    ),
    Choice(AURORA_MYSQL, "Aurora (MySQL Compatible)", "The same architecture, with MySQL."),
    Choice(POSTGRESQL, "PostgreSQL", "Plain RDS: one instance with its own disk."),
)
TEMPLATES = (
    Choice("production", "Production", "Two Availability Zones, monitoring and deletion protection."),
    Choice("dev", "Dev/Test", "One small instance."),
)
DEFAULT_CLASSES = {
    ("cluster", True): settings.DEFAULT_CLASS,
    ("cluster", False): "db.t4g.large",
    ("instance", True): "db.m6g.large",
    ("instance", False): "db.t4g.medium",
}
"""By scope, and by whether the template is Production."""
EXPRESS_CAPACITY = {"MinCapacity": 0, "MaxCapacity": 16}
EXPRESS_SETTINGS = (
    ("Engine", "Aurora PostgreSQL, default version"),
    ("Instance", "One, serverless"),
    ("Login", "postgres, with an IAM token. There is no password."),
    ("Storage", "Aurora Standard, encrypted with a key that AWS owns"),
    ("Backups", "Kept for 1 day"),
    ("Deletion protection", "Off"),
)
EXTENDED_SUPPORT = "open-source-rds-extended-support"


@dataclass(frozen=True, slots=True)
class _Plan:
    """The choices that the rest of the form depends on."""

    engine: str
    is_production: bool
    is_easy: bool
    port: int

    @property
    def scope(self) -> str:
        return "instance" if self.engine == POSTGRESQL else "cluster"

    @property
    def identifier_param(self) -> str:
        return f"DB{self.scope.title()}Identifier"

    @property
    def is_aurora(self) -> bool:
        return self.engine != POSTGRESQL


def create_database(form: Form, aws: Aws, target: Target) -> Submit:
    form.heading("Create database", "Create database")
    method = form.add(
        Radio("method", "Choose a database creation method", METHODS, target.args.get("method"))
    )
    name = catalog.unused_name("database", (database.identifier for database in walk(load_databases(aws))))
    if method == "express":
        return _express(form, aws, name)
    is_easy = method == "easy"
    form.section("Engine options")
    engine = form.add(Radio("engine", "Engine type", ENGINES))
    template = form.add(Radio("template", "DB instance size" if is_easy else "Templates", TEMPLATES))
    # The region's default port isn't 5432 if that is taken on this machine.
    plan = _Plan(
        engine,
        template == "production",
        is_easy,
        3306 if engine == AURORA_MYSQL else aws.connection.info.port,
    )

    with form.preset(is_easy):
        instance_class = _add_size(form, aws, plan)
        form.section("Settings")
        version = _add_version(form, aws, plan)
    hint = "Letters, digits and hyphens, with a letter first."
    form.add(Text(f"{plan.scope}.{plan.identifier_param}", f"DB {plan.scope} identifier", name, help=hint))
    password = _add_credentials(form, plan)
    with form.preset(is_easy):
        _add_storage_and_availability(form, plan)
        create_network = _add_connectivity(form, aws, plan)
        form.section("Tags", is_folded=True, columns=2)
        tags = [] if is_easy else settings.add_tags(form)
        _add_monitoring(form, plan, version)
        _add_additional_configuration(form, aws, plan, version)
    if is_easy:
        form.section("View default settings for Easy create", is_folded=True)
        form.table(
            ("Configuration", "Value", "Editable after database is created"),
            [
                (item.field.label, item.field.describe(item.raw), item.field.is_editable_later)
                for item in form.presets
            ],
        )
    add_cost_estimate(form, instance_class, 2 if form.value("reader") else 1, is_aurora=plan.is_aurora)
    return partial(_create, form, aws, plan, password=password, tags=tags, create_network=create_network)


def _express(form: Form, aws: Aws, name: str) -> Submit:
    form.section("Settings")
    identifier = form.add(Text("cluster.DBClusterIdentifier", "DB cluster identifier", name))
    settings.add_capacity(form, EXPRESS_CAPACITY)
    access_types = (
        Choice(
            "gateway",
            "Internet access gateway",
            "No VPC and no security groups. Clients sign in with a token.",
        ),
        Choice("vpc", "VPC", "In a subnet group, behind security groups."),
    )
    is_in_vpc = form.add(Radio("access", "Network access type", access_types)) == "vpc"
    create_network = add_network(form, aws, AURORA_POSTGRESQL) if is_in_vpc else None
    form.section("Preset by express configuration")
    form.table(("Configuration", "Value"), EXPRESS_SETTINGS)
    add_cost_estimate(form, SERVERLESS_CLASS, 1)

    def submit() -> Outcome:
        params = {
            "DBClusterIdentifier": identifier,
            "Engine": AURORA_POSTGRESQL,
            "WithExpressConfiguration": True,
        }
        params |= form.params("cluster", only_changed=True)
        with aws.rollback_on_error() as undo:
            if create_network is not None:
                params |= {"EnableVPCNetworking": True, "EnableInternetAccessGateway": False}
                params |= create_network(undo, identifier, aws.connection.info.port).params
            cluster = aws.call("rds", "create_db_cluster", **params)["DBCluster"]
        for member in cluster["DBClusterMembers"]:
            aws.record_wait("db_instance_available", DBInstanceIdentifier=member["DBInstanceIdentifier"])
        return Outcome(f"Creating database {cluster['DBClusterIdentifier']}.")

    return submit


def _add_size(form: Form, aws: Aws, plan: _Plan) -> str:
    form.section("Instance configuration")
    types = (
        Choice("provisioned", "Provisioned", "Instances of a fixed size."),
        Choice("serverless", "Serverless v2", "Capacity follows the load, within a range."),
    )
    if plan.is_aurora and form.add(Radio("scalability", "Cluster scalability type", types)) == "serverless":
        settings.add_capacity(form)
        return SERVERLESS_CLASS
    default = DEFAULT_CLASSES[plan.scope, plan.is_production]
    return settings.add_instance_class(form, aws, plan.engine, default, with_serverless=False)


def _add_version(form: Form, aws: Aws, plan: _Plan) -> Document:
    versions = choices(*(item["EngineVersion"] for item in catalog.engine_versions(aws, plan.engine)))
    default = catalog.default_version(aws, plan.engine)
    version = form.add(Select(f"{plan.scope}.EngineVersion", "Engine version", versions, default))
    hint = (
        "Keeps a version running past its end of standard support, for a fee. The API turns it on by default."
    )
    form.add(Checkbox("extended_support", "Enable RDS Extended Support", help=hint))
    return catalog.describe_version(aws, plan.engine, version)


def _add_credentials(form: Form, plan: _Plan) -> Password | None:
    """Return the master password, or None if Secrets Manager manages it."""
    form.section("Credentials Settings")
    username = "admin" if plan.engine == AURORA_MYSQL else "postgres"
    form.add(
        Text(f"{plan.scope}.MasterUsername", "Master username", username, help="You can't change it later.")
    )
    options = (
        Choice("self", "Self managed", "You choose the password, or the console generates one."),
        Choice("secret", "Managed in AWS Secrets Manager", "RDS generates the password and rotates it."),
    )
    with form.preset(plan.is_easy):
        if plan.is_aurora and form.add(Radio("credentials", "Credentials management", options)) == "secret":
            return None
    return settings.add_password(form, plan.engine)


def _add_storage_and_availability(form: Form, plan: _Plan) -> None:
    if plan.is_aurora:
        form.section("Cluster storage configuration")
        settings.add_storage_type(form, "aurora-iopt1" if plan.is_production else "aurora")
        options = (
            Choice(
                True, "Create a reader in a different AZ", "It serves reads, and takes over in a failover."
            ),
            Choice(False, "Don't create a reader", "After a failure, the writer has to be replaced."),
        )
    else:
        form.section("Storage")
        form.add(
            Number("instance.AllocatedStorage", "Allocated storage (GiB)", 200 if plan.is_production else 20)
        )
        options = (
            Choice(True, "Create a standby instance", "It takes over in a failover, and serves no reads."),
            Choice(
                False, "Don't create a standby instance", "After a failure, the instance has to be replaced."
            ),
        )
    form.section("Availability & durability")
    name = "reader" if plan.is_aurora else "instance.MultiAZ"
    form.add(Radio(name, "Multi-AZ deployment", options, plan.is_production))


def _add_connectivity(form: Form, aws: Aws, plan: _Plan) -> CreateNetwork:
    form.section("Connectivity")
    # Easy create uses the defaults, and so doesn't have to wait for the region to load EC2.
    create_network = (lambda *_: Network()) if plan.is_easy else add_network(form, aws, plan.engine)
    settings.add_public_access(form)
    form.add(Number("port", "Database port", plan.port))
    if plan.engine != AURORA_MYSQL:
        hint = "Pools connections. The console also creates its IAM role and its secret."
        form.add(Checkbox("proxy", "Create an RDS Proxy", help=hint))
    if plan.is_aurora:
        hint = "Runs SQL over HTTPS. The query editor needs it."
        form.add(Checkbox("data_api", "Enable the RDS Data API", help=hint))
    form.add(Checkbox("iam", "IAM database authentication", help="Lets users sign in with a token."))
    return create_network


def _add_monitoring(form: Form, plan: _Plan, version: Document) -> None:
    form.section("Monitoring")
    default = "advanced" if plan.is_production and plan.is_aurora else "standard"
    if settings.add_insights_mode(form, plan.scope, default) == "standard":
        form.add(Checkbox(f"{plan.scope}.EnablePerformanceInsights", "Enable Performance Insights", True))
    settings.add_enhanced_monitoring(form, plan.is_production)
    log_types = choices(*version.get("ExportableLogTypes", ()))
    form.add(Checkboxes(f"{plan.scope}.EnableCloudwatchLogsExports", "Log exports", log_types))


def _add_additional_configuration(form: Form, aws: Aws, plan: _Plan, version: Document) -> None:
    scope = plan.scope
    form.section("Additional configuration", is_folded=True)
    name = "cluster.DatabaseName" if plan.is_aurora else "instance.DBName"
    form.add(
        Text(name, "Initial database name", help="If it is empty, none is created.", is_editable_later=False)
    )
    if plan.is_aurora:
        settings.add_parameter_group(form, aws, "cluster", version)
    settings.add_parameter_group(form, aws, "instance", version)
    if plan.is_aurora:
        settings.add_priority(form, "Failover priority")
    form.add(Number(f"{scope}.BackupRetentionPeriod", "Retention period (days)", 7))
    form.add(Checkbox(f"{scope}.CopyTagsToSnapshot", "Copy tags to snapshots", True))
    if plan.engine == AURORA_MYSQL and form.add(Checkbox("backtrack", "Enable Backtrack")):
        form.add(Number("backtrack_hours", "Target Backtrack window (hours)", 24))
    hint = "The id, alias or ARN of a KMS key. If it is empty, the storage is encrypted with AWS's key."
    form.add(Text(f"{scope}.KmsKeyId", "Encryption key", help=hint, is_editable_later=False))
    form.add(Checkbox("instance.AutoMinorVersionUpgrade", "Enable auto minor version upgrade", True))
    hint = "In UTC, such as sun:05:00-sun:05:30. If it is empty, RDS chooses one."
    form.add(Text(f"{scope}.PreferredMaintenanceWindow", "Maintenance window", help=hint))
    form.section("Deletion protection")
    hint = "The database can't be deleted until you turn this off with Modify."
    form.add(
        Checkbox(f"{scope}.DeletionProtection", "Enable deletion protection", plan.is_production, help=hint)
    )


def _create(
    form: Form,
    aws: Aws,
    plan: _Plan,
    *,
    password: Password | None,
    tags: list[Document],
    create_network: CreateNetwork,
) -> Outcome:
    params: Document = _database_params(form, plan, password) | ({"Tags": tags} if tags else {})
    identifier = params.get(plan.identifier_param, "")
    with aws.rollback_on_error() as undo:
        network = create_network(undo, identifier, form.value("port"))
        params |= network.params | settings.prepare_monitoring(form, aws, undo)
        response = aws.call("rds", f"create_db_{plan.scope}", **params)
        database = response["DBCluster" if plan.is_aurora else "DBInstance"]
        if plan.is_aurora:
            # A cluster whose writer is refused would keep its name from being used again.
            undo("rds", "delete_db_cluster", DBClusterIdentifier=identifier, SkipFinalSnapshot=True)
            undo("rds", "modify_db_cluster", DBClusterIdentifier=identifier, DeletionProtection=False)
            instances = [_create_instance(form, aws, database, 1, tags)]
    if not plan.is_aurora:
        instances = [database]
    elif form.value("reader"):
        subnet_zones = {
            item["SubnetAvailabilityZone"]["Name"] for item in instances[0]["DBSubnetGroup"]["Subnets"]
        }
        other_zones = [
            zone for zone in database["AvailabilityZones"] if zone != instances[0].get("AvailabilityZone")
        ]
        zone = next((zone for zone in other_zones if zone in subnet_zones), other_zones[0])
        instances.append(_create_instance(form, aws, database, 2, tags, AvailabilityZone=zone))
    for instance in instances:
        aws.record_wait("db_instance_available", DBInstanceIdentifier=instance["DBInstanceIdentifier"])
    username = database["MasterUsername"]
    if form.value("proxy"):
        create_proxy(aws, database, LoginSecret(username, password) if password else None, network)
    credentials = settings.generated_credentials(form, username, password) if password else {}
    return Outcome(f"Creating database {identifier.lower()}.", credentials=credentials)


def _database_params(form: Form, plan: _Plan, password: Password | None) -> Document:
    """Return the parameters of CreateDBCluster, or of CreateDBInstance for an RDS instance."""
    fields = form.params(plan.scope) | {"Engine": plan.engine}
    # These come first in the shown code.
    first = (plan.identifier_param, "Engine", "EngineVersion", "MasterUsername")
    params = {name: fields[name] for name in first if name in fields}
    params |= {"ManageMasterUserPassword": True} if password is None else {"MasterUserPassword": password}
    params |= fields
    params["EngineLifecycleSupport"] = EXTENDED_SUPPORT + (
        "" if form.value("extended_support") else "-disabled"
    )
    optional = {
        "Port": form.value("port") if form.value("port") != plan.port else None,
        "EnableHttpEndpoint": form.value("data_api") or None,
        "EnableIAMDatabaseAuthentication": form.value("iam") or None,
        "BacktrackWindow": form.value("backtrack_hours") * 3600 if form.value("backtrack") else None,
        "StorageEncrypted": True if "KmsKeyId" in params or not plan.is_aurora else None,
    }
    if params["DatabaseInsightsMode"] == "advanced":
        optional |= settings.ADVANCED_INSIGHTS_PARAMS
    return params | {name: value for name, value in optional.items() if value is not None}


def _create_instance(
    form: Form, aws: Aws, cluster: Document, number: int, tags: list[Document], **params: str
) -> Document:
    identifier = cluster["DBClusterIdentifier"]
    response = aws.call(
        "rds",
        "create_db_instance",
        DBInstanceIdentifier=settings.instance_name(identifier, number),
        DBClusterIdentifier=identifier,
        Engine=cluster["Engine"],
        **{"DBInstanceClass": SERVERLESS_CLASS, **form.params("instance"), **params},
        **({"Tags": tags} if tags else {}),
    )
    instance: Document = response["DBInstance"]
    return instance
