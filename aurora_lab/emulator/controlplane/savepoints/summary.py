"""Summarizes the state of a lesson's resources, to tell whether they have changed, and how."""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

lazy import psycopg

from aurora_lab.common.changes import ONE_WAY_CHANGES, Change, Verb
from aurora_lab.emulator.controlplane.savepoints.resources import Resource, find_plane
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, TAGS
from aurora_lab.emulator.controlplane.state.authors import find_author
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.types import ClusterError

REWRITING_STATUSES = ("creating", "upgrading", "backtracking")
"""In these statuses, the region itself writes to a database."""


class Digest(NamedTuple):
    noun: str
    name: str
    region: str
    revision: str
    data: str
    """A value that each write transaction changes, or "" if it is unknown."""
    faults: str
    tags_revision: str = ""
    writer: str = ""
    phase: str = ""
    """The progress of the region's own operations on the resource, such as a failover."""
    one_way: Sequence[object] = ()
    """One value for each operation in `ONE_WAY_CHANGES`. A changed value means that the operation has happened."""

    def change(self, verb: Verb) -> Change:
        return Change(verb, self.noun, self.name, self.region)


Summary = dict[str, Digest]
"""By resource id."""


def summarize(first_region: RegionState, resources: Sequence[Resource]) -> Summary:
    summary = {}
    primaries = {item.id for item in find_primaries(resources)}
    for item in resources:
        if not item.rules.noun or item.kind == TAGS or item.document.get("SnapshotType") == "automated":
            continue
        plane = find_plane(first_region, item)
        private = item.document.get("_lab", {})
        summary[item.id] = Digest(
            item.rules.noun,
            item.name,
            item.region,
            _read_revision(first_region, item.id),
            _data_version(plane) if plane and item.id in primaries else "",
            json.dumps(plane.nodes.faults(), sort_keys=True) if plane else "",
            _read_revision(first_region, f"{item.region} {TAGS} {item.document.get(item.rules.arn_field)}"),
            (plane and plane.running_writer()) or "",
            _describe_phase(item),
            [
                bool(item.document.get("ReadReplicaSourceDBInstanceIdentifier") or private.get("replica")),
                item.document.get("EngineVersion"),
                _is_switched(item),
            ],
        )
    return summary


def list_changes(first_region: RegionState, before: Summary, after: Summary) -> Iterator[Change]:
    """Yield what requests, faults and SQL have changed. Leave out what the region has done by itself."""
    for key, new in after.items():
        if key not in before and new.revision:
            yield new.change(Verb.CREATED)
    for key, old in before.items():
        if key not in after and old.revision != _read_revision(first_region, key):
            yield old.change(Verb.DELETED)
    for key, new in after.items():
        old = before.get(key, new)
        # SQL can crash a writer.
        has_failed_over = old.writer and new.writer and old.writer != new.writer
        is_requested = (old.revision, old.tags_revision) != (new.revision, new.tags_revision)
        values = zip(ONE_WAY_CHANGES, old.one_way, new.one_way, strict=False)
        operation = next((name for name, was, now in values if was != now), "")
        if old.revision != new.revision and old.name != new.name:
            yield Change(Verb.RENAMED, old.noun, old.name, old.region, new.noun, new.name)
        elif is_requested or has_failed_over or operation:
            yield old.change(Verb.CHANGED)._replace(other_noun=operation)
        if old.data != new.data:  # If a writer has started or stopped in between, there is no telling.
            yield old.change(Verb.WRITTEN)
        if old.faults != new.faults:
            yield old.change(Verb.STORAGE_FAULT)


def list_phases(summary: Summary) -> set[str]:
    return {f"{key} {digest.phase}" for key, digest in summary.items() if digest.phase}


def find_primaries(resources: Sequence[Resource]) -> list[Resource]:
    """Return the databases that SQL can change. A green cluster is one: it allows maintenance, such as ANALYZE."""

    def is_replica(item: Resource) -> bool:
        private = item.document["_lab"]
        has_primary = item.kind == CLUSTER and (private.get("global") or private.get("replica") or {}).get(
            "storage"
        )
        return bool(has_primary or item.document.get("ReadReplicaSourceDBInstanceIdentifier"))

    return [item for item in resources if item.plane_id and not is_replica(item)]


def find_writable(resources: Sequence[Resource]) -> list[Resource]:
    """Return the databases that get their rows from clients, and not from another database."""
    green = {
        item.document["_lab"]["green"]
        for item in resources
        if item.kind == BLUE_GREEN and not _is_switched(item)
    }
    return [item for item in find_primaries(resources) if item.plane_id not in green]


def read_positions(first_region: RegionState, resources: Sequence[Resource]) -> dict[str, str]:
    """Return the databases' write positions by resource id. One that is unknown is ""."""
    positions = {}
    for item in find_writable(resources):
        positions[item.id] = ""
        is_rewritten = _read_status(item) in REWRITING_STATUSES or "upgrade" in item.document["_lab"]
        if not is_rewritten and (plane := find_plane(first_region, item)):
            with suppress(ClusterError, psycopg.Error):
                positions[item.id] = plane.write_position()
    return positions


def _is_switched(item: Resource) -> bool:
    """A deployment gets the private field only when its deletion begins."""
    return _read_status(item) == "SWITCHOVER_COMPLETED" or bool(item.document.get("_lab", {}).get("switched"))


def _data_version(plane: ClusterPlane) -> str:
    with suppress(ClusterError, psycopg.Error):
        writer = plane.running_writer()
        return plane.last_transaction(writer) if writer else plane.write_position()
    return ""


def _read_revision(first_region: RegionState, resource_id: str) -> str:
    region_name, _, local_id = resource_id.partition(" ")
    if (region := first_region.regions.get(region_name)) is None:
        return ""
    return find_author(region.store, local_id).get("revision", "")


def _read_status(item: Resource) -> str:
    fields = item.document
    return str(fields.get("Status") or fields.get("DBInstanceStatus") or fields.get("status", ""))


def _describe_phase(item: Resource) -> str:
    """An operation in progress, such as a failover or a pause, has a private field of its own."""
    operations = sorted(name for name, value in item.document.get("_lab", {}).items() if value)
    status = _read_status(item)
    return status and json.dumps([item.name, status, item.document.get("PendingModifiedValues"), operations])
