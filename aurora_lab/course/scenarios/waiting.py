"""Waiting in lessons. Long waits print their reason, and stall timeouts keep them from failing on slow machines."""

import re
import sys
from collections.abc import Callable, Hashable
from datetime import UTC, datetime
from time import monotonic, sleep
from typing import Any

import psycopg

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import WithoutTraceback, print_line
from aurora_lab.course.display.rows import Rows, fetch_last_result
from aurora_lab.course.scenarios.unreachable_hosts import find_lasting_cause
from aurora_lab.emulator.runtime.progress_bar import ProgressLine, download_heartbeat, download_progress
from aurora_lab.testing.temporary_region import ConnectParams

ProgressProbe = Callable[[], Hashable]

REPORT_AFTER_SECONDS = 5.0
"""How long a wait stays silent before it prints its reason."""
POLL_SECONDS = 0.1
PROGRESS_POLL_SECONDS = 1.0
"""How often to probe for progress. It is less frequent, because a probe costs the region some work."""
PERMANENT_CONNECT_ERROR = re.compile(
    r"invalid \w+ value|invalid integer value|could not match \d+ |password authentication failed|no password supplied"
    r'|(database|role) "[^"]*" does not exist|does not match host name'
)
"""libpq gives a failed connection no SQLSTATE, so only the message tells a wrong setting from a server that is down."""


class StillWaitingError(WithoutTraceback, TimeoutError):
    """A wait timed out. The message says what it was waiting for, and what may help."""

    heading = "Still waiting"


class LastingCauseError(Exception):
    """Raised by a `pending_reason` function if waiting can't help. The message says why, and what to do."""


def poll_while_pending(
    pending_reason: Callable[[], str],
    seconds: float,
    progress: ProgressProbe = lambda: None,
    report_after: float | None = None,
    *,
    interval: float = POLL_SECONDS,
) -> str:
    """Wait while `pending_reason()` returns a message. A new message or a download also counts as progress.

    Return "" as soon as nothing is pending, or the last message after `seconds` without progress. After a
    LastingCauseError, return its message at once.
    """
    timeout = StallTimeout(seconds)
    last_progress = None
    heartbeat = 0.0
    reported = ""
    started_at = probed_at = monotonic()
    silent_seconds = REPORT_AFTER_SECONDS if report_after is None else report_after
    bar = ProgressLine(sys.stderr)
    try:
        while reason := pending_reason():
            if (now := monotonic()) > probed_at + PROGRESS_POLL_SECONDS:
                last_progress = progress()
                heartbeat = download_heartbeat()
                probed_at = now
                bar.draw(download_progress() if reported else "")
            if timeout.expired((reason, last_progress, heartbeat)):
                break
            if reason != reported and now >= started_at + silent_seconds:
                reported = reason
                bar.draw("")
                print_line(f"Waiting: {reason}")
            sleep(interval)
    except LastingCauseError as error:
        reason = str(error)
    bar.draw("")
    return reason


def wait_while(
    pending_reason: Callable[[], str],
    seconds: float,
    progress: ProgressProbe = lambda: None,
    then: str = "To wait longer, repeat this call in a new cell.",
    report_after: float | None = None,
) -> None:
    """Like `poll_while_pending`, but raise StillWaitingError on a timeout. `then` is the advice in its message."""
    if reason := poll_while_pending(pending_reason, seconds, progress, report_after):
        raise StillWaitingError(f"{reason} {then}")


def is_permanent_error(error: BaseException | None) -> bool:
    """Return whether a PostgreSQL client's error is caused by its settings or its SQL, so that a retry can't help."""
    return isinstance(error, psycopg.ProgrammingError | psycopg.DataError) or (
        isinstance(error, psycopg.OperationalError) and bool(PERMANENT_CONNECT_ERROR.search(str(error)))
    )


def query_with_retry(
    get_connect_params: Callable[[], ConnectParams],
    query: str,
    values: tuple[Any, ...],
    seconds: float,
    progress: ProgressProbe = lambda: None,
    *,
    login_may_change: bool = False,
) -> Rows:
    """Run a query, retrying while no server answers or the server is read-only, like a former writer.

    Return the result of its last statement. A refused login is retried only if `login_may_change`, as a managed
    password does while it is rotated. With `seconds` at 0, there is one attempt. If waiting can't help, as for a
    cluster without an instance, the cause is raised at once as an OperationalError.
    """
    rows = Rows()
    # Without values, `like 'a%'` needs no escaping. `%%` still stands for `%`.
    parameters = values if values or "%%" in query else None
    errors: list[psycopg.Error] = []
    next_probe_at = monotonic()

    def try_query() -> str:
        nonlocal rows, next_probe_at
        params = get_connect_params()
        try:
            with psycopg.connect(autocommit=True, **params) as session:
                rows = fetch_last_result(session.execute(query.encode(), parameters))
        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction) as error:
            if not seconds or (is_permanent_error(error) and not login_may_change):
                raise
            if isinstance(error, psycopg.OperationalError) and monotonic() >= next_probe_at:
                if cause := find_lasting_cause(params["host"]):
                    raise psycopg.OperationalError(cause) from error
                next_probe_at = monotonic() + PROGRESS_POLL_SECONDS
            errors.append(error)
            return f"No server is answering at {params['host']} yet."
        return ""

    if poll_while_pending(try_query, seconds, progress):
        raise errors[-1]
    return rows


def cluster_progress_probe(rds: Any, cluster: str) -> ProgressProbe:
    """Return a probe whose value changes with the cluster's statuses, its writer and its events."""
    filters = cluster_filters(cluster)
    started_at = datetime.now(UTC)

    def probe() -> tuple[Hashable, ...]:
        clusters = rds.describe_db_clusters(Filters=filters)["DBClusters"]
        instances = rds.describe_db_instances(Filters=filters)["DBInstances"]
        events = rds.describe_events(SourceIdentifier=cluster, SourceType="db-cluster", StartTime=started_at)
        return (
            *((item["Status"], str(item["DBClusterMembers"])) for item in clusters),
            *((item["DBInstanceIdentifier"], item["DBInstanceStatus"]) for item in instances),
            frozenset(item["Message"] for item in events["Events"]),
        )

    return probe


def cluster_filters(name: str) -> list[Document]:
    return [{"Name": "db-cluster-id", "Values": [name]}]


def find_cluster(rds: Any, name: str) -> Document | None:
    """Return a cluster's entry in DescribeDBClusters, or None if there is no such cluster."""
    clusters = rds.describe_db_clusters(Filters=cluster_filters(name))["DBClusters"]
    return clusters[0] if clusters else None
