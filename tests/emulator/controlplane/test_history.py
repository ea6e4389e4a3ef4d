"""Tests that a Region still has what it observed after a restart."""

import time
from collections import deque
from datetime import UTC, datetime, timedelta

import pytest

from aurora_lab.emulator.controlplane.cloudwatch.alarm_controller import AlarmController
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.history import HistoryRecorder
from aurora_lab.emulator.controlplane.insights.db_load import SessionSample, session_dimensions
from aurora_lab.emulator.controlplane.insights.sampler import SessionSampler
from aurora_lab.emulator.controlplane.state.metrics import MAX_SAMPLES
from support.fakes.region import start_fake_region

SESSION = (
    "Lock:tuple",
    "Lock",
    "update stock set n = 1",
    "till",
    "10.0.0.1",
    "pizza",
    "app",
    "client backend",
)
MAX_FILE_BYTES = 10_000_000
"""As the manual states."""


def observe(region):
    region.connection_log.record("shop.example", "shop-1")
    region.metrics.record("CPUUtilization", 12.5, "Percent", {"DBInstanceIdentifier": "shop-1"}, {})
    region.metrics.record_request()
    region.component(AlarmController).history.append({"AlarmName": "lag", "Timestamp": datetime.now(UTC)})
    region.component(DsqlComponent).outcomes["dsql.example"].append({"outcome": "OC000"})
    samples = deque([SessionSample(time.time(), (session_dimensions(SESSION),))])
    region.component(SessionSampler).samples["db-1"] = samples


def test_every_kind_of_observation_outlasts_a_restart(tmp_path):
    with start_fake_region(tmp_path) as region:
        observe(region)
        before = region.component(HistoryRecorder)._copy_logs()
    with start_fake_region(tmp_path) as region:
        assert region.component(HistoryRecorder)._copy_logs() == before
        [sample] = region.metrics.recent_samples("CPUUtilization", DBInstanceIdentifier="shop-1")
    assert (sample.value, len(before), all(before.values())) == (12.5, 6, True)


def test_what_an_undo_has_discarded_stays_discarded(tmp_path):
    earlier = datetime.now(UTC) - timedelta(seconds=1)
    with start_fake_region(tmp_path) as region:
        observe(region)
        region.component(HistoryRecorder).reconcile()
        region.connection_log.discard(earlier.isoformat(), {"shop-1"})
        region.metrics.discard(earlier, {"shop-1"})
    with start_fake_region(tmp_path) as region:
        assert (region.connection_log.connections(), region.metrics.all_samples()) == ([], [])


def test_yesterdays_sessions_are_kept_only_for_instances_that_exist(fake_region):
    fake_region.create_cluster("shop", 0)
    fake_region.add_instance("shop", "shop-1", EnablePerformanceInsights=True)
    fake_region.stop_controllers()
    kept = fake_region.describe_instance("shop-1")["DbiResourceId"]
    sampler = fake_region.component(SessionSampler)
    sampler.samples = {
        name: deque([SessionSample(time.time() - 86_400, ())]) for name in (kept, "db-deleted")
    }
    sampler._sample_instance = lambda _: None
    sampler.reconcile()
    assert list(sampler.samples) == [kept]


@pytest.mark.extended
def test_metrics_of_40_clusters_stay_within_the_stated_size(tmp_path):
    """They reach the limit on samples within minutes, so twice that many stand for any longer time."""
    with start_fake_region(tmp_path) as region:
        recorder = region.component(HistoryRecorder)
        for minute in range(2 * MAX_SAMPLES // 2000):
            for number in range(2000):
                cluster = {"DBClusterIdentifier": f"cluster-{number // 50}"}
                dimensions = (
                    {"DBInstanceIdentifier": f"db-{number // 25}"},
                    cluster,
                    {**cluster, "Role": "READER"},
                    {},
                )
                region.metrics.record(
                    f"Metric{number % 25}", hash((minute, number)) / 7, "Count", *dimensions
                )
            recorder.reconcile()
    assert region.home.history.stat().st_size < MAX_FILE_BYTES
