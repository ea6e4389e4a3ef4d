"""CreateDBCluster with express configuration, on fake servers."""

from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.state.common import QUOTAS
from support.fakes.documents import store_security_groups
from support.fakes.planes import FakePlane
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

EXPRESS = {"DBClusterIdentifier": "shop", "Engine": "aurora-postgresql", "WithExpressConfiguration": True}
REFUSED_PARAMS: list[tuple[dict[str, Any], str]] = [
    ({"Engine": "aurora-mysql"}, "only the engine aurora-postgresql"),
    ({"EngineVersion": "17"}, "EngineVersion. .* upgrade it afterwards"),
    ({"MasterUserPassword": "correct-horse-9"}, r"support MasterUserPassword\. .* token"),
    ({"ManageMasterUserPassword": True}, "token"),
    ({"MasterUserAuthenticationType": "password"}, "token"),
    ({"EnableIAMDatabaseAuthentication": False}, "token"),
    ({"StorageEncrypted": True}, "key that AWS owns"),
    ({"KmsKeyId": "alias/mine"}, "key that AWS owns"),
    ({"DatabaseName": "shop"}, r"support DatabaseName\. .* CREATE DATABASE"),
    ({"Port": 6000}, "default port"),
    ({"StorageType": "aurora-iopt1"}, "ModifyDBCluster"),
    ({"BackupRetentionPeriod": 7}, "ModifyDBCluster"),
    ({"DBClusterParameterGroupName": "mine"}, "ModifyDBCluster"),
    ({"EnableHttpEndpoint": True}, "call EnableHttpEndpoint"),
    ({"AvailabilityZones": ["us-west-2a"]}, "chosen for you"),
    ({"DBSubnetGroupName": "default"}, "in no VPC"),
    ({"VpcSecurityGroupIds": ["sg-0123"]}, "in no VPC"),
    ({"EnableVPCNetworking": True}, "either VPC networking or"),
    ({"EnableInternetAccessGateway": False}, "either VPC networking or"),
    ({"GlobalClusterIdentifier": "world"}, "requires VPC networking"),
]


def test_one_call_creates_cluster_and_serverless_writer(fake_region: FakeRegion) -> None:
    cluster = fake_region.rds("CreateDBCluster", **EXPRESS)["DBCluster"]
    expected = {
        "MasterUsername": "postgres",
        "IAMDatabaseAuthenticationEnabled": True,
        "VPCNetworkingEnabled": False,
        "InternetAccessGatewayEnabled": True,
        "VpcSecurityGroups": [],
        "StorageEncryptionType": "sse-rds",
        "BackupRetentionPeriod": 1,
        "ServerlessV2ScalingConfiguration": {
            "MinCapacity": 0,
            "MaxCapacity": 16,
            "SecondsUntilAutoPause": 300,
        },
    }
    assert {name: cluster[name] for name in expected} == expected
    assert "DBSubnetGroup" not in cluster
    fake_region.wait_for_status("shop")
    (writer,) = fake_region.rds("DescribeDBInstances")["DBInstances"]
    assert writer["DBInstanceIdentifier"] == fake_region.writer_id("shop") == "shop-instance-1"
    assert (writer["DBInstanceClass"], writer["VPCNetworkingEnabled"]) == ("db.serverless", False)
    assert "DBSubnetGroup" not in writer
    plane = fake_region.cluster_plane("shop")
    assert (plane.iam_users, plane.passwords) == ({"postgres"}, {})


def test_settings_that_can_be_chosen_are_applied(fake_region: FakeRegion) -> None:
    chosen = {"MasterUsername": "owner", "DeletionProtection": True}
    capacity = {"MinCapacity": 0.5, "MaxCapacity": 4}
    cluster = fake_region.rds(
        "CreateDBCluster", **EXPRESS, **chosen, Port=5432, ServerlessV2ScalingConfiguration=capacity
    )["DBCluster"]
    assert {name: cluster[name] for name in chosen} == chosen
    assert cluster["ServerlessV2ScalingConfiguration"] == capacity


def test_capacity_can_be_corrected_afterwards(fake_region: FakeRegion) -> None:
    fake_region.rds("CreateDBCluster", **EXPRESS)
    fake_region.wait_for_status("shop")
    capacity = {"MinCapacity": 0, "MaxCapacity": 2}
    cluster = fake_region.rds(
        "ModifyDBCluster",
        DBClusterIdentifier="shop",
        ApplyImmediately=True,
        ServerlessV2ScalingConfiguration=capacity,
    )["DBCluster"]
    assert capacity.items() <= cluster["ServerlessV2ScalingConfiguration"].items()


def test_contradicting_parameters_are_refused_and_create_nothing(fake_region: FakeRegion) -> None:
    for params, message in REFUSED_PARAMS:
        with pytest.raises(AwsError, match=f"InvalidParameterCombination: .*{message}"):
            fake_region.rds("CreateDBCluster", **(EXPRESS | params))
    assert fake_region.rds("DescribeDBClusters")["DBClusters"] == []


def test_no_cluster_remains_if_writer_exceeds_quota(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(QUOTAS, "DBInstances", 0)
    with pytest.raises(AwsError, match="InstanceQuotaExceeded"):
        fake_region.rds("CreateDBCluster", **EXPRESS)
    assert fake_region.rds("DescribeDBClusters")["DBClusters"] == []


def test_writer_name_is_valid_and_unique_for_long_identifiers(fake_region: FakeRegion) -> None:
    stem = "a" * 51
    for number in (1, 2):
        name = f"{stem}-{str(number) * 11}"
        fake_region.rds("CreateDBCluster", **(EXPRESS | {"DBClusterIdentifier": name}))
        assert fake_region.writer_id(name) == f"{stem}-instance-{number}"


def test_can_be_created_in_a_vpc(fake_region: FakeRegion) -> None:
    in_vpc = {"EnableVPCNetworking": True, "EnableInternetAccessGateway": False}
    store_security_groups(fake_region, "sg-0123")
    fake_region.rds("CreateDBCluster", **EXPRESS, **in_vpc, VpcSecurityGroupIds=["sg-0123"])
    fake_region.wait_for_status("shop")
    cluster = fake_region.describe_cluster("shop")
    assert (cluster["VPCNetworkingEnabled"], cluster["InternetAccessGatewayEnabled"]) == (True, False)
    assert cluster["DBSubnetGroup"] == "default"
    assert cluster["VpcSecurityGroups"][0]["VpcSecurityGroupId"] == "sg-0123"
    assert fake_region.cluster_plane("shop").iam_users == {"postgres"}


def test_survives_restart_of_region_then_fails_over_and_is_deleted(tmp_path: Path) -> None:
    planes: dict[str, FakePlane] = {}
    with start_fake_region(tmp_path, planes) as region:
        region.rds("CreateDBCluster", **EXPRESS)
        region.add_instance("shop", "shop-reader")
        region.wait_for_status("shop")
    with start_fake_region(tmp_path, planes) as region:
        region.wait_for_status("shop")
        assert region.describe_cluster("shop")["InternetAccessGatewayEnabled"]
        region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-reader")
        region.wait_for_status("shop")
        assert region.writer_id("shop") == "shop-reader"
        region.rds(
            "DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True, DeleteDBInstances=True
        )
        eventually(lambda: not region.rds("DescribeDBClusters")["DBClusters"], "the cluster is deleted")
