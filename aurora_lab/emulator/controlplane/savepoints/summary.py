"""Summarizes the state of a lesson's resources, to tell whether they have changed, and how."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from aurora_lab.common.changes import Change, Verb
from aurora_lab.emulator.controlplane.savepoints.resources import Resource, find_plane
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, TAGS
from aurora_lab.emulator.controlplane.state.authors import Author
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.lazy_imports import psycopg

VOLATILE_FIELDS = frozenset({"LatestRestorableTime", "EarliestRestorableTime", "awake_until", "Position"})
REWRITING_STATUSES = ("creating", "upgrading", "backtracking")
"""In these, the region itself writes to a database."""


class Digest(NamedTuple):
    noun: str
    name: str
    region: str
    settings: str
    data: str
    """A value that each write transaction changes, or "" if there is no writer to ask."""
    faults: str

    def change(self, verb: Verb) -> Change:
        return Change(verb, self.noun, self.name, self.region)


Summary = dict[str, Digest]
"""By resource id."""


def summarize(
    first_region: RegionState, resources: Sequence[Resource], authors: Mapping[str, Author]
) -> Summary:
    summary = {}
    writable = {item.id for item in find_writable(resources)}
    tags = {item.key: [item.document, authors[item.id]] for item in resources if item.kind == TAGS}
    for item in resources:
        if not item.rules.noun or item.kind == TAGS or item.document.get("SnapshotType") == "automated":
            continue
        own_tags = tags.get(item.document.get(item.rules.arn_field, ""))
        settings = json.dumps(
            [_without_volatile_fields(item.document), authors[item.id], own_tags], sort_keys=True
        )
        plane = find_plane(first_region, item)
        summary[item.id] = Digest(
            item.rules.noun,
            item.name,
            item.region,
            hashlib.sha256(settings.encode()).hexdigest(),
            _data_version(plane) if plane and item.id in writable else "",
            json.dumps(plane.nodes.faults(), sort_keys=True) if plane else "",
        )
    return summary


def list_changes(before: Summary, after: Summary) -> Iterator[Change]:
    for key, new in after.items():
        if key not in before:
            yield new.change(Verb.CREATED)
    for key, old in before.items():
        if key not in after:
            yield old.change(Verb.DELETED)
    for key, new in after.items():
        old = before.get(key, new)
        if old.name != new.name:
            yield Change(Verb.RENAMED, old.noun, old.name, old.region, new.noun, new.name)
        elif old.settings != new.settings:
            yield old.change(Verb.CHANGED)
        if old.data and new.data and old.data != new.data:
            yield old.change(Verb.WRITTEN)
        if old.faults != new.faults:
            yield old.change(Verb.STORAGE_FAULT)


def find_writable(resources: Sequence[Resource]) -> list[Resource]:
    """Return the databases that get their writes from clients, and not from another database."""
    green = {
        item.document["_lab"]["green"]
        for item in resources
        if item.kind == BLUE_GREEN and not item.document["_lab"].get("switched")
    }

    def is_replica(item: Resource) -> bool:
        private = item.document["_lab"]
        has_primary = item.kind == CLUSTER and (private.get("global") or private.get("replica") or {}).get(
            "storage"
        )
        return bool(has_primary or item.document.get("ReadReplicaSourceDBInstanceIdentifier"))

    return [
        item for item in resources if item.plane_id and item.plane_id not in green and not is_replica(item)
    ]


def read_positions(first_region: RegionState, resources: Sequence[Resource]) -> dict[str, str]:
    """Return the databases' write positions by resource id. One that is unknown is ""."""
    positions = {}
    for item in find_writable(resources):
        positions[item.id] = ""
        status = item.document.get("Status") or item.document.get("DBInstanceStatus")
        is_rewritten = status in REWRITING_STATUSES or "upgrade" in item.document["_lab"]
        if not is_rewritten and (plane := find_plane(first_region, item)):
            with suppress(ClusterError, psycopg.Error):
                positions[item.id] = plane.write_position()
    return positions


def _data_version(plane: ClusterPlane) -> str:
    with suppress(ClusterError, psycopg.Error):
        if writer := plane.running_writer():
            return plane.last_transaction(writer)
    return ""


def _without_volatile_fields(value: Any) -> Any:
    if isinstance(value, dict):
        return {
            key: _without_volatile_fields(item) for key, item in value.items() if key not in VOLATILE_FIELDS
        }
    return value
