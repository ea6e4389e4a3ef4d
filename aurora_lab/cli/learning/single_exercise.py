"""Prepares the notebook, region and kernel for a single exercise, as in `aurora-lab 08.4`."""

import os
from functools import partial
from pathlib import Path
from typing import Any

import click
lazy from jupyter_client.blocking.client import BlockingKernelClient

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.learning.removal_prompt import remove_lessons_clusters
from aurora_lab.common.home import APP_ID_VARIABLE, Home
from aurora_lab.common.timeouts import StallTimeout, load_factor
from aurora_lab.course.checkpoints import checkpoint
from aurora_lab.course.checkpoints.replay import Replay, Stop, plan_replay, split_into_sections
from aurora_lab.course.checkpoints.replay_runner import report_errors, run_replay
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import SINGLE_EXERCISE_TITLE
from aurora_lab.course.formats.editions import read_edition
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.kernel.request_author import lesson_environment
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.jupyter.server import JupyterSession

STATEMENT_TIMEOUT_SECONDS = 600.0
"""A statement may be a whole experiment, or several runs of Terraform."""
KERNEL_READY_SECONDS = 60.0
TITLE_TEMPLATE = """# {exercise}, alone

This is a part of [lesson {lesson}]({name}). Your region and this notebook's kernel are set up as they would be at this
point in the lesson. Run the cells from the top."""


def write_exercise_notebook(paths: CoursePaths, exercise: str, folder: Path) -> tuple[str, Replay]:
    """Write the exercise's notebook to `folder`, unless it exists. Return its name, and the cells that lead to it."""
    lesson = load_lesson(paths.checks_path(exercise.partition(".")[0]))
    replay = plan_replay(paths, lesson, exercise, Stop.HEADING, only_needed=True)
    lesson_path = paths.notebook_path(lesson.id)
    notebook = read_edition(paths, lesson.id)
    section = split_into_sections(notebook)[exercise]
    check_index = [notebooks.cell_mark(cell).get("role") for cell in section].index("check")
    title = TITLE_TEMPLATE.format(exercise=exercise, lesson=lesson.id, name=lesson_path.name)
    notebook.cells = [notebooks.new_markdown_cell(title, SINGLE_EXERCISE_TITLE), *section[: check_index + 1]]
    name = f"{exercise}.ipynb"
    if not (folder / name).exists():
        (folder / name).write_text(notebooks.dumps(notebook), encoding="utf-8")
    return name, replay


def reset_to_lesson_start(paths: CoursePaths, exercise: str, folder: Path, yes: bool) -> None:
    """Remove the clusters after confirmation, and run the lesson's setup. Raise CommandError on failure."""
    lesson = load_lesson(paths.checks_path(exercise.partition(".")[0]))
    remove_lessons_clusters(lesson, yes)
    environment = {**os.environ, **lesson_environment(lesson.id)}
    checkpoint.run_lesson_setup(lesson, KernelRunner(folder, environment, lesson.id, lambda _text: None))


def prepare_kernel(home: Home, session: JupyterSession, url: str, name: str, replay: Replay) -> None:
    """Run the cells in the kernel that the notebook will attach to. Raises CommandError."""
    kernel_id = _ensure_kernel(session, url, name)
    client: Any = BlockingKernelClient(connection_file=str(session.runtime_dir / f"kernel-{kernel_id}.json"))
    client.load_connection_file()
    client.start_channels()
    try:
        _wait_until_ready(client)
        # Attribute the new resources to the lesson, although this code doesn't run in one of its cells.
        _execute(client, f"__import__('os').environ.update({lesson_environment(name[:2])!r})")
        report = partial(click.echo, err=True)
        report_errors(run_replay(replay, home, session.workspace, partial(_execute, client), report), report)
        _execute(client, f"del __import__('os').environ[{APP_ID_VARIABLE!r}]")
        for variable in replay.hidden_variables:
            _execute(client, f"globals().pop({variable!r}, None);")
    except (TimeoutError, RuntimeError) as error:
        raise CommandError(
            f"The notebook's kernel isn't responding ({error}). Run the command again."
        ) from error
    except (CourseError, OSError) as error:
        raise CommandError(str(error)) from error
    finally:
        client.stop_channels()


def _execute(client: Any, code: str) -> str:
    reply = client.execute_interactive(
        code,
        store_history=False,
        stop_on_error=False,
        timeout=STATEMENT_TIMEOUT_SECONDS * load_factor(),
        output_hook=lambda _message: None,
    )["content"]
    return f"{reply['ename']}: {reply['evalue']}" if reply["status"] == "error" else ""


def _wait_until_ready(client: Any) -> None:
    """Wait for the kernel's first reply. Raise RuntimeError on timeout."""
    timeout = StallTimeout(KERNEL_READY_SECONDS)
    while True:
        try:
            client.wait_for_ready(timeout=KERNEL_READY_SECONDS)
            return
        except RuntimeError:
            # On a busy machine, a kernel that is still loading can miss a heartbeat and be reported dead.
            if timeout.expired():
                raise


def _ensure_kernel(session: JupyterSession, url: str, name: str) -> str:
    """Return the kernel ID of a notebook's session, starting one if needed. Raise CommandError on failure."""
    body = {"path": name, "name": name, "type": "notebook", "kernel": {"name": "python3"}}
    try:
        return str(session.call_api(url, "api/sessions", body, KERNEL_READY_SECONDS)["kernel"]["id"])
    except (OSError, ValueError, KeyError) as error:
        raise CommandError(
            f"JupyterLab didn't start a kernel ({error}). See its log: {session.log}"
        ) from error
