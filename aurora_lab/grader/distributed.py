"""Grades a class on several machines by sending batches of notebooks to the workers of a Dask cluster.

A worker needs only the same version of aurora-lab, since the notebooks' contents are sent to it.

Whoever can connect to a Dask cluster can run programs on it. Loopback doesn't keep out a machine's other users, so only
a cluster with mutual TLS is accepted.
"""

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
from aurora_lab.grader.sandbox.base import SandboxError
from aurora_lab.grader.sandbox.factory import select_runtime_for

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
UV_RUN = "uv run --group machines --env-file docker/grading/dask.env"
NO_DASHBOARD = "--no-dashboard --dashboard-address 127.0.0.1:0"
SETUP_HELP = f"""
In a clone on each machine, make a key once, copy it, start a scheduler and the workers, and grade:
  (umask 077 && openssl req -x509 -newkey rsa:3072 -nodes -days 3650 -subj /CN=aurora-lab \
-keyout ~/.aurora-lab-dask.pem -out ~/.aurora-lab-dask.pem)
  scp -p ~/.aurora-lab-dask.pem MACHINE:
  {UV_RUN} dask scheduler {NO_DASHBOARD}
  {UV_RUN} dask worker tls://SCHEDULER:8786 --nthreads 1 {NO_DASHBOARD}
  {UV_RUN} aurora-lab grade submissions/ --report grades/ --on tls://SCHEDULER:8786"""
_resources_lock = threading.Lock()


class DistributedGradingError(Exception):
    """The Dask workers are unreachable or unsafe. The message says what to do."""


class WorkerSandboxError(Exception):
    """A worker has no sandbox. The arguments are its address and the reason."""


def grade_on_dask(
    address: str,
    notebooks: Sequence[Path],
    options: GradeOptions,
    on_graded: Callable[[Submission], None],
    notify: Callable[[str], None],
) -> None:
    """Grade notebooks on the workers of the Dask scheduler at `address`. Raise DistributedGradingError.

    Call `on_graded` with each submission, and `notify` with messages about the workers and their sandboxes.
    """
    if not address.startswith("tls://"):
        raise DistributedGradingError(
            f"--on needs a tls:// address. Anyone who can reach a scheduler at {address}, even another user of "
            f"its machine, can read the submissions and run programs on its workers.{SETUP_HELP}"
        )
    try:
        distributed: Any = importlib.import_module("distributed")  # an optional dependency, for large classes
    except ImportError as error:
        raise DistributedGradingError(f"Grading on other machines needs Dask.{SETUP_HELP}") from error
    try:
        client = distributed.Client(address, timeout=CONNECT_TIMEOUT_SECONDS)
    except (OSError, TypeError, ValueError) as error:  # TypeError: Dask's settings name no key
        raise DistributedGradingError(
            f"Can't connect to a Dask scheduler at {address}. Is it running, and do both machines have the same "
            f"key? Dask says: {error}{SETUP_HELP}"
        ) from error
    with client:
        _require_worker(client, address, notify)
        _require_private_cluster(client, address)
        job_counts = client.run(default_job_count).values()
        # Large enough to keep a worker's CPUs busy, and small enough that every worker gets a batch.
        batch_size = min(
            ROUNDS_PER_BATCH * max(job_counts, default=1), ceil(len(notebooks) / max(len(job_counts), 1))
        )
        pending = {}
        without_sandbox: set[str] = set()
        notify_once = cache(notify)

        def submit(batch: Sequence[Path], workers: set[str] | None = None) -> None:
            files = [(path.name, path.read_bytes()) for path in batch]
            # If a worker is lost, another one grades its notebooks.
            future = client.submit(
                grade_on_worker,
                files,
                options,
                pure=False,
                workers=workers,
                allow_other_workers=bool(workers),
            )
            pending[future] = batch

        for start in range(0, len(notebooks), batch_size):
            submit(notebooks[start : start + batch_size])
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
                except WorkerSandboxError as error:
                    worker, reason = error.args
                    notify_once(f"The worker {worker} has no sandbox, and grades nothing: {reason}")
                    without_sandbox.add(worker)
                    if not (others := set(client.nthreads()) - without_sandbox):
                        raise DistributedGradingError(
                            "No worker has a sandbox, so the remaining notebooks weren't graded, and their grades "
                            "are unchanged. Fix a worker as its message says, then grade again."
                        ) from error
                    submit(batch, others)
                    continue
                except Exception as error:  # a worker can raise any exception
                    graded = [Submission("", trouble=f"The worker failed: {error}") for _ in batch]
                for path, item in zip(batch, graded, strict=True):
                    if item.sandbox:
                        notify_once(f"A worker's sandbox: {item.sandbox}.")
                    on_graded(replace(item, name=str(path)))


def _require_private_cluster(client: Any, address: str) -> None:
    """Raise DistributedGradingError if the scheduler or a worker offers anything without the key."""
    try:
        is_open = {address: client.run_on_scheduler(is_open_to_strangers), **client.run(is_open_to_strangers)}
    except Exception as error:  # another machine can raise any exception
        raise DistributedGradingError(
            f"Can't check the scheduler at {address} and its workers. It must be able to reach them, and all need "
            f"this version of aurora-lab. Dask says: {error}{SETUP_HELP}"
        ) from error
    if servers := ", ".join(filter(is_open.get, is_open)):
        raise DistributedGradingError(
            f"Strangers could use {servers}: each must require TLS, and serve no web pages.{SETUP_HELP}"
        )


def is_open_to_strangers(dask_scheduler: Any = None, dask_worker: Any = None) -> bool:
    """Run on a scheduler or a worker, which Dask passes by these names. A worker's nanny shares its `security`."""
    server = dask_scheduler or dask_worker
    web = server.http_application
    return bool(not server.security.require_encryption or web.wildcard_router.rules or web.applications)


def _require_worker(client: Any, address: str, notify: Callable[[str], None]) -> None:
    """Wait for a worker, since Dask never reports that there are none. Raise DistributedGradingError on timeout."""
    with suppress(TimeoutError):
        client.wait_for_workers(1, timeout=NOTIFY_AFTER_SECONDS)
        return
    command = f"{UV_RUN} dask worker {address} --nthreads 1 {NO_DASHBOARD}"
    notify(f"The scheduler at {address} has no workers. To start one on a machine with the key: {command}")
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
        try:
            with _resources_lock:
                shared = _worker_resources(select_runtime_for(options.sandbox, options.runtime))
            graded = grade_notebooks(paths, replace(options, shared=shared), default_job_count())
        except SandboxError as error:
            worker = importlib.import_module("distributed").get_worker()
            raise WorkerSandboxError(worker.address, str(error)) from error
        return [item.as_dict() for item in graded]


@cache
def _worker_resources(runtime: str) -> SharedResources:
    """Return this worker's shared resources, which are created once for all its batches."""
    stack = ExitStack()
    atexit.register(stack.close)
    return stack.enter_context(sharing(runtime, *GRADER_MODULES))
