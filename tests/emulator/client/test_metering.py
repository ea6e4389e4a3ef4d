"""Measuring a cluster's usage from the billing ledger and from metric series."""

from datetime import UTC, datetime, timedelta
from fractions import Fraction
from types import SimpleNamespace
from typing import Any

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.client.metering import (
    GB,
    NEVER_MEASURED,
    CloudWatchMetrics,
    LabTimeConverter,
    Series,
    UnknownClusterError,
    measure_cluster_usage,
)
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.models.billing import bill
from aurora_lab.models.break_even import compute_break_even
from aurora_lab.models.extended_support import SupportTier
from aurora_lab.models.price_book import price_book
from support.fakes.dataplane import fail_with

NOON = datetime(2026, 12, 1, 12, tzinfo=UTC)


def at(minutes: float) -> str:
    """Return the timestamp that is `minutes` after noon."""
    return iso_timestamp(NOON + timedelta(minutes=minutes))


def span(start: float, end: float | None, instance_class: str = "db.r6g.large") -> dict[str, Any]:
    """Return a span of the ledger. The times are minutes after noon."""
    return {"start": at(start), "end": None if end is None else at(end), "class": instance_class}


def ledger(*instances: tuple[str, list[dict[str, Any]]], now: float = 60, **overrides: Any) -> dict[str, Any]:
    """Return the ledger of a cluster `shop` that was created at noon, with a clock scale of 10."""
    cluster = {
        "id": "cluster-1",
        "cluster": "shop",
        "start": at(0),
        "end": None,
        "storage": [[at(0), "aurora"]],
        "retention_days": 1,
        "engine_version": "17.10",
        "support": "open-source-rds-extended-support",
    }
    return {
        "now": at(now),
        "scales": overrides.pop("scales", [[at(-60), 10.0]]),
        "instances": [
            {"instance": name, "cluster": "cluster-1", "spans": spans} for name, spans in instances
        ],
        "clusters": [{**cluster, **overrides.pop("cluster", {})}],
        "snapshots": overrides.pop("snapshots", []),
    }


class FakeMetrics:
    """Metric series, given as pairs of minutes after noon and values."""

    def __init__(self, **series: list[tuple[float, float]]) -> None:
        self._series = series

    def fetch_series(self, metric: str, dimension: str, value: str, start: datetime, end: datetime) -> Series:
        is_of_instance = metric == "ServerlessDatabaseCapacity"
        resource = ("DBInstanceIdentifier", "shop-1") if is_of_instance else ("DBClusterIdentifier", "shop")
        assert (dimension, value) == resource
        points = [
            (NOON + timedelta(minutes=minutes), value) for minutes, value in self._series.get(metric, [])
        ]
        return [(moment, value) for moment, value in points if start <= moment <= end]


def test_lab_time_does_not_advance_while_region_is_stopped() -> None:
    converter = LabTimeConverter([(at(-60), 10.0), (at(6), 0.0), (at(20), 100.0)], NOON)
    assert converter.hours_at(NOON) == 0
    assert (
        converter.hours_at(NOON + timedelta(minutes=6))
        == converter.hours_at(NOON + timedelta(minutes=20))
        == 1
    )
    assert converter.hours_at(NOON + timedelta(minutes=23)) == 6
    assert converter.scales_between(NOON, NOON + timedelta(minutes=23)) == [10.0, 100.0]
    assert converter.scales_between(NOON, NOON + timedelta(minutes=7)) == [10.0]


def test_instances_are_billed_in_lab_hours_with_ten_minute_minimum() -> None:
    metered = measure_cluster_usage(
        ledger(("shop-1", [span(0, None)]), ("shop-2", [span(6, 12), span(12, 12.5, "db.r6g.xlarge")])),
        FakeMetrics(),
        "SHOP",
    )
    assert (metered.start, metered.end, metered.scales) == (0, 10, (10.0,))
    lines = {line.what: line.quantity for line in bill(price_book(), metered.usage, 0, 10).lines}
    assert lines == {"db.r6g.large": 11, "db.r6g.xlarge": Fraction(1, 6)}


def test_bill_lists_usage_without_metrics_as_not_measured() -> None:
    metered = measure_cluster_usage(
        ledger(("shop-1", [span(0, None, "db.serverless")])), FakeMetrics(), "shop"
    )
    result = bill(price_book(), metered.usage, metered.start, metered.end)
    assert result.total == 0
    assert [item.partition(" (")[0] for item in result.not_measured] == [
        "capacity of shop-1",
        "size of the volume of shop",
        "page reads of shop",
        "log writes of shop",
        "data transfer between application and database",
    ]


def test_metric_series_are_converted_to_volume_io_and_capacity_curves() -> None:
    every_half_minute = [(minutes / 2, 600.0) for minutes in range(1, 121)]
    metrics = FakeMetrics(
        VolumeBytesUsed=[(0.1, 10.0 * GB), (30, 20.0 * GB)],
        VolumeReadIOPs=every_half_minute,
        VolumeWriteIOPs=every_half_minute[60:],
        ServerlessDatabaseCapacity=[(0.2, 2.0), (30, 4.0), (50, 8.0)],
    )
    metered = measure_cluster_usage(ledger(("shop-1", [span(0, 48, "db.serverless")])), metrics, "shop")
    usage = metered.usage
    assert usage.volume is not None
    assert usage.volume.integral(0, 10) == 5 * 10 + 5 * 20
    assert usage.reads is not None
    assert usage.reads.integral(0, 10) == 120 * 600
    assert usage.writes is not None
    assert usage.writes.integral(0, 10) == 60 * 600
    (serverless,) = usage.serverless
    assert serverless.capacity is not None
    assert serverless.capacity.integral(0, 10) == 5 * 2 + 3 * 4
    assert (
        usage.not_measured[0] == "log writes of shop during 300 lab minutes for which CloudWatch has no data"
    )
    assert not metered.assumptions


@pytest.mark.parametrize(
    ("scales", "seconds_apart"),
    [
        ([[at(-60), 50.0]], 7),
        ([[at(-60), 50.0]], 20),
        ([[at(-60), 1000.0]], 1),
        ([[at(-60), 50.0], [at(5), 1.0]], 6),
    ],
)
def test_all_ios_are_billed_however_far_apart_the_samples_are(scales, seconds_apart):
    samples = [(2 + seconds / 60, 600.0) for seconds in range(seconds_apart, 480, seconds_apart)]
    metered = measure_cluster_usage(
        ledger(("shop-1", [span(2, None)]), now=10, scales=scales),
        FakeMetrics(VolumeReadIOPs=samples, VolumeWriteIOPs=samples),
        "shop",
    )
    assert metered.usage.reads.integral(0, metered.end) == 600 * len(samples)
    assert metered.usage.not_measured == NEVER_MEASURED


def test_stopped_serverless_instance_uses_no_capacity() -> None:
    spans = [span(0, 6, "db.serverless"), span(30, None, "db.serverless")]
    metrics = FakeMetrics(ServerlessDatabaseCapacity=[(0, 2.0), (36, 4.0)])
    metered = measure_cluster_usage(ledger(("shop-1", spans)), metrics, "shop")
    (serverless,) = metered.usage.serverless
    assert serverless.capacity is not None
    assert serverless.capacity.integral(0, 10) == 1 * 2 + 5 * 4
    assert metered.assumptions == (
        "ServerlessDatabaseCapacity of shop-1 was first seen 60 lab minutes after the start, "
        "and is assumed to have had the same value until then.",
    )


def test_volume_without_metric_is_assumed_to_have_current_size() -> None:
    metered = measure_cluster_usage(ledger(), FakeMetrics(), "shop", bytes_now=3 * GB)
    assert metered.usage.volume is not None
    assert metered.usage.volume.integral(0, 10) == 30
    assert "its current size is assumed" in metered.assumptions[0]


def test_snapshot_is_billed_after_retention_period_or_cluster_deletion() -> None:
    snapshots = [
        {"cluster": "cluster-1", "start": at(6), "end": None},
        {"cluster": "other", "start": at(0), "end": None},
    ]
    volume = FakeMetrics(VolumeBytesUsed=[(0, 10.0 * GB), (12, 20.0 * GB)])
    existing = measure_cluster_usage(ledger(now=60 * 3, snapshots=snapshots), volume, "shop")
    assert existing.usage.snapshots is not None
    assert existing.usage.snapshots.integral(0, 30) == 5 * 10
    deleted = measure_cluster_usage(
        ledger(now=60, snapshots=snapshots, cluster={"end": at(30)}), volume, "shop"
    )
    assert deleted.end == 10
    assert deleted.usage.snapshots is not None
    assert deleted.usage.snapshots.integral(0, 10) == 5 * 10
    assert deleted.usage.volume is not None
    assert deleted.usage.volume.integral(5, 10) == 0


def test_usage_of_deleted_cluster_ends_at_deletion() -> None:
    metered = measure_cluster_usage(
        ledger(("shop-1", [span(0, 24)]), cluster={"end": at(30)}), FakeMetrics(), "shop"
    )
    assert metered.end == 5


def test_since_and_last_hours_limit_measured_period() -> None:
    metered = measure_cluster_usage(ledger(), FakeMetrics(), "shop", since=NOON + timedelta(minutes=30))
    assert (metered.start, metered.end) == (5, 10)
    assert measure_cluster_usage(ledger(), FakeMetrics(), "shop", since=NOON - timedelta(days=1)).start == 0
    assert measure_cluster_usage(
        ledger(), FakeMetrics(), "shop", last_hours=Fraction(1, 2)
    ).start == Fraction(19, 2)
    assert measure_cluster_usage(ledger(), FakeMetrics(), "shop", since=NOON + timedelta(days=1)).start == 10


def test_old_version_is_billed_extended_support_unless_disabled() -> None:
    old = {"engine_version": "13.20"}
    assert measure_cluster_usage(ledger(cluster=old), FakeMetrics(), "shop").usage.support == (
        (0, SupportTier.YEARS_1_2),
    )
    disabled = {**old, "support": "open-source-rds-extended-support-disabled"}
    assert measure_cluster_usage(ledger(cluster=disabled), FakeMetrics(), "shop").usage.support == (
        (0, SupportTier.NONE),
    )


def test_unknown_cluster_raises_error() -> None:
    with pytest.raises(UnknownClusterError, match="The region has never had a cluster store"):
        measure_cluster_usage(ledger(), FakeMetrics(), "store")


def test_mysql_cluster_lists_extended_support_as_not_measured() -> None:
    mysql = {"engine_version": "8.0.mysql_aurora.3.10.0"}
    usage = measure_cluster_usage(ledger(cluster=mysql), FakeMetrics(), "shop").usage
    assert "Extended Support, whose dates the lab lacks for 8.0.mysql_aurora.3.10.0" in usage.not_measured


def test_cloudwatch_samples_are_sorted_and_include_the_current_second(served_region) -> None:
    now = datetime.now(UTC).replace(microsecond=0)
    samples = [(now - timedelta(seconds=5), 2), (now, 1)]
    for moment, value in reversed(samples):
        served_region.region.metrics.record(
            "VolumeBytesUsed", value, "Bytes", {"DBClusterIdentifier": "shop"}, at=moment
        )
    metrics = CloudWatchMetrics(served_region.boto_client("cloudwatch"))
    request = ("VolumeBytesUsed", "DBClusterIdentifier", "shop", now - timedelta(minutes=1), now)
    assert metrics.fetch_series(*request) == samples


@pytest.mark.parametrize("error", [BotoCoreError(), ClientError({}, "GetMetricStatistics")])
def test_cloudwatch_failure_is_reported(error: Exception) -> None:
    metrics = CloudWatchMetrics(SimpleNamespace(get_metric_statistics=fail_with(error)))
    with pytest.raises(RegionError, match="CloudWatch did not respond"):
        metrics.fetch_series("VolumeBytesUsed", "DBClusterIdentifier", "shop", NOON, NOON)


def test_backups_and_the_storage_type_are_measured() -> None:
    metrics = FakeMetrics(BackupRetentionPeriodStorageUsed=[(6, 2.0 * GB)])
    storage = [[at(0), "aurora"], [at(24), "aurora-iopt1"]]
    metered = measure_cluster_usage(
        ledger(("shop-1", [span(0, None, "db.serverless")]), cluster={"storage": storage}), metrics, "shop"
    )
    usage = metered.usage
    assert (usage.backups.integral(0, 11), usage.io_optimized.integral(0, 10), usage.retention_days) == (
        20,
        6,
        1,
    )
    assert metered.assumptions[0].startswith("BackupRetentionPeriodStorageUsed was first seen 60 lab minutes")


@pytest.mark.parametrize(
    ("minutes", "missing"), [(1, []), (1.5, ["capacity of shop-1 during 15 lab minutes"])]
)
def test_serverless_span_without_samples_is_unmeasured_beyond_two_periods(minutes, missing) -> None:
    spans = [span(6, 6 + minutes, "db.serverless"), span(12, 30), span(30, None, "db.serverless")]
    metrics = FakeMetrics(ServerlessDatabaseCapacity=[(20, 9.0), (30, 2.0)])
    usage = measure_cluster_usage(ledger(("shop-1", spans)), metrics, "shop").usage
    assert usage.serverless[0].capacity.integral(0, 11) == 5 * 2
    assert [item.partition(" for which")[0] for item in usage.not_measured[:-1]] == missing


def test_snapshot_of_a_volume_of_unknown_size_is_not_measured() -> None:
    snapshots = [{"cluster": "cluster-1", "start": at(6), "end": at(48)}]
    metered = measure_cluster_usage(
        ledger(snapshots=snapshots, cluster={"end": at(30)}), FakeMetrics(), "shop"
    )
    assert (metered.usage.snapshots, metered.end) == (None, 8)


def test_proxy_and_database_insights_are_billed_while_they_are_on() -> None:
    history = {"proxies": [[at(6), 1], [at(30), 0]], "insights": [[at(12), True]]}
    usage = measure_cluster_usage(
        ledger(("shop-1", [span(0, None)]), cluster=history), FakeMetrics(), "shop"
    ).usage
    lines = {line.what: line.quantity for line in bill(price_book(), usage, 0, 10).lines}
    assert lines == {"db.r6g.large": 10, "RDS Proxy": 2 * 4, "Database Insights Advanced": 2 * 8}
    assert bill(price_book(), usage, 3, 4).total == Fraction("0.315")


def test_proxys_serverless_minimum_ends_with_the_last_serverless_instance() -> None:
    entries = ledger(
        ("shop-1", [span(0, 30, "db.serverless"), span(30, None)]), cluster={"proxies": [[at(0), 1]]}
    )
    usage = measure_cluster_usage(entries, FakeMetrics(ServerlessDatabaseCapacity=[(0.1, 2.0)]), "shop").usage
    lines = {line.what: line.quantity for line in bill(price_book(), usage, 0, 10).lines}
    assert (lines["RDS Proxy, serverless"], lines["RDS Proxy"]) == (8 * 5, 2 * 5)


@pytest.mark.parametrize(
    ("changes", "is_known"),
    [
        ({}, True),
        ({"VolumeReadIOPs": []}, False),
        ({"VolumeWriteIOPs": [(50, 1.0)]}, False),
        ({"VolumeBytesUsed": []}, False),
    ],
)
def test_storage_types_are_compared_if_what_they_price_differently_was_measured(changes, is_known) -> None:
    series = dict.fromkeys(["VolumeBytesUsed", "VolumeReadIOPs", "VolumeWriteIOPs"], ((0.5, 600.0),))
    entries = ledger(("shop-1", [span(0, None)]), cluster={"retention_days": 7})
    usage = measure_cluster_usage(entries, FakeMetrics(**series | changes), "shop").usage
    comparison = compute_break_even(price_book(), usage, 0, 10)
    assert (comparison.to_json()["known"], bool(comparison.standard.not_measured)) == (is_known, True)
