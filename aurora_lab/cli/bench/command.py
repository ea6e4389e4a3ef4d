"""`aurora-lab bench`: runs the benchmarks, and reports each result next to its baseline.

A baseline is the same work done with minimal overhead, measured in the same run: a bare HTTP server, PostgreSQL
servers started by hand, or a connection that bypasses the router. Trust the ratios, because the absolute values
depend on the machine and its load.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from statistics import median
from typing import Any

import click
from click.core import ParameterSource
from rich.console import Console

from aurora_lab.cli.bench import (
    aws_driver,
    backups,
    baselines,
    console,
    failover,
    pgbench,
    proxies,
    savepoints,
    scaling,
    upgrades,
    volume,
)
from aurora_lab.cli.bench.region import BenchRegion
from aurora_lab.cli.bench.report import (
    MEBIBYTE,
    JsonReport,
    ResultRow,
    TableReport,
    compare_rates,
    ratio_noise,
)
from aurora_lab.cli.options import home_option
from aurora_lab.testing.temporary_region import temporary_home

SUITES = ("lab", "grade")
BENCHMARK_NAMES = (
    "start",
    "cluster",
    "memory",
    "idle",
    "failover",
    "readers",
    "logs",
    "router",
    "proxies",
    "volume",
    "backups",
    "upgrades",
    "check",
    "savepoints",
    "drill",
    "console",
)
"""The keys of `BENCHMARKS`."""
DISK_BENCHMARKS = frozenset({"volume", "backups", "savepoints"})
"""Benchmarks that depend on flushes or fill a disk. The others run in memory if possible."""


@click.command("bench")
@click.argument("what", type=click.Choice(SUITES), default="lab")
@click.option(
    "--only",
    multiple=True,
    type=click.Choice(BENCHMARK_NAMES),
    help="Run only this benchmark. May be repeated.",
)
@click.option(
    "--large", is_flag=True, help="Also run the large cases: a big load, many readers, many tables."
)
@click.option("--json", "as_json", is_flag=True, help="Print the results as JSON.")
@click.option(
    "--count",
    type=click.IntRange(1, 1000),
    default=20,
    help="For grade: the number of submissions (default 20).",
    show_default=False,
)
@click.option(
    "--sandbox",
    type=click.Choice(("auto", "container", "user", "limits")),
    default="auto",
    help="For grade: the sandbox that our grader uses.",
)
@home_option
def bench_command(
    *, what: str, only: tuple[str, ...], large: bool, as_json: bool, count: int, sandbox: str
) -> None:
    """Benchmark the lab on this machine, and compare most results with a baseline.

    This uses temporary regions, and takes about 15 minutes. `bench grade` compares our grader with nbgrader and otter
    on a lesson's submissions, and takes longer.
    """
    if what == "grade":
        if only:
            raise click.UsageError(
                "--only selects benchmarks of the lab, and can't be used with `bench grade`."
            )
        if large:
            raise click.UsageError("--large is for the lab. For `bench grade`, raise --count.")
        from aurora_lab.cli.bench.grade import run_grading_benchmark  # noqa: PLC0415 - imports the whole grader

        sys.exit(run_grading_benchmark(count, as_json, sandbox))

    for name in ("count", "sandbox"):
        if click.get_current_context().get_parameter_source(name) is not ParameterSource.DEFAULT:
            click.echo(f"--{name} only applies to `bench grade`.", err=True)
    sys.exit(run_benchmarks(as_json, only, large))


def run_benchmarks(as_json: bool = False, only: Sequence[str] = (), large: bool = False) -> int:
    """Run the benchmarks and print each result at once. Return 0 if all targets were met, otherwise 1."""
    report = JsonReport() if as_json else TableReport()
    with Console(stderr=True).status("") as status, report:
        for title in only or BENCHMARKS:
            status.update(f"measuring: {title}")
            for row in _run_benchmark(title, BENCHMARKS[title], large):
                report.add(row)
    return 0 if report.all_targets_met else 1


def _run_benchmark(
    title: str, measure: Callable[[BenchRegion], list[ResultRow]], large: bool
) -> list[ResultRow]:
    """Run a benchmark in its own region, so that a failure doesn't affect the next one."""
    try:
        with temporary_home("bench", in_memory=title not in DISK_BENCHMARKS) as home:
            bench = BenchRegion(home, large)
            if measure is not _measure_startup:
                bench.time_start()
            return measure(bench)
    except Exception as error:
        return [ResultRow(title, None, failure=f"{type(error).__name__}: {error}")]


def _measure_startup(bench: BenchRegion) -> list[ResultRow]:
    baseline = baselines.time_http_server_start()
    first_start = bench.time_start()
    restart = bench.median_restart_seconds()
    return [
        ResultRow(
            "region ready, first start (creates its template)",
            first_start,
            "s",
            baseline,
            "idle Python HTTP server",
        ),
        ResultRow(
            "region ready, started again",
            restart,
            "s",
            baseline,
            "idle Python HTTP server",
            "at most 0.5 s",
            restart <= 0.5,
        ),
    ]


def _measure_cluster_creation(bench: BenchRegion) -> list[ResultRow]:
    baseline = baselines.time_manual_cluster_start(bench.home)
    seconds = bench.time_cluster_creation()
    target_met = seconds <= 2 * baseline
    label = "cluster of three: all available, both endpoints answer"
    return [
        ResultRow(label, seconds, "s", baseline, "the same three servers by hand", "at most 2 x", target_met)
    ]


def _measure_failover(bench: BenchRegion) -> list[ResultRow]:
    baseline = baselines.time_pg_promote(bench.home)
    rows = []
    for failover_kind in ("killed", "planned"):
        downtime = failover.measure_aurora_downtime(bench, failover_kind)
        label = f"write downtime of a plain client, writer {failover_kind}"
        rows.append(ResultRow(label, downtime, "s", baseline, "pg_promote", "at most 1 s", downtime <= 1.0))
    for failover_kind in ("killed", "planned"):
        downtime = aws_driver.measure_aws_driver_downtime(bench, failover_kind)
        rows.append(
            ResultRow(
                f"the same, a client of the AWS driver, writer {failover_kind}",
                downtime,
                "s",
                baseline,
                "pg_promote",
            )
        )
    for failover_kind in ("killed", "planned"):
        downtime = failover.measure_multi_az_downtime(bench, failover_kind)
        rows.append(
            ResultRow(
                f"the same, RDS Multi-AZ, primary {failover_kind}", downtime, "s", baseline, "pg_promote"
            )
        )
    return rows


def _format_clients(clients: int) -> str:
    return f"{clients} client{'s' if clients > 1 else ''}"


def _measure_router(bench: BenchRegion) -> list[ResultRow]:
    rows = []
    for clients in (1, 8):
        routed, direct = pgbench.measure_router_rates(bench, clients)
        label = f"pgbench -S through the router, {_format_clients(clients)}"
        rows.append(compare_rates(label, routed, direct, "direct", 0.7))
    return rows


def _measure_proxies(bench: BenchRegion) -> list[ResultRow]:
    return [*proxies.measure_proxy_throughput(bench), *proxies.measure_proxy_failovers(bench)]


def _measure_volume(bench: BenchRegion) -> list[ResultRow]:
    rows = []
    memory = volume.measure_storage_node_memory(bench) / MEBIBYTE
    for clients, min_ratio in ((1, 0.85), (8, 1.0)):
        quorum, local, az_down, slow_node = volume.measure_commit_rates(bench, clients)
        stock, stock_local = volume.measure_stock_commit_rates(bench, clients)
        label = f"commits, 4 of 6 WAL copies, {_format_clients(clients)}, {volume.filesystem_type()}"
        baseline = "one local flush, six copies"
        # Six senders and six receivers compete with the clients for the processors. On a small machine, that keeps
        # stock PostgreSQL below the target, too, and then the lab only has to match it.
        stock_ratio = median(stock) / median(stock_local)
        target = min(min_ratio, stock_ratio)
        target_noise = ratio_noise(stock, stock_local) if target < min_ratio else 0.0
        rows += [
            compare_rates(label, quorum, local, f"{baseline} attached", target, target_noise=target_noise),
            ResultRow("the same, stock PostgreSQL", median(stock), "tps", median(stock_local), baseline),
            ResultRow("the same, one AZ down", median(az_down), "tps", median(quorum), "all six up"),
            ResultRow(
                "the same, a storage node slow", median(slow_node), "tps", median(quorum), "all six fast"
            ),
        ]
    label = "memory of the six storage nodes (PSS)"
    return [*rows, ResultRow(label, memory, "MiB", None, "", "at most 25 MB", memory * MEBIBYTE <= 25e6)]


def _measure_memory(bench: BenchRegion) -> list[ResultRow]:
    """Measure memory for two instance classes.

    The class matters because a db.r6g.large has 1,802 connection slots, which take 15 MiB per server.
    """
    label = "memory of a region with three instances (PSS)"
    rows = []
    for instance_class, has_target in (("db.t4g.medium", True), ("db.r6g.large", False)):
        active, idle = (size_bytes / MEBIBYTE for size_bytes in bench.measure_memory(instance_class))
        target: Any = ("at most 120 MiB", idle <= 120) if has_target else ()
        rows += [
            ResultRow(f"{label}, {instance_class}", active, "MiB"),
            ResultRow("the same, idle", idle, "MiB", active, "just after work", *target),
        ]
    return rows


def _measure_idle_cpu(bench: BenchRegion) -> list[ResultRow]:
    """Measure idle CPU use with 40 clusters, which is AWS's limit.

    CPU use should depend on activity, not on the number of clusters.
    """
    few_region_cpu, few_servers_cpu, few_status = bench.measure_idle_cpu(4, running=1)
    region_cpu, servers_cpu, status = bench.measure_idle_cpu(40, running=10)
    label = "CPU of an idle region, 40 clusters, ten running"
    baseline = "4 clusters, one running"
    return [
        ResultRow(
            label, 100 * region_cpu, "%", 100 * few_region_cpu, baseline, "at most 2 %", region_cpu <= 0.02
        ),
        ResultRow(
            "the same, their servers (autovacuum every 5 s, as on Aurora)",
            100 * servers_cpu,
            "%",
            100 * few_servers_cpu,
            baseline,
        ),
        ResultRow(
            "`status`, the same 40 clusters",
            status,
            "s",
            few_status,
            baseline,
            "at most 0.5 s",
            status <= 0.5,
        ),
    ]


def _measure_notebook_check(bench: BenchRegion) -> list[ResultRow]:
    baseline, seconds = bench.time_notebook_check()
    label = "a check in a warm notebook"
    return [ResultRow(label, seconds, "s", baseline, "an empty cell", "at most 0.1 s", seconds <= 0.1)]


BENCHMARKS: dict[str, Callable[[BenchRegion], list[ResultRow]]] = {
    "start": _measure_startup,
    "cluster": _measure_cluster_creation,
    "memory": _measure_memory,
    "idle": _measure_idle_cpu,
    "failover": _measure_failover,
    "readers": scaling.measure_failover_scaling,
    "logs": scaling.measure_log_download_scaling,
    "router": _measure_router,
    "proxies": _measure_proxies,
    "volume": _measure_volume,
    "backups": backups.measure_backups,
    "upgrades": upgrades.measure_upgrades,
    "check": _measure_notebook_check,
    "savepoints": savepoints.measure_savepoints,
    "drill": failover.measure_drill_accuracy,
    "console": console.measure_console,
}
