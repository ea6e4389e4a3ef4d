"""Older minor versions keep their number in the API, and run on the servers of a later one."""

from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.engines.registry import ENGINES
from aurora_lab.emulator.runtime.mysql.versions import server_version
from support.fakes.region import FakeRegion, RdsClient, start_fake_region
from support.waiting import eventually

NOTICE = (
    "This local region runs version 17.5 on the servers of 17.10. The API reports 17.5, but the database behaves like "
    "17.10."
)


def messages(region: FakeRegion, source_type: str, name: str) -> list[str]:
    events = region.rds("DescribeEvents", SourceType=source_type, SourceIdentifier=name)["Events"]
    return [item["Message"] for item in events]


@pytest.mark.parametrize(
    ("engine", "version", "substitute"),
    [
        ("aurora-postgresql", "17.5", "17.10"),
        ("aurora-postgresql", "18.3", "18.6"),
        ("aurora-postgresql", "15.13", "15.18"),
        ("postgres", "17.2", "17.10"),
        ("aurora-mysql", "8.0.mysql_aurora.3.04.1", "8.0.mysql_aurora.3.05.2"),
        *(
            ("aurora-postgresql", item, None)
            for item in ("17", "17.10", "17.12", "17.0", "17.05", "17.5x", "14.9")
        ),
        *(
            ("aurora-mysql", item, None)
            for item in ("17.5", "8.0.mysql_aurora.3.05.2", "8.0.mysql_aurora.3.08.0")
        ),
    ],
)
def test_only_older_minor_versions_have_a_substitute(
    idle_region: FakeRegion, engine: str, version: str, substitute: str | None
) -> None:
    assert ENGINES[engine].substitute_version(idle_region.engines, version) == substitute


def test_older_aurora_mysql_uses_the_binaries_of_the_offered_version() -> None:
    assert server_version("8.0.mysql_aurora.3.04.1") == "8.0.32"


def test_older_minor_version_is_described_only_by_name(call_rds: RdsClient) -> None:
    params = {"Engine": "aurora-postgresql", "EngineVersion": "17.5"}
    [version] = call_rds("DescribeDBEngineVersions", **params)["DBEngineVersions"]
    assert (version["EngineVersion"], version["DBParameterGroupFamily"]) == ("17.5", "aurora-postgresql17")
    assert version["DBEngineVersionDescription"].endswith("this local region runs it on 17.10")
    assert [item["EngineVersion"] for item in version["ValidUpgradeTarget"]] == ["17.10", "17.11", "18.6"]
    options = call_rds("DescribeOrderableDBInstanceOptions", **params)["OrderableDBInstanceOptions"]
    assert {item["EngineVersion"] for item in options} == {"17.5"}
    listed = call_rds("DescribeDBEngineVersions")["DBEngineVersions"]
    assert "17.5" not in {item["EngineVersion"] for item in listed}


def test_cluster_and_its_restored_copy_keep_the_version_across_a_restart(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as region:
        region.create_cluster("shop", 0, EngineVersion="17.5")
        region.add_instance("shop", "shop-1", EngineVersion="17.5")
        region.wait_for_status("shop")
        assert NOTICE in messages(region, "db-cluster", "shop")
        snapshot = {"DBClusterSnapshotIdentifier": "last"}
        region.rds("CreateDBClusterSnapshot", **snapshot, DBClusterIdentifier="shop")
        eventually(
            lambda: (
                region.rds("DescribeDBClusterSnapshots", **snapshot)["DBClusterSnapshots"][0]["Status"]
                == "available"
            ),
            "the snapshot is available",
        )
        region.rds(
            "RestoreDBClusterFromSnapshot",
            DBClusterIdentifier="copy",
            SnapshotIdentifier="last",
            Engine="aurora-postgresql",
        )
        region.wait_for_status("copy")
    with start_fake_region(tmp_path, region.planes) as region:
        assert [region.describe_cluster(name)["EngineVersion"] for name in ("shop", "copy")] == [
            "17.5",
            "17.5",
        ]
        assert [item["EngineVersion"] for item in region.rds("DescribeDBInstances")["DBInstances"]] == [
            "17.5"
        ]
        assert region.engines.get_or_install("17.5") is region.engines.default


def test_rds_instance_keeps_the_version_across_a_restart(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as region:
        region.create_rds_instance("pg", EngineVersion="17.5")
        assert NOTICE in messages(region, "db-instance", "pg")
    with start_fake_region(tmp_path) as region:
        assert [item["EngineVersion"] for item in region.rds("DescribeDBInstances")["DBInstances"]] == [
            "17.5"
        ]


@pytest.mark.parametrize(
    "params",
    [{"EngineVersion": "16"}, {"EngineVersion": "16.14"}, {"DBParameterGroupFamily": "aurora-postgresql16"}],
)
def test_unlisted_major_version_is_described_by_name(call_rds: RdsClient, params: dict[str, str]) -> None:
    versions = call_rds("DescribeDBEngineVersions", Engine="aurora-postgresql", **params)["DBEngineVersions"]
    assert [item["EngineVersion"] for item in versions] == ["16.14"]


def test_target_of_deferred_upgrade_keeps_its_substitute_across_a_restart(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as region:
        region.create_cluster("shop", 1, EngineVersion="17.4")
        region.wait_for_status("shop")
        region.rds("ModifyDBCluster", DBClusterIdentifier="shop", EngineVersion="17.5")
    with start_fake_region(tmp_path, region.planes) as region:
        assert region.engines.get_or_install("17.5") is region.engines.default


def test_option_group_can_be_created_for_unlisted_major_version(call_rds: RdsClient) -> None:
    params = {"OptionGroupName": "old", "OptionGroupDescription": "old", "EngineName": "postgres"}
    group = call_rds("CreateOptionGroup", **params, MajorEngineVersion="16")["OptionGroup"]
    assert group["MajorEngineVersion"] == "16"
