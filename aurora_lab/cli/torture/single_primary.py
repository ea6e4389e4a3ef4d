"""What RDS instances and DSQL clusters share under `aurora-lab torture`: one primary, whose own WAL is archived.

Their backup is most at risk while it makes a new base. So each round has a bulk load that goes on until there is one,
and a restore to the last moment before it. The restore window may only shrink when the backup is full.
"""

from __future__ import annotations

import contextlib
import json
from abc import ABC, abstractmethod
from collections.abc import Iterator
from pathlib import Path
from time import time
from typing import Any

import psutil

from aurora_lab.cli.torture.region import SCALE, Arena, stands
from aurora_lab.emulator.client import client
from aurora_lab.emulator.dataplane import wal
from aurora_lab.emulator.dataplane.wal_archive import MAX_ARCHIVE_BYTES
from aurora_lab.emulator.runtime import processes
from aurora_lab.testing.pulse import Pulse, Session

RETENTION_DAYS = 35
LOAD_PACE_SECONDS = 0.15
BATCHES = 10
"""After this many, the table of the load is made again: the WAL has to grow, not the database."""
_BATCH = "INSERT INTO ballast SELECT repeat(md5(i::text), 30) FROM generate_series(1, 2000) AS i"
"""2 MB, within DSQL's limits for a transaction."""


class SinglePrimaryArena(Arena, ABC):
    """A database without storage nodes. `status` describes it in the form of a cluster."""

    pace = 2.0

    @property
    @abstractmethod
    def backup_folder(self) -> Path: ...

    @abstractmethod
    def server_ports(self) -> dict[str, int]:
        """The ports of its servers, by the names that `roles` gives them. Raises client.RegionError."""

    def shrinking_was_reported(self) -> bool:
        """Whether an event names the present beginning of the restore window; True where there are no events."""
        return True

    def backup(self) -> dict[str, Any]:
        """The content of the backup's `backup.json`."""
        with contextlib.suppress(FileNotFoundError):
            return dict(json.loads((self.backup_folder / "backup.json").read_text(encoding="utf-8")))
        return {"bases": []}

    def newest_base(self) -> float:
        """When the newest base backup ended, in seconds since the epoch."""
        return max((float(base["at"]) for base in self.backup()["bases"]), default=0.0)

    def signs(self) -> str:
        with contextlib.suppress(client.RegionError):
            shown = client.region_status(self.home)
            return str([(item["id"], item["status"]) for item in (*shown["databases"], *shown["dsql"])])
        return ""

    def processes(self, *names: str) -> list[psutil.Process]:
        ports = {str(port) for name, port in self.server_ports().items() if name in names}
        found = []
        for main, _ in processes.find_postmasters(self.home.data.resolve()):
            with contextlib.suppress(psutil.Error):
                if ports.intersection(processes.read_command_line(main)) and not stands(main):
                    found.append(main)
        return found

    def kill_server(self, name: str) -> bool:
        """Kill a server that the region's faults have no name for. Returns whether it ran."""
        running = self.processes(name)
        for main in running:
            processes.kill_server(main, Path(main.cwd()))
        return bool(running)

    def unflushed_files(self) -> list[Path]:
        """Its servers flush their files, and the backup its finished segments."""
        return sorted(self.backup_folder.glob("log/*.partial"))

    @contextlib.contextmanager
    def loading(self) -> Iterator[None]:
        """Run a bulk load until the backup has a new base; leaving waits for that. Raises TimeoutError."""
        began, endpoint = time(), self.status()["endpoint"]

        def session() -> Session:
            while self.newest_base() > began:
                yield
            with contextlib.closing(self.connect(endpoint)) as connection:
                connection.execute("DROP TABLE IF EXISTS ballast")
                connection.execute("CREATE TABLE ballast (pad text)")
                for _ in range(BATCHES):
                    connection.execute(_BATCH)
                    yield

        load = Pulse(session, LOAD_PACE_SECONDS, errors=self.refusals)
        try:
            yield
            self.until(lambda: self.newest_base() > began, "the backup makes a new base during a bulk load")
        finally:
            load.close()

    @contextlib.contextmanager
    def watching_window(self, violations: list[str]) -> Iterator[None]:
        """Add a violation if the restore window shrinks meanwhile without need, or without an event."""
        before = self.backup()["bases"][:1]
        yield
        after = self.backup()
        if not before or before == after["bases"][:1]:
            return
        expired = before[0]["at"] < time() - RETENTION_DAYS * 86_400 / SCALE
        if expired:
            return
        if after.get("end_lsn", 0) - wal.segment_start(before[0]["first_log"]) <= MAX_ARCHIVE_BYTES:
            violations.append("the restore window has shrunk, though the backup wasn't full: WAL was lost")
            return
        try:
            self.until(self.shrinking_was_reported, "an event says that the restore window has shrunk")
        except TimeoutError as error:
            violations.append(str(error))
