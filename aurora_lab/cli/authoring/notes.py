"""Formats a lesson's instructor notes: the plan, then each task with its answer and mistakes, the core first."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from aurora_lab.cli.authoring.agenda import Slot, format_clock
from aurora_lab.cli.authoring.ideas import END, START, Idea, read_ideas, read_late_advice
from aurora_lab.cli.authoring.outline import MINUTES_TABLE, Step, read_steps
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.formats.lesson_source import GIVEN, INSTRUCTOR, LessonSource, is_optional_heading


def format_instructor_notes(
    source: LessonSource, lesson: Lesson, slot: Slot | None = None, start: int = 0
) -> str:
    """Return a lesson's notes as Markdown. Raise SourceError.

    `slot` is the lesson's on an agenda, and begins at `start`, in minutes since midnight.
    """
    front_matter = source.front_matter
    steps = {step.exercise.id: step for step in read_steps(source, lesson)}
    skipped = slot.skipped if slot else ()
    ideas = read_ideas(source)
    plan = list(_order_core(list(steps.values()), ideas, skipped))
    times = {}
    now = start
    for item in plan:
        times[_title(item)] = format_clock(now)
        now += item.minutes or 0
    rows = [f"| {times[_title(item)]} | {item.minutes or ''} | {_title(item)} |" for item in plan]
    end = max(now, start + slot.minutes) if slot else now
    rows += [f"| {format_clock(now)} | {end - now} | Summary and questions |"] if end > now else []
    header = [f"| {'start' if slot else 'time since the start'} | minutes | what |", "|---|--:|---|"]
    core = [
        f"# {front_matter.lesson} · {front_matter.title}: notes for instructors",
        f"On their own, a learner needs {front_matter.minutes} minutes for the core.",
        f"**If you are late:** {read_late_advice(source)} {front_matter.when_late}",
        "\n".join(["Afterward, a learner can:", "", *(f"- {item}" for item in front_matter.objectives)]),
        "\n".join([*header, *rows, f"| {format_clock(end)} | | End |"]),
        *(["## What to say"] if any(idea.notes for idea in ideas if idea in plan) else []),
        *(_format_talk(idea, times[_title(idea)]) for idea in plan if isinstance(idea, Idea)),
    ]
    optional: list[str] = []
    blocks = core
    is_optional_section = False
    for cell in source.cells:
        if cell.kind == "markdown" and cell.role == GIVEN:
            if headings := re.findall(r"^## (.*)", cell.source, re.MULTILINE):
                is_optional_section = is_optional_heading(headings[-1])
                blocks = optional if is_optional_section else core
        elif cell.role == INSTRUCTOR:
            blocks.append(MINUTES_TABLE.sub("", cell.source).strip())
        elif cell.role == "answer":
            step = steps[cell.exercise]
            blocks = optional if is_optional_section or cell.exercise in skipped else core
            blocks += _format_step(step, times.get(_title(step), "optional"))
            aside = (idea for idea in ideas if idea.position == cell.exercise and idea not in plan)
            blocks += (_format_talk(idea, "slide") for idea in aside)
    divider = ["# Optional: if there is time"] if optional else []
    return "\n\n".join(filter(None, [*core, *divider, *optional])) + "\n"


def _order_core(
    steps: Sequence[Step], ideas: Sequence[Idea], skipped: Sequence[str]
) -> Iterator[Step | Idea]:
    """Yield the core's exercises and ideas in the order of the slides."""
    yield from (idea for idea in ideas if idea.position == START)
    for step in steps:
        if not step.is_optional:
            yield from [] if step.exercise.id in skipped else [step]
            yield from (idea for idea in ideas if idea.position == step.exercise.id)
    yield from (idea for idea in ideas if idea.position == END)


def _title(item: Step | Idea) -> str:
    return f"Slide: {item.title}" if isinstance(item, Idea) else f"{item.exercise.id} {item.exercise.title}"


def _format_talk(idea: Idea, when: str) -> str:
    return idea.notes and f"**{idea.title}** ({when}). {idea.notes}"


def _format_step(step: Step, when: str) -> Iterator[str]:
    exercise = step.exercise
    details = [when, *([f"{step.minutes} minutes"] if step.minutes else [])]
    yield f"## {_title(step)} ({', '.join(details)})"
    if prediction := exercise.prediction:
        yield f"**Predict.** {step.question}"
        yield "\n".join(f"- **{letter}** {option}" for letter, option in step.options.items())
        yield f"It's **{prediction.right}**. {prediction.why}"
        yield prediction.tempting and f"Tempting: {prediction.tempting}"
        yield prediction.ask and f"Ask: {prediction.ask}"
    yield from ("### Task", step.task, "### Answer", f"```{step.language}\n{step.solution}\n```")
    yield "### Known mistakes"
    yield "\n".join(f"- `{name}`: {wrong.explanation}" for name, wrong in exercise.wrong.items())
