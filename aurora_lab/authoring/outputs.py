"""Prepares a solved notebook's outputs for version control."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from aurora_lab.course.formats import notebooks


def strip_outputs(text: str) -> str:
    """Return a notebook's JSON without execution results, so that two builds of a source compare equal."""
    notebook = notebooks.loads(text)
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.outputs = []
            cell.execution_count = None
    notebook.metadata["language_info"] = {"name": "python"}
    return notebooks.dumps(notebook)


def scrub_paths(notebook: Any, replacements: Mapping[str, str]) -> None:
    """Replace local paths in the notebook's outputs, using `replacements` (path to placeholder)."""
    for cell in notebook.cells:
        if cell.cell_type == "code":
            text = json.dumps(cell.outputs)
            for folder, name in replacements.items():
                text = text.replace(json.dumps(folder)[1:-1], name)
            cell.outputs = notebooks.from_dict(json.loads(text))
            cell.metadata.pop("execution", None)


def reuse_outputs(solved: Any, previous_path: Path) -> bool:
    """Copy the outputs of the previous solved notebook if its code is unchanged. Return whether they were copied."""
    if not has_same_code(solved, previous_path):
        return False
    for cell, previous in zip(_code_cells(solved), _read_code_cells(previous_path), strict=True):
        cell.outputs = previous.outputs
        cell.execution_count = previous.execution_count
    return True


def has_same_code(solved: Any, path: Path) -> bool:
    return [(cell.id, cell.source) for cell in _code_cells(solved)] == [
        (cell.id, cell.source) for cell in _read_code_cells(path)
    ]


def minimize_plots(solved: Any, previous_path: Path) -> None:
    """Keep the previous notebook's plots up to the first changed cell, and drop each plot's larger HTML copy.

    A plot differs in every run, and git can't store a PNG as a delta.
    """
    cells = _code_cells(solved)
    for cell, previous in zip(cells, _read_code_cells(previous_path), strict=False):
        if cell.source != previous.source:
            break
        if _plots(cell) and len(_plots(cell)) == len(_plots(previous)):
            cell.outputs = previous.outputs
    for cell in cells:
        for plot in _plots(cell):
            plot.pop("text/html", None)


def _plots(cell: Any) -> list[dict[str, Any]]:
    return [output.data for output in cell.outputs if "image/png" in output.get("data", {})]


def _code_cells(notebook: Any) -> list[Any]:
    return [cell for cell in notebook.cells if cell.cell_type == "code"]


def _read_code_cells(path: Path) -> list[Any]:
    return _code_cells(notebooks.read(path)) if path.exists() else []
