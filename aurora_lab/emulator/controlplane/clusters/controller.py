"""The controller of an Aurora cluster. Each pass of its reconcile loop runs the first step that applies.

`reconcile_cluster` in `steps.py` chooses the step:

cluster status           step                                               → next status
creating                 create or restore the volume (`volume_steps.py`)   → available
failing-over             promote the chosen reader (`failover.py`)          → available
stopping                 stop the readers, then the writer (`stopping.py`)  → stopped
starting                 start the writer, then the readers                 → available
upgrading                change the engine version (`upgrade_steps.py`)     → available
backtracking             rewind the volume (`backtracks.py`)                → available
modifying                apply the requested changes                        → available
deleting                 once no instance is left, remove the volume        → deleted

instance status          step                                               → next status
deleting                 fail over if it is a writer with readers; remove   → deleted
creating                 writer: open the volume; reader: start replicating → available
                         (a reader's step runs in the background)
rebooting, modifying     restart it with its current parameters             → available

condition                step
KMS key is disabled      stop the cluster; it is inaccessible until the key is enabled (`stopping.py`)
serverless and idle      pause the instance; resume it when a client connects (`auto_pause.py`)
writer has died          fail over or, without a reader, restart in place (FACTS 4.12, 4.14)
writer doesn't respond   the same, after 30 lab seconds
reader has died          restart it
failed health check      remove the reader from the endpoints, then repoint it to the writer or rebuild it
new WAL                  archive it; take a new base backup from time to time (`volume_maintenance.py`)
storage node is down     restart it, or rebuild it if its data is lost
no read quorum           report the failure and retry; the volume isn't opened without a quorum
AZ is down               start nothing in it (FACTS 4.12)
parameters changed       write them and reload
fault injection query    inject the fault for the requested time (`injections.py`)
"""

from collections.abc import Callable, Sequence
from time import monotonic
from typing import Unpack

from aurora_lab.emulator.controlplane.clusters.failover_recorder import FailoverRecorder
from aurora_lab.emulator.controlplane.clusters.volume_maintenance import VolumeMaintenance
from aurora_lab.emulator.controlplane.controllers.capacity import IdleTimeTracker, ServerlessScaler
from aurora_lab.emulator.controlplane.controllers.controller import (
    Controller,
    complete_transition,
    with_boot_time_settings,
)
from aurora_lab.emulator.controlplane.controllers.metrics_collector import CpuUsage
from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.parameters.effects import effective_parameters
from aurora_lab.emulator.controlplane.parameters.warnings import report_parameters
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    Cluster,
    ClusterPrivate,
    Instance,
    cluster_members,
    find_cluster,
)
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import is_serverless
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.databases import find_writer, is_reader
from aurora_lab.emulator.controlplane.state.global_databases import (
    global_membership,
    secondary_storage_server,
    storage_as_instance,
)
from aurora_lab.emulator.controlplane.state.logical_replication import with_subscription_workers
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import mutable_copy
from aurora_lab.emulator.dataplane.layout import is_storage_server
from aurora_lab.emulator.dataplane.types import InstanceSpec, Measurement, TopologyRow
from aurora_lab.emulator.runtime.base import ServerStartError
lazy from aurora_lab.emulator.controlplane.clusters.injections import FaultInjector

ReconcileStep = Callable[["ClusterController", Cluster], bool]
HEALTH_CHECK_GRACE_SECONDS = 3.0
"""How long a reader may take to reconnect to its writer before it fails the health check.

The load factor doesn't stretch this, because repointing a healthy reader does no harm.
"""


class ClusterController(Controller[Cluster]):
    """The reconcile loop of one Aurora cluster: the only thread that starts, stops, promotes or removes its servers."""

    def __init__(self, region: RegionState, resource_id: str, next_step: ReconcileStep) -> None:
        super().__init__(region, resource_id, next_step)
        self.scaling = ServerlessScaler(region, resource_id)
        self.idle_times = IdleTimeTracker(region)
        self.volume_maintenance = VolumeMaintenance(self)
        self.failover_recorder = FailoverRecorder(
            region,
            resource_id,
            self.serving_servers,
            lambda: self.plane.nodes.faults(),  # noqa: PLW0108 - the plane may be replaced
        )
        self.injections = FaultInjector(self)
        self._disconnected_since: dict[str, float] = {}
        """When each reader was first seen not to replicate, by resource id."""

    def run(self) -> None:
        """Resume fault injections, then run the reconcile loop.

        Injections are resumed first, because a fault left over from the region's previous run could otherwise last
        forever and block a reconcile step.
        """
        self.injections.start_if_needed()
        super().run()

    def stop_reconciling(self) -> None:
        super().stop_reconciling()
        self.injections.stop()

    def shut_down(self, stop_servers: bool) -> None:
        """End the thread. With `stop_servers`, also shut the servers down cleanly, readers first."""
        super().shut_down(stop_servers)
        if stop_servers:
            self.scaling.close()

    def current_target(self) -> Cluster | None:
        """Return the cluster's read-only document. It is found by resource id, since the identifier can change."""
        return find_cluster(self.region.store, self.resource_id)

    def load_cluster(self) -> Cluster | None:
        """Return a mutable copy of the cluster's document, or None if the cluster is deleted."""
        document: Cluster | None = mutable_copy(self.current_target())
        return document

    def target_documents(self, target: Cluster) -> Sequence[Cluster | Instance]:
        """Return the read-only documents of the cluster and its instances."""
        return [target, *self.instances(target)]

    def servers_to_measure(self, target: Cluster) -> list[Instance]:
        return self.instances(target)

    def server_stop_order(self, target: Cluster) -> list[str]:
        """Return the resource ids of all servers, readers before the writer."""
        return [item["DbiResourceId"] for item in self.instances_in_stop_order(target)]

    def instances(self, cluster: Cluster) -> list[Instance]:
        """Return the cluster's read-only instance documents, oldest first."""
        return cluster_members(self.region.store, cluster["DBClusterIdentifier"])

    def writer(self, cluster: Cluster) -> Instance | None:
        """Return the writer's document or, for a secondary cluster of a global database, its storage server's."""
        if (storage := secondary_storage_server(cluster)) is not None:
            return storage_as_instance(storage)
        return find_writer(self.region.store, cluster)

    def running_writer(self, cluster: Cluster) -> Instance | None:
        writer = self.writer(cluster)
        return writer if writer and self.plane.is_running(writer["DbiResourceId"]) else None

    def readers(self, cluster: Cluster) -> list[Instance]:
        return [item for item in self.instances(cluster) if is_reader(cluster, item)]

    def instances_in_stop_order(self, cluster: Cluster) -> list[Instance]:
        """Return all instances, with the writer or a secondary cluster's storage server last."""
        instances = sorted(self.instances(cluster), key=lambda item: not is_reader(cluster, item))
        storage = secondary_storage_server(cluster)
        return instances if storage is None else [*instances, storage_as_instance(storage)]

    def instance_spec(self, cluster: Cluster, instance: Instance) -> InstanceSpec:
        """Build the description from which the data plane starts an instance."""
        region = self.region
        resource_id = instance["DbiResourceId"]
        if is_storage_server(resource_id):
            return InstanceSpec(resource_id, resource_id, instance["_lab"]["port"])
        return InstanceSpec(
            identifier=instance["DBInstanceIdentifier"],
            resource_id=resource_id,
            port=instance["_lab"]["port"],
            parameters=with_subscription_workers(
                cluster,
                effective_parameters(
                    region.store,
                    region.catalogue_for(cluster),
                    *with_boot_time_settings(cluster, instance, self.plane.is_running),
                ),
            ),
        )

    def update_cluster(self, change: Callable[[Cluster], None]) -> None:
        cluster = self.current_target()
        if cluster is not None:
            self.region.update_document(CLUSTER, cluster["DBClusterIdentifier"], change)

    def set_cluster_private(self, **private: Unpack[ClusterPrivate]) -> None:
        """Store fields under the cluster's `_lab` key."""
        self.update_cluster(lambda item: item["_lab"].update(private))

    def finish_cluster_step(self, cluster: Cluster, event_id: str, change: Callable[[Cluster], None]) -> None:
        """Like `finish_instance_step`, for the cluster's document."""
        with self.region.store.transaction():
            self.update_cluster(change)
            self.emit_rds_event(event_id, cluster)

    def handle_measurement(self, instance: Instance, measurement: Measurement, usage: CpuUsage) -> None:
        if is_serverless(instance):
            self.scaling.record_usage(instance["DbiResourceId"], measurement, usage)
            self.idle_times.record_connections(instance, measurement.connections)

    def can_serve(self, instance: Instance, measurement: Measurement) -> bool:
        """Run the readers' health check, and return whether the instance may serve clients.

        A reader that has stopped replicating fails the check, and a later step repoints or rebuilds it. Without a
        writer, readers keep serving (FACTS 7.23).
        """
        resource_id = instance["DbiResourceId"]
        cluster = self.current_target()
        if resource_id not in self.started_servers or self.background.is_running(resource_id):
            return resource_id in self.serving_servers()
        writer = self.running_writer(cluster) if cluster is not None else None
        if not measurement.stuck or writer is None or self.missed_last_measurement(writer["DbiResourceId"]):
            self._disconnected_since.pop(resource_id, None)
            return (measurement.lag_ms or 0.0) < self.plane.max_replica_lag_ms
        if (
            monotonic() - self._disconnected_since.setdefault(resource_id, monotonic())
            < HEALTH_CHECK_GRACE_SECONDS
        ):
            return resource_id in self.serving_servers()
        del self._disconnected_since[resource_id]
        self.started_servers.discard(resource_id)  # The next pass treats it as a newly discovered server.
        self.emit_event(
            f"{instance['DBInstanceIdentifier']} no longer replicates from its writer: {measurement.stuck}. "
            "The instance is removed from the reader endpoint until it has recovered."
        )
        return False

    def can_idle(self, target: Cluster) -> bool:
        """Return whether the cluster may be polled less often while it is idle.

        This is never true for a member of a global database or a cluster with serverless instances, since their lag and
        capacity are updated every second.
        """
        instances = self.instances(target)
        has_pending_changes = any(item["PendingModifiedValues"] for item in self.target_documents(target))
        needs_polling = (
            has_pending_changes or global_membership(target) is not None or any(map(is_serverless, instances))
        )
        wal_sample = self.plane.last_wal_sample()
        nodes_caught_up = wal_sample is not None and self.plane.nodes.are_all_streaming(wal_sample)
        return target["Status"] == "available" and nodes_caught_up and not needs_polling

    def record_metrics(self, target: Cluster, instances: list[Instance]) -> None:
        """Record metrics from the latest measurements, and run the periodic tasks that depend on them."""
        self.scaling.adjust_capacities(self.plane, target, instances, self.writer(target))
        self.metrics_collector.sample_if_due(target, instances)
        if len(self.measurements) > 1 and not self.idle_detector.is_idle():
            self.publish_topology(target)
        self.volume_maintenance.start_if_due(self.idle_detector.is_idle())
        self.injections.start_if_needed()

    def publish_topology(self, cluster: Cluster) -> None:
        """Send the instances' roles and lags to every instance, for `aurora_replica_status()`."""
        rows = [
            TopologyRow(
                server_id=item["DBInstanceIdentifier"],
                resource_id=item["DbiResourceId"],
                role="reader" if is_reader(cluster, item) else "writer",
                session_id=item["_lab"]["session_id"],
                lag_ms=self._replica_lag_ms(item["DbiResourceId"]),
            )
            for item in self.instances(cluster)
            if item["DBInstanceStatus"] not in ("creating", "deleting") or not is_reader(cluster, item)
        ]
        self.plane.publish_topology(rows)

    def emit_event(self, message: str, category: str = "notification") -> None:
        """Emit a lab-specific event for the cluster. AWS has no events about storage nodes, for example."""
        cluster = self.current_target()
        if cluster is not None:
            self.region.add_event("db-cluster", cluster["DBClusterIdentifier"], [category], message)

    def maintain_volume(self) -> None:
        """Start maintenance of the storage nodes and the backup in the background."""
        self.volume_maintenance.start()

    def seconds_until_prune(self) -> float:
        """Return the seconds until part of the backup expires, or infinity if none will."""
        return self.volume_maintenance.seconds_until_prune()

    def _replica_lag_ms(self, resource_id: str) -> float | None:
        measurement = self.measurements.get(resource_id)
        return measurement.replica_lag_ms if measurement else None


def get_cluster_controller(region: RegionState, cluster: Cluster) -> ClusterController:
    controller = region.component(ControllerRegistry).get_or_start(cluster["DbClusterResourceId"])
    assert isinstance(controller, ClusterController)
    return controller


def start_aurora_instance(
    controller: ClusterController, cluster: Cluster, instance: Instance, *events: str
) -> None:
    """Start an instance's server in its role, or adopt it if it is running, and mark the instance available.

    The events are emitted in the same transaction, so a client that sees the status also sees them.
    """
    writer = controller.writer(cluster)
    controller.publish_topology(cluster)
    resource_id = instance["DbiResourceId"]
    name = instance["DBInstanceIdentifier"]
    was_running = controller.plane.is_running(resource_id)
    booted_at = controller.region.now()
    is_boot = not was_running and pause_state(instance) is None
    if is_boot:
        # All changed parameters take effect at this start, including those that waited for a reboot.
        instance = {**instance, "_lab": {**instance["_lab"], "booted_at": booted_at}}
    spec = controller.instance_spec(cluster, instance)
    booted_groups = {
        "cluster": cluster["DBClusterParameterGroup"],
        "instance": instance["DBParameterGroups"][0]["DBParameterGroupName"],
    }
    try:
        if writer is None or name == writer["DBInstanceIdentifier"]:
            controller.plane.start_writer(spec)
        else:
            controller.plane.start_reader(spec, controller.instance_spec(cluster, writer))
    except ServerStartError:
        if not controller.plane.is_running(resource_id):
            # Another program may have taken the port while the server was down, so retry with a new one.
            controller.set_instance_private(instance, port=controller.region.allocate_port())
        raise

    def mark_available(item: Instance) -> None:
        complete_transition(item)
        private = item["_lab"]
        private["parameters"] = dict(spec.parameters)
        private["restart"] = False
        private.pop("change", None)
        if is_boot:
            private["booted_at"] = booted_at
            private["booted_groups"] = booted_groups
            private["booted_range"] = cluster.get("ServerlessV2ScalingConfiguration")
            # Set with the status, so that a client that waits for `available` never sees `pending-reboot`.
            private["cluster_group_status"] = "in-sync"
            for group in item["DBParameterGroups"]:
                group["ParameterApplyStatus"] = "in-sync"
        if not was_running:
            private.update({"waiting_for_restart": False, "parameters_failed": False})

    controller.watch_server(resource_id)
    with controller.region.store.transaction():
        controller.update_instance(instance, mark_available)
        for event in events:
            controller.emit_rds_event(event, instance)
        if is_boot:
            report_parameters(controller.region, cluster, instance, spec.parameters)
    controller.set_serving(resource_id, True)
    controller.failover_recorder.record_start(name)
    controller.publish_topology(controller.load_cluster() or cluster)
