"""Grades notebooks by running pytest with the grading plugin in a separate process and reading its report.

pytest is forked from the fork server, which has preloaded it, or started as a subprocess if there is no server.
"""

import json
import os
import re
import signal
import subprocess
import threading
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from time import monotonic
from typing import Any

from aurora_lab.common.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import BUSY_LOAD_FACTOR, StallTimeout
from aurora_lab.common.type_aliases import Environment
from aurora_lab.course.formats.notebooks import MAX_NOTEBOOK_BYTES
from aurora_lab.emulator.client.cleanup import destroy_temporary_region
from aurora_lab.emulator.runtime import ownership
from aurora_lab.grader.forked import (
    LOAD_POLL_SECONDS,
    NOTHING_SHARED,
    PYTEST_PLUGINS,
    ForkedProcess,
    ForkServerError,
    SharedResources,
    fork_program,
    temporary_folder,
)
from aurora_lab.grader.fresh_region import GRADING_SCALE
from aurora_lab.grader.lesson_info import extra_exercise_ids

NOTEBOOK_TIMEOUT_SECONDS = 900.0
REPORT_FILE = "report.json"
STOP_TIMEOUT_SECONDS = 10.0
"""How long an interrupted pytest may take to stop its region."""


class GradeError(Exception):
    """A notebook could not be graded. The message says why."""


class GradeTimeoutError(GradeError):
    """Grading exceeded its timeout."""

    was_machine_busy = False


@dataclass(frozen=True, slots=True)
class Result:
    """The result of one test item: an exercise of a submission, or a known wrong answer."""

    notebook: str
    """The file that was graded: a copy of the submission."""
    item: str
    lesson: str
    kind: str
    """`exercise`. With `--prove`, also `untouched` (the unanswered cell) or `wrong`."""
    exercise: str
    passed: bool
    name: str
    """The mistake's name. Empty if the check passed."""
    seen: str
    expected: str
    explanation: str
    points: int
    of: int
    """The maximum points."""
    cells: tuple[str, ...]
    """Cells that ended in an error."""
    answer: str = ""
    """The learner's code, as it was run."""
    printed: str = ""
    """The answer's output, as text."""
    in_doubt: bool = False
    """Whether the failure may be due to the machine rather than the learner."""
    error: str = ""
    """Why the grader could not judge the answer. If set, `points` is not a grade."""
    answered: bool = True
    """False if the exercise is unsolved and the learner wrote nothing for it."""
    core: tuple[str, ...] = ()
    """The core exercises of the notebook's edition. Empty if the current edition's core applies."""
    note: str = ""
    """Why the grader may have awarded too little or, after a pass, which cell had broken the answer.

    For a wrong or unanswered cell of `--prove`, how the check has misjudged it.
    """

    @property
    def is_extra(self) -> bool:
        return (
            self.exercise not in self.core if self.core else self.exercise in extra_exercise_ids(self.lesson)
        )


@dataclass(frozen=True, slots=True)
class GradeOptions:
    lesson: str = ""
    """The lesson's number. If empty, it is taken from the file's name or the notebook."""
    runtime: str = "auto"
    """auto, embedded or containers."""
    scale: float = GRADING_SCALE
    sandbox: str = "auto"
    """The sandbox level, or `auto`."""
    cell_timeout_seconds: float | None = None
    memory_mib: int = 2048
    """The memory limit per submission."""
    until: str = ""
    """The last exercise to grade. If empty, all are graded."""
    timeout_seconds: float = NOTEBOOK_TIMEOUT_SECONDS
    """The timeout for the whole notebook."""
    timeout_factor: float = 1.0
    """Multiplies the timeouts of the notebook and its cells."""
    prove: bool = False
    """Treat the notebook as solved, and also try each unanswered cell and every known wrong answer."""
    try_wrong_answers: bool = True
    """Whether `prove` includes the known wrong answers."""
    use_solutions: bool = True
    """Whether to retry a failed answer that follows an earlier failure.

    The retry runs in a new region, after the solved lesson has run up to that exercise. It needs the course's
    solutions.
    """
    shared: SharedResources = NOTHING_SHARED
    is_probed: bool = False
    """Whether the level `sandbox` has passed its probe on this machine."""

    def pytest_arguments(self) -> list[str]:
        values = {
            "--grade-runtime": self.runtime,
            "--grade-scale": self.scale,
            "--grade-sandbox": self.sandbox,
            "--grade-lesson": self.lesson,
            "--grade-until": self.until,
            "--grade-memory": self.memory_mib,
            "--grade-templates": self.shared.templates,
            "--grade-forkserver": self.shared.fork_server_socket,
            "--grade-patience": self.timeout_factor,
            "--nbval-cell-timeout": self.cell_timeout_seconds or None,
        }
        flags = {
            "--grade": True,
            "--grade-without-solutions": not self.use_solutions,
            "--grade-probed": self.is_probed,
            "--prove": self.prove,
            "--no-wrong-answers": self.prove and not self.try_wrong_answers,
        }
        return [
            *(flag for flag, is_set in flags.items() if is_set),
            *(f"{option}={value}" for option, value in values.items() if value is not None),
        ]


@dataclass(frozen=True, slots=True)
class BatchResult:
    results: tuple[list[Result], ...]
    """One list per notebook, in input order.

    A list is empty if grading didn't finish, since partial points would look like a grade.
    """
    sandbox: str
    """The description of the sandbox in which the notebooks ran."""
    output: str
    """pytest's output."""


def grade_batch(notebooks: Sequence[Path], options: GradeOptions) -> BatchResult:
    """Grade notebooks sequentially in one process. Raise GradeError if there are no results."""
    with temporary_folder("grade") as folder:
        report = folder / REPORT_FILE
        copies = [
            _copy_to_new_folder(notebook, folder / str(index)) for index, notebook in enumerate(notebooks)
        ]
        arguments = [*options.pytest_arguments(), f"--grade-report={report}", *map(str, copies)]
        try:
            seconds = options.timeout_seconds * options.timeout_factor
            output = run_pytest(arguments, folder, seconds, options.shared.fork_server_socket)
        except PytestTimeoutError as error:
            minutes = f"{seconds * _read_time_factor(folder) / 60:g} minutes"
            timeout = GradeTimeoutError(
                f"Grading was not done after {minutes}. Output so far:\n{str(error)[-4000:]}"
            )
            timeout.was_machine_busy = error.was_machine_busy
            raise timeout from error
        finally:
            _destroy_orphaned_regions(folder)
        try:
            report_data: dict[str, Any] = json.loads(report.read_text())
        except (OSError, ValueError) as error:
            names = ", ".join(notebook.name for notebook in notebooks)
            raise GradeError(f"{names} could not be graded:\n{output[-4000:]}") from error
    all_results = [
        Result(**{**item, "cells": tuple(item["cells"]), "core": tuple(item["core"])})
        for item in report_data["results"]
    ]
    complete_results = []
    for copy in map(str, copies):
        results = [item for item in all_results if item.notebook == copy]
        complete_results.append(results if len(results) == report_data["planned"].get(copy) else [])
    return BatchResult(tuple(complete_results), str(report_data["sandbox"]), output)


def _read_time_factor(folder: Path) -> float:
    """Return how many times the usual timeout the lesson needs. Only pytest knows which lesson it is grading."""
    try:
        return float(json.loads((folder / REPORT_FILE).read_text()).get("time_factor", 1))
    except OSError, ValueError:
        return 1.0


def _copy_to_new_folder(notebook: Path, folder: Path) -> Path:
    """Copy a notebook to a new folder, so that pytest doesn't load files next to it, such as a conftest.py."""
    folder.mkdir()
    copy = folder / re.sub(r"[^\w.-]", "_", notebook.name)
    try:
        with notebook.open("rb") as file, copy.open("wb") as target:
            target.write(file.read(MAX_NOTEBOOK_BYTES + 1))
    except OSError as error:
        raise GradeError(f"{notebook} cannot be read ({error.strerror}).") from error
    return copy


def _destroy_orphaned_regions(folder: Path) -> None:
    """Stop and remove the regions that a killed pytest has left running."""
    for home_folder in folder.glob("aurora-lab-*/home"):
        destroy_temporary_region(Home(home_folder))


class PytestTimeoutError(Exception):
    """pytest timed out and was killed. The message is its output so far."""

    def __init__(self, output: str, *, was_machine_busy: bool = False) -> None:
        super().__init__(output)
        self.was_machine_busy = was_machine_busy


class _SpawnedPytest:
    """A pytest that was started as a subprocess instead of being forked by the fork server."""

    def __init__(
        self, arguments: Sequence[str], folder: Path, environment: Environment, output_fd: int
    ) -> None:
        self._process = subprocess.Popen(
            [*PYTHON_COMMAND, "-m", "pytest", *arguments],
            cwd=folder,
            env={**environment, **ownership.owner_environment()},
            stdin=subprocess.DEVNULL,
            stdout=output_fd,
            stderr=subprocess.STDOUT,
        )
        self.pid = self._process.pid
        self.kill = self._process.kill

    def wait(self, seconds: float) -> int | None:
        try:
            return self._process.wait(seconds)
        except subprocess.TimeoutExpired:
            return None


_PytestProcess = ForkedProcess | _SpawnedPytest


def _start_pytest(
    arguments: Sequence[str],
    folder: Path,
    environment: Environment,
    output_fd: int,
    server: Path | None,
) -> _PytestProcess:
    if server is not None:
        with suppress(ForkServerError):
            command = ["pytest", *arguments]
            return fork_program(
                server, command, folder, environment, (output_fd, output_fd), ends_with_server=True
            )
    return _SpawnedPytest(arguments, folder, environment, output_fd)


def run_pytest(arguments: Sequence[str], folder: Path, timeout_seconds: float, server: Path | None) -> str:
    """Run pytest and return its output.

    Raise PytestTimeoutError after `timeout_seconds`, stretched by the load factor and by the report's `time_factor`.
    """
    # Ignore the caller's pytest settings, project plugins and caches. Also skip the five full garbage collections at
    # exit, which only serve to find resources that tests left open.
    all_arguments = ["-p", "no:unraisableexception", "-p", "no:cacheprovider", "-p", "no:logging"]
    # Without --confcutdir, pytest scans every folder from the root down to the notebook.
    all_arguments += ["-c", os.devnull, f"--rootdir={folder}", f"--confcutdir={folder}", "-v", "--tb=short"]
    # The fork server has already imported the plugins, and they have no assertions to rewrite.
    all_arguments += ["-W", "ignore::pytest.PytestAssertRewriteWarning", *arguments]
    environment = {
        name: value
        for name, value in internal_environment(os.environ).items()
        if not name.startswith("PYTEST_")
    }
    environment |= {"TMPDIR": str(folder), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    # Name the plugins in this variable, because with -p, pytest would search all installed distributions for each
    # one.
    environment["PYTEST_PLUGINS"] = ",".join(PYTEST_PLUGINS)
    output_file = folder / "output"
    with output_file.open("wb") as output:
        process = _start_pytest(all_arguments, folder, environment, output.fileno(), server)
    with _process_exited:
        _running_processes.add(process)
    try:
        started_at = monotonic()
        timeout = StallTimeout(timeout_seconds)
        has_exited = False
        while not has_exited:
            has_exited = process.wait(min(timeout_seconds, LOAD_POLL_SECONDS)) is not None
            if timeout.expired():
                timeout.seconds = timeout_seconds * _read_time_factor(folder)
                if timeout.expired():
                    break
        if not has_exited:
            process.kill()
            process.wait(STOP_TIMEOUT_SECONDS)
    finally:
        with _process_exited:
            _running_processes.discard(process)
            _process_exited.notify_all()
    text = output_file.read_text(errors="replace")
    if not has_exited:
        raise PytestTimeoutError(
            text, was_machine_busy=monotonic() - started_at >= BUSY_LOAD_FACTOR * timeout.seconds
        )
    return text


def interrupt_all_grading() -> None:
    """Interrupt the pytest processes of all threads. Their reports keep the results that were complete."""
    with _process_exited:
        for process in _running_processes:
            with suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGINT)
        if not _process_exited.wait_for(lambda: not _running_processes, STOP_TIMEOUT_SECONDS):
            for process in _running_processes:
                process.kill()


_running_processes: set[_PytestProcess] = set()
"""Every pytest that is grading for this process."""
_process_exited = threading.Condition()
"""Guards `_running_processes`, and is notified when one exits."""
