"""Shared by the checks of lesson 01: orders, events, and notebook code for wrong answers."""

from dataclasses import dataclass
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, need
from aurora_lab.course.region_view import Login, RegionView, SqlError

from ..common import describe_variable, from_epoch, parse_number, unwrap_singleton

CLUSTER = "bakery"
LOGIN = Login("baker", "fresh-bread-1", "bakery")
DELETED_EVENT = "DB instance deleted."
RESTARTED_EVENT = "DB instance restarted."
FIRST_ORDER, LAST_ORDER = 1, 200
READER_ZONES = {"bakery-3": "us-west-2c", "bakery-4": "us-west-2a"}


@dataclass(frozen=True, slots=True)
class Order:
    """A stored order: when it was taken, and by which instance."""

    taken_at: datetime
    taken_by: str


def fetch_orders(region: RegionView, instance: str, first: int, last: int) -> dict[int, Order]:
    """Return the orders `first` to `last` by id, as `instance` sees them."""
    query = "select id, extract(epoch from at)::float8, taken_by from orders where id between %s and %s order by id"
    try:
        rows = region.sql(instance, query, first, last, database=LOGIN.database)
    except SqlError as error:
        if error.sqlstate not in ("42P01", "3D000"):
            raise
        raise Mistake(
            "no-table",
            f"`{instance}` has no table `orders`.",
            "The table from the top of the lesson.",
            "Run the cells that create the cluster and the table.",
        ) from error
    return {int(order_id): Order(from_epoch(at), str(taken_by)) for order_id, at, taken_by in rows}


def require_all_orders(orders: dict[int, Order], first: int, last: int) -> dict[int, Order]:
    """Return the orders unchanged. Raise Mistake if any id from `first` to `last` is missing."""
    expected_count = last - first + 1
    if not orders:
        raise Mistake(
            "no-orders",
            f"The table `orders` has none of orders {first} to {last}.",
            f"All {expected_count}.",
            "Did your answer cell run to the end? Read what it printed.",
        )
    if len(orders) < expected_count:
        raise Mistake(
            "too-few",
            f"Of orders {first} to {last}, {len(orders)} are stored.",
            f"All {expected_count}.",
            "`take_orders` includes the last number. Did it give up before the end?",
        )
    return orders


def time_range(orders: dict[int, Order]) -> tuple[datetime, datetime]:
    """Return the times of the earliest and the latest order."""
    times = [order.taken_at for order in orders.values()]
    return min(times), max(times)


def event_times(
    region: RegionView,
    identifier: str,
    message: str,
    source_type: str = "db-instance",
    since: datetime | None = None,
) -> list[datetime]:
    """Return the times of a source's events that have exactly this message, oldest first."""
    return [
        event["Date"]
        for event in region.events(identifier, source_type)
        if event["Message"] == message and (since is None or event["Date"] >= since)
    ]


def completed_failovers(region: RegionView, since: datetime) -> list[tuple[datetime, str]]:
    """Return (time, new writer) for each failover that completed at or after `since`."""
    prefix = "Completed failover to DB instance: "
    return [
        (event["Date"], event["Message"].removeprefix(prefix).rstrip("."))
        for event in region.events(CLUSTER)
        if event["Message"].startswith(prefix) and event["Date"] >= since
    ]


def read_psql_number(evidence: Evidence, name: str) -> float:
    """Read a variable as a number. If psql printed something else, raise a Mistake that explains why."""
    value = need(evidence, name)
    expected = "One number, as `psql -At` prints it."
    if value == []:
        raise Mistake(
            "nothing-printed",
            f"`{name}` is an empty list: psql printed nothing.",
            expected,
            "Was its statement empty? In a line that uses `$WRITER`, Python variables come out empty: write out "
            "the statement, or put it into `os.environ`.",
        )
    if '"{"' in str(value):
        raise Mistake(
            "braces",
            describe_variable(name, value),
            expected,
            "In a line that uses `$WRITER`, `{...}` isn't replaced by a Python variable: write out the statement, "
            "or put it into `os.environ`.",
        )
    if isinstance(unwrap_singleton(value), list) or "error" in str(value).lower():
        raise Mistake(
            "not-a-number",
            describe_variable(name, value),
            expected,
            "If it's an error, read what it says: the SQL after `-c` belongs in double quotes. If it's rows, count "
            "them with `count(*)`. `psql -At` prints just the value.",
        )
    return parse_number(value, name)


def psql_code(statement: str) -> str:
    return f'!psql -q -h "$WRITER" -c "{statement}"\n'


def psql_capture_code(variable: str, statement: str) -> str:
    return f'{variable} = !psql -h "$WRITER" -Atc "{statement}"\n'


def modify_cluster_code(arguments: str) -> str:
    return f'rds.modify_db_cluster(DBClusterIdentifier="bakery", {arguments})\n'


QUERY_WRITER_CODE = psql_capture_code("who", "select aurora_db_instance_identifier()")
