"""Patches moto's backends where their validation or lookups differ from AWS's."""

from __future__ import annotations

import functools
import importlib
import inspect
import re
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import not_implemented_error
from aurora_lab.emulator.controlplane.api.long_polling import RECHECK_SECONDS, LongPollSlots
from aurora_lab.emulator.controlplane.security_groups.ec2 import patch_default_vpc_ids
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNETS,
    DEFAULT_VPC_ID,
)
from aurora_lab.models.metric_alarm import COMPARISON_OPERATORS, MISSING_DATA_TREATMENTS

STATISTICS = ("SampleCount", "Average", "Sum", "Minimum", "Maximum")
EXTENDED_STATISTIC_PATTERN = re.compile(
    r"(p|tm|wm|tc|ts)\d+(\.\d+)?|(tm|wm|tc|ts|pr)\(.*:.*\)|iqm", re.IGNORECASE
)
"""Extended statistics: percentiles, trimmed means and the like."""
MAX_DATAPOINTS = 1440
"""The limit of one GetMetricStatistics response."""


class _KeysByIdOrArn(dict[str, Any]):
    """KMS keys that can also be looked up by ARN. Without this, moto can't disable, enable or delete a key by ARN."""

    def __missing__(self, name: str) -> Any:
        _, separator, identifier = name.partition(":key/")
        if not separator:
            raise KeyError(name)
        return self[identifier]


def patch_kms(backend: Any, arn_prefix: str) -> None:
    """Make KMS resolve only ARNs that start with `arn_prefix`. moto compares only the key id at the end."""
    original_get_key_id = backend.get_key_id

    def get_key_id(name: str) -> str:
        return (
            name
            if name.startswith("arn:") and not name.startswith(arn_prefix)
            else str(original_get_key_id(name))
        )

    backend.keys = _KeysByIdOrArn(backend.keys)
    backend.get_key_id = get_key_id


def patch_vpc_endpoint_services() -> None:
    """Make DescribeVpcEndpointServices list services without loading moto's backend for each of them.

    Those backends take seconds to load, and some need packages that the lab doesn't install. Only S3's entries are
    taken from its backend, because it also has a gateway endpoint.
    """
    vpcs: Any = importlib.import_module("moto.ec2.models.vpcs")
    vpcs.IMPLEMENTED_ENDPOINT_SERVICES = vpcs.COVERED_ENDPOINT_SERVICES = ["s3"]


def patch_vpcs(backend: Any) -> None:
    """Validate a security group's VPC, and give a new default VPC the ids that the RDS API reports."""
    errors = importlib.import_module("moto.ec2.exceptions")
    create_default_vpc, delete_vpc = backend.create_default_vpc, backend.delete_vpc

    def validate_group_request(params: dict[str, Any]) -> None:
        vpc_id = params.get("vpc_id")
        if not vpc_id and backend.default_vpc.id not in backend.vpcs:
            raise errors.EC2ClientError("VPCIdNotSpecified", "No default VPC for this user")
        # As in RDS, a made-up id is accepted, but a VPC's name is not.
        if vpc_id and not vpc_id.startswith("vpc-"):
            raise errors.InvalidVPCIdError(vpc_id)

    def create_default_vpc_with_fixed_ids() -> Any:
        with patch_default_vpc_ids():
            backend.default_vpc = create_default_vpc()
        for resource_id in (DEFAULT_VPC_ID, DEFAULT_SECURITY_GROUP, *DEFAULT_SUBNETS):
            backend.tags.pop(resource_id, None)  # moto keeps the tags of deleted resources.
        return backend.default_vpc

    def delete_vpc_with_default_acl(vpc_id: str) -> Any:
        vpc = delete_vpc(vpc_id)
        for acl in list(backend.network_acls.values()):
            if acl.vpc_id == vpc_id and acl.default:
                del backend.network_acls[acl.id]
        return vpc

    backend.create_security_group = with_validation(validate_group_request, backend.create_security_group)
    backend.create_default_vpc, backend.delete_vpc = (
        create_default_vpc_with_fixed_ids,
        delete_vpc_with_default_acl,
    )


def patch_cloudwatch(backend: Any) -> None:
    """Make CloudWatch validate periods, statistics and times as AWS does.

    moto accepts any value, and hangs on a period of 0 (API `GetMetricStatistics`, `MetricStat`, `PutMetricAlarm`).
    """
    errors = importlib.import_module("moto.cloudwatch.exceptions")

    def validate_statistics_request(params: dict[str, Any]) -> None:
        _validate_period(params["period"], (1, 5, 10, 20, 30), errors.InvalidParameterValue)
        if not params["stats"]:
            raise not_implemented_error("The parameter ExtendedStatistics of GetMetricStatistics")
        begin, end = params["start_time"], params["end_time"]
        assert isinstance(begin, datetime)
        points = int((end - begin).total_seconds() / params["period"])
        # Periods under a minute are exempt from the limit. Unlike AWS, the lab records RDS metrics more than once a
        # minute, and the code that computes the bill requests hours of them at a time.
        if points > MAX_DATAPOINTS and params["period"] >= 60:
            raise errors.InvalidParameterCombination(
                f"You have requested up to {points:,} datapoints, which exceeds the limit of "
                f"{MAX_DATAPOINTS:,}. You may "
                "reduce the datapoints requested by increasing Period, or decreasing the time range."
            )

    def validate_data_request(params: dict[str, Any]) -> None:
        names = {query.get("Id") for query in params["queries"]}
        for query in params["queries"]:
            # moto supports only one kind of expression: the name of another query.
            if query.get("Expression", query.get("Id")) not in names:
                raise not_implemented_error(f"The expression {query['Expression']} of GetMetricData")
            if "MetricStat" in query:
                _validate_period(query["MetricStat"]["Period"], (1, 5, 10, 20, 30), errors.ValidationError)
                _validate_statistic(query["MetricStat"]["Stat"], errors.ValidationError)

    def validate_alarm_request(params: dict[str, Any]) -> None:
        _validate_alarm(params, errors.ValidationError)

    backend.get_metric_statistics = with_validation(
        validate_statistics_request, backend.get_metric_statistics
    )
    backend.get_metric_data = with_validation(validate_data_request, backend.get_metric_data)
    backend.put_metric_alarm = _with_aws_alarm_state(
        backend, with_validation(validate_alarm_request, backend.put_metric_alarm)
    )


def patch_sqs(backend: Any, lock: threading.Condition, long_poll_slots: LongPollSlots) -> None:
    """Make an SQS long poll release moto's `lock` while it waits, so that other requests can send messages.

    A poll returns immediately if too many are already waiting. It takes no message after its client disconnects.
    """
    original_receive, flask = backend.receive_message, importlib.import_module("flask")

    @functools.wraps(original_receive)
    def receive_message(
        queue_name: str, count: int, wait_seconds_timeout: int, *args: Any, **kwargs: Any
    ) -> list[Any]:
        messages: list[Any] = original_receive(queue_name, count, 0, *args, **kwargs)
        if messages or not wait_seconds_timeout:
            return messages
        deadline = time.monotonic() + wait_seconds_timeout
        is_disconnected = flask.request.environ.get("waitress.client_disconnected", lambda: False)
        with long_poll_slots.try_acquire() as granted:
            while (
                granted
                and not messages
                and not long_poll_slots.closed
                and (remaining := deadline - time.monotonic()) > 0
            ):
                # Wake up periodically, too. The lock is not notified when a message becomes visible because its delay
                # or its visibility timeout has ended.
                lock.wait(min(remaining, RECHECK_SECONDS))
                if is_disconnected():
                    break
                messages = original_receive(queue_name, count, 0, *args, **kwargs)
        return messages

    backend.receive_message = receive_message


def patch_sns(backend: Any) -> None:
    """Make SNS reject requests that moto accepts but never delivers, and skip deleted queues as AWS does."""
    subscribe = backend.subscribe

    @functools.wraps(subscribe)
    def subscribe_queue(topic_arn: str, endpoint: str, protocol: str) -> Any:
        if protocol != "sqs":
            raise not_implemented_error(f"The protocol {protocol} of Subscribe (topics deliver to sqs only)")
        subscription = subscribe(topic_arn, endpoint, protocol)
        patch_subscription(subscription)
        return subscription

    def validate_publish_request(params: dict[str, Any]) -> None:
        if params.get("phone_number"):
            raise not_implemented_error("The parameter PhoneNumber of Publish")

    backend.subscribe = subscribe_queue
    backend.publish = with_validation(validate_publish_request, backend.publish)


def patch_subscription(subscription: Any) -> None:
    missing_queue_error = importlib.import_module("moto.sqs.exceptions").QueueDoesNotExist

    def publish(*args: Any, **kwargs: Any) -> None:
        with suppress(missing_queue_error):
            type(subscription).publish(subscription, *args, **kwargs)

    subscription.publish = publish
    # All subscriptions sign with one key, as on AWS. Generating a key takes half a second.
    subscription.private_key = functools.partial(type(subscription).private_key, None)


def with_validation(
    validate: Callable[[dict[str, Any]], None], method: Callable[..., Any]
) -> Callable[..., Any]:
    """Wrap a moto method so that `validate` is first called with its arguments by name."""
    signature = inspect.signature(method)

    @functools.wraps(method)  # Keeps the signature, because several Regions may wrap the same method.
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        validate(signature.bind(*args, **kwargs).arguments)
        return method(*args, **kwargs)

    return wrapper


def _with_aws_alarm_state(backend: Any, put_metric_alarm: Callable[..., Any]) -> Callable[..., Any]:
    """Start new alarms as INSUFFICIENT_DATA, and keep the state of modified ones. moto sets both to OK."""

    @functools.wraps(put_metric_alarm)
    def put(name: str, **params: Any) -> Any:
        existing = backend.alarms.get(name)
        alarm = put_metric_alarm(name=name, **params)
        alarm.state_value = "INSUFFICIENT_DATA"
        if existing is not None:
            previous_state = {
                key: value for key, value in vars(existing).items() if key.startswith(("state_", "history"))
            }
            vars(alarm).update(previous_state)
        return alarm

    return put


def _validate_alarm(params: dict[str, Any], error_class: type[Exception]) -> None:
    """Reject an alarm that AWS would not accept, or that could never fire here."""
    for name, feature in (
        ("rule", "The operation PutCompositeAlarm"),
        ("metric_data_queries", "The parameter Metrics of PutMetricAlarm"),
        ("extended_statistic", "The parameter ExtendedStatistic of PutMetricAlarm"),
    ):
        if params.get(name):
            raise not_implemented_error(feature)
    for name in ("namespace", "metric_name", "statistic", "period", "threshold"):
        if params.get(name) is None:
            title = "".join(map(str.capitalize, name.split("_")))
            raise error_class(f"The parameter {title} is required for an alarm on a metric.")
    if params["comparison_operator"] not in COMPARISON_OPERATORS:
        raise not_implemented_error(f"The comparison {params['comparison_operator']} of an alarm")
    _validate_period(params["period"], (10, 20, 30), error_class)
    periods, datapoints = params["evaluation_periods"], params.get("datapoints_to_alarm")
    if periods < 1 or not 1 <= (datapoints or periods) <= periods:
        raise error_class(
            "EvaluationPeriods must be at least 1, and DatapointsToAlarm from 1 to EvaluationPeriods."
        )
    if params.get("treat_missing_data") not in (None, *MISSING_DATA_TREATMENTS):
        raise error_class(
            f"The parameter TreatMissingData must be one of {', '.join(MISSING_DATA_TREATMENTS)}."
        )
    for actions in ("alarm_actions", "ok_actions", "insufficient_data_actions"):
        for arn in params.get(actions) or ():
            if not arn.startswith("arn:aws:sns:"):
                raise not_implemented_error(f"The action {arn} (alarm actions must be SNS topics)")


def _validate_statistic(name: str, error_class: type[Exception]) -> None:
    if EXTENDED_STATISTIC_PATTERN.fullmatch(name):
        raise not_implemented_error(f"The statistic {name} of GetMetricData")
    if name not in STATISTICS:
        raise error_class(f"The value {name} for parameter Stat is not supported.")


def _validate_period(period: int, sub_minute_periods: tuple[int, ...], error_class: type[Exception]) -> None:
    if period not in sub_minute_periods and (period < 1 or period % 60):
        raise error_class(
            f"The parameter Period must be {', '.join(map(str, sub_minute_periods))} or a multiple of 60."
        )
