"""Tests what this course's lessons have in common, beyond the rules that `aurora-lab build` enforces for any lesson."""

import re
from itertools import pairwise, takewhile

import pytest

from aurora_lab.authoring.outline import (
    COMMANDS_HEADING,
    SUMMARY_HEADING,
    read_section,
    read_steps,
)
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import (
    EXPLANATION,
    INSTRUCTOR,
    LEAD_IN,
    REAL_AWS,
    RESULT,
    is_optional_heading,
    strip_solution,
)
from aurora_lab.course.places import find_places
from support.course.lesson_sources import load_source

PLACES = find_places()
SHELL_ESCAPE = re.compile(r"^\s*(?:\w+ = )?!\w.*", re.MULTILINE)
ADVANCED_PYTHON = re.compile(r"\blambda\b|\bpartial\(|\*\*[A-Za-z_{]")
LAST_BASIC_LESSON = "09"
PHRASE_WORDS = 5

pytestmark = [pytest.mark.extended, pytest.mark.parametrize("number", PLACES.lesson_numbers())]


def read_code(number: str, *, with_extras: bool) -> str:
    """Return the lesson's Python cells, except those for real AWS."""
    cells, is_optional = [], False
    for cell in load_source(number).cells:
        if cell.kind == "markdown":
            headings = re.findall(r"^## (.*)", cell.source, re.MULTILINE)
            is_optional = is_optional_heading(headings[-1]) if headings else is_optional
        elif cell.role != REAL_AWS and not cell.source.startswith("%%") and (with_extras or not is_optional):
            cells.append(cell.source)
    return "\n".join(cells)


def test_exercises_have_minutes_that_fit_the_lesson(number: str) -> None:
    source, lesson = load_source(number), load_lesson(PLACES.checks_path(number))
    steps = list(read_steps(source, lesson))
    assert {step.exercise.id for step in steps} == set(lesson.exercises), "Each check needs its cells."
    for step in steps:
        assert step.minutes, (
            f"Add {step.exercise.id} to the table of minutes in the lesson's instructor cell."
        )
    core_minutes = sum(step.minutes for step in steps if not step.is_optional)
    assert core_minutes <= source.front_matter.minutes, (
        "The exercises take longer than the front matter promises."
    )


def test_lesson_has_a_picture_a_summary_and_commands_for_work(number: str) -> None:
    source = load_source(number)
    assert any(cell.picture for cell in source.cells), "The lesson needs a picture."
    assert read_section(source, SUMMARY_HEADING), f"The lesson needs a section {SUMMARY_HEADING!r}."
    assert "```" in read_section(source, COMMANDS_HEADING), (
        f"The section {COMMANDS_HEADING!r} needs a code block."
    )


def test_lesson_uses_no_shell_escapes_and_begins_with_simple_python(number: str) -> None:
    code = read_code(number, with_extras=True)
    assert SHELL_ESCAPE.findall(code) == [], "Use a `%%bash` cell instead of `!`."
    if number <= LAST_BASIC_LESSON:
        assert ADVANCED_PYTHON.findall(read_code(number, with_extras=False)) == [], (
            "The first lessons use only basic Python."
        )


def test_no_given_cell_contains_a_solution(number: str) -> None:
    source = load_source(number)
    seen = ""
    steps = {step.exercise.id: step for step in read_steps(source, load_lesson(PLACES.checks_path(number)))}
    for cell in source.cells:
        if cell.role == "given" and cell.kind == "code":
            seen += "".join(cell.source.split())
        elif cell.role == "answer":
            assert "".join(steps[cell.exercise].solution.split()) not in seen, (
                f"A given cell above {cell.exercise} contains its solution."
            )


def test_text_below_a_check_has_a_role(number):
    """Up to the next heading or prediction, unmarked text would be on the screen before the learner has tried."""
    is_below_check = False
    for cell in load_source(number).cells:
        if cell.role == "check":
            is_below_check = True
        elif cell.role in ("answer", "prediction") or cell.source.startswith(("## ", "### ", "**Predict.**")):
            is_below_check = False
        elif is_below_check and cell.kind == "markdown":
            assert cell.role in (EXPLANATION, INSTRUCTOR) or LEAD_IN in cell.tags, cell.source
        assert cell.role != EXPLANATION or "**Predict" not in cell.source, "A question must not be covered."


def test_text_between_a_prediction_and_its_check_has_a_role(number):
    """It is the task, which begins with its heading, a covered result, or a lead-in that gives nothing away."""
    exercise = ""
    for cell in load_source(number).cells:
        if cell.role in ("prediction", "check"):
            exercise = cell.exercise if cell.role == "prediction" else ""
        elif exercise and cell.kind == "markdown" and cell.role != INSTRUCTOR:
            assert cell.source.startswith(f"### {exercise} ") or {RESULT, LEAD_IN} & {*cell.tags}, cell.source
        if RESULT in cell.tags:
            assert not re.search(r"^##+ |\*\*Predict", cell.source, re.MULTILINE), (
                "A heading or a question must not be covered."
            )


def list_phrases(text):
    """Return each run of a few names and numbers, without comments, one-letter options and `if not exists`."""
    words = re.findall(r"\w+(?:[.-]\w+)*", re.sub(r"if not exists|# .*| -\w\b", "", text))
    return {" ".join(words[start : start + PHRASE_WORDS]) for start in range(len(words) - PHRASE_WORDS + 1)}


def test_no_given_cell_soon_after_an_answer_repeats_its_solution(number):
    """Only what is new in the solution counts. "Soon" is down to the next exercise's answer."""
    source = load_source(number)
    steps = {step.exercise.id: step for step in read_steps(source, load_lesson(PLACES.checks_path(number)))}
    cells = [cell for cell in source.cells if cell.role not in (INSTRUCTOR, REAL_AWS)]
    for index, answer in enumerate(cells):
        if answer.role != "answer":
            continue
        above = "\n".join(strip_solution(cell.source) for cell in cells[: index + 1])
        new = list_phrases(steps[answer.exercise].solution) - list_phrases(above)
        for cell in takewhile(lambda cell: cell.role != "answer", cells[index + 1 :]):
            # The next version of a file has to keep what the answer has put into it.
            if cell.role == "given" and cell.kind == "code" and not cell.source.startswith("%%writefile"):
                assert not new & list_phrases(cell.source), f"This repeats {answer.exercise}:\n{cell.source}"


def test_no_two_covers_are_in_a_row(number):
    cells = notebooks.read(PLACES.notebook_path(number)).cells
    for above, below in pairwise(cell.source for cell in cells):
        assert not (above.startswith("<details") and below.startswith("<details")), below
