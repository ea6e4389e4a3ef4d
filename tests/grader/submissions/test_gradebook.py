"""Tests of the gradebook: which column and row get the points, and which cells are preserved."""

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
def graded_class(tmp_path: Path) -> GradedClass:
    """Two learners with three and five points in lesson 00."""
    graded = GradedClass(tmp_path)
    graded.submit("smithann_4711_815_00_start_here.ipynb", 3)
    graded.submit("leebo_4712_816_00_start_here.ipynb", 5)
    return graded


def test_column_with_lesson_title_is_preferred_to_quiz_with_lesson_number(graded_class: GradedClass) -> None:
    gradebook, output = graded_class.grade_with_roster(CANVAS)
    assert [row[5:] for row in gradebook[1:]] == [["20", "6"], ["17", "3"], ["12", "5"]]
    assert f"Lesson 00 goes into the column “{TITLE} (102)”." in output


@pytest.mark.parametrize(
    ("columns", "expected_column"),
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
        ([f"{TITLE} [Total Pts: 6 Score] |98765"], 0),
        ([f"{TITLE} Points Grade <Numeric MaxPoints:6>"], 0),
        ([f"{TITLE} Text Grade <Text>", f"{TITLE} Points Grade <Numeric MaxPoints:6>"], 1),
        (["Homework 00", "Project 00"], None),
        (["Lesson 00 - Max Points", "Lesson 00", "Lesson 00 - Lateness (H:M:S)"], 1),
        (["00.1 Ask the version", "Week of 2026-00-12"], None),
    ],
)
def test_points_go_to_best_matching_column_or_to_new_one(
    graded_class: GradedClass, columns: list[str], expected_column: int | None
) -> None:
    roster = f"Name,ID,{','.join(columns)}\nAnn Smith,4711{',' * len(columns)}\n"
    (_, row), output = graded_class.grade_with_roster(roster)
    expected = ["3" if index == expected_column else "" for index in range(len(columns))]
    assert row[2:] == [*expected, *(["3"] if expected_column is None else [])]
    assert ("gets a new column, “00 Start here”" in output) == (expected_column is None)


def test_new_columns_are_inserted_before_brightspace_end_of_line_column(graded_class: GradedClass) -> None:
    roster = "Username,Last Name,First Name,End-of-Line Indicator\n#as,Smith,Ann,#\n#bl,Lee,Bo,#\n"
    graded_class.submit("leebo_4712_816_05_hands_on_psql.ipynb", 2, "05")
    (header, *rows), _ = graded_class.grade_with_roster(roster)
    assert header[3:] == ["00 Start here", "05 Hands-on with psql", "End-of-Line Indicator"]
    assert [row[3:] for row in rows] == [["3", "", "#"], ["5", "2", "#"]]


def test_filled_cell_is_replaced_only_with_overwrite_option(graded_class: GradedClass) -> None:
    filled = CANVAS.replace("A,17,", "A,17,4").replace("A,12,", "A,12,EX")
    gradebook, output = graded_class.grade_with_roster(filled)
    assert [row[6] for row in gradebook[2:]] == ["4", "EX"]
    assert "Smith, Ann has 4 in the gradebook but earned 3" in output
    gradebook, _ = graded_class.grade_with_roster(filled, "--overwrite")
    assert [row[6] for row in gradebook[2:]] == ["3", "5"]


@pytest.mark.parametrize("exported_points", ["3", "3.0", "3,00", "3.00"])
def test_points_written_by_earlier_run_are_updated_without_overwrite_option(
    graded_class: GradedClass, exported_points: str
) -> None:
    graded_class.grade_with_roster(CANVAS)
    graded_class.submit("smithann_4711_917_00_start_here.ipynb", 6)
    for _ in range(2):  # in the second run, the new points haven't been imported yet
        gradebook, output = graded_class.grade_with_roster(
            CANVAS.replace("A,17,", f'A,17,"{exported_points}"')
        )
        assert [row[6] for row in gradebook[2:]] == ["6", "5"]
        assert "existing grades were kept" not in output
    gradebook, _ = graded_class.grade_with_roster(CANVAS.replace("A,17,", "A,17,2"))
    assert gradebook[2][6] == "2"


def test_learner_in_two_sections_gets_points_in_both_rows(graded_class: GradedClass) -> None:
    roster = f'{CANVAS}"Smith, Ann",4711,s1,asmith,B,17,\n'
    gradebook, output = graded_class.grade_with_roster(roster)
    assert [row[6] for row in gradebook[2:]] == ["3", "5", "3"]
    assert "more than one roster entry" not in output
    assert [row[0] for row in graded_class.read_csv("grades.csv") if row[2] == "00.1"] == [
        "Lee, Bo",
        "Smith, Ann",
    ]
    gradebook, output = graded_class.grade_with_roster(roster.replace("A,17,", "A,17,4"))
    assert [row[6] for row in gradebook[2:]] == ["4", "5", "3"]
    assert "Smith, Ann has 4 in the gradebook but earned 3" in output


def test_column_option_selects_column_and_rejects_unknown_name(graded_class: GradedClass) -> None:
    gradebook, _ = graded_class.grade_with_roster(
        CANVAS.replace("17", "").replace("12,", ","), "--column", "0=quiz 00 (88)"
    )
    assert [row[5] for row in gradebook[2:]] == ["10", "16.67"]
    result = graded_class.grade("--roster", "roster.csv", "--column", "00=Homework")
    assert result.exit_code == 1
    assert (
        "has no column “Homework” for lesson 00. It has: Section, Quiz 00 (88), Start here (102)."
        in result.output
    )
    assert "LESSON=NAME" in graded_class.grade("--roster", "roster.csv", "--column", "Homework").output


def test_roster_matching_no_submitter_fails_but_ambiguous_match_only_warns(graded_class: GradedClass) -> None:
    (graded_class.folder / "roster.csv").write_text("Name,ID\nCy,1\n")
    result = graded_class.grade("--roster", "roster.csv")
    assert result.exit_code == 1
    assert "None of the submitters is in the roster: leebo, smithann." in result.output
    (graded_class.folder / "roster.csv").write_text("Name,ID\nBo Lee,\nAnn Smith,\nAnn Smith,\n")
    result = graded_class.grade("--roster", "roster.csv")
    assert result.exit_code == 0
    assert "more than one roster entry, so their points aren't in the gradebook: smithann." in result.output


def test_moodle_blind_marking_worksheet_gets_points_by_participant_number(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("Participant_4711_assignsubmission_file/00_start_here.ipynb", 3)
    graded_class.submit("Participant_4712_assignsubmission_file/00_start_here.ipynb", 4)
    for prefix, column in (("Participant ", "Grade"), ("Teilnehmer/in", "Bewertung")):
        header = f'Identifier,Status,{column},"Maximum Grade","Last modified (grade)"'
        gradebook, output = graded_class.grade_with_roster(
            f"{header}\n{prefix}4711,,,6,-\n{prefix}4712,,,6,-\n{prefix}4713,,,6,-\n"
        )
        assert [row[2:] for row in gradebook[1:]] == [["3", "6", "-"], ["4", "6", "-"], ["", "6", "-"]]
        assert f"Lesson 00 goes into the column “{column}”." in output


def test_two_learners_with_same_name_get_separate_grades(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    for number, solved in ((4711, 3), (4712, 5)):
        graded_class.submit(f"Ann Smith_{number}_assignsubmission_file/00_start_here.ipynb", solved)
    graded_class.grade()
    assert {row[0] for row in graded_class.read_csv("grades.csv")[1:]} == {
        "Ann Smith (4711)",
        "Ann Smith (4712)",
    }
    assert len(list((tmp_path / "grades" / "feedback").iterdir())) == 2
    gradebook, _ = graded_class.grade_with_roster("Name,ID\nAnn Smith,4712\nAnn Smith,4711\n")
    assert [row[2] for row in gradebook[1:]] == ["5", "3"]
