"""Tests the commands in the folder of a course that takes five built-in lessons, and has one of its own."""

import json
import re
from datetime import UTC, datetime
from pathlib import Path

import pytest
from bs4 import BeautifulSoup
from markdown_it import MarkdownIt

from aurora_lab.authoring import build
from aurora_lab.cli.learning.open import prepare_workspace
from aurora_lab.common.home import Home
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.editions import list_editions, read_edition, read_solutions
from aurora_lab.course.overview.home_page import render_home_page, write_home_page
from aurora_lab.course.places import COURSE_ENV_VAR, CoursePaths, find_builtin_course, read_catalog
from aurora_lab.course.workspace import find_lesson
from aurora_lab.workshop.spawner import list_course_paths
from support.course.own_course import COURSE, write_own_course

pytestmark = pytest.mark.usefixtures("course")

NUMBERS = ["00", "01", "03", "05", "08", "90"]
MARKUP = "<img src=x> *a* | [b](c) `d` $e$"


@pytest.fixture
def course(tmp_path, monkeypatch) -> CoursePaths:
    paths = write_own_course(tmp_path / "acme")
    monkeypatch.delenv(COURSE_ENV_VAR, raising=False)
    monkeypatch.setenv("AURORA_LAB_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("AURORA_LAB_WORKSPACE", str(tmp_path / "work"))
    monkeypatch.chdir(paths.solutions)
    return paths


@pytest.fixture
def built(course, monkeypatch) -> None:
    """Build lesson 90 without running it."""
    monkeypatch.setattr(build, "reuse_outputs", lambda *_: True)
    assert build.build_lesson_files(course, "90", check=False, keep_outputs=True) == []


def list_dead_links(folder: Path) -> list[tuple[str, str]]:
    pages = {
        page: page.read_text(encoding="utf-8")
        for page in folder.rglob("*.md")
        if not {"aurora_lab", "solutions"}.intersection(page.parts)
    }
    for page in {*folder.rglob("*.ipynb")} - {*folder.glob("solutions/**")}:  # Only teachers see those.
        cells = json.loads(page.read_bytes())["cells"]
        pages[page] = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
    return [
        (page.name, link)
        for page, text in pages.items()
        for link in re.findall(
            r"\]\((?!https://|attachment:)([^)#\s]+)", re.sub(r"(?ms)^```.*?^```$", "", text)
        )
        if not (page.parent / link).exists()
    ]


def test_progress_lists_the_course_of_the_working_folder(run_cli):
    assert re.findall(r"^ *(\d\d) [A-Z]", run_cli("progress").stdout, re.MULTILINE) == NUMBERS


@pytest.mark.parametrize(
    "command", ["progress", "review", "points", "notes 05", "kit out", "handout out", "build"]
)
def test_typo_gets_one_error(course, run_cli, command):
    course.course_file.write_text(COURSE.replace("outcome", "outcom"))
    result = run_cli(*command.split())
    assert (result.exit_code, len(result.output.splitlines())) == (1, 1)
    assert "course.toml: paths.on-call has the unknown 'outcom'" in result.stderr


def test_grade_does_not_trust_a_course_file_in_the_working_folder(run_cli):
    result = run_cli("grade", "90_our_cluster.ipynb")
    assert (result.exit_code, "it could be a learner's" in result.stderr) == (1, True)


def test_learners_folder_has_no_dead_link_and_promises_no_other_lesson(course, tmp_path, monkeypatch):
    monkeypatch.setenv(COURSE_ENV_VAR, str(course.root))
    workspace = prepare_workspace(None)
    write_home_page(Home(tmp_path / "home"), course, workspace.folder)
    assert sorted(path.name[:2] for path in workspace.folder.glob("*.ipynb")) == NUMBERS
    assert list_dead_links(workspace.folder) == []
    page = (workspace.folder / "Home.md").read_text(encoding="utf-8")
    assert (page.splitlines()[0], "| 00, 90, 01, 03, 05, 08 |" in page) == ("# Aurora at Acme", True)
    assert write_home_page(Home(tmp_path / "home"), course, workspace.folder) == ("", "")

    copy = workspace.folder / course.notebook_path("01").name
    text = copy.read_text(encoding="utf-8")
    assert ("lesson 02" in text, "Lesson 06 (not in this course)" in text, "in lesson 00." in text) == (
        False,
        True,
        True,
    )
    assert "That's the end of this lesson." in text
    workspace.reset_lesson(find_lesson("01"), datetime.now(UTC))
    assert (copy.read_text(encoding="utf-8"), workspace.has_own_work(copy)) == (text, False)


def test_path_ends_with_a_closing_page_that_promises_nothing(course):
    lessons = read_catalog(course.lessons)
    solved = {name: "" for lesson in lessons for name in lesson.exercises}
    page = render_home_page(lessons, solved, "", path=course.course.paths["on-call"], course=course.course)
    assert page.startswith("# You've completed your path\n")
    assert re.findall("You can now|next step|night on call", page) == []


def test_course_needs_no_path_and_no_lesson_of_its_own(tmp_path):
    (tmp_path / "course.toml").write_text('title = "Two"\nbuiltin_lessons = ["05", "03"]')
    paths = CoursePaths(tmp_path)
    page = render_home_page(read_catalog(paths.lessons), {}, "", course=paths.course)
    assert ('href="03_cluster_and_endpoints.ipynb">Start' in page, "path" in page) == (True, False)


def test_titles_stay_text_on_the_home_page_and_in_the_kit(course, run_cli, tmp_path):
    text = re.sub("Aurora at Acme|Ready for on call|run Acme's standard cluster", MARKUP, COURSE)
    paths = write_own_course(course.root, text, f"Lesson {MARKUP}")
    lessons, path = read_catalog(paths.lessons), paths.course.paths["on-call"]
    first = dict.fromkeys(lessons[0].exercises, "")
    markdown = MarkdownIt("commonmark").enable("table")
    pages = [
        markdown.render(render_home_page(lessons, solved, "", path=chosen, course=paths.course))
        for solved, chosen in (({}, None), (first, path))
    ]
    assert run_cli("kit", str(tmp_path / "kit"), "on-call").exit_code == 0
    names = ("index", "welcome_slides", "90_slides", "90_notes")
    pages += [(tmp_path / "kit" / f"{name}.html").read_text(encoding="utf-8") for name in names]
    soups = [BeautifulSoup(page, "html.parser") for page in pages]
    assert [soup.select("img[src=x], a[href=c]") for soup in soups] == [[]] * 6
    assert [soup.get_text().count(MARKUP) for soup in soups] == [5, 5, 2, 4, 2, 2]


def test_kit_has_the_paths_agenda_welcome_and_closing(course, run_cli, tmp_path):
    result = run_cli("kit", str(kit := tmp_path / "kit"), "on-call", "--start", "10:00")
    assert (result.exit_code, result.stderr) == (0, "")
    assert sorted(page.name[:2] for page in kit.glob("*_notes.html")) == NUMBERS
    welcome = (kit / "welcome_slides.html").read_text(encoding="utf-8")
    assert re.findall(r"<td>Lesson (\d\d)", welcome) == list(course.course.paths["on-call"].lessons)
    assert ("<h1>Aurora at Acme</h1>" in welcome, "<td>17:00</td>" in welcome) == (True, True)
    assert "RDS read replica" not in (kit / "closing_slides.html").read_text(encoding="utf-8")
    assert "Lesson 04 (not in this course)" in (kit / "01_notes.html").read_text(encoding="utf-8")
    assert (kit / "cheat_sheet.html").is_file()
    assert "The paths are: on-call." in run_cli("kit", str(kit), "half-day").stderr


def test_grader_finds_editions_and_solutions_of_a_taken_lesson(course):
    editions = list_editions(course, "05")
    assert len(editions) == len(list_editions(find_builtin_course(), "05")) > 1
    assert "05.1" in read_solutions(editions[-1], "05")
    assert not any("06_serverless" in cell.source for cell in read_edition(course, "05").cells)


def test_hub_shows_learners_both_courses_but_no_solutions(course, monkeypatch):
    monkeypatch.setenv(COURSE_ENV_VAR, str(course.root))
    visible = list_course_paths()
    for needed in (
        course.course_file,
        *map(course.checks_path, NUMBERS),
        *map(course.notebook_path, NUMBERS),
    ):
        assert any(map(needed.is_relative_to, visible))
    assert not any(course.source_path(number).is_relative_to(path) for path in visible for number in NUMBERS)


@pytest.mark.extended
@pytest.mark.parametrize("options", [[], ["--hub"]], ids=["for learners", "for a hub"])
@pytest.mark.usefixtures("built")
def test_handout_is_a_project_with_only_this_course(course, run_cli, tmp_path, options):
    (course.checks / "common.py").write_text((course.checks / "common.py").read_text() + "\nACME = 1\n")
    assert run_cli("handout", str(tmp_path / "out"), *options).exit_code == 0
    copy = CoursePaths(tmp_path / "out")
    assert [entry.number for entry in read_catalog(copy.lessons)] == NUMBERS
    assert (copy.course.builtin_lessons, copy.course.paths) == ((), course.course.paths)
    assert sorted(path.name[-2:] for path in copy.checks.glob("lesson_*")) == NUMBERS
    assert "ACME" in (copy.checks / "common.py").read_text()
    for number in NUMBERS:
        exercises = load_lesson(copy.checks_path(number)).exercises.values()
        assert {wrong.source for exercise in exercises for wrong in exercise.wrong.values()} == {""}
    assert copy.lesson_numbers() == (NUMBERS if options else [])
    assert copy.solutions.exists() == (copy.root / "docker/workshop/compose.yml").exists() == bool(options)
    assert {link for _, link in list_dead_links(copy.root)} == {"Home.md"}  # It is in the learner's folder.


@pytest.mark.extended
@pytest.mark.usefixtures("built")
def test_personal_handouts_use_our_words_for_a_taken_lesson(run_cli, tmp_path):
    (roster := tmp_path / "roster.csv").write_text("Student,ID\nAnn Smith,4711\n")
    assert (
        run_cli("handout", str(tmp_path / "out"), "--roster", str(roster), "--seed", "autumn").exit_code == 0
    )
    copy = CoursePaths(tmp_path / "out" / "Ann Smith")
    assert "This is the course of Ann Smith." in copy.notebook_path("05").read_text(encoding="utf-8")
    assert "05.1" in load_lesson(copy.checks_path("05")).exercises


@pytest.mark.extended
@pytest.mark.usefixtures("built")
def test_folder_without_a_course_file_gets_a_kit_and_a_handout(course, run_cli, tmp_path, monkeypatch):
    course.course_file.unlink()
    monkeypatch.setenv(COURSE_ENV_VAR, str(course.root))
    for command in ("kit", "handout"):
        assert run_cli(command, str(tmp_path / command)).exit_code == 0
    assert (tmp_path / "kit" / "90_slides.html").is_file()
    assert [entry.number for entry in read_catalog(tmp_path / "handout" / "lessons")] == ["90"]
    assert list_dead_links(tmp_path / "handout") == []


@pytest.mark.extended
@pytest.mark.usefixtures("built")
def test_handout_refuses_a_lesson_that_was_changed_since_its_build(course, run_cli, tmp_path):
    with course.source_path("90").open("a", encoding="utf-8") as source:
        source.write("\n# %% [markdown]\n# One more thing.\n")
    assert "Run `aurora-lab build 90`" in run_cli("handout", str(tmp_path / "out")).stderr
    assert not (tmp_path / "out").exists()


@pytest.mark.extended
@pytest.mark.parametrize("typo", ['tags=["instructors"]', 'tags=["Instructor"]', 'tag=["instructor"]'])
def test_misspelled_mark_of_an_instructors_note_is_refused(course, run_cli, typo):
    with course.source_path("90").open("a", encoding="utf-8") as source:
        source.write(f"\n# %% [markdown] {typo}\n# The answer is b.\n")
    assert "is unknown. Did you mean" in run_cli("build", "--check").stderr
