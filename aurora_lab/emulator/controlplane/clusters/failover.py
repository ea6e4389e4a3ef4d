"""Failover: which reader is promoted, and the order of the steps.

The cluster's document has the record of a failover from before the first step until after the last, so a
region that is killed in between continues it. The steps, each of which can be repeated:

    1. the target is chosen (FACTS 4.9) and the record written, with the event that says so
    2. the old writer is fenced; the target gets all log that it lacks, and is promoted
    3. the document names the new writer; endpoints and topology follow at once
    4. the other readers follow the new writer; the cluster is available
    5. the old writer returns as a reader, in a separate step
"""

from __future__ import annotations

import logging

from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker
from aurora_lab.emulator.controlplane.controllers.worker import end_step
from aurora_lab.emulator.controlplane.metadata.engines import instance_class
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.pauses import RESUMING, pause_state
from aurora_lab.emulator.controlplane.state.region_state import RegionState, is_out
from aurora_lab.emulator.dataplane.quorum_commit import NoReadQuorumError
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.base import ServerStartError, ToolError
from aurora_lab.models.promotion import Candidate, promotion_order
from aurora_lab.models.serverless import BYTES_PER_ACU

log = logging.getLogger(__name__)

MAX_ATTEMPTS = 8
"""Failed promotions after which the region gives up and says so."""
COMING = frozenset({"available", "creating", "starting", "rebooting", "modifying"})
"""The statuses of an instance that can replace the writer of an AZ that is down."""


def best_target(worker: ClusterWorker, cluster: Cluster, failed: list[str] | None = None) -> Instance | None:
    """The reader that Aurora would promote (FACTS 4.9, 4.10), or None if there is none.

    A writer whose AZ is down cannot be restarted in place. If no reader runs either, a stopped one is used,
    or one that was created by hand for this (FACTS 4.12): it opens the volume by itself.
    """
    failed = failed or []
    there = [
        item
        for item in worker.readers(cluster)
        if item["DBInstanceStatus"] in COMING
        and not is_out(worker.region, item)
        # A reader that is just starting may lack log that only the dead writer has.
        and not worker.background.busy(item["DbiResourceId"])
    ]
    known = [item for item in there if item["DBInstanceStatus"] == "available"]
    found = [item for item in known if worker.plane.is_running(item["DbiResourceId"])]
    writer = worker.writer(cluster)
    if not found and writer is not None and pause_state(writer) == RESUMING:
        # All are about to resume: a requested failover starts them first.
        found = [item for item in known if pause_state(item) == RESUMING]
    if not found and writer is not None and is_out(worker.region, writer):
        found = known or there
    readers = {item["DBInstanceIdentifier"]: item for item in found}
    candidates = []
    for identifier, item in readers.items():
        size = instance_class(item["DBInstanceClass"])
        memory = int((worker.scaling.acus(item["DbiResourceId"]) or 0) * BYTES_PER_ACU)
        candidates.append(Candidate(identifier, item["PromotionTier"], memory or (size[1] if size else 0)))
    order = promotion_order(candidates, len(failed))
    # Readers whose promotion has failed come after those that have not been tried.
    order.sort(key=lambda candidate: failed.count(candidate.identifier))
    responsive = [
        item for item in order if not worker.unresponsive(readers[item.identifier]["DbiResourceId"])
    ]
    chosen = (responsive or order)[:1]
    return readers[chosen[0].identifier] if chosen else None


def begin_failover(
    region: RegionState, cluster: Cluster, old: Instance, target: Instance, *, planned: bool
) -> None:
    """Store the record of a failover, which the worker then performs."""
    same_zone = old["AvailabilityZone"] == target["AvailabilityZone"]

    def begin(item: Cluster) -> None:
        item["Status"] = "failing-over"
        item["_lab"]["failover"] = {
            "old": old["DBInstanceIdentifier"],
            "target": target["DBInstanceIdentifier"],
            "planned": planned,
            "failed": [],
            "promoted": False,
        }

    with region.store.transaction():
        region.update(CLUSTER, cluster["DBClusterIdentifier"], begin)
        event = "RDS-EVENT-0072" if same_zone else "RDS-EVENT-0073"
        notify(region, event, cluster["DBClusterIdentifier"], name=target["DBInstanceIdentifier"])
    region.wake(cluster["DBClusterIdentifier"])


def fail_over(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Continue the failover in the cluster's document."""
    region, record = worker.region, cluster["_lab"]["failover"]
    store = region.store
    old, target = store.get(INSTANCE, record["old"]), store.get(INSTANCE, record["target"])
    if not record["promoted"]:
        if target is None:
            return _next_attempt(worker, cluster)
        if record["planned"] and old is not None:
            _start_who_is_paused(worker, cluster, old, target)
        if old is not None:
            worker.set_serving(old["DbiResourceId"], False)
        try:
            worker.plane.promote(
                worker.spec(cluster, target),
                worker.spec(cluster, old) if old else None,
                planned=record["planned"],
                # The target's own data may be too old to start from.
                reinitialize=old is not None and is_out(region, old) and record["target"] in record["failed"],
            )
        except NoReadQuorumError:
            raise  # Another target would not help. The worker reports the error, and tries again.
        except (ClusterError, ServerStartError, ToolError):
            log.exception("promoting %s failed", record["target"])
            return _next_attempt(worker, cluster)
        _name_new_writer(worker, target, old)
        cluster = worker.cluster() or cluster
    if target is not None:
        _let_readers_follow(worker, cluster, target)

    def done(item: Cluster) -> None:
        end_step(item)
        item["_lab"]["failover"] = None

    with store.transaction():
        worker.change_cluster(done)
        notify(region, "RDS-EVENT-0071", cluster["DBClusterIdentifier"], name=record["target"])
        notify(region, "RDS-EVENT-0385", record["target"])
    return True


def _start_who_is_paused(worker: ClusterWorker, cluster: Cluster, old: Instance, target: Instance) -> None:
    """A planned failover needs a running writer and a running reader. Both were told to resume before."""
    try:
        for item in (old, target):
            resource = item["DbiResourceId"]
            resuming = pause_state(item) is not None and not is_out(worker.region, item)
            if not resuming or worker.plane.is_running(resource):
                continue
            if item is old:
                worker.plane.start_writer(worker.spec(cluster, old))
            elif worker.plane.is_running(old["DbiResourceId"]):
                worker.plane.start_reader(worker.spec(cluster, target), worker.spec(cluster, old))
            worker.watch(resource)
    except (ClusterError, ServerStartError, ToolError):
        log.exception("who is paused could not be started; the failover goes on without")


def _name_new_writer(worker: ClusterWorker, target: Instance, old: Instance | None) -> None:
    """Store the new writer: from now on, the endpoints lead to it."""
    region = worker.region

    def promoted(item: Cluster) -> None:
        item["_lab"]["writer"] = target["DBInstanceIdentifier"]
        item["_lab"]["epoch"] += 1
        item["_lab"]["failover"]["promoted"] = True

    with region.store.transaction():
        worker.change_cluster(promoted)
        if old is not None and old["DBInstanceStatus"] == "available":
            worker.change_instance(old, DBInstanceStatus="rebooting")
    worker.set_serving(target["DbiResourceId"], True)
    cluster = worker.cluster()
    if cluster is not None:
        worker.publish(cluster)


def _let_readers_follow(worker: ClusterWorker, cluster: Cluster, writer: Instance) -> None:
    writer_spec = worker.spec(cluster, writer)
    readers = [
        worker.spec(cluster, item)
        for item in worker.readers(cluster)
        if item["DBInstanceStatus"] == "available" and worker.plane.is_running(item["DbiResourceId"])
    ]
    following = worker.plane.repoint_readers(writer_spec, readers)
    for reader in (each for each in readers if each.name not in following):
        try:
            worker.plane.repoint_reader(reader, writer_spec)
        except (ClusterError, ServerStartError, ToolError):
            # A reader that can't follow must not delay the cluster: its own step rebuilds it.
            log.exception("reader %s cannot follow", reader.identifier)
            worker.set_serving(reader.resource_id, False)
            worker.plane.kill(reader.resource_id)


def _begun(worker: ClusterWorker, cluster: Cluster) -> Instance | None:
    """The instance that was promoted by a failover that isn't finished yet."""
    name = worker.plane.promoted_successor()
    return next((item for item in worker.instances(cluster) if item["DbiResourceId"].lower() == name), None)


def _next_attempt(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Try the next reader; if there is none left, the previous writer again (FACTS 7.1)."""
    region, record = worker.region, cluster["_lab"]["failover"]
    failed = [*record["failed"], record["target"]]
    target = best_target(worker, cluster, failed) if len(failed) < MAX_ATTEMPTS else None
    if target is None and (begun := _begun(worker, cluster)) is not None:
        # The previous writer can't continue: this one has started a timeline of its own.
        target, failed = begun, []
    identifier = cluster["DBClusterIdentifier"]
    if target is not None:
        name = target["DBInstanceIdentifier"]

        def again(item: Cluster) -> None:
            item["_lab"]["failover"].update(target=name, failed=failed)

        worker.change_cluster(again)
        return True

    def give_up(item: Cluster) -> None:
        end_step(item)
        item["_lab"]["failover"] = None

    with region.store.transaction():
        worker.change_cluster(give_up)
        notify(region, "RDS-EVENT-0069", identifier)
        notify(region, "RDS-EVENT-0070", identifier, name=record["old"])
    # The previous writer is started in place: its worker has not seen this server alive.
    old = region.store.get(INSTANCE, record["old"])
    if old is not None:
        worker.started.discard(old["DbiResourceId"])
    return True
