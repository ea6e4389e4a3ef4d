"""Validates Application Auto Scaling requests beyond the service model, with AWS's messages where known."""

from collections.abc import Mapping
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error, not_implemented_error
from aurora_lab.emulator.controlplane.autoscaling.documents import (
    PREDEFINED_METRICS,
    SCALABLE_DIMENSION,
    SERVICE_NAMESPACE,
    parse_cluster_name,
    parse_tracking_policy,
)
from aurora_lab.emulator.controlplane.state.common import MAX_READERS
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE as RDS_METRICS
from aurora_lab.emulator.controlplane.store import Document

SERVICE = "application-autoscaling"
MAX_TAGS = 50


def validation_error(message: str) -> AwsError:
    return aws_error("ValidationException", message, SERVICE)


def not_found_error(message: str) -> AwsError:
    return aws_error("ObjectNotFoundException", message, SERVICE)


def validate_namespace(namespace: str) -> None:
    """Raise the AWS error NotImplemented for any service namespace but `rds`."""
    if namespace != SERVICE_NAMESPACE:
        raise not_implemented_error(f"The service namespace {namespace} of Application Auto Scaling")


def normalize_resource_id(namespace: str, resource_id: str, dimension: str) -> str:
    """Validate a resource id and return it in lower case, like cluster identifiers.

    Raises ValidationException, NotImplemented.
    """
    validate_namespace(namespace)
    kind, _, name = resource_id.partition(":")
    if dimension != SCALABLE_DIMENSION or kind != "cluster" or not name:
        raise validation_error(
            "Unsupported service namespace, resource type or scalable dimension: for rds, the resource ID must "
            f"be cluster:NAME and the scalable dimension must be {SCALABLE_DIMENSION}."
        )
    return f"cluster:{name.lower()}"


def validate_dimension_filter(resource_id: object, dimension: str | None) -> None:
    """Raise ValidationException for a dimension without a resource id (API `DescribeScalableTargets`)."""
    if dimension is not None and not resource_id:
        raise validation_error("If you specify a scalable dimension, you must also specify a resource ID.")


def validate_capacity_range(minimum: int | None, maximum: int | None) -> tuple[int, int]:
    """Return the minimum and maximum if they are valid (FACTS 6.2). Raises ValidationException."""
    for name, value in (("MinCapacity", minimum), ("MaxCapacity", maximum)):
        if value is None:
            raise validation_error(f"{name} is required when a new scalable target is registered.")
        if not 0 <= value <= MAX_READERS:
            raise validation_error(
                f"{name} must be from 0 to {MAX_READERS} for an Aurora DB cluster: {value}."
            )
    assert minimum is not None and maximum is not None
    if minimum > maximum:
        raise validation_error("Maximum capacity cannot be less than minimum capacity.")
    return minimum, maximum


def validate_target_tags(arn: str, tags: dict[str, str]) -> dict[str, str]:
    if any(key.lower().startswith("aws:") for key in tags):
        raise validation_error("Tag keys cannot begin with aws:, which is reserved.")
    if len(tags) > MAX_TAGS:
        raise aws_error(
            "TooManyTagsException",
            f"A scalable target can have at most {MAX_TAGS} tags.",
            SERVICE,
            ResourceName=arn,
        )
    return tags


def validate_policy_configuration(
    resource_id: str,
    policy_type: str | None,
    configuration: Mapping[str, Any] | None,
    *,
    has_step_config: bool,
    has_predictive_config: bool,
) -> Any:
    """Validate and return the configuration of a target tracking policy, the only supported type.

    Raises ValidationException, NotImplemented.
    """
    if policy_type is None:
        raise validation_error("PolicyType is required when a scaling policy is created.")
    if policy_type == "PredictiveScaling":
        raise validation_error("PredictiveScaling is not supported for the service namespace rds.")
    if policy_type == "StepScaling" or has_step_config:
        raise not_implemented_error("Step scaling")
    if has_predictive_config:
        raise validation_error(
            "PredictiveScalingPolicyConfiguration needs the policy type PredictiveScaling."
        )
    if configuration is None:
        raise validation_error(
            f"TargetTrackingScalingPolicyConfiguration is required for the policy type {policy_type}."
        )
    _validate_metric(resource_id, configuration)
    for name in ("ScaleOutCooldown", "ScaleInCooldown"):
        if configuration.get(name, 0) < 0:
            raise validation_error(f"{name} cannot be negative: {configuration[name]}.")
    try:
        parse_tracking_policy(configuration)
    except ValueError as error:
        raise validation_error(f"TargetValue is not valid: {error}.") from error
    return configuration


def _validate_metric(resource_id: str, configuration: Mapping[str, Any]) -> None:
    predefined = configuration.get("PredefinedMetricSpecification")
    custom = configuration.get("CustomizedMetricSpecification")
    if (predefined is None) == (custom is None):
        raise validation_error(
            "Exactly one of PredefinedMetricSpecification and CustomizedMetricSpecification must be specified."
        )
    if custom is not None:
        _validate_custom_metric(resource_id, custom)
        return
    assert predefined is not None
    metric_type = predefined["PredefinedMetricType"]
    if metric_type not in PREDEFINED_METRICS:
        raise validation_error(
            f"The predefined metric {metric_type} cannot be used with {SCALABLE_DIMENSION}: use one of "
            f"{', '.join(PREDEFINED_METRICS)}."
        )
    if predefined.get("ResourceLabel") is not None:
        raise validation_error(
            f"A resource label cannot be specified for the predefined metric {metric_type}."
        )


def _validate_custom_metric(resource_id: str, custom: Document) -> None:
    if custom.get("Metrics") is not None:
        raise not_implemented_error("Metric math in a scaling policy")
    missing = [name for name in ("MetricName", "Namespace", "Statistic") if not custom.get(name)]
    if missing:
        raise validation_error(f"CustomizedMetricSpecification needs {', '.join(missing)}.")
    supported = {"DBClusterIdentifier": parse_cluster_name(resource_id), "Role": "READER"}
    dimensions = {item["Name"]: item["Value"] for item in custom.get("Dimensions") or []}
    if custom["Namespace"] != RDS_METRICS or dimensions != supported:
        raise not_implemented_error(
            f"A customized metric that is not in {RDS_METRICS} with the dimensions "
            f"DBClusterIdentifier={supported['DBClusterIdentifier']} and Role=READER"
        )
