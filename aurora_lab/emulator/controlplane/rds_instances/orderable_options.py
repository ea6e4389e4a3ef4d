"""The instance classes and storage types that can be ordered for RDS for PostgreSQL."""

from collections.abc import Iterator
from itertools import product

from aurora_lab.emulator.controlplane.clusters.documents import get_instance
from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.rds_instances.storage import (
    MAX_IOPS_PER_GIB,
    MIN_IOPS_PER_GIB,
    STORAGE_GIB_RANGES,
    min_increased_size,
)
from aurora_lab.emulator.controlplane.schema.documents import is_rds_instance
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import (
    RDS_CLASSES,
    OrderableOptionActions,
)
from aurora_lab.emulator.controlplane.store import Document


class RdsOrderableActions(OrderableOptionActions):
    def _orderable_options(self, engine: Engine, version: str) -> Iterator[Document]:
        """Yield every combination of instance class and storage type (FACTS 4.1, 4.6)."""
        for instance_class, (storage_type, sizes) in product(sorted(RDS_CLASSES), STORAGE_GIB_RANGES.items()):
            yield {
                **self._base_option(engine, version, instance_class, storage_type),
                "SupportsIops": storage_type in (*MAX_IOPS_PER_GIB, "gp3"),
                "SupportsStorageThroughput": storage_type == "gp3",
                "SupportsStorageAutoscaling": True,
                "MinStorageSize": sizes.start,
                "MaxStorageSize": sizes.stop - 1,
            }

    def describe_valid_db_instance_modifications(self, *, DBInstanceIdentifier: str) -> Document:
        """List the storage types and sizes that an instance can change to. Raises DBInstanceNotFoundFault."""
        instance = get_instance(self.region, DBInstanceIdentifier)
        current_gib = instance["AllocatedStorage"]
        next_gib = min_increased_size(current_gib)
        options = [
            {
                "StorageType": storage_type,
                "StorageSize": [
                    {"From": first, "To": last, "Step": 1}
                    for first, last in (
                        (current_gib, current_gib),
                        (max(next_gib, sizes[0]), sizes[-1]),
                    )
                    if first in sizes
                ],
                **(
                    {
                        "IopsToStorageRatio": [
                            {"From": MIN_IOPS_PER_GIB, "To": float(MAX_IOPS_PER_GIB[storage_type])}
                        ]
                    }
                    if storage_type in MAX_IOPS_PER_GIB
                    else {}
                ),
                "SupportsStorageAutoscaling": True,
            }
            for storage_type, sizes in STORAGE_GIB_RANGES.items()
            if is_rds_instance(instance) and current_gib < sizes.stop
        ]
        return {
            "ValidDBInstanceModificationsMessage": {
                "Storage": options,
                "ValidProcessorFeatures": [],
                "SupportsDedicatedLogVolume": False,
            }
        }
