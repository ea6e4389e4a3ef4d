"""Drives Application Auto Scaling in an idle fake region, one reconcile pass at a time."""

from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.autoscaling.controller import AutoScalingController
from aurora_lab.emulator.controlplane.autoscaling.provider import ScalingProvider
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.store import Document
from support.fakes.documents import change_document
from support.fakes.region import MASTER_LOGIN, FakeRegion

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


class AutoScaling:
    """Does the work of the cluster's controller itself, so that instances come and go immediately."""

    def __init__(self, region: FakeRegion) -> None:
        self.region, self.store = region, region.store
        region.clock.scale = 1  # slow enough that minutes pass only when a test simulates them
        self.provider = ScalingProvider(region)

    def add_cluster(self, name: str, readers: int = 0, status: str = "available") -> None:
        """Create a cluster with the writer `NAME-0`, and with readers that auto scaling didn't create."""
        self.region.rds(
            "CreateDBCluster", DBClusterIdentifier=name, Engine="aurora-postgresql", **MASTER_LOGIN
        )
        for number in range(readers + 1):
            self.region.add_instance(name, f"{name}-{number}")
        self._finish_instance_changes()
        change_document(self.region, CLUSTER, name, Status=status, _lab={"writer": f"{name}-0"})

    def readers(self, cluster: str) -> list[Document]:
        """Return all instances of the cluster except its first."""
        instances = [item for item in self.store.all(INSTANCE) if item["DBClusterIdentifier"] == cluster]
        instances.sort(key=lambda item: item["_lab"]["order"])
        return instances[1:]

    def reconcile(self) -> None:
        self.region.component(AutoScalingController).reconcile()
        self._finish_instance_changes()

    def simulate_minutes(
        self, cluster: str, total: float, count: int, metric: str = "DatabaseConnections"
    ) -> None:
        """Simulate `count` lab minutes. In each, the load `total` is spread evenly over the current readers."""
        for _ in range(count):
            at = datetime.now(UTC)
            dimensions = {"DBClusterIdentifier": cluster, "Role": "READER"}
            readers = self.readers(cluster)
            for _reader in readers:
                self.region.metrics.record(metric, total / len(readers), "Count", dimensions, at=at)
            # A scaling activity takes three passes: it is started, requested and completed.
            for _step in range(3):
                self.reconcile()

    def _finish_instance_changes(self) -> None:
        for name, instance in list(self.store.view(INSTANCE).items()):
            if instance["DBInstanceStatus"] == "creating":
                change_document(self.region, INSTANCE, name, DBInstanceStatus="available")
            elif instance["DBInstanceStatus"] == "deleting":
                self.store.delete(INSTANCE, name)
