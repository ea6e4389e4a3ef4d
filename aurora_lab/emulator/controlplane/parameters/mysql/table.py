"""Reads `parameters.toml`."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.parameters.aurora import BOTH, CLUSTER
from aurora_lab.emulator.controlplane.parameters.parameter import Parameter


class Table(NamedTuple):
    parameters: Mapping[str, Parameter]
    """By name, in the order of the names."""
    most: Mapping[str, int]
    """The lab's maximums, whatever a group says: a server has less memory here than on AWS."""
    decided: frozenset[str]
    """Parameters about which the servers aren't told."""
    since_84: frozenset[str]
    values_of_84: Mapping[str, str]


@cache
def table() -> Table:
    """Read when it is first needed: most regions have no MySQL."""
    read = tomllib.loads(Path(__file__).with_name("parameters.toml").read_text(encoding="utf-8"))
    rows = sorted((*read["cluster"], *read["both"]), key=lambda row: str(row["name"]))
    of_clusters = {row["name"] for row in read["cluster"]}
    return Table(
        MappingProxyType(
            {row["name"]: _parameter(row, read, of_cluster=row["name"] in of_clusters) for row in rows}
        ),
        MappingProxyType({row["name"]: row["most"] for row in rows if "most" in row}),
        frozenset(read["decided"]),
        frozenset(read["since_84"]),
        MappingProxyType(read["values_of_84"]),
    )


def parameters(family: str, level: str) -> dict[str, Parameter]:
    """A family's parameters by name. `level`: `cluster` or `instance`."""
    older = family.endswith("8.0")
    unknown, values = (table().since_84, {}) if older else (frozenset[str](), table().values_of_84)
    return {
        name: replace(item, value=values[name], source="system") if name in values else item
        for name, item in table().parameters.items()
        if level in item.levels and name not in unknown
    }


def _parameter(row: Mapping[str, Any], lists: Mapping[str, Any], *, of_cluster: bool) -> Parameter:
    fields = dict(_fields(row))
    if str(fields.get("allowed", "")).startswith("@"):
        fields["allowed"] = ",".join(lists[fields["allowed"][1:]])
    return Parameter(**fields, levels=CLUSTER if of_cluster else BOTH)


def _fields(row: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    return ((name, value) for name, value in row.items() if name != "most")
