"""What a team hands in once counts for each member."""

from __future__ import annotations

from pathlib import Path
from zipfile import ZipFile

import pytest

from support.grader.graded_class import GradedClass

ROSTER = "Name,ID\nAnn Smith,11\nBo Lee,12\nCy Young,13\nDi Wu,14\nEd Fox,15\n"
TEAMS = "name,group_name\nAnn Smith,Red\nBo Lee,red\nCy Young,Blue Jays\nDi Wu,Blue Jays\nEd Fox,\n"


def points(taught: GradedClass, teams: str = "") -> list[list[str]]:
    """The gradebook's points, learner by learner."""
    (taught.folder / "teams.csv").write_text(teams)
    book, _ = taught.grade_with_roster(ROSTER, *(["--teams", "teams.csv"] if teams else []))
    return [row[2:] for row in book[1:]]


def test_a_members_file_and_one_with_the_teams_name_count_for_all(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("Bo Lee/work.ipynb", 4)
    taught.submit("blue-jays/work.ipynb", 2)
    taught.submit("Ed Fox/work.ipynb", 1)
    assert points(taught, TEAMS) == [["4"], ["4"], ["2"], ["2"], ["1"]]
    assert "work.ipynb (Red)" in (tmp_path / "grades" / "feedback" / "Ann_Smith.html").read_text()
    said = taught.grade_with_roster(ROSTER)[1]
    assert "Teams: 2, the largest of 2." in said
    assert "Not in the roster" not in said


def test_of_two_members_files_the_best_counts_and_a_change_by_hand_is_one_members(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("Ann Smith/work.ipynb", 2)
    taught.submit("Bo Lee/work.ipynb", 5)
    (tmp_path / "grades" / "adjustments.csv").write_text("learner,exercise,points\nBo Lee,00,3\n")
    assert points(taught, TEAMS)[:3] == [["5"], ["3"], [""]]


def test_each_lesson_keeps_its_own_teams(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    first = taught.submit("Ann Smith/first.ipynb", 4)
    points(taught, TEAMS)
    first.unlink()
    taught.submit("Ann Smith/second.ipynb", 1, "01")
    wanted = [["4", "1"], ["4", ""], ["", "1"]]
    assert points(taught, "Name,Team\nAnn Smith,1\nCy Young,1\n")[:3] == wanted
    assert points(taught)[:3] == wanted
    taught.grade()
    assert {row[0] for row in taught.read_csv("grades.csv")[1:]} == {"Ann Smith", "Bo Lee", "Cy Young"}


def test_the_platform_gets_the_feedback_of_whoever_handed_it_in(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("leebo_12_815_work.ipynb", 4)
    assert points(taught, TEAMS)[:2] == [["4"], ["4"]]
    with ZipFile(tmp_path / "grades" / "feedback-canvas.zip") as archive:
        assert archive.namelist() == ["leebo_12_815_feedback.html"]
        assert b"<h1>Bo Lee</h1>" in archive.read("leebo_12_815_feedback.html")


@pytest.mark.parametrize(
    ("teams", "why"),
    [
        ("Name,Room\nAnn Smith,1\n", "has no column called team or group. It has: Name, Room."),
        ("Name,Team\nZoe Quinn,Red\n", "has Zoe Quinn in Red, but the roster has nobody like that"),
        ("Name,Team\nAnn Smith,Red\nAnn Smith,Blue\n", "has Ann Smith in Red and in Blue"),
    ],
)
def test_a_mistake_in_the_list_is_named_before_anything_is_graded(
    tmp_path: Path, teams: str, why: str
) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("Ann Smith/work.ipynb", 4)
    (tmp_path / "teams.csv").write_text(teams)
    (tmp_path / "roster.csv").write_text(ROSTER)
    assert "--roster FILE" in taught.grade("--teams", "teams.csv").output
    done = taught.grade("--roster", "roster.csv", "--teams", "teams.csv")
    assert done.exit_code == 1
    assert why in done.output
    assert "points" not in done.output
