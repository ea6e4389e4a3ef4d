"""The versions, classes and storage types of RDS for PostgreSQL."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from aurora_lab.emulator.controlplane.clusters.instance_actions import get_instance
from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.metadata.engines import DATABASE_CLASSES, OrderableActions
from aurora_lab.emulator.controlplane.rds_instances.documents import FEWEST_IOPS_A_GIB, PROVISIONED, STORAGE
from aurora_lab.emulator.controlplane.resources.documents import is_database
from aurora_lab.emulator.controlplane.store import Document


class OfferActions(OrderableActions):
    def _options(self, engine: Engine, version: str) -> Iterator[Document]:
        """Each class with each kind of storage (FACTS 4.1, 4.6)."""
        for name, (storage, sizes) in product(sorted(DATABASE_CLASSES), STORAGE.items()):
            yield {
                **self._option(engine, version, name, storage),
                "SupportsIops": storage in (*PROVISIONED, "gp3"),
                "SupportsStorageThroughput": storage == "gp3",
                "SupportsStorageAutoscaling": storage != "standard",
                "MinStorageSize": sizes.start,
                "MaxStorageSize": sizes.stop - 1,
            }

    def describe_valid_db_instance_modifications(self, *, DBInstanceIdentifier: str) -> Document:
        """The storage types and sizes that an instance can change to. Raises DBInstanceNotFoundFault."""
        instance = get_instance(self.region, DBInstanceIdentifier)
        now = instance["AllocatedStorage"]
        options = [
            {
                "StorageType": kind,
                "StorageSize": [{"From": max(now, sizes.start), "To": sizes.stop - 1, "Step": 1}],
                **(
                    {"IopsToStorageRatio": [{"From": FEWEST_IOPS_A_GIB, "To": float(PROVISIONED[kind])}]}
                    if kind in PROVISIONED
                    else {}
                ),
                "SupportsStorageAutoscaling": kind != "standard",
            }
            for kind, sizes in STORAGE.items()
            if is_database(instance) and now < sizes.stop
        ]
        return {
            "ValidDBInstanceModificationsMessage": {
                "Storage": options,
                "ValidProcessorFeatures": [],
                "SupportsDedicatedLogVolume": False,
            }
        }
