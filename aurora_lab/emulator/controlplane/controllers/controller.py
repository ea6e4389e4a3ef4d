"""The controller base class and its reconcile loop, which makes servers match their documents.

Each transitional status (`creating`, `rebooting`, `failing-over`, `deleting` …) names an idempotent step, so no other
state is needed. A region that was killed during a step reads the same status after its restart, and repeats the step.

Each reconcile pass runs the first applicable step from a table in `clusters/` or `rds_instances/`. A failed step is
retried every second, and reported to the user if it keeps failing (`failures.py`). When no step applies, the
controller sleeps until its documents change or a check is due (`scheduling.py`).
"""

import logging
import math
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from time import monotonic
from typing import Any, Unpack

from aurora_lab.common.cancellation import Cancelled, cancellable
from aurora_lab.common.threads import start_daemon
from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.controllers.background import RETRY_DELAY_SECONDS, BackgroundSteps
from aurora_lab.emulator.controlplane.controllers.failures import (
    VOLUME_STEPS,
    FailureTracker,
    describe_failure,
)
from aurora_lab.emulator.controlplane.controllers.idle import (
    MAX_IDLE_SLEEP_SECONDS,
    MIN_IDLE_SLEEP_SECONDS,
    IdleDetector,
)
from aurora_lab.emulator.controlplane.controllers.metrics_collector import CpuUsage, MetricsCollector
from aurora_lab.emulator.controlplane.controllers.scheduling import (
    MAX_SLEEP_SECONDS,
    has_stable_status,
    seconds_until_reconcile,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    Cluster,
    Instance,
    InstancePrivate,
    is_instance,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBParameterGroupStatus
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import is_serverless
from aurora_lab.emulator.controlplane.state.auto_pause import is_paused, pause_state
from aurora_lab.emulator.controlplane.state.databases import resource_name
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.quorum_commit import NoReadQuorumError
from aurora_lab.emulator.dataplane.types import Measurement, NotReachableError
from aurora_lab.emulator.runtime.cancellation import POLL_SECONDS

log = logging.getLogger(__name__)


MEASURE_INTERVAL_SECONDS = 1.0
"""Real seconds between two measurements of every instance."""
UNRESPONSIVE_LAB_SECONDS = 30.0
"""How long a running server may fail to respond before it counts as dead."""
CANCEL_TIMEOUT_SECONDS = 2.0
"""How long one pass waits for a background step that it has cancelled."""


def complete_transition(document: Cluster | Instance, status: str = "available", **fields: Any) -> None:
    """Set the document's status and `fields` after a step. A `deleting` status is never overwritten."""
    if is_instance(document):
        if document["DBInstanceStatus"] != "deleting":
            document["DBInstanceStatus"] = status
    elif document["Status"] != "deleting":
        document["Status"] = status
    document.update(fields)  # type: ignore[typeddict-item]


def complete_failover(document: Cluster | Instance) -> None:
    complete_transition(document)
    document["_lab"]["failover"] = None


def complete_start(document: Cluster | Instance) -> None:
    complete_transition(document)
    document.pop("AutomaticRestartTime", None)
    document["_lab"].pop("recoverable_until", None)


class Controller[TargetT](threading.Thread, ABC):
    """The thread that reconciles a cluster or a replication group.

    No other thread starts, stops, promotes or removes its servers.
    """

    def __init__(
        self, region: RegionState, resource_id: str, next_step: Callable[[Any, TargetT], bool]
    ) -> None:
        """`next_step` runs the first applicable step, and returns False if there is none."""
        super().__init__(name=f"controller {resource_id}", daemon=True)
        self.region = region
        self.resource_id = resource_id
        self._next_step = next_step
        self.plane: ClusterPlane = region.build_data_plane(resource_id)
        self.measurements: dict[str, Measurement] = {}
        self.metrics_collector = MetricsCollector(region, resource_id)
        self.started_servers: set[str] = set()
        """Resource ids of the servers that this controller has started or adopted."""
        self.parameters_change_count = -1
        """The value of `Store.change_count` when the parameters of all instances were last found to be up to date."""
        self._serving: frozenset[str] = frozenset()
        self._serving_lock = threading.Lock()
        self._unreachable_since: dict[str, float] = {}
        self._suspended_until = 0.0
        self._next_measurement = 0.0
        self._measured_documents: Sequence[Cluster | Instance] = []
        """The documents at the time of the last measurement."""
        self._wakeup = threading.Event()
        self._stopping = self._sleeping = self._cancelled = False
        self._watched: set[str] = set()
        self.idle_detector = IdleDetector()
        self._slept_idle = False
        """Whether the controller has slept longer than usual since the last measurement, because the servers were
        idle.
        """
        self.failures = FailureTracker(self)
        self.background = BackgroundSteps(self._on_background_step_done, self.failures)

    # Implemented separately for clusters and replication groups.

    @abstractmethod
    def current_target(self) -> TargetT | None:
        """Return the cluster or replication group, read-only, or None if it was deleted."""

    @abstractmethod
    def target_documents(self, target: TargetT) -> Sequence[Cluster | Instance]:
        """Return all documents of the cluster or replication group, read-only."""

    @abstractmethod
    def servers_to_measure(self, target: TargetT) -> list[Instance]:
        """Return each server to measure, as an instance document with its resource id and status."""

    @abstractmethod
    def server_stop_order(self, target: TargetT) -> list[str]:
        """Return the resource ids of all servers, readers before the writer."""

    @abstractmethod
    def handle_measurement(self, instance: Instance, measurement: Measurement, usage: CpuUsage) -> None:
        """Handle a full measurement of an instance."""

    def can_serve(self, _instance: Instance, _measurement: Measurement) -> bool:
        """Return whether an instance that responds may serve clients."""
        return True

    @abstractmethod
    def can_idle(self, target: TargetT) -> bool:
        """Return whether the documents allow less frequent measurements while the servers are idle."""

    @abstractmethod
    def record_metrics(self, target: TargetT, instances: list[Instance]) -> None:
        """Record metrics for the instances that were just measured."""

    @abstractmethod
    def emit_event(self, message: str, category: str = "notification") -> None:
        """Emit an event that is specific to the emulator, and has no RDS event id."""

    @abstractmethod
    def maintain_volume(self) -> None:
        """Maintain the storage and the backup. Runs as a background step."""

    @abstractmethod
    def seconds_until_prune(self) -> float:
        """Return the seconds until part of the backup expires, or infinity if none will."""

    # Called from other threads.

    def rebuild_data_plane(self) -> None:
        """Switch to the cluster's new engine version. Its servers keep running."""
        old_plane, self.plane = self.plane, self.region.build_data_plane(self.resource_id)
        old_plane.close()
        self._unreachable_since.clear()

    def wake(self) -> None:
        self._wakeup.set()

    def wake_if_sleeping(self) -> None:
        """Wake a sleeping controller after a change to its documents.

        A polling controller sees the change within a second. It isn't woken sooner, because the caller may have more
        to write.
        """
        if self._sleeping:
            self.wake()

    def serving_servers(self) -> frozenset[str]:
        """Return the resource ids of the servers that accept connections."""
        return self._serving

    def instance_names(self) -> Mapping[str, str]:
        """Map the resource id of each server to its instance's identifier."""
        target = self.current_target()
        servers = self.servers_to_measure(target) if target else []
        return {
            item["DbiResourceId"]: item["DBInstanceIdentifier"]
            for item in servers
            if "DBInstanceIdentifier" in item
        }

    def request_stop(self, cancel: bool = False) -> None:
        """With `cancel`, don't finish the current step, because its result will be discarded."""
        self._stopping = True
        self._cancelled |= cancel
        self.wake()

    def stop_reconciling(self) -> None:
        """Start no further step, wait for the current one, and cancel those in the background."""
        self.request_stop()
        if self.is_alive():
            self.join(timeout=60.0)
        self.background.cancel()
        self.background.wait_for_all()

    def shut_down(self, stop_servers: bool) -> None:
        """End the thread. With `stop_servers`, also stop the servers cleanly, readers first."""
        self.stop_reconciling()
        if stop_servers:
            target = self.current_target()
            if target:
                for server in self.server_stop_order(target):
                    self.plane.thaw(server)
                    self.plane.stop(server)
            self.plane.nodes.stop()
        self.plane.close()

    def run(self) -> None:
        """Reconcile until the cluster or replication group is deleted, or the region closes."""
        while not self._stopping:
            self._wakeup.clear()
            try:
                target = self.current_target()
                if target is None:
                    break
                with cancellable(lambda: self._cancelled):
                    ran_step = self._next_step(self, target)
                self.failures.record_success()
                self.measure_if_due()
                delay = 0.0 if ran_step else self._prepare_sleep()
            except Cancelled:
                continue
            except Exception as error:
                # Log the error once, but retry for as long as it occurs (without a container engine, for example).
                if self.failures.record_failure("", error):
                    log.exception("cluster %s: reconcile step failed, retrying", self.resource_id)
                if isinstance(error, (NoReadQuorumError, NotReachableError)):
                    self.measure_if_due()
                delay = RETRY_DELAY_SECONDS
            if delay == 0 or self._wakeup.wait(delay):
                self.idle_detector.mark_active()
        if not self._stopping:
            self.plane.close()
            self.region.remove_controller(self.resource_id)

    def _prepare_sleep(self) -> float | None:
        """Return how long to sleep unless woken, or None for no limit."""
        # Set this before reading the documents, so that any later change wakes the controller.
        self._sleeping = True
        target = self.current_target()
        # Changed documents need a full pass, because there may be something to measure or back up.
        documents = self.target_documents(target) if target is not None else []
        if self._measured_documents == documents and not self.failures:
            busy = self.background.is_any_running()
            delay = seconds_until_reconcile(self.region, documents, self.seconds_until_prune)
            if delay and busy:
                # Skip the measurement in the next pass, because it would restart the background steps.
                self._next_measurement = monotonic() + MEASURE_INTERVAL_SECONDS
                return MEASURE_INTERVAL_SECONDS / 2
            if delay:
                return None if delay == math.inf else delay
            if target is not None and not busy and (delay := self._idle_sleep_seconds(target)):
                self.plane.close()
                self._slept_idle = True
                return delay
        self._sleeping = False
        return max(0.01, self._next_measurement - monotonic())

    def _idle_sleep_seconds(self, target: TargetT) -> float:
        """Return the seconds until an idle cluster's next measurement, or 0 if the cluster isn't idle."""
        delay = min(self.metrics_collector.seconds_until_sample(), MAX_IDLE_SLEEP_SECONDS)
        if delay < MIN_IDLE_SLEEP_SECONDS or not self.idle_detector.is_idle() or not self.can_idle(target):
            return 0.0
        if not self.region.paused_instances.wake_on_next_connection(
            self.instance_names().values(), self.resource_id, self.idle_detector.last_active
        ):
            self.idle_detector.mark_active()
            return 0.0
        return delay

    def _on_background_step_done(self, key: str) -> None:
        """Wake the controller for the next step, except after routine maintenance of a stable cluster's volume."""
        target = self.current_target()
        if (
            key not in VOLUME_STEPS
            or target is None
            or not all(map(has_stable_status, self.target_documents(target)))
        ):
            self.wake()

    # Helpers for steps.

    def update_instance(self, instance: Instance, change: Callable[[Instance], None]) -> None:
        self.region.update_document(INSTANCE, instance["DBInstanceIdentifier"], change)

    def set_instance_status(self, instance: Instance, status: str = "available", **fields: Any) -> None:
        """Set the instance's status and `fields`. The status stays if a deletion has been requested meanwhile."""
        self.update_instance(instance, partial(complete_transition, status=status, **fields))

    def set_instance_private(self, instance: Instance, **private: Unpack[InstancePrivate]) -> None:
        """Store fields under the instance's `_lab` key."""
        self.update_instance(instance, lambda item: item["_lab"].update(private))

    def emit_rds_event(self, event_id: str, document: Cluster | Instance, **values: str) -> None:
        """Emit one of AWS's events about a cluster or an instance."""
        emit_rds_event(self.region, event_id, resource_name(document), **values)

    def finish_instance_step(
        self, instance: Instance, event_id: str, change: Callable[[Instance], None] = complete_transition
    ) -> None:
        """Change the document and emit the event in one transaction, so that no client sees one without the other."""
        with self.region.store.transaction():
            self.update_instance(instance, change)
            self.emit_rds_event(event_id, instance)

    def fail_instance(self, instance: Instance, error: Exception) -> None:
        """Give up the creation of an instance, and emit an event with the cause."""
        cause = describe_failure(error, "Its server").rstrip(".")
        self.emit_rds_event("RDS-EVENT-0035", instance, state="failed", message=cause)
        self.set_instance_status(instance, "failed")

    def release_server(self, resource_id: str) -> None:
        """Take a server out of the endpoints, and don't treat its exit as a crash."""
        self.set_serving(resource_id, False)
        self.started_servers.discard(resource_id)

    def stop_server(self, resource_id: str) -> None:
        self.release_server(resource_id)
        self.plane.stop(resource_id)

    def is_server_up(self, resource_id: str) -> bool:
        """Return whether a server is running, and this controller has started or adopted it."""
        return self.plane.is_running(resource_id) and resource_id in self.started_servers

    def cancel_background_step(self, step: str, reader: str | None) -> None:
        """Cancel `step` if it is running. `reader` is the reader that the step creates, or None for a base backup."""

        def try_cancel() -> bool:
            if self.background.is_running(step):
                self.background.cancel(step)
                self.plane.abort_operation(reader)
            return not self.background.is_running(step)

        wait_until(try_cancel, CANCEL_TIMEOUT_SECONDS, POLL_SECONDS)

    def cancel_steps_if_hung(self, writer: str) -> None:
        """Cancel the background steps if the writer doesn't respond. One that copies it holds the plane's lock."""
        if self.missed_last_measurement(writer):
            self.background.cancel()

    def set_serving(self, resource_id: str, serving: bool) -> None:
        """Record whether a server accepts connections, and update the endpoints."""
        with self._serving_lock:
            before = self._serving
            self._serving = before | {resource_id} if serving else before - {resource_id}
        if self._serving != before:
            self.region.publish_changes()

    def watch_server(self, resource_id: str) -> None:
        """Wake the controller when this newly started server exits.

        Also forget any missed measurements of the instance's previous server process.
        """
        self.started_servers.add(resource_id)
        self._unreachable_since.pop(resource_id, None)
        server = self.plane.find_server(resource_id)
        if server is None or resource_id in self._watched:
            return
        self._watched.add(resource_id)

        def wait_for_exit() -> None:
            try:
                while not self._stopping and not server.wait(MAX_SLEEP_SECONDS):
                    pass
            except Exception:
                log.exception("watching %s failed", resource_id)
            self._watched.discard(resource_id)
            self.wake()

        start_daemon(wait_for_exit, name=f"watch {resource_id}")

    def missed_last_measurement(self, resource_id: str) -> bool:
        """Return whether a running server didn't respond to its last measurement."""
        return resource_id in self._unreachable_since

    @contextmanager
    def ignore_failed_health_checks(self) -> Iterator[None]:
        """Keep servers that are suspended on purpose from causing a failover."""
        self._suspended_until = math.inf
        try:
            yield
        finally:
            self._suspended_until = monotonic()

    def is_unresponsive(self, resource_id: str) -> bool:
        """Return whether a server hasn't responded for longer than UNRESPONSIVE_LAB_SECONDS."""
        since = self._unreachable_since.get(resource_id)
        limit = self.region.clock.to_real_seconds(UNRESPONSIVE_LAB_SECONDS)
        return since is not None and monotonic() - since > limit

    def measure_if_due(self) -> None:
        """Measure all available instances, at most once a second. Remove unreachable ones from the endpoints."""
        started_at = monotonic()
        if started_at < self._next_measurement:
            return
        target = self.current_target()
        self._measured_documents = self.target_documents(target) if target else []
        servers = self.servers_to_measure(target) if target else []
        sample_due = self.metrics_collector.is_sample_due()
        is_idle = self._slept_idle and self.idle_detector.is_idle()
        idle_count = 0
        self._slept_idle = False
        for server in servers:
            resource = server["DbiResourceId"]
            if server["DBInstanceStatus"] != "available" or is_paused(server):
                continue
            if not self.plane.is_running(resource):
                continue
            measure_fully = sample_due or is_serverless(server)
            try:
                measurement = (
                    self.plane.measure_idle(resource)
                    if is_idle
                    else self.plane.measure(resource, brief=not measure_fully)
                )
                if measure_fully:
                    self.handle_measurement(
                        server, measurement, self.metrics_collector.record_measurement(resource, measurement)
                    )
                # Zero the values that only a full measurement has. Otherwise the status output would alternate
                # between their real values and zero.
                self.measurements[resource] = replace(measurement, connections=0, memory=0)
            except NotReachableError:
                if started_at < self._suspended_until:
                    continue
                self._unreachable_since.setdefault(resource, monotonic())
                self.set_serving(resource, False)
            else:
                self._unreachable_since.pop(resource, None)
                self.set_serving(resource, self.can_serve(server, measurement))
                idle_count += measurement.is_idle
        self.idle_detector.record_measurement(
            started_at,
            self.plane.last_wal_sample(),
            all_idle=idle_count == len(servers),
            clients_counted=sample_due,
        )
        if target is not None:
            self.record_metrics(target, servers)
        self._next_measurement = monotonic() + MEASURE_INTERVAL_SECONDS


def with_boot_time_settings(
    cluster: Cluster | None, instance: Instance, is_running: Callable[[str], bool]
) -> tuple[Cluster | None, Instance]:
    """Return both documents with the parameter groups and capacity range that the running server started with.

    A newly associated group takes effect at the next reboot (API `ModifyDBInstance`). So does the maximum capacity,
    on which static parameters depend (FACTS 5.11). Resuming from a pause is not a reboot.
    """
    private = instance["_lab"]
    groups = private.get("booted_groups")
    is_up = is_running(instance["DbiResourceId"]) or pause_state(instance) is not None
    if groups is None or private.get("restart") or not is_up:
        return cluster, instance
    group: DBParameterGroupStatus = {
        **instance["DBParameterGroups"][0],
        "DBParameterGroupName": groups["instance"],
    }
    booted_instance: Instance = {**instance, "DBParameterGroups": [group]}
    if cluster is None:
        return cluster, booted_instance
    booted_cluster: Cluster = {**cluster, "DBClusterParameterGroup": groups["cluster"]}
    if scaling := private.get("booted_range"):
        booted_cluster["ServerlessV2ScalingConfiguration"] = scaling
    return booted_cluster, booted_instance
