"""`shift`: a night on call, in which five things go wrong that nobody has seen in this combination."""

from __future__ import annotations

import os
import random
import re
import select
import shutil
import sys
import textwrap
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.learning.workspace import default_workspace
from aurora_lab.cli.options import home_option
from aurora_lab.cli.typed import as_typed, say
from aurora_lab.course import home_page, notebooks
from aurora_lab.course.own_words import VARIANT_METADATA_KEY, derive_shift_seed, read_course_key
from aurora_lab.course.places import find_places
from aurora_lab.course.shift.incidents import CAUSES
from aurora_lab.course.shift.planning import PlannedIncident, plan_replay, plan_shift
from aurora_lab.course.shift.record import (
    NO_SHIFT_MESSAGE,
    Outcome,
    ShiftRecord,
    load_recent_shift,
    require_last_shift,
)
from aurora_lab.course.shift.remedies import shell_exports
from aurora_lab.course.shift.report import render_shift_report
from aurora_lab.course.shift.runner import ShiftRunner
from aurora_lab.course.shift.shop import CLUSTER, DATABASE, PROGRAMS, Shop, recreate_cluster
from aurora_lab.course.shift.submission import INCIDENT_COUNT, build_submission_notebook, format_login_kwargs
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.testing.cluster import ProgramCluster

LEAST_MINUTES, MINUTES = 3, 45


@click.command("shift")
@click.option(
    "--seed",
    type=click.IntRange(0),
    help="Which night: the same seed makes the same one (default: a new one; in a course of your own, your own).",
)
@click.option(
    "--minutes",
    type=click.FloatRange(LEAST_MINUTES),
    default=MINUTES,
    show_default=True,
    help="How long the night is at most. Each incident gets a fifth of it.",
)
@click.option(
    "--page",
    "file",
    type=click.Path(path_type=Path, dir_okay=False, writable=True),
    help="Where to write the page that is left of the night (default: shift-DATE-TIME.md in this folder).",
)
@click.option("--last", is_flag=True, help="Print the page of the last shift again, and stop.")
@click.option(
    "--missed",
    is_flag=True,
    help="Only the kinds of incident that you missed in the last shift. It isn't graded.",
)
@home_option
def shift_command(*, seed: int | None, minutes: float, file: Path | None, last: bool, missed: bool) -> None:
    """Spend a night on call: five incidents, one after the other, and no hints.

    A pizzeria sells through the cluster pizzeria all night. When the phone rings, find out which program is behind it
    and what is wrong, and fix it without harming anybody else. Work in another terminal or in a notebook, with
    whatever you like. What the pizzeria doesn't sell in the meantime is the price.

    At the end there is a page that says when, what, how long, what it cost, and what would have fixed what you missed.
    The notebook beside it is for those whose night is graded.
    """
    home = context.home()
    key = read_course_key(find_places().lessons)
    if last and missed:
        raise CommandError("--last prints a page, and --missed plays a night. Choose one of them.")
    if last:
        _show(_page(require_last_shift(home), key))
        return
    if seed is None:
        seed = derive_shift_seed(key) if key and not missed else random.SystemRandom().randrange(1 << 16)
    planned = _missed(home, seed) if missed else plan_shift(seed)
    context.lead_here(home, context.start(home, "auto", None))
    file = file or Path(f"shift-{datetime.now(UTC):%Y-%m-%d-%H%M}.md")
    with context.console(error=True).status("opening the pizzeria"):
        cluster = recreate_cluster(home)
        os.environ.update(PGPASSWORD=cluster.login.password, PGDATABASE=DATABASE)
        shop = Shop(cluster, seed)
        shop.open()
    # A grader knows a night by its seed alone.
    handed_in = (
        None if missed else ToHandIn(file.with_suffix(".ipynb"), seed, format_login_kwargs(cluster), key)
    )
    _introduce(cluster)
    if handed_in:
        _wrapped(f"If your night will be graded, put what helps into {handed_in.path}, now or afterwards.\n")
    duty = ShiftRunner(
        shop, seed, minutes * len(planned) / INCIDENT_COUNT, _wrapped, Typed(sys.stdin.fileno())
    )
    try:
        duty.run(planned, again=missed)
    except KeyboardInterrupt:
        click.echo("\nThe night was cut short.")
    finally:  # whatever has happened, there's a page; it comes first, since whoever ends this may not wait
        try:
            night = require_last_shift(home)
            text = _page(night, key)
            file.write_text(text, encoding="utf-8")
            if handed_in:
                handed_in.fill_in(night)
            home_page.refresh_home_page(home, default_workspace())
        finally:
            shop.close()
        click.echo()
        _show(text)
        stays = "" if shop.outage_reason() else f" The cluster {CLUSTER} stays until the next shift."
        click.echo(f"This page is in {file}.{stays}")


def _missed(home: Home, seed: int) -> list[PlannedIncident]:
    """Raises CommandError if there is nothing to play again."""
    night = load_recent_shift(home)
    if night is None or not night.missed_incidents():
        why = "You missed nothing in your last shift." if night and night.outcomes else NO_SHIFT_MESSAGE
        raise CommandError(f"{why} `aurora-lab shift` plays a new night.")
    return plan_replay(night, seed)


def _page(night: ShiftRecord, key: str) -> str:
    """`key` is that of the learner's own course; it may be empty."""
    return as_typed(render_shift_report(night, is_graded=bool(key) and night.seed == derive_shift_seed(key)))


def _wrapped(text: str) -> None:
    """Print what happens. A terminal would break long lines within a word."""
    width = shutil.get_terminal_size().columns
    for line in text.split("\n"):
        hanging = "      " if line[:1].isdigit() else ""
        click.echo(textwrap.fill(line, width, subsequent_indent=hanging))


def _show(text: str) -> None:
    """Print a page: on a terminal, a table has to fit."""
    if not sys.stdout.isatty():
        click.echo(text, nl=False)
        return
    from rich.markdown import Markdown  # noqa: PLC0415 - only here

    for number, part in enumerate(re.split(r"((?:^    .*\n)+)", text, flags=re.MULTILINE)):
        if number % 2:  # commands: Rich would break them into lines, and nobody could copy them
            click.echo(part)
        else:
            context.console().print(Markdown(part))


def _introduce(cluster: ProgramCluster) -> None:
    say("The pizzeria is open. In another terminal, these lines lead psql and the AWS CLI to it:\n")
    say('    eval "$(aurora-lab env)"')
    click.echo("".join(f"    {line}\n" for line in shell_exports(cluster)))
    _wrapped(
        "When the phone rings, fix it there, and type here which program is behind it, and what is wrong:\n"
    )
    for word, meaning in CAUSES.items():
        click.echo(f"    {word:<12} {meaning}")
    _wrapped(
        f"\nThe programs are {', '.join(PROGRAMS)}. In pg_stat_activity, each has its name in application_name.\n"
    )


class ToHandIn:
    """The notebook for a grader. Whatever a learner has written in it stays."""

    def __init__(self, path: Path, seed: int, login: str, key: str) -> None:
        """`key` is that of the learner's own course; it may be empty."""
        self.path = path
        self._seed = seed
        self._login = login
        self._key = key
        self._empty = self._made()
        if not path.exists():
            path.write_text(self._empty, encoding="utf-8")

    def fill_in(self, night: ShiftRecord) -> None:
        """Write the calls and the causes into it, if nobody has worked in it."""
        if self.path.exists() and self.path.read_text(encoding="utf-8") == self._empty:
            self.path.write_text(self._made(night.outcomes), encoding="utf-8")

    def _made(self, outcomes: Sequence[Outcome] = ()) -> str:
        made = build_submission_notebook(self._seed, self._login, outcomes)
        if self._key:
            made.metadata[VARIANT_METADATA_KEY] = self._key
        return notebooks.dumps(made)


class Typed:
    """The lines that are typed, without waiting for any."""

    def __init__(self, file: int) -> None:
        self._file = file
        self._begun = b""
        self._ended = False

    def __call__(self) -> list[str]:
        """Those since the last time."""
        while not self._ended and select.select([self._file], [], [], 0)[0]:
            more = os.read(self._file, 4096)
            self._begun += more
            self._ended = not more
        *lines, self._begun = self._begun.split(b"\n")
        return [line.decode(errors="replace") for line in lines]
