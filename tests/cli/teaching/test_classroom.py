"""Tests the cells and highlights of `aurora-lab class`."""

from types import SimpleNamespace

import pytest

from aurora_lab.cli import context
from aurora_lab.cli.teaching import classroom
from aurora_lab.course.shift.record import ShiftRecord
from aurora_lab.workshop.progress import Attempts, LearnerStatus
from support import marks
from support.fakes.script import patch_everywhere, patch_imports
from support.grader.counting_lesson import write_course

pytestmark = marks.isolated_cli

ANN = LearnerStatus(
    "ann",
    {
        "93.1": Attempts(True, 1, "typo", "a"),
        "93.2": Attempts(False, 5, "typo", ""),
        "93.3": Attempts(False, 0, "", ""),
    },
    120,
)
BO = LearnerStatus(
    "bo",
    {"93.1": Attempts(False, 0, "", "c")},
    None,
    shift=ShiftRecord(7, 45, "", 5, [], income=[[9, 9], [0, 9]]),
)


@pytest.fixture
def folder(tmp_path, course):
    write_course(course.parent)
    for name in ("ann", "bo"):
        (tmp_path / "class" / name / "region").mkdir(parents=True)
    return tmp_path / "class"


@pytest.fixture
def show(run_cli, folder, monkeypatch):
    """Return the table that the command prints for these learners, and its rows of (text, style)."""

    def run(learners, *options):
        tables = []
        patch_imports(monkeypatch, classroom, read_class_status=lambda *key: {(folder, "93"): learners}[key])
        patch_everywhere(monkeypatch, context, make_console=lambda: SimpleNamespace(print=tables.append))
        run_cli("class", str(folder), *options)
        (table,) = tables
        rows = zip(*(column.cells for column in table.columns), strict=True)
        return table, [[(str(cell), getattr(cell, "style", "")) for cell in row] for row in rows]

    return run


def test_table_marks_each_exercise_and_highlights_who_is_stuck(show):
    table, rows = show([ANN, BO], "--lesson", "93")
    headers = ["learner", "93.1", "93.2", "93.3", "last active", "income by the minute"]
    assert (table.title, [column.header for column in table.columns]) == ("93 counting", headers)
    untried = ("·", "dim")
    assert rows == [
        [
            ("ann", "bold yellow"),
            ("✓", "green"),
            ("✗5 typo", "red"),
            untried,
            ("2 min ago", "yellow"),
            ("", ""),
        ],
        [("bo", ""), untried, untried, untried, ("not started", ""), ("█·", "")],
    ]
    assert len(show([ANN], "--lesson", "93")[0].columns) == 5


def test_chart_has_a_bar_for_each_option_and_each_other_letter(show, monkeypatch):
    patch_imports(monkeypatch, classroom, read_prediction=lambda *_: ("How many?", {"a": "One", "b": "Two"}))
    table, rows = show([ANN, ANN, BO], "--predictions", "93.1")
    assert (str(table.title), table.show_header) == ("Predictions for 93.1: How many?", False)
    assert [[text for text, _ in row] for row in rows] == [
        ["a", "One", "█" * 16, "2 of 3"],
        ["b", "Two", "", "0 of 3"],
        ["c", "", "█" * 8, "1 of 3"],
    ]


def test_chart_without_predictions_says_so(show):
    table, (row,) = show([ANN], "--predictions", "93.2")
    assert str(table.title) == "Predictions for 93.2"
    assert [text for text, _ in row] == ["", "Nobody has predicted anything yet.", "", ""]
