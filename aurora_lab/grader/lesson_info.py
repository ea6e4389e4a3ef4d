"""Looks up a lesson's title, points and extra exercises, and detects files that are named after another lesson."""

import os
import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from aurora_lab.course.exercises import Exercise, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.course.places import COURSE_ENV_VAR, CatalogEntry, CourseError, find_places, read_catalog
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, SHIFT_TITLE

SHIFT_POINTS = 5
"""One for each incident. A shift has no checks that would tell its maximum."""
LESSON_NUMBER_PATTERN = re.compile(r"(?<![a-z])(?:lesson|lektion)[ _-]*(\d\d?)(?!\d)")
"""Matches `lesson 5` and the like, but no bare number: `05.ipynb` or `05_ann.ipynb` may be the fifth learner's."""


def read_core(lesson: Notebook) -> tuple[str, ...]:
    """Return the exercises of an edition that aren't optional."""
    extras = notebooks.lesson_metadata(lesson).get("extras", ())
    marks = map(notebooks.cell_mark, lesson.cells)
    return tuple(
        mark["exercise"] for mark in marks if mark.get("role") == "check" and mark["exercise"] not in extras
    )


def extra_exercise_ids(lesson: str) -> frozenset[str]:
    """Return the ids of a lesson's optional exercises."""
    entry = lessons_by_number().get(lesson)
    return entry.optional_exercises if entry else frozenset()


def lesson_titles() -> dict[str, str]:
    titles = {number: entry.title for number, entry in lessons_by_number().items()}
    return titles | {SHIFT_LESSON_NUMBER: SHIFT_TITLE}


@cache
def max_points_by_exercise(lesson: str) -> Mapping[str, int]:
    """Return the maximum points of each exercise, or {} for an unknown lesson. Raise CheckLoadError."""
    return {name: exercise.points for name, exercise in load_exercises(lesson).items()}


def load_exercises(lesson: str) -> Mapping[str, Exercise]:
    """Return the exercises of a lesson's checks, or {} for an unknown lesson. Raise CheckLoadError."""
    try:
        file = find_places().checks_path(lesson)
    except CourseError:
        return {}
    return load_lesson(file).exercises


def describe_name_mismatch(path: str, lesson: str) -> str:
    """Return a warning if the file, or else its folder, is named after another lesson. Otherwise return ""."""
    catalog = lessons_by_number()
    if lesson not in catalog:
        return ""
    *folders, file = Path(path.lower()).parts or [""]
    for kind, name in (("name", file), *(("folder", folder) for folder in reversed(folders[-2:]))):
        named_lessons = {number for number, entry in catalog.items() if _is_named_after(entry, name)}
        named_lessons = named_lessons or {number.zfill(2) for number in LESSON_NUMBER_PATTERN.findall(name)}
        if named_lessons := named_lessons & catalog.keys():
            warning = (
                f"Its {kind} suggests lesson {min(named_lessons)}, but it contains lesson {lesson}, so it was "
                f"graded as lesson {lesson}."
            )
            return "" if lesson in named_lessons else warning
    return ""


def _is_named_after(entry: CatalogEntry, name: str) -> bool:
    """Return whether `name` has the lesson's number and first word, as in `05_hands` or `05 hands`."""
    number, word, *_ = entry.path.stem.split("_")
    return bool(re.search(rf"(?<!\d){number}[\W_]+{word}(?![a-z])", name))


def lessons_by_number() -> Mapping[str, CatalogEntry]:
    return _load_catalog(os.environ.get(COURSE_ENV_VAR))


@cache
def _load_catalog(_course_variable: str | None) -> Mapping[str, CatalogEntry]:
    try:
        return {entry.number: entry for entry in read_catalog(find_places().lessons)}
    except CourseError:
        return {}
