"""Tests which verdicts earn points, on a fake notebook. `test_items_partial_answers.py` has real ones."""

from types import SimpleNamespace

import pytest

from aurora_lab.course.checking.verdicts import CHECK_CRASHED, REGION_GONE, Verdict
from aurora_lab.grader import items
from support.fakes.script import patch_imports

PASSED = ""
BLOCK = SimpleNamespace(answer=["answer"], after_answer=["after"], below_check=["below"], retry_cells=[])
RETRY_BLOCK = SimpleNamespace(**{**vars(BLOCK), "retry_cells": ["retry"]})
CORE, EXTRA = "91.2", "91.9"


class Notebook:
    """Answers the checks with `verdicts` in turn. The `failing` cells raise, and the `aborting` one hangs."""

    first_unsolved = ""
    given_cell_failed = False
    in_doubt = True
    can_reset = True
    error = ""
    failing = ()
    aborting = ""
    doubts = False
    load_error = "It isn't JSON."

    def __init__(self, *verdicts, **state):
        self.verdicts = list(verdicts)
        self.steps = []
        self.result = {}
        vars(self).update(state)

    def reset_to_solved_state(self, block):
        self.steps.append("reset")
        return self.can_reset and bool(block.answer)

    def judge(self, item):
        return item.try_block(item.block, answered=item.answered)

    def explain_missing_retry(self):
        return ""

    def run_trailing_cells(self, block):
        return items.try_trailing_cells(self, block)

    def prepare_block(self, block):
        return self.run_cells(["given"] * len(block.answer))

    def run_cells(self, cells):
        cells = [getattr(cell, "source", cell) for cell in cells]
        self.steps += cells
        if self.aborting in cells:
            raise items.CellAbortedError("timeout", "It hung.")
        return [cell for cell in cells if cell in self.failing]

    def check_exercise(self, exercise, *, wait=False):
        self.steps.append("wait" if wait else "check")
        self.in_doubt |= self.doubts
        name = self.verdicts.pop(0)
        return Verdict(exercise.id, not name, name, "seen", "expected")

    def grader_error(self):
        return self.error

    def record_result(self, result):
        self.result = result


def grade(notebook, exercise=CORE, kind=items.ExerciseItem, **attributes):
    """Return the reported result, with the item's exception and its type."""
    item = object.__new__(kind)
    item.name = "item"
    item.parent = notebook
    item.config = SimpleNamespace(option=SimpleNamespace(grade_report=None))
    item.exercise = exercise and SimpleNamespace(id=exercise, lesson="91", points=2)
    defaults = {"block": BLOCK, "answered": True, "filled_in": False, "depends_on_earlier": True}
    defaults["is_skipped"] = False
    vars(item).update(defaults | attributes)
    try:
        item.runtest()
    except (items.ExerciseFailedError, items.GraderFailedError) as error:
        return {**notebook.result, "raised": type(error), "exception": error}
    return {**notebook.result, "raised": None}


@pytest.fixture(autouse=True)
def extras(monkeypatch):
    patch_imports(monkeypatch, items, extra_exercise_ids={"91": {EXTRA, "91.8"}}.get)


@pytest.mark.parametrize(
    ("verdict", "state", "options", "name", "is_answered"),
    [
        (PASSED, {}, {}, PASSED, True),
        (PASSED, {"failing": ["given", "answer", "below"]}, {}, PASSED, True),
        (PASSED, {"aborting": "below"}, {}, PASSED, True),
        (PASSED, {"error": "disk full"}, {}, PASSED, True),
        (PASSED, {}, {"answered": False}, PASSED, True),
        (PASSED, {}, {"filled_in": True}, items.BY_CHECKPOINT, True),
        (PASSED, {"failing": ["answer"]}, {"answered": False}, items.NO_ANSWER, False),
        (PASSED, {"aborting": "answer"}, {}, "timeout", True),
        ("wrong", {}, {}, "wrong", True),
        ("wrong", {"error": "disk full"}, {"filled_in": True}, "wrong", True),
        ("wrong", {"error": "disk full"}, {"answered": False}, items.NO_ANSWER, False),
        (CHECK_CRASHED, {"first_unsolved": "91.1"}, {"answered": False}, items.NO_ANSWER, False),
    ],
)
def test_only_the_learners_own_passing_answer_earns_points(verdict, state, options, name, is_answered):
    result = grade(Notebook(verdict, **state), **options)
    expected = {
        "exercise": CORE,
        "kind": "exercise",
        "passed": not name,
        "name": name,
        "points": 0 if name else 2,
        "of": 2,
        "error": "",
        "in_doubt": False,
        "answered": is_answered,
        "raised": items.ExerciseFailedError if name else None,
    }
    assert {key: result[key] for key in expected} == expected
    assert result["seen"]
    assert result["expected"] or not is_answered
    if name:
        assert (result["exception"].verdict.name, result["exception"].failures) == (name, result["cells"])


@pytest.mark.parametrize(
    ("verdict", "state", "options", "error"),
    [
        (CHECK_CRASHED, {}, {}, "seen"),
        (CHECK_CRASHED, {}, {"answered": False}, "seen"),
        (REGION_GONE, {}, {}, "seen"),
        ("wrong", {"error": "disk full"}, {}, "disk full"),
    ],
)
def test_failure_of_the_grader_is_no_grade(verdict, state, options, error):
    result = grade(Notebook(verdict, **state), **options)
    assert (result["raised"], result["error"], str(result["exception"])) == (
        items.GraderFailedError,
        error,
        error,
    )


@pytest.mark.parametrize(
    ("state", "options", "points"),
    [
        ({}, {}, 0),
        ({"first_unsolved": "91.1"}, {}, 2),
        ({"given_cell_failed": True}, {}, 2),
        ({"first_unsolved": "91.1", "can_reset": False}, {}, 0),
        ({"first_unsolved": "91.1"}, {"depends_on_earlier": False}, 0),
        ({"first_unsolved": "91.1"}, {"answered": False}, 0),
    ],
)
def test_answer_gets_a_second_run_if_an_earlier_failure_may_have_broken_it(state, options, points):
    assert grade(Notebook("wrong", PASSED, **state), **options)["points"] == points


@pytest.mark.parametrize(
    ("verdicts", "options", "steps", "cells"),
    [
        ([PASSED], {}, "given answer after wait below", "given after below"),
        (["wrong", PASSED], {}, "given answer after wait retry after wait", "given after after"),
        (["wrong", "wrong"], {"answered": False}, "given answer after check retry after wait", ""),
    ],
)
def test_cells_run_in_order_and_their_errors_are_recorded(verdicts, options, steps, cells):
    notebook = Notebook(*verdicts, failing=["given", "after", "below"], first_unsolved="91.1")
    result = grade(notebook, block=RETRY_BLOCK, **options)
    assert (notebook.steps, result["cells"]) == (steps.split(), cells.split())


@pytest.mark.parametrize(
    ("verdict", "options", "in_doubt"),
    [("wrong", {}, True), (PASSED, {}, False), ("wrong", {"answered": False}, False)],
)
def test_only_a_failure_that_costs_points_can_be_in_doubt(verdict, options, in_doubt):
    assert grade(Notebook(verdict, doubts=True), **options)["in_doubt"] == in_doubt


@pytest.mark.parametrize(
    ("earlier", "exercise", "verdict", "first_unsolved"),
    [
        ("", CORE, PASSED, ""),
        ("", CORE, "wrong", CORE),
        ("91.1", CORE, "wrong", "91.1"),
        ("91.8", CORE, "wrong", CORE),
        ("91.8", EXTRA, "wrong", "91.8"),
    ],
)
def test_core_failure_is_never_blamed_on_an_optional_exercise(earlier, exercise, verdict, first_unsolved):
    notebook = Notebook(verdict, first_unsolved=earlier, can_reset=False)
    grade(notebook, exercise)
    assert notebook.first_unsolved == first_unsolved


@pytest.mark.parametrize(("exercise", "of"), [(CORE, 2), ("", 0)])
def test_unreadable_notebook_earns_nothing_of_the_usual_maximum(exercise, of):
    result = grade(Notebook(), exercise, items.UnreadableNotebookItem)
    fields = [result[key] for key in ("exercise", "kind", "passed", "name", "seen", "points", "of", "cells")]
    assert fields == [exercise, "exercise", False, items.UNREADABLE, Notebook.load_error, 0, of, []]
    assert (result["exception"].verdict.expected, result["exception"].failures) == (result["expected"], [])
    assert result["expected"]


@pytest.mark.parametrize(
    ("mistake", "verdict", "state", "problem"),
    [
        ("typo", "typo", {"failing": ["given", "wrong", "after"]}, None),
        ("typo", "other", {}, "other"),
        ("typo", PASSED, {}, items.WRONG_ANSWER_PASSED),
        ("typo", "typo", {"failing": ["undo"]}, "typo"),
        ("typo", "typo", {"aborting": "wrong"}, "timeout"),
        (items.UNTOUCHED, "other", {}, None),
        (items.UNTOUCHED, PASSED, {}, items.WRONG_ANSWER_PASSED),
        (items.UNTOUCHED, CHECK_CRASHED, {}, CHECK_CRASHED),
    ],
)
def test_known_wrong_answer_must_fail_with_its_mistake_and_is_worth_nothing(mistake, verdict, state, problem):
    wrong = SimpleNamespace(source="wrong", undo="undo" if mistake == "typo" else "")
    notebook = Notebook(verdict, **state)
    result = grade(notebook, kind=items.WrongAnswerItem, mistake=mistake, wrong=wrong)
    assert (result["raised"] and result["exception"].verdict.name) == problem
    assert bool(result["note"]) == bool(problem)
    assert (result["points"], result["of"], result["cells"]) == (0, 0, state.get("failing", []))
    assert (result["kind"], "undo" in notebook.steps) == (
        "wrong" if wrong.undo else items.UNTOUCHED,
        bool(wrong.undo) and problem != "timeout",
    )


@pytest.mark.parametrize(
    ("state", "failures"),
    [({}, []), ({"failing": ["given"]}, ["given"]), ({"aborting": "given"}, ["It hung."])],
)
def test_cells_after_the_last_check_may_fail_but_get_no_result(state, failures):
    notebook = Notebook(**state)
    error = grade(notebook, kind=items.TrailingCellsItem).get("exception")
    assert (notebook.result, error.failures if error else []) == ({}, failures)
    if error:
        assert error.verdict == Verdict("", False, items.CELL_FAILED, failures[0], items.EXPECTED_NO_ERROR)
