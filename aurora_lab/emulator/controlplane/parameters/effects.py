"""Computes the settings that a lab server runs with, from its parameter groups and instance class."""

import math
import re
from collections.abc import Mapping
from functools import lru_cache
from itertools import pairwise
from typing import Any

from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue
from aurora_lab.emulator.controlplane.parameters import rds
from aurora_lab.emulator.controlplane.parameters.aurora import (
    APPLIED_VALUES,
    APPLIED_WHEN_SET,
    CIPHERS,
    EFFECTIVE_ONLY_ON_AURORA,
    ENGINE_DEFAULTS,
    HOST_DEPENDENT,
    LAB_MAXIMUMS,
    NOT_MODIFIABLE,
    RESERVED_BY_LAB,
    SYSTEM_DEFAULTS,
)
from aurora_lab.emulator.controlplane.parameters.catalogue import DATA_TYPES, force_ssl_default
from aurora_lab.emulator.controlplane.parameters.formulas import (
    FormulaError,
    HostSpec,
    evaluate_formula,
    is_formula,
)
from aurora_lab.emulator.controlplane.parameters.mysql.effects import mysql_server_options
from aurora_lab.emulator.controlplane.parameters.parameter import AURORA_ADDED_PARAMETERS, BOOLEAN_SPELLINGS
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_PARAMETER_GROUP,
    INSTANCE_PARAMETER_GROUP,
    RDS_POSTGRES,
    Cluster,
    Instance,
    ParameterGroup,
    parameter_changes,
)
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import (
    GIB,
    RDS_CLASSES,
    SERVERLESS_CLASS,
    is_serverless,
)
from aurora_lab.emulator.controlplane.store import Kind, Store

AURORA_ENGINE_ONLY = EFFECTIVE_ONLY_ON_AURORA.union(
    item.name for item in AURORA_ADDED_PARAMETERS if item.name.startswith("apg_")
)
STORED_ONLY_PARAMETERS = (HOST_DEPENDENT | AURORA_ENGINE_ONLY) - NOT_MODIFIABLE - RESERVED_BY_LAB
"""Parameters that a group accepts but that have no effect on the lab's servers, except with APPLIED_VALUES."""
IGNORED_VALUES = "aurora_lab.ignored_parameters"
"""The setting that lists such values. Being a setting, it makes a change of one a change of the server's parameters."""
APPLIED_UNMODIFIABLE_DEFAULTS = frozenset({"hot_standby_feedback"})
PER_STAGE_STATS_PARAMETERS = ("log_parser_stats", "log_planner_stats", "log_executor_stats")
"""PostgreSQL does not start with both `log_statement_stats` and one of these."""
LOCK_LIMIT_PARAMETERS = ("max_locks_per_transaction", "max_pred_locks_per_transaction")
DEFAULT_TOTAL_LOCKS = 6400
"""The capacity of stock PostgreSQL: 64 locks for each of 100 connections."""
MAX_TOTAL_LOCKS = 320_000
MIN_LOCKS_PER_TRANSACTION = 10

# Pairs of ACUs and connections (FACTS 5.11). AWS's values are linear between two points.
SERVERLESS_CONNECTIONS = ((1.0, 189), (4.0, 823), (8.0, 1669), (16.0, 3360), (32.0, 5000))
SERVERLESS_CONNECTIONS_AT_LOW_MINIMUM = 2000
LOW_MINIMUM_ACUS = 0.5

SET_BY_THE_DATA_PLANE = frozenset({"rds.extensions"})
AWS_BOOLEAN_PARAMETERS = frozenset(item.name for item in AURORA_ADDED_PARAMETERS if item.kind == "boolean")
"""Parameters added by AWS that are 1 or 0 in a group, but on or off in a server."""


def effective_parameters(
    store: Store, catalogue: ParameterCatalogue, cluster: Cluster | None, instance: Instance
) -> dict[str, str]:
    """Return the settings for this instance's server, keyed by their PostgreSQL names.

    The instance's DB parameter group overrides the cluster's group, and both override Aurora's defaults. Formulas are
    evaluated for the instance's class. A value set with `pending-reboot` applies from the next start, and
    `instance["_lab"]["booted_at"]` is the time of the last start. Settings that only suit AWS's hosts are omitted.

    For MySQL, return only the options for values that users have set.
    """
    overrides = user_parameter_values(store, cluster, instance)
    if get_engine(catalogue.engine_version).passes_only_user_parameters:
        return mysql_server_options(overrides, instance_host_spec(cluster, instance))
    connections = serverless_max_connections(cluster) if cluster and is_serverless(instance) else None
    is_rds = instance.get("Engine") == RDS_POSTGRES
    return dict(
        _postgresql_settings(
            catalogue, tuple(overrides.items()), instance_host_spec(cluster, instance), connections, is_rds
        )
    )


@lru_cache(maxsize=64)  # Called after every document change, nearly always with the same result.
def _postgresql_settings(
    catalogue: ParameterCatalogue,
    values: tuple[tuple[str, str], ...],
    host: HostSpec,
    connections: int | None,
    is_rds: bool,
) -> Mapping[str, str]:
    """Compute the settings. `connections` is the default `max_connections` of a serverless instance, else None."""
    overrides = dict(values)
    applied_when_set = APPLIED_WHEN_SET | HOST_DEPENDENT | (rds.APPLIED_WHEN_SET if is_rds else set())
    ignored = {
        name: f"{name} = {value}"
        for name, value in values
        if name in STORED_ONLY_PARAMETERS and not re.fullmatch(APPLIED_VALUES.get(name, "(?!)"), value)
    }
    rows = {row["name"].lower(): row for row in catalogue.settings}
    settings = {IGNORED_VALUES: ", ".join(ignored.values())} if ignored else {}
    for name, value in {**_default_values(is_rds=is_rds), **overrides}.items():
        row = rows.get(name)
        if row is None or name in ignored or (name in applied_when_set and name not in overrides):
            continue
        resolved = _resolve_value(row, value, host)
        if resolved is not None:
            settings[row["name"]] = resolved
    if "max_connections" not in overrides and connections is not None:
        settings["max_connections"] = str(connections)
    _limit_lock_tables(settings, overrides)
    if any(settings.get(name) == "on" for name in PER_STAGE_STATS_PARAMETERS):
        settings.pop("log_statement_stats", None)
    if BOOLEAN_SPELLINGS.get(overrides.get("rds.logical_replication", "0").lower()) == "on":
        settings["wal_level"] = "logical"
    aws_defaults = {
        name: value
        for name, value in _aws_parameter_defaults(catalogue).items()
        if not is_rds or rds.has_aws_parameter(name)
    }
    for name, value in {**aws_defaults, **overrides}.items():
        if _is_settable_custom_parameter(name, settings):
            settings[name] = (
                BOOLEAN_SPELLINGS.get(value.lower(), value) if name in AWS_BOOLEAN_PARAMETERS else value
            )
    return settings


def instance_host_spec(cluster: Cluster | None, instance: Instance) -> HostSpec:
    """Return the memory, vCPUs and port that parameter formulas are evaluated with."""
    class_name = instance["DBInstanceClass"]
    port = instance["Endpoint"]["Port"] if cluster is None else cluster["Port"]
    if cluster is not None and class_name == SERVERLESS_CLASS:
        # Static parameters are computed from the maximum of the cluster's capacity range (FACTS 5.11). One ACU has 2
        # GiB of memory (FACTS 5.1).
        maximum = _serverless_capacity(cluster, "MaxCapacity")
        return HostSpec(memory_bytes=int(maximum * 2 * GIB), vcpus=max(1, int(maximum // 4)), port=port)
    vcpus, memory = RDS_CLASSES.get(class_name, (2, 16 * GIB))
    return HostSpec(memory_bytes=memory, vcpus=vcpus, port=port)


def serverless_max_connections(cluster: Cluster) -> int:
    """Return the default `max_connections` for the cluster's range of ACUs (FACTS 5.11)."""
    maximum = _serverless_capacity(cluster, "MaxCapacity")
    points = SERVERLESS_CONNECTIONS
    connections = points[-1][1]
    for (low_acus, low_connections), (high_acus, high_connections) in pairwise(points):
        if maximum <= high_acus:
            fraction = (max(maximum, low_acus) - low_acus) / (high_acus - low_acus)
            connections = round(low_connections + fraction * (high_connections - low_connections))
            break
    if _serverless_capacity(cluster, "MinCapacity") <= LOW_MINIMUM_ACUS:
        return min(connections, SERVERLESS_CONNECTIONS_AT_LOW_MINIMUM)
    return connections


def user_parameter_values(store: Store, cluster: Cluster | None, instance: Instance) -> dict[str, str]:
    """Return the user-set values from the instance's two parameter groups, except those pending a reboot."""
    booted_at = instance["_lab"].get("booted_at")
    values = {}
    if cluster is not None:
        values = parameter_group_values(
            store, CLUSTER_PARAMETER_GROUP, cluster["DBClusterParameterGroup"], booted_at
        )
    for group in instance.get("DBParameterGroups", ()):
        values |= parameter_group_values(
            store, INSTANCE_PARAMETER_GROUP, group["DBParameterGroupName"], booted_at
        )
    return values


def parameter_group_values(
    store: Store, kind: Kind[ParameterGroup], name: str, booted_at: str | None
) -> dict[str, str]:
    """Return a group's values as they apply to an instance started at `booted_at`, or the latest ones for None.

    A default group or a missing group has no values.
    """
    document = store.get(kind, name.lower())
    values: dict[str, str] = {}
    for parameter, changes in parameter_changes(document).items():
        applicable = [
            change
            for change in changes
            if booted_at is None or change["method"] == "immediate" or change["at"] <= booted_at
        ]
        if applicable and applicable[-1]["value"] is not None:
            values[parameter] = applicable[-1]["value"]
    return values


def _default_values(*, is_rds: bool) -> dict[str, str]:
    fixed = (NOT_MODIFIABLE | RESERVED_BY_LAB) - APPLIED_UNMODIFIABLE_DEFAULTS
    defaults = {**ENGINE_DEFAULTS, **SYSTEM_DEFAULTS}
    if is_rds:
        fixed |= rds.NOT_MODIFIABLE | rds.WITHOUT_DEFAULT
        defaults |= rds.SYSTEM_DEFAULTS
    return {name: value for name, value in defaults.items() if name not in fixed}


def _aws_parameter_defaults(catalogue: ParameterCatalogue) -> dict[str, str]:
    defaults = {
        item.name: item.value for item in AURORA_ADDED_PARAMETERS if item.name not in SET_BY_THE_DATA_PLANE
    }
    defaults["rds.force_ssl"] = force_ssl_default(catalogue)
    return {name: value for name, value in defaults.items() if value is not None}


def _is_settable_custom_parameter(name: str, settings: Mapping[str, str]) -> bool:
    """Return whether a server can be given a parameter that PostgreSQL itself doesn't define.

    PostgreSQL accepts any name with a dot, so `SHOW rds.force_ssl` works as on Aurora. A library's parameters are set
    only if the library is preloaded.
    """
    prefix, dot, _ = name.partition(".")
    libraries = settings.get("shared_preload_libraries", "").replace(" ", "").split(",")
    return bool(dot) and (prefix == "rds" or prefix in libraries)


def _resolve_value(row: Mapping[str, Any], value: str, host: HostSpec) -> str | None:
    kind = DATA_TYPES[row["vartype"]]
    if row["name"] == "ssl_ciphers":
        ciphers = [item.strip() for item in value.split(",")]
        return ":".join(dict.fromkeys(f"ECDHE-ECDSA-{CIPHERS[item]}" for item in ciphers if item in CIPHERS))
    if kind == "boolean":
        return BOOLEAN_SPELLINGS.get(value.lower())
    if kind not in ("integer", "float"):
        return value
    try:
        number = float(evaluate_formula(value, host)) if is_formula(value) else float(value)
    except FormulaError, ValueError:
        return None
    limit = LAB_MAXIMUMS.get(row["name"], float(row["max_val"]))
    number = min(max(number, float(row["min_val"])), limit, float(row["max_val"]))
    return str(int(number)) if kind == "integer" else f"{number:.12g}"


def _limit_lock_tables(settings: dict[str, str], overrides: Mapping[str, str]) -> None:
    """Limit the memory of the lock tables, which grows with connections times locks per transaction.

    Unless the user has set a value, allow just enough locks per transaction (from 10 to 64) to reach stock PostgreSQL's
    total number of locks. With `max_connections` at 1,802, a server used 55 MB with 64 locks per transaction, and 17 MB
    with 10.
    """
    connections = int(settings.get("max_connections", "100"))
    for name in LOCK_LIMIT_PARAMETERS:
        requested = (
            int(settings[name])
            if name in overrides and name in settings
            else math.ceil(DEFAULT_TOTAL_LOCKS / connections)
        )
        maximum = max(MIN_LOCKS_PER_TRANSACTION, MAX_TOTAL_LOCKS // connections)
        locks = min(max(requested, MIN_LOCKS_PER_TRANSACTION), maximum)
        settings[name] = str(locks if name in overrides else min(locks, 64))


def _serverless_capacity(cluster: Cluster, field: str) -> float:
    scaling: Mapping[str, Any] = cluster.get("ServerlessV2ScalingConfiguration", {})
    return float(scaling.get(field, 1.0))
