"""The actions on alarms."""

import json
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.codec.base import UNSET_VALUES
from aurora_lab.emulator.controlplane.api.errors import aws_error, not_implemented_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.autoscaling.alarms import list_scaling_alarms
from aurora_lab.emulator.controlplane.cloudwatch.alarm_controller import AlarmController, is_topic_arn
from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import (
    ACTION_FIELDS,
    ALARM,
    CONFIGURATION_FIELDS,
    INITIAL_REASON,
    alarm_metric,
    all_alarms,
    format_alarm,
)
from aurora_lab.emulator.controlplane.cloudwatch.validation import (
    SERVICE,
    DimensionList,
    merge_tags,
    parse_metric,
    validate_period,
    validation_error,
)
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.metrics import Metric
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.models.metric_alarm import COMPARISON_OPERATORS, MISSING_DATA_TREATMENTS

PRODUCT = "CloudWatch"
PUT_METRIC_ALARM: Final = RequestRules(
    "PutMetricAlarm",
    service=SERVICE,
    applied=" ".join([*CONFIGURATION_FIELDS.keys() - {"EvaluateLowSampleCountPercentile"}, "Tags"]),
    recorded="EvaluateLowSampleCountPercentile",
    refused={
        "ExtendedStatistic": "there are no percentiles",
        "Metrics": "there is no metric math",
        "ThresholdMetricId": "there is no anomaly detection",
        "EvaluationCriteria": "there is no PromQL",
        "EvaluationInterval": "there is no PromQL",
        "EvaluationWindow": "every alarm has a sliding window",
        "WarmUpConfiguration": "an alarm is evaluated from its creation on",
        "ActionConfiguration": "notifications have a fixed content",
    },
)
REQUIRED_PARAMETERS: Final = (
    "Namespace",
    "MetricName",
    "Statistic",
    "Period",
    "EvaluationPeriods",
    "Threshold",
    "ComparisonOperator",
)
SUB_MINUTE_PERIODS: Final = (10, 20, 30)
HOUR = 3600
DAY = 24 * HOUR


class AlarmActions(Actions):
    @property
    def _controller(self) -> AlarmController:
        return self.region.component(AlarmController)

    def put_metric_alarm(self, **params: Any) -> None:
        """Create an alarm, or replace its configuration. An existing alarm keeps its state and its tags."""
        region = self.region
        _validate_alarm(params, region.name)
        name = params["AlarmName"]
        configuration = {
            "actions_enabled": True,
            "dimensions": [],
            **{field: [] for field in ACTION_FIELDS.values()},
            **{field: params[key] for key, field in CONFIGURATION_FIELDS.items() if key in params},
            "configuration_updated_timestamp": region.now(),
        }
        with region.store.transaction():
            old = self._find_user_alarm(name)
            kept = old or {
                "alarm_arn": f"arn:aws:cloudwatch:{region.name}:{region.account}:alarm:{name}",
                "state_value": "INSUFFICIENT_DATA",
                "state_reason": INITIAL_REASON,
                "state_updated_timestamp": region.now(),
                "tags": merge_tags({}, params.get("Tags", ())),
            }
            self._controller.save(
                old, {**kept, **dict.fromkeys(CONFIGURATION_FIELDS.values()), **configuration}
            )

    def delete_alarms(self, *, AlarmNames: Sequence[str]) -> None:
        """As on AWS, skip unknown names. A scaling policy keeps its alarms."""
        with self.region.store.transaction():
            for name in AlarmNames:
                if alarm := self.region.store.get(ALARM, name):
                    self._controller.delete(alarm)

    def enable_alarm_actions(self, *, AlarmNames: Sequence[str]) -> None:
        self._set_actions_enabled(AlarmNames, enabled=True)

    def disable_alarm_actions(self, *, AlarmNames: Sequence[str]) -> None:
        self._set_actions_enabled(AlarmNames, enabled=False)

    def set_alarm_state(
        self, *, AlarmName: str, StateValue: str, StateReason: str, StateReasonData: str = ""
    ) -> None:
        try:
            json.loads(StateReasonData or "null")
        except ValueError, RecursionError:
            raise aws_error(
                "InvalidFormatFault", "The parameter StateReasonData must be JSON.", SERVICE
            ) from None
        with self.region.store.transaction():
            alarm = self._find_user_alarm(AlarmName)
            if alarm is None:
                raise aws_error("ResourceNotFound", f"The alarm {AlarmName} does not exist.", SERVICE)
            self._controller.set_state(alarm, StateValue, StateReason, StateReasonData or None)

    def describe_alarms(
        self,
        *,
        AlarmNames: Sequence[str] = (),
        AlarmNamePrefix: str = "",
        AlarmTypes: Sequence[str] = (),
        StateValue: str = "",
        ActionPrefix: str = "",
    ) -> Document:
        self.region.metrics.record_request()
        if AlarmNames and AlarmNamePrefix:
            raise validation_error("The parameters AlarmNames and AlarmNamePrefix are mutually exclusive.")
        alarms = [
            format_alarm(alarm)
            for alarm in all_alarms(self.region)
            if _includes_metric_alarms(AlarmTypes)
            and (not AlarmNames or alarm["name"] in AlarmNames)
            and alarm["name"].startswith(AlarmNamePrefix)
            and StateValue in ("", alarm["state_value"])
            and (not ActionPrefix or _has_action(alarm, ActionPrefix))
        ]
        return {"MetricAlarms": alarms, "CompositeAlarms": []}

    def describe_alarms_for_metric(
        self,
        *,
        Namespace: str,
        MetricName: str,
        Dimensions: DimensionList = (),
        Statistic: str = "",
        ExtendedStatistic: str = "",
        Period: int = 0,
        Unit: str = "",
    ) -> Document:
        metric = Metric.from_api(Namespace, MetricName, Dimensions)
        alarms = [
            format_alarm(alarm)
            for alarm in all_alarms(self.region)
            if alarm_metric(alarm) == metric
            and (Statistic or ExtendedStatistic) in ("", alarm["statistic"])
            and Period in (0, alarm["period"])
            and Unit in ("", alarm.get("unit"))
        ]
        return {"MetricAlarms": alarms}

    def describe_alarm_history(
        self,
        *,
        AlarmName: str = "",
        AlarmTypes: Sequence[str] = (),
        HistoryItemType: str = "",
        StartDate: datetime | None = None,
        EndDate: datetime | None = None,
        ScanBy: str = "TimestampDescending",
    ) -> Document:
        items = [
            item
            for item in self._controller.history.copy()
            if _includes_metric_alarms(AlarmTypes)
            and AlarmName in ("", item["AlarmName"])
            and HistoryItemType in ("", item["HistoryItemType"])
            and (StartDate or item["Timestamp"]) <= item["Timestamp"] <= (EndDate or item["Timestamp"])
        ]
        return {"AlarmHistoryItems": items[::-1] if ScanBy == "TimestampDescending" else items}

    def _set_actions_enabled(self, names: Sequence[str], *, enabled: bool) -> None:
        with self.region.store.transaction():
            for alarm in filter(None, map(self._find_user_alarm, names)):
                if alarm["actions_enabled"] != enabled:
                    changes = {
                        "actions_enabled": enabled,
                        "configuration_updated_timestamp": self.region.now(),
                    }
                    self._controller.save(alarm, {**alarm, **changes})

    def _find_user_alarm(self, name: str) -> Document | None:
        """Raise AwsError if the alarm is a scaling policy's."""
        if any(alarm["name"] == name for alarm in list_scaling_alarms(self.region)):
            raise not_implemented_error(f"Changing the alarm {name}, which belongs to a scaling policy,")
        return self.region.store.get(ALARM, name)


def _includes_metric_alarms(alarm_types: Sequence[str]) -> bool:
    return not alarm_types or "MetricAlarm" in alarm_types


def _has_action(alarm: Document, prefix: str) -> bool:
    return any(action.startswith(prefix) for field in ACTION_FIELDS.values() for action in alarm[field])


def _validate_alarm(params: Mapping[str, Any], region_name: str) -> None:
    """Reject an alarm that AWS would not accept, or that could never fire here."""
    for name in PUT_METRIC_ALARM.refused:
        if params.get(name) not in UNSET_VALUES:
            raise not_implemented_error(f"The parameter {name} of PutMetricAlarm")
    for name in REQUIRED_PARAMETERS:
        if name not in params:
            raise validation_error(f"The parameter {name} is required for an alarm on a metric.")
    if any(character < " " for character in params["AlarmName"]):
        raise validation_error("The parameter AlarmName must not contain control characters.")
    parse_metric(params["Namespace"], params["MetricName"], params.get("Dimensions", ()))
    if params["ComparisonOperator"] not in COMPARISON_OPERATORS:
        raise not_implemented_error(f"The comparison {params['ComparisonOperator']} of an alarm")
    _validate_periods(params["Period"], params["EvaluationPeriods"], params.get("DatapointsToAlarm", 1))
    for name, choices in (
        ("TreatMissingData", MISSING_DATA_TREATMENTS),
        ("EvaluateLowSampleCountPercentile", ("evaluate", "ignore")),
    ):
        if name in params and params[name] not in choices:
            raise validation_error(f"The parameter {name} must be one of {', '.join(choices)}.")
    for name in ("AlarmActions", "OKActions", "InsufficientDataActions"):
        for action in params.get(name, ()):
            _validate_action(action, region_name)


def _validate_periods(period: int, count: int, datapoints_to_alarm: int) -> None:
    validate_period(period, SUB_MINUTE_PERIODS, "ValidationError")
    if datapoints_to_alarm > count:
        raise validation_error("DatapointsToAlarm must be less than or equal to EvaluationPeriods.")
    limit = DAY if period < HOUR else 7 * DAY
    if period * count > limit:
        raise validation_error(f"With this Period, EvaluationPeriods * Period must be at most {limit}.")


def _validate_action(action: str, region_name: str) -> None:
    arn = parse_arn(action)
    if arn is None:
        raise validation_error(f"The action {action} is not an ARN.")
    if not is_topic_arn(action):
        raise not_implemented_error(f"The action {action} (alarm actions must be SNS topics)")
    if arn.region != region_name:
        raise validation_error(f"Invalid region {arn.region} specified. Only {region_name} is supported.")
