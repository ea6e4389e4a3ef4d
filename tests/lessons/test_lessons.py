"""Grades every lesson on a region: solutions pass, and unanswered exercises and known wrong answers fail.

`test_recorded_answers.py` repeats the checks of these runs without a region.
"""

import lzma
import tempfile
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.grader.forked import SharedResources, sharing
from aurora_lab.grader.grade import GradeError, Result, run_pytest
from support.course import recordings
from support.course.lesson_runs import grade_lesson
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS
from support.live.region import eventually
from support.plugins import recorder, resource_names

PLACES = find_places()
LESSONS = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
GRADER_FAILURES = ("check-broke", "region-gone", "too-slow", "too-loud", "kernel-died")
LARGE_SAVEPOINTS = ("09", "16", "20")
"""These lessons' savepoints may not fit into the memory in which the fork server keeps a region's data."""

pytestmark = pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)


@pytest.fixture(scope="session")
def shared() -> Iterator[SharedResources]:
    """Preloaded kernels, regions and AWS CLIs. Grading with wrong answers makes hundreds of calls."""
    with sharing("embedded") as resources:
        yield resources


def assert_full_points(lesson: str, results: list[Result]) -> None:
    solutions = [result for result in results if result.kind == "exercise"]
    assert [
        (result.exercise, result.name, result.seen, result.cells)
        for result in solutions
        if result.cells or not result.passed
    ] == []
    assert {result.exercise: result.points for result in solutions} == {
        exercise.id: exercise.points for exercise in LESSONS[lesson].exercises.values()
    }


def lessons(in_set: pytest.MarkDecorator, *numbers: str) -> list[object]:
    """Return all lessons as parameters, with the mark on those of `numbers`."""
    return [pytest.param(number, marks=in_set if number in numbers else ()) for number in LESSONS]


@pytest.mark.extended
@pytest.mark.included_in("test_wrong_answers_fail_with_their_own_mistakes")
@pytest.mark.parametrize("lesson", lessons(pytest.mark.essential, "00"))
def test_solution_passes_with_full_points(
    lesson: str, shared: SharedResources, monkeypatch: pytest.MonkeyPatch
) -> None:
    # After a failure, the grader would replay the broken solution for each later exercise.
    monkeypatch.setattr(
        "aurora_lab.grader.grade.run_pytest", lambda options, *rest: run_pytest(["-x", *options], *rest)
    )
    assert_full_points(lesson, grade_lesson(lesson, shared=shared))


@pytest.mark.slow
@pytest.mark.parametrize("lesson", lessons(pytest.mark.extended, "00", "05"))
def test_wrong_answers_fail_with_their_own_mistakes(
    lesson: str,
    shared: SharedResources,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    pytestconfig: pytest.Config,
) -> None:
    """Each exercise is tried unanswered, then with each wrong answer, and then with its solution."""
    monkeypatch.setenv(recorder.OUTPUT_VARIABLE, str(tmp_path / "recording.json"))
    monkeypatch.setenv(resource_names.OUTPUT_VARIABLE, str(tmp_path / "names.txt"))
    if lesson in LARGE_SAVEPOINTS:
        shared = SharedResources(shared.templates)
    results = grade_lesson(lesson, plugins=(recorder, resource_names), prove=True, shared=shared)
    assert_full_points(lesson, results)
    assert [result.note for result in results if result.kind != "exercise" and result.note] == []
    assert [
        (result.item, result.name, result.seen)
        for result in results
        if result.kind == "untouched" and result.name in GRADER_FAILURES
    ] == []
    wrong = {result.item: result for result in results if result.kind == "wrong"}
    assert [
        (result.item, result.name, result.seen, result.cells)
        for exercise in LESSONS[lesson].exercises.values()
        for name, answer in exercise.wrong.items()
        # While a security group blocks a database, each card also says which rule is missing.
        if (result := wrong[f"{exercise.id} wrong: {name}"]).explanation.partition(
            " No inbound rule of security group "
        )[0]
        != answer.explanation
    ] == []
    names = set((tmp_path / "names.txt").read_text(encoding="utf-8").splitlines())
    assert names
    assert resource_names.find_undeclared(LESSONS[lesson], names) == set()
    if pytestconfig.option.record:
        recordings.path_of(lesson).write_bytes(lzma.compress((tmp_path / "recording.json").read_bytes()))


@pytest.mark.slow
@pytest.mark.parametrize("lesson", ["00", "05", "13"])
def test_unanswered_lesson_earns_no_points(lesson: str, shared: SharedResources) -> None:
    """The test of the wrong answers also has each unanswered exercise of every lesson fail."""
    results = grade_lesson(lesson, PLACES.notebook_path(lesson), shared=shared)
    assert {result.exercise: (result.points, result.seen) for result in results} == dict.fromkeys(
        LESSONS[lesson].exercises, (0, "Not answered.")
    )


@pytest.mark.containers
@pytest.mark.parametrize("lesson", [pytest.param("00", marks=pytest.mark.extended), "12", "15"])
def test_solutions_pass_on_container_runtime(lesson: str, container_skip_reason: str | None) -> None:
    """Restores and upgrades run the most tools in containers."""
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    assert_full_points(lesson, grade_lesson(lesson, runtime="containers", sandbox="limits"))


@pytest.mark.slow
def test_grading_timeout_leaves_no_process(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with pytest.raises(GradeError, match=r"(?s)not done after.*Output so far.*collected"):
        grade_lesson("05", prove=True, timeout_seconds=20.0)
    # The kernel ends by itself when it finds its parent gone.
    eventually(lambda: not _running(str(tmp_path)), "no process of the grading runs", seconds=120)


def _running(folder: str) -> list[list[str]]:
    commands = [process.info["cmdline"] or [] for process in psutil.process_iter(["cmdline"])]
    return [command for command in commands if folder in " ".join(command)]


@pytest.mark.parametrize("lesson", LESSONS)
def test_mistake_explanations_are_distinct(lesson: str) -> None:
    items = LESSONS[lesson].exercises.values()
    explanations = [wrong.explanation for item in items for wrong in item.wrong.values()]
    assert len(set(explanations)) == len(explanations)
