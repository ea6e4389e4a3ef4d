"""Tests how probes keep time across errors, with scripted sessions and a fake of libpq."""

import itertools
import threading
import time
from contextlib import closing
from types import SimpleNamespace

import psycopg
import pytest
from psycopg import pq

from aurora_lab.testing import write_probe
from support.fakes.script import patch_imports
from support.waiting import eventually


@pytest.mark.parametrize("error", [OSError, psycopg.OperationalError])
def test_probe_reconnects_and_measures_the_time_between_successes(monkeypatch, error):
    times = iter([1, 2, 7, 8])
    sessions = itertools.count()
    started = threading.Event()
    finished = threading.Event()
    seen = []

    def session():
        started.wait(60)
        seen.append((probe.is_up, probe.up_since, probe.last_success))
        if next(sessions) == 2:
            finished.set()
        yield from [] if finished.is_set() else [None, None]
        if len(seen) <= 2:
            seen.append(probe.is_up)
        raise error

    patch_imports(monkeypatch, write_probe, time, time=times.__next__)
    with closing(probe := write_probe.WriteProbe(session, 0, 0.001)):
        started.set()
        assert finished.wait(60)
    assert seen[:4] == [(False, 0, 0), True, (False, 1, 2), (False, 7, 8)]
    periods = [(0, 9), (3, 8), (8, 20), (1, 2)]
    assert [probe.longest_downtime(*period) for period in periods] == [5, 4, 12, 1]


def test_heartbeat_keeps_the_latest_write_and_reconnects_after_each_failure(monkeypatch):
    def result(value, status=pq.ExecStatus.TUPLES_OK):
        return SimpleNamespace(
            status=status, get_value=lambda *cell: {(0, 0): value}[cell], get_error_message=str
        )

    refused = [pq.PollingStatus.FAILED]
    scripts = [
        (refused, []),
        ([pq.PollingStatus.OK], [result(b"7.5"), None, result(b"9", pq.ExecStatus.FATAL_ERROR)]),
        ([pq.PollingStatus.OK], [result(None), None, result(b"9", pq.ExecStatus.FATAL_ERROR)]),
    ]
    finished = []
    numbers = itertools.count()

    def connect_start(conninfo):
        states, results = scripts.pop(0) if scripts else (refused, [])
        return SimpleNamespace(
            connect_poll=iter(states).__next__,
            get_result=iter(results).__next__,
            get_error_message=str,
            send_query=bytes.decode,
            is_busy=bool,
            finish=lambda: finished.append(conninfo),
        )

    patch_imports(monkeypatch, write_probe, pq, PGconn=SimpleNamespace(connect_start=connect_start))
    with closing(write_probe.PostgreSqlProbe(lambda: f"token {next(numbers)}")) as probe:
        eventually(lambda: len(finished) >= 3, "three sessions have ended")
    assert finished[:3] == [b"token 0", b"token 1", b"token 2"]
    assert (probe.last_program_write, len(probe.success_times)) == (7.5, 2)
