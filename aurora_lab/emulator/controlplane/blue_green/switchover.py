"""A switchover: the green cluster takes the blue one's place and names (FACTS 16.14, 16.15).

    step      what is done                                                                     cancelable
    guards    check that the green cluster is close behind, and that only replicated data changed    yes
    fence     the names of both lead nowhere, all sessions end, and no new ones begin                yes
    catch up  the green cluster confirms all log that the blue one has written                       yes
    synced    sequences are carried over, and replication ends                                       no
    renamed   in one transaction: the blue cluster is NAME-old1, the green one NAME                  no

Each step can be repeated: a killed region continues where it was. The fenced blue cluster's log has every
acknowledged commit, and the green cluster has all of it before any client writes there.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping
from itertools import count

from aurora_lab.emulator.controlplane.blue_green.documents import cluster_of, clusters_of, id_of, names_of
from aurora_lab.emulator.controlplane.blue_green.provisioning import copy_of, copy_tags, note, writer_of
from aurora_lab.emulator.controlplane.clusters.actions import rename
from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.clusters.instance_actions import apply_pending
from aurora_lab.emulator.controlplane.clusters.worker import worker_of
from aurora_lab.emulator.controlplane.proxies.documents import put_proxy
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CUSTOM_ENDPOINT,
    INSTANCE,
    PROXY,
    Cluster,
    endpoints_of,
)
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane import logical_replication
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.dns import Record
from aurora_lab.emulator.runtime.timeouts import wait_until

NEAR_BYTES = 64 << 20
"""The bytes of log that a green cluster may lack when a switchover begins."""
LONG_WRITE_LAB_SECONDS = 60.0
"""The lab seconds for which a transaction may have been writing at that moment."""
GRACE_SECONDS = 60.0
"""How long after its timeout a switchover still waits for a blue cluster that is no longer needed."""
QUIET_SECONDS = 5.0
"""How long ended sessions may take to disappear."""

log = logging.getLogger(__name__)


class CanceledError(Exception):
    """The switchover was canceled, and both clusters are as they were. The message says why."""


def switch_over(region: RegionState, deployment: Deployment) -> None:
    blue, green = clusters_of(region, deployment)
    if blue is None or green is None:
        raise CanceledError("one of its clusters was deleted")
    record = deployment["_lab"]["switchover"]
    deadline = record["since"] + region.clock.real(record["seconds"])
    if not record.get("synced"):
        _synchronize(region, deployment, blue, green, deadline)
    copy = copy_of(region, deployment, blue, green)
    try:
        copy.unsubscribe()
        copy.unpublish()
        logical_replication.set_read_only(*writer_of(region, blue), True)
        logical_replication.set_connection_limits(*writer_of(region, blue), record["limits"])
    except ClusterError:
        # The green cluster has all data, and clients wait for it: don't wait long for a dead blue cluster.
        if time.time() < deadline + GRACE_SECONDS:
            raise
        log.exception("%s is switched over, and its blue cluster stays as it was", id_of(deployment))
    logical_replication.set_read_only(*writer_of(region, green), False)
    names = names_of(region, deployment)
    with region.store.transaction():
        old = _trade_names(region, deployment, blue, green)
        region.update(BLUE_GREEN, id_of(deployment), _completed)
    for cluster in (blue, green):
        _tell_instances(region, cluster["DbClusterResourceId"])
    notify(region, "RDS-EVENT-0260", id_of(deployment), old=old, **names)
    notify(region, "RDS-EVENT-0248", id_of(deployment))


def _synchronize(
    region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster, deadline: float
) -> None:
    """Wait until the green cluster has all data, or undo the fence. Raises CanceledError."""
    record = deployment["_lab"]["switchover"]
    if not record.get("limits"):
        try:
            _check(region, deployment, blue, green)
            record["limits"] = logical_replication.get_connection_limits(*writer_of(region, blue))
        except ClusterError as error:
            raise CanceledError(str(error)) from error
        note(region, deployment, switchover=record)
    try:
        _catch_up(region, deployment, blue, green, deadline)
        notify(region, "RDS-EVENT-0311", id_of(deployment), **names_of(region, deployment))
        copy_of(region, deployment, blue, green).copy_sequences()
    except (CanceledError, ClusterError) as error:
        logical_replication.set_connection_limits(*writer_of(region, blue), record["limits"])
        raise CanceledError(str(error)) from error
    notify(region, "RDS-EVENT-0312", id_of(deployment), **names_of(region, deployment))
    record["synced"] = True
    note(region, deployment, switchover=record)


def broken(now: Mapping[str, Mapping[str, str]], marks: Mapping[str, Mapping[str, str]]) -> str:
    """The change in the blue cluster between two fingerprints that breaks replication; empty if none does."""
    if now["schema"] != marks["schema"]:
        return "something that is not replicated has changed in the blue cluster, as DDL or a large object"
    if now["views"] != marks["views"]:
        return "a materialized view was refreshed in the blue cluster"
    return ""


def fenced(
    region: RegionState, deployment: Deployment, records: Mapping[str, Record]
) -> Mapping[str, Record]:
    """The host names while a switchover is under way: those of both clusters lead nowhere."""
    if not deployment["_lab"].get("switchover", {}).get("limits"):
        return records
    names = set()
    for cluster in clusters_of(region, deployment):
        if cluster is None:
            continue
        names |= {cluster["Endpoint"], cluster["ReaderEndpoint"]}
        names |= {item["Endpoint"]["Address"] for item in members(region, cluster)}
        custom = endpoints_of(region.store, cluster["DBClusterIdentifier"])
        names |= {item["Endpoint"] for item in custom}
    why = "a blue/green deployment is switching over: it takes a moment"
    return {
        name: Record(name, (), why, record.port) if name in names else record
        for name, record in records.items()
    }


def _check(region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster) -> None:
    for cluster in (blue, green):
        states = {cluster["Status"], *(item["DBInstanceStatus"] for item in members(region, cluster))}
        if states != {"available"}:
            raise CanceledError(f"{cluster['DBClusterIdentifier']} and its instances are not all available")
    copy = copy_of(region, deployment, blue, green)
    behind = copy.lag_bytes()
    if behind is None:
        raise CanceledError(copy.failure_reason() or "the green cluster does not follow the blue one")
    if behind > NEAR_BYTES:
        raise CanceledError(f"the green cluster is {behind >> 20} MB behind: wait until it has caught up")
    if why := broken(copy.unreplicated_fingerprints(), deployment["_lab"]["marks"]):
        raise CanceledError(why)
    longest = logical_replication.oldest_write_transaction_age(*writer_of(region, blue)) * region.clock.scale
    if longest > LONG_WRITE_LAB_SECONDS:
        raise CanceledError("a transaction has been writing to the blue cluster for more than a minute")


def _catch_up(
    region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster, deadline: float
) -> None:
    """Stop all writes, and wait for the green cluster. Raises CanceledError, ClusterError."""
    region.publish_changes()  # Now the names lead nowhere. The limits keep out clients that know the ports.
    source = writer_of(region, blue)
    limits = deployment["_lab"]["switchover"]["limits"]
    logical_replication.set_connection_limits(*source, dict.fromkeys(limits, 0))
    for cluster in (blue, green):
        servers, writer = writer_of(region, cluster)
        if not wait_until(
            lambda: not logical_replication.terminate_client_sessions(servers, writer), QUIET_SECONDS, 0.02
        ):  # noqa: B023
            raise CanceledError(f"sessions of {cluster['DBClusterIdentifier']} could not be ended")
    end, copy = logical_replication.current_wal_lsn(*source), copy_of(region, deployment, blue, green)

    def caught_up() -> bool:
        behind = copy.lag_bytes(end)
        return behind is not None and behind <= 0

    if not wait_until(caught_up, max(0.0, deadline - time.time()), 0.02):
        why = copy.failure_reason()
        raise CanceledError(
            f"the green cluster did not catch up within the switchover timeout{': ' * bool(why)}{why}"
        )


def _trade_names(region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster) -> str:
    """Give the green cluster and its instances the blue ones' names. Returns the blue cluster's new name."""
    name, store = blue["DBClusterIdentifier"], region.store
    old = next(f"old{number}" for number in count(1) if store.get(CLUSTER, f"{name}-old{number}") is None)
    endpoints = endpoints_of(store, name)
    resource = {item["DbiResourceId"]: item for item in (*members(region, blue), *members(region, green))}
    rename(region, blue, f"{name}-{old}")
    rename(region, green, name)
    copy_tags(region, blue["DBClusterArn"], green["DBClusterArn"])
    for before, after in deployment["_lab"]["pairs"].items():
        if before in resource and after in resource:
            called = resource[before]["DBInstanceIdentifier"]
            _rename_instance(region, called, f"{called}-{old}")
            _rename_instance(region, resource[after]["DBInstanceIdentifier"], called)
            copy_tags(region, region.arn("db", f"{called}-{old}"), region.arn("db", called))
    for endpoint in endpoints:  # They stay with the name, which is the green cluster's now.
        store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)
    for proxy in store.all(PROXY):
        if proxy["_lab"].get("target") == blue["DbClusterResourceId"]:
            proxy["_lab"]["target"] = green["DbClusterResourceId"]
            put_proxy(region, proxy)
    return f"{name}-{old}"


def _rename_instance(region: RegionState, name: str, new: str) -> None:
    instance = region.store.get(INSTANCE, name)
    assert instance is not None, "it was there a moment ago"
    instance["PendingModifiedValues"] = {"DBInstanceIdentifier": new}
    apply_pending(region, instance)


def _tell_instances(region: RegionState, resource: str) -> None:
    """Update the names that servers have of themselves (`aurora_db_instance_identifier()`) and others."""
    cluster = cluster_of(region, resource)
    if cluster is None:
        return
    worker = worker_of(region, cluster)
    for instance in worker.instances(cluster):
        worker.plane.apply_parameters(worker.spec(cluster, instance))
    worker.publish(cluster)


def _completed(item: Deployment) -> None:
    item["Status"] = "SWITCHOVER_COMPLETED"
    item.pop("StatusDetails", None)
    item["_lab"].pop("switchover", None)
