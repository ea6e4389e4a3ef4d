"""Runs pgbench against a cluster, and measures the router's overhead with it."""

import os
import re
import socket
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from psycopg.conninfo import conninfo_to_dict, make_conninfo

from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.harness.bench import minimal_relay
from aurora_lab.harness.bench.measuring import ROUNDS, alternate, background_process
from aurora_lab.harness.bench.region import PASSWORD, USER, BenchRegion
from aurora_lab.harness.bench.report import ResultRow, compare_rates
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.temporary_region import psycopg_options

INIT_OPTIONS = "--initialize --quiet --scale=2"
"""Creates about 30 MB of tables."""
SLICES_PER_RESTART = 2
"""A slice is one run of pgbench. Slices last a second, because the machine's speed changes that quickly."""


def routed_conninfo(cluster: ProgramCluster, host: str = "") -> str:
    """Return a conninfo that verifies the host name over TLS, as a learner's connection does."""
    options = psycopg_options(cluster.home, host or cluster.endpoint, USER, PASSWORD)
    del options["autocommit"]
    return make_conninfo(**options)


def direct_conninfo(cluster: ProgramCluster) -> str:
    """Return the same login, for a connection that bypasses the router."""
    return make_conninfo(routed_conninfo(cluster), hostaddr="127.0.0.1", port=server_port(cluster))


def server_port(cluster: ProgramCluster) -> int:
    """Return the port of the cluster's only server."""
    return int(cluster.status()["instances"][0]["server_port"])


def run_pgbench(conninfo: str, options: str) -> str:
    login: dict[str, Any] = conninfo_to_dict(conninfo)
    variables = {
        **os.environ,
        "PGPASSWORD": login.pop("password", ""),
    }  # Other users can read a command line.
    command = [str(client_bin_folder() / "pgbench"), *options.split(), make_conninfo(**login)]
    result = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=300, check=False)
    if result.returncode:
        raise RuntimeError(f"pgbench failed: {result.stderr.strip()}")
    return result.stdout


def measure_tps(conninfo: str, options: str) -> float:
    """Run pgbench, and return its transactions per second."""
    # `-T` includes the logins, which can take a whole slice on a busy machine.
    for attempt in (options, f"{options} -T 10"):
        output = run_pgbench(conninfo, attempt)
        if match := re.search(r"tps = ([\d.]+) \(without", output):
            return float(match[1])
    raise RuntimeError(f"pgbench's output has no tps line: {output.strip()}")


@contextmanager
def run_minimal_relay(port: int) -> Iterator[int]:
    """Forward connections to `port` during the block. Yield the port to connect to."""
    command = [sys.executable, "-I", minimal_relay.__file__, str(port)]
    with socket.create_server(("127.0.0.1", 0)) as listener, background_process(command, stdin=listener):
        yield listener.getsockname()[1]


def measure_router(bench: BenchRegion) -> Iterator[ResultRow]:
    """One client is held to a relay's rate: what an extra hop costs it depends on how fast processes wake up."""
    cluster = bench.create_cluster(1)
    run_pgbench(direct_conninfo(cluster), INIT_OPTIONS)
    rates: defaultdict[tuple[int, int], list[float]] = defaultdict(list)
    # The same code runs up to 10% faster or slower from one process to the next, depending on where the operating
    # system places it.
    for _ in range(ROUNDS):
        bench.time_restart()
        cluster.wait_until_healthy()
        routed = routed_conninfo(cluster)
        direct = direct_conninfo(cluster)
        # A new server's buffers are empty, which would slow down the first slice.
        run_pgbench(direct, "-S -c 8 -T 1")
        with run_minimal_relay(server_port(cluster)) as port:
            for clients, logins in (
                (1, (routed, make_conninfo(direct, port=port))),
                (8, (routed, direct)),
            ):
                measures = (partial(measure_tps, login, f"-S -c {clients} -T 1") for login in logins)
                for way, samples in enumerate(alternate(*measures, rounds=SLICES_PER_RESTART)):
                    rates[clients, way] += samples
    routed_1, relayed_1, routed_8, direct_8 = rates.values()
    yield compare_rates("`pgbench -S -c 1` through the router", routed_1, relayed_1, "a minimal relay", 0.9)
    yield compare_rates("`pgbench -S -c 8` through the router", routed_8, direct_8, "direct", 0.7)
