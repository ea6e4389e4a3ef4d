"""Finds the file of a kernel's notebook. Every kernel imports this module, so it imports very little."""

import glob
import json
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

VS_CODE_VARIABLE = "__vsc_ipynb_file__"
JUPYTER_VARIABLE = "JPY_SESSION_NAME"
VS_CODE_CELL_PREFIX = "vscode-notebook-cell:"
"""VS Code sends a handle instead of the notebook's cell id, and the cell's metadata, which has the lab's id."""
MAX_NOTEBOOK_BYTES = 20_000_000
NEARBY_FOLDERS = ("*", "*/*", "..", "../*")
"""Where a notebook may have been dragged."""


def find_notebook_name(variables: Mapping[str, Any]) -> str:
    """Return the path of the kernel's notebook as VS Code or JupyterLab gives it, or "" in other front ends."""
    return str(variables.get(VS_CODE_VARIABLE) or os.environ.get(JUPYTER_VARIABLE, ""))


def possible_paths(notebook_name: str) -> tuple[Path, Path]:
    """Return where the named notebook may be. Older Jupyter servers give the name relative to their root folder."""
    return Path(notebook_name), Path(Path(notebook_name).name)


def is_notebook_lost(variables: Mapping[str, Any]) -> bool:
    name = find_notebook_name(variables)
    return name.endswith(".ipynb") and not any(path.is_file() for path in possible_paths(name))


def follow_rename(shell: Any) -> Path | None:
    """If the running cell is in another file than the named one, correct the name, and return that file.

    A kernel keeps the name that its notebook had when it was opened, even after a restart.
    """
    name = find_notebook_name(shell.user_ns)
    metadata = (shell.get_parent().get("metadata") if hasattr(shell, "get_parent") else None) or {}
    cell_id = str(metadata.get("cellId") or "")
    if cell_id.startswith(VS_CODE_CELL_PREFIX):
        cell_id = str((metadata.get("aurora_lab") or {}).get("id") or "")
    if not (cell_id and name.endswith(".ipynb")):
        return None

    def has_cell(path: Path) -> bool:
        return path.stat().st_size <= MAX_NOTEBOOK_BYTES and json.dumps(cell_id).encode() in path.read_bytes()

    with suppress(OSError):
        named = next((path for path in possible_paths(name) if path.is_file()), None)
        if named and has_cell(named):
            return None
        # A rename updates a file's ctime. An older file with this cell is another copy of the lesson.
        folder = next(path.parent for path in possible_paths(name) if path.parent.is_dir())
        moved = () if named else (f"{place}/{glob.escape(Path(name).name)}" for place in NEARBY_FOLDERS)
        paths = (path for pattern in ("*.ipynb", *moved) for path in folder.glob(pattern))
        changed = {path: path.stat().st_ctime_ns for path in paths if path.is_file()}
        newer = (path for path in changed if not named or changed[path] > named.stat().st_ctime_ns)
        for path in filter(has_cell, sorted(newer, key=changed.__getitem__, reverse=True)):
            if VS_CODE_VARIABLE in shell.user_ns:
                shell.user_ns[VS_CODE_VARIABLE] = str(path.absolute())
            else:
                os.environ[JUPYTER_VARIABLE] = str(path.absolute())
            return path.absolute()
    return None
