"""`aurora-lab shift`: a simulated night on call, with a random combination of five incidents."""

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
lazy from rich.markdown import Markdown

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message, with_user_invocation
from aurora_lab.cli.options import home_option
from aurora_lab.common.home import Home
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.own_words import VARIANT_METADATA_KEY, derive_shift_seed, read_course_key
from aurora_lab.course.overview import home_page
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
from aurora_lab.course.workspace import default_workspace
from aurora_lab.testing.cluster import ProgramCluster

MIN_MINUTES = 3
DEFAULT_MINUTES = 45


@click.command("shift")
@click.option(
    "--seed",
    type=click.IntRange(0),
    help="The same seed gives the same shift (default: random, or your own seed in a personalized course).",
)
@click.option(
    "--minutes",
    type=click.FloatRange(MIN_MINUTES),
    default=DEFAULT_MINUTES,
    show_default=True,
    help="The maximum length of the shift. Each incident gets a fifth of it.",
)
@click.option(
    "--page",
    "file",
    type=click.Path(path_type=Path, dir_okay=False, writable=True),
    help="Where to write the shift's report (default: shift-DATE-TIME.md in this folder).",
)
@click.option("--last", is_flag=True, help="Print the last shift's report again and exit.")
@click.option(
    "--missed",
    is_flag=True,
    help="Replay only the kinds of incident that you missed in the last shift. This isn't graded.",
)
@home_option
def shift_command(*, seed: int | None, minutes: float, file: Path | None, last: bool, missed: bool) -> None:
    """Spend a night on call: five incidents, one after the other, and no hints.

    A pizzeria takes orders through the cluster pizzeria all night. When the phone rings, find out which program is
    responsible and what is wrong, and fix it without harming the others. Work in another terminal or in a notebook,
    with any tools you like. Lost sales are the cost of each incident.

    At the end, a report lists each incident with its time, duration and cost, and the fix for any that you missed. If
    your shift is graded, submit the notebook next to the report.
    """
    home = context.get_home()
    course_key = read_course_key(find_places().lessons)
    if last and missed:
        raise CommandError("--last prints the last report, and --missed starts a shift. Choose one of them.")
    if last:
        _print_report(_format_report(require_last_shift(home), course_key))
        return
    if seed is None:
        seed = (
            derive_shift_seed(course_key)
            if course_key and not missed
            else random.SystemRandom().randrange(1 << 16)
        )
    planned = _plan_missed_incidents(home, seed) if missed else plan_shift(seed)
    context.activate_region_environment(home, context.start_region(home, "auto", None))
    file = file or Path(f"shift-{datetime.now(UTC):%Y-%m-%d-%H%M}.md")
    with context.make_console(stderr=True).status("opening the pizzeria"):
        cluster = recreate_cluster(home)
        os.environ.update(PGPASSWORD=cluster.login.password, PGDATABASE=DATABASE)
        shop = Shop(cluster, seed)
        shop.open()
    # The grader rebuilds a shift from its seed alone. A --missed replay also depends on the previous shift, so it
    # can't be graded.
    submission = (
        None
        if missed
        else SubmissionNotebook(file.with_suffix(".ipynb"), seed, format_login_kwargs(cluster), course_key)
    )
    _print_instructions(cluster)
    if submission:
        _print_wrapped(
            f"If your shift will be graded, put your fixes into {submission.path}, now or afterwards.\n"
        )
    runner = ShiftRunner(
        shop,
        seed,
        minutes * len(planned) / INCIDENT_COUNT,
        _print_wrapped,
        NonBlockingLineReader(sys.stdin.fileno()),
    )
    try:
        runner.run(planned, is_replay=missed)
    except KeyboardInterrupt:
        click.echo("\nThe night was cut short.")
    finally:  # always write the report, and before cleanup, because the process may be killed soon
        try:
            shift = require_last_shift(home)
            report = _format_report(shift, course_key)
            file.write_text(report, encoding="utf-8")
            if submission:
                submission.fill_in_outcomes(shift)
            home_page.refresh_home_page(home, default_workspace())
        finally:
            shop.close()
        click.echo()
        _print_report(report)
        cluster_note = "" if shop.outage_reason() else f" The cluster {CLUSTER} is kept until the next shift."
        click.echo(f"This report is in {file}.{cluster_note}")


def _plan_missed_incidents(home: Home, seed: int) -> list[PlannedIncident]:
    """Plan a replay of the last shift's missed incidents. Raise CommandError if there are none."""
    shift = load_recent_shift(home)
    if shift is None or not shift.missed_incidents():
        reason = "You missed nothing in your last shift." if shift and shift.outcomes else NO_SHIFT_MESSAGE
        raise CommandError(f"{reason} `aurora-lab shift` starts a new one.")
    return plan_replay(shift, seed)


def _format_report(shift: ShiftRecord, course_key: str) -> str:
    """Return the report as Markdown. `course_key` is empty unless the course is personalized."""
    return with_user_invocation(
        render_shift_report(shift, is_graded=bool(course_key) and shift.seed == derive_shift_seed(course_key))
    )


def _print_wrapped(text: str) -> None:
    """Print text wrapped at word boundaries. A terminal would break lines within words."""
    width = shutil.get_terminal_size().columns
    for line in text.split("\n"):
        indent = "      " if line[:1].isdigit() else ""
        click.echo(textwrap.fill(line, width, subsequent_indent=indent))


def _print_report(text: str) -> None:
    """Print a Markdown report. On a terminal, render it so that its tables fit."""
    if not sys.stdout.isatty():
        click.echo(text, nl=False)
        return
    for number, section in enumerate(re.split(r"((?:^    .*\n)+)", text, flags=re.MULTILINE)):
        if number % 2:  # print commands verbatim, because Rich's line breaks would prevent copying
            click.echo(section)
        else:
            context.make_console().print(Markdown(section))


def _print_instructions(cluster: ProgramCluster) -> None:
    print_message(
        "The pizzeria is open. In another terminal, these lines point psql and the AWS CLI at it:\n"
    )
    print_message('    eval "$(aurora-lab env)"')
    click.echo("".join(f"    {line}\n" for line in shell_exports(cluster)))
    _print_wrapped(
        "When the phone rings, fix the problem in that terminal. Then type here which program caused it, and "
        "what is wrong:\n"
    )
    for cause, meaning in CAUSES.items():
        click.echo(f"    {cause:<12} {meaning}")
    _print_wrapped(
        f"\nThe programs are {', '.join(PROGRAMS)}. Their names appear in the application_name column of "
        "pg_stat_activity.\n"
    )


class SubmissionNotebook:
    """The notebook that a learner submits for a shift. The learner's edits are never overwritten."""

    def __init__(self, path: Path, seed: int, login: str, course_key: str) -> None:
        """Create the notebook unless it exists. `course_key` is empty unless the course is personalized."""
        self.path = path
        self._seed = seed
        self._login = login
        self._course_key = course_key
        self._blank_text = self._render()
        if not path.exists():
            path.write_text(self._blank_text, encoding="utf-8")

    def fill_in_outcomes(self, shift: ShiftRecord) -> None:
        """Add the shift's incidents and causes, unless the learner has edited the notebook."""
        if self.path.exists() and self.path.read_text(encoding="utf-8") == self._blank_text:
            self.path.write_text(self._render(shift.outcomes), encoding="utf-8")

    def _render(self, outcomes: Sequence[Outcome] = ()) -> str:
        notebook = build_submission_notebook(self._seed, self._login, outcomes)
        if self._course_key:
            notebook.metadata[VARIANT_METADATA_KEY] = self._course_key
        return notebooks.dumps(notebook)


class NonBlockingLineReader:
    """Reads typed lines from a file descriptor without blocking."""

    def __init__(self, fd: int) -> None:
        self._fd = fd
        self._buffer = b""
        self._at_eof = False

    def __call__(self) -> list[str]:
        """Return the complete lines received since the last call."""
        while not self._at_eof and select.select([self._fd], [], [], 0)[0]:
            chunk = os.read(self._fd, 4096)
            self._buffer += chunk
            self._at_eof = not chunk
        *lines, self._buffer = self._buffer.split(b"\n")
        return [line.decode(errors="replace") for line in lines]
