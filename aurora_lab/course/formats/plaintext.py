"""Converts a lesson to and from a text file for any editor. Cells start with `# %%`.

The cell markers are those of `lesson_source.py`: `# %% exercise="05.1"`, `predict=` and `check=`. Unlike in a
lesson's source, no code is commented out. A `%%bash` cell contains bare shell lines, as a learner would type them in
a terminal.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import GIVEN, REAL_AWS, ROLE_BY_MARKER
from aurora_lab.course.formats.notebooks import Notebook

MARKER_BY_ROLE = {role: marker for marker, role in ROLE_BY_MARKER.items()}
FILE_HEADER = """\
# Lesson {lesson} as text, for `aurora-lab watch {lesson} --text`: each time you save, your changes are run and checked.
# Write your answers where it says so. Leave the lines that separate the cells as they are.
"""


def notebook_to_text(notebook: Notebook, lesson: str) -> str:
    """Return a notebook's cells as text, without outputs and pictures."""
    parts = [FILE_HEADER.format(lesson=lesson)]
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            prose = re.sub(
                r"(?:<img [^>]*attachment:[^>]*>|!\[[^]]*\]\(attachment:[^)]*\))\n*", "", cell.source
            )
            prose = prose.replace(notebooks.PROTECTED_DOLLAR, "$")
            parts.append(
                "# %% [markdown]\n" + "".join(f"# {line}".rstrip() + "\n" for line in prose.splitlines())
            )
        elif cell.cell_type == "code":
            mark = notebooks.cell_mark(cell)
            role = mark.get("role", "")
            exercise = mark.get("exercise", "")
            marker = (
                f' {MARKER_BY_ROLE[role]}="{exercise}"'
                if role in MARKER_BY_ROLE
                else ' tags=["real-aws"]'
                if role == REAL_AWS
                else ""
            )
            parts.append(f"# %%{marker}\n{cell.source}\n")
    return "\n".join(parts)


def parse_text_cells(text: str) -> Iterator[tuple[str, str, str]]:
    """Yield (role, exercise, source) for each code cell. A cell without a marker has the role "given"."""
    for chunk in re.split(r"^# %%(?!%)", text, flags=re.MULTILINE)[1:]:
        marker_line, _, body = chunk.partition("\n")
        if "[markdown]" in marker_line:
            continue
        marks = [
            (role, match[1])
            for role, marker in MARKER_BY_ROLE.items()
            if (match := re.search(rf'{marker}="([^"]*)"', marker_line))
        ]
        role, exercise = marks[0] if marks else (REAL_AWS if REAL_AWS in marker_line else GIVEN, "")
        yield role, exercise, body.strip("\n")


def text_to_notebook(text: str) -> Notebook:
    """Convert a text file to a notebook, so that it can be graded like any other."""
    notebook = notebooks.new_notebook()
    for number, (role, exercise, source) in enumerate(parse_text_cells(text)):
        cell = notebooks.new_code_cell(source, id=f"text-{number}")
        if role in MARKER_BY_ROLE:
            cell.id = f"{role}-{exercise.replace('.', '-')}"
            cell.metadata["aurora_lab"] = {"role": role, "id": cell.id, "exercise": exercise}
        notebook.cells.append(cell)
    return notebook


def replace_answer(text: str, exercise: str, source: str) -> str:
    """Return the text with one exercise's answer replaced by `source`."""
    pattern = rf'(^# %%[^\n]*\bexercise="{re.escape(exercise)}"[^\n]*\n)(.*?)(?=^# %%(?!%)|\Z)'
    return re.sub(
        pattern, lambda match: f"{match[1]}{source}\n\n", text, count=1, flags=re.MULTILINE | re.DOTALL
    )


def read_lesson_file(path: Path) -> Notebook:
    """Read an .ipynb or .py notebook. Raise NotebookError if it is invalid."""
    if path.suffix == ".py":
        return text_to_notebook(path.read_text(encoding="utf-8-sig", errors="replace"))
    return notebooks.read(path)
