"""Grades many notebooks at once in several processes, and tries again if a process is lost, or time has run out."""

from __future__ import annotations

import os
import re
import sys
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

import psutil

from aurora_lab.emulator.runtime.select import resolve_auto_runtime
from aurora_lab.grader.forked import ALONE, sharing
from aurora_lab.grader.grade import LOADED, GradedTooLongError, GradeError, Options, end_running, grade_batch
from aurora_lab.grader.report import Submission

IN_ONE_PROCESS = 10
"""Notebooks for each process, where a process takes a second to start. Forked processes grade one each, so that all
processors have work until the end."""
MORE_TIME = 2.0
"""How many times as long everything may take that is tried again."""
RUN_AGAIN = "This machine was too busy to tell. Run the command again when it has less to do."
NOTEBOOK_BYTES = 700 << 20
"""The memory for grading one notebook: its kernel, its region, and the databases of lesson 05."""


def at_a_time() -> int:
    """How many notebooks to grade at once: two per processor, since each waits now and then, if memory allows."""
    # Only those that this process may use: a worker may have just a few of a large machine's.
    processors = len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1
    return max(1, min(2 * processors, psutil.virtual_memory().available // NOTEBOOK_BYTES))


def grade_class(
    notebooks: Sequence[Path],
    options: Options,
    jobs: int,
    done: Callable[[Submission], None] = lambda _submission: None,
    late: Callable[[Sequence[Path]], None] = lambda _notebooks: None,
) -> list[Submission]:
    """The grades of all notebooks, in the order given. Calls `done` for each as soon as it's graded.

    They share `options.shared`, or new shared parts if there are none. A notebook that can't be graded has `trouble`,
    and raises nothing. After Ctrl-C, `done` still gets what is complete, and everything else ends at once.

    What ran out of time is tried again at the end, one after the other and with more time. `late` is told of it first.
    """
    interrupted = threading.Event()
    options = replace(options, runtime=resolve_auto_runtime(options.runtime))
    given = options.shared != ALONE
    making = nullcontext(options.shared) if given else sharing(options.runtime, *LOADED)
    with making as shared, ThreadPoolExecutor(jobs) as pool:
        together = replace(options, shared=shared)
        size = 1 if shared.server else max(1, min(IN_ONE_PROCESS, -(-len(notebooks) // jobs)))
        batches = [notebooks[start : start + size] for start in range(0, len(notebooks), size)]

        def graded(batch: Sequence[Path]) -> list[Submission]:
            found = _batch(batch, together, interrupted)
            found = [item if _ran_out(item) else _without_doubts(item) for item in found]
            for item in found:
                if not _ran_out(item):
                    done(item)
            return found

        def graded_alone(notebook: Path) -> list[Submission]:
            found = _batch([notebook], replace(together, patience=MORE_TIME), interrupted)
            found = [_without_doubts(item) for item in found]
            for item in found:
                done(item)
            return found

        try:
            found = [item for batch in pool.map(graded, batches) for item in batch]
            places = [place for place, item in enumerate(found) if _ran_out(item)]
            if places:
                late([notebooks[place] for place in places])
            for place in places:
                # In a thread, so that Ctrl-C ends it like the others.
                (found[place],) = pool.submit(graded_alone, notebooks[place]).result()
            return found
        except KeyboardInterrupt:
            interrupted.set()
            pool.shutdown(wait=False, cancel_futures=True)
            end_running()
            raise


def _batch(batch: Sequence[Path], options: Options, interrupted: threading.Event) -> list[Submission]:
    try:
        graded = grade_batch(batch, replace(options, seconds=options.seconds * len(batch)))
    except GradeError as error:
        if interrupted.is_set():
            return []
        if len(batch) == 1:
            trouble = _first_lines(str(error))
            if isinstance(error, GradedTooLongError):
                trouble = f"{trouble} {RUN_AGAIN}"
            return [Submission(str(batch[0]), trouble=trouble)]
        return [item for notebook in batch for item in _batch([notebook], options, interrupted)]
    found = []
    for notebook, results in zip(batch, graded.results, strict=True):
        if results:
            kept = [result for result in results if result.kind == "exercise"]
            if kept and not kept[0].exercise:  # it isn't known what there was to solve
                found.append(Submission(str(notebook), graded.sandbox, trouble=kept[0].seen))
            else:
                found.append(Submission(str(notebook), graded.sandbox, kept))
        elif interrupted.is_set():
            continue
        elif len(batch) == 1:
            trouble = f"It was not graded to its end. {_first_lines(graded.output)}"
            found.append(Submission(str(notebook), trouble=trouble))
        else:
            found += _batch([notebook], options, interrupted)
    return found


def _ran_out(item: Submission) -> bool:
    """Whether more time might change its grades."""
    return item.trouble.endswith(RUN_AGAIN) or any(result.in_doubt for result in item.results)


def _without_doubts(item: Submission) -> Submission:
    """The submission if its grades are the learner's own doing; else one that is not graded."""
    if any(result.error for result in item.results):
        return item.not_graded()
    doubts = [f"{result.exercise}: {result.seen}" for result in item.results if result.in_doubt]
    return replace(item, results=(), trouble=" ".join([*doubts, RUN_AGAIN])) if doubts else item


def _first_lines(text: str) -> str:
    """The first line and the last one; if pytest names an error of the grader's own, that in place of the last."""
    lines = [line for line in text.splitlines() if line.strip()]
    lines += re.findall(r"(?m)^E +[\w.]+Error: (.+)", text)
    return " ".join([*lines[:1], *lines[-1:]] if len(lines) > 1 else lines)
