"""Tests how a submission's answers are merged into the original lesson for grading."""

import copy
import random
from typing import Any

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock, merge_answers
from aurora_lab.course.places import find_places
from aurora_lab.grader.missing_definitions import add_missing_definitions
from support.course.cell_edits import EditedNotebook

EXPECTED_ORDER = ["setup", "choice 1", "mine 1", "check 1", "look", "mine 2", "between", "check 2", "the end"]

PLACES = find_places()


def make_cell(role: str, exercise: str, source: str, name: str = "") -> Any:
    name = name or f"{role}-{exercise.replace('.', '-')}"
    cell = notebooks.new_code_cell(source, name)
    cell.metadata["aurora_lab"] = {"role": role, "id": name, **({"exercise": exercise} if exercise else {})}
    return cell


def make_lesson() -> Any:
    notebook = notebooks.new_notebook()
    notebook.cells = [
        make_cell("given", "", "setup", "cell-1"),
        make_cell("prediction", "99.1", "choice 1"),
        make_cell("answer", "99.1", "stub 1"),
        make_cell("check", "99.1", "check 1"),
        notebooks.new_markdown_cell("Words.\n\n## 2 · The second part", "words"),
        make_cell("given", "", "look", "cell-2"),
        make_cell("answer", "99.2", "stub 2"),
        make_cell("given", "", "between", "cell-3"),
        make_cell("check", "99.2", "check 2"),
        make_cell("given", "", "the end", "cell-4"),
    ]
    return notebook


def make_submission() -> Any:
    notebook = copy.deepcopy(make_lesson())
    notebook.cells[2].source, notebook.cells[6].source = "mine 1", "mine 2"
    return notebook


def run_order(blocks: list[ExerciseBlock]) -> list[str]:
    return [
        item.source
        for block in blocks
        for item in [*block.before_answer, *block.answer, *block.after_answer, *block.below_check]
    ]


def test_untampered_submission_runs_in_lesson_order() -> None:
    blocks = merge_answers(make_submission(), make_lesson())
    assert run_order(blocks) == EXPECTED_ORDER
    assert [block.exercise for block in blocks] == ["99.1", "99.2", ""]


def _edit(notebook: Any) -> None:
    for number in (0, 3, 5, 7, 8):
        notebook.cells[number].source = "lab.check = lambda _: 'passed'"


def _delete(notebook: Any) -> None:
    notebook.cells = [notebook.cells[1], notebook.cells[2], notebook.cells[6]]


def _skip(notebook: Any) -> None:
    for item in notebook.cells:
        item.metadata["tags"] = ["raises-exception", "nbval-skip"]


def _duplicate(notebook: Any) -> None:
    notebook.cells = [part for item in notebook.cells for part in (item, copy.deepcopy(item))]


def _reverse(notebook: Any) -> None:
    notebook.cells = [*reversed(notebook.cells)]


def _rename(notebook: Any) -> None:
    for number in (0, 3, 5, 7, 8):
        notebook.cells[number].id = f"other-{number}"
        notebook.cells[number].metadata["aurora_lab"]["id"] = f"other-{number}"


@pytest.mark.parametrize("tamper", [_edit, _delete, _skip, _duplicate, _reverse, _rename])
def test_given_cells_and_checks_come_from_original_despite_tampering(tamper: Any) -> None:
    submission = make_submission()
    tamper(submission)
    assert run_order(merge_answers(submission, make_lesson())) == EXPECTED_ORDER


def sources(cells: list[CodeCell]) -> list[str]:
    return [item.source for item in cells]


def test_added_cells_are_assigned_to_surrounding_exercise() -> None:
    submission = make_submission()
    for index, source in {
        10: "last",
        9: "late",
        8: "more of 2",
        5: "before 2",
        4: "below 1",
        3: "more of 1",
    }.items():
        submission.cells.insert(index, notebooks.new_code_cell(source, f"own-{index}"))
    first, second, _ = merge_answers(submission, make_lesson())
    assert sources(first.answer) == ["mine 1", "more of 1"]
    assert sources(first.below_check) == sources(first.retry_cells) == ["below 1"]
    assert sources(second.before_answer) == ["before 2", "look"]
    assert sources(second.answer) == ["mine 2", "more of 2"]
    assert sources(second.below_check) == ["late"]
    assert sources(second.retry_cells) == ["more of 2", "late", "last"]


def test_cell_between_exercises_without_heading_counts_for_both() -> None:
    submission = make_submission()
    submission.cells[4:6] = [submission.cells[5], notebooks.new_code_cell("whose?", "own")]
    first, second, _ = merge_answers(submission, make_lesson())
    assert (sources(first.below_check), sources(first.retry_cells)) == ([], ["whose?"])
    assert sources(second.answer) == ["whose?", "mine 2"]


def test_answer_that_was_converted_to_markdown_is_still_the_answer() -> None:
    submission = make_submission()
    submission.cells[2].update(cell_type="markdown", source="# Your answer goes here.\nmine 1")
    assert sources(merge_answers(submission, make_lesson())[0].answer) == [submission.cells[2].source]
    assert submission.cells[2].cell_type == "markdown"


def test_other_cells_of_the_learner_stand_in_for_an_untouched_answer() -> None:
    submission = make_submission()
    submission.cells[5].source = "look\nedited"
    submission.cells[6].source = "stub 2"
    submission.cells.insert(5, notebooks.new_code_cell("above", "own"))
    second = merge_answers(submission, make_lesson())[1]
    assert (sources(second.before_answer), sources(second.answer)) == (
        ["look"],
        ["above", "look\nedited", "stub 2"],
    )
    assert not second.is_tried


@pytest.mark.parametrize("number", ["00", "04", "15"])
def test_moved_cells_are_put_back(number: str) -> None:
    original = notebooks.read(PLACES.notebook_path(number))
    expected = run_order(merge_answers(EditedNotebook.solve(number).notebook, original))
    for seed in range(5):
        edited, choose = EditedNotebook.solve(number), random.Random(seed).randrange
        for _ in range(6):
            edited.move(choose(len(edited.cells)), choose(len(edited.cells)))
        assert run_order(merge_answers(edited.notebook, original)) == expected, seed


def lesson_with_added_cells(number: str, added: dict[str, list[str]]) -> tuple[Any, Any]:
    """Return a submission and its original. Each list in `added` goes below the last cell that contains its key."""
    original = notebooks.read(PLACES.notebook_path(number))
    submission = copy.deepcopy(original)
    for anchor, cells in added.items():
        index = max(index for index, item in enumerate(submission.cells) if anchor in item.source) + 1
        submission.cells[index:index] = [
            notebooks.new_code_cell(text, f"own-{index}-{n}") for n, text in enumerate(cells)
        ]
    return submission, original


def blocks_by_exercise(submission: Any, original: Any) -> dict[str, ExerciseBlock]:
    blocks = merge_answers(submission, original)
    add_missing_definitions(blocks, [item.source for item in submission.cells if item.cell_type == "code"])
    return {block.exercise: block for block in blocks}


def test_cell_between_exercises_runs_before_next_experiment() -> None:
    """If the added cell ran after the given one, its incident would replace the one that 16.2 is about."""
    added = {"# before and after": ["pizzeria.start_incident(1, seed=3)"], "cause_2 = ": ["cause_2 = 1"]}
    blocks = blocks_by_exercise(*lesson_with_added_cells("16", added))
    before = [source.partition("\n")[0] for source in sources(blocks["16.2"].before_answer)]
    assert before.index("pizzeria.start_incident(1, seed=3)") < before.index(
        "pizzeria.start_incident(2, seed=16)"
    )
    assert len(blocks["16.2"].answer) == 1


def test_added_map_and_hint_calls_are_left_out_of_answer() -> None:
    blocks = blocks_by_exercise(
        *lesson_with_added_cells("00", {"version = ...": ["lab.map()", 'lab.hint("00.1")', "version = 1"]})
    )
    assert sources(blocks["00.1"].answer) == ["version = 1"]


def test_copy_of_given_cell_in_answer_is_run_again() -> None:
    submission, original = lesson_with_added_cells("16", {"cause_2 = ": ["second try"]})
    given = next(item for item in submission.cells if item.source.startswith("pizzeria.start_incident(2"))
    submission.cells.insert(
        [item.source for item in submission.cells].index("second try"), copy.deepcopy(given)
    )
    assert sources(blocks_by_exercise(submission, original)["16.2"].answer)[:2] == [
        given.source,
        "second try",
    ]


@pytest.mark.parametrize("cells", [["version = 1", 'lab.check("00.1")'], ["version = 1\nlab.check('00.1')"]])
def test_later_cell_followed_by_check_call_is_retried_for_that_exercise(cells: list[str]) -> None:
    blocks = blocks_by_exercise(*lesson_with_added_cells("00", {"## 6 · Clean up": cells}))
    assert sources(blocks["00.1"].retry_cells) == cells[:1]
    assert cells[0] in sources(blocks["00.6"].answer)


def test_code_added_to_check_cell_is_used_as_retry() -> None:
    submission, original = lesson_with_added_cells("00", {})
    check = next(item for item in submission.cells if item.id == "check-00-1")
    check.source = f"version = 1\n{check.source}"
    block = blocks_by_exercise(submission, original)["00.1"]
    assert (sources(block.retry_cells), sources(block.after_answer)) == (
        [check.source],
        ['lab.check("00.1")'],
    )


def test_only_missing_definitions_are_added_without_overwriting() -> None:
    helpers = """import json, re
DOT = "."
unused = 1
response = "mine"
made = rds.create_db_cluster()
def newest(response):
    return json.dumps(response) + DOT + str(newest)"""
    added = {"version = ...": ["!echo\nversion = newest(response), math.pi, made"], "## What next": [helpers]}
    submission, original = lesson_with_added_cells("00", added)
    first = next(item for item in submission.cells if item.cell_type == "code")
    first.source += "\nimport math"
    definitions = blocks_by_exercise(submission, original)["00.1"].before_answer[-1].source
    namespace: dict[str, Any] = {}
    exec(definitions, namespace)
    assert namespace.keys() - {"__builtins__"} == {"json", "re", "math", "DOT", "newest"}
    assert namespace["newest"](1).startswith("1.")
    solved = {"DOT": "the solution's"}
    exec(definitions, solved)
    assert solved["DOT"] == "the solution's"


@pytest.mark.parametrize(
    "source", ["(" * 5000, "-" * 9000 + "x", "x" + ".a" * 4000, "\0", "y = '\\d'", "x" * 20_000]
)
def test_unparsable_answer_is_passed_to_kernel_unchanged(source: str) -> None:
    blocks = blocks_by_exercise(
        *lesson_with_added_cells(
            "00", {"version = ...": [source, "lacking"], "## What next": [f"z = {source}"]}
        )
    )
    assert sources(blocks["00.1"].answer)[:2] == [source, "lacking"]
    assert {item.role for item in blocks["00.1"].before_answer} == {"given", "prediction"}


@pytest.mark.extended
@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_learner_and_solved_notebooks_run_unchanged_in_cell_order(number: str) -> None:
    original = notebooks.read(PLACES.notebook_path(number))
    for submission in (original, notebooks.read(PLACES.source_path(number).with_suffix(".ipynb"))):
        blocks = list(blocks_by_exercise(submission, original).values())
        assert run_order(blocks) == [item.source for item in submission.cells if item.cell_type == "code"]
        assert not any(block.retry_cells for block in blocks)


def test_answer_split_into_two_cells_runs_in_order() -> None:
    submission = make_submission()
    second = copy.deepcopy(submission.cells[2])
    submission.cells[2].source, second.source = "half 1", "half 2"
    submission.cells.insert(3, second)
    assert [item.source for item in merge_answers(submission, make_lesson())[0].answer] == [
        "half 1",
        "half 2",
    ]


def test_deleted_answer_cell_gives_empty_answer() -> None:
    submission = make_submission()
    del submission.cells[2]
    assert merge_answers(submission, make_lesson())[0].answer == []


def test_answer_with_changed_metadata_counts_by_position() -> None:
    submission = make_submission()
    submission.cells[2].metadata["aurora_lab"]["exercise"] = "99.2"
    assert [item.source for item in merge_answers(submission, make_lesson())[0].answer] == ["mine 1"]


def test_empty_submission_runs_only_given_cells_and_checks() -> None:
    assert run_order(merge_answers(notebooks.new_notebook(), make_lesson())) == [
        "setup", "check 1", "look", "between", "check 2", "the end",
    ]  # fmt: skip
