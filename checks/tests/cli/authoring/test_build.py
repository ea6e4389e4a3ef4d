"""Tests how `aurora-lab build` generates a lesson's notebooks from its source."""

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

LESSON_NUMBERS = find_places().lesson_numbers()

Mutation = Callable[[LessonSource], LessonSource]


@pytest.fixture(scope="module")
def places() -> CoursePaths:
    return find_places()


@pytest.fixture(params=LESSON_NUMBERS)
def source_and_lesson(request: pytest.FixtureRequest, places: CoursePaths) -> tuple[LessonSource, Lesson]:
    return load_source(request.param), load_lesson(places.checks_path(request.param))


@pytest.mark.parametrize("number", LESSON_NUMBERS)
def test_committed_notebooks_match_their_source(places: CoursePaths, number: str) -> None:
    assert build_lesson_files(places, number, check=True) == []


def test_build_check_fails_when_notebooks_differ_from_source(
    places: CoursePaths, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    course = copy_course(places, tmp_path)
    lesson, solved = course.notebook_path("05"), course.source_path("05").with_suffix(".ipynb")
    lesson.write_text(lesson.read_text().replace("cluster", "clutter"))
    solved.write_text(solved.read_text().replace("cluster", "clutter"))
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path))
    result = click.testing.CliRunner().invoke(main, ["build", "5", "--check"])
    assert result.exit_code == 1
    assert result.stderr.count("is not what 05_hands_on_psql.py gives") == 2


@pytest.mark.parametrize(
    ("arguments", "message"),
    [(["42"], "no source of lesson 42. There are: 00, "), (["x"], "no source of lesson x")],
)
def test_build_of_unknown_lesson_fails_and_names_it(
    places: CoursePaths, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: list[str], message: str
) -> None:
    monkeypatch.setenv(COURSE_ENV_VAR, str(copy_course(places, tmp_path).root))
    result = click.testing.CliRunner().invoke(main, ["build", *arguments])
    assert result.exit_code == 1
    assert message in result.stderr


def test_learner_notebook_has_no_solutions_and_only_reference_outputs(
    source_and_lesson: tuple[LessonSource, Lesson],
) -> None:
    source, lesson = source_and_lesson
    built = build_learner_notebook(source, lesson)
    text = notebooks.dumps(built)
    assert "SOLUTION" not in text
    for cell in source.cells:
        for line in _solution_lines(cell):
            assert json.dumps(line)[1:-1] not in text
    for cell in built.cells:
        if cell.cell_type == "code":
            assert len(cell.outputs) == (notebooks.cell_mark(cell)["role"] == "check")


def test_reference_output_quotes_first_line_of_solved_check(places: CoursePaths) -> None:
    for number in LESSON_NUMBERS:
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


def test_find_failed_checks_reports_solution_that_fails_its_check(places: CoursePaths) -> None:
    solved = notebooks.read(places.source_path("00").with_suffix(".ipynb"))
    assert find_failed_checks(solved) == []
    check = next(cell for cell in solved.cells if notebooks.cell_mark(cell).get("role") == "check")
    check.outputs = [notebooks.new_output(Card(Status.FAIL, "00.1 Give an answer: not yet").mime_bundle())]
    (problem,) = find_failed_checks(solved)
    assert problem == "The solution doesn't solve 00.1:\n✗ 00.1 Give an answer: not yet"


def _solution_lines(cell: SourceCell) -> list[str]:
    lines = [line.strip() for line in cell.source.splitlines()]
    if "### BEGIN SOLUTION" not in lines:
        return []
    begin, end = lines.index("### BEGIN SOLUTION"), lines.index("### END SOLUTION")
    # If the exercise is to fix a script, the learner gets its correct lines.
    given = {*lines[:begin], *lines[end:]}
    # Short lines, such as a bracket, also occur in other cells.
    return [line for line in lines[begin + 1 : end] if len(line) > 30 and line not in given]


def test_build_is_deterministic(source_and_lesson: tuple[LessonSource, Lesson]) -> None:
    assert notebooks.dumps(build_learner_notebook(*source_and_lesson)) == notebooks.dumps(
        build_learner_notebook(*source_and_lesson)
    )


@pytest.mark.ci("nbgrader's own view of the lessons", unless=("aurora_lab/course/", "solutions/"))
def test_learner_and_solved_notebooks_are_valid_for_nbgrader(
    source_and_lesson: tuple[LessonSource, Lesson],
) -> None:
    from nbgrader.nbgraderformat import reads as nbgrader_reads

    for notebook in (build_learner_notebook(*source_and_lesson), build_solved_notebook(*source_and_lesson)):
        nbgrader_reads(notebooks.dumps(notebook), as_version=4)
        marks = [cell.metadata.nbgrader for cell in notebook.cells if "nbgrader" in cell.metadata]
        graded = [mark for mark in marks if mark["grade"]]
        assert len(graded) == len(source_and_lesson[1].exercises)
        assert all(mark["points"] > 0 for mark in graded)


def test_every_lesson_passes_lint(source_and_lesson: tuple[LessonSource, Lesson]) -> None:
    assert lint_lesson(*source_and_lesson) == []


def _replace_first_cell(lesson: LessonSource, kind: str, text: str) -> LessonSource:
    """Return the lesson with `text` in its first cell of this kind."""
    cells = list(lesson.cells)
    number = next(number for number, cell in enumerate(cells) if cell.kind == kind)
    cells[number] = dataclasses.replace(cells[number], source=text)
    return dataclasses.replace(lesson, cells=tuple(cells))


def _without_cell(role: str, exercise: str = "05.1") -> Mutation:
    def mutate(source: LessonSource) -> LessonSource:
        return _filter_cells(source, lambda cell: (cell.role, cell.exercise) != (role, exercise))

    return mutate


def _filter_cells(source: LessonSource, predicate: Callable[[SourceCell], bool]) -> LessonSource:
    return dataclasses.replace(source, cells=tuple(cell for cell in source.cells if predicate(cell)))


def _with_prose(text: str) -> Mutation:
    """Return a mutation that puts `text` into the first Markdown cell."""
    return lambda source: _replace_first_cell(source, "markdown", f"![](attachment:05_goal.png)\n\n{text}")


def _with_front_matter(**changes: Any) -> Mutation:
    return lambda source: dataclasses.replace(
        source, front_matter=dataclasses.replace(source.front_matter, **changes)
    )


def _add_check_of_unknown_exercise(source: LessonSource) -> LessonSource:
    cell = next(cell for cell in source.cells if cell.role == "check")
    return dataclasses.replace(source, cells=(dataclasses.replace(cell, exercise="05.99"), *source.cells))


def _with_real_aws_cell(text: str) -> Mutation:
    """Return a mutation that replaces the first cell that creates resources on AWS."""

    def mutate(source: LessonSource) -> LessonSource:
        number = next(i for i, cell in enumerate(source.cells) if cell.source.startswith("%%real_aws 05"))
        cell = dataclasses.replace(source.cells[number], source=text)
        return dataclasses.replace(source, cells=(*source.cells[:number], cell, *source.cells[number + 1 :]))

    return mutate


def _remove_citations(source: LessonSource) -> LessonSource:
    cells = [
        dataclasses.replace(cell, source=re.sub(r"\[[\d.]+\]", "", cell.source)) for cell in source.cells
    ]
    return dataclasses.replace(source, cells=tuple(cells))


@pytest.mark.parametrize(
    ("mutate", "message"),
    [
        (lambda source: _replace_first_cell(source, "code", "x = 1\n" * 26), "26 lines of code, at most 25"),
        (
            lambda source: _replace_first_cell(source, "code", f"x = '{'y' * 90}'"),
            "a line of code of 96 characters",
        ),
        (_with_prose("word " * 121), "words of prose, at most 120"),
        (
            lambda source: _replace_first_cell(source, "markdown", "No picture."),
            "does not show its picture, as",
        ),
        (_without_cell("check"), "exercise 05.1 needs 1 check cell"),
        (_without_cell("answer"), "exercise 05.1 needs 1 answer cell"),
        (_without_cell("prediction"), "exercise 05.1 needs 1 prediction cell"),
        (_add_check_of_unknown_exercise, "the check cell of 05.99 belongs to no exercise"),
        (lambda source: dataclasses.replace(source, cells=source.cells[:-1]), "does not end with a question"),
        (
            lambda source: _filter_cells(source, lambda cell: "simulated here" not in cell.source),
            "honesty table",
        ),
        (_remove_citations, "no fact is cited"),
        (_with_prose("Aurora keeps 35 days of it. That is long."), "'35 days' is a figure of AWS's"),
        (_with_prose("A class costs $0.26 an hour [8.16]."), "a price needs its citation and its date"),
        (_with_prose("A class costs $0.26 an hour, in 2026-03."), "a price needs its citation and its date"),
        (_with_prose("$0.26 and $0.52 an hour, in 2026-03 [8.16]."), "are shown as a formula"),
        (_with_prose("This is so [3.1, 3.2]."), "is not a citation; write each as [3.11]"),
        (_with_prose("This is so (FACTS 3.1)."), "is not a citation"),
        (_with_real_aws_cell("make()"), "must begin with %%real_aws, or it would always run"),
        (_with_real_aws_cell("%%real_aws\nmake()"), "does not say what it makes"),
        (_with_real_aws_cell("%%real_aws 05 | a cluster\nmake()"), "'a cluster' is not a valid plan item"),
        (_with_real_aws_cell("%%real_aws 03 | 1 Aurora db.t4g.medium"), "a plan of lesson 03 in lesson 05"),
        (_with_front_matter(minutes=600), "600 minutes"),
        (_with_front_matter(objectives=(" ",)), "names no objective"),
        (_with_front_matter(when_late=""), "what to leave out when late"),
    ],
)
def test_lint_reports_each_violation_of_lesson_rules(
    places: CoursePaths, mutate: Mutation, message: str
) -> None:
    source, lesson = load_source("05"), load_lesson(places.checks_path("05"))
    assert any(message in problem for problem in lint_lesson(mutate(source), lesson))


def test_instructor_cell_is_in_notes_and_solution_but_not_in_learner_notebook(
    places: CoursePaths, tmp_path: Path
) -> None:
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


@pytest.mark.parametrize("number", LESSON_NUMBERS)
def test_notes_list_options_and_tempting_wrong_answer_of_each_prediction(
    places: CoursePaths, number: str
) -> None:
    source, lesson = load_source(number), load_lesson(places.checks_path(number))
    notes = format_instructor_notes(source, lesson)
    predictions = {name: item.prediction for name, item in lesson.exercises.items() if item.prediction}
    for name, prediction in predictions.items():
        section = notes.split(f"## {name} ")[1].split("\n## ")[0]
        tempting = re.search(r"\n\nTempting: \*\*(\w)\*\*\. .+\n\nAsk: .+", section)
        assert tempting, name
        assert tempting[1] in prediction.letters.replace(prediction.right, ""), name
        assert all(f"- **{letter}** " in section.split("It's **")[0] for letter in prediction.letters), name


@pytest.mark.parametrize("number", LESSON_NUMBERS)
def test_notes_contain_every_exercise_with_solution_and_mistakes(places: CoursePaths, number: str) -> None:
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
    ("changes", "message"),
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
def test_lint_reports_bad_hints_wrong_answers_and_predictions(
    places: CoursePaths, changes: dict[str, Any], message: str
) -> None:
    source, lesson = load_source("05"), load_lesson(places.checks_path("05"))
    if "hints" in changes:
        changes = {"hints": [hint(source) if callable(hint) else hint for hint in changes["hints"]]}
    exercise = dataclasses.replace(lesson["05.2"], **changes)
    assert f"exercise 05.2: {message}" in lint_lesson(
        source, Lesson("05", {**lesson.exercises, "05.2": exercise})
    )


def test_lint_reports_lesson_with_fewer_than_six_exercises(places: CoursePaths) -> None:
    source, lesson = load_source("05"), load_lesson(places.checks_path("05"))
    short_lesson = Lesson("05", dict(list(lesson.exercises.items())[:5]))
    assert "05_hands_on_psql.py: 5 exercises, at least 6." in lint_lesson(source, short_lesson)


def test_scrub_paths_removes_local_paths_and_execution_metadata() -> None:
    notebook = notebooks.new_notebook()
    cell = notebooks.new_code_cell("x", "x")
    cell.outputs = [
        notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "in /tmp/a b/home/x"})
    ]
    cell.metadata["execution"] = {"iopub.status.busy": "now"}
    notebook.cells = [cell]
    scrub_paths(notebook, {"/tmp/a b/home": "HOME"})
    assert notebook.cells[0].outputs[0].text == "in HOME/x"
    assert "execution" not in notebook.cells[0].metadata


def test_strip_outputs_removes_outputs_and_execution_counts() -> None:
    notebook = notebooks.new_notebook()
    notebook.cells = [notebooks.new_code_cell("x", "x")]
    without_outputs = notebooks.dumps(copy.deepcopy(notebook))
    notebook.cells[0].outputs = [
        notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "12:00"})
    ]
    notebook.cells[0].execution_count = 3
    assert strip_outputs(notebooks.dumps(notebook)) == strip_outputs(without_outputs)
