"""Injects one fault, and measures how the program recovers from it."""

import random
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace

from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.emulator.endpoints.packet_loss import can_drop_packets
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS, ProgramCluster
from aurora_lab.testing.drill import sockets
from aurora_lab.testing.drill.examples import detect_driver
from aurora_lab.testing.drill.findings import record_mistakes
from aurora_lab.testing.drill.incidents import (
    Incident,
    IncidentContext,
)
from aurora_lab.testing.drill.invariants import InvariantChecker
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import (
    DEGRADED_THROUGHPUT_RATIO,
    STEADY_SECONDS,
    DrillError,
    Outcome,
)
from aurora_lab.testing.drill.output import (
    find_exit_message,
    has_recurring_errors,
    last_new_error,
    lines_before_exit,
)
from aurora_lab.testing.drill.plan import Plan
from aurora_lab.testing.drill.positions import Point
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.reads import ReadMonitor
from aurora_lab.testing.drill.recorder import Recorder
from aurora_lab.testing.drill.supervisor import POLL_SECONDS, TOLERATED_PAUSE_SECONDS, Supervisor
from aurora_lab.testing.drill.write_analysis import WriteAnalyzer
from aurora_lab.testing.write_probe import DrillProbe

THROUGHPUT_SAMPLE_SECONDS = 3.0
"""The time over which throughput is measured to detect workers that have exited."""
RETRY_SECONDS = 0.5
"""The time after a recovery that is left out of the next baseline, because it has the retries."""
BASELINE_SECONDS = 2.0
"""How much of the calm before a fault is its baseline, unless the program writes rarely."""
FREQUENT_SECONDS = 0.5
"""The drill waits for a kind with a longer interval only at the end of an incident."""


@dataclass
class FaultMeter:
    """Measures a drill's faults, one at a time."""

    _cluster: ProgramCluster
    _program: ProgramUnderTest
    _recorder: Recorder
    _probe: DrillProbe
    _supervisor: Supervisor
    _analyzer: WriteAnalyzer
    _invariants: InvariantChecker
    _plan: Plan
    _options: DrillOptions
    _rng: random.Random

    def __post_init__(self) -> None:
        self._limits = self._options.limits
        self._read_monitor = ReadMonitor(self._cluster, self._recorder)
        self._read_tables: set[str] = set()
        self._recovered_at = 0.0

    def measure(self, incident: Incident, number: int) -> Outcome:
        """Inject an incident once. May raise `UnsupportedIncidentError` or one of `INFRASTRUCTURE_ERRORS`."""
        program = self._program
        probe = self._probe
        outcome, context, baseline_start = self._prepare_fault(incident, number)
        write_interval = outcome.pace
        loaded_files = program.loaded_files
        count_refusals = self._recorder.start_refusal_counter()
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
                count_refusals if incident.hangs_connections else self._recorder.start_refusal_counter()
            )
            recovered_at = self._wait_for_program_recovery(context, outcome.held_downtime)
            begin = context.started_at
            end = time.time()
            allowed_delay = self._limits.allowed_delay(probe.longest_downtime(begin, end))
            if recovered_at is not None:
                self._find_stuck_workers(
                    outcome, (baseline_start, begin, recovered_at), allowed_delay, write_interval
                )
                if self._has_stopped_altogether(outcome):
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
        self._supervisor.is_healthy = outcome.wrote_again and not outcome.silent and not outcome.unread
        undone = time.time(), probe.last_program_write
        outcome.driver = detect_driver([*loaded_files, *output], self._cluster.engine)
        outcome.last_line = self._find_last_line(outcome, begin, output, baseline_output)
        outcome.refused_writes, outcome.refused_logins = count_refusals()
        outcome.still_refused = outcome.refused_writes > 0 and count_later_refusals()[0] > 0
        self._wait_for_incident_end(allowed_delay + write_interval if outcome.wrote_again else 0)
        record_lookups()
        outcome.reported_closed_connections = incident.hangs_connections and wait_until(
            lambda: last_new_error(program.recent_output(undone_at), baseline_output),
            STEADY_SECONDS if outcome.waiting else 0,
        )
        if outcome.exit_code is not None:  # it may have exited long before the database recovered
            wait_until(lambda: probe.last_success > end, READY_TIMEOUT_SECONDS)
            end = next((at for at in probe.success_times if at > end), end)
        outcome.downtime = probe.longest_downtime(begin, end)
        self._recovered_at = recovered_at or end
        self._analyzer.analyze(outcome, context, baseline_start, recovered_at, end)
        # Undoing a fault can break connections, and a lesson's history must keep its faults apart.
        if not (outcome.waiting or incident.is_permanent or self._options.history_table):
            self._supervisor.calm = self._find_early_calm(outcome) or undone
        self._confirm_stopped_work(outcome)
        return outcome

    def _prepare_fault(self, incident: Incident, number: int) -> tuple[Outcome, IncidentContext, float]:
        """Watch the program and choose a position. The last result is the time at which the baseline began."""
        calm_start, write_interval = self._supervisor.ensure_steady_writes()
        baseline_start = max(calm_start, time.time() - BASELINE_SECONDS * max(1.0, 2 * write_interval))
        outcome = self._create_outcome(incident, number, write_interval)
        self._invariants.before_fault(outcome)
        if not number:
            self._observe_reads()
        self._recorder.prepare_for_fault()
        return outcome, self._create_context(incident, number, calm_start, write_interval), baseline_start

    def _create_outcome(self, incident: Incident, number: int, write_interval: float) -> Outcome:
        return Outcome(
            incident.name,
            incident.description,
            pace=write_interval,
            has_other_writer=self._supervisor.has_other_writer,
            engine=self._cluster.engine,
            hangs_connections=incident.hangs_connections,
            held_downtime=self._plan.held_downtime(incident, number),
            is_retry_untested=bool(incident.lost_ack_injections),
            refuses_connections=self._options.refuses_connections,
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

    def _observe_reads(self) -> None:
        """Once for each incident is enough, since each later fault comes right after the tables were read again."""
        self._plan.detect_reader_use()
        if self._options.check_reads:
            self._read_tables = self._read_monitor.find_steadily_read_tables()

    def _announce(self, incident: Incident, number: int, context: IncidentContext) -> None:
        if self._options.on_fault:
            self._options.on_fault(self._plan.begin_fault(number, context.target, self._analyzer.coverage))
        else:
            self._options.progress(incident.description)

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

    def _wait_for_program_recovery(self, context: IncidentContext, held_downtime: float) -> float | None:
        """Wait until the program writes steadily again. Return the time at which that began, or None on timeout.

        Raise TimeoutError if the database stays down, because the program isn't to blame for that.
        """
        max_pause = max(TOLERATED_PAUSE_SECONDS, 2 * context.write_interval)
        steady_since = time.time()

        def start_program_timeout() -> StallTimeout:
            downtime = self._probe.longest_downtime(context.started_at, time.time())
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
            if self._probe.is_up:
                database_timeout = StallTimeout(database_seconds)
            else:
                steady_since = now
                program_timeout = start_program_timeout()
            if now - self._probe.last_program_write > max_pause:
                steady_since = now
            if now - steady_since > STEADY_SECONDS and self._probe.last_program_write > steady_since:
                return steady_since
            if not self._supervisor.keep_running():
                break
            time.sleep(POLL_SECONDS)
        return None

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
        outcome.silent = self._find_unwritten_tables(*times, allowed_delay)
        outcome.refusals_continue = count_latest_refusals is not None and count_latest_refusals()[0] > 0
        if self._read_tables and not outcome.silent:
            outcome.unread = self._read_monitor.find_unread_tables(
                self._read_tables, allowed_delay + write_interval
            )
        if outcome.hangs_connections:
            outcome.waiting = self._count_hung_connections()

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

    def _has_stopped_altogether(self, outcome: Outcome) -> bool:
        """Return whether a program that seems to have lost a part has only finished its work in progress."""
        idle_seconds = time.time() - self._probe.last_program_write
        return bool(outcome.silent or outcome.unread) and idle_seconds > self._limits.gap + outcome.pace

    def _wait_for_incident_end(self, write_timeout: float) -> None:
        """Wait until the cluster is healthy. If a history is kept, also wait for the program's next write.

        A failover is reported as completed some time after the new writer accepts writes. The history has to reach
        past that event, because the lessons' checks compare the two.
        """
        self._cluster.wait_until_healthy()
        self._invariants.fault_ended_at = time.time()
        if self._options.history_table:
            healthy_at = time.time()
            wait_until(lambda: self._probe.last_program_write > healthy_at, write_timeout)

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

    def _confirm_stopped_work(self, outcome: Outcome) -> None:
        if not outcome.unread:
            self.record_stopped_kinds(outcome, FREQUENT_SECONDS)
        elif outcome.exit_code is None:
            outcome.unread = self._find_tables_read_without_faults(outcome.unread)
        else:
            outcome.unread = []

    def record_stopped_kinds(self, outcome: Outcome, max_interval: float) -> None:
        """Record the kinds that haven't run since the last recovery, among those with at most this interval."""
        if not (self._options.check_kinds and self._supervisor.is_healthy and outcome.exit_code is None):
            return
        monitor = self._analyzer.kinds
        delay = self._limits.allowed_delay(outcome.downtime)
        kinds = {kind: interval for kind, interval in monitor.expected.items() if interval <= max_interval}
        if not (
            missing := monitor.find_missing(kinds, self._recovered_at, delay, self._supervisor.keep_running)
        ):
            return
        self._supervisor.is_healthy = False
        outcome.exit_code = self._program.exit_code
        if outcome.exit_code is not None:
            outcome.last_line = self._find_last_line(outcome, 0, [], [])
            return
        finished = {}
        with suppress(DrillError):  # without a control run, the finding stands
            self._supervisor.start_control_run("checking whether that work also stops without a fault")
            finished = monitor.find_missing(missing, time.time(), delay, self._supervisor.keep_running)
        monitor.expected.clear()
        outcome.stopped_kinds = [monitor.describe(kind) for kind in missing if kind not in finished]
        outcome.finished_kinds += map(monitor.describe, finished)

    def _find_tables_read_without_faults(self, tables: list[str]) -> list[str]:
        self._supervisor.start_control_run("checking whether the program stops reading by itself")
        finished = set(self._read_monitor.find_unread_tables(set(tables), self._limits.gap))
        self._read_tables -= finished
        return sorted(set(tables) - finished)

    def detect_lost_workers(self, outcome: Outcome, baseline_rate: float) -> None:
        """Distinguish workers that have exited from a pool that has shrunk, and update the outcome's mistakes.

        Workers have exited if the program commits fewer than `baseline_rate` transactions per second, and a restart
        brings back both the connections and the throughput.
        """
        self._options.progress("checking whether all of the program's workers recover")
        timeout = StallTimeout(self._limits.allowed_delay(outcome.downtime))
        count_refusals = self._recorder.start_refusal_counter()
        while True:
            outcome.sessions_after, rate = self._measure_throughput()
            if not outcome.has_fewer_sessions or timeout.expired():
                break
        outcome.refusals_continue = outcome.has_fewer_sessions and count_refusals()[0] > 0
        if not outcome.has_fewer_sessions or not 0 < rate <= DEGRADED_THROUGHPUT_RATIO * baseline_rate:
            return
        self._supervisor.is_healthy = False
        try:
            self._supervisor.ensure_steady_writes()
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
