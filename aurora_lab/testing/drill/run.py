"""Runs a drill: one incident after another, while the program writes."""

from __future__ import annotations

import math
import random
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing, nullcontext, suppress
from dataclasses import replace

import psycopg
import pymysql
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.emulator.client.client import RegionError, RegionUnresponsiveError
from aurora_lab.emulator.endpoints.packet_loss import can_drop_packets
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS, ProgramCluster
from aurora_lab.testing.drill import sockets
from aurora_lab.testing.drill.examples import detect_driver
from aurora_lab.testing.drill.findings import record_mistakes
from aurora_lab.testing.drill.incidents import (
    Incident,
    IncidentContext,
    UnsupportedIncidentError,
)
from aurora_lab.testing.drill.invariants import InvariantChecker
from aurora_lab.testing.drill.outcome import (
    BASELINE_BUCKETS,
    DEGRADED_THROUGHPUT_RATIO,
    STEADY_SECONDS,
    DrillError,
    Limits,
    Outcome,
)
from aurora_lab.testing.drill.output import (
    describe_exit,
    find_exit_message,
    has_recurring_errors,
    last_new_error,
    lines_before_exit,
    output_excerpt,
)
from aurora_lab.testing.drill.plan import FaultProgress, Plan
from aurora_lab.testing.drill.positions import Point
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.reads import ReadMonitor
from aurora_lab.testing.drill.recorder_factory import create_recorder
from aurora_lab.testing.drill.repeats import merge_outcomes, needs_another_injection
from aurora_lab.testing.drill.write_analysis import WriteAnalyzer
from aurora_lab.testing.write_probe import DrillProbe

FIRST_WRITE_TIMEOUT_SECONDS = 60.0
"""Generous, because even a small Java program needs over 30 seconds on a busy machine."""
TOLERATED_PAUSE_SECONDS = 0.5
"""A pause up to this length never counts as an interruption, however fast the program usually writes."""
QUIET_SECONDS = 2.0
"""The shortest time for which a shared database is watched for other clients' writes."""
POLL_SECONDS = 0.05
THROUGHPUT_SAMPLE_SECONDS = 3.0
"""The time over which throughput is measured to detect workers that have exited."""
MAX_CONTROL_RUN_SECONDS = 30.0
"""The limit on a run without faults that shows whether a part of a program stops by itself."""
RETRY_SECONDS = 0.5
"""The time after a recovery that is left out of the next baseline, because it has the retries."""
JITTER_INTERVALS = 4
"""A fault comes at a random moment within this many of the program's write intervals, or within a second."""
BASELINE_SECONDS = 2.0
"""How much of the calm before a fault is its baseline, unless the program writes rarely."""
WARM_UP_SECONDS = 5.0
"""How long a program runs before its first fault, so that the drill knows its less frequent kinds of transaction."""
FREQUENT_SECONDS = 0.5
"""The drill waits for a kind with a longer interval only at the end of an incident."""
NO_READERS_NOTE = "It wasn't seen to connect to a reader, so this fault wasn't repeated."
INFRASTRUCTURE_ERRORS = (TimeoutError, RegionError, BotoCoreError, ClientError, psycopg.Error, pymysql.Error)
"""Failures of the cluster, or of the drill's connection to it, for which the program isn't to blame."""


def _wait_for_success(probe: DrillProbe, since: float) -> float:
    """Return the time of the probe's first write after `since`, or `since` if there is none in time."""
    wait_until(lambda: probe.last_success > since, READY_TIMEOUT_SECONDS)
    return next((at for at in probe.success_times if at > since), since)


class Drill:
    """Runs a program through incidents and measures how it recovers. `seed` determines their order and timing."""

    def __init__(
        self,
        cluster: ProgramCluster,
        program: ProgramUnderTest,
        limits: Limits,
        seed: int,
        progress: LineWriter = lambda _step: None,
        *,
        skip_reasons: Mapping[str, str] | None = None,
        restart_on_exit: bool = False,
        first_write_timeout: float = FIRST_WRITE_TIMEOUT_SECONDS,
        history_table: str = "",
        repeats: int = 1,
        check_reads: bool = False,
        downtime: float | None = None,
        refuses_connections: bool = True,
        is_shared: bool = False,
        invariants: Sequence[str] = (),
        check_kinds: bool = False,
        on_fault: Callable[[FaultProgress], None] | None = None,
        check_resources: Callable[[], None] = lambda: None,
    ) -> None:
        """Start recording the program's writes.

        - `skip_reasons` gives the reason for each incident that is skipped, by name.
        - `restart_on_exit` restarts the program when it exits, which then isn't a mistake.
        - `first_write_timeout` is the number of seconds that the program has for its first write.
        - `history_table` names a table that keeps all of the program's writes and their times.
        - `repeats` is the number of injections of each repeatable incident, because a single one hits a random point
          in the program. See `needs_another_injection`.
        - `check_reads` requires the program to keep reading, too.
        - `downtime` is the number of seconds for which each outage of the writer is held.
        - `refuses_connections` says whether the program connects to addresses that can give it a socket error.
        - `is_shared` says whether other clients may be using the database.
        - `invariants` are queries that must hold before the first fault and after each recovery.
        - `check_kinds` requires the program to resume each regular kind of transaction.
        - `on_fault` is called before each fault, instead of `progress`.
        - `check_resources` raises DrillError if the drill has to end.
        """
        self._cluster = cluster
        self._program = program
        self._limits = limits
        self._rng = random.Random(seed)
        self._progress = progress
        self._plan = Plan(cluster, skip_reasons or {}, repeats, downtime)
        self._restart_on_exit = restart_on_exit
        self._first_write_timeout = first_write_timeout
        self._history_table = history_table
        self._is_program_healthy = False
        """Whether the program is running and has recovered from the last incident."""
        self._started_at = 0.0
        self._first_write_at = 0.0
        self._has_lost_hosts: Callable[[], bool] = lambda: False
        self._read_tables: set[str] = set()
        self._calm: tuple[float, float] | None = None
        """When the last fault was over, and the program's last write until then. The next baseline can begin there."""
        self._check_kinds = check_kinds
        self._on_fault = on_fault
        self._check_resources = check_resources
        self._recovered_at = 0.0
        self._unreported: list[Outcome] = []
        self._on_outcome: Callable[[Outcome], None] = lambda _outcome: None
        self._refuses_connections = refuses_connections
        self._is_shared = is_shared
        self._has_other_writer = False
        self._quiet_seconds = QUIET_SECONDS
        """How long a shared database must go without a write before the program starts."""
        self._invariants = InvariantChecker(cluster, invariants, limits)
        self._recorder = create_recorder(cluster)
        self._analyzer = WriteAnalyzer(
            self._recorder, program, keeps_history=bool(history_table), progress=progress
        )
        self._read_monitor = ReadMonitor(cluster, self._recorder) if check_reads else None
        self._recorder.start()

    def run(
        self,
        incidents: Sequence[Incident],
        *,
        in_order: bool = False,
        on_outcome: Callable[[Outcome], None] = lambda _outcome: None,
    ) -> list[Outcome]:
        """Run the incidents in random order, and pass each outcome to `on_outcome` as soon as it is known.

        With `in_order`, keep their order and stop at the first failure. Raise DrillError if the program doesn't keep
        writing even without faults.
        """
        plan = self._plan
        self._on_outcome = on_outcome
        outcomes: list[Outcome] = []
        with ExitStack() as stack:
            stack.callback(self._report_outcomes, is_final=True)
            # The recorder stops last, because it could deadlock with a client that still writes.
            stack.callback(self._recorder.stop, self._history_table)
            probe = stack.enter_context(closing(self._recorder.start_probe()))
            stack.callback(self._program.stop)
            plan.schedule(incidents if in_order else self._rng.sample(incidents, len(incidents)))
            while plan.upcoming:
                outcome = self._run_incident(plan.upcoming[0], probe)
                del plan.upcoming[0]
                outcomes.append(outcome)
                self._unreported.append(outcome)
                # After a mistake, the program is restarted, and would forget its pending retries.
                if outcome.mistakes or not plan.upcoming:
                    self._verify_late_retries()
                self._report_outcomes()
                if in_order and not outcome.passed:
                    break
        return outcomes

    def _report_outcomes(self, *, is_final: bool = False) -> None:
        """Report the outcomes in their order, up to one that still waits for a check."""
        while self._unreported and (is_final or self._unreported[0] not in self._invariants.deferred):
            self._on_outcome(self._unreported.pop(0))

    def _verify_late_retries(self) -> None:
        if deferred := self._invariants.deferred:
            self._progress("waiting for late retries")
            with suppress(*INFRASTRUCTURE_ERRORS):  # the report then says that they weren't checked
                self._invariants.verify_late_retries()
            self._check_resources()
            record_mistakes(deferred[-1], self._limits)

    def _start_program(self, probe: DrillProbe) -> None:
        """Start the program and wait for its first write. May raise DrillError."""
        if self._is_shared and not self._has_other_writer:
            self._has_other_writer = self._detect_other_writer(probe)
        self._progress("waiting for the program's first write")
        started_at = time.time()
        timeout = StallTimeout(self._first_write_timeout)
        self._started_at = started_at
        self._calm = None
        self._has_lost_hosts = self._program.resolution.watch_mount()
        try:
            self._program.start()
        except OSError as error:
            raise DrillError(f"The program can't be started: {error}.") from error
        while probe.last_program_write < started_at:
            self._check_resources()
            if self._program.exit_code is not None:
                raise DrillError(
                    f"The program {describe_exit(self._program.exit_code)} before it had written anything. "
                    f"{self._describe_output()}"
                )
            if timeout.expired():
                raise DrillError(
                    f"The program wrote nothing to the cluster in {self._first_write_timeout:.0f} s. It must "
                    "connect with $DATABASE_URL (or the other variables that `aurora-lab drill --help` lists) "
                    f"and keep writing. {self._describe_output()}"
                )
            time.sleep(POLL_SECONDS)
        self._first_write_at = time.time()

    def _detect_other_writer(self, probe: DrillProbe) -> bool:
        """Return whether the database gets a write while the program isn't running."""
        since = time.time() + TOLERATED_PAUSE_SECONDS  # the stopped program's last commit may still arrive
        wait_until(
            lambda: probe.last_success > since + self._quiet_seconds,
            READY_TIMEOUT_SECONDS + self._quiet_seconds,
        )
        return probe.last_program_write > since

    def _describe_output(self) -> str:
        lines = output_excerpt(self._program.recent_output())
        return "\n".join(["It printed:", *lines]) if lines else "It printed nothing."

    def _run_incident(self, incident: Incident, probe: DrillProbe) -> Outcome:
        """Inject an incident as often as needed, and return the worst outcome."""
        if reason := self._plan.skip_reasons.get(incident.name):
            return Outcome(incident.name, incident.description, skipped=reason)
        outcomes: list[Outcome] = []
        self._analyzer.begin_incident()
        try:
            try:
                while needs_another_injection(
                    outcomes,
                    self._plan.count_repeats(incident),
                    has_positions_left=incident.covers_positions and self._has_positions_left(),
                ):
                    outcomes.append(self._inject_and_measure(incident, len(outcomes), probe))
                    self._invariants.verify(outcomes[-1], f"after fault {len(outcomes)} of {incident.name}")
                    self._check_resources()
                    record_mistakes(outcomes[-1], self._limits)
                    if outcomes[-1].mistakes and self._has_lost_hosts():
                        raise RegionError("/etc/hosts was replaced, so the endpoints no longer resolved")
                    if outcomes[-1].mistakes:
                        outcomes[-1].failed_fault = len(outcomes)
                        outcomes[-1].failed_positions = self._analyzer.last_positions
                    self._plan.detect_reader_use()
                    self._report_outcomes()
            except UnsupportedIncidentError as error:
                if not outcomes:
                    return Outcome(incident.name, incident.description, skipped=str(error))
            worst = merge_outcomes(outcomes)
            if not worst.mistakes:
                self._record_stopped_kinds(worst, probe, math.inf)
                self._check_resources()
                record_mistakes(worst, self._limits)
            if incident.affects_only_readers and self._plan.count_repeats(incident) < self._plan.repeats:
                worst.note = NO_READERS_NOTE
            self._record_positions(incident, worst)
            if self._plan.repeats > 1 and worst.has_fewer_sessions and not worst.mistakes:
                self._detect_lost_workers(
                    worst, sum(outcomes[0].transactions[:BASELINE_BUCKETS]) / STEADY_SECONDS, probe
                )
        except INFRASTRUCTURE_ERRORS as error:
            self._is_program_healthy = False
            with suppress(*INFRASTRUCTURE_ERRORS):
                self._cluster.wait_until_healthy()
            failure = f"the drill itself failed, not your program ({_describe_failure(error)})"
            return Outcome(incident.name, incident.description, skipped=failure, went_wrong=True)
        self._invariants.defer_late_retries(worst)
        return worst

    def _has_positions_left(self) -> bool:
        coverage = self._analyzer.coverage
        return bool(coverage.left or coverage.find_commits(self._analyzer.unfinished_work.untested_steps))

    def _record_positions(self, incident: Incident, outcome: Outcome) -> None:
        coverage = self._analyzer.coverage
        outcome.positions_struck = coverage.describe(coverage.struck)
        if outcome.mistakes:  # the first one ends the repetitions
            return
        if incident.lost_ack_injections:
            outcome.untested_steps = self._analyzer.unfinished_work.untested_steps
        if incident.covers_positions:
            outcome.positions_left = coverage.describe(coverage.left)
            outcome.positions_missed = coverage.describe(coverage.missed)
            outcome.strikes_needed = outcome.strikes + len(coverage.left)

    def _prepare_fault(
        self, incident: Incident, number: int, probe: DrillProbe
    ) -> tuple[Outcome, IncidentContext, float]:
        """Watch the program and choose a position. The last result is the time at which the baseline began."""
        calm_start, write_interval = self._ensure_steady_writes(probe)
        baseline_start = max(calm_start, time.time() - BASELINE_SECONDS * max(1.0, 2 * write_interval))
        outcome = self._create_outcome(incident, write_interval)
        self._invariants.before_fault(outcome)
        with self._cluster.fixed_roles():
            if not number:
                self._observe_reads()
            self._recorder.prepare_for_fault()
            return outcome, self._create_context(incident, number, calm_start, write_interval), baseline_start

    def _inject_and_measure(self, incident: Incident, number: int, probe: DrillProbe) -> Outcome:
        """Inject an incident once. May raise `UnsupportedIncidentError` or one of `INFRASTRUCTURE_ERRORS`."""
        program = self._program
        recorder = self._recorder
        outcome, context, baseline_start = self._prepare_fault(incident, number, probe)
        write_interval = outcome.pace
        loaded_files = program.loaded_files
        count_refusals = recorder.start_refusal_counter()
        baseline_output = program.recent_output(baseline_start)
        record_lookups = self._watch_lookups(outcome)
        self._announce(incident, number, context)
        context.mark_start()
        with (
            self._cluster.hold_outage(outcome.held_downtime) if outcome.held_downtime else nullcontext(),
            incident.inject(context),
        ):
            # A server that has vanished can't be queried, so in that case reuse the counter from before the fault.
            count_later_refusals = (
                count_refusals if incident.hangs_connections else recorder.start_refusal_counter()
            )
            recovered_at = self._wait_for_program_recovery(probe, context, outcome.held_downtime)
            begin = context.started_at
            end = time.time()
            allowed_delay = self._limits.allowed_delay(probe.longest_downtime(begin, end))
            if recovered_at is not None:
                self._find_stuck_workers(
                    outcome, (baseline_start, begin, recovered_at), allowed_delay, write_interval
                )
                if self._has_stopped_altogether(outcome, probe):
                    recovered_at = None
                    end = time.time()
                    outcome.silent = []
                    outcome.unread = []
            outcome.wrote_again = recovered_at is not None
            # Read these now, because undoing the fault may break a connection that only hung.
            outcome.exit_code = program.exit_code
            output = program.recent_output(begin)
            outcome.errors_continue = has_recurring_errors(
                program.timestamped_output(max(begin, probe.up_since)), baseline_output, time.time()
            )
            if outcome.exit_code is not None:  # the report should show the whole outage
                wait_until(lambda: probe.is_up, outcome.held_downtime)
            undone_at = time.time()
        self._is_program_healthy = outcome.wrote_again and not outcome.silent and not outcome.unread
        undone = time.time(), probe.last_program_write
        outcome.driver = detect_driver([*loaded_files, *output], self._cluster.engine)
        outcome.last_line = self._find_last_line(outcome, begin, output, baseline_output)
        outcome.refused_writes, outcome.refused_logins = count_refusals()
        outcome.still_refused = outcome.refused_writes > 0 and count_later_refusals()[0] > 0
        self._wait_for_incident_end(probe, allowed_delay + write_interval if outcome.wrote_again else 0)
        record_lookups()
        outcome.reported_closed_connections = incident.hangs_connections and wait_until(
            lambda: last_new_error(program.recent_output(undone_at), baseline_output),
            STEADY_SECONDS if outcome.waiting else 0,
        )
        if outcome.exit_code is not None:  # it may have exited long before the database recovered
            end = _wait_for_success(probe, end)
        outcome.downtime = probe.longest_downtime(begin, end)
        self._recovered_at = recovered_at or end
        with self._cluster.fixed_roles():
            self._analyzer.analyze(outcome, context, baseline_start, recovered_at, end)
            # Undoing a fault can break connections, and a lesson's history must keep its faults apart.
            if not (outcome.waiting or incident.is_permanent or self._history_table):
                self._calm = self._find_early_calm(outcome) or undone
            self._confirm_stopped_work(outcome, probe)
        return outcome

    def _find_last_line(self, outcome: Outcome, begin: float, output: list[str], baseline: list[str]) -> str:
        if outcome.exit_code is None:
            return last_new_error(output, baseline)
        return find_exit_message(lines_before_exit(self._program.timestamped_output(begin)))

    def _find_early_calm(self, outcome: Outcome) -> tuple[float, float] | None:
        """Return a moment soon after the recovery, if each of the program's sessions had written again by then."""
        at = self._recovered_at + RETRY_SECONDS
        if outcome.pace > RETRY_SECONDS / 2:
            return None
        counts = self._recorder.transactions_per_session(self._recovered_at, at)
        return (at, at) if len(counts) >= outcome.sessions_before else None

    def _has_stopped_altogether(self, outcome: Outcome, probe: DrillProbe) -> bool:
        """Return whether a program that seems to have lost a part has only finished its work in progress."""
        idle_seconds = time.time() - probe.last_program_write
        return bool(outcome.silent or outcome.unread) and idle_seconds > self._limits.gap + outcome.pace

    def _announce(self, incident: Incident, number: int, context: IncidentContext) -> None:
        if self._on_fault:
            self._on_fault(self._plan.begin_fault(number, context.target, self._analyzer.coverage))
        else:
            self._progress(incident.description)

    def _observe_reads(self) -> None:
        """Once for each incident is enough, since each later fault comes right after the tables were read again."""
        self._plan.detect_reader_use()
        if self._read_monitor:
            self._read_tables = self._read_monitor.find_steadily_read_tables()

    def _confirm_stopped_work(self, outcome: Outcome, probe: DrillProbe) -> None:
        if not outcome.unread:
            self._record_stopped_kinds(outcome, probe, FREQUENT_SECONDS)
        elif outcome.exit_code is None:
            outcome.unread = self._find_tables_read_without_faults(outcome.unread, probe)
        else:
            outcome.unread = []

    def _record_stopped_kinds(self, outcome: Outcome, probe: DrillProbe, max_interval: float) -> None:
        """Record the kinds that haven't run since the last recovery, among those with at most this interval."""
        if not (self._check_kinds and self._is_program_healthy and outcome.exit_code is None):
            return
        monitor = self._analyzer.kinds
        delay = self._limits.allowed_delay(outcome.downtime)
        kinds = {kind: interval for kind, interval in monitor.expected.items() if interval <= max_interval}
        if not (
            missing := monitor.find_missing(kinds, self._recovered_at, delay, self._keep_program_running)
        ):
            return
        self._is_program_healthy = False
        outcome.exit_code = self._program.exit_code
        if outcome.exit_code is not None:
            outcome.last_line = self._find_last_line(outcome, 0, [], [])
            return
        finished = {}
        with suppress(DrillError):  # without a control run, the finding stands
            self._start_control_run(probe, "checking whether that work also stops without a fault")
            finished = monitor.find_missing(missing, time.time(), delay, self._keep_program_running)
        monitor.expected.clear()
        outcome.stopped_kinds = [monitor.describe(kind) for kind in missing if kind not in finished]
        outcome.finished_kinds += map(monitor.describe, finished)

    def _wait_for_incident_end(self, probe: DrillProbe, write_timeout: float) -> None:
        """Wait until the cluster is healthy. If a history is kept, also wait for the program's next write.

        A failover is reported as completed some time after the new writer accepts writes. The history has to reach
        past that event, because the lessons' checks compare the two.
        """
        self._cluster.wait_until_healthy()
        self._invariants.fault_ended_at = time.time()
        if self._history_table:
            healthy_at = time.time()
            wait_until(lambda: probe.last_program_write > healthy_at, write_timeout)

    def _find_stuck_workers(
        self,
        outcome: Outcome,
        times: tuple[float, float, float],
        allowed_delay: float,
        write_interval: float,
    ) -> None:
        """Record the parts of a program that haven't recovered. `times` are those of baseline, fault and recovery."""
        # A worker that exited at its first refusal is gone by now, so later refusals come from a live worker.
        count_latest_refusals = None if outcome.hangs_connections else self._recorder.start_refusal_counter()
        with self._cluster.fixed_roles():
            outcome.silent = self._find_unwritten_tables(*times, allowed_delay)
        outcome.refusals_continue = count_latest_refusals is not None and count_latest_refusals()[0] > 0
        if self._read_tables and self._read_monitor and not outcome.silent:
            outcome.unread = self._read_monitor.find_unread_tables(
                self._read_tables, allowed_delay + write_interval
            )
        if outcome.hangs_connections:
            outcome.waiting = self._count_hung_connections()

    def _watch_lookups(self, outcome: Outcome) -> Callable[[], None]:
        """Return a function that records whether the program has since reached a new writer without a lookup."""
        has_resolved = self._program.resolution.watch_lookups()
        old_writer = self._writer_port()

        def record() -> None:
            outcome.sees_lookups = has_resolved is not None
            if has_resolved and outcome.wrote_again:
                outcome.has_cached_address = not has_resolved() and self._writer_port() != old_writer

        return record

    def _writer_port(self) -> int:
        """Identify the writer's server. Its name wouldn't do, because a switchover gives that to another server."""
        instances = self._cluster.status()["instances"]
        return next(int(instance["server_port"]) for instance in instances if instance["role"] == "writer")

    def _create_outcome(self, incident: Incident, write_interval: float) -> Outcome:
        return Outcome(
            incident.name,
            incident.description,
            pace=write_interval,
            has_other_writer=self._has_other_writer,
            engine=self._cluster.engine,
            hangs_connections=incident.hangs_connections,
            held_downtime=self._plan.held_downtime(incident),
            is_retry_untested=bool(incident.lost_ack_injections),
            refuses_connections=self._refuses_connections,
            drops_packets=can_drop_packets(),
        )

    def _create_context(
        self, incident: Incident, number: int, calm_start: float, write_interval: float
    ) -> IncidentContext:
        context = IncidentContext(self._cluster, self._recorder, self._rng, write_interval=write_interval)
        context.is_repeat = number > 0
        context.loses_commit = number in incident.lost_commit_injections
        context.loses_acks = number in incident.lost_ack_injections and not context.loses_commit
        self._analyzer.learn_transactions(calm_start, write_interval)
        if (context.loses_acks or context.loses_commit) and (
            target := self._analyzer.coverage.choose(
                self._analyzer.unfinished_work.untested_steps,
                write_interval,
                loses_ack=context.loses_acks,
                covers_all=incident.covers_positions,
            )
        ):
            context.target = replace(target, pause_program=self._program.pause)
            context.loses_acks = target.position.point == Point.AFTER_COMMIT
            context.loses_commit = not context.loses_acks
        return context

    def _ensure_steady_writes(self, probe: DrillProbe) -> tuple[float, float]:
        """Wait until the program writes steadily, restarting it if needed. May raise DrillError.

        Return the start of the steady period and the longest interval between two writes.
        """
        if not self._is_program_healthy or self._has_lost_hosts():
            self._program.stop()
            self._start_program(probe)
        baseline_start, previous_write = self._calm or (time.time(), probe.last_program_write)
        self._calm = None
        write_interval = self._measure_write_interval(probe, baseline_start, previous_write)
        # It may only have paused during start-up.
        if write_interval is not None and write_interval > STEADY_SECONDS:
            second_interval = self._measure_write_interval(probe, time.time(), probe.last_program_write)
            write_interval = second_interval and min(write_interval, second_interval)
        may_have_other_writer = self._is_shared and not self._has_other_writer
        if may_have_other_writer and write_interval is not None and write_interval > self._quiet_seconds:
            # Such rare writes may come from another client, which was idle when the program started.
            self._quiet_seconds = 2 * write_interval
            self._is_program_healthy = False
            return self._ensure_steady_writes(probe)
        if self._check_kinds:
            time.sleep(max(0.0, self._first_write_at + WARM_UP_SECONDS - time.time()))
        time.sleep(self._rng.random() * min(1.0, JITTER_INTERVALS * (write_interval or 0.0)))
        if write_interval is not None and (self._restart_on_exit or self._program.exit_code is None):
            return baseline_start, write_interval
        if self._is_program_healthy:  # this may be a late effect of the last incident
            self._is_program_healthy = False
            return self._ensure_steady_writes(probe)
        code = self._program.exit_code
        problem = (
            f"wrote nothing more for {self._first_write_timeout:.0f} s"
            if code is None
            else describe_exit(code)
        )
        raise DrillError(
            f"The program {problem}, although no fault had been injected since it started. It has to keep "
            f"writing. {self._describe_output()}"
        )

    def _measure_write_interval(self, probe: DrillProbe, since: float, previous_write: float) -> float | None:
        """Watch the program and return the longest interval between two writes, or None if it stops writing.

        `previous_write` is its last write before `since`.
        """
        write_interval = 0.0
        if (latest_write := probe.last_program_write) > previous_write:
            write_interval = self._recorder.longest_write_gap(previous_write, latest_write)
            previous_write = latest_write
        timeout = StallTimeout(self._first_write_timeout)
        deadline = max(since + STEADY_SECONDS, time.time())
        while previous_write < deadline:
            latest_write = probe.last_program_write
            write_interval = max(write_interval, latest_write - previous_write)
            previous_write = latest_write
            if not self._keep_program_running() or timeout.expired(previous_write):
                return None
            time.sleep(POLL_SECONDS)
        return write_interval

    def _keep_program_running(self) -> bool:
        """Return whether the program is running, after restarting it if it has exited and restarts are enabled."""
        self._check_resources()
        if self._program.exit_code is not None and self._restart_on_exit:
            self._program.stop()
            self._program.start()
            return True
        return self._program.exit_code is None

    def _wait_for_program_recovery(
        self, probe: DrillProbe, context: IncidentContext, held_downtime: float
    ) -> float | None:
        """Wait until the program writes steadily again. Return the time at which that began, or None on timeout.

        Raise TimeoutError if the database stays down, because the program isn't to blame for that.
        """
        max_pause = max(TOLERATED_PAUSE_SECONDS, 2 * context.write_interval)
        steady_since = time.time()

        def start_program_timeout() -> StallTimeout:
            downtime = probe.longest_downtime(context.started_at, time.time())
            return StallTimeout(
                self._limits.allowed_delay(downtime) + STEADY_SECONDS + context.write_interval
            )

        database_seconds = READY_TIMEOUT_SECONDS + held_downtime
        database_timeout = StallTimeout(database_seconds)
        program_timeout = start_program_timeout()
        while not program_timeout.expired():
            if database_timeout.expired():
                raise TimeoutError("the database didn't accept writes again in time")
            now = time.time()
            if probe.is_up:
                database_timeout = StallTimeout(database_seconds)
            else:
                steady_since = now
                program_timeout = start_program_timeout()
            if now - probe.last_program_write > max_pause:
                steady_since = now
            if now - steady_since > STEADY_SECONDS and probe.last_program_write > steady_since:
                return steady_since
            if not self._keep_program_running():
                break
            time.sleep(POLL_SECONDS)
        return None

    def _find_unwritten_tables(
        self, baseline_start: float, begin: float, recovered_at: float, seconds: float
    ) -> list[str]:
        """Return the tables that were written steadily before `begin`, but not within `seconds` of the recovery."""
        unwritten = self._recorder.steadily_written_tables(baseline_start, begin)

        def all_written() -> bool:
            unwritten.difference_update(self._recorder.active_tables(recovered_at, baseline_start))
            return not unwritten or self._program.exit_code is not None

        wait_until(all_written, seconds, TOLERATED_PAUSE_SECONDS)
        return sorted(unwritten) if self._program.exit_code is None else []

    def _count_hung_connections(self) -> int:
        """Return the number of the program's connections that wait too long on a request that no server reads."""
        waiting = self._program.client_addresses(self._cluster.port)

        def all_closed() -> bool:
            waiting.intersection_update(sockets.clients_with_pending_requests(waiting))
            return not waiting

        wait_until(all_closed, self._limits.gap, POLL_SECONDS)
        return len(waiting)

    def _start_control_run(self, probe: DrillProbe, step: str) -> None:
        """Restart the program, and let it run without faults for as long as it had run, up to a limit.

        That rules out a harmless cause: it may have finished a task, such as filling a cache, just as the fault began.
        """
        age = min(time.time() - self._started_at, MAX_CONTROL_RUN_SECONDS)
        self._program.stop()
        self._start_program(probe)
        self._progress(step)
        time.sleep(max(0.0, self._started_at + age - time.time()))
        self._is_program_healthy = True

    def _find_tables_read_without_faults(self, tables: list[str], probe: DrillProbe) -> list[str]:
        assert self._read_monitor is not None
        self._start_control_run(probe, "checking whether the program stops reading by itself")
        finished = set(self._read_monitor.find_unread_tables(set(tables), self._limits.gap))
        self._read_tables -= finished
        return sorted(set(tables) - finished)

    def _detect_lost_workers(self, outcome: Outcome, baseline_rate: float, probe: DrillProbe) -> None:
        """Distinguish workers that have exited from a pool that has shrunk, and update the outcome's mistakes.

        Workers have exited if the program commits fewer than `baseline_rate` transactions per second, and a restart
        brings back both the connections and the throughput.
        """
        self._progress("checking whether all of the program's workers recover")
        timeout = StallTimeout(self._limits.allowed_delay(outcome.downtime))
        count_refusals = self._recorder.start_refusal_counter()
        while True:
            outcome.sessions_after, rate = self._measure_throughput()
            if not outcome.has_fewer_sessions or timeout.expired():
                break
        outcome.refusals_continue = outcome.has_fewer_sessions and count_refusals()[0] > 0
        if not outcome.has_fewer_sessions or not 0 < rate <= DEGRADED_THROUGHPUT_RATIO * baseline_rate:
            return
        self._is_program_healthy = False
        try:
            self._ensure_steady_writes(probe)
        except DrillError:  # there is no baseline to compare with
            return
        sessions, new_rate = self._measure_throughput()
        if sessions > outcome.sessions_after and rate <= DEGRADED_THROUGHPUT_RATIO * new_rate:
            outcome.work_left = rate / new_rate
            record_mistakes(outcome, self._limits)

    def _measure_throughput(self) -> tuple[int, float]:
        """Watch the program and return its number of writing sessions and its transactions per second."""
        begin = time.time()
        time.sleep(THROUGHPUT_SAMPLE_SECONDS)
        per_session = self._recorder.transactions_per_session(begin, begin + THROUGHPUT_SAMPLE_SECONDS)
        return len(per_session), sum(per_session) / THROUGHPUT_SAMPLE_SECONDS


def _describe_failure(error: Exception) -> str:
    if isinstance(error, RegionUnresponsiveError):
        # Its advice, `aurora-lab stop`, would stop the user's own region instead of a temporary one.
        return f"the region didn't respond: {error.__cause__}"
    return " ".join(str(error).split()).rstrip(".")
