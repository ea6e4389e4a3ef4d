"""One thread for a cluster or for a family of RDS instances, which makes the servers match the documents.

A transitional status says what is to be done: `creating`, `rebooting`, `failing-over`, `deleting` … each name
a step that can be repeated. So nothing else has to be remembered: a region that was killed in the middle of a
step reads the same status when it starts again, and repeats the step.

Each pass does the first step that applies in a table (`clusters/worker.py`, `rds_instances/steps.py`). A failed
step is retried each second; if it keeps failing, the user is told why (`troubles.py`). Then the worker rests
until a change of its documents wakes it, or a check is due.
"""

from __future__ import annotations

import logging
import math
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from time import monotonic
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.long_polling import long_poll
from aurora_lab.emulator.controlplane.controllers.meters import SAMPLE_LAB_SECONDS, Meters, Used
from aurora_lab.emulator.controlplane.controllers.quiet import LONGEST_SECONDS as LONGEST_QUIET
from aurora_lab.emulator.controlplane.controllers.quiet import SHORTEST_SECONDS, Quiet
from aurora_lab.emulator.controlplane.controllers.troubles import BESIDE, Troubles, problem
from aurora_lab.emulator.controlplane.metadata.engines import is_serverless
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_database,
    is_instance,
    status_of,
)
from aurora_lab.emulator.controlplane.resources.shapes import DBParameterGroupStatus
from aurora_lab.emulator.controlplane.state.common import (
    MINUTES_A_DAY,
    MINUTES_A_WEEK,
    check_maintenance_window,
)
from aurora_lab.emulator.controlplane.state.global_databases import membership
from aurora_lab.emulator.controlplane.state.keys import find_key
from aurora_lab.emulator.controlplane.state.pauses import PAUSED, asleep, pause_state
from aurora_lab.emulator.controlplane.state.region_state import LOST, RegionState
from aurora_lab.emulator.controlplane.store import Change, Store
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.quorum_commit import NoReadQuorumError
from aurora_lab.emulator.dataplane.types import Measurement, NotReachableError
from aurora_lab.emulator.runtime.cancellation import POLL_SECONDS
from aurora_lab.emulator.runtime.timeouts import wait_until

# Steps that a worker runs beside its main ones: a base backup, for example, must not delay a failover.

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.controllers.troubles import Troubles

log = logging.getLogger(__name__)

RETRY_SECONDS = 1.0
"""Real seconds before a failed step may be tried again."""


class Background:
    """Runs at most one step a key at a time, each in its own thread; then calls `done` with the key."""

    def __init__(self, done: Callable[[str], None], troubles: Troubles) -> None:
        self._done = done
        self._troubles = troubles
        self._lock = threading.Condition()
        self._running: set[str] = set()
        self._not_before: dict[str, float] = {}

    def start(self, key: str, step: Callable[[], object]) -> bool:
        """Run a step; False if one for this key is running, or failed a moment ago."""
        with self._lock:
            if key in self._running or monotonic() < self._not_before.get(key, 0.0):
                return False
            self._running.add(key)
        threading.Thread(target=self._run, args=(key, step), name=f"step {key}", daemon=True).start()
        return True

    def busy(self, key: str) -> bool:
        with self._lock:
            return key in self._running

    def any(self) -> bool:
        with self._lock:
            return bool(self._running)

    def wait(self, seconds: float = 60.0) -> bool:
        """Wait until no step runs; False if that takes longer."""
        with self._lock:
            return self._lock.wait_for(lambda: not self._running, seconds)

    def _run(self, key: str, step: Callable[[], object]) -> None:
        try:
            step()
            self._troubles.over(key)
            pause = 0.0
        except Exception as error:
            if self._troubles.failed(key, error):
                log.exception("a step for %s failed and is tried again", key)
            pause = RETRY_SECONDS
        with self._lock:
            self._not_before[key] = monotonic() + pause
            self._running.discard(key)
            self._lock.notify_all()
        self._done(key)


# When a worker has to check its cluster again, if no change of documents wakes it before.
#
#     a cluster or instance    is checked again
#     in transition            each second; the same if a step fails, and for members of a global database
#     with a running server    each second: it is measured; less often while it is quiet (`quiet.py`)
#     paused                   once in a lab minute: its metrics continue, at 0
#     stopped                  when it starts by itself
#     without its KMS key      when it can no longer be brought back
#     with pending changes     when its maintenance window opens
#     with an old backup       when a part of it is older than the retention period
#     else                     never: a change of its documents or of its KMS key wakes the worker
#
# If several rows apply, the earliest moment counts.

SETTLED = LOST | {"available", "stopped", "failed", "incompatible-restore"}
LONGEST_SECONDS = 600.0
"""The longest limited rest: while a machine sleeps, the clock of waiting threads stands still."""


def seconds_of_rest(
    region: RegionState, documents: Sequence[Cluster | Instance], until_prune: Callable[[], float]
) -> float:
    """For how long a cluster and its instances need no check: 0 if they need one now, else up to infinity.

    `until_prune`: the seconds until the backup has to be checked.
    """
    if not all(map(_rests, documents)):
        return 0.0
    now = datetime.now(UTC)
    moments = (moment for item in documents for moment in _moments(region, item, now))
    first = min((until_prune(), *moments))
    return first if first == math.inf else min(max(0.01, first), LONGEST_SECONDS)


def is_settled(document: Cluster | Instance) -> bool:
    """Whether a cluster or an instance has a status that lasts."""
    return status_of(document) in SETTLED


def _rests(document: Cluster | Instance) -> bool:
    """Whether a document needs no running server and no checks each second."""
    if not is_instance(document):
        return is_settled(document) and membership(document) is None
    awake = document["DBInstanceStatus"] == "available" and pause_state(document) != PAUSED
    return is_settled(document) and not awake


def _moments(region: RegionState, document: Cluster | Instance, now: datetime) -> Iterator[float]:
    if restart := document.get("AutomaticRestartTime"):
        yield _until(restart, now)
    if document["PendingModifiedValues"]:
        yield until_open(document["PreferredMaintenanceWindow"], now)
    if is_instance(document):
        if pause_state(document) is not None:
            yield region.clock.real(SAMPLE_LAB_SECONDS)
    elif (end := document["_lab"].get("recoverable_until")) and find_key(region, document["KmsKeyId"]):
        yield _until(end, now)


def _until(moment: str, now: datetime) -> float:
    return (datetime.fromisoformat(moment) - now).total_seconds()


def until_open(window: str, now: datetime) -> float:
    """The seconds until a maintenance window opens; 1 while it is open."""
    begin, minutes = check_maintenance_window(window)
    minute = now.weekday() * MINUTES_A_DAY + now.hour * 60 + now.minute
    if (minute - begin) % MINUTES_A_WEEK < minutes:
        return 1.0
    return (begin - minute) % MINUTES_A_WEEK * 60.0 - now.second


MEASURE_SECONDS = 1.0
"""Real seconds between two measurements of every instance."""
UNRESPONSIVE_LAB_SECONDS = 30.0
"""How long a server may live without answering before it counts as dead."""
ENDING_SECONDS = 2.0
"""How long one pass waits for a step whose work it has ended."""

Charge = TypeVar("Charge")
"""What a worker is responsible for: a cluster, or the instances of a family."""


def end_step(document: Cluster | Instance, status: str = "available", **fields: Any) -> None:
    """End a step: the status becomes `status`, unless deletion was requested meanwhile."""
    if is_instance(document):
        if document["DBInstanceStatus"] != "deleting":
            document["DBInstanceStatus"] = status
    elif document["Status"] != "deleting":
        document["Status"] = status
    document.update(fields)  # type: ignore[typeddict-item]


class Worker(threading.Thread, ABC, Generic[Charge]):
    """Only this thread starts, stops, promotes or removes the servers of its cluster or family."""

    def __init__(
        self, region: RegionState, resource_id: str, next_step: Callable[[Any, Charge], bool]
    ) -> None:
        """`next_step` does the first step that applies; it returns False if there is none."""
        super().__init__(name=f"worker {resource_id}", daemon=True)
        self.region = region
        self.resource_id = resource_id
        self._next_step = next_step
        self.plane: ClusterPlane = region.plane(resource_id)
        self.measurements: dict[str, Measurement] = {}
        self.meters = Meters(region, resource_id)
        self.started: set[str] = set()
        """Resource ids of the servers that this worker has started or taken over."""
        self.parameters_written_at = -1
        """`Store.changes` when every instance last had the parameters that its documents require."""
        self._serving: frozenset[str] = frozenset()
        self._serving_lock = threading.Lock()
        self._silent_since: dict[str, float] = {}
        self._next_measurement = 0.0
        self._measured: Sequence[Cluster | Instance] = []
        """The documents at the time of the last measurement."""
        self._wake = threading.Event()
        self._finishing = self._rests = False
        self._watched: set[str] = set()
        self.quiet = Quiet()
        self._rested = False
        """Whether a quiet rest came after the last measurement."""
        self.troubles = Troubles(self)
        self.background = Background(self._step_done, self.troubles)

    # What differs between clusters and families.

    @abstractmethod
    def current(self) -> Charge | None:
        """The cluster or family, read-only; None if it is gone."""

    @abstractmethod
    def documents(self, charge: Charge) -> Sequence[Cluster | Instance]:
        """All documents of the cluster or family, read-only."""

    @abstractmethod
    def servers(self, charge: Charge) -> list[Instance]:
        """Each server that has to be measured, as an instance with its resource id and status."""

    @abstractmethod
    def stop_order(self, charge: Charge) -> list[str]:
        """Resource ids of all servers: readers before the writer."""

    @abstractmethod
    def measured(self, instance: Instance, found: Measurement, used: Used) -> None:
        """Process the measurement of an instance."""

    def is_current(self, _instance: Instance, _found: Measurement) -> bool:
        """Whether an instance that answers may serve clients."""
        return True

    @abstractmethod
    def may_be_quiet(self, charge: Charge) -> bool:
        """Whether the documents allow for fewer measurements while nothing happens."""

    @abstractmethod
    def sample(self, charge: Charge, instances: list[Instance]) -> None:
        """Record the metrics of all that was measured just now."""

    @abstractmethod
    def tell(self, message: str, category: str = "notification") -> None:
        """Add an event of the lab's own."""

    @abstractmethod
    def look_after_volume(self) -> None:
        """Take care of the storage and the backup, beside the steps."""

    @abstractmethod
    def until_prune(self) -> float:
        """The seconds until a part of the backup is too old to be kept; infinite if that never happens."""

    # For other threads.

    def renew_plane(self) -> None:
        """Switch to the cluster's new engine version. Its servers run on."""
        before, self.plane = self.plane, self.region.plane(self.resource_id)
        before.close()
        self._silent_since.clear()

    def wake(self) -> None:
        self._wake.set()

    def wake_if_resting(self) -> None:
        """Wake a resting worker, because its documents have changed. A busy one sees that within a second.

        It isn't woken sooner, since whoever changed the documents may have more to write.
        """
        if self._rests:
            self.wake()

    def serving(self) -> frozenset[str]:
        """Resource ids of the instances that accept connections."""
        return self._serving

    def names(self) -> Mapping[str, str]:
        """The identifiers of the instances by the resource ids of their servers."""
        charge = self.current()
        found = self.servers(charge) if charge else []
        return {
            item["DbiResourceId"]: item["DBInstanceIdentifier"]
            for item in found
            if "DBInstanceIdentifier" in item
        }

    def halt(self) -> None:
        """Take no further step; returns when the last one is done."""
        self._finishing = True
        self.wake()
        if self.is_alive():
            self.join(timeout=60.0)
        self.background.wait()

    def finish(self, stop_servers: bool) -> None:
        """End the thread; with `stop_servers`, stop the servers cleanly, readers first."""
        self.halt()
        if stop_servers:
            charge = self.current()
            for server in self.stop_order(charge) if charge else []:
                self.plane.thaw(server)
                self.plane.stop(server)
            self.plane.nodes.stop()
        self.plane.close()

    # The loop.

    def run(self) -> None:
        """Run pass after pass, until the cluster or family is gone or the region closes."""
        while not self._finishing:
            self._wake.clear()
            try:
                charge = self.current()
                if charge is None:
                    break
                busy = self._next_step(self, charge)
                self.troubles.over()
                self.measure_when_due()
                pause = 0.0 if busy else self._pause()
            except Exception as error:
                # Logged once, but retried for as long as it fails (without a container engine, for example).
                if self.troubles.failed("", error):
                    log.exception("cluster %s: a step failed and is tried again", self.resource_id)
                if isinstance(error, (NoReadQuorumError, NotReachableError)):
                    self.measure_when_due()
                pause = RETRY_SECONDS
            if pause == 0 or self._wake.wait(pause):
                self.quiet.stir()
        if not self._finishing:
            self.plane.close()
            self.region.forget(self.resource_id)

    def _pause(self) -> float | None:
        """The seconds for which the worker can sleep unless it is woken; None: without a limit."""
        # Set before the documents are read, so that a later change wakes the worker.
        self._rests = True
        charge = self.current()
        # A full pass follows if documents have changed: there may be something to measure, or to back up.
        documents = self.documents(charge) if charge is not None else []
        if self._measured == documents and not self.troubles:
            busy = self.background.any()
            rest = seconds_of_rest(self.region, documents, self.until_prune)
            if rest and busy:
                # A pass without a measurement, because that would start the steps beside this one again.
                self._next_measurement = monotonic() + MEASURE_SECONDS
                return MEASURE_SECONDS / 2
            if rest:
                return None if rest == math.inf else rest
            if charge is not None and not busy and (rest := self._quiet_rest(charge)):
                self.plane.close()
                self._rested = True
                return rest
        self._rests = False
        return max(0.01, self._next_measurement - monotonic())

    def _quiet_rest(self, charge: Charge) -> float:
        """The seconds until a quiet cluster's next measurement; 0 if it isn't quiet."""
        rest = min(self.meters.until_due(), LONGEST_QUIET)
        if rest < SHORTEST_SECONDS or not self.quiet.reached() or not self.may_be_quiet(charge):
            return 0.0
        if not self.region.sleepers.wake_for(self.names().values(), self.resource_id, self.quiet.since):
            self.quiet.stir()
            return 0.0
        return rest

    def _step_done(self, key: str) -> None:
        """A background step is done. Mostly another step follows, but not after each check of the volume."""
        charge = self.current()
        if key not in BESIDE or charge is None or not all(map(is_settled, self.documents(charge))):
            self.wake()

    # What the steps share.

    def change_instance(self, instance: Instance, **fields: Any) -> None:
        self.region.update(
            INSTANCE,
            instance["DBInstanceIdentifier"],
            lambda item: item.update(fields),  # type: ignore[typeddict-item]
        )

    def end_beside(self, step: str, reader: str | None) -> None:
        """End a step beside the worker's, if it runs: one that makes a reader, or else a base of the backup."""

        def is_over() -> bool:
            if self.background.busy(step):
                self.plane.abort_operation(reader)
            return not self.background.busy(step)

        wait_until(is_over, ENDING_SECONDS, POLL_SECONDS)

    def set_serving(self, resource_id: str, serving: bool) -> None:
        """Note whether an instance accepts connections, and update the endpoints."""
        with self._serving_lock:
            before = self._serving
            self._serving = before | {resource_id} if serving else before - {resource_id}
        if self._serving != before:
            self.region.publish_changes()

    def watch(self, resource_id: str) -> None:
        """Wake when this instance's new server ends. Its predecessor's missed answers no longer count."""
        self.started.add(resource_id)
        self._silent_since.pop(resource_id, None)
        server = self.plane.find_server(resource_id)
        if server is None or resource_id in self._watched:
            return
        self._watched.add(resource_id)

        def until_it_ends() -> None:
            try:
                while not self._finishing and not server.wait(LONGEST_SECONDS):
                    pass
            except Exception:
                log.exception("watching %s failed", resource_id)
            self._watched.discard(resource_id)
            self.wake()

        threading.Thread(target=until_it_ends, name=f"watch {resource_id}", daemon=True).start()

    def silent(self, resource_id: str) -> bool:
        """Whether a living server did not answer its last measurement."""
        return resource_id in self._silent_since

    def unresponsive(self, resource_id: str) -> bool:
        """Whether a server has not answered for too long."""
        since = self._silent_since.get(resource_id)
        limit = self.region.clock.real(UNRESPONSIVE_LAB_SECONDS)
        return since is not None and monotonic() - since > limit

    def measure_when_due(self) -> None:
        """Measure all available instances once a second; those that do not answer leave the endpoints."""
        began = monotonic()
        if began < self._next_measurement:
            return
        charge = self.current()
        self._measured = self.documents(charge) if charge else []
        servers = self.servers(charge) if charge else []
        thorough, quiet, calm = self.meters.due(), self._rested and self.quiet.reached(), 0
        self._rested = False
        for server in servers:
            resource = server["DbiResourceId"]
            if server["DBInstanceStatus"] != "available" or asleep(server):
                continue
            if not self.plane.is_running(resource):
                continue
            fully = thorough or is_serverless(server)
            try:
                found = (
                    self.plane.measure_idle(resource)
                    if quiet
                    else self.plane.measure(resource, brief=not fully)
                )
                if fully:
                    self.measured(server, found, self.meters.measured(resource, found))
                # Without the values that aren't measured each time: they would come and go in what is shown.
                self.measurements[resource] = replace(found, connections=0, memory=0)
            except NotReachableError:
                self._silent_since.setdefault(resource, monotonic())
                self.set_serving(resource, False)
            else:
                self._silent_since.pop(resource, None)
                self.set_serving(resource, self.is_current(server, found))
                calm += found.is_idle
        self.quiet.measured(began, self.plane.last_wal_sample(), calm=calm == len(servers), counted=thorough)
        if charge is not None:
            self.sample(charge, servers)
        self._next_measurement = monotonic() + MEASURE_SECONDS


# The workers of a Region's clusters and RDS families, one for each.


class Workers:
    """All workers of a Region. Safe to share between threads."""

    def __init__(self, make: Callable[[str], Worker[Any]]) -> None:
        """`make` returns the worker of a cluster or a family, by its resource id, not started yet."""
        self._make = make
        self._workers: dict[str, Worker[Any]] = {}
        self._lock = threading.Lock()
        """The innermost lock: the state file is never used while it is held."""
        self._halted = False

    def all(self) -> list[Worker[Any]]:
        with self._lock:
            return list(self._workers.values())

    def find(self, resource_id: str) -> Worker[Any] | None:
        with self._lock:
            return self._workers.get(resource_id)

    def get(self, resource_id: str) -> Worker[Any]:
        """The worker of a cluster or family; it is made if there is none."""
        if (found := self.find(resource_id)) is not None:
            return found
        # Made without the lock: it reads the state file, and a thread that holds that may wait for the lock.
        made = self._make(resource_id)
        with self._lock:
            worker = self._workers.setdefault(resource_id, made)
            if worker is made and not self._halted:
                worker.start()
        return worker

    def wake(self) -> None:
        for worker in self.all():
            worker.wake()

    def stir(self) -> None:
        """Have the workers look at their servers: something may have been done to them."""
        for worker in self.all():
            worker.quiet.stir()
            worker.wake_if_resting()

    def forget(self, resource_id: str) -> None:
        """Drop the worker of a deleted cluster."""
        with self._lock:
            self._workers.pop(resource_id, None)

    def halt(self) -> None:
        """Keep the workers from taking another step; returns when the last step is done."""
        with self._lock:
            self._halted = True
        for worker in self.all():
            worker.halt()

    def take_all(self) -> list[Worker[Any]]:
        """Remove and return all workers."""
        with self._lock:
            workers = list(self._workers.values())
            self._workers.clear()
        return workers


def worker_of_instance(region: RegionState, instance: Instance) -> Worker[Any]:
    """The worker of an Aurora or RDS instance."""
    if is_database(instance):
        return region.part(Workers).get(instance["_lab"]["plane"])
    cluster = region.store.view(CLUSTER)[instance["DBClusterIdentifier"]]
    return region.part(Workers).get(cluster["DbClusterResourceId"])


def owners(store: Store, change: Change) -> Iterator[str]:
    """The resource ids of the clusters and RDS families that a changed document belongs to."""
    kind, *states = change
    for document in states:
        if document is None:
            continue
        if kind == "DBCluster":
            yield document["DbClusterResourceId"]
        elif kind == "DBInstance" and is_database(document):
            yield document["_lab"]["plane"]
        elif kind == "DBInstance":
            cluster = store.view(CLUSTER).get(document["DBClusterIdentifier"])
            if cluster is not None:
                yield cluster["DbClusterResourceId"]


# An AWS waiter polls every 30 seconds; here its call is answered as soon as the resource is ready.
#
# Only a call that identifies itself as a waiter's is held back: a learner who describes a cluster by hand sees
# `creating` while it is being created.

HOLD_SECONDS = 20.0
"""Less than the 60 s that botocore waits for an answer."""


def wait_until_settled(region: RegionState, found: Callable[[], Sequence[Cluster | Instance]]) -> None:
    """Hold a waiter's call until none of the resources found is in transition, for 20 s at most."""

    def settled() -> bool:
        try:
            return all(is_settled(item) and not problem(region, item) for item in found())
        except AwsError:
            return True  # The resource is gone: the call itself will say so.

    long_poll(settled, region.changed, HOLD_SECONDS)


# The parameter groups that a running server was started with.


def as_booted(
    cluster: Cluster | None, instance: Instance, running: Callable[[str], bool]
) -> tuple[Cluster | None, Instance]:
    """The two documents, with the parameter groups that a running server was started with.

    A newly associated group takes effect at the next reboot (API `ModifyDBInstance`), and so does the maximum
    capacity, on which static parameters depend (FACTS 5.11). Resuming is no reboot.
    """
    private = instance["_lab"]
    groups = private.get("booted_groups")
    up = running(instance["DbiResourceId"]) or pause_state(instance) is not None
    if groups is None or private.get("restart") or not up:
        return cluster, instance
    group: DBParameterGroupStatus = {
        **instance["DBParameterGroups"][0],
        "DBParameterGroupName": groups["instance"],
    }
    started: Instance = {**instance, "DBParameterGroups": [group]}
    if cluster is None:
        return cluster, started
    then: Cluster = {**cluster, "DBClusterParameterGroup": groups["cluster"]}
    if scaling := private.get("booted_range"):
        then["ServerlessV2ScalingConfiguration"] = scaling
    return then, started
