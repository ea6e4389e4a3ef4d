"""Tests of the actions on DB subnet groups."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_SUBNETS
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags
from support.fakes.documents import store_cluster
from support.fakes.region import FakeRegion, RdsClient, expect_error

SUBNETS = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]


def create_subnet_group(call: RdsClient, name: str = "Mine", **extra: Any) -> Any:
    params = {
        "DBSubnetGroupName": name,
        "DBSubnetGroupDescription": "of a test",
        "SubnetIds": SUBNETS,
        **extra,
    }
    return call("CreateDBSubnetGroup", **params)["DBSubnetGroup"]


def test_default_subnet_group_covers_three_zones_and_is_immutable(call_rds: RdsClient) -> None:
    [group] = call_rds("DescribeDBSubnetGroups")["DBSubnetGroups"]
    assert group["DBSubnetGroupName"] == "default"
    zones = [item["SubnetAvailabilityZone"]["Name"] for item in group["Subnets"]]
    assert zones == ["us-west-2a", "us-west-2b", "us-west-2c"]
    for operation in ("DeleteDBSubnetGroup", "ModifyDBSubnetGroup"):
        extra = {"SubnetIds": SUBNETS} if operation.startswith("Modify") else {}
        assert expect_error(call_rds, operation, DBSubnetGroupName="Default", **extra)[:2] == (
            "InvalidDBSubnetGroupStateFault",
            400,
        )


def test_subnet_group_is_created_modified_and_deleted_only_when_unused(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    group = create_subnet_group(call_rds, Tags=[{"Key": "a", "Value": "b"}])
    assert (group["DBSubnetGroupName"], group["SubnetGroupStatus"]) == ("mine", "Complete")
    assert list_tags(idle_region, group["DBSubnetGroupArn"]) == [{"Key": "a", "Value": "b"}]
    assert len(call_rds("DescribeDBSubnetGroups")["DBSubnetGroups"]) == 2
    changed = call_rds(
        "ModifyDBSubnetGroup", DBSubnetGroupName="mine", SubnetIds=[*SUBNETS, DEFAULT_SUBNETS[2]]
    )
    assert changed["DBSubnetGroup"]["DBSubnetGroupDescription"] == "of a test"
    assert len(changed["DBSubnetGroup"]["Subnets"]) == 3

    store_cluster(idle_region, DBSubnetGroup="mine")
    assert expect_error(call_rds, "DeleteDBSubnetGroup", DBSubnetGroupName="mine")[:2] == (
        "InvalidDBSubnetGroupStateFault",
        400,
    )
    idle_region.store.delete("DBCluster", "c1")
    call_rds("DeleteDBSubnetGroup", DBSubnetGroupName="MINE")
    assert expect_error(call_rds, "DescribeDBSubnetGroups", DBSubnetGroupName="mine")[:2] == (
        "DBSubnetGroupNotFoundFault",
        404,
    )
    assert list_tags(idle_region, group["DBSubnetGroupArn"]) == []


@pytest.mark.parametrize(
    ("extra", "code"),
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
def test_subnet_group_with_invalid_subnets_or_name_is_rejected(
    call_rds: RdsClient, extra: dict[str, Any], code: str
) -> None:
    with pytest.raises(AwsError) as caught:
        create_subnet_group(call_rds, **extra)
    assert (caught.value.code, caught.value.status) == (code, 400)


def test_duplicate_subnet_group_and_more_than_fifty_are_rejected(call_rds: RdsClient) -> None:
    create_subnet_group(call_rds, "my group.1_a-b")
    with pytest.raises(AwsError) as caught:
        create_subnet_group(call_rds, "My group.1_a-b")
    assert caught.value.code == "DBSubnetGroupAlreadyExists"
    for number in range(48):
        create_subnet_group(call_rds, f"g{number}")
    with pytest.raises(AwsError) as caught:
        create_subnet_group(call_rds, "more")
    assert caught.value.code == "DBSubnetGroupQuotaExceeded"
