"""Tests that a mark is on its column's scale, or that the command says otherwise."""

from pathlib import Path

import pytest

from support.grader.graded_class import GradedClass

pytestmark = pytest.mark.extended


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    """Ann with three of the six points of lesson 00."""
    graded = GradedClass(tmp_path)
    graded.submit("ann/work.ipynb", 3)
    return graded


@pytest.mark.parametrize(
    ("roster", "mark"),
    [
        ("Student,ID,Lesson 00 (1)\n    Points Possible,,20.00\nann,1,", "10"),
        ('Student,ID,Lesson 00 (1)\nPoints Possible,,"1,000.00"\nann,1,', "500"),
        ('Student,ID,Lesson 00 (1)\n    Možné body,,"5,00"\nann,1,', "2,5"),
        ("Total,ID,Student,Lesson 00 (1)\n(read only),,    Points Possible,20\n,1,ann,", "10"),
        ("Name,Username,Grade,Lesson 00 /20\nann,asmith12,,", "10"),
        ("Name,Lesson 00\nMax points,2\nann,", "1"),
        ("Name,Lesson 00 [Total Pts: 100] |1\nann,", "50"),
        ("Name,Lesson 00 [Total Pts: 100 Percentage] |1\nann,", "50"),
        ("Name,Lesson 00 Points Grade <Numeric MaxPoints:10 Weight:5>\nann,", "5"),
        ("Name,Lesson 00 (20 points)\nann,", "10"),
        ("Name,Lesson 00 out of 20\nann,", "10"),
        ("Name,Lesson 00 /20\nann,", "10"),
        ("Name,Lesson 00 (%)\nann,", "50"),
        ("Name,Quiz - Max Points,Lesson 00 - Max Points,Lesson 00\nann,5.0,20.0,", "10"),
    ],
)
def test_points_are_scaled_to_the_stated_maximum(graded_class: GradedClass, roster: str, mark: str) -> None:
    gradebook, output = graded_class.grade_with_roster(roster)
    assert gradebook[-1][-1] == mark
    assert output.count("so points are scaled") == 1
    assert "No submission" not in output


@pytest.mark.parametrize(
    ("roster", "reason"),
    [
        ("Name,Lesson 00 [Total Pts: 20 Percentage] |1\nann,", "shows grades as “Percentage”"),
        (
            "Name,Lesson 00 [Total Pts: 20 Complete/Incomplete] |1\nann,",
            "shows grades as “Complete/Incomplete”",
        ),
        ("Identifier,Name,Scale,Grade\nParticipant 1,ann,Fail Pass,", "takes the words of a scale"),
        ('Name,Lesson 00\nPoints Possible,"1,000"\nann,', "has “1,000” as its maximum"),
        ("Name,Max Points,Total Score\nbo,10,\nann,20,", "has several maxima: 10, 20"),
    ],
)
def test_unclear_scale_stops_the_run_until_the_teacher_gives_one(
    graded_class: GradedClass, roster: str, reason: str
) -> None:
    (graded_class.folder / "roster.csv").write_text(roster)
    result = graded_class.grade("--roster", "roster.csv")
    assert result.exit_code == 1
    assert reason in result.output
    assert "3 of 6 points" not in result.output
    assert not (graded_class.folder / "grades" / "gradebook.csv").exists()
    assert graded_class.grade_with_roster(roster, "--out-of", "0=20")[0][-1][-1] == "10"


def test_missing_maximum_is_reported_and_the_teachers_is_remembered(graded_class: GradedClass) -> None:
    roster = "Name,Assignment: Lesson 00 (Real)\nann,"
    gradebook, output = graded_class.grade_with_roster(f"{roster}-")
    assert gradebook[1][1] == "3"
    assert "gives no maximum for it, so points are entered as earned, out of 6." in output
    assert graded_class.grade_with_roster(f"{roster}3.00", "--out-of", "00=100")[0][1][1] == "50"
    assert graded_class.grade_with_roster(f"{roster}50.00")[0][1][1] == "50.00"
    assert graded_class.grade_with_roster(f"{roster}-")[0][1][1] == "50"


def test_maximum_stays_if_a_later_roster_has_lost_it(graded_class: GradedClass) -> None:
    for maxima in ("Points Possible,20\n", ""):
        assert graded_class.grade_with_roster(f"Name,Lesson 00\n{maxima}ann,")[0][-1][1] == "10"
    assert graded_class.grade_with_roster("Name,Lesson 00,Other\nann,,", "--column", "Other")[0][-1][2] == "3"


def test_teachers_maximum_beats_the_rosters_in_later_runs_too(graded_class: GradedClass) -> None:
    for options in (["--out-of", "10"], []):
        gradebook, output = graded_class.grade_with_roster("Name,Lesson 00 /20\nann,", *options)
        assert gradebook[1][1] == "5"
        assert "That maximum is from --out-of. The roster says 20." in output


def test_somebody_elses_mark_is_compared_on_the_columns_scale(graded_class: GradedClass) -> None:
    gradebook, output = graded_class.grade_with_roster("Name,Lesson 00 /20\nann,3")
    assert gradebook[1][1] == "3"
    assert "ann has 3 in the gradebook but earned 10" in output


@pytest.mark.parametrize("value", ["twenty", "00=0", "00=-1", "00=nan", "77=20"])
def test_invalid_maximum_is_refused(graded_class: GradedClass, value: str) -> None:
    (graded_class.folder / "roster.csv").write_text("Name\nann")
    result = graded_class.grade("--roster", "roster.csv", "--out-of", value)
    assert result.exit_code == 1
    assert f"--out-of {value}" in result.output
