"""Writes the workshop kit: each lesson's slides and notes, and the cheat sheet. Each is an offline HTML file."""

import os
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from html import escape
from importlib.resources import files
from itertools import pairwise
from pathlib import Path

from markdown_it import MarkdownIt

from aurora_lab.authoring.agenda import DEFAULT_START, Agenda, find_workshop, plan_agenda
from aurora_lab.authoring.ideas import END, QUESTION, START, TASK, Idea, read_ideas, read_wording
from aurora_lab.authoring.notes import format_instructor_notes
from aurora_lab.authoring.outline import (
    SUMMARY_HEADING,
    Step,
    number_steps,
    read_section,
    read_steps,
    strip_citations,
)
from aurora_lab.common.html_text import markup
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.common.wording import escape_markdown
from aurora_lab.course.course_file import Course
from aurora_lab.course.exercises import Lesson, load_lesson
from aurora_lab.course.formats.lesson_source import INSTRUCTOR, LessonSource, read_source
from aurora_lab.course.learner_files import is_lab_file
from aurora_lab.course.learning_paths import LearningPath
from aurora_lab.course.left_out_lessons import mark_left_out
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.course.views.failover_player import PLAYER_CSS_FILE

POINTS_UP = re.compile(r"\b(as|map|table|plot|error|list|example)\s+(?:above|at the top)\b", re.IGNORECASE)
"""Matches a phrase such as "table above", which refers to something that isn't on the slide."""
SITUATION = re.compile(r"(?:.*\.\**\s(?=\s*[A-Z`].*\?))?", re.DOTALL)
"""Matches the sentences that come before a prediction's question."""
PARAGRAPH_BREAK = re.compile(r"\n\n(?![-|]|\d+\. )")
"""A blank line, unless a list or a table follows it."""
CHEAT_SHEET = "docs/learners/cheat-sheet.md"
PAGE_LINK = re.compile(r"\[([^]]*)\]\([\w./-]+\.md(?:#[\w-]+)?\)")
"""Links to the manual's other pages can't be followed from the kit."""
MARKDOWN = MarkdownIt("commonmark", {"html": False}).enable("table")
WELCOME_SLIDES = (
    """## Get ready

1. Open the address that you were given, and choose a name that nobody else has.
   On your own laptop, run `uv run aurora-lab` instead.
2. Open lesson {first}.
3. Click the first code cell, and press **Shift-Enter**.

If it fails, raise your hand.""",
    """## How a lesson works

1. **Predict** what will happen. A wrong guess costs nothing.
2. **Try** it on real PostgreSQL servers. Nothing here reaches AWS.
3. **Check** your answer. The check looks at what the database did.

Stuck? Press **Show a hint** on the failed card. Done early? Open a section called "Optional".""",
)


def write_kit(
    paths: CoursePaths,
    numbers: Sequence[str],
    folder: Path,
    path: LearningPath | None = None,
    start: int | None = None,
    *,
    warn: LineWriter = lambda _warning: None,
) -> Path:
    """Write the kit for these lessons, and return its index page. Raise CourseError, SourceError or OSError.

    `start` is the agenda's start, in minutes since midnight. `warn` is told what doesn't fit on the agenda.
    """
    pages = {}
    rows = ["# Workshop kit", ""]
    skipped: set[str] = set()
    agenda = None
    if workshop := find_workshop(paths, numbers, path):
        agenda = plan_agenda(paths, workshop)
        if agenda.overrun_minutes:
            warn(f"The agenda runs {agenda.overrun_minutes} min over. Shorten a lesson, or end later.")
        start = DEFAULT_START if start is None else start
        skipped = {name for slot in agenda.slots for name in slot.skipped}
        closing = _join_slides(
            map(_render_markdown, paths.course.closing_slides or [_format_closing(workshop)])
        )
        pages["welcome_slides.html"] = _render_page(
            "slides.html", "Welcome", _render_welcome(paths.course, workshop, agenda, start)
        )
        pages["closing_slides.html"] = _render_page("slides.html", "Closing", closing)
        links = "There are slides for the [welcome](welcome_slides.html) and for the [closing](closing_slides.html)."
        rows += [agenda.to_markdown(start), "", links, ""]
    elif start is not None:
        raise CourseError("A start time needs an agenda. Name a path that has one, or leave the time out.")
    cheat_sheet = PAGE_LINK.sub(r"\1", paths.find_file(CHEAT_SHEET).read_text(encoding="utf-8"))
    pages["cheat_sheet.html"] = _render_page("notes.html", "Aurora cheat sheet", MARKDOWN.render(cheat_sheet))
    rows += [
        "Print the notes for yourself, and the [cheat sheet](cheat_sheet.html) for each participant.",
        "",
    ]
    rows += ["| lesson | | |", "|---|---|---|"]
    for number in numbers:
        source = read_source(paths.source_path(number))
        lesson = load_lesson(paths.checks_path(number))
        title = f"{number} · {source.front_matter.title}"
        slot, begins = (agenda and agenda.find_lesson(number, start or 0)) or (None, 0)
        if workshop and not slot:
            reason = "doesn't fit, so it is homework" if number in workshop.lessons else "isn't on the agenda"
            warn(f"Lesson {number} {reason}. The kit still has its slides and notes.")
        steps = [*read_steps(source, lesson)] if slot else []
        untimed = [step.exercise.id for step in steps if not step.minutes]
        if 0 < len(untimed) < len(steps):  # without any table, the agenda takes the lesson's own minutes
            warn(f"The agenda has no time for {', '.join(untimed)}. Complete the lesson's table of minutes.")
        notes = MARKDOWN.render(format_instructor_notes(source, lesson, slot, begins))
        pages[f"{number}_slides.html"] = _render_page(
            "slides.html", title, render_slides(source, lesson, skipped)
        )
        pages[f"{number}_notes.html"] = _render_page("notes.html", f"{title}: notes", notes)
        links = f"[slides]({number}_slides.html) | [notes, with the answers]({number}_notes.html)"
        rows.append(f"| {escape_markdown(title)} | {links} |")
        if number in paths.course.builtin_lessons:
            for name in (f"{number}_slides.html", f"{number}_notes.html"):
                pages[name] = mark_left_out(pages[name], paths)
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
    """Return a lesson's slides, with the `skipped` exercises presented as optional.

    Slides keep the notebook's order, because a later exercise may delete resources that an optional one needs.
    """
    return _join_slides(_slides(source, lesson, skipped))


def _join_slides(slides: Iterable[str]) -> str:
    return "\n".join(f"<section><div>{slide}</div></section>" for slide in slides)


def _render_welcome(course: Course, path: LearningPath, agenda: Agenda, start: int) -> str:
    title = f"<p class=label>{escape(path.title)}</p><h1>{escape(course.title)}</h1>"
    earlier = (other.outcome for other in course.paths.values() if other.continues_with == path.id)
    if path.outcome:
        title += f"<p>You learn to {escape(', and '.join(filter(None, (*earlier, path.outcome))))}.</p>"
    schedule = f"## Agenda\n\n{agenda.to_markdown(start, with_talk=False)}"
    slides = (slide.format(first=path.lessons[0]) for slide in WELCOME_SLIDES)
    return _join_slides([title, *map(_render_markdown, (schedule, *slides))])


def _format_closing(path: LearningPath) -> str:
    """Return the slide for a course that has no closing slides."""
    skills = "".join(f"- You can now {escape_markdown(skill)}.\n" for skill in path.skills)
    return f"## Take it with you\n\n{skills}- If you worked on our server, download your notebooks now."


def _slides(source: LessonSource, lesson: Lesson, skipped: Collection[str]) -> Iterator[str]:
    front_matter = source.front_matter
    ideas = read_ideas(source)
    objectives = "\n".join(f"- {objective}" for objective in front_matter.objectives)
    yield (
        markup(
            t"<p class=label>Lesson {front_matter.lesson}</p>"
            t"<h1>{front_matter.title}</h1><p>After this lesson, you can:</p>{_render_markdown(objectives):safe}"
        )
    )
    yield from (_idea_slide(idea) for idea in ideas if idea.position == START)
    wording = read_wording(source)
    steps = list(read_steps(source, lesson))
    numbers = number_steps(steps)
    for step in steps:
        name = step.exercise.id
        mark = "<p class='label optional'>" if step.is_optional or name in skipped else "<p class=label>"
        label = f"{mark}<small>{name}</small>{numbers[name]}{', if there is time' if name in skipped else ''}"
        # The answer follows the task, whose experiment would otherwise be given away.
        reworded = wording.get((QUESTION, name), "")
        question, *answer = (
            _prediction_slides(source, step, label, reworded) if step.exercise.prediction else [""]
        )
        yield from filter(None, [question, _task_slide(step, label, wording.get((TASK, name), "")), *answer])
        # An exercise that only the agenda skips belongs to the core, so its idea is still explained.
        heading = f"{mark}{numbers[name]}</p>" if step.is_optional else ""
        yield from (heading + _idea_slide(idea) for idea in ideas if idea.position == name)
    yield from (_idea_slide(idea) for idea in ideas if idea.position == END)
    if summary := read_section(source, SUMMARY_HEADING):
        yield _render_markdown(f"## {SUMMARY_HEADING}\n\n{summary}")


def _idea_slide(idea: Idea) -> str:
    return markup(t"<h2>{idea.title}</h2>{idea.picture:safe}{_render_markdown(idea.text):safe}")


def _task_slide(step: Step, label: str, reworded: str) -> str:
    minutes = f" · {step.minutes} minutes" if step.minutes else ""
    task = reworded or POINTS_UP.sub(r"\1 in the notebook", step.task)
    return markup(
        t"{label:safe} · Your turn{minutes}</p><h2>{step.exercise.title}</h2>"
        t"<div class=task>{_render_markdown(task):safe}</div>"
        t"<details><summary>For the solution, press A</summary>"
        t"{MARKDOWN.render(step.solution_block):safe}</details>"
    )


def _read_context(source: LessonSource, exercise: str) -> str:
    """Return the paragraph that leads up to a prediction in its cell, with any list that ends it, or ""."""
    for prose, cell in pairwise(cell for cell in source.cells if cell.role != INSTRUCTOR):
        if (cell.role, cell.exercise) == ("prediction", exercise):
            *_, paragraph = PARAGRAPH_BREAK.split(prose.source.rpartition("**Predict")[0].strip())
            return (
                ""
                if paragraph.startswith(("#", "![", "(", "This section needs")) or "```" in paragraph
                else paragraph
            )
    return ""


def _prediction_slides(source: LessonSource, step: Step, label: str, reworded: str) -> Iterator[str]:
    """Yield the question, and then the same slide with its answer."""
    prediction = step.exercise.prediction
    assert prediction is not None
    text = strip_citations(reworded or step.question)
    asked = SITUATION.sub("", text, count=1)
    question = (
        f"{_render_markdown(text.removesuffix(asked))}<div class=question>{_render_markdown(asked)}</div>"
    )
    # The notebook's question may refer to the text above it, unlike one that was written to stand alone.
    context = (
        "" if reworded or prediction.question else _render_markdown(_read_context(source, step.exercise.id))
    )
    for kind, right in (("Predict", ""), ("Answer", prediction.right)):
        options = "".join(
            f'<li class="{"right" if letter == right else "wrong" if right else ""}">'
            f"<b>{letter}</b> <span>{MARKDOWN.renderInline(strip_citations(option))}</span></li>"
            for letter, option in step.options.items()
        )
        yield (
            f"{label} · {kind}</p>{'' if right else context}{question}<ul class=options>{options}</ul>"
            + (_render_markdown(prediction.why) if right else "")
        )


def _render_markdown(text: str) -> str:
    return str(MARKDOWN.render(strip_citations(text)))


def _is_kit_page(content: bytes) -> bool:
    """Recognize a kit page by a line from its template."""
    signatures = (
        b"body { font: 16px/1.45 system-ui, sans-serif; max-width: 52em; margin: 2em auto; padding: 0 1em }",
        b"/* Always light: projectors wash out dark slides, and the pictures have a white background. */",
    )
    return any(signature in content for signature in signatures)


def _render_page(template: str, title: str, body: str) -> str:
    page = files("aurora_lab.workshop").joinpath("templates", template).read_text(encoding="utf-8")
    page = page.replace("/* failover player */", PLAYER_CSS_FILE.read_text(encoding="utf-8"))
    return page.replace("<!-- title -->", escape(title)).replace("<!-- body -->", body)
