"""Injects faults into a cluster, and records what a client experiences meanwhile."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable
from threading import Thread, Timer
from typing import Any

from aurora_lab.course.cards import Card, Status
from aurora_lab.course.output import print_line
from aurora_lab.course.places import CourseError
from aurora_lab.course.scenarios import global_database
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.waiting import cluster_progress_probe, poll_while_pending
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.lab_api.fault_requests import (
    ACTION_DESCRIPTIONS,
    DEFAULT_ACTIONS,
    build_fault_request,
    format_fault_result,
)
from aurora_lab.emulator.runtime.timeouts import StallTimeout

INCIDENT_DELAY_SECONDS = 0.5
"""How long the client runs undisturbed before the incident."""
RECOVERED_ATTEMPTS = 40
"""A watch ends after this many consecutive successful attempts."""
ATTEMPT_PAUSE_SECONDS = 0.02
NO_ERROR_SECONDS, OUTAGE_STALL_SECONDS = 5.0, 20.0
"""How long a watch lasts if no attempt fails, and its stall timeout while attempts are failing."""
INCIDENT_STALL_SECONDS = 10.0
"""Stall timeout for an incident that outlasts the watch. One that waits for a failed AZ never ends."""
QUORUM_BLOCKING_NODES = ("a1", "b1", "c1")
"""One storage node in each AZ. Without these three, no commit reaches its quorum."""
COMMIT_STORED_SECONDS = 10.0
COMMIT_STORED_SQL = """select
  exists (select from pg_stat_activity where wait_event = 'SyncRep') and
  (select count(*) > 2 from aurora_lab_storage_nodes() where scl >= pg_current_wal_lsn())"""


FAULT_PREFIX = "fault: "
injected_faults: list[str] = []
"""The faults that this kernel has injected. Checks need them, because two incidents may look alike to a client."""


def inject_fault(home: Home, kind: str, name: str, action: str | None, cluster: str | None) -> Card:
    """Inject or undo a fault, as `lab.fault` does. Raise CourseError or RegionError."""
    if kind not in DEFAULT_ACTIONS:
        raise CourseError(f"A fault must be one of {', '.join(DEFAULT_ACTIONS)}.")
    if action not in (None, *ACTION_DESCRIPTIONS):
        raise CourseError(f"The action must be one of {', '.join(ACTION_DESCRIPTIONS)}.")
    if kind == "region" and action != "undo":
        global_database.wait_for_global_switchovers(name)
    injected_faults.append(f"{kind} {name}")
    return Card(
        Status.INFO,
        format_fault_result(
            client.call_lab_api(home, "fault", build_fault_request(kind, name, action, cluster))
        ),
    )


class Attempts(list[tuple[float, str]]):
    """A client's attempts, each as (seconds since the incident, error). The error is "" after a success."""

    faults: tuple[str, ...] = ()
    """The faults that were injected during the attempts."""

    @property
    def story(self) -> str:
        """The faults and the errors as text, for a check to read."""
        return "\n".join([*(f"{FAULT_PREFIX}{fault}" for fault in self.faults), str(self)])

    @property
    def gap(self) -> float:
        """The downtime: the longest time without a successful attempt, in seconds."""
        from aurora_lab.testing.write_probe import longest_gap  # noqa: PLC0415 - it imports psycopg

        success_times = [at for at, error in self if not error]
        return round(
            longest_gap([*success_times, *(at for at, _ in self[-1:])]), 2
        )  # the outage may be ongoing

    def __str__(self) -> str:
        counts = Counter(error for _, error in self if error)
        return "\n".join(f"{count:4} × {error}" for error, count in counts.items()) or "no errors"


class ReconnectingClient:
    """A client that keeps the connection from `connect()`, and opens a new one after an error."""

    def __init__(self, connect: Callable[[], Any], query: str, *values: Any) -> None:
        self._connect, self._query, self._values = connect, query, values
        self._session: Any = None

    def attempt_query(self) -> str:
        """Run the query once. Return the error message, or "" on success."""
        import psycopg  # noqa: PLC0415 - keeps `from aurora_lab import lab` fast

        try:
            self._session = self._session or self._connect()
            self._session.execute(self._query, self._values)
        except psycopg.Error as error:
            self.close()
            return summarize_error(error)
        return ""

    def close(self) -> None:
        if self._session:
            self._session.close()
            self._session = None


class WatchedCluster(LabCluster):
    """A cluster that can inject faults, and record their effect on a client."""

    def __init__(
        self, name: str, region: str | None, dns_ttl: Callable[[], float], fault: Callable[..., object]
    ) -> None:
        """`fault` injects a fault, as `lab.fault` does."""
        super().__init__(name, region, dns_ttl)
        self._fault = fault

    def watch(
        self, connect: Callable[[], Any], incident: Callable[[], object] | object, query: str, *values: Any
    ) -> Attempts:
        """Run a query repeatedly, start `incident` after half a second, and return the attempts.

        The client keeps the connection from `connect()`. After an error, it opens a new one for the next attempt. The
        watch ends once the query has been succeeding again for a while.
        """
        attempts = Attempts()
        if not callable(incident):
            print_line("The incident must be a function: write lambda: before the call.")
            return attempts
        self.settle()
        earlier_fault_count = len(injected_faults)
        client, successes, has_failed = ReconnectingClient(connect, query, *values), 0, False
        incident_at = time.monotonic() + INCIDENT_DELAY_SECONDS
        incident_timer = Timer(INCIDENT_DELAY_SECONDS, incident)
        incident_timer.daemon = True
        incident_timer.start()
        no_error_deadline, timeout = (
            incident_at + NO_ERROR_SECONDS,
            StallTimeout(INCIDENT_DELAY_SECONDS + OUTAGE_STALL_SECONDS),
        )
        progress = cluster_progress_probe(self.rds, self.name)
        timeout.expired(progress())
        while successes < RECOVERED_ATTEMPTS:
            if not has_failed and (now := time.monotonic()) >= no_error_deadline:
                if not incident_timer.is_alive() and self.about()["Status"] == "available":
                    break
                no_error_deadline = now + 1.0  # on a busy machine, the incident may only be starting
            error = client.attempt_query()
            has_failed = has_failed or bool(error)
            attempts.append((time.monotonic() - incident_at, error))
            successes = successes + 1 if has_failed and not error else 0
            # Probe the cluster only once the client has stalled, because a probe delays the client.
            if timeout.expired((error, successes)) and timeout.expired(progress()):
                break
            time.sleep(ATTEMPT_PAUSE_SECONDS)
        client.close()
        reason = "The incident isn't over yet. Is it waiting for something in an AZ that's down?"
        poll_while_pending(
            lambda: reason if incident_timer.is_alive() else "", INCIDENT_STALL_SECONDS, progress
        )
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
        attempts.faults = tuple(injected_faults[earlier_fault_count:])
        return attempts

    def show(self, **watched: Attempts) -> None:
        """Plot results of `watch`, one row per keyword. Dots are successful attempts, and crosses are errors."""
        import matplotlib.pyplot as plt  # noqa: PLC0415

        _, axes = plt.subplots(figsize=(9, 0.9 + 0.45 * len(watched)), layout="tight")
        styles = {"worked": ("tab:blue", "o", 14), "error": ("black", "x", 34)}
        for row, attempts in enumerate(watched.values()):
            for label, (color, marker, size) in styles.items():
                times = [at for at, error in attempts if bool(error) == (label == "error")]
                name = label if row == 0 else None
                axes.scatter(times, [row] * len(times), s=size, c=color, marker=marker, lw=1.2, label=name)
        axes.axvline(0, c="gray", ls=":")
        axes.set(yticks=range(len(watched)), yticklabels=watched, xlabel="seconds since the incident")
        axes.set_ylim(len(watched) - 0.5, -0.5)
        plt.show()

    def lose_answer(self, commit: Callable[..., object], *values: Any) -> None:
        """Call `commit(*values)`, and kill the writer after the commit is stored but before it is acknowledged.

        Three of the six storage nodes are paused meanwhile, so the commit waits for its quorum.
        """
        self.settle()
        self._apply_to_quorum_nodes("pause")
        commit_thread = Thread(target=commit, args=values)
        commit_thread.start()
        reason = "No commit is waiting for the storage nodes."
        if poll_while_pending(
            lambda: "" if self.ask(COMMIT_STORED_SQL) == [(True,)] else reason, COMMIT_STORED_SECONDS
        ):
            print_line(f"{reason} Run this cell again.")
        self.kill()
        self._apply_to_quorum_nodes("undo")
        commit_thread.join()

    def kill(self) -> None:
        """Kill the writer, as `lab.fault("instance", NAME)` does."""
        self._inject_fault("instance", self.writer())

    def _apply_to_quorum_nodes(self, action: str) -> None:
        for node in QUORUM_BLOCKING_NODES:
            self._inject_fault("storage-node", node, action, self.name)

    def _inject_fault(self, *args: str) -> None:
        card = self._fault(*args)
        if getattr(card, "status", None) is Status.FAIL:
            print_line(str(card))


def summarize_error(error: BaseException) -> str:
    """Return the first line of an error message, without the server's address."""
    return str(error).splitlines()[0].split("failed: ")[-1] if str(error) else type(error).__name__
