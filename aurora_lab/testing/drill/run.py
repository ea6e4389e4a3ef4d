"""Runs a drill: one incident after another, while the program writes."""

import math
import random
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress

import psycopg
import pymysql
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.wording import one_line
from aurora_lab.emulator.client.client import RegionError, RegionUnresponsiveError
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.drill.findings import record_mistakes
from aurora_lab.testing.drill.incidents import (
    Incident,
    UnsupportedIncidentError,
)
from aurora_lab.testing.drill.invariants import InvariantChecker
from aurora_lab.testing.drill.measurement import FaultMeter
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import (
    BASELINE_BUCKETS,
    STEADY_SECONDS,
    Outcome,
)
from aurora_lab.testing.drill.plan import Plan
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.recorder_factory import create_recorder
from aurora_lab.testing.drill.repeats import merge_outcomes, needs_another_injection
from aurora_lab.testing.drill.supervisor import Supervisor
from aurora_lab.testing.drill.write_analysis import WriteAnalyzer

NO_READERS_NOTE = "It wasn't seen to connect to a reader, so this fault wasn't repeated."
INFRASTRUCTURE_ERRORS = (TimeoutError, RegionError, BotoCoreError, ClientError, psycopg.Error, pymysql.Error)
"""Failures of the cluster, or of the drill's connection to it, for which the program isn't to blame."""


class Drill:
    """Runs a program through incidents and judges how it recovers."""

    def __init__(self, cluster: ProgramCluster, program: ProgramUnderTest, options: DrillOptions) -> None:
        """Start recording the program's writes."""
        self._cluster = cluster
        self._program = program
        self._options = options
        self._plan = Plan(cluster, options)
        self._unreported: list[Outcome] = []
        self._on_outcome: Callable[[Outcome], None] = lambda _outcome: None
        self._invariants = InvariantChecker(cluster, options.invariants, options.limits)
        self._recorder = create_recorder(cluster)
        self._analyzer = WriteAnalyzer(
            self._recorder,
            program,
            keeps_history=bool(options.history_table),
            progress=options.progress,
            may_repeat=options.may_repeat,
        )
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
            stack.callback(self._recorder.stop, self._options.history_table)
            probe = stack.enter_context(closing(self._recorder.start_probe()))
            stack.callback(self._program.stop)
            rng = random.Random(self._options.seed)
            supervisor = Supervisor(self._program, self._recorder, probe, self._options, rng)
            meter = FaultMeter(
                self._cluster,
                self._program,
                self._recorder,
                probe,
                supervisor,
                self._analyzer,
                self._invariants,
                plan,
                self._options,
                rng,
            )
            plan.schedule(incidents if in_order else rng.sample(incidents, len(incidents)))
            while plan.upcoming:
                started_at = time.time()
                outcome = self._run_incident(plan.upcoming[0], supervisor, meter)
                outcome.duration = time.time() - started_at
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
            self._options.progress("waiting for late retries")
            with suppress(*INFRASTRUCTURE_ERRORS):  # the report then says that they weren't checked
                self._invariants.verify_late_retries()
            self._options.check_resources()
            record_mistakes(deferred[-1], self._options.limits)

    def _run_incident(self, incident: Incident, supervisor: Supervisor, meter: FaultMeter) -> Outcome:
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
                    outcomes.append(meter.measure(incident, len(outcomes)))
                    self._invariants.after_fault(
                        outcomes[-1], f"after fault {len(outcomes)} of {incident.name}"
                    )
                    self._options.check_resources()
                    record_mistakes(outcomes[-1], self._options.limits)
                    if outcomes[-1].mistakes and supervisor.has_lost_hosts():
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
                meter.record_stopped_kinds(worst, math.inf)
                self._options.check_resources()
                record_mistakes(worst, self._options.limits)
            if incident.affects_only_readers and self._plan.count_repeats(incident) < self._plan.repeats:
                worst.note = NO_READERS_NOTE
            self._record_positions(incident, worst)
            if self._plan.repeats > 1 and worst.has_fewer_sessions and not worst.mistakes:
                meter.detect_lost_workers(
                    worst, sum(outcomes[0].transactions[:BASELINE_BUCKETS]) / STEADY_SECONDS
                )
        except INFRASTRUCTURE_ERRORS as error:
            supervisor.is_healthy = False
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


def _describe_failure(error: Exception) -> str:
    if isinstance(error, RegionUnresponsiveError):
        # Its advice, `aurora-lab stop`, would stop the user's own region instead of a temporary one.
        return f"the region didn't respond: {error.__cause__}"
    return one_line(error).rstrip(".")
