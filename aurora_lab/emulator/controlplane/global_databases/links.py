"""The links between the Regions of a lab: how late log arrives at a secondary cluster, if it arrives.

On Aurora a secondary is typically less than a second behind (FACTS 9.2). The lag is in real milliseconds, one
setting for all links; a fault can cut the link to each Region (see `lab_api/faults.py`).
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from time import monotonic
from typing import Any

from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker, worker_of
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, REGION, Cluster, find_cluster
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.global_databases import (
    GlobalDatabase,
    global_of,
    global_records,
    member_clusters,
    storage_server_of,
    storages,
    wake_members,
    write_global,
)
from aurora_lab.emulator.controlplane.state.part import Part
from aurora_lab.emulator.controlplane.state.region_state import RegionState, cuts, down
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.global_plane import GlobalPlane
from aurora_lab.emulator.dataplane.health_check import LagTracker
from aurora_lab.emulator.dataplane.replication_link import ReplicationLink
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.dns import Record

DEFAULT_MS = 100
MOST_MS = 20_000
"""After more than 30 s without data, a standby treats its connection as dead."""


class GlobalLagError(Exception):
    """An invalid lag; the message says which values are valid."""


class Links(Part):
    """The links of a lab, which belong to its first Region."""

    actions = (
        "aurora_lab.emulator.controlplane.global_databases.actions:GlobalClusterActions",
        "aurora_lab.emulator.controlplane.global_databases.actions:GlobalRoleActions",
    )

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._links: dict[str, ReplicationLink] = {}
        self._lock = threading.Lock()

    def to(self, region: RegionState, cluster: Cluster) -> Address:
        """The address from which a secondary cluster's storage gets its log. Raises OSError."""
        storage = storage_server_of(cluster)
        assert storage is not None, "a secondary cluster has a storage"
        name, resource = storage["resource"], cluster["DbClusterResourceId"]
        with self._lock:
            if name not in self._links:
                host = region.runtime.region_host()
                self._links[name] = ReplicationLink(host, lambda: _writer(region, resource), 0.0)
            link = self._links[name]
        self.adjust()
        return link.address

    def adjust(self) -> None:
        """Set the lag of every link, and cut those that a fault has cut."""
        lag = global_lag(self.region.regions.first) / 1000
        with self._lock:
            links = dict(self._links)
        for region in self.region.regions.all():
            for cluster in region.store.all(CLUSTER):
                link = links.get((storage_server_of(cluster) or {}).get("resource", ""))
                if link is not None:
                    link.lag = lag if self._passes(region, cluster) else None

    def _passes(self, region: RegionState, cluster: Cluster) -> bool:
        found = global_of(region, cluster)
        if found is None:
            return False
        broken = {*down(self.region.regions.first), *cuts(self.region.regions.first)}
        ends = {region.name, member_clusters(region, found)[0][0].name}
        return not broken & ends

    def streams(self, region: RegionState, cluster: Cluster) -> bool:
        """Whether log arrives at a secondary cluster now."""
        storage = storage_server_of(cluster)
        if storage is None or not self._passes(region, cluster):
            return False
        plane = region.plane_of(cluster)
        assert isinstance(plane, GlobalPlane)
        with suppress(ClusterError):
            return plane.wal_receiver_status(storage["resource"])[1]
        return False

    def forget(self, storage: str) -> None:
        """Drop the link of a deleted storage server."""
        with self._lock:
            link = self._links.pop(storage, None)
        if link is not None:
            link.close()

    def servers(self) -> dict[str, int]:
        return storages(self.region.store)

    def records(self) -> dict[str, Record]:
        return global_records(self.region)

    def close(self, stop_servers: bool) -> None:  # noqa: ARG002 - the clusters' workers see to them
        for storage in list(self._links):
            self.forget(storage)


def links_of(region: RegionState) -> Links:
    return region.regions.first.part(Links)


def change_global(
    region: RegionState, found: GlobalDatabase, change: Callable[[GlobalDatabase], None]
) -> None:
    """Change a global database's document, and notify its members. Not for use inside a transaction."""
    write_global(region, found, change)
    spread(region, found)


def spread(region: RegionState, found: GlobalDatabase) -> None:
    """Update endpoints, links and workers after a change of a global database's document."""
    for there in region.regions.all():
        there.publish_changes()
    links_of(region).adjust()
    wake_members(region, found)


def global_lag(first: RegionState) -> int:
    """How many milliseconds a commit takes to another Region."""
    return int((first.store.get(REGION, "global-lag") or {}).get("milliseconds", DEFAULT_MS))


def set_global_lag(first: RegionState, milliseconds: object) -> int:
    """Set the lag permanently. Raises GlobalLagError."""
    if type(milliseconds) is not int or not 0 <= milliseconds <= MOST_MS:
        raise GlobalLagError(
            f"The lag between Regions is a whole number of milliseconds from 0 to {MOST_MS}."
        )
    first.store.put(REGION, "global-lag", {"milliseconds": milliseconds})
    links_of(first).adjust()
    return milliseconds


def _writer(region: RegionState, resource: str) -> Address | None:
    """The address of the primary's writer, or None."""
    cluster = find_cluster(region.store, resource)
    found = global_of(region, cluster) if cluster is not None else None
    if found is None:
        return None
    there, primary = member_clusters(region, found)[0]
    if primary["DbClusterResourceId"] != found["_lab"]["primary"]:
        return None
    plane = there.plane_of(primary)
    assert isinstance(plane, GlobalPlane)
    return plane.writer_address()


# How far behind each Region of a global database is, measured once a second on the primary's writer.
#
# Every instance of the global database returns it from `aurora_global_db_status()` and
# `aurora_global_db_instance_status()` (FACTS 7.35, 7.36). CloudWatch has the lags, too (FACTS 9.16), which also
# decide whether commits have to wait (FACTS 9.12).
#
#     durability lag  the time from the writer's write of log until it hears that the other Region has it
#     RPO lag         the age of the oldest log that the other Region lacks; 0 if it has all

LOOK_SECONDS = 1.0
NEVER = "1970-01-01T00:00:00.000Z"


class GlobalStatus:
    """The replication status of a global database, for its primary's worker."""

    def __init__(self) -> None:
        self._written = LagTracker()
        self._not_before = 0.0
        self._reached: dict[str, tuple[int, int]] = {}
        """Each storage's last known position and oldest transaction."""

    def look(self, worker: ClusterWorker, found: GlobalDatabase) -> None:
        if monotonic() >= self._not_before:
            self._not_before = monotonic() + LOOK_SECONDS
            worker.background.start("global database", lambda: self._measure(worker, found))

    def _measure(self, worker: ClusterWorker, found: GlobalDatabase) -> None:
        plane = worker.plane
        assert isinstance(plane, GlobalPlane)
        with suppress(ClusterError):
            written, heard = plane.wal_sender_status()
            self._written.record_writer_lsn(written)
            regions: list[dict[str, Any]] = []
            instances: list[dict[str, Any]] = []
            members = member_clusters(worker.region, found)
            for region, cluster in members:
                storage = storage_server_of(cluster)
                row: dict[str, Any] = {
                    "aws_region": region.name,
                    "lsn": written,
                    "durable": -1,
                    "rpo": -1,
                    "at": NEVER,
                    "xmin": 0,
                }
                if storage is not None:
                    row |= self._of_secondary(storage["resource"], heard)
                    about = {"DBClusterIdentifier": cluster["DBClusterIdentifier"]}
                    region.metrics.note("AuroraGlobalDBReplicationLag", row["durable"], "Milliseconds", about)
                    region.metrics.note("AuroraGlobalDBRPOLag", row["rpo"], "Milliseconds", about)
                regions.append(row)
                instances += _instances(worker_of(region, cluster), cluster, row)
            self._keep_rpo(worker, [row["rpo"] for row in regions if row["rpo"] >= 0])
            for region, cluster in members:
                there = region.plane_of(cluster)
                assert isinstance(there, GlobalPlane)
                there.publish_global_status({"regions": regions, "instances": instances})

    def _keep_rpo(self, worker: ClusterWorker, lags: list[int]) -> None:
        """Make commits wait while every secondary lags more than `rds.global_db_rpo` (FACTS 9.12)."""
        cluster, plane = worker.cluster(), worker.plane
        writer = worker.writer(cluster) if cluster is not None else None
        assert isinstance(plane, GlobalPlane)
        if writer is None:
            return
        seconds = writer["_lab"]["parameters"].get("rds.global_db_rpo")
        held = bool(seconds and lags) and min(lags) > int(seconds or 0) * 1000
        if plane.set_commits_blocked(held):
            worker.tell(
                f"Commits wait: every secondary cluster lags more than {seconds} s (rds.global_db_rpo)."
                if held
                else "Commits go on: a secondary cluster is near enough again, or need not be."
            )

    def _of_secondary(self, storage: str, heard: dict[str, tuple[int, float, int]]) -> dict[str, Any]:
        lag = 0.0
        if storage in heard:
            position, lag, xmin = heard[storage]
            self._reached[storage] = (position, xmin)
        position, xmin = self._reached.get(storage, (0, 0))
        behind = self._written.lag_ms(position)
        return {
            "lsn": position,
            "durable": round(max(lag, behind)),
            "rpo": round(behind),
            "at": timestamp(),
            "xmin": xmin,
        }


def _instances(worker: ClusterWorker, cluster: Cluster, region: dict[str, Any]) -> list[dict[str, Any]]:
    rows = []
    for item in worker.instances(cluster):
        measured = worker.measurements.get(item["DbiResourceId"])
        row = {
            "server_id": item["DBInstanceIdentifier"],
            "session_id": "MASTER_SESSION_ID",
            "aws_region": region["aws_region"],
            "durable_lsn": region["lsn"],
        }
        if item["DBInstanceIdentifier"] != cluster["_lab"]["writer"]:
            position = measured.lsn if measured else 0
            lag = (measured.lag_ms or 0.0) if measured else 0.0
            row |= {
                "session_id": item["_lab"]["session_id"],
                "received": position,
                "xmin": region["xmin"],
                "read_view": position,
                "visible": round(max(region["durable"], 0) + lag),
            }
        rows.append(row)
    return rows


class GlobalStatuses(Part):
    """The status of every global database. Only the first Region's part is used."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._known: dict[str, GlobalStatus] = {}

    def of(self, global_database: str) -> GlobalStatus:
        """The status of a global database, by its resource id."""
        return self._known.setdefault(global_database, GlobalStatus())


def status_of(region: RegionState, found: GlobalDatabase) -> GlobalStatus:
    return region.regions.first.part(GlobalStatuses).of(found["GlobalClusterResourceId"])
