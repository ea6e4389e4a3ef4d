"""Shared by the checks of lesson 11: queries on the DSQL cluster, and its recent transactions."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import require_existing

GIVEN_NAMES = ["DSQL cluster tickets", "cluster old-shop"]
MAX_SCALE = 10
"""DSQL ends a transaction after 5 lab minutes. On a faster clock, a busy machine would reach that."""
CLUSTER_TAG = "tickets"
CONFLICT = "OC000"
COMMITTED = "committed"
UNDEFINED_TABLE = "42P01"
SEATS = 50
CUSTOMERS = 24


@dataclass(frozen=True, slots=True)
class Transaction:
    """An explicit transaction (BEGIN … COMMIT) on the DSQL cluster."""

    started_at: float
    """Seconds since the epoch."""
    ended_at: float
    outcome: str
    changed_rows: int
    has_locked_rows: bool
    """Whether it read rows with FOR UPDATE."""

    def overlaps(self, other: Transaction) -> bool:
        """Return whether the two transactions were open at the same time."""
        return self is not other and self.started_at < other.ended_at and other.started_at < self.ended_at


def require_dsql_cluster_id(region: RegionView) -> str:
    """Return the identifier of the newest active DSQL cluster with the lesson's tag. Raise Mistake `no-shop`."""
    clusters = [
        item
        for item in region.dsql_clusters().values()
        if item.get("tags", {}).get("Name") == CLUSTER_TAG and item["status"] == "ACTIVE"
    ]
    if not clusters:
        raise Mistake(
            "no-shop",
            f"No DSQL cluster with the tag `{CLUSTER_TAG}` is active.",
            "The cluster from section 1.",
            "Run the cells at the top of the lesson: they create it.",
        )
    return str(max(clusters, key=lambda item: item["creationTime"])["identifier"])


def query_dsql(region: RegionView, query: str, explanation: str = "") -> list[tuple[Any, ...]]:
    """Run a query on the lesson's DSQL cluster. Raise Mistake `no-table`, with `explanation`, if a table is missing."""
    try:
        return region.query_dsql(require_dsql_cluster_id(region), query)
    except SqlError as error:
        if error.sqlstate != UNDEFINED_TABLE:
            raise
        raise Mistake(
            "no-table",
            f"The cluster returned an error: {error}.",
            "This exercise's table exists.",
            explanation or "Run the cells above that create it.",
        ) from error


def recent_transactions(region: RegionView) -> list[Transaction]:
    """Return the recent explicit transactions that changed or locked rows, ordered by end time.

    Raise Mistake `forgotten` if there are none: the region keeps them only until it restarts.
    """
    transactions = [
        Transaction(
            datetime.fromisoformat(item["began"]).timestamp(),
            datetime.fromisoformat(item["ended"]).timestamp(),
            item["outcome"],
            int(item["rows"]),
            bool(item["locked"]),
        )
        for item in require_existing(
            region.dsql_transactions(require_dsql_cluster_id(region)), "DSQL cluster"
        )
        if item["block"]
    ]
    if not transactions:
        raise Mistake(
            "forgotten",
            "The lab has no record of any transaction on this cluster.",
            "The transactions from your answer cell.",
            "Has your answer cell run? The lab records only transactions that end with a commit or a rollback, and "
            "it forgets them when it restarts.",
        )
    return sorted(
        (item for item in transactions if item.changed_rows or item.has_locked_rows),
        key=lambda item: item.ended_at,
    )


def latest_sales(region: RegionView) -> list[Transaction]:
    """Return the transactions within the time span of the stored payments. Raise Mistake `no-rush`."""
    query = "select extract(epoch from min(at))::float8, extract(epoch from max(at))::float8 from payment"
    ((first, last),) = query_dsql(region, query)
    if first is None:
        raise Mistake(
            "no-rush",
            "The table `payment` is empty.",
            "Sales from concurrent clients.",
            "No sale was committed. Run your answer cell, and read its output. A sale has to book a seat, and `sell` "
            "has to commit it.",
        )
    return [
        item
        for item in recent_transactions(region)
        if item.ended_at > first and item.started_at <= last + 0.05
    ]


def max_concurrency(transactions: Sequence[Transaction]) -> int:
    """Return the highest number of transactions that were open at once."""
    return max(
        (
            sum(item.started_at <= current.started_at < item.ended_at for item in transactions)
            for current in transactions
        ),
        default=0,
    )
