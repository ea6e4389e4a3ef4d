"""Measures what a region adds to its servers: the time to start it and a cluster, its memory, and its idle CPU use."""

import time
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from statistics import median

from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime import background_tools, processes, resource_usage
from aurora_lab.harness.bench import baselines
from aurora_lab.harness.bench.measuring import alternate, median_of, time_call
from aurora_lab.harness.bench.region import (
    MAX_CLUSTERS,
    RUNNING_CLUSTERS,
    BenchRegion,
    wait_until_connectable,
)
from aurora_lab.harness.bench.report import MEBIBYTE, ResultRow

PAUSE_SECONDS = 3.0
"""The time that a region would have between a learner's commands. It prepares the next cluster meanwhile."""
BECOME_IDLE_SECONDS = 55.0
"""The time until a new cluster is idle. PostgreSQL writes WAL for about 40 s, and idling starts 10 s later."""
IDLE_SAMPLE_SECONDS = 10.0
FEW_CLUSTERS = 4
CREATION_ROUNDS = 7
"""Enough for a stable median, although samples vary by a third and a region's first cluster is the slowest."""


def measure_startup(bench: BenchRegion) -> Iterator[ResultRow]:
    restart, bare = map(median, alternate(bench.time_restart, baselines.time_http_server_start))
    baseline = "a bare Python HTTP server"
    yield ResultRow("region ready, started again", restart, "s", bare, baseline, at_most=8)


def measure_cluster_creation(bench: BenchRegion) -> Iterator[ResultRow]:
    client.call_lab_api(bench.home, "scale", {"scale": 100})
    by_hand = median_of(partial(baselines.time_manual_cluster_start, bench.home), CREATION_ROUNDS)
    seconds = median_of(partial(_time_cluster_creation, bench), CREATION_ROUNDS)
    label = "cluster of three: all available, both endpoints answer"
    yield ResultRow(label, seconds, "s", by_hand, baselines.THREE_SERVERS, at_most=2)


def _time_cluster_creation(bench: BenchRegion) -> float:
    cluster = bench.new_cluster_handle()
    time.sleep(PAUSE_SECONDS)
    bench.rds.describe_db_clusters()
    started = time.perf_counter()
    cluster.create(3)
    # Use boto3's waiters first, because repeated connection attempts would slow down the starting servers.
    for number in (1, 2, 3):
        bench.rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=f"{cluster.name}-{number}")
    wait_until_connectable(cluster.connect)
    wait_until_connectable(partial(cluster.connect, cluster.reader_endpoint), reader=True)
    seconds = time.perf_counter() - started
    cluster.wait_until_healthy()
    cluster.delete()
    return seconds


def measure_memory(bench: BenchRegion) -> Iterator[ResultRow]:
    """The class matters because a db.r6g.large has 1,802 connection slots, which take 15 MiB per server."""
    with closing(baselines.ManualCluster(bench.home)) as manual:
        by_hand = sum(server.memory_bytes() for server in manual.start_three_servers()) / MEBIBYTE
    row = partial(ResultRow, unit="MiB", floor=by_hand, floor_is=baselines.THREE_SERVERS)
    for instance_class, max_ratio, max_idle_ratio in (
        ("db.t4g.medium", 3.5, 2.5),
        ("db.r6g.large", 4.5, 3.5),
    ):
        cluster = bench.create_cluster(3, instance_class)
        label = f"memory (PSS) of a region with three {instance_class}"
        yield row(label, _sample_memory(bench), at_most=max_ratio)
        if bench.large:
            time.sleep(BECOME_IDLE_SECONDS)
            yield row(f"{label}, idle", _sample_memory(bench), at_most=max_idle_ratio)
        cluster.delete()


def _sample_memory(bench: BenchRegion) -> float:
    """Return the MiB of the region and its servers. The volume benchmark measures the storage nodes."""

    def sample() -> int:
        time.sleep(1.0)  # autovacuum workers come and go
        return resource_usage.memory_bytes(
            process.pid
            for process in processes.process_tree(bench.process)
            if background_tools.parse_tool_folder(processes.read_command_line(process)) is None
        )

    return median_of(sample) / MEBIBYTE


def measure_idle_cpu(bench: BenchRegion) -> Iterator[ResultRow]:
    time_status = partial(time_call, client.region_status, bench.home)
    bench.create_clusters(FEW_CLUSTERS, 1)
    few_status = median_of(time_status)
    bench.create_clusters(MAX_CLUSTERS - FEW_CLUSTERS, RUNNING_CLUSTERS - 1)

    def servers_cpu_seconds() -> float:
        return resource_usage.cpu_seconds(process.pid for process in bench.process.children(recursive=True))

    time.sleep(BECOME_IDLE_SECONDS)
    region_before = bench.cpu_seconds()
    servers_before = servers_cpu_seconds()
    time.sleep(IDLE_SAMPLE_SECONDS)
    region = 100 * (bench.cpu_seconds() - region_before) / IDLE_SAMPLE_SECONDS
    servers = 100 * (servers_cpu_seconds() - servers_before) / IDLE_SAMPLE_SECONDS
    label = f"CPU of an idle region with {MAX_CLUSTERS} clusters"
    yield ResultRow(label, region, "%", servers, "its ten servers, autovacuum every 5 s", at_most=0.25)
    label = f"`status` of {MAX_CLUSTERS} clusters"
    yield ResultRow(label, median_of(time_status), "s", few_status, f"{FEW_CLUSTERS} clusters", at_most=30)
