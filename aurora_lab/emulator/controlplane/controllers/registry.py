"""The registry of a Region's controllers: one per cluster or replication group."""

import threading
from collections.abc import Callable, Iterator
from typing import Any

from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Instance
from aurora_lab.emulator.controlplane.state.databases import controller_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import DocumentChange, Store


class ControllerRegistry:
    """All controllers of a Region, by resource id. Thread-safe."""

    def __init__(self, create_controller: Callable[[str], Controller[Any]]) -> None:
        """`create_controller` returns an unstarted controller for a resource id."""
        self._create = create_controller
        self._controllers: dict[str, Controller[Any]] = {}
        self._lock = threading.Lock()
        """The innermost lock. Never access the state file while holding it."""
        self._stopped = False

    def all(self) -> list[Controller[Any]]:
        with self._lock:
            return list(self._controllers.values())

    def find(self, resource_id: str) -> Controller[Any] | None:
        with self._lock:
            return self._controllers.get(resource_id)

    def get_or_start(self, resource_id: str) -> Controller[Any]:
        """Return the controller of a cluster or replication group, creating and starting it if necessary."""
        if (existing := self.find(resource_id)) is not None:
            return existing
        # Create it outside the lock: this reads the state file, and an open transaction may be waiting for the lock.
        created = self._create(resource_id)
        with self._lock:
            controller = self._controllers.setdefault(resource_id, created)
            if controller is created and not self._stopped:
                controller.start()
        return controller

    def wake_all(self) -> None:
        for controller in self.all():
            controller.wake()

    def mark_all_active(self) -> None:
        """Make all controllers measure their servers, which may have been changed from outside."""
        for controller in self.all():
            controller.idle_detector.mark_active()
            controller.wake_if_sleeping()

    def remove(self, resource_id: str) -> None:
        """Drop the controller of a deleted cluster."""
        with self._lock:
            self._controllers.pop(resource_id, None)

    def stop_reconciling(self) -> None:
        """Stop all controllers from starting new steps, and wait for the running steps."""
        with self._lock:
            self._stopped = True
        for controller in self.all():
            controller.stop_reconciling()

    def pop_all(self) -> list[Controller[Any]]:
        """Remove and return all controllers."""
        with self._lock:
            controllers = list(self._controllers.values())
            self._controllers.clear()
        return controllers


def instance_controller(region: RegionState, instance: Instance) -> Controller[Any]:
    """Return the controller that manages an Aurora or RDS instance."""
    resource_id = controller_id(region.store, instance)
    if resource_id is None:
        raise KeyError(instance["DBClusterIdentifier"])
    return region.component(ControllerRegistry).get_or_start(resource_id)


def affected_resource_ids(store: Store, change: DocumentChange) -> Iterator[str]:
    """Yield the resource ids of the clusters and replication groups that a changed document belongs to."""
    kind, *states = change
    if kind in (CLUSTER, INSTANCE):
        for document in filter(None, states):
            if resource_id := controller_id(store, document):
                yield resource_id
