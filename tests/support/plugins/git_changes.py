"""Finds the files that a contributor has changed, so that their tests run locally and not only in CI.

pytest-testmon can't do this job: it sees only code that runs in the test's process, and most of ours runs in a
region's process. With a bug
planted in cluster formatting, testmon selected none of the 7 CLI tests, although 5 of them failed.
"""

from __future__ import annotations

import re
import subprocess
from functools import cache
from pathlib import Path

from support import ROOT

LESSON_PATH_PATTERN = re.compile(r"(?:solutions|lessons)/(\d\d)_|checks/lesson_(\d\d)")


def changed_files(root: Path = ROOT) -> frozenset[str]:
    """Return the files that differ from the upstream branch, relative to `root`.

    Without an upstream branch, compare with HEAD. Without git, return an empty set.
    """
    base = _git_output(root, "merge-base", "HEAD", "@{upstream}").strip() or "HEAD"
    names = _git_output(root, "diff", "--name-only", base) + _git_output(
        root, "ls-files", "--others", "--exclude-standard"
    )
    return frozenset(names.splitlines())


def changed_lessons(root: Path = ROOT) -> frozenset[str]:
    """Return the numbers of the lessons whose source or checks have changed."""
    matches = map(LESSON_PATH_PATTERN.match, changed_files(root))
    return frozenset(match[1] or match[2] for match in matches if match)


@cache
def has_changes_under(*prefixes: str) -> bool:
    """Return whether the path of any changed file starts with one of `prefixes`."""
    return any(name.startswith(prefixes) for name in _cached_changed_files())


@cache
def _cached_changed_files() -> frozenset[str]:
    return changed_files()


def _git_output(root: Path, *command: str) -> str:
    """Return git's stdout, or an empty string if it fails."""
    try:
        result = subprocess.run(
            ["git", "-c", f"safe.directory={root}", *command],
            cwd=root,
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return result.stdout if result.returncode == 0 else ""
