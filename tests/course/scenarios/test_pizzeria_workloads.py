"""Tests the work of the pizzeria's programs on a scripted database."""

from contextlib import nullcontext
from random import Random

import psycopg
import pytest

from aurora_lab.course.scenarios import pizzeria_workloads as workloads
from aurora_lab.course.scenarios.pizzeria_workloads import CheckoutWork, ScooterTrackingWork, UnpaidError
from support.fakes.script import in_turn

NO_ORDER_YET = psycopg.errors.ObjectNotInPrerequisiteState()


@pytest.fixture
def session(fakes):
    session = fakes.db.connect()
    session.info.transaction_status = psycopg.pq.TransactionStatus.IDLE
    return session


@pytest.mark.parametrize(
    ("status", "order_ids", "pays", "error"),
    [
        ("IDLE", ([(7,)], [(8,)]), True, ""),
        ("IDLE", (NO_ORDER_YET,), True, ""),
        ("INTRANS", ([(8,)],), True, ""),
        ("IDLE", ([(8,)],), True, "stored before `pay"),
        ("IDLE", ([(8,)],), False, "wasn't called"),
    ],
)
def test_checkout_refuses_an_order_that_is_committed_before_its_payment(
    fakes, session, *, status, order_ids, pays, error
):
    session.info.transaction_status = psycopg.pq.TransactionStatus[status]
    fakes.db.answers["lastval"] = in_turn(*order_ids)

    def sell(own_session, price, pay):
        assert (own_session, 5 <= price < 25) == (session, True)
        if pays:
            pay()

    with pytest.raises(UnpaidError, match=error) if error else nullcontext():
        CheckoutWork(sell, Random(1))(session, fakes.clock.event())
    assert fakes.clock.now == 0.1 * pays


def test_scooters_send_numbered_batches_on_schedule_and_at_once_when_late(fakes, session):
    times, positions = [], []

    def save(own_session, batch):
        assert own_session is session
        times.append(fakes.clock.now)
        positions.extend(batch)
        fakes.clock.sleep(0.05 if len(times) == 1 else 0.4)

    work = ScooterTrackingWork(save, Random(1))
    for _ in range(3):
        work(session, fakes.clock.event())
    assert times == [0, 0.15, 0.55]
    assert [position[:2] for position in positions] == [(0, number) for number in range(1, 301)]


@pytest.mark.parametrize(
    ("waits", "migration_until", "ends_at", "longest"),
    [
        ([0], 0, 10.1, 0),
        ([0], 3, 13, 0),
        ([0, 0.4, 0.9, 0], 0, 0.4, 0.9),
        ([1, 5, 5.1], 0, 0.3, 5.1),
        ([0.25], 0, 4.9, 5.05),
    ],
    ids=[
        "nobody waits",
        "the incident's migration waits",
        "a waiter gives up",
        "a waiter stays",
        "attempts without a pause",
    ],
)
def test_part_of_the_report_ends_for_a_waiter_or_after_ten_seconds(
    fakes, session, *, waits, migration_until, ends_at, longest
):
    fakes.db.expect("pages", "queues")
    fakes.db.answers["pg_locks"] = in_turn(*([(seconds,)] for seconds in waits))
    workloads.build_report_work(lambda: fakes.clock.now < migration_until)(session, fakes.clock.event())
    assert fakes.clock.now == pytest.approx(ends_at + 1.5)
    assert fakes.db.values("into queues") == [(pytest.approx(longest),)]


def test_dry_run_is_rolled_back_and_does_not_wait_for_the_payment(fakes, session):
    batches = []
    fakes.db.answers["lastval"] = NO_ORDER_YET
    workloads.dry_run_work(CheckoutWork(lambda _session, _price, pay: pay(), Random(0)), session)
    workloads.dry_run_work(ScooterTrackingWork(lambda *args: batches.append(args), Random(0)), session)
    assert (len(fakes.db.find("ROLLBACK")), fakes.db.find("COMMIT")) == (2, [])
    assert (batches, fakes.clock.now) == ([(session, [(0, 0, 0)] * 3)], 0)


@pytest.mark.parametrize(
    "error", [psycopg.ProgrammingError("commit() forbidden"), psycopg.errors.UndefinedTable()]
)
def test_dry_run_ignores_only_the_error_that_its_own_transaction_causes(fakes, session, error):
    fakes.db.answers["call save()"] = error
    with pytest.raises(type(error)) if error.sqlstate else nullcontext():
        workloads.dry_run_work(
            ScooterTrackingWork(lambda own, _: own.execute("call save()"), Random(0)), session
        )
