"""Keeps what a Region has observed across restarts: connections, metrics, sessions, alarms and DSQL transactions."""

import json
import logging
import sqlite3
import threading
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.cloudwatch.alarm_controller import AlarmController
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.insights.db_load import SessionSample, session_dimensions, session_row
from aurora_lab.emulator.controlplane.insights.sampler import MAX_SAMPLES_PER_INSTANCE, SessionSampler
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.history_file import Codec, HistoryFile
from aurora_lab.emulator.controlplane.state.metrics import Metric, MetricSample, StatisticSet
from aurora_lab.emulator.controlplane.state.region_state import RegionState

log = logging.getLogger(__name__)

SAVE_SECONDS = 10.0


def _encode_metric_sample(sample: MetricSample) -> list[Any]:
    summary = sample.summary
    statistics = [summary.total, summary.minimum, summary.maximum, summary.count]
    at = sample.at.timestamp()
    return [_encode_metrics(sample.metrics), statistics, sample.unit, at, sample.is_high_resolution]


def _decode_metric_sample(row: list[Any]) -> MetricSample:
    metrics, statistics, unit, at, is_high_resolution = row
    at = datetime.fromtimestamp(at, UTC)
    return MetricSample(_decode_metrics(metrics), StatisticSet(*statistics), unit, at, is_high_resolution)


@lru_cache(maxsize=4096)
def _encode_metrics(metrics: tuple[Metric, ...]) -> str:
    """Return a string, so that loading parses each distinct one only once, and its samples share the result."""
    return json.dumps([metrics[0].namespace, metrics[0].name, [item.dimensions for item in metrics]])


@lru_cache(maxsize=4096)
def _decode_metrics(text: str) -> tuple[Metric, ...]:
    namespace, name, dimension_sets = json.loads(text)
    return tuple(Metric(namespace, name, tuple(map(tuple, dimensions))) for dimensions in dimension_sets)


class Log(NamedTuple):
    """A kind of log. A keyed one has a list of entries for each key, and any other has only the key ""."""

    codec: Codec
    read: Callable[[RegionState], Mapping[str, Iterable[Any]]]
    restore: Callable[[RegionState, str, list[Any]], object]


LOGS = {
    "connections": Log(
        Codec(list, tuple),
        lambda region: {"": region.connection_log.entries()} if region.regions.first is region else {},
        lambda region, _key, entries: region.connection_log.extend(entries),
    ),
    "metrics": Log(
        Codec(_encode_metric_sample, _decode_metric_sample),
        lambda region: {"": region.metrics.all_samples()},
        lambda region, _key, entries: region.metrics.add(*entries),
    ),
    "requests": Log(
        Codec(str, str),
        lambda region: {"": region.metrics.request_times},
        lambda region, _key, entries: region.metrics.request_times.extend(entries),
    ),
    "alarms": Log(
        Codec(
            lambda item: {**item, "Timestamp": item["Timestamp"].isoformat()},
            lambda item: {**item, "Timestamp": datetime.fromisoformat(item["Timestamp"])},
        ),
        lambda region: {"": region.component(AlarmController).history},
        lambda region, _key, entries: region.component(AlarmController).history.extend(entries),
    ),
    "sessions": Log(
        Codec(
            lambda sample: [sample.at, *map(session_row, sample.sessions)],
            lambda row: SessionSample(row[0], tuple(session_dimensions(tuple(item)) for item in row[1:])),
        ),
        lambda region: region.component(SessionSampler).samples,
        lambda region, key, entries: region.component(SessionSampler).samples.update(
            {key: deque(entries, MAX_SAMPLES_PER_INSTANCE)}
        ),
    ),
    "transactions": Log(
        Codec(dict, dict),
        lambda region: region.component(DsqlComponent).outcomes,
        lambda region, key, entries: region.component(DsqlComponent).outcomes[key].extend(entries),
    ),
}
"""By the name under which they are stored. A renamed log starts empty."""


class HistoryRecorder(ReconcilingComponent):
    """Saves every few seconds, so a crash loses only the last ones."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "history", SAVE_SECONDS)
        self.file = HistoryFile(region.home.history, {kind: item.codec for kind, item in LOGS.items()})
        self._lock = threading.Lock()
        self._is_loaded = False

    def load(self) -> None:
        """Call this before anything is recorded."""
        for name, entries in self.file.load().items():
            kind, _, key = name.partition(" ")
            LOGS[kind].restore(self.region, key, entries)
        self._is_loaded = True

    def reconcile(self) -> float:
        with self._lock:
            if self._is_loaded:
                self.file.save(self._copy_logs())
        return SAVE_SECONDS

    def close(self, stop_servers: bool) -> None:
        super().close(stop_servers)
        try:
            self.reconcile()
        except sqlite3.Error as error:  # The disk may be full.
            log.warning("the history wasn't saved: %s", error)

    def _copy_logs(self) -> dict[str, list[Any]]:
        """`list` and `dict` copy a collection atomically, while other threads append to it."""
        return {
            f"{kind} {key}".rstrip(): list(entries)
            for kind, item in LOGS.items()
            for key, entries in dict(item.read(self.region)).items()
        }
