"""Tests that the docs have no broken links, stay short, and list the actual lessons and commands."""

import re
import tomllib
from pathlib import Path

import pytest

from aurora_lab.authoring.build import read_lesson
from aurora_lab.cli.commands import COMMANDS
from aurora_lab.course.places import read_catalog
from aurora_lab.course.workspace import Workspace
from aurora_lab.manual.site.facts import TABLE_MARKER, insert_fact_table
from aurora_lab.manual.site.lessons import EXERCISE_LINK
from support import ROOT
from support.course.small_course import write_small_course

READMES = [ROOT / "README.md", *ROOT.glob("[!.]*/README.md"), *ROOT.glob("docker/*/README.md")]
MANUAL = [ROOT / "CHANGELOG.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob(".github/*.md")]
PAGES = sorted(str(page.relative_to(ROOT)) for page in (*READMES, *MANUAL))


def read_page(page: str) -> str:
    return (ROOT / page).read_text(encoding="utf-8")


def without_code_blocks(text: str) -> str:
    return re.sub(r"^```.*?^```$", "", text, flags=re.MULTILINE | re.DOTALL)


def anchors(text: str) -> set[str]:
    """Return the explicit anchors, and those that GitHub generates for the headings."""
    headings = re.findall(r"^#+ (.+)$", without_code_blocks(text), re.MULTILINE)
    generated = {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
    return generated | set(re.findall(r'<a (?:id|name)="([^"]+)"', text))


def relative_links(page: str) -> list[str]:
    targets = re.findall(r"\]\(([^)\s]+)\)", without_code_blocks(read_page(page)))
    return [link for link in targets if not link.startswith("https://")]


@pytest.mark.extended
@pytest.mark.parametrize("page", PAGES)
def test_relative_links_point_to_existing_files_and_headings(page: str) -> None:
    for link in relative_links(page):
        name, _, heading = link.partition("#")
        target = (ROOT / page).parent / name if name else ROOT / page
        assert target.exists(), link
        if heading:
            text = target.read_text(encoding="utf-8")
            assert heading in anchors(insert_fact_table(text) if TABLE_MARKER in text else text), link


def test_lessons_readme_is_copied_to_workspace_with_working_links(tmp_path: Path) -> None:
    Workspace(tmp_path).refresh(ROOT / "lessons")
    assert (tmp_path / "README.md").is_file()
    assert all((tmp_path / link.partition("#")[0]).exists() for link in relative_links("lessons/README.md"))
    assert not any(link.startswith("..") for link in relative_links("lessons/README.md"))


def test_readme_lesson_table_matches_catalog() -> None:
    rows = re.findall(
        r"^\| \[(\d\d) (.+?)\]\(lessons/(.+?)\) \| (\d+) \|", read_page("README.md"), re.MULTILINE
    )
    lessons = read_catalog(ROOT / "lessons")
    assert rows == [(each.number, each.title, each.path.name, str(each.minutes)) for each in lessons]
    hours = round(sum(each.minutes for each in lessons) / 60)
    assert f"about {hours} hours" in read_page("README.md")


def test_learners_get_one_command_before_the_lessons() -> None:
    first_screen = read_page("README.md").partition("## Lessons")[0]
    steps = read_page("docs/learners/getting-started.md").partition("## Choose a path")[0]
    for text in (first_screen, steps):
        assert re.findall(r"^ *(uv .*)", text, re.MULTILINE) == ["uv run aurora-lab"]
    assert "half a day" in first_screen


def test_documented_commands_match_actual_commands() -> None:
    text = "\n".join(map(read_page, PAGES))
    documented = set(re.findall(r"(?:^ *|`|uv run )aurora-lab ([a-z]+)\b", text, re.MULTILINE))
    assert documented == set(COMMANDS)


def test_documented_example_lesson_and_check_load_and_match(tmp_path: Path) -> None:
    text = read_page("docs/instructors/your-own-course.md")
    source, checks = re.findall(r"^```python\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    course = write_small_course(tmp_path, source, checks)
    (settings,) = re.findall(r"^```toml\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    (tmp_path / "course.toml").write_text(settings, encoding="utf-8")
    assert list(read_lesson(course, "90")[1].exercises) == ["90.1"]
    assert course.course.paths["on-call"].lessons == tuple(course.lesson_numbers())


def test_every_page_of_the_manual_is_reachable_from_the_readme() -> None:
    reached, queue = set(), [ROOT / "README.md"]
    while queue:
        page = queue.pop()
        if page.suffix == ".md" and page not in reached:
            reached.add(page)
            links = relative_links(str(page.relative_to(ROOT)))
            queue += [(page.parent / link.partition("#")[0]).resolve() for link in links]
    assert sorted(str(page.relative_to(ROOT)) for page in set(MANUAL) - reached) == []


def test_source_files_named_in_the_manual_exist() -> None:
    names = {
        name for page in PAGES for name in re.findall(r"`((?:aurora_lab|tests)/[\w./]+)`", read_page(page))
    }
    assert [name for name in sorted(names) if not (ROOT / name).exists()] == []


def test_endpoint_in_the_manual_is_that_of_the_compose_example() -> None:
    (host,) = re.findall(r"`(\S+\.rds\.amazonaws\.com)`", read_page("docs/applications/container.md"))
    assert f"PGHOST: {host}" in read_page("docker/region/examples/compose.yml")


def test_readme_manual_and_package_open_with_the_same_sentence() -> None:
    project = tomllib.loads(read_page("pyproject.toml"))["project"]
    for text in (read_page("README.md"), read_page("docs/index.md")):
        assert text.split("\n\n")[1].startswith(project["description"])


def test_links_to_exercises_lead_to_their_lessons() -> None:
    links = EXERCISE_LINK.findall(read_page("docs/learners/before-production.md"))
    exercises = {(name, each.path.stem) for each in read_catalog(ROOT / "lessons") for name in each.exercises}
    assert links
    assert set(links) <= exercises
