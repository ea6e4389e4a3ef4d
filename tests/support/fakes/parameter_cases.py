"""The kinds of cases that show that a parameter labeled `applied` or `recorded` isn't ignored.

`tests/emulator/controlplane/rds_api/test_labeled_parameters.py` has the cases.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any
from unittest.mock import patch

import pytest
from botocore.client import BaseClient

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.api_coverage import _all_request_rules
from support.api.operations import ValidatingClient, documented_model
from support.fakes.read_back import Params, ReadBackRegion, normalize, response_to_params

TABLES = {f"{product}: {rules.operation}": rules for product, rules in _all_request_rules()}
"""Every `RequestRules` table, by a name such as `Aurora: CreateDBCluster`."""

Probe = Callable[[ReadBackRegion, Params], Any]
"""Observes a resource, which it gets as `response_to_params` returns it."""


def labeled_params(rules: RequestRules) -> frozenset[str]:
    return rules.applied | rules.recorded


@dataclass(frozen=True)
class Shown:
    """A value that comes back under another name or in another form, or that only a probe can observe."""

    value: Any
    where: str | Probe
    expected: Any = None
    """What is observed, if not the value itself."""


@dataclass(frozen=True)
class Only:
    """A parameter with one valid value, or with none. That `invalid` is rejected shows that it is read."""

    value: Any
    invalid: Any


@dataclass(frozen=True)
class NoEffect:
    """A parameter that is accepted although nothing depends on it. Allowed only if AWS doesn't return it."""

    value: Any
    reason: str


@dataclass(frozen=True)
class Resource:
    kind: str
    identifier_param: str
    reference: str
    """The name of one that has the default settings. Requests that modify a resource get this one."""


@dataclass(frozen=True)
class ReadBack:
    """Sends one request, and reads its values back from the resource.

    The request has those `values` that its table labels, so several operations can share them. A value that is a
    function is called with the region. Each value must differ from that of the reference resource.
    """

    table: str
    resource: Resource
    values: Mapping[str, Any]
    required: Mapping[str, Any] = field(default_factory=dict)
    """Parameters that the request needs, but that this case doesn't verify."""
    setup: Callable[[ReadBackRegion], object] = lambda _: None
    name_param: str = ""
    """The parameter that names the resource, if not the one of the Describe call."""

    @property
    def covered(self) -> dict[str, set[str]]:
        names = {*self.values, self.name_param or self.resource.identifier_param}
        return {self.table: names & labeled_params(TABLES[self.table])}

    def run(self, lab: ReadBackRegion) -> None:
        operation, kind, key = (
            TABLES[self.table].operation,
            self.resource.kind,
            self.resource.identifier_param,
        )
        self.setup(lab)
        before = response_to_params(lab.wait_available(kind, {key: self.resource.reference}))
        name = self.resource.reference if operation.startswith(("Modify", "Promote")) else "new"
        specs = {param: spec for param, spec in self.values.items() if param in self.covered[self.table]}
        sent = {
            param: _resolve(spec.value if isinstance(spec, Shown | Only | NoEffect) else spec, lab)
            for param, spec in {**self.required, **specs, self.name_param or key: name}.items()
        }
        request = {param: value for param, value in sent.items() if value is not None}
        probes = {}
        for param, spec in specs.items():
            if isinstance(spec, NoEffect):
                assert param not in documented_model().shape_for(kind).members, f"AWS returns {param}"
            elif isinstance(spec, Only):
                with pytest.raises(AwsError):
                    lab.rds(operation, **request | {param: spec.invalid})
                    pytest.fail(f"{self.table} accepts {param}={spec.invalid!r}")
            else:
                shown = spec if isinstance(spec, Shown) else Shown(spec, param)
                expected = normalize(sent[param] if shown.expected is None else shown.expected)
                probes[param] = shown.where, expected
                assert _observe(shown.where, lab, before) != expected, (
                    f"{param}={sent[param]!r} is the default, which proves nothing: choose another value"
                )
        lab.rds(operation, **request)
        after = response_to_params(lab.wait_available(kind, {key: request.get(f"New{key}", name)}))
        ignored = [
            f"{param}: expected {expected!r}, but got {actual!r}"
            for param, (where, expected) in probes.items()
            if (actual := _observe(where, lab, after)) != expected
        ]
        assert not ignored, f"{self.table} accepts these parameters, but ignores them: {'; '.join(ignored)}"


def _resolve(value: Any, lab: ReadBackRegion) -> Any:
    return value(lab) if callable(value) else value


def _observe(where: str | Probe, lab: ReadBackRegion, resource: Params) -> Any:
    return normalize(resource.get(where) if isinstance(where, str) else where(lab, resource))


@dataclass(frozen=True)
class Scenario:
    """A function that asserts the effect of parameters which no single Describe call shows."""

    function: Callable[[ReadBackRegion], None]
    covered: dict[str, set[str]]

    def run(self, lab: ReadBackRegion) -> None:
        """Run the function, and assert that it has sent each parameter that it claims to cover."""
        with (
            patch.object(ValidatingClient, "__call__", autospec=True, side_effect=_CALL) as direct,
            patch.object(BaseClient, "_make_api_call", autospec=True, side_effect=_BOTO_CALL) as by_http,
        ):
            self.function(lab)
        sent = {(call.args[1], param) for call in direct.call_args_list for param in call.kwargs}
        sent |= {(call.args[1], param) for call in by_http.call_args_list for param in call.args[2]}
        claimed = {(TABLES[table].operation, name) for table, names in self.covered.items() for name in names}
        assert not claimed - sent, f"{self.function.__name__} never sends {sorted(claimed - sent)}"


_CALL, _BOTO_CALL = ValidatingClient.__call__, BaseClient._make_api_call  # type: ignore[attr-defined]
