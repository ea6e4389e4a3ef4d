"""Lesson 08's scenario: record what a client experiences during a failover."""

from __future__ import annotations

import time
from collections.abc import Callable
from threading import Thread, Timer
from typing import Any

from aurora_lab.course.output import print_line
from aurora_lab.course.scenarios import attempts_plot
from aurora_lab.course.scenarios.attempts import (
    ATTEMPT_PAUSE_SECONDS,
    INCIDENT_DELAY_SECONDS,
    RECOVERED_ATTEMPTS,
    Attempts,
    ReconnectingClient,
)
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.faults import injected_faults
from aurora_lab.course.waiting import (
    REPORT_AFTER_SECONDS,
    cluster_progress_probe,
    is_permanent_error,
    poll_while_pending,
)
from aurora_lab.emulator.runtime.timeouts import StallTimeout

NO_ERROR_SECONDS, OUTAGE_STALL_SECONDS = 5.0, 20.0
"""How long `FailoverScenario.watch` runs if no attempt fails, and its stall timeout while attempts are failing."""
INCIDENT_STALL_SECONDS = 10.0
"""Stall timeout for an incident that outlasts the watch, such as one that is stuck on a failed AZ."""
QUORUM_BLOCKING_NODES = ("a1", "b1", "c1")
"""One storage node in each AZ. Without these three, no commit reaches its quorum."""
COMMIT_STORED_SECONDS = 10.0
COMMIT_STORED_SQL = """select
  exists (select from pg_stat_activity where wait_event = 'SyncRep') and
  (select count(*) > 2 from aurora_lab_storage_nodes() where scl >= pg_current_wal_lsn())"""


class FailoverScenario(Scenario):
    """Injects faults into a cluster, and records their effect on a client."""

    def watch(
        self, connect: Callable[[], Any], incident: Callable[[], object] | object, query: str, *values: Any
    ) -> Attempts:
        """Run a query repeatedly, start `incident` after half a second, and return the attempts.

        The client keeps the connection from `connect()`. After an error, it opens a new one for the next attempt. The
        watch ends once the query has been succeeding again for a while. If the first attempt fails because of the
        client's settings or its SQL, that error is raised, and there is no incident.
        """
        attempts = Attempts()
        if not callable(incident):
            print_line("The incident must be a function: write lambda: before the call.")
            return attempts
        self.cluster.wait_until_available()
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
        progress = cluster_progress_probe(self.cluster.rds, self.cluster.name)
        timeout.expired(progress())
        succeeded_at, reported = time.monotonic(), set[str]()
        while successes < RECOVERED_ATTEMPTS:
            if not has_failed and (now := time.monotonic()) >= no_error_deadline:
                if not incident_timer.is_alive() and self.cluster.describe()["Status"] == "available":
                    break
                no_error_deadline = now + 1.0  # on a busy machine, the incident may only be starting
            error = client.attempt_query()
            if not attempts and client.last_error and is_permanent_error(client.last_error):
                incident_timer.cancel()
                raise client.last_error
            if not error:
                succeeded_at = time.monotonic()
            elif error not in reported and time.monotonic() > succeeded_at + REPORT_AFTER_SECONDS:
                reported.add(error)
                print_line(f"Waiting: the client's attempts are failing ({error}).")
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
        self.cluster.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.cluster.name)
        attempts.faults = tuple(injected_faults[earlier_fault_count:])
        return attempts

    def plot_attempts(self, **watched: Attempts) -> None:
        """Plot one row per keyword: the client's successful attempts, its errors and its downtime."""
        attempts_plot.plot_attempts(watched)

    def lose_commit_ack(self, commit: Callable[..., object], *values: Any) -> None:
        """Call `commit(*values)`, and kill the writer after the commit is stored but before it is acknowledged.

        Three of the six storage nodes are paused meanwhile, so the commit waits for its quorum.
        """
        self.cluster.wait_until_available()
        self._apply_to_quorum_nodes("pause")
        commit_thread = Thread(target=commit, args=values)
        commit_thread.start()
        reason = "No commit is waiting for the storage nodes."
        if poll_while_pending(
            lambda: "" if self.cluster.query(COMMIT_STORED_SQL) == [(True,)] else reason,
            COMMIT_STORED_SECONDS,
        ):
            print_line(f"{reason} Run this cell again.")
        self.cluster.kill_writer()
        self._apply_to_quorum_nodes("undo")
        commit_thread.join()

    def _apply_to_quorum_nodes(self, action: str) -> None:
        for node in QUORUM_BLOCKING_NODES:
            self.cluster.inject_fault("storage-node", node, action, self.cluster.name)
