"""Stores where the latest checkpoint took a learner, so that their open tab and the class's dashboard can follow."""

import re
from contextlib import suppress

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import Home

CHECKPOINT_FILE = "course/checkpoint.txt"


def record_checkpoint(home: Home, goal: str) -> None:
    """`goal` is a lesson's number or an exercise's id. Raises OSError."""
    path = home.folder / CHECKPOINT_FILE
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, goal)


def read_checkpoint(home: Home) -> tuple[float, str]:
    """Return the time and the goal of the latest checkpoint, or (0, "") if there was none."""
    path = home.folder / CHECKPOINT_FILE
    with suppress(OSError, ValueError):
        if re.fullmatch(r"\d\d(\.\d\d?)?", goal := path.read_text(encoding="ascii")):
            return path.stat().st_mtime, goal
    return 0, ""
