"""`watch`: the learner's loop in a terminal, beside whatever editor the lesson is open in."""

from __future__ import annotations

import os
import sys
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.keys import EndOfInputError, single_keys
from aurora_lab.cli.learning.opening import choose_lesson, open_workspace
from aurora_lab.cli.learning.workspace import Lesson, Workspace
from aurora_lab.cli.options import home_option, region_options, workspace_option
from aurora_lab.course.cards import Card, Status
from aurora_lab.course.places import CoursePaths, find_places

if TYPE_CHECKING:
    from aurora_lab.course.watch_loop import WatchLoop

POLL_SECONDS = 0.15
"""How often to look for a save."""
COLORS = {Status.PASS: "green", Status.FAIL: "red", Status.INFO: "blue", Status.PENDING: None}


@click.command("watch")
@click.argument("lesson", required=False)
@click.option("--text", is_flag=True, help="Work in a text file beside the notebook; its cells are run here.")
@workspace_option
@region_options
@home_option
def watch_command(
    *, lesson: str | None, text: bool, workspace: Path | None, runtime: str, scale: float | None
) -> None:
    """Check a lesson again at each save, and say what the region shows.

    LESSON (a number or a name) is by default the first that is not done. Work in JupyterLab, VS Code or, with
    --text, any editor. Keys: hint, next, check, solution, reset, list, quit.
    """
    if not sys.stdin.isatty():
        raise CommandError("`watch` needs a terminal, for its keys. `aurora-lab progress` says what is done.")
    places = find_places()
    chosen = choose_lesson(places.lessons, lesson)
    if chosen is None:
        raise CommandError(f"There is no lesson in {places.lessons}.")
    mine = open_workspace(workspace, places.lessons)
    home = context.home()
    info = context.start(home, runtime, scale)
    context.lead_here(home, info)
    _watch(places, chosen, mine, text)


def _watch(places: CoursePaths, lesson: Lesson, mine: Workspace, text: bool) -> None:
    # Imported after the region's start, since they take a while.
    from aurora_lab.course import notebooks  # noqa: PLC0415
    from aurora_lab.course.checker import CheckerClient, CheckerUnavailableError  # noqa: PLC0415
    from aurora_lab.course.file_watcher import LessonFileWatcher  # noqa: PLC0415
    from aurora_lab.course.kernel_runner import KernelRunner  # noqa: PLC0415
    from aurora_lab.course.lesson_record import LessonRecord  # noqa: PLC0415
    from aurora_lab.course.lesson_source import find_solution, read_source  # noqa: PLC0415
    from aurora_lab.course.plaintext import notebook_to_text  # noqa: PLC0415
    from aurora_lab.course.progress import ProgressLog  # noqa: PLC0415
    from aurora_lab.course.watch_loop import TerminalLab, WatchContext, WatchLoop  # noqa: PLC0415

    home = context.home()
    checker = CheckerClient(home)
    runner = KernelRunner(mine.folder, os.environ, lesson.number, _write) if text else None
    try:
        path = mine.folder / lesson.name
        if text:
            notebook, path = path, path.with_suffix(".py")
            if not path.exists():
                path.write_text(notebook_to_text(notebooks.read(notebook), lesson.number), encoding="utf-8")
        tools = WatchContext(
            lab=TerminalLab(home, dict, checker, for_hints=lambda _exercise: "[h] shows the next one."),
            record=LessonRecord(home, lesson.number),
            progress=ProgressLog(home),
            watcher=LessonFileWatcher(path),
            original=notebooks.read(lesson.path),
            runner=runner,
            get_solution=lambda exercise: find_solution(
                read_source(places.source_path(lesson.number)), exercise
            ),
            back_up=lambda kept: mine.keep(kept, datetime.now().astimezone()),
            print_line=click.echo,
            show_card=show,
        )
        loop = WatchLoop(lesson.number, tools)
        click.echo(f"Following {path}")
        _follow(loop)
    except (CheckerUnavailableError, notebooks.NotebookError) as error:
        raise CommandError(str(error)) from error
    finally:
        checker.close()
        if runner is not None:
            runner.close()


def _follow(loop: WatchLoop) -> None:
    """Look for saves and keys until `q`, Ctrl-C, or the end of the terminal."""
    loop.print_intro()
    with single_keys() as read_key:
        _prompt(loop)
        going = True
        while going:
            try:
                if key := read_key(POLL_SECONDS):
                    going = loop.handle_key(key)
                elif not (loop.context.watcher.has_changed() and loop.handle_save()):
                    continue
            except (KeyboardInterrupt, EndOfInputError):
                break
            if going:
                _prompt(loop)
    click.echo("Your files and your region stay as they are.")


def _prompt(loop: WatchLoop) -> None:
    click.echo(click.style(loop.format_prompt(), dim=True))


def show(card: Card) -> None:
    title, _, rest = repr(card).partition("\n")
    click.echo(click.style(title, fg=COLORS[card.status], bold=True))
    if rest:
        click.echo(rest)


def _write(text: str) -> None:
    click.echo(text, nl=False)
