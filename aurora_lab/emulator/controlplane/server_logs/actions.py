"""DescribeDBLogFiles and DownloadDBLogFilePortion."""

from __future__ import annotations

import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.instance_actions import get_instance
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.parameters.effects import user_values
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, server_of
from aurora_lab.emulator.controlplane.server_logs.exports import Positions, export
from aurora_lab.emulator.controlplane.server_logs.files import (
    HourlyLog,
    LogFile,
    first_lines,
    last_lines,
    log_of,
    upgrade_logs,
    whole_files,
)
from aurora_lab.emulator.controlplane.state.common import Filters, invalid_parameter_value, no_filters
from aurora_lab.emulator.controlplane.state.part import Actions, Part
from aurora_lab.emulator.controlplane.state.region_state import RegionState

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
            raise invalid_parameter_value(f"Marker must come from an earlier answer; {Marker} doesn't.")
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
    actions: ClassVar[Sequence[str]] = (
        "aurora_lab.emulator.controlplane.server_logs.actions:ServerLogActions",
    )
    before_moto: ClassVar[Mapping[str, str]] = {
        "logs": "aurora_lab.emulator.controlplane.server_logs.actions:write_entries"
    }

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self.exported: Positions = {}
        self._hourly: dict[Path, HourlyLog] = {}
        self._lock = threading.Lock()

    def hourly(self, log: Path) -> HourlyLog:
        """What is known of a log. That of deleted instances is forgotten."""
        with self._lock:
            if log not in self._hourly:
                self._hourly = {path: each for path, each in self._hourly.items() if path.exists()}
                self._hourly[log] = HourlyLog(log)
            return self._hourly[log]


def write_entries(region: RegionState, backend: Any) -> None:
    """Called before each answer of moto's CloudWatch Logs."""
    export(region, backend, region.part(ServerLogs).exported)
