"""Simulated network links between Regions, which delay or block the WAL sent to secondary clusters.

On Aurora, a secondary cluster is typically less than a second behind (FACTS 9.2). Here the lag is one setting for all
links, in real milliseconds. A fault can cut the link to any Region (see `lab_api/faults.py`).
"""

import threading
from collections.abc import Callable
from contextlib import suppress

from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, REGION, Cluster, find_cluster
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.global_databases import (
    GlobalDatabase,
    find_global_database,
    global_dns_records,
    member_clusters,
    secondary_storage_server,
    storage_server_ports,
    update_global_database,
    wake_member_controllers,
)
from aurora_lab.emulator.controlplane.state.outages import failed_regions, isolated_regions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.dns import Record
lazy from aurora_lab.emulator.dataplane.global_plane import GlobalPlane
lazy from aurora_lab.emulator.dataplane.replication_link import ReplicationLink

DEFAULT_GLOBAL_LAG_MS = 100
MAX_GLOBAL_LAG_MS = 20_000
"""Must stay below 30 s, after which a standby that gets no data treats its connection as dead."""


class GlobalLagError(Exception):
    """The requested lag is invalid. The message gives the valid range."""


class ReplicationLinks(Component):
    """All links between Regions. Only the first Region's instance of this component is used."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._links: dict[str, ReplicationLink] = {}
        self._lock = threading.Lock()

    def ensure_link(self, region: RegionState, cluster: Cluster) -> Address:
        """Open a secondary cluster's link if necessary, and return the address to stream WAL from. Raise OSError."""
        storage = secondary_storage_server(cluster)
        assert storage is not None, "a secondary cluster has a storage server"
        name = storage["resource"]
        resource_id = cluster["DbClusterResourceId"]
        with self._lock:
            if name not in self._links:
                host = region.runtime.region_host()
                self._links[name] = ReplicationLink(
                    host, lambda: _primary_writer_address(region, resource_id), 0.0
                )
            link = self._links[name]
        self.apply_lag_and_faults()
        return link.address

    def apply_lag_and_faults(self) -> None:
        """Set the lag of every link, and block the links that a fault has cut."""
        lag_seconds = get_global_lag_ms(self.region.regions.first) / 1000
        with self._lock:
            links = dict(self._links)
        for region in self.region.regions.all():
            for cluster in region.store.all(CLUSTER):
                link = links.get((secondary_storage_server(cluster) or {}).get("resource", ""))
                if link is not None:
                    link.lag = lag_seconds if self._is_link_up(region, cluster) else None

    def _is_link_up(self, region: RegionState, cluster: Cluster) -> bool:
        global_database = find_global_database(region, cluster)
        if global_database is None:
            return False
        unreachable = {
            *failed_regions(self.region.regions.first),
            *isolated_regions(self.region.regions.first),
        }
        link_regions = {region.name, member_clusters(region, global_database)[0][0].name}
        return not unreachable & link_regions

    def is_streaming(self, region: RegionState, cluster: Cluster) -> bool:
        """Return whether a secondary cluster is receiving WAL."""
        storage = secondary_storage_server(cluster)
        if storage is None or not self._is_link_up(region, cluster):
            return False
        plane = get_global_plane(get_cluster_controller(region, cluster))
        with suppress(ClusterError):
            return plane.wal_receiver_status(storage["resource"])[1]
        return False

    def close_link(self, storage_id: str) -> None:
        """Close the link of a deleted storage server."""
        with self._lock:
            link = self._links.pop(storage_id, None)
        if link is not None:
            link.close()

    def server_ports(self) -> dict[str, int]:
        return storage_server_ports(self.region.store)

    def dns_records(self) -> dict[str, Record]:
        return global_dns_records(self.region)

    def close(self, stop_servers: bool) -> None:  # noqa: ARG002 - unused: the controllers stop the storage servers
        for storage_id in list(self._links):
            self.close_link(storage_id)


def get_replication_links(region: RegionState) -> ReplicationLinks:
    return region.regions.first.component(ReplicationLinks)


def get_global_plane(controller: ClusterController) -> GlobalPlane:
    assert isinstance(controller.plane, GlobalPlane)
    return controller.plane


def modify_global_database(
    region: RegionState, global_database: GlobalDatabase, change: Callable[[GlobalDatabase], None]
) -> None:
    """Update a global database's document, and notify its members. Don't call this in a transaction."""
    update_global_database(region, global_database, change)
    propagate_global_change(region, global_database)


def propagate_global_change(region: RegionState, global_database: GlobalDatabase) -> None:
    """Update endpoints and links, and wake the controllers, after a global database's document has changed."""
    for other_region in region.regions.all():
        other_region.publish_changes()
    get_replication_links(region).apply_lag_and_faults()
    wake_member_controllers(region, global_database)


def get_global_lag_ms(first_region: RegionState) -> int:
    """Return the delay with which a commit reaches another Region."""
    return int(
        (first_region.store.get(REGION, "global-lag") or {}).get("milliseconds", DEFAULT_GLOBAL_LAG_MS)
    )


def set_global_lag(first_region: RegionState, milliseconds: object) -> int:
    """Store the lag between Regions, and apply it to all links. Raise GlobalLagError if it is out of range."""
    if type(milliseconds) is not int or not 0 <= milliseconds <= MAX_GLOBAL_LAG_MS:
        raise GlobalLagError(
            f"The lag between Regions must be a whole number of milliseconds from 0 to {MAX_GLOBAL_LAG_MS}."
        )
    first_region.store.put(REGION, "global-lag", {"milliseconds": milliseconds})
    get_replication_links(first_region).apply_lag_and_faults()
    return milliseconds


def _primary_writer_address(region: RegionState, resource_id: str) -> Address | None:
    """Return the address of the writer in the primary of this cluster's global database, or None."""
    cluster = find_cluster(region.store, resource_id)
    global_database = find_global_database(region, cluster) if cluster is not None else None
    if global_database is None:
        return None
    primary_region, primary = member_clusters(region, global_database)[0]
    if primary["DbClusterResourceId"] != global_database["_lab"]["primary"]:
        return None
    return get_global_plane(get_cluster_controller(primary_region, primary)).writer_address()
