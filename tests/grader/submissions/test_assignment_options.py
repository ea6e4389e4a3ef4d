"""Tests that each option of `grade` reaches the right assignments, and is stored."""

import json
from datetime import UTC, datetime

import pytest

from aurora_lab.grader import counting
from aurora_lab.grader.submissions.assignments import (
    THIS_RUN,
    Assignment,
    AssignmentError,
    AssignmentOptions,
    Assignments,
    Mark,
)
from support.fakes.script import patch_imports

DUE = datetime(2026, 12, 1, 18, tzinfo=UTC)


@pytest.fixture(autouse=True)
def lessons(monkeypatch):
    """Each lesson has two core exercises and an optional one, except for 93, which has no optional one."""
    patch_imports(
        monkeypatch, counting, max_points_by_exercise=lambda lesson: {f"{lesson}.{n}": 1 for n in "123"}
    )
    patch_imports(monkeypatch, counting, extra_exercise_ids=lambda _lesson: {"91.3", "92.3"})


def apply(folder, lessons, /, **options):
    assignments = Assignments(folder)
    assignments.apply_options(lessons, AssignmentOptions(**options))
    assignments.save()
    return Assignments(folder)


def test_options_last_until_another_run_changes_them(tmp_path):
    folder = tmp_path / "reports/term"
    assert (list(apply(folder, ["91"])), folder.exists()) == ([], False)
    apply(folder, ["92"], count="all", attempt="last", due=DUE, maxima={THIS_RUN: 20})
    stored = apply(folder, ["91", "92"], count="91.3", maxima={"91": 10}, lessons={"93"})
    assert list(stored) == [
        Assignment("91", "91.3", ["91.3"], out_of=10),
        Assignment(
            "92", "all", ["92.1", "92.2", "92.3"], out_of=20, attempt="last", due=DUE.astimezone().isoformat()
        ),
        Assignment("93", "", ["93.1", "93.2", "93.3"]),
    ]
    assert ("91" in stored, "94" in stored) == (True, False)
    stored.get("91").marks = {"Ann": Mark("1", True, "7")}
    stored.save()
    assert list(Assignments(folder)) == list(stored)


@pytest.mark.parametrize(
    "options", [{"columns": {THIS_RUN: "HW"}}, {"maxima": {THIS_RUN: 10}}, {"count": "core,93.1"}], ids=str
)
def test_option_without_a_clear_lesson_is_refused(tmp_path, options):
    with pytest.raises(AssignmentError, match=r"lessons? 9"):
        apply(tmp_path, ["91", "92"], **options)


def test_migrated_folder_counts_everything_until_the_core_is_chosen(tmp_path):
    (tmp_path / "maxima.json").write_text('{"92": 20}')
    Assignments(tmp_path, ["91"]).save()
    stored = apply(tmp_path, ["91"])
    assert [(each.lesson, len(each.counted), each.out_of) for each in stored] == [
        ("91", 3, None),
        ("92", 3, 20),
    ]
    stored = apply(tmp_path, ["91"], count="core")
    assert [stored.get(lesson).count for lesson in ("91", "92", "93")] == ["core", "inherited", ""]


@pytest.mark.parametrize(
    "content", ["{", "[]", "{}", json.dumps({"version": 3, "default_count": "", "assignments": []})]
)
def test_unreadable_or_newer_file_is_refused(tmp_path, content):
    (tmp_path / "assignments.json").write_text(content)
    with pytest.raises(AssignmentError, match=r"assignments\.json"):
        Assignments(tmp_path)


@pytest.mark.parametrize(
    ("count", "core", "counted"),
    [("", ["91.1"], "1"), ("core,91.3", ["91.1"], "13"), ("91.2", ["91.1"], "2"), ("core,91.3", [], "123")],
)
def test_core_means_that_of_the_notebooks_edition(count, core, counted):
    assignment = Assignment("91")
    assignment.set_count(count)
    assert assignment.counted_in(core) == [f"91.{number}" for number in counted]


@pytest.mark.parametrize(
    ("maximum", "of", "value", "shown"),
    [(20, 3, 6.67, "6.67 of 20"), (None, 3, 1, "1"), (20, 0, 1, "1 of 20")],
)
def test_points_are_scaled_to_the_columns_maximum(maximum, of, value, shown):
    assignment = Assignment("91", maximum=maximum)
    assert assignment.scale(1, of) == value
    assert [assignment.format_mark(Mark(text)) for text in (str(value), "EX")] == [shown, "EX"]


@pytest.mark.parametrize(
    ("lesson", "options", "parts"),
    [
        ("93", {}, []),
        ("93", {"count": "all"}, ["Every exercise counts."]),
        ("91", {"count": "inherited"}, ["earlier release"]),
        ("91", {}, ["The core counts: 91.1, 91.2."]),
        (
            "91",
            {"count": "91.3", "attempt": "last", "due": DUE},
            ["count: 91.3.", "last attempt", "due 2026-12-0"],
        ),
    ],
)
def test_description_says_what_was_chosen(lesson, options, parts):
    assignments = Assignments()
    assignments.apply_options([lesson], AssignmentOptions(**options))
    text = assignments.get(lesson).describe()
    assert ([part for part in parts if part not in text], bool(text)) == ([], bool(parts))
