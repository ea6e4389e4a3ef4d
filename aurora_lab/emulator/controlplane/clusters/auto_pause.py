"""Serverless v2 auto-pause (FACTS 5.14–5.20): stops idle instances, and resumes them when a client connects.

    state       trigger                                                     → next state (event)
    awake       idle for SecondsUntilAutoPause, and nothing prevents it     → pausing    (0370)
    pausing     a client connects after all                                 → awake      (0371)
    pausing     the server has stopped                                      → paused     (0372)
    paused      a client connects, or there is an administrative action     → resuming   (0373)
    resuming    the server is running, and the documented delay has passed  → awake      (0374)

The writer and the serverless readers in tiers 0 and 1 pause and resume as a group. Other readers pause individually,
and resuming one resumes the writer first (FACTS 5.19). The writer therefore pauses only after all readers outside its
group.

An instance stays awake while it has an open connection, even an idle one, and for 20 minutes after an administrative
action resumed it. The writer's group also stays awake while logical replication is on (FACTS 5.17, 5.18). The other
reasons are in `find_pause_blockers`. `steps.py` starts a resuming instance's server like any other that is down.
"""

import threading
import time
from collections.abc import Callable, Iterable
from functools import partial
from time import monotonic

from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances, put_instance
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    PROXY,
    Cluster,
    Instance,
    is_replica_cluster,
)
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import is_serverless
from aurora_lab.emulator.controlplane.state.auto_pause import (
    PAUSED,
    PAUSING,
    RESUMING,
    is_paused,
    pause_state,
)
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.global_databases import (
    global_membership,
    secondary_storage_server,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.models.serverless import TIERS_SCALED_WITH_WRITER, resume_seconds

AWAKE_AFTER_ACTION_LAB_SECONDS = 20 * 60.0
"""How long an instance stays awake after an administrative action (FACTS 5.17)."""


def reconcile_auto_pause(controller: ClusterController, cluster: Cluster) -> bool:
    """Make the first state transition that applies. Return False if there is none."""
    instances = filter(is_serverless, controller.instances(cluster))
    available = [item for item in instances if item["DBInstanceStatus"] == "available"]
    if cluster["Status"] != "available" or not available:
        return False
    return (
        _finish_resuming(controller, available)
        or _resume_requested(controller, cluster, available)
        or _finish_pausing(controller, cluster, available)
        or _begin_pausing(controller, cluster, available)
    )


def find_pause_blockers(controller: ClusterController, cluster: Cluster, instance: Instance) -> list[str]:
    """Return readable reasons why a serverless instance can't pause even when it is idle."""
    reasons = []
    if "SecondsUntilAutoPause" not in cluster.get("ServerlessV2ScalingConfiguration", {}):
        reasons.append("the cluster's minimum capacity is not 0")
    membership = global_membership(cluster)
    is_secondary = secondary_storage_server(cluster) is not None
    if membership is not None and (is_secondary or _is_in_writer_group(cluster, instance)):
        reasons.append("the cluster belongs to a global database")
    if is_replica_cluster(cluster):
        reasons.append("the cluster is a read replica")
    proxies = controller.region.store.view(PROXY).values()
    if any(proxy["_lab"]["target"] == cluster["DbClusterResourceId"] for proxy in proxies):
        reasons.append("the cluster is the target of a proxy")
    if instance["_lab"].get("awake_until", 0.0) > time.time():
        reasons.append("an administrative change resumed it less than 20 minutes ago")
    if _is_in_writer_group(cluster, instance):
        if instance["_lab"].get("parameters", {}).get("wal_level") == "logical":
            reasons.append("logical replication is on")
        writer = controller.writer(cluster)
        if writer is not None and not is_serverless(writer):
            reasons.append("its promotion tier ties it to a writer that is not serverless")
        reasons += [
            f"reader {item['DBInstanceIdentifier']} is awake"
            for item in controller.instances(cluster)
            if not (is_serverless(item) and _is_in_writer_group(cluster, item))
            and pause_state(item) != PAUSED
        ]
    return reasons


def resume_for_admin_action(region: RegionState, cluster: Cluster) -> None:
    """Resume a cluster's paused instances, and keep them awake for 20 lab minutes.

    Call this in the action's transaction, before reading the instances.
    """
    until = time.time() + region.clock.to_real_seconds(AWAKE_AFTER_ACTION_LAB_SECONDS)
    with region.store.transaction():
        for item in load_cluster_instances(region, cluster):
            if is_paused(item):
                item["_lab"]["awake_until"] = until
                _mark_resuming(region, item)
                put_instance(region, item)


def _finish_resuming(controller: ClusterController, available: list[Instance]) -> bool:
    for item in available:
        resource_id = item["DbiResourceId"]
        running = controller.plane.is_running(resource_id)
        if pause_state(item) == PAUSED and running:
            # A failover needed this instance, and has started it.
            _resume(controller, [item])
            return True
        if pause_state(item) != RESUMING or not running or resource_id not in controller.serving_servers():
            continue
        pause = item["_lab"]["pause"]
        if time.time() >= pause["asked"] + controller.region.clock.to_real_seconds(pause["seconds"]):
            controller.idle_times.reset(resource_id)
            _update_and_emit(controller, item, "RDS-EVENT-0374", _mark_awake)
            return True
    return False


def _resume_requested(controller: ClusterController, cluster: Cluster, available: list[Instance]) -> bool:
    paused_instances = controller.region.paused_instances
    # This includes instances that are still pausing, since a client is waiting.
    requested = [
        item
        for item in available
        if is_paused(item) and paused_instances.is_resume_requested(item["DBInstanceIdentifier"])
    ]
    if not requested:
        return False
    paused = filter(is_paused, available)
    _resume(controller, [item for item in paused if item in requested or _is_in_writer_group(cluster, item)])
    return True


def _resume(controller: ClusterController, instances: Iterable[Instance]) -> None:
    """Start resuming these instances, and wake the controller when the resume delay has passed."""
    region = controller.region
    for item in instances:
        if pause_state(item) == PAUSING and controller.plane.is_running(item["DbiResourceId"]):
            _update_and_emit(controller, item, "RDS-EVENT-0371", _mark_awake)
        else:
            controller.update_instance(item, partial(_mark_resuming, region))
    seconds = max((item["_lab"].get("pause", {}).get("seconds", 0.0) for item in instances), default=0.0)
    timer = threading.Timer(region.clock.to_real_seconds(seconds or resume_seconds(0.0)), controller.wake)
    timer.daemon = True
    timer.start()


def _mark_resuming(region: RegionState, instance: Instance) -> None:
    pause = instance["_lab"].get("pause")
    now = time.time()
    if pause is None or pause["state"] == RESUMING:
        return
    paused_lab_seconds = (now - pause["at"]) * region.clock.scale
    instance["_lab"]["pause"] = {
        **pause,
        "state": RESUMING,
        "asked": now,
        "seconds": resume_seconds(paused_lab_seconds),
    }
    emit_rds_event(region, "RDS-EVENT-0373", instance["DBInstanceIdentifier"])


def _finish_pausing(controller: ClusterController, cluster: Cluster, available: list[Instance]) -> bool:
    pausing = [item for item in available if pause_state(item) == PAUSING]
    if not pausing:
        return False
    controller.background.wait_for_all()
    if any(controller.idle_times.has_activity_since(item, _pause_decision_time(item)) for item in pausing):
        _resume(controller, pausing)
        return True
    for item in sorted(pausing, key=lambda item: not is_reader(cluster, item)):
        controller.stop_server(item["DbiResourceId"])
        if not is_reader(cluster, item):
            controller.plane.nodes.stop()
        _update_and_emit(controller, item, "RDS-EVENT-0372", _mark_paused)
    return True


def _mark_paused(instance: Instance) -> bool:
    """Mark an instance as paused. Return False if an administrative action has resumed it meanwhile."""
    pause = instance["_lab"]["pause"]
    if pause["state"] != PAUSING:
        return False
    pause.update(state=PAUSED, at=time.time())
    return True


def _begin_pausing(controller: ClusterController, cluster: Cluster, available: list[Instance]) -> bool:
    serverless = filter(is_serverless, controller.instances(cluster))
    group = [item for item in serverless if _is_in_writer_group(cluster, item)]
    others = [[item] for item in available if not _is_in_writer_group(cluster, item)]
    for instances in (*others, group):
        if instances and all(_can_pause(controller, cluster, item) for item in instances):
            now = monotonic()
            for item in instances:
                _update_and_emit(controller, item, "RDS-EVENT-0370", partial(_mark_pausing, decided_at=now))
            return True
    return False


def _mark_pausing(instance: Document, decided_at: float) -> bool:
    instance["_lab"]["pause"] = {"state": PAUSING, "at": time.time(), "decided": decided_at}
    return True


def _mark_awake(instance: Instance) -> bool:
    return instance["_lab"].pop("pause", None) is not None


def _pause_decision_time(instance: Instance) -> float:
    """Return the monotonic time at which the pause was decided, capped at now because a reboot resets that clock."""
    return float(min(instance["_lab"]["pause"]["decided"], monotonic()))


def _can_pause(controller: ClusterController, cluster: Cluster, instance: Instance) -> bool:
    resource_id = instance["DbiResourceId"]
    if instance["DBInstanceStatus"] != "available" or pause_state(instance) is not None:
        return False
    if resource_id not in controller.serving_servers():
        return False
    if not controller.plane.is_running(resource_id) or controller.background.is_running(resource_id):
        return False
    seconds = cluster.get("ServerlessV2ScalingConfiguration", {}).get("SecondsUntilAutoPause")
    return (
        seconds is not None
        and controller.idle_times.idle_lab_seconds(instance) >= seconds
        and not find_pause_blockers(controller, cluster, instance)
    )


def _is_in_writer_group(cluster: Cluster, instance: Instance) -> bool:
    """Return whether an instance pauses and resumes together with the writer."""
    return not is_reader(cluster, instance) or instance["PromotionTier"] in TIERS_SCALED_WITH_WRITER


def _update_and_emit(
    controller: ClusterController, instance: Instance, event: str, change: Callable[[Instance], bool]
) -> None:
    """Apply `change` to an instance's document, and emit the event if it returns True."""
    region = controller.region
    identifier = instance["DBInstanceIdentifier"]
    results = []
    with region.store.transaction():
        region.update_document(INSTANCE, identifier, lambda document: results.append(change(document)))
        if any(results):
            emit_rds_event(region, event, identifier)
