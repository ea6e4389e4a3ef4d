"""The parameters that take effect on a server of the lab, and their values."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from itertools import pairwise
from typing import Any

from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.engines.versions import Catalogue
from aurora_lab.emulator.controlplane.metadata.engines import DATABASE_CLASSES, GIB, SERVERLESS, is_serverless
from aurora_lab.emulator.controlplane.parameters import rds
from aurora_lab.emulator.controlplane.parameters.aurora import (
    APPLIED_WHEN_SET,
    CIPHERS,
    ENGINE_DEFAULTS,
    KEPT_BY_THE_LAB,
    LAB_LIMITS,
    NEVER_APPLIED,
    NOT_MODIFIABLE,
    OBEYED_BY_AURORA_ALONE,
    SYSTEM_DEFAULTS,
)
from aurora_lab.emulator.controlplane.parameters.catalogue import DATA_TYPES, force_ssl_default
from aurora_lab.emulator.controlplane.parameters.mysql.effects import server_options
from aurora_lab.emulator.controlplane.parameters.parameter import (
    AURORA_OWN,
    BOOLEANS,
    FormulaError,
    Host,
    evaluate,
    is_formula,
)
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER_PARAMETERS,
    INSTANCE_PARAMETERS,
    POSTGRES,
    Cluster,
    Instance,
    ParameterGroup,
    changes_of,
)
from aurora_lab.emulator.controlplane.store import Kind, Store

AURORAS_ALONE = OBEYED_BY_AURORA_ALONE.union(item.name for item in AURORA_OWN if item.name.startswith("apg_"))
ONLY_RECORDED = (NEVER_APPLIED | AURORAS_ALONE) - NOT_MODIFIABLE - KEPT_BY_THE_LAB
"""Parameters that a group accepts, but no server here obeys."""
APPLIED_ALTHOUGH_FIXED = frozenset({"hot_standby_feedback"})
STATISTICS_OF_STEPS = ("log_parser_stats", "log_planner_stats", "log_executor_stats")
"""PostgreSQL does not start with both `log_statement_stats` and one of these."""
LOCK_TABLES = ("max_locks_per_transaction", "max_pred_locks_per_transaction")
LOCKS_BY_DEFAULT = 6400
"""Locks that stock PostgreSQL has room for: 64 for each of 100 connections."""
LOCKS_AT_MOST = 320_000
FEWEST_LOCKS_EACH = 10

# ACUs and connections (FACTS 5.11); between two points, AWS's figures lie on a line.
SERVERLESS_CONNECTIONS = ((1.0, 189), (4.0, 823), (8.0, 1669), (16.0, 3360), (32.0, 5000))
SERVERLESS_CONNECTIONS_AT_LOW_MINIMUM = 2000
LOW_MINIMUM_ACUS = 0.5

SET_BY_THE_DATA_PLANE = frozenset({"rds.extensions"})
SWITCHES = frozenset(item.name for item in AURORA_OWN if item.kind == "boolean")
"""AWS's own parameters that are 1 or 0 in a group, and on or off in a server."""


def effective_parameters(
    store: Store, catalogue: Catalogue, cluster: Cluster | None, instance: Instance
) -> dict[str, str]:
    """The settings that a server of this instance must have, by PostgreSQL's names.

    The instance's DB parameter group overrides the cluster's group, and both override Aurora's defaults.
    Formulas are computed for the instance's class. A value set with `pending-reboot` applies from the next
    start on (`instance["_lab"]["booted_at"]` is the last one). Settings for AWS's hosts alone are left out.

    For MySQL: its options for what users have set, and nothing else.
    """
    chosen = user_values(store, cluster, instance)
    if engine_of(catalogue.engine_version).options_only:
        return server_options(chosen, host_of(cluster, instance))
    connections = serverless_connections(cluster) if cluster and is_serverless(instance) else None
    of_rds = instance.get("Engine") == POSTGRES
    return dict(_effective(catalogue, tuple(chosen.items()), host_of(cluster, instance), connections, of_rds))


@lru_cache(maxsize=64)  # called after each change of any document, nearly always with the same result
def _effective(
    catalogue: Catalogue,
    values: tuple[tuple[str, str], ...],
    host: Host,
    connections: int | None,
    of_rds: bool,
) -> Mapping[str, str]:
    """`connections`: the default of a serverless instance, else None."""
    chosen = dict(values)
    when_set = APPLIED_WHEN_SET | rds.APPLIED_WHEN_SET if of_rds else APPLIED_WHEN_SET
    rows = {row["name"].lower(): row for row in catalogue.settings}
    result: dict[str, str] = {}
    for name, value in {**_defaults(of_rds=of_rds), **chosen}.items():
        row = rows.get(name)
        if row is None or name in NEVER_APPLIED or (name in when_set and name not in chosen):
            continue
        resolved = _resolved(row, value, host)
        if resolved is not None:
            result[row["name"]] = resolved
    if "max_connections" not in chosen and connections is not None:
        result["max_connections"] = str(connections)
    _bound_locks(result, chosen)
    if any(result.get(name) == "on" for name in STATISTICS_OF_STEPS):
        result.pop("log_statement_stats", None)
    if BOOLEANS.get(chosen.get("rds.logical_replication", "0").lower()) == "on":
        result["wal_level"] = "logical"
    own = {name: value for name, value in _rds_defaults(catalogue).items() if not of_rds or rds.has(name)}
    for name, value in {**own, **chosen}.items():
        if _shown(name, result):
            result[name] = BOOLEANS.get(value.lower(), value) if name in SWITCHES else value
    return result


def host_of(cluster: Cluster | None, instance: Instance) -> Host:
    name = instance["DBInstanceClass"]
    port = instance["Endpoint"]["Port"] if cluster is None else cluster["Port"]
    if cluster is not None and name == SERVERLESS:
        # Static parameters follow the maximum of the range (FACTS 5.11); an ACU is 2 GiB (FACTS 5.1).
        maximum = _capacity(cluster, "MaxCapacity")
        return Host(memory=int(maximum * 2 * GIB), vcpus=max(1, int(maximum // 4)), port=port)
    vcpus, memory = DATABASE_CLASSES.get(name, (2, 16 * GIB))
    return Host(memory=memory, vcpus=vcpus, port=port)


def serverless_connections(cluster: Cluster) -> int:
    """`max_connections` of a serverless instance, by the range of ACUs (FACTS 5.11)."""
    maximum = _capacity(cluster, "MaxCapacity")
    points = SERVERLESS_CONNECTIONS
    connections = points[-1][1]
    for (low, few), (high, many) in pairwise(points):
        if maximum <= high:
            share = (max(maximum, low) - low) / (high - low)
            connections = round(few + share * (many - few))
            break
    if _capacity(cluster, "MinCapacity") <= LOW_MINIMUM_ACUS:
        return min(connections, SERVERLESS_CONNECTIONS_AT_LOW_MINIMUM)
    return connections


def user_values(store: Store, cluster: Cluster | None, instance: Instance) -> dict[str, str]:
    """The values from the instance's two parameter groups, as far as they apply since its last start."""
    booted = instance["_lab"].get("booted_at")
    values = {}
    if cluster is not None:
        values = group_values(store, CLUSTER_PARAMETERS, cluster["DBClusterParameterGroup"], booted)
    for group in instance.get("DBParameterGroups", ()):
        values |= group_values(store, INSTANCE_PARAMETERS, group["DBParameterGroupName"], booted)
    return values


def group_values(
    store: Store, kind: Kind[ParameterGroup], name: str, booted_at: str | None
) -> dict[str, str]:
    """A group's values by parameter, as they apply to an instance started at `booted_at` (None: the latest).

    A default group, or none of that name, sets nothing.
    """
    document = store.get(kind, name.lower())
    values: dict[str, str] = {}
    for parameter, changes in changes_of(document).items():
        counting = [
            change
            for change in changes
            if booted_at is None or change["method"] == "immediate" or change["at"] <= booted_at
        ]
        if counting and counting[-1]["value"] is not None:
            values[parameter] = counting[-1]["value"]
    return values


def _defaults(*, of_rds: bool) -> dict[str, str]:
    fixed = (NOT_MODIFIABLE | KEPT_BY_THE_LAB) - APPLIED_ALTHOUGH_FIXED
    defaults = {**ENGINE_DEFAULTS, **SYSTEM_DEFAULTS}
    if of_rds:
        fixed |= rds.NOT_MODIFIABLE | rds.WITHOUT_DEFAULT
        defaults |= rds.SYSTEM_DEFAULTS
    return {name: value for name, value in defaults.items() if name not in fixed}


def _rds_defaults(catalogue: Catalogue) -> dict[str, str]:
    defaults = {item.name: item.value for item in AURORA_OWN if item.name not in SET_BY_THE_DATA_PLANE}
    defaults["rds.force_ssl"] = force_ssl_default(catalogue)
    return {name: value for name, value in defaults.items() if value is not None}


def _shown(name: str, settings: Mapping[str, str]) -> bool:
    """Whether a server can have a parameter that PostgreSQL does not know.

    PostgreSQL accepts any name with a dot, so `SHOW rds.force_ssl` works as on Aurora. A library's parameters
    need the library.
    """
    prefix, dot, _ = name.partition(".")
    libraries = settings.get("shared_preload_libraries", "").replace(" ", "").split(",")
    return bool(dot) and (prefix == "rds" or prefix in libraries)


def _resolved(row: Mapping[str, Any], value: str, host: Host) -> str | None:
    kind = DATA_TYPES[row["vartype"]]
    if row["name"] == "ssl_ciphers":
        named = [item.strip() for item in value.split(",")]
        return ":".join(dict.fromkeys(f"ECDHE-ECDSA-{CIPHERS[item]}" for item in named if item in CIPHERS))
    if kind == "boolean":
        return BOOLEANS.get(value.lower())
    if kind not in ("integer", "float"):
        return value
    try:
        number = float(evaluate(value, host)) if is_formula(value) else float(value)
    except (FormulaError, ValueError):
        return None
    limit = LAB_LIMITS.get(row["name"], float(row["max_val"]))
    number = min(max(number, float(row["min_val"])), limit, float(row["max_val"]))
    return str(int(number)) if kind == "integer" else f"{number:.12g}"


def _bound_locks(result: dict[str, str], chosen: Mapping[str, str]) -> None:
    """Limit the memory for locks, which grows with the connections times the locks for each.

    By default there are as many locks in all as in stock PostgreSQL, so a learner never has fewer (measured:
    1,802 connections take 55 MB a server with 64 locks each, 17 MB with 10).
    """
    connections = int(result.get("max_connections", "100"))
    for name in LOCK_TABLES:
        wanted = (
            int(result[name]) if name in chosen and name in result else -(-LOCKS_BY_DEFAULT // connections)
        )
        most = max(FEWEST_LOCKS_EACH, LOCKS_AT_MOST // connections)
        each = min(max(wanted, FEWEST_LOCKS_EACH), most)
        result[name] = str(each if name in chosen else min(each, 64))


def _capacity(cluster: Cluster, name: str) -> float:
    scaling: Mapping[str, Any] = cluster.get("ServerlessV2ScalingConfiguration", {})
    return float(scaling.get(name, 1.0))
