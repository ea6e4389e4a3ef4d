import re
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, RegionGoneError, RegionView

from ..looks import cluster_of, rows_of

WORLD = "tickets"
DATABASE = "tickets"
HOMES = {"oregon": "us-west-2", "ireland": "eu-west-1", "saturday": "us-west-2"}
"""The clusters, and the Region of each."""
MOVED = {
    "switchover": re.compile(r"New primary DB cluster (\S+) in Region \S+ was successfully promoted\."),
    "failover": re.compile(r"Global failover to DB cluster (\S+) in Region \S+ completed\."),
}
AZ = re.compile(r"AZ \S+ is (out|back)")
LIGHTS_ON = '`lab.fault("region", "us-west-2", "undo")`'


@dataclass(frozen=True, slots=True)
class Move:
    """One change of the writer's Region, as the event log tells it."""

    at: datetime
    kind: str
    to: str
    rescue: bool
    """Whether it was a failover while Oregon was dark."""


def at_home(region: RegionView, cluster: str) -> RegionView:
    """The Region in which a cluster of the lesson is."""
    return region.in_region(HOMES[cluster])


def the_world(region: RegionView) -> Document:
    """The global database, as Ireland tells it: Oregon may be down. Raises Mistake `no-global`."""
    found = at_home(region, "ireland").global_cluster(WORLD)
    if found is None:
        raise Mistake(
            "no-global",
            f"There is no global database `{WORLD}`.",
            f"`{WORLD}`, with `oregon` and `ireland` in it.",
            "`create_global_cluster` creates it: that's the first step of 10.1.",
        )
    return found


def members(world: Document) -> dict[str, bool]:
    """The clusters of a global database, and whether each is the writer's."""
    return {item["DBClusterArn"].split(":")[-1]: item["IsWriter"] for item in world["GlobalClusterMembers"]}


def writer_of(world: Document) -> str:
    """The cluster that writes; empty where there is none."""
    return next((name for name, writes in members(world).items() if writes), "")


def answers(region: RegionView, cluster: str) -> bool:
    """Whether the Region of a cluster is there."""
    try:
        at_home(region, cluster).cluster(cluster)
    except RegionGoneError:
        return False
    return True


def need_oregon(region: RegionView) -> None:
    """Raises Mistake `oregon-is-dark`."""
    if not answers(region, "oregon"):
        the_world(region)  # if Ireland doesn't answer either, it's the lab that is gone
        raise Mistake(
            "oregon-is-dark",
            "Oregon is dark, and this check has to look there.",
            "Both Regions answer.",
            f"Part 4 turns out the lights. If that's where you are, carry on there. To work on this exercise instead, "
            f"turn them back on with {LIGHTS_ON}, and wait with `oregon.settle()`.",
        )


def moves(region: RegionView) -> list[Move]:
    """Every change of the writer's Region, oldest first, of the Regions that answer."""
    logs = {
        name: at_home(region, name).events(name) for name in ("oregon", "ireland") if answers(region, name)
    }
    zones = [
        (event["Date"], told[1]) for event in logs.get("oregon", ()) if (told := AZ.match(event["Message"]))
    ]

    def dark(at: datetime) -> bool:
        return "oregon" not in logs or [state for since, state in zones if since <= at][-1:] == ["out"]

    found = [
        Move(event["Date"], kind, told[1], kind == "failover" and dark(event["Date"]))
        for log in logs.values()
        for event in log
        for kind, words in MOVED.items()
        if (told := words.fullmatch(event["Message"]))
    ]
    return sorted(found, key=lambda move: move.at)


def rescue(region: RegionView) -> Move | None:
    """The last time that Ireland took over while Oregon was dark."""
    return next((move for move in reversed(moves(region)) if move.rescue), None)


def need_rescue(region: RegionView) -> None:
    """Raises Mistake `not-open`."""
    the_world(region)
    if rescue(region) is None:
        raise Mistake(
            "not-open",
            "Ireland hasn't taken over from a dark Oregon yet.",
            "The failover of part 4.",
            "Do 10.4 first.",
        )


def outages(region: RegionView) -> list[datetime]:
    """When it was dark in Oregon, oldest first. Raises RegionGoneError while it is."""
    told = at_home(region, "oregon").events("oregon")
    return [event["Date"] for event in told if (zone := AZ.match(event["Message"])) and zone[1] == "out"]


def rows(region: RegionView, cluster: str, query: str, *parameters: Any) -> list[tuple[Any, ...]]:
    """Rows of a query on an instance of a cluster, whatever it's called. Raises Mistake `not-available`."""
    there = at_home(region, cluster)
    statuses = {name: item["DBInstanceStatus"] for name, item in there.instances(cluster).items()}
    for name, status in statuses.items():
        if status == "available":
            return rows_of(there, name, DATABASE, query, *parameters)
    cluster_of(there, cluster)
    if not statuses:
        raise Mistake(
            "no-instance",
            f"`{cluster}` has no instance.",
            "An instance that can answer queries.",
            f"Create one with `{cluster}.add()`.",
        )
    raise Mistake(
        "not-available",
        " ".join(f"`{name}` is {status}." for name, status in statuses.items()),
        "It's available.",
        f"Wait with `{cluster}.settle()`, then check again.",
    )


def nearby(region: RegionView) -> list[str]:
    """The host names that lead to the copy in Ireland."""
    there = at_home(region, "ireland")
    own = [item["Endpoint"]["Address"] for item in there.instances("ireland").values() if "Endpoint" in item]
    return [cluster_of(there, "ireland")["ReaderEndpoint"], *own]


def some(seats: dict[int, str] | set[int] | list[int]) -> str:
    """A few seats as a sentence has them."""
    found = sorted(seats)
    shown = ", ".join(map(str, found[:4]))
    return f"{shown} …" if len(found) > 4 else shown or "none"


# What wrong answers are made of.
IRELAND = (
    'rds["ireland"].create_db_cluster(DBClusterIdentifier="ireland", Engine="aurora-postgresql",\n'
    '    GlobalClusterIdentifier="tickets")\n'
)
NO_IRELAND = "ireland.delete()\n"
