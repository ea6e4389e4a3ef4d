"""Writes the workshop kit: slides and printable notes for each lesson. Each is one HTML file that works offline."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator, Sequence
from html import escape
from importlib.resources import files
from pathlib import Path

from markdown_it import MarkdownIt

from aurora_lab.cli.authoring.notes import format_instructor_notes
from aurora_lab.cli.authoring.outline import (
    SUMMARY_HEADING,
    Step,
    find_first_picture,
    read_section,
    read_steps,
)
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.formats.lesson_source import LessonSource, read_source
from aurora_lab.course.places import CoursePaths

CITATION = re.compile(r"\s?\[\d+\.\d+\]")
"""Citations can't be followed from a slide."""
MARKDOWN = MarkdownIt("commonmark", {"html": False}).enable("table")


def write_kit(paths: CoursePaths, numbers: Sequence[str], folder: Path) -> Path:
    """Write the kit for these lessons, and return its index page. Raise CourseError, SourceError or OSError."""
    folder.mkdir(parents=True, exist_ok=True)
    rows = ["# Workshop kit", "", "| lesson | minutes | | |", "|---|---|---|---|"]
    for number in numbers:
        source, lesson = read_source(paths.source_path(number)), load_lesson(paths.checks_path(number))
        title = f"{number} · {source.front_matter.title}"
        notes = MARKDOWN.render(format_instructor_notes(source, lesson))
        pages = {
            f"{number}_slides.html": _render_page("slides.html", title, render_slides(source, lesson)),
            f"{number}_notes.html": _render_page("notes.html", f"{title}: notes", notes),
        }
        for name, page in pages.items():
            (folder / name).write_text(page, encoding="utf-8")
        rows.append(
            f"| {title} | {source.front_matter.minutes} | [slides]({number}_slides.html) "
            f"| [notes, with the answers]({number}_notes.html) |"
        )
    index = folder / "index.html"
    index.write_text(
        _render_page("notes.html", "Workshop kit", MARKDOWN.render("\n".join(rows))), encoding="utf-8"
    )
    return index


def render_slides(source: LessonSource, lesson: Lesson) -> str:
    """Return a lesson's slides, each as a `<section>`."""
    return "\n".join(f"<section><div>{slide}</div></section>" for slide in _slides(source, lesson))


def _slides(source: LessonSource, lesson: Lesson) -> Iterator[str]:
    front_matter = source.front_matter
    opening = f"<p class=label>Lesson {front_matter.lesson} · {front_matter.minutes} minutes</p>"
    opening += f"<h1>{escape(front_matter.title)}</h1>"
    if picture := find_first_picture(source):
        data = base64.b64encode(picture.path.read_bytes()).decode()
        opening += f'<img alt="{escape(picture.description)}" src="data:image/png;base64,{data}">'
    yield opening
    objectives = "\n".join(f"- {objective}" for objective in front_matter.objectives)
    yield _render_markdown(f"## After this lesson, you can\n\n{objectives}")
    steps = list(read_steps(source, lesson))
    yield _render_agenda(steps)
    for step in steps:
        if step.exercise.prediction:
            yield from _prediction_slides(step)
    if summary := read_section(source, SUMMARY_HEADING):
        yield _render_markdown(f"## {SUMMARY_HEADING}\n\n{summary}")


def _render_agenda(steps: Sequence[Step]) -> str:
    rows = [
        f"| {step.exercise.id} | {step.exercise.title}{' (if you have time)' if step.is_optional else ''} "
        f"| {step.minutes or ''} |"
        for step in steps
    ]
    return _render_markdown("\n".join(["## Exercises", "", "| | | minutes |", "|---|---|--:|", *rows]))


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


def _render_page(template: str, title: str, body: str) -> str:
    page = files("aurora_lab.cli.authoring").joinpath("templates", template).read_text(encoding="utf-8")
    return page.replace("<!-- title -->", escape(title)).replace("<!-- body -->", body)
