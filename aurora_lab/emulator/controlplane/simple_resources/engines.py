"""The engines and versions that this region can run: Aurora PostgreSQL, Aurora MySQL and RDS for PostgreSQL."""

from collections.abc import Sequence
from datetime import date, timedelta
from operator import itemgetter
from typing import Any, Final

from aurora_lab.emulator.controlplane.engines.engine import Engine, SupportDates
from aurora_lab.emulator.controlplane.engines.registry import AURORA_ENGINE_NAMES, ENGINES
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Cluster
from aurora_lab.emulator.controlplane.simple_resources.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.state.common import (
    AURORA_POSTGRESQL,
    Filters,
    apply_filters,
    invalid_parameter_combination,
    invalid_parameter_value,
    major_version,
    parameter_group_family,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version

UNSUPPORTED_ENGINES = """
    custom-oracle-ee custom-oracle-ee-cdb custom-oracle-se2 custom-oracle-se2-cdb custom-sqlserver-ee
    custom-sqlserver-se custom-sqlserver-web db2-ae db2-ce db2-se mariadb mysql oracle-ee oracle-ee-cdb oracle-se2
    oracle-se2-cdb postgres sqlserver-dev-ee sqlserver-ee sqlserver-ex sqlserver-se sqlserver-web
"""
"""AWS's engines that clusters here cannot have (API `DescribeDBEngineVersions.Engine`)."""

PLATFORM_VERSIONS: Final = (
    ("1", 128.0, "The first version: up to 128 ACUs."),
    ("2", 256.0, "Up to 256 ACUs."),
    ("3", 256.0, "Up to 256 ACUs, up to 30 percent faster than version 2."),
    ("4", 384.0, "Up to 384 ACUs, up to 30 percent faster than version 3."),
)
"""The number, maximum ACUs and the lab's description of each serverless platform version (FACTS 5.4)."""
DEFAULT_PLATFORM_VERSION = "4"
_UNSUPPORTED_FEATURE_NAMES = "ParallelQuery Babelfish LimitlessDatabase LocalWriteForwarding Integrations"
UNSUPPORTED_FEATURES: Final = {f"Supports{name}": False for name in _UNSUPPORTED_FEATURE_NAMES.split()}


def require_aurora_engine(engine: str) -> None:
    """Raise InvalidParameterValue unless `engine` is one of Aurora's."""
    if engine not in AURORA_ENGINE_NAMES:
        message = "Invalid DB engine"
        if engine in UNSUPPORTED_ENGINES.split():
            message += f": {engine} is not offered by this local region."
        raise invalid_parameter_value(message).with_advice(
            f"Use {' or '.join(AURORA_ENGINE_NAMES)} for Aurora."
        )


def supported_engine_versions(region: RegionState) -> list[tuple[Engine, str]]:
    return [
        (engine, version)
        for engine in ENGINES.values()
        for version in engine.supported_versions(region.engines)
    ]


def resolve_engine_version(region: RegionState, engine: str, version: str | None) -> str:
    """Return the full version of an Aurora engine, and install it if necessary.

    Raises InvalidParameterValue, and the errors of `Engine.resolve_and_install`.
    """
    require_aurora_engine(engine)
    return ENGINES[engine].resolve_and_install(region.engines, version)


def engine_versions_in_use(region: RegionState) -> set[str]:
    """Return the default version and the versions of all clusters and instances.

    AWS lists default parameter groups and option groups for these versions.
    """
    documents = (*region.store.view(CLUSTER).values(), *region.store.view(INSTANCE).values())
    return {region.engines.default.version, *(item["EngineVersion"] for item in documents)}


def require_same_engine(cluster: Cluster, engine: str) -> None:
    """Raise InvalidParameterCombination if an instance's engine differs from its cluster's."""
    if engine != cluster["Engine"]:
        raise invalid_parameter_combination(
            f"The engine name requested for your DB instance ({engine}) doesn't match the engine name of your DB "
            f"cluster ({cluster['Engine']})."
        )


def require_same_version(cluster: Cluster, version: str | None) -> None:
    """Raise InvalidParameterCombination if an instance's version differs from its cluster's."""
    if version not in (None, cluster["EngineVersion"], major_version(cluster["EngineVersion"])):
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
        """List the region's Aurora and RDS versions, and none for other engines. Raises InvalidParameterValue.

        IncludeAll has no effect, because all versions are available. No time zones are listed, because none can be
        chosen at creation. An unlisted or older minor version is described only if the request names it.
        """
        region = self.region
        if Engine not in (None, "docdb", "neptune", *ENGINES, *UNSUPPORTED_ENGINES.split()):
            raise invalid_parameter_value(f"Unrecognized engine name: {Engine}")
        offered = [
            {
                **_format_engine_version(engine, version, engine.substitute_version(region.engines, version)),
                "ValidUpgradeTarget": _upgrade_targets(
                    engine, version, engine.supported_versions(region.engines)
                ),
            }
            for engine in ENGINES.values()
            for version in engine.find_versions(
                region.engines, EngineVersion or (DBParameterGroupFamily or "").removeprefix(engine.name)
            )
            if not DefaultOnly
            or version
            == engine.latest_version(region.engines, EngineVersion and major_version(EngineVersion))
        ]
        if ListSupportedCharacterSets:
            for item in offered:
                name, description = ENGINES[item["Engine"]].character_set
                item["SupportedCharacterSets"] = [
                    {"CharacterSetName": name, "CharacterSetDescription": description}
                ]
        versions = apply_filters(
            [
                item
                for item in offered
                if Engine in (None, item["Engine"])
                and EngineVersion in (None, item["EngineVersion"], item["MajorEngineVersion"])
                and DBParameterGroupFamily in (None, item["DBParameterGroupFamily"])
            ],
            Filters,
            {
                "db-parameter-group-family": itemgetter("DBParameterGroupFamily"),
                "engine": itemgetter("Engine"),
                "engine-mode": lambda item: item.get("SupportedEngineModes", []),
                "engine-version": itemgetter("EngineVersion"),
                "status": itemgetter("Status"),
            },
        )
        return {"DBEngineVersions": versions}

    def describe_db_major_engine_versions(
        self, *, Engine: str | None = None, MajorEngineVersion: str | None = None, **_: Any
    ) -> Document:
        """List the region's major versions of Aurora and RDS, with the dates on which AWS's support ends."""
        versions: list[Document] = [
            {
                "Engine": engine.name,
                "MajorEngineVersion": number,
                "SupportedEngineLifecycles": _format_lifecycles(engine.support_dates.get(number)),
            }
            for engine, number in dict.fromkeys(
                (engine, major_version(version))
                for engine in ENGINES.values()
                for version in engine.find_versions(self.region.engines, MajorEngineVersion)
            )
            if Engine in (None, engine.name) and MajorEngineVersion in (None, number)
        ]
        return {"DBMajorEngineVersions": versions}

    def describe_serverless_v2_platform_versions(
        self,
        *,
        ServerlessV2PlatformVersion: str | None = None,
        Engine: str | None = None,
        Filters: Filters | None = None,
        DefaultOnly: bool | None = None,
        **_: Any,
    ) -> Document:
        """List the platform versions, which both Aurora engines share (FACTS 5.4). Raises InvalidParameterValue."""
        reject_filters(Filters)
        if Engine not in (None, *AURORA_ENGINE_NAMES):
            raise invalid_parameter_value(f"Invalid DB engine: {Engine}")
        versions: list[Document] = [
            {
                "ServerlessV2PlatformVersion": number,
                "ServerlessV2PlatformVersionDescription": description,
                "Engine": engine,
                "ServerlessV2FeaturesSupport": {"MinCapacity": 0.0, "MaxCapacity": max_capacity},
                "Status": "enabled",
                "IsDefault": number == DEFAULT_PLATFORM_VERSION,
            }
            for engine in AURORA_ENGINE_NAMES
            for number, max_capacity, description in PLATFORM_VERSIONS
            if Engine in (None, engine)
            and ServerlessV2PlatformVersion in (None, number)
            and (not DefaultOnly or number == DEFAULT_PLATFORM_VERSION)
        ]
        return {"ServerlessV2PlatformVersions": versions}


def _upgrade_targets(engine: Engine, version: str, versions: Sequence[str]) -> list[Document]:
    """Return the versions to which a cluster can be upgraded. An RDS instance has none."""
    return [
        {
            "Engine": engine.name,
            "EngineVersion": target,
            "Description": engine.version_description(target),
            "AutoUpgrade": False,
            "IsMajorVersionUpgrade": major_version(target) != major_version(version),
            "SupportedEngineModes": ["provisioned"],
            "SupportsGlobalDatabases": "GlobalClusterIdentifier" not in engine.unsupported_locally,
            **UNSUPPORTED_FEATURES,
        }
        for target in versions
        if engine.is_aurora and parse_version(target) > parse_version(version)
    ]


def _format_engine_version(engine: Engine, version: str, substitute: str | None) -> Document:
    is_aurora = engine.is_aurora
    remark = f"; this local region runs it on {substitute}" if substitute else ""
    return {
        "Engine": engine.name,
        "MajorEngineVersion": major_version(version),
        "EngineVersion": version,
        "DBParameterGroupFamily": parameter_group_family(version, engine.name),
        "DBEngineDescription": engine.description,
        "DBEngineVersionDescription": engine.version_description(version) + remark,
        "ExportableLogTypes": sorted(engine.log_types),
        "SupportsLogExportsToCloudwatchLogs": True,
        "SupportsReadReplica": not is_aurora,
        **({"SupportedEngineModes": ["provisioned"]} if is_aurora else {}),
        # s3Import, Lambda, SageMaker … need AWS services that no server of the lab can call.
        "SupportedFeatureNames": [],
        "Status": "available",
        "SupportsGlobalDatabases": engine.name == AURORA_POSTGRESQL,
        **UNSUPPORTED_FEATURES,
        "SupportsCertificateRotationWithoutRestart": True,
        "SupportedCACertificateIdentifiers": list(AUTHORITY_NAMES),
        **({"ServerlessV2FeaturesSupport": engine.capacity_limits(version)} if is_aurora else {}),
    }


def _format_lifecycles(dates: SupportDates | None) -> list[Document]:
    if dates is None:
        return []
    standard_start, standard_end, extended_end = dates
    extended_start = (date.fromisoformat(standard_end) + timedelta(days=1)).isoformat()
    periods = [
        ("standard", standard_start, standard_end),
        *([("extended", extended_start, extended_end)] if extended_end else []),
    ]
    return [
        {
            "LifecycleSupportName": f"open-source-rds-{name}-support",
            "LifecycleSupportStartDate": f"{first}T00:00:00Z",
            "LifecycleSupportEndDate": f"{last}T23:59:59Z",
        }
        for name, first, last in periods
    ]
