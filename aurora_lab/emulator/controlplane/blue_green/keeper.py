"""The thread that creates blue/green deployments, watches their replication, switches over and ends them.

a deployment's status     what is done                                              → new status
PROVISIONING              the next of its tasks (see `provisioning.py`)             → AVAILABLE
AVAILABLE                 the green cluster follows the blue one's writer; if there was a change that
                          is not replicated, or replication has ended               → INVALID_CONFIGURATION
SWITCHOVER_IN_PROGRESS    see `switchover.py`                                       → SWITCHOVER_COMPLETED
                          if it is canceled                                         → SWITCHOVER_FAILED
DELETING                  end the replication and, if requested, the green cluster  → gone
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.blue_green.documents import (
    cluster_of,
    clusters_of,
    get_deployment,
    id_of,
    names_of,
)
from aurora_lab.emulator.controlplane.blue_green.provisioning import (
    TASKS,
    Api,
    NotProvisionedError,
    copy_of,
    note,
    writer_of,
)
from aurora_lab.emulator.controlplane.blue_green.switchover import CanceledError, broken, fenced, switch_over
from aurora_lab.emulator.controlplane.clusters.deletion import ClusterDeletionActions
from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.controllers.troubles import explain
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, Cluster
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.events import DEPLOYMENT, notify
from aurora_lab.emulator.controlplane.state.part import WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.retries import Retries
from aurora_lab.emulator.dataplane import logical_replication
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.dns import Record

BUSY_SECONDS = 0.3
"""The time between two checks while something is under way."""
REST_SECONDS = 2.0
"""The time between two checks of replication that runs by itself."""
PATIENCE_SECONDS = 60.0
"""How long a failing step is retried."""
READY = ("AVAILABLE", "SWITCHOVER_FAILED")

log = logging.getLogger(__name__)


class BlueGreen(WatchingPart):
    """Only this thread changes a deployment after its creation."""

    actions = ("aurora_lab.emulator.controlplane.blue_green.actions:BlueGreenActions",)

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "blue/green deployments", 1.0)
        self._retries = Retries(PATIENCE_SECONDS)

    def detour(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """The names of clusters that are being switched over lead nowhere."""
        for deployment in self.region.store.all(BLUE_GREEN):
            if deployment["Status"] == "SWITCHOVER_IN_PROGRESS":
                records = fenced(self.region, deployment, records)
        return records

    def begin_switchover(self, identifier: str, seconds: int) -> Deployment:
        region = self.region
        with region.store.transaction():
            deployment = get_deployment(region, identifier)
            if deployment["Status"] not in READY:
                raise wrong_state(deployment)
            deployment["Status"] = "SWITCHOVER_IN_PROGRESS"
            deployment.pop("StatusDetails", None)
            deployment["_lab"]["switchover"] = {"since": time.time(), "seconds": seconds}
            region.store.put(BLUE_GREEN, id_of(deployment), deployment)
        notify(region, "RDS-EVENT-0247", id_of(deployment), **names_of(region, deployment))
        self.wake()
        return deployment

    def look(self) -> float | None:
        pauses = [self._go_on(deployment) for deployment in self.region.store.all(BLUE_GREEN)]
        return min((pause for pause in pauses if pause is not None), default=None)

    def _go_on(self, deployment: Deployment) -> float | None:
        status = deployment["Status"]
        if status == "PROVISIONING":
            self._provision(deployment)
        elif status == "SWITCHOVER_IN_PROGRESS":
            self._switch_over(deployment)
        elif status == "DELETING":
            self._end(deployment)
        elif status in READY:
            self._look_after(deployment)
            return REST_SECONDS
        else:
            return None
        return BUSY_SECONDS

    def _provision(self, deployment: Deployment) -> None:
        blue = cluster_of(self.region, deployment["_lab"]["blue"])
        task = next((item for item in deployment["Tasks"] if item["Status"] != "COMPLETED"), None)
        try:
            if blue is None:
                raise NotProvisionedError("the blue cluster was deleted")
            if task is not None:
                done = TASKS[task["Name"]](self.region, deployment, blue)
                self._set_task(deployment, task["Name"], "COMPLETED" if done else "IN_PROGRESS")
                self._retries.over(id_of(deployment))
                return
        except Exception as error:
            known = isinstance(error, (NotProvisionedError, AwsError))
            if not known and not self._retries.end(id_of(deployment)):
                raise
            why = error.message if isinstance(error, AwsError) else explain(error, "a server").rstrip(".")
            if task is not None:
                self._set_task(deployment, task["Name"], "FAILED")
            self._settle(deployment, "INVALID_CONFIGURATION", why)
            notify(self.region, "RDS-EVENT-0245", id_of(deployment), reason=why)
            return
        self._settle(deployment, "AVAILABLE")
        notify(self.region, "RDS-EVENT-0244", id_of(deployment))

    def _switch_over(self, deployment: Deployment) -> None:
        try:
            switch_over(self.region, deployment)
        except CanceledError as error:
            deployment["_lab"].pop("switchover", None)
            self._settle(deployment, "SWITCHOVER_FAILED", f"Switchover was canceled: {error}.")
            names = names_of(self.region, deployment)
            notify(self.region, "RDS-EVENT-0261", id_of(deployment), reason=str(error), **names)
            notify(self.region, "RDS-EVENT-0249", id_of(deployment))
        self.region.publish_changes()

    def _look_after(self, deployment: Deployment) -> None:
        """Check that the green cluster follows the blue one, and is able to."""
        private = deployment["_lab"]
        blue, green = clusters_of(self.region, deployment)
        if blue is None or green is None:
            self._settle(deployment, "INVALID_CONFIGURATION", "One of its clusters was deleted.")
            return
        if blue["Status"] != "available" or green["Status"] != "available":
            return
        copy = copy_of(self.region, deployment, blue, green)
        with suppress(ClusterError):  # If its writer is just failing over, it is checked again later.
            copy.repoint_subscriptions()
            if "marks" not in private:  # Earlier releases stored fewer fingerprints.
                note(self.region, deployment, marks=copy.unreplicated_fingerprints())
            now = copy.unreplicated_fingerprints()
            if why := broken(now, private["marks"]):
                advice = "Delete the deployment with its green cluster, and create it again."
                self._settle(deployment, "INVALID_CONFIGURATION", f"Replication degraded: {why}. {advice}")
            elif deployment["Status"] == "AVAILABLE":
                self._warn(deployment, now["grants"] != private["marks"]["grants"], copy.failure_reason())

    def _warn(self, deployment: Deployment, granted: bool, stopped_at: str) -> None:
        """Report a possible problem that does not prevent a switchover."""
        warnings = []
        if granted:
            warnings.append(
                "Warning: roles or privileges have changed in the blue cluster. They are not replicated: change them "
                "in the green cluster, too."
            )
        if stopped_at:
            warnings.append(f"Replication stands still: {stopped_at}.")
        text = " ".join(warnings)
        if text == deployment.get("StatusDetails", ""):
            return

        def say(item: Deployment) -> None:
            if item["Status"] == "AVAILABLE":
                item.pop("StatusDetails", None)
                item.update({"StatusDetails": text} if text else {})

        self.region.update(BLUE_GREEN, id_of(deployment), say)
        if text:
            self.region.add_event(DEPLOYMENT, id_of(deployment), ["notification"], text)

    def _end(self, deployment: Deployment) -> None:
        region, private = self.region, deployment["_lab"]
        blue, green = clusters_of(region, deployment)
        if not private.get("switched") and blue is not None and green is not None and members(region, green):
            copy = copy_of(region, deployment, blue, green)
            self._try(deployment, copy.unsubscribe)
            self._try(deployment, copy.unpublish)
        for cluster in (blue, green):  # one of them is read-only
            if cluster is not None and members(region, cluster):
                writer = writer_of(region, cluster)
                self._try(deployment, partial(logical_replication.set_read_only, *writer, False))
        if private.get("delete_green") and green is not None:
            self._delete_cluster(green)
        region.store.delete(BLUE_GREEN, id_of(deployment))
        self._retries.over(id_of(deployment))
        notify(region, "RDS-EVENT-0246", id_of(deployment))

    def _try(self, deployment: Deployment, step: Callable[[], None]) -> None:
        """Run a cleanup step in a cluster; if that keeps failing, an event says what is left there."""
        try:
            step()
        except ClusterError as error:
            if not self._retries.end(id_of(deployment)):
                raise
            text = f"The deployment ends, but not all that it had made in its clusters is removed: {error}"
            self.region.add_event(DEPLOYMENT, id_of(deployment), ["notification"], text)

    def _delete_cluster(self, cluster: Cluster) -> None:
        region, name = self.region, cluster["DBClusterIdentifier"]
        region.update(CLUSTER, name, lambda item: item.update({"DeletionProtection": False}))
        writer = cluster["_lab"]["writer"]
        # The readers first: deleting a writer that has readers would cause a failover.
        there = [item for item in members(region, cluster) if item["DBInstanceStatus"] != "deleting"]
        there.sort(key=lambda item: item["DBInstanceIdentifier"] == writer)
        for instance in there:
            Api(region).delete_db_instance(DBInstanceIdentifier=instance["DBInstanceIdentifier"])
        ClusterDeletionActions(region).delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)

    def _settle(self, deployment: Deployment, status: str, details: str = "") -> None:
        """Give a deployment a new status, unless its deletion was requested meanwhile."""

        def settled(item: Deployment) -> None:
            if item["Status"] == deployment["Status"]:
                item["Status"] = status
                item.pop("StatusDetails", None)
                item.update({"StatusDetails": details} if details else {})
                item["_lab"].pop("switchover", None)

        self.region.update(BLUE_GREEN, id_of(deployment), settled)

    def _set_task(self, deployment: Deployment, name: str, status: str) -> None:
        def change(item: Deployment) -> None:
            for task in item["Tasks"]:
                if task["Name"] == name:
                    task["Status"] = status

        self.region.update(BLUE_GREEN, id_of(deployment), change)


def wrong_state(deployment: Deployment) -> AwsError:
    """The error for a deployment whose status does not allow the action."""
    return aws_error(
        "InvalidBlueGreenDeploymentStateFault",
        f"Blue/green deployment {id_of(deployment)} is in {deployment['Status']} state.",
    )
