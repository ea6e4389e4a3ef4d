"""Lesson 17's scenario: shows stale reads and recovery conflicts on readers.

An auction house takes bids on the writer. Bidders and visitors query the readers, while a transaction stays open
there or a long report blocks a schema change.
"""

import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, nullcontext
from itertools import cycle
from threading import Event
from typing import Any, NamedTuple

import boto3  # type: ignore[import-untyped]
import psycopg

from aurora_lab.common.timeouts import wait_until
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.attempts import summarize_error
from aurora_lab.course.scenarios.attempts_plot import INSTANCE_STYLES
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.waiting import poll_while_pending
from aurora_lab.course.views import plot_style

LOTS = 5000
# The number of bidders in an evening, and how many of them bid before the readers fall far behind.
BIDDERS = 30
BIDDERS_WITHOUT_LAG = 25

# The number of lots that Ann and Bo bid on, and how many of the last lots have lagging readers.
ROUNDS = 10
LAGGING_ROUNDS = 2

STANDBY_DELAY_PARAMETER = "max_standby_streaming_delay"
STANDBY_DELAY_MS = "3000"
"""Shorter than Aurora's 14 seconds, which is too long to wait in a lesson (FACTS 7.53)."""
PARAMETER_SECONDS = 10.0
FEEDBACK_SECONDS = 15.0
FEEDBACK_INTERVAL_SECONDS = 1.2
# The report's duration, the time from its start to the schema change, and the time between visitors.
REPORT_SECONDS = 6.0
CHANGE_DELAY_SECONDS = 0.7
VISIT_INTERVAL_SECONDS = 0.15

# Each bidder bids a different price from PRICE up. The last bidders raise an earlier bid of OLD_PRICE. A lagging
# reader then returns an outdated row instead of none, so only comparing LSNs reveals the lag.
PRICE = 100
OLD_PRICE = 90

MAX_FRESH_READ_SHARE = 0.2
"""On an idle machine, at most this share of customers see their bid on a page that doesn't wait for replication."""
CUSTOMERS = 100
BUSY_MACHINE_MESSAGE = (
    "This machine is busy, so the readers often caught up before the next read, which hides the bug. "
    "Trying again, with more replica lag:"
)
DURABLE_LSN_SQL = "select durable_lsn from aurora_replica_status() where session_id = 'MASTER_SESSION_ID'"
AUCTION_SCHEMA_SQL = (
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
_screen_sessions: dict[str, list[Any]] = {}
"""The open sessions from `start_idle_transactions`, by cluster name. They outlive the scenario object."""
_screen_process_ids: dict[str, list[int]] = {}
"""Those of all such sessions so far, by program."""


class PageView(NamedTuple):
    """The page that a bidder saw after bidding."""

    bidder: str
    is_fresh: bool
    """Whether it showed their latest bid."""
    served_by: str
    """The instance that served the query, or "" if the page had no row."""
    seconds: float


class AuctionScenario(Scenario):
    """An auction house that reads from a cluster's readers."""

    def set_up(self) -> None:
        """Create the auction's tables, and give the last instance a custom parameter group."""
        if self.cluster.query("select to_regclass('visits')") == [(None,)]:
            for statement in AUCTION_SCHEMA_SQL:
                self.cluster.query(statement, *((LOTS,) if "%s" in statement else ()))
        last_instance = max(self.cluster.instances())
        if last_instance not in self._parameter_groups(last_instance):
            rds = boto3.client("rds", self.cluster.region)  # The cluster's own client would print each call.
            major = self.cluster.describe()["EngineVersion"].partition(".")[0]
            rds.create_db_parameter_group(
                DBParameterGroupName=last_instance,
                DBParameterGroupFamily=f"aurora-postgresql{major}",
                Description="for the reader with the reports",
            )
            setting = {
                "ParameterName": STANDBY_DELAY_PARAMETER,
                "ParameterValue": STANDBY_DELAY_MS,
                "ApplyMethod": "immediate",
            }
            rds.modify_db_parameter_group(DBParameterGroupName=last_instance, Parameters=[setting])
            rds.modify_db_instance(
                DBInstanceIdentifier=last_instance, DBParameterGroupName=last_instance, ApplyImmediately=True
            )
            self.cluster.wait_until_available()
            # A new group takes effect after a reboot.
            rds.reboot_db_instance(DBInstanceIdentifier=last_instance)
            print_line(f"{last_instance} has a parameter group of its own, with the same name.")
        self.cluster.wait_until_available()

    def count_fresh_visits(self, visit: Callable[[], bool]) -> None:
        """Call `visit()` for a hundred customers. It must return whether the customer saw their own bid."""

        def count_fresh_reads() -> int:
            fresh_reads = sum(visit() for _ in range(CUSTOMERS))
            print_line(f"{fresh_reads} of {CUSTOMERS} customers saw their own bid.")
            return fresh_reads

        if has_too_many_fresh_reads(count_fresh_reads(), CUSTOMERS):
            print_line(BUSY_MACHINE_MESSAGE)
            with self._connect_to_instance() as writer, self._block_reader_replay(writer):
                count_fresh_reads()

    def take_bids(self, page: Callable[[str, int], Any], name: str = "evening") -> None:
        """Take 30 bids, and call `page(bidder, position)` after each. Its last column must name the instance that
        served it.

        `position` is the writer's durable LSN after the bid. The last five bidders raise an earlier bid while both
        readers are far behind. `name` labels this run. The run named `before` demonstrates a stale-read bug, so it is
        repeated with lagging readers if the bug hardly showed.
        """
        fresh_reads = self._take_bids(page, name, BIDDERS_WITHOUT_LAG)
        if name == "before" and fresh_reads < BIDDERS and has_too_many_fresh_reads(fresh_reads, BIDDERS):
            print_line(BUSY_MACHINE_MESSAGE)
            self._take_bids(page, name, 0)

    def _take_bids(self, page: Callable[[str, int], Any], name: str, bidders_without_lag: int) -> int:
        """Return how many bidders saw their bid. The readers fall far behind after the first `bidders_without_lag`."""
        views: list[PageView] = []
        bidders = [f"{name} {time.time_ns()}-{number}" for number in range(BIDDERS)]
        insert_bid = "insert into bids (price, bidder, lot) values (%s, %s, 7)"
        raise_bid = "update bids set price = %s where bidder = %s"
        with ExitStack() as stack:
            writer = stack.enter_context(self._connect_to_instance())
            writer.execute("delete from pages where evening = %s", [name])  # first, since `page` may raise
            writer.cursor().executemany(
                insert_bid, [(OLD_PRICE, bidder) for bidder in bidders[BIDDERS_WITHOUT_LAG:]]
            )
            for number, bidder in enumerate(bidders):
                if number == bidders_without_lag:
                    stack.enter_context(self._block_reader_replay(writer))
                writer.execute(
                    insert_bid if number < BIDDERS_WITHOUT_LAG else raise_bid, [PRICE + number, bidder]
                )
                ((lsn,),) = writer.execute(DURABLE_LSN_SQL).fetchall()
                # As in production, somebody else writes next, so a reader never stays at exactly that LSN.
                if name != "before":
                    writer.execute(insert_bid, [OLD_PRICE, "another customer"])
                started_at = time.monotonic()
                row = first_row_values(page(bidder, lsn))
                views.append(
                    PageView(
                        bidder,
                        PRICE + number in row,
                        _serving_instance(row),
                        time.monotonic() - started_at,
                    )
                )
            insert = "insert into pages (evening, bidder, shown, by, seconds) values (%s, %s, %s, %s, %s)"
            writer.cursor().executemany(insert, [(name, *row) for row in views])
        fresh_by_instance = Counter(view.served_by for view in views if view.is_fresh)
        durations = sorted(view.seconds for view in views)
        answers = ", ".join(f"{instance} ({count})" for instance, count in fresh_by_instance.items())
        print_line(
            f"{fresh_by_instance.total()} of {BIDDERS} bidders saw their own bid. Served by: {answers or 'none'}.\n"
            f"The page took {durations[BIDDERS // 2]:.3f} s for most of them, and {durations[-1]:.3f} s for the "
            "slowest."
        )
        return fresh_by_instance.total()

    def run_rival_bids(self, bid: Callable[[int, str, int], Any], catalog: Callable[[], Any]) -> None:
        """On each of ten lots, Ann bids, and then Bo bids less and finally more. Then the catalog is read.

        The first run demonstrates a stale-read bug, so it is repeated with lagging readers if the bug hardly showed.
        """
        is_first_run = not self.cluster.query("select 1 from rounds")
        too_low = self._run_rival_bids(bid, catalog, LAGGING_ROUNDS)
        if is_first_run and too_low and has_too_many_fresh_reads(ROUNDS - too_low, ROUNDS):
            print_line(BUSY_MACHINE_MESSAGE)
            self._run_rival_bids(bid, catalog, ROUNDS)

    def _run_rival_bids(
        self, bid: Callable[[int, str, int], Any], catalog: Callable[[], Any], lagging_rounds: int
    ) -> int:
        """Return how many bids were accepted although they were too low."""
        ((last,),) = self._rows("select greatest(100, max(lot)) from bids")
        first = last + 1
        readers = list[str]()
        self.cluster.query("delete from rounds")  # first, since `bid` may raise
        with self._connect_to_instance() as writer:
            for lot in range(first, first + ROUNDS):
                # Block replay for one lot at a time, because the last instance ends the block after 3 seconds.
                is_lagging = lot >= first + ROUNDS - lagging_rounds
                with self._block_reader_replay(writer) if is_lagging else nullcontext():
                    for bidder, difference in (("Ann", 0), ("Bo", -10), ("Bo", 10)):
                        bid(lot, bidder, opening_price(lot) + difference)
                readers.append(_serving_instance(first_row_values(catalog())))
                self.cluster.query("insert into rounds (lot) values (%s)", lot)
        stored = self._rows("select lot, price from bids where lot >= %s", first)
        too_low: int = sum(price < opening_price(lot) for lot, price in stored)
        self.cluster.query("delete from pages where evening = 'catalog'")
        for instance in readers:
            self.cluster.query("insert into pages (evening, by) values ('catalog', %s)", instance)
        print_line(
            f"Accepted: {len(stored) - too_low} of {2 * ROUNDS} valid bids, and {too_low} of {ROUNDS} bids that were "
            "too low. "
            f"The catalog came from {', '.join(sorted(set(readers))) or 'nowhere'}."
        )
        return too_low

    def open_saleroom(self) -> None:
        """Start the saleroom's two programs."""
        self.start_idle_transactions()  # The lesson calls this method, because that name is the answer.

    def start_idle_transactions(self) -> None:
        """Start two programs that read the lots on the last instance, and leave their transactions open."""
        for session in _screen_sessions.pop(self.cluster.name, []):
            session.close()
        last_instance = max(self.cluster.instances())
        for program, level in (("guide", "read committed"), ("screen", "repeatable read")):
            session = self._connect_to_instance(last_instance, autocommit=False, application_name=program)
            session.execute(f"set transaction isolation level {level}".encode())
            session.execute("select sum(price) from lots")
            _screen_sessions.setdefault(self.cluster.name, []).append(session)
            _screen_process_ids.setdefault(program, []).append(session.info.backend_pid)
        # The reader sends hot standby feedback periodically.
        feedback_query = (
            "select count(*) from aurora_replica_status() where server_id = %s and feedback_xmin::text <> '0'"
        )
        reason = f"{last_instance} hasn't told the writer about the two programs yet."
        if poll_while_pending(
            lambda: "" if self.cluster.query(feedback_query, last_instance) == [(1,)] else reason,
            FEEDBACK_SECONDS,
        ):
            print_line(f"{reason} VACUUM won't take their transactions into account. Run this cell again.")

    def _new_process_ids(self) -> dict[int, int]:
        return {old: pids[-1] for pids in _screen_process_ids.values() for old in pids[:-1]}

    def update_and_vacuum(self) -> None:
        """Update every lot's price, run VACUUM on the writer, and print its message about dead rows."""
        notices: list[str] = []
        self.cluster.query("update lots set price = price + 1")
        ((xmax,),) = self._rows("select pg_snapshot_xmax(pg_current_snapshot())::text::bigint")
        # Each second, a reader reports the oldest transaction whose dead rows it still needs.
        feedback_query = (
            "select count(*) from aurora_replica_status() where feedback_xmin::text::bigint between 1 and %s"
        )
        seconds = FEEDBACK_INTERVAL_SECONDS if self._has_idle_reader_snapshot() else FEEDBACK_SECONDS
        wait_until(lambda: self.cluster.query(feedback_query, xmax - 1) == [(0,)], seconds, 0.1)
        # Use a separate session, because PostgreSQL counts an update's dead rows when its session ends.
        with self._connect_to_instance() as writer:
            writer.add_notice_handler(lambda notice: notices.append(notice.message_primary or ""))
            writer.execute("vacuum (verbose) lots")
        lines = [line for text in notices if ".lots" in text for line in text.splitlines() if "dead" in line]
        print_line(lines[0] if lines else "VACUUM reported nothing about dead rows.")

    def run_report_during_ddl(self, host: str | dict[str, Any]) -> None:
        """Run a report on the last instance, while a column is added and visitors connect to `host`."""
        if not isinstance(host, str):
            print_line(
                "That's not a host name. `create_db_cluster_endpoint` returns a dictionary, with the host name under "
                '"Endpoint".'
            )
            return
        self.cluster.wait_until_available()
        last_instance = max(self.cluster.instances())
        report_started = Event()
        report_ended = Event()
        self._wait_for_standby_delay(last_instance)
        visits: list[tuple[float, float, str]] = []
        started_at = time.monotonic()
        with ThreadPoolExecutor(64) as executor:
            report_future = executor.submit(self._run_report, last_instance, report_started, report_ended)
            report_started.wait()
            change_at = time.monotonic() - started_at + CHANGE_DELAY_SECONDS
            change_future = None
            while not report_ended.wait(VISIT_INTERVAL_SECONDS):
                now = time.monotonic() - started_at
                if change_future is None and now > change_at:
                    change_future = executor.submit(self._add_gift_column)
                executor.submit(self._record_visit, host, now, visits)
            error = report_future.result()
            seconds = time.monotonic() - started_at
        ((report,),) = self._rows(
            "insert into reports (ended, seconds) values (%s, %s) returning id", error or "finished", seconds
        )
        with self._connect_to_instance() as writer:
            insert = "insert into visits values (%s, %s, %s, %s, %s)"
            writer.cursor().executemany(insert, [(report, host, *visit) for visit in visits])
        plot_visits(visits, sorted(self.cluster.instances(), reverse=True), change_at, seconds)
        print_line(f"The report was canceled: {error}." if error else "The report finished.")

    def tear_down(self) -> None:
        """Close the idle sessions, and delete the cluster with its instances, endpoints and parameter group."""
        for session in _screen_sessions.pop(self.cluster.name, []):
            session.close()
        # `set_up` names its group after the instance. Any other group is the learner's.
        groups = [name for name in self.cluster.instances() if name in self._parameter_groups(name)]
        self.cluster.delete()
        for group in groups:
            self.cluster.rds.delete_db_parameter_group(DBParameterGroupName=group)

    def _wait_for_standby_delay(self, instance: str) -> None:
        """Wait until the instance has the delay from its parameter group, unless that change waits for a reboot."""
        group = self._parameter_groups(instance)[0]
        response = self.cluster.rds.describe_db_parameters(DBParameterGroupName=group, Source="user")
        delay = {item["ParameterName"]: item for item in response["Parameters"]}.get(STANDBY_DELAY_PARAMETER)
        if delay and delay["ApplyMethod"] == "immediate":
            query = "select 1 from pg_settings where name = %s and setting = %s"
            values = [STANDBY_DELAY_PARAMETER, delay["ParameterValue"]]
            with self._connect_to_instance(instance) as session:
                wait_until(lambda: session.execute(query, values).fetchall(), PARAMETER_SECONDS, 0.1)

    def _has_idle_reader_snapshot(self) -> bool:
        """Return whether an idle transaction on a reader holds a snapshot. If so, the feedback xmin won't advance."""
        query = (
            "select 1 from pg_stat_activity where state = 'idle in transaction' and backend_xmin is not null"
        )
        for name in self.cluster.instances().keys() - {self.cluster.writer()}:
            with self._connect_to_instance(name) as session:
                if session.execute(query).fetchall():
                    return True
        return False

    def _parameter_groups(self, instance: str) -> list[str]:
        return [
            item["DBParameterGroupName"] for item in self.cluster.instances()[instance]["DBParameterGroups"]
        ]

    def _connect_to_instance(self, name: str = "", **options: Any) -> Any:
        """Connect to an instance's own endpoint, by default the writer's."""
        return self._connect(self._instance_host(name), **options)

    @contextmanager
    def _block_reader_replay(self, writer: Any) -> Iterator[None]:
        """Make the readers lag while the block runs.

        An open transaction on each reader reads a table, which the writer then locks exclusively. The readers can't
        replay that lock, or any later WAL, until those transactions end.
        """
        with ExitStack() as stack:
            for name in self.cluster.instances().keys() - {self.cluster.writer()}:
                session = self._connect_to_instance(name, autocommit=False)
                # Close it without a commit, since Aurora may have terminated the session by then.
                stack.callback(session.close)
                session.execute("select * from archive")
            with writer.transaction():
                writer.execute("lock table archive in access exclusive mode")
            yield

    def _run_report(self, instance: str, started: Event, ended: Event) -> str:
        """Sum up the lots in one slow statement. Return the error that canceled it, or ""."""
        try:
            with self._connect_to_instance(instance) as session:
                started.set()
                session.execute("select sum(price), pg_sleep(%s) from lots", [REPORT_SECONDS])
        except psycopg.Error as error:
            return summarize_error(error)
        else:
            return ""
        finally:
            started.set()
            ended.set()

    def _add_gift_column(self) -> None:
        with self._connect_to_instance() as writer:
            writer.execute("alter table lots drop column if exists gift")
            writer.execute("alter table lots add column gift boolean")

    def _record_visit(self, host: str, at: float, visits: list[tuple[float, float, str]]) -> None:
        started_at = time.monotonic()
        try:
            with psycopg.connect(host=host, autocommit=True) as session:
                ((served_by, _),) = session.execute(
                    "select aurora_db_instance_identifier(), price from lots where id = 7"
                ).fetchall()
        except psycopg.Error as error:
            served_by = summarize_error(error)
        visits.append((at, time.monotonic() - started_at, served_by))


def opening_price(lot: int) -> int:
    """Return Ann's bid on a lot. It varies, so that only a comparison with the stored bids sorts out Bo's."""
    return PRICE + 30 * (lot % ROUNDS)


def has_too_many_fresh_reads(fresh_reads: int, customers: int) -> bool:
    """Return whether so many customers saw their bid that the stale-read bug hardly shows."""
    return fresh_reads > customers * MAX_FRESH_READ_SHARE


def first_row_values(rows: Any) -> list[Any]:
    """Return the first row's values from a cursor, a list of tuples or dictionaries, or a single row."""
    if not _is_collection(rows):
        return []
    values = list(rows.values() if isinstance(rows, Mapping) else rows)
    return first_row_values(values[0]) if values and _is_collection(values[0]) else values


def _is_collection(value: Any) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, str | bytes)


def _serving_instance(row: Sequence[Any]) -> str:
    return str(row[-1]) if row else ""


def plot_visits(
    visits: Sequence[tuple[float, float, str]], instances: Sequence[str], change_at: float, ended_at: float
) -> None:
    """Plot how long each visitor waited. A visit is (arrival, duration, serving instance or error), in seconds."""
    figure, axes = plot_style.subplots(height=3.4)
    # An instance keeps its style from plot to plot, whichever others had visitors.
    styles = dict(zip(instances, cycle(INSTANCE_STYLES)))
    for name in sorted({served_by for *_, served_by in visits}):
        marker, color = styles.get(name, ("x", plot_style.BAD))
        points = [(at, seconds) for at, seconds, served_by in visits if served_by == name]
        axes.scatter(*zip(*points, strict=True), s=28, color=color, marker=marker, label=name, clip_on=False)
    arrival, longest, _ = max(visits, key=lambda visit: visit[1], default=(0.0, 0.0, ""))
    axes.set(
        title="How long each visitor waited, by instance",
        xlabel="seconds since the report started",
        ylabel="seconds waited",
        xlim=(0, ended_at * 1.03),
        ylim=(0, 1.45 * max(1.0, longest)),
    )
    plot_style.mark_span(axes, change_at, ended_at, "from the schema change to the end of the report")
    if visits:
        plot_style.annotate(axes, f"longest wait: {longest:.2f} s", arrival, longest, (24, 10))
    plot_style.show(figure)
