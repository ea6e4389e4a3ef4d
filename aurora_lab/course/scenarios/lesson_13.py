"""Lesson 13's scenario: rental bikes send reports during outages, a mistaken delete, and a billing measurement.

Each run of the workload (a ride) gets a row in the table `ride`, and its own range of report numbers. The reports of
earlier rides move to the table `past`, so that their checks still pass.
"""

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from itertools import cycle, pairwise
from threading import Event, Thread

from aurora_lab.common.timeouts import wait_until
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.attempts import summarize_error
from aurora_lab.course.scenarios.attempts_plot import INSTANCE_STYLES
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.trials import CallTimeoutError, ConnectionCutScenario, interrupt_thread
from aurora_lab.course.scenarios.waiting import poll_while_pending
from aurora_lab.course.views import plot_style

SendReport = Callable[[int], object]

NUMBERS_PER_RIDE = 100_000
REPORT_INTERVAL_SECONDS = 0.02
# In every ten reports, the one at this offset is sent twice.
DUPLICATE_PERIOD = 10
DUPLICATE_OFFSET = 3

RECOVERY_SECONDS = 10.0
"""Stall timeout for a failover, and for a client that pauses between attempts to reach the new writer."""
LAST_REPORT_SECONDS = 2.0
"""How long the last report of a ride may take."""
MIN_REPORTS_BEFORE_MISTAKE = 16
"""Two of each of the eight bikes, so that the `delete` spares some, however slow the machine is."""
TABLES_SQL = (
    """create table if not exists report (
      number integer primary key, {vehicle} integer, at timestamptz default clock_timestamp(),
      taken_by text default aurora_db_instance_identifier(),
      sensors text storage external default repeat(md5(random()::text), 288))""",
    "create table if not exists past (number integer, {vehicle} integer, at timestamptz, taken_by text)",
    f"""create table if not exists ride (
      first integer generated always as identity (increment {NUMBERS_PER_RIDE}),
      at timestamptz default clock_timestamp())""",
    """create table if not exists diary (
      at timestamptz default clock_timestamp(), did text, last_report integer, checksum bigint)""",
)
MISTAKEN_DELETE_SQL = "delete from report where {vehicle} < 5"
RECORD_MISTAKE_SQL = """insert into diary (did, last_report, checksum)
  select %s, max(number), sum(hashtext(sensors)) filter (where {vehicle} < 5) from report returning last_report"""
REPORTS_SQL = """select extract(epoch from at)::float8, number, taken_by from report
  where number >= (select max(first) from ride) order by 1"""
TRIAL_COUNT_SQL = "select count(*) from report where number = -%s"


class BikeRentalScenario(Scenario):
    """Rental bikes that send numbered reports through the learner's function."""

    def set_up(self) -> None:
        """Create the table `report`, and the tables that the checks read."""
        for statement in TABLES_SQL:
            self.cluster.query(statement.format(vehicle=self._vehicle))

    def run_outage_test(self, report: SendReport) -> None:
        """Send reports while the writer's AZ fails and recovers, and then the new writer crashes. Plot the result.

        Afterward, send single reports while their connections are cut at random times.
        """
        cluster = self.cluster
        cluster.wait_until_available()
        with self._sending_reports(report) as errors:
            time.sleep(1)
            zone = cluster.instances()[cluster.writer()]["AvailabilityZone"]
            print_line(f"The writer's AZ, {zone}, fails.")
            self._fail_writer("az", zone)
            cluster.inject_fault("az", zone, "undo")
            cluster.wait_until_available()
            poll_while_pending(self._pending_report_reason, RECOVERY_SECONDS)
            print_line(f"The AZ has recovered. Now the new writer, {cluster.writer()}, crashes.")
            self._fail_writer("instance", cluster.writer())
            poll_while_pending(self._pending_report_reason, RECOVERY_SECONDS)
        cluster.query("create table if not exists failed_call (number integer)")
        cluster.query("insert into failed_call select unnest(%s::int[])", [number for number, _ in errors])
        self.plot_reports()
        print_line(f"Calls that raised an error: {len(errors)}")
        for number, message in errors[:3]:
            print_line(f"  report {number % NUMBERS_PER_RIDE}: {message}")
        ConnectionCutScenario(cluster).run_trials(lambda number: report(-number), TRIAL_COUNT_SQL)

    def delete_by_mistake(self, report: SendReport) -> None:
        """Send reports, run a wrong `delete`, and send 40 more. The table `diary` records the time of the `delete`."""
        with self._sending_reports(report):
            time.sleep(1.5)
            poll_while_pending(self._too_few_reports_reason, RECOVERY_SECONDS)
        time.sleep(1.2)  # so that a restore to one second before the `delete` has every report
        delete = MISTAKEN_DELETE_SQL.format(vehicle=self._vehicle)
        ((last,),) = self._rows(RECORD_MISTAKE_SQL.format(vehicle=self._vehicle), delete)
        self.cluster.query(delete)
        print_line(f"Someone ran: {delete}")
        for number in range(last + 1, last + 41):
            report(number)

    def measure_writes(self, report: SendReport) -> tuple[float, int]:
        """Send reports for 5 seconds. Return the log writes from `VolumeWriteIOPs`, and the number of reports."""
        print_line("Waiting for CloudWatch. This takes about a minute.")
        since = datetime.now(UTC)
        earlier = self.cluster.wait_for_metric("VolumeWriteIOPs", since)
        with self._sending_reports(report):
            time.sleep(5)
        print_line("The reports are sent. Waiting for the next value ...")
        writes = sum(self.cluster.wait_for_metric("VolumeWriteIOPs", since)[len(earlier) :])
        ((reports,),) = self._rows("select count(*) from report")
        return writes, reports

    def plot_reports(self) -> None:
        """Plot the stored reports of the latest ride over time, and mark the failovers and the missing reports."""
        rows = self._rows(REPORTS_SQL)
        if not rows:
            print_line("No report was stored.")
            return
        points = [(at - rows[0][0], number % NUMBERS_PER_RIDE, writer) for at, number, writer in rows]
        figure, axes = plot_style.subplots()
        for name, (marker, color) in zip(sorted({writer for _, _, writer in points}), cycle(INSTANCE_STYLES)):
            seconds, numbers = zip(*((at, number) for at, number, by in points if by == name), strict=True)
            axes.scatter(seconds, numbers, s=16, marker=marker, color=color, label=f"stored by {name}")
        for (start, before, old_writer), (end, after, new_writer) in pairwise(points):
            if old_writer != new_writer:
                plot_style.mark_span(axes, start, end, f"failover: {end - start:.1f} s")
            # Reports are sent in order, so the missing ones were sent between their stored neighbors.
            if missing := range(before + 1, after):
                sent_at = [start + (end - start) * (number - before) / (after - before) for number in missing]
                axes.scatter(sent_at, missing, s=16, marker="x", color=plot_style.BAD, label="missing")
        stored = {number for _, number, _ in points}
        axes.set(
            title=f"Stored reports: {len(stored)}, missing: {max(stored) - len(stored)}",
            xlabel="time (seconds)",
            ylabel="report number",
            ylim=(0, 1.2 * max(stored)),
        )
        plot_style.show(figure)

    @property
    def _vehicle(self) -> str:
        """The column for a bike's number. In a learner's variant, the cluster `boats` has the column `boat`."""
        plural = re.fullmatch(r"([a-z]+)s", self.cluster.name)
        return plural[1] if plural else "bike"

    @contextmanager
    def _sending_reports(self, report: SendReport) -> Iterator[list[tuple[int, str]]]:
        """Empty the table `report`, and send reports in the background. Yield the failed ones, with their errors."""
        self.cluster.query(f"insert into past select number, {self._vehicle}, at, taken_by from report")
        self.cluster.query("truncate report")
        ((first,),) = self._rows("insert into ride default values returning first")
        stop = Event()
        errors = list[tuple[int, str]]()
        sender = Thread(target=_send_reports, args=(report, first, stop, errors), daemon=True)
        sender.start()
        try:
            yield errors
        finally:
            stop.set()
            # A learner's function may retry forever, and would then store its report in the next ride.
            wait_until(lambda: not sender.is_alive(), LAST_REPORT_SECONDS, REPORT_INTERVAL_SECONDS)
            interrupt_thread(sender)

    def _fail_writer(self, kind: str, name: str) -> None:
        """Inject a fault that stops the writer, and wait until another instance has taken over."""
        writer = self.cluster.writer()
        self.cluster.inject_fault(kind, name)
        poll_while_pending(
            lambda: "No failover yet." if self.cluster.writer() == writer else "", RECOVERY_SECONDS
        )
        time.sleep(0.5)

    def _too_few_reports_reason(self) -> str:
        ((count,),) = self._rows("select count(*) from report")
        return "" if count >= MIN_REPORTS_BEFORE_MISTAKE else f"Only {count} reports have arrived."

    def _pending_report_reason(self) -> str:
        latest = self._rows("select taken_by from report order by at desc limit 1")
        return "" if latest == [(self.cluster.writer(),)] else "The new writer has no report yet."


def _send_reports(report: SendReport, number: int, stop: Event, errors: list[tuple[int, str]]) -> None:
    with suppress(CallTimeoutError):
        while not stop.wait(REPORT_INTERVAL_SECONDS) and number % NUMBERS_PER_RIDE:
            for _ in range(2 if number % DUPLICATE_PERIOD == DUPLICATE_OFFSET else 1):
                try:
                    report(number)
                except Exception as error:
                    errors.append((number, summarize_error(error)))
            number += 1
