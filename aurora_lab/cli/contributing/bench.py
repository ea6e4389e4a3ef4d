"""`aurora-lab bench`: runs the benchmarks, and reports each result next to its baseline.

A baseline is the same work done with minimal overhead, measured in the same run: a bare HTTP server, PostgreSQL
servers started by hand, or a connection that bypasses the router. Every target is a ratio, because the absolute
values depend on the machine and its load.
"""

import sys
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

import click
from click.core import ParameterSource
from rich.console import Console

from aurora_lab.cli.options import home_option
from aurora_lab.grader.forked import create_cluster_template, temporary_folder
from aurora_lab.grader.sandbox.factory import SANDBOX_LEVELS
from aurora_lab.harness.bench import (
    backups,
    classroom,
    console,
    failover,
    learner,
    overhead,
    pgbench,
    proxies,
    savepoints,
    scaling,
    upgrades,
    volume,
)
from aurora_lab.harness.bench.region import BenchRegion
from aurora_lab.harness.bench.report import TABLE_HEADER, ResultRow, format_json, format_row
from aurora_lab.testing.temporary_region import temporary_home
lazy from aurora_lab.harness.bench.grade import run_grading_benchmark

SUITES = ("lab", "grade")
BENCHMARKS: dict[str, Callable[[BenchRegion], Iterable[ResultRow]]] = {
    "open": learner.measure_first_cell,
    "check": learner.measure_check_and_correction,
    "points": learner.measure_points,
    "path": learner.measure_first_path,
    "start": overhead.measure_startup,
    "cluster": overhead.measure_cluster_creation,
    "memory": overhead.measure_memory,
    "idle": overhead.measure_idle_cpu,
    "failover": failover.measure_failovers,
    "readers": scaling.measure_failover_scaling,
    "logs": scaling.measure_log_download_scaling,
    "router": pgbench.measure_router,
    "proxies": proxies.measure_proxies,
    "volume": volume.measure_volume,
    "backups": backups.measure_backups,
    "upgrades": upgrades.measure_upgrades,
    "savepoints": savepoints.measure_savepoints,
    "drill": failover.measure_drill_accuracy,
    "console": console.measure_console,
    "class": classroom.measure_class,
}
DISK_BENCHMARKS = frozenset({"volume", "backups", "savepoints"})
"""Benchmarks that depend on flushes or fill a disk. The others run in memory if possible."""


@click.command("bench")
@click.argument("what", type=click.Choice(SUITES), default="lab")
@click.option(
    "--only",
    multiple=True,
    type=click.Choice(tuple(BENCHMARKS)),
    help="Run only this benchmark. May be repeated.",
)
@click.option(
    "--large",
    is_flag=True,
    help="Also run the slow cases: big loads, many readers, many tables, idle memory, 1,000 learners.",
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
    type=click.Choice(["auto", *SANDBOX_LEVELS]),
    default="auto",
    help="For grade: the sandbox that our grader uses.",
)
@home_option
def bench_command(
    *, what: str, only: tuple[str, ...], large: bool, as_json: bool, count: int, sandbox: str
) -> None:
    """Benchmark the lab on this machine, and compare most results with a baseline.

    This uses temporary regions, and takes up to 20 minutes. `bench grade` compares our grader with nbgrader and otter
    on a lesson's submissions, and takes longer.
    """
    if what == "grade":
        if only:
            raise click.UsageError(
                "--only selects benchmarks of the lab, and can't be used with `bench grade`."
            )
        if large:
            raise click.UsageError("--large is for the lab. For `bench grade`, raise --count.")
        sys.exit(run_grading_benchmark(count, as_json, sandbox))

    for name in ("count", "sandbox"):
        if click.get_current_context().get_parameter_source(name) is not ParameterSource.DEFAULT:
            click.echo(f"--{name} only applies to `bench grade`.", err=True)
    sys.exit(run_benchmarks(as_json, only, large))


def run_benchmarks(as_json: bool = False, only: Sequence[str] = (), large: bool = False) -> int:
    """Run the benchmarks and print their results. Return 0 if all targets were met, otherwise 1."""
    rows: list[ResultRow] = []
    if not as_json:
        click.echo(TABLE_HEADER)
    try:
        with temporary_folder("bench") as folder:
            templates = create_cluster_template(folder / "templates", "embedded")
            for title in only or BENCHMARKS:
                with Console(stderr=True).status(f"measuring: {title}"):
                    results = _run_benchmark(title, templates, large)
                rows += results
                if not as_json:
                    click.echo("\n".join(map(format_row, results)))
    finally:
        if as_json:  # also after an interruption, with the results so far
            click.echo(format_json(rows))
    return int(any(row.failure or row.kept is False for row in rows))


def _run_benchmark(title: str, templates: Path | None, large: bool) -> list[ResultRow]:
    """Run a benchmark in its own region, so that a failure doesn't affect the next one."""
    rows: list[ResultRow] = []
    try:
        with temporary_home("bench", in_memory=title not in DISK_BENCHMARKS) as home:
            bench = BenchRegion(home, large)
            bench.start(templates)
            rows.extend(BENCHMARKS[title](bench))
    except Exception as error:
        rows.append(ResultRow(title, None, failure=f"{type(error).__name__}: {error}"))
    return rows
