"""`aurora-lab open`: starts the region, prepares the workspace, and opens a lesson in JupyterLab."""

import os
import re
import threading
from contextlib import suppress
from datetime import datetime
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.invocation import print_message
from aurora_lab.cli.options import home_option, startup_options, workspace_option
from aurora_lab.common.browser import can_open_browser
from aurora_lab.common.disk import DISK_FULL_ERRNOS
from aurora_lab.common.environment import Audience, jupyter_environment, replace_environment
from aurora_lab.common.home import Home
from aurora_lab.course.glossary import read_glossary
from aurora_lab.course.notebook_migration import migrate_workspace
from aurora_lab.course.places import (
    GLOSSARY_PAGE,
    HOME_PAGE,
    CatalogEntry,
    find_places,
    first_unfinished_lesson,
    read_catalog,
)
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.workspace import Workspace, find_lesson, read_builtin_files, resolve_workspace
from aurora_lab.jupyter import server
from aurora_lab.jupyter.reverse_proxy import detect_reverse_proxy
lazy from aurora_lab.cli.browser_redirect import open_in_browser
lazy from aurora_lab.cli.learning import single_exercise
lazy from aurora_lab.course.checkpoints.replay import Replay
lazy from aurora_lab.course.lesson_notebooks import find_notebook
lazy from aurora_lab.course.overview import home_page

EXERCISE_PATTERN = r"\d\d?\.\d+"
EXIT_MESSAGE = "JupyterLab has stopped. The region keeps running; stop it with `aurora-lab stop`."
OUTDATED_SERVER_MESSAGE = (
    "The lab has been updated since JupyterLab started, and lessons may fail until it restarts. Save your "
    "notebooks, choose File > Shut Down, and run `aurora-lab` again."
)


@click.command("open")
@click.argument("lesson", required=False)
@click.option("--no-browser", is_flag=True, help="Print the address without opening a browser.")
@click.option(
    "--port", type=click.IntRange(1, 65535), help="JupyterLab's port (default: the first free one from 8888)."
)
@click.option("--yes", is_flag=True, help="With an exercise: do not ask before databases are removed.")
@workspace_option
@startup_options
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

    LESSON is a number or a name. By default, your home page opens, which says where to start or continue. An
    exercise, such as 08.4, opens on its own: what its lesson has made is removed, and the region is prepared for
    that exercise.

    The address goes to standard output, and everything else to standard error. Ctrl-C stops JupyterLab, but the
    region keeps running.
    """
    paths = find_places()
    exercise = lesson.zfill(len("08.4")) if lesson and re.fullmatch(EXERCISE_PATTERN, lesson) else ""
    entry = None if lesson is None else find_lesson(exercise.partition(".")[0] or lesson)
    folder = prepare_workspace(workspace).folder
    notebook = locate_notebook(folder, entry) if entry else HOME_PAGE
    home = context.get_home()
    session = activate_jupyter_session(home, folder)
    browser = not no_browser and can_open_browser(os.environ)

    def start_and_prepare() -> tuple[str, str, Replay | None]:
        """Start the region. Return its name, the notebook to open, and the cells to replay in its kernel."""
        info = context.start_region(home, runtime, scale)
        context.activate_region_environment(home, info, Audience.SHELL)
        if not exercise:
            return info.region, notebook, None
        name, replay = single_exercise.write_exercise_notebook(paths, exercise, folder)
        single_exercise.reset_to_lesson_start(paths, exercise, folder, yes)
        return info.region, name, replay

    if port is None and (running_url := session.find_running_server()) is not None:
        _, notebook, replay = start_and_prepare()
        update_home_page(home, folder)
        _replay_in_kernel(home, session, running_url, notebook, replay)
        if not session.runs_this_release(running_url):
            print_message(OUTDATED_SERVER_MESSAGE, error=True)
        click.echo("JupyterLab is already running at:", err=True)
        address = session.browser_url(running_url, notebook)
        click.echo(address)
        if browser:
            open_in_browser(address, session.redirect_page)
        return

    with server.reserve_port(port) as jupyter_port:
        # Starting the region and importing JupyterLab are the slowest steps, so run them concurrently.
        threading.Thread(target=server.import_lab_app, daemon=True).start()
        region, notebook, replay = start_and_prepare()
        due_message = update_home_page(home, folder, hide_answers=True)

        def on_ready(address: str) -> None:
            # Don't block JupyterLab's event loop.
            threading.Thread(target=announce, args=(address,), daemon=True).start()

        def announce(address: str) -> None:
            try:
                _replay_in_kernel(home, session, f"http://127.0.0.1:{jupyter_port}", notebook, replay)
            except CommandError as error:  # in a thread, nothing else would report it
                print_message(str(error), error=True)
            click.echo(f"The region {region} is ready. JupyterLab is at:", err=True)
            click.echo(address)
            if due_message:
                click.echo(f"{due_message}: `aurora-lab review`", err=True)
            click.echo("Leave this window open. Ctrl-C stops JupyterLab, but not the region.", err=True)
            if browser:
                open_in_browser(address, session.redirect_page)

        session.write_config()
        os.chdir(folder)
        server.serve_jupyterlab(session, notebook, jupyter_port, on_ready)
    print_message(EXIT_MESSAGE, error=True)


def _replay_in_kernel(
    home: Home, session: server.JupyterSession, url: str, notebook: str, replay: Replay | None
) -> None:
    if replay:
        single_exercise.prepare_kernel(home, session, url, notebook, replay)


def update_home_page(home: Home, folder: Path, *, hide_answers: bool = False) -> str:
    """Write the learner's home page. Return a message about the review questions that are due."""
    with suppress(OSError):  # an unwritable folder is reported elsewhere, and the lesson still opens
        notice, due_message = home_page.write_home_page(home, find_places(), folder)
        if notice:
            print_message(notice, error=True)
        if hide_answers:
            home_page.clear_review_outputs(folder)
        return due_message
    return ""


def activate_jupyter_session(home: Home, workspace: Path) -> server.JupyterSession:
    """Create a JupyterLab session for a workspace, and set its variables in this process's environment."""
    session = server.JupyterSession(home.folder / "jupyter", workspace, detect_reverse_proxy(os.environ))
    session_variables = {**session.environment(), "AURORA_LAB_WORKSPACE": str(workspace)}
    replace_environment(os.environ, {**jupyter_environment(os.environ), **session_variables})
    return session


def locate_notebook(folder: Path, lesson: CatalogEntry) -> str:
    """Return the path of the learner's notebook within their folder."""
    return find_notebook(folder, lesson).relative_to(folder).as_posix()


def choose_lesson(name: str | None) -> CatalogEntry | None:
    """Return the named lesson, or the first unfinished one. Raise CommandError for an unknown name."""
    if name is not None:
        return find_lesson(name)
    return first_unfinished_lesson(
        read_catalog(find_places().lessons), ProgressLog(context.get_home()).solved_exercises().keys()
    )


def prepare_workspace(folder: Path | None) -> Workspace:
    """Copy new and changed lessons to the workspace, and return it. Raise CommandError if it isn't writable."""
    paths = find_places()
    workspace = Workspace(resolve_workspace(folder))
    extra_files = read_builtin_files(paths) | {GLOSSARY_PAGE: read_glossary(paths).encode()}
    try:
        for message in migrate_workspace(workspace, paths, datetime.now().astimezone()):
            print_message(message, error=True)
        conflicts = workspace.refresh(paths.lessons, extra_files)
    except OSError as error:
        reason = (
            "the disk is full" if error.errno in DISK_FULL_ERRNOS else (error.strerror or str(error)).lower()
        )
        raise CommandError(
            f"Your folder of notebooks {workspace.folder} cannot be written ({reason}). "
            "Choose another with --workspace."
        ) from error
    for name, new_version in conflicts.items():
        click.echo(
            f"There is a new version of {name}. It was saved as {new_version}, so that your work is kept.",
            err=True,
        )
    return workspace
