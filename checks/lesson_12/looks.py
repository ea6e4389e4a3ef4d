from collections.abc import Iterable
from datetime import datetime
from typing import Any

from aurora_lab.course.exercises import Mistake, Pending
from aurora_lab.course.region_view import Document, Login, RegionView

from ..looks import cluster_of, moment, rows_of, writer_of

LIBRARY = "library"
FRIDAY = "library-friday"
DATABASE = "library"
BEFORE, LAST = 60, 80
"""The loans before Pat's mistake, and all of them."""
TRY, OWN = "library-try", "library-own"
BRANCH = "pr-7"
LOGIN = Login("librarian", "quiet-please-12", DATABASE)


def rows(region: RegionView, cluster: Document, query: str, *parameters: Any) -> list[tuple[Any, ...]]:
    """Rows of a query on a cluster's writer."""
    return rows_of(region, writer_of(cluster), DATABASE, query, *parameters)


def loans(region: RegionView, cluster: Document) -> dict[int, datetime]:
    """When each loan that a cluster has was made, by its number. Raises Mistake where it has no such table."""
    if cluster["DBClusterIdentifier"] != LIBRARY and not _has_loans(region, cluster):
        name = cluster["DBClusterIdentifier"]
        raise Mistake(
            "not-restored",
            f"`{name}` has no table `loans`.",
            "A cluster that was restored from `library`.",
            "Either it was created empty, or restored to a moment before there was a table. Remove it with "
            f'`lab.cluster("{name}").delete()`, and restore it again.',
        )
    found = rows(region, cluster, "select number, extract(epoch from at)::float8 from loans")
    return {int(number): moment(at) for number, at in found}


def _has_loans(region: RegionView, cluster: Document) -> bool:
    try:
        return rows(region, cluster, "select to_regclass('loans') is not null") == [(True,)]
    except Mistake as mistake:
        # Without a database of this name, there is no table either.
        if mistake.name == "no-table":
            return False
        raise


def branch_of(region: RegionView) -> Document:
    """The branch for the pull request. Raises Mistake where it isn't there, or not ready."""
    branch = region.branches(LIBRARY).get(BRANCH) if region.cluster(LIBRARY) else None
    if branch is None:
        raise Mistake(
            "no-branch",
            f"`{LIBRARY}` has no branch `{BRANCH}`.",
            f"The branch `{BRANCH}`.",
            "`rds.create_branch` creates it. Did it print an error? If you had one, its time may be over: create "
            "another one.",
        )
    if branch["Status"] != "available":
        raise Pending(
            "not-available",
            f"`{BRANCH}` is {branch['Status']}.",
            "It is available.",
            'Wait for it with `rds.get_waiter("branch_available")`, then check again.',
        )
    return branch


def mistake_of_pat(region: RegionView) -> datetime:
    """When Pat deleted the loans. Raises Mistake where it is still Friday morning."""
    query = "select extract(epoch from max(at))::float8 from diary where who = 'Pat'"
    ((at,),) = rows(region, cluster_of(region, LIBRARY), query)
    if at is None:
        raise Mistake(
            "no-friday",
            "Pat hasn't been here yet: the diary is empty.",
            "The Friday from section 1.",
            "Run the cell where Kim lends out 60 books and Pat cleans up.",
        )
    return moment(at)


def span(numbers: Iterable[int]) -> str:
    """How many loans, and from which to which."""
    found = sorted(numbers)
    return f"{len(found)} loans ({found[0]} to {found[-1]})" if found else "no loans"


# What wrong answers are made of.


def remove(cluster: str) -> str:
    return f"{cluster}.delete()\n"


def restore(cluster: str, how: str) -> str:
    return (
        "rds.restore_db_cluster_to_point_in_time(\n"
        f'    DBClusterIdentifier="{cluster}", SourceDBClusterIdentifier="library", {how}\n'
        ")\n"
    )


def psql(cluster: str, statement: str) -> str:
    return f'!psql -q -h "${cluster}" -c "{statement}"\n'


ADD_FRIDAY = "friday.add()\n"


def take_snapshot(name: str, cluster: str) -> str:
    return (
        f'rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier="{name}", DBClusterIdentifier="{cluster}")\n'
        f'rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier="{name}")\n'
    )
