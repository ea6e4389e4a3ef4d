"""The record of a shift: outcomes, income and the learner's diagnoses.

It is stored in the region's home, so it outlives the cluster. It is saved every minute, so that a teacher can follow
a class's shifts as they run.
"""

import json
import math
import re
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import Home
from aurora_lab.emulator.client.client import RegionError
lazy from aurora_lab.course.shift.incidents import CAUSES, INCIDENTS_BY_NAME
lazy from aurora_lab.course.shift.shop import PROGRAMS

# Used where a lesson's number and title are expected, as in gradebooks.
SHIFT_LESSON_NUMBER = "99"
SHIFT_TITLE = "A night on call"
REQUIRED_LESSONS = ("08", "14", "15", "16", "17")
"""The lessons that teach the incidents. They stand here, since `incidents.py` is slow to import."""

NO_SHIFT_MESSAGE = "There's no shift to show: none has reached its first incident."

SPARKLINE_LEVELS = "▁▂▃▄▅▆▇█"
SPARKLINE_ZERO = "·"


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of one incident."""

    name: str
    program: str
    """The program that caused it."""
    began: float
    """Seconds since the start of the shift."""
    lasted: float
    fixed: bool
    answer: list[str] = field(default_factory=list)
    """The program and the cause that the learner named last."""
    harmed: list[str] = field(default_factory=list)
    earned: int = 0
    expected: int = 0
    extra: int = 0
    """The cost of escalating to a colleague, in dollars."""

    @property
    def cost(self) -> int:
        """The lost income plus the cost of escalation, in dollars."""
        return max(0, self.expected - self.earned) + self.extra

    @property
    def is_diagnosed(self) -> bool:
        return self.answer == [self.program, INCIDENTS_BY_NAME[self.name].cause]

    @property
    def is_missed(self) -> bool:
        """Whether it would earn no point: it wasn't fixed, wasn't diagnosed, or the fix did harm."""
        return not (self.fixed and self.is_diagnosed) or bool(self.harmed)


@dataclass(frozen=True, slots=True)
class ShiftRecord:
    seed: int
    minutes: float
    day: str
    planned: int
    """The number of incidents, if the shift isn't cut short."""
    outcomes: list[Outcome]
    earned: int = 0
    expected: int = 0
    income: list[list[int]] = field(default_factory=list)
    """The actual and expected income of each interval."""
    step: float = 60.0
    """The length of an interval in seconds. It is less than a minute in a short shift."""
    closed: str = ""
    """Why sales stopped for good, such as `the cluster pizzeria was deleted`. Empty if they didn't."""
    again: list[str] = field(default_factory=list)
    """The names of its incidents, if the shift replays those that were missed before."""

    def missed_incidents(self) -> list[str]:
        """Return the names of the incidents to replay. A missed incident stays missed until it is handled well."""
        is_missed = {outcome.name: outcome.is_missed for outcome in self.outcomes}
        return [name for name in self.again or is_missed if is_missed.get(name, True)]


def save_shift(home: Home, shift: ShiftRecord) -> None:
    path = _record_path(home)
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, json.dumps(asdict(shift)))


def load_recent_shift(home: Home, max_age_seconds: float = math.inf) -> ShiftRecord | None:
    """Return a home's last shift, or None if there is none or it is too old. The region needn't be running."""
    path = _record_path(home)
    try:
        return parse_shift(path.read_text()) if time.time() - path.stat().st_mtime < max_age_seconds else None
    except OSError, ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError:
        return None


def _record_path(home: Home) -> Path:
    return home.folder / "course" / "night.json"


def parse_shift(text: str) -> ShiftRecord:
    """Parse a stored record. Raises ValueError, TypeError, KeyError."""
    stored = json.loads(text)
    # Force these to integers: the class page adds them up, and a learner can edit the file.
    income = [[int(earned), int(expected)] for earned, expected in stored.get("income", ())]
    numbers = {name: int(stored[name]) for name in ("planned", "earned", "expected")}
    outcomes = [Outcome(**outcome) for outcome in stored["outcomes"]]
    if (
        unknown := {*(outcome.name for outcome in outcomes), *stored.get("again", ())}
        - INCIDENTS_BY_NAME.keys()
    ):
        raise ValueError(f"there are no such incidents: {unknown}")
    return ShiftRecord(**{**stored, **numbers, "income": income, "outcomes": outcomes})


def require_last_shift(home: Home) -> ShiftRecord:
    """Raise RegionError if there was none."""
    if (shift := load_recent_shift(home)) is None:
        raise RegionError(NO_SHIFT_MESSAGE)
    return shift


def income_sparkline(income: Sequence[Sequence[int]]) -> str:
    """Return a bar for each interval that shows actual over expected income, or a dot if there was no income."""
    return "".join(
        SPARKLINE_LEVELS[min(len(SPARKLINE_LEVELS) - 1, earned * len(SPARKLINE_LEVELS) // max(1, expected))]
        if earned > 0
        else SPARKLINE_ZERO
        for earned, expected in income
    )


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The learner's explanation of an incident: the culprit, and a keyword from CAUSES."""

    program: str
    cause: str


def parse_diagnosis(line: str) -> Diagnosis | None:
    """Return the diagnosis in a line of free text, or None unless it names exactly one program and one cause."""
    words = {_singular(word) for word in re.findall(r"[a-z]+", line.lower())}
    programs = [name for name in PROGRAMS if _singular(name) in words]
    causes = [name for name in CAUSES if _singular(name) in words]
    if len(programs) == len(causes) == 1:
        return Diagnosis(programs[0], causes[0])
    return None


def _singular(word: str) -> str:
    return word.removesuffix("s")
