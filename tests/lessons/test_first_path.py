"""Tests that the first path fits into half a day, and that its core needs none of the extras."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places, read_catalog
from support.course.lesson_runs import grade_lesson
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS, load_source

PLACES = find_places()
CATALOG = {entry.number: entry for entry in read_catalog(PLACES.lessons)}
BASICS, HANDS_ON = ("00", "01", "02", "03"), ("05", "19")
MAX_MINUTES = 200


@pytest.mark.parametrize("hands_on", HANDS_ON)
def test_core_fits_into_half_a_day(hands_on: str) -> None:
    assert sum(CATALOG[number].minutes for number in (*BASICS, hands_on)) <= MAX_MINUTES


@pytest.mark.parametrize(
    ("number", "following"),
    [
        ("00", ["01"]),
        ("01", ["02"]),
        ("02", ["03"]),
        ("03", HANDS_ON),
        *((number, ["06", "07", "08", "09"]) for number in HANDS_ON),
    ],
)
def test_last_cell_links_to_what_comes_next(number: str, following: list[str]) -> None:
    text = load_source(number).cells[-1].source
    assert [each for each in following if f"]({CATALOG[each].path.name})" not in text] == []
    assert ("You can stop here" in text) is (number in HANDS_ON)


@pytest.mark.slow
@pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)
@pytest.mark.parametrize("number", [*BASICS[1:], *HANDS_ON])
def test_core_gets_its_points_without_the_extras(number: str, tmp_path: Path) -> None:
    entry, notebook = CATALOG[number], notebooks.read(PLACES.solved_notebook_path(number))
    notebook.cells = [
        cell
        for cell in notebook.cells
        if notebooks.cell_mark(cell).get("exercise") not in entry.optional_exercises
    ]
    path = tmp_path / entry.path.name
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    results = grade_lesson(number, path)
    assert {result.exercise for result in results if not result.passed} == entry.optional_exercises
    assert [result.cells for result in results if result.cells] == []
