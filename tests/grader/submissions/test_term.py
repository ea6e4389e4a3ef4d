"""Follows a term on each platform: three assignments in one report folder.

Lesson 00 has 6 points. Lesson 01's core is its exercises 1, 4 and 5. Lesson 05 has 11 points with its extras.
"""

import csv
import re
from collections.abc import Mapping
from dataclasses import dataclass
from io import StringIO
from pathlib import Path
from zipfile import ZipFile

import pytest

from support.grader.graded_class import GradedClass, scored_notebook, stub_grading
from support.grader.platforms import (
    ANN,
    BO,
    CY,
    DI,
    NAMES,
    PLATFORMS,
    Blackboard,
    Brightspace,
    Canvas,
    Moodle,
    Platform,
)

pytestmark = pytest.mark.extended


@dataclass
class Term:
    platform: Platform
    graded: GradedClass

    def submit(self, week: int, person: int, solved: Mapping[str, int]) -> None:
        note = f"{person} {week} {len(self.platform.uploads)}"
        files = {
            f"work-{lesson}.ipynb": scored_notebook(count, lesson, note) for lesson, count in solved.items()
        }
        self.platform.submit(week, person, files)

    def grade(self, week: int, marks: Mapping[int, str], *options: str, exit_code: int = 0) -> str:
        """Grade, check every cell, grade again without the options, and upload. `marks` are the cells that change."""
        files = self.platform.download(week)
        if options[:1] == ("--lesson",):  # the download is no longer at hand
            files = {}
        expected = self.platform.export(week)
        roster = StringIO()
        csv.writer(roster).writerows(expected)
        for person, mark in marks.items():
            expected[person - len(NAMES)][expected[0].index(self.platform.header(week))] = mark

        result = self.graded.grade_download(files, roster.getvalue(), *options)
        assert result.exit_code == exit_code, result.output
        assert self.graded.read_csv("gradebook.csv") == expected

        before = self.read_folder()
        again = self.graded.grade_download(files, roster.getvalue(), *(() if files else options))
        assert again.exit_code == exit_code, again.output
        assert self.read_folder() == before

        self.platform.marks |= {(week, person): f"{float(mark):.2f}" for person, mark in marks.items()}
        return result.output

    def assert_refused(self, week: int, message: str, *options: str) -> None:
        roster = StringIO()
        csv.writer(roster).writerows(self.platform.export(week))
        before = self.read_folder()
        result = self.graded.grade_download(self.platform.download(week), roster.getvalue(), *options)
        assert result.exit_code == 1
        assert message in result.output
        assert self.read_folder() == before

    def read_folder(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in (self.graded.folder / "grades").rglob("*.*")}

    def marks_in_feedback(self, person: int) -> list[str]:
        (page,) = (self.graded.folder / "grades" / "feedback").glob(f"*{NAMES[person].split()[0]}*")
        return re.findall(r"Your mark in the gradebook: (.*?)\.<", page.read_text(encoding="utf-8"))


@pytest.mark.parametrize("platform_type", PLATFORMS)
def test_every_cell_is_right_after_each_run_of_a_term(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, platform_type: type[Platform]
) -> None:
    stub_grading(monkeypatch)
    platform = platform_type()
    term = Term(platform, GradedClass(tmp_path))

    # Cy's upload also holds next week's untouched notebook.
    term.submit(0, ANN, {"00": 6})
    term.submit(0, BO, {"00": 3})
    term.submit(0, CY, {"00": 4, "01": 0})
    output = term.grade(0, {ANN: "20", BO: "10", CY: "13.33"}, *platform.options(0))
    assert re.search(r"Notebooks of another lesson, which give no mark: .*Young.* \(lesson 01\)\.", output)

    term.submit(0, BO, {"00": 5})
    term.grade(0, {BO: "16.67"})

    # Cy submits nothing, and Di last week's lesson.
    term.submit(1, ANN, {"01": 5})
    term.submit(1, BO, {"01": 4})
    term.submit(1, DI, {"00": 6})
    output = term.grade(1, {ANN: "20", BO: "13.33"}, *platform.options(1), exit_code=1)
    assert re.search(r"No submission for lesson 01: (Cy Young|Young, Cy)\.", output)
    assert "out of date" not in output

    # The instructor enters a mark for Bo, which a better resubmission doesn't replace.
    platform.marks[1, BO] = "15.00"
    term.submit(1, BO, {"01": 5})
    term.submit(1, DI, {"01": 1})
    output = term.grade(1, {DI: "6.67"})
    assert "has 15.00 in the gradebook but earned 20" in output

    # Cy appeals against the first mark, which the third assignment's run doesn't write.
    (tmp_path / "grades" / "adjustments.csv").write_text(f"learner,exercise,points\n{NAMES[CY]},00.5,1\n")
    for person, solved in ((ANN, 16), (BO, 7), (CY, 3)):
        term.submit(2, person, {"05": solved})
    options = (*platform.options(2), "--count", "all", "--attempt", "last")
    output = term.grade(2, {ANN: "20", BO: "8.75", CY: "3.75"}, *options)
    assert re.search(r"lesson 00 are missing or out of date for: (Cy Young|Young, Cy)\.", output)
    term.grade(0, {CY: "16.67"}, "--lesson", "00")

    term.submit(2, ANN, {"05": 9})
    output = term.grade(2, {ANN: "11.25"})
    assert "out of date" not in output
    assert "Not in the roster" not in output

    assert [term.marks_in_feedback(person) for person in (ANN, BO, CY, DI)] == [
        ["20 of 20", "20 of 20", "11.25 of 20"],
        ["16.67 of 20", "15 of 20, entered by your teacher", "8.75 of 20"],
        ["16.67 of 20", "3.75 of 20"],
        ["6.67 of 20"],
    ]
    if platform.feedback_zip:
        with ZipFile(tmp_path / "grades" / platform.feedback_zip) as archive:
            pages = b"".join(map(archive.read, archive.namelist())).decode()
        assert set(re.findall(r"<h2>Lesson (\d\d)", pages)) == {"05"}


@pytest.mark.parametrize("platform_type", [Canvas, Moodle, Blackboard, Brightspace])
def test_last_weeks_notebook_in_this_weeks_download_changes_no_mark(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, platform_type: type[Platform]
) -> None:
    stub_grading(monkeypatch)
    term = Term(platform_type(), GradedClass(tmp_path))
    names_assignment = platform_type is not Canvas
    term.submit(0, ANN, {"00": 6})
    term.submit(0, BO, {"00": 3})
    term.grade(0, {ANN: "20", BO: "10"}, *term.platform.options(0))

    term.submit(1, BO, {"00": 6})
    if names_assignment:
        term.assert_refused(1, "Which lesson is the assignment?")

    term.submit(1, ANN, {"01": 5})
    term.submit(1, CY, {"01": 5})
    term.assert_refused(1, "Most learners handed in another lesson than 00.", "--lesson", "00")

    term.grade(1, {ANN: "20", CY: "20"}, *term.platform.options(1), exit_code=1)
    if names_assignment:
        term.assert_refused(1, "is from the assignment for lesson 01, not lesson 00.", "--lesson", "00")
