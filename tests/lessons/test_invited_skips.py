"""Takes each lesson as a learner does who skips all that it offers to skip, and stops before each other answer."""

import re
from collections.abc import Iterator

import pytest

from aurora_lab.course.formats.lesson_source import (
    SourceCell,
    is_optional_heading,
    strip_solution,
    strip_solution_markers,
)
from aurora_lab.course.overview.progress_cards import format_lesson_progress
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.records.progress import next_exercise
from support.builtin_course import LEARNING_PATHS
from support.course.learner_kernel import start_learner_kernel
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS, load_source, skip_without_programs

CATALOG = {entry.number: entry for entry in read_catalog(find_places().lessons)}
INVITATION = re.compile(r"(?<!n't )\b(?:skip|leave out) (?:[^.]|\.\d)*", re.IGNORECASE)
"""Matches the rest of a sentence such as "You can skip 11.6 and 11.7"."""
SAYS_SOMETHING_IS_MISSING = re.compile("[•✗]|Traceback")
TIMEOUT_ERRORS = ("StillWaitingError", "TimeoutError", "WaiterError")


def find_invited(text: str) -> set[str]:
    """Return the exercises that a text offers to skip."""
    sentences = " ".join(INVITATION.findall(" ".join(text.split())))
    return {
        f"{lesson}.{number}"
        for lesson, first, last in re.findall(r"(\d\d)\.(\d+)(?: to \1\.(\d+))?", sentences)
        for number in range(int(first), int(last or first) + 1)
    }


def list_skippable(number: str) -> set[str]:
    source, entry = load_source(number), CATALOG[number]
    prose = [cell.source for cell in source.cells if cell.kind == "markdown"]
    invited = find_invited(". ".join([source.front_matter.when_late, *prose]))
    return (invited & set(entry.exercises)) | entry.optional_exercises


def split_sections(number: str) -> Iterator[tuple[str, list[SourceCell]]]:
    """Yield each section's heading, and the code cells that a learner can run in the lab."""
    heading, cells = "", []
    for cell in load_source(number).cells:
        if cell.kind == "code" and cell.role != "real-aws":
            cells.append(cell)
        elif cell.kind == "markdown" and (headings := re.findall(r"^## (.*)", cell.source, re.MULTILINE)):
            yield heading, cells
            heading, cells = headings[-1], []
    yield heading, cells


def mark_skipped_cells(number: str) -> Iterator[tuple[SourceCell, bool]]:
    """Yield each code cell, and whether it is skipped. An exercise that has a section to itself takes it along."""
    skippable = list_skippable(number)
    for heading, cells in split_sections(number):
        exercises = {cell.exercise for cell in cells if cell.exercise}
        skips_section = is_optional_heading(heading) or bool(exercises and exercises <= skippable)
        current = ""
        for cell in cells:
            current = cell.exercise or current
            yield cell, skips_section or current in skippable
            if cell.role == "check":
                current = ""


LESSONS = [number for number in CATALOG if list_skippable(number)]


@pytest.mark.parametrize(
    ("text", "invited"),
    [
        ("Skip 08.4. Nothing else depends on it. 08.3 is optional.", {"08.4"}),
        ("Skip parts 1 to 3 (13.1 and 13.2). Nothing later depends on them.", {"13.1", "13.2"}),
        ("If you know this, you can skip 06.9 to\n06.11.", {"06.9", "06.10", "06.11"}),
        ("Don't skip 02.4.", set()),
    ],
)
def test_invitations_are_found_in_prose(text: str, invited: set[str]) -> None:
    assert find_invited(text) == invited


@pytest.mark.parametrize("number", LESSONS)
def test_skipped_exercise_is_not_next_on_cards_or_the_home_page(number: str) -> None:
    """Only a later pass shows that an exercise was skipped, so a skippable last exercise has to be optional."""
    entry, skippable, catalog = CATALOG[number], list_skippable(number), list(CATALOG.values())
    core = [name for name in entry.exercises if name not in skippable]
    for count, name in enumerate(core, 1):
        solved = dict.fromkeys(core[:count], "2026-01-01T00:00:00.000Z")
        ahead = entry.exercises[entry.exercises.index(name) + 1 :] if count < len(core) else ()
        behind = skippable - set(ahead)
        for path in (None, *LEARNING_PATHS.values()):
            card = format_lesson_progress(entry, solved, catalog, path)
            assert not any(f"Next is {entry.quote_title(skipped)}" in card for skipped in behind)
            assert next_exercise(catalog, solved, path) not in behind


@pytest.mark.slow
@pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)
@pytest.mark.parametrize(
    "number",
    [
        pytest.param(number, marks=pytest.mark.extended if number in ("02", "03") else ())
        for number in CATALOG
    ],
)
def test_lesson_works_with_every_invited_skip_and_a_stop_before_each_answer(number: str) -> None:
    """With Shift-Enter, the skipped cells run as they were handed out. They may fail, but not by timing out."""
    skip_without_programs(number)
    with start_learner_kernel(number) as kernel:
        for cell, is_skipped in mark_skipped_cells(number):
            if cell.role == "answer" and not is_skipped:
                assert not SAYS_SOMETHING_IS_MISSING.search(kernel.come_back(cell.exercise))
            prepare = strip_solution if is_skipped else strip_solution_markers
            output = kernel.run(prepare(cell.source), cell.id)
            print(f"--- {cell.id}{' (skipped)' if is_skipped else ''}\n{output.text}")
            assert output.error not in TIMEOUT_ERRORS if is_skipped else not output.error
            if cell.role == "check" and not is_skipped:
                assert ": passed" in output.text
