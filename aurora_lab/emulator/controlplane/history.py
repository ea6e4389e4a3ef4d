"""Keeps what a Region has observed across restarts: connections, metrics, sessions, alarms and DSQL transactions."""

import json
import logging
import sqlite3
import threading
from collections import deque
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any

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


CODECS = {
    "connections": Codec(list, tuple),
    "metrics": Codec(_encode_metric_sample, _decode_metric_sample),
    "requests": Codec(str, str),
    "alarms": Codec(
        lambda item: {**item, "Timestamp": item["Timestamp"].isoformat()},
        lambda item: {**item, "Timestamp": datetime.fromisoformat(item["Timestamp"])},
    ),
    "sessions": Codec(
        lambda sample: [sample.at, *map(session_row, sample.sessions)],
        lambda row: SessionSample(row[0], tuple(session_dimensions(tuple(item)) for item in row[1:])),
    ),
    "transactions": Codec(dict, dict),
}


class HistoryRecorder(ReconcilingComponent):
    """Saves every few seconds, so a crash loses only the last ones."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "history", SAVE_SECONDS)
        self.file = HistoryFile(region.home.history, CODECS)
        self._lock = threading.Lock()
        self._is_loaded = False

    def load(self) -> None:
        """Call this before anything is recorded."""
        region = self.region
        for name, entries in self.file.load().items():
            match name.split(" "):
                case ["connections"]:
                    region.connection_log.extend(entries)
                case ["metrics"]:
                    region.metrics.add(*entries)
                case ["requests"]:
                    region.metrics.request_times.extend(entries)
                case ["alarms"]:
                    region.component(AlarmController).history.extend(entries)
                case ["sessions", key]:
                    region.component(SessionSampler).samples[key] = deque(entries, MAX_SAMPLES_PER_INSTANCE)
                case ["transactions", key]:
                    region.component(DsqlComponent).outcomes[key].extend(entries)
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
        region = self.region
        sessions = dict(region.component(SessionSampler).samples)
        outcomes = dict(region.component(DsqlComponent).outcomes)
        return {
            "connections": region.connection_log.entries() if region.regions.first is region else [],
            "metrics": region.metrics.all_samples(),
            "requests": list(region.metrics.request_times),
            "alarms": list(region.component(AlarmController).history),
            **{f"sessions {key}": list(samples) for key, samples in sessions.items()},
            **{f"transactions {key}": list(items) for key, items in outcomes.items()},
        }
