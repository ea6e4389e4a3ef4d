"""Decides which lesson a download was handed in for: by `--lesson`, by a proposal, or by asking."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Sequence, Set
from dataclasses import dataclass

from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.assignments import AssignmentError, AssignmentOptions, Assignments
from aurora_lab.grader.submissions.attribution import identity
from aurora_lab.grader.submissions.grade_store import GradeStore
from aurora_lab.grader.submissions.roster import MOODLE, Roster, Submitter
from aurora_lab.grader.submissions.run import PreparedRun


@dataclass(frozen=True, slots=True)
class _Notebook:
    """One notebook of a download."""

    learner: Hashable
    lesson: str
    is_known: bool
    """Whether an earlier run took this very file for an assignment. If so, `lesson` is that assignment's."""


def choose_lessons(
    run: PreparedRun,
    store: GradeStore,
    assignments: Assignments,
    roster: Roster | None,
    options: AssignmentOptions,
) -> set[str]:
    """Return the lessons of a run. Raise AssignmentError.

    Without a roster, no mark is entered anywhere, so every notebook may be graded as its own lesson.
    """
    files = []
    for item in run.files:
        if lesson := item.submission.assignment:
            previous = store.find_previous(item.file.name)
            is_same = previous is not None and previous.content == item.submission.content
            earlier_lesson = previous.expected_lesson if previous and is_same else ""
            is_known = earlier_lesson in assignments
            learner = identity(item.submitter, roster) if item.submitter.name else item.file.name
            files.append(_Notebook(learner, earlier_lesson if is_known else lesson, is_known))
    if options.lessons:
        expected = {item.submission.assignment for item in run.files}
        if len({file.learner for file in files}) == 1:  # one learner may hand in the wrong file, but not all
            expected |= {assignment.lesson for assignment in assignments}
        if roster is not None and files and (absent := options.lessons - expected):
            raise AssignmentError(
                f"No notebook is of lesson {min(absent)}. {_describe_lessons(files)} Check --lesson and the download."
            )
        return set(options.lessons)
    if roster is None or not files:
        return {file.lesson for file in files}
    stored = [item for item in store.all_submissions() if item.lesson in assignments]
    learners = {(item.lesson, item.student or item.name, item.student_id) for item in stored}
    return _propose_lessons(
        files,
        named=options.named_lessons,
        assigned={item.lesson for item in stored if _fits_roster(item, roster)},
        class_size=max(Counter(lesson for lesson, *_ in learners).values(), default=0),
    )


def _fits_roster(submission: Submission, roster: Roster) -> bool:
    """Return whether the roster can take this submission's mark. Moodle's worksheet is for one assignment."""
    if submission.platform != MOODLE or not roster.has_ids_of(MOODLE):
        return True
    return bool(roster.matching_rows(Submitter(submission.student, submission.student_id, platform=MOODLE)))


def _propose_lessons(
    files: Sequence[_Notebook], *, named: Set[str], assigned: Set[str], class_size: int
) -> set[str]:
    """Return the lesson that most learners handed in. Raise AssignmentError if that leaves a doubt.

    A folder that grows over a term also yields the earlier assignments whose files are still in it.

    `named` are the lessons that options such as `--column` mention, and `assigned` those with grades that fit
    the roster. Only most of `class_size` can start another one, since a lone file may be the wrong one.
    """
    counts = _count_learners(files)
    learner_count = len({file.learner for file in files})
    common = {lesson for lesson, count in counts.items() if 2 * count > learner_count}
    known = common & {file.lesson for file in files if file.is_known}
    new = common - known
    if common & named or (known and not new):
        return known | (common & named)
    if len(new) == 1 and named <= assigned and (new <= assigned or 2 * counts[min(new)] > class_size):
        return common
    if len(named - assigned) == 1 and named - assigned <= counts.keys():
        return known | (named - assigned)
    raise AssignmentError(
        f"Which lesson is the assignment? {_describe_lessons(files)} Add --lesson NUMBER. Nothing was graded."
    )


def _describe_lessons(files: Sequence[_Notebook]) -> str:
    parts = [
        f"lesson {lesson} from {count} learner{'' if count == 1 else 's'}"
        for lesson, count in sorted(_count_learners(files).items())
    ]
    return f"These files hold {', '.join(parts)}."


def _count_learners(files: Sequence[_Notebook]) -> Counter[str]:
    return Counter(lesson for _, lesson in {(file.learner, file.lesson) for file in files})
