"""Formats a lesson's instructor notes: the plan, then each task with its answer and known mistakes."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from aurora_lab.authoring.agenda import Slot, format_clock
from aurora_lab.authoring.ideas import END, START, Idea, read_ideas, read_late_advice
from aurora_lab.authoring.outline import MINUTES_TABLE, Step, number_steps, read_steps, strip_citations
from aurora_lab.common.wording import escape_markdown
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.formats.lesson_source import INSTRUCTOR, LessonSource

RECORDED_ANSWERS = "tests/lessons/expected/recorded_answers.txt"
"""The file with the checks' recorded output for each known wrong answer."""
RECORDED_MISTAKE = re.compile(r"^=== test_wrong_answer\w*\[(.+)\]\n(.+)", re.MULTILINE)


def format_instructor_notes(
    source: LessonSource, lesson: Lesson, slot: Slot | None = None, start: int = 0
) -> str:
    """Return a lesson's notes as Markdown. Raise SourceError.

    `slot` is the lesson's place on an agenda. It begins at `start`, in minutes since midnight.
    """
    front_matter = source.front_matter
    steps = {step.exercise.id: step for step in read_steps(source, lesson)}
    skipped = slot.skipped if slot else ()
    ideas = read_ideas(source)
    plan = list(_order_core(list(steps.values()), ideas, skipped))
    numbers = number_steps(list(steps.values()))

    def title(item: Step | Idea) -> str:
        if isinstance(item, Idea):
            return f"Slide: {item.title}"
        return f"{numbers[item.exercise.id]}: {item.exercise.title}"

    times = {}
    now = start
    is_timed = True  # until an exercise isn't in a table of minutes
    for item in plan:
        times[title(item)] = format_clock(now) if is_timed else ""
        now += item.minutes or 0
        is_timed &= isinstance(item, Idea) or item.minutes is not None
    rows = [f"| {times[title(item)]} | {item.minutes or ''} | {title(item)} |" for item in plan]
    end = max(now, start + (slot.minutes if slot else 0 if is_timed else front_matter.minutes))
    rows += (
        [f"| {format_clock(now)} | {end - now} | Summary and questions |"] if is_timed and end > now else []
    )
    header = [f"| {'start' if slot else 'time since the start'} | minutes | what |", "|---|--:|---|"]
    late_advice = f"{read_late_advice(source)} {front_matter.when_late}".strip()
    for name, step in steps.items():
        late_advice = re.sub(rf"{re.escape(name)}\b", f"“{step.exercise.title}”", late_advice)
    objectives = "\n".join(f"- {item}" for item in front_matter.objectives)
    blocks = [
        f"# {front_matter.lesson} · {escape_markdown(front_matter.title)}: notes for instructors",
        f"On their own, a learner needs {front_matter.minutes} minutes for the core.",
        late_advice and f"**If you are late:** {late_advice}",
        objectives and f"Afterward, a learner can:\n\n{objectives}",
        "\n".join([*header, *rows, f"| {format_clock(end)} | | End |"]),
        *(["## What to say"] if any(idea.notes for idea in ideas if idea in plan) else []),
        *(_format_talk(idea, times[title(idea)] or "slide") for idea in plan if isinstance(idea, Idea)),
    ]
    mistakes = _read_recorded_mistakes(source)
    for cell in source.cells:
        if cell.role == INSTRUCTOR:
            blocks.append(MINUTES_TABLE.sub("", cell.source).strip())
        elif cell.role == "answer":
            step = steps[cell.exercise]
            when = times.get(title(step), "if there is time")
            facts = (f"Exercise {cell.exercise}", when, f"{step.minutes} minutes" if step.minutes else "")
            blocks += [f"## {title(step)}", f"{', '.join(filter(None, facts))}."]
            blocks += _format_step(step, mistakes)
            aside = (idea for idea in ideas if idea.position == cell.exercise and idea not in plan)
            blocks += (_format_talk(idea, "slide") for idea in aside)
    return "\n\n".join(map(strip_citations, filter(None, blocks))) + "\n"


def _read_recorded_mistakes(source: LessonSource) -> dict[str, str]:
    """Return what the check saw for each mistake, such as `05.4-one-reader`, or {} if the course has no tests."""
    with suppress(FileNotFoundError):
        text = (source.path.parents[1] / RECORDED_ANSWERS).read_text(encoding="utf-8")
        return dict(RECORDED_MISTAKE.findall(text))
    return {}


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


def _format_talk(idea: Idea, when: str) -> str:
    return idea.notes and f"**{idea.title}** ({when}). {idea.notes}"


def _format_step(step: Step, mistakes: Mapping[str, str]) -> Iterator[str]:
    exercise = step.exercise
    if prediction := exercise.prediction:
        yield f"**Predict.** {step.question}"
        yield "\n".join(f"- **{letter}** {option}" for letter, option in step.options.items())
        yield f"It's **{prediction.right}**. {prediction.why}"
        yield prediction.tempting and f"Tempting: {prediction.tempting}"
        yield prediction.ask and f"Ask: {prediction.ask}"
    yield from ("### Task", step.task, "### Solution", step.solution_block)
    yield "### Known mistakes" if exercise.wrong else ""
    for name, wrong in exercise.wrong.items():
        seen = mistakes.get(f"{exercise.id}-{name}")
        yield f"- {seen}\n  - {wrong.explanation}" if seen else f"- {wrong.explanation}"
