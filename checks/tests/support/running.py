"""Commands that a test runs and judges itself."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any


def ran(
    command: Sequence[str | Path], check: bool = False, timeout: float | None = 60, **options: Any
) -> subprocess.CompletedProcess[str]:
    """A command that has ended, with all that it has printed."""
    return subprocess.run(command, check=check, capture_output=True, text=True, timeout=timeout, **options)
