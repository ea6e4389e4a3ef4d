"""Corrections of moto's backends, where its services accept or find something else than AWS's do."""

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
from aurora_lab.models.metric_alarm import BEYOND, TREATMENTS

STATISTICS = ("SampleCount", "Average", "Sum", "Minimum", "Maximum")
EXTENDED = re.compile(r"(p|tm|wm|tc|ts)\d+(\.\d+)?|(tm|wm|tc|ts|pr)\(.*:.*\)|iqm", re.IGNORECASE)
"""Extended statistics: percentiles, trimmed means and the like."""
MOST_POINTS = 1440
"""The most data points that GetMetricStatistics returns."""


class _Keys(dict[str, Any]):
    """KMS keys by id, also found by ARN: with an ARN, moto can't disable, enable or delete a key."""

    def __missing__(self, name: str) -> Any:
        _, arn, identifier = name.partition(":key/")
        if not arn:
            raise KeyError(name)
        return self[identifier]


def correct_kms(backend: Any, own: str) -> None:
    """Make KMS find keys by their own ARN, which begins with `own`; moto only looks at the id at its end."""
    by_any_name = backend.get_key_id

    def get_key_id(name: str) -> str:
        return name if name.startswith("arn:") and not name.startswith(own) else str(by_any_name(name))

    backend.keys = _Keys(backend.keys)
    backend.get_key_id = get_key_id


def correct_cloudwatch(backend: Any) -> None:
    """Make CloudWatch accept the same periods, statistics and times as AWS (API `GetMetricStatistics`,
    `MetricStat`, `PutMetricAlarm`). moto accepts any, and never finishes with a period of 0.
    """
    errors = importlib.import_module("moto.cloudwatch.exceptions")

    def statistics(asked: dict[str, Any]) -> None:
        _check_period(asked["period"], (1, 5, 10, 20, 30), errors.InvalidParameterValue)
        if not asked["stats"]:
            raise not_implemented_error("The parameter ExtendedStatistics of GetMetricStatistics")
        begin, end = asked["start_time"], asked["end_time"]
        assert isinstance(begin, datetime)
        points = int((end - begin).total_seconds() / asked["period"])
        # Unlike AWS, the lab has RDS metrics for less than a minute, and its own bill requests hours of them.
        if points > MOST_POINTS and asked["period"] >= 60:
            raise errors.InvalidParameterCombination(
                f"You have requested up to {points:,} datapoints, which exceeds the limit of {MOST_POINTS:,}. You may "
                "reduce the datapoints requested by increasing Period, or decreasing the time range."
            )

    def data(asked: dict[str, Any]) -> None:
        names = {query.get("Id") for query in asked["queries"]}
        for query in asked["queries"]:
            # moto knows only one kind of expression: the name of another query.
            if query.get("Expression", query.get("Id")) not in names:
                raise not_implemented_error(f"The expression {query['Expression']} of GetMetricData")
            if "MetricStat" in query:
                _check_period(query["MetricStat"]["Period"], (1, 5, 10, 20, 30), errors.ValidationError)
                _check_statistic(query["MetricStat"]["Stat"], errors.ValidationError)

    def alarm(asked: dict[str, Any]) -> None:
        _check_alarm(asked, errors.ValidationError)

    backend.get_metric_statistics = _after(statistics, backend.get_metric_statistics)
    backend.get_metric_data = _after(data, backend.get_metric_data)
    backend.put_metric_alarm = _with_state(backend, _after(alarm, backend.put_metric_alarm))


def correct_sqs(backend: Any, lock: threading.Condition, holds: LongPollSlots) -> None:
    """Make a long poll of SQS release moto's `lock` while it waits, so that others can send it a message.

    It is answered at once if too many polls wait already, and takes no message once its client has gone.
    """
    at_once, flask = backend.receive_message, importlib.import_module("flask")

    @functools.wraps(at_once)
    def receive_message(
        queue_name: str, count: int, wait_seconds_timeout: int, *more: Any, **named: Any
    ) -> list[Any]:
        found: list[Any] = at_once(queue_name, count, 0, *more, **named)
        if found or not wait_seconds_timeout:
            return found
        deadline = time.monotonic() + wait_seconds_timeout
        has_gone = flask.request.environ.get("waitress.client_disconnected", lambda: False)
        with holds.try_acquire() as granted:
            while granted and not found and not holds.closed and (left := deadline - time.monotonic()) > 0:
                # No notification comes for a message that was delayed, or received and not deleted.
                lock.wait(min(left, RECHECK_SECONDS))
                if has_gone():
                    break
                found = at_once(queue_name, count, 0, *more, **named)
        return found

    backend.receive_message = receive_message


def correct_sns(backend: Any) -> None:
    """Make SNS refuse what moto accepts and never delivers, and skip queues that are gone, as AWS does."""
    gone = importlib.import_module("moto.sqs.exceptions").QueueDoesNotExist
    subscribe = backend.subscribe

    @functools.wraps(subscribe)
    def subscribe_queue(topic_arn: str, endpoint: str, protocol: str) -> Any:
        if protocol != "sqs":
            raise not_implemented_error(f"The protocol {protocol} of Subscribe (topics deliver to sqs only)")
        subscription = subscribe(topic_arn, endpoint, protocol)
        deliver = type(subscription).publish

        def publish(*given: Any, **named: Any) -> None:
            with suppress(gone):
                deliver(subscription, *given, **named)

        subscription.publish = publish
        # All subscriptions sign with one key, as on AWS: making a key takes half a second.
        subscription.private_key = functools.partial(type(subscription).private_key, None)
        return subscription

    def published(asked: dict[str, Any]) -> None:
        if asked.get("phone_number"):
            raise not_implemented_error("The parameter PhoneNumber of Publish")

    backend.subscribe = subscribe_queue
    backend.publish = _after(published, backend.publish)


def _after(check: Callable[[dict[str, Any]], None], method: Callable[..., Any]) -> Callable[..., Any]:
    """moto's method, called after a `check` of its arguments by name."""
    signature = inspect.signature(method)

    @functools.wraps(method)  # Several Regions may wrap the same method: each sees the arguments' names.
    def call(*given: Any, **named: Any) -> Any:
        check(signature.bind(*given, **named).arguments)
        return method(*given, **named)

    return call


def _with_state(backend: Any, put_metric_alarm: Callable[..., Any]) -> Callable[..., Any]:
    """A new alarm has no data yet, and a changed one keeps its state; moto sets both to OK."""

    @functools.wraps(put_metric_alarm)
    def put(name: str, **asked: Any) -> Any:
        before = backend.alarms.get(name)
        alarm = put_metric_alarm(name=name, **asked)
        alarm.state_value = "INSUFFICIENT_DATA"
        if before is not None:
            kept = {
                key: value for key, value in vars(before).items() if key.startswith(("state_", "history"))
            }
            vars(alarm).update(kept)
        return alarm

    return put


def _check_alarm(asked: dict[str, Any], error: type[Exception]) -> None:
    """Refuse an alarm that AWS doesn't accept, or that would never go off here."""
    for name, what in (
        ("rule", "The operation PutCompositeAlarm"),
        ("metric_data_queries", "The parameter Metrics of PutMetricAlarm"),
        ("extended_statistic", "The parameter ExtendedStatistic of PutMetricAlarm"),
    ):
        if asked.get(name):
            raise not_implemented_error(what)
    for name in ("namespace", "metric_name", "statistic", "period", "threshold"):
        if asked.get(name) is None:
            title = "".join(map(str.capitalize, name.split("_")))
            raise error(f"The parameter {title} is required for an alarm on a metric.")
    if asked["comparison_operator"] not in BEYOND:
        raise not_implemented_error(f"The comparison {asked['comparison_operator']} of an alarm")
    _check_period(asked["period"], (10, 20, 30), error)
    periods, needed = asked["evaluation_periods"], asked.get("datapoints_to_alarm")
    if periods < 1 or not 1 <= (needed or periods) <= periods:
        raise error(
            "EvaluationPeriods must be at least 1, and DatapointsToAlarm from 1 to EvaluationPeriods."
        )
    if asked.get("treat_missing_data") not in (None, *TREATMENTS):
        raise error(f"The parameter TreatMissingData must be one of {', '.join(TREATMENTS)}.")
    for actions in ("alarm_actions", "ok_actions", "insufficient_data_actions"):
        for arn in asked.get(actions) or ():
            if not arn.startswith("arn:aws:sns:"):
                raise not_implemented_error(f"The action {arn} (alarms act by SNS topics only)")


def _check_statistic(name: str, error: type[Exception]) -> None:
    if EXTENDED.fullmatch(name):
        raise not_implemented_error(f"The statistic {name} of GetMetricData")
    if name not in STATISTICS:
        raise error(f"The value {name} for parameter Stat is not supported.")


def _check_period(period: int, short: tuple[int, ...], error: type[Exception]) -> None:
    if period not in short and (period < 1 or period % 60):
        raise error(f"The parameter Period must be {', '.join(map(str, short))} or a multiple of 60.")
