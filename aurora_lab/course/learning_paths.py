"""The paths through the course that the home page offers, by how much time a learner has."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from aurora_lab.course.places import Catalog, CatalogEntry

ALTERNATIVE_LESSONS = {"05": "19"}
"""On a short path, the hands-on lesson can be taken with psql or in the console."""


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
    """If true, the path is the whole course, by number."""

    continues_with: str = ""
    """The id of the path to offer at this one's end."""
    highlights: tuple[str, ...] = ()
    """The exercises whose results the page at its end shows."""

    def select(self, catalog: Catalog, solved: Collection[str] = ()) -> list[CatalogEntry]:
        """Return this path's lessons in order. Of two alternatives, take the one that the learner is further in."""
        if self.has_all_lessons:
            return list(catalog)
        by_number = {entry.number: entry for entry in catalog}

        def progress(entry: CatalogEntry) -> tuple[bool, int]:
            return not entry.unsolved_required(solved), sum(name in solved for name in entry.exercises)

        steps = (
            [by_number[choice] for choice in (number, ALTERNATIVE_LESSONS.get(number)) if choice in by_number]
            for number in self.lessons
        )
        return [max(choices, key=progress) for choices in steps if choices]


FIRST_PATH = LearningPath(
    "half-day",
    "Half a day",
    "choose between Aurora and RDS, build a cluster, and make a program survive a failover",
    ("00", "01", "02", "03", "05"),
    continues_with="day",
    highlights=("01.1", "01.4", "02.4", "02.6", "03.8", "05.11", "19.8"),
)
LEARNING_PATHS = {
    path.id: path
    for path in (
        FIRST_PATH,
        LearningPath(
            "day",
            "A day",
            "also use Serverless v2 and auto scaling, shorten a failover, and estimate the bill",
            (*FIRST_PATH.lessons, "06", "07", "08", "09"),
            continues_with="four-weeks",
            highlights=(*FIRST_PATH.highlights, "06.10", "07.5", "08.2", "09.6"),
        ),
        LearningPath(
            "four-weeks",
            "Four weeks",
            "also handle backups, upgrades and incidents",
            (),
            has_all_lessons=True,
        ),
    )
}
