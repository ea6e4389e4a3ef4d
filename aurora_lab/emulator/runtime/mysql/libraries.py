"""The libraries that every MySQL server of the lab loads: `aurora.c` and `neighbours.c` describe them.

The compiled ones are in the folder `compiled` (`runtime/rebuild.py`), so that users of Linux need no compiler. Other
systems compile `aurora.c` when they first need it (`local_build.py`), and do without `neighbours.c`.
"""

from __future__ import annotations

import platform
import sys
from pathlib import Path

NAMES = ("aurora", "neighbours")
SOURCES = Path(__file__).parent
COMPILED = SOURCES / "compiled"


def compiled(name: str, system: str = sys.platform, machine: str = platform.machine()) -> Path | None:
    """A library for this machine, if there is one."""
    file = COMPILED / f"{name}-{system}-{machine.lower()}.so"
    return file if file.is_file() else None
