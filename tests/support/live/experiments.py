"""Builds a lesson's `LabCluster` on a `LocalRegion`."""

import pytest

from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.lab_api.fault_requests import build_fault_request
from support.live.region import PASSWORD, LocalRegion, unique_name


def make_experiment_cluster(region: LocalRegion, patch: pytest.MonkeyPatch, scale: float) -> LabCluster:
    """Return the cluster object that a lesson's kernel would have, and set that kernel's environment."""
    for name, value in region.environment().items():
        patch.setenv(name, value)
    for name, value in (("PGUSER", "keeper"), ("PGPASSWORD", PASSWORD), ("PGDATABASE", "toll")):
        patch.setenv(name, value)

    def inject_fault(kind: str, name: str, action: str | None = None, cluster: str | None = None) -> object:
        return client.call_lab_api(region.home, "fault", build_fault_request(kind, name, action, cluster))

    return LabCluster(unique_name("toll"), region.info.region, lambda: 5 / scale, inject_fault)
