"""Runs pgbench against a cluster, and measures the router's overhead with it."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field

from aurora_lab.cli.bench.region import PASSWORD, USER, BenchRegion
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.temporary_region import require_region_info

REGION_RESTARTS = 5
"""How many times the region is restarted and measured again. The same code runs up to 10% faster or slower from one
process to the next, depending on where the operating system places it.
"""
WARMUP_SLICE_SECONDS = 3
SLICES = 4
SLICE_SECONDS = 1
"""The length of one pgbench run (a slice). Routed and direct runs alternate and are short, so that second-to-second
changes in the machine's speed affect both equally.
"""


@dataclass(frozen=True, slots=True)
class PgbenchLogin:
    host: str
    port: int
    user: str
    password: str
    variables: Mapping[str, str] = field(default_factory=dict)
    """Additional `PG…` environment variables."""


def build_tls_login(cluster: ProgramCluster, address: SocketAddress, host: str = "") -> PgbenchLogin:
    """Return a login that verifies the host name over TLS, as a learner's does, but connects to `address`."""
    tls = {"PGSSLMODE": "verify-full", "PGSSLROOTCERT": str(cluster.home.ca_file)}
    return PgbenchLogin(
        host or cluster.endpoint, address[1], USER, PASSWORD, {"PGHOSTADDR": address[0], **tls}
    )


def router_and_server_addresses(cluster: ProgramCluster) -> tuple[SocketAddress, SocketAddress]:
    """Return the address of the router, and that of the cluster's only server."""
    info = require_region_info(cluster.home)
    return (info.address, info.port), ("127.0.0.1", cluster.status()["instances"][0]["server_port"])


def run_pgbench(login: PgbenchLogin, *options: str) -> str:
    environment = {
        **{key: value for key, value in os.environ.items() if not key.startswith("PG")},
        "PGPASSWORD": login.password,
        **login.variables,
    }
    command = [
        str(client_bin_folder() / "pgbench"),
        "-h",
        login.host,
        "-p",
        str(login.port),
        "-U",
        login.user,
    ]
    result = subprocess.run(
        [*command, *options, "postgres"],
        env=environment,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    if result.returncode:
        raise RuntimeError(f"pgbench failed: {result.stderr.strip()}")
    return result.stdout


def parse_tps(output: str) -> float:
    """Return the transactions per second in pgbench's output."""
    match = re.search(r"tps = ([\d.]+) \(without", output)
    if match is None:
        raise RuntimeError(f"pgbench's output has no tps line: {output.strip()}")
    return float(match[1])


def measure_router_rates(bench: BenchRegion, clients: int) -> tuple[list[float], list[float]]:
    """Return the rates of `pgbench -S` over TLS, through the router and directly, in alternating slices."""
    routed: list[float] = []
    direct: list[float] = []
    with bench.temporary_cluster(1) as cluster:
        router, _ = router_and_server_addresses(cluster)
        run_pgbench(build_tls_login(cluster, router), "-i", "-s", "10", "-q")
        for _ in range(REGION_RESTARTS):
            bench.time_restart()
            cluster.wait_until_healthy()
            router, server = router_and_server_addresses(cluster)
            # A new server's buffers are empty, which would slow down the first slice.
            run_pgbench(build_tls_login(cluster, server), "-S", "-c", "8", "-T", str(WARMUP_SLICE_SECONDS))
            for _ in range(SLICES):
                for address, rates in ((router, routed), (server, direct)):
                    options = ("-S", "-c", str(clients), "-T", str(SLICE_SECONDS))
                    rates.append(parse_tps(run_pgbench(build_tls_login(cluster, address), *options)))
    return routed, direct
