"""Graded submissions and their reports: JSON for programs, JUnit XML for CI, and Markdown for people."""

import json
import re
import unicodedata
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.wording import one_line
from aurora_lab.common.xml_text import strip_invalid_xml
from aurora_lab.grader.counting import CountRule, format_breakdown, is_counted
from aurora_lab.grader.grade import Result
from aurora_lab.grader.lesson_info import describe_name_mismatch, extra_exercise_ids

JUNIT_SUITES_NAME = "aurora-lab grade"
OPTIONAL_FIELDS = (
    "student",
    "student_id",
    "handed_in",
    "digest",
    "content",
    "late",
    "graded",
    "place",
    "feedback",
    "newer",
    "contains",
    "assignment",
    "partners",
    "platform",
    "submitted",
    "sequence",
    "upload",
    "roster_id",
    "pending_lesson",
    "predictions",
)
"""The fields of a submission that are stored under their own names, and have defaults."""


@dataclass(frozen=True, slots=True)
class Attempt:
    """The points of one attempt at a lesson."""

    lesson: str
    handed_in: str
    of: int
    exercises: dict[str, int]
    """Points by the exercise's id."""
    content: str = ""
    """A hash of the file. Empty if unknown."""
    late: bool = False
    """Whether the learning platform marked it as late."""
    graded: str = ""
    """When it was graded, in ISO 8601."""
    submitted: str = ""
    sequence: int = 0
    upload: str = ""
    core: Sequence[str] = ()
    """See `Result.core`."""

    @property
    def points(self) -> int:
        return sum(self.exercises.values())


@dataclass(frozen=True, slots=True)
class Submission:
    """One submitted notebook, with its learner and its results."""

    name: str
    """The file's path, as passed to the grader."""
    sandbox: str = ""
    """The description of the sandbox in which it ran."""
    results: Sequence[Result] = ()
    trouble: str = ""
    """Why it could not be graded. Empty if it was graded."""
    student: str = ""
    """The learner's name, as derived from the path."""
    student_id: str = ""
    """The learner's id on the learning platform."""
    handed_in: str = ""
    """The file's modification time, in ISO 8601."""
    digest: str = ""
    """A hash of everything that decides the grades. They are reused while it is unchanged."""
    earlier: Sequence[Attempt] = ()
    """The attempts that were submitted at the same path before."""
    content: str = ""
    """A hash of the file alone."""
    late: bool = False
    """Whether the learning platform marked it as late."""
    graded: str = ""
    """When it was graded, in ISO 8601."""
    place: str = ""
    """The file's path relative to the reports folder."""
    feedback: str = ""
    """The destination of the feedback page, such as `moodle/…`: the platform's name, then a path in its zip."""
    newer: str = ""
    """Why a newer file at this path could not be graded. If set, the grades are those of the previous file."""
    contains: str = ""
    """The lesson that its cells belong to, if it was handed in for another one."""
    partial: Sequence[Result] = ()
    """The results of a run in which the grader itself failed. They don't count as grades and aren't stored."""
    assignment: str = ""
    """The lesson that it was handed in for."""
    partners: Sequence[Sequence[str]] = ()
    """The name and id of each other member, if the platform lists it as a group's submission."""
    platform: str = ""
    """The learning platform that named the file."""
    submitted: str = ""
    """When the platform received it, in ISO 8601."""
    sequence: int = 0
    """A number from the file's name that grows with each submission, or 0."""
    upload: str = ""
    """Equal for the files that a learner submitted together, or "" if that is unknown."""
    roster_id: str | None = None
    """The learner's id in the roster that it was graded with. "" if they weren't in it, and None without a roster."""
    rule: CountRule = field(default_factory=CountRule)
    """Which exercises count. It is stored with the assignment, not with the submission."""
    pending_lesson: str = ""
    """The lesson for which this upload has an ungraded file. Cleared once a run has other files of the learner."""
    predictions: dict[str, str] = field(default_factory=dict)
    """The letter in each of the notebook's prediction cells, by exercise."""

    @property
    def counted(self) -> Sequence[str]:
        """The exercises that count in this notebook's edition; if empty, today's core."""
        return self.rule.resolve(self.lesson, self.core)

    @property
    def points(self) -> int:
        return sum(result.points for result in self.results)

    @property
    def max_points(self) -> int:
        return sum(result.of for result in self.results)

    @property
    def lesson(self) -> str:
        """The lesson's number, or "" if it was not graded."""
        return self.results[0].lesson if self.results else ""

    @property
    def core(self) -> Sequence[str]:
        """See `Result.core`."""
        return self.results[0].core if self.results else ()

    @property
    def expected_lesson(self) -> str:
        """The lesson that it was submitted for, graded or not, or "" if that is unknown."""
        return self.assignment or self.lesson

    @property
    def is_stray(self) -> bool:
        """Whether the notebook was handed in for the wrong lesson."""
        return self.contains not in ("", self.expected_lesson)

    @property
    def without_extras(self) -> Submission:
        """A copy without the results of the lesson's extra exercises."""
        return replace(self, rule=CountRule()).only_counted

    @property
    def only_counted(self) -> Submission:
        """A copy with the results that count toward the mark."""
        return replace(self, results=[result for result in self.results if self.counts(result)])

    def counts(self, result: Result) -> bool:
        return not self.is_stray and is_counted(result.exercise, self.counted)

    def format_score(self, unit: str = " points") -> str:
        """Return the points that count, and the others beside them."""
        counted = self.only_counted
        max_points = {result.exercise: result.of for result in self.results}
        breakdown = format_breakdown(self.as_attempt().exercises, max_points, self.counted)
        return f"{counted.points} of {counted.max_points}{unit}{breakdown}"

    @property
    def mismatch_warning(self) -> str:
        """Why this may be the wrong file, or "" if nothing suggests that."""
        if self.is_stray:
            return f"It contains lesson {self.contains}, but the assignment is lesson {self.expected_lesson}."
        return describe_name_mismatch(self.name, self.lesson)

    def as_reported(self) -> Submission:
        """Return the submission or, if it was handed in for the wrong lesson, a copy without results."""
        if not self.is_stray:
            return self
        return replace(self, results=(), trouble=self.mismatch_warning, assignment=self.expected_lesson)

    @property
    def attempts(self) -> list[Attempt]:
        return [*self.earlier, *([self.as_attempt()] if self.results and not self.is_stray else [])]

    def as_ungraded(self) -> Submission:
        """Return a copy without grades, whose `trouble` lists the grader's errors in its results."""
        by_error: dict[str, list[str]] = {}
        for result in self.results:
            if result.error:
                by_error.setdefault(result.error, []).append(result.exercise)
        messages = [f"{', '.join(exercises)}: {error}" for error, exercises in by_error.items()]
        if other_max_points := sum(result.of for result in self.results if not result.error):
            messages.append(f"The other exercises would earn {self.points} of {other_max_points}.")
        messages.append(
            "This is a failure of the grader, not of the answer. Run the command again once the cause is fixed."
        )
        return replace(self, results=(), partial=self.results, trouble=" ".join(messages))

    def as_attempt(self) -> Attempt:
        points = {result.exercise: result.points for result in self.results}
        return Attempt(
            self.lesson,
            self.handed_in,
            self.max_points,
            points,
            self.content,
            late=self.late,
            graded=self.graded,
            submitted=self.submitted,
            sequence=self.sequence,
            upload=self.upload,
            core=list(self.core),
        )

    def as_dict(self) -> dict[str, Any]:
        core = replace(self, results=[result for result in self.results if not result.is_extra])
        counted = self.only_counted
        return {
            "notebook": self.name,
            "lesson": self.lesson,
            "sandbox": self.sandbox,
            "points": self.points,
            "of": self.max_points,
            "counted": {"points": counted.points, "of": counted.max_points},
            "core": {"points": core.points, "of": core.max_points},
            "extras": {"points": self.points - core.points, "of": self.max_points - core.max_points},
            "mismatch": self.mismatch_warning,
            "trouble": self.trouble,
            "earlier": [asdict(attempt) for attempt in self.earlier],
            **{name: getattr(self, name) for name in OPTIONAL_FIELDS},
            "exercises": [
                {
                    name: value
                    for name, value in asdict(result).items()
                    if name not in ("notebook", "lesson", "kind", "core")
                }
                | {"extra": result.is_extra, "counted": self.counts(result)}
                for result in self.results
            ],
        }


def exercise_title(result: Result) -> str:
    return f"{result.item} (optional)" if result.is_extra else result.item


def submission_from_dict(stored: dict[str, Any]) -> Submission:
    """Parse the output of `as_dict`. Raise KeyError, TypeError or ValueError."""
    core = _read_core(stored["lesson"], stored["exercises"])
    results = [
        Result(
            **{name: value for name, value in item.items() if name not in ("cells", "extra", "counted")},
            cells=tuple(item["cells"]),
            core=core,
            notebook=stored["notebook"],
            lesson=stored["lesson"],
            kind="exercise",
        )
        for item in stored["exercises"]
    ]
    submission = Submission(
        stored["notebook"],
        stored["sandbox"],
        results,
        stored["trouble"],
        earlier=[Attempt(**{"core": core, **attempt}) for attempt in stored["earlier"]],
        **{name: stored[name] for name in OPTIONAL_FIELDS if name in stored},
    )
    return submission.as_ungraded() if any(result.error for result in results) else submission


def _read_core(lesson: str, exercises: Sequence[dict[str, Any]]) -> tuple[str, ...]:
    """Reconstruct `Result.core` from the `extra` flags of stored results."""
    core = tuple(item["exercise"] for item in exercises if item.get("extra") is False)
    current = tuple(
        item["exercise"] for item in exercises if item["exercise"] not in extra_exercise_ids(lesson)
    )
    return () if core == current else core


def write_reports(folder: Path, submissions: Sequence[Submission]) -> None:
    """Write `grades.json`, `grades.xml` (JUnit) and `grades.md`."""
    folder.mkdir(parents=True, exist_ok=True)
    reported = [item.as_reported() for item in submissions]
    # Replace the files atomically, so that the old grades survive if the process is killed.
    write_atomically(
        folder / "grades.json", json.dumps([item.as_dict() for item in submissions], indent=1) + "\n"
    )
    write_atomically(folder / "grades.xml", format_junit(reported))
    write_atomically(folder / "grades.md", format_markdown(reported))


def format_junit(submissions: Sequence[Submission]) -> str:
    """Return JUnit XML with a test suite per submission and a test case per exercise.

    An unsolved exercise that doesn't count is skipped.
    """
    root = ElementTree.Element("testsuites", name=JUNIT_SUITES_NAME)
    for submission in submissions:
        failed = sum(not result.passed for result in submission.only_counted.results)
        suite = ElementTree.SubElement(
            root,
            "testsuite",
            name=submission.name,
            tests=str(len(submission.results) or 1),
            failures=str(failed),
            errors=str(int(bool(submission.trouble))),
        )
        if submission.trouble:
            case = ElementTree.SubElement(suite, "testcase", classname=submission.name, name="grading")
            ElementTree.SubElement(case, "error", message=submission.trouble)
        for result in submission.results:
            case = ElementTree.SubElement(suite, "testcase", classname=submission.name, name=result.item)
            if not result.passed and not submission.counts(result):
                ElementTree.SubElement(case, "skipped", message=f"It doesn't count. {result.seen}")
            elif not result.passed:
                failure = ElementTree.SubElement(case, "failure", type=result.name, message=result.seen)
                failure.text = "\n".join(
                    filter(None, [result.expected, result.explanation, result.note, *result.cells])
                )
            if result.is_extra:
                properties = ElementTree.SubElement(case, "properties")
                ElementTree.SubElement(properties, "property", name="extra", value="true")
    ElementTree.indent(root)
    return strip_invalid_xml(ElementTree.tostring(root, encoding="unicode", xml_declaration=True)) + "\n"


def format_markdown(
    submissions: Sequence[Submission],
    changes: Sequence[Sequence[str]] = (),
    summary: Iterable[str] = (),
    name_owner: Callable[[Submission], str] = lambda submission: submission.student,
) -> str:
    """Return the lines of `summary`, a table of all submissions by learner, and the results of each.

    `changes` has a row for each adjustment by the teacher: learner, exercise, points and reason.
    """
    entries = _label_submissions(submissions, name_owner)
    rows = [
        (owner, file, "not graded" if submission.trouble else submission.format_score(unit=""))
        for owner, file, submission in entries
    ]
    lines = ["# Grades", "", *summary, *format_table("Files", ("learner", "file", "points"), rows)]
    sandboxes = Counter(submission.sandbox for submission in submissions if submission.sandbox)
    for sandbox, count in sandboxes.most_common():
        share = f" ({count} of the files)" if len(sandboxes) > 1 else ""
        lines += [f"Graded {escape_markdown(sandbox)}{share}.", ""]
    lines += format_table("Changed by hand", ("learner", "exercise", "points", "reason"), changes)
    for owner, file, submission in entries:
        heading = one_line(f"{owner}: {file}" if owner else file)
        lines += [f"## {escape_markdown(heading)}", "", *_format_results(submission), ""]
    return "\n".join(lines)


def _format_results(submission: Submission) -> Iterator[str]:
    if submission.trouble:
        yield escape_markdown(submission.trouble)
    if submission.newer:
        yield f"A newer file could not be graded: {escape_markdown(submission.newer)}"
    if submission.mismatch_warning and submission.results:
        yield f"Is this the right file? {submission.mismatch_warning}\n"
    for result in submission.results:
        text = escape_markdown(f"{exercise_title(result)}: {result.seen}")
        yield f"- [{'x' if result.passed else ' '}] {text}"
        if not result.passed and result.explanation:
            yield f"  {escape_markdown(result.explanation)}"
        if result.note:
            yield f"  {escape_markdown(result.note)}"


def _label_submissions(
    submissions: Sequence[Submission], name_owner: Callable[[Submission], str]
) -> list[tuple[str, str, Submission]]:
    """Return each submission with its owner and file name, sorted. A file gets its folders only if it needs them."""
    shorten = path_shortener([submission.name for submission in submissions])
    named = [(name_owner(submission), Path(submission.name).name, submission) for submission in submissions]
    counts = Counter(entry[:2] for entry in named)
    entries = [
        (owner, file if owner and counts[owner, file] == 1 else shorten(submission.name), submission)
        for owner, file, submission in named
    ]
    return sorted(entries, key=lambda entry: (not entry[0], name_sort_key(entry[0]), name_sort_key(entry[1])))


def path_shortener(paths: Sequence[str]) -> Callable[[str], str]:
    """Return a function that cuts one of `paths` down to its file and folder, or as many folders as make it unique."""

    def endings(path: str) -> list[str]:
        parts = path.split("/")
        return ["/".join(parts[-count:]) for count in range(2, len(parts) + 1)]

    counts = Counter(ending for path in set(paths) for ending in endings(path))
    return lambda path: next((ending for ending in endings(path) if counts[ending] == 1), path)


def name_sort_key(name: str) -> tuple[str, str]:
    """Sort without regard to case and accents."""
    letters = unicodedata.normalize("NFKD", name.casefold())
    return "".join(letter for letter in letters if not unicodedata.combining(letter)), name


def join_names(names: Iterable[str]) -> str:
    """Sort and join names. Some platforms write a name as `Smith, Ann`, which needs another separator."""
    ordered = sorted(names, key=name_sort_key)
    return ("; " if any("," in name for name in ordered) else ", ").join(ordered)


def format_table(title: str, header: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    """Return the lines of a Markdown table, between its heading and a blank line. Without rows, return none."""
    lines = [f"## {title}", "", _format_row(header), "|---" * len(header) + "|", *map(_format_row, rows), ""]
    return lines if rows else []


def _format_row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(escape_markdown(' '.join(cell.split())) for cell in cells)} |"


def escape_markdown(text: str) -> str:
    """Escape untrusted text so that it can't form links, images, table cells or HTML tags."""
    return re.sub(r"([\\|\[!])", r"\\\1", text).replace("<", "&lt;")
