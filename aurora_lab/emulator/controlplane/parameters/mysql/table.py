"""Loads the parameters of Aurora MySQL from `parameters.toml`."""

import tomllib
from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.parameters.aurora import BOTH_LEVELS, CLUSTER_LEVEL
from aurora_lab.emulator.controlplane.parameters.parameter import Parameter


class ParameterTable(NamedTuple):
    parameters: Mapping[str, Parameter]
    """Keyed and sorted by name."""
    maximums: Mapping[str, int]
    """Limits that override a group's values, because a server has less memory here than on AWS."""
    never_applied: frozenset[str]
    """Parameters that are not passed to the servers."""
    added_in_84: frozenset[str]
    defaults_in_84: Mapping[str, str]


@cache
def load_parameter_table() -> ParameterTable:
    """Load the table on first use, because most regions never run MySQL."""
    data = tomllib.loads(Path(__file__).with_name("parameters.toml").read_text(encoding="utf-8"))
    rows = sorted((*data["cluster"], *data["both"]), key=lambda row: str(row["name"]))
    cluster_only_names = {row["name"] for row in data["cluster"]}
    return ParameterTable(
        frozendict(
            {
                row["name"]: _build_parameter(row, data, cluster_only=row["name"] in cluster_only_names)
                for row in rows
            }
        ),
        frozendict({row["name"]: row["most"] for row in rows if "most" in row}),
        frozenset(data["decided"]),
        frozenset(data["since_84"]),
        frozendict(data["values_of_84"]),
    )


def mysql_parameters(family: str, level: str) -> dict[str, Parameter]:
    """Return a family's parameters by name. `level` is `cluster` or `instance`."""
    table = load_parameter_table()
    is_80 = family.endswith("8.0")
    excluded = table.added_in_84 if is_80 else ()
    defaults = {} if is_80 else table.defaults_in_84
    return {
        name: replace(item, value=defaults[name], source="system") if name in defaults else item
        for name, item in table.parameters.items()
        if level in item.levels and name not in excluded
    }


def _build_parameter(row: Mapping[str, Any], lists: Mapping[str, Any], *, cluster_only: bool) -> Parameter:
    fields = {name: value for name, value in row.items() if name != "most"}
    if str(fields.get("allowed", "")).startswith("@"):
        fields["allowed"] = ",".join(lists[fields["allowed"][1:]])
    return Parameter(**fields, levels=CLUSTER_LEVEL if cluster_only else BOTH_LEVELS)
