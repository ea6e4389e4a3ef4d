"""Tests lesson 13's scenario on a fake cluster."""

from __future__ import annotations

from threading import Event
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from aurora_lab.course.scenarios import lesson_13


@pytest.mark.parametrize("polls_without_report", [0, 3])
def test_outage_test_delays_second_fault_until_new_writer_has_report(
    monkeypatch: pytest.MonkeyPatch, polls_without_report: int
) -> None:
    steps: list[object] = []
    arrivals = [False] * polls_without_report + [True]
    cluster = MagicMock()
    cluster.name = "bikes"
    cluster.inject_fault = lambda kind, *_: steps.append(kind)
    cluster.writer = lambda: f"bikes-{len(steps)}"  # each fault moves the writer

    def query(sql: str) -> list[tuple[object, ...]]:
        if "distinct taken_by" in sql:
            steps.append(arrivals.pop(0))
            return [(steps[-1],)]
        return [(1,)] if "into ride" in sql else []

    cluster.query = query
    monkeypatch.setattr(lesson_13, "time", SimpleNamespace(sleep=lambda _: None))
    monkeypatch.setattr(lesson_13, "ConnectionCutScenario", MagicMock())
    lesson_13.BikeRentalScenario(cluster).run_outage_test(str)
    assert steps == ["az", "az", *[False] * polls_without_report, True, "instance"]


@pytest.mark.slow(ci=True)
@pytest.mark.parametrize(("name", "column"), [("bikes", "bike"), ("canoes", "canoe"), ("test-1", "bike")])
def test_column_is_named_as_in_learners_variant(
    monkeypatch: pytest.MonkeyPatch, name: str, column: str
) -> None:
    cluster = MagicMock()
    cluster.name, cluster.query.return_value = name, [(1,)]
    monkeypatch.setattr(lesson_13, "time", SimpleNamespace(sleep=lambda _: None))
    scenario = lesson_13.BikeRentalScenario(cluster)
    scenario.set_up()
    scenario.delete_by_mistake(str)
    statements = [call.args[0] for call in cluster.query.call_args_list]
    assert f"delete from report where {column} < 5" in statements
    assert sum(column in statement for statement in statements) == 5


def test_bikes_send_every_tenth_report_twice_and_drop_failed_ones() -> None:
    sent, errors, stop = list[int](), list[tuple[int, str]](), Event()

    def report(number: int) -> None:
        sent.append(number)
        if number == 2:
            raise ConnectionError("no writer")
        if number == 4:
            stop.set()

    lesson_13._send_reports(report, 1, stop, errors)
    assert (sent, errors) == ([1, 2, 3, 3, 4], [(2, "no writer")])
