"""`aurora-lab bench`: what it has measured stays, whatever happens to the rest."""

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


class NoRegion:
    """Stands where the region under measurement would be."""

    def __init__(self, _home: object, large: bool) -> None:
        self.large = large

    def time_start(self) -> float:
        return 0.0


def broken(_bench: object) -> list[ResultRow]:
    raise RuntimeError("the disk [red]\nis full")


@pytest.fixture(autouse=True)
def _three_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(command, "temporary_home", lambda _name, **_options: nullcontext())
    monkeypatch.setattr(command, "BenchRegion", NoRegion)
    parts = {
        "first": lambda _bench: [ResultRow("a start", 1.5, "s", 0.5, "by hand", "at most 4 x", True)],
        "second": broken,
        "third": lambda _bench: [ResultRow("a stop", 250.0, "ms")],
    }
    monkeypatch.setattr(command, "BENCHMARKS", parts)
    monkeypatch.setenv("COLUMNS", "20")  # narrower than any line


def test_what_fails_is_named_and_the_others_stand(capsys: pytest.CaptureFixture[str]) -> None:
    assert command.run_benchmarks() == 1
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert lines == [
        "benchmark result baseline ratio target",
        "a start 1.5 s 0.5 s (by hand) 3.00 at most 4 x met",
        "second failed: RuntimeError: the disk [red] is full",
        "a stop 250 ms",
    ]


def test_figures_are_printed_as_they_come(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def ended(_bench: object) -> list[ResultRow]:
        raise KeyboardInterrupt

    monkeypatch.setitem(command.BENCHMARKS, "second", ended)
    for as_json in (False, True):
        with pytest.raises(KeyboardInterrupt):
            command.run_benchmarks(as_json)
        printed = capsys.readouterr().out
        assert "a start" in printed and "a stop" not in printed
    assert [row["ratio"] for row in json.loads(printed)] == [3.0]


def test_json_and_a_part_alone(capsys: pytest.CaptureFixture[str]) -> None:
    assert command.run_benchmarks(as_json=True) == 1
    rows = json.loads(capsys.readouterr().out)
    assert [(row["what"], row["value"], bool(row["failure"])) for row in rows] == [
        ("a start", 1.5, False),
        ("second", None, True),
        ("a stop", 250.0, False),
    ]
    assert command.run_benchmarks(only=["third"]) == 0
    assert "a start" not in capsys.readouterr().out


def test_the_command_offers_what_there_is(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    assert tuple(command.BENCHMARKS) == BENCHMARK_NAMES


def test_large_sizes_are_measured_when_asked_for(monkeypatch: pytest.MonkeyPatch) -> None:
    parts = {"start": lambda bench: [ResultRow("a large one" if bench.large else "a usual one", 1.0)]}
    monkeypatch.setattr(command, "BENCHMARKS", parts)
    assert "a usual one" in CliRunner().invoke(command.bench_command).output
    assert "a large one" in CliRunner().invoke(command.bench_command, ["--large"]).output
    assert CliRunner().invoke(command.bench_command, ["grade", "--large"]).exit_code == 2


@pytest.mark.parametrize(
    ("rates", "kept", "within_noise"),
    [([104, 106, 105, 105], True, False), ([85, 110, 90, 105], True, True), ([97, 98, 97, 98], False, False)],
)
def test_a_limit_is_missed_only_by_more_than_the_noise(
    rates: list[float], kept: bool, within_noise: bool
) -> None:
    row = compare_rates("commits", rates, [100] * 4, "one flush", 1.0)
    assert (row.kept, row.within_noise) == (kept, within_noise)
