"""Shared by the checks of lesson 01: orders, events, and notebook code for wrong answers."""

from dataclasses import dataclass
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake
from aurora_lab.course.region_view import Document, Login, RegionView, SqlError

from ..common import count_connections, from_epoch, read_number

GIVEN_NAMES = ["cluster bakery", "instance bakery-[1-9]"]
CLUSTER = "bakery"
LOGIN = Login("baker", "fresh-bread-1", "bakery")
DELETED_EVENT = "DB instance deleted."
RESTARTED_EVENT = "DB instance restarted."
FIRST_ORDER = 1
LAST_ORDER = 200
READERS = ("bakery-3", "bakery-4")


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
            "Did the cell that takes them run to the end? Read what it printed.",
        )
    if len(orders) < expected_count:
        raise Mistake(
            "too-few",
            f"Of orders {first} to {last}, {len(orders)} are stored.",
            f"All {expected_count}.",
            "Read what `lab.take_orders` printed. It must confirm all of them, and none may be deleted afterward.",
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
    """Return the times of a source's events that have this message, with or without a full stop, oldest first."""
    return [
        event["Date"]
        for event in region.events(identifier, source_type)
        if event["Message"].rstrip(".") == message.rstrip(".") and (since is None or event["Date"] >= since)
    ]


def completed_failovers(region: RegionView, since: datetime) -> list[tuple[datetime, str]]:
    """Return (time, new writer) for each failover that completed at or after `since`."""
    prefix = "Completed failover to DB instance: "
    return [
        (event["Date"], event["Message"].removeprefix(prefix).rstrip("."))
        for event in region.events(CLUSTER)
        if event["Message"].startswith(prefix) and event["Date"] >= since
    ]


def has_connected_since(region: RegionView, cluster: Document, since: datetime) -> bool:
    """Return whether a client has connected to any of the cluster's endpoints since the given time."""
    instances = region.instances(CLUSTER).values()
    hosts = [cluster["Endpoint"], cluster["ReaderEndpoint"]]
    hosts += [instance["Endpoint"]["Address"] for instance in instances if "Endpoint" in instance]
    return any(count_connections(region, host, since) for host in hosts)


def read_downtime(evidence: Evidence, name: str) -> float:
    """Read the longest wait of orders that a crash interrupted. Raise Mistake if it isn't above zero."""
    if (seconds := read_number(evidence, name)) <= 0:
        raise Mistake(
            "no-downtime",
            f"`{name}` is {seconds:g}, but the crash interrupted the orders.",
            "The longest wait, in seconds.",
            f"Store what `lab.take_orders` returns in `{name}`.",
        )
    return seconds


def query_code(statement: str, variable: str = "") -> str:
    assignment = f"{variable} = " if variable else ""
    return f'{assignment}lab.query(cluster_endpoint, "{statement}")\n'


def modify_cluster_code(arguments: str) -> str:
    return f'rds.modify_db_cluster(DBClusterIdentifier="bakery", {arguments})\n'
