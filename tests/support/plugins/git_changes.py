"""Finds the files that have changed: in a working tree, on a branch, in a pull request, or lately on main."""

from __future__ import annotations

import subprocess
from pathlib import Path

MAIN_BRANCHES = ("origin/HEAD", "origin/main", "main")
RECENT_SECONDS = 24 * 3600
"""On main, the commits of this long before the last one count as changes. They may have been pushed together."""


def changed_files(root: Path, *, only_own: bool = False) -> list[frozenset[str]]:
    """Return the files that changed in the working tree, in the last commit, and in the commits before that.

    Those are the commits of the branch, or the recent ones if it has none of its own. `only_own` leaves out
    commits that are on main already. Without git, all are empty.
    """
    uncommitted = _git(root, "diff", "--name-only", "HEAD") + _git(
        root, "ls-files", "--others", "--exclude-standard"
    )
    # With these options, a merge has the files that it brought. GitHub checks out a pull request as a merge.
    log = ("log", "--format=", "--name-only", "--first-parent", "-m")
    head = _git(root, "rev-parse", "--verify", "--quiet", "HEAD")
    base = next(filter(None, (_git(root, "merge-base", "HEAD", name) for name in MAIN_BRANCHES)), head)
    if base != head:
        earlier = _git(root, "diff", "--name-only", *base, "HEAD")
    elif only_own:
        return [frozenset(uncommitted)]
    else:
        committed_at = int(*_git(root, "log", "-1", "--format=%ct"))
        earlier = _git(root, *log, f"--max-age={max(committed_at - RECENT_SECONDS, 0)}")
    return [frozenset(names) for names in (uncommitted, _git(root, *log, "-1"), earlier)]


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
