"""The work that the pizzeria's programs do. Each `Work` is called repeatedly with its program's connection."""

import math
import select
import struct
import time
from collections.abc import Callable
from itertools import count
from random import Random
from threading import Event
from typing import Any

import psycopg

from aurora_lab.course.scenarios.pizzeria_programs import Session, Work
from aurora_lab.course.scenarios.pizzeria_schema import ORDERS, PRODUCTS, START_REPLICATION_COMMAND

BATCH_LOOKUP_SQL = "select (select count(*) from orders where {column} = guest) from unnest(%s::int[]) guest"
GUESTS = 4
PAYMENT_SECONDS = 0.1
# How many positions a district's scooters send at a time, and at what interval.
BATCH_SIZE = 100
BATCH_SECONDS = 0.15

POLL_SECONDS = 0.1
FEEDBACK_SECONDS = 0.5
STATUS_UPDATE = struct.Struct("!cQQQq?")
"""The replication protocol's message: its type, three LSNs, the time, and whether to reply at once."""
REPORT_BREAK_SECONDS = 1.5
"""The pause between two parts of the accountant's report."""
# How long the report blocks a session that keeps waiting, and the longest duration of one part.
MAX_BLOCKING_SECONDS = 5.0
MAX_REPORT_PART_SECONDS = 10.0

LONGEST_LOCK_WAIT_SQL = """select coalesce(extract(epoch from max(clock_timestamp() - waitstart)), 0)::float8
  from pg_locks where not granted and relation = 'orders'::regclass"""
PAID_LATE_MESSAGE = "The order was stored before `pay()`: a customer who can't pay would still get a pizza."


class UnpaidError(Exception):
    """An order was stored without payment, or before it."""


def sell_pizza(session: Session, price: int, rng: Random) -> None:
    """Sell one of a random product. Two tills rarely update the same row."""
    with session.transaction():
        product = rng.randrange(PRODUCTS) + 1
        session.execute("update stock set remaining = remaining - 1 where product = %s", [product])
        session.execute("insert into orders (price) values (%s)", [price])


def build_sale_work(rng: Random) -> Work:
    return lambda session, _stop_event: sell_pizza(session, rng.randrange(5, 25), rng)


def build_lookup_work(column: str, rng: Random) -> Work:
    """Return work that finds orders by customer, phone number or voucher."""
    # List the columns: with `select *`, the prepared statement would fail once `orders` gets a new column.
    query = f"select id, at, price from orders where {column} = %s".encode()

    def work(session: Session, _stop_event: Event) -> None:
        session.execute(query, [rng.randrange(ORDERS)]).fetchall()

    return work


def build_batch_lookup_work(column: str, rng: Random) -> Work:
    """Return work that counts the orders of several guests. The planner can only estimate their values."""
    query = BATCH_LOOKUP_SQL.format(column=column).encode()

    def work(session: Session, _stop_event: Event) -> None:
        session.execute(query, [[rng.randrange(ORDERS) for _ in range(GUESTS)]]).fetchall()

    return work


def consume_changes(session: Session, stop_event: Event) -> None:
    """Stream from the live slot and confirm what arrives, so that the slot is `active`, as a real consumer's is."""
    with psycopg.connect(
        session.info.dsn, password=session.info.password, replication="database"
    ) as connection:
        stream = connection.pgconn  # psycopg has no API for the replication protocol.
        result = stream.exec_(START_REPLICATION_COMMAND.encode())
        if result.status != psycopg.pq.ExecStatus.COPY_BOTH:
            raise psycopg.OperationalError(result.error_message.decode())
        try:
            _confirm_until_stopped(stream, stop_event)
        finally:
            connection.close()


def _confirm_until_stopped(stream: Any, stop_event: Event) -> None:
    lsn = 0
    while not stop_event.wait(FEEDBACK_SECONDS):
        while select.select([stream.socket], [], [], 0)[0]:
            stream.consume_input()
            while message := bytes(stream.get_copy_data(1)[1]):
                # Both data and keepalives begin with their position.
                lsn = max(lsn, int.from_bytes(message[1:9]))
        stream.put_copy_data(STATUS_UPDATE.pack(b"r", lsn, lsn, lsn, 0, True))
        stream.flush()


def sum_order_prices(session: Session, _stop_event: Event) -> None:
    """Sum up the orders, so that a load plot has something to show even without an incident."""
    session.execute("select sum(price) from orders").fetchall()


def build_idle_transaction_work(statement: str) -> Work:
    """Return work that runs a statement in a transaction, and then stays idle until its session is terminated."""

    def work(session: Session, stop_event: Event) -> None:
        with session.transaction():
            session.execute(statement.encode())
            while not stop_event.is_set():
                if select.select([session.fileno()], [], [], POLL_SECONDS)[0]:
                    session.execute("select 1")  # raises the error that the server has sent

    return work


class CheckoutWork:
    """Work that sells a pizza with the learner's function `sell(session, price, pay)`."""

    def __init__(self, function: Callable[..., object], rng: Random) -> None:
        self.function = function
        self._rng = rng

    def __call__(self, session: Session, stop_event: Event) -> None:
        """Sell one pizza. Raise UnpaidError."""
        self.sell(session, lambda: stop_event.wait(PAYMENT_SECONDS))

    def sell(self, session: Session, wait: Callable[[], object]) -> None:
        """Sell one pizza to a customer whose payment takes as long as `wait()`. Raise UnpaidError."""
        paid = Event()
        order_before_payment: int | None = None

        def pay() -> None:
            nonlocal order_before_payment
            # Inside a transaction, the order isn't committed yet, so it doesn't count as stored.
            order_before_payment = (
                _last_order_id(session) if session.info.transaction_status.name == "IDLE" else None
            )
            wait()
            paid.set()

        self.function(session, self._rng.randrange(5, 25), pay)
        if not paid.is_set():
            raise UnpaidError("`pay()` wasn't called: somebody left with a pizza without paying.")
        if order_before_payment is not None and order_before_payment == _last_order_id(session):
            raise UnpaidError(PAID_LATE_MESSAGE)


def _last_order_id(session: Session) -> int | None:
    """Return the id of the last order that this session inserted, or None."""
    try:
        ((order_id,),) = session.execute("select lastval()").fetchall()
    except psycopg.errors.ObjectNotInPrerequisiteState:  # this session hasn't inserted an order yet
        return None
    return int(order_id)


class ScooterTrackingWork:
    """Work that stores scooter positions with the learner's function `save(session, positions)`."""

    def __init__(self, function: Callable[..., object], rng: Random, district: int = 0) -> None:
        self.function = function
        self._rng = rng
        self._district = district
        self._numbers = count(1)
        self._next_batch_at = 0.0

    def __call__(self, session: Session, stop_event: Event) -> None:
        """Store the next batch when it is due, or at once if the previous batch took too long."""
        stop_event.wait(max(0.0, self._next_batch_at - time.monotonic()))
        self._next_batch_at = time.monotonic() + BATCH_SECONDS
        self.function(session, self.next_batch())

    def next_batch(self) -> list[tuple[int, int, int]]:
        """Return the next positions as (district, number, street)."""
        return [(self._district, next(self._numbers), self._rng.randrange(900)) for _ in range(BATCH_SIZE)]


def add_gift_column(session: Session, _stop_event: Event) -> None:
    """Run the migration, which needs an exclusive lock on `orders`."""
    session.execute("alter table orders add column gift boolean")


def build_report_work(is_migration_waiting: Callable[[], bool]) -> Work:
    """Return work that reads all orders page by page, which would take hours, with breaks between its parts.

    Each part is one transaction, which blocks schema changes to `orders`. No part ends while the incident's own
    migration is waiting. After that, a part ends as soon as another session gives up waiting for its lock, so that
    session's next attempt succeeds. A session that keeps waiting is blocked for MAX_BLOCKING_SECONDS. The table
    `queues` records for how long the lock queue was never empty during each part.
    """

    def work(session: Session, stop_event: Event) -> None:
        longest = 0.0
        blocked_since = math.inf
        started_at = time.monotonic()
        with session.transaction():
            session.execute("declare pages cursor for select * from orders")
            while not stop_event.wait(POLL_SECONDS):
                session.execute("fetch 100 from pages").fetchall()
                if is_migration_waiting():
                    started_at = time.monotonic()
                    continue
                ((waited,),) = session.execute(LONGEST_LOCK_WAIT_SQL).fetchall()
                # Attempts without a pause block the tills as one long attempt would.
                blocked_since = min(blocked_since, time.monotonic() - waited) if waited else math.inf
                waited = max(0.0, time.monotonic() - blocked_since)
                waiter_gave_up = longest > 0 and not waited
                longest = max(longest, waited)
                if (
                    waiter_gave_up
                    or waited > MAX_BLOCKING_SECONDS
                    or time.monotonic() - started_at > MAX_REPORT_PART_SECONDS
                ):
                    break
            session.execute("insert into queues (seconds) values (%s)", [longest])
        stop_event.wait(REPORT_BREAK_SECONDS)

    return work


def dry_run_work(work: Any, session: Session) -> None:
    """Run the learner's function once and roll it back, so that a typo doesn't stop the running programs."""
    try:
        with session.transaction(force_rollback=True):
            if isinstance(work, CheckoutWork):
                work.sell(session, lambda: None)
            else:
                work.function(session, [(0, 0, 0)] * 3)
    except psycopg.ProgrammingError as error:
        # An error without a SQLSTATE means that psycopg rejected the function's own commit. That is only forbidden in
        # a dry run, so ignore it.
        if error.sqlstate:
            raise
