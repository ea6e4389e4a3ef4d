"""The controller of blue/green deployments. Its reconcile steps are in `steps.py`."""

import time
from collections.abc import Mapping

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.blue_green.documents import (
    SWITCHABLE_STATUSES,
    deployment_id,
    emit_deployment_event,
    get_deployment,
    set_deployment_status,
)
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.retry_limit import RetryLimit
from aurora_lab.emulator.endpoints.dns import Record
lazy from aurora_lab.emulator.controlplane.blue_green.steps import DeploymentSteps
lazy from aurora_lab.emulator.controlplane.blue_green.switchover import fence_dns_records

RETRY_LIMIT_SECONDS = 60.0


class BlueGreenController(ReconcilingComponent):
    """The only thread that changes a deployment after it is created."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "blue/green deployments", 1.0)
        self._retries = RetryLimit(RETRY_LIMIT_SECONDS)

    def redirect_dns_records(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """Stop resolving the endpoints of clusters that are switching over."""
        for deployment in self.region.store.all(BLUE_GREEN):
            if deployment["Status"] == "SWITCHOVER_IN_PROGRESS":
                records = fence_dns_records(self.region, deployment, records)
        return records

    def begin_switchover(self, identifier: str, timeout_seconds: int) -> Deployment:
        region = self.region
        with region.store.transaction():
            deployment = get_deployment(region, identifier)
            if deployment["Status"] not in SWITCHABLE_STATUSES:
                raise invalid_state_error(deployment)
            set_deployment_status(deployment, "SWITCHOVER_IN_PROGRESS")
            deployment["_lab"]["switchover"] = {"since": time.time(), "seconds": timeout_seconds}
            region.store.put(BLUE_GREEN, deployment_id(deployment), deployment)
        emit_deployment_event(region, "RDS-EVENT-0247", deployment)
        self.wake()
        return deployment

    def reconcile(self) -> float | None:
        deployments = self.region.store.all(BLUE_GREEN)
        if not deployments:
            return None
        delays = map(DeploymentSteps(self.region, self._retries).reconcile, deployments)
        return min((delay for delay in delays if delay is not None), default=None)


def invalid_state_error(deployment: Deployment) -> AwsError:
    """Return the error for a deployment whose status does not allow the action."""
    return aws_error(
        "InvalidBlueGreenDeploymentStateFault",
        f"Blue/green deployment {deployment_id(deployment)} is in {deployment['Status']} state.",
    )
