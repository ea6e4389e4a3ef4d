"""Checks requests for an engine upgrade: the version, its parameter groups, and the time (FACTS 16.3, 16.4).

The upgrade itself is in `steps.py`.
"""

from __future__ import annotations

from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.clusters.requests import instance_parameter_group as instance_group
from aurora_lab.emulator.controlplane.clusters.requests import parameter_group as cluster_group
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.resources.documents import Cluster
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import family, major
from aurora_lab.emulator.controlplane.state.deployments import green_version
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.global_databases import global_of
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version

GROUPS = ("DBClusterParameterGroupName", "DBInstanceParameterGroupName")
"""The parameters that name the new major version's parameter groups."""


def wanted_version(region: RegionState, cluster: Cluster, asked: dict[str, Any]) -> str | None:
    """The version of a requested upgrade; None if the cluster has it already, or none was requested.

    If it is not on this machine, it is installed now, so no transaction may be open. Raises
    InvalidParameterCombination.
    """
    version, has = asked.get("EngineVersion"), cluster["EngineVersion"]
    if version in (None, has, major(has)):
        if asked.get("DBInstanceParameterGroupName"):
            raise rules.invalid_parameter_combination(
                "The db-instance-parameter-group-name can only be specified for a major engine version upgrade. "
                "Otherwise, change the parameter group of each DB instance."
            )
        return None
    engine = engine_of(cluster)
    target = engine.installed(region.engines, version)
    if parse_version(target) < parse_version(has):
        raise rules.invalid_parameter_combination(f"Cannot upgrade {engine.name} from {has} to {target}")
    return target if target != has else None  # a version may have several names


def check(region: RegionState, cluster: Cluster, target: str, asked: dict[str, Any]) -> Document:
    """The checked data of an upgrade. Raises AwsError if it isn't possible."""
    has, name = cluster["EngineVersion"], cluster["DBClusterIdentifier"]
    if global_of(region, cluster) is not None:
        raise aws_error(
            "InvalidDBClusterStateFault",
            f"DB cluster {name} is a part of a global cluster, and this local region upgrades none of these: remove it "
            "from the global cluster first.",
        )
    if not members(region, cluster):
        raise aws_error("InvalidDBClusterStateFault", f"DB cluster {name} has no DB instance to upgrade.")
    green = green_version(region, cluster)
    if green is not None and parse_version(target) > parse_version(green):
        raise aws_error(
            "InvalidDBClusterStateFault",
            f"DB cluster {name} is the blue one of a blue/green deployment, and can't have a higher engine version "
            f"than its green one, {green}.",
        )
    upgrade: Document = {"from": has, "to": target, "groups": {}}
    if major(target) == major(has):
        return upgrade
    if not asked.get("AllowMajorVersionUpgrade"):
        raise rules.invalid_parameter_combination(
            "The AllowMajorVersionUpgrade flag must be present when upgrading to a new major version."
        )
    upgrade["groups"] = {
        "cluster": _cluster_group(region, cluster, target, asked.get(GROUPS[0])),
        "instance": _instance_group(region, cluster, target, asked.get(GROUPS[1])),
    }
    return upgrade


def begin(region: RegionState, cluster: Cluster, upgrade: Document) -> None:
    """Start an upgrade now. Call it in the transaction that stores the cluster."""
    cluster["PendingModifiedValues"].pop("EngineVersion", None)
    cluster["_lab"].pop("upgrade_later", None)
    cluster["_lab"]["upgrade"] = {**upgrade, "at": region.now()}
    cluster["Status"] = "upgrading"
    notify(region, "RDS-EVENT-0177", cluster["DBClusterIdentifier"])


def plan(region: RegionState, cluster: Cluster, upgrade: Document | None, asked: dict[str, Any]) -> None:
    """Start an upgrade, or store it for the maintenance window. A request for the present version cancels a
    waiting one. Call it in the transaction that stores the cluster.
    """
    if upgrade is not None and asked.get("ApplyImmediately"):
        begin(region, cluster, upgrade)
    elif upgrade is not None:
        cluster["PendingModifiedValues"]["EngineVersion"] = upgrade["to"]
        cluster["_lab"]["upgrade_later"] = upgrade
    elif asked.get("EngineVersion") is not None:
        cluster["PendingModifiedValues"].pop("EngineVersion", None)
        cluster["_lab"].pop("upgrade_later", None)


def _cluster_group(region: RegionState, cluster: Cluster, target: str, name: str | None) -> str:
    if name is None:
        _require_default(cluster["DBClusterParameterGroup"], "DB cluster parameter group")
    return cluster_group(region, name, family(target))


def _instance_group(region: RegionState, cluster: Cluster, target: str, name: str | None) -> str:
    if name is None:
        for instance in members(region, cluster):
            _require_default(
                instance["DBParameterGroups"][0]["DBParameterGroupName"], "DB instance parameter group"
            )
    return instance_group(region, target, name)


def _require_default(name: str, what: str) -> None:
    """A custom group needs a named successor for the new version. Raises InvalidParameterCombination."""
    if not name.startswith("default."):
        raise rules.invalid_parameter_combination(
            f"The current {what} {name} is custom. You must explicitly specify a new {what}, either default or custom, "
            "for the engine version upgrade."
        )
