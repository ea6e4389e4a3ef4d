"""A region for Application Auto Scaling with a real store. Its clusters and instances are only documents."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.autoscaling.controller import AutoScalingController
from aurora_lab.emulator.controlplane.autoscaling.provider import ScalingProvider
from aurora_lab.emulator.controlplane.state.clock import LabClock, iso_timestamp
from aurora_lab.emulator.controlplane.state.metrics import MetricStore
from aurora_lab.emulator.controlplane.store import Document, Store

TARGET_PARAMS = {"ServiceNamespace": "rds", "ScalableDimension": "rds:cluster:ReadReplicaCount"}


def scalable_target(cluster: str) -> dict[str, str]:
    """Return the three parameters that identify a cluster's scalable target."""
    return {**TARGET_PARAMS, "ResourceId": f"cluster:{cluster}"}


def tracking_policy(value: float, metric: str = "DatabaseConnections", **extra: Any) -> dict[str, Any]:
    """Return PutScalingPolicy's parameters for target tracking on a predefined metric."""
    predefined = {"PredefinedMetricType": f"RDSReaderAverage{metric}"}
    return {
        "PolicyType": "TargetTrackingScaling",
        "TargetTrackingScalingPolicyConfiguration": {
            "TargetValue": value,
            "PredefinedMetricSpecification": predefined,
            **extra,
        },
    }


class FakeScalingRegion:
    """The part of a region that auto scaling uses. Instances are created and deleted immediately."""

    name = "us-west-2"
    account = "123456789012"

    def __init__(self, store_path: Path) -> None:
        self.store = Store(store_path)
        self.clock = LabClock(1)  # slow enough that minutes pass only when a test simulates them
        self.metrics = MetricStore()
        self.reader_scaling = AutoScalingController(self)  # type: ignore[arg-type]
        self.reader_scaling.instance_actions = FakeInstanceActions(self.store)  # type: ignore[assignment]
        self.provider = ScalingProvider(self)  # type: ignore[arg-type]

    def component(self, kind: type[AutoScalingController]) -> AutoScalingController:
        assert kind is AutoScalingController
        return self.reader_scaling

    def now(self) -> str:
        return iso_timestamp()

    def add_cluster(self, name: str, readers: int = 0, status: str = "available") -> None:
        """Store a cluster with the writer `NAME-0`, and with readers that auto scaling didn't create."""
        document = {
            "DBClusterIdentifier": name,
            "Status": status,
            "_lab": {"writer": f"{name}-0", "next_order": 0},
        }
        self.store.put("DBCluster", name, document)
        for number in range(readers + 1):
            self.reader_scaling.instance_actions.create_db_instance(
                DBInstanceIdentifier=f"{name}-{number}",
                DBInstanceClass="db.r6g.large",
                Engine="aurora-postgresql",
                DBClusterIdentifier=name,
            )

    def readers(self, cluster: str) -> list[Document]:
        """Return all instances of the cluster except its first."""
        instances = [item for item in self.store.all("DBInstance") if item["DBClusterIdentifier"] == cluster]
        instances.sort(key=lambda item: item["_lab"]["order"])
        return instances[1:]

    def simulate_minutes(
        self, cluster: str, total: float, count: int, metric: str = "DatabaseConnections"
    ) -> None:
        """Simulate `count` lab minutes. In each, the load `total` is spread evenly over the current readers."""
        for _ in range(count):
            at = datetime.now(UTC)
            dimensions = {"DBClusterIdentifier": cluster, "Role": "READER"}
            readers = self.readers(cluster)
            for _reader in readers:
                self.metrics.record(metric, total / len(readers), "Count", dimensions, at=at)
            # A scaling activity takes three passes: it is started, requested and completed.
            for _step in range(3):
                self.reader_scaling.reconcile()


class FakeInstanceActions:
    """The two RDS actions that auto scaling calls. Both take effect immediately."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.create_error: Exception | None = None

    def create_db_instance(self, *, Tags: Any = None, **params: Any) -> None:
        if self.create_error is not None:
            raise self.create_error
        name, order = params["DBInstanceIdentifier"], len(self._store.all("DBInstance"))
        arn = f"arn:aws:rds:us-west-2:123456789012:db:{name}"
        state = {"DBInstanceStatus": "available", "DBInstanceArn": arn, "_lab": {"order": order}}
        self._store.put("DBInstance", name, {**params, **state})
        if Tags:
            self._store.put("Tags", arn, {"TagList": Tags})

    def delete_db_instance(self, *, DBInstanceIdentifier: str, **_: Any) -> None:
        self._store.delete("DBInstance", DBInstanceIdentifier)


@contextmanager
def make_scaling_region(folder: Path) -> Iterator[FakeScalingRegion]:
    region = FakeScalingRegion(folder / "region.sqlite3")
    try:
        yield region
    finally:
        region.store.close()
