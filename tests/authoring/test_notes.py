"""Tests the notes for instructors that `aurora-lab notes` prints."""

import re
from dataclasses import replace
from pathlib import Path

import click.testing
import pytest

from aurora_lab.authoring.agenda import Slot
from aurora_lab.authoring.build import build_notebook
from aurora_lab.authoring.notes import format_instructor_notes
from aurora_lab.authoring.outline import read_steps, strip_citations
from aurora_lab.cli.main import main
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import read_source
from aurora_lab.course.places import find_places
from support.course.lesson_sources import load_source
from support.course.style_rules import lint_style
from support.course.tea_lesson import create_tea_lesson

pytestmark = pytest.mark.extended

PLACES = find_places()


def test_instructor_cell_is_in_notes_and_solution_but_not_in_learner_notebook(tmp_path: Path) -> None:
    text = PLACES.source_path("05").read_text()
    note = '# %% [markdown] tags=["instructor"]\n# Say this loudly. ' + "word " * 130
    path = tmp_path / "05_noted.py"
    (tmp_path / "pictures").symlink_to(PLACES.solutions / "pictures")
    path.write_text(text.replace("\n# %%\n", f"\n{note}\n\n# %%\n", 1))
    source, lesson = read_source(path), load_lesson(PLACES.checks_path("05"))
    assert lint_style(source, lesson) == []
    assert "Say this loudly" not in notebooks.dumps(build_notebook(source, lesson, solved=False))
    assert "Say this loudly" in notebooks.dumps(build_notebook(source, lesson, solved=True))
    assert "Say this loudly" in format_instructor_notes(source, lesson)


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_notes_list_options_and_tempting_wrong_answer_of_each_prediction(number: str) -> None:
    source, lesson = load_source(number), load_lesson(PLACES.checks_path(number))
    notes = format_instructor_notes(source, lesson)
    predictions = {name: item.prediction for name, item in lesson.exercises.items() if item.prediction}
    for name, prediction in predictions.items():
        section = notes.split(f"\nExercise {name}, ")[1].split("\n## ")[0]
        tempting = re.search(r"\n\nTempting: \*\*(\w)\*\*\. .+\n\nAsk: .+", section)
        assert tempting, name
        assert tempting[1] in prediction.letters.replace(prediction.right, ""), name
        assert all(f"- **{letter}** " in section.split("It's **")[0] for letter in prediction.letters), name


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_notes_contain_every_exercise_with_solution_and_described_mistakes(number: str) -> None:
    source, lesson = load_source(number), load_lesson(PLACES.checks_path(number))
    notes = click.testing.CliRunner().invoke(main, ["notes", number]).stdout
    steps = list(read_steps(source, lesson))
    assert len(steps) == len(lesson.exercises)
    for step in steps:
        item = step.exercise
        assert f": {item.title}\n\nExercise {item.id}, " in notes
        assert step.task and strip_citations(step.task) in notes
        assert step.solution and step.solution in notes
        assert all(strip_citations(wrong.explanation) in notes for wrong in item.wrong.values())
    assert re.search("### Known mistakes\n\n- .+\n  - ", notes)


def test_notes_have_the_plan_and_then_the_exercises(tmp_path: Path) -> None:
    mistakes = ["### Known mistakes", "- It is cold.", "- It is weak."]
    plan = [
        "| time since the start | minutes | what |",
        "|---|--:|---|",
        "| 00:00 | 2 | Slide: Leaves |",
        "| 00:02 | 7 | 1 of 2: Brew |",
        "| 00:09 |  | Slide: Heat |",
        "| 00:09 | 4 | 2 of 2: Pour |",
        "| 00:13 | 3 | Slide: Cups |",
        "| 00:16 | | End |",
    ]
    assert format_instructor_notes(*create_tea_lesson(tmp_path)).split("\n\n") == [
        "# 20 · Tea: notes for instructors",
        "On their own, a learner needs 30 minutes for the core.",
        "**If you are late:** Skip “Pour”. Leave out the cake.",
        *("Afterward, a learner can:", "- brew\n- pour", "\n".join(plan)),
        "## What to say",
        "**Leaves** (00:00). 2 minutes. Show them.",
        "**Cups** (00:13). 3 minutes. Wrap up.",
        "Be brief.",
        *("## 1 of 2: Brew", "Exercise 20.1, 00:02, 7 minutes."),
        *("**Predict.** Is it hot?", "- **a** yes\n- **b** no", "It's **a**. It boils."),
        *("Tempting: **b**. It looks cold.", "Ask: Why?"),
        *("### Task", "Create `tea`.", "### Solution", "```python\ntea = 1\n```", *mistakes),
        *("## 2 of 2: Pour", "Exercise 20.2, 00:09, 4 minutes."),
        *("### Task", "Pour it.", "### Solution", "```bash\npour\n```", *mistakes),
        *("## Optional: Bake", "Exercise 20.3, if there is time."),
        *("### Task", "Bake it.", "### Solution", "```python\nbake()\n```", *mistakes),
        "**Flour** (slide). 1 minute. Mention it.",
        "Cake takes long.\n",
    ]


@pytest.mark.parametrize(
    ("minutes", "last_rows"),
    [(10, ["| 09:07 | 3 | Summary and questions |", "| 09:10 | | End |"]), (5, ["| 09:07 | | End |"])],
)
def test_slot_sets_the_end_and_makes_a_skipped_exercise_optional(
    tmp_path: Path, minutes: int, last_rows: list[str]
) -> None:
    slot = Slot("Tea", minutes, skipped=("20.2",))
    notes = format_instructor_notes(*create_tea_lesson(tmp_path, ""), slot, 9 * 60)
    rows = ["| start | minutes | what |", "|---|--:|---|", "| 09:00 | 7 | 1 of 2: Brew |", *last_rows]
    assert re.findall(r"^\|.*", notes, re.MULTILINE) == rows
    assert re.findall("Exercise (.*)", notes) == [
        "20.1, 09:00, 7 minutes.",
        "20.2, if there is time, 4 minutes.",
        "20.3, if there is time.",
    ]


@pytest.mark.parametrize(
    ("slot", "end"), [(None, "| 00:30 | | End |"), (Slot("Tea", 40), "| 00:40 | | End |")]
)
def test_without_a_table_of_minutes_only_the_start_and_the_end_have_a_time(
    tmp_path: Path, slot: Slot | None, end: str
) -> None:
    source, lesson = create_tea_lesson(tmp_path, "")
    notes = format_instructor_notes(replace(source, cells=source.cells[1:]), lesson, slot)
    rows = ["| 00:00 |  | 1 of 2: Brew |", "|  |  | 2 of 2: Pour |", end]
    assert re.findall(r"^\|.*", notes, re.MULTILINE)[2:] == rows
    assert "Exercise 20.2.\n" in notes


def test_notes_leave_out_what_the_lesson_does_not_have(tmp_path: Path) -> None:
    source, lesson = create_tea_lesson(tmp_path, "")
    source = replace(source, front_matter=replace(source.front_matter, objectives=(), when_late=""))
    exercises = {name: replace(item, wrong={}) for name, item in lesson.exercises.items()}
    notes = format_instructor_notes(source, replace(lesson, exercises=exercises))
    assert re.findall("Known mistakes|If you are late|Afterward", notes) == []
