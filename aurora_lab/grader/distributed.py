"""Grades a class on several machines by sending batches of notebooks to the workers of a Dask cluster.

A worker needs only the same version of aurora-lab, since the notebooks' contents are sent to it.
"""

from __future__ import annotations

import atexit
import importlib
import tempfile
import threading
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import cache
from math import ceil
from pathlib import Path
from typing import Any

from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.batch import default_job_count, grade_notebooks
from aurora_lab.grader.forked import GRADER_MODULES, SharedResources, sharing
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.report import Submission, submission_from_dict

CONNECT_TIMEOUT_SECONDS = 20
WORKER_TIMEOUT_SECONDS = 300.0
"""How long to wait for the first worker. Machines can be slow to start."""
POLL_SECONDS = 10.0
"""How often to check whether there are still workers."""
NOTIFY_AFTER_SECONDS = 3.0
"""How long to wait before reporting that there are no workers."""
ROUNDS_PER_BATCH = 3
"""The batch size, as a multiple of a worker's parallel jobs.

Some CPUs are idle while the last notebooks of a batch finish. In a larger batch, that wastes a smaller share of the
time.
"""
_resources_lock = threading.Lock()


class DistributedGradingError(Exception):
    """The Dask workers are unreachable. The message says what to do."""


def grade_on_dask(
    address: str,
    notebooks: Sequence[Path],
    options: GradeOptions,
    on_graded: Callable[[Submission], None],
    notify: Callable[[str], None],
) -> None:
    """Grade notebooks on the workers of the Dask scheduler at `address`. Raise DistributedGradingError.

    Call `on_graded` with each submission, and `notify` with a message if there are no workers.
    """
    try:
        distributed: Any = importlib.import_module("distributed")  # an optional dependency, for large classes
    except ImportError as error:
        raise DistributedGradingError(
            "Grading on other machines needs Dask: uv run --group machines aurora-lab grade …"
        ) from error
    try:
        client = distributed.Client(address, timeout=CONNECT_TIMEOUT_SECONDS)
    except (OSError, ValueError) as error:
        raise DistributedGradingError(f"Can't connect to a Dask scheduler at {address}: {error}") from error
    with client:
        _require_worker(client, address, notify)
        job_counts = client.run(default_job_count).values()
        # Large enough to keep a worker's CPUs busy, and small enough that every worker gets a batch.
        batch_size = min(
            ROUNDS_PER_BATCH * max(job_counts, default=1), ceil(len(notebooks) / max(len(job_counts), 1))
        )
        batches = [notebooks[start : start + batch_size] for start in range(0, len(notebooks), batch_size)]
        # If a worker is lost, another one grades its notebooks.
        pending = {}
        for batch in batches:
            files = [(path.name, path.read_bytes()) for path in batch]
            pending[client.submit(grade_on_worker, files, options, pure=False)] = batch
        while pending:
            try:
                finished = distributed.wait(set(pending), POLL_SECONDS, return_when="FIRST_COMPLETED")
            except TimeoutError:
                _require_worker(client, address, notify)
                continue
            for future in finished.done:
                batch = pending.pop(future)
                try:
                    graded = [submission_from_dict(item) for item in future.result()]
                except Exception as error:  # a worker can raise any exception
                    graded = [Submission("", trouble=f"The worker failed: {error}") for _ in batch]
                for path, item in zip(batch, graded, strict=True):
                    on_graded(replace(item, name=str(path)))


def _require_worker(client: Any, address: str, notify: Callable[[str], None]) -> None:
    """Wait for a worker, since Dask never reports that there are none. Raise DistributedGradingError on timeout."""
    with suppress(TimeoutError):
        client.wait_for_workers(1, timeout=NOTIFY_AFTER_SECONDS)
        return
    command = f"uv run --group machines dask worker {address} --nthreads 1"
    notify(f"The scheduler at {address} has no workers. To start one on any machine: {command}")
    try:
        client.wait_for_workers(1, timeout=WORKER_TIMEOUT_SECONDS)
    except TimeoutError as error:
        raise DistributedGradingError(
            f"The scheduler at {address} has had no workers for {WORKER_TIMEOUT_SECONDS / 60:g} "
            f"minutes. Start a worker with this command, then grade again: {command}"
        ) from error


def grade_on_worker(files: Sequence[tuple[str, bytes]], options: GradeOptions) -> list[dict[str, Any]]:
    """Grade notebooks, given by name and content, on this Dask worker, using all its CPUs."""
    with tempfile.TemporaryDirectory(prefix=ownership.temp_prefix("sent")) as folder:
        paths = []
        for number, (name, content) in enumerate(files):
            path = Path(folder, str(number), name)
            path.parent.mkdir()
            path.write_bytes(content)
            paths.append(path)
        with _resources_lock:
            shared = _worker_resources(options.runtime)
        return [
            item.as_dict()
            for item in grade_notebooks(paths, replace(options, shared=shared), default_job_count())
        ]


@cache
def _worker_resources(runtime: str) -> SharedResources:
    """Return this worker's shared resources, which are created once for all its batches."""
    stack = ExitStack()
    atexit.register(stack.close)
    return stack.enter_context(sharing(runtime, *GRADER_MODULES))
