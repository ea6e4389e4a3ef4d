"""Waits for a cluster's global database to be stable, and removes the cluster from it."""

from collections import defaultdict
from functools import partial
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.scenarios.waiting import (
    cluster_filters,
    cluster_progress_probe,
    poll_while_pending,
    wait_while,
)

SWITCHOVER_SECONDS = 60.0
"""Stall timeout for a switchover, or for rebuilding the old primary. Either usually takes seconds."""


def wait_for_global_sync(rds: Any, cluster: Document) -> bool:
    """Wait until the cluster is synchronized with its global database, and no switchover or failover is running.

    Return False if the cluster isn't in a global database. Raise StillWaitingError on a timeout.
    """
    if _find_global_cluster(rds, cluster) is None:
        return False
    name = cluster["DBClusterIdentifier"]

    def pending_reason() -> str:
        global_cluster = _find_global_cluster(rds, cluster)
        if global_cluster is None:
            return ""
        if global_cluster["Status"] != "available":
            status = global_cluster["Status"].replace("-", " ")
            return f"The global database {global_cluster['GlobalClusterIdentifier']} is still {status}."
        member = next(
            item for item in global_cluster["GlobalClusterMembers"] if _is_same_cluster(item, cluster)
        )
        is_connected = member["SynchronizationStatus"] == "connected"
        return "" if is_connected else f"{name} isn't in sync with its global database yet."

    advice = "If the writer's Region is down, waiting won't help: fail over first. If not, run this again."
    wait_while(pending_reason, SWITCHOVER_SECONDS, cluster_progress_probe(rds, name), advice)
    return True


def leave_global_database(rds: Any, cluster: Document) -> None:
    """Remove the cluster from its global database, and delete the global database if that leaves it empty.

    The primary can only leave last, so removing it removes all members. Raise StillWaitingError on a timeout.
    """
    global_cluster = _find_global_cluster(rds, cluster)
    if global_cluster is None:
        return
    members = sorted(global_cluster["GlobalClusterMembers"], key=lambda item: item["IsWriter"])
    params = {"GlobalClusterIdentifier": global_cluster["GlobalClusterIdentifier"]}
    leaving = (
        members
        if _is_same_cluster(members[-1], cluster)
        else [item for item in members if _is_same_cluster(item, cluster)]
    )
    for item in leaving:
        rds.remove_from_global_cluster(**params, DbClusterIdentifier=item["DBClusterArn"])
        wait_while(partial(_pending_removal_reason, rds, item), SWITCHOVER_SECONDS)
    if leaving == members:
        rds.delete_global_cluster(**params)


def wait_for_global_switchovers(region: str) -> None:
    """Wait until no global database is being changed, before `region` is taken down.

    If a Region went down during a switchover, no other Region could take over.
    """
    states: list[str] = []

    def pending_reason() -> str:
        for global_cluster in _describe_in_region(region, "describe_global_clusters")["GlobalClusters"]:
            states[:] = [global_cluster["Status"]]
            for member in global_cluster["GlobalClusterMembers"]:
                *_, member_region, _, _, name = member["DBClusterArn"].split(":")
                filters = cluster_filters(name)
                instances = _describe_in_region(member_region, "describe_db_instances", Filters=filters)[
                    "DBInstances"
                ]
                states.extend(item["DBInstanceStatus"] for item in instances)
            if set(states) != {"available"}:
                name = global_cluster["GlobalClusterIdentifier"]
                return f"The global database {name} is still being changed. {region} will go down once that's done."
        return ""

    poll_while_pending(pending_reason, SWITCHOVER_SECONDS, lambda: str(states))


def _describe_in_region(region: str, operation: str, **params: Any) -> Document:
    """Call an RDS operation in a Region. Return an empty response if the Region is already down."""
    try:
        return dict(getattr(boto3.client("rds", region_name=region), operation)(**params))
    except BotoCoreError, ClientError:
        return defaultdict(list)


def _is_same_cluster(member: Document, cluster: Document) -> bool:
    return bool(member["DBClusterArn"] == cluster["DBClusterArn"])


def _pending_removal_reason(rds: Any, cluster: Document) -> str:
    return (
        f"{cluster['DBClusterArn']} is still leaving its global database."
        if _find_global_cluster(rds, cluster)
        else ""
    )


def _find_global_cluster(rds: Any, cluster: Document) -> Document | None:
    global_clusters: list[Document] = rds.describe_global_clusters()["GlobalClusters"]
    return next(
        (
            global_cluster
            for global_cluster in global_clusters
            if any(_is_same_cluster(item, cluster) for item in global_cluster["GlobalClusterMembers"])
        ),
        None,
    )
