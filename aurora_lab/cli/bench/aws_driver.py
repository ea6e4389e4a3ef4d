"""Measures the write downtime of an AWS Advanced Python Wrapper client during a failover.

The client runs in a subprocess, because the driver's threads and pools last until their process exits.
"""

from __future__ import annotations

import json
import subprocess
import sys
from contextlib import closing
from time import sleep, time
from typing import TYPE_CHECKING, Any

from aurora_lab.cli.bench.failover import (
    FAILOVER_TIMEOUT_SECONDS,
    WARMUP_SECONDS,
    measure_median_downtime,
    trigger_failover,
)
from aurora_lab.cli.bench.region import PASSWORD, USER
from aurora_lab.common.timeouts import wait_or_raise, wait_until
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.temporary_region import psycopg_options
from aurora_lab.testing.write_probe import ProbeSession, WriteProbe, longest_gap

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import BenchRegion


def measure_aws_driver_downtime(bench: BenchRegion, failover_kind: str) -> float:
    """Return the median write downtime, in seconds, of three failovers with the driver's default plugins.

    The client keeps one connection. The driver moves it to the new writer and raises an error, and the client then
    retries its row.
    """
    return measure_median_downtime(bench, lambda cluster: _measure_one_failover(cluster, failover_kind))


def _measure_one_failover(cluster: ProgramCluster, failover_kind: str) -> float:
    writer = cluster.writer_and_readers()[0]
    options = psycopg_options(cluster.home, cluster.endpoint, USER, PASSWORD)
    process = subprocess.Popen(
        [sys.executable, "-P", "-m", __name__, json.dumps(options)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        if process.stdout.readline() != "writing\n":
            raise RuntimeError("the AWS driver did not connect")
        sleep(WARMUP_SECONDS)
        failed_at = time()
        trigger_failover(cluster, failover_kind)
        wait_until(lambda: cluster.writer_and_readers()[0] != writer, FAILOVER_TIMEOUT_SECONDS, 0.02)
        # The driver may still be looking for the new writer. The client exits after its next write.
        process.stdin.write("enough\n")
        process.stdin.flush()
        write_times: list[float] = json.loads(process.stdout.readline())
    finally:
        process.stdin.close()
        process.terminate()
        process.wait()
        process.stdout.close()
    return longest_gap([failed_at, *(at for at in write_times if at > failed_at)])


def _run_client(options: dict[str, Any]) -> None:
    """Write rows until a line arrives on stdin, then write one more, and print the time of each."""
    # Import here, so that only this process has the driver's threads.
    from aws_advanced_python_wrapper import AwsWrapperConnection, release_resources  # type: ignore[import-untyped]  # noqa: PLC0415
    from aws_advanced_python_wrapper.errors import FailoverSuccessError  # type: ignore[import-untyped]  # noqa: PLC0415
    from psycopg import Connection  # noqa: PLC0415

    connection = AwsWrapperConnection.connect(Connection.connect, **options)
    connection.cursor().execute("CREATE TABLE beats (n int)")

    def write() -> ProbeSession:
        cursor = connection.cursor()
        while True:
            try:
                yield cursor.execute("INSERT INTO beats VALUES (1)")
            except FailoverSuccessError:
                cursor = connection.cursor()

    with closing(WriteProbe(write, interval=0.0)) as probe:
        sys.stdout.write("writing\n")
        sys.stdout.flush()
        sys.stdin.readline()
        stop_requested_at = time()
        wait_or_raise(lambda: probe.last_success > stop_requested_at, "the client can write again")
    sys.stdout.write(json.dumps(probe.success_times) + "\n")
    sys.stdout.flush()
    connection.close()
    release_resources()


if __name__ == "__main__":
    _run_client(json.loads(sys.argv[1]))
