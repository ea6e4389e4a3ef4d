"""How far Aurora's readers are behind their writer: one setting of the lab for all clusters of the region.

On Aurora the lag is that of a reader's page cache, usually much less than 100 ms, typically 20 ms or less
(FACTS 1.15). Here a reader is a server of its own, only some milliseconds behind. To make the lag visible,
and long where a lesson needs it, readers show a commit only after a set time, in real milliseconds: the lab
clock does not change it. RDS read replicas have no such setting.
"""

from __future__ import annotations

import logging
from contextlib import suppress

from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, REGION
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.types import ClusterError

log = logging.getLogger(__name__)

DEFAULT_MS = 20
MOST_MS = 60_000


class ReplicaLagError(Exception):
    """An invalid lag; the message says which values are valid."""


def replica_lag(region: RegionState) -> int:
    """The time in milliseconds after which a reader shows a commit."""
    return int((region.store.get(REGION, "replica-lag") or {}).get("milliseconds", DEFAULT_MS))


def set_replica_lag(region: RegionState, milliseconds: object) -> int:
    """Set the lag, for all running readers and all later starts. Raises ReplicaLagError."""
    if type(milliseconds) is not int or not 0 <= milliseconds <= MOST_MS:
        raise ReplicaLagError(
            f"The lag of the readers is a whole number of milliseconds from 0 to {MOST_MS}."
        )
    region.store.put(REGION, "replica-lag", {"milliseconds": milliseconds})
    for cluster in region.store.all(CLUSTER):
        # A server that does not answer now gets it when it is next told to follow its writer.
        with suppress(ClusterError):
            region.plane_of(cluster).set_replica_lag(milliseconds)
    return milliseconds
