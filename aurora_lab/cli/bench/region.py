"""The region under test, which the benchmarks use as a learner would."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from statistics import median
from typing import Any

import psutil
import psycopg
from jupyter_client.manager import KernelManager

from aurora_lab.common.environment import jupyter_environment
from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime import background_tools, processes, resource_usage
from aurora_lab.testing.cluster import DEFAULT_INSTANCE_CLASS, Login, ProgramCluster
from aurora_lab.testing.temporary_region import aws_client, require_region_info

USER = "bench"
PASSWORD = "bench-mark-1"
TIMEOUT_SECONDS = 60.0
ROUNDS = 3
PAUSE_SECONDS = 4.0
"""The pause before creating each cluster. An idle region prepares the next cluster in advance, and this gives it the
time that it would have between a learner's commands.
"""
BECOME_IDLE_SECONDS = 60.0
"""The time until a new cluster is idle. PostgreSQL writes WAL for about 40 s, and idling starts 10 s later."""
IDLE_SAMPLE_SECONDS = 30.0
CHECK_ROUNDS = 15


def time_call(action: Callable[[], object]) -> float:
    """Call `action`, and return how many seconds it took."""
    started = time.perf_counter()
    action()
    return time.perf_counter() - started


def wait_until_connectable(connect: Callable[[], psycopg.Connection[Any]], in_recovery: str = "f") -> None:
    """Wait until a new connection reaches a reader (`in_recovery="t"`) or a writer (`"f"`). Raise TimeoutError if none
    does in time.
    """

    def has_expected_role() -> bool:
        try:
            with connect() as session:
                return session.execute("SELECT pg_is_in_recovery()::text::char").fetchone() == (in_recovery,)
        except psycopg.OperationalError:
            return False

    wait_or_raise(has_expected_role, "a database answers", TIMEOUT_SECONDS, 0.005)


class BenchRegion:
    """A region, and the clusters that benchmarks create in it."""

    def __init__(self, home: Home, large: bool = False) -> None:
        """With `large`, benchmarks also run cases of at least ten times the usual size."""
        self.home = home
        self.large = large
        self._numbers = count(1)

    def time_start(self) -> float:
        """Start the region, and return how many seconds it took."""
        return time_call(lambda: client.start_region(self.home, "embedded"))

    def median_restart_seconds(self) -> float:
        """Return the median startup time of three restarts."""
        return median([self.time_restart() for _ in range(ROUNDS)])

    def time_restart(self) -> float:
        """Stop the region, start it on the same home, and return the startup time in seconds."""
        client.stop_region(self.home)
        return self.time_start()

    @property
    def rds(self) -> Any:
        return aws_client(self.home)

    def new_cluster_handle(self) -> ProgramCluster:
        """Return a handle with an unused name. The cluster isn't created yet."""
        return ProgramCluster(self.home, f"bench{next(self._numbers)}", Login(USER, PASSWORD))

    def create_cluster(self, instances: int, instance_class: str = DEFAULT_INSTANCE_CLASS) -> ProgramCluster:
        """Create a cluster, and wait until every instance is available and both endpoints respond.

        Use boto3's waiters first, because repeated connection attempts would slow down the starting servers.
        """
        cluster = self.new_cluster_handle()
        cluster.create(instances, instance_class)
        waiter = self.rds.get_waiter("db_instance_available")
        for number in range(1, instances + 1):
            waiter.wait(DBInstanceIdentifier=f"{cluster.name}-{number}")
        wait_until_connectable(cluster.connect, "f")
        wait_until_connectable(
            lambda: cluster.connect(cluster.reader_endpoint), "t" if instances > 1 else "f"
        )
        return cluster

    @contextmanager
    def temporary_cluster(
        self, instances: int, instance_class: str = DEFAULT_INSTANCE_CLASS
    ) -> Iterator[ProgramCluster]:
        """Yield a running cluster, and delete it afterwards."""
        cluster = self.create_cluster(instances, instance_class)
        cluster.wait_until_healthy()
        yield cluster
        cluster.delete()

    def time_cluster_creation(self) -> float:
        """Return the median seconds from the first API call until a three-instance cluster's endpoints respond."""
        durations = []
        client.call_lab_api(self.home, "scale", {"scale": 100})
        for _ in range(ROUNDS):
            time.sleep(PAUSE_SECONDS)
            self.rds.describe_db_clusters()
            started = time.perf_counter()
            cluster = self.create_cluster(3)
            durations.append(time.perf_counter() - started)
            cluster.wait_until_healthy()
            cluster.delete()
        client.call_lab_api(self.home, "scale", {"scale": 10})
        return median(durations)

    def measure_memory(self, instance_class: str) -> tuple[int, int]:
        """Return the PSS in bytes of the region and three servers, just after work and when idle.

        The storage nodes are left out, because the volume benchmark measures them.
        """
        with self.temporary_cluster(3, instance_class):
            time.sleep(3.0)
            status = client.region_status(self.home)
            time.sleep(BECOME_IDLE_SECONDS)
            # Sample several times, because autovacuum workers come and go.
            idle_bytes = median([self._sample_memory_after(1.0) for _ in range(ROUNDS)])
        server_bytes = sum(
            item["memory_bytes"] for cluster in status["clusters"] for item in cluster["instances"]
        )
        return int(status["memory_bytes"] + server_bytes), int(idle_bytes)

    def _sample_memory_after(self, seconds: float) -> int:
        time.sleep(seconds)
        tree = processes.process_tree(psutil.Process(require_region_info(self.home).pid))
        return resource_usage.memory_bytes(
            process.pid
            for process in tree
            if background_tools.parse_tool_folder(processes.read_command_line(process)) is None
        )

    def measure_idle_cpu(self, clusters: int, running: int) -> tuple[float, float, float]:
        """Return the idle CPU shares of the region and of its servers, and the seconds that `region_status` takes.

        First create clusters until there are `clusters` in total, of which `running` have an instance.
        """
        existing = client.region_status(self.home)["clusters"]
        new_clusters = [self.new_cluster_handle() for _ in range(clusters - len(existing))]
        for number, item in enumerate(new_clusters, sum(bool(cluster["instances"]) for cluster in existing)):
            item.create(int(number < running))
        for item in new_clusters:
            item.wait_until_healthy()
        region = psutil.Process(require_region_info(self.home).pid)

        def cpu_times() -> tuple[float, float]:
            servers_seconds = resource_usage.cpu_seconds(item.pid for item in region.children(recursive=True))
            return sum(region.cpu_times()[:2]), servers_seconds

        time.sleep(BECOME_IDLE_SECONDS)
        before = cpu_times()
        time.sleep(IDLE_SAMPLE_SECONDS)
        region_share, servers_share = (
            (end - start) / IDLE_SAMPLE_SECONDS for end, start in zip(cpu_times(), before, strict=True)
        )
        return (
            region_share,
            servers_share,
            median([time_call(lambda: client.region_status(self.home)) for _ in range(ROUNDS)]),
        )

    def time_notebook_check(self) -> tuple[float, float]:
        """Return the seconds for an empty cell and for a cell with a check, in a warm kernel."""
        info = self.home.info()
        assert info is not None
        manager = KernelManager(kernel_name="python3")
        # ipykernel warns on stderr that a kernel on loopback is not encrypted.
        environment = {**jupyter_environment(os.environ), **self.home.environment(info)}
        manager.start_kernel(env=environment, stderr=subprocess.DEVNULL)
        kernel = manager.blocking_client()
        kernel.start_channels()
        try:
            kernel.wait_for_ready(timeout=TIMEOUT_SECONDS)

            def time_cell(code: str) -> float:
                started = time.perf_counter()
                reply = kernel.execute_interactive(code, timeout=TIMEOUT_SECONDS, output_hook=lambda _: None)
                seconds = time.perf_counter() - started
                if reply["content"]["status"] != "ok":
                    raise RuntimeError(f"{code}: {reply['content'].get('evalue')}")
                return seconds

            time_cell("from aurora_lab import lab")
            check = "lab.check('05.1')"
            time_cell(check)
            return median([time_cell("pass") for _ in range(CHECK_ROUNDS)]), median(
                [time_cell(check) for _ in range(CHECK_ROUNDS)]
            )
        finally:
            kernel.stop_channels()
            manager.shutdown_kernel(now=True)
