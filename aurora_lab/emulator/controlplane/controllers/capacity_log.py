"""Stores each serverless instance's capacity over time, as the basis of the bill.

An instance's curve is split into `Capacity` documents of a few hundred points, whose ids start with the instance's
resource id. A point is valid until the next one, and the last point until `until`. That field is updated periodically
while the instance runs, so time without a running region isn't counted. When there are too many documents, the oldest
are deleted and only their total is kept.
"""

import threading
from dataclasses import dataclass
from typing import Final

from aurora_lab.emulator.controlplane.store import Document, Kind, Store
from aurora_lab.models.serverless import CapacityPoint, acu_seconds

CAPACITY_CURVE: Final = Kind[Document]("Capacity")
MAX_POINTS_PER_DOCUMENT = 200
MAX_DOCUMENTS_PER_INSTANCE = 100
REWRITE_INTERVAL_SECONDS = 10.0
"""Real seconds after which an unchanged capacity is written again."""
MAX_GAP_SECONDS = 60.0
"""A gap between records of more real seconds than this means that the region was stopped. The gap isn't billed."""


@dataclass(frozen=True, slots=True)
class CapacityCurve:
    """The capacity of one instance over time."""

    resource: str
    instance: str
    """The instance's identifier."""
    points: tuple[CapacityPoint, ...]
    until: float
    """The end of the last point, in seconds since the epoch."""
    forgotten_acu_seconds: float = 0.0
    """The total of the deleted points, in ACUs times lab seconds."""

    def acu_seconds(self) -> float:
        """Return the total of the whole curve, in ACUs times lab seconds."""
        return acu_seconds(self.points, self.until) + self.forgotten_acu_seconds


class CapacityLog:
    """Writes the capacity curves of one cluster's instances. Thread-safe."""

    def __init__(self, store: Store, cluster: str) -> None:
        """`cluster` is the cluster's resource id."""
        self._store = store
        self._cluster = cluster
        self._lock = threading.Lock()
        self._document_ids: dict[str, list[str]] = {}
        self._newest: dict[str, Document] = {}
        self._written_until: dict[str, float] = {}
        """By instance, the `until` that was last written to the state file."""
        for document in _stored_documents(store, cluster):
            self._document_ids.setdefault(document["resource"], []).append(document["id"])
            self._newest[document["resource"]] = document
            self._written_until[document["resource"]] = document["until"]

    def last_acus(self, resource_id: str) -> float | None:
        """Return the instance's last recorded capacity, or None if it has none."""
        with self._lock:
            newest = self._newest.get(resource_id)
            return newest["points"][-1][1] if newest is not None else None

    def record(self, resource_id: str, instance: str, at: float, acus: float, scale: float) -> None:
        """Record that an instance has `acus` from time `at` on, with the lab clock running at `scale`."""
        with self._lock:
            newest = self._newest.get(resource_id)
            if newest is not None:
                at = max(at, newest["points"][-1][0])
                if at - newest["until"] > MAX_GAP_SECONDS and newest["points"][-1][1]:
                    newest["points"].append([newest["until"], 0.0, newest["points"][-1][2]])
                if newest["points"][-1][1:] == [acus, scale]:
                    newest["until"] = max(at, newest["until"])
                    if newest["until"] - self._written_until[resource_id] > REWRITE_INTERVAL_SECONDS:
                        self._write_newest(resource_id)
                    return
            if newest is None or len(newest["points"]) >= MAX_POINTS_PER_DOCUMENT:
                newest = self._start_document(resource_id, instance, at)
            newest["points"].append([at, acus, scale])
            newest.update(until=max(at, newest["until"]), instance=instance)
            self._write_newest(resource_id)

    def record_stop(self, resource_id: str, at: float) -> None:
        """Record a capacity of zero for an instance that was stopped or is no longer serverless."""
        with self._lock:
            newest = self._newest.get(resource_id)
        if newest is not None:
            self.record(resource_id, newest["instance"], at, 0.0, newest["points"][-1][2])

    def curves(self) -> list[CapacityCurve]:
        """Flush pending updates, and return the cluster's curves."""
        with self._lock:
            for resource_id, newest in self._newest.items():
                if self._store.get(CAPACITY_CURVE, newest["id"]) is not None:
                    self._write_newest(resource_id)
        return read_capacity_curves(self._store, self._cluster)

    def _start_document(self, resource_id: str, instance: str, at: float) -> Document:
        """Start a new document at time `at`, and end the previous one there."""
        document_ids = self._document_ids.setdefault(resource_id, [])
        if document_ids:
            self._newest[resource_id]["until"] = at
            self._write_newest(resource_id)
        number = int(document_ids[-1].rpartition("/")[2]) + 1 if document_ids else 0
        document_ids.append(f"{resource_id}/{number:06d}")
        document: Document = {
            "id": document_ids[-1],
            "resource": resource_id,
            "instance": instance,
            "cluster": self._cluster,
            "points": [],
            "until": at,
        }
        self._newest[resource_id] = document
        while len(document_ids) > MAX_DOCUMENTS_PER_INSTANCE:
            self._drop_oldest(document_ids.pop(0), document_ids[0])
        return document

    def _drop_oldest(self, oldest_id: str, next_id: str) -> None:
        oldest = self._store.get(CAPACITY_CURVE, oldest_id)
        next_document = self._store.get(CAPACITY_CURVE, next_id)
        if oldest is not None and next_document is not None:
            next_document["forgotten"] = _build_curve([oldest]).acu_seconds()
            with self._store.transaction():
                self._store.put(CAPACITY_CURVE, next_id, next_document)
                self._store.delete(CAPACITY_CURVE, oldest_id)

    def _write_newest(self, resource_id: str) -> None:
        newest = self._newest[resource_id]
        self._store.put(CAPACITY_CURVE, newest["id"], newest)
        self._written_until[resource_id] = newest["until"]


def read_capacity_curves(store: Store, cluster: str) -> list[CapacityCurve]:
    """Return the curves of all current and former instances of the cluster with this resource id."""
    by_instance: dict[str, list[Document]] = {}
    for document in _stored_documents(store, cluster):
        by_instance.setdefault(document["resource"], []).append(document)
    return [_build_curve(documents) for documents in by_instance.values()]


def delete_capacity_curves(store: Store, cluster: str) -> None:
    for document in _stored_documents(store, cluster):
        store.delete(CAPACITY_CURVE, document["id"])


def _stored_documents(store: Store, cluster: str) -> list[Document]:
    """Return a cluster's documents, in chronological order for each instance."""
    return [document for document in store.all(CAPACITY_CURVE) if document["cluster"] == cluster]


def _build_curve(documents: list[Document]) -> CapacityCurve:
    points = tuple(CapacityPoint(*point) for document in documents for point in document["points"])
    last = documents[-1]
    dropped_acu_seconds = documents[0].get("forgotten", 0.0)
    return CapacityCurve(last["resource"], last["instance"], points, last["until"], dropped_acu_seconds)
