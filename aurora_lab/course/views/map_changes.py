"""Describes the changes between two states of the region in sentences, for the map's caption. It does no I/O."""

import re
from collections.abc import Iterator, Sequence

from aurora_lab.common.wording import join_names
from aurora_lab.course.views.map_model import (
    IN_SYNC,
    STANDBY,
    TRANSIENT_NODE_STATES,
    WRITER,
    LiveState,
    endpoint_routes,
    has_lost_quorum,
    instance_status,
)
from aurora_lab.course.views.text_map import format_outages

MAX_SENTENCES = 3
"""The limit for one caption. The picture shows the rest, and a longer one is hard to follow with a screen reader."""
GENERATED_NAME = re.compile(r"application-autoscaling-[0-9a-f-]{31}([0-9a-f]{5})")
"""Matches the name of a reader that auto scaling has added, and captures the end that its box shows."""
PROMOTION_SENTENCE = "{} is no longer a replica, but a database of its own."
STATUS_PHRASES = {
    "creating": "is being created",
    "deleting": "is being deleted",
    "modifying": "is being modified",
    "renaming": "is being renamed",
    "upgrading": "is being upgraded",
    "promoting": "is being promoted",
    "backing-up": "is being backed up",
    "failing-over": "is failing over",
    "failed": "has failed",
    "not responding": "isn't responding",
}
ADJECTIVES = (
    "available",
    "down",
    "rebooting",
    "starting",
    "stopping",
    "stopped",
    "pausing",
    "paused",
    "resuming",
)
"""The statuses that can follow "is"."""


def describe_changes(before: Sequence[LiveState], after: Sequence[LiveState]) -> list[str]:
    """Return a sentence for each of the most important changes between two results of `select_databases`."""
    old = {_subject(item): item for item in before}
    sentences: list[str] = []
    known = {server["id"] for item in before for server in item["instances"]}
    remaining = {server["id"] for item in after for server in item["instances"]}
    for item in after:
        if previous := old.pop(_subject(item), None):
            sentences += _database_changes(previous, item, remaining)
        elif item.get("is_rds") and item["id"] in known:
            sentences.append(PROMOTION_SENTENCE.format(item["id"]))
        else:
            sentences.append(_describe_status(item, item["status"]))
    # A database also disappears when it is renamed, and for a moment when the lab undoes a cell.
    sentences += [f"{name} has been deleted." for name, item in old.items() if item["status"] == "deleting"]
    return [GENERATED_NAME.sub(r"…\1", text) for text in dict.fromkeys(sentences)][:MAX_SENTENCES]


def _subject(item: LiveState) -> str:
    """Return how a sentence about a cluster, an instance or a standby begins."""
    prefix = {None: "Cluster ", STANDBY: "The "}.get(item.get("role"), "")
    return f"{prefix}{item['id']}"


def _describe_status(item: LiveState, status: str) -> str:
    default = f"is {status}" if status in ADJECTIVES else f"has the status {status}"
    return f"{_subject(item)} {STATUS_PHRASES.get(status, default)}."


def _writer_id(cluster: LiveState) -> str | None:
    return next((item["id"] for item in cluster["instances"] if item["role"] == WRITER), None)


def _database_changes(old: LiveState, new: LiveState, remaining: set[str]) -> Iterator[str]:
    for first, second, state in ((old, new, "down"), (new, old, "back")):
        yield from (
            f"{place} is {state}." for place in format_outages(second) if place not in format_outages(first)
        )
    instances = {item["id"]: item for item in old["instances"]}
    if (writer := _writer_id(new)) in instances and writer != _writer_id(old):
        yield f"{writer} has taken over as the writer."
    old_routes = endpoint_routes({**old, "hides_reader_endpoint": False})
    old_targets = {route.label: set(route.instances) for route in old_routes}
    # Don't report that an endpoint has gained a newly created instance.
    moves = [
        (route.kind, f"The {route.label} now points to {route.target_text}.")
        for route in endpoint_routes(new)
        if set() < set(route.instances) <= set(instances)
        and old_targets.get(route.label) != set(route.instances)
    ]
    yield from (sentence for kind, sentence in moves if kind == WRITER)
    yield from (
        f"{_subject(item)} has been deleted." for name, item in instances.items() if name not in remaining
    )
    for item in new["instances"]:
        yield from _instance_changes(instances.get(item["id"]), item)
    if old["status"] != new["status"]:
        yield _describe_status(new, new["status"])
    if old.get("volume") and new.get("volume"):
        yield from _volume_changes(old["volume"], new["volume"])
    yield from (sentence for _, sentence in moves)


def _instance_changes(old: LiveState | None, new: LiveState) -> Iterator[str]:
    if old and old.get("source") and not new.get("source"):
        yield PROMOTION_SENTENCE.format(new["id"])
    if old and old["az"] != new["az"]:
        yield f"{_subject(new)} now runs in {new['az']}."
    if old and "note" in new and "note" not in old:
        yield f"{_subject(new)} has restarted, and is available again."
    elif old is None or instance_status(old) != instance_status(new):
        yield _describe_status(new, instance_status(new))
    if old and old.get("is_blocked") != new.get("is_blocked"):
        yield f"Connections to {new['id']} are {'blocked' if new['is_blocked'] else 'no longer blocked'}."


def _volume_changes(old: LiveState, new: LiveState) -> Iterator[str]:
    if has_lost_quorum(old) != has_lost_quorum(new):
        yield f"The volume has {'lost' if has_lost_quorum(new) else 'regained'} its write quorum."
    # Report faults, but not the states that come and go at every start and failover.
    before, after = (
        {node["id"] for node in volume["nodes"] if node["state"] not in {IN_SYNC, *TRANSIENT_NODE_STATES}}
        for volume in (old, new)
    )
    for names, state in ((after - before, "down"), (before - after, "back")):
        if names:
            subject = "Storage node {} is" if len(names) == 1 else "Storage nodes {} are"
            yield f"{subject.format(join_names(sorted(names)))} {state}."
