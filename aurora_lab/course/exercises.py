"""Defines exercises: a check that looks from outside, hints that come one by one, known wrong answers.

An exercise is a function:

    @exercise("05.1", "Create the cluster", points=1, hints=[...], wrong={"name": Wrong(...)})
    def cluster(region, evidence):
        ...
        raise Mistake("name", seen="what there is", expected="what was asked for")
        ...
        return Passed("what was seen")

Each has a file of its own in `checks/lesson_NN/`, and what they share is in `looks.py` there. A lesson may also be one
file, `checks/lesson_NN.py`. A lesson that does not start from an empty region has its start in `looks.py`, or in its
one file, as a cell: `BEGIN = "..."`.

A check is given a view of the region, which asks the region itself, and the notebook's evidence: variables of the
learner's, as plain data. It changes nothing. Its mistakes have names: a name that is in `wrong` takes its explanation
from there, and a test proves that this wrong answer fails with this name.
"""

from __future__ import annotations

import hashlib
import importlib.machinery
import importlib.util
import sys
import traceback
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from types import ModuleType
from typing import Any

from aurora_lab.course.places import SHARED, CourseError


class BrokenChecksError(CourseError):
    """The checks of a lesson cannot be loaded; the message says where."""


Evidence = Mapping[str, Any]
"""JSON values from the notebook, by the name of the variable or answer."""

PACKAGE = "aurora_lab_checks"
"""Check files are loaded as modules of a package of this name and the digest of `checks/`, so that one may import
another."""


@dataclass(frozen=True, slots=True)
class Passed:
    """The exercise is solved; `seen` says what the check found."""

    seen: str


class Mistake(Exception):  # noqa: N818 - a mistake is not an error of the program
    """The exercise is not solved: a named mistake, what was seen, and what was expected instead."""

    def __init__(self, name: str, seen: str, expected: str, explanation: str = "") -> None:
        super().__init__(f"{name}: {seen}")
        self.name = name
        self.seen = seen
        self.expected = expected
        self.explanation = explanation
        """Why it matters; for a mistake that is not among the exercise's known wrong answers."""


class Pending(Mistake):
    """Not solved yet, but it may be in a moment without another step by the learner. A grader waits for that."""


@dataclass(frozen=True, slots=True)
class Wrong:
    """A known wrong answer: what it does, and what to tell the learner who did it."""

    source: str
    """The answer cell as such a learner would write it; it runs in the place of the solution."""
    explanation: str
    """Why it is wrong and how to put it right, in one or two sentences."""
    undo: str = ""
    """A cell that brings the region back to where it was before, for the tests."""


@dataclass(frozen=True, slots=True)
class Prediction:
    """A question that the learner answers before the experiment."""

    letters: str
    """The letters to choose from, as `abc`."""
    right: str
    """The letter that the experiment shows."""
    why: str
    """The explanation, for everybody after the experiment."""
    tempting: str = ""
    """For the instructor: the wrong letter that most people take, and why they do, as `**b**. It sounds cheaper.`"""
    ask: str = ""
    """For the instructor: a question for the room."""
    question: str = ""
    """The question with what one has to know to answer it, where the lesson's own text is not enough weeks later."""


Check = Callable[[Any, Evidence], Passed]
"""Raises Mistake, or returns Passed. (The first argument is a `region_view.RegionView`, or a test's double.)"""


Copied = Callable[[Any], "int | datetime"]
"""Finds in a region what learners copy into an answer: the pid of a session, or a time."""


@dataclass(frozen=True, slots=True)
class Exercise:
    """An exercise: its check, and the texts around it."""

    id: str
    """As `05.1`: lesson, then number."""
    title: str
    points: int
    check: Check
    hints: Sequence[str]
    """From a nudge to nearly the answer."""
    wrong: Mapping[str, Wrong]
    """Known wrong answers by the name of their mistake."""
    variables: Sequence[str] = ()
    """Names of notebook variables that are evidence."""
    prediction: Prediction | None = None
    leaves: str | None = None
    """A cell that does to the region what a later exercise needs of this one, sooner than its own cells.

    It runs in their place when a later one is opened alone.
    """
    needs: Sequence[str] | None = None
    """The earlier exercises whose changes of the region this one needs, if not all, when it's opened alone."""
    cell_seconds: float = 0.0
    """How long its cells may take at least where they're graded, if it asks learners to wait."""
    copied: Copied | None = None
    """The pid or the time that learners may copy from their own region. Where they're graded, it's another one."""

    @property
    def lesson(self) -> str:
        """The lesson's number, as `05`."""
        return self.id.partition(".")[0]

    def explain(self, mistake: Mistake) -> str:
        if mistake.name in self.wrong:
            return self.wrong[mistake.name].explanation
        return mistake.explanation


def exercise(
    id: str,
    title: str,
    *,
    points: int = 1,
    hints: Sequence[str],
    wrong: Mapping[str, Wrong],
    variables: Sequence[str] = (),
    prediction: Prediction | None = None,
    leaves: str | None = None,
    needs: Sequence[str] | None = None,
    cell_seconds: float = 0.0,
    copied: Copied | None = None,
) -> Callable[[Check], Exercise]:
    """Turn the decorated check function into an Exercise."""

    def make(check: Check) -> Exercise:
        return Exercise(
            id,
            title,
            points,
            check,
            hints,
            wrong,
            variables,
            prediction,
            leaves,
            needs,
            cell_seconds,
            copied,
        )

    return make


def need(evidence: Evidence, name: str) -> Any:
    """The evidence of this name. Raises Mistake where the notebook gave none."""
    if evidence.get(name) is None:
        raise Mistake(
            "no-answer",
            seen=f"There is nothing in the variable `{name}` yet.",
            expected=f"Your answer cell leaves its result in a variable named `{name}`.",
            explanation="Run your answer cell before the check. If it ends with an error, fix that first: on a second "
            "run, leave out what creates something that already exists. If it doesn't, look at what you stored: is it "
            "still `...`, or is it `None`, because a function has no `return`?",
        )
    return evidence[name]


def need_lines(evidence: Evidence, name: str) -> list[str]:
    """Evidence as lines of text, without blank ones: a string or a list of strings. Raises Mistake."""
    value = need(evidence, name)
    lines = value.splitlines() if isinstance(value, str) else value
    if not isinstance(lines, list) or not all(isinstance(line, str) for line in lines):
        raise Mistake(
            "not-text",
            seen=f"`{name}` is a {type(value).__name__}: {str(value)[:80]}",
            expected=f"`{name}` holds the lines that the command printed.",
            explanation="Take the output as it came: a string, or a list of strings.",
        )
    return [line.strip() for line in lines if line.strip()]


@dataclass(frozen=True, slots=True)
class Lesson:
    """The exercises of one lesson, in order."""

    id: str
    exercises: Mapping[str, Exercise] = field(default_factory=dict)
    begin: str = ""
    """A cell that makes, in an empty region, what the lesson starts from: `BEGIN` in its checks."""
    cell_seconds: float = 0.0
    """How long a cell may take at least where it is graded, if that's more than usual: `CELL_SECONDS` there."""
    mysql: bool = False
    """Whether it needs MySQL, which a grader then fetches and lets the submission reach: `MYSQL` there."""

    def __getitem__(self, exercise_id: str) -> Exercise:
        """The exercise. Raises CourseError if there is none of this id."""
        if exercise_id not in self.exercises:
            known = ", ".join(self.exercises)
            raise CourseError(f"There is no exercise {exercise_id!r}. This lesson has {known}.")
        return self.exercises[exercise_id]


def load_lesson(path: Path) -> Lesson:
    """The lesson whose checks are in this file, or in the files of this folder. Raises BrokenChecksError."""
    # Shared code comes first, so that exercises import its newest version.
    files = sorted(path.glob("[!.]*.py"), key=lambda file: (file.name != SHARED, file)) or [path]
    modules = [vars(_load(file, path.parent)) for file in files]
    found = sorted(
        (value for module in modules for value in module.values() if isinstance(value, Exercise)),
        key=lambda item: [int(part) for part in item.id.split(".")],
    )
    if not found:
        raise BrokenChecksError(f"{path} defines no exercise.")
    exercises = {item.id: item for item in found}
    if len(exercises) != len(found):
        raise BrokenChecksError(f"{path} defines an exercise twice.")
    cell_seconds = float(modules[0].get("CELL_SECONDS", 0.0))
    begin, mysql = str(modules[0].get("BEGIN", "")), bool(modules[0].get("MYSQL"))
    return Lesson(found[0].lesson, exercises, begin, cell_seconds, mysql)


class _FromItsSource(importlib.machinery.SourceFileLoader):
    """Loads without bytecode. Python compares only a source's second and size with it, and so would miss that a check
    was changed from `3` to `5` within a second.
    """

    def path_stats(self, path: str) -> Mapping[str, Any]:
        """Raises OSError, so that Python neither reads nor writes bytecode."""
        raise OSError(path)


def _load(path: Path, checks: Path) -> ModuleType:
    package = f"{PACKAGE}_{hashlib.sha256(str(checks.resolve()).encode()).hexdigest()[:8]}"
    if package not in sys.modules:
        folder = importlib.machinery.ModuleSpec(package, None, is_package=True)
        folder.submodule_search_locations = [str(checks)]
        sys.modules[package] = importlib.util.module_from_spec(folder)
    name = ".".join([package, *path.relative_to(checks).with_suffix("").parts])
    spec = importlib.util.spec_from_file_location(name, path, loader=_FromItsSource(name, str(path)))
    if spec is None or spec.loader is None:
        raise BrokenChecksError(f"{path} cannot be loaded as Python.")
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module
    try:
        spec.loader.exec_module(module)
    except Exception as error:
        sys.modules.pop(name, None)
        raise BrokenChecksError(_why_not(error, path, checks)) from error
    return module


def _why_not(error: Exception, path: Path, checks: Path) -> str:
    """Why a file cannot be loaded, with the line in it, or in the file of `checks` that it imports."""
    places = [(frame.filename, frame.lineno) for frame in traceback.extract_tb(error.__traceback__)]
    what = str(error)
    if isinstance(error, SyntaxError):
        places.append((error.filename or "", error.lineno))
        what = error.msg
    file, line = next(
        (place for place in reversed(places) if Path(place[0]).is_relative_to(checks)), (str(path), None)
    )
    where = f"line {line}: " if line else ""
    return f"{file} cannot be loaded: {where}{type(error).__name__}: {what}"
