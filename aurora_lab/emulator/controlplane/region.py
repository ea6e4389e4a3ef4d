"""One region: its state, its endpoints, and a worker for each cluster."""

from __future__ import annotations

import logging
import threading
from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.api.models import load_partitions
from aurora_lab.emulator.controlplane.clusters.endpoints import records
from aurora_lab.emulator.controlplane.clusters.replica_lag import replica_lag
from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker, worker_of
from aurora_lab.emulator.controlplane.controllers.worker import Worker, Workers, owners
from aurora_lab.emulator.controlplane.engines.versions import Engines
from aurora_lab.emulator.controlplane.global_databases.steps import next_step
from aurora_lab.emulator.controlplane.home import DEFAULT_REGION, Home
from aurora_lab.emulator.controlplane.insights import Insights
from aurora_lab.emulator.controlplane.orphans import end_mysql_servers
from aurora_lab.emulator.controlplane.parts import PARTS
from aurora_lab.emulator.controlplane.rds_instances.steps import next_database_step
from aurora_lab.emulator.controlplane.rds_instances.worker import DatabaseWorker
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    REGION,
    Cluster,
    is_database,
    servers_of,
)
from aurora_lab.emulator.controlplane.state.clock import LabClock
from aurora_lab.emulator.controlplane.state.part import Watcher
from aurora_lab.emulator.controlplane.state.pauses import Sleepers, sleepers
from aurora_lab.emulator.controlplane.state.region_state import Front, RegionState, Siblings, load_identity
from aurora_lab.emulator.controlplane.state.volume_engine import engine_behind, note_patches
from aurora_lab.emulator.controlplane.store import Change, Store
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.template_spares import TemplateSparePool
from aurora_lab.emulator.endpoints.addresses import PublishedPorts
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.dns import Record
from aurora_lab.emulator.endpoints.names import RDS_DOMAIN
from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.ports import find_free_port, is_port_free

# The AWS Regions of one lab. It begins with one; another is made when a client first asks for it.
#
# All run in one process. Each has its own home inside the lab's, with its own state file; existing Regions are
# reopened at each start. What they share is in `state/region_state.py`.

log = logging.getLogger(__name__)


class OneOfSeveral(RegionState):
    """A Region that can be opened beside others."""

    @abstractmethod
    def another(self, name: str, home: Home) -> OneOfSeveral:
        """One more Region of the same lab."""

    @abstractmethod
    def open(self) -> None:
        """Resume the clusters and other resources of the state file."""

    @abstractmethod
    def halt(self) -> None:
        """Keep the workers from taking another step; returns when the last step is done."""

    @abstractmethod
    def close(self, stop_servers: bool = True) -> None:
        """Release everything; with `stop_servers`, stop every server, too."""


class Regions(Siblings):
    """The Regions of the lab that begins with `first`. Safe to share between threads."""

    def __init__(self, first: OneOfSeveral) -> None:
        self.first: OneOfSeveral = first
        self._others: dict[str, OneOfSeveral] = {}
        self._lock = threading.Lock()
        self._closed = False

    def all(self) -> list[OneOfSeveral]:
        """The open Regions, the first one first."""
        return [self.first, *self._others.values()]

    def get(self, name: str) -> OneOfSeveral | None:
        return self.first if name == self.first.name else self._others.get(name)

    def open_kept(self) -> None:
        """Open the Regions that the lab already has."""
        for folder in sorted(self.first.home.regions.glob("*")):
            if (folder / "region.sqlite3").exists():
                self.open(folder.name)

    def open(self, name: str) -> OneOfSeveral | None:
        """The Region of that name, created if need be; None if AWS lacks it, or the lab is closing."""
        found = self.get(name)
        if found is not None:
            return found
        with self._lock:
            if self._closed:
                return None
            if name not in self._others:
                if name not in rds_regions():
                    return None
                self._others[name] = self._make(name)
            return self._others[name]

    def close(self) -> None:
        """Close all but the first, with their servers.

        All workers are halted first, because those of a global database look at each other's Regions.
        """
        with self._lock:
            self._closed = True
            others = list(self._others.values())
        for region in (self.first, *others):
            region.halt()
        for region in others:
            region.close()

    def _make(self, name: str) -> OneOfSeveral:
        first = self.first
        home = first.home.of_region(name)
        home.folder.mkdir(parents=True, exist_ok=True)
        first.runtime.make_folder(home.data)
        log.info("opening the Region %s", name)
        region = first.another(name, home)
        region.open()
        return region


def rds_regions() -> frozenset[str]:
    """The Regions in which AWS has RDS, as botocore knows them."""
    return frozenset(
        name
        for partition in load_partitions()
        if partition["partition"] == "aws"
        for name in partition["services"].get("rds", {}).get("endpoints", {})
        if name in partition["regions"]
    )


WORKERS: Mapping[str, Callable[[RegionState, str], Worker[Any]]] = {
    "cluster": partial(ClusterWorker, next_step=next_step),
    "db": partial(DatabaseWorker, next_step=next_database_step),
}
"""The worker for a resource's servers, by the prefix of its resource id. DSQL clusters have a keeper instead."""


class Names(Watcher):
    """Publishes where the endpoints lead now, so that a request is answered without that."""

    def __init__(self, publish: Callable[[], None]) -> None:
        super().__init__("names", retry_seconds=1.0)
        self._publish = publish

    def look(self) -> None:
        self._publish()


class Region(OneOfSeveral):
    """The control plane. `open` resumes what is in the state file; `close` releases everything.

    The actions of the API change documents in the store and wake the cluster's worker, which makes the
    servers match them. Each method may be called from any thread.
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
        stays: bool = False,
        published: PublishedPorts | None = None,
    ) -> None:
        """If other regions use the same `templates`, nothing is made there ahead of time.

        A `short_lived` region is never started again. With `stays`, the region keeps its process small. Other
        machines reach only what is `published`.
        `name` and `first` are for one more Region of the same lab (see `Regions`).
        """
        store = Store(home.state, flush=not short_lived)
        identity = load_identity(store, name, first.identity if first else None)
        engines = (
            first.engines
            if first
            else Engines(runtime, PostgreSqlTemplate(runtime, templates or home.data / "template"))
        )
        super().__init__(home, engines, store, identity)
        self.spares = (
            TemplateSparePool(engines.default.template) if templates is None and first is None else None
        )
        self.short_lived = short_lived
        self.regions: Regions = first.regions if first else Regions(self)
        authority = CertificateAuthority(
            home.certificates,
            self.identity.dns_id,
            self.identity.region,
            extra_names=(f"*.global-{self.global_id}.global.{RDS_DOMAIN}",),
            ca_folder=first.home.certificates if first else None,
        )
        if stays:
            authority.ensure_in_subprocess()
        else:
            authority.ensure_certificates()
        self.certificate, self.key = authority.certificate, authority.key
        self.sleepers = Sleepers(self._wake_if_there)
        self.front = first.front if first else Front(LabClock(scale), authority, published)
        self.workers = self.add(Workers(self._new_worker))
        self.parts = [self.add(part(self)) for part in PARTS]
        self.front.join(self._backends, self.sleepers)
        store.listen(self._heard)
        self.clock.listen(self.workers.wake)
        self._changes = self._published = 0
        self._publishing = threading.Lock()
        self._names = Names(self._publish)
        self._ports: set[int] = set()
        """Those of all servers, whether they run or not."""

    # The methods that actions and workers call.

    def publish_changes(self, soon: bool = False) -> None:
        """In a transaction, this happens after the commit: nobody else sees the changes before."""
        self.store.afterwards(self._names.wake if soon else self._publish)

    def _publish(self) -> None:
        with self._publishing:
            self._changes += 1
            change = self._changes
        serving = {name for worker in self.workers.all() for name in worker.serving()}
        found: Mapping[str, Record] = records(self.store, self.identity, serving.__contains__)
        paused = sleepers(self.store)
        for part in self.parts:
            found = {**found, **part.records()}
        for part in self.parts:
            found = part.detour(found)
        with self._publishing:
            # A later call has seen more changes: a slow thread must not bring back outdated records.
            if change > self._published:
                self._published = change
                self.sleepers.replace(paused)
                self.zone.replace_records(found, self.name)
        with self.changed:
            self.changed.notify_all()

    def wake(self, cluster_identifier: str) -> None:
        """In a transaction, this happens after the commit."""
        cluster = self.store.view(CLUSTER).get(cluster_identifier.lower())
        if cluster is not None:
            self.wake_database(cluster["DbClusterResourceId"])

    def wake_database(self, plane: str) -> None:
        # If a new worker finds no document, its cluster has been deleted, and it ends.
        self.store.afterwards(lambda: self.workers.get(plane).wake())

    def parameters_changed(self, _kind: str, _group: str) -> None:
        self.workers.wake()

    def troubles(self, resource_id: str) -> Callable[[str], str] | None:
        worker = self.workers.find(resource_id)
        return worker.troubles.of if worker is not None and worker.troubles else None

    def free_port(self) -> int:
        port = find_free_port(self._ports)
        self._ports.add(port)
        return port

    def plane(self, resource_id: str) -> ClusterPlane:
        engine, version = engine_behind(self, resource_id)
        folder = self.home.data / "clusters" / resource_id.lower()
        backup = self.home.bucket / "backups" / resource_id.lower()
        secrets = (self.certificate, self.key, self.identity.superuser_password)
        plane = engine.plane(self.engines, version, folder, backup, secrets)
        plane.volume_monitor.zone_prefix = self.name
        if engine.of_aurora:
            plane.servers.replica_lag_ms = replica_lag(self)
        return plane

    def plane_of(self, cluster: Cluster) -> ClusterPlane:
        return worker_of(self, cluster).plane

    # Start and end of the region itself.

    def another(self, name: str, home: Home) -> Region:
        return Region(
            home,
            self.runtime,
            self.clock.scale,
            name=name,
            first=self,
            short_lived=self.short_lived,
        )

    def open(self) -> None:
        """Resume the clusters of the state file, end servers that belong to none, and listen."""
        self.engines.default.template.ensure_data_dir()
        self._end_strays()
        note_patches(self)
        self.ledger.begin(self.clock.scale)
        kept = self.store.get(REGION, "router")
        if self.regions.first is self:
            self.front.listen((kept["host"], kept["port"]) if kept else None)
        for port in self._own_ports() - set(self.router.ports()):
            # A port that another program has taken meanwhile is left to it; the default port works, too.
            if is_port_free(self.router_address[0], port):
                self.router.listen(port)
        self.store.put(REGION, "router", {"host": self.router_address[0], "port": self.router_address[1]})
        for cluster in self.store.view(CLUSTER).values():
            self.workers.get(cluster["DbClusterResourceId"]).wake()
        for instance in self.store.view(INSTANCE).values():
            if is_database(instance):
                self.wake_database(instance["_lab"]["plane"])
        self._ports |= {
            port for item in self.store.view(INSTANCE).values() for port in servers_of(item).values()
        }
        self._ports |= {port for part in self.parts for port in part.servers().values()}
        self.publish_changes()
        self._names.start()
        for part in self.parts:
            part.open()
        if self.spares is not None:
            self.spares.start()

    def halt(self) -> None:
        self.workers.halt()

    def close(self, stop_servers: bool = True) -> None:
        self._names.finish()
        for part in self.parts:
            part.close(stop_servers)
        for worker in self.workers.take_all():
            worker.finish(stop_servers)
        if self.spares is not None:
            self.spares.close()
        if self.regions.first is self:
            self.router.close()
            self.runtime.close()
        self.ledger.clock(0)
        self.store.close()

    def forget(self, resource_id: str) -> None:
        self.workers.forget(resource_id)

    def _new_worker(self, resource_id: str) -> Worker[Any]:
        return WORKERS[resource_id.partition("-")[0]](self, resource_id)

    def _wake_if_there(self, resource_id: str) -> None:
        worker = self.workers.find(resource_id)
        if worker is not None:
            worker.wake()

    def _heard(self, changes: Sequence[Change]) -> None:
        """Called when documents have changed: their workers must not rest."""
        for resource in {owner for change in changes for owner in owners(self.store, change)}:
            if (worker := self.workers.find(resource)) is not None:
                worker.wake_if_resting()
        instances = (after for kind, _, after in changes if kind == INSTANCE and after)
        if any(item.get("PerformanceInsightsEnabled") for item in instances):
            self.part(Insights).wake_if_resting()

    def _backends(self) -> list[tuple[str, int]]:
        servers = [("127.0.0.1", item["_lab"]["port"]) for item in self.store.view(INSTANCE).values()]
        return [*servers, *(address for part in self.parts for address in part.backends())]

    def _own_ports(self) -> set[int]:
        """Ports that clusters and RDS instances have instead of the default one."""
        databases = [item for item in self.store.view(INSTANCE).values() if is_database(item)]
        ports = [item["Endpoint"]["Port"] for item in databases]
        return {*ports, *(item["Port"] for item in self.store.view(CLUSTER).values())}

    def _end_strays(self) -> None:
        known = {server.lower() for item in self.store.view(INSTANCE).values() for server in servers_of(item)}
        known |= {server for part in self.parts for server in part.servers()}
        for server in self.runtime.find_orphans(self.home.data, known):
            if server.spec.data.is_relative_to(self.home.regions_data.resolve()):
                continue  # Another Region of the lab handles its own.
            log.warning("ending server %s, which belongs to no instance", server.spec.name)
            with suppress(ProcessLookupError):
                server.kill()
        clusters = self.home.data / "clusters"
        of_clusters = {str(item["DbClusterResourceId"]).lower() for item in self.store.view(CLUSTER).values()}
        end_mysql_servers(self.home, of_clusters)
        for folder in self.runtime.find_background_tools(clusters.resolve()):
            owner = folder.relative_to(clusters.resolve()).parts[0]
            if owner not in of_clusters:
                log.warning("ending storage nodes of %s, which is no cluster", owner)
                self.runtime.kill_background_tools(clusters / owner)
