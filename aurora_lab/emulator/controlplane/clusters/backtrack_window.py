"""The backtrack window of a cluster: how far its data can be rewound in place (FACTS 11.10, 12.11).

Only a cluster that was created with `BacktrackWindow` has that field. Once the window is 0, it stays 0.
"""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination, invalid_parameter_value
from aurora_lab.emulator.controlplane.clusters.backups import TIMESTAMP_RESOLUTION_SECONDS
from aurora_lab.emulator.controlplane.schema.documents import Cluster
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState

MAX_BACKTRACK_WINDOW_SECONDS: Final = 259_200


def validate_backtrack_window(seconds: int | None) -> None:
    """Raise InvalidParameterValue if the window is out of range."""
    if seconds is not None and not 0 <= seconds <= MAX_BACKTRACK_WINDOW_SECONDS:
        raise invalid_parameter_value(
            f"The specified value ({seconds}) is not a valid Backtrack Window. "
            f"Allowed values are within the range of 0 to {MAX_BACKTRACK_WINDOW_SECONDS}"
        )


def set_backtrack_window(cluster: Cluster, seconds: int | None) -> None:
    """Apply ModifyDBCluster's BacktrackWindow. Raise InvalidParameterValue or InvalidParameterCombination."""
    validate_backtrack_window(seconds)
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


def format_backtrack_fields(region: RegionState, cluster: Cluster) -> Mapping[str, Any]:
    """Return the DBCluster fields that exist while backtracking is enabled. The window runs on the lab clock.

    A backtrack replays the backup, so EarliestBacktrackTime is never before the backup's start. The field is omitted if
    there is no backup.
    """
    seconds = cluster.get("BacktrackWindow")
    if not seconds:
        return {}
    fields: Document = {"BacktrackConsumedChangeRecords": cluster.get("BacktrackConsumedChangeRecords", 0)}
    if restore_window := region.cluster_data_plane(cluster).backup.archive.restore_window():
        earliest = max(
            datetime.now(UTC).timestamp() - region.clock.to_real_seconds(seconds),
            restore_window[0] + TIMESTAMP_RESOLUTION_SECONDS,
        )
        fields["EarliestBacktrackTime"] = max(
            iso_timestamp(datetime.fromtimestamp(earliest, UTC)), cluster["ClusterCreateTime"]
        )
    return fields
