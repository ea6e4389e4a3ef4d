"""Tests what the first path's core has, and that it fits into half a day."""

import re

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import SourceCell
from aurora_lab.course.places import HOME_PAGE, find_places, read_catalog
from support.course.lesson_sources import load_source

PLACES = find_places()
CATALOG = {entry.number: entry for entry in read_catalog(PLACES.lessons)}
BASICS, HANDS_ON = ("00", "01", "02", "03"), ("05", "19")
MAX_MINUTES = 200


def read_core(number: str) -> list[SourceCell]:
    """Return the cells that learners get, except those of optional sections."""
    core, is_optional = [], False
    for cell in load_source(number).cells:
        if cell.kind == "markdown" and cell.source.startswith("## "):
            is_optional = cell.source.startswith("## Optional: ")
        if not is_optional and cell.role != "instructor":
            core.append(cell)
    return core


@pytest.mark.parametrize("number", [*BASICS, *HANDS_ON])
def test_optional_sections_start_a_cell_and_hold_exactly_the_optional_exercises(number: str) -> None:
    assert not [cell.id for cell in load_source(number).cells if "\n## Optional" in cell.source]
    checks = [cell.exercise for cell in read_core(number) if cell.role == "check"]
    assert checks == CATALOG[number].unsolved_required(())


@pytest.mark.parametrize("exercise", ["02.4", "02.6", "03.2", "03.8", "05.11", "19.8"])
def test_core_has_lost_orders_a_refused_write_a_stale_read_and_a_program(exercise: str) -> None:
    assert exercise in CATALOG[exercise[:2]].unsolved_required(())


def test_core_compares_prices_and_says_when_to_choose_rds() -> None:
    text = "\n".join(cell.source for cell in read_core("02"))
    assert [words for words in ("[8.22]", "[8.16]", "Choose RDS") if words not in text] == []


@pytest.mark.parametrize("number", [*BASICS, *HANDS_ON])
def test_headings_match_the_cards_and_no_core_exercise_is_offered_for_skipping(number: str) -> None:
    source, exercises = load_source(number), load_lesson(PLACES.checks_path(number)).exercises
    text = "\n".join(cell.source for cell in source.cells)
    headings = dict(re.findall(r"^### (\d\d\.\d+) (.+)", text, re.MULTILINE))
    assert headings == {name: exercise.title for name, exercise in exercises.items()}
    skipped = set(re.findall(r"\d\d\.\d+", source.front_matter.when_late))
    assert skipped <= CATALOG[number].optional_exercises


def test_no_map_shows_the_first_instance_before_the_prediction_about_the_reader_endpoint() -> None:
    cells = read_core("00")
    ids = [cell.id for cell in cells]
    between = cells[ids.index("answer-00-3") : ids.index("prediction-00-5")]
    assert not [cell.id for cell in between if "lab.map()" in cell.source]


@pytest.mark.parametrize("number", HANDS_ON)
def test_ending_follows_the_last_code_cell_of_the_core_and_links_to_the_home_page(number: str) -> None:
    cells = list(load_source(number).cells)
    last_code = [cell for cell in read_core(number) if cell.kind == "code"][-1]
    ending = cells[cells.index(last_code) + 1].source
    assert ending.startswith("## You can stop here")
    assert f"]({HOME_PAGE})" in ending


@pytest.mark.parametrize(
    ("number", "last", "cluster"), [("05", ["05.11", "05.10"], "library"), ("19", ["19.8", "19.7"], "museum")]
)
def test_program_runs_on_the_learners_own_cluster_before_its_deletion(number, last, cluster) -> None:
    assert CATALOG[number].unsolved_required(())[-2:] == last
    drills = [cell.source.splitlines()[0] for cell in read_core(number) if cell.source.startswith("%%drill")]
    assert drills == 2 * [f"%%drill {cluster} failover"]


def test_core_of_lesson_02_ends_with_the_choice() -> None:
    assert CATALOG["02"].unsolved_required(())[-1] == "02.6"


@pytest.mark.parametrize("number", BASICS)
def test_question_about_the_next_lesson_is_where_the_lesson_ends(number: str) -> None:
    (ending,) = [cell.source for cell in load_source(number).cells if "the end of this lesson" in cell.source]
    assert "?" in ending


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
