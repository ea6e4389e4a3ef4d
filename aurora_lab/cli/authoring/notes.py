"""Formats a lesson's instructor notes: the plan, and each task with its minutes, prediction, answer and mistakes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from aurora_lab.cli.authoring.ideas import END, START, read_ideas, read_late_advice
from aurora_lab.cli.authoring.outline import MINUTES_TABLE, Step, read_steps
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.formats.lesson_source import INSTRUCTOR, LessonSource


def format_instructor_notes(source: LessonSource, lesson: Lesson) -> str:
    """Return a lesson's notes as Markdown. Raise SourceError."""
    front_matter = source.front_matter
    steps = {step.exercise.id: step for step in read_steps(source, lesson)}
    blocks = [
        f"# {front_matter.lesson} · {front_matter.title}: notes for instructors",
        f"{len(steps)} exercises. On their own, a learner needs {front_matter.minutes} minutes.",
        f"**If you are late:** {read_late_advice(source)} {front_matter.when_late}",
        "\n".join(["Afterward, a learner can:", "", *(f"- {item}" for item in front_matter.objectives)]),
        _format_plan(list(steps.values())),
        *_format_talk(source),
    ]
    for cell in source.cells:
        if cell.role == INSTRUCTOR:
            blocks.append(MINUTES_TABLE.sub("", cell.source).strip())
        elif cell.role == "answer":
            blocks += _format_step(steps[cell.exercise])
    return "\n\n".join(filter(None, blocks)) + "\n"


def _format_plan(steps: Sequence[Step]) -> str:
    lines = ["| start, without talking | minutes | exercise |", "|---|---|---|"]
    elapsed = 0
    for step in steps:
        start = "optional" if step.is_optional else elapsed
        lines.append(f"| {start} | {step.minutes or ''} | {step.exercise.id} {step.exercise.title} |")
        elapsed += 0 if step.is_optional else step.minutes or 0
    return "\n".join(lines)


def _format_talk(source: LessonSource) -> Iterator[str]:
    if ideas := [idea for idea in read_ideas(source) if idea.notes]:
        yield "## What to say"
    for idea in ideas:
        when = {START: "at the start", END: "at the end"}.get(idea.position, f"after {idea.position}")
        yield f"**{idea.title}** ({when}). {idea.notes}"


def _format_step(step: Step) -> Iterator[str]:
    exercise = step.exercise
    details = [
        *([f"{step.minutes} minutes"] if step.minutes else []),
        *(["optional"] if step.is_optional else []),
    ]
    yield f"## {exercise.id} {exercise.title}" + (f" ({', '.join(details)})" if details else "")
    if prediction := exercise.prediction:
        yield f"**Predict.** {step.question}"
        yield "\n".join(f"- **{letter}** {option}" for letter, option in step.options.items())
        yield f"It's **{prediction.right}**. {prediction.why}"
        yield prediction.tempting and f"Tempting: {prediction.tempting}"
        yield prediction.ask and f"Ask: {prediction.ask}"
    yield from ("### Task", step.task, "### Answer", f"```{step.language}\n{step.solution}\n```")
    yield "### Known mistakes"
    yield "\n".join(f"- `{name}`: {wrong.explanation}" for name, wrong in exercise.wrong.items())
