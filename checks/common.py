"""Helpers that the checks of several lessons share.

They inspect the region, format values for cards, and read the learner's variables.

The `read_*` and `parse_*` functions accept a value as a person types it, or as psql, a driver or the AWS CLI prints
it. They never guess: for an ambiguous value, they raise a `Mistake` that shows the value and the expected form.
"""

import ast
import json
import math
import re
import textwrap
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

from aurora_lab.common.lab_events import ZoneEvent, parse_fault_event
from aurora_lab.common.wording import join_names
from aurora_lab.course.exercises import Evidence, Exercise, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import Document, RegionView, SqlError
lazy from aurora_lab.models.plan_bills import PlanBills, bill_plan
lazy from aurora_lab.models.plan_table import PlanError
lazy from aurora_lab.models.price_book import PriceBookError, price_book
lazy from aurora_lab.models.usage import ClusterUsage

DRILL_DATABASE = "drill"
"""The database of the latest `%%drill`."""
DUPLICATE_ORDER = re.compile(r"^(\S+ \S+) UTC:.*Key \(number\)=\((\d+)\) already exists", re.MULTILINE)
"""Matches the server log's entry for an order that was sent again, and captures its time and number."""
PROGRAM_FRAME = re.compile(r'^ *File ".*/program\.py", line (\d+)', re.MULTILINE)
"""Matches a frame of the drill's program in a traceback."""
STALE_DNS_CAUSE = (
    "After a failover, a cached DNS answer can send a connection to the old writer, now a reader."
)
IN_FLIGHT_WINDOW = timedelta(seconds=0.5)
"""Missing numbers are ignored for this long before the last write.

A concurrent program may have been stopped while some of its writes were still in flight.
"""

NUMBER_PATTERN = re.compile(r"[-+]?(\d{1,3}(,\d{3})+|[\d_]+|(?=\.\d))(\.\d*)?(e[-+]?\d+)?", re.IGNORECASE)
SECONDS_UNIT = "s|secs?|seconds?"
MINUTES_UNIT = "mins?|minutes?"
MAX_VALUE_CHARS = 100
"""A card truncates a variable's value to this length."""
SQL_QUOTES_ADVICE = (
    "After `-c`, put the statement in double quotes, and text inside it in single quotes. If the statement is in "
    "single quotes too, the shell removes the inner ones before psql sees them."
)


def zone_events(events: Iterable[Document]) -> list[ZoneEvent]:
    return [event for event in map(parse_fault_event, events) if isinstance(event, ZoneEvent)]


def zone_outages(events: Iterable[Document]) -> list[tuple[datetime, str]]:
    """Return the start time and the AZ of each outage among RDS events."""
    return [(event.at, event.zone) for event in zone_events(events) if event.is_down]


def zone_recovery_times(events: Iterable[Document], zone: str, since: datetime) -> list[datetime]:
    """Return when an AZ came back, from `since` on."""
    recoveries = [event for event in zone_events(events) if event.zone == zone and not event.is_down]
    return [event.at for event in recoveries if event.at >= since]


class StoppedWriting(Mistake):
    """The drill's program wrote, but not after a failover."""

    def __init__(self, table: str, *, had_failover: bool) -> None:
        incident = "failover" if had_failover else "first incident"
        super().__init__(
            "stopped",
            f"The program wrote to `{table}`, but not after the {incident}.",
            "The program keeps writing.",
        )
        self.had_failover = had_failover


def require_cluster(region: RegionView, name: str, explanation: str = "") -> Document:
    """Return the cluster. Raise Mistake `no-cluster` or `renamed` if none has this name."""
    cluster = region.cluster(name)
    if cluster is not None:
        return cluster
    if new_name := region.find_renamed_cluster(name):
        raise Mistake(
            "renamed",
            f"The cluster `{name}` is called `{new_name}` now.",
            f"A cluster named `{name}`.",
            "Don't create another one. To work on this exercise, rename the cluster back: "
            f'`rds.modify_db_cluster(DBClusterIdentifier="{new_name}", NewDBClusterIdentifier="{name}", '
            "ApplyImmediately=True)`.",
        )
    raise Mistake(
        "no-cluster",
        f"There is no DB cluster `{name}` in the region.",
        f"The cluster `{name}`.",
        explanation or "A cell above creates it. Run that cell, and read the last line it prints.",
    )


def require_existing[T](value: T | None, what: str) -> T:
    """Return what a method of `region` returned. Raise Mistake `missing` if that is None."""
    if value is None:
        raise Mistake(
            "missing",
            f"There is no {what}.",
            f"The {what}.",
            "If you have deleted or renamed it, run the cells that created it again.",
        )
    return value


def require_logs(region: RegionView, instance: str, count: int = 2) -> list[str]:
    """Return the tails of an instance's newest server logs. Raise Mistake if there is no such instance."""
    return require_existing(region.logs(instance, count), f"instance `{instance}`")


def require_available(cluster: Document) -> Document:
    """Return the cluster unchanged. Raise Mistake `not-available` unless its status is "available"."""
    if cluster["Status"] != "available":
        raise Mistake(
            "not-available",
            f"`{cluster['DBClusterIdentifier']}` is {cluster['Status']}.",
            "The cluster is available.",
            "Wait until `lab.map()` shows it as available, then check again.",
        )
    return cluster


def require_writer(cluster: Document) -> str:
    """Return the identifier of the cluster's writer. Raise Mistake `not-available` or `no-instance`."""
    # Report a cluster without instances as `no-instance`, even while it is still being restored.
    members = cluster["DBClusterMembers"] and require_available(cluster)["DBClusterMembers"]
    for member in members:
        if member["IsClusterWriter"]:
            return str(member["DBInstanceIdentifier"])
    raise Mistake(
        "no-instance",
        f"`{cluster['DBClusterIdentifier']}` has no DB instance, so it can't run queries.",
        "A writer instance.",
        "A cell above creates one. Run that cell, and read the last line it prints.",
    )


def require_available_writer(region: RegionView, cluster: Document) -> str:
    """Return the writer's identifier if that instance is available. Raise Mistake `not-available` or `no-instance`."""
    writer = require_writer(cluster)
    instance = region.instance(writer)
    status = instance["DBInstanceStatus"] if instance else "gone"
    if status != "available":
        raise Mistake(
            "not-available",
            f"The writer, `{writer}`, is {status}.",
            "The writer is available.",
            "Is an AZ still down? `lab.map()` shows it, and `lab.fault` brings it back. If no AZ is down, "
            "wait a moment, then check again.",
        )
    return writer


def query_instance(
    region: RegionView, instance: str, database: str, query: str, *parameters: Any
) -> list[tuple[Any, ...]]:
    """Run a query on an instance and return its rows. Raise Mistake `no-table` if the table or database is missing."""
    try:
        return region.sql(instance, query, *parameters, database=database)
    except SqlError as error:
        if error.sqlstate not in ("42P01", "3D000"):
            raise
        raise Mistake(
            "no-table",
            f"`{instance}` returned an error: {error}.",
            "The lesson's tables.",
            "Run the cells above that create them.",
        ) from error


def count_connections(region: RegionView, host: str, since: datetime | None = None) -> Counter[str]:
    """Count the connections to `host` by the instance that the router forwarded them to."""
    return Counter(
        connection.instance
        for connection in region.connections(host)
        if since is None or connection.at >= since
    )


def format_names(names: Iterable[str]) -> str:
    """Return the sorted names as in "a, b and c", or "none"."""
    return join_names(sorted(names)) or "none"


def format_counts(counts: Counter[str]) -> str:
    """Return the counts as in "2 × a, 1 × b", or "nothing"."""
    return ", ".join(f"{count} × {name}" for name, count in sorted(counts.items())) or "nothing"


def from_epoch(seconds: Any) -> datetime:
    """In UTC, so that a query with this time is the same on every machine, and matches its recording."""
    return datetime.fromtimestamp(float(seconds), UTC)


def last_deleted_at(region: RegionView, *instances: str) -> datetime | None:
    """Return the time of the latest deletion event of these instances, or None if there is none."""
    deletion_times = [
        event["Date"]
        for name in instances
        for event in region.events(name, "db-instance")
        if event["Message"] == "DB instance deleted."
    ]
    return max(deletion_times, default=None)


def was_cluster_deleted(region: RegionView, name: str) -> bool:
    """Return whether the event log records the deletion of a cluster with this name."""
    return any(event["Message"].startswith("DB cluster deleted") for event in region.events(name))


def find_deletion_failover(region: RegionView, cluster: str, instances: Iterable[str]) -> str | None:
    """Return the reader that was promoted while a cluster's instances were being deleted, or None.

    Events don't give a failover's cause. But after any other failover, the old writer restarts as a reader.
    """
    prefix = "Completed failover to DB instance: "
    events = [
        event
        for event in region.events(cluster)
        if event["Message"].startswith((prefix, "DB cluster created"))
    ]
    if not events or not events[-1]["Message"].startswith(prefix):
        return None
    has_restarted = any(
        event["Message"] == "DB instance restarted." and event["Date"] >= events[-1]["Date"]
        for name in instances
        for event in region.events(name, "db-instance")
    )
    return None if has_restarted else str(events[-1]["Message"]).removeprefix(prefix).rstrip(".")


def describe_deletion_failover(promoted: str | None) -> str:
    """Return what to append to a passed card about the result of `find_deletion_failover`."""
    if promoted is None:
        return ""
    return f" Just before, the cluster failed over to {promoted}. Deleting the writer last avoids a failover."


def verify_trials(run_query: Callable[[str], list[tuple[Any, ...]]], count_query: str) -> str:
    """Verify that each trial with a randomly broken connection stored exactly one row.

    Return a summary for the card, or "" if no trials ran. `count_query` is a subquery that counts the rows stored by
    one trial, which it refers to by the alias `t`. Raise Mistake `not-each-time` if a trial failed.
    """
    trials = run_query(
        f"select seed, ended is not null, ({count_query}) from trials t "
        "where run = (select max(run) from trials) order by number"
    )
    passed = sum(ended and row_count == 1 for seed, ended, row_count in trials if seed)
    attempted = sum(bool(row[0]) for row in trials)
    for seed, ended, row_count in trials:
        if not ended or row_count != 1:
            raise Mistake(
                "not-each-time",
                f"Connections broke at random moments, and {passed} of {attempted} trials passed. "
                f"Trial {seed} {f'left {row_count} rows' if ended else 'raised an error, or never ended'}: "
                f"see `lab.replay({seed})`.",
                "Exactly one row per trial, no matter when the connection breaks.",
                (
                    "After an error, the client can't tell whether the row was stored. Retry until it succeeds, "
                    "and make the insert idempotent."
                ),
            )
    return (
        f"Your code passed {passed} of {passed} trials in which a connection broke at a random moment."
        if passed
        else ""
    )


def verify_drill(region: RegionView, first_line: str, table: str, first_number: int | None = None) -> Passed:
    """Verify that the program of the latest `%%drill` stored each number in `table` exactly once.

    The numbers start at `first_number`, or else at the lowest one that was stored.
    Raise Mistake `no-drill`, `never-wrote`, `no-numbers`, `stopped`, `missing`, `twice` or `not-each-time`.
    """
    _, cluster_name, *_ = first_line.split()
    writes = _read_drill_writes(region, first_line, table)
    (first_at, *_) = writes[0]
    (last_at, *_) = writes[-1]
    failover_times = [
        event["Date"]
        for event in region.events(cluster_name)
        if event["Message"].startswith("Completed failover") and event["Date"] > first_at
    ]
    writes_after_failover = sum(at > failover_times[0] for at, _, _ in writes) if failover_times else 0
    if not writes_after_failover:
        raise StoppedWriting(table, had_failover=bool(failover_times))
    row_counts: Counter[int] = Counter()
    for _, operation, number in writes:
        row_counts[number] += {"INSERT": 1, "DELETE": -1}.get(operation, 0)
    if first_number and min(row_counts) > first_number:
        # Without event triggers, as on macOS, the recording begins a moment after the table is created.
        writer = require_available_writer(region, require_cluster(region, cluster_name))
        query = f"select number from {table} where number < %s"
        row_counts.update(
            row[0] for row in region.sql(writer, query, min(row_counts), database=DRILL_DATABASE)
        )
    last_required = max((number for at, _, number in writes if at < last_at - IN_FLIGHT_WINDOW), default=0)
    missing = [
        number for number in range(first_number or min(row_counts), last_required) if row_counts[number] < 1
    ]
    twice = [number for number, count in row_counts.items() if count > 1]
    seen = f"The program wrote to `{table}` {len(writes)} times, {writes_after_failover} of them after the failover."
    if missing:
        raise Mistake(
            "missing", f"{seen} {_describe_numbers(missing, 'missing')}", "Each number exactly once."
        )
    if twice:
        raise Mistake(
            "twice", f"{seen} {_describe_numbers(twice, 'duplicated')}", "Each number exactly once."
        )
    if failed_seed := _find_failed_seed(region, cluster_name):
        raise Mistake(
            "not-each-time",
            f"{seen} Then connections broke at random moments, and the program failed with seed {failed_seed}: see "
            f"`lab.replay({failed_seed})`.",
            "The program keeps writing, no matter when a connection breaks.",
            "After an error, the retry can fail, too. Keep retrying until it succeeds.",
        )
    return Passed(f"{seen} Each number was stored exactly once.")


def _describe_numbers(numbers: list[int], problem: str) -> str:
    if len(numbers) == 1:
        return f"Number {numbers[0]} is {problem}."
    return f"{len(numbers)} numbers are {problem}, starting with {numbers[0]}."


def failover_program(
    first_line: str, caught: str = "psycopg.Error", on_error: str = "pass", key: str = "primary key"
) -> str:
    return f"""{first_line}
import time

import psycopg

session = psycopg.connect(autocommit=True)
session.execute("create table orders (number integer {key})")
number = 1
while True:
    try:
        if session.closed:
            session = psycopg.connect(autocommit=True)
        session.execute("insert into orders values (%s) on conflict do nothing", [number])
        number += 1
    except {caught}:
        session.close()
        {on_error}
    time.sleep(0.05)
"""


NEVER_RETRIES = """{first_line}
import time

import psycopg

session = psycopg.connect(autocommit=True)
session.execute("create table orders (number integer primary key)")
number = 1
while True:
    try:
        if session.closed:
            session = psycopg.connect(autocommit=True)
    except psycopg.OperationalError:
        time.sleep(0.05)
        continue
    try:
        session.execute("insert into orders values (%s)", [number])
    except psycopg.Error:
        session.close()
    number += 1
    time.sleep(0.05)
"""
"""It skips only the orders whose insert has failed."""


def define_failover_exercise(exercise_id: str, cluster: str = "webshop", needs: str = "") -> Exercise:
    """Return the finale of the first path. `needs` is the exercise that gives the cluster a reader."""
    first_line = f"%%drill {cluster} failover"
    transient = "(psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction)"

    @exercise(
        exercise_id,
        "Survive a failover",
        needs=needs.split(),
        cell_seconds=120,  # a drill is slow on a busy machine
        hints=[
            "Which line raised the error in your cell's output? An error in an `except` block isn't caught, so let "
            "that block only close the connection.",
            "Inside one `try`: connect if the session is closed, insert with `on conflict do nothing`, and only then "
            "increase `number`.",
            "Fill in the rest:\n"
            "    failures = 0\n"
            "    while failures < 100:\n"
            "        try:\n"
            "            if session.closed:\n"
            "                session = ...\n"
            '            session.execute("insert into orders values (%s) on conflict ...", [number])\n'
            "            number, failures = number + 1, 0\n"
            "        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction) as error:\n"
            "            print(error)\n"
            "            session.close()\n"
            "            failures += 1\n"
            "        time.sleep(min(0.05 * 2**failures, 1))",
        ],
        wrong={
            "stopped": Wrong(
                failover_program(first_line, caught="ConnectionError"),
                "The program has to get past that error. That line belongs inside the `try`, and `except` has to "
                "catch the error, close the connection, and let the loop try again.",
            ),
            "fails-in-except": Wrong(
                failover_program(first_line, on_error="session = psycopg.connect(autocommit=True)"),
                "That line runs inside `except`, where the `try` no longer catches errors. Let `except` only close "
                "the connection. Connect at the start of the `try`, if `session.closed` is true.",
            ),
            "broken-code": Wrong(
                failover_program(first_line, on_error="reconnect()"),
                "That error comes from Python, and not from the database, so catching it won't help. Correct "
                "that line.",
            ),
            "never-reconnects": Wrong(
                failover_program(first_line).replace("if session.closed:", "if False:"),
                "After an error, the connection is broken, or leads to a reader. So close it in `except`. At the start "
                "of the `try`, connect again if `session.closed` is true. Use `autocommit=True`, because otherwise "
                "nothing is committed.",
            ),
            "read-only": Wrong(
                failover_program(first_line, caught="psycopg.OperationalError"),
                f"{STALE_DNS_CAUSE} Catch `psycopg.errors.ReadOnlySqlTransaction`, too, and close that connection.",
            ),
            "reconnects-only": Wrong(
                failover_program(first_line, transient).replace(" on conflict do nothing", ""),
                "The old writer stored that order, but the connection broke before the confirmation arrived. Change "
                "the insert so that sending it twice does no harm.",
            ),
            "missing": Wrong(
                NEVER_RETRIES.format(first_line=first_line),
                "After an error, the program can't know whether its order was stored, so it has to send the same "
                "number again. Increase `number` only after a successful insert, inside the `try`.",
            ),
            "twice": Wrong(
                failover_program(first_line, key=""),
                "An order that is sent again must not be stored again. That takes both `primary key` and `on "
                "conflict do nothing`.",
            ),
        },
        prediction=Prediction(
            "abc",
            "b",
            "A failover breaks every connection to the old writer [3.19]. psycopg raises an error, and doesn't "
            "reconnect by itself.",
            tempting="**a**. The endpoint moves by itself, so people expect the driver to follow it.",
            ask="What does your own application do when its database connection breaks?",
            question="A program connects to the cluster endpoint with psycopg, and stores one order after another. "
            "It catches no errors. What does it do when the cluster fails over?",
        ),
    )
    def check_program_survived(region: RegionView, _evidence: Evidence) -> Passed:
        try:
            passed = verify_drill(region, first_line, "orders", first_number=1)
        except StoppedWriting as stopped:
            require_survival(region, cluster, had_failover=stopped.had_failover)
            raise
        require_survival(region, cluster, had_failover=True)
        return passed

    return check_program_survived


def require_survival(region: RegionView, cluster: str, *, had_failover: bool) -> None:
    """Raise a Mistake that says where the drill's program stopped writing, unless it survived all faults."""
    writer = require_available_writer(region, require_cluster(region, cluster))
    query = "select program, has_survived, has_ended, error, output from ending"
    try:
        rows = region.sql(writer, query, database=DRILL_DATABASE)
    except SqlError as error:
        if error.sqlstate != "42P01":
            raise
        return  # The program stopped before the failover.
    expected = "The program keeps writing after each of the drill's faults."
    for program, has_survived, has_ended, message, output in rows:
        if has_survived:
            return
        if had_failover and (number := _find_rejected_order(region, cluster, writer)):
            raise Mistake(
                "reconnects-only",
                f"The program reconnected, but then order {number} was rejected as a duplicate.",
                "The program gets past an order that's already stored.",
            )
        quoted = f"“{textwrap.shorten(message, 160, placeholder=' …')}”"
        if not has_ended:
            printed = f" The last error that it printed was {quoted}." if message else ""
            seen = f"The program was still running, but no longer stored orders.{printed}"
            raise Mistake("never-reconnects", seen, expected)
        _, has_traceback, traceback = output.rpartition("Traceback (most recent call last):")
        lines = [int(line) for line in PROGRAM_FRAME.findall(traceback)] if has_traceback else []
        if not lines:
            raise Mistake(
                "left-the-loop",
                "The program ended without an uncaught error, before the drill was over.",
                expected,
                "Its loop has to go on until the drill stops it. Look for a `break`, a `return` or a limit.",
            )
        code = program.split("\n")[lines[-1] - 1].strip()
        seen = f"The program ended in line {lines[-1]}, `{code}`, with {quoted}."
        if not message.startswith("psycopg"):
            raise Mistake("broken-code", seen, expected)
        if message.startswith("psycopg.errors.ReadOnlySqlTransaction") and not _is_in_except_block(
            program, lines
        ):
            raise Mistake("read-only", seen, expected)
        raise Mistake("fails-in-except" if _is_in_except_block(program, lines) else "stopped", seen, expected)


def _is_in_except_block(program: str, lines: Collection[int]) -> bool:
    """Return whether a call in an `except` block is on one of these lines."""
    handlers = [node for node in ast.walk(ast.parse(program)) if isinstance(node, ast.ExceptHandler)]
    calls = [node for handler in handlers for node in ast.walk(handler) if isinstance(node, ast.Call)]
    return any(call.lineno in lines for call in calls)


def _find_rejected_order(region: RegionView, cluster: str, writer: str) -> str | None:
    """Return the number of an order that the new writer has rejected as a duplicate, or None."""
    starts = [event["Date"] for event in region.events(cluster) if "AZ failover" in event["Message"]]
    since = f"{max(starts).astimezone(UTC):%Y-%m-%d %H:%M:%S}" if starts else ""
    log = "\n".join(require_logs(region, writer))
    return next((number for at, number in DUPLICATE_ORDER.findall(log) if at >= since), None)


def _find_failed_seed(region: RegionView, cluster_name: str) -> int | None:
    """Return the seed of a random connection cut that the latest drill's program didn't survive, or None."""
    writer = require_available_writer(region, require_cluster(region, cluster_name))
    if region.sql(writer, "select to_regclass('trials')::text", database=DRILL_DATABASE) == [(None,)]:
        return None  # this drill had no random cuts
    rows = region.sql(writer, "select min(seed) from trials where ended is null", database=DRILL_DATABASE)
    return None if rows[0][0] is None else int(rows[0][0])


def _read_drill_writes(region: RegionView, first_line: str, table: str) -> list[tuple[datetime, str, int]]:
    """Return (time, operation, number) for each write of the drill's program to `table`.

    Raise Mistake `no-drill`, `never-wrote` or `no-numbers`.
    """
    _, cluster_name, *incidents = first_line.split()
    audit_table = "_".join(["notes", *incidents]).replace("-", "_")
    query = f"""select extract(epoch from at)::float8, operation, coalesce(after, before) ->> 'number'
      from {audit_table} where place = %s order by at"""
    try:
        rows = region.sql(
            require_available_writer(region, require_cluster(region, cluster_name)),
            query,
            table,
            database=DRILL_DATABASE,
        )
    except SqlError as error:
        if error.sqlstate not in ("42P01", "3D000"):
            raise
        raise Mistake(
            "no-drill",
            f"`{first_line}` has no result: it hasn't run, it couldn't finish, or another drill has run since.",
            "A run of this drill with your program.",
            "This says nothing about your program. Leave the answer cell's first line as it was, and run the cell.",
        ) from error
    rows = [row for row in rows if row[1] != "TRUNCATE"]
    if not rows:
        raise Mistake(
            "never-wrote",
            f"The program didn't store anything in a table named `{table}`.",
            f"The program keeps writing to `{table}`.",
            "Read what your answer cell printed: the drill shows the program's last lines.",
        )
    try:
        return [(from_epoch(at), str(operation), int(number)) for at, operation, number in rows]
    except TypeError, ValueError:
        raise Mistake(
            "no-numbers",
            f"Some rows in `{table}` have no `number`.",
            "The number from the program's loop, in a column `number`.",
            "You may add columns to the table, but keep this one.",
        ) from None


def read_number(evidence: Evidence, name: str, unit: str = "") -> float:
    """Read a variable as a number, optionally followed by `unit` (a regex). Raise Mistake `not-a-number`."""
    value = need(evidence, name)
    match = (
        re.fullmatch(rf"([\d.,]+) *(?:{unit})", str(unwrap_singleton(value)), re.IGNORECASE) if unit else None
    )
    return parse_number(match[1] if match else value, name)


def parse_number(value: Any, name: str) -> float:
    """Parse a number such as `12`, `"$1,234.50"` or `[[12]]`. Raise Mistake `not-a-number`."""
    scalar = unwrap_singleton(value)
    if isinstance(scalar, str):
        scalar = re.sub(r"^(\$|USD)|(\$|USD|dollars)$", "", scalar).strip()
        # The comma in "1,125" can be a thousands separator, but the one in "0,125" can't.
        if NUMBER_PATTERN.fullmatch(scalar) and not scalar.startswith("0,"):
            with suppress(ValueError):
                return float(scalar.replace(",", ""))
    elif isinstance(scalar, int) or (isinstance(scalar, float) and not math.isnan(scalar)):
        with suppress(OverflowError):
            return float(scalar)
    if not isinstance(scalar, str):
        explanation = (
            "Which one of these do you mean?" if scalar and isinstance(scalar, list | tuple | dict) else ""
        )
    elif re.fullmatch(r"-?\d+,\d+", scalar):
        explanation = "Write it with a decimal point, not a comma."
    elif re.fullmatch(r"\D{0,10}\d[\d.,]*\D{0,20}", scalar):
        explanation = "Enter just the number, without a unit or other words."
    else:
        explanation = (
            "Is there still a `...` in the answer cell?"
            if "..." in scalar
            else "That's a string, not a number. Is it an error message?"
        )
    raise Mistake("not-a-number", describe_variable(name, value), "One number.", explanation)


def read_numbers(evidence: Evidence, name: str, count: int | None = None) -> list[float]:
    """Read a variable as a list of numbers, of length `count` if given.

    Raise Mistake `not-numbers` or `not-a-number`.
    """
    value = need(evidence, name)
    items = decode_literal(value)
    if isinstance(items, str):
        items = re.split(r"[,;]?\s+|;", items) if re.search(r"[\s;]", items) else items.split(",")
    if not isinstance(items, list | tuple):
        items = [items]
    if count not in (None, len(items)) or any(
        isinstance(unwrap_singleton(item), list | dict) for item in items
    ):
        raise Mistake(
            "not-numbers", describe_variable(name, value), f"A list of {f'{count} ' if count else ''}numbers."
        )
    return [parse_number(item, f"{name}[{index}]") for index, item in enumerate(items)]


def read_string(evidence: Evidence, name: str) -> str:
    """Read a variable as one string, such as a name or a code. Raise Mistake `not-text`."""
    return parse_string(need(evidence, name), name)


def parse_string(value: Any, name: str) -> str:
    """Return the value as a string, unwrapped from quotes, whitespace or a one-column row. Raise Mistake `not-text`."""
    scalar = unwrap_singleton(value)
    if not isinstance(scalar, str | int | float):
        raise Mistake("not-text", describe_variable(name, value), "A string.")
    return str(scalar)


def read_names(evidence: Evidence, name: str) -> list[str]:
    """Read a variable as names without spaces, given as a list, as rows or in one string. Raise Mistake `not-names`."""
    value = need(evidence, name)
    decoded = decode_literal(value)
    items = (
        [unwrap_singleton(item) for item in decoded]
        if isinstance(decoded, list | tuple | dict)
        else [decoded]
    )
    if not all(isinstance(item, str | int) for item in items):
        raise Mistake("not-names", describe_variable(name, value), "A list of names.")
    return [token for item in items for token in re.split(r"[,;\s]+", str(item)) if token]


def read_dict(evidence: Evidence, name: str, *keys: str) -> dict[str, Any]:
    """Read a variable as a dictionary that has `keys`; a list of pairs is accepted.

    Raise Mistake `not-a-dictionary`.
    """
    value = need(evidence, name)
    decoded = decode_literal(value)
    if isinstance(decoded, list) and all(
        isinstance(item, list | tuple) and len(item) == 2 for item in decoded
    ):
        decoded = {str(key): item for key, item in decoded}
    expected = f"A dictionary with the keys {', '.join(map(repr, keys))}." if keys else "A dictionary."
    if not isinstance(decoded, dict):
        raise Mistake("not-a-dictionary", describe_variable(name, value), expected)
    if missing := [key for key in keys if key not in decoded]:
        raise Mistake(
            "not-a-dictionary",
            describe_variable(name, value),
            expected,
            f"It's missing the key {missing[0]!r}.",
        )
    return {str(key): item for key, item in decoded.items()}


def read_number_dict(evidence: Evidence, name: str, *keys: str) -> dict[str, float]:
    """Read a variable as a dictionary with a number for each key.

    Raise Mistake `not-a-dictionary` or `not-a-number`.
    """
    values = read_dict(evidence, name, *keys)
    return {key: parse_number(values[key], f'{name}["{key}"]') for key in keys}


def decode_literal(value: Any) -> Any:
    """Decode a value that is the text of a JSON or Python literal. Return other values as they are, strings stripped.

    The text may be a list of lines, which is how `!aws` returns the JSON that the AWS CLI prints.
    """
    is_line_list = isinstance(value, list) and all(isinstance(line, str) for line in value)
    text = "\n".join(value) if is_line_list else value
    if isinstance(text, str) and text.strip().startswith(("[", "{", "(", '"', "'")):
        for parse in (json.loads, ast.literal_eval):
            with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
                return json.loads(json.dumps(parse(text.strip())))
    return value.strip() if isinstance(value, str) else value


def unwrap_singleton(value: Any) -> Any:
    """Decode the value, and unwrap it from any lists, tuples or dictionaries that have only one item."""
    value = decode_literal(value)
    while isinstance(value, list | tuple | dict) and len(value) == 1:
        value = decode_literal(next(iter(value.values() if isinstance(value, dict) else value)))
    return value


def describe_variable(name: str, value: Any) -> str:
    """Return the sentence with which a card shows a variable's value."""
    text = repr(value)
    return f"`{name}` holds {text[:MAX_VALUE_CHARS]}{' …' if len(text) > MAX_VALUE_CHARS else '.'}"


def was_volume_size_reported(
    region: RegionView, cluster: str, since: datetime, size_mb: float, tolerance_mb: float
) -> bool:
    """Return whether CloudWatch has a data point of about this size for the cluster's volume."""
    points = region.metric(cluster, "VolumeBytesUsed", since)
    return any(abs(size / 1e6 - size_mb) <= tolerance_mb for _, size in points)


def price_learner_plan(text: object, name: str) -> tuple[ClusterUsage, PlanBills]:
    """Price the plan in the variable `name` as the lessons' cells do. Raise Mistake `no-plan`."""
    try:
        if not isinstance(text, str):
            raise PlanError(f"`{name}` holds {str(text)[:100]}, but it has to be text, in TOML.")
        priced = bill_plan(text, price_book(), f"`{name}`")
        if priced.plan.cluster is None:
            raise PlanError(f"`{name}` has no [cluster].")
        if priced.plan.prices:
            raise PlanError(f"`{name}` has its own [prices], but this exercise uses the course's.")
        if not 28 * 24 <= priced.plan.hours <= 31 * 24:
            raise PlanError(f"`{name}` sets `hours`, but this exercise is about one month.")
    except (PlanError, PriceBookError) as error:
        raise Mistake(
            "no-plan", str(error), "A plan that can be priced.", "Fix the error in the plan."
        ) from error
    return priced.plan.cluster, priced
