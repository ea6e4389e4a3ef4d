"""`reset`: a fresh region, or a fresh copy of a lesson. What was there is kept."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Collection
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.learning.opening import open_workspace
from aurora_lab.cli.learning.workspace import Lesson, Workspace, chosen_workspace, find_lesson
from aurora_lab.cli.options import home_option, region_options, workspace_option
from aurora_lab.cli.typed import say
from aurora_lab.course.lesson_record import LessonRecord
from aurora_lab.course.places import find_places
from aurora_lab.course.progress import PROGRESS, ProgressLog
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.orphans import stop_orphans


@click.command("reset")
@click.argument("lesson", required=False)
@click.option("--yes", is_flag=True, help="Do not ask.")
@workspace_option
@home_option
def reset_command(lesson: str | None, yes: bool, workspace: Path | None) -> None:
    """Start afresh. Nothing is deleted.

    Without LESSON: the region is stopped, and its folder, with every cluster, is moved aside under a dated
    name; what you have solved stays noted. With LESSON (a number or a name): your notebook goes to a dated
    backup, the course's is put in its place, and its exercises, hints and predictions begin anew.
    """
    if lesson is None:
        _reset_region(context.home(), yes)
    else:
        reset_lesson(find_lesson(find_places().lessons, lesson), Workspace(chosen_workspace(workspace)))


def reset_lesson(lesson: Lesson, workspace: Workspace) -> None:
    """Begin a lesson anew: its notebook, and what was noted of it. Both are kept. Raises OSError."""
    from aurora_lab.course import home_page  # noqa: PLC0415 - it takes its time, and the region's reset needs none

    now = datetime.now().astimezone()
    backup = workspace.reset(lesson, now)
    if backup is not None:
        click.echo(f"Your notebook is kept as {backup}.")
    home = context.home()
    record = LessonRecord(home, lesson.number).archive(f"{now:%Y-%m-%d-%H%M%S}")
    if record is not None:
        click.echo(f"Your predictions and hints are kept as {record}.")
    ProgressLog(home).reset_lesson(lesson.number)
    home_page.refresh_home_page(home, workspace.folder)
    click.echo(f"{workspace.folder / lesson.name} is as new.")


def _reset_region(home: Home, yes: bool) -> None:
    if not home.folder.exists() or [path.name for path in home.folder.iterdir()] == [PROGRESS]:
        click.echo(f"There is nothing to reset: {home.folder} holds no region.")
        return
    if not yes:
        click.confirm(
            f"Stop the region and move its folder {home.folder}, with all clusters, aside?",
            abort=True,
            err=True,
        )
    client.stop_region(home)
    # A region that died may have left servers, which would go on writing to the moved files.
    stop_orphans(home)
    stamp = f"{datetime.now().astimezone():%Y-%m-%d-%H%M%S}"
    moved = [_move_aside(folder, stamp) for folder in _folders(home)]
    if (solved := moved[-1] / PROGRESS).is_file():
        # Solved exercises stay solved.
        home.folder.mkdir(parents=True)
        shutil.copy2(solved, home.folder / PROGRESS)
    say(f"The region's folder is now {moved[-1]}. `aurora-lab start` makes a new one.")
    for other in moved[:-1]:
        click.echo(f"Its servers' files are now {other}.")


def _folders(home: Home) -> list[Path]:
    """The home's folders, the home itself last."""
    apart = home.data.is_dir() and home.folder not in home.data.parents
    return [*([home.data] if apart else []), home.folder]


def _move_aside(folder: Path, stamp: str) -> Path:
    """Rename `folder` within its parent folder. Raises CommandError."""
    target = folder.with_name(f"{folder.name}.{stamp}")
    number = 2
    while target.exists():
        target = folder.with_name(f"{folder.name}.{stamp}-{number}")
        number += 1
    try:
        folder.rename(target)
    except OSError as error:
        raise CommandError(
            f"The folder {folder} cannot be moved to {target} ({(error.strerror or '').lower()}). "
            "Move it yourself, or choose another home with --home."
        ) from error
    return target


# `checkpoint`: brings the region and the notebook to the start of a lesson, for learners who join late.

if TYPE_CHECKING:
    from aurora_lab.course.notebooks import Notebook


@click.command("checkpoint")
@click.argument("lesson")
@click.option("--yes", is_flag=True, help="Do not ask before clusters are removed.")
@workspace_option
@region_options
@home_option
def checkpoint_command(
    *, lesson: str, yes: bool, workspace: Path | None, runtime: str, scale: float | None
) -> None:
    """Bring the region and your notebook to the start of LESSON (a number or a name), or to an exercise, as 05.6.

    The region's clusters are removed with their data, and what the lesson starts from is made. Before an exercise the
    lesson is solved for you. What you have solved stays solved, and your own answers stay in the notebook. To begin a
    lesson anew, there's `aurora-lab reset LESSON`.
    """
    from aurora_lab.course import checkpoint, notebooks  # noqa: PLC0415 - boto3 takes its time
    from aurora_lab.course.exercises import load_lesson  # noqa: PLC0415
    from aurora_lab.course.kernel_runner import KernelRunner  # noqa: PLC0415

    places = find_places()
    exercise = lesson if re.fullmatch(r"\d\d?\.\d+", lesson) else ""
    chosen = find_lesson(places.lessons, lesson.partition(".")[0] if exercise else lesson)
    solved = checkpoint.solved_cells_before(places, exercise.zfill(len("05.6"))) if exercise else []
    begun = load_lesson(places.checks_path(chosen.number))
    home = context.home()
    context.lead_here(home, context.start(home, runtime, scale))
    rds, dsql = checkpoint.create_clients()
    if clusters := checkpoint.list_cluster_ids(rds) + checkpoint.list_dsql_cluster_ids(dsql):
        what = f"the cluster{'s' if len(clusters) > 1 else ''} {', '.join(clusters)}, with all data,"
        context.agree(f"Remove {what} from the region?", f"This would remove {what} from the region.", yes)
    for remove, service in ((checkpoint.delete_clusters, rds), (checkpoint.delete_dsql_clusters, dsql)):
        remove(service, lambda sentence: click.echo(sentence, err=True))
    mine = open_workspace(workspace, places.lessons)
    if begun.setup_cell:
        click.echo(f"Making what lesson {chosen.number} starts from ...", err=True)
    runner = KernelRunner(
        mine.folder, os.environ, chosen.number, lambda text: click.echo(text, nl=False, err=True)
    )
    checkpoint.run_lesson_setup(begun, runner)
    if exercise:
        quiet = KernelRunner(mine.folder, os.environ, chosen.number, lambda _text: None)
        checkpoint.run_solved_cells(solved, quiet, lambda sentence: click.echo(sentence, err=True))
        for name in {notebooks.cell_mark(cell).get("exercise", "") for cell in solved} - {""}:
            # `lab.resume()` goes as far as there are entries.
            LessonRecord(home, chosen.number).record_evidence(name, {})
    _fill_in(mine, chosen, solved, ProgressLog(home).solved_exercises().keys())
    click.echo(f"The region is where {exercise or f'lesson {chosen.number}'} begins.")
    click.echo(f"A notebook that is open: {checkpoint.reload_instructions(exercise)}")
    if exercise:
        click.echo("Answers that were filled in for you earn no points when graded, unless you change them.")


def _fill_in(workspace: Workspace, lesson: Lesson, cells: list[Notebook], solved: Collection[str]) -> None:
    """Put the solved answers into the learner's notebook, and keep it as it was. Raises OSError.

    If it cannot be read, the course's takes its place.
    """
    from aurora_lab.course import checkpoint, notebooks  # noqa: PLC0415 - see above

    path, now = workspace.folder / lesson.name, datetime.now().astimezone()
    try:
        filled = checkpoint.fill_in_solutions(path, lesson.path, cells, solved)
        backup = workspace.keep(path, now) if filled else None
    except notebooks.NotebookError:
        backup = workspace.reset(lesson, now)
        filled = checkpoint.fill_in_solutions(path, lesson.path, cells, solved)
    if filled:
        path.write_text(filled, encoding="utf-8")
    if backup is not None:
        click.echo(f"Your notebook is kept as {backup}.")
