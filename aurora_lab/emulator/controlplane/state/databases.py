"""Answers questions about the documents of clusters and instances."""

from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_instance,
    is_rds_instance,
    resource_status,
)
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE, KEY_INACCESSIBLE_RECOVERABLE
from aurora_lab.emulator.controlplane.store import Kind, Store

START_ADVICE = {
    "stopping": "Once it has stopped, start it with `{command}`",
    "stopped": "Start it with `{command}`",
    KEY_INACCESSIBLE_RECOVERABLE: "Enable its KMS key, then start it with `{command}`",
    KEY_INACCESSIBLE: "It can't be started. Enable its KMS key, and restore a backup",
}


def resource_name(document: Cluster | Instance) -> str:
    return document["DBInstanceIdentifier"] if is_instance(document) else document["DBClusterIdentifier"]


def explain_stopped(database: Cluster | Instance) -> str:
    """Say that a cluster or an RDS instance is stopped, and how to start it. Return "" if it isn't stopped."""
    status = resource_status(database)
    if status not in START_ADVICE:
        return ""
    kind = "instance" if is_instance(database) else "cluster"
    name = resource_name(database)
    command = f"aws rds start-db-{kind} --db-{kind}-identifier {name}"
    return f"DB {kind} {name} is {status}. {START_ADVICE[status].format(command=command)}"


def controller_id(store: Store, document: Cluster | Instance) -> str | None:
    """Return the resource id of the document's cluster or replication group, or None if its cluster is gone."""
    if not is_instance(document):
        return document["DbClusterResourceId"]
    if is_rds_instance(document):
        return document["_lab"]["plane"]
    cluster = store.view(CLUSTER).get(document["DBClusterIdentifier"])
    return cluster["DbClusterResourceId"] if cluster else None


def find_writer(store: Store, cluster: Cluster) -> Instance | None:
    """Return the document of the cluster's writer. The caller must not change it."""
    return store.view(INSTANCE).get(cluster["_lab"]["writer"] or "")


def is_reader(cluster: Cluster, instance: Instance) -> bool:
    return cluster["_lab"]["writer"] != instance["DBInstanceIdentifier"]


def find_restores[D: (Cluster, Instance)](store: Store, kind: Kind[D], field: str, source: str) -> list[D]:
    """Return the clusters or instances that are being restored from `source`. The caller must not change them.

    `field` is the key under which a restore record names its source.
    """
    return [
        item for item in store.view(kind).values() if (item["_lab"].get("restore") or {}).get(field) == source
    ]
