"""Tests which cell's error belongs on an exercise's card."""

from types import SimpleNamespace

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.cell_log import CellLog
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
from aurora_lab.course.places import find_places

NOTEBOOK = find_places().notebook_path("04")
GIVEN = next(cell.id for cell in notebooks.read(NOTEBOOK).cells if cell.cell_type == "code")


@pytest.fixture
def log():
    return CellLog()


def run(log, cell_id, error=None, source="x = 1"):
    cells = LessonCells(NOTEBOOK)
    runner = SimpleNamespace(before_cell=None, cells=cells, current_cell=cells.cells.get(cell_id))
    shell = SimpleNamespace(ast_transformers=[runner])
    info = SimpleNamespace(raw_cell=source)
    log.after_cell(shell, SimpleNamespace(info=info, error_before_exec=None, error_in_exec=error))


def test_answers_error_stays_on_its_own_card_until_another_attempt(log):
    run(log, "answer-04-1", KeyError(1))
    run(log, GIVEN)
    run(log, "added", source="lab.map()")
    assert "`KeyError`" in dict(log.failure_rows("04.1"))["Your answer"]
    assert log.failure_rows("04.2") == []
    run(log, "added")
    assert log.failure_rows("04.1") == []
    run(log, "added", type("CellNotRunError", (Exception,), {})())
    assert list(dict(log.failure_rows("04.1"))) == ["Your last cell"]


def test_learners_own_cell_may_have_done_the_outside_work(log):
    run(log, "added")
    run(log, "answer-04-1")
    assert not log.is_answer_only_work("04.1")
    log.record_check("04.1", passed=True)
    assert not log.is_answer_only_work("04.1")
    run(log, "prediction-04-2", source='# Your answer goes here.\nchoice = "a"\nlab.predict("04.2", choice)')
    run(log, "answer-04-2")
    assert log.is_answer_only_work("04.2")


@pytest.mark.parametrize(("error", "is_insufficient"), [(None, True), (ValueError(), False)])
def test_only_an_answer_that_ran_to_its_end_is_known_to_be_insufficient(log, error, is_insufficient):
    run(log, "answer-04-1", error)
    assert not log.was_answer_insufficient("04.1")
    log.record_check("04.1", passed=False)
    assert log.was_answer_insufficient("04.1") == is_insufficient


@pytest.mark.parametrize(("next_check", "passed"), [("04.1", True), ("04.2", False)])
def test_fault_of_a_given_cell_is_intended_until_its_exercise_is_over(log, next_check, passed):
    log.record_fault("az", "us-west-2a")
    run(log, GIVEN)
    log.record_fault("az", "us-west-2b")
    run(log, "added")
    log.record_check("04.1", passed=False)
    assert log.intended_faults() == {("az", "us-west-2a")}
    log.record_check(next_check, passed=passed)
    assert log.intended_faults() == set()
