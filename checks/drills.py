"""Judges what a learner's program wrote while the lab injected faults."""

import ast
import re
import textwrap
from collections import Counter
from collections.abc import Callable, Collection
from datetime import UTC, datetime, timedelta
from typing import Any

from aurora_lab.course.exercises import Mistake, Passed
from aurora_lab.course.region_view import RegionView, SqlError

from .common import from_epoch, require_available_writer, require_cluster, require_logs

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
