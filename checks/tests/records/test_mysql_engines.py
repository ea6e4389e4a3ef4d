"""Aurora MySQL among the engines that a region offers."""

from __future__ import annotations

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.metadata.engines import resolve_engine_version
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, LEGACY_VERSION
from support.fakes.bare_region import BareRegion, BareRegionClient, expect_error

MYSQL = {"Engine": "aurora-mysql"}
OLDER = "8.0.mysql_aurora.3.05.2"


def test_its_versions(call_rds: BareRegionClient) -> None:
    older, _, newer = call_rds("DescribeDBEngineVersions", **MYSQL)["DBEngineVersions"]
    assert (older["EngineVersion"], newer["EngineVersion"]) == (OLDER, DEFAULT_VERSION)
    assert (older["DBParameterGroupFamily"], newer["DBParameterGroupFamily"]) == (
        "aurora-mysql8.0",
        "aurora-mysql8.4",
    )
    assert older["DBEngineVersionDescription"] == "Aurora MySQL 3.05.2 (compatible with MySQL 8.0.32)"
    assert newer["DBEngineVersionDescription"] == "Aurora MySQL 8.4.7 (compatible with MySQL 8.4.7)"
    assert older["ServerlessV2FeaturesSupport"] == {"MinCapacity": 0.5, "MaxCapacity": 128.0}
    assert newer["ServerlessV2FeaturesSupport"] == {"MinCapacity": 0.0, "MaxCapacity": 256.0}
    target = older["ValidUpgradeTarget"][-1]
    assert (target["EngineVersion"], target["IsMajorVersionUpgrade"]) == (DEFAULT_VERSION, True)
    assert newer["ValidUpgradeTarget"] == []
    for item in (older, newer):
        assert not item["SupportsGlobalDatabases"]
        assert {"error", "general", "slowquery"} < set(item["ExportableLogTypes"])


@pytest.mark.parametrize(
    ("asked", "found"),
    [
        ({"DefaultOnly": True}, [DEFAULT_VERSION]),
        ({"EngineVersion": "8.0", "DefaultOnly": True}, [OLDER]),
        ({"EngineVersion": "8.0"}, [OLDER]),
        ({"EngineVersion": OLDER}, [OLDER]),
        ({"EngineVersion": "5.7"}, []),
        ({"DBParameterGroupFamily": "aurora-mysql8.4"}, [LEGACY_VERSION, DEFAULT_VERSION]),
    ],
)
def test_looking_versions_up(call_rds: BareRegionClient, asked: dict[str, Any], found: list[str]) -> None:
    versions = call_rds("DescribeDBEngineVersions", **MYSQL, **asked)["DBEngineVersions"]
    assert [item["EngineVersion"] for item in versions] == found


def test_the_version_of_a_new_cluster(bare_region: BareRegion) -> None:
    as_on_aws = "8.4.mysql_aurora.8.4.7"
    both = (
        (None, DEFAULT_VERSION),
        ("8.4", DEFAULT_VERSION),
        (as_on_aws, DEFAULT_VERSION),
        ("8.0", OLDER),
        (OLDER, OLDER),
    )
    for asked, found in (*both, (LEGACY_VERSION, LEGACY_VERSION)):
        assert resolve_engine_version(bare_region, "aurora-mysql", asked) == found  # type: ignore[arg-type]


def test_its_support(call_rds: BareRegionClient) -> None:
    """FACTS 12.8."""
    older, newer = call_rds("DescribeDBMajorEngineVersions", **MYSQL)["DBMajorEngineVersions"]
    standard, extended = older["SupportedEngineLifecycles"]
    assert standard["LifecycleSupportEndDate"] == "2028-04-30T23:59:59Z"
    assert extended["LifecycleSupportEndDate"] == "2029-07-31T23:59:59Z"
    [standard] = newer["SupportedEngineLifecycles"]
    assert standard["LifecycleSupportEndDate"] == "2032-04-30T23:59:59Z"


def test_what_can_be_ordered(call_rds: BareRegionClient) -> None:
    asked = {**MYSQL, "EngineVersion": DEFAULT_VERSION, "LicenseModel": "general-public-license"}
    options = call_rds("DescribeOrderableDBInstanceOptions", **asked)["OrderableDBInstanceOptions"]
    assert {"db.r6g.large", "db.serverless", "db.t4g.medium"} <= {item["DBInstanceClass"] for item in options}
    assert {(item["Engine"], item["EngineVersion"]) for item in options} == {
        ("aurora-mysql", DEFAULT_VERSION)
    }
    asked["LicenseModel"] = "postgresql-license"
    assert call_rds("DescribeOrderableDBInstanceOptions", **asked)["OrderableDBInstanceOptions"] == []


def test_its_default_groups_have_tags_and_appear_with_a_cluster(
    call_rds: BareRegionClient, bare_region: BareRegion
) -> None:
    arn = bare_region.arn("cluster-pg", "default.aurora-mysql8.4")
    assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == []
    names = {item["OptionGroupName"] for item in call_rds("DescribeOptionGroups")["OptionGroupsList"]}
    assert not any("mysql" in name for name in names)
    [group] = call_rds("DescribeOptionGroups", OptionGroupName="default:aurora-mysql-8-4")["OptionGroupsList"]
    assert (group["EngineName"], group["MajorEngineVersion"]) == ("aurora-mysql", "8.4")
    code, _, _ = expect_error(call_rds, "DescribeOptionGroups", OptionGroupName="default:aurora-mysql-9-0")
    assert code == "OptionGroupNotFoundFault"
