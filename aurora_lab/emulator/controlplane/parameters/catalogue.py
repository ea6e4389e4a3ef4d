"""The parameters of a parameter group family: PostgreSQL's own settings and Aurora's, in the API's format."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from aurora_lab.emulator.controlplane.engines.versions import Catalogue
from aurora_lab.emulator.controlplane.parameters import aurora, rds
from aurora_lab.emulator.controlplane.parameters.parameter import (
    AURORA_OWN,
    FORCE_SSL_BY_DEFAULT_FROM,
    Parameter,
)
from aurora_lab.emulator.controlplane.state.common import major

DATA_TYPES: Final[Mapping[str, str]] = {
    "bool": "boolean",
    "integer": "integer",
    "real": "float",
    "enum": "string",
    "string": "string",
}
DATABASE: Final = "database"
"""The level of the DB parameter groups of RDS."""


def parameters(catalogue: Catalogue, level: str) -> dict[str, Parameter]:
    """A family's parameters by name. `level`: Aurora's `cluster` or `instance`, or DATABASE for RDS."""
    of_rds = level == DATABASE
    rows = [
        row
        for row in catalogue.settings
        if _listed(row) or (of_rds and row["name"].lower() in rds.ALSO_LISTED)
    ]
    known = {item.name: item for item in map(_adapted if of_rds else _from_postgresql, rows)}
    own = {item.name: item for item in _aurora_own(catalogue) if not of_rds or rds.has(item.name)}
    both = known | own
    return {name: both[name] for name in sorted(both) if of_rds or level in both[name].levels}


def _adapted(row: Mapping[str, Any]) -> Parameter:
    """A parameter of PostgreSQL's, with RDS's differences."""
    found = _from_postgresql(row)
    name = found.name
    if name in rds.MODIFIABLE or name in rds.NOT_MODIFIABLE:
        found = replace(found, modifiable=name in rds.MODIFIABLE)
    if name in rds.SYSTEM_DEFAULTS:
        found = replace(found, value=rds.SYSTEM_DEFAULTS[name], source="system")
    elif name in rds.WITHOUT_DEFAULT:
        found = replace(found, value=None, source="engine-default")
    if (allowed := rds.ALLOWED_VALUES.get(name)) is not None:
        found = replace(found, allowed=allowed)
    return found


def _aurora_own(catalogue: Catalogue) -> list[Parameter]:
    """Aurora's own parameters, without those that this PostgreSQL has itself."""
    settings = {row["name"].lower() for row in catalogue.settings if row["category"] != "Customized Options"}
    return [
        replace(item, value=_aurora_default(item, catalogue))
        for item in AURORA_OWN
        if item.name not in settings
    ]


def force_ssl_default(catalogue: Catalogue) -> str:
    """The default of `rds.force_ssl` (FACTS 3.27)."""
    return "1" if int(major(catalogue.engine_version)) >= FORCE_SSL_BY_DEFAULT_FROM else "0"


def _listed(row: Mapping[str, Any]) -> bool:
    name = row["name"].lower()
    if name in aurora.LISTED_SERVER_LEVEL or name in aurora.LISTED_ALL_THE_SAME:
        return True
    return (
        row["context"] in ("user", "superuser")
        and not row["category"].startswith(aurora.UNLISTED_CATEGORIES)
        and name not in aurora.UNLISTED_SESSION_LEVEL
        and (row["vartype"] != "string" or name in aurora.LISTED_TEXTS)
    )


def _from_postgresql(row: Mapping[str, Any]) -> Parameter:
    name = row["name"].lower()
    one_level = name in aurora.CLUSTER_ONLY or name.startswith(aurora.CLUSTER_ONLY_PREFIXES)
    value = aurora.SYSTEM_DEFAULTS.get(name)
    return Parameter(
        name=name,
        kind="list" if name in aurora.LISTS else DATA_TYPES[row["vartype"]],
        static=row["context"] == "postmaster",
        value=value if value is not None else aurora.ENGINE_DEFAULTS.get(name),
        source="engine-default" if value is None else "system",
        allowed=aurora.ALLOWED_VALUES.get(name) or _allowed(row),
        modifiable=name not in aurora.NOT_MODIFIABLE and name not in aurora.KEPT_BY_THE_LAB,
        levels=aurora.CLUSTER if one_level else aurora.BOTH,
        description=f"({row['unit']}) {row['short_desc']}" if row["unit"] else str(row["short_desc"]),
    )


def _aurora_default(item: Parameter, catalogue: Catalogue) -> str | None:
    if item.name == "rds.force_ssl":
        return force_ssl_default(catalogue)
    if item.name == "rds.extensions":
        # The template knows which extensions there are: it sets this parameter in every server.
        rows = [row for row in catalogue.settings if row["name"] == item.name]
        return str(rows[0]["setting"]) if rows else item.value
    return item.value


def _allowed(row: Mapping[str, Any]) -> str | None:
    if row["vartype"] == "bool":
        return "0,1"
    if row["vartype"] == "enum":
        return ",".join(row["enumvals"] or ())
    if row["vartype"] in ("integer", "real"):
        return f"{row['min_val']}-{row['max_val']}"
    return None
