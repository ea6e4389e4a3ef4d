"""Grades a class on several machines: the workers of a Dask cluster each get a few notebooks at a time.

A worker needs only the same version of aurora-lab: notebooks go there, and grades come back.
"""

from __future__ import annotations

import atexit
import importlib
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.forked import Shared, sharing
from aurora_lab.grader.grade import LOADED, Options
from aurora_lab.grader.many import at_a_time, grade_class
from aurora_lab.grader.report import Submission, from_dict

CONNECT_SECONDS = 20
WORKERS_SECONDS = 300.0
"""How long to wait for a scheduler's first worker: machines take their time to start."""
LOOK_SECONDS = 10.0
"""How often to check whether there are still workers."""
TOLD_SECONDS = 3.0
"""How long to wait before saying that there are none."""
ROUNDS = 3
"""How many notebooks a batch has for each that a worker grades at once. During the last round, some processors are
idle."""


class ElsewhereError(Exception):
    """The workers cannot be reached; the message says what to do."""


def grade_far(
    address: str,
    notebooks: Sequence[Path],
    options: Options,
    done: Callable[[Submission], None],
    tell: Callable[[str], None] = lambda _sentence: None,
) -> None:
    """Grade notebooks on the workers of the Dask scheduler at `address`. Raises ElsewhereError.

    Calls `done` with each submission, and `tell` if there are no workers.
    """
    try:
        distributed: Any = importlib.import_module("distributed")  # for large classes only
    except ImportError as error:
        raise ElsewhereError(
            "Grading on other machines needs Dask: uv run --group machines aurora-lab grade …"
        ) from error
    try:
        client = distributed.Client(address, timeout=CONNECT_SECONDS)
    except (OSError, ValueError) as error:
        raise ElsewhereError(f"No Dask scheduler answers at {address}: {error}") from error
    with client:
        workers = _Workers(distributed, client, address, tell)
        workers.expect()
        at_once = client.run(at_a_time).values()
        # Enough to keep a worker's processors busy, and some for every worker.
        size = min(ROUNDS * max(at_once, default=1), -(-len(notebooks) // max(len(at_once), 1)))
        batches = [notebooks[start : start + size] for start in range(0, len(notebooks), size)]
        # If a worker is lost, another one grades its notebooks.
        sent = {
            client.submit(
                grade_here,
                [path.read_bytes() for path in batch],
                [path.name for path in batch],
                options,
                pure=False,
            ): batch
            for batch in batches
        }
        for future in workers.finished(sent):
            batch = sent[future]
            try:
                graded = [from_dict(item) for item in future.result()]
            except Exception as error:  # whatever went wrong there
                graded = [Submission("", trouble=f"The worker failed: {error}") for _ in batch]
            for path, item in zip(batch, graded, strict=True):
                done(replace(item, name=str(path)))


class _Workers:
    """The workers of a scheduler, which never says that it has none."""

    def __init__(self, distributed: Any, client: Any, address: str, tell: Callable[[str], None]) -> None:
        self._distributed, self._client, self._address, self._tell = distributed, client, address, tell

    def expect(self) -> None:
        """Wait for a worker. Raises ElsewhereError if none comes."""
        command = f"uv run --group machines dask worker {self._address} --nthreads 1"
        if self._there(TOLD_SECONDS):
            return
        self._tell(f"The scheduler at {self._address} has no workers. To start one on any machine: {command}")
        if not self._there(WORKERS_SECONDS):
            raise ElsewhereError(
                f"The scheduler at {self._address} has had no workers for {WORKERS_SECONDS / 60:g} minutes. Start "
                f"some, and run this again: {command}"
            )

    def finished(self, futures: Iterable[Any]) -> Iterator[Any]:
        """Yields each future when it's done. Raises ElsewhereError if all workers are gone, and none comes back."""
        waiting = set(futures)
        while waiting:
            try:
                found = self._distributed.wait(waiting, timeout=LOOK_SECONDS, return_when="FIRST_COMPLETED")
            except self._distributed.TimeoutError:
                self.expect()
                continue
            waiting -= found.done
            yield from found.done

    def _there(self, seconds: float) -> bool:
        try:
            self._client.wait_for_workers(1, timeout=seconds)
        except self._distributed.TimeoutError:
            return False
        return True


def grade_here(contents: Sequence[bytes], names: Sequence[str], options: Options) -> list[dict[str, Any]]:
    """On a worker: grade notebooks with all its processors."""
    with tempfile.TemporaryDirectory(prefix=ownership.temp_prefix("sent")) as folder:
        paths = []
        for number, (name, content) in enumerate(zip(names, contents, strict=True)):
            path = Path(folder, str(number), name)
            path.parent.mkdir()
            path.write_bytes(content)
            paths.append(path)
        shared = _of_this_worker(options.runtime)
        return [item.as_dict() for item in grade_class(paths, replace(options, shared=shared), at_a_time())]


def _of_this_worker(runtime: str) -> Shared:
    """The shared parts for gradings, made once for all batches that this worker gets."""
    with _making:
        if runtime not in _made:
            kept = ExitStack()
            atexit.register(kept.close)
            _made[runtime] = kept.enter_context(sharing(runtime, *LOADED))
        return _made[runtime]


_making = threading.Lock()
_made: dict[str, Shared] = {}
