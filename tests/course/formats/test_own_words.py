"""Tests lesson variants, whose names differ for each learner so that copied answers fail."""

import json
import re
import tomllib
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.cli.teaching.build import handout_command
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.own_words import (
    WORD_TABLE_FILE,
    build_word_substitution,
    derive_learner_key,
    derive_numbered_key,
    lessons_with_variants,
    load_word_table,
    submission_file_name,
    write_lesson_variant,
)
from aurora_lab.course.places import CoursePaths, find_places
from aurora_lab.grader.grade import GradeOptions, grade_batch

PLACES = find_places()
LESSONS = lessons_with_variants(PLACES.checks)
KEYS = [derive_learner_key("a seed", f"learner {number}") for number in range(20)]


def lesson_text(places: CoursePaths, lesson: str) -> str:
    files = [places.notebook_path(lesson), *places.check_files(lesson), *places.shared_check_files()]
    return "\n".join(path.read_text(encoding="utf-8") for path in files)


@pytest.mark.parametrize("lesson", LESSONS)
def test_lesson_contains_original_words_but_no_replacements(lesson: str) -> None:
    lines = tomllib.loads((PLACES.checks / WORD_TABLE_FILE).read_text(encoding="utf-8"))[lesson]
    text = re.sub(r'"image/png": "[^"]*"', "", lesson_text(PLACES, lesson))
    for ours, *others in lines:
        for word in ours.split():
            assert re.search(rf"(?<![A-Za-z0-9]){re.escape(word)}(?![A-Za-z0-9])", text), word
        for word in {word for other in others for word in other.split()} - set(ours.split()):
            assert not re.search(rf"(?<![A-Za-z0-9]){re.escape(word)}(?![A-Za-z0-9])", text, re.IGNORECASE), (
                word
            )


def test_generated_names_occur_in_no_lesson_or_word_table() -> None:
    table = load_word_table(PLACES.checks / WORD_TABLE_FILE)
    text = "".join(lesson_text(PLACES, lesson) for lesson in LESSONS)
    lesson_words = set(re.findall("[a-z0-9]+", re.sub(r'"image/png": "[^"]*"', "", text).lower()))
    others = {word for lines in table.lessons.values() for line in lines for forms in line for word in forms}
    names = {form for name in table.names for form in (name, f"{name}s")}
    assert names & (lesson_words | others) == set()
    assert len(names) == 2 * len(table.names)
    assert set(table.replaced_words) == set(LESSONS)


@pytest.mark.parametrize("lesson", LESSONS)
def test_twenty_learners_get_at_least_four_variants(lesson: str) -> None:
    handed_out = notebooks.read(PLACES.notebook_path(lesson))
    text = "\n".join(cell.source for cell in handed_out.cells)
    assert len({build_word_substitution(PLACES.checks, lesson, key)(text) for key in KEYS}) >= 4


def test_substitution_preserves_case_and_skips_longer_words(tmp_path: Path) -> None:
    names = 'names = { instead_of = { 05 = "library" }, each = "kite" }'
    (tmp_path / WORD_TABLE_FILE).write_text(f'05 = [["library", "museum"]]\n{names}')
    key = next(key for key in KEYS if build_word_substitution(tmp_path, "05", key)("library") == "museum")
    substitute = build_word_substitution(tmp_path, "05", key)
    assert (
        substitute("library-1 Library LIBRARY libraries library_2")
        == "museum-1 Museum MUSEUM libraries museum_2"
    )
    assert substitute(substitute("a library, a museum")) == "a library, a museum"
    assert build_word_substitution(tmp_path, "07", key)("library") == "library"


@pytest.mark.parametrize("lesson", LESSONS)
def test_variant_checks_load_with_same_exercises(lesson: str, tmp_path: Path) -> None:
    variant = CoursePaths(tmp_path)
    write_lesson_variant(PLACES, lesson, KEYS[0], variant)
    assert list(load_lesson(variant.checks_path(lesson)).exercises) == list(
        load_lesson(PLACES.checks_path(lesson)).exercises
    )


@pytest.mark.extended
def test_handout_with_roster_writes_variant_per_learner(tmp_path: Path) -> None:
    roster = tmp_path / "roster.csv"
    roster.write_text("Student,ID\n    Points Possible,\nAnn Smith,4711\nBen Okafor,4712\n")
    target = tmp_path / "class"
    result = CliRunner().invoke(handout_command, [str(target), "--roster", str(roster), "--seed", "autumn"])
    assert "a course for each of 2 learners" in result.output
    ann, ben = CoursePaths(target / "Ann Smith"), CoursePaths(target / "Ben Okafor")
    assert lesson_text(ann, "05") != lesson_text(ben, "05")
    assert lesson_text(ann, "04") == lesson_text(ben, "04")
    assert not list(target.rglob(WORD_TABLE_FILE))
    without = CliRunner().invoke(main, ["grade", str(ann.notebook_path("05"))])
    assert "has personalized cluster names. Grade with the --roster and the --seed" in without.output


def test_handout_seed_without_roster_is_rejected(tmp_path: Path) -> None:
    result = CliRunner().invoke(handout_command, [str(tmp_path / "class"), "--seed", "autumn"])
    assert result.exit_code == 1
    assert "must be used together" in result.output


def write_solved_variant(lesson: str, key: str, folder: Path) -> Path:
    substitute = build_word_substitution(PLACES.checks, lesson, key)
    notebook = notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb"))
    for cell in notebook.cells:
        cell.source = substitute(cell.source)
    path = folder / "solved.ipynb"
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return path


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_own_answers_pass_with_swapped_readers_and_another_instance_class(tmp_path: Path) -> None:
    def differs(key: str) -> bool:
        reader, size = build_word_substitution(PLACES.checks, "05", key)("library-2 db.r6g.large").split()
        return reader.endswith("-3") and size != "db.r6g.large"

    key = next(filter(differs, (derive_numbered_key(key, number) for number, key in enumerate(KEYS))))
    copy = write_solved_variant("05", key, tmp_path).rename(tmp_path / submission_file_name("05", key))
    (results,) = grade_batch([copy], GradeOptions(runtime="embedded", timeout_seconds=600)).results
    assert {item.item: item.seen for item in results if not item.passed} == {}
    assert len(results) == len(load_lesson(PLACES.checks_path("05")).exercises)


@pytest.mark.slow
@pytest.mark.timeout(1800)  # two notebooks of up to 600 s each, and a retry
@pytest.mark.parametrize("lesson", ["13"])
def test_own_answers_pass_and_copied_ones_earn_under_half(lesson: str, tmp_path: Path) -> None:
    """The copies get the file names that `aurora-lab grade` would give them."""
    mine, neighbour = (derive_numbered_key(KEYS[number], number) for number in (0, 1))
    copies = []
    for number, key in enumerate((mine, neighbour)):
        (tmp_path / str(number)).mkdir()
        copy = tmp_path / str(number) / submission_file_name(lesson, mine)
        copies.append(write_solved_variant(lesson, key, tmp_path).rename(copy))
    genuine, copied = grade_batch(copies, GradeOptions(runtime="embedded", timeout_seconds=600)).results
    assert [(item.item, item.seen) for item in genuine if not item.passed] == []
    # Count only the answers that differ between the two variants. An answer without personalized names is the same
    # for everybody, and earns its points even if an earlier answer failed.
    foreign = [theirs for ours, theirs in zip(genuine, copied, strict=True) if ours.answer != theirs.answer]
    assert sum(item.points for item in foreign) < sum(item.of for item in foreign) / 2, json.dumps(
        foreign, default=str
    )
