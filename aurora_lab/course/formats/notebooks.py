"""Reads, writes and builds notebooks. Only this module uses nbformat, which has no type hints."""

import copy
import functools
import hashlib
import json
import re
from pathlib import Path
from typing import Any

from aurora_lab.common.user_text import decode_text
from aurora_lab.common.wording import one_line
from aurora_lab.course.formats import light_schema  # noqa: F401 - must precede any import of jsonschema
from aurora_lab.course.formats.last_save import read_last_save

# isort: split

import nbformat

_nbformat: Any = nbformat

Notebook = Any
"""An nbformat 4 notebook or cell. It supports both attribute and item access."""
MAX_NOTEBOOK_BYTES = 20_000_000
MAX_CELLS = 2_000
KERNELSPEC = {"display_name": "Python 3 (ipykernel)", "language": "python", "name": "python3"}
PROTECTED_DOLLAR = r"<span>\$</span>"

_CHECKPOINT_KEY = "aurora_lab_checkpoint"
_CHECKPOINT_COMMENT = re.compile(r"^# A checkpoint filled in (\d\d\.\d+) \((\w+)\).*", re.MULTILINE)
CHECKPOINT_TRACES = (_CHECKPOINT_KEY.encode(), b"# A checkpoint filled in ")
"""A saved notebook that has a filled-in answer contains one of these."""


class NotebookError(Exception):
    """A file isn't a usable notebook. The message says what to do."""


def read(path: Path, *, is_open: bool = False) -> Notebook:
    """Read a notebook and convert it to format 4. Raises NotebookError. An open one may be in the middle of a save."""
    if path.exists() and not path.is_file():
        raise NotebookError(f"{path.name} is not a file. Give the path of the notebook itself.")
    try:
        if path.stat().st_size > MAX_NOTEBOOK_BYTES:
            raise NotebookError(
                f"{path.name} is larger than {MAX_NOTEBOOK_BYTES // 1_000_000} MB. Clear its outputs and save it."
            )
        notebook = loads(decode_text(read_last_save(path).content if is_open else path.read_bytes()))
        if not _is_notebook(notebook):
            raise ValueError("it has no list of cells, or a cell has no source")
        if len(notebook.cells) > MAX_CELLS:
            raise NotebookError(
                f"{path.name} has more than {MAX_CELLS:,} cells. Remove the cells that you don't need."
            )
        for cell in notebook.cells:
            cell.source = _normalize_newlines(cell.source)
        return notebook
    except (OSError, UnicodeDecodeError) as error:
        raise NotebookError(f"{path} cannot be read: {error}") from error
    except ValueError as error:
        reason = one_line(error)[:160]
        raise NotebookError(f"{path.name} is not a notebook (Jupyter saves it as JSON): {reason}") from error


def _normalize_newlines(text: str) -> str:
    """Replace CRLF with LF, because bash would treat the CR as part of each command."""
    return text.replace("\r\n", "\n")


def _is_notebook(notebook: Any) -> bool:
    """Return whether the required fields are present. nbformat only logs validation errors."""
    cells = notebook.get("cells")
    return (
        isinstance(cells, list)
        and isinstance(notebook.get("metadata"), dict)
        and all(
            isinstance(cell, dict)
            and isinstance(cell.get("cell_type"), str)
            and isinstance(cell.get("source"), str)
            and isinstance(cell.get("metadata"), dict)
            for cell in cells
        )
    )


def loads(text: str) -> Notebook:
    """Parse a notebook from JSON. Raises ValueError."""
    try:
        notebook = _nbformat.reads(text, as_version=4)
        if _is_notebook(notebook):
            return notebook
    except Exception as error:
        # nbformat raises many types for malformed input: KeyError, AttributeError and its own classes.
        notebook = None
        first_error = error
    try:
        return _nbformat.reads(json.dumps(_normalize_empty_fields(json.loads(text))), as_version=4)
    except Exception:
        if notebook is None:
            raise ValueError(str(first_error) or type(first_error).__name__) from first_error
        return notebook


def _normalize_empty_fields(notebook: Any) -> Any:
    """Give empty fields their proper types. Some editors write `[]` or `null` for them."""
    notebook["metadata"] = notebook.get("metadata") or {}
    for cell in notebook["cells"]:
        cell["metadata"] = cell.get("metadata") or {}
        cell["source"] = cell.get("source") or ""
        if "outputs" in cell:
            cell["outputs"] = cell["outputs"] or []
    return notebook


def dumps(notebook: Notebook) -> str:
    return str(_nbformat.writes(notebook)) + "\n"


def new_notebook() -> Notebook:
    return _nbformat.v4.new_notebook()


def protect_dollars(markdown: str) -> str:
    """Keep the text between two prices from becoming a formula. JupyterLab's MathJax never sees the backslashes."""
    return markdown.replace(r"\$", PROTECTED_DOLLAR)


def new_markdown_cell(source: str, id: str) -> Notebook:
    return from_dict({"id": id, "cell_type": "markdown", "source": source, "metadata": {}})


def new_code_cell(source: str, id: str) -> Notebook:
    cell = copy.deepcopy(_code_cell_template())
    cell.source = source
    cell.id = id
    return cell


@functools.cache
def _code_cell_template() -> Notebook:
    """Return an empty code cell to copy. It is cached, because nbformat validates each new cell."""
    return _nbformat.v4.new_code_cell("", id="cell")


def new_output(data: dict[str, str]) -> Any:
    """Return a cell output for data by MIME type."""
    return _nbformat.v4.new_output("execute_result", data=data, execution_count=None)


def from_dict(value: Any) -> Any:
    """Convert plain JSON values to nbformat's types."""
    return _nbformat.from_dict(value)


def from_cells(content: Any) -> Notebook:
    """Return a notebook's JSON with only what identifies its cells, without validating it. Raises ValueError."""
    try:
        notebook = from_dict({"metadata": dict(content.get("metadata") or {}), "cells": []})
        for position, cell in enumerate(content["cells"][:MAX_CELLS]):
            saved = cell.get("metadata") or {}
            metadata: dict[str, Any] = {"aurora_lab": cell_mark({"metadata": saved})}
            if _CHECKPOINT_KEY in saved:
                metadata[_CHECKPOINT_KEY] = str(saved[_CHECKPOINT_KEY])
            fields = {
                "id": str(cell.get("id") or metadata["aurora_lab"].get("id") or position),
                "cell_type": cell["cell_type"],
                "source": _normalize_newlines("".join(cell["source"] or "")),
                "metadata": metadata,
            }
            notebook.cells.append(from_dict(fields))
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError("The notebook has malformed cells.") from error
    return notebook


def validate(notebook: Notebook) -> None:
    """Raise nbformat's ValidationError if the notebook is invalid."""
    _nbformat.validate(notebook)


def lesson_metadata(notebook: Notebook) -> dict[str, Any]:
    """Return the lab's metadata of a notebook, such as its lesson and its edition."""
    metadata = notebook.metadata.get("aurora_lab")
    return metadata if isinstance(metadata, dict) else {}


def cell_mark(cell: Notebook) -> dict[str, Any]:
    """Return a cell's *mark*: the lab's metadata (role, id, exercise). It is empty if the learner added the cell."""
    metadata = cell.get("metadata", {}).get("aurora_lab")
    if not isinstance(metadata, dict) or not all(isinstance(value, str) for value in metadata.values()):
        return {}
    return dict(metadata)


def lesson_cell_id(cell: Notebook) -> str:
    """Return the id that a cell had in its lesson. Editors may replace the cell's own id, but keep its mark."""
    return str(cell_mark(cell).get("id") or cell.get("id"))


def set_checkpoint_answer(cell: Any, exercise: str, answer: str) -> None:
    """Put a solution into a learner's cell, and record that it came from a checkpoint.

    Editors drop metadata, and learners delete comments, so both have a digest. The comment comes last, because a cell
    magic has to be first.
    """
    comment = f"# A checkpoint filled in {exercise} ({_digest_code(answer)}). It earns no point until you change it."
    cell.source = f"{answer}\n{comment}"
    cell.metadata[_CHECKPOINT_KEY] = _digest(answer)


def copy_content(cell: Notebook, target: Notebook) -> Notebook:
    """Copy what a learner has put into a cell, and a checkpoint's digest, but not its id and mark. Return `target`."""
    names = ("outputs", "execution_count") if target.cell_type == "code" else ("attachments",)
    target.update({name: cell[name] for name in ("source", *names) if name in cell})
    if _CHECKPOINT_KEY in cell.metadata:
        target.metadata[_CHECKPOINT_KEY] = cell.metadata[_CHECKPOINT_KEY]
    return target


def clear_checkpoint_answer(cell: Any, blank: str) -> None:
    """The empty digest keeps the notebook from counting as untouched, which a class's hub wouldn't be sent."""
    cell.update(source=blank, outputs=[], execution_count=None)
    cell.metadata[_CHECKPOINT_KEY] = ""


def list_filled_in(notebook: Notebook) -> frozenset[str]:
    """Return the exercises whose answers aren't the learner's."""
    return frozenset(filter(None, map(find_filled_in_exercise, notebook.cells)))


def find_filled_in_exercise(cell: Any) -> str:
    """Return the exercise whose answer a checkpoint has put into the cell, or "". A changed one is the learner's."""
    answer = _CHECKPOINT_COMMENT.sub("", cell.source)
    if (comment := _CHECKPOINT_COMMENT.search(cell.source)) and comment[2] == _digest_code(answer):
        return comment[1]
    is_unchanged = _CHECKPOINT_KEY in cell.metadata and cell.metadata[_CHECKPOINT_KEY] == _digest(answer)
    return str(cell_mark(cell).get("exercise", "")) if is_unchanged else ""


def _digest_code(source: str) -> str:
    """Ignore what a formatter changes: whitespace, quotes, parentheses and commas."""
    return _digest(re.sub(r"""[\s'"(),]""", "", source))[:8]


def _digest(text: str) -> str:
    return hashlib.sha256(text.strip().encode(errors="replace")).hexdigest()[:16]
