"""The server log component, and its actions DescribeDBLogFiles and DownloadDBLogFilePortion."""

import threading
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import get_instance
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.parameters.effects import user_parameter_values
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, active_server_id
from aurora_lab.emulator.controlplane.server_logs.exports import ExportPositions, export_new_entries
from aurora_lab.emulator.controlplane.server_logs.files import (
    HourlyLogIndex,
    LogFile,
    describe_whole_files,
    find_upgrade_logs,
    read_first_lines,
    read_last_lines,
    server_log_path,
)
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import Filters, invalid_parameter_value, reject_filters
from aurora_lab.emulator.controlplane.state.component import Actions, Component
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

MAX_PORTION_BYTES = 1 << 20
"""The size limit of one response."""
MAX_PORTION_LINES = 10_000


class ServerLogActions(Actions):
    def describe_db_log_files(
        self,
        *,
        DBInstanceIdentifier: str,
        FilenameContains: str = "",
        FileLastWritten: int = 0,
        FileSize: int = 0,
        Filters: Filters | None = None,
    ) -> Document:
        """List an instance's log files. Raises DBInstanceNotFoundFault."""
        reject_filters(Filters)
        descriptions: list[Document] = [
            {
                "LogFileName": name,
                "LastWritten": int(file.last_written.timestamp() * 1000),
                "Size": file.end - file.begin,
            }
            for name, (_, file) in self._list_log_files(DBInstanceIdentifier).items()
        ]
        return {
            "DescribeDBLogFiles": [
                file
                for file in descriptions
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
    ) -> Document:
        """Return the lines after the marker, or the last lines if there is no marker. Raises DBLogFileNotFoundFault."""
        files = self._list_log_files(DBInstanceIdentifier, include_csv=LogFileName.endswith(".csv"))
        if LogFileName not in files:
            raise aws_error("DBLogFileNotFoundFault", f"DBLogFile {LogFileName} not found.")
        if Marker is not None and not Marker.isdecimal():
            raise invalid_parameter_value(
                f"Marker {Marker} is invalid. Use the marker from an earlier response."
            )
        path, log_file = files[LogFileName]
        size = log_file.end - log_file.begin
        max_lines = min(NumberOfLines or MAX_PORTION_LINES, MAX_PORTION_LINES)
        with path.open("rb") as file:
            if Marker is None:
                text = read_last_lines(file, log_file.begin, log_file.end, max_lines, MAX_PORTION_BYTES)
                end = size
            else:
                offset = min(int(Marker), size)
                text = read_first_lines(
                    file, log_file.begin + offset, log_file.end, max_lines, MAX_PORTION_BYTES
                )
                end = offset + len(text)
        return {
            "LogFileData": text.decode("utf-8", "replace"),
            "Marker": str(end),
            "AdditionalDataPending": end < size,
        }

    def _list_log_files(self, identifier: str, include_csv: bool = True) -> dict[str, tuple[Path, LogFile]]:
        """Return an instance's log files by name, each with the path of the real file that contains it.

        `include_csv` adds the CSV logs, which requires converting the whole log. Raises DBInstanceNotFoundFault.
        """
        store = self.region.store
        if store.get(INSTANCE, resolve_resource_name(self.region, "db", identifier)) is None:
            raise aws_error("DBInstanceNotFoundFault", f"DBInstance not found: {identifier}")
        instance = get_instance(self.region, identifier)
        if instance["DBInstanceStatus"] == "creating":
            raise aws_error("DBInstanceNotFoundFault", f"DBInstance {identifier} not found.").with_advice(
                "An instance has no log files until it has been created."
            )
        cluster = store.get(CLUSTER, instance.get("DBClusterIdentifier", ""))
        log_path = server_log_path(self.region.home, instance, cluster)
        if (paths := get_engine(instance).list_log_files(log_path)) is not None:
            # The writer's log is in the volume's folder, but its upgrade logs are in the `instances` folder.
            instance_log = (
                log_path.parent.with_name("instances") / f"{active_server_id(instance).lower()}.log"
            )
            return describe_whole_files({**paths, **find_upgrade_logs(instance_log)})
        include_csv = include_csv and "csvlog" in user_parameter_values(store, cluster, instance).get(
            "log_destination", ""
        )
        hourly_files = (
            self.region.component(ServerLogComponent).get_log_index(log_path).list_files(include_csv)
        )
        return {
            **{file.name: (path, file) for path, file in hourly_files},
            **describe_whole_files(find_upgrade_logs(log_path)),
        }


class ServerLogComponent(Component):
    """Serves the logs of DB instances through the RDS API and CloudWatch Logs."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region)
        self.export_positions: ExportPositions = {}
        self._indexes: dict[Path, HourlyLogIndex] = {}
        self._lock = threading.Lock()

    def get_log_index(self, log_path: Path) -> HourlyLogIndex:
        """Return the cached index of a log. Creating one also drops the indexes of deleted logs."""
        with self._lock:
            if log_path not in self._indexes:
                self._indexes = {path: index for path, index in self._indexes.items() if path.exists()}
                self._indexes[log_path] = HourlyLogIndex(log_path)
            return self._indexes[log_path]


def export_server_logs(region: RegionState, backend: Any) -> None:
    """Send new log entries to moto's CloudWatch Logs. Called before each of its responses."""
    export_new_entries(region, backend, region.component(ServerLogComponent).export_positions)
