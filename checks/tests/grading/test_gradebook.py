"""The gradebook writes over nothing, forgets nobody, and says which column it took."""

from __future__ import annotations

from pathlib import Path

import pytest

from support.grader.graded_class import GradedClass

TITLE = "Start here"
CANVAS = f"""\
Student,ID,SIS User ID,SIS Login ID,Section,Quiz 00 (88),{TITLE} (102)
    Points Possible,,,,,20,
"Smith, Ann",4711,s1,asmith,A,17,
"Lee, Bo",4712,s2,blee,A,12,
"""


@pytest.fixture
def taught(tmp_path: Path) -> GradedClass:
    """Two learners with three and five points in lesson 00."""
    found = GradedClass(tmp_path)
    found.submit("smithann_4711_815_00_start_here.ipynb", 3)
    found.submit("leebo_4712_816_00_start_here.ipynb", 5)
    return found


def test_the_title_wins_over_a_quiz_with_the_lessons_number(taught: GradedClass) -> None:
    book, said = taught.grade_with_roster(CANVAS)
    assert [row[5:] for row in book[1:]] == [["20", "6"], ["17", "3"], ["12", "5"]]
    assert f"Lesson 00 goes into the column “{TITLE} (102)”." in said


@pytest.mark.parametrize(
    ("columns", "taken"),
    [
        (["Lesson 00 (998)"], 0),
        (["Attendance 00", "00 (998)"], 1),
        (["Homework 00"], 0),
        (["Lesson 0"], 0),
        (["Homework 0"], None),
        (["Quiz 00"], None),
        ([f"Quiz: {TITLE}"], None),
        ([f"Quiz: {TITLE} (9)", "Lesson 00"], 1),
        (["Lesson 00", f"00 {TITLE}"], 1),
        ([f"Assignment: {TITLE} (Percentage)", f"Assignment: {TITLE} (Real)"], 1),
        ([f"{TITLE} [Total Pts: 10 Score] |98765"], 0),
        ([f"{TITLE} Points Grade <Numeric MaxPoints:10>"], 0),
        ([f"{TITLE} Text Grade <Text>", f"{TITLE} Points Grade <Numeric MaxPoints:10>"], 1),
        (["Homework 00", "Project 00"], None),
        (["00.1 Ask the version", "Week of 2026-00-12"], None),
    ],
)
def test_the_column_of_a_lesson(taught: GradedClass, columns: list[str], taken: int | None) -> None:
    roster = f"Name,ID,{','.join(columns)}\nAnn Smith,4711{',' * len(columns)}\n"
    (_, row), said = taught.grade_with_roster(roster)
    expected = ["3" if place == taken else "" for place in range(len(columns))]
    assert row[2:] == [*expected, *(["3"] if taken is None else [])]
    assert ("gets a new column, “00 Start here”" in said) == (taken is None)


def test_brightspaces_last_column_stays_the_last(taught: GradedClass) -> None:
    roster = "Username,Last Name,First Name,End-of-Line Indicator\n#as,Smith,Ann,#\n#bl,Lee,Bo,#\n"
    taught.submit("leebo_4712_816_05_hands_on_psql.ipynb", 2, "05")
    (header, *rows), _ = taught.grade_with_roster(roster)
    assert header[3:] == ["00 Start here", "05 Hands-on with psql", "End-of-Line Indicator"]
    assert [row[3:] for row in rows] == [["3", "", "#"], ["5", "2", "#"]]


def test_a_filled_cell_stays_unless_it_is_asked_for(taught: GradedClass) -> None:
    filled = CANVAS.replace("A,17,", "A,17,4").replace("A,12,", "A,12,EX")
    book, said = taught.grade_with_roster(filled)
    assert [row[6] for row in book[2:]] == ["4", "EX"]
    assert "Smith, Ann has 4 there and 3 here" in said
    book, _ = taught.grade_with_roster(filled, "--overwrite")
    assert [row[6] for row in book[2:]] == ["3", "5"]


@pytest.mark.parametrize("shown", ["3", "3.0", "3,00", "3.00"])
def test_last_weeks_points_in_a_fresh_export_are_ours(taught: GradedClass, shown: str) -> None:
    taught.grade_with_roster(CANVAS)
    taught.submit("smithann_4711_917_00_start_here.ipynb", 6)
    for _ in range(2):  # the second time, this week's are not imported yet
        book, said = taught.grade_with_roster(CANVAS.replace("A,17,", f'A,17,"{shown}"'))
        assert [row[6] for row in book[2:]] == ["6", "5"]
        assert "Left as they are" not in said
    book, _ = taught.grade_with_roster(CANVAS.replace("A,17,", "A,17,2"))
    assert book[2][6] == "2"


def test_who_is_in_two_sections_gets_the_points_in_both_lines(taught: GradedClass) -> None:
    twice = f'{CANVAS}"Smith, Ann",4711,s1,asmith,B,17,\n'
    book, said = taught.grade_with_roster(twice)
    assert [row[6] for row in book[2:]] == ["3", "5", "3"]
    assert "Several people" not in said
    assert [row[0] for row in taught.read_csv("grades.csv") if row[2] == "00.1"] == ["Lee, Bo", "Smith, Ann"]
    book, said = taught.grade_with_roster(twice.replace("A,17,", "A,17,4"))
    assert [row[6] for row in book[2:]] == ["4", "5", "3"]
    assert "Smith, Ann has 4 there and 3 here" in said


def test_a_column_can_be_named(taught: GradedClass) -> None:
    book, _ = taught.grade_with_roster(
        CANVAS.replace("17", "").replace("12,", ","), "--column", "0=quiz 00 (88)"
    )
    assert [row[5] for row in book[2:]] == ["3", "5"]
    done = taught.grade("--roster", "roster.csv", "--column", "00=Homework")
    assert done.exit_code == 1
    assert (
        "has no column “Homework” for lesson 00. It has: Section, Quiz 00 (88), Start here (102)."
        in done.output
    )
    assert "LESSON=NAME" in taught.grade("--roster", "roster.csv", "--column", "Homework").output


def test_nobody_of_a_class_in_the_roster_is_an_error(taught: GradedClass) -> None:
    (taught.folder / "roster.csv").write_text("Name,ID\nCy,1\n")
    done = taught.grade("--roster", "roster.csv")
    assert done.exit_code == 1
    assert "Nobody who handed something in is in the roster: leebo, smithann." in done.output
    (taught.folder / "roster.csv").write_text("Name,ID\nBo Lee,\nAnn Smith,\nAnn Smith,\n")
    done = taught.grade("--roster", "roster.csv")
    assert done.exit_code == 0
    assert "Several people of the roster may be meant, and get no points: smithann." in done.output


def test_moodles_worksheet_for_blind_marking_gets_its_grades(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("Participant_4711_assignsubmission_file/00_start_here.ipynb", 3)
    taught.submit("Participant_4712_assignsubmission_file/00_start_here.ipynb", 4)
    for word, grade in (("Participant ", "Grade"), ("Teilnehmer/in", "Bewertung")):
        head = f'Identifier,Status,{grade},"Maximum Grade","Last modified (grade)"'
        book, said = taught.grade_with_roster(
            f"{head}\n{word}4711,,,6,-\n{word}4712,,,6,-\n{word}4713,,,6,-\n"
        )
        assert [row[2:] for row in book[1:]] == [["3", "6", "-"], ["4", "6", "-"], ["", "6", "-"]]
        assert f"Lesson 00 goes into the column “{grade}”." in said


def test_two_people_of_one_name_stay_two(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    for number, solved in ((4711, 3), (4712, 5)):
        taught.submit(f"Ann Smith_{number}_assignsubmission_file/00_start_here.ipynb", solved)
    taught.grade()
    assert {row[0] for row in taught.read_csv("grades.csv")[1:]} == {"Ann Smith (4711)", "Ann Smith (4712)"}
    assert len(list((tmp_path / "grades" / "feedback").iterdir())) == 2
    book, _ = taught.grade_with_roster("Name,ID\nAnn Smith,4712\nAnn Smith,4711\n")
    assert [row[2] for row in book[1:]] == ["5", "3"]
