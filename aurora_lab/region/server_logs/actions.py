"""DescribeDBLogFiles and DownloadDBLogFilePortion."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

from aurora_lab.region.api.errors import aws_error
from aurora_lab.region.clusters.documents import members
from aurora_lab.region.clusters.instance_actions import get_instance
from aurora_lab.region.engines.known import engine_of
from aurora_lab.region.parameters.effects import user_values
from aurora_lab.region.resources.documents import CLUSTER, INSTANCE, Cluster, Instance, is_database, server_of
from aurora_lab.region.server_logs.files import (
    HourlyLog,
    LogFile,
    entries,
    first_lines,
    last_lines,
    log_of,
    upgrade_logs,
    whole_files,
)
from aurora_lab.region.state.common import Filters, bad_value, no_filters
from aurora_lab.region.state.part import Actions, Part
from aurora_lab.region.state.region_state import RegionState

MOST_BYTES = 1 << 20
"""The maximum in one answer."""
MOST_LINES = 10_000


class ServerLogActions(Actions):
    def describe_db_log_files(
        self,
        *,
        DBInstanceIdentifier: str,
        FilenameContains: str = "",
        FileLastWritten: int = 0,
        FileSize: int = 0,
        Filters: Filters | None = None,
    ) -> dict[str, Any]:
        """The log files of an instance. Raises DBInstanceNotFoundFault."""
        no_filters(Filters)
        shown: list[dict[str, Any]] = [
            {
                "LogFileName": name,
                "LastWritten": int(file.written.timestamp() * 1000),
                "Size": file.end - file.begin,
            }
            for name, (_, file) in self._files(DBInstanceIdentifier).items()
        ]
        return {
            "DescribeDBLogFiles": [
                file
                for file in shown
                if FilenameContains in file["LogFileName"]
                and file["LastWritten"] >= FileLastWritten
                and file["Size"] >= FileSize
            ]
        }

    def download_db_log_file_portion(
        self,
        *,
        DBInstanceIdentifier: str,
        LogFileName: str,
        Marker: str | None = None,
        NumberOfLines: int | None = None,
    ) -> dict[str, Any]:
        """A part of a log file: from the marker on, or the last lines. Raises DBLogFileNotFoundFault."""
        files = self._files(DBInstanceIdentifier, with_tables=LogFileName.endswith(".csv"))
        if LogFileName not in files:
            raise aws_error("DBLogFileNotFoundFault", f"DBLogFile {LogFileName} not found.")
        if Marker is not None and not Marker.isdecimal():
            raise bad_value(f"Marker must come from an earlier answer; {Marker} doesn't.")
        path, found = files[LogFileName]
        size, most = found.end - found.begin, min(NumberOfLines or MOST_LINES, MOST_LINES)
        with path.open("rb") as file:
            if Marker is None:
                text, end = last_lines(file, found.begin, found.end, most, MOST_BYTES), size
            else:
                first = min(int(Marker), size)
                text = first_lines(file, found.begin + first, found.end, most, MOST_BYTES)
                end = first + len(text)
        return {
            "LogFileData": text.decode("utf-8", "replace"),
            "Marker": str(end),
            "AdditionalDataPending": end < size,
        }

    def _files(self, instance: str, with_tables: bool = True) -> dict[str, tuple[Path, LogFile]]:
        """The log files by name, each with the real file that has it. Raises DBInstanceNotFoundFault.

        `with_tables`: also those that are made from the whole log.
        """
        store = self.region.store
        found = get_instance(self.region, instance)
        cluster = store.get(CLUSTER, found.get("DBClusterIdentifier", ""))
        log = log_of(self.region.home, found, cluster)
        if (there := engine_of(found).log_files(log)) is not None:
            # The writer's log lies in the volume, and an upgrade's logs stay with the instance.
            there = {
                **there,
                **upgrade_logs(log.parent.with_name("instances") / f"{server_of(found).lower()}.log"),
            }
            return whole_files(there)
        with_tables = with_tables and "csvlog" in user_values(store, cluster, found).get(
            "log_destination", ""
        )
        hours = self.region.part(ServerLogs).hourly(log).files(with_tables)
        return {**{file.name: (path, file) for path, file in hours}, **whole_files(upgrade_logs(log))}


# The logs of DB instances, by RDS's API and in CloudWatch Logs.


class ServerLogs(Part):
    actions: ClassVar[Sequence[str]] = ("aurora_lab.region.server_logs.actions:ServerLogActions",)
    before_moto: ClassVar[Mapping[str, str]] = {"logs": "aurora_lab.region.server_logs.actions:write_entries"}

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self.read: dict[Path, int] = {}
        """By log, the position up to which it has been exported."""
        self._hourly: dict[Path, HourlyLog] = {}
        self._lock = threading.Lock()

    def hourly(self, log: Path) -> HourlyLog:
        """What is known of a log. That of deleted instances is forgotten."""
        with self._lock:
            if log not in self._hourly:
                self._hourly = {path: each for path, each in self._hourly.items() if path.exists()}
                self._hourly[log] = HourlyLog(log)
            return self._hourly[log]


# Log exports to CloudWatch Logs, with a group for each cluster and a stream for each instance.

MOST = 10_000
"""How many entries CloudWatch Logs accepts in one call; of more, only the newest are sent."""


def write_entries(region: RegionState, backend: Any) -> None:
    """Send the servers' new log entries to moto's CloudWatch Logs."""
    read = region.part(ServerLogs).read
    for group, stream, path, pattern in _exported(region):
        before = read.get(path, 0)
        try:
            size = path.stat().st_size
            # When a server starts, a long log is begun anew.
            before = before if size >= before else 0
            with path.open("rb") as file:
                file.seek(before)
                text = file.read()
        except FileNotFoundError:
            continue
        found = list(entries(text, pattern))
        read[path] = before + len(text)
        if found:
            backend.ensure_log_group(group)
            backend.ensure_log_stream(group, stream)
            events = [
                {
                    "timestamp": int(each.at.timestamp() * 1000),
                    "message": text[each.begin : each.end].decode("utf-8", "replace").rstrip(),
                }
                for each in found[-MOST:]
            ]
            backend.put_log_events(group, stream, events)


def _exported(region: RegionState) -> Iterator[tuple[str, str, Path, re.Pattern[bytes]]]:
    """Each exported log's group and stream, its file, and how its entries begin."""
    for cluster in region.store.all(CLUSTER):
        for item in members(region, cluster) if cluster["EnabledCloudwatchLogsExports"] else ():
            yield from _of_instance(region, item, cluster)
    for item in region.store.all(INSTANCE):
        if is_database(item):
            yield from _of_instance(region, item, None)


def _of_instance(
    region: RegionState, item: Instance, cluster: Cluster | None
) -> Iterator[tuple[str, str, Path, re.Pattern[bytes]]]:
    engine, name = engine_of(item), item["DBInstanceIdentifier"]
    group = f"cluster/{cluster['DBClusterIdentifier']}" if cluster else f"instance/{name}"
    wanted = (cluster or item).get("EnabledCloudwatchLogsExports") or ()
    for kind, file in engine.exports(log_of(region.home, item, cluster)).items() if wanted else ():
        if kind in wanted:
            yield f"/aws/rds/{group}/{kind}", engine.log_stream.format(name), file, engine.log_entry
