"""How a lesson waits: never silently for long, and never at a second that only a fast machine keeps."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from datetime import UTC, datetime
from time import monotonic, sleep
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.emulator.runtime.timeouts import StallTimeout

Sign = Callable[[], Hashable]

SAID_AFTER = 5.0
"""Seconds after which a wait says what it waits for."""
LOOK_SECONDS = 0.1
SIGN_SECONDS = 1.0
"""How often to look for a sign of progress, which takes the region some work."""


class StillWaitingError(TimeoutError):
    """What was waited for did not come; the message says what it was, and what may help."""

    def _render_traceback_(self) -> list[str]:
        """What IPython shows: the sentence alone."""
        return [f"\x1b[31mStill waiting\x1b[0m: {self}"]


def left_after(
    still: Callable[[], str], seconds: float, sign: Sign = lambda: None, said_after: float | None = None
) -> str:
    """Wait while `still()` has a sentence about what hasn't come yet. Each new one is a sign of progress, too.

    Returns '' once it has none, or the last one if nothing has moved for `seconds`.
    """
    patience, seen, said = StallTimeout(seconds), None, ""
    begun = looked = monotonic()
    quiet = SAID_AFTER if said_after is None else said_after
    while left := still():
        if (now := monotonic()) > looked + SIGN_SECONDS:
            seen, looked = sign(), now
        if patience.expired((left, seen)):
            break
        if left != said and now >= begun + quiet:
            said = left
            to_stdout(f"Waiting: {left}")
        sleep(LOOK_SECONDS)
    return left


def wait_while(
    still: Callable[[], str],
    seconds: float,
    sign: Sign = lambda: None,
    then: str = "To wait longer, run this again.",
    said_after: float | None = None,
) -> None:
    """As `left_after`, but raises StillWaitingError if it doesn't come."""
    if left := left_after(still, seconds, sign, said_after):
        raise StillWaitingError(f"{left} {then}")


def insist(
    login: Callable[[], dict[str, Any]],
    query: str,
    values: tuple[Any, ...],
    seconds: float,
    sign: Sign = lambda: None,
) -> list[tuple[Any, ...]] | None:
    """The rows of a query; None where it has none. While nobody answers, or an old writer does, it tries again."""
    import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

    found: list[tuple[Any, ...]] | None = None
    failed: list[psycopg.Error] = []

    def still() -> str:
        nonlocal found
        how = login()
        try:
            with psycopg.connect(autocommit=True, **how) as session:
                cursor = session.execute(query.encode(), values)
                found = cursor.fetchall() if cursor.description else None
        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction) as error:
            failed.append(error)
            return f"Nobody is answering at {how['host']} yet."
        return ""

    if left_after(still, seconds, sign):
        raise failed[-1]
    return found


def signs_of(rds: Any, cluster: str) -> Sign:
    """What changes while something is done to a cluster: statuses, its writer, and what the event log says of it."""
    own = [{"Name": "db-cluster-id", "Values": [cluster]}]
    begun = datetime.now(UTC)

    def look() -> Hashable:
        clusters = rds.describe_db_clusters(Filters=own)["DBClusters"]
        instances = rds.describe_db_instances(Filters=own)["DBInstances"]
        told = rds.describe_events(SourceIdentifier=cluster, SourceType="db-cluster", StartTime=begun)
        return (
            *((item["Status"], str(item["DBClusterMembers"])) for item in clusters),
            *((item["DBInstanceIdentifier"], item["DBInstanceStatus"]) for item in instances),
            frozenset(item["Message"] for item in told["Events"]),
        )

    return look
