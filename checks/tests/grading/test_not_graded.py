"""A failure of the grader is "not graded": never 0 points, never cached, and no earlier grade is lost."""

from __future__ import annotations

import json
import shutil
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course import notebooks
from aurora_lab.course.places import COURSE_ENV_VAR, CoursePaths, find_places
from aurora_lab.course.verdicts import CHECK_CRASHED
from aurora_lab.grader import batch
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.grade import BatchResult, GradeOptions, Result
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.grade_store import GradeStore, content_hash, grading_digest
from support import marks
from support.commands import run_command
from support.grader.graded_class import GradedClass, make_results, write_answered_notebook

CRASH = "This check itself failed (KeyError: 'Status')."
SOLVED = make_results("00", 6)
CRASHED = [*SOLVED[:5], replace(make_results("00", 5)[5], name=CHECK_CRASHED, seen=CRASH, error=CRASH)]
VERSION = 'version = found["DBEngineVersions"][0]["EngineVersion"]'


def grader_returns(monkeypatch: pytest.MonkeyPatch, found: list[Result]) -> None:
    def grade_batch(paths: Sequence[Path], _options: GradeOptions) -> BatchResult:
        return BatchResult(tuple(found for _ in paths), "", "")

    monkeypatch.setattr(batch, "grade_batch", grade_batch)
    monkeypatch.setattr(batch, "sharing", lambda *_: batch.nullcontext(batch.NOTHING_SHARED))


@pytest.fixture
def taught(tmp_path: Path) -> GradedClass:
    write_answered_notebook(tmp_path / "class" / "ann", "00", {"00.6": "pass"})
    return GradedClass(tmp_path)


def grade(taught: GradedClass, *options: str) -> tuple[int, str, list[str]]:
    """The exit code, the output, and Ann's points in the gradebook."""
    (taught.folder / "roster.csv").write_text("Name,Lesson 00\nann,\n")
    done = taught.grade("--roster", "roster.csv", "--sandbox", "limits", *options)
    return done.exit_code, done.output, taught.read_csv("gradebook.csv")[1][1:]


def test_crash_is_not_graded_in_any_report_and_not_cached(
    taught: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    grader_returns(monkeypatch, CRASHED)
    code, output, points = grade(taught)
    assert (code, points) == (1, [""])
    assert f"not graded. 00.6: {CRASH} The other exercises would earn 5 of 5." in output
    folder = taught.folder / "grades"
    assert taught.read_csv("grades.csv")[1:] == []
    assert "| not graded |" in (folder / "grades.md").read_text()
    assert "Not graded: 00.6" in (folder / "feedback" / "ann.html").read_text()
    (suite,) = ElementTree.parse(folder / "grades.xml").getroot()
    assert (suite.get("errors"), suite.get("failures")) == ("1", "0")
    assert grade(taught, "--results-for", "classroom50")[0] == 1
    assert not (taught.folder / "result.json").exists()

    grader_returns(monkeypatch, SOLVED)
    assert grade(taught)[::2] == (0, ["6"])


def test_crash_keeps_the_earlier_grade(taught: GradedClass, monkeypatch: pytest.MonkeyPatch) -> None:
    grader_returns(monkeypatch, make_results("00", 4))
    assert grade(taught)[::2] == (0, ["4"])
    grader_returns(monkeypatch, CRASHED)
    assert grade(taught, "--again")[::2] == (1, ["4"])


def store_as_earlier_release(taught: GradedClass, mistake: str) -> None:
    (path,) = (taught.folder / "class" / "ann").iterdir()
    content, zeros = path.read_bytes(), [replace(each, name=mistake) for each in make_results("00", 0)]
    known = {"digest": grading_digest(content, "00"), "content": content_hash(content)}
    stored = Submission(str(path), results=zeros, student="ann", **known).as_dict()
    for exercise in stored["exercises"]:
        del exercise["error"], exercise["answered"], exercise["extra"]
    (taught.folder / "grades").mkdir()
    (taught.folder / "grades" / "grades.json").write_text(json.dumps([stored]))


@pytest.mark.parametrize(
    ("mistake", "points"), [(CHECK_CRASHED, "6"), ("database-refused", "6"), ("no-cluster", "0")]
)
def test_zeros_that_an_earlier_release_cached_after_a_crash_are_regraded(
    taught: GradedClass, monkeypatch: pytest.MonkeyPatch, mistake: str, points: str
) -> None:
    store_as_earlier_release(taught, mistake)
    grader_returns(monkeypatch, SOLVED)
    assert grade(taught)[::2] == (0, [points])
    assert not GradeStore(taught.folder / "grades").all_submissions()[0].earlier


def test_cached_zeros_are_withdrawn_when_other_files_are_graded(
    taught: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    store_as_earlier_release(taught, CHECK_CRASHED)
    write_answered_notebook(taught.folder / "more" / "bo", "00", {})
    grader_returns(monkeypatch, SOLVED)
    output = taught.grade("--sandbox", "limits", paths=["more"]).output
    assert "ann/00_start_here.ipynb has no grade any more" in output
    assert {row[0] for row in taught.read_csv("grades.csv")[1:]} == {"bo"}


def test_points_shows_the_other_exercises_and_exits_with_1(
    taught: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    grader_returns(monkeypatch, CRASHED)
    (path,) = (taught.folder / "class" / "ann").iterdir()
    done = CliRunner().invoke(
        main, ["points", str(path)], env={"AURORA_LAB_HOME": str(taught.folder / "home")}
    )
    assert done.exit_code == 1
    assert "00.5 A title: 1 of 1 point" in done.stdout
    assert "00.6 A title: not graded" in done.stdout
    assert "would get" not in done.stdout


@pytest.fixture
def course(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CoursePaths:
    """A copy of the course that a test may break."""
    for name in ("lessons", "checks"):
        ignored = shutil.ignore_patterns("tests", "pictures")
        shutil.copytree(find_places().root / name, tmp_path / "course" / name, ignore=ignored)
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path / "course"))
    return find_places()


@marks.grading
def test_pytest_reports_a_crashed_check_as_not_graded(course: CoursePaths, tmp_path: Path) -> None:
    check = course.checks / "lesson_00" / "e01_version.py"
    check.write_text(check.read_text().replace("    return Passed(", "    1 / 0\n    return Passed("))
    path = write_answered_notebook(tmp_path / "ann", "00", {"00.1": VERSION})
    options = ["--grade", "--grade-until=00.2", "--grade-runtime=embedded", "--grade-sandbox=limits"]
    done = run_command([sys.executable, "-m", "pytest", *options, path.name], cwd=path.parent, timeout=None)
    assert done.returncode == 1
    assert "not graded. This check itself failed (ZeroDivisionError" in done.stdout
    assert "seen:     Not answered." in done.stdout


@marks.grading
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
        tmp_path / "ann", "00", {"00.1": f"{VERSION}\ndel rds, lab", "00.2": "rds"}
    )
    (graded,) = grade_notebooks([path], GradeOptions(until="00.2", runtime="embedded"), 1)
    if broken_by == "lesson":
        assert not graded.results
        assert "A cell of the lesson itself has failed: OSError: no luck" in graded.trouble
    else:
        assert (graded.trouble, graded.points, graded.max_points) == ("", 1, 2)
