"""MasterUserAuthenticationType, on fake servers."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.fakes.region import FakeRegion
from support.waiting import eventually

IAM_MASTER = {"EnableIAMDatabaseAuthentication": True, "MasterUserAuthenticationType": "iam-db-auth"}
CLUSTER = {"DBClusterIdentifier": "shop", "Engine": "aurora-postgresql", "MasterUsername": "teacher"}


def modify(region: FakeRegion, **params: Any) -> None:
    region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **params)
    region.wait_for_status("shop")


def test_invalid_requests_are_refused(fake_region: FakeRegion) -> None:
    refused: list[tuple[dict[str, Any], str]] = [
        ({"MasterUserAuthenticationType": "kerberos"}, "must be password or iam-db-auth"),
        ({"Engine": "aurora-mysql"}, "only valid for aurora-postgresql"),
        ({"MasterUserPassword": "correct-horse-9"}, "can't specify MasterUserPassword"),
        ({"ManageMasterUserPassword": True}, "can't specify ManageMasterUserPassword"),
    ]
    for params, message in refused:
        with pytest.raises(AwsError, match=message):
            fake_region.rds("CreateDBCluster", **(CLUSTER | IAM_MASTER | params))


def test_iam_master_user_cannot_be_left_without_a_login(fake_region: FakeRegion) -> None:
    fake_region.rds("CreateDBCluster", **CLUSTER, **IAM_MASTER)
    fake_region.wait_for_status("shop")
    for params in (
        {"EnableIAMDatabaseAuthentication": False},
        {"MasterUserAuthenticationType": "password"},
        {"MasterUserPassword": "correct-horse-9"},
    ):
        with pytest.raises(AwsError, match="uses IAM authentication and has no password"):
            modify(fake_region, **params)


def test_change_without_instances_is_applied_by_first_writer(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=0)
    modify(fake_region, **IAM_MASTER)
    fake_region.add_instance("shop", "shop-1")
    eventually(lambda: fake_region.cluster_plane("shop").iam_users == {"teacher"}, "rds_iam is granted")


def test_switch_to_iam_ends_password_management(fake_region: FakeRegion) -> None:
    fake_region.rds("CreateDBCluster", **CLUSTER, ManageMasterUserPassword=True)
    fake_region.add_instance("shop", "shop-1")
    fake_region.wait_for_status("shop")
    with pytest.raises(AwsError, match="set ManageMasterUserPassword to false"):
        modify(fake_region, **IAM_MASTER)
    modify(fake_region, **IAM_MASTER, ManageMasterUserPassword=False)
    assert "MasterUserSecret" not in fake_region.describe_cluster("shop")
    assert fake_region.cluster_plane("shop").passwords == {}
