"""Performance Insights: what sessions run, and what they wait for."""

from __future__ import annotations

import hashlib
import math
import time
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.controllers.worker import worker_of_instance
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.pgwire.sql_lexer import tokenize_sql
from aurora_lab.emulator.controlplane.resources.documents import INSTANCE, Instance, find_instance, server_of
from aurora_lab.emulator.controlplane.state.part import Actions, WatchingPart
from aurora_lab.emulator.controlplane.state.pauses import pause_state
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.types import ClusterError

# Samples of the active sessions, and the load computed from them.
#
# The load of a period is the average number of active sessions. It can be split by dimensions, which have the names
# of Performance Insights: what a session waits for, its statement, its user, and where it comes from.

Dimensions = Mapping[str, str]
STATISTICS = ("avg", "min", "max", "sum")
"""How the samples of a period can be combined."""
SQL = ("id", "db_id", "statement")
GROUPS: Mapping[str, tuple[str, ...]] = {
    "db": ("db.name",),
    "db.application": ("db.application.name",),
    "db.host": ("db.host.id", "db.host.name"),
    "db.session_type": ("db.session_type.name",),
    "db.sql": (*(f"db.sql.{part}" for part in SQL), "db.sql.tokenized_id"),
    "db.sql_tokenized": tuple(f"db.sql_tokenized.{part}" for part in SQL),
    "db.user": ("db.user.id", "db.user.name"),
    "db.wait_event": ("db.wait_event.name", "db.wait_event.type"),
    "db.wait_event_type": ("db.wait_event_type.name",),
}


@dataclass(frozen=True, slots=True)
class Sample:
    """The active sessions at a moment, in seconds since the epoch."""

    at: float
    sessions: tuple[Dimensions, ...]


@lru_cache(maxsize=10_000)
def dimensions(row: tuple[str, ...]) -> Dimensions:
    """A row of active sessions as dimensions. Equal rows share one object: thousands of samples repeat few rows."""
    event, kind, sql, user, host, database, application, session = row
    digest = tokenized(sql)
    return {
        "db.name": database,
        "db.application.name": application,
        "db.host.id": _id(host),
        "db.host.name": host,
        "db.session_type.name": session,
        "db.sql.id": _id(sql),
        "db.sql.db_id": f"pi-{int(_id(sql)[:8], 16)}",
        "db.sql.statement": sql,
        "db.sql.tokenized_id": _id(digest),
        "db.sql_tokenized.id": _id(digest),
        "db.sql_tokenized.db_id": f"pi-{int(_id(digest)[:8], 16)}",
        "db.sql_tokenized.statement": digest,
        "db.user.id": _id(user),
        "db.user.name": user,
        "db.wait_event.name": event,
        "db.wait_event.type": kind,
        "db.wait_event_type.name": kind,
    }


def tokenized(sql: str) -> str:
    """A statement with a question mark for each literal."""
    pieces, end = [], 0
    for token in tokenize_sql(sql):
        if token.kind == "string" or token.value[:1].isdigit():
            pieces += [sql[end : token.start], "?"]
            end = token.end
    return "".join([*pieces, sql[end:]])


def matching(samples: Iterable[Sample], wanted: Mapping[str, str]) -> list[Sample]:
    """The samples, with only those sessions that have the `wanted` dimensions."""
    if not wanted:
        return list(samples)
    return [
        Sample(each.at, tuple(item for item in each.sessions if wanted.items() <= item.items()))
        for each in samples
    ]


def load(samples: Sequence[Sample], names: Sequence[str], how: str = "avg") -> Counter[tuple[str, ...]]:
    """The load by the values of dimensions; with none, the only key is (). `how`: one of STATISTICS."""
    if how in ("min", "max"):
        counts = [_count([each], names) for each in samples]
        pick = min if how == "min" else max
        return Counter({key: pick(each[key] for each in counts) for key in set().union(*counts)})
    counted = _count(samples, names)
    return counted if how == "sum" else Counter({key: count / len(samples) for key, count in counted.items()})


def _count(samples: Iterable[Sample], names: Sequence[str]) -> Counter[tuple[str, ...]]:
    return Counter(tuple(item[name] for name in names) for each in samples for item in each.sessions)


def by_period(samples: Iterable[Sample], begin: float, period: int) -> dict[int, list[Sample]]:
    """The samples by the number of their period since `begin`."""
    found: dict[int, list[Sample]] = defaultdict(list)
    for each in samples:
        found[int(each.at - begin) // period].append(each)
    return found


def _id(text: str) -> str:
    return hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest().upper()


# Samples the active sessions every second, on instances that have Performance Insights on.

EVERY_SECONDS = 1.0
RETRY_SECONDS = 5.0
ANSWER_SECONDS = 1.0
KEPT = 7200
"""How many samples are kept of an instance: two hours of them."""


class Insights(WatchingPart):
    """`samples` are by the instance's resource id, and lost when the region's process ends."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "performance insights", RETRY_SECONDS)
        self.samples: dict[str, deque[Sample]] = {}
        self._rests = True

    def wake_if_resting(self) -> None:
        """An instance has Performance Insights on."""
        if self._rests:  # otherwise it would take a sample too many
            self.wake()

    def look(self) -> float | None:
        began, self._rests = time.monotonic(), True
        there = [
            item
            for item in self.region.store.view(INSTANCE).values()
            if item.get("PerformanceInsightsEnabled")
        ]
        names, self._rests = {item["DbiResourceId"] for item in there}, not there
        for gone in self.samples.keys() - names:
            del self.samples[gone]
        for item in there:
            if item["DBInstanceStatus"] == "available" and pause_state(item) is None:
                self._sample(item)
        return max(0.1, EVERY_SECONDS - (time.monotonic() - began)) if there else None

    def _sample(self, instance: Instance) -> None:
        plane = worker_of_instance(self.region, instance).plane
        engine = engine_of(instance)
        try:
            rows = plane.servers.sessions.query(
                server_of(instance).lower(), engine.active_sessions, seconds=ANSWER_SECONDS
            )
        except ClusterError:
            return  # the server is going down or frozen: this second has no sample
        rows = [engine.waits.get(row[:2], row[:2]) + row[2:] for row in rows]
        kept = self.samples.setdefault(instance["DbiResourceId"], deque(maxlen=KEPT))
        kept.append(Sample(time.time(), tuple(dimensions(tuple(map(str, row))) for row in rows)))


# The actions of Performance Insights (`aws pi`).

SERVICE = "pi"
LOADS = {
    "db.load": "Sessions that are active, on average",
    "db.sampledload": "Sessions that were active when the samples were taken, on average",
}
METRICS = tuple(LOADS)
"""Requests name a metric with one of STATISTICS, as in `db.load.avg`."""
METRIC_TYPES = ("os", "db", "db.sql.stats", "db.sql_tokenized.stats")
PERIODS = (1, 60, 300, 3600, 86400)
MOST_POINTS = 200
"""The maximum number of points, if the request has no period."""
LONGEST_SERIES = 86_400
"""The maximum number of points: a day of seconds."""
LIMIT = 10
"""The number of a group's keys, if the request has no Limit."""


class InsightsProvider(Actions):
    """A method for each operation; those without one are answered as not implemented."""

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
    ) -> dict[str, Any]:
        """The load over time, in all and for the largest keys of a group."""
        samples = self._samples(ServiceType, Identifier)
        begin, end, period = _aligned(StartTime, EndTime, PeriodInSeconds)
        found = []
        for query in MetricQueries:
            metric, how = _metric(query["Metric"], STATISTICS)
            here = matching(_between(samples, begin, end), _filter(query.get("Filter")))
            periods = by_period(here, begin, period)
            keys: list[tuple[str, ...]] = [()]
            names, limit = _group(query.get("GroupBy"))
            if names:
                keys += [key for key, _ in load(here, names, how).most_common(limit)]
            series = {
                number: {**load(each, (), how), **(load(each, names, how) if names else {})}
                for number, each in periods.items()
            }
            late = period if PeriodAlignment == "END_TIME" else 0
            found += [
                {
                    "Key": {
                        "Metric": f"{metric}.{how}",
                        **({"Dimensions": dict(zip(names, key, strict=True))} if key else {}),
                    },
                    "DataPoints": [
                        {
                            "Timestamp": _moment(begin + number * period + late),
                            **({"Value": float(series[number].get(key, 0.0))} if number in series else {}),
                        }
                        for number in range(int(end - begin) // period)
                    ],
                }
                for key in keys
            ]
        return {
            "AlignedStartTime": _moment(begin),
            "AlignedEndTime": _moment(end),
            "Identifier": Identifier,
            "MetricList": found,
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
    ) -> dict[str, Any]:
        """The load of a period by the keys of a group, the largest first."""
        _metric(Metric)
        begin, end, _ = _aligned(StartTime, EndTime, PeriodInSeconds)
        here = matching(_between(self._samples(ServiceType, Identifier), begin, end), _filter(Filter))
        names, limit = _group(GroupBy)
        others, most = _group(PartitionBy)
        partitions = [key for key, _ in load(here, others).most_common(most)] if others else []
        both = load(here, (*names, *others))
        keys = [
            {
                "Dimensions": dict(zip(names, key, strict=True)),
                "Total": float(total),
                **({"Partitions": [float(both[*key, *part]) for part in partitions]} if others else {}),
            }
            for key, total in load(here, names).most_common(limit)
        ]
        shown = [{"Dimensions": dict(zip(others, part, strict=True))} for part in partitions]
        return {
            "AlignedStartTime": _moment(begin),
            "AlignedEndTime": _moment(end),
            **({"PartitionKeys": shown} if others else {}),
            "Keys": keys,
        }

    def get_dimension_key_details(
        self,
        *,
        ServiceType: str,
        Identifier: str,
        Group: str,
        GroupIdentifier: str,
        RequestedDimensions: Sequence[str] | None = None,
    ) -> dict[str, Any]:
        if Group not in ("db.sql", "db.sql_tokenized"):
            raise _invalid(f"Group must be db.sql or db.sql_tokenized, not {Group}.")
        statement = f"{Group}.statement"
        if RequestedDimensions and set(RequestedDimensions) - {"statement", statement}:
            raise _invalid(f"RequestedDimensions can be {statement}.")
        for sample in self._samples(ServiceType, Identifier):
            for item in sample.sessions:
                if item[f"{Group}.id"] == GroupIdentifier:
                    found = {"Value": item[statement], "Dimension": statement, "Status": "AVAILABLE"}
                    return {"Dimensions": [found]}
        raise _invalid(f"There is no {Group} with the ID {GroupIdentifier}.")

    def list_available_resource_dimensions(
        self, *, ServiceType: str, Identifier: str, Metrics: Sequence[str]
    ) -> dict[str, Any]:
        self._samples(ServiceType, Identifier)
        groups = [
            {"Group": group, "Dimensions": [{"Identifier": name} for name in names]}
            for group, names in GROUPS.items()
        ]
        return {
            "MetricDimensions": [
                {"Metric": _metric(f"{name.removesuffix('.avg')}.avg")[0], "Groups": groups}
                for name in Metrics
            ]
        }

    def list_available_resource_metrics(
        self, *, ServiceType: str, Identifier: str, MetricTypes: Sequence[str]
    ) -> dict[str, Any]:
        """Only the load is listed: there are no counters here."""
        self._samples(ServiceType, Identifier)
        if unknown := set(MetricTypes) - set(METRIC_TYPES):
            raise _invalid(f"MetricTypes can be {', '.join(METRIC_TYPES)}, not {', '.join(sorted(unknown))}.")
        shown = [
            {"Metric": name, "Description": text, "Unit": "Active Sessions"} for name, text in LOADS.items()
        ]
        return {"Metrics": shown if "db" in MetricTypes else []}

    def list_performance_analysis_reports(
        self, *, ServiceType: str, Identifier: str, ListTags: bool = False
    ) -> dict[str, Any]:
        """There are no reports here."""
        del ListTags
        self._samples(ServiceType, Identifier)
        return {"AnalysisReports": []}

    def _samples(self, service: str, identifier: str) -> Sequence[Sample]:
        if service != "RDS":
            raise _invalid(f"ServiceType must be RDS, not {service}.")
        if (found := find_instance(self.region.store, identifier)) is None:
            raise _invalid(f"There is no DB instance with the resource ID {identifier} (DbiResourceId).")
        if not found.get("PerformanceInsightsEnabled"):
            name = found["DBInstanceIdentifier"]
            raise _invalid(
                f"Performance Insights is not on for {name}: `aws rds modify-db-instance --db-instance-identifier "
                f"{name} --enable-performance-insights`."
            )
        return tuple(self.region.part(Insights).samples.get(identifier, ()))


def _invalid(message: str) -> AwsError:
    return aws_error("InvalidArgumentException", message, SERVICE)


def _metric(name: str, statistics: Sequence[str] = ("avg",)) -> tuple[str, str]:
    metric, _, how = name.rpartition(".")
    if metric not in METRICS or how not in statistics:
        known = ", ".join(f"{each}.{one}" for each in METRICS for one in statistics)
        raise _invalid(f"The metric {name} is not there. Those that are: {known}.")
    return metric, how


def _group(asked: Mapping[str, Any] | None) -> tuple[tuple[str, ...], int]:
    """A group's dimensions, and how many of its keys to return."""
    if asked is None:
        return (), 0
    group = asked["Group"]
    if group not in GROUPS:
        raise _invalid(f"The group {group} is not there. Those that are: {', '.join(GROUPS)}.")
    names = tuple(asked.get("Dimensions") or GROUPS[group])
    if unknown := set(names) - set(GROUPS[group]):
        raise _invalid(f"Group {group} has no {', '.join(sorted(unknown))}.")
    return names, asked.get("Limit") or LIMIT


def _filter(asked: Mapping[str, str] | None) -> Mapping[str, str]:
    known = {name for names in GROUPS.values() for name in names}
    if unknown := set(asked or ()) - known:
        raise _invalid(f"There is no dimension {', '.join(sorted(unknown))} to filter by.")
    return asked or {}


def _aligned(start: datetime, end: datetime, period: int | None) -> tuple[float, float, int]:
    """Start and end, extended to whole periods, and the period."""
    begin, until = start.timestamp(), end.timestamp()
    if begin >= until:
        raise _invalid("StartTime must be earlier than EndTime.")
    if period is None:
        period = next((each for each in PERIODS if (until - begin) / each <= MOST_POINTS), PERIODS[-1])
    if period not in PERIODS:
        raise _invalid(f"PeriodInSeconds must be one of {', '.join(map(str, PERIODS))}, not {period}.")
    if (until - begin) / period > LONGEST_SERIES:
        raise _invalid(
            f"That would be more than {LONGEST_SERIES:,} points: ask for a longer PeriodInSeconds."
        )
    return math.floor(begin / period) * period, math.ceil(until / period) * period, period


def _between(samples: Sequence[Sample], begin: float, end: float) -> list[Sample]:
    return [each for each in samples if begin <= each.at < end]


def _moment(at: float) -> datetime:
    return datetime.fromtimestamp(at, UTC)
