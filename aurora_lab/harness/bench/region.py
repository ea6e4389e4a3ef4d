"""The region under test, which the benchmarks use as a learner would."""

from collections.abc import Callable, Sequence
from itertools import count
from pathlib import Path
from typing import Any

import psutil
import psycopg

from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.harness.bench.measuring import time_call
from aurora_lab.testing.cluster import DEFAULT_INSTANCE_CLASS, Login, ProgramCluster
from aurora_lab.testing.temporary_region import aws_client, require_region_info

USER = "bench"
PASSWORD = "bench-mark-1"
MAX_CLUSTERS = 40
"""AWS's limit for a Region."""
RUNNING_CLUSTERS = 10
"""How many of them get an instance."""


class BenchRegion:
    """A region, and the clusters that benchmarks create in it."""

    def __init__(self, home: Home, large: bool = False) -> None:
        """With `large`, benchmarks also run their large and slow cases."""
        self.home = home
        self.large = large
        self._numbers = count(1)

    def start(self, templates: Path | None) -> None:
        """Start the region. It copies its cluster template from `templates`, or else creates one."""
        options = ["--template-from", str(templates)] if templates else []

        def launch(arguments: Sequence[str], *others: Any) -> client.RegionProcess:
            return client.launch_subprocess([*arguments, *options], *others)

        client.start_region(self.home, "embedded", launcher=launch)

    def time_restart(self) -> float:
        """Stop the region, start it on the same home, and return the startup time in seconds."""
        client.stop_region(self.home)
        return time_call(self.start, None)

    @property
    def rds(self) -> Any:
        return aws_client(self.home)

    @property
    def process(self) -> psutil.Process:
        return psutil.Process(require_region_info(self.home).pid)

    def cpu_seconds(self) -> float:
        """Return the CPU time that the region has used, without its servers."""
        return sum(self.process.cpu_times()[:2])

    def new_cluster_handle(self) -> ProgramCluster:
        """Return a handle with an unused name. The cluster isn't created yet."""
        return ProgramCluster(self.home, f"bench{next(self._numbers)}", Login(USER, PASSWORD))

    def create_cluster(
        self, instances: int, instance_class: str = DEFAULT_INSTANCE_CLASS, **params: str
    ) -> ProgramCluster:
        """Create a cluster, and wait until it is healthy. Further keyword arguments go to CreateDBCluster."""
        cluster = self.new_cluster_handle()
        cluster.create(instances, instance_class, **params)
        cluster.wait_until_healthy()
        return cluster

    def create_clusters(self, total: int, running: int) -> None:
        """Create `total` clusters, of which `running` have an instance."""
        clusters = [self.new_cluster_handle() for _ in range(total)]
        for number, cluster in enumerate(clusters):
            cluster.create(int(number < running))
        for cluster in clusters:
            cluster.wait_until_healthy()


def cluster_folder(cluster: ProgramCluster) -> Path:
    return cluster.home.data / "clusters" / str(cluster.describe()["DbClusterResourceId"]).lower()


def writer_resource_id(cluster: ProgramCluster) -> str:
    """Return the id that names the writer's server and its data directory."""
    response = cluster.rds.describe_db_instances(DBInstanceIdentifier=cluster.writer_and_readers()[0])
    return str(response["DBInstances"][0]["DbiResourceId"]).lower()


def wait_until_connectable(connect: Callable[[], psycopg.Connection[Any]], *, reader: bool = False) -> None:
    """Wait until a new connection reaches a writer, or a `reader`. Raise TimeoutError if none does in time."""

    def has_expected_role() -> bool:
        try:
            with connect() as session:
                return session.execute("SELECT pg_is_in_recovery()").fetchone() == (reader,)
        except psycopg.OperationalError:
            return False

    wait_or_raise(has_expected_role, "a database answers", poll_seconds=0.005)
