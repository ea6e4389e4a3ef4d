"""What the actions on resources share: identifier rules, lookups, filters."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeVar

from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.resources.documents import Cluster
from aurora_lab.emulator.controlplane.state.global_databases import storage_server_of
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Kind, Store

__all__ = ["invalid_parameter_combination", "invalid_parameter_value"]

T = TypeVar("T")
ENGINE = "aurora-postgresql"
AVAILABILITY_ZONES = ("a", "b", "c")
"""Letters of the Region's Availability Zones: the six copies of the data lie in three (FACTS 1.2, 1.4)."""

IDENTIFIER = re.compile(r"[A-Za-z](?:-?[A-Za-z0-9])*")

Filters = Sequence[Mapping[str, Any]]
IDENTIFIER_FILTERS: Final = {"db-cluster-id": "cluster", "db-instance-id": "db"}
"""Filters that take identifiers, or ARNs of this resource type."""
FILTER_TITLES: Final = {
    "db-cluster-id": "DB Cluster Identifiers",
    "db-instance-id": "DB Instance Identifiers",
    "engine": "Engine Names",
    "parameter-name": "ParameterNames",
}
"""What AWS's errors call the values of a filter."""


def public(document: Mapping[str, Any]) -> dict[str, Any]:
    """The document as the API shows it: without the lab's own fields."""
    return {key: value for key, value in document.items() if key != "_lab"}


def identifier(value: str, parameter: str, longest: int = 63) -> str:
    """`value` in lower case, as RDS stores it; `parameter` is the request parameter that it came in.

    1 to `longest` letters, digits and hyphens; starts with a letter; no hyphen at the end and no two in a row.
    Raises AwsError InvalidParameterValue.
    """
    if not 1 <= len(value) <= longest or not IDENTIFIER.fullmatch(value):
        raise invalid_parameter_value(
            f"The parameter {parameter} is not a valid identifier. Identifiers must begin with a letter; "
            "must contain only ASCII letters, digits, and hyphens; and must not end with a hyphen or contain "
            f"two consecutive hyphens. They are 1 to {longest} characters long."
        )
    return value.lower()


def find(store: Store, kind: Kind[T], name: str, fault_name: str, message: str) -> T:
    """The document of that kind and name. Raises the API model's error `fault_name` if there is none."""
    document = store.get(kind, name.lower())
    if document is None:
        raise aws_error(fault_name, message)
    return document


def family(engine_version: str, engine: str | None = None) -> str:
    """The parameter group family of a version, as `aurora-postgresql17`; by default, of Aurora's engine."""
    return f"{engine or engine_of(engine_version).name}{major(engine_version)}"


def major(engine_version: str) -> str:
    """The major version, as `17` or, for MySQL, `8.4`."""
    return engine_of(engine_version).major(engine_version)


def zones(region_name: str) -> list[str]:
    return [f"{region_name}{letter}" for letter in AVAILABILITY_ZONES]


def filtered(
    documents: Sequence[T], filters: Filters | None, known: Mapping[str, Callable[[T], Any]]
) -> list[T]:
    """The documents that pass every filter; `known` has, for each filter's name, the value that it compares.

    Raises AwsError InvalidParameterValue for a filter that the operation does not have or a malformed identifier,
    InvalidParameterCombination for a filter without values.
    """
    result = list(documents)
    for each in filters or ():
        reading = known.get(each["Name"])
        if reading is None:
            raise invalid_parameter_value(f"Unrecognized filter name: {each['Name']}")
        _check_filter_values(each["Name"], each["Values"])
        wanted = set(each["Values"])
        result = [item for item in result if wanted & set(_as_list(reading(item)))]
    return result


def _check_filter_values(name: str, values: Sequence[str]) -> None:
    if not values:
        title = FILTER_TITLES.get(name, f"values of the filter {name}")
        raise invalid_parameter_combination(f"The list of {title} must not be empty.")
    for value in values if name in IDENTIFIER_FILTERS else ():
        arn = parse_arn(value)
        of_this_type = arn is not None and (arn.service, arn.kind) == ("rds", IDENTIFIER_FILTERS[name])
        identifier(arn.name if arn and of_this_type else value, f"Filter: {name}")


def with_identifier(filters: Filters | None, name: str, value: str) -> Filters:
    """The filters of a request that also names a resource, which counts as one more value of the filter `name`."""
    values = [each for item in filters or () if item["Name"] == name for each in item["Values"]]
    return [
        *(item for item in filters or () if item["Name"] != name),
        {"Name": name, "Values": [*values, value]},
    ]


def no_filters(filters: Filters | None) -> None:
    """For operations that have no filters. Raises AwsError InvalidParameterValue."""
    filtered((), filters, {})


def _as_list(value: Any) -> list[Any]:
    return list(value) if isinstance(value, (list, tuple, set)) else [value]


# What the API accepts for names, passwords, windows and numbers; each violation is an AWS error.

PASSWORD_LENGTH = range(8, 42)
"""The API model's 8–41; the guide allows 8–99 (FACTS 1.27). What both allow is allowed here."""
PORTS = range(1150, 65536)
RETENTION_DAYS = range(1, 36)
"""FACTS 11.1."""
TIERS = range(16)
"""FACTS 4.9, 4.11."""
LARGEST_ACUS = 384
"""FACTS 5.2: the limit for the engine version and the platform version that a new cluster has here."""
LIFECYCLES = ("open-source-rds-extended-support", "open-source-rds-extended-support-disabled")
NETWORKS = ("IPV4", "DUAL")
NOTHING: tuple[object, ...] = (None, "", [], {})
"""Values by which a client asks for nothing; 0 and false are settings."""
HOW_TO_MODIFY = frozenset({"AllowMajorVersionUpgrade", "ApplyImmediately", "CertificateRotationRestart"})
"""Request parameters that say how something is to be modified, and not what."""

_CLOCK = r"([01]\d|2[0-3]):([0-5]\d)"
_BACKUP_WINDOW = re.compile(rf"^{_CLOCK}-{_CLOCK}$")
_DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
_MAINTENANCE_WINDOW = re.compile(rf"^({'|'.join(_DAYS)}):{_CLOCK}-({'|'.join(_DAYS)}):{_CLOCK}$")
MINUTES_A_DAY, MINUTES_A_WEEK, SHORTEST_WINDOW = 1440, 10080, 30
DEFAULT_BACKUP_HOUR, DEFAULT_MAINTENANCE_HOUR = 9, 10
"""The hours of windows that nobody has named, or one of the next if a named window is in the way."""


def not_offered(what: str) -> AwsError:
    """The error for a parameter that AWS knows and this region cannot honor: better refused than ignored."""
    return invalid_parameter_combination(f"{what} is not offered by this local region.")


def require_change(asked: Mapping[str, Any], pending: Mapping[str, Any]) -> None:
    """For the calls that modify something: a request without changes needs changes that are pending.

    Raises InvalidParameterCombination; other programs know by its text that nothing has to change.
    """
    wanted = [name for name, value in asked.items() if name not in HOW_TO_MODIFY and value not in NOTHING]
    if not wanted and not (asked.get("ApplyImmediately") and pending):
        raise invalid_parameter_combination("No modifications were requested")


def require_volume(cluster: Cluster, what: str) -> None:
    """Here a global database's secondary cluster has no volume, so no backup. Raises not_offered's error."""
    if storage_server_of(cluster) is not None:
        raise not_offered(f"{what} of a secondary cluster of a global database")


def check_range(name: str, value: int | None, allowed: range) -> None:
    if value is not None and value not in allowed:
        raise invalid_parameter_value(
            f"Invalid value {value} for parameter {name}: it must be from {allowed.start} to {allowed.stop - 1}."
        )


def check_password(password: str, allowed: range = PASSWORD_LENGTH) -> None:
    if len(password) not in allowed:
        raise invalid_parameter_value(
            "The parameter MasterUserPassword is not a valid password because it must have from "
            f"{allowed.start} to {allowed.stop - 1} characters."
        )
    if any(character in '/@"' or not "!" <= character <= "~" for character in password):
        raise invalid_parameter_value(
            "The parameter MasterUserPassword is not a valid password. "
            "Only printable ASCII characters besides '/', '@', '\"', ' ' may be used."
        )


def check_backup_window(window: str) -> tuple[int, int]:
    """The minute of the day at which the window begins, and its minutes. Raises InvalidParameterValue."""
    match = _BACKUP_WINDOW.match(window)
    if not match:
        raise invalid_parameter_value(
            f"Invalid backup window format: {window} must be given as hh24:mi-hh24:mi (UTC)."
        )
    begin, end = (int(match[i]) * 60 + int(match[i + 1]) for i in (1, 3))
    minutes = (end - begin) % MINUTES_A_DAY
    if minutes < SHORTEST_WINDOW:
        raise invalid_parameter_value("The backup window must be at least 30 minutes.")
    return begin, minutes


def check_maintenance_window(window: str) -> tuple[int, int]:
    """The minute of the week at which the window begins, and its minutes. Raises InvalidParameterValue."""
    match = _MAINTENANCE_WINDOW.match(window.lower())
    if not match:
        raise invalid_parameter_value(
            f"Invalid maintenance window format: {window} must be given as ddd:hh24:mi-ddd:hh24:mi (UTC)."
        )
    begin, end = (
        _DAYS.index(match[i]) * MINUTES_A_DAY + int(match[i + 1]) * 60 + int(match[i + 2]) for i in (1, 4)
    )
    minutes = (end - begin) % MINUTES_A_WEEK
    if minutes not in range(SHORTEST_WINDOW, MINUTES_A_DAY + 1):
        raise invalid_parameter_value("The maintenance window must be from 30 minutes to 24 hours.")
    return begin, minutes


def windows(backup: str | None, maintenance: str | None) -> tuple[str, str]:
    """Both windows of a new resource: those that are given and, in place of None, one that doesn't overlap.

    Raises InvalidParameterValue for a malformed window, and for two that overlap.
    """
    hours = [f"{hour:02}:00-{hour:02}:30" for hour in range(24)]
    daily = [backup] if backup else hours[DEFAULT_BACKUP_HOUR:] + hours[:DEFAULT_BACKUP_HOUR]
    later = hours[DEFAULT_MAINTENANCE_HOUR:] + hours[:DEFAULT_MAINTENANCE_HOUR]
    weekly = [maintenance] if maintenance else [f"sun:{hour[:6]}sun:{hour[6:]}" for hour in later]
    for one in daily:
        for other in weekly:
            if not _overlap(one, other):
                return one, other.lower()
    raise invalid_parameter_value("The backup window and maintenance window must not overlap.")


def _overlap(backup: str, maintenance: str) -> bool:
    """Whether a daily and a weekly window have a minute in common: one of them begins within the other."""
    (begin, minutes), (start, long) = check_backup_window(backup), check_maintenance_window(maintenance)
    return (begin - start) % MINUTES_A_DAY < long or (start - begin) % MINUTES_A_DAY < minutes


def check_lifecycle(name: str | None) -> None:
    if name not in (None, *LIFECYCLES):
        raise invalid_parameter_value(
            f"Invalid value {name} for EngineLifecycleSupport: it must be one of {', '.join(LIFECYCLES)}."
        )


def check_network(asked: str | None, supported: Sequence[str]) -> None:
    """NetworkType follows from the subnet group. Raises InvalidParameterValue, NetworkTypeNotSupported."""
    if asked not in (None, *NETWORKS):
        raise invalid_parameter_value(
            f"Invalid network type {asked}: it must be one of {', '.join(NETWORKS)}."
        )
    if asked is not None and asked not in supported:
        raise aws_error(
            "NetworkTypeNotSupported",
            f"The network type {asked} isn't supported by the DB subnet group, which has {', '.join(supported)}.",
        )


def check_option_group(name: str | None, default: str) -> None:
    """Aurora PostgreSQL has only the default option group. Raises OptionGroupNotFoundFault."""
    if name not in (None, default):
        raise aws_error("OptionGroupNotFoundFault", f"Specified OptionGroupName: {name} not found.")


def check_serverless(minimum: float | None, maximum: float | None, pause: int | None) -> None:
    """Check a Serverless v2 cluster's capacity (FACTS 5.1–5.3, 5.14). Raises InvalidParameterValue."""
    if minimum is None or maximum is None:
        raise invalid_parameter_value(
            "ServerlessV2ScalingConfiguration needs both MinCapacity and MaxCapacity."
        )
    for name, value in (("MinCapacity", minimum), ("MaxCapacity", maximum)):
        if value * 2 != int(value * 2) or not 0 <= value <= LARGEST_ACUS:
            raise invalid_parameter_value(
                f"Serverless v2 {name} {value:g} is not valid: 0 to {LARGEST_ACUS} in steps of 0.5."
            )
    if maximum < 1:
        raise invalid_parameter_value(
            f"Serverless v2 maximum capacity {maximum:g} isn't valid. It must be at least 1."
        )
    if minimum > maximum:
        raise invalid_parameter_value(
            f"Serverless v2 minimum capacity {minimum:g} is greater than the maximum {maximum:g}."
        )
    if pause is not None:
        if minimum != 0:
            raise invalid_parameter_value(
                "SecondsUntilAutoPause can only be specified when minimum capacity is 0"
            )
        check_range("SecondsUntilAutoPause", pause, range(300, 86401))


# Which resource of this Region an identifier means: the one place where ARNs are read.
#
# An ARN of another Region, another account or another kind of resource names nothing here, even if a resource here
# has the name at its end. Code that took only that name would delete somebody else's cluster.


@dataclass(frozen=True, slots=True)
class Arn:
    """An Amazon Resource Name, `arn:PARTITION:SERVICE:REGION:ACCOUNT:KIND:NAME`; some services write KIND/NAME."""

    partition: str
    service: str
    region: str
    account: str
    kind: str
    name: str


_ARN = re.compile(r"arn:([^:]*):([^:]*):([^:]*):([^:]*):(?:([^:/]*)[:/])?(.*)", re.DOTALL)


def parse_arn(text: str) -> Arn | None:
    """The parts of an ARN; None for any other text."""
    found = _ARN.fullmatch(text)
    return Arn(*(part or "" for part in found.groups())) if found else None


def own_name(region: RegionState, kind: str, given: str) -> str:
    """The name, in lower case, of the RDS resource that an identifier or an ARN means here.

    `kind` is as in ARNs: `cluster`, `db`, `pg` … Empty for any other ARN: no resource has that name.
    """
    arn = parse_arn(given)
    if arn is None:
        return given.lower()
    where = "" if kind == "global-cluster" else region.name
    here = ("aws", "rds", where, region.account, kind)
    return arn.name.lower() if (arn.partition, arn.service, arn.region, arn.account, arn.kind) == here else ""


# How many resources of each kind an account may have in a Region.

# FACTS 1.24 for instances, clusters and custom endpoints, 4.5 for read replicas; the others are from the AWS
# CLI's documented output of describe-account-attributes, with the model's names (API `AccountQuota`).
QUOTAS: Final[Mapping[str, int]] = {
    "AllocatedStorage": 100_000,
    "AuthorizationsPerDBSecurityGroup": 20,
    "CustomEndpointsPerDBCluster": 5,
    "DBClusterParameterGroups": 50,
    "DBClusterRoles": 5,
    "DBClusters": 40,
    "DBInstanceRoles": 5,
    "DBInstances": 40,
    "DBParameterGroups": 50,
    "DBSecurityGroups": 25,
    "DBSubnetGroups": 50,
    "EventSubscriptions": 20,
    "ManualClusterSnapshots": 100,
    "ManualSnapshots": 100,
    "OptionGroups": 20,
    "ReadReplicasPerMaster": 15,
    "ReservedDBInstances": 40,
    "SubnetsPerDBSubnetGroup": 20,
}
MOST_READERS: Final = 15
"""The number of a cluster's readers at most (FACTS 1.1, 6.2)."""
