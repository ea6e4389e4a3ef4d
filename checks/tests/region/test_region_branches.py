"""Branches: boto3 makes one, fills it, lets it pause, and sees it gone on the lab clock."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import pytest

from support import marks
from support.api.stub_server import expect_client_error
from support.live.region import LocalRegion, eventually, start_local_region

COUNT = "SELECT count(*) FROM orders"
HOUR = 3600


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    """Its hours take 3.6 s."""
    with start_local_region(scale=1000.0) as found:
        yield found


@pytest.fixture(scope="module")
def shop(region: LocalRegion) -> str:
    name = region.create_cluster(1)
    region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE orders AS SELECT 1 AS id")
    return name


def made(region: LocalRegion, shop: str, name: str, **more: Any) -> dict[str, Any]:
    """A new branch that is available."""
    region.rds.create_branch(BranchName=name, SourceDBClusterIdentifier=shop, **more)
    return eventually(lambda: found(region, shop, name, "available"), f"{name} is available")


def found(region: LocalRegion, shop: str, name: str, status: str) -> dict[str, Any] | None:
    (branch,) = region.rds.describe_branches(DBClusterIdentifier=shop, BranchName=name)["Branches"]
    assert branch["Status"] != "failed"
    return dict(branch) if branch["Status"] == status else None


def test_it_is_a_writable_copy_that_goes_by_itself(region: LocalRegion, shop: str) -> None:
    branch = made(region, shop, "Fix-42", TtlSeconds=2 * HOUR, Tags=[{"Key": "pr", "Value": "42"}])
    assert branch["TagList"] == [{"Key": "pr", "Value": "42"}]
    region.query(branch["Endpoint"], "INSERT INTO orders VALUES (2), (3)")
    assert region.query(branch["Endpoint"], COUNT) == [(3,)]
    assert region.query(region.describe_cluster(shop)["Endpoint"], COUNT) == [(1,)]
    assert branch["BranchExpiryTime"] > datetime.now(UTC)

    def gone() -> bool:
        names = [item["BranchName"] for item in region.rds.describe_branches()["Branches"]]
        clusters = region.rds.describe_db_clusters()["DBClusters"]
        return "Fix-42" not in names and branch["Endpoint"] not in {item["Endpoint"] for item in clusters}

    eventually(gone, "its time has come")


@marks.clusters
def test_it_pauses_and_a_connection_wakes_it(region: LocalRegion, shop: str) -> None:
    branch = made(region, shop, "idle", ScalingConfiguration={"MaxCapacity": 2})
    assert branch["ScalingConfiguration"] == {"MaxCapacity": 2.0, "SecondsUntilAutoPause": 300}
    name = branch["Endpoint"].partition(".")[0]

    def paused() -> bool:
        events = region.rds.describe_events(SourceIdentifier=name, SourceType="db-instance")["Events"]
        return any("paus" in event["Message"].lower() for event in events)

    eventually(paused, "it pauses")
    assert region.query(branch["Endpoint"], COUNT) == [(1,)]
    region.rds.delete_branch(BranchName="IDLE", DBClusterIdentifier=shop)


@marks.clusters
def test_a_branch_of_a_branch_has_its_data_and_goes_first(region: LocalRegion, shop: str) -> None:
    first = made(region, shop, "first", TtlSeconds=90 * 24 * HOUR)
    region.query(first["Endpoint"], "INSERT INTO orders VALUES (2)")
    second = made(region, shop, "second", SourceBranchName="first")
    assert second["SourceArn"] == first["BranchArn"]
    filters = {"root-db-cluster-identifier": shop, "status": "available"}
    listed = region.rds.describe_branches(
        Filters=[{"Name": name, "Values": [value]} for name, value in filters.items()]
    )
    assert {"first", "second"} <= {item["BranchName"] for item in listed["Branches"]}
    assert region.query(second["Endpoint"], COUNT) == [(2,)]
    again = {"BranchName": "third", "SourceDBClusterIdentifier": shop, "SourceBranchName": "second"}
    assert expect_client_error(region.rds.create_branch, **again)[0] == "InvalidBranchState"
    assert (
        expect_client_error(region.rds.delete_branch, BranchName="first", DBClusterIdentifier=shop)[0]
        == "InvalidBranchState"
    )
    for name in ("second", "first"):
        region.rds.delete_branch(BranchName=name, DBClusterIdentifier=shop)
        eventually(
            lambda name=name: (
                name not in {item["BranchName"] for item in region.rds.describe_branches()["Branches"]}
            ),
            f"{name} is gone",
        )


@marks.clusters
def test_a_cluster_goes_with_its_instances_and_its_branches(region: LocalRegion) -> None:
    name = region.create_cluster(2)
    made(region, name, "leaf", TtlSeconds=90 * 24 * HOUR)
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteDBInstances=True)
    region.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)
    eventually(
        lambda: "leaf" not in {item["BranchName"] for item in region.rds.describe_branches()["Branches"]},
        "its branch is gone, too",
    )
