"""Tests the rows of a workshop's attendance list."""

import csv
from dataclasses import replace
from datetime import datetime
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.places import CatalogEntry
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.shift.record import Outcome, ShiftRecord, save_shift
from aurora_lab.workshop.attendance import write_attendance

LESSONS = [
    CatalogEntry("01", "First", 0, ("01.1", "01.2", "01.3"), Path(), frozenset({"01.3"})),
    CatalogEntry("02", "Second", 0, ("02.1", "02.2"), Path()),
    CatalogEntry("03", "Third", 0, ("03.1",), Path()),
    CatalogEntry("04", "Fourth", 0, ("04.1",), Path()),
]
HANDLED = Outcome("old password", "loyalty", 1.0, 1.0, True, ["loyalty", "password"])
SHIFT = ShiftRecord(7, 45, "2027-01-02", 2, [HANDLED, replace(HANDLED, fixed=False)])
SIGNED_IN = ["", "0", "", "no", "", "", "", "", ""]


@pytest.fixture
def home(tmp_path) -> Home:
    (tmp_path / "=ann" / "region").mkdir(parents=True)
    return Home(tmp_path / "=ann" / "region")


def write_rows(home: Home, include_shift: bool = True) -> list[list[str]]:
    path = home.folder / "attendance.csv"
    write_attendance(path, {"=ann": home}, LESSONS, include_shift=include_shift)
    _, *rows = csv.reader(path.read_text(encoding="utf-8-sig").splitlines())
    assert {row[0] for row in rows} == {"'=ann"}
    return [row[1:] for row in rows]


def test_each_started_lesson_has_its_exercises_and_local_times(home):
    early, late = (datetime(2027, 1, 12, hour, 5).astimezone().isoformat() for hour in (9, 14))
    ProgressLog(home).path.write_text(f"01.1 passed {late}\n01.2 passed {early}\n02.1 passed yesterday\n")
    LessonRecord(home, "03").record_failure("03.1", "a-mistake")
    assert write_rows(home) == [
        ["01 First", "2", "2", "yes", "01.1 01.2", "2027-01-12 09:05", "2027-01-12 14:05", "0", ""],
        ["02 Second", "1", "2", "no", "02.1", "", "", "0", ""],
        ["03 Third", "0", "1", "no", "", "", "", "0", ""],
    ]


@pytest.mark.parametrize(
    ("shift", "row"),
    [
        (SHIFT, ["A night on call", "1", "2", "yes", *[""] * 5]),
        (
            replace(SHIFT, planned=3, again=["old password"]),
            ["A night on call (retry of missed incidents)", "1", "3", "no", *[""] * 5],
        ),
        (replace(SHIFT, outcomes=[]), SIGNED_IN),
    ],
)
def test_shift_has_a_row_once_its_first_incident_is_over(home, shift, row):
    save_shift(home, shift)
    assert (write_rows(home), write_rows(home, include_shift=False)) == ([row], [SIGNED_IN])
