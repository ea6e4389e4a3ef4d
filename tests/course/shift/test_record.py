"""Tests how the record of a shift is stored and read back."""

import json
import os

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.shift.record import (
    Outcome,
    ShiftRecord,
    income_sparkline,
    load_recent_shift,
    parse_shift,
    require_last_shift,
    save_shift,
)
from aurora_lab.emulator.client.client import RegionError

OLD_OUTCOME = {"name": "report", "program": "refunds", "began": 1, "lasted": 2, "fixed": True}
OLD_RECORD = {
    "seed": 7,
    "minutes": 45,
    "day": "2026-01-02",
    "planned": 5,
    "outcomes": [OLD_OUTCOME],
    "earned": 30,
    "expected": 45,
}
SHIFT = ShiftRecord(
    7,
    45,
    "2026-01-02",
    5,
    [Outcome("report", "refunds", 1, 2, True, [], [], 0, 0, 0)],
    30,
    45,
    [],
    60,
    "",
    [],
)


@pytest.mark.parametrize(("age", "shift"), [(59, SHIFT), (60, None)])
def test_only_a_recent_record_is_loaded(fakes, tmp_path, age, shift):
    home = Home(tmp_path)
    save_shift(home, SHIFT)
    os.utime(tmp_path / "course" / "night.json", (fakes.clock.time() - age,) * 2)
    assert load_recent_shift(home, 60) == shift


@pytest.mark.parametrize("changes", [{"earned": "<b>"}, {"income": [["<b>", 1]]}, {"again": ["flood"]}])
def test_edited_record_is_refused(changes):
    with pytest.raises(ValueError, match=r"<b>|flood"):
        parse_shift(json.dumps(OLD_RECORD | changes))


def test_sparkline_has_eight_levels_and_a_dot_for_no_income():
    assert income_sparkline([[earned, 16] for earned in (0, 1, 2, 13, 14, 99)] + [[1, 0]]) == "·▁▂▇███"


@pytest.mark.parametrize(("earned", "cost"), [(30, 115), (60, 100)])
def test_income_above_the_expected_does_not_pay_for_an_escalation(earned, cost):
    assert Outcome("report", "refunds", 0, 0, False, earned=earned, expected=45, extra=100).cost == cost


def test_home_without_a_record_has_no_shift_to_show(tmp_path):
    with pytest.raises(RegionError, match="no shift to show"):
        require_last_shift(Home(tmp_path))
