"""The steps of one blue/green deployment: provisioning, replication checks, switchover and deletion.

status                    action                                                    → new status
PROVISIONING              run the next task (see `provisioning.py`)                 → AVAILABLE
AVAILABLE                 keep the green cluster replicating from the blue writer;
                          after an unreplicated change, or if replication has ended → INVALID_CONFIGURATION
SWITCHOVER_IN_PROGRESS    see `switchover.py`                                       → SWITCHOVER_COMPLETED
                          if it is canceled                                         → SWITCHOVER_FAILED
DELETING                  end replication and, on request, delete the green cluster → deleted
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.blue_green.documents import (
    SWITCHABLE_STATUSES,
    blue_and_green_clusters,
    deployment_id,
    emit_deployment_event,
    load_cluster,
    set_deployment_status,
)
from aurora_lab.emulator.controlplane.blue_green.provisioning import (
    TASK_FUNCTIONS,
    ClusterApi,
    ProvisioningError,
    build_logical_replication,
    update_deployment_private_fields,
    writer_server,
)
from aurora_lab.emulator.controlplane.blue_green.switchover import (
    SwitchoverCanceledError,
    find_unreplicated_change,
    run_switchover,
)
from aurora_lab.emulator.controlplane.clusters.deletion import ClusterDeletionActions
from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.controllers.failures import describe_failure
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, Cluster
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.events import DEPLOYMENT_SOURCE
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.retry_limit import RetryLimit
from aurora_lab.emulator.dataplane import logical_replication as logical_copy
from aurora_lab.emulator.dataplane.types import ClusterError

BUSY_POLL_SECONDS = 0.3
"""The reconcile interval during provisioning, switchover and deletion."""
STEADY_POLL_SECONDS = 2.0
"""The reconcile interval while a deployment only replicates."""


class DeploymentSteps:
    """Runs a deployment's next step, according to its status."""

    def __init__(self, region: RegionState, retries: RetryLimit) -> None:
        self.region = region
        self._retries = retries

    def reconcile(self, deployment: Deployment) -> float | None:
        """Run the deployment's next step. Return the seconds until the next pass, or None if it needs none."""
        status = deployment["Status"]
        if status == "PROVISIONING":
            self._run_provisioning_task(deployment)
        elif status == "SWITCHOVER_IN_PROGRESS":
            self._run_switchover(deployment)
        elif status == "DELETING":
            self._delete_deployment(deployment)
        elif status in SWITCHABLE_STATUSES:
            self._check_replication(deployment)
            return STEADY_POLL_SECONDS
        else:
            return None
        return BUSY_POLL_SECONDS

    def _run_provisioning_task(self, deployment: Deployment) -> None:
        blue = load_cluster(self.region, deployment["_lab"]["blue"])
        task = next((item for item in deployment["Tasks"] if item["Status"] != "COMPLETED"), None)
        try:
            if blue is None:
                raise ProvisioningError("the blue cluster was deleted")
            if task is not None:
                done = TASK_FUNCTIONS[task["Name"]](self.region, deployment, blue)
                self._set_task_status(deployment, task["Name"], "COMPLETED" if done else "IN_PROGRESS")
                self._retries.reset(deployment_id(deployment))
                return
        except Exception as error:
            unrecoverable = isinstance(error, (ProvisioningError, AwsError))
            if not unrecoverable and not self._retries.record_failure(deployment_id(deployment)):
                raise
            reason = (
                error.message
                if isinstance(error, AwsError)
                else describe_failure(error, "a server").rstrip(".")
            )
            if task is not None:
                self._set_task_status(deployment, task["Name"], "FAILED")
            self._set_status(deployment, "INVALID_CONFIGURATION", reason)
            emit_deployment_event(self.region, "RDS-EVENT-0245", deployment, reason=reason)
            return
        self._set_status(deployment, "AVAILABLE")
        emit_deployment_event(self.region, "RDS-EVENT-0244", deployment)

    def _run_switchover(self, deployment: Deployment) -> None:
        try:
            run_switchover(self.region, deployment)
        except SwitchoverCanceledError as error:
            self._set_status(deployment, "SWITCHOVER_FAILED", f"Switchover was canceled: {error}.")
            emit_deployment_event(self.region, "RDS-EVENT-0261", deployment, reason=str(error))
            emit_deployment_event(self.region, "RDS-EVENT-0249", deployment)
        self.region.publish_changes()

    def _check_replication(self, deployment: Deployment) -> None:
        """Keep the green cluster replicating, and invalidate the deployment if it no longer can."""
        private = deployment["_lab"]
        blue, green = blue_and_green_clusters(self.region, deployment)
        if blue is None or green is None:
            self._set_status(deployment, "INVALID_CONFIGURATION", "One of its clusters was deleted.")
            return
        if blue["Status"] != "available" or green["Status"] != "available":
            return
        replication = build_logical_replication(self.region, deployment, blue, green)
        with suppress(ClusterError):  # If a writer is failing over, the next pass checks again.
            replication.repoint_subscriptions()
            fingerprints = replication.unreplicated_fingerprints()
            if "marks" not in private:  # Without a baseline, changes count from now on.
                update_deployment_private_fields(self.region, deployment, marks=fingerprints)
            if reason := find_unreplicated_change(fingerprints, private["marks"]):
                advice = "Delete the deployment with its green cluster, and create it again."
                self._set_status(
                    deployment, "INVALID_CONFIGURATION", f"Replication degraded: {reason}. {advice}"
                )
            elif deployment["Status"] == "AVAILABLE":
                self._update_warnings(
                    deployment,
                    fingerprints["grants"] != private["marks"]["grants"],
                    replication.failure_reason(),
                )

    def _update_warnings(self, deployment: Deployment, grants_changed: bool, stall_reason: str) -> None:
        """Report problems that don't prevent a switchover, in StatusDetails and in an event."""
        warnings = []
        if grants_changed:
            warnings.append(
                "Warning: roles or privileges have changed in the blue cluster. They are not replicated, so make "
                "the same changes in the green cluster."
            )
        if stall_reason:
            warnings.append(f"Replication has stalled: {stall_reason}.")
        details = " ".join(warnings)
        if details == deployment.get("StatusDetails", ""):
            return

        self._set_status(deployment, "AVAILABLE", details)
        if details:
            self.region.add_event(DEPLOYMENT_SOURCE, deployment_id(deployment), ["notification"], details)

    def _delete_deployment(self, deployment: Deployment) -> None:
        region = self.region
        private = deployment["_lab"]
        blue, green = blue_and_green_clusters(region, deployment)
        if not private.get("switched") and private["green"] and blue and load_cluster_instances(region, blue):
            # Without a green writer, the slots still have to go: they would keep blue's WAL forever.
            target = green if green is not None and load_cluster_instances(region, green) else blue
            replication = build_logical_replication(region, deployment, blue, target)
            if target is green:
                self._try_cleanup(deployment, replication.unsubscribe)
            self._try_cleanup(deployment, replication.unpublish)
        for cluster in (blue, green):  # Green is read-only before the switchover, blue after it.
            if cluster is not None and load_cluster_instances(region, cluster):
                writer = writer_server(region, cluster)
                self._try_cleanup(deployment, partial(logical_copy.set_read_only, *writer, False))
        if private.get("delete_green") and green is not None:
            self._delete_cluster(green)
        region.store.delete(BLUE_GREEN, deployment_id(deployment))
        self._retries.reset(deployment_id(deployment))
        emit_deployment_event(region, "RDS-EVENT-0246", deployment)

    def _try_cleanup(self, deployment: Deployment, step: Callable[[], None]) -> None:
        """Run a cleanup step in a cluster. Past the retry limit, emit an event with the error and continue."""
        try:
            step()
        except ClusterError as error:
            if not self._retries.record_failure(deployment_id(deployment)):
                raise
            message = (
                "The deployment is deleted, but some of the objects that it created in its clusters remain: "
                f"{error}"
            )
            self.region.add_event(DEPLOYMENT_SOURCE, deployment_id(deployment), ["notification"], message)

    def _delete_cluster(self, cluster: Cluster) -> None:
        region = self.region
        name = cluster["DBClusterIdentifier"]
        region.update_document(CLUSTER, name, lambda item: item.update({"DeletionProtection": False}))
        # Delete the readers first, because deleting a writer that has readers causes a failover.
        instances = [
            item for item in load_cluster_instances(region, cluster) if item["DBInstanceStatus"] != "deleting"
        ]
        instances.sort(key=lambda item: not is_reader(cluster, item))
        for instance in instances:
            ClusterApi(region).delete_db_instance(DBInstanceIdentifier=instance["DBInstanceIdentifier"])
        ClusterDeletionActions(region).delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)

    def _set_status(self, deployment: Deployment, status: str, details: str = "") -> None:
        """Set a deployment's status, unless its deletion has been requested meanwhile."""

        def set_status(document: Deployment) -> None:
            if document["Status"] == deployment["Status"]:
                set_deployment_status(document, status, details)

        self.region.update_document(BLUE_GREEN, deployment_id(deployment), set_status)

    def _set_task_status(self, deployment: Deployment, name: str, status: str) -> None:
        def set_status(document: Deployment) -> None:
            for task in document["Tasks"]:
                if task["Name"] == name:
                    task["Status"] = status

        self.region.update_document(BLUE_GREEN, deployment_id(deployment), set_status)
