"""Grades many notebooks in parallel processes, and retries those whose process crashed or timed out."""

import os
import re
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path

import psutil

from aurora_lab.course.checking.verdicts import TOO_SLOW
from aurora_lab.emulator.runtime.select import resolve_auto_runtime
from aurora_lab.grader.forked import GRADER_MODULES, NOTHING_SHARED, sharing
from aurora_lab.grader.grade import (
    GradeError,
    GradeOptions,
    GradeTimeoutError,
    grade_batch,
    interrupt_all_grading,
)
from aurora_lab.grader.report import Submission
from aurora_lab.grader.sandbox.factory import select_level, select_runtime_for

MAX_BATCH_SIZE = 10
"""The most notebooks per process without a fork server. Batching saves a second of startup per notebook.

Forked processes grade one notebook each, so that all CPUs stay busy until the end.
"""
RETRY_TIMEOUT_FACTOR = 2.0
TOO_BUSY_MESSAGE = (
    "This machine was too busy to grade it reliably. Run the command again when the load is lower."
)
SLOW_NOTEBOOK_MESSAGE = "The machine wasn't busy, so look for cells that wait long, up to that exercise."
UNRELIABLE_MESSAGE = "That may not be the answer's fault. Run the command again."
MEMORY_PER_JOB_BYTES = 700 << 20
"""The memory for grading one notebook: its kernel, its region, and the databases of lesson 05."""


class _TimedOutSubmission(Submission):
    """A submission whose notebook exceeded its timeout, and which has no results."""


def default_job_count() -> int:
    """Return how many notebooks to grade in parallel.

    Grading spends much of its time waiting, so this is two per CPU, if memory allows.
    """
    # Count only the CPUs that this process may use. A Dask worker may get just a few of a large machine's CPUs.
    cpu_count = len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1
    return max(1, min(2 * cpu_count, psutil.virtual_memory().available // MEMORY_PER_JOB_BYTES))


@contextmanager
def prepare_grading(options: GradeOptions) -> Iterator[GradeOptions]:
    """Yield the options with a sandbox that has passed its probe, and with shared resources. Raise SandboxError."""
    runtime = resolve_auto_runtime(select_runtime_for(options.sandbox, options.runtime))
    has_resources = options.shared != NOTHING_SHARED
    with nullcontext(options.shared) if has_resources else sharing(runtime, *GRADER_MODULES) as shared:
        # The fork server loads its modules meanwhile.
        level = options.sandbox if options.is_probed else select_level(options.sandbox)
        yield replace(options, runtime=runtime, shared=shared, sandbox=level, is_probed=True)


def grade_notebooks(
    notebooks: Sequence[Path],
    options: GradeOptions,
    jobs: int,
    on_graded: Callable[[Submission], None] = lambda _submission: None,
    on_retry: Callable[[Sequence[Path]], None] = lambda _notebooks: None,
) -> list[Submission]:
    """Grade notebooks in `jobs` parallel processes, and return the submissions in input order.

    Call `on_graded` for each submission as soon as it is graded. If a notebook can't be graded, set its submission's
    `trouble` instead of raising. After Ctrl-C, `on_graded` still receives the submissions that were completely graded,
    and all other grading stops at once.

    Notebooks that timed out are passed to `on_retry`, then retried one at a time with longer timeouts.

    Raise SandboxError before anything is graded.
    """
    interrupted = threading.Event()
    with prepare_grading(options) as shared_options, ThreadPoolExecutor(jobs) as pool:
        batch_size = (
            1
            if shared_options.shared.fork_server_socket
            else max(1, min(MAX_BATCH_SIZE, -(-len(notebooks) // jobs)))
        )
        batches = [notebooks[start : start + batch_size] for start in range(0, len(notebooks), batch_size)]

        def grade_first_try(batch: Sequence[Path]) -> list[Submission]:
            submissions = _grade_or_split_batch(batch, shared_options, interrupted)
            submissions = [
                submission if _needs_more_time(submission) else _discard_unreliable_grades(submission)
                for submission in submissions
            ]
            for submission in submissions:
                if not _needs_more_time(submission):
                    on_graded(submission)
            return submissions

        def retry_alone(notebook: Path) -> list[Submission]:
            submissions = _grade_or_split_batch(
                [notebook], replace(shared_options, timeout_factor=RETRY_TIMEOUT_FACTOR), interrupted
            )
            submissions = [_discard_unreliable_grades(submission) for submission in submissions]
            for submission in submissions:
                on_graded(submission)
            return submissions

        try:
            submissions = [submission for batch in pool.map(grade_first_try, batches) for submission in batch]
            retry_indexes = [
                index for index, submission in enumerate(submissions) if _needs_more_time(submission)
            ]
            if retry_indexes:
                on_retry([notebooks[index] for index in retry_indexes])
            for index in retry_indexes:
                # Run the retry in the pool, so that Ctrl-C stops it like the first attempts.
                (submissions[index],) = pool.submit(retry_alone, notebooks[index]).result()
            return submissions
        except KeyboardInterrupt:
            interrupted.set()
            pool.shutdown(wait=False, cancel_futures=True)
            interrupt_all_grading()
            raise


def _grade_or_split_batch(
    batch: Sequence[Path], options: GradeOptions, interrupted: threading.Event
) -> list[Submission]:
    """Grade a batch in one process. Then regrade each unfinished notebook in a separate process."""
    try:
        graded = grade_batch(batch, replace(options, timeout_seconds=options.timeout_seconds * len(batch)))
    except GradeError as error:
        if interrupted.is_set():
            return []
        if len(batch) == 1:
            message = _summarize_output(str(error))
            if isinstance(error, GradeTimeoutError):
                cause = TOO_BUSY_MESSAGE if error.was_machine_busy else SLOW_NOTEBOOK_MESSAGE
                return [_TimedOutSubmission(str(batch[0]), trouble=f"{message} {cause}")]
            return [Submission(str(batch[0]), trouble=message)]
        return [
            item for notebook in batch for item in _grade_or_split_batch([notebook], options, interrupted)
        ]
    submissions = []
    for notebook, results in zip(batch, graded.results, strict=True):
        if results:
            exercises = [result for result in results if result.kind == "exercise"]
            if exercises and not exercises[0].exercise:  # the lesson is unknown, or its edition is retired
                submissions.append(Submission(str(notebook), graded.sandbox, trouble=exercises[0].seen))
            else:
                submissions.append(Submission(str(notebook), graded.sandbox, exercises))
        elif interrupted.is_set():
            continue
        elif len(batch) == 1:
            message = _summarize_output(f"Grading stopped unexpectedly.\n{graded.output}")
            submissions.append(Submission(str(notebook), trouble=message))
        else:
            submissions += _grade_or_split_batch([notebook], options, interrupted)
    return submissions


def _needs_more_time(submission: Submission) -> bool:
    """Return whether longer timeouts might change the submission's grades."""
    return isinstance(submission, _TimedOutSubmission) or any(
        result.in_doubt for result in submission.results
    )


def _discard_unreliable_grades(submission: Submission) -> Submission:
    """Return the submission, or an ungraded copy if the grader or the machine may have caused a failure."""
    if any(result.error for result in submission.results):
        return submission.as_ungraded()
    doubtful_failures = [
        f"{result.exercise}: {result.seen}" for result in submission.results if result.in_doubt
    ]
    if not doubtful_failures:
        return submission
    # On a retry, a timeout is in doubt only if the load has stretched it.
    was_busy = any(result.in_doubt and result.name == TOO_SLOW for result in submission.results)
    cause = TOO_BUSY_MESSAGE if was_busy else UNRELIABLE_MESSAGE
    return replace(submission, results=(), trouble=" ".join([*doubtful_failures, cause]))


def _summarize_output(text: str) -> str:
    """Return the first and last line of pytest's output.

    If pytest reported an exception, its message replaces the last line.
    """
    lines = [line for line in text.splitlines() if line.strip()]
    lines += re.findall(r"(?m)^E +[\w.]+Error: (.+)", text)
    return " ".join([*lines[:1], *lines[-1:]] if len(lines) > 1 else lines)
