"""A lesson's tools for a cluster, on a region of the tests' own."""

from __future__ import annotations

import pytest

from aurora_lab.course.scenarios.all import ExperimentCluster
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.lab_api.fault_requests import build_fault_request
from support.local_region import PASSWORD, LocalRegion, unique


def experiment(region: LocalRegion, patch: pytest.MonkeyPatch, scale: float) -> ExperimentCluster:
    """A cluster's tools, as a lesson's kernel has them."""
    for name, value in region.environment().items():
        patch.setenv(name, value)
    for name, value in (("PGUSER", "keeper"), ("PGPASSWORD", PASSWORD), ("PGDATABASE", "toll")):
        patch.setenv(name, value)

    def fault(kind: str, name: str, action: str | None = None, cluster: str | None = None) -> object:
        return client.call_lab_api(region.home, "fault", build_fault_request(kind, name, action, cluster))

    return ExperimentCluster(unique("toll"), region.info.region, lambda: 5 / scale, fault)
