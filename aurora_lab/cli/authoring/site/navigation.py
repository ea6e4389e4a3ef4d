"""Derives the site's navigation from the paths of its pages, so that a new page needs no entry anywhere."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import PurePosixPath

Navigation = list["str | dict[str, Navigation]"]
"""The format of `nav` in mkdocs.yml. A page that is given by its path is listed under its own title."""

SECTIONS = ("learners", "lessons", "instructors", "applications", "reference", "contributing")
FIRST_PAGES = (
    "getting-started",
    "how-a-lesson-works",
    "teaching",
    "hosting",
    "grading",
    "drill",
    "pytest-aurora",
    "commands",
    "lab",
    "architecture",
)
"""The pages to read first in their sections. All others follow in alphabetical order."""
ORDER = ("index", *SECTIONS, *FIRST_PAGES)
FOLDER_TITLES = {"differences": "Differences from AWS"}


def build_navigation(pages: Iterable[str], folder: str = "") -> Navigation:
    """Return the navigation of `folder`, with a section for each subfolder. `pages` are relative to docs/."""
    paths = [page for page in pages if page.startswith(folder)]
    names = {path.removeprefix(folder).partition("/")[0] for path in paths}
    return [
        folder + name if name.endswith(".md") else {_title(name): build_navigation(paths, f"{folder}{name}/")}
        for name in sorted(names, key=_sort_key)
    ]


def _sort_key(name: str) -> tuple[int, str]:
    stem = PurePosixPath(name).stem
    return ORDER.index(stem) if stem in ORDER else len(ORDER), stem


def _title(folder: str) -> str:
    return FOLDER_TITLES.get(folder, folder.replace("-", " ").capitalize())
