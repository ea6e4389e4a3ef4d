"""Finds the IAM permissions that the caller lacks for a lesson's cells, without creating anything (FACTS 8.48).

IAM's policy simulator covers every action, but most learners aren't allowed to use it. The fallback probes the calls
that the cells make only after they have created an instance, when a denial would already have cost money. It sends them
for nonexistent resources, so AWS answers either "access denied" or "not found".
"""

import uuid
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from botocore.exceptions import ClientError

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.error_advice import error_code
from aurora_lab.course.real_aws.errors import ACCESS_DENIED_CODES
from aurora_lab.course.real_aws.resources import Tags

ClientFactory = Callable[[str], Any]
"""Returns a boto3 client for a service."""

COMMON_ACTIONS: Final = (
    "rds:AddTagsToResource",
    "rds:CreateDBCluster",
    "rds:CreateDBInstance",
    "rds:DeleteDBCluster",
    "rds:DeleteDBInstance",
    "rds:DescribeDBClusters",
    "rds:DescribeDBEngineVersions",
    "rds:DescribeDBInstances",
)
"""The actions that every lesson needs to create and delete its cluster."""
EXPRESS_ACTIONS: Final = (
    "ec2:DescribeAvailabilityZones",
    "iam:CreateServiceLinkedRole",
    "rds:EnableInternetAccessGateway",
)
"""The additional prerequisites that the Aurora User Guide lists for express configuration."""
RDS_SERVICE = "rds.amazonaws.com"
ACTIONS_BY_LESSON: Final[Mapping[str, tuple[str, ...]]] = {
    "02": ("rds:DescribeEvents", "rds:FailoverDBCluster", "rds:RebootDBInstance"),
    "03": ("rds:FailoverDBCluster",),
    "08": ("rds:DescribeEvents", "rds:FailoverDBCluster"),
    "14": (
        "rds:ModifyDBCluster",
        "rds-data:ExecuteStatement",
        "kms:DescribeKey",
        "secretsmanager:CreateSecret",
        "secretsmanager:GetSecretValue",
        "secretsmanager:RotateSecret",
        "secretsmanager:TagResource",
    ),
}
"""The additional actions that each lesson needs.

They are listed here instead of in the cells' first line, so that they also apply to notebooks that were already
copied.
"""
SIMULATOR_UNAVAILABLE_CODES: Final = ACCESS_DENIED_CODES | {"NoSuchEntity", "InvalidInput"}


def common_actions(*, express: bool) -> tuple[str, ...]:
    return (*COMMON_ACTIONS, *(EXPRESS_ACTIONS if express else ()))


def required_actions(lesson: str, *, express: bool = False) -> tuple[str, ...]:
    return (*common_actions(express=express), *ACTIONS_BY_LESSON.get(lesson, ()))


@dataclass(frozen=True, slots=True)
class Principal:
    """The caller's identity and Region."""

    arn: str
    account: str
    region: str

    @property
    def partition(self) -> str:
        return self.arn.split(":")[1]

    def resource_arn(self, service: str, name: str) -> str:
        return f"arn:{self.partition}:{service}:{self.region}:{self.account}:{name}"


@dataclass(frozen=True, slots=True)
class AccessReport:
    """The result of a permission check. Actions that are in neither set are allowed."""

    denied: frozenset[str] = frozenset()
    unverified: frozenset[str] = frozenset()


def check_access(
    create_client: ClientFactory,
    principal: Principal,
    actions: Collection[str],
    cluster: str,
    tags: Tags,
) -> AccessReport:
    """Check whether the principal may perform the actions. Raise ClientError or BotoCoreError.

    Pass the `cluster` name and the `tags` that the cells use, because policies may depend on them.
    """
    if principal.arn.endswith(":root"):
        return AccessReport()
    try:
        results = list(_simulate_policies(create_client("iam"), principal, actions, cluster, tags))
    except ClientError as error:
        if error_code(error) not in SIMULATOR_UNAVAILABLE_CODES:
            raise
        return _probe_access(create_client, principal, actions)
    denied: set[str] = set()
    unverified: set[str] = set()
    for result in results:
        if result["EvalDecision"] != "allowed":
            # A condition that the simulator has no value for, such as MFA, may well hold in a real request.
            details = (result, *result.get("ResourceSpecificResults", ()))
            conditional = any(detail.get("MissingContextValues") for detail in details)
            (unverified if conditional else denied).add(result["EvalActionName"])
    return AccessReport(frozenset(denied), frozenset(unverified))


def _simulate_policies(
    iam: Any, principal: Principal, actions: Collection[str], cluster: str, tags: Tags
) -> Iterator[Document]:
    # AmazonRDSFullAccess allows a service-linked role only on the condition that it names the service.
    context = {"aws:RequestedRegion": principal.region, "iam:AWSServiceName": RDS_SERVICE}
    for key, value in tags.items():
        context |= {f"aws:RequestTag/{key}": value, f"aws:ResourceTag/{key}": value}
    entries = [
        {"ContextKeyName": key, "ContextKeyValues": [value], "ContextKeyType": "string"}
        for key, value in context.items()
    ]
    by_resource: dict[str, list[str]] = {}
    for action in actions:
        by_resource.setdefault(_sample_resource_arn(action, principal, cluster), []).append(action)
    source = _policy_source_arn(iam, principal)
    for resource, names in by_resource.items():
        yield from iam.simulate_principal_policy(
            PolicySourceArn=source, ActionNames=names, ResourceArns=[resource], ContextEntries=entries
        )["EvaluationResults"]


def _sample_resource_arn(action: str, principal: Principal, cluster: str) -> str:
    service, _, operation = action.partition(":")
    if service == "secretsmanager":
        return principal.resource_arn(service, f"secret:rds!cluster-{uuid.uuid4()}-AbCdEf")
    if service == "kms":
        return principal.resource_arn(service, f"key/{uuid.uuid4()}")
    if service == "iam":
        role = f"role/aws-service-role/{RDS_SERVICE}/AWSServiceRoleForRDS"
        return f"arn:{principal.partition}:iam::{principal.account}:{role}"
    if "DBInstance" in operation:
        return principal.resource_arn("rds", f"db:{cluster}-1")
    if operation in ("DescribeAvailabilityZones", "DescribeDBEngineVersions", "DescribeEvents"):
        return "*"
    return principal.resource_arn("rds", f"cluster:{cluster}")


def _policy_source_arn(iam: Any, principal: Principal) -> str:
    """Return the user's or role's ARN. A role session's ARN lacks the role's path, which the simulator needs."""
    kind, _, rest = principal.arn.split(":", 5)[5].partition("/")
    if kind != "assumed-role":
        return principal.arn
    role = rest.partition("/")[0]
    try:
        return str(iam.get_role(RoleName=role)["Role"]["Arn"])
    except ClientError as error:
        if error_code(error) not in ACCESS_DENIED_CODES:
            raise
        return f"arn:{principal.partition}:iam::{principal.account}:role/{role}"


def _probe_access(
    create_client: ClientFactory, principal: Principal, actions: Collection[str]
) -> AccessReport:
    """Test permissions with harmless calls. The permissions to create and delete remain unverified."""
    missing_name = f"aurora-lab-probe-{uuid.uuid4().hex}"
    secret = _sample_resource_arn("secretsmanager:", principal, missing_name)
    cluster = principal.resource_arn("rds", f"cluster:{missing_name}")
    probes: dict[str, Callable[[Any], object]] = {
        "ec2:DescribeAvailabilityZones": lambda ec2: ec2.describe_availability_zones(),
        "rds:DescribeDBClusters": lambda rds: rds.describe_db_clusters(MaxRecords=20),
        "rds:DescribeDBInstances": lambda rds: rds.describe_db_instances(MaxRecords=20),
        "rds:DescribeEvents": lambda rds: rds.describe_events(MaxRecords=20),
        "rds-data:ExecuteStatement": lambda data: data.execute_statement(
            resourceArn=cluster, secretArn=secret, sql="select 1"
        ),
        # Use a made-up key ID instead of alias/aws/secretsmanager, because describing that alias creates the key.
        "kms:DescribeKey": lambda kms: kms.describe_key(
            KeyId=_sample_resource_arn("kms:", principal, missing_name)
        ),
        "secretsmanager:GetSecretValue": lambda secrets: secrets.get_secret_value(SecretId=secret),
        "secretsmanager:RotateSecret": lambda secrets: secrets.rotate_secret(SecretId=secret),
    }
    denied = set()
    for action in probes.keys() & set(actions):
        try:
            probes[action](create_client(action.partition(":")[0]))
        except ClientError as error:
            if error_code(error) in ACCESS_DENIED_CODES:
                denied.add(action)
    # KMS may answer "not found" before it evaluates any policy.
    verified = probes.keys() - {"kms:DescribeKey"}
    return AccessReport(frozenset(denied), frozenset(set(actions) - verified - denied))
