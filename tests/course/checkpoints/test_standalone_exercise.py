"""Tests that every exercise can be opened on its own, after its prerequisites, and then be solved."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest
from IPython.core.inputtransformer2 import TransformerManager

from aurora_lab.course.checkpoints import checkpoint
from aurora_lab.course.checkpoints.standalone_exercise import build_standalone_exercise
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.places import CourseError, find_places, read_catalog
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from support.course.lesson_sources import skip_without_programs
from support.live.region import LocalRegion, start_local_region

PLACES = find_places()
EXERCISES = [exercise for lesson in read_catalog(PLACES.lessons) for exercise in lesson.exercises]
QUICK_EXERCISES = ("00.3", "17.1")
"""The exercises that every CI run opens."""

pytestmark = pytest.mark.slow(ci=True)


def to_python(source: str) -> str:
    return str(TransformerManager().transform_cell(source))  # type: ignore[no-untyped-call]


def solved_cells(exercise: str) -> dict[str, str]:
    """Return the sources of the solved lesson's cells, by id."""
    path = PLACES.source_path(exercise.partition(".")[0]).with_suffix(".ipynb")
    cells = [cell for cell in notebooks.read(path).cells if notebooks.cell_mark(cell)]
    return {notebooks.cell_mark(cell)["id"]: strip_solution_markers(cell.source) for cell in cells}


@pytest.fixture
def region() -> Iterator[LocalRegion]:
    with start_local_region() as local_region:
        yield local_region


@pytest.mark.timeout(200)
@pytest.mark.parametrize(
    "exercise",
    [pytest.param(name, marks=() if name in QUICK_EXERCISES else pytest.mark.slow) for name in EXERCISES],
)
def test_standalone_exercise_passes_with_its_solution(exercise: str, region: LocalRegion) -> None:
    skip_without_programs(exercise.partition(".")[0])
    standalone, answers, output = (
        build_standalone_exercise(PLACES, exercise, to_python),
        solved_cells(exercise),
        list[str](),
    )
    environment = {**os.environ, **region.environment()}
    # As in a learner's kernel: the lab's `mysql`, and a `pg_dump` that is as new as the server.
    folders = (region.home.programs_folder, client_bin_folder(), environment["PATH"])
    environment["PATH"] = os.pathsep.join(map(str, folders))
    lesson = load_lesson(PLACES.checks_path(exercise.partition(".")[0]))
    checkpoint.run_lesson_setup(
        lesson, KernelRunner(region.home.folder, environment, lesson.id, output.append)
    )
    runner = KernelRunner(region.home.folder, environment, lesson.id, output.append)
    try:
        for code in standalone.setup:
            runner.run(code)
        for cell in standalone.notebook.cells:
            if cell.cell_type == "code" and notebooks.cell_mark(cell).get("role") in (
                "given",
                "answer",
                "check",
            ):
                output.append(f"\n--- {cell.source[:70]}\n")
                runner.run(answers[notebooks.cell_mark(cell)["id"]])
    finally:
        runner.close()
    verdict = "".join(output).rpartition("lab.check")[2]
    assert f"✓ {exercise} " in verdict, "".join(output)[-4000:]


def test_setup_keeps_definitions_and_omits_earlier_experiments() -> None:
    setup = "\n".join(build_standalone_exercise(PLACES, "08.6", to_python).setup)
    assert "toll.create()" in setup
    assert "def messages(" in setup, "functions defined by earlier exercises are kept"
    for experiment in ("lab.map(", "bridge.measure(", "kill_writer(", "lab.predict("):
        assert experiment not in setup


def test_setup_uses_declared_end_state_in_place_of_earlier_exercise() -> None:
    setup = "\n".join(build_standalone_exercise(PLACES, "01.4", to_python).setup)
    assert "insert into orders select generate_series(1, 200)" in setup
    assert "take_orders(" not in setup


def test_unknown_exercise_raises_course_error() -> None:
    with pytest.raises(CourseError, match=r"There is no exercise 08\.99\."):
        build_standalone_exercise(PLACES, "08.99", to_python)
