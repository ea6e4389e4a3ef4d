"""Tests of the status of a cluster's writer and reader endpoints."""

from pathlib import Path

from support.fakes.region import FakeRegion, start_two_fake_regions


def endpoint_statuses(region: FakeRegion, cluster: str) -> dict[str, str]:
    endpoints = region.rds("DescribeDBClusterEndpoints", DBClusterIdentifier=cluster)["DBClusterEndpoints"]
    return {endpoint["EndpointType"]: endpoint["Status"] for endpoint in endpoints}


def test_endpoints_are_creating_until_first_instance_is_available(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=0)
    assert endpoint_statuses(fake_region, "shop") == {"WRITER": "creating", "READER": "creating"}
    fake_region.add_instance("shop", "shop-1")
    fake_region.wait_for_status("shop")
    fake_region.stop_controllers()
    fake_region.add_instance("shop", "shop-2")
    assert endpoint_statuses(fake_region, "shop") == {"WRITER": "available", "READER": "available"}


def test_writer_endpoint_of_secondary_cluster_is_inactive(tmp_path: Path) -> None:
    with start_two_fake_regions(tmp_path) as (first_region, other_region):
        source = first_region.describe_cluster(first_region.create_cluster("shop"))["DBClusterArn"]
        first_region.rds(
            "CreateGlobalCluster", GlobalClusterIdentifier="world", SourceDBClusterIdentifier=source
        )
        other_region.rds(
            "CreateDBCluster",
            DBClusterIdentifier="far",
            Engine="aurora-postgresql",
            GlobalClusterIdentifier="world",
        )
        assert endpoint_statuses(other_region, "far") == {"WRITER": "inactive", "READER": "creating"}
        assert endpoint_statuses(first_region, "shop")["WRITER"] == "available"
        inactive = [{"Name": "db-cluster-endpoint-status", "Values": ["inactive"]}]
        assert (
            len(other_region.rds("DescribeDBClusterEndpoints", Filters=inactive)["DBClusterEndpoints"]) == 1
        )
