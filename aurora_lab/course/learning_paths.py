"""The paths through the course that the home page offers, by how much time a learner has."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from aurora_lab.course.places import CatalogEntry


@dataclass(frozen=True, slots=True)
class LearningPath:
    id: str
    """Stored in the progress file, so it never changes."""
    title: str
    outcome: str
    """Completes "You learn to"."""
    lessons: tuple[str, ...]
    """The lessons' numbers, in the order to take them."""
    has_all_lessons: bool = False
    """If true, all other lessons follow, by number."""

    def select(self, catalog: Sequence[CatalogEntry]) -> list[CatalogEntry]:
        """Return the catalog's lessons that are on this path, in the path's order."""
        by_number = {entry.number: entry for entry in catalog}
        numbers = dict.fromkeys([*self.lessons, *(by_number if self.has_all_lessons else ())])
        return [by_number[number] for number in numbers if number in by_number]


LEARNING_PATHS = {
    path.id: path
    for path in (
        LearningPath(
            "half-day",
            "Half a day",
            "create, query and fail over a cluster",
            ("00", "19", "01", "05", "08"),
        ),
        LearningPath(
            "day",
            "A day",
            "also use serverless, and estimate the bill",
            ("00", "19", "01", "03", "05", "06", "08", "09"),
        ),
        LearningPath(
            "four-weeks",
            "Four weeks",
            "also handle backups, upgrades and incidents",
            ("00", "19"),
            has_all_lessons=True,
        ),
    )
}
