"""Summarizes a graded class for its teacher: each learner's points, and the exercises that most learners missed."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass

from aurora_lab.grader.counting import format_points
from aurora_lab.grader.grade import Result
from aurora_lab.grader.items import BY_CHECKPOINT
from aurora_lab.grader.report import Submission, exercise_title, format_table, name_sort_key
from aurora_lab.grader.submissions.assignments import Assignment, Assignments
from aurora_lab.grader.submissions.grade_store import is_same_file
from aurora_lab.grader.submissions.gradebook_columns import find_column
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.roster import EMPTY_ROSTER
from aurora_lab.grader.submissions.scoring import FinalGrade

MAX_PRINTED_EXERCISES = 3


@dataclass(frozen=True, slots=True)
class MissedExercise:
    title: str
    learners: int
    """How many learners were graded on it."""
    wrong: int
    unanswered: int
    common_mistake: str
    """The count and the explanation of the most frequent mistake, or ""."""

    @property
    def share(self) -> str:
        return f"{self.wrong + self.unanswered} of {self.learners}"


def find_counted_submissions(learners: LearnerIndex, grades: Sequence[FinalGrade]) -> Iterator[Submission]:
    """Yield the file that counts for each learner and lesson."""
    counted = {
        (grade.learner.key, grade.attempt.lesson): grade.attempt
        for grade in grades
        if not learners.roster.is_test_student(grade.learner.row)
    }
    for submission in learners.submissions:
        key = (learners.learner_for(submission).key, submission.lesson)
        if key in counted and is_same_file(submission.as_attempt(), counted[key]):
            del counted[key]  # the same file may be in two downloads
            yield submission


def find_missed_exercises(learners: LearnerIndex, grades: Sequence[FinalGrade]) -> list[MissedExercise]:
    """Return the exercises that somebody missed, the worst first. Only each learner's counted attempt is used.

    An exercise that doesn't count isn't missed if the learner left it unanswered. Nor is one that was filled in.
    """
    by_exercise: defaultdict[str, list[Result]] = defaultdict(list)
    for submission in find_counted_submissions(learners, grades):
        for result in submission.results:
            if result.name != BY_CHECKPOINT and (result.answered or submission.counts(result)):
                by_exercise[result.exercise].append(result)
    missed = [
        _summarize(results) for results in by_exercise.values() if not all(each.passed for each in results)
    ]
    return sorted(missed, key=lambda item: (-item.wrong - item.unanswered, -item.wrong, item.title))


def format_most_missed(missed: Sequence[MissedExercise]) -> list[str]:
    """Return a line for the terminal, unless there is only one learner or nobody missed anything."""
    top = [f"{item.title} ({item.share})" for item in missed[:MAX_PRINTED_EXERCISES] if item.learners > 1]
    return [f"Most missed: {'; '.join(top)}. grades.md has the common mistakes."] if top else []


def format_missed_exercises(missed: Sequence[MissedExercise]) -> list[str]:
    header = ("exercise", "missed by", "wrong", "not answered", "most common mistake")
    rows = [
        (item.title, item.share, str(item.wrong), str(item.unanswered), item.common_mistake)
        for item in missed
    ]
    return format_table("What most learners missed", header, rows)


def format_learners(
    learners: LearnerIndex,
    grades: Sequence[FinalGrade],
    assignments: Assignments,
    shorten: Callable[[str], str],
    flagged: Collection[tuple[Learner, str]],
) -> list[str]:
    """Return a table of everyone who is in the roster or submitted a file.

    `shorten` abbreviates a path that stands in for a name. `flagged` has the learner and lesson of similar work.
    """
    rows: dict[tuple[Learner, str], str] = {}
    for grade in grades:
        late = ", late" if grade.attempt.late else ""
        points = f"{format_points(grade.points)} of {grade.attempt.of}{late}"
        rows[grade.learner, grade.attempt.lesson] = (
            points if grade.attempt_count or grade.changes else "no submission"
        )
    for submission in learners.submissions:
        rows.setdefault((learners.learner_for(submission), submission.expected_lesson), "not graded")
    for lesson in [assignment.lesson for assignment in assignments if assignment.column] or [""]:
        column = find_column(learners.roster, assignments.get(lesson).column)
        for learner in learners.without_submission(lesson):
            is_excused = learners.roster.is_excused(learner.row, column)
            rows.setdefault((learner, lesson), "excused" if is_excused else "no submission")
    width = 3 if learners.roster is EMPTY_ROSTER else 4
    table = []
    for (learner, lesson), points in rows.items():
        name = shorten(learner.name) if learner.key[0] == "file" else learner.name
        remark = ", see Similar work" if (learner, lesson) in flagged else ""
        table.append(
            (name, lesson, points + remark, _format_mark(learner, assignments.first_part(lesson)))[:width]
        )
    table.sort(key=lambda cells: (name_sort_key(cells[0]), cells[1]))
    header = ("learner", "lesson", "points", "gradebook")[:width]
    return format_table("Learners", header, table)


def _format_mark(learner: Learner, assignment: Assignment) -> str:
    if learner.row is None:
        return "not in the roster"
    if (mark := assignment.marks.get(learner.name)) is None:
        return ""
    joint = f", for {assignment.label}" if assignment.joint_lessons else ""
    return f"{assignment.format_mark(mark)}{' (kept)' if mark.is_kept else ''}{joint}"


def _summarize(results: Sequence[Result]) -> MissedExercise:
    failed = [result for result in results if not result.passed]
    wrong = [result for result in failed if result.answered]
    name, count = next(iter(Counter(result.name for result in wrong).most_common(1)), ("", 0))
    mistake = next((result.explanation or result.seen for result in wrong if result.name == name), "")
    return MissedExercise(
        exercise_title(results[0]),
        len(results),
        len(wrong),
        len(failed) - len(wrong),
        mistake and f"{count}×: {mistake}",
    )
