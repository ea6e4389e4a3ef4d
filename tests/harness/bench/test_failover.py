"""Tests the benchmarks of write downtime."""

import time
from threading import Event

import psycopg
import pytest

from aurora_lab.harness.bench import failover
from support.fakes.sql import FakePostgres

pytestmark = pytest.mark.extended


def test_downtime_covers_a_late_outage_after_which_the_client_reconnects(monkeypatch):
    def insert():
        if is_requested.is_set():
            writes.append(time.time())
        return psycopg.OperationalError() if 10 < len(writes) <= 15 else None

    monkeypatch.setattr(failover, "WARMUP_SECONDS", 0)
    is_requested, writes = Event(), []
    database = FakePostgres({"CREATE": None, "INSERT": insert})
    downtime = failover.measure_downtime(database.connect, is_requested.set, lambda: len(writes) > 15)
    assert downtime >= writes[15] - writes[10]
    assert len(database.sessions) > 2


@pytest.mark.slow
def test_real_drill_and_its_program_both_report_a_downtime(live_bench):
    (row,) = failover.measure_drill_accuracy(live_bench)
    assert (row.what, row.unit, row.floor_is, row.limit) == (
        "write downtime that `drill` reports, planned failover",
        "s",
        "the program's own clock",
        "at least 0.8, at most 1.2",
    )
    assert row.value > 0
    assert row.floor > 0
