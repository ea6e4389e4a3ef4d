"""Formats a lesson's instructor notes: remarks, predictions, answers and known mistakes."""

from __future__ import annotations

import re
from collections.abc import Iterator

from aurora_lab.course.exercises import Exercise, Lesson
from aurora_lab.course.lesson_source import INSTRUCTOR, LessonSource, find_solution


def format_instructor_notes(source: LessonSource, lesson: Lesson) -> str:
    """Return a lesson's notes as Markdown: its instructor cells, and each exercise with its answers."""
    front_matter = source.front_matter
    blocks = [
        f"# {front_matter.lesson} · {front_matter.title}: notes for instructors",
        f"{front_matter.minutes} minutes, {len(lesson.exercises)} exercises. When late: {front_matter.when_late}",
        "\n".join(
            ["Afterwards a learner can:", "", *(f"- {exercise}" for exercise in front_matter.objectives)]
        ),
    ]
    question = ""
    for cell in source.cells:
        if cell.role == INSTRUCTOR:
            blocks.append(cell.source)
        elif cell.kind == "markdown":
            question = _extract_prediction_question(cell.source) or question
        elif cell.role == "answer":
            exercise = lesson[cell.exercise]
            blocks.append(f"## {exercise.id} {exercise.title}")
            if prediction := exercise.prediction:
                blocks += [question, f"It's **{prediction.right}**. {prediction.why}"]
                blocks += [f"Tempting: {prediction.tempting}"] if prediction.tempting else []
                blocks += [f"Ask: {prediction.ask}"] if prediction.ask else []
            blocks += _format_answers(exercise, find_solution(source, cell.exercise))
    return "\n\n".join(blocks) + "\n"


def _extract_prediction_question(prose: str) -> str:
    """Return the prediction question in a cell, without the instructions for answering it."""
    match = re.search(r"\*\*Predict.*?(?=\n\n(?!- )|\Z)(?:\n\n- .*?(?=\n\n|\Z))?", prose, re.DOTALL)
    return match[0] if match else ""


def _format_answers(exercise: Exercise, answer: str) -> Iterator[str]:
    language = "bash" if answer.startswith("%%bash") else "python"
    yield f"```{language}\n{answer}\n```"
    yield "\n".join(
        [
            "Known mistakes:",
            "",
            *(f"- `{name}`: {wrong.explanation}" for name, wrong in exercise.wrong.items()),
        ]
    )
