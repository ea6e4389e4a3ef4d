"""Checks that CPU time scales well, for failovers with many readers and downloads of long server logs.

It measures CPU time rather than elapsed time, because CPU time depends little on the machine's other load.
"""

import time
from collections.abc import Iterator
from functools import partial

from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.runtime.processes import parse_setting, process_tree, read_command_line
from aurora_lab.emulator.runtime.resource_usage import cpu_seconds
from aurora_lab.harness.bench.failover import FAILOVER_KINDS, trigger_failover
from aurora_lab.harness.bench.measuring import median_of
from aurora_lab.harness.bench.region import BenchRegion, writer_resource_id
from aurora_lab.harness.bench.report import MEBIBYTE, ResultRow
from aurora_lab.testing.cluster import ProgramCluster

FEW_READERS = 4
MAX_READERS = 15
PAUSE_SECONDS = 1.0
"""The pause before each failover, which lets the previous one's background work finish."""
POLL_SECONDS = 0.01
SHORT_LOG_MIB = 8
LONG_LOG_MIB = 64
_LOG_LINE = (
    "%Y-%m-%d %H:%M:%S UTC:172.31.0.10(50000):bench@postgres:[77]:LOG:  duration: 612.1 ms  statement: SELECT "
    "1\n"
)


def measure_failover_scaling(bench: BenchRegion) -> Iterator[ResultRow]:
    readers = MAX_READERS if bench.large else FEW_READERS
    with_one = _median_failover_cpu(bench, 1)
    for kind, seconds in _median_failover_cpu(bench, readers).items():
        label = f"CPU time of a failover, {readers} readers, writer {kind}"
        yield ResultRow(label, seconds, "s", with_one[kind], "one reader", at_most=3)


def _median_failover_cpu(bench: BenchRegion, readers: int) -> dict[str, float]:
    """Return the median CPU seconds for each of FAILOVER_KINDS."""
    cluster = bench.create_cluster(1 + readers)
    medians = {
        kind: median_of(partial(_failover_cpu_seconds, bench, cluster, kind)) for kind in FAILOVER_KINDS
    }
    cluster.delete()
    return medians


def _failover_cpu_seconds(bench: BenchRegion, cluster: ProgramCluster, kind: str) -> float:
    """Return the CPU seconds of the region and its servers, until the old writer is back as a reader."""
    cluster.wait_until_healthy()
    old_writer = cluster.writer_and_readers()[0]
    region = bench.process
    servers = {parse_setting(read_command_line(child), "cluster_name"): child for child in region.children()}
    server = servers[writer_resource_id(cluster)]
    time.sleep(PAUSE_SECONDS)
    # When the server is killed, its children are orphaned and their CPU time is missing from the total taken after
    # the failover. So leave them out of the total taken before it, too.
    orphans = process_tree(server)[1:] if kind == "killed" else []
    before = cpu_seconds(process.pid for process in process_tree(region) if process not in orphans)
    trigger_failover(cluster, kind)
    # Poll the local process first, then use waiters. Polling the API would add to the region's CPU time.
    wait_or_raise(lambda: not server.is_running(), "the writer has exited", poll_seconds=POLL_SECONDS)
    wait_or_raise(lambda: _has_failed_over(cluster, old_writer), "there is a new writer")
    bench.rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=old_writer)
    return cpu_seconds(process.pid for process in process_tree(region)) - before


def _has_failed_over(cluster: ProgramCluster, old_writer: str) -> bool:
    cluster.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=cluster.name)
    members = cluster.describe()["DBClusterMembers"]
    return any(
        member["IsClusterWriter"] and member["DBInstanceIdentifier"] != old_writer for member in members
    )


def measure_log_download_scaling(bench: BenchRegion) -> Iterator[ResultRow]:
    """Compare the CPU time per MiB of a long and a short log. They are equal if a log is read only once."""
    _download_cpu_seconds(bench, 1)  # Warm up, because the first calls import code in the region.
    short, long = (1000 * _download_cpu_seconds(bench, size) / size for size in (SHORT_LOG_MIB, LONG_LOG_MIB))
    label = f"CPU time to download a log of {LONG_LOG_MIB} MiB, per MiB"
    yield ResultRow(label, long, "ms", short, f"a log of {SHORT_LOG_MIB} MiB", at_most=1.5)


def _download_cpu_seconds(bench: BenchRegion, mebibytes: int) -> float:
    """Return the region's CPU seconds for listing a new instance's log files and downloading them in portions."""
    cluster = bench.create_cluster(1)
    (log,) = bench.home.data.glob("clusters/*/instances/db-*.log")
    with log.open("a", encoding="ascii") as file:
        line = time.strftime(_LOG_LINE, time.gmtime())
        file.write(line * (mebibytes * MEBIBYTE // len(line) + 1))
    instance = {"DBInstanceIdentifier": cluster.writer_and_readers()[0]}
    portions = bench.rds.get_paginator("download_db_log_file_portion")
    time.sleep(PAUSE_SECONDS)
    before = bench.cpu_seconds()
    fetched = sum(
        len(portion["LogFileData"] or "")
        for log_file in bench.rds.describe_db_log_files(**instance)["DescribeDBLogFiles"]
        for portion in portions.paginate(**instance, LogFileName=log_file["LogFileName"], Marker="0")
    )
    seconds = bench.cpu_seconds() - before
    cluster.delete()
    if fetched < mebibytes * MEBIBYTE:
        raise RuntimeError(f"only {fetched:,} bytes of a {mebibytes} MiB log were downloaded")
    return seconds
