"""The backtrack window of a cluster: the time to which its data can be taken back in place (FACTS 11.10, 12.11).

A cluster has `BacktrackWindow` in its document from its creation on, or never gets it. A window of 0 stays 0.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final

from aurora_lab.emulator.controlplane.resources.documents import Cluster
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import (
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState

LONGEST_SECONDS: Final = 259_200
_SHOWN_SECONDS: Final = 0.001
"""The API cuts its times off after the milliseconds."""


def check_window(seconds: int | None) -> None:
    """Raises InvalidParameterValue."""
    if seconds is not None and not 0 <= seconds <= LONGEST_SECONDS:
        raise invalid_parameter_value(
            f"The specified value ({seconds}) is not a valid Backtrack Window. "
            f"Allowed values are within the range of 0 to {LONGEST_SECONDS}"
        )


def change_window(cluster: Cluster, seconds: int | None) -> None:
    """Change the window as ModifyDBCluster asks. Raises InvalidParameterValue, InvalidParameterCombination."""
    check_window(seconds)
    if seconds and "BacktrackWindow" not in cluster:
        raise invalid_parameter_combination(
            f"Backtrack is not enabled for the DB cluster {cluster['DBClusterIdentifier']}. It can only be enabled "
            "when a cluster is created, restored or cloned."
        )
    if seconds and not cluster["BacktrackWindow"]:
        raise invalid_parameter_combination(
            f"Backtrack was turned off for the DB cluster {cluster['DBClusterIdentifier']}, and can't be enabled "
            "again. Restore a snapshot of it with a BacktrackWindow."
        )
    if seconds is not None and "BacktrackWindow" in cluster:
        cluster["BacktrackWindow"] = seconds


def shown(region: RegionState, cluster: Cluster) -> Mapping[str, Any]:
    """What the API shows next to the window while it is open. Its seconds pass on the lab's clock.

    A backtrack replays the backup, so it reaches no further back than that does, and nowhere before there is one.
    """
    seconds = cluster.get("BacktrackWindow")
    if not seconds:
        return {}
    found: dict[str, Any] = {
        "BacktrackConsumedChangeRecords": cluster.get("BacktrackConsumedChangeRecords", 0)
    }
    if kept := region.plane_of(cluster).backup.archive.restore_window():
        begin = max(datetime.now(UTC).timestamp() - region.clock.real(seconds), kept[0] + _SHOWN_SECONDS)
        found["EarliestBacktrackTime"] = max(
            timestamp(datetime.fromtimestamp(begin, UTC)), cluster["ClusterCreateTime"]
        )
    return found
