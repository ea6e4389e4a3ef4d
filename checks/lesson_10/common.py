"""Shared by the checks of lesson 10: the global database, its event logs, and notebook code for wrong answers."""

import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, RegionGoneError, RegionView

from ..common import query_instance, require_cluster, zone_events, zone_outages

GIVEN_NAMES = [
    "cluster oregon",
    "cluster saturday",
    "instance oregon-[1-9]",
    "instance saturday-[1-9]",
    "instance ireland-[1-9] in eu-west-1",
]
ASKED_NAMES = [
    "global database tickets",
    "cluster ireland in eu-west-1",
    "snapshot rds:unplanned-global-failover-oregon-*",
    "snapshot rds:unplanned-global-failover-ireland-* in eu-west-1",
]
GLOBAL_CLUSTER = "tickets"
DATABASE = "tickets"
REGION_BY_CLUSTER = {"oregon": "us-west-2", "ireland": "eu-west-1", "saturday": "us-west-2"}
PROMOTION_EVENTS = {
    "switchover": re.compile(r"New primary DB cluster (\S+) in Region \S+ was successfully promoted\."),
    "failover": re.compile(r"Global failover to DB cluster (\S+) in Region \S+ completed\."),
}
END_OUTAGE_COMMAND = '`lab.fault("region", "us-west-2", "undo")`'

CREATE_IRELAND_CODE = (
    'rds["ireland"].create_db_cluster(DBClusterIdentifier="ireland", Engine="aurora-postgresql",\n'
    '    GlobalClusterIdentifier="tickets")\n'
)


@dataclass(frozen=True, slots=True)
class PrimaryChange:
    """A switchover or failover of the global database, read from the event log."""

    at: datetime
    kind: str
    new_primary: str
    is_outage_failover: bool
    """Whether it was a failover while Oregon was down."""


def cluster_region(region: RegionView, cluster: str) -> RegionView:
    """Return a view of the Region that hosts one of the lesson's clusters."""
    return region.in_region(REGION_BY_CLUSTER[cluster])


def require_global_cluster(region: RegionView) -> Document:
    """Return the global cluster from Ireland's API, since Oregon may be down. Raise Mistake `no-global`."""
    global_cluster = cluster_region(region, "ireland").global_cluster(GLOBAL_CLUSTER)
    if global_cluster is None:
        raise Mistake(
            "no-global",
            f"There is no global database `{GLOBAL_CLUSTER}`.",
            f"`{GLOBAL_CLUSTER}`, with `oregon` and `ireland` in it.",
            "`create_global_cluster` creates it: that's the first step of section 1.",
        )
    return global_cluster


def global_members(global_cluster: Document) -> dict[str, bool]:
    """Map the name of each member cluster to whether it is the primary."""
    return {
        item["DBClusterArn"].split(":")[-1]: item["IsWriter"]
        for item in global_cluster["GlobalClusterMembers"]
    }


def primary_cluster_name(global_cluster: Document) -> str:
    """Return the name of the primary cluster, or '' if there is none."""
    return next((name for name, is_primary in global_members(global_cluster).items() if is_primary), "")


def is_region_up(region: RegionView, cluster: str) -> bool:
    """Return whether the API of the cluster's Region responds."""
    try:
        cluster_region(region, cluster).cluster(cluster)
    except RegionGoneError:
        return False
    return True


def require_oregon_up(region: RegionView) -> None:
    """Raise Mistake `oregon-is-dark` if Oregon is down."""
    if not is_region_up(region, "oregon"):
        require_global_cluster(region)  # raises if Ireland is down too: then the whole lab has stopped
        raise Mistake(
            "oregon-is-dark",
            "Oregon is down, and this check needs to reach it.",
            "Both Regions are up.",
            "Section 4 takes Oregon down. If that's where you are, continue there. To work on this exercise instead, "
            f"end the outage with {END_OUTAGE_COMMAND}, and run `oregon.wait_until_available()`.",
        )


def primary_changes(region: RegionView) -> list[PrimaryChange]:
    """Return all switchovers and failovers that the reachable Regions have logged, oldest first."""
    event_logs = {
        name: cluster_region(region, name).events(name)
        for name in ("oregon", "ireland")
        if is_region_up(region, name)
    }
    oregon_events = zone_events(event_logs.get("oregon", ()))

    def was_oregon_down(at: datetime) -> bool:
        if "oregon" not in event_logs:  # It is still down.
            return True
        earlier = [event for event in oregon_events if event.at <= at]
        return bool(earlier) and earlier[-1].is_down

    changes = [
        PrimaryChange(event["Date"], kind, match[1], kind == "failover" and was_oregon_down(event["Date"]))
        for events in event_logs.values()
        for event in events
        for kind, pattern in PROMOTION_EVENTS.items()
        if (match := pattern.fullmatch(event["Message"]))
    ]
    return sorted(changes, key=lambda change: change.at)


def latest_outage_failover(region: RegionView) -> PrimaryChange | None:
    """Return the latest failover to Ireland while Oregon was down, or None."""
    return next((change for change in reversed(primary_changes(region)) if change.is_outage_failover), None)


def require_outage_failover(region: RegionView) -> None:
    """Raise Mistake `not-open` unless Ireland has taken over during an Oregon outage."""
    require_global_cluster(region)
    if latest_outage_failover(region) is None:
        raise Mistake(
            "not-open",
            "Ireland hasn't taken over during an Oregon outage yet.",
            "The failover of section 4.",
            "Fail over to Ireland first.",
        )


def oregon_outage_times(region: RegionView) -> list[datetime]:
    """Return when Oregon's AZs went down, oldest first. Raise RegionGoneError while Oregon is down."""
    events = cluster_region(region, "oregon").events("oregon")
    return [at for at, _ in zone_outages(events)]


def query_cluster(region: RegionView, cluster: str, query: str, *parameters: Any) -> list[tuple[Any, ...]]:
    """Run a query on any available instance of a cluster. Raise Mistake `no-instance` or `not-available`."""
    view = cluster_region(region, cluster)
    statuses = {name: item["DBInstanceStatus"] for name, item in view.instances(cluster).items()}
    for name, status in statuses.items():
        if status == "available":
            return query_instance(view, name, DATABASE, query, *parameters)
    require_cluster(view, cluster)
    if not statuses:
        raise Mistake(
            "no-instance",
            f"`{cluster}` has no instance.",
            "An instance that can answer queries.",
            f'Create one with `{cluster}.add_instance(size="db.r6g.large")`.',
        )
    raise Mistake(
        "not-available",
        " ".join(f"`{name}` is {status}." for name, status in statuses.items()),
        "It's available.",
        f"Wait with `{cluster}.wait_until_available()`, then check again.",
    )


def ireland_hosts(region: RegionView) -> list[str]:
    """Return the reader endpoint and the instance endpoints of the secondary in Ireland."""
    view = cluster_region(region, "ireland")
    instance_hosts = [
        item["Endpoint"]["Address"] for item in view.instances("ireland").values() if "Endpoint" in item
    ]
    return [require_cluster(view, "ireland")["ReaderEndpoint"], *instance_hosts]


def format_seats(seats: dict[int, str] | set[int] | list[int]) -> str:
    """Format the first four seat numbers for a message."""
    ordered = sorted(seats)
    text = ", ".join(map(str, ordered[:4]))
    return f"{text} and {len(ordered) - 4} more" if len(ordered) > 4 else text or "none"
