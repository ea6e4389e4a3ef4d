"""`aurora-lab torture`: runs rounds of faults in a temporary region, and shows their progress."""

import random
import sys
import time

import click
from rich.console import Console

from aurora_lab.common.home import Home, default_home
from aurora_lab.emulator.client import client
from aurora_lab.harness.torture.run import FAULTS_PER_ROUND, TARGET_CLASSES, TortureReport, TortureRun
from aurora_lab.harness.torture.target import (
    TortureTarget,
    running_target,
)
from aurora_lab.harness.torture.upgrades import UpgradeInjector

DEFAULT_FAULTS = 100


@click.command("torture")
@click.option("--seed", type=int, help="Repeat the faults of this seed (default: a random seed).")
@click.option("--minutes", type=click.FloatRange(0.1), help="How many minutes to run.")
@click.option(
    "--faults",
    type=click.IntRange(1),
    help=f"How many faults (default {DEFAULT_FAULTS}, or no limit with --minutes).",
)
@click.option(
    "--engine",
    type=click.Choice(list(TARGET_CLASSES)),
    default=TortureTarget.engine,
    show_default=True,
    help="An Aurora cluster, a Multi-AZ RDS instance (postgres), or a DSQL cluster.",
)
@click.option(
    "--disk", is_flag=True, help="Keep the data on disk, where flushes take time, instead of in memory."
)
@click.option("--keep", is_flag=True, help="Keep the region's folder if a violation is found.")
def torture_command(
    *, seed: int | None, minutes: float | None, faults: int | None, engine: str, disk: bool, keep: bool
) -> None:
    """Inject faults into a cluster under load, and check that no acknowledged write is lost.

    Clients write through the cluster endpoint and read from each instance. A serving reader must have all writes that
    are more than ten seconds old. A point-in-time restore must have all writes up to its target, and no later ones.
    The cluster is also restored while it is stopped (DSQL: deleted), and Aurora MySQL is backtracked. RDS instances
    and DSQL clusters get bulk loads, and are restored to the time at which they take a new base backup. Finally
    the database is deleted under load: its final snapshot, and an RDS instance's promoted replicas, must lose nothing.
    A cluster or an RDS instance is also deleted in the middle of a recovery, and must leave no process or file behind.

    The command uses a temporary region and doesn't touch yours. The seed determines the faults and their timing. The
    exit code is 1 if a write was lost, a reader was stale or the cluster didn't recover.
    """
    seed = random.SystemRandom().randrange(1 << 30) if seed is None else seed
    faults = DEFAULT_FAULTS if faults is None and minutes is None else faults
    console = Console(stderr=True)
    if client.find_running_region(Home(default_home())) is not None:
        console.print(
            "Your own region is also running. It won't be touched, but both share this machine's resources."
        )
    with (
        console.status(f"seed {seed}: creating a cluster") as status,
        running_target(TARGET_CLASSES[engine], memory=not disk) as target,
    ):
        deadline = time.monotonic() + 60 * minutes if minutes is not None else None

        def should_stop(report: TortureReport) -> bool:
            is_overdue = deadline is not None and time.monotonic() > deadline
            return is_overdue or (faults is not None and report.faults.total() >= faults)

        printed_rounds = {0}

        def progress(report: TortureReport) -> None:
            message = (
                f"seed {seed}: {report.faults.total()} faults, {report.writer_kills} took down the writer, "
                f"{report.acknowledged} writes checked"
            )
            status.update(message)
            if (
                not console.is_terminal
                and (round_number := report.faults.total() // FAULTS_PER_ROUND) not in printed_rounds
            ):
                printed_rounds.add(round_number)
                console.print(message)  # one line per round when output is redirected

        upgrades = UpgradeInjector(target, seed) if engine == TortureTarget.engine else None
        run = TortureRun(target, seed, should_stop, progress, upgrades=upgrades, check_restores=True)
        report = run.run()
        run.check_deletion_during_recovery()
        target.keep_files = keep and bool(report.violations)
        if target.keep_files:
            console.print(f"The region's files are kept in {target.home.folder}.")
    click.echo(report.format_summary(seed))
    sys.exit(1 if report.violations else 0)
