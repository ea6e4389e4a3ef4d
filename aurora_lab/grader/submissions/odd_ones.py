"""Finds the hand-ins that are probably the wrong file: of a lesson that hardly anybody else has handed in."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

from aurora_lab.grader.submissions.people import Learners

LEAST_CLASS = 3
"""Fewer learners don't show which lesson was asked for."""
ONE_IN = 10


@dataclass(frozen=True, slots=True)
class OddOne:
    learner: str
    content: str
    """The hash of the file."""
    lesson: str
    usual: str
    """The lesson of the class, which this learner hasn't handed in."""

    def for_teacher(self) -> str:
        return f"{self.learner} handed in lesson {self.lesson}, and the class lesson {self.usual}: the wrong file?"

    def for_learner(self) -> str:
        return f"This is lesson {self.lesson}, and your class handed in lesson {self.usual}. Is it the right file?"


def rare(lessons: Iterable[str]) -> set[str]:
    """The lessons that only one learner has, or one in ten. `lessons` names each once for every learner who has it."""
    many = Counter(lessons)
    most = max(many.values(), default=0)
    return {lesson for lesson in many if most >= LEAST_CLASS and many[lesson] <= max(1, most // ONE_IN)}


def odd_ones(learners: Learners) -> tuple[set[str], list[OddOne]]:
    """The lessons that a class has handed in, and who has handed in another one instead."""
    graded = [(learners.of(item), item) for item in learners.submissions if item.lesson]
    have = {(learner.key, item.lesson) for learner, item in graded}
    many = Counter(sorted(lesson for _, lesson in have))
    asked = many.keys() - rare(many.elements())
    usual = max(many, key=many.__getitem__, default="")
    return asked, [
        OddOne(learner.name, item.content, item.lesson, usual)
        for learner, item in graded
        if not any((learner.key, lesson) in have for lesson in asked)
    ]
