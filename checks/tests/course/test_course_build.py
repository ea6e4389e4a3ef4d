"""Building a lesson's notebooks, and what every lesson must have."""

from __future__ import annotations

import copy
import dataclasses
import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click.testing
import pytest

from aurora_lab.cli.authoring.build import (
    build_learner_notebook,
    build_lesson_files,
    build_solved_notebook,
    find_failed_checks,
    scrub_paths,
    strip_outputs,
)
from aurora_lab.cli.authoring.lint import lint_lesson
from aurora_lab.cli.authoring.notes import format_instructor_notes
from aurora_lab.cli.main import main
from aurora_lab.course import notebooks
from aurora_lab.course.cards import Card, Status
from aurora_lab.course.exercises import Lesson, Prediction, Wrong, load_lesson
from aurora_lab.course.lesson_source import LessonSource, SourceCell, find_solution, read_source
from aurora_lab.course.places import COURSE_ENV_VAR, CoursePaths, find_places
from support.course.lesson_sources import copy_course, load_source

NUMBERS = find_places().lesson_numbers()

Spoil = Callable[[LessonSource], LessonSource]


@pytest.fixture(scope="module")
def places() -> CoursePaths:
    return find_places()


@pytest.fixture(params=NUMBERS)
def authored(request: pytest.FixtureRequest, places: CoursePaths) -> tuple[LessonSource, Lesson]:
    return load_source(request.param), load_lesson(places.checks_path(request.param))


@pytest.mark.parametrize("number", NUMBERS)
def test_the_built_notebooks_are_what_their_source_gives(places: CoursePaths, number: str) -> None:
    assert build_lesson_files(places, number, check=True) == []


def test_drift_is_found(places: CoursePaths, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    spoiled = copy_course(places, tmp_path)
    lesson, solved = spoiled.notebook_path("05"), spoiled.source_path("05").with_suffix(".ipynb")
    lesson.write_text(lesson.read_text().replace("cluster", "clutter"))
    solved.write_text(solved.read_text().replace("cluster", "clutter"))
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path))
    result = click.testing.CliRunner().invoke(main, ["build", "5", "--check"])
    assert result.exit_code == 1
    assert result.stderr.count("is not what 05_hands_on_psql.py gives") == 2


@pytest.mark.parametrize(
    ("arguments", "why"),
    [(["42"], "no source of lesson 42. There are: 00, "), (["x"], "no source of lesson x")],
)
def test_a_lesson_that_is_not_there_is_named(
    places: CoursePaths, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: list[str], why: str
) -> None:
    monkeypatch.setenv(COURSE_ENV_VAR, str(copy_course(places, tmp_path).root))
    result = click.testing.CliRunner().invoke(main, ["build", *arguments])
    assert result.exit_code == 1
    assert why in result.stderr


def test_a_lesson_holds_no_solution_and_no_output_but_the_references(
    authored: tuple[LessonSource, Lesson],
) -> None:
    source, lesson = authored
    built = build_learner_notebook(source, lesson)
    text = notebooks.dumps(built)
    assert "SOLUTION" not in text
    for cell in source.cells:
        for line in _solution_lines(cell):
            assert json.dumps(line)[1:-1] not in text
    for cell in built.cells:
        if cell.cell_type == "code":
            assert len(cell.outputs) == (notebooks.cell_mark(cell)["role"] == "check")


def test_a_reference_is_what_the_check_says_when_it_is_solved(places: CoursePaths) -> None:
    for number in NUMBERS:
        lesson, solved = (
            {
                cell.id: cell
                for cell in notebooks.read(path).cells
                if notebooks.cell_mark(cell).get("role") == "check"
            }
            for path in (places.notebook_path(number), places.source_path(number).with_suffix(".ipynb"))
        )
        assert lesson.keys() == solved.keys()
        for name, cell in lesson.items():
            first = solved[name].outputs[-1].data["text/plain"].splitlines()[0]
            assert f"`{first}`" in " ".join(cell.outputs[0].data["text/plain"].split())


def test_an_exercise_that_its_solution_does_not_solve_is_named(places: CoursePaths) -> None:
    solved = notebooks.read(places.source_path("00").with_suffix(".ipynb"))
    assert find_failed_checks(solved) == []
    check = next(cell for cell in solved.cells if notebooks.cell_mark(cell).get("role") == "check")
    check.outputs = [notebooks.new_output(Card(Status.FAIL, "00.1 Give an answer: not yet").mime_bundle())]
    (fault,) = find_failed_checks(solved)
    assert fault == "The solution doesn't solve 00.1:\n✗ 00.1 Give an answer: not yet"


def _solution_lines(cell: SourceCell) -> list[str]:
    lines = [line.strip() for line in cell.source.splitlines()]
    if "### BEGIN SOLUTION" not in lines:
        return []
    begin, end = lines.index("### BEGIN SOLUTION"), lines.index("### END SOLUTION")
    # Of a script with a mistake in it, the exercise gives the lines that are right.
    given = {*lines[:begin], *lines[end:]}
    # Long enough to be an answer: a bracket stands in other cells too.
    return [line for line in lines[begin + 1 : end] if len(line) > 30 and line not in given]


def test_two_builds_give_the_same_text(authored: tuple[LessonSource, Lesson]) -> None:
    assert notebooks.dumps(build_learner_notebook(*authored)) == notebooks.dumps(
        build_learner_notebook(*authored)
    )


@pytest.mark.ci("nbgrader's own view of the lessons", unless=("aurora_lab/course/", "solutions/"))
def test_both_notebooks_are_valid_for_nbgrader(authored: tuple[LessonSource, Lesson]) -> None:
    from nbgrader.nbgraderformat import reads as nbgrader_reads

    for made in (build_learner_notebook(*authored), build_solved_notebook(*authored)):
        nbgrader_reads(notebooks.dumps(made), as_version=4)
        marks = [cell.metadata.nbgrader for cell in made.cells if "nbgrader" in cell.metadata]
        graded = [mark for mark in marks if mark["grade"]]
        assert len(graded) == len(authored[1].exercises)
        assert all(mark["points"] > 0 for mark in graded)


def test_every_lesson_has_what_it_must(authored: tuple[LessonSource, Lesson]) -> None:
    assert lint_lesson(*authored) == []


def _with(lesson: LessonSource, kind: str, text: str) -> LessonSource:
    """The lesson with another text in its first cell of this kind."""
    cells = list(lesson.cells)
    number = next(number for number, cell in enumerate(cells) if cell.kind == kind)
    cells[number] = dataclasses.replace(cells[number], source=text)
    return dataclasses.replace(lesson, cells=tuple(cells))


def _without(role: str, exercise: str = "05.1") -> Spoil:
    def spoil(source: LessonSource) -> LessonSource:
        return _keep(source, lambda cell: (cell.role, cell.exercise) != (role, exercise))

    return spoil


def _keep(source: LessonSource, wanted: Callable[[SourceCell], bool]) -> LessonSource:
    return dataclasses.replace(source, cells=tuple(cell for cell in source.cells if wanted(cell)))


def _prose(text: str) -> Spoil:
    """The lesson with a first cell of prose that says this."""
    return lambda source: _with(source, "markdown", f"![](attachment:05_goal.png)\n\n{text}")


def _front(**changed: Any) -> Spoil:
    return lambda source: dataclasses.replace(
        source, front_matter=dataclasses.replace(source.front_matter, **changed)
    )


def _stranger(source: LessonSource) -> LessonSource:
    cell = next(cell for cell in source.cells if cell.role == "check")
    return dataclasses.replace(source, cells=(dataclasses.replace(cell, exercise="05.99"), *source.cells))


def _on_aws(text: str) -> Spoil:
    """The lesson with this in place of the first cell that makes something on AWS."""

    def spoil(source: LessonSource) -> LessonSource:
        number = next(i for i, cell in enumerate(source.cells) if cell.source.startswith("%%real_aws 05"))
        cell = dataclasses.replace(source.cells[number], source=text)
        return dataclasses.replace(source, cells=(*source.cells[:number], cell, *source.cells[number + 1 :]))

    return spoil


def _uncited(source: LessonSource) -> LessonSource:
    cells = [
        dataclasses.replace(cell, source=re.sub(r"\[[\d.]+\]", "", cell.source)) for cell in source.cells
    ]
    return dataclasses.replace(source, cells=tuple(cells))


@pytest.mark.parametrize(
    ("spoil", "why"),
    [
        (lambda source: _with(source, "code", "x = 1\n" * 26), "26 lines of code, at most 25"),
        (lambda source: _with(source, "code", f"x = '{'y' * 90}'"), "a line of code of 96 characters"),
        (_prose("word " * 121), "words of prose, at most 120"),
        (lambda source: _with(source, "markdown", "No picture."), "does not show its picture, as"),
        (_without("check"), "exercise 05.1 needs 1 check cell"),
        (_without("answer"), "exercise 05.1 needs 1 answer cell"),
        (_without("prediction"), "exercise 05.1 needs 1 prediction cell"),
        (_stranger, "the check cell of 05.99 belongs to no exercise"),
        (lambda source: dataclasses.replace(source, cells=source.cells[:-1]), "does not end with a question"),
        (lambda source: _keep(source, lambda cell: "simulated here" not in cell.source), "honesty table"),
        (_uncited, "no fact is cited"),
        (_prose("Aurora keeps 35 days of it. That is long."), "'35 days' is a figure of AWS's"),
        (_prose("A class costs $0.26 an hour [8.16]."), "a price needs its citation and its date"),
        (_prose("A class costs $0.26 an hour, in 2026-03."), "a price needs its citation and its date"),
        (_prose("$0.26 and $0.52 an hour, in 2026-03 [8.16]."), "are shown as a formula"),
        (_prose("This is so [3.1, 3.2]."), "is not a citation; write each as [3.11]"),
        (_prose("This is so (FACTS 3.1)."), "is not a citation"),
        (_on_aws("make()"), "must begin with %%real_aws, or it would always run"),
        (_on_aws("%%real_aws\nmake()"), "does not say what it makes"),
        (_on_aws("%%real_aws 05 | a cluster\nmake()"), "'a cluster' is not a valid plan item"),
        (_on_aws("%%real_aws 03 | 1 Aurora db.t4g.medium"), "a plan of lesson 03 in lesson 05"),
        (_front(minutes=600), "600 minutes"),
        (_front(objectives=(" ",)), "names no objective"),
        (_front(when_late=""), "what to leave out when late"),
    ],
)
def test_a_lesson_that_lacks_something_is_named(places: CoursePaths, spoil: Spoil, why: str) -> None:
    source, lesson = load_source("05"), load_lesson(places.checks_path("05"))
    assert any(why in fault for fault in lint_lesson(spoil(source), lesson))


def test_notes_for_instructors_are_not_for_learners(places: CoursePaths, tmp_path: Path) -> None:
    text = places.source_path("05").read_text()
    note = '# %% [markdown] tags=["instructor"]\n# Say this loudly. ' + "word " * 130
    path = tmp_path / "05_noted.py"
    (tmp_path / "pictures").symlink_to(places.solutions / "pictures")
    path.write_text(text.replace("# %%\nimport os", f"{note}\n\n# %%\nimport os"))
    source, lesson = read_source(path), load_lesson(places.checks_path("05"))
    assert lint_lesson(source, lesson) == []
    assert "Say this loudly" not in notebooks.dumps(build_learner_notebook(source, lesson))
    assert "Say this loudly" in notebooks.dumps(build_solved_notebook(source, lesson))
    assert "Say this loudly" in format_instructor_notes(source, lesson)


@pytest.mark.parametrize("number", NUMBERS)
def test_each_prediction_has_its_question_and_what_to_make_of_it_in_class(
    places: CoursePaths, number: str
) -> None:
    source, lesson = load_source(number), load_lesson(places.checks_path(number))
    notes = format_instructor_notes(source, lesson)
    predictions = {name: item.prediction for name, item in lesson.exercises.items() if item.prediction}
    for name, prediction in predictions.items():
        part = notes.split(f"## {name} ")[1].split("\n## ")[0]
        tempting = re.search(r"\n\nTempting: \*\*(\w)\*\*\. .+\n\nAsk: .+", part)
        assert tempting, name
        assert tempting[1] in prediction.letters.replace(prediction.right, ""), name
        assert all(f"- **{letter}** " in part.split("It's **")[0] for letter in prediction.letters), name


@pytest.mark.parametrize("number", NUMBERS)
def test_the_notes_hold_every_exercise_with_its_answer_and_mistakes(places: CoursePaths, number: str) -> None:
    source, lesson = load_source(number), load_lesson(places.checks_path(number))
    notes = click.testing.CliRunner().invoke(main, ["notes", number]).stdout
    for item in lesson.exercises.values():
        assert f"## {item.id} {item.title}" in notes
        assert find_solution(source, item.id) in notes
        assert all(wrong.explanation in notes for wrong in item.wrong.values())
    assert source.front_matter.when_late in notes


def _whole_solution(source: LessonSource) -> str:
    return f"Nearly all of it:\n{find_solution(source, '05.2')}"


@pytest.mark.parametrize(
    ("changed", "why"),
    [
        ({"hints": ["a", "b"]}, "2 hints, at least 3."),
        ({"hints": ["a", "b", "a"]}, "a hint is empty or repeated."),
        (
            {"hints": ["a", "b", _whole_solution]},
            "a hint is the whole solution; even the last must leave something to do.",
        ),
        ({"wrong": {}}, "0 wrong answers, at least 3."),
        ({"wrong": {name: Wrong("x", " ") for name in "abc"}}, "the wrong answer 'b' is not explained."),
        ({"prediction": Prediction("abc", "d", "Why.")}, "the right prediction is not one of its choices."),
    ],
)
def test_an_exercise_that_lacks_something_is_named(
    places: CoursePaths, changed: dict[str, Any], why: str
) -> None:
    source, lesson = load_source("05"), load_lesson(places.checks_path("05"))
    if "hints" in changed:
        changed = {"hints": [hint(source) if callable(hint) else hint for hint in changed["hints"]]}
    poor = dataclasses.replace(lesson["05.2"], **changed)
    assert f"exercise 05.2: {why}" in lint_lesson(source, Lesson("05", {**lesson.exercises, "05.2": poor}))


def test_a_lesson_with_few_exercises_is_named(places: CoursePaths) -> None:
    source, lesson = load_source("05"), load_lesson(places.checks_path("05"))
    few = Lesson("05", dict(list(lesson.exercises.items())[:5]))
    assert "05_hands_on_psql.py: 5 exercises, at least 6." in lint_lesson(source, few)


def test_folders_of_a_machine_are_taken_out_of_outputs() -> None:
    made = notebooks.new_notebook()
    cell = notebooks.new_code_cell("x", "x")
    cell.outputs = [
        notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "in /tmp/a b/home/x"})
    ]
    cell.metadata["execution"] = {"iopub.status.busy": "now"}
    made.cells = [cell]
    scrub_paths(made, {"/tmp/a b/home": "HOME"})
    assert made.cells[0].outputs[0].text == "in HOME/x"
    assert "execution" not in made.cells[0].metadata


def test_outputs_are_not_drift() -> None:
    made = notebooks.new_notebook()
    made.cells = [notebooks.new_code_cell("x", "x")]
    bare = notebooks.dumps(copy.deepcopy(made))
    made.cells[0].outputs = [
        notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "12:00"})
    ]
    made.cells[0].execution_count = 3
    assert strip_outputs(notebooks.dumps(made)) == strip_outputs(bare)
