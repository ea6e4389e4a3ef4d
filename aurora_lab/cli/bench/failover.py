"""Measures write downtime during failovers, and how accurately `drill` reports it."""

from __future__ import annotations

import io
import os
import sys
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from statistics import median
from typing import Any

import psycopg

from aurora_lab.cli.bench.region import PASSWORD, USER, BenchRegion
from aurora_lab.cli.bench.report import ResultRow
from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import ProgramCluster, create_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.outcome import Limits
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.run import Drill
from aurora_lab.testing.name_resolution import resolvable_endpoints
from aurora_lab.testing.temporary_region import psycopg_options
from aurora_lab.testing.write_probe import ProbeSession, WriteProbe

ROUNDS = 3
WARMUP_SECONDS = 1.5
"""How long the client writes before the failure. This exceeds one DNS TTL on the lab clock (0.5 s), so that the
client behaves like one that has been connected for a while.
"""
FAILOVER_TIMEOUT_SECONDS = 30.0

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
DRILL_TOLERANCE_SECONDS = 0.1


def measure_aurora_downtime(bench: BenchRegion, failover_kind: str) -> float:
    """Return the median write downtime in seconds, for a "killed" writer or a "planned" failover.

    The client is plain psycopg, with one connection and one row per commit. It reconnects immediately after an error.
    """
    return measure_median_downtime(bench, lambda cluster: measure_failover_downtime(cluster, failover_kind))


def measure_median_downtime(bench: BenchRegion, measure_once: Callable[[ProgramCluster], float]) -> float:
    """Return the median of three measurements, each on a new cluster of three instances."""
    downtimes = []
    for _ in range(ROUNDS):
        with bench.temporary_cluster(3) as cluster:
            downtimes.append(measure_once(cluster))
            cluster.wait_until_healthy()
    return median(downtimes)


def measure_failover_downtime(cluster: ProgramCluster, failover_kind: str, host: str = "") -> float:
    """Fail over, and return the write downtime in seconds at `host` (default: the cluster endpoint)."""
    writer = cluster.writer_and_readers()[0]
    return measure_downtime(
        partial(cluster.connect, host),
        lambda: trigger_failover(cluster, failover_kind),
        lambda: cluster.writer_and_readers()[0] != writer,
    )


def trigger_failover(cluster: ProgramCluster, failover_kind: str) -> None:
    """Kill the writer if `failover_kind` is "killed". Otherwise, request a planned failover."""
    if failover_kind == "killed":
        cluster.inject_fault("instance", cluster.writer_and_readers()[0], "kill")
    else:
        cluster.rds.failover_db_cluster(DBClusterIdentifier=cluster.name)


def measure_downtime(
    connect: Callable[..., psycopg.Connection[Any]],
    fail: Callable[[], object],
    has_failed_over: Callable[[], bool],
    timeout: float = FAILOVER_TIMEOUT_SECONDS,
) -> float:
    """Call `fail`, and return the longest time without a successful write through `connect()`.

    Stop when `has_failed_over` returns true, or after `timeout` seconds (longer on a busy machine).
    """
    with connect() as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS beats (n int)")

    def write() -> ProbeSession:
        with connect(connect_timeout=5) as connection:
            while True:
                yield connection.execute("INSERT INTO beats VALUES (1)")

    with closing(WriteProbe(write, interval=0.0, reconnect_delay=0.005)) as probe:
        time.sleep(WARMUP_SECONDS)
        failed_at = time.time()

        def has_recovered() -> bool:
            return (
                has_failed_over()
                and probe.last_success > failed_at + 0.2
                and probe.longest_downtime(failed_at, probe.last_success) > 0.01
            )

        fail()
        if wait_until(has_recovered, timeout, 0.02):
            time.sleep(0.3)
        return probe.longest_downtime(failed_at, time.time())


def measure_multi_az_downtime(bench: BenchRegion, failover_kind: str) -> float:
    """Return the median write downtime in seconds of an RDS Multi-AZ failover, with the same client as Aurora."""
    downtimes = []
    for number in range(ROUNDS):
        name = f"multi-{failover_kind}-{number}"
        _create_multi_az_instance(bench, name)
        downtimes.append(_measure_multi_az_failover(bench, name, failover_kind))
        bench.rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        bench.rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
    return median(downtimes)


def _create_multi_az_instance(bench: BenchRegion, name: str) -> None:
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


def _measure_multi_az_failover(bench: BenchRegion, name: str, failover_kind: str) -> float:
    before = _instance_status(bench, name)

    def fail() -> None:
        if failover_kind == "killed":
            client.call_lab_api(bench.home, "fault", {"instance": name, "action": "kill"})
        else:
            bench.rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)

    def has_failed_over() -> bool:
        status = _instance_status(bench, name)
        return bool(status["status"] == "available" and status["server_port"] != before["server_port"])

    connect_options = psycopg_options(bench.home, before["endpoint"], USER, PASSWORD)
    return measure_downtime(partial(psycopg.connect, **connect_options), fail, has_failed_over)


def _instance_status(bench: BenchRegion, name: str) -> dict[str, Any]:
    instances: list[dict[str, Any]] = client.region_status(bench.home)["databases"]
    return next(item for item in instances if item["id"] == name)


def measure_drill_accuracy(bench: BenchRegion) -> list[ResultRow]:
    """Compare the downtime that `drill` reports with the downtime that the program itself measures."""
    cluster = create_cluster(bench.home, "drill", 2, database="app")
    output = io.StringIO()
    variables = build_program_environment(cluster, os.environ)
    incident = next(item for item in INCIDENTS if item.name == "failover")
    with resolvable_endpoints(cluster.endpoint_addresses(), variables, cluster.router_address) as resolver:
        program = ProgramUnderTest((sys.executable, "-c", DRILL_CLIENT_SCRIPT), variables, resolver, output)
        (outcome,) = Drill(cluster, program, Limits(), 1).run([incident])
    measured = max(
        float(line.split()[1]) for line in output.getvalue().splitlines() if line.startswith("gap ")
    )
    target_met = abs(outcome.gap - measured) <= DRILL_TOLERANCE_SECONDS
    label = "write downtime that `drill` reports, planned failover"
    baseline = "the program's own clock"
    return [
        ResultRow(
            label,
            outcome.gap,
            "s",
            measured,
            baseline,
            f"at most {DRILL_TOLERANCE_SECONDS:g} s apart",
            target_met,
        )
    ]
