"""Renames a learner's file before the lab would overwrite it."""

import os
from collections.abc import Callable
from itertools import count
from pathlib import Path

MAX_INSPECTED_BYTES = 1_000_000

IsLabContent = Callable[[bytes], bool]
"""Says whether the lab wrote a file, given its first megabyte."""


def is_lab_file(path: Path, is_lab_content: IsLabContent) -> bool:
    """Return whether the lab can show that it wrote this file. It writes no symlinks. Raises OSError."""
    if path.is_symlink() or not path.is_file():
        return False
    with path.open("rb") as file:
        return is_lab_content(file.read(MAX_INSPECTED_BYTES))


def set_learners_file_aside(path: Path, is_lab_content: IsLabContent) -> str:
    """Rename what is at `path`, unless the lab wrote it. Return a message for the learner, or "". Raises OSError."""
    if not os.path.lexists(path) or is_lab_file(path, is_lab_content):
        return ""
    stems = (f"{path.stem}.yours{f'-{number}' if number > 1 else ''}" for number in count(1))
    target = next(other for other in map(path.with_stem, stems) if not os.path.lexists(other))
    path.rename(target)
    return f"The lab needs the name {path.name}, so it has renamed your file to {target.name}."


def list_files_set_aside(folder: Path) -> set[Path]:
    return set(folder.glob("*.yours*"))
