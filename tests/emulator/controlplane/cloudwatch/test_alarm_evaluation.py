"""Tests that each setting of an alarm reaches its evaluation, and which periods are evaluated."""

import json
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from aurora_lab.emulator.controlplane.cloudwatch import alarm_controller, alarm_evaluation
from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import ALARM
from aurora_lab.emulator.controlplane.state.metrics import MetricSample, StatisticSet
from support.fakes.alarms import TILL
from support.fakes.script import patch_everywhere
from support.waiting import eventually

NO_DATA = "INSUFFICIENT_DATA"


def datapoints(alarm):
    return json.loads(alarm["StateReasonData"])["recentDatapoints"]


@pytest.mark.parametrize(
    ("settings", "state"),
    [
        ({}, "ALARM"),
        ({"Threshold": 12}, "OK"),
        ({"Threshold": 12, "ComparisonOperator": "GreaterThanOrEqualToThreshold"}, "ALARM"),
        ({"Threshold": 12, "ComparisonOperator": "LessThanThreshold"}, "OK"),
        ({"Threshold": 12, "ComparisonOperator": "LessThanOrEqualToThreshold"}, "ALARM"),
        ({"Statistic": "Minimum"}, "OK"),
        ({"Statistic": "Sum", "Threshold": 20}, "OK"),
        ({"Statistic": "Sum", "Threshold": 20, "Period": 120}, "ALARM"),
        ({"EvaluationPeriods": 3}, "OK"),
        ({"EvaluationPeriods": 3, "DatapointsToAlarm": 2}, "ALARM"),
        ({"Unit": "Count"}, "ALARM"),
        ({"Unit": "Bytes"}, NO_DATA),
        ({"Dimensions": TILL}, NO_DATA),
        ({"Namespace": "Other"}, NO_DATA),
        ({"MetricName": "Other", "TreatMissingData": "breaching"}, "ALARM"),
        ({"MetricName": "Other", "TreatMissingData": "notBreaching"}, "OK"),
    ],
    ids=str,
)
def test_each_setting_affects_the_state(alarms, settings, state):
    for value, seconds_ago in ((14, 150), (3, 90), (12, 30), (8, 20)):
        alarms.publish(value, seconds_ago)
    alarms.put_alarm(**settings)
    alarm = alarms.evaluate()
    assert alarm["StateValue"] == state
    assert alarm_evaluation.UNPUBLISHED_NOTE not in alarm["StateReason"]


@pytest.mark.parametrize(("treatment", "state"), [("ignore", "ALARM"), ("missing", NO_DATA)])
def test_state_without_data_is_kept_only_if_missing_data_is_ignored(alarms, treatment, state):
    alarms.put_alarm(TreatMissingData=treatment)
    alarms.set_state("ALARM")
    assert alarms.evaluate()["StateValue"] == state


@pytest.mark.parametrize(
    ("seconds_ago", "state"), [(-1, NO_DATA), (1, "ALARM"), (180, "ALARM"), (181, NO_DATA)]
)
def test_alarm_reads_two_periods_more_than_it_evaluates(alarms, seconds_ago, state):
    alarms.put_alarm()
    alarms.publish(12, seconds_ago)
    assert alarms.evaluate()["StateValue"] == state


@pytest.mark.parametrize(
    ("period", "is_high_resolution", "start"),
    [(10, True, "12:00:10"), (10, False, "11:59:50"), (60, False, "12:00:10")],
)
def test_short_period_sees_a_standard_sample_at_the_start_of_its_minute(
    alarms, period, is_high_resolution, start
):
    alarms.wait(20.25 if period == 10 else 70.25)
    alarms.put_alarm(Period=period)
    alarms.publish(12, 4.75 if period == 10 else 54.75, is_high_resolution=is_high_resolution)
    assert json.loads(alarms.evaluate()["StateReasonData"])["startDate"] == f"2026-11-23T{start}.250+0000"


@pytest.mark.parametrize(
    ("namespace", "statistic", "has_note"),
    [
        ("AWS/RDS", "Sum", True),
        ("AWS/RDS", "SampleCount", True),
        ("AWS/RDS", "Average", False),
        ("Till", "Sum", False),
    ],
)
def test_reason_says_why_a_sum_is_below_its_graph(alarms, namespace, statistic, has_note):
    alarms.publish(12, 1, namespace=namespace)
    alarms.put_alarm(Namespace=namespace, Statistic=statistic)
    assert (f"its {statistic} is about 6 times the alarm's" in alarms.evaluate()["StateReason"]) == has_note


def test_each_sample_of_the_region_has_its_own_lab_minute_despite_jitter(alarms):
    for value, seconds_ago in ((11, 31), (12, 19), (13, 11), (14, 0), (99, -9)):
        alarms.publish(value, seconds_ago, namespace="AWS/RDS")
    alarms.put_alarm(Namespace="AWS/RDS", EvaluationPeriods=4)
    alarm = alarms.evaluate()
    assert datapoints(alarm) == [11, 12, 13, 14]
    assert alarm_evaluation.UNPUBLISHED_NOTE not in alarm["StateReason"]


@pytest.mark.parametrize(
    ("period", "seconds_ago", "state"),
    [(60, 44, "ALARM"), (60, 45, NO_DATA), (120, 74, "ALARM"), (120, 75, NO_DATA)],
)
def test_sample_of_the_region_expires_by_the_lab_clock_after_a_minute_of_grace(
    alarms, period, seconds_ago, state
):
    alarms.publish(12, seconds_ago, namespace="AWS/RDS")
    alarms.put_alarm(Namespace="AWS/RDS", Period=period)
    assert alarms.evaluate()["StateValue"] == state


@pytest.mark.parametrize(
    ("seconds_ago", "values"), [(0, [None, None, 12]), (24, [None, None, 12]), (25, [None, 12, None])]
)
def test_newest_period_is_missing_only_once_the_regions_next_sample_is_overdue(seconds_ago, values):
    now = datetime(2026, 11, 23, 12, tzinfo=UTC)
    alarm = {"namespace": "AWS/RDS", "period": 60, "evaluation_periods": 1, "statistic": "Maximum"}
    samples = [MetricSample((), StatisticSet(12, 12, 12, 1), "Count", now - timedelta(seconds=seconds_ago))]
    found = alarm_evaluation.alarm_datapoints(alarm, samples, timedelta(seconds=10), now)
    assert [point and point.value for point in found] == values


@pytest.mark.parametrize(("namespace", "seconds"), [("Shop", 180), ("AWS/RDS", 30)])
def test_state_outlasts_a_restart_until_the_lost_samples_would_have_expired(alarms, namespace, seconds):
    alarms.put_alarm(Namespace=namespace)
    alarms.set_state("ALARM")
    alarms.wait(1)
    alarms.restart()
    alarms.wait(seconds - 0.1)
    assert alarms.evaluate()["StateValue"] == "ALARM"
    alarms.wait(0.1)
    assert alarms.evaluate()["StateValue"] == NO_DATA


def test_new_sample_counts_right_after_a_restart(alarms):
    alarms.put_alarm()
    alarms.wait(1)
    alarms.restart()
    alarms.publish(12)
    assert alarms.evaluate()["StateValue"] == "ALARM"


@pytest.mark.parametrize(("namespace", "has_note"), [("AWS/RDS", True), ("Shop", False)])
def test_unpublished_metric_is_noted_after_two_lab_minutes_without_a_transition(alarms, namespace, has_note):
    alarms.put_alarm(Namespace=namespace)
    created = alarms.describe()
    alarms.wait(20)
    assert alarms.evaluate() == created
    alarms.wait(1)
    noted = alarms.evaluate()
    assert noted["StateReason"].endswith(alarm_evaluation.UNPUBLISHED_NOTE) == has_note
    assert noted["StateUpdatedTimestamp"] == created["StateUpdatedTimestamp"]
    alarms.wait(1)
    assert alarms.evaluate() == noted
    assert len(alarms.events) == 1


@pytest.mark.parametrize(
    ("values", "settings", "reason"),
    [
        ([12], {}, "1 datapoint [12.0 (23/11/26 11:59:00)] was greater than the threshold (10.0)."),
        ([3], {}, "1 datapoint [3.0 (23/11/26 11:59:00)] was not greater than the threshold (10.0)."),
        (
            [12, 3, 14, 15],
            {"EvaluationPeriods": 3, "DatapointsToAlarm": 2},
            "2 out of the last 3 datapoints [14.0 (23/11/26 11:57:00), 12.0 (23/11/26 11:59:00)] were greater than "
            "the threshold (10.0).",
        ),
        (
            [3],
            {"EvaluationPeriods": 3, "DatapointsToAlarm": 2, "TreatMissingData": "breaching"},
            "2 datapoints were missing, and treated as breaching.",
        ),
    ],
)
def test_reason_quotes_the_datapoints_that_speak_for_the_state(alarms, values, settings, reason):
    """Programs parse CloudWatch's reasons, so their format is part of the API."""
    for age, value in enumerate(values):
        alarms.publish(value, 30 + 60 * age)
    alarms.put_alarm(**settings)
    assert alarms.evaluate()["StateReason"] == f"Threshold Crossed: {reason}"


def test_reason_and_its_data_have_the_newest_fifteen_datapoints(alarms):
    for age in range(20):
        alarms.publish(100 + age, 30 + 60 * age)
    alarms.put_alarm(EvaluationPeriods=20)
    alarm = alarms.evaluate()
    assert alarm["StateReason"].count("(23/11/26") == 15
    assert json.loads(alarm["StateReasonData"]) == {
        "version": "1.0",
        "queryDate": "2026-11-23T12:00:00.000+0000",
        "startDate": "2026-11-23T11:45:00.000+0000",
        "statistic": "Maximum",
        "period": 60,
        "recentDatapoints": list(range(114, 99, -1)),
        "threshold": 10,
    }
    alarms.wait(3600)
    assert alarms.evaluate()["StateReason"] == "Insufficient Data: 20 datapoints were unknown."


@pytest.mark.parametrize(("scale", "seconds"), [(1, 5), (30, 2), (1000, 1)])
def test_controller_sleeps_for_a_lab_minute_within_limits_or_until_there_is_an_alarm(alarms, scale, seconds):
    alarms.region.clock.scale = scale
    assert alarms.controller.reconcile() is None
    alarms.put_alarm()
    assert alarms.controller.reconcile() == seconds


def test_evaluation_does_not_overwrite_a_concurrent_change(alarms, monkeypatch):
    def evaluate_during_request(*_):
        alarms.put_alarm(Threshold=20.0)
        return "ALARM", "by the old threshold", "{}"

    alarms.put_alarm()
    patch_everywhere(monkeypatch, alarm_evaluation, find_state_change=evaluate_during_request)
    alarm = alarms.evaluate()
    assert (alarm["Threshold"], alarm["StateValue"]) == (20, NO_DATA)


def test_alarm_with_an_unknown_statistic_is_not_evaluated(alarms):
    alarms.put_alarm(TreatMissingData="breaching")
    alarms.store.put(ALARM, "orders", {**alarms.store.get(ALARM, "orders"), "statistic": "Avg"})
    assert alarms.evaluate()["StateValue"] == NO_DATA


def test_failed_evaluation_is_retried_without_a_request(alarms, monkeypatch):
    monkeypatch.setattr(alarm_controller, "RETRY_SECONDS", 0.001)
    alarms.restart()
    alarms.put_alarm()
    evaluate = Mock(side_effect=[OSError(), ("ALARM", "at the second try", "{}")])
    patch_everywhere(monkeypatch, alarm_evaluation, find_state_change=evaluate)
    alarms.controller.open()
    try:
        assert eventually(lambda: alarms.describe()["StateValue"] == "ALARM", "a second evaluation", 5)
    finally:
        alarms.controller.close(stop_servers=False)
