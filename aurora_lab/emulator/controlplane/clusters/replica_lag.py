"""The simulated replica lag of Aurora readers: one setting for all clusters in the region.

On Aurora, the lag is that of a reader's page cache. It is usually far below 100 ms, and typically 20 ms or less
(FACTS 1.15). Here a reader is a separate server that is only a few milliseconds behind. Readers therefore delay each
commit by a set time, which makes the lag visible and lets a lesson increase it. That time is in real milliseconds,
regardless of the lab clock. Aurora MySQL's readers and RDS read replicas have no such setting.
"""

from contextlib import suppress

from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, REGION
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.types import ClusterError

DEFAULT_REPLICA_LAG_MS = 20
MAX_REPLICA_LAG_MS = 60_000


class ReplicaLagError(Exception):
    """The requested lag is invalid. The message gives the valid range."""


def get_replica_lag_ms(region: RegionState) -> int:
    """Return the delay after which a commit becomes visible on readers."""
    return int((region.store.get(REGION, "replica-lag") or {}).get("milliseconds", DEFAULT_REPLICA_LAG_MS))


def set_replica_lag(region: RegionState, milliseconds: object) -> int:
    """Set the lag of all running and future readers. Raise ReplicaLagError if it is out of range."""
    if type(milliseconds) is not int or not 0 <= milliseconds <= MAX_REPLICA_LAG_MS:
        raise ReplicaLagError(
            f"The replica lag must be a whole number of milliseconds from 0 to {MAX_REPLICA_LAG_MS}."
        )
    region.store.put(REGION, "replica-lag", {"milliseconds": milliseconds})
    for cluster in region.store.all(CLUSTER):
        # A server that doesn't respond now gets the setting when it is next repointed to its writer.
        with suppress(ClusterError):
            region.cluster_data_plane(cluster).set_replica_lag(milliseconds)
    return milliseconds
