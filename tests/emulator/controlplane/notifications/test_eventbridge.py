"""Tests EventBridge rules and targets: input transformation, delivery and unsupported features."""

import json
from collections.abc import Iterator

import pytest

from aurora_lab.emulator.controlplane.api.server import HttpServer
from aurora_lab.emulator.controlplane.notifications.eventbridge import render_target_input
from aurora_lab.emulator.controlplane.notifications.messages import build_eventbridge_event, build_sns_message
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from support.api.stub_server import serve_providers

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
    ("event_id", "text"),
    [
        ("RDS-EVENT-0071", "Completed failover to DB instance: shop-2"),
        ("RDS-EVENT-0005", "DB instance created"),
        ("RDS-EVENT-0003", "DB instance deleted."),
    ],
)
def test_event_has_one_text_in_the_api_in_sns_and_in_eventbridge(idle_region, event_id, text) -> None:
    emit_rds_event(idle_region, event_id, "shop", name="shop-2")
    (event,) = idle_region.store.last_events(1)
    assert idle_region.rds("DescribeEvents")["Events"][-1]["Message"] == text
    assert json.loads(build_sns_message("topic", event, "us-west-2", {}).message)["Event Message"] == text
    assert build_eventbridge_event(event, "us-west-2", "123456789012", {})["detail"]["Message"] == text
