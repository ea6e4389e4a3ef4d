"""Benchmarks many clients that share a few connections through RDS Proxy and, if installed, PgBouncer."""

import json
import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

import psycopg

from aurora_lab.common.ports import find_free_port
from aurora_lab.harness.bench import pgbench
from aurora_lab.harness.bench.failover import INSERT_SQL, measure_failover_downtime
from aurora_lab.harness.bench.measuring import alternate, background_process
from aurora_lab.harness.bench.region import PASSWORD, USER, BenchRegion, wait_until_connectable
from aurora_lab.harness.bench.report import ResultRow, compare_rates
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.temporary_region import aws_client

CLIENTS = 200
POOL_SIZE = 9
"""Connections to the database: 2 % of what a db.t4g.medium allows."""
POOL_PERCENT = 2
SLICE_OPTIONS = f"-S -c {CLIENTS} -j 2 -t 40"
"""A fixed number of transactions, because a time limit would include the time that the clients take to connect."""
PROXY_NAME = "bench"


def measure_proxies(bench: BenchRegion) -> Iterator[ResultRow]:
    cluster = bench.create_cluster(1, "db.t4g.medium")
    endpoint = _create_proxy(cluster)
    yield from _measure_throughput(cluster, endpoint)
    bench.rds.create_db_instance(
        DBInstanceIdentifier="reader",
        DBClusterIdentifier=cluster.name,
        Engine=cluster.engine,
        DBInstanceClass="db.t4g.medium",
    )
    yield from _measure_failovers(cluster, endpoint)


def _measure_throughput(cluster: ProgramCluster, endpoint: str) -> Iterator[ResultRow]:
    pgbench.run_pgbench(pgbench.direct_conninfo(cluster), pgbench.INIT_OPTIONS)
    through_proxy = partial(pgbench.measure_tps, pgbench.routed_conninfo(cluster, endpoint), SLICE_OPTIONS)
    label = f"`pgbench -S -c {CLIENTS}` over {POOL_SIZE} connections of an RDS Proxy"
    if program := shutil.which("pgbouncer") or shutil.which("pgbouncer", path="/usr/sbin"):  # Debian's folder
        with _run_pgbouncer(program, cluster) as conninfo:
            proxied, pooled = alternate(through_proxy, partial(pgbench.measure_tps, conninfo, SLICE_OPTIONS))
        yield compare_rates(label, proxied, pooled, "PgBouncer", 0.5)


def _measure_failovers(cluster: ProgramCluster, endpoint: str) -> Iterator[ResultRow]:
    """Measure planned failovers, with many idle clients and one that writes."""
    connect = partial(cluster.connect, endpoint)
    with ExitStack() as stack:
        idle_clients = [stack.enter_context(connect()) for _ in range(CLIENTS)]
        for _ in range(4):
            measure_failover_downtime(cluster, "planned", connect)
        connected = 0
        for connection in idle_clients:
            with suppress(psycopg.Error):
                connected += connection.execute(INSERT_SQL).rowcount
    label = "a proxy's idle clients that can write after four failovers"
    yield ResultRow(label, connected, "clients", CLIENTS, "before them", at_least=1)


def _create_proxy(cluster: ProgramCluster) -> str:
    """Create a proxy for a cluster, and return its endpoint."""
    secrets = aws_client(cluster.home, "secretsmanager")
    credentials = json.dumps({"username": USER, "password": PASSWORD})
    secret = secrets.create_secret(Name=PROXY_NAME, SecretString=credentials)["ARN"]
    rds = cluster.rds
    proxy = rds.create_db_proxy(
        DBProxyName=PROXY_NAME,
        EngineFamily="POSTGRESQL",
        Auth=[{"SecretArn": secret, "IAMAuth": "DISABLED"}],
        RoleArn="arn:aws:iam::123456789012:role/proxy",
        VpcSubnetIds=["subnet-0a0000000000000a0"],
    )["DBProxy"]
    rds.register_db_proxy_targets(DBProxyName=PROXY_NAME, DBClusterIdentifiers=[cluster.name])
    rds.modify_db_proxy_target_group(
        DBProxyName=PROXY_NAME,
        TargetGroupName="default",
        ConnectionPoolConfig={
            "MaxConnectionsPercent": POOL_PERCENT,
            "MaxIdleConnectionsPercent": POOL_PERCENT,
        },
    )
    wait_until_connectable(partial(cluster.connect, proxy["Endpoint"]))
    return str(proxy["Endpoint"])


@contextmanager
def _run_pgbouncer(program: str, cluster: ProgramCluster) -> Iterator[str]:
    """Run PgBouncer with POOL_SIZE connections to the cluster's server, and yield its conninfo."""
    port = find_free_port()
    with tempfile.TemporaryDirectory(prefix="aurora-lab-pgbouncer-") as name:
        folder = Path(name)
        folder.chmod(0o755)
        for file in ("server.crt", "server.key"):
            # PgBouncer reads them after it has dropped privileges.
            shutil.copy(cluster.home.certificates / file, folder)
            (folder / file).chmod(0o644)
        (folder / "users").write_text(f'"{USER}" "{PASSWORD}"\n')
        settings = {
            "listen_addr": "127.0.0.1",
            "listen_port": port,
            "unix_socket_dir": "",
            "auth_type": "scram-sha-256",
            "auth_file": folder / "users",
            "pool_mode": "transaction",
            "default_pool_size": POOL_SIZE,
            "max_client_conn": 2 * CLIENTS,
            # Encrypt both sides, as the proxy does.
            "client_tls_sslmode": "require",
            "client_tls_cert_file": folder / "server.crt",
            "client_tls_key_file": folder / "server.key",
            "server_tls_sslmode": "require",
            # PgBouncer refuses to run as root.
            **({"user": "nobody"} if os.geteuid() == 0 else {}),
        }
        text = "\n".join(f"{name} = {value}" for name, value in settings.items())
        (folder / "ini").write_text(
            f"[databases]\n* = host=127.0.0.1 port={pgbench.server_port(cluster)}\n[pgbouncer]\n{text}\n"
        )
        conninfo = (
            f"host=127.0.0.1 port={port} user={USER} password={PASSWORD} dbname=postgres sslmode=require"
        )
        with background_process([program, str(folder / "ini")]):
            wait_until_connectable(partial(psycopg.connect, conninfo))
            yield conninfo
