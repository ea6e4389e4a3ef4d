"""The live map in words: for the picture's labels, for terminals and for screen readers. Pure.

`Status` is a part of the region's answer to `GET /_lab/live`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from aurora_lab.models.quorum import AURORA

Status = Mapping[str, Any]
WRITER, READER, CUSTOM = "writer", "reader", "custom"
SYNC = "in-sync"
PASSING = frozenset({"idle", "starting", "catching-up"})
"""States of a storage node that is not in sync and has no fault."""
CALM = frozenset({SYNC, "idle", "starting"})
"""States of a storage node that has missed nothing."""


@dataclass(frozen=True, slots=True)
class Pointer:
    """An endpoint, and the instances that it may lead to now."""

    kind: str
    """`writer`, `reader` or `custom`."""
    label: str
    to: tuple[str, ...]

    @property
    def target(self) -> str:
        """The endpoint's target, in words."""
        return ", ".join(self.to) or "nothing"


def pointers(cluster: Status) -> list[Pointer]:
    """A cluster's endpoints, except those of its instances, because they never move."""
    leads = cluster.get("leads_to") or {}
    return [
        Pointer(WRITER, "writer endpoint", tuple(leads.get(WRITER) or ())),
        Pointer(READER, "reader endpoint", tuple(leads.get(READER) or ())),
        *(
            Pointer(CUSTOM, f"custom: {first_label(item['endpoint'])}", tuple(item.get("leads_to") or ()))
            for item in cluster.get("custom") or ()
        ),
    ]


def first_label(host: object) -> str:
    return str(host).partition(".")[0]


def position(lsn: object) -> str:
    """A position in the log as PostgreSQL writes it."""
    return f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}" if isinstance(lsn, int) else "-"


def state(item: Status) -> str:
    """An instance's status or, if it is `available` without a running server, the server's."""
    server = item.get("server", "running")
    pause = (item.get("serverless") or {}).get("pause")
    if item["status"] == "available" and pause:
        return str(pause)
    if item["status"] == "available" and server != "running":
        return f"server {server}"
    return str(item["status"])


def serves(item: Status) -> bool:
    """Whether an instance is available now."""
    return state(item) == "available"


def problems(items: Iterable[Status]) -> list[str]:
    """The reasons why clusters and instances don't run, each once."""
    return list(dict.fromkeys(str(item["problem"]) for item in items if item.get("problem")))


def load(item: Status, short: bool = False) -> str:
    """Connections, and any lag."""
    open_ = int(item.get("connections") or 0)
    said = f"{open_} conn." if short else f"{open_} connection{'' if open_ == 1 else 's'}"
    lag = item.get("lag_ms")
    return said if lag is None or item.get("role") == WRITER else f"{said}, lag {milliseconds(lag)}"


def milliseconds(lag: float) -> str:
    """A duration, rounded so that it is readable while it changes."""
    if lag >= 10_000:
        return f"{lag / 1000:.0f} s"
    if lag >= 1000:
        return f"{lag / 1000:.1f} s"
    return f"{lag:.0f} ms"


def hardware(item: Status) -> str:
    """Tier and class of a cluster's instance, or the ACUs of a serverless one."""
    parts = [] if item.get("tier") is None else [f"tier {item['tier']}"]
    acus = (item.get("serverless") or {}).get("acus")
    if acus is not None:
        parts.append(f"serverless {acus:g} ACU{'' if acus == 1 else 's'}")
    elif item.get("class"):
        parts.append(str(item["class"]))
    return ", ".join(parts)


def at_rest(volume: Status) -> bool:
    """Whether there is no write quorum, though nothing is wrong: no writer runs, or it has just started.

    A node that is catching up has missed log, so commits did wait for it.
    """
    return not volume["write_quorum"] and all(node["state"] in CALM for node in volume["nodes"])


def healthy(volume: Status) -> str:
    """How many storage nodes are in sync, and what that means for commits."""
    nodes = volume["nodes"]
    if nodes and all(node["state"] == "idle" for node in nodes):
        return "no writer is running; the storage nodes keep the log"
    if at_rest(volume):
        return "the storage nodes are starting"
    good = sum(node["state"] == SYNC for node in nodes)
    meaning = "commits go on" if volume["write_quorum"] else "commits wait"
    return f"{good} of {len(nodes)} storage nodes in sync, {meaning}"


def details(volume: Status) -> list[str]:
    """Quorums and positions, as far as they are known."""
    return [*([] if at_rest(volume) else [quorums(volume)]), *([reached(volume)] if volume["vcl"] else [])]


def quorums(volume: Status) -> str:
    write, read = (
        f"{name} quorum ({needed} of {AURORA.copies}): {'yes' if volume[f'{name}_quorum'] else 'NO'}"
        for name, needed in (("write", AURORA.write), ("read", AURORA.read))
    )
    return f"{write}; {read}"


def reached(volume: Status) -> str:
    """The positions up to which the volume is complete and durable (FACTS 2.24, 2.28)."""
    return f"log complete to VCL {position(volume['vcl'])}, durable to VDL {position(volume['vdl'])}"


def complete(node: Status, before: str = "") -> str:
    """The position up to which a storage node has the log without a gap; empty if it has none yet."""
    return f"{before}SCL {position(node['scl'])}" if node["scl"] else ""


def database_role(item: Status) -> str:
    return f"replica of {item['source']}" if item.get("source") else "primary"


def event_line(event: Status) -> str:
    return f"{clock(event['at'])} {event['SourceIdentifier']}: {event['Message']}"


def connection_line(seen: Status) -> str:
    """A connection, with its time, the requested name and the instance."""
    words = {
        ".cluster-ro-": "reader endpoint of ",
        ".cluster-custom-": "custom endpoint ",
        ".cluster-": "writer endpoint of ",
        ".global-": "global writer endpoint of ",
        ".dsql.": "endpoint of DSQL cluster ",
    }
    if ".proxy-" in seen["host"]:
        return f"{clock(seen['at'])} through the proxy {first_label(seen['host'])}"
    kind = next((word for sign, word in words.items() if sign in seen["host"]), "instance endpoint ")
    return f"{clock(seen['at'])} through the {kind}{first_label(seen['host'])} to {seen['instance']}"


def clock(at: str) -> str:
    """The local time of day, from a time in the API's format."""
    return datetime.fromisoformat(at).astimezone().strftime("%H:%M:%S")


def nothing(cluster: str | None) -> str:
    return (
        f"There is no cluster {cluster} in the region." if cluster else "There is no cluster in the region."
    )


def text(seen: Status, clusters: Sequence[Status], databases: Sequence[Status], nothing: str) -> str:
    """The whole map as lines of text."""
    parts = [_about_cluster(item) for item in clusters]
    if databases:
        parts.append(_about_databases(databases))
    if not parts:
        parts.append([nothing])
    for title, lines in lately(seen):
        parts.append([title, *(f"  {line}" for line in lines)])
    return "\n\n".join("\n".join(part) for part in parts)


def lately(seen: Status, most: int = 5) -> list[tuple[str, list[str]]]:
    """The last events and connections, each with its heading, as far as there are any."""
    found = [
        ("Events", [event_line(item) for item in (seen.get("events") or [])[-most:]]),
        ("Newest connections", [connection_line(item) for item in (seen.get("connections") or [])[-most:]]),
    ]
    return [(title, lines) for title, lines in found if lines]


def _about_cluster(cluster: Status) -> list[str]:
    lines = [f"cluster {cluster['id']}: {cluster['status']}"]
    lines += [f"  {cause}" for cause in problems([cluster, *cluster["instances"]])]
    for item in cluster["instances"]:
        lines.append(
            f"  {item['id']:<20} {item['role']:<7} {item['az']:<12} {state(item)}, {hardware(item)}, {load(item)}"
        )
    if not cluster["instances"]:
        lines.append("  no instance")
    for pointer in pointers(cluster):
        name = pointer.label.replace("custom: ", "custom endpoint ")
        lines.append(f"  the {name} leads to {pointer.target}")
    if cluster["instances"]:
        lines.append("  the endpoint of an instance always leads to that instance")
    if volume := cluster.get("volume"):
        lines.append(f"  cluster volume: {healthy(volume)}")
        lines += [f"    {'; '.join(told)}"] if (told := details(volume)) else []
        for zone, nodes in by_zone(volume["nodes"]).items():
            said = "; ".join(f"{node['id']} {node['state']}{complete(node, ', ')}" for node in nodes)
            lines.append(f"    {zone}: {said}")
    return lines


def by_zone(items: Iterable[Status]) -> dict[str, list[Status]]:
    """Instances or storage nodes by AZ, sorted."""
    found: dict[str, list[Status]] = {}
    for item in items:
        found.setdefault(str(item["az"]), []).append(item)
    return dict(sorted(found.items()))


def _about_databases(databases: Sequence[Status]) -> list[str]:
    lines = ["RDS DB instances, each with storage of its own"]
    for item in databases:
        role = database_role(item)
        lines.append(f"  {item['id']:<20} {role:<7} {item['az']:<12} {state(item)}, {load(item)}")
        lines.append(f"    its endpoint leads to {', '.join(item.get('leads_to') or ()) or 'nothing'}")
        lines += [f"    {cause}" for cause in problems([item])]
        if standby := item.get("standby"):
            lines.append(f"    standby in {standby['az']}: {standby_state(standby)}, serves nobody")
    return lines


def standby_state(standby: Status) -> str:
    if standby.get("server", "running") != "running":
        return f"server {standby['server']}"
    return "synchronous" if standby["synchronous"] else "being made"


# The changes between two states of the region, in words, for people who can't see them. Pure.

MOST = 4
"""The most sentences at once: more are not listened to."""


Shown = tuple[Sequence[Status], Sequence[Status]]
"""Clusters and databases."""


def changes(before: Shown, after: Shown) -> list[str]:
    """Clauses about the changes between two states, the most important first."""
    former = {item["id"]: item for item in before[0]}
    found: list[str] = []
    for cluster in after[0]:
        old = former.pop(cluster["id"], None)
        if old is None:
            found.append(f"cluster {cluster['id']} is there")
        else:
            found += _cluster_changes(old, cluster)
    found += [f"cluster {name} is gone" for name in former]
    found += _database_changes(before[1], after[1])
    left = len(found) - MOST
    return found if left <= 0 else [*found[:MOST], f"and {left} more"]


def _writer(cluster: Status) -> str | None:
    return next((item["id"] for item in cluster["instances"] if item["role"] == "writer"), None)


def _cluster_changes(old: Status, new: Status) -> list[str]:
    found = []
    if _writer(new) != _writer(old):
        found.append(f"{_writer(new) or 'nobody'} is the writer now")
    found += _volume(old.get("volume"), new.get("volume"))
    if old["status"] != new["status"]:
        found.append(f"cluster {new['id']} is {new['status']}")
    found += _instances(old, new)
    led = {pointer.label: set(pointer.to) for pointer in pointers(old)}
    for pointer in pointers(new):
        if pointer.label in led and led[pointer.label] != set(pointer.to):
            found.append(f"the {pointer.label} leads to {pointer.target}")
    return found


def _instances(old: Status, new: Status) -> Iterator[str]:
    former = {item["id"]: item for item in old["instances"]}
    for item in new["instances"]:
        known = former.pop(item["id"], None)
        if known is None or state(known) != state(item):
            yield f"{item['id']} is {state(item)}" + ("" if known else f", a new {item['role']}")
    for name in former:
        yield f"{name} is gone"


def _database_changes(old: Sequence[Status], new: Sequence[Status]) -> Iterator[str]:
    former = {item["id"]: item for item in old}
    for item in new:
        known = former.pop(item["id"], None)
        if known is None or state(known) != state(item):
            yield f"DB instance {item['id']} is {state(item)}"
        if known is not None and known["az"] != item["az"]:
            yield f"DB instance {item['id']} is in {item['az']} now"
    for name in former:
        yield f"DB instance {name} is gone"


def _volume(old: Status | None, new: Status | None) -> Iterator[str]:
    if not old or not new:
        return
    if old["write_quorum"] != new["write_quorum"] and not (at_rest(old) or at_rest(new)):
        yield (
            "commits go on: the write quorum is back"
            if new["write_quorum"]
            else ("commits wait: there is no write quorum")
        )
    if old["read_quorum"] != new["read_quorum"]:
        yield f"there is {'a' if new['read_quorum'] else 'no'} read quorum"
    # States that come and go at each start and failover aren't mentioned, but faults are.
    quiet = {SYNC, *PASSING}
    states = {node["id"]: node["state"] for node in old["nodes"]}
    for node in new["nodes"]:
        known = states.get(node["id"], node["state"])
        if known != node["state"] and not {known, node["state"]} <= quiet:
            yield f"storage node {node['id']} is {node['state']}"
