"""Accounts for each commit that was stored but not acknowledged. Its retry was:

    harmless     if the program confirmed the commit's own key, and no later transaction can be a repeat
    a duplicate  if one of the first transactions after the break has its effect again, and new work never does
    undecided    otherwise. The report then says "not checked"

The last commits before the break are searched for repeats, too, because a retry may go back to an earlier step.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict, deque
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import accumulate, combinations

from aurora_lab.testing.drill.lost_writes import ConfirmedKeys
from aurora_lab.testing.drill.program import ConfirmedWrite
from aurora_lab.testing.drill.recorder import MAX_COMPARED_ROWS, Recorder
from aurora_lab.testing.drill.transactions import WHOLE_ROW, Effect, Kind, Transaction, group_transactions

MIN_USUAL = 8
"""The number of transactions that it takes to call a shape usual."""
MIN_DISTINCT = 20
"""A column identifies work if this many transactions wrote it, and no two of them wrote the same value."""
MAX_REMEMBERED = 200
MAX_TRANSACTION_SECONDS = 2.0
"""How far back to look for the first rows of a transaction."""
ATTEMPT_COUNTER = re.compile(r"(?i)(?<![a-z])(attempts?|retry|retries|tries|version|revision)(?![a-z])")
"""A correct retry may raise such a column again, so that is reported as undecided."""
USE_A_KEY = (
    "Insert a key in that transaction, made before the first attempt, and print `confirmed TABLE KEY`."
)
LOG_ELSEWHERE = "If that only records the retry, put it in a table of its own."


@dataclass
class RepeatedWork:
    """The findings after one injection. `Outcome` describes the fields."""

    duplicates: dict[Transaction, str] = field(default_factory=dict)
    undecided: list[str] = field(default_factory=list)
    unconfirmed: int = 0
    partial: list[str] = field(default_factory=list)
    partial_row: str = ""
    out_of_step: list[str] = field(default_factory=list)


class DuplicateDetector:
    """Examines the program's transactions after each injection, and remembers those from between the faults."""

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._baseline: deque[Transaction] = deque(maxlen=MAX_REMEMBERED)

    def forget_values(self) -> None:
        """Call this when the program has restarted, because it may count from the beginning again."""
        self._baseline.clear()

    def examine(
        self, since: float, begin: float, unacknowledged: Collection[str], confirmed: Iterable[ConfirmedWrite]
    ) -> RepeatedWork:
        """Compare the transactions since an injection at `begin` with those from `since` until then."""
        rows = [*self._recorder.row_changes(since - MAX_TRANSACTION_SECONDS, begin, last=True)]
        if len(rows) == MAX_COMPARED_ROWS:  # a transaction without its first rows would seem to be partial
            since = max(since, rows[len(rows) // 2].at)
        rows += (after := self._recorder.row_changes(begin))
        tables = sorted({row.table for row in rows})
        schema = self._recorder.volatile_columns(tables), self._recorder.unique_indexes(tables)
        items = [item for item in group_transactions(rows, *schema) if item.at > since]
        count = sum(item.at <= begin for item in items)
        baseline = {item.id: item for item in (*self._baseline, *items[:count])}.values()
        self._baseline = deque(baseline, MAX_REMEMBERED)
        waiting = [item for item in items if item.id in unacknowledged]
        pauses = {index: items[index].at - items[index - 1].at for index in range(max(1, count), len(items))}
        split = (
            items.index(waiting[-1]) + 1 if waiting else max(pauses, key=pauses.__getitem__, default=count)
        )
        last, first = _find_last_and_first(items[:split], items[split:], waiting)
        shapes = {item.shape for item in baseline}
        later = [item for item in items[count:] if item.shape in shapes and item not in first]
        audit = _Audit(baseline, later, first, ConfirmedKeys(rows, confirmed))
        if len(after) == MAX_COMPARED_ROWS and unacknowledged and not (waiting and first):
            audit.work.undecided.append(
                f"The drill compares only {MAX_COMPARED_ROWS} rows. Write more slowly."
            )
        for item in (*waiting, *last):
            audit.account_for(item, items[split:] if item in waiting else first, is_lost=item in waiting)
        for item in () if waiting or audit.work.duplicates else first:
            audit.examine_part(item, items)
        audit.work.out_of_step = _find_tables_out_of_step(items, count, len(items) - split)
        return audit.work


class _Audit:
    """Judges the `first` transactions after a break by what the program writes when it isn't retrying."""

    def __init__(
        self,
        baseline: Collection[Transaction],
        later: list[Transaction],
        first: list[Transaction],
        keys: ConfirmedKeys,
    ) -> None:
        self.work = RepeatedWork()
        self._first = first
        self._keys = keys
        self._shapes = Counter(item.shape for item in baseline)
        self._values: defaultdict[tuple[Kind, str], Counter[str]] = defaultdict(Counter)
        for item in (*baseline, *later):
            for kind, name, value in {(it.kind, *cell) for it in item.effects for cell in it.cells.items()}:
                self._values[kind, name][value] += 1
        writers = Counter(kind for item in (*baseline, *later) for kind in item.shape)
        self._identifying = {
            column
            for column, seen in self._values.items()
            if writers[column[0]] >= MIN_DISTINCT and max(seen.values()) == 1
        }

    def account_for(self, commit: Transaction, later: Sequence[Transaction], *, is_lost: bool) -> None:
        """Record whether one of the `later` transactions repeats a commit. `is_lost` is about its acknowledgment."""
        keys = self._keys.of(commit.rows)
        is_confirmed = self._keys.are_confirmed(keys)
        index = {link: effect for effect in commit.effects for link in self._links(effect)}
        doubt = ""
        for retry in later:
            # The retry of a confirmed commit had that commit's key.
            new_keys = [own - keys.get(table, set()) for table, own in self._keys.of(retry.rows).items()]
            is_new = is_confirmed and any(new_keys)
            is_odd = retry.shape not in self._shapes and self._shapes[commit.shape] >= MIN_USUAL
            # A fault can also lose an acknowledgment by chance. Then the confirmation comes after the retry.
            is_late = is_odd and self._keys.are_confirmed(keys, after=retry.at)
            is_due = is_late or (is_lost and (is_odd or retry in self._first))
            for effect in retry.effects if retry in self._first or not is_new else ():
                if earlier := next((index[link] for link in self._links(effect) if link in index), None):
                    is_repeat = self._compare(earlier, effect, is_odd=is_odd, is_new=is_new, is_due=is_due)
                    if is_repeat and retry in self._first:
                        self.work.duplicates[retry] = f"It wrote {earlier}, and then {effect}."
                        return
                    if is_repeat is not False and not doubt:
                        advice = LOG_ELSEWHERE if is_odd else USE_A_KEY
                        doubt = f"It wrote {earlier}, and then {effect}, as a retry or as new work. {advice}"
        if is_lost and later and not is_confirmed:
            self.work.unconfirmed += bool(keys)
            row = commit.effects[0] if commit.effects else f"a delete from {commit.rows[0].table}"
            advice = "Retry it with the key of the first attempt." if keys else USE_A_KEY
            doubt = f"It never confirmed {row}, so it may have stored that work again. {advice}"
        self.work.undecided += [doubt] if doubt else []

    def _links(self, effect: Effect) -> Iterator[object]:
        """Yield what relates two effects, the closest first: the row, an identifying value, all values, the table."""
        if effect.key or effect.change.before:
            yield effect.row
        for name, value in effect.cells.items():
            if name == WHOLE_ROW or (effect.kind, name) in self._identifying:
                yield effect.kind, name, value
        yield effect.kind if effect.key else effect.row

    def _compare(self, old: Effect, new: Effect, *, is_odd: bool, is_new: bool, is_due: bool) -> bool | None:
        """Return whether an effect repeats another, or None if it may.

        An odd transaction never occurs without a fault. A due one comes where a retry is to be expected.
        """
        shared = {name for name, value in new.cells.items() if old.cells.get(name) == value}
        fresh = {name for name in new.cells if (new.kind, name) in self._identifying}
        if new.change.before and new.row == old.row:
            added = shared & new.added.keys()
            shared &= {*added, WHOLE_ROW} if added else set()
            # A step of one, beside other values or under such a name, may count the attempts.
            is_same = is_equal = any(
                new.added[name] != 1 or (old.kind == new.kind and not ATTEMPT_COUNTER.search(name))
                for name in added
            )
            is_new &= bool(old.change.before)  # new work has no reason to add to the commit's own row
            # A retry may also compute its amount anew, or toggle a value.
            is_alike = added or (is_due and (old.kind == new.kind or new.added))
        else:
            is_equal = WHOLE_ROW in shared and not new.generated.issuperset(new.values)
            is_same = old.kind == new.kind and new.differs_only_in(fresh, old)
            is_alike = shared & fresh or (not new.change.before and (WHOLE_ROW in shared or is_due))
        if is_new:
            is_key = any(
                self._keys.is_confirmed(new.change.table, new.values.get(name)) for name in shared & fresh
            )
            return (is_same and is_key) or (None if shared & fresh else False)
        is_rare = any(self._values[new.kind, name][new.cells[name]] <= 1 for name in shared)
        if (is_same and shared & fresh) or (is_equal and is_odd and (is_due or is_rare)):
            return True
        return None if is_alike else False

    def examine_part(self, item: Transaction, items: Sequence[Transaction]) -> None:
        """Record whether a transaction that opens its session is only a part of a usual one."""
        wholes = [shape for shape, count in self._shapes.items() if count >= MIN_USUAL and item.shape < shape]
        omitted = sorted(
            {table for shape in wholes[:1] for table, _ in shape} - {row.table for row in item.rows}
        )
        opener = next(other for other in items if other.session == item.session)
        if item is not opener or item.shape in self._shapes or not (omitted and item.effects):
            return
        elsewhere = {
            value
            for other in items
            for it in other.effects
            if it.kind[0] in omitted
            for value in it.cells.values()
        }
        for effect in item.effects:
            usual = {name: self._values[effect.kind, name] for name in effect.cells}
            # A new value where the program otherwise picks among a few, such as an action, marks other work.
            if any(
                effect.cells[name] not in usual[name] and min(usual[name].values()) > 1
                for name in usual.keys() - effect.generated
            ):
                continue
            is_orphan = any(
                effect.cells[name] not in elsewhere and len(usual[name].keys() & elsewhere) >= MIN_USUAL
                for name, value in effect.values.items()
                if name not in effect.generated or isinstance(value, str)  # two sequences may run in step
            )
            if is_orphan or not all(map(ATTEMPT_COUNTER.search, effect.added)):
                self.work.partial = omitted
                self.work.partial_row = str(effect)
                return
            self.work.undecided.append(
                f"It wrote {effect} without its usual write to {omitted[0]}. {LOG_ELSEWHERE}"
            )


def _find_last_and_first(
    before: list[Transaction], after: list[Transaction], waiting: list[Transaction]
) -> tuple[list[Transaction], list[Transaction]]:
    """Return the last transactions of each shape before a break, and the first ones after it: one for each worker."""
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
    """Return the tables of two kinds of transactions that alternate, if one kind has gained on the other."""
    counts = Counter(item.shape for item in items[:baseline_count] if item.effects)
    usual = [shape for shape, count in counts.most_common(MIN_USUAL) if count >= MIN_USUAL]
    for one, other in combinations(usual if later_count >= MIN_USUAL else (), 2):
        leads = list(accumulate((item.shape == one) - (item.shape == other) for item in items))
        before = leads[:baseline_count]
        after = leads[-later_count // 2 :]
        is_alternating = max(before) - min(before) <= counts[one] // 4
        if is_alternating and (min(after) - min(before)) * (max(after) - max(before)) > 0:
            return sorted({table for table, _ in one | other})
    return []
