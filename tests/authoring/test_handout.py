"""Tests that the handout for a graded class works and contains no answers."""

import os
import re
import sys
from pathlib import Path

import pytest

from aurora_lab.authoring.handout import write_handout
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import find_solution
from aurora_lab.course.places import COURSE_ENV_VAR, CourseError, CoursePaths, find_places
from support.commands import run_command
from support.course.lesson_sources import load_source

pytestmark = pytest.mark.extended

PLACES = find_places()


@pytest.fixture(scope="module")
def handout(tmp_path_factory: pytest.TempPathFactory) -> CoursePaths:
    folder = tmp_path_factory.mktemp("class") / "course"
    write_handout(PLACES, folder)
    return CoursePaths(folder)


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_handout_checks_keep_explanations_but_drop_wrong_answer_code(
    handout: CoursePaths, number: str
) -> None:
    original, stripped = load_lesson(PLACES.checks_path(number)), load_lesson(handout.checks_path(number))
    assert list(stripped.exercises) == list(original.exercises)
    for name, exercise in stripped.exercises.items():
        wrong_answers = original.exercises[name].wrong
        assert {mistake: wrong.explanation for mistake, wrong in exercise.wrong.items()} == {
            mistake: wrong.explanation for mistake, wrong in wrong_answers.items()
        }
        assert {wrong.source + wrong.undo for wrong in exercise.wrong.values()} == {""}


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_handout_checks_contain_no_wrong_answer_calls_or_teacher_notes(
    handout: CoursePaths, number: str
) -> None:
    exercises = load_lesson(PLACES.checks_path(number)).exercises.values()
    wrong = [each for exercise in exercises for each in exercise.wrong.values()]
    public_text = "\n".join(
        [*(hint for each in exercises for hint in each.hints), *(each.explanation for each in wrong)]
    )
    calls = {
        line.strip()
        for each in wrong
        for line in f"{each.source}\n{each.undo}".splitlines()
        if "rds." in line
    }
    code = "\n".join(path.read_text(encoding="utf-8") for path in handout.check_files(number))
    assert [call for call in calls if call in code and call not in public_text] == []
    notes = [
        note
        for each in exercises
        if (prediction := each.prediction)
        for note in (prediction.tempting, prediction.ask)
    ]
    assert [note for note in notes if note in code] == []


def test_handout_contains_no_solutions(handout: CoursePaths) -> None:
    assert not handout.solutions.exists()
    texts = {
        path: path.read_text(encoding="utf-8", errors="replace")
        for path in handout.root.rglob("*")
        if path.is_file() and path.suffix in (".py", ".ipynb", ".md")
    }
    for number in PLACES.lesson_numbers():
        source = load_source(number)
        for exercise in load_lesson(PLACES.checks_path(number)).exercises:
            answer = find_solution(source, exercise)
            # Skip short answers, because the same few lines may also occur in ordinary code.
            if answer.count("\n") > 3:
                assert [path for path, text in texts.items() if answer in text] == []


def test_links_in_handout_point_to_existing_files(handout: CoursePaths) -> None:
    links = [
        (page, link)
        for page in handout.root.rglob("*.md")
        for link in re.findall(
            r"\]\((?!https://)([^)#\s]+)",
            re.sub(r"(?ms)^```.*?^```$", "", page.read_text(encoding="utf-8")),
        )
    ]
    assert (handout.root / "README.md", ".github/SECURITY.md") in links
    assert [(page, link) for page, link in links if not (page.parent / link).exists()] == []


def test_readme_of_handout_names_neither_solutions_nor_tests(handout: CoursePaths) -> None:
    readme = (handout.root / "README.md").read_text(encoding="utf-8")
    assert "    uv run aurora-lab " in readme
    assert re.findall(r".*(?:solutions/|tests/|run pytest).*", readme) == []


def test_handout_has_what_docker_compose_needs(handout: CoursePaths) -> None:
    name, _, compose_file = (handout.root / ".env").read_text(encoding="utf-8").strip().partition("=")
    assert name == "COMPOSE_FILE"
    assert (handout.root / compose_file).is_file()
    assert (handout.root / ".dockerignore").is_file()


def test_notes_command_in_handout_reports_missing_sources(handout: CoursePaths) -> None:
    environ = {name: value for name, value in os.environ.items() if name != COURSE_ENV_VAR}
    result = run_command(
        [sys.executable, "-m", "aurora_lab.cli", "notes", "05"],
        cwd=handout.root,
        env={**environ, "PYTHONPATH": str(handout.root)},
    )
    assert result.returncode == 1
    assert "This needs the lessons' sources" in result.stderr


def test_write_handout_refuses_non_empty_folder(tmp_path: Path) -> None:
    (tmp_path / "mine").write_text("")
    with pytest.raises(CourseError, match="is not empty"):
        write_handout(PLACES, tmp_path)


@pytest.fixture
def course(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CoursePaths:
    """An empty checkout, in place of ours."""
    paths = CoursePaths(tmp_path / "course")
    (paths.root / "aurora_lab").mkdir(parents=True)
    monkeypatch.setattr("aurora_lab.authoring.handout.find_builtin_course", lambda: paths)
    monkeypatch.setattr("aurora_lab.authoring.handout.PACKAGE_DIR", paths.root / "aurora_lab")
    return paths


def test_handout_needs_a_checkout_and_leaves_out_the_instructors_folders(
    course: CoursePaths, tmp_path: Path
) -> None:
    kept = {"aurora_lab/grading/__init__.py", "docker/compose.yml", "LICENSE", ".devcontainer/a.json"}
    left_out = ["aurora_lab/__pycache__/a", "docker/grading/a", "checks/tests/a", "checks/conftest.py"]
    for name in (*kept, *left_out, "docs/.ruff_cache/a", "lessons/__pycache__/a", ".env"):
        (course.root / name).parent.mkdir(parents=True, exist_ok=True)
        (course.root / name).touch()
    target = tmp_path / "class" / "handout"
    with pytest.raises(CourseError, match="needs a checkout"):
        write_handout(course, target)
    (course.root / "pyproject.toml").touch()
    write_handout(course, target)
    files = {str(path.relative_to(target)) for path in target.rglob("*") if path.is_file()}
    assert files == {*kept, "pyproject.toml", ".env"}


def test_answers_go_with_the_definitions_that_only_they_use(course: CoursePaths, tmp_path: Path) -> None:
    lines = {
        "_NAME = 'secret'": '_NAME = ""',
        "SHARED = 'é'": "SHARED = 'é'",
        "def _answer():\n    return _NAME + SHARED": '_answer = ""',
        "FIRST, SECOND = 1, 2": 'FIRST = SECOND = ""',
        "a = ['é', Wrong(_answer(), SHARED, FIRST)]": """a = ['é', Wrong("", SHARED, "")]""",
        "b = lab.Wrong(source=SECOND, undo='x')": """b = lab.Wrong(source="", undo="")""",
        "c = Prediction('ab', 'a', 'why', 'b', 'ask')": """c = Prediction('ab', 'a', 'why', "", "")""",
        "d = Prediction('ab', tempting='b', ask='ask')": """d = Prediction('ab', tempting="", ask="")""",
    }
    course.checks.mkdir(parents=True)
    (course.root / "pyproject.toml").touch()
    (course.checks / "common.py").write_text("\n".join(lines), encoding="utf-8")
    write_handout(course, tmp_path / "handout")
    assert (tmp_path / "handout/checks/common.py").read_text(encoding="utf-8") == "\n".join(lines.values())
