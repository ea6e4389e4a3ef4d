"""Derives the site's navigation and search ranking from the paths of its pages, so that a new page needs no entry."""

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
    "region",
    "architecture",
)
"""The pages to read first in their sections. All others follow in alphabetical order."""
ORDER = ("index", *SECTIONS, *FIRST_PAGES)
SEARCH_BOOSTS = {"reference": 0.2, "contributing": 0.3}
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


def search_boost(page: str) -> float:
    """Return a page's weight in search. The reference repeats a word so often that it would always come first."""
    if page.startswith("reference/differences/"):
        return 1.0
    return SEARCH_BOOSTS.get(page.partition("/")[0], 1.0)
