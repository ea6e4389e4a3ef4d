"""Reads the slides that explain a lesson's ideas, from `solutions/slides/NN.md`.

Each has a heading that says when to show it: `## Start: TITLE`, `## After 05.4: TITLE` or `## End: TITLE`. Its picture
is a PNG file, a recorded failover's JSON file, or `plot:05.4` for the solved notebook's last plot before that
exercise's check.

`## Task 05.4` and `## Question 05.4` replace an exercise's task, or its prediction's question, where the notebook's
text doesn't stand alone.

Lines that begin with `>` go into the instructor's notes instead. On a slide, they are what to say, beginning with
the minutes that it takes. Before the first slide, they are what to cut when time is short.
"""

import base64
import json
import re
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.common.html_text import markup
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import LessonSource, SourceError
from aurora_lab.course.views.failover_player import render_player

START = "Start"
END = "End"
HEADING = re.compile(rf"(?:({START}|{END})|After (\d\d\.\d+)): (.+)")
TASK = "Task"
QUESTION = "Question"
WORDING_HEADING = re.compile(rf"({TASK}|{QUESTION}) (\d\d\.\d+) *\n")
NOTE = re.compile(r"^> ?(.*)\n?", re.MULTILINE)
PICTURE = re.compile(r"!\[([^]]*)\]\(([^)]*)\)")
PLOT_SCHEME = "plot:"


@dataclass(frozen=True, slots=True)
class Idea:
    position: str
    """START, END, or the exercise that it follows."""
    title: str
    text: str
    """Markdown."""
    notes: str
    """Markdown, for the instructor."""
    picture: str = ""
    """HTML."""

    @property
    def minutes(self) -> int | None:
        match = re.match(r"(\d+) minute", self.notes)
        return int(match[1]) if match else None


def read_ideas(source: LessonSource) -> list[Idea]:
    """Return a lesson's ideas, or none if it has no such file. Raise SourceError."""
    _, *sections = _read_sections(source)
    return [_parse_idea(source, section) for section in sections if not WORDING_HEADING.match(section)]


def read_wording(source: LessonSource) -> dict[tuple[str, str], str]:
    """Return the Markdown that replaces the notebook's, by TASK or QUESTION and exercise. Raise SourceError."""
    wording = {}
    for match in filter(None, map(WORDING_HEADING.match, _read_sections(source)[1:])):
        role = "answer" if match[1] == TASK else "prediction"
        if (role, match[2]) not in {(cell.role, cell.exercise) for cell in source.cells}:
            raise SourceError(f"{_slides_path(source)}: the lesson has no {match[1].lower()} {match[2]}.")
        wording[match[1], match[2]] = match.string[match.end() :].strip()
    return wording


def read_late_advice(source: LessonSource) -> str:
    """Return what an instructor who is late can cut from the lesson's core, or "". Raise SourceError."""
    return " ".join(NOTE.findall(_read_sections(source)[0]))


def _slides_path(source: LessonSource) -> Path:
    return source.path.parent / "slides" / f"{source.front_matter.lesson}.md"


def _read_sections(source: LessonSource) -> list[str]:
    """Return the text before the first slide, and then each slide's."""
    path = _slides_path(source)
    try:
        text = path.read_text(encoding="utf-8-sig")
    except FileNotFoundError:
        return [""]
    except UnicodeDecodeError as error:
        raise SourceError(f"{path} isn't UTF-8. Save it with that encoding.") from error
    sections = re.split(r"^## ", text, flags=re.MULTILINE)
    if NOTE.sub("", sections[0]).strip():
        raise SourceError(f"{path} has text before its first slide. Begin with `## Start: TITLE`.")
    return sections


def _parse_idea(source: LessonSource, section: str) -> Idea:
    path = _slides_path(source)
    heading, _, body = section.partition("\n")
    match = HEADING.fullmatch(heading.strip())
    if match is None or match[2] not in {None, *(cell.exercise for cell in source.cells)}:
        raise SourceError(
            f"{path}: `## {heading}` must begin with `Start:`, with `End:`, or with `After`, an exercise of the "
            "lesson and a colon."
        )
    position = match[1] or match[2]
    title = match[3]
    notes = " ".join(NOTE.findall(body))
    body = NOTE.sub("", body)
    pictures = PICTURE.findall(body)
    if not pictures:
        return Idea(position, title, body.strip(), notes)
    picture = _render_picture(source, path.parent, *pictures[0])
    if not picture or len(pictures) > 1:
        raise SourceError(
            f"{path}: the slide “{title}” can have one picture: an existing PNG file, a recorded failover or a plot."
        )
    return Idea(position, title, PICTURE.sub("", body).strip(), notes, picture)


def _render_picture(source: LessonSource, folder: Path, description: str, target: str) -> str:
    """Return a picture as HTML, or "" if there is no such picture."""
    if target.endswith(".json"):
        try:
            return render_player(json.loads((folder / target).read_bytes()))
        except OSError, ValueError, LookupError, TypeError:
            return ""
    data = _read_plot(source, target) if target.startswith(PLOT_SCHEME) else _read_png(folder / target)
    return data and markup(t'<img alt="{description}" src="data:image/png;base64,{data}">')


def _read_png(path: Path) -> str:
    return base64.b64encode(path.read_bytes()).decode() if path.suffix == ".png" and path.is_file() else ""


def _read_plot(source: LessonSource, target: str) -> str:
    plot = ""
    for cell in notebooks.read(source.path.with_suffix(".ipynb")).cells:
        mark = notebooks.cell_mark(cell)
        if (mark.get("role"), mark.get("exercise")) == ("check", target.removeprefix(PLOT_SCHEME)):
            return plot
        for output in cell.get("outputs", ()):
            plot = output.get("data", {}).get("image/png", plot).strip()
    return ""
