"""An alarm's state where points of its metric are missing: the tables of CloudWatch's user guide."""

from __future__ import annotations

import pytest

from aurora_lab.models.metric_alarm import MISSING_DATA_TREATMENTS, evaluate_alarm, evaluation_range
from aurora_lab.models.target_tracking import AlarmState

ALARM, OK, NOTHING = AlarmState.ALARM, AlarmState.OK, AlarmState.INSUFFICIENT_DATA
POINTS = {"0": False, "X": True, "-": None}


@pytest.mark.parametrize("before", list(AlarmState))
@pytest.mark.parametrize(
    ("needed", "points", "states"),
    [
        (3, "0-X-X", (OK, OK, OK, OK)),
        (3, "0----", (OK, OK, OK, OK)),
        (3, "-----", (ALARM, OK, None, NOTHING)),
        (3, "0XX-X", (ALARM, ALARM, ALARM, ALARM)),
        (3, "----X", (ALARM, OK, None, NOTHING)),
        (3, "X----", (ALARM, OK, None, ALARM)),
        (2, "0-X-X", (ALARM, ALARM, ALARM, ALARM)),
        (2, "00X0X", (ALARM, ALARM, ALARM, ALARM)),
        (2, "0-X--", (ALARM, OK, OK, OK)),
        (2, "----0", (ALARM, OK, OK, OK)),
        (2, "----X", (ALARM, OK, None, NOTHING)),
    ],
)
def test_what_is_missing_counts_as_the_alarm_says(
    needed: int, points: str, states: tuple[AlarmState | None, ...], before: AlarmState
) -> None:
    """`states`: one for each of TREATMENTS, None where the alarm stays as it was."""
    beyond = [POINTS[each] for each in points]
    assert len(beyond) == evaluation_range(3)
    found = [evaluate_alarm(beyond, needed, 3, treatment, before) for treatment in MISSING_DATA_TREATMENTS]
    assert found == [state or before for state in states]
