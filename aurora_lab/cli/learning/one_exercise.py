"""`aurora-lab 08.4`: one exercise alone, with the region and the kernel as the lesson would have them by then."""

from __future__ import annotations

import json
import os
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.learning.jupyter import Session
from aurora_lab.course import checkpoint, notebooks
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.kernel_runner import KernelRunner
from aurora_lab.course.places import CoursePaths
from aurora_lab.course.standalone_exercise import StandaloneExercise, build_standalone_exercise
from aurora_lab.emulator.runtime.timeouts import StallTimeout, load_factor

CELL_SECONDS = 120.0
READY_SECONDS = 60.0


def write(places: CoursePaths, exercise: str, folder: Path) -> tuple[str, StandaloneExercise]:
    """Put the exercise's notebook into the learner's folder; one that's there stays. Returns its name."""
    from IPython.core.inputtransformer2 import TransformerManager  # noqa: PLC0415 - takes its time

    found = build_standalone_exercise(places, exercise, TransformerManager().transform_cell)  # type: ignore[no-untyped-call]
    name = f"{exercise}.ipynb"
    if not (folder / name).exists():
        (folder / name).write_text(notebooks.dumps(found.notebook), encoding="utf-8")
    return name, found


def clear_region(places: CoursePaths, exercise: str, folder: Path, yes: bool) -> None:
    """Remove the region's clusters, after a question, and make what the lesson starts from. Raises CommandError."""
    rds, dsql = checkpoint.create_clients()
    if there := checkpoint.list_cluster_ids(rds) + checkpoint.list_dsql_cluster_ids(dsql):
        what = f"the cluster{'s' if len(there) > 1 else ''} {', '.join(there)}, with all data,"
        context.agree(f"Remove {what} from the region?", f"This would remove {what} from the region.", yes)
    for remove, client in ((checkpoint.delete_clusters, rds), (checkpoint.delete_dsql_clusters, dsql)):
        remove(client, _say)
    lesson = load_lesson(places.checks_path(exercise.partition(".")[0]))
    checkpoint.run_lesson_setup(lesson, KernelRunner(folder, os.environ, lesson.id, lambda _text: None))


def prepare_kernel(session: Session, url: str, name: str, code: Sequence[str]) -> None:
    """Run code in the kernel that a notebook will find when it's opened. Raises CommandError."""
    from jupyter_client.blocking.client import BlockingKernelClient  # noqa: PLC0415 - JupyterLab's, loaded by now

    kernel = _kernel(session, url, name)
    client: Any = BlockingKernelClient(connection_file=str(session.runtime / f"kernel-{kernel}.json"))
    client.load_connection_file()
    client.start_channels()
    try:
        _wait_until_ready(client)
        for number, cell in enumerate(code, start=1):
            click.echo(f"\rPreparing the region: {number} of {len(code)} ", nl=False, err=True)
            # Some cells of a lesson end with an error on purpose.
            client.execute_interactive(
                cell,
                store_history=False,
                stop_on_error=False,
                timeout=CELL_SECONDS * load_factor(),
                output_hook=lambda _message: None,
            )
    except (TimeoutError, RuntimeError) as error:
        raise CommandError(
            f"The notebook's kernel doesn't answer ({error}). Run the command again."
        ) from error
    finally:
        click.echo("", err=True)
        client.stop_channels()


def _wait_until_ready(client: Any) -> None:
    """Wait for a kernel's first answer. Raises RuntimeError."""
    patience = StallTimeout(READY_SECONDS)
    while True:
        try:
            client.wait_for_ready(timeout=READY_SECONDS)
            return
        except RuntimeError:
            # On a busy machine, a kernel that's still loading misses a heartbeat, and is taken for dead.
            if patience.expired():
                raise


def _kernel(session: Session, url: str, name: str) -> str:
    """The id of the kernel of a notebook's session, which is begun if there is none. Raises CommandError."""
    body = {"path": name, "name": name, "type": "notebook", "kernel": {"name": "python3"}}
    request = urllib.request.Request(
        f"{url.rstrip('/')}/api/sessions",
        json.dumps(body).encode(),
        {"Authorization": f"token {session.token()}", "Content-Type": "application/json"},
    )
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=READY_SECONDS) as answer:
            return str(json.load(answer)["kernel"]["id"])
    except (OSError, ValueError, KeyError) as error:
        raise CommandError(f"JupyterLab didn't start a kernel ({error}). Its log: {session.log}") from error


def _say(sentence: str) -> None:
    click.echo(sentence, err=True)
