"""Tests of RDS event subscriptions, and of event delivery through SNS and EventBridge."""

import json
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.notifications.messages import CONSOLE_PAGES, EVENTBRIDGE_TYPES
from aurora_lab.emulator.controlplane.notifications.subscriptions import KIND_BY_SOURCE_TYPE
from aurora_lab.emulator.controlplane.state.events import AURORA_EVENTS, MULTI_AZ_EVENTS, RDS_INSTANCE_EVENTS
from support.fakes.served_region import ServedRegion, start_served_region
from support.live.proxies import PROXY_NETWORK_PARAMS
from support.waiting import eventually

pytestmark = pytest.mark.extended


def event_messages(notifications: list[dict[str, Any]]) -> list[str]:
    """Return the event message of each SNS notification."""
    return [json.loads(item["Message"])["Event Message"] for item in notifications]


def test_subscription_is_read_back_after_create_modify_and_delete(served_region: ServedRegion) -> None:
    """Make the same calls, in the same order, as Terraform's provider does for `aws_db_event_subscription`."""
    rds, (topic, _) = served_region.rds, served_region.create_subscribed_topic("terraform")
    other, _ = served_region.create_subscribed_topic("terraform-2")
    for name in ("tf-1", "tf-2"):
        served_region.region.create_cluster(name)
    expected: dict[str, Any] = {
        "SubscriptionName": "Tf-Events",
        "SnsTopicArn": topic,
        "SourceType": "db-cluster",
        "SourceIds": ["tf-1"],
        "EventCategories": ["failover", "failure"],
        "Enabled": True,
    }
    created = rds.create_event_subscription(**expected, Tags=[{"Key": "team", "Value": "shop"}])
    assert created["EventSubscription"]["Status"] == "creating"

    def read_back() -> dict[str, Any]:
        response = rds.describe_event_subscriptions(SubscriptionName="Tf-Events")
        (item,) = response["EventSubscriptionsList"]
        assert item["Status"] == "active"
        actual = {
            "SubscriptionName": item["CustSubscriptionId"],
            "SnsTopicArn": item["SnsTopicArn"],
            "SourceType": item.get("SourceType"),
            "SourceIds": item["SourceIdsList"],
            "EventCategories": item["EventCategoriesList"],
            "Enabled": item["Enabled"],
        }
        tags = rds.list_tags_for_resource(ResourceName=item["EventSubscriptionArn"])["TagList"]
        assert tags == [{"Key": "team", "Value": "shop"}]
        return actual

    assert read_back() == expected
    rds.modify_event_subscription(SubscriptionName="Tf-Events", Enabled=False, SnsTopicArn=other)
    rds.remove_source_identifier_from_subscription(SubscriptionName="Tf-Events", SourceIdentifier="tf-1")
    rds.add_source_identifier_to_subscription(SubscriptionName="Tf-Events", SourceIdentifier="tf-2")
    assert read_back() == {**expected, "Enabled": False, "SnsTopicArn": other, "SourceIds": ["tf-2"]}
    # Terraform sends empty values for attributes that were removed from the configuration.
    rds.modify_event_subscription(
        SubscriptionName="Tf-Events", Enabled=True, EventCategories=[], SourceType=""
    )
    assert (read_back()["EventCategories"], read_back()["SourceType"]) == ([], None)
    arn = created["EventSubscription"]["EventSubscriptionArn"]
    assert rds.delete_event_subscription(SubscriptionName="Tf-Events")["EventSubscription"]["Status"] == (
        "deleting"
    )
    with pytest.raises(rds.exceptions.SubscriptionNotFoundFault):
        rds.describe_event_subscriptions(SubscriptionName="Tf-Events")
    with pytest.raises(rds.exceptions.SubscriptionNotFoundFault):
        rds.list_tags_for_resource(ResourceName=arn)


def receive_until(served: ServedRegion, queue: str, text: str) -> list[str]:
    """Receive event messages until `text` is among them, and return them all."""
    messages: list[str] = []
    while text not in messages:
        messages += event_messages(served.receive_messages(queue))
    return messages


@pytest.mark.parametrize(
    ("params", "code", "message"),
    [
        ({"SubscriptionName": "a b"}, "InvalidParameterValue", "SubscriptionName"),
        ({"SubscriptionName": "THERE"}, "SubscriptionAlreadyExist", "already exists"),
        ({"SourceType": "db-clusters"}, "InvalidParameterValue", "db-cluster,"),
        ({"EventCategories": ["failover"]}, "InvalidParameterCombination", "Categories must also be null"),
        ({"SourceIds": ["shop"]}, "InvalidParameterCombination", "SourceType"),
        ({"SourceType": "db-cluster", "SourceIds": ["nobody"]}, "SourceNotFound", "nobody"),
        ({"SourceType": "zero-etl", "SourceIds": ["nobody"]}, "SourceNotFound", "nobody"),
        (
            {"SourceType": "db-cluster", "EventCategories": ["low storage"]},
            "SubscriptionCategoryNotFound",
            "global failover",
        ),
        ({"SnsTopicArn": "mine"}, "SNSInvalidTopic", "mine"),
        ({"SnsTopicArn": "arn:aws:sns:us-west-2:123456789012:t.fifo"}, "SNSInvalidTopic", "fifo"),
        ({"SnsTopicArn": "arn:aws:sns:us-west-2:123456789012:no"}, "SNSTopicArnNotFound", ":no Not Found"),
    ],
)
def test_invalid_subscription_returns_aws_error_and_is_not_created(
    served_region: ServedRegion, params: dict[str, Any], code: str, message: str
) -> None:
    rds, (topic, _) = served_region.rds, served_region.create_subscribed_topic("errors")
    rds.create_event_subscription(SubscriptionName="there", SnsTopicArn=topic)
    with pytest.raises(ClientError, match=message) as caught:
        rds.create_event_subscription(**{"SubscriptionName": "new", "SnsTopicArn": topic, **params})
    assert caught.value.response["Error"]["Code"] == code
    with pytest.raises(rds.exceptions.SubscriptionNotFoundFault):
        rds.describe_event_subscriptions(SubscriptionName="new")


def test_source_type_cannot_be_cleared_while_categories_are_set(served_region: ServedRegion) -> None:
    rds, (topic, _) = served_region.rds, served_region.create_subscribed_topic("typed")
    rds.create_event_subscription(
        SubscriptionName="typed", SnsTopicArn=topic, SourceType="db-cluster", EventCategories=["failover"]
    )
    with pytest.raises(ClientError, match="Categories must also be null"):
        rds.modify_event_subscription(SubscriptionName="typed", SourceType="")
    (subscription,) = rds.describe_event_subscriptions(SubscriptionName="typed")["EventSubscriptionsList"]
    assert subscription["SourceType"] == "db-cluster"


def test_subscription_receives_only_matching_events_while_enabled(served_region: ServedRegion) -> None:
    rds = served_region.rds
    everything, all_events = served_region.create_subscribed_topic("everything")
    clusters, cluster_events = served_region.create_subscribed_topic("clusters")
    rds.create_event_subscription(SubscriptionName="everything", SnsTopicArn=everything)
    rds.create_event_subscription(
        SubscriptionName="clusters",
        SnsTopicArn=clusters,
        SourceType="db-cluster",
        EventCategories=["creation", "deletion"],
    )
    (greeting,) = served_region.receive_messages(cluster_events)
    assert greeting["Subject"] == "RDS Notification Message"
    assert greeting["Message"].endswith(f"notifications of type db-cluster to the topic {clusters}.")
    served_region.receive_messages(all_events)
    served_region.region.create_cluster("heard", Tags=[{"Key": "team", "Value": "shop"}])
    (notification,) = served_region.receive_messages(cluster_events)
    message = json.loads(notification["Message"])
    arn = served_region.region.describe_cluster("heard")["DBClusterArn"]
    assert message["Event ID"].endswith("#RDS-EVENT-0170")
    assert (message["Source ID"], message["Source ARN"], message["Event Source"]) == (
        "heard",
        arn,
        "db-cluster",
    )
    assert message["Tags"] == {"team": "shop"}
    assert notification["MessageAttributes"]["EventID"]["Value"] == "RDS-EVENT-0170"
    (event,) = rds.describe_events(SourceType="db-cluster", SourceIdentifier="heard")["Events"]
    assert message["Event Message"] == event["Message"]
    assert receive_until(served_region, all_events, "DB instance created")[0] == "DB cluster created."

    # An event is delivered according to the subscription's settings at the time of the event.
    rds.delete_db_instance(DBInstanceIdentifier="heard-1")
    served_region.region.wait_for_status("heard")
    rds.modify_event_subscription(SubscriptionName="clusters", Enabled=False)
    rds.delete_db_cluster(DBClusterIdentifier="heard", SkipFinalSnapshot=True)
    receive_until(served_region, all_events, "DB cluster deleted.")
    rds.modify_event_subscription(SubscriptionName="clusters", Enabled=True)
    served_region.region.create_cluster("again")
    assert event_messages(served_region.receive_messages(cluster_events)) == ["DB cluster created."]


@pytest.mark.essential
def test_failover_subscription_receives_started_and_completed_events(served_region: ServedRegion) -> None:
    served_region.region.create_cluster("shop", instances=2)
    topic, queue = served_region.create_subscribed_topic("failovers")
    params = {"SourceType": "db-cluster", "SourceIds": ["shop"], "EventCategories": ["failover", "deletion"]}
    served_region.rds.create_event_subscription(SubscriptionName="failovers", SnsTopicArn=topic, **params)
    served_region.rds.failover_db_cluster(DBClusterIdentifier="shop")
    greeting, *notifications = served_region.receive_messages(queue, 3)
    assert "RDS will attempt" in greeting["Message"]
    events = [json.loads(notification["Message"])["Event ID"][-4:] for notification in notifications]
    assert events == ["0073", "0071"], "a cross-AZ failover started (0073) and completed (0071)"


def test_subscription_for_named_proxy_receives_its_events(served_region: ServedRegion) -> None:
    rds, (topic, queue) = served_region.rds, served_region.create_subscribed_topic("proxies")
    auth = [{"SecretArn": "arn:aws:secretsmanager:us-west-2:123456789012:secret:app-AbCdEf"}]
    proxy = rds.create_db_proxy(
        DBProxyName="pool", EngineFamily="POSTGRESQL", Auth=auth, **PROXY_NETWORK_PARAMS
    )
    eventually(
        lambda: rds.describe_db_proxies()["DBProxies"][0]["Status"] == "available", "the proxy is available"
    )
    params = {"SubscriptionName": "proxies", "SnsTopicArn": topic, "SourceType": "db-proxy"}
    with pytest.raises(ClientError, match="Could not find source :prx-"):
        rds.create_event_subscription(**params, SourceIds=[proxy["DBProxy"]["DBProxyArn"].rpartition(":")[2]])
    rds.create_event_subscription(**params, SourceIds=["Pool"], EventCategories=["deletion"])
    rds.delete_db_proxy(DBProxyName="pool")
    _greeting, *notifications = served_region.receive_messages(queue, 2)
    assert event_messages(notifications) == ["RDS deleted DB proxy pool."]


def test_every_event_source_type_has_console_page_eventbridge_type_and_kind() -> None:
    sources = {
        event.source_type
        for events in (AURORA_EVENTS, MULTI_AZ_EVENTS, RDS_INSTANCE_EVENTS)
        for event in events.values()
    }
    assert sources <= CONSOLE_PAGES.keys()
    assert sources <= EVENTBRIDGE_TYPES.keys()
    assert sources <= KIND_BY_SOURCE_TYPE.keys()


def test_subscription_with_deleted_topic_has_status_topic_not_exist(served_region: ServedRegion) -> None:
    topic, _ = served_region.create_subscribed_topic("short-lived")
    served_region.rds.create_event_subscription(SubscriptionName="lonely", SnsTopicArn=topic)
    served_region.boto_client("sns").delete_topic(TopicArn=topic)
    (subscription,) = served_region.rds.describe_event_subscriptions(SubscriptionName="lonely")[
        "EventSubscriptionsList"
    ]
    assert subscription["Status"] == "topic-not-exist"


def test_eventbridge_rule_delivers_event_to_queue_topic_and_log_group(served_region: ServedRegion) -> None:
    events, logs = served_region.boto_client("events"), served_region.boto_client("logs")
    queue_url, queue = served_region.create_queue("rule")
    topic, topic_queue = served_region.create_subscribed_topic("rule-topic")
    logs.create_log_group(logGroupName="/aws/events/rds")
    pattern = {
        "source": ["aws.rds"],
        "detail-type": ["RDS DB Instance Event"],
        "detail": {"EventCategories": ["creation"], "SourceIdentifier": [{"prefix": "bus-"}]},
    }
    events.put_rule(Name="created", EventPattern=json.dumps(pattern))
    group = f"arn:aws:logs:us-west-2:{served_region.region.account}:log-group:/aws/events/rds:*"
    transformer = {
        "InputPathsMap": {"name": "$.detail.SourceIdentifier"},
        "InputTemplate": '"<name> is there"',
    }
    response = events.put_targets(
        Rule="created",
        Targets=[
            {"Id": "queue", "Arn": queue},
            {"Id": "topic", "Arn": topic, "InputTransformer": transformer},
            {"Id": "log", "Arn": group, "InputPath": "$.detail"},
        ],
    )
    assert response["FailedEntryCount"] == 0
    served_region.region.create_cluster("bus")
    arn = f"arn:aws:rds:us-west-2:{served_region.region.account}:db:bus-1"
    (event,) = served_region.receive_messages(queue_url)
    assert (event["source"], event["resources"]) == ("aws.rds", [arn])
    detail = event["detail"]
    assert (detail["SourceType"], detail["SourceArn"], detail["EventID"], detail["Message"]) == (
        "DB_INSTANCE",
        arn,
        "RDS-EVENT-0005",
        "DB instance created",
    )
    (notification,) = served_region.receive_messages(topic_queue)
    assert notification["Message"] == '"bus-1 is there"'
    (log_event,) = logs.filter_log_events(logGroupName="/aws/events/rds")["events"]
    assert json.loads(log_event["message"]) == detail


def test_topics_queues_rules_and_subscriptions_survive_region_restart(tmp_path: Path) -> None:
    with start_served_region(tmp_path) as before:
        sqs, sns = before.boto_client("sqs"), before.boto_client("sns")
        _, dead_letters = before.create_queue("dead-letters")
        topic, queue = before.create_subscribed_topic("kept")
        policy = {"deadLetterTargetArn": dead_letters, "maxReceiveCount": 3}
        sqs.set_queue_attributes(
            QueueUrl=queue, Attributes={"RedrivePolicy": json.dumps(policy), "VisibilityTimeout": "7"}
        )
        sqs.tag_queue(QueueUrl=queue, Tags={"team": "shop"})
        (subscription,) = sns.list_subscriptions()["Subscriptions"]
        sns.set_subscription_attributes(
            SubscriptionArn=subscription["SubscriptionArn"],
            AttributeName="FilterPolicy",
            AttributeValue=json.dumps({"EventID": ["RDS-EVENT-0170"]}),
        )
        before.rds.create_event_subscription(SubscriptionName="kept", SnsTopicArn=topic)
        events, pattern = (
            before.boto_client("events"),
            json.dumps({"detail": {"EventID": ["RDS-EVENT-0005"]}}),
        )
        events.create_event_bus(Name="shop")
        events.put_rule(Name="kept", EventPattern=pattern, Tags=[{"Key": "team", "Value": "shop"}])
        rule_queue_url, rule_queue_arn = before.create_queue("rule")
        events.put_targets(Rule="kept", Targets=[{"Id": "queue", "Arn": rule_queue_arn}])

        def describe_all(region: ServedRegion) -> list[Any]:
            sqs, sns, events = (
                region.boto_client("sqs"),
                region.boto_client("sns"),
                region.boto_client("events"),
            )
            rule = events.describe_rule(Name="kept")
            return [
                {name: value for name, value in rule.items() if name != "ResponseMetadata"},
                events.list_targets_by_rule(Rule="kept")["Targets"],
                events.list_tags_for_resource(ResourceARN=rule["Arn"])["Tags"],
                [bus["Name"] for bus in events.list_event_buses()["EventBuses"]],
                sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["All"])["Attributes"],
                sqs.list_queue_tags(QueueUrl=queue)["Tags"],
                sqs.list_dead_letter_source_queues(QueueUrl=queue.replace("kept", "dead-letters"))[
                    "queueUrls"
                ][0].rpartition("/")[2],
                sns.get_topic_attributes(TopicArn=topic)["Attributes"],
                sns.get_subscription_attributes(SubscriptionArn=subscription["SubscriptionArn"])[
                    "Attributes"
                ],
                region.rds.describe_event_subscriptions()["EventSubscriptionsList"],
            ]

        original = describe_all(before)
        sqs.delete_queue(QueueUrl=before.create_queue("gone")[0])
    with start_served_region(tmp_path) as after:
        # The first event is delivered although no request has touched the queues yet.
        after.region.create_cluster("shop")
        assert event_messages(after.receive_messages(queue)) == ["DB cluster created."]
        (event,) = after.receive_messages(rule_queue_url)
        assert event["detail"]["SourceIdentifier"] == "shop-1"
        assert describe_all(after) == original
        assert len(after.boto_client("sqs").list_queues()["QueueUrls"]) == 3
