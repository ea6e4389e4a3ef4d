"""Delivers EventBridge events to their rules' targets, replacing moto's implementation.

moto supports few target types, ignores `Input` and `InputPath`, and delivers for disabled rules. Here, events reach
SQS queues, SNS topics and log groups. PutTargets refuses any other target.
"""

import functools
import json
import logging
import re
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

lazy from moto.events.exceptions import ValidationException
lazy from moto.events.models import EventPattern
lazy from moto.events.responses import EventsHandler

from aurora_lab.emulator.controlplane.api.codec.scalars import to_utc_datetime
from aurora_lab.emulator.controlplane.api.errors import not_implemented_error
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.store import Document

log = logging.getLogger(__name__)
BackendLookup = Callable[[str], Any]
"""Returns moto's backend for a service name."""
PATH_SEGMENT = re.compile(r"\.([^.\[\]*]+)|\[(\d+)\]")
JSON_PATH = re.compile(rf"\$(?:{PATH_SEGMENT.pattern})*")
TEMPLATE_VARIABLE = re.compile(r"<([\w.-]+)>")
UNESCAPED_QUOTE = re.compile(r'(?<!\\)"')


def patch_eventbridge(backend: Any, get_backend: BackendLookup) -> None:
    """Make moto's EventBridge deliver events through this module, and refuse features that it would silently ignore."""
    put_rule = backend.put_rule
    put_targets = backend.put_targets

    @functools.wraps(put_rule)
    def patched_put_rule(name: str, **params: Any) -> Any:
        if params.get("scheduled_expression"):
            raise not_implemented_error("The parameter ScheduleExpression of PutRule")
        rule = put_rule(name, **params)
        rule.send_to_targets = functools.partial(_send_to_targets, rule, get_backend)
        return rule

    @functools.wraps(put_targets)
    def patched_put_targets(
        name: str, event_bus_arn: str | None, targets: Sequence[Mapping[str, Any]]
    ) -> None:
        for target in targets:
            arn = parse_arn(target["Arn"])
            if arn is None or arn.service not in SENDERS_BY_SERVICE:
                raise not_implemented_error(
                    f"The target {target['Arn']} (only SQS queues, SNS topics and log groups are supported)"
                )
            if (arn.region, arn.account) != (backend.region_name, backend.account_id):
                raise ValidationException(
                    f"Parameter Arn is not valid. Reason: {target['Arn']} is not in this Region and account."
                )
            transformer = target.get("InputTransformer") or {}
            for path in (target.get("InputPath") or "$", *transformer.get("InputPathsMap", {}).values()):
                if not JSON_PATH.fullmatch(path):
                    raise not_implemented_error(f"The path {path} of a target's input")
        put_targets(name, event_bus_arn, targets)

    def refuse_archive(*_: Any, **__: Any) -> None:
        raise not_implemented_error("The operation CreateArchive")

    backend.put_rule = patched_put_rule
    backend.put_targets = patched_put_targets
    backend.create_archive = refuse_archive
    # moto's TestEventPattern is a stub that returns nothing.
    EventsHandler.test_event_pattern = _test_event_pattern  # type: ignore[method-assign, assignment]


def put_on_default_bus(backend: Any, event: Mapping[str, Any]) -> None:
    """Pass an AWS service event to the rules of the default bus."""
    for rule in list(backend.event_buses["default"].rules.values()):
        rule.send_to_targets(event)


def render_target_input(
    target: Mapping[str, Any], event: Mapping[str, Any], rule_variables: Mapping[str, str]
) -> str:
    """Return the text that a target receives for an event. `rule_variables` are the rule's template variables."""
    if target.get("Input"):
        return str(target["Input"])
    if path := target.get("InputPath"):
        return _compact_json(_value_at_path(path, event))
    if transformer := target.get("InputTransformer"):
        paths: Mapping[str, str] = transformer.get("InputPathsMap") or {}
        values = {name: _value_at_path(path, event) for name, path in paths.items()}
        text = _fill_template(
            transformer["InputTemplate"], {**values, **rule_variables, **_event_variables(event)}
        )
        with suppress(ValueError):
            return _compact_json(json.loads(text))
        return text
    return _compact_json(event)


def _test_event_pattern(handler: Any) -> tuple[str, Document]:
    """Implement TestEventPattern as a method of moto's request handler."""
    pattern = handler._get_param("EventPattern")
    event = json.loads(handler._get_param("Event"))
    return json.dumps({"Result": EventPattern.load(pattern).matches_event(event)}), handler.response_headers


def _send_to_targets(rule: Any, get_backend: BackendLookup, raw_event: Mapping[str, Any]) -> None:
    """Send an event to the rule's targets, if the rule is enabled and matches. Replaces moto's
    `Rule.send_to_targets`.
    """
    event = {name: value for name, value in raw_event.items() if name != "ingestion-time"}
    if not isinstance(event["time"], str):
        event["time"] = _format_event_time(event["time"])
    if rule.state == "DISABLED" or not rule.event_pattern.matches_event(event):
        return
    rule_variables = {"aws.events.rule-arn": rule.arn, "aws.events.rule-name": rule.name}
    for target in rule.targets:
        arn = parse_arn(target["Arn"])
        assert arn is not None, target
        try:
            SENDERS_BY_SERVICE[arn.service](
                get_backend(arn.service), target, arn.name, render_target_input(target, event, rule_variables)
            )
        except Exception as error:
            # If a queue or topic is gone, the other targets still receive the event.
            log.warning("could not deliver an event to %s: %s", target["Arn"], error)


def _send_to_queue(sqs: Any, target: Mapping[str, Any], name: str, text: str) -> None:
    group = (target.get("SqsParameters") or {}).get("MessageGroupId")
    sqs.send_message(name, text, group_id=group)


def _send_to_topic(sns: Any, target: Mapping[str, Any], _name: str, text: str) -> None:
    sns.publish(text, target["Arn"])


def _send_to_log_group(logs: Any, _target: Mapping[str, Any], name: str, text: str) -> None:
    group = name.removesuffix(":*")
    stream = str(uuid.uuid4())
    logs.create_log_stream(group, stream)
    logs.put_log_events(group, stream, [{"timestamp": int(time.time() * 1000), "message": text}])


SENDERS_BY_SERVICE: Mapping[str, Callable[[Any, Mapping[str, Any], str, str], None]] = {
    "sqs": _send_to_queue,
    "sns": _send_to_topic,
    "logs": _send_to_log_group,
}


def _event_variables(event: Mapping[str, Any]) -> Document:
    """Return the predefined variables that every input template can use."""
    return {
        "aws.events.event": {name: value for name, value in event.items() if name != "detail"},
        "aws.events.event.json": event,
        "aws.events.event.ingestion-time": _format_event_time(time.time()),
    }


def _fill_template(template: str, values: Mapping[str, Any]) -> str:
    """Substitute a template's variables: verbatim inside quotes, as JSON elsewhere, and as "" if missing."""

    def substitute(match: re.Match[str]) -> str:
        replacement = values.get(match[1])
        if replacement is None:
            return ""
        in_quotes = len(UNESCAPED_QUOTE.findall(template[: match.start()])) % 2
        return replacement if in_quotes and isinstance(replacement, str) else json.dumps(replacement)

    return TEMPLATE_VARIABLE.sub(substitute, template)


def _value_at_path(path: str, event: Any) -> Any:
    """Return the value at a path such as `$.detail.EventCategories[0]`, or None if there is none."""
    for name, index in PATH_SEGMENT.findall(path):
        try:
            event = event[name] if name else event[int(index)]
        except KeyError, IndexError, TypeError:
            return None
    return event


def _compact_json(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def _format_event_time(when: float | datetime) -> str:
    """Format a time as AWS's events do. moto's naive datetimes are in UTC."""
    return to_utc_datetime(when).strftime("%Y-%m-%dT%H:%M:%SZ")
