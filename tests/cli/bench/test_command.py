"""Tests how `aurora-lab bench` selects benchmarks and reports their results."""

from __future__ import annotations

import json
from contextlib import nullcontext

import pytest
from click.testing import CliRunner

from aurora_lab.cli.bench import command
from aurora_lab.cli.bench.command import BENCHMARK_NAMES
from aurora_lab.cli.bench.report import ResultRow, compare_rates
from support import marks

pytestmark = marks.isolated_cli


class StubBenchRegion:
    def __init__(self, _home: object, large: bool) -> None:
        self.large = large

    def time_start(self) -> float:
        return 0.0


def failing_benchmark(_bench: object) -> list[ResultRow]:
    raise RuntimeError("the disk [red]\nis full")


@pytest.fixture(autouse=True)
def _three_benchmarks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(command, "temporary_home", lambda _name, **_options: nullcontext())
    monkeypatch.setattr(command, "BenchRegion", StubBenchRegion)
    benchmarks = {
        "first": lambda _bench: [ResultRow("a start", 1.5, "s", 0.5, "by hand", "at most 4 x", True)],
        "second": failing_benchmark,
        "third": lambda _bench: [ResultRow("a stop", 250.0, "ms")],
    }
    monkeypatch.setattr(command, "BENCHMARKS", benchmarks)
    monkeypatch.setenv("COLUMNS", "20")  # narrower than any line


def test_failing_benchmark_is_reported_and_others_still_run(capsys: pytest.CaptureFixture[str]) -> None:
    assert command.run_benchmarks() == 1
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines == [
        "benchmark result baseline ratio target",
        "a start 1.5 s 0.5 s (by hand) 3.00 at most 4 x met",
        "second failed: RuntimeError: the disk [red] is full",
        "a stop 250 ms",
    ]


def test_skipped_measurement_prints_its_reason_and_does_not_fail_the_run(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(
        command.BENCHMARKS, "second", lambda _bench: [ResultRow("a page: needs Chromium", None)]
    )
    assert command.run_benchmarks() == 0
    assert "a page: needs Chromium" in capsys.readouterr().out.splitlines()


def test_interrupted_run_prints_results_so_far(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(_bench: object) -> list[ResultRow]:
        raise KeyboardInterrupt

    monkeypatch.setitem(command.BENCHMARKS, "second", interrupt)
    for as_json in (False, True):
        with pytest.raises(KeyboardInterrupt):
            command.run_benchmarks(as_json)
        output = capsys.readouterr().out
        assert "a start" in output and "a stop" not in output
    assert [row["ratio"] for row in json.loads(output)] == [3.0]


def test_json_lists_all_rows_and_only_selects_one_benchmark(capsys: pytest.CaptureFixture[str]) -> None:
    assert command.run_benchmarks(as_json=True) == 1
    rows = json.loads(capsys.readouterr().out)
    assert [(row["what"], row["value"], bool(row["failure"])) for row in rows] == [
        ("a start", 1.5, False),
        ("second", None, True),
        ("a stop", 250.0, False),
    ]
    assert command.run_benchmarks(only=["third"]) == 0
    assert "a start" not in capsys.readouterr().out


def test_benchmark_names_match_registered_benchmarks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    assert tuple(command.BENCHMARKS) == BENCHMARK_NAMES


def test_large_option_selects_large_sizes_and_is_rejected_for_grade(monkeypatch: pytest.MonkeyPatch) -> None:
    benchmarks = {"start": lambda bench: [ResultRow("a large one" if bench.large else "a usual one", 1.0)]}
    monkeypatch.setattr(command, "BENCHMARKS", benchmarks)
    assert "a usual one" in CliRunner().invoke(command.bench_command).output
    assert "a large one" in CliRunner().invoke(command.bench_command, ["--large"]).output
    assert CliRunner().invoke(command.bench_command, ["grade", "--large"]).exit_code == 2


@pytest.mark.parametrize(
    ("rates", "meets_target", "within_noise"),
    [([104, 106, 105, 105], True, False), ([85, 110, 90, 105], True, True), ([97, 98, 97, 98], False, False)],
)
def test_target_is_missed_only_if_shortfall_exceeds_noise(
    rates: list[float], meets_target: bool, within_noise: bool
) -> None:
    row = compare_rates("commits", rates, [100] * 4, "one flush", 1.0)
    assert (row.kept, row.within_noise) == (meets_target, within_noise)


@pytest.mark.parametrize(
    ("lab", "stock", "limit", "is_met"),
    [
        ([90] * 4, [90] * 4, "at least 0.90", True),
        ([80] * 4, [90] * 4, "at least 0.90", False),
        ([80] * 4, [70, 110, 70, 110], "at least 0.90", True),
        ([100] * 4, [120] * 4, "at least 1.00", True),
        ([90] * 4, [80, 160, 80, 160], "at least 1.00", False),
    ],
)
def test_commit_target_is_lowered_only_to_what_stock_postgresql_reaches(
    monkeypatch, lab, stock, limit, is_met
):
    local = [100] * 4
    monkeypatch.setattr(command.volume, "measure_storage_node_memory", lambda _: 1)
    monkeypatch.setattr(command.volume, "measure_commit_rates", lambda *_: (lab, local, lab, lab))
    monkeypatch.setattr(command.volume, "measure_stock_commit_rates", lambda *_: (stock, local))
    (row,) = [row for row in command._measure_volume(None) if "8 clients" in row.what]
    assert (row.limit, row.kept) == (limit, is_met)
