"""Measures how far each Region of a global database lags, once a second on the primary's writer.

Every instance reports the result in `aurora_global_db_status()` and `aurora_global_db_instance_status()` (FACTS 7.35,
7.36). The lags also go to CloudWatch (FACTS 9.16), and decide whether commits must wait (FACTS 9.12).

    durability lag  the time from writing WAL until the other Region acknowledges it
    RPO lag         the age of the oldest WAL that the other Region lacks, or 0 if it lacks none
"""

from contextlib import suppress
from time import monotonic

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.global_databases.links import get_global_plane
from aurora_lab.emulator.controlplane.schema.documents import Cluster
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.global_databases import (
    GlobalDatabase,
    member_clusters,
    secondary_storage_server,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.health_check import LagTracker
from aurora_lab.emulator.dataplane.types import ClusterError

POLL_SECONDS = 1.0
EPOCH_TIMESTAMP = "1970-01-01T00:00:00.000Z"


class GlobalLagMonitor:
    """Measures and publishes the replication status of one global database. Its primary's controller calls it."""

    def __init__(self) -> None:
        self._wal_history = LagTracker()
        self._next_poll_at = 0.0
        self._last_feedback: dict[str, tuple[int, int]] = {}
        """Each storage server's last known LSN and oldest transaction id."""
        self.lags_ms: dict[str, int] = {}
        """The latest durability lag, by the name of each secondary's Region."""
        self.blocks_commits = False

    def measure_if_due(self, controller: ClusterController, global_database: GlobalDatabase) -> None:
        if monotonic() >= self._next_poll_at:
            self._next_poll_at = monotonic() + POLL_SECONDS
            controller.background.start("global database", lambda: self._measure(controller, global_database))

    def _measure(self, controller: ClusterController, global_database: GlobalDatabase) -> None:
        with suppress(ClusterError):
            writer_lsn, feedback = get_global_plane(controller).wal_sender_status()
            self._wal_history.record_writer_lsn(writer_lsn)
            regions: list[Document] = []
            instances: list[Document] = []
            members = member_clusters(controller.region, global_database)
            for region, cluster in members:
                storage = secondary_storage_server(cluster)
                row: Document = {
                    "aws_region": region.name,
                    "lsn": writer_lsn,
                    "durable": -1,
                    "rpo": -1,
                    "at": EPOCH_TIMESTAMP,
                    "xmin": 0,
                }
                if storage is not None:
                    row |= self._secondary_status(storage["resource"], feedback)
                    _record_lag_metrics(region, cluster, row, controller.region.name)
                regions.append(row)
                instances += _instance_status_rows(get_cluster_controller(region, cluster), cluster, row)
            self.lags_ms = {row["aws_region"]: row["durable"] for row in regions if row["durable"] >= 0}
            self._enforce_rpo(controller, [row["rpo"] for row in regions if row["rpo"] >= 0])
            for region, cluster in members:
                member_plane = get_global_plane(get_cluster_controller(region, cluster))
                member_plane.publish_global_status({"regions": regions, "instances": instances})

    def _enforce_rpo(self, controller: ClusterController, lags_ms: list[int]) -> None:
        """Block commits while every secondary lags by more than `rds.global_db_rpo` (FACTS 9.12)."""
        cluster = controller.load_cluster()
        writer = controller.writer(cluster) if cluster is not None else None
        if writer is None:
            return
        rpo_seconds = writer["_lab"]["parameters"].get("rds.global_db_rpo")
        block_commits = bool(rpo_seconds and lags_ms) and min(lags_ms) > int(rpo_seconds or 0) * 1000
        self.blocks_commits = block_commits
        if get_global_plane(controller).set_commits_blocked(block_commits):
            controller.emit_event(
                f"Commits are blocked, because every secondary cluster lags by more than {rpo_seconds} s "
                "(rds.global_db_rpo)."
                if block_commits
                else (
                    "Commits resume: a secondary cluster is within rds.global_db_rpo again, or the limit no longer "
                    "applies."
                )
            )

    def _secondary_status(self, storage_id: str, feedback: dict[str, tuple[int, float, int]]) -> Document:
        durability_lag = 0.0
        if storage_id in feedback:
            lsn, durability_lag, xmin = feedback[storage_id]
            self._last_feedback[storage_id] = (lsn, xmin)
        lsn, xmin = self._last_feedback.get(storage_id, (0, 0))
        rpo_lag = self._wal_history.lag_ms(lsn)
        return {
            "lsn": lsn,
            "durable": round(max(durability_lag, rpo_lag)),
            "rpo": round(rpo_lag),
            "at": iso_timestamp(),
            "xmin": xmin,
        }


def _record_lag_metrics(region: RegionState, secondary: Cluster, row: Document, primary_region: str) -> None:
    cluster = {"DBClusterIdentifier": secondary["DBClusterIdentifier"]}
    source = {"SourceRegion": primary_region}
    for name, key in (("AuroraGlobalDBReplicationLag", "durable"), ("AuroraGlobalDBRPOLag", "rpo")):
        region.metrics.record(name, row[key], "Milliseconds", cluster, cluster | source, source, {})


def _instance_status_rows(
    controller: ClusterController, cluster: Cluster, region_row: Document
) -> list[Document]:
    rows = []
    for item in controller.instances(cluster):
        measurement = controller.measurements.get(item["DbiResourceId"])
        row = {
            "server_id": item["DBInstanceIdentifier"],
            "session_id": "MASTER_SESSION_ID",
            "aws_region": region_row["aws_region"],
            "durable_lsn": region_row["lsn"],
        }
        if is_reader(cluster, item):
            lsn = measurement.lsn if measurement else 0
            lag = (measurement.replica_lag_ms or 0.0) if measurement else 0.0
            row |= {
                "session_id": item["_lab"]["session_id"],
                "received": lsn,
                "xmin": region_row["xmin"],
                "read_view": lsn,
                "visible": round(max(region_row["durable"], 0) + lag),
            }
        rows.append(row)
    return rows


class GlobalLagMonitors(Component):
    """The lag monitors of all global databases. Only the first Region's instance of this component is used."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._monitors: dict[str, GlobalLagMonitor] = {}

    def get_monitor(self, resource_id: str) -> GlobalLagMonitor:
        """Return the monitor of a global database, and create it if necessary."""
        return self._monitors.setdefault(resource_id, GlobalLagMonitor())


def get_lag_monitor(region: RegionState, global_database: GlobalDatabase) -> GlobalLagMonitor:
    return region.regions.first.component(GlobalLagMonitors).get_monitor(
        global_database["GlobalClusterResourceId"]
    )
