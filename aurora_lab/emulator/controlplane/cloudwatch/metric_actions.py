"""The actions that publish, list and read metrics."""

import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from itertools import islice
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
    not_implemented_error,
)
from aurora_lab.emulator.controlplane.cloudwatch.statistics import STATISTICS, aggregate_periods
from aurora_lab.emulator.controlplane.cloudwatch.validation import (
    SERVICE,
    DimensionList,
    parse_metric,
    validate_period,
    validation_error,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.metrics import (
    METERING_NAMESPACE,
    NAMESPACE,
    Metric,
    MetricSample,
    StatisticSet,
)
from aurora_lab.emulator.controlplane.store import CURRENT_AUTHOR, USER, Document

SUB_MINUTE_PERIODS: Final = (1, 5, 10, 20, 30)
RESOLUTIONS: Final = ((timedelta(days=63), 3600), (timedelta(days=15), 300), (timedelta(hours=3), 60))
"""Pairs of (age, seconds). A StartTime older than `age` is rounded down to a multiple of `seconds`, and has data only
for a period that is such a multiple (API `GetMetricStatistics`)."""
MAX_STATISTICS_DATAPOINTS = 1440
MAX_QUERIES = 500
DEFAULT_MAX_DATAPOINTS = 100_800
QUERY_ID = re.compile(r"[a-z][a-zA-Z0-9_]*")
EXTENDED_STATISTIC = re.compile(r"(p|tm|wm|tc|ts)\d+(\.\d+)?|(tm|wm|tc|ts|pr)\(.*:.*\)|iqm", re.IGNORECASE)
"""Percentiles, trimmed means and the like."""
MAX_DATA_PER_REQUEST = 1000
MAX_VALUES_PER_DATUM = 150
MAX_MAGNITUDE = 2.0**360
MAX_AGE: Final = timedelta(weeks=2)
MAX_TIME_AHEAD: Final = timedelta(hours=2)
RECENTLY_ACTIVE: Final = timedelta(hours=3)


class MetricActions(Actions):
    def put_metric_data(
        self,
        *,
        Namespace: str,
        MetricData: Sequence[Document] = (),
        StrictEntityValidation: bool = False,  # noqa: ARG002 - applies only to EntityMetricData, which is refused
    ) -> None:
        if not MetricData:
            raise AwsError("MissingParameter", "The parameter MetricData is required.")
        if len(MetricData) > MAX_DATA_PER_REQUEST:
            raise invalid_parameter_value(
                f"The collection MetricData must not have a size greater than {MAX_DATA_PER_REQUEST}."
            )
        now = datetime.now(UTC)
        samples = [
            _parse_datum(Namespace, datum, f"MetricData.member.{number}", now)
            for number, datum in enumerate(MetricData, start=1)
        ]
        self.region.metrics.add(*(sample for sample in samples if sample.summary.count))

    def list_metrics(
        self,
        *,
        Namespace: str = "",
        MetricName: str = "",
        Dimensions: DimensionList = (),
        RecentlyActive: str = "",
        IncludeLinkedAccounts: bool = False,  # noqa: ARG002 - no account is linked
    ) -> Document:
        since = datetime.now(UTC) - (RECENTLY_ACTIVE if RecentlyActive else MAX_AGE)
        metrics = [
            {"Namespace": metric.namespace, "MetricName": metric.name, "Dimensions": metric.api_dimensions}
            for metric in self.region.metrics.active_metrics(since)
            if Namespace in ("", metric.namespace)
            and MetricName in ("", metric.name)
            and all(_has_dimension(metric, criterion) for criterion in Dimensions)
        ]
        return {"Metrics": metrics}

    def get_metric_statistics(
        self,
        *,
        Namespace: str,
        MetricName: str,
        StartTime: datetime,
        EndTime: datetime,
        Period: int,
        Dimensions: DimensionList = (),
        Statistics: Sequence[str] = (),
        Unit: str | None = None,
    ) -> Document:
        self.region.metrics.record_request()
        if not Statistics:
            raise invalid_parameter_combination("Must specify either Statistics or ExtendedStatistics")
        validate_period(Period, SUB_MINUTE_PERIODS, "InvalidParameterValue")
        if StartTime >= EndTime:
            raise invalid_parameter_value("The parameter StartTime must be less than the parameter EndTime.")
        count = int((EndTime - StartTime).total_seconds() / Period)
        # Unlike AWS, the lab records RDS's metrics more than once a minute, and the bill reads hours of them at once.
        if count > MAX_STATISTICS_DATAPOINTS and Period not in SUB_MINUTE_PERIODS:
            raise invalid_parameter_combination(
                f"You have requested up to {count:,} datapoints, which exceeds the limit of "
                f"{MAX_STATISTICS_DATAPOINTS:,}. You may reduce the datapoints requested by increasing Period, or "
                "decreasing the time range."
            )
        is_metering = Namespace == METERING_NAMESPACE
        metric = parse_metric(NAMESPACE if is_metering else Namespace, MetricName, Dimensions)
        samples = self.region.metrics.samples(metric, Unit)
        datapoints = [
            {"Timestamp": at, "Unit": unit, **{name: float(STATISTICS[name](summary)) for name in Statistics}}
            for unit in sorted({sample.unit for sample in samples})
            for at, summary in _read_periods(
                (sample for sample in samples if sample.unit == unit),
                StartTime,
                EndTime,
                Period,
                is_metering,
            ).items()
        ]
        return {"Label": MetricName, "Datapoints": datapoints}

    def get_metric_data(
        self,
        *,
        MetricDataQueries: Sequence[Document],
        StartTime: datetime,
        EndTime: datetime,
        ScanBy: str = "TimestampDescending",
        MaxDatapoints: int = DEFAULT_MAX_DATAPOINTS,
        NextToken: str = "0",
        LabelOptions: Document | None = None,  # noqa: ARG002 - applies only to dynamic labels, which are refused
    ) -> Document:
        self.region.metrics.record_request()
        if StartTime >= EndTime:
            raise validation_error("The parameter EndTime must be greater than StartTime.")
        if MaxDatapoints < 1:
            raise validation_error("The parameter MaxDatapoints must be at least 1.")
        if not re.fullmatch("[0-9]{1,9}", NextToken):
            raise aws_error(
                "InvalidNextToken", "The next token is not one that this operation returned.", SERVICE
            )
        metric_stats = _resolve_queries(MetricDataQueries, self.region.account)
        to_skip = int(NextToken)
        room = min(MaxDatapoints, DEFAULT_MAX_DATAPOINTS)
        next_token = str(to_skip + room)
        results: list[Document] = []
        for query in MetricDataQueries:
            if not query.get("ReturnData", True):
                continue
            points = self._read_points(metric_stats[query["Id"]], StartTime, EndTime)
            ordered = reversed(points) if ScanBy == "TimestampDescending" else iter(points)
            page = list(islice(ordered, to_skip, to_skip + room))
            results.append(
                {
                    "Id": query["Id"],
                    "Label": query.get("Label") or _default_label(query),
                    "Timestamps": page,
                    "Values": [points[at] for at in page],
                    "StatusCode": "PartialData" if len(points) > to_skip + room else "Complete",
                }
            )
            to_skip = max(0, to_skip - len(points))
            room -= len(page)
        is_partial = any(result["StatusCode"] == "PartialData" for result in results)
        return {"MetricDataResults": results, "Messages": [], "NextToken": next_token if is_partial else None}

    def _read_points(self, metric_stat: Document, start: datetime, end: datetime) -> dict[datetime, float]:
        fields = metric_stat["Metric"]
        metric = parse_metric(fields["Namespace"], fields["MetricName"], fields.get("Dimensions", ()))
        samples = self.region.metrics.samples(metric, metric_stat.get("Unit"))
        periods = _read_periods(samples, start, end, metric_stat["Period"])
        return {at: float(STATISTICS[metric_stat["Stat"]](summary)) for at, summary in periods.items()}


def _read_periods(
    samples: Iterable[MetricSample], start: datetime, end: datetime, period: int, is_metering: bool = False
) -> dict[datetime, StatisticSet]:
    age = datetime.now(UTC) - start
    # The bill and the lessons read single lab minutes, also when a learner comes back the next day.
    if period == 1 and (is_metering or CURRENT_AUTHOR.get() not in ("", USER)):
        age = timedelta()
    step = next((seconds for limit, seconds in RESOLUTIONS if age > limit), min(period, 60))
    start = start.replace(microsecond=0) - timedelta(seconds=start.timestamp() // 1 % step)
    return {} if period % step else aggregate_periods(samples, start, end, period)


def _has_dimension(metric: Metric, criterion: Mapping[str, str]) -> bool:
    return any(
        name == criterion["Name"] and criterion.get("Value", value) == value
        for name, value in metric.dimensions
    )


def _default_label(query: Document) -> str:
    return str(query["MetricStat"]["Metric"]["MetricName"] if "MetricStat" in query else query["Id"])


def _resolve_queries(queries: Sequence[Document], account: str) -> dict[str, Document]:
    """Validate the queries, and return each one's `MetricStat` by id. An expression may only name another query."""
    if not 1 <= len(queries) <= MAX_QUERIES:
        raise validation_error(f"The collection MetricDataQueries must have from 1 to {MAX_QUERIES} members.")
    if len({query["Id"] for query in queries}) < len(queries):
        raise validation_error("The values for parameter Id in MetricDataQueries are not unique.")
    metric_stats = {query["Id"]: query["MetricStat"] for query in queries if "MetricStat" in query}
    for number, query in enumerate(queries, start=1):
        path = f"MetricDataQueries.member.{number}"
        if not QUERY_ID.fullmatch(query["Id"]):
            raise validation_error(f"The parameter {path}.Id must match {QUERY_ID.pattern}.")
        if ("MetricStat" in query) == ("Expression" in query):
            raise validation_error(f"Exactly one of {path}.MetricStat and {path}.Expression is required.")
        if query.get("AccountId", account) != account:
            raise not_implemented_error("Reading the metrics of another account")
        if "${" in query.get("Label", ""):
            raise not_implemented_error(f"The dynamic label {query['Label']}")
        if "MetricStat" in query:
            _validate_metric_stat(query["MetricStat"], path)
        elif query["Expression"] not in metric_stats:
            raise not_implemented_error(f"The expression {query['Expression']} of GetMetricData")
    return {query["Id"]: metric_stats[query.get("Expression", query["Id"])] for query in queries}


def _validate_metric_stat(metric_stat: Document, path: str) -> None:
    for name in ("Namespace", "MetricName"):
        if name not in metric_stat["Metric"]:
            raise validation_error(f"The parameter {path}.MetricStat.Metric.{name} is required.")
    validate_period(metric_stat["Period"], SUB_MINUTE_PERIODS, "ValidationError")
    statistic = metric_stat["Stat"]
    if EXTENDED_STATISTIC.fullmatch(statistic):
        raise not_implemented_error(f"The statistic {statistic} of GetMetricData")
    if statistic not in STATISTICS:
        raise validation_error(f"The value {statistic} for parameter Stat is not supported.")


def _parse_datum(namespace: str, datum: Document, path: str, now: datetime) -> MetricSample:
    at = datum.get("Timestamp", now)
    if not now - MAX_AGE <= at <= now + MAX_TIME_AHEAD:
        raise invalid_parameter_value(
            f"The parameter {path}.Timestamp must be at most two weeks in the past, or two hours in the future."
        )
    resolution = datum.get("StorageResolution", 60)
    if resolution not in (1, 60):
        raise invalid_parameter_value(f"The parameter {path}.StorageResolution must be 1 or 60.")
    metric = Metric.from_api(namespace, datum["MetricName"], datum.get("Dimensions", ()))
    if len(dict(metric.dimensions)) < len(metric.dimensions):
        raise invalid_parameter_value(f"The names in {path}.Dimensions must be unique.")
    return MetricSample((metric,), _summarize(datum, path), datum.get("Unit", "None"), at, resolution == 1)


def _summarize(datum: Mapping[str, Any], path: str) -> StatisticSet:
    if sum(name in datum for name in ("Value", "Values", "StatisticValues")) != 1:
        raise invalid_parameter_combination(
            f"{path} must have exactly one of Value, Values and StatisticValues."
        )
    if given := datum.get("StatisticValues"):
        _validate_magnitudes(list(given.values()), path)
        if given["SampleCount"] <= 0 or given["Minimum"] > given["Maximum"]:
            raise invalid_parameter_value(
                f"{path}.StatisticValues must have a SampleCount above 0, and a Minimum of at most its Maximum."
            )
        return StatisticSet(given["Sum"], given["Minimum"], given["Maximum"], given["SampleCount"])
    values = datum["Values"] if "Values" in datum else [datum["Value"]]
    counts = datum.get("Counts") or [1.0] * len(values)
    if len(values) > MAX_VALUES_PER_DATUM:
        raise invalid_parameter_value(
            f"{path}.Values must not have more than {MAX_VALUES_PER_DATUM} members."
        )
    if len(counts) != len(values) or min(counts, default=0) < 0:
        raise invalid_parameter_value(
            f"{path}.Counts must have a count of at least 0 for each of the Values."
        )
    _validate_magnitudes([*values, *counts], path)
    summary = StatisticSet()
    for value, count in zip(values, counts, strict=True):
        summary.merge(StatisticSet(value * count, value, value, count))
    return summary


def _validate_magnitudes(numbers: Sequence[float], path: str) -> None:
    if any(abs(number) > MAX_MAGNITUDE for number in numbers):
        raise invalid_parameter_value(f"The numbers in {path} must be from -2^360 to 2^360.")
