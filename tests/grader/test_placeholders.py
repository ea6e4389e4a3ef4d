"""Tests that an untouched answer cell erases no answer, and that an optional one isn't reported as failed."""

import pytest

from aurora_lab.course.formats.answers import CodeCell
from aurora_lab.grader.placeholders import Placeholders
from support.grader.counting_lesson import FILE_NAME, build_lesson, write_course
from support.grader.scripted_grading import ScriptedGrading, grade, solve

BLANK = "answer_2 = ..."


@pytest.fixture
def grading(request, monkeypatch, tmp_path) -> ScriptedGrading:
    return ScriptedGrading(request, monkeypatch, tmp_path)


@pytest.mark.parametrize("below", ["answer-93-1", "check-93-1", "heading-2", "given-2"])
def test_answer_anywhere_above_the_placeholder_counts_in_one_run(grading, below):
    edited = solve(answer_93_2=BLANK)
    edited.add(edited.index(below) + 1, "answer_2 = 1 + 1")
    assert grade(grading, edited) == ([2, 2, 2], 1)


def test_answer_in_an_example_counts_and_is_shown_without_the_placeholder(grading):
    assert grade(grading, solve(given_2="given_2 = 1\nanswer_2 = 2", answer_93_2=BLANK)) == ([2, 2, 2], 1)
    assert grading.report["results"][1]["answer"] == "given_2 = 1\nanswer_2 = 2"


@pytest.mark.parametrize(
    ("above", "blank", "added", "expected"),
    [
        ("a, b = 1, 2", "a, b = ..., ...  # two\nprint(a)", "", "pass  # two\nprint(a)"),
        ("a = 1", 'a = "?"\nb = ...', "\nb = 2", "pass\nb = ...\nb = 2"),
        ("def f(): return 1", "def f(): ...", "", "pass"),
        ("a = 1", 'a = """\n...\n"""', "", "pass"),
        ("a = 1", "a, b = ..., ...", "", None),
        ("a = 1", "a = []", "", None),
        ("a = 1", 'a = {"x": ...}', '\na["x"] = 2', None),
        ("a = 1", "%%bash\na = ...", "", None),
    ],
)
def test_only_a_gap_for_which_there_is_an_answer_is_skipped(above, blank, added, expected):
    placeholders = Placeholders({"93.1": [CodeCell(blank, "answer", "93.1")]})
    placeholders.skip_answered(CodeCell(above, "answer", "93.1"))
    assert placeholders.skip_answered(CodeCell(blank + added, "answer", "93.1")) == (
        expected or blank + added
    )


def test_answer_to_one_exercise_does_not_answer_the_next_one_with_the_same_variable():
    placeholders = Placeholders({name: [CodeCell("a = ...", "answer", name)] for name in ("93.1", "93.2")})
    placeholders.skip_answered(CodeCell("a = 1", "answer", "93.1"))
    placeholders.skip_answered(CodeCell("", "check", "93.1"))
    assert placeholders.skip_answered(CodeCell("a = ...", "answer", "93.2")) == "a = ..."


@pytest.mark.parametrize(
    ("answer", "scratch_below", "name"),
    [
        ("answer_3 = ...", "given-last", "no-answer"),
        ("answer_3 = ...", "heading-3", "no-answer"),
        ("answer_3 = ...", "check-93-3", "no-answer"),
        ("# Later.\nanswer_3 = (...)", "heading-1", "no-answer"),
        ("", "heading-1", "no-answer"),
        ("answer_3 = 0", "heading-1", "miscounted"),
    ],
)
def test_optional_exercise_fails_only_if_it_was_tried(grading, answer, scratch_below, name):
    write_course(grading.course, extras=["93.3"])
    edited = solve(answer_93_3=answer)
    edited.add(edited.index(scratch_below) + 1, "mine = 1")
    grade(grading, edited)
    third = grading.report["results"][2]
    is_tried = name != "no-answer"
    assert (third["name"], third["answered"], bool(third["expected"])) == (name, is_tried, is_tried)
    assert bool(grading.failures) == is_tried


@pytest.mark.parametrize(
    ("blank", "above"),
    [
        ("answer_2 = 0", "answer_2 = 2"),
        ("numbers = [1]\nanswer_2 = sum(numbers)", "numbers = [1, 1]\nanswer_2 = sum(numbers)"),
        ("# Define it.\nanswer_2 = count()", "def count(): return 2"),
        ("assert 'answer_2' not in globals()", "globals().update(answer_2=2)"),
    ],
    ids=["default", "copied and fixed", "needed", "fails"],
)
@pytest.mark.parametrize("below", ["heading-2", "given-2"])
def test_untouched_script_runs_only_where_it_does_no_harm(grading, blank, above, below):
    (grading.course / "lessons" / FILE_NAME).write_text(build_lesson({"answer-93-2": blank}))
    edited = solve(answer_93_2=blank)
    edited.add(edited.index(below) + 1, above)
    assert grade(grading, edited)[0] == [2, 2, 2]


def test_error_of_an_untouched_script_does_not_cost_an_answer_below_the_previous_check(grading):
    (grading.course / "lessons" / FILE_NAME).write_text(build_lesson({"answer-93-2": "1 / 0"}))
    edited = solve(answer_93_2="1 / 0")
    edited.add(edited.index("check-93-1") + 1, "answer_2 = 2")
    assert grade(grading, edited) == ([2, 2, 2], 1)


def test_untouched_cell_of_an_earlier_exercise_costs_no_further_run(grading):
    edited = solve(answer_93_2=BLANK, answer_93_3="answer_3 = 0")
    edited.add(edited.index("answer-93-2") + 1, "answer_2 = 2")
    assert grade(grading, edited) == ([2, 2, 0], 1)
