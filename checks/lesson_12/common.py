"""Shared by the checks of lesson 12: queries on the library's book loans, the cluster's branch, and notebook code for
wrong answers.
"""

from collections.abc import Iterable
from datetime import datetime
from typing import Any

from aurora_lab.course.exercises import Mistake, Pending
from aurora_lab.course.region_view import Document, Login, RegionView

from ..common import from_epoch, query_instance, require_cluster, require_writer

GIVEN_NAMES = [
    "cluster library",
    "instance library-[1-9]",
    "instance library-friday-[1-9]",
    "instance library-try-[1-9]",
    "instance library-own-[1-9]",
]
ASKED_NAMES = [
    "cluster library-friday",
    "cluster library-try",
    "cluster library-own",
    "snapshot friday-evidence",
    "snapshot library-move",
    "branch pr-7",
]
LIBRARY = "library"
RESTORED_CLUSTER = "library-friday"
DATABASE = "library"
# The number of loans that Pat deleted, and the total including the loans made afterward.
DELETED_LOANS = 60
TOTAL_LOANS = 80

CLONE_CLUSTER = "library-try"
CUSTOMER_KEY_CLUSTER = "library-own"
BRANCH = "pr-7"
LOGIN = Login("librarian", "quiet-please-12", DATABASE)

IS_MISTAKE_SQL = "did = 'delete from loans where book = book'"
"""Finds Pat's mistake in `diary`."""

ADD_RESTORED_INSTANCE_CODE = "friday.add_instance()\n"


def query_writer(
    region: RegionView, cluster: Document, query: str, *parameters: Any
) -> list[tuple[Any, ...]]:
    return query_instance(region, require_writer(cluster), DATABASE, query, *parameters)


def loan_times(region: RegionView, cluster: Document) -> dict[int, datetime]:
    """Return the time of each loan in a cluster, keyed by loan number. Raise Mistake if the table is missing."""
    if cluster["DBClusterIdentifier"] != LIBRARY and not _has_loans_table(region, cluster):
        name = cluster["DBClusterIdentifier"]
        raise Mistake(
            "not-restored",
            f"`{name}` has no table `loans`.",
            "A cluster that was restored from `library`.",
            "Either it was created empty, or restored to a moment before there was a table. Correct the restore.",
        )
    rows = query_writer(region, cluster, "select number, extract(epoch from at)::float8 from loans")
    return {int(number): from_epoch(at) for number, at in rows}


def _has_loans_table(region: RegionView, cluster: Document) -> bool:
    try:
        return query_writer(region, cluster, "select to_regclass('loans') is not null") == [(True,)]
    except Mistake as mistake:
        # A missing database means that the table is missing too.
        if mistake.name == "no-table":
            return False
        raise


def require_branch(region: RegionView) -> Document:
    """Return the branch for the pull request. Raise Mistake if it doesn't exist, or Pending if it isn't available."""
    branch = (region.branches(LIBRARY) or {}).get(BRANCH) if region.cluster(LIBRARY) else None
    if branch is None:
        raise Mistake(
            "no-branch",
            f"`{LIBRARY}` has no branch `{BRANCH}`.",
            f"The branch `{BRANCH}`.",
            "Create it with `rds.create_branch`. A branch that has expired or was deleted has to be created again.",
        )
    if branch["Status"] == "deleting":
        raise Mistake(
            "deleting",
            f"`{BRANCH}` is being deleted.",
            f"An available branch `{BRANCH}`.",
            "Wait until it is gone, with the waiter `branch_deleted`, and create it again.",
        )
    if branch["Status"] != "available":
        raise Pending(
            "not-available",
            f"`{BRANCH}` is {branch['Status']}.",
            "It's available.",
            'Wait for it with `rds.get_waiter("branch_available")`, then check again.',
        )
    return branch


def accidental_delete_time(region: RegionView) -> datetime:
    """Return when Pat deleted the loans. Raise Mistake `no-friday` if that cell hasn't run yet."""
    query = f"select extract(epoch from max(at))::float8 from diary where {IS_MISTAKE_SQL}"
    ((at,),) = query_writer(region, require_cluster(region, LIBRARY), query)
    if at is None:
        raise Mistake(
            "no-friday",
            "The table `diary` has no record of Pat's `delete`.",
            "The loans and the mistake from section 1.",
            "Run the first code cell of section 1.",
        )
    return from_epoch(at)


def format_loan_range(numbers: Iterable[int]) -> str:
    """Format loan numbers as in "60 loans (1 to 60)"."""
    ordered = sorted(numbers)
    return f"{len(ordered)} loans ({ordered[0]} to {ordered[-1]})" if ordered else "no loans"


def delete_cluster_code(cluster: str) -> str:
    """Return notebook code that deletes a cluster, given as a Python expression."""
    return f"{cluster}.delete()\n"


def restore_cluster_code(cluster: str, arguments: str) -> str:
    """Return notebook code for a point-in-time restore of `library` into a new cluster."""
    return (
        "rds.restore_db_cluster_to_point_in_time(\n"
        f'    DBClusterIdentifier="{cluster}", SourceDBClusterIdentifier="library", {arguments}\n'
        ")\n"
    )


def query_code(cluster: str, statement: str) -> str:
    """Return notebook code that runs a statement on a cluster, given as a Python expression."""
    return f'{cluster}.query("{statement}")\n'


def create_snapshot_code(name: str, cluster: str) -> str:
    """Return notebook code that creates a cluster snapshot and waits for it."""
    return (
        f'rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier="{name}", DBClusterIdentifier="{cluster}")\n'
        f'rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier="{name}")\n'
    )
