"""Records the steps of a cluster's latest failover, which is over too quickly for the live map to poll them.

A restart in place and the replacement of the only instance are recorded in the same way.

A step has a time, the instance that it is about, and the cluster's state in the format of `GET /_lab/live`. The
recording is kept in memory only.

kind           instance          recorded when
a `Cause`      the old writer    the failover begins
chosen, named  the target        the region has chosen it, or the request names it
stopped        the old writer    a planned failover stops it
not-promoted   the target        its promotion has failed
promoted       the target        it accepts writes
repointed      the target        the cluster endpoint resolves to it
completed      the target        the cluster is available again
abandoned      the old writer    no reader is left to try
connected      any               a client first reaches it through the cluster endpoint, after the promotion
rejoined       the old writer    it has started as a reader
restarted      the old writer    it runs again after a crash, because no reader could take over
last-deleted   the old writer    the only instance is about to be removed
emptied        the old writer    the cluster has no instance
attached       the new writer    the first instance after that has started
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from operator import itemgetter
from typing import Literal

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.schema.documents import (
    Cluster,
    Instance,
    cluster_members,
    find_cluster,
    find_custom_endpoints,
)
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState

Cause = Literal["requested", "deleted", "resized", "crashed", "unresponsive", "az-outage"]
PLANNED_CAUSES: frozenset[Cause] = frozenset({"requested", "deleted", "resized"})
RECENT = timedelta(minutes=15)
"""How long after its last step a failover is reported."""
RECONNECT_WINDOW = timedelta(minutes=1)
"""A connection that comes later than this after the promotion isn't part of the failover."""


@dataclass(slots=True)
class _Recording:
    old_writer: str
    down_writer: str
    """The old writer while it is known to be down, which the endpoints may not reflect yet."""
    new_writer: str = ""
    next_start: str = ""
    """Without a failover, the kind of step that the next start of an instance is."""
    steps: list[Document] = field(default_factory=list)
    first_connections: dict[str, str] = field(default_factory=dict)
    """When a client first reached each instance. The router's thread adds to it."""


class FailoverRecorder:
    """One cluster's recorder. It asks no server, so it can be called in a transaction, and from any thread."""

    def __init__(
        self,
        region: RegionState,
        resource_id: str,
        serving: Callable[[], Collection[str]],
        failed_nodes: Callable[[], Collection[str]],
    ) -> None:
        self._region = region
        self._resource_id = resource_id
        self._serving = serving
        self._failed_nodes = failed_nodes
        self._recording: _Recording | None = None

    def begin(self, cause: Cause, old_writer: str) -> None:
        self._recording = _Recording(old_writer, "" if cause in PLANNED_CAUSES else old_writer)
        self.record(cause, old_writer)

    def begin_restart(self, cause: Cause, writer: str) -> None:
        self._recording = _Recording(writer, writer, next_start="restarted")
        self.record(cause, writer)

    def begin_replacement(self, writer: str) -> None:
        self._recording = _Recording(writer, writer, next_start="attached")
        self.record("last-deleted", writer)

    def record(self, kind: str, instance: str) -> None:
        """Add a step, unless the failover began before the region was restarted."""
        recording = self._recording
        cluster = find_cluster(self._region.store, self._resource_id)
        if recording is None or cluster is None:
            return
        if kind in ("promoted", recording.next_start):
            recording.new_writer = instance
            recording.first_connections = self._region.connection_log.watch(cluster["Endpoint"])
        state = self._describe_cluster(cluster, recording)
        if kind == "emptied":  # The next instance may have been requested already.
            state.update(instances=[], leads_to={})
        recording.steps.append({"kind": kind, "instance": instance, "at": iso_timestamp(), "cluster": state})

    def record_stop(self) -> None:
        """Note that the old writer is being stopped, unless it is down already."""
        recording = self._recording
        if recording is not None and not recording.down_writer:
            recording.down_writer = recording.old_writer
            self.record("stopped", recording.old_writer)

    def record_start(self, instance: str) -> None:
        """Record the start that ends a restart or a replacement, or the old writer's first one after a failover."""
        recording = self._recording
        if recording is not None and recording.next_start:
            if not recording.new_writer:
                self.record(recording.next_start, instance)
            return
        if recording is None or instance != recording.old_writer or not recording.new_writer:
            return
        # After a deletion, an instance with that name is a new one.
        if all(step["kind"] not in {"rejoined", "deleted"} for step in recording.steps):
            recording.down_writer = ""
            self.record("rejoined", instance)

    def recent_steps(self, cluster: Cluster) -> list[Document]:
        """Return the steps in order, or none if the failover is long past or a rollback has undone it."""
        recording = self._recording
        if recording is None or not (steps := list(recording.steps)):
            return []
        if recording.next_start and not recording.new_writer:
            return []  # The live map shows this state.
        is_undone = cluster["_lab"]["epoch"] < steps[-1]["cluster"]["epoch"]
        if is_undone or steps[-1]["at"] < iso_timestamp(datetime.now(UTC) - RECENT):
            return []
        return sorted([*steps, *_connection_steps(steps, recording)], key=itemgetter("at"))

    def _describe_cluster(self, cluster: Cluster, recording: _Recording) -> Document:
        store = self._region.store
        identifier = cluster["DBClusterIdentifier"]
        return {
            "id": identifier,
            "status": cluster["Status"],
            "epoch": cluster["_lab"]["epoch"],
            "failed_node_count": len(self._failed_nodes()),
            "leads_to": {
                "writer": self._region.dns_zone.instances(cluster["Endpoint"]),
                "reader": self._region.dns_zone.instances(cluster["ReaderEndpoint"]),
            },
            "custom": [
                {"endpoint": item["Endpoint"], "leads_to": self._region.dns_zone.instances(item["Endpoint"])}
                for item in find_custom_endpoints(store, identifier)
            ],
            "instances": [
                self._describe_instance(item, recording) for item in cluster_members(store, identifier)
            ],
        }

    def _describe_instance(self, instance: Instance, recording: _Recording) -> Document:
        name = instance["DBInstanceIdentifier"]
        is_serving = instance["DbiResourceId"] in self._serving() and name != recording.down_writer
        return {
            "id": name,
            "role": "writer" if name == (recording.new_writer or recording.old_writer) else "reader",
            "status": instance["DBInstanceStatus"],
            "az": instance["AvailabilityZone"],
            "tier": instance["PromotionTier"],
            "class": instance["DBInstanceClass"],
            "server": "running"
            if is_serving or name == recording.new_writer
            else pause_state(instance) or "down",
        }


def _connection_steps(steps: list[Document], recording: _Recording) -> list[Document]:
    """Return a step for each first connection, with the state of the step before it."""
    kinds = ("repointed", recording.next_start)
    repointed_at = next((step["at"] for step in steps if step["kind"] in kinds), None)
    if repointed_at is None:
        return []
    deadline = iso_timestamp(datetime.fromisoformat(repointed_at) + RECONNECT_WINDOW)
    connections = []
    for instance, connected_at in recording.first_connections.copy().items():
        # The DNS record changes a moment before its step is recorded.
        at = max(connected_at, repointed_at)
        if at <= deadline:
            previous = [step for step in steps if step["at"] <= at][-1]
            connections.append({**previous, "kind": "connected", "instance": instance, "at": at})
    return connections
