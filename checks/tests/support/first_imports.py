"""Compiling the tests once, where no process has read them yet.

Of several test processes each imports all files, in the same order and at the same time. In a fresh clone each would
compile each file. So every process begins with some files of its own, and finds the others compiled.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest


def import_own(files: Sequence[Path], place: int, processes: int) -> None:
    """Import every so many of `files`, beginning at `place`. One that fails does so again when pytest collects it."""
    for file in files[place::processes]:
        folder = str(file.parent)
        if folder not in sys.path:
            sys.path.append(folder)
        try:
            importlib.import_module(file.stem)
        except (Exception, pytest.skip.Exception):
            sys.modules.pop(file.stem, None)
