"""Tests that a cell costs at most its own exercise, and that the feedback names the cell which did the damage."""

import shutil

import pytest

from support.grader.counting_lesson import write_course
from support.grader.scripted_grading import ScriptedGrading, grade, solve

NEEDS_GIVEN = "answer_3 = given_1 + 2"
DAMAGE = "given_1 = 7"


@pytest.fixture
def grading(request, monkeypatch, tmp_path) -> ScriptedGrading:
    return ScriptedGrading(request, monkeypatch, tmp_path)


def notes(grading):
    return [result["note"] for result in grading.report["results"]]


@pytest.mark.parametrize("below", ["given-1", "check-93-1", "heading-2", "check-93-2", "heading-3"])
def test_scratch_cell_costs_nothing_and_is_named_among_harmless_ones(grading, below):
    edited = solve(answer_93_1="answer_1 = 2 - 1", answer_93_3=NEEDS_GIVEN)
    edited.add(edited.index("check-93-1") + 1, "harmless = 1")
    edited.add(edited.index("heading-3") + 1, "harmless = 2")
    edited.add(edited.index(below) + 1, f"# Try this.\n{DAMAGE}")
    assert grade(grading, edited)[0] == [2, 2, 2]
    first, second, third = notes(grading)
    assert (first, second) == ("", "")
    assert third.startswith(f"This answer failed after your cell that begins with `{DAMAGE}`,")


def test_earlier_answer_that_passes_but_does_damage_is_named(grading):
    edited = solve(
        answer_93_1=f"answer_1 = 1\n{DAMAGE}", answer_93_2="answer_2 = 1 + 1", answer_93_3=NEEDS_GIVEN
    )
    assert grade(grading, edited)[0] == [2, 2, 2]
    assert notes(grading)[2].startswith("This answer failed after your answer to 93.1,")


def test_cell_that_breaks_a_given_cell_is_named(grading):
    write_course(grading.course, cells={"given-2": "given_2 = given_1"})
    edited = solve(given_2="given_2 = given_1", answer_93_2="answer_2 = given_2 + 1")
    edited.add(edited.index("check-93-1") + 1, "del given_1")
    assert grade(grading, edited)[0] == [2, 2, 2]
    assert "`del given_1`" in notes(grading)[1]


@pytest.mark.parametrize("scratch", ["die()", "hang()", "flood()"])
def test_scratch_cell_that_is_stopped_does_not_cost_the_answer_below_it(grading, scratch):
    edited = solve()
    edited.add(edited.index("heading-2") + 1, scratch)
    assert grade(grading, edited)[0] == [2, 2, 2]
    assert f"`{scratch}`" in notes(grading)[1]


def test_answer_keeps_the_scratch_cell_that_it_needs(grading):
    edited = solve(answer_93_3="answer_3 = given_1 + mine")
    edited.add(edited.index("check-93-1") + 1, DAMAGE)
    edited.add(edited.index("heading-3") + 1, "globals()['mine'] = 2")
    assert grade(grading, edited)[0] == [2, 2, 2]


def test_wrong_answer_keeps_its_verdict_and_takes_one_more_run(grading):
    edited = solve(answer_93_3="answer_3 = given_1")
    edited.add(edited.index("check-93-1") + 1, DAMAGE)
    assert grade(grading, edited) == ([2, 2, 0], 2)
    assert (grading.report["results"][2]["seen"], notes(grading)) == ("It is 7.", ["", "", ""])


def test_wrong_answer_after_the_courses_own_solutions_takes_no_more_runs(grading):
    assert grade(grading, solve(answer_93_3="answer_3 = 0")) == ([2, 2, 0], 1)


def test_no_cell_is_named_if_the_failure_does_not_repeat(grading, monkeypatch):
    monkeypatch.setattr("builtins.tries", iter([0, 3, 3, 3]), raising=False)
    edited = solve(answer_93_3="answer_3 = next(tries)")
    edited.add(edited.index("check-93-1") + 1, "harmless = 1")
    assert grade(grading, edited)[0] == [2, 2, 2]
    assert notes(grading)[2].startswith("This answer failed at first,")


def test_course_without_solutions_has_no_proper_start(grading):
    shutil.rmtree(grading.course / "solutions")
    edited = solve(answer_93_3=NEEDS_GIVEN)
    edited.add(edited.index("check-93-1") + 1, DAMAGE)
    assert grade(grading, edited) == ([2, 2, 0], 1)


def test_scratch_cell_below_a_pass_is_no_part_of_that_answer_and_has_its_own_error(grading):
    edited = solve()
    edited.add(edited.index("check-93-1") + 1, "1 / 0")
    grade(grading, edited)
    first = grading.report["results"][0]
    assert first["answer"] == "answer_1 = 1"
    assert first["cells"] == ["the cell that begins with `1 / 0`: ZeroDivisionError: division by zero"]


def test_cell_right_above_the_answer_that_kills_the_kernel_costs_nothing(grading):
    edited = solve()
    edited.add(edited.index("answer-93-3"), "die()")
    assert grade(grading, edited)[0] == [2, 2, 2]
    assert notes(grading)[2].startswith("This answer failed after your cell that begins with `die()`,")


def test_answer_that_was_not_tried_for_lack_of_runs_says_so(grading, monkeypatch):
    monkeypatch.setattr("aurora_lab.grader.runs.MAX_PROPER_START_RUNS", 0)
    edited = solve(answer_93_3=NEEDS_GIVEN)
    edited.add(edited.index("heading-3") + 1, DAMAGE)
    assert grade(grading, edited)[0] == [2, 2, 0]
    assert "didn't try it without that cell" in notes(grading)[2]
