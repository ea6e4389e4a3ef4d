"""Tests that an exercise earns its points if the notebook passes it as written, or rebuilt from its marks."""

import pytest

from support.grader.counting_lesson import SOLUTIONS
from support.grader.scripted_grading import ScriptedGrading, grade, solve

FIRST, SECOND, THIRD = SOLUTIONS.values()


@pytest.fixture
def grading(request, monkeypatch, tmp_path) -> ScriptedGrading:
    return ScriptedGrading(request, monkeypatch, tmp_path)


def test_pasted_answer_cell_answers_the_exercise_in_which_it_stands(grading):
    edited = solve(answer_93_3="answer_3 = ...")
    edited.paste(edited.index("answer-93-1"), edited.index("check-93-3"), f"answer_1 = 0\n{THIRD}")
    assert grade(grading, edited) == ([2, 2, 2], 1)


def test_rewritten_duplicate_of_an_example_is_an_answer_even_if_it_is_wrong(grading):
    edited = solve(answer_93_2="# Your answer goes here.")
    edited.paste(index := edited.index("given-2"), index + 1, "answer_2 = 5")
    assert grade(grading, edited)[0] == [2, 0, 2]
    second = grading.report["results"][1]
    assert (second["seen"], second["answer"].startswith("answer_2 = 5")) == ("It is 5.", True)


@pytest.mark.parametrize("pair", [("given-2", "answer-93-2"), ("answer-93-2", "check-93-2")])
@pytest.mark.parametrize("step", [1, -1])
def test_merged_cell_runs_once_whichever_mark_it_has(grading, pair, step):
    edited = solve()
    edited.merge(*map(edited.index, pair[::step]))
    assert grade(grading, edited) == ([2, 2, 2], 1)
    assert ("".join(grading.cells).count("given_2 = 1"), "".join(grading.cells).count(SECOND)) == (1, 1)


def test_broken_given_cell_costs_a_second_run_but_no_points(grading):
    edited = solve(given_2="given_2 = 1\ngiven_1 = 7", answer_93_2="answer_2 = given_1 + 1")
    assert grade(grading, edited)[0] == [2, 2, 2]


def test_cells_in_reverse_order_keep_their_points(grading):
    edited = solve(answer_93_2="answer_2 = answer_1 + given_2")
    edited.cells.reverse()
    assert grade(grading, edited)[0] == [2, 2, 2]


def test_fix_further_down_is_checked_where_the_learner_checked_it(grading):
    edited = solve(answer_93_1="answer_1 = 0")
    edited.add(len(edited.cells), 'answer_1 = len(str(finished))\nlab.check("93.1")')
    assert grade(grading, edited) == ([2, 2, 2], 1)


def test_fix_further_down_counts_although_a_retry_came_between(grading):
    edited = solve(answer_93_1="answer_1 = 0", answer_93_2="answer_2 = answer_1 + 1")
    edited.add(len(edited.cells), 'answer_1 = globals().get("answer_3", 0) - 2\nlab.check("93.1")')
    assert grade(grading, edited)[0] == [2, 2, 2]


def test_solution_that_a_retry_has_run_passes_no_later_check_of_its_exercise(grading):
    edited = solve(answer_93_1="answer_1 = 0", answer_93_2="answer_2 = answer_1 + 1")
    edited.add(edited.index("check-93-2"), 'lab.check("93.1")')
    edited.add(len(edited.cells), 'lab.check("93.1")')
    assert grade(grading, edited)[0] == [0, 2, 2]


def test_answer_that_passes_only_in_the_learners_own_region_is_not_lost_to_a_retry(grading):
    edited = solve(
        answer_93_1="answer_1 = 0\nglobals()['mine'] = 3",
        answer_93_2="answer_2 = 0",
        answer_93_3="answer_3 = mine",
    )
    assert grade(grading, edited) == ([0, 0, 2], 4)


def test_unknown_edition_is_named_beside_a_failure(grading):
    edited = solve(answer_93_3="answer_3 = 0")
    edited.notebook.metadata["aurora_lab"]["edition"] = "93-newer"
    assert grade(grading, edited)[0] == [2, 2, 0]
    assert ["(93-newer)" in result["note"] for result in grading.report["results"]] == [False, False, True]


def test_timeout_names_the_cell_and_its_last_output(grading):
    (result,) = grading.grade("# Delete it.\nprint('It is protected.')\nhang()")
    assert result["seen"] == (
        "The answer cell that begins with `print('It is protected.')` was not done after 30 seconds and was stopped. "
        "Its last output was: It is protected."
    )
