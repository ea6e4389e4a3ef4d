"""The consistency rules of `aurora-lab torture`, on synthetic histories that satisfy or violate each rule."""

from datetime import timedelta

import pytest

from aurora_lab.harness.torture import history as histories
from aurora_lab.harness.torture.history import History, HistoryPoint, VisibleRows
from support.fakes.clock import FakeClock

pytestmark = pytest.mark.extended

ONE, TWO, THREE = "170010000000A", "170010000000B", "170010000000C"
"""Timelines, oldest first."""


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch, histories)


def write(history: History, writer: str = "one", timeline: str = ONE) -> int:
    """Record an acknowledged write, and return its number."""
    number, newest = history.begin_write()
    history.acknowledge(number, writer, timeline, newest)
    return number


def write_for(clock: FakeClock, history: History, seconds: int) -> None:
    """Record one acknowledged write per second."""
    for _ in range(seconds):
        clock.now += 1.0
        write(history)


def test_consistent_history_has_no_violations(clock: FakeClock) -> None:
    history = History()
    write_for(clock, history, 3)
    unacknowledged, _ = history.begin_write()
    assert history.find_violations([1, 2, 3]) == history.find_violations([1, 2, 3, unacknowledged]) == []


@pytest.mark.parametrize(
    ("rows", "violation"),
    [
        ([1, 3], "1 acknowledged writes are missing, such as 2"),
        ([1, 2, 2, 3], "1 writes appear twice"),
        ([1, 2, 3, 9], "1 rows were never written, such as 9"),
    ],
)
def test_missing_duplicate_or_unknown_rows_are_violations(
    clock: FakeClock, rows: list[int], violation: str
) -> None:
    history = History()
    write_for(clock, history, 3)
    assert history.find_violations(rows) == [violation]


def test_two_writers_on_one_timeline_are_a_violation(clock: FakeClock) -> None:
    history = History()
    write(history, "one")
    clock.now += 1
    write(history, "two")
    assert history.find_violations([1, 2]) == [
        f"several writers acknowledged writes in timeline {ONE}: one, two"
    ]


def test_old_writer_acknowledging_write_sent_after_failover_is_a_violation(clock: FakeClock) -> None:
    history = History()
    write(history, "one", ONE)
    early = history.begin_write()
    write(history, "two", TWO)
    clock.now += 1
    history.acknowledge(early[0], "one", ONE, early[1])
    assert history.find_violations([1, 2, 3]) == []
    write(history, "one", ONE)
    assert history.find_violations([1, 2, 3, 4]) == [
        f"one acknowledged 4 in timeline {ONE}, sent after {TWO} had begun"
    ]


def test_rows_disappearing_within_a_session_are_a_violation() -> None:
    history = History()
    for _ in range(5):
        write(history)
    before = VisibleRows.from_boundaries([(0, 1), (2, 4)])
    assert [number for number in range(1, 7) if before.contains(number)] == [1, 2, 4]
    history.record_read("two", history.advance_clock(), VisibleRows(5), before)
    assert history.find_violations([1, 2, 3, 4, 5]) == []
    history.record_read("two", history.advance_clock(), VisibleRows(3, frozenset({2})), before)
    assert history.find_violations([1, 2, 3, 4, 5]) == ["2 rows disappeared on two, such as 2"]


def test_vanished_unacknowledged_row_is_counted_but_not_a_violation() -> None:
    history = History()
    write(history)
    unacknowledged, _ = history.begin_write()
    history.record_read("two", history.advance_clock(), VisibleRows(unacknowledged), VisibleRows())
    assert history.find_violations([1]) == []
    assert (history.count_vanished_rows([1]), history.count_vanished_rows([1, unacknowledged])) == (1, 0)


def test_stale_reader_is_reported_with_its_worst_lag(clock: FakeClock) -> None:
    history = History()
    write_for(clock, history, 30)
    read_point = history.advance_clock()
    assert history.record_read("two", read_point, VisibleRows(20), VisibleRows()) == (0.0, 0), (
        "a reader that is only ten seconds behind is not stale"
    )
    assert history.record_read("two", read_point, VisibleRows(15), VisibleRows()) == (14.0, 15)
    assert history.record_read("three", read_point, VisibleRows(30, frozenset({7})), VisibleRows()) == (
        23.0,
        1,
    ), "a reader is stale even if it lacks only one old row"
    history.record_stale_reader("two", 14.0, 4)
    history.record_stale_reader("two", 12.0, 9)
    assert history.find_violations(range(1, 31)) == [
        "two was stale: its reads lacked 4 writes, acknowledged up to 14 s earlier"
    ]


def test_reader_is_not_stale_during_grace_period_after_writer_returns(clock: FakeClock) -> None:
    history, visible = History(), VisibleRows(5)
    write_for(clock, history, 5)
    clock.now += 20
    assert history.record_read("two", history.advance_clock(), VisibleRows(), VisibleRows()) == (0.0, 0), (
        "a reader is not stale while there is no writer"
    )
    write_for(clock, history, 9)
    assert history.record_read("two", history.advance_clock(), visible, visible) == (0.0, 0), (
        "a reader is not stale when the writer has been back for only eight seconds"
    )
    write_for(clock, history, 9)
    assert history.record_read("two", history.advance_clock(), visible, visible) == (17.0, 18)


def test_count_missing_writes_lists_only_lagging_instances() -> None:
    history = History()
    for _ in range(4):
        write(history)
    moment = history.current_point()
    history.record_read("one", history.advance_clock(), VisibleRows(4), VisibleRows())
    history.record_read("two", history.advance_clock(), VisibleRows(4, frozenset({2})), VisibleRows())
    write(history)
    assert history.count_missing_writes(["one", "two", "three"], moment) == {"two": 1, "three": 4}


def test_downtime_over_a_minute_is_a_violation_even_if_still_ongoing(clock: FakeClock) -> None:
    history = History()
    write_for(clock, history, 3)
    clock.now += 59
    assert history.find_violations([1, 2, 3]) == []
    clock.now += 2
    history.begin_write()
    assert history.find_violations([1, 2, 3]) == ["nobody could write for 61 s"]
    write(history)
    assert history.find_violations([1, 2, 3, 5]) == ["nobody could write for 61 s"]


def test_time_after_end_of_run_is_not_downtime(clock: FakeClock) -> None:
    history = History()
    write_for(clock, history, 3)
    history.mark_end()
    clock.now += 300
    assert history.find_violations([1, 2, 3]) == []


def test_downtime_limit_is_stretched_by_load_factor(clock: FakeClock) -> None:
    history = History()
    write_for(clock, history, 15)
    clock.load_factor = 4.0
    for _ in range(100):
        clock.now += 1
        history.begin_write()
    assert history.find_violations(range(1, 16)) == []
    assert history.longest_downtime == (25.0, 100.0)
    for _ in range(200):
        clock.now += 1
        history.begin_write()
    assert history.find_violations(range(1, 16)) == ["nobody could write for 300 s"]


def test_longest_downtime_tracks_load_adjusted_and_real_time_separately(clock: FakeClock) -> None:
    history = History()
    clock.load_factor = 4.0
    for _ in range(40):
        clock.now += 1
        history.begin_write()
    write(history)
    clock.load_factor = 1.0
    clock.now += 30
    write(history)
    assert history.longest_downtime == (30.0, 40.0)


def test_restore_must_have_acknowledged_writes_and_no_later_ones() -> None:
    history = History()
    for _ in range(3):
        write(history)
    in_flight, newest = history.begin_write()
    moment = history.current_point()
    history.acknowledge(in_flight, "one", ONE, newest)
    later = write(history)

    def violations(*rows: int) -> list[str]:
        return history.find_restore_violations(rows, moment, moment)

    assert violations(1, 2, 3) == violations(1, 2, 3, in_flight) == []
    assert violations(1, 3) == ["1 writes acknowledged before the recovery target are missing, such as 2"]
    assert violations(1, 2, 3, later) == [
        f"1 writes sent after the recovery target are present, such as {later}"
    ]
    assert violations(1, 2, 2, 3) == ["1 writes appear twice"]
    assert violations(1, 2, 3, 99) == ["1 rows were never written, such as 99"]
    assert history.find_restore_violations([1, 2, 3, later], moment, history.current_point()) == []


@pytest.mark.parametrize(("seconds", "violations"), [(60, []), (60.75, ["nobody could write for 61 s"])])
def test_downtime_may_last_exactly_a_minute(clock: FakeClock, seconds: float, violations: list[str]) -> None:
    history = History()
    clock.now += seconds
    assert history.find_violations([]) == violations


@pytest.mark.parametrize(
    ("outage", "writing", "silence", "is_stale"),
    [(2, 1, 0, True), (2.5, 9, 0, False), (2.5, 10, 0, True), (0, 1, 2, True), (0, 1, 2.5, False)],
)
def test_staleness_is_excused_only_during_an_outage_and_ten_seconds_after(
    clock: FakeClock, outage: float, writing: int, silence: float, is_stale: bool
) -> None:
    history = History()
    write_for(clock, history, 20)
    clock.now += outage
    write(history)
    write_for(clock, history, writing)
    clock.now += silence
    staleness = history.record_read("two", history.advance_clock(), VisibleRows(), VisibleRows())
    assert staleness == ((19 + outage + writing + silence, 21 + writing) if is_stale else (0, 0))


def test_lost_write_is_not_also_blamed_on_readers_and_row_zero_was_never_written() -> None:
    history = History()
    write(history)
    history.record_stale_reader("two", 14.0, 1)
    history.record_read("two", history.advance_clock(), VisibleRows(), VisibleRows())
    assert history.find_violations([0]) == [
        "1 acknowledged writes are missing, such as 1",
        "1 rows were never written, such as 0",
    ]
    history.record_read("two", history.advance_clock(), VisibleRows(1), VisibleRows())
    assert history.count_vanished_rows([]) == 0


def test_past_point_counts_only_writes_acknowledged_before_it(simulated_clock: FakeClock) -> None:
    history = History()
    for _ in range(5):
        simulated_clock.sleep(1)
        write(history)
    at = history.current_point().at - timedelta(seconds=2)
    assert history.point_at(at) == HistoryPoint(at, acknowledged=2, sent=5)
