"""Determines the engine and version that run a cluster, a replication group or a DSQL cluster."""

from functools import partial

from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.registry import ENGINES, get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    RDS_POSTGRES,
    Cluster,
    Instance,
    find_cluster,
)
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.region_state import RegionState


def engine_and_version(region: RegionState, resource_id: str) -> tuple[Engine, str]:
    """Return the engine of a resource's servers, and the version in its document.

    A DSQL cluster has no version and a deleted resource has no document, so both get the default version.
    """
    if (cluster := find_cluster(region.store, resource_id)) is not None:
        return get_engine(cluster), cluster["EngineVersion"]
    for instance in region.store.view(INSTANCE).values():
        if instance["_lab"].get("plane") == resource_id:
            return get_engine(instance), instance["EngineVersion"]
    name = AURORA_POSTGRESQL if resource_id.lower().startswith("cluster-") else RDS_POSTGRES
    return ENGINES[name], region.engines.default.version


def record_minor_upgrades(region: RegionState) -> None:
    """Set each cluster's and instance's EngineVersion to the minor version that will run it.

    An update of the lab may bring a newer minor version. As on AWS, it reads the same data files. A database that
    asked for an older minor version keeps that number.
    """
    clusters = region.store.view(CLUSTER)
    for cluster in clusters.values():
        for upgrade in (cluster["_lab"].get("upgrade"), cluster["_lab"].get("upgrade_later")):
            if upgrade:
                _select_substitute(region, get_engine(cluster), upgrade["to"])
        if _restore_substitute(region, cluster):
            continue
        old_version = cluster["EngineVersion"]
        new_version = get_engine(cluster).effective_version(region.engines, old_version)
        if new_version != old_version:
            name = cluster["DBClusterIdentifier"]
            region.update_document(CLUSTER, name, partial(_set_engine_version, version=new_version))
            emit_rds_event(region, "RDS-EVENT-0290", name, old=old_version, new=new_version)
    for instance in region.store.view(INSTANCE).values():
        if _restore_substitute(region, clusters.get(instance.get("DBClusterIdentifier", ""), instance)):
            continue
        new_version = get_engine(instance).effective_version(region.engines, instance["EngineVersion"])
        if new_version != instance["EngineVersion"]:
            region.update_document(
                INSTANCE, instance["DBInstanceIdentifier"], partial(_set_engine_version, version=new_version)
            )


def copied_version(region: RegionState, engine: Engine, source_version: str) -> str:
    """Return the version of a restored or cloned database. An older minor version keeps its number."""
    if _select_substitute(region, engine, source_version):
        return source_version
    return engine.effective_version(region.engines, source_version)


def record_substitute(region: RegionState, document: Cluster | Instance) -> None:
    """Mark a cluster or RDS instance whose new version runs on a later one, and say so in an event.

    Call this in the transaction that stores the document.
    """
    engine = get_engine(document)
    version = document["EngineVersion"]
    substitute = engine.substitute_version(region.engines, version)
    if substitute is None:
        document["_lab"].pop("has_substitute", None)
        return
    document["_lab"]["has_substitute"] = True
    source_type, name = (
        ("db-cluster", document["DBClusterIdentifier"])
        if engine.is_aurora
        else ("db-instance", str(document.get("DBInstanceIdentifier")))
    )
    message = (
        f"This local region runs version {version} on the servers of {substitute}. The API reports {version}, "
        f"but the database behaves like {substitute}."
    )
    region.add_event(source_type, name, ["notification"], message)


def _restore_substitute(region: RegionState, document: Cluster | Instance) -> bool:
    """Select the substitute of a document that `record_substitute` has marked. Return whether it has one."""
    return bool(document["_lab"].get("has_substitute")) and _select_substitute(
        region, get_engine(document), document["EngineVersion"]
    )


def _select_substitute(region: RegionState, engine: Engine, version: str) -> bool:
    """Run an older minor version on the servers of its substitute. Return False if it has none."""
    if substitute := engine.substitute_version(region.engines, version):
        region.engines.set_substitute(version, substitute)
    return bool(substitute)


def _set_engine_version(document: Cluster | Instance, version: str) -> None:
    document["EngineVersion"] = version
