"""`aurora-lab reset`: resets the region or one lesson, and keeps a backup."""

import os
import shutil
from contextlib import ExitStack
from datetime import datetime
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.options import home_option, workspace_option, yes_option
from aurora_lab.common.home import Home
from aurora_lab.common.home_layout import DATA, Inventory, inspect_folder, inspect_home, is_home
from aurora_lab.course.places import CatalogEntry
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import PROGRESS, ProgressLog
from aurora_lab.course.records.run_journal import journal_path
from aurora_lab.course.workspace import Workspace, find_lesson, resolve_workspace, unused_path
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.orphans import stop_orphans
lazy from aurora_lab.course.lesson_notebooks import find_notebook
lazy from aurora_lab.course.overview import home_page


@click.command("reset")
@click.argument("lesson", required=False)
@yes_option
@workspace_option
@home_option
def reset_command(lesson: str | None, yes: bool, workspace: Path | None) -> None:
    """Reset the region or a lesson. Nothing is deleted.

    Without LESSON, stop the region and move its files, with all clusters, to a dated folder. Your progress is kept, and
    so are files of your own in the home.
    With LESSON (a number or a name), back up your notebook, replace it with the original, and reset its exercises,
    hints and predictions.
    """
    if lesson is None:
        _reset_region(context.get_home(), yes)
    else:
        reset_lesson(find_lesson(lesson), Workspace(resolve_workspace(workspace)))


def reset_lesson(lesson: CatalogEntry, workspace: Workspace) -> None:
    """Reset a lesson's notebook and its recorded progress, and back up both. Raise OSError on failure."""
    now = datetime.now().astimezone()
    own = find_notebook(workspace.folder, lesson)
    is_elsewhere = own.exists() and own != workspace.folder / lesson.path.name
    backups = [
        workspace.move_to_backups(own, now) if is_elsewhere else None,
        workspace.reset_lesson(lesson, now),
    ]
    for backup in filter(None, backups):
        click.echo(f"Your notebook was backed up to {backup}.")
    for path in workspace.folder.glob(f"{lesson.path.stem}.updated*.ipynb"):
        click.echo(f"{path.name} was moved to {workspace.move_to_backups(path, now)}.")
    home = context.get_home()
    record = LessonRecord(home, lesson.number).archive(f"{now:%Y-%m-%d-%H%M%S}")
    if record is not None:
        click.echo(f"Your predictions and hints were backed up to {record}.")
    journal_path(home, lesson.number).unlink(missing_ok=True)
    ProgressLog(home).reset_lesson(lesson.number)
    home_page.refresh_home_page(home, workspace.folder)
    click.echo(f"{workspace.folder / lesson.path.name} was reset to the original.")


def _reset_region(home: Home, yes: bool) -> None:
    if not is_home(home.folder):
        click.echo(f"There is nothing to reset: {home.folder} holds no region.")
        return
    if not yes:
        click.confirm(
            f"Stop the region and move its files, with all clusters, out of {home.folder}?",
            abort=True,
            err=True,
        )
    client.stop_region(home)
    # A crashed region may have left orphaned servers, which would keep writing to the moved files.
    stop_orphans(home)
    stamp = f"{datetime.now().astimezone():%Y-%m-%d-%H%M%S}"
    data = home.data
    if data.is_dir() and home.folder not in data.parents:
        data_backup = _move_aside(data, inspect_folder(data, DATA), stamp)
        click.echo(f"The servers' files were moved to {data_backup}.")
    backup = _move_aside(home.folder, inspect_home(home.folder), stamp)
    if (backup / PROGRESS).is_file():
        # Solved exercises stay solved.
        home.folder.mkdir(parents=True, exist_ok=True)
        shutil.copy2(backup / PROGRESS, home.folder / PROGRESS)
    print_message(f"The region's files were moved to {backup}. `aurora-lab start` creates a new one.")


def _move_aside(folder: Path, inventory: Inventory, stamp: str) -> Path:
    """Move the lab's files to a sibling of `folder` with `stamp` as a suffix, and return it. Raise CommandError."""
    target = unused_path(folder.parent, f"{folder.name}.{stamp}")
    try:
        if inventory.others:
            _move_own_entries(folder, inventory, target)
        else:
            folder.rename(target)
    except OSError as error:
        raise CommandError(
            f"The region's files in {folder} cannot be moved to {target} ({(error.strerror or '').lower()}). "
            "Move them yourself, or choose another home with --home."
        ) from error
    return target


def _move_own_entries(folder: Path, inventory: Inventory, target: Path) -> None:
    """Move all or nothing. Raise OSError."""
    with ExitStack() as undo:
        for source in reversed(inventory.folders):
            copy = target / source.relative_to(folder)
            copy.mkdir(mode=0o700)
            undo.callback(copy.rmdir)
            shutil.copymode(source, copy)
            if os.geteuid() == 0:  # Root's servers run as another user.
                os.chown(copy, source.stat().st_uid, source.stat().st_gid)
        for entry in inventory.own:
            moved = entry.rename(target / entry.relative_to(folder))
            undo.callback(moved.rename, entry)
        undo.pop_all()
    inventory.remove_empty_folders()
