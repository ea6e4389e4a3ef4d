"""The DB instance classes, and DescribeOrderableDBInstanceOptions."""

import re
from collections.abc import Iterator, Mapping
from itertools import product
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.registry import ENGINES
from aurora_lab.emulator.controlplane.schema.documents import Instance
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    availability_zones,
    invalid_parameter_combination,
    invalid_parameter_value,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document

GIB = 1 << 30
SERVERLESS_CLASS = "db.serverless"

# The sizes are from the Aurora User Guide, Concepts.DBInstanceClass.Summary (copy of 2026-04-13). The RDS User Guide
# lists the same sizes for RDS for PostgreSQL. The families that run Aurora PostgreSQL 17 are from
# Concepts.DBInstanceClass.SupportAurora, in the same copy of the Aurora User Guide.
VCPUS_BY_SIZE = {
    "large": 2,
    "xlarge": 4,
    **{f"{multiple}xlarge": 4 * multiple for multiple in (2, 4, 8, 12, 16, 24, 32, 48)},
}
SIZES_TO_16XLARGE = ("large", "xlarge", "2xlarge", "4xlarge", "8xlarge", "12xlarge", "16xlarge")
SIZES_BY_GENERATION = {
    "5": (*SIZES_TO_16XLARGE, "24xlarge"),
    "6g": SIZES_TO_16XLARGE,
    "6i": (*SIZES_TO_16XLARGE, "24xlarge", "32xlarge"),
    "7g": SIZES_TO_16XLARGE,
    "7i": (*SIZES_TO_16XLARGE, "24xlarge", "48xlarge"),
    "8g": (*SIZES_TO_16XLARGE, "24xlarge", "48xlarge"),
}
"""The sizes of the memory-optimized classes (r5, r6g …) and the general-purpose ones (m5, m6g …)."""
BURSTABLE_SIZES = {"medium": (2, 4), "large": (2, 8)}
"""vCPUs and GiB of memory."""
RDS_ONLY_BURSTABLE_SIZES = {"micro": (2, 1), "small": (2, 2), "xlarge": (4, 16), "2xlarge": (8, 32)}

STORAGE_TYPES = ("aurora", "aurora-iopt1")
VERSION_PATTERN = re.compile(r"[0-9]{1,2}(?:\.([0-9]{1,4})(?:[.-][0-9A-Za-z.-]*)?)?")
MAX_MINOR_VERSION = 40
"""PostgreSQL has four minor releases a year for five years, and AWS's Extended Support adds three years."""


def _family_classes(family: str, gib_per_vcpu: int) -> dict[str, tuple[int, int]]:
    return {
        f"db.{family}{generation}.{size}": (VCPUS_BY_SIZE[size], VCPUS_BY_SIZE[size] * gib_per_vcpu * GIB)
        for generation, sizes in SIZES_BY_GENERATION.items()
        for size in sizes
    }


BURSTABLE_PREFIXES = ("db.t3.", "db.t4g.")


def require_class_for_global_database(name: str) -> None:
    if name.startswith(BURSTABLE_PREFIXES):
        raise invalid_parameter_combination(
            f"The requested DB instance class {name} is not supported by global databases."
        ).with_advice("Choose a memory-optimized class, such as `db.r6g.large`, or `db.serverless`.")


def _burstable_classes(sizes: Mapping[str, tuple[int, int]]) -> dict[str, tuple[int, int]]:
    return {
        f"db.{family}.{size}": (vcpus, gib * GIB)
        for family in ("t3", "t4g")
        for size, (vcpus, gib) in sizes.items()
    }


AURORA_CLASSES: Mapping[str, tuple[int, int]] = frozendict(
    _burstable_classes(BURSTABLE_SIZES) | _family_classes("r", 8)
)
"""The vCPUs and bytes of memory of each Aurora instance class."""
RDS_CLASSES: Mapping[str, tuple[int, int]] = frozendict(
    {**AURORA_CLASSES, **_burstable_classes(RDS_ONLY_BURSTABLE_SIZES), **_family_classes("m", 4)}
)
"""The vCPUs and bytes of memory of each instance class of RDS for PostgreSQL."""


def vcpus_and_memory(class_name: str) -> tuple[int, int] | None:
    """Return the vCPUs and bytes of memory of an Aurora instance class, or None if it can't be ordered.

    `db.serverless` gives (0, 0), because its capacity is the cluster's range of ACUs (FACTS 5.1).
    """
    return (0, 0) if class_name == SERVERLESS_CLASS else AURORA_CLASSES.get(class_name)


def is_serverless(instance: Instance) -> bool:
    return instance.get("DBInstanceClass") == SERVERLESS_CLASS


def aurora_class_names() -> list[str]:
    """Return the sorted names of all classes that can be ordered for Aurora."""
    return sorted([*AURORA_CLASSES, SERVERLESS_CLASS])


def unknown_class_error(class_name: str) -> AwsError:
    return invalid_parameter_value(f"Invalid DB Instance class: {class_name}").with_advice(
        "describe-orderable-db-instance-options lists the valid ones. "
        "AWS has more families than the lab, such as db.r6gd and db.x2g."
    )


def unsupported_class_error(class_name: str, engine: str, version: str | None) -> AwsError:
    """Return AWS's error for a class that only other engines have (FACTS 21.18)."""
    combination = f"DBInstanceClass={class_name}, Engine={engine}"
    if version:
        combination += f", EngineVersion={version}"
    return invalid_parameter_combination(
        f"RDS does not support creating a DB instance with the following combination: {combination}. "
        "describe-orderable-db-instance-options lists the engine's classes."
    )


def require_plausible_version(engine: str, version: str | None) -> None:
    """Raise InvalidParameterCombination for a version that can't exist. It doesn't have to be installed."""
    if not version:
        return
    match = VERSION_PATTERN.fullmatch(version)
    if match is None or int(match[1] or 0) > MAX_MINOR_VERSION:
        raise invalid_parameter_combination(f"Cannot find version {version} for {engine}")


class OrderableOptionActions(Actions):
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
        """List each combination of version, class and storage type. Raises InvalidParameterCombination."""
        reject_filters(Filters)
        engine = ENGINES.get(Engine)
        if engine is None:
            return {"OrderableDBInstanceOptions": []}
        if not engine.passes_only_user_parameters:
            require_plausible_version(Engine, EngineVersion)
        matches_filters = (
            LicenseModel in (None, engine.license)
            and AvailabilityZoneGroup in (None, self.region.name)
            and Vpc is not False
        )
        options = [
            option
            for version in (
                engine.find_versions(self.region.engines, EngineVersion) if matches_filters else ()
            )
            if EngineVersion in (None, version)
            for option in self._orderable_options(engine, version)
            if DBInstanceClass in (None, option["DBInstanceClass"])
        ]
        return {"OrderableDBInstanceOptions": options}

    def _orderable_options(self, engine: Engine, version: str) -> Iterator[Document]:
        """Yield the orderable options of an Aurora engine version."""
        for name, storage in product(aurora_class_names(), STORAGE_TYPES):
            burstable = name.startswith(BURSTABLE_PREFIXES)
            yield {
                **self._base_option(engine, version, name, storage),
                "SupportedEngineModes": ["provisioned"],
                "SupportedActivityStreamModes": [] if burstable else ["sync", "async"],
                "SupportsGlobalDatabases": not burstable
                and "GlobalClusterIdentifier" not in engine.unsupported_locally,
                "SupportsHttpEndpoint": "EnableHttpEndpoint" not in engine.unsupported_locally,
            }

    def _base_option(self, engine: Engine, version: str, class_name: str, storage_type: str) -> Document:
        """Return the fields of an orderable option that all engines share."""
        return {
            "Engine": engine.name,
            "EngineVersion": version,
            "DBInstanceClass": class_name,
            "LicenseModel": engine.license,
            "AvailabilityZones": [{"Name": zone} for zone in availability_zones(self.region.name)],
            "MultiAZCapable": not engine.is_aurora,
            "ReadReplicaCapable": not engine.is_aurora,
            "Vpc": True,
            "SupportsStorageEncryption": True,
            "StorageType": storage_type,
            "SupportsIops": False,
            "SupportsStorageThroughput": False,
            "SupportsEnhancedMonitoring": True,
            "SupportsIAMDatabaseAuthentication": "EnableIAMDatabaseAuthentication"
            not in engine.unsupported_locally,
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
