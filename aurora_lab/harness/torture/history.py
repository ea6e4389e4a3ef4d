"""Records the operations of the torture clients and checks these invariants:

- No acknowledged write is missing.
- No write appears twice.
- No row appears that was never sent.
- Within one session on a server, rows never disappear.
- A serving reader isn't stale: ten seconds after its writer has recovered, it has every write that was acknowledged
  more than ten seconds ago.
- Only one instance acknowledges writes on each WAL timeline.
- No timeline acknowledges a write that was sent after a later timeline had acknowledged one.
- Writes never fail for longer than a minute, including at the end.
- A point-in-time restore has every write acknowledged before its target, and none sent after it.

The limits are for an idle machine, and are stretched by the load factor. Violations are reported in real seconds.
"""

import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import islice
from time import monotonic
from typing import NamedTuple

from aurora_lab.common.timeouts import load_factor

MAX_DOWNTIME_SECONDS = 60.0
MAX_STALENESS_SECONDS = 10.0
OUTAGE_SECONDS = 2.0
"""After this long without an acknowledgment, the writer counts as down."""
LOAD_SAMPLE_SECONDS = 1.0
"""The longest interval that one sample of the load factor may scale. Any time beyond it counts as real time."""


class Duration(NamedTuple):
    """A duration or a timestamp, in both load-adjusted and real seconds."""

    adjusted: float = 0.0
    """The equivalent seconds on an idle machine."""
    real: float = 0.0

    def fieldwise_max(self, other: Duration) -> Duration:
        """Return the maximum of each field. On a busy machine, the two may come from different durations."""
        return Duration(max(self.adjusted, other.adjusted), max(self.real, other.real))


@dataclass(frozen=True, slots=True)
class VisibleRows:
    """The rows that a server returned: every number up to `newest`, except for `gaps`."""

    newest: int = 0
    gaps: frozenset[int] = frozenset()

    @classmethod
    def from_boundaries(cls, rows: Iterable[tuple[int, int]]) -> VisibleRows:
        """Build the set from (previous, number) pairs for each row after a gap and for the last row."""
        newest = 0
        gaps: set[int] = set()
        for previous, number in rows:
            newest = max(newest, number)
            gaps.update(range(previous + 1, number))
        return cls(newest, frozenset(gaps))

    def contains(self, number: int) -> bool:
        return number <= self.newest and number not in self.gaps

    def missing_up_to(self, newest: int) -> Iterator[int]:
        yield from (number for number in self.gaps if number <= newest)
        yield from range(self.newest + 1, newest + 1)


@dataclass(frozen=True, slots=True)
class HistoryPoint:
    """A point in time, with the number of writes that had been acknowledged and sent by then."""

    at: datetime
    acknowledged: int
    sent: int


@dataclass
class History:
    """A thread-safe record of the clients' writes, acknowledgments and reads."""

    sent: int = 0
    """The highest number that was sent. Numbers are consecutive from 1."""
    acknowledged: dict[int, Duration] = field(default_factory=dict)
    """The time of each write's acknowledgment, in chronological order."""
    writers: dict[str, set[str]] = field(default_factory=dict)
    """The instances that acknowledged writes, by timeline (the server version followed by eight hex digits)."""
    newest_rows_seen: set[int] = field(default_factory=set)
    """The highest row number of each read."""
    read_counts: Counter[str] = field(default_factory=Counter)
    """The number of reads from each instance."""
    last_visible: dict[str, VisibleRows] = field(default_factory=dict)
    """The result of the latest read from each instance."""
    early_violations: list[str] = field(default_factory=list)
    """Violations that were detected while the clients ran."""
    stale_readers: dict[str, tuple[float, int]] = field(default_factory=dict)
    """Each stale reader's greatest staleness in seconds, and the number of writes that it lacked then."""
    _longest_downtime: Duration = field(default_factory=Duration)
    """The longest time between two acknowledgments."""
    _last_ack: float = 0.0
    """The load-adjusted time of the latest acknowledgment."""
    _last_ack_real: float = field(init=False)
    """The real time of the latest acknowledgment."""
    _recovered_at: float = 0.0
    """The load-adjusted time at which the latest outage ended."""
    _final_downtime: Duration | None = None
    """The value of `longest_downtime` when the clients stopped."""
    _adjusted_clock: float = 0.0
    _real_clock: float = field(init=False)
    _lock: threading.RLock = field(default_factory=threading.RLock)

    def __post_init__(self) -> None:
        self._real_clock = self._last_ack_real = monotonic()

    def advance_clock(self) -> float:
        """Return the load-adjusted seconds since the start. Frequent calls track the load more accurately."""
        with self._lock:
            now = monotonic()
            elapsed = now - self._real_clock
            self._real_clock = now
            sampled = min(elapsed, LOAD_SAMPLE_SECONDS)
            self._adjusted_clock += sampled / load_factor() + elapsed - sampled
            return self._adjusted_clock

    def mark_end(self) -> None:
        """Stop measuring downtime, because the clients stop writing."""
        self._final_downtime = self.longest_downtime

    @property
    def longest_downtime(self) -> Duration:
        """The longest time without an acknowledgment, up to now or to `mark_end`."""
        with self._lock:
            now = self.advance_clock()
            return self._final_downtime or self._longest_downtime.fieldwise_max(
                Duration(now - self._last_ack, self._real_clock - self._last_ack_real)
            )

    def begin_write(self) -> tuple[int, str]:
        """Return the number for a new write, and the newest timeline that has acknowledged a write so far."""
        with self._lock:
            self.advance_clock()
            self.sent += 1
            return self.sent, max(self.writers, default="")

    def acknowledge(self, number: int, writer: str, timeline: str, newest_timeline: str) -> None:
        """Record an acknowledgment. `newest_timeline` is the value that `begin_write` returned."""
        with self._lock:
            now = self.advance_clock()
            if now - self._last_ack > OUTAGE_SECONDS:
                self._recovered_at = now
            self._longest_downtime = self.longest_downtime
            self._last_ack = now
            self._last_ack_real = self._real_clock
            self.acknowledged[number] = Duration(now, self._real_clock)
            self.writers.setdefault(timeline, set()).add(writer)
            if timeline < newest_timeline:
                self.early_violations.append(
                    f"{writer} acknowledged {number} in timeline {timeline}, sent after {newest_timeline} had begun"
                )

    def record_read(
        self, server: str, started_at: float, visible: VisibleRows, previous: VisibleRows
    ) -> tuple[float, int]:
        """Record a read that began at `started_at`. `previous` is the result of the session's previous read.

        For a stale read, return the age in real seconds of the oldest missing write, and the number of missing
        writes. Otherwise return zeros. See `record_stale_reader`.
        """
        with self._lock:
            self.read_counts[server] += 1
            self.newest_rows_seen.add(visible.newest)
            self.last_visible[server] = visible
            if disappeared := [
                number for number in visible.missing_up_to(previous.newest) if previous.contains(number)
            ]:
                self.early_violations.append(
                    f"{len(disappeared)} rows disappeared on {server}, such as {min(disappeared)}"
                )
            if (
                started_at - self._recovered_at < MAX_STALENESS_SECONDS
                or started_at - self._last_ack > OUTAGE_SECONDS
            ):
                return 0.0, 0
            missing = [
                self.acknowledged[n] for n in visible.missing_up_to(self.sent) if n in self.acknowledged
            ]
            oldest = min(missing, default=Duration(started_at))
            if oldest.adjusted >= started_at - MAX_STALENESS_SECONDS:
                return 0.0, 0
            return self._real_clock - oldest.real, len(missing)

    def count_missing_writes(self, servers: Iterable[str], point: HistoryPoint) -> dict[str, int]:
        """Count the writes acknowledged by `point` that each server's latest read lacked. Omit zeros."""
        with self._lock:
            acknowledged = [*islice(self.acknowledged, point.acknowledged)]
            visible_by_server = {server: self.last_visible.get(server, VisibleRows()) for server in servers}
        missing = {
            server: sum(not visible.contains(number) for number in acknowledged)
            for server, visible in visible_by_server.items()
        }
        return {server: count for server, count in missing.items() if count}

    def record_stale_reader(self, reader: str, seconds: float, writes: int) -> None:
        """Record that a serving reader was stale."""
        with self._lock:
            self.stale_readers[reader] = max(self.stale_readers.get(reader, (0.0, 0)), (seconds, writes))

    def current_point(self) -> HistoryPoint:
        with self._lock:
            return HistoryPoint(datetime.now(UTC), len(self.acknowledged), self.sent)

    def point_at(self, at: datetime) -> HistoryPoint:
        """Return the point for a past time, counting only the writes that were certainly acknowledged by then."""
        with self._lock:
            # The wall clock is read last, so that any delay in between counts fewer writes.
            cutoff = monotonic() - (datetime.now(UTC) - at).total_seconds()
            return HistoryPoint(
                at, sum(ack_time.real < cutoff for ack_time in self.acknowledged.values()), self.sent
            )

    def find_violations(self, rows: Sequence[int]) -> list[str]:
        """Return all violations, given the table's final rows."""
        present = set(rows)
        violations = list(self.early_violations)
        if missing := self.acknowledged.keys() - present:
            violations.append(f"{len(missing)} acknowledged writes are missing, such as {min(missing)}")
        else:  # Lost writes would make every reader look stale.
            violations += [
                f"{reader} was stale: its reads lacked {writes} writes, acknowledged up to {seconds:.0f} s earlier"
                for reader, (seconds, writes) in self.stale_readers.items()
            ]
        violations += self._find_invalid_rows(rows)
        for timeline, names in self.writers.items():
            if len(names) > 1:
                violations.append(
                    f"several writers acknowledged writes in timeline {timeline}: {', '.join(sorted(names))}"
                )
        if self.longest_downtime.adjusted > MAX_DOWNTIME_SECONDS:
            violations.append(f"nobody could write for {self.longest_downtime.real:.0f} s")
        return violations

    def find_restore_violations(
        self, rows: Sequence[int], since: HistoryPoint, until: HistoryPoint
    ) -> list[str]:
        """Return the violations in a restored copy whose recovery target lies somewhere between `since` and `until`."""
        present = set(rows)
        violations = self._find_invalid_rows(rows)
        if missing := set(islice(self.acknowledged, since.acknowledged)) - present:
            violations.append(
                f"{len(missing)} writes acknowledged before the recovery target are missing, such as {min(missing)}"
            )
        if later := [number for number in present if until.sent < number <= self.sent]:
            violations.append(
                f"{len(later)} writes sent after the recovery target are present, such as {min(later)}"
            )
        return violations

    def _find_invalid_rows(self, rows: Sequence[int]) -> list[str]:
        present = set(rows)
        violations = []
        if len(rows) != len(present):
            violations.append(f"{len(rows) - len(present)} writes appear twice")
        if never_sent := [number for number in present if not 0 < number <= self.sent]:
            violations.append(f"{len(never_sent)} rows were never written, such as {min(never_sent)}")
        return violations

    def count_vanished_rows(self, rows: Sequence[int]) -> int:
        """Return the number of unacknowledged rows that a reader returned and that are gone in the end.

        These aren't violations. On Aurora, a reader shows nothing beyond the VDL (FACTS 2.38), but a PostgreSQL
        standby shows everything that it has received, even before a write quorum has it.
        """
        return len(self.newest_rows_seen - {0} - set(rows) - self.acknowledged.keys())
