"""Runs commands and captures their output."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any


def run_command(
    command: Sequence[str | Path], check: bool = False, timeout: float | None = 60, **options: Any
) -> subprocess.CompletedProcess[str]:
    """Run a command to completion, and capture its output as text."""
    return subprocess.run(command, check=check, capture_output=True, text=True, timeout=timeout, **options)
