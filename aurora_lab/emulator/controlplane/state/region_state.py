"""The state of a Region (documents, endpoints, clock), and the interface for announcing changes to it.

Most control plane code depends only on this. `region.py` adds the controllers that make the servers match the
documents. It imports every component, and no component imports it.
"""

import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue, VersionManager
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.state.authors import track_authors
from aurora_lab.emulator.controlplane.state.auto_pause import PausedInstances
from aurora_lab.emulator.controlplane.state.billing_ledger import BillingLedger
from aurora_lab.emulator.controlplane.state.clock import LabClock, iso_timestamp
from aurora_lab.emulator.controlplane.state.frontend import ConnectionLog, Frontend
from aurora_lab.emulator.controlplane.state.identity import Identity
from aurora_lab.emulator.controlplane.state.metrics import MetricStore
from aurora_lab.emulator.controlplane.store import Kind, Store
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.endpoints.dns import Zone
from aurora_lab.emulator.endpoints.router import Router
from aurora_lab.emulator.runtime.base import Runtime

ARN_KIND_BY_SOURCE_TYPE = {
    "db-cluster": "cluster",
    "db-instance": "db",
    "db-parameter-group": "pg",
    "db-cluster-snapshot": "cluster-snapshot",
    "db-snapshot": "snapshot",
    "blue-green-deployment": "deployment",
}
"""Maps an event's source type to the resource type in the source's ARN."""


class RegionDirectory(ABC):
    """Gives access to all open Regions of a lab."""

    first: RegionState
    """The lab's first Region, which stores the documents that all Regions share."""

    @abstractmethod
    def all(self) -> Sequence[RegionState]:
        """Return the open Regions, starting with `first`."""

    @abstractmethod
    def get(self, name: str) -> RegionState | None:
        """Return the open Region with this name, if any."""

    @abstractmethod
    def open(self, name: str) -> RegionState | None:
        """Return the Region, creating it if necessary, or None if AWS has no such Region."""


class RegionState(ABC):
    """The state of one Region. Any thread may call its methods."""

    regions: RegionDirectory
    frontend: Frontend
    paused_instances: PausedInstances
    certificate: Path
    """The TLS certificate that every server of the Region presents. `key` is its private key."""
    key: Path
    undone_lesson = ""
    """The lesson whose resources are being rolled back to a savepoint. Only the first Region has it."""

    def __init__(self, home: Home, engines: VersionManager, store: Store, identity: Identity) -> None:
        self.home = home
        self.engines = engines
        self.store = store
        self.identity = identity
        track_authors(store)
        self.ledger = BillingLedger(store)
        self.metrics = MetricStore()
        self.changed = threading.Condition()
        """Notified after each change to a document."""
        self._components: dict[type, object] = {}

    def add_component[T](self, component: T) -> T:
        """Register `component` under its class, and return it."""
        self._components[type(component)] = component
        return component

    def component[T](self, component_class: type[T]) -> T:
        """Return the registered instance of `component_class`."""
        instance = self._components[component_class]
        assert isinstance(instance, component_class)
        return instance

    @property
    def name(self) -> str:
        return self.identity.region

    @property
    def account(self) -> str:
        return self.identity.account

    @property
    def dns_id(self) -> str:
        """The DNS label that all endpoints of this Region share (FACTS 3.5)."""
        return self.identity.dns_id

    @property
    def global_dns_id(self) -> str:
        """The DNS label that the endpoints of global databases share (FACTS 3.6)."""
        return self.regions.first.dns_id

    @property
    def clock(self) -> LabClock:
        return self.frontend.clock

    @property
    def dns_zone(self) -> Zone:
        """The host names of all endpoints, and their targets."""
        return self.frontend.zone

    @property
    def connection_log(self) -> ConnectionLog:
        return self.frontend.connection_log

    @property
    def router(self) -> Router:
        """The router that all Regions of the lab share."""
        return self.frontend.router

    @property
    def router_address(self) -> tuple[str, int]:
        """The address that every endpoint resolves to."""
        return self.frontend.address

    @property
    def default_port(self) -> int:
        """The router's port, which every endpoint accepts."""
        return self.router_address[1]

    @property
    def runtime(self) -> Runtime:
        """The runtime for servers of the default engine version, and for files of any version."""
        return self.engines.default.runtime

    @property
    def catalogue(self) -> ParameterCatalogue:
        return self.engines.default.catalogue

    def catalogue_for(self, document: Cluster | Instance) -> ParameterCatalogue:
        """Return the parameter catalogue for the engine version of a cluster or an instance."""
        return get_engine(document).parameter_catalogue(self.engines, document["EngineVersion"])

    def arn(self, kind: str, identifier: str) -> str:
        """Return an RDS resource's ARN. `kind` is its resource type: cluster, db, cluster-pg, pg, subgrp …"""
        return f"arn:aws:rds:{self.name}:{self.account}:{kind}:{identifier}"

    def now(self) -> str:
        """Return the current time in the API's format."""
        return iso_timestamp()

    def add_event(
        self,
        source_type: str,
        identifier: str,
        categories: list[str],
        message: str,
        event_id: str | None = None,
    ) -> None:
        """Append an event to the log that DescribeEvents returns."""
        kind = ARN_KIND_BY_SOURCE_TYPE.get(source_type, source_type)
        document = {
            "SourceIdentifier": identifier,
            "SourceType": source_type,
            "Message": message,
            "EventCategories": categories,
            "SourceArn": self.arn(kind, identifier),
            "_lab": {"event_id": event_id},
        }
        self.store.add_event(self.now(), document)

    def update_document[T](self, kind: Kind[T], identifier: str, change: Callable[[T], None]) -> T | None:
        """Apply `change` to a document in a transaction, then publish the change to endpoints and waiters.

        Return the changed document, or None if it doesn't exist.
        """
        with self.store.transaction():
            document = self.store.get(kind, identifier)
            if document is not None:
                change(document)
                self.store.put(kind, identifier, document)
        self.publish_changes()
        return document

    @abstractmethod
    def publish_changes(self, in_background: bool = False) -> None:
        """Update the DNS records and notify waiting threads. With `in_background`, another thread does it."""

    @abstractmethod
    def wake_cluster(self, cluster_identifier: str) -> None:
        """Wake the cluster's controller, creating it if necessary."""

    @abstractmethod
    def wake_controller(self, resource_id: str) -> None:
        """Wake the controller of a replication group or cluster, creating it if necessary."""

    @abstractmethod
    def wake_components(self) -> None:
        """Wake every component's reconcile loop."""

    @abstractmethod
    def parameters_changed(self) -> None:
        """Have the controllers compare a changed parameter group with the values that they last applied."""

    @abstractmethod
    def allocate_port(self) -> int:
        """Reserve and return a port for a new server. Raises NoFreePortError."""

    @abstractmethod
    def build_data_plane(self, resource_id: str) -> ClusterPlane:
        """Return a new handle on the servers of a cluster, an RDS instance or a DSQL cluster.

        Only the resource's controller should use it.
        """

    @abstractmethod
    def cluster_data_plane(self, cluster: Cluster) -> ClusterPlane:
        """Return the data plane that the cluster's controller manages."""

    @abstractmethod
    def remove_controller(self, resource_id: str) -> None:
        """Drop the controller of a deleted cluster."""

    @abstractmethod
    def failure_lookup(self, resource_id: str) -> Callable[[str, bool], str] | None:
        """Return a function that says why a server of this cluster or replication group isn't running.

        It takes the server, and whether to ignore a lost quorum. Return None if no step is failing.
        """
