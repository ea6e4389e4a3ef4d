"""Tests that `RequestRules` cover every request parameter, so that none is silently ignored."""

import inspect
import re
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

import aurora_lab
from aurora_lab.emulator.controlplane.api.dispatch import known_parameters, provider_method_name
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api.pagination import find_paginator
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.api_coverage import parameter_support
from aurora_lab.emulator.controlplane.dsql import request_rules as dsql_rules
from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider

PACKAGE = Path(aurora_lab.__file__).parent

# These actions handle their parameters in code only. Remove an entry when its action gets rules.
ACTIONS_WITHOUT_RULES = {
    "DescribeDBEngineVersions",
    "DescribeDBSnapshots",
    "DescribeOrderableDBInstanceOptions",
    "DescribeServerlessV2PlatformVersions",
}


def find_all_rules() -> dict[str, RequestRules]:
    """Return all `RequestRules` of the control plane by qualified name."""
    rules = {}
    for path in sorted((PACKAGE / "emulator/controlplane").rglob("*.py")):
        if " = RequestRules(" in path.read_text(encoding="utf-8"):
            name = ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts)
            for variable, value in vars(import_module(name)).items():
                if isinstance(value, RequestRules):
                    rules[f"{name}.{variable}"] = value
    return rules


ALL_RULES = find_all_rules() | {f"dsql.{rules.operation}": rules for rules in dsql_rules.ALL_RULES}


@pytest.mark.parametrize("qualified_name", ALL_RULES)
def test_rules_match_parameters_of_their_operation(qualified_name: str) -> None:
    rules = ALL_RULES[qualified_name]
    # These are the pinned botocore's. Newer parameters are refused before any action sees them.
    members = [name for name in known_parameters(rules.service, rules.operation) or () if "." not in name]
    assert sorted([*rules.applied, *rules.recorded, *rules.refused]) == sorted(members)


def test_every_table_with_refusals_is_enforced() -> None:
    files = (PACKAGE / "emulator/controlplane").rglob("*.py")
    code = "".join(path.read_text(encoding="utf-8") for path in files)
    names = [name.rpartition(".")[2] for name, rules in find_all_rules().items() if rules.refused]
    assert [
        name for name in names if not re.search(rf"\b{name}\.(reject_unsupported\(|refused:)", code)
    ] == []


def unnamed_parameters(operation: str) -> set[str]:
    """Return the request parameters that an action accepts only through `**kwargs`."""
    function = getattr(RdsProvider, provider_method_name(operation), None)
    parameters = inspect.signature(function).parameters.values() if function else []
    if not any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters):
        return set()
    shape: Any = service_model("rds").operation_model(operation).input_shape
    # The API layer paginates, so actions never see these parameters.
    paginator = find_paginator("rds", operation)
    known = {parameter.name for parameter in parameters} | (
        {paginator.marker_param, paginator.limit_param} if paginator else set()
    )
    return set(shape.members) - known


def test_every_action_with_kwargs_has_request_rules() -> None:
    with_rules = {rules.operation for rules in ALL_RULES.values() if rules.service == "rds"}
    without_rules = {
        name for name in service_model("rds").operation_names if unnamed_parameters(name)
    } - with_rules
    assert without_rules - ACTIONS_WITHOUT_RULES == set()


def test_api_coverage_reports_all_request_rules() -> None:
    for rules in ALL_RULES.values():
        support = parameter_support(rules.service, rules.operation)
        assert (rules.applied, rules.recorded) in [
            (entry.implemented, entry.recorded) for entry in support
        ], rules.operation
