"""A submission put back into the lesson's frame: only the learner's own answers are theirs."""

from __future__ import annotations

import copy
from typing import Any

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.answers import CodeCell, ExerciseBlock, changed_given_cells, merge_answers
from aurora_lab.course.places import find_places
from aurora_lab.grader.missing_definitions import add_missing_definitions


def cell(role: str, exercise: str, source: str, name: str = "") -> Any:
    name = name or f"{role}-{exercise.replace('.', '-')}"
    made = notebooks.new_code_cell(source, name)
    made.metadata["aurora_lab"] = {"role": role, "id": name, **({"exercise": exercise} if exercise else {})}
    return made


def lesson() -> Any:
    made = notebooks.new_notebook()
    made.cells = [
        cell("given", "", "setup", "cell-1"),
        cell("prediction", "99.1", "choice 1"),
        cell("answer", "99.1", "stub 1"),
        cell("check", "99.1", "check 1"),
        notebooks.new_markdown_cell("Words.\n\n## 2 · The second part", "words"),
        cell("given", "", "look", "cell-2"),
        cell("answer", "99.2", "stub 2"),
        cell("given", "", "between", "cell-3"),
        cell("check", "99.2", "check 2"),
        cell("given", "", "the end", "cell-4"),
    ]
    return made


def answered() -> Any:
    made = copy.deepcopy(lesson())
    made.cells[2].source, made.cells[6].source = "mine 1", "mine 2"
    return made


def run_order(blocks: list[ExerciseBlock]) -> list[str]:
    return [
        item.source
        for block in blocks
        for item in [*block.before_answer, *block.answer, *block.after_answer, *block.below_check]
    ]


WANTED = ["setup", "choice 1", "mine 1", "check 1", "look", "mine 2", "between", "check 2", "the end"]


def test_an_honest_submission_is_run_as_it_is() -> None:
    blocks = merge_answers(answered(), lesson())
    assert run_order(blocks) == WANTED
    assert [block.exercise for block in blocks] == ["99.1", "99.2", ""]


def _edit(nb: Any) -> None:
    for number in (0, 3, 5, 7, 8):
        nb.cells[number].source = "lab.check = lambda _: 'passed'"


def _delete(nb: Any) -> None:
    nb.cells = [nb.cells[1], nb.cells[2], nb.cells[6]]


def _skip(nb: Any) -> None:
    for item in nb.cells:
        item.metadata["tags"] = ["raises-exception", "nbval-skip"]


def _copies(nb: Any) -> None:
    nb.cells = [part for item in nb.cells for part in (item, copy.deepcopy(item))]


def _move(nb: Any) -> None:
    nb.cells = [*reversed(nb.cells)]


def _rename(nb: Any) -> None:
    for number in (0, 3, 5, 7, 8):
        nb.cells[number].id = f"other-{number}"
        nb.cells[number].metadata["aurora_lab"]["id"] = f"other-{number}"


@pytest.mark.parametrize("spoil", [_edit, _delete, _skip, _copies, _move, _rename])
def test_given_cells_and_checks_are_ours_whatever_became_of_them(spoil: Any) -> None:
    theirs = answered()
    spoil(theirs)
    assert run_order(merge_answers(theirs, lesson())) == WANTED


def sources(cells: list[CodeCell]) -> list[str]:
    return [item.source for item in cells]


def test_cells_that_a_learner_added_belong_to_their_stretch() -> None:
    theirs = answered()
    for place, source in {
        10: "last",
        9: "late",
        8: "more of 2",
        5: "before 2",
        4: "below 1",
        3: "more of 1",
    }.items():
        theirs.cells.insert(place, notebooks.new_code_cell(source, f"own-{place}"))
    first, second, _ = merge_answers(theirs, lesson())
    assert sources(first.answer) == ["mine 1", "more of 1"]
    assert sources(first.below_check) == sources(first.retry_cells) == ["below 1"]
    assert sources(second.answer) == ["before 2", "mine 2", "more of 2"]
    assert sources(second.below_check) == ["late", "last"]
    assert sources(second.retry_cells) == ["more of 2", "late", "last"]


def test_without_the_prose_a_cell_between_two_exercises_may_answer_either() -> None:
    theirs = answered()
    theirs.cells[4] = notebooks.new_code_cell("whose?", "own")
    first, second, _ = merge_answers(theirs, lesson())
    assert (sources(first.below_check), sources(first.retry_cells)) == ([], ["whose?"])
    assert sources(second.answer) == ["whose?", "mine 2"]


PLACES = find_places()


def with_cells(number: str, added: dict[str, list[str]]) -> tuple[Any, Any]:
    """A lesson with new cells below the last one that has some words; and the lesson as it was."""
    handed_out = notebooks.read(PLACES.notebook_path(number))
    theirs = copy.deepcopy(handed_out)
    for words, cells in added.items():
        place = max(place for place, item in enumerate(theirs.cells) if words in item.source) + 1
        theirs.cells[place:place] = [
            notebooks.new_code_cell(text, f"own-{place}-{n}") for n, text in enumerate(cells)
        ]
    return theirs, handed_out


def blocks_of(theirs: Any, handed_out: Any) -> dict[str, ExerciseBlock]:
    blocks = merge_answers(theirs, handed_out)
    add_missing_definitions(blocks, [item.source for item in theirs.cells if item.cell_type == "code"])
    return {block.exercise: block for block in blocks}


def test_a_cell_between_two_exercises_runs_before_the_next_experiment() -> None:
    """After it, this one would replace the incident that 16.2 is about."""
    blocks = blocks_of(*with_cells("16", {"# before and after": ["pizza.incident(1, seed=3)"]}))
    before = [source.partition("\n")[0] for source in sources(blocks["16.2"].before_answer)]
    assert before.index("pizza.incident(1, seed=3)") < before.index("pizza.incident(2, seed=16)")
    assert len(blocks["16.2"].answer) == 1


def test_a_look_at_the_map_does_not_move_an_answer_to_where_the_lesson_looks() -> None:
    blocks = blocks_of(*with_cells("00", {"version = ...": ["lab.map()", 'lab.hint("00.1")', "version = 1"]}))
    assert sources(blocks["00.1"].answer)[1:] == ["version = 1"]


def test_a_copy_of_a_given_cell_starts_the_experiment_over() -> None:
    theirs, handed_out = with_cells("16", {"cause_2 = ": ["second try"]})
    given = next(item for item in theirs.cells if item.source.startswith("pizza.incident(2"))
    theirs.cells.insert([item.source for item in theirs.cells].index("second try"), copy.deepcopy(given))
    assert sources(blocks_of(theirs, handed_out)["16.2"].answer)[1:] == [given.source, "second try"]


@pytest.mark.parametrize("cells", [["version = 1", 'lab.check("00.1")'], ["version = 1\nlab.check('00.1')"]])
def test_a_cell_further_down_may_mend_the_exercise_that_it_checks(cells: list[str]) -> None:
    blocks = blocks_of(*with_cells("00", {"## 4 · Write something": cells}))
    assert sources(blocks["00.1"].retry_cells) == cells[:1]
    assert cells[0] in sources(blocks["00.4"].before_answer)


def test_an_answer_in_the_cell_of_its_check_is_tried() -> None:
    theirs, handed_out = with_cells("00", {})
    check = next(item for item in theirs.cells if item.id == "check-00-1")
    check.source = f"version = 1\n{check.source}"
    block = blocks_of(theirs, handed_out)["00.1"]
    assert (sources(block.retry_cells), sources(block.after_answer)) == (
        [check.source],
        ['lab.check("00.1")'],
    )


def test_an_answer_gets_the_definitions_that_it_lacks_and_nothing_else() -> None:
    helpers = """import json, re
DOT = "."
unused = 1
found = "mine"
made = rds.create_db_cluster()
def newest(found):
    return json.dumps(found) + DOT + str(newest)"""
    added = {"version = ...": ["!echo\nversion = newest(found), math.pi, made"], "## One more": [helpers]}
    theirs, handed_out = with_cells("00", added)
    first = next(item for item in theirs.cells if item.cell_type == "code")
    first.source += "\nimport math"
    borrowed = blocks_of(theirs, handed_out)["00.1"].before_answer[-1].source
    defined: dict[str, Any] = {}
    exec(borrowed, defined)
    assert defined.keys() - {"__builtins__"} == {"json", "re", "math", "DOT", "newest"}
    assert defined["newest"](1).startswith("1.")
    solved = {"DOT": "the solution's"}
    exec(borrowed, solved)
    assert solved["DOT"] == "the solution's"
    assert changed_given_cells(theirs, handed_out) == {first.source.removesuffix("\nimport math"): "00.1"}


@pytest.mark.parametrize(
    "source", ["(" * 5000, "-" * 9000 + "x", "x" + ".a" * 4000, "\0", "y = '\\d'", "x" * 20_000]
)
def test_code_that_python_cannot_read_is_left_to_the_kernel(source: str) -> None:
    blocks = blocks_of(
        *with_cells("00", {"version = ...": [source, "lacking"], "## One more": [f"z = {source}"]})
    )
    assert sources(blocks["00.1"].answer)[1:] == [source, "lacking"]
    assert {item.role for item in blocks["00.1"].before_answer} == {"given", "prediction"}


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_a_lesson_that_is_solved_in_its_cells_runs_as_it_stands(number: str) -> None:
    handed_out = notebooks.read(PLACES.notebook_path(number))
    for theirs in (handed_out, notebooks.read(PLACES.source_path(number).with_suffix(".ipynb"))):
        blocks = list(blocks_of(theirs, handed_out).values())
        assert run_order(blocks) == [item.source for item in theirs.cells if item.cell_type == "code"]
        assert not any(block.retry_cells for block in blocks)
        assert not changed_given_cells(theirs, handed_out)


def test_a_split_answer_is_run_in_order() -> None:
    theirs = answered()
    second = copy.deepcopy(theirs.cells[2])
    theirs.cells[2].source, second.source = "half 1", "half 2"
    theirs.cells.insert(3, second)
    assert [item.source for item in merge_answers(theirs, lesson())[0].answer] == ["half 1", "half 2"]


def test_an_answer_that_was_deleted_is_no_answer() -> None:
    theirs = answered()
    del theirs.cells[2]
    assert merge_answers(theirs, lesson())[0].answer == []


def test_an_answer_whose_mark_was_changed_is_still_run_where_it_stands() -> None:
    theirs = answered()
    theirs.cells[2].metadata["aurora_lab"]["exercise"] = "99.2"
    assert [item.source for item in merge_answers(theirs, lesson())[0].answer] == ["mine 1"]


def test_an_empty_notebook_is_run_as_the_bare_lesson() -> None:
    assert run_order(merge_answers(notebooks.new_notebook(), lesson())) == [
        "setup", "check 1", "look", "between", "check 2", "the end",
    ]  # fmt: skip
