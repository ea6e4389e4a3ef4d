"""Tests where auto scaling is said to stop. A wait ends there, so a limit must never be too tight."""

import pytest

from aurora_lab.course.scenarios.reader_limits import CONNECTIONS_METRIC, ScalingState

MANUAL = ["rail-2", "rail-3"]
ADDED = ["application-autoscaling-1", "application-autoscaling-2"]
CONNECTIONS = {
    "TargetValue": 2,
    "PredefinedMetricSpecification": {"PredefinedMetricType": CONNECTIONS_METRIC},
}
CPU = {
    "TargetValue": 60,
    "PredefinedMetricSpecification": {"PredefinedMetricType": "RDSReaderAverageCPUUtilization"},
}


def state(readers, connections=(), *, minimum=0, policies=(CONNECTIONS,), suspended=""):
    target = {"MinCapacity": minimum, "MaxCapacity": 6, "SuspendedState": {suspended: True}}
    return ScalingState(target, policies, readers, dict(connections))


@pytest.mark.parametrize(
    ("scaling", "wanted", "readers", "reason"),
    [
        (ScalingState(None, [], MANUAL, {}), 4, 2, "aren't registered"),
        (state(MANUAL, {"rail-2": 8}, policies=()), 4, 2, "no scaling policy"),
        (state([], {"rail-1": 8}), 4, 0, "there are none"),
        (state(MANUAL, {"rail-1": 8}), 4, 2, "have 0 of the app's 8 connections"),
        (state(MANUAL, {"rail-2": 5}), 4, 3, "have 5 of the app's 5 connections"),
        (state(MANUAL, {"rail-2": 20}), 7, 6, "the maximum is 6"),
        (
            state(MANUAL, {"rail-2": 8}, suspended="DynamicScalingOutSuspended"),
            4,
            2,
            "scale-out is suspended",
        ),
        (state(MANUAL + ADDED), 0, 2, "only the readers that it added"),
        (state(MANUAL + ADDED, minimum=3), 2, 3, "the minimum is 3"),
        (state(MANUAL + ADDED, {"rail-2": 8}), 2, 4, "have 8 of the app's 8 connections"),
        (state(MANUAL + ADDED, policies=[CONNECTIONS | {"DisableScaleIn": True}]), 2, 4, "DisableScaleIn"),
        (state(MANUAL + ADDED, suspended="DynamicScalingInSuspended"), 2, 4, "scale-in is suspended"),
    ],
)
def test_number_out_of_reach_has_a_limit_and_its_reason(scaling, wanted, readers, reason):
    limit = scaling.find_limit(wanted)
    assert limit.readers == readers
    assert reason in limit.reason


@pytest.mark.parametrize(
    ("scaling", "wanted"),
    [
        pytest.param(state(MANUAL, {"rail-2": 7}), 4, id="the load calls for it"),
        pytest.param(state([], minimum=1, policies=()), 1, id="the minimum calls for it"),
        pytest.param(state(MANUAL, policies=[CONNECTIONS, CPU]), 4, id="the CPU may call for it"),
        pytest.param(state(MANUAL + ADDED, {ADDED[1]: 5}), 2, id="connections go with their reader"),
        pytest.param(ScalingState(None, [], MANUAL, {}), 2, id="already there"),
    ],
)
def test_number_within_reach_has_no_limit(scaling, wanted):
    assert scaling.find_limit(wanted) is None
