"""Writes the workshop kit: slides and printable notes for each lesson. Each is one HTML file that works offline."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from html import escape
from importlib.resources import files
from pathlib import Path

from markdown_it import MarkdownIt

from aurora_lab.cli.authoring.agenda import END_BY_PATH, Agenda, plan_agenda
from aurora_lab.cli.authoring.ideas import Idea, read_ideas
from aurora_lab.cli.authoring.notes import format_instructor_notes
from aurora_lab.cli.authoring.outline import (
    SUMMARY_HEADING,
    Step,
    read_section,
    read_steps,
)
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.formats.lesson_source import LessonSource, read_source
from aurora_lab.course.learner_files import is_lab_file
from aurora_lab.course.learning_paths import FIRST_PATH, LearningPath
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.course.views.failover_player import PLAYER_CSS_FILE

CITATION = re.compile(r"\s*\[\d+\.\d+\]")
"""Citations can't be followed from a slide."""
MARKDOWN = MarkdownIt("commonmark", {"html": False}).enable("table")
WELCOME_SLIDES = (
    """## Get ready

1. Open the address that you were given, and choose a name that nobody else has.
   On your own laptop, run `uv run aurora-lab` instead.
2. Open lesson 00.
3. Click the first code cell, and press **Shift-Enter**.

If it fails, raise your hand.""",
    """## How a lesson works

1. **Predict** what will happen. A wrong guess costs nothing.
2. **Try** it on real PostgreSQL servers. Nothing here reaches AWS.
3. **Check** your answer. The check looks at what the database did.

Stuck? Run `lab.hint("00.2")`, with your exercise's number. Done early? Take the sections "If you have time".""",
)


def write_kit(
    paths: CoursePaths, numbers: Sequence[str], folder: Path, path: LearningPath | None = None
) -> Path:
    """Write the kit for these lessons, and return its index page. Raise CourseError, SourceError or OSError."""
    pages, rows = {}, ["# Workshop kit", ""]
    agenda = plan_agenda(paths, path) if path and path.id in END_BY_PATH else None
    if path and agenda:
        pages["welcome_slides.html"] = _render_page("slides.html", "Welcome", _render_welcome(path, agenda))
        rows += [agenda.to_markdown(), "", "Begin with the [welcome slides](welcome_slides.html).", ""]
    skipped = {name for slot in (agenda.slots if agenda else ()) for name in slot.skipped}
    rows += ["| lesson | minutes | | |", "|---|---|---|---|"]
    for number in numbers:
        source, lesson = read_source(paths.source_path(number)), load_lesson(paths.checks_path(number))
        title = f"{number} · {source.front_matter.title}"
        notes = MARKDOWN.render(format_instructor_notes(source, lesson))
        pages[f"{number}_slides.html"] = _render_page(
            "slides.html", title, render_slides(source, lesson, skipped)
        )
        pages[f"{number}_notes.html"] = _render_page("notes.html", f"{title}: notes", notes)
        rows.append(
            f"| {title} | {source.front_matter.minutes} | [slides]({number}_slides.html) "
            f"| [notes, with the answers]({number}_notes.html) |"
        )
    pages["index.html"] = _render_page("notes.html", "Workshop kit", MARKDOWN.render("\n".join(rows)))
    existing = (name for name in pages if os.path.lexists(folder / name))
    if foreign := [name for name in existing if not is_lab_file(folder / name, _is_kit_page)]:
        raise CourseError(
            f"{folder} has {', '.join(foreign)}, which isn't from a kit. Choose another folder."
        )
    folder.mkdir(parents=True, exist_ok=True)
    for name, page in pages.items():
        (folder / name).write_text(page, encoding="utf-8")
    return folder / "index.html"


def render_slides(source: LessonSource, lesson: Lesson, skipped: Collection[str] = ()) -> str:
    """Return a lesson's slides. Those of extras and of the `skipped` exercises come after the summary."""
    return _join_slides(_slides(source, lesson, skipped))


def _join_slides(slides: Iterable[str]) -> str:
    return "\n".join(f"<section><div>{slide}</div></section>" for slide in slides)


def _render_welcome(path: LearningPath, agenda: Agenda) -> str:
    title = f"<p class=label>{path.title}</p><h1>Learn Amazon Aurora, hands on</h1>"
    outcomes = dict.fromkeys((FIRST_PATH.outcome, path.outcome))
    title += _render_markdown(f"You learn to {', and '.join(outcomes)}.")
    schedule = f"## Agenda\n\n{agenda.to_markdown(with_talk=False)}"
    return _join_slides([title, *map(_render_markdown, (schedule, *WELCOME_SLIDES))])


def _slides(source: LessonSource, lesson: Lesson, skipped: Collection[str]) -> Iterator[str]:
    front_matter, ideas = source.front_matter, read_ideas(source)
    objectives = "\n".join(f"- {objective}" for objective in front_matter.objectives)
    yield (
        f"<p class=label>Lesson {front_matter.lesson} · {front_matter.minutes} minutes</p>"
        f"<h1>{escape(front_matter.title)}</h1><p>After this lesson, you can:</p>{_render_markdown(objectives)}"
    )
    yield from (_idea_slide(idea) for idea in ideas if not idea.after)
    extras: list[str] = []
    for step in read_steps(source, lesson):
        is_extra = step.is_optional or step.exercise.id in skipped
        # The answer follows the task, whose experiment would otherwise be given away.
        question, *answer = _prediction_slides(step) if step.exercise.prediction else [""]
        slides = list(filter(None, [question, _task_slide(step, is_extra), *answer]))
        if is_extra:
            extras += slides
        else:
            yield from slides
        yield from (_idea_slide(idea) for idea in ideas if idea.after == step.exercise.id)
    if summary := read_section(source, SUMMARY_HEADING):
        yield _render_markdown(f"## {SUMMARY_HEADING}\n\n{summary}")
    yield from extras


def _idea_slide(idea: Idea) -> str:
    return f"<h2>{escape(idea.title)}</h2>{idea.picture}{_render_markdown(idea.text)}"


def _task_slide(step: Step, is_extra: bool) -> str:
    labels = [step.exercise.id, "If you have time" if is_extra else "Your turn"]
    labels += [f"{step.minutes} minutes"] if step.minutes else []
    return (
        f"<p class=label>{' · '.join(labels)}</p><h2>{escape(step.exercise.title)}</h2>"
        f"<div class=task>{_render_markdown(step.task)}</div>"
    )


def _prediction_slides(step: Step) -> Iterator[str]:
    """Yield the question, and then the same slide with its answer."""
    prediction = step.exercise.prediction
    assert prediction is not None
    question = f"<div class=question>{_render_markdown(step.question)}</div>"
    for label, right in (("Predict", ""), ("Answer", prediction.right)):
        options = "".join(
            f'<li class="{"right" if letter == right else "wrong" if right else ""}">'
            f"<b>{letter}</b> <span>{MARKDOWN.renderInline(CITATION.sub('', option))}</span></li>"
            for letter, option in step.options.items()
        )
        yield (
            f"<p class=label>{step.exercise.id} · {label}</p>{question}<ul class=options>{options}</ul>"
            + (_render_markdown(prediction.why) if right else "")
        )


def _render_markdown(text: str) -> str:
    return str(MARKDOWN.render(CITATION.sub("", text)))


def _is_kit_page(content: bytes) -> bool:
    """Go by a line of each template, which the kits of earlier releases have too."""
    signatures = (
        b"body { font: 16px/1.45 system-ui, sans-serif; max-width: 52em; margin: 2em auto; padding: 0 1em }",
        b"/* Always light: projectors wash out dark slides, and the pictures have a white background. */",
    )
    return any(signature in content for signature in signatures)


def _render_page(template: str, title: str, body: str) -> str:
    page = files("aurora_lab.cli.authoring").joinpath("templates", template).read_text(encoding="utf-8")
    page = page.replace("/* failover player */", PLAYER_CSS_FILE.read_text(encoding="utf-8"))
    return page.replace("<!-- title -->", escape(title)).replace("<!-- body -->", body)
