"""Serverless v2: scales each serverless instance to its server's real usage, and tracks idle times.

The scaling rule is in `models/serverless.py`. It runs once per lab second on the latest measurement, because servers
are measured only once per real second. The resulting capacity goes to:

- the instance's capacity curve in the state file (`capacity_log.py`).
- CloudWatch, as `ServerlessDatabaseCapacity` in ACUs and `ACUUtilization` in percent of the maximum (FACTS 5.21).
  Each lab minute has one point with average, minimum and maximum.
- the server, if the runtime can limit it. Only containers get CPU and memory limits.
"""

import math
import time
from time import monotonic

from aurora_lab.emulator.controlplane.controllers.capacity_log import CapacityLog
from aurora_lab.emulator.controlplane.controllers.metrics_collector import (
    SAMPLE_INTERVAL_LAB_SECONDS,
    instance_dimensions,
)
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.simple_resources.engines import DEFAULT_PLATFORM_VERSION
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import is_serverless, vcpus_and_memory
from aurora_lab.emulator.controlplane.state.auto_pause import is_paused
from aurora_lab.emulator.controlplane.state.metrics import StatisticSet
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.types import Measurement
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, Server
from aurora_lab.models import serverless
from aurora_lab.models.serverless import (
    BYTES_PER_ACU,
    TIERS_SCALED_WITH_WRITER,
    VCPUS_PER_ACU,
    CapacityBounds,
    CapacityState,
    Load,
)
lazy from aurora_lab.emulator.controlplane.controllers.metrics_collector import CpuUsage

MIN_VCPUS = 0.25
"""The lowest CPU limit. With less, a loaded server couldn't answer the region's queries in time."""
THROTTLED_FRACTION = 0.9
"""A server that uses this fraction of its CPU limit counts as throttled."""
ZERO_CAPACITY_STATUSES = KEY_INACCESSIBLE_STATUSES | {"creating", "stopped"}


class ServerlessScaler:
    """Sets the capacity of one cluster's serverless instances.

    Only the controller may use it, except for `current_acus`, `is_limit_enforced` and `capacity_log.curves`.
    """

    def __init__(self, region: RegionState, resource_id: str) -> None:
        self._region = region
        self.capacity_log = CapacityLog(region.store, resource_id)
        self._states: dict[str, CapacityState] = {}
        self._loads: dict[str, Load] = {}
        self._cpu_bound_queries: dict[str, int] = {}
        self._limits: dict[str, tuple[Server, float]] = {}
        self._statistics: dict[str, StatisticSet] = {}
        self._last_tick: float | None = None
        self._fractional_second = 0.0
        self._next_sample = 0.0

    def current_acus(self, resource_id: str) -> float | None:
        """Return the instance's capacity, or None if it isn't serverless."""
        state = self._states.get(resource_id)
        return state.acus if state is not None else None

    def is_limit_enforced(self, resource_id: str) -> bool:
        """Return whether the runtime limits the instance's server to its capacity."""
        return resource_id in self._limits

    def record_usage(self, resource_id: str, measurement: Measurement, usage: CpuUsage) -> None:
        """Record a serverless instance's load for the next adjustment."""
        if not usage.seconds:
            return
        limit = _vcpu_limit(self._limits[resource_id][1]) if resource_id in self._limits else None
        throttled = limit is not None and usage.vcpus >= THROTTLED_FRACTION * limit
        # A CPU-bound query needs a whole vCPU, however little of one a busy machine gives it. The previous count
        # matters too: the load applies to the whole time since then, and those queries ran for part of it.
        vcpus = max(usage.vcpus, measurement.cpu_bound_queries, self._cpu_bound_queries.get(resource_id, 0))
        self._cpu_bound_queries[resource_id] = measurement.cpu_bound_queries
        self._loads[resource_id] = Load(vcpus, measurement.memory, measurement.connections, throttled)

    def adjust_capacities(
        self, plane: ClusterPlane, cluster: Cluster, instances: list[Instance], writer: Instance | None
    ) -> None:
        """Advance each serverless instance's capacity by the lab seconds since the last call."""
        members = {item["DbiResourceId"]: item for item in instances if is_serverless(item)}
        for removed in [name for name in self._states if name not in members]:
            self._remove_instance(removed)
        if not members:
            self._last_tick = None
            return
        seconds = self._elapsed_lab_seconds()
        writer_id = writer["DbiResourceId"] if writer else ""
        # Adjust the writer first, because readers may follow its capacity.
        for item in sorted(members.values(), key=lambda item: item["DbiResourceId"] != writer_id):
            self._adjust_instance(plane, cluster, item, writer, seconds)
        if monotonic() >= self._next_sample:
            self._next_sample = monotonic() + self._region.clock.to_real_seconds(SAMPLE_INTERVAL_LAB_SECONDS)
            for resource_id, item in members.items():
                self._record_metrics(cluster, item, self._statistics.pop(resource_id, None))

    def close(self) -> None:
        """Record a capacity of zero for all instances, after their servers have stopped."""
        for resource_id in list(self._states):
            self._remove_instance(resource_id)

    def _elapsed_lab_seconds(self) -> int:
        """Return the whole lab seconds since the last call."""
        now = monotonic()
        elapsed = (
            (now - self._last_tick) * self._region.clock.scale + self._fractional_second
            if self._last_tick is not None
            else 0.0
        )
        self._last_tick = now
        self._fractional_second = elapsed % 1.0
        return int(elapsed)

    def _adjust_instance(
        self, plane: ClusterPlane, cluster: Cluster, instance: Instance, writer: Instance | None, seconds: int
    ) -> None:
        resource_id = instance["DbiResourceId"]
        name = instance["DBInstanceIdentifier"]
        scale = self._region.clock.scale
        server = plane.find_server(resource_id)
        before = self._states.get(resource_id) or CapacityState(
            self.capacity_log.last_acus(resource_id) or 0.0
        )
        after = before
        changes = list[tuple[int, float]]()
        if is_paused(instance) or instance["DBInstanceStatus"] in ZERO_CAPACITY_STATUSES:
            self._loads.pop(resource_id, None)
            after = CapacityState(0.0)
            changes = [(seconds, 0.0)]
        elif server is not None:
            bounds = self._capacity_bounds(cluster, instance, writer)
            if before.acus == 0:  # The instance is starting or resuming.
                after = CapacityState(bounds.floor)
                changes = [(seconds, bounds.floor)]
            else:
                needed_acus = serverless.required_acus(self._loads.get(resource_id, Load()), before.acus)
                after, changes = serverless.simulate_scaling(before, needed_acus, bounds, seconds)
            self._apply_limit(resource_id, server, after.acus)
        now = time.time()
        for second, acus in changes:
            self.capacity_log.record(resource_id, name, now - (seconds - second) / scale, acus, scale)
        self.capacity_log.record(resource_id, name, now, after.acus, scale)
        self._states[resource_id] = after
        self._statistics.setdefault(resource_id, StatisticSet()).add(
            before.acus if changes else after.acus, changes, seconds
        )

    def _capacity_bounds(
        self, cluster: Cluster, instance: Instance, writer: Instance | None
    ) -> CapacityBounds:
        scaling = cluster.get("ServerlessV2ScalingConfiguration") or {"MinCapacity": 0.5, "MaxCapacity": 1.0}
        writer_acus = None
        if writer is not None and instance["PromotionTier"] in TIERS_SCALED_WITH_WRITER:
            if not is_serverless(writer):
                _, memory = vcpus_and_memory(writer["DBInstanceClass"]) or (0, 0)
                writer_acus = memory / BYTES_PER_ACU
            elif writer["DbiResourceId"] != instance["DbiResourceId"]:
                writer_acus = self.current_acus(writer["DbiResourceId"])
        platform = int(cluster.get("ServerlessV2PlatformVersion") or DEFAULT_PLATFORM_VERSION)
        return serverless.capacity_bounds(
            scaling["MinCapacity"], scaling["MaxCapacity"], writer_acus, platform
        )

    def _apply_limit(self, resource_id: str, server: Server, acus: float) -> None:
        applied = self._limits.get(resource_id)
        if applied is not None and applied[0] is server and applied[1] == acus:
            return
        try:
            limited = server.set_resource_limits(_vcpu_limit(acus), int(acus * BYTES_PER_ACU))
        except RuntimeUnavailableError:
            limited = False
        if limited:
            self._limits[resource_id] = (server, acus)
        else:
            self._limits.pop(resource_id, None)

    def _record_metrics(self, cluster: Cluster, instance: Instance, statistics: StatisticSet | None) -> None:
        if statistics is None or not statistics.count:
            return
        maximum = float((cluster.get("ServerlessV2ScalingConfiguration") or {}).get("MaxCapacity", 1.0))
        record = self._region.metrics.record
        dimensions = instance_dimensions(self._region, cluster, instance)
        record("ServerlessDatabaseCapacity", statistics.average, "Count", *dimensions, statistics=statistics)
        utilization = statistics.scaled_by(100 / maximum)
        record("ACUUtilization", utilization.average, "Percent", *dimensions, statistics=utilization)

    def _remove_instance(self, resource_id: str) -> None:
        self.capacity_log.record_stop(resource_id, time.time())
        for by_resource in (
            self._states,
            self._loads,
            self._cpu_bound_queries,
            self._limits,
            self._statistics,
        ):
            by_resource.pop(resource_id, None)


def _vcpu_limit(acus: float) -> float:
    return max(MIN_VCPUS, acus * VCPUS_PER_ACU)


class IdleTimeTracker:
    """Tracks how long each of a cluster's instances has been idle, for auto-pause (FACTS 5.14).

    Any thread may call `idle_lab_seconds`.
    """

    def __init__(self, region: RegionState) -> None:
        self._region = region
        self._idle_since: dict[str, float] = {}

    def record_connections(self, instance: Instance, connections: int) -> None:
        """Record the number of client connections that a measurement found."""
        resource_id = instance["DbiResourceId"]
        if connections:
            # Count as busy until the next measurement, however long that takes.
            self._idle_since[resource_id] = math.inf
        elif self._has_open_connections(instance) or self._idle_since.get(resource_id, math.inf) == math.inf:
            self._idle_since[resource_id] = monotonic()

    def reset(self, resource_id: str) -> None:
        """Restart the instance's idle time."""
        self._idle_since.pop(resource_id, None)

    def idle_lab_seconds(self, instance: Instance) -> float:
        """Return the lab seconds since the instance last had a connection or a connection attempt."""
        since = self._idle_since.get(instance["DbiResourceId"])
        # Also check open connections: on a busy machine, the last measurement may be old.
        if since is None or is_paused(instance) or self._has_open_connections(instance):
            return 0.0
        last_attempt = self._region.paused_instances.last_connection_attempt(instance["DBInstanceIdentifier"])
        return max(0.0, monotonic() - max(since, last_attempt)) * self._region.clock.scale

    def has_activity_since(self, instance: Instance, since: float) -> bool:
        """Return whether a client is connected, or has tried to connect since the monotonic time `since`."""
        last_attempt = self._region.paused_instances.last_connection_attempt(instance["DBInstanceIdentifier"])
        return last_attempt >= since or self._has_open_connections(instance)

    def _has_open_connections(self, instance: Instance) -> bool:
        return bool(self._region.router.statistics().open.get(instance["DBInstanceIdentifier"]))
