"""Finds a submission's lesson, and recognizes headings and calls such as `lab.check("00.3")` in its cells."""

import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.notebooks import Notebook, NotebookError

HEADING = "heading"
"""The role of a Markdown cell that starts a section of a lesson."""


Mark = dict[str, Any]
"""The lab's metadata of a cell: its role, id and exercise (see `notebooks.cell_mark`)."""
LAB_CALL = re.compile(r"""\blab\.(check|predict)\(\s*["'](\d\d)\.(\d+)["']""")
ONLY_LAB_CALLS = re.compile(
    r"(?:\s*+lab\.(?:check|hint|reveal|map|console|fact|progress|resume|set_up)\([^()]*+\))*+\s*+"
)
"""Matches a cell that contains only calls such as `lab.check` and `lab.hint`."""
CELL_ID = re.compile(r"(?:answer|prediction|check)-(\d\d)-\d+")
SINGLE_EXERCISE_TITLE = "alone"
"""The id of the first cell in a notebook that has only one exercise."""


def code_and_headings(lesson: Notebook) -> Iterator[tuple[Mark, Notebook]]:
    """Yield a lesson's code cells and headings, each with its mark."""
    for cell in lesson.cells:
        if cell.cell_type == "code":
            yield {"role": "given", "id": cell.get("id", ""), **notebooks.cell_mark(cell)}, cell
        elif heading := first_heading(cell):
            yield {"role": HEADING, "id": heading}, cell


def first_heading(cell: Notebook) -> str:
    """Return it without a section's number, which differs between copies of one edition."""
    match = re.search(r"^#+ .*", cell.source, re.MULTILINE) if cell.cell_type == "markdown" else None
    return re.sub(r"\d+ · ", "", match[0]) if match else ""


def detect_lesson(notebook: Notebook, file_name: str = "") -> str:
    """Return the number of a notebook's lesson, or "" if its cells, metadata and file name don't identify one."""
    votes: Counter[str] = Counter()
    for cell in notebook.cells:
        mark = notebooks.cell_mark(cell)
        match = re.match(r"(\d\d)\.\d+$", str(mark.get("exercise", ""))) or CELL_ID.match(
            str(cell.get("id", ""))
        )
        votes.update([match[1]] if match else [lesson for _, lesson, _ in LAB_CALL.findall(cell.source)])
    if votes:
        return votes.most_common(1)[0][0]
    declared = str(notebooks.lesson_metadata(notebook).get("lesson", ""))
    if re.fullmatch(r"\d\d", declared):
        return declared
    match = re.search(r"(?<!\d)(\d\d)_[a-z]", file_name)
    return match[1] if match else ""


def is_single_exercise(notebook: Notebook) -> bool:
    return any(cell.get("id") == SINGLE_EXERCISE_TITLE for cell in notebook.cells)


def read_shift_seed(notebook: Notebook) -> int | None:
    """Return the seed in a shift's notebook, or None for any other notebook."""
    seed = notebooks.lesson_metadata(notebook).get("night")
    return seed if isinstance(seed, int) and not isinstance(seed, bool) and seed >= 0 else None


def is_shift_notebook(path: Path) -> bool:
    try:
        return read_shift_seed(notebooks.read(path)) is not None
    except NotebookError:
        return False


def list_checked_exercises(source: str) -> set[str]:
    """Return the exercises for which a cell calls `lab.check`."""
    return {f"{lesson}.{number}" for name, lesson, number in LAB_CALL.findall(source) if name == "check"}


def normalize_source(source: str) -> str:
    """Remove differences that formatters introduce: whitespace and the style of quotes."""
    return "".join(source.split()).replace("'", '"')
