"""The storage types of RDS instances, their limits, and the validation of storage requests."""

import math
from collections.abc import Mapping
from datetime import timedelta
from time import time
from typing import Any

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    aws_error,
    invalid_parameter_combination,
)
from aurora_lab.emulator.controlplane.schema.documents import Instance
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import pick_fields

STORAGE_GIB_RANGES = {
    "gp2": range(5, 65537),
    "gp3": range(20, 65537),
    "io1": range(100, 65537),
    "io2": range(100, 65537),
}
"""Valid sizes by storage type, for PostgreSQL (API `CreateDBInstance.AllocatedStorage`).

AWS accepts less for gp2 than it documents.
"""
MAX_IOPS_PER_GIB = {"io1": 50, "io2": 1000}
"""The maximum IOPS per GiB of each Provisioned IOPS type (API `CreateDBInstance.Iops`; for io2, RUG `CHAP_Storage`)."""
MIN_IOPS_PER_GIB = 0.5
MIN_STRIPED_GIB = 400
"""From this size, a gp3 volume is striped and can exceed its baseline performance (RUG `CHAP_Storage`)."""
# The IOPS and MiB/s included in gp3 (FACTS 8.23).
GP3_BASELINE = (3000, 125)
GP3_STRIPED_BASELINE = (12_000, 500)

STORAGE_FIELDS = ("AllocatedStorage", "StorageType", "Iops", "StorageThroughput")
MIN_STORAGE_CHANGE_INTERVAL = timedelta(hours=6)
"""The minimum lab time between two storage changes (RUG `USER_PIOPS.StorageTypes`)."""
OPTIMIZATION_DURATION = timedelta(minutes=1)
"""Lab time for which the status is `storage-optimization` after a change. The instance stays available."""


def resolve_storage(params: Mapping[str, Any], current: Mapping[str, Any] | None = None) -> Any:
    """Validate and return an instance's storage fields.

    Values that `params` lacks come from `current`, which is the instance itself, its source or its snapshot. Raises
    AwsError.
    """
    previous = current or {}
    size = params.get("AllocatedStorage") or previous.get("AllocatedStorage", 0)
    default = "gp2" if size < STORAGE_GIB_RANGES["gp3"].start else "gp3"
    storage_type = (
        params.get("StorageType") or previous.get("StorageType") or ("io1" if params.get("Iops") else default)
    )
    if storage_type == "standard":
        raise invalid_parameter_combination(
            "The use of magnetic storage is deprecated. Choose another storage type."
        )
    if storage_type not in STORAGE_GIB_RANGES:
        raise aws_error("StorageTypeNotSupportedFault", f"Invalid storage type: {storage_type}").with_advice(
            f"Valid types: {', '.join(STORAGE_GIB_RANGES)}."
        )
    if size not in (sizes := STORAGE_GIB_RANGES[storage_type]):
        raise _size_error(storage_type, size).with_advice(f"It must be from {sizes[0]} to {sizes[-1]} GiB.")
    iops = params.get("Iops")
    throughput = params.get("StorageThroughput")
    fields = {"StorageType": storage_type, "AllocatedStorage": size}
    inherited = previous if storage_type == previous.get("StorageType") else {}
    if storage_type == "gp3":
        return fields | _gp3_performance(size, iops, throughput, inherited)
    if throughput:
        raise invalid_parameter_combination(
            f"You can't specify storage throughput for storage type {storage_type}."
        )
    if storage_type not in MAX_IOPS_PER_GIB:
        if iops:
            raise invalid_parameter_combination(
                f"Invalid iops value for engine name postgres and storage type {storage_type}: {iops}"
            )
        return fields
    iops = iops or inherited.get("Iops")
    if not iops:
        raise invalid_parameter_combination(f"The storage type {storage_type} requires iops to be specified.")
    if not MIN_IOPS_PER_GIB <= iops / size <= MAX_IOPS_PER_GIB[storage_type]:
        raise invalid_parameter_combination(
            f"Invalid iops to storage (GB) ratio for engine name postgres and storage type {storage_type}: "
            f"{iops / size:.4f}"
        )
    return fields | {"Iops": iops}


def resolve_new_storage(params: Mapping[str, Any], source: Instance | None = None) -> Any:
    """Like `resolve_storage`, but also validate the new instance's MaxAllocatedStorage."""
    fields = resolve_storage(params, source)
    validate_max_allocated_storage(fields["AllocatedStorage"], params.get("MaxAllocatedStorage"))
    return fields


def resolve_storage_change(instance: Mapping[str, Any], params: Mapping[str, Any]) -> Any:
    """Return the storage fields after a modification. Raises the same errors as `resolve_storage`."""
    requested = pick_fields(params, STORAGE_FIELDS)
    storage_type = requested.get("StorageType", instance["StorageType"])
    current = instance["AllocatedStorage"]
    size = requested.get("AllocatedStorage") or current
    if size != current and size < min_increased_size(current):
        raise _size_error(storage_type, size).with_advice(
            f"Storage can't shrink, and grows by at least 10 %: from {current} to {min_increased_size(current)} GiB."
        )
    provisioned = storage_type in MAX_IOPS_PER_GIB
    if (
        provisioned
        and len({"AllocatedStorage", "Iops"} & requested.keys()) == 1
        and "StorageType" not in requested
    ):
        raise invalid_parameter_combination(
            "You must specify both the storage size and iops when modifying the storage size or iops on a DB instance "
            "that has iops."
        )
    return resolve_storage(requested, instance)


def min_increased_size(current_gib: int) -> int:
    """An increase is at least 10 %. The API reference says that a smaller one is rounded up, but AWS refuses it."""
    return math.ceil(current_gib * 11 / 10)


def _size_error(storage_type: str, size: int) -> AwsError:
    return invalid_parameter_combination(
        f"Invalid storage size for engine name postgres and storage type {storage_type}: {size}"
    )


def require_no_recent_storage_change(region: RegionState, instance: Instance) -> None:
    """Raise InvalidParameterCombination if the storage was changed too recently to change again."""
    if storage_changed_within(region, instance, MIN_STORAGE_CHANGE_INTERVAL):
        raise invalid_parameter_combination(
            "You can't currently modify the storage of this DB instance because the previous storage change is being "
            "optimized."
        )


def storage_changed_within(region: RegionState, instance: Instance, lab_duration: timedelta) -> bool:
    elapsed = time() - instance["_lab"].get("storage_changed_at", 0.0)
    return elapsed < region.clock.to_real_seconds(lab_duration.total_seconds())


def validate_max_allocated_storage(size: int, limit: int | None) -> None:
    """Raise InvalidParameterCombination unless the autoscaling `limit` exceeds `size` by at least 10 %."""
    if limit is None:
        return
    if limit <= size:
        raise invalid_parameter_combination("Max storage size must be greater than storage size")
    if limit * 10 < size * 11:
        raise invalid_parameter_combination(
            "The maximum allocated storage must be increased by at least 10 percent."
        )


def _gp3_performance(
    size: int, iops: int | None, throughput: int | None, current: Mapping[str, Any]
) -> Document:
    """Return the IOPS and throughput of a gp3 volume.

    A small volume always has the baseline. A striped one has at least its baseline, and keeps higher values that were
    requested earlier.
    """
    if size < MIN_STRIPED_GIB:
        if iops or throughput:
            raise invalid_parameter_combination(
                "You can't specify IOPS or storage throughput for engine postgres and a storage size less than "
                f"{MIN_STRIPED_GIB}."
            )
        return dict(zip(("Iops", "StorageThroughput"), GP3_BASELINE, strict=True))
    result = {}
    for name, requested, baseline in zip(
        ("Iops", "StorageThroughput"), (iops, throughput), GP3_STRIPED_BASELINE, strict=True
    ):
        if requested and requested < baseline:
            raise invalid_parameter_combination(
                f"Invalid {name} for engine name postgres and storage type gp3: {requested}. The minimum is {baseline}."
            )
        result[name] = requested or max(current.get(name, 0), baseline)
    return result
