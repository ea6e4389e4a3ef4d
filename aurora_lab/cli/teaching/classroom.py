"""`aurora-lab class`: shows instructors each learner's progress and predictions, and who is stuck."""

import io
import json
import os
import shutil
import sys
import tarfile
import tempfile
import time
from pathlib import Path

import click
from rich.live import Live
from rich.table import Table
from rich.text import Text

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.sanitize import escape_controls
from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import Home
from aurora_lab.course.formats.plaintext import read_lesson_file
from aurora_lab.course.overview.review import read_prediction
from aurora_lab.course.places import CatalogEntry, find_places, read_catalog
from aurora_lab.course.shift.record import income_sparkline
from aurora_lab.course.workspace import find_lesson
from aurora_lab.workshop.client import TOKEN_VARIABLE, call_class_service
from aurora_lab.workshop.files import read_missing, write_notebooks_zip
from aurora_lab.workshop.progress import (
    LearnerStatus,
    NoClassError,
    count_predictions,
    current_lesson,
    learner_homes,
    read_class_status,
)
from aurora_lab.workshop.store import MOVE_FILE, REPORTS_FOLDER
lazy from aurora_lab.workshop.attendance import write_attendance

DEFAULT_WORKSHOP_FOLDER = "~/aurora-workshop"
POLL_SECONDS = 1.0
BAR_WIDTH = 24


@click.command("class")
@click.argument("folder", default="", metavar="[FOLDER|HUB]")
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
        "Offer every learner to go to the start of a lesson or an exercise (05.6). For those who accept, that "
        "lesson's clusters start over. Their progress and their answers are kept."
    ),
)
@click.option("--yes", is_flag=True, help="Do not ask before a move is offered.")
@click.option("--once", is_flag=True, help="Print the current state once and exit.")
@click.option(
    "--csv",
    "file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="Write attendance and solved exercises to this file, for all lessons or only for --lesson.",
)
@click.option(
    "--collect",
    "archive",
    type=click.Path(path_type=Path, dir_okay=False),
    help="Write all notebooks that learners have worked in to this zip file, for `aurora-lab grade`.",
)
def class_command(
    *,
    folder: str,
    lesson: str,
    exercise: str,
    goal: str,
    yes: bool,
    once: bool,
    file: Path | None,
    archive: Path | None,
) -> None:
    """Show each learner's status in each exercise: solved, or the number of attempts and the mistake.

    FOLDER has one folder for each learner. The default is `learners` in $WORKSHOP_FOLDER, or in ~/aurora-workshop. HUB
    is the address of a workshop's JupyterHub, and needs the teacher's token in $JUPYTERHUB_API_TOKEN.

    Learners who have been idle for ten minutes are highlighted. The display updates until Ctrl-C.
    """
    if (file or archive) and (goal or exercise):
        raise CommandError(
            "--csv and --collect only write files. Run --checkpoint or --predictions by itself."
        )
    if archive and lesson:
        raise CommandError(
            "--collect takes all lessons. Leave out --lesson, and choose lessons when you grade."
        )
    hub = folder if folder.startswith(("http://", "https://")) else ""
    if hub and not os.environ.get(TOKEN_VARIABLE):
        raise CommandError(
            f"Sign in as teacher at {hub.rstrip('/')}/hub/token, and put a token in {TOKEN_VARIABLE}."
        )
    workshop = os.environ.get("WORKSHOP_FOLDER") or DEFAULT_WORKSHOP_FOLDER
    learners_folder = Path(folder or f"{workshop}/learners").expanduser()
    if goal:
        _offer_move(learners_folder, hub, goal, yes=yes)
        return
    try:
        if hub:
            learners_folder = Path(click.get_current_context().with_resource(tempfile.TemporaryDirectory()))
            _download_records(hub, learners_folder)
        if archive:
            _collect_notebooks(archive, hub, learner_homes(learners_folder, with_deleted=True))
        if file:
            _write_attendance_csv(file, learner_homes(learners_folder), lesson)
        if not (archive or file):
            _show_class(learners_folder, hub, lesson, exercise, once=once)
    except NoClassError as error:
        advice = "Name the learners' folder or the hub's address, or set WORKSHOP_FOLDER."
        raise CommandError(
            f"No learner has reported to {hub} yet." if hub else f"{error} {advice}"
        ) from error
    except KeyboardInterrupt:
        return


def _show_class(folder: Path, hub: str, lesson: str, exercise: str, *, once: bool) -> None:
    name = exercise.partition(".")[0] or lesson
    entry = find_lesson(
        name or current_lesson(learner_homes(folder).values(), read_catalog(find_places().lessons))
    )
    if exercise and exercise not in entry.exercises:
        raise CommandError(
            f"Lesson {entry.number} has no exercise {exercise}. It has {', '.join(entry.exercises)}."
        )

    def render() -> Table:
        learners = read_class_status(folder, entry.number)
        return _predictions_chart(learners, entry, exercise) if exercise else _progress_table(learners, entry)

    if once or not sys.stdout.isatty():
        context.make_console().print(render())
        return
    with Live(render(), auto_refresh=False, screen=True) as live:
        while True:
            time.sleep(POLL_SECONDS)
            if hub:
                _download_records(hub, folder)
            live.update(render(), refresh=True)


def _download_records(hub: str, folder: Path) -> None:
    """Replace the folder's content with the learners' last reports. Raises CourseError and CommandError."""
    content = io.BytesIO(call_class_service("records.tar", hub=hub))
    shutil.rmtree(folder)
    folder.mkdir(mode=0o700)
    try:
        with tarfile.open(fileobj=content) as records:
            records.extractall(folder)
    except tarfile.TarError as error:
        raise CommandError(f"{hub} didn't send a class's records. Check the hub's address.") from error


def _offer_move(folder: Path, hub: str, goal: str, *, yes: bool) -> None:
    """Without a hub's address, leave the move beside the learners' folder, where the class service looks for it."""
    lesson, dot, exercise = goal.partition(".")
    entry = find_lesson(lesson)
    goal = entry.number + dot + exercise
    if dot and goal not in entry.exercises:
        raise CommandError(
            f"Lesson {entry.number} has no exercise {goal}. It has {', '.join(entry.exercises)}."
        )
    action = f"offer every learner to go to {goal}, which hands out that lesson's earlier solutions"
    context.confirm(f"Do you want to {action}?", f"This would {action}.", yes)
    if hub:
        call_class_service("move", json.dumps({"goal": goal}).encode(), hub=hub)
    else:
        workshop = folder.absolute().parent
        try:
            (workshop / REPORTS_FOLDER).stat()
            write_atomically(workshop / MOVE_FILE, goal)
        except OSError as error:
            raise CommandError(
                f"The move can't be handed to a hub in {workshop} ({error.strerror}). Run this as the hub's user, "
                "with the learners' folder of its workshop, or name the hub's address."
            ) from error
    click.echo(f"The move to {goal} is offered for an hour, in each learner's JupyterLab.")


def _collect_notebooks(file: Path, hub: str, homes: dict[str, Home]) -> None:
    try:
        if hub:
            file.write_bytes(call_class_service("notebooks.zip", hub=hub, timeout=600))
        else:
            write_notebooks_zip(file, homes)
    except OSError as error:
        raise CommandError(f"{file} cannot be written ({error.strerror}). Choose another path.") from error
    click.echo(escape_controls(read_missing(file)), nl=False, err=True)
    click.echo(f"Wrote the notebooks to {file} (learners: {len(homes)}).", err=True)


def _write_attendance_csv(file: Path, homes: dict[str, Home], lesson: str) -> None:
    """Write each learner's attendance and solved exercises. Raise CommandError if the file can't be written."""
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
            if attempts is not None and attempts.is_filled_in:
                cells.append(Text("→", "dim"))
            elif attempts is None or not (attempts.passed or attempts.failures):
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
    question, options = read_prediction(read_lesson_file(entry.path), exercise)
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
