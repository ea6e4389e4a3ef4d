"""Computes the CloudWatch metrics of instances and cluster volumes from server measurements.

    metric                 scope       unit          meaning in the emulator
    CPUUtilization         instance    Percent       CPU of the server's processes since the last sample, as a
                                                     share of the vCPUs of its class or of the machine,
                                                     whichever has fewer (`db.serverless`: at its maximum)
    DatabaseConnections    instance    Count         client connections now, without the region's own
    AuroraReplicaLag       reader      Milliseconds  current lag behind the writer
    VolumeReadIOPs         cluster     Count         billed reads in the last 5 minutes, of all instances
    VolumeWriteIOPs        cluster     Count         billed writes in the last 5 minutes (FACTS 8.31, 8.33)

`health_metrics.py` adds more. Instances have a data point each lab minute, and clusters one every five lab minutes.
Nothing is sampled more than once per real second. The state file stores the total billed I/O (kind `BilledIO`), so
that it survives a restart.
"""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from time import monotonic
from typing import Final

from aurora_lab.emulator.controlplane.parameters.effects import instance_host_spec
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import is_serverless
from aurora_lab.emulator.controlplane.state.auto_pause import is_paused
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.dataplane.types import Measurement
from aurora_lab.models.billed_io import billed_write_ios
from aurora_lab.models.serverless import VCPUS_PER_ACU
lazy from aurora_lab.emulator.controlplane.controllers.health_metrics import compute_health_metrics

BILLED_IO: Final = Kind[Document]("BilledIO")
SAMPLE_INTERVAL_LAB_SECONDS = 60.0
"""The time between two samples of an instance's metrics."""
IO_INTERVAL_LAB_SECONDS = 300.0
"""The time between two counts of a volume's I/O (FACTS 8.33)."""


@dataclass(frozen=True, slots=True)
class CpuUsage:
    """An instance's CPU usage since the previous measurement."""

    vcpus: float
    """The average number of fully busy vCPUs."""
    seconds: float
    """The length of the interval in real seconds, or 0 for the first measurement."""


class MetricsCollector:
    """Collects the metrics of one cluster or replication group. Only its controller's thread may use it."""

    def __init__(self, region: RegionState, resource_id: str) -> None:
        self._region = region
        self._resource_id = resource_id
        self._latest: dict[str, tuple[float, Measurement]] = {}
        self._last_sampled: dict[str, tuple[float, Measurement]] = {}
        self._measured_since_sample: set[str] = set()
        self._next_sample = self._next_io = 0.0
        self._reported_io = read_billed_io(region, resource_id)

    def is_sample_due(self) -> bool:
        """Return whether the next pass has to take a full measurement."""
        return self.seconds_until_sample() <= 0

    def seconds_until_sample(self) -> float:
        return self._next_sample - monotonic()

    def record_measurement(self, resource_id: str, measurement: Measurement) -> CpuUsage:
        """Record a full measurement, and return the CPU usage since the previous one."""
        now = monotonic()
        at, before = self._latest.get(resource_id, (now, measurement))
        self._latest[resource_id] = (now, measurement)
        self._measured_since_sample.add(resource_id)
        return _cpu_usage(now - at, before, measurement)

    def sample_if_due(self, cluster: Cluster | None, instances: list[Instance]) -> None:
        """Once per lab minute, record CloudWatch metrics for the servers that were just measured."""
        if not self.is_sample_due():
            return
        now = monotonic()
        at = datetime.now(UTC)
        self._next_sample = now + self._region.clock.to_real_seconds(SAMPLE_INTERVAL_LAB_SECONDS)
        # Drop the servers that weren't measured, so that their intervals start over.
        self._latest = {
            name: latest for name, latest in self._latest.items() if name in self._measured_since_sample
        }
        self._measured_since_sample.clear()
        for instance in instances:
            if is_paused(instance):
                # A paused instance reports only this, and its capacity (FACTS 21.13).
                dimensions = instance_dimensions(self._region, cluster, instance)
                self._region.metrics.record("CPUUtilization", 0.0, "Percent", *dimensions, at=at)
            elif instance["DbiResourceId"] in self._latest and "DBInstanceIdentifier" in instance:
                self._sample_instance(cluster, instance, at)
        self._last_sampled = dict(self._latest)
        if cluster is not None:
            self._count_billed_io(cluster, at)

    def _sample_instance(self, cluster: Cluster | None, instance: Instance, at: datetime) -> None:
        resource_id = instance["DbiResourceId"]
        now, measurement = self._latest[resource_id]
        since, before = self._last_sampled.get(resource_id, (now, measurement))
        usage = _cpu_usage(now - since, before, measurement)
        record = self._region.metrics.record
        dimensions = instance_dimensions(self._region, cluster, instance)
        if usage.seconds:
            percent = min(100.0, 100 * usage.vcpus / effective_vcpus(cluster, instance))
            record("CPUUtilization", percent, "Percent", *dimensions, at=at)
        record("DatabaseConnections", measurement.connections, "Count", *dimensions, at=at)
        if measurement.replica_lag_ms is not None and cluster is not None:
            record("AuroraReplicaLag", measurement.replica_lag_ms, "Milliseconds", *dimensions, at=at)
        for name, value, unit in compute_health_metrics(cluster, instance, before, measurement):
            record(name, value, unit, *dimensions, at=at)

    def _count_billed_io(self, cluster: Cluster, at: datetime) -> None:
        """Add new reads and writes to the total, and record them as metrics every five lab minutes."""
        store = self._region.store
        total = read_billed_io(self._region, self._resource_id)
        servers: Document = dict(total["servers"])
        for resource_id, (_, measurement) in self._latest.items():
            counters = [measurement.pages_read, measurement.log_writes, measurement.log_bytes]
            # A server that is seen for the first time adds nothing yet: its counters may include earlier I/O that
            # other servers did on the same volume.
            pages, writes, wal_bytes = _counter_deltas(servers.get(resource_id, counters), counters)
            total["reads"] += pages
            if not measurement.in_recovery:
                total["writes"] += billed_write_ios(writes, wal_bytes)
            servers[resource_id] = counters
        if servers != total["servers"]:
            total["servers"] = servers
            store.put(BILLED_IO, self._resource_id, total)
        if monotonic() < self._next_io:
            return
        if self._next_io:
            dimensions = volume_dimensions(cluster)
            for name, key in (("VolumeReadIOPs", "reads"), ("VolumeWriteIOPs", "writes")):
                self._region.metrics.record(
                    name, total[key] - self._reported_io[key], "Count", *dimensions, at=at
                )
        self._reported_io = total
        self._next_io = monotonic() + self._region.clock.to_real_seconds(IO_INTERVAL_LAB_SECONDS)


def read_billed_io(region: RegionState, resource_id: str) -> Document:
    """Return a volume's total billed `reads` and `writes` since its creation."""
    total = region.store.get(BILLED_IO, resource_id)
    return total or {"reads": 0, "writes": 0, "servers": {}}


def instance_dimensions(
    region: RegionState, cluster: Cluster | None, instance: Instance
) -> list[dict[str, str]]:
    """Return the dimension sets under which CloudWatch shows an instance's metrics (FACTS 21.11)."""
    identifier = instance["DBInstanceIdentifier"]
    dimensions = [
        {"DBInstanceIdentifier": identifier},
        {"DatabaseClass": instance["DBInstanceClass"]},
        {"EngineName": instance["Engine"]},
        {"SourceRegion": region.name},
        {},
    ]
    if cluster is not None:
        of_cluster = {"DBClusterIdentifier": cluster["DBClusterIdentifier"]}
        role = "WRITER" if cluster["_lab"]["writer"] == identifier else "READER"
        dimensions += [of_cluster, {**of_cluster, "Role": role}]
    return dimensions


def volume_dimensions(cluster: Cluster) -> list[dict[str, str]]:
    """Return the dimension sets of a volume's metrics. AWS does spell one of them `DbClusterIdentifier`."""
    identifier = cluster["DBClusterIdentifier"]
    engine = {"EngineName": cluster["Engine"]}
    return [{"DBClusterIdentifier": identifier}, {"DbClusterIdentifier": identifier, **engine}, engine, {}]


def effective_vcpus(cluster: Cluster | None, instance: Instance) -> float:
    """Return the vCPUs of the instance's class (serverless: at maximum capacity), capped at the machine's."""
    vcpus: float = instance_host_spec(cluster, instance).vcpus
    if cluster is not None and is_serverless(instance):
        vcpus = cluster["ServerlessV2ScalingConfiguration"]["MaxCapacity"] * VCPUS_PER_ACU
    return min(vcpus, os.cpu_count() or 1)


def _cpu_usage(seconds: float, before: Measurement, measurement: Measurement) -> CpuUsage:
    (cpu,) = _counter_deltas([before.cpu_seconds], [measurement.cpu_seconds])
    return CpuUsage(cpu / seconds if seconds else 0.0, seconds)


def _counter_deltas[N: (int, float)](before: Sequence[N], now: Sequence[N]) -> list[N]:
    """Return each counter's increase. If any has decreased, the server restarted, so return the full values."""
    was_reset = any(new < old for old, new in zip(before, now, strict=True))
    return list(now) if was_reset else [new - old for old, new in zip(before, now, strict=True)]
