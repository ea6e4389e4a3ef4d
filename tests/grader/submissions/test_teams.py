"""Tests of teams: one submission counts for every member."""

from pathlib import Path
from zipfile import ZipFile

import pytest

from support.grader.graded_class import GradedClass

ROSTER = "Name,ID\nAnn Smith,11\nBo Lee,12\nCy Young,13\nDi Wu,14\nEd Fox,15\n"
TEAMS = "name,group_name\nAnn Smith,Red\nBo Lee,red\nCy Young,Blue Jays\nDi Wu,Blue Jays\nEd Fox,\n"


def gradebook_points(graded_class: GradedClass, teams: str = "") -> list[list[str]]:
    """Return each learner's points in the gradebook."""
    (graded_class.folder / "teams.csv").write_text(teams)
    gradebook, _ = graded_class.grade_with_roster(ROSTER, *(["--teams", "teams.csv"] if teams else []))
    return [row[2:] for row in gradebook[1:]]


def test_submission_by_member_or_under_team_name_counts_for_whole_team(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("Bo Lee/work.ipynb", 4)
    graded_class.submit("blue-jays/work.ipynb", 2)
    graded_class.submit("Ed Fox/work.ipynb", 1)
    assert gradebook_points(graded_class, TEAMS) == [["4"], ["4"], ["2"], ["2"], ["1"]]
    assert "work.ipynb (Red)" in (tmp_path / "grades" / "feedback" / "Ann_Smith.html").read_text()
    output = graded_class.grade_with_roster(ROSTER)[1]
    assert "Teams: 2, largest team size: 2." in output
    assert "Not in the roster" not in output


def test_best_team_submission_counts_and_adjustment_affects_one_member(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("Ann Smith/work.ipynb", 2)
    graded_class.submit("Bo Lee/work.ipynb", 5)
    (tmp_path / "grades" / "adjustments.csv").write_text("learner,exercise,points\nBo Lee,00,3\n")
    assert gradebook_points(graded_class, TEAMS)[:3] == [["5"], ["3"], [""]]


def test_teams_are_stored_per_lesson(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    first = graded_class.submit("Ann Smith/first.ipynb", 4)
    gradebook_points(graded_class, TEAMS)
    first.unlink()
    graded_class.submit("Ann Smith/second.ipynb", 1, "01")
    expected = [["1"], [""], ["1"]]
    assert gradebook_points(graded_class, "Name,Team\nAnn Smith,1\nCy Young,1\n")[:3] == expected
    assert gradebook_points(graded_class)[:3] == expected
    graded_class.grade("--roster", "roster.csv", "--lesson", "00", paths=[])
    assert graded_class.read_marks("00 Start here")[:3] == ["4", "4", ""]
    graded_class.grade()
    assert {row[0] for row in graded_class.read_csv("grades.csv")[1:]} == {"Ann Smith", "Bo Lee", "Cy Young"}


def test_platform_feedback_zip_has_page_only_for_submitting_member(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("leebo_12_815_work.ipynb", 4)
    assert gradebook_points(graded_class, TEAMS)[:2] == [["4"], ["4"]]
    with ZipFile(tmp_path / "grades" / "feedback-canvas.zip") as archive:
        assert archive.namelist() == ["leebo_12_815_feedback.ipynb"]
        assert b"<h1>Feedback for Bo Lee</h1>" in archive.read("leebo_12_815_feedback.ipynb")


@pytest.mark.parametrize(
    ("teams", "message"),
    [
        ("Name,Room\nAnn Smith,1\n", "has no column called team or group. It has: Name, Room."),
        ("Name,Team\nZoe Quinn,Red\n", "has Zoe Quinn in Red, but that name doesn't match"),
        ("Name,Team\nAnn Smith,Red\nAnn Smith,Blue\n", "has Ann Smith in Red and in Blue"),
    ],
)
def test_invalid_teams_file_is_rejected_before_grading(tmp_path: Path, teams: str, message: str) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("Ann Smith/work.ipynb", 4)
    (tmp_path / "teams.csv").write_text(teams)
    (tmp_path / "roster.csv").write_text(ROSTER)
    assert "--roster FILE" in graded_class.grade("--teams", "teams.csv").output
    result = graded_class.grade("--roster", "roster.csv", "--teams", "teams.csv")
    assert result.exit_code == 1
    assert message in result.output
    assert "points" not in result.output
