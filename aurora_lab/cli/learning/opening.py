"""`open`: starts the region, prepares the workspace, and opens a lesson in JupyterLab."""

from __future__ import annotations

import os
import re
import threading
from contextlib import suppress
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.learning import jupyter
from aurora_lab.cli.learning.jupyter import find_proxy
from aurora_lab.cli.learning.workspace import Lesson, Workspace, chosen_workspace, find_lesson
from aurora_lab.cli.options import home_option, region_options, workspace_option
from aurora_lab.cli.typed import say
from aurora_lab.course.places import (
    HOME_PAGE,
    CoursePaths,
    find_places,
    first_unfinished_lesson,
    read_catalog,
)
from aurora_lab.course.progress import ProgressLog
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime.disk import DISK_FULL_ERRNOS
from aurora_lab.emulator.runtime.environment import Audience, jupyter_environment, replace_environment

EXERCISE = r"\d\d?\.\d+"
END = "JupyterLab has ended. The region goes on; stop it with `aurora-lab stop`."


@click.command("open")
@click.argument("lesson", required=False)
@click.option("--no-browser", is_flag=True, help="Print the address and open no browser.")
@click.option(
    "--port", type=click.IntRange(1, 65535), help="JupyterLab's port (default: a free one from 8888 on)."
)
@click.option("--yes", is_flag=True, help="With an exercise: do not ask before clusters are removed.")
@workspace_option
@region_options
@home_option
def open_command(
    *,
    lesson: str | None,
    no_browser: bool,
    port: int | None,
    yes: bool,
    workspace: Path | None,
    runtime: str,
    scale: float | None,
) -> None:
    """Start the region and open the lessons in JupyterLab.

    LESSON (a number or a name) is the one to begin with. Without it, that's the first one, and once you've solved
    something, the page that says how to go on. An exercise, as 08.4, opens alone: the region is brought to where it
    begins, and its clusters are removed first.

    The address goes to standard output, everything else to standard error. Ctrl-C ends JupyterLab; the region goes on.
    """
    places = find_places()
    exercise = (lesson or "").zfill(len("08.4")) if re.fullmatch(EXERCISE, lesson or "") else ""
    chosen = choose_lesson(places.lessons, exercise.partition(".")[0] or lesson)
    folder = open_workspace(workspace, places.lessons).folder
    home = context.home()
    session = enter_session(home, folder)
    # Who has begun is welcomed by the page that says how to go on.
    at_home = lesson is None and ProgressLog(home).solved_exercises()
    notebook = HOME_PAGE if at_home else chosen.name if chosen else None
    browser = not no_browser and jupyter.wants_browser(os.environ)

    def start() -> tuple[str, str | None, list[str]]:
        """Start the region. Returns its name, what to open, and what the kernel there has to run first."""
        info = context.start(home, runtime, scale)
        context.lead_here(home, info, Audience.SHELL)
        if not exercise:
            return info.region, notebook, []
        from aurora_lab.cli.learning import one_exercise  # noqa: PLC0415 - JupyterLab's parts, which are being loaded

        name, found = one_exercise.write(places, exercise, folder)
        one_exercise.clear_region(places, exercise, folder, yes)
        return info.region, name, found.setup

    if port is None and (running := session.running()) is not None:
        _, notebook, code = start()
        _write_home_page(home, places, folder)
        _prepare(session, running, notebook, code)
        click.echo("JupyterLab runs already, at:", err=True)
        _show(session.address(running, notebook), browser)
        return

    with jupyter.free_port(port) as free:
        # The region's start and this import take the longest, so they run side by side.
        threading.Thread(target=jupyter.load, daemon=True).start()
        region, notebook, code = start()
        due = _write_home_page(home, places, folder, hide_answers=True)

        def ready(address: str) -> None:
            if code:  # JupyterLab has to go on meanwhile
                threading.Thread(target=tell, args=(address,), daemon=True).start()
            else:
                tell(address)

        def tell(address: str) -> None:
            try:
                _prepare(session, f"http://127.0.0.1:{free}", notebook, code)
            except CommandError as error:  # in a thread, nobody else would say it
                say(str(error), error=True)
            click.echo(f"The region {region} is ready. JupyterLab is at:", err=True)
            _show(address, browser and bool(code))
            if due:
                click.echo(f"{due}: `aurora-lab review`", err=True)
            click.echo("Leave this window open. Ctrl-C ends JupyterLab; the region goes on.", err=True)

        session.prepare()
        os.chdir(folder)
        # JupyterLab itself opens a browser at once, and so too early for an exercise.
        jupyter.serve(session, notebook, free, browser and not code, ready)
    say(END, error=True)


def _prepare(session: jupyter.Session, url: str, notebook: str | None, code: list[str]) -> None:
    if notebook and code:
        from aurora_lab.cli.learning import one_exercise  # noqa: PLC0415 - see above

        one_exercise.prepare_kernel(session, url, notebook, code)


def _show(address: str, browser: bool) -> None:
    click.echo(address)
    if browser:
        click.launch(address)


def _write_home_page(home: Home, places: CoursePaths, folder: Path, *, hide_answers: bool = False) -> str:
    """Write the page for those who come back. Returns how many questions are due, in words."""
    if not ProgressLog(home).solved_exercises():
        return ""
    # Late: it needs what JupyterLab has loaded by now.
    from aurora_lab.course import home_page  # noqa: PLC0415

    with suppress(
        OSError
    ):  # a folder that can't be written is said elsewhere, and a lesson opens all the same
        due = home_page.write_home_page(home, places, folder)
        if hide_answers:
            home_page.clear_review_outputs(folder)
        return due
    return ""


def enter_session(home: Home, workspace: Path) -> jupyter.Session:
    """Make a JupyterLab session for a workspace, and set its variables in this process's environment."""
    session = jupyter.Session(home.folder / "jupyter", workspace, find_proxy(os.environ))
    own = {**session.environment(), "AURORA_LAB_WORKSPACE": str(workspace)}
    replace_environment(os.environ, {**jupyter_environment(os.environ), **own})
    return session


def choose_lesson(course: Path, wanted: str | None) -> Lesson | None:
    """The named lesson, or the first that isn't done. Raises CommandError."""
    if wanted is not None:
        return find_lesson(course, wanted)
    entry = first_unfinished_lesson(
        read_catalog(course), ProgressLog(context.home()).solved_exercises().keys()
    )
    return find_lesson(course, entry.number) if entry else None


def open_workspace(folder: Path | None, course: Path) -> Workspace:
    """The learner's workspace, with new and changed lessons copied to it. Raises CommandError."""
    workspace = Workspace(chosen_workspace(folder))
    try:
        report = workspace.refresh(course)
    except OSError as error:
        why = (
            "the disk is full" if error.errno in DISK_FULL_ERRNOS else (error.strerror or str(error)).lower()
        )
        raise CommandError(
            f"Your folder of notebooks {workspace.folder} cannot be written ({why}). "
            "Choose another with --workspace."
        ) from error
    for name, beside in report.beside:
        click.echo(
            f"There is a new version of {name}. Yours is as you left it; the new one is {beside}.", err=True
        )
    return workspace
