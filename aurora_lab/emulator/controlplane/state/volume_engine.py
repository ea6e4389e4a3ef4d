"""Which engine and version run the servers of a cluster, of an RDS family or of a DSQL cluster."""

from __future__ import annotations

from functools import partial

from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.known import ENGINES, engine_of
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    POSTGRES,
    Cluster,
    Instance,
    find_cluster,
)
from aurora_lab.emulator.controlplane.state.common import ENGINE
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.region_state import RegionState


def engine_behind(region: RegionState, resource_id: str) -> tuple[Engine, str]:
    """The engine of a resource's servers, and the version in its document.

    DSQL's clusters have no version, and what has just been deleted has no document: they get the default one.
    """
    if (cluster := find_cluster(region.store, resource_id)) is not None:
        return engine_of(cluster), cluster["EngineVersion"]
    for instance in region.store.view(INSTANCE).values():
        if instance["_lab"].get("plane") == resource_id:
            return engine_of(instance), instance["EngineVersion"]
    name = ENGINE if resource_id.lower().startswith("cluster-") else POSTGRES
    return ENGINES[name], region.engines.default.version


def note_patches(region: RegionState) -> None:
    """Record the minor version that clusters and instances have from now on.

    An update of the lab may bring a later one, which reads the same files, as on AWS.
    """
    for cluster in region.store.view(CLUSTER).values():
        before = cluster["EngineVersion"]
        now = engine_of(cluster).present(region.engines, before)
        if now != before:
            name = cluster["DBClusterIdentifier"]
            region.update(CLUSTER, name, partial(_patch, version=now))
            notify(region, "RDS-EVENT-0290", name, old=before, new=now)
    for instance in region.store.view(INSTANCE).values():
        now = engine_of(instance).present(region.engines, instance["EngineVersion"])
        if now != instance["EngineVersion"]:
            region.update(INSTANCE, instance["DBInstanceIdentifier"], partial(_patch, version=now))


def _patch(item: Cluster | Instance, version: str) -> None:
    item["EngineVersion"] = version
