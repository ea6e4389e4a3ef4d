"""Tests the setup of lesson 07's standalone exercises 07.7 and 07.8."""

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
    ids=["already at desired capacity", "already at maximum capacity", "earlier scale-in"],
)
def test_scale_in_wait_ignores_earlier_scaling_activities(earlier: dict[str, Any]) -> None:
    cells = build_standalone_exercise(PLACES, "07.7", str).notebook.cells
    (wait,) = (cell.source for cell in cells if cell.cell_type == "code" and "time.sleep" in cell.source)
    log, declined = [earlier, activity("High")], activity("Low", "AlreadyAtMinCapacity", "Failed")

    def activities(**options: bool) -> list[dict[str, Any]]:
        return [item for item in log if options or "NotScaledReasons" not in item]

    exec(wait, {"activities": activities, "time": SimpleNamespace(sleep=lambda _: log.insert(0, declined))})
    assert log[:2] == [declined, earlier]


def test_standalone_scale_in_exercise_sets_up_six_readers() -> None:
    assert "watch(6)" in build_standalone_exercise(PLACES, "07.7", str).setup


def test_standalone_second_policy_exercise_skips_scale_out() -> None:
    assert "watch(6)" not in build_standalone_exercise(PLACES, "07.8", str).setup
