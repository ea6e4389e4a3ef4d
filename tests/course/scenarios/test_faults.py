"""Tests which faults `lab.fault` accepts, and what it remembers of them."""

import pytest

from aurora_lab.course.places import CourseError
from aurora_lab.course.scenarios import faults, global_database


@pytest.mark.parametrize(
    ("kind", "action", "waits"), [("region", "kill", True), ("region", "undo", False), ("az", "kill", False)]
)
def test_only_a_region_outage_waits_for_switchovers(fakes, *, kind, action, waits):
    request = fakes.lab.answers["fault"] = {"kind": kind, "name": "west", "action": action, "cluster": "shop"}
    fakes.patch(faults, "injected_faults", [])
    fakes.patch_everywhere(global_database, wait_for_global_switchovers=fakes.changes.append)
    assert "west" in str(faults.inject_fault(fakes.home, kind, "west", action, "shop"))
    assert fakes.changes == [*["west"] * waits, ("fault", request)]
    assert faults.injected_faults == [f"{kind} west"]


@pytest.mark.parametrize(
    ("kind", "action", "choices"),
    [("flood", None, "A fault must be one of .*, "), ("az", "flood", "The action must be one of .*, ")],
)
def test_unknown_fault_lists_the_choices_and_changes_nothing(fakes, *, kind, action, choices):
    with pytest.raises(CourseError, match=choices):
        faults.inject_fault(fakes.home, kind, "west", action, None)
    assert fakes.changes == []
