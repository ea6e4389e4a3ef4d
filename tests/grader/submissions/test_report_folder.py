"""Tests that `grade` overwrites none of the instructor's files, and doesn't read its own."""

from pathlib import Path

import pytest

from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

ROSTER = "Name,Lesson 00\nann,\n"
DOWNLOAD = {"ann_7_assignsubmission_file/a.ipynb": scored_notebook(4)}


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GradedClass:
    stub_grading(monkeypatch)
    (tmp_path / "grades").mkdir()
    return GradedClass(tmp_path)


@pytest.mark.parametrize(
    "name", ["grades.csv", "grades.md", "grades.xml", "gradebook.csv", "alike-00.txt", "feedback-moodle.zip"]
)
def test_first_run_refuses_a_folder_with_a_file_that_it_would_replace(graded: GradedClass, name: str) -> None:
    mine = graded.folder / "grades" / name
    mine.write_text("mine")
    result = graded.grade_download(DOWNLOAD, ROSTER)
    assert result.exit_code == 1
    assert f"would overwrite your {mine}." in result.output
    assert {path: path.read_text() for path in mine.parent.iterdir()} == {mine: "mine"}


def test_roster_is_never_replaced_except_by_its_gradebook(graded: GradedClass) -> None:
    folder = graded.folder / "grades"
    (folder / "gradebook.csv").write_text(ROSTER)
    graded.grade("--roster", "grades/gradebook.csv", paths=[graded.download(DOWNLOAD)])
    assert graded.read_marks("Lesson 00") == ["4"]
    (folder / "grades.csv").write_text(ROSTER)
    assert graded.grade("--roster", "grades/grades.csv", paths=["download.zip"]).exit_code == 1
    assert graded.read_report("grades.csv") == ROSTER


def test_folder_can_start_over_without_its_stored_grades(graded: GradedClass) -> None:
    graded.grade_download(DOWNLOAD, ROSTER)
    (graded.folder / "grades" / "grades.json").unlink()
    assert graded.grade_download(DOWNLOAD, ROSTER).exit_code == 0


def test_instructors_page_with_a_learners_name_is_kept(graded: GradedClass) -> None:
    feedback = graded.folder / "grades" / "feedback"
    feedback.mkdir()
    (feedback / "ann.html").write_text("Dear Ann")
    for _ in range(2):
        assert graded.grade_download(DOWNLOAD, ROSTER).exit_code == 0
        assert {path.name for path in feedback.iterdir()} == {"ann.html", "ann_.html"}
    assert graded.read_report("feedback/ann.html") == "Dear Ann"
    assert "4 of 6 points" in graded.read_report("feedback/ann_.html")


def test_feedback_is_no_submission_if_the_download_is_in_the_report_folder(graded: GradedClass) -> None:
    graded.download(DOWNLOAD, "grades/download.zip")
    for _ in range(2):
        result = graded.grade(paths=["grades"])
        assert result.exit_code == 0, result.output
