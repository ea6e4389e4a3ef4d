"""Reports which AWS actions and parameters the emulator supports, based on its methods and `RequestRules`."""

import inspect
from annotationlib import Format
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from importlib import import_module
from pkgutil import walk_packages
from typing import Any

from aurora_lab.emulator import controlplane
from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api.pagination import find_paginator
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.clusters.request_rules import PRODUCT as AURORA
from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS

MYSQL_UNSUPPORTED = AuroraMySql.unsupported_locally


@dataclass(frozen=True)
class ParameterSupport:
    """How the emulator treats an action's parameters. `product` is empty if all products treat them alike."""

    product: str
    implemented: frozenset[str]
    recorded: frozenset[str] = frozenset()
    refused: dict[str, str] = field(default_factory=dict)
    refused_for_mysql: dict[str, str] = field(default_factory=dict)
    """The parameters that are implemented only for Aurora PostgreSQL, each with the reason."""


def action_support(service: str) -> dict[str, bool]:
    """Map each of the service's actions to whether the emulator implements it."""
    return {
        name: hasattr(PROVIDERS[service], provider_method_name(name))
        for name in service_model(service).operation_names
    }


def parameter_support(service: str, operation: str) -> list[ParameterSupport]:
    """Return how an action's parameters are treated, for each product that has the action."""
    entries = [
        ParameterSupport(
            product,
            rules.applied,
            rules.recorded,
            rules.refused,
            {
                name: reason
                for name, reason in MYSQL_UNSUPPORTED.items()
                if product == AURORA and name in rules.applied
            },
        )
        for product, rules in _all_request_rules()
        if (rules.service, rules.operation) == (service, operation)
    ]
    return entries or [_support_from_signature(service, operation)]


@cache
def _all_request_rules() -> list[tuple[str, RequestRules]]:
    """Return every `RequestRules` object of the control plane, with the PRODUCT of its module."""
    by_id: dict[int, tuple[str, RequestRules]] = {}
    for module in walk_packages(controlplane.__path__, f"{controlplane.__name__}."):
        variables = vars(import_module(module.name))
        if "PRODUCT" in variables:
            by_id |= {
                id(rules): (variables["PRODUCT"], rules)
                for rules in _find_request_rules(variables)
                if id(rules) not in by_id
            }
    return list(by_id.values())


def _find_request_rules(variables: Mapping[str, object]) -> Iterator[RequestRules]:
    """Yield the `RequestRules` among a module's variables, including those inside tuples."""
    for value in variables.values():
        yield from (
            candidate
            for candidate in (value if type(value) is tuple else (value,))
            if isinstance(candidate, RequestRules)
        )


def _support_from_signature(service: str, operation: str) -> ParameterSupport:
    """Treat the parameters in the method's signature as implemented, and all others as refused."""
    parameters = inspect.signature(
        getattr(PROVIDERS[service], provider_method_name(operation)), annotation_format=Format.STRING
    ).parameters.values()
    shape: Any = service_model(service).operation_model(operation).input_shape
    aws_params = set(shape.members) if shape is not None else set()
    paginator = find_paginator(service, operation)
    accepted = {parameter.name for parameter in parameters} | (
        {paginator.marker_param, paginator.limit_param} if paginator else set()
    )
    if any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters):
        accepted = aws_params
    missing = dict.fromkeys(sorted(aws_params - accepted), "it isn't implemented yet")
    return ParameterSupport("", frozenset(aws_params & accepted), refused=missing)
