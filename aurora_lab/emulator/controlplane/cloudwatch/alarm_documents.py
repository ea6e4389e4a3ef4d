"""The documents of alarms. Their fields have the names of moto's attributes."""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

from aurora_lab.emulator.controlplane.autoscaling.alarms import list_scaling_alarms
from aurora_lab.emulator.controlplane.state.metrics import Metric
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

ALARM: Final = Kind[Document]("MetricAlarm")
"""The alarms that users have created, by name. A scaling policy's alarms are part of its document."""

CONFIGURATION_FIELDS: Final[Mapping[str, str]] = {
    "AlarmName": "name",
    "AlarmDescription": "description",
    "ActionsEnabled": "actions_enabled",
    "OKActions": "ok_actions",
    "AlarmActions": "alarm_actions",
    "InsufficientDataActions": "insufficient_data_actions",
    "MetricName": "metric_name",
    "Namespace": "namespace",
    "Statistic": "statistic",
    "Dimensions": "dimensions",
    "Period": "period",
    "Unit": "unit",
    "EvaluationPeriods": "evaluation_periods",
    "DatapointsToAlarm": "datapoints_to_alarm",
    "Threshold": "threshold",
    "ComparisonOperator": "comparison_operator",
    "TreatMissingData": "treat_missing_data",
    "EvaluateLowSampleCountPercentile": "evaluate_low_sample_count_percentile",
}
"""The document's field for each parameter of PutMetricAlarm. A field may be None or missing if it is optional."""
ACTION_FIELDS: Final[Mapping[str, str]] = {
    "OK": "ok_actions",
    "ALARM": "alarm_actions",
    "INSUFFICIENT_DATA": "insufficient_data_actions",
}
INITIAL_REASON: Final = "Unchecked: Initial alarm creation"


def all_alarms(region: RegionState) -> list[Document]:
    """Return the alarms of users and of scaling policies, ordered by name."""
    alarms = [*region.store.view(ALARM).values(), *list_scaling_alarms(region)]
    return sorted(alarms, key=lambda alarm: alarm["name"])


def alarm_metric(alarm: Document) -> Metric:
    return Metric.from_api(alarm["namespace"], alarm["metric_name"], alarm["dimensions"])


def missing_data_treatment(alarm: Document) -> str:
    return alarm.get("treat_missing_data") or "missing"


def format_time(when: datetime) -> str:
    """Format a time as CloudWatch does inside messages."""
    return f"{when.replace(tzinfo=None).isoformat(timespec='milliseconds')}+0000"


def format_alarm(alarm: Document) -> Document:
    """Return the API's `MetricAlarm`."""
    changed_at = datetime.fromisoformat(alarm["state_updated_timestamp"])
    return {
        **{name: alarm.get(field) for name, field in CONFIGURATION_FIELDS.items()},
        "AlarmArn": alarm["alarm_arn"],
        "AlarmConfigurationUpdatedTimestamp": datetime.fromisoformat(
            alarm["configuration_updated_timestamp"]
        ),
        "StateValue": alarm["state_value"],
        "StateReason": alarm["state_reason"],
        "StateReasonData": alarm.get("state_reason_data"),
        "StateUpdatedTimestamp": changed_at,
        "StateTransitionedTimestamp": changed_at,
    }
