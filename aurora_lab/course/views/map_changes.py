"""Describes the changes between two states of the region, for screen readers. It does no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from aurora_lab.course.views.text_map import (
    IN_SYNC,
    TRANSIENT_NODE_STATES,
    LiveState,
    endpoint_routes,
    instance_status,
    is_idle_or_starting,
)

MAX_ANNOUNCED_CHANGES = 4
"""The limit for one announcement, because a longer list is hard to follow with a screen reader."""


MapResources = tuple[Sequence[LiveState], Sequence[LiveState]]
"""The clusters and the RDS instances on a map."""
PASSIVE_STATUSES = {
    "creating": "being created",
    "deleting": "being deleted",
    "modifying": "being modified",
    **{f"server {state}": state for state in ("frozen", "stopped", "down")},
}


def describe_changes(before: MapResources, after: MapResources) -> list[str]:
    """Return a clause for each change between two states, most important first."""
    old_by_id = {item["id"]: item for item in before[0]}
    clauses: list[str] = []
    for cluster in after[0]:
        old = old_by_id.pop(cluster["id"], None)
        if old is None:
            clauses.append(f"cluster {cluster['id']} was created")
        else:
            clauses += _cluster_changes(old, cluster)
    clauses += [f"cluster {name} was deleted" for name in old_by_id]
    clauses += _rds_instance_changes(before[1], after[1])
    omitted = len(clauses) - MAX_ANNOUNCED_CHANGES
    return clauses if omitted <= 0 else [*clauses[:MAX_ANNOUNCED_CHANGES], f"and {omitted} more"]


def _writer_id(cluster: LiveState) -> str | None:
    return next((item["id"] for item in cluster["instances"] if item["role"] == "writer"), None)


def _cluster_changes(old: LiveState, new: LiveState) -> list[str]:
    clauses = []
    if _writer_id(new) != _writer_id(old):
        writer = _writer_id(new)
        clauses.append(f"{writer} is now the writer" if writer else "there is no writer")
    clauses += _volume_changes(old.get("volume"), new.get("volume"))
    if old["status"] != new["status"]:
        clauses.append(f"cluster {new['id']} is {new['status']}")
    clauses += _instance_changes(old, new)
    old_targets = {route.label: set(route.instances) for route in endpoint_routes(old)}
    for route in endpoint_routes(new):
        if route.label in old_targets and old_targets[route.label] != set(route.instances):
            clauses.append(f"the {route.label} points to {route.target_text}")
    return clauses


def _instance_changes(old: LiveState, new: LiveState) -> Iterator[str]:
    old_by_id = {item["id"]: item for item in old["instances"]}
    for item in new["instances"]:
        previous = old_by_id.pop(item["id"], None)
        if previous is None:
            yield f"new {item['role']} {_describe_status(item)}"
        elif instance_status(previous) != instance_status(item):
            yield _describe_status(item)
    for name in old_by_id:
        yield f"{name} was deleted"


def _describe_status(instance: LiveState) -> str:
    status = instance_status(instance)
    return f"{instance['id']} is {PASSIVE_STATUSES.get(status, status)}"


def _rds_instance_changes(old: Sequence[LiveState], new: Sequence[LiveState]) -> Iterator[str]:
    old_by_id = {item["id"]: item for item in old}
    for item in new:
        previous = old_by_id.pop(item["id"], None)
        if previous is None or instance_status(previous) != instance_status(item):
            yield f"DB instance {_describe_status(item)}"
        if previous is not None and previous["az"] != item["az"]:
            yield f"DB instance {item['id']} is now in {item['az']}"
    for name in old_by_id:
        yield f"DB instance {name} was deleted"


def _volume_changes(old: LiveState | None, new: LiveState | None) -> Iterator[str]:
    if not old or not new:
        return
    if old["write_quorum"] != new["write_quorum"] and not (
        is_idle_or_starting(old) or is_idle_or_starting(new)
    ):
        yield (
            "commits succeed again: the write quorum is back"
            if new["write_quorum"]
            else "commits wait: there is no write quorum"
        )
    if old["read_quorum"] != new["read_quorum"]:
        yield (
            "a new writer can recover the volume again: the read quorum is back"
            if new["read_quorum"]
            else "no new writer can recover the volume: there is no read quorum"
        )
    # Report faults, but not the states that come and go at every start and failover.
    routine_states = {IN_SYNC, *TRANSIENT_NODE_STATES}
    states = {node["id"]: node["state"] for node in old["nodes"]}
    for node in new["nodes"]:
        previous = states.get(node["id"], node["state"])
        if previous != node["state"] and not {previous, node["state"]} <= routine_states:
            yield f"storage node {node['id']} is {node['state']}"
