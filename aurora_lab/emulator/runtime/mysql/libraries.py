"""Locates the library that every MySQL server loads. `aurora.c` describes it.

Builds for Linux are checked in under `compiled/`, so that users need no compiler. `runtime/rebuild.py` rebuilds them.
Other systems compile `aurora.c` on first use (`local_build.py`).
"""

import platform
import sys
from pathlib import Path

SOURCE_FOLDER = Path(__file__).parent
COMPILED_FOLDER = SOURCE_FOLDER / "compiled"


def find_compiled_library(
    name: str, system: str = sys.platform, machine: str = platform.machine()
) -> Path | None:
    """Return the checked-in library for this platform, if there is one."""
    file = COMPILED_FOLDER / f"{name}-{system}-{machine.lower()}.so"
    return file if file.is_file() else None
