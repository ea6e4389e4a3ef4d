"""Tests alarm states with missing data points against the tables in CloudWatch's User Guide."""

import pytest

from aurora_lab.models.metric_alarm import MISSING_DATA_TREATMENTS, evaluate_alarm, evaluation_range
from aurora_lab.models.target_tracking import AlarmState

ALARM, OK, NO_DATA = AlarmState.ALARM, AlarmState.OK, AlarmState.INSUFFICIENT_DATA
POINTS = {"0": False, "X": True, "-": None}


@pytest.mark.parametrize("before", list(AlarmState))
@pytest.mark.parametrize(
    ("needed", "points", "states"),
    [
        (3, "0-X-X", (OK, OK, OK, OK)),
        (3, "0----", (OK, OK, OK, OK)),
        (3, "-----", (ALARM, OK, None, NO_DATA)),
        (3, "0XX-X", (ALARM, ALARM, ALARM, ALARM)),
        (3, "----X", (ALARM, OK, None, NO_DATA)),
        (3, "X----", (ALARM, OK, None, ALARM)),
        (2, "0-X-X", (ALARM, ALARM, ALARM, ALARM)),
        (2, "00X0X", (ALARM, ALARM, ALARM, ALARM)),
        (2, "0-X--", (ALARM, OK, OK, OK)),
        (2, "----0", (ALARM, OK, OK, OK)),
        (2, "----X", (ALARM, OK, None, NO_DATA)),
    ],
)
def test_alarm_state_follows_missing_data_treatment(
    needed: int, points: str, states: tuple[AlarmState | None, ...], before: AlarmState
) -> None:
    """`states` has one entry for each of MISSING_DATA_TREATMENTS. None means that the state is unchanged."""
    breaching = [POINTS[each] for each in points]
    assert len(breaching) == evaluation_range(3)
    actual = [
        evaluate_alarm(breaching, needed, 3, treatment, before) for treatment in MISSING_DATA_TREATMENTS
    ]
    assert actual == [state or before for state in states]
