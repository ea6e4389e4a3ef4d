"""Lesson 07's night begins with six readers, and 07.7 only once the low alarm has been turned down."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.places import find_places
from aurora_lab.course.standalone_exercise import build_standalone_exercise

PLACES = find_places()


def activity(side: str, code: str = "", status: str = "Successful") -> dict[str, Any]:
    cause = (
        f"monitor alarm TargetTracking-cluster:rail-Alarm{side}-1 in state ALARM triggered policy connections"
    )
    return {"Cause": cause, "StatusCode": status} | ({"NotScaledReasons": [{"Code": code}]} if code else {})


@pytest.mark.parametrize(
    "earlier",
    [activity("High", "AlreadyAtDesiredCapacity"), activity("High", "AlreadyAtMaxCapacity"), activity("Low")],
    ids=["enough for the rush", "at the maximum", "a removal"],
)
def test_the_night_waits_for_its_own_reason(earlier: dict[str, Any]) -> None:
    cells = build_standalone_exercise(PLACES, "07.7", str).notebook.cells
    (wait,) = (cell.source for cell in cells if cell.cell_type == "code" and "time.sleep" in cell.source)
    log, held = [earlier, activity("High")], activity("Low", "AlreadyAtMinCapacity", "Failed")

    def activities(**more: bool) -> list[dict[str, Any]]:
        return [item for item in log if more or "NotScaledReasons" not in item]

    exec(wait, {"activities": activities, "time": SimpleNamespace(sleep=lambda _: log.insert(0, held))})
    assert log[:2] == [held, earlier]


def test_the_night_alone_comes_after_the_rush() -> None:
    assert "watch(6)" in build_standalone_exercise(PLACES, "07.7", str).setup


def test_the_second_policy_alone_does_without_the_rush() -> None:
    assert "watch(6)" not in build_standalone_exercise(PLACES, "07.8", str).setup
