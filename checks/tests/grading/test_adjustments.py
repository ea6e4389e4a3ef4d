"""What a teacher changes by hand stays, with its reason, whatever is graded afterwards."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.grader.submissions.adjustments import read_adjustments
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.roster import Roster
from support.grader.graded_class import GradedClass

HEADER = "learner,exercise,points,reason\n"
ROSTER = "Name,ID,Email\nAnn Smith,4711,ann@x.org\nBo Lee,4712,bo@x.org\nCy Fox,4713,cy@x.org\n"


@pytest.fixture
def taught(tmp_path: Path) -> GradedClass:
    """Three points for Ann, and five for Bo, who was late."""
    found = GradedClass(tmp_path)
    found.submit("smithann_4711_815_00_start_here.ipynb", 3)
    found.submit("leebo_LATE_4712_816_00_start_here.ipynb", 5)
    return found


def adjusted(taught: GradedClass, lines: str) -> tuple[list[str], str]:
    """The three learners' points after some changes, and what was said."""
    (taught.folder / "grades" / "adjustments.csv").write_text(HEADER + lines, encoding="utf-8")
    book, said = taught.grade_with_roster(ROSTER)
    return [row[-1] for row in book[1:]], said


@pytest.mark.parametrize(
    ("lines", "points"),
    [
        ("", ["3", "5", ""]),
        ("Ann Smith,00.5,1,right too", ["4", "5", ""]),
        ("ann@x.org,00.1,0,copied", ["2", "5", ""]),
        ("4711,00,5.5,explained it", ["5.5", "5", ""]),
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
        ("Ann Smith,00,50%,with Bo\nAnn Smith,00.6,1,yes", ["2", "5", ""]),
        ("Ann Smith,00.5,1,a\nAnn Smith,00.5,0,b", ["3", "5", ""]),
        ("Ann Smith,0.5,1,as Excel has it", ["4", "5", ""]),
        ("Ann Smith,00. Mai,1,as Excel has it in German", ["4", "5", ""]),
        ("Ann Smith,00.05.2026,1,with a year", ["4", "5", ""]),
        ("Ann Smith,exercise 00.5 Ask,1,in words", ["4", "5", ""]),
        ("late,,50\N{NO-BREAK SPACE}%,as French spreadsheets have it", ["3", "2.5", ""]),
    ],
)
def test_changes_count(taught: GradedClass, lines: str, points: list[str]) -> None:
    found, said = adjusted(taught, lines)
    assert found == points
    assert "adjustments.csv, line" not in said
    assert ("Handed in late: Bo Lee." in said) == ("late," not in lines)


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ("Anne Smith,00,5,x", "line 2: nobody is called Anne Smith. Is it Ann Smith?"),
        (",00,5,x", "it names no learner"),
        ("Ann Smith,00.9,5,x", "lesson 00 has no exercise 00.9. It has 00.1, 00.2"),
        ("Ann Smith,77,5,x", "there is no lesson 77"),
        ("Ann Smith,first,5,x", "“first” names no exercise"),
        ("Ann Smith,00/05/2026,1,x", "“00/05/2026” may be a date, or several exercises. Write one, as"),
        ("Ann Smith,2026-05-00,1,x", "“2026-05-00” may be a date"),
        ("Ann Smith,00-mei,1,x", "“00-mei” may be a date"),
        ("Ann Smith,00.1 and 00.5,1,x", "“00.1 and 00.5” may be a date, or several"),
        ("Ann Smith,00,five,x", "“five” is neither a number"),
        ("Ann Smith,00,+1,x", "“+1” is neither a number"),
        ("Ann Smith,,5,x", "names no exercise or lesson"),
        ("late,00.1,50%,x", "only a whole lesson can be late. Write 00"),
        ("Ann Smith,9.1,1,x", "may be 09.1 or 09.10"),
    ],
)
def test_a_line_that_cannot_be_done_is_named_and_the_others_count(
    taught: GradedClass, line: str, why: str
) -> None:
    found, said = adjusted(taught, f"{line}\nBo Lee,00,6,yes")
    assert why in said
    assert found == ["3", "6", ""]
    assert taught.grade("--roster", "roster.csv").exit_code == 1


def test_more_points_than_there_are_count_and_are_named(taught: GradedClass) -> None:
    found, said = adjusted(taught, "Ann Smith,00,44,a slip\nBo Lee,00,6,all")
    assert found == ["44", "6", ""]
    assert "By adjustments.csv, Ann Smith has 44 of 6 points in lesson 00." in said


def test_a_change_stays_when_a_better_notebook_comes_and_tells_its_reason(taught: GradedClass) -> None:
    reason = '=1+1 <script>alert("x")</script>'
    adjusted(
        taught, f'Ann Smith,00.5,1,"{reason.replace(chr(34), chr(34) * 2)}"\nlate,,50%,Half for what is late.'
    )
    taught.submit("smithann_4711_917_00_start_here.ipynb", 4)
    book, _ = taught.grade_with_roster(ROSTER)
    assert [row[-1] for row in book[1:3]] == ["5", "2.5"]
    lines = [row[1:] for row in taught.read_csv("grades.csv")]
    assert lines[0] == ["lesson", "exercise", "points", "tries", "reason"]
    assert ["00", "00.5", "1", "2", f"'{reason}"] in lines
    assert ["00", "00", "-2.5", "1", "Half for what is late."] in lines
    told = (taught.folder / "grades" / "grades.md").read_text(encoding="utf-8")
    assert "| Bo Lee | 00 | -2.5 | Half for what is late. |" in told
    page = (taught.folder / "grades" / "feedback" / "Ann_Smith.html").read_text(encoding="utf-8")
    assert "00.5: 1 instead of 0. =1+1 &lt;script&gt;" in page
    assert "<script" not in page


def test_without_a_roster_names_of_the_files_do(taught: GradedClass) -> None:
    changes = taught.folder / "mine.csv"
    changes.write_text("Name;Aufgabe;Punkte;Grund\nAnn Smith;00;4,5;mündlich\n", encoding="cp1252")
    assert taught.grade("--adjustments", str(changes)).exit_code == 0
    assert "0.5" not in taught.read_csv("grades.csv")[0]
    assert sum(float(row[3]) for row in taught.read_csv("grades.csv") if row[0] == "smithann") == 4.5
    assert taught.grade("--adjustments", "none.csv").output == "aurora-lab: There is no file none.csv.\n"


def test_a_file_without_names_of_columns_is_refused(taught: GradedClass) -> None:
    (taught.folder / "grades" / "adjustments.csv").write_text("Ann Smith,00,5,x\n")
    done = taught.grade()
    assert done.exit_code == 1
    assert "Put this one above the others: learner,exercise,points,reason" in done.output


def test_an_ambiguous_learner_is_asked_for(tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text(f"{HEADER}Ann Smith,00,5,x\n2,00,5,x\n")
    roster = Roster(["Name", "ID"], [["Ann Smith", "1"], ["Ann Smith", "2"]])
    found = read_adjustments(tmp_path / "a.csv", LearnerIndex([], roster), lambda _lesson: {"00.1": 1})
    assert [line.learner.row for line in found.entries if line.learner] == [1]
    assert "Ann Smith may be Ann Smith (1) or Ann Smith (2). Write an id" in found.errors[0]
