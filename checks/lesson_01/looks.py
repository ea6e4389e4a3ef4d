from dataclasses import dataclass
from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, need
from aurora_lab.course.region_view import Login, RegionView, SqlError

from ..looks import alone, as_number, holds, moment

CLUSTER = "bakery"
LOGIN = Login("baker", "fresh-bread-1", "bakery")
ENDED = "DB instance deleted."
RESTARTED = "DB instance restarted."
FIRST, LAST = 1, 200
READERS = {"bakery-3": "us-west-2c", "bakery-4": "us-west-2a"}


@dataclass(frozen=True, slots=True)
class Order:
    """A stored order: when it was taken, and by which instance."""

    at: datetime
    by: str


def orders(region: RegionView, instance: str, first: int, last: int) -> dict[int, Order]:
    """The orders with these numbers, as one instance shows them."""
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
    return {int(number): Order(moment(float(at)), str(by)) for number, at, by in rows}


def all_of(found: dict[int, Order], first: int, last: int) -> dict[int, Order]:
    """The same; Mistake where some of these orders are not stored."""
    wanted = last - first + 1
    if not found:
        raise Mistake(
            "no-orders",
            f"The table `orders` has none of orders {first} to {last}.",
            f"All {wanted}.",
            "Did your answer cell run to the end? Read what it printed.",
        )
    if len(found) < wanted:
        raise Mistake(
            "too-few",
            f"Of orders {first} to {last}, {len(found)} are stored.",
            f"All {wanted}.",
            "`take_orders` includes the last number. Did it give up before the end?",
        )
    return found


def span(found: dict[int, Order]) -> tuple[datetime, datetime]:
    """When the first and the last of these orders were taken."""
    moments = [order.at for order in found.values()]
    return min(moments), max(moments)


def told(
    region: RegionView,
    identifier: str,
    message: str,
    source: str = "db-instance",
    since: datetime | None = None,
) -> list[datetime]:
    """When the event log says this of a source, since a moment; oldest first."""
    return [
        event["Date"]
        for event in region.events(identifier, source)
        if event["Message"] == message and (since is None or event["Date"] >= since)
    ]


def failovers(region: RegionView, since: datetime) -> list[tuple[datetime, str]]:
    """The failovers that were completed since a moment, and to whom."""
    done = "Completed failover to DB instance: "
    return [
        (event["Date"], event["Message"].removeprefix(done).rstrip("."))
        for event in region.events(CLUSTER)
        if event["Message"].startswith(done) and event["Date"] >= since
    ]


def number(evidence: Evidence, name: str) -> float:
    """A number that the notebook holds, with a word on what psql may have printed instead. Raises Mistake."""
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
            holds(name, value),
            expected,
            "In a line that uses `$WRITER`, `{...}` isn't replaced by a Python variable: write out the statement, "
            "or put it into `os.environ`.",
        )
    if isinstance(alone(value), list) or "error" in str(value).lower():
        raise Mistake(
            "not-a-number",
            holds(name, value),
            expected,
            "If it's an error, read what it says: the SQL after `-c` belongs in double quotes. If it's rows, count "
            "them with `count(*)`. `psql -At` prints just the value.",
        )
    return as_number(value, name)


# What wrong answers are made of.


def psql(statement: str) -> str:
    return f'!psql -q -h "$WRITER" -c "{statement}"\n'


def count(name: str, statement: str) -> str:
    return f'{name} = !psql -h "$WRITER" -Atc "{statement}"\n'


def modify(values: str) -> str:
    return f'rds.modify_db_cluster(DBClusterIdentifier="bakery", {values})\n'


WHO = count("who", "select aurora_db_instance_identifier()")
