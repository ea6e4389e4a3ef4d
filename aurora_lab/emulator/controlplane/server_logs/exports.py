"""Exports logs to CloudWatch Logs, with a group for each cluster and log type, and a stream for each instance.

log type                                        exported entries
postgresql, error, general, slowquery, audit    the entries of that file
iam-db-auth-error                               the error log's entries about rejected auth tokens
instance                                        each pause and resume of a serverless instance, from its events
upgrade                                         nothing: only RDS instances have it, and they aren't upgraded here
"""

import re
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_rds_instance,
)
from aurora_lab.emulator.controlplane.server_logs.files import parse_log_entries, server_log_path
from aurora_lab.emulator.controlplane.state.region_state import RegionState

MAX_BATCH_EVENTS = 10_000
"""The number of entries that CloudWatch Logs accepts in one call. If there are more, only the newest are sent."""
IAM_ERROR_LOG_TYPE = "iam-db-auth-error"
_IAM_ERROR = re.compile(r"[^\n]*?(?:FATAL:  PAM|\[Warning\] IAM) authentication failed for ")
_AUDIT_ENTRY = re.compile(rb"^(\d{16}),", re.MULTILINE)
_PAUSE_EVENTS = frozenset(f"RDS-EVENT-037{digit}" for digit in range(5))

ExportPositions = dict[tuple[str, Path | str], int]
"""The export progress by log type and source: a byte offset in a file, or an event's sequence number."""


class LogEvent(NamedTuple):
    timestamp: datetime
    message: str


def export_new_entries(region: RegionState, backend: Any, positions: ExportPositions) -> None:
    """Send new log entries to moto's CloudWatch Logs."""
    for instance, cluster in _instances_to_export(region):
        name = instance["DBInstanceIdentifier"]
        owner = f"cluster/{cluster['DBClusterIdentifier']}" if cluster else f"instance/{name}"
        for log_type in (cluster or instance).get("EnabledCloudwatchLogsExports") or ():
            if log_type == "instance":
                log_events = _read_new_pause_events(region, instance, positions)
            else:
                log_events = _read_new_entries(
                    log_type, instance, server_log_path(region.home, instance, cluster), positions
                )
            if log_events:
                group = f"/aws/rds/{owner}/{log_type}"
                stream = get_engine(instance).log_stream_template.format(name)
                backend.ensure_log_group(group)
                backend.ensure_log_stream(group, stream)
                events = [
                    {"timestamp": int(timestamp.timestamp() * 1000), "message": text}
                    for timestamp, text in log_events[-MAX_BATCH_EVENTS:]
                ]
                # The group's method stores no record. These entries are exported again after a restart.
                backend.groups[group].put_log_events(stream, events)


def _instances_to_export(region: RegionState) -> Iterator[tuple[Instance, Cluster | None]]:
    for cluster in region.store.all(CLUSTER):
        if cluster["EnabledCloudwatchLogsExports"]:
            for instance in load_cluster_instances(region, cluster):
                yield instance, cluster
    yield from ((instance, None) for instance in region.store.all(INSTANCE) if is_rds_instance(instance))


def _read_new_entries(
    log_type: str, instance: Instance, log_path: Path, positions: ExportPositions
) -> list[LogEvent]:
    engine = get_engine(instance)
    path = log_path if log_type == IAM_ERROR_LOG_TYPE else engine.exportable_logs(log_path).get(log_type)
    if path is None:
        return []
    offset = positions.get((log_type, path), 0)
    try:
        # An oversized log is rotated when its server starts, so read from the beginning if the file has shrunk.
        offset = offset if path.stat().st_size >= offset else 0
        with path.open("rb") as file:
            file.seek(offset)
            text = file.read()
    except FileNotFoundError:
        return []
    positions[log_type, path] = offset + len(text)
    log_events = [
        LogEvent(entry.timestamp, text[entry.begin : entry.end].decode("utf-8", "replace").rstrip())
        for entry in parse_log_entries(
            text, _AUDIT_ENTRY if log_type == "audit" else engine.log_entry_pattern
        )
    ]
    return [
        entry for entry in log_events if log_type != IAM_ERROR_LOG_TYPE or _IAM_ERROR.match(entry.message)
    ]


def _read_new_pause_events(
    region: RegionState, instance: Instance, positions: ExportPositions
) -> list[LogEvent]:
    key = "instance", instance["DbiResourceId"]
    if events := region.store.events(positions.get(key, 0)):
        positions[key] = events[-1]["sequence"]
    return [
        LogEvent(datetime.fromisoformat(event["at"]), f"{event['at']} {event['Message']}")
        for event in events
        if event["SourceArn"] == instance["DBInstanceArn"]
        and event["_lab"]["event_id"] in _PAUSE_EVENTS
        and event["at"] >= instance.get("InstanceCreateTime", "")  # skip a deleted instance of the same name
    ]
