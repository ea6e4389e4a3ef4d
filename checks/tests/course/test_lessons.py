"""Every lesson, proved on a region: solutions pass, the untouched lesson fails, wrong answers fail as themselves.

Each notebook is run through nbval, in a pytest of its own; the tests here look at what came of it.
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
from aurora_lab.grader.grade import GradeError, GradeOptions, Result, grade_notebook
from support.course.lesson_sources import skip_without_mysql
from support.live.region import eventually
from support.plugins.git_changes import changed_lessons

PLACES = find_places()
LESSONS = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
SOLVED = {number: PLACES.source_path(number).with_suffix(".ipynb") for number in LESSONS}
SCALE = 50.0
CELL_SECONDS = 90.0
"""Longer than a submission's cell may take: here other tests and their servers share the processors."""
EXERCISES = [(number, exercise) for number, lesson in LESSONS.items() for exercise in lesson.exercises]
CHANGED = changed_lessons()
SOLVED_ALWAYS = CHANGED | {"00"}
"""The first lesson shows in any run that lessons work."""
LAST_CORE = "09"
"""Up to this lesson, every run of CI proves the solutions; of the later lessons, it proves a third."""


def left_to_ci(what: str, *, unless: bool, **turns: int) -> tuple[pytest.MarkDecorator, ...]:
    """The marks of a proof that an ordinary run makes only of some lessons."""
    return () if unless else (pytest.mark.ci(what, **turns),)


SOLUTIONS = [
    pytest.param(
        number,
        exercise,
        marks=left_to_ci(
            "solutions of lessons", unless=number in SOLVED_ALWAYS, every=1 if number <= LAST_CORE else 3
        ),
    )
    for number, exercise in EXERCISES
]
UNSOLVED = [
    pytest.param(
        number, exercise, marks=left_to_ci("exercises left out in lessons", unless=number in CHANGED)
    )
    for number, exercise in EXERCISES
]
WRONG = [
    pytest.param(
        number, exercise, name, marks=left_to_ci("wrong answers in lessons", unless=number in CHANGED)
    )
    for number, exercise in EXERCISES
    for name in LESSONS[number][exercise].wrong
]
LONGEST = "05"

# The first test of a kind waits for the whole notebook.
pytestmark = pytest.mark.timeout(900)


Proof = Callable[[str], dict[str, Result]]
"""What came of a lesson's notebook, by item."""


def once(run: Proof) -> Proof:
    """Run each notebook once; where that failed, it has failed for every test that looks at it."""

    @cache
    def ended(number: str) -> dict[str, Result] | GradeError:
        skip_without_mysql(number)
        try:
            return run(number)
        except GradeError as error:
            return error

    def found(number: str) -> dict[str, Result]:
        result = ended(number)
        if isinstance(result, GradeError):
            raise result
        return result

    return found


@pytest.fixture(scope="session")
def loaded() -> Iterator[SharedResources]:
    """Kernels, regions and AWS CLIs that start quickly: a proof has hundreds of calls."""
    with sharing("embedded") as found:
        yield found


@pytest.fixture(scope="session")
def proof(request: pytest.FixtureRequest, loaded: SharedResources) -> Proof:
    """The solved notebook; before each solution the untouched and every wrong answer, if a test asks for them."""
    items = [item for item in request.session.items if isinstance(item, pytest.Function)]
    proved = {item.callspec.params["lesson"] for item in items if item.obj in ANSWERS}
    tried = {item.callspec.params["lesson"] for item in items if item.obj is WRONG_ANSWERS}

    @once
    def prove(number: str) -> dict[str, Result]:
        found = grade_notebook(
            SOLVED[number],
            GradeOptions(
                prove=number in proved,
                try_wrong_answers=number in tried,
                runtime="embedded",
                scale=SCALE,
                cell_timeout_seconds=CELL_SECONDS,
                shared=loaded,
            ),
        )
        return {result.item: result for result in found}

    return prove


@pytest.fixture(scope="session")
def untouched(loaded: SharedResources) -> Proof:
    @once
    def try_it(number: str) -> dict[str, Result]:
        found = grade_notebook(
            PLACES.notebook_path(number),
            GradeOptions(runtime="embedded", scale=SCALE, cell_timeout_seconds=CELL_SECONDS, shared=loaded),
        )
        return {result.exercise: result for result in found}

    return try_it


@pytest.fixture(scope="session")
def on_containers(container_skip_reason: str | None) -> Proof:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")

    @once
    def try_it(number: str) -> dict[str, Result]:
        found = grade_notebook(
            SOLVED[number], GradeOptions(runtime="containers", scale=SCALE, cell_timeout_seconds=CELL_SECONDS)
        )
        return {result.exercise: result for result in found}

    return try_it


@pytest.mark.parametrize(("lesson", "exercise"), SOLUTIONS)
def test_the_solution_passes(proof: Proof, lesson: str, exercise: str) -> None:
    about = LESSONS[lesson][exercise]
    result = proof(lesson)[f"{exercise} {about.title}"]
    assert (result.passed, result.seen, result.cells) == (True, result.seen, ())
    assert result.points == about.points


@pytest.mark.parametrize(("lesson", "exercise", "wrong"), WRONG)
def test_a_wrong_answer_fails_with_its_own_mistake(
    proof: Proof, lesson: str, exercise: str, wrong: str
) -> None:
    result = proof(lesson)[f"{exercise} wrong: {wrong}"]
    assert (result.passed, result.name, result.points) == (False, wrong, 0)
    assert result.explanation == LESSONS[lesson][exercise].wrong[wrong].explanation


@pytest.mark.parametrize(("lesson", "exercise"), UNSOLVED)
def test_an_exercise_is_not_solved_by_those_before_it(proof: Proof, lesson: str, exercise: str) -> None:
    result = proof(lesson)[f"{exercise} untouched"]
    assert (result.passed, result.points) == (False, 0)
    assert result.name not in ("check-broke", "region-gone", "too-slow", "too-loud", "kernel-died")


WRONG_ANSWERS = test_a_wrong_answer_fails_with_its_own_mistake
ANSWERS = (WRONG_ANSWERS, test_an_exercise_is_not_solved_by_those_before_it)


@pytest.mark.ci("whole lessons that nobody has answered")
@pytest.mark.parametrize(("lesson", "exercise"), EXERCISES)
def test_the_untouched_lesson_fails(untouched: Proof, lesson: str, exercise: str) -> None:
    result = untouched(lesson)[exercise]
    assert (result.passed, result.points, result.seen) == (False, 0, "Not answered.")


@pytest.mark.containers
@pytest.mark.parametrize("lesson", LESSONS)
def test_the_solutions_pass_on_containers_too(on_containers: Proof, lesson: str) -> None:
    found = on_containers(lesson).values()
    failed = [(item.exercise, item.name, item.seen, item.cells) for item in found if not item.passed]
    assert failed == []
    assert len(found) == len(LESSONS[lesson].exercises)


@pytest.mark.ci("long scenes")
def test_grading_that_takes_too_long_leaves_nothing_running(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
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
def test_every_mistake_is_explained_in_its_own_words(lesson: str) -> None:
    items = LESSONS[lesson].exercises.values()
    told = [wrong.explanation for item in items for wrong in item.wrong.values()]
    assert len(set(told)) == len(told)
    assert all(len(words.split()) >= 8 for words in told)
