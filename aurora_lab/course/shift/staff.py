"""The programs of a night on call: some sell, others only keep a connection. Each notes when it's cut off."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from random import Random
from threading import Event

from aurora_lab.course.scenarios.incidents import short
from aurora_lab.course.scenarios.lesson_16 import ORDERS, PRODUCTS, Program, Session

PRICE = 15
"""Dollars that each customer brings."""
EVERY_SECONDS = 0.3
"""A customer comes to each seller so often."""
PATIENCE_SECONDS = 1.0
"""Who has waited so long leaves."""
MENU = "select (select sum(price) from menu where price <> guest) from generate_series(1, %s) guest"
LOOKUP = "select (select count(*) from orders where {column} = guest) from unnest(%s::int[]) guest"


class Clerk(Program):
    """Goes on all night, however long it can't connect."""

    gives_up = math.inf

    def __init__(self, *what: object, **more: object) -> None:
        """As a Program."""
        super().__init__(*what, **more)  # type: ignore[arg-type]
        self.cuts: list[str] = []
        """The errors that ended its connections."""

    def _go_on(self, session: Session) -> None:
        try:
            super()._go_on(session)
        except Exception as error:
            if not self.told.is_set():
                self.cuts.append(short(error))
            raise

    def _complain(self, session: Session, complaint: str) -> None:
        """The page has it, and a learner can't change it there."""


class Seller(Clerk):
    """Serves one customer after the other. `prepare` is what it does with its connection before each sale."""

    def __init__(self, host: str, program: str, prepare: Callable[[Session], object], chance: Random) -> None:
        super().__init__(host, program, self._serve, 0.0)
        self._prepare = prepare
        self._chance = chance
        self._next = 0
        self.begun = time.monotonic()
        self.served: list[float] = []
        """When; by `time.monotonic()`."""
        self.keeps_connection = False
        """Whether it goes on with one that takes no writes, as a pool does that never tests its connections."""

    def came(self, now: float) -> int:
        """How many customers have come until a moment."""
        return max(0, math.floor((now - self.begun) / EVERY_SECONDS) + 1)

    def _serve(self, session: Session, told: Event) -> None:
        import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        number = max(self._next, self.came(time.monotonic() - PATIENCE_SECONDS))
        if told.wait(max(0.0, self.begun + number * EVERY_SECONDS - time.monotonic())):
            return
        self._next = number + 1
        try:
            self._prepare(session)
            with session.transaction():
                product = self._chance.randrange(PRODUCTS) + 1
                session.execute("update stock set remaining = remaining - 1 where product = %s", [product])
                session.execute("insert into orders (price) values (%s)", [PRICE])
        except psycopg.errors.ReadOnlySqlTransaction as error:
            self.error = short(error)
            if not self.keeps_connection:
                raise
        else:
            self.served.append(time.monotonic())


def reads_the_menu(guests: int) -> Callable[[Session], object]:
    """Show the menu to everybody at a table."""

    def prepare(session: Session) -> None:
        session.execute(MENU, [guests]).fetchall()

    return prepare


def looks_up(column: str, guests: int, chance: Random) -> Callable[[Session], object]:
    """Find the earlier orders of everybody at a table."""
    query = LOOKUP.format(column=column).encode()

    def prepare(session: Session) -> None:
        session.execute(query, [[chance.randrange(ORDERS) for _ in range(guests)]]).fetchall()

    return prepare


class ReadsElsewhere:
    """Prepares a sale by a connection of its own, to another host."""

    def __init__(self, connect: Callable[[], Session], prepare: Callable[[Session], object]) -> None:
        self._connect = connect
        self._prepare = prepare
        self._session: Session = None
        self._selling: Session = None

    def __call__(self, selling: Session) -> None:
        """Prepare one. Raises psycopg.Error, and connects again the next time."""
        if selling is not self._selling:
            # Whatever cut one connection may have cut both. Noticed only after a cure, it would count as its harm.
            self.close()
            self._selling = selling
        try:
            self._session = self._session or self._connect()
            self._prepare(self._session)
        except Exception:
            self.close()
            raise

    def close(self) -> None:
        """Close its connection, if it has one."""
        if self._session:
            self._session.close()
        self._session = None
