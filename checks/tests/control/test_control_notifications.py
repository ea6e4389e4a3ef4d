"""RDS event subscriptions: what Terraform and people ask of them, and who hears of what."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.notifications.messages import CONSOLE_PAGES, EVENTBRIDGE_TYPES
from aurora_lab.emulator.controlplane.notifications.subscriptions import KIND_BY_SOURCE_TYPE
from aurora_lab.emulator.controlplane.state.events import AURORA_EVENTS, MULTI_AZ_EVENTS, RDS_INSTANCE_EVENTS
from support.fakes.served_region import ServedRegion, start_served_region


def texts(notices: list[dict[str, Any]]) -> list[str]:
    """What is told of, after the greeting."""
    return [json.loads(item["Message"])["Event Message"] for item in notices]


def test_terraform_finds_what_it_has_asked_for(served_region: ServedRegion) -> None:
    """`aws_db_event_subscription`, in the order of its provider's calls."""
    rds, (topic, _) = served_region.rds, served_region.create_subscribed_topic("terraform")
    other, _ = served_region.create_subscribed_topic("terraform-2")
    for name in ("tf-1", "tf-2"):
        served_region.region.create_cluster(name)
    wanted: dict[str, Any] = {
        "SubscriptionName": "Tf-Events",
        "SnsTopicArn": topic,
        "SourceType": "db-cluster",
        "SourceIds": ["tf-1"],
        "EventCategories": ["failover", "failure"],
        "Enabled": True,
    }
    made = rds.create_event_subscription(**wanted, Tags=[{"Key": "team", "Value": "shop"}])
    assert made["EventSubscription"]["Status"] == "creating"

    def found() -> dict[str, Any]:
        asked = rds.describe_event_subscriptions(SubscriptionName="Tf-Events")
        (item,) = asked["EventSubscriptionsList"]
        assert item["Status"] == "active"
        shown = {
            "SubscriptionName": item["CustSubscriptionId"],
            "SnsTopicArn": item["SnsTopicArn"],
            "SourceType": item.get("SourceType"),
            "SourceIds": item["SourceIdsList"],
            "EventCategories": item["EventCategoriesList"],
            "Enabled": item["Enabled"],
        }
        tags = rds.list_tags_for_resource(ResourceName=item["EventSubscriptionArn"])["TagList"]
        assert tags == [{"Key": "team", "Value": "shop"}]
        return shown

    assert found() == wanted
    rds.modify_event_subscription(SubscriptionName="Tf-Events", Enabled=False, SnsTopicArn=other)
    rds.remove_source_identifier_from_subscription(SubscriptionName="Tf-Events", SourceIdentifier="tf-1")
    rds.add_source_identifier_to_subscription(SubscriptionName="Tf-Events", SourceIdentifier="tf-2")
    assert found() == {**wanted, "Enabled": False, "SnsTopicArn": other, "SourceIds": ["tf-2"]}
    # Attributes that are taken out of a configuration are sent as nothing.
    rds.modify_event_subscription(
        SubscriptionName="Tf-Events", Enabled=True, EventCategories=[], SourceType=""
    )
    assert (found()["EventCategories"], found()["SourceType"]) == ([], None)
    arn = made["EventSubscription"]["EventSubscriptionArn"]
    assert rds.delete_event_subscription(SubscriptionName="Tf-Events")["EventSubscription"]["Status"] == (
        "deleting"
    )
    with pytest.raises(rds.exceptions.SubscriptionNotFoundFault):
        rds.describe_event_subscriptions(SubscriptionName="Tf-Events")
    with pytest.raises(rds.exceptions.SubscriptionNotFoundFault):
        rds.list_tags_for_resource(ResourceName=arn)


def heard_until(served: ServedRegion, queue: str, text: str) -> list[str]:
    """What a queue is told of, until something is among it."""
    found: list[str] = []
    while text not in found:
        found += texts(served.receive_messages(queue))
    return found


@pytest.mark.parametrize(
    ("asked", "code", "said"),
    [
        ({"SubscriptionName": "a b"}, "InvalidParameterValue", "SubscriptionName"),
        ({"SubscriptionName": "THERE"}, "SubscriptionAlreadyExist", "THERE"),
        ({"SourceType": "db-clusters"}, "InvalidParameterValue", "db-cluster,"),
        ({"EventCategories": ["failover"]}, "InvalidParameterCombination", "Categories must also be null"),
        ({"SourceIds": ["shop"]}, "InvalidParameterCombination", "SourceType"),
        ({"SourceType": "db-cluster", "SourceIds": ["nobody"]}, "SourceNotFound", "nobody"),
        ({"SourceType": "zero-etl", "SourceIds": ["nobody"]}, "SourceNotFound", "zero-etl"),
        (
            {"SourceType": "db-cluster", "EventCategories": ["low storage"]},
            "SubscriptionCategoryNotFound",
            "global failover",
        ),
        ({"SnsTopicArn": "mine"}, "SNSInvalidTopic", "mine"),
        ({"SnsTopicArn": "arn:aws:sns:us-west-2:123456789012:t.fifo"}, "SNSInvalidTopic", "fifo"),
        ({"SnsTopicArn": "arn:aws:sns:us-west-2:123456789012:no"}, "SNSTopicArnNotFound", "create-topic"),
    ],
)
def test_what_is_wrong_with_a_subscription(
    served_region: ServedRegion, asked: dict[str, Any], code: str, said: str
) -> None:
    rds, (topic, _) = served_region.rds, served_region.create_subscribed_topic("errors")
    rds.create_event_subscription(SubscriptionName="there", SnsTopicArn=topic)
    with pytest.raises(ClientError, match=said) as caught:
        rds.create_event_subscription(**{"SubscriptionName": "new", "SnsTopicArn": topic, **asked})
    assert caught.value.response["Error"]["Code"] == code
    with pytest.raises(rds.exceptions.SubscriptionNotFoundFault):
        rds.describe_event_subscriptions(SubscriptionName="new")


def test_categories_keep_needing_a_source_type(served_region: ServedRegion) -> None:
    rds, (topic, _) = served_region.rds, served_region.create_subscribed_topic("typed")
    rds.create_event_subscription(
        SubscriptionName="typed", SnsTopicArn=topic, SourceType="db-cluster", EventCategories=["failover"]
    )
    with pytest.raises(ClientError, match="Categories must also be null"):
        rds.modify_event_subscription(SubscriptionName="typed", SourceType="")
    (kept,) = rds.describe_event_subscriptions(SubscriptionName="typed")["EventSubscriptionsList"]
    assert kept["SourceType"] == "db-cluster"


def test_each_hears_of_what_it_has_asked_for(served_region: ServedRegion) -> None:
    rds = served_region.rds
    everything, all_events = served_region.create_subscribed_topic("everything")
    clusters, of_clusters = served_region.create_subscribed_topic("clusters")
    rds.create_event_subscription(SubscriptionName="everything", SnsTopicArn=everything)
    rds.create_event_subscription(
        SubscriptionName="clusters",
        SnsTopicArn=clusters,
        SourceType="db-cluster",
        EventCategories=["creation", "deletion"],
    )
    (greeting,) = served_region.receive_messages(of_clusters)
    assert greeting["Subject"] == "RDS Notification Message"
    assert greeting["Message"].endswith(f"notifications of type db-cluster to the topic {clusters}.")
    served_region.receive_messages(all_events)
    served_region.region.create_cluster("heard", Tags=[{"Key": "team", "Value": "shop"}])
    (told,) = served_region.receive_messages(of_clusters)
    message = json.loads(told["Message"])
    arn = served_region.region.describe_cluster("heard")["DBClusterArn"]
    assert message["Event ID"].endswith("#RDS-EVENT-0170")
    assert (message["Source ID"], message["Source ARN"], message["Event Source"]) == (
        "heard",
        arn,
        "db-cluster",
    )
    assert message["Tags"] == {"team": "shop"}
    assert told["MessageAttributes"]["EventID"]["Value"] == "RDS-EVENT-0170"
    (event,) = rds.describe_events(SourceType="db-cluster", SourceIdentifier="heard")["Events"]
    assert message["Event Message"] == event["Message"]
    assert heard_until(served_region, all_events, "DB instance created.")[0] == "DB cluster created."

    # What came before a change is told as it was asked for then; what comes after it is not.
    rds.delete_db_instance(DBInstanceIdentifier="heard-1")
    served_region.region.wait_for_status("heard")
    rds.modify_event_subscription(SubscriptionName="clusters", Enabled=False)
    rds.delete_db_cluster(DBClusterIdentifier="heard", SkipFinalSnapshot=True)
    heard_until(served_region, all_events, "DB cluster deleted.")
    rds.modify_event_subscription(SubscriptionName="clusters", Enabled=True)
    served_region.region.create_cluster("again")
    assert texts(served_region.receive_messages(of_clusters)) == ["DB cluster created."]


def test_who_waits_for_a_failover_hears_of_it(served_region: ServedRegion) -> None:
    served_region.region.create_cluster("shop", instances=2)
    topic, queue = served_region.create_subscribed_topic("failovers")
    asked = {"SourceType": "db-cluster", "SourceIds": ["shop"], "EventCategories": ["failover"]}
    served_region.rds.create_event_subscription(SubscriptionName="failovers", SnsTopicArn=topic, **asked)
    served_region.rds.failover_db_cluster(DBClusterIdentifier="shop")
    greeting, *told = served_region.receive_messages(queue, 3)
    assert "RDS will attempt" in greeting["Message"]
    events = [json.loads(each["Message"])["Event ID"][-4:] for each in told]
    assert events == ["0073", "0071"], "to another AZ, and completed"


def test_whatever_the_region_tells_has_its_words() -> None:
    sources = {
        event.source_type
        for texts in (AURORA_EVENTS, MULTI_AZ_EVENTS, RDS_INSTANCE_EVENTS)
        for event in texts.values()
    }
    assert sources <= CONSOLE_PAGES.keys()
    assert sources <= EVENTBRIDGE_TYPES.keys()
    assert sources <= KIND_BY_SOURCE_TYPE.keys()


def test_a_subscription_without_a_topic_says_so(served_region: ServedRegion) -> None:
    topic, _ = served_region.create_subscribed_topic("short-lived")
    served_region.rds.create_event_subscription(SubscriptionName="lonely", SnsTopicArn=topic)
    served_region.boto_client("sns").delete_topic(TopicArn=topic)
    (found,) = served_region.rds.describe_event_subscriptions(SubscriptionName="lonely")[
        "EventSubscriptionsList"
    ]
    assert found["Status"] == "topic-not-exist"


def test_events_reach_the_targets_of_eventbridges_rules(served_region: ServedRegion) -> None:
    events, logs = served_region.boto_client("events"), served_region.boto_client("logs")
    address, queue = served_region.create_queue("rule")
    topic, of_topic = served_region.create_subscribed_topic("rule-topic")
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
    answer = events.put_targets(
        Rule="created",
        Targets=[
            {"Id": "queue", "Arn": queue},
            {"Id": "topic", "Arn": topic, "InputTransformer": transformer},
            {"Id": "log", "Arn": group, "InputPath": "$.detail"},
        ],
    )
    assert answer["FailedEntryCount"] == 0
    served_region.region.create_cluster("bus")
    arn = f"arn:aws:rds:us-west-2:{served_region.region.account}:db:bus-1"
    (event,) = served_region.receive_messages(address)
    assert (event["source"], event["resources"]) == ("aws.rds", [arn])
    detail = event["detail"]
    assert (detail["SourceType"], detail["SourceArn"], detail["EventID"], detail["Message"]) == (
        "DB_INSTANCE",
        arn,
        "RDS-EVENT-0005",
        "DB instance created.",
    )
    (told,) = served_region.receive_messages(of_topic)
    assert told["Message"] == '"bus-1 is there"'
    (written,) = logs.filter_log_events(logGroupName="/aws/events/rds")["events"]
    assert json.loads(written["message"]) == detail


def test_topics_and_queues_outlive_the_region(tmp_path: Path) -> None:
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
        address, of_rule = before.create_queue("rule")
        events.put_targets(Rule="kept", Targets=[{"Id": "queue", "Arn": of_rule}])

        def shown(region: ServedRegion) -> list[Any]:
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

        noted = shown(before)
        sqs.delete_queue(QueueUrl=before.create_queue("gone")[0])
    with start_served_region(tmp_path) as after:
        # The first event finds its way before anybody has asked for a queue.
        after.region.create_cluster("shop")
        assert texts(after.receive_messages(queue)) == ["DB cluster created."]
        (event,) = after.receive_messages(address)
        assert event["detail"]["SourceIdentifier"] == "shop-1"
        assert shown(after) == noted
        assert len(after.boto_client("sqs").list_queues()["QueueUrls"]) == 3
