"""Tests the list of what lessons have left in an account, on canned API responses."""

from datetime import UTC, datetime

import pytest
import time_machine

from aurora_lab.course.real_aws.inventory import format_nothing_left, scan_account
from aurora_lab.course.real_aws.owners import Owner
from aurora_lab.course.real_aws.resource_kinds import RESOURCE_KINDS
from support.fakes.aws import FakeAws, aws_error

HOME = "us-west-2"
ME = Owner("me")
KINDS = {kind.title: kind for kind in RESOURCE_KINDS}


def tags(**more: str) -> list[dict[str, str]]:
    return [{"Key": key, "Value": value} for key, value in {"made-by": "aurora-lab", **more}.items()]


def scan(aws: FakeAws, lesson: str | None = None):
    return scan_account({HOME: aws.client("rds", HOME)}, HOME, ME, lesson)


def add(aws: FakeAws, title: str, name: str, **fields) -> None:
    kind = KINDS[title]
    aws.answers[kind.describe_operation][kind.list_field].append(
        {kind.id_field: name, kind.arn_field: f"arn:{name}", **fields}
    )


@pytest.fixture
def aws() -> FakeAws:
    aws = FakeAws()
    aws.answers = {kind.describe_operation: {kind.list_field: []} for kind in RESOURCE_KINDS}
    mine = {"learner": "me", "lesson": "05"}
    members = [
        {"DBInstanceIdentifier": name, "IsClusterWriter": name == "writer"} for name in ("writer", "reader")
    ]
    add(
        aws,
        "DB cluster",
        "shop",
        Status="available",
        TagList=tags(**mine, expires="2026-01-01T14:30:00+00:00"),
        DBClusterMembers=members,
        ServerlessV2ScalingConfiguration={"MaxCapacity": 2},
    )
    member = {"DBClusterIdentifier": "shop", "Engine": "aurora-postgresql", "DBInstanceStatus": "creating"}
    late = tags(**mine, expires="2026-01-01T11:00:00+00:00")
    add(aws, "DB instance", "writer", **member, DBInstanceClass="db.serverless", TagList=late)
    add(aws, "DB instance", "reader", **member, DBInstanceClass="db.r6g.large", TagList=[])
    add(aws, "custom endpoint", "reports", DBClusterIdentifier="shop", EndpointType="CUSTOM")
    add(aws, "custom endpoint", "built-in", DBClusterIdentifier="shop", EndpointType="WRITER")
    add(aws, "cluster snapshot", "theirs", AllocatedStorage=100, TagList=tags(learner="ann", expires="soon"))
    add(aws, "DB snapshot", "not-the-labs", TagList=[{"Key": "made-by", "Value": "hand"}])
    add(
        aws,
        "retained cluster backup",
        "cluster-A",
        DBClusterIdentifier="aurora-lab-12-abc",
        AllocatedStorage=10,
    )
    add(aws, "retained backup", "db-A", DBInstanceIdentifier="aurora-lab-02", AllocatedStorage=20)
    for name in ("default.postgres17", "settings", "just-deleted"):
        add(aws, "parameter group", name)
    tags_by_arn = {"arn:just-deleted": aws_error("DBParameterGroupNotFound"), "arn:reports": {"TagList": []}}
    aws.answers["list_tags_for_resource"] = lambda ResourceName: tags_by_arn.get(
        ResourceName, {"TagList": tags(learner="me", lesson="18")}
    )
    return aws


def test_list_says_whose_each_resource_is_when_it_expires_and_what_it_costs(aws, assert_expected) -> None:
    with time_machine.travel(datetime(2026, 1, 1, 12, tzinfo=UTC).timestamp(), tick=False):
        assert_expected("\n".join(scan(aws).format_lines()))


def test_lesson_selects_its_resources_with_readers_before_the_writer(aws) -> None:
    inventory = scan(aws, "05")
    names = [resource.name for resource in inventory.resources_to_delete(include_unowned=True)]
    assert names == ["reports", "reader", "writer", "shop"]
    assert format_nothing_left(inventory, "05", "account 1") == (
        "Looked again in account 1: nothing tagged made-by=aurora-lab and lesson=05 with your name on it is left in "
        "us-west-2."
    )


@pytest.mark.parametrize(
    ("operation", "is_incomplete", "denied"),
    [
        ("describe_db_instances", True, ["DB instances (DescribeDBInstances: AccessDenied)"]),
        (
            "list_tags_for_resource",
            False,
            [
                f"{kind} (ListTagsForResource: AccessDenied)"
                for kind in ("custom endpoints", "parameter groups")
            ],
        ),
    ],
)
def test_missing_permission_is_a_warning_and_hides_no_member_of_a_cluster(
    aws, operation: str, is_incomplete: bool, denied: list[str]
) -> None:
    aws.answers[operation] = aws_error("AccessDenied")
    inventory = scan(aws, "05")
    assert {resource.name for resource in inventory.mine} == {"reports", "reader", "writer", "shop"}
    assert inventory.is_incomplete is is_incomplete
    assert list(inventory.warnings) == [
        f"You aren't allowed to list {what} in us-west-2, so some may be left there." for what in denied
    ]
