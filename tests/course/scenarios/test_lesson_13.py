"""Tests lesson 13's scenario on a fake cluster."""

from __future__ import annotations

from threading import Event
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from aurora_lab.course.scenarios import lesson_13
from support.fakes.scenario_aws import in_turn
from support.fakes.scenario_clock import START


@pytest.mark.parametrize("polls_without_report", [0, 3])
def test_outage_test_waits_after_each_fault_until_new_writer_has_report(
    monkeypatch: pytest.MonkeyPatch, polls_without_report: int
) -> None:
    steps: list[object] = []
    polls = [False] * polls_without_report + [True]
    arrivals = polls * 2
    cluster = MagicMock()
    cluster.name = "bikes"
    cluster.inject_fault = lambda kind, *_: steps.append(kind)
    cluster.writer = lambda: f"bikes-{len(steps)}"  # each fault moves the writer

    def query(sql: str) -> list[tuple[object, ...]]:
        if "select taken_by" in sql:
            steps.append(arrivals.pop(0))
            return [(cluster.writer() if steps[-1] else "the old writer",)]
        return [(1,)] if "into ride" in sql else []

    cluster.query = query
    monkeypatch.setattr(lesson_13, "time", SimpleNamespace(sleep=lambda _: None))
    monkeypatch.setattr(lesson_13, "ConnectionCutScenario", MagicMock())
    lesson_13.BikeRentalScenario(cluster).run_outage_test(str)
    assert steps == ["az", "az", *polls, "instance", *polls]


def test_report_that_retries_forever_does_not_outlive_its_ride(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lesson_13, "LAST_REPORT_SECONDS", 0.0)
    cluster, started, ended = MagicMock(), Event(), Event()
    cluster.name = "bikes"
    cluster.query.return_value = [(1,)]

    def report(_number: int) -> None:
        try:
            started.set()
            while not ended.wait(0.01):
                pass
        finally:
            ended.set()

    with lesson_13.BikeRentalScenario(cluster)._sending_reports(report):
        assert started.wait(60)
    assert ended.wait(60)


def test_plot_marks_each_failover_and_the_reports_missing_in_it(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, axes = MagicMock(), MagicMock()
    cluster.query.return_value = [(0, 1, "a"), (1, 2, "a"), (4, 5, "b"), (5, 6, "b"), (7, 7, "a")]
    monkeypatch.setattr(lesson_13.plot_style, "subplots", lambda: (None, axes))
    monkeypatch.setattr(lesson_13.plot_style, "show", lambda _: None)
    lesson_13.BikeRentalScenario(cluster).plot_reports()
    assert [call.args for call in axes.axvspan.call_args_list] == [(1, 4), (5, 7)]
    crosses = [call.args for call in axes.scatter.call_args_list if call.kwargs["marker"] == "x"]
    assert crosses == [([2, 3], range(3, 5))]


@pytest.mark.slow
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


def test_plot_shows_each_writers_reports_and_the_missing_ones(fakes, assert_plot):
    bikes = lesson_13.BikeRentalScenario(fakes.cluster)
    bikes.plot_reports()
    assert fakes.printed() == ["No report was stored."]
    fakes.db.answers["taken_by"] = [
        (50, 200_001, "b"),
        (51, 200_003, "b"),
        (54, 200_006, "a"),
        (55, 200_007, "a"),
    ]
    bikes.plot_reports()
    assert_plot("bike_reports")


@pytest.fixture
def bikes(fakes):
    """The bikes send the reports 100,001 to 100,005 at once."""

    def start_thread(target, args, **_):
        report, first, _stop, errors = args
        stop = SimpleNamespace(wait=in_turn(*[False] * 5, True))
        return SimpleNamespace(start=lambda: target(report, first, stop, errors), is_alive=bool)

    fakes.patch(lesson_13, "Thread", start_thread)
    fakes.db.answers["into ride"] = [(100_001,)]
    return lesson_13.BikeRentalScenario(fakes.add_cluster("boats"))


def test_mistake_waits_for_sixteen_reports_and_is_followed_by_forty(fakes, bikes):
    fakes.db.answers |= {"count(*)": in_turn([(15,)], [(16,)]), "into diary": [(100_005,)]}
    sent = []
    bikes.delete_by_mistake(sent.append)
    assert sent[6:] == list(range(100_006, 100_046))
    assert fakes.db.values("into diary") == [("delete from report where boat < 5",)]
    assert fakes.db.sql()[-1] == "delete from report where boat < 5"
    assert fakes.printed() == ["Someone ran: delete from report where boat < 5"]
    assert fakes.clock.now == 1.5 + 0.1 + 1.2


def test_only_the_writes_after_the_ride_began_are_counted(fakes, bikes):
    values = {("VolumeWriteIOPs", START): in_turn([90], [90, 7, 5])}
    fakes.patch(bikes.cluster, "wait_for_metric", lambda *args: values[args]())
    fakes.db.answers["count(*)"] = [(5,)]
    assert bikes.measure_writes(str) == (12, 5)
    assert fakes.clock.now == 5


def test_outage_test_fails_the_writers_az_and_lists_the_first_three_errors(fakes, bikes):
    fakes.add_instance("boats-1", "boats", AvailabilityZone="us-west-2c")
    fakes.add_instance("boats-2", "boats")
    fakes.clock.at(2, lambda: fakes.writers.update(boats="boats-2"))
    fakes.clock.at(4, lambda: fakes.writers.update(boats="boats-1"))
    fakes.db.answers["select taken_by"] = lambda: [(fakes.writers["boats"],)]
    trial_numbers = []
    fakes.patch(
        lesson_13.ConnectionCutScenario,
        "run_trials",
        lambda _self, call, _count: trial_numbers.append(call(3)),
    )

    def report(number):
        if number > 100_001:
            raise ConnectionError("no writer")
        return number

    bikes.run_outage_test(report)
    assert fakes.changes == [
        ("fault", "az", "us-west-2c"),
        ("fault", "az", "us-west-2c", "undo"),
        ("fault", "instance", "boats-2"),
    ]
    assert fakes.printed() == [
        "The writer's AZ, us-west-2c, fails.",
        "The AZ has recovered. Now the new writer, boats-2, crashes.",
        "No report was stored.",
        "Calls that raised an error: 5",
        *(f"  report {number}: no writer" for number in (2, 3, 3)),
    ]
    assert (trial_numbers, fakes.clock.now) == ([-3], 4.5)
