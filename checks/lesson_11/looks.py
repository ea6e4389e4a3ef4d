from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import RegionView, SqlError

SHOP = "tickets"
CONFLICT = "OC000"
COMMITTED = "committed"
UNDEFINED_TABLE = "42P01"
SEATS, CUSTOMERS = 50, 24


@dataclass(frozen=True, slots=True)
class Transaction:
    """A BEGIN … COMMIT of the cluster."""

    began: float
    """Seconds since the epoch."""
    ended: float
    outcome: str
    rows: int
    locked: bool
    """Whether it had read rows with FOR UPDATE."""

    def meets(self, other: "Transaction") -> bool:
        """Whether each began before the other had ended."""
        return self is not other and self.began < other.ended and other.began < self.ended


def the_shop(region: RegionView) -> str:
    """The identifier of the newest DSQL cluster with the lesson's tag. Raises Mistake `no-shop`."""
    found = [
        item
        for item in region.dsql_clusters().values()
        if item.get("tags", {}).get("Name") == SHOP and item["status"] == "ACTIVE"
    ]
    if not found:
        raise Mistake(
            "no-shop",
            f"No DSQL cluster with the tag `{SHOP}` is active.",
            "The cluster from section 1.",
            "Run the cells at the top of the lesson: they create it.",
        )
    return str(max(found, key=lambda item: item["creationTime"])["identifier"])


def rows(region: RegionView, query: str, explanation: str = "") -> list[tuple[Any, ...]]:
    """Rows of a query on the shop's cluster. Raises Mistake `no-table`."""
    try:
        return region.query_dsql(the_shop(region), query)
    except SqlError as error:
        if error.sqlstate != UNDEFINED_TABLE:
            raise
        raise Mistake(
            "no-table",
            f"The cluster says: {error}.",
            "The table that this exercise is about.",
            explanation or "Run the cells above that create it.",
        ) from error


def transactions(region: RegionView) -> list[Transaction]:
    """The newest blocks of the shop's cluster that changed or locked something, by their end.

    Raises Mistake `forgotten` where the region knows of none: it keeps them only while it runs.
    """
    found = [
        Transaction(
            datetime.fromisoformat(item["began"]).timestamp(),
            datetime.fromisoformat(item["ended"]).timestamp(),
            item["outcome"],
            int(item["rows"]),
            bool(item["locked"]),
        )
        for item in region.dsql_transactions(the_shop(region))
        if item["block"]
    ]
    if not found:
        raise Mistake(
            "forgotten",
            "The lab doesn't know of any transactions on this cluster.",
            "The transactions from your answer cell.",
            "Run your answer cell again. The lab forgets transactions when it restarts.",
        )
    return sorted((item for item in found if item.rows or item.locked), key=lambda item: item.ended)


def last_rush(region: RegionView) -> list[Transaction]:
    """The transactions of the newest rush: the payments that are there say when it was. Raises Mistake `no-rush`."""
    query = "select extract(epoch from min(at))::float8, extract(epoch from max(at))::float8 from payment"
    ((first, last),) = rows(region, query)
    if first is None:
        raise Mistake(
            "no-rush",
            "Nobody has paid: the table `payment` is empty.",
            "A rush, with `rush(...)`.",
            "Does `sell` make any sales? It has to call `sale` and commit, and `rush` opens the offices.",
        )
    return [item for item in transactions(region) if item.ended > first and item.began <= last + 0.05]


def crowd(found: Sequence[Transaction]) -> int:
    """How many transactions were open at once, at most."""
    return max((sum(item.began <= at.began < item.ended for item in found) for at in found), default=0)
