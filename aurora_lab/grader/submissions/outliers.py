"""Finds submissions that are probably the wrong file, because hardly anyone else submitted that lesson."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

from aurora_lab.grader.submissions.learners import LearnerIndex

MIN_CLASS_SIZE = 3
"""With fewer learners, the assigned lesson can't be inferred."""
RARE_ONE_IN = 10


@dataclass(frozen=True, slots=True)
class LessonOutlier:
    """A submission for a different lesson than the rest of the class submitted."""

    learner: str
    content_hash: str
    lesson: str
    assigned_lesson: str
    """The lesson that the class submitted and this learner didn't."""

    def teacher_message(self) -> str:
        return (
            f"{self.learner} handed in lesson {self.lesson}, but the class handed in lesson "
            f"{self.assigned_lesson}. Is it the wrong file?"
        )

    def learner_message(self) -> str:
        return (
            f"This is lesson {self.lesson}, and your class handed in lesson {self.assigned_lesson}. Is it the right "
            "file?"
        )


def find_rare_lessons(lessons: Iterable[str]) -> set[str]:
    """Return the lessons that only one learner, or at most one in ten, submitted.

    `lessons` has an entry for each learner and lesson.
    """
    counts = Counter(lessons)
    max_count = max(counts.values(), default=0)
    return {
        lesson
        for lesson in counts
        if max_count >= MIN_CLASS_SIZE and counts[lesson] <= max(1, max_count // RARE_ONE_IN)
    }


def find_lesson_outliers(learners: LearnerIndex) -> tuple[set[str], list[LessonOutlier]]:
    """Return the lessons that the class submitted, and the submissions of learners who submitted none of them."""
    graded = [
        (learners.learner_for(submission), submission)
        for submission in learners.submissions
        if submission.lesson
    ]
    submitted = {(learner.key, submission.lesson) for learner, submission in graded}
    counts = Counter(sorted(lesson for _, lesson in submitted))
    assigned = counts.keys() - find_rare_lessons(counts.elements())
    most_common = max(counts, key=counts.__getitem__, default="")
    return assigned, [
        LessonOutlier(learner.name, submission.content, submission.lesson, most_common)
        for learner, submission in graded
        if not any((learner.key, lesson) in submitted for lesson in assigned)
    ]
