"""Serverless v2 in a cluster: the capacity of each serverless instance follows what its server really uses.

`models/serverless.py` has the rule. It runs for each second of the lab clock, on the latest measurement,
since servers are measured once in a real second. The capacity goes to the instance's curve in the state file
(CapacityLog), to CloudWatch (`ServerlessDatabaseCapacity` in ACUs, `ACUUtilization` in percent of the
maximum, FACTS 5.21: a point each lab minute, with its average, minimum and maximum), and to the server, if
the runtime can limit it: a container gets that much CPU and memory, an embedded server is not limited.
"""

from __future__ import annotations

import math
import threading
import time
from dataclasses import dataclass
from time import monotonic
from typing import TYPE_CHECKING, Final

from aurora_lab.emulator.controlplane.controllers.meters import SAMPLE_LAB_SECONDS, about_instance
from aurora_lab.emulator.controlplane.metadata.engines import (
    DEFAULT_PLATFORM_VERSION,
    instance_class,
    is_serverless,
)
from aurora_lab.emulator.controlplane.resources.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.state.metrics import Spread
from aurora_lab.emulator.controlplane.state.pauses import asleep
from aurora_lab.emulator.controlplane.state.region_state import LOST, RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, Store
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.types import Measurement
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, Server
from aurora_lab.models import serverless
from aurora_lab.models.serverless import (
    BYTES_PER_ACU,
    FOLLOWING_TIERS,
    VCPUS_PER_ACU,
    Bounds,
    Load,
    Point,
    State,
    acu_seconds,
)

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.controllers.meters import Used


LEAST_VCPUS = 0.25
"""The lowest limit of a server: with less, it could not answer the region in time under load."""
USED_UP = 0.9
"""The share of its limit from which a server counts as throttled."""


class Scaling:
    """The capacities of one cluster's serverless instances. Only `acus`, `enforced` and `curves` may be called
    from any thread; the rest is for the cluster's worker.
    """

    def __init__(self, region: RegionState, resource_id: str) -> None:
        self._region = region
        self.log = CapacityLog(region.store, resource_id)
        self._states: dict[str, State] = {}
        self._loads: dict[str, Load] = {}
        self._limits: dict[str, tuple[Server, float]] = {}
        self._spreads: dict[str, Spread] = {}
        self._at: float | None = None
        self._rest = 0.0
        self._next_sample = 0.0

    def acus(self, resource: str) -> float | None:
        """The present capacity of an instance; None if it isn't serverless."""
        state = self._states.get(resource)
        return state.acus if state is not None else None

    def enforced(self, resource: str) -> bool:
        """Whether the instance's server is limited to its capacity."""
        return resource in self._limits

    def measured(self, resource: str, found: Measurement, used: Used) -> None:
        """Record what a serverless instance's server uses."""
        if not used.seconds:
            return
        limit = _vcpus(self._limits[resource][1]) if resource in self._limits else None
        throttled = limit is not None and used.vcpus >= USED_UP * limit
        self._loads[resource] = Load(used.vcpus, found.memory, found.connections, throttled)

    def adjust(
        self, plane: ClusterPlane, cluster: Cluster, instances: list[Instance], writer: Instance | None
    ) -> None:
        """Set the capacity of each serverless instance."""
        members = {item["DbiResourceId"]: item for item in instances if is_serverless(item)}
        for gone in [name for name in self._states if name not in members]:
            self._end(gone)
        if not members:
            self._at = None
            return
        seconds = self._lab_seconds()
        # The writer first, because others follow it.
        for item in sorted(members.values(), key=lambda item: item["DbiResourceId"] != _resource(writer)):
            self._adjust(plane, cluster, item, writer, seconds)
        if monotonic() >= self._next_sample:
            self._next_sample = monotonic() + self._region.clock.real(SAMPLE_LAB_SECONDS)
            for resource, item in members.items():
                self._sample(cluster, item, self._spreads.pop(resource, None))

    def close(self) -> None:
        """Record that the servers have been stopped: from now on, nothing is used."""
        for resource in list(self._states):
            self._end(resource)

    def _lab_seconds(self) -> int:
        """The whole seconds of the lab clock since the last call."""
        now = monotonic()
        passed = (now - self._at) * self._region.clock.scale + self._rest if self._at is not None else 0.0
        self._at, self._rest = now, passed % 1.0
        return int(passed)

    def _adjust(
        self, plane: ClusterPlane, cluster: Cluster, item: Instance, writer: Instance | None, seconds: int
    ) -> None:
        resource, name, scale = item["DbiResourceId"], item["DBInstanceIdentifier"], self._region.clock.scale
        server = plane.find_server(resource)
        before = self._states.get(resource) or State(self.log.last(resource) or 0.0)
        later, changes = before, list[tuple[int, float]]()
        if asleep(item) or item["DBInstanceStatus"] in LOST | {"creating", "stopped"}:
            self._loads.pop(resource, None)
            later, changes = State(0.0), [(seconds, 0.0)]
        elif server is not None:
            allowed = self._bounds(cluster, item, writer)
            if before.acus == 0:  # It starts, or starts again.
                later, changes = State(allowed.floor), [(seconds, allowed.floor)]
            else:
                need = serverless.needed(self._loads.get(resource, Load()), before.acus)
                later, changes = serverless.run(before, need, allowed, seconds)
            self._limit(resource, server, later.acus)
        now = time.time()
        for second, acus in changes:
            self.log.note(resource, name, now - (seconds - second) / scale, acus, scale)
        self.log.note(resource, name, now, later.acus, scale)
        self._states[resource] = later
        self._spreads.setdefault(resource, Spread()).add(
            before.acus if changes else later.acus, changes, seconds
        )

    def _bounds(self, cluster: Cluster, item: Instance, writer: Instance | None) -> Bounds:
        scaling = cluster.get("ServerlessV2ScalingConfiguration") or {"MinCapacity": 0.5, "MaxCapacity": 1.0}
        following = None
        if writer is not None and item["PromotionTier"] in FOLLOWING_TIERS:
            resource = _resource(writer)
            if is_serverless(writer) and resource != item["DbiResourceId"]:
                following = self.acus(resource)
            elif not is_serverless(writer):
                _, memory = instance_class(writer["DBInstanceClass"]) or (0, 0)
                following = memory / BYTES_PER_ACU
        platform = int(cluster.get("ServerlessV2PlatformVersion") or DEFAULT_PLATFORM_VERSION)
        return serverless.bounds(scaling["MinCapacity"], scaling["MaxCapacity"], following, platform)

    def _limit(self, resource: str, server: Server, acus: float) -> None:
        known = self._limits.get(resource)
        if known is not None and known[0] is server and known[1] == acus:
            return
        try:
            limited = server.set_resource_limits(_vcpus(acus), int(acus * BYTES_PER_ACU))
        except RuntimeUnavailableError:
            limited = False
        if limited:
            self._limits[resource] = (server, acus)
        else:
            self._limits.pop(resource, None)

    def _sample(self, cluster: Cluster, item: Instance, spread: Spread | None) -> None:
        if spread is None or not spread.count:
            return
        maximum = float((cluster.get("ServerlessV2ScalingConfiguration") or {}).get("MaxCapacity", 1.0))
        note, about = self._region.metrics.note, about_instance(cluster, item)
        note("ServerlessDatabaseCapacity", spread.average, "Count", *about, spread=spread)
        share = spread.times(100 / maximum)
        note("ACUUtilization", share.average, "Percent", *about, spread=share)

    def _end(self, resource: str) -> None:
        self.log.end(resource, time.time())
        for kept in (self._states, self._loads, self._limits, self._spreads):
            kept.pop(resource, None)


def _resource(instance: Instance | None) -> str:
    return str(instance["DbiResourceId"]) if instance is not None else ""


def _vcpus(acus: float) -> float:
    return max(LEAST_VCPUS, acus * VCPUS_PER_ACU)


# The capacity of each serverless instance over time, in the state file: the basis of the bill.
#
# An instance's curve is stored in documents of kind `Capacity`, some hundred points in each, whose ids begin with the
# instance's resource id. A point holds until the next one, the last one until `until`, which is updated from time to
# time while the instance lives: time in which no region ran is not counted. If there are too many documents, the
# oldest are deleted, but their total is kept.

KIND: Final = Kind[Document]("Capacity")
POINTS_EACH = 200
"""Points in one document."""
DOCUMENTS_KEPT = 100
"""Documents kept for each instance."""
WRITE_SECONDS = 10.0
"""Real seconds after which an unchanged capacity is written again."""
GAP_SECONDS = 60.0
"""If a region was stopped for more real seconds than this, they are not counted."""


@dataclass(frozen=True, slots=True)
class Curve:
    """The capacity of one instance over time."""

    resource: str
    instance: str
    """The instance's identifier."""
    points: tuple[Point, ...]
    until: float
    """The end of the last point, in seconds since the epoch."""
    forgotten_acu_seconds: float = 0.0
    """The total of the points that are no longer kept, in ACUs times seconds of the lab clock."""

    def acu_seconds(self, since: float = 0.0, until: float | None = None) -> float:
        """ACUs times seconds of the lab clock, between two moments (real seconds since the epoch)."""
        end = self.until if until is None else min(until, self.until)
        return acu_seconds(self.points, end, since) + (self.forgotten_acu_seconds if since == 0 else 0.0)


class CapacityLog:
    """Writes the curves of one cluster's instances. Safe to share between threads."""

    def __init__(self, store: Store, cluster: str) -> None:
        """`cluster` is the cluster's resource id."""
        self._store, self._cluster = store, cluster
        self._lock = threading.Lock()
        self._documents: dict[str, list[str]] = {}
        self._newest: dict[str, Document] = {}
        self._written: dict[str, float] = {}
        """The end of the last point that the state file has, by instance."""
        for name, document in _stored(store, cluster):
            self._documents.setdefault(document["resource"], []).append(name)
            self._newest[document["resource"]] = document
            self._written[document["resource"]] = document["until"]

    def last(self, resource: str) -> float | None:
        """The last known ACUs of an instance; None if there are none."""
        with self._lock:
            newest = self._newest.get(resource)
            return newest["points"][-1][1] if newest is not None else None

    def note(self, resource: str, instance: str, at: float, acus: float, scale: float) -> None:
        """Record that from `at` on, an instance has `acus`, while the lab clock runs at `scale`."""
        with self._lock:
            newest = self._newest.get(resource)
            if newest is not None:
                at = max(at, newest["points"][-1][0])
                if at - newest["until"] > GAP_SECONDS and newest["points"][-1][1]:
                    newest["points"].append([newest["until"], 0.0, newest["points"][-1][2]])
                if newest["points"][-1][1:] == [acus, scale]:
                    newest["until"] = max(at, newest["until"])
                    if newest["until"] - self._written[resource] > WRITE_SECONDS:
                        self._put(resource)
                    return
            if newest is None or len(newest["points"]) >= POINTS_EACH:
                newest = self._turn(resource, instance, at)
            newest["points"].append([at, acus, scale])
            newest.update(until=max(at, newest["until"]), instance=instance)
            self._put(resource)

    def end(self, resource: str, at: float) -> None:
        """Record that an instance has no capacity anymore: it was stopped, or isn't serverless now."""
        with self._lock:
            newest = self._newest.get(resource)
        if newest is not None:
            self.note(resource, newest["instance"], at, 0.0, newest["points"][-1][2])

    def curves(self) -> list[Curve]:
        """The present curves."""
        with self._lock:
            for resource, newest in self._newest.items():
                if self._store.get(KIND, newest["id"]) is not None:
                    self._put(resource)
        return curves(self._store, self._cluster)

    def _turn(self, resource: str, instance: str, at: float) -> Document:
        """Begin a new document; the previous one ends at the same moment."""
        names = self._documents.setdefault(resource, [])
        if names:
            self._newest[resource]["until"] = at
            self._put(resource)
        number = int(names[-1].rpartition("/")[2]) + 1 if names else 0
        names.append(f"{resource}/{number:06d}")
        new: Document = {
            "id": names[-1],
            "resource": resource,
            "instance": instance,
            "cluster": self._cluster,
            "points": [],
            "until": at,
        }
        self._newest[resource] = new
        while len(names) > DOCUMENTS_KEPT:
            self._forget(names.pop(0), names[0])
        return new

    def _forget(self, name: str, successor: str) -> None:
        oldest, heir = self._store.get(KIND, name), self._store.get(KIND, successor)
        if oldest is not None and heir is not None:
            heir["forgotten"] = _curve([oldest]).acu_seconds()
            with self._store.transaction():
                self._store.put(KIND, successor, heir)
                self._store.delete(KIND, name)

    def _put(self, resource: str) -> None:
        newest = self._newest[resource]
        self._store.put(KIND, newest["id"], newest)
        self._written[resource] = newest["until"]


def curves(store: Store, cluster: str) -> list[Curve]:
    """The curves of every instance that the cluster (by its resource id) has or had."""
    found: dict[str, list[Document]] = {}
    for _, document in _stored(store, cluster):
        found.setdefault(document["resource"], []).append(document)
    return [_curve(documents) for documents in found.values()]


def forget_curves(store: Store, cluster: str) -> None:
    """Remove all curves of a deleted cluster."""
    for name, _ in _stored(store, cluster):
        store.delete(KIND, name)


def _stored(store: Store, cluster: str) -> list[tuple[str, Document]]:
    """The documents of a cluster with their ids, those of each instance in order of time."""
    found: list[tuple[str, Document]] = [
        (document["id"], document) for document in store.all(KIND) if document["cluster"] == cluster
    ]
    return found


def _curve(documents: list[Document]) -> Curve:
    points = tuple(Point(*point) for document in documents for point in document["points"])
    last = documents[-1]
    forgotten = documents[0].get("forgotten", 0.0)
    return Curve(last["resource"], last["instance"], points, last["until"], forgotten)


# How long each instance of a cluster has been idle (FACTS 5.14).


class IdleTimes:
    """The idle times of one cluster's instances. `idle` may be called from any thread."""

    def __init__(self, region: RegionState) -> None:
        self._region = region
        self._since: dict[str, float] = {}

    def measured(self, instance: Instance, connections: int) -> None:
        """Note how many client connections a serverless instance had when it was measured."""
        resource = instance["DbiResourceId"]
        if connections:
            # Good until the next measurement, however long that takes.
            self._since[resource] = math.inf
        elif self._open(instance) or self._since.get(resource, math.inf) == math.inf:
            self._since[resource] = monotonic()

    def forget(self, resource: str) -> None:
        """Start over for an instance: it has not been idle."""
        self._since.pop(resource, None)

    def idle(self, instance: Instance) -> float:
        """The seconds of the lab clock for which an instance has had no connection, and nobody wanted one."""
        since = self._since.get(instance["DbiResourceId"])
        # Checked now, too: on a busy machine, the last measurement may be some time ago.
        if since is None or asleep(instance) or self._open(instance):
            return 0.0
        touched = self._region.sleepers.touched(instance["DBInstanceIdentifier"])
        return max(0.0, monotonic() - max(since, touched)) * self._region.clock.scale

    def disturbed(self, instance: Instance, since: float) -> bool:
        """Whether a client has connected, or tried to, since a moment of the monotonic clock."""
        touched = self._region.sleepers.touched(instance["DBInstanceIdentifier"])
        return touched >= since or self._open(instance)

    def _open(self, instance: Instance) -> bool:
        return bool(self._region.router.statistics().open.get(instance["DBInstanceIdentifier"]))
