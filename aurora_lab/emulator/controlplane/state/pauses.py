"""How a serverless instance's document records its pause.

`_lab.pause` exists from the moment at which a pause begins until the instance has resumed:

    state      `pausing`, `paused` or `resuming`
    at         when it was paused
    asked      when it was asked to resume
    seconds    how long resuming takes, in seconds of the lab clock (FACTS 5.15)

Times are in seconds since the epoch. The instance's status is `available` all the while (FACTS 5.16).
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Mapping
from time import monotonic

from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Instance
from aurora_lab.emulator.controlplane.store import Store

PAUSING, PAUSED, RESUMING = "pausing", "paused", "resuming"


def pause_state(instance: Instance) -> str | None:
    """`pausing`, `paused`, `resuming`, or None for an instance that is awake."""
    pause = instance["_lab"].get("pause")
    return str(pause["state"]) if pause else None


def asleep(instance: Instance) -> bool:
    """Whether an instance is paused or just being paused: its server must not be started then."""
    return pause_state(instance) in (PAUSING, PAUSED)


class Sleepers:
    """The instances that a connection has to wait for. Safe to share between threads.

    The router's thread uses this, so nothing here waits.
    """

    def __init__(self, wake: Callable[[str], None]) -> None:
        """`wake` is called with the resource id of a cluster when a client wants one of its instances."""
        self._wake = wake
        self._asleep: Mapping[str, str] = {}
        self._lock = threading.Lock()
        self._asked: set[str] = set()
        self._touched: dict[str, float] = {}
        self._quiet: dict[str, str] = {}

    def replace(self, asleep: Mapping[str, str]) -> None:
        """Set the sleeping instances: by the identifier of each, the resource id of its cluster."""
        with self._lock:
            self._asleep = dict(asleep)
            self._asked &= set(asleep)

    def ready(self, instance: str) -> bool:
        """Whether a client can connect to an instance now. If not, the instance is woken."""
        with self._lock:
            self._touched[instance] = monotonic()
            cluster, to_wake = self._asleep.get(instance), self._quiet.pop(instance, None)
            if cluster is not None and instance not in self._asked:
                self._asked.add(instance)
                to_wake = cluster
        if to_wake is not None:
            self._wake(to_wake)
        return cluster is None

    def wake_for(self, instances: Collection[str], cluster: str, since: float) -> bool:
        """Wake a quiet cluster for the next client of these instances. False if one has come `since`."""
        with self._lock:
            self._quiet |= dict.fromkeys(instances, cluster)
            return all(self._touched.get(instance, 0.0) < since for instance in instances)

    def asked(self, instance: str) -> bool:
        """Whether a client waits, or has waited, for a sleeping instance."""
        with self._lock:
            return instance in self._asked

    def touched(self, instance: str) -> float:
        """When a client last wanted to connect to an instance, on the monotonic clock; 0 for never."""
        with self._lock:
            return self._touched.get(instance, 0.0)


def sleepers(store: Store) -> dict[str, str]:
    """The instances that a connection has to wait for, each with the resource id of its cluster."""
    found = [item for item in store.view(INSTANCE).values() if pause_state(item) is not None]
    if not found:
        return {}
    clusters = {name: cluster["DbClusterResourceId"] for name, cluster in store.view(CLUSTER).items()}
    return {
        item["DBInstanceIdentifier"]: clusters[item["DBClusterIdentifier"]]
        for item in found
        if item["DBClusterIdentifier"] in clusters
    }
