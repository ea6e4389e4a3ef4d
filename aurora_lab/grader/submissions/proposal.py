"""Decides which lesson a download was handed in for: by `--lesson`, by a proposal, or by asking."""

from collections import Counter
from collections.abc import Hashable, Sequence, Set
from dataclasses import dataclass

from aurora_lab.common.wording import pluralize
from aurora_lab.course.places import find_places
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.adjustments import ADJUSTMENTS_FILE
from aurora_lab.grader.submissions.assignments import AssignmentError, AssignmentOptions, Assignments
from aurora_lab.grader.submissions.attribution import find_platform_assignment
from aurora_lab.grader.submissions.grade_store import GradeStore
from aurora_lab.grader.submissions.gradebook_columns import with_joint_lessons
from aurora_lab.grader.submissions.learners import submitter_of
from aurora_lab.grader.submissions.roster import GITHUB, MOODLE, Roster
from aurora_lab.grader.submissions.run import PreparedRun


@dataclass(frozen=True, slots=True)
class _Notebook:
    """One notebook of a download."""

    learner: Hashable
    lesson: str
    is_known: bool
    """Whether an earlier run attributed this same file to an assignment. If so, `lesson` is from that assignment."""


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
    files = _list_notebooks(run, store, assignments)
    if roster is None:
        return set(options.lessons) or {file.lesson for file in files}
    stored = [item for item in store.all_submissions() if item.lesson in assignments]
    graded = {item.lesson for item in stored}
    graded_here, graded_elsewhere = _compare_platform_assignments(stored, run, roster)
    lessons = set(options.lessons)
    if files and lessons:
        _validate_lessons(lessons, run, files, assignments, graded)
    elif files:
        learners = {(item.lesson, item.student or item.name, item.student_id) for item in stored}
        lessons = _propose_lessons(
            files,
            named=options.named_lessons,
            assigned=graded - graded_elsewhere,
            class_size=max(Counter(lesson for lesson, *_ in learners).values(), default=0),
        )
        lessons |= with_joint_lessons(lessons, assignments, roster, options.columns)
    # A single-assignment export has only one column, so a lesson of another assignment would be added to its mark.
    owners = graded_here - lessons if roster.assignment_column is None else graded_here
    if (misplaced := lessons & graded_elsewhere) and owners:
        source = "worksheet" if roster.is_moodle_worksheet else "download"
        raise AssignmentError(
            f"This {source} is from the assignment for lesson {min(owners)}, not lesson {min(misplaced)}. To give "
            f"a mark for a notebook that went to the wrong assignment, add a row to {ADJUSTMENTS_FILE} in the "
            "report folder, under the header `learner,exercise,points,reason`. Nothing was graded."
        )
    return lessons


def _list_notebooks(run: PreparedRun, store: GradeStore, assignments: Assignments) -> list[_Notebook]:
    files = []
    for item in run.files:
        if lesson := item.submission.assignment:
            previous = store.find_previous(item.file.name)
            earlier_lesson = (
                previous.expected_lesson if previous and previous.content == item.submission.content else ""
            )
            is_known = earlier_lesson in assignments
            learner = item.learner if item.submitter.name else item.file.name
            files.append(_Notebook(learner, earlier_lesson if is_known else lesson, is_known))
    return files


def _compare_platform_assignments(
    stored: Sequence[Submission], run: PreparedRun, roster: Roster
) -> tuple[set[str], set[str]]:
    """Split the graded lessons into those from this run's platform assignment, and those from other assignments.

    Blackboard and Brightspace name the assignment in each path, and Moodle's ids are specific to one assignment. If the
    platform doesn't identify the assignment, a lesson is in neither set.
    """
    current = {find_platform_assignment(item.file.name, item.submitter.id) for item in run.files} - {""}
    same: set[str] = set()
    other: set[str] = set()
    for item in stored:
        if item.platform == MOODLE and roster.has_ids_of(MOODLE):
            (same if roster.matching_rows(submitter_of(item)) else other).add(item.lesson)
        elif current and (name := find_platform_assignment(item.name, item.student_id)):
            (same if name in current else other).add(item.lesson)
    return same, other - same


def _validate_lessons(
    lessons: Set[str],
    run: PreparedRun,
    files: Sequence[_Notebook],
    assignments: Assignments,
    graded: Set[str],
) -> None:
    """Raise AssignmentError if `--lesson` doesn't fit the download, as when it is left over from last week."""
    advice = f"{_describe_lessons(files)} Check --lesson and the download."
    expected = {item.submission.assignment for item in run.files}
    if len({file.learner for file in files}) == 1:  # one learner may hand in the wrong file, but not all
        expected |= {assignment.lesson for assignment in assignments}
    expected |= {joint for lesson in expected for joint in assignments.get(lesson).lessons}
    if lessons & expected:  # In the middle of a path, nobody may have reached its later lessons.
        for path in find_places().course.paths.values():
            if path.pass_rule:
                expected |= {*(path.lessons or lessons), SHIFT_LESSON_NUMBER}
    if absent := lessons - expected:
        raise AssignmentError(f"No notebook is of lesson {min(absent)}. {advice}")
    with_lesson = {file.learner for file in files if file.lesson in lessons}
    without = {file.learner for file in files if not file.is_known} - with_lesson
    # A folder or a repository may hold the whole term.
    is_download = any(item.submitter.platform not in ("", GITHUB) for item in run.files)
    if is_download and lessons & graded and len(without) > max(len(with_lesson), 1):
        raise AssignmentError(f"Most learners handed in another lesson than {min(lessons)}. {advice}")


def _propose_lessons(
    files: Sequence[_Notebook], *, named: Set[str], assigned: Set[str], class_size: int
) -> set[str]:
    """Return the lesson that most learners handed in. Raise AssignmentError if that is ambiguous.

    For a folder that grows over a term, also return the earlier assignments whose files are still in it. `named` has
    the lessons in options such as `--column`, and `assigned` the lessons that may be getting resubmissions. A new
    assignment needs files from over half of `class_size`, since a lone file may be a mistake.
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
        f"Which lesson is the assignment? {_describe_lessons(files)} Add --lesson NUMBER, or several, such as "
        "--lesson 05,06. Nothing was graded."
    )


def _describe_lessons(files: Sequence[_Notebook]) -> str:
    parts = [
        f"lesson {lesson} from {pluralize(count, 'learner')}"
        for lesson, count in sorted(_count_learners(files).items())
    ]
    return f"These files hold {', '.join(parts)}."


def _count_learners(files: Sequence[_Notebook]) -> Counter[str]:
    return Counter(lesson for _, lesson in {(file.learner, file.lesson) for file in files})
