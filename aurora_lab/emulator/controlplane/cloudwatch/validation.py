"""Validates the parameters that CloudWatch's actions share."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    invalid_parameter_value,
    not_implemented_error,
)
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE, Metric

SERVICE: Final = "cloudwatch"
MAX_TAGS = 50
DimensionList = Sequence[Mapping[str, str]]
UNPUBLISHED_DIMENSIONS: Final = ("EndpointName", "Target", "TargetGroup", "TargetRole", "VolumeName")
"""Dimensions of AWS/RDS that AWS publishes, but the lab doesn't."""


def validation_error(message: str) -> AwsError:
    return AwsError("ValidationError", message)


def parse_metric(namespace: str, name: str, dimensions: DimensionList) -> Metric:
    """Raise AwsError for a dimension under which the lab could never find data."""
    for dimension in dimensions:
        if namespace == NAMESPACE and dimension["Name"] in UNPUBLISHED_DIMENSIONS:
            raise not_implemented_error(f"The dimension {dimension['Name']} of {NAMESPACE}")
    return Metric.from_api(namespace, name, dimensions)


def validate_period(period: int, sub_minute_periods: Sequence[int], code: str) -> None:
    if period not in sub_minute_periods and period % 60:
        raise AwsError(
            code,
            f"The parameter Period must be {', '.join(map(str, sub_minute_periods))} or a multiple of 60.",
        )


def merge_tags(existing: Mapping[str, str], added: Iterable[Mapping[str, str]]) -> dict[str, str]:
    """Raise AwsError if there would be too many."""
    tags = {**existing, **{tag["Key"]: tag["Value"] for tag in added}}
    if len(tags) > MAX_TAGS:
        raise invalid_parameter_value(f"A resource can have at most {MAX_TAGS} tags.")
    return tags
