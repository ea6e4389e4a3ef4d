"""Detects whether a browser can be opened, and what it can read."""

import sys
from pathlib import Path

from aurora_lab.common.type_aliases import Environment


def can_open_browser(environ: Environment) -> bool:
    """Return whether a graphical browser is available. A text browser would take over the terminal."""
    if sys.platform == "darwin" or environ.get("BROWSER"):
        return True
    if environ.get("DISPLAY") or environ.get("WAYLAND_DISPLAY"):
        return True
    return _is_wsl()


def _is_wsl(binfmt_dir: Path = Path("/proc/sys/fs/binfmt_misc")) -> bool:
    """Return whether Windows programs can run here. WSL registers a binfmt_misc entry for them, called `WSLInterop`, or
    `WSLInterop-late` under systemd.
    """
    return any(binfmt_dir.glob("WSLInterop*"))


def is_browser_sandboxed() -> bool:
    """Return whether the browser may be unable to read hidden files in the user's home folder.

    Snap browsers can't, and neither can Windows browsers under WSL.
    """
    return Path("/snap/bin").is_dir() or _is_wsl()
