"""What reports need to know of the course's lessons: their extras, and their names."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from aurora_lab.course.places import CatalogEntry, CourseError, find_places, read_catalog

NUMBERED = re.compile(r"(?<![a-z])(?:lesson|lektion)[ _-]*(\d\d?)(?!\d)")
"""A bare number doesn't count: `05.ipynb` and `05_ann.ipynb` may be the fifth learner's."""


def extras_of(lesson: str) -> frozenset[str]:
    """The ids of a lesson's optional exercises."""
    entry = _catalog().get(lesson)
    return entry.optional_exercises if entry else frozenset()


def breakdown(lesson: str, earned: Mapping[str, float], worth: Mapping[str, int]) -> str:
    """As ` (core: 7 of 7, extras: 0 of 2)`, to follow a total; empty if there are no extras among `worth`."""
    extras = extras_of(lesson) & worth.keys()
    parts = [
        f"{label}: {sum(earned.get(name, 0) for name in names):g} of {sum(worth[name] for name in names)}"
        for label, names in (("core", worth.keys() - extras), ("extras", extras))
    ]
    return f" ({', '.join(parts)})" if extras else ""


def name_mismatch(path: str, lesson: str) -> str:
    """A sentence if a file of this lesson, or else its folder, is named for another one."""
    catalog = _catalog()
    if lesson not in catalog:
        return ""
    *folders, file = Path(path.lower()).parts or [""]
    for what, name in (("name", file), *(("folder", folder) for folder in reversed(folders[-2:]))):
        named = {number for number, entry in catalog.items() if _is_in(entry, name)}
        named = named or {number.zfill(2) for number in NUMBERED.findall(name)}
        if named := named & catalog.keys():
            sentence = f"Its {what} says lesson {min(named)}, but it contains lesson {lesson}, and was graded as that."
            return "" if lesson in named else sentence
    return ""


def _is_in(entry: CatalogEntry, name: str) -> bool:
    """Whether a name has the lesson's number and the first word of its own name, as `05_hands` or `05 hands`."""
    number, word, *_ = entry.path.stem.split("_")
    return bool(re.search(rf"(?<!\d){number}[\W_]+{word}(?![a-z])", name))


def _catalog() -> Mapping[str, CatalogEntry]:
    try:
        return _read(find_places().lessons)
    except CourseError:
        return {}


@cache
def _read(lessons: Path) -> Mapping[str, CatalogEntry]:
    return {entry.number: entry for entry in read_catalog(lessons)}
