"""Tests of the API actions for global databases, with fake servers."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support.fakes.region import MASTER_LOGIN, FakeRegion, start_two_fake_regions

POSTGRESQL = "aurora-postgresql"


@pytest.fixture
def regions(tmp_path: Path) -> Iterator[tuple[FakeRegion, FakeRegion]]:
    """Two Regions that don't reconcile. The first has the cluster `shop`."""
    with start_two_fake_regions(tmp_path) as (first_region, other_region):
        first_region.create_cluster("shop", instances=0, DatabaseName="orders")
        first_region.stop_reconciling()
        other_region.stop_reconciling()
        yield first_region, other_region


def create_global_cluster(region: FakeRegion, **params: Any) -> dict[str, Any]:
    """Create the global database `world` from the cluster `shop`."""
    arn = region.describe_cluster("shop")["DBClusterArn"]
    global_cluster: dict[str, Any] = region.rds(
        "CreateGlobalCluster", GlobalClusterIdentifier="world", SourceDBClusterIdentifier=arn, **params
    )["GlobalCluster"]
    return global_cluster


def test_create_global_cluster_requires_source_arn_and_makes_source_writer(
    regions: tuple[FakeRegion, FakeRegion],
) -> None:
    first_region, other_region = regions
    arn = first_region.describe_cluster("shop")["DBClusterArn"]
    by_name = {"GlobalClusterIdentifier": "world", "SourceDBClusterIdentifier": "shop"}
    assert first_region.rds.expect_error("CreateGlobalCluster", **by_name) == (
        "InvalidParameterValue",
        "Malformed db cluster arn shop",
    )
    by_arn = {**by_name, "SourceDBClusterIdentifier": arn}
    assert other_region.rds.expect_error("CreateGlobalCluster", **by_arn)[0] == "DBClusterNotFoundFault"
    error = first_region.rds.expect_error("CreateGlobalCluster", **by_arn, Engine=POSTGRESQL)
    assert error[0] == "InvalidParameterCombination"
    global_cluster = create_global_cluster(first_region)
    assert (global_cluster["Engine"], global_cluster["DatabaseName"]) == (POSTGRESQL, "orders")
    assert [(item["DBClusterArn"], item["IsWriter"]) for item in global_cluster["GlobalClusterMembers"]] == [
        (arn, True)
    ]
    code, message = first_region.rds.expect_error("DeleteGlobalCluster", GlobalClusterIdentifier="world")
    assert (code, "is not empty" in message) == ("InvalidGlobalClusterStateFault", True)


def test_secondary_cluster_is_described_with_requested_settings(tmp_path: Path) -> None:
    params = {"CopyTagsToSnapshot": False, "DeletionProtection": False, "StorageEncrypted": True}
    with start_two_fake_regions(tmp_path) as (first_region, other_region):
        first_region.create_cluster("shop", **params)
        create_global_cluster(first_region)
        join_params = {"Engine": POSTGRESQL, "EngineVersion": "17.10", "GlobalClusterIdentifier": "world"}
        request = {"DBClusterIdentifier": "far", "DBSubnetGroupName": "default", **join_params, **params}
        assert "kmsKeyId" in other_region.rds.expect_error("CreateDBCluster", **request)[1]
        other_region.rds("CreateDBCluster", **request, KmsKeyId="alias/aws/rds")
        secondary = other_region.describe_cluster("far")
        assert secondary == {
            **secondary,
            **params,
            "EngineVersion": "17.10",
            "DBSubnetGroup": "default",
            "TagList": [],
        }


@pytest.mark.parametrize(
    "params", [{}, {"Engine": POSTGRESQL, "EngineLifecycleSupport": "nonsense"}, {"Engine": "sqlite"}]
)
def test_create_global_cluster_rejects_invalid_engine_or_lifecycle_support(
    regions: tuple[FakeRegion, FakeRegion], params: dict[str, str]
) -> None:
    code, _ = regions[0].rds.expect_error("CreateGlobalCluster", GlobalClusterIdentifier="world", **params)
    assert code == "InvalidParameterValue"


def test_invalid_create_join_and_switchover_requests_return_aws_error_codes(tmp_path: Path) -> None:
    identifier, state, combination = (
        {"GlobalClusterIdentifier": "world"},
        "InvalidGlobalClusterStateFault",
        "InvalidParameterCombination",
    )
    new_cluster = {"DBClusterIdentifier": "new", "Engine": POSTGRESQL, **identifier}
    with start_two_fake_regions(tmp_path) as (first_region, other_region):
        first_region.create_cluster("shop")
        arn = create_global_cluster(first_region)["GlobalClusterMembers"][0]["DBClusterArn"]
        for region, operation, params, code in (
            (
                first_region,
                "CreateGlobalCluster",
                {"GlobalClusterIdentifier": "b", "SourceDBClusterIdentifier": arn},
                "InvalidDBClusterStateFault",
            ),
            (
                first_region,
                "CreateGlobalCluster",
                {**identifier, "Engine": POSTGRESQL},
                "GlobalClusterAlreadyExistsFault",
            ),
            (first_region, "CreateDBCluster", new_cluster, state),
            (
                other_region,
                "CreateDBCluster",
                {**new_cluster, "GlobalClusterIdentifier": "b"},
                "GlobalClusterNotFoundFault",
            ),
            (other_region, "CreateDBCluster", {**new_cluster, "MasterUsername": "a"}, combination),
            (
                other_region,
                "CreateDBCluster",
                {**new_cluster, "EnableGlobalWriteForwarding": True},
                combination,
            ),
            (
                first_region,
                "SwitchoverGlobalCluster",
                {**identifier, "TargetDbClusterIdentifier": arn},
                "InvalidParameterCombination",
            ),
            (
                first_region,
                "SwitchoverGlobalCluster",
                {**identifier, "TargetDbClusterIdentifier": "b"},
                "DBClusterNotFoundFault",
            ),
        ):
            assert region.rds.expect_error(operation, **params)[0] == code, (operation, params)


def test_only_cluster_of_global_database_can_be_stopped(tmp_path: Path) -> None:
    with start_two_fake_regions(tmp_path) as (first_region, _):
        first_region.create_cluster("shop")
        create_global_cluster(first_region)
        first_region.rds("StopDBCluster", DBClusterIdentifier="shop")
        first_region.wait_for_status("shop", "stopped")


def test_describe_global_clusters_filters_by_member_region_or_arn(
    regions: tuple[FakeRegion, FakeRegion],
) -> None:
    first_region, other_region = regions
    arn = create_global_cluster(first_region)["GlobalClusterMembers"][0]["DBClusterArn"]

    def matching_ids(name: str, value: str) -> list[str]:
        filters = [{"Name": name, "Values": [value]}]
        global_clusters = other_region.rds("DescribeGlobalClusters", Filters=filters)["GlobalClusters"]
        return [item["GlobalClusterIdentifier"] for item in global_clusters]

    assert matching_ids("region", first_region.name) == ["world"]
    assert matching_ids("region", other_region.name) == []
    assert matching_ids("db-cluster-id", arn) == ["world"]
    unknown = [{"Name": "engine", "Values": [POSTGRESQL]}]
    assert (
        first_region.rds.expect_error("DescribeGlobalClusters", Filters=unknown)[0] == "InvalidParameterValue"
    )


def test_first_cluster_inherits_database_name_and_encryption(regions: tuple[FakeRegion, FakeRegion]) -> None:
    _, other_region = regions
    params = {"Engine": POSTGRESQL, "DatabaseName": "tickets", "StorageEncrypted": True}
    other_region.rds("CreateGlobalCluster", GlobalClusterIdentifier="empty", **params)
    first = other_region.rds(
        "CreateDBCluster",
        DBClusterIdentifier="first",
        Engine=POSTGRESQL,
        GlobalClusterIdentifier="empty",
        **MASTER_LOGIN,
    )["DBCluster"]
    assert (first["DatabaseName"], first["StorageEncrypted"]) == ("tickets", True)


def test_remove_from_global_cluster_accepts_only_member_arns(regions: tuple[FakeRegion, FakeRegion]) -> None:
    first_region, _ = regions
    member = create_global_cluster(first_region)["GlobalClusterMembers"][0]["DBClusterArn"]
    first_region.rds("CreateDBCluster", DBClusterIdentifier="alone", Engine=POSTGRESQL, **MASTER_LOGIN)
    alone = first_region.describe_cluster("alone")["DBClusterArn"]
    for identifier, code, message in (
        ("shop", "InvalidParameterValue", "Malformed db cluster arn shop"),
        (alone, "InvalidParameterValue", "is not found in global cluster"),
        (f"{alone}-no", "DBClusterNotFoundFault", "is not a member"),
    ):
        params = {"GlobalClusterIdentifier": "world", "DbClusterIdentifier": identifier}
        error = first_region.rds.expect_error("RemoveFromGlobalCluster", **params)
        assert error[0] == code
        assert message in error[1]
    response = first_region.rds(
        "RemoveFromGlobalCluster", GlobalClusterIdentifier="world", DbClusterIdentifier=member
    )
    assert response["GlobalCluster"]["GlobalClusterMembers"] == []


def test_global_cluster_tags_are_shared_by_all_regions(regions: tuple[FakeRegion, FakeRegion]) -> None:
    first_region, other_region = regions
    arn = create_global_cluster(first_region, Tags=[{"Key": "a", "Value": "1"}])["GlobalClusterArn"]
    other_region.rds("AddTagsToResource", ResourceName=arn, Tags=[{"Key": "b", "Value": "2"}])
    first_region.rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["a"])
    tags = [{"Key": "b", "Value": "2"}]
    assert other_region.rds("ListTagsForResource", ResourceName=arn)["TagList"] == tags
    assert first_region.rds("DescribeGlobalClusters")["GlobalClusters"][0]["TagList"] == tags
    other = {"ResourceName": arn.replace("world", "other")}
    assert first_region.rds.expect_error("ListTagsForResource", **other)[0] == "GlobalClusterNotFoundFault"
    invalid = {
        "GlobalClusterIdentifier": "more",
        "Engine": POSTGRESQL,
        "Tags": [{"Key": "aws:x", "Value": ""}],
    }
    assert first_region.rds.expect_error("CreateGlobalCluster", **invalid)[0] == "InvalidParameterValue"


def test_managed_password_is_refused_on_each_way_into_a_global_database(
    regions: tuple[FakeRegion, FakeRegion],
) -> None:
    region, _ = regions
    managed = {"ManageMasterUserPassword": True}
    shop = {"DBClusterIdentifier": "shop", "ApplyImmediately": True}
    create_global_cluster(region)
    region.rds("CreateGlobalCluster", GlobalClusterIdentifier="empty", Engine=POSTGRESQL)
    new = {"DBClusterIdentifier": "new", "Engine": POSTGRESQL, "MasterUsername": "teacher", **managed}
    errors = [
        region.rds.expect_error("ModifyDBCluster", **shop, **managed),
        region.rds.expect_error("CreateDBCluster", **new, GlobalClusterIdentifier="empty"),
    ]
    source = {"SourceDBClusterIdentifier": region.rds("CreateDBCluster", **new)["DBCluster"]["DBClusterArn"]}
    errors.append(region.rds.expect_error("CreateGlobalCluster", GlobalClusterIdentifier="other", **source))
    for code, message in errors:
        assert code == "InvalidParameterCombination"
        assert "Secrets Manager can't manage" in message


def test_global_database_admits_no_burstable_instance(regions: tuple[FakeRegion, FakeRegion]) -> None:
    region, _ = regions
    small = {"DBInstanceIdentifier": "small", "Engine": POSTGRESQL, "DBInstanceClass": "db.t4g.medium"}
    create_global_cluster(region)
    code, message = region.rds.expect_error("CreateDBInstance", DBClusterIdentifier="shop", **small)
    assert (code, "not supported by global databases" in message) == ("InvalidParameterCombination", True)
