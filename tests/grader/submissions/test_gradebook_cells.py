"""Tests which cells of a gradebook get which mark, given final grades. `test_gradebook.py` runs the command."""

import pytest

from aurora_lab.grader import counting
from aurora_lab.grader.report import Attempt
from aurora_lab.grader.submissions import gradebook
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments, Mark
from aurora_lab.grader.submissions.learners import Learner
from aurora_lab.grader.submissions.migration import INHERITED
from aurora_lab.grader.submissions.roster import read_roster
from aurora_lab.grader.submissions.scoring import FinalGrade, PointsChange
from support.fakes.script import patch_imports

HEADER = "Name,ID,HW\n"


@pytest.fixture(autouse=True)
def lessons(monkeypatch):
    patch_imports(monkeypatch, counting, max_points_by_exercise=lambda lesson: {f"{lesson}.1": 8})
    for module in (counting, gradebook):
        patch_imports(monkeypatch, module, extra_exercise_ids={"91": {"91.2"}, "92": set()}.get)


class Book:
    """Ann's grade in lesson 91, which goes to the column HW."""

    def __init__(self, folder):
        self.folder = folder
        self.assignments = Assignments()
        self.assignment = self.assignments.add("91")
        self.assignment.column = "HW"

    def write(self, text, points, *, name="Ann", row=0, lessons=("91",), **options):
        """Return the written gradebook. Without points, there is no grade."""
        (self.folder / "roster.csv").write_text(text)
        grades = [
            FinalGrade(
                Learner(name, (), row), Attempt("91", "", 8, {"91.1": points}), 2, attempt_points=[1, points]
            )
        ]
        roster = read_roster(self.folder / "roster.csv")
        path = self.folder / "gradebook.csv"
        grades *= points is not None
        self.notes = " ".join(
            gradebook.write_gradebook(
                path, roster, grades, self.assignments, lessons, adjustments=Adjustments(), **options
            )
        )
        return path.read_text(encoding="utf-8-sig")

    def enter(self, cell, points, **options):
        return self.write(f"{HEADER}Ann,7,{cell}\n", points, **options).splitlines()[1].removeprefix("Ann,7,")


@pytest.fixture
def book(tmp_path):
    return Book(tmp_path)


@pytest.mark.parametrize(
    ("cell", "overwrite", "written", "mark", "note"),
    [
        ("", False, "4", Mark("4", False, "7"), ""),
        ("-", False, "4", Mark("4", False, "7"), ""),
        ("Needs Grading", False, "4", Mark("4", False, "7"), ""),
        ("4.00", False, "4.00", Mark("4", False, "7"), ""),
        ("0", False, "0", Mark("0", True, "7"), gradebook.Note.ZERO),
        ("1.50", False, "1.50", Mark("1.5", True, "7"), gradebook.Note.KEPT),
        ("EX", False, "EX", Mark("EX", True, "7"), gradebook.Note.KEPT),
        ("EX", True, "4", Mark("4", False, "7"), gradebook.Note.CHANGED),
    ],
)
def test_somebody_elses_mark_is_kept(book, *, cell, overwrite, written, mark, note):
    assert (book.enter(cell, 4, overwrite=overwrite), book.assignment.marks) == (written, {"Ann": mark})
    assert book.notes.partition(": ")[0] == note


@pytest.mark.parametrize(
    ("runs", "written"),
    [
        ([("", 1), ("1", 2)], "2"),
        ([("", 1), ("", 2), ("1", 3)], "3"),
        ([("", 1), ("", 2), ("2", 2), ("1", 3)], "1"),
        ([("", 1), ("", 2), ("", 3), ("3", 3), ("2", 4)], "2"),
        ([("", 1), ("", 2), ("", 1), ("1", 1), ("2", 3)], "2"),
        ([("4", 4), ("4", 5)], "4"),
    ],
)
def test_own_mark_is_replaced_until_the_platform_has_had_a_newer_one(book, runs, written):
    assert [book.enter(*run) for run in runs][-1] == written


@pytest.mark.parametrize(("count", "written"), [(INHERITED, "10"), ("", "2.5")])
def test_in_a_folder_without_records_any_attempts_mark_may_be_the_graders(book, count, written):
    book.assignment.count = count
    book.assignment.maximum = 20
    assert book.enter("2.5", 4) == written
    assert book.enter("2.5", 4) == "2.5"


@pytest.mark.parametrize(
    ("roster", "written"),
    [
        ("Name,ID\nAnn,7,\nBo,8,\n", "Name,ID,,HW\nAnn,7,,2.5\nBo,8,,\n"),
        ("Name,ID,End-of-Line Indicator\nAnn,7,#\n", "Name,ID,HW,End-of-Line Indicator\nAnn,7,2.5,#\n"),
        ("Name,ID,Quiz,HW\nAnn,7\n", "Name,ID,Quiz,HW\nAnn,7,,2.5\n"),
        ("Name;ID;HW\nAnn;7;\n", "Name;ID;HW\nAnn;7;2,5\n"),
        ("Name;ID;HW;Quiz\nAnn;7;;1.5\n", "Name;ID;HW;Quiz\nAnn;7;2.5;1.5\n"),
        ('Name,ID,HW,Quiz\nAnn,7,,"1,5"\n', 'Name,ID,HW,Quiz\nAnn,7,"2,5","1,5"\n'),
        ("Name,ID,HW\nAnn,7,\nPoints Possible,,\n", "Name,ID,HW\nAnn,7,2.5\nPoints Possible,,8\n"),
        ("Name,ID,HW\nAnn,7,\nPoints Possible,,9\n", "Name,ID,HW\nAnn,7,2.5\nPoints Possible,,9\n"),
    ],
)
def test_mark_is_written_in_the_rosters_layout(book, roster, written):
    assert book.write(roster, 2.5) == written


@pytest.mark.parametrize(
    ("cell", "status", "written"),
    [("0", "Ungraded", "4"), ("0", "", "4"), ("0", "Graded", "0"), ("1", "", "1")],
)
def test_gradescopes_zero_is_no_mark_unless_it_was_graded(book, cell, status, written):
    book.assignment.column = "Total Score"
    text = book.write(f"Name,ID,Total Score,Max Points,Status\nAnn,7,{cell},8,{status}\n", 4)
    assert text.splitlines()[1].split(",")[2] == written


@pytest.mark.parametrize(("editable", "written"), [("Yes", "4"), ("No", "")])
def test_locked_mark_is_not_written(book, editable, written):
    book.assignment.column = "Grade"
    text = book.write(f"Identifier,Full name,Grade,Grade can be changed\nParticipant 7,Ann,,{editable}\n", 4)
    assert (text.splitlines()[1].split(",")[2], bool(book.assignment.marks)) == (written, bool(written))


def test_mark_that_the_teacher_has_put_back_in_another_assignment_is_kept(book):
    for cell, points in (("", 1), ("1", 2)):
        book.enter(cell, points)
    for cell in ("2", "1"):
        book.enter(cell, 2, lessons=["92"])
    assert book.assignment.marks == {"Ann": Mark("1", True, "7")}


@pytest.mark.parametrize(("cell", "is_reported"), [("4", True), ("3", False)])
def test_own_mark_without_a_grade_is_reported(book, cell, is_reported):
    book.enter("", 4)
    assert (book.enter(cell, None), "Ann" in book.notes, book.assignment.marks) == (cell, is_reported, {})


@pytest.mark.parametrize(
    ("header", "cell", "points", "mark", "is_outdated"),
    [
        ("HW", "4", 4, Mark("4", False, "7"), False),
        ("HW", "", 4, Mark("4", False, "7"), True),
        ("HW", "4", 5, Mark("4", False, "7"), True),
        ("HW", "5", 5, Mark("4", False, "7"), False),
        ("HW", "1", 4, Mark("1", True, "7"), False),
        ("Other", "1", 4, Mark("4", False, "7"), False),
        ("Other", "1", 5, Mark("4", False, "7"), True),
    ],
)
def test_another_assignments_mark_is_compared_but_not_written(
    book, *, header, cell, points, mark, is_outdated
):
    book.enter("", 4)
    roster = f"Name,ID,{header}\nAnna,7,{cell}\n"
    assert book.write(roster, points, name="Anna", lessons=["92"]) == roster
    assert (book.assignment.marks, "Anna" in book.notes) == ({"Anna": mark}, is_outdated)


@pytest.mark.parametrize(
    ("exercises", "changes", "expected"),
    [
        ({"91.1": 2}, [], ["student,lesson,exercise,points,tries", "'=Ann,91,91.1,2,3"]),
        (
            {"91.1": 2, "91.2": 0},
            [PointsChange("91.2", 1, "right"), PointsChange("91", 0.5, "bonus")],
            [
                "student,lesson,exercise,points,tries,reason,extra,counted",
                "'=Ann,91,91.1,2,3,,,yes",
                "'=Ann,91,91.2,1,3,right,yes,no",
                "'=Ann,91,91,0.5,3,bonus,,yes",
            ],
        ),
    ],
)
def test_grades_csv_has_only_the_columns_that_say_something(tmp_path, exercises, changes, expected):
    grade = FinalGrade(
        Learner("=Ann", ()), Attempt("91", "", 8, exercises), 3, changes=changes, counted=["91.1"]
    )
    gradebook.write_grades_csv(tmp_path / "grades.csv", [grade])
    assert (tmp_path / "grades.csv").read_text(encoding="utf-8-sig").splitlines() == expected
