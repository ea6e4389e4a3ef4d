"""A class with a course for each learner: no two have the same names, and a copy is called a copy."""

from __future__ import annotations

import re
from itertools import combinations
from pathlib import Path

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.notebooks import Notebook, NotebookError
from aurora_lab.course.own_words import (
    VARIANT_METADATA_KEY,
    build_word_substitution,
    derive_shift_seed,
    lessons_with_variants,
    read_course_key,
    variant_name,
    write_lesson_variant,
)
from aurora_lab.course.places import CoursePaths, find_places
from aurora_lab.grader.grade import Result
from aurora_lab.grader.submissions.roster import Roster, Submitter
from aurora_lab.grader.submissions.variants import ClassVariants

PLACES = find_places()
SEED = "autumn"
STRANGER = Submitter("Somebody Else")


def roster(count: int) -> Roster:
    return Roster(["Student", "ID"], [[f"Learner {number}", f"{4700 + number}"] for number in range(count)])


def learner(row: int) -> Submitter:
    return Submitter(f"Learner {row}", f"{4700 + row}")


def class_of(count: int) -> ClassVariants:
    return ClassVariants(PLACES, roster(count), SEED)


def course_of(folder: Path, lesson: str, key: str) -> Notebook:
    """A lesson as somebody was handed it out."""
    write_lesson_variant(PLACES, lesson, key, CoursePaths(folder), "Learner")
    return notebooks.read(CoursePaths(folder).notebook_path(lesson))


def in_the_old_way(folder: Path, row: int, *, marked: bool = True) -> Notebook:
    """Lesson 05 as a class had it before its learners had numbers."""
    notebook = course_of(folder, "05", roster(40).variant_key(row, SEED))
    notebook.metadata[VARIANT_METADATA_KEY] = True
    if not marked:
        del notebook.metadata[VARIANT_METADATA_KEY]
    return notebook


@pytest.mark.parametrize("lesson", lessons_with_variants(PLACES.checks))
def test_no_two_learners_have_the_same_words(lesson: str) -> None:
    text = " ".join(cell.source for cell in notebooks.read(PLACES.notebook_path(lesson)).cells)
    few, many = class_of(40), class_of(300)
    assert (
        len({build_word_substitution(PLACES.checks, lesson, key)(text) for key in many.keys_by_row.values()})
        == 300
    )
    names = [
        variant_name(PLACES.checks, lesson, int(key.partition("_")[2])) for key in few.keys_by_row.values()
    ]
    assert len(set(names)) == 40
    for one, other in combinations(few.keys_by_row.values(), 2):
        assert build_word_substitution(PLACES.checks, lesson, one)(
            "library ferry toll bike"
        ) != build_word_substitution(PLACES.checks, lesson, other)("library ferry toll bike")


def test_whoever_joins_later_changes_hardly_anybody() -> None:
    before, after = class_of(40).keys_by_row, class_of(42).keys_by_row
    assert sum(before[row] == after[row] for row in before) >= 36


def test_a_copy_is_called_a_copy(tmp_path: Path) -> None:
    words = class_of(40)
    notebook = course_of(tmp_path, "05", words.keys_by_row[3])
    assert "This is the course of Learner." in [cell.source for cell in notebook.cells]
    assert words.resolve_key(learner(3), "05", notebook) == words.keys_by_row[3]
    with pytest.raises(NotebookError, match="the names of Learner 3's course"):
        words.resolve_key(learner(4), "05", notebook)
    # Whoever joined since then changes nothing: the notebook says which words it has.
    assert class_of(60).resolve_key(learner(3), "05", notebook) == words.keys_by_row[3]
    del notebook.metadata[VARIANT_METADATA_KEY]
    assert words.resolve_key(learner(3), "05", notebook) == words.keys_by_row[3]
    with pytest.raises(NotebookError, match="the names of Learner 3's course"):
        words.resolve_key(learner(4), "05", notebook)
    notebook.metadata[VARIANT_METADATA_KEY] = words.keys_by_row[3][:-1] + "99"
    with pytest.raises(NotebookError, match="aren't from this class"):
        words.resolve_key(learner(3), "05", notebook)


@pytest.mark.parametrize("marked", [True, False])
def test_a_course_from_before_there_were_numbers_keeps_its_words(tmp_path: Path, marked: bool) -> None:
    words = class_of(40)
    for row in range(0, 40, 13):
        notebook = in_the_old_way(tmp_path / str(row), row, marked=marked)
        assert words.resolve_key(learner(row), "05", notebook) == roster(40).variant_key(row, SEED)
    text = "\n".join(cell.source for cell in notebook.cells)
    other = next(
        row
        for row in range(40)
        if build_word_substitution(PLACES.checks, "05", roster(40).variant_key(row, SEED))("library")
        not in text
    )
    with pytest.raises(NotebookError, match=r"the names of .*Learner 39.*'s course"):
        words.resolve_key(learner(other), "05", notebook)


def test_the_original_course_is_nobodys_and_pasted_answers_are_ones_own() -> None:
    words, notebook = class_of(40), notebooks.read(PLACES.notebook_path("05"))
    with pytest.raises(NotebookError, match=r"the names of the original course\. Each learner has"):
        words.resolve_key(learner(3), "05", notebook)
    notebook.cells = [cell for cell in notebook.cells if notebooks.cell_mark(cell).get("role") == "answer"]
    assert words.resolve_key(learner(3), "05", notebook) == words.keys_by_row[3]


def test_a_stranger_is_refused_only_where_words_differ(tmp_path: Path) -> None:
    words = class_of(40)
    assert words.resolve_key(STRANGER, "00", notebooks.read(PLACES.notebook_path("00"))) == ""
    with pytest.raises(NotebookError, match="roster doesn't name this learner"):
        words.resolve_key(STRANGER, "05", notebooks.read(PLACES.notebook_path("05")))
    notebook = course_of(tmp_path, "05", words.keys_by_row[3])
    assert words.resolve_key(STRANGER, "05", notebook) == words.keys_by_row[3]


def test_an_answer_that_was_copied_says_from_whom() -> None:
    words = class_of(40)
    name, own = (
        build_word_substitution(PLACES.checks, "05", words.keys_by_row[row])("library") for row in (3, 4)
    )
    answer = f'rds.create_db_cluster(DBClusterIdentifier="{name}")'

    def told(row: int, answer: str, *, passed: bool = False) -> str:
        result = Result("", "", "05", "exercise", "05.1", passed, "", "", "", "Why.", 0, 1, (), answer)
        return words.flag_classmate_names(learner(row), [result])[0].explanation

    assert told(4, answer) == f"`{name}` is a name from Learner 3's course. Why."
    assert {told(3, answer), told(999, answer), told(4, answer, passed=True), told(4, f"{own} {name}")} == {
        "Why."
    }
    assert re.fullmatch("[a-z]{4}", name)


def test_only_ones_own_night_counts(tmp_path: Path) -> None:
    words = class_of(40)
    course_of(tmp_path, "05", words.keys_by_row[3])
    key = read_course_key(CoursePaths(tmp_path).lessons)
    assert key == words.keys_by_row[3]
    assert read_course_key(PLACES.lessons) == ""
    night = notebooks.new_notebook()
    night.metadata[VARIANT_METADATA_KEY] = key
    words.validate_shift_owner(learner(3), derive_shift_seed(key), night)
    for person, seed in (
        (learner(4), derive_shift_seed(key)),
        (learner(3), derive_shift_seed(key) + 1),
        (STRANGER, derive_shift_seed(key)),
    ):
        with pytest.raises(NotebookError, match="another learner's night"):
            words.validate_shift_owner(person, seed, night)
    with pytest.raises(NotebookError, match="another learner's night"):
        words.validate_shift_owner(learner(3), derive_shift_seed(key), notebooks.new_notebook())
