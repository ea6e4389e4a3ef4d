"""Grades every lesson on a region: solutions pass, and unanswered exercises and known wrong answers fail.

Each notebook is graded once, in a separate pytest process. The tests here inspect the results.
"""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import psutil
import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.grader.forked import SharedResources, sharing
from aurora_lab.grader.grade import NOTEBOOK_TIMEOUT_SECONDS, GradeError, GradeOptions, Result, grade_notebook
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS, skip_without_programs
from support.live.region import eventually
from support.plugins.git_changes import changed_lessons
from support.plugins.terraform_lessons import TIMEOUT_SECONDS, terraform_lessons

PLACES = find_places()
LESSONS = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
SOLVED = {number: PLACES.source_path(number).with_suffix(".ipynb") for number in LESSONS}
SCALE = 50.0
CELL_SECONDS = 90.0
"""Longer than a submission's cell may take: here other tests and their servers share the processors."""
EXERCISES = [(number, exercise) for number, lesson in LESSONS.items() for exercise in lesson.exercises]
CHANGED = changed_lessons() - terraform_lessons()
SOLVED_ALWAYS = CHANGED | {"00"}
"""Lesson 00 is graded in every run, to show that lessons work at all."""
LAST_CORE = "09"
"""Every CI run grades the solutions up to this lesson, and a third of the later lessons."""
LONGEST = "05"

# The first test that needs a grading run waits until the whole notebook has been graded.
pytestmark = pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)

GradeLesson = Callable[[str], dict[str, Result]]
"""Returns a lesson's results by item."""


def ci_marks(what: str, *, unless: bool, **turns: int) -> tuple[pytest.MarkDecorator, ...]:
    """Return the mark that leaves a test to CI, or no marks if `unless` is true."""
    return () if unless else (pytest.mark.ci(what, **turns),)


SOLUTIONS = [
    pytest.param(
        number,
        exercise,
        marks=ci_marks(
            "solutions of lessons", unless=number in SOLVED_ALWAYS, every=1 if number <= LAST_CORE else 3
        ),
    )
    for number, exercise in EXERCISES
]
UNSOLVED = [
    pytest.param(number, exercise, marks=ci_marks("exercises left out in lessons", unless=number in CHANGED))
    for number, exercise in EXERCISES
]
WRONG = [
    pytest.param(number, exercise, name, marks=ci_marks("wrong answers in lessons", unless=number in CHANGED))
    for number, exercise in EXERCISES
    for name in LESSONS[number][exercise].wrong
]


def grading_timeout(number: str) -> float:
    return TIMEOUT_SECONDS if number in terraform_lessons() else NOTEBOOK_TIMEOUT_SECONDS


def cache_results(run: GradeLesson) -> GradeLesson:
    """Grade each lesson once. If that fails, raise the same error in every test of the lesson."""

    @cache
    def result_or_error(number: str) -> dict[str, Result] | GradeError:
        skip_without_programs(number)
        try:
            return run(number)
        except GradeError as error:
            return error

    def cached(number: str) -> dict[str, Result]:
        result = result_or_error(number)
        if isinstance(result, GradeError):
            raise result
        return result

    return cached


@pytest.fixture(scope="session")
def shared_resources() -> Iterator[SharedResources]:
    """Preloaded kernels, regions and AWS CLIs. Grading with wrong answers makes hundreds of calls."""
    with sharing("embedded") as resources:
        yield resources


@pytest.fixture(scope="session")
def grade_solved(request: pytest.FixtureRequest, shared_resources: SharedResources) -> GradeLesson:
    """Grades the solved notebook, and tries unanswered and wrong answers first if a selected test needs them."""
    items = [item for item in request.session.items if isinstance(item, pytest.Function)]
    proved = {item.callspec.params["lesson"] for item in items if item.obj in ANSWERS}
    tried = {item.callspec.params["lesson"] for item in items if item.obj is WRONG_ANSWERS}

    @cache_results
    def prove(number: str) -> dict[str, Result]:
        results = grade_notebook(
            SOLVED[number],
            GradeOptions(
                prove=number in proved,
                try_wrong_answers=number in tried,
                runtime="embedded",
                scale=SCALE,
                cell_timeout_seconds=CELL_SECONDS,
                timeout_seconds=grading_timeout(number),
                shared=shared_resources,
            ),
        )
        return {result.item: result for result in results}

    return prove


@pytest.fixture(scope="session")
def grade_untouched(shared_resources: SharedResources) -> GradeLesson:
    @cache_results
    def grade(number: str) -> dict[str, Result]:
        results = grade_notebook(
            PLACES.notebook_path(number),
            GradeOptions(
                runtime="embedded",
                scale=SCALE,
                cell_timeout_seconds=CELL_SECONDS,
                timeout_seconds=grading_timeout(number),
                shared=shared_resources,
            ),
        )
        return {result.exercise: result for result in results}

    return grade


@pytest.fixture(scope="session")
def grade_on_containers(container_skip_reason: str | None) -> GradeLesson:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")

    @cache_results
    def grade(number: str) -> dict[str, Result]:
        results = grade_notebook(
            SOLVED[number],
            GradeOptions(
                runtime="containers",
                scale=SCALE,
                cell_timeout_seconds=CELL_SECONDS,
                timeout_seconds=grading_timeout(number),
            ),
        )
        return {result.exercise: result for result in results}

    return grade


@pytest.mark.parametrize(("lesson", "exercise"), SOLUTIONS)
def test_solution_passes_with_full_points(grade_solved: GradeLesson, lesson: str, exercise: str) -> None:
    definition = LESSONS[lesson][exercise]
    result = grade_solved(lesson)[f"{exercise} {definition.title}"]
    assert (result.passed, result.seen, result.cells) == (True, result.seen, ())
    assert result.points == definition.points


@pytest.mark.parametrize(("lesson", "exercise", "wrong"), WRONG)
def test_wrong_answer_fails_with_its_own_mistake(
    grade_solved: GradeLesson, lesson: str, exercise: str, wrong: str
) -> None:
    result = grade_solved(lesson)[f"{exercise} wrong: {wrong}"]
    assert (result.passed, result.name, result.points) == (False, wrong, 0)
    # While a security group blocks a database, each card also says which rule is missing.
    explanation = result.explanation.partition(" No inbound rule of security group ")[0]
    assert explanation == LESSONS[lesson][exercise].wrong[wrong].explanation


@pytest.mark.parametrize(("lesson", "exercise"), UNSOLVED)
def test_exercise_is_not_solved_by_earlier_solutions(
    grade_solved: GradeLesson, lesson: str, exercise: str
) -> None:
    result = grade_solved(lesson)[f"{exercise} untouched"]
    assert (result.passed, result.points) == (False, 0)
    assert result.name not in ("check-broke", "region-gone", "too-slow", "too-loud", "kernel-died")


WRONG_ANSWERS = test_wrong_answer_fails_with_its_own_mistake
ANSWERS = (WRONG_ANSWERS, test_exercise_is_not_solved_by_earlier_solutions)


@pytest.mark.ci("whole lessons that nobody has answered")
@pytest.mark.parametrize(("lesson", "exercise"), EXERCISES)
def test_unanswered_lesson_earns_no_points(grade_untouched: GradeLesson, lesson: str, exercise: str) -> None:
    result = grade_untouched(lesson)[exercise]
    assert (result.passed, result.points, result.seen) == (False, 0, "Not answered.")


@pytest.mark.containers
@pytest.mark.parametrize("lesson", LESSONS)
def test_solutions_pass_on_container_runtime(grade_on_containers: GradeLesson, lesson: str) -> None:
    results = grade_on_containers(lesson).values()
    failed = [(item.exercise, item.name, item.seen, item.cells) for item in results if not item.passed]
    assert failed == []
    assert len(results) == len(LESSONS[lesson].exercises)


@pytest.mark.ci("long scenes")
def test_grading_timeout_leaves_no_process(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with pytest.raises(GradeError, match=r"(?s)not done after.*session starts"):
        grade_notebook(
            SOLVED[LONGEST], GradeOptions(prove=True, runtime="embedded", scale=SCALE, timeout_seconds=20.0)
        )
    # The kernel ends by itself when it finds its parent gone.
    eventually(lambda: not _running(str(tmp_path)), "no process of the grading runs", seconds=120)


def _running(folder: str) -> list[list[str]]:
    commands = [process.info["cmdline"] or [] for process in psutil.process_iter(["cmdline"])]
    return [command for command in commands if folder in " ".join(command)]


@pytest.mark.parametrize("lesson", LESSONS)
def test_mistake_explanations_are_distinct_and_at_least_eight_words(lesson: str) -> None:
    items = LESSONS[lesson].exercises.values()
    explanations = [wrong.explanation for item in items for wrong in item.wrong.values()]
    assert len(set(explanations)) == len(explanations)
    assert all(len(text.split()) >= 8 for text in explanations)
