"""Switchover: the green cluster takes over the blue cluster's role and names (FACTS 16.14, 16.15).

    step        action                                                                     cancelable
    guardrails  check that replication lag is low, and that only replicated data changed   yes
    fence       stop resolving both clusters' endpoints, end all sessions, refuse new ones yes
    catch up    wait until the green cluster confirms all of the blue cluster's WAL        yes
    synced      copy the sequences and end replication                                     no
    renamed     in one transaction, rename blue to NAME-old1 and green to NAME             no

Every step is idempotent, so a killed region resumes the switchover. The fenced blue cluster's WAL contains every
acknowledged commit, and the green cluster has all of it before any client writes there.
"""

import logging
import time
from collections.abc import Mapping
from functools import partial
from itertools import count

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.blue_green.documents import (
    blue_and_green_clusters,
    deployment_id,
    emit_deployment_event,
    load_cluster,
    set_deployment_status,
)
from aurora_lab.emulator.controlplane.blue_green.provisioning import (
    build_logical_replication,
    copy_tags,
    update_deployment_private_fields,
    writer_server,
)
from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.clusters.instance_actions import apply_pending_values
from aurora_lab.emulator.controlplane.clusters.modification import rename_cluster
from aurora_lab.emulator.controlplane.proxies.documents import put_proxy
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CUSTOM_ENDPOINT,
    INSTANCE,
    PROXY,
    Cluster,
    find_custom_endpoints,
)
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane import logical_replication as logical_copy
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.endpoints.dns import Record

MAX_LAG_BYTES = 64 << 20
"""The maximum replication lag, in bytes of WAL, at which a switchover may begin."""
MAX_WRITE_TRANSACTION_LAB_SECONDS = 60.0
"""A switchover is canceled if, at its start, a write transaction is older than this."""
CLEANUP_GRACE_SECONDS = 60.0
"""How long past the switchover timeout to keep retrying the cleanup of an unreachable blue cluster."""
SESSION_EXIT_SECONDS = 5.0
"""The time limit for terminated sessions to exit."""

log = logging.getLogger(__name__)


class SwitchoverCanceledError(Exception):
    """The switchover was canceled and both clusters are unchanged. The message gives the reason."""


def run_switchover(region: RegionState, deployment: Deployment) -> None:
    """Run or resume the deployment's switchover. Raises SwitchoverCanceledError."""
    blue, green = blue_and_green_clusters(region, deployment)
    if blue is None or green is None:
        raise SwitchoverCanceledError("one of its clusters was deleted")
    record = deployment["_lab"]["switchover"]
    deadline = record["since"] + region.clock.to_real_seconds(record["seconds"])
    if not record.get("synced"):
        _fence_and_synchronize(region, deployment, blue, green, deadline)
    replication = build_logical_replication(region, deployment, blue, green)
    try:
        replication.unsubscribe()
        replication.unpublish()
        logical_copy.set_read_only(*writer_server(region, blue), True)
        logical_copy.set_connection_limits(*writer_server(region, blue), record["limits"])
    except ClusterError:
        # The green cluster has all data and clients are waiting, so don't wait long for a dead blue cluster.
        if time.time() < deadline + CLEANUP_GRACE_SECONDS:
            raise
        log.exception(
            "%s: cannot clean up the blue cluster; switching over anyway", deployment_id(deployment)
        )
    logical_copy.set_read_only(*writer_server(region, green), False)
    names = {"blue": blue["DBClusterIdentifier"], "green": green["DBClusterIdentifier"]}
    with region.store.transaction():
        old_name = _swap_names(region, deployment, blue, green)
        region.update_document(
            BLUE_GREEN,
            deployment_id(deployment),
            partial(set_deployment_status, status="SWITCHOVER_COMPLETED"),
        )
    for cluster in (blue, green):
        _update_server_names(region, cluster["DbClusterResourceId"])
    emit_deployment_event(region, "RDS-EVENT-0260", deployment, old=old_name, **names)
    emit_deployment_event(region, "RDS-EVENT-0248", deployment)


def _fence_and_synchronize(
    region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster, deadline: float
) -> None:
    """Fence the blue cluster and wait until the green one has all its data.

    On failure, lift the fence and raise SwitchoverCanceledError.
    """
    record = deployment["_lab"]["switchover"]
    if not record.get("limits"):
        try:
            _check_guardrails(region, deployment, blue, green)
            record["limits"] = logical_copy.get_connection_limits(*writer_server(region, blue))
        except ClusterError as error:
            raise SwitchoverCanceledError(str(error)) from error
        update_deployment_private_fields(region, deployment, switchover=record)
    try:
        _stop_writes_and_catch_up(region, deployment, blue, green, deadline)
        emit_deployment_event(region, "RDS-EVENT-0311", deployment)
        build_logical_replication(region, deployment, blue, green).copy_sequences()
    except (SwitchoverCanceledError, ClusterError) as error:
        logical_copy.set_connection_limits(*writer_server(region, blue), record["limits"])
        raise SwitchoverCanceledError(str(error)) from error
    emit_deployment_event(region, "RDS-EVENT-0312", deployment)
    record["synced"] = True
    update_deployment_private_fields(region, deployment, switchover=record)


def find_unreplicated_change(
    current: Mapping[str, Mapping[str, str]], baseline: Mapping[str, Mapping[str, str]]
) -> str:
    """Compare two fingerprints of the blue cluster. Describe a change that breaks replication, or return ""."""
    if current["schema"] != baseline["schema"]:
        return "the blue cluster has a change that is not replicated, such as DDL or a modified large object"
    if current["views"] != baseline["views"]:
        return "a materialized view was refreshed in the blue cluster"
    return ""


def fence_dns_records(
    region: RegionState, deployment: Deployment, records: Mapping[str, Record]
) -> Mapping[str, Record]:
    """Return `records` with both clusters' endpoints resolving to nothing once the fence is in place."""
    if not deployment["_lab"].get("switchover", {}).get("limits"):
        return records
    names = set()
    for cluster in blue_and_green_clusters(region, deployment):
        if cluster is None:
            continue
        names |= {cluster["Endpoint"], cluster["ReaderEndpoint"]}
        names |= {item["Endpoint"]["Address"] for item in load_cluster_instances(region, cluster)}
        custom_endpoints = find_custom_endpoints(region.store, cluster["DBClusterIdentifier"])
        names |= {item["Endpoint"] for item in custom_endpoints}
    reason = "a blue/green deployment is switching over: try again in a moment"
    return {
        name: Record(name, (), reason, record.port) if name in names else record
        for name, record in records.items()
    }


def _check_guardrails(region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster) -> None:
    for cluster in (blue, green):
        statuses = {
            cluster["Status"],
            *(item["DBInstanceStatus"] for item in load_cluster_instances(region, cluster)),
        }
        if statuses != {"available"}:
            raise SwitchoverCanceledError(
                f"{cluster['DBClusterIdentifier']} and its instances are not all available"
            )
    replication = build_logical_replication(region, deployment, blue, green)
    lag_bytes = replication.lag_bytes()
    if lag_bytes is None:
        raise SwitchoverCanceledError(
            replication.failure_reason() or "the green cluster is not replicating from the blue one"
        )
    if lag_bytes > MAX_LAG_BYTES:
        raise SwitchoverCanceledError(
            f"the green cluster is {lag_bytes >> 20} MB behind: wait until it has caught up"
        )
    if reason := find_unreplicated_change(
        replication.unreplicated_fingerprints(), deployment["_lab"]["marks"]
    ):
        raise SwitchoverCanceledError(reason)
    oldest_write_seconds = (
        logical_copy.oldest_write_transaction_age(*writer_server(region, blue)) * region.clock.scale
    )
    if oldest_write_seconds > MAX_WRITE_TRANSACTION_LAB_SECONDS:
        raise SwitchoverCanceledError(
            "a transaction has been writing to the blue cluster for more than a minute"
        )


def _stop_writes_and_catch_up(
    region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster, deadline: float
) -> None:
    """Disconnect all clients and wait for the green cluster. Raises SwitchoverCanceledError, ClusterError."""
    # Publishing stops the endpoints from resolving. The connection limits below also keep out clients that connect
    # directly to a server's port.
    region.publish_changes()
    source = writer_server(region, blue)
    limits = deployment["_lab"]["switchover"]["limits"]
    logical_copy.set_connection_limits(*source, dict.fromkeys(limits, 0))
    for cluster in (blue, green):
        servers, writer = writer_server(region, cluster)
        if not wait_until(
            lambda: not logical_copy.terminate_client_sessions(servers, writer),  # noqa: B023
            SESSION_EXIT_SECONDS,
            0.02,
        ):
            raise SwitchoverCanceledError(
                f"sessions on {cluster['DBClusterIdentifier']} could not be terminated"
            )
    final_lsn = logical_copy.current_wal_lsn(*source)
    replication = build_logical_replication(region, deployment, blue, green)

    def has_caught_up() -> bool:
        lag_bytes = replication.lag_bytes(final_lsn)
        return lag_bytes is not None and lag_bytes <= 0

    if not wait_until(has_caught_up, max(0.0, deadline - time.time()), 0.02):
        problem = "the green cluster did not catch up within the switchover timeout"
        reason = replication.failure_reason()
        raise SwitchoverCanceledError(f"{problem}: {reason}" if reason else problem)


def _swap_names(region: RegionState, deployment: Deployment, blue: Cluster, green: Cluster) -> str:
    """Give the blue names to the green cluster and its instances. Return the blue cluster's new name."""
    name = blue["DBClusterIdentifier"]
    store = region.store
    suffix = next(f"old{number}" for number in count(1) if store.get(CLUSTER, f"{name}-old{number}") is None)
    endpoints = find_custom_endpoints(store, name)
    instances = {
        item["DbiResourceId"]: item
        for item in (*load_cluster_instances(region, blue), *load_cluster_instances(region, green))
    }
    rename_cluster(region, blue, f"{name}-{suffix}")
    rename_cluster(region, green, name)
    copy_tags(region, blue["DBClusterArn"], green["DBClusterArn"])
    for blue_id, green_id in deployment["_lab"]["pairs"].items():
        if blue_id in instances and green_id in instances:
            identifier = instances[blue_id]["DBInstanceIdentifier"]
            _rename_instance(region, identifier, f"{identifier}-{suffix}")
            _rename_instance(region, instances[green_id]["DBInstanceIdentifier"], identifier)
            copy_tags(region, region.arn("db", f"{identifier}-{suffix}"), region.arn("db", identifier))
    for endpoint in endpoints:  # custom endpoints keep the cluster's name, so they now belong to green
        store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)
    for proxy in store.all(PROXY):
        if proxy["_lab"].get("target") == blue["DbClusterResourceId"]:
            proxy["_lab"]["target"] = green["DbClusterResourceId"]
            put_proxy(region, proxy)
    return f"{name}-{suffix}"


def _rename_instance(region: RegionState, name: str, new_name: str) -> None:
    instance = region.store.get(INSTANCE, name)
    assert instance is not None, "the instance was listed in this transaction"
    instance["PendingModifiedValues"] = {"DBInstanceIdentifier": new_name}
    apply_pending_values(region, instance)


def _update_server_names(region: RegionState, resource_id: str) -> None:
    """Send the new instance names to the servers, for example for `aurora_db_instance_identifier()`."""
    cluster = load_cluster(region, resource_id)
    if cluster is None:
        return
    controller = get_cluster_controller(region, cluster)
    for instance in controller.instances(cluster):
        controller.plane.apply_parameters(controller.instance_spec(cluster, instance))
    controller.publish_topology(cluster)
