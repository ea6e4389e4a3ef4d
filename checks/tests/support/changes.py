"""What somebody is working on: the tests of that are run before CI runs them.

pytest-testmon only knows code that runs in the test's own process, and most of ours runs in a region's: with an error
planted in `show_cluster`, it ran none of the 7 tests in `test_cli_region.py`, of which 5 fail.
"""

from __future__ import annotations

import re
import subprocess
from functools import cache
from pathlib import Path

OF_A_LESSON = re.compile(r"(?:solutions|lessons)/(\d\d)_|checks/lesson_(\d\d)")
ROOT = Path(__file__).resolve().parents[3]


def changed_files(root: Path = ROOT) -> frozenset[str]:
    """The files that differ from the branch that this one follows, by their names from `root`.

    Without such a branch: from the last commit; without git: none.
    """
    since = _git(root, "merge-base", "HEAD", "@{upstream}").strip() or "HEAD"
    names = _git(root, "diff", "--name-only", since) + _git(
        root, "ls-files", "--others", "--exclude-standard"
    )
    return frozenset(names.splitlines())


def changed_lessons(root: Path = ROOT) -> frozenset[str]:
    """The numbers of the lessons whose source or checks are among them."""
    found = map(OF_A_LESSON.match, changed_files(root))
    return frozenset(each[1] or each[2] for each in found if each)


@cache
def changed_below(*folders: str) -> bool:
    """Whether one of this project's changed files lies below one of `folders`."""
    return any(name.startswith(folders) for name in _changed())


@cache
def _changed() -> frozenset[str]:
    return changed_files()


def _git(root: Path, *command: str) -> str:
    """What git prints; nothing where it cannot."""
    try:
        done = subprocess.run(
            ["git", "-c", f"safe.directory={root}", *command],
            cwd=root,
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout if done.returncode == 0 else ""
