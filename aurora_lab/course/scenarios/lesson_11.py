"""`lab.rehearse(...)`: a `sell` of lesson 11 meets a rival who buys the seat at the last moment, up to five times.

The conflicts are the database's own. In a rush, it's chance how many a customer gets; here, the seed decides.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from functools import cached_property
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout, to_stdout_again
from aurora_lab.course.scenarios.replays import keep_for_replay, steps
from aurora_lab.emulator.runtime.timeouts import StallTimeout

Sale = Callable[[Any, str], object]
Sell = Callable[[Any, Sale, str], object]

SEEDS = range(1, 21)
MOST_RIVALS = 5
ALL_SECONDS = 15.0
"""No further sale begins after that, where `sell` pauses for long. Nobody waits here for something to come, so that a
sale is no sign of progress; but a second of a busy machine counts less."""
TABLE = """create table if not exists trial (
  id uuid primary key default gen_random_uuid(), customer text, seat int, buyer text)"""
KEEP = """insert into trial (customer, seat, buyer)
  select customer, seat, (select buyer from seat where number = payment.seat) from payment
  where customer like 'trial %'"""
"""What the customers have paid for, and whose seat it is: the rush begins with empty tables."""
FORGET = (
    "delete from payment where customer like 'trial %'",
    "update seat set buyer = null where buyer like 'trial %'",
)
RIVAL = "a rival"


MORE_TRIES = 2
"""How many sales a `sell` may begin after the one that nobody disturbs."""


class NoEndError(BaseException):
    """Ends a `sell` that goes on after its commit. An `except Exception` doesn't catch it."""

    def _render_traceback_(self) -> list[str]:
        """What IPython shows: the sentence alone."""
        return [str(self)]


class Rehearsal:
    """Sells to one customer for each seed."""

    def __init__(self, sell: Sell, sale: Sale, connect: Callable[..., Any]) -> None:
        self._sell, self._sale, self._connect = sell, sale, connect
        self.told: list[str] = []
        """What happened in the last sale, a sentence for each step."""

    @cached_property
    def _rival(self) -> Any:
        return self._connect(autocommit=True)

    def close(self) -> None:
        self._rival.close()

    def once(self, seed: int) -> str:
        """Sell to the customer of this seed. Returns what is wrong in the end, or ''. Raises NoEndError."""
        customer, left = f"trial {seed}", seed % (MOST_RIVALS + 1)
        self.told = []
        tries = left + 1 + MORE_TRIES
        rival = self._rival
        with self._connect() as session:

            def attempt(session: Any, customer: str) -> None:
                nonlocal left, tries
                if not tries:
                    raise NoEndError(
                        "`sell` goes on after its commit, and would never end. Is a `return` missing?"
                    )
                tries -= 1
                self._sale(session, customer)
                found = session.execute("select number from seat where buyer = %s", [customer]).fetchone()
                if left and found:
                    left -= 1
                    rival.execute("update seat set buyer = %s where number = %s", [RIVAL, *found])
                    self.told.append("A rival bought the same seat, and committed first.")
                else:
                    self.told.append("Nobody else wanted the seat.")

            try:
                self._sell(session, attempt, customer)
            except Exception as error:
                self.told.append(f"`sell` ended with an error: {str(error).partition(chr(10))[0]}")
            session.rollback()
            rival.execute("update seat set buyer = null where buyer = %s", [RIVAL])
            paid = rival.execute("select seat from payment where customer = %s", [customer]).fetchall()
            own = rival.execute("select number from seat where buyer = %s", [customer]).fetchall()
        if len(paid) == 1 and paid == own:
            return ""
        return f"the customer has paid {len(paid)} times, and has {len(own)} seats"

    def forget(self, seed: int) -> None:
        """Undo the sale to this customer: the tables are those of the last rush."""
        self._rival.execute("delete from payment where customer = %s", [f"trial {seed}"])
        self._rival.execute("update seat set buyer = null where buyer = %s", [f"trial {seed}"])

    def hides_errors(self) -> bool:
        """Whether `sell` tries again after an error that will never go away."""
        tries = 0

        def typo(session: Any, _customer: str) -> None:
            nonlocal tries
            tries += 1
            if tries == 1:
                session.execute("select number from seet")

        with self._connect() as session:
            try:
                self._sell(session, typo, "typo")
            except Exception:
                session.rollback()
                return False
        return tries > 1


_rehearsed: list[tuple[Sell, dict[str, Any]]] = []


def rehearse(sell: Sell, sale: Sale, connect: Callable[..., Any]) -> dict[str, Any]:
    """Try a `sell` that is new. Returns for the check how many sales there were, and whether it hid an error.

    Raises NoEndError.
    """
    if _rehearsed and _rehearsed[0][0] is sell:
        return _rehearsed[0][1]
    keep_for_replay(lambda seed: _replay(Rehearsal(sell, sale, connect), seed))
    to_stdout("First, a rival buys the seat at the last moment, up to five times:")
    failed: tuple[int, str] | None = None
    held = done = 0
    patience = StallTimeout(ALL_SECONDS)
    with connect(autocommit=True) as session:
        for statement in FORGET:  # of one that was interrupted
            session.execute(statement)
    with closing(Rehearsal(sell, sale, connect)) as rehearsal:
        for seed in SEEDS:
            wrong = rehearsal.once(seed)
            done, held = done + 1, held + (not wrong)
            if wrong:
                failed = failed or (seed, wrong)
            to_stdout_again(f"{held} of {done} held.")
            if patience.expired():
                break
        hidden = rehearsal.hides_errors()
    to_stdout("")
    if failed:
        to_stdout(f"Seed {failed[0]} failed: {failed[1]}. Replay it: lab.replay({failed[0]})")
    with connect(autocommit=True) as session:
        for statement in (TABLE, "delete from trial", KEEP):
            session.execute(statement)
    _rehearsed[:] = [(sell, {"sales": done, "hidden": hidden})]
    return _rehearsed[0][1]


def _replay(rehearsal: Rehearsal, seed: int) -> None:
    with closing(rehearsal):
        wrong = rehearsal.once(seed)
        rehearsal.forget(seed)
    to_stdout(
        f"{steps(rehearsal.told)}\nIn the end, {wrong or 'the customer has paid once, and has that seat'}."
    )
