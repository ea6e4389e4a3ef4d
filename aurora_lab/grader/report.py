"""Grades as files: JSON for programs, JUnit for a CI's test view, Markdown for people."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from aurora_lab.course.verdicts import CHECK_CRASHED, REGION_GONE, TOO_SLOW
from aurora_lab.grader.grade import Result
from aurora_lab.grader.lessons import breakdown, extras_of, name_mismatch

SINCE = ("content", "late", "graded", "place", "feedback", "newer", "contains")
"""Fields of a submission that reports of earlier releases lack."""
ENVIRONMENT_DEPENDENT = (REGION_GONE, "database-refused")
"""Verdicts that the teacher's own variables, such as PGOPTIONS, could cause in earlier releases."""


@dataclass(frozen=True, slots=True)
class Attempt:
    """The points of one try at a lesson."""

    lesson: str
    handed_in: str
    of: int
    exercises: dict[str, int]
    """Points by the exercise's id."""
    content: str = ""
    """A hash of its file; empty in reports of earlier releases."""
    late: bool = False
    """Whether the platform says so."""
    graded: str = ""
    """When, in ISO 8601."""

    @property
    def points(self) -> int:
        return sum(self.exercises.values())


@dataclass(frozen=True, slots=True)
class Submission:
    name: str
    """The path of its file, as it was given."""
    sandbox: str = ""
    """How it was confined."""
    results: Sequence[Result] = ()
    trouble: str = ""
    """Why it could not be graded; empty if it was."""
    student: str = ""
    """Who handed it in, as far as its path says."""
    student_id: str = ""
    """The learning platform's."""
    handed_in: str = ""
    """When its file was written, in ISO 8601."""
    digest: str = ""
    """A hash of the file and of the lesson's checks. While it stays the same, so do the grades."""
    earlier: Sequence[Attempt] = ()
    """What was handed in at the same place before."""
    content: str = ""
    """A hash of the file alone."""
    late: bool = False
    """Whether the platform says so."""
    graded: str = ""
    """When, in ISO 8601."""
    place: str = ""
    """Its path from the folder of the reports."""
    feedback: str = ""
    """The platform's place for this learner's feedback page: `moodle/…`, a path in a zip."""
    newer: str = ""
    """Why a newer file at its place could not be graded, so that these grades are those of the file before."""
    contains: str = ""
    """The lesson that its cells are of, if `--lesson` named another one."""
    partial: Sequence[Result] = ()
    """The results of a grading in which the grader itself failed. They are no grades, and aren't stored."""

    @property
    def points(self) -> int:
        return sum(result.points for result in self.results)

    @property
    def of(self) -> int:
        """What it could have earned."""
        return sum(result.of for result in self.results)

    @property
    def lesson(self) -> str:
        """The lesson's number; empty if it was not graded."""
        return self.results[0].lesson if self.results else ""

    @property
    def core(self) -> Submission:
        """The same without the lesson's extras."""
        extras = extras_of(self.lesson)
        return replace(self, results=[result for result in self.results if result.exercise not in extras])

    @property
    def breakdown(self) -> str:
        """Core and extras apart, to follow the total; empty if the lesson has no extras."""
        worth = {result.exercise: result.of for result in self.results}
        return breakdown(self.lesson, self.attempt().exercises, worth)

    @property
    def mismatch(self) -> str:
        """Why this may be the wrong file; empty if nothing suggests that."""
        if self.contains and self.lesson:
            return f"It contains lesson {self.contains}, but was graded as lesson {self.lesson}."
        return name_mismatch(self.name, self.lesson)

    def not_graded(self) -> Submission:
        """The same without grades, because some of its results have an `error`."""
        by_error: dict[str, list[str]] = {}
        for result in self.results:
            if result.error:
                by_error.setdefault(result.error, []).append(result.exercise)
        sentences = [f"{', '.join(exercises)}: {error}" for error, exercises in by_error.items()]
        if rest := sum(result.of for result in self.results if not result.error):
            sentences.append(f"The other exercises would earn {self.points} of {rest}.")
        sentences.append(
            "The grader has failed, not the answer. Run the command again once the cause is fixed."
        )
        return replace(self, results=(), partial=self.results, trouble=" ".join(sentences))

    def attempt(self) -> Attempt:
        """The points alone."""
        points = {result.exercise: result.points for result in self.results}
        return Attempt(
            self.lesson, self.handed_in, self.of, points, self.content, late=self.late, graded=self.graded
        )

    def as_dict(self) -> dict[str, Any]:
        core, extras = self.core, extras_of(self.lesson)
        return {
            "notebook": self.name,
            "lesson": self.lesson,
            "sandbox": self.sandbox,
            "points": self.points,
            "of": self.of,
            "core": {"points": core.points, "of": core.of},
            "extras": {"points": self.points - core.points, "of": self.of - core.of},
            "mismatch": self.mismatch,
            "trouble": self.trouble,
            "student": self.student,
            "student_id": self.student_id,
            "handed_in": self.handed_in,
            "digest": self.digest,
            "earlier": [asdict(attempt) for attempt in self.earlier],
            **{name: getattr(self, name) for name in SINCE},
            "exercises": [
                {
                    name: value
                    for name, value in asdict(result).items()
                    if name not in ("notebook", "lesson", "kind")
                }
                | {"extra": result.exercise in extras}
                for result in self.results
            ],
        }


def title_of(result: Result) -> str:
    """An exercise's id and title, and whether it's an extra."""
    return f"{result.item} (extra)" if result.exercise in extras_of(result.lesson) else result.item


def from_dict(kept: dict[str, Any]) -> Submission:
    """A submission from `as_dict`, also of an earlier release. Raises KeyError, TypeError, ValueError."""
    results = [
        Result(**_upgraded(item), notebook=kept["notebook"], lesson=kept["lesson"], kind="exercise")
        for item in kept["exercises"]
    ]
    found = Submission(
        kept["notebook"],
        kept["sandbox"],
        results,
        kept["trouble"],
        student=kept.get("student", ""),
        student_id=kept.get("student_id", ""),
        handed_in=kept.get("handed_in", ""),
        digest=kept.get("digest", ""),
        earlier=[Attempt(**attempt) for attempt in kept.get("earlier", ())],
        **{name: kept[name] for name in SINCE if name in kept},
    )
    return found.not_graded() if any(result.error for result in results) else found


def _upgraded(stored: dict[str, Any]) -> dict[str, Any]:
    """The fields of a stored result, with those that its release didn't have."""
    # Earlier releases gave up at a second, however busy the machine was.
    fields = {"in_doubt": stored["name"] == TOO_SLOW, **stored, "cells": tuple(stored["cells"])}
    fields.pop("extra", None)  # the lesson says that
    if "error" not in stored:  # they also stored a crashed check as 0 points
        fields["error"] = stored["seen"] if stored["name"] == CHECK_CRASHED else ""
        fields["in_doubt"] |= stored["name"] in ENVIRONMENT_DEPENDENT
    return fields


def write_reports(folder: Path, submissions: Sequence[Submission]) -> list[Path]:
    """Write `grades.json`, `grades.xml` (JUnit) and `grades.md`; return their paths."""
    folder.mkdir(parents=True, exist_ok=True)
    texts = {
        "grades.json": json.dumps([item.as_dict() for item in submissions], indent=1) + "\n",
        "grades.xml": junit(submissions),
        "grades.md": markdown(submissions),
    }
    paths = []
    for name, text in texts.items():
        path = folder / name
        # If the process is killed here, the old grades are still there.
        temporary = folder / f".{name}.new"
        temporary.write_text(text, encoding="utf-8")
        temporary.replace(path)
        paths.append(path)
    return paths


def junit(submissions: Sequence[Submission]) -> str:
    """A test suite for each submission, a test case for each exercise."""
    top = ElementTree.Element("testsuites", name="aurora-lab grade")
    for item in submissions:
        failed = sum(not result.passed for result in item.results)
        suite = ElementTree.SubElement(
            top,
            "testsuite",
            name=item.name,
            tests=str(len(item.results) or 1),
            failures=str(failed),
            errors=str(int(bool(item.trouble))),
        )
        if item.trouble:
            case = ElementTree.SubElement(suite, "testcase", classname=item.name, name="grading")
            ElementTree.SubElement(case, "error", message=item.trouble)
        for result in item.results:
            case = ElementTree.SubElement(suite, "testcase", classname=item.name, name=result.item)
            if not result.passed:
                failure = ElementTree.SubElement(case, "failure", type=result.name, message=result.seen)
                failure.text = "\n".join(filter(None, [result.expected, result.explanation, *result.cells]))
            if result.exercise in extras_of(result.lesson):
                properties = ElementTree.SubElement(case, "properties")
                ElementTree.SubElement(properties, "property", name="extra", value="true")
    ElementTree.indent(top)
    return ElementTree.tostring(top, encoding="unicode", xml_declaration=True) + "\n"


def markdown(submissions: Sequence[Submission], changes: Sequence[Sequence[str]] = ()) -> str:
    """A table of all submissions, and then what each has solved.

    `changes` has a line for each change by a teacher: learner, exercise, points and reason.
    """
    lines = ["# Grades", "", "| notebook | points |", "|---|---|"]
    for item in submissions:
        points = "not graded" if item.trouble else f"{item.points} of {item.of}{item.breakdown}"
        lines.append(f"| {_safe(item.name)} | {points} |")
    if changes:
        lines += [
            "",
            "## Changed by hand",
            "",
            "| learner | exercise | points | reason |",
            "|---|---|---|---|",
        ]
        lines += [f"| {' | '.join(_safe(' '.join(cell.split())) for cell in line)} |" for line in changes]
    for item in submissions:
        lines += ["", f"## {_safe(item.name)}", ""]
        lines += [_safe(item.trouble)] if item.trouble else []
        lines += [f"A newer file could not be graded: {_safe(item.newer)}"] if item.newer else []
        lines += [f"Is this the right file? {item.mismatch}", ""] if item.mismatch else []
        for result in item.results:
            lines.append(
                f"- [{'x' if result.passed else ' '}] {_safe(title_of(result))}: {_safe(result.seen)}"
            )
            if not result.passed and result.explanation:
                lines.append(f"  {_safe(result.explanation)}")
        if item.sandbox:
            lines += ["", f"Graded {_safe(item.sandbox)}."]
    return "\n".join(lines) + "\n"


def _safe(text: str) -> str:
    """The text, which may be a learner's, without links, pictures, table cells and tags."""
    for character in "|<[!":
        text = text.replace(character, "&lt;" if character == "<" else f"\\{character}")
    return text
