"""Finds out which IAM permissions for a lesson's cells the caller lacks, without creating anything (FACTS 8.48).

IAM's policy simulator answers for every action, but most learners may not use it. For them, the calls that would fail
only once an instance is billed are sent for resources that don't exist: AWS answers "access denied" or "not found".
"""

from __future__ import annotations

import uuid
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from botocore.exceptions import ClientError

from aurora_lab.course.real_aws.session import DENIED

COMMON: Final = (
    "rds:AddTagsToResource",
    "rds:CreateDBCluster",
    "rds:CreateDBInstance",
    "rds:DeleteDBCluster",
    "rds:DeleteDBInstance",
    "rds:DescribeDBClusters",
    "rds:DescribeDBEngineVersions",
    "rds:DescribeDBInstances",
)
"""What every lesson needs to create its cluster, and to delete it again."""
BY_LESSON: Final[Mapping[str, tuple[str, ...]]] = {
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
"""Not in the cells' first line, so that it also holds for the notebooks that learners have already copied."""
NO_SIMULATION: Final = DENIED | {"NoSuchEntity", "InvalidInput"}


def required(lesson: str) -> tuple[str, ...]:
    return (*COMMON, *BY_LESSON.get(lesson, ()))


@dataclass(frozen=True, slots=True)
class Principal:
    """Who calls, and where."""

    arn: str
    account: str
    region: str

    def resource(self, service: str, name: str) -> str:
        return f"arn:{self.arn.split(':')[1]}:{service}:{self.region}:{self.account}:{name}"


@dataclass(frozen=True, slots=True)
class Access:
    """Actions that are in neither set are allowed."""

    denied: frozenset[str] = frozenset()
    unverified: frozenset[str] = frozenset()


def check_access(
    client: Callable[[str], Any],
    principal: Principal,
    actions: Collection[str],
    cluster: str,
    tags: Mapping[str, str],
) -> Access:
    """`cluster` and `tags` are those that the cells use: policies may depend on them.

    Raises ClientError, BotoCoreError.
    """
    if principal.arn.endswith(":root"):
        return Access()
    try:
        results = list(_simulate(client("iam"), principal, actions, cluster, tags))
    except ClientError as error:
        if error.response["Error"]["Code"] not in NO_SIMULATION:
            raise
        return _probe(client, principal, actions)
    denied: set[str] = set()
    unverified: set[str] = set()
    for result in results:
        if result["EvalDecision"] != "allowed":
            # A condition that the simulator has no value for, such as MFA, may well hold in a real request.
            details = (result, *result.get("ResourceSpecificResults", ()))
            conditional = any(detail.get("MissingContextValues") for detail in details)
            (unverified if conditional else denied).add(result["EvalActionName"])
    return Access(frozenset(denied), frozenset(unverified))


def _simulate(
    iam: Any, principal: Principal, actions: Collection[str], cluster: str, tags: Mapping[str, str]
) -> Iterator[dict[str, Any]]:
    context = {"aws:RequestedRegion": principal.region}
    for key, value in tags.items():
        context |= {f"aws:RequestTag/{key}": value, f"aws:ResourceTag/{key}": value}
    entries = [
        {"ContextKeyName": key, "ContextKeyValues": [value], "ContextKeyType": "string"}
        for key, value in context.items()
    ]
    by_resource: dict[str, list[str]] = {}
    for action in actions:
        by_resource.setdefault(_resource_of(action, principal, cluster), []).append(action)
    source = _policy_source(iam, principal)
    for resource, names in by_resource.items():
        yield from iam.simulate_principal_policy(
            PolicySourceArn=source, ActionNames=names, ResourceArns=[resource], ContextEntries=entries
        )["EvaluationResults"]


def _resource_of(action: str, principal: Principal, cluster: str) -> str:
    service, _, operation = action.partition(":")
    if service == "secretsmanager":
        return principal.resource(service, f"secret:rds!cluster-{uuid.uuid4()}-AbCdEf")
    if service == "kms":
        return principal.resource(service, f"key/{uuid.uuid4()}")
    if "DBInstance" in operation:
        return principal.resource("rds", f"db:{cluster}-1")
    if operation in ("DescribeDBEngineVersions", "DescribeEvents"):
        return "*"
    return principal.resource("rds", f"cluster:{cluster}")


def _policy_source(iam: Any, principal: Principal) -> str:
    """The user's or role's ARN. That of a role's session lacks the role's path, which the simulator needs."""
    kind, _, rest = principal.arn.split(":", 5)[5].partition("/")
    if kind != "assumed-role":
        return principal.arn
    role = rest.partition("/")[0]
    try:
        return str(iam.get_role(RoleName=role)["Role"]["Arn"])
    except ClientError as error:
        if error.response["Error"]["Code"] not in DENIED:
            raise
        return f"arn:{principal.arn.split(':')[1]}:iam::{principal.account}:role/{role}"


def _probe(client: Callable[[str], Any], principal: Principal, actions: Collection[str]) -> Access:
    """Nothing is created or deleted on trial, so those permissions stay unverified."""
    absent = f"aurora-lab-probe-{uuid.uuid4().hex}"
    secret = _resource_of("secretsmanager:", principal, absent)
    cluster = principal.resource("rds", f"cluster:{absent}")
    probes: dict[str, Callable[[Any], object]] = {
        "rds:DescribeDBClusters": lambda rds: rds.describe_db_clusters(MaxRecords=20),
        "rds:DescribeDBInstances": lambda rds: rds.describe_db_instances(MaxRecords=20),
        "rds:DescribeEvents": lambda rds: rds.describe_events(MaxRecords=20),
        "rds-data:ExecuteStatement": lambda data: data.execute_statement(
            resourceArn=cluster, secretArn=secret, sql="select 1"
        ),
        # Not alias/aws/secretsmanager: describing it creates that key.
        "kms:DescribeKey": lambda kms: kms.describe_key(KeyId=_resource_of("kms:", principal, absent)),
        "secretsmanager:GetSecretValue": lambda secrets: secrets.get_secret_value(SecretId=secret),
        "secretsmanager:RotateSecret": lambda secrets: secrets.rotate_secret(SecretId=secret),
    }
    denied = set()
    for action in probes.keys() & set(actions):
        try:
            probes[action](client(action.partition(":")[0]))
        except ClientError as error:
            if error.response["Error"]["Code"] in DENIED:
                denied.add(action)
    # KMS may answer "not found" before it looks at any policy.
    verified = probes.keys() - {"kms:DescribeKey"}
    return Access(frozenset(denied), frozenset(set(actions) - verified - denied))
