"""Tests that the providers' methods match the API models."""

import inspect
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS


@pytest.mark.parametrize("service", PROVIDERS)
def test_provider_methods_match_api_model(service: str) -> None:
    model = service_model(service)
    shapes: dict[str, Any] = {
        provider_method_name(name): model.operation_model(name).input_shape for name in model.operation_names
    }
    for name, function in inspect.getmembers(PROVIDERS[service], inspect.isfunction):
        if name.startswith("_"):
            continue
        assert name in shapes
        for parameter in inspect.signature(function).parameters.values():
            if parameter.kind is parameter.KEYWORD_ONLY:
                assert parameter.name in shapes[name].members, name
                if parameter.default is parameter.empty:
                    assert parameter.name in shapes[name].required_members, f"clients of {name} may omit it"
