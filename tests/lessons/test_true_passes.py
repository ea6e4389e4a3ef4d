"""Tests that a check passes only for what the answer cell does now, as in grading."""

import re
import time

import pytest

from aurora_lab.common.home_layout import inspect_home
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.kernel.rerun.decision import FOLLOW_UP_SECONDS
from aurora_lab.course.places import find_places
from aurora_lab.course.records.progress import ProgressLog
from support.course.learner_kernel import start_learner_kernel

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(600),
]


def test_neither_a_replay_nor_two_half_answers_pass_an_exercise():
    halves = load_lesson(find_places().checks_path("05"))["05.6"].wrong
    with start_learner_kernel("05") as kernel:
        kernel.solve_up_to("05.1")
        assert "05.6 is set up" in kernel.run('lab.set_up("05.6")').text
        time.sleep(FOLLOW_UP_SECONDS)  # Cells that follow each other at once, from the top, are Run All.
        assert kernel.answer("05.4", "print('readers')").error == "CellNotRunError"
        assert "but the lab did it for you" in kernel.check("05.4")
        for mistake in ("not-the-reader-endpoint", "not-the-cluster-endpoint"):
            kernel.answer("05.6", halves[mistake].source)
            assert "not yet" in kernel.check("05.6")
        kernel.answer("05.6")
        kernel.check("05.6")
        assert inspect_home(kernel.region.home.folder).others == []

        assert "A setup has solved this exercise" in kernel.answer("05.4", "print('readers')").text
        kernel.answer("05.4", "print('readers')")
        assert "not yet" in kernel.check("05.4")
        kernel.answer("05.4")
        kernel.check("05.4")
        assert set(ProgressLog(kernel.region.home).solved_exercises()) == {"05.4", "05.6"}


def test_lesson_is_done_from_the_top_after_its_last_exercise_was_set_up():
    with start_learner_kernel("00") as kernel:
        kernel.solve_up_to("00.1")
        kernel.run('lab.set_up("00.6")')
        kernel.answer("00.6")
        assert ": passed" in kernel.check("00.6")
        assert 'lab.set_up("00.2")' in kernel.check("00.2")
        assert "The lab can't go back to 00.2" in kernel.answer("00.2").text
        assert not kernel.answer("00.2").error
        kernel.check("00.2")
        assert set(ProgressLog(kernel.region.home).solved_exercises()) == {"00.2", "00.6"}


def test_setup_removes_the_rds_instances_of_an_earlier_one():
    with start_learner_kernel("02") as kernel:
        kernel.solve_up_to("02.1")
        kernel.run('lab.set_up("02.3", delete_clusters=True)')
        kernel.answer("02.1", 'standby = describe_instance("rds-shop")["SecondaryAvailabilityZone"]')
        kernel.check("02.1")
        assert not ProgressLog(kernel.region.home).solved_exercises()
        assert "`rds-copy` and `rds-shop`" in kernel.run('lab.set_up("02.1")').text
        kernel.run('lab.set_up("02.1", delete_clusters=True)')
        assert not kernel.answer("02.1").error
        kernel.check("02.1")
        assert set(ProgressLog(kernel.region.home).solved_exercises()) == {"02.1"}


def test_retry_that_raises_after_a_lost_reply_fails_wherever_the_outages_fall():
    answer = """
stored = set()
def report(number):
    while number not in stored:
        try:
            with psycopg.connect(host=WRITER, autocommit=True, connect_timeout=5) as session:
                session.execute("insert into report values (%s, %s)", [number, number % 8])
            stored.add(number)
        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction):
            time.sleep(0.05)
fleet.run_outage_test(report)
"""
    with start_learner_kernel("13") as kernel:
        kernel.solve_up_to("13.5")
        assert "duplicate key" in kernel.answer("13.5", answer).text
        assert "raised an error" in kernel.check("13.5")


def test_card_of_the_unused_index_counts_no_writes_of_an_undo():
    wrong = load_lesson(find_places().checks_path("09"))["09.4"].wrong
    with start_learner_kernel("09") as kernel:
        kernel.solve_up_to("09.4")
        kernel.answer("09.4", "with_index = meter.execute(ADD_PARCELS)\nwithout_index = ...")
        assert "nothing in the variable `without_index`" in kernel.check("09.4")
        kernel.answer("09.4", wrong["the-wrong-one"].source)
        assert "not yet" in kernel.check("09.4")
        kernel.answer("09.4")
        card = " ".join(kernel.check("09.4").split())
        assert ": passed" in card
        with_index, without_index = map(int, re.findall(r"(\d+) log writes", card))
        # Full-page images after the undo's checkpoint would make it seven times as many.
        assert without_index <= with_index < 3 * without_index
