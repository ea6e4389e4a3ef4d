"""The paths through the course that the home page offers, by how much time a learner has."""

from collections.abc import Collection
from dataclasses import dataclass

from aurora_lab.course.places import Catalog, CatalogEntry

ALTERNATIVE_LESSONS = {"05": "19"}
"""On a short path, the hands-on lesson can be taken with psql or in the console."""


@dataclass(frozen=True, slots=True)
class Figure:
    """A number that the learner has measured, and that an exercise's check has read from `variable`."""

    exercise: str
    variable: str
    format: str
    caption: str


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
    skills: tuple[str, ...] = ()
    """The skills that the path's closing page lists. Each completes the sentence "You can now"."""
    figures: tuple[Figure, ...] = ()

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
    skills=(
        "explain why Aurora keeps your data when an instance fails",
        "choose between Aurora and RDS for an application",
        "build a cluster, and pick the right endpoint for each query",
        "write a program that survives a failover, and stores each order once",
    ),
    figures=(
        Figure("01.1", "wait", "{:.1f} s", "of downtime when you crashed an instance in the lab"),
        Figure("02.4", "rds_lost", "{:.0f}", "orders lost by promoting the RDS replica"),
        Figure("02.4", "aurora_lost", "{:.0f}", "orders lost by Aurora in the same outage"),
    ),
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
            skills=(
                "choose between Aurora and RDS, and between serverless and provisioned instances",
                "add readers automatically, and get your connections to use them",
                "shorten a failover, and make a program survive it",
                "estimate a cluster's bill",
            ),
            figures=(
                *FIRST_PATH.figures[:1],
                Figure(
                    "06.10",
                    "serverless",
                    "${:,.0f}",
                    "a month for the load that you priced, on Serverless v2",
                ),
                Figure(
                    "06.10", "provisioned", "${:,.0f}", "a month for the same load, on provisioned instances"
                ),
            ),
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
