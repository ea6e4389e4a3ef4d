"""Branches of a cluster, on fake servers (FACTS 17.1 to 17.3)."""

from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane import branches
from support.fakes.read_back import TAGS
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

SHOP = {"DBClusterIdentifier": "shop"}
OF_SHOP = {"SourceDBClusterIdentifier": "shop"}
VALUE, INVALID_STATE = "InvalidParameterValue", "InvalidBranchState"


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    monkeypatch.setattr(branches, "BUSY_POLL_SECONDS", 0.02)
    with start_fake_region(tmp_path) as region:
        region.clock.scale = 1.0
        region.create_cluster("shop", EnableIAMDatabaseAuthentication=True)
        yield region


def describe(region: FakeRegion, **params: Any) -> dict[str, Any]:
    return {item["BranchName"]: item for item in region.rds("DescribeBranches", **params)["Branches"]}


def create(region: FakeRegion, name: str, **params: Any) -> dict[str, Any]:
    assert region.rds("CreateBranch", BranchName=name, **OF_SHOP, **params)["Branch"]["Status"] == "creating"
    eventually(lambda: describe(region)[name]["Status"] == "available", f"{name} is available")
    return describe(region)[name]


def test_branch_of_a_branch_expires_with_its_source_and_must_be_deleted_first(region: FakeRegion) -> None:
    first = create(region, "first", Tags=TAGS)
    shop = region.describe_cluster("shop")
    assert first == {
        **first,
        "TtlSeconds": 86_400,
        "BranchExpiryTime": datetime.fromisoformat(first["BranchCreateTime"]) + timedelta(days=1),
        "ScalingConfiguration": {"MaxCapacity": 16, "SecondsUntilAutoPause": 300},
        "RootArn": shop["DBClusterArn"],
        "SourceArn": shop["DBClusterArn"],
        "IAMDatabaseAuthenticationEnabled": True,
        "EngineVersion": shop["EngineVersion"],
        "TagList": TAGS,
    }
    assert first["Endpoint"] != shop["Endpoint"]
    assert len(region.dns_zone.instances(first["Endpoint"])) == 1

    second = create(region, "second", SourceBranchName="FIRST")
    assert (second["SourceArn"], second["RootArn"]) == (first["BranchArn"], shop["DBClusterArn"])
    assert abs(second["BranchExpiryTime"] - first["BranchExpiryTime"]) < timedelta(minutes=1)
    assert list(describe(region, BranchName=first["BranchArn"])) == ["first"]
    for name, value, expected in [
        ("source-branch", "first", {"second"}),
        ("root-db-cluster-identifier", "shop", {"first", "second"}),
        ("status", "creating", set()),
    ]:
        assert set(describe(region, Filters=[{"Name": name, "Values": [value]}])) == expected
    third = {"BranchName": "third", "SourceBranchName": "second"}
    assert region.rds.expect_error("CreateBranch", **third, **OF_SHOP)[0] == INVALID_STATE
    assert region.rds.expect_error("DeleteBranch", BranchName="first", **SHOP)[0] == INVALID_STATE

    for name in ("second", "first"):
        assert region.rds("DeleteBranch", BranchName=name, **SHOP)["Branch"]["Status"] == "deleting"
        eventually(lambda name=name: name not in describe(region), f"{name} is deleted")
    assert region.dns_zone.instances(first["Endpoint"]) == []
    assert region.rds.expect_error("DescribeBranches", BranchName="first", **SHOP)[0] == "BranchNotFound"


def test_limits_are_exact(region: FakeRegion) -> None:
    region.create_cluster("empty", instances=0)
    region.stop_controllers()
    scaling = "ScalingConfiguration"
    accepted = [
        {"BranchName": "a" * 63},
        {"BranchName": "b"},
        *({"TtlSeconds": seconds} for seconds in (3600, 90 * 86_400)),
        *({scaling: {"MaxCapacity": acus}} for acus in (1.0, 1.5, 64.0)),
        *({scaling: {"SecondsUntilAutoPause": seconds}} for seconds in (300, 86_400)),
    ]
    refused = [
        *(({"BranchName": name}, VALUE) for name in ("a" * 64, "1st")),
        *(({"TtlSeconds": seconds}, VALUE) for seconds in (3599, 90 * 86_400 + 1)),
        *(({scaling: {"MaxCapacity": acus}}, VALUE) for acus in (0.5, 1.25, 64.5)),
        *(({scaling: {"SecondsUntilAutoPause": seconds}}, VALUE) for seconds in (299, 86_401)),
        ({"BranchName": "B"}, "BranchAlreadyExists"),
        ({"SourceBranchName": "b"}, INVALID_STATE),
        ({"SourceBranchName": "b", "TtlSeconds": 3600}, "InvalidParameterCombination"),
        ({"SourceDBClusterIdentifier": "empty"}, "InvalidDBClusterStateFault"),
    ]
    for number, params in enumerate(accepted):
        region.rds("CreateBranch", **{"BranchName": f"new-{number}", **OF_SHOP, **params})
    for params, code in refused:
        assert (
            region.rds.expect_error("CreateBranch", **{"BranchName": "new", **OF_SHOP, **params})[0] == code
        )
    for number in range(len(accepted), 50):
        region.rds("CreateBranch", BranchName=f"new-{number}", **OF_SHOP)
    assert region.rds.expect_error("CreateBranch", BranchName="new", **OF_SHOP)[0] == "BranchQuotaExceeded"
    assert describe(region, DBClusterIdentifier="empty") == {}
