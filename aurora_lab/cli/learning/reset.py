"""`aurora-lab reset`: resets the region or one lesson, and keeps a backup."""

from __future__ import annotations

import shutil
from datetime import datetime
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.learning.workspace import LessonFile, Workspace, find_lesson, resolve_workspace
from aurora_lab.cli.options import home_option, workspace_option
from aurora_lab.common.home import Home
from aurora_lab.course.places import find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import PROGRESS, ProgressLog
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.orphans import stop_orphans


@click.command("reset")
@click.argument("lesson", required=False)
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@workspace_option
@home_option
def reset_command(lesson: str | None, yes: bool, workspace: Path | None) -> None:
    """Reset the region or a lesson. Nothing is deleted.

    Without LESSON, stop the region and rename its folder, with all clusters, to a dated name. Your progress is kept.
    With LESSON (a number or a name), back up your notebook, replace it with the original, and reset its exercises,
    hints and predictions.
    """
    if lesson is None:
        _reset_region(context.get_home(), yes)
    else:
        reset_lesson(find_lesson(find_places().lessons, lesson), Workspace(resolve_workspace(workspace)))


def reset_lesson(lesson: LessonFile, workspace: Workspace) -> None:
    """Reset a lesson's notebook and its recorded progress, and back up both. Raise OSError on failure."""
    from aurora_lab.course.overview import home_page  # noqa: PLC0415 - slow, and a region reset doesn't need it

    now = datetime.now().astimezone()
    backup = workspace.reset_lesson(lesson, now)
    if backup is not None:
        click.echo(f"Your notebook was backed up to {backup}.")
    home = context.get_home()
    record = LessonRecord(home, lesson.number).archive(f"{now:%Y-%m-%d-%H%M%S}")
    if record is not None:
        click.echo(f"Your predictions and hints were backed up to {record}.")
    ProgressLog(home).reset_lesson(lesson.number)
    home_page.refresh_home_page(home, workspace.folder)
    click.echo(f"{workspace.folder / lesson.name} was reset to the original.")


def _reset_region(home: Home, yes: bool) -> None:
    if not home.folder.exists() or [path.name for path in home.folder.iterdir()] == [PROGRESS]:
        click.echo(f"There is nothing to reset: {home.folder} holds no region.")
        return
    if not yes:
        click.confirm(
            f"Stop the region and move aside its folder {home.folder}, with all clusters?",
            abort=True,
            err=True,
        )
    client.stop_region(home)
    # A crashed region may have left orphaned servers, which would keep writing to the moved files.
    stop_orphans(home)
    stamp = f"{datetime.now().astimezone():%Y-%m-%d-%H%M%S}"
    moved = [_move_aside(folder, stamp) for folder in _home_folders(home)]
    if (progress_file := moved[-1] / PROGRESS).is_file():
        # Solved exercises stay solved.
        home.folder.mkdir(parents=True)
        shutil.copy2(progress_file, home.folder / PROGRESS)
    print_message(f"The region's folder was moved to {moved[-1]}. `aurora-lab start` creates a new one.")
    for data_folder in moved[:-1]:
        click.echo(f"Its servers' files were moved to {data_folder}.")


def _home_folders(home: Home) -> list[Path]:
    """Return the data folder, if it is outside the home, and then the home's folder."""
    has_separate_data = home.data.is_dir() and home.folder not in home.data.parents
    return [*([home.data] if has_separate_data else []), home.folder]


def _move_aside(folder: Path, stamp: str) -> Path:
    """Rename `folder` with `stamp` as a suffix, and return the new path. Raise CommandError on failure."""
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
