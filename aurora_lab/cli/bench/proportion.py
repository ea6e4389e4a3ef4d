"""Measures work that mustn't grow faster than what is done: a failover with many readers, a long log's download.

The figures are processor time, which depends little on what else the machine is doing.
"""

from __future__ import annotations

import time
from statistics import median
from typing import TYPE_CHECKING

import psutil

from aurora_lab.cli.bench.region import MEBIBYTE, ROUNDS, Row
from aurora_lab.cli.bench.sql import fail_over
from aurora_lab.emulator.runtime.processes import parse_setting, process_tree, read_command_line
from aurora_lab.emulator.runtime.resource_usage import cpu_seconds
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.own_region import info_of

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench
    from aurora_lab.testing.cluster import ProgramCluster

FEW_READERS, MOST_READERS = 4, 15
WAYS = ("planned", "killed")
REST_SECONDS = 1.0
"""A pause before each failover, in which the work that follows the one before comes to an end."""
LOOK_SECONDS = 0.01
SHORT_MIB, LONG_MIB = 8, 64
_LINE = "%Y-%m-%d %H:%M:%S UTC:172.31.0.10(50000):bench@postgres:[77]:LOG:  duration: 612.1 ms  statement: SELECT 1\n"


def failovers(bench: Bench) -> list[Row]:
    readers = MOST_READERS if bench.large else FEW_READERS
    with_one, with_many = _costs_of_failovers(bench, 1), _costs_of_failovers(bench, readers)
    return [
        Row(
            f"processor time of a failover, {readers} readers, writer {how}",
            many,
            "s",
            one,
            "one reader",
            "at most 3 x",
            many <= 3 * one,
        )
        for how, one, many in zip(WAYS, with_one, with_many, strict=True)
    ]


def _costs_of_failovers(bench: Bench, readers: int) -> list[float]:
    """The median for each of the WAYS."""
    with bench.for_now(1 + readers) as cluster:
        return [median(_cost_of_failover(bench, cluster, how) for _ in range(ROUNDS)) for how in WAYS]


def _cost_of_failover(bench: Bench, cluster: ProgramCluster, how: str) -> float:
    """Processor seconds of the region and all its servers, until the old writer is back as a reader."""
    cluster.wait()
    old = {"DBInstanceIdentifier": cluster.roles()[0]}
    resource = bench.rds.describe_db_instances(**old)["DBInstances"][0]["DbiResourceId"].lower()
    region = psutil.Process(info_of(bench.home).pid)
    (server,) = (each for each in region.children() if _name(each) == resource)
    time.sleep(REST_SECONDS)
    # Nobody here waits for the children of a killed server, so their time is missing from the second count.
    orphans = process_tree(server)[1:] if how == "killed" else []
    before = cpu_seconds(each.pid for each in process_tree(region) if each not in orphans)
    fail_over(cluster, how)
    # Waiters are held by the region, so they cost it less than asking again and again.
    wait_or_raise(lambda: not server.is_running(), "the writer has ended", poll_seconds=LOOK_SECONDS)
    wait_or_raise(
        lambda: _has_failed_over(bench, cluster, old["DBInstanceIdentifier"]), "there is a new writer"
    )
    bench.rds.get_waiter("db_instance_available").wait(**old)
    return cpu_seconds(each.pid for each in process_tree(region)) - before


def _name(server: psutil.Process) -> str | None:
    return parse_setting(read_command_line(server), "cluster_name")


def _has_failed_over(bench: Bench, cluster: ProgramCluster, old: str) -> bool:
    named = {"DBClusterIdentifier": cluster.name}
    bench.rds.get_waiter("db_cluster_available").wait(**named)
    members = bench.rds.describe_db_clusters(**named)["DBClusters"][0]["DBClusterMembers"]
    return any(each["IsClusterWriter"] and each["DBInstanceIdentifier"] != old for each in members)


def logs(bench: Bench) -> list[Row]:
    """If a log is read once, a mebibyte of a long one costs what a mebibyte of a short one does."""
    _cost_of_download(bench, 1)  # The first calls load the region's code for them.
    short, long = (1000 * _cost_of_download(bench, size) / size for size in (SHORT_MIB, LONG_MIB))
    what, floor = f"processor time to download a log of {LONG_MIB} MiB, per MiB", f"a log of {SHORT_MIB} MiB"
    return [Row(what, long, "ms", short, floor, "at most 1.5 x", long <= 1.5 * short)]


def _cost_of_download(bench: Bench, mebibytes: int) -> float:
    """The region's processor seconds for listing a new instance's log files, and fetching each in portions."""
    region = psutil.Process(info_of(bench.home).pid)
    with bench.for_now(1) as cluster:
        (log,) = bench.home.data.glob("clusters/*/instances/db-*.log")
        with log.open("a", encoding="ascii") as file:
            line = time.strftime(_LINE, time.gmtime())
            file.write(line * (mebibytes * MEBIBYTE // len(line) + 1))
        instance = {"DBInstanceIdentifier": cluster.roles()[0]}
        portions = bench.rds.get_paginator("download_db_log_file_portion")
        time.sleep(REST_SECONDS)
        before = sum(region.cpu_times()[:2])
        fetched = sum(
            len(portion["LogFileData"] or "")
            for each in bench.rds.describe_db_log_files(**instance)["DescribeDBLogFiles"]
            for portion in portions.paginate(**instance, LogFileName=each["LogFileName"], Marker="0")
        )
        if fetched < mebibytes * MEBIBYTE:
            raise RuntimeError(f"only {fetched:,} bytes of a log of {mebibytes} MiB have arrived")
        return sum(region.cpu_times()[:2]) - before
