"""Tests EventBridge rules and targets: input transformation, delivery and unsupported features."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.api.server import HttpServer
from aurora_lab.emulator.controlplane.notifications.eventbridge import render_target_input
from aurora_lab.emulator.controlplane.notifications.messages import build_eventbridge_event
from support.api.stub_server import boto_client, serve_providers

EVENT = {
    "version": "0",
    "detail-type": "RDS DB Instance Event",
    "resources": ["arn:aws:rds:us-west-2:123456789012:db:shop-1"],
    "detail": {"SourceIdentifier": "shop-1", "EventCategories": ["failover", "notification"]},
}
RULE = {"aws.events.rule-name": "failovers"}
PATHS = {
    "name": "$.detail.SourceIdentifier",
    "kinds": "$.detail.EventCategories",
    "last": "$.detail.EventCategories[1]",
    "type": "$.detail-type",
    "none": "$.detail.state",
}

QUEUE_ARN = "arn:aws:sqs:us-west-2:123456789012:q"


@pytest.fixture(scope="module")
def server() -> Iterator[HttpServer]:
    with serve_providers({}) as running:
        yield running


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ('"<name> is there"', '"shop-1 is there"'),
        (
            '{"name": <name>, "more": "<type> of \\"<name>\\""}',
            '{"name":"shop-1","more":"RDS DB Instance Event of \\"shop-1\\""}',
        ),
        (
            '{"all": <kinds>, "last": [9, <last>]}',
            '{"all":["failover","notification"],"last":[9,"notification"]}',
        ),
        ('{"event": <aws.events.event.json>}', json.dumps({"event": EVENT}, separators=(",", ":"))),
        ('"<aws.events.rule-name>: <none>."', '"failovers: ."'),
        ('"<name>"\n"<last>"', '"shop-1"\n"notification"'),
    ],
)
def test_input_transformer_fills_template_placeholders(template: str, expected: str) -> None:
    target = {"InputTransformer": {"InputPathsMap": PATHS, "InputTemplate": template}}
    assert render_target_input(target, EVENT, RULE) == expected


@pytest.mark.parametrize(
    ("event_id", "logged", "sent"),
    [
        ("RDS-EVENT-0005", "DB instance created.", "DB instance created"),
        ("RDS-EVENT-0003", "DB instance deleted.", "DB instance deleted."),
    ],
)
def test_message_loses_its_full_stop_only_where_aws_is_known_to_drop_it(event_id, logged, sent) -> None:
    event = {
        "SourceType": "db-instance",
        "SourceIdentifier": "shop-1",
        "SourceArn": EVENT["resources"][0],
        "EventCategories": [],
        "Message": logged,
        "at": "2026-12-21T13:33:20.000Z",
        "_lab": {"event_id": event_id},
    }
    assert build_eventbridge_event(event, "us-west-2", "123456789012", {})["detail"]["Message"] == sent


def test_target_gets_whole_event_unless_input_path_or_input_is_set() -> None:
    assert json.loads(render_target_input({}, EVENT, RULE)) == EVENT
    assert json.loads(render_target_input({"InputPath": "$.detail"}, EVENT, RULE)) == EVENT["detail"]
    assert render_target_input({"Input": '{"a": 1}'}, EVENT, RULE) == '{"a": 1}'


def test_put_events_delivers_matching_event_to_queue_of_enabled_rule(server: HttpServer) -> None:
    events, sqs = boto_client(server, "events"), boto_client(server, "sqs")
    queue = sqs.create_queue(QueueName="orders")["QueueUrl"]
    arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    for name, state in (("on", "ENABLED"), ("off", "DISABLED")):
        events.put_rule(Name=name, EventPattern='{"source": ["shop"]}', State=state)
        events.put_targets(Rule=name, Targets=[{"Id": "q", "Arn": arn}])
    entry = {"Source": "shop", "DetailType": "order", "Detail": '{"id": 7}', "Time": 1797860000}
    assert events.put_events(Entries=[entry, {**entry, "Source": "bank"}])["FailedEntryCount"] == 0
    (message,) = sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10)["Messages"]
    body = json.loads(message["Body"])
    assert (body["detail"], body["detail-type"], body["time"]) == ({"id": 7}, "order", "2026-12-21T13:33:20Z")
    # A deleted target doesn't make PutEvents fail.
    sqs.delete_queue(QueueUrl=queue)
    assert events.put_events(Entries=[entry])["FailedEntryCount"] == 0


def test_event_pattern_action_reports_whether_event_matches(server: HttpServer) -> None:
    for category, matches in (("failover", True), ("backup", False)):
        pattern = json.dumps({"detail": {"EventCategories": [category]}})
        response = boto_client(server, "events").test_event_pattern(
            EventPattern=pattern, Event=json.dumps(EVENT)
        )
        assert response["Result"] is matches


@pytest.mark.parametrize(
    ("target", "code"),
    [
        ({"Arn": "arn:aws:lambda:us-west-2:123456789012:function:f"}, "NotImplemented"),
        ({"Arn": QUEUE_ARN.replace("us-west-2", "eu-west-1")}, "ValidationException"),
        ({"Arn": QUEUE_ARN, "InputPath": "$.detail[*]"}, "NotImplemented"),
    ],
)
def test_put_targets_rejects_unsupported_target(
    server: HttpServer, target: dict[str, Any], code: str
) -> None:
    events = boto_client(server, "events")
    events.put_rule(Name="refused", EventPattern='{"source": ["shop"]}')
    with pytest.raises(ClientError) as caught:
        events.put_targets(Rule="refused", Targets=[{"Id": "t", **target}])
    assert caught.value.response["Error"]["Code"] == code
    assert events.list_targets_by_rule(Rule="refused")["Targets"] == []


def test_scheduled_rules_and_archives_are_not_implemented(server: HttpServer) -> None:
    events = boto_client(server, "events")
    with pytest.raises(ClientError, match="ScheduleExpression") as caught:
        events.put_rule(Name="hourly", ScheduleExpression="rate(1 hour)")
    assert caught.value.response["Error"]["Code"] == "NotImplemented"
    bus = events.describe_event_bus()["Arn"]
    with pytest.raises(ClientError, match="CreateArchive"):
        events.create_archive(ArchiveName="all", EventSourceArn=bus)
    assert "hourly" not in [rule["Name"] for rule in events.list_rules()["Rules"]]
