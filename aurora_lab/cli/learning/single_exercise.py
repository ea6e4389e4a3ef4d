"""Prepares the notebook, region and kernel for a single exercise, as in `aurora-lab 08.4`."""

from __future__ import annotations

import json
import os
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.learning.jupyter import JupyterSession
from aurora_lab.common.timeouts import StallTimeout, load_factor
from aurora_lab.course.checkpoints import checkpoint
from aurora_lab.course.checkpoints.standalone_exercise import StandaloneExercise, build_standalone_exercise
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.places import CoursePaths

CELL_TIMEOUT_SECONDS = 120.0
KERNEL_READY_SECONDS = 60.0


def write_exercise_notebook(
    paths: CoursePaths, exercise: str, folder: Path
) -> tuple[str, StandaloneExercise]:
    """Write the exercise's notebook to `folder`, unless it exists. Return its name and the exercise."""
    from IPython.core.inputtransformer2 import TransformerManager  # noqa: PLC0415 - slow import

    standalone = build_standalone_exercise(paths, exercise, TransformerManager().transform_cell)  # type: ignore[no-untyped-call]
    name = f"{exercise}.ipynb"
    if not (folder / name).exists():
        (folder / name).write_text(notebooks.dumps(standalone.notebook), encoding="utf-8")
    return name, standalone


def reset_to_lesson_start(paths: CoursePaths, exercise: str, folder: Path, yes: bool) -> None:
    """Remove the clusters after confirmation, and run the lesson's setup. Raise CommandError on failure."""
    rds, dsql = checkpoint.create_clients()
    if clusters := checkpoint.list_clusters_to_delete(rds, dsql):
        description = f"the cluster{'s' if len(clusters) > 1 else ''} {', '.join(clusters)}, with all data,"
        context.confirm(
            f"Remove {description} from the region?", f"This would remove {description} from the region.", yes
        )
    for remove, client in ((checkpoint.delete_clusters, rds), (checkpoint.delete_dsql_clusters, dsql)):
        remove(client, _print_status)
    lesson = load_lesson(paths.checks_path(exercise.partition(".")[0]))
    checkpoint.run_lesson_setup(lesson, KernelRunner(folder, os.environ, lesson.id, lambda _text: None))


def prepare_kernel(session: JupyterSession, url: str, name: str, code: Sequence[str]) -> None:
    """Run `code` in the kernel that the notebook will attach to. Raise CommandError if it doesn't respond."""
    from jupyter_client.blocking.client import BlockingKernelClient  # noqa: PLC0415 - JupyterLab has loaded it by now

    kernel_id = _ensure_kernel(session, url, name)
    client: Any = BlockingKernelClient(connection_file=str(session.runtime_dir / f"kernel-{kernel_id}.json"))
    client.load_connection_file()
    client.start_channels()
    try:
        _wait_until_ready(client)
        for number, cell in enumerate(code, start=1):
            click.echo(f"\rPreparing the region: {number} of {len(code)} ", nl=False, err=True)
            # Some lesson cells fail on purpose.
            client.execute_interactive(
                cell,
                store_history=False,
                stop_on_error=False,
                timeout=CELL_TIMEOUT_SECONDS * load_factor(),
                output_hook=lambda _message: None,
            )
    except (TimeoutError, RuntimeError) as error:
        raise CommandError(
            f"The notebook's kernel isn't responding ({error}). Run the command again."
        ) from error
    finally:
        click.echo("", err=True)
        client.stop_channels()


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
    request = urllib.request.Request(
        f"{url.rstrip('/')}/api/sessions",
        json.dumps(body).encode(),
        {"Authorization": f"token {session.get_or_create_token()}", "Content-Type": "application/json"},
    )
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=KERNEL_READY_SECONDS) as response:
            return str(json.load(response)["kernel"]["id"])
    except (OSError, ValueError, KeyError) as error:
        raise CommandError(
            f"JupyterLab didn't start a kernel ({error}). See its log: {session.log}"
        ) from error


def _print_status(message: str) -> None:
    click.echo(message, err=True)
