"""Tests of the actions that describe engine versions and orderable instance options."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.simple_resources.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.simple_resources.engines import (
    UNSUPPORTED_ENGINES,
    resolve_engine_version,
)
from support.fakes.region import FAMILY, FakeRegion, RdsClient, expect_error, parameter_documentation

TERRAFORM_OPTION_FIELDS = {
    *("AvailabilityZones", "DBInstanceClass", "Engine", "EngineVersion", "LicenseModel", "MultiAZCapable"),
    *("OutpostCapable", "ReadReplicaCapable", "StorageType", "SupportedNetworkTypes", "SupportsClusters"),
    *("SupportsEnhancedMonitoring", "SupportsGlobalDatabases", "SupportsIAMDatabaseAuthentication"),
    *("SupportsIops", "SupportsKerberosAuthentication", "SupportsPerformanceInsights"),
    *("SupportsStorageAutoscaling", "SupportsStorageEncryption", "Vpc"),
}


def test_default_only_returns_postgresql_17_10_with_its_features(call_rds: RdsClient) -> None:
    version, rds_version, _ = call_rds("DescribeDBEngineVersions", DefaultOnly=True)["DBEngineVersions"]
    assert (rds_version["Engine"], rds_version["EngineVersion"]) == ("postgres", "17.10")
    assert (version["SupportsReadReplica"], rds_version["SupportsReadReplica"]) == (False, True)
    assert (version["Engine"], version["EngineVersion"]) == ("aurora-postgresql", "17.10")
    assert version["DBParameterGroupFamily"] == FAMILY
    assert version["ServerlessV2FeaturesSupport"] == {"MinCapacity": 0.0, "MaxCapacity": 384.0}
    assert version["SupportedCACertificateIdentifiers"] == list(AUTHORITY_NAMES)
    assert "SupportedCharacterSets" not in version


def test_upgrade_targets_are_all_later_versions(call_rds: RdsClient) -> None:
    versions = call_rds("DescribeDBEngineVersions", Engine="aurora-postgresql")["DBEngineVersions"]
    targets = {
        item["EngineVersion"]: {
            target["EngineVersion"]: target["IsMajorVersionUpgrade"] for target in item["ValidUpgradeTarget"]
        }
        for item in versions
    }
    newest = list(targets)[-1]
    assert targets == {"17.10": {"17.11": False, newest: True}, "17.11": {newest: True}, newest: {}}
    [only] = call_rds("DescribeDBEngineVersions", Engine="aurora-postgresql", DefaultOnly=True)[
        "DBEngineVersions"
    ]
    assert only["EngineVersion"] == "17.10"


@pytest.mark.parametrize(
    ("params", "count"),
    [
        ({"Engine": "aurora-postgresql"}, 3),
        ({"Engine": "mysql"}, 0),
        ({"Engine": "postgres"}, 3),
        ({"Engine": "postgres", "EngineVersion": "14.4"}, 0),
        ({"EngineVersion": "17.10"}, 2),
        ({"EngineVersion": "17"}, 4),
        ({"DBParameterGroupFamily": "postgres17"}, 2),
        ({"EngineVersion": "14.4"}, 0),
        ({"DBParameterGroupFamily": FAMILY, "DefaultOnly": True}, 1),
        ({"DBParameterGroupFamily": "aurora-postgresql14"}, 0),
        ({"EngineVersion": "17", "DefaultOnly": True}, 2),
        ({"Filters": [{"Name": "engine-version", "Values": ["17.10"]}], "IncludeAll": True}, 2),
        ({"Filters": [{"Name": "engine-mode", "Values": ["provisioned", "global"]}]}, 6),
        ({"Filters": [{"Name": "engine-mode", "Values": ["serverless"]}]}, 0),
        ({"Filters": [{"Name": "status", "Values": ["deprecated"]}]}, 0),
    ],
)
def test_describe_engine_versions_filters_by_engine_version_and_family(
    call_rds: RdsClient, params: dict[str, Any], count: int
) -> None:
    assert len(call_rds("DescribeDBEngineVersions", **params)["DBEngineVersions"]) == count


def test_supported_character_sets_are_listed_on_request(call_rds: RdsClient) -> None:
    params = {"ListSupportedCharacterSets": True, "ListSupportedTimezones": True}
    for version in call_rds("DescribeDBEngineVersions", **params)["DBEngineVersions"]:
        expected = "utf8mb4" if version["Engine"] == "aurora-mysql" else "UTF8"
        assert version["SupportedCharacterSets"][0]["CharacterSetName"] == expected


@pytest.mark.parametrize(
    ("version", "capacity"),
    [
        ("18.4", (0.0, 384.0)),
        ("18.3", (0.0, 256.0)),
        ("17.4", (0.0, 256.0)),
        ("16.3", (0.0, 256.0)),
        ("16.1", (0.5, 256.0)),
        ("15.4", (0.5, 128.0)),
        ("15.7", (0.0, 256.0)),
        ("14.12", (0.0, 256.0)),
    ],
)
def test_serverless_capacity_range_depends_on_engine_version(
    call_rds: RdsClient, idle_region: FakeRegion, version: str, capacity: tuple[float, float]
) -> None:
    """FACTS 5.2."""
    idle_region.set_default_version(version)
    params = {"Engine": "aurora-postgresql", "EngineVersion": version}
    [description] = call_rds("DescribeDBEngineVersions", **params)["DBEngineVersions"]
    assert tuple(description["ServerlessV2FeaturesSupport"].values()) == capacity


def test_resolve_engine_version_defaults_to_17_10_and_rejects_unknown(idle_region: FakeRegion) -> None:
    for version in (None, "17", "17.10"):
        assert resolve_engine_version(idle_region, "aurora-postgresql", version) == "17.10"
    with pytest.raises(AwsError) as caught:
        resolve_engine_version(idle_region, "aurora-postgresql", "14.4")
    assert caught.value.code == "InvalidParameterCombination"
    assert caught.value.message.startswith("Cannot find version 14.4 for aurora-postgresql")
    for engine in ("postgres", "mysql", "cobol"):
        with pytest.raises(AwsError) as caught:
            resolve_engine_version(idle_region, engine, None)
        assert caught.value.code == "InvalidParameterValue"


def test_every_engine_in_api_model_is_supported_or_listed_as_unsupported(call_rds: RdsClient) -> None:
    listed = (
        parameter_documentation(call_rds, "DescribeDBEngineVersions", "Engine")
        .partition("Valid Values:")[2]
        .split()
    )
    assert set(listed) <= {*UNSUPPORTED_ENGINES.split(), "aurora-postgresql", "aurora-mysql"}
    assert len(listed) > 15


def test_major_versions_are_listed_with_support_dates(call_rds: RdsClient) -> None:
    """FACTS 1.21."""
    params = {"Engine": "aurora-postgresql", "MajorEngineVersion": "17"}
    [version] = call_rds("DescribeDBMajorEngineVersions", **params)["DBMajorEngineVersions"]
    assert version["MajorEngineVersion"] == "17"
    standard, extended = version["SupportedEngineLifecycles"]
    assert standard["LifecycleSupportEndDate"] == "2030-02-28T23:59:59Z"
    assert extended["LifecycleSupportStartDate"] == "2030-03-01T00:00:00Z"
    known = call_rds("DescribeDBMajorEngineVersions")["DBMajorEngineVersions"]
    majors = [(item["Engine"], item["MajorEngineVersion"]) for item in known]
    assert majors == [
        *((engine, major) for engine in ("aurora-postgresql", "postgres") for major in ("17", "18")),
        ("aurora-mysql", "8.0"),
        ("aurora-mysql", "8.4"),
    ]
    params = {"Engine": "postgres", "MajorEngineVersion": "17"}
    [version] = call_rds("DescribeDBMajorEngineVersions", **params)["DBMajorEngineVersions"]
    standard, extended = version["SupportedEngineLifecycles"]
    assert str(standard["LifecycleSupportStartDate"]).startswith("2024-11-14")
    assert str(extended["LifecycleSupportEndDate"]).startswith("2033-02-28")
    assert call_rds("DescribeDBMajorEngineVersions", MajorEngineVersion="9")["DBMajorEngineVersions"] == []


def test_serverless_platform_versions_are_listed_with_newest_as_default(call_rds: RdsClient) -> None:
    """FACTS 5.4."""
    engine = {"Engine": "aurora-postgresql"}
    versions = call_rds("DescribeServerlessV2PlatformVersions", **engine)["ServerlessV2PlatformVersions"]
    assert [item["ServerlessV2PlatformVersion"] for item in versions] == ["1", "2", "3", "4"]
    assert [item["ServerlessV2FeaturesSupport"]["MaxCapacity"] for item in versions] == [128, 256, 256, 384]
    params = {**engine, "DefaultOnly": True}
    [default] = call_rds("DescribeServerlessV2PlatformVersions", **params)["ServerlessV2PlatformVersions"]
    assert default == versions[-1]
    assert default["IsDefault"]
    mysql = call_rds("DescribeServerlessV2PlatformVersions", Engine="aurora-mysql")[
        "ServerlessV2PlatformVersions"
    ]
    assert [{**item, "Engine": "aurora-postgresql"} for item in mysql] == versions


@pytest.mark.parametrize("engine", ["aurora-postgresql", "postgres"])
def test_orderable_options_have_fields_that_terraform_filters_by(call_rds: RdsClient, engine: str) -> None:
    params = {"Engine": engine, "LicenseModel": "postgresql-license", "Vpc": True}
    options = call_rds("DescribeOrderableDBInstanceOptions", **params)["OrderableDBInstanceOptions"]
    assert options
    assert all(item.keys() >= TERRAFORM_OPTION_FIELDS for item in options)


def test_aurora_orderable_options_list_classes_and_honor_filters(call_rds: RdsClient) -> None:
    response = call_rds("DescribeOrderableDBInstanceOptions", Engine="aurora-postgresql")
    options = response["OrderableDBInstanceOptions"]
    classes = {item["DBInstanceClass"] for item in options}
    assert {"db.t4g.medium", "db.r6g.large", "db.r8g.48xlarge", "db.serverless"} <= classes
    assert {item["StorageType"] for item in options} == {"aurora", "aurora-iopt1"}
    assert [zone["Name"] for zone in options[0]["AvailabilityZones"]] == [
        "us-west-2a",
        "us-west-2b",
        "us-west-2c",
    ]
    only = call_rds(
        "DescribeOrderableDBInstanceOptions",
        Engine="aurora-postgresql",
        DBInstanceClass="db.r6g.large",
        EngineVersion="17.10",
        Vpc=True,
    )
    assert {item["DBInstanceClass"] for item in only["OrderableDBInstanceOptions"]} == {"db.r6g.large"}
    for extra in ({"EngineVersion": "14.4"}, {"Vpc": False}, {"LicenseModel": "bring-your-own-license"}):
        params = {"Engine": "aurora-postgresql", **extra}
        assert call_rds("DescribeOrderableDBInstanceOptions", **params)["OrderableDBInstanceOptions"] == []
    assert call_rds("DescribeOrderableDBInstanceOptions", Engine="mysql")["OrderableDBInstanceOptions"] == []


def test_rds_orderable_options_list_storage_types_and_honor_filters(call_rds: RdsClient) -> None:
    """FACTS 4.1, 4.5, 4.6."""
    params = {"Engine": "postgres", "EngineVersion": "17.10", "DBInstanceClass": "db.r6g.large"}
    options = call_rds("DescribeOrderableDBInstanceOptions", **params)["OrderableDBInstanceOptions"]
    assert {item["StorageType"] for item in options} == {"gp2", "gp3", "io1", "io2"}
    for item in options:
        assert (item["MultiAZCapable"], item["ReadReplicaCapable"]) == (True, True)
        assert item["MinStorageSize"] < item["MaxStorageSize"]
    [gp3] = [item for item in options if item["StorageType"] == "gp3"]
    assert gp3["MinStorageSize"] == 20
    listed = call_rds("DescribeOrderableDBInstanceOptions", Engine="postgres")["OrderableDBInstanceOptions"]
    assert {"db.t3.micro", "db.t4g.micro", "db.t4g.medium", "db.r6g.large", "db.m6g.large"} <= {
        item["DBInstanceClass"] for item in listed
    }
    for extra in ({"DBInstanceClass": "db.serverless"}, {"EngineVersion": "14.4"}, {"Vpc": False}):
        none = call_rds("DescribeOrderableDBInstanceOptions", **{**params, **extra})
        assert none["OrderableDBInstanceOptions"] == []


def test_orderable_options_reject_nonexistent_version(call_rds: RdsClient) -> None:
    for engine in ("aurora-postgresql", "postgres"):
        for version in ("16.99", "16.123", "latest"):
            code, _, message = expect_error(
                call_rds, "DescribeOrderableDBInstanceOptions", Engine=engine, EngineVersion=version
            )
            assert (code, message) == (
                "InvalidParameterCombination",
                f"Cannot find version {version} for {engine}",
            )
