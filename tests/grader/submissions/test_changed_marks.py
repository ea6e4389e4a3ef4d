"""Tests when a stored grade is reused, and that no mark changes or falls short in silence."""

import shutil
from dataclasses import replace

import pytest

from aurora_lab.course.places import COURSE_ENV_VAR, find_places
from aurora_lab.grader import batch
from aurora_lab.grader.grade import BatchResult
from aurora_lab.grader.submissions import grade_store
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass, make_results, scored_notebook, stub_grading

ROSTER = "Name\nAnn Smith\n"
FILES = {"Ann Smith_4711_assignsubmission_file/00_start_here.ipynb": scored_notebook(1)}
NOTE = "This grader lacks the solutions."


@pytest.fixture
def graded_class(tmp_path, monkeypatch):
    """Ann has one point, from a course without solutions."""
    stub_grading(monkeypatch)
    for folder in ("lessons", "checks"):
        shutil.copytree(
            find_places().root / folder, tmp_path / "course" / folder, ignore=ignore_other_lessons
        )
    (tmp_path / "course/lessons/course.toml").unlink()  # it names the other lessons
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path / "course"))
    grade_store._course_digest.cache_clear()
    graded = GradedClass(tmp_path)
    graded.grade_download(FILES, ROSTER)
    yield graded
    grade_store._course_digest.cache_clear()


def ignore_other_lessons(_folder, names):
    return [
        name
        for name in names
        if any(char.isdigit() for char in name[:9]) and "00" not in name and name[0] != "e"
    ]


def regrade(graded_class, monkeypatch, results, *options):
    patch_imports(monkeypatch, batch, grade_batch=lambda *_: BatchResult((results,), "", ""))
    grade_store._course_digest.cache_clear()
    return graded_class.grade_download(FILES, ROSTER, *options).output


@pytest.mark.parametrize("change", ["nothing", "solutions", "archive", "grader", "timeout"])
def test_grade_is_reused_only_if_nothing_that_decides_it_has_changed(graded_class, monkeypatch, change):
    path = {
        "solutions": "solutions/00_start_here.py",
        "archive": "lessons/.editions/old/00_start_here.py",
    }.get(change)
    if path:
        (file := graded_class.folder / "course" / path).parent.mkdir(parents=True)
        file.write_text("# %%\n")
    elif change == "grader":
        patch_imports(monkeypatch, grade_store, release_version=lambda: "another")
    options = ["--cell-seconds", "60"] if change == "timeout" else []
    output = regrade(graded_class, monkeypatch, make_results("00", 5), *options)
    assert ("1 of 6 points, as before" in output) == (change == "nothing")
    listed = "5 of 6 points, and before 1 of 6 points; gained: 00.2, 00.3, 00.4, 00.5"
    assert (listed in output) == (change != "nothing")


def test_lowered_mark_is_listed_and_an_adjustment_stays(graded_class, monkeypatch):
    (graded_class.folder / "grades/adjustments.csv").write_text(
        "learner,exercise,points,reason\nAnn Smith,00.6,1,Seen\n"
    )
    output = regrade(graded_class, monkeypatch, make_results("00", 0), "--again")
    assert "0 of 6 points, and before 1 of 6 points; lost: 00.1" in output
    assert graded_class.read_csv("gradebook.csv")[1][1] == "1"
    assert "Regrading" not in regrade(graded_class, monkeypatch, make_results("00", 0), "--again")


def test_note_of_the_grader_reaches_the_teacher_and_the_learner_in_every_run(graded_class, monkeypatch):
    first, *others = make_results("00", 0)
    results = [first, *(replace(result, note=NOTE) for result in others)]
    for options in (["--again"], []):
        assert f"(00.2, 00.3, 00.4, 00.5, 00.6). {NOTE}" in regrade(
            graded_class, monkeypatch, results, *options
        )
    (feedback,) = (graded_class.folder / "grades/feedback").glob("*.html")
    assert NOTE in feedback.read_text()
    assert NOTE in graded_class.read_report("grades.md")
