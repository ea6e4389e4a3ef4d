"""Tests which transactions the drill counts as repeated or partial, on recorded rows."""

import itertools
import random

import pytest

from aurora_lab.testing.drill import duplicates
from aurora_lab.testing.drill.duplicates import RepeatedWork
from aurora_lab.testing.drill.recorder import RowChange
from support.fakes.recorded_rows import START, FakeRecorder
from support.fakes.script import patch_imports

KEYS = itertools.count(10**6)


def insert(table="payments", **values):
    return (table, "INSERT", {}, {"id": next(KEYS), **values})


def update(before, after):
    return ("wallets", "UPDATE", {"id": 1, **before}, {"id": 1, **after})


def credit(cents):
    return update({"balance": 7}, {"balance": 7 + cents})


def verdict(work: RepeatedWork) -> str:
    names = ("duplicates", "partial", "out_of_step", "undecided")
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


def payments(*numbers):
    return [payment(number) for number in numbers]


def uses_credit(number):
    return [insert(number=number), ("credits", "DELETE", {"id": number}, {})]


def queued(number):
    return [insert(number=number), ("payments", "DELETE", {"id": number, "number": -number}, {})]


def audit(**values):
    return ("audit", "INSERT", {}, values)


def voucher(number):
    key = next(KEYS)
    return [("vouchers", "UPDATE", {"id": key, "owner": None}, {"id": key, "owner": f"customer {number}"})]


@pytest.mark.parametrize(
    ("work", "retry", "expected"),
    [
        pytest.param(payment, [], "clean", id="no retry"),
        pytest.param(payment, payments(50), "duplicates", id="new key"),
        pytest.param(payment, payments(51, 52, 50), "undecided", id="late retry"),
        pytest.param(payment, [[insert(number=50), insert(number=51)]], "duplicates", id="larger batch"),
        pytest.param(credited, [], "clean", id="equal amounts, no retry"),
        pytest.param(credited, [[credit(250)]], "duplicates", id="only the update is repeated"),
        pytest.param(credited, [[insert(), credit(500)]], "undecided", id="counted with the next batch"),
        pytest.param(credited, [credited(51), [credit(9)]], "undecided", id="late remainder"),
        pytest.param(uses_credit, [uses_credit(51)[1:]], "undecided", id="deletes another row"),
        pytest.param(queued, [queued(50)], "undecided", id="queued twice"),
        pytest.param(with_lines, [with_lines(50)], "duplicates", id="new key that other rows refer to"),
        pytest.param(with_nonce, [with_nonce(50)], "duplicates", id="a value is computed anew"),
        pytest.param(appended, [appended(50)], "duplicates", id="append"),
        pytest.param(in_json, [in_json(50)], "duplicates", id="sum in JSON"),
        pytest.param(in_json, [in_json(51)], "undecided", id="amount is computed anew"),
        pytest.param(attempted, [attempted(50)], "undecided", id="attempt counter and time"),
        pytest.param(lambda _: [insert()], [], "clean", id="only a key"),
        pytest.param(lambda number: payment(number % 10), payments(0), "undecided", id="few values"),
    ],
)
def test_verdict_on_retry_of_unacknowledged_commit(work, retry, expected):
    later = [*retry, *map(work, range(60, 90))]
    assert verdict(FakeRecorder().inject(map(work, range(50)), [work(50)], later)) == expected


@pytest.mark.parametrize(
    ("work", "number", "expected"), [(payment, 51, "undecided"), (voucher, 50, "duplicates")]
)
def test_commit_is_not_called_harmless_if_the_program_confirms_nothing(work, number, expected):
    found = FakeRecorder().inject(map(work, range(50)), [work(50)], [work(number)], confirms=False)
    assert verdict(found) == expected
    assert all("never confirmed" in doubt for doubt in found.undecided)


@pytest.mark.parametrize(("rows", "expected"), [(1, "duplicates"), (30, "undecided")])
def test_increment_by_one_is_a_duplicate_only_in_a_total_that_other_work_shares(rows, expected):
    jobs = [[insert(), update({"id": n % rows, "n": 0}, {"id": n % rows, "n": 1})] for n in range(30)]
    assert verdict(FakeRecorder().inject(jobs[:20], jobs[20:21], [jobs[20][1:], *jobs[21:]])) == expected


def test_counter_of_attempts_does_not_hide_a_repeated_amount():
    jobs = [[insert(), update({"id": 2, "n": 0}, {"id": 2, "n": 1}), credit(250)] for _ in range(30)]
    (evidence,) = (
        FakeRecorder().inject(jobs[:20], jobs[20:21], [jobs[20][1:], *jobs[21:]]).duplicates.values()
    )
    assert "balance from 7 to 257" in evidence


def test_upsert_that_adds_to_its_own_row_is_a_duplicate_with_its_values():
    line = {"id": 7, "quantity": 2}
    before = [[insert("lines", quantity=2)] for _ in range(10)]
    retry = ("lines", "UPDATE", line, {**line, "quantity": 4})
    work = FakeRecorder().inject(before, [[("lines", "INSERT", {}, line)]], [[retry]])
    assert list(work.duplicates.values()) == [
        "It wrote lines (id = 7, quantity = 2), and then lines (id = 7, quantity from 2 to 4)."
    ]


@pytest.mark.parametrize("is_stored", [True, False])
@pytest.mark.parametrize(
    "row",
    [
        lambda action, number: audit(action=action, reference=number),
        lambda action, number: audit(message=f"{action} {number}"),
        lambda action, number: audit(message=f"{action} {number}", reference=number),
    ],
)
def test_audit_row_about_a_retry_is_no_mistake(row, is_stored):
    orders = [[insert(reference=number), row("ordered", number)] for number in range(60)]
    split = 30 + is_stored
    work = FakeRecorder().inject(orders[:30], orders[30:split], [[row("retrying", 30)], *orders[split:]])
    assert (work.duplicates, work.partial) == ({}, [])


def test_audit_row_with_new_values_is_undecided_even_without_a_baseline():
    orders = [[insert(), audit(token=number)] for number in range(5)]
    assert (
        verdict(FakeRecorder().inject(orders[:2], orders[2:3], [[audit(token=9)], *orders[3:]]))
        == "undecided"
    )


def test_update_before_the_confirmation_of_the_last_commit_repeats_that_commit():
    assert verdict(FakeRecorder().inject(map(credited, range(50)), [], [[credit(250)]])) == "duplicates"


def test_line_without_its_order_is_partial():
    later = [with_lines(50)[1:], *map(with_lines, range(60, 90))]
    work = FakeRecorder().inject(map(with_lines, range(50)), [], later, confirms=False)
    assert (work.partial, work.partial_row.startswith("lines (id = ")) == (["orders"], True)


def test_duplicate_is_found_without_known_unacknowledged_commit():
    work = FakeRecorder().inject(map(payment, range(50)), [], map(payment, range(49, 80)), confirms=False)
    assert len(work.duplicates) == 1


def test_confirmed_value_that_is_stored_under_two_keys_is_a_duplicate():
    recorder = FakeRecorder()
    rows = [[("orders", "INSERT", {}, {"id": key, "number": key - (key > 50)})] for key in range(80)]
    for number in range(80):
        recorder.confirm("orders", number)
    assert verdict(recorder.inject(rows[:50], rows[50:51], rows[51:], confirms=False)) == "duplicates"


def test_quantity_that_equals_a_confirmed_key_confirms_nothing():
    recorder = FakeRecorder()
    rows = [[("orders", "INSERT", {}, {"id": key, "quantity": 2})] for key in range(30)]
    for key in {*range(30)} - {20}:
        recorder.confirm("orders", key)
    assert recorder.inject(rows[:20], rows[20:21], rows[21:], confirms=False).unconfirmed == 1


def test_transaction_that_lacks_its_usual_insert_is_partial():
    later = [[credit(250)], *map(credited, range(60, 90))]
    assert FakeRecorder().inject(map(credited, range(50)), [], later, confirms=False).partial == ["payments"]


def transfer(number):
    return [credit(number + 2), update({"id": 2, "balance": 0}, {"id": 2, "balance": -number - 2})]


def interrupt(before, after, writes, *, sessions=(2,)):
    """Examine the transactions after a fault that ended one with these writes. The sessions take turns."""
    recorder = FakeRecorder()
    recorder.commit(before)
    begin = recorder.now
    for recorder.session, rows in zip(itertools.cycle(sessions), after):
        recorder.commit([rows])
    digests = tuple(f"{operation} {table}" for table, operation, *_ in writes)
    return recorder.detector.examine(START, begin, (), [], (begin, digests))


@pytest.mark.parametrize("sessions", [[2], [1], range(2, 99)], ids=["new session", "pool", "one each"])
@pytest.mark.parametrize("left", [0, 1])
@pytest.mark.parametrize("work", [credited, with_lines, uses_credit, transfer])
def test_stored_part_of_an_interrupted_transaction_fails_whichever_statement_is_left(work, left, sessions):
    after = [[work(50)[left]], *map(work, range(51, 70))]
    found = interrupt(map(work, range(50)), after, work(50)[:1], sessions=sessions)
    assert found.partial == [work(50)[1 - left][0]]


def test_part_is_found_in_a_rare_kind_of_transaction():
    before = [credited(0), *([audit(number=number)] for number in range(30))]
    assert interrupt(before, [payment(1)], payment(1)).partial == ["wallets"]


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        pytest.param([2] * 20, [2, 1, 2], "undecided", id="a rare variant after the retry"),
        pytest.param([2, 3, 4] * 9, [1, 2], "clean", id="batches of any size"),
        pytest.param([2, 2, 1] * 9, [1, 2], "clean", id="a usual variant"),
    ],
)
def test_smaller_transaction_of_a_correct_program_is_not_partial(before, after, expected):
    def batch(size):
        return [insert(number=next(KEYS)) for _ in range(size)]

    assert verdict(interrupt(map(batch, before), map(batch, after), batch(1))) == expected


def test_insert_without_its_usual_update_is_partial_after_a_fault_at_any_moment():
    later = [payment(50), *map(credited, range(60, 90))]
    assert FakeRecorder().inject(map(credited, range(50)), [], later, confirms=False).partial == ["wallets"]


def test_transaction_across_the_start_of_the_baseline_is_not_learned_as_a_usual_part():
    recorder = FakeRecorder()
    recorder.rows = [
        RowChange("0", 1, START + at, *row) for at, row in zip((-0.01, 0.01), credited(-1), strict=True)
    ]
    assert verdict(recorder.inject(map(credited, range(50)), [credited(50)], [[credit(250)]])) == "duplicates"


def test_transaction_that_often_lacks_a_write_is_not_partial():
    before = [credited(number) if number % 5 else payment(number) for number in range(50)]
    assert verdict(FakeRecorder().inject(before, [], [payment(50), credited(51)])) == "clean"


@pytest.mark.parametrize(("retry", "tables"), [([[credit(50)]], []), ([], ["payments", "wallets"])])
def test_separate_transactions_are_out_of_step_if_one_is_skipped(retry, tables):
    def jobs(numbers):
        return [step for number in numbers for step in (payment(number), [credit(number)])]

    work = FakeRecorder().inject(jobs(range(1, 50)), [payment(50)], [*retry, *jobs(range(51, 80))])
    assert (work.duplicates, work.out_of_step) == ({}, tables)


@pytest.mark.extended
@pytest.mark.parametrize("values", [100, 1000, 10_000])
def test_random_amounts_are_hardly_ever_taken_for_duplicates(values):
    rng = random.Random(values)

    def draw(count):
        return [payment(rng.randrange(values)) for _ in range(count)]

    for _ in range(40):
        assert not FakeRecorder().inject(draw(40), draw(1), draw(25), confirms=False).duplicates


@pytest.mark.parametrize(
    ("baseline", "unacknowledged", "expected"),
    [(range(18), [50], 0), (range(19), [50], 1), (range(18), [50, 51], 2), ([1, *range(40)], [50], 0)],
)
def test_equal_value_is_evidence_only_if_enough_others_all_differ(baseline, unacknowledged, expected):
    work = FakeRecorder().inject(payments(*baseline), payments(*unacknowledged), payments(*unacknowledged))
    assert (len(work.duplicates), bool(work.undecided)) == (expected, not expected)


def test_retry_is_found_on_a_new_session_while_other_workers_go_on():
    recorder = FakeRecorder()
    recorder.commit(payments(*range(51)))
    unacknowledged = recorder.rows[-1]
    recorder.commit(payments(51, 52, 53))
    recorder.session = 2
    recorder.commit(payments(50, 54))
    work = recorder.detector.examine(START, unacknowledged.at - 0.01, {unacknowledged.transaction}, [])
    assert (len(work.duplicates), work.undecided) == (1, [])


def test_break_is_at_the_longest_pause_if_the_sessions_survive():
    recorder = FakeRecorder()
    recorder.commit(payments(*range(50)))
    begin = recorder.now
    recorder.commit(payments(50, 51))
    recorder.now += 1
    recorder.commit(payments(51))
    recorder.now += 0.5
    recorder.commit(payments(52, 53))
    assert len(recorder.detector.examine(START, begin, (), []).duplicates) == 1


@pytest.mark.parametrize(("is_restarted", "expected"), [(True, "duplicates"), (False, "undecided")])
def test_restarted_program_may_count_from_the_beginning(is_restarted, expected):
    recorder = FakeRecorder()
    recorder.inject(payments(*range(30)), payments(30), [])
    if is_restarted:
        recorder.detector.forget_values()
    work = recorder.inject(payments(*range(31)), payments(31), payments(31), confirms=False)
    assert verdict(work) == expected


def test_transaction_is_learned_once_although_baselines_overlap():
    recorder = FakeRecorder()
    recorder.inject(payments(*range(30)), [], [])
    begin = recorder.now
    recorder.commit(payments(50, 50))
    assert recorder.detector.examine(START, begin, {recorder.rows[-2].transaction}, []).duplicates


def test_commit_beyond_the_row_limit_is_undecided(monkeypatch):
    patch_imports(monkeypatch, duplicates, MAX_COMPARED_ROWS=30)
    recorder = FakeRecorder()
    recorder.commit(payments(*range(30)))
    assert "only 30 rows" in recorder.detector.examine(START, START, {"later"}, []).undecided[0]


def test_transaction_that_the_row_limit_has_cut_is_not_learned(monkeypatch):
    patch_imports(monkeypatch, duplicates, MAX_COMPARED_ROWS=41)
    before = [[credit(250)], *map(credited, range(20))]
    assert FakeRecorder().inject(before, [], [[credit(250)]], confirms=False).partial == ["payments"]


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


@pytest.mark.parametrize(
    ("may_repeat", "repeats_order", "evidence"),
    [
        ([], False, "audit.Attempts"),
        (["orders"], False, "audit.Attempts"),
        (["attempts"], False, ""),
        (['audit."Attempts"'], False, ""),
        (["other.attempts"], False, "audit.Attempts"),
        (["attempts"], True, "orders"),
        (["attempts", "public.orders"], True, ""),
    ],
)
def test_only_the_named_tables_may_repeat(may_repeat, repeats_order, evidence) -> None:
    def attempt(key, number):
        return [
            ("audit.Attempts", "INSERT", {}, {"request": f"r{number}"}),
            ("orders", "INSERT", {}, {"id": key, "number": number}),
        ]

    retry = attempt(99, 30) if repeats_order else [("audit.Attempts", "INSERT", {}, {"request": "r30"})]
    recorder = FakeRecorder(may_repeat)
    if not repeats_order:
        recorder.confirm("orders", 30)
    before, after = (
        [attempt(number, number) for number in numbers] for numbers in (range(30), range(31, 50))
    )
    work = recorder.inject(before, [attempt(30, 30)], [retry, *after])
    assert [text.split()[2] for text in work.duplicates.values()] == [evidence] * bool(evidence)
    assert not (work.undecided or work.partial)
