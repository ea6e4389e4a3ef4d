"""`rdsutils`: Amazon's changes to PostgreSQL itself, as a library that every server of the lab preloads.

`rdsutils.c` describes them. The compiled libraries are beside it (`runtime/rebuild.py`), so that users need no
compiler: for Linux, and each major version of PostgreSQL in the lab. Other systems do without it.
"""

from __future__ import annotations

import platform
import sys
from pathlib import Path

NAME = "rdsutils"
MAJORS = (17, 18)
FOLDER = Path(__file__).parent
SOURCE = FOLDER / f"{NAME}.c"


def compiled(major: int, system: str = sys.platform, machine: str = platform.machine()) -> Path | None:
    """The library for a major version of PostgreSQL on this machine, if there is one."""
    file = FOLDER / f"{system}-{machine.lower()}-{major}.so"
    return file if file.is_file() else None
