"""Tests a trainer's course outside the checkout, installed from a git URL: from `new` to the workflow's grades."""

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from aurora_lab.course.formats import notebooks
from aurora_lab.grader.forked import temporary_folder
from support import ROOT
from support.commands import run_command
from support.environment import environment_without

pytestmark = [
    pytest.mark.extended,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(not (shutil.which("uv") and shutil.which("git")), reason="needs uv and git"),
    pytest.mark.skipif(not (ROOT / ".git").exists(), reason="needs a clone"),
]

NOTEBOOK = "90_first_lesson.ipynb"
ROSTER = "Name\nAnn Smith\nBo Lee\nCy Fox\n"


def run(script: str, folder: Path, **variables: str) -> str:
    environment = environment_without(
        "VIRTUAL_ENV", "PYTEST", "PYTHONPATH", "AURORA_LAB_COURSE", "UV_PROJECT"
    )
    environment |= {"UV_PYTHON": os.path.realpath(sys.executable), **variables}
    result = run_command(["bash", "-e", "-c", script], cwd=folder, env=environment, timeout=900)
    assert result.returncode == 0, f"{script}\n{result.stdout}{result.stderr}"
    return result.stdout


def commit_working_tree(repository: Path) -> None:
    """Make a repository with one commit of the checkout as it is now, without the tests."""
    repository.mkdir()
    run("git init -q", repository)
    run(
        "git add -A -- . :!tests\n"
        "git -c user.name=Test -c user.email=test@example.org commit -q --no-gpg-sign -m Lab",
        ROOT,
        GIT_DIR=str(repository / ".git"),
        GIT_WORK_TREE=str(ROOT),
    )


@pytest.fixture
def folder() -> Iterator[Path]:
    """Unlike in `tmp_path`, the sandbox's user can reach the course's Python here."""
    with temporary_folder("course") as path:
        yield path


def test_new_course_is_built_handed_out_and_graded(folder: Path) -> None:
    commit_working_tree(folder / "lab")
    run('uvx --from "git+$URL" aurora-lab new course', folder, URL=(folder / "lab").as_uri())
    course = folder / "course"
    workflow = yaml.safe_load((course / ".github/workflows/grade.yml").read_text(encoding="utf-8"))
    steps = {step["name"]: step for step in workflow["jobs"]["grade"]["steps"]}

    def run_step(name: str, **variables: str) -> None:
        # Not every machine has Docker, and compiling all packages would take as long as the rest of the test.
        script = steps[name]["run"].replace("--sandbox container", "").replace("--compile-bytecode", "")
        run(script, folder / steps[name].get("working-directory", ""), **variables)

    run_step("Install")
    run("uv run aurora-lab build && uv run aurora-lab build --check", course)
    assert [path.name for path in (course / "lessons").iterdir()] == [NOTEBOOK]
    assert " passed" in run(f"uv run pytest --nbval-lax solutions/{NOTEBOOK}", course)

    run("uv run aurora-lab handout ../handout && uv run aurora-lab kit ../kit basics", course)
    handed_out = sorted(path.name for path in (folder / "handout/lessons").glob("*.ipynb"))
    assert handed_out == ["00_start_here.ipynb", NOTEBOOK]
    assert list((folder / "handout").rglob("90_*.py")) + list((folder / "handout").rglob("00_*.py")) == []
    assert "grant all" not in (folder / "handout/checks/lesson_90.py").read_text(encoding="utf-8")
    index = (folder / "kit/index.html").read_text(encoding="utf-8")
    assert ("Start here" in index, "First lesson" in index, "What Aurora is" in index) == (True, True, False)

    # The rule asks for lesson 90 alone, since grading lesson 00 would take as long again.
    with (course / "course.toml").open("a", encoding="utf-8") as file:
        file.write('lessons = ["90"]\n')
    solved = notebooks.dumps(notebooks.read(course / "solutions" / NOTEBOOK))
    for name, text in {
        f"handed-in/submissions/Ann Smith/{NOTEBOOK}": solved,
        f"handed-in/submissions/Bo Lee/{NOTEBOOK}": solved.replace("grant select", "grant all"),
        "teacher/grading/roster.csv": ROSTER,
    }.items():
        (folder / name).parent.mkdir(parents=True)
        (folder / name).write_text(text, encoding="utf-8")
    run_step("Refuse a link in place of the submissions")
    run_step("Grade", PASS_MARK="0")
    run_step("Show the grades", GITHUB_STEP_SUMMARY=str(folder / "summary.md"))
    summary = (folder / "summary.md").read_text(encoding="utf-8")
    assert "| Ann Smith | yes |" in summary
    assert "| Bo Lee | no | lesson 90: 1 of 2 points |" in summary
    assert "| Cy Fox | no | lesson 90: no submission |" in summary
    assert "The role can do more than read." in summary
