"""Tests that the platform decides the order of attempts, and which are late."""

from datetime import datetime
from pathlib import Path

import pytest

from aurora_lab.grader.report import Attempt, Submission
from aurora_lab.grader.submissions import lateness
from aurora_lab.grader.submissions.attribution import ANONYMOUS
from aurora_lab.grader.submissions.discovery import SubmittedFile
from aurora_lab.grader.submissions.roster import CANVAS, MOODLE, Roster
from aurora_lab.grader.submissions.timestamps import parse_timestamp
from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

ROSTER = "Name,Username,Lesson 00\nAnn Smith,asmith,\n"
BRIGHTSPACE = "4711-815 - Ann Smith - {}/a.ipynb"
BLACKBOARD = "HW_asmith_attempt_2026-12-{}-09-00-00_a.ipynb"
ATTEMPTS = {
    "Blackboard": (BLACKBOARD.format("01"), BLACKBOARD.format("02")),
    "Brightspace": (BRIGHTSPACE.format("Nov 30, 2026 900 AM"), BRIGHTSPACE.format("Dec 2, 2026 1205 AM")),
    "Brightspace, without folders": (
        "4711-815 - Ann Smith - Dec 1, 2026 900 AM - a - b.ipynb",
        "4711-815 - Ann Smith - Dec 10, 2026 100 PM - a - b.ipynb",
    ),
    "Canvas": ("smithann_11_999_a.ipynb", "smithann_LATE_11_1000_a.ipynb"),
}


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GradedClass:
    stub_grading(monkeypatch)
    (tmp_path / "grades").mkdir()
    (tmp_path / "grades" / "adjustments.csv").write_text("learner,exercise,points\nlate,,50%\n")
    return GradedClass(tmp_path)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Dec 1, 2026 900 AM", "12-01 09:00"),
        ("Dec 1, 2026 1205 AM", "12-01 00:05"),
        ("Dec 1, 2026 1205 PM", "12-01 12:05"),
        ("13 September 2026 310\N{NARROW NO-BREAK SPACE}PM", "09-13 15:10"),
        ("1 mrt. 2026 2026", "03-01 20:26"),
        ("Tuesday, 1 December 2026, 6:00 PM", "12-01 18:00"),
        ("mardi 1 décembre 2026, 18:00", "12-01 18:00"),
        ("Dienstag, 3. März 2026, 08:15", "03-03 08:15"),
        ("2026-12-01-18-00-00", "12-01 18:00"),
        ("Feb 30, 2026 900 AM", None),
        ("1 грудня 2026 900", "12-01 09:00"),
        ("1 Mrz 2026 900", "03-01 09:00"),
        ("dimarts, 1 de desembre 2026, 18:00", "12-01 18:00"),
        ("terça-feira, 1 de dezembro de 2026 às 18:00", "12-01 18:00"),
        ("antradienis, 2026 gruodžio 1, 18:00", "12-01 18:00"),
        ("Salı, 1 Aralık 2026, 6:00 ÖS", "12-01 18:00"),  # noqa: RUF001
        ("Τρίτη, 1 Δεκεμβρίου 2026, 6:00 μμ", "12-01 18:00"),
        ("2026年 12月 1日(火曜日) 18:00", "12-01 18:00"),
        ("2026年12月1日 下午 600", "12-01 18:00"),
        ("화요일, 1 12월 2026, 6:00 오후", "12-01 18:00"),
        ("1 listopada 2026 900", None),  # November in Polish, October in Croatian
        ("01-12-2026 900", None),
        ("-", None),
    ],
)
def test_platforms_time_is_parsed(text: str, expected: str | None) -> None:
    assert parse_timestamp(text) == (expected and datetime.fromisoformat(f"2026-{expected}").astimezone())


@pytest.mark.extended
@pytest.mark.parametrize("platform", ATTEMPTS)
@pytest.mark.parametrize("order", [1, -1])
def test_last_attempt_is_the_platforms_last_in_whichever_order_they_are_graded(
    graded: GradedClass, platform: str, order: int
) -> None:
    (graded.folder / "grades" / "adjustments.csv").unlink()
    for name, solved in list(zip(ATTEMPTS[platform], (5, 2), strict=True))[::order]:
        graded.grade_download({name: scored_notebook(solved)}, ROSTER, "--attempt", "last")
    assert graded.read_marks("Lesson 00") == ["2"]


def test_file_that_is_submitted_again_is_the_last_attempt_and_still_on_time(graded: GradedClass) -> None:
    download = {
        BLACKBOARD.format(day): scored_notebook(solved) for day, solved in (("01", 4), ("02", 1), ("03", 4))
    }
    graded.grade_download(download, ROSTER, "--due", "2026-12-02T18:00")
    assert graded.read_marks("Lesson 00") == ["4"]
    graded.grade_download(download, ROSTER, "--attempt", "last")
    assert graded.read_marks("Lesson 00") == ["2"]


@pytest.mark.parametrize("solved", [(4, 0), (0, 4)])
def test_best_file_of_the_last_submission_counts(graded: GradedClass, solved: tuple[int, int]) -> None:
    download = {
        f"{BLACKBOARD.format('02')}.{n}.ipynb": scored_notebook(count) for n, count in enumerate(solved)
    }
    graded.grade_download(
        {BLACKBOARD.format("01"): scored_notebook(6), **download}, ROSTER, "--attempt", "last"
    )
    assert graded.read_marks("Lesson 00") == ["4"]


@pytest.mark.parametrize("platform", ["Blackboard", "Brightspace"])
def test_deadline_is_remembered_and_can_be_moved(graded: GradedClass, platform: str) -> None:
    early, late = ATTEMPTS[platform]
    result = graded.grade_download({early: scored_notebook(1)}, ROSTER, "--due", "2026-12-01T18:00")
    assert (result.exit_code, graded.read_marks("Lesson 00")) == (0, ["1"])
    graded.grade_download({late: scored_notebook(6)}, ROSTER)
    assert graded.read_marks("Lesson 00") == ["3"]
    graded.grade_download({early: scored_notebook(1)}, ROSTER, "--due", "2026-12-24T18:00")
    assert graded.read_marks("Lesson 00") == ["6"]


def test_time_that_cannot_be_read_is_reported(graded: GradedClass) -> None:
    output = graded.grade_download({BRIGHTSPACE.format("01-12-2026 900"): scored_notebook(1)}, ROSTER).output
    assert "The time in these names can't be read, so attempts may be out of order" in output


def test_moodles_worksheet_describes_only_the_latest_attempt(graded: GradedClass) -> None:
    def grade(solved: int, status: str, day: int, *options: str) -> list[str]:
        header = "Identifier,Full name,Status,Grade,Last modified (submission)"
        worksheet = f'{header}\nParticipant 7,Ann,{status},,"{day} December 2026, 9:00 AM"\n'
        graded.grade_download(
            {"Ann_7_assignsubmission_file/a.ipynb": scored_notebook(solved)}, worksheet, *options
        )
        return graded.read_marks("Grade")

    late = "Submitted - 1 day late"
    assert grade(4, "Submitted", 1) == ["4"]
    assert grade(6, late, 3) == ["4"]
    assert grade(4, late, 3) == ["4"]  # the first download again, with the new worksheet
    assert grade(4, late, 3, "--attempt", "last") == ["3"]


@pytest.mark.parametrize(
    "path",
    [
        "Ann Smith_7_assignsubmission_file/{name}",
        "smithann_11_90{number}_{name}",
        "HW/Abgaben/Smith_Ann_asmith_60/{name}",
        "HW/Smith, Ann(asmith)/Submission attachment(s)/{name}",
    ],
)
def test_untouched_copy_in_the_last_submission_does_not_replace_the_work(
    graded: GradedClass, path: str
) -> None:
    graded.grade_download({path.format(number=0, name="first.ipynb"): scored_notebook(6)}, ROSTER)
    download = {
        path.format(number=1, name="work.ipynb"): scored_notebook(4),
        path.format(number=2, name="work.new.ipynb"): scored_notebook(0),
    }
    graded.grade_download(download, ROSTER, "--attempt", "last")
    assert graded.read_marks("Lesson 00") == ["4"]
    graded.grade_download({}, ROSTER, "--lesson", "00")
    assert graded.read_marks("Lesson 00") == ["4"]


def test_deadline_can_be_set_without_the_download(graded: GradedClass) -> None:
    graded.grade_download({BLACKBOARD.format("02"): scored_notebook(6)}, ROSTER)
    for due, mark in (("2026-12-01T18:00", "3"), ("2026-12-03T18:00", "6")):
        graded.grade_download({}, ROSTER, "--lesson", "00", "--due", due)
        assert graded.read_marks("Lesson 00") == [mark]


def test_extension_on_moodle_applies_without_the_download(graded: GradedClass) -> None:
    def grade(solved: int, status: str, day: int) -> list[str]:
        header = "Identifier,Full name,Status,Grade,Last modified (submission)"
        worksheet = f'{header}\nParticipant 7,Ann,{status},,"{day} December 2026, 9:00 AM"\n'
        files = {"Ann_7_assignsubmission_file/a.ipynb": scored_notebook(solved)} if solved else {}
        graded.grade_download(files, worksheet, "--lesson", "00")
        return graded.read_marks("Grade")

    grade(6, "Submitted - 1 day late", 3)
    assert grade(4, "Submitted - 2 days late", 4) == ["3"]
    assert grade(0, "Submitted", 1) == ["3"]  # a worksheet from before both attempts
    assert grade(0, "Submitted", 4) == ["6"]
    assert (
        "--due applies to none"
        in graded.grade(
            "--roster", "roster.csv", "--lesson", "00", "--due", "2026-12-01T18:00", paths=[]
        ).output
    )


def at(day: int, fraction: str = "") -> str:
    return f"2026-12-{day:02}T09:00:00{fraction}+00:00"


def gradescope_status(late: str, day: int = 0) -> lateness.RosterStatus:
    header = ["Name", "HW", "HW - Lateness (H:M:S)", "HW - Submission Time"]
    return lateness.read_roster_status(Roster(header, [["Ann", "", late, at(day) if day else ""]]), 0, 1)


@pytest.mark.parametrize(
    ("submitted", "was_late", "status", "due", "is_late"),
    [
        (at(2), False, lateness.RosterStatus(), at(2), False),
        (at(2), False, lateness.RosterStatus(), at(1), True),
        (at(2), True, lateness.RosterStatus(), "", True),
        ("", True, lateness.RosterStatus(), at(9), True),
        (at(2), False, gradescope_status("", 2), at(1), True),
        (at(2), True, gradescope_status("00:00:00", 2), at(1), False),
        (at(2), True, gradescope_status("12:00:00 am", 2), "", False),
        (at(2), False, gradescope_status("12:00:00", 2), at(9), True),
        (at(2, ".5"), False, gradescope_status("00:00:01", 2), "", True),
        (at(2), False, gradescope_status("00:00:01", 3), "", False),
        (at(2), True, gradescope_status("00:00:01", 3), "", True),
        (at(2), True, gradescope_status("00:00:00", 1), "", True),
        (at(2), False, gradescope_status("00:00:01"), "", False),
    ],
)
def test_roster_decides_on_the_attempt_that_it_describes_and_otherwise_the_deadline(
    submitted, was_late, status, due, is_late
) -> None:
    earlier = Attempt("00", "", 0, {}, submitted=submitted, late=was_late)
    submission = Submission("a", submitted=submitted, late=was_late, earlier=[earlier])
    updated = lateness.update_lateness(submission, status, due)
    assert (updated.late, updated.earlier[0].late) == (is_late, is_late)


@pytest.mark.parametrize(
    ("stored", "status", "submitted", "is_late"),
    [
        ([], gradescope_status("1:00:00", 3), at(3), True),
        ([], gradescope_status("", 3), at(3), True),
        ([], gradescope_status("0:00:00", 3), at(3), False),
        ([], gradescope_status("1:00:00"), "", True),
        ([(1, "this", False)], gradescope_status("1:00:00", 3), at(3), True),
        ([(1, "this", False), (3, "this", True)], gradescope_status("1:00:00", 3), at(3), True),
        ([(1, "this", False), (2, "other", False)], gradescope_status("1:00:00", 3), at(3), True),
        (
            [(1, "old", True), (2, "this", False), (3, "other", True)],
            gradescope_status("1:00:00", 3),
            at(2),
            False,
        ),
        ([(2, "this", True), (3, "other", True)], gradescope_status("1:00:00", 3), at(2), True),
        ([(2, "this", True), (3, "other", True)], gradescope_status("0:00:00", 3), at(2), False),
        ([(2, "this", False), (3, "other", True)], gradescope_status("", 3), at(2), True),
        ([(3, "this", False), (3, "other", True)], gradescope_status("1:00:00", 3), at(3), True),
    ],
)
def test_file_gets_the_rosters_time_unless_another_file_was_submitted_then(
    stored, status, submitted, is_late
) -> None:
    attempts = [Attempt("00", "", 0, {}, content, late, submitted=at(day)) for day, content, late in stored]
    file = SubmittedFile("a.ipynb", Path("a.ipynb"), "a.ipynb")
    result = lateness.set_time_and_lateness(Submission("a", content="this"), file, status, at(1), attempts)
    time = result.submitted and datetime.fromisoformat(result.submitted)
    assert (time, result.late) == (submitted and datetime.fromisoformat(submitted), is_late)


@pytest.mark.parametrize(
    ("platform", "names", "sequences", "is_one_upload"),
    [
        (CANVAS, ("hw.zip/a/1", "hw.zip/b/2"), (1, 2), True),
        (ANONYMOUS, ("hw.zip/1", "hw.zip/2"), (1, 2), True),
        (CANVAS, ("hw.zip/1", "other.zip/2"), (1, 2), False),
        (CANVAS, ("hw.zip/a.zip/1", "hw.zip/2"), (1, 2), True),
        (CANVAS, ("hw/1", "hw/2"), (1, 2), False),
        (lateness.BRIGHTSPACE, ("hw.zip/a/1", "hw.zip/b/2"), (0, 0), False),
        (lateness.BRIGHTSPACE, ("hw.zip/a/1", "hw.zip/a/2"), (0, 0), True),
        (MOODLE, ("hw.zip/a/1", "hw.zip/b/2"), (0, 0), True),
        (MOODLE, ("hw/1", "hw/2"), (0, 0), True),
        ("", ("hw/1", "hw/2"), (0, 0), False),
    ],
)
def test_files_that_were_submitted_together_form_one_upload(
    platform, names, sequences, is_one_upload
) -> None:
    first, second = lateness.group_uploads(
        [
            Submission(name, platform=platform, sequence=sequence, content=name)
            for name, sequence in zip(names, sequences, strict=True)
        ]
    )
    assert (first.upload == second.upload != "") == is_one_upload
