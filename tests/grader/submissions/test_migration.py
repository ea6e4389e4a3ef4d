"""Opens report folders that the code of each release has written."""

import os
import sys
from pathlib import Path

import pytest

from aurora_lab.grader.lesson_info import max_points_by_exercise
from support import ROOT, TESTS_FOLDER
from support.commands import run_command
from support.grader.graded_class import GradedClass, scored_notebook, stub_grading
from support.releases.commits import RELEASES
from support.releases.release_homes import missing_commit_reason

pytestmark = pytest.mark.slow

NOTICE = (
    "Every exercise counts, optional ones included, because this report folder is from an earlier release."
)


def canvas(ann: str = "", bo: str = "") -> str:
    points = sum(max_points_by_exercise("05").values())
    header = f"Student,ID,SIS User ID,Lesson 01 (501),Lesson 05 (502)\n    Points Possible,,,9,{points}\n"
    return f'{header}"Smith, Ann",11,1,{ann},\n"Lee, Bo",12,2,{bo},\n'


def grade_with_release(release: str, folder: Path, *arguments: str) -> None:
    if reason := missing_commit_reason(release):
        pytest.skip(f"release {release} can't be run: {reason}")
    source = folder / "release"
    source.mkdir()
    git = ["git", "-c", f"safe.directory={ROOT}", "-C", ROOT]
    run_command([*git, "archive", f"--output={folder}/release.tar", release], check=True)
    run_command(["tar", "-xf", folder / "release.tar", "-C", source], check=True)
    script = TESTS_FOLDER / "support" / "grader" / "grade_with_release.py"
    environment = {name: value for name, value in os.environ.items() if not name.startswith("AURORA_LAB_")}
    environment |= {"PYTHONPATH": str(source), "AURORA_LAB_HOME": str(folder / "home")}
    command = [sys.executable, "-P", script, *arguments, "--report", "grades", "--sandbox", "limits"]
    result = run_command(command, cwd=folder, env=environment, timeout=240)
    assert result.returncode == 0, result.stdout + result.stderr
    assert not (folder / "grades" / "assignments.json").exists()


@pytest.mark.parametrize("release", list(RELEASES)[: list(RELEASES).index("ca812e08") + 1])
def test_folder_keeps_counting_extras_until_the_instructor_changes_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, release: str
) -> None:
    stub_grading(monkeypatch)
    graded = GradedClass(tmp_path)
    has_rosters = release != "0f9fba8"
    for name, solved in (("smithann_11_901_work", 5), ("leebo_12_902_work", 4)):
        # The first release finds only files that begin with a lesson's number.
        path = tmp_path / "class" / (f"{name}.ipynb" if has_rosters else f"{name}/01_work.ipynb")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(scored_notebook(solved, "01"), encoding="utf-8")
    (tmp_path / "roster.csv").write_text(canvas())
    grade_with_release(release, tmp_path, "class", *(["--roster", "roster.csv"] if has_rosters else []))
    if has_rosters:
        assert graded.read_marks("Lesson 01 (501)") == ["5", "4"]

    _, output = graded.grade_with_roster(canvas("5", "7") if has_rosters else canvas(bo="7"), "--need", "60%")
    assert NOTICE in output
    assert "Below the pass mark" not in output  # a percentage was always of the core
    assert graded.read_marks("Lesson 01 (501)") == ["5", "7"]

    download = {f"{name}_a.ipynb": scored_notebook(4, "05") for name in ("smithann_11_903", "leebo_12_904")}
    assert NOTICE in graded.grade_download(download, canvas("5", "7")).output
    assert graded.read_marks("Lesson 05 (502)") == ["4", "4"]

    output = graded.grade_download({}, canvas("5", "7"), "--lesson", "01", "--count", "core").output
    assert NOTICE not in output
    assert graded.read_marks("Lesson 01 (501)") == ["9", "7"]
    assert NOTICE in graded.grade_download(download, canvas("9", "7")).output


def test_maximum_is_kept_and_a_stray_notebooks_zero_is_pointed_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stub_grading(monkeypatch)
    graded = GradedClass(tmp_path)
    first = {
        "ann_11_901_a.ipynb": scored_notebook(3),
        "bo_12_902_a.ipynb": scored_notebook(6),
        "bo_12_903_b.ipynb": scored_notebook(0, "01"),
    }
    roster = "Name,Lesson 00,Lesson 01\nann,,\nbo,,{}\n"
    (tmp_path / "roster.csv").write_text(roster.format(""))
    grade_with_release(
        "ca812e08", tmp_path, graded.download(first), "--roster", "roster.csv", "--out-of", "00=20"
    )
    assert graded.read_marks("Lesson 01") == ["", "0"]

    graded.grade_download(first, roster.format("0"))
    assert graded.read_marks("Lesson 00") == ["10", "20"]
    output = graded.grade_download(
        {"ann_11_904_a.ipynb": scored_notebook(1, "01")}, roster.format("0"), "--lesson=01"
    ).output
    assert "nothing that counts for lesson 01. Correct it on the platform: bo." in output
