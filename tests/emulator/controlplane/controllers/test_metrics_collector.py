"""The CloudWatch metrics that follow from known measurements (FACTS 8.31, 8.33, 21.6, 21.11)."""

import os
import time
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.controllers import metrics_collector
from aurora_lab.emulator.controlplane.controllers.metrics_collector import MetricsCollector
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.state.metrics import MetricStore
from aurora_lab.emulator.dataplane.types import HealthReadings, Measurement
from support.fakes.region import FakeRegion, start_fake_region
from support.fakes.script import patch_everywhere, patch_imports

GIB = 2**30
HEALTH = HealthReadings(
    started_at=0.0, cache_hits=0, transaction_id_age=900, wal_bytes=GIB, temp_file_bytes=3 * GIB
)
WRITER = Measurement(in_recovery=False, lsn=0, lag_ms=None, connections=4, memory=GIB, health=HEALTH)
READER = replace(WRITER, in_recovery=True, lag_ms=2500.0, connections=1)


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    """Each instance is a db.r6g.large, with 2 vCPUs and 16 GiB."""
    with start_fake_region(tmp_path_factory.mktemp("metrics")) as region:
        region.create_cluster("shop", instances=2)
        region.create_rds_instance(DBInstanceClass="db.r6g.large")
        region.stop_controllers()
        region.clock.scale = 1.0
        yield region


class Samples:
    def __init__(self, region: FakeRegion, name: str) -> None:
        self.region, self.now = region, 1000.0
        self._collector = MetricsCollector(region, name)

    def take(self, seconds_later: float, measurements: dict[str, Measurement]) -> None:
        self.now += seconds_later
        instances = [self.region.store.get(INSTANCE, name) for name in measurements]
        for instance, measurement in zip(instances, measurements.values(), strict=True):
            self._collector.record_measurement(instance["DbiResourceId"], measurement)
        cluster = self.region.store.get(CLUSTER, instances[0].get("DBClusterIdentifier", ""))
        self._collector.sample_if_due(cluster, instances)

    def of(self, name: str, **dimensions: str) -> list[tuple[Any, str]]:
        return [(item.value, item.unit) for item in self.region.metrics.recent_samples(name, **dimensions)]


@pytest.fixture
def samples(region: FakeRegion, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> Samples:
    samples = Samples(region, request.node.name)
    monkeypatch.setattr(region, "metrics", MetricStore())
    patch_imports(monkeypatch, metrics_collector, time, monotonic=lambda: samples.now)
    patch_everywhere(monkeypatch, os, cpu_count=lambda: 64)
    return samples


def test_aurora_instances_have_a_point_each_minute_under_every_dimension(samples: Samples) -> None:
    samples.take(0, {"shop-1": WRITER, "shop-2": READER})
    samples.take(59, {"shop-1": WRITER, "shop-2": READER})
    busy = replace(
        WRITER, cpu_seconds=30.0, pages_read=10, health=replace(HEALTH, cache_hits=90, slot_lag_bytes=0)
    )
    samples.take(1, {"shop-1": busy, "shop-2": READER})
    for name, writer, reader, unit in [
        ("CPUUtilization", [25], [0], "Percent"),
        ("DatabaseConnections", [4, 4], [1, 1], "Count"),
        ("AuroraReplicaLag", [], [2500, 2500], "Milliseconds"),
        ("BufferCacheHitRatio", [100, 90], [100, 100], "Percent"),
        ("FreeableMemory", 2 * [15 * GIB], 2 * [15 * GIB], "Bytes"),
        ("FreeLocalStorage", 2 * [29 * GIB], 2 * [29 * GIB], "Bytes"),
        ("MaximumUsedTransactionIDs", [900, 900], [900, 900], "Count"),
        ("OldestReplicationSlotLag", [-1, 0], [-1, -1], "Bytes"),
        ("TransactionLogsDiskUsage", [GIB, GIB], [], "Bytes"),
        ("FreeStorageSpace", [], [], ""),
    ]:
        for role, instance, values in (("WRITER", "shop-1", writer), ("READER", "shop-2", reader)):
            expected = [(value, unit) for value in values]
            assert samples.of(name, DBClusterIdentifier="shop", Role=role) == expected, name
            assert samples.of(name, DBInstanceIdentifier=instance) == expected
    for dimensions in (
        {"DBClusterIdentifier": "shop"},
        {"DatabaseClass": "db.r6g.large"},
        {"EngineName": "aurora-postgresql"},
        {"SourceRegion": "us-west-2"},
    ):
        assert samples.of("CPUUtilization", **dimensions) == [(25, "Percent"), (0, "Percent")]


def test_volume_bills_reads_of_all_instances_and_writes_of_the_writer_even_after_a_crash(
    samples: Samples,
) -> None:
    def counters(measurement: Measurement, pages: int, writes: int) -> Measurement:
        return replace(measurement, pages_read=pages, log_writes=writes, log_bytes=writes * 8192)

    samples.take(0, {"shop-1": counters(WRITER, 1000, 1000), "shop-2": counters(READER, 500, 0)})
    samples.take(240, {"shop-1": counters(WRITER, 1100, 1010), "shop-2": counters(READER, 520, 7)})
    samples.take(60, {"shop-1": counters(WRITER, 3, 1), "shop-2": counters(READER, 520, 7)})
    samples.take(300, {"shop-1": counters(WRITER, 4, 1), "shop-2": counters(READER, 520, 7)})
    assert samples.of("VolumeReadIOPs", DBClusterIdentifier="shop") == [(123, "Count"), (1, "Count")]
    writes = samples.of("VolumeWriteIOPs", DbClusterIdentifier="shop", EngineName="aurora-postgresql")
    assert writes == [(22, "Count"), (0, "Count")]


def test_rds_instance_has_the_metrics_of_its_own_disk(samples: Samples) -> None:
    samples.take(0, {"pg": replace(READER, health=replace(HEALTH, data_bytes=6 * GIB))})
    for name, expected in {
        "FreeStorageSpace": [(10 * GIB, "Bytes")],
        "TransactionLogsDiskUsage": [(GIB, "Bytes")],
        "ReplicaLag": [(2, "Seconds")],
        "AuroraReplicaLag": [],
        "FreeLocalStorage": [],
    }.items():
        assert samples.of(name, DBInstanceIdentifier="pg") == expected, name
