"""The view model that the SVG, terminal and text maps share: which databases they show, and in what state."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from aurora_lab.common.wording import join_names
from aurora_lab.course.views.map_replication import (
    Replication,
    order_for_comparison,
)
from aurora_lab.models.quorum import AURORA_QUORUM

LiveState = Mapping[str, Any]
"""The response to `GET /_lab/live`, or a part of it such as a cluster or an instance."""
WRITER = "writer"
READER = "reader"
CUSTOM = "custom"
GLOBAL = "global"
PROXY = "proxy"
PRIMARY = "primary"
REPLICA = "replica"
STANDBY = "standby"
"""An RDS Multi-AZ instance's standby serves no clients, so it must not look like a reader."""
READ_ONLY = "read-only"
ACCEPTS_WRITES = "accepts writes"
IN_SYNC = "in-sync"
IDLE = "idle"
UP_TO_DATE_NODE_STATES = frozenset({IN_SYNC, IDLE, "starting"})
"""States of a storage node that has missed no WAL."""
TRANSIENT_NODE_STATES = frozenset({IDLE, "starting", "catching-up"})
"""States of a storage node that is not in sync and has no fault."""


@dataclass(frozen=True, slots=True)
class EndpointRoute:
    """An endpoint, and the instances that it can currently resolve to."""

    kind: str
    """`writer`, `reader`, `global`, `custom` or `proxy`."""
    name: str
    """`cluster`, `reader`, `global`, or the identifier of a custom endpoint, a proxy or an RDS instance."""
    instances: tuple[str, ...]

    @property
    def label(self) -> str:
        labels = {CUSTOM: f"custom endpoint {self.name}", PROXY: f"proxy {self.name}"}
        return labels.get(self.kind, f"{self.name} endpoint")

    @property
    def target_text(self) -> str:
        """The instances as a list in prose, or "nothing"."""
        return join_names(self.instances) or "nothing"


def select_databases(state: LiveState, cluster: str | None = None) -> list[LiveState]:
    """Return what the map of `cluster`, or of everything, shows, in the map's order.

    An RDS instance gets the form of a cluster, whose "instances" are itself, its standby and its read replicas,
    even promoted ones. A database "is_compared" if its owner has another one on the map.
    """
    databases = [item for item in state["clusters"] if cluster in (None, "", item["id"])]
    if not cluster:
        databases += _group_rds_instances(state["databases"])
    return order_for_comparison(
        [
            _add_labels(item, [other for other in databases if other.get("owner") == item.get("owner")])
            for item in databases
        ]
    )


def _group_rds_instances(instances: Iterable[LiveState]) -> list[LiveState]:
    families: dict[tuple[str, str], list[LiveState]] = {}
    for item in sorted(instances, key=lambda item: (item.get("created_at", ""), bool(item.get("source")))):
        region = item.get("region", "")
        origin = item.get("source") or item.get("promoted_from") or ""
        family = families[region, item["id"]] = families.get((region, origin), [])
        family.extend(_rds_servers(item))
    return [
        {**servers[0], "is_rds": True, "instances": servers}
        for (_, name), servers in families.items()
        if servers[0]["id"] == name
    ]


def _rds_servers(item: LiveState) -> Iterator[LiveState]:
    yield {**item, "role": REPLICA if item.get("source") else PRIMARY}
    if standby := item.get("standby"):
        yield {
            **standby,
            "id": f"standby of {item['id']}",
            "standby_of": item["id"],
            "role": STANDBY,
            "status": "available" if standby["synchronous"] else "creating",
            "is_down": standby["az"] in item.get("failed_zones", ()),
        }


def _add_labels(database: LiveState, compared: Sequence[LiveState]) -> LiveState:
    """Add what tells a database from the others in `compared`, which includes it: its version, and who can write."""
    labeled = {
        **database,
        "is_compared": len(compared) > 1,
        "is_beside_rds": any(item.get("is_rds") for item in compared),
        "shows_version": len({item.get("engine_version") for item in compared}) > 1,
        "is_read_only": _is_read_only(database),
    }
    if volume := database.get("volume"):
        is_blocked = database.get("global", {}).get("blocks_commits")
        labeled["volume"] = {**volume, "is_read_only": labeled["is_read_only"], "is_blocked": is_blocked}
    shows_access = labeled["is_compared"] or labeled["is_read_only"] or database.get("is_rds")
    labeled["instances"] = [
        {
            **item,
            "is_up": is_running(item) and not item.get("is_down"),
            "access": _describe_access(labeled, item) if shows_access else "",
        }
        for item in database["instances"]
    ]
    return labeled


def _is_read_only(database: LiveState) -> bool:
    """Return whether a cluster as a whole refuses writes."""
    return bool(
        database.get("replica_of")
        or database.get("deployment", {}).get("is_read_only")
        or not database.get("global", {}).get("is_primary", True)
        or any(item["role"] == WRITER and item.get("is_read_only") for item in database["instances"])
    )


def _describe_access(database: LiveState, server: LiveState) -> str:
    """Return READ_ONLY, ACCEPTS_WRITES, or "" if a write would get no answer."""
    if server["role"] == STANDBY or not is_serving(server):
        return ""
    if database["is_read_only"] or server.get("is_read_only") or server["role"] in (READER, REPLICA):
        return READ_ONLY
    volume = database.get("volume")
    can_commit = database.get("is_rds") or (volume and volume["write_quorum"] and not volume["is_blocked"])
    return ACCEPTS_WRITES if can_commit and server.get("leads_to") and not server.get("is_blocked") else ""


def list_proxies(database: LiveState) -> list[LiveState]:
    targets = database["instances"] if database.get("is_rds") else [database]
    return [proxy for item in targets for proxy in item.get("proxies", ())]


def endpoint_routes(cluster: LiveState) -> list[EndpointRoute]:
    """Return a database's proxies and endpoints, without a cluster's instance endpoints, whose targets never change."""
    proxies = [EndpointRoute(PROXY, item["id"], tuple(item["leads_to"])) for item in list_proxies(cluster)]
    if cluster.get("is_rds"):
        return proxies + [
            EndpointRoute(WRITER if item["role"] == PRIMARY else READER, item["id"], tuple(item["leads_to"]))
            for item in cluster["instances"]
            if item["role"] != STANDBY
        ]
    targets = cluster.get("leads_to") or {}
    member = cluster.get("global") or {}
    reader = EndpointRoute(READER, "reader", tuple(targets.get(READER) or ()))
    return [
        *proxies,
        *([EndpointRoute(GLOBAL, GLOBAL, tuple(member["leads_to"]))] if member.get("is_primary") else []),
        EndpointRoute(WRITER, "cluster", tuple(targets.get(WRITER) or ())),
        *([] if cluster.get("hides_reader_endpoint") else [reader]),
        *(
            EndpointRoute(CUSTOM, first_dns_label(item["endpoint"]), tuple(item.get("leads_to") or ()))
            for item in cluster.get("custom") or ()
        ),
    ]


def first_dns_label(host: object) -> str:
    return str(host).partition(".")[0]


def is_running(item: LiveState) -> bool:
    return bool(item.get("server", "running") == "running")


def instance_status(item: LiveState) -> str:
    """Return an instance's status. If it is "available" but paused or not running, say that instead."""
    if item.get("is_down"):
        return "down"
    pause = (item.get("serverless") or {}).get("pause")
    if item["status"] == "available" and pause:
        return str(pause)
    if item["status"] == "available" and not is_running(item):
        return "not responding" if item["server"] == "frozen" else "down"
    return str(item["status"])


def is_serving(item: LiveState) -> bool:
    """Return whether an instance is available and its server is running."""
    return instance_status(item) == "available"


def is_behind(link: Replication) -> bool:
    """Return whether an RDS replica that no longer receives changes was last seen at an earlier LSN than its source."""
    lsns = link.target.get("lsn"), link.source.get("lsn")
    return bool(link.failure and not link.inactivity and lsns[0] and lsns[1] and lsns[0] < lsns[1])


def unique_problems(items: Iterable[LiveState]) -> list[str]:
    """Return the reasons why clusters and instances aren't running, without duplicates."""
    causes = (cause for item in items for cause in (item.get("problem"), *item.get("proxy_problems", ())))
    return list(dict.fromkeys(str(cause) for cause in causes if cause))


def has_lost_quorum(volume: LiveState) -> bool:
    """Return whether faults have left too few storage nodes for a commit. An ordinary failover doesn't count."""
    return bool(volume["nodes"]) and not AURORA_QUORUM.can_write(count_nodes_up(volume))


def count_nodes_up(volume: LiveState) -> int:
    """Count the storage nodes without a fault, whether or not they are in sync."""
    return sum(node["state"] in {IN_SYNC, *TRANSIENT_NODE_STATES} for node in volume["nodes"])


def has_lost_key(cluster: LiveState) -> bool:
    return str(cluster.get("status")).startswith("inaccessible-encryption-credentials")


def had_lost_quorum(cluster: LiveState) -> bool:
    """A step of a recorded failover has no nodes, but only the number of those that had failed."""
    return not AURORA_QUORUM.can_write(AURORA_QUORUM.copies - cluster.get("failed_node_count", 0))


def group_by_zone(items: Iterable[LiveState]) -> dict[str, list[LiveState]]:
    """Group instances or storage nodes by AZ, sorted by AZ."""
    grouped: dict[str, list[LiveState]] = {}
    for item in items:
        grouped.setdefault(str(item["az"]), []).append(item)
    return dict(sorted(grouped.items()))
