"""The pinned C compiler: zig, from PyPI. It brings the C library's headers for Linux and macOS."""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from aurora_lab.emulator.runtime import building

PACKAGE = "ziglang==0.17.1"
Zig = Callable[[Sequence[str], Path], None]
"""Runs `zig` with arguments in a working directory. Raises CalledProcessError."""


def fetch_zig(folder: Path) -> Zig:
    """Install it below an existing folder, which also gets its cache. Raises RuntimeUnavailableError."""
    building.fetch(PACKAGE, folder / "compiler")
    cache = str(folder / "cache")
    # Nothing else is inherited: CPATH, for one, would add headers.
    environment = {"ZIG_GLOBAL_CACHE_DIR": cache, "ZIG_LOCAL_CACHE_DIR": cache}

    def zig(arguments: Sequence[str], cwd: Path) -> None:
        subprocess.run([folder / "compiler/ziglang/zig", *arguments], cwd=cwd, env=environment, check=True)

    return zig
