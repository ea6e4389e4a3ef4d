"""Tests the work of the pizzeria's programs on a scripted database."""

from __future__ import annotations

import struct
from contextlib import nullcontext
from random import Random
from types import SimpleNamespace

import psycopg
import pytest

from aurora_lab.course.scenarios import pizzeria_workloads as workloads
from aurora_lab.course.scenarios.pizzeria_workloads import CheckoutWork, ScooterTrackingWork, UnpaidError
from support.fakes.scenario_aws import in_turn
from support.fakes.scenario_postgres import FakeSession

NO_ORDER_YET = psycopg.errors.ObjectNotInPrerequisiteState()


@pytest.fixture
def session(fakes):
    session = fakes.db.connect()
    session.info.transaction_status = psycopg.pq.TransactionStatus.IDLE
    return session


def test_sales_cover_all_products_and_prices(fakes, session):
    sell = workloads.build_sale_work(Random(1))
    for _ in range(600):
        sell(session, None)
    assert set(fakes.db.values("update stock")) == {(product,) for product in range(1, 61)}
    assert set(fakes.db.values("insert into orders")) == {(price,) for price in range(5, 25)}


def test_batch_lookup_asks_for_four_guests_by_its_column(fakes, session):
    workloads.build_batch_lookup_work("phone", Random(1))(session, None)
    ((guests,),) = fakes.db.values("where phone = guest")
    assert len(set(guests)) == 4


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
    [([0], 0, 10.1, 0), ([0], 3, 13, 0), ([0, 0.4, 0.9, 0], 0, 0.4, 0.9), ([1, 5, 5.1], 0, 0.3, 5.1)],
    ids=["nobody waits", "the incident's migration waits", "a waiter gives up", "a waiter stays"],
)
def test_part_of_the_report_ends_for_a_waiter_or_after_ten_seconds(
    fakes, session, *, waits, migration_until, ends_at, longest
):
    fakes.db.answers["pg_locks"] = in_turn(*([(seconds,)] for seconds in waits))
    workloads.build_report_work(lambda: fakes.clock.now < migration_until)(session, fakes.clock.event())
    assert fakes.clock.now == pytest.approx(ends_at + 1.5)
    assert fakes.db.values("into queues") == [(longest,)]


def test_idle_transaction_sends_nothing_until_the_server_does(fakes, session):
    session.fileno = lambda: 9
    fakes.db.answers["select 1"] = psycopg.errors.AdminShutdown()

    def select(readable, _writable, _failed, seconds):
        fakes.clock.sleep(seconds)
        return readable * (fakes.clock.now >= 0.3), [], []

    fakes.patch(workloads, "select", SimpleNamespace(select=select))
    with pytest.raises(psycopg.errors.AdminShutdown):
        workloads.build_idle_transaction_work("lock")(session, fakes.clock.event())
    assert (fakes.db.sql(), fakes.clock.now) == (["BEGIN", "lock", "select 1"], 0.3)


@pytest.mark.parametrize("is_refused", [False, True])
def test_consumer_confirms_the_highest_position_that_it_has_received(fakes, session, is_refused):
    messages = [b"w" + (700).to_bytes(8) + b"row", b"k" + (600).to_bytes(8) + b"?"]
    sent = []
    status = psycopg.pq.ExecStatus.FATAL_ERROR if is_refused else psycopg.pq.ExecStatus.COPY_BOTH
    stream = SimpleNamespace(
        socket=9,
        exec_=lambda command: SimpleNamespace(status=status, error_message=b"refused: " + command),
        consume_input=list,
        get_copy_data=lambda is_async: (0, messages.pop(0) if messages and is_async == 1 else b""),
        put_copy_data=sent.append,
        flush=list,
    )
    fakes.patch(FakeSession, "pgconn", stream, raising=False)

    def select(readable, _writable, _failed, seconds):
        fakes.clock.sleep(seconds)
        return readable * (fakes.clock.now >= 1) * len(messages), [], []

    fakes.patch(workloads, "select", SimpleNamespace(select=select))
    session.info.dsn, session.info.password = "host=pizza", "dough"
    with (
        pytest.raises(psycopg.OperationalError, match="refused: START_REPLICATION SLOT warehouse")
        if is_refused
        else nullcontext()
    ):
        workloads.consume_changes(session, fakes.clock.event(set_at=1.5))
    updates = [(b"r", lsn, lsn, lsn, 0, True) for lsn in (0, 700)]
    assert [struct.unpack("!cQQQq?", message) for message in sent] == ([] if is_refused else updates)
    assert fakes.db.sessions[1].params == {"host": "pizza", "password": "dough", "replication": "database"}


def test_dry_run_is_rolled_back_and_does_not_wait_for_the_payment(fakes, session):
    batches = []
    fakes.db.answers["lastval"] = NO_ORDER_YET
    workloads.dry_run_work(CheckoutWork(lambda _session, _price, pay: pay(), Random(0)), session)
    workloads.dry_run_work(ScooterTrackingWork(lambda *args: batches.append(args), Random(0)), session)
    assert fakes.db.sql() == ["BEGIN", "select lastval()", "ROLLBACK", "BEGIN", "ROLLBACK"]
    assert (batches, fakes.clock.now) == ([(session, [(0, 0, 0)] * 3)], 0)


@pytest.mark.parametrize(
    "error", [psycopg.ProgrammingError("commit() forbidden"), psycopg.errors.UndefinedTable()]
)
def test_dry_run_ignores_only_the_error_that_its_own_transaction_causes(fakes, session, error):
    fakes.db.answers["save"] = error
    with pytest.raises(type(error)) if error.sqlstate else nullcontext():
        workloads.dry_run_work(ScooterTrackingWork(lambda own, _: own.execute("save"), Random(0)), session)
    assert fakes.db.sql() == ["BEGIN", "save"]
