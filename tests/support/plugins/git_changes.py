"""Finds the files that have changed: in a working tree, on a branch, in a pull request, or lately on main."""

from __future__ import annotations

import subprocess
from pathlib import Path

MAIN_BRANCHES = ("origin/HEAD", "origin/main", "main")
RECENT_SECONDS = 24 * 3600
"""On main, the commits of this long before the last one count as changes. They may have been pushed together."""


def changed_files(root: Path, *, recent: bool = False) -> frozenset[str]:
    """Return the files that differ from main, in the working tree or in commits. Without git, there are none.

    On main itself, `recent` adds the files of its latest commits.
    """
    head = _git(root, "rev-parse", "--verify", "--quiet", "HEAD")
    base = next(filter(None, (_git(root, "merge-base", "HEAD", name) for name in MAIN_BRANCHES)), head)
    files = _git(root, "diff", "--name-only", *base) + _git(
        root, "ls-files", "--others", "--exclude-standard"
    )
    if recent and head and base == head:
        since = int(*_git(root, "log", "-1", "--format=%ct")) - RECENT_SECONDS
        # With these options, a merge has the files that it brought.
        files += _git(root, "log", "--format=", "--name-only", "--first-parent", "-m", f"--max-age={since}")
    return frozenset(files)


def _git(root: Path, *command: str) -> list[str]:
    """Return the lines that git prints, or none if it fails."""
    try:
        result = subprocess.run(
            ["git", "-c", f"safe.directory={root}", "-c", "log.showSignature=false", *command],
            cwd=root,
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return []
    return list(filter(None, result.stdout.splitlines())) if result.returncode == 0 else []
