"""Helpers that the checks of several lessons share.

They inspect the region, format values for cards, and read the learner's variables.

The `read_*` and `parse_*` functions accept a value as a person types it, or as psql, a driver or the AWS CLI prints
it. They never guess: for an ambiguous value, they raise a `Mistake` that shows the value and the expected form.
"""

import ast
import json
import math
import re
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from aurora_lab.common.lab_events import ZoneEvent, parse_fault_event
from aurora_lab.common.wording import join_names
from aurora_lab.course.exercises import Evidence, Mistake, need
from aurora_lab.course.region_view import Document, RegionView, SqlError
lazy from aurora_lab.models.plan_bills import PlanBills, bill_plan
lazy from aurora_lab.models.plan_table import PlanError
lazy from aurora_lab.models.price_book import PriceBookError, price_book
lazy from aurora_lab.models.usage import ClusterUsage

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
