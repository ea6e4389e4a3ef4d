"""The status of a cluster's own endpoints."""

from __future__ import annotations

from pathlib import Path

from support.paper import PaperRegion
from support.paper_regions import paper_lab


def statuses(region: PaperRegion, cluster: str) -> dict[str, str]:
    endpoints = region.rds("DescribeDBClusterEndpoints", DBClusterIdentifier=cluster)["DBClusterEndpoints"]
    return {endpoint["EndpointType"]: endpoint["Status"] for endpoint in endpoints}


def test_endpoints_are_creating_until_the_first_instance_is_available(region: PaperRegion) -> None:
    region.cluster("shop", instances=0)
    assert statuses(region, "shop") == {"WRITER": "creating", "READER": "creating"}
    region.instance("shop", "shop-1")
    region.settled("shop")
    region.stand_still()
    region.instance("shop", "shop-2")
    assert statuses(region, "shop") == {"WRITER": "available", "READER": "available"}


def test_writer_endpoint_of_a_secondary_cluster_is_inactive(tmp_path: Path) -> None:
    with paper_lab(tmp_path) as (home, away):
        source = home.described(home.cluster("shop"))["DBClusterArn"]
        home.rds("CreateGlobalCluster", GlobalClusterIdentifier="world", SourceDBClusterIdentifier=source)
        away.rds(
            "CreateDBCluster",
            DBClusterIdentifier="far",
            Engine="aurora-postgresql",
            GlobalClusterIdentifier="world",
        )
        assert statuses(away, "far") == {"WRITER": "inactive", "READER": "creating"}
        assert statuses(home, "shop")["WRITER"] == "available"
        inactive = [{"Name": "db-cluster-endpoint-status", "Values": ["inactive"]}]
        assert len(away.rds("DescribeDBClusterEndpoints", Filters=inactive)["DBClusterEndpoints"]) == 1
