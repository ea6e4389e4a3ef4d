"""Measures how long a cluster's clients can't write during a failover, and what the router costs."""

from __future__ import annotations

import io
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from statistics import median
from typing import TYPE_CHECKING, Any

import psycopg

from aurora_lab.cli.bench.region import PASSWORD, USER, Bench, Row
from aurora_lab.emulator.client import client
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.emulator.runtime.timeouts import wait_until
from aurora_lab.testing.cluster import ProgramCluster, create
from aurora_lab.testing.drill.findings import Limits
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.program import Program
from aurora_lab.testing.drill.run import Drill
from aurora_lab.testing.names import found_by_name
from aurora_lab.testing.own_region import info_of, way_to
from aurora_lab.testing.pulse import Pulse, Session
from aurora_lab.testing.settings import environment

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench

ROUNDS = 3
WARM_SECONDS = 1.5
"""Longer than one TTL on the lab clock (0.5 s), as for a client that has been connected for a while."""
GAP_SECONDS = 30.0
STARTS = 5
"""How often the region is started: a process runs up to a tenth faster or slower, depending on where it's put."""
WARM_SLICE_SECONDS = 3
SLICES = 4
SLICE_SECONDS = 1
"""Short, because a machine's speed changes from second to second, and both ways should get the same."""


def write_gap(bench: Bench, how: str) -> float:
    """Seconds without a successful write when the writer is killed, or failed over on purpose. Median of three.

    The client is plain psycopg: one connection, one row a commit; on an error it connects again at once.
    """
    return median_gap(bench, lambda cluster: failover_gap(cluster, how))


def median_gap(bench: Bench, one_gap: Callable[[ProgramCluster], float]) -> float:
    """The median of three gaps, each on a new cluster of three instances."""
    gaps = []
    for _ in range(ROUNDS):
        with bench.for_now(3) as cluster:
            gaps.append(one_gap(cluster))
            cluster.wait()
    return median(gaps)


def failover_gap(cluster: ProgramCluster, how: str, host: str = "") -> float:
    """Seconds without a successful write to a cluster's endpoint, or to another host that leads to its writer."""
    writer = cluster.roles()[0]
    return gap_of(
        partial(cluster.connect, host), lambda: fail_over(cluster, how), lambda: cluster.roles()[0] != writer
    )


def fail_over(cluster: ProgramCluster, how: str) -> None:
    """Kill a cluster's writer, or fail it over on purpose."""
    if how == "killed":
        cluster.fault("instance", cluster.roles()[0], "kill")
    else:
        cluster.rds.failover_db_cluster(DBClusterIdentifier=cluster.name)


def gap_of(
    connect: Callable[..., psycopg.Connection[Any]],
    fail: Callable[[], object],
    moved: Callable[[], bool],
    seconds: float = GAP_SECONDS,
) -> float:
    """Call `fail`, and return the longest time without a successful write to the database of `connect()`.

    It ends when `moved` returns true, or has not for `seconds` on a quiet machine.
    """
    with connect() as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS beats (n int)")

    def write() -> Session:
        with connect(connect_timeout=5) as connection:
            while True:
                yield connection.execute("INSERT INTO beats VALUES (1)")

    with closing(Pulse(write, every=0.0, again=0.005)) as pulse:
        time.sleep(WARM_SECONDS)
        broken = time.time()

        def is_back() -> bool:
            return moved() and pulse.last > broken + 0.2 and pulse.away(broken, pulse.last) > 0.01

        fail()
        if wait_until(is_back, seconds, 0.02):
            time.sleep(0.3)
        return pulse.away(broken, time.time())


def transactions_per_second(bench: Bench, clients: int) -> tuple[list[float], list[float]]:
    """Rates of `pgbench -S` over TLS, through the router and directly, in alternating slices."""
    routed: list[float] = []
    direct: list[float] = []
    with bench.for_now(1) as cluster:
        through, _ = ways(cluster)
        pgbench(login(cluster, through), "-i", "-s", "10", "-q")
        for _ in range(STARTS):
            bench.restart()
            cluster.wait()
            through, past = ways(cluster)
            # A new server's buffers are empty, which would slow down the first slice.
            pgbench(login(cluster, past), "-S", "-c", "8", "-T", str(WARM_SLICE_SECONDS))
            for _ in range(SLICES):
                for address, figures in ((through, routed), (past, direct)):
                    options = ("-S", "-c", str(clients), "-T", str(SLICE_SECONDS))
                    figures.append(rate(pgbench(login(cluster, address), *options)))
    return routed, direct


def ways(cluster: ProgramCluster) -> tuple[SocketAddress, SocketAddress]:
    """The addresses of the router, and of the cluster's only server."""
    info = info_of(cluster.home)
    return (info.address, info.port), ("127.0.0.1", cluster.status()["instances"][0]["server_port"])


@dataclass(frozen=True, slots=True)
class Login:
    host: str
    port: int
    user: str
    password: str
    more: Mapping[str, str] = field(default_factory=dict)
    """Further `PG…` variables."""


def login(cluster: ProgramCluster, address: SocketAddress, host: str = "") -> Login:
    """A login by name with TLS checked, as for a learner. `address` is the router's or a server's."""
    tls = {"PGSSLMODE": "verify-full", "PGSSLROOTCERT": str(cluster.home.ca_file)}
    return Login(host or cluster.endpoint, address[1], USER, PASSWORD, {"PGHOSTADDR": address[0], **tls})


def pgbench(where: Login, *options: str) -> str:
    environment = {
        **{key: value for key, value in os.environ.items() if not key.startswith("PG")},
        "PGPASSWORD": where.password,
        **where.more,
    }
    command = [
        str(client_bin_folder() / "pgbench"),
        "-h",
        where.host,
        "-p",
        str(where.port),
        "-U",
        where.user,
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


def rate(text: str) -> float:
    """The transactions per second in pgbench's output."""
    found = re.search(r"tps = ([\d.]+) \(without", text)
    if found is None:
        raise RuntimeError(f"pgbench has no rate to tell: {text.strip()}")
    return float(found[1])


# Measures how long an RDS Multi-AZ instance takes no writes during a failover.

if TYPE_CHECKING:
    from aurora_lab.cli.bench.region import Bench


def multi_az_gap(bench: Bench, how: str) -> float:
    """Seconds without a successful write when the primary is killed, or failed over on purpose. Median of three.

    The client is the same as for Aurora.
    """
    gaps = []
    for number in range(ROUNDS):
        name = f"multi-{how}-{number}"
        _make(bench, name)
        gaps.append(_one_gap(bench, name, how))
        bench.rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        bench.rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
    return median(gaps)


def _make(bench: Bench, name: str) -> None:
    bench.rds.create_db_instance(
        DBInstanceIdentifier=name,
        Engine="postgres",
        DBInstanceClass="db.r6g.large",
        AllocatedStorage=20,
        MasterUsername=USER,
        MasterUserPassword=PASSWORD,
        MultiAZ=True,
    )
    bench.rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)


def _one_gap(bench: Bench, name: str, how: str) -> float:
    before = _status(bench, name)

    def fail() -> None:
        if how == "killed":
            client.call_lab_api(bench.home, "fault", {"instance": name, "action": "kill"})
        else:
            bench.rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)

    def moved() -> bool:
        now = _status(bench, name)
        return bool(now["status"] == "available" and now["server_port"] != before["server_port"])

    way = way_to(bench.home, before["endpoint"], USER, PASSWORD)
    return gap_of(partial(psycopg.connect, **way), fail, moved)


def _status(bench: Bench, name: str) -> dict[str, Any]:
    databases: list[dict[str, Any]] = client.region_status(bench.home)["databases"]
    return next(item for item in databases if item["id"] == name)


# How exact the drill is: the gap that it reports, beside the one that the program itself has measured.

CLIENT = """
import os, time, psycopg

session, last, longest = None, time.perf_counter(), 0
while True:
    try:
        session = session or psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=2)
        if not longest:
            session.execute("create table if not exists sales (cups int)")
        session.execute("insert into sales values (2)")
    except psycopg.Error:
        session = None
        continue
    now = time.perf_counter()
    if now - last > longest:
        longest = now - last
        print("gap", longest)
    last = now
    time.sleep(0.005)
"""
ALLOWED_SECONDS = 0.1


def measure(bench: Bench) -> list[Row]:
    cluster, printed = create(bench.home, "drill", 2, database="app"), io.StringIO()
    variables = environment(cluster, os.environ)
    incident = next(each for each in INCIDENTS if each.name == "failover")
    with found_by_name(cluster.addresses(), variables) as way:
        program = Program((sys.executable, "-c", CLIENT), variables, way, printed)
        (outcome,) = Drill(cluster, program, Limits(), 1).run([incident])
    measured = max(
        float(line.split()[1]) for line in printed.getvalue().splitlines() if line.startswith("gap ")
    )
    kept = abs(outcome.gap - measured) <= ALLOWED_SECONDS
    what, floor = "write gap that `drill` reports, planned failover", "the program's own clock"
    return [Row(what, outcome.gap, "s", measured, floor, f"at most {ALLOWED_SECONDS:g} s apart", kept)]
