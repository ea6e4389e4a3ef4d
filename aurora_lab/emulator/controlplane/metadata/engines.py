"""The engines of this region, in the versions that it can run: Aurora's two, and RDS for PostgreSQL."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from itertools import product
from types import MappingProxyType
from typing import Any, Final

from aurora_lab.emulator.controlplane.engines.engine import Engine, Lifecycle
from aurora_lab.emulator.controlplane.engines.known import AURORA, ENGINES
from aurora_lab.emulator.controlplane.metadata.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.state.common import (
    ENGINE,
    Filters,
    family,
    filtered,
    invalid_parameter_combination,
    invalid_parameter_value,
    major,
    no_filters,
    zones,
)
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version

OTHER_ENGINES = """
    custom-oracle-ee custom-oracle-ee-cdb custom-oracle-se2 custom-oracle-se2-cdb custom-sqlserver-ee
    custom-sqlserver-se custom-sqlserver-web db2-ae db2-ce db2-se mariadb mysql oracle-ee oracle-ee-cdb oracle-se2
    oracle-se2-cdb postgres sqlserver-dev-ee sqlserver-ee sqlserver-ex sqlserver-se sqlserver-web
"""
"""AWS's engines that clusters here cannot have (API `DescribeDBEngineVersions.Engine`)."""

PLATFORM_VERSIONS: Final = (
    ("1", 128.0, "The first one: up to 128 ACUs."),
    ("2", 256.0, "Up to 256 ACUs."),
    ("3", 256.0, "Up to 256 ACUs, up to 30 percent faster than version 2."),
    ("4", 384.0, "Up to 384 ACUs, up to 30 percent faster than version 3."),
)
"""Number, largest capacity and our description of each version (FACTS 5.4)."""
DEFAULT_PLATFORM_VERSION = "4"
_NOT_HERE = "ParallelQuery Babelfish LimitlessDatabase LocalWriteForwarding Integrations"
NOT_HERE: Final = {f"Supports{name}": False for name in _NOT_HERE.split()}


def check_engine(engine: str) -> None:
    """Raises InvalidParameterValue for any but Aurora's."""
    if engine not in AURORA:
        reason = (
            "is not offered by this local region" if engine in OTHER_ENGINES.split() else "does not exist"
        )
        raise invalid_parameter_value(f"Invalid DB engine: {engine} {reason}; use {' or '.join(AURORA)}.")


def offers(region: RegionState) -> list[tuple[Engine, str]]:
    """Every engine with each of its versions."""
    return [(engine, each) for engine in ENGINES.values() for each in engine.versions(region.engines)]


def check_engine_version(region: RegionState, engine: str, version: str | None) -> str:
    """The full version of one of Aurora's engines. Raises InvalidParameterValue, and as `Engine.installed`."""
    check_engine(engine)
    return ENGINES[engine].installed(region.engines, version)


def versions_in_use(region: RegionState) -> set[str]:
    """The default version and those of clusters and instances: AWS shows their default groups."""
    items = (*region.store.view(CLUSTER).values(), *region.store.view(INSTANCE).values())
    return {region.engines.default.version, *(item["EngineVersion"] for item in items)}


def check_same_engine(cluster: Cluster, engine: str) -> None:
    """Check that an instance's engine is its cluster's. Raises InvalidParameterCombination."""
    if engine != cluster["Engine"]:
        raise invalid_parameter_combination(
            f"The engine name requested for your DB instance ({engine}) doesn't match the engine name of your DB "
            f"cluster ({cluster['Engine']})."
        )


def check_same_version(cluster: Cluster, version: str | None) -> None:
    """Check that an instance's version is its cluster's. Raises InvalidParameterCombination."""
    if version not in (None, cluster["EngineVersion"], major(cluster["EngineVersion"])):
        raise invalid_parameter_combination(
            f"The engine version that you requested for your DB instance ({version}) does not match the engine version "
            f"of your DB cluster ({cluster['EngineVersion']})."
        )


class EngineActions(Actions):
    def describe_db_engine_versions(
        self,
        *,
        Engine: str | None = None,
        EngineVersion: str | None = None,
        DBParameterGroupFamily: str | None = None,
        Filters: Filters | None = None,
        ListSupportedCharacterSets: bool | None = None,
        DefaultOnly: bool | None = None,
        **_: Any,
    ) -> Document:
        """The region's versions of Aurora and RDS; an empty list for others. Raises InvalidParameterValue.

        IncludeAll changes nothing: all versions are available. Time zones are not a choice at creation.
        """
        region = self.region
        known = [
            {
                **_version(engine, version),
                "ValidUpgradeTarget": _targets(engine, version, engine.versions(region.engines)),
            }
            for engine, version in offers(region)
            if not DefaultOnly
            or version == engine.latest(region.engines, EngineVersion and major(EngineVersion))
        ]
        if ListSupportedCharacterSets:
            for item in known:
                name, text = ENGINES[item["Engine"]].character_set
                item["SupportedCharacterSets"] = [{"CharacterSetName": name, "CharacterSetDescription": text}]
        versions = filtered(
            [
                item
                for item in known
                if Engine in (None, item["Engine"])
                and EngineVersion in (None, item["EngineVersion"], item["MajorEngineVersion"])
                and DBParameterGroupFamily in (None, item["DBParameterGroupFamily"])
            ],
            Filters,
            {
                "db-parameter-group-family": lambda item: item["DBParameterGroupFamily"],
                "engine": lambda item: item["Engine"],
                "engine-mode": lambda item: item.get("SupportedEngineModes", []),
                "engine-version": lambda item: item["EngineVersion"],
                "status": lambda item: item["Status"],
            },
        )
        return {"DBEngineVersions": versions}

    def describe_db_major_engine_versions(
        self, *, Engine: str | None = None, MajorEngineVersion: str | None = None, **_: Any
    ) -> Document:
        """The region's major versions of Aurora and RDS, and when AWS's support ends. No own errors."""
        known: list[Document] = [
            {
                "Engine": engine.name,
                "MajorEngineVersion": number,
                "SupportedEngineLifecycles": _lifecycles(engine.lifecycles.get(number)),
            }
            for engine, number in dict.fromkeys((engine, major(each)) for engine, each in offers(self.region))
            if Engine in (None, engine.name) and MajorEngineVersion in (None, number)
        ]
        return {"DBMajorEngineVersions": known}

    def describe_serverless_v2_platform_versions(
        self,
        *,
        ServerlessV2PlatformVersion: str | None = None,
        Engine: str | None = None,
        Filters: Filters | None = None,
        DefaultOnly: bool | None = None,
        **_: Any,
    ) -> Document:
        """The platform versions of Aurora, which both engines have (FACTS 5.4). Raises InvalidParameterValue."""
        no_filters(Filters)
        if Engine not in (None, *AURORA):
            raise invalid_parameter_value(f"Invalid DB engine: {Engine}")
        versions: list[Document] = [
            {
                "ServerlessV2PlatformVersion": number,
                "ServerlessV2PlatformVersionDescription": description,
                "Engine": engine,
                "ServerlessV2FeaturesSupport": {"MinCapacity": 0.0, "MaxCapacity": largest},
                "Status": "enabled",
                "IsDefault": number == DEFAULT_PLATFORM_VERSION,
            }
            for engine in AURORA
            for number, largest, description in PLATFORM_VERSIONS
            if Engine in (None, engine)
            and ServerlessV2PlatformVersion in (None, number)
            and (not DefaultOnly or number == DEFAULT_PLATFORM_VERSION)
        ]
        return {"ServerlessV2PlatformVersions": versions}


def _targets(engine: Engine, version: str, versions: Sequence[str]) -> list[Document]:
    """The versions to which a cluster can be upgraded; none for an RDS instance."""
    return [
        {
            "Engine": engine.name,
            "EngineVersion": target,
            "Description": engine.describe(target),
            "AutoUpgrade": False,
            "IsMajorVersionUpgrade": major(target) != major(version),
            "SupportedEngineModes": ["provisioned"],
            "SupportsGlobalDatabases": "GlobalClusterIdentifier" not in engine.lacks,
            **NOT_HERE,
        }
        for target in versions
        if engine.of_aurora and parse_version(target) > parse_version(version)
    ]


def _version(engine: Engine, version: str) -> Document:
    of_aurora = engine.of_aurora
    return {
        "Engine": engine.name,
        "MajorEngineVersion": major(version),
        "EngineVersion": version,
        "DBParameterGroupFamily": family(version, engine.name),
        "DBEngineDescription": engine.title,
        "DBEngineVersionDescription": engine.describe(version),
        "ExportableLogTypes": sorted(engine.log_types),
        "SupportsLogExportsToCloudwatchLogs": True,
        "SupportsReadReplica": not of_aurora,
        **({"SupportedEngineModes": ["provisioned"]} if of_aurora else {}),
        # s3Import, Lambda, SageMaker … need AWS services that no server of the lab can call.
        "SupportedFeatureNames": [],
        "Status": "available",
        "SupportsGlobalDatabases": engine.name == ENGINE,
        **NOT_HERE,
        "SupportsCertificateRotationWithoutRestart": True,
        "SupportedCACertificateIdentifiers": list(AUTHORITY_NAMES),
        **({"ServerlessV2FeaturesSupport": engine.capacity(version)} if of_aurora else {}),
    }


def _lifecycles(dates: Lifecycle | None) -> list[Document]:
    if dates is None:
        return []
    begin, standard, extended = dates
    afterwards = (date.fromisoformat(standard) + timedelta(days=1)).isoformat()
    periods = [("standard", begin, standard), *([("extended", afterwards, extended)] if extended else [])]
    return [
        {
            "LifecycleSupportName": f"open-source-rds-{name}-support",
            "LifecycleSupportStartDate": f"{first}T00:00:00Z",
            "LifecycleSupportEndDate": f"{last}T23:59:59Z",
        }
        for name, first, last in periods
    ]


# The DB instance classes, and the combinations that can be ordered.

GIB = 1 << 30
SERVERLESS = "db.serverless"

# Sizes: UG Concepts.DBInstanceClass.Summary (copy of 2026-04-13); RUG has the same for RDS for PostgreSQL.
# Which families run Aurora PostgreSQL 17: UG Concepts.DBInstanceClass.SupportAurora (same copy).
VCPUS = {"large": 2, "xlarge": 4, **{f"{times}xlarge": 4 * times for times in (2, 4, 8, 12, 16, 24, 32, 48)}}
TO_16XLARGE = ("large", "xlarge", "2xlarge", "4xlarge", "8xlarge", "12xlarge", "16xlarge")
GENERATIONS = {
    "5": (*TO_16XLARGE, "24xlarge"),
    "6g": TO_16XLARGE,
    "6i": (*TO_16XLARGE, "24xlarge", "32xlarge"),
    "7g": TO_16XLARGE,
    "7i": (*TO_16XLARGE, "24xlarge", "48xlarge"),
    "8g": (*TO_16XLARGE, "24xlarge", "48xlarge"),
}
"""The sizes of the memory-optimized classes (r5, r6g …) and the general-purpose ones (m5, m6g …)."""
BURSTABLE = {"medium": (2, 4), "large": (2, 8)}
"""vCPUs and GiB of memory."""
MORE_BURSTABLE = {"micro": (2, 1), "small": (2, 2), "xlarge": (4, 16), "2xlarge": (8, 32)}
"""Only RDS for PostgreSQL has these sizes."""

STORAGE_TYPES = ("aurora", "aurora-iopt1")
VERSION = re.compile(r"[0-9]{1,2}(?:\.([0-9]{1,4})(?:[.-][0-9A-Za-z.-]*)?)?")
MOST_MINORS = 40
"""PostgreSQL has four minor releases a year for five years; AWS goes on for another three."""


def _classes(family: str, gib_for_each_vcpu: int) -> dict[str, tuple[int, int]]:
    return {
        f"db.{family}{generation}.{size}": (VCPUS[size], VCPUS[size] * gib_for_each_vcpu * GIB)
        for generation, sizes in GENERATIONS.items()
        for size in sizes
    }


def _burstable(sizes: Mapping[str, tuple[int, int]]) -> dict[str, tuple[int, int]]:
    return {
        f"db.{family}.{size}": (vcpus, gib * GIB)
        for family in ("t3", "t4g")
        for size, (vcpus, gib) in sizes.items()
    }


CLASSES: Mapping[str, tuple[int, int]] = MappingProxyType(_burstable(BURSTABLE) | _classes("r", 8))
"""Aurora's classes: vCPUs and bytes of memory."""
DATABASE_CLASSES: Mapping[str, tuple[int, int]] = MappingProxyType(
    {**CLASSES, **_burstable(MORE_BURSTABLE), **_classes("m", 4)}
)
"""The classes of RDS for PostgreSQL."""


def instance_class(name: str) -> tuple[int, int] | None:
    """The vCPUs and bytes of memory of a class; None if it cannot be ordered.

    `db.serverless` gives (0, 0): its capacity is the cluster's range of ACUs (FACTS 5.1).
    """
    return (0, 0) if name == SERVERLESS else CLASSES.get(name)


def is_serverless(instance: Instance) -> bool:
    return bool(instance.get("DBInstanceClass") == SERVERLESS)


def instance_classes() -> list[str]:
    """Every class that can be ordered, by name."""
    return sorted([*CLASSES, SERVERLESS])


def check_version_exists(engine: str, version: str | None) -> None:
    """Raises InvalidParameterCombination for a version that never existed, not for one missing here."""
    if not version:
        return
    found = VERSION.fullmatch(version)
    if found is None or int(found[1] or 0) > MOST_MINORS:
        raise invalid_parameter_combination(f"Cannot find version {version} for {engine}")


class OrderableActions(Actions):
    def describe_orderable_db_instance_options(
        self,
        *,
        Engine: str,
        EngineVersion: str | None = None,
        DBInstanceClass: str | None = None,
        LicenseModel: str | None = None,
        AvailabilityZoneGroup: str | None = None,
        Vpc: bool | None = None,
        Filters: Filters | None = None,
        **_: Any,
    ) -> Document:
        """Each class with each storage type, for each version here. Raises like `check_version_exists`."""
        no_filters(Filters)
        engine = ENGINES.get(Engine)
        if engine is None:
            return {"OrderableDBInstanceOptions": []}
        if not engine.options_only:
            check_version_exists(Engine, EngineVersion)
        offered = (
            LicenseModel in (None, engine.license)
            and AvailabilityZoneGroup in (None, self.region.name)
            and Vpc is not False
        )
        options = [
            option
            for version in (engine.versions(self.region.engines) if offered else ())
            if EngineVersion in (None, version)
            for option in self._options(engine, version)
            if DBInstanceClass in (None, option["DBInstanceClass"])
        ]
        return {"OrderableDBInstanceOptions": options}

    def _options(self, engine: Engine, version: str) -> Iterator[Document]:
        """The options of one of Aurora's engines."""
        for name, storage in product(instance_classes(), STORAGE_TYPES):
            burstable = name.startswith(("db.t3.", "db.t4g."))
            yield {
                **self._option(engine, version, name, storage),
                "SupportedEngineModes": ["provisioned"],
                "SupportedActivityStreamModes": [] if burstable else ["sync", "async"],
                "SupportsGlobalDatabases": not burstable and "GlobalClusterIdentifier" not in engine.lacks,
                "SupportsHttpEndpoint": "EnableHttpEndpoint" not in engine.lacks,
            }

    def _option(self, engine: Engine, version: str, name: str, storage: str) -> Document:
        """What all engines have in common."""
        return {
            "Engine": engine.name,
            "EngineVersion": version,
            "DBInstanceClass": name,
            "LicenseModel": engine.license,
            "AvailabilityZones": [{"Name": zone} for zone in zones(self.region.name)],
            "MultiAZCapable": not engine.of_aurora,
            "ReadReplicaCapable": not engine.of_aurora,
            "Vpc": True,
            "SupportsStorageEncryption": True,
            "StorageType": storage,
            "SupportsIops": False,
            "SupportsStorageThroughput": False,
            "SupportsEnhancedMonitoring": True,
            "SupportsIAMDatabaseAuthentication": "EnableIAMDatabaseAuthentication" not in engine.lacks,
            "SupportsPerformanceInsights": True,
            "AvailableProcessorFeatures": [],
            "SupportsStorageAutoscaling": False,
            "SupportsKerberosAuthentication": True,
            "OutpostCapable": False,
            "SupportsGlobalDatabases": False,
            "SupportedNetworkTypes": ["IPV4"],
            "SupportsClusters": False,
            "SupportsDedicatedLogVolume": False,
        }
