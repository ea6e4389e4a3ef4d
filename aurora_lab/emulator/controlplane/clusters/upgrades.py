"""Validates and schedules engine upgrades of Aurora clusters (FACTS 16.3, 16.4).

`upgrade_steps.py` carries them out.
"""

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.clusters.validation import (
    resolve_cluster_parameter_group,
    resolve_instance_parameter_group,
)
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.parameters.groups import is_default_group
from aurora_lab.emulator.controlplane.schema.documents import Cluster
from aurora_lab.emulator.controlplane.state.common import major_version
from aurora_lab.emulator.controlplane.state.deployments import green_engine_version
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import cluster_state_error, require_not_replica
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version

PARAMETER_GROUP_PARAMS = ("DBClusterParameterGroupName", "DBInstanceParameterGroupName")
"""The request parameters that name the parameter groups for a new major version."""


def resolve_target_version(region: RegionState, cluster: Cluster, params: Document) -> str | None:
    """Return the version to upgrade to, or None if none was requested or the cluster already has it.

    This installs the version if necessary, so don't call it in a transaction. Raise InvalidParameterCombination.
    """
    version = params.get("EngineVersion")
    current = cluster["EngineVersion"]
    is_minor = major_version(version or current) == major_version(current)
    if is_minor and params.get("DBInstanceParameterGroupName"):
        # Terraform matches this text, and retries without the parameter.
        raise invalid_parameter_combination(
            "The db-instance-parameter-group-name can only be specified for a major engine version upgrade. "
            "Otherwise, change the parameter group of each DB instance."
        )
    if version in (None, current, major_version(current)):
        return None
    engine = get_engine(cluster)
    target = engine.resolve_and_install(region.engines, version)
    if parse_version(target) < parse_version(current):
        raise invalid_parameter_combination(f"Cannot upgrade {engine.name} from {current} to {target}")
    return target if target != current else None  # A version may have several names.


def build_upgrade_record(
    region: RegionState, cluster: Cluster, target_version: str, params: Document
) -> Document:
    """Validate an upgrade, and return its versions and parameter groups. Raise AwsError if it isn't possible."""
    current = cluster["EngineVersion"]
    require_not_replica(cluster, "An upgrade")
    if find_global_database(region, cluster) is not None:
        raise cluster_state_error(
            cluster,
            "is part of a global cluster, which this local region cannot upgrade: remove it "
            "from the global cluster first.",
        )
    if not load_cluster_instances(region, cluster):
        raise cluster_state_error(cluster, "has no DB instance to upgrade.")
    green_version = green_engine_version(region, cluster)
    if green_version is not None and parse_version(target_version) > parse_version(green_version):
        raise cluster_state_error(
            cluster,
            f"is the blue cluster of a blue/green deployment, and can't have a higher engine version "
            f"than the green cluster, which has {green_version}.",
        )
    upgrade: Document = {"from": current, "to": target_version, "groups": {}}
    if major_version(target_version) == major_version(current):
        return upgrade
    if not params.get("AllowMajorVersionUpgrade"):
        raise invalid_parameter_combination(
            "The AllowMajorVersionUpgrade flag must be present when upgrading to a new major version."
        )
    cluster_group, instance_group = map(params.get, PARAMETER_GROUP_PARAMS)
    if cluster_group is None:
        _require_default_group(cluster["DBClusterParameterGroup"], "DB cluster parameter group")
    upgrade["groups"]["cluster"] = resolve_cluster_parameter_group(region, target_version, cluster_group)
    if instance_group is None:
        for instance in load_cluster_instances(region, cluster):
            _require_default_group(
                instance["DBParameterGroups"][0]["DBParameterGroupName"], "DB instance parameter group"
            )
    upgrade["groups"]["instance"] = resolve_instance_parameter_group(region, target_version, instance_group)
    return upgrade


def begin_cluster_upgrade(region: RegionState, cluster: Cluster, upgrade: Document) -> None:
    """Mark the cluster as `upgrading`. Call this in the transaction that stores the cluster."""
    cluster["PendingModifiedValues"].pop("EngineVersion", None)
    cluster["_lab"].pop("upgrade_later", None)
    cluster["_lab"]["upgrade"] = {**upgrade, "at": region.now()}
    cluster["Status"] = "upgrading"
    emit_rds_event(region, "RDS-EVENT-0177", cluster["DBClusterIdentifier"])


def schedule_upgrade(
    region: RegionState, cluster: Cluster, upgrade: Document | None, params: Document
) -> None:
    """Start an upgrade now, or defer it to the maintenance window.

    A request for the current version cancels a deferred upgrade. Call this in the transaction that stores the
    cluster.
    """
    if upgrade is not None and params.get("ApplyImmediately"):
        begin_cluster_upgrade(region, cluster, upgrade)
    elif upgrade is not None:
        cluster["PendingModifiedValues"]["EngineVersion"] = upgrade["to"]
        cluster["_lab"]["upgrade_later"] = upgrade
    elif params.get("EngineVersion") is not None:
        cluster["PendingModifiedValues"].pop("EngineVersion", None)
        cluster["_lab"].pop("upgrade_later", None)


def _require_default_group(name: str, group_kind: str) -> None:
    """Raise InvalidParameterCombination for a custom group, since the request must name its replacement."""
    if not is_default_group(name):
        raise invalid_parameter_combination(
            f"The current {group_kind} {name} is custom. You must explicitly specify a new {group_kind}, either "
            "default or custom, "
            "for the engine version upgrade."
        )
