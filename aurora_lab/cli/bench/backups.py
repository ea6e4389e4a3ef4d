"""Measures the time and disk space of loads, snapshots, restores, clones and deletion during a restore."""

from __future__ import annotations

import shutil
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from statistics import median
from time import monotonic, sleep
from typing import TYPE_CHECKING, Any

from aurora_lab.cli.bench.region import ROUNDS, time_call
from aurora_lab.cli.bench.report import MEBIBYTE, ResultRow
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser, supports_reflinks
from aurora_lab.testing.cluster import ProgramCluster

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import BenchRegion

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
_BASELINE_LABEL = "a plain copy of its files, flushed"


def measure_backups(bench: BenchRegion) -> list[ResultRow]:
    """Run the backup benchmarks in sequence, on a cluster with one instance."""
    with bench.temporary_cluster(1) as cluster:
        _load_table_and_measure_peak(cluster, ROWS)
        rows = _measure_snapshot_restore_clone(bench, cluster)
    if bench.large:
        with bench.temporary_cluster(1) as cluster:
            peak = _load_table_and_measure_peak(cluster, LARGE_ROWS) / MEBIBYTE
            size = _volume_bytes(cluster) / MEBIBYTE
            label = "peak disk usage during a load and its VACUUM"
            rows.append(ResultRow(label, peak, "MiB", size, "the volume", "at most 3 x", peak <= 3 * size))
            rows += _measure_snapshot_restore_clone(bench, cluster)
    return rows


def _load_table_and_measure_peak(cluster: ProgramCluster, rows: int) -> int:
    """Fill a table and wait until disk usage is stable. Return the region's peak disk usage in bytes."""
    loaded = threading.Event()

    def track_peak_usage() -> int:
        sizes = [0]
        stable_since = monotonic()
        while monotonic() - stable_since < DISK_STABLE_SECONDS:
            sizes.append(_disk_usage(cluster.home.data))
            if abs(sizes[-1] - sizes[-2]) > MEBIBYTE or not loaded.is_set():
                stable_since = monotonic()
            sleep(0.5)
        return max(sizes)

    with ThreadPoolExecutor(1) as threads:
        peak = threads.submit(track_peak_usage)
        try:
            with cluster.connect() as connection:
                connection.execute((_CREATE_TABLE_SQL % rows).encode())
                # Autovacuum would do this within a minute. It writes the whole table to the WAL again.
                connection.execute("VACUUM big")
        finally:
            loaded.set()
        return peak.result()


def _measure_snapshot_restore_clone(bench: BenchRegion, cluster: ProgramCluster) -> list[ResultRow]:
    """Measure a snapshot, and the medians of restores and clones, alternating with the baseline."""
    rds = bench.rds
    data = bench.home.data
    size_mib = _volume_bytes(cluster) / MEBIBYTE

    def take_snapshot() -> None:
        rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier="bench", DBClusterIdentifier=cluster.name)
        wait_or_raise(
            lambda: _snapshot_status(rds) == "available",
            "the snapshot is available",
            TIMEOUT_SECONDS,
            _POLL_SECONDS,
        )

    def restore(new: ProgramCluster) -> None:
        rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier=new.name, SnapshotIdentifier="bench", Engine="aurora-postgresql"
        )

    def clone(new: ProgramCluster) -> None:
        rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=new.name,
            SourceDBClusterIdentifier=cluster.name,
            RestoreType="copy-on-write",
            UseLatestRestorableTime=True,
        )

    def time_creation(create: Callable[[ProgramCluster], None]) -> tuple[ProgramCluster, float]:
        new = bench.new_cluster_handle()
        started = monotonic()
        create(new)
        rds.get_waiter("db_cluster_available").wait(
            DBClusterIdentifier=new.name, WaiterConfig={"Delay": 0, "MaxAttempts": 30}
        )
        return new, monotonic() - started

    snapshot_seconds = time_call(take_snapshot)
    snapshot_mib = _unshared_bytes(bench.home.bucket / "snapshots") / MEBIBYTE
    has_reflinks = supports_reflinks(data)
    samples = []
    for _ in range(ROUNDS):
        copy_seconds = time_plain_copy(cluster)
        restored, restore_seconds = time_creation(restore)
        delete_seconds = time_call(restored.delete)
        free_bytes = shutil.disk_usage(data).free
        cloned, clone_seconds = time_creation(clone)
        # With reflinks, only the file system knows which blocks are shared, so measure the drop in free space. That
        # figure also includes whatever other programs write in the meantime.
        clone_bytes = (
            free_bytes - shutil.disk_usage(data).free
            if has_reflinks
            else _unshared_bytes(_cluster_dir(cloned))
        )
        volume_bytes = int(cloned.status()["volume"]["bytes_used"])
        cloned.delete()
        restore(unwanted := bench.new_cluster_handle())
        sleep(restore_seconds / 4)
        early_delete_seconds = time_call(unwanted.delete)
        samples.append(
            (
                copy_seconds,
                restore_seconds,
                clone_seconds,
                clone_bytes / MEBIBYTE,
                volume_bytes / MEBIBYTE,
                delete_seconds,
                early_delete_seconds,
            )
        )
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier="bench")
    (
        copy_seconds,
        restore_seconds,
        clone_seconds,
        clone_mib,
        volume_mib,
        delete_seconds,
        early_delete_seconds,
    ) = map(median, zip(*samples, strict=True))
    volume_label = f"a volume of {size_mib:.0f} MiB"
    time_target = "at most 2 x"
    disk_target = ("at most 0.10", clone_mib <= size_mib / 10) if has_reflinks else ("", None)
    delete_target = ("at most 1 s more", early_delete_seconds <= delete_seconds + 1)
    return [
        ResultRow(f"snapshot of {volume_label}", snapshot_seconds, "s", copy_seconds, _BASELINE_LABEL),
        ResultRow("the same, disk", snapshot_mib, "MiB"),
        ResultRow(
            f"restore of {volume_label} from a snapshot",
            restore_seconds,
            "s",
            copy_seconds,
            _BASELINE_LABEL,
            time_target,
            restore_seconds <= 2 * copy_seconds,
        ),
        ResultRow(
            f"clone of {volume_label}",
            clone_seconds,
            "s",
            copy_seconds,
            _BASELINE_LABEL,
            time_target,
            clone_seconds <= 2 * copy_seconds,
        ),
        ResultRow("the same, local disk usage", clone_mib, "MiB", size_mib, "the volume", *disk_target),
        ResultRow("the same, as its volume reports it", volume_mib, "MiB"),
        ResultRow(
            "deleting a cluster that is being restored",
            early_delete_seconds,
            "s",
            delete_seconds,
            "deleting a fully restored one",
            *delete_target,
        ),
    ]


def time_plain_copy(cluster: ProgramCluster) -> float:
    """Return the seconds to copy and flush the volume's files.

    The flush is included because a restore must be durable, too.
    """
    copy = cluster.home.data / "copied"
    ignore_wal = shutil.ignore_patterns("pg_wal")
    started = monotonic()
    shutil.copytree(
        _cluster_dir(cluster) / "instances", copy, ignore=ignore_wal, copy_function=_copy_if_exists
    )
    ServerFiles(ServerUser.current()).flush(copy)
    seconds = monotonic() - started
    shutil.rmtree(copy)
    return seconds


def _volume_bytes(cluster: ProgramCluster) -> int:
    """Return the size of the volume without its WAL."""
    files = _cluster_dir(cluster) / "instances"
    return _disk_usage(files) - sum(_disk_usage(wal_dir) for wal_dir in files.glob("*/pg_wal"))


def _cluster_dir(cluster: ProgramCluster) -> Path:
    (description,) = cluster.rds.describe_db_clusters(DBClusterIdentifier=cluster.name)["DBClusters"]
    return cluster.home.data / "clusters" / str(description["DbClusterResourceId"]).lower()


def _copy_if_exists(source: str, target: str) -> None:
    """Copy a file, unless a running server has removed it since it was listed."""
    with suppress(FileNotFoundError):
        shutil.copyfile(source, target)


def _snapshot_status(rds: Any) -> str:
    (snapshot,) = rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier="bench")["DBClusterSnapshots"]
    return str(snapshot["Status"])


def _unshared_bytes(folder: Path) -> int:
    """Return the disk usage of the files that have no other hard link."""
    stats = [path.stat() for path in folder.rglob("*") if path.is_file()]
    return sum(stat.st_blocks * 512 for stat in stats if stat.st_nlink == 1)


def _disk_usage(folder: Path) -> int:
    """Return the disk usage in bytes. Hard links count once, but reflinked blocks count for each file."""
    result = subprocess.run(["du", "-sk", str(folder)], capture_output=True, text=True, check=False)
    return int(result.stdout.split()[0]) * 1024
