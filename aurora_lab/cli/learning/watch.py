"""`aurora-lab watch`: checks a lesson in a terminal each time it is saved in an editor."""

import os
import sys
from contextlib import suppress
from datetime import datetime
from functools import partial
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.keys import key_reader
from aurora_lab.cli.learning.open import choose_lesson, prepare_workspace
from aurora_lab.cli.options import home_option, startup_options, workspace_option
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.places import CatalogEntry, CoursePaths, find_places
from aurora_lab.course.workspace import Workspace
lazy from aurora_lab.course.checking.checker import CheckerClient, CheckerUnavailableError
lazy from aurora_lab.course.formats import notebooks
lazy from aurora_lab.course.formats.editions import read_edition, read_solution, select_edition_of_file
lazy from aurora_lab.course.formats.plaintext import notebook_to_text
lazy from aurora_lab.course.kernel.kernel_runner import KernelRunner
lazy from aurora_lab.course.kernel.request_author import lesson_environment
lazy from aurora_lab.course.lesson_notebooks import find_notebook
lazy from aurora_lab.course.records.lesson_record import LessonRecord
lazy from aurora_lab.course.records.progress import ProgressLog
lazy from aurora_lab.course.watch.file_watcher import LessonFileWatcher
lazy from aurora_lab.course.watch.watch_loop import TerminalLab, WatchContext, WatchLoop

POLL_SECONDS = 0.15
"""How often to check whether the file was saved."""
STATUS_COLORS = {Status.PASS: "green", Status.FAIL: "red", Status.INFO: "blue", Status.PENDING: None}


@click.command("watch")
@click.argument("lesson", required=False)
@click.option(
    "--text", is_flag=True, help="Work in a .py file next to the notebook. This command runs its cells."
)
@workspace_option
@startup_options
@home_option
def watch_command(
    *, lesson: str | None, text: bool, workspace: Path | None, runtime: str, scale: float | None
) -> None:
    """Check a lesson each time you save it, and show the results.

    LESSON is a number or a name (default: the first unfinished lesson). Work in JupyterLab, VS Code or, with --text,
    any editor. Keys: hint, next, check, solution, reset, list, quit.
    """
    if not sys.stdin.isatty():
        raise CommandError(
            "`watch` needs a terminal to read key presses. `aurora-lab progress` shows what you have solved."
        )
    paths = find_places()
    selected_lesson = choose_lesson(lesson)
    if selected_lesson is None:
        raise CommandError(f"There is no lesson in {paths.lessons}.")
    learner_workspace = prepare_workspace(workspace)
    home = context.get_home()
    context.activate_region_environment(home, context.start_region(home, runtime, scale))
    _watch_lesson(paths, selected_lesson, learner_workspace, text)


def _watch_lesson(paths: CoursePaths, lesson: CatalogEntry, workspace: Workspace, text: bool) -> None:
    home = context.get_home()
    checker = CheckerClient(home)
    environment = {**os.environ, **lesson_environment(lesson.number)}
    print_output = partial(click.echo, nl=False)
    path = find_notebook(workspace.folder, lesson)
    runner = KernelRunner(path.parent, environment, lesson.number, print_output) if text else None
    try:
        if text:
            notebook = path
            path = path.with_suffix(".py")
            if not path.exists():
                path.write_text(notebook_to_text(notebooks.read(notebook), lesson.number), encoding="utf-8")
        edition = select_edition_of_file(paths, lesson.number, path)
        watch_context = WatchContext(
            lab=TerminalLab(home, dict, checker, for_hints=lambda _exercise: "[h] shows the next one."),
            record=LessonRecord(home, lesson.number),
            progress=ProgressLog(home),
            watcher=LessonFileWatcher(path),
            original=read_edition(edition, lesson.number),
            runner=runner,
            get_solution=lambda exercise: read_solution(edition, exercise),
            back_up=lambda file: workspace.back_up(file, datetime.now().astimezone()),
            print_line=click.echo,
            show_card=print_card,
        )
        loop = WatchLoop(lesson.number, watch_context)
        click.echo(f"Watching {path}")
        _run_loop(loop)
    except (CheckerUnavailableError, notebooks.NotebookError) as error:
        raise CommandError(str(error)) from error
    finally:
        checker.close()
        if runner is not None:
            runner.close()


def _run_loop(loop: WatchLoop) -> None:
    """Handle saves and key presses until `q`, Ctrl-C or the end of input."""
    loop.print_intro()
    with key_reader() as read_key, suppress(KeyboardInterrupt, EOFError):
        needs_prompt = True
        while True:
            if needs_prompt:
                click.secho(loop.format_prompt(), dim=True)
            key = read_key(POLL_SECONDS)
            if key and not loop.handle_key(key):
                break
            needs_prompt = bool(key) or (loop.context.watcher.has_changed() and loop.handle_save())
    click.echo("Your files and your region stay as they are.")


def print_card(card: Card) -> None:
    title, _, body = repr(card).partition("\n")
    click.secho(title, fg=STATUS_COLORS[card.status], bold=True)
    if body:
        click.echo(body)
