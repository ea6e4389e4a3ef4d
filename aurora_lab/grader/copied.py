"""What learners copy from their own region into an answer: a host name, an id, the pid of a session, a time.

In the grader's region all of these are different, so an answer runs with what the same thing is there:

    copied                                         in the grader's region
    the label that a region's endpoints share      this region's label
    something that a cell of the lesson printed    what the same cell has printed here, in the line most like it
    a pid or a time, and no such output is left    what people copy for the exercise, which says so: `copied`

A pid or a time that was wrong at home is wrong here, too, as long as the notebook has its outputs.
"""

from __future__ import annotations

import functools
import json
import re
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from difflib import SequenceMatcher
from itertools import islice
from typing import NamedTuple

from aurora_lab.course.exercises import Copied, Mistake
from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError
from aurora_lab.emulator.endpoints.names import RDS_DOMAIN

LABEL = re.compile(rf"\b([a-z0-9]+)(?=\.([a-z0-9-]+)\.{re.escape(RDS_DOMAIN)})")
ID = re.compile(
    r"\b(?:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=[A-Za-z]*\d)[A-Za-z0-9]{10,}|(?<=-green-)[a-z0-9]{6})\b"
)
"""What AWS makes up. Names that people give are shorter, or have hyphens."""
PID = re.compile(r"((?:_backend\(|pid\w* *(?:=|in\b))\W*(?:%s\W*)?)(\d{2,})\b|(?<![\w.-])(\d{3,})(?![\w.])")
"""A number where a pid belongs; or any other, which is one only if a table of sessions has it."""
NUMBER = re.compile(r"\d+")
TIME = re.compile(r"()(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,6}))?)?")
CALL = re.compile(
    r"(\bdatetime\(\s*)(\d{4}),\s*(\d\d?),\s*(\d\d?),\s*(\d\d?),\s*(\d\d?)"
    r"(?:,\s*(\d\d?)(?:,\s*(\d{1,6}))?)?(?![^)]*second)"
)
LONGEST = 10_000
"""Characters of an answer or an output. What's longer wasn't written for a lesson."""
WITHOUT_FRACTION = timedelta(seconds=0.5)
"""How much earlier a time is, on average, if only its full seconds are copied."""
A_DAY = timedelta(days=1)
"""Whoever copies a time writes it in some time zone."""
A_COURSE = timedelta(days=366)
"""Nobody hands in what is older."""


class Seen(NamedTuple):
    """A value in an output of the learner's notebook."""

    found: re.Match[str]
    place: int
    """How many others are before it in its line."""
    line: str
    alike: int
    """How many lines with the same words are before it."""
    here: str
    """What the same cell has printed in the grader's region."""

    def counterpart(self, kind: re.Pattern[str]) -> re.Match[str] | None:
        """The value in the same place of the line that's most like this one."""
        lines = [line for line in self.here.splitlines() if len(kind.findall(line)) > self.place]
        if not lines:
            return None
        shape = _shape(self.line)
        likeness = [SequenceMatcher(None, shape, _shape(line)).ratio() for line in lines]
        best = [line for line, like in zip(lines, likeness, strict=True) if like == max(likeness)]
        return next(islice(kind.finditer(best[min(self.alike, len(best) - 1)]), self.place, None))


class CopiedValues:
    """The values that one submission has copied."""

    def __init__(self) -> None:
        self._printed: list[tuple[str, str]] = []

    def add(self, theirs: str, here: str) -> None:
        """What a cell of the lesson has printed in the learner's own region, and in the grader's."""
        if theirs and here:
            self._printed.append((theirs[:LONGEST], here[:LONGEST]))

    def translate(self, source: str, region: RegionView, copied: Copied | None) -> str:
        """An answer with this region's values. `copied` is its exercise's."""
        if len(source) > LONGEST:
            return source
        meant = functools.cache(lambda: _ask(copied, region))

        def pid(found: re.Match[str]) -> str:
            if found[3]:
                return (self._is_pid(found[3]) and self._same(found[3], NUMBER)) or found[3]
            if same := self._same(found[2], NUMBER):
                return found[1] + same
            return found[1] + (str(number) if isinstance(number := meant(), int) else found[2])

        def iso(found: re.Match[str]) -> str:
            at = self._when(found, meant)
            return at.isoformat(sep=" ") if at else found[0]

        def call(found: re.Match[str]) -> str:
            at = self._when(found, meant)
            return found[1] + ", ".join(map(str, (*at.timetuple()[:6], at.microsecond))) if at else found[0]

        source = LABEL.sub(lambda found: _label(region, found[2]) or found[0], source)
        source = ID.sub(lambda found: self._same(found[0], ID) or found[0], source)
        return CALL.sub(call, TIME.sub(iso, PID.sub(pid, source)))

    def _is_pid(self, number: str) -> bool:
        """Whether a table of sessions that the learner has seen has this number in its first column."""
        below_heading = (re.split(r"(?m)^ *pid\b", theirs, maxsplit=1)[1:] for theirs, _ in self._printed)
        return any(re.search(rf"(?m)^ *{number} ", table) for found in below_heading for table in found)

    def _seen(self, kind: re.Pattern[str]) -> Iterator[Seen]:
        for theirs, here in reversed(self._printed):
            shapes: Counter[str] = Counter()
            for line in theirs.splitlines():
                if values := list(kind.finditer(line)):
                    for place, found in enumerate(values):
                        yield Seen(found, place, line, shapes[_shape(line)], here)
                    shapes[_shape(line)] += 1

    def _same(self, value: str, kind: re.Pattern[str]) -> str:
        """What was printed here instead of this value; empty if the learner's notebook hasn't printed it."""
        seen = [each for each in self._seen(kind) if each.found[0] == value]
        # A session's own pid comes first in its line, before those of the sessions that it waits for.
        first = min(seen, key=lambda each: each.place, default=None)
        same = first.counterpart(kind) if first else None
        return same[0] if same else ""

    def _when(self, found: re.Match[str], meant: Callable[[], object]) -> datetime | None:
        """The time that is as far from one that was printed here as the learner's is from the same one at home."""
        typed = _time(found)
        if typed is None:
            return None
        seen = [(abs(at - typed), at, each) for each in self._seen(TIME) if (at := _time(each.found))]
        if seen:
            distance, at, nearest = min(seen, key=lambda each: each[0])
            same = nearest.counterpart(TIME)
            here = _time(same) if same else None
            return here + (typed - at) if here and distance < A_DAY else None
        if not isinstance(time := meant(), datetime):
            return None
        here = time.astimezone(UTC).replace(tzinfo=None)
        return here - WITHOUT_FRACTION if timedelta() < here - typed < A_COURSE else None


def _shape(line: str) -> str:
    """The words of a line, with a mark for each value."""
    return " ".join(re.sub(r"\w*\d\w*", "#", line).split())


def _time(found: re.Match[str]) -> datetime | None:
    """The time as it was written, without its zone; None if there's no such time."""
    year, month, day, hour, minute, second = (int(part or 0) for part in found.groups()[1:7])
    fraction = int((found[8] or "").ljust(6, "0"))
    with suppress(ValueError):
        return datetime(year, month, day, hour, minute, second, fraction)  # noqa: DTZ001 - it may be any
    return None


def _label(region: RegionView, name: str) -> str:
    """The label that the endpoints of an AWS Region share here; empty if there are none."""
    there = region if name == "global" else region.in_region(name)
    with suppress(RegionGoneError, SqlError):
        for found in LABEL.finditer(json.dumps(there.status())):
            if found[2] == there.info.region:
                return found[1]
    return ""


def _ask(copied: Copied | None, region: RegionView) -> int | datetime | None:
    """What people copy for the exercise, if it's there."""
    with suppress(Mistake, RegionGoneError, SqlError, ValueError):
        return copied(region) if copied else None
    return None
