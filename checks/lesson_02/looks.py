from datetime import datetime

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, Login, RegionView, SqlError

CLUSTER = "aurora-shop"
SHOP, COPY = "rds-shop", "rds-copy"
LOGIN = Login("baker", "fresh-bread-1", "shop")
AURORA_DONE = "Completed failover to DB instance: "
NIGHT = (301, 400)


def the_database(region: RegionView, name: str) -> Document:
    """The RDS instance. Mistake where there is none."""
    found = region.instance(name)
    if found is None:
        raise Mistake(
            "no-instance",
            f"There is no DB instance `{name}` in the region.",
            f"A DB instance named `{name}`, with the engine postgres.",
            "Read what your answer cell printed: was the call refused?",
        )
    return found


def available(item: Document) -> Document:
    """The same; Mistake where it is in the middle of something."""
    name, status = item["DBInstanceIdentifier"], item["DBInstanceStatus"]
    if status != "available":
        raise Mistake(
            "not-available",
            f"`{name}` is {status}.",
            "It's available.",
            f'Is its AZ still out? `lab.map()` shows you. If not, wait with `wait_for("{name}")`, then check again.',
        )
    return item


def orders(region: RegionView, instance: str, first: int, last: int) -> dict[int, datetime]:
    """When each of these orders was taken, as one instance shows them."""
    query = "select id, extract(epoch from at)::float8 from orders where id between %s and %s"
    try:
        rows = region.sql(instance, query, first, last, database=LOGIN.database)
    except SqlError as error:
        if error.sqlstate in ("42P01", "3D000"):
            raise Mistake(
                "no-table",
                f"`{instance}` has no table `orders`.",
                "The table from the start of the lesson.",
                "Run the cell that creates the table in both shops.",
            ) from error
        raise Mistake(
            "no-answer-from-it",
            f"`{instance}` doesn't answer.",
            "It answers.",
            "Is its AZ out, or was the instance deleted? `lab.map()` shows you. If it's just starting up, check "
            "again in a moment.",
        ) from error
    return {int(number): datetime.fromtimestamp(float(at)).astimezone() for number, at in rows}


def all_orders(region: RegionView, instance: str, first: int, last: int) -> dict[int, datetime]:
    """The same; Mistake where some are not stored."""
    found = orders(region, instance, first, last)
    wanted = last - first + 1
    if len(found) < wanted:
        raise Mistake(
            "too-few",
            f"Of orders {first} to {last}, `{instance}` has {len(found)}.",
            f"All {wanted}.",
            "Did your answer cell run to the end? Read what it printed.",
        )
    return found


def told(
    region: RegionView, identifier: str, message: str, since: datetime, source: str = "db-instance"
) -> list[datetime]:
    """When the event log says this of a source (as its text begins), since a moment; oldest first."""
    return [
        event["Date"]
        for event in region.events(identifier, source)
        if event["Message"].startswith(message) and event["Date"] >= since
    ]


def outages(region: RegionView) -> list[tuple[datetime, str]]:
    """When which AZ was out."""
    return [
        (event["Date"], event["Message"].split()[1])
        for event in region.events(CLUSTER)
        if event["Message"].startswith("AZ ") and " is out" in event["Message"]
    ]
