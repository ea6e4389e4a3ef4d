"""The actions of Performance Insights (`aws pi`)."""

import math
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.insights.db_load import (
    DIMENSION_GROUPS,
    STATISTICS,
    SessionSample,
    compute_db_load,
    filter_sessions,
    group_by_period,
)
from aurora_lab.emulator.controlplane.insights.sampler import SessionSampler
from aurora_lab.emulator.controlplane.schema.documents import find_instance
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document

SERVICE = "pi"
METRIC_DESCRIPTIONS = {
    "db.load": "Average number of active sessions",
    "db.sampledload": "Average number of sessions that were active when the samples were taken",
}
METRICS = tuple(METRIC_DESCRIPTIONS)
"""Requests append one of STATISTICS to the name, as in `db.load.avg`."""
METRIC_TYPES = ("os", "db", "db.sql.stats", "db.sql_tokenized.stats")
VALID_PERIOD_SECONDS = (1, 60, 300, 3600, 86400)
MAX_DEFAULT_POINTS = 200
"""The maximum number of points, if the request has no period."""
MAX_POINTS = 86_400
"""One point per second for a day."""
DEFAULT_KEY_LIMIT = 10
"""How many keys of a group are returned if the request has no Limit."""


class InsightsProvider(Actions):
    """The Performance Insights API, with one method for each supported action."""

    def get_resource_metrics(
        self,
        *,
        ServiceType: str,
        Identifier: str,
        MetricQueries: Sequence[Mapping[str, Any]],
        StartTime: datetime,
        EndTime: datetime,
        PeriodInSeconds: int | None = None,
        PeriodAlignment: str = "END_TIME",
    ) -> Document:
        """Return the load over time, in total and for the top keys of a group."""
        samples = self._require_samples(ServiceType, Identifier)
        begin, end, period = _align_to_period(StartTime, EndTime, PeriodInSeconds)
        first = begin + period if PeriodAlignment == "END_TIME" else begin
        timestamps = [_to_datetime(first + index * period) for index in range(int(end - begin) // period)]
        metric_list = []
        for query in MetricQueries:
            metric, statistic = _parse_metric(query["Metric"], STATISTICS)
            matching_samples = _select_samples(samples, begin, end, query.get("Filter"))
            periods = group_by_period(matching_samples, begin, period)
            keys: list[tuple[str, ...]] = [()]
            dimensions, limit = _parse_group_by(query.get("GroupBy"))
            loads = {index: dict(compute_db_load(group, (), statistic)) for index, group in periods.items()}
            if dimensions:
                keys += dict(compute_db_load(matching_samples, dimensions, statistic).most_common(limit))
                for index, group in periods.items():
                    loads[index].update(compute_db_load(group, dimensions, statistic))
            for key in keys:
                label: Document = {"Metric": f"{metric}.{statistic}"}
                if key:
                    label |= _label_key(dimensions, key)
                points: list[Document] = [{"Timestamp": at} for at in timestamps]
                for index, load in loads.items():  # A period without samples has no value.
                    points[index]["Value"] = float(load.get(key, 0.0))
                metric_list.append({"Key": label, "DataPoints": points})
        return {
            "AlignedStartTime": _to_datetime(begin),
            "AlignedEndTime": _to_datetime(end),
            "Identifier": Identifier,
            "MetricList": metric_list,
        }

    def describe_dimension_keys(
        self,
        *,
        ServiceType: str,
        Identifier: str,
        StartTime: datetime,
        EndTime: datetime,
        Metric: str,
        GroupBy: Mapping[str, Any],
        PartitionBy: Mapping[str, Any] | None = None,
        Filter: Mapping[str, str] | None = None,
        PeriodInSeconds: int | None = None,
    ) -> Document:
        """Return the load in a time range by the keys of a group, the largest first."""
        _parse_metric(Metric)
        begin, end, _ = _align_to_period(StartTime, EndTime, PeriodInSeconds)
        matching_samples = _select_samples(self._require_samples(ServiceType, Identifier), begin, end, Filter)
        dimensions, limit = _parse_group_by(GroupBy)
        partition_dimensions, partition_limit = _parse_group_by(PartitionBy)
        totals = compute_db_load(matching_samples, dimensions).most_common(limit)
        keys = {key: {**_label_key(dimensions, key), "Total": float(total)} for key, total in totals}
        response: Document = {"AlignedStartTime": _to_datetime(begin), "AlignedEndTime": _to_datetime(end)}
        if partition_dimensions:
            partitions = dict(
                compute_db_load(matching_samples, partition_dimensions).most_common(partition_limit)
            )
            response["PartitionKeys"] = [
                _label_key(partition_dimensions, partition) for partition in partitions
            ]
            load = compute_db_load(matching_samples, (*dimensions, *partition_dimensions))
            for key, description in keys.items():
                description["Partitions"] = [float(load[*key, *partition]) for partition in partitions]
        return {**response, "Keys": list(keys.values())}

    def get_dimension_key_details(
        self,
        *,
        ServiceType: str,
        Identifier: str,
        Group: str,
        GroupIdentifier: str,
        RequestedDimensions: Sequence[str] | None = None,
    ) -> Document:
        if Group not in ("db.sql", "db.sql_tokenized"):
            raise _invalid_argument_error(f"Group must be db.sql or db.sql_tokenized, not {Group}.")
        statement = f"{Group}.statement"
        if RequestedDimensions and set(RequestedDimensions) - {"statement", statement}:
            raise _invalid_argument_error(f"RequestedDimensions can only contain {statement}.")
        for sample in self._require_samples(ServiceType, Identifier):
            for session in sample.sessions:
                if session[f"{Group}.id"] == GroupIdentifier:
                    detail = {"Value": session[statement], "Dimension": statement, "Status": "AVAILABLE"}
                    return {"Dimensions": [detail]}
        raise _invalid_argument_error(f"There is no {Group} with the ID {GroupIdentifier}.")

    def list_available_resource_dimensions(
        self, *, ServiceType: str, Identifier: str, Metrics: Sequence[str]
    ) -> Document:
        self._require_samples(ServiceType, Identifier)
        groups = [
            {"Group": group, "Dimensions": [{"Identifier": name} for name in names]}
            for group, names in DIMENSION_GROUPS.items()
        ]
        return {
            "MetricDimensions": [
                {"Metric": _parse_metric(f"{name.removesuffix('.avg')}.avg")[0], "Groups": groups}
                for name in Metrics
            ]
        }

    def list_available_resource_metrics(
        self, *, ServiceType: str, Identifier: str, MetricTypes: Sequence[str]
    ) -> Document:
        """List only the load metrics. The emulator has no counter metrics."""
        self._require_samples(ServiceType, Identifier)
        if unknown := set(MetricTypes) - set(METRIC_TYPES):
            raise _invalid_argument_error(
                f"MetricTypes can only contain {', '.join(METRIC_TYPES)}, not {', '.join(sorted(unknown))}."
            )
        metrics = [
            {"Metric": name, "Description": text, "Unit": "Active Sessions"}
            for name, text in METRIC_DESCRIPTIONS.items()
        ]
        return {"Metrics": metrics if "db" in MetricTypes else []}

    def list_performance_analysis_reports(
        self, *, ServiceType: str, Identifier: str, ListTags: bool = False
    ) -> Document:
        """Return an empty list. The emulator creates no reports."""
        del ListTags
        self._require_samples(ServiceType, Identifier)
        return {"AnalysisReports": []}

    def _require_samples(self, service: str, identifier: str) -> Sequence[SessionSample]:
        if service != "RDS":
            raise _invalid_argument_error(f"ServiceType must be RDS, not {service}.")
        if (instance := find_instance(self.region.store, identifier)) is None:
            raise _invalid_argument_error(
                f"There is no DB instance with the resource ID {identifier} (DbiResourceId)."
            )
        if not instance.get("PerformanceInsightsEnabled"):
            name = instance["DBInstanceIdentifier"]
            raise _invalid_argument_error(
                f"Performance Insights is off for {name}. Run `aws rds modify-db-instance --db-instance-identifier "
                f"{name} --enable-performance-insights`."
            )
        return tuple(self.region.component(SessionSampler).samples.get(identifier, ()))


def _label_key(dimensions: Sequence[str], key: Sequence[str]) -> Document:
    return {"Dimensions": dict(zip(dimensions, key, strict=True))}


def _invalid_argument_error(message: str) -> AwsError:
    return aws_error("InvalidArgumentException", message, SERVICE)


def _parse_metric(name: str, statistics: Sequence[str] = ("avg",)) -> tuple[str, str]:
    metric, _, statistic = name.rpartition(".")
    if metric not in METRICS or statistic not in statistics:
        valid = ", ".join(
            f"{valid_metric}.{valid_statistic}" for valid_metric in METRICS for valid_statistic in statistics
        )
        raise _invalid_argument_error(f"Unknown metric {name}. This local region has only: {valid}.")
    return metric, statistic


def _parse_group_by(group_by: Mapping[str, Any] | None) -> tuple[tuple[str, ...], int]:
    """Return a group's dimensions, and the number of keys to return."""
    if group_by is None:
        return (), 0
    group = group_by["Group"]
    if group not in DIMENSION_GROUPS:
        raise _invalid_argument_error(
            f"Unknown group {group}. This local region has only: {', '.join(DIMENSION_GROUPS)}."
        )
    dimensions = tuple(group_by.get("Dimensions") or DIMENSION_GROUPS[group])
    if unknown := set(dimensions) - set(DIMENSION_GROUPS[group]):
        raise _invalid_argument_error(
            f"Group {group} has no dimension {', '.join(sorted(unknown))} in this local region."
        )
    return dimensions, group_by.get("Limit") or DEFAULT_KEY_LIMIT


def _select_samples(
    samples: Sequence[SessionSample], begin: float, end: float, requested: Mapping[str, str] | None
) -> list[SessionSample]:
    """Return the samples of a time range, with only the sessions that have the `requested` dimensions."""
    valid = {name for names in DIMENSION_GROUPS.values() for name in names}
    if unknown := set(requested or ()) - valid:
        raise _invalid_argument_error(
            f"This local region has no dimension {', '.join(sorted(unknown))} to filter by."
        )
    return filter_sessions([sample for sample in samples if begin <= sample.at < end], requested or {})


def _align_to_period(start: datetime, end: datetime, period: int | None) -> tuple[float, float, int]:
    """Return the start and end, extended to whole periods, and the period."""
    begin = start.timestamp()
    until = end.timestamp()
    if begin >= until:
        raise _invalid_argument_error("StartTime must be earlier than EndTime.")
    if period is None:
        period = next(
            (
                candidate
                for candidate in VALID_PERIOD_SECONDS
                if (until - begin) / candidate <= MAX_DEFAULT_POINTS
            ),
            VALID_PERIOD_SECONDS[-1],
        )
    if period not in VALID_PERIOD_SECONDS:
        raise _invalid_argument_error(
            f"PeriodInSeconds must be one of {', '.join(map(str, VALID_PERIOD_SECONDS))}, not {period}."
        )
    if (until - begin) / period > MAX_POINTS:
        raise _invalid_argument_error(
            f"The result would have more than {MAX_POINTS:,} points, which is this local region's limit. "
            "Use a longer PeriodInSeconds."
        )
    return math.floor(begin / period) * period, math.ceil(until / period) * period, period


def _to_datetime(at: float) -> datetime:
    return datetime.fromtimestamp(at, UTC)
