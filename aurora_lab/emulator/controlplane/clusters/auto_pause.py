"""Auto-pause of Serverless v2 (FACTS 5.14–5.20): an idle instance is stopped, and a connection wakes it.

    an instance is            what happens                                              → it is
    awake                     idle for SecondsUntilAutoPause, and nothing prevents it    → pausing   (0370)
    pausing                   a client connects after all                                → awake     (0371)
    pausing                   its server is stopped                                      → paused    (0372)
    paused                    a client connects, or there is an administrative action    → resuming  (0373)
    resuming                  its server runs, and the documented time has passed        → awake     (0374)

The writer and the serverless readers of tiers 0 and 1 pause and resume as a group; other readers pause alone,
and waking them wakes the writer first (FACTS 5.19). So the writer pauses only if all readers outside its
group have.

An instance stays awake while it has an open connection, even an idle one, and for 20 minutes after an
administrative action woke it; the writer and its group also while logical replication is on (FACTS 5.17,
5.18). AWS's other obstacles don't exist here. The steps in `worker.py` start a resuming instance's server,
like any that is down.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable
from functools import partial
from time import monotonic

from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker
from aurora_lab.emulator.controlplane.metadata.engines import is_serverless
from aurora_lab.emulator.controlplane.resources.documents import INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.global_databases import membership
from aurora_lab.emulator.controlplane.state.pauses import PAUSED, PAUSING, RESUMING, asleep, pause_state
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.models.serverless import FOLLOWING_TIERS, resume_seconds

AWAKE_AFTER_CHANGES = 20 * 60.0
"""Seconds of the lab clock for which an instance stays awake after an administrative change (FACTS 5.17)."""


def auto_pause(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Do the first step of the table that applies; False if there is none."""
    instances = [item for item in worker.instances(cluster) if is_serverless(item)]
    there = [item for item in instances if item["DBInstanceStatus"] == "available"]
    if cluster["Status"] != "available" or not there:
        return False
    return (
        _finish_resuming(worker, there)
        or _resume_who_is_asked_for(worker, cluster, there)
        or _pause_who_is_pausing(worker, cluster, there)
        or _begin_pausing(worker, cluster, there)
    )


def prevents(worker: ClusterWorker, cluster: Cluster, instance: Instance) -> list[str]:
    """The reasons why a serverless instance can't pause even if it is idle, each as a clause for a person."""
    found = []
    if "SecondsUntilAutoPause" not in cluster.get("ServerlessV2ScalingConfiguration", {}):
        found.append("the cluster's minimum capacity is not 0")
    if membership(cluster) is not None:
        found.append("the cluster belongs to a global database")
    if instance["_lab"].get("awake_until", 0.0) > time.time():
        found.append("an administrative change has woken it less than 20 minutes ago")
    if _in_group(cluster, instance):
        if instance["_lab"].get("parameters", {}).get("wal_level") == "logical":
            found.append("logical replication is on")
        writer = worker.writer(cluster)
        if writer is not None and not is_serverless(writer):
            found.append("its tier follows a writer that is not serverless")
        found += [
            f"reader {item['DBInstanceIdentifier']} is awake"
            for item in worker.instances(cluster)
            if not (is_serverless(item) and _in_group(cluster, item)) and pause_state(item) != PAUSED
        ]
    return found


def rouse(region: RegionState, cluster: Cluster) -> None:
    """Resume a cluster's paused instances for an administrative action, and keep them awake for a while.

    Call it in the transaction of that action, before the instances are read.
    """
    until = time.time() + region.clock.real(AWAKE_AFTER_CHANGES)
    with region.store.transaction():
        for item in members(region, cluster):
            if asleep(item):
                item["_lab"]["awake_until"] = until
                _begin_resuming(region, item)
                region.store.put(INSTANCE, item["DBInstanceIdentifier"], item)


# The steps.


def _finish_resuming(worker: ClusterWorker, there: list[Instance]) -> bool:
    for item in there:
        resource = item["DbiResourceId"]
        running = worker.plane.is_running(resource)
        if pause_state(item) == PAUSED and running:
            # Another step has started it: a failover that needed it.
            _resume(worker, [item])
            return True
        if pause_state(item) != RESUMING or not running or resource not in worker.serving():
            continue
        pause = item["_lab"]["pause"]
        if time.time() >= pause["asked"] + worker.region.clock.real(pause["seconds"]):
            worker.pauses.forget(resource)
            _change(worker, item, "RDS-EVENT-0374", _awake)
            return True
    return False


def _resume_who_is_asked_for(worker: ClusterWorker, cluster: Cluster, there: list[Instance]) -> bool:
    sleepers = worker.region.sleepers
    wanted = [
        item for item in there if asleep(item) and sleepers.asked(item["DBInstanceIdentifier"])
    ]  # Instances that are just being paused, too: a client waits.
    if not wanted:
        return False
    group = [item for item in there if _in_group(cluster, item)]
    names = {item["DBInstanceIdentifier"] for item in (*wanted, *group)}
    _resume(worker, [item for item in there if item["DBInstanceIdentifier"] in names and asleep(item)])
    return True


def _resume(worker: ClusterWorker, items: Iterable[Instance]) -> None:
    """Start to resume the paused instances among `items`."""
    region = worker.region
    for item in items:
        if pause_state(item) == PAUSING and worker.plane.is_running(item["DbiResourceId"]):
            _change(worker, item, "RDS-EVENT-0371", _awake)
        else:
            region.update(INSTANCE, item["DBInstanceIdentifier"], partial(_begin_resuming, region))
    seconds = max((item["_lab"].get("pause", {}).get("seconds", 0.0) for item in items), default=0.0)
    timer = threading.Timer(region.clock.real(seconds or resume_seconds(0.0)), worker.wake)
    timer.daemon = True
    timer.start()


def _begin_resuming(region: RegionState, item: Instance) -> None:
    pause, now = item["_lab"].get("pause"), time.time()
    if pause is None or pause["state"] == RESUMING:
        return
    paused_for = (now - pause["at"]) * region.clock.scale
    item["_lab"]["pause"] = {
        **pause,
        "state": RESUMING,
        "asked": now,
        "seconds": resume_seconds(paused_for),
    }
    notify(region, "RDS-EVENT-0373", item["DBInstanceIdentifier"])


def _pause_who_is_pausing(worker: ClusterWorker, cluster: Cluster, there: list[Instance]) -> bool:
    pausing = [item for item in there if pause_state(item) == PAUSING]
    if not pausing:
        return False
    worker.background.wait()
    if any(worker.pauses.disturbed(item, _decided(item)) for item in pausing):
        _resume(worker, pausing)
        return True
    writer = cluster["_lab"]["writer"]
    for item in sorted(pausing, key=lambda item: item["DBInstanceIdentifier"] == writer):
        resource = item["DbiResourceId"]
        worker.set_serving(resource, False)
        worker.plane.stop(resource)
        worker.started.discard(resource)
        if item["DBInstanceIdentifier"] == writer:
            worker.plane.nodes.stop()
        _change(worker, item, "RDS-EVENT-0372", _paused)
    return True


def _paused(item: Instance) -> bool:
    """Whether an instance can stay paused. After an administrative action meanwhile, it resumes."""
    pause = item["_lab"]["pause"]
    if pause["state"] != PAUSING:
        return False
    pause.update(state=PAUSED, at=time.time())
    return True


def _begin_pausing(worker: ClusterWorker, cluster: Cluster, there: list[Instance]) -> bool:
    members = [item for item in worker.instances(cluster) if is_serverless(item)]
    group = [item for item in members if _in_group(cluster, item)]
    others = [[item] for item in there if not _in_group(cluster, item)]
    for items in (*others, group):
        if items and all(_may_pause(worker, cluster, item) for item in items):
            now = monotonic()
            for item in items:
                _change(worker, item, "RDS-EVENT-0370", partial(_begin, decided=now))
            return True
    return False


def _begin(item: Document, decided: float) -> bool:
    item["_lab"]["pause"] = {"state": PAUSING, "at": time.time(), "decided": decided}
    return True


def _awake(item: Instance) -> bool:
    return item["_lab"].pop("pause", None) is not None


def _decided(item: Instance) -> float:
    """When the pause of an instance was decided. After a restart of the machine, that says nothing."""
    return float(min(item["_lab"]["pause"]["decided"], monotonic()))


def _may_pause(worker: ClusterWorker, cluster: Cluster, item: Instance) -> bool:
    resource = item["DbiResourceId"]
    if item["DBInstanceStatus"] != "available" or pause_state(item) is not None:
        return False
    if resource not in worker.serving():
        return False
    if not worker.plane.is_running(resource) or worker.background.busy(resource):
        return False
    seconds = cluster.get("ServerlessV2ScalingConfiguration", {}).get("SecondsUntilAutoPause")
    return seconds is not None and worker.pauses.idle(item) >= seconds and not prevents(worker, cluster, item)


def _in_group(cluster: Cluster, item: Instance) -> bool:
    """Whether an instance pauses and resumes together with the writer."""
    return bool(
        item["DBInstanceIdentifier"] == cluster["_lab"]["writer"] or item["PromotionTier"] in FOLLOWING_TIERS
    )


def _change(worker: ClusterWorker, item: Instance, event: str, change: Callable[[Instance], bool]) -> None:
    """Change an instance's document and add an event, unless `change` returns False."""
    region, identifier, told = worker.region, item["DBInstanceIdentifier"], []
    with region.store.transaction():
        region.update(INSTANCE, identifier, lambda document: told.append(change(document)))
        if any(told):
            notify(region, event, identifier)
