"""Global databases as the API has them, with servers on paper. `region/test_region_global.py` has real ones."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support.fakes.multi_region import start_two_fake_regions
from support.fakes.region import MASTER_LOGIN, FakeRegion

POSTGRESQL = "aurora-postgresql"


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[tuple[FakeRegion, FakeRegion]]:
    """Two Regions, the first with a cluster `shop`; no worker takes another step."""
    with start_two_fake_regions(tmp_path) as (home, away):
        home.create_cluster("shop", instances=0, DatabaseName="orders")
        home.stop_reconciling()
        away.stop_reconciling()
        yield home, away


def world(region: FakeRegion, **asked: Any) -> dict[str, Any]:
    """A global database `world` of the cluster `shop`."""
    arn = region.describe_cluster("shop")["DBClusterArn"]
    made: dict[str, Any] = region.rds(
        "CreateGlobalCluster", GlobalClusterIdentifier="world", SourceDBClusterIdentifier=arn, **asked
    )["GlobalCluster"]
    return made


def test_it_is_made_of_a_cluster_by_its_arn(lab: tuple[FakeRegion, FakeRegion]) -> None:
    home, away = lab
    arn = home.describe_cluster("shop")["DBClusterArn"]
    by_name = {"GlobalClusterIdentifier": "world", "SourceDBClusterIdentifier": "shop"}
    assert home.rds.expect_error("CreateGlobalCluster", **by_name) == (
        "InvalidParameterValue",
        "Malformed db cluster arn shop",
    )
    by_arn = {**by_name, "SourceDBClusterIdentifier": arn}
    assert away.rds.expect_error("CreateGlobalCluster", **by_arn)[0] == "DBClusterNotFoundFault"
    twice = home.rds.expect_error("CreateGlobalCluster", **by_arn, Engine=POSTGRESQL)
    assert twice[0] == "InvalidParameterCombination"
    made = world(home)
    assert (made["Engine"], made["DatabaseName"]) == (POSTGRESQL, "orders")
    assert [(item["DBClusterArn"], item["IsWriter"]) for item in made["GlobalClusterMembers"]] == [
        (arn, True)
    ]
    code, message = home.rds.expect_error("DeleteGlobalCluster", GlobalClusterIdentifier="world")
    assert (code, "is not empty" in message) == ("InvalidGlobalClusterStateFault", True)


def test_a_secondary_cluster_is_read_back(tmp_path: Path) -> None:
    asked = {"CopyTagsToSnapshot": False, "DeletionProtection": False, "StorageEncrypted": True}
    with start_two_fake_regions(tmp_path) as (home, away):
        home.create_cluster("shop", **asked)
        world(home)
        joined = {"Engine": POSTGRESQL, "EngineVersion": "17.10", "GlobalClusterIdentifier": "world"}
        away.rds("CreateDBCluster", DBClusterIdentifier="far", DBSubnetGroupName="default", **joined, **asked)
        found = away.describe_cluster("far")
        assert found == {
            **found,
            **asked,
            "EngineVersion": "17.10",
            "DBSubnetGroup": "default",
            "TagList": [],
        }


@pytest.mark.parametrize(
    "asked", [{}, {"Engine": POSTGRESQL, "EngineLifecycleSupport": "nonsense"}, {"Engine": "sqlite"}]
)
def test_what_it_cannot_be(lab: tuple[FakeRegion, FakeRegion], asked: dict[str, str]) -> None:
    code, _ = lab[0].rds.expect_error("CreateGlobalCluster", GlobalClusterIdentifier="world", **asked)
    assert code == "InvalidParameterValue"


def test_what_a_global_database_refuses(tmp_path: Path) -> None:
    named, state, combination = (
        {"GlobalClusterIdentifier": "world"},
        "InvalidGlobalClusterStateFault",
        "InvalidParameterCombination",
    )
    new = {"DBClusterIdentifier": "new", "Engine": POSTGRESQL, **named}
    with start_two_fake_regions(tmp_path) as (home, away):
        home.create_cluster("shop")
        arn = world(home)["GlobalClusterMembers"][0]["DBClusterArn"]
        for region, operation, asked, code in (
            (
                home,
                "CreateGlobalCluster",
                {"GlobalClusterIdentifier": "b", "SourceDBClusterIdentifier": arn},
                "InvalidDBClusterStateFault",
            ),
            (home, "CreateGlobalCluster", {**named, "Engine": POSTGRESQL}, "GlobalClusterAlreadyExistsFault"),
            (home, "CreateDBCluster", new, state),
            (away, "CreateDBCluster", {**new, "GlobalClusterIdentifier": "b"}, "GlobalClusterNotFoundFault"),
            (away, "CreateDBCluster", {**new, "MasterUsername": "a"}, combination),
            (away, "CreateDBCluster", {**new, "EnableGlobalWriteForwarding": True}, combination),
            (home, "SwitchoverGlobalCluster", {**named, "TargetDbClusterIdentifier": arn}, state),
            (
                home,
                "SwitchoverGlobalCluster",
                {**named, "TargetDbClusterIdentifier": "b"},
                "DBClusterNotFoundFault",
            ),
        ):
            assert region.rds.expect_error(operation, **asked)[0] == code, (operation, asked)


def test_its_only_cluster_may_be_stopped(tmp_path: Path) -> None:
    with start_two_fake_regions(tmp_path) as (home, _):
        home.create_cluster("shop")
        world(home)
        home.rds("StopDBCluster", DBClusterIdentifier="shop")
        home.wait_for_status("shop", "stopped")


def test_it_is_found_by_the_regions_of_its_clusters(lab: tuple[FakeRegion, FakeRegion]) -> None:
    home, away = lab
    arn = world(home)["GlobalClusterMembers"][0]["DBClusterArn"]

    def found(name: str, value: str) -> list[str]:
        filters = [{"Name": name, "Values": [value]}]
        shown = away.rds("DescribeGlobalClusters", Filters=filters)["GlobalClusters"]
        return [item["GlobalClusterIdentifier"] for item in shown]

    assert found("region", home.name) == ["world"]
    assert found("region", away.name) == []
    assert found("db-cluster-id", arn) == ["world"]
    unknown = [{"Name": "engine", "Values": [POSTGRESQL]}]
    assert home.rds.expect_error("DescribeGlobalClusters", Filters=unknown)[0] == "InvalidParameterValue"


def test_its_first_cluster_has_what_it_was_made_with(lab: tuple[FakeRegion, FakeRegion]) -> None:
    _, away = lab
    asked = {"Engine": POSTGRESQL, "DatabaseName": "tickets", "StorageEncrypted": True}
    away.rds("CreateGlobalCluster", GlobalClusterIdentifier="empty", **asked)
    first = away.rds(
        "CreateDBCluster",
        DBClusterIdentifier="first",
        Engine=POSTGRESQL,
        GlobalClusterIdentifier="empty",
        **MASTER_LOGIN,
    )["DBCluster"]
    assert (first["DatabaseName"], first["StorageEncrypted"]) == ("tickets", True)


def test_only_its_own_clusters_can_be_removed(lab: tuple[FakeRegion, FakeRegion]) -> None:
    home, _ = lab
    member = world(home)["GlobalClusterMembers"][0]["DBClusterArn"]
    home.rds("CreateDBCluster", DBClusterIdentifier="alone", Engine=POSTGRESQL, **MASTER_LOGIN)
    alone = home.describe_cluster("alone")["DBClusterArn"]
    for identifier, code, words in (
        ("shop", "InvalidParameterValue", "Malformed db cluster arn shop"),
        (alone, "InvalidParameterValue", "is not found in global cluster"),
        (f"{alone}-no", "DBClusterNotFoundFault", "is not a member"),
    ):
        asked = {"GlobalClusterIdentifier": "world", "DbClusterIdentifier": identifier}
        found = home.rds.expect_error("RemoveFromGlobalCluster", **asked)
        assert found[0] == code
        assert words in found[1]
    left = home.rds("RemoveFromGlobalCluster", GlobalClusterIdentifier="world", DbClusterIdentifier=member)
    assert left["GlobalCluster"]["GlobalClusterMembers"] == []


def test_it_has_tags_in_every_region(lab: tuple[FakeRegion, FakeRegion]) -> None:
    home, away = lab
    arn = world(home, Tags=[{"Key": "a", "Value": "1"}])["GlobalClusterArn"]
    away.rds("AddTagsToResource", ResourceName=arn, Tags=[{"Key": "b", "Value": "2"}])
    home.rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["a"])
    tags = [{"Key": "b", "Value": "2"}]
    assert away.rds("ListTagsForResource", ResourceName=arn)["TagList"] == tags
    assert home.rds("DescribeGlobalClusters")["GlobalClusters"][0]["TagList"] == tags
    other = {"ResourceName": arn.replace("world", "other")}
    assert home.rds.expect_error("ListTagsForResource", **other)[0] == "GlobalClusterNotFoundFault"
    wrong = {"GlobalClusterIdentifier": "more", "Engine": POSTGRESQL, "Tags": [{"Key": "aws:x", "Value": ""}]}
    assert home.rds.expect_error("CreateGlobalCluster", **wrong)[0] == "InvalidParameterValue"
