"""Divides the work of compiling test files among xdist workers.

Every worker imports all files in the same order and at the same time, so in a fresh clone each would compile every
file. Instead, each worker first imports its own part, and then finds the rest already compiled.
"""

import importlib
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from support import TESTS_FOLDER


def import_worker_files(files: Sequence[Path], worker_index: int, worker_count: int) -> None:
    """Import this worker's part of `files`. Ignore errors, which recur when pytest collects the file."""
    for file in files[worker_index::worker_count]:
        module = ".".join(file.relative_to(TESTS_FOLDER).with_suffix("").parts)
        try:
            importlib.import_module(module)
        except Exception, pytest.skip.Exception:
            sys.modules.pop(module, None)
