"""Finds a checkpoint's replay: in the course's solutions, or else among those that a class's teacher has handed out."""

import json
import os

from aurora_lab.course.checkpoints.replay import Replay, ReplayCell, Stop, plan_replay
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.workshop.client import CLASS_URL_VARIABLE, call_class_service


def find_replay(edition: CoursePaths, lesson: Lesson, exercise: str) -> Replay:
    """The learner goes on with the whole lesson, so no section is skipped. Raises CourseError and NotebookError."""
    if lesson.id in edition.lesson_numbers():
        return plan_replay(edition, lesson, exercise, Stop.PREDICTION)
    if CLASS_URL_VARIABLE not in os.environ:
        raise CourseError(
            f"Getting to {exercise} needs the solutions, which this copy of the course doesn't have. Run "
            f'`aurora-lab checkpoint {lesson.id}`, or `lab.set_up("{exercise}")` if you have answered the exercises '
            "before it."
        )
    fields = json.loads(call_class_service(f"learner/replay/{exercise}?edition={edition.edition}"))
    return Replay(**fields | {"cells": [ReplayCell(**cell) for cell in fields["cells"]]})
