"""What lesson 17 does to a cluster to see whether its readers tell the truth.

An auction house takes its bids on the writer. Bidders and visitors read from the readers, while somebody keeps a
transaction open there, or a long report is in the way of a change.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from threading import Event
from typing import Any, NamedTuple

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.incidents import WatchedCluster, short
from aurora_lab.course.waiting import left_after
from aurora_lab.emulator.runtime.timeouts import wait_until

LOTS = 5000
BIDDERS, PUNCTUAL = 30, 25
"""The bidders of an evening. The readers are up to date for the first of them, and fall far behind for the others."""
ROUNDS, LATE_ROUNDS = 10, 2
"""Ann's and Bo's bids on a lot. In the last of them, the readers are far behind."""
DELAY = "max_standby_streaming_delay"
SHORT_DELAY = "3000"
"""Milliseconds. Nobody should have to sit through Aurora's 14 seconds in a lesson (FACTS 7.53)."""
FEEDBACK_SECONDS, SAYS_SECONDS = 15.0, 1.2
REPORT_SECONDS, HEAD_START, EVERY = 6.0, 0.7, 0.15
"""How long the report takes, when the change comes after it has begun, and how often a visitor does."""
PRICE, OLD_PRICE = 100, 90
"""The last bidders raise an earlier bid. So a reader that's behind has a row for them, and only positions tell."""
HARDLY = 0.2
"""The part of the customers who see their bid on a page that doesn't wait, at most, if the machine is quiet."""
CUSTOMERS = 100
BUSY = (
    "That hardly shows the bug. This machine is busy, so the readers often caught up before the page got its turn. "
    "Once more, with readers that are held back:"
)
POSITION = "select durable_lsn from aurora_replica_status() where session_id = 'MASTER_SESSION_ID'"
TABLES = (
    "create table lots (id int primary key, title text, price int)",
    "insert into lots select n, 'lot ' || n, 10 from generate_series(1, %s) n",
    """create table bids (id bigint generated always as identity primary key, lot int, bidder text, price int,
  at timestamptz default clock_timestamp())""",
    "create table archive as select 1 as year",
    """create table pages (evening text, bidder text, shown bool, by text, seconds float8,
  at timestamptz default clock_timestamp())""",
    "create table rounds (lot int, at timestamptz default clock_timestamp())",
    """create table reports (id bigint generated always as identity primary key, ended text, seconds float8,
  at timestamptz default clock_timestamp())""",
    "create table visits (report bigint, host text, at float8, seconds float8, by text)",
)
_left_open: dict[str, list[Any]] = {}
"""The sessions of the screens, by cluster: they stay open when a learner asks for the cluster again."""


class Page(NamedTuple):
    """What a bidder was shown."""

    bidder: str
    shown: bool
    """Whether it had their newest bid."""
    by: str
    """The instance that answered; empty if the page had no row."""
    seconds: float


class ReadCluster(WatchedCluster):
    """A cluster with an auction house on it."""

    def open_auction(self) -> None:
        """Create the house's tables, and give the last instance a parameter group of its own."""
        if self.ask("select to_regclass('visits')") == [(None,)]:
            for statement in TABLES:
                self.ask(statement, *((LOTS,) if "%s" in statement else ()))
        last = max(self.instances())
        if last not in {item["DBParameterGroupName"] for item in self._groups(last)}:
            number = self.about()["EngineVersion"].partition(".")[0]
            self.rds.create_db_parameter_group(
                DBParameterGroupName=last,
                DBParameterGroupFamily=f"aurora-postgresql{number}",
                Description="for the reader with the reports",
            )
            setting = {"ParameterName": DELAY, "ParameterValue": SHORT_DELAY, "ApplyMethod": "immediate"}
            self.rds.modify_db_parameter_group(DBParameterGroupName=last, Parameters=[setting])
            self.rds.modify_db_instance(
                DBInstanceIdentifier=last, DBParameterGroupName=last, ApplyImmediately=True
            )
            self.settle()
            self.rds.reboot_db_instance(DBInstanceIdentifier=last)  # a new group waits for that
        self.settle()

    def customers(self, visit: Callable[[], bool]) -> None:
        """A hundred customers `visit()` the website, which returns whether they saw their own bid."""

        def count() -> int:
            saw = sum(visit() for _ in range(CUSTOMERS))
            to_stdout(f"{saw} of {CUSTOMERS} customers saw their own bid.")
            return saw

        if had_caught_up(count(), CUSTOMERS):
            to_stdout(BUSY)
            with self._connect(self.writer()) as writer, self._far_behind(writer):
                count()

    def evening(self, page: Callable[[str, int], Any], name: str = "evening") -> None:
        """Take 30 bids. After each, show the bidder `page(bidder, position)`: rows that end with who answered.

        `position` is how far the log was after the bid. The last five raise an earlier bid, while both readers are far
        behind. The evening `before` is there to show a mistake, and is repeated if it hasn't.
        """
        saw = self._evening(page, name, PUNCTUAL)
        if name == "before" and saw < BIDDERS and had_caught_up(saw, BIDDERS):
            to_stdout(BUSY)
            self._evening(page, name, 0)

    def _evening(self, page: Callable[[str, int], Any], name: str, punctual: int) -> int:
        """Returns how many bidders saw their bid. The readers are far behind for all but the first `punctual`."""
        found: list[Page] = []
        bidders = [f"{name} {time.time_ns()}-{number}" for number in range(BIDDERS)]
        new = "insert into bids (price, bidder, lot) values (%s, %s, 7)"
        higher = "update bids set price = %s where bidder = %s"
        with ExitStack() as stack:
            writer = stack.enter_context(self._connect(self.writer()))
            writer.execute("delete from pages where evening = %s", [name])  # `page` may end with an error
            writer.cursor().executemany(new, [(OLD_PRICE, bidder) for bidder in bidders[PUNCTUAL:]])
            for number, bidder in enumerate(bidders):
                if number == punctual:
                    stack.enter_context(self._far_behind(writer))
                writer.execute(new if number < PUNCTUAL else higher, [PRICE, bidder])
                ((position,),) = writer.execute(POSITION).fetchall()
                begun = time.monotonic()
                row = first_row(page(bidder, position))
                found.append(
                    Page(bidder, bool(row) and OLD_PRICE not in row, _by(row), time.monotonic() - begun)
                )
            insert = "insert into pages (evening, bidder, shown, by, seconds) values (%s, %s, %s, %s, %s)"
            writer.cursor().executemany(insert, [(name, *row) for row in found])
        shown = Counter(each.by for each in found if each.shown)
        took = sorted(each.seconds for each in found)
        answers = ", ".join(f"{who} {many}" for who, many in shown.items())
        to_stdout(
            f"{shown.total()} of {BIDDERS} bidders saw their own bid. Answers: {answers or 'none'}.\n"
            f"The page took {took[BIDDERS // 2]:.3f} s for most of them, and {took[-1]:.3f} s for the slowest."
        )
        return shown.total()

    def rivals(self, bid: Callable[[int, str, int], Any], catalog: Callable[[], Any]) -> None:
        """Ten times, on another lot: Ann bids 100, and right after, Bo bids 90. Then somebody reads the catalog."""
        last = self.ask("select greatest(100, max(lot)) from bids") or [(100,)]
        first, readers = last[0][0] + 1, list[str]()
        self.ask("delete from rounds")  # `bid` may end with an error
        with ExitStack() as stack:
            writer = stack.enter_context(self._connect(self.writer()))
            for lot in range(first, first + ROUNDS):
                if lot == first + ROUNDS - LATE_ROUNDS:
                    stack.enter_context(self._far_behind(writer))
                for who, price in (("Ann", 100), ("Bo", 90)):
                    bid(lot, who, price)
                readers.append(_by(first_row(catalog())))
                self.ask("insert into rounds (lot) values (%s)", lot)
        taken = dict(
            self.ask("select bidder, count(*) from bids where lot >= %s group by bidder", first) or []
        )
        self.ask("delete from pages where evening = 'catalog'")
        for by in readers:
            self.ask("insert into pages (evening, by) values ('catalog', %s)", by)
        to_stdout(
            f"Of {ROUNDS} bids each, {taken.get('Ann', 0)} of Ann's and {taken.get('Bo', 0)} of Bo's were taken. "
            f"The catalog came from {', '.join(sorted(set(readers))) or 'nowhere'}."
        )

    def screens(self) -> None:
        """Start two programs that read the lots on the last instance, and keep their transactions open."""
        for session in _left_open.pop(self.name, []):
            session.close()
        last = max(self.instances())
        for program, level in (("guide", "read committed"), ("screen", "repeatable read")):
            session = self._connect(last, autocommit=False, application_name=program)
            session.execute(f"set transaction isolation level {level}".encode())
            session.execute("select sum(price) from lots")
            _left_open.setdefault(self.name, []).append(session)
        # The reader tells the writer about it now and then.
        heard = (
            "select count(*) from aurora_replica_status() where server_id = %s and feedback_xmin::text <> '0'"
        )
        unheard = f"{last} hasn't told the writer about the two programs yet."
        if left_after(lambda: "" if self.ask(heard, last) == [(1,)] else unheard, FEEDBACK_SECONDS):
            to_stdout(f"{unheard} VACUUM won't notice them. Run this cell again.")

    def vacuum(self) -> None:
        """Change the price of each lot, and then run VACUUM on the writer. Print what it says about dead rows."""
        said: list[str] = []
        self.ask("update lots set price = price + 1")
        ((newest,),) = self.ask("select pg_snapshot_xmax(pg_current_snapshot())::text::bigint") or [(0,)]
        # Each second, a reader says from which transaction on it still needs the dead rows.
        need = (
            "select count(*) from aurora_replica_status() where feedback_xmin::text::bigint between 1 and %s"
        )
        seconds = SAYS_SECONDS if self._holds_rows() else FEEDBACK_SECONDS
        wait_until(lambda: self.ask(need, newest - 1) == [(0,)], seconds, 0.1)
        # In a session of its own: PostgreSQL counts an update's dead rows when the session ends.
        with self._connect(self.writer()) as writer:
            writer.add_notice_handler(lambda notice: said.append(notice.message_primary or ""))
            writer.execute("vacuum (verbose) lots")
        lines = [line for text in said if ".lots" in text for line in text.splitlines() if "dead" in line]
        to_stdout(lines[0] if lines else "VACUUM said nothing about dead rows.")

    def report(self, host: str | dict[str, Any]) -> None:
        """Run a report on the last instance. A new column comes in between, and visitors connect to `host`."""
        if not isinstance(host, str):
            to_stdout(
                'That\'s not a host name. `create_db_cluster_endpoint` returns it in a dictionary, as "Endpoint". '
                "The endpoint itself exists now: delete it before you run the cell again, or choose another name."
            )
            return
        self.settle()
        last, reading, ended = max(self.instances()), Event(), Event()
        visits: list[tuple[float, float, str]] = []
        begun = time.monotonic()
        with ThreadPoolExecutor(64) as crowd:
            reporting = crowd.submit(self._report, last, reading, ended)
            reading.wait()
            change = time.monotonic() - begun + HEAD_START
            changing = None
            while not ended.wait(EVERY):
                now = time.monotonic() - begun
                if changing is None and now > change:
                    changing = crowd.submit(self._new_column)
                crowd.submit(self._visit, host, now, visits)
            outcome, seconds = reporting.result(), time.monotonic() - begun
        rows = self.ask("insert into reports (ended, seconds) values (%s, %s) returning id", outcome, seconds)
        with self._connect(self.writer()) as writer:
            insert = "insert into visits values (%s, %s, %s, %s, %s)"
            writer.cursor().executemany(insert, [((rows or [(0,)])[0][0], host, *visit) for visit in visits])
        plot_visits(visits, change, seconds)
        to_stdout(f"The report {'is finished' if outcome == 'finished' else f'was canceled: {outcome}'}.")

    def close_auction(self) -> None:
        """End the screens' programs, and delete the cluster with its instances, endpoints and parameter group."""
        for session in _left_open.pop(self.name, []):
            session.close()
        groups = [item["DBParameterGroupName"] for name in self.instances() for item in self._groups(name)]
        self.delete()
        for group in set(groups):
            if not group.startswith("default."):
                self.rds.delete_db_parameter_group(DBParameterGroupName=group)

    def _holds_rows(self) -> bool:
        """Whether a session on a reader needs old rows, so that there's no use in waiting for it to say otherwise."""
        holding = (
            "select 1 from pg_stat_activity where state = 'idle in transaction' and backend_xmin is not null"
        )
        for name in self.instances().keys() - {self.writer()}:
            with self._connect(name) as session:
                if session.execute(holding).fetchall():
                    return True
        return False

    def _groups(self, instance: str) -> Sequence[dict[str, str]]:
        found: Sequence[dict[str, str]] = self.instances()[instance]["DBParameterGroups"]
        return found

    def _connect(self, instance: str, **options: Any) -> Any:
        import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        host = self.instances()[instance]["Endpoint"]["Address"]
        return psycopg.connect(host=host, **{"autocommit": True, **options})

    @contextmanager
    def _far_behind(self, writer: Any) -> Iterator[None]:
        """Let the readers fall behind: a session on each reads a table that the writer then locks for itself."""
        with ExitStack() as stack:
            for name in self.instances().keys() - {self.writer()}:
                session = self._connect(name, autocommit=False)
                stack.callback(session.close)  # without a commit: Aurora may have ended it by then
                session.execute("select * from archive")
            with writer.transaction():
                writer.execute("lock table archive in access exclusive mode")
            yield

    def _report(self, instance: str, reading: Event, ended: Event) -> str:
        """Add up the lots, slowly, in one statement. Returns `finished`, or the error that ended it."""
        import psycopg  # noqa: PLC0415

        try:
            with self._connect(instance) as session:
                reading.set()
                session.execute("select sum(price), pg_sleep(%s) from lots", [REPORT_SECONDS])
        except psycopg.Error as error:
            return short(error)
        else:
            return "finished"
        finally:
            reading.set()
            ended.set()

    def _new_column(self) -> None:
        with self._connect(self.writer()) as writer:
            writer.execute("alter table lots drop column if exists gift")
            writer.execute("alter table lots add column gift boolean")

    def _visit(self, host: str, at: float, visits: list[tuple[float, float, str]]) -> None:
        import psycopg  # noqa: PLC0415

        begun = time.monotonic()
        try:
            with psycopg.connect(host=host, autocommit=True) as session:
                ((by, _),) = session.execute(
                    "select aurora_db_instance_identifier(), price from lots where id = 7"
                ).fetchall()
        except psycopg.Error as error:
            by = short(error)
        visits.append((at, time.monotonic() - begun, by))


def had_caught_up(saw: int, customers: int) -> bool:
    """Whether so many saw their bid on a page that doesn't wait that its mistake hardly shows."""
    return saw > customers * HARDLY


def first_row(rows: Any) -> list[Any]:
    """The values of the first row: of a cursor, of rows as tuples or dictionaries, or of a single row."""
    if not _has_values(rows):
        return []
    values = list(rows.values() if isinstance(rows, Mapping) else rows)
    return first_row(values[0]) if values and _has_values(values[0]) else values


def _has_values(rows: Any) -> bool:
    return isinstance(rows, Iterable) and not isinstance(rows, str | bytes)


def _by(row: Sequence[Any]) -> str:
    """Who answered: the last value of a row."""
    return str(row[-1]) if row else ""


# The plot of `hammer.report`: how long each visitor waited, and for which instance.


def plot_visits(visits: Sequence[tuple[float, float, str]], change: float, end: float) -> None:
    """`visits`: when each came, how long it took, in seconds, and who answered."""
    import matplotlib.pyplot as plt  # noqa: PLC0415 - it takes long, and most cells need none

    _, axes = plt.subplots(figsize=(9, 2.8), layout="constrained")
    for number, name in enumerate(sorted({by for *_, by in visits})):
        points = [(at, seconds) for at, seconds, by in visits if by == name]
        came, waited = zip(*points, strict=True)
        axes.scatter(came, waited, s=22, color=f"C{number}", label=name)
    axes.axvline(change, c="gray", ls=":")
    axes.annotate(" new column", (change, 1), xycoords=("data", "axes fraction"), va="top", color="gray")
    axes.axvline(end, c="gray", ls="--")
    axes.annotate(
        "report ends ", (end, 1), xycoords=("data", "axes fraction"), va="top", ha="right", color="gray"
    )
    axes.set(
        xlabel="seconds since the report began",
        ylabel="seconds waited",
        ylim=(0, max([1.0, *(seconds for _, seconds, _ in visits)]) * 1.1),
    )
    axes.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False)
    plt.show()
