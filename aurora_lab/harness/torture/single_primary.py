"""The base class for torturing RDS instances and DSQL clusters, which archive the WAL of a single primary.

Their continuous backup is most at risk while a new base backup is being taken. Each round therefore runs a bulk load
until it triggers a base backup, and then restores to the last point before that base backup ended. The restore window
may shrink only when the backup is full.
"""

import contextlib
import json
from abc import ABC, abstractmethod
from collections.abc import Iterator
from pathlib import Path
from time import time
from typing import Any

import psutil

from aurora_lab.emulator.client import client
from aurora_lab.emulator.dataplane import wal
from aurora_lab.emulator.dataplane.wal_archive import MAX_ARCHIVE_BYTES
from aurora_lab.emulator.runtime import processes
from aurora_lab.harness.torture.target import CLOCK_SCALE, TortureTarget, is_dead_or_frozen
from aurora_lab.testing.write_probe import ProbeSession, WriteProbe

RETENTION_DAYS = 35
BATCH_INTERVAL_SECONDS = 0.15
BATCHES_PER_TABLE = 10
"""After this many batches, the bulk load drops and recreates its table, so that the WAL grows but the database
doesn't.
"""
_BATCH_SQL = "INSERT INTO ballast SELECT repeat(md5(i::text), 30) FROM generate_series(1, 2000) AS i"
"""Inserts 2 MB, which is within DSQL's limits for a transaction."""


class SinglePrimaryTarget(TortureTarget, ABC):
    """A target without storage nodes. Its `status` has the same shape as a cluster's."""

    recovery_factor = 2.0

    @property
    @abstractmethod
    def backup_folder(self) -> Path: ...

    @abstractmethod
    def server_ports(self) -> dict[str, int]:
        """Return each server's port, by its name in `writer_and_readers`. May raise `client.RegionError`."""

    def has_window_shrink_event(self) -> bool:
        """Return whether an event has announced the new start of the restore window. A target that has no event log
        always returns True.
        """
        return True

    def read_backup_manifest(self) -> dict[str, Any]:
        """Return the contents of the backup's `backup.json`."""
        with contextlib.suppress(FileNotFoundError):
            return dict(json.loads((self.backup_folder / "backup.json").read_text(encoding="utf-8")))
        return {"bases": []}

    def newest_base_backup_time(self) -> float:
        """Return the Unix time at which the newest base backup ended."""
        return max((float(base["at"]) for base in self.read_backup_manifest()["bases"]), default=0.0)

    def progress_snapshot(self) -> str:
        with contextlib.suppress(client.RegionError):
            status = client.region_status(self.home)
            return str([(item["id"], item["status"]) for item in (*status["databases"], *status["dsql"])])
        return ""

    def server_processes(self, *names: str) -> list[psutil.Process]:
        ports = {str(port) for name, port in self.server_ports().items() if name in names}
        matches = []
        for postmaster, _ in processes.find_postmasters(self.home.data.resolve()):
            with contextlib.suppress(psutil.Error):
                if ports.intersection(processes.read_command_line(postmaster)) and not is_dead_or_frozen(
                    postmaster
                ):
                    matches.append(postmaster)
        return matches

    def kill_server(self, name: str) -> bool:
        """Kill a server that the region's fault API can't address. Return whether it was running."""
        running = self.server_processes(name)
        for postmaster in running:
            processes.kill_server(postmaster, Path(postmaster.cwd()))
        return bool(running)

    def unflushed_files(self) -> list[Path]:
        """Return the partial WAL segments. The servers flush their files, and the backup flushes complete segments."""
        return sorted(self.backup_folder.glob("log/*.partial"))

    @contextlib.contextmanager
    def bulk_load(self) -> Iterator[None]:
        """Run a bulk load until there is a new base backup, and wait for that on exit. May raise TimeoutError."""
        started_at = time()
        endpoint = self.status()["endpoint"]

        def session() -> ProbeSession:
            while self.newest_base_backup_time() > started_at:
                yield
            with contextlib.closing(self.connect(endpoint)) as connection:
                connection.execute("DROP TABLE IF EXISTS ballast")
                connection.execute("CREATE TABLE ballast (pad text)")
                for _ in range(BATCHES_PER_TABLE):
                    connection.execute(_BATCH_SQL)
                    yield

        load = WriteProbe(session, BATCH_INTERVAL_SECONDS, errors=self.client_errors)
        try:
            yield
            self.wait_for(
                lambda: self.newest_base_backup_time() > started_at,
                "a new base backup is taken during a bulk load",
            )
        finally:
            load.close()

    @contextlib.contextmanager
    def check_restore_window(self, violations: list[str]) -> Iterator[None]:
        """Add a violation if the restore window shrinks during the block needlessly, or without an event."""
        before = self.read_backup_manifest()["bases"][:1]
        yield
        after = self.read_backup_manifest()
        if not before or before == after["bases"][:1]:
            return
        expired = before[0]["at"] < time() - RETENTION_DAYS * 86_400 / CLOCK_SCALE
        if expired:
            return
        if after.get("end_lsn", 0) - wal.segment_start(before[0]["first_log"]) <= MAX_ARCHIVE_BYTES:
            violations.append("the restore window has shrunk, though the backup wasn't full: WAL was lost")
            return
        try:
            self.wait_for(self.has_window_shrink_event, "an event says that the restore window has shrunk")
        except TimeoutError as error:
            violations.append(str(error))
