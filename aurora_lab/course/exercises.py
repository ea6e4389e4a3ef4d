"""Defines exercises. Each has a check, and may have hints and known wrong answers.

An exercise is a decorated function:

    @exercise("05.1", "Create the cluster", points=1, hints=[...], wrong={"name": Wrong(...)})
    def cluster(region, evidence):
        ...
        raise Mistake("name", seen="what there is", expected="what was asked for")
        ...
        return Passed("what was seen")

Each exercise has a file in `checks/lesson_NN/`, and shared code is in `common.py` in that folder. A lesson may also be
a single file, `checks/lesson_NN.py`. A lesson that doesn't start from an empty region defines a setup cell, `BEGIN =
"..."`, in `common.py` or in its single file.

A check receives a read-only view of the region, and the *evidence*: the learner's notebook variables as plain data.
It must not change anything. Each mistake has a name. If the name is a key of `wrong`, the explanation comes from
there, and `aurora-lab build` proves that this wrong answer fails with that name.
"""

import hashlib
import importlib.machinery
import importlib.util
import math
import re
import sys
import traceback
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from types import ModuleType
from typing import Any

from aurora_lab.course.places import SHARED_CHECKS_FILE, CourseError

Evidence = Mapping[str, Any]
"""JSON values from the notebook, by the name of the variable or answer."""

REFUSAL_KEY = "refusal of {name}"
"""The key of the evidence that says why a variable's value couldn't be recorded."""

PACKAGE_PREFIX = "aurora_lab_checks"
"""Check files are loaded into a package named by this prefix and a hash of the path of `checks/`.

This lets them import each other.
"""

Copied = Callable[[Any], "int | datetime"]
"""A function that looks up the value that learners copy into an answer: a session's pid, or a time."""


class CheckLoadError(CourseError):
    """A lesson's checks cannot be loaded. The message gives the location."""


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
        """Why the mistake matters. Used if it isn't among the exercise's known wrong answers."""


class Pending(Mistake):
    """The exercise isn't solved yet, but may be soon without further action. A grader waits and checks again."""


@dataclass(frozen=True, slots=True)
class Wrong:
    """A known wrong answer, and the explanation for a learner who gives it."""

    source: str
    """The answer cell as such a learner would write it. `aurora-lab build` runs it instead of the solution."""
    explanation: str
    """Why it is wrong and how to fix it, in one or two sentences."""
    undo: str = ""
    """A cell that reverts the answer's changes to the region, for tests.

    Leave it out: tests undo an answer with a savepoint, but only in a lesson where no wrong answer has such a cell.
    """


@dataclass(frozen=True, slots=True)
class Prediction:
    """A question that the learner answers before the experiment."""

    letters: str
    """The letters to choose from, as `abc`."""
    right: str
    """The letter that the experiment confirms."""
    why: str
    """The explanation that every learner sees after the experiment."""
    tempting: str = ""
    """For the instructor: the most common wrong letter and its reason, such as `**b**. It sounds cheaper.`"""
    ask: str = ""
    """For the instructor: a question to discuss with the class."""
    question: str = ""
    """A self-contained wording for reviews, if the lesson's text wouldn't be enough weeks later."""


Check = Callable[[Any, Evidence], Passed]
"""Returns Passed or raises Mistake. The first argument is a `region_view.RegionView`, or a fake in tests."""


@dataclass(frozen=True, slots=True)
class Exercise:
    """An exercise's check, hints and metadata."""

    id: str
    """The lesson and the exercise's number, such as `05.1`."""
    title: str
    points: int
    check: Check
    hints: Sequence[str]
    """Ordered from a nudge to nearly the answer."""
    wrong: Mapping[str, Wrong]
    """Known wrong answers by the name of their mistake."""
    variables: Sequence[str] = ()
    """Names of notebook variables that are evidence."""
    prediction: Prediction | None = None
    needs: Sequence[str] | None = None
    """The earlier exercises that a replay for this one runs, together with what they need. None means all."""
    cell_seconds: float = 0.0
    """The grader allows each of the exercise's cells at least this long. Set it if the exercise involves waiting."""
    copied: Copied | None = None
    """Finds the pid or time that learners may copy from their region. It is different in the grader's region."""
    outages: Sequence[tuple[str, str]] = ()
    """The kind and the name of each fault that the exercise begins with. Its cards don't offer to end them."""
    only_computes: bool = False
    """Whether neither the answer nor the check uses the region. It can then be done at any time, without an undo."""
    location: str = field(default="", compare=False)
    """`FILE:LINE` of its definition."""

    @property
    def lesson(self) -> str:
        """The lesson's number, as `05`."""
        return self.id.partition(".")[0]

    def explain_mistake(self, mistake: Mistake) -> str:
        if mistake.name in self.wrong:
            return self.wrong[mistake.name].explanation
        return mistake.explanation


def exercise(
    id: str,
    title: str,
    *,
    points: int = 1,
    hints: Sequence[str] = (),
    wrong: Mapping[str, Wrong] | None = None,
    variables: Sequence[str] = (),
    prediction: Prediction | None = None,
    needs: Sequence[str] | None = None,
    cell_seconds: float = 0.0,
    copied: Copied | None = None,
    outages: Sequence[tuple[str, str]] = (),
    only_computes: bool = False,
) -> Callable[[Check], Exercise]:
    """Turn the decorated check function into an Exercise."""
    if not (isinstance(id, str) and re.fullmatch(r"\d\d\.\d+", id)):
        raise ValueError(f"An exercise's id is a string such as \"90.1\", and {id!r} isn't.")
    caller = sys._getframe(1)
    location = f"{caller.f_code.co_filename}:{caller.f_lineno}"

    def decorate(check: Check) -> Exercise:
        return Exercise(
            id,
            title,
            points,
            check,
            hints,
            wrong or {},
            variables,
            prediction,
            needs,
            cell_seconds,
            copied,
            outages,
            only_computes,
            location,
        )

    return decorate


def need(evidence: Evidence, name: str) -> Any:
    """Return the evidence with this name. Raise Mistake if the notebook has none."""
    if evidence.get(name) is None:
        expected = f"Your answer cell stores its result in a variable named `{name}`."
        if name not in evidence and (refusal := evidence.get(REFUSAL_KEY.format(name=name))):
            raise Mistake("no-answer", seen=str(refusal), expected=expected)
        raise Mistake(
            "no-answer",
            seen=f"There is nothing in the variable `{name}` yet.",
            expected=expected,
            explanation=(
                "Run your answer cell before the check. If the cell ends with an error, fix that first. If there is "
                "no error, look at the value that you stored: is it still `...`, or is it `None` because a function "
                "has no `return`?"
            ),
        )
    return evidence[name]


def need_lines(evidence: Evidence, name: str) -> list[str]:
    """Return the non-blank lines of evidence that is a string or a list of strings. Raise Mistake otherwise."""
    value = need(evidence, name)
    lines = value.splitlines() if isinstance(value, str) else value
    if not isinstance(lines, list) or not all(isinstance(line, str) for line in lines):
        raise Mistake(
            "not-text",
            seen=f"`{name}` is a {type(value).__name__}: {str(value)[:80]}",
            expected=f"`{name}` holds the lines that the command printed.",
            explanation="Store the output unchanged: a string, or a list of strings.",
        )
    return [line.strip() for line in lines if line.strip()]


@dataclass(frozen=True, slots=True)
class Lesson:
    """The exercises of one lesson, in order."""

    id: str
    exercises: Mapping[str, Exercise] = field(default_factory=dict)
    setup_cell: str = ""
    """A cell that creates the lesson's initial resources in an empty region (`BEGIN` in its checks)."""
    cell_seconds: float = 0.0
    """The grader allows each cell at least this long (`CELL_SECONDS` in its checks)."""
    needs_mysql: bool = False
    """If true, a grader fetches MySQL and lets the submission reach it (`MYSQL` in its checks)."""
    needs_terraform: bool = False
    """If true, a grader fetches OpenTofu and the AWS provider for the submission (`TERRAFORM` in its checks)."""
    max_scale: float = math.inf
    """A grader's lab clock runs at most this fast (`MAX_SCALE` in its checks)."""
    given_names: Sequence[str] = ()
    """What its given cells create, such as `cluster shop` or `instance shop-[1-9]` (`GIVEN_NAMES` in its checks)."""
    asked_names: Sequence[str] = ()
    """What its exercises ask learners to create, in any way (`ASKED_NAMES` in its checks)."""

    def __getitem__(self, exercise_id: str) -> Exercise:
        """Return an exercise by id. Raise CourseError if there is none."""
        if exercise_id not in self.exercises:
            known = ", ".join(self.exercises)
            raise CourseError(f"There is no exercise {exercise_id!r}. This lesson has {known}.")
        return self.exercises[exercise_id]


def load_lesson(path: Path) -> Lesson:
    """Load a lesson's checks from a file, or from the files of a folder. Raises CheckLoadError."""
    # Load the shared code first, so that the exercises import its current version and not one loaded earlier.
    files = sorted(path.glob("[!.]*.py"), key=lambda file: (file.name != SHARED_CHECKS_FILE, file)) or [path]
    modules = [vars(_import_check_file(file, path.parent)) for file in files]
    ordered = sorted(
        (value for module in modules for value in module.values() if isinstance(value, Exercise)),
        key=lambda item: [int(part) for part in item.id.split(".")],
    )
    if not ordered:
        raise CheckLoadError(f"{path} defines no exercise.")
    exercises = {item.id: item for item in ordered}
    if repeated := [item for item in ordered if exercises[item.id] is not item]:
        raise CheckLoadError(f"{repeated[0].location}: exercise {repeated[0].id} is defined twice.")
    settings = modules[0]
    return Lesson(
        ordered[0].lesson,
        exercises,
        setup_cell=str(settings.get("BEGIN", "")),
        cell_seconds=float(settings.get("CELL_SECONDS", 0.0)),
        needs_mysql=bool(settings.get("MYSQL")),
        needs_terraform=bool(settings.get("TERRAFORM")),
        max_scale=float(settings.get("MAX_SCALE", math.inf)),
        given_names=tuple(settings.get("GIVEN_NAMES", ())),
        asked_names=tuple(settings.get("ASKED_NAMES", ())),
    )


class _NoBytecodeLoader(importlib.machinery.SourceFileLoader):
    """Loads a module without cached bytecode.

    Python validates bytecode by the source's size and its mtime in seconds, so it would miss a change from `3` to `5`
    within one second.
    """

    def path_stats(self, path: str) -> Mapping[str, Any]:
        """Raise OSError, so that Python neither reads nor writes bytecode."""
        raise OSError(path)


def _import_check_file(path: Path, checks: Path) -> ModuleType:
    package = f"{PACKAGE_PREFIX}_{hashlib.sha256(str(checks.resolve()).encode()).hexdigest()[:8]}"
    if package not in sys.modules:
        package_spec = importlib.machinery.ModuleSpec(package, None, is_package=True)
        package_spec.submodule_search_locations = [str(checks)]
        sys.modules[package] = importlib.util.module_from_spec(package_spec)
    name = ".".join([package, *path.relative_to(checks).with_suffix("").parts])
    loader: Any = _NoBytecodeLoader(name, str(path))  # typeshed still requires the removed `load_module`
    spec = importlib.util.spec_from_file_location(name, path, loader=loader)
    if spec is None or spec.loader is None:
        raise CheckLoadError(f"{path} cannot be loaded as Python.")
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module
    try:
        spec.loader.exec_module(module)
    except Exception as error:
        sys.modules.pop(name, None)
        raise CheckLoadError(_format_load_error(error, path, checks)) from error
    return module


def _format_load_error(error: Exception, path: Path, checks: Path) -> str:
    """Describe an import error, with the innermost file and line that is inside `checks`."""
    locations = [(frame.filename, frame.lineno) for frame in traceback.extract_tb(error.__traceback__)]
    message = str(error)
    if isinstance(error, SyntaxError):
        locations.append((error.filename or "", error.lineno))
        message = error.msg
    file, line = next(
        (location for location in reversed(locations) if Path(location[0]).is_relative_to(checks)),
        (str(path), None),
    )
    line_prefix = f"line {line}: " if line else ""
    return f"{file} cannot be loaded: {line_prefix}{type(error).__name__}: {message}"
