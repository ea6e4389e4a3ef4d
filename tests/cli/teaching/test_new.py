"""Tests what `aurora-lab new` writes. `tests/platforms/test_own_course.py` installs and runs such a course."""

import json
import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.authoring import scaffold
from aurora_lab.authoring.build import read_lesson
from aurora_lab.course.places import COURSE_ENV_VAR, CourseError, CoursePaths
from support import ROOT
from support.commands import run_command

URL = "https://example.org/acme/aurora-lab.git"


@pytest.fixture(autouse=True)
def origin(monkeypatch) -> dict[str, object]:
    """What the installer has recorded about where the lab came from."""
    origin: dict[str, object] = {"url": URL, "vcs_info": {}}
    installed = SimpleNamespace(read_text=lambda _name: json.dumps(origin))
    monkeypatch.setattr(scaffold, "distribution", lambda _name: installed)
    return origin


@pytest.fixture
def course(run_cli, tmp_path, monkeypatch) -> CoursePaths:
    assert run_cli("new", str(tmp_path / "acme-course")).exit_code == 0
    monkeypatch.chdir(tmp_path / "acme-course")
    return CoursePaths(Path.cwd())


def read_files(folder: Path) -> dict[str, str]:
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


def test_new_course_has_a_lesson_a_path_its_dependencies_and_the_workflow(course):
    files = read_files(course.root)
    assert files.pop(".github/workflows/grade.yml") == (ROOT / "docker/grading/grade.yml").read_text()
    assert tomllib.loads(files.pop("pyproject.toml"))["project"]["dependencies"] == [
        f"aurora-lab @ git+{URL}",
        f"aurora-lab-solutions @ git+{URL}#subdirectory=docker/solutions",
    ]
    assert sorted(files) == ["checks/lesson_90.py", "course.toml", "solutions/90_first_lesson.py"]
    assert (course.course.title, list(course.course.paths)) == ("Acme course", ["basics"])
    assert list(read_lesson(course, "90")[1].exercises) == ["90.1", "90.2"]


def test_new_course_needs_the_same_python_and_uv_as_the_lab(course):
    ours, theirs = (tomllib.loads((root / "pyproject.toml").read_text()) for root in (ROOT, course.root))
    assert theirs["project"]["requires-python"] == ours["project"]["requires-python"]
    assert theirs["tool"]["uv"].items() <= ours["tool"]["uv"].items()


def test_folders_name_stays_text_in_the_title(run_cli, tmp_path):
    folder = tmp_path / 'Zoë\'s "$title" \\ course'
    run_cli("new", str(folder))
    assert CoursePaths(folder).course.title == folder.name


@pytest.mark.parametrize(
    ("name", "file", "title"),
    [
        ("backups", "91_backups.py", "Backups"),
        ("our_VPC", "91_our_VPC.py", "Our VPC"),
        ("no", "91_no.py", "No"),
    ],
)
def test_inside_a_course_it_adds_a_lesson_and_changes_nothing_else(run_cli, course, name, file, title):
    before = read_files(course.root)
    assert run_cli("new", name).exit_code == 0
    after = read_files(course.root)
    assert after.items() > before.items()
    assert after.keys() - before.keys() == {f"solutions/{file}", "checks/lesson_91.py"}
    assert read_lesson(CoursePaths(course.root), "91")[0].front_matter.title == title


def test_number_of_leftover_checks_is_not_used(run_cli, course):
    (course.checks / "lesson_91.py").touch()
    run_cli("new", "more")
    assert course.own_lesson_numbers() == ["90", "92"]


def test_name_that_no_lesson_can_have_gets_one_error(run_cli, course):
    before = read_files(course.root)
    result = run_cli("new", "a.b")
    assert (result.exit_code, read_files(course.root)) == (1, before)
    assert result.stderr.startswith("aurora-lab: 'a.b' can't be a lesson's file name.")


def test_build_leaves_the_lessons_that_the_course_takes_as_they_are(run_cli, course, monkeypatch):
    monkeypatch.setenv(COURSE_ENV_VAR, str(course.root))
    before = read_files(course.root)
    result = run_cli("build", "00")
    assert (result.exit_code, result.stderr) == (0, "Lesson 00 comes built with aurora-lab.\n")
    assert read_files(course.root) == before


def test_existing_file_is_never_overwritten(run_cli, tmp_path):
    (tmp_path / "pyproject.toml").write_text("mine")
    result = run_cli("new", str(tmp_path))
    assert (result.exit_code, read_files(tmp_path)) == (1, {"pyproject.toml": "mine"})
    assert "already has pyproject.toml" in result.stderr


@pytest.mark.parametrize(
    ("remote", "expected"),
    [
        (URL, URL),
        (URL.replace("//", "//me:token@"), URL),
        ("git@example.org:acme/lab.git", "ssh://git@example.org/acme/lab.git"),
        ("/srv/our lab", "file:///srv/our%20lab"),
    ],
)
def test_in_a_clone_the_repository_is_its_origin_without_a_token(
    origin, monkeypatch, tmp_path, remote, expected
):
    del origin["vcs_info"]
    monkeypatch.setattr(scaffold, "find_builtin_course", lambda: CoursePaths(tmp_path))
    with pytest.raises(CourseError, match="Run this in a clone"):
        scaffold.find_repository()
    run_command(["git", "init"], cwd=tmp_path, check=True, timeout=60)
    assert scaffold.find_repository() == tmp_path.as_uri()
    run_command(["git", "remote", "add", "origin", remote], cwd=tmp_path, check=True, timeout=60)
    assert scaffold.find_repository() == expected


def test_repeating_the_first_command_adds_no_lesson(run_cli, course):
    before = read_files(course.root)
    assert "is a course already" in run_cli("new", str(course.root)).stderr
    assert read_files(course.root) == before
