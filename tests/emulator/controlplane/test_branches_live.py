"""Branches of a real cluster: copying, auto-pause, nesting, expiry and deletion."""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import pytest

from support.api.stub_server import expect_client_error
from support.live.region import LocalRegion, eventually, start_local_region

COUNT_SQL = "SELECT count(*) FROM orders"
HOUR_SECONDS = 3600


@pytest.fixture(scope="module")
def region() -> Iterator[LocalRegion]:
    """A region in which a lab hour takes 3.6 seconds."""
    with start_local_region(scale=1000.0) as region:
        yield region


@pytest.fixture(scope="module")
def source_cluster(region: LocalRegion) -> str:
    name = region.create_cluster(1)
    region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE orders AS SELECT 1 AS id")
    return name


def create_branch(region: LocalRegion, cluster: str, name: str, **params: Any) -> dict[str, Any]:
    """Create a branch, wait until it is available, and return it."""
    region.rds.create_branch(BranchName=name, SourceDBClusterIdentifier=cluster, **params)
    return eventually(
        lambda: find_branch_with_status(region, cluster, name, "available"), f"{name} is available"
    )


def find_branch_with_status(
    region: LocalRegion, cluster: str, name: str, status: str
) -> dict[str, Any] | None:
    (branch,) = region.rds.describe_branches(DBClusterIdentifier=cluster, BranchName=name)["Branches"]
    assert branch["Status"] != "failed"
    return dict(branch) if branch["Status"] == status else None


@pytest.mark.slow
def test_branch_is_writable_copy_and_is_deleted_after_ttl(region: LocalRegion, source_cluster: str) -> None:
    branch = create_branch(
        region, source_cluster, "Fix-42", TtlSeconds=2 * HOUR_SECONDS, Tags=[{"Key": "pr", "Value": "42"}]
    )
    assert branch["TagList"] == [{"Key": "pr", "Value": "42"}]
    region.query(branch["Endpoint"], "INSERT INTO orders VALUES (2), (3)")
    assert region.query(branch["Endpoint"], COUNT_SQL) == [(3,)]
    assert region.query(region.describe_cluster(source_cluster)["Endpoint"], COUNT_SQL) == [(1,)]
    assert branch["BranchExpiryTime"] > datetime.now(UTC)

    def is_deleted() -> bool:
        names = [item["BranchName"] for item in region.rds.describe_branches()["Branches"]]
        clusters = region.rds.describe_db_clusters()["DBClusters"]
        return "Fix-42" not in names and branch["Endpoint"] not in {item["Endpoint"] for item in clusters}

    eventually(is_deleted, "the branch has expired")


@pytest.mark.slow
def test_idle_branch_pauses_and_connection_resumes_it(region: LocalRegion, source_cluster: str) -> None:
    branch = create_branch(region, source_cluster, "idle", ScalingConfiguration={"MaxCapacity": 2})
    assert branch["ScalingConfiguration"] == {"MaxCapacity": 2.0, "SecondsUntilAutoPause": 300}
    name = branch["Endpoint"].partition(".")[0]

    def has_paused() -> bool:
        events = region.rds.describe_events(SourceIdentifier=name, SourceType="db-instance")["Events"]
        return any("paus" in event["Message"].lower() for event in events)

    eventually(has_paused, "the idle branch pauses")
    assert region.query(branch["Endpoint"], COUNT_SQL) == [(1,)]
    region.rds.delete_branch(BranchName="IDLE", DBClusterIdentifier=source_cluster)


@pytest.mark.slow
def test_nested_branch_has_parent_data_and_must_be_deleted_first(
    region: LocalRegion, source_cluster: str
) -> None:
    first = create_branch(region, source_cluster, "first", TtlSeconds=90 * 24 * HOUR_SECONDS)
    region.query(first["Endpoint"], "INSERT INTO orders VALUES (2)")
    second = create_branch(region, source_cluster, "second", SourceBranchName="first")
    assert second["SourceArn"] == first["BranchArn"]
    filters = {"root-db-cluster-identifier": source_cluster, "status": "available"}
    listed = region.rds.describe_branches(
        Filters=[{"Name": name, "Values": [value]} for name, value in filters.items()]
    )
    assert {"first", "second"} <= {item["BranchName"] for item in listed["Branches"]}
    assert region.query(second["Endpoint"], COUNT_SQL) == [(2,)]
    third = {"BranchName": "third", "SourceDBClusterIdentifier": source_cluster, "SourceBranchName": "second"}
    assert expect_client_error(region.rds.create_branch, **third)[0] == "InvalidBranchState"
    assert (
        expect_client_error(region.rds.delete_branch, BranchName="first", DBClusterIdentifier=source_cluster)[
            0
        ]
        == "InvalidBranchState"
    )
    for name in ("second", "first"):
        region.rds.delete_branch(BranchName=name, DBClusterIdentifier=source_cluster)
        eventually(
            lambda name=name: (
                name not in {item["BranchName"] for item in region.rds.describe_branches()["Branches"]}
            ),
            f"{name} is gone",
        )


@pytest.mark.slow
def test_deleting_cluster_with_instances_also_deletes_its_branches(region: LocalRegion) -> None:
    name = region.create_cluster(2)
    create_branch(region, name, "leaf", TtlSeconds=90 * 24 * HOUR_SECONDS)
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteDBInstances=True)
    region.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)
    eventually(
        lambda: "leaf" not in {item["BranchName"] for item in region.rds.describe_branches()["Branches"]},
        "the cluster's branch is deleted, too",
    )
