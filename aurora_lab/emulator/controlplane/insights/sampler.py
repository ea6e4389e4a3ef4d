"""Samples the active sessions every second on instances that have Performance Insights enabled."""

import time
from collections import deque
from collections.abc import Iterable
from itertools import takewhile

from aurora_lab.emulator.controlplane.controllers.metrics_collector import SAMPLE_INTERVAL_LAB_SECONDS
from aurora_lab.emulator.controlplane.controllers.registry import instance_controller
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.insights.db_load import SessionSample, session_dimensions
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Instance, active_server_id
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.types import ClusterError

SAMPLE_INTERVAL_SECONDS = 1.0
RETRY_SECONDS = 5.0
QUERY_TIMEOUT_SECONDS = 1.0
MAX_SAMPLES_PER_INSTANCE = 7200
"""Two hours of samples."""


class SessionSampler(ReconcilingComponent):
    """Collects `samples` by instance resource id."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "performance insights", RETRY_SECONDS)
        self.samples: dict[str, deque[SessionSample]] = {}
        self._is_sleeping = True
        self._load_recorded_at = time.time()

    def wake_if_sleeping(self) -> None:
        """Start sampling if it is paused. Called when an instance has Performance Insights enabled."""
        if self._is_sleeping:  # Waking a running sampler would add an extra sample.
            self.wake()

    def discard(self, since: float, resource_ids: Iterable[str]) -> None:
        """Drop these instances' samples that are later than `since`."""
        for resource_id in resource_ids:
            kept = (sample for sample in list(self.samples.get(resource_id, ())) if sample.at <= since)
            self.samples[resource_id] = deque(kept, MAX_SAMPLES_PER_INSTANCE)

    def reconcile(self) -> float | None:
        started_at = time.monotonic()
        self._is_sleeping = True
        instances = self.region.store.view(INSTANCE).values()
        enabled_instances = [instance for instance in instances if instance.get("PerformanceInsightsEnabled")]
        is_enabled = {item["DbiResourceId"]: item.get("PerformanceInsightsEnabled") for item in instances}
        self._is_sleeping = not enabled_instances
        # A deleted instance's samples stay until they expire, because a rollback may bring it back.
        expiry = time.time() - MAX_SAMPLES_PER_INSTANCE * SAMPLE_INTERVAL_SECONDS
        for resource_id, history in list(self.samples.items()):
            if not history or not is_enabled.get(resource_id, history[-1].at >= expiry):
                del self.samples[resource_id]
        for instance in enabled_instances:
            if instance["DBInstanceStatus"] == "available" and pause_state(instance) is None:
                self._sample_instance(instance)
        if time.time() - self._load_recorded_at >= self.region.clock.to_real_seconds(
            SAMPLE_INTERVAL_LAB_SECONDS
        ):
            self._record_load(enabled_instances)
        return (
            max(0.1, SAMPLE_INTERVAL_SECONDS - (time.monotonic() - started_at)) if enabled_instances else None
        )

    def _record_load(self, instances: list[Instance]) -> None:
        """Record the CloudWatch metric DBLoad: the average number of active sessions since its last data point.

        As on AWS, there is no data point without load (FACTS 21.13).
        """
        since, self._load_recorded_at = self._load_recorded_at, time.time()
        for instance in instances:
            history = reversed(self.samples.get(instance["DbiResourceId"], deque()))
            counts = [len(sample.sessions) for sample in takewhile(lambda item: item.at > since, history)]
            if any(counts):
                dimensions = {"DBInstanceIdentifier": instance["DBInstanceIdentifier"]}
                self.region.metrics.record("DBLoad", sum(counts) / len(counts), "None", dimensions)

    def _sample_instance(self, instance: Instance) -> None:
        plane = instance_controller(self.region, instance).plane
        engine = get_engine(instance)
        try:
            rows = plane.servers.sessions.query(
                active_server_id(instance).lower(),
                engine.active_sessions_query,
                seconds=QUERY_TIMEOUT_SECONDS,
            )
        except ClusterError:
            return  # The server is stopping or frozen, so skip this sample.
        rows = [engine.wait_event_names.get(row[:2], row[:2]) + row[2:] for row in rows]
        history = self.samples.setdefault(instance["DbiResourceId"], deque(maxlen=MAX_SAMPLES_PER_INSTANCE))
        history.append(
            SessionSample(time.time(), tuple(session_dimensions(tuple(map(str, row))) for row in rows))
        )
