"""Answers questions about the documents of clusters and instances."""

from __future__ import annotations

from typing import TypeVar

from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_instance,
    is_rds_instance,
)
from aurora_lab.emulator.controlplane.store import Kind, Store

D = TypeVar("D", Cluster, Instance)


def resource_name(document: Cluster | Instance) -> str:
    return document["DBInstanceIdentifier"] if is_instance(document) else document["DBClusterIdentifier"]


def controller_id(store: Store, document: Cluster | Instance) -> str | None:
    """Return the resource id of the document's cluster or replication group, or None if its cluster is gone."""
    if not is_instance(document):
        return document["DbClusterResourceId"]
    if is_rds_instance(document):
        return document["_lab"]["plane"]
    cluster = store.view(CLUSTER).get(document["DBClusterIdentifier"])
    return cluster["DbClusterResourceId"] if cluster else None


def find_writer(store: Store, cluster: Cluster) -> Instance | None:
    """Return the cluster's writer, read-only."""
    return store.view(INSTANCE).get(cluster["_lab"]["writer"] or "")


def is_reader(cluster: Cluster, instance: Instance) -> bool:
    return cluster["_lab"]["writer"] != instance["DBInstanceIdentifier"]


def find_restores(store: Store, kind: Kind[D], field: str, source: str) -> list[D]:
    """Return the clusters or instances whose unfinished restore names `source` in this field, read-only."""
    return [
        item for item in store.view(kind).values() if (item["_lab"].get("restore") or {}).get(field) == source
    ]
