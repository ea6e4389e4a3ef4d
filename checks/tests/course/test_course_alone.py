"""Any exercise can be opened alone, and then be solved: its part of the lesson, after what had to run before."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest
from IPython.core.inputtransformer2 import TransformerManager

from aurora_lab.course import checkpoint, notebooks
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.kernel_runner import KernelRunner
from aurora_lab.course.lesson_source import strip_solution_markers
from aurora_lab.course.places import CourseError, find_places, read_catalog
from aurora_lab.course.standalone_exercise import build_standalone_exercise
from support import marks
from support.course.lesson_sources import skip_without_mysql
from support.live.region import LocalRegion, start_local_region

PLACES = find_places()
EXERCISES = [exercise for lesson in read_catalog(PLACES.lessons) for exercise in lesson.exercises]
QUICK = ("00.3", "17.1")
"""Solved in an ordinary run, too; the others by CI, a share of the lessons in each run."""

pytestmark = marks.slow("aurora_lab/course/standalone_exercise.py", "aurora_lab/course/checkpoint.py")


def python(source: str) -> str:
    return str(TransformerManager().transform_cell(source))  # type: ignore[no-untyped-call]


def solved(exercise: str) -> dict[str, str]:
    """The solved lesson's cells by id."""
    path = PLACES.source_path(exercise.partition(".")[0]).with_suffix(".ipynb")
    cells = [cell for cell in notebooks.read(path).cells if notebooks.cell_mark(cell)]
    return {notebooks.cell_mark(cell)["id"]: strip_solution_markers(cell.source) for cell in cells}


@pytest.fixture
def region() -> Iterator[LocalRegion]:
    with start_local_region() as found:
        yield found


@pytest.mark.timeout(200)
@pytest.mark.parametrize(
    "exercise",
    [
        pytest.param(name, marks=() if name in QUICK else pytest.mark.ci("exercises opened alone"))
        for name in EXERCISES
    ],
)
def test_it_can_be_solved(exercise: str, region: LocalRegion) -> None:
    skip_without_mysql(exercise.partition(".")[0])
    found, answers, said = build_standalone_exercise(PLACES, exercise, python), solved(exercise), list[str]()
    surroundings = {**os.environ, **region.environment()}
    surroundings["PATH"] = f"{region.home.programs_folder}{os.pathsep}{surroundings['PATH']}"  # for `mysql`
    lesson = load_lesson(PLACES.checks_path(exercise.partition(".")[0]))
    checkpoint.run_lesson_setup(
        lesson, KernelRunner(region.home.folder, surroundings, lesson.id, said.append)
    )
    runner = KernelRunner(region.home.folder, surroundings, lesson.id, said.append)
    try:
        for code in found.setup:
            runner.run(code)
        for cell in found.notebook.cells:
            if cell.cell_type == "code" and notebooks.cell_mark(cell).get("role") in (
                "given",
                "answer",
                "check",
            ):
                said.append(f"\n--- {cell.source[:70]}\n")
                runner.run(answers[notebooks.cell_mark(cell)["id"]])
    finally:
        runner.close()
    verdict = "".join(said).rpartition("lab.check")[2]
    assert f"✓ {exercise} " in verdict, "".join(said)[-4000:]


def test_experiments_are_left_out() -> None:
    before = "\n".join(build_standalone_exercise(PLACES, "08.6", python).setup)
    assert "toll.create()" in before
    assert "def watch(" in before, "learners know it by now"
    for idle in ("lab.map(", "hung =", "before =", "lab.predict("):
        assert idle not in before


def test_an_exercise_may_say_what_it_leaves() -> None:
    before = "\n".join(build_standalone_exercise(PLACES, "01.4", python).setup)
    assert "insert into orders select generate_series(1, 200)" in before
    assert "wait = take_orders(" not in before


def test_an_unknown_exercise_is_named() -> None:
    with pytest.raises(CourseError, match=r"There is no exercise 08\.99\."):
        build_standalone_exercise(PLACES, "08.99", python)
