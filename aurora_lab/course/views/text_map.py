"""Formats the region's live state as text, for the map's labels, terminals and screen readers. It does no I/O."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from aurora_lab.common.wording import join_names, pluralize
from aurora_lab.course.views.map_replication import (
    Replication,
    find_replications,
    find_server_replications,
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
SYMBOLS = {WRITER: "◆", PRIMARY: "◆", READER: "○", REPLICA: "○", STANDBY: "□"}
READ_ONLY = "read-only"
ACCEPTS_WRITES = "accepts writes"
SHARED_VOLUME_LABEL = "one shared cluster volume holds every commit"
DEPLOYMENT_ROLES = {
    ("blue", False): "blue (production)",
    ("green", False): "green (staging)",
    ("blue", True): "blue (former production)",
    ("green", True): "green (now production)",
}
"""By color, and by whether the deployment has switched over."""
IN_SYNC = "in-sync"
IDLE = "idle"
UP_TO_DATE_NODE_STATES = frozenset({IN_SYNC, IDLE, "starting"})
"""States of a storage node that has missed no WAL."""
TRANSIENT_NODE_STATES = frozenset({IDLE, "starting", "catching-up"})
"""States of a storage node that is not in sync and has no fault."""
MAX_RECENT_LINES = 5
DSQL_KIND = "DsqlCluster"
WRITE_QUORUM_LABEL = f"write quorum ({AURORA_QUORUM.write} of {AURORA_QUORUM.copies})"
READ_QUORUM_LABEL = f"read quorum ({AURORA_QUORUM.read} of {AURORA_QUORUM.copies})"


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


def format_lsn(lsn: object) -> str:
    """Format an LSN as PostgreSQL does, or return "-" if there is none."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}" if isinstance(lsn, int) else "-"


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


def format_cluster_status(cluster: LiveState) -> str:
    if cluster.get("is_region_down"):
        return "unreachable"
    source = cluster.get("replica_of")
    return f"{cluster['status']}, read replica of {source}" if source else str(cluster["status"])


def format_title(database: LiveState) -> str:
    if database.get("is_rds"):
        names = [item["id"] for item in database["instances"] if item["role"] == PRIMARY] or [database["id"]]
        return f"RDS instance{'s' if len(names) > 1 else ''} {join_names(names)}"
    return f"cluster {database['id']}: {format_cluster_status(database)}"


def format_subtitle(database: LiveState) -> str:
    """Return a database's part in a global database or a deployment, its version if that differs, and "read-only"."""
    parts = []
    if member := database.get("global"):
        role = "primary" if member["is_primary"] else "secondary"
        parts.append(f"{database['region']}, {role} of global database {member['id']}")
    if deployment := database.get("deployment"):
        parts.append(DEPLOYMENT_ROLES[deployment["color"], deployment["is_switched"]])
    if database.get("shows_version") and database.get("engine_version"):
        parts.append(f"version {database['engine_version']}")
    if database.get("is_read_only") and not database.get("is_region_down"):
        parts.append(READ_ONLY)
    return ", ".join(parts)


def format_replication_state(link: Replication) -> str:
    """Return why a link has stopped, or how far its target is behind. It is "" if that hasn't been measured."""
    if link.stop_reason:
        return link.stop_reason
    if link.is_synchronous:
        return "synchronous"
    if link.lag_bytes:
        return f"lag {math.ceil(link.lag_bytes / 1000):,} kB"
    if link.lag_ms:
        return f"lag {format_lag(link.lag_ms)}"
    return "caught up" if 0 in (link.lag_ms, link.lag_bytes) else ""


def format_replication_ends(link: Replication) -> str:
    target = "its standby" if link.is_synchronous else link.target["id"]
    return f"{'no ' if link.stop_reason else ''}replication from {link.source['id']} to {target}"


def format_replication(link: Replication) -> str:
    return ": ".join(filter(None, [format_replication_ends(link), format_replication_state(link)]))


def is_behind(link: Replication) -> bool:
    """Return whether an RDS replica that no longer receives changes was last seen at an earlier LSN than its source."""
    lsns = link.target.get("lsn"), link.source.get("lsn")
    return bool(link.failure and not link.inactivity and lsns[0] and lsns[1] and lsns[0] < lsns[1])


def describe_unreplicated_writes(link: Replication) -> str:
    """Say what a stopped link to a present or former RDS replica means for the data, or return ""."""
    if (
        not link.stop_reason
        or link.is_synchronous
        or link.source.get("standby")
        or link.target["status"] == "creating"
    ):
        return ""
    return f"Writes that didn't reach {link.target['id']} are only on the disk of {link.source['id']}."


def format_proxy_load(proxy: LiveState) -> list[str]:
    """Return the counts of a proxy's clients, of its database connections, and of those that are pinned."""
    return [
        pluralize(proxy["clients"], "client"),
        pluralize(proxy["connections"], "DB connection"),
        f"{proxy['pinned']} pinned",
    ]


def format_outages(database: LiveState) -> list[str]:
    """Return the Region or the AZs that are down for a database."""
    return [database["region"]] if database.get("is_region_down") else database.get("failed_zones", [])


def unique_problems(items: Iterable[LiveState]) -> list[str]:
    """Return the reasons why clusters and instances aren't running, without duplicates."""
    causes = (cause for item in items for cause in (item.get("problem"), *item.get("proxy_problems", ())))
    return list(dict.fromkeys(str(cause) for cause in causes if cause))


def format_connections_and_lag(item: LiveState) -> str:
    """Format an instance's connection count and, for a reader, its lag. An RDS replica's lag is on its arrow."""
    connections = pluralize(int(item.get("connections") or 0), "connection")
    lag = item.get("lag_ms")
    return (
        connections if lag is None or item.get("role") != READER else f"{connections}, lag {format_lag(lag)}"
    )


def format_lag(lag_ms: float) -> str:
    """Format a lag, rounded so that it stays readable while it changes."""
    if lag_ms >= 10_000:
        return f"{lag_ms / 1000:.0f} s"
    if lag_ms >= 1000:
        return f"{lag_ms / 1000:.1f} s"
    return f"{lag_ms:.0f} ms"


def format_tier_and_class(item: LiveState) -> str:
    """Format an instance's promotion tier, and its class or serverless ACUs."""
    parts = [] if item.get("tier") is None else [f"tier {item['tier']}"]
    acus = (item.get("serverless") or {}).get("acus")
    if acus is not None:
        parts.append(f"serverless {acus:g} ACU{'' if acus == 1 else 's'}")
    elif item.get("class"):
        parts.append(str(item["class"]))
    return ", ".join(parts)


def instance_lines(item: LiveState) -> list[str]:
    """Return the lines of an instance's box: its status, its size and its load.

    In a failover's step, a note replaces the load, which wasn't recorded.
    """
    status = ", ".join(filter(None, [item["role"], instance_status(item), item.get("access")]))
    if item["role"] == STANDBY:
        return [status]
    return [status, format_tier_and_class(item), item.get("note", format_connections_and_lag(item))]


def has_lost_quorum(volume: LiveState) -> bool:
    """Return whether faults have left too few storage nodes for a commit. An ordinary failover doesn't count."""
    return bool(volume["nodes"]) and not AURORA_QUORUM.can_write(count_nodes_up(volume))


def count_nodes_up(volume: LiveState) -> int:
    """Count the storage nodes without a fault, whether or not they are in sync."""
    return sum(node["state"] in {IN_SYNC, *TRANSIENT_NODE_STATES} for node in volume["nodes"])


def format_volume_health(volume: LiveState) -> str:
    """Describe how many storage nodes are in sync, and whether commits can proceed."""
    nodes = volume["nodes"]
    if any(node["state"] == IDLE for node in nodes):
        return f"no writer is running; {count_nodes_up(volume)} of {len(nodes)} storage nodes are up"
    # If a node is catching up, it has missed WAL, so commits really have to wait.
    if not volume["write_quorum"] and all(node["state"] in UP_TO_DATE_NODE_STATES for node in nodes):
        return "the writer is connecting to the storage nodes"
    in_sync = sum(node["state"] == IN_SYNC for node in nodes)
    meaning = "commits succeed" if volume["write_quorum"] and not volume.get("is_blocked") else "commits wait"
    if volume.get("is_read_only"):
        meaning = "writes are refused"
    return f"{in_sync} of {len(nodes)} storage nodes in sync, {meaning}"


def format_volume_details(volume: LiveState) -> list[str]:
    """Return lines about a volume's intact quorums and its LSNs (FACTS 2.24, 2.28), or none without LSNs."""
    if not volume["vcl"]:
        return []
    # The map's positions are decimal, as in lesson 04's tables.
    lsns = f"log complete to VCL {volume['vcl']}, durable to VDL {volume['vdl']}"
    return [f"✓ {WRITE_QUORUM_LABEL}, ✓ {READ_QUORUM_LABEL}", lsns] if volume["write_quorum"] else [lsns]


def describe_lost_quorum(volume: LiveState) -> list[tuple[str, bool]]:
    """Return (line, is_failure) pairs that say what a lost quorum stops, and what still works.

    The read quorum is for recovery, not for queries (FACTS 2.34, 2.41), although its name suggests otherwise.
    """
    if not has_lost_quorum(volume):
        return []
    no_commits = (f"✗ {WRITE_QUORUM_LABEL} lost: no commit is confirmed", True)
    if volume["read_quorum"]:
        return [no_commits, (f"✓ {READ_QUORUM_LABEL}: a new writer can recover the volume", False)]
    return [
        no_commits,
        (f"✗ {READ_QUORUM_LABEL} lost: no new writer can recover the volume", True),
        ("in the lab, running instances still answer queries", False),
    ]


def node_symbol(node: LiveState) -> str:
    if node["state"] == IN_SYNC:
        return "✓"
    return "…" if node["state"] in TRANSIENT_NODE_STATES else "✗"


def format_node_scl(node: LiveState, prefix: str = "") -> str:
    """Format the LSN up to which a storage node has WAL without gaps, or return "" if it has none yet."""
    return f"{prefix}SCL {node['scl']}" if node["scl"] else ""


def format_event(event: LiveState) -> str:
    return f"{format_local_time(event['at'])} {event['SourceIdentifier']}: {event['Message']}"


def format_connection(connection: LiveState) -> str:
    """Format a connection's time, endpoint and instance."""
    labels = {
        ".cluster-ro-": "reader endpoint of ",
        ".cluster-custom-": "custom endpoint ",
        ".cluster-": "cluster endpoint of ",
        ".global-": "global writer endpoint of ",
        ".dsql.": "endpoint of DSQL cluster ",
    }
    if ".proxy-" in connection["host"]:
        return (
            f"{format_local_time(connection['at'])} through the proxy {first_dns_label(connection['host'])}"
        )
    kind = next(
        (label for fragment, label in labels.items() if fragment in connection["host"]), "instance endpoint "
    )
    return (
        f"{format_local_time(connection['at'])} through the {kind}{first_dns_label(connection['host'])} to "
        f"{connection['instance']}"
    )


def format_local_time(timestamp: str) -> str:
    """Format an ISO 8601 timestamp as the local time of day."""
    return datetime.fromisoformat(timestamp).astimezone().strftime("%H:%M:%S")


def format_preamble(state: LiveState, cluster: str | None) -> list[str]:
    """Return the lines above the databases: an undo, the resources without servers, or that there is nothing."""
    resources = [] if cluster else state.get("resources", [])
    lines = [f"{item['noun']} {item['id']}: {item['status']}" for item in resources[-MAX_RECENT_LINES:]]
    if len(resources) > len(lines):
        lines.append("and others")
    has_servers = bool(select_databases(state, cluster))
    if not has_servers and any(item["kind"] == DSQL_KIND for item in resources):
        lines.append("DSQL has one endpoint, and no instances for you to manage.")
    if lesson := state.get("undone_lesson"):
        return [
            f"The lab is undoing a cell's last run. Lesson {lesson}'s databases are back in a moment.",
            *lines,
        ]
    if lines or has_servers:
        return lines
    if state.get("lesson"):
        return ["This lesson has no databases at the moment."]
    return [
        f"There is no cluster {cluster} in the region." if cluster else "There are no clusters in the lab."
    ]


def has_lost_key(cluster: LiveState) -> bool:
    return str(cluster.get("status")).startswith("inaccessible-encryption-credentials")


def had_lost_quorum(cluster: LiveState) -> bool:
    """A step of a recorded failover has no nodes, but only the number of those that had failed."""
    return not AURORA_QUORUM.can_write(AURORA_QUORUM.copies - cluster.get("failed_node_count", 0))


def format_volume_remarks(cluster: LiveState) -> list[str]:
    failed = cluster.get("failed_node_count")
    is_clone = cluster.get("is_clone") and "deployment" not in cluster  # Green does get blue's changes.
    remarks = {
        f"✗ {failed} of {AURORA_QUORUM.copies} storage nodes down": failed,
        "✗ unreadable": has_lost_key(cluster),
        "a clone: it shares the pages that neither side has changed": is_clone,
    }
    return [remark for remark, applies in remarks.items() if applies]


def format_omitted(state: LiveState) -> str:
    lessons = [f"lesson {number}" for number in state.get("omitted_lessons", ())]
    return f"Not shown: the databases of {join_names(lessons)}." if lessons else ""


def render_text_map(state: LiveState, cluster: str | None) -> str:
    databases = select_databases(state, cluster)
    parts = [_database_lines(item) for item in databases]
    if links := [format_replication(link) for link in find_replications(databases)]:
        parts.append(links)
    if preamble := format_preamble(state, cluster):
        parts.insert(0, preamble)
    if omitted := format_omitted(state):
        parts.append([omitted])
    parts += [[title, *(f"  {line}" for line in lines)] for title, lines in recent_activity(state)]
    return "\n\n".join(map("\n".join, parts))


def recent_activity(state: LiveState) -> list[tuple[str, list[str]]]:
    """Return (heading, lines) for the latest events and connections, omitting empty sections."""
    sections = [
        ("Events", [format_event(item) for item in (state.get("events") or [])[-MAX_RECENT_LINES:]]),
        (
            "Recent connections",
            [format_connection(item) for item in (state.get("connections") or [])[-MAX_RECENT_LINES:]],
        ),
    ]
    return [(title, lines) for title, lines in sections if lines]


def _database_lines(database: LiveState) -> list[str]:
    instances = database["instances"]
    lines = [
        *filter(None, [format_subtitle(database)]),
        *(f"{place} is down" for place in format_outages(database)),
        *unique_problems([database, *instances]),
        *(
            [f"{item['id']:<20} {item['az']:<12} {', '.join(instance_lines(item))}" for item in instances]
            or ["no instance"]
        ),
        *(f"the {route.label} points to {route.target_text}" for route in endpoint_routes(database)),
        *proxy_and_storage_lines(database),
        *(volume_lines(database["volume"]) if database.get("volume") else ()),
        *(f"cluster volume: {remark}" for remark in format_volume_remarks(database)),
    ]
    return [format_title(database), *(f"  {line}" for line in lines)]


def proxy_and_storage_lines(database: LiveState) -> Iterator[str]:
    for proxy in list_proxies(database):
        yield f"the proxy {proxy['id']} has {', '.join(format_proxy_load(proxy))}"
    if database.get("is_rds"):
        yield "each server has its own disk"
    elif database.get("is_beside_rds") and database.get("volume"):
        yield SHARED_VOLUME_LABEL
    for link in find_server_replications(database):
        if is_behind(link):
            yield f"the disk of {link.target['id']} is behind"
        yield from filter(None, [describe_unreplicated_writes(link)])


def volume_summary(volume: LiveState) -> list[str]:
    details = [*(line for line, _ in describe_lost_quorum(volume)), *format_volume_details(volume)]
    return [f"cluster volume: {format_volume_health(volume)}", *(f"  {line}" for line in details)]


def volume_lines(volume: LiveState) -> list[str]:
    zones = group_by_zone(volume["nodes"]).items()
    return [
        *volume_summary(volume),
        *(f"  {zone}: {'; '.join(map(format_node, nodes))}" for zone, nodes in zones),
    ]


def format_node(node: LiveState) -> str:
    return f"{node['id']} {node['state']}{format_node_scl(node, ', ')}"


def group_by_zone(items: Iterable[LiveState]) -> dict[str, list[LiveState]]:
    """Group instances or storage nodes by AZ, sorted by AZ."""
    grouped: dict[str, list[LiveState]] = {}
    for item in items:
        grouped.setdefault(str(item["az"]), []).append(item)
    return dict(sorted(grouped.items()))
