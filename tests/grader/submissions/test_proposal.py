"""Tests of which lesson a download is taken for, and of notebooks of other lessons."""

import json
from collections.abc import Mapping
from pathlib import Path

import pytest

from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

pytestmark = pytest.mark.extended

NAMES = ("ann", "bo", "cy", "di")
ROSTER = "Name,Lesson 00,Lesson 01\n" + "".join(f"{name},,\n" for name in NAMES)
QUESTION = "Which lesson is the assignment?"


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GradedClass:
    stub_grading(monkeypatch)
    return GradedClass(tmp_path)


def files(**lessons: str) -> dict[str, str]:
    """Return a notebook with one point for each learner and lesson."""
    return {
        f"{name}/{lesson}.ipynb": scored_notebook(1, lesson, name)
        for name, numbers in lessons.items()
        for lesson in numbers.split()
    }


def moodle(week: int, lessons: Mapping[str, str]) -> tuple[dict[str, str], str]:
    numbers = {name: 10 * week + number for number, name in enumerate(NAMES)}
    download = {
        f"{name}_{numbers[name]}_assignsubmission_file/work.ipynb": scored_notebook(1, lesson, name)
        for name, lesson in lessons.items()
    }
    rows = "".join(f"Participant {number},{name},\n" for name, number in numbers.items())
    return download, f"Identifier,Full name,Grade\n{rows}"


def cells(graded: GradedClass) -> list[str]:
    """Return the columns of both lessons, with a dot for an empty cell."""
    return ["".join(mark or "." for mark in graded.read_marks(f"Lesson {lesson}")) for lesson in ("00", "01")]


@pytest.mark.parametrize(
    ("download", "options", "expected"),
    [
        (files(ann="00", bo="00 01"), [], ["11..", "...."]),
        (files(ann="00", bo="00", cy="01"), [], ["11..", "...."]),
        (files(ann="00 01", bo="00 01"), ["--lesson", "1"], ["....", "11.."]),
        (files(ann="00 01", bo="00 01"), ["--column", "01=Lesson 01"], ["....", "11.."]),
        (files(ann="00 01", bo="00 01"), ["--count", "01.1"], ["....", "11.."]),
        (files(ann="00", bo="01"), ["--out-of", "00=6"], ["1...", "...."]),
        (files(ann="00 01", bo="00 01"), ["--lesson", "00,01"], ["11..", "11.."]),
    ],
)
def test_only_the_assignments_column_is_written_and_the_choice_is_remembered(
    graded: GradedClass, download: dict[str, str], options: list[str], expected: list[str]
) -> None:
    for arguments in (options, []):
        graded.grade_download(download, ROSTER, *arguments)
        assert cells(graded) == expected


@pytest.mark.parametrize(
    ("download", "options", "message"),
    [
        (
            files(ann="00", bo="01"),
            [],
            f"{QUESTION} These files hold lesson 00 from 1 learner, lesson 01 from 1",
        ),
        (files(ann="00 01", bo="00 01"), [], QUESTION),
        (files(ann="01"), ["--column", "00=Lesson 00"], QUESTION),
        (files(ann="01", bo="01"), ["--lesson", "00"], "No notebook is of lesson 00."),
        (files(ann="01"), ["--lesson", "77"], "there is no lesson 77"),
    ],
)
def test_unclear_assignment_is_asked_for_before_anything_is_written(
    graded: GradedClass, download: dict[str, str], options: list[str], message: str
) -> None:
    result = graded.grade_download(download, ROSTER, *options)
    assert result.exit_code == 1
    assert message in result.output
    assert not (graded.folder / "grades").exists()


@pytest.mark.parametrize("was_graded_without_roster", [False, True])
def test_stray_notebook_is_reported_and_is_no_attempt_at_a_later_assignment(
    graded: GradedClass, was_graded_without_roster: bool
) -> None:
    first = files(ann="00", bo="00", cy="00 01")
    if was_graded_without_roster:
        assert (
            "Each notebook is graded as its own lesson" in graded.grade(paths=[graded.download(first)]).output
        )
    result = graded.grade_download(first, ROSTER)
    assert result.exit_code == 0
    assert "Notebooks of another lesson, which give no mark: cy (lesson 01)." in result.output
    assert "It contains lesson 01, but the assignment is lesson 00." in graded.read_report("feedback/cy.html")
    (stray,) = (item for item in json.loads(graded.read_report("grades.json")) if item["mismatch"])
    assert (stray["counted"], stray["points"]) == ({"points": 0, "of": 0}, int(was_graded_without_roster))
    graded.grade(paths=["download.zip"])
    output = graded.grade_download(files(ann="01", bo="01"), ROSTER).output
    assert cells(graded) == ["....", "11.."]
    assert "No submission for lesson 01: cy, di." in output


def test_last_weeks_command_is_refused_for_this_weeks_download(graded: GradedClass) -> None:
    graded.grade_download(files(ann="00", bo="00"), ROSTER, "--lesson", "00")
    second = files(ann="01", bo="01")
    assert "No notebook is of lesson 00." in graded.grade_download(second, ROSTER, "--lesson", "00").output
    graded.grade_download(second, ROSTER)
    assert cells(graded) == ["....", "11.."]


def test_lone_file_starts_no_assignment_but_joins_one(graded: GradedClass) -> None:
    graded.grade_download(files(ann="00", bo="00", cy="00"), ROSTER)
    assert QUESTION in graded.grade_download(files(di="01"), ROSTER).output
    graded.grade_download(files(di="00"), ROSTER)
    assert cells(graded) == ["1111", "...."]


def test_wrong_file_graded_separately_does_not_take_moodles_grade_column(graded: GradedClass) -> None:
    graded.grade_download(*moodle(1, dict.fromkeys(NAMES, "00")))
    graded.grade_download(*moodle(2, dict.fromkeys(NAMES[:3], "01")))
    for wrong in ("00", "05"):
        assert QUESTION in graded.grade_download(*moodle(2, {"di": wrong})).output
    assert graded.grade_download(*moodle(2, {"di": "00"}), "--lesson", "01").exit_code == 1
    assert graded.read_csv("gradebook.csv")[0] == ["Identifier", "Full name", "Grade"]
    assert graded.read_marks("Grade") == ["1", "1", "1", ""]
    assert graded.grade_download(*moodle(2, {"di": "01"})).exit_code == 0
    assert graded.read_marks("Grade") == ["1", "1", "1", "1"]


def test_lessons_of_two_moodle_assignments_are_not_added_up(graded: GradedClass) -> None:
    graded.grade_download(*moodle(1, dict.fromkeys(NAMES, "00")))
    graded.grade_download(*moodle(2, dict.fromkeys(NAMES, "01")))
    result = graded.grade_download({}, moodle(2, {})[1], "--lesson", "00,01")
    assert "is from the assignment for lesson 01, not lesson 00." in result.output


def test_worksheet_of_another_assignment_is_refused(graded: GradedClass) -> None:
    _, worksheet = moodle(1, {})
    download, _ = moodle(2, dict.fromkeys(NAMES, "01"))
    result = graded.grade_download(download, worksheet)
    assert result.exit_code == 1
    assert "Check that it is the grading worksheet of this assignment." in result.output


def test_folder_that_grows_over_the_term_keeps_its_assignments(graded: GradedClass) -> None:
    graded.grade_download(files(ann="00", bo="00", cy="00 01"), ROSTER)
    grown = files(ann="00 01", bo="00 01", cy="00 01", di="00 01")
    graded.grade_download(grown, ROSTER)
    assert cells(graded) == ["1111", "1111"]
    graded.grade_download(grown, ROSTER, "--lesson", "01")
    assert cells(graded) == ["....", "1111"]
    graded.grade_download({}, ROSTER, "--lesson", "00")
    assert cells(graded) == ["1111", "...."]


def test_last_weeks_notebook_in_this_weeks_upload_leaves_last_weeks_feedback(graded: GradedClass) -> None:
    graded.grade_download(files(ann="00"), ROSTER)
    second = graded.download(files(ann="00 01"), "second.zip")
    graded.grade("--roster", "roster.csv", "--lesson", "01", paths=[second])
    assert "00.1 A title: 1 of 1" in graded.read_report("feedback/ann.html")


def test_notebooks_are_needed_unless_a_stored_assignment_is_named(graded: GradedClass) -> None:
    result = graded.grade("--lesson", "00", paths=[])
    assert result.exit_code != 0
    assert "Name the NOTEBOOKS" in result.output
    graded.grade_download(files(ann="00"), ROSTER)
    result = graded.grade("--lesson", "00", "--results-for", "gradescope", paths=[])
    assert "need the NOTEBOOKS, too" in result.output
    assert not (graded.folder / "results.json").exists()
