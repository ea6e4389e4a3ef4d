"""Validates request parameters: identifiers, passwords, windows and numeric ranges.

Each violation raises an AWS error.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    Cluster,
    is_replica_cluster,
    uses_or_awaits_gateway,
)
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server

IDENTIFIER_PATTERN = re.compile(r"[A-Za-z](?:-?[A-Za-z0-9])*")


PASSWORD_LENGTHS = range(8, 42)
"""The API model allows 8–41 characters and the user guide 8–99 (FACTS 1.27). The stricter range applies."""
VALID_PORTS = range(1150, 65536)
RETENTION_DAYS = range(1, 36)
"""The allowed backup retention periods (FACTS 11.1)."""
PROMOTION_TIERS = range(16)
"""The allowed promotion tiers (FACTS 4.9, 4.11)."""
MAX_ACUS = 384
"""The limit for the engine and platform versions that new clusters get here (FACTS 5.2)."""
LIFECYCLE_SUPPORT_VALUES = ("open-source-rds-extended-support", "open-source-rds-extended-support-disabled")
NETWORK_TYPES = ("IPV4", "DUAL")
MOVE_INTO_VPC_ADVICE = (
    "To use a VPC, set EnableVPCNetworking to true and EnableInternetAccessGateway to false."
)
EMPTY_VALUES: tuple[object, ...] = (None, "", [], {})
"""Values that count as "not specified". 0 and False are real settings."""
MODIFY_OPTIONS = frozenset({"AllowMajorVersionUpgrade", "ApplyImmediately", "CertificateRotationRestart"})
"""Request parameters that control how a modification is applied, and change nothing themselves."""

_TIME_PATTERN = r"([01]\d|2[0-3]):([0-5]\d)"
_BACKUP_WINDOW = re.compile(rf"^{_TIME_PATTERN}-{_TIME_PATTERN}$")
_DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
_MAINTENANCE_WINDOW = re.compile(
    rf"^({'|'.join(_DAYS)}):{_TIME_PATTERN}-({'|'.join(_DAYS)}):{_TIME_PATTERN}$"
)
MINUTES_PER_DAY = 1440
MINUTES_PER_WEEK = 10080
MIN_WINDOW_MINUTES = 30
# Start hours of the default windows. A later hour is used if they would overlap a requested window.
DEFAULT_BACKUP_HOUR = 9
DEFAULT_MAINTENANCE_HOUR = 10


def normalize_identifier(value: str, parameter: str, max_length: int = 63) -> str:
    """Validate the identifier in the request parameter `parameter`, and return it in lower case.

    It must have 1 to `max_length` letters, digits and hyphens, start with a letter, and have no trailing or doubled
    hyphen. Raises InvalidParameterValue otherwise.
    """
    if not 1 <= len(value) <= max_length or not IDENTIFIER_PATTERN.fullmatch(value):
        raise invalid_parameter_value(
            f"The parameter {parameter} is not a valid identifier. Identifiers must begin with a letter; "
            "must contain only ASCII letters, digits, and hyphens; and must not end with a hyphen or contain "
            f"two consecutive hyphens. They are 1 to {max_length} characters long."
        )
    return value.lower()


def unsupported_error(feature: str) -> AwsError:
    """Build the error for an AWS feature that the emulator lacks. Rejecting it is safer than ignoring it."""
    return invalid_parameter_combination(f"{feature} is not offered by this local region.")


def cluster_state_error(cluster: Cluster, problem: str = "") -> AwsError:
    """Build an InvalidDBClusterStateFault. `problem` follows the cluster's name, and by default gives its status."""
    problem = problem or f"is in {cluster['Status']} state: it must be available."
    return aws_error("InvalidDBClusterStateFault", f"DB cluster {cluster['DBClusterIdentifier']} {problem}")


def require_modification(params: Mapping[str, Any], pending: Mapping[str, Any]) -> None:
    """Raise InvalidParameterCombination if a Modify request has no changes and applies no pending ones.

    Keep the message as it is: client programs match on it to recognize a request that changes nothing.
    """
    changes = [
        name for name, value in params.items() if name not in MODIFY_OPTIONS and value not in EMPTY_VALUES
    ]
    if not changes and not (params.get("ApplyImmediately") and pending):
        raise invalid_parameter_combination("No modifications were requested")


def require_aurora_modification(params: Mapping[str, Any]) -> None:
    """Like `require_modification`, but ApplyImmediately is enough, whether it is true or false.

    Terraform sends nothing else if only `apply_immediately` has changed, or if an instance's `engine_version` follows
    its cluster's.
    """
    if params.get("ApplyImmediately") is None:
        require_modification(params, {})


def require_not_replica(cluster: Cluster, feature: str) -> None:
    """Raise InvalidDBClusterStateFault for an Aurora read replica, which has no writer or volume in the emulator."""
    if is_replica_cluster(cluster):
        raise aws_error(
            "InvalidDBClusterStateFault",
            f"{feature} is not offered by this local region while DB cluster {cluster['DBClusterIdentifier']} is a "
            "read replica. Promote it first, with PromoteReadReplicaDBCluster.",
        )


def validate_final_snapshot_choice(skip: bool, name: str | None) -> None:
    """Raise InvalidParameterCombination unless a deletion either skips its final snapshot or names it."""
    if skip and name:
        raise invalid_parameter_combination(
            "Only one of SkipFinalSnapshot and FinalDBSnapshotIdentifier can be specified"
        )
    if not skip and not name:
        raise invalid_parameter_combination(
            "FinalDBSnapshotIdentifier is required unless SkipFinalSnapshot is specified."
        )


def require_volume(cluster: Cluster, feature: str) -> None:
    """Raise InvalidParameterCombination for a global database's secondary cluster.

    In the emulator, such a cluster has no volume and therefore no backup. Neither has a read replica.
    """
    require_not_replica(cluster, feature)
    if secondary_storage_server(cluster) is not None:
        raise unsupported_error(f"{feature} of a secondary cluster of a global database")


def require_vpc_networking(cluster: Cluster, feature: str) -> None:
    """Raise InvalidParameterCombination for a cluster with an internet access gateway (FACTS 13.29)."""
    if uses_or_awaits_gateway(cluster):
        raise invalid_parameter_combination(
            f"{feature} requires VPC networking, but DB cluster {cluster['DBClusterIdentifier']} uses an internet "
            f"access gateway. {MOVE_INTO_VPC_ADVICE}"
        )


def validate_range(params: Mapping[str, Any], name: str, allowed: range) -> None:
    value = params.get(name)
    if value is not None and value not in allowed:
        if name == "BackupRetentionPeriod":
            raise invalid_parameter_value(
                f"Invalid backup retention period: {value}. Retention period must be between {allowed.start} and "
                f"{allowed.stop - 1}."
            )
        raise invalid_parameter_value(
            f"Invalid value {value} for parameter {name}: it must be from {allowed.start} to {allowed.stop - 1}."
        )


def validate_choice(subject: str, value: object, choices: Sequence[object]) -> None:
    if value not in (None, *choices):
        raise invalid_parameter_value(
            f"Invalid {subject} {value}: it must be one of {', '.join(map(str, choices))}."
        )


def require_params(params: Mapping[str, Any], *names: str) -> None:
    for name in names:
        if not params.get(name):
            raise invalid_parameter_value(f"The parameter {name} must be provided and must not be blank.")


def validate_password(password: str, lengths: range = PASSWORD_LENGTHS) -> None:
    if len(password) not in lengths:
        limit = f"shorter than {lengths[0]}" if len(password) < lengths[0] else f"longer than {lengths[-1]}"
        raise invalid_parameter_value(
            f"The parameter MasterUserPassword is not a valid password because it is {limit} characters."
        )
    if any(character in '/@"' or not "!" <= character <= "~" for character in password):
        raise invalid_parameter_value(
            "The parameter MasterUserPassword is not a valid password. "
            "Only printable ASCII characters besides '/', '@', '\"', ' ' may be used."
        )


def parse_backup_window(window: str) -> tuple[int, int]:
    """Return the window's start (minute of the day) and length in minutes. Raises InvalidParameterValue."""
    match = _BACKUP_WINDOW.match(window)
    if not match:
        raise invalid_parameter_value(
            f"Invalid backup window format: {window} must be given as hh24:mi-hh24:mi (UTC)."
        )
    begin, end = (int(match[i]) * 60 + int(match[i + 1]) for i in (1, 3))
    minutes = (end - begin) % MINUTES_PER_DAY
    if minutes < MIN_WINDOW_MINUTES:
        raise invalid_parameter_value("The backup window must be at least 30 minutes.")
    return begin, minutes


def parse_maintenance_window(window: str) -> tuple[int, int]:
    """Return the window's start (minute of the week) and length in minutes. Raises InvalidParameterValue."""
    match = _MAINTENANCE_WINDOW.match(window.lower())
    if not match:
        raise invalid_parameter_value(
            f"Invalid maintenance window format: {window} must be given as ddd:hh24:mi-ddd:hh24:mi (UTC)."
        )
    begin, end = (
        _DAYS.index(match[i]) * MINUTES_PER_DAY + int(match[i + 1]) * 60 + int(match[i + 2]) for i in (1, 4)
    )
    minutes = (end - begin) % MINUTES_PER_WEEK
    if minutes not in range(MIN_WINDOW_MINUTES, MINUTES_PER_DAY + 1):
        raise invalid_parameter_value("The maintenance window must be from 30 minutes to 24 hours.")
    return begin, minutes


def validate_windows(params: Mapping[str, Any]) -> None:
    """Raise InvalidParameterValue if a requested backup or maintenance window is malformed."""
    if (window := params.get("PreferredBackupWindow")) is not None:
        parse_backup_window(window)
    if (window := params.get("PreferredMaintenanceWindow")) is not None:
        parse_maintenance_window(window)


def choose_windows(backup: str | None, maintenance: str | None) -> tuple[str, str]:
    """Return a new resource's backup and maintenance windows, replacing None with a default that doesn't overlap.

    Raises InvalidParameterValue if a window is malformed or the two overlap.
    """
    backup_hours = [(DEFAULT_BACKUP_HOUR + delay) % 24 for delay in range(24)]
    maintenance_hours = [(DEFAULT_MAINTENANCE_HOUR + delay) % 24 for delay in range(24)]
    backup_candidates = [backup] if backup else [f"{hour:02}:00-{hour:02}:30" for hour in backup_hours]
    maintenance_candidates = (
        [maintenance] if maintenance else [f"sun:{hour:02}:00-sun:{hour:02}:30" for hour in maintenance_hours]
    )
    for backup_window in backup_candidates:
        for maintenance_window in maintenance_candidates:
            if not windows_overlap(backup_window, maintenance_window):
                return backup_window, maintenance_window.lower()
    raise invalid_parameter_value("The backup window and maintenance window must not overlap.")


def windows_overlap(backup: str, maintenance: str) -> bool:
    """Return whether either window starts inside the other."""
    (daily_start, daily_length) = parse_backup_window(backup)
    (weekly_start, weekly_length) = parse_maintenance_window(maintenance)
    backup_starts_inside = (daily_start - weekly_start) % MINUTES_PER_DAY < weekly_length
    maintenance_starts_inside = (weekly_start - daily_start) % MINUTES_PER_DAY < daily_length
    return backup_starts_inside or maintenance_starts_inside


def validate_lifecycle_support(name: str | None) -> None:
    if name not in (None, *LIFECYCLE_SUPPORT_VALUES):
        raise invalid_parameter_value(
            f"Invalid value {name} for EngineLifecycleSupport: it must be one of {', '.join(LIFECYCLE_SUPPORT_VALUES)}."
        )


def validate_network_type(requested: str | None) -> None:
    """Raise InvalidParameterValue for an unknown type, and NetworkTypeNotSupported for any but IPV4."""
    validate_choice("network type", requested, NETWORK_TYPES)
    if requested not in (None, "IPV4"):
        raise aws_error(
            "NetworkTypeNotSupported",
            f"The network type {requested} is not offered by this local region, whose endpoints have only IPv4 "
            "addresses. Use IPV4.",
        )


def validate_option_group(name: str | None, default: str) -> None:
    """Raise OptionGroupNotFoundFault for any group but the default, the only one that Aurora PostgreSQL has."""
    if name not in (None, default):
        raise aws_error("OptionGroupNotFoundFault", f"Specified OptionGroupName: {name} not found.")


def validate_serverless_scaling(scaling: Mapping[str, Any]) -> None:
    """Raise InvalidParameterValue for an invalid Serverless v2 scaling configuration (FACTS 5.1–5.3, 5.14)."""
    minimum = scaling.get("MinCapacity")
    maximum = scaling.get("MaxCapacity")
    if minimum is None or maximum is None:
        raise invalid_parameter_value(
            "ServerlessV2ScalingConfiguration needs both MinCapacity and MaxCapacity."
        )
    for name, value in (("MinCapacity", minimum), ("MaxCapacity", maximum)):
        if value * 2 != int(value * 2) or not 0 <= value <= MAX_ACUS:
            raise invalid_parameter_value(
                f"Serverless v2 {name} {value:g} is not valid: it must be from 0 to {MAX_ACUS} in steps of 0.5."
            )
    if maximum < 1:
        raise invalid_parameter_value(
            f"Serverless v2 maximum capacity {maximum:g} isn't valid. It must be at least 1."
        )
    if minimum > maximum:
        raise invalid_parameter_value(
            "Serverless v2 minimum capacity must be less than or equal to maximum capacity"
        )
    if scaling.get("SecondsUntilAutoPause") is not None:
        if minimum != 0:
            raise invalid_parameter_value(
                "SecondsUntilAutoPause can only be specified when minimum capacity is 0"
            )
        validate_range(scaling, "SecondsUntilAutoPause", range(300, 86401))
