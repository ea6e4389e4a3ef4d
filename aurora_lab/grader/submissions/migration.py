"""Converts what earlier releases stored in a report folder, as it is opened. The next save writes the current form."""

import json
from collections.abc import Collection
from pathlib import Path

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.checking.verdicts import CHECK_CRASHED, REGION_GONE, TOO_SLOW
from aurora_lab.grader.counting import ALL, resolve_count

INHERITED = "inherited"
"""The count of a folder that had no assignments. Every exercise counts, and `--pass` takes a percentage of the core."""
INHERITED_NOTE = (
    "Every exercise counts, optional ones included, because this report folder is from an earlier release."
)
WITHDRAWN_NOTE = "no longer has a grade, because an earlier release counted a crashed check as 0 points."
MAXIMA_FILE = "maxima.json"
ENVIRONMENT_DEPENDENT_VERDICTS = (REGION_GONE, "database-refused")
"""The teacher's own environment variables, such as PGOPTIONS, could cause these."""


def migrate_submission(stored: Document) -> Document:
    """Convert an item of `grades.json`. The fields that it still lacks have defaults."""
    for result in stored["exercises"]:
        # A check was stopped after one second, however busy the machine was.
        result.setdefault("in_doubt", result["name"] == TOO_SLOW)
        if "error" not in result:  # A crashed check was stored as 0 points.
            result["error"] = result["seen"] if result["name"] == CHECK_CRASHED else ""
            result["in_doubt"] |= result["name"] in ENVIRONMENT_DEPENDENT_VERDICTS
    # The platform was only the start of the feedback's path.
    return {"platform": stored.get("feedback", "").partition("/")[0], "earlier": [], **stored}


def find_inherited_lessons(grades: list[Document]) -> set[str]:
    """Return the lessons that ca812e08 or an earlier release graded. Those stored no assignments."""
    return {item["lesson"] for item in grades if "counted" not in item} - {""}


def inherit_assignments(maxima_file: Path, lessons: Collection[str]) -> Document:
    """Return version 1 of `assignments.json` for such a folder, which had `--out-of` in a file of its own."""
    maxima = json.loads(maxima_file.read_bytes()) if maxima_file.exists() else {}
    assignments: list[Document] = [
        {
            "lesson": lesson,
            "count": INHERITED,
            "counted": resolve_count(ALL, lesson),
            "out_of": float(maxima[lesson]) if lesson in maxima else None,
            "marks": {},
        }
        for lesson in {*lessons, *maxima}
    ]
    return {"version": 1, "default_count": INHERITED, "assignments": assignments}


def migrate_assignments(stored: Document) -> Document:
    """Version 1 accepted ambiguous adjustments, and its folders keep the marks that those gave."""
    return {"accepts_unclear_rows": True, **stored}
