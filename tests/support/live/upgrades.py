"""Starts engine version upgrades of clusters in a `LocalRegion`."""

from typing import Any

from aurora_lab.emulator.runtime.versions import OFFERED_VERSIONS
from support.live.region import TIMEOUT_SECONDS, LocalRegion

NEWEST_VERSION = OFFERED_VERSIONS[-1]
UPGRADE_SECONDS = 3 * TIMEOUT_SECONDS


def start_upgrade(region: LocalRegion, cluster: str, version: str, **params: Any) -> dict[str, Any]:
    modified: dict[str, Any] = region.rds.modify_db_cluster(
        DBClusterIdentifier=cluster, EngineVersion=version, ApplyImmediately=True, **params
    )["DBCluster"]
    return modified
