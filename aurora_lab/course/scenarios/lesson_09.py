"""Lesson 09's scenario: count the I/Os of SQL statements, read the cluster's bill, and price plans."""

from collections.abc import Iterable, Mapping
from fractions import Fraction
from math import isfinite
from pathlib import Path
from random import Random
from typing import NamedTuple

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.waiting import poll_while_pending
from aurora_lab.course.views import plot_style
from aurora_lab.course.views.cluster_bill import compute_cluster_bill
from aurora_lab.course.views.storage_type_bills import StorageTypeBills
from aurora_lab.models.billed_io import billed_write_ios
from aurora_lab.models.money import format_money
from aurora_lab.models.plan_bills import bill_plan
from aurora_lab.models.plan_table import PlanError
from aurora_lab.models.price_book import PriceBookError, price_book

MONTH_HOURS = 730
PAGE_IMAGE_BYTES = 7600
"""What the image of a 90% full page adds to the WAL. PostgreSQL counts the images, but not their bytes."""
IO_LINES = ("page reads", "log writes")
"""The bill's lines that are counted in millions."""
# Stall timeouts for the reader to release deleted rows, and for CloudWatch to report the first I/Os.
VACUUM_SECONDS = 20.0
METRIC_SECONDS = 150.0

NO_CLUSTER_MESSAGE = "The plan has no [cluster] section. Put its settings below that line."
FLUSH_STATISTICS_SQL = "select pg_stat_force_next_flush()"
IO_COUNTERS_SQL = """select blks_read, pg_snapshot_xmax(pg_current_snapshot())::text::bigint, wal_bytes::bigint, wal_fpi
  from pg_stat_database, pg_stat_wal where datname = current_database()"""
DEAD_ROWS_SQL = "select n_dead_tup from pg_stat_user_tables where relname = 'parcel'"
# Autovacuum is off, so that only the learner's statements are counted.
CREATE_PARCELS_SQL = (
    "drop table if exists parcel, manifest",
    """create table parcel (id integer primary key, address text, delivered boolean, note text)
      with (autovacuum_enabled = off)""",
    """insert into parcel select n, 'Lane ' || n * 7919 % 40000, n % 10 > 0, repeat(md5(n::text), 12)
      from generate_series(1, 50000) n""",
    "vacuum (freeze, analyze) parcel",
)
TRACKED_PARCELS = 6000
EVENTS_PER_PARCEL = 10
CREATE_TRACKING_SQL = """drop table if exists event, visit;
  create table event (parcel integer, details text) with (autovacuum_enabled = off);
  create table visit (parcel integer) with (autovacuum_enabled = off)"""
# A sequential scan would bypass most of the cache.
WARM_CACHE_SQL = "set local enable_seqscan = off; select count(details) from event where parcel > 5700"
UPDATE_MANIFEST_SQL = (
    "create table if not exists manifest (id integer primary key, checksum text)",
    """insert into manifest select id, md5(address || note) from parcel where not delivered and id > 50000
      on conflict do nothing""",
)
PLAN = """
[cluster]
instances = [ { class = "db.r6g.large", count = 2 } ]  # writer and readers
# serverless = [ { count = 2, acu = 1.5 } ]  # acu: each one's average over 24 hours
storage_gb = 800
requests = [  # a row for each kind of request and rate, with the I/Os of one request
  { per_second = 300, hours_per_day = 8, page_reads = 5, log_writes = 1 },
  { per_second = 30, hours_per_day = 16, page_reads = 5, log_writes = 1 },
]
backup_retention_days = 30
changed_gb_per_day = 40
snapshots = [ { gb = 800, count = 60 } ]  # only those older than the retention period
"""
"""The plan of the tracking page. In the notebook, it would give away the exercise just above it."""


class IoCount(NamedTuple):
    """The billed I/Os of some statements."""

    reads: int
    """Pages that weren't in the cache."""
    writes: int
    """Log writes of up to 4 KB each."""


class CostScenario(Scenario):
    """Measures what a parcel service's cluster is billed for."""

    def execute(self, *statements: str | Iterable[str]) -> IoCount:
        """Run statements, or lists of them, on one new connection to the writer. Return their I/Os.

        Outside `begin` and `commit`, each statement is its own transaction. The counts come from PostgreSQL's
        statistics.
        """
        with self._connect() as session:
            session.execute(FLUSH_STATISTICS_SQL)
            (before,) = session.execute(IO_COUNTERS_SQL)
            for item in statements:
                for statement in [item] if isinstance(item, str) else item:
                    session.execute(statement.encode())
            session.execute(FLUSH_STATISTICS_SQL)
            (after,) = session.execute(IO_COUNTERS_SQL)
        reads, commits, wal_bytes, images = (new - old for new, old in zip(after, before, strict=True))
        # After a checkpoint, as in an undo, PostgreSQL logs each page that it changes in full. Aurora writes no pages
        # (FACTS 2.32). The images also cause extra WAL writes, so count commits instead of those.
        return IoCount(reads, billed_write_ios(commits, max(wal_bytes - images * PAGE_IMAGE_BYTES, commits)))

    def create_parcel_table(self) -> None:
        """Create the table `parcel` with 50,000 rows, of which one in ten is undelivered. Replace an existing one."""
        self.execute(CREATE_PARCELS_SQL)

    def create_tracking_tables(self) -> None:
        """Create `event`, with ten rows for each of 6,000 parcels, and an empty `visit`. Replace existing ones."""
        # In random order, so that the events of one parcel are on different pages, as if they had come over days.
        parcels = list(range(1, TRACKED_PARCELS + 1)) * EVENTS_PER_PARCEL
        Random(0).shuffle(parcels)
        with self._connect() as session, session.transaction():
            session.execute(CREATE_TRACKING_SQL)
            # Reading a row that isn't frozen may set its hint bits, which writes the whole page to the WAL. The meter
            # would count that as the request's log writes.
            with session.cursor().copy("copy event from stdin (freeze)") as copy:
                copy.write("".join(f"{parcel}\t{'x' * 384}\n" for parcel in parcels))
            session.execute("create index on event (parcel)")
            session.execute("analyze event")
            session.execute(WARM_CACHE_SQL)

    def record_new_parcels(self) -> None:
        """List the undelivered parcels that were added after the initial load in the table `manifest`, for a check."""
        self.execute(UPDATE_MANIFEST_SQL)

    def vacuum_parcels(self) -> None:
        """Run `vacuum parcel` until no deleted rows are left. VACUUM keeps them while a reader may need them."""

        def pending_reason() -> str:
            self.execute("vacuum parcel")
            return "" if self.cluster.query(DEAD_ROWS_SQL) == [(0,)] else "VACUUM has left some deleted rows."

        if reason := poll_while_pending(pending_reason, VACUUM_SECONDS):
            print_line(reason)

    def billed_hours(self, instance_class: str) -> float:
        """Return the hours that have been billed so far for an instance class."""
        return self._billed_quantities().get(instance_class, 0.0)

    def usage(self) -> dict[str, float]:
        """Return the quantities on the bill so far: instance hours, GB-months and I/Os. Wait for CloudWatch first."""
        used: dict[str, float] = {}

        def pending_reason() -> str:
            used.update(self._billed_quantities())
            return "" if used.keys() >= set(IO_LINES) else "CloudWatch has no I/Os yet."

        print_line("Waiting for CloudWatch. This can take a minute.")
        if reason := poll_while_pending(pending_reason, METRIC_SECONDS):
            print_line(f"{reason} To keep waiting, run this cell again.")
        used.setdefault("db.r6g.xlarge", 0.0)
        return used | {name: round(1_000_000 * used.get(name, 0)) for name in IO_LINES}

    def _billed_quantities(self) -> dict[str, float]:
        quantities: dict[str, float] = {}
        for line in compute_cluster_bill(Home(default_home()), self.cluster.name, price_book()).bill.lines:
            quantities[line.what] = quantities.get(line.what, 0.0) + float(line.quantity)
        return quantities


def price_plan(plan: str) -> float:
    """Print the monthly bill of a plan in TOML, and return its total in dollars. Like `aurora-lab bill --config`."""
    priced = bill_plan(plan, price_book(), "the plan")
    if priced.plan.cluster is None:
        raise PlanError(NO_CLUSTER_MESSAGE)
    result = priced.bills[0]
    for line in result.lines:
        print_line(f"{float(line.cost):10,.2f}  {line.section}: {line.what}")
    period = "a month" if result.hours == MONTH_HOURS else f"in {float(result.hours):g} hours"
    print_line(f"{float(result.total):10,.2f}  dollars {period}\n")
    for note in filter(None, (*priced.notes, result.not_included_note)):
        print_line(f"note: {note}")
    return float(result.total)


def compare_storage_types(plan: str) -> StorageTypeBills | Card:
    """Price a plan in TOML on Standard and on I/O-Optimized. For an invalid plan, return a card with the error."""
    try:
        priced = bill_plan(plan, price_book())
        if priced.plan.cluster is None:
            raise PlanError(NO_CLUSTER_MESSAGE)
        if priced.comparison is None:
            return Card(Status.INFO, " ".join(priced.notes))
        unit_notes = (line.price.note for line in priced.bills[0].lines if line.price.is_own)
        return StorageTypeBills(priced.comparison, (*priced.notes, *unit_notes))
    except (PlanError, PriceBookError) as error:
        return Card(Status.INFO, str(error))


def save_plan(plan: str, file: str) -> None:
    """Write a plan to a new file. Leave an existing file as it is, since it may have the learner's own numbers."""
    try:
        with Path(file).open("x", encoding="utf-8") as stream:
            stream.write(plan.lstrip())
    except FileExistsError:
        print_line(f"{file} already exists, so it was left as it is.")
    else:
        print_line(f"Saved {file}.")


def print_dollars(amounts: Mapping[str, object], title: str = "") -> None:
    """Print amounts in one line, rounded to cents. Anything that isn't a number yet is printed as it is."""

    def format_amount(amount: object) -> str:
        if isinstance(amount, int | float) and isfinite(amount):
            return format_money(Fraction(amount))
        return "..." if amount is ... else str(amount)

    parts = [f"{name}: {format_amount(amount)}" for name, amount in amounts.items()]
    print_line(" | ".join([title, *parts] if title else parts))


def plot_break_even(hourly: float, hourly_optimized: float, gb: float, answer: object) -> None:
    """Plot a cluster's monthly cost on both storage types over its I/Os. `answer` is the learner's break-even point."""
    storage, optimized_storage, million_ios = (
        float(price_book().get(item).price)
        for item in ("storage.standard", "storage.io-optimized", "io.standard")
    )
    standard = hourly * MONTH_HOURS + gb * storage
    optimized = hourly_optimized * MONTH_HOURS + gb * optimized_storage
    billions = (optimized - standard) / (1000 * million_ios)
    figure, axes = plot_style.subplots()
    # No colors: in a bill's pictures, they stand for its sections.
    axes.plot([0, 2 * billions], [standard, 2 * optimized - standard], "k-", label="Standard")
    axes.plot([0, 2 * billions], [optimized, optimized], "k--", label="I/O-Optimized")
    if isinstance(answer, int | float):
        axes.axvline(answer / 1e9, color=plot_style.NEUTRAL, linestyle=":", label="your formula")
    axes.set(
        title="Monthly cost by storage type",
        xlabel="I/Os per month (billions)",
        ylabel="cost per month (dollars)",
        xlim=(0, 2 * billions),
    )
    label = f"break-even point: I/O is {1 - standard / optimized:.0%} of the bill"
    plot_style.annotate(axes, label, billions, optimized, offset=(-30, 26))
    plot_style.show(figure)
