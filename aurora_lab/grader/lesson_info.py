"""Looks up a lesson's extra exercises, and detects files that are named after another lesson."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from aurora_lab.course.places import CatalogEntry, CourseError, find_places, read_catalog

LESSON_NUMBER_PATTERN = re.compile(r"(?<![a-z])(?:lesson|lektion)[ _-]*(\d\d?)(?!\d)")
"""Matches `lesson 5` and the like, but no bare number: `05.ipynb` or `05_ann.ipynb` may be the fifth learner's."""


def extra_exercise_ids(lesson: str) -> frozenset[str]:
    """Return the ids of a lesson's optional exercises."""
    entry = _lessons_by_number().get(lesson)
    return entry.optional_exercises if entry else frozenset()


def format_points_breakdown(lesson: str, earned: Mapping[str, float], max_points: Mapping[str, int]) -> str:
    """Return a suffix such as ` (core: 7 of 7, extras: 0 of 2)`, or "" if `max_points` has no extras."""
    extras = extra_exercise_ids(lesson) & max_points.keys()
    parts = [
        f"{label}: {sum(earned.get(name, 0) for name in names):g} of {sum(max_points[name] for name in names)}"
        for label, names in (("core", max_points.keys() - extras), ("extras", extras))
    ]
    return f" ({', '.join(parts)})" if extras else ""


def describe_name_mismatch(path: str, lesson: str) -> str:
    """Return a warning if the file, or else its folder, is named after another lesson. Otherwise return ""."""
    catalog = _lessons_by_number()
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


def _lessons_by_number() -> Mapping[str, CatalogEntry]:
    try:
        return _load_catalog(find_places().lessons)
    except CourseError:
        return {}


@cache
def _load_catalog(lessons_folder: Path) -> Mapping[str, CatalogEntry]:
    return {entry.number: entry for entry in read_catalog(lessons_folder)}
