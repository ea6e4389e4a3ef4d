"""Detects a kind of transaction that ran regularly until a fault, and never after it.

Other parts of the program may keep writing to the same table, as an outbox's producer does when its relay has died.
Here, a kind is a set of statements, because a backlog changes how often each runs in one transaction.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.testing.drill.recorder import Recorder, RowChange
from aurora_lab.testing.drill.transactions import group_rows, list_writes

MIN_RUNS = 3
MAX_INTERVAL_SECONDS = 5.0
"""A kind is regular if it has run `MIN_RUNS` times, and on average at least this often."""
RECENT_RUNS = 6
"""A kind may get rarer, as one that adds new customers does. Then these last runs give its interval."""
IDLE_INTERVALS = 5
"""A kind that had been idle for this many of its intervals before a fault has stopped by itself."""
TIMEOUT_INTERVALS = 20
"""Even a kind that runs at random is very unlikely to be idle for this many."""
POLL_SECONDS = 0.25

Statements = frozenset[str]
Intervals = dict[Statements, float]
"""The mean seconds between the runs of each kind."""


class KindMonitor:
    """Learns how often each kind runs, and waits for the regular ones after a fault."""

    def __init__(self, recorder: Recorder, progress: LineWriter) -> None:
        self._recorder = recorder
        self._progress = progress
        self._runs: defaultdict[Statements, list[float]] = defaultdict(list)
        """The times of each kind's runs, on a clock that stops during faults."""
        self._observed_seconds = 0.0
        self._last_runs: dict[Statements, Sequence[RowChange]] = {}
        self.expected: Intervals = {}
        """The kinds that were regular before a fault, and haven't been seen since the last recovery."""

    def learn(self, rows: Sequence[RowChange], since: float, until: float, *, is_start_up: bool) -> None:
        """Count the transactions of the period before a fault. `rows` begin earlier, so that those are whole."""
        if is_start_up:
            self._runs.clear()
            self.expected.clear()
            self._observed_seconds = 0.0
        self._observed_seconds += until - since
        for kind, changes in _identify(rows):
            self._last_runs[kind] = changes
            if changes[-1].at > since:
                self._runs[kind].append(self._observed_seconds - (until - changes[-1].at))
        # On a busy machine, the rows are old by the time that they have been read.
        newest = rows[-1].at if rows else until
        for kind, runs in self._runs.items():
            recent = runs[-RECENT_RUNS:]
            interval = max(self._observed_seconds / len(runs), (recent[-1] - recent[0]) / len(recent))
            is_current = newest - self._last_runs[kind][-1].at <= IDLE_INTERVALS * interval + POLL_SECONDS
            if len(runs) >= MIN_RUNS and interval <= MAX_INTERVAL_SECONDS and is_current:
                self.expected[kind] = interval

    def find_missing(
        self, kinds: Intervals, since: float, allowed_delay: float, is_running: Callable[[], bool]
    ) -> Intervals:
        """Wait until each of the `kinds` has run after `since`, and return those that don't."""
        missing = dict(kinds)
        # The intervals were measured under the machine's load, so only the delay is stretched by it.
        timeout = StallTimeout(allowed_delay)
        deadline = time.time() + allowed_delay + TIMEOUT_INTERVALS * max(kinds.values(), default=0.0)
        is_overdue = False
        while missing:
            for kind, _ in _identify(self._recorder.row_changes(since, last=True)):
                missing.pop(kind, None)
                self.expected.pop(kind, None)
            if not missing or not is_running() or (is_overdue and time.time() > deadline):
                break
            if not is_overdue and (is_overdue := timeout.expired()):
                names = ", ".join(map(self.describe, missing))
                self._progress(f"waiting up to {max(0.0, deadline - time.time()):.0f} s more for {names}")
            time.sleep(POLL_SECONDS)
        return missing

    def describe(self, kind: Statements) -> str:
        labels = dict.fromkeys(write.label for write in list_writes(self._last_runs[kind]))
        return f"`{'; '.join(labels)}`"


def _identify(rows: Sequence[RowChange]) -> Iterator[tuple[Statements, list[RowChange]]]:
    for changes in group_rows(rows).values():
        if changes[0].statement == 1:
            yield frozenset(write.digest for write in list_writes(changes)), changes
