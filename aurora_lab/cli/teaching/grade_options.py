"""Parses the options of `aurora-lab grade` that describe an assignment and its pass mark."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

import click

from aurora_lab.cli.errors import CommandError
from aurora_lab.grader.counting import parse_count
from aurora_lab.grader.lesson_info import lesson_titles
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.assignments import THIS_RUN, Assignment
from aurora_lab.grader.submissions.column_maxima import parse_points
from aurora_lab.grader.submissions.migration import INHERITED


@dataclass(frozen=True, slots=True)
class PassMark:
    """A number or a percentage of the points that count."""

    value: float
    is_percentage: bool

    def format_shortfall(self, submission: Submission, assignment: Assignment) -> str:
        """Return a message if the submission is below the pass mark, or an empty string."""
        counted = submission.only_counted
        if self.is_percentage and assignment.count == INHERITED:
            counted = submission.without_extras
        elif not self.is_percentage and not assignment.count and self.value > counted.max_points:
            counted = submission
        needed = self.value * counted.max_points / 100 if self.is_percentage else self.value
        if counted.points >= needed:
            return ""
        unit = (
            "points with the optional exercises"
            if counted.max_points > submission.only_counted.max_points
            else "points"
        )
        return (
            f"Below the pass mark: {submission.name} has {counted.points} of {counted.max_points} {unit}, and needs "
            f"{self.value:g}{'%' if self.is_percentage else ''}."
        )


def parse_pass_mark(_context: click.Context, _parameter: click.Parameter, text: str) -> PassMark:
    match = re.fullmatch(r"(\d+(?:\.\d+)?) ?(%?)", text.strip())
    if match is None or (float(match[1]) > 100 if match[2] else "." in match[1]):
        raise click.BadParameter(
            f"{text!r} is neither a whole number of points, such as 5, nor a percentage, such as 80%."
        )
    return PassMark(float(match[1]), bool(match[2]))


def parse_count_option(texts: Sequence[str]) -> str:
    """Parse `--count`. Like the parsers below, raise CommandError for an invalid value."""
    try:
        return parse_count(",".join(texts)) if texts else ""
    except ValueError as error:
        raise CommandError(f"--count {','.join(texts)}: {error}") from error


def parse_lessons(text: str) -> frozenset[str]:
    return frozenset(_parse_lesson(part, f"--lesson {text}") for part in text.split(",") if text)


def parse_column(text: str) -> tuple[str, str]:
    lesson, name = _split_lesson(text, f"--column {text}")
    if not name:
        raise CommandError(f"--column {text} names no column. Write it as Homework, or as 05=Homework.")
    return lesson, name


def parse_maximum(text: str) -> tuple[str, float]:
    lesson, number = _split_lesson(text, f"--out-of {text}")
    if not (maximum := parse_points(number)):
        raise CommandError(f"--out-of {text} has no number above 0. Write it as 20, or as 05=20.")
    return lesson, maximum


def _split_lesson(text: str, option: str) -> tuple[str, str]:
    lesson, equals, value = text.partition("=")
    if equals and lesson.strip().isdecimal():
        return _parse_lesson(lesson, option), value.strip()
    return THIS_RUN, text.strip()


def _parse_lesson(text: str, option: str) -> str:
    if (lesson := text.strip().zfill(2)) not in lesson_titles():
        raise CommandError(f"{option}: there is no lesson {lesson}. Give a lesson's number, such as 05.")
    return lesson
