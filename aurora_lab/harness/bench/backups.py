"""Measures the time and disk space of loads, restores, clones and deletion during a restore."""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import median
from time import monotonic, sleep

from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser, supports_reflinks
from aurora_lab.harness.bench.measuring import alternate, time_call
from aurora_lab.harness.bench.region import BenchRegion, cluster_folder
from aurora_lab.harness.bench.report import MEBIBYTE, ResultRow
from aurora_lab.testing.cluster import ProgramCluster

ROWS = 120_000
"""The number of rows in the table, which then takes about 80 MB."""
LARGE_ROWS = 4_600_000
"""The number of rows with `--large`: about 3 GB."""
TIMEOUT_SECONDS = 600.0
DISK_STABLE_SECONDS = 6.0
"""How long disk usage must stay constant before a load counts as finished. This allows for a base backup, which may
start three or four seconds after the load.
"""
_POLL_SECONDS = 0.01
_CREATE_TABLE_SQL = (
    "CREATE TABLE big AS SELECT i, repeat(md5(i::text), 20) AS t FROM generate_series(1, %d) AS i"
)


def measure_backups(bench: BenchRegion) -> Iterator[ResultRow]:
    for rows in (ROWS, LARGE_ROWS) if bench.large else (ROWS,):
        cluster = bench.create_cluster(1)
        peak = _load_table_and_measure_peak(cluster, rows)
        files = cluster_folder(cluster) / "instances"
        size = _disk_mib(files) - sum(map(_disk_mib, files.glob("*/pg_wal")))
        if rows == LARGE_ROWS:
            yield ResultRow(
                "peak disk usage during a load and its VACUUM", peak, "MiB", size, "the volume", at_most=3
            )
        yield from _measure_snapshot_restore_clone(bench, cluster, size)
        cluster.delete()


def _load_table_and_measure_peak(cluster: ProgramCluster, rows: int) -> float:
    """Fill a table and wait until disk usage is stable. Return the region's peak disk usage in MiB."""

    def load() -> None:
        with cluster.connect() as connection:
            connection.execute((_CREATE_TABLE_SQL % rows).encode())
            # Autovacuum would do this within a minute. It writes the whole table to the WAL again.
            connection.execute("VACUUM big")

    with ThreadPoolExecutor(1) as threads:
        loading = threads.submit(load)
        sizes = [0.0]
        stable_since = monotonic()
        while monotonic() - stable_since < DISK_STABLE_SECONDS:
            sizes.append(_disk_mib(cluster.home.data))
            if abs(sizes[-1] - sizes[-2]) > 1 or not loading.done():
                stable_since = monotonic()
            sleep(0.5)
        loading.result()
    return max(sizes)


def _measure_snapshot_restore_clone(
    bench: BenchRegion, cluster: ProgramCluster, size_mib: float
) -> Iterator[ResultRow]:
    rds = bench.rds
    data = bench.home.data
    snapshot = {"DBClusterSnapshotIdentifier": "bench"}

    def has_snapshot() -> bool:
        (description,) = rds.describe_db_cluster_snapshots(**snapshot)["DBClusterSnapshots"]
        return bool(description["Status"] == "available")

    rds.create_db_cluster_snapshot(**snapshot, DBClusterIdentifier=cluster.name)
    wait_or_raise(has_snapshot, "the snapshot is available", TIMEOUT_SECONDS, _POLL_SECONDS)

    restore = partial(rds.restore_db_cluster_from_snapshot, SnapshotIdentifier="bench", Engine=cluster.engine)
    clone = partial(
        rds.restore_db_cluster_to_point_in_time,
        SourceDBClusterIdentifier=cluster.name,
        RestoreType="copy-on-write",
        UseLatestRestorableTime=True,
    )
    new = bench.new_cluster_handle()

    def create_new(request: Callable[..., object]) -> None:
        request(DBClusterIdentifier=new.name)
        rds.get_waiter("db_cluster_available").wait(
            DBClusterIdentifier=new.name, WaiterConfig={"Delay": 0, "MaxAttempts": 30}
        )

    def time_creation(request: Callable[..., object]) -> float:
        seconds = time_call(create_new, request)
        new.delete()
        return seconds

    def time_deletion() -> float:
        create_new(restore)
        return time_call(new.delete)

    def time_early_deletion() -> float:
        restore(DBClusterIdentifier=new.name)
        sleep(restore_seconds / 4)
        return time_call(new.delete)

    samples = alternate(
        partial(time_plain_copy, cluster), partial(time_creation, restore), partial(time_creation, clone)
    )
    copy_seconds, restore_seconds, clone_seconds = map(median, samples)
    timing = partial(ResultRow, unit="s", floor=copy_seconds, floor_is="a plain copy of its files, flushed")
    volume = f"a volume of {size_mib:.0f} MiB"
    yield timing(f"restore of {volume} from a snapshot", restore_seconds, at_most=2)
    yield timing(f"clone of {volume}", clone_seconds, at_most=2)

    if supports_reflinks(data):
        # Only the file system knows which blocks are shared, so measure the drop in free space. That figure also
        # includes whatever other programs write in the meantime.
        free_bytes = shutil.disk_usage(data).free
        create_new(clone)
        used = (free_bytes - shutil.disk_usage(data).free) / MEBIBYTE
        yield ResultRow(
            f"disk usage of a clone of {volume}", used, "MiB", size_mib, "the volume", at_most=0.1
        )
        new.delete()

    early, late = map(median, alternate(time_early_deletion, time_deletion))
    yield ResultRow(
        "deleting a cluster that is being restored", early, "s", late, "a restored one", at_most=4
    )
    rds.delete_db_cluster_snapshot(**snapshot)


def time_plain_copy(cluster: ProgramCluster) -> float:
    """Return the seconds to copy and flush the volume's files.

    The flush is included because a restore must be durable, too.
    """
    copy = cluster.home.data / "copied"
    ignore_wal = shutil.ignore_patterns("pg_wal")
    started = monotonic()
    shutil.copytree(
        cluster_folder(cluster) / "instances", copy, ignore=ignore_wal, copy_function=_copy_if_exists
    )
    ServerFiles(ServerUser.current()).flush(copy)
    seconds = monotonic() - started
    shutil.rmtree(copy)
    return seconds


def _copy_if_exists(source: str, target: str) -> None:
    """Copy a file, unless a running server has removed it since it was listed."""
    with suppress(FileNotFoundError):
        shutil.copyfile(source, target)


def _disk_mib(folder: Path) -> float:
    """Return the disk usage. Hard links count once, but reflinked blocks count for each file."""
    result = subprocess.run(["du", "-sk", str(folder)], capture_output=True, text=True, check=False)
    return int(result.stdout.split()[0]) / 1024
