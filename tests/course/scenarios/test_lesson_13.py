"""Tests lesson 13's scenario on a fake cluster."""

from threading import Event
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from aurora_lab.course.scenarios import lesson_13
from aurora_lab.course.scenarios.trials import ConnectionCutScenario
from support.fakes.clock import START
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended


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


def test_plot_shows_each_writers_reports_and_the_missing_ones(fakes, assert_plot):
    fakes.db.expect("report")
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

    fakes.patch_imports(lesson_13, Thread=start_thread)
    fakes.db.answers["into ride"] = [(100_001,)]
    return lesson_13.BikeRentalScenario(fakes.add_cluster("boats"))


def test_mistake_waits_for_sixteen_reports_and_is_followed_by_forty(fakes, bikes):
    fakes.db.expect("report")
    fakes.db.answers |= {"count(*)": in_turn([(15,)], [(16,)]), "into diary": [(100_005,)]}
    sent = []
    bikes.delete_by_mistake(sent.append)
    assert sent == [100_001, 100_002, 100_003, *range(100_003, 100_046)], "every tenth is sent twice"
    assert fakes.printed() == ["Someone ran: delete from report where boat < 5"]


def test_only_the_writes_after_the_ride_began_are_counted(fakes, bikes):
    fakes.db.expect("report")
    values = {("VolumeWriteIOPs", START): in_turn([90], [90, 7, 5])}
    fakes.patch(bikes.cluster, "wait_for_metric", lambda *args: values[args]())
    fakes.db.answers["count(*)"] = [(5,)]
    assert bikes.measure_writes(str) == (12, 5)
    assert fakes.clock.now == 5


def test_outage_test_fails_the_writers_az_and_lists_the_first_three_errors(fakes, bikes):
    fakes.db.expect("report", "failed_call")
    fakes.add_instance("boats-1", "boats", AvailabilityZone="us-west-2c")
    fakes.add_instance("boats-2", "boats")
    fakes.clock.at(2, lambda: fakes.writers.update(boats="boats-2"))
    fakes.clock.at(6, lambda: fakes.writers.update(boats="boats-1"))
    fakes.db.answers["select taken_by"] = lambda: [
        (fakes.writers["boats"] if fakes.clock.now >= 4 else "boats-1",)
    ]
    trial_numbers, before_first_report = [], []
    fakes.clock.at(3.9, lambda: before_first_report.extend(fakes.changes))
    fakes.patch(
        ConnectionCutScenario,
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
    assert trial_numbers == [-3]
    assert len(before_first_report) == 2, "the crash waits until the new writer has stored a report"
