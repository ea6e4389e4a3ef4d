"""What becomes of each member of a request is decided, and a table says so: nothing is accepted and forgotten."""

from __future__ import annotations

import inspect
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

import aurora_lab
from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api.pagination import find_paginator
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.api_coverage import parameter_support
from aurora_lab.emulator.controlplane.rds.provider import RdsProvider

PACKAGE = Path(aurora_lab.__file__).parent

# Their members are decided on in the code only. Take a line away with the table that replaces it.
WITHOUT_TABLE = {
    "DescribeDBEngineVersions",
    "DescribeDBSnapshots",
    "DescribeOrderableDBInstanceOptions",
    "DescribeServerlessV2PlatformVersions",
}


def tables() -> dict[str, RequestRules]:
    """Every table of the region, by the place where it stands."""
    found = {}
    for path in sorted((PACKAGE / "emulator/controlplane").rglob("*.py")):
        if " = RequestRules(" in path.read_text(encoding="utf-8"):
            name = ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts)
            for variable, value in vars(import_module(name)).items():
                if isinstance(value, RequestRules):
                    found[f"{name}.{variable}"] = value
    return found


TABLES = tables()


@pytest.mark.parametrize("place", TABLES)
def test_a_table_has_the_members_of_its_operation(place: str) -> None:
    assert TABLES[place].find_mismatches() == []


def swallowed(operation: str) -> set[str]:
    """Members that an action takes with `**more`, without a name for them."""
    function = getattr(RdsProvider, provider_method_name(operation), None)
    parameters = inspect.signature(function).parameters.values() if function else []
    if not any(each.kind is each.VAR_KEYWORD for each in parameters):
        return set()
    shape: Any = service_model("rds").operation_model(operation).input_shape
    # The API's front cuts the pages; no action sees how.
    pages = find_paginator("rds", operation)
    known = {each.name for each in parameters} | ({pages.marker_param, pages.limit_param} if pages else set())
    return set(shape.members) - known


def test_an_action_that_takes_whatever_comes_has_a_table() -> None:
    known = {table.operation for table in TABLES.values() if table.service == "rds"}
    bare = {name for name in service_model("rds").operation_names if swallowed(name)} - known
    assert bare - WITHOUT_TABLE == set()


def test_every_table_is_read() -> None:
    for table in TABLES.values():
        shown = parameter_support(table.service, table.operation)
        assert (table.applied, table.recorded) in [(each.implemented, each.recorded) for each in shown], (
            table.operation
        )
