"""Tests the notes for instructors that `aurora-lab notes` prints."""

from __future__ import annotations

import re
from pathlib import Path

import click.testing
import pytest

from aurora_lab.cli.authoring.build import build_notebook
from aurora_lab.cli.authoring.lint import lint_lesson
from aurora_lab.cli.authoring.notes import format_instructor_notes
from aurora_lab.cli.authoring.outline import read_steps
from aurora_lab.cli.main import main
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import read_source
from aurora_lab.course.places import find_places
from support.course.lesson_sources import load_source

PLACES = find_places()


def test_instructor_cell_is_in_notes_and_solution_but_not_in_learner_notebook(tmp_path: Path) -> None:
    text = PLACES.source_path("05").read_text()
    note = '# %% [markdown] tags=["instructor"]\n# Say this loudly. ' + "word " * 130
    path = tmp_path / "05_noted.py"
    (tmp_path / "pictures").symlink_to(PLACES.solutions / "pictures")
    path.write_text(text.replace("\n# %%\n", f"\n{note}\n\n# %%\n", 1))
    source, lesson = read_source(path), load_lesson(PLACES.checks_path("05"))
    assert lint_lesson(source, lesson) == []
    assert "Say this loudly" not in notebooks.dumps(build_notebook(source, lesson, solved=False))
    assert "Say this loudly" in notebooks.dumps(build_notebook(source, lesson, solved=True))
    assert "Say this loudly" in format_instructor_notes(source, lesson)


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_notes_list_options_and_tempting_wrong_answer_of_each_prediction(number: str) -> None:
    source, lesson = load_source(number), load_lesson(PLACES.checks_path(number))
    notes = format_instructor_notes(source, lesson)
    predictions = {name: item.prediction for name, item in lesson.exercises.items() if item.prediction}
    for name, prediction in predictions.items():
        section = notes.split(f"## {name} ")[1].split("\n## ")[0]
        tempting = re.search(r"\n\nTempting: \*\*(\w)\*\*\. .+\n\nAsk: .+", section)
        assert tempting, name
        assert tempting[1] in prediction.letters.replace(prediction.right, ""), name
        assert all(f"- **{letter}** " in section.split("It's **")[0] for letter in prediction.letters), name


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_notes_contain_every_exercise_with_solution_and_mistakes(number: str) -> None:
    source, lesson = load_source(number), load_lesson(PLACES.checks_path(number))
    notes = click.testing.CliRunner().invoke(main, ["notes", number]).stdout
    steps = list(read_steps(source, lesson))
    assert len(steps) == len(lesson.exercises)
    for step in steps:
        item = step.exercise
        assert f"## {item.id} {item.title}" in notes
        assert step.task and step.task in notes
        assert step.solution and step.solution in notes
        assert all(wrong.explanation in notes for wrong in item.wrong.values())
    assert source.front_matter.when_late in notes
