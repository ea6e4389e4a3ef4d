"""Tests that our lessons follow our style, and that its rules find each violation."""

import dataclasses
import re
from collections.abc import Callable
from typing import Any

import pytest

from aurora_lab.course.exercises import Lesson, Wrong, load_lesson
from aurora_lab.course.formats.lesson_source import LessonSource, SourceCell, find_solution
from aurora_lab.course.places import find_places
from support.course.lesson_sources import load_source
from support.course.style_rules import lint_style

PLACES = find_places()

Mutation = Callable[[LessonSource], LessonSource]


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_every_lesson_passes_lint(number: str) -> None:
    assert lint_style(load_source(number), load_lesson(PLACES.checks_path(number))) == []


def _replace_first_cell(lesson: LessonSource, kind: str, text: str) -> LessonSource:
    """Return the lesson with `text` in its first cell of this kind."""
    cells = list(lesson.cells)
    number = next(number for number, cell in enumerate(cells) if cell.kind == kind)
    cells[number] = dataclasses.replace(cells[number], source=text)
    return dataclasses.replace(lesson, cells=tuple(cells))


def _filter_cells(source: LessonSource, predicate: Callable[[SourceCell], bool]) -> LessonSource:
    return dataclasses.replace(source, cells=tuple(cell for cell in source.cells if predicate(cell)))


def _with_prose(text: str) -> Mutation:
    """Return a mutation that puts `text` into the first Markdown cell."""
    return lambda source: _replace_first_cell(source, "markdown", text)


def _with_front_matter(**changes: Any) -> Mutation:
    return lambda source: dataclasses.replace(
        source, front_matter=dataclasses.replace(source.front_matter, **changes)
    )


def _remove_citations(source: LessonSource) -> LessonSource:
    cells = [
        dataclasses.replace(cell, source=re.sub(r"\[[\d.]+\]", "", cell.source)) for cell in source.cells
    ]
    return dataclasses.replace(source, cells=tuple(cells))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("mutate", "message"),
    [
        (
            lambda source: _replace_first_cell(source, "code", "x = 1\n" * 26),
            "26 lines of code, but at most 25",
        ),
        (
            lambda source: _replace_first_cell(source, "code", f"x = '{'y' * 90}'"),
            "a line of code of 96 characters",
        ),
        (_with_prose("word " * 121), "words of prose, but at most 120"),
        (lambda source: dataclasses.replace(source, cells=source.cells[:-1]), "does not end with a question"),
        (
            lambda source: _filter_cells(source, lambda cell: "simulated here" not in cell.source),
            "honesty table",
        ),
        (_remove_citations, "no fact is cited"),
        (_with_prose("Aurora keeps 35 days of it. That is long."), "'35 days' is an AWS figure"),
        (_with_prose("A class costs $0.26 an hour [8.16]."), "a price needs its citation and its date"),
        (_with_prose("A class costs $0.26 an hour, in 2026-03."), "a price needs its citation and its date"),
        (_with_prose("$0.26 and $0.52 an hour, in 2026-03 [8.16]."), "are shown as a formula"),
        (_with_prose("This is so [3.1, 3.2]."), "is not a citation; write each as [3.11]"),
        (_with_prose("This is so (FACTS 3.1)."), "is not a citation"),
        (
            lambda source: _replace_first_cell(source, "code", "%%real_aws 05 | a cluster\nmake()"),
            "'a cluster' is not a valid plan item",
        ),
        (_with_front_matter(minutes=600), "600 minutes"),
        (_with_front_matter(objectives=(" ",)), "names no objective"),
        (_with_front_matter(when_late=""), "what to leave out when late"),
    ],
)
def test_lint_reports_each_violation_of_lesson_rules(mutate: Mutation, message: str) -> None:
    source, lesson = load_source("05"), load_lesson(PLACES.checks_path("05"))
    assert any(message in problem for problem in lint_style(mutate(source), lesson))


def _whole_solution(source: LessonSource) -> str:
    return f"Nearly all of it:\n{find_solution(source, '05.2')}"


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"hints": ["a", "b"]}, "2 hints, but at least 3 are required."),
        ({"hints": ["a", "b", "a"]}, "a hint is empty or repeated."),
        (
            {"hints": ["a", "b", _whole_solution]},
            "a hint is the whole solution; even the last must leave something to do.",
        ),
        ({"wrong": {}}, "0 wrong answers, but at least 3 are required."),
        ({"wrong": {name: Wrong("x", " ") for name in "abc"}}, "the wrong answer 'b' is not explained."),
    ],
)
def test_lint_reports_bad_hints_and_wrong_answers(changes: dict[str, Any], message: str) -> None:
    source, lesson = load_source("05"), load_lesson(PLACES.checks_path("05"))
    if "hints" in changes:
        changes = {"hints": [hint(source) if callable(hint) else hint for hint in changes["hints"]]}
    exercise = dataclasses.replace(lesson["05.2"], **changes)
    assert f"exercise 05.2: {message}" in lint_style(
        source, Lesson("05", {**lesson.exercises, "05.2": exercise})
    )


def test_lint_reports_lesson_with_fewer_than_six_exercises() -> None:
    source, lesson = load_source("05"), load_lesson(PLACES.checks_path("05"))
    short_lesson = Lesson("05", dict(list(lesson.exercises.items())[:5]))
    assert "05_hands_on_psql.py: 5 exercises, but at least 6 are required." in lint_style(
        source, short_lesson
    )


@pytest.mark.parametrize(
    ("kind", "text", "problems"),
    [
        ("code", "x = 1\n" * 25, []),
        ("code", "x" * 92, []),
        ("code", "x" * 93, ["a line of code of 93 characters, but at most 92 are allowed."]),
        ("code", "", []),
        ("markdown", "word " * 120 + "`some code` (an aside) |", []),
        ("markdown", "word|" * 121, ["121 words of prose, but at most 120 are allowed."]),
        ("markdown", "$a\n \n$b `$c $d` \\$e\n```\n$f\n$g\n```", []),
        ("markdown", "We keep 35 days. Aurora is fine.", []),
        ("markdown", "Aurora keeps 35 days. So it is [3.11].", []),
        (
            "markdown",
            "It is so [3.11].\n\nAWS allows 2 TiB.",
            ["'2 TiB' is an AWS figure and needs a citation, such as [3.11]."],
        ),
        ("markdown", "It is so [99.1].", ["[99.1] is not in the fact table."]),
    ],
    ids=lambda value: value[:12] if isinstance(value, str) else "",
)
def test_cell_is_judged_at_its_limits_and_reported_by_its_number(
    kind: str, text: str, problems: list[str]
) -> None:
    source, lesson = load_source("05"), load_lesson(PLACES.checks_path("05"))
    source = dataclasses.replace(source, cells=(SourceCell(kind, text, "given", "", "new"), *source.cells))
    assert lint_style(source, lesson) == [f"05_hands_on_psql.py, cell 1: {problem}" for problem in problems]


@pytest.mark.parametrize(("minutes", "is_allowed"), [(4, False), (5, True), (90, True), (91, False)])
def test_lesson_takes_from_5_to_90_minutes(minutes: int, is_allowed: bool) -> None:
    source = _with_front_matter(minutes=minutes)(load_source("05"))
    problem = f"05_hands_on_psql.py: {minutes} minutes, but must be at least 5 and at most 90."
    assert lint_style(source, load_lesson(PLACES.checks_path("05"))) == ([] if is_allowed else [problem])


def test_exercise_without_minutes_is_reported() -> None:
    source = load_source("00")
    cells = [
        dataclasses.replace(cell, source=re.sub(r"(?m)^(\| exercise .*)00\.4", r"\1", cell.source))
        for cell in source.cells
    ]
    (problem,) = lint_style(
        dataclasses.replace(source, cells=tuple(cells)), load_lesson(PLACES.checks_path("00"))
    )
    assert "00.4 has no time on the agenda" in problem
