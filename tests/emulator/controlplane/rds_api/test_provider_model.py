"""Tests that the RDS provider's methods match the API model."""

from __future__ import annotations

from aurora_lab.emulator.controlplane.api.dispatch import find_provider_mismatches
from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider


def test_rds_provider_methods_match_api_model() -> None:
    assert find_provider_mismatches("rds", RdsProvider) == []
