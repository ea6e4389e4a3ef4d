"""Log exports to CloudWatch Logs, with a group for each cluster and log type, and a stream for each instance.

postgresql, error, general, slowquery, audit    the entries of that file
iam-db-auth-error                               the entries of the error log about logins with a token that were denied
instance                                        each pause and resume of a serverless instance, from its events
upgrade                                         nothing, since only RDS instances have it, and they aren't upgraded here
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_database,
)
from aurora_lab.emulator.controlplane.server_logs.files import entries, log_of
from aurora_lab.emulator.controlplane.state.region_state import RegionState

MOST = 10_000
"""How many entries CloudWatch Logs accepts in one call; of more, only the newest are sent."""
IAM_ERRORS = "iam-db-auth-error"
_IAM_ERROR = re.compile(r"[^\n]*?(?:FATAL:  PAM|\[Warning\] IAM) authentication failed for ")
_AUDIT_ENTRY = re.compile(rb"^(\d{16}),", re.MULTILINE)
_PAUSE_EVENTS = frozenset(f"RDS-EVENT-037{digit}" for digit in range(5))

Positions = dict[tuple[str, Path | str], int]
"""By log type and source, how far it has been exported: a file's bytes, or the sequence of an instance's events."""


class Entry(NamedTuple):
    at: datetime
    message: str


def export(region: RegionState, backend: Any, positions: Positions) -> None:
    """Send new log entries to moto's CloudWatch Logs."""
    for instance, cluster in _instances(region):
        name = instance["DBInstanceIdentifier"]
        owner = f"cluster/{cluster['DBClusterIdentifier']}" if cluster else f"instance/{name}"
        for kind in (cluster or instance).get("EnabledCloudwatchLogsExports") or ():
            if kind == "instance":
                new = _new_pauses(region, instance, positions)
            else:
                new = _new_entries(kind, instance, log_of(region.home, instance, cluster), positions)
            if new:
                group, stream = f"/aws/rds/{owner}/{kind}", engine_of(instance).log_stream.format(name)
                backend.ensure_log_group(group)
                backend.ensure_log_stream(group, stream)
                events = [
                    {"timestamp": int(at.timestamp() * 1000), "message": text} for at, text in new[-MOST:]
                ]
                backend.put_log_events(group, stream, events)


def _instances(region: RegionState) -> Iterator[tuple[Instance, Cluster | None]]:
    for cluster in region.store.all(CLUSTER):
        for instance in members(region, cluster) if cluster["EnabledCloudwatchLogsExports"] else ():
            yield instance, cluster
    yield from ((instance, None) for instance in region.store.all(INSTANCE) if is_database(instance))


def _new_entries(kind: str, instance: Instance, log: Path, positions: Positions) -> list[Entry]:
    engine = engine_of(instance)
    path = log if kind == IAM_ERRORS else engine.exports(log).get(kind)
    if path is None:
        return []
    before = positions.get((kind, path), 0)
    try:
        # When a server starts, a long log is begun anew.
        before = before if path.stat().st_size >= before else 0
        with path.open("rb") as file:
            file.seek(before)
            text = file.read()
    except FileNotFoundError:
        return []
    positions[kind, path] = before + len(text)
    new = [
        Entry(each.at, text[each.begin : each.end].decode("utf-8", "replace").rstrip())
        for each in entries(text, _AUDIT_ENTRY if kind == "audit" else engine.log_entry)
    ]
    return [each for each in new if kind != IAM_ERRORS or _IAM_ERROR.match(each.message)]


def _new_pauses(region: RegionState, instance: Instance, positions: Positions) -> list[Entry]:
    key = "instance", instance["DbiResourceId"]
    if events := region.store.events(positions.get(key, 0)):
        positions[key] = events[-1]["sequence"]
    return [
        Entry(datetime.fromisoformat(event["at"]), f"{event['at']} {event['Message']}")
        for event in events
        if event["SourceArn"] == instance["DBInstanceArn"]
        and event["_lab"]["event_id"] in _PAUSE_EVENTS
        and event["at"] >= instance.get("InstanceCreateTime", "")  # not those of a deleted namesake
    ]
