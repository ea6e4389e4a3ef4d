"""Tests of adding, listing and removing the tags of RDS resources."""

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags, store_initial_tags
from support.fakes.documents import store_cluster, store_instance
from support.fakes.region import DEFAULT_GROUP, FakeRegion, RdsClient, expect_error


def test_tags_are_added_overwritten_listed_and_removed(call_rds: RdsClient, idle_region: FakeRegion) -> None:
    arn = store_cluster(idle_region)["DBClusterArn"]
    store_initial_tags(idle_region, arn, [{"Key": "b", "Value": "1"}])
    call_rds(
        "AddTagsToResource", ResourceName=arn, Tags=[{"Key": "a", "Value": ""}, {"Key": "b", "Value": "2"}]
    )
    assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == [
        {"Key": "a", "Value": ""},
        {"Key": "b", "Value": "2"},
    ]
    call_rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["b", "nothing"])
    assert list_tags(idle_region, arn) == [{"Key": "a", "Value": ""}]
    call_rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["a"])
    assert list_tags(idle_region, arn) == []


def test_resource_name_in_arn_is_case_insensitive(call_rds: RdsClient, idle_region: FakeRegion) -> None:
    arn = store_cluster(idle_region, "shop")["DBClusterArn"]
    tags = [{"Key": "a", "Value": "1"}]
    call_rds("AddTagsToResource", ResourceName=arn.replace("shop", "Shop"), Tags=tags)
    assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == tags


@pytest.mark.parametrize(
    ("kind", "name", "code"),
    [
        ("cluster", "nobody", "DBClusterNotFoundFault"),
        ("db", "nobody", "DBInstanceNotFound"),
        ("pg", "nobody", "DBParameterGroupNotFound"),
        ("cluster-pg", "nobody", "DBParameterGroupNotFound"),
        ("subgrp", "nobody", "DBSubnetGroupNotFoundFault"),
        ("cluster-endpoint", "nobody", "DBClusterEndpointNotFoundFault"),
    ],
)
def test_tag_actions_on_unknown_resource_return_not_found(
    call_rds: RdsClient, idle_region: FakeRegion, kind: str, name: str, code: str
) -> None:
    arn = idle_region.arn(kind, name)
    assert expect_error(call_rds, "ListTagsForResource", ResourceName=arn)[0] == code
    tags = [{"Key": "a", "Value": "b"}]
    assert expect_error(call_rds, "AddTagsToResource", ResourceName=arn, Tags=tags)[0] == code
    assert expect_error(call_rds, "RemoveTagsFromResource", ResourceName=arn, TagKeys=["a"])[0] == code


@pytest.mark.parametrize(
    "arn",
    [
        "mine",
        "arn:aws:rds:us-east-1:123456789012:cluster:c1",
        "arn:aws:rds:us-west-2:123456789012:cluster:",
        "arn:aws:rds:us-west-2:123456789012:planet:earth",
        "arn:aws:s3:::bucket",
    ],
)
def test_list_tags_rejects_malformed_or_foreign_arn(call_rds: RdsClient, arn: str) -> None:
    assert expect_error(call_rds, "ListTagsForResource", ResourceName=arn)[:2] == (
        "InvalidParameterValue",
        400,
    )


def test_default_groups_have_empty_tag_lists(call_rds: RdsClient, idle_region: FakeRegion) -> None:
    for arn in (
        idle_region.arn("pg", DEFAULT_GROUP),
        idle_region.arn("cluster-pg", DEFAULT_GROUP),
        idle_region.arn("subgrp", "default"),
    ):
        assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == []


def test_invalid_duplicate_or_more_than_fifty_tags_are_rejected(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    """The limits are those of `Tag` in the API reference.

    Keys have 1–128 characters and values up to 256. Both use a limited set of characters, and may not start with
    `aws:` or `rds:`.
    """
    arn = store_instance(idle_region)["DBInstanceArn"]

    def add(key: str, value: str = "v") -> None:
        call_rds("AddTagsToResource", ResourceName=arn, Tags=[{"Key": key, "Value": value}])

    add("k" * 128, "v" * 256)
    add("Straße 1", "a_b.c:d/e=f+g-h@i 日本")
    for key, value in (
        ("", "v"),
        ("k" * 129, "v"),
        ("k", "v" * 257),
        ("aws:x", "v"),
        ("RDS:x", "v"),
        ("k", "rds:v"),
        ("k", "a;b"),
        ("k\n", "v"),
    ):
        with pytest.raises(AwsError) as caught:
            add(key, value)
        assert caught.value.code == "InvalidParameterValue", (key, value)
    for number in range(48):
        add(f"k{number}")
    with pytest.raises(AwsError, match="at most 50"):
        add("one too many")
    duplicates = [{"Key": "a", "Value": "1"}, {"Key": "a", "Value": "2"}]
    assert (
        expect_error(call_rds, "AddTagsToResource", ResourceName=arn, Tags=duplicates)[0]
        == "InvalidParameterValue"
    )
