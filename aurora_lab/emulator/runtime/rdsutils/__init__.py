"""Locates `rdsutils`, the library that every server preloads to emulate Amazon's changes to PostgreSQL.

`rdsutils.c` describes the changes. Libraries for Linux and each major version are checked in next to it, so that users
need no compiler. `runtime/rebuild.py` rebuilds them. Other systems run without the library.
"""

import platform
import sys
from pathlib import Path

NAME = "rdsutils"
MAJORS = (17, 18)
OLD_MAJORS = (15, 16)
"""The versions that get only `rdsutils_before_17.c`."""
FOLDER = Path(__file__).parent


def find_compiled_library(
    major: int, system: str = sys.platform, machine: str = platform.machine()
) -> Path | None:
    """Return the library for a major version of PostgreSQL on this platform, if there is one."""
    file = FOLDER / f"{system}-{machine.lower()}-{major}.so"
    return file if file.is_file() else None
