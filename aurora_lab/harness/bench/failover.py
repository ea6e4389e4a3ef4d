"""Measures write downtime during failovers, and how accurately `drill` reports it."""

import io
import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from typing import Any

import psycopg

from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.harness.bench.baselines import time_manual_failover
from aurora_lab.harness.bench.measuring import median_of
from aurora_lab.harness.bench.region import BenchRegion
from aurora_lab.harness.bench.report import ResultRow
from aurora_lab.testing.cluster import ProgramCluster, create_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import Limits
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.run import Drill
from aurora_lab.testing.name_resolution import resolvable_endpoints
from aurora_lab.testing.write_probe import ProbeSession, WriteProbe

FAILOVER_KINDS = ("killed", "planned")
WARMUP_SECONDS = 1.0
"""How long the client writes before the failure. This exceeds one DNS TTL on the lab clock (0.5 s), so that the
client behaves like one that has been connected for a while.
"""
TIMEOUT_SECONDS = 300.0
CREATE_TABLE_SQL = "CREATE TABLE IF NOT EXISTS beats (n int)"
INSERT_SQL = "INSERT INTO beats VALUES (1)"

DRILL_CLIENT_SCRIPT = """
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

Connector = Callable[..., psycopg.Connection[Any]]


def measure_failovers(bench: BenchRegion) -> Iterator[ResultRow]:
    baseline = median_of(partial(time_manual_failover, bench.home))
    row = partial(ResultRow, unit="s", floor=baseline, floor_is="pg_promote and a new reader, by hand")
    cluster = bench.create_cluster(3)
    for kind in FAILOVER_KINDS:
        downtime = median_of(partial(measure_failover_downtime, cluster, kind, cluster.connect))
        yield row(f"write downtime of a plain client, writer {kind}", downtime, at_most=5)


def measure_failover_downtime(cluster: ProgramCluster, kind: str, connect: Connector) -> float:
    cluster.wait_until_healthy()
    writer = cluster.writer_and_readers()[0]
    return measure_downtime(
        connect,
        partial(trigger_failover, cluster, kind),
        lambda: cluster.writer_and_readers()[0] != writer,
    )


def trigger_failover(cluster: ProgramCluster, kind: str) -> None:
    if kind == "killed":
        cluster.inject_fault("instance", cluster.writer_and_readers()[0], "kill")
    else:
        cluster.rds.failover_db_cluster(DBClusterIdentifier=cluster.name)


def measure_downtime(
    connect: Connector,
    fail: Callable[[], object],
    has_failed_over: Callable[[], bool],
) -> float:
    """Call `fail`, and return the longest gap in a client's writes until it writes to the new writer.

    The client has one connection, and commits each row. After an error, it reconnects at once.
    """
    with connect() as connection:
        connection.cursor().execute(CREATE_TABLE_SQL)

    def write() -> ProbeSession:
        with connect(connect_timeout=5) as connection:
            while True:
                yield connection.cursor().execute(INSERT_SQL)

    with closing(WriteProbe(write, interval=0.0, reconnect_delay=0.005)) as probe:
        wait_or_raise(lambda: probe.is_up, "the client writes")
        time.sleep(WARMUP_SECONDS)
        failed_at = time.time()
        fail()
        wait_or_raise(has_failed_over, "there is a new writer", TIMEOUT_SECONDS)
        failed_over_at = time.time()
        wait_or_raise(lambda: probe.last_success > failed_over_at, "the client writes again")
        return probe.longest_downtime(failed_at, probe.last_success)


def measure_drill_accuracy(bench: BenchRegion) -> Iterator[ResultRow]:
    """Compare the downtime that `drill` reports with the downtime that the program itself measures."""
    cluster = create_cluster(bench.home, "drill", 2, database="app")
    output = io.StringIO()
    variables = build_program_environment(cluster, os.environ)
    incident = next(item for item in INCIDENTS if item.name == "failover")
    with resolvable_endpoints(cluster.endpoint_addresses(), variables, cluster.router_address) as resolver:
        program = ProgramUnderTest((sys.executable, "-c", DRILL_CLIENT_SCRIPT), variables, resolver, output)
        (outcome,) = Drill(cluster, program, DrillOptions(Limits(), 1)).run([incident])
    measured = max(
        float(line.split()[1]) for line in output.getvalue().splitlines() if line.startswith("gap ")
    )
    label = "write downtime that `drill` reports, planned failover"
    yield ResultRow(label, outcome.gap, "s", measured, "the program's own clock", at_least=0.8, at_most=1.2)
