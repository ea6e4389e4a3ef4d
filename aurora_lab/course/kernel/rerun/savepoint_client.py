"""Calls the region's route for savepoints (`controlplane/savepoints/api.py`), and shows progress while it is slow."""

import os
from collections.abc import Collection, Sequence
from concurrent.futures import Future, wait
from contextlib import suppress
from typing import Any

from aurora_lab.common.changes import Change, Preview, read_changes
from aurora_lab.common.home import Home
from aurora_lab.common.threads import start_daemon
from aurora_lab.common.type_aliases import Document, LineWriter
from aurora_lab.course.records.run_journal import CellRun
from aurora_lab.emulator.client import client

REQUEST_TIMEOUT_SECONDS = 3600.0
"""The region has its own stall timeouts."""
PROGRESS_SECONDS = 2.0
MIN_REPORTED_BYTES = 200_000_000
"""More than a lesson's usual data."""


class SavepointClient:
    """Its methods raise RegionError."""

    def __init__(self, home: Home, lesson: str, show_progress: LineWriter) -> None:
        self._home = home
        self._lesson = lesson
        self._show_progress = show_progress
        self._workload_tables: list[str] = []

    def set_workload_tables(self, runs: Sequence[CellRun]) -> None:
        """Name the tables to which these runs' background clients write, in all further requests."""
        self._workload_tables = sorted({table for run in runs for table in run.workload_tables})

    def begin(self, keep: Sequence[str]) -> tuple[str, str]:
        """Return a new savepoint's id, and the problem that left it without a copy, if any."""
        result = self._request(
            "begin",
            keep,
            "Copying the lesson's databases, so that this cell can be undone",
            kernel_pid=os.getpid(),
        )
        return result["id"], result["problem"]

    def finish(self, savepoint: str) -> tuple[Change, ...]:
        return read_changes(self._request("finish", [savepoint])["changes"])

    def preview(self, savepoints: Sequence[str]) -> Preview:
        return Preview.from_json(self._request("preview", savepoints))

    def roll_back(self, savepoints: Sequence[str], accepted: Collection[Change], *, restart: bool) -> None:
        # The first cell that a restarted kernel repeats keeps its savepoint, so no `begin` names this kernel before it.
        options = {"accepted": list(accepted), "restart": restart, "kernel_pid": os.getpid()}
        self._request("roll-back", savepoints, "Going back", **options)

    def supersede(self, since: str, until: str) -> None:
        self._request("supersede", [], since=since, until=until)

    def fetch_history_start(self) -> str:
        """Return the time since which the region has a record of connections and metrics, in ISO 8601."""
        return str(self._request("history", [])["since"])

    def _request(self, action: str, savepoints: Sequence[str], activity: str = "", **options: Any) -> Any:
        body = {
            "action": action,
            "lesson": self._lesson,
            "workload_tables": self._workload_tables,
            "savepoints": list(dict.fromkeys(filter(None, savepoints))),
            **options,
        }
        if not activity:
            return self._send(body)
        before = self._fetch_progress()
        response: Future[Any] = Future()
        # A daemon thread, so that an interrupt doesn't wait for the region.
        start_daemon(self._send_into, body, response)
        while wait([response], PROGRESS_SECONDS).not_done:
            with suppress(client.RegionError):
                if (done := self._fetch_progress() - before) > MIN_REPORTED_BYTES:
                    self._show_progress(f"{activity}: {done / 1e6:,.0f} MB so far ...")
        return response.result()

    def _fetch_progress(self) -> int:
        return int(self._send({"action": "progress", "lesson": self._lesson})["bytes"])

    def _send_into(self, body: Document, response: Future[Any]) -> None:
        try:
            response.set_result(self._send(body))
        except Exception as error:
            response.set_exception(error)

    def _send(self, body: Document) -> Any:
        return client.call_lab_api(self._home, "savepoints", body, REQUEST_TIMEOUT_SECONDS)
