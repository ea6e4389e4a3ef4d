"""Runs every check on what it saw in a real region: for the solution, for no answer, and for each wrong answer."""

import pytest

from aurora_lab.course.checking import verdicts
from aurora_lab.course.exercises import Exercise, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.grader.items import UNTOUCHED
from support.course import recordings
from support.course.replay import assert_card_is_complete, replay

PLACES = find_places()
EXERCISES = [
    exercise
    for number in PLACES.lesson_numbers()
    for exercise in load_lesson(PLACES.checks_path(number)).exercises.values()
]
each_exercise = pytest.mark.parametrize("exercise", EXERCISES, ids=lambda exercise: exercise.id)


@each_exercise
def test_solution_passes(exercise: Exercise, assert_expected) -> None:
    verdict = replay(exercise, recordings.load_case(exercise.id, recordings.SOLUTION))
    assert verdict.passed, verdict
    assert_card_is_complete(verdict)
    assert_expected(verdict.seen)


@each_exercise
def test_unanswered_exercise_fails(exercise: Exercise) -> None:
    verdict = replay(exercise, recordings.load_case(exercise.id, UNTOUCHED))
    assert not verdict.passed, verdict
    assert verdict.name != verdicts.CHECK_CRASHED, verdict


@pytest.mark.parametrize(
    ("exercise", "mistake"),
    [
        pytest.param(exercise, mistake, id=f"{exercise.id}-{mistake}")
        for exercise in EXERCISES
        for mistake in exercise.wrong
    ],
)
def test_wrong_answer_fails_with_its_own_mistake(exercise: Exercise, mistake: str, assert_expected) -> None:
    case = recordings.load_case(exercise.id, mistake)
    if case.source != recordings.digest(exercise.wrong[mistake].source):
        recordings.fail_as_outdated(exercise.lesson, "This wrong answer has changed since it was recorded.")
    verdict = replay(exercise, case)
    assert (verdict.passed, verdict.name) == (False, mistake), verdict
    assert_card_is_complete(verdict)
    assert_expected(verdict.seen)
