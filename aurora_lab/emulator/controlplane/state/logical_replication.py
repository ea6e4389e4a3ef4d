"""The limits and server parameters of a cluster that subscribes to another, with one subscription per database."""

from collections.abc import Mapping

from aurora_lab.emulator.controlplane.schema.documents import Cluster

MAX_SUBSCRIPTIONS = 30
"""The limit per cluster. Readers and storage nodes need the rest of a server's 40 replication slots and WAL senders."""
SPARE_WORKERS = 4
"""Logical replication workers that are left for other uses."""


def with_subscription_workers(cluster: Cluster, parameters: Mapping[str, str]) -> Mapping[str, str]:
    """Return `parameters` with the limits raised, so that each subscription gets a replication worker and origin.

    PostgreSQL's default allows only four logical replication workers.
    """
    if not (count := cluster["_lab"].get("subscriptions")):
        return parameters
    needed = {
        "max_logical_replication_workers": count + SPARE_WORKERS,
        "max_active_replication_origins": count + SPARE_WORKERS,
        "max_worker_processes": count + 2 * SPARE_WORKERS,
    }
    current = {name: int(value) for name in needed if (value := parameters.get(name, "")).isdigit()}
    return {**parameters, **{name: str(max(value, current.get(name, 0))) for name, value in needed.items()}}
