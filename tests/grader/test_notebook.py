"""Tests how a submission's cells are run, retried and reported, with a fake kernel and region."""

import shutil

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.region_view import RegionGoneError
from aurora_lab.grader.proof import ProofCollector
from support.grader.counting_lesson import SOLUTIONS, write_course
from support.grader.scripted_grading import RESTORE_CELL, ScriptedGrading

FIRST, SECOND, THIRD = SOLUTIONS.values()
PREDICTION = 'lab.predict("93.1", "?")'
CHECKS = [f'lab.check("93.{number}")' for number in (1, 2, 3)]
NEEDS_FIRST = "answer_2 = answer_1 + 1"


@pytest.fixture
def grading(request, monkeypatch, tmp_path) -> ScriptedGrading:
    return ScriptedGrading(request, monkeypatch, tmp_path)


def select(result: dict, *fields: str) -> tuple:
    return tuple(result[field] for field in fields)


def test_report_has_each_verdict_with_the_answer_and_its_output(grading):
    results = grading.grade(f"{FIRST}\nprint('one')", "answer_2 = 5\n1 / 0", "answer_3 = ...")
    common = {"notebook": str(grading.path), "lesson": "93", "core": (), "kind": "exercise", "of": 2}
    common |= {"in_doubt": False, "error": "", "explanation": "", "expected": "", "cells": [], "points": 0}
    common |= {"note": ""}
    assert results == [
        common
        | {"item": "93.1 Count", "exercise": "93.1", "passed": True, "name": "", "seen": "Counted."}
        | {"points": 2, "answered": True, "answer": f"{FIRST}\nprint('one')"}
        | {"printed": "one"},
        common
        | {"item": "93.2 Count", "exercise": "93.2", "passed": False, "name": "miscounted"}
        | {"seen": "It is 5.", "expected": "It is 2.", "answered": True, "answer": "answer_2 = 5\n1 / 0"}
        | {"cells": ["the answer cell: ZeroDivisionError: division by zero"]}
        | {"printed": "ZeroDivisionError: division by zero"},
        common
        | {"item": "93.3 Count", "exercise": "93.3", "passed": False, "name": "no-answer"}
        | {"seen": "Not answered.", "answered": False},
    ]
    assert grading.report["sandbox"] == "(auto) in a test"
    assert grading.failures["93.2 Count"].splitlines() == [
        "93.2 Count: miscounted",
        "  seen:     It is 5.",
        "  expected: It is 2.",
        "  the answer cell: ZeroDivisionError: division by zero",
    ]


def test_solved_lesson_runs_each_cell_once_in_one_region(grading):
    grading.grade(FIRST, SECOND, THIRD, grade_until="")
    assert grading.cells == [
        *("given_1 = 1", PREDICTION, FIRST, CHECKS[0]),
        *("given_2 = 1", SECOND, CHECKS[1]),
        *("given_3 = 1", THIRD, CHECKS[2], "finished = 1"),
    ]
    assert (grading.scales, grading.failures) == ([100], {})


@pytest.mark.parametrize(
    ("settings", "patience", "seconds"),
    [("", 1, [30, 45, 30]), ("", 2, [60, 90, 60]), ("CELL_SECONDS = 50", 1, [50, 50, 50])],
)
def test_longer_timeout_of_an_exercise_applies_only_to_its_own_cells(grading, settings, patience, seconds):
    write_course(grading.course, settings)
    grading.grade(FIRST, SECOND, THIRD, grade_patience=patience)
    assert [grading.timeouts[answer] for answer in (FIRST, SECOND, THIRD)] == seconds


def test_lesson_can_slow_the_clock_and_extend_the_timeout(grading):
    write_course(grading.course, "MAX_SCALE = 10\nTERRAFORM = True")
    grading.grade(FIRST)
    assert (grading.scales, grading.report["time_factor"]) == ([10], 4)


@pytest.mark.parametrize(
    ("answer", "name", "seen"),
    [
        ("die()", "kernel-died", "The kernel died in the answer cell. It was killed."),
        ("flood()", "too-loud", "The answer cell produced too much output. It printed a lot."),
        (
            "forge()",
            "kernel-died",
            "The kernel died in the answer cell. The kernel sent malformed messages (KeyError: 'msg_type').",
        ),
    ],
)
def test_lost_kernel_is_replaced_and_gets_the_given_cells_again(grading, answer, name, seen):
    write_course(grading.course, "BEGIN = 'begun = 1'")
    first, second = grading.grade(answer, SECOND)
    assert select(first, "name", "seen", "error", "in_doubt") == (name, seen, "", False)
    assert second["points"] == 2
    assert grading.cells == [
        *("begun = 1", "given_1 = 1", PREDICTION, answer),
        *("given_1 = 1", "given_2 = 1", SECOND, CHECKS[1]),
    ]


@pytest.mark.parametrize(
    ("answer", "patience", "in_doubt"),
    [
        ("hang()", 1, True),
        ("hang()", 2, False),
        ("hang(busy=True)", 2, True),
        ("hang(cpu_bound=True, busy=True)", 1, False),
    ],
)
def test_timeout_is_in_doubt_only_if_more_time_could_help(grading, answer, patience, in_doubt):
    (result,) = grading.grade(answer, grade_patience=patience)
    seen = f"The answer cell that begins with `{answer}` was not done after {30 * patience} seconds and was stopped."
    assert select(result, "name", "seen", "in_doubt", "error") == ("too-slow", seen, in_doubt, "")


@pytest.mark.parametrize(
    ("error", "patience", "in_doubt"),
    [
        ("TimeoutError()", 1, True),
        ("OSError('Max attempts exceeded')", 1, True),
        ("OSError('timed out')", 2, False),
        ("OSError('refused')", 1, False),
    ],
)
def test_error_that_a_slow_machine_may_cause_is_in_doubt_at_first(grading, error, patience, in_doubt):
    (result,) = grading.grade(f"raise {error}", grade_patience=patience)
    assert select(result, "points", "in_doubt") == (0, in_doubt)


@pytest.mark.parametrize(("patience", "in_doubt"), [(1, True), (2, False)])
def test_failure_during_an_unfinished_operation_is_in_doubt_at_first(grading, patience, in_doubt):
    grading.clusters.append({"id": "shop", "status": "creating", "instances": []})
    (result,) = grading.grade("answer_1 = 0", grade_patience=patience)
    assert select(result, "name", "in_doubt") == ("miscounted", in_doubt)
    assert grading.clock.now == pytest.approx(20 * patience, abs=2)


def test_next_cell_waits_for_the_operations_that_an_answer_has_started(grading):
    grading.clusters.append({"id": "shop", "status": "creating", "instances": []})
    grading.grade(FIRST)
    assert grading.clock.now == 0
    grading.grade(FIRST, SECOND)
    assert grading.clock.now == 20


def test_region_that_a_check_finds_gone_is_the_graders_failure_even_on_a_retry(grading):
    answer = "from aurora_lab.course.region_view import RegionGoneError\nanswer_1 = RegionGoneError('Gone.')"
    (result,) = grading.grade(answer, grade_patience=2)
    assert select(result, "error", "in_doubt") == ("Gone.", True)
    assert grading.failures == {"93.1 Count": "93.1 Count: not graded. Gone."}


@pytest.mark.parametrize(
    ("problems", "error", "in_doubt"),
    [
        (["The disk is full.", "Another."], "The disk is full.", False),
        (RegionGoneError("gone"), "The grader's region has stopped responding.", True),
    ],
)
def test_problem_of_the_region_is_not_blamed_on_the_answer(grading, problems, error, in_doubt):
    grading.problems = problems
    (result,) = grading.grade("answer_1 = 0")
    assert select(result, "error", "in_doubt") == (error, in_doubt)


def test_kernel_that_cannot_start_is_the_graders_failure(grading):
    grading.can_start_kernel = False
    (result,) = grading.grade(FIRST)
    message = "No kernel could be started. It was killed."
    assert select(result, "name", "seen", "error", "in_doubt") == ("kernel-died", message, message, True)


def test_failed_setup_cell_is_the_graders_failure(grading):
    write_course(grading.course, "BEGIN = 'raise OSError(7)'")
    (result,) = grading.grade(FIRST)
    assert select(result, "name", "seen", "error", "in_doubt") == (
        "not-begun",
        "The lesson's setup cell failed: the given cell: OSError: 7",
        "One of the lesson's own cells failed: OSError: 7",
        True,
    )


@pytest.mark.parametrize(
    ("prediction", "error"),
    [("", "The kernel died in the given cell. It was killed."), ("mine = 1", "")],
)
def test_given_cell_is_the_graders_fault_only_before_learner_code_has_run(grading, prediction, error):
    lesson = grading.course / "lessons" / grading.path.name
    notebook = notebooks.read(lesson)
    added = notebooks.new_code_cell("die()", "added")
    added.metadata["aurora_lab"] = {"id": "added", "role": "given"}
    notebook.cells.insert(3, added)
    lesson.write_text(notebooks.dumps(notebook), encoding="utf-8")
    (result,) = grading.grade(FIRST, prediction=prediction)
    assert select(result, "name", "error") == ("kernel-died", error)


def test_answer_that_needs_an_unsolved_exercise_is_retried_from_the_solved_lesson(grading):
    results = grading.grade("answer_1 = 0", NEEDS_FIRST, THIRD)
    assert [result["points"] for result in results] == [0, 2, 2]
    assert grading.cells[7:] == [
        *("given_1 = 1", FIRST, CHECKS[0], RESTORE_CELL),
        *("given_2 = 1", NEEDS_FIRST, CHECKS[1]),
        *("given_3 = 1", THIRD, CHECKS[2]),
    ]
    assert select(results[1], "answer", "cells") == (NEEDS_FIRST, [])
    assert (grading.timeouts[FIRST], grading.timeouts[NEEDS_FIRST], len(grading.scales)) == (120, 45, 2)


def test_kernel_that_dies_after_a_retry_gets_the_given_cells_of_the_earlier_exercises(grading):
    grading.grade("answer_1 = 0", "die()", THIRD)
    assert grading.cells[-6:] == ["die()", "given_1 = 1", "given_2 = 1", "given_3 = 1", THIRD, CHECKS[2]]


def test_given_cell_that_an_earlier_right_answer_has_broken_causes_a_retry(grading):
    write_course(grading.course, cells={"given-2": "given_2 = given_1"})
    results = grading.grade(f"{FIRST}\ndel given_1", "answer_2 = given_2 + 1")
    assert [result["points"] for result in results] == [2, 2]


@pytest.mark.parametrize(
    ("solution", "error"),
    [
        ("answer_1 = 9", "The course's own solution of 93.1 failed: It is 9."),
        ("die()", "The kernel died in the solved cell. It was killed."),
    ],
)
def test_solution_that_fails_in_a_retry_is_the_graders_failure(grading, solution, error):
    write_course(grading.course, cells={"answer-93-1": solution})
    result = grading.grade("answer_1 = 0", NEEDS_FIRST)[1]
    assert select(result, "points", "error", "answer") == (0, error, NEEDS_FIRST)
    assert result["in_doubt"] == (solution != "die()")


def test_course_without_solutions_has_no_retry_and_says_so(grading):
    shutil.rmtree(grading.course / "solutions")
    first, second = grading.grade("answer_1 = 0", NEEDS_FIRST)
    assert (second["name"], second["error"], len(grading.scales)) == ("miscounted", "", 1)
    assert (first["note"], "(93.1)" in second["note"], "solutions/" in second["note"]) == ("", True, True)


@pytest.mark.parametrize(
    ("settings", "patience", "seconds", "points"),
    [("", 1, 380, 2), ("", 1, 400, 0), ("", 2, 700, 2), ("TERRAFORM = True", 1, 1500, 2)],
)
def test_retry_is_possible_only_early_in_the_grading(
    grading, monkeypatch, *, settings, patience, seconds, points
):
    write_course(grading.course, settings)
    monkeypatch.setattr("builtins.pass_time", grading.clock.sleep, raising=False)
    results = grading.grade(f"answer_1 = 0\npass_time({seconds})", NEEDS_FIRST, grade_patience=patience)
    assert (results[1]["points"], "taken too long" in results[1]["note"]) == (points, not points)


def test_unreadable_notebook_gets_no_region_and_no_points_for_any_exercise(grading):
    grading.path.write_text("{")
    results = grading.run(grade_lesson="93")
    assert [select(result, "item", "name", "points", "of") for result in results] == [
        (f"93.{number} Count", "not-a-notebook", 0, 2) for number in (1, 2, 3)
    ]
    assert results[0]["seen"].startswith("93_counting.ipynb is not a notebook")
    assert grading.scales == []


def test_notebook_of_no_lesson_gets_one_result_that_says_what_to_do(grading):
    grading.path = grading.path.with_name("mine.ipynb")
    grading.path.write_text(notebooks.dumps(notebooks.new_notebook()))
    (result,) = grading.run()
    assert select(result, "item", "lesson", "exercise", "of") == ("mine", "unknown", "", 0)
    assert result["seen"].startswith("The lesson of mine.ipynb can't be detected.")


def test_broken_checks_are_named_as_the_cause(grading):
    write_course(grading.course, "raise OSError('broken checks')")
    (result,) = grading.grade(FIRST)
    assert "broken checks" in result["seen"]


def test_proof_runs_wrong_answers_as_the_answer_cell_so_that_they_are_undone(grading):
    results = grading.grade(FIRST, collector=ProofCollector, prove=True)
    assert [select(result, "item", "kind", "name") for result in results] == [
        ("93.1 untouched", "untouched", "miscounted"),
        ("93.1 wrong: miscounted", "wrong", "miscounted"),
        ("93.1 Count", "exercise", ""),
    ]
    assert [(cell, name) for cell, name in zip(grading.cells, grading.cell_ids, strict=True) if name] == [
        ("given_1 = 1", "given-1"),
        *((answer, "answer-93-1") for answer in ("answer_1 = ...", "answer_1 = 0", FIRST)),
    ]
    assert grading.undo_notebooks == [grading.path.read_text()]
    assert grading.failures == {}
