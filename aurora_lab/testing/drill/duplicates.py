"""Detects work that a program repeated, or did only in part, when it retried after an incident.

A transaction repeats an earlier one if it has no effects but that one's (see `transactions.py`). That can also happen
by chance, so the detector first learns how often it does while there is no fault. Then a repeat is:

    a duplicate    if it comes right after the break, and such transactions never repeat otherwise
    suspected      if chance is an unlikely cause. Three of these in one incident count as duplicates
    undecided      otherwise. The report then says "not checked"
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, combinations, islice

from aurora_lab.testing.drill.recorder import MAX_COMPARED_ROWS, Recorder
from aurora_lab.testing.drill.transactions import Effect, Shape, Transaction, group_transactions

MAX_CHANCE = 0.02
"""A repeat is suspected if the probability of one like it is at most this in a program that never retries."""
SUSPICIONS_FOR_PROOF = 3
MIN_SAMPLES = 8
"""The number of transactions that it takes to call a shape usual."""
MAX_SAMPLES = 5000
"""Limits the memory for each kind of value."""
MAX_COMPARED_SHAPES = 4
MAX_TRANSACTION_SECONDS = 2.0
"""How far back to look for the first rows of a transaction."""


@dataclass
class RepeatedWork:
    """The findings after one injection."""

    duplicates: int = 0
    suspected: int = 0
    is_undecided: bool = False
    partial: list[str] = field(default_factory=list)
    """The tables that a transaction left out, although the program otherwise always writes them in it."""
    out_of_step: list[str] = field(default_factory=list)
    """Tables that separate transactions wrote equally often before the incident, but not across it."""
    unacknowledged: list[Transaction] = field(default_factory=list)


class _RepeatRate:
    """Estimates how often two values of one kind are equal while there is no fault."""

    def __init__(self) -> None:
        self._counts: Counter[int] = Counter()
        self._latest: dict[int | None, int] = {}
        """The latest value of each session, and of all sessions."""
        self._remembered = 0
        self._samples = 0
        self._pairs = 0
        self._consecutive_repeats = 0
        self.equal_pairs = 0

    def add(self, value: Hashable, session: int) -> None:
        if self._samples < MAX_SAMPLES:
            digest = hash(value)
            self._samples += 1
            self._pairs += self._remembered
            self._remembered += 1
            self.equal_pairs += self._counts[digest]
            self._counts[digest] += 1
            self._consecutive_repeats += digest in (self._latest.get(session), self._latest.get(None))
            self._latest |= {session: digest, None: digest}

    def forget_values(self) -> None:
        self._remembered = 0
        self._counts.clear()
        self._latest.clear()

    @property
    def probability(self) -> float:
        if not self._pairs:
            return 1.0
        return max((self.equal_pairs + 1) / self._pairs, self._consecutive_repeats / self._samples)


@dataclass(frozen=True)
class _Break:
    """The transactions around the moment at which the program lost its connections."""

    last: list[Transaction]
    """Those that a retry is most likely to repeat: the unacknowledged ones, and those just before."""
    first: list[Transaction]
    """Those that are most likely to be retries."""
    later: list[Transaction]
    """All after the break."""


class DuplicateDetector:
    """Examines the program's transactions after each injection, and remembers what is usual for the program."""

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._rates: defaultdict[Hashable, _RepeatRate] = defaultdict(_RepeatRate)
        self._shapes: Counter[Shape] = Counter()
        self._learned_until = 0.0
        self._earlier_unacknowledged: list[Transaction] = []

    def forget_values(self) -> None:
        """Call this when the program has restarted, because it may count from the beginning again."""
        self._earlier_unacknowledged = []
        for rate in self._rates.values():
            rate.forget_values()

    def examine(self, since: float, begin: float, unacknowledged: Collection[str]) -> RepeatedWork:
        """Compare the transactions since an injection at `begin` with those from `since` until then."""
        transactions = self._fetch_transactions(since, begin)
        baseline = [item for item in transactions if item.at <= begin]
        self._learn([item for item in baseline if item.at > self._learned_until])
        self._learned_until = begin
        work = RepeatedWork(unacknowledged=[item for item in transactions if item.id in unacknowledged])
        around = _find_break(transactions, len(baseline), work.unacknowledged)
        # A job queue may retry seconds later, so the previous injection's commits are still of interest.
        earlier = [item for item in self._earlier_unacknowledged if item.id not in unacknowledged]
        self._earlier_unacknowledged = work.unacknowledged
        for transaction in around.first:
            self._examine_retry(transaction, around, work)
        self._examine_others(transactions, len(baseline), around, earlier, work)
        work.out_of_step = _find_tables_out_of_step(transactions, len(baseline), len(around.later))
        return work

    def _fetch_transactions(self, since: float, begin: float) -> list[Transaction]:
        """Return the transactions that began after `since`. One without its first rows would seem to be partial."""
        before = self._recorder.row_changes(since - MAX_TRANSACTION_SECONDS, begin, last=True)
        if len(before) == MAX_COMPARED_ROWS:
            since = max(since, before[len(before) // 2].at)
        rows = [*before, *self._recorder.row_changes(begin)]
        tables = sorted({row.table for row in rows})
        transactions = group_transactions(
            rows, self._recorder.volatile_columns(tables), self._recorder.unique_indexes(tables)
        )
        return [item for item in transactions if item.at > since]

    def _learn(self, transactions: Sequence[Transaction]) -> None:
        for transaction in transactions:
            self._shapes[transaction.shape] += 1
            self._rates[transaction.effect_shape].add(transaction.effects, transaction.session)
            for column, value in _column_values(transaction):
                self._rates[column].add(value, transaction.session)

    def _examine_retry(self, transaction: Transaction, around: _Break, work: RepeatedWork) -> None:
        """Judge one of the first transactions after the break."""
        originals = [item for item in around.last if transaction.effects <= item.effects]
        if omitted := self._find_omitted_tables(transaction):
            if originals:
                work.duplicates += 1
            elif work.unacknowledged:
                work.is_undecided = True
            else:
                work.partial = omitted
        elif originals:
            rate = self._rates[transaction.effect_shape]
            is_unacknowledged = originals[-1] in work.unacknowledged
            comparisons = len(around.first) * len(work.unacknowledged if is_unacknowledged else around.last)
            if rate.probability * comparisons > MAX_CHANCE:
                work.is_undecided = True
            elif rate.equal_pairs:
                work.suspected += 1
            else:
                work.duplicates += 1
        else:
            # A retry may compute some values anew, or share a batch with new work.
            earlier_values = {value for item in around.last for value in _column_values(item)}
            work.suspected += any(
                not self._rates[column].equal_pairs and self._rates[column].probability <= MAX_CHANCE
                for column, _ in _column_values(transaction) & earlier_values
            )

    def _examine_others(
        self,
        transactions: Sequence[Transaction],
        baseline_count: int,
        around: _Break,
        earlier: Sequence[Transaction],
        work: RepeatedWork,
    ) -> None:
        """Look for late retries of unacknowledged commits, and for repeats at any other moment of the incident."""
        later = set(around.later)
        disturbed_count = len(transactions) - baseline_count
        positions: dict[frozenset[Effect], int] = {}
        for position, transaction in enumerate(transactions):
            unacknowledged = work.unacknowledged if transaction in later else []
            originals = [item for item in (*earlier, *unacknowledged) if transaction.effects <= item.effects]
            if originals:
                comparisons = len(transactions) * (len(earlier) + len(unacknowledged))
            elif position >= baseline_count and transaction.effects in positions:
                comparisons = disturbed_count * (position - positions[transaction.effects])
            else:
                comparisons = 0
            positions[transaction.effects] = position
            if comparisons and transaction not in around.first:
                if self._rates[transaction.effect_shape].probability * comparisons <= MAX_CHANCE:
                    work.suspected += 1
                elif any(item in unacknowledged for item in originals):
                    work.is_undecided = True

    def _find_omitted_tables(self, transaction: Transaction) -> list[str]:
        """If a transaction is only a part of a usual one, which never happens otherwise, return what it lacks."""
        if transaction.shape not in self._shapes:
            for shape, count in self._shapes.most_common():
                if count >= MIN_SAMPLES and transaction.effect_shape < shape:
                    return sorted({table for table, _ in shape - transaction.shape})
        return []


def _column_values(transaction: Transaction) -> set[tuple[tuple[str, str, str], str]]:
    return {
        ((effect.table, effect.operation, name), value)
        for effect in transaction.effects
        for name, value in effect.values
    }


def _find_break(
    transactions: Sequence[Transaction], baseline_count: int, unacknowledged: Sequence[Transaction]
) -> _Break:
    """Locate the break after the last unacknowledged commit or, without one, at the program's longest pause."""
    if unacknowledged:
        position = transactions.index(unacknowledged[-1]) + 1
    else:
        position = max(
            range(max(1, baseline_count), len(transactions)),
            key=lambda index: transactions[index].at - transactions[index - 1].at,
            default=len(transactions),
        )
    workers = max(1, len(unacknowledged))
    acknowledged = [item for item in transactions[:position] if item not in unacknowledged]
    later = list(transactions[position:])
    # Other workers may go on while one reconnects.
    reconnected = _first_of_new_sessions(transactions, position if unacknowledged else baseline_count)
    first = dict.fromkeys([*later[:workers], *islice(reconnected, workers)])
    last = [item for item in (*acknowledged[-workers:], *unacknowledged) if item not in first]
    return _Break(last, list(first), later)


def _first_of_new_sessions(transactions: Sequence[Transaction], start: int) -> Iterator[Transaction]:
    sessions = {item.session for item in transactions[:start]}
    for transaction in transactions[start:]:
        if transaction.session not in sessions:
            sessions.add(transaction.session)
            yield transaction


def _find_tables_out_of_step(
    transactions: Sequence[Transaction], baseline_count: int, later_count: int
) -> list[str]:
    """Return the tables of two kinds of transactions that alternate, if one kind has gained on the other."""
    counts = Counter(item.effect_shape for item in transactions[:baseline_count])
    usual = [shape for shape, count in counts.most_common(MAX_COMPARED_SHAPES) if count >= MIN_SAMPLES]
    if later_count >= MIN_SAMPLES:
        for one, other in combinations(usual, 2):
            leads = list(
                accumulate((item.effect_shape == one) - (item.effect_shape == other) for item in transactions)
            )
            before = leads[:baseline_count]
            after = leads[-later_count // 2 :]
            is_alternating = max(before) - min(before) <= counts[one] // 4
            if is_alternating and (min(after) - min(before)) * (max(after) - max(before)) > 0:
                return sorted({table for table, _ in one | other})
    return []
