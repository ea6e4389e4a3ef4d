"""Measures many clients that share a few connections, through an RDS Proxy and, if it's installed, PgBouncer."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import TYPE_CHECKING, Any

import psycopg

from aurora_lab.cli.bench.region import DEADLINE_SECONDS, PASSWORD, USER, Row, until_answer
from aurora_lab.cli.bench.sql import Login, failover_gap, login, pgbench, rate, ways
from aurora_lab.emulator.runtime.ports import find_free_port
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.own_region import aws

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench

CLIENTS = 200
SHARED = 9
"""Connections to the database: 2 % of what a db.t4g.medium allows."""
PERCENT = 2
SLICES = 3
TRANSACTIONS = 200
"""For each client in a slice. Not a time: pgbench would count it from before its clients have connected."""
NAME = "bench"


def transactions_per_second(bench: Bench) -> list[Row]:
    """Medians of `pgbench -S` with many clients, in alternating slices."""
    found: dict[str, list[float]] = {}
    with (
        bench.for_now(1, "db.t4g.medium") as cluster,
        _proxy(cluster) as endpoint,
        _pgbouncer(ways(cluster)[1][1], bench.home.certificates) as port,
    ):
        through, past = ways(cluster)
        logins = {"direct": login(cluster, past), "proxy": login(cluster, through, endpoint)}
        if port is not None:
            logins["pgbouncer"] = Login("127.0.0.1", port, USER, PASSWORD, {"PGSSLMODE": "require"})
        pgbench(logins["direct"], "-i", "-s", "10", "-q")
        for _ in range(SLICES):
            for way, where in logins.items():
                said = pgbench(where, "-S", "-c", str(CLIENTS), "-j", "2", "-t", str(TRANSACTIONS))
                found.setdefault(way, []).append(rate(said))
    by_way = {way: median(rates) for way, rates in found.items()}
    proxy = by_way["proxy"]
    what = f"pgbench -S, {CLIENTS} clients over {SHARED} connections of an RDS Proxy"
    rows = [Row(what, proxy, "tps", by_way["direct"], "each with its own")]
    if pooled := by_way.get("pgbouncer"):
        kept = proxy >= 0.5 * pooled
        rows.append(Row("the same", proxy, "tps", pooled, "PgBouncer", "at least 0.50", kept))
    return rows


def failovers(bench: Bench) -> list[Row]:
    """Measure planned failovers, with many idle clients and one that writes."""
    gaps: dict[str, list[float]] = {}
    with bench.for_now(2, "db.t4g.medium") as cluster, _proxy(cluster) as endpoint, ExitStack() as stack:
        idle = [stack.enter_context(cluster.connect(endpoint)) for _ in range(CLIENTS)]
        for _ in range(SLICES):
            for host in (endpoint, cluster.endpoint):
                gaps.setdefault(host, []).append(failover_gap(cluster, "planned", host))
                cluster.wait()
        lost = sum(not _writes(each) for each in idle)
    through, direct = (median(each) for each in gaps.values())
    what = f"idle clients of an RDS Proxy whom six failovers disconnected, of {CLIENTS}"
    return [
        Row("write gap of a proxy's client, planned failover", through, "s", direct, "without a proxy"),
        Row(what, lost, "", None, "", "none", not lost),
    ]


def _writes(connection: psycopg.Connection[Any]) -> bool:
    """Whether a connection still works, and leads to the writer."""
    try:
        connection.execute("INSERT INTO beats VALUES (1)")
    except psycopg.Error:
        return False
    return True


@contextmanager
def _proxy(cluster: ProgramCluster) -> Iterator[str]:
    """Create a proxy for a cluster; yields its endpoint."""
    secrets = aws(cluster.home, "secretsmanager")
    text = json.dumps({"username": USER, "password": PASSWORD})
    secret = secrets.create_secret(Name=NAME, SecretString=text)["ARN"]
    rds = cluster.rds
    made = rds.create_db_proxy(
        DBProxyName=NAME,
        EngineFamily="POSTGRESQL",
        Auth=[{"SecretArn": secret, "IAMAuth": "DISABLED"}],
        RoleArn="arn:aws:iam::123456789012:role/proxy",
        VpcSubnetIds=["subnet-0a0000000000000a0"],
    )["DBProxy"]
    try:
        rds.register_db_proxy_targets(DBProxyName=NAME, DBClusterIdentifiers=[cluster.name])
        rds.modify_db_proxy_target_group(
            DBProxyName=NAME,
            TargetGroupName="default",
            ConnectionPoolConfig={"MaxConnectionsPercent": PERCENT, "MaxIdleConnectionsPercent": PERCENT},
        )
        until_answer(lambda: cluster.connect(made["Endpoint"]))
        yield str(made["Endpoint"])
    finally:
        rds.delete_db_proxy(DBProxyName=NAME)
        secrets.delete_secret(SecretId=secret, ForceDeleteWithoutRecovery=True)


@contextmanager
def _pgbouncer(server: int, certificates: Path) -> Iterator[int | None]:
    """Run PgBouncer with SHARED connections to a server's port; yields its own port, or None if it isn't installed."""
    program = shutil.which("pgbouncer")
    if program is None:
        yield None
        return
    port = find_free_port()
    with tempfile.TemporaryDirectory(prefix="aurora-lab-pgbouncer-") as name:
        folder = Path(name)
        folder.chmod(0o755)
        for file in ("server.crt", "server.key"):
            # It reads them after it has changed its user.
            shutil.copy(certificates / file, folder)
            (folder / file).chmod(0o644)
        (folder / "users").write_text(f'"{USER}" "{PASSWORD}"\n')
        settings = {
            "listen_addr": "127.0.0.1",
            "listen_port": port,
            "unix_socket_dir": "",
            "auth_type": "scram-sha-256",
            "auth_file": folder / "users",
            "pool_mode": "transaction",
            "default_pool_size": SHARED,
            "max_client_conn": 2 * CLIENTS,
            # As with the proxy, both ways are encrypted.
            "client_tls_sslmode": "require",
            "client_tls_cert_file": folder / "server.crt",
            "client_tls_key_file": folder / "server.key",
            "server_tls_sslmode": "require",
            # It refuses to run as root.
            **({"user": "nobody"} if os.geteuid() == 0 else {}),
        }
        text = "\n".join(f"{name} = {value}" for name, value in settings.items())
        (folder / "ini").write_text(f"[databases]\n* = host=127.0.0.1 port={server}\n[pgbouncer]\n{text}\n")
        with (folder / "log").open("wb") as log:
            process = subprocess.Popen([program, str(folder / "ini")], stdout=log, stderr=log)
        try:
            words = f"host=127.0.0.1 port={port} user={USER} password={PASSWORD} dbname=postgres"
            until_answer(lambda: psycopg.connect(words))
            yield port
        finally:
            process.terminate()
            process.wait(DEADLINE_SECONDS)
