"""Tests that `needs` is true: each exercise that declares it can be solved after only those sections.

Any other exercise's replay is the beginning of the solved lesson, which `lessons/test_lessons.py` runs.
"""

import os

import pytest

from aurora_lab.course.checkpoints.replay import Stop, plan_replay, split_into_sections
from aurora_lab.course.checkpoints.replay_runner import run_replay
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.places import find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from support.course.lesson_sources import skip_without_programs
from support.live.region import start_local_region

PLACES = find_places()
LESSONS = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
EXERCISES = [
    pytest.param(name, marks=pytest.mark.extended if name == "12.3" else pytest.mark.slow)
    for lesson in LESSONS.values()
    for name, exercise in lesson.exercises.items()
    if exercise.needs is not None
]


@pytest.mark.timeout(400)
@pytest.mark.parametrize("exercise", EXERCISES)
def test_exercise_is_solved_after_the_sections_that_it_needs(exercise: str) -> None:
    lesson = LESSONS[exercise[:2]]
    skip_without_programs(lesson.id)
    replay = plan_replay(PLACES, lesson, exercise, Stop.HEADING, only_needed=True)
    section = split_into_sections(notebooks.read(PLACES.solved_notebook_path(lesson.id)))[exercise]
    output: list[str] = []
    with start_local_region() as region:
        environment = {**os.environ, **region.environment()}
        # As in a learner's kernel: the lab's `mysql`, and a `pg_dump` that is as new as the server.
        folders = (region.home.programs_folder, client_bin_folder(), environment["PATH"])
        environment["PATH"] = os.pathsep.join(map(str, folders))
        runner = KernelRunner(region.home.folder, environment, lesson.id, output.append)
        record = LessonRecord(region.home, lesson.id)
        try:
            assert runner.run(lesson.setup_cell)
            errors = run_replay(
                replay, region.home, region.home.folder, lambda code: "" if runner.run(code) else code, print
            )
            assert errors == [], "".join(output)[-4000:]
            assert not record.has_activity()
            for name in replay.hidden_variables:
                runner.run(f"globals().pop({name!r}, None)")
            for cell in section:
                role = notebooks.cell_mark(cell).get("role")
                if cell.cell_type == "code" and role in ("given", "answer", "check"):
                    assert runner.run(strip_solution_markers(cell.source)), "".join(output)[-4000:]
                if role == "check":
                    break
        finally:
            runner.close()
        assert "passed" in record.entry(exercise), "".join(output)[-4000:]
