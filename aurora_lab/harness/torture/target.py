"""The target of `aurora-lab torture`: a cluster in a temporary region."""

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

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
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
from aurora_lab.testing.temporary_region import (
    create_temporary_home,
    remove_temporary_home,
    require_region_info,
)

USER = "torture"
PASSWORD = "rack-and-screw-1"
CLUSTER_NAME = "tortured"
INSTANCE_COUNT = 3
INSTANCE_CLASS = "db.t4g.medium"
CLOCK_SCALE = 30.0
POLL_SECONDS = 0.1
DAY_MINUTES = 24 * 60
SERVER_PROGRAMS = frozenset({"postgres", "mysqld", "pg_receivewal"})
"""The executables of instances and storage nodes."""
TRANSIENT_ERRORS: tuple[type[Exception], ...] = (
    BotoCoreError,
    ClientError,
    OSError,
    psutil.Error,
    client.RegionError,
)
"""The errors from a region that is down or can't serve a request yet."""


class TortureTarget(ProgramCluster):
    """A region with an Aurora PostgreSQL cluster of three instances, and the faults that can be injected into it."""

    client_errors: tuple[type[Exception], ...] = (psycopg.Error, OSError)
    """The errors that clients get while the cluster is broken."""
    recovery_factor = 1.0
    """The recovery time relative to Aurora PostgreSQL's. The pauses between faults are multiplied by it."""
    fault_kinds: tuple[str, ...] = ()
    """The kinds of faults to inject. If it is empty, the nemesis uses its default kinds."""
    stopped_label = "stopped"
    """The word with which reports describe the state after `stop_source`."""
    table_prefix = ""
    """The prefix that qualifies the name of a workload's table."""
    backtrack_window = 0
    """The backtrack window in lab seconds, or 0 if the target can't be backtracked."""

    def __init__(self, folder: Path) -> None:
        super().__init__(Home(folder), CLUSTER_NAME, Login(USER, PASSWORD))
        self.keep_files = False
        """Whether to keep the files afterwards."""
        self._folder_names: dict[str, str] = {}
        """The folder name of the cluster and of each instance, by identifier."""

    def start_region(self) -> None:
        client.start_region(self.home, "embedded", CLOCK_SCALE)

    @property
    def region_info(self) -> RegionInfo:
        """The running region's addresses. Raises OSError if it isn't running."""
        return require_region_info(self.home)

    def provision(self) -> None:
        """Create the cluster and wait until it is available."""
        backtrack = {"BacktrackWindow": self.backtrack_window} if self.backtrack_window else {}
        description = self.create(INSTANCE_COUNT, INSTANCE_CLASS, **backtrack)
        instances = self.rds.describe_db_instances()["DBInstances"]
        resource_ids = {
            instance["DBInstanceIdentifier"]: instance["DbiResourceId"].lower() for instance in instances
        }
        self._folder_names = {**resource_ids, CLUSTER_NAME: description["DbClusterResourceId"].lower()}
        self.wait_until_healthy()

    def is_instance_available(self, instance: str) -> bool:
        """Return whether the region reports an instance as available. Return False if the region doesn't respond."""
        with contextlib.suppress(client.RegionError):
            statuses = {item["id"]: item["status"] for item in self.status()["instances"]}
            return statuses.get(instance) == "available"
        return False

    def connect(self, host: str = "", **options: Any) -> Any:
        """Connect by name, verifying TLS, with timeouts for sessions that hang (FACTS 7.10). May raise OSError, too."""
        return super().connect(host, **{"connect_timeout": 3, "tcp_user_timeout": 3000, **options})

    def create_table(self, table: str) -> None:
        """Create a table for the workload."""
        with self.connect(self.status()["endpoint"]) as connection:
            connection.execute(t"CREATE TABLE IF NOT EXISTS {table:i} (n bigint)")

    def read_rows(self, endpoint: str, table: str) -> list[int]:
        """Return the numbers in the table. May raise one of `client_errors`."""
        with self.connect(endpoint) as connection:
            return [n for (n,) in fetch_all(connection, f"SELECT n FROM {self.table_prefix}{table}")]

    def event_messages(self, source_type: str) -> Iterator[str]:
        """Yield the messages of the last day's events. May raise one of `TRANSIENT_ERRORS`."""
        responses = self.rds.get_paginator("describe_events").paginate(
            SourceType=source_type, SourceIdentifier=CLUSTER_NAME, Duration=DAY_MINUTES
        )
        yield from responses.search("Events[].Message")

    # Backups

    def earliest_restorable_time(self) -> datetime | None:
        return self.describe().get("EarliestRestorableTime")

    def stop_source(self) -> None:
        """Stop the cluster, leaving only its backup and its files. May raise one of `TRANSIENT_ERRORS`."""
        self.rds.stop_db_cluster(DBClusterIdentifier=CLUSTER_NAME)
        self.wait_for(lambda: self.status()["status"] == "stopped", f"{CLUSTER_NAME} stops")

    def stopped_recovery_target(self) -> datetime | None:
        """Return the time to restore to after `stop_source`, or None for the latest restorable time."""
        return None

    def start_source(self) -> None:
        """Undo `stop_source`. May raise one of `TRANSIENT_ERRORS`."""
        self.rds.start_db_cluster(DBClusterIdentifier=CLUSTER_NAME)
        self.wait_until_healthy()

    def request_deletion(self, final_snapshot: str | None = None) -> None:
        self.rds.delete_db_cluster(
            DBClusterIdentifier=CLUSTER_NAME, DeleteDBInstances=True, **snapshot_choice(final_snapshot)
        )

    def find_leftovers(self) -> list[str]:
        """Return the processes and files that are named after the deleted cluster or its instances."""
        names = self._folder_names.values()
        commands = [" ".join(command) for _, command in scan_command_lines(str(self.home.data.resolve()))]
        files = [str(path) for name in names for path in self.home.data.rglob(f"{name}*")]
        return [command for command in commands if any(name in command for name in names)] + files

    def is_deleted(self, name: str = CLUSTER_NAME) -> bool:
        status = client.region_status(self.home)
        return all(item["id"] != name for item in (*status["clusters"], *status["databases"]))

    @contextmanager
    def replicas(self) -> Iterator[dict[str, str]]:
        """Yield the endpoints of new replicas that the target's deletion promotes, by kind. A cluster has none."""
        yield {}

    def newest_base_backup_time(self) -> float:
        """Return the Unix time of the base backup that `bulk_load` caused, or 0 if the target has no bulk load."""
        return 0.0

    def bulk_load(self) -> contextlib.AbstractContextManager[None]:
        """Run a bulk load during a round's faults. An Aurora cluster needs none, because its workload writes enough."""
        return contextlib.nullcontext()

    def check_restore_window(self, _violations: list[str]) -> contextlib.AbstractContextManager[None]:
        """Return a context manager that checks that the restore window doesn't shrink during a round.

        This default checks nothing. An Aurora cluster's window is allowed to shrink, because upgrades start a new
        backup.
        """
        return contextlib.nullcontext()

    # Faults

    def availability_zones(self) -> list[str]:
        """Return the AZs in which the target has servers."""
        return [f"{self.region_info.region}{letter}" for letter in "abc"]

    def unflushed_files(self) -> list[Path] | None:
        """Return the files that a power failure may damage, or None to let `simulate_power_failure` choose them."""
        return None

    def apply_fault(self, kind: str, name: str, action: str) -> bool:
        """Inject or undo a fault, and return whether an affected process has exited or is frozen.

        Do nothing if there is nothing to break or to bring back.
        """
        affected = self.server_processes(*(self._servers_in_zone(name) if kind == "az" else [name]))
        with contextlib.suppress(client.RegionError):
            self.inject_fault(kind, name, action)
        return any(map(is_dead_or_frozen, affected))

    def server_processes(self, *names: str) -> list[psutil.Process]:
        """Return the running main processes of the named instances and storage nodes."""
        suffixes: list[str] = []
        for name in names:
            if name in NODE_NAMES:
                suffixes.append(f"/{self._folder_names[CLUSTER_NAME]}/volume/nodes/{name}")
            else:
                # An Aurora MySQL writer has no folder of its own, but its command line contains its name.
                suffixes += [f"/{self._folder_names[name]}", f"aurora-server-id={name}"]
        matches = []
        for pid, command in scan_command_lines(str(self.home.data.resolve())):
            if Path(command[0]).name in SERVER_PROGRAMS and any(
                argument.endswith(tuple(suffixes)) for argument in command
            ):
                with contextlib.suppress(psutil.Error):
                    matches.append(psutil.Process(pid))
        return [process for process in matches if not is_dead_or_frozen(process)]

    def _servers_in_zone(self, zone: str) -> list[str]:
        """Return the names of the instances and storage nodes in an AZ."""
        with contextlib.suppress(client.RegionError):
            instances = [item["id"] for item in self.status()["instances"] if item["az"] == zone]
            return [*instances, *(node for node in NODE_NAMES if zone.endswith(node[0]))]
        return []

    def kill_region(self) -> bool:
        """Kill only the region's process and leave its servers running. Return whether it was running."""
        with contextlib.suppress(psutil.NoSuchProcess):
            process = psutil.Process(self.region_info.pid)
            process.kill()
            return wait_for_exit(process, 10.0)
        return False

    def kill_all_processes(self) -> int:
        """Kill all of the region's processes at once, as a power failure would. Return their number."""
        victims = self._processes_using_home()
        with contextlib.suppress(psutil.NoSuchProcess):
            region = psutil.Process(self.region_info.pid)
            victims += [region, *region.children(recursive=True)]
        for process in victims:
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()
        for process in victims:
            wait_for_exit(process, 10.0)
        return len({process.pid for process in victims})

    def stall_wal_receivers(self) -> list[psutil.Process]:
        """Suspend the readers' walreceivers, so that WAL in transit never arrives. Return the suspended processes."""
        walreceivers = []
        for postmaster, _ in find_postmasters(self.home.data):
            with contextlib.suppress(psutil.Error):
                walreceivers += [
                    child
                    for child in postmaster.children()
                    if "walreceiver" in " ".join(read_command_line(child))
                ]
        # SIGTERM stays pending until the process resumes, and then ends it before it reads the WAL that has arrived.
        for signum in (signal.SIGSTOP, signal.SIGTERM):
            for process in walreceivers:
                with contextlib.suppress(psutil.Error):
                    process.send_signal(signum)
        return walreceivers

    def _processes_using_home(self) -> list[psutil.Process]:
        """Return the processes whose working directory or arguments are inside the home."""
        folders = (str(self.home.data.resolve()), str(self.home.folder.resolve()))
        matches = []
        for pid, command in scan_command_lines():
            if pid == os.getpid():
                continue
            with contextlib.suppress(psutil.Error, OSError):
                process = psutil.Process(pid)
                if any(folder in argument for folder in folders for argument in (*command, process.cwd())):
                    matches.append(process)
        return matches


def snapshot_choice(final_snapshot: str | None) -> dict[str, Any]:
    return {"FinalDBSnapshotIdentifier": final_snapshot} if final_snapshot else {"SkipFinalSnapshot": True}


def fetch_all(connection: Any, query: str) -> list[tuple[Any, ...]]:
    """Return a query's rows, with either engine's driver."""
    with connection.cursor() as cursor:
        cursor.execute(query)
        return list(cursor.fetchall())


def is_dead_or_frozen(process: psutil.Process) -> bool:
    return not is_alive(process) or is_frozen(process)


@contextmanager
def running_target(
    target_class: Callable[[Path], TortureTarget] = TortureTarget, *, memory: bool = True
) -> Iterator[TortureTarget]:
    """Start a region with its cluster, in memory if possible, and remove both afterwards."""
    target = target_class(create_temporary_home("torture", in_memory=memory).folder)
    try:
        target.start_region()
        target.provision()
        yield target
    finally:
        with contextlib.suppress(client.RegionError, OSError, psutil.Error):
            client.stop_region(target.home)
        with contextlib.suppress(OSError, psutil.Error):
            target.kill_all_processes()
        if not target.keep_files:
            remove_temporary_home(target.home)
