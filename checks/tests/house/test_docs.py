"""The docs: their links lead somewhere, and what they list is what there is."""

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


def text_of(folder: str) -> str:
    return PAGES[folder].read_text(encoding="utf-8")


def anchors(text: str) -> set[str]:
    """What GitHub lets one link to: the headings in lower case, with hyphens for blanks and nothing else."""
    prose = re.sub(r"^```.*?^```$", "", text, flags=re.MULTILINE | re.DOTALL)
    headings = re.findall(r"^#+ (.+)$", prose, re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links(folder: str) -> list[str]:
    found = re.findall(r"\]\(([^)\s]+)\)", text_of(folder))
    return [link for link in found if not link.startswith("https://")]


@pytest.mark.parametrize("folder", FOLDERS)
def test_every_link_leads_somewhere(folder: str) -> None:
    for link in links(folder):
        name, _, heading = link.partition("#")
        target = PAGES[folder].parent / name if name else PAGES[folder]
        assert target.exists(), link
        assert not heading or heading in anchors(target.read_text(encoding="utf-8")), link


def test_a_learner_gets_the_lessons_page_with_links_that_work_there(tmp_path: Path) -> None:
    assert "README.md" in Workspace(tmp_path).refresh(ROOT / "lessons").copied
    assert all((tmp_path / link.partition("#")[0]).exists() for link in links("lessons"))
    assert not any(link.startswith("..") for link in links("lessons"))


def test_the_readme_lists_the_lessons_with_their_minutes() -> None:
    rows = re.findall(r"^\| \[(\d\d) (.+?)\]\(lessons/(.+?)\) \| (\d+) \|", text_of("."), re.MULTILINE)
    lessons = read_catalog(ROOT / "lessons")
    assert rows == [(each.number, each.title, each.path.name, str(each.minutes)) for each in lessons]
    hours = round(sum(each.minutes for each in lessons) / 60)
    assert f"about {hours} hours" in text_of(".")


def test_every_command_is_described_and_every_one_described_exists() -> None:
    text = "\n".join(map(text_of, FOLDERS))
    code = "\n".join(re.findall(r"^```.*?^```$|^    .*?$|`[^`\n]+`", text, re.MULTILINE | re.DOTALL))
    named = set(re.findall(r"\baurora-lab ([a-z]+)\b", code))
    # `aurora-lab` alone is `open`; `serve` is for a container or a hub, which call it by themselves.
    assert named | {"open", "serve"} == set(COMMANDS)


def test_the_example_of_a_lesson_can_be_read(tmp_path: Path) -> None:
    (tmp_path / "lesson_20").mkdir()
    for folder, name in (("solutions", "20_tea.py"), ("checks", "lesson_20/e01_cluster.py")):
        (example,) = re.findall(r"^```python\n(.*?)^```$", text_of(folder), re.MULTILINE | re.DOTALL)
        (tmp_path / name).write_text(example, encoding="utf-8")
    cells = read_source(tmp_path / "20_tea.py").cells
    lesson = load_lesson(tmp_path / "lesson_20")
    assert {cell.exercise for cell in cells if cell.exercise} == set(lesson.exercises)
