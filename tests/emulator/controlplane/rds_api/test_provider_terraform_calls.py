"""Requests that Terraform's AWS provider sends for ordinary configurations, on fake servers."""

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.dsql.provider import DsqlProvider
from support.fakes.region import FakeRegion


@pytest.fixture
def region(fake_region: FakeRegion) -> FakeRegion:
    return fake_region


def test_apply_immediately_alone_is_accepted_and_changes_nothing(region: FakeRegion) -> None:
    region.create_cluster("shop")
    for operation, name in (
        ("ModifyDBCluster", {"DBClusterIdentifier": "shop"}),
        ("ModifyDBInstance", {"DBInstanceIdentifier": "shop-1"}),
    ):
        for apply_immediately in (False, True):
            region.rds(operation, **name, ApplyImmediately=apply_immediately)
            assert region.statuses("shop") == {"available"}
        with pytest.raises(AwsError, match="No modifications were requested"):
            region.rds(operation, **name)


def test_presigned_url_is_accepted(region: FakeRegion) -> None:
    region.create_cluster(
        "shop", 0, PreSignedUrl="https://rds.eu-west-1.amazonaws.com/?Action=CreateDBCluster"
    )
    assert region.statuses("shop") == {"available"}


def test_dsql_cluster_has_a_vpc_endpoint_service_name(region: FakeRegion) -> None:
    region.stop_controllers()
    dsql = DsqlProvider(region)
    cluster = dsql.create_cluster(multiRegionProperties={"witnessRegion": "us-east-2"})  # so no server starts
    assert dsql.get_vpc_endpoint_service_name(identifier=cluster["identifier"]) == {
        "serviceName": "com.amazonaws.us-west-2.dsql-fnh4",
        "clusterVpcEndpoint": cluster["endpoint"],
    }
    with pytest.raises(AwsError) as caught:
        dsql.get_vpc_endpoint_service_name(identifier="a" * 26)
    assert caught.value.code == "ResourceNotFoundException"
