"""Describes a region's resources, without the values that differ from one region to the next."""

import json
import re
from collections.abc import Callable
from datetime import datetime
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.testing.temporary_region import aws_client, require_region_info
from support.waiting import eventually

State = dict[str, dict[str, Any]]
"""For each kind of resource, such as `DBClusters`, the descriptions by name."""

SCALING = "application-autoscaling"
MANUAL, IN_RDS = {"SnapshotType": "manual"}, {"ServiceNamespace": "rds"}
LISTS: tuple[tuple[str, str, str, str, dict[str, str]], ...] = (
    ("rds", "describe_global_clusters", "GlobalClusters", "GlobalClusterIdentifier", {}),
    ("rds", "describe_db_clusters", "DBClusters", "DBClusterIdentifier", {}),
    ("rds", "describe_db_instances", "DBInstances", "DBInstanceIdentifier", {}),
    ("rds", "describe_db_cluster_endpoints", "DBClusterEndpoints", "Endpoint", {}),
    ("rds", "describe_db_cluster_snapshots", "DBClusterSnapshots", "DBClusterSnapshotIdentifier", MANUAL),
    ("rds", "describe_db_snapshots", "DBSnapshots", "DBSnapshotIdentifier", MANUAL),
    ("rds", "describe_db_cluster_automated_backups", "DBClusterAutomatedBackups", "DBClusterIdentifier", {}),
    (
        "rds",
        "describe_db_cluster_parameter_groups",
        "DBClusterParameterGroups",
        "DBClusterParameterGroupName",
        {},
    ),
    ("rds", "describe_db_parameter_groups", "DBParameterGroups", "DBParameterGroupName", {}),
    ("rds", "describe_db_subnet_groups", "DBSubnetGroups", "DBSubnetGroupName", {}),
    ("rds", "describe_db_proxies", "DBProxies", "DBProxyName", {}),
    (SCALING, "describe_scalable_targets", "ScalableTargets", "ResourceId", IN_RDS),
    (SCALING, "describe_scaling_policies", "ScalingPolicies", "PolicyName", IN_RDS),
    ("ec2", "describe_security_groups", "SecurityGroups", "GroupName", {}),
    ("iam", "list_roles", "Roles", "RoleName", {}),
    ("secretsmanager", "list_secrets", "SecretList", "Name", {}),
)
"""The service, the operation, the list in its response, the field that names an item, and the parameters."""
PARAMETER_GROUPS = {
    "DBClusterParameterGroups": ("describe_db_cluster_parameters", "DBClusterParameterGroupName"),
    "DBParameterGroups": ("describe_db_parameters", "DBParameterGroupName"),
}
GENERATED_VALUE_PATTERN = re.compile(
    r"""
      [0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}        # a UUID
    | \b[A-Z0-9]{26}\b | \b[a-z0-9]{26}\b | (?<=cluster-)[a-z0-9]{16}\b | (?<=prx-)\w+  # RDS's ids
    | (?<=[.-])c[a-z0-9]{11}(?=\.)                       # the region's part of a host name
    | (?<=vpc-)[0-9a-f]{8,} | (?<=subnet-)[0-9a-f]{8,}   # EC2's ids
    | (?<=:scalable-target/)\w+
    | \d{4}(?:-\d\d){5}                                 # the time in the name of a failover's snapshot
    | ^AROA\w+                                           # a role's id
    """,
    re.VERBOSE,
)
SECRET_SUFFIX_PATTERN = re.compile(r"(:secret:.*)-\w{6}$")
STATUS_FIELDS = ("Status", "DBInstanceStatus")
STABLE_STATUSES = (None, "available", "stopped", "inactive", "active", "retained", "Complete")


def describe_state(home: Home, other_regions: tuple[str, ...] = ()) -> State:
    """Describe the first Region. The kinds of `other_regions` are prefixed, as in `eu-west-1 DBClusters`."""
    state = _describe_region(home, "")
    for region in other_regions:
        state |= {f"{region} {kind}": items for kind, items in _describe_region(home, region).items()}
    return state


def wait_for_stable_state(describe: Callable[[], State]) -> State:
    """Wait until no status is transitional and two descriptions in a row are equal. Return that description."""
    states: list[State] = [{}]

    def find_changes() -> list[str]:
        states.append(describe())
        return [
            f"/{kind}/{name} is {item[field]}"
            for kind, items in states[-1].items()
            if not kind.endswith("DBClusterEndpoints")  # those of a cluster without instances stay `creating`
            for name, item in items.items()
            for field in STATUS_FIELDS
            if item.get(field) not in STABLE_STATUSES
        ] or find_differences(states[-1], states[-2])

    wait_until_empty(find_changes, "the region is stable")
    return states[-1]


def wait_until_empty(find_problems: Callable[[], list[str]], description: str) -> None:
    """Like `eventually`, but a failure lists the problems that remain."""
    problems: list[str] = []

    def is_empty() -> bool:
        problems[:] = find_problems()
        return not problems

    try:
        eventually(is_empty, description)
    except AssertionError as error:
        error.add_note("\n".join(problems))
        raise


def find_differences(actual: Any, expected: Any, path: str = "") -> list[str]:
    if isinstance(actual, dict) and isinstance(expected, dict):
        keys = sorted(actual.keys() | expected.keys())
        return [
            line
            for key in keys
            for line in find_differences(actual.get(key), expected.get(key), f"{path}/{key}")
        ]
    return [] if actual == expected else [f"{path} is {actual!r}, not {expected!r}"]


def _describe_region(home: Home, region: str) -> State:
    lists = {
        key: getattr(aws_client(home, service, region), operation)(**params).get(key, [])
        for service, operation, key, _, params in LISTS
    }
    rds, secrets = aws_client(home, "rds", region), aws_client(home, "secretsmanager", region)
    for key, (operation, name) in PARAMETER_GROUPS.items():
        # A default group can't be changed, and is listed only once something has read it.
        lists[key] = [group for group in lists[key] if not group[name].startswith("default.")]
        for group in lists[key]:
            parameters = getattr(rds, operation)(**{name: group[name]}, Source="user")["Parameters"]
            group["Parameters"] = {item["ParameterName"]: item for item in parameters}
    for proxy in lists["DBProxies"]:
        targets = rds.describe_db_proxy_targets(DBProxyName=proxy["DBProxyName"])["Targets"]
        proxy["Targets"] = [target["RdsResourceId"] for target in targets]
    for secret in lists["SecretList"]:
        if not secret["Name"].startswith("rds!"):  # RDS generates the password of these
            secret["Value"] = json.loads(secrets.get_secret_value(SecretId=secret["ARN"])["SecretString"])
    normalizer = _Normalizer(require_region_info(home).port, lists["SecurityGroups"])
    return {
        key: {item[name]: item for item in normalizer.normalize(lists[key])} for _, _, key, name, _ in LISTS
    }


class _Normalizer:
    """Replaces times and generated ids, and sorts lists. A security group's id becomes its name."""

    def __init__(self, default_port: int, security_groups: list[dict[str, Any]]) -> None:
        self._default_port = default_port
        self._group_names = {group["GroupId"]: group["GroupName"] for group in security_groups}

    def normalize(self, value: Any, field: str = "") -> Any:
        if isinstance(value, dict):
            return {self.normalize(key): self.normalize(item, key) for key, item in value.items()}
        if isinstance(value, list):
            return sorted(
                (self.normalize(item) for item in value), key=lambda item: json.dumps(item, sort_keys=True)
            )
        if isinstance(value, datetime):
            return "TIME"
        if isinstance(value, str):
            text = re.sub(r"sg-[0-9a-f]+", lambda match: self._group_names.get(match[0], match[0]), value)
            return GENERATED_VALUE_PATTERN.sub("ID", SECRET_SUFFIX_PATTERN.sub(r"\1", text))
        # A region takes another port if 5432 is in use.
        return "DEFAULT" if field == "Port" and value == self._default_port else value
