"""Tests which exercises an instructor's `--count` stands for, in a made-up lesson."""

import pytest

from aurora_lab.grader import counting
from support.fakes.script import patch_imports

POINTS = {"07.1": 1, "07.2": 2, "07.3": 4}


@pytest.fixture(autouse=True)
def lesson(monkeypatch):
    patch_imports(
        monkeypatch, counting, max_points_by_exercise=lambda number: POINTS if number == "07" else {}
    )
    patch_imports(monkeypatch, counting, extra_exercise_ids={"07": {"07.3"}}.get)


@pytest.mark.parametrize(
    ("text", "counted"),
    [("core", "12"), ("ALL", "123"), ("7.3; Core", "123"), ("07.3 7.1", "13")],
)
def test_count_stands_for_these_exercises(text, counted):
    assert counting.resolve_count(counting.parse_count(text), "07") == [f"07.{number}" for number in counted]


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("", "“” is not"),
        ("core,7", "“7” is not"),
        ("7.4", r"no exercise 07.4. .* 07.1, 07.2, 07.3.$"),
        ("8.1", "08.1.$"),
    ],
)
def test_invalid_count_is_refused_with_its_reason(text, reason):
    with pytest.raises(ValueError, match=reason):
        counting.parse_count(text)


@pytest.mark.parametrize(
    ("counted", "points", "breakdown"),
    [
        ([], 1, " (optional: 2.5 of 4)"),
        (["07.3"], 2.5, " (not counted: 1 of 3)"),
        (list(POINTS), 3.5, " (core: 1 of 3, optional: 2.5 of 4)"),
    ],
)
def test_points_that_do_not_count_stand_beside_the_mark(counted, points, breakdown):
    earned = {"07.1": 1, "07.3": 2.5}
    assert counting.sum_counted(earned, counted) == points
    assert counting.format_breakdown(earned, POINTS, counted) == breakdown
    assert counting.format_breakdown(earned, {"07.1": 1}, []) == ""
