"""Upgrades of clusters, with a client that writes meanwhile."""

from __future__ import annotations

from typing import Any

from aurora_lab.emulator.runtime.versions import OFFERED_VERSIONS
from support.local_region import DEADLINE, LocalRegion

NEWEST = OFFERED_VERSIONS[-1]
UPGRADE_SECONDS = 3 * DEADLINE


def upgrade(region: LocalRegion, cluster: str, version: str, **asked: Any) -> dict[str, Any]:
    found: dict[str, Any] = region.rds.modify_db_cluster(
        DBClusterIdentifier=cluster, EngineVersion=version, ApplyImmediately=True, **asked
    )["DBCluster"]
    return found
