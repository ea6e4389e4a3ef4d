"""Examines what the program wrote during an incident."""

import time
from collections.abc import Collection, Iterable
from itertools import islice

from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.testing.drill import duplicates, lost_writes
from aurora_lab.testing.drill.coverage import Coverage
from aurora_lab.testing.drill.incidents import IncidentContext
from aurora_lab.testing.drill.kinds import KindMonitor
from aurora_lab.testing.drill.outcome import BUCKET_SECONDS, STEADY_SECONDS, Outcome
from aurora_lab.testing.drill.program import ConfirmedWrite, ProgramUnderTest
from aurora_lab.testing.drill.recorder import Recorder
from aurora_lab.testing.drill.unfinished_work import UnfinishedWorkDetector

START_UP_SECONDS = 2.0
"""What a program runs only in this time after its start may be its setup."""
MIN_ACTIVE_TRANSACTIONS = 3
"""A session counts as active if it committed this many transactions just before an incident."""


class WriteAnalyzer:
    """Runs the detectors on the recorded writes, and keeps what they learn from one incident to the next."""

    def __init__(
        self,
        recorder: Recorder,
        program: ProgramUnderTest,
        *,
        keeps_history: bool,
        progress: LineWriter = lambda _step: None,
        may_repeat: Collection[str] = (),
    ) -> None:
        self._recorder = recorder
        self._program = program
        self._keeps_history = keeps_history
        self._duplicate_detector = duplicates.DuplicateDetector(recorder, may_repeat)
        self._lost_write_detector = lost_writes.LostWriteDetector(recorder)
        self.unfinished_work = UnfinishedWorkDetector(recorder)
        self.coverage = Coverage()
        self.kinds = KindMonitor(recorder, progress)
        self.last_positions: list[str] = []
        """The positions that the latest fault has struck."""
        self._learned_start_count = 0
        self._calm_since = 0.0
        """When the program had recovered from the last fault."""
        self._examined_start_count = 0
        self._checked_write_count = 0

    def begin_incident(self) -> None:
        self.unfinished_work.begin_incident()
        self.coverage.struck.clear()

    def learn_transactions(self, calm_start: float, write_interval: float) -> None:
        """Learn the kinds of transaction that the program has run since its start or its last recovery."""
        is_start_up = self._learned_start_count != self._program.start_count
        self._learned_start_count = self._program.start_count
        since = calm_start + STEADY_SECONDS / 2 if is_start_up else min(calm_start, self._calm_since)
        lookback = duplicates.MAX_TRANSACTION_SECONDS + write_interval
        rows = self._recorder.row_changes(since - lookback, last=True)
        now = time.time()
        self.kinds.learn(rows, since, now, is_start_up=is_start_up)
        if is_start_up and now > (started_up := since + START_UP_SECONDS):
            self.coverage.learn(rows, started_up, now, is_start_up=False)
            now = started_up
        self.coverage.learn(rows, since, now, is_start_up=is_start_up)

    def analyze(
        self,
        outcome: Outcome,
        context: IncidentContext,
        baseline_start: float,
        recovered_at: float | None,
        end: float,
    ) -> None:
        """Fill in the gaps, sessions, lost writes and duplicates of `outcome` from the recorded writes.

        `recovered_at` is None if the program didn't recover.
        """
        program = self._program
        recorder = self._recorder
        begin = context.started_at
        self._calm_since = end
        # Until the interruption, the drill itself has held the program.
        outcome.gap = recorder.longest_write_gap(max(begin, context.interrupted_at), end)
        counts = recorder.transactions_per_bucket(begin - STEADY_SECONDS, end, BUCKET_SECONDS)
        bucket_count = max(1, int((end - begin + STEADY_SECONDS) / BUCKET_SECONDS))
        outcome.transactions = [counts.get(bucket, 0) for bucket in range(bucket_count)]
        if recovered_at is not None:
            outcome.sessions_before = sum(
                count >= MIN_ACTIVE_TRANSACTIONS
                for count in recorder.transactions_per_session(baseline_start, begin)
            )
            outcome.sessions_after = len(recorder.transactions_per_session(recovered_at, time.time()))
        confirmed_writes = program.confirmed_writes[self._checked_write_count :]
        # The program keeps writing. This iterator also yields what it confirms until its rows have been read.
        live_confirmations = islice(program.confirmed_writes, self._checked_write_count, None)
        self._checked_write_count += len(confirmed_writes)
        outcome.confirmed = len(confirmed_writes)
        outcome.unanswered = len(context.unacknowledged)
        outcome.lost, outcome.unchecked = self._lost_write_detector.find_lost_rows(confirmed_writes)
        outcome.lost += context.lost_rows
        outcome.durability_risks = recorder.list_durability_risks(
            sorted({write.table for write in confirmed_writes})
        )
        outcome.note = context.note
        if outcome.silent or not outcome.wrote_again:
            outcome.uncommitted = recorder.uncommitted_tables()
        self._find_misplaced_and_stuck_rows(outcome, context, baseline_start)
        self._find_repeated_work(outcome, context, baseline_start, live_confirmations)
        if not self._keeps_history:
            self._lost_write_detector.records_pruned = recorder.prune_records()

    def _find_misplaced_and_stuck_rows(
        self, outcome: Outcome, context: IncidentContext, baseline_start: float
    ) -> None:
        before = self._recorder.row_changes(baseline_start, context.started_at, last=True)
        after = self._recorder.row_changes(context.started_at)
        outcome.other_schema = lost_writes.find_tables_in_other_schema(
            {row.table for row in before}, {row.table for row in after}
        )
        outcome.stuck = self.unfinished_work.find_stuck_rows(before, after, context.unacknowledged)
        unacknowledged = [row for row in (*before, *after) if row.transaction in context.unacknowledged]
        hits = self.coverage.record(context.target, context.interrupted, unacknowledged)
        self.last_positions = self.coverage.describe(hits)

    def _find_repeated_work(
        self,
        outcome: Outcome,
        context: IncidentContext,
        baseline_start: float,
        confirmed_writes: Iterable[ConfirmedWrite],
    ) -> None:
        if self._examined_start_count != self._program.start_count:
            self._examined_start_count = self._program.start_count
            self._duplicate_detector.forget_values()
        interruption = None
        if context.target and context.interrupted is not None:
            interruption = context.interrupted_at, context.target.position.writes
        work = self._duplicate_detector.examine(
            baseline_start, context.started_at, context.unacknowledged, confirmed_writes, interruption
        )
        outcome.duplicate_count = max(len(context.repeated_rows), len(work.duplicates))
        outcome.repeated = list(work.duplicates.values()) or context.repeated_rows
        outcome.repeated_tables = sorted({it.change.table for item in work.duplicates for it in item.effects})
        outcome.undecided = work.undecided
        outcome.has_indistinct_transactions = bool(work.undecided)
        outcome.has_few_transactions = work.has_few_transactions
        outcome.unconfirmed = work.unconfirmed
        outcome.partial = work.partial
        outcome.partial_row = work.partial_row
        outcome.out_of_step = work.out_of_step
        outcome.is_retry_untested &= not context.unacknowledged
