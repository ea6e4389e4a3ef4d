"""Converts a lesson to and from a text file, for any editor and for the archive of editions. Cells start with `# %%`.

The cell markers are those of `lesson_source.py`: `# %% exercise="05.1"`, `predict=` and `check=`. A given cell has its
id, as in `given="cell-1a2b"`. Unlike in a lesson's source, no code is commented out. A `%%bash` cell contains bare
shell lines, as a learner would type them in a terminal.
"""

import re
from pathlib import Path

from aurora_lab.common.user_text import decode_text
from aurora_lab.course.formats import explanations, notebooks
from aurora_lab.course.formats.lesson_source import GIVEN, REAL_AWS, ROLE_BY_MARKER
from aurora_lab.course.formats.notebooks import Notebook

MARKER_BY_ROLE = {role: marker for marker, role in ROLE_BY_MARKER.items()}
SEPARATOR = r"^# %%(?![%a-z])"
"""Doesn't match a cell magic that the prose quotes."""
FILE_HEADER = """\
# Lesson {lesson} as text, for `aurora-lab watch {lesson} --text`: each time you save, your changes are run and checked.
# Write your answers where it says so. Leave the lines that separate the cells as they are.
"""


def notebook_to_text(notebook: Notebook, lesson: str, header: str = FILE_HEADER) -> str:
    """Return a notebook's cells as text, without outputs and pictures."""
    metadata = notebooks.lesson_metadata(notebook)
    header = header.format(lesson=lesson)
    if edition := metadata.get("edition"):
        header += f"# Edition: {edition}\n"
    if extras := metadata.get("extras"):
        header += f"# Optional: {' '.join(map(str, extras))}\n"
    parts = [header]
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            prose = re.sub(
                r"(?:<img [^>]*attachment:[^>]*>|!\[[^]]*\]\(attachment:[^)]*\))\n*",
                "",
                explanations.unfold(cell.source),
            )
            prose = prose.replace(notebooks.PROTECTED_DOLLAR, "$")
            parts.append(
                "# %% [markdown]\n" + "".join(f"# {line}".rstrip() + "\n" for line in prose.splitlines())
            )
        elif cell.cell_type == "code":
            parts.append(f"# %%{_format_marker(cell)}\n{cell.source}\n")
    return "\n".join(parts)


def _format_marker(cell: Notebook) -> str:
    mark = notebooks.cell_mark(cell)
    role = mark.get("role", "")
    if role in MARKER_BY_ROLE:
        return f' {MARKER_BY_ROLE[role]}="{mark.get("exercise", "")}"'
    tags = f' tags=["{REAL_AWS}"]' if role == REAL_AWS else ""
    return f' {GIVEN}="{mark["id"]}"{tags}' if "id" in mark else tags


def text_to_notebook(text: str) -> Notebook:
    """Convert a text file to a notebook, so that it can be graded like any other."""
    notebook = notebooks.new_notebook()
    header, *chunks = re.split(SEPARATOR, text, flags=re.MULTILINE)
    fields = dict(re.findall(r"^# (Edition|Optional): (.*)", header, re.MULTILINE))
    notebook.metadata["aurora_lab"] = {
        "edition": fields.get("Edition", "").strip(),
        "extras": fields.get("Optional", "").split(),
    }
    ids = set[str]()
    for number, chunk in enumerate(chunks):
        marker_line, _, body = chunk.partition("\n")
        if "[markdown]" in marker_line:
            prose = re.sub(r"^# ?", "", body, flags=re.MULTILINE).strip("\n")
            notebook.cells.append(notebooks.new_markdown_cell(prose, f"text-{number}"))
            continue
        cell = notebooks.new_code_cell(body.strip("\n"), f"text-{number}")
        if mark := _parse_marker(marker_line):
            cell.metadata["aurora_lab"] = mark
            cell.id = cell.id if mark["id"] in ids else mark["id"]
            ids.add(cell.id)
        notebook.cells.append(cell)
    return notebook


def _parse_marker(line: str) -> dict[str, str]:
    values = dict(re.findall(r'(\w+)="([\w.-]*)"', line))
    for role, marker in MARKER_BY_ROLE.items():
        if (exercise := values.get(marker)) is not None:
            return {"role": role, "id": f"{role}-{exercise.replace('.', '-')}", "exercise": exercise}
    if REAL_AWS in line:  # Its id is optional.
        return {"role": REAL_AWS, "id": values.get(GIVEN, REAL_AWS)}
    return {"role": GIVEN, "id": values[GIVEN]} if values.get(GIVEN) else {}


def replace_answer(text: str, exercise: str, source: str) -> str:
    """Return the text with one exercise's answer replaced by `source`."""
    pattern = rf'(^# %%[^\n]*\bexercise="{re.escape(exercise)}"[^\n]*\n)(.*?)(?={SEPARATOR}|\Z)'
    return re.sub(
        pattern, lambda match: f"{match[1]}{source}\n\n", text, count=1, flags=re.MULTILINE | re.DOTALL
    )


def read_lesson_file(path: Path, *, is_open: bool = False) -> Notebook:
    """Read an .ipynb or .py notebook. Raise NotebookError if it is invalid."""
    if path.suffix == ".py":
        return text_to_notebook(decode_text(path.read_bytes(), errors="replace"))
    return notebooks.read(path, is_open=is_open)
