"""Stores a class's grades between runs, so that unchanged submissions aren't graded again."""

import hashlib
import json
import os
import threading
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from functools import cache
from pathlib import Path
from time import monotonic

from aurora_lab.course.formats.edition_archive import list_archive_files
from aurora_lab.course.formats.own_words import WORD_TABLE_FILE
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.emulator.controlplane.release import release_version
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.report import Attempt, Submission, submission_from_dict, write_reports
from aurora_lab.grader.submissions.migration import find_inherited_lessons, migrate_submission
from aurora_lab.grader.submissions.roster import Submitter

GRADES_FILE = "grades.json"
DEFAULT_OPTIONS = GradeOptions(cell_timeout_seconds=30.0)
"""Those of `aurora-lab grade`."""


class GradeStoreError(Exception):
    """The report folder can't be used. The message says what to do."""


def grading_digest(content: bytes, lesson: str, options: GradeOptions = DEFAULT_OPTIONS) -> str:
    """Return a hash of everything that decides a submission's grades."""
    limits = (options.cell_timeout_seconds or 0, options.memory_mib)
    grader = f"{release_version()} {list(map(float, limits))}"
    return content_hash(grader.encode() + _course_digest(lesson) + content)


def content_hash(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:32]


@cache
def _course_digest(lesson: str) -> bytes:
    """Hash a lesson's checks, and its notebooks and solutions in all editions."""
    try:
        course = find_places().owner(lesson)
        files = [
            *course.shared_check_files(),
            *course.check_files(lesson),
            *course.checks.glob(WORD_TABLE_FILE),
        ]
        for folder in (course.lessons, course.solutions):
            files += [*folder.glob(f"{lesson}_*"), *list_archive_files(folder, lesson)]
        return hashlib.sha256(b"".join(file.read_bytes() for file in sorted(files))).digest()
    except CourseError, OSError:
        return b""


class GradeStore:
    """The newest grades of each notebook, by path. Thread-safe.

    Writes are throttled, so that they don't slow down a large class. Call `save` to flush any unsaved grades.
    """

    def __init__(
        self, folder: Path | None, *, regrade: bool = False, options: GradeOptions = DEFAULT_OPTIONS
    ) -> None:
        """Load the grades from `folder`, or keep them only in memory if it is None. Raise GradeStoreError.

        With `regrade`, no stored grades are reused. `options` are those of this run.
        """
        self.options = options
        self._folder = folder
        self._regrade = regrade
        self._lock = threading.Lock()
        self._next_write = 0.0
        self._is_saved = False
        self._by_path: dict[str, Submission] = {}
        self._paths_by_learner: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
        """Keyed by the learner's name and id."""
        self.inherited_lessons: set[str] = set()
        """The lessons that have grades from before the folder had assignments."""
        if folder is None or not (folder / GRADES_FILE).exists():
            return
        self._is_saved = True
        try:
            stored = json.loads((folder / GRADES_FILE).read_text(encoding="utf-8"))
            for submission in map(submission_from_dict, map(migrate_submission, stored)):
                self._put(submission.place or self._relative_path(submission.name), submission)
            self.inherited_lessons = find_inherited_lessons(stored)
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise GradeStoreError(
                f"The stored grades in {folder / GRADES_FILE} cannot be read ({type(error).__name__}: {error}). "
                "Choose another folder, or remove that file to start over."
            ) from error

    def all_submissions(self) -> list[Submission]:
        with self._lock:
            return [submission.as_reported() for submission in self._by_path.values()]

    def find_attempts(self, submission: Submission) -> list[Attempt]:
        """Return the stored attempts by the same learner at the same assignment."""
        with self._lock:
            stored = self._find_by_learner(submission.student, submission.student_id)
        return [
            attempt for item in stored for attempt in item.attempts if attempt.lesson == submission.assignment
        ]

    def update_all(self, change: Callable[[Submission], Submission]) -> None:
        with self._lock:
            changed = {path: change(submission) for path, submission in self._by_path.items()}
            self._is_saved &= changed == self._by_path
            self._by_path = changed

    def find_previous(self, name: str) -> Submission | None:
        """Return the stored submission for a notebook's path, whatever the current folder is."""
        with self._lock:
            return self._by_path.get(self._relative_path(name))

    def list_earlier_grades(self, name: str, submitter: Submitter) -> list[Submission]:
        """Return what is stored for this path, and for the learner at others, such as those of an earlier download."""
        with self._lock:
            others = self._find_by_learner(submitter.name, submitter.id) if submitter.name else []
        return list(filter(None, [self.find_previous(name), *others]))

    def find_unchanged(self, name: str, content: bytes, submitter: Submitter) -> Submission | None:
        """Return a notebook's stored grades if nothing that decides them has changed.

        Grades that a busy machine may have lowered aren't reused.
        """
        if self._regrade:
            return None
        for stored in self.list_earlier_grades(name, submitter):
            in_doubt = any(result.in_doubt for result in stored.results)
            is_reliable = stored.results and not in_doubt and stored.contains in ("", stored.lesson)
            if is_reliable and stored.digest == grading_digest(content, stored.lesson, self.options):
                return replace(stored, name=name, newer="", contains="")
        return None

    def add(self, submission: Submission) -> Submission:
        """Store a notebook's newest grades, and return the stored submission. Raise OSError.

        Earlier files at the same path are kept as attempts. An ungraded file never replaces grades.
        """
        with self._lock:
            path = self._relative_path(submission.name)
            previous = self._by_path.get(path)
            now = datetime.now().astimezone().isoformat(timespec="seconds")
            stored = replace(submission, place=path, graded=submission.graded or now)
            if previous is not None and previous.results and submission.trouble:
                is_newer = submission.content != previous.content
                stored = replace(previous, newer=submission.trouble) if is_newer else previous
                if submission.is_stray and not is_newer:
                    # Keep the results, for reuse once the notebook's own lesson is assigned.
                    stored = replace(previous, assignment=submission.assignment, contains=submission.contains)
            elif previous is not None:
                # Regrading a file isn't a new attempt.
                earlier = [
                    item
                    for item in previous.attempts
                    if not (stored.results and is_same_file(item, stored.as_attempt()))
                ]
                stored = replace(stored, name=previous.name, earlier=earlier)
                if not stored.results and stored.content == previous.content:
                    stored = replace(stored, graded=previous.graded or now)
            else:
                stored = replace(stored, earlier=())
            self._put(path, stored)
            self._is_saved = False
            if monotonic() >= self._next_write:
                self._write()
            return stored

    def forget_removed_files(self, paths: Sequence[Path], names: Collection[str]) -> None:
        """Forget the files below `paths` that aren't in `names`, unless they have grades or a confirmed owner."""
        with self._lock:
            roots = {Path(self._relative_path(str(path))) for path in paths}
            current = set(map(self._relative_path, names))
            for path, item in list(self._by_path.items()):
                has_owner = item.platform if item.roster_id is None else item.roster_id
                is_orphan = not (has_owner or item.results or item.earlier or item.partial)
                if is_orphan and path not in current and not roots.isdisjoint(Path(path).parents):
                    del self._by_path[path]
                    self._is_saved = False

    def record_pending(self, current: Iterable[Submission], ungraded: Iterable[Submission]) -> None:
        """Remember a run's ungraded files for later runs, in place of the same learners' earlier ones."""
        lessons = {self._relative_path(item.name): item.expected_lesson for item in ungraded}
        owners = set(map(_owner_and_lesson, current))
        self.update_all(
            lambda item: (
                replace(item, pending_lesson=lessons.get(item.place, ""))
                if item.place in lessons or _owner_and_lesson(item) in owners
                else item
            )
        )

    def save(self) -> None:
        """Write any unsaved grades. Raise OSError."""
        with self._lock:
            if not self._is_saved:
                self._write()

    def _find_by_learner(self, name: str, student_id: str) -> list[Submission]:
        paths = sorted(self._paths_by_learner[name, student_id])
        return [self._by_path[path] for path in paths if path in self._by_path]

    def _put(self, path: str, submission: Submission) -> None:
        self._by_path[path] = submission
        self._paths_by_learner[submission.student, submission.student_id].add(path)

    def _relative_path(self, name: str) -> str:
        """Return a notebook's path relative to the reports folder, which doesn't depend on the current folder."""
        if self._folder is None:
            return name
        try:
            return Path(os.path.relpath(name, self._folder)).as_posix()
        except ValueError:  # on another drive
            return Path(name).absolute().as_posix()

    def _write(self) -> None:
        if self._folder is not None:
            started_at = monotonic()
            write_reports(self._folder, list(self._by_path.values()))
            self._is_saved = True
            self._next_write = monotonic() + 20 * (monotonic() - started_at)


def _owner_and_lesson(submission: Submission) -> Hashable:
    return submission.roster_id or submission.student, submission.expected_lesson


def is_same_file(first: Attempt, second: Attempt) -> bool:
    """Return whether two attempts of a learner are the same file, submitted once.

    Attempts without a content hash are compared by time.
    """
    if first.sequence and second.sequence and first.sequence != second.sequence:
        return False
    if first.content and second.content:
        return first.content == second.content
    return first.handed_in == second.handed_in
