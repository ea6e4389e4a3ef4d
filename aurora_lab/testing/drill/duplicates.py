"""Searches for work that a retry stored again, by comparing the net effects of transactions.

One of the first transactions after a fault is a duplicate if it repeats an effect of one of the last commits, and:

- the effect has a value that the program otherwise never repeats, such as an order number, or
- the commit was unacknowledged, and the transaction has a shape that never occurs without a fault.

Anything else that looks like a retry is undecided, and left to `--check`. Finding nothing proves nothing.

A transaction is partial if it has only some of the statements of one that the fault interrupted, and the program never
runs just those without a fault.
"""

import re
from collections import Counter, defaultdict, deque
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, combinations

from aurora_lab.testing.drill.lost_writes import ConfirmedKeys
from aurora_lab.testing.drill.positions import Digests
from aurora_lab.testing.drill.program import ConfirmedWrite
from aurora_lab.testing.drill.recorder import MAX_COMPARED_ROWS, TRUNCATE, Recorder, unqualified
from aurora_lab.testing.drill.transactions import (
    WHOLE_ROW,
    Effect,
    Kind,
    Transaction,
    group_transactions,
    list_writes,
)

MIN_USUAL = 8
"""How many transactions must have a shape before it counts as usual."""
MIN_DISTINCT = 20
"""A column identifies work if this many transactions wrote it, and no two of them wrote the same value."""
MAX_REMEMBERED = 200
MAX_TRANSACTION_SECONDS = 2.0
"""How far back to look for the first rows of a transaction."""
WORD_WITH_DIGIT = re.compile(r"\S*\d\S*")


@dataclass
class RepeatedWork:
    """The findings after one injection. `Outcome` describes the fields."""

    duplicates: dict[Transaction, str] = field(default_factory=dict)
    undecided: list[str] = field(default_factory=list)
    has_few_transactions: bool = False
    unconfirmed: int = 0
    partial: list[str] = field(default_factory=list)
    partial_row: str = ""
    out_of_step: list[str] = field(default_factory=list)


class DuplicateDetector:
    """Examines the program's transactions after each injection, and remembers those from between the faults."""

    def __init__(self, recorder: Recorder, may_repeat: Collection[str] = ()) -> None:
        self._recorder = recorder
        self._may_repeat = {name.lower().replace('"', "").removeprefix("public.") for name in may_repeat}
        self._baseline: deque[Transaction] = deque(maxlen=MAX_REMEMBERED)
        self._truncated: set[str] = set()

    def forget_values(self) -> None:
        """Call this when the program has restarted, because it may count from the beginning again."""
        self._baseline.clear()

    def examine(
        self,
        since: float,
        begin: float,
        unacknowledged: Collection[str],
        confirmed: Iterable[ConfirmedWrite],
        interruption: tuple[float, Digests] | None = None,
    ) -> RepeatedWork:
        """Compare the transactions since an injection at `begin` with those from `since` until then.

        `interruption` has the time at which the fault ended a transaction, and that transaction's writes until then.
        """
        rows = [*self._recorder.row_changes(since - MAX_TRANSACTION_SECONDS, begin, last=True)]
        if len(rows) == MAX_COMPARED_ROWS:  # a transaction without its first rows would seem to be partial
            since = max(since, rows[len(rows) // 2].at)
        rows += (after := self._recorder.row_changes(begin))
        tables = sorted({row.table for row in rows})
        schema = self._recorder.volatile_columns(tables), self._recorder.unique_indexes(tables)
        ignored = [name for name in tables if self._may_repeat & {name.lower(), unqualified(name).lower()}]
        items = [item for item in group_transactions(rows, *schema, ignored) if item.at > since]
        count = sum(item.at <= begin for item in items)
        baseline = {item.id: item for item in (*self._baseline, *items[:count])}.values()
        # One of each kind comes last, so that a rare kind isn't forgotten.
        examples = dict.fromkeys({item.digests: item for item in baseline}.values())
        self._baseline = deque(
            [*(item for item in baseline if item not in examples), *examples], MAX_REMEMBERED
        )
        waiting = [item for item in items if item.id in unacknowledged]
        pauses = {index: items[index].at - items[index - 1].at for index in range(max(1, count), len(items))}
        split = (
            items.index(waiting[-1]) + 1 if waiting else max(pauses, key=pauses.__getitem__, default=count)
        )
        last, first = _find_last_and_first(items[:split], items[split:], waiting)
        shapes = {item.shape for item in baseline}
        later = [item for item in items[count:] if item.shape in shapes and item not in first]
        self._truncated |= {row.table for row in rows if row.operation == TRUNCATE}
        search = _Search(baseline, later, first, ConfirmedKeys(rows, confirmed), self._truncated)
        work = search.work
        if len(after) == MAX_COMPARED_ROWS and unacknowledged and not (waiting and first):
            work.undecided.append(f"The drill compares only {MAX_COMPARED_ROWS} rows.")
        for commit in (*waiting, *last):
            if not search.find_duplicate(commit, is_unacknowledged=commit in waiting) and commit in waiting:
                search.find_possible_retry(commit, items[split:])
                work.has_few_transactions |= (
                    sum(it.shape == commit.shape for it in (*baseline, *later)) < MIN_DISTINCT
                )
        if interruption:
            at, writes = interruption
            after_fault = [item for item in items if item.rows[-1].at > at]
            search.find_partial(after_fault, _find_wholes(baseline, writes), set())
        elif not waiting and not work.duplicates:  # otherwise, a partial one may be a retry
            survivors = {item.session for item in items[:split]}
            search.find_partial(items[split:], _find_wholes(baseline, ()), survivors)
        work.out_of_step = _find_tables_out_of_step(items, count, len(items) - split)
        if work.out_of_step:
            work.undecided.append(
                f"Its writes to {' and '.join(work.out_of_step)} no longer match in number."
            )
        return work


class _Search:
    """Compares the `first` transactions after a fault with what the program writes when it isn't retrying."""

    def __init__(
        self,
        baseline: Collection[Transaction],
        later: list[Transaction],
        first: list[Transaction],
        keys: ConfirmedKeys,
        truncated: set[str],
    ) -> None:
        self.work = RepeatedWork()
        self._first = first
        self._keys = keys
        self._shapes = Counter(item.shape for item in baseline)
        self._statements = Counter(item.digests for item in baseline)
        self._rows = Counter(effect.row for item in baseline for effect in item.effects)
        self._values: defaultdict[tuple[Kind, str], Counter[str]] = defaultdict(Counter)
        for item in (*baseline, *later):
            for kind, name, value in {(it.kind, *cell) for it in item.effects for cell in it.cells.items()}:
                self._values[kind, name][value] += 1
        self._kinds = Counter(kind for item in (*baseline, *later) for kind in item.shape)
        self._deleted_from = truncated | {
            row.table for item in (*baseline, *first) for row in item.rows if not row.after
        }
        self._identifying = {
            column
            for column, seen in self._values.items()
            if self._kinds[column[0]] >= MIN_DISTINCT and max(seen.values()) == 1
        }

    def find_duplicate(self, commit: Transaction, *, is_unacknowledged: bool) -> bool:
        """Record the transaction that repeats a commit, and return whether there is one."""
        index = {link: effect for effect in commit.effects for link in self._links(effect)}
        for retry in self._first:
            is_new_work = self._is_new_work(retry, commit)
            is_remainder = (
                retry.shape not in self._shapes
                and self._shapes[commit.shape] >= MIN_USUAL
                # A fault can also lose an acknowledgment by chance. Then the confirmation comes after the retry.
                and (
                    is_unacknowledged or self._keys.are_confirmed(self._keys.of(commit.rows), after=retry.at)
                )
            )
            # An increment by 1 may count attempts, so any other effect is better evidence.
            for new in sorted(retry.effects, key=lambda effect: 1 in effect.added.values()):
                old = next(filter(None, map(index.get, self._links(new))), None)
                repeated = self._repeated_columns(old, new) if old else set()
                unique = [new.values.get(name) for name in repeated if (new.kind, name) in self._identifying]
                if is_new_work:
                    is_duplicate = any(self._keys.is_confirmed(new.change.table, value) for value in unique)
                else:
                    is_duplicate = bool(unique or (is_remainder and repeated))
                if is_duplicate:
                    self.work.duplicates[retry] = f"It wrote {old}, and then {new}."
                    return True
        return False

    def find_possible_retry(self, commit: Transaction, later: Sequence[Transaction]) -> None:
        """Record why an unacknowledged commit may have been repeated, although no duplicate was found."""
        keys = self._keys.of(commit.rows)
        if later and not self._keys.are_confirmed(keys):
            self.work.unconfirmed += bool(keys)
            self.work.undecided.append(
                f"It never confirmed {commit.effects[0]}, so it may have stored that work again."
            )
            return
        for retry in later:
            is_unusual = retry.shape not in self._shapes
            is_similar = retry.shape & commit.shape and not self._is_new_work(retry, commit)
            has_new_amount = any(self._has_new_value(effect, effect.added) for effect in retry.effects)
            if (is_unusual and is_similar) or (
                retry in self._first and (is_unusual or is_similar or has_new_amount)
            ):
                self.work.undecided.append(
                    f"After an unacknowledged commit of {commit.effects[0]}, it wrote {retry.effects[-1]}, which "
                    "may repeat that work."
                )
                return

    def find_partial(
        self, items: Sequence[Transaction], wholes: Sequence[Transaction], survivors: Collection[int]
    ) -> None:
        """Record a transaction among the `items` after a fault that is only a part of one of the `wholes`.

        It is certain if it is the first such work of its session, which isn't one of the fault's `survivors`.
        """
        digests = {digest for whole in wholes for digest in whole.digests}
        related = [item for item in items if digests.intersection(item.digests)]
        session_counts = Counter(item.session for item in related)
        openers = {item.session: item for item in reversed(related) if item.session not in survivors}
        later = {item.digests for item in related if openers.get(item.session) is not item}
        may_be_retry = True
        for item in related:
            is_first = may_be_retry and openers.get(item.session) is item
            # With a connection for each transaction, they would all be the first.
            may_be_retry &= session_counts[item.session] > 1 or item.digests not in self._statements
            if item.digests in self._statements:
                continue
            whole = next((it for it in wholes if Counter(item.digests) < Counter(it.digests)), None)
            sizes = [count for usual, count in self._statements.items() if set(usual) == set(item.digests)]
            if whole is None or len(sizes) > 1:  # the program's batches vary in size
                continue
            missing = Counter(whole.digests) - Counter(item.digests)
            writes = [write for write in list_writes(whole.rows) if write.digest in missing]
            tables = sorted({row.table for write in writes for row in write.rows})
            may_be_usual = {item.digests, whole.digests} <= later or 0 < sum(sizes) < MIN_USUAL
            if is_first and not may_be_usual and not all(map(self._is_other_work, item.effects)):
                self.work.partial = tables
                self.work.partial_row = str(item.effects[0])
                return
            if not self.work.undecided:
                self.work.undecided.append(
                    f"It wrote {item.effects[0]} without its usual write to {tables[0]}."
                )

    def _is_other_work(self, effect: Effect) -> bool:
        """Return whether a row has a new value or a new wording, as a log entry about a retry has."""
        for name in effect.values.keys() - effect.generated:
            wordings = Counter(
                WORD_WITH_DIGIT.sub("", text) for text in self._values[effect.kind, name].elements()
            )
            is_new_wording = WORD_WITH_DIGIT.sub("", effect.cells[name]) not in wordings
            if self._has_new_value(effect, [name]) or (is_new_wording and 1 not in wordings.values()):
                return True
        return False

    def _is_new_work(self, item: Transaction, commit: Transaction) -> bool:
        """Return whether `item` has a key that a confirmed commit lacks. A retry would have only the commit's keys."""
        keys = self._keys.of(commit.rows)
        return self._keys.are_confirmed(keys) and any(
            others - keys.get(table, set()) for table, others in self._keys.of(item.rows).items()
        )

    def _has_new_value(self, effect: Effect, columns: Iterable[str]) -> bool:
        """Return whether a column has a new value, although the program otherwise picks among a few."""
        return any(
            effect.cells[name] not in (seen := self._values[effect.kind, name]) and 1 not in seen.values()
            for name in columns
        )

    def _links(self, effect: Effect) -> Iterator[object]:
        """Yield what can relate two effects, the closest first: the row, all values, an identifying value."""
        if effect.key or effect.change.before:
            yield effect.row
        for name, value in effect.cells.items():
            if name == WHOLE_ROW or (effect.kind, name) in self._identifying:
                yield effect.kind, name, value

    def _amounts(self, effect: Effect) -> set[str]:
        """Return the columns that an update adds to.

        An increment by 1 may be a retry counter. Include it only if other transactions update the row in the same way.
        """
        is_total = self._rows[effect.row] > 1 and effect.kind in self._kinds
        return {name for name, amount in effect.added.items() if amount != 1 or is_total}

    def _repeated_columns(self, old: Effect, new: Effect) -> set[str]:
        """Return the columns whose values `new` stores a second time."""
        shared = {name for name, value in new.cells.items() if old.cells.get(name) == value}
        if new.row == old.row and (new.key or new.change.before):
            amounts = shared & self._amounts(new)  # setting a value twice does no harm
            return shared & {*amounts, WHOLE_ROW} if amounts else set()
        # The first row may have been deleted, or the table may be a queue whose consumer ignores a second message.
        if new.change.table in self._deleted_from or new.generated.issuperset(new.values):
            return set()
        fresh = {name for name in new.cells if (new.kind, name) in self._identifying}
        return shared & {*fresh, WHOLE_ROW} if new.differs_only_in(fresh, old) else set()


def _find_wholes(baseline: Collection[Transaction], writes: Digests) -> list[Transaction]:
    """Return a transaction of each kind that has the interrupted `writes`, or of each usual kind if there are none."""
    counts = Counter(item.digests for item in baseline)
    kinds = {item.digests: item for item in baseline if writes or counts[item.digests] >= MIN_USUAL}
    return [item for kind, item in kinds.items() if Counter(writes) <= Counter(kind)]


def _find_last_and_first(
    before: list[Transaction], after: list[Transaction], waiting: list[Transaction]
) -> tuple[list[Transaction], list[Transaction]]:
    """Return the last transactions before a fault and the first ones after it, one for each shape and worker."""
    workers = max(1, len(waiting))

    def take(items: list[Transaction]) -> list[Transaction]:
        near = items[: MIN_USUAL * workers]
        return [
            it for n, it in enumerate(near) if sum(other.shape == it.shape for other in near[:n]) < workers
        ]

    # Other workers may go on while one reconnects.
    openers = {item.session: item for item in reversed([*before, *after])}
    reconnected = [item for item in after if openers[item.session] is item]
    first = dict.fromkeys([*take(after), *take(reconnected)])
    return take([item for item in reversed(before) if item not in waiting]), list(first)


def _find_tables_out_of_step(items: list[Transaction], baseline_count: int, later_count: int) -> list[str]:
    """Return the tables of two transaction shapes that normally alternate, if their counts have drifted apart."""
    counts = Counter(item.shape for item in items[:baseline_count])
    usual = [shape for shape, count in counts.most_common(MIN_USUAL) if count >= MIN_USUAL]
    for one, other in combinations(usual if later_count >= MIN_USUAL else (), 2):
        leads = list(accumulate((item.shape == one) - (item.shape == other) for item in items))
        before = leads[:baseline_count]
        after = leads[-later_count // 2 :]
        is_alternating = max(before) - min(before) <= counts[one] // 4
        if is_alternating and (min(after) - min(before)) * (max(after) - max(before)) > 0:
            return sorted({table for table, *_ in one | other})
    return []
