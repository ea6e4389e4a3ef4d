"""Groups of fields that several forms share.

`scope` is the call that gets a setting: `cluster` for Aurora, and `instance` for an RDS instance.
"""

import json
import secrets
import string
from collections.abc import Callable, Sequence
from itertools import count

from aurora_lab.console import catalog
from aurora_lab.console.aws import Aws
from aurora_lab.console.databases import AURORA_MYSQL, SERVERLESS_CLASS, Database
from aurora_lab.console.errors import ApiError
from aurora_lab.console.fields import Checkbox, Choice, Number, Radio, Secret, Select, Text, choices
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document, LoginSecret, Password, Variable

Undo = Callable[..., None]
"""What `Aws.rollback_on_error` yields."""

DEFAULT_CLASS = "db.r7g.large"
DEFAULT_CAPACITY = {"MinCapacity": 0.5, "MaxCapacity": 16}
GENERATED_PASSWORD_LENGTH = 20
MAX_IDENTIFIER_LENGTH = 63
MONITORING_ROLE = "rds-monitoring-role"
MONITORING_POLICY_ARN = "arn:aws:iam::aws:policy/service-role/AmazonRDSEnhancedMonitoringRole"
MONITORING_INTERVAL_SECONDS = 60
ADVANCED_INSIGHTS_PARAMS: Document = {
    "EnablePerformanceInsights": True,
    "PerformanceInsightsRetentionPeriod": 465,
}
INSIGHTS_MODES = (
    Choice("advanced", "Advanced", "Keeps 15 months of load data, for a fee."),
    Choice("standard", "Standard", "Keeps 7 days of load data."),
)
STORAGE_TYPES = (
    Choice("aurora-iopt1", "Aurora I/O-Optimized", "Instances and storage cost more, and I/O is included."),
    Choice("aurora", "Aurora Standard", "You also pay for each read and write of the storage."),
)
NO_PREFERENCE = Choice("", "No preference")


def password_variable(engine: str) -> str:
    """Return the environment variable from which the engine's client reads a password. The shown code uses it, too."""
    return "MYSQL_PWD" if engine == AURORA_MYSQL else "PGPASSWORD"


def instance_name(cluster: str, number: int) -> str:
    """Return CLUSTER-instance-NUMBER, with the cluster's name shortened if the result would be too long."""
    suffix = f"-instance-{number}"
    return cluster[: MAX_IDENTIFIER_LENGTH - len(suffix)].rstrip("-") + suffix


def add_password(form: Form, engine: str, label: str = "Master password") -> Password:
    """Add the fields of a self-managed password. Return the typed or generated password."""
    if form.add(
        Checkbox("generate_password", "Auto generate a password", help="It is shown once, afterwards.")
    ):
        alphabet = string.ascii_letters + string.digits
        generated = "".join(secrets.choice(alphabet) for _ in range(GENERATED_PASSWORD_LENGTH))
        return Password(generated, password_variable(engine))
    typed = form.add(Secret("password", label, help='At least 8 characters, without /, ", @ and spaces.'))
    if form.add(Secret("password_confirmation", "Confirm master password")) != typed:
        form.reject("password_confirmation", "The two passwords differ.")
    return Password(typed, password_variable(engine))


def generated_credentials(form: Form, username: str, password: str) -> dict[str, str]:
    return {"username": username, "password": password} if form.value("generate_password") else {}


def add_instance_class(
    form: Form, aws: Aws, engine: str, default: str, *, with_serverless: bool = True
) -> str:
    options = catalog.class_choices(aws, engine, with_serverless=with_serverless)
    if all(option.value != default for option in options):
        options += choices(default)
    return str(form.add(Select("instance.DBInstanceClass", "DB instance class", options, default)))


def add_capacity(form: Form, current: Document | None = None) -> None:
    capacity = current or DEFAULT_CAPACITY
    prefix = "cluster.ServerlessV2ScalingConfiguration"
    hint = "An Aurora capacity unit has about 2 GiB of memory. With a minimum of 0, an idle instance pauses."
    form.add(
        Number(f"{prefix}.MinCapacity", "Minimum capacity (ACUs)", capacity["MinCapacity"], 0.5, help=hint)
    )
    form.add(Number(f"{prefix}.MaxCapacity", "Maximum capacity (ACUs)", capacity["MaxCapacity"], 0.5))


def set_capacity(form: Form, aws: Aws, cluster: Database) -> None:
    """Give a cluster the form's capacity range, if there is one, for its first serverless instance."""
    if capacity := form.params("cluster"):
        # A range never waits, and ApplyImmediately would also start the cluster's pending changes.
        aws.call("rds", "modify_db_cluster", DBClusterIdentifier=cluster.identifier, **capacity)


def add_class_or_capacity(form: Form, aws: Aws, engine: str, default: str, capacity: Document | None) -> None:
    """Add the size of a new cluster's instance."""
    if add_instance_class(form, aws, engine, default) == SERVERLESS_CLASS:
        add_capacity(form, capacity)


def add_storage_type(form: Form, default: str) -> None:
    form.add(Radio("cluster.StorageType", "Storage configuration", STORAGE_TYPES, default))


def add_zone(form: Form, aws: Aws, engine: str) -> None:
    zones = [NO_PREFERENCE, *choices(*catalog.availability_zones(aws, engine))]
    form.add(Select("instance.AvailabilityZone", "Availability Zone", zones))


def add_public_access(form: Form, default: bool = False) -> None:
    options = (Choice(True, "Yes"), Choice(False, "No"))
    hint = "On AWS, this gives the instance a public IP address."
    form.add(Select("instance.PubliclyAccessible", "Public access", options, default, help=hint))


def add_priority(form: Form, label: str, default: int = 1) -> None:
    tiers = [Choice(tier, f"tier-{tier}") for tier in range(16)]
    hint = "In a failover, Aurora promotes the reader with the lowest tier."
    form.add(Select("instance.PromotionTier", label, tiers, default, help=hint))


def add_parameter_group(
    form: Form, aws: Aws, kind: str, version: Document, current: str | None = None
) -> None:
    """For a new database, the default group is left out of the call."""
    api = catalog.PARAMETER_GROUP_APIS[kind]
    options = catalog.parameter_group_choices(aws, kind, version["DBParameterGroupFamily"])
    if current is None:
        options[0] = Choice("", options[0].label)
    form.add(Select(f"{kind}.{api.name_param}", api.label, options, current))


def add_tags(form: Form, current: Sequence[Document] = ()) -> list[Document]:
    """Add a row for each tag, and an empty one. Return the tags that have a key."""
    tags: list[Document] = []
    for index in count():
        tag = current[index] if index < len(current) else {}
        key = form.add(Text(f"tag_key_{index}", f"Key {index + 1}", tag.get("Key", ""), refreshes=True))
        value = form.add(Text(f"tag_value_{index}", f"Value {index + 1}", tag.get("Value", "")))
        if key:
            if any(other["Key"] == key for other in tags):
                form.reject(f"tag_key_{index}", "Another tag has this key. Change that tag's value instead.")
            tags.append({"Key": key, "Value": value})
        elif index >= len(current) and not form.has_input(f"tag_key_{index + 1}"):
            if value:
                form.reject(f"tag_key_{index}", "Enter a key for the value.")
            break
    return tags


def add_insights_mode(form: Form, scope: str, default: str) -> str:
    return str(form.add(Radio(f"{scope}.DatabaseInsightsMode", "Database Insights", INSIGHTS_MODES, default)))


def add_enhanced_monitoring(form: Form, default: bool) -> None:
    hint = f"Needs the IAM role {MONITORING_ROLE}, which the console creates if it is missing."
    form.add(Checkbox("enhanced_monitoring", "Enable Enhanced Monitoring", default, help=hint))


def prepare_monitoring(form: Form, aws: Aws, undo: Undo) -> Document:
    """Return the parameters for Enhanced Monitoring, and create its role if there is none."""
    if not form.value("enhanced_monitoring"):
        return {}
    try:
        arn = aws.read("iam", "get_role", RoleName=MONITORING_ROLE)["Role"]["Arn"]
    except ApiError as error:
        if error.code != "NoSuchEntity":
            raise
        arn = create_role(aws, undo, MONITORING_ROLE, "monitoring.rds.amazonaws.com")
        aws.call("iam", "attach_role_policy", RoleName=MONITORING_ROLE, PolicyArn=MONITORING_POLICY_ARN)
        undo("iam", "detach_role_policy", RoleName=MONITORING_ROLE, PolicyArn=MONITORING_POLICY_ARN)
    return {"MonitoringInterval": MONITORING_INTERVAL_SECONDS, "MonitoringRoleArn": arn}


def create_role(aws: Aws, undo: Undo, name: str, principal: str) -> str:
    """Create a role that an AWS service assumes. Return its ARN."""
    trust = policy_document(Principal={"Service": principal}, Action="sts:AssumeRole")
    role = aws.call("iam", "create_role", RoleName=name, AssumeRolePolicyDocument=trust)["Role"]
    undo("iam", "delete_role", RoleName=name)
    return str(role["Arn"])


def create_login_secret(aws: Aws, undo: Undo, name: str, login: LoginSecret) -> Variable:
    """Store a login in Secrets Manager. Return the secret's ARN."""
    arn = aws.capture(
        "secret_arn", ("ARN",), "secretsmanager", "create_secret", Name=name, SecretString=login
    )
    undo("secretsmanager", "delete_secret", SecretId=arn, ForceDeleteWithoutRecovery=True)
    return arn


def capture_managed_secret(aws: Aws, cluster: str) -> Variable:
    """Return the ARN of the secret in which RDS keeps a cluster's master password."""
    path = ("DBClusters", 0, "MasterUserSecret", "SecretArn")
    return aws.capture("secret_arn", path, "rds", "describe_db_clusters", DBClusterIdentifier=cluster)


def policy_document(**statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})
