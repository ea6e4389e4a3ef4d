"""`aurora-lab class`: shows instructors each learner's progress and predictions, and who is stuck."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import click
from rich.live import Live
from rich.table import Table
from rich.text import Text

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.learning.workspace import find_lesson
from aurora_lab.common.home import Home
from aurora_lab.course.overview.classroom import (
    LearnerStatus,
    NoClassError,
    count_predictions,
    current_lesson,
    learner_homes,
    read_class_status,
)
from aurora_lab.course.overview.review import read_prediction
from aurora_lab.course.places import CatalogEntry, find_places, read_catalog
from aurora_lab.course.shift.record import income_sparkline

DEFAULT_LEARNERS_DIR = Path("~/aurora-workshop/learners")
"""Where the JupyterHub in `docker/workshop` keeps the learners' folders."""
POLL_SECONDS = 1.0
BAR_WIDTH = 24
MAX_PARALLEL_CHECKPOINTS = 4


@click.command("class")
@click.argument("folder", type=click.Path(path_type=Path), default=DEFAULT_LEARNERS_DIR)
@click.option("--lesson", default="", help="The lesson to show (default: the one worked on most recently).")
@click.option(
    "--predictions",
    "exercise",
    default="",
    help="Show the class's predictions for an exercise, such as 05.4.",
)
@click.option(
    "--checkpoint",
    "goal",
    default="",
    help=(
        "Move every learner to the start of a lesson or an exercise (05.6). This removes what that lesson has "
        "made. Their progress and their own resources are kept."
    ),
)
@click.option("--yes", is_flag=True, help="Do not ask before the lesson's clusters are removed.")
@click.option("--once", is_flag=True, help="Print the current state once and exit.")
@click.option(
    "--csv",
    "file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="Write attendance and solved exercises to this file, for all lessons or only for --lesson.",
)
def class_command(
    *, folder: Path, lesson: str, exercise: str, goal: str, yes: bool, once: bool, file: Path | None
) -> None:
    """Show each learner's status in each exercise: solved, or the number of attempts and the mistake.

    FOLDER has one folder for each learner, as the workshop's JupyterHub creates them. Learners who have been idle for
    ten minutes are highlighted. The display updates until Ctrl-C.
    """
    folder = folder.expanduser()
    if file and (goal or exercise):
        raise CommandError("--csv only writes a file. Run --checkpoint or --predictions by itself.")
    try:
        homes = learner_homes(folder)
        if file:
            _write_attendance_csv(file, homes, lesson)
            return
        if goal:
            _checkpoint_all(folder, list(homes), goal, yes=yes)
            return
        name = exercise.partition(".")[0] or lesson
        entry = find_lesson(name or current_lesson(homes.values(), read_catalog(find_places().lessons)))
        if exercise and exercise not in entry.exercises:
            raise CommandError(
                f"Lesson {entry.number} has no exercise {exercise}. It has {', '.join(entry.exercises)}."
            )

        def render() -> Table:
            learners = read_class_status(folder, entry.number)
            return (
                _predictions_chart(learners, entry, exercise)
                if exercise
                else _progress_table(learners, entry)
            )

        if once or not sys.stdout.isatty():
            context.make_console().print(render())
            return
        with Live(render(), auto_refresh=False, screen=True) as live:
            while True:
                time.sleep(POLL_SECONDS)
                live.update(render(), refresh=True)
    except NoClassError as error:
        raise CommandError(str(error)) from error
    except KeyboardInterrupt:
        return


def _write_attendance_csv(file: Path, homes: dict[str, Home], lesson: str) -> None:
    """Write each learner's attendance and solved exercises. Raise CommandError if the file can't be written."""
    from aurora_lab.grader.submissions.attendance import write_attendance  # noqa: PLC0415 - slow import

    entries = [find_lesson(lesson)] if lesson else read_catalog(find_places().lessons)
    try:
        write_attendance(file, homes, entries, include_shift=not lesson)
    except OSError as error:
        raise CommandError(f"{file} cannot be written ({error.strerror}). Choose another path.") from error
    click.echo(f"Wrote attendance and solved exercises to {file} (learners: {len(homes)}).", err=True)


def _progress_table(learners: list[LearnerStatus], entry: CatalogEntry) -> Table:
    has_shifts = any(learner.shift for learner in learners)
    headers = ["learner", *entry.exercises, "last active", *(["income by the minute"] if has_shifts else [])]
    table = Table(*headers, title=f"{entry.number} {entry.title}", box=None)
    for learner in learners:
        cells = []
        for exercise in entry.exercises:
            attempts = learner.attempts.get(exercise)
            if attempts is None or not (attempts.passed or attempts.failures):
                cells.append(Text("·", "dim"))
            elif attempts.passed:
                cells.append(Text("✓", "green"))
            else:
                cells.append(Text(f"✗{attempts.failures} {attempts.last_mistake}", "red"))
        table.add_row(
            Text(learner.label, "bold yellow" if learner.is_stuck else ""),
            *cells,
            Text(learner.activity, "yellow" if learner.is_stuck else ""),
            *([income_sparkline(learner.shift.income)] if learner.shift else []),
        )
    return table


def _predictions_chart(learners: list[LearnerStatus], entry: CatalogEntry, exercise: str) -> Table:
    counts = count_predictions(learners, exercise)
    question, options = read_prediction(entry.path, exercise)
    title = Text(f"Predictions for {exercise}: {question}" if question else f"Predictions for {exercise}")
    table = Table("", "", "", "", title=title, box=None, show_header=False)
    for letter in sorted({*options, *counts}):
        bar = "█" * (counts[letter] * BAR_WIDTH // len(learners))
        table.add_row(
            Text(letter), Text(options.get(letter, "")), bar, f"{counts[letter]} of {len(learners)}"
        )
    if not counts:
        table.add_row("", "Nobody has predicted anything yet.", "")
    return table


def _checkpoint_all(folder: Path, names: list[str], goal: str, *, yes: bool) -> None:
    """Run `checkpoint` for every learner. Raise CommandError if it fails for any."""
    lesson = find_lesson(goal.partition(".")[0])
    question = (
        "Have the learners saved their notebooks? This removes that lesson's clusters for all "
        f"{len(names)} learners, and moves them to the start of {goal} ({lesson.path.stem}). Continue?"
    )
    context.confirm(question, "This would remove that lesson's clusters for every learner.", yes)
    # The learners must not use the instructor's workspace.
    environment = {name: value for name, value in os.environ.items() if name != "AURORA_LAB_WORKSPACE"}

    def run_checkpoint(name: str) -> tuple[str, str]:
        home = folder / name
        result = subprocess.run(
            [sys.executable, "-P", "-m", "aurora_lab.cli", "checkpoint", goal, "--yes"],
            env={**environment, "HOME": str(home), "AURORA_LAB_HOME": str(home / "region")},
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            check=False,
        )
        error = (result.stderr.strip() or "no reason given").splitlines()[-1] if result.returncode else ""
        click.echo(f"{name}: {'failed' if error else 'done'}", err=True)
        return name, error

    with ThreadPoolExecutor(MAX_PARALLEL_CHECKPOINTS) as pool:
        failed = {name: error for name, error in pool.map(run_checkpoint, names) if error}
    if failed:
        raise CommandError(
            "The checkpoint failed for: " + "; ".join(f"{name} ({error})" for name, error in failed.items())
        )
    from aurora_lab.course.checkpoints.checkpoint import reload_instructions  # noqa: PLC0415 - boto3 is slow to import

    click.echo(f"Tell the learners: {reload_instructions(goal if '.' in goal else '')}")
