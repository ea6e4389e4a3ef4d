"""What lesson 16 does to a cluster: a pizzeria is open on it, and the phone rings."""

from __future__ import annotations

import json
import os
import select
import threading
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from random import Random
from threading import Event, Thread
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.incidents import short
from aurora_lab.course.waiting import wait_while
from aurora_lab.emulator.runtime.timeouts import StallTimeout, load_factor, wait_until

RINGS_SECONDS = 8.0
"""Until somebody calls. Performance Insights samples once a second, so a shorter plot would say little."""
READY_SECONDS = 15.0
DEPLOYED_CALLS = 3
"""How often each program has run its new version when `deploy` returns."""
NIGHT_SECONDS = 10.0
COMPLAINT_SECONDS = 1.0
"""Until a program that was cut off has connected again, and complained."""
WIDTH = 90
"""Of a table, in characters: JupyterLab wraps longer lines."""
HANG_UP = """select pg_terminate_backend(pid, 5000) from pg_stat_activity
  where application_name = any(%s) and pid <> pg_backend_pid()"""
HOLDS = """select exists (select from pg_stat_activity
  where application_name = %s and state = 'idle in transaction')"""


class OnCallCluster(LabCluster):
    """A cluster with a pizzeria on it, whose programs go on while somebody mends the database."""

    def open_pizzeria(self) -> None:
        """Create the tables, and start the programs: in the background, they go on until `close_pizzeria`."""
        self._begin(0, 0, {})
        to_stdout(f"The pizzeria is open: {TILLS} tills are selling.")

    def incident(self, number: int, seed: int, **functions: Callable[..., Any]) -> None:
        """Begin an incident, with new tables and new connections. The same seed makes the same incident.

        Two of them come with new software: `till=sell`, `scooters=save`.
        """
        if problem := unfit(number, functions):
            to_stdout(problem)
            return
        self._begin(number, seed, functions)
        time.sleep(RINGS_SECONDS)
        to_stdout(f'The phone rings:\n"{INCIDENTS[number].call}"')

    def night(self, seed: int) -> None:
        """Let a program forget its transaction again, as in incident 2, while nobody is there to end it.

        What has been set for the programs' users stays.
        """
        forgetful = next(each for each in self._begin(2, seed, {}, keep=True) if not each.stays)
        to_stdout(f"Good night. {forgetful.program} forgets its transaction, and all the tills wait.")
        begun = time.monotonic()
        ended = wait_until(lambda: not forgetful.is_alive(), NIGHT_SECONDS, 0.05)
        stood_still = time.monotonic() - begun
        time.sleep(COMPLAINT_SECONDS * load_factor())
        self.ask("update incidents set ended_by = %s", forgetful.error)
        if ended:
            to_stdout(f"After {stood_still:.0f} seconds, they're selling again. PostgreSQL says:")
            to_stdout(forgetful.error)
        else:
            to_stdout(f"After {stood_still:.0f} seconds, they still wait. The phone rings.")

    def deploy(self, **functions: Callable[..., Any]) -> None:
        """Replace a program's function while it runs: `till=sell` or `scooters=save`. It keeps its connections."""
        import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        for name, function in functions.items():
            found = [each for each in running(self.name) if each.program == name]
            new = [each.work for each in found if isinstance(each.work, (Checkout, Tracking))]
            if not new:
                to_stdout(f"No program named {name} takes new software now. Start the incident first.")
                continue
            try:
                with psycopg.connect(host=self._host, autocommit=True) as session:
                    rehearse(type(new[0])(function, Random(0)), session)
            except Exception as error:  # the function is the notebook's
                to_stdout(f"{name}: the old version stays, because the new one fails.")
                to_stdout(f"{type(error).__name__}: {error}")
                continue
            for each in new:
                each.function = function
            self._until_used(name, found)

    def table(self, query: str) -> None:
        """Ask the writer, and print the answer as a table."""
        import psycopg  # noqa: PLC0415

        with psycopg.connect(host=self._host, autocommit=True) as session:
            cursor = session.execute(query.encode())
            names = [column.name for column in cursor.description or ()]
            rows = [
                ["" if value is None else " ".join(str(value).split()) for value in row] for row in cursor
            ]
        widths = [max(map(len, column)) for column in zip(names, *rows, strict=True)]
        for row in (names, ["-" * width for width in widths], *rows):
            line = "  ".join(text.ljust(width) for text, width in zip(row, widths, strict=True))
            to_stdout(line[:WIDTH].rstrip())

    def close_pizzeria(self) -> None:
        """End the programs, and delete the cluster with its instances."""
        self._stop()
        self.delete()

    @property
    def _host(self) -> str:
        return str(self.about()["Endpoint"])

    def _begin(
        self, number: int, seed: int, functions: dict[str, Callable[..., Any]], *, keep: bool = False
    ) -> list[Program]:
        self.settle()
        self._stop()
        shift = Shift(self._host, number, seed, functions)
        instances = self.instances()
        unwatched = [name for name, item in instances.items() if not item.get("PerformanceInsightsEnabled")]
        for name in unwatched:
            self.rds.modify_db_instance(
                DBInstanceIdentifier=name, EnablePerformanceInsights=True, ApplyImmediately=True
            )
        if unwatched:
            self.settle()
        self._prepare(shift, keep=keep)
        self.ask(
            "insert into incidents (number, seed, instances) values (%s, %s, %s)",
            number,
            seed,
            json.dumps({name: item["DBInstanceClass"] for name, item in instances.items()}),
        )
        programs = shift.programs()
        for each in programs:
            each.start()
            if number and each.program in (*FORGETFUL, "accountant"):
                self._until_it_holds(each)
        return programs

    def _prepare(self, shift: Shift, *, keep: bool) -> None:
        """New tables. In the first incident, the column that one program looks up by has no index."""
        import psycopg  # noqa: PLC0415

        with psycopg.connect(host=self._host) as session:
            session.execute("select set_config('lab.password', %s, true)", [os.environ["PGPASSWORD"]])
            session.execute(SIGN_UP.encode())
            if not keep:
                session.execute(RESET.encode())
            session.execute(TABLES.encode())
            for name, column in LOOKUPS.items():
                if shift.number != 1 or name != shift.behind_it:
                    session.execute(INDEX.format(column=column).encode())
        self.ask("vacuum analyze orders")

    def _stop(self) -> None:
        def hang_up() -> None:
            with suppress(self.rds.exceptions.DBClusterNotFoundFault):  # its sessions have gone with it
                self.ask(HANG_UP, [*USERS, MIGRATION])

        stop(running(self.name), hang_up)

    def _until_it_holds(self, one: Program) -> None:
        """Wait until a program has its transaction open; one with a short timeout may have lost it already."""

        def still() -> str:
            begun = self.ask(HOLDS, one.program) == [(True,)] or not one.is_alive()
            return "" if begun else f"The program {one.program} hasn't begun. {one.error}".strip()

        wait_while(still, READY_SECONDS, then="Run this cell again.")

    def _until_used(self, name: str, programs: list[Program]) -> None:
        before = {each: (each.calls, each.error) for each in programs}

        def failed() -> str:
            return next((each.error for each, (_, error) in before.items() if each.error != error), "")

        def to_come() -> int:
            return sum(max(0, calls + DEPLOYED_CALLS - each.calls) for each, (calls, _) in before.items())

        wait_until(lambda: failed() or not to_come(), READY_SECONDS, 0.05, to_come)
        if to_come():
            to_stdout(f"{name}: the new version isn't working. {failed()}")
        else:
            to_stdout(f"{name}: the new version is in use.")


# A program of the pizzeria: a thread with its own database connection, which works until it's told to stop.
#
# After an error, it connects again and records the error in the table `complaints`. So a check knows whom a learner
# has harmed.

Session = Any
"""A psycopg connection. psycopg is imported only when it's needed, so that nobody waits for it."""
Work = Callable[[Session, Event], object]
"""One piece of work. The event is set when the program should stop."""
AGAIN_SECONDS = 0.2
"""Until a program that has lost its connection opens the next."""
GONE_SECONDS = 120.0
"""After so long without a connection, the cluster is gone: somebody has deleted it, and left the programs alone."""
STOP_SECONDS = 10.0


class Program(Thread):
    """Calls `work` with its connection again and again, with a pause in between."""

    gives_up = GONE_SECONDS

    def __init__(
        self, host: str, program: str, work: Work, pause: float = 0.1, *, user: str = "", stays: bool = True
    ) -> None:
        """It signs in as the database user `user`, or as one with the program's name.

        If it doesn't stay, it ends with its first error, and records no complaint.
        """
        super().__init__(name=f"{program} at {host}", daemon=True)
        self.host = host
        self.program = program
        self.user = user or program
        self.work = work
        self.pause = pause
        self.stays = stays
        self.calls = 0
        """How often it has done its work."""
        self.error = ""
        """The last one that it met."""
        self.told = Event()
        """Set when it should stop."""

    def run(self) -> None:
        """Work, and after an error connect again."""
        complaint, patience = "", StallTimeout(self.gives_up)
        while not (self.told.is_set() or patience.expired(complaint)):
            try:
                with self._connect() as session:
                    if complaint:
                        self._complain(session, complaint)
                    complaint = ""
                    try:
                        self._go_on(session)
                    finally:
                        patience = StallTimeout(self.gives_up)
            except Exception as problem:  # a learner's own function may be at work
                complaint = self.error = short(problem)
                if not self.stays:
                    return
                self.told.wait(AGAIN_SECONDS)

    def _go_on(self, session: Session) -> None:
        while not self.told.is_set():
            self.work(session, self.told)
            self.calls += 1
            self.told.wait(self.pause)

    def _complain(self, session: Session, complaint: str) -> None:
        session.execute("insert into complaints (program, error) values (%s, %s)", [self.program, complaint])

    def _connect(self) -> Session:
        import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        return psycopg.connect(
            host=self.host,
            user=self.user,
            password=os.environ["PGPASSWORD"],
            application_name=self.program,
            autocommit=True,
        )


def running(cluster: str) -> list[Program]:
    """The programs that work on this cluster, including those from an earlier run of a cell."""
    found = [each for each in threading.enumerate() if isinstance(each, Program)]
    return [each for each in found if each.host.startswith(f"{cluster}.")]


def stop(programs: Iterable[Program], hang_up: Callable[[], object]) -> None:
    """Tell them to stop, and wait. `hang_up` ends their sessions on the server: some may be waiting for a lock."""
    found = list(programs)
    for each in found:
        each.told.set()
    if found:
        hang_up()

    def left() -> int:
        return sum(each.is_alive() for each in found)

    wait_until(lambda: not left(), STOP_SECONDS, progress=left)


# The pizzeria's tables, its programs, and their database users.

TILLS = 6
PRODUCTS = 60
"""Two tills seldom sell the same at the same moment."""
ORDERS = 60_000
"""Each incident writes them anew, and each storage node keeps a copy of that log."""
LOOKUPS = {"loyalty": "customer", "delivery": "phone", "vouchers": "voucher"}
"""Programs that look up orders, each by a column of its own."""
FORGETFUL = ("stocktake", "refunds", "recipes")
"""Programs that leave a transaction open. Two of them hold nothing that anybody waits for."""
USERS = ("till", *LOOKUPS, *FORGETFUL, "scooters", "accountant")
MIGRATION = "migration"
"""It signs in as the master user: the tables are that user's."""
SIGN_UP = f"""
do $$ declare program text; begin
  foreach program in array '{{{",".join(USERS)}}}'::text[] loop
    if to_regrole(program) is null then
      execute format('create role %I login', program);
    end if;
    execute format('alter role %I password %L', program, current_setting('lab.password'));
  end loop;
end $$"""
RESET = "; ".join(f"alter role {program} reset all" for program in USERS)
# Without parallel workers, a lookup that reads the whole table is one session on one processor.
TABLES = f"""
drop table if exists orders, stock, takings, positions, complaints, queues, incidents cascade;
create table orders (id bigint generated always as identity primary key, at timestamptz default clock_timestamp(),
  customer int, phone int, voucher int, price int) with (parallel_workers = 0);
create table stock (product int primary key, remaining int);
create table takings (total bigint);
create table positions (district int, number int, street int);
create table complaints (at timestamptz default clock_timestamp(), program text, error text);
create table queues (at timestamptz default clock_timestamp(), seconds float8);
create table incidents (number int, seed int, instances jsonb, ended_by text,
  began timestamptz default clock_timestamp());
insert into orders (customer, phone, voucher, price)
  select n * 7919 % {ORDERS}, n * 104729 % {ORDERS}, n * 15485863 % {ORDERS}, 5 + n % 20
  from generate_series(1, {ORDERS}::bigint) n;
insert into stock select n, 1000000 from generate_series(1, {PRODUCTS}) n;
insert into takings select sum(price) from orders;
grant select, insert, update, delete on all tables in schema public to {", ".join(USERS)};
grant select on all sequences in schema public to {", ".join(USERS)}"""
INDEX = "create index on orders ({column})"
BUILT = """
select i.indexrelid::regclass::text, i.indisvalid, i.xmin::text <> first.xmin::text
from pg_index i
join pg_attribute first on first.attrelid = i.indexrelid and first.attnum = 1
where i.indrelid = 'orders'::regclass and first.attname = %s"""
"""A column's indexes, whether each is valid, and whether it was built concurrently.

What built an index last wrote its row in pg_index. A plain `create index` is one transaction, which has also written
what the index consists of; `concurrently` takes several.
"""
# What the pizzeria's programs do, each a `Work`: called again and again with the program's connection.

CARD_SECONDS = 0.1
"""Until a customer has paid."""
BATCH, BATCH_SECONDS = 100, 0.15
"""Positions that the scooters of a district send at a time, and how often."""
LOOK_SECONDS = 0.1
BREAK_SECONDS = 1.5
"""Between two parts of the accountant's report."""
PATIENCE_SECONDS, PART_SECONDS = 5.0, 10.0
"""How long the report keeps somebody waiting who doesn't give up, and how long a part of it takes at most."""
QUEUE = """select coalesce(extract(epoch from max(clock_timestamp() - waitstart)), 0)::float8
  from pg_locks where not granted and relation = 'orders'::regclass"""
PAID_LATE = "The order was stored before `pay()`: who can't pay now has a pizza."


class UnpaidError(Exception):
    """A pizza was handed over, and nobody has paid."""


def sale(chance: Random) -> Work:
    """Sell a pizza: two tills seldom need the same row."""

    def work(session: Session, _told: Event) -> None:
        price = chance.randrange(5, 25)
        with session.transaction():
            session.execute(
                "update stock set remaining = remaining - 1 where product = %s",
                [chance.randrange(PRODUCTS) + 1],
            )
            session.execute("insert into orders (price) values (%s)", [price])

    return work


def lookup(column: str, chance: Random) -> Work:
    """Find the orders of a customer, a phone number or a voucher."""
    # Each column by its name: with a star, PostgreSQL refuses the prepared statement once `orders` has one more.
    query = f"select id, at, price from orders where {column} = %s".encode()

    def work(session: Session, _told: Event) -> None:
        session.execute(query, [chance.randrange(ORDERS)]).fetchall()

    return work


def add_up(session: Session, _told: Event) -> None:
    """Add up the orders: on a good day, too, somebody is working, and a plot has something to show."""
    session.execute("select sum(price) from orders").fetchall()


def leave_open(statement: str) -> Work:
    """Begin a transaction, run a statement, and do nothing more, until somebody ends the session."""

    def work(session: Session, told: Event) -> None:
        with session.transaction():
            session.execute(statement.encode())
            while not told.is_set():
                if select.select([session.fileno()], [], [], LOOK_SECONDS)[0]:
                    session.execute("select 1")  # which raises what the server has said

    return work


class Checkout:
    """Sells with a function of the notebook's, `sell(session, price, pay)`."""

    def __init__(self, function: Callable[..., object], chance: Random) -> None:
        self.function = function
        self._chance = chance

    def __call__(self, session: Session, told: Event) -> None:
        """Sell one. Raises UnpaidError."""
        self.sell(session, lambda: told.wait(CARD_SECONDS))

    def sell(self, session: Session, wait: Callable[[], object]) -> None:
        """Sell one to a customer who takes so long to pay. Raises UnpaidError."""
        paid = Event()
        before: int | None = None

        def pay() -> None:
            nonlocal before
            # In a transaction, the order isn't stored for good before that ends.
            before = _last_order(session) if session.info.transaction_status.name == "IDLE" else None
            wait()
            paid.set()

        self.function(session, self._chance.randrange(5, 25), pay)
        if not paid.is_set():
            raise UnpaidError("`pay()` wasn't called: somebody left with a pizza, and without paying.")
        if before is not None and before == _last_order(session):
            raise UnpaidError(PAID_LATE)


def _last_order(session: Session) -> int | None:
    """The number of the order that the session has stored last."""
    import psycopg  # noqa: PLC0415

    try:
        ((number,),) = session.execute("select lastval()").fetchall()
    except psycopg.errors.ObjectNotInPrerequisiteState:  # none yet
        return None
    return int(number)


class Tracking:
    """Stores where the scooters are with a function of the notebook's, `save(session, positions)`."""

    def __init__(self, function: Callable[..., object], chance: Random, district: int = 0) -> None:
        self.function = function
        self._chance = chance
        self._district = district
        self._numbers = count(1)
        self._due = 0.0

    def __call__(self, session: Session, told: Event) -> None:
        """Store what has come in: as soon as it's there, or as soon as the last batch is stored."""
        told.wait(max(0.0, self._due - time.monotonic()))
        self._due = time.monotonic() + BATCH_SECONDS
        self.function(session, self.batch())

    def batch(self) -> list[tuple[int, int, int]]:
        """The next positions: district, number, street."""
        return [(self._district, next(self._numbers), self._chance.randrange(900)) for _ in range(BATCH)]


def add_column(session: Session, _told: Event) -> None:
    """The migration."""
    session.execute("alter table orders add column gift boolean")


def report(others_wait: Callable[[], bool]) -> Work:
    """Read all orders, page by page, which takes hours. Now and then, there's a break between two parts.

    There is none while the first migration waits. After that, whoever tries for a moment and gives up gets in at the
    next try; whoever goes on waiting is kept for `PATIENCE_SECONDS`. `queues` has the longest wait of each part.
    """

    def work(session: Session, told: Event) -> None:
        longest, begun = 0.0, time.monotonic()
        with session.transaction():
            session.execute("declare pages cursor for select * from orders")
            while not told.wait(LOOK_SECONDS):
                session.execute("fetch 100 from pages").fetchall()
                if others_wait():
                    begun = time.monotonic()
                    continue
                ((waited,),) = session.execute(QUEUE).fetchall()
                given_up = longest > 0 and not waited
                longest = max(longest, waited)
                if given_up or waited > PATIENCE_SECONDS or time.monotonic() - begun > PART_SECONDS:
                    break
            session.execute("insert into queues (seconds) values (%s)", [longest])
        told.wait(BREAK_SECONDS)

    return work


def rehearse(work: Any, session: Session) -> None:
    """Run a function of the notebook's once, and roll it back, so that a typo stops nobody's work."""
    import psycopg  # noqa: PLC0415

    try:
        with session.transaction(force_rollback=True):
            if isinstance(work, Checkout):
                work.sell(session, lambda: None)
            else:
                work.function(session, [(0, 0, 0)] * 3)
    except psycopg.ProgrammingError as error:
        if error.sqlstate:
            raise

        # It commits by itself, which a rehearsal doesn't allow. That's no fault of its own.


# The five incidents: what somebody says on the phone, what the sessions wait for, and which program is behind it.
#
# The seed decides which program it is, where there is a choice, and what customers order.


@dataclass(frozen=True, slots=True)
class Incident:
    call: str
    """It has the symptom, and an idea that doesn't help."""
    waits: tuple[str, ...]
    """What most of the load waits for, in Performance Insights' words; any of them is right."""
    programs: tuple[str, ...]
    """One of these is behind it."""
    new: str = ""
    """The program that gets new software, which the notebook has written."""


INCIDENTS = {
    1: Incident(
        "Everything has been sluggish since this morning. Do we need a bigger instance?",
        ("CPU",),
        (*LOOKUPS,),
    ),
    2: Incident(
        "The tills are frozen, all of them! Can't you just restart it?", ("transactionid",), FORGETFUL
    ),
    3: Incident(
        "The new till software is out, and there's a line at every till. Do we need more tills?",
        ("transactionid",),
        ("till",),
        new="till",
    ),
    4: Incident(
        "The scooters on the map are minutes behind. Is the storage too slow?",
        ("XactSync", "SyncRep"),
        ("scooters",),
        new="scooters",
    ),
    5: Incident(
        "Nobody can order! The accountant's report has been running for an hour. Is that it?",
        ("relation",),
        (MIGRATION,),
    ),
}


def unfit(number: int, functions: Collection[str]) -> str:
    """Why an incident can't begin with new software for these programs; empty if it can."""
    if number not in INCIDENTS:
        return f"There is no incident {number}. There are {', '.join(map(str, INCIDENTS))}."
    new = INCIDENTS[number].new
    if set(functions) == ({new} if new else set()):
        return ""
    if new:
        return f"Incident {number} comes with new software: pizza.incident({number}, seed=16, {new}=...)"
    return f"Incident {number} comes without new software."


def culprit(number: int, seed: int) -> str:
    return Random(f"{number} {seed}").choice(INCIDENTS[number].programs)


# Starts the pizzeria's programs, as they are on a good day or in one of the incidents.

Functions = Mapping[str, Callable[..., Any]]
"""The notebook's own functions, by the program that uses them."""
DISTRICTS = 4
"""Each has a connection for its scooters."""
SELLS, LOOKS_UP, ADDS_UP, HURRIES = 0.06, 0.1, 0.005, 0.001
"""Pauses, in seconds."""
HOLDS_ROWS = "update stock set remaining = remaining - 1"
HOLDS_NOTHING = "select sum(remaining) from stock"


class Shift:
    """The programs of one incident, or of a good day (0). The same seed makes the same ones."""

    def __init__(self, host: str, number: int, seed: int, functions: Functions) -> None:
        self.host = host
        self.number = number
        self.seed = seed
        self.functions = functions
        self.behind_it = culprit(number, seed) if number else ""

    def programs(self) -> list[Program]:
        """All programs, in the order in which they are to start; nobody has started them."""
        tills = [self._program("till", self._till(each), self._pause) for each in range(TILLS)]
        return [*self._first(), *tills, *self._lookups()]

    def forgetful(self) -> list[Program]:
        """The programs that leave a transaction open. The last one holds rows that the tills need."""
        others = [name for name in FORGETFUL if name != self.behind_it]
        return [
            *(self._program(name, leave_open(HOLDS_NOTHING)) for name in others),
            self._program(self.behind_it, leave_open(HOLDS_ROWS), stays=False),
        ]

    def _first(self) -> list[Program]:
        if self.number == 0:
            return [self._program("accountant", add_up, ADDS_UP)]
        if self.number == 2:
            return self.forgetful()
        if self.number == 4:
            return [
                self._program("scooters", self._tracking(district), HURRIES) for district in range(DISTRICTS)
            ]
        if self.number == 5:
            migration = self._program(MIGRATION, add_column, user=os.environ["PGUSER"], stays=False)
            return [self._program("accountant", report(migration.is_alive)), migration]
        return []

    def _lookups(self) -> list[Program]:
        found = []
        for name, column in LOOKUPS.items():
            # Two customers at a time, and each asks again when there's no answer on the screen yet.
            hot = self.number == 1 and name == self.behind_it
            for each in range(2 if hot else 1):
                chance = self._chance(f"{name} {each}")
                found.append(self._program(name, lookup(column, chance), HURRIES if hot else LOOKS_UP))
        return found

    def _till(self, number: int) -> Work:
        chance = self._chance(f"till {number}")
        return Checkout(self.functions["till"], chance) if self.number == 3 else sale(chance)

    def _tracking(self, district: int) -> Work:
        return Tracking(self.functions["scooters"], self._chance(f"scooters {district}"), district)

    @property
    def _pause(self) -> float:
        return HURRIES if self.number == 3 else SELLS

    def _chance(self, who: str) -> Random:
        return Random(f"{who} {self.seed}")

    def _program(self, name: str, does: Work, pause: float = 0.1, **more: Any) -> Program:
        return Program(self.host, name, does, pause, **more)
