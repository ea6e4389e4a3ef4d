"""Translates values that learners copy from their own region into an answer: host names, ids, pids and times.

All of these differ in the grader's region, so they are replaced before the answer runs:

    copied value                                 replacement
    the DNS label that all endpoints share       the label of the grader's region
    a value that a cell of the lesson printed    the value in the most similar line of that cell's output here
    a pid or time that no saved output has       the result of the exercise's `copied` function

A value keeps the form in which it was typed, because the shell or the API around it depends on that.
If the notebook was saved with its outputs, a pid or time that was wrong in the learner's region stays wrong here.
"""

import functools
import json
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from difflib import SequenceMatcher
from itertools import islice
from typing import NamedTuple

from aurora_lab.common.wording import one_line
from aurora_lab.course.exercises import Copied, Mistake
from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError
from aurora_lab.emulator.endpoints.names import RDS_DOMAIN

DNS_LABEL_PATTERN = re.compile(rf"\b([a-z0-9]+)(?=\.([a-z0-9-]+)\.{re.escape(RDS_DOMAIN)})")
GENERATED_ID_PATTERN = re.compile(
    r"\b(?:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=[A-Za-z]*\d)[A-Za-z0-9]{10,}|(?<=-green-)[a-z0-9]{6})\b"
)
"""Matches ids that AWS generates. Names that people choose are shorter or have hyphens."""
PID_PATTERN = re.compile(
    r"((?:_backend\(|pid\w* *(?:=|in\b))\W*(?:%s\W*)?)(\d{2,})\b|(?<![\w.-])(\d{3,})(?![\w.])"
)
"""Matches a number where SQL expects a pid, or any other number of three or more digits.

The latter counts as a pid only if a table of sessions shows it.
"""
NUMBER_PATTERN = re.compile(r"\d+")
TIMESTAMP_PATTERN = re.compile(
    r"(?P<date>\d{4}-\d\d-\d\d)(?P<separator>T|\\? )(?P<time>\d\d:\d\d(?::\d\d(?:\.\d+)?)?)"
)
TIME_OF_DAY_PATTERN = re.compile(r"(?<![\d:])(?<!\d[T ])(?<!\d\\ )\d\d:\d\d:\d\d(?:\.\d+)?")
"""Matches a time without a date, which the AWS CLI and `date` take as today's."""
UNIX_TIME_PATTERN = re.compile(r"(?<![\w.-])[12]\d{9}(\.\d+)?(?![\w.])")
DATETIME_CALL_PATTERN = re.compile(r"(\bdatetime\(\s*)(\d{4}(?:,\s*\d{1,6}){4,6})(?![^)]*second)")
MAX_CELL_CHARACTERS = 10_000
"""Longer answers aren't translated, and longer outputs are truncated. No lesson needs that much."""
MEAN_TRUNCATION_ERROR = timedelta(seconds=0.5)
"""The average error of a time that was copied without its fractional seconds."""
MAX_TIME_ZONE_OFFSET = timedelta(days=1)
"""The largest accepted distance between a copied time and a printed one, which may be in another time zone."""
TIME_ZONE_STEP = timedelta(minutes=15)
"""All time zones differ by multiples of this."""
MAX_TIME_OF_DAY_DISTANCE = timedelta(minutes=1)
"""A time without a date must be this close to a printed time. Otherwise it may be an interval, for example."""
MAX_SUBMISSION_AGE = timedelta(days=366)


class PrintedValue(NamedTuple):
    """A value in an output of the learner's notebook."""

    match: re.Match[str]
    position: int
    """The number of values before it in its line."""
    line: str
    line_index: int
    """The number of earlier lines with the same shape, that is, the same text apart from their values."""
    grader_output: str
    """The output of the same cell in the grader's region."""

    def find_counterpart(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        """Return the value at the same position in the most similar line of the grader's output."""
        lines = [
            line for line in self.grader_output.splitlines() if len(pattern.findall(line)) > self.position
        ]
        if not lines:
            return None
        shape = _line_shape(self.line)
        similarities = [SequenceMatcher(None, shape, _line_shape(line)).ratio() for line in lines]
        best = [
            line
            for line, similarity in zip(lines, similarities, strict=True)
            if similarity == max(similarities)
        ]
        return next(islice(pattern.finditer(best[min(self.line_index, len(best) - 1)]), self.position, None))


class TimeAnchor(NamedTuple):
    """The time of one event in the learner's region and in the grader's. Neither has a time zone."""

    learner: datetime
    grader: datetime

    def translate(self, time: datetime) -> datetime:
        return self.grader + (time - self.learner)

    def truncate(self) -> TimeAnchor:
        """Drop fractional seconds, so that a translated time stays whole, and stays before or after the event."""
        return TimeAnchor(self.learner.replace(microsecond=0), self.grader.replace(microsecond=0))


class CopiedValueTranslator:
    """Replaces the values that one submission copied with their equivalents in the grader's region."""

    def __init__(self) -> None:
        self._outputs: list[tuple[str, str]] = []

    def record_outputs(self, learner_output: str, grader_output: str) -> None:
        """Record a lesson cell's output in the learner's region and in the grader's."""
        if learner_output and grader_output:
            self._outputs.append((learner_output[:MAX_CELL_CHARACTERS], grader_output[:MAX_CELL_CHARACTERS]))

    def translate(self, source: str, region: RegionView, query_copied_value: Copied | None) -> str:
        """Return `source` with the values of `region`. `query_copied_value` is the exercise's `copied` function."""
        if len(source) > MAX_CELL_CHARACTERS:
            return source
        expected_value = functools.cache(lambda: _query_expected_value(query_copied_value, region))

        def replace_pid(match: re.Match[str]) -> str:
            if match[3]:
                return (self._is_pid(match[3]) and self._translate_value(match[3], NUMBER_PATTERN)) or match[
                    3
                ]
            if counterpart := self._translate_value(match[2], NUMBER_PATTERN):
                return match[1] + counterpart
            return match[1] + (str(number) if isinstance(number := expected_value(), int) else match[2])

        source = DNS_LABEL_PATTERN.sub(lambda match: _find_dns_label(region, match[2]) or match[0], source)
        # Times come first, because a Unix time also looks like an id.
        source = GENERATED_ID_PATTERN.sub(
            lambda match: self._translate_value(match[0], GENERATED_ID_PATTERN) or match[0],
            self._translate_times(source, expected_value),
        )
        return PID_PATTERN.sub(replace_pid, source)

    def _is_pid(self, number: str) -> bool:
        """Return whether a session table in the learner's outputs has `number` in its first column."""
        below_heading = (
            re.split(r"(?m)^ *pid\b", learner_output, maxsplit=1)[1:] for learner_output, _ in self._outputs
        )
        return any(re.search(rf"(?m)^ *{number} ", table) for tables in below_heading for table in tables)

    def _printed_values(self, pattern: re.Pattern[str]) -> Iterator[PrintedValue]:
        for learner_output, grader_output in reversed(self._outputs):
            shapes: Counter[str] = Counter()
            for line in learner_output.splitlines():
                if values := list(pattern.finditer(line)):
                    for position, match in enumerate(values):
                        yield PrintedValue(match, position, line, shapes[_line_shape(line)], grader_output)
                    shapes[_line_shape(line)] += 1

    def _translate_value(self, value: str, pattern: re.Pattern[str]) -> str:
        """Return what the grader's run printed in place of `value`, or "" if the learner's outputs don't have it."""
        occurrences = [printed for printed in self._printed_values(pattern) if printed.match[0] == value]
        # A session's own pid comes first in its line, before those of the sessions that it waits for.
        first = min(occurrences, key=lambda printed: printed.position, default=None)
        counterpart = first.find_counterpart(pattern) if first else None
        return counterpart[0] if counterpart else ""

    def _translate_times(self, source: str, expected_value: Callable[[], object]) -> str:
        """Translate each time in `source`, keeping its offset from the nearest time in the learner's outputs."""
        printed = [
            (time, value)
            for value in self._printed_values(TIMESTAMP_PATTERN)
            if (time := _parse_timestamp(value.match))
        ]

        def find_anchor(time: datetime) -> TimeAnchor | None:
            return _find_printed_anchor(time, printed) if printed else _guess_anchor(time, expected_value())

        def replace_timestamp(match: re.Match[str]) -> str:
            if (time := _parse_timestamp(match)) and (anchor := find_anchor(time)):
                return anchor.translate(time).isoformat().replace("T", match["separator"])
            return match[0]

        def replace_time_of_day(match: re.Match[str]) -> str:
            with suppress(ValueError):
                for printed_at, _ in printed:
                    time = datetime.fromisoformat(f"{printed_at.date()} {match[0]}")
                    if abs(time - printed_at) < MAX_TIME_OF_DAY_DISTANCE and (anchor := find_anchor(time)):
                        return anchor.translate(time).time().isoformat()
            return match[0]

        def replace_unix_time(match: re.Match[str]) -> str:
            time = datetime.fromtimestamp(float(match[0]), UTC).replace(tzinfo=None)
            if not (anchor := find_anchor(time)):
                return match[0]
            # The shell computes only with integers.
            anchor, digits = (anchor, 6) if match[1] else (anchor.truncate(), 0)
            return f"{anchor.translate(time).replace(tzinfo=UTC).timestamp():.{digits}f}"

        def replace_datetime_call(match: re.Match[str]) -> str:
            with suppress(ValueError):
                time = datetime(*map(int, match[2].split(",")))  # type: ignore[arg-type]  # noqa: DTZ001
                if anchor := find_anchor(time):
                    time = anchor.translate(time)
                    return match[1] + ", ".join(map(str, (*time.timetuple()[:6], time.microsecond)))
            return match[0]

        source = TIMESTAMP_PATTERN.sub(replace_timestamp, source)
        source = TIME_OF_DAY_PATTERN.sub(replace_time_of_day, source)
        source = UNIX_TIME_PATTERN.sub(replace_unix_time, source)
        return DATETIME_CALL_PATTERN.sub(replace_datetime_call, source)


def _find_printed_anchor(
    time: datetime, printed: Sequence[tuple[datetime, PrintedValue]]
) -> TimeAnchor | None:
    """Return the anchor of the printed time nearest to `time`. If none is near, allow for a time zone offset."""

    def distance(printed_at: datetime) -> tuple[bool, timedelta]:
        steps = round((time - printed_at) / TIME_ZONE_STEP)
        return bool(steps), abs(time - printed_at - steps * TIME_ZONE_STEP)

    printed_at, value = min(printed, key=lambda item: distance(item[0]))
    counterpart = value.find_counterpart(TIMESTAMP_PATTERN)
    grader_time = _parse_timestamp(counterpart) if counterpart else None
    if grader_time is None or abs(time - printed_at) >= MAX_TIME_ZONE_OFFSET:
        return None
    return TimeAnchor(printed_at, grader_time)


def _guess_anchor(time: datetime, expected: object) -> TimeAnchor | None:
    """If `time` is recent, assume that it is the expected event's time, copied without fractional seconds."""
    if not isinstance(expected, datetime):
        return None
    grader_time = expected.astimezone(UTC).replace(tzinfo=None)
    is_recent = timedelta() < grader_time - time < MAX_SUBMISSION_AGE
    return TimeAnchor(time + MEAN_TRUNCATION_ERROR, grader_time) if is_recent else None


def _line_shape(line: str) -> str:
    """Return the line with each value replaced by `#`."""
    return one_line(re.sub(r"\w*\d\w*", "#", line))


def _parse_timestamp(match: re.Match[str]) -> datetime | None:
    """Return the matched time without a time zone, or None if it is invalid."""
    with suppress(ValueError):
        return datetime.fromisoformat(f"{match['date']} {match['time']}")
    return None


def _find_dns_label(region: RegionView, region_name: str) -> str:
    """Return the DNS label that the endpoints of an AWS Region share, or "" if it has none."""
    view = region if region_name == "global" else region.in_region(region_name)
    with suppress(RegionGoneError, SqlError):
        for match in DNS_LABEL_PATTERN.finditer(json.dumps(view.status())):
            if match[2] == view.info.region:
                return match[1]
    return ""


def _query_expected_value(query_copied_value: Copied | None, region: RegionView) -> int | datetime | None:
    """Return the value that learners are expected to copy for the exercise, or None if it is unavailable."""
    with suppress(Mistake, RegionGoneError, SqlError, ValueError):
        return query_copied_value(region) if query_copied_value else None
    return None
