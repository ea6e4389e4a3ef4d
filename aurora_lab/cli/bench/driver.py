"""Measures how long a client of the AWS Advanced Python Wrapper can't write during a failover.

The client runs in its own process, because the driver's threads and pools live as long as their process.
"""

from __future__ import annotations

import json
import subprocess
import sys
from contextlib import closing
from time import sleep, time
from typing import TYPE_CHECKING, Any

from aurora_lab.cli.bench.region import PASSWORD, USER
from aurora_lab.cli.bench.sql import GAP_SECONDS, WARM_SECONDS, fail_over, median_gap
from aurora_lab.emulator.runtime.timeouts import wait_or_raise, wait_until
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.own_region import way_to
from aurora_lab.testing.pulse import Pulse, Session, longest_gap

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench


def driver_gap(bench: Bench, how: str) -> float:
    """Seconds without a successful write, for a client of the AWS driver with its default plugins. Median of three.

    The client keeps one connection. The driver moves it to the new writer and raises an error; then the client sends
    its row again.
    """
    return median_gap(bench, lambda cluster: _one_gap(cluster, how))


def _one_gap(cluster: ProgramCluster, how: str) -> float:
    writer = cluster.roles()[0]
    options = way_to(cluster.home, cluster.endpoint, USER, PASSWORD)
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
        sleep(WARM_SECONDS)
        broken = time()
        fail_over(cluster, how)
        wait_until(lambda: cluster.roles()[0] != writer, GAP_SECONDS, 0.02)
        # The driver may still be looking for the new writer: the client ends once it can write again.
        process.stdin.write("enough\n")
        process.stdin.flush()
        answers: list[float] = json.loads(process.stdout.readline())
    finally:
        process.stdin.close()
        process.terminate()
        process.wait()
        process.stdout.close()
    return longest_gap([broken, *(at for at in answers if at > broken)])


def _client(options: dict[str, Any]) -> None:
    """Write rows until told to stop, then one more; print when each was written."""
    # Imported here: only this process has the driver's threads.
    from aws_advanced_python_wrapper import AwsWrapperConnection, release_resources  # type: ignore[import-untyped]  # noqa: PLC0415
    from aws_advanced_python_wrapper.errors import FailoverSuccessError  # type: ignore[import-untyped]  # noqa: PLC0415
    from psycopg import Connection  # noqa: PLC0415

    connection = AwsWrapperConnection.connect(Connection.connect, **options)
    connection.cursor().execute("CREATE TABLE beats (n int)")

    def write() -> Session:
        cursor = connection.cursor()
        while True:
            try:
                yield cursor.execute("INSERT INTO beats VALUES (1)")
            except FailoverSuccessError:
                cursor = connection.cursor()

    with closing(Pulse(write, every=0.0)) as pulse:
        sys.stdout.write("writing\n")
        sys.stdout.flush()
        sys.stdin.readline()
        told = time()
        wait_or_raise(lambda: pulse.last > told, "it can write again")
    sys.stdout.write(json.dumps(pulse.answers) + "\n")
    sys.stdout.flush()
    connection.close()
    release_resources()


if __name__ == "__main__":
    _client(json.loads(sys.argv[1]))
