"""Tests that a workshop's reports have the names as the learners typed them."""

import shutil
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.common.learner_folders import record_typed_name
from support.grader.graded_class import GradedClass, scored_notebook, stub_grading


@pytest.fixture
def graded(tmp_path: Path) -> GradedClass:
    home = tmp_path / "class" / "mcdonald"
    for name in ("region", "aurora-lab"):
        (home / name).mkdir(parents=True)
    (home / "aurora-lab" / "00_start_here.ipynb").write_text(scored_notebook(1), encoding="utf-8")
    record_typed_name(home.parent, "McDonald")
    return GradedClass(tmp_path)


def test_attendance_keeps_capitals(graded: GradedClass) -> None:
    file = graded.folder / "attendance.csv"
    CliRunner().invoke(main, ["class", str(graded.folder / "class"), "--csv", str(file)])
    assert file.read_text(encoding="utf-8").splitlines()[1].startswith("McDonald,")


@pytest.mark.parametrize("path", ["class", "class/mcdonald/aurora-lab/00_start_here.ipynb"])
def test_grades_keep_capitals(graded: GradedClass, monkeypatch: pytest.MonkeyPatch, path: str) -> None:
    stub_grading(monkeypatch)
    graded.grade(paths=[path])
    assert graded.read_csv("grades.csv")[1][0] == "McDonald"


@pytest.mark.parametrize("pattern", ["class", "class/*/aurora-lab/00_*.ipynb"])
def test_teacher_is_not_graded(graded: GradedClass, monkeypatch: pytest.MonkeyPatch, pattern: str) -> None:
    shutil.copytree(graded.folder / "class" / "mcdonald", graded.folder / "class" / "teacher")
    stub_grading(monkeypatch)
    graded.grade(paths=[str(path) for path in graded.folder.glob(pattern)])
    assert {row[0] for row in graded.read_csv("grades.csv")[1:]} == {"McDonald"}


def test_collected_notebooks_are_graded_under_their_names(
    graded: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("zoë", "teacher"):
        shutil.copytree(graded.folder / "class" / "mcdonald", graded.folder / "class" / name)
    CliRunner().invoke(
        main, ["class", str(graded.folder / "class"), "--collect", str(graded.folder / "all.zip")]
    )
    stub_grading(monkeypatch)
    graded.grade(paths=["all.zip"])
    assert {row[0] for row in graded.read_csv("grades.csv")[1:]} == {"McDonald", "zoë"}
