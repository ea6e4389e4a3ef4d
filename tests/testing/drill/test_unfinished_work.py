"""Tests which rows the drill reports as left halfway, on recorded rows."""

import itertools
import random
from unittest.mock import Mock

import pytest

from aurora_lab.testing.drill.findings import explain_unchecked, summarize
from aurora_lab.testing.drill.outcome import Outcome
from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.drill.unfinished_work import UnfinishedWorkDetector

TRANSACTIONS = itertools.count()
CLAIM = 'UPDATE jobs SET state = "running"'


def changes(key, *versions):
    """Return one transaction for each version of a row. None stands for no row."""
    rows = [{} if version is None else {"id": key, **version} for version in versions]
    return [
        RowChange(
            str(next(TRANSACTIONS)),
            1,
            0.0,
            "jobs",
            "UPDATE" if before and after else "INSERT" if after else "DELETE",
            before,
            after,
        )
        for before, after in itertools.pairwise(rows)
    ]


def with_state(key):
    return changes(key, None, {"state": "queued"}, {"state": "running"}, {"state": "done"})


def with_token(key):
    return changes(key, None, {"token": None}, {"token": f"token-{key}"}, None)


def jobs(job, keys):
    return [change for key in keys for change in job(key)]


@pytest.fixture
def detector():
    return UnfinishedWorkDetector(Mock(unique_indexes=lambda _tables: [("jobs", ["id"])]))


@pytest.mark.parametrize(
    ("job", "steps", "stuck"),
    [
        (with_state, 3, []),
        (with_state, 2, [f"jobs 10 after `{CLAIM}`"]),
        (with_state, 1, ["jobs 10 after `INSERT jobs`"]),
        (with_token, 3, []),
        (with_token, 2, ["jobs 10 after `UPDATE jobs SET token = …`"]),
    ],
)
def test_row_is_stuck_if_later_rows_overtake_it(detector, job, steps, stuck):
    after = [*job(10)[:steps], *jobs(job, range(11, 20)), *job(20)[:2]]
    assert detector.find_stuck_rows(jobs(job, range(10)), after, ()) == stuck
    outcome = Outcome("crash", "…", confirmed=1, stuck=stuck)
    assert list(explain_unchecked(outcome)) == ["unfinished work"] * len(stuck)


def test_step_at_which_rows_stay_without_a_fault_is_not_intermediate(detector):
    def job(key):
        return with_state(key)[: 3 if key % 5 else 2]

    assert detector.find_stuck_rows(jobs(job, range(20)), jobs(job, range(20, 40)), ()) == []


@pytest.mark.parametrize("accounts", [1, 20, 1000])
def test_counters_have_no_intermediate_step(detector, accounts):
    rng = random.Random(accounts)
    rows = jobs(lambda _: changes(rng.randrange(accounts), {"sum": 0}, {"sum": rng.random()}), range(100))
    assert (detector.find_stuck_rows(rows[:50], rows[50:], ()), detector.untested_steps) == ([], [])


@pytest.mark.parametrize("products", [5, 12, 40])
@pytest.mark.parametrize("is_in_turn", [True, False])
def test_stock_that_begins_equal_for_all_products_is_no_unfinished_work(detector, products, is_in_turn):
    rng = random.Random(products)
    stock = [100] * products
    rows = jobs(lambda key: changes(key, None, {"stock": 100}), range(products))
    for number in range(120):
        key = number % products if is_in_turn else rng.randrange(products)
        stock[key] -= 1
        rows += changes(key, {"stock": stock[key] + 1}, {"stock": stock[key]})
    assert (detector.find_stuck_rows(rows[:-40], rows[-40:], ()), detector.untested_steps) == ([], [])


def test_job_with_numbered_states_can_be_stuck(detector):
    def job(key):
        return changes(key, {"state": 0}, {"state": 1}, {"state": 2})

    stuck = detector.find_stuck_rows(jobs(job, range(10)), [job(10)[0], *jobs(job, range(11, 20))], ())
    assert stuck == ["jobs 10 after `UPDATE jobs SET state = 1`"]


def test_claim_is_untested_until_one_is_unacknowledged_in_this_incident(detector):
    before = jobs(with_state, range(10))
    insert, claim, _ = after = with_state(10)
    detector.find_stuck_rows(before, after, {insert.transaction})
    assert detector.untested_steps == [CLAIM]
    detector.find_stuck_rows(before, after, {claim.transaction})
    assert detector.untested_steps == []
    detector.begin_incident()
    assert CLAIM in summarize(Outcome("crash", "…", untested_steps=detector.untested_steps))


@pytest.mark.parametrize(("before", "overtaking", "is_stuck"), [(4, 4, True), (3, 4, False), (4, 3, False)])
def test_four_rows_make_a_step_usual_and_four_must_overtake(detector, before, overtaking, is_stuck):
    after = [*with_state(10)[:2], *jobs(with_state, range(11, 11 + overtaking))]
    stuck = detector.find_stuck_rows(jobs(with_state, range(before)), after, ())
    assert stuck == [f"jobs 10 after `{CLAIM}`"] * is_stuck


def test_steps_and_their_lost_acknowledgements_are_remembered_across_injections(detector):
    after = with_state(10)
    detector.find_stuck_rows(jobs(with_state, range(10)), after, {after[1].transaction})
    after = [*with_state(20)[:2], *jobs(with_state, range(21, 25))]
    assert detector.find_stuck_rows([], after, ()) == [f"jobs 20 after `{CLAIM}`"]
    assert detector.untested_steps == []


@pytest.mark.parametrize("workers", [(1, 2), ("host-a", "host-b")])
@pytest.mark.parametrize("is_released", [True, False])
def test_claim_is_one_step_whichever_worker_makes_it(detector, workers, is_released):
    def claimed_by(worker):
        return lambda key: changes(
            key,
            {"state": "queued", "worker": None},
            {"state": "running", "worker": worker},
            {"state": "done", "worker": None if is_released else worker},
        )

    old, new = map(claimed_by, workers)
    detector.find_stuck_rows(jobs(old, range(10)), [], ())
    assert detector.untested_steps == [f"{CLAIM}, worker = …"]
    after = new(20)
    detector.find_stuck_rows(jobs(new, range(10, 20)), after, {after[0].transaction})
    assert detector.untested_steps == []
