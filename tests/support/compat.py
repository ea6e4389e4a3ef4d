"""Helpers for the tests of `aurora_lab.compat`."""

from __future__ import annotations

from functools import cache

from aurora_lab.course.exercises import Exercise, Lesson, load_lesson
from aurora_lab.course.places import find_places


@cache
def _load_lesson(number: str) -> Lesson:
    return load_lesson(find_places().checks_path(number))


def load_exercise(exercise_id: str) -> Exercise:
    return _load_lesson(exercise_id.partition(".")[0])[exercise_id]
