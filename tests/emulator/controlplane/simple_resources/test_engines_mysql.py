"""Tests of how the API describes Aurora MySQL's versions, instance options and default groups."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.simple_resources.engines import resolve_engine_version
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, STRICT_VERSION
from support.fakes.region import FakeRegion, RdsClient, expect_error

MYSQL = {"Engine": "aurora-mysql"}
VERSION_8_0 = "8.0.mysql_aurora.3.05.2"


def test_versions_8_0_and_8_4_are_listed_with_features_and_upgrade_targets(
    call_rds: RdsClient,
) -> None:
    older, _, newer = call_rds("DescribeDBEngineVersions", **MYSQL)["DBEngineVersions"]
    assert (older["EngineVersion"], newer["EngineVersion"]) == (VERSION_8_0, DEFAULT_VERSION)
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
    ("params", "expected"),
    [
        ({"DefaultOnly": True}, [DEFAULT_VERSION]),
        ({"EngineVersion": "8.0", "DefaultOnly": True}, [VERSION_8_0]),
        ({"EngineVersion": "8.0"}, [VERSION_8_0]),
        ({"EngineVersion": VERSION_8_0}, [VERSION_8_0]),
        ({"EngineVersion": "5.7"}, []),
        ({"DBParameterGroupFamily": "aurora-mysql8.4"}, [STRICT_VERSION, DEFAULT_VERSION]),
    ],
)
def test_describe_engine_versions_filters_by_version_and_family(
    call_rds: RdsClient, params: dict[str, Any], expected: list[str]
) -> None:
    versions = call_rds("DescribeDBEngineVersions", **MYSQL, **params)["DBEngineVersions"]
    assert [item["EngineVersion"] for item in versions] == expected


def test_resolve_engine_version_expands_default_and_short_versions(idle_region: FakeRegion) -> None:
    as_on_aws = "8.4.mysql_aurora.8.4.7"
    cases = (
        (None, DEFAULT_VERSION),
        ("8.4", DEFAULT_VERSION),
        (as_on_aws, DEFAULT_VERSION),
        ("8.0", VERSION_8_0),
        (VERSION_8_0, VERSION_8_0),
    )
    for requested, expected in (*cases, (STRICT_VERSION, STRICT_VERSION)):
        assert resolve_engine_version(idle_region, "aurora-mysql", requested) == expected  # type: ignore[arg-type]


def test_major_versions_are_listed_with_support_end_dates(call_rds: RdsClient) -> None:
    """FACTS 12.8."""
    older, newer = call_rds("DescribeDBMajorEngineVersions", **MYSQL)["DBMajorEngineVersions"]
    standard, extended = older["SupportedEngineLifecycles"]
    assert standard["LifecycleSupportEndDate"] == "2028-04-30T23:59:59Z"
    assert extended["LifecycleSupportEndDate"] == "2029-07-31T23:59:59Z"
    [standard] = newer["SupportedEngineLifecycles"]
    assert standard["LifecycleSupportEndDate"] == "2032-04-30T23:59:59Z"


def test_orderable_options_list_classes_only_for_gpl_license_model(call_rds: RdsClient) -> None:
    params = {**MYSQL, "EngineVersion": DEFAULT_VERSION, "LicenseModel": "general-public-license"}
    options = call_rds("DescribeOrderableDBInstanceOptions", **params)["OrderableDBInstanceOptions"]
    assert {"db.r6g.large", "db.serverless", "db.t4g.medium"} <= {item["DBInstanceClass"] for item in options}
    assert {(item["Engine"], item["EngineVersion"]) for item in options} == {
        ("aurora-mysql", DEFAULT_VERSION)
    }
    params["LicenseModel"] = "postgresql-license"
    assert call_rds("DescribeOrderableDBInstanceOptions", **params)["OrderableDBInstanceOptions"] == []


def test_default_groups_are_found_by_name_but_not_listed_without_cluster(
    call_rds: RdsClient, idle_region: FakeRegion
) -> None:
    arn = idle_region.arn("cluster-pg", "default.aurora-mysql8.4")
    assert call_rds("ListTagsForResource", ResourceName=arn)["TagList"] == []
    names = {item["OptionGroupName"] for item in call_rds("DescribeOptionGroups")["OptionGroupsList"]}
    assert not any("mysql" in name for name in names)
    [group] = call_rds("DescribeOptionGroups", OptionGroupName="default:aurora-mysql-8-4")["OptionGroupsList"]
    assert (group["EngineName"], group["MajorEngineVersion"]) == ("aurora-mysql", "8.4")
    code, _, _ = expect_error(call_rds, "DescribeOptionGroups", OptionGroupName="default:aurora-mysql-9-0")
    assert code == "OptionGroupNotFoundFault"
