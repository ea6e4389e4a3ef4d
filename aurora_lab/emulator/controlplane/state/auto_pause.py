"""Tracks paused serverless instances and the clients that wait for them.

An instance's document has `_lab.pause` from the start of a pause until the instance has resumed:

    state      `pausing`, `paused` or `resuming`
    at         when it was paused
    asked      when the resume was requested
    seconds    how long resuming takes, in lab seconds (FACTS 5.15)

Times are in seconds since the epoch. The instance's status stays `available` throughout (FACTS 5.16).
"""

import threading
from collections.abc import Callable, Collection, Mapping
from time import monotonic

from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Instance
from aurora_lab.emulator.controlplane.store import Store

PAUSING = "pausing"
PAUSED = "paused"
RESUMING = "resuming"


def pause_state(instance: Instance) -> str | None:
    """Return `pausing`, `paused` or `resuming`, or None for a running instance."""
    pause = instance["_lab"].get("pause")
    return str(pause["state"]) if pause else None


def is_paused(instance: Instance) -> bool:
    """Return whether the instance is paused or pausing, in which case its server must not be started."""
    return pause_state(instance) in (PAUSING, PAUSED)


class PausedInstances:
    """Tracks the instances that connections must wait for, and wakes their controllers. Thread-safe.

    No method blocks, because the router's thread calls them.
    """

    def __init__(self, wake_controller: Callable[[str], None]) -> None:
        """`wake_controller` is called with a cluster's resource id when a client tries to reach one of its
        instances.
        """
        self._wake = wake_controller
        self._paused: Mapping[str, str] = {}
        self._lock = threading.Lock()
        self._resume_requested: set[str] = set()
        self._last_attempt: dict[str, float] = {}
        self._idle: dict[str, str] = {}

    def set_paused(self, paused: Mapping[str, str]) -> None:
        """Replace the paused instances. `paused` maps each identifier to its cluster's resource id."""
        with self._lock:
            self._paused = dict(paused)
            self._resume_requested &= set(paused)

    def request_connection(self, instance: str) -> bool:
        """Record a connection attempt, and return whether it can proceed now. If not, request a resume."""
        with self._lock:
            self._last_attempt[instance] = monotonic()
            cluster = self._paused.get(instance)
            to_wake = self._idle.pop(instance, None)
            if cluster is not None and instance not in self._resume_requested:
                self._resume_requested.add(instance)
                to_wake = cluster
        if to_wake is not None:
            self._wake(to_wake)
        return cluster is None

    def wake_on_next_connection(self, instances: Collection[str], cluster: str, since: float) -> bool:
        """Have the next connection to any of `instances` wake their idle cluster's controller.

        Return False if a client has already tried to connect at or after `since`.
        """
        with self._lock:
            self._idle |= dict.fromkeys(instances, cluster)
            return all(self._last_attempt.get(instance, 0.0) < since for instance in instances)

    def is_resume_requested(self, instance: str) -> bool:
        """Return whether a client has tried to connect to this paused instance."""
        with self._lock:
            return instance in self._resume_requested

    def last_connection_attempt(self, instance: str) -> float:
        """Return the monotonic time of the last attempt to connect to the instance, or 0 if there was none."""
        with self._lock:
            return self._last_attempt.get(instance, 0.0)


def find_paused_instances(store: Store) -> dict[str, str]:
    """Map the identifier of each pausing, paused or resuming instance to its cluster's resource id."""
    paused = [item for item in store.view(INSTANCE).values() if pause_state(item) is not None]
    if not paused:
        return {}
    clusters = {name: cluster["DbClusterResourceId"] for name, cluster in store.view(CLUSTER).items()}
    return {
        item["DBInstanceIdentifier"]: clusters[item["DBClusterIdentifier"]]
        for item in paused
        if item["DBClusterIdentifier"] in clusters
    }
