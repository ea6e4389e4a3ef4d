"""What a night has come to, in a file of the region's folder: it's there even if the cluster is gone.

It's written every minute, so that a teacher sees a class's nights while they last.
"""

from __future__ import annotations

import json
import math
import re
import secrets
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from aurora_lab.course.shift.incidents import CAUSES, KNOWN
from aurora_lab.course.shift.shop import CLUSTER, DATABASE, PROGRAMS
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.testing.cluster import Login, ProgramCluster

NUMBER, TITLE = "99", "A night on call"
"""Where lessons have a number and a title, as in gradebooks."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """How one incident went."""

    name: str
    program: str
    """The one behind it."""
    began: float
    """Seconds since the night began."""
    lasted: float
    fixed: bool
    answer: list[str] = field(default_factory=list)
    """The program and the cause that were named last."""
    harmed: list[str] = field(default_factory=list)
    earned: int = 0
    expected: int = 0
    extra: int = 0
    """What a colleague costs who has to fix it."""

    @property
    def cost(self) -> int:
        """In dollars: the income that was lost, and the colleague."""
        return max(0, self.expected - self.earned) + self.extra

    @property
    def is_named(self) -> bool:
        return self.answer == [self.program, KNOWN[self.name].cause]

    @property
    def is_missed(self) -> bool:
        """Whether it would have earned no point."""
        return not (self.fixed and self.is_named) or bool(self.harmed)


@dataclass(frozen=True, slots=True)
class Night:
    seed: int
    minutes: float
    day: str
    planned: int
    """How many incidents it has if nobody cuts it short."""
    outcomes: list[Outcome]
    earned: int = 0
    expected: int = 0
    income: list[list[int]] = field(default_factory=list)
    """What each minute has brought, and what it could have brought. Nights of earlier releases have none."""
    step: float = 60.0
    """How long a minute is, in seconds: a short night has more of them."""
    closed: str = ""
    """Why nobody could sell any more: `the cluster pizzeria was deleted`. Empty if that never happened."""
    again: list[str] = field(default_factory=list)
    """The names of its incidents, if it has only those that were missed before."""

    def missed(self) -> list[str]:
        """The names of the incidents to try again. One that was missed before stays so until it goes well."""
        met = {each.name: each.is_missed for each in self.outcomes}
        return [name for name in self.again or met if met.get(name, True)]


def keep(home: Home, night: Night) -> None:
    """Store how the night has gone so far."""
    path = _file(home)
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_suffix(f".{secrets.token_hex(4)}")
    temporary.write_text(json.dumps(asdict(night)))
    temporary.replace(path)


def lately(home: Home, seconds: float = math.inf) -> Night | None:
    """The last night in a region, which needn't run. None if there was none in so many seconds."""
    path = _file(home)
    try:
        return night_in(path.read_text()) if time.time() - path.stat().st_mtime < seconds else None
    except (OSError, ValueError, TypeError, KeyError):
        return None


def _file(home: Home) -> Path:
    return home.folder / "course" / "night.json"


def night_in(text: str) -> Night:
    """A night as it was stored. Raises ValueError, TypeError, KeyError."""
    stored = json.loads(text)
    # A class's page adds these up, and the file is a learner's.
    income = [[int(came), int(expected)] for came, expected in stored.get("income", ())]
    numbers = {name: int(stored[name]) for name in ("planned", "earned", "expected")}
    outcomes = [Outcome(**each) for each in stored["outcomes"]]
    if unknown := {*(each.name for each in outcomes), *stored.get("again", ())} - KNOWN.keys():
        raise ValueError(f"there are no such incidents: {unknown}")
    return Night(**{**stored, **numbers, "income": income, "outcomes": outcomes})


# Finds the last night on call of a region, also one of an earlier release.

NONE = "There's no shift to remember: none has got as far as the first call."


def last_night(home: Home) -> Night:
    """The last one. Raises RegionError if there was none."""
    try:
        return lately(home) or _of_earlier_release(ProgramCluster(home, CLUSTER, Login("", "", DATABASE)))
    except LookupError as error:
        raise RegionError(NONE) from error


def _of_earlier_release(cluster: ProgramCluster) -> Night:
    """A night from when the cluster's own database remembered it. Raises LookupError, RegionError."""
    writer = cluster.roles()[0]
    if cluster.administrate(writer, "select to_regclass('on_call.records') is null") == [[True]]:
        raise LookupError(CLUSTER)
    query = "select record::text from on_call.records order by at desc limit 1"
    return night_in(cluster.administrate(writer, query)[0][0])


# A night's income, minute by minute, as text.

LEVELS = "▁▂▃▄▅▆▇█"
NOTHING = "·"


def marks(income: Sequence[Sequence[int]]) -> str:
    """A mark for each minute: the higher, the more of what could have come in did. A dot where nothing did."""
    return "".join(
        LEVELS[min(len(LEVELS) - 1, came * len(LEVELS) // max(1, expected))] if came else NOTHING
        for came, expected in income
    )


# What somebody on call says about an incident: a program, and a word for what is wrong with it.


@dataclass(frozen=True, slots=True)
class Answer:
    program: str
    cause: str


def heard(line: str) -> Answer | None:
    """The program and the cause that a line names, with any other words around them. None unless it's one of each."""
    words = {_singular(word) for word in re.findall(r"[a-z]+", line.lower())}
    programs = [each for each in PROGRAMS if _singular(each) in words]
    causes = [each for each in CAUSES if _singular(each) in words]
    if len(programs) == len(causes) == 1:
        return Answer(programs[0], causes[0])
    return None


def _singular(word: str) -> str:
    return word.removesuffix("s")
