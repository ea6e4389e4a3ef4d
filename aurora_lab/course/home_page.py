"""Writes the page that JupyterLab opens for a returning learner.

It shows the next exercise, due review questions, the last shift and the progress in each lesson. It is a file in the
learner's folder, rewritten at each start and after each solved exercise, answered question and shift.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from aurora_lab.course import notebooks
from aurora_lab.course.places import (
    HOME_PAGE,
    WORKSPACE_ENV_VAR,
    CatalogEntry,
    CourseError,
    CoursePaths,
    find_places,
    read_catalog,
)
from aurora_lab.course.progress import ProgressLog, next_exercise
from aurora_lab.course.review import ReviewSchedule, format_due_count
from aurora_lab.course.shift.incidents import REQUIRED_LESSONS
from aurora_lab.course.shift.record import ShiftRecord, load_recent_shift
from aurora_lab.emulator.controlplane.home import Home

QUESTIONS_NOTEBOOK = "Questions.ipynb"
EXERCISE_HEADING = re.compile(r"^### (\d\d\.\d+) (.+)$", re.MULTILINE)
CONSOLE_LINK = "#open-console"
"""page_plugins.js opens the console for a click on a link to this address."""
REVIEW_CELL = "from aurora_lab import lab\n\nlab.review()"


def write_home_page(home: Home, paths: CoursePaths, folder: Path) -> str:
    """Write the page to the learner's folder, and return its line about due questions. Raises OSError."""
    lessons, solved_at = read_catalog(paths.lessons), ProgressLog(home).solved_exercises()
    due_line = format_due_count(len(ReviewSchedule(home, lessons).due_exercises()))
    (folder / HOME_PAGE).write_text(
        render_home_page(lessons, solved_at, due_line, load_recent_shift(home)), encoding="utf-8"
    )
    if not (folder / QUESTIONS_NOTEBOOK).exists():
        (folder / QUESTIONS_NOTEBOOK).write_text(
            notebooks.dumps(_build_questions_notebook()), encoding="utf-8"
        )
    return due_line


def clear_review_outputs(folder: Path) -> None:
    """Clear the outputs of the questions notebook, because they reveal answers. Raises OSError."""
    path, original = folder / QUESTIONS_NOTEBOOK, _build_questions_notebook()
    with suppress(notebooks.NotebookError):
        if [cell.source for cell in notebooks.read(path).cells] == [cell.source for cell in original.cells]:
            path.write_text(notebooks.dumps(original), encoding="utf-8")


def record_solved(home: Home, exercise: str) -> None:
    """Record that an exercise is solved, and refresh the home page. Raises OSError."""
    ProgressLog(home).record_pass(exercise)
    refresh_home_page(home)


def refresh_home_page(home: Home, folder: Path | None = None) -> None:
    """Rewrite the home page, if it exists, after the learner's progress has changed."""
    folder = folder or Path(os.environ.get(WORKSPACE_ENV_VAR) or os.devnull)
    if (folder / HOME_PAGE).is_file():
        with suppress(OSError, CourseError):
            write_home_page(home, find_places(), folder)


def render_home_page(
    lessons: Sequence[CatalogEntry],
    solved_at: Mapping[str, str],
    due_line: str,
    shift: ShiftRecord | None = None,
) -> str:
    """Return the page as Markdown. `due_line` comes from `format_due_count`, and `shift` is the most recent shift."""
    lines = ["# Your lessons", ""]
    if exercise := next_exercise(lessons, solved_at):
        lesson = next(entry for entry in lessons if exercise in entry.exercises)
        lines += [
            f"**Next:** {_exercise_link(lesson, exercise)}, {_format_time_remaining(lesson, solved_at)}",
            "",
        ]
    else:
        lines += ["You've solved everything.", ""]
    if due_line:
        lines += [f"**{due_line[0].upper()}{due_line[1:]}:** [answer here]({QUESTIONS_NOTEBOOK})", ""]
    if shift and (shift.outcomes or shift.again):
        lines += [_format_last_shift(shift), ""]
    elif not any(
        lesson.unsolved_required(solved_at) for lesson in lessons if lesson.number in REQUIRED_LESSONS
    ):
        lines += ["**You're ready for a night on call:** type `aurora-lab shift` in a terminal.", ""]
    lines += ["| lesson | minutes | solved |", "|---|---|---|"]
    for lesson in lessons:
        solved = len(lesson.exercises) - len(lesson.unsolved(solved_at))
        marks = "".join("●" if name in solved_at else "○" for name in lesson.exercises)
        link = f"[{lesson.number} {lesson.title}]({quote(lesson.path.name)})"
        state = "" if lesson.unsolved_required(solved_at) else "✓ "
        lines.append(f"| {state}{link} | {lesson.minutes} | {marks} {solved} |")
    lines += ["", f"[Open the console]({CONSOLE_LINK}) to create, watch and change clusters by clicking."]
    return "\n".join([*lines, "", "How lessons and commands work: [README](README.md)", ""])


def _format_last_shift(shift: ShiftRecord) -> str:
    successes = sum(not outcome.is_missed for outcome in shift.outcomes)
    next_step = (
        "`aurora-lab shift --missed` replays the incidents that you missed"
        if shift.missed_incidents()
        else "`aurora-lab shift` starts a new night"
    )
    return (
        f"**Your last night on call:** {successes} of {shift.planned} went well. In a terminal, {next_step}, and "
        "`aurora-lab shift --last` prints your last report."
    )


def _exercise_link(lesson: CatalogEntry, exercise: str) -> str:
    """A link to the exercise's heading in its notebook."""
    titles = dict(EXERCISE_HEADING.findall("\n".join(_read_markdown_cells(lesson.path))))
    title = f"{exercise} {titles[exercise]}" if exercise in titles else exercise
    return f"[{title}]({quote(lesson.path.name)}#{quote(title.replace(' ', '-'))}) in *{lesson.title}*"


def _read_markdown_cells(notebook: Path) -> list[str]:
    with suppress(notebooks.NotebookError):
        return [str(cell.source) for cell in notebooks.read(notebook).cells if cell.cell_type == "markdown"]
    return []


def _format_time_remaining(lesson: CatalogEntry, solved_at: Mapping[str, str]) -> str:
    """Estimate how long the rest of a lesson takes."""
    share = len(lesson.unsolved(solved_at)) / max(1, len(lesson.exercises))
    minutes = max(5, 5 * round(lesson.minutes * share / 5))
    return f"{minutes} minutes" if share == 1 else f"{minutes} minutes to the end of the lesson"


def _build_questions_notebook() -> notebooks.Notebook:
    notebook = notebooks.new_notebook()
    notebook.metadata["kernelspec"] = dict(notebooks.KERNELSPEC)
    prose = "Run the cell (Shift+Enter). It asks a few questions from lessons that you've done, and costs nothing."
    notebook.cells = [notebooks.new_markdown_cell(prose, "how"), notebooks.new_code_cell(REVIEW_CELL, "ask")]
    return notebook
