"""Tests that the docs have no broken links, and list the actual lessons and commands."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from aurora_lab.cli.commands import COMMANDS
from aurora_lab.cli.learning.workspace import Workspace
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.lesson_source import read_source
from aurora_lab.course.places import read_catalog

ROOT = Path(__file__).resolve().parents[3]
FOLDERS = (".", "lessons", "docker", "checks", "solutions", "aurora_lab")
PAGES = {folder: ROOT / folder / "README.md" for folder in FOLDERS}

pytestmark = pytest.mark.house


def read_page(folder: str) -> str:
    return PAGES[folder].read_text(encoding="utf-8")


def anchors(text: str) -> set[str]:
    """Return the anchors that GitHub generates for the headings."""
    prose = re.sub(r"^```.*?^```$", "", text, flags=re.MULTILINE | re.DOTALL)
    headings = re.findall(r"^#+ (.+)$", prose, re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def relative_links(folder: str) -> list[str]:
    targets = re.findall(r"\]\(([^)\s]+)\)", read_page(folder))
    return [link for link in targets if not link.startswith("https://")]


@pytest.mark.parametrize("folder", FOLDERS)
def test_relative_links_point_to_existing_files_and_headings(folder: str) -> None:
    for link in relative_links(folder):
        name, _, heading = link.partition("#")
        target = PAGES[folder].parent / name if name else PAGES[folder]
        assert target.exists(), link
        assert not heading or heading in anchors(target.read_text(encoding="utf-8")), link


def test_lessons_readme_is_copied_to_workspace_with_working_links(tmp_path: Path) -> None:
    assert "README.md" in Workspace(tmp_path).refresh(ROOT / "lessons").copied
    assert all((tmp_path / link.partition("#")[0]).exists() for link in relative_links("lessons"))
    assert not any(link.startswith("..") for link in relative_links("lessons"))


def test_readme_lesson_table_matches_catalog() -> None:
    rows = re.findall(r"^\| \[(\d\d) (.+?)\]\(lessons/(.+?)\) \| (\d+) \|", read_page("."), re.MULTILINE)
    lessons = read_catalog(ROOT / "lessons")
    assert rows == [(each.number, each.title, each.path.name, str(each.minutes)) for each in lessons]
    hours = round(sum(each.minutes for each in lessons) / 60)
    assert f"about {hours} hours" in read_page(".")


def test_documented_commands_match_actual_commands() -> None:
    text = "\n".join(map(read_page, FOLDERS))
    code = "\n".join(re.findall(r"^```.*?^```$|^    .*?$|`[^`\n]+`", text, re.MULTILINE | re.DOTALL))
    documented = set(re.findall(r"\baurora-lab ([a-z]+)\b", code))
    # `open` is the default command, and only a container or a hub calls `serve`.
    assert documented | {"open", "serve"} == set(COMMANDS)


def test_documented_example_lesson_and_check_load_and_match(tmp_path: Path) -> None:
    (tmp_path / "lesson_20").mkdir()
    for folder, name in (("solutions", "20_tea.py"), ("checks", "lesson_20/e01_cluster.py")):
        (example,) = re.findall(r"^```python\n(.*?)^```$", read_page(folder), re.MULTILINE | re.DOTALL)
        (tmp_path / name).write_text(example, encoding="utf-8")
    cells = read_source(tmp_path / "20_tea.py").cells
    lesson = load_lesson(tmp_path / "lesson_20")
    assert {cell.exercise for cell in cells if cell.exercise} == set(lesson.exercises)
