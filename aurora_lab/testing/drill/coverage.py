"""Learns the kinds of transaction that a program runs, and chooses the position of each fault."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from functools import reduce

from aurora_lab.testing.drill.positions import Digests, Point, Position, Target, append_write, list_positions
from aurora_lab.testing.drill.recorder import TRANSACTION_WAIT_SECONDS, RowChange
from aurora_lab.testing.drill.transactions import group_rows, list_writes

MAX_WAIT_SECONDS = 20.0
"""How long a fault waits for a rare kind of transaction."""
MAX_MISSES = 3
"""A kind is given up once this many faults in a row have missed it."""
MAX_SKIP = 2


class Coverage:
    """Knows the program's positions for the whole drill, and those that were struck for the current incident."""

    def __init__(self) -> None:
        self._counts: Counter[Digests] = Counter()
        self._start_up_counts: Counter[Digests] = Counter()
        """What a program that has just started runs may be its setup, so that counts only for the next fault."""
        self._observed_seconds = 0.0
        self._labels: dict[Digests, list[str]] = {}
        self._aims: Counter[Position] = Counter()
        self._misses: Counter[Digests] = Counter()
        self._absent: set[Position] = set()
        """Positions that the program can't tell from the one before COMMIT, as with autocommit."""
        self.struck: set[Position] = set()

    def learn(self, rows: Sequence[RowChange], since: float, until: float, *, is_start_up: bool) -> None:
        """Count the transactions of a period without faults. `rows` begin earlier, so that those are whole."""
        self._start_up_counts.clear()
        self._observed_seconds += until - since
        counts = self._start_up_counts if is_start_up else self._counts
        for changes in group_rows(rows).values():
            if changes[0].statement == 1 and since < changes[-1].at <= until:
                counts[self._identify(changes)] += 1

    def _identify(self, changes: Sequence[RowChange]) -> Digests:
        writes = list_writes(changes)
        kind: Digests = reduce(append_write, (write.digest for write in writes), ())
        if kind not in self._labels:
            labels = {write.digest: write.label for write in writes}
            self._labels[kind] = [labels[digest] for digest in kind]
        return kind

    def _list_kinds(self) -> dict[Digests, int]:
        """Return the kinds with their counts, the most frequent first.

        One that ran only once may never run again, so it is dropped at its first miss.
        """
        counts = dict((self._counts + self._start_up_counts).most_common())
        return {
            kind: count
            for kind, count in counts.items()
            if count > 1 or (kind in self._counts and not self._misses[kind])
        } or counts

    def _list_positions(self, kinds: Iterable[Digests]) -> dict[Position, Digests]:
        """Return each position with the first of the kinds that has it."""
        positions: dict[Position, Digests] = {}
        for kind in kinds:
            for position in list_positions(kind):
                if position not in self._absent:
                    positions.setdefault(position, kind)
        return positions

    def _reachable_positions(self) -> dict[Position, Digests]:
        return self._list_positions(kind for kind in self._list_kinds() if self._misses[kind] < MAX_MISSES)

    @property
    def left(self) -> set[Position]:
        """The positions that further faults can strike."""
        return self._reachable_positions().keys() - self.struck

    @property
    def position_count(self) -> int:
        return len(self._reachable_positions())

    @property
    def missed(self) -> set[Position]:
        """The positions of the kinds that were given up."""
        return self._list_positions(self._list_kinds()).keys() - self.struck - self.left

    def find_commits(self, steps: Collection[str]) -> set[Position]:
        """Return the positions after the commits that may make these steps of a job. One kind can make several."""
        updates = {step.partition(" SET ")[0] for step in steps}
        return {
            position
            for position in self._reachable_positions()
            if position.point == Point.AFTER_COMMIT
            and any(f"{update} (" in "; ".join(self._labels[position.writes]) for update in updates)
        }

    def choose(
        self, untested_steps: Collection[str], write_interval: float, *, loses_ack: bool, covers_all: bool
    ) -> Target | None:
        """Return the position that is most due on one side of COMMIT, or with `covers_all`, any that is left."""
        kinds = self._list_kinds()
        positions = self._reachable_positions()
        untested = self.find_commits(untested_steps)

        def rank(position: Position) -> tuple[int, ...]:
            return (
                covers_all and position in self.struck,
                not (covers_all and position in untested and position in self.struck),
                (position.point == Point.AFTER_COMMIT) != loses_ack,
                position not in untested,
                position in self.struck,
                self._aims[position],
                # With few faults, these two expose the most: a retry that resumes, and an ignored error.
                (len(position.writes), position.point) != (1, Point.AFTER_WRITE),
                position.point != Point.BEFORE_COMMIT,
            )

        if not positions:
            return None
        position = min(positions, key=rank)
        kind = positions[position]
        seconds = min(MAX_WAIT_SECONDS, 3 * self._observed_seconds / kinds[kind])
        skip = self._aims[position] % (MAX_SKIP + 1) if position in untested else 0
        self._aims[position] += 1
        return Target(position, kind, TRANSACTION_WAIT_SECONDS + max(write_interval, seconds), skip, kinds)

    def record(
        self, target: Target | None, interrupted: Point | None, unacknowledged: Sequence[RowChange]
    ) -> set[Position]:
        """Record and return where a fault has struck: at a point of the target, or after the commits of these rows."""
        hits = {
            Position(self._identify(changes), Point.AFTER_COMMIT)
            for changes in group_rows(unacknowledged).values()
        }
        if target:
            writes, point = target.position
            if interrupted is not None:
                hits.add(Position(writes, interrupted))
            if interrupted == Point.BEFORE_COMMIT and point == Point.AFTER_WRITE:
                self._absent.add(target.position)
                self._absent.update([Position(writes, Point.DURING_WRITE)] * (len(writes) == 1))
            is_hit = interrupted is not None or target.position in hits
            self._misses[target.kind] = 0 if is_hit else self._misses[target.kind] + 1
        self.struck |= hits
        return hits

    def name(self, target: Target) -> str:
        return f"{target.position} of `{'; '.join(self._labels[target.kind])}`"

    def describe(self, positions: Collection[Position]) -> list[str]:
        """Return a line for each kind that has some of the positions."""
        names = defaultdict(list)
        for position, kind in self._list_positions([*self._list_kinds(), *self._labels]).items():
            if position in positions:
                names[kind].append(str(position))
        lines = []
        seen: Counter[str] = Counter()
        for kind in self._labels:
            label = f"`{'; '.join(self._labels[kind])}`"
            seen[label] += 1
            if names[kind]:  # other statements may write to the same tables
                lines.append(
                    f"{label}{f' (kind {seen[label]})' * (seen[label] > 1)}: {', '.join(names[kind])}"
                )
        return lines
