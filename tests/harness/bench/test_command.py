"""Tests how `aurora-lab bench` selects benchmarks and reports their results."""

import json
from collections.abc import Iterator
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from aurora_lab.cli.contributing import bench as command
from aurora_lab.harness.bench.measuring import alternate
from aurora_lab.harness.bench.report import ResultRow, compare_rates
from aurora_lab.harness.bench.volume import compare_commits
from support import marks
from support.fakes.script import patch_imports

pytestmark = [pytest.mark.extended, marks.isolated_cli]


class StubBenchRegion:
    def __init__(self, _home: object, large: bool) -> None:
        self.large = large

    def start(self, _templates: object) -> None:
        pass


def failing_benchmark(_bench: object) -> Iterator[ResultRow]:
    yield ResultRow("a copy", 2.0, "s")
    raise RuntimeError("the disk [red]\nis full")


@pytest.fixture(autouse=True)
def _three_benchmarks(monkeypatch: pytest.MonkeyPatch) -> None:
    patch_imports(monkeypatch, command, temporary_home=lambda _name, **_options: nullcontext())
    patch_imports(monkeypatch, command, create_cluster_template=lambda *_: None)
    patch_imports(monkeypatch, command, BenchRegion=StubBenchRegion)
    benchmarks = {
        "first": lambda _bench: [ResultRow("a start", 1.5, "s", 0.5, "by hand", at_most=4)],
        "second": failing_benchmark,
        "third": lambda _bench: [ResultRow("a stop", 250.0, "ms")],
    }
    monkeypatch.setattr(command, "BENCHMARKS", benchmarks)
    monkeypatch.setenv("COLUMNS", "20")  # narrower than any line


def test_failing_benchmark_is_reported_and_others_still_run(capsys: pytest.CaptureFixture[str]) -> None:
    assert command.run_benchmarks() == 1
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines == [
        "| benchmark | result | baseline | ratio | target |",
        "|---|---|---|---|---|",
        "| a start | 1.5 s | 0.5 s (by hand) | 3.00 | at most 4: met |",
        "| a copy | 2 s | | | |",
        "second failed: RuntimeError: the disk [red] is full",
        "| a stop | 250 ms | | | |",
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
        ("a copy", 2.0, False),
        ("second", None, True),
        ("a stop", 250.0, False),
    ]
    assert rows[0] == {
        "what": "a start",
        "value": 1.5,
        "unit": "s",
        "floor": 0.5,
        "floor_is": "by hand",
        "ratio": 3.0,
        "limit": "at most 4",
        "kept": True,
        "failure": "",
        "noise": None,
        "within_noise": False,
    }
    assert command.run_benchmarks(only=["third"]) == 0
    assert "a start" not in capsys.readouterr().out


@pytest.mark.parametrize("slowdown", [0.1, 1, 10])
@pytest.mark.parametrize(
    ("value", "baseline", "exit_code"), [(7, 10, 1), (8, 10, 0), (12, 10, 0), (13, 10, 1), (10, 0, 1)]
)
def test_only_the_ratio_decides_and_a_target_without_a_baseline_is_missed(
    monkeypatch, slowdown, value, baseline, exit_code
):
    row = ResultRow("a gap", value * slowdown, "s", baseline * slowdown, at_least=0.75, at_most=1.25)
    monkeypatch.setattr(command, "BENCHMARKS", {"gap": lambda _bench: [row]})
    assert command.run_benchmarks() == exit_code


def test_measures_take_turns_in_both_orders_and_keep_their_own_samples() -> None:
    clock = iter(range(6))
    assert alternate(lambda: next(clock), lambda: -next(clock)) == [[0, 3, 4], [-1, -2, -5]]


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
        ([90] * 4, [90] * 4, "at least 0.9", True),
        ([80] * 4, [90] * 4, "at least 0.9", False),
        ([80] * 4, [70, 110, 70, 110], "at least 0.9", True),
        ([100] * 4, [120] * 4, "at least 1", True),
        ([90] * 4, [80, 160, 80, 160], "at least 1", False),
    ],
)
def test_commit_target_is_lowered_only_to_what_stock_postgresql_reaches(lab, stock, limit, is_met):
    local = [100] * 4
    row, _ = compare_commits("commits", [lab, local, stock, local], 1.0)
    assert (row.limit, row.kept) == (limit, is_met)


def test_each_benchmark_gets_a_started_region_on_disk_only_if_it_needs_one(monkeypatch, capsys):
    started = []
    patch_imports(monkeypatch, command, temporary_home=lambda name, in_memory: nullcontext((name, in_memory)))
    patch_imports(
        monkeypatch, command, create_cluster_template=lambda folder, runtime: (folder.name, runtime)
    )
    patch_imports(
        monkeypatch,
        command,
        BenchRegion=lambda home, large: SimpleNamespace(
            start=lambda templates: started.append((home, large, templates))
        ),
    )
    names = ("volume", "router", "backups", "savepoints")
    monkeypatch.setattr(command, "BENCHMARKS", dict.fromkeys(names, lambda _bench: []))
    assert command.run_benchmarks() == 0, capsys.readouterr().out
    assert started == [(("bench", name == "router"), False, ("templates", "embedded")) for name in names]


@pytest.mark.parametrize("option", ["--count=20", "--sandbox=auto", "--large"])
def test_options_for_grade_are_not_silently_ignored(monkeypatch, option):
    benchmarks = {"start": lambda _bench: [ResultRow("a start", 1.0)], "idle": failing_benchmark}
    monkeypatch.setattr(command, "BENCHMARKS", benchmarks)
    result = CliRunner().invoke(command.bench_command, ["--only=start", "--json", option])
    assert (result.exit_code, [row["what"] for row in json.loads(result.stdout)]) == (0, ["a start"])
    name, _, value = option.partition("=")
    assert (f"{name} only applies to `bench grade`." in result.stderr) == bool(value)
    assert result.stderr.count("only applies") == bool(value)


def test_only_is_rejected_for_grade():
    result = CliRunner().invoke(command.bench_command, ["grade", "--only=start"])
    assert (result.exit_code, "can't be used with `bench grade`" in result.stderr) == (2, True)
