"""Runs the benchmarks on a real region, with few samples and little data. Their targets need a quiet machine."""

import json
import subprocess

import pytest
from botocore.paginate import PageIterator

from aurora_lab.cli.contributing import bench as command
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.harness.bench import (
    backups,
    classroom,
    learner,
    measuring,
    overhead,
    pgbench,
    proxies,
    savepoints,
    scaling,
    upgrades,
    volume,
)
from support.fakes.script import patch_imports

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

SMALL_SIZES = {
    backups: {"ROWS": 1000, "LARGE_ROWS": 2000, "DISK_STABLE_SECONDS": 0.5},
    classroom: {"CLASS_SIZES": (3,), "CHECK_SECONDS": 2},
    learner: {"POINTS_LESSON": "00", "FIRST_PATH": ["00"]},
    overhead: {
        "PAUSE_SECONDS": 0,
        "BECOME_IDLE_SECONDS": 0,
        "IDLE_SAMPLE_SECONDS": 1,
        "CREATION_ROUNDS": 1,
        "FEW_CLUSTERS": 1,
        "MAX_CLUSTERS": 2,
        "RUNNING_CLUSTERS": 1,
    },
    pgbench: {"ROUNDS": 1, "INIT_OPTIONS": "--initialize --quiet"},
    proxies: {"CLIENTS": 20, "SLICE_OPTIONS": "-S -c 20 -t 10"},
    savepoints: {"ROWS_PER_100_MB": 10, "IDLE_CELLS": 1},
    scaling: {"MAX_READERS": 2, "PAUSE_SECONDS": 0, "SHORT_LOG_MIB": 2, "LONG_LOG_MIB": 4},
    upgrades: {"TABLE_COUNT": 2},
    volume: {"SLICES": 2},
}
TESTED_ELSEWHERE = {"check", "console", "drill"}


@pytest.fixture
def run_benchmark(monkeypatch, capsys):
    def run(name):
        command.run_benchmarks(as_json=True, only=[name], large=True)
        return json.loads(capsys.readouterr().out)

    for module, sizes in SMALL_SIZES.items():
        for name, size in sizes.items():
            monkeypatch.setattr(module, name, size)
    monkeypatch.setattr(measuring.median_of, "__defaults__", (1,))
    monkeypatch.setattr(measuring.alternate, "__kwdefaults__", {"rounds": 2})
    return run


@pytest.mark.parametrize("name", [name for name in command.BENCHMARKS if name not in TESTED_ELSEWHERE])
def test_benchmark_has_results_and_a_baseline_for_each_target(run_benchmark, name):
    rows = run_benchmark(name)
    assert [row["failure"] for row in rows if row["failure"]] == []
    assert any(row["limit"] for row in rows)
    for row in rows:
        assert row["value"] > 0 or row["unit"] in ("%", "MiB"), row
        assert not row["limit"] or (row["floor"] is not None and row["floor_is"]), row


@pytest.mark.parametrize(
    ("name", "sabotage", "failure"),
    [
        ("open", lambda patch: patch.setattr(learner, "PLAIN_CELL", "1 / 0"), "division by zero"),
        (
            "points",
            lambda patch: patch_imports(
                patch, learner, subprocess, check_output=lambda *_, **__: "✗".encode()
            ),
            "didn't get all points",
        ),
        (
            "savepoints",
            lambda patch: patch.setattr(SavepointClient, "begin", lambda *_: ("", "the disk is full")),
            "the disk is full",
        ),
        ("logs", lambda patch: patch.setattr(PageIterator, "__iter__", lambda _: iter(())), "only 0 bytes"),
    ],
)
def test_work_that_failed_is_an_error_and_not_a_fast_result(
    run_benchmark, monkeypatch, name, sabotage, failure
):
    sabotage(monkeypatch)
    (row,) = run_benchmark(name)
    assert failure in row["failure"]
