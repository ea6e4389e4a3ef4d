"""Tests which transactions the drill counts as repeated or partial, on recorded rows."""

from __future__ import annotations

import itertools
import math
import random

import pytest

from aurora_lab.testing.drill import duplicates
from aurora_lab.testing.drill.duplicates import DuplicateDetector, RepeatedWork
from aurora_lab.testing.drill.lost_writes import is_unconfirmed
from aurora_lab.testing.drill.program import ConfirmedWrite
from aurora_lab.testing.drill.recorder import RowChange

START = 1_800_000_000.0
KEYS = itertools.count(10**6)


def insert(table="payments", **values):
    return (table, "INSERT", {}, {"id": next(KEYS), **values})


def update(before, after):
    return ("wallets", "UPDATE", {"id": 1, **before}, {"id": 1, **after})


def credit(cents):
    return update({"balance": 7}, {"balance": 7 + cents})


class FakeRecorder:
    """Records a transaction every 20 ms. Each table has the key `id`."""

    def __init__(self):
        self.rows = []
        self.now = START
        self.session = 1
        self.detector = DuplicateDetector(self)

    def commit(self, transactions):
        for rows in transactions:
            self.now += 0.02
            self.rows += [RowChange(str(self.now), self.session, self.now, *row) for row in rows]

    def inject(self, before, unacknowledged, after) -> RepeatedWork:
        """Record the transactions around a fault that breaks the session, and examine them."""
        since = self.now
        self.commit(before)
        begin = self.now
        self.commit(unacknowledged)
        ids = {row.transaction for row in self.rows if row.at > begin}
        self.now += 1
        self.session += 1
        self.commit(after)
        return self.detector.examine(since, begin, ids)

    def row_changes(self, begin, end=math.inf, **_options):
        return [row for row in self.rows if begin < row.at <= end]

    def volatile_columns(self, tables):
        return {(table, "id") for table in tables}

    def unique_indexes(self, tables):
        return [(table, ["id"]) for table in tables]


def verdict(work: RepeatedWork) -> str:
    names = ("duplicates", "partial", "suspected", "out_of_step", "is_undecided")
    return next((name for name in names if getattr(work, name)), "clean")


def payment(number):
    return [insert(number=number)]


def credited(number):
    return [insert(number=number), credit(250)]


def with_lines(number):
    order = insert("orders", number=number)
    return [order, insert("lines", order_id=order[3]["id"], item="tea")]


def with_nonce(number):
    return [insert(number=number, nonce=next(KEYS))]


def appended(number):
    return [update({"log": [0]}, {"log": [0, number]})]


def in_json(number):
    return [update({"data": {"sum": 1}}, {"data": {"sum": 1 + number}})]


def attempted(_number):
    return [update({"attempts": 0, "seen_ms": START * 1000}, {"attempts": 1, "seen_ms": START * 1000 + 5})]


@pytest.mark.parametrize(
    ("work", "retry", "expected"),
    [
        (payment, [], "clean"),
        (payment, [payment(50)], "duplicates"),
        (payment, [payment(49)], "duplicates"),
        (payment, [payment(51), payment(52), payment(50)], "is_undecided"),
        (payment, [[insert(number=50), insert(number=51)]], "suspected"),
        (credited, [], "clean"),
        (credited, [[credit(250)]], "duplicates"),
        (with_lines, [with_lines(50)], "duplicates"),
        (with_nonce, [with_nonce(50)], "suspected"),
        (appended, [appended(50)], "duplicates"),
        (in_json, [in_json(50)], "duplicates"),
        (attempted, [attempted(50)], "clean"),
        (lambda _: payment(7), [], "is_undecided"),
        (lambda _: [insert()], [], "is_undecided"),
        (lambda number: payment(number % 10), [payment(0)], "is_undecided"),
    ],
    ids=[
        "no retry",
        "new key",
        "an acknowledged transaction is sent again",
        "late retry",
        "retry in a larger batch",
        "equal amounts, no retry",
        "only the update is repeated",
        "new key that other rows refer to",
        "a value is computed anew",
        "append",
        "sum in JSON",
        "attempt counter and time",
        "all transactions are equal",
        "only a key",
        "few different values",
    ],
)
def test_verdict_on_retry_of_unacknowledged_commit(work, retry, expected):
    later = [*retry, *map(work, range(60, 90))]
    assert verdict(FakeRecorder().inject(map(work, range(50)), [work(50)], later)) == expected


def test_duplicate_is_found_without_known_unacknowledged_commit():
    work = FakeRecorder().inject(map(payment, range(50)), [], map(payment, range(49, 80)))
    assert work.duplicates == 1


def test_retry_during_the_next_injection_is_suspected():
    recorder = FakeRecorder()
    recorder.inject(map(payment, range(200)), [payment(200)], map(payment, range(201, 210)))
    assert (
        recorder.inject(map(payment, [*range(210, 220), 200]), [], map(payment, range(220, 230))).suspected
        == 1
    )


def test_transaction_that_lacks_its_usual_insert_is_partial():
    later = [[credit(1)], *map(credited, range(60, 90))]
    assert FakeRecorder().inject(map(credited, range(50)), [], later).partial == ["payments"]


def test_transaction_that_lacks_its_usual_update_is_partial():
    later = [payment(50), *map(credited, range(60, 90))]
    assert FakeRecorder().inject(map(credited, range(50)), [], later).partial == ["wallets"]


def test_transaction_across_the_start_of_the_baseline_is_not_learned_as_a_usual_part():
    recorder = FakeRecorder()
    recorder.rows = [
        RowChange("0", 1, START + at, *row) for at, row in zip((-0.01, 0.01), credited(-1), strict=True)
    ]
    assert recorder.inject(map(credited, range(50)), [credited(50)], [[credit(250)]]).duplicates == 1


def test_transaction_that_often_lacks_a_write_is_not_partial():
    before = [credited(number) if number % 5 else payment(number) for number in range(50)]
    assert verdict(FakeRecorder().inject(before, [], [payment(50), credited(51)])) == "clean"


@pytest.mark.parametrize(("retry", "tables"), [([[credit(50)]], []), ([], ["payments", "wallets"])])
def test_separate_transactions_are_out_of_step_if_one_is_skipped(retry, tables):
    def jobs(numbers):
        return [step for number in numbers for step in (payment(number), [credit(number)])]

    work = FakeRecorder().inject(jobs(range(1, 50)), [payment(50)], [*retry, *jobs(range(51, 80))])
    assert (work.duplicates, work.out_of_step) == (0, tables)


@pytest.mark.parametrize(("values", "most"), [(100, 0), (1000, 1), (10_000, 1)])
def test_random_amounts_are_hardly_ever_taken_for_duplicates(values, most):
    rng = random.Random(values)

    def payments(count):
        return [payment(rng.randrange(values)) for _ in range(count)]

    failed = 0
    for _ in range(20):
        recorder = FakeRecorder()
        found = [recorder.inject(payments(40), payments(1), payments(25)) for _ in range(5)]
        failed += any(work.duplicates for work in found) or sum(work.suspected for work in found) >= 3
    assert failed <= most


@pytest.mark.parametrize(
    ("table", "key", "expected"), [("payments", "7", False), ("payments", "8", True), ("jobs", "8", False)]
)
def test_stored_row_is_unconfirmed_if_program_confirms_only_others_of_its_table(table, key, expected):
    rows = [RowChange("1", 1, START, "payments", "INSERT", {}, {"id": 7})]
    assert is_unconfirmed(rows, [ConfirmedWrite(START, table, key)]) == expected


def payments(*numbers):
    return [payment(number) for number in numbers]


@pytest.mark.parametrize(
    ("baseline", "unacknowledged", "after", "expected"),
    [
        ([1], [50], [50], (0, 0, True)),
        (range(10), [50], [50], (0, 0, True)),
        (range(11), [50], [50], (1, 0, False)),
        (range(20), [50, 51], [50, 51], (0, 0, True)),
        (range(21), [50, 51], [50, 51], (2, 0, False)),
        (range(14), [50], [13], (0, 0, True)),
        (range(15), [50], [14], (1, 0, False)),
        (range(15), [50], [13], (0, 0, False)),
        ([1, *range(30)], [50, 51], [50, 51], (0, 2, False)),
        ([1, *range(13)], [50], [50], (0, 0, True)),
        ([1, *range(14)], [50], [50], (0, 1, False)),
        ([0, *range(49)], [50], [50], (0, 1, False)),
        ([0, *range(48)], [50], [50], (0, 0, True)),
        ([0, 0, *range(48)], [50], [50], (0, 0, True)),
        (range(102), [500], [501, 500], (0, 0, True)),
        (range(104), [500], [501, 500], (0, 1, False)),
        (range(50), [], [60, 61, 62, 61, 62], (0, 2, False)),
        (range(50), [], [60, 61, 62, 63, 64, 65, 61], (0, 0, False)),
        (range(50), [], [60, 61, 62, 63, 64, 61], (0, 1, False)),
    ],
)
def test_repeat_counts_only_if_the_baseline_makes_chance_unlikely(baseline, unacknowledged, after, expected):
    work = FakeRecorder().inject(payments(*baseline), payments(*unacknowledged), payments(*after))
    assert (work.duplicates, work.suspected, work.is_undecided) == expected


def test_worker_that_often_repeats_its_own_values_proves_nothing():
    recorder = FakeRecorder()
    for session, number in [(1, 0), (2, 1), (1, 0), (2, 1), *((1, number) for number in range(2, 40))]:
        recorder.session = session
        recorder.commit(payments(number))
    begin = recorder.now
    recorder.commit(payments(50, 50))
    assert verdict(recorder.detector.examine(START, begin, {recorder.rows[-2].transaction})) == "is_undecided"


def test_retry_is_found_on_a_new_session_while_other_workers_go_on():
    recorder = FakeRecorder()
    recorder.commit(payments(*range(51)))
    unacknowledged = recorder.rows[-1]
    recorder.commit(payments(51, 52, 53))
    recorder.session = 2
    recorder.commit(payments(50, 54))
    work = recorder.detector.examine(START, unacknowledged.at - 0.01, {unacknowledged.transaction})
    assert (work.duplicates, work.suspected, work.is_undecided) == (1, 0, False)


def test_break_is_at_the_longest_pause_if_the_sessions_survive():
    recorder = FakeRecorder()
    recorder.commit(payments(*range(50)))
    begin = recorder.now
    recorder.commit(payments(50, 51))
    recorder.now += 1
    recorder.commit(payments(51))
    recorder.now += 0.5
    recorder.commit(payments(52, 53))
    assert recorder.detector.examine(START, begin, ()).duplicates == 1


@pytest.mark.parametrize(("is_restarted", "expected"), [(True, "duplicates"), (False, "is_undecided")])
def test_restarted_program_may_count_from_the_beginning(is_restarted, expected):
    recorder = FakeRecorder()
    recorder.inject(payments(*range(30)), payments(30), [])
    if is_restarted:
        recorder.detector.forget_values()
    work = recorder.inject(payments(*range(29, -1, -1)), payments(31, 32), payments(31, 30))
    assert verdict(work) == expected


def test_transaction_is_learned_once_although_baselines_overlap():
    recorder = FakeRecorder()
    recorder.inject(payments(*range(30)), [], [])
    begin = recorder.now
    recorder.commit(payments(50, 50))
    assert verdict(recorder.detector.examine(START, begin, {recorder.rows[-2].transaction})) == "duplicates"


@pytest.mark.parametrize(
    ("samples", "unacknowledged", "after", "expected"),
    [
        (7, 0, [1], (0, [], False)),
        (8, 0, [1], (0, ["payments"], False)),
        (8, 1, [1], (0, [], True)),
        (8, 2, [250, 250], (2, [], False)),
    ],
)
def test_verdict_on_a_part_of_a_usual_transaction(samples, unacknowledged, after, expected):
    work = FakeRecorder().inject(
        map(credited, range(samples)),
        map(credited, range(50, 50 + unacknowledged)),
        [[credit(cents)] for cents in after],
    )
    assert (work.duplicates, work.partial, work.is_undecided) == expected


def test_transaction_that_the_row_limit_has_cut_is_not_learned(monkeypatch):
    monkeypatch.setattr(duplicates, "MAX_COMPARED_ROWS", 41)
    before = [[credit(250)], *map(credited, range(20))]
    assert FakeRecorder().inject(before, [], [[credit(1)]]).partial == ["payments"]


@pytest.mark.parametrize(
    ("before", "after", "is_out_of_step"),
    [
        ("pc" * 8, "ppcpcpcp", True),
        ("pc" * 8, "cpcpcpcp", True),
        ("cp" * 8, "ppcpcpcp", True),
        ("pc" * 8, "ppccpcpc", False),
        ("pc" * 8, "ppcpcpc", False),
        ("pc" * 7, "ppcpcpcp", False),
        ("ppcc" * 4, "pppccppc", True),
        ("pppccc" * 3, "pppppppp", False),
        ("ppcc" * 4, "pcpcpcpc", False),
    ],
)
def test_tables_are_out_of_step_only_if_they_alternated_and_one_stays_ahead(before, after, is_out_of_step):
    def commits(kinds):
        return [payment(next(KEYS)) if kind == "p" else [credit(next(KEYS))] for kind in kinds]

    assert bool(FakeRecorder().inject(commits(before), [], commits(after)).out_of_step) == is_out_of_step
