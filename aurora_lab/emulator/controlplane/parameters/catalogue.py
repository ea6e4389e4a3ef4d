"""Builds the parameters of a parameter group family from PostgreSQL's settings and Aurora's additions."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue
from aurora_lab.emulator.controlplane.parameters import aurora, rds
from aurora_lab.emulator.controlplane.parameters.parameter import (
    AURORA_ADDED_PARAMETERS,
    FORCE_SSL_SINCE_VERSION,
    Parameter,
)
from aurora_lab.emulator.controlplane.state.common import major_version

DATA_TYPES: Final[Mapping[str, str]] = {
    "bool": "boolean",
    "integer": "integer",
    "real": "float",
    "enum": "string",
    "string": "string",
}
ENFORCED_BY_RDSUTILS: Final = ("rds.allowed_extensions", "rds.restrict_password_commands")
"""`pg_settings` has these only if the servers have that library. Otherwise they would restrict nobody."""
RDS_LEVEL: Final = "database"
"""The level of an RDS instance's DB parameter group."""


def postgresql_parameters(catalogue: ParameterCatalogue, level: str) -> dict[str, Parameter]:
    """Return a family's parameters by name. `level` is `cluster` or `instance` for Aurora, or RDS_LEVEL."""
    is_rds = level == RDS_LEVEL
    rows = [
        row
        for row in catalogue.settings
        if _is_listed_by_aurora(row) or (is_rds and row["name"].lower() in rds.ALSO_LISTED)
    ]
    engine_parameters = {
        item.name: item for item in map(_rds_parameter if is_rds else _aurora_parameter, rows)
    }
    aws_parameters = {
        item.name: item
        for item in _aurora_additions(catalogue)
        if not is_rds or rds.has_aws_parameter(item.name)
    }
    merged = engine_parameters | aws_parameters
    return {name: merged[name] for name in sorted(merged) if is_rds or level in merged[name].levels}


def _rds_parameter(row: Mapping[str, Any]) -> Parameter:
    """Convert a row of `pg_settings` to a parameter of RDS for PostgreSQL."""
    parameter = _aurora_parameter(row)
    name = parameter.name
    if name in rds.MODIFIABLE or name in rds.NOT_MODIFIABLE:
        parameter = replace(parameter, modifiable=name in rds.MODIFIABLE)
    if name in rds.SYSTEM_DEFAULTS:
        parameter = replace(parameter, value=rds.SYSTEM_DEFAULTS[name], source="system")
    elif name in rds.WITHOUT_DEFAULT:
        parameter = replace(parameter, value=None, source="engine-default")
    if (allowed := rds.ALLOWED_VALUES.get(name)) is not None:
        parameter = replace(parameter, allowed=allowed)
    return parameter


def _aurora_additions(catalogue: ParameterCatalogue) -> list[Parameter]:
    """Return the parameters that Aurora adds, except those that this version has, or can't enforce."""
    categories = {row["name"].lower(): row["category"] for row in catalogue.settings}
    return [
        replace(item, value=_aurora_default(item, catalogue))
        for item in AURORA_ADDED_PARAMETERS
        if categories.get(item.name, "Customized Options") == "Customized Options"
        and (item.name in categories or item.name not in ENFORCED_BY_RDSUTILS)
    ]


def force_ssl_default(catalogue: ParameterCatalogue) -> str:
    """Return the default of `rds.force_ssl` (FACTS 3.27)."""
    return "1" if int(major_version(catalogue.engine_version)) >= FORCE_SSL_SINCE_VERSION else "0"


def _is_listed_by_aurora(row: Mapping[str, Any]) -> bool:
    name = row["name"].lower()
    if name in aurora.LISTED_SERVER_LEVEL or name in aurora.LISTED_DESPITE_CATEGORY:
        return True
    return (
        row["context"] in ("user", "superuser")
        and not row["category"].startswith(aurora.UNLISTED_CATEGORIES)
        and name not in aurora.UNLISTED_SESSION_LEVEL
        and (row["vartype"] != "string" or name in aurora.LISTED_STRINGS)
    )


def _aurora_parameter(row: Mapping[str, Any]) -> Parameter:
    """Convert a row of `pg_settings` to a parameter of Aurora PostgreSQL."""
    name = row["name"].lower()
    cluster_only = name in aurora.CLUSTER_ONLY or name.startswith(aurora.CLUSTER_ONLY_PREFIXES)
    value = aurora.SYSTEM_DEFAULTS.get(name)
    return Parameter(
        name=name,
        kind="list" if name in aurora.LIST_PARAMETERS else DATA_TYPES[row["vartype"]],
        static=row["context"] == "postmaster",
        value=value if value is not None else aurora.ENGINE_DEFAULTS.get(name),
        source="engine-default" if value is None else "system",
        allowed=aurora.ALLOWED_VALUES.get(name) or _allowed_values(row),
        modifiable=name not in aurora.NOT_MODIFIABLE and name not in aurora.RESERVED_BY_LAB,
        levels=aurora.CLUSTER_LEVEL if cluster_only else aurora.BOTH_LEVELS,
        description=f"({row['unit']}) {row['short_desc']}" if row["unit"] else str(row["short_desc"]),
    )


def _aurora_default(item: Parameter, catalogue: ParameterCatalogue) -> str | None:
    if item.name == "rds.force_ssl":
        return force_ssl_default(catalogue)
    if item.name == "rds.extensions":
        # The template sets this parameter in every server, to the extensions that are available.
        rows = [row for row in catalogue.settings if row["name"] == item.name]
        return str(rows[0]["setting"]) if rows else item.value
    return item.value


def _allowed_values(row: Mapping[str, Any]) -> str | None:
    if row["vartype"] == "bool":
        return "0,1"
    if row["vartype"] == "enum":
        return ",".join(row["enumvals"] or ())
    if row["vartype"] in ("integer", "real"):
        return f"{row['min_val']}-{row['max_val']}"
    return None
