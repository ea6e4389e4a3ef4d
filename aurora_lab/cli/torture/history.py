"""The record of the clients of `aurora-lab torture`. In the end, all of this must be true:

no acknowledged write is missing
no write appears twice
nothing appears that was never sent
in one session on a server, rows never disappear
a reader that serves isn't stale: ten seconds after its writer is back, it has each write that was acknowledged more
    than ten seconds ago
in one timeline of the log, only one instance acknowledges
no timeline acknowledges a write that was sent after a later timeline had acknowledged one
writes never fail for longer than a minute, and not at the end either
a cluster that was restored to a moment has each write that was acknowledged before, and none that was sent after it

All limits are for a quiet machine: while others want the processors, too, a second counts less. What is said about a
violation is in real seconds.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import islice
from time import monotonic
from typing import NamedTuple

from aurora_lab.emulator.runtime.timeouts import load_factor

CLOSED_SECONDS = 60.0
STALE_SECONDS = 10.0
AWAY_SECONDS = 2.0
"""Without an acknowledgment for as long, the writer counts as away."""
GLANCE_SECONDS = 1.0
"""The time for which one look says how busy the machine was."""


class Seconds(NamedTuple):
    """A duration, or the time since some beginning."""

    counted: float = 0.0
    """As on a quiet machine."""
    real: float = 0.0

    def longest(self, other: Seconds) -> Seconds:
        """The most of each; on a busy machine, not always of the same duration."""
        return Seconds(max(self.counted, other.counted), max(self.real, other.real))


@dataclass(frozen=True, slots=True)
class Sight:
    """The rows that a server showed: each number up to `newest`, but for `gaps`."""

    newest: int = 0
    gaps: frozenset[int] = frozenset()

    @classmethod
    def of(cls, rows: Iterable[tuple[int, int]]) -> Sight:
        """From the rows after which or before which one is missing, each with the row before it."""
        newest = 0
        gaps: set[int] = set()
        for before, number in rows:
            newest = max(newest, number)
            gaps.update(range(before + 1, number))
        return cls(newest, frozenset(gaps))

    def has(self, number: int) -> bool:
        return number <= self.newest and number not in self.gaps

    def lacks(self, newest: int) -> Iterator[int]:
        """The missing numbers up to `newest`."""
        yield from (number for number in self.gaps if number <= newest)
        yield from range(self.newest + 1, newest + 1)


@dataclass(frozen=True, slots=True)
class Moment:
    """A moment, and how many writes had been acknowledged and sent until then."""

    at: datetime
    acknowledged: int
    sent: int


@dataclass
class History:
    """What clients sent, and the answers that they got. Safe to share between threads."""

    sent: int = 0
    """The newest number that was sent; each from 1 was."""
    acknowledged: dict[int, Seconds] = field(default_factory=dict)
    """When each write was acknowledged, in this order."""
    writers: dict[str, set[str]] = field(default_factory=dict)
    """The instances that acknowledged, by timeline: the version's number, and eight hexadecimal digits."""
    shown: set[int] = field(default_factory=set)
    """The newest rows that servers showed."""
    reads: Counter[str] = field(default_factory=Counter)
    """How often each instance was read."""
    latest: dict[str, Sight] = field(default_factory=dict)
    """What each instance showed last."""
    noticed: list[str] = field(default_factory=list)
    """Violations that were found right away."""
    stale: dict[str, tuple[float, int]] = field(default_factory=dict)
    """The readers that were stale: by how many seconds at most, and how many writes they lacked then."""
    _closed: Seconds = field(default_factory=Seconds)
    """The longest time between two acknowledgments."""
    _last: float = 0.0
    """When the newest acknowledgment came."""
    _heard: float = field(init=False)
    """The same, in real seconds."""
    _back: float = 0.0
    """When the writer was back after it had been away."""
    _ended: Seconds | None = None
    """What `closed` was when the clients ended."""
    _seconds: float = 0.0
    _looked: float = field(init=False)
    _lock: threading.RLock = field(default_factory=threading.RLock)

    def __post_init__(self) -> None:
        self._looked = self._heard = monotonic()

    def now(self) -> float:
        """The seconds since the beginning. Called often, it knows how busy the machine was."""
        with self._lock:
            now = monotonic()
            passed, self._looked = now - self._looked, now
            seen = min(passed, GLANCE_SECONDS)
            self._seconds += seen / load_factor() + passed - seen
            return self._seconds

    def end(self) -> None:
        """Nobody writes from now on."""
        self._ended = self.closed

    @property
    def closed(self) -> Seconds:
        """The longest time without an acknowledgment, up to the end."""
        with self._lock:
            now = self.now()
            return self._ended or self._closed.longest(Seconds(now - self._last, self._looked - self._heard))

    def send(self) -> tuple[int, str]:
        """A number for a new write, and the newest timeline that has acknowledged one so far."""
        with self._lock:
            self.now()
            self.sent += 1
            return self.sent, max(self.writers, default="")

    def acknowledge(self, number: int, writer: str, timeline: str, newest: str) -> None:
        """Record an acknowledgment. `newest` is the timeline from `send`."""
        with self._lock:
            now = self.now()
            if now - self._last > AWAY_SECONDS:
                self._back = now
            self._closed = self.closed
            self._last, self._heard = now, self._looked
            self.acknowledged[number] = Seconds(now, self._looked)
            self.writers.setdefault(timeline, set()).add(writer)
            if timeline < newest:
                self.noticed.append(
                    f"{writer} acknowledged {number} in timeline {timeline}, sent after {newest} had begun"
                )

    def show(self, server: str, asked: float, seen: Sight, before: Sight) -> tuple[float, int]:
        """Record what a server answered to a question of the moment `asked`. `before`: what the session saw last.

        If it is stale, returns how many real seconds ago the oldest write that it lacks was acknowledged, and how many
        it lacks; see `blame`.
        """
        with self._lock:
            self.reads[server] += 1
            self.shown.add(seen.newest)
            self.latest[server] = seen
            if gone := [number for number in seen.lacks(before.newest) if before.has(number)]:
                self.noticed.append(f"on {server} {len(gone)} rows disappeared, such as {min(gone)}")
            if asked - self._back < STALE_SECONDS or asked - self._last > AWAY_SECONDS:
                return 0.0, 0
            lacks = [self.acknowledged[n] for n in seen.lacks(self.sent) if n in self.acknowledged]
            oldest = min(lacks, default=Seconds(asked))
            if oldest.counted >= asked - STALE_SECONDS:
                return 0.0, 0
            return self._looked - oldest.real, len(lacks)

    def behind(self, servers: Iterable[str], moment: Moment) -> dict[str, int]:
        """How many of the writes acknowledged until a moment each server did not show last, if any."""
        with self._lock:
            told = [*islice(self.acknowledged, moment.acknowledged)]
            shown = {server: self.latest.get(server, Sight()) for server in servers}
        lacks = {server: sum(not seen.has(number) for number in told) for server, seen in shown.items()}
        return {server: count for server, count in lacks.items() if count}

    def blame(self, reader: str, seconds: float, writes: int) -> None:
        """Record that a reader that serves was stale."""
        with self._lock:
            self.stale[reader] = max(self.stale.get(reader, (0.0, 0)), (seconds, writes))

    def moment(self) -> Moment:
        """The present moment."""
        with self._lock:
            return Moment(datetime.now(UTC), len(self.acknowledged), self.sent)

    def moment_before(self, at: datetime) -> Moment:
        """A past moment, with the writes that were certainly acknowledged by then."""
        with self._lock:
            # The wall clock is read last, so that any delay in between counts fewer writes.
            then = monotonic() - (datetime.now(UTC) - at).total_seconds()
            return Moment(at, sum(each.real < then for each in self.acknowledged.values()), self.sent)

    def violations(self, rows: Sequence[int]) -> list[str]:
        """All violations, given the table's final rows."""
        there = set(rows)
        found = list(self.noticed)
        if missing := self.acknowledged.keys() - there:
            found.append(f"{len(missing)} acknowledged writes are missing, such as {min(missing)}")
        else:  # No reader has what is lost.
            found += [
                f"{reader} was stale: it served without {writes} writes, acknowledged up to {seconds:.0f} s before"
                for reader, (seconds, writes) in self.stale.items()
            ]
        found += self._impossible(rows)
        for timeline, names in self.writers.items():
            if len(names) > 1:
                found.append(f"in timeline {timeline} {', '.join(sorted(names))} acknowledged")
        if self.closed.counted > CLOSED_SECONDS:
            found.append(f"for {self.closed.real:.0f} s nobody could write")
        return found

    def violations_of_restored(self, rows: Sequence[int], since: Moment, until: Moment) -> list[str]:
        """What is wrong with a restored cluster's rows. Its moment lies between two, which may be the same."""
        there = set(rows)
        found = self._impossible(rows)
        if missing := set(islice(self.acknowledged, since.acknowledged)) - there:
            found.append(f"{len(missing)} writes acknowledged before are missing, such as {min(missing)}")
        if later := [number for number in there if until.sent < number <= self.sent]:
            found.append(f"{len(later)} writes are there that were sent after it, such as {min(later)}")
        return found

    def _impossible(self, rows: Sequence[int]) -> list[str]:
        there, found = set(rows), []
        if len(rows) != len(there):
            found.append(f"{len(rows) - len(there)} writes appear twice")
        if invented := [number for number in there if not 0 < number <= self.sent]:
            found.append(f"{len(invented)} rows were never written, such as {min(invented)}")
        return found

    def vanished(self, rows: Sequence[int]) -> int:
        """How many rows a reader showed that were never acknowledged, and are gone in the end.

        The lab doesn't promise otherwise: on Aurora, a reader shows nothing beyond the VDL (FACTS 2.38), while a
        PostgreSQL standby shows everything it has received, even before a write quorum has it.
        """
        return len(self.shown - {0} - set(rows) - self.acknowledged.keys())
