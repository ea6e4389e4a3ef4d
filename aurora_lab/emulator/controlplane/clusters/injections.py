"""Fault injection queries: temporary faults that a member of rds_superuser requests in SQL (FACTS 7.38).

    aurora_inject_…    effect
    replica_failure    the reader replays no WAL for that percentage of each second, but keeps serving queries
    disk_failure       the storage node gets no WAL for that percentage of each second; at 100 it hangs
    disk_congestion    that percentage of the WAL sent to the storage node is delayed by a random time

The SQL function writes its request to `injections/….asked` in the cluster's folder (`dataplane/sql/functions.sql`),
and returns when the file is gone. `injections/active.json` holds each target's latest injection and its end time, so
injections survive a restart of the region. Durations are in real seconds, because the user observes the fault from a
client, in real time.

While `active.json` has entries, a separate thread applies them to the readers and storage nodes. The controller's
thread can't do this, because it may be waiting for the very nodes that an injection blocks.
"""

import json
import logging
import random
import threading
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from time import time

from aurora_lab.emulator.controlplane.controllers.background import RETRY_DELAY_SECONDS
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.schema.documents import Cluster
from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane, as_postgresql_plane
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.replication_link import ReplicationLink
from aurora_lab.emulator.dataplane.types import ClusterError

log = logging.getLogger(__name__)

POLL_SECONDS = 0.2
"""The maximum time between two passes of the injection thread."""
_ACTIVE_FILE = "active.json"
_PAUSE_REPLAY_SQL = "SELECT pg_wal_replay_pause() WHERE pg_is_in_recovery()"
_RESUME_REPLAY_SQL = "SELECT pg_wal_replay_resume() WHERE pg_is_in_recovery()"


@dataclass(frozen=True, slots=True)
class InjectedFault:
    """A temporary fault in one reader or storage node."""

    percentage: float
    until: float
    """The end time, in seconds since the epoch."""
    delay_ms: list[float] | None
    """The minimum and maximum delay for congestion, or None for a failure."""

    def is_active(self) -> bool:
        return self.percentage > 0 and time() < self.until

    def wal_delay_seconds(self) -> float:
        """Return how long to delay WAL that arrives now. A failure blocks the first part of each second."""
        now = time()
        fraction = self.percentage / 100
        if self.delay_ms is None:
            seconds = fraction - now % 1
        else:
            seconds = random.uniform(*self.delay_ms) / 1000 if random.random() < fraction else 0.0
        return max(0.0, min(seconds, self.until - now))


class FaultInjector:
    """Carries out the fault injection queries of one cluster."""

    def __init__(self, controller: Controller[Cluster]) -> None:
        self._controller = controller
        self._thread: threading.Thread | None = None
        self._stop_requested = threading.Event()
        self._links: dict[str, tuple[str, ReplicationLink]] = {}
        """For each slowed storage node: the writer whose WAL is delayed, and the link that delays it."""

    @property
    def _plane(self) -> PostgreSqlPlane:
        return as_postgresql_plane(self._controller.plane)  # Not cached, because an upgrade replaces it.

    def start_if_needed(self) -> None:
        """Start the thread if there is a request or an active injection. Only the controller may call this."""
        if not isinstance(self._controller.plane, PostgreSqlPlane) or (
            self._thread and self._thread.is_alive()
        ):
            return
        if self._list_request_files() or (self._plane.layout.injections / _ACTIVE_FILE).exists():
            name = f"injections {self._controller.resource_id}"
            self._thread = threading.Thread(target=self._run, name=name, daemon=True)
            self._thread.start()

    def stop(self) -> None:
        """Lift all injections when the region stops. Those that haven't expired resume at its next start."""
        self._stop_requested.set()
        if self._thread is not None:
            self._thread.join(60.0)

    def _run(self) -> None:
        error_logged = False
        while True:
            try:
                if not self._reconcile():
                    break
            except Exception:
                if not error_logged:
                    log.exception(
                        "cluster %s: fault injection failed; retrying", self._controller.resource_id
                    )
                error_logged = True
                if self._stop_requested.wait(RETRY_DELAY_SECONDS):
                    break
        while self._links:
            self._links.popitem()[1][1].close()

    def _reconcile(self) -> bool:
        """Start requested injections, end expired ones, then sleep. Return whether another pass is needed."""
        cluster = self._controller.current_target()
        if cluster is None or (
            cluster["Status"] == "deleting" and not self._controller.servers_to_measure(cluster)
        ):
            return False  # The cluster's folder is being removed, so nothing may be written there.
        stopping = self._stop_requested.is_set()
        active = self._read_active()
        requests = [] if stopping else self._list_request_files()
        try:
            for request in requests:
                self._accept_request(request, active)
            for target, injection in list(active.items()):
                expired = not injection.is_active()
                desired = None if expired or stopping else injection
                with suppress(ClusterError):  # If a server doesn't respond, the next pass retries.
                    if target in NODE_NAMES:
                        self._apply_to_node(target, desired)
                    else:
                        self._apply_to_reader(cluster, target, desired)
                    if expired:
                        del active[target]
                        self._write_active(active)
        finally:
            for request in requests:
                request.unlink(missing_ok=True)
        if stopping or not active:
            return False
        delays = [fault.wal_delay_seconds() for fault in active.values() if fault.delay_ms is None]
        self._stop_requested.wait(min(POLL_SECONDS, 1 - time() % 1, *filter(None, delays)))
        return True

    def _accept_request(self, request: Path, active: dict[str, InjectedFault]) -> None:
        try:
            params = json.loads(request.read_text(encoding="utf-8"))
        except (
            FileNotFoundError,
            ValueError,
        ):
            # The session has given up, or a power cut has truncated the file.
            return
        percentage = params["percentage"]
        seconds = params["seconds"]
        targets = params["targets"]
        active.update(dict.fromkeys(targets, InjectedFault(percentage, time() + seconds, params["delay_ms"])))
        self._write_active(active)
        names = {resource.lower(): name for resource, name in self._controller.instance_names().items()}
        target_names = ", ".join(
            f"storage node {target}" if target in NODE_NAMES else names.get(target, target)
            for target in targets
        )
        fault = "a failure" if params["delay_ms"] is None else "congestion"
        self._controller.emit_event(
            f"A query has injected {fault} into {target_names}: {percentage:g} % for {seconds} s."
        )

    def _apply_to_reader(self, cluster: Cluster, name: str, injection: InjectedFault | None) -> None:
        """Pause or resume a reader's WAL replay.

        Never pause a reader that is being started, promoted or repointed, since it needs WAL.
        """
        controller = self._controller
        servers = self._plane.servers
        cluster_stable = cluster["Status"] == "available" and servers.active_writer() is not None
        serving = any(
            resource_id.lower() == name and not controller.background.is_running(resource_id)
            for resource_id in controller.serving_servers()
        )
        blocked = injection is not None and injection.wal_delay_seconds() > 0 and cluster_stable and serving
        if servers.find(name) is not None:
            servers.sessions.query(name, _PAUSE_REPLAY_SQL if blocked else _RESUME_REPLAY_SQL, seconds=1.0)

    def _apply_to_node(self, node: str, injection: InjectedFault | None) -> None:
        plane = self._plane
        hangs = injection is not None and injection.delay_ms is None and injection.percentage == 100
        changed = plane.nodes.set_sql_injected_pause(node, hangs)
        writer = plane.servers.active_writer() if injection is not None and not hangs else None
        if node in self._links and self._links[node][0] != writer:
            plane.nodes.override_wal_source(node, self._links[node][0], None)
            self._links.pop(node)[1].close()
        if injection is not None and writer is not None:
            if node not in self._links:
                link = ReplicationLink(
                    plane.servers.runtime.region_host(), lambda: plane.servers.address(writer), 0.0
                )
                self._links[node] = writer, link
                plane.nodes.override_wal_source(node, writer, link.address)
            self._links[node][1].extra_delay = injection.wal_delay_seconds
        if changed:
            self._controller.maintain_volume()

    def _list_request_files(self) -> list[Path]:
        return list(self._plane.layout.injections.glob("*.asked"))

    def _read_active(self) -> dict[str, InjectedFault]:
        try:
            stored = json.loads((self._plane.layout.injections / _ACTIVE_FILE).read_text(encoding="utf-8"))
        except FileNotFoundError:
            return {}
        return {target: InjectedFault(**fields) for target, fields in stored.items()}

    def _write_active(self, active: Mapping[str, InjectedFault]) -> None:
        file = self._plane.layout.injections / _ACTIVE_FILE
        if active:
            text = format_json({target: asdict(injection) for target, injection in active.items()})
            self._plane.servers.runtime.write(file, text, flush=True)
        else:
            file.unlink(missing_ok=True)
