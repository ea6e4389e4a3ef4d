"""Measures what a learner waits for: the first cell, a check, a correction, Points, and the first path."""

import os
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from statistics import median
from typing import Any

from jupyter_client.blocking.client import BlockingKernelClient

from aurora_lab.common.environment import PYTHON_COMMAND, jupyter_environment
from aurora_lab.common.home import Home
from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.course.display.cards import Status
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import is_optional_heading
from aurora_lab.course.kernel.rerun.lesson_cells import SECTION_HEADING
from aurora_lab.course.places import find_places
from aurora_lab.emulator.client import client
from aurora_lab.grader.fresh_region import GRADING_SCALE
from aurora_lab.harness.bench.measuring import alternate, background_process, median_of, time_call
from aurora_lab.harness.bench.region import BenchRegion
from aurora_lab.harness.bench.report import ResultRow
from aurora_lab.jupyter.server import JupyterSession

FIRST_LESSON = "00"
CORRECTIONS = {"00.3": ("other-class", "acts"), "00.5": ("the-host", "only reads")}
"""For each exercise, the mistake to correct and a label for its answer. Correcting 00.3 removes an instance."""
POINTS_LESSON = "05"
"""The longest lesson of the first path."""
FIRST_PATH = ("00", "01", "02", "03", "05")
SLOWEST_CELLS = 8
CHECK_ROUNDS = 15
TIMEOUT_SECONDS = 300.0
LAB_COMMAND = (*PYTHON_COMMAND, "-m", "aurora_lab.cli")
PLAIN_COMMAND = (*PYTHON_COMMAND, "-m", "jupyterlab", "--allow-root", "--LabApp.extension_manager=readonly")
PLAIN_CELL = "import boto3, psycopg"
"""The part of the first lesson's first cell that runs without the lab."""

CellRunner = Callable[[str, str], None]
"""Runs a cell, given its source and its id. Raises RuntimeError if the cell fails."""


def measure_first_cell(bench: BenchRegion) -> Iterator[ResultRow]:
    """Time the launch up to the first cell's result. The browser is excluded, since it would add the same to both."""
    first_cell = _read_solved_cells(FIRST_LESSON)[0]

    def time_until_result(command: Sequence[str], source: str) -> float:
        client.stop_region(bench.home)
        started = time.perf_counter()
        with _open_notebook(bench.home, command, FIRST_LESSON) as run_cell:
            run_cell(source, first_cell.id)
            return time.perf_counter() - started

    lab = partial(time_until_result, _open_command(FIRST_LESSON), first_cell.source)
    plain = partial(time_until_result, PLAIN_COMMAND, PLAIN_CELL)
    seconds, baseline = map(median, alternate(lab, plain, rounds=2))
    label = "from `aurora-lab 00` to the first cell's result"
    yield ResultRow(label, seconds, "s", baseline, "plain JupyterLab", at_most=1.5)


def measure_check_and_correction(bench: BenchRegion) -> Iterator[ResultRow]:
    lesson = load_lesson(find_places().checks_path(FIRST_LESSON))
    cells = iter(_read_solved_cells(FIRST_LESSON))
    with _open_notebook(bench.home, _open_command(FIRST_LESSON), FIRST_LESSON) as run_cell:

        def answer_and_check(exercise: str, cell_id: str, source: str, passes: bool) -> None:
            run_cell(source, cell_id)
            run_cell(f"assert lab.check({exercise!r}).passed == {passes}", "check")

        for exercise, (mistake, kind) in CORRECTIONS.items():
            for cell in cells:
                mark = notebooks.cell_mark(cell)
                if mark.get("role") == "answer" and mark["exercise"] == exercise:
                    break  # `cell` is now its solution
                run_cell(cell.source, cell.id)
            time_answer = partial(time_call, answer_and_check, exercise, cell.id)
            first_try = time_answer(lesson[exercise].wrong[mistake].source, False)
            correction = time_answer(cell.source, True)
            label = f"correcting an answer that {kind} ({exercise}), and checking it again"
            yield ResultRow(label, correction, "s", first_try, "the first answer and its check", at_most=4)
        check = median_of(partial(time_call, run_cell, "lab.check('00.2')", "check"), CHECK_ROUNDS)
        empty = median_of(partial(time_call, run_cell, "pass", "empty"), CHECK_ROUNDS)
    yield ResultRow("a check in a warm notebook", check, "s", empty, "an empty cell", at_most=8)


def measure_points(bench: BenchRegion) -> Iterator[ResultRow]:
    command = [*_open_command(POINTS_LESSON), f"--scale={GRADING_SCALE}"]
    with _open_notebook(bench.home, command, POINTS_LESSON) as run_cell:
        run_all = sum(time_call(run_cell, cell.source, cell.id) for cell in _read_solved_cells(POINTS_LESSON))
    notebook = find_places().solved_notebook_path(POINTS_LESSON)
    started = time.perf_counter()
    cards = subprocess.check_output(
        [*LAB_COMMAND, "points", "--html", f"--home={bench.home.folder}", notebook], stderr=subprocess.DEVNULL
    )
    seconds = time.perf_counter() - started
    if Status.FAIL.value[0].encode() in cards:
        raise RuntimeError("the solved notebook didn't get all points")
    label = f"Points for all of lesson {POINTS_LESSON}"
    yield ResultRow(label, seconds, "s", run_all, "its cells in an open notebook", at_most=1.25)


def measure_first_path(bench: BenchRegion) -> Iterator[ResultRow]:
    """Time the first path's core cells in an open notebook, and its whole notebooks under `grade`."""
    seconds, graded = {}, 0.0
    grade = partial(subprocess.run, check=True, capture_output=True, cwd=bench.home.folder)
    # The two take turns, because a machine's speed can change within the minutes that the whole path takes.
    for lesson in FIRST_PATH:
        with _open_notebook(bench.home, _open_command(lesson), lesson) as run_cell:
            for cell in _read_solved_cells(lesson, core_only=True):
                seconds[f"lesson {lesson}, {cell.id}"] = time_call(run_cell, cell.source, cell.id)
        solved = find_places().solved_notebook_path(lesson)
        graded += time_call(grade, [*LAB_COMMAND, "grade", "--need=100%", "--runtime=embedded", solved])
    label = "the first path under `grade`, with its optional sections"
    yield ResultRow(
        label, graded, "s", sum(seconds.values()), "its core cells in an open notebook", at_most=1.5
    )
    for name in sorted(seconds, key=seconds.__getitem__, reverse=True)[:SLOWEST_CELLS]:
        yield ResultRow(name, seconds[name], "s")


def _read_solved_cells(lesson: str, *, core_only: bool = False) -> list[Any]:
    cells, section = [], ""
    for cell in notebooks.read(find_places().solved_notebook_path(lesson)).cells:
        if cell.cell_type != "code":
            section = [section, *SECTION_HEADING.findall(cell.source)][-1]
        elif not (core_only and is_optional_heading(section)):
            cells.append(cell)
    return cells


def _open_command(lesson: str) -> list[str]:
    return [*LAB_COMMAND, "open", lesson, "--runtime=embedded", "--workspace=."]


@contextmanager
def _open_notebook(home: Home, command: Sequence[str], lesson: str) -> Iterator[CellRunner]:
    """Start a JupyterLab with `command`, and in it the kernel of a lesson's notebook, as the browser would."""
    session = JupyterSession(home.folder / "jupyter", home.folder.with_name("workspace").resolve())
    for folder in (session.folder, session.workspace):
        folder.mkdir(exist_ok=True)
    token = session.get_or_create_token()
    environment = jupyter_environment(os.environ) | session.environment()
    environment |= {"JUPYTER_TOKEN": token, "AURORA_LAB_HOME": str(home.folder)}
    port = find_free_port()
    name = find_places().notebook_path(lesson).name
    request = {"path": name, "name": name, "type": "notebook"}
    with ExitStack() as stack:
        arguments = [*command, "--no-browser", f"--port={port}"]
        stack.enter_context(background_process(arguments, env=environment, cwd=session.workspace))
        wait_or_raise(session.find_running_server, "JupyterLab answers")
        response = session.call_api(f"http://127.0.0.1:{port}", "api/sessions", request, TIMEOUT_SECONDS)
        kernel_id = response["kernel"]["id"]
        kernel: Any = BlockingKernelClient()
        kernel.load_connection_file(session.runtime_dir / f"kernel-{kernel_id}.json")
        # On a busy machine, a kernel that is still loading would miss a heartbeat and be reported dead.
        kernel.start_channels(hb=False)
        stack.callback(kernel.stop_channels)
        kernel.wait_for_ready(TIMEOUT_SECONDS)

        def run_cell(source: str, cell_id: str) -> None:
            kernel.session.metadata = {"cellId": cell_id}
            reply = kernel.execute_interactive(source, timeout=TIMEOUT_SECONDS, output_hook=lambda _: None)
            if reply["content"]["status"] != "ok":
                raise RuntimeError(f"{source}: {reply['content'].get('evalue')}")

        yield run_cell
