"""`aurora-lab bench grade`: grades submissions of lesson 05 with our grader, nbgrader and otter, in one run.

All three run the same cells of the same solved notebook on real databases, held in memory. nbgrader is set up as in
`docker/grading/nbgrader_config.py`: each submission gets its own region, or one learner's clusters would count for the
next. otter can't do that, so it gets one region that is already running (the lesson cleans up after itself). Both run
submissions as the grader's own user, start each kernel and each `aws` anew, and let the notebook's own check decide.
Our grader gives each submission its own region and user, forks kernels and `aws` from processes that have loaded them,
and grades several at once; the others grade one at a time.
"""

from __future__ import annotations

import csv
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import click
import psutil
from rich.console import Console
from rich.table import Table

from aurora_lab.course import notebooks
from aurora_lab.course.lab import CHECK_MODE_ENV_VAR
from aurora_lab.course.places import find_places
from aurora_lab.grader.forked import compile_packages, sharing
from aurora_lab.grader.fresh_region import GRADING_SCALE, fresh_region
from aurora_lab.grader.grade import Options
from aurora_lab.grader.many import at_a_time, grade_class

LESSON = "05"
SUBMISSIONS = 20
STARTS = 3
OTTER = "otter-grader==7.0.0"
WITH_NBGRADER = "a region for each, as docker/grading sets it up; aws started anew"
WITH_OTTER = "region shared, already running; aws started anew"
TIMES = 3
"""The promised ratio."""
LONGEST_SECONDS = 3600.0


class NotMeasuredError(Exception):
    """A tool could not be measured here; the message says why."""


@dataclass(frozen=True, slots=True)
class Figure:
    how: str
    seconds: float
    """For each submission, on average."""
    points: float
    """The average of a submission, which must be the same for all three."""
    cpu: float
    """Processor seconds for each submission, including other work on this machine."""
    note: str = ""

    @property
    def per_minute(self) -> float:
        return 60.0 / self.seconds


def measure(count: int = SUBMISSIONS, sandbox: str = "auto") -> list[Figure]:
    """Measure our grader, nbgrader, ours again, and otter. Says on standard error which of them isn't available.

    Our figure is the mean of both runs, since a shared machine's speed changes within minutes.
    """
    # For all three, since an installation in use has its bytecode.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    compile_packages()
    _tell(f"Grading {count} submissions of lesson {LESSON} four times: here …")
    figures = ours(count, at_a_time(), sandbox)
    last = figures[0]
    with (
        tempfile.TemporaryDirectory(prefix="aurora-lab-bench-") as name,
        sharing("embedded") as shared,
        fresh_region(GRADING_SCALE, "embedded", shared) as region,
    ):
        environment = region.environment()
        others: tuple[Callable[[Path, Mapping[str, str], int], Figure], ...] = (nbgrader, otter)
        for other in others:
            folder = Path(name) / other.__name__
            folder.mkdir()
            _tell(f"{last.seconds:.2f} s each. With {other.__name__} …")
            try:
                last = other(folder, environment, count)
                figures.append(last)
            except NotMeasuredError as error:
                _tell(f"{other.__name__} was not measured: {error}")
            if other is nbgrader:
                _tell(f"{last.seconds:.2f} s each. Here once more …")
                figures[:2] = map(_mean, figures[:2], ours(count, at_a_time(), sandbox))
                last = figures[0]
    return figures


def _mean(one: Figure, other: Figure) -> Figure:
    return replace(one, seconds=(one.seconds + other.seconds) / 2, cpu=(one.cpu + other.cpu) / 2)


def _tell(what: str) -> None:
    """Report the progress: the whole run takes a quarter of an hour."""
    click.echo(what, err=True)


def ours(count: int, jobs: int, sandbox: str) -> list[Figure]:
    """Our figures with and without the time that regions take to start and stop."""
    starts = []
    with sharing("embedded") as shared:
        for _ in range(STARTS):
            with _Watch() as start, fresh_region(GRADING_SCALE, "embedded", shared):
                pass
            starts.append(start)
    start = sorted(starts, key=lambda item: item.seconds)[STARTS // 2]
    options = Options(lesson=LESSON, runtime="embedded", scale=GRADING_SCALE, sandbox=sandbox)
    with _Watch() as watch:
        graded = grade_class([_solved()] * count, options, jobs)
    if trouble := [item.trouble for item in graded if item.trouble]:
        raise NotMeasuredError(trouble[0])
    points = sum(item.points for item in graded) / count
    seconds, cpu, kept = watch.seconds / count, watch.cpu / count, graded[0].sandbox
    return [
        Figure(f"ours, a region for each, {jobs} at a time", seconds, points, cpu, kept),
        Figure(
            "ours, without starting and stopping regions",
            seconds - start.seconds / jobs,
            points,
            cpu - start.cpu,
            kept,
        ),
    ]


def nbgrader(folder: Path, environment: Mapping[str, str], count: int) -> Figure:
    inside = {
        **environment,
        CHECK_MODE_ENV_VAR: "raise",
        "JUPYTER_CONFIG_DIR": f"{folder}/config",
        "JUPYTER_DATA_DIR": f"{folder}/data",
    }
    command = [sys.executable, "-m", "nbgrader"]
    shutil.copy(find_places().root / "docker" / "grading" / "nbgrader_config.py", folder)
    source = folder / "source" / "lesson"
    source.mkdir(parents=True)
    shutil.copy(_solved(), source)
    _run([*command, "generate_assignment", "lesson"], folder, inside)
    released = notebooks.read(folder / "release" / "lesson" / _solved().name)
    answers = {cell.id: cell.source for cell in notebooks.read(_solved()).cells}
    for cell in released.cells:
        if notebooks.cell_mark(cell).get("role") in ("answer", "prediction"):
            cell.source = answers[notebooks.cell_mark(cell)["id"]]
    for number in range(count):
        submitted = folder / "submitted" / f"learner{number:02}" / "lesson"
        submitted.mkdir(parents=True)
        (submitted / _solved().name).write_text(notebooks.dumps(released), encoding="utf-8")
    with _Watch() as watch:
        _run([*command, "autograde", "lesson"], folder, inside)
    _run([*command, "export"], folder, inside)
    with (folder / "grades.csv").open() as file:
        scores = [float(row["score"]) for row in csv.DictReader(file)]
    return Figure(
        "nbgrader autograde", watch.seconds / count, sum(scores) / count, watch.cpu / count, WITH_NBGRADER
    )


def otter(folder: Path, environment: Mapping[str, str], count: int) -> Figure:
    """Measure `otter run` of each submission. It's installed for this only."""
    uv = shutil.which("uv")
    if uv is None:
        raise NotMeasuredError("uv is not here to install it for a while")
    command = [uv, "run", "--no-project", "--python", sys.executable, "--with", OTTER]
    # Its own packages first, then all that this environment has.
    inside = {**environment, "PYTHONPATH": os.pathsep.join(path for path in sys.path if path)}
    inside = {name: value for name, value in inside.items() if name != "VIRTUAL_ENV"}
    submission, grader = _for_otter(folder)
    _run([*command, "otter", "--version"], folder, inside)
    scores = []
    with _Watch() as watch:
        for number in range(count):
            out = folder / f"out{number}"
            out.mkdir()
            call = [*command, "otter", "run", "--no-logo", "-a", str(grader), "-o", str(out), str(submission)]
            _run(call, folder, inside)
    for number in range(count):
        out = folder / f"out{number}"
        found: dict[str, Any] = json.loads((out / "results.json").read_text(encoding="utf-8"))
        scores.append(sum(item["score"] for item in found["tests"] if "score" in item))
    return Figure("otter run", watch.seconds / count, sum(scores) / count, watch.cpu / count, WITH_OTTER)


def _for_otter(folder: Path) -> tuple[Path, Path]:
    """The solved notebook with otter's checks in place of ours, and the archive for its grader."""
    made = notebooks.read(_solved())
    names: dict[str, str] = {}
    for cell in made.cells:
        mark = notebooks.cell_mark(cell)
        if mark.get("role") == "check":
            names[mark["exercise"]] = f"q{len(names) + 1}"
            cell.source = f'grader.check("{names[mark["exercise"]]}")'
    made.cells.insert(0, notebooks.new_code_cell("import otter\ngrader = otter.Notebook()", "otter"))
    submission = folder / "submission.ipynb"
    submission.write_text(notebooks.dumps(made), encoding="utf-8")
    archive = folder / "autograder.zip"
    config = {"lang": "python", "show_stdout": True}
    with zipfile.ZipFile(archive, "w") as file:
        file.writestr("otter_config.json", json.dumps(config))
        for exercise, name in names.items():
            case = {"code": f">>> lab.check({exercise!r}).passed\nTrue", "hidden": False, "locked": False}
            test = {"name": name, "points": 1, "suites": [{"type": "doctest", "cases": [case]}]}
            file.writestr(f"tests/{name}.py", f"OK_FORMAT = True\n\ntest = {test!r}\n")
            (folder / "tests").mkdir(exist_ok=True)
            (folder / "tests" / f"{name}.py").write_text(
                f"OK_FORMAT = True\n\ntest = {test!r}\n", encoding="utf-8"
            )
    return submission, archive


def _solved() -> Path:
    return find_places().source_path(LESSON).with_suffix(".ipynb")


class _Watch:
    """Measures a block's seconds, and the machine's processor seconds meanwhile."""

    seconds = 0.0
    cpu = 0.0

    def __enter__(self) -> _Watch:
        self._begun, self._spent = time.perf_counter(), _spent()
        return self

    def __exit__(self, *_: object) -> None:
        self.seconds, self.cpu = time.perf_counter() - self._begun, _spent() - self._spent


def _spent() -> float:
    """Processor seconds that this machine has spent since it started."""
    times = psutil.cpu_times()
    return float(times.user + times.system + getattr(times, "nice", 0.0))


def _run(command: Sequence[str], folder: Path, environment: Mapping[str, str]) -> None:
    """Raises NotMeasuredError if the command fails."""
    try:
        done = subprocess.run(
            command,
            cwd=folder,
            env=dict(environment),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=LONGEST_SECONDS,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise NotMeasuredError(str(error)) from error
    if done.returncode != 0:
        said = (done.stderr or done.stdout).strip().splitlines()
        raise NotMeasuredError(" ".join(said[-3:]))


def run(count: int = SUBMISSIONS, as_json: bool = False, sandbox: str = "auto") -> int:
    """Measure and print. Returns 0 if our grader is at least `TIMES` as fast as each other tool, else 1."""
    figures = measure(count, sandbox)
    mine, others = figures[0], figures[2:]
    kept = bool(others) and all(other.seconds >= TIMES * mine.seconds for other in others)
    if as_json:
        click.echo(
            json.dumps([{**asdict(item), "per_minute": item.per_minute} for item in figures], indent=1)
        )
        return 0 if kept else 1
    table = Table(title=f"{count} submissions of lesson {LESSON}", title_justify="left")
    for title in ("how", "a minute", "s each", "CPU s each", "ours is", "points"):
        table.add_column(title, justify="left" if title == "how" else "right")
    for item in figures:
        ratio = f"{item.seconds / mine.seconds:.2f} x as fast" if item in others else ""
        cells = [
            f"{item.per_minute:.1f}",
            f"{item.seconds:.1f}",
            f"{item.cpu:.1f}",
            ratio,
            f"{item.points:g}",
        ]
        table.add_row(item.how, *cells)
    Console().print(table)
    for item in (mine, *others):
        click.echo(f"{item.how}: {item.note}.")
    click.echo(f"Promise: at least {TIMES} x as fast as each other tool: {'kept' if kept else 'NOT KEPT'}.")
    return 0 if kept else 1
