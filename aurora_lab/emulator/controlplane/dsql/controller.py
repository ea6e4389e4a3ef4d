"""The DSQL component of a Region, and the controller that runs the clusters' servers.

Each cluster has a document, a PostgreSQL server, and an endpoint that resolves to the relay. The relay (`relay.py`) is
a proxy that applies DSQL's rules between clients and the server.

    status      step
    CREATING    create the server, install the relay's functions   → ACTIVE
    UPDATING    none                                               → ACTIVE
    ACTIVE      start the server if it isn't running
    DELETING    stop the server and remove its files               → gone

Multi-Region clusters share one server and have two more statuses (see `multi_region.py`).

Each step is idempotent. The controller and the relay are started, and the relay's code is imported, only when there
is a DSQL cluster.
"""

import logging
import threading
from collections import defaultdict, deque
from functools import partial
from pathlib import Path

from aurora_lab.emulator.controlplane.controllers.failures import describe_failure
from aurora_lab.emulator.controlplane.dsql.documents import (
    DELETED_DSQL_CLUSTER,
    DSQL_CLUSTER,
    MASTER_USER,
    DsqlCluster,
    linked_cluster_arns,
    owns_server,
    recovery_period_days,
    server_resource_id,
)
from aurora_lab.emulator.controlplane.dsql.multi_region import (
    find_cluster_by_arn,
    find_server_owner,
    next_linked_status,
    unavailable_reason,
)
from aurora_lab.emulator.controlplane.state.component import Component, Reconciler
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.connections import ADMIN_DATABASE, Address
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser
from aurora_lab.emulator.endpoints.dns import Record, Target
from aurora_lab.emulator.runtime.base import ServerStartError
lazy from aurora_lab.emulator.controlplane.dsql.recovery import DsqlBackups
lazy from aurora_lab.emulator.controlplane.dsql.relay import ClusterServer, DsqlRelay
lazy from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError

log = logging.getLogger(__name__)


MAX_OUTCOMES = 1000
POLL_SECONDS = 1.0
"""Real seconds between two checks that the servers are running."""
SETUP_SCRIPTS = ("sys.sql", "limits.sql", "removed.sql")
"""The SQL scripts that the relay needs on a cluster's server."""
SERVER_PARAMETERS = {
    "default_transaction_isolation": "repeatable read",
    # If two statements write the same rows in a different order, report the deadlock quickly, as a conflict.
    "deadlock_timeout": "100",
    "max_connections": "200",
    # Only the relay connects, from this machine.
    "rds.force_ssl": "0",
}

_RECREATE_DATABASE_SQL = (
    "DROP DATABASE IF EXISTS postgres",
    f"CREATE DATABASE postgres OWNER {MASTER_USER} TEMPLATE template0 LOCALE 'C' {{provider}}",
)
"""Recreates the database with the C collation, which Aurora DSQL uses but Aurora doesn't."""


class DsqlComponent(Component):
    """Manages a Region's DSQL clusters. It starts their controller on demand and publishes their endpoints."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self._lock = threading.Lock()
        self._controller: _DsqlController | None = None
        self._closed = False
        self._link_lock = threading.RLock()
        self.outcomes: dict[str, deque[Document]] = defaultdict(partial(deque, maxlen=MAX_OUTCOMES))
        """The latest transactions through each endpoint."""

    @property
    def link_lock(self) -> threading.RLock:
        """The lock under which linked clusters change together. Don't acquire it inside a store transaction."""
        return self.region.regions.first.component(DsqlComponent)._link_lock

    def open(self) -> None:
        if self.region.store.all(DSQL_CLUSTER) or self.region.store.all(DELETED_DSQL_CLUSTER):
            self.wake()

    def wake(self) -> None:
        """Trigger a reconcile. The first call starts the controller and the relay."""
        with self._lock:
            if self._controller is None and not self._closed:
                self._controller = _DsqlController(self.region)
                self._controller.start()
            controller = self._controller
        self.region.publish_changes()
        if controller is not None:
            controller.wake()

    def advance_linked_clusters(self, identifier: str) -> None:
        """Move a pending cluster and its peers to their next status together, if all of them are ready."""
        with self.link_lock:
            cluster = self.region.store.get(DSQL_CLUSTER, identifier)
            status = next_linked_status(self.region, cluster) if cluster is not None else None
            if cluster is None or status is None:
                return
            pending_status = cluster["status"]

            def set_status(document: DsqlCluster) -> None:
                if document["status"] == pending_status:
                    document["status"] = status

            lookups = [find_cluster_by_arn(self.region, arn) for arn in linked_cluster_arns(cluster)]
            for peer_region, peer in lookups:
                if peer_region is not None and peer is not None:
                    peer_region.update_document(DSQL_CLUSTER, peer["identifier"], set_status)
        for peer_region, _ in lookups:
            if peer_region is not None:
                peer_region.component(DsqlComponent).wake()

    def disconnect_unavailable_endpoints(self) -> None:
        """Close client connections to endpoints that are unavailable, as after a Region or link failure."""
        controller = self._controller
        if controller is not None:
            self.region.publish_changes()
            for cluster in self.region.store.all(DSQL_CLUSTER):
                if unavailable_reason(self.region, cluster):
                    controller.relay.disconnect_clients(cluster["endpoint"])

    def close(self, stop_servers: bool) -> None:
        with self._lock:
            self._closed = True
            controller = self._controller
        if controller is not None:
            controller.stop_and_close(stop_servers)

    def find_plane(self, identifier: str) -> RdsInstancePlane | None:
        return self._controller.planes.get(server_resource_id(identifier)) if self._controller else None

    def kill_server(self, identifier: str, endpoint: str) -> None:
        """Kill the server of a cluster whose document is gone, and keep its files."""
        if (controller := self._controller) is not None:
            with controller.reconcile_lock:
                controller.relay.disconnect_clients(endpoint)
                controller.backups.forget(identifier)
                if (plane := controller.planes.pop(server_resource_id(identifier), None)) is not None:
                    plane.kill_all()

    def server_ports(self) -> dict[str, int]:
        return {
            server_resource_id(cluster["identifier"]): cluster["_lab"]["port"]
            for cluster in self.region.store.all(DSQL_CLUSTER)
        }

    def backend_addresses(self) -> list[Address]:
        controller = self._controller
        return [controller.relay.address] if controller is not None else []

    def transaction_outcomes(self, identifier: str) -> list[Document]:
        """Return a cluster's latest `TransactionOutcome` records as dictionaries, oldest first."""
        cluster = self.region.store.get(DSQL_CLUSTER, identifier)
        return list(self.outcomes.get(cluster["endpoint"], ())) if cluster else []

    def cluster_summaries(self) -> list[Document]:
        """Return a summary of each cluster for the lab API."""
        return [
            {
                "id": cluster["identifier"],
                "status": self.reported_status(cluster),
                "problem": self.failure_reason(cluster),
                "endpoint": cluster["endpoint"],
                "port": self.region.default_port,
                "master_username": MASTER_USER,
                "tags": cluster["tags"],
            }
            for cluster in self.region.store.all(DSQL_CLUSTER)
        ]

    def failure_reason(self, cluster: DsqlCluster) -> str:
        """Return why a cluster's server isn't running, or "" if no failure is known."""
        if failure := cluster["_lab"].get("failure"):
            return failure
        owner_region, owner = find_server_owner(self.region, cluster) or (self.region, cluster)
        controller = owner_region.component(DsqlComponent)._controller
        return controller.failure_reason(owner["identifier"]) if controller is not None else ""

    def reported_status(self, cluster: DsqlCluster) -> str:
        """Return the status that clients see, which is `INACTIVE` if the server can't be started."""
        is_inactive = cluster["status"] == "ACTIVE" and self.failure_reason(cluster)
        return "INACTIVE" if is_inactive else cluster["status"]

    def dns_records(self) -> dict[str, Record]:
        addresses = self.backend_addresses()
        records = {}
        for cluster in self.region.store.all(DSQL_CLUSTER):
            name = cluster["endpoint"]
            reason = unavailable_reason(self.region, cluster)
            targets = (
                tuple(Target(cluster["identifier"], *address) for address in addresses) if not reason else ()
            )
            records[name] = Record(name, targets, reason)
        return records


class _DsqlController(Reconciler):
    """Makes the servers match the documents. Only this thread starts, stops and removes them."""

    def __init__(self, region: RegionState) -> None:
        super().__init__("dsql clusters", POLL_SECONDS)
        self._region = region
        self.planes: dict[str, RdsInstancePlane] = {}
        self.backups = DsqlBackups(region, self._get_data_plane)
        self.reconcile_lock = threading.Lock()
        self._errors: list[Exception] = []
        """The errors of the current reconcile."""
        self._failure_messages: dict[str, list[str]] = {}
        """The messages of each cluster's last two consecutive failures, by identifier."""
        self.relay: DsqlRelay = DsqlRelay(
            region, self._resolve_host, self._all_relays, region.component(DsqlComponent).outcomes
        )

    def reconcile(self) -> float | None:
        with self.reconcile_lock:
            return self._reconcile_clusters()

    def _reconcile_clusters(self) -> float | None:
        """Run the next step of each cluster, then raise the first error, if any."""
        clusters = self._region.store.all(DSQL_CLUSTER)
        errors = self._errors = []
        for cluster in clusters:
            if self._stopping:
                break
            try:
                self._reconcile_cluster(cluster)
                self._failure_messages.pop(cluster["identifier"], None)
            except Exception as error:
                errors.append(error)
                messages = self._failure_messages.setdefault(cluster["identifier"], [])
                messages[:] = [*messages[-1:], describe_failure(error, "Its server")]
        self.backups.delete_expired()
        if errors:
            raise errors[0]
        return POLL_SECONDS if clusters or self._region.store.all(DELETED_DSQL_CLUSTER) else None

    def _reconcile_cluster(self, cluster: DsqlCluster) -> None:
        status = cluster["status"]
        if status in ("PENDING_SETUP", "PENDING_DELETE"):
            self._region.component(DsqlComponent).advance_linked_clusters(cluster["identifier"])
        if status == "DELETING":
            self._delete_cluster(cluster)
        elif owns_server(cluster) and status != "FAILED":
            if status in ("CREATING", "UPDATING") or not self._is_running(cluster):
                self._start_server(cluster)
            self._update_backup(cluster)
        elif status in ("CREATING", "UPDATING"):
            owner = find_server_owner(self._region, cluster)
            if owner is not None and owner[1]["status"] != "CREATING":
                self._region.update_document(DSQL_CLUSTER, cluster["identifier"], _mark_active)

    def failure_reason(self, identifier: str) -> str:
        """Return why a server doesn't start, or "" before the second failure in a row.

        A single failure isn't reported, because the retry usually succeeds.
        """
        messages = self._failure_messages.get(identifier, [])
        return messages[-1] if len(messages) > 1 else ""

    def stop_and_close(self, stop_servers: bool) -> None:
        """Stop the thread, the relay and, with `stop_servers`, the servers."""
        self.shut_down()
        self.relay.close()
        for server_id, plane in self.planes.items():
            if stop_servers:
                plane.stop(server_id)
            plane.close()

    def _get_data_plane(self, cluster: DsqlCluster) -> RdsInstancePlane:
        server_id = server_resource_id(cluster["identifier"])
        if server_id not in self.planes:
            plane = self._region.build_data_plane(server_id)
            assert isinstance(plane, RdsInstancePlane)
            self.planes[server_id] = plane
        return self.planes[server_id]

    def _is_running(self, cluster: DsqlCluster) -> bool:
        return self._get_data_plane(cluster).is_running(server_resource_id(cluster["identifier"]))

    def _start_server(self, cluster: DsqlCluster) -> None:
        identifier = cluster["identifier"]
        lab_fields = cluster["_lab"]
        plane = self._get_data_plane(cluster)
        server_id = server_resource_id(identifier)
        if "restore" in lab_fields and not self._try_restore(cluster):
            return
        # Do this even if a server is running, because a killed region may have left the volume unfinished.
        plane.create_volume(MasterUser(MASTER_USER, lab_fields["password"]))
        if not self._is_running(cluster):
            plane.set_synchronous_standby(server_id, None)
        try:
            plane.start_writer(InstanceSpec(identifier, server_id, lab_fields["port"], SERVER_PARAMETERS))
        except ServerStartError:
            # Another program may have taken the server's port, so use a new port for the retry.
            port = self._region.allocate_port()
            self._region.update_document(
                DSQL_CLUSTER, identifier, lambda document: document["_lab"].update({"port": port})
            )
            raise
        if cluster["status"] == "CREATING" and "restore" not in lab_fields:
            with plane.connect(server_id, dbname=ADMIN_DATABASE) as admin_connection:
                has_builtin_locale = admin_connection.info.server_version >= 170000
                locale_provider = (
                    "LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C.UTF-8'" if has_builtin_locale else ""
                )
                for statement in _RECREATE_DATABASE_SQL:
                    admin_connection.execute(statement.format(provider=locale_provider).encode())
            plane.drop_aurora_functions(server_id)
        with plane.connect(server_id) as connection:
            for script in SETUP_SCRIPTS:
                connection.execute(Path(__file__).with_name(script).read_bytes())
        # Start the backup before the cluster becomes active, so that every commit can be recovered.
        self._update_backup(cluster)
        self._region.update_document(DSQL_CLUSTER, identifier, _mark_active)
        for arn in linked_cluster_arns(cluster):
            peer_region, _ = find_cluster_by_arn(self._region, arn)
            if peer_region is not None and peer_region is not self._region:
                # The peer in that Region has been waiting for this server.
                peer_region.component(DsqlComponent).wake()

    def _update_backup(self, cluster: DsqlCluster) -> None:
        """Update a cluster's backup. Record an error instead of raising it, because the cluster works without a
        backup.
        """
        try:
            self.backups.reconcile(cluster)
        except Exception as error:
            self._errors.append(error)

    def _try_restore(self, cluster: DsqlCluster) -> bool:
        """Restore a new cluster's data. If that fails, mark the cluster FAILED and return False."""
        try:
            self.backups.restore(cluster)
        except BackupError as error:
            log.exception("DSQL cluster %s could not be restored", cluster["identifier"])
            self._region.update_document(
                DSQL_CLUSTER, cluster["identifier"], partial(_mark_failed, reason=str(error))
            )
            return False
        return True

    def _delete_cluster(self, cluster: DsqlCluster) -> None:
        identifier = cluster["identifier"]
        store = self._region.store
        self.relay.disconnect_clients(cluster["endpoint"])
        if owns_server(cluster):
            self.backups.record_deletion_time(cluster)
            self.backups.finalize_backup(cluster)
            self._get_data_plane(cluster).delete()
            self.planes.pop(server_resource_id(identifier)).close()
        with store.transaction():
            if recovery_period_days(cluster):
                cluster["status"] = "DELETED"
                store.put(DELETED_DSQL_CLUSTER, identifier, cluster)
            store.delete(DSQL_CLUSTER, identifier)
        self._region.publish_changes()

    def _resolve_host(self, host: str) -> ClusterServer:
        """Return the server that the relay connects clients of `host` to. Raises RefusedError."""
        for cluster in self._region.store.all(DSQL_CLUSTER):
            if cluster["endpoint"] == host:
                reason = unavailable_reason(self._region, cluster)
                owner = find_server_owner(self._region, cluster)
                if reason or owner is None:
                    # The client may have cached the endpoint's address.
                    raise RefusedError("57P03", "the cluster is not accepting connections", reason)
                return ClusterServer(("127.0.0.1", owner[1]["_lab"]["port"]), owner[1]["_lab"]["password"])
        raise RefusedError("08006", "unable to accept connection, sni was not received")

    def _all_relays(self) -> list[DsqlRelay]:
        """Return the relays of all Regions, since a server's clients may connect through any of them."""
        controllers = (
            peer_region.component(DsqlComponent)._controller for peer_region in self._region.regions.all()
        )
        return [controller.relay for controller in controllers if controller is not None]


def _mark_active(cluster: DsqlCluster) -> None:
    if cluster["status"] in ("CREATING", "UPDATING"):
        cluster["status"] = "ACTIVE"
        cluster["_lab"].pop("restore", None)


def _mark_failed(cluster: DsqlCluster, reason: str) -> None:
    if cluster["status"] == "CREATING":
        cluster["status"] = "FAILED"
        cluster["statusReason"] = {"error": "INTERNAL_ERROR"}
        cluster["_lab"]["failure"] = f"The cluster could not be restored: {reason}"
