"""Faults that a member of rds_superuser asks for in SQL, and that end by themselves (FACTS 7.38).

    aurora_inject_…    what happens
    replica_failure    the reader applies no log, for that percentage of each second; it goes on answering
    disk_failure       the storage node gets no log, for that percentage of each second; at 100 it hangs
    disk_congestion    that percentage of the log on its way to the storage node waits for a random time

A function leaves its request as a file `injections/….asked` in its cluster's folder (`dataplane/sql/functions.sql`),
and returns when the file is gone. `injections/active.json` has each target's latest injection and when it ends, so a
region that starts again carries on. Seconds are real ones: whoever gives them watches a client's clock.

A thread makes readers and nodes match that file, and exists only while there is something in it. It isn't the
worker's, because the worker may be waiting for the very nodes that an injection blocks.
"""

from __future__ import annotations

import json
import logging
import random
import threading
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from time import time

from aurora_lab.emulator.controlplane.controllers.worker import RETRY_SECONDS, Worker
from aurora_lab.emulator.controlplane.resources.documents import Cluster
from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane, as_postgresql_plane
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.replication_link import ReplicationLink
from aurora_lab.emulator.dataplane.types import ClusterError

log = logging.getLogger(__name__)

LOOK_SECONDS = 0.2
"""The longest time between two passes of the thread."""
_ACTIVE = "active.json"
_PAUSE = "SELECT pg_wal_replay_pause() WHERE pg_is_in_recovery()"
_RESUME = "SELECT pg_wal_replay_resume() WHERE pg_is_in_recovery()"


@dataclass(frozen=True, slots=True)
class Injection:
    """A fault of one reader or storage node."""

    percentage: float
    until: float
    """In seconds since the epoch."""
    delay_ms: list[float] | None
    """The shortest and the longest delay of a congestion; None for a failure."""

    def lasts(self) -> bool:
        return self.percentage > 0 and time() < self.until

    def hold(self) -> float:
        """The seconds for which log that arrives now has to wait. A failure blocks the beginning of each second."""
        now, share = time(), self.percentage / 100
        if self.delay_ms is None:
            seconds = share - now % 1
        else:
            seconds = random.uniform(*self.delay_ms) / 1000 if random.random() < share else 0.0
        return max(0.0, min(seconds, self.until - now))


class Injections:
    """The injections of one cluster."""

    def __init__(self, worker: Worker[Cluster]) -> None:
        self._worker = worker
        self._thread: threading.Thread | None = None
        self._halted = threading.Event()
        self._links: dict[str, tuple[str, ReplicationLink]] = {}
        """For each node that is slowed: the writer whose log is held up, and the link that does it."""

    @property
    def _plane(self) -> PostgreSqlPlane:
        return as_postgresql_plane(self._worker.plane)  # An upgrade replaces it.

    def look(self) -> None:
        """Start the thread if there is a request or an injection. For the worker's own thread."""
        if not isinstance(self._worker.plane, PostgreSqlPlane) or (self._thread and self._thread.is_alive()):
            return
        if self._requests() or (self._plane.layout.injections / _ACTIVE).exists():
            name = f"injections {self._worker.resource_id}"
            self._thread = threading.Thread(target=self._run, name=name, daemon=True)
            self._thread.start()

    def halt(self) -> None:
        """Lift all injections while the region is away; the next one causes those again that haven't ended."""
        self._halted.set()
        if self._thread is not None:
            self._thread.join(60.0)

    def _run(self) -> None:
        failed = False
        while True:
            try:
                if not self._pass():
                    break
            except Exception:
                if not failed:
                    log.exception(
                        "cluster %s: an injection failed and is tried again", self._worker.resource_id
                    )
                failed = True
                if self._halted.wait(RETRY_SECONDS):
                    break
        while self._links:
            self._links.popitem()[1][1].close()

    def _pass(self) -> bool:
        """Begin what was asked for and end what is over; then wait. Returns whether another pass is needed."""
        cluster = self._worker.current()
        if cluster is None or (cluster["Status"] == "deleting" and not self._worker.servers(cluster)):
            return False  # Its folder is being removed, and nothing may be written there.
        halted = self._halted.is_set()
        active, requests = self._read(), [] if halted else self._requests()
        try:
            for request in requests:
                self._take(request, active)
            for target, injection in list(active.items()):
                over = not injection.lasts()
                wanted = None if over or halted else injection
                with suppress(ClusterError):  # A server that doesn't answer is asked again in the next pass.
                    if target in NODE_NAMES:
                        self._on_node(target, wanted)
                    else:
                        self._on_reader(cluster, target, wanted)
                    if over:
                        del active[target]
                        self._write(active)
        finally:
            for request in requests:
                request.unlink(missing_ok=True)
        if halted or not active:
            return False
        holds = [each.hold() for each in active.values() if each.delay_ms is None]
        self._halted.wait(min(LOOK_SECONDS, 1 - time() % 1, *filter(None, holds)))
        return True

    def _take(self, request: Path, active: dict[str, Injection]) -> None:
        try:
            asked = json.loads(request.read_text(encoding="utf-8"))
        except (FileNotFoundError, ValueError):  # Its session has given up, or a power cut has torn it.
            return
        percentage, seconds, targets = asked["percentage"], asked["seconds"], asked["targets"]
        active.update(dict.fromkeys(targets, Injection(percentage, time() + seconds, asked["delay_ms"])))
        self._write(active)
        names = {resource.lower(): name for resource, name in self._worker.names().items()}
        hit = ", ".join(
            f"storage node {each}" if each in NODE_NAMES else names.get(each, each) for each in targets
        )
        fault = "a failure" if asked["delay_ms"] is None else "congestion"
        self._worker.tell(f"A query has injected {fault} into {hit}: {percentage:g} % for {seconds} s.")

    def _on_reader(self, cluster: Cluster, name: str, injection: Injection | None) -> None:
        """A reader that is being started, promoted or led to a new writer has to apply log, and is spared."""
        worker, servers = self._worker, self._plane.servers
        settled = cluster["Status"] == "available" and servers.active_writer() is not None
        serves = any(each.lower() == name and not worker.background.busy(each) for each in worker.serving())
        blocked = injection is not None and injection.hold() > 0 and settled and serves
        if servers.find(name) is not None:
            servers.sessions.query(name, _PAUSE if blocked else _RESUME, seconds=1.0)

    def _on_node(self, node: str, injection: Injection | None) -> None:
        plane = self._plane
        hangs = injection is not None and injection.delay_ms is None and injection.percentage == 100
        changed = plane.nodes.set_injected_pause(node, hangs)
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
            self._links[node][1].extra_delay = injection.hold
        if changed:
            self._worker.look_after_volume()

    def _requests(self) -> list[Path]:
        return list(self._plane.layout.injections.glob("*.asked"))

    def _read(self) -> dict[str, Injection]:
        try:
            found = json.loads((self._plane.layout.injections / _ACTIVE).read_text(encoding="utf-8"))
        except FileNotFoundError:
            return {}
        return {target: Injection(**fields) for target, fields in found.items()}

    def _write(self, active: Mapping[str, Injection]) -> None:
        file = self._plane.layout.injections / _ACTIVE
        if active:
            text = format_json({target: asdict(injection) for target, injection in active.items()})
            self._plane.servers.runtime.write(file, text, flush=True)
        else:
            file.unlink(missing_ok=True)
