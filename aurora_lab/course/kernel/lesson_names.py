"""Blocks a lesson while another owner's resource has a name that it needs, because cells find resources by name."""

import re
from collections.abc import Collection, Sequence
from typing import Any

from aurora_lab.common.changes import Holding
from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card, Status, notice
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.kernel.resource_phrases import list_resources
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.course.records.run_journal import read_journal, write_journal
from aurora_lab.emulator.client import client

USERS = ("user", "")
"""The owner values that mean the user: `store.USER`, and "" for a resource without an author record."""


class LessonNames:
    """Calls the region's `savepoints/holdings.py`. Its methods raise RegionError."""

    def __init__(self, home: Home, lesson: Lesson) -> None:
        self._home = home
        self._lesson = lesson
        self.taken: list[Holding] | None = None
        """The result of the last claim, if there was one."""
        self.own: list[Holding] = []
        """What the lesson had at the last claim."""
        self.adopted: list[Holding] = []
        """Adopted resources that the learner hasn't been told about yet."""

    def claim(self, adoptable: Sequence[str] = ()) -> list[Holding]:
        """Return other owners' resources whose names the lesson needs.

        An exercise may be solved in a terminal or the console, so the lesson adopts resources with an `adoptable` name
        that have appeared since the last claim. It never adopts one that existed before this kernel's first claim.
        """
        response = self.request("claim", adopted=list(adoptable) if self.taken == [] else [])
        holdings = [Holding(*row) for row in response["holdings"]]
        self.adopted += [Holding(*row) for row in response.get("adopted", ())]
        self.own = [item for item in holdings if item.owner == self._lesson.id]
        self.taken = [item for item in holdings if item.owner != self._lesson.id]
        return self.taken

    def request(self, action: str, timeout: float = 60.0, **options: Any) -> Any:
        names = [*self._lesson.given_names, *self._lesson.asked_names]
        body = {"action": action, "lesson": self._lesson.id, "names": names, **options}
        return client.call_lab_api(self._home, "savepoints", body, timeout)


def hand_over(home: Home, paths: CoursePaths, number: str, names: Collection[str]) -> Card:
    """Raises CourseError and RegionError."""
    if not re.fullmatch(r"[0-9]{1,2}", str(number)) or not names:
        raise CourseError('Give a lesson and the names of resources, as in `lab.hand_over("05", "library")`.')
    lesson = load_lesson(paths.checks_path(str(number).zfill(2)))
    response = LessonNames(home, lesson).request("hand-over", resources=list(map(str, names)))
    if not (given := [Holding(*row) for row in response["holdings"]]):
        raise CourseError(
            "Nothing of yours has such a name. An instance or an endpoint goes with its cluster, so name that."
        )
    if any(not run.exercise for run in read_journal(home, lesson.id)):  # The lesson was run to its end.
        write_journal(home, lesson.id, [])
    return notice(f"Lesson {lesson.id} now has {list_resources(given)}. Run its cell again.")


def adopted_card(lesson: str, adopted: Sequence[Holding]) -> Card:
    return notice(
        f"Lesson {lesson} has taken over {list_resources(adopted)}, because an exercise asks for that. "
        "The lesson may change or delete whatever it takes over."
    )


def taken_card(lesson: str, taken: Sequence[Holding]) -> Card:
    rows = []
    for owner in sorted({item.owner for item in taken}.difference(USERS)):
        held = list_resources([item for item in taken if item.owner == owner])
        rows.append((f"Lesson {owner} has", f"{held}."))
        removal = f"`aurora-lab checkpoint {owner}`"
        rows.append(
            ("To go on", f"Finish that lesson, or delete what it has made: run {removal} in a terminal.")
        )
    users = [item for item in taken if item.owner in USERS]
    if made := [item for item in users if item.owner]:
        rows.append(("Yours", f"{list_resources(made)}, which you created outside the lessons."))
    if unknown := [item for item in users if not item.owner]:
        rows.append(("Unknown", f"The lab has no record of who made {list_resources(unknown)}."))
    if names := ", ".join(sorted({f'"{item.name}"' for item in users if not item.is_part})):
        call = f'from aurora_lab import lab; lab.hand_over("{lesson}", {names})'
        text = f"Run `{call}` in a new cell. The lesson may then change and delete it."
        rows.append(("If you made it for this lesson", text))
    if users:
        text = "Rename or delete it in the console or a terminal. Renaming keeps the data."
        rows.append(("If it is your own work", text))
    return Card(Status.INFO, f"Lesson {lesson} needs a name that is taken. Nothing was changed.", tuple(rows))


def leftovers_card(exercise: str, own: Sequence[Holding]) -> Card:
    text = (
        f"An earlier try of this lesson has left {list_resources(own)}. To start from scratch, run "
        f'`lab.set_up("{exercise}")`'
    )
    return notice(text)
