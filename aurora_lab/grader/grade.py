"""Grade notebooks: run the pytest plugin in a process of its own for each, and read its report."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import tempfile
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from aurora_lab.course.notebooks import MAX_NOTEBOOK_BYTES
from aurora_lab.emulator.client.cleanup import destroy_temporary_region
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.emulator.runtime.timeouts import StallTimeout
from aurora_lab.grader.forked import ALONE, LOOK_SECONDS, NoServerError, Shared, program
from aurora_lab.grader.fresh_region import GRADING_SCALE

SECONDS = 900.0
"""The longest that one notebook may take."""


class GradeError(Exception):
    """A notebook could not be graded; the message says why."""


class GradedTooLongError(GradeError):
    """It was not done in time."""


@dataclass(frozen=True, slots=True)
class Result:
    """One item: an exercise of a submission, or a known wrong answer that was tried."""

    notebook: str
    """The file that was graded: a copy of the submission."""
    item: str
    lesson: str
    kind: str
    """`exercise`; where it was proved also `untouched` (the answer as handed out) and `wrong`."""
    exercise: str
    passed: bool
    name: str
    """The mistake's name; empty after a pass."""
    seen: str
    expected: str
    explanation: str
    points: int
    of: int
    """The points that a pass gives."""
    cells: tuple[str, ...]
    """Cells that ended in an error."""
    answer: str = ""
    """What the learner wrote, as it was run."""
    printed: str = ""
    """What the answer printed and displayed, as text."""
    in_doubt: bool = False
    """Whether the machine, and not the learner, may be why it isn't solved."""
    error: str = ""
    """Why the grader could not judge the answer. If there is one, `points` is no grade."""
    answered: bool = True
    """False if the exercise is unsolved, and the learner has written nothing for it."""


@dataclass(frozen=True, slots=True)
class Options:
    lesson: str = ""
    """The lesson's number; empty: as the file's name or the notebook says."""
    runtime: str = "auto"
    """auto, embedded or containers."""
    scale: float = GRADING_SCALE
    sandbox: str = "auto"
    """See `sandbox`."""
    cell_seconds: float | None = None
    """The longest that one cell may take."""
    memory: int = 2048
    """MiB that one submission may take."""
    until: str = ""
    """The last exercise to grade; empty: all."""
    seconds: float = SECONDS
    """The longest that the notebook may take."""
    patience: float = 1.0
    """How many times as long as usual it may take, and each of its cells."""
    prove: bool = False
    """The notebook is a solved one; the answers as handed out and every known wrong answer are tried as well."""
    wrong_answers: bool = True
    """Whether a proof tries them."""
    solutions: bool = True
    """Whether an answer that fails after an earlier one is tried again from the solved lesson, if there is one."""
    shared: Shared = ALONE
    """What it shares with other gradings."""

    def arguments(self) -> list[str]:
        found = ["--grade", f"--grade-runtime={self.runtime}", f"--grade-scale={self.scale}"]
        found += [f"--grade-sandbox={self.sandbox}", f"--grade-lesson={self.lesson}"]
        found += [f"--grade-until={self.until}", f"--grade-memory={self.memory}"]
        found += [f"--grade-templates={self.shared.templates}"] if self.shared.templates else []
        found += [f"--grade-forkserver={self.shared.server}"] if self.shared.server else []
        found += [f"--nbval-cell-timeout={self.cell_seconds}"] if self.cell_seconds else []
        found += [] if self.solutions else ["--grade-without-solutions"]
        found += [f"--grade-patience={self.patience}", *(["--prove"] if self.prove else [])]
        return [*found, *(["--no-wrong-answers"] if self.prove and not self.wrong_answers else [])]


def grade(notebook: Path, options: Options) -> list[Result]:
    """The result of each exercise of a submission, in the lesson's order. Raises GradeError."""
    batch = grade_batch([notebook], options)
    if not batch.results[0]:
        raise GradeError(f"{notebook.name} was not graded to its end:\n{batch.output[-4000:]}")
    return batch.results[0]


@dataclass(frozen=True, slots=True)
class Batch:
    results: tuple[list[Result], ...]
    """For each notebook, in the order given. Empty if its grading didn't finish: half of the points would look like a
    grade."""
    sandbox: str
    """How they were confined."""
    output: str
    """pytest's output."""


def grade_batch(notebooks: Sequence[Path], options: Options) -> Batch:
    """Grade notebooks one after the other in one process. Raises GradeError if there are no results."""
    with tempfile.TemporaryDirectory(
        prefix=ownership.temp_prefix("grade"), ignore_cleanup_errors=True
    ) as name:
        folder = Path(name)
        # The servers' user walks through it to its files when we are root.
        folder.chmod(0o755)
        report = folder / "report.json"
        copies = [_copy(notebook, folder / str(place)) for place, notebook in enumerate(notebooks)]
        arguments = [*options.arguments(), f"--grade-report={report}", *map(str, copies)]
        try:
            seconds = options.seconds * options.patience
            output = run(arguments, folder, seconds, options.shared.server)
        except TooLongError as error:
            minutes = f"{seconds / 60:g} minutes"
            raise GradedTooLongError(
                f"Grading was not done after {minutes}. So far:\n{str(error)[-4000:]}"
            ) from error
        finally:
            _end_regions(folder)
        try:
            found: dict[str, Any] = json.loads(report.read_text())
        except (OSError, ValueError) as error:
            names = ", ".join(notebook.name for notebook in notebooks)
            raise GradeError(f"{names} could not be graded:\n{output[-4000:]}") from error
    items = [Result(**{**item, "cells": tuple(item["cells"])}) for item in found["results"]]
    results = ([item for item in items if item.notebook == str(copy)] for copy in copies)
    whole = tuple(
        graded if len(graded) == found["planned"].get(str(copy)) else []
        for copy, graded in zip(copies, results, strict=True)
    )
    return Batch(whole, str(found["sandbox"]), output)


def _copy(notebook: Path, folder: Path) -> Path:
    """Copy a notebook to its own folder, so that pytest doesn't load what was beside it, such as a conftest.py."""
    folder.mkdir()
    copy = folder / re.sub(r"[^\w.-]", "_", notebook.name)
    try:
        with notebook.open("rb") as file, copy.open("wb") as target:
            target.write(file.read(MAX_NOTEBOOK_BYTES + 1))
    except OSError as error:
        raise GradeError(f"{notebook} cannot be read ({error.strerror}).") from error
    return copy


def _end_regions(folder: Path) -> None:
    """End the regions that a killed pytest has left running."""
    for left in folder.glob("aurora-lab-*/home"):
        destroy_temporary_region(Home(left))


# Runs the pytest that grades: forked from the fork server, which has loaded it, or started if there is none.

PLUGINS = ("aurora_lab.course.light_schema", "nbval.plugin", "aurora_lab.course.grade_plugin")
"""The last is the name of the entry point of `plugin.py`."""
LOADED = ("pytest", *PLUGINS, "aurora_lab.grader.notebook")
"""What the fork server loads for it."""
ENDING_SECONDS = 10.0
"""How long a grading that is interrupted may take to end its region."""


class TooLongError(Exception):
    """pytest took too long, and was ended."""


class _Process(Protocol):
    """A running pytest."""

    pid: int

    def wait(self, seconds: float) -> int | None:
        """Its exit code, or None if it has not ended after `seconds`."""

    def kill(self) -> None:
        """End it at once."""


class _Started:
    """A pytest that was started as a program."""

    def __init__(
        self, arguments: Sequence[str], folder: Path, environment: Mapping[str, str], output: int
    ) -> None:
        self._process = subprocess.Popen(
            [*PYTHON_COMMAND, "-m", "pytest", *arguments],
            cwd=folder,
            env={**environment, **ownership.owner_environment()},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
        )
        self.pid, self.kill = self._process.pid, self._process.kill

    def wait(self, seconds: float) -> int | None:
        try:
            return self._process.wait(seconds)
        except subprocess.TimeoutExpired:
            return None


def _start(
    arguments: Sequence[str], folder: Path, environment: Mapping[str, str], output: int, server: Path | None
) -> _Process:
    if server is not None:
        with suppress(NoServerError):
            command = ["pytest", *arguments]
            return program(server, command, folder, environment, (output, output), ends_with_server=True)
    return _Started(arguments, folder, environment, output)


def run(arguments: Sequence[str], folder: Path, seconds: float, server: Path | None) -> str:
    """Let pytest grade, and return its output. Raises TooLongError with the output so far.

    `seconds` count as long as the machine has time for us.
    """
    # Nothing of the caller's own pytest settings, plugins of the project under test, or caches.
    # Nor five full collections of its garbage at the end, which are for finding what a project's tests left open.
    whole = ["-p", "no:unraisableexception", "-p", "no:cacheprovider", "-p", "no:logging"]
    # Without a limit it looks through every folder from the root on, on its way to the notebook.
    whole += ["-c", os.devnull, f"--rootdir={folder}", f"--confcutdir={folder}", "-v", "--tb=short"]
    # The fork server has imported the plugins: there is no assertion of theirs to rewrite.
    whole += ["-W", "ignore::pytest.PytestAssertRewriteWarning", *arguments]
    environment = {
        name: value
        for name, value in internal_environment(os.environ).items()
        if not name.startswith("PYTEST_")
    }
    environment |= {"TMPDIR": str(folder), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    # Named with -p, pytest would look for each among all that is installed.
    environment["PYTEST_PLUGINS"] = ",".join(PLUGINS)
    said = folder / "said"
    with said.open("wb") as output:
        process = _start(whole, folder, environment, output.fileno(), server)
    with _ended:
        _running.add(process)
    try:
        patience, in_time = StallTimeout(seconds), False
        while not (in_time or patience.expired()):
            in_time = process.wait(min(seconds, LOOK_SECONDS)) is not None
        if not in_time:
            process.kill()
            process.wait(ENDING_SECONDS)
    finally:
        with _ended:
            _running.discard(process)
            _ended.notify_all()
    text = said.read_text(errors="replace")
    if not in_time:
        raise TooLongError(text)
    return text


def end_running() -> None:
    """End the gradings of other threads. Their `run` returns, and the reports have what was complete."""
    with _ended:
        for process in _running:
            with suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGINT)
        if not _ended.wait_for(lambda: not _running, ENDING_SECONDS):
            for process in _running:
                process.kill()


_running: set[_Process] = set()
"""Every pytest that grades for this process."""
_ended = threading.Condition()
"""Guards `_running`, and notifies when one has ended."""
