"""Converts the learners' notebooks to pages of the site.

These notebooks have no solutions, but their prose explains each prediction once the learner has seen the result. What
the notebook covers until then is collapsed.
"""

import base64
import json
import re
from collections.abc import Iterator, Mapping, Sequence, Set
from itertools import groupby
from pathlib import Path
from textwrap import indent
from typing import Any

from aurora_lab.course.formats import explanations
from aurora_lab.course.formats.lesson_source import RESULT
from aurora_lab.course.places import HOME_PAGE, CatalogEntry, read_catalog
from aurora_lab.manual.site.markdown import CODE_SPAN, mark_fenced_lines

FACTS_PAGE = "reference/facts.md"

EXERCISE_LINK = re.compile(r"\[(\d\d\.\d+)\]\(\.\./\.\./lessons/(\w+)\.ipynb\)")
EXERCISE_HEADING = re.compile(r"^### (\d\d\.\d+) .*", re.MULTILINE)
REFERENCE = re.compile(
    rf"{CODE_SPAN.pattern}"  # matched only to be skipped
    r"|(?P<link>\[[^\]]*\]\()(?P<target>[^)\s]*)\)"
    r"|\[(?P<fact>\d+\.\d+)\]"
    r"|(?P<lessons>\b[Ll]essons?\s+\d\d(?:(?:,|,?\s+(?:and|or|to))\s+\d\d)*)\b(?!\.\d)"
    r"|(?P<dollar><span>\\\$</span>|\\\$)",  # escaped for Jupyter's formulas
    re.DOTALL,
)
CODE_TITLES = {
    "answer": "Your answer to {exercise}",
    "real-aws": "Optional: runs on AWS and costs money",
}

HOW_TO_RUN = """\
!!! tip "How to run this lesson"

    This page is for reading. To run the cells and have your answers checked,
    [get the lab](../learners/getting-started.md), and type in its folder:

    ```bash
    uv run aurora-lab open {number}
    ```

    The explanations are collapsed here.
    <button type="button" class="expand-all">Expand them all</button>"""

INDEX = """\
# Lessons

Each lesson is a Jupyter notebook. Here you can read them all, with their pictures and tasks, but without solutions.
To run them, see [Getting started](../learners/getting-started.md).

| Lesson | Minutes | Exercises |
|---|--:|--:|
{rows}
"""


def build_lesson_files(lessons: Path, fact_ids: Set[str]) -> dict[str, bytes]:
    """Return the page of each notebook in `lessons`, their index and their pictures, by path in the site."""
    catalog = read_catalog(lessons)
    pages = {entry.number: _page_name(entry) for entry in catalog}
    files = {f"pictures/{path.name}": path.read_bytes() for path in lessons.glob("pictures/*.*")}
    files["index.md"] = _format_index(catalog).encode()
    for entry in catalog:
        cells = json.loads(entry.path.read_text(encoding="utf-8"))["cells"]
        files[pages[entry.number]] = _format_lesson(entry, cells, pages, fact_ids).encode()
        for cell in cells:
            for name, bundle in cell.get("attachments", {}).items():
                files[f"pictures/{entry.number}/{name}"] = base64.b64decode("".join(bundle["image/png"]))
    return {f"lessons/{name}": content for name, content in files.items()}


def link_exercises(markdown: str) -> str:
    """Point the manual's links to an exercise, which lead to its notebook on GitHub, at the lesson's page."""
    return EXERCISE_LINK.sub(
        lambda link: f"[{link[1]}](../lessons/{link[2].replace('_', '-')}.md#exercise-{link[1]})", markdown
    )


def _page_name(entry: CatalogEntry) -> str:
    return f"{entry.path.stem.replace('_', '-')}.md"


def _format_index(catalog: Sequence[CatalogEntry]) -> str:
    rows = (
        f"| [{entry.number} · {entry.title}]({_page_name(entry)}) | {entry.minutes} | {len(entry.exercises)} |"
        for entry in catalog
    )
    return INDEX.format(rows="\n".join(rows))


def _format_lesson(
    entry: CatalogEntry, cells: Sequence[Any], pages: Mapping[str, str], fact_ids: Set[str]
) -> str:
    parts = []
    for cell in cells:
        source, metadata = "".join(cell["source"]), cell["metadata"]
        if cell["cell_type"] == "code":
            mark = metadata.get("aurora_lab", {})
            if mark.get("role") != "prediction":  # That cell only records the learner's letter.
                parts.append(_format_code(source, mark.get("role", "given"), mark.get("exercise", "")))
            continue
        prose = EXERCISE_HEADING.sub(r"\g<0> { #exercise-\1 }", explanations.unfold(source).rstrip())
        text = "\n".join(
            part if is_fenced else _link_references(part, entry.number, pages, fact_ids)
            for part, is_fenced in _split_at_fences(prose)
        )
        exercise = metadata.get(explanations.METADATA_KEY)
        if exercise or RESULT in metadata.get("tags", ()):
            title = f"Explanation of {exercise}" if exercise else explanations.RESULT_SUMMARY
            text = f'??? spoiler "{title}"\n\n{indent(text, "    ")}'
        parts.append(text)
    introduction, separator, rest = "\n\n".join(parts).partition("\n## ")
    return f"{introduction}\n\n{HOW_TO_RUN.format(number=entry.number)}\n{separator}{rest}\n"


def _format_code(source: str, role: str, exercise: str) -> str:
    language = "bash" if source.startswith("%%bash") else "ipython3"
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", source))])
    title = CODE_TITLES.get(role, "").format(exercise=exercise)
    attributes = f".{language} .cell-{role}" + (f' title="{title}"' if title else "")
    return f"{fence} {{ {attributes} }}\n{source.rstrip()}\n{fence}"


def _split_at_fences(text: str) -> Iterator[tuple[str, bool]]:
    for is_fenced, lines in groupby(mark_fenced_lines(text), key=lambda pair: pair[1]):
        yield "\n".join(line for line, _ in lines), is_fenced


def _link_references(text: str, lesson: str, pages: Mapping[str, str], fact_ids: Set[str]) -> str:
    """Link citations and mentions of other lessons, and point links to notebooks and attachments at the site."""

    def link_lesson(number: re.Match[str]) -> str:
        is_other_lesson = number[0] in pages and number[0] != lesson
        return f"[{number[0]}]({pages[number[0]]})" if is_other_lesson else number[0]

    def replace(match: re.Match[str]) -> str:
        if match["link"]:
            target = match["target"].replace("attachment:", f"pictures/{lesson}/")
            target = re.sub(r"^(\d\d)_\w+\.ipynb", lambda name: pages.get(name[1], name[0]), target)
            return f"{match['link']}{'index.md' if target == HOME_PAGE else target})"
        if match["fact"] in fact_ids:
            return rf"[\[{match['fact']}\]](../{FACTS_PAGE}#fact-{match['fact'].replace('.', '-')}){{ .citation }}"
        if match["lessons"]:
            return re.sub(r"\d\d", link_lesson, match[0])
        return "$" if match["dollar"] else match[0]

    return REFERENCE.sub(replace, text)
