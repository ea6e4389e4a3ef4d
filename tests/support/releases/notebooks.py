"""Reads the notebooks that were really released, from git's history."""

import re
import subprocess
from functools import cache
from pathlib import Path

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places
from support import ROOT
from support.releases.release_homes import missing_commit_reason


@cache
def _git(release: str, *arguments: str) -> bytes:
    if reason := missing_commit_reason(release):
        pytest.skip(f"the notebooks of release {release} can't be read: {reason}")
    return subprocess.check_output(["git", "-c", f"safe.directory={ROOT}", "-C", ROOT, *arguments])


def _show(release: str, path: str) -> bytes:
    return _git(release, "show", f"{release}:{path}")


def copy_released_file(release: str, path: str, target: Path) -> Path:
    """Write a release's file into the folder `target`, and return its path."""
    (copy := target / Path(path).name).write_bytes(_show(release, path))
    return copy


def find_released_text(release: str, pattern: str, *paths: str) -> set[str]:
    """Return the matches of an extended regular expression in the release's files."""
    return set(_git(release, "grep", "-ohE", pattern, release, "--", *paths).decode().splitlines())


def list_released_lessons(release: str) -> list[str]:
    return re.findall(
        r"^lessons/(\d\d)_", _git(release, "ls-tree", "--name-only", release, "lessons/").decode(), re.M
    )


def _file_name(lesson: str) -> str:
    return find_places().notebook_path(lesson).name


def read_released(release: str, lesson: str, folder: str = "lessons") -> notebooks.Notebook:
    return notebooks.loads(_show(release, f"{folder}/{_file_name(lesson)}").decode())


def copy_released(release: str, lesson: str, target: Path, folder: str = "lessons") -> Path:
    """Write a release's notebook into the folder `target`, and return its path."""
    path = target / _file_name(lesson)
    path.write_bytes(_show(release, f"{folder}/{path.name}"))
    return path
