"""Stores a class's assignments in the report folder.

There is a record for each lesson. Lessons that share a mark list each other, and the first of them stores the marks.
"""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from datetime import datetime
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.type_aliases import Document
from aurora_lab.common.wording import join_names
from aurora_lab.grader.counting import (
    ALL,
    CORE,
    CountRule,
    format_points,
    lessons_in_count,
    resolve_count,
    sum_counted,
)
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.submissions.migration import (
    INHERITED,
    INHERITED_NOTE,
    MAXIMA_FILE,
    inherit_assignments,
    migrate_assignments,
)

ASSIGNMENTS_FILE = "assignments.json"
FORMAT_VERSION = 2
BEST_ATTEMPT = "best"
LAST_ATTEMPT = "last"
THIS_RUN = ""
"""Stands for the lesson in an option that names none, such as `--column Homework`."""


class AssignmentError(Exception):
    """An assignment is unclear, or can't be read. The message says what to do."""


@dataclass(frozen=True, slots=True)
class Mark:
    """A learner's cell in the gradebook."""

    value: str
    is_kept: bool = False
    """Whether somebody else entered it."""
    learner_id: str = ""
    """Finds the mark again if the learner's name changes."""
    before_deduction: str = ""
    """The mark that the grader entered, if the platform has since deducted a late penalty."""

    @property
    def may_be_automatic(self) -> bool:
        """Whether it is a 0 that the platform may have entered for missing work."""
        return self.is_kept and self.value == "0"


@dataclass(slots=True)
class Assignment:
    lesson: str
    count: str = ""
    """The instructor's `--count`, INHERITED, or "" for the default."""
    counted: list[str] = field(default_factory=list)
    """The exercises that count. They are stored, so that an update of the course doesn't change marks."""
    column: str = ""
    """The column's header."""
    out_of: float | None = None
    """The instructor's maximum for the column, which beats the roster's."""
    maximum: float | None = None
    """The maximum that the marks are scaled to. None if they are entered as earned."""
    attempt: str = BEST_ATTEMPT
    due: str = ""
    """The deadline, in ISO 8601."""
    marks: dict[str, Mark] = field(default_factory=dict)
    """By the learner's name."""
    joint_lessons: list[str] = field(default_factory=list)
    """All lessons whose points add up to one mark, or [] if this one has its own."""

    @property
    def lessons(self) -> list[str]:
        return self.joint_lessons or [self.lesson]

    @property
    def label(self) -> str:
        """`lesson 05`, or `lessons 05 and 06`."""
        return f"{'lessons' if self.lessons[1:] else 'lesson'} {join_names(self.lessons)}"

    @property
    def rule(self) -> CountRule:
        return CountRule(self.count, tuple(self.counted))

    def set_count(self, count: str) -> None:
        self.count = count
        self.counted = resolve_count(ALL if count == INHERITED else count or CORE, self.lesson)

    def counted_in(self, core: Sequence[str]) -> list[str]:
        return list(self.rule.resolve(self.lesson, core))

    def scale(self, points: float, max_points: float) -> float:
        return round(points * self.maximum / max_points if self.maximum and max_points else points, 2)

    def format_mark(self, mark: Mark) -> str:
        """Return a mark with its maximum, unless it is a word such as Canvas's `EX`."""
        if self.maximum and mark.value[:1].isdecimal():
            return f"{mark.value} of {format_points(self.maximum)}"
        return mark.value

    def describe(self) -> str:
        """Say what counts, or return "" if there is nothing to choose and nothing was chosen."""
        notes = []
        exercises = ", ".join(self.counted)
        if self.count == INHERITED:
            notes.append(f"{INHERITED_NOTE} To change that, add --count {CORE}.")
        elif self.counted == resolve_count(ALL, self.lesson):
            notes += ["Every exercise counts."] if self.count else []
        elif self.counted == resolve_count(CORE, self.lesson):
            notes.append(
                f"The core counts: {exercises}. To count the optional exercises too, add --count {ALL}."
            )
        else:
            notes.append(f"These exercises count: {exercises}.")
        if self.attempt == LAST_ATTEMPT:
            notes.append("The last attempt counts.")
        if self.due:
            notes.append(f"It was due {datetime.fromisoformat(self.due):%Y-%m-%d %H:%M %z}.")
        return " ".join(notes)


@dataclass(frozen=True, slots=True)
class AssignmentOptions:
    """What the command line says about assignments. The mappings are keyed by lesson, or by THIS_RUN."""

    lessons: frozenset[str] = frozenset()
    count: str = ""
    columns: Mapping[str, str] = field(default_factory=dict)
    maxima: Mapping[str, float] = field(default_factory=dict)
    attempt: str = ""
    due: datetime | None = None

    @property
    def named_lessons(self) -> set[str]:
        return {*self.columns, *self.maxima, *lessons_in_count(self.count)} - {THIS_RUN}


class Assignments:
    def __init__(self, folder: Path | None = None, inherited_lessons: Collection[str] = ()) -> None:
        """Load the assignments stored in `folder`. Raise AssignmentError.

        `inherited_lessons` are those that have grades there, but no assignment.
        """
        self._folder = folder
        self._default_count = ""
        self._by_lesson: dict[str, Assignment] = {}
        self.accepts_unclear_rows = False
        """Whether to accept ambiguous adjustments. Only a migrated folder does."""
        if folder is None:
            return
        path = folder / ASSIGNMENTS_FILE
        try:
            if path.exists():
                self._load(json.loads(path.read_bytes()), path)
            elif inherited_lessons:
                path = folder / MAXIMA_FILE
                self._load(inherit_assignments(path, inherited_lessons), path)
        except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
            raise AssignmentError(
                f"{path} cannot be read ({type(error).__name__}: {error}). Restore it, or remove it and give each "
                "assignment's options again."
            ) from error

    def __iter__(self) -> Iterator[Assignment]:
        return iter([self._by_lesson[lesson] for lesson in sorted(self._by_lesson)])

    def __contains__(self, lesson: str) -> bool:
        return lesson in self._by_lesson

    def get(self, lesson: str) -> Assignment:
        """Return a lesson's assignment, or else one with the defaults, which isn't stored."""
        if lesson in self._by_lesson:
            return self._by_lesson[lesson]
        assignment = Assignment(lesson)
        assignment.set_count(self._default_count)
        return assignment

    def add(self, lesson: str) -> Assignment:
        return self._by_lesson.setdefault(lesson, self.get(lesson))

    def first_part(self, lesson: str) -> Assignment:
        """Return the record that has the marks of a lesson's assignment."""
        return self.get(self.get(lesson).lessons[0])

    def first_parts(self) -> list[Assignment]:
        """Return one record for each mark."""
        return [assignment for assignment in self if assignment.lesson == assignment.lessons[0]]

    def sum_points(self, lessons: Sequence[str]) -> float:
        """Return the points that count in these lessons, or 0 if they aren't known in advance, as in a shift."""
        points = [sum_counted(max_points_by_exercise(lesson), self.get(lesson).counted) for lesson in lessons]
        return sum(points) if all(points) else 0

    def format_maximum(self, lessons: Sequence[str]) -> str:
        """Return the maximum of a mark for these lessons: the column's, else their points, else a placeholder."""
        assignment = self.get(lessons[0])
        maximum = (assignment.lessons == lessons and assignment.maximum) or self.sum_points(lessons)
        return format_points(maximum) if maximum else "MAXIMUM"

    def join(self, lessons: Sequence[str]) -> None:
        """Give exactly these lessons one mark. They leave the assignments that they were part of."""
        for assignment in self:
            is_member = assignment.lesson in lessons
            joint = lessons if is_member else [other for other in assignment.lessons if other not in lessons]
            assignment.joint_lessons = sorted(joint) if len(joint) > 1 else []
            if assignment.lesson != assignment.lessons[0]:
                assignment.marks = {}

    def apply_options(self, lessons: Collection[str], options: AssignmentOptions) -> None:
        """Apply all options but the columns, which need the roster. Raise AssignmentError.

        `lessons` are this run's.
        """
        are_chosen = set(lessons) <= options.lessons or sorted(lessons) == self.get(min(lessons)).lessons
        if len(lessons) > 1 and not are_chosen and THIS_RUN in (*options.columns, *options.maxima):
            raise AssignmentError(
                f"This run has lessons {', '.join(sorted(lessons))}. Name the assignment's with --lesson, such as "
                f"--lesson {max(lessons)}, or --lesson {','.join(sorted(lessons))} for one mark from all."
            )
        counted_lessons = lessons_in_count(options.count)
        if others := counted_lessons.difference(lessons):
            raise AssignmentError(
                f"--count names an exercise of lesson {min(others)}, which isn't being graded."
            )
        for lesson in options.lessons:
            self.add(lesson)
        if options.count == CORE:
            self._default_count = ""
        for lesson in lessons:
            if options.count and (not counted_lessons or resolve_count(options.count, lesson)):
                self.add(lesson).set_count(options.count)
            if options.attempt:
                self.add(lesson).attempt = options.attempt
            if options.due:
                self.add(lesson).due = options.due.astimezone().isoformat()
        for key, maximum in options.maxima.items():
            for lesson in lessons if key == THIS_RUN else self.get(key).lessons:
                self.add(lesson).out_of = maximum

    def save(self) -> None:
        """Raise OSError."""
        if self._folder is not None and self._by_lesson:
            stored = {
                "version": FORMAT_VERSION,
                "default_count": self._default_count,
                "accepts_unclear_rows": self.accepts_unclear_rows,
                "assignments": [asdict(assignment) for assignment in self],
            }
            self._folder.mkdir(parents=True, exist_ok=True)
            write_atomically(self._folder / ASSIGNMENTS_FILE, json.dumps(stored, indent=1) + "\n")

    def _load(self, stored: Document, path: Path) -> None:
        if stored["version"] > FORMAT_VERSION:
            raise AssignmentError(f"{path} was written by a newer release. Update aurora-lab.")
        self._default_count = stored["default_count"]
        self.accepts_unclear_rows = migrate_assignments(stored)["accepts_unclear_rows"]
        for fields in stored["assignments"]:
            marks = {name: Mark(**mark) for name, mark in fields["marks"].items()}
            self._by_lesson[fields["lesson"]] = Assignment(**{**fields, "marks": marks})
