from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from aurora_lab.emulator.controlplane.api.dispatch import find_provider_mismatches
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.registry import ENGINES, get_engine, get_engine_by_family
from aurora_lab.emulator.controlplane.engines.versions import VersionManager
from aurora_lab.emulator.controlplane.metadata.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.metadata.engines import UNSUPPORTED_ENGINES, resolve_engine_version
from aurora_lab.emulator.controlplane.rds.provider import RdsProvider
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.base import Runtime
from support.fakes.bare_region import (
    FAMILY,
    BareRegion,
    BareRegionClient,
    expect_error,
    parameter_documentation,
)
from support.fakes.region import FakeRuntime

ORDERABLE = {
    *("AvailabilityZones", "DBInstanceClass", "Engine", "EngineVersion", "LicenseModel", "MultiAZCapable"),
    *("OutpostCapable", "ReadReplicaCapable", "StorageType", "SupportedNetworkTypes", "SupportsClusters"),
    *("SupportsEnhancedMonitoring", "SupportsGlobalDatabases", "SupportsIAMDatabaseAuthentication"),
    *("SupportsIops", "SupportsKerberosAuthentication", "SupportsPerformanceInsights"),
    *("SupportsStorageAutoscaling", "SupportsStorageEncryption", "Vpc"),
}


def test_every_method_is_an_operation_of_the_model() -> None:
    assert find_provider_mismatches("rds", RdsProvider) == []


def test_the_version_that_clusters_get_by_default(call_rds: BareRegionClient) -> None:
    version, of_rds, _ = call_rds("DescribeDBEngineVersions", DefaultOnly=True)["DBEngineVersions"]
    assert (of_rds["Engine"], of_rds["EngineVersion"]) == ("postgres", "17.10")
    assert (version["SupportsReadReplica"], of_rds["SupportsReadReplica"]) == (False, True)
    assert (version["Engine"], version["EngineVersion"]) == ("aurora-postgresql", "17.10")
    assert version["DBParameterGroupFamily"] == FAMILY
    assert version["ServerlessV2FeaturesSupport"] == {"MinCapacity": 0.0, "MaxCapacity": 384.0}
    assert version["SupportedCACertificateIdentifiers"] == list(AUTHORITY_NAMES)
    assert "SupportedCharacterSets" not in version


def test_what_can_be_upgraded_to_what(call_rds: BareRegionClient) -> None:
    found = call_rds("DescribeDBEngineVersions", Engine="aurora-postgresql")["DBEngineVersions"]
    targets = {
        item["EngineVersion"]: {
            each["EngineVersion"]: each["IsMajorVersionUpgrade"] for each in item["ValidUpgradeTarget"]
        }
        for item in found
    }
    newest = list(targets)[-1]
    assert targets == {"17.10": {"17.11": False, newest: True}, "17.11": {newest: True}, newest: {}}
    [only] = call_rds("DescribeDBEngineVersions", Engine="aurora-postgresql", DefaultOnly=True)[
        "DBEngineVersions"
    ]
    assert only["EngineVersion"] == "17.10"


@pytest.mark.parametrize(
    ("asked", "found"),
    [
        ({"Engine": "aurora-postgresql"}, 3),
        ({"Engine": "mysql"}, 0),
        ({"Engine": "postgres"}, 3),
        ({"Engine": "postgres", "EngineVersion": "16.4"}, 0),
        ({"EngineVersion": "17.10"}, 2),
        ({"EngineVersion": "17"}, 4),
        ({"DBParameterGroupFamily": "postgres17"}, 2),
        ({"EngineVersion": "16.4"}, 0),
        ({"DBParameterGroupFamily": FAMILY, "DefaultOnly": True}, 1),
        ({"DBParameterGroupFamily": "aurora-postgresql16"}, 0),
        ({"EngineVersion": "17", "DefaultOnly": True}, 2),
        ({"Filters": [{"Name": "engine-version", "Values": ["17.10"]}], "IncludeAll": True}, 2),
        ({"Filters": [{"Name": "engine-mode", "Values": ["provisioned", "global"]}]}, 6),
        ({"Filters": [{"Name": "engine-mode", "Values": ["serverless"]}]}, 0),
        ({"Filters": [{"Name": "status", "Values": ["deprecated"]}]}, 0),
    ],
)
def test_looking_versions_up(call_rds: BareRegionClient, asked: dict[str, Any], found: int) -> None:
    assert len(call_rds("DescribeDBEngineVersions", **asked)["DBEngineVersions"]) == found


def test_lists_that_are_asked_for(call_rds: BareRegionClient) -> None:
    asked = {"ListSupportedCharacterSets": True, "ListSupportedTimezones": True}
    for version in call_rds("DescribeDBEngineVersions", **asked)["DBEngineVersions"]:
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
def test_the_range_of_acus_by_version(
    call_rds: BareRegionClient, bare_region: BareRegion, version: str, capacity: tuple[float, float]
) -> None:
    """FACTS 5.2."""
    bare_region.catalogue.engine_version = version
    asked = {"Engine": "aurora-postgresql", "EngineVersion": version}
    [found] = call_rds("DescribeDBEngineVersions", **asked)["DBEngineVersions"]
    assert tuple(found["ServerlessV2FeaturesSupport"].values()) == capacity


def test_the_version_of_a_new_cluster(bare_region: BareRegion) -> None:
    for version in (None, "17", "17.10"):
        assert resolve_engine_version(bare_region, "aurora-postgresql", version) == "17.10"
    with pytest.raises(AwsError) as caught:
        resolve_engine_version(bare_region, "aurora-postgresql", "16.4")
    assert caught.value.code == "InvalidParameterCombination"
    assert caught.value.message.startswith("Cannot find version 16.4 for aurora-postgresql")
    for engine in ("postgres", "mysql", "cobol"):
        with pytest.raises(AwsError) as caught:
            resolve_engine_version(bare_region, engine, None)
        assert caught.value.code == "InvalidParameterValue"


def test_the_models_engines_are_known(call_rds: BareRegionClient) -> None:
    listed = (
        parameter_documentation(call_rds, "DescribeDBEngineVersions", "Engine")
        .partition("Valid Values:")[2]
        .split()
    )
    assert set(listed) <= {*UNSUPPORTED_ENGINES.split(), "aurora-postgresql", "aurora-mysql"}
    assert len(listed) > 15


def test_the_major_version_and_its_support(call_rds: BareRegionClient) -> None:
    """FACTS 1.21."""
    asked = {"Engine": "aurora-postgresql", "MajorEngineVersion": "17"}
    [version] = call_rds("DescribeDBMajorEngineVersions", **asked)["DBMajorEngineVersions"]
    assert version["MajorEngineVersion"] == "17"
    standard, extended = version["SupportedEngineLifecycles"]
    assert standard["LifecycleSupportEndDate"] == "2030-02-28T23:59:59Z"
    assert extended["LifecycleSupportStartDate"] == "2030-03-01T00:00:00Z"
    known = call_rds("DescribeDBMajorEngineVersions")["DBMajorEngineVersions"]
    found = [(item["Engine"], item["MajorEngineVersion"]) for item in known]
    assert found == [
        *((engine, major) for engine in ("aurora-postgresql", "postgres") for major in ("17", "18")),
        ("aurora-mysql", "8.0"),
        ("aurora-mysql", "8.4"),
    ]
    asked = {"Engine": "postgres", "MajorEngineVersion": "17"}
    [version] = call_rds("DescribeDBMajorEngineVersions", **asked)["DBMajorEngineVersions"]
    standard, extended = version["SupportedEngineLifecycles"]
    assert str(standard["LifecycleSupportStartDate"]).startswith("2024-11-14")
    assert str(extended["LifecycleSupportEndDate"]).startswith("2033-02-28")
    assert call_rds("DescribeDBMajorEngineVersions", MajorEngineVersion="9")["DBMajorEngineVersions"] == []


def test_platform_versions_of_serverless(call_rds: BareRegionClient) -> None:
    """FACTS 5.4."""
    here = {"Engine": "aurora-postgresql"}
    versions = call_rds("DescribeServerlessV2PlatformVersions", **here)["ServerlessV2PlatformVersions"]
    assert [item["ServerlessV2PlatformVersion"] for item in versions] == ["1", "2", "3", "4"]
    assert [item["ServerlessV2FeaturesSupport"]["MaxCapacity"] for item in versions] == [128, 256, 256, 384]
    asked = {**here, "DefaultOnly": True}
    [default] = call_rds("DescribeServerlessV2PlatformVersions", **asked)["ServerlessV2PlatformVersions"]
    assert default == versions[-1]
    assert default["IsDefault"]
    mysql = call_rds("DescribeServerlessV2PlatformVersions", Engine="aurora-mysql")[
        "ServerlessV2PlatformVersions"
    ]
    assert [{**item, "Engine": "aurora-postgresql"} for item in mysql] == versions


@pytest.mark.parametrize("engine", ["aurora-postgresql", "postgres"])
def test_each_option_says_what_terraform_chooses_by(call_rds: BareRegionClient, engine: str) -> None:
    asked = {"Engine": engine, "LicenseModel": "postgresql-license", "Vpc": True}
    options = call_rds("DescribeOrderableDBInstanceOptions", **asked)["OrderableDBInstanceOptions"]
    assert options
    assert all(item.keys() >= ORDERABLE for item in options)


def test_what_can_be_ordered(call_rds: BareRegionClient) -> None:
    options = call_rds("DescribeOrderableDBInstanceOptions", Engine="aurora-postgresql")
    found = options["OrderableDBInstanceOptions"]
    classes = {item["DBInstanceClass"] for item in found}
    assert {"db.t4g.medium", "db.r6g.large", "db.r8g.48xlarge", "db.serverless"} <= classes
    assert {item["StorageType"] for item in found} == {"aurora", "aurora-iopt1"}
    assert [zone["Name"] for zone in found[0]["AvailabilityZones"]] == [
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
    for more in ({"EngineVersion": "16.4"}, {"Vpc": False}, {"LicenseModel": "bring-your-own-license"}):
        asked = {"Engine": "aurora-postgresql", **more}
        assert call_rds("DescribeOrderableDBInstanceOptions", **asked)["OrderableDBInstanceOptions"] == []
    assert call_rds("DescribeOrderableDBInstanceOptions", Engine="mysql")["OrderableDBInstanceOptions"] == []


def test_what_can_be_ordered_of_rds(call_rds: BareRegionClient) -> None:
    """FACTS 4.1, 4.5, 4.6."""
    asked = {"Engine": "postgres", "EngineVersion": "17.10", "DBInstanceClass": "db.r6g.large"}
    found = call_rds("DescribeOrderableDBInstanceOptions", **asked)["OrderableDBInstanceOptions"]
    assert {item["StorageType"] for item in found} == {"gp2", "gp3", "io1", "io2", "standard"}
    for item in found:
        assert (item["MultiAZCapable"], item["ReadReplicaCapable"]) == (True, True)
        assert item["MinStorageSize"] < item["MaxStorageSize"]
    [gp3] = [item for item in found if item["StorageType"] == "gp3"]
    assert gp3["MinStorageSize"] == 20
    listed = call_rds("DescribeOrderableDBInstanceOptions", Engine="postgres")["OrderableDBInstanceOptions"]
    assert {"db.t3.micro", "db.t4g.micro", "db.t4g.medium", "db.r6g.large", "db.m6g.large"} <= {
        item["DBInstanceClass"] for item in listed
    }
    for more in ({"DBInstanceClass": "db.serverless"}, {"EngineVersion": "16.4"}, {"Vpc": False}):
        none = call_rds("DescribeOrderableDBInstanceOptions", **{**asked, **more})
        assert none["OrderableDBInstanceOptions"] == []


def test_a_version_that_has_never_been(call_rds: BareRegionClient) -> None:
    for engine in ("aurora-postgresql", "postgres"):
        for version in ("16.99", "16.123", "latest"):
            code, _, message = expect_error(
                call_rds, "DescribeOrderableDBInstanceOptions", Engine=engine, EngineVersion=version
            )
            assert (code, message) == (
                "InvalidParameterCombination",
                f"Cannot find version {version} for {engine}",
            )


@pytest.mark.parametrize("name", ENGINES)
def test_each_engine_answers_everything(name: str, tmp_path: Path) -> None:
    engine, runtime = ENGINES[name], cast(Runtime, FakeRuntime())
    assert [each for each in Engine.__annotations__ if not hasattr(engine, each)] == []
    template = cast(PostgreSqlTemplate, SimpleNamespace(runtime=runtime, folder=tmp_path, settings=list))
    engines = VersionManager(runtime, template)
    version = engine.resolve_and_install(engines, None)
    major = engine.major_version(version)
    assert version in engine.offered_versions(engines)
    assert (get_engine({"Engine": name}), get_engine_by_family(f"{name}{major}")) == (engine, engine)
    assert version == engine.latest_version(engines, major) == engine.effective_version(engines, version)
    assert engine.parameter_catalogue(engines, version).engine_version == version
    assert version in engine.version_description(version) or version.endswith(
        engine.version_description(version).split()[2]
    )
    assert major in engine.support_dates
    engine.validate_capacity_range(version, engine.capacity_limits(version))
    engine.validate_supported_params({"MasterUsername": "teacher"})
    for asked in (*engine.unsupported_by_aws, *engine.unsupported_locally):
        with pytest.raises(AwsError):
            engine.validate_supported_params({asked: True})
    plane = engine.create_data_plane(
        engines, version, tmp_path / "one", tmp_path / "backup", (tmp_path, tmp_path, "secret")
    )
    assert (plane.has_volume(), plane.is_running("db-1"), plane.promoted_successor()) == (False, False, None)
    assert type(plane.backup.archive) is type(engine.open_archive(runtime, tmp_path / "backup"))
    log = engine.server_log_path(tmp_path / "one", "db-1")
    assert set(engine.exportable_logs(log)) <= set(engine.log_types)
    assert engine.list_log_files(log) in (None, {})
