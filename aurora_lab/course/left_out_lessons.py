"""Adapts the text of our lessons to a course that takes only some, so that it promises none of the others."""

import json
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from aurora_lab.course.places import CoursePaths

MENTION = re.compile(r"\[([^]]+)\]\([./\w]*?(\d\d)_\w+\.ipynb\)|((?<![\w-])[Ll]esson\s(\d\d)\b(?!\.\d))")
"""A link to a lesson, or its name. Groups 1 and 3 have the text, and 2 and 4 the number."""
INVITATION = re.compile(r"^(?!\|)(\*\*.+?\*\*)?.*\.ipynb\).*", re.DOTALL)
"""A paragraph that leads on to another lesson. Its bold beginning, which announces the end, can stand alone."""


def mark_left_out(text: str, paths: CoursePaths) -> str:
    """Return Markdown or HTML in which each lesson that the course doesn't take is named as such, without a link."""
    return MENTION.sub(
        lambda match: (
            f"{match[1] or match[3]} (not in this course)" if _is_left_out(match, paths) else match[0]
        ),
        text,
    )


def adapt_cells(cells: Iterable[Any], paths: CoursePaths) -> None:
    """Change a built-in lesson's prose. An invitation to lessons that are all left out is removed."""
    for cell in cells:
        if cell["cell_type"] == "markdown":
            paragraphs = (
                INVITATION.sub(r"\1", text)
                if all(_is_left_out(match, paths) for match in MENTION.finditer(text))
                else text
                for text in "".join(cell["source"]).split("\n\n")
            )
            cell["source"] = mark_left_out("\n\n".join(paragraphs), paths)


def read_adapted(file: Path, paths: CoursePaths) -> bytes:
    """Return a file of `lessons/` as the course's learners get it. Raises OSError."""
    if file.name[:2] not in paths.course.builtin_lessons:
        return file.read_bytes()
    notebook = json.loads(file.read_bytes())
    adapt_cells(notebook["cells"], paths)
    return json.dumps(notebook, indent=1).encode()


def _is_left_out(mention: re.Match[str], paths: CoursePaths) -> bool:
    """A course that takes none may have copies of ours."""
    return (mention[2] or mention[4]) not in (paths.course.builtin_lessons or paths.lesson_numbers())
