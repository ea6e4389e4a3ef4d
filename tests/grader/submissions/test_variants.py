"""Tests that each learner of a class gets a distinct course variant, and that copies are detected."""

import re
from itertools import combinations
from pathlib import Path

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.own_words import (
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

pytestmark = pytest.mark.extended

PLACES = find_places()
SEED = "autumn"
STRANGER = Submitter("Somebody Else")


def roster(count: int) -> Roster:
    return Roster(["Student", "ID"], [[f"Learner {number}", f"{4700 + number}"] for number in range(count)])


def learner(row: int) -> Submitter:
    return Submitter(f"Learner {row}", f"{4700 + row}")


def class_variants(count: int) -> ClassVariants:
    return ClassVariants(PLACES, roster(count), SEED)


def variant_notebook(folder: Path, lesson: str, key: str) -> Notebook:
    """Write a learner's variant of a lesson, and return its notebook."""
    write_lesson_variant(PLACES, lesson, key, CoursePaths(folder), "Learner")
    return notebooks.read(CoursePaths(folder).notebook_path(lesson))


def unnumbered_variant_notebook(folder: Path, row: int, *, marked: bool = True) -> Notebook:
    """Return lesson 05 as it is handed out, with a key that has no learner number."""
    notebook = variant_notebook(folder, "05", roster(40).variant_key(row, SEED))
    notebook.metadata[VARIANT_METADATA_KEY] = True
    if not marked:
        del notebook.metadata[VARIANT_METADATA_KEY]
    return notebook


@pytest.mark.parametrize("lesson", lessons_with_variants(PLACES.checks))
def test_every_learner_gets_distinct_words(lesson: str) -> None:
    text = " ".join(cell.source for cell in notebooks.read(PLACES.notebook_path(lesson)).cells)
    few, many = class_variants(40), class_variants(300)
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


def test_adding_learners_changes_few_existing_keys() -> None:
    before, after = class_variants(40).keys_by_row, class_variants(42).keys_by_row
    assert sum(before[row] == after[row] for row in before) >= 36


def test_resolve_key_accepts_owner_and_rejects_copied_notebook(tmp_path: Path) -> None:
    variants = class_variants(40)
    notebook = variant_notebook(tmp_path, "05", variants.keys_by_row[3])
    assert "This is the course of Learner." in [cell.source for cell in notebook.cells]
    assert variants.resolve_key(learner(3), "05", notebook) == variants.keys_by_row[3]
    with pytest.raises(NotebookError, match="the names of Learner 3's course"):
        variants.resolve_key(learner(4), "05", notebook)
    # Later additions to the roster don't matter, because the notebook stores its key.
    assert class_variants(60).resolve_key(learner(3), "05", notebook) == variants.keys_by_row[3]
    del notebook.metadata[VARIANT_METADATA_KEY]
    assert variants.resolve_key(learner(3), "05", notebook) == variants.keys_by_row[3]
    with pytest.raises(NotebookError, match="the names of Learner 3's course"):
        variants.resolve_key(learner(4), "05", notebook)
    notebook.metadata[VARIANT_METADATA_KEY] = variants.keys_by_row[3][:-1] + "99"
    with pytest.raises(NotebookError, match="aren't from this class"):
        variants.resolve_key(learner(3), "05", notebook)


@pytest.mark.parametrize("marked", [True, False])
def test_resolve_key_supports_unnumbered_keys(tmp_path: Path, marked: bool) -> None:
    variants = class_variants(40)
    for row in range(0, 40, 13):
        notebook = unnumbered_variant_notebook(tmp_path / str(row), row, marked=marked)
        assert variants.resolve_key(learner(row), "05", notebook) == roster(40).variant_key(row, SEED)
    text = "\n".join(cell.source for cell in notebook.cells)
    other = next(
        row
        for row in range(40)
        if build_word_substitution(PLACES.checks, "05", roster(40).variant_key(row, SEED))("library")
        not in text
    )
    with pytest.raises(NotebookError, match=r"the names of .*Learner 39.*'s course"):
        variants.resolve_key(learner(other), "05", notebook)


def test_resolve_key_rejects_original_course_but_accepts_bare_answers() -> None:
    variants, notebook = class_variants(40), notebooks.read(PLACES.notebook_path("05"))
    with pytest.raises(NotebookError, match=r"the names of the original course\. Each learner has"):
        variants.resolve_key(learner(3), "05", notebook)
    notebook.cells = [cell for cell in notebook.cells if notebooks.cell_mark(cell).get("role") == "answer"]
    assert variants.resolve_key(learner(3), "05", notebook) == variants.keys_by_row[3]


def test_learner_not_on_roster_is_rejected_only_if_variant_is_unknown(tmp_path: Path) -> None:
    variants = class_variants(40)
    assert variants.resolve_key(STRANGER, "00", notebooks.read(PLACES.notebook_path("00"))) == ""
    with pytest.raises(NotebookError, match="learner isn't in the roster"):
        variants.resolve_key(STRANGER, "05", notebooks.read(PLACES.notebook_path("05")))
    notebook = variant_notebook(tmp_path, "05", variants.keys_by_row[3])
    assert variants.resolve_key(STRANGER, "05", notebook) == variants.keys_by_row[3]


def test_failed_answer_with_classmates_word_names_that_classmate() -> None:
    variants = class_variants(40)
    name, own_name = (
        build_word_substitution(PLACES.checks, "05", variants.keys_by_row[row])("library") for row in (3, 4)
    )
    answer = f'rds.create_db_cluster(DBClusterIdentifier="{name}")'

    def explanation(row: int, answer: str, *, passed: bool = False) -> str:
        result = Result("", "", "05", "exercise", "05.1", passed, "", "", "", "Why.", 0, 1, (), answer)
        return variants.flag_classmate_names(learner(row), [result])[0].explanation

    assert explanation(4, answer) == f"`{name}` is a name from Learner 3's course. Why."
    assert {
        explanation(3, answer),
        explanation(999, answer),
        explanation(4, answer, passed=True),
        explanation(4, f"{own_name} {name}"),
    } == {"Why."}
    assert re.fullmatch("[a-z]{4}", name)


def test_validate_shift_owner_rejects_other_learners_seed(tmp_path: Path) -> None:
    variants = class_variants(40)
    variant_notebook(tmp_path, "05", variants.keys_by_row[3])
    key = read_course_key(CoursePaths(tmp_path).lessons)
    assert key == variants.keys_by_row[3]
    assert read_course_key(PLACES.lessons) == ""
    shift_notebook = notebooks.new_notebook()
    shift_notebook.metadata[VARIANT_METADATA_KEY] = key
    variants.validate_shift_owner(learner(3), derive_shift_seed(key), shift_notebook)
    for person, seed in (
        (learner(4), derive_shift_seed(key)),
        (learner(3), derive_shift_seed(key) + 1),
        (STRANGER, derive_shift_seed(key)),
    ):
        with pytest.raises(NotebookError, match="another learner's night"):
            variants.validate_shift_owner(person, seed, shift_notebook)
    with pytest.raises(NotebookError, match="another learner's night"):
        variants.validate_shift_owner(learner(3), derive_shift_seed(key), notebooks.new_notebook())
