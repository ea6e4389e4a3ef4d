"""Formats the view model of `map_model.py` as text, for the map's labels, terminals and screen readers."""

import math
from collections.abc import Iterator
from datetime import datetime

from aurora_lab.common.wording import join_names, pluralize
from aurora_lab.course.views.map_model import (
    IDLE,
    IN_SYNC,
    PRIMARY,
    READ_ONLY,
    READER,
    REPLICA,
    STANDBY,
    TRANSIENT_NODE_STATES,
    UP_TO_DATE_NODE_STATES,
    WRITER,
    LiveState,
    count_nodes_up,
    endpoint_routes,
    first_dns_label,
    group_by_zone,
    has_lost_key,
    has_lost_quorum,
    instance_status,
    is_behind,
    list_proxies,
    select_databases,
    unique_problems,
)
from aurora_lab.course.views.map_replication import (
    Replication,
    find_replications,
    find_server_replications,
)
from aurora_lab.course.views.map_scaling import find_capacity_gauge, format_auto_scaling
from aurora_lab.models.quorum import AURORA_QUORUM

SYMBOLS = {WRITER: "◆", PRIMARY: "◆", READER: "○", REPLICA: "○", STANDBY: "□"}
SHARED_VOLUME_LABEL = "one shared cluster volume"
DEPLOYMENT_ROLES = {
    ("blue", False): "blue (production)",
    ("green", False): "green (staging)",
    ("blue", True): "blue (former production)",
    ("green", True): "green (now production)",
}
"""By color, and by whether the deployment has switched over."""
MAX_RECENT_LINES = 5
DSQL_KIND = "DsqlCluster"
WRITE_QUORUM_LABEL = f"write quorum ({AURORA_QUORUM.write} of {AURORA_QUORUM.copies})"
READ_QUORUM_LABEL = f"read quorum ({AURORA_QUORUM.read} of {AURORA_QUORUM.copies})"


def format_lsn(lsn: object) -> str:
    """Format an LSN as PostgreSQL does, or return "-" if there is none."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}" if isinstance(lsn, int) else "-"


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
    gauge = find_capacity_gauge(item)
    limits = [f"min {gauge.minimum:g}, max {gauge.maximum:g}"] if gauge else []
    return [status, format_tier_and_class(item), *limits, item.get("note", format_connections_and_lag(item))]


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
    if volume.get("hides_recovery"):
        is_lost = not volume["read_quorum"]
        return [no_commits, (f"✗ {READ_QUORUM_LABEL} lost" if is_lost else f"✓ {READ_QUORUM_LABEL}", is_lost)]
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
        *format_auto_scaling(database),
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
