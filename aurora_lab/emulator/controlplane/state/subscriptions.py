"""What a cluster's server needs to follow another cluster by logical replication, database by database."""

from __future__ import annotations

from collections.abc import Mapping

from aurora_lab.emulator.controlplane.resources.documents import Cluster

MOST = 30
"""Databases at most: readers and storage nodes use some of a server's 40 replication slots and senders."""
SPARE = 4
"""Replication workers that others may need besides these."""


def with_workers(cluster: Cluster, parameters: Mapping[str, str]) -> Mapping[str, str]:
    """An instance's parameters, with a worker and an origin for each subscription (default: four)."""
    if not (count := cluster["_lab"].get("subscriptions")):
        return parameters
    needed = {
        "max_logical_replication_workers": count + SPARE,
        "max_active_replication_origins": count + SPARE,
        "max_worker_processes": count + 2 * SPARE,
    }
    has = {name: int(value) for name in needed if (value := parameters.get(name, "")).isdigit()}
    return {**parameters, **{name: str(max(value, has.get(name, 0))) for name, value in needed.items()}}
