"""`aurora-lab bench`: the command itself. The other modules here measure."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from statistics import median
from typing import Any

import click
from rich.console import Console

from aurora_lab.cli.bench import backups, driver, proportion, proxies, sql, upgrades, volume
from aurora_lab.cli.bench.region import MEBIBYTE, Bench, JsonReport, Row, TableReport, compared
from aurora_lab.cli.options import home_option
from aurora_lab.testing.own_region import own_home

WHAT = ("lab", "grade")
PARTS = (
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
    "drill",
)
"""The keys of `MEASUREMENTS`."""
ON_DISK = frozenset({"volume", "backups"})
"""Parts that wait for flushes or fill a disk. The others run in memory, where that is possible."""


@click.command("bench")
@click.argument("what", type=click.Choice(WHAT), default="lab")
@click.option("--only", multiple=True, type=click.Choice(PARTS), help="Measure this part of the lab.")
@click.option("--large", is_flag=True, help="Also measure what grows: a large load, many readers and tables.")
@click.option("--json", "as_json", is_flag=True, help="Print the figures as JSON.")
@click.option(
    "--count", type=click.IntRange(1, 1000), default=20, help="For grade: submissions (default 20)."
)
@click.option(
    "--sandbox",
    type=click.Choice(("auto", "container", "user", "limits")),
    default="auto",
    help="For grade: how ours are kept apart.",
)
@home_option
def bench_command(
    *, what: str, only: tuple[str, ...], large: bool, as_json: bool, count: int, sandbox: str
) -> None:
    """Measure the lab on this machine, each figure beside its floor.

    It works on regions of its own, in a temporary folder, and takes some 15 minutes. `bench grade`
    grades submissions of a lesson side by side with nbgrader and otter, and takes longer.
    """
    if what == "grade":
        if only:
            raise click.UsageError("--only names parts of the lab: it does not go with `bench grade`.")
        if large:
            raise click.UsageError("--large is for the lab. For `bench grade`, raise --count.")
        from aurora_lab.cli.bench.grade import run  # noqa: PLC0415 - it knows all of the grading

        sys.exit(run(count, as_json, sandbox))

    sys.exit(measure_all(as_json, only, large))


# `aurora-lab bench`: each figure beside its floor, measured in the same run.
#
# Trust the ratios: the figures themselves are this machine's, on this day. A floor is the same work done with as
# little as possible: a bare HTTP server, PostgreSQL servers started by hand, a connection past the router.


def measure_all(as_json: bool = False, only: Sequence[str] = (), large: bool = False) -> int:
    """Measure everything, or only some parts, and print each figure at once. Returns 0 if every promise was kept, else
    1.
    """
    report = JsonReport() if as_json else TableReport()
    with Console(stderr=True).status("") as status, report:
        for title in only or MEASUREMENTS:
            status.update(f"measuring: {title}")
            for row in _measured(title, MEASUREMENTS[title], large):
                report.add(row)
    return 0 if report.kept else 1


def _measured(title: str, measure: Callable[[Bench], list[Row]], large: bool) -> list[Row]:
    """Run a measurement in its own region, so that a failed one doesn't affect the next."""
    try:
        with own_home("bench", memory=title not in ON_DISK) as home:
            bench = Bench(home, large)
            if measure is not _ready:
                bench.start()
            return measure(bench)
    except Exception as error:
        return [Row(title, None, failure=f"{type(error).__name__}: {error}")]


def _ready(bench: Bench) -> list[Row]:
    floor = volume.http_server_ready()
    first = bench.start()
    again = bench.start_again()
    return [
        Row("region ready, first start (makes its template)", first, "s", floor, "idle Python HTTP server"),
        Row(
            "region ready, started again",
            again,
            "s",
            floor,
            "idle Python HTTP server",
            "at most 0.5 s",
            again <= 0.5,
        ),
    ]


def _three_instances(bench: Bench) -> list[Row]:
    floor = volume.three_servers(bench.home)
    took = bench.three_instances()
    kept = took <= 2 * floor
    what = "cluster of three: all available, both endpoints answer"
    return [Row(what, took, "s", floor, "the same three servers by hand", "at most 2 x", kept)]


def _failover(bench: Bench) -> list[Row]:
    floor = volume.promote(bench.home)
    rows = []
    for how in ("killed", "planned"):
        gap = sql.write_gap(bench, how)
        what = f"write gap of a plain client, writer {how}"
        rows.append(Row(what, gap, "s", floor, "pg_promote", "at most 1 s", gap <= 1.0))
    for how in ("killed", "planned"):
        gap = driver.driver_gap(bench, how)
        rows.append(Row(f"the same, a client of the AWS driver, writer {how}", gap, "s", floor, "pg_promote"))
    for how in ("killed", "planned"):
        gap = sql.multi_az_gap(bench, how)
        rows.append(Row(f"the same, RDS Multi-AZ, primary {how}", gap, "s", floor, "pg_promote"))
    return rows


def _many(clients: int) -> str:
    return f"{clients} client{'s' if clients > 1 else ''}"


def _routed(bench: Bench) -> list[Row]:
    rows = []
    for clients in (1, 8):
        routed, direct = sql.transactions_per_second(bench, clients)
        what = f"pgbench -S through the router, {_many(clients)}"
        rows.append(compared(what, routed, direct, "direct", 0.7))
    return rows


def _proxies(bench: Bench) -> list[Row]:
    return [*proxies.transactions_per_second(bench), *proxies.failovers(bench)]


def _volume(bench: Bench) -> list[Row]:
    rows = []
    memory = volume.memory_of_nodes(bench) / MEBIBYTE
    for clients, least in ((1, 0.85), (8, 1.0)):
        quorum, local, zone_away, slow_node = volume.commits_per_second(bench, clients)
        plain, plain_local = volume.stock_commits_per_second(bench, clients)
        what = f"commits, 4 of 6 log copies, {_many(clients)}, {volume.disk()}"
        floor = "one local flush, six copies"
        rows += [
            compared(what, quorum, local, f"{floor} attached", least),
            Row("the same, PostgreSQL as it comes", plain, "tps", plain_local, floor),
            Row("the same, an AZ away", median(zone_away), "tps", median(quorum), "all six there"),
            Row("the same, a storage node slow", median(slow_node), "tps", median(quorum), "all six fast"),
        ]
    what = "memory of the six storage nodes (PSS)"
    return [*rows, Row(what, memory, "MiB", None, "", "at most 25 MB", memory * MEBIBYTE <= 25e6)]


def _memory(bench: Bench) -> list[Row]:
    """The class matters: the 1,802 connection slots of a db.r6g.large take 15 MiB for each server."""
    what = "memory of a region with three instances (PSS)"
    rows = []
    for size, promised in (("db.t4g.medium", True), ("db.r6g.large", False)):
        used, quiet = (found / MEBIBYTE for found in bench.memory(size))
        promise: Any = ("at most 120 MiB", quiet <= 120) if promised else ()
        rows += [
            Row(f"{what}, {size}", used, "MiB"),
            Row("the same when nobody looks", quiet, "MiB", used, "just after work", *promise),
        ]
    return rows


def _idle(bench: Bench) -> list[Row]:
    """AWS allows 40 clusters. The region's work should depend on changes, not on the number of clusters."""
    few, one, few_status = bench.idle(4, running=1)
    many, ten, status = bench.idle(40, running=10)
    what, floor = "processor of an idle region, 40 clusters of which ten run", "4 clusters, one runs"
    return [
        Row(what, 100 * many, "%", 100 * few, floor, "at most 2 %", many <= 0.02),
        Row("the same, their servers (autovacuum every 5 s, as on Aurora)", 100 * ten, "%", 100 * one, floor),
        Row("`status`, the same 40 clusters", status, "s", few_status, floor, "at most 0.5 s", status <= 0.5),
    ]


def _check(bench: Bench) -> list[Row]:
    floor, took = bench.check_in_notebook()
    what = "a check in a warm notebook"
    return [Row(what, took, "s", floor, "an empty cell", "at most 0.1 s", took <= 0.1)]


MEASUREMENTS: dict[str, Callable[[Bench], list[Row]]] = {
    "start": _ready,
    "cluster": _three_instances,
    "memory": _memory,
    "idle": _idle,
    "failover": _failover,
    "readers": proportion.failovers,
    "logs": proportion.logs,
    "router": _routed,
    "proxies": _proxies,
    "volume": _volume,
    "backups": backups.measure,
    "upgrades": upgrades.measure,
    "check": _check,
    "drill": sql.measure,
}
