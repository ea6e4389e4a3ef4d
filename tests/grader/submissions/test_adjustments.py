"""Tests of `adjustments.csv`: a teacher's manual changes of points, which survive regrading."""

import json
from pathlib import Path

import pytest

from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions import adjustments as adjustments_module
from aurora_lab.grader.submissions.adjustments import Adjustment, Adjustments, read_adjustments
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.csv_tables import TableError
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.roster import Roster
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass

HEADER = "learner,exercise,points,reason\n"
ROSTER = "Name,ID,Email\nAnn Smith,4711,ann@x.org\nBo Lee,4712,bo@x.org\nCy Fox,4713,cy@x.org\n"


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    """Three points for Ann, and five for Bo, who was late."""
    graded = GradedClass(tmp_path)
    graded.submit("smithann_4711_815_00_start_here.ipynb", 3)
    graded.submit("leebo_LATE_4712_816_00_start_here.ipynb", 5)
    return graded


def grade_with_adjustments(graded_class: GradedClass, lines: str) -> tuple[list[str], str]:
    """Grade with these lines in `adjustments.csv`. Return the three learners' points, and the output."""
    (graded_class.folder / "grades" / "adjustments.csv").write_text(HEADER + lines, encoding="utf-8")
    gradebook, output = graded_class.grade_with_roster(ROSTER)
    return [row[-1] for row in gradebook[1:]], output


@pytest.mark.extended
@pytest.mark.parametrize(
    ("lines", "points"),
    [
        ("", ["3", "5", ""]),
        ("Ann Smith,00.5,1,right too", ["4", "5", ""]),
        ("ann@x.org,exercise 00.1,0,copied", ["2", "5", ""]),
        ("4711,00,5.5,explained it", ["5.5", "5", ""]),
        ("Ann Smith,00,5,parts 1, 2, 3 and 05.4, 05.5, 05.6", ["5", "5", ""]),
        ("Fox Cy,00,4,on paper", ["3", "5", "4"]),
        ("Cy Fox,00.1,1,on paper", ["3", "5", "1"]),
        ("late,,50%,half", ["3", "2.5", ""]),
        ("late,,0%,too late", ["3", "0", ""]),
        ("late,,0,too late", ["3", "0", ""]),
        ("late,,50%,half\nBo Lee,00,on time,ill", ["3", "5", ""]),
        ("Bo Lee,,extension,ill\nlate,,50%,half", ["3", "5", ""]),
        ("late,,50%,half\nlate,00,80%,snow", ["3", "4", ""]),
        ("late,,50%,half\nBo Lee,00.6,1,right too", ["3", "3", ""]),
        ("everybody,00.6,1,unclear", ["4", "6", ""]),
        ("everybody,00.6,1,unclear\nAnn Smith,00.6,0,no", ["3", "6", ""]),
        ("Ann Smith,,100% of earned,agreed\neverybody,00,50% of earned,too easy", ["3", "2.5", ""]),
        ("everybody,00,50% of earned,too easy\neverybody,,100% of earned,as usual", ["1.5", "2.5", ""]),
        ("Ann Smith,00,50% of earned,with Bo\nAnn Smith,00.6,1,yes", ["2", "5", ""]),
        ("Ann Smith,00.5,1,a\nAnn Smith,00.5,0,b", ["3", "5", ""]),
        ("Ann Smith,00,5,a\nAnn Smith,00,earned,b", ["3", "5", ""]),
        (f"Ann Smith,00,5,a, b\n  {HEADER}Bo Lee,00,1,", ["5", "1", ""]),
        ("Ann Smith,0.5,1,as Excel has it", ["4", "5", ""]),
        ("Ann Smith,00. Mai,1,as Excel has it in German", ["4", "5", ""]),
        ("Ann Smith,00.05.2026,1,with a year", ["4", "5", ""]),
        ("Ann Smith,exercise 00.5 Ask,1,in words", ["4", "5", ""]),
        ("late,,50\N{NO-BREAK SPACE}%,as French spreadsheets have it", ["3", "2.5", ""]),
    ],
)
def test_valid_adjustment_changes_gradebook_points(
    graded_class: GradedClass, lines: str, points: list[str]
) -> None:
    actual, output = grade_with_adjustments(graded_class, lines)
    assert actual == points
    assert "adjustments.csv, line" not in output
    assert ("Handed in late: Bo Lee." in output) == ("late," not in lines)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("Anne Smith,00,5,x", "line 2: no learner is named Anne Smith. Did you mean Ann Smith?"),
        (",00,5,x", "the row names no learner"),
        ("Ann Smith,00.9,5,x", "lesson 00 has no exercise 00.9. It has 00.1, 00.2"),
        ("Ann Smith,77,5,x", "there is no lesson 77"),
        ("Ann Smith,first,5,x", "“first” names no exercise"),
        (
            "Ann Smith,00/05/2026,1,x",
            "“00/05/2026” may be a date, or several exercises. Write a single exercise",
        ),
        ("Ann Smith,2026-05-00,1,x", "“2026-05-00” may be a date"),
        ("Ann Smith,00-mei,1,x", "“00-mei” may be a date"),
        ("Ann Smith,00.1 and 00.5,1,x", "“00.1 and 00.5” may be a date, or several"),
        ("Ann Smith,00,five,x", "“five” is not a number"),
        ("Ann Smith,00,+1,x", "Points replace those earned"),
        ('Ann Smith,00.6,1,Ok"Fox, Cy",00,12 of 20,', "line 2: this looks like two rows"),
        ("Ann Smith,00.6,1,  late,,50%,", "two rows"),
        ("Ann Smith,00.6,1,OkCy Fox,00.5,1", "two rows"),
        ("Ann Smith,00.1,1 of 2,x", "“1 of 2” must be for a whole lesson"),
        ("Ann Smith,00,1/0,x", "have a maximum above 0"),
        ("Ann Smith,00,90%,x", "Write `90 of 100`, or `90% of earned`."),
        ("everybody,00.6,50%,x", "Write the points, or `50% of earned`."),
        ("Ann Smith,00,30 of 10,x", "“30 of 10” is more than the maximum of 10."),
        ("Ann Smith,00,17,x", "more than the maximum of 6. Write a mark with its maximum"),
        ("Ann Smith,00.6,2,x", "more than the maximum of 1."),
        ("Ann Smith,Week 5,1,x", "no assignment called “Week 5” has been graded"),
        ("Ann Smith,00.1+00.2,1,x", "isn't a list of lessons"),
        ("Ann Smith,,5,x", "names no exercise or lesson"),
        ("late,00.1,50%,x", "only a whole lesson can be late. Write 00"),
        ("Ann Smith,9.1,1,x", "may be 09.1 or 09.10"),
    ],
)
def test_invalid_line_is_reported_and_other_lines_still_apply(
    graded_class: GradedClass, line: str, message: str
) -> None:
    points, output = grade_with_adjustments(graded_class, f"{line}\nBo Lee,00,6,yes")
    assert message in output
    assert points == ["3", "6", ""]
    assert graded_class.grade("--roster", "roster.csv").exit_code == 1


@pytest.mark.extended
@pytest.mark.parametrize(
    ("points", "mark"),
    [("5", "25"), ("5 of 30", "5"), ("17/30", "17"), ('"8,5 of 10"', "25.5"), ("50% of earned", "7.5")],
)
def test_feedback_shows_the_mark_that_an_adjustment_gives(
    graded_class: GradedClass, points: str, mark: str
) -> None:
    (graded_class.folder / "grades" / "adjustments.csv").write_text(f"{HEADER}Ann Smith,00,{points},x")
    gradebook, output = graded_class.grade_with_roster("Name,Lesson 00 /30\nAnn Smith,\n")
    assert gradebook[1][1] == mark
    assert f"Your mark in the gradebook: {mark} of 30." in graded_class.read_report("feedback/Ann_Smith.html")
    note = "gives 5 of the lesson's 6 points, which is entered as 25 of 30. If you mean the mark, write `5 of 30`."
    assert (note in output) == (points == "5")


def test_migrated_folder_keeps_rows_that_are_now_refused(graded_class: GradedClass) -> None:
    stored = {"version": 1, "default_count": "", "assignments": []}
    (graded_class.folder / "grades" / "assignments.json").write_text(json.dumps(stored))
    for _ in range(2):
        points, output = grade_with_adjustments(graded_class, "Ann Smith,00,44,a slip\nBo Lee,00,50%,copied")
        assert points == ["44", "2.5", ""]
        assert "Because of adjustments.csv, Ann Smith has 44 of 6 points in lesson 00." in output


def test_adjustment_survives_resubmission_and_reports_show_escaped_reason(graded_class: GradedClass) -> None:
    reason = '=1+1 <script>alert("x")</script>'
    grade_with_adjustments(
        graded_class,
        f'Ann Smith,00.5,1,"{reason.replace(chr(34), chr(34) * 2)}"\nlate,,50%,Half for what is late.',
    )
    graded_class.submit("smithann_4711_917_00_start_here.ipynb", 4)
    gradebook, _ = graded_class.grade_with_roster(ROSTER)
    assert [row[-1] for row in gradebook[1:3]] == ["5", "2.5"]
    lines = [row[1:] for row in graded_class.read_csv("grades.csv")]
    assert lines[0] == ["lesson", "exercise", "points", "tries", "reason"]
    assert ["00", "00.5", "1", "2", f"'{reason}"] in lines
    assert ["00", "00", "-2.5", "1", "Half for what is late."] in lines
    markdown = (graded_class.folder / "grades" / "grades.md").read_text(encoding="utf-8")
    assert "| Bo Lee | 00 | -2.5 | Half for what is late. |" in markdown
    page = (graded_class.folder / "grades" / "feedback" / "Ann_Smith.html").read_text(encoding="utf-8")
    assert "00.5: 1 instead of 0. =1+1 &lt;script&gt;" in page
    assert "<script" not in page


def test_adjustment_without_roster_matches_learner_by_file_name(graded_class: GradedClass) -> None:
    adjustments = graded_class.folder / "mine.csv"
    adjustments.write_text("Name;Aufgabe;Punkte;Grund\nAnn Smith;00;4,5;mündlich\n", encoding="cp1252")
    assert graded_class.grade("--adjustments", str(adjustments)).exit_code == 0
    assert "0.5" not in graded_class.read_csv("grades.csv")[0]
    assert sum(float(row[3]) for row in graded_class.read_csv("grades.csv") if row[0] == "smithann") == 4.5
    assert (
        graded_class.grade("--adjustments", "none.csv").output == "aurora-lab: There is no file none.csv.\n"
    )


def test_file_without_header_is_rejected(graded_class: GradedClass) -> None:
    (graded_class.folder / "grades" / "adjustments.csv").write_text("Ann Smith,00,5,x\n")
    result = graded_class.grade()
    assert result.exit_code == 1
    assert "Add this one at the top: learner,exercise,points,reason" in result.output


def test_ambiguous_learner_name_gives_error_that_asks_for_id(tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text(f"{HEADER}Ann Smith,00,1,x\n2,00,1,x\n")
    roster = Roster(["Name", "ID"], [["Ann Smith", "1"], ["Ann Smith", "2"]])
    adjustments = read_adjustments(tmp_path / "a.csv", LearnerIndex([], roster), Assignments())
    assert [line.learner.row for line in adjustments.entries if line.learner] == [1]
    assert "Ann Smith may be Ann Smith (1) or Ann Smith (2). Use an id" in adjustments.errors[0]


def parse(tmp_path: Path, text: str) -> Adjustments:
    (tmp_path / "adjustments.csv").write_text(text, encoding="utf-8")
    learners = LearnerIndex([Submission("a", student="Ann Smith"), Submission("b", student="Anne Smyth")])
    exercises = {"05": dict.fromkeys(["05.1", "05.3", "05.10", "05.12"], 2)}
    with pytest.MonkeyPatch.context() as patch:
        patch_imports(
            patch, adjustments_module, max_points_by_exercise=lambda lesson: exercises.get(lesson, {})
        )
        return read_adjustments(tmp_path / "adjustments.csv", learners, Assignments())


@pytest.mark.parametrize(
    ("row", "fields"),
    [
        ("everybody,05.1,2, why ", {"lesson": "05", "exercise": "05.1", "points": 2, "reason": "why"}),
        ('all,"5,03","1,5"', {"lesson": "05", "exercise": "05.3", "points": 1.5}),
        ("all,5. MÄR 2026,1", {"lesson": "05", "exercise": "05.3", "points": 1}),
        ("all,5-Dec,1", {"lesson": "05", "exercise": "05.12", "points": 1}),
        ("all,lesson 5,0", {"lesson": "05", "points": 0}),
        ("all,All,0", {"fraction": 0}),
        ('all,05,"8,5 OF 10"', {"lesson": "05", "points": 8.5, "out_of": 10}),
        ("all,05.1,on time", {"lesson": "05"}),
        ("Late,05,80 %", {"lesson": "05", "is_for_late": True, "fraction": 0.8}),
        ("all,05,1,2 steps, both right,", {"lesson": "05", "points": 1, "reason": "2 steps, both right"}),
        ("all,99,earned", {"lesson": "99", "fraction": 1}),
        ("all,05.1,0,5,half right", "“0,5” may be one number or two cells"),
        ("all,05.1,0,5", "“0,5” may be"),
        ("all,05,8,5 of 10", "“8,5 of 10” may be"),
        ("all,05,3,0.5", "“3,0.5” may be"),
        ("late,,0,5%", "“0,5%” may be"),
        ("all,,00,on time", "“00” is not a number"),
        ("Smith, Ann,05,1", 'Put it in quotes: "Smith, Ann".'),
        ("all,5. mei,1", "may be a date"),
        ("all,1 and 05,1", "may be a date"),
        ("all,05 and 1,1", "may be a date"),
        ("all,,1", "names no exercise or lesson"),
        ("all,05", "is not a number"),
        ("Zed,05,1", "no learner is named Zed."),
    ],
)
def test_row_is_read_or_refused(tmp_path: Path, row: str, fields: dict | str) -> None:
    adjustments = parse(tmp_path, f"{HEADER}{row}\n")
    if isinstance(fields, str):
        (error,) = adjustments.errors
        assert fields in error.partition("line 2: ")[2]
    else:
        assert (adjustments.entries, adjustments.errors) == ([Adjustment(2, **fields)], [])


def test_columns_are_found_by_their_headers_and_two_are_required(tmp_path: Path) -> None:
    (entry,) = parse(tmp_path, "Punkte;Last name;First name;Aufgabe\n2;Smith;Ann;05\n").entries
    assert (entry.learner.name, entry.lesson, entry.points, entry.reason) == ("Ann Smith", "05", 2, "")
    assert parse(tmp_path, "learner,points\nall,50% of earned\n").entries == [Adjustment(2, fraction=0.5)]
    for header in ("learner,reason", "points,reason", "a,b"):
        with pytest.raises(TableError, match="no header"):
            parse(tmp_path, f"{header}\nall,1\n")


def test_row_for_a_learner_beats_one_for_a_lesson_which_beats_a_later_one(tmp_path: Path) -> None:
    rows = ["Ann Smith,,1%", "all,05,2%", "all,,3%", "all,,4%", "Anne Smyth,,5%"]
    adjustments = parse(tmp_path, HEADER + "\n".join(f"{row} of earned" for row in rows))
    ann = adjustments.entries[0].learner
    assert [entry.fraction for entry in adjustments.applying_to(ann, "05")] == [0.04, 0.02, 0.01]
    assert [entry.fraction for entry in adjustments.applying_to(ann, "06")] == [0.04, 0.01]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f"Bo Lee,00,1,x\n{HEADER}", "line 1: the row is above the header"),
        (f'sep=,\n{HEADER}Bo Lee,00,1,"x\nAnn Smith,00,1,y', "a quote in line 3 isn't closed"),
        ("learner,exercise,points\nBo Lee,00,1,x", "line 2: the row has more cells"),
        ("learner,task,points\nBo Lee,00.1,0", "line 2: the column “task” is unknown"),
        ("learner,exercise,points,bonus\nBo Lee,00,1,+1", "the column “bonus” is ignored"),
        (f"{HEADER}Dörte Müller,00,1,x", "the roster isn't UTF-8, so it was read as Windows-1252"),
    ],
)
def test_cell_that_cannot_be_used_is_reported(graded_class: GradedClass, text: str, message: str) -> None:
    (graded_class.folder / "grades" / "adjustments.csv").write_text(text, encoding="utf-8")
    (graded_class.folder / "roster.csv").write_text(f"{ROSTER}Dörte Müller,4714,\n", encoding="mac_roman")
    assert message in graded_class.grade("--roster", "roster.csv").output


def test_printed_line_for_late_work_halves_its_points(graded_class: GradedClass) -> None:
    graded_class.paste(graded_class.grade_with_roster(ROSTER)[1])
    assert [row[-1] for row in graded_class.grade_with_roster(ROSTER)[0][1:]] == ["3", "2.5", ""]
