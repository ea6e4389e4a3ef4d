"""Tests which transactions the drill counts as repeated or partial, on recorded rows."""

from __future__ import annotations

import itertools
import math
import random

import pytest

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
