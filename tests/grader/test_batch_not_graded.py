"""Tests that a failure of the grader gives "not graded", which is never cached or counted as 0."""

import json
import shutil
import sys
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course.checking.verdicts import CHECK_CRASHED
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import COURSE_ENV_VAR, CoursePaths, find_places
from aurora_lab.grader import batch
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.forked import NOTHING_SHARED
from aurora_lab.grader.grade import BatchResult, GradeOptions, Result
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.grade_store import GradeStore, content_hash, grading_digest
from support.commands import run_command
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass, make_results, write_answered_notebook
from support.releases.notebooks import copy_released

pytestmark = pytest.mark.extended

CRASH = "This check itself failed (KeyError: 'Status')."
SOLVED = make_results("00", 6)
CRASHED = [*SOLVED[:5], replace(make_results("00", 5)[5], name=CHECK_CRASHED, seen=CRASH, error=CRASH)]
VERSION_ANSWER = 'version = response["DBEngineVersions"][0]["EngineVersion"]'


def stub_grade_batch(monkeypatch: pytest.MonkeyPatch, results: list[Result]) -> None:
    def grade_batch(paths: Sequence[Path], _options: GradeOptions) -> BatchResult:
        return BatchResult(tuple(results for _ in paths), "", "")

    patch_imports(monkeypatch, batch, grade_batch=grade_batch)
    patch_imports(monkeypatch, batch, sharing=lambda *_: nullcontext(NOTHING_SHARED))


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    write_answered_notebook(tmp_path / "class" / "ann", "00", {"00.6": "pass"})
    return GradedClass(tmp_path)


def grade(graded_class: GradedClass, *options: str) -> tuple[int, str, list[str]]:
    """Return the exit code, the output, and Ann's points in the gradebook."""
    (graded_class.folder / "roster.csv").write_text("Name,Lesson 00\nann,\n")
    result = graded_class.grade("--roster", "roster.csv", "--sandbox", "limits", *options)
    return result.exit_code, result.output, graded_class.read_csv("gradebook.csv")[1][1:]


def test_crashed_check_is_not_graded_in_any_report_and_not_cached(
    graded_class: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    stub_grade_batch(monkeypatch, CRASHED)
    exit_code, output, points = grade(graded_class)
    assert (exit_code, points) == (1, [""])
    assert f"not graded. 00.6: {CRASH} The other exercises would earn 5 of 5." in output
    folder = graded_class.folder / "grades"
    assert graded_class.read_csv("grades.csv")[1:] == []
    assert "| not graded |" in (folder / "grades.md").read_text()
    assert "Not graded: 00.6" in (folder / "feedback" / "ann.html").read_text()
    (suite,) = ElementTree.parse(folder / "grades.xml").getroot()
    assert (suite.get("errors"), suite.get("failures")) == ("1", "0")
    assert grade(graded_class, "--results-for", "classroom50")[0] == 1
    assert not (graded_class.folder / "result.json").exists()

    stub_grade_batch(monkeypatch, SOLVED)
    assert grade(graded_class)[::2] == (0, ["6"])


def test_crashed_check_keeps_earlier_grade(
    graded_class: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    stub_grade_batch(monkeypatch, make_results("00", 4))
    assert grade(graded_class)[::2] == (0, ["4"])
    stub_grade_batch(monkeypatch, CRASHED)
    assert grade(graded_class, "--again")[::2] == (1, ["4"])


def test_notebook_of_a_retired_edition_is_not_graded_and_keeps_its_earlier_grade(tmp_path: Path) -> None:
    (folder := tmp_path / "class" / "ann").mkdir(parents=True)
    copy_released("ca812e08", "00", folder, "solutions")
    graded_class = GradedClass(tmp_path)
    with pytest.MonkeyPatch.context() as patch:
        stub_grade_batch(patch, make_results("00", 4))
        assert grade(graded_class)[::2] == (0, ["4"])
    exit_code, output, points = grade(graded_class, "--again")
    assert (exit_code, points) == (1, ["4"])
    assert "not graded. This notebook is of a retired edition" in output
    assert "Then run that notebook, and hand it in." in output


def store_unmigrated(graded_class: GradedClass, mistake: str) -> None:
    (path,) = (graded_class.folder / "class" / "ann").iterdir()
    content, zeros = path.read_bytes(), [replace(each, name=mistake) for each in make_results("00", 0)]
    hashes = {"digest": grading_digest(content, "00"), "content": content_hash(content)}
    stored = Submission(str(path), results=zeros, student="ann", **hashes).as_dict()
    for exercise in stored["exercises"]:
        del exercise["error"], exercise["answered"], exercise["extra"]
    (graded_class.folder / "grades").mkdir()
    (graded_class.folder / "grades" / "grades.json").write_text(json.dumps([stored]))


@pytest.mark.parametrize(
    ("mistake", "points"), [(CHECK_CRASHED, "6"), ("database-refused", "6"), ("no-cluster", "0")]
)
def test_migrated_zeros_after_crash_are_regraded(
    graded_class: GradedClass, monkeypatch: pytest.MonkeyPatch, mistake: str, points: str
) -> None:
    store_unmigrated(graded_class, mistake)
    stub_grade_batch(monkeypatch, SOLVED)
    assert grade(graded_class)[::2] == (0, [points])
    assert not GradeStore(graded_class.folder / "grades").all_submissions()[0].earlier


def test_zeros_cached_after_crash_are_withdrawn_when_other_files_are_graded(
    graded_class: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    store_unmigrated(graded_class, CHECK_CRASHED)
    write_answered_notebook(graded_class.folder / "more" / "bo", "00", {})
    stub_grade_batch(monkeypatch, SOLVED)
    output = graded_class.grade("--sandbox", "limits", paths=["more"]).output
    assert "ann/00_start_here.ipynb no longer has a grade" in output
    assert {row[0] for row in graded_class.read_csv("grades.csv")[1:]} == {"bo"}


def test_points_command_after_crashed_check_shows_other_exercises_and_fails(
    graded_class: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    stub_grade_batch(monkeypatch, CRASHED)
    (path,) = (graded_class.folder / "class" / "ann").iterdir()
    result = CliRunner().invoke(
        main, ["points", str(path)], env={"AURORA_LAB_HOME": str(graded_class.folder / "home")}
    )
    assert result.exit_code == 1
    assert "00.5 A title: 1 of 1 point" in result.stdout
    assert "00.6 A title: not graded" in result.stdout
    assert "would get" not in result.stdout


@pytest.fixture
def course(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CoursePaths:
    """A copy of the course that a test may break."""
    for name in ("lessons", "checks"):
        ignored = shutil.ignore_patterns("pictures")
        shutil.copytree(find_places().root / name, tmp_path / "course" / name, ignore=ignored)
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path / "course"))
    return find_places()


@pytest.mark.slow
def test_pytest_reports_a_crashed_check_as_not_graded(course: CoursePaths, tmp_path: Path) -> None:
    check = course.checks / "lesson_00" / "e01_version.py"
    check.write_text(check.read_text().replace("    return Passed(", "    1 / 0\n    return Passed("))
    path = write_answered_notebook(tmp_path / "ann", "00", {"00.1": VERSION_ANSWER})
    options = ["--grade", "--grade-until=00.2", "--grade-runtime=embedded", "--grade-sandbox=limits"]
    result = run_command([sys.executable, "-m", "pytest", *options, path.name], cwd=path.parent, timeout=None)
    assert result.returncode == 1
    assert "not graded. This check itself failed (ZeroDivisionError" in result.stdout
    assert "seen:     Not answered." in result.stdout


@pytest.mark.slow
@pytest.mark.parametrize("broken_by", ["lesson", "learner"])
def test_failed_setup_cell_is_not_graded_unless_the_learner_broke_it(
    course: CoursePaths, tmp_path: Path, broken_by: str
) -> None:
    lesson = notebooks.read(course.notebook_path("00"))
    if broken_by == "lesson":
        first = next(cell for cell in lesson.cells if cell.cell_type == "code")
        first.source = f"raise OSError('no luck')\n{first.source}"
        course.notebook_path("00").write_text(notebooks.dumps(lesson), encoding="utf-8")
    path = write_answered_notebook(
        tmp_path / "ann", "00", {"00.1": f"{VERSION_ANSWER}\ndel rds, lab", "00.2": "rds"}
    )
    (graded,) = grade_notebooks([path], GradeOptions(until="00.2", runtime="embedded"), 1)
    if broken_by == "lesson":
        assert not graded.results
        assert "One of the lesson's own cells failed: OSError: no luck" in graded.trouble
    else:
        assert (graded.trouble, graded.points, graded.max_points) == ("", 1, 2)
