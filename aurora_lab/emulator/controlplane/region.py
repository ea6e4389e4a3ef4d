"""Assembles one Region from its state, its endpoints, its components and a controller for each cluster."""

import logging
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from aurora_lab.common.home import DEFAULT_REGION, Home
from aurora_lab.common.ports import find_free_port, is_port_free
from aurora_lab.emulator.controlplane.autoscaling.documents import POLICY
from aurora_lab.emulator.controlplane.cloudwatch.alarm_controller import AlarmController
from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import ALARM
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.dns_records import build_dns_records
from aurora_lab.emulator.controlplane.clusters.replica_lag import get_replica_lag_ms
from aurora_lab.emulator.controlplane.clusters.steps import reconcile_cluster
from aurora_lab.emulator.controlplane.components import COMPONENTS
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry, affected_resource_ids
from aurora_lab.emulator.controlplane.engines.versions import VersionManager
from aurora_lab.emulator.controlplane.history import HistoryRecorder
from aurora_lab.emulator.controlplane.insights.sampler import SessionSampler
from aurora_lab.emulator.controlplane.orphans import stop_orphaned_mysql_servers
from aurora_lab.emulator.controlplane.rds_instances.controller import RdsInstanceController
from aurora_lab.emulator.controlplane.region_manager import ManagedRegion, RegionManager
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    REGION,
    Cluster,
    instance_server_ports,
    is_rds_instance,
    is_replica_cluster,
)
from aurora_lab.emulator.controlplane.server_ports import reassign_taken_ports
from aurora_lab.emulator.controlplane.state.auto_pause import PausedInstances, find_paused_instances
from aurora_lab.emulator.controlplane.state.clock import LabClock
from aurora_lab.emulator.controlplane.state.component import Reconciler
from aurora_lab.emulator.controlplane.state.frontend import Frontend
from aurora_lab.emulator.controlplane.state.global_databases import global_membership
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_engine import engine_and_version, record_minor_upgrades
from aurora_lab.emulator.controlplane.store import SCHEMA_VERSION, DocumentChange, Store
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.template_spares import TemplateSparePool
from aurora_lab.emulator.endpoints.addresses import PublishedPorts
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.dns import Record
from aurora_lab.emulator.endpoints.names import RDS_DOMAIN
from aurora_lab.emulator.runtime.base import Runtime
lazy from aurora_lab.emulator.controlplane.global_databases import steps as global_steps
lazy from aurora_lab.emulator.controlplane.migration.state_file import migrate_state
lazy from aurora_lab.emulator.controlplane.rds_instances.steps import reconcile_replication_group
lazy from aurora_lab.emulator.controlplane.replica_clusters.steps import reconcile_replica_cluster

log = logging.getLogger(__name__)


def _create_rds_instance_controller(region: RegionState, resource_id: str) -> RdsInstanceController:
    return RdsInstanceController(region, resource_id, next_step=reconcile_replication_group)


def _reconcile_cluster(controller: ClusterController, cluster: Cluster) -> bool:
    if is_replica_cluster(cluster):
        return reconcile_replica_cluster(controller, cluster)
    if global_membership(cluster) is not None:
        return global_steps.reconcile_cluster_with_global_steps(controller, cluster)
    return reconcile_cluster(controller, cluster)


CONTROLLER_FACTORIES: Mapping[str, Callable[[RegionState, str], Controller[Any]]] = {
    "cluster": partial(ClusterController, next_step=_reconcile_cluster),
    "db": _create_rds_instance_controller,
}
"""The controller for each resource id prefix. DSQL clusters are managed by a component instead."""


class DnsPublisher(Reconciler):
    """Publishes DNS records in the background, so that a request doesn't have to wait for that."""

    def __init__(self, publish: Callable[[], None]) -> None:
        super().__init__("names", retry_seconds=1.0)
        self._publish = publish

    def reconcile(self) -> None:
        self._publish()


class Region(ManagedRegion):
    """The control plane of one Region. Any thread may call its methods.

    API actions change documents in the store and wake the cluster's controller, which makes the servers match them.
    """

    def __init__(
        self,
        home: Home,
        runtime: Runtime,
        scale: float,
        templates: Path | None = None,
        *,
        name: str = DEFAULT_REGION,
        first: Region | None = None,
        short_lived: bool = False,
        long_running: bool = False,
        published: PublishedPorts | None = None,
    ) -> None:
        """Create the Region. Call `open` to resume its resources.

        - `templates`: a template folder shared with other regions. If given, no spare copies of the template are made.
        - `name`, `first`: an additional Region's name, and the lab's first Region (see `RegionManager`).
        - `short_lived`: the region will never be restarted.
        - `long_running`: keep the process small, by creating certificates in a subprocess.
        - `published`: the only ports that other machines can reach.
        """
        store = Store(home.state, flush=not short_lived)
        identity = load_identity(store, name, first.identity if first else None)
        engines = (
            first.engines
            if first
            else VersionManager(runtime, PostgreSqlTemplate(runtime, templates or home.data / "template"))
        )
        super().__init__(home, engines, store, identity)
        if store.version < SCHEMA_VERSION:
            migrate_state(self)
        self.spares = (
            TemplateSparePool(engines.default.template) if templates is None and first is None else None
        )
        self.short_lived = short_lived
        self.regions: RegionManager = first.regions if first else RegionManager(self)
        authority = CertificateAuthority(
            home.certificates,
            self.identity.dns_id,
            self.identity.region,
            extra_names=(f"*.global-{self.global_dns_id}.global.{RDS_DOMAIN}",),
            ca_folder=first.home.certificates if first else None,
        )
        if long_running:
            authority.ensure_in_subprocess()
        else:
            authority.ensure_certificates()
        self.certificate = authority.certificate
        self.key = authority.key
        self.paused_instances = PausedInstances(self._wake_existing_controller)
        self.frontend = first.frontend if first else Frontend(LabClock(scale), authority, published)
        self.controllers = self.add_component(ControllerRegistry(self._create_controller))
        self.components = [self.add_component(component(self)) for component in COMPONENTS]
        self.frontend.add_region(self._backend_addresses, self.paused_instances)
        store.set_commit_listener(self._on_documents_changed)
        self.clock.add_listener(self.controllers.wake_all)
        self._publish_counter = self._last_published = 0
        self._publish_lock = threading.Lock()
        self._dns_publisher = DnsPublisher(self._publish_now)
        self._allocated_ports: set[int] = set()
        """The ports of all servers, running or not."""

    def publish_changes(self, in_background: bool = False) -> None:
        """Update the DNS records. In a transaction, defer this until the commit makes the changes visible."""
        self.store.after_commit(self._dns_publisher.wake if in_background else self._publish_now)

    def _publish_now(self) -> None:
        with self._publish_lock:
            self._publish_counter += 1
            sequence = self._publish_counter
        serving = {name for controller in self.controllers.all() for name in controller.serving_servers()}
        zone_records: Mapping[str, Record] = build_dns_records(
            self.store, self.identity, serving.__contains__
        )
        paused = find_paused_instances(self.store)
        for component in self.components:
            zone_records = {**zone_records, **component.dns_records()}
        for component in self.components:
            zone_records = component.redirect_dns_records(zone_records)
        with self._publish_lock:
            # A later call has seen more changes, so a slow thread must not overwrite its records.
            if sequence > self._last_published:
                self._last_published = sequence
                self.paused_instances.set_paused(paused)
                self.dns_zone.replace_records(zone_records, self.name)
        with self.changed:
            self.changed.notify_all()

    def wake_cluster(self, cluster_identifier: str) -> None:
        """Wake the cluster's controller. Inside a transaction, defer this until the commit."""
        cluster = self.store.view(CLUSTER).get(cluster_identifier.lower())
        if cluster is not None:
            self.wake_controller(cluster["DbClusterResourceId"])

    def wake_controller(self, resource_id: str) -> None:
        # This is harmless for a deleted cluster: the newly started controller finds no document and exits.
        self.store.after_commit(lambda: self.controllers.get_or_start(resource_id).wake())

    def wake_components(self) -> None:
        for component in self.components:
            if isinstance(component, Reconciler):
                component.wake()

    def parameters_changed(self) -> None:
        self.controllers.wake_all()

    def failure_lookup(self, resource_id: str) -> Callable[[str, bool], str] | None:
        controller = self.controllers.find(resource_id)
        return controller.failures.reported_cause if controller is not None and controller.failures else None

    def allocate_port(self) -> int:
        port = find_free_port(self._allocated_ports)
        self._allocated_ports.add(port)
        return port

    def build_data_plane(self, resource_id: str) -> ClusterPlane:
        engine, version = engine_and_version(self, resource_id)
        folder = self.home.data / "clusters" / resource_id.lower()
        backup = self.home.bucket / "backups" / resource_id.lower()
        secrets = (self.certificate, self.key, self.identity.superuser_password)
        plane = engine.create_data_plane(self.engines, version, folder, backup, secrets)
        plane.volume_monitor.zone_prefix = self.name
        plane.servers.router_address = lambda: self.router_address[0]
        if engine.is_aurora:
            plane.servers.replica_lag_ms = get_replica_lag_ms(self)
        return plane

    def cluster_data_plane(self, cluster: Cluster) -> ClusterPlane:
        return get_cluster_controller(self, cluster).plane

    def create_sibling(self, name: str, home: Home) -> Region:
        return Region(
            home,
            self.runtime,
            self.clock.scale,
            name=name,
            first=self,
            short_lived=self.short_lived,
        )

    def open(self) -> None:
        """Resume the clusters in the state file, kill orphaned servers, and start listening."""
        self.engines.default.template.ensure_data_dir()
        self.component(HistoryRecorder).load()
        self._kill_orphans()
        self._allocated_ports.update(self._server_ports().values())
        reassign_taken_ports(self, self._allocated_ports)
        record_minor_upgrades(self)
        self.ledger.record_clock_scale(self.clock.scale)
        saved = self.store.get(REGION, "router")
        if self.regions.first is self:
            self.frontend.start_router((saved["host"], saved["port"]) if saved else None)
        for port in self._endpoint_ports() - set(self.router.ports()):
            # Skip a port that another program has taken in the meantime. The default port still works.
            if is_port_free(self.router_address[0], port):
                self.router.listen(port)
        self.store.put(REGION, "router", {"host": self.router_address[0], "port": self.router_address[1]})
        for cluster in self.store.view(CLUSTER).values():
            self.controllers.get_or_start(cluster["DbClusterResourceId"]).wake()
        for instance in self.store.view(INSTANCE).values():
            if is_rds_instance(instance):
                self.wake_controller(instance["_lab"]["plane"])
        self.publish_changes()
        self._dns_publisher.start()
        for component in self.components:
            component.open()
        if self.spares is not None:
            self.spares.start()

    def stop_reconciling(self) -> None:
        self.controllers.stop_reconciling()

    def close(self, stop_servers: bool = True) -> None:
        self._dns_publisher.shut_down()
        for component in self.components:
            component.close(stop_servers)
        for controller in self.controllers.pop_all():
            controller.shut_down(stop_servers)
        if self.spares is not None:
            self.spares.close()
        if self.regions.first is self:
            self.router.close()
            self.runtime.close()
        self.ledger.record_clock_scale(0)
        self.store.close()

    def remove_controller(self, resource_id: str) -> None:
        self.controllers.remove(resource_id)

    def _create_controller(self, resource_id: str) -> Controller[Any]:
        return CONTROLLER_FACTORIES[resource_id.partition("-")[0]](self, resource_id)

    def _wake_existing_controller(self, resource_id: str) -> None:
        controller = self.controllers.find(resource_id)
        if controller is not None:
            controller.wake()

    def _on_documents_changed(self, changes: Sequence[DocumentChange]) -> None:
        """Wake the sleeping controllers of the changed documents."""
        for resource in {
            affected for change in changes for affected in affected_resource_ids(self.store, change)
        }:
            if (controller := self.controllers.find(resource)) is not None:
                controller.wake_if_sleeping()
        instances = (after for kind, _, after in changes if kind == INSTANCE and after)
        if any(item.get("PerformanceInsightsEnabled") for item in instances):
            self.component(SessionSampler).wake_if_sleeping()
        if any(kind in (ALARM, POLICY) and before is None for kind, before, _ in changes):
            self.component(AlarmController).wake()

    def _backend_addresses(self) -> list[tuple[str, int]]:
        servers = [("127.0.0.1", item["_lab"]["port"]) for item in self.store.view(INSTANCE).values()]
        return [
            *servers,
            *(address for component in self.components for address in component.backend_addresses()),
        ]

    def _endpoint_ports(self) -> set[int]:
        """Return the ports that clusters and RDS instances use, which may differ from the default port."""
        rds_instances = [item for item in self.store.view(INSTANCE).values() if is_rds_instance(item)]
        ports = [item["Endpoint"]["Port"] for item in rds_instances]
        return {*ports, *(item["Port"] for item in self.store.view(CLUSTER).values())}

    def _server_ports(self) -> dict[str, int]:
        """Return the port of each server, running or not, by its resource id."""
        ports: dict[str, int] = {}
        for instance in self.store.view(INSTANCE).values():
            ports |= instance_server_ports(instance)
        for component in self.components:
            ports |= component.server_ports()
        return ports

    def _kill_orphans(self) -> None:
        known_servers = {server.lower() for server in self._server_ports()}
        for server in self.runtime.find_orphans(self.home.data, known_servers):
            if server.spec.data.is_relative_to(self.home.regions_data_folder.resolve()):
                continue  # Each additional Region cleans up its own orphans.
            log.warning("killing orphaned server %s, which belongs to no instance", server.spec.name)
            with suppress(ProcessLookupError):
                server.kill()
        clusters = self.home.data / "clusters"
        cluster_ids = {item["DbClusterResourceId"].lower() for item in self.store.view(CLUSTER).values()}
        stop_orphaned_mysql_servers(self.home, cluster_ids)
        for folder in self.runtime.find_background_tools(clusters.resolve()):
            owner = folder.relative_to(clusters.resolve()).parts[0]
            if owner not in cluster_ids:
                log.warning("stopping orphaned storage nodes of %s, which is not a known cluster", owner)
                self.runtime.kill_background_tools(clusters / owner)
