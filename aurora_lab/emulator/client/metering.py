"""Measures a lab cluster's usage from the region's ledger and metrics. `models.billing` prices it.

Metrics come from a `MetricSource`. If one of these wasn't published, its usage is reported as "not measured":

    VolumeBytesUsed                   gauge, bytes               the volume
    VolumeReadIOPs                    I/Os per 5 lab minutes     page reads (FACTS 8.33)
    VolumeWriteIOPs                   I/Os per 5 lab minutes     log writes (FACTS 8.33)
    BackupRetentionPeriodStorageUsed  gauge, bytes               automated backups (FACTS 8.36)
    ServerlessDatabaseCapacity        gauge, ACU per instance    serverless (FACTS 5.21)

Hours are counted on the lab clock from the cluster's creation. The count pauses while the region is stopped.
"""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from fractions import Fraction
from typing import Any, Final, Protocol

from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.metrics import METERING_NAMESPACE
from aurora_lab.models.curves import Curve
from aurora_lab.models.extended_support import SUPPORT_CALENDAR, SupportTier, support_tier_on
from aurora_lab.models.usage import ClusterUsage, InstanceSpan, InstanceUsage, ServerlessUsage

GB: Final = 1 << 30
SAMPLE_PERIOD_HOURS: Final = Fraction(5, 60)
MAX_SAMPLE_DELAY: Final = timedelta(seconds=60)
"""How late a sample may be on a busy machine. It is real time, because a fast lab clock doesn't speed up sampling."""
SERVERLESS_CLASS = "db.serverless"
HOURS_PER_DAY: Final = 24
NEVER_MEASURED = ("data transfer between application and database (GB)",)
"""Usage that no metric of the region shows."""
Series = Sequence[tuple[datetime, float]]
"""Values with their real times, in ascending order."""


class MetricSource(Protocol):
    def fetch_series(self, metric: str, dimension: str, value: str, start: datetime, end: datetime) -> Series:
        """Return the samples of an AWS/RDS metric, or none if it isn't published.

        `dimension` is `DBClusterIdentifier` or `DBInstanceIdentifier`.
        """


class CloudWatchMetrics:
    """Reads the region's CloudWatch through a botocore client. The data is lost when the region restarts."""

    def __init__(self, client: Any) -> None:
        self._client = client

    def fetch_series(self, metric: str, dimension: str, value: str, start: datetime, end: datetime) -> Series:
        """Raise RegionError if the request fails."""
        try:
            response = self._client.get_metric_statistics(
                Namespace=METERING_NAMESPACE,
                MetricName=metric,
                Dimensions=[{"Name": dimension, "Value": value}],
                StartTime=start,
                # Include the samples of the current second.
                EndTime=end + timedelta(seconds=1),
                Period=1,
                Statistics=["Average"],
            )
        except (BotoCoreError, ClientError) as error:
            raise RegionError(
                f"The region's CloudWatch did not respond ({error}). See `aurora-lab logs`."
            ) from error
        return sorted((item["Timestamp"], float(item["Average"])) for item in response["Datapoints"])


class LabTimeConverter:
    """Converts real times into lab hours since `begin`."""

    def __init__(self, scales: Sequence[tuple[str, float]], begin: datetime) -> None:
        self._changed_at = [datetime.fromisoformat(at) for at, _ in scales]
        self._scales = [Fraction(scale) for _, scale in scales]
        self.begin = begin
        self._begin_hours = self._total_hours(begin)

    def hours_at(self, when: datetime) -> Fraction:
        """Return the lab hours from `begin` to `when`, negative if `when` is earlier."""
        return self._total_hours(when) - self._begin_hours

    def scales_between(self, start: datetime, end: datetime) -> list[float]:
        """Return the distinct clock scales from `start` to `end`, without the 0 of a stopped region."""
        first = max(0, bisect_right(self._changed_at, start) - 1)
        used = self._scales[first : bisect_right(self._changed_at, end)]
        return [float(scale) for scale in dict.fromkeys(used) if scale]

    def _total_hours(self, when: datetime) -> Fraction:
        """Return the lab hours since the first recorded clock scale."""
        total = Fraction(0)
        for index, (at, scale) in enumerate(zip(self._changed_at, self._scales, strict=True)):
            until = self._changed_at[index + 1] if index + 1 < len(self._changed_at) else when
            microseconds = (min(until, when) - at) / timedelta(microseconds=1)
            total += max(Fraction(0), Fraction(microseconds)) / 1_000_000 * scale / 3600
        return total


@dataclass(frozen=True, slots=True)
class MeteredUsage:
    """A cluster's usage, with the period and the assumptions that it is based on."""

    usage: ClusterUsage
    start: Fraction
    """Lab hours since the cluster's creation."""
    end: Fraction
    scales: tuple[float, ...]
    """The lab clock's scales during the cluster's lifetime."""
    assumptions: tuple[str, ...]
    """One sentence for each assumption made for lack of samples."""


class UnknownClusterError(Exception):
    """The region has never had a cluster of this name; the message lists the known clusters."""


def measure_cluster_usage(
    ledger: Mapping[str, Any],
    metrics: MetricSource,
    cluster: str,
    *,
    since: datetime | None = None,
    last_hours: Fraction | None = None,
    bytes_now: int | None = None,
) -> MeteredUsage:
    """Return a cluster's usage from its creation until now, or until it and its snapshots were deleted.

    `since` or `last_hours` limits the period. `bytes_now` is used as the volume's size if none has been published
    yet. Raise UnknownClusterError.
    """
    now = datetime.fromisoformat(ledger["now"])
    entry = _find_cluster_entry(ledger, cluster)
    begin = datetime.fromisoformat(entry["start"])
    deleted_at = datetime.fromisoformat(entry["end"]) if entry["end"] else None
    lab_time = LabTimeConverter(ledger["scales"], begin)
    curves = _MetricCurves(metrics, lab_time, deleted_at or now)
    instance_entries = [item for item in ledger["instances"] if item["cluster"] == entry["id"]]
    first_instance_at = min(
        (datetime.fromisoformat(span["start"]) for item in instance_entries for span in item["spans"]),
        default=begin,
    )
    volume = curves.size_in_gb("VolumeBytesUsed", entry["cluster"])
    if volume is None and bytes_now is not None:
        volume = Curve.constant(Fraction(bytes_now, GB))
        curves.assumptions.append(
            "The volume's size hasn't been published yet, so its current size is assumed."
        )
    support = _extended_support(entry, now)
    insights, proxies = (
        Curve.steps((_to_lab_hours(at, lab_time), level) for at, level in entry.get(name, ()))
        for name in ("insights", "proxies")
    )
    usage = ClusterUsage(
        name=entry["cluster"],
        instances=tuple(
            instance for item in instance_entries if (instance := _provisioned_instance(item, lab_time)).spans
        ),
        serverless=tuple(
            ServerlessUsage(item["instance"], curves.serverless_capacity(item))
            for item in instance_entries
            if any(span["class"] == SERVERLESS_CLASS for span in item["spans"])
        ),
        io_optimized=Curve.steps(
            (lab_time.hours_at(datetime.fromisoformat(at)), int(kind == "aurora-iopt1"))
            for at, kind in entry["storage"]
        ),
        volume=volume,
        reads=curves.io_rate("VolumeReadIOPs", "page reads", entry["cluster"], first_instance_at),
        writes=curves.io_rate("VolumeWriteIOPs", "log writes", entry["cluster"], first_instance_at),
        backups=curves.size_in_gb("BackupRetentionPeriodStorageUsed", entry["cluster"]),
        retention_days=entry["retention_days"],
        snapshots=_billed_snapshot_size(ledger, entry, lab_time, volume),
        support=((Fraction(0), support or SupportTier.NONE),),
        insights=insights,
        proxy=proxies,
        has_gaps=bool(curves.unmeasured),  # last, because reading the curves finds them
    )
    if support is None:
        curves.unmeasured.append(f"Extended Support, whose dates the lab lacks for {entry['engine_version']}")
    usage = replace(usage, not_measured=(*curves.unmeasured, *NEVER_MEASURED))
    end = lab_time.hours_at(_billing_end(ledger, entry, now))
    start = max(Fraction(0), lab_time.hours_at(since)) if since else Fraction(0)
    if last_hours is not None:
        start = max(start, end - last_hours)
    return MeteredUsage(
        usage,
        min(start, end),
        end,
        tuple(lab_time.scales_between(begin, deleted_at or now)),
        tuple(curves.assumptions),
    )


def _billing_end(ledger: Mapping[str, Any], entry: Mapping[str, Any], now: datetime) -> datetime:
    """Return when the cluster's last billed resource was deleted, or `now`. Snapshots outlive their cluster."""
    snapshots = [item["end"] for item in ledger["snapshots"] if item["cluster"] == entry["id"]]
    ends = [entry["end"], *snapshots]
    return now if None in ends else max(map(datetime.fromisoformat, ends))


def _extended_support(entry: Mapping[str, Any], now: datetime) -> SupportTier | None:
    """Return None for a version that the calendar doesn't cover, such as any of Aurora MySQL."""
    if entry["support"].endswith("-disabled"):
        return SupportTier.NONE
    major = int(entry["engine_version"].split(".")[0])
    return support_tier_on(major, now.astimezone(UTC).date()) if major >= min(SUPPORT_CALENDAR) else None


class _MetricCurves:
    """Turns a cluster's metrics into curves, and records the assumptions and gaps due to missing samples."""

    def __init__(self, metrics: MetricSource, lab_time: LabTimeConverter, end: datetime) -> None:
        self._metrics = metrics
        self._lab_time = lab_time
        self._end = end
        self.assumptions: list[str] = []
        self.unmeasured: list[str] = []

    def size_in_gb(self, metric: str, cluster: str) -> Curve | None:
        """Convert samples in bytes to GB. The first sample is assumed to hold from the cluster's creation."""
        points = [(hour, value / GB) for hour, value in self._samples(metric, "DBClusterIdentifier", cluster)]
        if not points:
            return None
        self._record_assumption(metric, points[0][0])
        return Curve.steps([(Fraction(0), points[0][1]), *points, (self._lab_time.hours_at(self._end), 0)])

    def io_rate(self, metric: str, label: str, cluster: str, first_instance_at: datetime) -> Curve | None:
        """Return I/Os per hour.

        Each sample counts all I/Os since the previous one. That is 5 lab minutes on AWS (FACTS 8.33), but here the
        interval varies with the machine's load and the clock's scale. Only the time before the first sample can be
        missing, since a restart of the region discards samples.
        """
        samples = self._samples(metric, "DBClusterIdentifier", cluster)
        if not samples:
            return None
        previous = max(Fraction(0), samples[0][0] - SAMPLE_PERIOD_HOURS)
        if previous > self._lab_time.hours_at(first_instance_at + MAX_SAMPLE_DELAY) + SAMPLE_PERIOD_HOURS:
            missing_hours = previous - self._lab_time.hours_at(first_instance_at)
            self._record_unmeasured(f"{label} of {cluster}", missing_hours)
        points = []
        for hour, count in samples:
            if previous < hour:
                points.append((previous, count / (hour - previous)))
                previous = hour
        return Curve.steps([*points, (previous, Fraction(0))])

    def serverless_capacity(self, entry: Mapping[str, Any]) -> Curve | None:
        """Return an instance's ACUs while serverless. Each span's first sample is assumed to hold from its start."""
        name = entry["instance"]
        metric = "ServerlessDatabaseCapacity"
        samples = self._samples(metric, "DBInstanceIdentifier", name)
        if not samples:
            return None
        points: list[tuple[Fraction, Fraction]] = []
        for span in entry["spans"]:
            if span["class"] != SERVERLESS_CLASS:
                continue
            start = _to_lab_hours(span["start"], self._lab_time)
            end = _to_lab_hours(span["end"] or iso_timestamp(self._end), self._lab_time)
            span_samples = [(hour, acus) for hour, acus in samples if start <= hour < end]
            if span_samples:
                self._record_assumption(f"{metric} of {name}", span_samples[0][0] - start)
                points += [(start, span_samples[0][1]), *span_samples]
            elif end - start > 2 * SAMPLE_PERIOD_HOURS:
                self._record_unmeasured(f"capacity of {name}", end - start)
            points.append((end, Fraction(0)))
        return Curve.steps(points)

    def _samples(self, metric: str, dimension: str, value: str) -> list[tuple[Fraction, Fraction]]:
        series = self._metrics.fetch_series(metric, dimension, value, self._lab_time.begin, self._end)
        return [(max(Fraction(0), self._lab_time.hours_at(at)), Fraction(sample)) for at, sample in series]

    def _record_assumption(self, metric: str, delay_hours: Fraction) -> None:
        if delay_hours > SAMPLE_PERIOD_HOURS:
            self.assumptions.append(
                f"{metric} was first seen {float(delay_hours) * 60:.0f} lab minutes after the start, and is "
                "assumed to have had the same value until then."
            )

    def _record_unmeasured(self, label: str, hours: Fraction) -> None:
        self.unmeasured.append(
            f"{label} during {float(hours) * 60:.0f} lab minutes for which CloudWatch has no data"
        )


def _find_cluster_entry(ledger: Mapping[str, Any], cluster: str) -> Mapping[str, Any]:
    entries: list[Mapping[str, Any]] = [
        entry for entry in ledger["clusters"] if entry["cluster"] == cluster.lower()
    ]
    if not entries:
        names = ", ".join(sorted({entry["cluster"] for entry in ledger["clusters"]})) or "none"
        raise UnknownClusterError(f"The region has never had a cluster {cluster}. Known clusters: {names}.")
    return max(entries, key=lambda entry: (entry["end"] is None, entry["start"]))


def _provisioned_instance(entry: Mapping[str, Any], lab_time: LabTimeConverter) -> InstanceUsage:
    """Return the instance with only the spans in which it had a provisioned class."""
    spans = [
        InstanceSpan(
            _to_lab_hours(span["start"], lab_time),
            _to_lab_hours(span["end"], lab_time) if span["end"] else None,
            span["class"],
        )
        for span in entry["spans"]
        if span["class"] != SERVERLESS_CLASS
    ]
    return InstanceUsage(entry["instance"], tuple(spans))


def _billed_snapshot_size(
    ledger: Mapping[str, Any], cluster: Mapping[str, Any], lab_time: LabTimeConverter, volume: Curve | None
) -> Curve | None:
    """Return the total size of the manual snapshots over time.

    Each has the volume's size at its creation. It is billed once it is older than the retention period, or the
    cluster is deleted (FACTS 8.36).
    """
    total = Curve()
    for entry in ledger["snapshots"]:
        if entry["cluster"] != cluster["id"]:
            continue
        created = _to_lab_hours(entry["start"], lab_time)
        begin = created + cluster["retention_days"] * HOURS_PER_DAY
        if cluster["end"]:
            begin = min(begin, max(created, _to_lab_hours(cluster["end"], lab_time)))
        end = _to_lab_hours(entry["end"], lab_time) if entry["end"] else None
        if volume is None:
            return None
        total = total.plus(Curve.constant(volume.at(created), begin, end))
    return total


def _to_lab_hours(at: str, lab_time: LabTimeConverter) -> Fraction:
    return lab_time.hours_at(datetime.fromisoformat(at))
