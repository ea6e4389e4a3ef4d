"""Failover of an Aurora cluster: choice of the target, and replica promotion.

The cluster's document holds a failover record from before the first step until after the last, so a region that is
killed in between resumes the failover. Each step is idempotent:

    1. Choose the target (FACTS 4.9), store the record, and emit the event.
    2. Fence the old writer, give the target the WAL that it lacks, and promote it.
    3. Store the new writer in the document, which updates the endpoints and the topology at once.
    4. Repoint the other readers to the new writer, and mark the cluster available.
    5. Restart the old writer as a reader, in a separate step.
"""

import logging
from collections.abc import Sequence
from functools import partial

from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.failover_recorder import PLANNED_CAUSES, Cause
from aurora_lab.emulator.controlplane.controllers.controller import complete_failover
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import vcpus_and_memory
from aurora_lab.emulator.controlplane.state.auto_pause import RESUMING, pause_state
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.outages import is_in_failed_zone
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.quorum_commit import NoReadQuorumError
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.base import ServerStartError, ToolError
from aurora_lab.models.promotion import PromotionCandidate, promotion_order
from aurora_lab.models.serverless import BYTES_PER_ACU

log = logging.getLogger(__name__)

MAX_PROMOTION_ATTEMPTS = 8
"""The retry limit: after this many failed promotions, the failover is abandoned with an event."""
PROMOTABLE_STATUSES = frozenset({"available", "creating", "starting", "rebooting", "modifying"})
"""Statuses in which an instance can replace a writer whose AZ is down."""


def choose_failover_target(
    controller: ClusterController, cluster: Cluster, failed_targets: Sequence[str] = ()
) -> Instance | None:
    """Return the reader that Aurora would promote (FACTS 4.9, 4.10), or None if there is none.

    A writer whose AZ is down can't be restarted in place. In that case, if no reader is running, the target is a
    stopped reader or one that the user has created as a replacement (FACTS 4.12). Such a target opens the volume
    itself.
    """
    promotable = [
        item
        for item in controller.readers(cluster)
        if item["DBInstanceStatus"] in PROMOTABLE_STATUSES
        and not is_in_failed_zone(controller.region, item)
        # A reader that is still starting may lack WAL that only the dead writer has.
        and not controller.background.is_running(item["DbiResourceId"])
    ]
    available = [item for item in promotable if item["DBInstanceStatus"] == "available"]
    eligible = [item for item in available if controller.plane.is_running(item["DbiResourceId"])]
    writer = controller.writer(cluster)
    if not eligible and writer is not None and pause_state(writer) == RESUMING:
        # The instances are about to resume, and a planned failover starts them first.
        eligible = [item for item in available if pause_state(item) == RESUMING]
    if not eligible and writer is not None and is_in_failed_zone(controller.region, writer):
        eligible = available or promotable
    readers = {item["DBInstanceIdentifier"]: item for item in eligible}
    candidates = []
    for identifier, item in readers.items():
        _, class_memory = vcpus_and_memory(item["DBInstanceClass"]) or (0, 0)
        memory = int((controller.scaling.current_acus(item["DbiResourceId"]) or 0) * BYTES_PER_ACU)
        candidates.append(PromotionCandidate(identifier, item["PromotionTier"], memory or class_memory))
    order = promotion_order(candidates, len(failed_targets))
    # Readers whose promotion has failed come after those that have not been tried.
    order.sort(key=lambda candidate: failed_targets.count(candidate.identifier))
    ranked = [readers[candidate.identifier] for candidate in order]
    # The first reader that responds or, if none does, the first of all.
    return min(ranked, key=lambda item: controller.is_unresponsive(item["DbiResourceId"]), default=None)


def begin_failover(
    region: RegionState,
    cluster: Cluster,
    old_writer: Instance,
    target: Instance,
    cause: Cause,
    *,
    is_named: bool = False,
) -> None:
    """Store a failover record, and wake the controller to carry it out.

    `is_named` says that a request has named the target.
    """
    recorder = get_cluster_controller(region, cluster).failover_recorder
    same_zone = old_writer["AvailabilityZone"] == target["AvailabilityZone"]

    def mark_failing_over(item: Cluster) -> None:
        item["Status"] = "failing-over"
        item["_lab"]["failover"] = {
            "old": old_writer["DBInstanceIdentifier"],
            "target": target["DBInstanceIdentifier"],
            "planned": cause in PLANNED_CAUSES,
            "failed": [],
            "promoted": False,
        }

    with region.store.transaction():
        recorder.begin(cause, old_writer["DBInstanceIdentifier"])
        region.update_document(CLUSTER, cluster["DBClusterIdentifier"], mark_failing_over)
        recorder.record("named" if is_named else "chosen", target["DBInstanceIdentifier"])
        event = "RDS-EVENT-0072" if same_zone else "RDS-EVENT-0073"
        emit_rds_event(region, event, cluster["DBClusterIdentifier"], name=target["DBInstanceIdentifier"])
    region.wake_cluster(cluster["DBClusterIdentifier"])


def promote_replica(controller: ClusterController, cluster: Cluster) -> bool:
    """Continue the failover in the cluster's document: promote the target, then repoint the other readers."""
    region = controller.region
    record = cluster["_lab"]["failover"]
    store = region.store
    old_writer = store.get(INSTANCE, record["old"])
    target = store.get(INSTANCE, record["target"])
    if not record["promoted"]:
        if target is None:
            return _try_next_target(controller, cluster)
        if record["planned"] and old_writer is not None:
            _start_paused_instances(controller, cluster, old_writer, target)
        if old_writer is not None:
            controller.set_serving(old_writer["DbiResourceId"], False)
            controller.failover_recorder.record_stop()
            controller.cancel_steps_if_hung(old_writer["DbiResourceId"])
        try:
            messages = controller.plane.promote(
                controller.instance_spec(cluster, target),
                controller.instance_spec(cluster, old_writer) if old_writer else None,
                planned=record["planned"],
                # If the old writer's AZ is down and this target has already failed once, reinitialize the target,
                # because its data may be too old to start from.
                reinitialize=old_writer is not None
                and is_in_failed_zone(region, old_writer)
                and record["target"] in record["failed"],
            )
        except NoReadQuorumError:
            raise  # Another target wouldn't help. The controller reports the error and retries.
        except ClusterError, ServerStartError, ToolError:
            log.exception("promoting %s failed", record["target"])
            return _try_next_target(controller, cluster)
        controller.failover_recorder.record("promoted", record["target"])
        for message in messages:
            controller.emit_event(message, "failure")
        _record_new_writer(controller, target, old_writer)
        cluster = controller.load_cluster() or cluster
    if target is not None:
        _repoint_readers(controller, cluster, target)

    with store.transaction():
        controller.update_cluster(complete_failover)
        controller.failover_recorder.record("completed", record["target"])
        controller.emit_rds_event("RDS-EVENT-0071", cluster, name=record["target"])
        emit_rds_event(region, "RDS-EVENT-0385", record["target"])
    return True


def _start_paused_instances(
    controller: ClusterController, cluster: Cluster, old_writer: Instance, target: Instance
) -> None:
    """Start the writer and the target if they are resuming from a pause. A planned failover needs both running."""
    try:
        for item in (old_writer, target):
            resource_id = item["DbiResourceId"]
            resuming = pause_state(item) is not None and not is_in_failed_zone(controller.region, item)
            if not resuming or controller.plane.is_running(resource_id):
                continue
            if item is old_writer:
                controller.plane.start_writer(controller.instance_spec(cluster, old_writer))
            elif controller.plane.is_running(old_writer["DbiResourceId"]):
                controller.plane.start_reader(
                    controller.instance_spec(cluster, target), controller.instance_spec(cluster, old_writer)
                )
            controller.watch_server(resource_id)
    except ClusterError, ServerStartError, ToolError:
        log.exception("could not start the paused instances; the failover continues without them")


def _record_new_writer(controller: ClusterController, target: Instance, old_writer: Instance | None) -> None:
    """Store the new writer, so that the endpoints resolve to it."""

    def mark_promoted(item: Cluster) -> None:
        item["_lab"]["writer"] = target["DBInstanceIdentifier"]
        item["_lab"]["epoch"] += 1
        item["_lab"]["failover"]["promoted"] = True

    with controller.region.store.transaction():
        controller.update_cluster(mark_promoted)
        if old_writer is not None and old_writer["DBInstanceStatus"] == "available":
            controller.set_instance_status(old_writer, "rebooting")
        if old_writer is not None and _was_restarted_for_slots(controller, target, old_writer):
            controller.update_instance(target, partial(_adopt_boot, old_writer))
    controller.watch_server(target["DbiResourceId"])
    controller.set_serving(target["DbiResourceId"], True)
    controller.failover_recorder.record("repointed", target["DBInstanceIdentifier"])
    cluster = controller.load_cluster()
    if cluster is not None:
        controller.publish_topology(cluster)


def _was_restarted_for_slots(controller: ClusterController, target: Instance, old_writer: Instance) -> bool:
    """Return whether the promotion has turned on logical replication, which was waiting for the target's reboot."""
    before, wanted = (item["_lab"].get("parameters", {}).get("wal_level") for item in (target, old_writer))
    if before == "logical" or wanted != "logical":
        return False
    record = controller.plane.layout.instance_record(target["DbiResourceId"].lower())
    return record is not None and record.last_good_parameters.get("wal_level") == "logical"


def _adopt_boot(old_writer: Instance, target: Instance) -> None:
    """Give the target the cluster parameters that the old writer had started with."""
    old = old_writer["_lab"]
    new = target["_lab"]
    if "booted_groups" in old and "booted_groups" in new:
        new["booted_groups"]["cluster"] = old["booted_groups"]["cluster"]
        new["booted_at"] = max(old["booted_at"], new["booted_at"])


def _repoint_readers(controller: ClusterController, cluster: Cluster, writer: Instance) -> None:
    writer_spec = controller.instance_spec(cluster, writer)
    readers = [
        controller.instance_spec(cluster, item)
        for item in controller.readers(cluster)
        if item["DBInstanceStatus"] == "available" and controller.plane.is_running(item["DbiResourceId"])
    ]
    repointed = controller.plane.repoint_readers(writer_spec, readers)
    for reader in (spec for spec in readers if spec.name not in repointed):
        try:
            controller.plane.repoint_reader(reader, writer_spec)
        except ClusterError, ServerStartError, ToolError:
            # A reader that can't replicate must not delay the failover. Its own step rebuilds it later.
            log.exception("could not repoint reader %s to the new writer", reader.identifier)
            controller.set_serving(reader.resource_id, False)
            controller.plane.kill(reader.resource_id)


def find_promoted_instance(controller: ClusterController, cluster: Cluster) -> Instance | None:
    """Return the instance that an unfinished failover has already promoted, if any."""
    name = controller.plane.promoted_successor()
    return next(
        (item for item in controller.instances(cluster) if item["DbiResourceId"].lower() == name), None
    )


def _try_next_target(controller: ClusterController, cluster: Cluster) -> bool:
    """Choose the next reader as the target. If none is left, fall back to the old writer (FACTS 7.1)."""
    region = controller.region
    record = cluster["_lab"]["failover"]
    failed = [*record["failed"], record["target"]]
    controller.failover_recorder.record("not-promoted", record["target"])
    target = (
        choose_failover_target(controller, cluster, failed) if len(failed) < MAX_PROMOTION_ATTEMPTS else None
    )
    if target is None and (promoted := find_promoted_instance(controller, cluster)) is not None:
        # The old writer can't continue, because this instance has already started a new timeline.
        target = promoted
        failed = []
    if target is not None:
        name = target["DBInstanceIdentifier"]
        controller.update_cluster(lambda item: item["_lab"]["failover"].update(target=name, failed=failed))
        controller.failover_recorder.record("chosen", name)
        return True

    with region.store.transaction():
        controller.update_cluster(complete_failover)
        controller.failover_recorder.record("abandoned", record["old"])
        controller.emit_rds_event("RDS-EVENT-0069", cluster)
        controller.emit_rds_event("RDS-EVENT-0070", cluster, name=record["old"])
    # Treat the old writer as never started, so that the controller restarts it in place instead of failing over
    # again.
    old_writer = region.store.get(INSTANCE, record["old"])
    if old_writer is not None:
        controller.started_servers.discard(old_writer["DbiResourceId"])
    return True
