from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.metadata.subnets import DEFAULT_SUBNETS
from aurora_lab.emulator.controlplane.metadata.tags import list_tags, store_initial_tags
from support.fakes.bare_region import (
    DEFAULT_GROUP,
    BareRegion,
    BareRegionClient,
    expect_error,
    store_cluster,
    store_instance,
)

SUBNETS = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]


def make_subnet_group(call: BareRegionClient, name: str = "Mine", **more: Any) -> Any:
    asked = {"DBSubnetGroupName": name, "DBSubnetGroupDescription": "of a test", "SubnetIds": SUBNETS, **more}
    return call("CreateDBSubnetGroup", **asked)["DBSubnetGroup"]


def test_the_default_subnet_group_covers_three_zones(call_rds: BareRegionClient) -> None:
    [group] = call_rds("DescribeDBSubnetGroups")["DBSubnetGroups"]
    assert group["DBSubnetGroupName"] == "default"
    zones = [item["SubnetAvailabilityZone"]["Name"] for item in group["Subnets"]]
    assert zones == ["us-west-2a", "us-west-2b", "us-west-2c"]
    for operation in ("DeleteDBSubnetGroup", "ModifyDBSubnetGroup"):
        more = {"SubnetIds": SUBNETS} if operation.startswith("Modify") else {}
        assert expect_error(call_rds, operation, DBSubnetGroupName="Default", **more)[:2] == (
            "InvalidDBSubnetGroupStateFault",
            400,
        )


def test_the_life_of_a_subnet_group(call_rds: BareRegionClient, bare_region: BareRegion) -> None:
    made = make_subnet_group(call_rds, Tags=[{"Key": "a", "Value": "b"}])
    assert (made["DBSubnetGroupName"], made["SubnetGroupStatus"]) == ("mine", "Complete")
    assert list_tags(bare_region, made["DBSubnetGroupArn"]) == [{"Key": "a", "Value": "b"}]
    assert len(call_rds("DescribeDBSubnetGroups")["DBSubnetGroups"]) == 2
    changed = call_rds(
        "ModifyDBSubnetGroup", DBSubnetGroupName="mine", SubnetIds=[*SUBNETS, DEFAULT_SUBNETS[2]]
    )
    assert changed["DBSubnetGroup"]["DBSubnetGroupDescription"] == "of a test"
    assert len(changed["DBSubnetGroup"]["Subnets"]) == 3

    store_cluster(bare_region, DBSubnetGroup="mine")
    assert expect_error(call_rds, "DeleteDBSubnetGroup", DBSubnetGroupName="mine")[:2] == (
        "InvalidDBSubnetGroupStateFault",
        400,
    )
    bare_region.store.delete("DBCluster", "c1")
    call_rds("DeleteDBSubnetGroup", DBSubnetGroupName="MINE")
    assert expect_error(call_rds, "DescribeDBSubnetGroups", DBSubnetGroupName="mine")[:2] == (
        "DBSubnetGroupNotFoundFault",
        404,
    )
    assert list_tags(bare_region, made["DBSubnetGroupArn"]) == []


@pytest.mark.parametrize(
    ("more", "code"),
    [
        ({"SubnetIds": SUBNETS[:1]}, "DBSubnetGroupDoesNotCoverEnoughAZs"),
        ({"SubnetIds": [SUBNETS[0], SUBNETS[0]]}, "DBSubnetGroupDoesNotCoverEnoughAZs"),
        ({"SubnetIds": ["subnet-x", SUBNETS[0]]}, "InvalidSubnet"),
        ({"SubnetIds": []}, "InvalidSubnet"),
        ({"SubnetIds": [f"subnet-{n:017x}" for n in range(21)]}, "DBSubnetQuotaExceededFault"),
        ({"DBSubnetGroupName": "default"}, "InvalidParameterValue"),
        ({"DBSubnetGroupName": "1st"}, "InvalidParameterValue"),
        ({"DBSubnetGroupName": "a" * 256}, "InvalidParameterValue"),
    ],
)
def test_subnet_groups_that_cannot_be(call_rds: BareRegionClient, more: dict[str, Any], code: str) -> None:
    with pytest.raises(AwsError) as caught:
        make_subnet_group(call_rds, **more)
    assert (caught.value.code, caught.value.status) == (code, 400)


def test_a_subnet_group_once_only_and_fifty_at_most(call_rds: BareRegionClient) -> None:
    make_subnet_group(call_rds, "my group.1_a-b")
    with pytest.raises(AwsError) as caught:
        make_subnet_group(call_rds, "My group.1_a-b")
    assert caught.value.code == "DBSubnetGroupAlreadyExists"
    for number in range(48):
        make_subnet_group(call_rds, f"g{number}")
    with pytest.raises(AwsError) as caught:
        make_subnet_group(call_rds, "more")
    assert caught.value.code == "DBSubnetGroupQuotaExceeded"


def test_tags_are_added_shown_and_removed(call_rds: BareRegionClient, bare_region: BareRegion) -> None:
    arn = store_cluster(bare_region)["DBClusterArn"]
    store_initial_tags(bare_region, arn, [{"Key": "b", "Value": "1"}])
    call_rds(
        "AddTagsToResource", ResourceName=arn, Tags=[{"Key": "a", "Value": ""}, {"Key": "b", "Value": "2"}]
    )
    assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == [
        {"Key": "a", "Value": ""},
        {"Key": "b", "Value": "2"},
    ]
    call_rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["b", "nothing"])
    assert list_tags(bare_region, arn) == [{"Key": "a", "Value": ""}]
    call_rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["a"])
    assert list_tags(bare_region, arn) == []


def test_an_arn_in_other_letters_has_the_same_tags(
    call_rds: BareRegionClient, bare_region: BareRegion
) -> None:
    arn = store_cluster(bare_region, "shop")["DBClusterArn"]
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
def test_tags_of_what_is_not_there(
    call_rds: BareRegionClient, bare_region: BareRegion, kind: str, name: str, code: str
) -> None:
    arn = bare_region.arn(kind, name)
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
def test_no_arn_of_this_region(call_rds: BareRegionClient, arn: str) -> None:
    assert expect_error(call_rds, "ListTagsForResource", ResourceName=arn)[:2] == (
        "InvalidParameterValue",
        400,
    )


def test_default_groups_have_tags_too(call_rds: BareRegionClient, bare_region: BareRegion) -> None:
    for arn in (
        bare_region.arn("pg", DEFAULT_GROUP),
        bare_region.arn("cluster-pg", DEFAULT_GROUP),
        bare_region.arn("subgrp", "default"),
    ):
        assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == []


def test_the_limits_of_tags(call_rds: BareRegionClient, bare_region: BareRegion) -> None:
    """API `Tag`: key 1–128, value up to 256, no `aws:` or `rds:` first, letters, digits, spaces, signs."""
    arn = store_instance(bare_region)["DBInstanceArn"]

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
    twice = [{"Key": "a", "Value": "1"}, {"Key": "a", "Value": "2"}]
    assert (
        expect_error(call_rds, "AddTagsToResource", ResourceName=arn, Tags=twice)[0]
        == "InvalidParameterValue"
    )
    member = call_rds.model.shape_for("Tag").members["Key"].documentation
    assert "from 1 to 128" in member
    assert "<code>rds:</code>" in member
