"""Measures the time and disk space of a load, a snapshot, a restore, a clone, and of deleting one too early."""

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

from aurora_lab.cli.bench.region import MEBIBYTE, ROUNDS, Row, seconds_of
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser, supports_reflinks
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.cluster import ProgramCluster

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench

ROWS = 120_000
"""Rows of the table: about 80 MB."""
LARGE_ROWS = 4_600_000
"""About 3 GB."""
DEADLINE_SECONDS = 600.0
REST_SECONDS = 6.0
"""For how long a disk at rest hasn't changed: a base of the backup may follow a load after three or four."""
_LOOK_SECONDS = 0.01
_FILL = "CREATE TABLE big AS SELECT i, repeat(md5(i::text), 20) AS t FROM generate_series(1, %d) AS i"
_COPY = "a plain copy of its files, flushed"


def measure(bench: Bench) -> list[Row]:
    """Measure them one after the other, on a cluster of one instance."""
    with bench.for_now(1) as cluster:
        _load(cluster, ROWS)
        rows = _copies(bench, cluster)
    if bench.large:
        with bench.for_now(1) as cluster:
            most, size = _load(cluster, LARGE_ROWS) / MEBIBYTE, _size(cluster) / MEBIBYTE
            what = "disk at the worst moment of a load and its VACUUM"
            rows.append(Row(what, most, "MiB", size, "the volume", "at most 3 x", most <= 3 * size))
            rows += _copies(bench, cluster)
    return rows


def _load(cluster: ProgramCluster, rows: int) -> int:
    """Fill a table, and wait until the disk is at rest. Returns the most bytes that the region had meanwhile."""
    loaded = threading.Event()

    def watch() -> int:
        sizes, since = [0], monotonic()
        while monotonic() - since < REST_SECONDS:
            sizes.append(_disk(cluster.home.data))
            if abs(sizes[-1] - sizes[-2]) > MEBIBYTE or not loaded.is_set():
                since = monotonic()
            sleep(0.5)
        return max(sizes)

    with ThreadPoolExecutor(1) as threads:
        most = threads.submit(watch)
        try:
            with cluster.connect() as connection:
                connection.execute((_FILL % rows).encode())
                # Autovacuum would do it within a minute. It writes the whole table to the log once more.
                connection.execute("VACUUM big")
        finally:
            loaded.set()
        return most.result()


def _copies(bench: Bench, cluster: ProgramCluster) -> list[Row]:
    """A snapshot of a cluster, and the medians of its restores and clones, each in turn with the floor."""
    rds, data, size = bench.rds, bench.home.data, _size(cluster) / MEBIBYTE

    def take_snapshot() -> None:
        rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier="bench", DBClusterIdentifier=cluster.name)
        wait_or_raise(
            lambda: _snapshot(rds) == "available", "it is available", DEADLINE_SECONDS, _LOOK_SECONDS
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

    def made_by(begin: Callable[[ProgramCluster], None]) -> tuple[ProgramCluster, float]:
        new, began = bench.new(), monotonic()
        begin(new)
        rds.get_waiter("db_cluster_available").wait(
            DBClusterIdentifier=new.name, WaiterConfig={"Delay": 0, "MaxAttempts": 30}
        )
        return new, monotonic() - began

    snapshot = seconds_of(take_snapshot)
    snapshot_disk = _own_files(bench.home.bucket / "snapshots") / MEBIBYTE
    shares, figures = supports_reflinks(data), []
    for _ in range(ROUNDS):
        copy = _plain_copy(cluster)
        restored, restoring = made_by(restore)
        deleting = seconds_of(restored.delete)
        free = shutil.disk_usage(data).free
        cloned, cloning = made_by(clone)
        # Only the file system knows which blocks are shared; but its figure includes other programs' files.
        taken = free - shutil.disk_usage(data).free if shares else _own_files(_folder(cloned))
        counted = int(cloned.status()["volume"]["bytes_used"])
        cloned.delete()
        restore(unwanted := bench.new())
        sleep(restoring / 4)
        early = seconds_of(unwanted.delete)
        figures.append((copy, restoring, cloning, taken / MEBIBYTE, counted / MEBIBYTE, deleting, early))
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier="bench")
    copy, restoring, cloning, disk, own, deleting, early = map(median, zip(*figures, strict=True))
    of, twice = f"a volume of {size:.0f} MiB", "at most 2 x"
    little = ("at most 0.10", disk <= size / 10) if shares else ("", None)
    soon = ("at most 1 s more", early <= deleting + 1)
    return [
        Row(f"snapshot of {of}", snapshot, "s", copy, _COPY),
        Row("the same, disk", snapshot_disk, "MiB"),
        Row(f"restore of {of} from a snapshot", restoring, "s", copy, _COPY, twice, restoring <= 2 * copy),
        Row(f"clone of {of}", cloning, "s", copy, _COPY, twice, cloning <= 2 * copy),
        Row("the same, disk of this machine", disk, "MiB", size, "the volume", *little),
        Row("the same, as its volume counts", own, "MiB"),
        Row("deleting a cluster that is being restored", early, "s", deleting, "one that is restored", *soon),
    ]


def _plain_copy(cluster: ProgramCluster) -> float:
    """Seconds to copy the volume's files. A restored volume has to outlast a power cut, so they are flushed."""
    copy, no_log = cluster.home.data / "copied", shutil.ignore_patterns("pg_wal")
    began = monotonic()
    shutil.copytree(_folder(cluster) / "instances", copy, ignore=no_log, copy_function=_copy_if_there)
    ServerFiles(ServerUser.current()).flush(copy)
    took = monotonic() - began
    shutil.rmtree(copy)
    return took


def _size(cluster: ProgramCluster) -> int:
    """The bytes of the volume, of which the log is no part."""
    files = _folder(cluster) / "instances"
    return _disk(files) - sum(_disk(log) for log in files.glob("*/pg_wal"))


def _folder(cluster: ProgramCluster) -> Path:
    (shown,) = cluster.rds.describe_db_clusters(DBClusterIdentifier=cluster.name)["DBClusters"]
    return cluster.home.data / "clusters" / str(shown["DbClusterResourceId"]).lower()


def _copy_if_there(source: str, target: str) -> None:
    """Copy a file, unless a running server has removed it since it was listed."""
    with suppress(FileNotFoundError):
        shutil.copyfile(source, target)


def _snapshot(rds: Any) -> str:
    (found,) = rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier="bench")["DBClusterSnapshots"]
    return str(found["Status"])


def _own_files(folder: Path) -> int:
    """Disk space of the files with one hard link, in bytes: the others also belong to somebody else."""
    states = [path.stat() for path in folder.rglob("*") if path.is_file()]
    return sum(state.st_blocks * 512 for state in states if state.st_nlink == 1)


def _disk(folder: Path) -> int:
    """Disk space in bytes. A file with several hard links counts once; blocks shared by reflinks, for each file."""
    done = subprocess.run(["du", "-sk", str(folder)], capture_output=True, text=True, check=False)
    return int(done.stdout.split()[0]) * 1024
