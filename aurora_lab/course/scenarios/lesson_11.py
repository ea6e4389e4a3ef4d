"""Lesson 11's scenario: clients that sell tickets on a DSQL cluster, and conflict with each other.

The conflicts are real database conflicts. Under concurrent load their number is random; in a trial, a seed selects it.
"""

import hashlib
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from typing import Any

import psycopg
from psycopg.errors import SerializationFailure

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.common.wording import pluralize
from aurora_lab.course.display.output import WithoutTraceback, overwrite_line, print_line
from aurora_lab.course.scenarios.replays import format_steps, register_replay
from aurora_lab.course.views import plot_style

Sale = Callable[[Any, str], object]
Sell = Callable[[Any, Sale, str], object]

CUSTOMERS = 24
CLIENTS = 8
EXISTING_CUSTOMERS = 10_000
COMPARED_CLIENTS = (1, 4, CLIENTS)
GUARDS = ("Ann", "Ben")
SEEDS = range(1, 21)
MAX_CONFLICTS = 5
MAX_TRIALS_SECONDS = 15.0
"""No sale starts after this many seconds, which matters if `sell` has long backoffs.

This limits the total time, so a finished sale doesn't restart the timeout. A busy machine still extends it.
"""
CREATE_TRIAL_SQL = """create table if not exists trial (
  id uuid primary key default gen_random_uuid(), customer text, seat int, buyer text)"""
SAVE_RESULTS_SQL = """insert into trial (customer, seat, buyer)
  select customer, seat, (select buyer from seat where number = payment.seat) from payment
  where customer like 'trial %'"""
"""Saves the seats that each trial customer paid for, and who owns them.

The lesson's next step is a run of concurrent clients, which resets the tables `payment` and `seat`."""
UNDO_SALES_SQL = (
    "delete from payment where customer like 'trial %'",
    "update seat set buyer = null where buyer like 'trial %'",
)
LOBBY_QUERY = "select (select count(*) from payment)::int, (select sum(total) from lobby)::int"
"""The number of tickets sold and the number that the view `lobby` shows, from the same snapshot."""
DEFINITIONS_HASH_SQL = """select md5(string_agg(definition, ';' order by definition)) from (
  select relname || pg_get_viewdef(oid) from pg_class where relnamespace = 'public'::regnamespace and relkind = 'v'
  union all
  select pg_get_functiondef(oid) from pg_proc where pronamespace = 'public'::regnamespace and prokind = 'f'
) as definitions (definition)"""
"""Changes whenever a view or a function does, which makes earlier readings of `lobby` obsolete."""
CREATE_READINGS_SQL = """create table if not exists lobby_reading (
  sold int primary key, shown int, definitions_hash text)"""
RIVAL = "a rival"
MAX_EXTRA_ATTEMPTS = 2
"""How many more attempts `sell` may start after the attempt that had no conflict, before it counts as retrying
endlessly.
"""


class EndlessRetryError(WithoutTraceback, BaseException):
    """Stops a `sell` that keeps retrying after its commit. `except Exception` doesn't catch it."""


class ConflictTrials:
    """Runs a learner's `sell` for one customer per seed, and provokes write conflicts."""

    def __init__(self, sell: Sell, sale: Sale, connect: Callable[..., Any]) -> None:
        self._sell = sell
        self._sale = sale
        self._connect = connect
        self.steps: list[str] = []
        """The steps of the last sale, one sentence each."""

    @cached_property
    def _rival(self) -> Any:
        return self._connect(autocommit=True)

    def close(self) -> None:
        self._rival.close()

    def run_trial(self, seed: int) -> str:
        """Sell to this seed's customer. Return what is wrong with the result, or "". Raise EndlessRetryError."""
        customer = f"trial {seed}"
        conflicts_left = seed % (MAX_CONFLICTS + 1)
        self.steps = []
        attempts_left = conflicts_left + 1 + MAX_EXTRA_ATTEMPTS
        rival = self._rival
        with self._connect() as session:

            def attempt(session: Any, customer: str) -> None:
                nonlocal conflicts_left, attempts_left
                if not attempts_left:
                    raise EndlessRetryError(
                        "`sell` keeps retrying after its commit, and would never end. Is a `return` missing?"
                    )
                attempts_left -= 1
                self._sale(session, customer)
                seat = session.execute("select number from seat where buyer = %s", [customer]).fetchone()
                if conflicts_left and seat:
                    conflicts_left -= 1
                    rival.execute("update seat set buyer = %s where number = %s", [RIVAL, *seat])
                    self.steps.append("Another client sold the same seat, and committed first.")
                else:
                    self.steps.append("Nobody else wanted the seat.")

            try:
                self._sell(session, attempt, customer)
            except Exception as error:
                self.steps.append(f"`sell` raised an error: {str(error).partition(chr(10))[0]}")
            session.rollback()
            rival.execute("update seat set buyer = null where buyer = %s", [RIVAL])
            paid_seats = rival.execute("select seat from payment where customer = %s", [customer]).fetchall()
            owned_seats = rival.execute("select number from seat where buyer = %s", [customer]).fetchall()
        if len(paid_seats) == 1 and paid_seats == owned_seats:
            return ""
        return f"the customer has paid {len(paid_seats)} times, and has {len(owned_seats)} seats"

    def undo_trial(self, seed: int) -> None:
        """Undo the sale to this seed's customer, so that a replay leaves the tables unchanged."""
        self._rival.execute("delete from payment where customer = %s", [f"trial {seed}"])
        self._rival.execute("update seat set buyer = null where buyer = %s", [f"trial {seed}"])

    def retries_permanent_errors(self) -> bool:
        """Return whether `sell` retries after an error that no retry can fix."""
        attempts = 0

        def sale_with_typo(session: Any, _customer: str) -> None:
            nonlocal attempts
            attempts += 1
            if attempts == 1:
                session.execute("select number from seet")

        with self._connect() as session:
            try:
                self._sell(session, sale_with_typo, "typo")
            except Exception:
                session.rollback()
                return False
        return attempts > 1


_cached_result: list[tuple[Sell, Document]] = []


def run_conflict_trials(sell: Sell, sale: Sale, connect: Callable[..., Any]) -> Document:
    """Test `sell`, unless it was the last one tested. Raise EndlessRetryError if it never stops retrying.

    For the check, return the number of sales and whether `sell` hid a permanent error.
    """
    if _cached_result and _cached_result[0][0] is sell:
        return _cached_result[0][1]
    register_replay(lambda seed: _replay_trial(ConflictTrials(sell, sale, connect), seed))
    print_line("Another client takes each customer's seat first, up to five times in a row:")
    first_failure: tuple[int, str] | None = None
    passed = total = 0
    timeout = StallTimeout(MAX_TRIALS_SECONDS)
    with connect(autocommit=True) as session:
        for statement in UNDO_SALES_SQL:  # in case an earlier run was interrupted
            session.execute(statement)
    with closing(ConflictTrials(sell, sale, connect)) as trials:
        for seed in SEEDS:
            problem = trials.run_trial(seed)
            total += 1
            if not problem:
                passed += 1
            else:
                first_failure = first_failure or (seed, problem)
            overwrite_line(f"{passed} of {total} trials passed.")
            if timeout.expired():
                break
        hides_errors = trials.retries_permanent_errors()
    print_line("")
    if first_failure:
        print_line(
            f"Trial {first_failure[0]} failed: {first_failure[1]}. Replay it: lab.replay({first_failure[0]})"
        )
    with connect(autocommit=True) as session:
        for statement in (CREATE_TRIAL_SQL, "delete from trial", SAVE_RESULTS_SQL):
            session.execute(statement)
    _cached_result[:] = [(sell, {"sales": total, "hidden": hides_errors})]
    return _cached_result[0][1]


def _replay_trial(trials: ConflictTrials, seed: int) -> None:
    with closing(trials):
        problem = trials.run_trial(seed)
        trials.undo_trial(seed)
    print_line(
        f"{format_steps(trials.steps)}\nIn the end, {problem or 'the customer has paid once, and has that seat'}."
    )


@dataclass(frozen=True, slots=True)
class SaleAttempt:
    """One transaction of one client. The times are those of `time.monotonic`."""

    client: int
    started_at: float
    ended_at: float
    is_confirmed: bool
    """Whether `sell` returned after this attempt, without an error."""


class LobbyScreen:
    """Reads the view `lobby`, if it exists, during a run of sales. Saves what it showed, for the check."""

    def __init__(self, session: Any) -> None:
        """`session` must be in autocommit mode."""
        self._session = session
        self._has_view = session.execute("select to_regclass('lobby')::text").fetchone() != (None,)
        self._shown_by_sold: dict[int, int | None] = {}

    def read(self) -> None:
        """Record what the view shows now."""
        if self._has_view:
            # A broken view mustn't stop the sales. The learner sees its error in the cell's next query.
            with suppress(psycopg.DataError, psycopg.ProgrammingError):
                sold, shown = self._session.execute(LOBBY_QUERY).fetchone()
                self._shown_by_sold[sold] = shown

    def save(self) -> None:
        """Replace the readings of the previous run in the table `lobby_reading`."""
        if self._has_view:
            (definitions_hash,) = self._session.execute(DEFINITIONS_HASH_SQL).fetchone()
            self._session.execute(CREATE_READINGS_SQL)
            self._session.execute("delete from lobby_reading")
            self._session.execute(
                "insert into lobby_reading select *, %s from unnest(%s::int[], %s::int[])",
                [definitions_hash, list(self._shown_by_sold), list(self._shown_by_sold.values())],
            )


class TicketSalesScenario:
    """Lesson 11's clients, which sell tickets on a DSQL cluster. `connect(autocommit=False)` opens a session."""

    def __init__(self, connect: Callable[..., Any]) -> None:
        self._connect = connect
        self._attempts: list[SaleAttempt] = []
        self._served: set[str] = set()
        self._turned_away: list[str] = []
        """A customer for each time that `sell` gave up, and the lab called it again."""

    def __repr__(self) -> str:
        return "TicketSalesScenario on a DSQL cluster. help(...) lists its methods."

    @cached_property
    def customers(self) -> list[tuple[int, str]]:
        """The id and the name of each of the shop's 10,000 existing customers."""
        return [
            (number, f"customer {hashlib.md5(str(number).encode(), usedforsecurity=False).hexdigest()}")
            for number in range(1, EXISTING_CUSTOMERS + 1)
        ]

    def sell_tickets(self, sell: Sell, sale: Sale, clients: int = CLIENTS) -> None:
        """Cancel all earlier sales, and call `sell` for 24 customers from concurrent clients. Print the result."""
        self._run_clients(sell, sale, clients)
        turned_away = set(self._turned_away)
        print_line(
            f"sell() returned without an error for {len(self._served - turned_away)} of {CUSTOMERS} customers. "
            f"Attempts: {len(self._attempts)}."
        )
        if turned_away:
            print_line(
                f"It gave up for {pluralize(len(turned_away), 'customer')}, so the lab called "
                "it again. Real customers would have seen an error: allow more attempts, and wait between them."
            )

    def test_retries(self, sell: Sell, sale: Sale) -> dict[str, Any]:
        """Test `sell` with provoked conflicts, and then with concurrent clients. Return the results for the check."""
        self._cancel_sales()
        _cached_result.clear()  # the tables may have been created again since
        trials = run_conflict_trials(sell, sale, self._connect)
        self.sell_tickets(sell, sale)
        self.plot_attempts("With your retry loop")
        return {**trials, "confirmed": self._confirmed, "gave_up": len(set(self._turned_away))}

    def compare(self, sell: Sell, sales: Mapping[str, Sale]) -> None:
        """Run each of the labeled sales with 1, 4 and 8 clients, and plot the attempts per customer."""
        results: dict[str, list[float]] = {label: [] for label in sales}
        runs = [(label, clients) for label in sales for clients in COMPARED_CLIENTS]
        for number, (label, clients) in enumerate(runs, start=1):
            overwrite_line(f"Run {number} of {len(runs)}")
            self._run_clients(sell, sales[label], clients)
            results[label].append(len(self._attempts) / CUSTOMERS)
        print_line("")
        figure, axes = plot_style.subplots()
        worst = max(attempts[-1] for attempts in results.values())
        for label, attempts in results.items():
            # As in `plot_attempts`, conflicts are orange.
            color = plot_style.BAD if attempts[-1] == worst else plot_style.GOOD
            linestyle = "--" if attempts[-1] == worst else "-"
            axes.plot(COMPARED_CLIENTS, attempts, marker="o", color=color, linestyle=linestyle, label=label)
        axes.set(title="Attempts per customer, as clients are added", xlabel="clients", ylabel="attempts")
        axes.set(xticks=COMPARED_CLIENTS, ylim=(0, worst * 1.4))
        plot_style.annotate(axes, f"{worst:.1f} attempts per customer", CLIENTS, worst, (-24, 18))
        plot_style.show(figure)

    def plot_attempts(self, title: str) -> None:
        """Plot each attempt of the latest run as a bar, with one row per client."""
        if not self._attempts:
            print_line("There are no attempts to plot: no sale has run.")
            return
        figure, axes = plot_style.subplots(height=2.8)
        began = min(attempt.started_at for attempt in self._attempts)
        for is_confirmed, label, color, hatch in (
            (True, "committed", plot_style.GOOD, ""),
            (False, "failed with OC000", plot_style.BAD, "////"),
        ):
            if attempts := [attempt for attempt in self._attempts if attempt.is_confirmed == is_confirmed]:
                axes.barh(
                    [attempt.client + 1 for attempt in attempts],
                    [attempt.ended_at - attempt.started_at for attempt in attempts],
                    left=[attempt.started_at - began for attempt in attempts],
                    label=label,
                    color=color,
                    hatch=hatch,
                    edgecolor="white",
                )
        failed = len(self._attempts) - self._confirmed
        axes.set(title=f"{title}: {failed} of {len(self._attempts)} attempts failed", xlabel="seconds")
        axes.set(ylabel="client", yticks=sorted({attempt.client + 1 for attempt in self._attempts}))
        plot_style.show(figure)

    def let_guards_leave(self, may_leave: Callable[[Any, str], object]) -> None:
        """Put Ann and Ben on duty. In overlapping transactions, each signs off if `may_leave(session, name)` is true.

        If one of them is left, that guard asks again afterwards.
        """
        with self._connect(autocommit=True) as session:
            session.execute(
                "insert into guard values (%s, true), (%s, true) on conflict (name) do update set on_duty = true",
                GUARDS,
            )
        self._request_leave(may_leave, list(GUARDS))
        if len(on_duty := self._print_guards()) == 1:
            print_line(f"\nAn hour later, {on_duty[0]} asks again.")
            self._request_leave(may_leave, on_duty)
            self._print_guards()

    def _request_leave(self, may_leave: Callable[[Any, str], object], names: list[str]) -> None:
        with ExitStack() as stack:
            sessions = {name: stack.enter_context(closing(self._connect())) for name in names}
            for name, session in sessions.items():
                is_leaving = may_leave(session, name)
                if is_leaving:
                    session.execute("update guard set on_duty = false where name = %s", [name])
                print_line(f"{name} {'signs off' if is_leaving else 'stays'}.")
            for name, session in sessions.items():
                try:
                    session.commit()
                    print_line(f"{name}: committed")
                except SerializationFailure as error:
                    print_line(f"{name}: {error}")

    def _print_guards(self) -> list[str]:
        """Print the guards on duty, and return their names."""
        with self._connect(autocommit=True) as session:
            names = [
                name for (name,) in session.execute("select name from guard where on_duty order by name")
            ]
        print_line(f"On duty: {', '.join(names) or 'nobody'}")
        return names

    @property
    def _confirmed(self) -> int:
        return sum(attempt.is_confirmed for attempt in self._attempts)

    def _cancel_sales(self) -> None:
        with self._connect(autocommit=True) as session:
            session.execute("delete from payment")
            session.execute("update seat set buyer = null")
            if session.execute("select to_regclass('counter')::text").fetchone() != (None,):
                session.execute("update counter set sold = 0")

    def _run_clients(self, sell: Sell, sale: Sale, clients: int) -> None:
        if not 1 <= clients <= CUSTOMERS:
            raise ValueError(f"clients must be between 1 and {CUSTOMERS}, not {clients}.")
        self._cancel_sales()
        self._attempts = []
        self._served = set()
        self._turned_away = []
        # Connecting takes longer than a sale, so connect first. Otherwise the clients might not overlap.
        with ExitStack() as stack:
            sessions = [stack.enter_context(closing(self._connect())) for _ in range(clients)]
            screen = LobbyScreen(stack.enter_context(closing(self._connect(autocommit=True))))
            screen.read()

            def run_client(client: int) -> None:
                for number in range(client, CUSTOMERS, clients):
                    self._serve_customer(sell, sale, sessions[client], client, f"customer {number}")
                    if client == 0:
                        screen.read()

            with ThreadPoolExecutor(clients) as pool:
                list(pool.map(run_client, range(clients)))
            screen.save()

    def _serve_customer(self, sell: Sell, sale: Sale, session: Any, client: int, customer: str) -> None:
        times: list[float] = []

        def timed_sale(session: Any, customer: str) -> None:
            times.append(time.monotonic())
            sale(session, customer)

        is_confirmed = False
        for _ in range(CUSTOMERS):
            try:
                sell(session, timed_sale, customer)
            except Exception as error:
                session.rollback()
                # A sale can conflict with every other customer, so it may hit a lower retry limit by chance. The trials
                # check that limit. Here, the customer simply tries again.
                if MAX_CONFLICTS < len(times) < CUSTOMERS:
                    self._turned_away.append(customer)
                    continue
                if not isinstance(error, SerializationFailure):
                    raise
            else:
                is_confirmed = True
                self._served.add(customer)
            break
        times.append(time.monotonic())
        self._attempts.extend(
            [
                SaleAttempt(client, start, end, is_confirmed and end == times[-1])
                for start, end in pairwise(times)
            ]
        )
