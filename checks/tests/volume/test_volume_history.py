"""The rules of the referee of `aurora-lab torture`, on made-up histories: a right one, and a wrong one for each."""

from __future__ import annotations

import pytest

from aurora_lab.cli.torture import history as histories
from aurora_lab.cli.torture.history import History, VisibleRows

ONE, TWO, THREE = "170010000000A", "170010000000B", "170010000000C"
"""Timelines, in their order."""


class Clock:
    """Time that passes when it is told to, on a machine where `wanting` programs want each processor."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.wanting = 1.0


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    own = Clock()
    monkeypatch.setattr(histories, "monotonic", lambda: own.now)
    monkeypatch.setattr(histories, "load_factor", lambda: own.wanting)
    return own


def write(history: History, writer: str = "one", timeline: str = ONE) -> int:
    """A write that is acknowledged."""
    number, newest = history.begin_write()
    history.acknowledge(number, writer, timeline, newest)
    return number


def write_for(clock: Clock, history: History, seconds: int) -> None:
    """A write in each second."""
    for _ in range(seconds):
        clock.now += 1.0
        write(history)


def test_a_right_history_has_no_violation(clock: Clock) -> None:
    history = History()
    write_for(clock, history, 3)
    lost, _ = history.begin_write()
    assert history.find_violations([1, 2, 3]) == history.find_violations([1, 2, 3, lost]) == []


@pytest.mark.parametrize(
    ("rows", "said"),
    [
        ([1, 3], "1 acknowledged writes are missing, such as 2"),
        ([1, 2, 2, 3], "1 writes appear twice"),
        ([1, 2, 3, 9], "1 rows were never written, such as 9"),
    ],
)
def test_wrong_rows_are_seen(clock: Clock, rows: list[int], said: str) -> None:
    history = History()
    write_for(clock, history, 3)
    assert history.find_violations(rows) == [said]


def test_two_writers_at_once_are_seen(clock: Clock) -> None:
    history = History()
    write(history, "one")
    clock.now += 1
    write(history, "two")
    assert history.find_violations([1, 2]) == [f"several writers acknowledged in timeline {ONE}: one, two"]


def test_an_old_writer_that_acknowledges_late_is_seen(clock: Clock) -> None:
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


def test_rows_that_disappear_in_one_session_are_seen() -> None:
    history = History()
    for _ in range(5):
        write(history)
    before = VisibleRows.from_boundaries([(0, 1), (2, 4)])
    assert [number for number in range(1, 7) if before.contains(number)] == [1, 2, 4]
    history.record_read("two", history.advance_clock(), VisibleRows(5), before)
    assert history.find_violations([1, 2, 3, 4, 5]) == []
    history.record_read("two", history.advance_clock(), VisibleRows(3, frozenset({2})), before)
    assert history.find_violations([1, 2, 3, 4, 5]) == ["on two 2 rows disappeared, such as 2"]


def test_rows_that_nobody_acknowledged_may_vanish() -> None:
    history = History()
    write(history)
    lost, _ = history.begin_write()
    history.record_read("two", history.advance_clock(), VisibleRows(lost), VisibleRows())
    assert history.find_violations([1]) == []
    assert (history.count_vanished_rows([1]), history.count_vanished_rows([1, lost])) == (1, 0)


def test_a_stale_reader_is_seen(clock: Clock) -> None:
    history = History()
    write_for(clock, history, 30)
    asked = history.advance_clock()
    assert history.record_read("two", asked, VisibleRows(20), VisibleRows()) == (0.0, 0), "ten seconds behind"
    assert history.record_read("two", asked, VisibleRows(15), VisibleRows()) == (14.0, 15)
    assert history.record_read("three", asked, VisibleRows(30, frozenset({7})), VisibleRows()) == (23.0, 1), (
        "it has all newer ones"
    )
    history.record_stale_reader("two", 14.0, 4)
    history.record_stale_reader("two", 12.0, 9)
    assert history.find_violations(range(1, 31)) == [
        "two was stale: it served without 4 writes, acknowledged up to 14 s before"
    ]


def test_a_reader_may_be_behind_until_its_writer_has_been_back_for_a_while(clock: Clock) -> None:
    history, seen = History(), VisibleRows(5)
    write_for(clock, history, 5)
    clock.now += 20
    assert history.record_read("two", history.advance_clock(), VisibleRows(), VisibleRows()) == (0.0, 0), (
        "there is no writer"
    )
    write_for(clock, history, 9)
    assert history.record_read("two", history.advance_clock(), seen, seen) == (0.0, 0), (
        "it is back for eight seconds"
    )
    write_for(clock, history, 9)
    assert history.record_read("two", history.advance_clock(), seen, seen) == (17.0, 18)


def test_who_is_behind_in_the_end_is_named() -> None:
    history = History()
    for _ in range(4):
        write(history)
    moment = history.current_point()
    history.record_read("one", history.advance_clock(), VisibleRows(4), VisibleRows())
    history.record_read("two", history.advance_clock(), VisibleRows(4, frozenset({2})), VisibleRows())
    write(history)
    assert history.count_missing_writes(["one", "two", "three"], moment) == {"two": 1, "three": 4}


def test_a_cluster_that_stops_is_seen_even_in_the_end(clock: Clock) -> None:
    history = History()
    write_for(clock, history, 3)
    clock.now += 59
    assert history.find_violations([1, 2, 3]) == []
    clock.now += 2
    history.begin_write()
    assert history.find_violations([1, 2, 3]) == ["for 61 s nobody could write"]
    write(history)
    assert history.find_violations([1, 2, 3, 5]) == ["for 61 s nobody could write"]


def test_nobody_has_to_write_after_the_end(clock: Clock) -> None:
    history = History()
    write_for(clock, history, 3)
    history.mark_end()
    clock.now += 300
    assert history.find_violations([1, 2, 3]) == []


def test_a_busy_machine_is_no_stuck_cluster(clock: Clock) -> None:
    history = History()
    write_for(clock, history, 15)
    clock.wanting = 4.0
    for _ in range(100):
        clock.now += 1
        history.begin_write()
    assert history.find_violations(range(1, 16)) == []
    assert history.longest_downtime == (25.0, 100.0)
    for _ in range(200):
        clock.now += 1
        history.begin_write()
    assert history.find_violations(range(1, 16)) == ["for 300 s nobody could write"]


def test_the_longest_time_is_the_longest_on_either_clock(clock: Clock) -> None:
    history = History()
    clock.wanting = 4.0
    for _ in range(40):
        clock.now += 1
        history.begin_write()
    write(history)
    clock.wanting = 1.0
    clock.now += 30
    write(history)
    assert history.longest_downtime == (30.0, 40.0)


def test_a_restored_cluster_has_what_was_acknowledged_and_nothing_later() -> None:
    history = History()
    for _ in range(3):
        write(history)
    on_its_way, newest = history.begin_write()
    moment = history.current_point()
    history.acknowledge(on_its_way, "one", ONE, newest)
    later = write(history)

    def wrong(*rows: int) -> list[str]:
        return history.find_restore_violations(rows, moment, moment)

    assert wrong(1, 2, 3) == wrong(1, 2, 3, on_its_way) == []
    assert wrong(1, 3) == ["1 writes acknowledged before are missing, such as 2"]
    assert wrong(1, 2, 3, later) == [f"1 writes are there that were sent after it, such as {later}"]
    assert wrong(1, 2, 2, 3) == ["1 writes appear twice"]
    assert wrong(1, 2, 3, 99) == ["1 rows were never written, such as 99"]
    assert history.find_restore_violations([1, 2, 3, later], moment, history.current_point()) == []
