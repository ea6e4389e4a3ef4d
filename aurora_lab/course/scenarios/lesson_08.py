"""Lesson 08's scenario: record what a client experiences during a failover."""

import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event, Thread, Timer
from typing import Any

import psycopg

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.common.wording import pluralize
from aurora_lab.course.display.output import print_line
from aurora_lab.course.places import CourseError
from aurora_lab.course.scenarios import attempts_plot
from aurora_lab.course.scenarios.attempts import (
    ATTEMPT_PAUSE_SECONDS,
    INCIDENT_DELAY_SECONDS,
    RECOVERED_ATTEMPTS,
    Attempts,
    ReconnectingClient,
    summarize_error,
)
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.faults import injected_faults
from aurora_lab.course.scenarios.helpers import ZONES
from aurora_lab.course.scenarios.trials import ConnectionCutScenario
from aurora_lab.course.scenarios.unreachable_hosts import find_lasting_cause
from aurora_lab.course.scenarios.waiting import (
    REPORT_AFTER_SECONDS,
    poll_while_pending,
)
from aurora_lab.emulator.client.client import call_lab_api

# How long a client runs if no attempt fails, and its stall timeout while attempts are failing.
NO_ERROR_SECONDS = 5.0
OUTAGE_STALL_SECONDS = 20.0
LASTING_OUTAGE_SECONDS = 3.0
"""How long a client runs on if waiting can't help, so that the plot shows some of its errors."""

INCIDENT_STALL_SECONDS = 10.0
"""Stall timeout for an incident that outlasts the watch, such as one that is stuck on a failed AZ."""
QUORUM_BLOCKING_NODES = ("a1", "b1", "c1")
"""One storage node in each AZ. Without these three, no commit reaches its quorum."""
COMMIT_STORED_SECONDS = 10.0
COMMIT_STORED_SQL = """select
  exists (select from pg_stat_activity where wait_event = 'SyncRep') and
  (select count(*) > 2 from aurora_lab_storage_nodes() where scl >= pg_current_wal_lsn())"""
FIRST_PAYMENT_SECONDS = 5.0
"""Stall timeout for a client's first payment, which comes before the incident."""
MAX_SILENCE_SECONDS = 10.0
"""How long a client has to notice that the writer has vanished."""
USER_TIMEOUT_SLACK_SECONDS = 1.0
"""Linux counts `tcp_user_timeout` from the first retransmission, so it expires a little late."""
MEASUREMENT_TABLES_SQL = """create table if not exists payment (
  gate text, at timestamptz default clock_timestamp(), taken_by text default aurora_db_instance_identifier());
create table if not exists measurement (gate text, story text)"""
IS_COMMIT_SENT_BY_CAR = {601: True, 602: False, 603: False, 604: True}
"""Fixed, so that an answer that lists the cars is also right in the grader's region."""
LOST_REPLY_PAYMENT = 6
CRASH_PAYMENT = 16


class FailoverScenario(Scenario):
    """Injects faults into a cluster, and records their effect on a client."""

    def __init__(self, cluster: LabCluster) -> None:
        super().__init__(cluster)
        self._measurements: dict[str, Attempts] = {}
        self._running: tuple[Attempts, Mapping[str, Any]] | None = None
        """The attempts and the settings of the measurement that is in progress."""

    @contextmanager
    def measure(self, name: str, settings: Mapping[str, Any] | None = None) -> Iterator[Attempts]:
        """Insert payments in the background while the block runs, and until the client has recovered.

        Print the downtime and the errors. `settings` are libpq's connection parameters; by default, the client uses
        the cluster endpoint. With `dns_cache_seconds`, it keeps that endpoint's address for so long. If the client
        can't pay before the incident, its error is raised and the block doesn't run.
        """
        self.cluster.wait_until_available()
        connect = self._build_connect(settings)
        self.cluster.query(MEASUREMENT_TABLES_SQL)
        for table in ("payment", "measurement"):
            self.cluster.query(f"delete from {table} where gate = %s", name)
        client = ReconnectingClient(connect, "insert into payment (gate) values (%s)", name)
        _require_first_success(client)
        print_line(f"{name}: the client is inserting payments ...")
        attempts = Attempts()
        earlier_fault_count = len(injected_faults)
        has_ended = Event()
        is_cancelled = Event()
        pool = ThreadPoolExecutor(1)
        recording = pool.submit(self._record, client, attempts, lambda: not has_ended.is_set(), is_cancelled)
        try:
            time.sleep(INCIDENT_DELAY_SECONDS)
            self._running = (attempts, settings or {})
            yield attempts
            has_ended.set()
            if cause := find_lasting_cause(self._host):
                print_line(cause)
                time.sleep(LASTING_OUTAGE_SECONDS)
                is_cancelled.set()
            recording.result()
        finally:
            self._running = None
            is_cancelled.set()
            pool.shutdown(wait=False)
        attempts.faults = tuple(injected_faults[earlier_fault_count:])
        self._measurements[name] = attempts
        if cause or attempts[-1][1]:
            print_line(f"{name}: the client gave up after {attempts.downtime:.1f} s.\n{attempts}")
            return
        self.cluster.query("insert into measurement values (%s, %s)", name, attempts.story)
        self._wait_for_available_status()
        if attempts.has_hung:
            print_line(
                f"{name}: after {MAX_SILENCE_SECONDS:g} s, the client was still waiting, without any error. The lab "
                "closed its connection."
            )
        else:
            print_line(f"{name}: {attempts.downtime:.1f} s without a payment.\n{attempts}")

    def vanish_writer(self) -> None:
        """Make the writer's machine disappear without closing its connections. Call this inside `measure`.

        Return once the client has noticed. If it hasn't after 10 seconds, the lab closes its connection.
        """
        if self._running is None:
            raise CourseError("Call vanish_writer() inside a `with bridge.measure(...)` block, indented.")
        attempts, settings = self._running
        user_timeout = float(settings.get("tcp_user_timeout") or 0) / 1000
        has_timeout = 0 < user_timeout <= MAX_SILENCE_SECONDS
        home = Home(default_home())
        home.region = self.cluster.region or ""
        fault = {"kind": "instance", "name": self.cluster.writer()}
        earlier_count = len(attempts)

        def has_noticed() -> bool:
            return any(error for _, error in attempts[earlier_count:])

        injected_faults.append(f"vanish {fault['name']}")
        call_lab_api(home, "fault", {**fault, "action": "vanish"})
        # On macOS, and behind the grader's relay, packets aren't lost. There, undoing the fault at this deadline
        # stands in for the client's TCP timeout.
        deadline = time.monotonic() + (
            user_timeout + USER_TIMEOUT_SLACK_SECONDS if has_timeout else MAX_SILENCE_SECONDS
        )
        try:
            while not has_noticed() and time.monotonic() < deadline:
                time.sleep(ATTEMPT_PAUSE_SECONDS)
            attempts.has_hung = not (has_timeout or has_noticed())
        finally:
            call_lab_api(home, "fault", {**fault, "action": "undo"})

    def plot(self, *names: str) -> None:
        """Plot the latest `measure` with each of these names."""
        attempts_plot.plot_attempts({name: self._measurements.get(name, Attempts()) for name in names})

    def _build_connect(self, settings: Mapping[str, Any] | None) -> Callable[[], Any]:
        """Return a function that connects with these settings. Raise ValueError if the lab's own are invalid."""
        endpoint = self._host
        params = {"host": endpoint, **(settings or {})}
        host = params.pop("host")
        cache_seconds = params.pop("dns_cache_seconds", 0)
        if not isinstance(host, str):
            raise ValueError(f"`host` must be one string, with commas between the names, not {host!r}.")
        if not isinstance(cache_seconds, int | float):
            raise ValueError(f"`dns_cache_seconds` must be a number, not {cache_seconds!r}.")
        hosts = [name.strip() for name in host.split(",")]
        # The lab's names aren't in the machine's DNS, and libpq wants one address for each name.
        params["hostaddr"] = ",".join([os.environ["PGHOSTADDR"]] * len(hosts))
        cached_writer = endpoint
        expires_at = 0.0

        def connect() -> Any:
            nonlocal cached_writer, expires_at
            if cache_seconds > 0 and time.monotonic() > expires_at:
                cached_writer = self._instance_host()
                expires_at = time.monotonic() + cache_seconds
            names = ",".join(cached_writer if name == endpoint else name for name in hosts)
            return psycopg.connect(**{"autocommit": True, **params, "host": names})

        return connect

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
        is_cancelled = Event()

        def start_incident() -> None:
            # On a busy machine, a failover can be over before the client has reached the old writer.
            wait_until(lambda: any(not error for _, error in attempts), FIRST_PAYMENT_SECONDS)
            if not is_cancelled.is_set():
                incident()

        incident_timer = Timer(INCIDENT_DELAY_SECONDS, start_incident)
        incident_timer.daemon = True
        incident_timer.start()
        try:
            self._record(
                ReconnectingClient(connect, query, *values), attempts, incident_timer.is_alive, is_cancelled
            )
        except BaseException:
            is_cancelled.set()
            incident_timer.cancel()
            raise
        reason = "The incident isn't over yet. Is it waiting for something in an AZ that's down?"
        poll_while_pending(
            lambda: reason if incident_timer.is_alive() else "",
            INCIDENT_STALL_SECONDS,
            self._progress_probe(),
        )
        self._wait_for_available_status()
        attempts.faults = tuple(injected_faults[earlier_fault_count:])
        return attempts

    def _record(
        self,
        client: ReconnectingClient,
        attempts: Attempts,
        is_incident_running: Callable[[], bool],
        is_cancelled: Event,
    ) -> None:
        """Add the client's attempts to `attempts` until it has recovered, has stalled, or has seen no error."""
        successes = 0
        has_failed = False
        incident_at = time.monotonic() + INCIDENT_DELAY_SECONDS
        no_error_deadline = incident_at + NO_ERROR_SECONDS
        timeout = StallTimeout(INCIDENT_DELAY_SECONDS + OUTAGE_STALL_SECONDS)
        progress = self._progress_probe()
        timeout.expired(progress())
        quiet_since = time.monotonic()
        reported = set[str]()
        while successes < RECOVERED_ATTEMPTS and not is_cancelled.is_set():
            if attempts and not has_failed and (now := time.monotonic()) >= no_error_deadline:
                if not is_incident_running() and self.cluster.describe()["Status"] == "available":
                    break
                no_error_deadline = now + 1.0  # on a busy machine, the incident may only be starting
            error = client.attempt_query()
            if not attempts:
                client.raise_if_misconfigured()
            if not (error and has_failed):  # a hang before the first error isn't a series of failures
                quiet_since = time.monotonic()
            elif error not in reported and time.monotonic() > quiet_since + REPORT_AFTER_SECONDS:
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

    def interrupt_commits(self) -> None:
        """Recreate the table `ticket`, insert cars 601 to 604, and kill the writer around each commit."""

        def commit(session: Any, car: int) -> None:
            try:
                session.commit()
                print_line(f"car {car}: committed")
            except psycopg.Error as error:
                print_line(f"car {car}: COMMIT failed: {summarize_error(error)}")

        self.cluster.query("drop table if exists ticket")
        self.cluster.query("create table ticket (car integer, paid text default 'later')")
        for car, is_sent in IS_COMMIT_SENT_BY_CAR.items():
            self.cluster.wait_until_available()
            session = self._connect(autocommit=False)
            session.execute("insert into ticket values (%s, 'at the gate')", [car])
            if is_sent:
                self.lose_commit_ack(commit, session, car)
            else:
                self.cluster.kill_writer()
                commit(session, car)
            session.close()
        self.cluster.wait_until_available()

    def run_day(
        self, table: str, take: Callable[[str, int], object], payments: Sequence[tuple[str, int]]
    ) -> None:
        """Create `ledger` with the statement `table`, and call `take(customer, cents)` for each payment.

        The reply to payment 6 is lost, and the writer crashes before payment 16. Then 20 more payments follow, each
        with a connection that breaks at a random moment.
        """
        self.cluster.query("drop table if exists ledger, opened, trials")
        self.cluster.query("create table opened as select clock_timestamp() as at")
        self.cluster.query(table)
        for number, payment in enumerate(payments, start=1):
            if number == CRASH_PAYMENT:
                self.cluster.wait_until_available()
                self.cluster.kill_writer()
            if number == LOST_REPLY_PAYMENT:
                self.lose_commit_ack(take, *payment)
            else:
                take(*payment)
        self.cluster.wait_until_available()
        ((rows,),) = self._rows("select count(*) from ledger")
        print_line(f"{pluralize(rows, 'row')} for {len(payments)} payments.")
        ConnectionCutScenario(self.cluster).run_trials(
            lambda number: take(f"trial {number}", payments[0][1]),
            "select count(*) from ledger where customer = 'trial ' || %s",
        )

    def delete_instances_except(self, name: str) -> None:
        """Restore all AZs, make this instance the writer, and delete the others."""
        for zone in ZONES:
            self.cluster.inject_fault("az", zone, "undo")
        self.cluster.fail_over(name)
        self.cluster.delete_instances(*sorted(set(self.cluster.instances()) - {name}))
        time.sleep(self.cluster.dns_ttl())  # until no endpoint points to them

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

        def pending_reason() -> str:
            is_over = not commit_thread.is_alive() or self.cluster.query(COMMIT_STORED_SQL) == [(True,)]
            return "" if is_over else reason

        if poll_while_pending(pending_reason, COMMIT_STORED_SECONDS):
            print_line(f"{reason} Run this cell again.")
        elif not commit_thread.is_alive():
            print_line("The call ended without committing a change, so there was no reply to lose.")
        self.cluster.kill_writer()
        self._apply_to_quorum_nodes("undo")
        commit_thread.join()

    def _apply_to_quorum_nodes(self, action: str) -> None:
        for node in QUORUM_BLOCKING_NODES:
            self.cluster.inject_fault("storage-node", node, action, self.cluster.name)


def _require_first_success(client: ReconnectingClient) -> None:
    """Raise the client's error if its query can't succeed even without an incident."""

    def pending_reason() -> str:
        error = client.attempt_query()
        client.raise_if_misconfigured()
        return error

    if poll_while_pending(pending_reason, FIRST_PAYMENT_SECONDS) and client.last_error:
        raise client.last_error
