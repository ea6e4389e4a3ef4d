"""The client programs of a shift. Some sell, and others only hold a connection. Each records its disconnects."""

import math
import time
from collections.abc import Callable
from random import Random
from threading import Event

import psycopg

from aurora_lab.course.scenarios.attempts import summarize_error
from aurora_lab.course.scenarios.pizzeria_programs import Program, Session
from aurora_lab.course.scenarios.pizzeria_schema import ORDERS
from aurora_lab.course.scenarios.pizzeria_workloads import BATCH_LOOKUP_SQL, sell_pizza

PRICE_DOLLARS = 15
"""The income from each customer."""
ARRIVAL_SECONDS = 0.3
"""The interval between customers at each seller."""
MAX_CUSTOMER_WAIT_SECONDS = 1.0
"""A customer who has waited this long leaves."""
MENU_SQL = "select (select sum(price) from menu where price <> guest) from generate_series(1, %s) guest"


class ShopClient(Program):
    """A program that keeps reconnecting for the whole shift, and records why it was disconnected."""

    max_disconnected_seconds = math.inf

    def __init__(self, *args: object, **kwargs: object) -> None:
        """Take the same arguments as the base class."""
        super().__init__(*args, **kwargs)  # type: ignore[arg-type]
        self.disconnects: list[str] = []
        """The errors that ended its connections."""

    def _work_until_stopped(self, session: Session) -> None:
        try:
            super()._work_until_stopped(session)
        except Exception as error:
            if not self.stop_event.is_set():
                self.disconnects.append(summarize_error(error))
            raise

    def _record_complaint(self, session: Session, complaint: str) -> None:
        """Store nothing in the database. The report lists the errors, where a learner can't change them."""


class Seller(ShopClient):
    """Serves customers one at a time. It calls `prepare` with its connection before each sale."""

    def __init__(self, host: str, program: str, prepare: Callable[[Session], object], rng: Random) -> None:
        super().__init__(host, program, self._serve_customer, 0.0)
        self._prepare = prepare
        self._rng = rng
        self._next_customer = 0
        self.started_at = time.monotonic()
        self.sale_times: list[float] = []
        """The `time.monotonic()` of each committed sale."""
        self.keeps_read_only_connection = False
        """Whether it keeps a connection that refuses writes, like a pool that never validates its connections."""

    def customers_arrived(self, now: float) -> int:
        """Return the number of customers who have arrived by `now`."""
        return max(0, math.floor((now - self.started_at) / ARRIVAL_SECONDS) + 1)

    def _serve_customer(self, session: Session, stop: Event) -> None:
        number = max(
            self._next_customer, self.customers_arrived(time.monotonic() - MAX_CUSTOMER_WAIT_SECONDS)
        )
        if stop.wait(max(0.0, self.started_at + number * ARRIVAL_SECONDS - time.monotonic())):
            return
        self._next_customer = number + 1
        try:
            self._prepare(session)
            sell_pizza(session, PRICE_DOLLARS, self._rng)
        except psycopg.errors.ReadOnlySqlTransaction as error:
            self.error = summarize_error(error)
            if not self.keeps_read_only_connection:
                raise
        else:
            self.sale_times.append(time.monotonic())


def build_menu_query(guests: int) -> Callable[[Session], object]:
    """Return a pre-sale step that reads the menu once for each guest."""

    def prepare(session: Session) -> None:
        session.execute(MENU_SQL, [guests]).fetchall()

    return prepare


def build_order_lookup(column: str, guests: int, rng: Random) -> Callable[[Session], object]:
    """Return a pre-sale step that looks up each guest's earlier orders by `column`."""
    query = BATCH_LOOKUP_SQL.format(column=column).encode()

    def prepare(session: Session) -> None:
        session.execute(query, [[rng.randrange(ORDERS) for _ in range(guests)]]).fetchall()

    return prepare


class SeparateConnectionQuery:
    """A pre-sale step that runs on a separate connection to another host."""

    def __init__(self, connect: Callable[[], Session], prepare: Callable[[Session], object]) -> None:
        self._connect = connect
        self._prepare = prepare
        self._session: Session = None
        self._sale_session: Session = None

    def __call__(self, sale_session: Session) -> None:
        """Run the step. After an error, such as psycopg.Error, the next call reconnects."""
        if sale_session is not self._sale_session:
            # The seller reconnected, so this connection may be broken too. Replace it now, because an error after the
            # learner's fix would count as harm done by that fix.
            self.close()
            self._sale_session = sale_session
        try:
            self._session = self._session or self._connect()
            self._prepare(self._session)
        except Exception:
            self.close()
            raise

    def close(self) -> None:
        """Close the separate connection, if it is open."""
        if self._session:
            self._session.close()
        self._session = None
