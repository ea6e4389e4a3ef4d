"""The steps of a worker for a cluster in a global database, which come before all others.

The global database's document says which cluster should be the primary, each cluster's own what it is now. If
they differ, its worker changes the cluster. Each step can be repeated, so a killed region continues.

    a cluster is   the global database says        what is done
    secondary      not a member (removed)          its storage becomes a volume; it is independent (FACTS 9.9)
    secondary      it is the target, and may open  the same; then it is the primary
    secondary      another one is the primary      its storage follows that; instances read from the storage
    primary        a switchover to another one     near the end, stop, and check that it has all (FACTS 9.6)
    primary        another one is the primary      discard the data and follow; after a failover, first keep a
                                                   snapshot of the volume (FACTS 9.10)

A change has these phases; a failover with data loss begins with the second (FACTS 9.7):

    waiting     the old primary still accepts writes, until the target has nearly all log
    opening     no cluster accepts writes; the target opens
    following   the target is the primary; a switchover is over once the old one follows it

While a Region is down, nothing is done in it.
"""

from __future__ import annotations

import logging
from datetime import UTC, datetime

from aurora_lab.emulator.controlplane.clusters import steps as lifecycle
from aurora_lab.emulator.controlplane.clusters.documents import forget_backup, new_folder, new_snapshot
from aurora_lab.emulator.controlplane.clusters.failover import best_target
from aurora_lab.emulator.controlplane.clusters.snapshots import SnapshotKeeper
from aurora_lab.emulator.controlplane.clusters.steps import of_instances
from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker, worker_of
from aurora_lab.emulator.controlplane.controllers.worker import end_step
from aurora_lab.emulator.controlplane.global_databases.links import (
    change_global,
    global_lag,
    links_of,
    status_of,
)
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, CLUSTER_SNAPSHOT, Cluster
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.global_databases import (
    GlobalDatabase,
    global_of,
    member_clusters,
    membership,
    new_storage,
    storage_server_of,
)
from aurora_lab.emulator.controlplane.state.region_state import is_down
from aurora_lab.emulator.dataplane.global_plane import GlobalPlane
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec
from aurora_lab.emulator.runtime.base import ToolError
from aurora_lab.emulator.runtime.timeouts import wait_until

log = logging.getLogger(__name__)

NEAR_BYTES = 1 << 20
"""The bytes that a switchover's target may lack when the primary stops writing; they take a moment."""
WAIT_SECONDS = 60.0
"""How long a switchover waits for its target before it is canceled."""
ARRIVE_SECONDS = 10.0
"""How long the last log may take to arrive, in addition to the lag."""
KEPT_PREFIX = "rds:unplanned-global-failover-"
"""The prefix of the snapshot that is made of an old primary's volume."""


def next_step(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Do the first step that a global database requires, or else a normal step of a cluster's worker."""
    found = _global_step(worker, cluster)
    return lifecycle.next_step(worker, cluster) if found is None else found


def _global_step(worker: ClusterWorker, cluster: Cluster) -> bool | None:
    """The result of a step for a global database; None if the cluster needs only its normal steps."""
    region = worker.region
    if membership(cluster) is None:
        return None
    if is_down(region):
        return False
    found = global_of(region, cluster)
    if storage_server_of(cluster) is not None:
        return _as_secondary(worker, cluster, found)
    if found is None:
        return _as_none(worker, cluster)
    return _as_primary(worker, cluster, found)


def plane_of(worker: ClusterWorker) -> GlobalPlane:
    assert isinstance(worker.plane, GlobalPlane)
    return worker.plane


def storage_spec(cluster: Cluster) -> InstanceSpec:
    """The data plane's description of a secondary cluster's storage."""
    storage = storage_server_of(cluster)
    assert storage is not None, "a secondary cluster has a storage"
    return InstanceSpec(storage["resource"], storage["resource"], storage["port"])


def _as_none(worker: ClusterWorker, cluster: Cluster) -> bool | None:
    """Finish a cluster's removal once its writer, if it has one, runs on the cluster's own volume."""
    writer = worker.writer(cluster)
    if writer is not None and writer["DBInstanceStatus"] != "available" and cluster["Status"] == "promoting":
        return None

    plane_of(worker).set_commits_blocked(False)
    plane_of(worker).publish_global_status({})

    def alone(item: Cluster) -> None:
        item["_lab"].pop("global", None)
        end_step(item)

    worker.change_cluster(alone)
    return True


# A secondary cluster.


def _as_secondary(worker: ClusterWorker, cluster: Cluster, found: GlobalDatabase | None) -> bool | None:
    me, change = cluster["DbClusterResourceId"], found["_lab"]["change"] if found else None
    if found is None:
        _open(worker, cluster)
        return True
    if change is not None and change["target"] == me:
        if change["phase"] == "waiting":
            return of_instances(worker, cluster)
        _open(worker, cluster)
        return True
    if cluster["Status"] == "deleting":
        return None
    return _follow(worker, cluster, found) or of_instances(worker, cluster)


def _follow(worker: ClusterWorker, cluster: Cluster, found: GlobalDatabase) -> bool:
    """Make the storage follow the primary; False if it does."""
    region, plane, spec = worker.region, plane_of(worker), storage_spec(cluster)
    running = plane.is_running(spec.resource_id)
    if running and spec.resource_id in worker.started:
        if not plane.needs_storage_rebuild(spec.resource_id):
            if found["_lab"]["change"] is None and cluster["Status"] in ("promoting", "modifying"):
                # A requested change was not carried out, or the API alone did it.
                worker.change_cluster(end_step)
            return False
        worker.tell("The storage of the cluster is too far behind, and is made anew.")
        plane.remove_storage_server(spec.resource_id)
    there, primary = member_clusters(region, found)[0]
    if primary["DbClusterResourceId"] != found["_lab"]["primary"] or is_down(there):
        return False
    link = links_of(region).to(region, cluster)
    source = plane_of(worker_of(there, primary))
    if source.writer_address() is None:
        return False
    plane.replicate_from_primary(spec, source.as_replication_source(link))
    worker.watch(spec.resource_id)
    # Instances that read from the previous storage are switched to this one.
    for instance in worker.instances(cluster):
        worker.started.discard(instance["DbiResourceId"])
    created = cluster["Status"] == "creating"
    worker.change_cluster(end_step)
    if created:
        notify(region, "RDS-EVENT-0170", cluster["DBClusterIdentifier"])
    _finish_change(worker, cluster, found)
    return True


def _open(worker: ClusterWorker, cluster: Cluster) -> None:
    """Turn the storage into the cluster's volume, and restart the instances on it, one as the writer."""
    region, storage = worker.region, storage_spec(cluster)
    worker.background.wait()
    # Chosen now: once the volume is open, there is nothing to compare the readers with.
    target = best_target(worker, cluster) or next(iter(worker.instances(cluster)), None)
    links_of(region).forget(storage.resource_id)
    plane_of(worker).promote_storage(storage)
    worker.started.discard(storage.resource_id)

    def opened(item: Cluster) -> None:
        item["_lab"]["writer"] = target["DBInstanceIdentifier"] if target else None
        item["_lab"]["epoch"] += 1
        item["_lab"]["global"]["storage"] = None

    with region.store.transaction():
        _restart_all(worker, cluster)
        worker.change_cluster(opened)


def _restart_all(worker: ClusterWorker, cluster: Cluster) -> None:
    for instance in worker.instances(cluster):
        worker.set_serving(instance["DbiResourceId"], False)
        worker.started.discard(instance["DbiResourceId"])
        if instance["DBInstanceStatus"] == "available":
            worker.change_instance(instance, DBInstanceStatus="rebooting")


# The primary.


def _as_primary(worker: ClusterWorker, cluster: Cluster, found: GlobalDatabase) -> bool | None:
    me = cluster["DbClusterResourceId"]
    change, primary = found["_lab"]["change"], found["_lab"]["primary"]
    if change is not None and change["target"] == me:
        return _take_over(worker, cluster, found)
    if primary != me:
        _step_down(worker, cluster, lost=change is None or change["loss"])
        return True
    if change is None:
        status_of(worker.region, found).look(worker, found)
        return None
    if change["phase"] == "waiting":
        return _hand_over(worker, cluster, found)
    # No cluster accepts writes until the target does.
    writer = worker.writer(cluster)
    if change["loss"] and writer is not None and worker.plane.is_running(writer["DbiResourceId"]):
        worker.set_serving(writer["DbiResourceId"], False)
        worker.started.discard(writer["DbiResourceId"])
        worker.plane.kill(writer["DbiResourceId"])
    return False


def _take_over(worker: ClusterWorker, cluster: Cluster, found: GlobalDatabase) -> bool | None:
    """Once the writer of the target, which has opened the volume, runs, make it the primary."""
    region, change = worker.region, found["_lab"]["change"]
    identifier = cluster["DBClusterIdentifier"]
    if change["phase"] == "following":
        return None
    writer = worker.writer(cluster)
    if writer is None or writer["DBInstanceStatus"] != "available":
        return None

    def follow(item: GlobalDatabase) -> None:
        item["_lab"]["primary"] = cluster["DbClusterResourceId"]
        if change["loss"]:
            _settled(item)
        else:
            item["_lab"]["change"]["phase"] = "following"

    worker.change_cluster(end_step)
    change_global(region, found, follow)
    event = "RDS-EVENT-0238" if change["loss"] else "RDS-EVENT-0184"
    notify(region, event, identifier, name=identifier, region=region.name)
    notify(region, "RDS-EVENT-0397", identifier)
    return True


def _hand_over(worker: ClusterWorker, cluster: Cluster, found: GlobalDatabase) -> bool:
    """Stop writes once the target has nearly all log; it opens when it has the rest, so nothing is lost."""
    region, change = worker.region, found["_lab"]["change"]
    pairs = member_clusters(region, found)
    target = next((pair for pair in pairs if pair[1]["DbClusterResourceId"] == change["target"]), None)
    writer = worker.writer(cluster)
    if target is None or writer is None or storage_server_of(target[1]) is None:
        return _cancel(worker, cluster, found)
    there, theirs = target
    plane, storage = plane_of(worker_of(there, theirs)), storage_spec(theirs).resource_id
    resource, lag = writer["DbiResourceId"], global_lag(region.regions.first) / 1000

    def near() -> bool:
        try:
            position, streams = plane.wal_receiver_status(storage)
            return streams and worker.plane.measure(resource, brief=True).lsn - position < NEAR_BYTES
        except ClusterError:
            return False

    if not wait_until(near, WAIT_SECONDS / region.clock.scale + lag, 0.05):
        return _cancel(worker, cluster, found)
    worker.background.wait()
    worker.set_serving(resource, False)
    worker.started.discard(resource)
    try:
        end = plane_of(worker).stop_writer(resource, ARRIVE_SECONDS + 2 * lag)
        complete = wait_until(lambda: plane.wal_receiver_status(storage)[0] > end, ARRIVE_SECONDS + lag, 0.02)
    except (ClusterError, ToolError):
        log.exception("the switchover to %s does not go on", there.name)
        complete = False
    if not complete:
        return _cancel(worker, cluster, found)
    identifier = cluster["DBClusterIdentifier"]
    notify(region, "RDS-EVENT-0182", identifier, name=identifier, region=region.name)
    change_global(region, found, lambda item: item["_lab"]["change"].update({"phase": "opening"}))
    return True


def _cancel(worker: ClusterWorker, cluster: Cluster, found: GlobalDatabase) -> bool:
    """The target can't get all log: the old primary stays."""
    region = worker.region
    to = found["_lab"]["change"]
    for there, each in member_clusters(region, found):
        if each["DbClusterResourceId"] in (to["target"], to["old"]):
            there.update(CLUSTER, each["DBClusterIdentifier"], end_step)
    name, where = to["name"], to["region"]
    notify(region, "RDS-EVENT-0186", cluster["DBClusterIdentifier"], name=name, region=where)
    change_global(region, found, _settled)
    return True


def _settled(item: GlobalDatabase) -> None:
    """No change is under way."""
    item["_lab"]["change"], item["Status"] = None, "available"


def _step_down(worker: ClusterWorker, cluster: Cluster, lost: bool) -> None:
    """Another cluster is the primary: discard this one's data, and follow."""
    region, plane = worker.region, plane_of(worker)
    for instance in worker.instances(cluster):
        worker.set_serving(instance["DbiResourceId"], False)
        plane.kill(instance["DbiResourceId"])
    if lost and not _kept(worker, cluster):
        return
    worker.background.wait()
    plane.delete()
    storage = new_storage(region)

    def follows(item: Cluster) -> None:
        item["_lab"]["writer"] = None
        item["_lab"]["global"]["storage"] = storage
        if item["Status"] == "available":
            item["Status"] = "modifying"

    with region.store.transaction():
        # The cluster's backup is gone with the volume, and so are its automated snapshots.
        forget_backup(region, cluster["DbClusterResourceId"])
        _restart_all(worker, cluster)
        worker.change_cluster(follows)


def _kept(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Whether there is a snapshot of the old volume, with the data lost by the failover; else start one."""
    region, store = worker.region, worker.region.store
    name = cluster["_lab"].get("kept")
    snapshot = store.get(CLUSTER_SNAPSHOT, name or "")
    if snapshot is None and name is None:
        name = f"{KEPT_PREFIX}{cluster['DBClusterIdentifier']}-{datetime.now(UTC):%Y-%m-%d-%H-%M-%S}"
        snapshot = new_snapshot(region, name, cluster, "manual")
        snapshot["_lab"]["folder"] = new_folder()
        with store.transaction():
            store.put(CLUSTER_SNAPSHOT, name, snapshot)
            worker.change_cluster(lambda item: item["_lab"].update({"kept": name}))
        identifier = cluster["DBClusterIdentifier"]
        notify(region, "RDS-EVENT-0240", identifier, name=identifier, region=region.name)
        region.part(SnapshotKeeper).wake()
        return False
    return snapshot is None or snapshot["Status"] != "creating"


def _finish_change(worker: ClusterWorker, cluster: Cluster, found: GlobalDatabase) -> None:
    """Finish the change: as its last step, the old primary follows the new one."""
    region, change = worker.region, found["_lab"]["change"]
    identifier = cluster["DBClusterIdentifier"]
    if cluster["_lab"].get("kept"):

        def forget(item: Cluster) -> None:
            del item["_lab"]["kept"]

        worker.change_cluster(forget)
        notify(region, "RDS-EVENT-0241", identifier, name=identifier, region=region.name)
    if change is None or change["old"] != cluster["DbClusterResourceId"] or change["phase"] != "following":
        return
    change_global(region, found, _settled)
    notify(region, "RDS-EVENT-0185", identifier, name=change["name"], region=change["region"])
