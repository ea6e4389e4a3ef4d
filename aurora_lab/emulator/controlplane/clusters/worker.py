"""The worker of an Aurora cluster. Each pass does the first step in this table that applies (`steps.py`):

the cluster's status     what is done
creating                 make the cluster volume, or restore it             → available
failing-over             promote the target that the record names           → available
stopping                 stop readers, then the writer (see below)          → stopped
starting                 start the writer, then the readers                 → available
upgrading                change its engine version (see `steps.py`)         → available
backtracking             set its volume back (see `backtracks.py`)          → available
modifying                apply the requested changes                        → available
deleting                 once no instance is left: remove the volume        → gone

an instance's status     what is done
deleting                 a writer with readers: failover first; then remove → gone
creating                 writer: take the volume; reader: follow the writer → available
                         (a reader's step runs beside the others, see `controllers/worker.py`)
rebooting, modifying     stop, start again with its parameters              → available

condition                what is done
its KMS key is disabled  stop it; it is inaccessible until it has its key (see below)
serverless and idle      pause it; resume it when a client connects (see `auto_pause.py`)
writer's server died     with a reader: failing-over; without: restart in place (FACTS 4.12, 4.14)
writer does not answer   the same, after 30 lab seconds
reader's server died     start it again
reader doesn't follow    take it out of the endpoints, and lead it back to its writer or copy it again
log is new               back it up; from time to time, make a newer base of the backup
a storage node is away   bring it back, or rebuild it if its copy is lost
no read quorum           report that, and try again: without one, the volume is not opened
an AZ is down            start nothing there (FACTS 4.12)
parameters changed       write them and reload
SQL asks for a fault     cause it for the time given (see `injections.py`)
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial
from time import monotonic, time
from typing import Any, ClassVar, Protocol

from aurora_lab.emulator.controlplane.clusters.documents import DAY_SECONDS, earliest_moment
from aurora_lab.emulator.controlplane.clusters.injections import Injections
from aurora_lab.emulator.controlplane.controllers.capacity import IdleTimes, Scaling
from aurora_lab.emulator.controlplane.controllers.meters import SAMPLE_LAB_SECONDS, Used
from aurora_lab.emulator.controlplane.controllers.quiet import QUIET_AGAIN_SECONDS
from aurora_lab.emulator.controlplane.controllers.troubles import BESIDE
from aurora_lab.emulator.controlplane.controllers.worker import (
    Background,
    Worker,
    Workers,
    as_booted,
    end_step,
)
from aurora_lab.emulator.controlplane.metadata.engines import is_serverless
from aurora_lab.emulator.controlplane.parameters.actions import effective_parameters
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    find_cluster,
    members_of,
)
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.global_databases import as_instance, membership, storage_server_of
from aurora_lab.emulator.controlplane.state.keys import find_key, has_lost_key
from aurora_lab.emulator.controlplane.state.part import Part
from aurora_lab.emulator.controlplane.state.pauses import pause_state
from aurora_lab.emulator.controlplane.state.region_state import INACCESSIBLE, RECOVERABLE, RegionState
from aurora_lab.emulator.controlplane.state.subscriptions import with_workers
from aurora_lab.emulator.controlplane.store import thawed
from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.layout import is_storage_server
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, Measurement, TopologyRow
from aurora_lab.emulator.runtime.base import ServerStartError

NextStep = Callable[["ClusterWorker", Cluster], bool]
FOLLOW_SECONDS = 3.0
"""How long a reader may take to find its writer again by itself. On a busy machine, too: helping it does no harm."""


class ClusterWorker(Worker[Cluster]):
    """Only this thread starts, stops, promotes or removes the cluster's servers."""

    def __init__(self, region: RegionState, resource_id: str, next_step: NextStep) -> None:
        super().__init__(region, resource_id, next_step)
        self.scaling = Scaling(region, resource_id)
        self.pauses = IdleTimes(region)
        self.volume = VolumeCare(self)
        self.injections = Injections(self)
        self._alone_since: dict[str, float] = {}
        """Since when readers haven't followed their writer."""

    def run(self) -> None:
        """Injections come first: what an earlier region has left blocked would hold up the steps."""
        self.injections.look()
        super().run()

    def halt(self) -> None:
        super().halt()
        self.injections.halt()

    def finish(self, stop_servers: bool) -> None:
        """End the thread; with `stop_servers`, stop the servers cleanly, readers first."""
        super().finish(stop_servers)
        if stop_servers:
            self.scaling.close()

    def current(self) -> Cluster | None:
        """The cluster's document, read-only. Its identifier may change, its resource id does not."""
        return find_cluster(self.region.store, self.resource_id)

    def cluster(self) -> Cluster | None:
        """A copy of the cluster's document, which may be changed and stored."""
        document: Cluster | None = thawed(self.current())
        return document

    def documents(self, charge: Cluster) -> Sequence[Cluster | Instance]:
        """The documents of the cluster and its instances, read-only."""
        return [charge, *self.instances(charge)]

    def servers(self, charge: Cluster) -> list[Instance]:
        return self.instances(charge)

    def stop_order(self, charge: Cluster) -> list[str]:
        """Resource ids of all servers: readers before the writer."""
        return [item["DbiResourceId"] for item in self.readers_first(charge)]

    def instances(self, cluster: Cluster) -> list[Instance]:
        """The cluster's instances, oldest first, read-only."""
        return members_of(self.region.store, cluster["DBClusterIdentifier"])

    def writer(self, cluster: Cluster) -> Instance | None:
        """The writer's document; in a global database's secondary cluster, that of its storage."""
        if (storage := storage_server_of(cluster)) is not None:
            return as_instance(storage)
        writer = cluster["_lab"]["writer"]
        return self.region.store.view(INSTANCE).get(writer) if writer else None

    def readers(self, cluster: Cluster) -> list[Instance]:
        writer = cluster["_lab"]["writer"]
        return [item for item in self.instances(cluster) if item["DBInstanceIdentifier"] != writer]

    def readers_first(self, cluster: Cluster) -> list[Instance]:
        """All instances, the writer last, or the storage of a secondary cluster."""
        writer = cluster["_lab"]["writer"]
        found = sorted(self.instances(cluster), key=lambda item: item["DBInstanceIdentifier"] == writer)
        storage = storage_server_of(cluster)
        return found if storage is None else [*found, as_instance(storage)]

    def spec(self, cluster: Cluster, instance: Instance) -> InstanceSpec:
        """The data plane's description of an instance."""
        region = self.region
        if is_storage_server(instance["DbiResourceId"]):
            return InstanceSpec(
                instance["DbiResourceId"], instance["DbiResourceId"], instance["_lab"]["port"]
            )
        return InstanceSpec(
            identifier=instance["DBInstanceIdentifier"],
            resource_id=instance["DbiResourceId"],
            port=instance["_lab"]["port"],
            parameters=with_workers(
                cluster,
                effective_parameters(
                    region.store,
                    region.catalogue_of(cluster),
                    *as_booted(cluster, instance, self.plane.is_running),
                ),
            ),
        )

    def change_cluster(self, change: Callable[[Cluster], None]) -> None:
        cluster = self.current()
        if cluster is not None:
            self.region.update(CLUSTER, cluster["DBClusterIdentifier"], change)

    def measured(self, instance: Instance, found: Measurement, used: Used) -> None:
        if is_serverless(instance):
            self.scaling.measured(instance["DbiResourceId"], found, used)
            self.pauses.measured(instance, found.connections)

    def is_current(self, instance: Instance, found: Measurement) -> bool:
        """Whether an instance may serve clients. A reader that no longer follows its writer is mended first.

        Without a writer, readers stay open (FACTS 7.23).
        """
        resource, cluster = instance["DbiResourceId"], self.current()
        if resource not in self.started or self.background.busy(resource):
            return resource in self.serving()
        writer = self.writer(cluster) if cluster is not None else None
        there = writer is not None and self.plane.is_running(writer["DbiResourceId"])
        if not found.stuck or writer is None or not there or self.silent(writer["DbiResourceId"]):
            self._alone_since.pop(resource, None)
            return (found.lag_ms or 0.0) < self.plane.max_replica_lag_ms
        if monotonic() - self._alone_since.setdefault(resource, monotonic()) < FOLLOW_SECONDS:
            return resource in self.serving()
        del self._alone_since[resource]
        self.started.discard(resource)  # as if the region had just found it
        self.tell(
            f"{instance['DBInstanceIdentifier']} no longer follows its writer: {found.stuck}. "
            "It leaves the reader endpoint until it does."
        )
        return False

    def may_be_quiet(self, charge: Cluster) -> bool:
        """Not in a global database, nor with a serverless instance: their lag and capacity follow each second."""
        instances = self.instances(charge)
        waits = any(item["PendingModifiedValues"] for item in self.documents(charge))
        special = waits or membership(charge) is not None or any(map(is_serverless, instances))
        pulse = self.plane.last_wal_sample()
        complete = pulse is not None and self.plane.nodes.are_all_streaming(pulse)
        return charge["Status"] == "available" and complete and not special

    def sample(self, charge: Cluster, instances: list[Instance]) -> None:
        """Record the metrics of all that was measured just now."""
        self.scaling.adjust(self.plane, charge, instances, self.writer(charge))
        self.meters.sample(charge, instances)
        if len(self.measurements) > 1 and not self.quiet.reached():
            self.publish(charge)
        self.volume.when_due(self.quiet.reached())
        self.injections.look()

    def publish(self, cluster: Cluster) -> None:
        """Tell every instance which one is the writer (for `aurora_replica_status()`)."""
        writer = cluster["_lab"]["writer"]
        rows = [
            TopologyRow(
                server_id=item["DBInstanceIdentifier"],
                resource_id=item["DbiResourceId"],
                role="writer" if item["DBInstanceIdentifier"] == writer else "reader",
                session_id=item["_lab"]["session_id"],
                lag_ms=self._lag(item["DbiResourceId"]),
            )
            for item in self.instances(cluster)
            if item["DBInstanceStatus"] not in ("creating", "deleting")
            or item["DBInstanceIdentifier"] == writer
        ]
        self.plane.publish_topology(rows)

    def tell(self, message: str, category: str = "notification") -> None:
        """Add an event of the lab's own about the cluster: AWS has none about storage nodes."""
        cluster = self.current()
        if cluster is not None:
            self.region.add_event("db-cluster", cluster["DBClusterIdentifier"], [category], message)

    def look_after_volume(self) -> None:
        """Take care of the storage nodes and the backup, beside the steps."""
        self.volume.begin()

    def until_prune(self) -> float:
        """The seconds until a part of the backup is too old to be kept; infinite if that never happens."""
        return self.volume.until_prune()

    def _lag(self, resource_id: str) -> float | None:
        measured = self.measurements.get(resource_id)
        return measured.lag_ms if measured else None


def worker_of(region: RegionState, cluster: Cluster) -> ClusterWorker:
    worker = region.part(Workers).get(cluster["DbClusterResourceId"])
    assert isinstance(worker, ClusterWorker)
    return worker


# The upkeep of a cluster's volume, beside the worker's steps: storage nodes, backup, and measuring its size.
#
# The writer is measured each second anyway, which shows how much log there is and how much of it each storage node
# has. While those figures stay the same, there is nothing to copy, trim, bring back or count; a full check runs only
# from time to time.

COUNT_SECONDS = 2.0
"""Real seconds between two counts of a volume's bytes."""
AGAIN_SECONDS = 10.0
"""Real seconds after which the volume is checked even if its writer reports nothing new."""
REPAIR_LAB_SECONDS = 10.0
"""The time after which a destroyed storage node is rebuilt automatically (FACTS 2.3)."""


class Owner(Protocol):
    """What `VolumeCare` needs of the cluster's worker."""

    region: RegionState
    resource_id: str
    plane: ClusterPlane
    background: Background

    def current(self) -> Cluster | None:
        """The cluster's document."""

    def tell(self, message: str, category: str = ...) -> None:
        """Add an event about the cluster."""


class VolumeCare:
    """The upkeep of one cluster's volume; a global database's secondary cluster has none."""

    def __init__(self, worker: Owner) -> None:
        self._worker = worker
        self._next_count = self._next_sample = 0.0
        self._begun = -math.inf
        self._done: dict[str, WalSample | None] = {}
        """The writer's figures at the start of each step's last successful run."""

    def when_due(self, quiet: bool = False) -> None:
        """Check the volume if its writer reports something new, or has not been heard."""
        worker = self._worker
        pulse, archive = worker.plane.last_wal_sample(), worker.plane.backup.archive
        settled = pulse is not None and all(self._done.get(step) == pulse for step in BESIDE)
        if (
            pulse is None
            or not settled
            or not worker.plane.nodes.are_all_streaming(pulse)
            or monotonic() - self._begun > (QUIET_AGAIN_SECONDS if quiet else AGAIN_SECONDS)
        ):
            self.begin()
            return
        # All commits acknowledged so far are in the backup. Using it may take a while.
        if archive.lock.acquire(blocking=False):
            try:
                archive.extend_restore_window(pulse.at)
            finally:
                archive.lock.release()
        self._sample(datetime.fromtimestamp(pulse.at, UTC))

    def begin(self) -> None:
        """Start the upkeep of the storage nodes and of the backup, each in the background."""
        cluster = self._worker.current()
        if cluster is None or storage_server_of(cluster) is None:
            self._begun = monotonic()
            for step, look in zip(BESIDE, (self._tend, self._tend_backup), strict=True):
                self._worker.background.start(step, partial(self._do, step, look))

    def _do(self, step: str, look: Callable[[], bool]) -> None:
        pulse = self._worker.plane.last_wal_sample()
        self._done[step] = pulse if look() else None

    def until_prune(self) -> float:
        """The seconds until a part of the backup is too old to be kept; infinite if that never happens."""
        worker = self._worker
        archive = worker.plane.backup.archive
        if not archive.lock.acquire(blocking=False):
            return 1.0  # The backup is in use, which may take a while.
        try:
            cluster, bases = worker.current(), archive.manifest().bases
        finally:
            archive.lock.release()
        if cluster is None or len(bases) < 2:
            return math.inf
        kept = worker.region.clock.real(cluster["BackupRetentionPeriod"] * DAY_SECONDS)
        return max(1.0, bases[1].at + kept - time())

    def _tend(self) -> bool:
        worker = self._worker
        for note in worker.plane.volume_monitor.reconcile(worker.region.clock.real(REPAIR_LAB_SECONDS)):
            worker.tell(note)
        return True

    def _tend_backup(self) -> bool:
        """Whether all is done, including the count. Nothing is removed while a restore uses the backup."""
        worker = self._worker
        region, cluster = worker.region, worker.current()
        if cluster is None or cluster["Status"] in ("creating", "deleting"):
            return False
        backup, earliest = worker.plane.backup, earliest_moment(region, cluster)
        backup.archive.has_pending_restore = self._is_being_restored
        try:
            done = backup.reconcile(earliest)
        finally:
            backup.archive.emit_shrink_event(earliest, worker.tell)
        if monotonic() < self._next_count:
            return False
        self._next_count = monotonic() + COUNT_SECONDS
        began = datetime.now(UTC)
        worker.plane.volume_monitor.measure_size()
        # Data written during the count may be missing from it.
        self._sample(began)
        return done

    def _is_being_restored(self) -> bool:
        """Whether a new cluster is to be made from this one's backup and has no image yet, or a backtrack is due."""
        region, resource = self._worker.region, self._worker.resource_id
        for item in region.store.view(CLUSTER).values():
            if item["DbClusterResourceId"] == resource and item["Status"] == "backtracking":
                return True
            image = region.home.bucket / "restores" / item["DbClusterResourceId"].lower()
            if (item["_lab"].get("restore") or {}).get("resource") == resource and not image.exists():
                return True
        return False

    def _sample(self, at: datetime) -> None:
        """Once in a lab minute, record the volume's size at `at` as a metric."""
        region, cluster = self._worker.region, self._worker.current()
        if cluster is None or monotonic() < self._next_sample:
            return
        self._next_sample = monotonic() + region.clock.real(SAMPLE_LAB_SECONDS)
        used, _ = self._worker.plane.volume_monitor.bytes_used()
        about = {"DBClusterIdentifier": cluster["DBClusterIdentifier"]}
        region.metrics.note("VolumeBytesUsed", used, "Bytes", about, at=at)


# How an instance's server is started, or taken over while it runs, in its role.


def start_instance(worker: ClusterWorker, cluster: Cluster, instance: Instance, *events: str) -> None:
    """Start or take over an instance's server, and show the instance as available.

    Clients that see that status find the events, too.
    """
    writer = worker.writer(cluster)
    worker.publish(cluster)
    was_running = worker.plane.is_running(instance["DbiResourceId"])
    booted_at = worker.region.now()
    booted = not was_running and pause_state(instance) is None
    if booted:
        # All changed parameters take effect at this start, including those that waited for a reboot.
        instance = {**instance, "_lab": {**instance["_lab"], "booted_at": booted_at}}
    spec = worker.spec(cluster, instance)
    booted_groups = {
        "cluster": cluster["DBClusterParameterGroup"],
        "instance": instance["DBParameterGroups"][0]["DBParameterGroupName"],
    }
    try:
        if writer is None or instance["DBInstanceIdentifier"] == writer["DBInstanceIdentifier"]:
            worker.plane.start_writer(spec)
        else:
            worker.plane.start_reader(spec, worker.spec(cluster, writer))
    except ServerStartError:
        if not worker.plane.is_running(instance["DbiResourceId"]):
            # Another program may have taken its port while it was down: the next try uses another one.
            port = worker.region.free_port()
            worker.region.update(
                INSTANCE,
                instance["DBInstanceIdentifier"],
                lambda item: item["_lab"].update({"port": port}),
            )
        raise

    def ready(item: Instance) -> None:
        end_step(item)
        item["_lab"]["parameters"] = dict(spec.parameters)
        item["_lab"]["restart"] = False
        item["_lab"].pop("change", None)
        if booted:
            item["_lab"]["booted_at"] = booted_at
            item["_lab"]["booted_groups"] = booted_groups
            item["_lab"]["booted_range"] = cluster.get("ServerlessV2ScalingConfiguration")
            # Together with the status: whoever waits for `available` must not find `pending-reboot` any more.
            item["_lab"]["cluster_group_status"] = "in-sync"
            for group in item["DBParameterGroups"]:
                group["ParameterApplyStatus"] = "in-sync"
        if not was_running:
            item["_lab"].update({"waiting_for_restart": False, "parameters_failed": False})

    worker.watch(instance["DbiResourceId"])
    with worker.region.store.transaction():
        worker.region.update(INSTANCE, instance["DBInstanceIdentifier"], ready)
        for event in events:
            notify(worker.region, event, instance["DBInstanceIdentifier"])
    worker.set_serving(instance["DbiResourceId"], True)
    worker.publish(worker.cluster() or cluster)


# How a cluster stops: on request, or without its KMS key (FACTS 4.18, 11.17).
#
# Part of the table above:
#
#     a cluster's status       what happens                                        → new status
#     stopping                 its servers are stopped, readers first              → stopped, or …-recoverable
#     stopped                  7 lab days have passed                              → starting
#     available, stopped       its key is disabled, or scheduled for deletion      → stopping, …-recoverable
#     …-recoverable            7 lab days have passed                              → inaccessible-encryption-credentials
#
# The user has to start a cluster that is `inaccessible-encryption-credentials-recoverable`, once its key is enabled.
# It stays so while KMS does not know the key, for example after a restart of the region.

MAX_STOPPED = timedelta(days=7)
"""Lab time after which a stopped cluster starts by itself (FACTS 4.18)."""
MAX_RECOVERABLE = timedelta(days=7)
"""Lab time for which a cluster without its key can be recovered (FACTS 11.17)."""


def stop(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Stop every server of a cluster; the volume stays."""
    worker.background.wait()
    lost = "recoverable_until" in cluster["_lab"]
    status = RECOVERABLE if lost else "stopped"
    for instance in worker.readers_first(cluster):
        worker.set_serving(instance["DbiResourceId"], False)
        worker.plane.stop(instance["DbiResourceId"])
        worker.started.discard(instance["DbiResourceId"])
        worker.region.update(INSTANCE, instance["DBInstanceIdentifier"], partial(_stopped, status=status))
    worker.plane.nodes.stop()
    times = {} if lost else {"AutomaticRestartTime": _after(worker, MAX_STOPPED)}
    with worker.region.store.transaction():
        worker.change_cluster(lambda item: end_step(item, status, **times))
        if not lost:
            notify(worker.region, "RDS-EVENT-0150", cluster["DBClusterIdentifier"])
    return True


def stand_still(worker: ClusterWorker, cluster: Cluster) -> bool:
    """Do the steps of the table that nobody has to request; False if there is none."""
    status, now = cluster["Status"], worker.region.now()
    if status in ("available", "stopped") and has_lost_key(worker.region, cluster):
        message = (
            "The cluster has lost its KMS key. Enable the key and start the cluster within 7 days: "
            f"{cluster['KmsKeyId']}."
        )
        return _turn(worker, cluster, "stopping", message, recoverable_until=_after(worker, MAX_RECOVERABLE))
    if status == "stopped" and cluster["AutomaticRestartTime"] <= now:
        notify(worker.region, "RDS-EVENT-0153", cluster["DBClusterIdentifier"])
        return _turn(worker, cluster, "starting")
    if status == RECOVERABLE and cluster["_lab"]["recoverable_until"] <= now:
        if find_key(worker.region, cluster["KmsKeyId"]) is None:
            return False
        message = "The cluster was without its KMS key for 7 days: it can only be restored from a backup."
        return _turn(worker, cluster, INACCESSIBLE, message)
    return False


def _turn(worker: ClusterWorker, cluster: Cluster, status: str, failure: str = "", **private: str) -> bool:
    """Give a cluster and its instances a new status, unless it has been changed meanwhile."""

    def turn(item: Cluster) -> None:
        end_step(item, status, _lab={**item["_lab"], **private})
        item.pop("AutomaticRestartTime", None)

    with worker.region.store.transaction():
        current = worker.cluster()
        if current is None or current["Status"] != cluster["Status"]:
            return True
        for instance in worker.instances(current):
            worker.region.update(INSTANCE, instance["DBInstanceIdentifier"], partial(end_step, status=status))
        worker.change_cluster(turn)
        if failure:
            worker.tell(failure, "failure")
    return True


def _stopped(item: Instance, status: str) -> None:
    end_step(item, status)
    item["_lab"].pop("pause", None)


def _after(worker: ClusterWorker, duration: timedelta) -> str:
    """The time at which `duration` will have passed on the lab clock."""
    return timestamp(
        datetime.now(UTC) + timedelta(seconds=worker.region.clock.real(duration.total_seconds()))
    )


# Wakes the workers of encrypted clusters when a KMS key has changed: they check nothing while they rest.


class KeyWatch(Part):
    """Is called after each answer of KMS."""

    after_moto: ClassVar[Mapping[str, str]] = {
        "kms": "aurora_lab.emulator.controlplane.clusters.worker:wake_encrypted"
    }


def wake_encrypted(region: RegionState, _kms: Any) -> None:
    """Wake the worker of each encrypted cluster, to check its key."""
    for name, cluster in region.store.view(CLUSTER).items():
        if cluster.get("KmsKeyId"):
            region.wake(name)
