"""Tests which exercise is blamed for work that was done outside the notebook."""

import pytest

from aurora_lab.common.changes import UNREADABLE, Change, Preview, Verb
from aurora_lab.common.home import Home
from aurora_lab.course.kernel.outside_work import find_outside_work
from aurora_lab.course.kernel.rerun.savepoint_client import SavepointClient
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.run_journal import CellRun, write_journal

WRITER, READER = (Change(Verb.CREATED, "instance", name) for name in ("library-1", "library-3"))


@pytest.fixture
def find(tmp_path, monkeypatch):
    def run_answers(sources, losses_by_savepoint):
        runs = [
            CellRun("", "answer", f"05.{n}", source, str(n), period=["0", "1"])
            for n, source in enumerate(sources, 1)
        ]
        write_journal(Home(tmp_path), "05", runs)
        monkeypatch.setattr(
            SavepointClient, "preview", lambda _, ids: Preview(losses=losses_by_savepoint[ids[0]])
        )
        return find_outside_work(Home(tmp_path), runs[-1].exercise)

    return run_answers


def test_work_before_the_answer_counts_unless_the_previous_pass_saw_it(find):
    assert find(["a"], {"1": (WRITER,)}) == [WRITER]
    assert find(["a", "b"], {"1": (WRITER, READER)}) == [READER]


def test_only_work_since_the_answer_counts_if_the_previous_pass_is_unknown(find):
    assert find(["a", "b"], {"1": (WRITER, READER), "2": (READER,)}) == [READER]


def test_work_of_an_exercise_that_was_solved_in_no_known_cell_is_not_the_next_ones(find, tmp_path):
    record = LessonRecord(Home(tmp_path), "05")
    assert find(["a"], {"1": ()}) == []
    record.record_pass("05.7")
    assert find(["a", "b"], {"1": (WRITER,), "2": ()}) == []


def test_blank_answer_is_left_to_the_page(find):
    assert find(["%%bash\n# Your answer goes here."], {"1": (WRITER,)}) == []


def test_database_that_is_down_is_not_blamed_for_writes_that_it_may_have_had(find):
    possible = Change(Verb.WRITTEN, "instance", "rds-shop", other_noun=UNREADABLE)
    assert find(["a"], {"1": (possible, WRITER)}) == [WRITER]
