"""Tests of the gradebook: which column and row get the points, and which cells are preserved."""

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
        (["Lesson 01 (7)", "Quiz 1 (8)", "Notes"], None),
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


@pytest.mark.extended
@pytest.mark.parametrize(
    "columns",
    [
        ["Homework 00", "Project 00"],
        ["Homework A (501)"],
        ["Homework [Total Pts: 20 Score] |9"],
        ["Assignment: Homework (Real)"],
    ],
)
def test_column_that_might_be_meant_is_asked_for(graded_class: GradedClass, columns: list[str]) -> None:
    roster = f"Name,ID,{','.join(columns)}\nAnn Smith,4711{',' * len(columns)}\n"
    (graded_class.folder / "roster.csv").write_text(roster)
    result = graded_class.grade("--roster", "roster.csv")
    assert result.exit_code == 1
    assert f"Which column is for lesson 00? Add --column with one of “{columns[0]}”" in result.output
    assert not (graded_class.folder / "grades" / "gradebook.csv").exists()
    for options in (["--column", "00 Start here"], []):
        gradebook, _ = graded_class.grade_with_roster(roster, *options)
        assert [row[-1] for row in gradebook] == ["00 Start here", "3"]


@pytest.mark.extended
@pytest.mark.parametrize("option", ["00=Homework", "homework"])
@pytest.mark.parametrize(
    ("other", "header"),
    [
        ("Homework 2 (502)", "Homework (501)"),
        ("Homework 2 [Total Pts: 6 Score] |8", "Homework [Total Pts: 6 Score] |9"),
        ("Homework Scheme Symbol", "Homework Points Grade <Numeric MaxPoints:6>"),
        ("Assignment: Homework (Percentage)", "Assignment: Homework (Real)"),
        ("Homework - Max Points", "Homework"),
        ("Homework 2", "Homework (6 points)"),
    ],
)
def test_column_is_found_by_the_name_that_the_platform_shows(
    graded_class: GradedClass, other: str, header: str, option: str
) -> None:
    gradebook, _ = graded_class.grade_with_roster(f"Name,{other},{header}\nAnn Smith,,\n", "--column", option)
    assert gradebook[1] == ["Ann Smith", "", "3"]


def test_name_of_two_columns_is_refused(graded_class: GradedClass) -> None:
    roster = "Name,Homework (501),Homework (502)\nAnn Smith,,\n"
    assert graded_class.grade_with_roster(roster, "--column", "Homework (502)")[0][1][1:] == ["", "3"]
    result = graded_class.grade("--roster", "roster.csv", "--column", "Homework")
    assert result.exit_code == 1
    assert "Give the whole header: “Homework (501)”, “Homework (502)”." in result.output


@pytest.mark.extended
@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("Homework (501)", "Week 1 (501)"),
        ("Homework (501)", "Homework (777)"),
        ("Homework [Total Pts: 9 Score] |9", "Week 1 [Total Pts: 6 Score] |9"),
        (
            "Homework Points Grade <Numeric MaxPoints:9>",
            "Homework Points Grade <Numeric MaxPoints:6 Weight:5>",
        ),
    ],
)
def test_column_is_remembered_when_its_header_changes(
    graded_class: GradedClass, before: str, after: str
) -> None:
    graded_class.grade_with_roster(f"Name,{before}\nAnn Smith,\n", "--column", "Homework")
    gradebook, _ = graded_class.grade_with_roster(f"Name,Lesson 00,{after}\nAnn Smith,,\n")
    assert gradebook[1] == ["Ann Smith", "", "3"]


def test_roster_without_the_remembered_column_is_refused(graded_class: GradedClass) -> None:
    graded_class.grade_with_roster("Name,Homework (501)\nAnn Smith,\n", "--column", "Homework")
    gradebook, output = graded_class.grade_with_roster("Name,Lesson 00\nAnn Smith,\n")
    assert "goes into the column “Homework (501)”, which this roster lacks" in output
    assert gradebook[0] == ["Name", "Homework (501)"]


def test_new_column_has_brightspaces_header_and_is_found_again_after_the_import(
    graded_class: GradedClass,
) -> None:
    roster = "Username,Last Name,First Name,{}End-of-Line Indicator\n#as,Smith,Ann,{}#\n"
    gradebook, _ = graded_class.grade_with_roster(roster.format("", ""))
    assert [row[3:] for row in gradebook] == [
        ["00 Start here Points Grade", "End-of-Line Indicator"],
        ["3", "#"],
    ]
    header = "00 Start here Points Grade <Numeric MaxPoints:12>"
    gradebook, _ = graded_class.grade_with_roster(roster.format(f"{header},", "3,"))
    assert [row[3:] for row in gradebook] == [[header, "End-of-Line Indicator"], ["6", "#"]]


@pytest.mark.parametrize(
    "roster",
    [
        "Name,Lesson 00,Feedback comments\r\nAnn Smith,{},- good start\r\n",
        "Name,Lesson 00,=Sum,Notes\r\nAnn Smith,{},=B2*2,@ann\r\n",
        'Name,Lesson 00,Comment\r\nAnn Smith,{},"one\r\ntwo\nthree"\r\n',
        'Name,Lesson 00,Comment,Room\r\nAnn Smith,{},"Good, ""mostly""",  12\r\n',
        "Name,Lesson 00, Notes \r\nAnn Smith,{}\r\n",
        "Homework,Points\r\n\r\nName,Lesson 00\r\nAnn Smith,{}\r\n",
    ],
    ids=["dash", "formulas", "line breaks", "spaces", "short row", "title"],
)
def test_other_cells_come_back_unchanged(graded_class: GradedClass, roster: str) -> None:
    graded_class.grade_with_roster(roster.format(""))
    assert (graded_class.folder / "grades" / "gradebook.csv").read_bytes() == roster.format("3").encode()


def test_teachers_mark_is_kept_even_if_an_attempt_earned_the_same(graded_class: GradedClass) -> None:
    graded_class.submit("smithann_4711_917_00_start_here.ipynb", 6)
    assert graded_class.grade_with_roster(CANVAS.replace("A,17,", "A,17,3"))[0][2][6] == "3"


def test_mark_that_the_teacher_has_put_back_is_kept(graded_class: GradedClass) -> None:
    def grade(exported: str) -> str:
        return graded_class.grade_with_roster(CANVAS.replace("A,17,", f"A,17,{exported}"))[0][2][6]

    assert grade("") == "3"
    graded_class.submit("smithann_4711_917_00_start_here.ipynb", 6)
    assert [grade("3"), grade("6"), grade("3")] == ["6", "6", "3"]


def test_mark_that_has_lost_its_reason_is_reported(graded_class: GradedClass) -> None:
    adjustments = graded_class.folder / "grades" / "adjustments.csv"
    adjustments.write_text("learner,exercise,points\nCy Fox,00,4\n")
    roster = "Name,Lesson 00\nAnn Smith,\nCy Fox,{}\n"
    assert graded_class.grade_with_roster(roster.format(""))[0][2] == ["Cy Fox", "4"]
    adjustments.unlink()
    gradebook, output = graded_class.grade_with_roster(roster.format("4"))
    assert gradebook[2] == ["Cy Fox", "4"]
    assert "nothing that counts for lesson 00. Correct it on the platform: Cy Fox." in output


def test_filled_cell_is_replaced_only_with_overwrite_option(graded_class: GradedClass) -> None:
    filled = CANVAS.replace("A,17,", "A,17,4").replace("A,12,", "A,12,EX")
    gradebook, output = graded_class.grade_with_roster(filled)
    assert [row[6] for row in gradebook[2:]] == ["4", "EX"]
    assert "Smith, Ann has 4 in the gradebook but earned 3" in output
    gradebook, _ = graded_class.grade_with_roster(filled, "--overwrite")
    assert [row[6] for row in gradebook[2:]] == ["3", "5"]


@pytest.mark.extended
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
    assert "namesakes" not in output
    assert [row[0] for row in graded_class.read_csv("grades.csv") if row[2] == "00.1"] == [
        "Lee, Bo",
        "Smith, Ann",
    ]
    gradebook, output = graded_class.grade_with_roster(roster.replace("A,17,", "A,17,4"))
    assert [row[6] for row in gradebook[2:]] == ["4", "5", "3"]
    assert "Smith, Ann has 4 in the gradebook but earned 3" in output


def test_column_option_selects_column_and_rejects_unknown_name(graded_class: GradedClass) -> None:
    gradebook, _ = graded_class.grade_with_roster(
        CANVAS.replace("17", "").replace("A,12,", "A,,"), "--column", "0=quiz 00 (88)"
    )
    assert [row[5] for row in gradebook[2:]] == ["10", "16.67"]
    result = graded_class.grade("--roster", "roster.csv", "--column", "00=Homework")
    assert result.exit_code == 1
    assert (
        "has no column “Homework” for lesson 00. It has: Section, Quiz 00 (88), Start here (102)."
        in result.output
    )
    assert "names no column" in graded_class.grade("--roster", "roster.csv", "--column", "00=").output


def test_roster_matching_no_submitter_fails_but_ambiguous_match_only_warns(graded_class: GradedClass) -> None:
    (graded_class.folder / "roster.csv").write_text("Name,ID\nCy,1\n")
    result = graded_class.grade("--roster", "roster.csv")
    assert result.exit_code == 1
    assert "None of the submitters is in the roster: leebo, smithann." in result.output
    (graded_class.folder / "roster.csv").write_text("Name,ID\nBo Lee,\nAnn Smith,\nAnn Smith,\n")
    result = graded_class.grade("--roster", "roster.csv")
    assert result.exit_code == 0
    assert "can't tell apart, so their points aren't in the gradebook: smithann (4711)." in result.output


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
