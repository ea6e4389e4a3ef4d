"""The CloudWatch metrics of instances and cluster volumes, from what their servers report.

    metric                 of          unit          what it is here
    CPUUtilization         instance    Percent       CPU of the server's processes since the last sample, as a
                                                     share of the vCPUs of its class or of the machine,
                                                     whichever has fewer (`db.serverless`: at its maximum)
    DatabaseConnections    instance    Count         client connections now, without the region's own
    AuroraReplicaLag       reader      Milliseconds  how far it is behind the writer now
    VolumeReadIOPs         cluster     Count         billed reads in the last 5 minutes, of all instances
    VolumeWriteIOPs        cluster     Count         billed writes in the last 5 minutes (FACTS 8.31, 8.33)

Instances have a data point each lab minute, under DBInstanceIdentifier and under DBClusterIdentifier with
Role; clusters have one every five lab minutes. Nothing is sampled more than once in a real second. The state
file has the total of the billed I/O (kind `BilledIO`), so that no restart of the region loses it.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from time import monotonic
from typing import Final, TypeVar

from aurora_lab.emulator.controlplane.metadata.engines import is_serverless
from aurora_lab.emulator.controlplane.parameters.effects import host_of
from aurora_lab.emulator.controlplane.resources.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.state.pauses import asleep
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.dataplane.types import Measurement
from aurora_lab.models.billed_io import write_units
from aurora_lab.models.serverless import VCPUS_PER_ACU

N = TypeVar("N", int, float)

BILLED_IO: Final = Kind[Document]("BilledIO")
SAMPLE_LAB_SECONDS = 60.0
"""The time between two samples of an instance's metrics."""
IO_LAB_SECONDS = 300.0
"""The time between two counts of a volume's I/O (FACTS 8.33)."""


@dataclass(frozen=True, slots=True)
class Used:
    """An instance's use of resources since the previous measurement."""

    vcpus: float
    """CPU use, in fully busy vCPUs."""
    seconds: float
    """The length of that time in real seconds; 0 at the first measurement."""


class Meters:
    """The metrics of one cluster or of one family of RDS instances. For its worker's thread only."""

    def __init__(self, region: RegionState, resource_id: str) -> None:
        self._region = region
        self._resource_id = resource_id
        self._before: dict[str, tuple[float, Measurement]] = {}
        self._noted: dict[str, tuple[float, Measurement]] = {}
        self._fresh: set[str] = set()
        """The servers that were measured since the last samples."""
        self._next = self._next_io = 0.0
        self._told = billed_io(region, resource_id)

    def due(self) -> bool:
        """Whether the next pass is to measure everything."""
        return self.until_due() <= 0

    def until_due(self) -> float:
        return self._next - monotonic()

    def measured(self, resource: str, found: Measurement) -> Used:
        """Record a full measurement. Returns what the instance has used since the previous one."""
        now = monotonic()
        at, before = self._before.get(resource, (now, found))
        self._before[resource] = (now, found)
        self._fresh.add(resource)
        return _used(now - at, before, found)

    def sample(self, cluster: Cluster | None, instances: list[Instance]) -> None:
        """Once in a lab minute, record the CloudWatch metrics of all that was measured just now."""
        if not self.due():
            return
        now, at = monotonic(), datetime.now(UTC)
        self._next = now + self._region.clock.real(SAMPLE_LAB_SECONDS)
        # Servers that were not measured now are left out, and start over.
        self._before = {name: kept for name, kept in self._before.items() if name in self._fresh}
        self._fresh.clear()
        for instance in instances:
            if asleep(instance):
                for name, unit in (("CPUUtilization", "Percent"), ("DatabaseConnections", "Count")):
                    self._region.metrics.note(name, 0.0, unit, *about_instance(cluster, instance), at=at)
            elif instance["DbiResourceId"] in self._before and "DBInstanceIdentifier" in instance:
                self._sample_instance(cluster, instance, at)
        self._noted = dict(self._before)
        if cluster is not None:
            self._count_io(cluster, at)

    def _sample_instance(self, cluster: Cluster | None, instance: Instance, at: datetime) -> None:
        resource = instance["DbiResourceId"]
        now, found = self._before[resource]
        since, before = self._noted.get(resource, (now, found))
        used = _used(now - since, before, found)
        note, about = self._region.metrics.note, about_instance(cluster, instance)
        if used.seconds:
            share = min(100.0, 100 * used.vcpus / vcpus_of(cluster, instance))
            note("CPUUtilization", share, "Percent", *about, at=at)
        note("DatabaseConnections", found.connections, "Count", *about, at=at)
        if found.lag_ms is not None and cluster is not None:
            note("AuroraReplicaLag", found.lag_ms, "Milliseconds", *about, at=at)

    def _count_io(self, cluster: Cluster, at: datetime) -> None:
        """Add the reads and writes since the last count, and record them as metrics every five minutes."""
        store = self._region.store
        total = billed_io(self._region, self._resource_id)
        servers: Document = dict(total["servers"])
        for resource, (_, found) in self._before.items():
            counters = [found.pages_read, found.log_writes, found.log_bytes]
            # A new server's counters start at their present values: other servers have written its volume.
            pages, writes, log_bytes = _since(servers.get(resource, counters), counters)
            total["reads"] += pages
            if not found.in_recovery:
                total["writes"] += write_units(writes, log_bytes)
            servers[resource] = counters
        if servers != total["servers"]:
            total["servers"] = servers
            store.put(BILLED_IO, self._resource_id, total)
        if monotonic() < self._next_io:
            return
        if self._next_io:
            about = {"DBClusterIdentifier": cluster["DBClusterIdentifier"]}
            for name, key in (("VolumeReadIOPs", "reads"), ("VolumeWriteIOPs", "writes")):
                self._region.metrics.note(name, total[key] - self._told[key], "Count", about, at=at)
        self._told = total
        self._next_io = monotonic() + self._region.clock.real(IO_LAB_SECONDS)


def billed_io(region: RegionState, resource_id: str) -> Document:
    """The billed I/O of a cluster's volume since its creation: `reads` and `writes`."""
    found = region.store.get(BILLED_IO, resource_id)
    return found or {"reads": 0, "writes": 0, "servers": {}}


def about_instance(cluster: Cluster | None, instance: Instance) -> list[dict[str, str]]:
    """The sets of dimensions under which CloudWatch has the metrics of an instance."""
    identifier = instance["DBInstanceIdentifier"]
    about = [{"DBInstanceIdentifier": identifier}]
    if cluster is not None:
        role = "WRITER" if cluster["_lab"]["writer"] == identifier else "READER"
        about.append({"DBClusterIdentifier": cluster["DBClusterIdentifier"], "Role": role})
    return about


def vcpus_of(cluster: Cluster | None, instance: Instance) -> float:
    """The vCPUs of an instance's class (serverless: of its maximum), but no more than the machine has."""
    vcpus: float = host_of(cluster, instance).vcpus
    if cluster is not None and is_serverless(instance):
        vcpus = cluster["ServerlessV2ScalingConfiguration"]["MaxCapacity"] * VCPUS_PER_ACU
    return min(vcpus, os.cpu_count() or 1)


def _used(seconds: float, before: Measurement, found: Measurement) -> Used:
    (cpu,) = _since([before.cpu_seconds], [found.cpu_seconds])
    return Used(cpu / seconds if seconds else 0.0, seconds)


def _since(before: Sequence[N], now: Sequence[N]) -> list[N]:
    """The increase of counters. If one has gone back, the server has restarted: all of its value is new."""
    back = any(new < old for old, new in zip(before, now, strict=True))
    return list(now) if back else [new - old for old, new in zip(before, now, strict=True)]
