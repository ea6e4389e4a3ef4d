"""`progress`: shows a learner's solved exercises, or how far each learner of a class is."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.options import home_option
from aurora_lab.course.cards import TEXT_WIDTH, Card
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.progress import ProgressLog, progress_card
from aurora_lab.course.review_prompt import ask_due_questions
from aurora_lab.course.shift.record import income_sparkline, load_recent_shift
from aurora_lab.emulator.controlplane.home import Home


@click.command("progress")
@click.option(
    "--class",
    "learners",
    type=click.Path(path_type=Path),
    help="For instructors: a folder with a folder for each learner, and in it the learner's region.",
)
@home_option
def progress_command(learners: Path | None) -> None:
    """Show what is done of each lesson. It is kept in a text file, whose place is said."""
    if learners is not None:
        show_class(learners.expanduser())
        return
    progress = ProgressLog(context.home())
    click.echo(repr(progress_card(read_catalog(find_places().lessons), progress)))
    click.echo(f"Kept in {progress.path}.", err=True)


def show_class(folder: Path) -> None:
    """Print a line for each learner: how much is solved, and what was solved last. Raises CommandError."""
    from rich.table import Table  # noqa: PLC0415 - one's own progress does without

    homes = {home.parent.name: home for home in sorted(folder.glob("*/region")) if home.is_dir()}
    if not homes:
        raise CommandError(
            f"There is no learner's region in {folder}: none is called {folder / '*' / 'region'}."
        )
    nights = {name: found for name, home in homes.items() if (found := load_recent_shift(Home(home)))}
    head = ["learner", "solved", "last", "at", *(["night on call, by the minute"] if nights else [])]
    table = Table(*head, box=None, pad_edge=False)
    for name, home in homes.items():
        done = ProgressLog(Home(home)).solved_exercises()
        last, at = list(done.items())[-1] if done else ("", "")
        night = [income_sparkline(nights[name].income)] if name in nights else []
        table.add_row(name, str(len(done)), last, _clock(at), *night)
    context.console().print(table)


def _clock(at: str) -> str:
    """A time of the progress file in local time. It stays as it is if somebody has edited it."""
    try:
        return datetime.fromisoformat(at).astimezone().strftime("%b %d %H:%M")
    except ValueError:
        return at


# `review`: asks the questions that come back.


@click.command("review")
@home_option
def review_command() -> None:
    """Answer the questions that are due, five at most.

    They are the lessons' own predictions, and come back just before most people would have forgotten the answer: first
    after days, then after weeks and months. A wrong answer costs nothing.
    """

    from rich.markdown import Markdown  # noqa: PLC0415 - only for questions
    from rich.theme import Theme  # noqa: PLC0415

    console = context.console()
    # Rich's own style puts code on black, also in a white window.
    console.push_theme(Theme({"markdown.code": "bold"}))

    def hear(prompt: str) -> str:
        try:
            return str(click.prompt(prompt, default="", show_default=False, prompt_suffix=""))
        except click.Abort:  # Ctrl-C and Ctrl-D stop as an empty line does, but leave theirs open.
            click.echo()
            return ""

    def say(shown: Card | str) -> None:
        if isinstance(shown, str):
            text = Markdown(shown, code_theme="bw")
            console.print(text, soft_wrap=False, width=min(console.width, TEXT_WIDTH))
        else:
            click.echo(f"{shown!r}\n")

    ask_due_questions(find_places(), context.home(), say, hear)
