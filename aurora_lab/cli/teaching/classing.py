"""`class`: shows instructors each learner's progress, who is stuck, and the predictions."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.learning.workspace import find_lesson
from aurora_lab.course.classroom import (
    LearnerStatus,
    NoClassError,
    count_predictions,
    current_lesson,
    learner_homes,
    read_class_status,
)
from aurora_lab.course.places import CatalogEntry, find_places, read_catalog
from aurora_lab.course.shift.record import income_sparkline
from aurora_lab.emulator.controlplane.home import Home

if TYPE_CHECKING:
    from rich.console import RenderableType

LEARNERS = Path("~/aurora-workshop/learners")
"""Where the hub of `docker/workshop` keeps them."""
LOOK_SECONDS = 1.0
AT_ONCE = 4
"""How many regions are brought to a checkpoint at a time."""


@click.command("class")
@click.argument("folder", type=click.Path(path_type=Path), default=LEARNERS)
@click.option("--lesson", default="", help="The lesson to show; else the one in which somebody worked last.")
@click.option(
    "--predictions", "exercise", default="", help="Show what the class predicted for an exercise, as 05.4."
)
@click.option(
    "--checkpoint",
    "goal",
    default="",
    help="Bring everybody to the start of a lesson or an exercise (05.6). Clusters are removed, and nothing else: "
    "what is solved stays solved.",
)
@click.option("--yes", is_flag=True, help="Do not ask before the learners' clusters are removed.")
@click.option("--once", is_flag=True, help="Print it once, as it is now.")
@click.option(
    "--csv",
    "file",
    type=click.Path(path_type=Path, dir_okay=False),
    help="Write who took part and what they solved to this file: in all lessons, or in that of --lesson.",
)
def class_command(
    *, folder: Path, lesson: str, exercise: str, goal: str, yes: bool, once: bool, file: Path | None
) -> None:
    """Show each learner of a workshop and each exercise: solved, or how often tried and what was wrong.

    FOLDER has a folder for each learner, as the workshop's hub makes them. Whoever has done nothing for ten minutes is
    marked. It follows the class until Ctrl-C.
    """
    folder = folder.expanduser()
    if file and (goal or exercise):
        raise CommandError("--csv only writes a file. Run --checkpoint or --predictions by itself.")
    try:
        regions = learner_homes(folder)
        if file:
            _write_list(file, regions, lesson)
            return
        if goal:
            _bring_all(folder, list(regions), goal, yes=yes)
            return
        places = find_places()
        number = exercise.partition(".")[0] or lesson
        entries = read_catalog(places.lessons)
        chosen = (
            find_lesson(places.lessons, number).number
            if number
            else current_lesson(regions.values(), entries)
        )
        entry = next(each for each in entries if each.number == chosen)
        if exercise and exercise not in entry.exercises:
            raise CommandError(
                f"Lesson {chosen} has no exercise {exercise}. It has {', '.join(entry.exercises)}."
            )

        def shown() -> RenderableType:
            learners = read_class_status(folder, chosen)
            return _bars(learners, exercise) if exercise else _board(learners, entry)

        if once or not sys.stdout.isatty():
            context.console().print(shown())
            return
        from rich.live import Live  # noqa: PLC0415 - rich takes its time

        with Live(shown(), auto_refresh=False, screen=True) as live:
            while True:
                time.sleep(LOOK_SECONDS)
                live.update(shown(), refresh=True)
    except NoClassError as error:
        raise CommandError(str(error)) from error
    except KeyboardInterrupt:
        return


def _write_list(file: Path, regions: dict[str, Home], lesson: str) -> None:
    """Raises CommandError."""
    from aurora_lab.grader.submissions.attendance import write_attendance  # noqa: PLC0415 - it takes its time

    course = find_places().lessons
    wanted = find_lesson(course, lesson).number if lesson else ""
    entries = [each for each in read_catalog(course) if wanted in ("", each.number)]
    try:
        write_attendance(file, regions, entries, night=not lesson)
    except OSError as error:
        raise CommandError(f"{file} cannot be written ({error.strerror}). Choose another place.") from error
    click.echo(f"Who took part ({len(regions)}), and what they solved, is in {file}.", err=True)


def _board(learners: list[LearnerStatus], entry: CatalogEntry) -> RenderableType:
    from rich.table import Table  # noqa: PLC0415
    from rich.text import Text  # noqa: PLC0415

    nights = any(learner.shift for learner in learners)
    head = ["learner", *entry.exercises, "last move", *(["income by the minute"] if nights else [])]
    table = Table(*head, title=f"{entry.number} {entry.title}", box=None)
    for learner in learners:
        cells = []
        for exercise in entry.exercises:
            found = learner.attempts.get(exercise)
            if found is None or not (found.passed or found.failures):
                cells.append(Text("·", "dim"))
            elif found.passed:
                cells.append(Text("✓", "green"))
            else:
                cells.append(Text(f"✗{found.failures} {found.last_mistake}", "red"))
        minutes = None if learner.idle_seconds is None else int(learner.idle_seconds // 60)
        last = "not begun" if minutes is None else f"{minutes} min ago" if minutes else "now"
        table.add_row(
            Text(learner.name, "bold yellow" if learner.is_stuck else ""),
            *cells,
            Text(last, "yellow" if learner.is_stuck else ""),
            *([income_sparkline(learner.shift.income)] if learner.shift else []),
        )
    return table


def _bars(learners: list[LearnerStatus], exercise: str) -> RenderableType:
    from rich.table import Table  # noqa: PLC0415

    found = count_predictions(learners, exercise)
    table = Table("", "", "", title=f"Predictions for {exercise}", box=None, show_header=False)
    for letter, many in sorted(found.items()):
        table.add_row(letter, "█" * (many * 40 // max(found.values())), str(many))
    if not found:
        table.add_row("", "Nobody has predicted anything yet.", "")
    return table


def _bring_all(folder: Path, names: list[str], goal: str, *, yes: bool) -> None:
    """Run `checkpoint` for every learner. Raises CommandError if it failed for some."""
    chosen = find_lesson(find_places().lessons, goal.partition(".")[0])
    question = (
        "Have the learners saved their notebooks? This removes the clusters of all "
        f"{len(names)}, and begins {goal} ({chosen.path.stem}). Go on?"
    )
    context.agree(question, "This would remove the clusters of every learner.", yes)
    # The teacher's own folder of notebooks isn't theirs.
    environment = {name: value for name, value in os.environ.items() if name != "AURORA_LAB_WORKSPACE"}

    def bring(name: str) -> tuple[str, str]:
        home = folder / name
        done = subprocess.run(
            [sys.executable, "-P", "-m", "aurora_lab.cli", "checkpoint", goal, "--yes"],
            env={**environment, "HOME": str(home), "AURORA_LAB_HOME": str(home / "region")},
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            check=False,
        )
        why = (done.stderr.strip() or "no reason given").splitlines()[-1] if done.returncode else ""
        click.echo(f"{name}: {'failed' if why else 'there'}", err=True)
        return name, why

    with ThreadPoolExecutor(AT_ONCE) as pool:
        failed = {name: why for name, why in pool.map(bring, names) if why}
    if failed:
        raise CommandError("Not there: " + "; ".join(f"{name} ({why})" for name, why in failed.items()))
    from aurora_lab.course.checkpoint import reload_instructions  # noqa: PLC0415 - boto3 takes its time

    click.echo(f"Tell them: {reload_instructions(goal if '.' in goal else '')}")
