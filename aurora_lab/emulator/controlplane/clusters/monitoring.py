"""Settings for Enhanced Monitoring, Performance Insights and log exports, validated as on AWS.

They apply to both clusters and instances. A new instance inherits its cluster's settings.
"""

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination, invalid_parameter_value
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.state.kms_keys import default_kms_key_arn
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import validate_choice
from aurora_lab.emulator.controlplane.store import pick_fields

MONITORING_INTERVALS = (0, 1, 5, 10, 15, 30, 60)
INSIGHTS_RETENTION_DAYS = frozenset({7, 731, *(31 * months for months in range(1, 24))})
DEFAULT_INSIGHTS_RETENTION_DAYS = 7
MIN_ADVANCED_RETENTION_DAYS = 465
INSIGHTS_KEY_PARAM = "PerformanceInsightsKMSKeyId"
INHERITED_MONITORING_FIELDS = (
    "MonitoringInterval",
    "MonitoringRoleArn",
    "PerformanceInsightsEnabled",
    "PerformanceInsightsKMSKeyId",
    "PerformanceInsightsRetentionPeriod",
)
"""Settings that a new instance copies from its cluster, unless the request overrides them."""


def set_enhanced_monitoring(document: Cluster | Instance, params: Mapping[str, Any]) -> None:
    """Set the interval and IAM role of Enhanced Monitoring.

    Raise InvalidParameterValue or InvalidParameterCombination.
    """
    interval = params.get("MonitoringInterval")
    role = params.get("MonitoringRoleArn")
    if interval is None and not role:
        return
    validate_choice("MonitoringInterval", interval, MONITORING_INTERVALS)
    seconds = document.get("MonitoringInterval", 0) if interval is None else interval
    if role and not seconds:
        raise invalid_parameter_combination(
            "You must specify a MonitoringInterval value other than 0 when you specify a MonitoringRoleARN value."
        )
    if role and not (role.startswith("arn:") and ":role/" in role):
        raise invalid_parameter_value(
            "IAM role ARN value is invalid or does not include the required permissions for: ENHANCED_MONITORING"
        )
    document["MonitoringInterval"] = seconds
    if not seconds:
        document.pop("MonitoringRoleArn", None)
    elif role:
        document["MonitoringRoleArn"] = role
    elif not document.get("MonitoringRoleArn"):
        raise invalid_parameter_combination(
            "A MonitoringRoleARN value is required if you specify a MonitoringInterval value other than 0."
        )


def set_performance_insights(
    region: RegionState, document: Cluster | Instance, params: Mapping[str, Any]
) -> None:
    """Set the fields of Performance Insights and Database Insights. The KMS key must already be an ARN.

    Raise InvalidParameterValue or InvalidParameterCombination.
    """
    enabled = params.get("EnablePerformanceInsights")
    mode = params.get("DatabaseInsightsMode")
    days = params.get("PerformanceInsightsRetentionPeriod")
    key = params.get("PerformanceInsightsKMSKeyId")
    if (enabled, mode, days, key) == (None, None, None, None):
        return
    if days is not None and days not in INSIGHTS_RETENTION_DAYS:
        raise invalid_parameter_value(
            f"Invalid Performance Insights retention period. Valid values are: {sorted(INSIGHTS_RETENTION_DAYS)}"
        )
    fields = {"PerformanceInsightsEnabled": enabled, "PerformanceInsightsRetentionPeriod": days}
    fields |= {"PerformanceInsightsKMSKeyId": key, "DatabaseInsightsMode": mode}
    document.update(pick_fields(fields, fields))
    if document.get("PerformanceInsightsEnabled"):
        document.setdefault("PerformanceInsightsRetentionPeriod", DEFAULT_INSIGHTS_RETENTION_DAYS)
        document.setdefault("PerformanceInsightsKMSKeyId", default_kms_key_arn(region))
    retention_days = (
        document.get("PerformanceInsightsRetentionPeriod", 0)
        if document.get("PerformanceInsightsEnabled")
        else 0
    )
    if document.get("DatabaseInsightsMode") == "advanced" and retention_days < MIN_ADVANCED_RETENTION_DAYS:
        resource_type = "cluster" if "DBClusterIdentifier" in document else "DB instance"
        raise invalid_parameter_combination(
            f"To enable the Advanced mode of Database Insights, modify your {resource_type} to enable "
            "Performance Insights and "
            f"set the retention period for Performance Insights to at least {MIN_ADVANCED_RETENTION_DAYS} days."
        )


def merge_log_exports(document: Cluster | Instance, configuration: Mapping[str, Any]) -> list[str]:
    """Return the exported log types after a CloudwatchLogsExportConfiguration. Raise InvalidParameterCombination."""
    enabled = configuration.get("EnableLogTypes") or []
    disabled = configuration.get("DisableLogTypes") or []
    get_engine(document).validate_log_types(document["EngineVersion"], [*enabled, *disabled])
    log_types = dict.fromkeys([*document.get("EnabledCloudwatchLogsExports", []), *enabled])
    return [name for name in log_types if name not in disabled]
