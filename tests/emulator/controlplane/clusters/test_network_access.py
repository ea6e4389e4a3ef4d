"""Clusters with an internet access gateway: restrictions, restores, and moves into and out of a VPC."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import maintenance
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from support.fakes.documents import store_security_groups
from support.fakes.region import MASTER_LOGIN, FakeRegion
from support.live.proxies import PROXY_NETWORK_PARAMS
from support.waiting import eventually

ENGINE = {"Engine": "aurora-postgresql"}
GATEWAY = {"EnableVPCNetworking": False, "EnableInternetAccessGateway": True}
VPC = {"EnableVPCNetworking": True, "EnableInternetAccessGateway": False}
IAM = {"EnableIAMDatabaseAuthentication": True}
IAM_MASTER = {**IAM, "MasterUserAuthenticationType": "iam-db-auth"}


@pytest.fixture
def region(fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> FakeRegion:
    """A region with the express cluster `shop`, whose maintenance window is closed."""
    monkeypatch.setattr(maintenance, "is_maintenance_window_open", lambda *_: False)
    fake_region.rds(
        "CreateDBCluster",
        DBClusterIdentifier="shop",
        WithExpressConfiguration=True,
        ServerlessV2ScalingConfiguration={"MinCapacity": 0.5},
        **ENGINE,
    )
    fake_region.wait_for_status("shop")
    return fake_region


def modify(region: FakeRegion, name: str = "shop", /, **params: Any) -> dict[str, Any]:
    region.rds("ModifyDBCluster", DBClusterIdentifier=name, **params)
    region.wait_for_status(name)
    return region.describe_cluster(name)


def test_gateway_refuses_passwords_ports_and_vpc_settings(region: FakeRegion) -> None:
    before = region.store.get(CLUSTER, "shop")
    refused: list[tuple[dict[str, Any], str]] = [
        ({"EnableIAMDatabaseAuthentication": False}, "only IAM"),
        ({"MasterUserPassword": "correct-horse-9"}, "only IAM"),
        ({"ManageMasterUserPassword": True}, "only IAM"),
        ({"MasterUserAuthenticationType": "password"}, "only IAM"),
        ({"Port": 6000}, "default port"),
        ({"VpcSecurityGroupIds": ["sg-0123"]}, "in no VPC"),
        ({"DBSubnetGroupName": "default"}, "in no VPC"),
        ({"EnableVPCNetworking": True}, "either VPC networking or"),
        ({"EnableInternetAccessGateway": False}, "either VPC networking or"),
    ]
    for params, message in refused:
        with pytest.raises(AwsError, match=f"InvalidParameterCombination: .*{message}"):
            modify(region, ApplyImmediately=True, **params)
    assert region.store.get(CLUSTER, "shop") == before
    assert modify(region, BackupRetentionPeriod=7)["BackupRetentionPeriod"] == 7


def test_features_that_need_a_vpc_are_refused(region: FakeRegion) -> None:
    arn = region.describe_cluster("shop")["DBClusterArn"]
    with pytest.raises(AwsError, match="A global cluster requires VPC networking"):
        region.rds("CreateGlobalCluster", GlobalClusterIdentifier="world", SourceDBClusterIdentifier=arn)
    with pytest.raises(AwsError, match=r"SourceClusterNotSupportedFault: .*gateway"):
        region.rds("CreateBlueGreenDeployment", BlueGreenDeploymentName="next", Source=arn)
    with pytest.raises(AwsError, match="PubliclyAccessible requires VPC networking"):
        region.add_instance("shop", "shop-2", PubliclyAccessible=True)
    auth = [{"SecretArn": "arn:aws:secretsmanager:us-west-2:123456789012:secret:app-AbCdEf"}]
    region.rds(
        "CreateDBProxy", DBProxyName="pool", EngineFamily="POSTGRESQL", Auth=auth, **PROXY_NETWORK_PARAMS
    )
    with pytest.raises(AwsError, match="RDS Proxy requires VPC networking"):
        region.rds("RegisterDBProxyTargets", DBProxyName="pool", DBClusterIdentifiers=["shop"])


def test_move_into_vpc_keeps_endpoint_and_allows_a_password(region: FakeRegion) -> None:
    endpoint = region.describe_cluster("shop")["Endpoint"]
    password = {"MasterUserAuthenticationType": "password", "MasterUserPassword": "correct-horse-9"}
    cluster = modify(region, ApplyImmediately=True, **VPC, **password)
    assert (cluster["Endpoint"], cluster["DBSubnetGroup"]) == (endpoint, "default")
    assert (cluster["VPCNetworkingEnabled"], cluster["PendingModifiedValues"]) == (True, {})
    (writer,) = region.rds("DescribeDBInstances")["DBInstances"]
    assert writer["VpcSecurityGroups"] == cluster["VpcSecurityGroups"] != []
    plane = region.cluster_plane("shop")
    assert (plane.iam_users, plane.passwords) == (set(), {"postgres": "correct-horse-9"})


def test_move_waits_for_maintenance_window(region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> None:
    store_security_groups(region, "sg-0123")
    cluster = modify(region, **VPC, VpcSecurityGroupIds=["sg-0123"])
    assert cluster["PendingModifiedValues"] == {
        "VPCNetworkingEnabled": True,
        "InternetAccessGatewayEnabled": False,
    }
    assert (cluster["VPCNetworkingEnabled"], cluster["VpcSecurityGroups"]) == (False, [])
    with pytest.raises(AwsError, match="pending change of its network"):
        modify(region, **GATEWAY)
    monkeypatch.setattr(maintenance, "is_maintenance_window_open", lambda *_: True)
    region.wake_cluster("shop")
    eventually(lambda: region.describe_cluster("shop")["VPCNetworkingEnabled"], "the cluster is in the VPC")
    assert region.describe_cluster("shop")["VpcSecurityGroups"][0]["VpcSecurityGroupId"] == "sg-0123"


def test_move_out_of_vpc_names_every_obstacle(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("old", instances=0)
    fake_region.add_instance("old", "old-1", PubliclyAccessible=True)
    fake_region.wait_for_status("old")
    with pytest.raises(AwsError, match=r"EnableIAMDatabaseAuthentication .* iam-db-auth, .* public access"):
        modify(fake_region, "old", **GATEWAY)
    fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="old-1", PubliclyAccessible=False)
    cluster = modify(fake_region, "old", ApplyImmediately=True, **GATEWAY, **IAM_MASTER)
    assert (cluster["InternetAccessGatewayEnabled"], cluster["VpcSecurityGroups"]) == (True, [])
    assert fake_region.cluster_plane("old").iam_users == {"teacher"}


def test_full_configuration_with_gateway_needs_iam_master_user(fake_region: FakeRegion) -> None:
    params = {"DBClusterIdentifier": "bare", **ENGINE, **GATEWAY}
    with pytest.raises(AwsError, match="only IAM"):
        fake_region.rds("CreateDBCluster", **params, **MASTER_LOGIN)
    with pytest.raises(AwsError, match="requires MasterUserAuthenticationType"):
        fake_region.rds("CreateDBCluster", **params, **IAM, MasterUsername="owner")
    cluster = fake_region.rds("CreateDBCluster", **params, **IAM_MASTER, MasterUsername="owner")["DBCluster"]
    assert (cluster["InternetAccessGatewayEnabled"], cluster["DBClusterMembers"]) == (True, [])


def test_restore_lands_in_vpc_unless_it_asks_for_gateway(region: FakeRegion) -> None:
    def snapshot() -> Any:
        return region.rds("DescribeDBClusterSnapshots", DBClusterSnapshotIdentifier="copy")[
            "DBClusterSnapshots"
        ][0]

    def restore(name: str, **params: Any) -> Any:
        return region.rds(
            "RestoreDBClusterFromSnapshot",
            DBClusterIdentifier=name,
            SnapshotIdentifier="copy",
            **ENGINE,
            **params,
        )["DBCluster"]

    region.rds("CreateDBClusterSnapshot", DBClusterIdentifier="shop", DBClusterSnapshotIdentifier="copy")
    eventually(lambda: snapshot()["Status"] == "available", "the snapshot is available")
    assert "VpcId" not in snapshot()
    assert restore("private")["DBSubnetGroup"] == "default"
    with pytest.raises(AwsError, match="requires EnableIAMDatabaseAuthentication"):
        restore("public", **GATEWAY)
    assert restore("public", **GATEWAY, **IAM)["InternetAccessGatewayEnabled"]
    region.wait_for_status("public")
    assert region.cluster_plane("public").iam_users == {"postgres"}
