"""`aurora-lab progress`: shows a learner's solved exercises, or the progress of a whole class."""

from datetime import datetime
from pathlib import Path

import click
lazy from rich.table import Table

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import home_option
from aurora_lab.common.home import Home
from aurora_lab.course.lesson_notebooks import read_learner_catalog
from aurora_lab.course.overview.progress_cards import progress_card
from aurora_lab.course.places import find_places
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.shift.record import income_sparkline, load_recent_shift
from aurora_lab.course.workspace import resolve_workspace


@click.command("progress")
@click.option(
    "--class",
    "learners",
    type=click.Path(path_type=Path),
    help="For instructors: show all learners in this folder, which has a LEARNER/region for each.",
)
@home_option
def progress_command(learners: Path | None) -> None:
    """Show your progress in each lesson, and the path of the text file that stores it."""
    if learners is not None:
        print_class_progress(learners.expanduser())
        return
    progress = ProgressLog(context.get_home())
    catalog = read_learner_catalog(find_places().lessons, resolve_workspace(None))
    click.echo(repr(progress_card(catalog, progress)))
    click.echo(f"Saved in {progress.path}.", err=True)


def print_class_progress(folder: Path) -> None:
    """Print each learner's number of solved exercises, and the latest one solved.

    Raise CommandError if `folder` contains no learners.
    """
    homes = {home.parent.name: home for home in sorted(folder.glob("*/region")) if home.is_dir()}
    if not homes:
        raise CommandError(
            f"There is no learner's region in {folder}: no folder matches {folder / '*' / 'region'}."
        )
    shifts = {name: shift for name, home in homes.items() if (shift := load_recent_shift(Home(home)))}
    headers = ["learner", "solved", "last", "at", *(["night on call, by the minute"] if shifts else [])]
    table = Table(*headers, box=None, pad_edge=False)
    for name, home in homes.items():
        solved = ProgressLog(Home(home)).solved_exercises()
        last, solved_at = list(solved.items())[-1] if solved else ("", "")
        shift_cells = [income_sparkline(shifts[name].income)] if name in shifts else []
        table.add_row(name, str(len(solved)), last, _format_local_time(solved_at), *shift_cells)
    context.make_console().print(table)


def _format_local_time(timestamp: str) -> str:
    """Format a timestamp from the progress file in local time. Return an invalid one unchanged."""
    try:
        return datetime.fromisoformat(timestamp).astimezone().strftime("%b %d %H:%M")
    except ValueError:
        return timestamp
