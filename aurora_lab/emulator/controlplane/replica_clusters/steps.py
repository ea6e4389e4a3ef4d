"""Reconcile steps for an Aurora read replica of an RDS instance. Each step is idempotent.

Like a global database's secondary cluster, the replica has a storage server instead of a volume, and its instances
stream from that server (`dataplane/global_plane.py`). The cluster's `_lab.replica` has:

    source      the source's resource id
    storage     the storage server, or None once it has become the cluster's volume
    detached    set during a promotion, once the storage server needs nothing more from the source

    status      step
    creating    create the source's slot, copy its data, and start streaming        → available or failed
    available   keep streaming from the source's current primary; measure the lag
    promoting   wait for the source's WAL, promote the storage server, drop the
                slot, and restart the instances, the oldest one as the writer       → available
    deleting    remove the storage server and the slot, then delete as usual
"""

import logging
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from time import monotonic
from weakref import WeakKeyDictionary

from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.clusters.steps import (
    reconcile_cluster,
    reconcile_follower_key,
    reconcile_instances,
)
from aurora_lab.emulator.controlplane.clusters.volume_steps import VOLUME_RETRY_LIMIT_SECONDS, fail_creation
from aurora_lab.emulator.controlplane.controllers.controller import complete_transition
from aurora_lab.emulator.controlplane.controllers.metrics_collector import (
    SAMPLE_INTERVAL_LAB_SECONDS,
    instance_dimensions,
)
from aurora_lab.emulator.controlplane.global_databases.links import get_global_plane
from aurora_lab.emulator.controlplane.global_databases.steps import (
    is_promoted_writer_starting,
    mark_instances_for_restart,
    repoint_instances,
    storage_server_spec,
)
from aurora_lab.emulator.controlplane.rds_instances.aurora_replicas import (
    drop_slots,
    source_instance,
    source_server,
)
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Cluster
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.outages import is_in_failed_zone, is_region_down
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.dataplane.health_check import LagTracker
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError

log = logging.getLogger(__name__)

LAG_METRIC = "RDSToAuroraPostgreSQLReplicaLag"
PROMOTED_MESSAGE = "Promoted Read Replica cluster to a stand-alone database cluster."
"""AWS's text (FACTS 19.3). The user guide gives no event id for it."""
POLL_SECONDS = 1.0
CATCH_UP_STALL_SECONDS = 2.0
"""How long one pass waits for more WAL, before it checks the replication again."""
SOURCE_TIMEOUT_SECONDS = 30.0
"""How long a promotion waits for a source that doesn't respond. A reboot or a failover takes less."""
CATCH_UP_TIMEOUT_SECONDS = 300.0
"""How long a promotion may go without receiving WAL, before it is canceled."""


@dataclass(slots=True)
class _Replication:
    """What a controller remembers about its source between two passes."""

    address: Address | None = None
    """The server that the storage server was last pointed at."""
    standby_may_have_slot: bool = True
    """After a failover of the source, its former primary would keep WAL for the slot forever."""
    source_history: LagTracker = field(default_factory=LagTracker)
    next_poll_at: float = 0.0
    next_sample_at: float = 0.0
    source_timeout: StallTimeout | None = None
    """Runs while a promotion can't reach the source."""
    catch_up_timeout: StallTimeout | None = None
    """Runs while a promotion waits for WAL."""


_replications: WeakKeyDictionary[ClusterController, _Replication] = WeakKeyDictionary()


def reconcile_replica_cluster(controller: ClusterController, cluster: Cluster) -> bool:
    """Run the first step that a replica cluster requires. Return False if there is none."""
    if is_region_down(controller.region):
        return False
    if secondary_storage_server(cluster) is None:
        return _finish_promotion(controller, cluster) or reconcile_cluster(controller, cluster)
    if cluster["Status"] == "deleting":
        if not controller.instances(cluster):
            _remove_storage(controller, cluster)
        return reconcile_cluster(controller, cluster)
    if cluster["_lab"]["replica"].get("detached"):
        _promote_storage(controller, cluster)
        return True
    try:
        return _follow_source(controller, cluster)
    except Exception as error:
        if cluster["Status"] != "creating" or not controller.failures.is_unrecoverable(
            error, VOLUME_RETRY_LIMIT_SECONDS
        ):
            raise
        _abandon_creation(controller, cluster, error)
        return True


def lag_behind_source_ms(controller: ClusterController, lsn: int) -> float | None:
    """Return how long ago the source was first seen beyond an instance's LSN, or None if it hasn't been seen."""
    replication = _replications.get(controller)
    if replication is None or replication.source_history.last_sample is None:
        return None
    return replication.source_history.lag_ms(lsn)


def _abandon_creation(controller: ClusterController, cluster: Cluster, error: Exception) -> None:
    """Mark the cluster as failed, and unlink it, so that the source keeps no WAL for it and can be deleted."""
    _remove_storage(controller, cluster)
    with controller.region.store.transaction():
        fail_creation(controller, cluster, error)
        controller.update_cluster(_unlink)


def _remove_storage(controller: ClusterController, cluster: Cluster) -> None:
    controller.background.cancel()
    controller.background.wait_for_all()
    get_global_plane(controller).remove_storage_server(storage_server_spec(cluster).resource_id)
    _release_slot(controller, cluster)


def _unlink(cluster: Cluster) -> None:
    del cluster["_lab"]["replica"]


def _follow_source(controller: ClusterController, cluster: Cluster) -> bool:
    if (result := reconcile_follower_key(controller, cluster)) is not None:
        return result
    replication = _replications.setdefault(controller, _Replication())
    if _replicate(controller, cluster, replication):
        return True
    if monotonic() >= replication.next_poll_at:
        replication.next_poll_at = monotonic() + POLL_SECONDS
        controller.background.start("replica lag", partial(_poll_source, controller, cluster, replication))
    if cluster["Status"] == "promoting":
        return _detach_when_caught_up(controller, cluster, replication)
    return reconcile_instances(controller, cluster)


def _replicate(controller: ClusterController, cluster: Cluster, replication: _Replication) -> bool:
    """Make the storage server stream from the source's primary. Return False if it already does, or can't now."""
    region = controller.region
    plane = get_global_plane(controller)
    spec = storage_server_spec(cluster)
    source = source_server(region, source_instance(region, cluster))
    is_up = controller.is_server_up(spec.resource_id)
    try:
        address = source.address()
        needs_rebuild = is_up and plane.needs_storage_rebuild(spec.resource_id)
        if is_up and address == replication.address and not needs_rebuild:
            return False
        source.ensure_slot()
    except NotReachableError:
        if is_up or not plane.start_without_primary(spec):
            return False
        controller.watch_server(spec.resource_id)
        replication.address = None
        repoint_instances(controller, cluster)
        return True
    if needs_rebuild:
        controller.emit_event("The replica can no longer follow its source, and is being copied again.")
        plane.remove_storage_server(spec.resource_id)
        controller.started_servers.discard(spec.resource_id)
    plane.replicate_from_primary(spec, source.describe())
    controller.watch_server(spec.resource_id)
    replication.address = address
    replication.standby_may_have_slot = True
    replication.source_history.reset()
    if needs_rebuild or not is_up:
        repoint_instances(controller, cluster)
    if cluster["Status"] == "creating":
        controller.finish_cluster_step(cluster, "RDS-EVENT-0170", complete_transition)
    return True


def _poll_source(controller: ClusterController, cluster: Cluster, replication: _Replication) -> None:
    """Keep the slot in place, note the source's LSN, and record each instance's lag once per lab minute."""
    region = controller.region
    source = source_server(region, source_instance(region, cluster))
    try:
        source.ensure_slot()
        replication.source_history.record_writer_lsn(source.flushed_lsn())
    except ClusterError:
        return  # Without the source, the lag is unknown, and the metric has a gap.
    if replication.standby_may_have_slot:
        with suppress(ClusterError):
            drop_slots(region, source_instance(region, cluster), standby_only=True)
            replication.standby_may_have_slot = False
    if monotonic() < replication.next_sample_at:
        return
    for instance in controller.instances(cluster):
        if instance["DBInstanceStatus"] != "available":
            continue
        with suppress(ClusterError):
            replayed_lsn = controller.plane.measure(instance["DbiResourceId"], brief=True).lsn
            # Whole seconds, so that a replica that keeps up reports 0, which is what AWS says to wait for.
            seconds = replication.source_history.lag_ms(replayed_lsn) // 1000
            dimensions = instance_dimensions(region, cluster, instance)
            region.metrics.record(LAG_METRIC, seconds, "Seconds", *dimensions)
            replication.next_sample_at = monotonic() + region.clock.to_real_seconds(
                SAMPLE_INTERVAL_LAB_SECONDS
            )


def _detach_when_caught_up(
    controller: ClusterController, cluster: Cluster, replication: _Replication
) -> bool:
    """Wait until the storage server has every commit that the source has acknowledged. Return False to retry."""
    region = controller.region
    plane = get_global_plane(controller)
    source = source_instance(region, cluster)
    storage_id = storage_server_spec(cluster).resource_id
    server = source_server(region, source)
    received_lsn = partial(server.received_lsn, storage_id)
    try:
        end_lsn = server.end_of_wal()
        replication.source_timeout = None
        if not wait_until(lambda: received_lsn() >= end_lsn, CATCH_UP_STALL_SECONDS, progress=received_lsn):
            return _cancel_promotion_if_stalled(controller, replication, received_lsn())
    except NotReachableError:
        replication.source_timeout = replication.source_timeout or StallTimeout(SOURCE_TIMEOUT_SECONDS)
        if not plane.has_storage_data(storage_id):
            return _cancel_promotion_if_stalled(controller, replication, 0)
        if not replication.source_timeout.expired():
            return False
        controller.emit_event(
            f"The source {source['DBInstanceIdentifier']} doesn't respond. The replica is promoted with the data "
            "that it has received, and may lack the source's last commits."
        )
    controller.update_cluster(lambda item: item["_lab"]["replica"].update({"detached": True}))
    return True


def _cancel_promotion_if_stalled(
    controller: ClusterController, replication: _Replication, received_lsn: int
) -> bool:
    """Make the cluster an available replica again, which can be deleted. Return False if it is too early for that."""
    replication.catch_up_timeout = replication.catch_up_timeout or StallTimeout(CATCH_UP_TIMEOUT_SECONDS)
    if not replication.catch_up_timeout.expired(received_lsn):
        return False
    replication.catch_up_timeout = replication.source_timeout = None
    with controller.region.store.transaction():
        controller.update_cluster(complete_transition)
        controller.emit_event(
            "The promotion was canceled, because the replica lacks data and receives none from its source. Check "
            "that the source is available, and promote it again.",
            "failure",
        )
    return True


def _promote_storage(controller: ClusterController, cluster: Cluster) -> None:
    """Turn the storage server into the cluster's volume, and restart the instances, one of them as the writer."""
    region = controller.region
    storage = storage_server_spec(cluster)
    controller.background.wait_for_all()
    get_global_plane(controller).promote_storage_server(storage)
    controller.started_servers.discard(storage.resource_id)
    _release_slot(controller, cluster)
    # The source's password may have changed since the replica was created.
    password = source_instance(region, cluster)["_lab"]["master_password"]

    def mark_promoted(item: Cluster) -> None:
        # The cluster endpoint already resolves to the oldest instance, so it keeps its target if possible.
        candidates = sorted(
            controller.instances(item),
            key=lambda instance: (
                instance["DBInstanceStatus"] in ("deleting", "failed") or is_in_failed_zone(region, instance)
            ),
        )
        item["_lab"]["writer"] = candidates[0]["DBInstanceIdentifier"] if candidates else None
        item["_lab"]["epoch"] += 1
        item["_lab"]["master_password"] = password or item["_lab"]["master_password"]
        item["_lab"]["replica"]["storage"] = None

    with region.store.transaction():
        current = controller.current_target() or cluster
        mark_instances_for_restart(controller, current)
        controller.update_cluster(mark_promoted)


def _finish_promotion(controller: ClusterController, cluster: Cluster) -> bool:
    """Unlink the cluster from its source, once its writer (if any) accepts writes or has failed to start.

    `promoting` refuses the calls that repair or delete a cluster, so it must not outlast a failure.
    """
    if is_promoted_writer_starting(controller, cluster):
        return False

    def mark_standalone(item: Cluster) -> None:
        item["_lab"]["promoted_from"] = item["_lab"]["replica"]["source"]
        _unlink(item)
        complete_transition(item)

    with controller.region.store.transaction():
        controller.update_cluster(mark_standalone)
        controller.emit_event(PROMOTED_MESSAGE)
    return True


def _release_slot(controller: ClusterController, cluster: Cluster) -> None:
    """Drop the source's slot. If the source doesn't respond, its own controller drops the slot later."""
    region = controller.region
    source = source_instance(region, cluster)
    try:
        drop_slots(region, source)
    except ClusterError as error:
        log.info(
            "leaving the replication slot to the controller of %s: %s", source["DBInstanceIdentifier"], error
        )
        region.update_document(
            INSTANCE, source["DBInstanceIdentifier"], lambda item: item["_lab"].update({"stale_slot": True})
        )
