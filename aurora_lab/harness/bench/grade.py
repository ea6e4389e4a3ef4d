"""`aurora-lab bench grade`: compares our grader with nbgrader and otter on submissions of lesson 05.

All three run the same solved notebook against real databases held in memory.

nbgrader is configured by `docker/grading/nbgrader_config.py`. Each submission gets its own region, so that one
learner's clusters can't earn points for the next learner. otter can't do that, so it shares one running region (the
lesson cleans up after itself). Both run one submission at a time as the grader's user, start each kernel and `aws`
process from scratch, and trust the notebook's own checks.

Our grader gives each submission its own region and user, forks kernels and `aws` from preloaded processes, and grades
in parallel.
"""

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

import click
import psutil
from rich.console import Console
from rich.table import Table

from aurora_lab.common.type_aliases import Environment
from aurora_lab.course.formats import notebooks
from aurora_lab.course.lab import CHECK_MODE_ENV_VAR
from aurora_lab.course.places import find_places
from aurora_lab.grader.batch import default_job_count, grade_notebooks
from aurora_lab.grader.bytecode import compile_packages
from aurora_lab.grader.forked import sharing
from aurora_lab.grader.fresh_region import GRADING_SCALE, fresh_region
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.harness.bench.measuring import ROUNDS

LESSON = "05"
OTTER_REQUIREMENT = "otter-grader==7.0.0"
NBGRADER_NOTE = "one region per submission, as configured in docker/grading; aws not preloaded"
OTTER_NOTE = "one shared region, already running; aws not preloaded"
MIN_SPEEDUP = 3
"""The target: how many times as fast as each other tool our grader must be."""
COMMAND_TIMEOUT_SECONDS = 3600.0


class NotMeasuredError(Exception):
    """A tool could not be measured here; the message says why."""


@dataclass(frozen=True, slots=True)
class GraderResult:
    """One grader's result. The field names are the keys of the JSON report."""

    how: str
    seconds: float
    """The mean time per submission."""
    points: float
    """The mean points per submission, which must be the same for all three graders."""
    cpu: float
    """CPU seconds per submission, including other work on this machine."""
    note: str = ""

    @property
    def per_minute(self) -> float:
        return 60.0 / self.seconds


def measure_graders(count: int, sandbox: str) -> list[GraderResult]:
    """Measure our grader, nbgrader, ours again, and otter. Report unavailable tools on standard error.

    Our result is the mean of both runs, because a shared machine's speed changes within minutes.
    """
    # Compile bytecode for all three, as any installation in use would have it.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    compile_packages()
    _print_progress(f"Grading {count} submissions of lesson {LESSON} four times.")
    first_run = measure_our_grader(count, sandbox)
    nbgrader = _measure_other_grader("nbgrader", measure_nbgrader, count)
    second_run = measure_our_grader(count, sandbox)
    otter = _measure_other_grader("otter", measure_otter, count)
    return [*map(_mean_result, first_run, second_run, strict=True), *filter(None, (nbgrader, otter))]


def _measure_other_grader(
    tool: str, measure: Callable[[Path, Mapping[str, str], int], GraderResult], count: int
) -> GraderResult | None:
    _print_progress(f"With {tool} …")
    with (
        tempfile.TemporaryDirectory(prefix="aurora-lab-bench-") as folder,
        fresh_region(GRADING_SCALE, "embedded") as region,
    ):
        try:
            return measure(Path(folder), region.environment(), count)
        except NotMeasuredError as error:
            _print_progress(f"{tool} was not measured: {error}")
            return None


def _mean_result(first: GraderResult, second: GraderResult) -> GraderResult:
    return replace(first, seconds=(first.seconds + second.seconds) / 2, cpu=(first.cpu + second.cpu) / 2)


def _print_progress(message: str) -> None:
    """Print progress, because the whole run takes a quarter of an hour."""
    click.echo(message, err=True)


def measure_our_grader(count: int, sandbox: str) -> list[GraderResult]:
    """Return two results: with and without the time that regions take to start and stop."""
    _print_progress("With our grader …")
    jobs = default_job_count()
    starts = []
    with sharing("embedded") as shared:
        for _ in range(ROUNDS):
            with _Stopwatch() as start, fresh_region(GRADING_SCALE, "embedded", shared):
                pass
            starts.append(start)
    start = sorted(starts, key=lambda item: item.seconds)[ROUNDS // 2]
    options = GradeOptions(lesson=LESSON, runtime="embedded", scale=GRADING_SCALE, sandbox=sandbox)
    with _Stopwatch() as stopwatch:
        graded = grade_notebooks([_solved_notebook_path()] * count, options, jobs)
    if errors := [item.trouble for item in graded if item.trouble]:
        raise NotMeasuredError(errors[0])
    points = sum(item.points for item in graded) / count
    seconds = stopwatch.seconds / count
    cpu = stopwatch.cpu / count
    sandbox_used = graded[0].sandbox
    return [
        GraderResult(f"ours, a region for each, {jobs} at a time", seconds, points, cpu, sandbox_used),
        GraderResult(
            "ours, without starting and stopping regions",
            seconds - start.seconds / jobs,
            points,
            cpu - start.cpu,
            sandbox_used,
        ),
    ]


def measure_nbgrader(folder: Path, environment: Environment, count: int) -> GraderResult:
    tool_environment = {
        **environment,
        CHECK_MODE_ENV_VAR: "raise",
        "JUPYTER_CONFIG_DIR": f"{folder}/config",
        "JUPYTER_DATA_DIR": f"{folder}/data",
    }
    command = [sys.executable, "-m", "nbgrader"]
    shutil.copy(find_places().find_file("docker/grading/nbgrader_config.py"), folder)
    source = folder / "source" / "lesson"
    source.mkdir(parents=True)
    solved = _solved_notebook_path()
    shutil.copy(solved, source)
    _run_tool([*command, "generate_assignment", "lesson"], folder, tool_environment)
    released = notebooks.read(folder / "release" / "lesson" / solved.name)
    answers = {cell.id: cell.source for cell in notebooks.read(solved).cells}
    for cell in released.cells:
        if notebooks.cell_mark(cell).get("role") in ("answer", "prediction"):
            cell.source = answers[notebooks.cell_mark(cell)["id"]]
    for number in range(count):
        submitted = folder / "submitted" / f"learner{number:02}" / "lesson"
        submitted.mkdir(parents=True)
        (submitted / solved.name).write_text(notebooks.dumps(released), encoding="utf-8")
    with _Stopwatch() as stopwatch:
        _run_tool([*command, "autograde", "lesson"], folder, tool_environment)
    _run_tool([*command, "export"], folder, tool_environment)
    with (folder / "grades.csv").open() as file:
        scores = [float(row["score"]) for row in csv.DictReader(file)]
    return GraderResult(
        "nbgrader autograde",
        stopwatch.seconds / count,
        sum(scores) / count,
        stopwatch.cpu / count,
        NBGRADER_NOTE,
    )


def measure_otter(folder: Path, environment: Environment, count: int) -> GraderResult:
    """Measure `otter run` for each submission, using a temporary installation."""
    uv = shutil.which("uv")
    if uv is None:
        raise NotMeasuredError("uv is needed to install it temporarily, but was not found")
    command = [uv, "run", "--no-project", "--python", sys.executable, "--with", OTTER_REQUIREMENT, "otter"]
    # otter's own packages come first, then those of this environment.
    tool_environment = {**environment, "PYTHONPATH": os.pathsep.join(path for path in sys.path if path)}
    tool_environment.pop("VIRTUAL_ENV", None)
    _write_otter_files(folder)
    _run_tool([*command, "--version"], folder, tool_environment)  # installs it
    command += ["run", "--no-logo", "-a", str(folder / "autograder.zip"), "-o", str(folder)]
    scores = []
    with _Stopwatch() as stopwatch:
        for _ in range(count):
            _run_tool([*command, str(folder / "submission.ipynb")], folder, tool_environment)
            tests = json.loads((folder / "results.json").read_bytes())["tests"]
            scores.append(sum(test.get("score", 0) for test in tests))
    return GraderResult(
        "otter run", stopwatch.seconds / count, sum(scores) / count, stopwatch.cpu / count, OTTER_NOTE
    )


def _write_otter_files(folder: Path) -> None:
    """Write the solved notebook with otter's checks in place of ours, its tests, and its autograder zip."""
    notebook = notebooks.read(_solved_notebook_path())
    (folder / "tests").mkdir()
    with zipfile.ZipFile(folder / "autograder.zip", "w") as archive:
        archive.writestr("otter_config.json", json.dumps({"lang": "python", "show_stdout": True}))
        for number, cell in enumerate(notebook.cells):
            mark = notebooks.cell_mark(cell)
            if mark.get("role") != "check":
                continue
            name = f"q{number}"
            cell.source = f'grader.check("{name}")'
            case = {
                "code": f">>> lab.check({mark['exercise']!r}).passed\nTrue",
                "hidden": False,
                "locked": False,
            }
            test = {"name": name, "points": 1, "suites": [{"type": "doctest", "cases": [case]}]}
            file = f"tests/{name}.py"
            (folder / file).write_text(f"OK_FORMAT = True\n\ntest = {test!r}\n", encoding="utf-8")
            archive.write(folder / file, file)
    notebook.cells.insert(0, notebooks.new_code_cell("import otter\ngrader = otter.Notebook()", "otter"))
    (folder / "submission.ipynb").write_text(notebooks.dumps(notebook), encoding="utf-8")


def _solved_notebook_path() -> Path:
    return find_places().solved_notebook_path(LESSON)


class _Stopwatch:
    """Measures a block's wall-clock seconds, and the whole machine's CPU seconds during it."""

    seconds = 0.0
    cpu = 0.0

    def __enter__(self) -> _Stopwatch:
        self._started = time.perf_counter()
        self._cpu_at_start = _system_cpu_seconds()
        return self

    def __exit__(self, *_: object) -> None:
        self.seconds = time.perf_counter() - self._started
        self.cpu = _system_cpu_seconds() - self._cpu_at_start


def _system_cpu_seconds() -> float:
    """Return the CPU seconds that this machine has used since boot."""
    times = psutil.cpu_times()
    return float(times.user + times.system + getattr(times, "nice", 0.0))


def _run_tool(command: Sequence[str], folder: Path, environment: Environment) -> None:
    """Raise NotMeasuredError if the command fails."""
    try:
        result = subprocess.run(
            command,
            cwd=folder,
            env=dict(environment),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=COMMAND_TIMEOUT_SECONDS,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise NotMeasuredError(str(error)) from error
    if result.returncode != 0:
        output_lines = (result.stderr or result.stdout).strip().splitlines()
        raise NotMeasuredError(" ".join(output_lines[-3:]))


def run_grading_benchmark(count: int, as_json: bool, sandbox: str) -> int:
    """Measure and print. Return 0 if our grader is `MIN_SPEEDUP` times as fast as each other tool, else 1."""
    results = measure_graders(count, sandbox)
    our_result = results[0]
    others = results[2:]
    target_met = bool(others) and all(other.seconds >= MIN_SPEEDUP * our_result.seconds for other in others)
    if as_json:
        click.echo(
            json.dumps([{**asdict(item), "per_minute": item.per_minute} for item in results], indent=1)
        )
        return 0 if target_met else 1
    table = Table(title=f"{count} submissions of lesson {LESSON}", title_justify="left")
    for title in ("how", "per minute", "s each", "CPU s each", "ours is", "points"):
        table.add_column(title, justify="left" if title == "how" else "right")
    for item in results:
        ratio = f"{item.seconds / our_result.seconds:.2f} x as fast" if item in others else ""
        cells = [
            f"{item.per_minute:.1f}",
            f"{item.seconds:.1f}",
            f"{item.cpu:.1f}",
            ratio,
            f"{item.points:g}",
        ]
        table.add_row(item.how, *cells)
    Console().print(table)
    for item in (our_result, *others):
        click.echo(f"{item.how}: {item.note}.")
    click.echo(
        f"Target: at least {MIN_SPEEDUP} x as fast as each other tool: {'met' if target_met else 'NOT MET'}."
    )
    return 0 if target_met else 1
