"""The region that `aurora-lab torture` breaks, in a temporary folder of its own."""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

import psutil
import psycopg
from botocore.exceptions import BotoCoreError, ClientError
from psycopg import sql

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.runtime.processes import (
    find_postmasters,
    is_alive,
    is_frozen,
    read_command_line,
    scan_command_lines,
    wait_for_exit,
)
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.own_region import info_of, new_home, remove_home

USER, PASSWORD = "torture", "rack-and-screw-1"
CLUSTER, INSTANCES, CLASS = "tortured", 3, "db.t4g.medium"
SCALE = 30.0
LOOK_SECONDS = 0.1
PROGRAMS = frozenset({"postgres", "mysqld", "pg_receivewal"})
"""What instances and storage nodes run."""
UNANSWERED: tuple[type[Exception], ...] = (
    BotoCoreError,
    ClientError,
    OSError,
    psutil.Error,
    client.RegionError,
)
"""What you get from a region that is away, or can't do it now."""


class Arena(ProgramCluster):
    """One region, its cluster of three instances, and every way to hurt them."""

    refusals: tuple[type[Exception], ...] = (psycopg.Error, OSError)
    """What clients of the cluster get while it is broken."""
    pace = 1.0
    """How much longer than PostgreSQL a server takes to recover: faults come as much more slowly."""
    faults: tuple[str, ...] = ()
    """The kinds of faults, if they aren't all of the nemesis's."""
    stopped = "stopped"
    """What `stop_source` makes of it."""
    backtrack_window = 0
    """In lab seconds; 0 if it can't be backtracked."""

    def __init__(self, folder: Path) -> None:
        super().__init__(Home(folder), CLUSTER, Login(USER, PASSWORD))
        self.kept = False
        """Whether to keep the files afterwards."""
        self._resources: dict[str, str] = {}
        """What the folders of the cluster and its instances are called."""

    def start(self) -> None:
        client.start_region(self.home, "embedded", SCALE)

    @property
    def info(self) -> RegionInfo:
        """Raises OSError if no region runs."""
        return info_of(self.home)

    def make(self) -> None:
        """Create the cluster, and return when it is available."""
        backtrack = {"BacktrackWindow": self.backtrack_window} if self.backtrack_window else {}
        made = self.create(INSTANCES, CLASS, **backtrack)
        instances = self.rds.describe_db_instances()["DBInstances"]
        resources = {each["DBInstanceIdentifier"]: each["DbiResourceId"].lower() for each in instances}
        self._resources = {**resources, CLUSTER: made["DbClusterResourceId"].lower()}
        self.wait()

    def available(self, instance: str) -> bool:
        """Whether the region says that an instance is available. False while it doesn't answer."""
        with contextlib.suppress(client.RegionError):
            shown = {item["id"]: item["status"] for item in self.status()["instances"]}
            return shown.get(instance) == "available"
        return False

    def connect(self, host: str = "", **options: Any) -> Any:
        """Connect by name, with TLS checked. Gives up on sessions that hang (FACTS 7.10). Raises OSError, too."""
        return super().connect(host, **{"connect_timeout": 3, "tcp_user_timeout": 3000, **options})

    def make_table(self, table: str) -> None:
        """Create a table for the clients."""
        with self.connect(self.status()["endpoint"]) as connection:
            connection.execute(
                sql.SQL("CREATE TABLE IF NOT EXISTS {} (n bigint)").format(sql.Identifier(table))
            )

    def rows(self, endpoint: str, table: str) -> list[int]:
        """What is in the table. Raises one of `refusals`."""
        with self.connect(endpoint) as connection:
            found = connection.execute(sql.SQL("SELECT n FROM {}").format(sql.Identifier(table)))
            return [n for (n,) in found]

    # Its backup.

    def earliest_restorable(self) -> datetime | None:
        (source,) = self.rds.describe_db_clusters(DBClusterIdentifier=CLUSTER)["DBClusters"]
        earliest: datetime | None = source.get("EarliestRestorableTime")
        return earliest

    def stop_source(self) -> None:
        """Stop it, so that only its backup and its files are left. Raises one of UNANSWERED."""
        self.rds.stop_db_cluster(DBClusterIdentifier=CLUSTER)
        self.until(lambda: self.status()["status"] == "stopped", f"{CLUSTER} stops")

    def latest_of_stopped(self) -> datetime | None:
        """The moment to ask for after `stop_source`; None for the latest restorable time."""
        return None

    def start_source(self) -> None:
        """Undo `stop_source`. Raises one of UNANSWERED."""
        self.rds.start_db_cluster(DBClusterIdentifier=CLUSTER)
        self.wait()

    def newest_base(self) -> float:
        """When the base backup that `loading` has caused was made; 0 if there is no such load."""
        return 0.0

    def loading(self) -> contextlib.AbstractContextManager[None]:
        """Run a bulk load beside a round's faults. An Aurora cluster's clients write enough by themselves."""
        return contextlib.nullcontext()

    def watching_window(self, _violations: list[str]) -> contextlib.AbstractContextManager[None]:
        """Check the restore window over a round. An Aurora cluster's may shrink: upgrades begin a new backup."""
        return contextlib.nullcontext()

    # Ways to hurt it.

    def zones(self) -> list[str]:
        """The AZs that it has something in."""
        return [f"{self.info.region}{letter}" for letter in "abc"]

    def unflushed_files(self) -> list[Path] | None:
        """The files that a power cut may tear; None for all but an Aurora volume's (`cut_power`)."""
        return None

    def hit(self, kind: str, name: str, action: str) -> bool:
        """As `fault`. Returns whether a process that it is about ended, or stands still.

        Nothing happens if there is nothing to break or to bring back.
        """
        before = self.processes(*(self._in_zone(name) if kind == "az" else [name]))
        with contextlib.suppress(client.RegionError):
            self.fault(kind, name, action)
        return any(map(stands, before))

    def processes(self, *names: str) -> list[psutil.Process]:
        """The running main processes of instances and storage nodes."""
        ends: list[str] = []
        for name in names:
            if name in NODE_NAMES:
                ends.append(f"/{self._resources[CLUSTER]}/volume/nodes/{name}")
            else:
                # The writer of Aurora MySQL doesn't work in a folder of its own, but has its name.
                ends += [f"/{self._resources[name]}", f"aurora-server-id={name}"]
        found = []
        for pid, command in scan_command_lines(str(self.home.data.resolve())):
            if Path(command[0]).name in PROGRAMS and any(word.endswith(tuple(ends)) for word in command):
                with contextlib.suppress(psutil.Error):
                    found.append(psutil.Process(pid))
        return [process for process in found if not stands(process)]

    def _in_zone(self, zone: str) -> list[str]:
        """The instances and the storage nodes of an AZ."""
        with contextlib.suppress(client.RegionError):
            there = [item["id"] for item in self.status()["instances"] if item["az"] == zone]
            return [*there, *(node for node in NODE_NAMES if zone.endswith(node[0]))]
        return []

    def kill_region(self) -> bool:
        """Kill the region's process only; its servers go on. Returns whether there was one."""
        with contextlib.suppress(psutil.NoSuchProcess):
            process = psutil.Process(self.info.pid)
            process.kill()
            return wait_for_exit(process, 10.0)
        return False

    def kill_everything(self) -> int:
        """Kill every process of the region at once, like a power failure. Returns how many there were."""
        doomed = self._below()
        with contextlib.suppress(psutil.NoSuchProcess):
            region = psutil.Process(self.info.pid)
            doomed += [region, *region.children(recursive=True)]
        for process in doomed:
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()
        for process in doomed:
            wait_for_exit(process, 10.0)
        return len({process.pid for process in doomed})

    def receivers(self) -> list[psutil.Process]:
        """The processes with which the readers receive the log."""
        found = []
        for main, _ in find_postmasters(self.home.data):
            with contextlib.suppress(psutil.Error):
                found += [
                    each for each in main.children() if "walreceiver" in " ".join(read_command_line(each))
                ]
        return found

    def stick(self) -> list[psutil.Process]:
        """Stop the readers' receivers, so that log on its way never arrives. Returns the stopped processes."""
        found = self.receivers()
        # SIGTERM waits until the process is resumed, and ends it before it reads what has arrived meanwhile.
        for number in (signal.SIGSTOP, signal.SIGTERM):
            for process in found:
                with contextlib.suppress(psutil.Error):
                    process.send_signal(number)
        return found

    def _below(self) -> list[psutil.Process]:
        """Processes that work in the home, or on files in it."""
        below = (str(self.home.data.resolve()), str(self.home.folder.resolve()))
        found = []
        for pid, command in scan_command_lines():
            if pid == os.getpid():
                continue
            with contextlib.suppress(psutil.Error, OSError):
                process = psutil.Process(pid)
                if any(folder in word for folder in below for word in (*command, process.cwd())):
                    found.append(process)
        return found


def stands(process: psutil.Process) -> bool:
    """Whether a process has ended, or does nothing."""
    return not is_alive(process) or is_frozen(process)


@contextmanager
def arena(kind: Callable[[Path], Arena] = Arena, *, memory: bool = True) -> Iterator[Arena]:
    """Run a region with its cluster, in memory if possible. Both are removed afterwards."""
    made = kind(new_home("torture", memory=memory).folder)
    try:
        made.start()
        made.make()
        yield made
    finally:
        with contextlib.suppress(client.RegionError, OSError, psutil.Error):
            client.stop_region(made.home)
        with contextlib.suppress(OSError, psutil.Error):
            made.kill_everything()
        if not made.kept:
            remove_home(made.home)
