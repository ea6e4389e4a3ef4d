"""Keeps a lesson from running while somebody else has a name that it needs, because its cells find things by name."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import Any

from aurora_lab.common.changes import Holding
from aurora_lab.common.home import DEFAULT_REGION, Home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.emulator.client import client

USERS = ("user", "")
"""The owners that stand for the user: `store.USER`, and that of a resource without a record."""


class LessonNames:
    """Calls the region's `savepoints/holdings.py`. Its methods raise RegionError."""

    def __init__(self, home: Home, lesson: Lesson) -> None:
        self._home = home
        self._lesson = lesson
        self.were_free = False
        """Whether the last claim found no name taken."""
        self.own: list[Holding] = []
        """What the lesson had at the last claim."""

    def claim(self) -> list[Holding]:
        """Return the resources of others that have the lesson's names.

        An exercise may be solved in a terminal or the console. So what has appeared since the last claim, under a name
        that an exercise asks for, becomes the lesson's. What was there before this kernel looked never does.
        """
        adopted = self._lesson.asked_names if self.were_free else ()
        holdings = [Holding(*row) for row in self.request("claim", adopted=list(adopted))["holdings"]]
        self.own = [item for item in holdings if item.owner == self._lesson.id]
        taken = [item for item in holdings if item.owner != self._lesson.id]
        self.were_free = not taken
        return taken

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
    text = f"Lesson {lesson.id} now has {list_holdings(given)}. Run its cell again."
    return Card(Status.INFO, "", (("", text),))


def taken_card(lesson: str, taken: Sequence[Holding]) -> Card:
    rows = []
    for owner in sorted({item.owner for item in taken}.difference(USERS)):
        held = list_holdings([item for item in taken if item.owner == owner])
        rows.append((f"Lesson {owner} has", f"{held}."))
        removal = f"`aurora-lab checkpoint {owner}`"
        rows.append(
            ("To go on", f"Finish that lesson, or delete what it has made: run {removal} in a terminal.")
        )
    if made := [item for item in taken if item.owner == USERS[0]]:
        rows.append(("Yours", f"{list_holdings(made)}, which no lesson's cell made."))
    if unknown := [item for item in taken if item.owner == USERS[1]]:
        rows.append(("Possibly yours", f"{list_holdings(unknown)}. The lab has no record of who made that."))
    if users := [*made, *unknown]:
        rows.append(("To go on", "Rename or delete it in a terminal or the console, and try again."))
        names = ", ".join(f'"{name}"' for name in sorted({item.name for item in users}))
        rows.append(
            (
                "If it is this lesson's",
                "Hand it over, and the lesson may change and **delete** it. In a new cell, run "
                f'`from aurora_lab import lab`, and then `lab.hand_over("{lesson}", {names})`',
            )
        )
    return Card(Status.INFO, f"Lesson {lesson} needs a name that is taken. Nothing was changed.", tuple(rows))


def leftovers_card(exercise: str, own: Sequence[Holding]) -> Card:
    text = (
        f"An earlier try of this lesson has left {list_holdings(own)}. To start from scratch, run "
        f'`lab.set_up("{exercise}")`'
    )
    return Card(Status.INFO, "", (("", text),))


def list_holdings(holdings: Sequence[Holding]) -> str:
    return ", ".join(
        f"the {item.noun} `{item.name}`" + ("" if item.region == DEFAULT_REGION else f" in {item.region}")
        for item in holdings
    )
